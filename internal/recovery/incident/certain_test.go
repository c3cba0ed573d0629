package incident_test

import (
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// TestAFailedReadingHidesNoCertainWait: an operator who was called for a cool-down or a pause stays called.
func TestAFailedReadingHidesNoCertainWait(t *testing.T) {
	t.Parallel()
	for name, hold := range map[string]func(*harness){
		"a pause": func(h *harness) {
			h.step(incident.PauseSet{At: incident.At(h.now), Pause: guard.Pause{ID: "p", Owner: "ada", Reason: "work", Expires: h.now.Add(time.Hour)}})
		},
		"a cool-down": func(h *harness) {
			h.kill("SQL01")
			h.fire("SQL01", evidence.Service)
			h.advance(10 * time.Second)
			h.alert("SQL01", false)
			h.advance(5 * time.Minute)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := readyHarness(t)
			hold(w)
			sent := len(w.commands)
			w.kill("SQL01")
			w.fire("SQL01", evidence.Service)
			w.advance(10 * time.Second)
			doubts := 0
			for second := range 60 {
				w.blind("SQL01", second < 20)
				for i := range w.state.Incidents.Open() {
					if state, needs := overview.Classify(&i, w.now); state != overview.Waiting || !needs || i.Phase != incident.Waiting {
						t.Fatalf("after %d s: %s, needs an operator: %t; want a wait that does: %s", second, state, needs, i.Summary)
					}
					if guard.Any(i.Verdicts, guard.Doubtful) {
						doubts++
					}
				}
				w.advance(time.Second)
			}
			if doubts == 0 || len(w.commands) != sent {
				t.Errorf("the fault was in doubt for %d s, and %d commands were sent; want some doubt, and no command", doubts, len(w.commands)-sent)
			}
		})
	}
}
