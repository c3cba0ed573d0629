package incident_test

import (
	"slices"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// TestAFreeBudgetIsUsed: an incident that was blocked by a limit acts once the limit allows it, unless an operator has
// acknowledged it.
func TestAFreeBudgetIsUsed(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	for name, taken := range map[string]bool{"left alone": false, "taken over": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newHarness(t, actPolicy+"      limits: {service_restarts_per_hour: 1, cool_down: 1m, settle: 1s, hold: 1s}\n")
			w.warm()
			w.kill("SQL01")
			w.fire("SQL01", evidence.Service)
			w.advance(5 * time.Minute)
			w.kill("SQL01")
			w.fire("SQL01", evidence.Service)
			w.advance(time.Minute)
			i := slices.Collect(w.state.Incidents.Open())[0]
			if i.Phase != incident.Proposed || len(w.commands) != 1 {
				t.Fatalf("phase = %s after %d commands, want the second restart left to an operator: %s", i.Phase, len(w.commands), i.Summary)
			}
			want := 2
			if taken {
				w.step(incident.Acknowledged{At: incident.At(w.now), Incident: i.ID, By: "ada"})
				want = 1
			}
			w.advance(time.Hour)
			if len(w.commands) != want {
				t.Errorf("commands = %v an hour later, want %d", w.methods(), want)
			}
		})
	}
}
