package incident_test

import (
	"maps"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// ladders are the ways in which a receiver can get a changed ladder.
func ladders() map[string]func(h *harness, fault evidence.Fault, rungs ...string) {
	change := func(h *harness, fault evidence.Fault, rungs []string) *config.Config {
		cfg, p := *h.Config, *h.Config.Receiver.Policies["standard"]
		p.Ladders = maps.Clone(p.Ladders)
		p.Ladders[string(fault)] = rungs
		cfg.Receiver.Policies = map[string]*config.Policy{"standard": &p}
		return &cfg
	}
	return map[string]func(*harness, evidence.Fault, ...string){
		"by a reload": func(h *harness, fault evidence.Fault, rungs ...string) { h.configure(change(h, fault, rungs)) },
		"by a restart": func(h *harness, fault evidence.Fault, rungs ...string) {
			h.Config = change(h, fault, rungs)
			h.crash(time.Second)
		},
	}
}

// TestARungThatIsTakenOutOfTheLadder is not sent, even if it had been decided.
func TestARungThatIsTakenOutOfTheLadder(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	for how, give := range ladders() {
		for name, planned := range map[string]bool{"while it is confirmed": false, "once it is planned": true} {
			t.Run(how+" "+name, func(t *testing.T) {
				t.Parallel()
				w := newHarness(t, actPolicy)
				w.counted = true
				w.warm()
				w.hangGuest("SQL01")
				w.fire("SQL01", evidence.Guest)
				w.advance(30 * time.Second)
				for planned && w.only("SQL01", evidence.Guest).Phase != incident.Acting {
					w.advance(5 * time.Millisecond)
				}
				give(w, evidence.Guest)
				w.after(10*time.Minute, w.only("SQL01", evidence.Guest).ID, 0, incident.Reported)
				give(w, evidence.Guest, config.RungResetVM)
				// After a restart nothing is known about SQL Server's earlier work, so an operator decides (G35).
				w.advance(3 * time.Minute)
				if i := w.only("SQL01", evidence.Guest); len(w.commands) == 0 && i.Offer == nil {
					t.Errorf("%s after the rung was put back, want it taken up: %s", i.Phase, i.Summary)
				}
			})
		}
	}
}

// TestTheNextRungIsTakenOutOfTheLadder: the running action is finished, and only what the new ladder has can follow.
func TestTheNextRungIsTakenOutOfTheLadder(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	for how, give := range ladders() {
		for name, wait := range map[string]time.Duration{"while the first is under way": 0, "while it is asked for": 5 * time.Second} {
			for what, tt := range map[string]struct {
				ladder []string
				phase  incident.Phase
				rung   remedy.Rung
			}{
				"for nothing":     {[]string{config.RungRestartService}, incident.Escalated, remedy.RestartService},
				"for another":     {[]string{config.RungRestartService, config.RungShutdownRestart}, incident.Waiting, remedy.ShutdownRestart},
				"with all others": {nil, incident.Escalated, remedy.RestartService},
			} {
				t.Run(how+" "+name+" "+what, func(t *testing.T) {
					t.Parallel()
					w := newHarness(t, actPolicy+"      ladders: {service: [restart_service, reset_vm, shutdown_restart]}\n")
					w.warm()
					w.vms["SQL01"].dies = 1067
					w.kill("SQL01")
					w.fire("SQL01", evidence.Service)
					w.issue(1)
					w.advance(wait)
					give(w, evidence.Service, tt.ladder...)
					i := w.after(2*time.Minute, w.only("SQL01", evidence.Service).ID, 1, tt.phase)
					if rung := i.Ladder[i.Rung]; rung != tt.rung {
						t.Errorf("%s is asked for, want %s: %s", rung, tt.rung, i.Summary)
					}
				})
			}
		}
	}
}

// TestTheLadderChangesWhileACommandIsOnItsWay: the command is not sent if its action was removed.
func TestTheLadderChangesWhileACommandIsOnItsWay(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	w.keepSend = true
	w.kill("SQL01")
	w.fire("SQL01", evidence.Service)
	for w.keepSend {
		w.advance(time.Millisecond)
	}
	ladders()["by a reload"](w, evidence.Service)
	w.after(10*time.Minute, w.only("SQL01", evidence.Service).ID, 0, incident.Reported)
}

// TestANextRungThatWasHeldForHours begins once nothing blocks it.
func TestANextRungThatWasHeldForHours(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("it computes for long")
	}
	w := newHarness(t, actPolicy+"      ladders: {guest: [nmi_restart, reset_vm]}\n")
	w.counted = true
	w.warm()
	w.hangGuest("SQL01")
	w.vms["SQL01"].JobOutcome = model.JobHangs // the guest ignores it
	w.fire("SQL01", evidence.Guest)
	w.issue(1)
	w.advance(time.Second)
	w.vms["SQL01"].JobOutcome = model.JobSucceeds
	w.step(incident.PauseSet{At: incident.At(w.now), Pause: pauseOf("SQL01", w.now.Add(3*time.Hour))})
	id := w.only("SQL01", evidence.Guest).ID
	w.after(2*time.Hour, id, 1, incident.Escalated)
	w.advance(time.Hour + 5*time.Minute)
	if i := incidentOf(w, id); len(w.commands) != 2 {
		t.Errorf("%s after %v: %s; want the next rung", i.Phase, w.methods(), i.Summary)
	}
}

// TestTheNextRungFollowsAFailedOne within two minutes, although the last snapshots of the failed one were seconds apart.
func TestTheNextRungFollowsAFailedOne(t *testing.T) {
	t.Parallel()
	w := newHarness(t, actPolicy+"      ladders: {guest: [nmi_restart, reset_vm]}\n")
	w.counted = true
	w.warm()
	w.hangGuest("SQL01")
	w.vms["SQL01"].JobOutcome = model.JobHangs // the guest ignores it
	w.fire("SQL01", evidence.Guest)
	w.issue(1)
	w.waits = true // for a guest that does not answer
	w.advance(remedy.DumpTimeout + 2*time.Minute)
	if i := w.only("SQL01", evidence.Guest); len(w.commands) != 2 {
		t.Errorf("%s after %v: %s; want the next rung", i.Phase, w.methods(), i.Summary)
	}
}
