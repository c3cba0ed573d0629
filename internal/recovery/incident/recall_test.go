package incident_test

import (
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// TestABackupIsRememberedOverARestart: a SQL Server that hangs cannot report its backup again. Hypervigil still waits for it,
// and no approval changes that.
func TestABackupIsRememberedOverARestart(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	w.vms["SQL01"].sql.Backup = true
	w.advance(4 * time.Minute) // it lasts longer than the last report counts
	w.stall("SQL01")
	w.fire("SQL01", evidence.Hang)
	w.advance(40 * time.Second)
	w.crash(3 * time.Second)
	w.advance(2 * time.Minute)
	i := w.only("SQL01", evidence.Hang)
	if v := verdict(i, "G35"); v.Outcome != guard.Hold || v.Reason != "backup" || i.Phase != incident.Waiting {
		t.Errorf("phase %s, G35 %s %s: %s; want waiting for the backup", i.Phase, v.Outcome, v.Reason, i.Summary)
	}
	w.vms["SQL01"].sql.Backup = false
	w.serve("SQL01")
	w.alert("SQL01", false)
	w.advance(4 * time.Minute)
	w.crash(3 * time.Second)
	if u := vmOf(w, i.VM).Underway; len(u.Work) > 0 {
		t.Errorf("%v is remembered of a backup that is over", u.Work)
	}
}

// TestAnUpdateIsRememberedOverARestart: a guest that does not answer because it installs an update is not reset, even with an
// approval.
func TestAnUpdateIsRememberedOverARestart(t *testing.T) {
	t.Parallel()
	w := newHarness(t, actPolicy)
	w.counted = true
	w.warm()
	w.vms["SQL01"].At.Servicing = true
	w.advance(2 * time.Minute)
	w.hangGuest("SQL01")
	w.blind("SQL01", true)
	w.fire("SQL01", evidence.Guest)
	w.advance(30 * time.Second)
	w.crash(3 * time.Second)
	w.advance(5 * time.Minute)
	i := w.only("SQL01", evidence.Guest)
	if v := verdict(i, "G32"); v.Outcome != guard.Hold || v.Reason != "servicing" || i.Phase != incident.Waiting {
		t.Errorf("phase %s, G32 %s %s: %s; want waiting for the update", i.Phase, v.Outcome, v.Reason, i.Summary)
	}
}

// TestTheDeadMansSwitchStaysOverARestart: after a start the receiver does not know yet whether alerts arrive.
func TestTheDeadMansSwitchStaysOverARestart(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	w.mute = true
	w.advance(guard.MaxWatchdogAge + time.Minute)
	w.crash(3 * time.Second)
	w.advance(65 * time.Second)
	w.kill("SQL01")
	w.fire("SQL01", evidence.Service)
	w.advance(30 * time.Second)
	if i := w.only("SQL01", evidence.Service); len(w.commands) > 0 || i.Phase != incident.Reported {
		t.Fatalf("%v sent, phase %s: %s; want nothing while no Watchdog comes", w.methods(), i.Phase, i.Summary)
	}
	w.mute = false
	w.advance(2 * time.Minute)
	if i := w.only("SQL01", evidence.Service); len(w.commands) == 0 {
		t.Errorf("Watchdog is back and nothing was done: %s %s", i.Phase, i.Summary)
	}
	w.crash(3 * time.Second)
	if w.state.WatchdogMissing {
		t.Error("the switch is engaged again after a restart, although Watchdog came before it")
	}
}

// TestNothingIsDecidedOnWhatAnEarlierLifeSaw: after a restart, the time for confirming a fault and the limit for missing
// readings begin again.
func TestNothingIsDecidedOnWhatAnEarlierLifeSaw(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	w.Config.Receiver.HoldOff = time.Second // otherwise nothing would be decided before all old readings are gone
	w.stall("SQL01")
	w.fire("SQL01", evidence.Hang)
	w.advance(13 * time.Second)
	w.change(time.Second, func() { w.serve("SQL01") })
	w.change(10*time.Second, func() { w.stall("SQL01") })
	w.crash(11 * time.Second)
	began := w.now
	for w.only("SQL01", evidence.Hang).Phase != incident.Proposed && w.now.Sub(began) < 2*time.Minute {
		w.advance(100 * time.Millisecond)
	}
	if seen := w.now.Sub(began); seen < 30*time.Second || seen > 40*time.Second {
		t.Errorf("a restart was proposed %s after the start, want it once it was seen to hang for 30 s", seen)
	}
}

// TestARestartBeforeTheProcessIsEnded: the agent was stopped, but SQL Server with its internal error was not ended yet. The
// agent is started again, and the action is decided again.
func TestARestartBeforeTheProcessIsEnded(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	const stop, start = string(remedy.StopService) + " ", string(remedy.StartService) + " "
	undone := []string{stop + "SQLSERVERAGENT", start + "SQLSERVERAGENT"}
	for name, tt := range map[string]struct {
		meanwhile func(*harness)
		then      []string
		phase     incident.Phase
	}{
		"it is still sick": {
			func(*harness) {},
			[]string{stop + "SQLSERVERAGENT", string(remedy.TerminateProcess) + " ", start + "MSSQLSERVER", start + "SQLSERVERAGENT"},
			incident.Healed,
		},
		"it is well": {func(h *harness) {
			h.sicken("SQL01", "")
			h.alert("SQL01", false)
		}, nil, incident.Healed},
		"a backup has begun":  {func(h *harness) { h.vms["SQL01"].sql.Backup = true }, nil, incident.Waiting},
		"its storage is sick": {func(h *harness) { h.kill("SQL02"); h.kill("SQL03"); h.kill("SQL04") }, nil, incident.Waiting},
		"somebody has paused it": {func(h *harness) {
			h.step(incident.PauseSet{At: incident.At(h.now), Pause: pauseOf("SQL01", h.now.Add(time.Hour))})
		}, nil, incident.Waiting},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newHarness(t, actPolicy+"      internal_level: 5\n")
			w.warm()
			w.sicken("SQL01", "system")
			w.advance(25 * time.Second)
			w.fire("SQL01", evidence.Internal)
			w.issue(1)
			w.crash(3 * time.Second)
			tt.meanwhile(w)
			for range 10 {
				w.advance(30 * time.Second)
				if m := w.vms["SQL01"]; m.sql.Failing == "" { // a new process begins without an error
					w.alert("SQL01", false)
				}
			}
			if diff := cmp.Diff(slices.Concat(undone, tt.then), w.methods()); diff != "" {
				t.Errorf("commands (-want +got):\n%s", diff)
			}
			if i := w.only("SQL01", evidence.Internal); i.Phase != tt.phase {
				t.Errorf("phase %s, want %s: %s", i.Phase, tt.phase, i.Summary)
			}
		})
	}
}
