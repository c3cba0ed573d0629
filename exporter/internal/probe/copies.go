package probe

import (
	"cmp"
	"slices"
	"strings"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
)

// hostedCopy is the machine on one host that counts as a configured VM.
type hostedCopy struct{ id, guid string }

// Locate decides which of a host's machines is a VM that no cluster identifies. Several hosts can have one of its name.
//
// A machine that runs always counts. One that does not run counts if this host ran the VM last, or if no host is known to have run it and
// the machine is no replica. So neither a waiting replica nor the original after a failover looks like a VM that is off.
func (m *Machines) Locate(vm *config.VirtualMachine, host string, onHost []wmi.VirtualMachine) {
	if m == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.homes == nil {
		m.homes = map[string]string{}
	}
	copies := m.copiesOf(vm.Name)
	found, exists := candidate(onHost, vm.HyperVName(), cmp.Or(copies[host].id, vm.ID))
	if exists && inMemory(found) {
		m.homes[vm.Name] = host
	}
	if !exists && m.homes[vm.Name] == host {
		delete(m.homes, vm.Name)
	}
	home, hasHome := m.homes[vm.Name]
	counts := home == host || (!hasHome && found.Replication != wmi.ReplicationReplica)
	id := strings.ToUpper(found.ID)
	switch {
	case !exists || !counts:
		delete(copies, host)
	case copies[host].id != id:
		copies[host] = hostedCopy{id: strings.Clone(id)}
	}
}

// candidate returns the one machine that has the name. Of several, it prefers those that run, and then the one that counted before.
// If none has the name, the one that counted before may have been renamed.
func candidate(onHost []wmi.VirtualMachine, name, knownID string) (_ wmi.VirtualMachine, exists bool) {
	isKnown := func(vm wmi.VirtualMachine) bool { return strings.EqualFold(vm.ID, knownID) }
	hasName := func(vm wmi.VirtualMachine) bool { return strings.EqualFold(vm.Name, name) }
	var list []wmi.VirtualMachine
	for _, vm := range onHost {
		if hasName(vm) || isKnown(vm) {
			list = append(list, vm)
		}
	}
	for _, preferred := range []func(wmi.VirtualMachine) bool{hasName, inMemory, isKnown} {
		if slices.ContainsFunc(list, preferred) {
			list = slices.DeleteFunc(list, func(vm wmi.VirtualMachine) bool { return !preferred(vm) })
		}
	}
	if len(list) != 1 {
		return wmi.VirtualMachine{}, false
	}
	return list[0], true
}

func inMemory(vm wmi.VirtualMachine) bool {
	return vm.State == wmi.VMRunning || vm.State == wmi.VMPaused
}

// IDOn returns the ID that Locate has found for a VM on a host, in upper case; empty if the VM is not there.
func (m *Machines) IDOn(name, host string) string {
	if m == nil {
		return ""
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.copies[name][host].id
}

// copiesOf returns the copies of a VM by host, for changing them. The caller holds the lock.
func (m *Machines) copiesOf(name string) map[string]hostedCopy {
	if m.copies == nil {
		m.copies = map[string]map[string]hostedCopy{}
	}
	if m.copies[name] == nil {
		m.copies[name] = map[string]hostedCopy{}
	}
	return m.copies[name]
}
