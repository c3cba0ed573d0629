package guard

import (
	"cmp"
	"slices"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// finalCheck is not asked with the others, but right before each command (Revalidate).
var finalCheck = Guard{
	ID: "G9", Name: "final check", Hint: "wait; Hypervigil checks again",
	Means: map[string]Meaning{
		"login":                     FaultOver | NothingToDo,
		"clean":                     FaultOver | NothingToDo | PlanOutdated,
		"heartbeat":                 FaultOver | NothingToDo | PlanOutdated,
		"restarted":                 NothingToDo | PlanOutdated,
		"not_stopped":               NothingToDo,
		"gone":                      NothingToDo,
		reasonDone:                  NothingToDo,
		reasonSpeaks:                PlanOutdated,
		reasonUnheard:               PlanOutdated,
		reasonStopped:               PlanOutdated,
		reasonRenamed:               PlanOutdated,
		reasonStopping:              StillStopping,
		"moved":                     RoleMoves,
		"group_state":               RoleMoves,
		reasonWorkBegan:             Work | PlanOutdated,
		reasonSiblingWorks:          PlanOutdated,
		reasonDestinationMaintained: PlanOutdated,
	},
}

// Revalidate is G9, asked right before each command with a snapshot that was read only for it: are the cluster and the target of
// the command still as the plan found them? owner is the node that owned the group when the plan was made.
func Revalidate(in Input, cmd remedy.Command, owner string) Verdict {
	v := in.revalidate(cmd, owner)
	v.Guard = finalCheck.ID
	v.Name = finalCheck.Name
	if v.Outcome != Pass {
		v.Unblock = in.hint(cmp.Or(v.Unblock, finalCheck.Hint))
	}
	return mutated(in.Subject.Fault, v)
}

// Final reports whether the verdict is that of the final check (G9).
func (v Verdict) Final() bool { return v.Guard == finalCheck.ID }

// Forbidden asks again, right before the first command of a rung, what may have changed since the plan was made: pauses, the
// mode, the never-touch list, the dead-man's switch, and the approval of what these and the plan's other guards (in.Proposed)
// propose. Once a command was sent, the rung is finished. A failed reading comes last: it forbids nothing and is repeated
// (Unread).
func Forbidden(in Input) (Verdict, bool) {
	var unread Verdict
	for _, g := range All() {
		if !g.Again || !g.applies(&in) {
			continue
		}
		in.Proposed = slices.DeleteFunc(slices.Clone(in.Proposed), func(v Verdict) bool { return v.Guard == g.ID })
		switch v := g.evaluate(&in); {
		case v.Outcome == Propose && g.ID != approvalID:
			in.Proposed = append(in.Proposed, v)
		case v.Unread():
			unread = v
		case v.Outcome != Pass:
			return v, true
		}
	}
	return unread, unread.Unread()
}

// Unread reports whether the verdict only holds because a reading failed.
func (v Verdict) Unread() bool {
	readingFailed := v.Reason == reasonUnreadable || v.Reason == "no_evidence"
	return v.Outcome == Hold && readingFailed
}

func (in *Input) revalidate(cmd remedy.Command, owner string) Verdict {
	snap, ok := in.last()
	if !ok {
		return hold("no_evidence", in.retrySoon(), "nothing was read for the final check")
	}
	putsBack := in.putsBack(cmd)
	if in.relaxed() && !putsBack {
		return refuse("weaker_limits", "%s", in.describeRelaxed())
	}
	if v, no := in.renamed(); no {
		return v
	}
	if v, other := in.otherComputer(snap, cmd); other {
		return v
	}
	if in.class().Starved && !spares(cmd) {
		return refuse("not_live", "%s would stop a SQL Server that is still working", describeCommand(cmd))
	}
	if in.ofService() && cmd.Method != remedy.StartService && cmd.Method != remedy.StopService {
		return refuse("not_a_service", "%s is only stopped and started, never ended by force", in.Service)
	}
	check, ok := map[remedy.Method]recheck{
		remedy.StartService:     {(*Input).checkRole, (*Input).startable},
		remedy.StopService:      {(*Input).checkRole, (*Input).stoppable},
		remedy.TerminateProcess: {(*Input).checkRole, (*Input).terminable},
		remedy.ResetSystem:      {(*Input).checkRole, (*Input).restartable},
		remedy.InjectNMI:        {(*Input).checkRole, (*Input).restartable},
		remedy.RebootGuest:      {(*Input).checkRole, (*Input).restartable},
		remedy.MoveGroup:        {(*Input).checkRole, (*Input).movable},
		remedy.BringOnline:      {(*Input).fallen, (*Input).bringable},
		remedy.CancelOperation:  {(*Input).cancelled, (*Input).cancellable},
	}[cmd.Method]
	if !ok {
		return refuse("unknown_method", "unknown method %q", cmd.Method)
	}
	if v, bad := check.placement(in, snap, cmd, owner); bad && !putsBack {
		return v
	}
	v := check.subject(in, snap, cmd)
	if v.Outcome != Pass {
		return v
	}
	if work := in.workSince(snap, cmd); work.Outcome != Pass {
		return work
	}
	if timely := Timely(snap, cmd, in.Now); timely.Outcome != Pass {
		return timely
	}
	return v
}

// putsBack reports whether a command only starts what ran before its action began. A live migration, a drain, a silent host or weaker
// limits must not leave that down.
func (in *Input) putsBack(cmd remedy.Command) bool {
	return in.Begun && cmd.Method == remedy.StartService
}

// otherComputer holds a command to the guest while another computer answers at its address than the one that was verified (G33). The
// second result is false if it is the right one, or if the answer names none.
func (in *Input) otherComputer(snap *evidence.Snapshot, cmd remedy.Command) (Verdict, bool) {
	answered := snap.Service.Value.Computer
	verified := in.Identity.Binding.ComputerName
	spec, _ := cmd.Method.Spec()
	if spec.Target != remedy.Guest || answered == "" || wmi.SameComputer(answered, verified) {
		return Verdict{}, false
	}
	return hold("other_machine", in.retrySoon(), "computer %s answers at the guest's address instead of %s", answered, verified).
		withHint("correct the address in hypervigil.yml or in DNS"), true
}

// recheck is what G9 checks for one method. A command with a method that has none is never sent.
type recheck struct {
	// placement checks where the group and the VM are; the second result is false if they are as they must be.
	placement func(in *Input, snap *evidence.Snapshot, cmd remedy.Command, owner string) (Verdict, bool)
	// subject checks the target of the command itself.
	subject func(in *Input, snap *evidence.Snapshot, cmd remedy.Command) Verdict
}

// checkRole is the placement check of every command to a running VM: its group is on the node of the plan, which is healthy,
// nothing moves it, and the node itself reports the VM as running. A move takes the whole group along, so that all of it must
// be online. The second result is false if all of that holds.
func (in *Input) checkRole(snap *evidence.Snapshot, cmd remedy.Command, owner string) (Verdict, bool) {
	if !snap.Host.Known() {
		if g, _, ok := snap.Group(in.Group); ok && g.Owner != owner { // the former host no longer knows the VM
			return movedSince(owner, g), true
		}
		return hold(reasonUnreadable, in.retrySoon(), "cannot read the VM from its host again: %s", snap.Host.Describe()), true
	}
	if snap.Host.Value.State != wmi.VMRunning {
		return hold("vm_state", in.retrySoon(), "the VM is now %s, not running", snap.Host.Value.State), true
	}
	return in.placed(snap, owner, stage{state: func(g wmi.Group) (Verdict, bool) {
		runsEnough := in.machineRuns(snap, g)
		if cmd.Method == remedy.MoveGroup {
			runsEnough = g.State == wmi.GroupOnline
		}
		return hold("group_state", in.retrySoon(), "the clustered role is now %s", g.State), !runsEnough
	}})
}

func movedSince(owner string, g wmi.Group) Verdict {
	return refuse("moved", "the VM has moved from %s to %s since the plan was made", owner, g.Owner)
}

// stage is what G9 checks of a group's state in one view: early before its owner, state after it. The second result of each
// is false if it is as it must be; early may be nil.
type stage struct {
	early, state func(wmi.Group) (Verdict, bool)
}

// placed checks the group in every known view: there is quorum, the group is on the node of the plan, which is up and normal,
// its state is the required one, and nothing works on it. The second result is false if all of that holds.
func (in *Input) placed(snap *evidence.Snapshot, owner string, s stage) (Verdict, bool) {
	const busy = wmi.GroupLocked | wmi.GroupWaitingInQueueForMove | wmi.GroupWaitingToStart | wmi.GroupUnmonitored
	seen := false
	for r := range snap.KnownViews() {
		view := r.Value
		g, ok := view.Group(in.Group)
		if !ok {
			continue
		}
		seen = true
		if current, needed := view.Votes(); current < needed {
			return hold("no_quorum", in.retrySoon(), "the cluster has lost quorum: %s, %d required, according to %s",
				display.Plural(int(current), "vote"), needed, view.By), true
		}
		if s.early != nil {
			if v, bad := s.early(g); bad {
				return v, true
			}
		}
		if g.Owner != owner {
			return movedSince(owner, g), true
		}
		if v, bad := s.state(g); bad {
			return v, true
		}
		if g.Status&busy != 0 {
			return hold("group_status", in.retrySoon(), "the cluster is now moving or starting the clustered role"), true
		}
		if n, known := view.Node(g.Owner); !known || !fit(n.State, n.Status, toKeep) {
			return hold("node_state", in.retrySoon(), "node %s is no longer up and normal", g.Owner), true
		}
	}
	if !seen {
		return hold(reasonUnreadable, in.retrySoon(), "no node reports clustered role %q any more", in.Group), true
	}
	return Verdict{}, false
}
