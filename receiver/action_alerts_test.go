package receiver

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/go-kit/log"
	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/alerting/alertmanager"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// TestPeopleLearnWhatWasDone: that a command was sent, and that it helped, each for a while.
func TestPeopleLearnWhatWasDone(t *testing.T) {
	t.Parallel()
	begun := time.Date(2026, 11, 23, 9, 20, 0, 0, time.UTC)
	restarted := incident.CommandRecord{Rung: remedy.RestartService, Issued: begun.Add(2 * time.Second), Result: &remedy.Result{Sent: true}}
	state := func(change func(*incident.Incident)) *incident.State {
		i := incident.Incident{
			ID: "i1", Subject: evidence.Subject{VM: evidence.VM{Cluster: "hv-cl1", Name: "SQL01"}, Instance: "PAYROLL", Fault: evidence.Service},
			Phase: incident.Acting, OpenedAt: begun, Execution: incident.Execution{Commands: []incident.CommandRecord{restarted}},
		}
		change(&i)
		s := incident.New(&config.Config{}, begun)
		s.Incidents = s.Incidents.With(i)
		return &s
	}
	healed := func(i *incident.Incident) {
		i.Phase, i.HealedBy, i.HealthyAt, i.ClosedAt = incident.Healed, incident.ByHypervigil, begun.Add(14*time.Second), begun.Add(14*time.Second)
	}
	for _, c := range []struct {
		name   string
		change func(*incident.Incident)
		after  time.Duration
		want   []string
	}{
		{"a command was sent", func(*incident.Incident) {}, 3 * time.Second, []string{"HypervigilActed"}},
		{"it helped", healed, 15 * time.Second, []string{"HypervigilActed", "HypervigilHealed"}},
		{"it had to stay healthy for long", func(i *incident.Incident) { healed(i); i.ClosedAt = begun.Add(15 * time.Minute) }, 16 * time.Minute, []string{"HypervigilHealed"}},
		{"it is old news", healed, time.Hour, nil},
		{"SQL Server came back by itself", func(i *incident.Incident) { healed(i); i.HealedBy, i.Commands = incident.ByItself, nil }, 15 * time.Second, nil},
		{"the command did not leave", func(i *incident.Incident) {
			i.Commands = []incident.CommandRecord{{Issued: begun, Result: &remedy.Result{}}}
		}, time.Second, nil},
	} {
		var got []string
		for _, n := range notices(state(c.change), "https://hv.example", begun.Add(c.after)) {
			got = append(got, n.Labels["alertname"])
			if n.Labels["hypervigil"] != "info" {
				t.Errorf("%s: hypervigil = %q, want info: the receiver must not take it for a fault", c.name, n.Labels["hypervigil"])
			}
			if want := "https://hv.example/incidents/i1"; n.URL != want || !strings.HasSuffix(n.Annotations["description"], want) {
				t.Errorf("%s: URL %s, description %q, want the incident's address in both", c.name, n.URL, n.Annotations["description"])
			}
		}
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", c.name, diff)
		}
	}

	for _, n := range notices(state(func(i *incident.Incident) { healed(i); i.Commands[0].By = "ada" }), "", begun.Add(15*time.Second)) {
		if got := n.Annotations["summary"]; !strings.Contains(got, "an approved recovery") {
			t.Errorf("after an approval: %q, want it called approved", got)
		}
	}

	posts := 0
	on := &config.Config{}
	n := &actionAlerts{
		config: func() *config.Config { return on }, state: func() *incident.State {
			s := state(func(i *incident.Incident) { i.Commands[0].Issued = time.Now() })
			return s
		},
		post: func(ctx context.Context, _ []alertmanager.Notice) error {
			posts++
			if _, bounded := ctx.Deadline(); !bounded {
				t.Error("a post has no deadline")
			}
			return errors.New("refused")
		},
		logger: log.NewNopLogger(),
	}
	n.look(t.Context())
	on.Receiver.ActionAlerts = true
	n.look(t.Context())
	n.look(t.Context())
	if posts != 2 {
		t.Errorf("%d posts, want none while receiver.action_alerts is off, and one at each look after", posts)
	}
}
