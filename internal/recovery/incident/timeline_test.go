package incident_test

import (
	"encoding/json"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/ledger"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// TestALongStoryKeepsItsNewestLines, in memory and on disk.
func TestALongStoryKeepsItsNewestLines(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	w := newHarness(t, "      mode: observe\n")
	w.warm()
	w.kill("SQL01")
	w.fire("SQL01", evidence.Storage)
	w.advance(w.Config.Receiver.SampleInterval)
	first := w.only("SQL01", evidence.Storage).Timeline[0]
	for n := range 450 {
		w.vms["SQL01"].Owner = w.Model.Spec.Nodes[n%2+1]
		w.advance(w.Config.Receiver.SampleInterval)
	}
	i := w.only("SQL01", evidence.Storage)
	var stored incident.Incident
	if err := json.Unmarshal(w.records[ledger.Key("incident", i.ID)], &stored); err != nil {
		t.Fatal(err)
	}
	for where, lines := range map[string][]incident.Entry{"in memory": i.Timeline, "in the ledger": stored.Timeline} {
		if len(lines) != 400 {
			t.Fatalf("%d lines %s, want 400", len(lines), where)
		}
		if diff := cmp.Diff(first, lines[0]); diff != "" {
			t.Errorf("the first line %s (-want +got):\n%s", where, diff)
		}
		if lines[1].Event != "left out" {
			t.Errorf("the second line %s is %q, want how many are left out", where, lines[1].Event)
		}
		if newest := lines[len(lines)-1]; newest.Event != "owner changed" || w.now.Sub(newest.At) > w.Config.Receiver.SampleInterval {
			t.Errorf("the newest line %s is %q of %s ago, want the last move", where, newest.Event, w.now.Sub(newest.At))
		}
	}
}
