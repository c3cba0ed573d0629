package incident_test

import (
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

const farAhead = 55 * 24 * time.Hour

// jump lets the receiver's clock jump.
func (h *harness) jump(by time.Duration) {
	h.now = h.now.Add(by)
	h.polls = incident.NewBackground() // as the driver does
	h.poll = h.now
	h.step(incident.ClockJumped{At: incident.At(h.now), By: by})
	h.step(incident.Ticked{At: incident.At(h.now)})
}

// braked has a cool-down of SQL01, and a pause of SQL02 for a week.
func braked(t *testing.T) *harness {
	t.Helper()
	w := readyHarness(t)
	w.kill("SQL01")
	w.fire("SQL01", evidence.Service)
	w.advance(3 * time.Minute)
	pause := guard.Pause{ID: "week", Cluster: "hv-test", VM: "SQL02", Owner: "ada", Reason: "disks", Since: w.now, Expires: w.now.Add(7 * 24 * time.Hour)}
	w.step(incident.PauseSet{At: incident.At(w.now), Pause: pause})
	return w
}

// left is how long the pause still lasts, and how long ago the action on SQL01 ended.
func left(h *harness) (pause, action time.Duration) {
	h.t.Helper()
	past := attempts(h, "SQL01")
	if len(past) != 1 {
		h.t.Fatalf("%d actions count for the limits of SQL01, want 1", len(past))
	}
	return h.state.Pauses["week"].Expires.Sub(h.now), h.now.Sub(past[0].Ended)
}

func TestBrakesKeepTheirTimeOverJumps(t *testing.T) {
	t.Parallel()
	w := braked(t)
	wantPause, wantAction := left(w)
	for _, by := range []time.Duration{farAhead, -farAhead, -time.Hour, 2 * time.Hour} {
		w.jump(by)
		if pause, action := left(w); pause != wantPause || action != wantAction {
			t.Errorf("after a jump by %s the pause lasts %s, and the action is %s old; want %s and %s", by, pause, action, wantPause, wantAction)
		}
	}
	w.boot()
	if pause, action := left(w); pause != wantPause || action != wantAction {
		t.Errorf("after a restart the pause lasts %s, and the action is %s old; want %s and %s", pause, action, wantPause, wantAction)
	}
}

func TestBrakesReturnAfterAStartWithAClockThatWasAhead(t *testing.T) {
	t.Parallel()
	w := braked(t)
	wantPause, wantAction := left(w)
	w.now = w.now.Add(farAhead)
	w.boot()
	w.step(incident.Ticked{At: incident.At(w.now)})
	w.jump(-farAhead)
	if pause, action := left(w); pause != wantPause || action > wantAction {
		t.Errorf("the pause lasts %s, and the action is %s old; want %s, and at most %s", pause, action, wantPause, wantAction)
	}
}

// TestAShutdownIsFoundAfterAJump: the guest's clock has not jumped, so its logs date everything an hour too early.
func TestAShutdownIsFoundAfterAJump(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	w.jump(time.Hour)
	w.advance(2 * time.Minute)
	w.kill("SQL01")
	guest := w.vms["SQL01"]
	guest.shutDown(w.now)
	for n := range guest.Events {
		guest.Events[n].At = guest.Events[n].At.Add(-time.Hour)
	}
	w.fire("SQL01", evidence.Service)
	w.advance(time.Minute)
	g31 := verdict(w.only("SQL01", evidence.Service), "G31")
	if g31.Reason != "shut_down" || len(w.commands) > 0 {
		t.Errorf("G31 = %+v, commands %q; want shut_down and no command", g31, w.methods())
	}
}

// A restart is the usual cure for a wrong clock.
func TestBrakesOutlastAJumpBackThatARestartCorrects(t *testing.T) {
	t.Parallel()
	w := braked(t)
	wantPause, wantAction := left(w)
	w.jump(-farAhead)
	w.boot() // the clock is still wrong
	w.now = w.now.Add(farAhead)
	for range 2 {
		w.boot()
		if pause, action := left(w); pause != wantPause || action != wantAction {
			t.Errorf("the pause lasts %s, and the action is %s old; want %s and %s", pause, action, wantPause, wantAction)
		}
	}
}

func TestTheLedgerKeepsAJumpForADay(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	w.jump(time.Hour)
	w.boot()
	if ahead := w.state.Jumps.Ahead; ahead != time.Hour {
		t.Errorf("after a restart the clock may be %s ahead, want 1h", ahead)
	}
	w.now = w.now.Add(25 * time.Hour)
	w.boot()
	if record := w.records["jumps"]; record != nil {
		t.Errorf("after 25 h the ledger still has %s", record)
	}
}

func TestAMaintenanceReturnsAfterAStartWithAClockThatWasAhead(t *testing.T) {
	t.Parallel()
	for name, correct := range map[string]func(*harness){
		"while the receiver runs": func(w *harness) { w.jump(-farAhead) },
		"while it is down": func(w *harness) {
			w.now = w.now.Add(-farAhead)
			w.boot()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := readyHarness(t)
			w.maintain(8*time.Hour, "HV1")
			until := w.state.Maintenance("M").Until
			w.advance(time.Minute)
			w.now = w.now.Add(farAhead)
			w.boot()
			w.advance(10 * time.Minute)
			correct(w)
			m := w.state.Maintenance("M")
			if !w.covered("HV1", "") || !m.Until.Equal(until) {
				t.Errorf("maintenance %+v, want it to run until %s", m, until)
			}
			if m.Before == nil || m.Outcome != nil {
				t.Errorf("maintenance %+v, want a comparison at its end", m)
			}
			w.finish()
		})
	}
}

func TestAJumpBackResumesNoMaintenanceOfEarlierDays(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	w.maintain(time.Hour, "HV1")
	w.now = w.now.Add(48 * time.Hour)
	w.boot()
	w.jump(-farAhead)
	if m := w.state.Maintenance("M"); m.Running(w.now) {
		t.Errorf("it runs again: %+v", m)
	}
}

// Windows' time service can set the same wrong time again and again.
func TestBrakesOutlastASecondJumpBackThatARestartCorrects(t *testing.T) {
	t.Parallel()
	w := braked(t)
	wantPause, wantAction := left(w)
	for _, by := range []time.Duration{-farAhead, farAhead, -farAhead} {
		w.jump(by)
	}
	w.now = w.now.Add(farAhead)
	w.boot()
	if pause, action := left(w); pause != wantPause || action != wantAction {
		t.Errorf("the pause lasts %s, and the action is %s old; want %s and %s", pause, action, wantPause, wantAction)
	}
}

func TestAnOldMaintenanceStaysOverAfterAJumpBack(t *testing.T) {
	t.Parallel()
	for name, correction := range map[string]time.Duration{"the clock stays wrong": 0, "a restart corrects the clock": farAhead} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := readyHarness(t)
			w.maintain(8*time.Hour, "HV1")
			w.now = w.now.Add(7 * 24 * time.Hour)
			w.boot()
			pause := guard.Pause{ID: "day", Cluster: clusterName, Owner: "ada", Reason: "disks", Since: w.now, Expires: w.now.Add(24 * time.Hour)}
			w.step(incident.PauseSet{At: incident.At(w.now), Pause: pause})
			w.jump(-farAhead)
			w.now = w.now.Add(correction)
			w.boot()
			if m := w.state.Maintenance("M"); m.Running(w.now) {
				t.Errorf("it runs again: %+v", m)
			}
			if lasts := w.state.Pauses["day"].Expires.Sub(w.now); lasts != 24*time.Hour {
				t.Errorf("the pause lasts %s, want 24h", lasts)
			}
		})
	}
}

// The clock was rightly set back. The move of a VM shows that the receiver has run until its restart.
func TestARestartLeavesAMoveInThePast(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	w.jump(-10 * time.Minute)
	w.advance(15 * time.Minute)
	w.vms["SQL01"].Owner = "HV3"
	w.advance(time.Minute)
	w.boot()
	for group, owners := range w.state.Clusters[clusterName].Owners {
		if last := owners[len(owners)-1]; last.Since.After(w.now) {
			t.Errorf("%s is on %s since %s in the future", group, last.Node, last.Since.Sub(w.now))
		}
	}
}
