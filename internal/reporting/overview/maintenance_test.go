package overview_test

import (
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

func TestAMaintenanceCallsNobodyAndHidesNothingElse(t *testing.T) {
	t.Parallel()
	const maintained = "Maintenance of node HV1 (hv-cl1)" // which runs SQL01 and SQL02
	down := func(f fixture, vm string) {
		f.answers(vm, func(a *incident.Answer) {
			a.Login, a.Up = loginAt(now, evidence.Login{Reason: dial.Refused}), now.Add(-10*time.Minute)
		})
	}
	nodeDown := func(f fixture, n int) {
		f.cluster(func(c *incident.Cluster) { c.Seen.Nodes[n].State, c.Seen.Votes = wmi.NodeDown, 2 })
	}
	for name, tt := range map[string]struct {
		do    func(fixture)
		title string
		needs bool
	}{
		"its node is down":                   {func(f fixture) { nodeDown(f, 0) }, maintained, false},
		"its SQL Server is down":             {func(f fixture) { down(f, "SQL01") }, maintained, false},
		"its incident is blocked":            {func(f fixture) { f.breaks("SQL01", "MSSQLSERVER", evidence.Service, incident.Refused) }, maintained, false},
		"another node is down":               {func(f fixture) { nodeDown(f, 1) }, "All 5 SQL Servers are healthy, but hv-cl1 is degraded", false},
		"another SQL Server is down as well": {func(f fixture) { down(f, "SQL01"); down(f, "SQL03") }, "SQL Server on SQL03 is down", true},
		"another incident is blocked":        {func(f fixture) { f.breaks("SQL03", "MSSQLSERVER", evidence.Service, incident.Refused) }, "SQL03 needs you", true},
		"no alerts arrive":                   {func(f fixture) { f.WatchdogMissing = true }, "Hypervigil is not ready", true},
	} {
		w := healthy()
		w.Maintenances = []*incident.Maintenance{{
			ID: "M", MaintenanceScope: incident.MaintenanceScope{Cluster: "hv-cl1", Node: "HV1"}, Since: now.Add(-time.Hour), Until: now.Add(time.Hour),
		}}
		tt.do(w)
		o := overview.Of(w.State, now)
		if h := o.Headline; h.Title != tt.title || h.NeedsOperator != tt.needs {
			t.Errorf("%s: headline %+v, want %q and needs %t", name, h, tt.title, tt.needs)
		}
		if tt.title != maintained {
			continue
		}
		id := evidence.VM{Cluster: "hv-cl1", Name: "SQL01"}
		h := overview.Find(w.State, id, now).Summarize(w.State, id, nil, now).Headline
		if h.Title != "SQL01 is in maintenance" || h.NeedsOperator || len(o.Causes) > 0 && o.Causes[0].NeedsOperator {
			t.Errorf("%s: the VM's headline is %+v, and the faults are %+v", name, h, o.Causes)
		}
	}
}
