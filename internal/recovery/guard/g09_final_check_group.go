package guard

import (
	"strings"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// reasonDone is G9's reason for a command that has nothing left to do, because somebody else did it or because it has ended.
const reasonDone = "done"

// reasonDestinationMaintained is G9's reason for a destination whose maintenance has begun since the plan was made.
const reasonDestinationMaintained = "destination_in_maintenance"

// movable checks that the fault remains: nobody can log in, and a guest that counted as dead shows no sign of life. The destination must
// still be up and normal. checkRole has checked the source, because a move cannot be made conditional on it.
func (in *Input) movable(snap *evidence.Snapshot, cmd remedy.Command) Verdict {
	if v, stop := in.moveNotNeeded(snap, cmd); stop {
		return v
	}
	return in.movableTo(snap, cmd)
}

// moveNotNeeded stops a move if its fault is over or cannot be read. It also stops one that would end a SQL Server which somebody is
// stopping or starting.
func (in *Input) moveNotNeeded(snap *evidence.Snapshot, cmd remedy.Command) (v Verdict, stop bool) {
	class := in.class()
	if class.Starved { // SQL Server still accepts logins, and a live migration does not interrupt it
		return in.shortageGone(snap)
	}
	if in.Subject.Fault == evidence.Planned { // an action by hand needs no fault
		return Verdict{}, false
	}
	login := snap.Login
	loginAsked := !login.At.IsZero()
	switch {
	case login.Known() && login.Value.Up:
		return refuse("login", "SQL Server accepts logins again"), true
	case loginAsked && !login.Known():
		return hold(reasonUnreadable, in.retrySoon(), "cannot try a login to SQL Server again: %s", login.Describe()), true
	case class.GuestDead && snap.Host.Value.Heartbeat == wmi.HeartbeatOK:
		return refuse("heartbeat", "the guest's heartbeat is OK again"), true
	}
	if class.Hangs { // its health reports may have resumed
		if v, stop := in.faultOver(snap); stop {
			return v, true
		}
	}
	if in.serverRuns() && cmd.Boots() {
		return in.beingStopped(snap)
	}
	return Verdict{}, false
}

// movableTo checks that the destination is still up, normal and out of maintenance, and that the node which gets the command answers.
func (in *Input) movableTo(snap *evidence.Snapshot, cmd remedy.Command) Verdict {
	for view := range snap.KnownViews() {
		n, ok := view.Value.Node(cmd.To)
		if !ok || !fit(n.State, n.Status, toTake) {
			return hold("destination", in.retrySoon(), "the destination %s is no longer up and normal, according to %s", cmd.To, view.Value.By)
		}
	}
	if v := in.outOfMaintenance(cmd.To); v.Stops() {
		return refuse(reasonDestinationMaintained, "%s", v.Detail)
	}
	if !snap.Views[cmd.Node].Known() {
		return hold(reasonUnreadable, in.retrySoon(), "node %s, which gets the command, no longer answers", cmd.Node)
	}
	return pass("the VM is still on %s, and the destination %s is up and normal (read %s before)",
		cmd.From, cmd.To, in.describeAge(snap))
}

// roleIsDown is the placement check for starting a group: it is failed or offline on the node of the plan, which is healthy, and
// nobody took it offline. stop is false if all of that holds.
func (in *Input) roleIsDown(snap *evidence.Snapshot, _ remedy.Command, owner string) (v Verdict, stop bool) {
	// Whether the role was started is asked before its owner is compared: it needs no start, whichever node runs it.
	return in.placedAsPlanned(snap, owner, stateChecks{beforeOwner: roleStarted, afterOwner: in.roleNotFailed})
}

// roleStarted stops the start of a role that is online or starting already.
func roleStarted(g wmi.Group) (v Verdict, stop bool) {
	if g.State == wmi.GroupOnline || g.State == wmi.GroupPending {
		return refuse(reasonDone, "the clustered role is %s now: somebody else has started it", g.State), true
	}
	return Verdict{}, false
}

// roleNotFailed stops the start of a role unless it is failed or offline although the cluster wants it online.
func (in *Input) roleNotFailed(g wmi.Group) (v Verdict, stop bool) {
	if g.State != wmi.GroupFailed && g.State != wmi.GroupOffline {
		return hold("group_state", in.retrySoon(), "the clustered role is now %s", g.State), true
	}
	if !g.PersistentState {
		return refuse("offline_by_hand", "somebody took the clustered role offline on purpose"), true
	}
	return Verdict{}, false
}

// bringable checks that the owner, which gets the command, answers.
func (in *Input) bringable(snap *evidence.Snapshot, cmd remedy.Command) Verdict {
	if !snap.Views[cmd.Node].Known() {
		return hold(reasonUnreadable, in.retrySoon(), "node %s, which gets the command, no longer answers", cmd.Node)
	}
	return pass("clustered role %s is down on %s, which is up and normal (read %s before)",
		cmd.Group, cmd.Node, in.describeAge(snap))
}

// anyPlacement is the placement check for cancelling one of our operations: the group may be anywhere.
func (in *Input) anyPlacement(*evidence.Snapshot, remedy.Command, string) (Verdict, bool) {
	return Verdict{}, false
}

// cancellable checks that the cluster is still working on the group, on the source or the destination of our move. On a third
// node it is somebody else's operation.
func (in *Input) cancellable(snap *evidence.Snapshot, cmd remedy.Command) Verdict {
	g, view, ok := snap.Group(in.Group)
	queued := g.Status&(wmi.GroupWaitingInQueueForMove|wmi.GroupWaitingToStart) != 0
	switch {
	case !ok:
		return hold(reasonUnreadable, in.retrySoon(), "no node reports clustered role %q any more", in.Group)
	case g.Owner != cmd.From && g.Owner != cmd.To:
		return refuse(reasonDone, "the clustered role is on %s, where Hypervigil did not move it", g.Owner)
	case g.State != wmi.GroupPending && !queued:
		return refuse(reasonDone, "the clustered role is %s now: there is nothing left to cancel", g.State)
	}
	return pass("the cluster is still working on the clustered role, according to %s (read %s before)", view.By, in.describeAge(snap))
}

// otherVMInRole stops a command to a role that no longer has the verified VM (G33): the command only names the role, and names can be
// swapped. The view of the node that gets the command has the VM's ID, except in recordings of earlier releases.
func (in *Input) otherVMInRole(snap *evidence.Snapshot, cmd remedy.Command) (v Verdict, stop bool) {
	verified := in.Identity.Binding.VMID
	for _, r := range snap.Views[cmd.Node].Value.Resources {
		if r.Group != cmd.Group || strings.EqualFold(r.VMID, verified) {
			continue
		}
		if r.VMID == "" {
			return hold(reasonUnreadable, in.retrySoon(), "clustered role %q reports no VM", cmd.Group), true
		}
		return refuse("other_vm", "clustered role %q now has VM %s, but %s was verified", cmd.Group, r.VMID, verified).
			withHint("correct the VM's group in hypervigil.yml, then run:").withCommand("%s reload", display.Program), true
	}
	return Verdict{}, false
}
