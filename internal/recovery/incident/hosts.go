package incident

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
)

// Without a cluster, the hosts' lists of VMs say where a VM runs.

// Copies has what each host has reported of a VM in the newest sample. It is nil unless the VM runs on standalone hosts.
func (s *State) Copies(id evidence.VM) evidence.HostLists {
	return s.copiesIn(s.Clusters[id.Cluster].Seen.VMs, id)
}

func (s *State) copiesIn(lists evidence.HostLists, id evidence.VM) evidence.HostLists {
	vm, ok := s.inventory(id)
	if !ok || !vm.RunsOn.Standalone() {
		return nil
	}
	return lists.Of(vm, s.VMs.of(id).Identity.Binding.VMID)
}

// listedApart reports whether a VM is an unclustered one in the entry of a cluster. It needs no quorum, and must not slow the cluster.
func (s *State) listedApart(id evidence.VM) bool {
	return s.layerOf(id).Standalone() && s.entryHas(id.Cluster, config.LayerCluster)
}

// listed processes the sample for the VMs that are listed apart.
func (st *stepper) listed(sample Sampled, cluster Cluster, entry *config.Cluster) {
	cluster = st.withLists(sample, cluster, entry)
	cluster.listLatency = cluster.listLatency.after((&evidence.Snapshot{Copies: sample.VMs}).Answers(), evidence.FromHosts)
	if len(sample.VMs.Silent()) < len(sample.VMs) {
		cluster.listings++
	}
	owners, changed := st.updateOwners(entry.Name, cluster.Owners, st.s.places(sample, wmi.View{}, cluster.aloneOn))
	cluster.Owners = owners
	if changed {
		st.storeCluster(entry.Name, cluster)
	} else {
		st.setCluster(entry.Name, cluster)
	}
}

// withLists is the cluster with the lists of a sample. A second copy of a VM is remembered until its host answers again.
func (st *stepper) withLists(sample Sampled, cluster Cluster, entry *config.Cluster) Cluster {
	st.heartbeatsLostOnHosts(sample, entry)
	cluster.Seen.VMs = sample.VMs
	if len(sample.VMs) == 0 {
		return cluster
	}
	silentAt := map[string]time.Time{}
	maps.Copy(silentAt, cluster.Seen.SilentAt)
	for _, host := range sample.VMs.Silent() {
		silentAt[host] = st.now
	}
	cluster.Seen.SilentAt = silentAt
	cluster.ranTwice = map[string][]string{}
	aloneOn := map[string]string{}
	maps.Copy(aloneOn, cluster.aloneOn)
	cluster.aloneOn = aloneOn
	for _, vm := range entry.VirtualMachines {
		id := evidence.VM{Cluster: entry.Name, Name: vm.Name}
		copies := st.s.copiesIn(sample.VMs, id)
		twiceOn := st.s.runsTwiceOn(sample.VMs, id)
		copySeen := st.hasOpen(id, (*Incident).seesSecondCopy)
		copyHides := st.hasOpen(id, func(i *Incident) bool { return i.seesCopyOn(sample.VMs.Silent()) })
		switch {
		case len(twiceOn) > 0:
			cluster.ranTwice[vm.Name] = twiceOn
			aloneOn[vm.Name] = ""
		case copyHides:
			aloneOn[vm.Name] = ""
		case copySeen:
			aloneOn[vm.Name] = soleHost(copies)
		case len(copies.Running()) == 1:
			aloneOn[vm.Name] = cmp.Or(soleHost(copies), aloneOn[vm.Name])
		}
	}
	return cluster
}

// runsTwiceOn lists the hosts of a VM with several running copies, including the hidden ones. It is empty for any other VM.
func (s *State) runsTwiceOn(lists evidence.HostLists, id evidence.VM) []string {
	hosts := s.hiddenCopies(lists, id)
	running := s.copiesIn(lists, id).Running()
	if len(hosts) == 0 && len(running) < 2 {
		return nil
	}
	for _, one := range running {
		hosts = append(hosts, one.Host)
	}
	return hosts
}

// seesSecondCopy reports whether an incident waits for the end of a second copy. A guest can reveal one that no host lists.
func (i *Incident) seesSecondCopy() bool { return guard.Any(i.Verdicts, guard.RunsTwice) }

// seesCopyOn reports whether the second copy is on one of these hosts, according to the guest.
func (i *Incident) seesCopyOn(hosts []string) bool {
	if !i.seesSecondCopy() {
		return false
	}
	for _, snap := range slices.Backward(i.Snapshots) {
		if snap.GuestHost.Known() {
			return slices.ContainsFunc(hosts, func(host string) bool { return wmi.SameComputer(snap.GuestHost.Value, host) })
		}
	}
	return false
}

// hiddenCopies lists the silent hosts among those on which a VM ran twice.
func (s *State) hiddenCopies(lists evidence.HostLists, id evidence.VM) []string {
	return slices.DeleteFunc(slices.Clone(s.Clusters[id.Cluster].ranTwice[id.Name]), func(host string) bool {
		list, configured := lists[host]
		return !configured || list.Known()
	})
}

// addHosts adds what the guards need for a VM on standalone hosts.
func (st *stepper) addHosts(in *guard.Input, id evidence.VM) {
	for _, node := range st.s.Config.Cluster(id.Cluster).Nodes {
		in.Hosts = append(in.Hosts, node.Name)
	}
	in.RanTwiceOn = st.s.Clusters[id.Cluster].ranTwice[id.Name]
	in.HostSilent = len(st.s.Clusters[id.Cluster].Seen.VMs.Silent()) > 0
	if vm := st.s.Config.Cluster(id.Cluster).VirtualMachine(id.Name); vm != nil {
		in.CopyUnseen = st.s.Clusters[id.Cluster].Seen.VMs.Of(vm, "").LacksPartner()
	}
	if st.s.listedApart(id) {
		in.Samples = st.s.Clusters[id.Cluster].listings
	}
}

// place is the host of a clustered role, or of a VM without one. key is its key in Cluster.Owners.
type place struct {
	key, host string
	// newlyAlone says that a second copy may have had the VM's address until this sample. The last move has then ended only now.
	newlyAlone bool
}

// places lists where a sample shows the roles of its trusted view, and the VMs without a cluster. aloneOn includes the sample.
func (s *State) places(sample Sampled, view wmi.View, aloneOn map[string]string) []place {
	entry := s.Config.Cluster(sample.Cluster)
	list := make([]place, 0, len(view.Groups))
	for _, g := range view.Groups {
		list = append(list, place{key: g.Name, host: g.Owner})
	}
	for _, vm := range entry.VMsOn(config.LayerHost, config.LayerWindows) {
		id := evidence.VM{Cluster: entry.Name, Name: vm.Name}
		list = slices.DeleteFunc(list, func(role place) bool { return role.key == vm.GroupName() })
		if slices.Contains(s.hiddenCopies(sample.VMs, id), s.Owner(id)) {
			continue // the other copy only seems to be the only one
		}
		host := hostOf(s.copiesIn(sample.VMs, id), s.Owner(id))
		wasAloneOn, ranBefore := s.Clusters[id.Cluster].aloneOn[id.Name]
		newlyAlone := ranBefore && wasAloneOn != host && aloneOn[id.Name] == host
		list = append(list, place{key: vm.GroupName(), host: host, newlyAlone: newlyAlone})
	}
	return list
}

// soleHost is the host of a VM's only running copy. It is empty if there is none, or if that is a replica whose original cannot be seen.
func soleHost(copies evidence.HostLists) string {
	active := slices.DeleteFunc(copies.All(), func(vm wmi.VirtualMachine) bool { return vm.Replication == wmi.ReplicationReplica })
	onlyReplicaSeen := len(active) == 1 && active[0].Replication == wmi.ReplicationFailedOver
	running := copies.Running()
	if onlyReplicaSeen || len(running) != 1 {
		return ""
	}
	return running[0].Host
}

// hostOf is the host of a VM's only running copy. Otherwise the VM stays where it was, or begins on a host that has more than its replica.
func hostOf(copies evidence.HostLists, before string) string {
	if running := copies.Running(); len(running) == 1 {
		return running[0].Host
	}
	for _, vm := range copies.All() {
		if before == "" && vm.Replication != wmi.ReplicationReplica {
			return vm.Host
		}
	}
	return before
}

// heartbeatsLostOnHosts begins the readings of the guests without a cluster that have lost their heartbeat since the sample before.
func (st *stepper) heartbeatsLostOnHosts(sample Sampled, entry *config.Cluster) {
	if len(sample.VMs) == 0 {
		return
	}
	beats := func(vm wmi.VirtualMachine) bool { return vm.Heartbeat == wmi.HeartbeatOK }
	for _, vm := range entry.VirtualMachines {
		id := evidence.VM{Cluster: entry.Name, Name: vm.Name}
		hadHeartbeat := slices.ContainsFunc(st.s.Copies(id).Running(), beats)
		running := st.s.copiesIn(sample.VMs, id).Running()
		if hadHeartbeat && len(running) == 1 && !beats(running[0]) {
			st.beginEarly(id, evidence.NoInstance)
		}
	}
}

// otherCopyRuns reports whether a replica with an ID of its own has taken the place of the verified VM, which needs a new proof.
func (s *State) otherCopyRuns(id evidence.VM) bool {
	copies := s.Copies(id)
	if copies == nil {
		return false
	}
	running := copies.Running()
	return len(running) == 1 && !strings.EqualFold(running[0].ID, s.VMs.of(id).Identity.Binding.VMID)
}

// newPartners are those of a new proof, without the IDs that the VM's name has stood for. The replica of a replaced VM stays behind, and
// must not lend its ID to the new one. After a real failover, Binding.After keeps the former ID.
func (vm *VM) newPartners(before evidence.Binding) []string {
	return slices.DeleteFunc(slices.Clone(vm.Identity.Binding.Partners), func(id string) bool {
		return before.HasID(id) || slices.ContainsFunc(vm.Earlier, func(n Naming) bool { return strings.EqualFold(n.VMID, id) })
	})
}

// answeringHosts lists the owner and each host whose newest reading has not failed. A dead host would delay the final check. The incident
// may have no such reading left after it has waited for a command, and then the newest sample counts.
func (st *stepper) answeringHosts(i *Incident, owner string) []string {
	hosts := []string{owner}
	for _, node := range st.s.Config.Cluster(i.Cluster).Nodes {
		sampled := st.s.Clusters[i.Cluster].Seen.VMs[node.Name]
		newest := sampled
		for _, snap := range i.Snapshots {
			if list, asked := snap.Copies[node.Name]; asked {
				newest = list
			}
		}
		isBack := sampled.Known() && sampled.At.After(newest.At)
		if node.Name != owner && (newest.Failure == dial.Answered || isBack) {
			hosts = append(hosts, node.Name)
		}
	}
	return hosts
}

// hostHealth requires that a host runs the VM (G26). That may be another copy than before, after a failover by hand.
func hostHealth(_ *stepper, _ *Incident, snap *evidence.Snapshot) (health, string) {
	switch {
	case len(snap.Copies.Running()) > 0:
		return isHealthy, ""
	case len(snap.Copies) == 0 || len(snap.Copies.Silent()) > 0:
		return isUnknown, "cannot read from the hosts whether the VM runs"
	}
	return isUnhealthy, "no host runs the VM"
}
