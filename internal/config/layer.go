package config

import (
	"cmp"
	"slices"
)

// Layer is what a machine runs on. Every machine has Windows. It may also have a Hyper-V host, and that may be in a failover cluster.
// The empty Layer is LayerCluster, so compare layers with Has. The file decides the layer, never a reading.
type Layer string

// The layers, as written in runs_on.
const (
	LayerWindows Layer = "other"   // a physical server, or a VM of another hypervisor
	LayerHost    Layer = "host"    // a VM of Hyper-V that no cluster keeps running
	LayerCluster Layer = "cluster" // a clustered VM of Hyper-V
)

func (l Layer) String() string { return string(cmp.Or(l, LayerCluster)) }

// Layers lists every layer, the lowest first.
func Layers() []Layer { return []Layer{LayerWindows, LayerHost, LayerCluster} }

// Has reports whether a machine of this layer has the needed one. Each layer has itself and those below it.
func (l Layer) Has(needed Layer) bool { return l.height() >= needed.height() }

// Standalone reports whether a machine of this layer has a Hyper-V host, but no cluster.
func (l Layer) Standalone() bool { return l == LayerHost }

// HasStandaloneVMs reports whether the hosts of an entry can have watched VMs that no cluster knows.
func (c *Cluster) HasStandaloneVMs() bool {
	return c.RunsOn.Standalone() || len(c.VMsOn(LayerHost)) > 0
}

func (l Layer) height() int { return ByLayer[int]{Windows: 0, Host: 1, Cluster: 2}.For(l) }

// ByLayer is a table with one row for each layer.
type ByLayer[T any] struct{ Cluster, Host, Windows T }

// For returns the row of a layer.
func (b ByLayer[T]) For(layer Layer) T {
	switch layer {
	case LayerWindows:
		return b.Windows
	case LayerHost:
		return b.Host
	}
	return b.Cluster
}

// Words are what texts call the items of clusters, nodes and virtual_machines.
type Words struct {
	Cluster, Node, VM string
	entry             string // replaces Cluster in a message about the file
	unmatched         string // the advice for an entry of never_touch that matches nothing
}

var layerWords = ByLayer[Words]{
	Cluster: Words{
		Cluster: "cluster", Node: "node", VM: "VM", entry: "cluster",
		unmatched: "if the VM was renamed, correct the entry; if it is not monitored, use its clustered role here and in other_vms",
	},
	Host:    Words{Cluster: "group", Node: "host", VM: "VM", entry: "entry", unmatched: "if the machine was renamed, correct the entry"},
	Windows: Words{Cluster: "group", Node: "host", VM: "machine", entry: "entry", unmatched: "if the machine was renamed, correct the entry"},
}

// Words returns those of the layer.
func (l Layer) Words() Words { return layerWords.For(l) }

// VMsOn lists the VMs whose own layer is one of these.
func (c *Cluster) VMsOn(layers ...Layer) (vms []*VirtualMachine) {
	for _, vm := range c.VirtualMachines {
		if slices.Contains(layers, cmp.Or(vm.RunsOn, LayerCluster)) {
			vms = append(vms, vm)
		}
	}
	return vms
}

// On returns the identity of a machine of a layer: only a clustered VM has a role.
func (i Identity) On(layer Layer) Identity {
	if !layer.Has(LayerCluster) {
		i.Group = ""
	}
	return i
}

// FaultLayer is the layer without which a fault of this class is neither confirmed nor repaired.
func FaultLayer(fault string) Layer {
	switch fault {
	case "host", "network", "resource":
		return LayerCluster
	case "guest", "storage":
		return LayerHost
	}
	return LayerWindows
}

// HasRung reports whether the rung of that name exists in this layer.
func (l Layer) HasRung(name string) bool {
	rung, _ := RungNamed(name)
	return l.Has(rung.Layer)
}

// On returns the policy for a machine of a layer: its ladders lack the rungs that need a higher one.
func (p *Policy) On(layer Layer) *Policy {
	if p == nil || layer.Has(LayerCluster) {
		return p
	}
	narrowed := new(*p)
	narrowed.Ladders = make(map[string][]string, len(p.Ladders))
	for fault, ladder := range p.Ladders {
		if layer.Has(FaultLayer(fault)) {
			narrowed.Ladders[fault] = slices.DeleteFunc(slices.Clone(ladder), func(rung string) bool { return !layer.HasRung(rung) })
		}
	}
	return narrowed
}

// ListsAct reports whether the file itself gives a rung the mode act, as in rungs: {restart_service: act}.
func (p *Policy) ListsAct(rung string) bool { return p.Rungs[rung] == Act }

// HighestLayer returns the highest layer that an entry has. What needs a higher one does not exist for this file.
func (c *Config) HighestLayer() Layer {
	highest := LayerWindows
	for _, cl := range c.Clusters {
		if cl.RunsOn.Has(highest) {
			highest = cl.RunsOn
		}
	}
	return highest
}

// completeLayers gives each VM the layer of its entry, unless it names its own.
func (c *Config) completeLayers() {
	for _, cl := range c.Clusters {
		for _, vm := range cl.VirtualMachines {
			vm.RunsOn = cmp.Or(vm.RunsOn, cl.RunsOn)
		}
	}
}

// layerField is a field that has no meaning below a layer.
type layerField struct {
	name  string
	set   bool
	layer Layer
}

// knownLayer checks the runs_on of an entry or a VM. If it is wrong, nothing says which other fields are needed.
func (v *validator) knownLayer(path string, layer Layer) bool {
	path = join(path, "runs_on")
	if _, given := v.lines[path]; given {
		enum(v, path, layer, Layers())
	}
	return !v.bad[path]
}

// runsOn refuses the fields that need a higher layer.
func (v *validator) runsOn(path string, layer Layer, fields []layerField) {
	for _, field := range fields {
		if field.set && !layer.Has(field.layer) {
			v.check(join(path, field.name), `not allowed with "runs_on: %s"; remove it, or use "runs_on: %s"`, layer, field.layer)
		}
	}
}

func (v *validator) clusterLayer(path string, c *Cluster) {
	if !v.knownLayer(path, c.RunsOn) {
		return
	}
	if c.Operator != "" && !c.RunsOn.Has(LayerHost) {
		v.check(join(path, "operator"), `not allowed with "runs_on: %s", because it is the account for Hyper-V; use guest_operator`, c.RunsOn)
	}
	v.runsOn(path, c.RunsOn, []layerField{
		{name: "nodes", set: len(c.Nodes) > 0, layer: LayerHost},
		{name: "other_vms", set: len(c.OtherVMs) > 0, layer: LayerHost},
	})
	switch {
	case len(c.Nodes) > 0:
	case c.RunsOn.Has(LayerCluster):
		v.check(join(path, "nodes"), "missing; list the nodes of the cluster")
	case c.RunsOn.Has(LayerHost):
		v.check(join(path, "nodes"), `missing; list the Hyper-V hosts, or use "runs_on: other"`)
	case len(c.VirtualMachines) == 0:
		v.check(join(path, "virtual_machines"), "missing; list at least one machine, also if it is a physical one")
	}
}

func (v *validator) vmLayer(path string, c *Cluster, vm *VirtualMachine) {
	if !v.knownLayer(path, vm.RunsOn) {
		return
	}
	v.runsOn(path, vm.RunsOn, []layerField{
		{name: "group", set: vm.Group != "", layer: LayerCluster},
		{name: "vm_name", set: vm.VMName != "", layer: LayerHost},
		{name: "id", set: vm.ID != "", layer: LayerHost},
	})
	if !c.RunsOn.Has(vm.RunsOn) {
		v.check(path+".runs_on", `%s is not allowed in an entry with "runs_on: %s"; remove it, or move the machine to another entry`,
			quote(vm.RunsOn.String()), c.RunsOn)
	}
	if vm.Guest.Address == "" && !vm.RunsOn.Has(LayerHost) {
		v.check(path+".guest.address", `missing; with "runs_on: %s", only Windows itself reports on the machine`, vm.RunsOn)
	}
}

// isHostItself reports whether a machine is one of the entry's hosts, which runs a SQL Server beside its VMs.
func (c *Cluster) isHostItself(vm *VirtualMachine) bool {
	host := c.Node(vm.Name)
	return host != nil && !vm.RunsOn.Has(LayerHost) && slices.Contains(host.Addresses, vm.Guest.Address)
}

// title names an entry in a message.
func (c *Cluster) title() string { return c.RunsOn.Words().entry + " " + c.Name }
