package guard

import (
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// reasonDone is G9's reason for a command that has nothing left to do, because somebody else did it or because it has ended.
const reasonDone = "done"

// reasonDestinationMaintained is G9's reason for a destination whose maintenance has begun since the plan was made.
const reasonDestinationMaintained = "destination_in_maintenance"

// movable checks that nobody can log in to a SQL Server that is about to be moved, that a guest which counted as dead shows
// no sign of life, and that the destination is still up and normal. The source was checked as the place (standing): the
// cluster offers no condition for it.
func (in *Input) movable(snap *evidence.Snapshot, cmd remedy.Command) Verdict {
	if in.class().Starved {
		// SQL Server still serves, and a live migration does not interrupt that.
		if v, over := in.relieved(snap); over {
			return v
		}
		return in.movableTo(snap, cmd)
	}
	if in.Subject.Fault == evidence.Planned {
		return in.movableTo(snap, cmd)
	}
	switch l := snap.Login; {
	case l.Known() && l.Value.Up:
		return refuse("login", "SQL Server accepts logins again")
	case !l.Known() && !l.At.IsZero():
		return hold(reasonUnreadable, in.retrySoon(), "cannot try a login to SQL Server again: %s", l.Describe())
	case in.class().GuestDead && snap.Host.Value.Heartbeat == wmi.HeartbeatOK:
		return refuse("heartbeat", "the guest's heartbeat is OK again")
	}
	if v, over := in.faultOver(snap); over && in.class().Hangs { // its health reports may have resumed
		return v
	}
	if v, taken := in.beingStopped(snap); taken && in.serverRuns() && cmd.Boots() {
		return v
	}
	return in.movableTo(snap, cmd)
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
		cmd.From, cmd.To, in.ago(snap))
}

// fallen is the place check for starting a group: it is failed or offline on the node of the plan, which is healthy, and
// nobody took it offline. The second result is false if all of that holds.
func (in *Input) fallen(snap *evidence.Snapshot, _ remedy.Command, owner string) (Verdict, bool) {
	return in.placed(snap, owner, stage{
		// wherever it runs, nothing has to be started any more
		early: func(g wmi.Group) (Verdict, bool) {
			started := g.State == wmi.GroupOnline || g.State == wmi.GroupPending
			return refuse(reasonDone, "the clustered role is %s now: somebody else has started it", g.State), started
		},
		state: func(g wmi.Group) (Verdict, bool) {
			if g.State != wmi.GroupFailed && g.State != wmi.GroupOffline {
				return hold("group_state", in.retrySoon(), "the clustered role is now %s", g.State), true
			}
			return refuse("offline_by_hand", "somebody took the clustered role offline on purpose"), !g.PersistentState
		},
	})
}

// bringable checks that the owner, which gets the command, answers.
func (in *Input) bringable(snap *evidence.Snapshot, cmd remedy.Command) Verdict {
	if !snap.Views[cmd.Node].Known() {
		return hold(reasonUnreadable, in.retrySoon(), "node %s, which gets the command, no longer answers", cmd.Node)
	}
	return pass("clustered role %s is down on %s, which is up and normal (read %s before)",
		cmd.Group, cmd.Node, in.ago(snap))
}

// cancelled is the place check for cancelling one of our operations: the group may be anywhere.
func (in *Input) cancelled(*evidence.Snapshot, remedy.Command, string) (Verdict, bool) {
	return Verdict{}, false
}

// cancellable checks that the cluster is still working on the group, on the source or the destination of our move. On a third
// node it is somebody else's operation.
func (in *Input) cancellable(snap *evidence.Snapshot, cmd remedy.Command) Verdict {
	g, view, ok := snap.Group(in.Group)
	switch {
	case !ok:
		return hold(reasonUnreadable, in.retrySoon(), "no node reports clustered role %q any more", in.Group)
	case g.Owner != cmd.From && g.Owner != cmd.To:
		return refuse(reasonDone, "the clustered role is on %s, where Hypervigil did not move it", g.Owner)
	case g.State != wmi.GroupPending && g.Status&(wmi.GroupWaitingInQueueForMove|wmi.GroupWaitingToStart) == 0:
		return refuse(reasonDone, "the clustered role is %s now: there is nothing left to cancel", g.State)
	}
	return pass("the cluster is still working on the clustered role, according to %s (read %s before)", view.By, in.ago(snap))
}
