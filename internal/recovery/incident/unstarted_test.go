package incident_test

import (
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// TestWhatWasNeverSentHasNotFailed: the final check cannot be completed, because the host refuses the operator account. Hypervigil tries
// again, and then calls an operator, but automatic recovery stays on.
func TestWhatWasNeverSentHasNotFailed(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	for _, duration := range []time.Duration{90 * time.Second, time.Hour} {
		w := readyHarness(t)
		until := w.now.Add(duration)
		w.edit = func(q evidence.Query, r *evidence.Snapshot) {
			if q.AsOperator && w.now.Before(until) {
				r.Host = evidence.Reading[wmi.VirtualMachine]{At: r.Host.At, Failure: dial.Auth}
			}
		}
		w.kill("SQL01")
		w.fire("SQL01", evidence.Service)
		w.advance(10 * time.Minute)
		i, want := w.only("SQL01", evidence.Service), incident.Escalated
		if duration < 10*time.Minute {
			want = incident.Healed
		} else if len(w.commands) > 0 || len(i.Attempts) > 0 {
			t.Errorf("sent %q, attempts %+v; want none", w.methods(), i.Attempts)
		}
		if i.Phase != want || i.Latches {
			t.Errorf("refused for %s: %s, latched %t, want %s: %s", duration, i.Phase, i.Latches, want, i.Summary)
		}
	}
}
