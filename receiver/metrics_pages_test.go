package receiver

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// TestWhoKnowsIsNotPaged: who works on a VM knows of all its SQL Servers, and who works on one of them also knows of the VM.
func TestWhoKnowsIsNotPaged(t *testing.T) {
	t.Parallel()
	at := time.Unix(1_700_000_000, 0)
	vms := []*config.VirtualMachine{{Name: "SQL01", SQLServers: []*config.SQLServer{{Instance: "A"}, {Instance: "B"}}}, {Name: "SQL02", SQLServers: []*config.SQLServer{{Instance: "A"}}}}
	state := incident.New(&config.Config{Clusters: []*config.Cluster{{Name: "c", VirtualMachines: vms}}}, at)
	add := func(vm, instance string, change func(*incident.Incident)) {
		i := incident.Incident{
			ID: vm + instance, Subject: evidence.Subject{VM: evidence.VM{Cluster: "c", Name: vm}, Instance: instance, Fault: evidence.Hang}, Phase: incident.Reported,
		}
		change(&i)
		state.Incidents = state.Incidents.With(i)
	}
	add("SQL01", "-", func(i *incident.Incident) { i.TakenOver = &incident.Takeover{By: "ada", At: at} })
	add("SQL02", "A", func(i *incident.Incident) {
		i.Noted, i.AttendedAt = true, at
	})
	add("SQL03", "A", func(i *incident.Incident) { i.Noted = true })                                // by somebody who is no operator
	add("SQL03", "B", func(i *incident.Incident) { i.AttendedAt, i.Fault = at, evidence.Resource }) // no outage
	add("SQL04", "A", func(i *incident.Incident) { i.AttendedAt, i.Fault = at, evidence.Storage })  // an outage that Hypervigil only reports
	want := `# HELP hypervigil_incident_attended_timestamp_seconds When an operator acknowledged or took over the open incidents of a SQL Server; - stands for the whole VM. No series if nobody did.
# TYPE hypervigil_incident_attended_timestamp_seconds gauge
hypervigil_incident_attended_timestamp_seconds{cluster="c",sql_instance="-",vm="SQL01"} 1.7e+09
hypervigil_incident_attended_timestamp_seconds{cluster="c",sql_instance="A",vm="SQL01"} 1.7e+09
hypervigil_incident_attended_timestamp_seconds{cluster="c",sql_instance="B",vm="SQL01"} 1.7e+09
hypervigil_incident_attended_timestamp_seconds{cluster="c",sql_instance="-",vm="SQL02"} 1.7e+09
hypervigil_incident_attended_timestamp_seconds{cluster="c",sql_instance="A",vm="SQL02"} 1.7e+09
hypervigil_incident_attended_timestamp_seconds{cluster="c",sql_instance="-",vm="SQL04"} 1.7e+09
hypervigil_incident_attended_timestamp_seconds{cluster="c",sql_instance="A",vm="SQL04"} 1.7e+09
# HELP hypervigil_incident_next_timestamp_seconds When Hypervigil acts on an open incident at the earliest; 0 if that is not known. The labels say in words what is broken, what happens next, which safety check delays it, and why it is not recovered yet.
# TYPE hypervigil_incident_next_timestamp_seconds gauge
hypervigil_incident_next_timestamp_seconds{check="",cluster="c",next="Hypervigil only reports it",sql_instance="-",symptom="no login succeeds",vm="SQL01",why="Hypervigil does not act, because the policy has no action for this fault"} 0
hypervigil_incident_next_timestamp_seconds{check="",cluster="c",next="Hypervigil only reports it",sql_instance="A",symptom="no login succeeds",vm="SQL02",why="Hypervigil does not act, because the policy has no action for this fault"} 0
hypervigil_incident_next_timestamp_seconds{check="",cluster="c",next="Hypervigil only reports it",sql_instance="A",symptom="no login succeeds",vm="SQL03",why="Hypervigil does not act, because the policy has no action for this fault"} 0
hypervigil_incident_next_timestamp_seconds{check="",cluster="c",next="Hypervigil only reports it",sql_instance="B",symptom="too little CPU time or memory",vm="SQL03",why="Hypervigil does not act, because the policy has no action for this fault"} 0
hypervigil_incident_next_timestamp_seconds{check="",cluster="c",next="Hypervigil only reports it",sql_instance="A",symptom="no storage",vm="SQL04",why="Hypervigil does not act, because the policy has no action for this fault"} 0
`
	c := newStateCollector(func() *incident.State { return &state })
	if err := testutil.CollectAndCompare(c, strings.NewReader(want), "hypervigil_incident_attended_timestamp_seconds", "hypervigil_incident_next_timestamp_seconds"); err != nil {
		t.Error(err)
	}
}

// TestServicesHaveMetricsOfTheirOwn: no series about a SQL Server or a VM counts a service.
func TestServicesHaveMetricsOfTheirOwn(t *testing.T) {
	t.Parallel()
	at := time.Unix(1_700_000_000, 0)
	services := []*config.Service{{Name: "SQLSERVERAGENT"}, {Name: "W3SVC"}}
	vms := []*config.VirtualMachine{{Name: "A", Services: services}, {Name: "B", Services: services}}
	state := incident.New(&config.Config{Clusters: []*config.Cluster{{Name: "c", VirtualMachines: vms}}}, at)
	add := func(vm, instance string, fault evidence.Fault, i incident.Incident) {
		i.ID, i.Subject = vm+instance+string(i.Phase), evidence.Subject{VM: evidence.VM{Cluster: "c", Name: vm}, Instance: instance, Fault: fault}
		state.Incidents = state.Incidents.With(i)
	}
	attended, latching := incident.Incident{Phase: incident.Reported}, incident.Incident{Phase: incident.Escalated}
	attended.AttendedAt, latching.Latches = at, true
	add("A", "W3SVC", evidence.WindowsServiceHang, attended)
	add("A", "SQLSERVERAGENT", evidence.WindowsService, latching)
	add("B", "MSSQLSERVER", evidence.Service, attended)
	// Without a recovery action in the policy, no safety check finds that the stop was wanted.
	stopped := incident.Incident{Phase: incident.Reported, Snapshots: []*evidence.Snapshot{{}}}
	stopped.Snapshots[0].Service.At, stopped.Snapshots[0].Service.Value.State = at, wmi.ServiceStopped
	stopped.Snapshots[0].Stop.Value.Cause = wmi.StopDeliberate
	add("B", "W3SVC", evidence.WindowsService, stopped)
	r := prometheus.NewPedanticRegistry()
	r.MustRegister(newStateCollector(func() *incident.State { return &state }))
	families, err := r.Gather()
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, f := range families {
		for _, m := range f.GetMetric() {
			labels := map[string]string{}
			for _, l := range m.GetLabel() {
				labels[l.GetName()] = l.GetValue()
			}
			if labels["vm"] != "" && (m.GetGauge().GetValue() > 0 || labels["next"] != "") {
				got = append(got, strings.Join(strings.Fields(strings.Join([]string{
					strings.TrimPrefix(f.GetName(), "hypervigil_"), labels["vm"], labels["sql_instance"], labels["service"], labels["state"],
				}, " ")), " "))
			}
		}
	}
	slices.Sort(got)
	want := []string{
		"incident_attended_timestamp_seconds B -", "incident_attended_timestamp_seconds B MSSQLSERVER",
		"incident_next_timestamp_seconds B MSSQLSERVER", "incidents_unattended B MSSQLSERVER",
		"service_incident_attended_timestamp_seconds A W3SVC", "service_incident_attended_timestamp_seconds B SQLSERVERAGENT",
		"service_incident_next_timestamp_seconds A SQLSERVERAGENT", "service_incident_next_timestamp_seconds A W3SVC",
		"service_incident_next_timestamp_seconds B W3SVC",
		"service_incidents_for_person A SQLSERVERAGENT escalated", "service_incidents_for_person A W3SVC unattended",
		"service_latched A SQLSERVERAGENT",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("series (-want +got):\n%s", diff)
	}
}
