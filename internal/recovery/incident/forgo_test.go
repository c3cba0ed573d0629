package incident_test

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// TestAHangIsCuredWhateverItsDependentsDo: SQL Server's agent waits for the hung server and does not stop. SQL Server's
// process is ended anyway, and the agent is started again.
func TestAHangIsCuredWhateverItsDependentsDo(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	refusal := func(r remedy.Result) func(*harness) {
		return func(h *harness) { h.refuse = map[remedy.Method]remedy.Result{remedy.StopService: r} }
	}
	for name, set := range map[string]func(*harness){
		"it is stopping": func(h *harness) { h.vms["SQL01"].agent.Clings = true },
		"it is stopping, and the answer was lost":     func(h *harness) { h.vms["SQL01"].agent.Clings, h.loseReply = true, true },
		"the command was lost":                        func(h *harness) { h.dropSend = true },
		"it takes no command":                         refusal(remedy.Result{Sent: true, Answered: true, Code: 5}),
		"the operator's account may not stop it":      refusal(remedy.Result{Sent: true, Answered: true, Code: 2}),
		"the guest says that it did not carry it out": refusal(remedy.Result{Sent: true, Failure: string(dial.Other)}),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := readyHarness(t)
			m := w.vms["SQL01"]
			w.stall("SQL01")
			set(w)
			w.fire("SQL01", evidence.Hang)
			w.advance(80 * time.Second)
			if !m.serves() || m.agent.State != wmi.ServiceRunning {
				t.Fatalf("80 s after the alert a login succeeds: %t, and the agent is %q: %v", m.serves(), m.agent.State, w.methods())
			}
			w.advance(3 * time.Minute)
			if i := w.only("SQL01", evidence.Hang); i.Phase != incident.Healed || i.HealedBy != incident.ByHypervigil || latched(w, i.VM.Name) != "" {
				t.Errorf("%s by %q, latched by %q, want it healed by hypervigil: %s", i.Phase, i.HealedBy, latched(w, i.VM.Name), i.Summary)
			}
		})
	}
}

// TestWhatNeverStopsIsToldToAPerson with its name. SQL Server works, so the action has not failed.
func TestWhatNeverStopsIsToldToAPerson(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	m := w.vms["SQL01"]
	w.stall("SQL01")
	w.refuse = map[remedy.Method]remedy.Result{remedy.StopService: {Sent: true, Answered: true}}
	w.fire("SQL01", evidence.Hang)
	w.issue(1)
	m.agent.State = wmi.ServiceStopPending
	w.advance(3 * time.Minute)
	i := w.only("SQL01", evidence.Hang)
	if i.Phase != incident.Escalated || !strings.Contains(i.Summary, "SQLSERVERAGENT") || i.HealthyAt.IsZero() || latched(w, i.VM.Name) != "" {
		t.Errorf("%s, healthy at %s, latched by %q, want a person told that the agent did not come back: %s", i.Phase, i.HealthyAt, latched(w, i.VM.Name), i.Summary)
	}
	if d := cmp.Diff([]string{stopAgent, terminate, startSQL}, w.methods()); d != "" {
		t.Errorf("commands (-want +got):\n%s", d)
	}
	if past := i.Attempts; len(past) != 1 || !past[0].Verified {
		t.Errorf("the rung is kept as %+v, want it verified", past)
	}
}

// TestWhatWouldNotStopIsBroughtBackAfterAFailure, because it may still stop later.
func TestWhatWouldNotStopIsBroughtBackAfterAFailure(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	m := w.vms["SQL01"]
	m.agent.Clings = true
	w.stall("SQL01")
	w.refuse = map[remedy.Method]remedy.Result{remedy.TerminateProcess: {Sent: true, Answered: true, Code: 2}}
	w.fire("SQL01", evidence.Hang)
	w.issue(2)
	w.change(10*time.Second, func() { m.agent.State = wmi.ServiceStopped })
	w.advance(time.Minute)
	if d := cmp.Diff([]string{stopAgent, terminate, startAgent}, w.methods()); d != "" {
		t.Errorf("commands (-want +got):\n%s", d)
	}
	if i := w.only("SQL01", evidence.Hang); i.Phase != incident.Escalated || !strings.Contains(i.Summary, "may not terminate") {
		t.Errorf("%s, want it escalated with the cause: %s", i.Phase, i.Summary)
	}
}

// Agent looks as if it was stopped on purpose, so only this page can name it.
func TestThePageAboutARelapseNamesWhatIsStillStopped(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	m := w.vms["SQL01"]
	w.stall("SQL01")
	w.refuse = map[remedy.Method]remedy.Result{remedy.StopService: {Sent: true, Answered: true}}
	w.fire("SQL01", evidence.Hang)
	w.issue(1)
	m.agent.State = wmi.ServiceStopPending
	for w.only("SQL01", evidence.Hang).Phase == incident.Acting {
		w.advance(100 * time.Millisecond)
	}
	w.kill("SQL01")
	w.advance(time.Minute)
	if i := w.only("SQL01", evidence.Hang); i.Phase != incident.Escalated || !strings.Contains(i.Summary, "also stopped SQLSERVERAGENT") {
		t.Errorf("%s: %s; want a page that names Agent", i.Phase, i.Summary)
	}
}
