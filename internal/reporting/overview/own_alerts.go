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

// noRecovery says what follows if Prometheus gives no sign of life.
const noRecovery = "Until it is back, no alert starts a recovery."

// OwnAlerts are the alerts that the receiver raises itself, because no rule can or does. firing are all that Alertmanager has, including
// the muted ones. raised reports whether one of the receiver's alerts fires already. Such an alert goes on until the fault is over,
// because operators would take its end for the end of the fault.
func OwnAlerts(s *incident.State, firing []Alert, raised func(Alert) bool, now time.Time) []Alert {
	var list []Alert
	prometheusSilent := !s.NoPrometheusSince.IsZero()
	prometheusDown := Alert{
		Name: rules.PrometheusDown, Summary: noPrometheus(s.NoPrometheusSince, now) + ". Act now.",
		Description: "Act now: no alert starts a recovery until Prometheus is back. Hypervigil still pages you if a SQL Server fails. " +
			"The runbook shows what to check.",
	}
	if prometheusSilent && (raised(prometheusDown) || now.Sub(s.NoPrometheusSince) >= prometheusWait) {
		list = append(list, prometheusDown)
	}
	return append(list, failureAlerts(s, firing, raised, now)...)
}

// failureAlerts are the receiver's alerts about SQL Servers and other services. Its arguments are those of OwnAlerts.
func failureAlerts(s *incident.State, firing []Alert, raised func(Alert) bool, now time.Time) []Alert {
	var list []Alert
	about := map[evidence.VM][]Alert{}
	for _, a := range firing {
		about[a.VM] = append(about[a.VM], a)
	}
	o := Of(s, now)
	for _, cl := range o.Clusters {
		unknownNode := Node{VMs: cl.Unplaced}
		for _, n := range slices.Concat(cl.Nodes, []Node{unknownNode}) {
			for _, vm := range n.VMs {
				id := evidence.VM{Cluster: cl.Name, Name: vm.Name}
				wholeCluster := evidence.VM{Cluster: cl.Name}
				noCluster := evidence.VM{} // alerts about Hypervigil itself
				alerts := slices.Concat(about[id], about[wholeCluster], about[noCluster])
				for _, f := range failuresOf(s, id, vm) {
					f.host = n.Name
					if a, fires := f.judge(s, infrastructureNote(cl, n), alerts, raised, now); fires {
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
	host   string                           // empty if unknown
	login  evidence.Reading[evidence.Login] // the newest one
	// besideFailedServer is set for a service in a VM with a SQL Server that does not answer. It gets no alert of its own.
	besideFailedServer bool
}

// failuresOf lists the SQL Servers of a VM that are not known to be healthy, and then such services.
func failuresOf(s *incident.State, id evidence.VM, vm VM) []failure {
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
	besideFailedServer := slices.ContainsFunc(list, failure.fails) // the list has only SQL Servers so far
	for _, v := range vm.Services {
		if v.Health.State != Healthy {
			list = append(list, failure{
				Affected: Affected{VM: id, Service: v.Name, Incident: v.Incident}, Health: v.Health,
				name: v.Name, login: known.Answers[v.Name].Login, besideFailedServer: besideFailedServer,
			})
		}
	}
	return list
}

// judge returns the alert about the failure, and whether it has to fire now. note is the result of infrastructureNote. alerts are those
// of the VM, its cluster and Hypervigil. raised is the argument of OwnAlerts.
func (f failure) judge(s *incident.State, note string, alerts []Alert, raised func(Alert) bool, now time.Time) (a Alert, fires bool) {
	a = f.alert(note)
	if f.unknownWithoutReason() {
		// The alert has two variants, with and without Down. No reading says which is right, so the variant that fires goes on.
		firesWithoutDown := raised(a) // f.alert does not set Down in this state
		a.Down = !firesWithoutDown
	}
	goesOn := raised(a) && !slices.ContainsFunc(alerts, f.stoppedBy)
	return a, goesOn || f.due(s, alerts, now)
}

// fails reports whether the newest login or check has failed because of the SQL Server or service, and not because of Hypervigil.
func (f failure) fails() bool { return f.login.Known() && !f.login.Value.Up }

// unknownWithoutReason reports whether the state is unknown, and no login or check says why.
func (f failure) unknownWithoutReason() bool {
	return f.Health.State == Unknown && !f.fails() && !f.Health.Barred
}

// due reports whether an operator has to learn of the failure from the receiver. alerts are those of its VM, its cluster and Hypervigil.
func (f failure) due(s *incident.State, alerts []Alert, now time.Time) bool {
	broken := f.fails() || f.Health.Barred || f.Health.State == Degraded
	if f.Health.rereading {
		return false
	}
	if f.besideFailedServer || !broken || f.guestGetsTime(s, now) {
		return false
	}
	prometheusSilent := !s.NoPrometheusSince.IsZero()
	sawItBegin := f.Health.Since.After(s.Started) // otherwise the failure may be as old as any alert
	hidden := sawItBegin && slices.ContainsFunc(alerts, f.hiddenBy)
	reports := func(a Alert) bool {
		staleRecoveryAlert := prometheusSilent && a.Recovery
		mutedWrongly := hidden && a.Inhibited && a.described().Kind == rules.NamesCause
		return f.reportedBy(a) && !staleRecoveryAlert && !mutedWrongly
	}
	if slices.ContainsFunc(alerts, reports) {
		return false
	}
	blind := prometheusSilent || slices.ContainsFunc(alerts, func(a Alert) bool { return a.described().StopsRules() })
	if f.Incident != "" { // if the rules work, they page for the incident
		return blind && f.incidentNeedsOperator(s, alerts, now)
	}
	if f.Health.starting { // the rules page first
		return now.Sub(f.Health.Since) >= startWait+alertLate
	}
	if blind {
		return now.Sub(f.Health.Since) >= blindWait
	}
	if hidden && f.fails() {
		return now.Sub(f.Health.Since) >= rulesWait
	}
	seen := s.Clusters[f.Cluster].Seen
	hostJustBack := seen.VMs[f.host].Known() && now.Sub(seen.SilentAt[f.host]) < rulesWait
	if hostJustBack && f.Health.Since.Before(seen.SilentAt[f.host]) { // the rules give it time to start its VMs
		return false
	}
	// The rules work, and report nothing. They see the VM through another network, and know more about databases and services.
	// So the receiver contradicts them only about a SQL Server that has been down for long.
	return f.Service == "" && f.Health.State == Down && now.Sub(f.Health.Since) >= rulesWait
}

// guestGetsTime reports whether a shutdown, a restart or an update of the guest explains the failure, as it does in the rules (G32).
func (f failure) guestGetsTime(s *incident.State, now time.Time) bool {
	known, _ := s.VMs.Get(f.VM)
	transition := guard.Transition(known.VMStats, now)
	if transition == "shutdown" {
		return true
	}
	return transition != "" && f.Health.State == Unknown
}

// incidentNeedsOperator reports whether the incident about the failure gets no further without an operator, and no operator attends to it.
func (f failure) incidentNeedsOperator(s *incident.State, alerts []Alert, now time.Time) bool {
	i, _ := s.Incidents.Get(f.Incident)
	if !Attended(&i).IsZero() {
		return false
	}
	hasRecoveryAlert := slices.ContainsFunc(alerts, func(a Alert) bool { return a.Recovery && f.reportedBy(a) })
	waitsInVain := i.Phase == incident.Waiting && !hasRecoveryAlert && now.Sub(f.Health.Since) >= blindWait
	return waitsInVain || Next(&i, now).Who == Operator
}

// reportedBy reports whether an alert of a rule about the failure's VM or cluster covers it.
func (f failure) reportedBy(a Alert) bool {
	if f.tooOldToBeCause(a) {
		return false
	}
	if !a.Recovery && !a.described().ReportsFailure() {
		return false
	}
	aboutWhole := a.Instance == "" && a.Service == "" && a.Node == ""
	aboutSame := a.VM == f.VM && a.Instance == f.Instance && strings.EqualFold(a.Service, f.Service)
	mayBeItsHost := a.Node != "" && (f.host == "" || f.host == a.Node)
	causeOnHost := mayBeItsHost && a.described().Kind == rules.NamesCause
	return aboutWhole || aboutSame || causeOnHost
}

// tooOldToBeCause reports whether an alert about the whole cluster began long before the failure.
func (f failure) tooOldToBeCause(a Alert) bool {
	return a.VM.Name == "" && f.Health.Since.Sub(a.Since) > causeWithin
}

// hiddenBy reports whether the rules blame the failure on an old alert that nobody gets, such as the silenced one about a retired volume.
func (f failure) hiddenBy(a Alert) bool {
	return a.Silenced && a.described().Kind == rules.NamesCause && f.tooOldToBeCause(a)
}

// stoppedBy reports whether an alert says that the failure is a stop on purpose.
func (f failure) stoppedBy(a Alert) bool {
	return a.described().Kind == rules.StoppedOnPurpose && f.reportedBy(a)
}

// infrastructureNote is a sentence about what is wrong with a VM's cluster or node; empty if nothing is known to be.
func infrastructureNote(cl Cluster, n Node) string {
	switch {
	case cl.State == Down, cl.State == Unknown:
		return cl.Name + ": " + cl.Text + ". "
	case n.State == Down, n.State == Degraded:
		return "Its " + cl.Terms().Node + " " + n.Name + ": " + n.Text + ". "
	}
	return ""
}

// symptom ends the summary of the alert about the failure.
func (f failure) symptom() string {
	switch {
	case f.Health.Barred:
		return "cannot be checked"
	case f.Health.State == Degraded:
		return "has a database that cannot be used"
	case f.Health.State == Down:
		return "is down"
	}
	return "does not answer"
}

// firstStep is the command that an operator should run.
func (f failure) firstStep() string {
	if f.Health.State == Down && f.Health.Advice != "" {
		return f.Health.Advice
	}
	vm := display.Shell(f.VM.String())
	down := f.Health.State == Down && !f.Health.Barred
	notRunning := f.login.Value.Reason == dial.Refused || f.login.Value.Reason == dial.NotRunning
	if !down || !notRunning || f.Incident != "" {
		return "This command shows what Hypervigil knows: " + display.Program + " explain " + vm
	}
	flag := "--instance"
	if f.Service != "" {
		flag = "--service"
	}
	return "Unless somebody has stopped it on purpose, run: " + display.Program + " run restart_service " + vm + " " + flag + " " +
		display.Shell(cmp.Or(f.Service, f.Instance)) + " --reason 'no alert'"
}

// alert is the receiver's alert about the failure. cause is the result of infrastructureNote.
func (f failure) alert(cause string) Alert {
	why := "No rule reports this, so Hypervigil starts no recovery. "
	if f.Incident != "" {
		why = "Hypervigil has an incident about it. "
	}
	return Alert{
		Name: rules.FaultUnreported, VM: f.VM, Instance: f.Instance, Service: f.Service, Down: f.fails() && !f.Health.Barred,
		Summary:     f.name + " on " + f.VM.Name + " (" + f.Cluster + ") " + f.symptom() + ". Act now.",
		Description: "Act now. " + Upper(f.Health.Text) + ". " + cause + why + f.firstStep(),
	}
}
