package incident_test

import (
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// withoutDomain boots SQL01 before its domain controller, and lets Hypervigil work for two minutes.
func withoutDomain(t *testing.T, sign string) *harness {
	t.Helper()
	w := readyHarness(t)
	w.Model.NoDomain = sign
	w.inject(model.Request{Fault: model.GuestRestart, VM: "SQL01"})
	w.advance(time.Minute)
	w.fire("SQL01", evidence.Service)
	w.advance(2 * time.Minute)
	return w
}

func TestAStartIsTriedAgainUntilTheDomainIsBack(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	for _, sign := range []string{model.NoSuchDomain, model.NoLogonServers, model.ManagedAccount, model.EnglishText, model.LogonExitsZero} {
		t.Run(sign, func(t *testing.T) {
			t.Parallel()
			w := withoutDomain(t, sign)
			if i := w.only("SQL01", evidence.Service); !strings.Contains(i.Summary, "waits for a domain controller") {
				t.Fatalf("%s: %s; want a wait for the domain", i.Phase, i.Summary)
			}
			w.crash(10 * time.Second)
			w.Model.NoDomain = ""
			w.advance(8 * time.Minute)
			i := w.only("SQL01", evidence.Service)
			if i.HealedBy != incident.ByHypervigil || latched(w, "SQL01") != "" || len(attempts(w, "SQL01")) != 1 {
				t.Errorf("%s: %s; want it healed by one action, and recovery on", i.Phase, i.Summary)
			}
			if got := w.methods(); got[len(got)-1] != startsAgent {
				t.Errorf("commands = %v, want Agent's start last", got)
			}
		})
	}
}

func TestTheTriesOfAStartEnd(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	for name, tt := range map[string]struct {
		then    func(*harness, *machine)
		more    int // starts at most
		says    string
		latches bool
	}{
		"the domain stays down": {func(*harness, *machine) {}, 27, "still waits for a domain controller after 15 min", false},
		"the password is wrong too": {func(h *harness, m *machine) {
			h.Model.NoDomain = ""
			m.service.NoLogon = true
		}, 1, "wrong user name or password", true},
		"an unknown reason": {func(h *harness, _ *machine) { h.Model.NoDomain = model.GermanText }, 1, "would lock the account", true},
		"it is disabled":    {func(_ *harness, m *machine) { m.service.StartMode = "Disabled" }, 0, "start mode to Disabled", false},
		"a pause begins": {func(h *harness, _ *machine) {
			h.Model.NoDomain = ""
			h.step(incident.PauseSet{At: incident.At(h.now), Pause: pauseOf("SQL01", h.now.Add(time.Hour))})
		}, 0, "The next try could not be sent", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := withoutDomain(t, model.NoSuchDomain)
			before := len(w.commands)
			tt.then(w, w.vms["SQL01"])
			w.advance(15 * time.Minute)
			i := w.only("SQL01", evidence.Service)
			if i.Phase != incident.Escalated || !strings.Contains(i.Summary, tt.says) {
				t.Errorf("%s: %s; want an operator called with %q", i.Phase, i.Summary, tt.says)
			}
			if more := len(w.commands) - before; more > tt.more {
				t.Errorf("%d more starts, want at most %d", more, tt.more)
			}
			if off := latched(w, "SQL01") != ""; off != tt.latches {
				t.Errorf("recovery is off: %t, want %t", off, tt.latches)
			}
		})
	}
}
