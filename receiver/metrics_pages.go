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

// pageMetrics let the alerting rules say what is broken and what happens next, and call nobody who already knows.
type pageMetrics struct{ next, attended, serviceNext, serviceAttended *prometheus.Desc }

func newPageMetrics(desc func(name, help string, labels ...string) *prometheus.Desc) pageMetrics {
	return pageMetrics{
		next: desc("incident_next_timestamp_seconds",
			"When Hypervigil acts on an open incident at the earliest; 0 if that is not known. The labels say in words what is broken, what "+
				"happens next, and which safety check delays it.",
			"cluster", "vm", "sql_instance", "symptom", "next", "check"),
		attended: desc("incident_attended_timestamp_seconds",
			"When an operator acknowledged or took over the open incidents of a SQL Server; - stands for the whole VM. No series if nobody did.",
			"cluster", "vm", "sql_instance"),
		serviceNext: desc("service_incident_next_timestamp_seconds",
			"When Hypervigil acts on an open incident of a Windows service other than SQL Server at the earliest; 0 if that is not known. The "+
				"labels say in words what is broken, what happens next, and which safety check delays it.",
			"cluster", "vm", "service", "symptom", "next", "check"),
		serviceAttended: desc("service_incident_attended_timestamp_seconds",
			"When an operator acknowledged or took over an open incident of a Windows service, of its VM, or of the SQL Server whose Agent it is. "+
				"No series if nobody did.",
			"cluster", "vm", "service"),
	}
}

// collect adds the metrics. Of several incidents of one subject, the one that needs an operator counts, then the newest.
func (m pageMetrics) collect(gauge func(*prometheus.Desc, float64, ...string), s *incident.State, now time.Time) {
	chosen, attended := map[subject]*incident.Incident{}, map[subject]time.Time{}
	needs := func(i *incident.Incident) bool { return overview.Next(i, now).Who == overview.Operator }
	for i := range s.Incidents.Open() {
		if i.ByHand != nil {
			continue
		}
		of := subjectOf(&i)
		if old := chosen[of]; old == nil || needs(&i) && !needs(old) || needs(&i) == needs(old) && i.OpenedAt.After(old.OpenedAt) {
			chosen[of] = &i
		}
		at := overview.Attended(&i)
		if c, _ := guard.ClassOf(i.Fault); at.IsZero() || c.Usual == 0 && !c.Silent && !of.service {
			continue // SQL Server answers during such a fault, so nobody knows of an outage yet
		}
		for _, of := range of.covers(s.Config.VirtualMachine(i.Cluster, i.VM.Name)) {
			if at.After(attended[of]) {
				attended[of] = at
			}
		}
	}
	for of, i := range chosen {
		b, desc := overview.BriefOf(i, now), m.next
		if of.service {
			desc = m.serviceNext
		}
		gauge(desc, seconds(b.Until), of.Cluster, of.Name, of.instance, b.Symptom, b.Next, b.Check)
	}
	for of, at := range attended {
		desc := m.attended
		if of.service {
			desc = m.serviceAttended
		}
		gauge(desc, seconds(at), of.Cluster, of.Name, of.instance)
	}
}

// covers lists what an operator knows of if he works on the subject. vm is nil if it is no longer configured.
func (s subject) covers(vm *config.VirtualMachine) []subject {
	if s.service {
		return []subject{s}
	}
	all := []subject{s, {s.VM, evidence.NoInstance, false}} // who repairs SQL Server may restart its VM
	if vm == nil {
		return all
	}
	whole, agent := s.instance == evidence.NoInstance, (&config.SQLServer{Instance: s.instance}).AgentServiceName()
	for _, q := range vm.SQLServers {
		if whole {
			all = append(all, subject{s.VM, q.Instance, false})
		}
	}
	for _, service := range vm.Services {
		if whole || strings.EqualFold(service.Name, agent) {
			all = append(all, subject{s.VM, service.Name, true})
		}
	}
	return all
}
