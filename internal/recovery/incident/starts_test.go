package incident_test

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

const (
	startsServer = "Win32_Service.StartService MSSQLSERVER"
	startsAgent  = "Win32_Service.StartService SQLSERVERAGENT"
)

// TestAStartThatFailedAtBootIsNoDeliberateStop, whatever it leaves behind, and even if an operator had stopped SQL Server before the boot.
func TestAStartThatFailedAtBootIsNoDeliberateStop(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	for _, leaves := range model.Leavings() {
		for before, stopped := range map[string]bool{"it ran": false, "it was stopped": true} {
			t.Run(leaves+", "+before, func(t *testing.T) {
				t.Parallel()
				w := readyHarness(t)
				w.inject(model.Request{Fault: model.StartTimeout, VM: "SQL01", Component: leaves})
				if stopped {
					w.stopCleanly("SQL01")
					w.fire("SQL01", evidence.Service)
					w.advance(time.Minute)
				}
				w.inject(model.Request{Fault: model.GuestRestart, VM: "SQL01"})
				w.advance(time.Minute)
				if !stopped {
					w.fire("SQL01", evidence.Service)
				}
				w.advance(8 * time.Minute)
				i := w.only("SQL01", evidence.Service)
				if leaves != model.LeavesNothing {
					if d := cmp.Diff([]string{startsServer, startsAgent}, w.methods()); d != "" || i.HealedBy != incident.ByHypervigil {
						t.Errorf("%s: %s; commands (-want +got):\n%s", i.Phase, i.Summary, d)
					}
					return
				}
				if who := overview.Next(&i, w.now).Who; len(w.commands) > 0 || who != overview.Operator || !strings.Contains(i.Summary, "no event") {
					t.Errorf("%v, next: %s, %s; want no command, and an operator told why", w.methods(), who, i.Summary)
				}
			})
		}
	}
}

// TestADeliberateStopStaysOne after a failed start, after a restart of the receiver, and when the log has lost its events.
func TestADeliberateStopStaysOne(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	w := readyHarness(t)
	m := w.vms["SQL01"]
	w.inject(model.Request{Fault: model.StartTimeout, VM: "SQL01"})
	w.inject(model.Request{Fault: model.GuestRestart, VM: "SQL01"})
	w.advance(time.Minute)
	w.serve("SQL01")
	w.advance(time.Minute)
	w.stopCleanly("SQL01")
	w.advance(time.Hour) // the alert comes late, as after an outage of the exporter
	w.fire("SQL01", evidence.Service)
	for _, then := range []func(){func() {}, func() { w.crash(time.Minute) }, func() { m.Events = nil }, func() { w.crash(time.Minute) }} {
		then()
		w.advance(10 * time.Minute)
		i := w.only("SQL01", evidence.Service)
		if who := overview.Next(&i, w.now).Who; len(w.commands) > 0 || !i.Deliberate || who != overview.Nobody {
			t.Fatalf("%v, next: %s, %s; want no command and no call", w.methods(), who, i.Summary)
		}
	}
}

// TestAnAgentThatStopsAfterACrashIsStarted, unless something shows an operator's will.
func TestAnAgentThatStopsAfterACrashIsStarted(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	byWindows := func(_ *harness, m *machine) { m.service.Recovery = model.Recovering(5*time.Second, wmi.RecoverRestart) }
	for name, tt := range map[string]struct {
		set   func(*harness, *machine)
		want  []string
		phase incident.Phase
		says  string
	}{
		"Hypervigil restarted SQL Server": {func(*harness, *machine) {}, []string{startsServer, startsAgent}, incident.Healed, "2 commands"},
		"Windows did":                     {byWindows, []string{startsAgent}, incident.Healed, "only started SQLSERVERAGENT"},
		"during a pause": {func(h *harness, m *machine) {
			byWindows(h, m)
			h.step(incident.PauseSet{At: incident.At(h.now), Pause: pauseOf("SQL01", h.now.Add(time.Hour))})
		}, nil, incident.Healed, "no command"},
		"an operator had stopped it before": {func(h *harness, m *machine) {
			h.atOnce(func() { h.Model.StopService(m.VM, m.agent) })
			h.advance(5 * time.Second)
		}, []string{startsServer}, incident.Healed, "1 command"},
		"an operator disables it": {func(h *harness, m *machine) {
			h.change(20*time.Second, func() { m.agent.StartMode = "Disabled" })
		}, []string{startsServer}, incident.Healed, "1 command"},
		"an operator stops it again": {func(h *harness, m *machine) {
			h.change(90*time.Second, func() { h.Model.StopService(m.VM, m.agent) })
		}, []string{startsServer, startsAgent}, incident.Healed, "2 commands"},
		"it cannot start": {func(_ *harness, m *machine) { m.agent.NoLogon = true }, []string{startsServer, startsAgent}, incident.Escalated, "did not start again"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := readyHarness(t)
			w.inject(model.Request{Fault: model.AgentFollows, VM: "SQL01"})
			tt.set(w, w.vms["SQL01"])
			w.inject(model.Request{Fault: model.ServiceCrash, VM: "SQL01"})
			w.fire("SQL01", evidence.Service)
			w.change(10*time.Second, func() { w.alert("SQL01", false) })
			w.advance(5 * time.Minute)
			i := w.only("SQL01", evidence.Service)
			if i.Phase != tt.phase || !i.Closed() || !strings.Contains(i.Summary, tt.says) || latched(w, "SQL01") != "" {
				t.Errorf("%s: %s; want %s, %q, and no latch", i.Phase, i.Summary, tt.phase, tt.says)
			}
			if got, want := strings.Join(w.methods(), ", "), strings.Join(tt.want, ", "); got != want {
				t.Errorf("commands = %s, want %s", got, want)
			}
		})
	}
}
