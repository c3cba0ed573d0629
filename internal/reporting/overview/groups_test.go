package overview_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// grouped has the availability group AG1 on SQL01 and SQL03.
func grouped() fixture {
	w := healthy()
	for _, name := range []string{"SQL01", "SQL03"} {
		id := evidence.VM{Cluster: "hv-cl1", Name: name}
		known, _ := w.VMs.Get(id)
		known.Identity.Baseline = map[string]evidence.Baseline{"MSSQLSERVER": {Groups: []evidence.AvailabilityGroup{{Name: "AG1"}}}}
		w.VMs = w.VMs.With(id, known)
	}
	return w
}

func about(group, name, severity string) overview.Alerts {
	a := overview.Alert{VM: evidence.VM{Cluster: "hv-cl1"}, Group: group, Name: "AvailabilityGroup" + name, Severity: severity, Summary: name}
	return overview.Alerts{At: now, Firing: []overview.Alert{a}}
}

func TestAnAvailabilityGroupHasTheStateOfItsAlerts(t *testing.T) {
	t.Parallel()
	unread := grouped()
	unread.answers("SQL03", func(a *incident.Answer) { *a = incident.Answer{} })
	for _, tt := range []struct {
		w      fixture
		alerts overview.Alerts
		state  overview.State
		text   string
	}{
		{grouped(), overview.Alerts{At: now}, overview.Healthy, "no alert"},
		{grouped(), overview.Alerts{At: now, Failure: "refused"}, overview.Unknown, "alerts not known"},
		{grouped(), about("AG1", "Behind", "warning"), overview.Degraded, "replica behind"},
		{grouped(), about("AG1", "NoPrimary", "critical"), overview.Down, "no primary"},
		{grouped(), about("AG2", "NoPrimary", "critical"), overview.Healthy, "no alert"},
		{unread, overview.Alerts{At: now}, overview.Unknown, "no alert, but SQL03 is not healthy"},
	} {
		o := overview.Of(tt.w.State, now)
		o.Add(tt.alerts)
		want := []overview.AvailabilityGroup{{Name: "AG1", State: tt.state, Text: tt.text, VMs: []string{"SQL01", "SQL03"}}}
		if diff := cmp.Diff(want, o.Clusters[0].AvailabilityGroups); diff != "" {
			t.Errorf("with %+v (-want +got):\n%s", tt.alerts, diff)
		}
	}
}

func TestAnAlertOfAGroupConcernsOnlyItsReplicas(t *testing.T) {
	t.Parallel()
	w, alerts := grouped(), about("AG1", "NoPrimary", "critical")
	for name, want := range map[string]bool{"SQL01": true, "SQL02": false} {
		id := evidence.VM{Cluster: "hv-cl1", Name: name}
		found := overview.Find(w.State, id, now)
		if h := found.Summarize(w.State, id, &alerts, now).Headline; h.NeedsOperator != want {
			t.Errorf("%s: headline %+v, want an operator: %t", name, h, want)
		}
	}
}
