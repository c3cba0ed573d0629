package incident_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// TestAHangIsLeftToAPersonWhereTheGuestWouldReboot because of the service's recovery actions.
func TestAHangIsLeftToAPersonWhereTheGuestWouldReboot(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	w.vms["SQL01"].service.Recovery = model.Recovering(time.Minute, wmi.RecoverNothing, wmi.RecoverReboot)
	w.stall("SQL01")
	w.fire("SQL01", evidence.Hang)
	w.advance(5 * time.Minute)
	i := w.only("SQL01", evidence.Hang)
	if v := decisive(i); i.Phase != incident.Proposed || v.Guard != "G11" || v.Reason != "service_recovery" || len(w.commands) > 0 {
		t.Errorf("%s by %s %s, %v sent: %s", i.Phase, v.Guard, v.Reason, w.methods(), i.Summary)
	}
}

// TestARestartByTheGuestIsNoFailureOfOurs: the service control manager restarts the service as soon as its process has ended,
// before Hypervigil does.
func TestARestartByTheGuestIsNoFailureOfOurs(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	w.vms["SQL01"].service.Recovery = model.Recovering(time.Minute, wmi.RecoverRestart)
	w.stall("SQL01")
	w.fire("SQL01", evidence.Hang)
	w.advance(5 * time.Minute)
	i := w.only("SQL01", evidence.Hang)
	if i.Phase != incident.Healed || w.vms["SQL01"].agent.State != wmi.ServiceRunning {
		t.Errorf("%s, the agent is %q, %v sent: %s", i.Phase, w.vms["SQL01"].agent.State, w.methods(), i.Summary)
	}
	for _, a := range i.Commands {
		if a.State != incident.Verified {
			t.Errorf("%s is %s: %s", a.Command.Method, a.State, a.Why)
		}
	}
}

// TestACommandWaitsForASlowCluster: the nodes answer fast enough for a decision, but need more than the 15 s of a final check. The check
// is repeated for a minute, and then all guards are asked again. After the fourth time an operator is called, unlike in a pause. If the
// cluster becomes fast again, the guards are asked again, too, because they have not run since the decision.
func TestACommandWaitsForASlowCluster(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	for name, tt := range map[string]struct {
		duration time.Duration
		silenced bool // the alert is repeated meanwhile
		records  int
		commands int
		phase    incident.Phase
	}{
		"for a moment":                          {5 * time.Second, false, 1, 1, incident.Healed},
		"for half a minute":                     {30 * time.Second, false, 2, 1, incident.Healed},
		"until somebody has silenced the alert": {30 * time.Second, true, 1, 0, incident.Waiting},
		"for good":                              {time.Hour, false, 4, 0, incident.Escalated},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := readyHarness(t)
			w.slow = 16 * time.Second
			w.change(tt.duration, func() { w.slow = 0 })
			w.kill("SQL01")
			w.fire("SQL01", evidence.Service)
			w.advance(20 * time.Second)
			w.silence(tt.silenced)
			w.advance(5 * time.Minute)
			i := w.only("SQL01", evidence.Service)
			if i.Phase != tt.phase || len(i.Commands) != tt.records || len(w.commands) != tt.commands {
				t.Errorf("%s with %d actions, %v sent, want it %s with %d, %d sent: %s", i.Phase, len(i.Commands), w.methods(), tt.phase, tt.records, tt.commands, i.Summary)
			}
		})
	}
}

// TestHangThatEndsBeforeTheKillIsSpared: SQL Server works again after its dependent services were stopped. Its process is not
// ended, and the services are started again.
func TestHangThatEndsBeforeTheKillIsSpared(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	m := w.vms["SQL01"]
	w.stall("SQL01")
	w.fire("SQL01", evidence.Hang)
	for w.advance(30 * time.Second); len(w.commands) == 0; w.advance(10 * time.Millisecond) {
		if w.now.Sub(m.alertAt) > 2*time.Minute {
			t.Fatal("no command within two minutes")
		}
	}
	w.serve("SQL01")
	w.alert("SQL01", false)
	w.advance(30 * time.Second)
	want := []string{"Win32_Service.StopService SQLSERVERAGENT", "Win32_Service.StartService SQLSERVERAGENT"}
	if diff := cmp.Diff(want, w.methods()); diff != "" {
		t.Fatalf("commands (-want +got):\n%s", diff)
	}
	if m.agent.State != wmi.ServiceRunning {
		t.Errorf("the agent is %q, want it running as before", m.agent.State)
	}
	w.advance(3 * time.Minute)
	if i := w.only("SQL01", evidence.Hang); i.Phase != incident.Healed {
		t.Errorf("phase = %s, want healed: %s", i.Phase, i.Summary)
	}
}

// TestASQLServerThatWorksOnIsLeftToAPerson: SQL Server accepts no new logins, but still reports its health. Once it stops
// reporting, it hangs and is restarted, unless it had not been observed for so long that nobody knows what the restart would
// interrupt.
func TestASQLServerThatWorksOnIsLeftToAPerson(t *testing.T) {
	t.Parallel()
	for works, restarted := range map[time.Duration]bool{80 * time.Second: true, 10 * time.Minute: false} {
		w := readyHarness(t)
		m := w.vms["SQL01"]
		w.Fill(m.sql, true)
		w.fire("SQL01", evidence.Hang)
		w.advance(works)
		if i := w.only("SQL01", evidence.Hang); len(w.commands) != 0 || i.Phase != incident.Proposed || !strings.Contains(i.Summary, "SQL Server reported its health") {
			t.Fatalf("commands %v, %s: %s; want a person asked", w.methods(), i.Phase, i.Summary)
		}
		w.Fill(m.sql, false)
		w.stall("SQL01")
		w.advance(2 * time.Minute)
		if i := w.only("SQL01", evidence.Hang); slices.Contains(w.methods(), "Win32_Process.Terminate ") != restarted {
			t.Errorf("commands %v two minutes after its health check ceased, for it came for %s; %s: %s; want it restarted: %t",
				w.methods(), works, i.Phase, i.Summary, restarted)
		}
	}
}

// TestASQLServerThatNobodyHearsIsLeftToAPerson: without an open connection nobody knows whether SQL Server still serves
// connected users.
func TestASQLServerThatNobodyHearsIsLeftToAPerson(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	w.stall("SQL01")
	w.Disconnect()
	w.fire("SQL01", evidence.Hang)
	w.advance(10 * time.Minute)
	if i := w.only("SQL01", evidence.Hang); len(w.commands) != 0 || i.Phase != incident.Proposed || !strings.Contains(i.Summary, "may still be working") {
		t.Fatalf("commands %v, %s: %s; want a person asked", w.methods(), i.Phase, i.Summary)
	}
}

// TestASQLServerThatSpeaksInTheMiddleOfARung reports its health again: its process is not ended, its dependent services are
// started again, and an operator is called at once.
func TestASQLServerThatSpeaksInTheMiddleOfARung(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	m := w.vms["SQL01"]
	w.stall("SQL01")
	w.fire("SQL01", evidence.Hang)
	w.issue(1)
	w.serve("SQL01")
	w.Fill(m.sql, true)
	w.advance(30 * time.Second)
	want := []string{"Win32_Service.StopService SQLSERVERAGENT", "Win32_Service.StartService SQLSERVERAGENT"}
	if diff := cmp.Diff(want, w.methods()); diff != "" {
		t.Errorf("commands (-want +got):\n%s", diff)
	}
	if i := w.only("SQL01", evidence.Hang); i.Phase != incident.Escalated {
		t.Errorf("%s: %s; want a person called", i.Phase, i.Summary)
	}
}

// TestAnotherSQLServerAnswers: the address of a SQL Server that has crashed leads to another one by now. That does not make it healthy.
func TestAnotherSQLServerAnswers(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	w.edit = func(_ evidence.Query, r *evidence.Snapshot) {
		r.Login.Value = evidence.Login{Up: true, ServerName: "SQL02", MachineName: "SQL02"}
	}
	w.inject(model.Request{Fault: model.ServiceCrash, VM: "SQL01", Instance: "MSSQLSERVER"})
	w.fire("SQL01", evidence.Service)
	w.advance(time.Minute)
	if i := w.only("SQL01", evidence.Service); i.Phase == incident.Verifying || i.Closed() || !strings.Contains(i.Summary, "SQL02 answers instead of SQL01") {
		t.Errorf("%s: %s", i.Phase, i.Summary)
	}
}

// TestASlowLoginIsNoHang: a login that succeeds after a long wait is a login.
func TestASlowLoginIsNoHang(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	w.edit = func(q evidence.Query, r *evidence.Snapshot) { // a login takes 8 s
		if q.Timeout < 8*time.Second {
			r.Login.Value = evidence.Login{Reason: dial.LoginTimeout}
		}
	}
	w.fire("SQL01", evidence.Hang)
	w.advance(10 * time.Minute)
	i := w.only("SQL01", evidence.Hang)
	if len(w.commands) != 0 {
		t.Errorf("commands %v for logins that take 8 s: %s", w.methods(), i.Summary)
	}
	if len(i.Timeline) > 6 {
		t.Errorf("%d entries; want it not to hang and not to hang by turns: %+v", len(i.Timeline), i.Timeline)
	}
}

// TestAHangThatAPersonEnds: if somebody stops a hung SQL Server while Hypervigil is about to end it, it stays stopped.
func TestAHangThatAPersonEnds(t *testing.T) {
	t.Parallel()
	for name, commands := range map[string]int{"before the first command": 0, "after the agent was stopped": 1} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := readyHarness(t)
			w.stall("SQL01")
			w.fire("SQL01", evidence.Hang)
			for w.only("SQL01", evidence.Hang).Phase != incident.Acting || len(w.commands) < commands {
				w.advance(10 * time.Millisecond)
			}
			w.stopCleanly("SQL01")
			w.advance(10 * time.Minute)
			i := w.only("SQL01", evidence.Hang)
			if slices.Contains(w.methods(), "Win32_Service.StartService MSSQLSERVER") || i.Phase != incident.Refused && i.Phase != incident.Escalated {
				t.Errorf("commands %v, %s: %s; want it left to the person", w.methods(), i.Phase, i.Summary)
			}
		})
	}
}

// TestAHangWhileAnEarlierOneIsBeingProvenOver: after a false alert, the incident waits for three logins in a row. A hang that
// begins meanwhile counts as a hang, not as a slow start.
func TestAHangWhileAnEarlierOneIsBeingProvenOver(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	w.fire("SQL01", evidence.Hang) // one slow login
	w.advance(1500 * time.Millisecond)
	if i := w.only("SQL01", evidence.Hang); i.Phase != incident.Verifying {
		t.Fatalf("phase = %s after a false alarm, want verifying", i.Phase)
	}
	w.stall("SQL01")
	w.edit = func(_ evidence.Query, r *evidence.Snapshot) {
		if r.Login.Value.Reason == dial.LoginTimeout {
			r.Login.Value.Reason = dial.TLSTimeout
		}
	}
	w.advance(60 * time.Second)
	if i := w.only("SQL01", evidence.Hang); !slices.Contains(w.methods(), "Win32_Process.Terminate ") {
		t.Errorf("a minute after the hang began: commands %v, %s: %s; want the process ended", w.methods(), i.Phase, i.Summary)
	}
}

// TestALostCommandKeepsTheNextOneBack even after an acknowledgement, because nobody knows whether the lost command will still
// take effect.
func TestALostCommandKeepsTheNextOneBack(t *testing.T) {
	t.Parallel()
	for name, lost := range map[string]bool{"the answer was lost, and nothing shows": true, "Windows refused": false} {
		w := readyHarness(t)
		w.dropSend = lost
		if !lost {
			w.refuse = map[remedy.Method]remedy.Result{remedy.StartService: {Sent: true, Failure: string(dial.Permission)}}
		}
		w.kill("SQL01")
		w.fire("SQL01", evidence.Service)
		w.advance(2 * time.Minute)
		past := attempts(w, "SQL01")
		if len(past) != 1 || past[0].Ended.IsZero() || past[0].Lost != lost {
			t.Errorf("%s: %+v, want one rung that has ended, lost %t", name, past, lost)
		}
	}
}
