package wmi_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// TestAnotherComputerAnswers: every query of a client fails if its address leads to another host or guest.
func TestAnotherComputerAnswers(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		s := startLab(t)
		for computer, right := range map[string]bool{"HV1": false, "hv2": true, "": true} {
			o := s.options("HV2", "READER")
			o.Computer = computer
			for name, read := range map[string]func(context.Context, *wmi.Host) error{
				"View":            func(ctx context.Context, h *wmi.Host) error { _, err := h.View(ctx); return err },
				"VirtualMachines": func(ctx context.Context, h *wmi.Host) error { _, err := h.VirtualMachines(ctx); return err },
				"OperatingSystem": func(ctx context.Context, h *wmi.Host) error { _, err := h.OperatingSystem(ctx); return err },
				"Settings":        func(ctx context.Context, h *wmi.Host) error { _, err := h.Settings(ctx); return err },
			} {
				h, err := wmi.NewHost(o)
				if err != nil {
					t.Fatal(err)
				}
				err = read(t.Context(), h)
				_ = h.Close()
				if right && err != nil || !right && (wmi.Reason(err) != dial.WrongMachine || !strings.Contains(err.Error(), "computer HV2 answers instead of HV1")) {
					t.Errorf("%s of HV2 for %q: %v", name, computer, err)
				}
			}
		}
		o := s.options("SQL02", "READER")
		var seen string
		o.Accepts = func(productUUID string) error { seen = productUUID; return errors.New("another one") }
		g, err := wmi.NewGuest(o)
		if err != nil {
			t.Fatal(err)
		}
		defer g.Close()
		if _, err := g.OperatingSystem(t.Context()); wmi.Reason(err) != dial.WrongMachine || !wmi.SameMachineID(seen, seen) {
			t.Errorf("guest with the product UUID %q: %v", seen, err)
		}
	})
}
