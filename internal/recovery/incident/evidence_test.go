package incident_test

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// hung makes SQL01 hang until its restart is planned, and returns the time of the plan.
func (h *harness) hung() time.Time {
	h.warm()
	h.stall("SQL01")
	h.fire("SQL01", evidence.Hang)
	for range 1200 {
		h.advance(50 * time.Millisecond)
		if i := h.only("SQL01", evidence.Hang); len(i.Commands) > 0 {
			return i.Commands[0].Planned
		}
	}
	h.t.Fatal("no restart was planned")
	return time.Time{}
}

func events(i incident.Incident) []string {
	var list []string
	for _, e := range i.Timeline {
		list = append(list, e.Event)
	}
	return list
}

// TestEvidenceIsKeptBeforeTheKill: the diagnostics are on disk before the first command, say what could not be read, and are
// deleted with their incident.
func TestEvidenceIsKeptBeforeTheKill(t *testing.T) {
	t.Parallel()
	w := newHarness(t, actPolicy)
	planned := w.hung()
	w.advance(time.Second)
	i := w.only("SQL01", evidence.Hang)
	if d := i.Commands[0].Claimed.Sub(planned); d < 25*time.Millisecond || d > 200*time.Millisecond {
		t.Errorf("tried %s after the plan, want as soon as the evidence is kept", d)
	}
	got := events(i)
	if k, c := slices.Index(got, "evidence kept"), slices.Index(got, "issued"); k < 0 || k > c {
		t.Errorf("timeline = %v, want the evidence kept before the first command", got)
	}
	var b evidence.Bundle
	if err := json.Unmarshal(w.records["bundle/"+i.ID+"/001"], &b); err != nil {
		t.Fatalf("bundle: %v", err)
	}
	s := b.Instances["MSSQLSERVER"]
	if b.Incident != i.ID || b.Rung != "restart_service" || !s.Diagnostics.Known() || s.Waits.Known() {
		t.Errorf("bundle = %+v, want the last diagnostics, and no waits of a SQL Server that hangs", b)
	}
	w.quiet(26 * time.Hour)
	if _, ok := w.state.Incidents.Get(i.ID); ok || w.kept("bundle/") != 0 {
		t.Errorf("incident kept %v, %d bundles, want both gone", ok, w.kept("bundle/"))
	}
}

// TestEvidenceDelaysNoCommand longer than its limit.
func TestEvidenceDelaysNoCommand(t *testing.T) {
	t.Parallel()
	w := newHarness(t, actPolicy)
	w.captures = time.Minute
	planned := w.hung()
	w.advance(20 * time.Second)
	i := w.only("SQL01", evidence.Hang)
	if d := i.Commands[0].Issued.Sub(planned); len(w.commands) == 0 || d < 4*time.Second || d > 4*time.Second+100*time.Millisecond {
		t.Errorf("issued %s after the plan, want 4 s: %s", d, i.Summary)
	}
}

// TestADeadServiceWaitsForNothing: starting a stopped service destroys no diagnostics.
func TestADeadServiceWaitsForNothing(t *testing.T) {
	t.Parallel()
	w := newHarness(t, actPolicy)
	w.captures = time.Minute
	w.warm()
	w.kill("SQL01")
	w.fire("SQL01", evidence.Service)
	w.advance(3 * time.Second)
	if len(w.commands) != 1 || w.kept("bundle/") != 0 {
		t.Errorf("%d commands, %d bundles, want the service started at once", len(w.commands), w.kept("bundle/"))
	}
}

// TestAPauseHoldsWhileEvidenceIsRead: the guards count during that time, too.
func TestAPauseHoldsWhileEvidenceIsRead(t *testing.T) {
	t.Parallel()
	w := newHarness(t, actPolicy)
	w.captures = 4 * time.Second
	w.hung()
	w.step(incident.PauseSet{At: incident.At(w.now), Pause: pauseOf("SQL01", w.now.Add(time.Minute))})
	w.advance(20 * time.Second)
	if len(w.commands) != 0 {
		t.Errorf("commands = %v, want none after the pause", w.methods())
	}
}

// TestACrashWhileEvidenceIsRead: no command of the plan was sent, so the incident is decided again.
func TestACrashWhileEvidenceIsRead(t *testing.T) {
	t.Parallel()
	w := newHarness(t, actPolicy)
	w.captures = 4 * time.Second
	w.hung()
	w.advance(2 * time.Second)
	w.crash(time.Second)
	w.advance(5 * time.Second)
	i := w.only("SQL01", evidence.Hang)
	if i.Commands[0].State != incident.Failed || len(w.commands) != 0 || i.Capturing {
		t.Errorf("action = %s, %d commands, waits %t; want it abandoned", i.Commands[0].State, len(w.commands), i.Capturing)
	}
	w.advance(2 * time.Minute)
	// The open transactions were read before the crash (G36), so an operator decides.
	if i := w.only("SQL01", evidence.Hang); i.Phase != incident.Proposed || len(w.commands) != 0 {
		t.Errorf("phase = %s with %d commands after the hold-off, want it decided anew: %s", i.Phase, len(w.commands), i.Summary)
	}
}
