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
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// TestWhatNoBootStartsIsBroughtBackAfterAReset: a dependent service with start mode Manual that ran before the reset is
// started once SQL Server is healthy. Services that start automatically or did not run are left alone.
func TestWhatNoBootStartsIsBroughtBackAfterAReset(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	reset := string(remedy.ResetSystem) + " "
	const startAgent = "Win32_Service.StartService SQLSERVERAGENT"
	for name, tt := range map[string]struct {
		set  func(*harness, *machine)
		want []string
	}{
		"manual, and ran":         {func(_ *harness, m *machine) { m.agent.StartMode = "Manual" }, []string{reset, startAgent}},
		"manual, and did not run": {func(_ *harness, m *machine) { m.agent.StartMode, m.agent.State = "Manual", wmi.ServiceStopped }, []string{reset}},
		"automatic":               {func(_ *harness, m *machine) { m.agent.StartMode = "Auto" }, []string{reset}},
		"manual, somebody is fast": {func(h *harness, m *machine) {
			m.agent.StartMode = "Manual"
			m.before = func(remedy.Command) {
				h.change(22300*time.Millisecond, func() { h.atOnce(func() { h.Model.StartService(m.VM, m.agent) }) })
			}
		}, []string{reset}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newHarness(t, actPolicy)
			tt.set(w, w.vms["SQL01"])
			decide(t, w, remedy.ResetVM)
			w.advance(5 * time.Minute)
			i := w.only("SQL01", evidence.Guest)
			if i.Phase != incident.Healed || i.HealedBy != incident.ByHypervigil {
				t.Errorf("%s by %q: %s", i.Phase, i.HealedBy, i.Summary)
			}
			if d := cmp.Diff(tt.want, w.methods()); d != "" {
				t.Errorf("commands (-want +got):\n%s", d)
			}
		})
	}
}

// TestADependentThatIsNotBroughtBackIsTold: the VM and SQL Server are healthy, and no other action follows.
func TestADependentThatIsNotBroughtBackIsTold(t *testing.T) {
	t.Parallel()
	w := newHarness(t, actPolicy+"      ladders: {guest: [nmi_restart, reset_vm]}\n")
	m := w.vms["SQL01"]
	m.agent.StartMode = "Manual"
	decide(t, w, remedy.NMIRestart)
	m.dies = 1
	w.advance(5 * time.Minute)
	if i := w.only("SQL01", evidence.Guest); i.Phase != incident.Escalated || len(w.commands) != 2 {
		t.Errorf("%s after %v: %s; want it told and nothing further sent", i.Phase, w.methods(), i.Summary)
	}
}

// TestTheAgentOfAnotherInstanceIsJudgedByThatInstance: the VM is restarted because one instance hangs, and the other one's
// agent has start mode Manual. It is started only if its own SQL Server runs, because Windows would start that, too, which
// somebody may have stopped on purpose.
func TestTheAgentOfAnotherInstanceIsJudgedByThatInstance(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	reset := string(remedy.ResetSystem) + " "
	for name, tt := range map[string]struct {
		comesBack bool
		phase     incident.Phase
		want      []string
	}{
		"it runs":                {true, incident.Healed, []string{reset, "Win32_Service.StartService SQLAgent$SECOND"}},
		"it was stopped by hand": {false, incident.Escalated, []string{reset}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newHarness(t, actPolicy+"      ladders: {hang: [reset_vm]}\n", "SECOND")
			m := w.vms["SQL01"]
			second := m.Server("SECOND")
			agent := m.Dependents(second.Service().Name)[0]
			second.Service().StartMode, agent.StartMode = "Manual", "Manual"
			w.warm()
			w.atOnce(func() { w.inject(model.Request{Fault: model.ServiceStop, VM: m.Name, Instance: "SECOND"}) })
			w.stall(m.Name)
			w.advance(30 * time.Second)
			w.fire(m.Name, evidence.Hang)
			w.advance(10 * time.Second)
			i := w.only(m.Name, evidence.Hang)
			parts := []evidence.Field{evidence.FieldHost, evidence.FieldLogin, evidence.FieldViews}
			snap := w.round(evidence.Query{VM: i.VM, Instance: i.Instance, Owner: m.Owner, VMID: m.ID, Fields: parts})
			next, effects := incident.PlanRung(w.state, i.ID, remedy.ResetVM, &snap, w.now)
			w.state = next
			w.carryOut(effects)
			w.issue(1)
			if tt.comesBack {
				w.change(21*time.Second, func() { w.Model.StartService(m.VM, second.Service()) })
			}
			w.advance(10 * time.Minute)
			if i = w.only(m.Name, evidence.Hang); i.Phase != tt.phase {
				t.Errorf("%s, want %s: %s", i.Phase, tt.phase, i.Summary)
			}
			if d := cmp.Diff(tt.want, w.methods()); d != "" {
				t.Errorf("commands (-want +got):\n%s", d)
			}
		})
	}
}

// TestAGuestBootsAfterItsGroupWasMovedOff: the group is online on the new node long before its guest has booted.
func TestAGuestBootsAfterItsGroupWasMovedOff(t *testing.T) {
	t.Parallel()
	for _, rung := range []remedy.Rung{remedy.MoveTurnOff, remedy.MoveShutdown} {
		w := newHarness(t, actPolicy+"      rungs: {"+string(rung)+": act}\n")
		m := w.vms["SQL01"]
		m.before = func(remedy.Command) { m.Guest = model.GuestRunning } // it still answers a request to shut down
		decide(t, w, rung)
		w.advance(5 * time.Minute)
		if i := w.only("SQL01", evidence.Guest); i.Phase != incident.Healed || i.HealedBy != incident.ByHypervigil || len(w.commands) != 1 {
			t.Errorf("%s: %s by %q after %v: %s; want it healed by one command", rung, i.Phase, i.HealedBy, w.methods(), i.Summary)
		}
	}
}

// TestNothingIsBroughtBackAfterARungThatFailed: somebody started SQL Server during a pause, and may have left its agent
// stopped on purpose.
func TestNothingIsBroughtBackAfterARungThatFailed(t *testing.T) {
	t.Parallel()
	w := newHarness(t, actPolicy+"      ladders: {hang: [restart_service, reset_vm]}\n")
	w.warm()
	m := w.vms["SQL01"]
	m.service.Stays, m.dies = true, 1
	w.stall("SQL01")
	w.fire("SQL01", evidence.Hang)
	w.issue(2)
	w.step(incident.PauseSet{At: incident.At(w.now), Pause: pauseOf("SQL01", w.now.Add(time.Hour))})
	w.advance(5 * time.Minute)
	sent := len(w.commands)
	m.dies, m.service.Stays = 0, false
	w.kill("SQL01")
	w.serve("SQL01")
	w.alert("SQL01", false)
	w.advance(5 * time.Minute)
	if i := w.only("SQL01", evidence.Hang); len(w.commands) != sent || i.Phase != incident.Escalated || !strings.Contains(i.Summary, "did not start again") {
		t.Errorf("%s after %v: %s; want a person told of the agent, and nothing sent", i.Phase, w.methods()[sent:], i.Summary)
	}
}

// TestWhatNoBootStartsIsToldOfAfterARungThatFailed: the guest restarted in the end, and SQL Server's agent has start mode
// Manual.
func TestWhatNoBootStartsIsToldOfAfterARungThatFailed(t *testing.T) {
	t.Parallel()
	w := newHarness(t, actPolicy+"      ladders: {guest: [nmi_restart, reset_vm]}\n")
	w.counted = true
	m := w.vms["SQL01"]
	m.agent.StartMode, m.JobOutcome = "Manual", model.JobHangs
	w.warm()
	w.hangGuest("SQL01")
	w.fire("SQL01", evidence.Guest)
	w.issue(1)
	w.step(incident.PauseSet{At: incident.At(w.now), Pause: pauseOf("SQL01", w.now.Add(time.Hour))})
	w.advance(20 * time.Minute)
	if i := w.only("SQL01", evidence.Guest); i.Phase != incident.Waiting {
		t.Fatalf("%s: %s; want the next rung held", i.Phase, i.Summary)
	}
	m.JobOutcome = model.JobSucceeds
	w.Model.Reset(m.VM)
	w.advance(5 * time.Minute)
	if i := w.only("SQL01", evidence.Guest); len(w.commands) != 1 || i.Phase != incident.Escalated || !strings.Contains(i.Summary, "does not start automatically") {
		t.Errorf("%s after %v: %s; want a person told of the agent, and nothing started", i.Phase, w.methods(), i.Summary)
	}
}
