package incident

import (
	"strings"

	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// twinOf finds another VM of hypervigil.yml, in any entry, whose addresses lead to the same machine. never_touch, pauses and limits of one
// name would not hold for the other, so G33 allows neither a command.
func (s *State) twinOf(id evidence.VM) (evidence.VM, bool) {
	own := s.VMs.of(id).Identity.Binding
	for _, entry := range s.Config.Clusters {
		names, _ := s.VMs.namesOf.get(machine{Cluster: entry.Name, Name: strings.ToUpper(own.ComputerName)})
		for _, name := range names {
			other := evidence.VM{Cluster: entry.Name, Name: name}
			// A copy of a VM at another site has the same name and IDs. Only their hosts tell the two apart.
			onOtherHosts := entry.Name != id.Cluster && own.VMID != "" && s.VMs.of(other).Identity.Binding.VMID != ""
			if other != id && !onOtherHosts && s.leadsTo(other, own) {
				return other, true
			}
		}
	}
	return evidence.VM{}, false
}

// leadsTo reports whether the listed addresses of a VM lead to a machine. Its proof need not be complete, because a VM in never_touch may
// lack the rights for that. A VM that discovery has found gets no command, so it counts only if never_touch names it.
func (s *State) leadsTo(id evidence.VM, machine evidence.Binding) bool {
	vm, listed := s.inventory(id)
	if !listed {
		return false
	}
	proof := &s.VMs.of(id).Identity
	if vm.Found && !s.Config.NeverTouch(id.Cluster, vm, proof.Binding.IDs()...) {
		return false
	}
	current := proof.Binding.Names.Guest == vm.Guest.Address
	return current && len(proof.Differs) == 0 && proof.Binding.SameMachine(machine)
}
