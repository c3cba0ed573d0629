package incident_test

import (
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// slowHarness resets a dead guest or makes it write a dump, and reads the counters of its disks.
func slowHarness(t *testing.T, rungs string) *harness {
	t.Helper()
	w := newHarness(t, "      mode: act\n      ladders: {guest: ["+rungs+"]}\n")
	w.counted = true
	w.warm()
	return w
}

// TestASlowSuccessIsNoFailure: a guest that installs updates or writes a dump shows its progress, and the VM stays armed.
func TestASlowSuccessIsNoFailure(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	for name, tt := range map[string]struct {
		rung string
		slow func(*machine)
		want incident.Phase // after 40 minutes
	}{
		"updates":                  {"reset_vm", func(m *machine) { m.Updates = 25 * time.Minute }, incident.Healed},
		"a dump":                   {"nmi_restart, reset_vm", func(m *machine) { m.DumpTakes = 30 * time.Minute }, incident.Healed},
		"updates for over an hour": {"reset_vm", func(m *machine) { m.Updates = 80 * time.Minute }, incident.Acting},
		"a dump for over an hour":  {"nmi_restart, reset_vm", func(m *machine) { m.DumpTakes = 80 * time.Minute }, incident.Acting},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := slowHarness(t, tt.rung)
			m := w.vms["SQL01"]
			tt.slow(m)
			w.hangGuest("SQL01")
			w.fire("SQL01", evidence.Guest)
			w.advance(40 * time.Minute)
			if i := w.only("SQL01", evidence.Guest); i.Phase != tt.want || i.Latches || len(w.commands) != 1 {
				t.Fatalf("%s after %q, latched %t; want %s: %s", i.Phase, w.methods(), i.Latches, tt.want, i.Summary)
			}
			if tt.want == incident.Healed {
				return
			}
			w.advance(25 * time.Minute)
			if i := w.only("SQL01", evidence.Guest); i.Phase != incident.Escalated || !i.Latches {
				t.Fatalf("%s, latched %t; want an operator called: %s", i.Phase, i.Latches, i.Summary)
			}
			w.advance(30 * time.Minute)
			i := w.only("SQL01", evidence.Guest)
			if i.HealedBy != incident.ByHypervigil || i.Latches || !i.Attempts[0].Verified || len(w.commands) != 1 {
				t.Errorf("%s by %q after %q, latched %t, attempt %+v; want it corrected: %s", i.Phase, i.HealedBy, w.methods(), i.Latches, i.Attempts[0], i.Summary)
			}
		})
	}
}

// TestAnOperatorsRestartIsNoLateSuccess: the VM stays latched until the failure is acknowledged.
func TestAnOperatorsRestartIsNoLateSuccess(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	w := slowHarness(t, "reset_vm")
	m := w.vms["SQL01"]
	m.Updates = 10 * time.Hour
	w.hangGuest("SQL01")
	w.fire("SQL01", evidence.Guest)
	w.advance(70 * time.Minute)
	w.Model.Reset(m.VM)
	w.advance(10 * time.Minute)
	if i := w.only("SQL01", evidence.Guest); !i.Closed() || !i.Latches || i.HealedBy != incident.ByPerson {
		t.Errorf("%s by %q, latched %t; want it repaired by the operator: %s", i.Phase, i.HealedBy, i.Latches, i.Summary)
	}
}

// TestAnOperatorsStartIsNoLateSuccess: the guest boots after a long update, but SQL Server only runs again because an operator starts it.
func TestAnOperatorsStartIsNoLateSuccess(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	for name, tt := range map[string]struct{ prevent, allow func(*machine) }{
		"its password had expired": {func(m *machine) { m.service.NoLogon = true }, func(m *machine) { m.service.NoLogon = false }},
		"it starts manually":       {func(m *machine) { m.service.StartMode = "Manual" }, func(*machine) {}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := slowHarness(t, "reset_vm")
			m := w.vms["SQL01"]
			m.Updates = 80 * time.Minute
			w.hangGuest("SQL01")
			w.fire("SQL01", evidence.Guest)
			w.advance(70 * time.Minute)
			if i := w.only("SQL01", evidence.Guest); i.Phase != incident.Escalated || !i.Latches {
				t.Fatalf("%s, latched %t; want an operator called: %s", i.Phase, i.Latches, i.Summary)
			}
			tt.prevent(m)
			w.advance(20 * time.Minute)
			tt.allow(m)
			if code := w.Model.StartService(m.VM, m.service); code != 0 {
				t.Fatalf("the operator's start returned %d", code)
			}
			w.advance(10 * time.Minute)
			if i := w.only("SQL01", evidence.Guest); !i.Closed() || !i.Latches || i.HealedBy != incident.ByPerson || i.Attempts[0].Verified {
				t.Errorf("%s by %q, latched %t, attempt %+v; want it repaired by the operator: %s", i.Phase, i.HealedBy, i.Latches, i.Attempts[0], i.Summary)
			}
		})
	}
}

// TestAGuestThatRecoversByItselfIsNoLateSuccess of a reset that never took effect.
func TestAGuestThatRecoversByItselfIsNoLateSuccess(t *testing.T) {
	t.Parallel()
	w := slowHarness(t, "reset_vm")
	m := w.vms["SQL01"]
	m.JobOutcome = model.JobHangs
	w.hangGuest("SQL01")
	w.fire("SQL01", evidence.Guest)
	w.advance(20 * time.Minute)
	w.revive(m)
	w.alert("SQL01", false)
	w.advance(5 * time.Minute)
	if i := w.only("SQL01", evidence.Guest); !i.Closed() || !i.Latches || i.Attempts[0].Verified {
		t.Errorf("%s, latched %t, attempt %+v; want a failure: %s", i.Phase, i.Latches, i.Attempts[0], i.Summary)
	}
}

// TestASlowStartOfSQLServer shows its progress by the checkpoint of its service.
func TestASlowStartOfSQLServer(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	for _, moves := range []bool{true, false} {
		w := readyHarness(t)
		w.edit = func(_ evidence.Query, r *evidence.Snapshot) {
			if r.Service.Value.State == wmi.ServiceStartPending && moves {
				r.Service.Value.CheckPoint = uint32(w.now.Unix())
			}
		}
		w.Model.Spec.Profile.ServiceStart = 25 * time.Minute
		w.kill("SQL01")
		w.fire("SQL01", evidence.Service)
		w.advance(20 * time.Minute)
		if i := w.only("SQL01", evidence.Service); i.Latches == moves {
			t.Errorf("checkpoint moves %t: %s, latched %t: %s", moves, i.Phase, i.Latches, i.Summary)
		}
		w.advance(20 * time.Minute)
		if i := w.only("SQL01", evidence.Service); i.Latches || i.HealedBy != incident.ByHypervigil {
			t.Errorf("checkpoint moves %t: %s by %q, latched %t; want it no failure: %s", moves, i.Phase, i.HealedBy, i.Latches, i.Summary)
		}
	}
}
