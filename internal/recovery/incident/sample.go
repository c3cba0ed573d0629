package incident

import (
	"maps"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
)

// sampled processes the reading of a cluster: its settings, and who owns what.
func (st *stepper) sampled(s Sampled) {
	c, ok := st.s.Clusters[s.Cluster]
	if !ok {
		return
	}
	c.Lab = s.Lab
	c.usual = c.usual.after((&evidence.Snapshot{Views: s.Views}).Answers(), evidence.FromHosts)
	view, ok := st.trusted(s)
	c.Seen = c.Seen.sampled(s, view, ok)
	if !ok {
		st.setCluster(s.Cluster, c, false)
		return
	}
	c.Samples++
	c.Info = view.Info
	changed := c.Samples == minSamples
	owners := maps.Clone(c.Owners)
	if owners == nil {
		owners = map[string][]guard.Ownership{}
	}
	for _, g := range view.Groups {
		history := owners[g.Name]
		if g.Owner == "" || len(history) > 0 && history[len(history)-1].Node == g.Owner {
			continue
		}
		history = append(slices.Clip(history), guard.Ownership{Node: g.Owner, Since: st.now})
		if len(history) > keepOwnerships {
			history = slices.Clone(history[len(history)-keepOwnerships:])
		}
		owners[g.Name] = history
		changed = true
		st.moved(s.Cluster, g.Name, history)
	}
	c.Owners = owners
	c.silent = st.heartbeatsLost(s.Cluster, c.silent, view)
	if atWork := drained(c.DrainedNodes, view.Nodes, st.now); !maps.EqualFunc(atWork, c.DrainedNodes, time.Time.Equal) {
		c.DrainedNodes, changed = atWork, true
	}
	st.setCluster(s.Cluster, c, changed)
}

// drained is Cluster.AtWork after a sample. A node that restarts for an update is down and does not show that it was paused.
func drained(before map[string]time.Time, nodes []wmi.Node, now time.Time) map[string]time.Time {
	var after map[string]time.Time
	for _, n := range nodes {
		down, was := before[n.Name]
		switch {
		case n.Worked():
			down = time.Time{}
		case n.State == wmi.NodeUp || !was:
			continue
		case down.IsZero():
			down = now
		}
		if after == nil {
			after = map[string]time.Time{}
		}
		after[n.Name] = down
	}
	return after
}

// trusted is the view for the owner history: that of the first node, in the configuration's order, that answers and shows
// quorum.
func (st *stepper) trusted(s Sampled) (wmi.View, bool) {
	c := st.s.Config.Cluster(s.Cluster)
	if c == nil {
		return wmi.View{}, false
	}
	for _, n := range c.Nodes {
		v := s.Views[n.Name]
		if current, needed := v.Value.Votes(); v.Known() && current >= needed {
			return v.Value, true
		}
	}
	return wmi.View{}, false
}

// moved tells the open incidents of a group that its owner changed.
func (st *stepper) moved(name, of string, history []guard.Ownership) {
	if len(history) < 2 {
		return
	}
	from, to := history[len(history)-2].Node, history[len(history)-1].Node
	for _, vm := range st.s.groups[group{name, of}] {
		for _, i := range st.openOf(vm, every) {
			st.timeline(i, "owner changed", "the VM moved from "+from+" to "+to)
		}
	}
}

// identityVerified processes a proof. An incomplete one never replaces a complete one: the VM may just have failed, and the old proof
// counts until it is too old.
func (st *stepper) identityVerified(e IdentityVerified) {
	vm, ok := st.s.VMs.Get(e.Identity.VM)
	if !ok {
		return
	}
	for instance, base := range e.Identity.Baseline {
		vm.databases(instance, base.Databases, false, base.At)
	}
	whole := e.Identity.Complete()
	if whole || len(e.Identity.Differs) > 0 || !vm.Identity.Complete() || !vm.Identity.Binding.Names.Equal(e.Identity.Binding.Names) {
		if !whole && slices.Equal(vm.Identity.Missing, e.Identity.Missing) && slices.Equal(vm.Identity.Differs, e.Identity.Differs) {
			st.setVM(e.Identity.VM, vm, false)
			return
		}
		before := vm.Identity
		vm.Identity = e.Identity
		vm.Identity.At = st.now
		vm.Identity.Baseline = keepGroups(before.Baseline, e.Identity.Baseline)
		vm.Identity.Services = keepServices(before.Services, e.Identity.Services)
		vm.remember(before.Binding, st.now)
		st.setVM(e.Identity.VM, vm, whole)
		if whole {
			st.inheritOwners(e.Identity.VM)
			st.emit(LogLine{Message: "vm verified", Keys: []any{
				"vm", e.Identity.VM.String(), "vm_id", e.Identity.Binding.VMID, "computer",
				e.Identity.Binding.ComputerName,
			}})
		} else {
			st.emit(LogLine{Message: "vm not verified", Keys: []any{"vm", e.Identity.VM.String(), "why", e.Identity.Problems()[0]}})
		}
		return
	}
	st.setVM(e.Identity.VM, vm, false)
}

// keepGroups copies an instance's availability groups from the old baseline if the same run of SQL Server no longer reports
// them. The proof does not need them, and they should not be forgotten because the guests' cluster has no quorum.
func keepGroups(before, now map[string]evidence.Baseline) map[string]evidence.Baseline {
	kept := maps.Clone(now)
	for instance, base := range now {
		if was := before[instance]; base.Hadr && base.Groups == nil && was.Groups != nil && was.StartTime.Equal(base.StartTime) {
			base.Groups, base.Databases = was.Groups, was.Databases
			kept[instance] = base
		}
	}
	return kept
}
