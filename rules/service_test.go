package rules

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
)

// ofServices are the alerts about other Windows services.
var ofServices = []string{
	"WindowsServiceDown", "WindowsServiceHung", "WindowsServiceStopped", "WindowsServiceUnreachable", "HypervigilServiceUnknown",
	"HypervigilServiceLatched",
}

// besideServices are the alerts that no service may raise, and those that explain a service's fault.
var besideServices = []string{
	"SQLServerDown", "SQLServerHung", "SQLServerUnreachable", "SQLServerStillDown", "SQLServerVMPaused", "SQLServerGuestRestarting",
	"SQLServerAgentStopped", "HypervigilTargetsMissing", "ClusterNodeDown",
}

// serves adds a service. state is its state, "silent" for a guest that does not answer, or lost. "stopped" is deliberate, unless
// another cause follows. check is nil if it has none.
func (f *fakeCluster) serves(vm, name string, state, check at) *fakeCluster {
	of := []string{"cluster", "hv-cl1", "vm", vm}
	labels := slices.Clip(append(slices.Clone(of), "service", name))
	agentOf := map[string]string{"SQLSERVERAGENT": "MSSQLSERVER"}[name]
	f.asked = append(f.asked, target{"service_state", "hv-cl1/" + vm, of, ServiceInterval, nil, func(t time.Duration) scrape {
		s := scrape{series("hyperv_guest_windows_service_info", append(labels, "agent_of", agentOf)...): 1}
		switch state(t) {
		case lost:
			return nil
		case "silent":
			s[series("probe_failure_reason", append(of, "collector", "state", "reason", string(dial.TCPTimeout))...)] = 1
		default:
			is, cause, _ := strings.Cut(state(t), " ")
			s.states("hyperv_guest_windows_service_state", "state", []string{"running", "crashed", "stopped", "pending", "missing"}, is, labels...)
			if is == "stopped" && cause != "unreported" {
				s[series("hyperv_guest_windows_service_stop_cause", append(labels, "cause", cmp.Or(cause, "deliberate"))...)] = 1
			}
		}
		return s
	}})
	if check != nil {
		f.asked = append(f.asked, target{"service_check", "hv-cl1/" + vm, of, ServiceInterval, nil, func(t time.Duration) scrape {
			if check(t) == lost {
				return nil
			}
			s := scrape{}
			s.states("hyperv_guest_windows_service_check_state", "state", []string{"ok", "no_answer", "server_error", "wrong_answer", "timeout"}, check(t), labels...)
			return s
		}})
	}
	return f
}

// serviceScenarios are the stories of a web server in WEB01, which has no SQL Server, and of the Agent in SQL02. They are evaluated as
// often as services are probed.
func serviceScenarios() []scenario {
	const (
		step   = ServiceInterval
		fault  = time.Minute
		soon   = fault + 20*time.Second
		over   = fault + 3*time.Minute
		end    = over + 90*time.Second
		late   = fault + 8*time.Minute
		waits  = 30 * time.Second                     // of WindowsServiceUnreachable, unless the receiver calls
		slow   = fault + 2*time.Minute + step + waits // when a recovery has taken too long
		broken = fault + 95*time.Second + waits       // when more than 80 % of two minutes are bad
		hangs  = fault + 2*step                       // when the last good check has left the window
	)
	web := []string{"cluster", "hv-cl1", "vm", "WEB01", "service", "W3SVC"}
	agent := []string{"cluster", "hv-cl1", "vm", "SQL02", "service", "SQLSERVERAGENT"}
	beside := []string{"cluster", "hv-cl1", "vm", "SQL02", "service", "W3SVC"}
	running, ok := always("running"), always("ok")
	state := func(s string, until time.Duration) at { return during(fault, until, s, "running") }
	check := func(s string, until time.Duration) at { return during(fault, until, s, "ok") }
	exists := func(from, until time.Duration, v float64) func(time.Duration) float64 {
		return between(from, until, v, math.NaN())
	}
	// site has a healthy exporter, and a receiver that reports this.
	site := func(reports own) *fakeCluster {
		o := own{"hypervigil_receiver_dead_man_engaged{}": is(0)}
		maps.Copy(o, reports)
		return quiet().programs(own{}.scrape, o.scrape)
	}
	needs := func(how string, of []string) own {
		return own{series("hypervigil_service_incidents_for_person", append(slices.Clone(of), "state", how)...): exists(fault+15*time.Second, over, 1)}
	}
	recovery := func(name, class string, of []string, from, until time.Duration) alert {
		a := notice(name, "critical", from, until, append(slices.Clone(of), "fault", class)...)
		a.labels["hypervigil"] = "act"
		return a
	}
	down := func(of []string, until time.Duration) alert {
		return recovery("WindowsServiceDown", "windows_service", of, fault, until)
	}
	hung := recovery("WindowsServiceHung", "windows_service_hang", web, hangs, over+Keep(step))
	page := func(reason string, from, until time.Duration) alert {
		return notice("WindowsServiceUnreachable", "critical", from, until, web...).valued(reason)
	}
	sql := func(name, class string, from, until time.Duration) alert {
		a := acts(name, class, "critical", "MSSQLSERVER", from, until)
		a.labels["vm"] = "SQL02"
		return a
	}
	sqlPage := func(from time.Duration) alert {
		return notice("SQLServerUnreachable", "critical", from, over, "cluster", "hv-cl1", "vm", "SQL02", "sql_instance", "MSSQLSERVER")
	}
	sqlFails := func(f *fakeCluster, why dial.Reason) *fakeCluster {
		f.sql["SQL02/MSSQLSERVER"] = during(fault, over, string(why), "")
		return f
	}
	// foreign is an alert of the site's own rules. It has a fault of SQL Server's, which must not count as one. It is pending from the
	// fault on.
	foreign := func(f *fakeCluster, fires, until time.Duration) *fakeCluster {
		labels := append(slices.Clone(web), "alertname", "ShopIsDown", "hypervigil", "act", "fault", "service")
		f.asked = append(f.asked, target{"rules", "site", nil, step, nil, own{
			series("ALERTS", append(slices.Clone(labels), "alertstate", "firing")...): exists(fires, until, 1),
			series("ALERTS_FOR_STATE", labels...):                                     exists(fault, until, fault.Seconds()),
		}.scrape})
		return f
	}
	// onHV1 has the host and the cluster report WEB01.
	onHV1 := func(f *fakeCluster, vm, node, group at) *fakeCluster {
		f.hosts, f.vms, f.cluster = map[string]at{"HV1": always("")}, map[string]at{"HV1/WEB01": vm}, always("")
		f.nodes, f.owners, f.groups = map[string]at{"HV1": node}, map[string]at{"WEB01": always("HV1")}, map[string]at{"WEB01": group}
		return f
	}
	well, up, online := always("running ok"), always("up"), always("online")
	ignored := func(until time.Duration) own {
		return own{`hypervigil_alerts_ignored_total{reason="unknown_service"}`: func(t time.Duration) float64 {
			return float64(min(t, until) / time.Minute)
		}}
	}
	unknown := notice("HypervigilServiceUnknown", "critical", fault+3*time.Minute, over+165*time.Second, "instance", receiverAt).inRange()
	updates := own{series("hypervigil_guest_in_transition", "cluster", "hv-cl1", "vm", "WEB01", "reason", "servicing"): is(1)}
	// sqlStopped has an operator stop the SQL Server of SQL02 for good.
	sqlStopped := func(f *fakeCluster) *fakeCluster {
		f.sql["SQL02/MSSQLSERVER"] = during(fault, time.Hour, string(dial.Refused), "")
		of := []string{"cluster", "hv-cl1", "vm", "SQL02", "sql_instance", "MSSQLSERVER", "service", "MSSQLSERVER"}
		engine := slices.Clip(append(slices.Clone(of), "role", "engine"))
		f.asked = append(f.asked, target{"guest", "hv-cl1/SQL02", nil, step, nil, own{
			series("hyperv_guest_service_state", append(engine, "state", "stopped")...):         between(fault, time.Hour, 1, 0),
			series("hyperv_guest_service_start_mode", append(engine, "mode", "auto")...):        is(1),
			series("hyperv_guest_service_stop_cause", append(engine, "cause", "deliberate")...): exists(fault, time.Hour, 1),
			series("hyperv_guest_service_exit_code", engine...):                                 is(0),
		}.scrape})
		return f
	}
	all := []scenario{
		{name: "a healthy service", cluster: site(nil).serves("WEB01", "W3SVC", running, ok)},
		{name: "a site without any SQL Server", cluster: with(site(nil), func(f *fakeCluster) { f.sql = nil }).serves("WEB01", "W3SVC", running, ok)},
		{
			name:    "a crash that is repaired pages nobody",
			cluster: site(nil).serves("WEB01", "W3SVC", state("crashed", soon), nil),
			fires:   []alert{down(web, soon)},
		},
		{
			name:    "a stop without evidence that it was wanted pages",
			cluster: site(nil).serves("WEB01", "W3SVC", state("stopped unknown", over), nil),
			fires:   []alert{down(web, over), page("1", slow, over)},
		},
		{
			name:    "nobody is told while the evidence is being read",
			cluster: site(nil).serves("WEB01", "W3SVC", state("stopped pending", over), nil),
			fires:   []alert{down(web, over)},
		},
		{name: "a restart by an operator is no crash", cluster: site(nil).serves("WEB01", "W3SVC", state("pending", soon), nil)},
		{
			name: "a start that hangs is the same fault, and a lost scrape does not end it",
			cluster: site(nil).serves("WEB01", "W3SVC", func(t time.Duration) string {
				return during(soon, soon+step, lost, during(fault, soon, "crashed", state("pending", over)(t))(t))(t)
			}, nil),
			fires: []alert{down(web, over), page("1", slow, over)},
		},
		{
			name:    "a crash that Hypervigil leaves alone",
			cluster: site(needs("unattended", web)).serves("WEB01", "W3SVC", state("crashed", over), nil),
			fires:   []alert{down(web, over), page("1", fault+15*time.Second, over)},
		},
		{
			name: "nobody is paged for a crash that an operator works on",
			cluster: site(with2(needs("proposed", web), own{
				series("hypervigil_service_incident_attended_timestamp_seconds", web...): exists(fault+15*time.Second, over, fault.Seconds()),
			})).serves("WEB01", "W3SVC", state("crashed", over), nil),
			fires: []alert{down(web, over)},
		},
		{
			name:    "a crash while no receiver works",
			cluster: site(own{"hypervigil_receiver_dead_man_engaged{}": is(1)}).serves("WEB01", "W3SVC", state("crashed", over), nil),
			fires:   []alert{down(web, over), page("1", fault+waits, over).while(withoutAlerts)},
		},
		{
			name:    "a clean stop is a warning",
			cluster: site(nil).serves("WEB01", "W3SVC", state("stopped", over), check("timeout", over)),
			fires:   []alert{down(web, over), notice("WindowsServiceStopped", "warning", fault+time.Minute, over, web...)},
		},
		{
			name:    "a clean stop pages nobody with an exporter that reports no cause",
			cluster: site(nil).serves("WEB01", "W3SVC", state("stopped unreported", over), check("timeout", over)),
			fires:   []alert{down(web, over), notice("WindowsServiceStopped", "warning", fault+time.Minute, over, web...)},
		},
		{
			name: "a slow start after a long stop pages nobody",
			cluster: site(nil).serves("WEB01", "W3SVC", func(t time.Duration) string {
				return during(over, over+time.Minute, "pending", state("stopped", over)(t))(t)
			}, nil),
			fires: []alert{down(web, over+time.Minute), notice("WindowsServiceStopped", "warning", fault+time.Minute, over, web...)},
		},
		{
			name:    "a crash with exit code 0, which only the receiver recognises",
			cluster: site(needs("unattended", web)).serves("WEB01", "W3SVC", state("stopped", over), nil),
			fires:   []alert{down(web, over), page("1", fault+15*time.Second, over)},
		},
		{
			name:    "a short stop is none",
			cluster: site(needs("unattended", agent)).serves("WEB01", "W3SVC", state("stopped", soon), check("timeout", over)),
			watch:   []string{"WindowsServiceStopped"},
		},
		{
			name: "a service that Windows has not started yet",
			cluster: with(onHV1(site(nil), well, up, online), func(f *fakeCluster) { f.restarts("WEB01", fault) }).
				serves("WEB01", "W3SVC", state("stopped", over), check("timeout", over)),
		},
		{
			name: "a hang in changing ways",
			cluster: site(nil).serves("WEB01", "W3SVC", running, func(t time.Duration) string {
				return check([]string{"no_answer", "server_error", "timeout"}[t/step%3], over)(t)
			}),
			fires: []alert{hung, page("1", slow+hangs-fault, over+Keep(step))},
		},
		{name: "two slow answers are no hang", cluster: site(nil).serves("WEB01", "W3SVC", running, check("no_answer", hangs))},
		{
			name:    "a check that fails otherwise",
			cluster: site(nil).serves("WEB01", "W3SVC", running, check("wrong_answer", over)),
			fires:   []alert{page("2", broken, over)},
		},
		{
			name:    "a service that is not installed",
			cluster: site(nil).serves("WEB01", "W3SVC", state("missing", over), nil),
			fires:   []alert{page("2", broken, over)},
		},
		{
			name: "automatic recovery is off", end: 8 * time.Minute,
			cluster: site(own{series("hypervigil_service_latched", web...): between(fault, 7*time.Minute, 1, 0)}).
				serves("WEB01", "W3SVC", running, ok),
			fires: []alert{notice("HypervigilServiceLatched", "warning", fault+5*time.Minute, 7*time.Minute, web...)},
		},
		{
			name: "a crash still pages then",
			cluster: site(with2(needs("unattended", web), own{series("hypervigil_service_latched", web...): between(step, 7*time.Minute, 1, 0)})).
				serves("WEB01", "W3SVC", state("crashed", over), nil),
			fires: []alert{
				down(web, over), page("1", fault+15*time.Second, over),
				notice("HypervigilServiceLatched", "warning", step+5*time.Minute, 0, web...),
			},
		},
		{
			name: "it is allowed again soon", end: 8 * time.Minute,
			cluster: site(own{series("hypervigil_service_latched", web...): between(fault, over, 1, 0)}).serves("WEB01", "W3SVC", running, ok),
		},

		// The VM, its host, and SQL Server.
		{
			name: "a paused VM without SQL Server pages for its service",
			cluster: onHV1(site(nil), during(fault, over, "paused absent", "running ok"), up, online).
				serves("WEB01", "W3SVC", state("silent", over), nil),
			fires: []alert{page("2", broken, over)},
		},
		{name: "only WinRM does not answer", cluster: site(nil).serves("WEB01", "W3SVC", state("silent", over), ok)},
		{
			name: "a VM that was taken offline",
			cluster: onHV1(site(nil), well, up, during(fault, over, "offline", "online")).
				serves("WEB01", "W3SVC", state("silent", over), check("timeout", over)),
			fires: []alert{notice("WindowsServiceStopped", "warning", fault+time.Minute, over, web...)},
		},
		{
			name: "a host that is down has its own alert",
			cluster: onHV1(site(nil), well, during(fault, over, "down", "up"), online).
				serves("WEB01", "W3SVC", state("silent", over), check("timeout", over)),
			fires: []alert{notice("ClusterNodeDown", "warning", fault+2*time.Minute, over, "cluster", "hv-cl1", "node", "HV1")},
		},
		{
			name: "but not if the VM stays there", end: late + time.Minute,
			cluster: onHV1(site(nil), well, during(fault, late, "down", "up"), online).serves("WEB01", "W3SVC", state("silent", late), nil),
			fires: []alert{
				notice("ClusterNodeDown", "warning", fault+2*time.Minute, late, "cluster", "hv-cl1", "node", "HV1"),
				page("2", broken+5*time.Minute, late),
			},
		},
		{
			name: "another host explains no VM that has failed",
			cluster: with(onHV1(site(nil), well, up, during(fault, over, "failed", "online")), func(f *fakeCluster) { f.nodes["HV2"] = always("down") }).
				serves("WEB01", "W3SVC", state("silent", over), nil),
			fires: []alert{notice("ClusterNodeDown", "warning", 2*time.Minute, 0, "cluster", "hv-cl1", "node", "HV2"), page("2", broken, over)},
		},
		{name: "a guest that installs updates gets time", cluster: site(updates).serves("WEB01", "W3SVC", state("silent", over), nil)},
		{name: "also with a check", cluster: site(updates).serves("WEB01", "W3SVC", state("silent", over), check("timeout", over))},
		{
			name:    "but not while it answers",
			cluster: site(updates).serves("WEB01", "W3SVC", running, check("wrong_answer", over)),
			fires:   []alert{page("2", broken, over)},
		},
		{
			name:    "a web server that waits for a SQL Server in another VM",
			cluster: sqlFails(site(needs("unattended", web)), dial.LoginTimeout).serves("WEB01", "W3SVC", running, check("no_answer", over)),
			fires:   []alert{hung, sql("SQLServerHung", "hang", hangs, over+Keep(step)), sqlPage(hangs + 2*time.Minute + step)},
		},
		{
			name:    "a SQL Server in another VM explains no crash",
			cluster: sqlFails(site(needs("unattended", web)), dial.Refused).serves("WEB01", "W3SVC", state("crashed", over), nil),
			fires:   []alert{down(web, over), page("1", fault+15*time.Second, over), sql("SQLServerDown", "service", fault, over), sqlPage(slow - waits)},
		},
		{
			name:    "an Agent that crashed with its SQL Server",
			cluster: sqlFails(site(needs("unattended", agent)), dial.Refused).serves("SQL02", "SQLSERVERAGENT", state("crashed", over), nil),
			fires:   []alert{down(agent, over), sql("SQLServerDown", "service", fault, over), sqlPage(slow - waits)},
		},
		{
			name:    "an Agent that stopped with its SQL Server",
			cluster: sqlFails(site(nil), dial.Refused).serves("SQL02", "SQLSERVERAGENT", state("stopped", over+20*time.Second), nil),
			fires:   []alert{sql("SQLServerDown", "service", fault, over), sqlPage(slow - waits)},
		},
		{
			name:    "an Agent that was stopped with its SQL Server",
			cluster: sqlStopped(site(nil)).serves("SQL02", "SQLSERVERAGENT", state("stopped", over), nil),
			watch:   ofServices,
		},
		{
			// The stop is not exactly a minute after that of SQL Server, which a range of Prometheus 2.42 would still include.
			name:    "a SQL Server that was stopped on purpose hides no other service",
			cluster: sqlStopped(site(nil)).serves("SQL02", "W3SVC", during(2*fault+3*step, end, "stopped", "running"), nil),
			watch:   ofServices, end: end + step,
			fires: []alert{
				recovery("WindowsServiceDown", "windows_service", beside, 2*fault+3*step, end),
				notice("WindowsServiceStopped", "warning", 2*fault+3*step+time.Minute, end, beside...),
			},
		},

		// Alerts of others.
		{
			name:    "an alert of the site that was pending for long",
			cluster: foreign(site(nil), over, over+time.Minute).serves("WEB01", "W3SVC", running, ok),
		},
		{name: "an alert of the site that ends soon", cluster: foreign(site(nil), fault, soon).serves("WEB01", "W3SVC", running, ok)},
		{
			name:    "one that goes on",
			cluster: foreign(site(nil), fault, over).serves("WEB01", "W3SVC", running, ok),
			fires:   []alert{page("1", slow, over)},
		},
		{
			name:    "one about an unknown service pages once",
			cluster: foreign(site(ignored(over)), fault, over), end: 8 * time.Minute,
			fires: []alert{page("1", slow, over)},
		},
		{
			name: "the same from another Prometheus", cluster: site(ignored(over)), end: 8 * time.Minute,
			fires: []alert{unknown},
		},
		{name: "a short one about a service that the exporter spells differently", cluster: foreign(site(nil), fault, over-time.Minute)},
		{name: "it was delivered once", cluster: site(ignored(fault)), end: 8 * time.Minute},
	}
	for n, s := range all {
		all[n].end = max(s.end, end)
		if s.watch == nil {
			all[n].watch = slices.Concat(ofServices, besideServices)
		}
	}
	return all
}

// TestServices uses the rules of the standard speed, because services are probed equally often at both.
func TestServices(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	timing, err := Standard.Timing()
	if err != nil {
		t.Fatal(err)
	}
	timing.Evaluation = ServiceInterval
	for _, r := range releases() {
		t.Run(r.name, func(t *testing.T) {
			t.Parallel()
			play(t, r, only(t, Standard, slices.Concat(ofServices, besideServices)), timing, serviceScenarios())
		})
	}
}
