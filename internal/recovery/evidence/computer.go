package evidence

import (
	"fmt"
	"slices"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
)

// Following judges a new proof by the one before. Without a host, any healthy computer at the address passes a proof. So a verified
// computer must stay the same, unless hypervigil.yml has a new address or the new computer's name.
func (i Identity) Following(before Identity) Identity {
	if !before.pinsComputer(i.Binding.Names) {
		return i
	}
	answered := i.Binding.ComputerName
	expected := wmi.SameComputer(answered, before.Binding.ComputerName) || wmi.SameComputer(answered, i.VM.Name)
	if expected && len(i.Problems()) == 0 {
		return i
	}
	i.Binding.ComputerName = before.Binding.ComputerName
	i.Binding.ServerNames = before.Binding.ServerNames
	i.Binding.Inherited = true
	if expected || answered == "" {
		return i
	}
	i.Stranger = answered
	i.Baseline = before.Baseline
	i.Services = before.Services
	// This is no contradiction, because the old proof must still count when the address is corrected.
	i.Missing = append(slices.Clip(i.Missing), i.AboutStranger())
	return i
}

// pinsComputer reports whether a computer without a host was verified at the address in these names.
func (i Identity) pinsComputer(listed Names) bool {
	b := i.Binding
	verified := i.Complete() || b.Inherited
	goesByName := b.ComputerName != "" && b.Machine() == b.ComputerName
	sameEntry := b.Names.Guest == listed.Guest && b.Names.sameLayer(listed)
	return verified && goesByName && sameEntry
}

// AboutStranger names Stranger, and says what to do.
func (i Identity) AboutStranger() string {
	const text = "computer %s answers in place of %s " +
		"(if that is intended, set name: %[1]s in hypervigil.yml; pauses and never_touch then need that name too)"
	return fmt.Sprintf(text, i.Stranger, i.Binding.ComputerName)
}
