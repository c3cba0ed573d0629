package incident

import (
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// Role is what the cluster reports about the clustered role of a VM. It is for the availability history: no decision depends on it.
type Role string

// The states of a role.
const (
	RoleUnknown Role = "unknown" // no node answers
	RoleOnline  Role = "online"
	RoleOffline Role = "offline" // on purpose
	RoleDown    Role = "down"    // it is not online, its guest has no heartbeat, or the cluster has no quorum
)

// Down reports whether the cluster says that the VM does not work.
func (r Role) Down() bool { return r == RoleDown || r == RoleOffline }

// rolesOf lists the groups of a view that are not simply online.
func rolesOf(view wmi.View) map[string]Role {
	roles := map[string]Role{}
	for _, g := range view.Groups {
		switch {
		case g.State == wmi.GroupOffline && !g.PersistentState:
			roles[g.Name] = RoleOffline
		case g.State != wmi.GroupOnline && g.State != wmi.GroupPartialOnline:
			roles[g.Name] = RoleDown
		}
	}
	return roles
}

// Role is the state of a VM's role in the newest sample. Without a cluster, it is what the VM's host reports.
func (s *State) Role(id evidence.VM, now time.Time) Role { return s.hosting(id).role(s, id, now) }

func (s *State) stateInCluster(id evidence.VM, now time.Time) Role {
	cluster := s.Clusters[id.Cluster]
	vm, ok := s.inventory(id)
	answered := cluster.Seen.Answers > 0 || cluster.Seen.unclustered
	if !ok || !answered {
		return RoleUnknown
	}
	switch {
	case now.Sub(cluster.Seen.Tried) > s.Config.Receiver.Fresh():
		return RoleUnknown
	case cluster.Seen.At.Before(cluster.Seen.Tried): // the newest sample had no quorum
		return RoleDown
	}
	if role, ok := cluster.Seen.roles[vm.GroupName()]; ok {
		return role
	}
	if cluster.silent[vm.GroupName()] {
		return RoleDown
	}
	return RoleOnline
}

// stateOnHost is never RoleOffline, because a host does not show whether a VM is off on purpose.
func (s *State) stateOnHost(id evidence.VM, now time.Time) Role {
	if len(s.FreshCopies(id, now).Running()) > 0 {
		return RoleOnline
	}
	if _, halted := s.Halted(id, now); halted {
		return RoleDown
	}
	return RoleUnknown
}

// FreshCopies is Copies, or nil if the newest sample is too old.
func (s *State) FreshCopies(id evidence.VM, now time.Time) evidence.HostLists {
	if now.Sub(s.Clusters[id.Cluster].Seen.Tried) > s.Config.Receiver.Fresh() {
		return nil
	}
	return s.Copies(id)
}

// Halted returns a VM without a cluster that runs nowhere, as its own host reports it. A copy that is off on another host proves nothing.
func (s *State) Halted(id evidence.VM, now time.Time) (wmi.VirtualMachine, bool) {
	copies := s.FreshCopies(id, now)
	if len(copies.Running()) > 0 {
		return wmi.VirtualMachine{}, false
	}
	owner := s.Owner(id)
	for _, vm := range copies.All() {
		onOwnHost := owner == "" || vm.Host == owner
		isOriginal := onOwnHost && vm.Replication != wmi.ReplicationReplica
		if isOriginal && vm.State != wmi.VMUnknown {
			return vm, true
		}
	}
	return wmi.VirtualMachine{}, false
}

// HeartbeatLost is when a guest lost its heartbeat, if it has not answered since; zero otherwise. It is known for about two minutes.
func (s *State) HeartbeatLost(id evidence.VM) time.Time {
	if e := s.VMs.of(id).early[evidence.NoInstance]; len(e.Snapshots) > 0 {
		return e.Since
	}
	return time.Time{}
}
