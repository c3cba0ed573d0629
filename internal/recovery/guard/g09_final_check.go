package guard

import (
	"cmp"
	"slices"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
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
		reasonPartnerSilent:         PlanOutdated,
		reasonPartnerUnseen:         PlanOutdated,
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
// propose. It is not asked before later commands, because a rung that has begun is finished.
//
// It returns the verdict that stops the command, and false if there is none. A failed reading counts only if no other verdict stops the
// command, because the reading is repeated (Unread).
func Forbidden(in Input) (Verdict, bool) {
	var unread Verdict
	for _, g := range All() {
		if !g.Again || !g.applies(&in) {
			continue
		}
		// What the guard proposes now replaces what it proposed for the plan. G23 comes last, and judges the result.
		in.Proposed = slices.DeleteFunc(slices.Clone(in.Proposed), func(v Verdict) bool { return v.Guard == g.ID })
		v := g.evaluate(&in)
		switch {
		case v.Outcome == Propose && g.ID != approvalID:
			in.Proposed = append(in.Proposed, v)
		case v.Unread(): // a later guard may have a firmer reason to stop
			unread = v
		case v.Outcome != Pass:
			return v, true
		}
	}
	return unread, unread.Unread()
}

// Unread reports whether the verdict only holds because a reading failed.
func (v Verdict) Unread() bool {
	readingFailed := v.Reason == reasonUnreadable || v.Reason == reasonNoEvidence
	return v.Outcome == Hold && readingFailed
}

// revalidate checks, in this order: that the command is still allowed, where the VM is, what the command acts on, what it would interrupt,
// and the age of the answers.
func (in *Input) revalidate(cmd remedy.Command, owner string) Verdict {
	snap, ok := in.last()
	if !ok {
		return hold(reasonNoEvidence, in.retrySoon(), "nothing was read for the final check")
	}
	restoresService := in.restoresService(cmd)
	if in.relaxed() && !restoresService {
		return refuse("weaker_limits", "%s", in.describeRelaxed())
	}
	if v, changed := in.reconfigured(cmd); changed {
		return v
	}
	if v, other := in.otherComputer(snap, cmd); other {
		return v
	}
	if in.class().Starved && !keepsServerRunning(cmd) {
		return refuse("not_live", "%s would stop a SQL Server that is still working", describeCommand(cmd))
	}
	startsOrStops := cmd.Method == remedy.StartService || cmd.Method == remedy.StopService
	if in.ofService() && !startsOrStops {
		return refuse("not_a_service", "%s is only stopped and started, never ended by force", in.Service)
	}
	check, ok := recheckOf(cmd.Method)
	if !ok {
		return refuse("unknown_method", "unknown method %q", cmd.Method)
	}
	if !restoresService { // what ran before is started wherever the VM is
		if v, stop := check.placement(in, snap, cmd, owner); stop {
			return v
		}
	}
	v := check.subject(in, snap, cmd)
	if v.Outcome != Pass {
		return v
	}
	if other, stop := in.otherVMInRole(snap, cmd); stop {
		return other
	}
	if work := in.workSince(snap, cmd); work.Outcome != Pass {
		return work
	}
	if timely := Timely(snap, cmd, in.Now); timely.Outcome != Pass {
		return timely
	}
	return v
}

// reconfigured stops a command that could reach another machine since a reload, or one that may get none.
func (in *Input) reconfigured(cmd remedy.Command) (Verdict, bool) {
	unproven, renamed := in.renamed()
	problems := in.Identity.Problems()
	switch {
	case in.Found:
		return refuse(reasonRenamed, "%s", onlyFound), true
	case in.restoresService(cmd) && in.Identity.Binding.Names.OnlyRenamed(in.Names):
		return Verdict{}, false // it goes to the proven address of the guest
	case renamed:
		return unproven, true
	case len(problems) > 0 && !in.restoresService(cmd): // a failed proof has the new names too
		return refuse(reasonRenamed, "the VM is no longer verified: %s", problems[0]).withHint(verifyHelp), true
	case cmd.Group != "" && cmd.Group != in.Group:
		return refuse(reasonRenamed, "the plan is for clustered role %q, which is now %q", cmd.Group, in.Group), true
	}
	return Verdict{}, false
}

// restoresService reports whether a command only starts a service that ran before its action began. Such a command is sent in spite of a
// live migration, a drain, a silent host or weaker limits, because the service would otherwise stay down.
func (in *Input) restoresService(cmd remedy.Command) bool {
	return in.Begun && cmd.Method == remedy.StartService
}

// otherComputer holds a command to the guest if the computer that answers at the guest's address is not the verified one (G33). The second
// result is false if the command has another target, if the verified computer answers, or if the answer names no computer.
func (in *Input) otherComputer(snap *evidence.Snapshot, cmd remedy.Command) (Verdict, bool) {
	answered := snap.Service.Value.Computer
	verified := in.Identity.Binding.ComputerName
	if !goesToGuest(cmd) || answered == "" || wmi.SameComputer(answered, verified) {
		return Verdict{}, false
	}
	return hold("other_machine", in.retrySoon(), "computer %s answers at the guest's address instead of %s", answered, verified).
		withHint("correct the address in hypervigil.yml or in DNS"), true
}

func goesToGuest(cmd remedy.Command) bool {
	spec, _ := cmd.Method.Spec()
	return spec.Target == remedy.Guest
}

// placementCheck checks where the group and the VM are. stop is true if the check fails, and only then the verdict counts.
type placementCheck func(in *Input, snap *evidence.Snapshot, cmd remedy.Command, owner string) (v Verdict, stop bool)

// recheck is what G9 checks for one method. A command with a method that has none is never sent.
type recheck struct {
	placement placementCheck
	// subject checks the target of the command itself.
	subject func(in *Input, snap *evidence.Snapshot, cmd remedy.Command) Verdict
}

// recheckOf returns the checks of a method; ok is false if it has none.
func recheckOf(method remedy.Method) (check recheck, ok bool) {
	switch method {
	case remedy.StartService:
		return recheck{placement: (*Input).checkPlace, subject: (*Input).startable}, true
	case remedy.StopService:
		return recheck{placement: (*Input).checkPlace, subject: (*Input).stoppable}, true
	case remedy.TerminateProcess:
		return recheck{placement: (*Input).checkPlace, subject: (*Input).terminable}, true
	case remedy.ResetSystem, remedy.InjectNMI, remedy.RebootGuest:
		return recheck{placement: (*Input).checkPlace, subject: (*Input).restartable}, true
	case remedy.MoveGroup:
		return recheck{placement: (*Input).checkRole, subject: (*Input).movable}, true
	case remedy.BringOnline:
		return recheck{placement: (*Input).roleIsDown, subject: (*Input).bringable}, true
	case remedy.CancelOperation:
		return recheck{placement: (*Input).anyPlacement, subject: (*Input).cancellable}, true
	}
	return recheck{}, false
}

// checkPlace is the placement check of a command to a running machine. One without a host has no place: otherComputer has checked its name.
func (in *Input) checkPlace(snap *evidence.Snapshot, cmd remedy.Command, owner string) (Verdict, bool) {
	check := config.ByLayer[placementCheck]{Cluster: (*Input).checkRole, Host: (*Input).checkHost, Windows: (*Input).anyPlacement}
	return check.For(in.RunsOn)(in, snap, cmd, owner)
}

// vmStopped stops a command unless the host reports the VM as running.
func (in *Input) vmStopped(snap *evidence.Snapshot) (v Verdict, stop bool) {
	if !snap.Host.Known() {
		return hold(reasonUnreadable, in.retrySoon(), "cannot read the VM from its host again: %s", snap.Host.Describe()), true
	}
	if snap.Host.Value.State != wmi.VMRunning && !mutantIgnores("not running") {
		return hold("vm_state", in.retrySoon(), "the VM is now %s, not running", snap.Host.Value.State), true
	}
	return Verdict{}, false
}

// checkRole is the placement check for a running VM in a cluster: its group is on the node of the plan, which is healthy,
// nothing moves it, and the node itself reports the VM as running. A move takes the whole group along, so that all of it must
// be online. The second result is false if all of that holds.
func (in *Input) checkRole(snap *evidence.Snapshot, cmd remedy.Command, owner string) (Verdict, bool) {
	if !snap.Host.Known() {
		g, _, reported := snap.Group(in.Group)
		if reported && g.Owner != owner { // the former host no longer knows the VM
			return movedSince(owner, g.Owner), true
		}
	}
	if v, stop := in.vmStopped(snap); stop {
		return v, true
	}
	stillOnline := func(g wmi.Group) (v Verdict, stop bool) {
		online := in.machineRuns(snap, g)
		if cmd.Method == remedy.MoveGroup {
			online = g.State == wmi.GroupOnline
		}
		if !online {
			return hold("group_state", in.retrySoon(), "the clustered role is now %s", g.State), true
		}
		return Verdict{}, false
	}
	return in.placedAsPlanned(snap, owner, stateChecks{afterOwner: stillOnline})
}

func movedSince(from, to string) Verdict {
	return refuse("moved", "the VM has moved from %s to %s since the plan was made", from, to)
}

// stateChecks has the checks of a role's state that differ between commands. placedAsPlanned runs beforeOwner, which may be nil, before it
// compares the owner, and afterOwner after that. The second result of each is true if the check fails.
type stateChecks struct {
	beforeOwner, afterOwner func(wmi.Group) (Verdict, bool)
}

// placedAsPlanned checks the group in every known view: there is quorum, the group is on the node of the plan, which is up and normal,
// its state is the required one, and nothing works on it. The second result is false if all of that holds.
func (in *Input) placedAsPlanned(snap *evidence.Snapshot, owner string, checks stateChecks) (Verdict, bool) {
	const busy = wmi.GroupLocked | wmi.GroupWaitingInQueueForMove | wmi.GroupWaitingToStart | wmi.GroupUnmonitored
	reported := false
	for r := range snap.KnownViews() {
		view := r.Value
		g, ok := view.Group(in.Group)
		if !ok {
			continue
		}
		reported = true
		if current, needed := view.Votes(); current < needed {
			return hold("no_quorum", in.retrySoon(), "the cluster has lost quorum: %s, %d required, according to %s",
				display.Plural(int(current), "vote"), needed, view.By), true
		}
		if checks.beforeOwner != nil {
			if v, stop := checks.beforeOwner(g); stop {
				return v, true
			}
		}
		if g.Owner != owner {
			return movedSince(owner, g.Owner), true
		}
		if v, stop := checks.afterOwner(g); stop {
			return v, true
		}
		if g.Status&busy != 0 {
			return hold("group_status", in.retrySoon(), "the cluster is now moving or starting the clustered role"), true
		}
		if n, known := view.Node(g.Owner); !known || !fit(n.State, n.Status, toKeep) {
			return hold("node_state", in.retrySoon(), "node %s is no longer up and normal", g.Owner), true
		}
	}
	if !reported {
		return hold(reasonUnreadable, in.retrySoon(), "no node reports clustered role %q any more", in.Group), true
	}
	return Verdict{}, false
}

// keepsServerRunning reports whether a command is a live migration or cancels an operation of the cluster. Only these commands are allowed
// against a lack of resources, because SQL Server still serves then, and nothing may stop it.
func keepsServerRunning(cmd remedy.Command) bool {
	liveMigration := cmd.Method == remedy.MoveGroup && cmd.How == remedy.Live
	return liveMigration || cmd.Method == remedy.CancelOperation
}

func describeCommand(c remedy.Command) string {
	if c.How != "" {
		return string(c.Method) + " (" + string(c.How) + ")"
	}
	return string(c.Method)
}
