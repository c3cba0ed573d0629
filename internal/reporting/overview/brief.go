package overview

import (
	"cmp"
	"fmt"
	"time"

	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/rules"
)

// Brief is an open incident in the few words of a page: "guest OS does not respond. Recovery waits until 20:04 (cool-down)."
type Brief struct {
	Symptom string
	Next    string    // what happens next
	Until   time.Time // when Hypervigil acts at the earliest, if that is known
	Check   string    // the safety check that delays or prevents the action
}

// BriefOf describes an open incident.
func BriefOf(i *incident.Incident, now time.Time) Brief {
	c, _ := guard.ClassOf(i.Fault)
	b := Brief{Symptom: cmp.Or(c.Brief, "an operator works on it"), Next: "Hypervigil checks the fault"}
	if i.Fault.OfService() && c.Title != "" && i.ByHand == nil {
		b.Symptom = fmt.Sprintf(c.Title, i.What())
	}
	switch outcomeOf(i) {
	case givenUp:
		b.Symptom = "the cluster does not start it"
	case returning:
		b.Symptom = "it is not back yet"
	}
	v, stopped := Decisive(i)
	check := ""
	if stopped && v.Stops() && !v.Means(guard.GuestStarved) { // the name of its check would explain nothing
		check = v.Name
	}
	state, _ := Classify(i, now)
	if state == Waiting && onlyReports(i) { // no recovery follows the wait
		state = Reported
	}
	switch state {
	case NeedsApproval:
		b.Next = "Recovery waits for your approval"
	case Escalated:
		if b.Next, b.Check = "Hypervigil cannot recover it", check; acted(i) {
			b.Next, b.Check = Upper(RecoveryOf(i))+" did not help", ""
		}
	case Blocked:
		b.Next, b.Check = "Recovery is blocked", check
	case Reported:
		b.Next = "Hypervigil only reports it"
	case Waiting:
		b.Next, b.Check, b.Until = "Recovery waits", check, Next(i, now).At
		if v.Means(guard.Paused) && display.NeverEnds(b.Until, now) { // only the pause after a loss is that long
			b.Next, b.Check, b.Until = "Recovery is off", "lost ledger", time.Time{}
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

// Runbook is the address of the runbook about a fault; empty if there is none.
func Runbook(f evidence.Fault) string {
	c, _ := guard.ClassOf(f)
	if c.Alert == "" {
		return ""
	}
	return rules.Runbooks + "/" + c.Alert + ".md"
}

// Attended is when an operator acknowledged or took over an incident; zero if nobody did.
func Attended(i *incident.Incident) time.Time {
	if i.TakenOver != nil {
		return i.TakenOver.At
	}
	return i.AttendedAt
}
