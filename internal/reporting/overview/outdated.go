package overview

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// An alert keeps firing for up to three minutes after its fault, so that a lost scrape pages nobody twice. This file compares the alerts
// with what the receiver has read since.

// lingers is how long an alert about the exporter's view may outlast a repair. After that, the exporter still sees the fault.
const lingers = 5 * time.Minute

// Compared returns the alerts with what the state says about each: whether it is over, and which incident is about the same fault.
func (l *Alerts) Compared(s *incident.State, now time.Time) *Alerts {
	out := *l
	out.Firing = slices.Clone(l.Firing)
	recent := map[string][]incident.Incident{} // by cluster
	for i := range s.Incidents.All() {
		if !i.Closed() || i.Latches || now.Sub(i.ClosedAt) < Settles {
			i.Snapshots = nil
			recent[i.Cluster] = append(recent[i.Cluster], i)
		}
	}
	for n := range out.Firing {
		a := &out.Firing[n]
		a.OverSince, a.Over = a.over(s, now)
		if i := a.incident(recent[a.Cluster]); i != nil {
			a.Incident = i.ID
			if (a.Recovery || aboutIncidents[a.Name]) && a.Since.Before(i.HealthyAt) && (watched(i) || i.Closed()) && works(s, i, now) {
				a.OverSince, a.Over = i.HealthyAt, true
			}
		}
		a.OverSince = a.OverSince.UTC()
	}
	out.Sort()
	return &out
}

// works reports whether the subject of an incident still answers.
func works(s *incident.State, i *incident.Incident, now time.Time) bool {
	vm, _ := s.VMs.Get(i.VM)
	for name, a := range vm.Answers {
		if _, answers := answering(s, i.VM, a, now); !answers && (name == i.Instance || i.Instance == evidence.NoInstance) {
			return false
		}
	}
	return true
}

// About names the machine, SQL Server or service of the alert after some words; empty if it has none.
func (a Alert) About(words string) string {
	name := cmp.Or(a.VM.Name, a.Node, a.Cluster)
	if part := cmp.Or(a.Service, a.Instance); part != "" {
		name = part + " on " + name
	}
	if name == "" {
		return ""
	}
	return words + name
}

// Outcome says that the fault of the alert is over; empty if it is not.
func (a Alert) Outcome(now time.Time) string {
	switch {
	case !a.Over:
		return ""
	case a.OverSince.IsZero():
		return "This is over. The alert ends by itself."
	}
	return "Works again since " + display.Clock(a.OverSince, now) + ". The alert ends by itself."
}

// over reports whether a newer reading shows that the alert's fault is over, and since when, if that is known.
func (a *Alert) over(s *incident.State, now time.Time) (since time.Time, over bool) {
	vm, _ := s.VMs.Get(a.VM)
	cl := s.Clusters[a.Cluster]
	lately := func(at time.Time) (time.Time, bool) {
		if at.IsZero() || now.Sub(at) >= lingers || a.Since.Sub(at) > time.Minute { // the exporter learns of a repair within a minute
			return time.Time{}, false
		}
		return at, true
	}
	switch a.Name {
	case "HypervigilCertificateRefused", "HypervigilCredentialRefused", "HypervigilWrongMachine":
		switch {
		case a.Instance != "":
			return lately(vm.Answers[a.Instance].Access.Repaired())
		case a.VM.Name != "":
			return lately(vm.Access.Repaired())
		}
		return lately(cl.Seen.Access[a.Node].Repaired())
	case "SQLServerDatabaseWorse":
		return lately(vm.Answers[a.Instance].DatabasesBack)
	case "HypervigilReceiverDown", "HypervigilNoLeader":
		if a.Severity == "critical" && a.Since.Before(s.Started.Add(slack)) { // the warning is about another receiver
			return lately(s.Started)
		}
	case "HypervigilLedgerNotWritten":
		if s.Unwritten == nil {
			return lately(s.WrittenAgain)
		}
	case "HypervigilNotificationsMissing":
		return time.Time{}, !s.WatchdogMissing && s.LastWatchdog.After(a.Since)
	case "HypervigilPaused":
		return time.Time{}, len(pauses(s, now)) == 0
	case "HypervigilVMLatched":
		return time.Time{}, s.Latch(a.VM, "") == ""
	case "HypervigilStormBrake":
		return time.Time{}, !guard.StormHold(cl.LastStorm, now)
	case "ClusterNodeDown", "ClusterNodeIsolated":
		up := func(n wmi.Node) bool {
			state, _ := nodeState(n)
			return strings.EqualFold(n.Name, a.Node) && state == Healthy
		}
		return time.Time{}, cl.Seen.At.After(a.Since) && now.Sub(cl.Seen.At) < recent(s.Config) && slices.ContainsFunc(cl.Seen.Nodes, up)
	case "ClusterWitnessLost":
		return time.Time{}, cl.Seen.Witness.At.After(a.Since) && witness(cl.Seen.Witness, now).State == Healthy
	}
	return time.Time{}, false
}

// incident finds the incident about the same fault among those of the alert's cluster. An open one comes first, and then the newest.
func (a *Alert) incident(all []incident.Incident) (found *incident.Incident) {
	for n := range all {
		i := &all[n]
		if a.follows(i) && (found == nil || found.Closed() && (!i.Closed() || i.ClosedAt.After(found.ClosedAt))) {
			found = i
		}
	}
	return found
}

// follows reports whether the alert says nothing that an incident does not say.
func (a *Alert) follows(i *incident.Incident) bool {
	own := a.VM == i.VM && LocationOf(i) == locate(a.VM, a.Service) && (a.Instance == "" || a.Instance == i.Instance || i.Instance == evidence.NoInstance)
	switch a.Name {
	case "HypervigilVMLatched", "HypervigilServiceLatched":
		return own && i.Latches
	case "SQLServerStillDown", "SQLServerStopped", "WindowsServiceStopped":
		return own && !i.Closed()
	case "HypervigilStormBrake":
		return !i.Closed() && storm(i)
	case "ClusterNodeDown", "ClusterNodeIsolated":
		c, _ := guard.ClassOf(i.Fault)
		return c.NodeLost && !i.Closed() && i.HealthyAt.IsZero() && strings.EqualFold(i.OwnerBefore, a.Node)
	}
	return own && (a.Recovery || aboutIncidents[a.Name]) && (!i.Closed() || a.Since.Before(i.ClosedAt))
}
