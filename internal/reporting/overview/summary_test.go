package overview_test

import (
	"testing"

	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// TestWhatElseNeedsYou while Hypervigil recovers the SQL Server of a VM.
func TestWhatElseNeedsYou(t *testing.T) {
	t.Parallel()
	sql01 := evidence.VM{Cluster: "hv-cl1", Name: "SQL01"}
	pages := func(name, vm string) []overview.Alert {
		return []overview.Alert{{VM: evidence.VM{Cluster: "hv-cl1", Name: vm}, Name: name, Severity: "critical", Summary: vm + " has damaged pages."}}
	}
	for _, tt := range []struct {
		name  string
		do    func(fixture)
		fires []overview.Alert
		want  string
	}{
		{name: "nothing else"},
		{name: "the alert about this fault", fires: pages("SQLServerUnreachable", "SQL01")},
		{name: "an alert about another VM", fires: pages("SQLServerPagesDamaged", "SQL02")},
		{name: "another alert about the VM", fires: pages("SQLServerPagesDamaged", "SQL01"), want: "You are needed: SQL01 has damaged pages."},
		{name: "no alerts arrive", do: func(f fixture) { f.WatchdogMissing = true }, want: "You are needed: Hypervigil is not ready."},
		{name: "a service of the VM", want: "You are needed: W3SVC on SQL01 is down.", do: func(f fixture) {
			f.breaks("SQL01", "W3SVC", evidence.WindowsService, incident.Escalated)
		}},
	} {
		w := serving()
		w.breaks("SQL01", "MSSQLSERVER", evidence.Service, incident.Acting, acting(remedy.RestartService))
		own := overview.Of(w.State, now).Causes[0]
		if tt.do != nil {
			tt.do(w)
		}
		s := overview.Find(w.State, sql01, now).Summarize(w.State, sql01, &overview.Alerts{At: now, Firing: tt.fires}, now)
		if got := s.Besides(own); got != tt.want {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}
