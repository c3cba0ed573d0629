package config

import (
	"cmp"
	"maps"
	"net"
	"slices"
	"strings"
)

// WithFound returns a copy of the configuration with what discovery has found. If hypervigil.yml was edited since, the edit wins.
func (c *Config) WithFound(found Found) *Config {
	merged := *c
	merged.Clusters = slices.Clone(c.Clusters)
	merged.Receiver.Policies = maps.Clone(c.Receiver.Policies)
	merged.Receiver.MaintenanceWindows = slices.Clone(c.Receiver.MaintenanceWindows)
	for n, listed := range c.Clusters {
		if listed.Discovery == nil {
			continue
		}
		m := merger{config: &merged, listed: listed, cluster: new(*listed)}
		m.cluster.Discovery = new(*listed.Discovery)
		m.nodes(found.Clusters[listed.Name].Nodes)
		m.vms(found.Clusters[listed.Name].VMs)
		m.unmonitored(found.Clusters[listed.Name].Unmonitored)
		merged.Clusters[n] = m.cluster
	}
	merged.addObservedPolicy()
	return &merged
}

// merger builds one cluster of a merged configuration. It copies whatever it changes.
type merger struct {
	config  *Config
	listed  *Cluster // as in hypervigil.yml
	cluster *Cluster
}

func (m merger) note(c Change) { m.cluster.Discovery.Changes = append(m.cluster.Discovery.Changes, c) }

func (m merger) nodes(found []FoundNode) {
	nodes := slices.Clone(m.listed.Nodes)
	for _, f := range found {
		if n := slices.IndexFunc(nodes, func(n *Node) bool { return strings.EqualFold(n.Name, f.Name) }); n >= 0 {
			nodes[n] = m.readdressed(nodes[n], f)
			continue
		}
		old := m.listed.Node(f.Was)
		nodes = slices.DeleteFunc(nodes, func(n *Node) bool { return n == old })
		if f.Name != "" {
			nodes = append(nodes, &Node{Name: f.Name, Addresses: []string{f.Address}})
		}
		switch {
		case old != nil && f.Name != "":
			m.renameInWindows(f)
			m.note(Change{Kind: NodeRenamed, Name: f.Was, Detail: f.Name, Listed: true, Since: f.Since})
		case f.Name != "":
			m.note(Change{Kind: NodeAdded, Name: f.Name, Detail: f.Address, Since: f.Since})
		default:
			m.note(Change{Kind: NodeRemoved, Name: f.Was, Listed: old != nil, Since: f.Since})
		}
	}
	m.cluster.Nodes = nodes
}

func (m merger) readdressed(node *Node, f FoundNode) *Node {
	if f.WasAddress != node.Addresses[0] || slices.Contains(node.Addresses, f.Address) {
		return node
	}
	m.note(Change{Kind: NodeReaddressed, Name: node.Name, Detail: f.Address, Listed: true, Since: f.Since})
	moved := new(*node)
	moved.Addresses = append([]string{f.Address}, node.Addresses[1:]...)
	return moved
}

func (m merger) renameInWindows(f FoundNode) {
	windows := m.config.Receiver.MaintenanceWindows
	for n, w := range windows {
		if w.Cluster == m.listed.Name && w.Node == f.Was {
			windows[n] = new(*w)
			windows[n].Node = f.Name
		}
	}
}

func (m merger) vms(found []FoundVM) {
	m.cluster.VirtualMachines = nil
	for _, vm := range m.listed.VirtualMachines {
		if n := slices.IndexFunc(found, func(f FoundVM) bool { return f.Describes(vm) }); n >= 0 {
			m.follow(vm, found[n])
			continue
		}
		m.cluster.VirtualMachines = append(m.cluster.VirtualMachines, vm)
	}
	for _, f := range found {
		if f.Added.IsZero() || m.has(f) || m.listed.Discovery.Excludes(f.Name, f.Now.VMName, f.Now.Group) {
			continue
		}
		if f.Removed.IsZero() {
			m.note(Change{Kind: Added, Name: f.Name, Since: f.Added})
		}
		entry := &VirtualMachine{
			Name: f.Name, ID: f.Now.ID, RunsOn: m.listed.RunsOn, VMName: f.Was.VMName, Guest: Guest{Address: f.Was.Address},
			Group: f.Was.On(m.listed.RunsOn).Group, Thresholds: DefaultThresholds(), Policy: ObservedPolicy, Found: true,
		}
		m.follow(entry, f)
	}
}

// has reports whether the cluster has a found VM already, under any name.
func (m merger) has(f FoundVM) bool {
	return slices.ContainsFunc(m.cluster.VirtualMachines, func(vm *VirtualMachine) bool {
		return strings.EqualFold(vm.Name, f.Name) || vm.Identity().Overlaps(f.Now)
	})
}

// Overlaps reports whether two identities share something that only one VM of a cluster may have.
func (i Identity) Overlaps(other Identity) bool {
	same := func(a, b string) bool { return a != "" && strings.EqualFold(a, b) }
	sameName := same(i.Group, other.Group) || same(i.VMName, other.VMName)
	return sameName || same(i.ID, other.ID) || same(i.Address, other.Address)
}

// follow adds an entry to the cluster as its VM is now.
func (m merger) follow(entry *VirtualMachine, f FoundVM) {
	listed := !entry.Found
	if !f.Removed.IsZero() {
		m.note(Change{Kind: Removed, Name: f.Name, Listed: listed, Since: f.Removed})
		return
	}
	vm := new(*entry)
	vm.ID = f.Now.ID
	vm.FormerNames = slices.Concat(entry.Names(), f.FormerNames)
	if entry.RunsOn.Has(LayerCluster) && entry.GroupName() == f.Was.Group {
		vm.Group = f.Now.Group
	}
	if entry.RunsOn.Has(LayerHost) && entry.HyperVName() == f.Was.VMName {
		vm.VMName = f.Now.VMName
	}
	switch {
	case vm.HyperVName() != entry.HyperVName():
		m.note(Change{Kind: Renamed, Name: f.Name, Detail: vm.VMName, Listed: listed, Since: f.Renamed})
	case vm.GroupName() != entry.GroupName():
		m.note(Change{Kind: RoleRenamed, Name: f.Name, Detail: vm.Group, Listed: listed, Since: f.Renamed})
	}
	replacedWithoutID := entry.ID == "" && !f.Replaced.IsZero()
	switch {
	case entry.IsNot(vm.ID) || replacedWithoutID:
		vm.Found = true
		vm.Policy = ObservedPolicy
		m.note(Change{Kind: Replaced, Name: f.Name, Detail: vm.ID, Listed: listed, Since: f.Replaced})
	case !f.Returned.IsZero():
		m.note(Change{Kind: Returned, Name: f.Name, Listed: listed, Since: f.Returned})
	}
	vm.SQLServers = slices.Clone(entry.SQLServers)
	if entry.Guest.Address == f.Was.Address && f.Now.Address != f.Was.Address {
		vm.moveTo(f.Now.Address)
		m.note(Change{Kind: Readdressed, Name: f.Name, Detail: f.Now.Address, Listed: listed, Since: f.Readdressed})
	}
	for _, s := range f.SQLServers {
		m.server(vm, f, s)
	}
	m.cluster.VirtualMachines = append(m.cluster.VirtualMachines, vm)
}

// moveTo gives a new address to the guest, and to the instances that had the guest's.
func (v *VirtualMachine) moveTo(address string) {
	for n, s := range v.SQLServers {
		moved := new(*s)
		moved.Address = MovedAddress(s.Address, v.Guest.Address, address)
		if s.Admin != nil {
			moved.Admin = new(*s.Admin)
			moved.Admin.Address = MovedAddress(s.Admin.Address, v.Guest.Address, address)
		}
		v.SQLServers[n] = moved
	}
	v.Guest.Address = address
}

// MovedAddress gives an address the host of to, if it has the host of from. Its port stays.
func MovedAddress(address, from, to string) string {
	host, port := splitAddress(address)
	oldHost, _ := splitAddress(from)
	newHost, _ := splitAddress(to)
	switch {
	case host != oldHost:
		return address
	case port == "":
		return newHost
	}
	return net.JoinHostPort(newHost, port)
}

// server adds an instance to a VM, or removes it together with its Agent.
func (m merger) server(vm *VirtualMachine, f FoundVM, s FoundServer) {
	entry := vm.Instance(s.Instance)
	removed := !s.Removed.IsZero()
	switch {
	case removed && entry != nil:
		isAgent := func(service *Service) bool { return strings.EqualFold(service.Name, entry.AgentServiceName()) }
		vm.Services = slices.DeleteFunc(slices.Clone(vm.Services), isAgent)
		vm.SQLServers = slices.DeleteFunc(vm.SQLServers, func(other *SQLServer) bool { return other == entry })
		m.note(Change{Kind: Removed, Name: vm.Name, Instance: s.Instance, Listed: true, Since: s.Removed})
	case entry != nil, s.Added.IsZero(): // hypervigil.yml has caught up
	case m.listed.Discovery.Excludes(vm.Name + "/" + s.Instance):
	case removed:
		m.note(Change{Kind: Removed, Name: vm.Name, Instance: s.Instance, Since: s.Removed})
	default:
		vm.SQLServers = append(vm.SQLServers, m.listed.FoundSQLServer(vm.Name, s))
		if cameWithVM := vm.Found && s.Added.Equal(f.Added); !cameWithVM {
			m.note(Change{Kind: Added, Name: vm.Name, Instance: s.Instance, Since: s.Added})
		}
	}
}

// Instance is SQLServer for a name from Windows, whose case does not matter.
func (v *VirtualMachine) Instance(name string) *SQLServer {
	for _, s := range v.SQLServers {
		if strings.EqualFold(s.Instance, name) {
			return s
		}
	}
	return nil
}

// FoundSQLServer returns the entry of a new instance. In a listed VM, it has the account and the trust of that VM's first instance.
func (c *Cluster) FoundSQLServer(vm string, s FoundServer) *SQLServer {
	server := &SQLServer{Instance: s.Instance, Address: s.Address, Credential: c.Discovery.SQLCredential, Encrypt: Mandatory, Found: true}
	if entry := c.VirtualMachine(vm); entry != nil && len(entry.SQLServers) > 0 {
		server.Credential = entry.SQLServers[0].Credential
		server.TLS = entry.SQLServers[0].TLS
	}
	if s.Strict {
		server.Encrypt = Strict
	}
	return server
}

func (m merger) unmonitored(list []Unmonitored) {
	for _, u := range list {
		if m.accountsFor(u) {
			continue
		}
		change := Change{Kind: Skipped, Name: u.Name, Instance: u.Instance, Detail: u.Why, Since: u.Since}
		if !u.Reported.IsZero() {
			change.Kind = Unreadable
			change.Since = u.Reported
		}
		m.note(change)
	}
}

// accountsFor reports whether hypervigil.yml says what to do with something that discovery has not added.
func (m merger) accountsFor(u Unmonitored) bool {
	isRole := func(role string) bool { return strings.EqualFold(role, u.Group) }
	if u.Instance == "" && slices.ContainsFunc(m.listed.OtherVMs, isRole) {
		return true
	}
	if u.Instance != "" && m.listed.Discovery.Excludes(u.Name+"/"+u.Instance) {
		return true
	}
	for _, vm := range m.cluster.VirtualMachines {
		if isRole(cmp.Or(vm.Identity().Group, vm.HyperVName())) {
			return u.Instance == "" || vm.Instance(u.Instance) != nil
		}
	}
	return m.listed.Discovery.Excludes(u.Name, u.Group)
}
