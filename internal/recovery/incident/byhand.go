package incident

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/ledger/audit"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// An action by hand is an incident without a fault (evidence.Planned). It goes through the same steps as a recovery, with two
// differences: the guards judge it by Guard.ByHand, and it never waits. If it cannot start at once, it ends, and the operator
// decides again.

// startLimit is how long an action by hand tries to begin if a reading fails.
const startLimit = 30 * time.Second

// Requested is an operator's request for an action by hand. The sender of the event has verified the identity.
type Requested struct {
	At
	ID       string // of the request
	VM       evidence.VM
	Instance string // for restart_service, or the name of another service; may be empty if the VM has only one
	Rung     remedy.Rung
	To       string // for live_migrate; empty: the best node
	By       string
	Reason   string
	// Confirmed are the keys of what the operator agrees to interrupt.
	Confirmed []string
}

// ManualRungs lists the actions that an operator can start by hand, the mildest first.
func ManualRungs() []remedy.Rung {
	return []remedy.Rung{remedy.LiveMigrate, remedy.RestartService, remedy.ShutdownRestart, remedy.ResetVM}
}

// ManualRungsOn lists those of ManualRungs that a machine of a layer has.
func ManualRungsOn(layer config.Layer) []remedy.Rung {
	return slices.DeleteFunc(ManualRungs(), func(r remedy.Rung) bool { return !layer.HasRung(string(r)) })
}

// Declined is an operator's request that was not accepted. Its sender finds it by the request's ID.
type Declined struct {
	ID string
	// Incident is the incident that prevents the request; empty if there is none.
	Incident string
	Why      string
}

// keepDeclined is how many declined requests the state keeps.
const keepDeclined = 32

// decline records a request that is not accepted.
func (st *stepper) decline(d Declined, e audit.Entry) {
	dropped := max(0, len(st.s.Declined)+1-keepDeclined)
	st.s.Declined = append(slices.Clone(st.s.Declined[dropped:]), d)
	e.Detail = d.Why
	i, _ := st.incident(d.Incident)
	st.audit(i, e)
	st.emit(LogLine{Message: "request declined", Keys: []any{"request", e.Event, "by", e.By, "reason", d.Why}})
}

// requested begins an action by hand, unless something that is known already prevents it. Everything else is read first.
func (st *stepper) requested(e Requested) {
	subject, why := st.subjectOf(e)
	blockedBy := ""
	if why == "" {
		why, blockedBy = st.prevented(subject, e)
	}
	if why != "" {
		st.decline(Declined{ID: e.ID, Incident: blockedBy, Why: why}, audit.Entry{
			Event: "action by hand declined", Cluster: e.VM.Cluster, VM: e.VM.Name, By: e.By,
		})
		return
	}
	st.enter(*st.handIncident(subject, e), fmt.Sprintf("%s starts %s by hand: %s", e.By, e.Rung, e.Reason))
}

// subjectOf is what a request is about, or a sentence that says what is wrong with it.
func (st *stepper) subjectOf(e Requested) (subject evidence.Subject, why string) {
	subject = evidence.Subject{VM: e.VM, Instance: evidence.NoInstance, Fault: evidence.Planned}
	vm, ok := st.s.inventory(e.VM)
	switch {
	case !ok:
		return subject, fmt.Sprintf("%s is not in the inventory", e.VM)
	case !slices.Contains(ManualRungsOn(vm.RunsOn), e.Rung):
		possible := rungNames(ManualRungsOn(vm.RunsOn))
		return subject, fmt.Sprintf("%q is not an action that you can start by hand; use one of %s", e.Rung, possible)
	case !slices.Contains(st.s.Config.ApproverNames(), e.By):
		return subject, fmt.Sprintf("%q is not in receiver.approvers", e.By)
	case strings.TrimSpace(e.Reason) == "":
		return subject, "a reason is required, so that others know why"
	case e.To != "" && e.Rung.Kind() != config.OnNode:
		return subject, fmt.Sprintf("%s does not move the VM, so it has no destination", e.Rung)
	case e.Rung.Kind() != config.OnService: // the action is about the whole VM
		return subject, ""
	}
	if named, ok := requestedInstance(e, vm); ok {
		return plannedOf(e.VM, vm, named), ""
	}
	kind := "SQL Server instance"
	if len(vm.Services) > 0 {
		kind += " or service"
	}
	return subject, fmt.Sprintf("%s has no %s %q; use one of %s", e.VM, kind, e.Instance, strings.Join(restartableNames(vm), ", "))
}

// requestedInstance finds the instance or service that a request means. The request needs no name if the VM has only one SQL Server, or
// only one thing to restart.
func requestedInstance(e Requested, vm *config.VirtualMachine) (string, bool) {
	names := restartableNames(vm)
	onlyOne := len(vm.SQLServers) == 1 || len(names) == 1
	implied := e.Instance == "" && onlyOne
	for _, name := range names {
		if implied || strings.EqualFold(name, e.Instance) {
			return name, true
		}
	}
	return "", false
}

// restartableNames lists the instances and other services of a VM.
func restartableNames(vm *config.VirtualMachine) []string {
	return slices.DeleteFunc(instancesOf(vm), func(name string) bool { return name == evidence.NoInstance })
}

// plannedOf is the subject of an action by hand on an instance, on another service, or on the whole VM.
func plannedOf(id evidence.VM, vm *config.VirtualMachine, instance string) evidence.Subject {
	if vm.Service(instance) != nil {
		return evidence.Subject{VM: id, Instance: instance, Fault: evidence.PlannedService}
	}
	return evidence.Subject{VM: id, Instance: instance, Fault: evidence.Planned}
}

func rungNames(rungs []remedy.Rung) string {
	names := make([]string, len(rungs))
	for n, r := range rungs {
		names[n] = string(r)
	}
	return strings.Join(names, ", ")
}

// handIncident is an incident for an action by hand, which is not part of the state yet.
func (st *stepper) handIncident(subject evidence.Subject, e Requested) *Incident {
	// No alert has these labels.
	labels := map[string]string{"alertname": "HypervigilByHand", "cluster": subject.Cluster, "vm": subject.VM.Name}
	return &Incident{
		Subject: subject, Ladder: []remedy.Rung{e.Rung}, OpenedAt: st.now,
		ByHand: &guard.ByHand{ID: e.ID, By: e.By, Reason: e.Reason, To: e.To, Confirmed: e.Confirmed},
		Alert:  Alert{StartsAt: st.now, Labels: labels},
	}
}

// prevented says what prevents an action by hand according to the state alone, such as an action that is running. why is empty if
// nothing does. blockedBy is the incident of the running action; empty if there is another reason.
func (st *stepper) prevented(subject evidence.Subject, e Requested) (why, blockedBy string) {
	running := st.openOf(subject.VM, func(i *Incident) bool { return i.runsByHand() && !i.hiddenFrom(subject.Fault) })
	if len(running) > 0 {
		other := running[0]
		started := display.Clock(other.OpenedAt, st.now)
		why = fmt.Sprintf("%s started %s at %s, and it is still running: %s", other.ByHand.By, other.Ladder[0], started, other.ByHand.Reason)
		return why, other.ID
	}
	v, stopped := guard.Decide(st.withoutReadings(st.handIncident(subject, e)))
	if !stopped {
		return "", ""
	}
	if !v.Means(guard.AnotherAction) {
		return v.Because(), ""
	}
	for _, attempt := range st.s.Incidents.past(subject.Cluster) {
		counts := !attempt.OfService || subject.Fault.OfService() // SQL Server waits for no other service
		if counts && attempt.Ended.IsZero() {
			blockedBy = attempt.Incident
		}
	}
	return v.Because(), blockedBy
}

// withoutReadings lists the verdicts that need no reading.
func (st *stepper) withoutReadings(i *Incident) []guard.Verdict {
	in := st.input(i)
	in.Snapshots = nil
	return slices.DeleteFunc(guard.Evaluate(*in), guard.Verdict.Unread)
}

// runsByHand reports whether an action by hand is in progress. The action counts as running until SQL Server is healthy again.
func (i *Incident) runsByHand() bool { return i.ByHand != nil && i.pending() && i.HealthyAt.IsZero() }

// confirmByHand asks every guard about an action by hand, which then begins or ends.
func (st *stepper) confirmByHand(i *Incident, snap *evidence.Snapshot) {
	in := st.input(i)
	before := i.Verdicts
	i.Verdicts = guard.Evaluate(*in)
	v, stopped := guard.Decide(i.Verdicts)
	late := st.now.Sub(i.OpenedAt) > startLimit
	switch {
	case !stopped && !late:
		plan := st.draft(i, in, snap)
		st.plan(i, in, snap, plan)
		plan.explain(i)
		return
	case !stopped:
		st.notStarted(i, "it could not begin within "+display.Duration(startLimit))
		return
	}
	st.countRefusals(i, before, i.Verdicts)
	if v.Unread() && !late {
		st.setPhase(i, Confirming, "Checking whether the action can start: "+v.Because())
		i.Next = st.now.Add(readEvery)
		return
	}
	st.notStarted(i, v.Because())
}

// notStarted ends an action by hand of which nothing was sent.
func (st *stepper) notStarted(i *Incident, why string) {
	i.dropAttempt()
	i.ClosedAt = st.now
	i.Asked = ""
	i.Next = time.Time{}
	st.setPhase(i, Refused, "Not started: "+why)
}

// movedStopped reports whether an action by hand moved a VM whose SQL Server had been stopped on purpose before, and still is.
func (i *Incident) movedStopped() bool {
	if i.lastMove() == nil || i.StoppedSince.IsZero() {
		return false
	}
	return !i.StoppedSince.After(i.Attempts[0].Started)
}

// byHandSummary says what an action by hand has done, in the past tense.
func (i *Incident) byHandSummary() string {
	hand := i.ByHand
	if !i.begun() {
		return fmt.Sprintf("%s started %s by hand, but nothing was left to do. Reason: %s", hand.By, i.Ladder[0], hand.Reason)
	}
	var what string
	switch i.Ladder[0] {
	case remedy.RestartService:
		what = "restarted " + subjectName(i.Subject)
	case remedy.ShutdownRestart:
		what = "restarted the guest OS"
	case remedy.ResetVM:
		what = "reset the VM"
	case remedy.LiveMigrate:
		what = "live-migrated the VM"
	default: // no other rung can be started by hand
	}
	if move := i.lastMove(); move != nil {
		what += " to " + move.To
	}
	return fmt.Sprintf("%s %s by hand (%s). Reason: %s", hand.By, what, commandsSent(i), hand.Reason)
}
