package receiver

import (
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// pageMetrics are for the alerting rules that page operators. With them, a page says what is broken and what happens next, and an
// operator who already works on an incident is not paged.
type pageMetrics struct{ next, attended, disproved, serviceNext, serviceAttended *prometheus.Desc }

func newPageMetrics(desc func(name, help string, labels ...string) *prometheus.Desc) pageMetrics {
	return pageMetrics{
		next: desc("incident_next_timestamp_seconds",
			"When Hypervigil acts on an open incident at the earliest; 0 if that is not known. The labels say in words what is broken, what "+
				"happens next, which safety check delays it, and why it is not recovered yet.",
			"cluster", "vm", "sql_instance", "symptom", "next", "check", "why"),
		attended: desc("incident_attended_timestamp_seconds",
			"When an operator acknowledged or took over the open incidents of a SQL Server; - stands for the whole VM. No series if nobody did.",
			"cluster", "vm", "sql_instance"),
		disproved: desc("incident_hang_disproved",
			"1 if a SQL Server with an open incident about a hang accepts the receiver's own logins, which wait longer than the probe.",
			"cluster", "vm", "sql_instance"),
		serviceNext: desc("service_incident_next_timestamp_seconds",
			"When Hypervigil acts on an open incident of a Windows service other than SQL Server at the earliest; 0 if that is not known. The "+
				"labels say in words what is broken, what happens next, which safety check delays it, and why it is not recovered yet.",
			"cluster", "vm", "service", "symptom", "next", "check", "why"),
		serviceAttended: desc("service_incident_attended_timestamp_seconds",
			"When an operator acknowledged or took over an open incident of a Windows service, of its VM, or of the SQL Server whose Agent it is. "+
				"No series if nobody did.",
			"cluster", "vm", "service"),
	}
}

// collect adds the metrics.
func (m pageMetrics) collect(gauge gaugeFunc, s *incident.State, now time.Time) {
	for subj, i := range foremostIncidents(s, now) {
		brief := overview.BriefOf(i, now)
		desc := m.next
		if subj.service {
			desc = m.serviceNext
		}
		why := overview.WhyNotRecovered(i, now)
		gauge(desc, seconds(brief.Until), subj.Cluster, subj.Name, subj.instance, brief.Symptom, brief.Next, brief.Check, why)
		if i.Fault == evidence.Hang {
			gauge(m.disproved, number(overview.HangDisproved(s, i, now)), subj.Cluster, subj.Name, subj.instance)
		}
	}
	for subj, at := range attendedSubjects(s) {
		desc := m.attended
		if subj.service {
			desc = m.serviceAttended
		}
		gauge(desc, seconds(at), subj.Cluster, subj.Name, subj.instance)
	}
}

// foremostIncidents returns for each subject the open incident that a page should describe. Actions by hand are left out.
func foremostIncidents(s *incident.State, now time.Time) map[subject]*incident.Incident {
	foremost := map[subject]*incident.Incident{}
	for i := range s.Incidents.Open() {
		if i.ByHand != nil {
			continue
		}
		subj := subjectOf(&i)
		if other := foremost[subj]; other == nil || outranks(&i, other, now) {
			foremost[subj] = &i
		}
	}
	return foremost
}

// attendedSubjects returns for each subject when an operator last acknowledged or took over an open incident that covers it. Actions by
// hand are left out. So are faults during which SQL Server still accepts logins, unless they are faults of another service.
func attendedSubjects(s *incident.State) map[subject]time.Time {
	attended := map[subject]time.Time{}
	for i := range s.Incidents.Open() {
		if i.ByHand != nil {
			continue
		}
		at := overview.Attended(&i)
		if at.IsZero() {
			continue
		}
		subj := subjectOf(&i)
		class, _ := guard.ClassOf(i.Fault)
		// Usual is the expected downtime of what has failed. Silent marks a fault that shows only because nothing answers.
		sqlServerAnswers := class.Usual == 0 && !class.Silent
		if sqlServerAnswers && !subj.service {
			continue // the operator does not know of an outage yet
		}
		for _, covered := range subj.covers(s.Config.VirtualMachine(i.Cluster, i.VM.Name)) {
			if at.After(attended[covered]) {
				attended[covered] = at
			}
		}
	}
	return attended
}

// outranks reports whether a page should describe i rather than other. An incident that needs an operator wins, and else the newer one.
func outranks(i, other *incident.Incident, now time.Time) bool {
	if needsOperator(i, now) != needsOperator(other, now) {
		return needsOperator(i, now)
	}
	return i.OpenedAt.After(other.OpenedAt)
}

func needsOperator(i *incident.Incident, now time.Time) bool {
	return overview.Next(i, now).Who == overview.Operator
}

// covers lists the subjects that an operator who works on s knows of. vm is nil if it is no longer configured.
func (s subject) covers(vm *config.VirtualMachine) []subject {
	if s.service {
		return []subject{s}
	}
	all := []subject{s, {VM: s.VM, instance: evidence.NoInstance}} // an operator who repairs SQL Server may restart its VM
	if vm == nil {
		return all
	}
	wholeVM := s.instance == evidence.NoInstance
	if wholeVM {
		for _, server := range vm.SQLServers {
			all = append(all, subject{VM: s.VM, instance: server.Instance})
		}
	}
	agent := (&config.SQLServer{Instance: s.instance}).AgentServiceName()
	for _, service := range vm.Services {
		if wholeVM || strings.EqualFold(service.Name, agent) {
			all = append(all, subject{VM: s.VM, instance: service.Name, service: true})
		}
	}
	return all
}
