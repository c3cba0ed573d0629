package guard

import (
	"time"

	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// protectedNetwork is how long the cluster may take to move a VM whose network it monitors: 120 s, and a live migration.
const protectedNetwork = 180 * time.Second

// G11's reason and sentence for a cluster that does not understand the request for a live migration.
const (
	reasonNotLive = "not_live"
	notLiveWhy    = "the cluster saved or stopped a VM when it was last asked for a live migration"
)

// notLive reports whether the rung is a live migration that would probably interrupt the VM.
func (in *Input) notLive() bool { return in.NotLive && in.Rung == remedy.LiveMigrate }

// moveAutomation is G11 for rungs that move the VM to another node. No instance in it may belong to a cluster inside the
// guests or to an availability group. If the cluster monitors the VM's network (ClusterMonitored) or balances load
// (AutoBalancerMode), it goes first.
func (in *Input) moveAutomation() Verdict {
	if v := in.noGuestClusterInVM(); v.Outcome != Pass {
		return v
	}
	moveWorks := mostRestrictive(in.staysLive(), in.failback())
	hostOverloaded := in.class().Starved
	networkLost := in.class().Reads(evidence.FieldUplinks)
	switch {
	case hostOverloaded:
		return mostRestrictive(moveWorks, in.balancer())
	case networkLost:
		return mostRestrictive(moveWorks, in.protectedNetwork())
	}
	return mostRestrictive(moveWorks, pass("no cluster inside the guests manages an instance in the VM"))
}

// staysLive needs an approval if the cluster would probably interrupt the VM.
func (in *Input) staysLive() Verdict {
	if !in.notLive() {
		return pass("the cluster has not saved a VM instead of live-migrating it")
	}
	return propose(reasonNotLive, notLiveWhy).
		withHint("move the VM in Failover Cluster Manager, or approve the action if SQL Server may pause; then run %s preflight conformance",
			display.Program)
}

// protectedNetwork waits if the cluster monitors the VM's network.
func (in *Input) protectedNetwork() Verdict {
	snap, _ := in.last()
	monitored := snap.Placement.Value.Monitored
	over := in.dated(in.StartsAt).Add(protectedNetwork)
	switch {
	case !snap.Placement.Known() || !monitored.Known():
		return hold(reasonNeverRead, in.retrySoon(),
			"cannot read whether the cluster monitors the VM's network (ClusterMonitored): %s", monitored.Why())
	case monitored.Value && in.StartsAt.IsZero():
		return hold(reasonNeverRead, in.retrySoon(), "the cluster may still move the VM itself: the alert has no start time")
	case monitored.Value && in.Now.Before(over):
		return hold("protected_network", over, "the cluster has time until %s to move the VM itself, because it monitors the VM's network",
			in.clock(over))
	}
	return pass("no instance in the VM is clustered, and the cluster does not monitor its network or its time is over")
}

// failback proposes a move that the cluster would undo: with AutoFailbackType it returns the group to its preferred owner,
// which is where the VM was in trouble.
func (in *Input) failback() Verdict {
	snap, _ := in.last()
	p := snap.Placement.Value
	if !snap.Placement.Known() || p.AutoFailback == 0 || len(p.PreferredOwners) == 0 {
		return pass("the cluster does not move the VM back by itself") // without a placement G20 allows no move
	}
	if to, _, _ := Destination(*in); to != p.PreferredOwners[0] {
		return propose("failback", "the cluster would move the VM back to its preferred owner %s (AutoFailbackType %d)",
			p.PreferredOwners[0], p.AutoFailback).
			withHint("to turn failback off, run (Get-ClusterGroup -Name %s).AutoFailbackType = 0", display.PowerShell(in.Group))
	}
	return pass("the destination is the preferred owner")
}
