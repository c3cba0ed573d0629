package evidence

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
)

// HostLists has the VMs that each host reports, by host. Without a cluster nothing else says where a VM runs, and nothing keeps it from
// running twice.
type HostLists map[string]Reading[[]wmi.VirtualMachine]

// Of keeps the copies of one VM: those with its name in Hyper-V, its listed ID or its verified ID. A replica may have an ID of its own.
func (l HostLists) Of(vm *config.VirtualMachine, verifiedID string) HostLists {
	copies := make(HostLists, len(l))
	for host, list := range l {
		all := list.Value
		list.Value = nil
		for _, other := range all {
			sameID := strings.EqualFold(other.ID, vm.ID) || strings.EqualFold(other.ID, verifiedID)
			if sameID || strings.EqualFold(other.Name, vm.HyperVName()) {
				list.Value = append(list.Value, other)
			}
		}
		copies[host] = list
	}
	return copies
}

// All lists the VMs of the hosts that answered, ordered by host.
func (l HostLists) All() (vms []wmi.VirtualMachine) {
	for _, host := range slices.Sorted(maps.Keys(l)) {
		if l[host].Known() {
			vms = append(vms, l[host].Value...)
		}
	}
	return vms
}

// Running is All without the VMs that do not run.
func (l HostLists) Running() []wmi.VirtualMachine {
	return slices.DeleteFunc(l.All(), func(vm wmi.VirtualMachine) bool { return vm.State != wmi.VMRunning })
}

// Replicated reports whether one of the VMs takes part in Hyper-V Replica.
func (l HostLists) Replicated() bool {
	return slices.ContainsFunc(l.All(), func(vm wmi.VirtualMachine) bool { return vm.Replication != "" })
}

// LacksPartner reports whether the lists have only one copy of a replicated VM.
func (l HostLists) LacksPartner() bool { return l.Replicated() && len(l.All()) == 1 }

// Silent lists the hosts that did not answer, in alphabetical order.
func (l HostLists) Silent() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(l)), func(host string) bool { return l[host].Known() })
}

// Only returns the one running copy of a VM, and the IDs that its partners in Hyper-V Replica have instead of its own.
func (l HostLists) Only() (vm wmi.VirtualMachine, partners []string, err error) {
	running := l.Running()
	silent := l.Silent()
	switch {
	case len(running) > 1:
		return vm, nil, fmt.Errorf("the VM runs twice, on %s and on %s", running[0].Host, running[1].Host)
	case len(running) == 1:
		vm = running[0]
	case len(silent) > 0:
		return vm, nil, fmt.Errorf("cannot read the VMs of host %s: %s", silent[0], l[silent[0]].Why())
	case len(l.All()) == 0:
		return vm, nil, errors.New("no listed host has the VM; check its vm_name")
	default:
		return vm, nil, errors.New("the VM does not run")
	}
	for _, other := range l.All() {
		bothReplicated := vm.Replication != "" && other.Replication != ""
		if bothReplicated && !strings.EqualFold(other.ID, vm.ID) {
			partners = append(partners, other.ID)
		}
	}
	return vm, partners, nil
}
