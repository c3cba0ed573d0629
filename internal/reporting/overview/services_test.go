package overview_test

import (
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

const agent, web = "SQLSERVERAGENT", "W3SVC"

var sql01 = evidence.VM{Cluster: "hv-cl1", Name: "SQL01"}

// serving is the healthy world with two services in SQL01.
func serving() fixture {
	w := healthy()
	w.Config.VirtualMachine("hv-cl1", "SQL01").Services = []*config.Service{{Name: agent}, {Name: web, Check: "https://sql01/"}}
	w.checked(agent, 0, evidence.Login{Up: true})
	w.checked(web, 0, evidence.Login{Up: true})
	return w
}

// checked sets the newest check of a service in SQL01, which last worked some time ago.
func (f fixture) checked(service string, worked time.Duration, l evidence.Login) {
	known, _ := f.VMs.Get(sql01)
	known.Answers = maps.Clone(known.Answers)
	known.Answers[service] = incident.Answer{Login: loginAt(now, l), Up: now.Add(-worked)}
	f.VMs = f.VMs.With(sql01, known)
}

func TestServices(t *testing.T) {
	t.Parallel()
	stopped, silent := evidence.Login{Reason: dial.NotRunning}, evidence.Login{Reason: dial.QueryTimeout}
	sqlDown := func(f fixture, d time.Duration) {
		f.answers("SQL01", func(a *incident.Answer) {
			a.Login, a.Up = loginAt(now, evidence.Login{Reason: dial.Refused}), now.Add(-d)
		})
	}
	latched := func(i *incident.Incident) { i.Latches, i.ClosedAt = true, now.Add(-time.Minute) }
	for name, test := range map[string]struct {
		change func(fixture)
		// title and needs are those of the headline. The states are those of the VM, SQL Server, its Agent and the web server.
		title, states string
		needs         bool
	}{
		"all is well": {func(fixture) {}, "All 5 SQL Servers and both services are healthy", "healthy healthy healthy healthy", false},
		"no recent answer": {
			func(f fixture) { f.checked(web, 70*time.Second, evidence.Login{Up: true}) },
			"Unknown whether W3SVC on SQL01 works", "unknown healthy healthy unknown", false,
		},
		"crashed a moment ago": {
			func(f fixture) { f.checked(agent, 10*time.Second, stopped) }, "SQLSERVERAGENT on SQL01 is down", "down healthy down healthy", false,
		},
		"hangs, and no alert arrives": {
			func(f fixture) { f.checked(web, 3*time.Minute, silent) }, "W3SVC on SQL01 is down", "down healthy healthy down", true,
		},
		"a restart needs approval": {
			func(f fixture) {
				f.breaks("SQL01", web, evidence.WindowsServiceHang, incident.Proposed, offered(remedy.RestartService, ""))
			},
			"W3SVC on SQL01 needs your approval", "needs_approval healthy healthy needs_approval", true,
		},
		"a restart has failed": {
			func(f fixture) { f.breaks("SQL01", web, evidence.WindowsService, incident.Healed, latched) },
			"Automatic recovery of W3SVC on SQL01 is off", "degraded healthy healthy healthy", true,
		},
		"that does not hide the recovery of SQL Server": {
			func(f fixture) {
				f.breaks("SQL01", web, evidence.WindowsService, incident.Healed, latched)
				f.breaks("SQL01", "MSSQLSERVER", evidence.Service, incident.Acting, acting(remedy.RestartService))
			},
			"Hypervigil is recovering SQL01", "acting acting healthy healthy", false,
		},
		"nor does the recovery of a service hide SQL Server": {
			func(f fixture) {
				f.breaks("SQL01", web, evidence.WindowsService, incident.Acting, acting(remedy.RestartService))
				sqlDown(f, 10*time.Second)
			},
			"SQL Server on SQL01 is down", "down down healthy acting", false,
		},
		"one that works again does not hide another": {
			func(f fixture) {
				f.breaks("SQL01", web, evidence.WindowsService, incident.Verifying, func(i *incident.Incident) { i.HealthyAt, i.Healthy = now, 1 })
				f.checked(agent, 10*time.Second, stopped)
			},
			"SQLSERVERAGENT on SQL01 is down", "down healthy down healthy", false,
		},
		"the Agent waits for its SQL Server": {
			func(f fixture) {
				f.breaks("SQL01", "MSSQLSERVER", evidence.Service, incident.Acting, acting(remedy.RestartService))
				f.checked(agent, 3*time.Minute, stopped)
			},
			"Hypervigil is recovering SQL01", "acting acting acting healthy", false,
		},
	} {
		w := serving()
		test.change(w)
		o := overview.Of(w.State, now)
		vm := o.VM(sql01)
		states := strings.Join([]string{string(vm.State), string(vm.SQLServers[0].State), string(vm.Services[0].State), string(vm.Services[1].State)}, " ")
		if h := o.Headline; h.Title != test.title || h.NeedsOperator != test.needs || states != test.states {
			t.Errorf("%s: %q, needs you: %t, states: %s\nwant %q, %t, %s", name, h.Title, h.NeedsOperator, states, test.title, test.needs, test.states)
		}
		if well := strings.HasSuffix(states, "healthy healthy healthy"); o.AllHealthy() != well {
			t.Errorf("%s: Proven() = %t", name, o.AllHealthy())
		}
		for _, c := range o.Causes {
			if a := c.Affected[0]; a.Service != "" && (a.Instance != "" || strings.Contains(c.Title+c.Text, "SQL Server")) {
				t.Errorf("%s: a service is called a SQL Server: %+v", name, c)
			}
		}
	}
}

// TestTheIncidentOfAServiceDoesNotSpeakForSQLServer: the alert that pages for SQL Server stays in the headline.
func TestTheIncidentOfAServiceDoesNotSpeakForSQLServer(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		alert overview.Alert
		want  string
	}{
		{overview.Alert{VM: sql01, Name: "SQLServerUnreachable", Severity: "critical", Summary: "SQL01 is down."}, "SQL01 is down"},
		{overview.Alert{VM: sql01, Service: web, Name: "WindowsServiceUnreachable", Severity: "critical"}, "Hypervigil is recovering W3SVC on SQL01"},
	} {
		w := serving()
		w.breaks("SQL01", web, evidence.WindowsService, incident.Acting, acting(remedy.RestartService))
		o := overview.Of(w.State, now)
		if o.Add(overview.Alerts{At: now, Firing: []overview.Alert{test.alert}}); o.Headline.Title != test.want {
			t.Errorf("with %s: %q, want %q", test.alert.Name, o.Headline.Title, test.want)
		}
	}
}

func TestASiteWithoutSQLServer(t *testing.T) {
	t.Parallel()
	w := serving()
	for _, vm := range w.Config.Clusters[0].VirtualMachines {
		vm.SQLServers = nil
	}
	if h := overview.Of(w.State, now).Headline; h.State != overview.Healthy || h.Title != "Both services are healthy" {
		t.Errorf("headline = %+v", h)
	}
	w.Config.VirtualMachine("hv-cl1", "SQL01").Services = nil
	if h := overview.Of(w.State, now).Headline; h.State != overview.Unknown {
		t.Errorf("with nothing to watch, headline = %+v", h)
	}
}
