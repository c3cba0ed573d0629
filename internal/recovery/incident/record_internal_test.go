package incident

import (
	"encoding/json"
	"os"
	"reflect"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// TestAStoredIncidentKeepsItsMembers reads an incident that a released receiver wrote into its ledger, and writes it again.
func TestAStoredIncidentKeepsItsMembers(t *testing.T) {
	t.Parallel()
	for _, file := range []string{"stored-c8be2bb.json", "stored-731edce6.json"} {
		stored, err := os.ReadFile("testdata/" + file)
		if err != nil {
			t.Fatal(err)
		}
		var i Incident
		if err := json.Unmarshal(stored, &i); err != nil {
			t.Fatalf("%s: %v", file, err)
		}
		again, err := json.Marshal(i)
		if err != nil {
			t.Fatal(err)
		}
		var before, after map[string]any
		if err := json.Unmarshal(stored, &before); err != nil {
			t.Fatal(err)
		}
		if err := json.Unmarshal(again, &after); err != nil {
			t.Fatal(err)
		}
		if d := cmp.Diff(before, after); d != "" {
			t.Errorf("%s (-stored +written again):\n%s", file, d)
		}
	}
}

// TestEveryFieldOfAnIncidentIsRecorded changes one field after the other. Only those that the next snapshot replaces need no new record.
func TestEveryFieldOfAnIncidentIsRecorded(t *testing.T) {
	t.Parallel()
	replaced := []string{
		"Snapshots", "Verdicts", "Destinations", "Service", "Asked", "QueryID", "Next", "Healthy", "HeldSince", "StalledSince", "UnprovenSince",
		"RecoveredAt", "UnreadableSince", "StoppedSince", "Confirmed", "Recovery", "recorded", "Alert.ReceivedAt",
		"StuckDumps", // a restart drops the plan that it belongs to
		"Commands.Claimed", "Commands.Queued", "Commands.Percent", "Commands.Progressed", "Commands.Agreed",
	}
	check := func(name string, same bool) {
		if want := slices.Contains(replaced, name); same != want {
			t.Errorf("%s has changed, and the record is the same: %t, want %t", name, same, want)
		}
	}
	// each changes the fields of a struct that belongs to an incident.
	each := func(prefix string, of func(*Incident) reflect.Value) {
		incident := func() *Incident { return &Incident{Execution: Execution{Commands: make([]CommandRecord, 1)}} }
		for _, field := range reflect.VisibleFields(of(incident()).Type()) {
			if !field.IsExported() || field.Anonymous || prefix+field.Name == "Alert" || prefix+field.Name == "Commands" {
				continue // their fields follow
			}
			old, changed := incident(), incident()
			fill(of(changed).FieldByIndex(field.Index), 0)
			check(prefix+field.Name, old.sameRecord(changed))
		}
	}
	each("", func(i *Incident) reflect.Value { return reflect.ValueOf(i).Elem() })
	each("Alert.", func(i *Incident) reflect.Value { return reflect.ValueOf(&i.Alert).Elem() })
	each("Commands.", func(i *Incident) reflect.Value { return reflect.ValueOf(&i.Commands[0]).Elem() })
	if (&Incident{}).sameRecord(&Incident{Execution: Execution{Commands: make([]CommandRecord, 1)}}) {
		t.Error("a new action needs a new record")
	}
}
