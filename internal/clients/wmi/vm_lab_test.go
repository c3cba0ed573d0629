package wmi_test

import (
	"testing"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/lab/meter"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// asked returns the WMI queries of all machines during f.
func (f *fixture) asked(ask func()) meter.Count {
	before := f.lab.Usage()
	ask()
	return f.lab.Usage().Since(before).Sum(meter.Key{Kind: meter.WMI})
}

// TestLabOneVMIsReadByKey: the host builds no object of another VM, and each query is one round trip.
func TestLabOneVMIsReadByKey(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		s := startLab(t)
		h := s.host(t, "HV2")
		vms, err := h.VirtualMachines(t.Context())
		if err != nil || len(vms) < 2 {
			t.Fatalf("VirtualMachines = %+v, %v, want several", vms, err)
		}
		var vm wmi.VirtualMachine
		c := s.asked(func() { vm, err = h.VirtualMachine(t.Context(), vms[0].ID) })
		if err != nil || vm.Heartbeat != wmi.HeartbeatOK || c.Times != 2 || c.Requests != 2 || c.Searched != 2 {
			t.Errorf("VirtualMachine = %+v, %v with %+v, want two queries for one object each", vm, err, c)
		}
		c = s.asked(func() { vm, err = h.IdentifiedVM(t.Context(), vms[0].ID) })
		if err != nil || vm.BIOSGUID != vms[0].BIOSGUID || c.Times != 3 || c.Requests != 3 || c.Searched != 3 {
			t.Errorf("IdentifiedVM = %+v, %v with %+v, want three queries for one object each", vm, err, c)
		}
		var adapters []wmi.Adapter
		c = s.asked(func() { adapters, err = h.Adapters(t.Context(), vms[0].ID) })
		if err != nil || len(adapters) != 1 || adapters[0].Monitored == nil || c.Objects != 1 {
			t.Errorf("Adapters = %+v, %v with %+v, want that of one VM", adapters, err, c)
		}
		if c = s.asked(func() { _, err = h.StartupMemory(t.Context(), vms[0].ID) }); err != nil || c.Objects != 1 {
			t.Errorf("StartupMemory: %v with %+v, want that of one VM", err, c)
		}
	})
}
