package evidence

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hypervigil/hypervigil/internal/config"
)

// Names are the names and addresses of a VM, its guest and its instances in the inventory. A binding is valid only for the
// names for which it was proven.
type Names struct {
	Group   string            `json:"group"`
	VM      string            `json:"vm"`      // Hyper-V's name
	Guest   string            `json:"guest"`   // address
	Servers map[string]string `json:"servers"` // instance to address
	RunsOn  config.Layer      `json:"runs_on,omitempty"`
}

// NamesOf returns those of a VM in the inventory. A found instance gets no command, so that it needs no proof.
func NamesOf(vm *config.VirtualMachine) Names {
	n := Names{Group: vm.GroupName(), VM: vm.HyperVName(), Guest: vm.Guest.Address, Servers: map[string]string{}, RunsOn: vm.RunsOn}
	for _, s := range vm.SQLServers {
		if !s.Found {
			n.Servers[s.Instance] = s.Address
		}
	}
	return n
}

// Equal reports whether nothing differs.
func (n Names) Equal(m Names) bool {
	sameNames := n.Group == m.Group && n.VM == m.VM
	sameAddresses := n.Guest == m.Guest && maps.Equal(n.Servers, m.Servers)
	return sameNames && sameAddresses && n.sameLayer(m)
}

func (n Names) sameLayer(m Names) bool { return n.RunsOn.String() == m.RunsOn.String() }

// Covers reports whether a proof for these names also holds for the listed ones, which may have fewer instances.
func (n Names) Covers(listed Names) bool {
	return n.Group == listed.Group && n.VM == listed.VM && n.hasAddressesOf(listed)
}

// OnlyRenamed reports whether Covers fails only because of the role or the name in Hyper-V.
func (n Names) OnlyRenamed(listed Names) bool {
	renamed := n.Group != listed.Group || n.VM != listed.VM
	return renamed && n.hasAddressesOf(listed)
}

func (n Names) hasAddressesOf(listed Names) bool {
	for instance, address := range listed.Servers {
		if n.Servers[instance] != address {
			return false
		}
	}
	return n.Guest == listed.Guest && n.sameLayer(listed)
}

// String lists them for an operator.
func (n Names) String() string {
	machine := config.ByLayer[string]{
		Cluster: fmt.Sprintf("clustered role %q, VM %q", n.Group, n.VM),
		Host:    fmt.Sprintf("VM %q (runs_on: host)", n.VM),
		Windows: fmt.Sprintf("machine %q (runs_on: other)", n.VM),
	}
	parts := []string{machine.For(n.RunsOn), fmt.Sprintf("guest %q", n.Guest)}
	for _, instance := range slices.Sorted(maps.Keys(n.Servers)) {
		parts = append(parts, fmt.Sprintf("%s at %q", instance, n.Servers[instance]))
	}
	return strings.Join(parts, ", ")
}
