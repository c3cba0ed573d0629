package alertmanager

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestFiring(t *testing.T) {
	t.Parallel()
	tell := func(vm string) map[string]string { return with(labelsOf(vm), "hypervigil", "tell") }
	first := holding(
		held{labels: watchdog(), startsAt: start},
		held{labels: map[string]string{"alertname": "OfTheSite", "vm": "other"}, startsAt: start},
		held{labels: labelsOf("SQL01"), startsAt: start},
		held{labels: tell("SQL02"), startsAt: start, silenced: []string{"s"}, state: "suppressed"},
		held{labels: tell("SQL03"), startsAt: start, inhibited: []string{"f"}, state: "suppressed"},
		held{labels: tell("SQL04"), startsAt: start, silenced: []string{"s"}, state: "suppressed"},
	)
	second := holding(held{labels: labelsOf("SQL01"), startsAt: start.Add(-time.Minute)}, held{labels: tell("SQL02"), startsAt: start})
	got, err := client(t, serve(t, nil), serve(t, first), serve(t, second)).Firing(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	none := map[string]string{}
	want := []Firing{
		{Labels: watchdog(), Annotations: none, StartsAt: start},
		{Labels: labelsOf("SQL01"), Annotations: none, StartsAt: start.Add(-time.Minute)},
		{Labels: tell("SQL02"), Annotations: none, StartsAt: start}, // the second Alertmanager notifies somebody
		{Labels: tell("SQL03"), Annotations: none, StartsAt: start, Inhibited: true},
		{Labels: tell("SQL04"), Annotations: none, StartsAt: start, Silenced: true},
	}
	for n := range want {
		want[n].UpdatedAt, want[n].EndsAt = start, start.Add(time.Hour)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("Firing (-want +got):\n%s", diff)
	}
	if list, err := client(t, serve(t, nil)).Firing(t.Context()); err == nil {
		t.Errorf("Firing without an answer = %v, want an error", list)
	}
}
