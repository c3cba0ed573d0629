package incident_test

import (
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

func (h *harness) loseConnection(vm string) {
	h.step(incident.ConnectionLost{
		At: incident.At(h.now), VM: evidence.VM{Cluster: clusterName, Name: vm}, Instance: "MSSQLSERVER",
	})
}

// TestALostConnectionBeginsTheConfirmation: the readings of a second before the alert count, so that the command follows at once.
func TestALostConnectionBeginsTheConfirmation(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	w.pure = true
	w.kill("SQL01")
	w.loseConnection("SQL01")
	w.advance(1500 * time.Millisecond)
	if len(w.commands) != 0 || w.early < 2 {
		t.Fatalf("commands without an alert: %v; %d readings, want none and 2 or more", w.methods(), w.early)
	}
	w.fire("SQL01", evidence.Service)
	alert := w.now
	w.advance(5 * time.Second)
	i := w.only("SQL01", evidence.Service)
	if len(i.Commands) != 1 || i.Commands[0].Issued.Sub(alert) > 200*time.Millisecond {
		t.Errorf("actions = %+v, want one within 200 ms after the alert", i.Commands)
	}
	read := w.early
	w.advance(20 * time.Second)
	if w.early != read {
		t.Errorf("%d early readings after the alert", w.early-read)
	}
}

// TestAnAlertRightAfterALostConnection: the second reading follows a second after the first, and not after the alert.
func TestAnAlertRightAfterALostConnection(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	w.kill("SQL01")
	fault := w.now
	w.loseConnection("SQL01")
	w.advance(800 * time.Millisecond)
	w.fire("SQL01", evidence.Service)
	w.advance(5 * time.Second)
	if a := w.only("SQL01", evidence.Service).Commands; len(a) != 1 || a[0].Issued.Sub(fault) > 1200*time.Millisecond {
		t.Errorf("actions = %+v, want one 1.2 s after the fault or earlier", a)
	}
}

// TestALostConnectionWithoutAnAlert: SQL Server comes back, or the readings end after a while. Later alerts do not use them.
func TestALostConnectionWithoutAnAlert(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	w.loseConnection("SQL02") // and new logins succeed
	w.kill("SQL01")
	w.loseConnection("SQL01")
	w.loseConnection("SQL01") // a second connection
	w.advance(time.Minute)
	if len(w.commands) != 0 || w.early < 10 || w.early > 20 {
		t.Fatalf("commands: %v; %d readings in a minute, want none and about 15", w.methods(), w.early)
	}
	w.fire("SQL01", evidence.Service)
	alert := w.now
	w.advance(5 * time.Second)
	if a := w.only("SQL01", evidence.Service).Commands; len(a) != 1 || a[0].Issued.Sub(alert) < time.Second {
		t.Errorf("actions = %+v, want one a second after the alert or later", a)
	}
}

// TestAShutdownBeforeTheAlert: SQL Server's event about a wanted stop counts if an early reading shows it. Windows takes the statement
// SHUTDOWN for a crash.
func TestAShutdownBeforeTheAlert(t *testing.T) {
	t.Parallel()
	for _, late := range []time.Duration{500 * time.Millisecond, 13 * time.Second} {
		w := readyHarness(t)
		w.kill("SQL01")
		w.vms["SQL01"].shutDown(w.now)
		w.loseConnection("SQL01")
		w.advance(late)
		w.fire("SQL01", evidence.Service)
		w.advance(time.Minute)
		if i := w.only("SQL01", evidence.Service); verdict(i, "G31").Reason != "shut_down" || len(w.commands) != 0 {
			t.Errorf("alert after %s: %s by %+v with %q, want refused by shut_down without a command", late, i.Phase, verdict(i, "G31"), w.methods())
		}
	}
}

// TestALateLogOfSQLServer: a crash waits for it, because the statement SHUTDOWN looks the same, but not for long. A log that answers
// within a second delays nothing.
func TestALateLogOfSQLServer(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name                    string
		shutDown                bool
		late, earliest, maximum time.Duration // the first command; 0: none
	}{
		{"a shutdown", true, 5 * time.Second, 0, 0},
		{"a crash, in time", false, 900 * time.Millisecond, time.Second, 1200 * time.Millisecond},
		{"a crash, late", false, 5 * time.Second, 5 * time.Second, 6500 * time.Millisecond},
		{"a crash, no answer", false, time.Hour, 10 * time.Second, 12 * time.Second},
	} {
		w := readyHarness(t)
		w.kill("SQL01")
		m, alert := w.vms["SQL01"], w.now
		if test.shutDown {
			m.shutDown(w.now)
		}
		m.searched = w.now.Add(test.late)
		w.fire("SQL01", evidence.Service)
		w.advance(time.Minute)
		i := w.only("SQL01", evidence.Service)
		if test.maximum == 0 {
			if verdict(i, "G31").Reason != "shut_down" || len(w.commands) != 0 {
				t.Errorf("%s: %s by %+v with %q, want refused by shut_down without a command", test.name, i.Phase, verdict(i, "G31"), w.methods())
			}
			continue
		}
		if len(i.Commands) == 0 || i.Commands[0].Issued.Sub(alert) < test.earliest || i.Commands[0].Issued.Sub(alert) > test.maximum {
			t.Errorf("%s: actions = %+v, want the first %s to %s after the alert", test.name, i.Commands, test.earliest, test.maximum)
		}
	}
}

// TestALostHeartbeatBeginsTheConfirmation: the cluster reports that a guest's heartbeat has stopped, long before the alert. The readings since
// then count, so that the VM is restarted a minute after the first one.
func TestALostHeartbeatBeginsTheConfirmation(t *testing.T) {
	t.Parallel()
	for _, late := range []time.Duration{15 * time.Second, 40 * time.Second, 65 * time.Second} {
		w := readyHarness(t)
		w.counted = true
		w.hangGuest("SQL01")
		fault := w.now
		w.advance(late)
		if len(w.commands) != 0 || w.early == 0 {
			t.Fatalf("commands without an alert: %v; %d readings", w.methods(), w.early)
		}
		w.fire("SQL01", evidence.Guest)
		alert := w.now
		w.advance(80*time.Second - late)
		// The cluster is read every 10 s, and so are the disks.
		i := w.only("SQL01", evidence.Guest)
		if len(i.Commands) == 0 {
			t.Errorf("alert after %s: no action: %s", late, i.Summary)
			continue
		}
		planned := i.Commands[0].Planned
		// The cluster has 12 s from the alert on (G12).
		if planned.Sub(fault) < time.Minute || planned.Sub(fault) > 71*time.Second && planned.Sub(alert) > 13*time.Second {
			t.Errorf("alert after %s: planned %s after the fault, want a minute and up to 10 s", late, planned.Sub(fault))
		}
	}
}

// TestIdleDisksDelayNoReset: that the disks of a dead guest were idle for a minute is known a moment later than that it gave no sign of life.
// Another reading of the guest would take two seconds more.
func TestIdleDisksDelayNoReset(t *testing.T) {
	t.Parallel()
	for phase := range 10 {
		w := readyHarness(t)
		w.counted, w.waits = true, true
		w.advance(time.Duration(phase) * time.Second)
		w.hangGuest("SQL01")
		w.step(incident.ConnectionLost{At: incident.At(w.now), VM: evidence.VM{Cluster: clusterName, Name: "SQL01"}, Instance: evidence.NoInstance})
		lost := w.now
		w.poll = w.now.Add(250 * time.Millisecond) // as the driver does
		w.advance(12 * time.Second)
		w.fire("SQL01", evidence.Guest)
		w.advance(time.Minute)
		i := w.only("SQL01", evidence.Guest)
		if len(i.Commands) == 0 {
			t.Errorf("%d s after a sample: no action: %s", phase, i.Summary)
		} else if took := i.Commands[0].Planned.Sub(lost); took < time.Minute || took > 61*time.Second {
			t.Errorf("%d s after a sample: planned %s after the heartbeat was lost, want a minute", phase, took)
		}
	}
}

// TestAHeartbeatThatReturned: a guest that answered again was not dead all the time, so that the alert begins the confirmation anew.
func TestAHeartbeatThatReturned(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	w.counted = true
	w.hangGuest("SQL01")
	w.advance(15 * time.Second)
	w.revive(w.vms["SQL01"])
	w.advance(25 * time.Second)
	w.hangGuest("SQL01")
	again := w.now
	w.advance(5 * time.Second)
	w.fire("SQL01", evidence.Guest)
	w.advance(2 * time.Minute)
	if a := w.only("SQL01", evidence.Guest).Commands; len(a) == 0 || a[0].Planned.Sub(again) < time.Minute {
		t.Errorf("actions = %+v, want one, a minute after the guest hung again or later", a)
	}
}

// TestADeadGuestDelaysNoDiskCounters: that its disks are idle is needed soon, so that only the host is asked.
func TestADeadGuestDelaysNoDiskCounters(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	w.hangGuest("SQL01")
	for _, when := range []string{"before the alert", "after the alert"} {
		w.advance(12 * time.Second)
		due, _ := incident.NewBackground().Due(&w.state, w.now)
		polls := 0
		for _, e := range due {
			if p, ok := e.(incident.PollVM); ok {
				polls++
				if queries := p.Query.Includes(evidence.FieldGuest); queries != (p.Query.VM.Name != "SQL01") {
					t.Errorf("%s: the guest of %s is asked: %t", when, p.Query.VM.Name, queries)
				}
			}
		}
		if polls != 4 {
			t.Errorf("%s: %d background readings, want 4", when, polls)
		}
		w.fire("SQL01", evidence.Guest)
	}
}

// TestALateReportBeginsTheConfirmationOfAHang: the 30 s count from the first login that failed, which is long before the alert.
func TestALateReportBeginsTheConfirmationOfAHang(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		recovers bool          // between the late report and the alert
		want     time.Duration // from the late report to the first command
	}{"it hangs all the time": {false, 30 * time.Second}, "it works again for a moment": {true, 54 * time.Second}} {
		w := readyHarness(t)
		w.takes(time.Millisecond, time.Millisecond)
		w.stall("SQL01")
		w.advance(5 * time.Second)
		w.loseConnection("SQL01")
		late := w.now
		w.advance(5 * time.Second)
		if tc.recovers {
			w.serve("SQL01")
		}
		if w.advance(5 * time.Second); tc.recovers {
			w.stall("SQL01")
		}
		w.advance(14 * time.Second)
		w.fire("SQL01", evidence.Hang)
		w.advance(time.Minute)
		i := w.only("SQL01", evidence.Hang)
		if len(i.Commands) == 0 {
			t.Fatalf("%s: no action: %s", name, i.Summary)
		}
		if got := i.Commands[0].Issued.Sub(late); got < tc.want || got > tc.want+3*time.Second {
			t.Errorf("%s: first command %s after the late report, want %s", name, got, tc.want)
		}
	}
}
