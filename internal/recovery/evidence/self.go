package evidence

import (
	"strings"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
)

// Self is the part of Hypervigil that runs in a VM, as far as the receiver can see that.
type Self struct {
	// IDs are the ids of the machine that runs the receiver: the one that Hyper-V gave it, and its firmware's product UUID.
	// None if it is not a Hyper-V VM, or if the receiver may not read them.
	IDs []string `json:"ids,omitempty"`
	// Shares names the parts with an address of the VM: the receiver, an Alertmanager.
	Shares []string `json:"shares,omitempty"`
	// Loopback says that the VM has a loopback address. In the lab every address is one.
	Loopback bool `json:"loopback,omitempty"`
}

// Runs reports whether a part of Hypervigil runs in the VM of a binding, and names it. An empty binding is judged by the
// addresses alone.
func (s Self) Runs(b Binding) (what string, is bool) {
	for _, id := range s.IDs {
		for _, theirs := range []string{b.VMID, b.BIOSGUID, b.ProductUUID} {
			if wmi.SameMachineID(id, theirs) {
				return "this receiver", true
			}
		}
	}
	return strings.Join(s.Shares, ", "), len(s.Shares) > 0
}
