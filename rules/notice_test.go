package rules

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
)

// The alerts for operators. Every story checks all of them, so that one that fires wrongly is noticed.
var notices = []string{
	"SQLServerUnreachable", "SQLServerFaultUnknown", "HypervigilModuleMissing", "HypervigilStandbyDown", "SQLServerGuestRestarting", "HypervigilCollectorBlind", "HypervigilCredentialRefused",
	"HypervigilCertificateRefused", "HypervigilWrongMachine", "HypervigilCertificateExpires", "HypervigilClusterBlind", "HypervigilTargetsMissing", "HypervigilProbesLost",
	"HypervigilExporterDown", "HypervigilOverloaded", "HypervigilStuck",
	"HypervigilReceiverDown", "HypervigilNoLeader", "HypervigilReceiverNotReady", "HypervigilRescueNotReady", "HypervigilConfigReloadFailed", "HypervigilNotificationsMissing",
	"HypervigilNotificationsRefused", "HypervigilLedgerNotWritten", "HypervigilLedgerLossUnnoticed", "HypervigilIncidentEscalated", "HypervigilIncidentProposed", "SQLServerStillDown",
	"HypervigilVMLatched", "HypervigilStormBrake", "HypervigilRulesLate", "HypervigilRulesFailed", "HypervigilNotificationsDropped", "Watchdog",
}

// The programs' own scrape jobs, and the addresses that their series carry as instance.
const (
	exporterJob, exporterAt = "hypervigil_exporter", "127.0.0.1:9877"
	receiverJob, receiverAt = "hypervigil_receiver", "127.0.0.1:9878"
)

// notice is an alert for operators.
func notice(name, severity string, from, until time.Duration, labels ...string) alert {
	a := alert{name: name, from: from, until: until, labels: map[string]string{"alertname": name, "severity": severity, "hypervigil": "tell"}}
	for i := 0; i < len(labels); i += 2 {
		a.labels[labels[i]] = labels[i+1]
	}
	return a
}

// inRange is the alert that ends when the last sample leaves a range.
func (a alert) inRange() alert {
	a.ranged = true
	return a
}

// inFive is the alert that begins when enough samples of five minutes are of one kind.
func (a alert) inFive() alert {
	a.late = true
	return a
}

// watchdog fires from the first evaluation on, for ever.
func watchdog() alert {
	a := notice("Watchdog", "none", 0, 0)
	a.labels["hypervigil"] = "watchdog"
	return a
}

// underBothNames adds each warning that has an earlier name under its new name.
func underBothNames(fires []alert) []alert {
	for _, a := range slices.Clone(fires) {
		for _, n := range OldNames() {
			if n.Old == a.name && a.labels["severity"] == "warning" {
				a.name, a.labels = n.New, maps.Clone(a.labels)
				a.labels["alertname"] = n.New
				fires = append(fires, a)
			}
		}
	}
	return fires
}

// own are the metrics of our own programs that the rules read, by series; the value is a function of time, NaN while
// there is no such series.
type own map[string]func(t time.Duration) float64

func (o own) scrape(t time.Duration) scrape {
	s := scrape{}
	for name, value := range o {
		if v := value(t); !math.IsNaN(v) {
			s[name] = v
		}
	}
	return s
}

func is(v float64) func(time.Duration) float64 { return func(time.Duration) float64 { return v } }

// between is v from begin until end, and usual before and after.
func between(begin, end time.Duration, v, usual float64) func(time.Duration) float64 {
	return func(t time.Duration) float64 {
		if t >= begin && t < end {
			return v
		}
		return usual
	}
}

// receiver is a healthy receiver: it gets a notification at every scrape and has nothing to do.
func receiver(change own) own {
	o := own{
		"hypervigil_receiver_ready{}":                                          is(1),
		`hypervigil_receiver_leader{ledger="file"}`:                            is(1),
		"hypervigil_receiver_dead_man_engaged{}":                               is(0),
		"hypervigil_receiver_config_last_reload_successful{}":                  is(1),
		"hypervigil_receiver_last_notification_timestamp_seconds{}":            time.Duration.Seconds,
		`hypervigil_receiver_notifications_total{result="accepted"}`:           time.Duration.Seconds,
		`hypervigil_receiver_notifications_total{result="duplicate"}`:          time.Duration.Seconds,
		`hypervigil_receiver_notifications_total{result="unauthorized"}`:       is(7),
		`hypervigil_receiver_notifications_total{result="unavailable"}`:        is(7),
		"hypervigil_receiver_ledger_errors_total{}":                            is(7),
		"hypervigil_receiver_ledger_head_errors_total{}":                       is(7),
		`hypervigil_vm_latched{cluster="hv-cl1",vm="SQL01"}`:                   is(0),
		`hypervigil_storm_brake_timestamp_seconds{cluster="hv-cl1"}`:           is(0),
		`hypervigil_storm_brake_timestamp_seconds{cluster="hv-cl2"}`:           is(0),
		`hypervigil_guard_refused_total{guard="G17",outcome="hold",reason=""}`: is(1),
	}
	maps.Copy(o, change)
	return o
}

// programs adds our own programs to a world.
func (f *fakeCluster) programs(exporter, receiver func(t time.Duration) scrape) *fakeCluster {
	f.own = map[string]func(time.Duration) scrape{
		exporterJob + " " + exporterAt: exporter,
		receiverJob + " " + receiverAt: receiver,
	}
	return f
}

// exporter is a healthy exporter.
func exporter(change own) own {
	o := own{
		"hypervigil_exporter_config_last_reload_successful{}":                            is(1),
		`hypervigil_exporter_probes_total{module="mssql_availability",result="success"}`: is(1),
		`hypervigil_exporter_probes_total{module="application",result="success"}`:        is(1),
	}
	maps.Copy(o, change)
	return o
}

// gone is a program that cannot be scraped from begin until end.
func gone(o own, begin, end time.Duration) func(time.Duration) scrape {
	return func(t time.Duration) scrape {
		if t >= begin && t < end {
			return nil
		}
		return o.scrape(t)
	}
}

// quiet is a world of our own programs and one healthy SQL Server: enough for alerts about the programs themselves.
func quiet() *fakeCluster {
	return &fakeCluster{sql: map[string]at{"SQL02/MSSQLSERVER": always("")}}
}

// noticeScenarios are the stories of the alerts for operators.
func noticeScenarios(timing Timing) []scenario {
	var (
		fault    = faultAt(timing)
		repaired = func(d time.Duration) time.Duration { return fault + d }
		well     = exporter(nil)
	)
	story := func(name string, f *fakeCluster, end time.Duration, fires ...alert) scenario {
		if f.own == nil {
			f.programs(well.scrape, receiver(nil).scrape)
		}
		return scenario{name: name, cluster: f, end: end, fires: append(underBothNames(fires), watchdog()), watch: notices}
	}
	// said is a story of the receiver's own metrics, from the fault until repaired.
	reported := func(name string, duration, end time.Duration, change own, fires ...alert) scenario {
		return story(name, quiet().programs(well.scrape, receiver(change).scrape), repaired(duration)+end, fires...)
	}
	const minute = time.Minute
	unreachable := func(from, until time.Duration) alert {
		return notice("SQLServerUnreachable", "warning", from, until, "cluster", "hv-cl1", "vm", "SQL01", "sql_instance", "PAYROLL")
	}
	unchecked := func(from, until time.Duration) alert {
		return unreachable(from, until).finding("probe_failure_reason", "collector", "availability")
	}
	blind := func(collector, job string, from, until time.Duration, labels ...string) alert {
		return notice("HypervigilCollectorBlind", "warning", from, until, append([]string{"cluster", "hv-cl1", "collector", collector, "job", job}, labels...)...)
	}
	reloadFailed := func(job, instance string, from, until time.Duration) alert {
		return notice("HypervigilConfigReloadFailed", "warning", from, until, "job", job, "instance", instance)
	}
	// risen is a counter that rises once, at the fault.
	risen := func(to float64) func(time.Duration) float64 { return between(fault, fault+time.Hour, 7+to, 7) }
	// rising is a counter that rises at each scrape from the fault on for so long, and is seen to rise until risingUntil.
	rising := func(duration time.Duration) func(time.Duration) float64 {
		return func(t time.Duration) float64 {
			return 7 + max(0, min(t, repaired(duration)-timing.Self)-fault+timing.Self).Seconds()
		}
	}
	risingUntil := func(duration time.Duration) time.Duration { return repaired(duration) - 2*timing.Self + 5*minute }
	// ends has a certificate that has less than 14 days from the fault on, until it is replaced.
	ends := func(replaced time.Duration) *fakeCluster {
		return with(healthy(), func(f *fakeCluster) {
			f.expiry = map[string]at{
				"SQL01/PAYROLL": func(t time.Duration) string {
					if t >= repaired(replaced) {
						return fmt.Sprint((1000 * 24 * time.Hour).Seconds())
					}
					return fmt.Sprint((14*24*time.Hour + fault - timing.TellEvaluation).Seconds()) // 14 days and nothing less at the fault
				},
				"SQL01/MSSQLSERVER": always(fmt.Sprint((14*24*time.Hour + time.Hour).Seconds())),
			}
		})
	}
	// Its text is another one at each evaluation.
	var ending []alert
	for t := repaired(5 * minute); t < repaired(7*minute); t += timing.TellEvaluation {
		ending = append(ending, notice("HypervigilCertificateExpires", "warning", t, t+timing.TellEvaluation, "cluster", "hv-cl1", "vm", "SQL01", "sql_instance", "PAYROLL").valued(left(14*24*time.Hour+fault-timing.TellEvaluation-t)))
	}
	// losing is a target of which every scrape is lost for three minutes, and unanswered the alert about it.
	losing := func(t time.Duration) scrape {
		if t >= fault && t < repaired(3*minute) {
			return nil
		}
		return scrape{}
	}
	unanswered := func(labels ...string) alert {
		return notice("HypervigilProbesLost", "critical", fault+2*minute, repaired(3*minute), labels...)
	}
	// refusing is an exporter that was asked so often for the targets of a module that it does not have.
	refusing := func(often func(time.Duration) float64) *fakeCluster {
		refused := own{`hypervigil_exporter_http_requests_total{code="400",handler="/sd"}`: often}
		return quiet().programs(exporter(refused).scrape, receiver(nil).scrape)
	}
	// undiscovered has no target that is a SQL Server, as long as that lasts.
	undiscovered := func(duration time.Duration) *fakeCluster {
		return with(quiet(), func(f *fakeCluster) {
			f.forgotten = func(t time.Duration) bool { return t >= fault && t < repaired(duration) }
		})
	}
	// notified has a receiver to which nothing came for so long.
	notified := func(after time.Duration) own {
		return own{"hypervigil_receiver_last_notification_timestamp_seconds{}": func(t time.Duration) float64 {
			if t >= fault && t < repaired(after) {
				return fault.Seconds()
			}
			return t.Seconds()
		}}
	}
	// leads shows whether a receiver with etcd leads, and several has a second receiver.
	const leads = `hypervigil_receiver_leader{ledger="etcd"}`
	several := func(first, second func(time.Duration) scrape) *fakeCluster {
		w := quiet().programs(well.scrape, first)
		w.own[receiverJob+" 127.0.0.2:9878"] = second
		return w
	}
	waits := func(vm, instance, state string) string {
		return series("hypervigil_incidents_for_person", "cluster", "hv-cl1", "vm", vm, "sql_instance", instance, "state", state)
	}
	attended := func(instance string) string {
		return series("hypervigil_incident_attended_timestamp_seconds", "cluster", "hv-cl1", "vm", "SQL01", "sql_instance", instance)
	}
	escalated := func(vm, instance string, from, until time.Duration) alert {
		return notice("HypervigilIncidentEscalated", "critical", from, until, "cluster", "hv-cl1", "vm", vm, "sql_instance", instance)
	}
	proposed := func(from, until time.Duration) alert {
		return notice("HypervigilIncidentProposed", "warning", from, until, "cluster", "hv-cl1", "vm", "SQL01", "sql_instance", "PAYROLL")
	}
	moment := timing.TellEvaluation // before an alert's time
	hostWindow := Window(timing.Host)
	// When the tellers learn that the window of a whole machine is silent.
	unansweredFrom := (fault + hostWindow - timing.SQL + moment - 1) / moment * moment
	transition := series("hypervigil_guest_in_transition", "cluster", "hv-cl1", "vm", "SQL01", "reason", "servicing")
	restarting := func(from, until time.Duration) alert {
		return notice("SQLServerGuestRestarting", "warning", from, until, "cluster", "hv-cl1", "vm", "SQL01")
	}
	// updating has the guest of SQL01 silent for so long, after it announced an update (1) or not (0).
	updating := func(name string, announced float64, duration, end time.Duration, fires ...alert) scenario {
		says := receiver(own{transition: is(announced)})
		return story(name, with(healthy(), func(f *fakeCluster) {
			f.programs(well.scrape, says.scrape)
			f.sql["SQL01/MSSQLSERVER"] = during(fault, repaired(duration), string(dial.TCPTimeout), "")
			f.sql["SQL01/PAYROLL"] = f.sql["SQL01/MSSQLSERVER"]
			f.vms["HV1/SQL01"] = during(fault, repaired(duration), "running lost_communication", "running ok")
		}), repaired(end), fires...)
	}
	// crashed has nothing listen on the port of an instance for so long, and a receiver with these metrics.
	crashed := func(duration time.Duration, says own) *fakeCluster {
		return with(healthy(), func(f *fakeCluster) {
			f.sql["SQL01/MSSQLSERVER"] = during(fault, repaired(duration), string(dial.Refused), "")
			f.programs(well.scrape, receiver(says).scrape)
		})
	}
	needed := func(instance string, from, until time.Duration) alert {
		return notice("SQLServerUnreachable", "critical", from, until, "cluster", "hv-cl1", "vm", "SQL01", "sql_instance", instance)
	}
	const ourGroup = "/etc/prometheus/hypervigil.rules.yml;hypervigil-act"
	// prometheus evaluates these rules; another one beside it does not, and has trouble of its own.
	prometheus := func(metric, group string, duration time.Duration) *fakeCluster {
		return with(quiet(), func(f *fakeCluster) {
			of := func(duration time.Duration, groups ...string) func(time.Duration) scrape {
				return func(t time.Duration) scrape {
					s := scrape{"prometheus_notifications_dropped_total{}": 0}
					for _, g := range groups {
						for _, m := range []string{"prometheus_rule_group_iterations_missed_total", "prometheus_rule_evaluation_failures_total", "prometheus_rule_group_interval_seconds"} {
							s[series(m, "rule_group", g)] = 0
						}
					}
					if group != "" {
						group = groups[0]
					}
					s[series(metric, "rule_group", group)] = rising(duration)(t)
					return s
				}
			}
			f.asked = []target{
				{"prometheus", "ours:9090", nil, timing.Self, nil, of(duration, ourGroup)},
				{"prometheus", "theirs:9090", nil, timing.Self, nil, of(time.Hour, "/etc/prometheus/node.rules.yml;node")},
			}
		})
	}
	return []scenario{
		story("everything is healthy", healthy(), repaired(3*minute)),

		story("Prometheus skips evaluations", prometheus("prometheus_rule_group_iterations_missed_total", ourGroup, minute), repaired(6*minute),
			notice("HypervigilRulesLate", "warning", fault+5*minute, risingUntil(minute), "instance", "ours:9090").inRange()),
		story("Prometheus skips one evaluation", prometheus("prometheus_rule_group_iterations_missed_total", ourGroup, timing.Self), repaired(6*minute)),
		story("Prometheus cannot evaluate a rule", prometheus("prometheus_rule_evaluation_failures_total", ourGroup, minute), repaired(6*minute),
			notice("HypervigilRulesFailed", "critical", fault+5*minute, risingUntil(minute), "instance", "ours:9090").inRange()),
		story("Prometheus cannot evaluate a rule once", prometheus("prometheus_rule_evaluation_failures_total", ourGroup, timing.Self), repaired(6*minute)),
		story("Prometheus loses alerts", prometheus("prometheus_notifications_dropped_total", "", 4*minute), repaired(8*minute),
			notice("HypervigilNotificationsDropped", "critical", fault+5*minute, risingUntil(4*minute)-2*minute, "instance", "ours:9090").inRange()),
		story("Alertmanager restarts", prometheus("prometheus_notifications_dropped_total", "", minute), repaired(6*minute)),
		story("another Prometheus has all of that", prometheus("prometheus_notifications_dropped_total", "", 0), repaired(minute)),

		story("one instance of two that is silent for a minute has an alert", with(healthy(), func(f *fakeCluster) {
			f.sql["SQL01/PAYROLL"] = during(fault, repaired(2*minute), string(dial.TCPTimeout), "")
		}), repaired(3*minute), unreachable(fault+minute, repaired(2*minute))),
		story("silence for less than a minute is not", with(healthy(), func(f *fakeCluster) {
			f.sql["SQL01/PAYROLL"] = during(fault, repaired(minute-timing.TellEvaluation), string(dial.TCPTimeout), "")
		}), repaired(2*minute)),
		story("what is acted on has no second alert", with(healthy(), func(f *fakeCluster) {
			silent := during(fault, repaired(2*minute), string(dial.TCPTimeout), "")
			f.sql["SQL01/MSSQLSERVER"], f.sql["SQL01/PAYROLL"] = silent, silent
		}), repaired(3*minute)),

		updating("a guest that restarts for an update within ten minutes wakes nobody", 1, 10*minute, 13*minute),
		updating("a guest that announced nothing is no such restart", 0, 12*minute, 13*minute,
			needed("-", unansweredFrom+7*minute+moment, repaired(12*minute))),
		updating("a guest that comes back just before the alert wakes nobody", 0, unansweredFrom+7*minute-moment-fault, 10*minute),
		updating("one that takes longer has an alert", 1, 12*minute, 13*minute, restarting(unansweredFrom+10*minute, repaired(12*minute)-moment+Keep(timing.Host)).inRange()),
		story("one that shuts down, and keeps its heartbeat for a while, wakes nobody", with(healthy(), func(f *fakeCluster) {
			f.programs(well.scrape, receiver(own{series("hypervigil_guest_in_transition", "cluster", "hv-cl1", "vm", "SQL01", "reason", "shutdown"): is(1)}).scrape)
			f.sql["SQL01/MSSQLSERVER"] = during(fault, repaired(5*minute), string(dial.TCPTimeout), "")
			f.sql["SQL01/PAYROLL"] = f.sql["SQL01/MSSQLSERVER"]
		}), repaired(6*minute)),
		story("one that stops its SQL Servers and does not finish its shutdown has an alert", with(healthy(), func(f *fakeCluster) {
			f.programs(well.scrape, receiver(own{series("hypervigil_guest_in_transition", "cluster", "hv-cl1", "vm", "SQL01", "reason", "shutdown"): is(1)}).scrape)
			f.sql["SQL01/MSSQLSERVER"] = during(fault, repaired(12*minute), string(dial.Refused), "")
			f.sql["SQL01/PAYROLL"] = f.sql["SQL01/MSSQLSERVER"]
		}), repaired(13*minute), restarting(fault+10*minute, repaired(12*minute))),
		story("a machine that restarts every three minutes has an alert", with(healthy(), func(f *fakeCluster) {
			f.uptimes = map[string]func(time.Duration) time.Duration{"SQL01": func(t time.Duration) time.Duration { return t % (3 * minute) }}
		}), 22*minute, restarting(9*minute+10*minute, 0)),
		story("an instance that was stopped on purpose does not hide its neighbour's silence", with(healthy(), func(f *fakeCluster) {
			f.sql["SQL01/MSSQLSERVER"] = always(string(dial.Refused))
			f.sql["SQL01/PAYROLL"] = during(fault, repaired(2*minute), string(dial.TCPTimeout), "")
		}), repaired(3*minute), unreachable(fault+minute, repaired(2*minute)), needed("MSSQLSERVER", 2*minute+moment, 0)),
		story("nor that its neighbour's name is not found", with(healthy(), func(f *fakeCluster) {
			f.sql["SQL01/MSSQLSERVER"] = always(string(dial.Refused))
			f.sql["SQL01/PAYROLL"] = during(fault, repaired(3*minute), string(dial.DNS), "")
		}), repaired(4*minute), unchecked(fault+minute, repaired(3*minute)),
			needed("MSSQLSERVER", 2*minute+moment, 0)),
		story("an internal error does not explain a failed login, because by default nothing recovers it", with(healthy(), func(f *fakeCluster) {
			f.errorSets = map[string]at{"SQL01/PAYROLL": always("system 3")}
			f.sql["SQL01/PAYROLL"] = during(fault, repaired(2*minute), string(dial.QueryTimeout), "")
		}), repaired(3*minute), unreachable(fault+minute, repaired(2*minute))),

		story("a login without the permission for master pages", with(healthy(), func(f *fakeCluster) {
			f.sql["SQL01/PAYROLL"] = during(fault, repaired(3*minute), string(dial.Permission), "")
		}), repaired(4*minute), unchecked(fault+minute, repaired(3*minute))),
		story("a password that is refused has an alert of its own, and no other", with(healthy(), func(f *fakeCluster) {
			f.sql["SQL01/PAYROLL"] = during(fault, repaired(3*minute), string(dial.Auth), "")
		}), repaired(4*minute), notice("HypervigilCredentialRefused", "critical", fault+90*time.Second, repaired(3*minute), "cluster", "hv-cl1", "vm", "SQL01", "sql_instance", "PAYROLL", "job", "mssql_availability")),
		story("so has one that a host refuses", with(healthy(), func(f *fakeCluster) {
			f.hosts["HV3"] = during(fault, repaired(3*minute), string(dial.Auth), "")
		}), repaired(4*minute), notice("HypervigilCredentialRefused", "critical", fault+90*time.Second, repaired(3*minute), "cluster", "hv-cl1", "node", "HV3", "job", "hyperv")),
		story("a password that was refused once and then taken is nothing", with(healthy(), func(f *fakeCluster) {
			f.sql["SQL01/PAYROLL"] = during(fault, fault+timing.SQL, string(dial.Auth), "")
		}), repaired(2*minute)),
		story("a certificate that is refused has an alert of its own, and no other", with(healthy(), func(f *fakeCluster) {
			f.sql["SQL01/PAYROLL"] = during(fault, repaired(3*minute), string(dial.TLS), "")
			f.expiry = map[string]at{"SQL01/PAYROLL": always("1")} // it has expired
		}), repaired(4*minute), notice("HypervigilCertificateRefused", "critical", fault+90*time.Second, repaired(3*minute), "cluster", "hv-cl1", "vm", "SQL01", "sql_instance", "PAYROLL", "job", "mssql_availability")),
		story("an address that leads to another machine has its own alert", with(healthy(), func(f *fakeCluster) {
			f.sql["SQL01/PAYROLL"] = during(fault, repaired(3*minute), string(dial.WrongMachine), "")
		}), repaired(4*minute), notice("HypervigilWrongMachine", "critical", fault+90*time.Second, repaired(3*minute), "cluster", "hv-cl1", "vm", "SQL01", "sql_instance", "PAYROLL", "job", "mssql_availability")),
		story("a certificate has an alert from 14 days before its end, until it is replaced", ends(7*minute), repaired(8*minute), ending...),
		story("a certificate that is replaced soon is not", ends(5*minute-timing.TellEvaluation), repaired(8*minute)),
		story("a provider that hangs on one host blinds its collector", with(healthy(), func(f *fakeCluster) {
			f.hosts["HV3"] = during(fault, repaired(3*minute), string(dial.ProviderHung), "")
		}), repaired(4*minute), blind("vms", "hyperv", fault+2*minute, repaired(3*minute), "node", "HV3")),
		story("a host that is silent is down, not unseen", with(healthy(), func(f *fakeCluster) {
			f.hosts["HV3"] = during(fault, repaired(3*minute), string(dial.TCPTimeout), "")
			f.nodes["HV3"] = during(fault, repaired(3*minute), "down", "up")
		}), repaired(4*minute)),

		story("a host that is silent while the cluster counts it is unseen", with(healthy(), func(f *fakeCluster) {
			f.hosts["HV3"] = during(fault, repaired(3*minute), string(dial.TCPTimeout), "")
		}), repaired(4*minute), blind("vms", "hyperv", fault+2*minute, repaired(3*minute), "node", "HV3")),
		story("every scrape of a target is lost", with(healthy(), func(f *fakeCluster) {
			f.sql["SQL01/PAYROLL"] = during(fault, repaired(3*minute), lost, "")
		}), repaired(4*minute), unanswered("job", "mssql_availability", "cluster", "hv-cl1", "vm", "SQL01", "sql_instance", "PAYROLL")),
		story("scrapes are lost because Hypervigil is overloaded", with(healthy(), func(f *fakeCluster) {
			f.sql["SQL01/PAYROLL"] = during(fault, repaired(3*minute), lost, "")
			f.programs(well.scrape, receiver(own{"hypervigil_receiver_overloaded{}": between(fault, time.Hour, 1, 0)}).scrape)
		}), repaired(4*minute), notice("HypervigilOverloaded", "critical", fault+90*time.Second, 0)),
		story("Hypervigil is overloaded after scrapes were lost", with(healthy(), func(f *fakeCluster) {
			f.sql["SQL01/PAYROLL"] = during(fault, repaired(3*minute), lost, "")
			f.programs(well.scrape, receiver(own{"hypervigil_receiver_overloaded{}": between(fault+minute, time.Hour, 1, 0)}).scrape)
		}), repaired(4*minute), notice("HypervigilOverloaded", "critical", fault+150*time.Second, 0),
			unanswered("job", "mssql_availability", "cluster", "hv-cl1", "vm", "SQL01", "sql_instance", "PAYROLL")),
		story("every scrape of the cluster's view is lost", with(healthy(), func(f *fakeCluster) {
			f.cluster = during(fault, repaired(3*minute), lost, "")
		}), repaired(4*minute), unanswered("job", "wsfc", "cluster", "hv-cl1")),
		story("the lost scrapes are of jobs that are not named as a module", with(healthy(), func(f *fakeCluster) {
			instance := []string{"cluster", "hv-cl1", "vm", "SQL02", "sql_instance", "MSSQLSERVER"}
			f.asked = []target{
				{"sql", "hv-cl1/SQL02/MSSQLSERVER", instance, timing.SQL, nil, losing},
				{"hosts", "hv-cl1/HV3", []string{"cluster", "hv-cl1", "node", "HV3"}, timing.Host, nil, losing},
			}
		}), repaired(4*minute), unanswered("job", "sql", "cluster", "hv-cl1", "vm", "SQL02", "sql_instance", "MSSQLSERVER"),
			unanswered("job", "hosts", "cluster", "hv-cl1", "node", "HV3")),
		story("targets of other exporters are lost, whatever their jobs, instances and clusters are called", with(healthy(), func(f *fakeCluster) {
			for _, of := range [][3]string{
				{"node", "hv1.corp.example:9100", "hv-cl1"},
				{"node", "HV1", "hv-cl1"},
				{"wsfc", "HV1", "hv-cl1"},
				{"ping", "hv-cl1", "hv-cl1"},
				{"web", "https://hv-cl1/health", "hv-cl1"},
				{"web", "https://hv-cl1/health", "hv-cl2"},
				{"web", "app.corp.example/health", "hv-cl1"},
				{"files", "/srv/data", ""},
				{"application", "10.0.0.1:8080", "k8s"},
				{"application", "app.corp.example", "k8s"},
			} {
				f.asked = append(f.asked, target{of[0], of[1], []string{"cluster", of[2]}, timing.Self, nil, func(time.Duration) scrape { return nil }})
			}
		}), repaired(3*minute)),
		story("Prometheus asks for a module that the exporter does not have", refusing(rising(6*minute)), repaired(8*minute),
			notice("HypervigilProbesLost", "warning", fault+5*minute, risingUntil(6*minute)-3*minute, "instance", exporterAt).inRange()),
		story("it is requested by hand", refusing(risen(3)), repaired(8*minute)),
		story("the exporter is gone, and with it every answer about its targets", with(healthy(), func(f *fakeCluster) {
			f.programs(gone(well, fault, repaired(5*minute)), receiver(nil).scrape)
			for name := range f.sql {
				f.sql[name] = during(fault, repaired(5*minute), lost, "")
			}
		}), repaired(5*minute), notice("HypervigilExporterDown", "critical", fault+minute, repaired(5*minute), "job", exporterJob, "instance", exporterAt)),

		// Who is called, and when.
		story("a crash that is healed within two minutes wakes nobody", crashed(2*minute-moment, nil), repaired(4*minute)),
		story("one that takes longer does", crashed(4*minute, nil), repaired(4*minute), needed("MSSQLSERVER", fault+2*minute+moment, repaired(4*minute))),
		story("the receiver does nothing about it: the alert comes at once", crashed(2*minute, own{
			series("hypervigil_incidents_unattended", "cluster", "hv-cl1", "vm", "SQL01", "sql_instance", "MSSQLSERVER"): between(fault, repaired(2*minute), 1, math.NaN()),
		}), repaired(2*minute), needed("MSSQLSERVER", fault, repaired(2*minute))),
		story("no alert reaches the receiver: the alert comes at once", crashed(2*minute, own{"hypervigil_receiver_dead_man_engaged{}": is(1)}),
			repaired(2*minute), needed("MSSQLSERVER", fault, repaired(2*minute)).while(withoutAlerts)),
		story("it is proposed: there is one alert", crashed(4*minute, own{
			series("hypervigil_incidents_for_person", "cluster", "hv-cl1", "vm", "SQL01", "sql_instance", "MSSQLSERVER", "state", "escalated"): between(fault, repaired(4*minute), 1, math.NaN()),
		}), repaired(4*minute), escalated("SQL01", "MSSQLSERVER", fault, repaired(4*minute))),
		story("a proposal is critical while SQL Server is down", crashed(2*minute, own{
			waits("SQL01", "MSSQLSERVER", "proposed"): between(fault, repaired(2*minute), 1, math.NaN()),
		}), repaired(2*minute), needed("MSSQLSERVER", fault, repaired(2*minute)),
			notice("HypervigilIncidentProposed", "warning", fault, repaired(2*minute), "cluster", "hv-cl1", "vm", "SQL01", "sql_instance", "MSSQLSERVER")),
		story("an operator took it over before it paged: nobody is called again", crashed(4*minute, own{
			attended("MSSQLSERVER"): between(fault+minute, repaired(4*minute), (fault + minute).Seconds(), math.NaN()),
		}), repaired(4*minute)),
		story("an operator acknowledges the page: it does not look as if SQL Server worked again", crashed(4*minute, own{
			attended("MSSQLSERVER"): between(fault+3*minute, repaired(4*minute), (fault + 3*minute).Seconds(), math.NaN()),
		}), repaired(4*minute), needed("MSSQLSERVER", fault+2*minute+moment, repaired(4*minute))),
		story("half an hour later it is still down: there is one reminder", crashed(33*minute, own{
			attended("MSSQLSERVER"): between(fault, repaired(33*minute), fault.Seconds(), math.NaN()),
		}), repaired(33*minute), notice("SQLServerStillDown", "critical", fault+30*minute+moment, repaired(33*minute), "cluster", "hv-cl1", "vm", "SQL01",
			"sql_instance", "MSSQLSERVER")),
		story("it is repaired by then: there is none", crashed(20*minute, own{
			attended("MSSQLSERVER"): between(fault, repaired(33*minute), fault.Seconds(), math.NaN()),
		}), repaired(33*minute)),
		story("an operator stopped it in a pause: SQLServerStopped is enough", with(crashed(4*minute, own{"hypervigil_pauses{}": is(1)}), func(f *fakeCluster) {
			f.asked = []target{storyTarget("guest", timing.Guest, stoppedCleanly(fault, repaired(4*minute)))}
		}), repaired(4*minute)),
		story("it stays stopped on purpose while the guest's probes are lost", with(crashed(4*minute, nil), func(f *fakeCluster) {
			stopped := stoppedCleanly(fault, repaired(4*minute))
			guest := storyTarget("guest", timing.Guest, nil)
			guest.labels = append(guest.labels, "vm", "SQL01")
			guest.scrape = func(t time.Duration) scrape {
				if t >= fault+2*minute && t < fault+3*minute+30*time.Second {
					return nil
				}
				return stopped.scrape(t)
			}
			f.asked = []target{guest}
		}), repaired(4*minute)),
		story("its start failed with exit code 0, which pages", with(crashed(4*minute, nil), func(f *fakeCluster) {
			f.asked = []target{storyTarget("guest", timing.Guest, stoppedBecause("failed", fault, repaired(4*minute)))}
		}), repaired(4*minute), needed("MSSQLSERVER", fault+2*minute+moment, repaired(4*minute))),
		story("so does a stop of which nothing is known", with(crashed(4*minute, nil), func(f *fakeCluster) {
			f.asked = []target{storyTarget("guest", timing.Guest, stoppedBecause("unknown", fault, repaired(4*minute)))}
		}), repaired(4*minute), needed("MSSQLSERVER", fault+2*minute+moment, repaired(4*minute))),
		story("scrapes that are lost for less than two minutes have no alert", with(healthy(), func(f *fakeCluster) {
			f.sql["SQL01/PAYROLL"] = during(fault, repaired(2*minute-timing.TellEvaluation), lost, "")
		}), repaired(3*minute)),

		story("no node reports its view", with(healthy(), func(f *fakeCluster) {
			f.cluster = during(fault, repaired(90*time.Second), string(dial.TCPTimeout), "")
		}), repaired(2*minute), notice("HypervigilClusterBlind", "critical", fault+minute, repaired(90*time.Second), "cluster", "hv-cl1")),

		story("the nodes are silent for less than a minute", with(healthy(), func(f *fakeCluster) {
			f.cluster = during(fault, repaired(minute-moment), string(dial.TCPTimeout), "")
		}), repaired(2*minute)),

		story("service discovery has no SQL Server any more, and then has them again", undiscovered(3*minute), repaired(4*minute),
			notice("HypervigilTargetsMissing", "critical", repaired(2*minute), repaired(3*minute), "job", "mssql_availability")),
		story("it has them again before two minutes are over", undiscovered(2*minute-moment), repaired(4*minute)),
		story("nothing is probed at all", (&fakeCluster{}).programs(well.scrape, receiver(nil).scrape), 3*minute,
			notice("HypervigilTargetsMissing", "critical", 2*minute, 0, "job", "mssql_availability")),

		story("the exporter cannot be scraped", quiet().programs(gone(well, fault, repaired(2*minute)), receiver(nil).scrape), repaired(3*minute),
			notice("HypervigilExporterDown", "critical", fault+minute, repaired(2*minute), "job", exporterJob, "instance", exporterAt)),
		story("the exporter is restarted", quiet().programs(gone(well, fault, repaired(minute-moment)), receiver(nil).scrape), repaired(3*minute)),
		story("the receiver is restarted", quiet().programs(well.scrape, gone(receiver(nil), fault, repaired(minute-moment))), repaired(3*minute)),
		story("the exporter is no target", with(quiet(), func(f *fakeCluster) {
			f.own = map[string]func(time.Duration) scrape{receiverJob + " " + receiverAt: receiver(nil).scrape}
		}), 2*minute, notice("HypervigilExporterDown", "critical", minute, 0, "job", exporterJob)),
		story("the receiver cannot be scraped", quiet().programs(well.scrape, gone(receiver(nil), fault, repaired(2*minute))), repaired(3*minute),
			notice("HypervigilReceiverDown", "critical", fault+minute, repaired(2*minute), "job", receiverJob, "instance", receiverAt)),
		story("the receiver is no target", with(quiet(), func(f *fakeCluster) {
			f.own = map[string]func(time.Duration) scrape{exporterJob + " " + exporterAt: well.scrape}
		}), 2*minute, notice("HypervigilReceiverDown", "critical", minute, 0, "job", receiverJob)),

		story("a receiver that stands by is down", several(gone(own{leads: is(0)}, fault, repaired(2*minute)), own{leads: is(1)}.scrape), repaired(3*minute),
			notice("HypervigilReceiverDown", "warning", fault+minute, repaired(2*minute), "job", receiverJob, "instance", receiverAt)),
		story("the leader is down, and another receiver takes over", several(gone(own{leads: is(1)}, fault, repaired(2*minute)),
			own{leads: between(fault, time.Hour, 1, 0)}.scrape), repaired(3*minute),
			notice("HypervigilReceiverDown", "warning", fault+minute, repaired(2*minute), "job", receiverJob, "instance", receiverAt)),
		story("the leader is down, and no other one takes over", several(gone(own{leads: is(1)}, fault, repaired(2*minute)), own{leads: is(0)}.scrape),
			repaired(3*minute),
			notice("HypervigilReceiverDown", "critical", fault+minute, repaired(2*minute), "job", receiverJob, "instance", receiverAt),
			notice("HypervigilNoLeader", "critical", fault+minute, repaired(2*minute), "job", receiverJob)),
		story("the receiver of other clusters does not take over", several(gone(receiver(nil), fault, repaired(2*minute)), receiver(nil).scrape),
			repaired(3*minute),
			notice("HypervigilReceiverDown", "critical", fault+minute, repaired(2*minute), "job", receiverJob, "instance", receiverAt)),
		reported("no receiver leads", 2*minute, minute, own{leads: between(fault, repaired(2*minute), 0, 1)},
			notice("HypervigilNoLeader", "critical", fault+minute, repaired(2*minute), "job", receiverJob)),
		reported("another receiver takes over", 2*minute, minute, own{leads: between(fault, repaired(minute-moment), 0, 1)}),

		reported("the receiver is not ready for longer than a start takes", 11*minute, minute,
			own{"hypervigil_receiver_ready{}": between(fault, repaired(11*minute), 0, 1)},
			notice("HypervigilReceiverNotReady", "warning", fault+10*minute, repaired(11*minute), "instance", receiverAt)),

		reported("the receiver starts", 11*minute, minute, own{"hypervigil_receiver_ready{}": between(fault, repaired(10*minute-moment), 0, 1)}),

		reported("a healthy machine could not be recovered", 11*minute, minute,
			own{`hypervigil_rescue_refused{cluster="hv-cl1",vm="SQL01",rung="restart_service",guard="G17",reason="controls"}`: between(fault, repaired(11*minute), 1, 0)},
			notice("HypervigilRescueNotReady", "warning", fault+10*minute, repaired(11*minute), "cluster", "hv-cl1", "vm", "SQL01", "rung", "restart_service", "guard", "G17", "reason", "controls")),
		reported("an availability group fails it over, not the receiver", 11*minute, minute,
			own{`hypervigil_rescue_refused{cluster="hv-cl1",vm="SQL01",rung="restart_service",guard="G11",reason="availability_groups"}`: between(fault, repaired(11*minute), 1, 0)}),
		reported("a cluster of guests does", 11*minute, minute,
			own{`hypervigil_rescue_refused{cluster="hv-cl1",vm="SQL01",rung="restart_service",guard="G11",reason="failover_cluster_instance"}`: between(fault, repaired(11*minute), 1, 0)}),
		reported("the replica of a clustered VM can never be seen", 11*minute, minute,
			own{`hypervigil_rescue_refused{cluster="hv-cl1",vm="SQL01",rung="reset_vm",guard="G19",reason="partner_unseen"}`: between(fault, repaired(11*minute), 1, 0)}),
		reported("it is on the never-touch list", 11*minute, minute,
			own{`hypervigil_rescue_refused{cluster="hv-cl1",vm="SQL01",rung="restart_service",guard="G18",reason="never_touch"}`: between(fault, repaired(11*minute), 1, 0)}),
		reported("the account may not act, but the site only observes", 11*minute, minute,
			own{`hypervigil_rescue_refused{cluster="hv-cl1",vm="SQL01",rung="restart_service",guard="rights",reason="no_right_yet"}`: between(fault, repaired(11*minute), 1, 0)}),
		reported("the only destination is in maintenance", 11*minute, minute,
			own{`hypervigil_rescue_refused{cluster="hv-cl1",vm="SQL01",rung="live_migrate",guard="G20",reason="in_maintenance"}`: between(fault, repaired(11*minute), 1, 0)}),
		reported("Hypervigil is overloaded, which has an alert of its own", 11*minute, minute,
			own{`hypervigil_rescue_refused{cluster="hv-cl1",vm="SQL01",rung="restart_service",guard="load",reason="overloaded"}`: between(fault, repaired(11*minute), 1, 0)}),
		reported("a machine is cooling down after it was recovered", 11*minute, minute,
			own{`hypervigil_rescue_refused{cluster="hv-cl1",vm="SQL01",rung="restart_service",guard="G14",reason="cool_down"}`: between(fault, repaired(11*minute), 1, 0)}),

		reported("the receiver refuses its configuration", 6*minute, minute,
			own{"hypervigil_receiver_config_last_reload_successful{}": between(fault, repaired(6*minute), 0, 1)},
			reloadFailed(receiverJob, receiverAt, fault+5*minute, repaired(6*minute))),
		reported("a configuration that was refused is repaired soon", 6*minute, minute,
			own{"hypervigil_receiver_config_last_reload_successful{}": between(fault, repaired(5*minute-moment), 0, 1)}),
		story("the exporter refuses its configuration", quiet().programs(
			exporter(own{"hypervigil_exporter_config_last_reload_successful{}": between(fault, repaired(6*minute), 0, 1)}).scrape, receiver(nil).scrape,
		), repaired(7*minute), reloadFailed(exporterJob, exporterAt, fault+5*minute, repaired(6*minute))),

		reported("Watchdog does not come through", 6*minute, minute, notified(6*minute),
			// More than 180 s is first seen at the evaluation after them.
			notice("HypervigilNotificationsMissing", "critical", fault+5*minute+timing.TellEvaluation, repaired(6*minute), "instance", receiverAt)),
		reported("Watchdog comes through again", 6*minute, minute, notified(5*minute)),
		reported("a token is refused once", 6*minute, 0, own{`hypervigil_receiver_notifications_total{result="unauthorized"}`: risen(3)}),
		reported("one Alertmanager of two has a wrong token", 6*minute, 0,
			own{`hypervigil_receiver_notifications_total{result="unauthorized"}`: rising(minute)},
			notice("HypervigilNotificationsRefused", "warning", fault+5*minute, risingUntil(minute), "instance", receiverAt, "result", "unauthorized").inRange()),
		// No VM could be recovered meanwhile, because the dead-man's switch is engaged (G29).
		reported("the only Alertmanager has a wrong token", 7*minute, 0, with2(notified(time.Hour), own{
			`hypervigil_receiver_notifications_total{result="unauthorized"}`:                                            rising(time.Hour),
			`hypervigil_rescue_refused{cluster="hv-cl1",vm="SQL01",rung="restart_service",guard="G29",reason="silent"}`: between(fault-20*minute, time.Hour, 1, 0),
			`hypervigil_rescue_refused{cluster="hv-cl1",vm="SQL02",rung="restart_service",guard="G29",reason="silent"}`: between(fault-20*minute, time.Hour, 1, 0),
		}),
			notice("HypervigilNotificationsMissing", "critical", fault+5*minute+timing.TellEvaluation, 0, "instance", receiverAt)),
		reported("the ledger's disk is full", 3*minute, 3*minute, own{"hypervigil_receiver_ledger_errors_total{}": rising(3 * minute)},
			ledgerNotWritten(fault+75*time.Second, risingUntil(3*minute)-4*minute)),
		reported("the ledger's disk hangs", 3*minute, 3*minute, own{`hypervigil_receiver_notifications_total{result="unavailable"}`: rising(3 * minute)},
			ledgerNotWritten(fault+75*time.Second, risingUntil(3*minute)-4*minute)),
		reported("the receiver is overloaded, and refuses notifications", 6*minute, 0, own{
			"hypervigil_receiver_overloaded{}":                              between(fault, repaired(3*minute), 1, 0),
			`hypervigil_receiver_notifications_total{result="unavailable"}`: rising(2 * minute),
		}, notice("HypervigilOverloaded", "critical", fault+90*time.Second, repaired(3*minute+45*time.Second)-timing.TellEvaluation).inRange()),
		reported("the receiver is overloaded for 30 s", 3*minute, 0, own{"hypervigil_receiver_overloaded{}": between(fault, fault+minute/2, 1, 0)}),
		story("the exporter discards a fifth of its probes", quiet().programs(discarding(fault+minute, 4).scrape, receiver(nil).scrape), fault+4*minute,
			notice("HypervigilOverloaded", "critical", fault+3*minute, 0).inRange()),
		story("the exporter discards few probes", quiet().programs(discarding(fault+minute, 19).scrape, receiver(nil).scrape), fault+4*minute),
		reported("the receiver is stuck, and refuses notifications", 3*minute, minute, own{
			"hypervigil_receiver_stuck{}":                                   between(fault, repaired(3*minute), 1, 0),
			`hypervigil_receiver_notifications_total{result="unavailable"}`: rising(2 * minute),
		}, notice("HypervigilStuck", "critical", fault+minute, repaired(3*minute), "instance", receiverAt)),
		reported("the receiver is stuck", 3*minute, minute, own{"hypervigil_receiver_stuck{}": between(fault, repaired(3*minute), 1, 0)},
			notice("HypervigilStuck", "critical", fault+minute, repaired(3*minute), "instance", receiverAt)),
		reported("the receiver is stuck for 30 s", 3*minute, minute, own{"hypervigil_receiver_stuck{}": between(fault, fault+minute/2, 1, 0)}),
		reported("one write of the ledger is slow", 3*minute, 0,
			own{"hypervigil_receiver_ledger_errors_total{}": risen(3), `hypervigil_receiver_notifications_total{result="unavailable"}`: risen(2)}),
		reported("the file beside the ledger cannot be written", 6*minute, 0,
			own{"hypervigil_receiver_ledger_head_errors_total{}": rising(minute)},
			notice("HypervigilLedgerLossUnnoticed", "warning", fault+5*minute, risingUntil(minute), "instance", receiverAt).inRange()),
		reported("it could not be written once", 6*minute, 0, own{"hypervigil_receiver_ledger_head_errors_total{}": risen(3)}),

		reported("a command did not help", 2*minute, minute,
			own{
				waits("SQL01", "PAYROLL", "escalated"): between(fault, repaired(2*minute), 1, math.NaN()),
				// The latch outlives the incident, and has an alert only if nobody acknowledges within five minutes.
				`hypervigil_vm_latched{cluster="hv-cl1",vm="SQL01"}`: between(fault, repaired(3*minute), 1, 0),
			},
			escalated("SQL01", "PAYROLL", fault, repaired(2*minute))),
		reported("another one needs an operator while an old one has been open for long", 2*minute, minute,
			own{
				waits("SQL01", "PAYROLL", "escalated"): is(1),
				waits("SQL02", "-", "escalated"):       between(fault, repaired(2*minute), 2, math.NaN()),
			},
			escalated("SQL01", "PAYROLL", 0, 0),
			escalated("SQL02", "-", fault, repaired(2*minute))),
		reported("a failure is acknowledged in time", 6*minute, minute,
			own{`hypervigil_vm_latched{cluster="hv-cl1",vm="SQL01"}`: between(fault, repaired(5*minute-moment), 1, 0)}),
		reported("nobody acknowledges a failure", 6*minute, minute,
			own{`hypervigil_vm_latched{cluster="hv-cl1",vm="SQL01"}`: between(fault, repaired(6*minute), 1, 0)},
			notice("HypervigilVMLatched", "warning", fault+5*minute, repaired(6*minute), "cluster", "hv-cl1", "vm", "SQL01")),
		reported("an incident needs an operator", minute, minute,
			own{waits("SQL01", "PAYROLL", "proposed"): between(fault, repaired(minute), 1, math.NaN())}, proposed(fault, repaired(minute))),
		reported("one that needs an operator is not proposed as well", minute, minute,
			own{waits("SQL01", "PAYROLL", "escalated"): between(fault, repaired(minute), 1, math.NaN())},
			escalated("SQL01", "PAYROLL", fault, repaired(minute))),

		reported("a storm was over before the receiver reports it", 9*minute, 0,
			own{`hypervigil_storm_brake_timestamp_seconds{cluster="hv-cl2"}`: between(repaired(6*minute), time.Hour, repaired(minute).Seconds(), 0)}),
		reported("a storm is seen in one cluster of two", 6*minute, 0,
			own{`hypervigil_storm_brake_timestamp_seconds{cluster="hv-cl2"}`: between(fault, time.Hour, fault.Seconds(), 0)},
			notice("HypervigilStormBrake", "critical", fault, fault+5*minute, "cluster", "hv-cl2")),
	}
}

// left is a time below 14 days as Prometheus' humanizeDuration writes it.
func left(d time.Duration) string {
	return fmt.Sprintf("%dd %dh %dm %ds", d/(24*time.Hour), d/time.Hour%24, d/time.Minute%60, d/time.Second%60)
}

// with2 is all that both say.
func with2(a, b own) own {
	a = maps.Clone(a)
	maps.Copy(a, b)
	return a
}

// stoppedCleanly is a guest whose SQL Server was stopped on purpose.
func stoppedCleanly(from, until time.Duration) own { return stoppedBecause("deliberate", from, until) }

// stoppedBecause is a guest whose SQL Server is stopped with exit code 0.
func stoppedBecause(cause string, from, until time.Duration) own {
	of := []string{"vm", "SQL01", "sql_instance", "MSSQLSERVER", "service", "MSSQLSERVER"}
	return own{
		series("hyperv_guest_service_state", append(of, "role", "engine", "state", "stopped", "cluster", "hv-cl1")...):  between(from, until, 1, 0),
		series("hyperv_guest_service_stop_cause", append(of, "role", "engine", "cause", cause, "cluster", "hv-cl1")...): between(from, until, 1, math.NaN()),
		series("hyperv_guest_service_exit_code", append(of, "role", "engine", "cluster", "hv-cl1")...):                  is(0),
		series("hyperv_guest_service_start_mode", append(of, "role", "engine", "mode", "auto", "cluster", "hv-cl1")...): is(1),
	}
}

// discarding is an exporter that, from the fault on, answers one probe a second with 503, and so many others with a result.
func discarding(fault time.Duration, others float64) own {
	return exporter(own{
		`hypervigil_exporter_http_requests_total{handler="/probe",code="503"}`: func(t time.Duration) float64 { return max(0, t-fault).Seconds() },
		`hypervigil_exporter_http_requests_total{handler="/probe",code="200"}`: func(t time.Duration) float64 { return others * t.Seconds() },
	})
}

func ledgerNotWritten(from, until time.Duration) alert {
	return notice("HypervigilLedgerNotWritten", "critical", from, until, "instance", receiverAt).inRange()
}

func with(f *fakeCluster, change func(f *fakeCluster)) *fakeCluster {
	change(f)
	return f
}

// TestNotices evaluates at the interval of the group of these alerts. It includes the recovery alerts, because some notices are silent
// while one of those fires.
func TestNotices(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	playAll(t, slices.Concat(acting, notices), func(timing Timing) (time.Duration, []scenario) {
		return timing.TellEvaluation, noticeScenarios(timing)
	})
}

// TestEveryAlertIsInAStory keeps the two lists of names whole.
func TestEveryAlertIsInAStory(t *testing.T) {
	t.Parallel()
	fires := map[string]bool{}
	timing, err := Standard.Timing()
	if err != nil {
		t.Fatal(err)
	}
	stories := slices.Concat(scenarios(timing), noticeScenarios(timing), stateScenarios(timing), missing(), serviceScenarios())
	watched := slices.Concat(notices, stateAlerts)
	for _, s := range serials() {
		stories, watched = append(stories, s.stories...), append(watched, s.stories[0].watch...)
	}
	for _, s := range stories {
		for _, a := range s.fires {
			fires[a.name] = true
		}
	}
	for _, g := range load(t, Standard).Groups {
		for _, r := range g.Rules {
			if r.Alert == "" || r.Alert == "SQLServerCheckTooOld" { // whose story takes a week: TestCheckTooOld
				continue
			}
			if !fires[r.Alert] {
				t.Errorf("%s fires in no story", r.Alert)
			}
			list := watched
			if r.Labels["hypervigil"] == "act" {
				list = acting
			}
			if !slices.Contains(list, r.Alert) && !slices.Contains(ofServices, r.Alert) {
				t.Errorf("%s of group %s is not watched in its stories", r.Alert, g.Name)
			}
		}
	}
}
