package incident

import (
	"maps"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
)

// sampled processes the reading of a cluster: its settings, and who owns what.
func (st *stepper) sampled(sample Sampled) {
	cluster, ok := st.s.Clusters[sample.Cluster]
	entry := st.s.Config.Cluster(sample.Cluster)
	if !ok || entry == nil {
		return
	}
	if sample.Part == OnlyLists {
		st.listed(sample, cluster, entry)
		return
	}
	cluster.Lab = sample.Lab
	cluster.latency = cluster.latency.after((&evidence.Snapshot{Views: sample.Views, Copies: sample.VMs}).Answers(), evidence.FromHosts)
	view, hasQuorum := st.trustedView(sample)
	counts := hasQuorum
	if entry.RunsOn.Has(config.LayerCluster) {
		cluster.Seen = cluster.Seen.sampled(sample, view, hasQuorum)
	} else {
		counts = len(entry.Nodes) == 0 || len(sample.VMs.Silent()) < len(sample.VMs)
		cluster.Seen = cluster.Seen.listed(sample, counts)
	}
	if sample.Part != WithoutLists {
		cluster = st.withLists(sample, cluster, entry)
	}
	if !counts {
		st.setCluster(sample.Cluster, cluster)
		return
	}
	cluster.Samples++
	cluster.Info = view.Info
	justReadEnough := cluster.Samples == minSamples
	owners, ownersChanged := st.updateOwners(sample.Cluster, cluster.Owners, st.s.places(sample, view, cluster.aloneOn))
	cluster.Owners = owners
	cluster.silent = st.heartbeatsLost(sample.Cluster, cluster.silent, view)
	drainedNodes := drained(cluster.DrainedNodes, view.Nodes, st.now)
	drainedChanged := !maps.EqualFunc(drainedNodes, cluster.DrainedNodes, time.Time.Equal)
	if drainedChanged {
		cluster.DrainedNodes = drainedNodes
	}
	if justReadEnough || ownersChanged || drainedChanged {
		st.storeCluster(sample.Cluster, cluster)
	} else {
		st.setCluster(sample.Cluster, cluster)
	}
}

// updateOwners returns a copy of a cluster's owner histories with the changes that a sample shows. It also notes each change in the open
// incidents of the role.
func (st *stepper) updateOwners(cluster string, before map[string][]guard.Ownership, places []place) (map[string][]guard.Ownership, bool) {
	changed := false
	owners := maps.Clone(before)
	if owners == nil {
		owners = map[string][]guard.Ownership{}
	}
	for _, p := range places {
		history := owners[p.key]
		sameOwner := len(history) > 0 && history[len(history)-1].Node == p.host
		if sameOwner && p.newlyAlone {
			owners[p.key] = slices.Clone(history)
			owners[p.key][len(history)-1].Since = st.now
			changed = true
		}
		if p.host == "" || sameOwner {
			continue
		}
		history = append(slices.Clip(history), guard.Ownership{Node: p.host, Since: st.now})
		if len(history) > keepOwnerships {
			history = slices.Clone(history[len(history)-keepOwnerships:])
		}
		owners[p.key] = history
		changed = true
		st.noteOwnerChange(cluster, p.key, history)
	}
	return owners, changed
}

// drained is Cluster.DrainedNodes after a sample. A node that restarts for an update is down, and no longer shows that it was paused.
// So a drained node stays in the map until it is up and not paused.
func drained(before map[string]time.Time, nodes []wmi.Node, now time.Time) map[string]time.Time {
	var after map[string]time.Time
	for _, n := range nodes {
		downSince, wasDrained := before[n.Name]
		switch {
		case n.Worked():
			downSince = time.Time{}
		case n.State == wmi.NodeUp || !wasDrained:
			continue
		case downSince.IsZero():
			downSince = now
		}
		if after == nil {
			after = map[string]time.Time{}
		}
		after[n.Name] = downSince
	}
	return after
}

// trustedView is the view for the owner history: that of the first node, in the configuration's order, that answers and shows
// quorum.
func (st *stepper) trustedView(s Sampled) (wmi.View, bool) {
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

// noteOwnerChange notes in the open incidents of a role that its owner has changed.
func (st *stepper) noteOwnerChange(cluster, role string, history []guard.Ownership) {
	if len(history) < 2 {
		return
	}
	from := history[len(history)-2].Node
	to := history[len(history)-1].Node
	for _, vm := range st.s.groups[group{cluster: cluster, name: role}] {
		for _, i := range st.openOf(vm, every) {
			st.timeline(i, "owner changed", "the VM moved from "+from+" to "+to)
		}
	}
}

// identityVerified processes a new proof of a VM's identity. Only a complete proof is written to the ledger.
func (st *stepper) identityVerified(e IdentityVerified) {
	settled := st.provesNewNames(e.Identity)
	vm, ok := st.s.VMs.Get(e.Identity.VM)
	if !ok || settled {
		return
	}
	id := e.Identity.VM
	e.Identity = e.Identity.Following(vm.Identity)
	if e.Identity.Stranger == "" {
		for instance, base := range e.Identity.Baseline {
			vm.noteDatabases(instance, base.Databases, false, base.At)
		}
	}
	if !replacesProof(e.Identity, vm.Identity, st.s.names[st.s.inventoried[id]]) {
		vm.Identity.Stranger = e.Identity.Stranger
		st.setVM(id, vm)
		return
	}
	before := vm.Identity
	vm.Identity = e.Identity
	vm.Identity.At = st.now
	vm.Identity.Binding.Partners = vm.newPartners(before.Binding)
	vm.Identity.Binding = vm.Identity.Binding.After(before.Binding)
	vm.Identity.Baseline = keepGroups(before.Baseline, e.Identity.Baseline)
	vm.Identity = vm.Identity.Keeping(before, st.s.mayBeUnread(before, vm.Identity))
	vm.Identity.Services = keepServices(before.Services, e.Identity.Services)
	vm.remember(before.Binding, st.now)
	if !e.Identity.Complete() {
		if st.hasOpen(id, (*Incident).underway) { // the action must start what it has stopped, and on the same computer
			vm.Identity.Binding.ComputerName = before.Binding.ComputerName
		}
		st.setVM(id, vm)
		st.emit(LogLine{Message: "vm not verified", Keys: []any{"vm", id.String(), "why", e.Identity.Problems()[0]}})
		return
	}
	st.storeVM(id, vm)
	st.inheritOwners(id)
	st.emit(LogLine{Message: "vm verified", Keys: []any{
		"vm", id.String(), "vm_id", e.Identity.Binding.VMID, "computer", e.Identity.Binding.ComputerName,
	}})
}

// replacesProof reports whether a new proof takes the place of the old one. One that only lacks answers does not replace a complete
// proof for the listed names: the VM may just have failed, and the old proof counts until it is too old.
func replacesProof(proof, old evidence.Identity, listed evidence.Names) bool {
	if proof.Complete() {
		return true
	}
	sameProblems := slices.Equal(old.Missing, proof.Missing) && slices.Equal(old.Differs, proof.Differs)
	if sameProblems {
		return false
	}
	contradicts := len(proof.Differs) > 0
	namesChanged := !old.Binding.Names.Equal(proof.Binding.Names) && !old.Binding.Names.Covers(listed)
	return contradicts || namesChanged || !old.Complete()
}

// keepGroups copies an instance's availability groups from the old baseline if the same run of SQL Server no longer reports
// them. The proof does not need them, and they should not be forgotten because the guests' cluster has no quorum.
func keepGroups(before, newest map[string]evidence.Baseline) map[string]evidence.Baseline {
	kept := maps.Clone(newest)
	for instance, base := range newest {
		was := before[instance]
		groupsVanished := base.Hadr && base.Groups == nil && was.Groups != nil
		if groupsVanished && was.StartTime.Equal(base.StartTime) {
			base.Groups = was.Groups
			base.Databases = was.Databases
			kept[instance] = base
		}
	}
	return kept
}

// mayBeUnread lists the instances whose last healthy state a new proof keeps if they do not answer: the found ones, and the listed ones
// that a complete proof has read lately. G11 needs to know of every instance in the VM whether it belongs to a cluster.
func (s *State) mayBeUnread(before, newest evidence.Identity) (instances []string) {
	vm, listed := s.inventory(newest.VM)
	if !listed {
		return nil
	}
	for _, server := range vm.SQLServers {
		_, unread := newest.Unread[server.Instance]
		verified := before.Complete() && newest.At.Sub(before.Baseline[server.Instance].At) <= guard.MaxIdentityAge
		if server.Found || (unread && verified) {
			instances = append(instances, server.Instance)
		}
	}
	return instances
}
