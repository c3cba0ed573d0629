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
	"github.com/hypervigil/hypervigil/rules"
)

// An alert keeps firing for up to three minutes after its fault, so that a lost scrape pages nobody twice. This file compares the alerts
// with what the receiver has read since.

// lingers is how long an alert about the exporter's view may outlast a repair. If the alert fires for longer, the exporter still sees
// the fault.
const lingers = 5 * time.Minute

// Compared returns the alerts with what the state says about each: whether it is over, and which incident is about the same fault.
func (alerts *Alerts) Compared(s *incident.State, now time.Time) *Alerts {
	out := *alerts
	out.Firing = slices.Clone(alerts.Firing)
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
		i := a.incident(recent[a.Cluster])
		if i == nil && a.saysItIsDown() { // an incident knows better, because it asks for more than a login
			a.OverSince, a.Over = a.endedByRepair(a.answersAgain(s, now), now)
		}
		if i != nil {
			a.Incident = i.ID
			sameFault := a.speaksOfIncident() || a.saysItIsDown()
			if sameFault && a.recoveredBy(i) && stillAnswers(s, i, now) {
				a.OverSince = i.HealthyAt
				a.Over = true
			}
		}
		a.OverSince = a.OverSince.UTC()
		a.noteApproval(recent[a.Cluster], now)
	}
	out.Sort()
	return &out
}

// noteApproval corrects an alert that asks for an approval which was just given: Prometheus sees it only with its next scrape. The alert
// is not over, because the fault lasts. all are the incidents of the alert's cluster.
func (a *Alert) noteApproval(all []incident.Incident, now time.Time) {
	whatIsBroken, _, asks := strings.Cut(a.Summary, asksForApproval)
	if !asks {
		return
	}
	approver := ""
	for n := range all {
		i := &all[n]
		if i.Closed() || !a.sameSubjectAs(i) {
			continue
		}
		if Next(i, now).Who == Operator {
			return
		}
		for _, approval := range i.Approvals {
			if approval.Refused == "" && approval.Void == "" {
				approver = approval.By
			}
		}
	}
	if approver != "" {
		whatIsBroken = strings.Replace(whatIsBroken, " needs you", "", 1)
		a.Summary = whatIsBroken + "Recovery was approved by " + approver + "."
		a.Description = "No need to act now. The incident shows what Hypervigil does next."
	}
}

// speaksOfIncident reports whether the alert starts a recovery, or calls an operator to one.
func (a *Alert) speaksOfIncident() bool { return a.Recovery || a.aboutIncident() }

// saysItIsDown reports whether the alert is about a VM, a SQL Server or a service that does not answer. That follows from its kind, so a
// new alert needs no note for it.
func (a *Alert) saysItIsDown() bool {
	d := a.described()
	class, _ := guard.ClassOf(evidence.Fault(a.Labels["fault"]))
	stopsLogins := a.Recovery && class.Usual > 0
	reportsFailure := d.Kind != rules.BlindsRules && (d.ReportsFailure() || a.aboutIncident())
	return d.ComparedWith == rules.NoReading && (stopsLogins || reportsFailure)
}

// answersAgain is since when everything that the alert is about has answered again. It is zero if something does not answer, or if the
// receiver saw no failure: the exporter may then see more.
func (a *Alert) answersAgain(s *incident.State, now time.Time) (since time.Time) {
	vm, _ := s.VMs.Get(a.VM)
	only := cmp.Or(a.Service, a.Instance)
	for name, answer := range vm.Answers {
		if only != "" && !strings.EqualFold(name, only) {
			continue
		}
		if !answering(s, a.VM, answer, now) || len(answer.Worse) > 0 {
			return time.Time{}
		}
		if answer.Back.After(since) && answer.Back.After(a.Since) {
			since = answer.Back
		}
	}
	return since
}

// recoveredBy reports whether an incident has seen its subject healthy since the alert began.
func (a *Alert) recoveredBy(i *incident.Incident) bool {
	return a.Since.Before(i.HealthyAt) && (healthyButWatched(i) || i.Closed())
}

// stillAnswers reports whether the subject of an incident still answers.
func stillAnswers(s *incident.State, i *incident.Incident, now time.Time) bool {
	vm, _ := s.VMs.Get(i.VM)
	for name, a := range vm.Answers {
		affected := name == i.Instance || i.Instance == evidence.NoInstance
		if affected && !answering(s, i.VM, a, now) {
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
	switch a.described().ComparedWith {
	case rules.ReadingAccess:
		switch {
		case a.Instance != "":
			return a.endedByRepair(vm.Answers[a.Instance].Access.Repaired(), now)
		case a.VM.Name != "":
			return a.endedByRepair(vm.Access.Repaired(), now)
		}
		return a.endedByRepair(cl.Seen.Access[a.Node].Repaired(), now)
	case rules.ReadingDatabases:
		return a.endedByRepair(vm.Answers[a.Instance].DatabasesBack, now)
	case rules.ReadingLeader:
		// The start of this receiver ends only the critical alert. The warning is about another receiver.
		runsSince := s.Started
		if s.Overloaded == 0 && s.Stalled.To.After(runsSince) { // a receiver that cannot run does not answer either
			runsSince = s.Stalled.To
		}
		if a.Severity == "critical" && a.Since.Before(runsSince.Add(slack)) {
			return a.endedByRepair(runsSince, now)
		}
	case rules.ReadingLedger:
		if s.Unwritten == nil {
			return a.endedByRepair(s.WrittenAgain, now)
		}
	case rules.ReadingWatchdog:
		return time.Time{}, !s.WatchdogMissing && s.LastWatchdog.After(a.Since)
	case rules.ReadingPause:
		return time.Time{}, len(pauses(s, now)) == 0
	case rules.ReadingLatch:
		return time.Time{}, s.Latch(a.VM, a.Service) == ""
	case rules.ReadingStormBrake:
		return time.Time{}, !guard.StormHold(cl.LastStorm, now)
	case rules.ReadingNode:
		return time.Time{}, a.sampledSince(s, now) && nodeIsUp(cl.Seen.Nodes, a.Node)
	case rules.ReadingVotes:
		return time.Time{}, a.sampledSince(s, now) && cl.Seen.Votes > cl.Seen.Needed
	case rules.ReadingSpace:
		return time.Time{}, a.hasSpaceAgain(cl.Seen, now)
	case rules.ReadingVolume:
		return time.Time{}, a.volumeIsBack(cl.Seen, now)
	case rules.ReadingLostLedger:
		return time.Time{}, !s.LedgerLost()
	case rules.ReadingWitness:
		return time.Time{}, cl.Seen.Witness.At.After(a.Since) && witness(cl.Seen.Witness, now).State == Healthy
	case rules.NoReading:
	}
	return time.Time{}, false
}

// endedByRepair reports whether a repair at a time has ended the alert's fault, and returns that time if so. A zero time is no repair.
func (a *Alert) endedByRepair(repaired, now time.Time) (since time.Time, over bool) {
	if repaired.IsZero() {
		return time.Time{}, false
	}
	outlastsRepair := now.Sub(repaired) >= lingers
	// The exporter learns of a repair within a minute. An alert that began later is about a new fault.
	newFault := a.Since.Sub(repaired) > time.Minute
	if outlastsRepair || newFault {
		return time.Time{}, false
	}
	return repaired, true
}

func nodeIsUp(nodes []wmi.Node, name string) bool {
	return slices.ContainsFunc(nodes, func(n wmi.Node) bool {
		state, _ := nodeState(n)
		return strings.EqualFold(n.Name, name) && state == Healthy
	})
}

// incident finds the incident about the same fault among those of the alert's cluster. An open one comes first, and then the newest.
func (a *Alert) incident(all []incident.Incident) *incident.Incident {
	var newest *incident.Incident
	for n := range all {
		i := &all[n]
		if !a.repeats(i) {
			continue
		}
		if !i.Closed() {
			return i
		}
		if newest == nil || i.ClosedAt.After(newest.ClosedAt) {
			newest = i
		}
	}
	return newest
}

// repeats reports whether the alert is about the fault of an incident, and adds nothing to it.
func (a *Alert) repeats(i *incident.Incident) bool {
	d := a.described()
	open := !i.Closed()
	switch {
	case d.ComparedWith == rules.ReadingLatch:
		return a.sameSubjectAs(i) && i.Latches
	case d.Kind == rules.Reminds, d.Kind == rules.StoppedOnPurpose:
		return a.sameSubjectAs(i) && open
	case d.ComparedWith == rules.ReadingStormBrake:
		return open && inStorm(i)
	case d.ComparedWith == rules.ReadingNode:
		class, _ := guard.ClassOf(i.Fault)
		lostThisNode := class.NodeLost && strings.EqualFold(i.OwnerBefore, a.Node)
		return lostThisNode && open && i.HealthyAt.IsZero()
	}
	beganInTime := open || a.Since.Before(i.ClosedAt)
	return a.sameSubjectAs(i) && a.speaksOfIncident() && beganInTime
}

// sameSubjectAs reports whether the alert and an incident are about the same SQL Server or service. Either can be about its whole VM.
func (a *Alert) sameSubjectAs(i *incident.Incident) bool {
	if a.VM != i.VM || LocationOf(i) != locate(a.VM, a.Service) {
		return false
	}
	return a.Instance == "" || a.Instance == i.Instance || i.Instance == evidence.NoInstance
}
