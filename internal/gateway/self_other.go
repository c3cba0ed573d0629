//go:build !linux && !windows

package gateway

// machineIDs finds no id on this system, so that only the addresses are compared.
func machineIDs() []string { return nil }
