package guard

import (
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// lookBack is how long before the alert's start the previous owner is looked up: a cluster moves a group before Prometheus
// notices the fault.
const lookBack = 60 * time.Second

// standaloneLookBack is lookBack without a cluster. A replica boots after its failover, and the alerts wait for that.
const standaloneLookBack = 3 * time.Minute

// movedSettle is how long a VM is left alone after the cluster moved it (G10).
const movedSettle = 300 * time.Second

// Settled is until when Hypervigil leaves a VM alone that moved at a time (G10).
func Settled(moved time.Time) time.Time { return moved.Add(movedSettle) }

func recentMoveGuard() Guard {
	return Guard{
		ID: "G10", Name: "recent move", Check: recentMove, OfFault: true, ByHand: recentMoveByHand,
		Layer: config.LayerHost,
		Needs: always(evidence.FieldViews),
		Hint:  "wait; Hypervigil checks again when the VM has settled",
	}
}

// recentMove is G10. If the owner changed since shortly before the alert, the cluster is already recovering the VM, and acting as
// well would move it twice for one fault, as the setup of the 2010 white paper could.
func recentMove(in *Input) Verdict {
	if in.Samples < minSamples || len(in.Owners) == 0 {
		return hold("no_history", in.retrySoon(), "the VM may have just moved: Hypervigil has read %s only %s (%d required)",
			in.words().itsHosts, display.Plural(in.Samples, "time"), minSamples)
	}
	span := config.ByLayer[time.Duration]{Cluster: lookBack, Host: standaloneLookBack}.For(in.RunsOn)
	formerOwner, movedAt := in.ownerAt(in.firstSign().Add(-span))
	owner := in.lastOwner()
	if snap, ok := in.last(); ok {
		for v := range snap.KnownViews() {
			if g, ok := v.Value.Group(in.Group); ok && g.Owner != owner {
				return hold("moving", in.retrySoon(), "the VM is moving: %s reports it on %s, and a moment ago it was on %s",
					v.Value.By, g.Owner, owner)
			}
		}
	}
	if !movedAt.IsZero() && in.Now.Before(Settled(movedAt)) {
		return hold("moved", Settled(movedAt), "the VM moved from %s to %s at %s, and Hypervigil leaves it alone for %s after a move",
			formerOwner, owner, in.clock(movedAt), display.Duration(movedSettle))
	}
	return pass("the VM has been on %s for long enough", owner)
}

// recentMoveByHand is G10 for an action by hand. It only waits for the end of a move: an operator may act again right after it.
func recentMoveByHand(in *Input) Verdict {
	if v := recentMove(in); v.Outcome != Pass && v.Reason != "moved" {
		return v
	}
	return pass("the VM is not moving")
}

// ownerAt returns the node that owned the group at a time, or the first known owner if the history begins later.
// movedAt is the latest change of the owner since then, and zero if there was none.
func (in *Input) ownerAt(since time.Time) (node string, movedAt time.Time) {
	if len(in.Owners) == 0 {
		return "", time.Time{}
	}
	node = in.Owners[0].Node
	for _, o := range in.Owners[1:] {
		if at := in.ownedSince(o); at.After(since) {
			movedAt = at
			continue
		}
		node = o.Node
	}
	return node, movedAt
}

// ownedSince is when a node became the owner; now if that is unknown.
func (in *Input) ownedSince(o Ownership) time.Time {
	if o.Since.IsZero() {
		return in.Now
	}
	return o.Since
}
