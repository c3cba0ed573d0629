package incident

import (
	"fmt"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
)

// holdLimit is how long a guard may hold an action before an operator is called.
const holdLimit = 60 * time.Minute

// confirmNeeds lists the readings for the safety checks and for the plan of the present rung.
func (st *stepper) confirmNeeds(i *Incident, query *evidence.Query) {
	in := st.input(i)
	always := []evidence.Field{evidence.FieldLogin, evidence.FieldService, evidence.FieldHost}
	query.Fields = evidence.Unique(guard.Needs(in), in.Rung.Needs(), always)
	if in.Rung != "" {
		query.Prepare = in.PolicyMode() != config.Observe && !in.Found
		if in.Rung.Kind() != config.OnService {
			query.Via = query.Owner
		}
	}
	query.Timeout = readTimeout(i.Fault)
	if i.class().Hangs {
		query.Timeout = st.hangTimeout(i)
	}
	if i.class().Starved {
		query.MaxAge = loadAge
	}
}

// confirm evaluates a snapshot. Unless it shows that the fault is over, the guards decide what happens next.
func (st *stepper) confirm(i *Incident, snap *evidence.Snapshot) {
	if i.ByHand != nil {
		st.confirmByHand(i, snap)
		return
	}
	if i.worksAgain(snap) {
		i.Confirmed = false
		st.setPhase(i, Verifying, i.Works()+". Checking its health")
		st.verify(i, snap)
		return
	}
	st.disprove(i, "the newest reading does not show it healthy") // it may have been healthy before another incident made it wait
	in := st.input(i)
	classChanged := st.classify(i, in)
	if classChanged {
		in = st.input(i)
	}
	if len(i.Ladder) == 0 { // the incident that explained it is over, or its ladder was removed during a health check
		st.recordStorm(i, in)
		st.noLadder(i)
		st.readLater(i)
		return
	}
	st.askGuards(i, in, snap)
}

// askGuards asks every guard about the present rung. If all pass, the rung is planned. Otherwise the deciding verdict is obeyed.
// An incident that was refused for unreadable evidence goes back to its first rung instead, once the evidence can be read again.
func (st *stepper) askGuards(i *Incident, in *guard.Input, snap *evidence.Snapshot) {
	// The draft makes its commands only when they are first needed, so its destination can be explained only when this function returns.
	plan := st.draft(i, in, snap)
	defer plan.explain(i)
	in.Plan = func() string { return st.hashOfDraft(i, in, plan) }

	// The order matters: stillChecked reads the previous verdicts, and noteUnreadable sets UnreadableSince from the new ones.
	before := i.Verdicts
	wasUnreadable := i.Phase == Refused && i.stillChecked()
	i.Verdicts = guard.Evaluate(*in)
	st.noteUnreadable(i)
	readableAgain := wasUnreadable && i.UnreadableSince.IsZero()
	if readableAgain && i.Rung > 0 {
		i.Rung = 0
		i.Next = st.now
		st.setPhase(i, Confirming, "The evidence can be read again. Checking the first action")
		return
	}

	i.noteDeliberate(snap)
	st.recordStorm(i, in)
	i.keepConfirmed()
	if i.Phase == Open {
		st.setPhase(i, Confirming, "Checking the fault")
	}
	decisive, stopped := guard.Decide(i.Verdicts)
	if !stopped {
		st.plan(i, in, snap, plan)
		return
	}
	st.countRefusals(i, before, i.Verdicts)
	st.noteIntent(i, in, decisive)
	st.obey(i, in, decisive, plan)
}

// noteDeliberate remembers that G31 has found a deliberate stop, until the service has been started and has failed.
func (i *Incident) noteDeliberate(snap *evidence.Snapshot) {
	deliberate, known := guard.Deliberate(i.Verdicts)
	// StoppedSince is set only for a clean or logged stop. So a service that is stopped without it has failed.
	failedSince := i.StoppedSince.IsZero() && snap.Service.Value.State == wmi.ServiceStopped
	switch {
	case deliberate:
		i.Deliberate = true
	case known && failedSince:
		i.Deliberate = false
	}
}

// obey does what the deciding verdict says: wait, give the rung up, or ask an operator.
func (st *stepper) obey(i *Incident, in *guard.Input, decisive guard.Verdict, plan *draft) {
	switch decisive.Outcome {
	case guard.Hold:
		// An operator is shown a certain wait, such as a cool-down, rather than a reading that has just failed.
		shown, _ := guard.Decide(i.Certain())
		st.held(i, shown, shown.Because())
		if shown.Guard != decisive.Guard && i.Phase != Escalated {
			i.Next = st.nextRead(i, decisive) // the deciding check still needs its readings, although another one is shown
		}
	case guard.Refuse:
		st.refused(i, in, decisive, plan)
	case guard.Propose:
		st.askForApproval(i, in, decisive, plan)
	case guard.Pass, guard.NotApplicable:
	}
}

// askForApproval shows the plan to an operator, unless one has already rejected the same case.
func (st *stepper) askForApproval(i *Incident, in *guard.Input, decisive guard.Verdict, plan *draft) {
	if i.Rejected != nil && slices.Contains(i.Rejected.Cases, i.caseNow()) {
		st.setPhase(i, Refused, i.Rejected.summary())
		st.readLater(i)
		return
	}
	i.Plan = proposal(in, plan)
	if decisive.Means(guard.GuestStarved) {
		i.Plan = nil // no rung gives the VM more resources
	}
	st.endApproval(i)
	needs := needsApproval
	if guard.Any(i.Verdicts, guard.NotApprovable) {
		needs = needsOperator // an approval would not help
	}
	st.setPhase(i, Proposed, needs+decisive.Because())
	st.offer(i, in, plan)
	st.readLater(i)
}

// classify corrects the fault class by what a snapshot shows. The alert only knows that the port refuses, which happens if SQL
// Server has stopped, and if it hangs and has no room for more connections. Once a command was sent, the class stays. It
// returns whether the class has changed.
func (st *stepper) classify(i *Incident, in *guard.Input) bool {
	alertClass, _ := guard.ClassOf(i.alerted().Fault)
	if !alertClass.Unsure || i.begun() {
		return false
	}
	fault := guard.Class(in)
	if fault == i.Fault {
		return false
	}
	vm, _ := st.s.inventory(i.VM)
	i.Fault = fault
	i.Ladder = ladder(st.s.policy(vm), fault)
	i.Rung = 0
	st.timeline(i, "fault class changed", fmt.Sprintf("the service and its process show a %s fault", fault))
	return true
}

// noteUnreadable remembers since when G8's evidence cannot be read. G8 limits how long that may last, however old the incident is.
func (st *stepper) noteUnreadable(i *Incident) {
	switch {
	case !guard.Any(i.Verdicts, guard.FaultUnread):
		i.UnreadableSince = time.Time{}
	case i.UnreadableSince.IsZero():
		i.UnreadableSince = st.now
	}
}

// stillChecked reports whether the guards are asked again although the incident is refused or escalated. That is so if the reason
// may pass by itself: evidence that cannot be read (G8, unless something was done already), or a hold that lasted too long. A
// guest that did not answer for some minutes, or a pause of some hours, must not end automatic recovery for the rest of the
// night.
func (i *Incident) stillChecked() bool {
	if i.ExplainedBy != "" {
		return false
	}
	switch i.Phase {
	case Refused:
		v, _ := guard.Decide(i.Verdicts)
		return !i.actedWithoutCutOff() && v.Means(guard.FaultUnread)
	case Escalated:
		return i.HeldBy != ""
	case Open, Confirming, Waiting, Proposed, Acting, Verifying, Recovering, Healed, Reported:
	}
	return false
}

// held waits for a guard. After holdLimit an operator is called, but the wait continues.
func (st *stepper) held(i *Incident, v guard.Verdict, why string) {
	lasted := st.lasted(&i.HeldSince)
	if by := v.Guard + " " + v.Reason; i.HeldBy != by {
		i.HeldBy = by
		st.timeline(i, "held", why)
	}
	// No operator is called because of a maintenance. It may take longer than holdLimit, and it ends by itself.
	_, inMaintenance := st.s.running(i.VM, st.now)
	waitIsPlanned := inMaintenance && i.Phase != Escalated
	if lasted > holdLimit && !waitIsPlanned {
		// escalate clears HeldSince and HeldBy. They are put back, because the wait continues.
		since := i.HeldSince
		by := i.HeldBy
		st.escalate(i, "waited for more than "+display.Duration(holdLimit)+": "+why)
		i.HeldSince = since
		i.HeldBy = by
		return
	}
	i.Next = st.nextRead(i, v)
	if v.Means(guard.MoreReadings) {
		st.setPhase(i, Confirming, "Checking the fault")
		return
	}
	st.setPhase(i, Waiting, waiting+why)
}

// refused handles a refusal. If it is only about who may act, or such a fault is only reported, the incident is Reported. Otherwise the
// next rung of the ladder is tried. If there is none, the incident is Refused.
func (st *stepper) refused(i *Incident, in *guard.Input, v guard.Verdict, plan *draft) {
	why := v.Because()
	switch {
	case v.Means(guard.WhoMayAct):
		i.Plan = proposal(in, plan)
		st.setPhase(i, Reported, reportedOnly+why+". All other safety checks passed")
	case v.Means(guard.ReportOnly):
		st.setPhase(i, Reported, reportedOnly+why)
	case i.Rung+1 < len(i.Ladder):
		st.timeline(i, "rung refused", string(in.Rung)+": "+why)
		i.Rung++
		i.Next = st.now
		return
	default:
		i.Plan = proposal(in, plan)
		st.setPhase(i, Refused, noAction+why)
	}
	st.readLater(i)
}
