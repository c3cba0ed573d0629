package overview

import (
	"cmp"
	"fmt"
	"time"

	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// Brief is an open incident in the few words of a page: "guest OS does not respond. Recovery waits until 20:04 (cool-down)."
type Brief struct {
	Symptom string
	Next    string    // what happens next
	Until   time.Time // when Hypervigil acts at the earliest, if that is known
	Check   string    // the safety check that delays or prevents the action
}

// asksForApproval is Brief.Next while a plan is offered. The rules copy it into their summaries.
const asksForApproval = "Recovery waits for your approval"

// BriefOf describes an open incident.
func BriefOf(i *incident.Incident, now time.Time) Brief {
	b := Brief{Symptom: briefSymptom(i), Next: "Hypervigil checks the fault"}
	verdict, stopped := Decisive(i)
	check := ""
	// For a starved guest, the name of the safety check would explain nothing.
	if stopped && verdict.Stops() && !verdict.Means(guard.GuestStarved) {
		check = verdict.Name
	}
	switch stateInPage(i, now) {
	case NeedsApproval:
		b.Next = asksForApproval
	case Escalated:
		if acted(i) {
			b.Next = Upper(RecoveryOf(i)) + " did not help"
		} else {
			b.Next = "Hypervigil cannot recover it"
			b.Check = check
		}
	case Blocked:
		b.Next = "Recovery is blocked"
		b.Check = check
	case Reported:
		b.Next = "Hypervigil only reports it"
	case Waiting:
		until := Next(i, now).At
		if verdict.Means(guard.Paused) && display.NeverEnds(until, now) { // only the pause after a lost ledger has no end
			b.Next = "Recovery is off"
			b.Check = "lost ledger"
		} else {
			b.Next = "Recovery waits"
			b.Check = check
			b.Until = until
		}
	case Acting:
		b.Next = "Recovery is in progress"
	case Stopped:
		b.Next = "It was stopped on purpose"
	case Healed, Done, Healthy:
		b.Next = i.What() + " works again"
	case Down, Alerting, NotReady, Paused, Confirming, RecoveryOff, Degraded, Unknown:
	}
	return b
}

// stateInPage is the state that a page describes. If Hypervigil may not act, no recovery follows a wait or a need for approval.
func stateInPage(i *incident.Incident, now time.Time) State {
	state, _ := Classify(i, now)
	withoutOffer := i.Phase == incident.Proposed && state == Escalated
	wouldAsk := withoutOffer && !acted(i) && !guard.Any(i.Verdicts, guard.GuestStarved)
	if (state == Waiting || wouldAsk) && onlyReports(i) {
		return Reported
	}
	return state
}

// briefSymptom says in a few words what is broken.
func briefSymptom(i *incident.Incident) string {
	switch outcomeOf(i) {
	case givenUp:
		return "the cluster does not start it"
	case returning:
		return "it is not back yet"
	}
	class, _ := guard.ClassOf(i.Fault)
	if i.Fault.OfService() && class.Title != "" && i.ByHand == nil {
		return fmt.Sprintf(class.Title, i.What())
	}
	return cmp.Or(class.Brief, "an operator works on it")
}

// RecoveryOf names the last action of an incident by who decided it.
func RecoveryOf(i *incident.Incident) string {
	switch n := len(i.Commands); {
	case i.ByHand != nil:
		return "the action by hand"
	case n > 0 && i.Commands[n-1].By != "":
		return "the approved recovery"
	}
	return "automatic recovery"
}

// Attended is when an operator acknowledged or took over an incident; zero if nobody did.
func Attended(i *incident.Incident) time.Time {
	if i.TakenOver != nil {
		return i.TakenOver.At
	}
	return i.AttendedAt
}

// AlertOf returns the name of the alert whose runbook describes a fault; empty if there is none.
func AlertOf(f evidence.Fault) string {
	class, _ := guard.ClassOf(f)
	return class.Alert
}
