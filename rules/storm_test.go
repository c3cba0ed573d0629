package rules

import (
	"math"
	"testing"
	"time"
)

// stormStories are about SQL Servers that fail together on working hosts.
func stormStories() serial {
	const m, begin, end = time.Minute, 2 * time.Minute, 12 * time.Minute
	const released = end + 5*m // the storm brake
	s := serial{step: 30 * time.Second}
	story := func(name string, says own, fires ...alert) {
		s.add(name, []string{"ClusterSQLServersDown", "HypervigilStormBrake"}, end+15*m, says, fires...)
	}
	server := func(vm string) []string { return []string{"cluster", "hv-cl1", "vm", vm, "sql_instance", "PAYROLL"} }
	alerting := func(vm, fault string, from, until time.Duration) own {
		labels := append(server(vm), "hypervigil", "act", "fault", fault)
		return own{
			series("ALERTS", append(labels, "alertstate", "firing")...): between(from, until, 1, math.NaN()),
			series("ALERTS_FOR_STATE", labels...):                       between(from, until, from.Seconds(), math.NaN()),
		}
	}
	silent := func(vm string, from, until time.Duration) own {
		return own{
			series("mssql_up", server(vm)...):                      between(from, until, math.NaN(), 1),
			series("sql_instance:sql_server:state", server(vm)...): between(from, until, -1, 1),
		}
	}
	fails := func(vm, fault string, from, until time.Duration) own {
		return together(alerting(vm, fault, from, until), silent(vm, from, until))
	}
	storm := own{series("hypervigil_storm_brake_timestamp_seconds", "cluster", "hv-cl1"): func(t time.Duration) float64 {
		if t < begin {
			return 0
		}
		return min(t, end).Seconds()
	}}
	brake := notice("HypervigilStormBrake", "critical", begin, released, "cluster", "hv-cl1")
	page := func(vm string, from, until time.Duration) alert {
		return notice("ClusterSQLServersDown", "critical", from, until, server(vm)...)
	}
	const later, over = begin + 6*m, released + 2*m
	first, second, third := page("SQL01", begin, over), page("SQL02", begin, over), page("SQL03", begin, over)
	two := together(fails("SQL01", "service", begin, end), fails("SQL02", "hang", begin, end))
	three := together(two, fails("SQL03", "service", begin, end))
	secondWave := together(fails("SQL04", "hang", later, end), fails("SQL05", "hang", later, end), fails("SQL06", "hang", later, end))
	paged := own{
		series("ALERTS_FOR_STATE", append(server("SQL03"), "alertname", "SQLServerUnreachable")...): is((begin - m).Seconds()),
	}

	story("three SQL Servers fail in a storm", together(three, storm), first, second, third)
	story("the third alert comes later", together(two, storm, silent("SQL03", begin, end), alerting("SQL03", "hang", begin+m, end)),
		first, second, page("SQL03", begin+m, over))
	story("the third one has paged already", together(three, storm, paged), first, second)
	story("three more fail much later", together(three, storm, secondWave), first, second, third)
	story("the third one stays down", together(two, storm, fails("SQL03", "service", begin, time.Hour)), first, second, third)
	story("the third one soon shows another fault", together(three, storm, alerting("SQL03", "internal", begin+2*m, end)),
		first, second, third)
	story("the third one is back, and fails again",
		together(two, storm, fails("SQL03", "service", begin, begin+m), alerting("SQL03", "internal", later, end)),
		first, second, page("SQL03", begin, later))
	lost := func(vm string) own {
		return own{series("vm:lost_with_node:alert", "cluster", "hv-cl1", "vm", vm): is(1)}
	}
	story("they start on other nodes, because theirs was lost", together(three, storm, lost("SQL01"), lost("SQL02"), lost("SQL03")))
	story("three of many fail, which is no storm", three)
	story("two fail while Hypervigil's own network does", together(two, storm), brake)
	return s
}

func TestAStormIsOnePage(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	stormStories().play(t)
}
