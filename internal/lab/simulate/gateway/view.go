package gateway

import (
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// Views are the nodes' views of one group.
func (f *Fake) Views(nodes []string, group string, at time.Time) map[string]evidence.Reading[wmi.View] {
	return f.views(nodes, f.groups(group), at)
}

// Sample is the view of each node, with all groups. It has only a part of each group, like wmi.Host.Sample.
func (f *Fake) Sample(at time.Time) map[string]evidence.Reading[wmi.View] {
	if !f.Model.Spec.Clustered() {
		return nil
	}
	nodes := f.Model.Spec.Nodes
	groups := make([]wmi.Group, 0, len(f.Model.VMs))
	for _, v := range f.Model.Roles() {
		groups = append(groups, wmi.Group{Name: v.Group, Owner: v.Owner, State: v.GroupNow(), Status: f.GroupStatus(v)})
	}
	if slices.ContainsFunc(nodes, func(n string) bool { return f.outside(n) == dial.Answered }) {
		for _, g := range groups {
			f.owners[g.Name] = g.Owner
		}
	}
	return f.views(nodes, groups, at)
}

// views are the nodes' views. All nodes agree on the groups.
func (f *Fake) views(nodes []string, groups []wmi.Group, at time.Time) map[string]evidence.Reading[wmi.View] {
	views := make(map[string]evidence.Reading[wmi.View], len(nodes))
	for _, by := range nodes {
		if why := f.outside(by); why != dial.Answered {
			views[by] = known(wmi.View{}, at, why)
			continue
		}
		if f.Model.RejectsQuery(by) { // as if the client's second try failed as well
			views[by] = known(wmi.View{}, at, dial.Other)
			continue
		}
		views[by] = evidence.Reading[wmi.View]{Value: f.view(by, groups), At: at}
	}
	return views
}

// outside is the reason why a node reports nothing about the cluster; Answered if it does.
func (f *Fake) outside(node string) dial.Reason {
	switch {
	case f.Silent(node):
		return dial.TCPTimeout
	case !f.Model.Node(node).Clustering:
		return dial.NotRunning
	}
	return dial.Answered
}

// View is the cluster as one node sees it.
func (f *Fake) View(by, group string) wmi.View { return f.view(by, f.groups(group)) }

func (f *Fake) view(by string, groups []wmi.Group) wmi.View {
	p := &f.Model.Spec.Profile
	v := wmi.View{By: by, Groups: groups, Info: wmi.Info{
		Name: f.Model.Spec.Cluster, FunctionalLevel: 10, SameSubnetDelay: p.HeartbeatDelay, SameSubnetThreshold: p.HeartbeatThreshold,
		CrossSubnetDelay: p.HeartbeatDelay, CrossSubnetThreshold: p.HeartbeatThreshold, ResiliencyDefaultPeriod: p.Resiliency,
		AutoBalancerLevel: 1,
	}}
	if f.Balances() {
		v.Info.AutoBalancerMode = 2
	}
	v.Nodes = make([]wmi.Node, 0, len(f.Model.Nodes))
	votes := 0
	for _, n := range f.Model.Nodes {
		node := wmi.Node{Name: n.Name, State: f.NodeState(by, n), Status: f.NodeStatus(n), Weight: 1, DynamicWeight: 1}
		node.DrainStatus = model.DrainStatus(node.Status)
		if n.State == wmi.NodeDown {
			node.DynamicWeight = 0 // dynamic quorum removes the vote of a node that has left
		} else {
			votes++
		}
		if f.Is(Quorum, n.Name) {
			// One node has more votes than the others together, and it is down.
			node.DynamicWeight = uint32(2 * len(f.Model.Nodes)) // a few nodes
		}
		v.Nodes = append(v.Nodes, node)
	}
	if votes%2 == 0 {
		v.Info.WitnessDynamicWeight = 1
	}
	return v
}

// groups lists the group of this name, if there is one.
func (f *Fake) groups(name string) (list []wmi.Group) {
	for _, m := range f.Model.VMs {
		if m.Group == name && !m.Unclustered {
			list = append(list, wmi.Group{
				Name: m.Group, Type: wmi.GroupTypeVM, State: m.GroupNow(), Owner: m.Owner, Status: f.GroupStatus(m),
				PersistentState:   m.PersistentState,
				FailoverThreshold: uint32(len(f.Model.Nodes) - 1), FailoverPeriod: 6 * time.Hour, // a few nodes
			})
		}
	}
	return list
}

// NodeState is a node's state as seen by another one.
func (f *Fake) NodeState(by string, n *model.Node) wmi.NodeState {
	apart := f.Is(Split, by) || f.Is(Split, n.Name)
	switch {
	case n.State == wmi.NodeDown, by != n.Name && apart, f.Is(Quorum, n.Name):
		return wmi.NodeDown
	case f.Is(Suspend, n.Name), f.Is(Drain, n.Name):
		return wmi.NodePaused
	}
	return f.Model.NodeState(by, n)
}

// NodeStatus is a node's status.
func (f *Fake) NodeStatus(n *model.Node) wmi.NodeStatus {
	s := n.Status
	if f.Is(Drain, n.Name) {
		s |= wmi.NodeDrainInProgress
	}
	return s
}

// GroupStatus is the status of a VM's group.
func (f *Fake) GroupStatus(v *model.VM) wmi.GroupStatus {
	s := v.GroupStatus
	if f.Is(Lock, v.Name) {
		s |= wmi.GroupLocked
	}
	if f.Is(Queue, v.Name) {
		s |= wmi.GroupWaitingInQueueForMove
	}
	if f.Is(Embedded, v.Name) {
		s |= wmi.GroupEmbeddedFailure
	}
	return s
}
