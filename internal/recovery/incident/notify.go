package incident

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/ledger/audit"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// The labels that an alert needs to be acted on; hypervigil="act" marks it.
const (
	labelAct      = "hypervigil"
	labelAlert    = "alertname"
	labelCluster  = "cluster"
	labelVM       = "vm"
	labelInstance = "sql_instance"
	labelFault    = "fault"
	labelSeverity = "severity"
	// labelService takes the place of labelInstance for another Windows service. Any exporter may raise such an alert, so that it needs
	// neither a fault class nor a severity.
	labelService = "service"
)

// notified processes a notification: each alert by its own status (G4), whatever that of the notification is.
func (st *stepper) notified(e Notified) {
	for _, a := range e.Alerts {
		if st.watchdogReceived(a.Labels, a.Firing) {
			continue
		}
		subject, reason, why := st.subject(a.Labels)
		if reason != "" {
			st.emit(Ignored{Reason: reason, Why: why, Labels: a.Labels})
			continue
		}
		if a.Firing {
			st.firing(subject, a)
		} else {
			st.resolved(subject, a)
		}
	}
}

// subject reads what an alert is about, or says why it is ignored: a word and a sentence.
func (st *stepper) subject(labels map[string]string) (s evidence.Subject, reason, why string) {
	if labels[labelAct] != "act" {
		return evidence.Subject{}, "not_acting", `its label hypervigil is not "act"`
	}
	needed := []string{labelAlert, labelCluster, labelVM, labelInstance, labelFault, labelSeverity}
	if namesService(labels) {
		needed = []string{labelAlert, labelCluster, labelVM}
	}
	for _, label := range needed {
		if labels[label] == "" {
			return evidence.Subject{}, "label_missing", "label " + label + " is missing"
		}
	}
	s = evidence.Subject{
		VM:       evidence.VM{Cluster: labels[labelCluster], Name: labels[labelVM]},
		Instance: labels[labelInstance],
		Fault:    faultOf(labels),
	}
	if !s.Fault.Known() || s.Fault.OfService() != namesService(labels) {
		return s, "unknown_fault", fmt.Sprintf("unknown fault class %q", labels[labelFault])
	}
	vm, ok := st.s.inventory(s.VM)
	if !ok && s.Fault.OfService() && st.s.Config.Cluster(s.Cluster) != nil { // another cluster may belong to another receiver
		return s, "unknown_service", fmt.Sprintf("%s is not in the inventory", s.VM)
	}
	if !ok {
		return s, "not_in_inventory", fmt.Sprintf("%s is not in the inventory", s.VM)
	}
	if s.Fault.OfService() {
		service := serviceNamed(vm, labels[labelService])
		if service == nil {
			return s, "unknown_service", fmt.Sprintf("%s has no service %q in the inventory", s.VM, labels[labelService])
		}
		s.Instance = service.Name
	}
	if !st.s.has(s) {
		return s, "unknown_instance", fmt.Sprintf("%s has no instance %q in the inventory", s.VM, s.Instance)
	}
	return s, "", ""
}

// namesService reports whether an alert is about a service other than SQL Server. A site may give all of its alerts the label service.
func namesService(labels map[string]string) bool {
	return labels[labelInstance] == "" && labels[labelService] != ""
}

// faultOf is the fault class in an alert's labels. For a service it is only a first guess (classify).
func faultOf(labels map[string]string) evidence.Fault {
	f := evidence.Fault(labels[labelFault])
	if namesService(labels) && f != evidence.WindowsServiceHang {
		return evidence.WindowsService
	}
	return f
}

func (st *stepper) firing(subject evidence.Subject, a NotifiedAlert) {
	alert := Alert{
		Name: a.Labels[labelAlert], Labels: a.Labels, Fingerprint: a.Fingerprint,
		StartsAt: a.StartsAt, Firing: true, ReceivedAt: st.now, FirstAt: st.now,
	}
	open := st.openOf(subject.VM, func(i *Incident) bool { return i.alertedBy(subject) })
	if len(open) == 0 {
		open = st.openOf(subject.VM, func(i *Incident) bool { return i.Subject == subject })
		for _, i := range open {
			i.renamed()
		}
	}
	if len(open) > 0 {
		st.updateAlert(open[0], alert) // there is one at most
		return
	}
	// A repeated alert does not reopen a closed incident: only one that began later opens a new one (G5).
	ids, _ := st.s.Incidents.of.get(machine(subject.VM))
	for _, id := range ids {
		old, _ := st.s.Incidents.Get(id)
		if old.alertedBy(subject) && old.Closed() && old.isAbout(a.StartsAt, st.now) {
			st.emit(LogLine{Message: "alert ignored", Keys: []any{
				"alertname", alert.Name, "incident", old.ID, "reason", "it began before that incident ended",
			}})
			return
		}
	}
	st.begin(subject, alert)
}

// updateAlert gives an open incident the newest notification of its firing alert.
func (st *stepper) updateAlert(i *Incident, alert Alert) {
	if !i.Alert.Firing {
		st.timeline(i, "alert fires again", "since "+display.Clock(alert.StartsAt, st.now))
	}
	beganAfterHealth := !i.HealthyAt.IsZero() && alert.StartsAt.After(i.HealthyAt)
	switch {
	case beganAfterHealth && i.begun() && i.Phase == Verifying: // a relapse or another fault: the next snapshots will show it
		i.Healthy = 0
		i.Asked = ""
		i.Next = st.now
	case beganAfterHealth:
		// A new fault began before the end of the old one was confirmed: nothing that was read before counts any more.
		st.timeline(i, "not healthy any more", "the alert fired again")
		i.HealthyAt = time.Time{}
		i.Healthy = 0
	}
	alert.FirstSign = i.Alert.FirstSign
	switch {
	case i.Alert.StartsAt.Equal(alert.StartsAt):
		alert.FirstAt = i.Alert.FirstAt
	case alert.FirstSign.IsZero():
		alert.FirstSign = earliest(i.Alert.StartsAt, i.OpenedAt)
	}
	i.Alert = alert
}

// alerted is the subject that the incident's alert names. The fault class may have been corrected since (classify).
func (i Incident) alerted() evidence.Subject {
	s := i.Subject
	if f := faultOf(i.Alert.Labels); f.Known() {
		s.Fault = f
	}
	return s
}

// alertedBy reports whether an alert about a subject belongs to the incident. A service has one incident for all of its alerts.
func (i *Incident) alertedBy(subject evidence.Subject) bool {
	if subject.Fault.OfService() {
		return i.ByHand == nil && i.VM == subject.VM && i.otherService() == subject.Instance
	}
	return i.alerted() == subject
}

// renamed prepares the incident for the alert of its corrected class, which the rules raise instead of the first one. The end of
// the first alert proves nothing, so the snapshots forget it.
func (i *Incident) renamed() {
	i.Snapshots = slices.Clone(i.Snapshots)
	for n, snap := range i.Snapshots {
		alertEnded := snap.Alert.Known() && !snap.Alert.Value.Active && !snap.Alert.Value.Suppressed
		if alertEnded {
			withoutAlert := *snap
			withoutAlert.Alert = evidence.Reading[evidence.Alert]{}
			i.Snapshots[n] = &withoutAlert
		}
	}
}

// maxLinger is how long Alertmanager may report an alert whose fault has ended. Prometheus limits each alert to four times its resend
// delay of a minute, and renews it while it fires (prometheus/prometheus, rules/alerting.go).
const maxLinger = 5 * time.Minute

// isAbout reports whether an alert that began at this time belongs to the incident's fault. It does if it began before the fault ended.
func (i Incident) isAbout(began, now time.Time) bool {
	sameAlert := began.Equal(i.Alert.StartsAt)
	if i.EndUnknown {
		return sameAlert
	}
	// Round removes the monotonic time, which does not show that the clock was set back.
	end := i.lastEnd().Round(0)
	if began.After(end) {
		return false
	}
	// Another alert that still fires long after the end is new: the receiver's clock was ahead of that of Prometheus.
	sinceEnd := now.Round(0).Sub(end)
	mayLinger := sinceEnd >= 0 && sinceEnd < maxLinger
	return sameAlert || mayLinger
}

// lastEnd is when the incident's last action ended or, if later, when SQL Server was seen healthy. An alert that began before
// that belongs to the old fault, a later one is new, even during the hold. It is zero if neither happened because the VM was
// removed from the inventory: the outage may last, and nobody has handled it.
func (i Incident) lastEnd() time.Time {
	end := i.HealthyAt
	if i.begun() {
		end = latest(end, i.Commands[len(i.Commands)-1].Ended)
	}
	return end
}

// begin opens an incident.
func (st *stepper) begin(subject evidence.Subject, alert Alert) {
	vm, _ := st.s.inventory(subject.VM)
	summary := fmt.Sprintf("%s has been firing since %s", alert.Name, display.Clock(alert.StartsAt, st.now))
	i := st.enter(Incident{Subject: subject, Alert: alert, Ladder: ladder(st.s.policy(vm), subject.Fault)}, summary)
	if len(i.Ladder) == 0 {
		st.noLadder(i)
	}
	if i.class().Early {
		st.adoptEarly(i)
	}
}

// enter adds a new incident to the state.
func (st *stepper) enter(opened Incident, summary string) *Incident {
	vm, _ := st.s.inventory(opened.VM)
	stamp := st.now.UTC().Format("20060102T150405.000")
	opened.ID = fmt.Sprintf("%s.%s.%s.%s.%s", opened.Cluster, opened.VM.Name, opened.Instance, opened.Fault, stamp)
	opened.OpenedAt = st.now
	opened.Next = st.now
	opened.Policy = vm.Policy
	st.s.Incidents = st.s.Incidents.With(opened)
	i := st.adopt(opened)
	st.setPhase(i, Open, summary)
	i.ServerStarted = st.s.VMs.of(i.VM).Identity.Baseline[st.witness(i)].StartTime
	beforeAlert := i.Alert.StartsAt.Add(-time.Minute)
	for _, o := range st.owners(i) {
		if i.OwnerBefore == "" || !o.Since.After(beforeAlert) {
			i.OwnerBefore = o.Node
		}
	}
	return i
}

// resolved notes that the alert has ended. That is no proof of health, because a missing series also resolves an alert.
func (st *stepper) resolved(subject evidence.Subject, a NotifiedAlert) {
	for _, i := range st.openOf(subject.VM, func(i *Incident) bool { return i.alertedBy(subject) && i.Alert.Firing }) {
		if a.StartsAt.Before(i.Alert.StartsAt) {
			continue // the end of an older firing, delivered late
		}
		if subject.Fault.OfService() && !maps.Equal(a.Labels, i.Alert.Labels) {
			continue // the end of another alert about the same service
		}
		i.Alert.Firing = false
		i.Alert.ReceivedAt = st.now
		st.timeline(i, "alert resolved", "")
	}
}

// The line of the timeline about an acknowledgement is "by NAME" or "by NAME: NOTE".
const (
	acknowledgement = "acknowledged"
	acknowledgedBy  = "by "
	noteFollows     = ": "
)

// AcknowledgedBy is who acknowledged the incident last, and the note for colleagues; empty if nobody did.
func (i *Incident) AcknowledgedBy() (by, note string) {
	if !i.Acked && !i.Noted {
		return "", ""
	}
	for _, e := range slices.Backward(i.Timeline) {
		if e.Event == acknowledgement {
			by, note, _ = strings.Cut(strings.TrimPrefix(e.Detail, acknowledgedBy), noteFollows)
			return by, note
		}
	}
	return "", ""
}

func (st *stepper) acknowledged(e Acknowledged) {
	i, ok := st.incident(e.Incident)
	if !ok {
		return
	}
	by := acknowledgedBy + nameOf(e.By, e.Unverified)
	if e.Text != "" {
		by += noteFollows + e.Text
	}
	st.timeline(i, acknowledgement, by)
	if e.Attends {
		i.AttendedAt = st.now
	}
	if e.Note {
		i.Noted = true
		return
	}
	i.Acked = true
	st.acknowledgeDenials(i)
	if i.Latches {
		i.Latches = false
		st.audit(i, audit.Entry{Event: "latch released", By: nameOf(e.By, e.Unverified)})
		st.wake(st.openOf(i.VM, every))
	}
}
