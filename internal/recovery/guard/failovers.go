package guard

import (
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
)

// failovers is the part of G15 that the cluster sets: it fails a group over FailoverThreshold times within FailoverPeriod,
// and then leaves it failed (event 1254). Our moves must leave it at least the last of these. Whether a manual move counts
// for the cluster is not documented, so that each change of the owner counts here.
//
// The changes come from our own samples. For the time before the first sample the VM's uptime tells: a failover by the
// cluster restarts the VM. Only a live migration by an administrator in that time goes unnoticed.
func (in *Input) failovers() Verdict {
	group, nodes, ok := in.groupNow()
	switch {
	case !ok:
		return hold("failovers_unread", in.retrySoon(),
			"the cluster may have no failover left for the VM: no node reports clustered role %q", in.Group)
	case group.FailoverPeriod <= 0:
		return hold("failovers_unread", in.retrySoon(), "the failover period of clustered role %q (FailoverPeriod) is 0 or unknown", in.Group).
			withHint("to set it to the default, run:").withCommand("(Get-ClusterGroup -Name %s).FailoverPeriod = 6", display.PowerShell(in.Group))
	}
	// The default means one less than the number of nodes (learn.microsoft.com, "FailoverThreshold" among the group common
	// properties).
	const oneLessThanNodes = 0xFFFFFFFF
	maximum := int64(group.FailoverThreshold)
	if group.FailoverThreshold == oneLessThanNodes {
		maximum = int64(nodes) - 1
	}
	since := in.Now.Add(-group.FailoverPeriod)
	changes := in.failoversSince(since)
	used := len(changes)
	if int64(used) >= maximum {
		v := propose("failovers",
			"the VM may stay down if its next host fails: it moved %s within %s, and the cluster allows %s (FailoverThreshold)",
			display.Plural(used, "time"), display.Duration(group.FailoverPeriod), display.Plural(int(maximum), "time"))
		if maximum <= 0 {
			return v.withHint("raise the role's FailoverThreshold, or move the VM yourself")
		}
		last := changes[used-int(maximum)] // the one that must expire before another move is allowed
		return v.withHint("move the VM yourself, or wait until %s", in.clock(last.Add(group.FailoverPeriod)))
	}
	seen := in.Started
	if len(in.Owners) == 0 {
		seen = in.Now
	} else if first := in.since(in.Owners[0]); first.After(seen) {
		seen = first
	}
	if snap, _ := in.last(); seen.After(since) {
		h := snap.Host
		if !h.Known() || h.Value.Uptime <= 0 {
			return hold("failovers_unread", in.retrySoon(),
				"the VM may have moved before %s, when Hypervigil first saw it: the host does not report since when it is running (%s)",
				in.clock(seen), h.Why())
		}
		if began := h.At.Add(-h.Value.Uptime); began.After(since) {
			return propose("failovers_unseen",
				"the cluster may have failed the VM over at %s, when it started: Hypervigil knows its moves only since %s",
				in.clock(began), in.clock(seen)).
				withHint("move the VM yourself, or wait until %s", in.clock(earlier(seen, began).Add(group.FailoverPeriod)))
		}
	}
	return pass("this VM is below its action limits: it moved %s within %s, and the cluster allows %d",
		display.Plural(used, "time"), display.Duration(group.FailoverPeriod), maximum)
}

// failoversSince lists when the group's owner changed, oldest first, and our moves that failed: an attempt counts too.
func (in *Input) failoversSince(since time.Time) []time.Time {
	var seen, moved, failed []time.Time
	for n, o := range in.Owners {
		if n > 0 {
			seen = append(seen, in.since(o))
		}
	}
	for _, p := range in.Attempts {
		switch {
		case p.VM != in.Subject.VM || !p.Rung.Acts(config.OnNode):
		case p.Verified:
			moved = append(moved, in.begun(p)) // the samples show them too, a little later
		default:
			failed = append(failed, in.begun(p))
		}
	}
	within := func(all []time.Time) []time.Time {
		return slices.DeleteFunc(all, func(at time.Time) bool { return !at.After(since) })
	}
	seen = within(seen)
	moved = within(moved)
	if len(moved) > len(seen) {
		seen = moved
	}
	all := append(seen, within(failed)...)
	slices.SortFunc(all, time.Time.Compare)
	return all
}

// groupNow is the group in the first known view of the newest snapshot, and the number of nodes in that view.
func (in *Input) groupNow() (g wmi.Group, nodes int, ok bool) {
	snap, _ := in.last()
	g, view, ok := snap.Group(in.Group)
	return g, len(view.Nodes), ok
}
