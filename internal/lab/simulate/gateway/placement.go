package gateway

import (
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// placement reads from the nodes where a VM may run.
func (f *Fake) placement(a evidence.Query, vm *config.VirtualMachine, at time.Time) evidence.Reading[evidence.Placement] {
	nodes := f.Model.Spec.Nodes
	first := slices.IndexFunc(nodes, func(n string) bool { return f.outside(n) == dial.Answered })
	if first < 0 {
		return known(evidence.Placement{}, at, f.outside(nodes[0]))
	}
	v := f.Model.VM(vm.Name)
	by := nodes[first]
	p := evidence.Placement{
		Placement: wmi.Placement{
			By: by, Group: v.Group, FunctionalLevel: ClusterLevel, PreferredOwners: v.Preferred, AntiAffinity: v.Apart,
			AutoFailback: f.Model.Spec.FailbackType(),
		},
		Hosts: map[string]evidence.Reading[evidence.Capacity]{},
	}
	for _, n := range f.Model.Nodes {
		node := wmi.PlacementNode{Name: n.Name, State: f.NodeState(by, n), Status: f.NodeStatus(n), Version: n.Version}
		if n.Site != "" {
			node.FaultDomain = []string{"Site:" + n.Site, "Rack:"}
		}
		p.Nodes = append(p.Nodes, node)
		if v.MayRun(n.Name) {
			p.PossibleOwners = append(p.PossibleOwners, n.Name)
		}
		p.Hosts[n.Name] = known(evidence.Capacity{
			MemoryFree: f.Model.Unused(n.Name), MemoryTotal: model.HostCapacity,
			Volumes: []wmi.SharedVolume{{Name: `C:\ClusterStorage\Volume1`, Fault: f.Model.VolumeAt(n.Name)}},
			Uplinks: f.uplinks(n.Name),
		}, at, f.outside(n.Name))
	}
	for _, o := range f.Model.VMs {
		if o != v && Apart(v, o) {
			p.Apart = append(p.Apart, wmi.PlacedGroup{Name: o.Group, Owner: o.Owner})
		}
	}
	why := dial.Answered
	if a.Owner == "" || a.VMID == "" || f.Model.Host(v) != a.Owner {
		why = dial.Other
	} else if f.Silent(a.Owner) {
		why = dial.TCPTimeout
	}
	p.Memory = known(v.Memory, at, why)
	p.Monitored = known(f.Model.Spec.ProtectedNetwork, at, why)
	return evidence.Reading[evidence.Placement]{At: at, Value: p}
}

// uplinks are a node's network adapters; the VMs use the second one.
func (f *Fake) uplinks(node string) []wmi.Uplink {
	n := f.Model.Node(node)
	if n == nil {
		return nil
	}
	used := true
	unused := false
	media := wmi.MediaConnected
	if !n.Board {
		media = wmi.MediaDisconnected
	}
	return []wmi.Uplink{{Name: "Ethernet 1", Media: wmi.MediaConnected, Bound: &unused}, {
		Name:  "Ethernet 2",
		Media: media, Bound: &used,
	}}
}

// ClusterLevel is the functional level of the simulated cluster.
const ClusterLevel = 10

// Apart reports whether two VMs have an anti-affinity class in common.
func Apart(v, o *model.VM) bool {
	return slices.ContainsFunc(v.Apart, func(c string) bool { return slices.Contains(o.Apart, c) })
}
