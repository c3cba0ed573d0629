package guard

import (
	"maps"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// An action can take minutes, and work can begin at any time. So the final check of each command looks again for what G34, G35 and G37
// have ruled out.

// G9's reasons for work that has begun since the plan was made, and for another instance that works again.
const (
	reasonWorkBegan    = "work_began"
	reasonSiblingWorks = "sibling_healthy"
)

// WorkNeeds lists what the final check of a command reads for that.
func WorkNeeds(in *Input, cmd remedy.Command) []evidence.Field {
	list := add(nil, in.looksForSetup(cmd), evidence.FieldSetup)
	list = add(list, in.looksForDump(cmd), evidence.FieldDumps)
	return add(list, in.looksAtSiblings(cmd), evidence.FieldSiblings)
}

// interrupts reports whether a command stops or ends something in a rung that ends SQL Server.
func (in *Input) interrupts(cmd remedy.Command) bool {
	spec, _ := cmd.Method.Spec()
	return spec.Ends && in.kills() && !in.ofService()
}

// looksForDump leaves out a dead guest. It writes no dump, and the final check sees if its heartbeat is back.
func (in *Input) looksForDump(cmd remedy.Command) bool {
	return in.interrupts(cmd) && !in.class().GuestDead
}

func (in *Input) looksForSetup(cmd remedy.Command) bool {
	spec, _ := cmd.Method.Spec()
	return spec.Target == remedy.Guest || in.looksForDump(cmd)
}

// looksAtSiblings leaves out an action by hand, whose operator has confirmed each instance that works.
func (in *Input) looksAtSiblings(cmd remedy.Command) bool {
	endsVM := in.interrupts(cmd) && in.endsGuest()
	return endsVM && len(in.Instances) > 1 && in.ByHand == nil
}

// workSince checks that the command interrupts nothing that has begun since the plan was made.
func (in *Input) workSince(snap *evidence.Snapshot, cmd remedy.Command) Verdict {
	return mostRestrictive(in.setupSince(snap, cmd), in.dumpSince(snap, cmd), in.backupSince(cmd), in.siblingSince(snap, cmd))
}

func (in *Input) setupSince(snap *evidence.Snapshot, cmd remedy.Command) Verdict {
	if !in.looksForSetup(cmd) {
		return pass("the command does not disturb a setup")
	}
	v := setup(in, snap)
	switch {
	case !in.putsBack(cmd):
		return outdatesPlan(v)
	case v.Unread(): // what was stopped must not stay down for a reading that failed
		return pass("the guest does not report a setup")
	}
	return v
}

func (in *Input) dumpSince(snap *evidence.Snapshot, cmd remedy.Command) Verdict {
	switch {
	case !in.looksForDump(cmd):
		return pass("the command interrupts no dump")
	case in.ByHand != nil:
		return outdatesPlan(in.dumpingByHand(snap))
	}
	return outdatesPlan(in.dumping(snap))
}

// pollDelay is how long after its start a background reading can arrive, so that the decision has not seen it.
const pollDelay = 30 * time.Second

// backupSince looks at the background readings since the plan. A SQL Server with an internal error still takes new work.
func (in *Input) backupSince(cmd remedy.Command) Verdict {
	if !in.interrupts(cmd) || in.ByHand != nil {
		return pass("the command interrupts no backup")
	}
	for _, instance := range in.endangered() {
		w := in.VMStats.Work[instance]
		sincePlan := w.At.After(in.Planned.Add(-pollDelay))
		if w.Value.Busy() && sincePlan {
			return refuse(reasonWorkBegan, "instance %s has begun a backup, a restore or a recovery", instance)
		}
	}
	return pass("no backup, restore or recovery has begun")
}

func (in *Input) siblingSince(snap *evidence.Snapshot, cmd remedy.Command) Verdict {
	if !in.looksAtSiblings(cmd) {
		return pass("the command interrupts no other instance")
	}
	for _, instance := range slices.Sorted(maps.Keys(snap.Siblings)) {
		switch v := in.sibling(instance, snap.Siblings[instance]); {
		case in.accepted(instance, reasonSiblingWorks), in.accepted(instance, v.Reason):
		case v.Unread():
			return v
		case v.Stops():
			return refuse(reasonSiblingWorks, "%s", v.Detail)
		}
	}
	return pass("no other instance works, or an operator has accepted that")
}

// accepted reports whether the approved plan has named this reason about another instance.
func (in *Input) accepted(instance, reason string) bool {
	return slices.ContainsFunc(in.Proposed, func(v Verdict) bool { return slices.Contains(v.Instances, InstanceReason{instance, reason}) })
}

// outdatesPlan turns a wait for work into the end of the plan. The work may take long, and all safety checks decide again after it.
func outdatesPlan(v Verdict) Verdict {
	if !v.Stops() || v.Unread() {
		return v
	}
	return refuse(reasonWorkBegan, "%s", v.Detail)
}
