package overview

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/rules"
)

// How long the receiver waits before it raises an alert itself.
const (
	// prometheusWait outlasts a restart of Prometheus, and one renewal of the Watchdog.
	prometheusWait = 90 * time.Second
	// blindWait applies if the rules are known to miss faults.
	blindWait = time.Minute
	// rulesWait applies otherwise. The rules are silent on purpose for five minutes after a VM has started.
	rulesWait = 7 * time.Minute
	// causeWithin is how long before a failure an alert about the whole cluster may have begun to count as its cause.
	causeWithin = 10 * time.Minute
)

// noPrometheus says that Prometheus gives no sign of life.
func noPrometheus(since, now time.Time) string {
	return "No sign of Prometheus since " + display.Clock(since, now)
}

// noRecovery is what follows from that.
const noRecovery = "Until it is back, no alert starts a recovery."

// OwnAlerts are the alerts that the receiver raises itself, because no rule can or does. firing are all that Alertmanager has, also the muted
// ones. raised reports whether one fires already: it then goes on until the fault is over, because its end would look like that of the fault.
func OwnAlerts(s *incident.State, firing []Alert, raised func(Alert) bool, now time.Time) []Alert {
	var list []Alert
	silent := !s.NoPrometheusSince.IsZero()
	down := Alert{
		Name: rules.PrometheusDown, Summary: noPrometheus(s.NoPrometheusSince, now) + ". Act now.",
		Description: "Act now: no alert starts a recovery until Prometheus is back. Hypervigil still pages you if a SQL Server fails. " +
			"The runbook shows what to check.",
	}
	if silent && (raised(down) || now.Sub(s.NoPrometheusSince) >= prometheusWait) {
		list = append(list, down)
	}
	about := map[evidence.VM][]Alert{}
	for _, a := range firing {
		about[a.VM] = append(about[a.VM], a)
	}
	o := Of(s, now)
	for _, cl := range o.Clusters {
		for _, n := range slices.Concat(cl.Nodes, []Node{{VMs: cl.Unplaced}}) {
			for _, vm := range n.VMs {
				id := evidence.VM{Cluster: cl.Name, Name: vm.Name}
				alerts := slices.Concat(about[id], about[evidence.VM{Cluster: cl.Name}], about[evidence.VM{}])
				for _, f := range failing(s, id, vm) {
					a := f.alert(below(cl, n))
					if f.Health.State == Unknown && !f.fails() && !f.Health.Barred { // without news, whichever fires goes on
						a.Down = !raised(a)
					}
					if raised(a) && !slices.ContainsFunc(alerts, f.stoppedBy) || f.due(s, alerts, now) {
						list = append(list, a)
					}
				}
			}
		}
	}
	return list
}

// failure is a SQL Server or another service that is not known to be healthy.
type failure struct {
	Affected
	Health Health
	name   string
	login  evidence.Reading[evidence.Login] // the newest one
	// follows is set for a service beside a SQL Server that does not answer.
	follows bool
}

func failing(s *incident.State, id evidence.VM, vm VM) []failure {
	var list []failure
	known, _ := s.VMs.Get(id)
	for _, q := range vm.SQLServers {
		if q.Health.State != Healthy {
			list = append(list, failure{
				Affected: Affected{VM: id, Instance: q.Instance, Incident: q.Incident}, Health: q.Health,
				name: "SQL Server " + q.Instance, login: known.Answers[q.Instance].Login,
			})
		}
	}
	follows := slices.ContainsFunc(list, failure.fails)
	for _, v := range vm.Services {
		if v.Health.State != Healthy {
			list = append(list, failure{Affected{VM: id, Service: v.Name, Incident: v.Incident}, v.Health, v.Name, known.Answers[v.Name].Login, follows})
		}
	}
	return list
}

// fails reports whether the newest login or check has failed because of the other side.
func (f failure) fails() bool { return f.login.Known() && !f.login.Value.Up }

// due reports whether an operator has to learn of the failure from the receiver. alerts are those of its VM, its cluster and Hypervigil.
func (f failure) due(s *incident.State, alerts []Alert, now time.Time) bool {
	silent := !s.NoPrometheusSince.IsZero()
	blind := silent || slices.ContainsFunc(alerts, func(a Alert) bool { return stopsRules[a.Name] })
	known, _ := s.VMs.Get(f.VM)
	transition := guard.Transition(known.VMStats, now)
	switch {
	case f.follows, !f.fails() && !f.Health.Barred && f.Health.State != Degraded:
		return false
	case transition == "shutdown", transition != "" && f.Health.State == Unknown: // as in the rules, the guest gets time (G32)
		return false
	case slices.ContainsFunc(alerts, func(a Alert) bool { return f.reportedBy(a) && !(silent && a.Recovery) }):
		return false
	case f.Incident != "": // blind rules do not page for the incident, and without their alert it waits in vain
		i, _ := s.Incidents.Get(f.Incident)
		stuck := i.Phase == incident.Waiting && now.Sub(f.Health.Since) >= blindWait &&
			!slices.ContainsFunc(alerts, func(a Alert) bool { return a.Recovery && f.reportedBy(a) })
		return blind && (stuck || Next(&i, now).Who == Operator) && Attended(&i).IsZero()
	case blind:
		return now.Sub(f.Health.Since) >= blindWait
	}
	// Rules that work may be right about everything else: they see the VM by another network, and know more about databases and services.
	return f.Service == "" && f.Health.State == Down && now.Sub(f.Health.Since) >= rulesWait
}

// stopsRules are the alerts that show that the rules get no data or are not evaluated.
var stopsRules = map[string]bool{
	"HypervigilExporterDown": true, "HypervigilTargetsMissing": true, "HypervigilProbesLost": true, "HypervigilRulesFailed": true,
}

// reportsFault are the alerts for operators that report a failure, or its cause.
var reportsFault = map[string]bool{
	"SQLServerUnreachable": true, "SQLServerFaultUnknown": true, "SQLServerStopped": true, "SQLServerVMPaused": true,
	"SQLServerGuestRestarting": true, "SQLServerDatabaseWorse": true, "SQLServerStillDown": true,
	"HypervigilIncidentProposed": true, "HypervigilIncidentEscalated": true, "WindowsServiceUnreachable": true, "WindowsServiceStopped": true,
	"HypervigilCredentialRefused": true, "HypervigilCertificateRefused": true, "HypervigilWrongMachine": true,
	"ClusterNodeVMsDown": true, "ClusterVolumeLost": true, "HypervigilClusterBlind": true,
}

// reportedBy reports whether an alert of a rule about the failure's VM or cluster covers it.
func (f failure) reportedBy(a Alert) bool {
	if a.VM.Name == "" && f.Health.Since.Sub(a.Since) > causeWithin {
		return false
	}
	whole := a.Instance == "" && a.Service == "" && a.Node == ""
	return (a.Recovery || reportsFault[a.Name]) && (whole || a.Instance == f.Instance && strings.EqualFold(a.Service, f.Service) && a.VM == f.VM)
}

// stoppedBy reports whether an alert says that the failure is a stop on purpose.
func (f failure) stoppedBy(a Alert) bool {
	return (a.Name == "SQLServerStopped" || a.Name == "WindowsServiceStopped") && f.reportedBy(a)
}

// below is a sentence about what is wrong below a VM; empty if nothing is known to be.
func below(cl Cluster, n Node) string {
	switch {
	case cl.State == Down, cl.State == Unknown:
		return cl.Name + ": " + cl.Text + ". "
	case n.State == Down, n.State == Degraded:
		return "Its node " + n.Name + ": " + n.Text + ". "
	}
	return ""
}

func (f failure) alert(cause string) Alert {
	vm := display.Shell(f.VM.String())
	what, step := "does not answer", "This command shows what Hypervigil knows: "+display.Program+" explain "+vm
	switch {
	case f.Health.Barred:
		what = "cannot be checked"
	case f.Health.State == Degraded:
		what = "has a database that cannot be used"
	case f.Health.State == Down:
		what = "is down"
		if f.Incident == "" && (f.login.Value.Reason == dial.Refused || f.login.Value.Reason == dial.NotRunning) {
			flag := "--instance"
			if f.Service != "" {
				flag = "--service"
			}
			step = "Unless somebody has stopped it on purpose, run: " + display.Program + " run restart_service " + vm + " " + flag + " " +
				display.Shell(cmp.Or(f.Service, f.Instance)) + " --reason 'no alert'"
		}
	}
	why := "No rule reports this, so Hypervigil starts no recovery. "
	if f.Incident != "" {
		why = "Hypervigil has an incident about it. "
	}
	return Alert{
		Name: rules.FaultUnreported, VM: f.VM, Instance: f.Instance, Service: f.Service, Down: f.fails() && !f.Health.Barred,
		Summary:     f.name + " on " + f.VM.Name + " (" + f.Cluster + ") " + what + ". Act now.",
		Description: "Act now. " + Upper(f.Health.Text) + ". " + cause + why + step,
	}
}
