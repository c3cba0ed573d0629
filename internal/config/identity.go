package config

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// ObservedPolicy is the policy that discover gives a VM on which nobody has allowed actions yet. If a VM has it and the file does not
// define it, it has the mode observe.
const ObservedPolicy = "observed"

// addObservedPolicy defines ObservedPolicy if a VM needs it.
func (c *Config) addObservedPolicy() {
	if c.Receiver.Policies[ObservedPolicy] != nil {
		return
	}
	for _, cl := range c.Clusters {
		if slices.ContainsFunc(cl.VirtualMachines, func(vm *VirtualMachine) bool { return vm.Policy == ObservedPolicy }) {
			p := DefaultPolicy()
			p.Name = ObservedPolicy
			p.Mode = Observe
			c.Receiver.Policies[ObservedPolicy] = p
			return
		}
	}
}

// idForm is Hyper-V's ID of a VM, as (Get-VM).Id shows it.
var idForm = regexp.MustCompile(`^[0-9A-Fa-f]{8}(-[0-9A-Fa-f]{4}){3}-[0-9A-Fa-f]{12}$`)

// ValidID reports whether a text can be Hyper-V's ID of a VM.
func ValidID(id string) bool { return idForm.MatchString(id) }

// id checks the ID of a VM, if it has one.
func (v *validator) id(path, id string, seen map[string]origin) {
	switch {
	case id == "":
	case !ValidID(id):
		v.check(path, "%s is not the ID of a VM; use what (Get-VM NAME).Id shows, without braces", quote(id))
	default:
		v.unique(seen, path, id)
	}
}

// IsNot reports whether the file gives the VM an ID other than id. It is false if the file gives none.
func (v *VirtualMachine) IsNot(id string) bool { return v.ID != "" && !strings.EqualFold(v.ID, id) }

// Names lists everything by which never_touch can mean the VM: its name here, in Hyper-V and in the cluster, its ID, and FormerNames.
func (v *VirtualMachine) Names() []string {
	return append([]string{v.Name, v.HyperVName(), v.GroupName(), v.ID}, v.FormerNames...)
}

// NeverTouchEntry returns the first entry of never_touch that means one of the names in a cluster; empty if none does. Case does not
// matter, as in Windows.
func (c *Config) NeverTouchEntry(cluster string, names ...string) string {
	for _, entry := range c.Receiver.NeverTouch {
		if Means(entry, cluster, names...) {
			return entry
		}
	}
	return ""
}

// Means reports whether an entry of never_touch, which has the form cluster/vm, refers to this cluster and to one of the names.
func Means(entry, cluster string, names ...string) bool {
	entryCluster, vm, _ := strings.Cut(entry, "/")
	if vm == "" || !strings.EqualFold(entryCluster, cluster) {
		return false
	}
	return slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, vm) })
}

// UnmatchedNeverTouch lists the entries of never_touch for a cluster that match neither one of its VMs in the file nor a name in others.
func (c *Config) UnmatchedNeverTouch(cl *Cluster, others []string) (entries []string) {
	known := slices.Clone(others)
	for _, vm := range cl.VirtualMachines {
		known = append(known, vm.Names()...)
	}
	for _, entry := range c.Receiver.NeverTouch {
		if strings.HasPrefix(entry, cl.Name+"/") && !Means(entry, cl.Name, known...) {
			entries = append(entries, entry)
		}
	}
	return entries
}

// neverTouchWarnings warns about entries of never_touch that may protect nothing.
func (c *Config) neverTouchWarnings() (list []string) {
	for _, cl := range c.Clusters {
		lacksIDs := slices.ContainsFunc(cl.VirtualMachines, func(vm *VirtualMachine) bool { return vm.ID == "" })
		for _, entry := range c.UnmatchedNeverTouch(cl, cl.OtherVMs) {
			advice := cl.RunsOn.Words().unmatched
			if lacksIDs && ValidID(strings.TrimPrefix(entry, cl.Name+"/")) {
				advice = "discover --update adds the IDs of the VMs to the file"
			}
			list = append(list, fmt.Sprintf("receiver.never_touch: %s matches no VM in the file; %s", quote(entry), advice))
		}
	}
	return list
}
