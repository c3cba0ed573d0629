package receiver

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/go-kit/log"
	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/alerting/alertmanager"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
	"github.com/hypervigil/hypervigil/internal/reporting/history"
	"github.com/hypervigil/hypervigil/internal/reporting/news"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// recoveringState has an incident whose command was sent at a time.
func recoveringState(sent time.Time, changes ...func(*incident.Incident)) *incident.State {
	restarted := incident.CommandRecord{Rung: remedy.RestartService, Issued: sent, Result: &remedy.Result{Sent: true}}
	s := incident.New(&config.Config{}, sent)
	for n, change := range changes {
		i := incident.Incident{
			ID: "i" + strconv.Itoa(n+1), Phase: incident.Acting, OpenedAt: sent.Add(-2 * time.Second),
			Subject:   evidence.Subject{VM: evidence.VM{Cluster: "hv-cl1", Name: "SQL01"}, Instance: "PAYROLL", Fault: evidence.Service},
			Execution: incident.Execution{Commands: []incident.CommandRecord{restarted}},
		}
		change(&i)
		s.Incidents = s.Incidents.With(i)
	}
	return &s
}

func noticesAt(s *incident.State, console string, now time.Time) []alertmanager.Notice {
	return recoveryNotices(news.Facts{State: s, History: &history.Book{Head: history.Head{Until: now}}, Now: now}, console)
}

// TestPeopleLearnWhatWasDone: that a command helped, or that it takes long, each for a while.
func TestPeopleLearnWhatWasDone(t *testing.T) {
	t.Parallel()
	sent := time.Date(2026, 11, 23, 9, 20, 0, 0, time.UTC)
	acting := func(*incident.Incident) {}
	watched := func(i *incident.Incident) { i.Phase, i.HealthyAt = incident.Verifying, sent.Add(12*time.Second) }
	closed := func(i *incident.Incident) {
		watched(i)
		i.Phase, i.ClosedAt = incident.Healed, sent.Add(15*time.Minute)
	}
	for _, c := range []struct {
		name   string
		change func(*incident.Incident)
		after  time.Duration
		want   []string
	}{
		{"a command was sent", acting, 3 * time.Second, []string{"HypervigilActed"}},
		{"it takes long", acting, time.Minute, []string{"HypervigilRecoverySlow", "HypervigilActed"}},
		{"it helped", watched, 15 * time.Second, []string{"HypervigilHealed", "HypervigilActed"}},
		{"it had to stay healthy for long", closed, 16 * time.Minute, nil},
	} {
		var got []string
		for _, n := range noticesAt(recoveringState(sent, c.change), "https://hv.example", sent.Add(c.after)) {
			got = append(got, n.Labels["alertname"])
			labels := map[string]string{
				"alertname": n.Labels["alertname"], "hypervigil": "info", "severity": "info", "cluster": "hv-cl1", "vm": "SQL01",
				"sql_instance": "PAYROLL", "fault": "service", "incident": "i1", "cause": "i1",
			}
			if n.Labels["alertname"] == "HypervigilActed" {
				delete(labels, "cause")
			}
			if diff := cmp.Diff(labels, n.Labels); diff != "" {
				t.Errorf("%s: labels (-want +got):\n%s", c.name, diff)
			}
			if want := "https://hv.example/incidents/i1"; n.URL != want || n.Annotations["console_url"] != want {
				t.Errorf("%s: URL %s, annotations %q, want the incident's address in both", c.name, n.URL, n.Annotations)
			}
		}
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", c.name, diff)
		}
	}

	n := noticesAt(recoveringState(sent, watched), "", sent.Add(time.Minute))[0]
	if _, linked := n.Annotations["console_url"]; linked || n.URL != "" {
		t.Errorf("without the console's address: %+v, want no link", n)
	}
}

func TestTheAlertsOfOneCauseShareALabelAndTheirText(t *testing.T) {
	t.Parallel()
	sent := time.Date(2026, 11, 23, 9, 20, 0, 0, time.UTC)
	moved := func(vm string) func(*incident.Incident) {
		return func(i *incident.Incident) {
			i.VM.Name, i.Instance, i.Fault, i.OwnerBefore = vm, evidence.NoInstance, evidence.Network, "HV2"
			i.Phase, i.HealthyAt = incident.Verifying, sent.Add(time.Minute)
		}
	}
	now := sent.Add(2 * time.Minute)
	list := noticesAt(recoveringState(sent, moved("SQL01"), moved("SQL02")), "", now)
	list = slices.DeleteFunc(list, func(n alertmanager.Notice) bool { return n.Labels["alertname"] == "HypervigilActed" })
	if len(list) != 2 || list[0].Labels["vm"] == list[1].Labels["vm"] {
		t.Fatalf("alerts = %+v, want one for each VM", list)
	}
	if list[0].Labels["cause"] != list[1].Labels["cause"] || !maps.Equal(list[0].Annotations, list[1].Annotations) {
		t.Errorf("alerts = %+v, want the same cause and text", list)
	}
	if !list[0].StartsAt.Equal(now) {
		t.Errorf("StartsAt = %s, want %s, so that Alertmanager waits for the whole group", list[0].StartsAt, now)
	}
}

func TestAPageAboutANodeIsRememberedAfterItsEnd(t *testing.T) {
	t.Parallel()
	paged := time.Now()
	firing := &overview.Alerts{At: paged, Firing: []overview.Alert{{VM: evidence.VM{Cluster: "hv"}, Node: "HV2", Name: "ClusterNodeDown"}}}
	a := &actionAlerts{
		url:   func() string { return "" },
		state: func() *incident.State { return nil }, history: func() *history.Book { return nil },
		firing: func() *overview.Alerts { return firing },
	}
	a.facts(paged)
	firing = &overview.Alerts{At: paged.Add(time.Minute)}
	if got := a.facts(firing.At).NodePaged[news.NodeOf("hv", "HV2")]; !got.Equal(paged) {
		t.Errorf("HV2 last paged at %s, want %s", got, paged)
	}
}

func TestActionAlertsArePostedOnlyIfSwitchedOn(t *testing.T) {
	t.Parallel()
	posts := 0
	on := &config.Config{}
	n := &actionAlerts{
		url:    func() string { return "" },
		config: func() *config.Config { return on },
		state: func() *incident.State {
			return recoveringState(time.Now().Add(-2*time.Minute), func(*incident.Incident) {})
		},
		history: func() *history.Book { return nil }, firing: func() *overview.Alerts { return nil },
		post: func(ctx context.Context, _ []alertmanager.Notice) error {
			posts++
			if _, bounded := ctx.Deadline(); !bounded {
				t.Error("a post has no deadline")
			}
			return errors.New("refused")
		},
		logger: log.NewNopLogger(),
	}
	n.postDue(t.Context())
	on.Receiver.ActionAlerts = true
	n.postDue(t.Context())
	n.postDue(t.Context())
	if posts != 2 {
		t.Errorf("%d posts, want none while receiver.action_alerts is off, and one at each look after", posts)
	}
}
