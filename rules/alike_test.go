package rules

import (
	"slices"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
)

// TestNoActingAlertFiresInWhatIsNoFault has SQL01 stand one step from every acting alert: two sets in a row call a component an
// error, it warns of its resources, and its host has no processor time left in every other reading. Then what happens in a
// healthy cluster happens to it, as all of its targets show that.
func TestNoActingAlertFiresInWhatIsNoFault(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	playAll(t, acting, func(timing Timing) (time.Duration, []scenario) {
		none, further := alike(timing)
		return timing.Evaluation, append(none, further...)
	})
}

// TestWhatIsNoFaultHasNoAlert: the alerts for operators about a SQL Server or its guest do not fire then either.
func TestWhatIsNoFaultHasNoAlert(t *testing.T) {
	t.Parallel()
	alerts := []string{"SQLServerUnreachable", "SQLServerFaultUnknown", "SQLServerStopped", "SQLServerGuestRestarting", "SQLServerVMPaused"}
	playAll(t, append(slices.Clone(acting), alerts...), func(timing Timing) (time.Duration, []scenario) {
		none, _ := alike(timing)
		for n := range none {
			none[n].watch = alerts
		}
		return timing.TellEvaluation, none
	})
}

// alike has a story for each situation that looks like a fault and is none, and those in which the one step is taken that SQL01 stands
// from an alert.
func alike(timing Timing) (none, further []scenario) {
	var (
		fault = 2 * counters // every target is asked at this moment
		over  = fault + 4*timing.Host
		end   = over + counters
	)
	// usually is s, and what the situation makes of it while it lasts.
	usually := func(s, then string) at { return during(fault, over, then, s) }
	// once is a single reading of a target that is asked so often.
	once := func(every time.Duration, s, usual string) at { return during(fault, fault+every, s, usual) }
	// strained is SQL01 on HV1, and moves with it.
	type seen struct {
		sql            at // why its probes fail
		sets           at // in which SQL Server reports a component in error
		warns          at // the state of its component resource
		host           at // what the counters of its host say
		machine        at // and those of the VM, as reported by the host
		heartbeat      at // as reported by its host, with its state
		owner          at
		target         at // what HV3 reports about it
		announced      at // why the receiver gives its guest time
		hosts, cluster at // why they do not answer
		node           at // the state of HV1
		off            func(time.Duration) bool
		restarts       time.Duration
	}
	story := func(name string, change func(*seen)) scenario {
		s := seen{
			sql: always(""), sets: always("query_processing 2"), warns: always("warning"), machine: always("0.1 0.5"),
			host: func(t time.Duration) string {
				if t/counters%2 == 0 {
					return "0.95 0.6"
				}
				return "0.5 0.6"
			},
			heartbeat: always("running ok"), owner: always("HV1"), target: always(""), announced: always(""), hosts: always(""), cluster: always(""), node: always("up"),
		}
		change(&s)
		w := healthy()
		w.sql["SQL01/MSSQLSERVER"], w.sql["SQL01/PAYROLL"] = s.sql, s.sql
		w.errorSets = map[string]at{"SQL01/MSSQLSERVER": s.sets}
		w.hosts["HV1"], w.hosts["HV2"], w.hosts["HV3"] = s.hosts, s.hosts, s.hosts
		w.vms["HV1/SQL01"], w.vms["HV3/SQL01"] = s.heartbeat, s.target
		w.nodes["HV1"], w.owners["SQL01"], w.cluster, w.off = s.node, s.owner, s.cluster, s.off
		w.feels(timing, "HV1", s.host, map[string]at{"SQL01": s.machine})
		w.warns(timing, "SQL01", "MSSQLSERVER", s.warns)
		w.announced(timing, s.announced)
		if s.restarts > 0 {
			w.restarts("SQL01", s.restarts)
		}
		return scenario{name: name, cluster: w, end: end}
	}
	silent := string(dial.TCPTimeout)
	sets := internalError("3", fault, over+Keep(timing.Host))
	further = []scenario{
		story("a third set in a row calls a component an error", func(s *seen) { s.sets = usually("query_processing 2", "query_processing 3") }),
		story("its host has no processor time left in any reading", func(s *seen) { s.host = always("0.95 0.6") }),
	}
	further[0].fires = []alert{sets}
	further[1].fires = []alert{starved(counters, 0)}
	return []scenario{
		story("the exporter is restarted, and counts the sets from 0 again", func(s *seen) {
			for _, a := range []*at{&s.sql, &s.hosts, &s.cluster, &s.warns, &s.host, &s.machine} {
				usual := *a
				*a = func(t time.Duration) string {
					if t >= fault && t < fault+2*timing.Host {
						return lost
					}
					return usual(t)
				}
			}
			s.sets = func(t time.Duration) string {
				switch {
				case t < fault:
					return "query_processing 2"
				case t < fault+2*timing.Host:
					return lost
				}
				return "query_processing 1"
			}
		}),
		story("one scrape of each target is lost", func(s *seen) {
			s.sql, s.sets, s.warns = once(timing.SQL, lost, ""), once(timing.Host, lost, "query_processing 2"), once(timing.Host, lost, "warning")
			s.hosts, s.cluster, s.machine = once(timing.Host, lost, ""), once(timing.Host, lost, ""), once(timing.Host, lost, "0.1 0.5")
		}),
		story("Prometheus is restarted, and the first probes after it find a slow network", func(s *seen) {
			s.off = func(t time.Duration) bool { return t >= fault && t < over }
			s.sql = during(over, over+2*timing.SQL, silent, "")
			s.heartbeat = during(over, over+timing.Host, "running lost_communication", "running ok")
		}),
		story("the monitoring is cut off from everything", func(s *seen) {
			s.sql, s.hosts, s.cluster = usually("", silent), usually("", silent), usually("", silent)
			s.sets, s.warns, s.host, s.machine = usually("query_processing 2", ""), usually("warning", lost), usually("0.5 0.6", lost), usually("0.1 0.5", lost)
		}),
		story("its host is drained: it is moved, and one probe is lost on the way", func(s *seen) {
			s.node = usually("up", "paused")
			s.sql = once(timing.SQL, silent, "")
			s.heartbeat, s.target = usually("running ok", ""), usually("", "running ok")
			s.owner = usually("HV1", "HV3")
			s.machine = usually("0.1 0.5", "")
		}),
		story("it is migrated live, and both hosts report it", func(s *seen) {
			s.sql = once(timing.SQL, silent, "")
			s.heartbeat = once(2*timing.Host, "running lost_communication", "running ok")
			s.target = once(2*timing.Host, "starting no_contact", "")
			s.machine = once(timing.Host, "0.95 1.1", "0.1 0.5")
		}),
		// Twelve seconds, as the lab's backup-freeze; at the fast speed no longer than two of the hosts' intervals.
		story("a backup freezes its disks", func(s *seen) {
			s.sql = once(min(12*time.Second, 2*timing.Host), string(dial.QueryTimeout), "")
			s.heartbeat = once(timing.Host, "running lost_communication", "running ok")
			s.sets = once(timing.Host, "io_subsystem 3", "query_processing 2")
		}),
		// Windows says so, stops SQL Server, is silent, and has a heartbeat again before SQL Server listens.
		story("its guest restarts for an update", func(s *seen) {
			stops, starts := fault-timing.Host, over+2*timing.Host
			s.announced = func(t time.Duration) string {
				if t >= stops-timing.Self && t < over {
					return "shutdown"
				}
				return during(0, stops, "pending_reboot", "")(t)
			}
			s.sql = func(t time.Duration) string {
				switch {
				case t >= fault && t < over:
					return silent
				case t >= stops && t < starts:
					return string(dial.Refused)
				}
				return ""
			}
			s.heartbeat, s.restarts = usually("running ok", "running no_contact"), fault
			s.sets, s.warns, s.machine = usually("query_processing 2", ""), usually("warning", lost), usually("0.1 0.5", "0.99 0.5")
		}),
	}, further
}
