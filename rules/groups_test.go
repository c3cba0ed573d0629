package rules

import (
	"cmp"
	"math"
	"strconv"
	"testing"
	"time"
)

var groupAlerts = []string{
	"AvailabilityGroupNoPrimary", "AvailabilityGroupListenerDown", "AvailabilityGroupDisconnected", "AvailabilityGroupSuspended",
	"AvailabilityGroupNotSynchronizing", "AvailabilityGroupBehind", "AvailabilityGroupCannotFailOver", "AvailabilityGroupFailedOver",
}

// replica is the state of one replica of AG1. Empty fields are those of a synchronized secondary in hv-cl1.
type replica struct {
	name, cluster, role, sync                      string
	async, disconnected, suspended, unseen, noAddr bool // unseen: it is down or not monitored
	lag, unsent, unapplied                         float64
}

// reportOf adds what an instance reports about a replica.
func (r replica) reportOf(of replica, s scrape) {
	at := []string{"cluster", cmp.Or(r.cluster, "hv-cl1"), "vm", r.name, "sql_instance", "MSSQLSERVER", "ag", "AG1", "replica", of.name}
	set := func(metric, label, value, now string, members ...string) {
		for _, state := range members {
			s[series(metric, append([]string{label, value, "state", state}, at...)...)] = truth(state == now)
		}
	}
	either := func(b bool, yes, no string) string { return map[bool]string{true: yes, false: no}[b] }
	local, sync := strconv.FormatBool(r.name == of.name), cmp.Or(of.sync, either(of.async && of.role == "", "synchronizing", "synchronized"))
	set("mssql_ag_replica_availability_mode", "is_local", local, either(of.async, "asynchronous_commit", "synchronous_commit"),
		"synchronous_commit")
	if r.role != "primary" && r.name != of.name {
		return
	}
	set("mssql_ag_replica_role", "is_local", local, cmp.Or(of.role, "secondary"), "primary", "secondary", "resolving")
	set("mssql_ag_replica_connected", "is_local", local, either(of.disconnected, "disconnected", "connected"), "disconnected")
	set("mssql_ag_replica_synchronization_health", "is_local", local, either(sync == "not_synchronizing", "not_healthy", "healthy"),
		"not_healthy")
	set("mssql_ag_database_synchronization_state", "database", "Sales", sync, "synchronized", "not_synchronizing", "reverting")
	for metric, v := range map[string]float64{
		"suspended": truth(of.suspended), "failover_ready": truth(sync == "synchronized"), "secondary_lag_seconds": of.lag,
		"log_send_queue_bytes": of.unsent, "redo_queue_bytes": of.unapplied, "redo_rate_bytes": 1 << 20,
	} {
		s[series("mssql_ag_database_"+metric, append([]string{"database", "Sales"}, at...)...)] = v
	}
	if r.name == of.name { // the listener is in two subnets
		for ip, online := range map[string]bool{"10.0.1.9": !r.noAddr, "10.0.2.9": false} {
			address := append([]string{"listener", "ag1", "ip", ip, "state", "online"}, at[:8]...)
			s[series("mssql_ag_listener_ip_state", address...)] = truth(online)
		}
	}
}

func truth(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// reports is what the replicas of some groups report.
func reports(groups ...[]replica) scrape {
	s := scrape{}
	for _, g := range groups {
		for _, r := range g {
			for _, of := range g {
				if !r.unseen {
					r.reportOf(of, s)
				}
			}
		}
	}
	return s
}

// changing reports one state from begin until end, and another one before and after.
func changing(begin, end time.Duration, during, usual scrape) own {
	o := own{}
	value := func(s scrape, name string) float64 {
		if v, ok := s[name]; ok {
			return v
		}
		return math.NaN()
	}
	for _, s := range []scrape{during, usual} {
		for name := range s {
			o[name] = between(begin, end, value(during, name), value(usual, name))
		}
	}
	return o
}

func groupStories() serial {
	const m, begin, end = time.Minute, 2 * time.Minute, 19 * time.Minute
	type group = []replica
	s := serial{step: m}
	one, two, three := replica{name: "SQL01", role: "primary"}, replica{name: "SQL02"}, replica{name: "SQL03"}
	far := replica{name: "SQL03", async: true}
	story := func(name string, usual, during group, fires ...alert) {
		s.add(name, groupAlerts, end+4*m, changing(begin, end, reports(during), reports(usual)), fires...)
	}
	fires := func(name string, after time.Duration, replicas string) alert {
		severity := "warning"
		if name == "NoPrimary" || name == "ListenerDown" {
			severity = "critical"
		}
		return notice("AvailabilityGroup"+name, severity, begin+after, end, "cluster", "hv-cl1", "ag", "AG1").valued(replicas)
	}
	// cut has everything that follows from a lost connection.
	cut := func(r replica) replica {
		r.disconnected, r.sync, r.lag, r.unsent = true, "not_synchronizing", 86400, 5*gibibyte
		return r
	}
	change := func(r replica, f func(*replica)) replica { f(&r); return r }
	unseen := func(r replica) replica { r.unseen = true; return r }
	resolving := func(r replica) replica { r.role = "resolving"; return cut(r) }
	remote := func(r replica) replica { r.cluster = "hv-cl2"; return r }
	pair := group{one, two}

	story("a replica is disconnected, and a day behind", pair, group{one, cut(two)}, fires("Disconnected", 5*m, "SQL02"))
	story("two replicas are one alert", group{one, two, far}, group{one, cut(two), unseen(cut(far))},
		fires("Disconnected", 5*m, "SQL02 SQL03"))
	story("it is in another cluster", group{one, remote(two)}, group{one, remote(resolving(two))}, fires("Disconnected", 5*m, "SQL02"))
	story("its primary is not monitored", group{unseen(one), two}, group{unseen(one), cut(two)}, fires("Disconnected", 5*m, "SQL02"))
	story("only the monitoring of the primary fails", pair, group{unseen(one), two})
	s.add("a secondary restarts", groupAlerts, end, changing(begin, begin+4*m, reports(group{one, unseen(cut(two))}), reports(pair)))

	down := group{unseen(one), resolving(two), cut(far)}
	story("the primary is down, and nobody takes over", group{one, two, far}, down, fires("NoPrimary", 2*m, "SQL02 SQL03"))
	namesake := group{{name: "SQL08", role: "primary"}, {name: "SQL09"}}
	s.add("a healthy group of the same name hides nothing", groupAlerts, end+4*m,
		changing(begin, end, reports(down, namesake), reports(group{one, two, far}, namesake)), fires("NoPrimary", 2*m, "SQL02 SQL03"))
	story("the listener has no address online", pair, group{change(one, func(r *replica) { r.noAddr = true }), two},
		fires("ListenerDown", 2*m, ""))

	stuck := change(two, func(r *replica) { r.sync, r.lag = "not_synchronizing", 900 })
	story("a secondary database is suspended", pair, group{one, change(stuck, func(r *replica) { r.suspended = true })},
		fires("Suspended", 5*m, "SQL02"))
	story("the primary database is suspended", pair, group{change(one, func(r *replica) { r.suspended = true }), stuck},
		fires("Suspended", 5*m, "SQL01"))
	story("a database does not synchronize", pair, group{one, stuck}, fires("NotSynchronizing", 10*m, "SQL02"))

	behind := func(lag, unsent, unapplied float64) group {
		return group{one, change(far, func(r *replica) { r.lag, r.unsent, r.unapplied = lag, unsent, unapplied })}
	}
	story("a replica is behind in time", behind(0, 0, 0), behind(301, 0, 0), fires("Behind", 15*m, "SQL03"))
	story("it lacks much log", behind(0, 0, 0), behind(0, gibibyte+1, 0), fires("Behind", 15*m, "SQL03"))
	story("it has much log to apply", behind(0, 0, 0), behind(0, 0, 301<<20), fires("Behind", 15*m, "SQL03"))
	story("it is just within the limits, and need not be ready", behind(0, 0, 0), behind(300, gibibyte, 300<<20))

	late := change(two, func(r *replica) { r.sync = "synchronizing" })
	story("the only synchronous secondary never catches up", group{one, two, far}, group{one, late, far},
		fires("CannotFailOver", 15*m, "SQL02"))
	story("another one is ready", group{one, two, three}, group{one, late, three})
	story("the primary commits asynchronously on purpose", pair, group{change(one, func(r *replica) { r.async = true }), late})
	story("a distant replica that is disconnected hides nothing", group{one, two, far}, group{one, late, cut(far)},
		fires("Disconnected", 5*m, "SQL03"), fires("CannotFailOver", 15*m, "SQL02"))

	suspended := change(stuck, func(r *replica) { r.suspended = true })
	story("a suspended secondary hides no other", group{one, two, far}, append(behind(301, 0, 0), suspended),
		fires("Suspended", 5*m, "SQL02"), fires("Behind", 15*m, "SQL03"))
	s.add("a broken group of the same name hides nothing", groupAlerts, end+4*m,
		changing(begin, end, reports(group{one, late}, group{namesake[0], cut(namesake[1])}), reports(pair, namesake)),
		fires("Disconnected", 5*m, "SQL09"), fires("CannotFailOver", 15*m, "SQL02"))

	// The last sample with the old roles leaves the range 15 min after its time.
	failedOver := fires("FailedOver", 0, "SQL02").inRange()
	failedOver.until = begin + 14*m
	swapped := group{{name: "SQL01"}, {name: "SQL02", role: "primary"}}
	s.add("the replicas swap their roles", groupAlerts, end+4*m, changing(begin, time.Hour, reports(swapped), reports(pair)), failedOver)
	s.add("the primary restarts, and stays the primary", groupAlerts, end,
		changing(begin, begin+m, reports(group{resolving(one), resolving(two)}), reports(pair)))
	return s
}

// TestAvailabilityGroups: each fault raises one alert, however many replicas report it and whatever follows from it.
func TestAvailabilityGroups(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	groupStories().play(t)
}

// TestADayOfAHealthyAvailabilityGroup: every hour a scrape is lost, a secondary restarts, and the distant one falls behind for ten minutes.
func TestADayOfAHealthyAvailabilityGroup(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	const m = time.Minute
	one, two, far := replica{name: "SQL01", role: "primary"}, replica{name: "SQL02"}, replica{name: "SQL03", cluster: "hv-cl2", async: true}
	away, late, loaded := two, two, far
	away.unseen, away.disconnected, away.sync, late.sync, loaded.lag = true, true, "not_synchronizing", "synchronizing", 400
	usual, restarts := reports([]replica{one, two, far}), reports([]replica{one, away, far})
	catchesUp := reports([]replica{one, late, loaded})
	s := serial{step: m}
	w := &fakeCluster{asked: []target{{job: "story", instance: "story", every: m, scrape: func(at time.Duration) scrape {
		switch at %= time.Hour; {
		case at == 5*m:
			return nil
		case at >= 20*m && at < 24*m:
			return restarts
		case at >= 24*m && at < 34*m:
			return catchesUp
		}
		return usual
	}}}}
	const day = 24 * time.Hour
	u := scenario{name: "a day", cluster: w, end: day, watch: groupAlerts}.unitTest(s.timing(), false)
	u.Checks, u.Records = nil, []recorded{
		{Expr: `group by (alertname) (count_over_time(ALERTS{alertstate="firing"}[1d]))`, Time: Duration(day)},
		{Expr: `count(count_over_time(replica:ag_problem:code[1d]))`, Time: Duration(day), Samples: []sample{{"{}", 2}}},
	}
	tests := unitTests{RuleFiles: []string{only(t, Standard, groupAlerts)}, EvaluationInterval: "1m", Tests: []unitTest{u}}
	tests.run(t, library, "alerts that fired")
}
