package evidence

import (
	"fmt"
	"slices"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
)

// Following judges a new proof by the one before. Without a host, any healthy computer at the address passes a proof. So the computer must
// stay the same, unless hypervigil.yml has a new address or the new computer's name.
func (i Identity) Following(before Binding) Identity {
	known := before.ComputerName
	goesByName := known != "" && before.Machine() == known
	sameEntry := before.Names.Guest == i.Binding.Names.Guest && before.Names.sameLayer(i.Binding.Names)
	answered := i.Binding.ComputerName
	expected := wmi.SameComputer(answered, known) || wmi.SameComputer(answered, i.VM.Name)
	if !goesByName || !sameEntry || expected {
		return i
	}
	i.Binding.ComputerName = known // for the next proof
	if answered != "" {
		// This is no contradiction, because the old proof must still count when the address is corrected.
		const text = "computer %s answers in place of %s (if that is intended, set name: %[1]s in hypervigil.yml)"
		i.Missing = append(slices.Clip(i.Missing), fmt.Sprintf(text, answered, known))
	}
	return i
}
