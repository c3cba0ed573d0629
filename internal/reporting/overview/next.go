package overview

import (
	"time"

	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// Actor is who acts next about a fault.
type Actor string

// The actors.
const (
	Operator Actor = "operator"
	Itself   Actor = "hypervigil"
	Nobody   Actor = "nobody" // nothing is left to do, or another incident leads
)

// Turn says who acts next, and when.
type Turn struct {
	Who Actor `json:"who"`
	// At is when Hypervigil would act at the earliest, if a safety check delays it until a known time.
	At time.Time `json:"at,omitzero"`
}

// How long Hypervigil may wait before an operator should act instead: for its own limits, and for what ends by itself, such as an update.
const (
	longLimit = 2 * time.Minute
	longWait  = 10 * time.Minute
)

// Next says who acts next about an incident. The pages, the API, hypervigilctl and the metrics, and so alerts and dashboards, all use it.
func Next(i *incident.Incident, now time.Time) Turn {
	switch {
	case i.Closed() && i.Latches:
		return Turn{Who: Operator}
	case i.Closed(), watched(i), !i.HealthyAt.IsZero(), i.ExplainedBy != "":
		return Turn{Who: Nobody}
	}
	if v, is := guard.Find(i.Verdicts, guard.Maintained); is && (i.Phase == incident.Waiting || i.Phase == incident.Confirming) {
		return Turn{Who: Itself, At: v.Until.UTC()}
	}
	turn := Turn{Who: Itself}
	switch i.Phase {
	case incident.Proposed, incident.Escalated:
		return Turn{Who: Operator}
	case incident.Refused, incident.Reported:
		if i.Deliberate || !hurts(i) {
			return Turn{Who: Nobody}
		}
		return Turn{Who: Operator}
	case incident.Healed:
		return Turn{Who: Nobody}
	case incident.Waiting:
		if !unconfirmed(i) {
			turn = waits(i, now)
		}
	case incident.Open, incident.Confirming, incident.Acting, incident.Verifying, incident.Recovering:
	}
	if overdue(i, now) {
		turn.Who = Operator
	}
	return turn
}

// waits says who acts next while a safety check delays the action.
func waits(i *incident.Incident, now time.Time) Turn {
	v, stopped := Decisive(i)
	turn := Turn{Who: Itself}
	if !stopped {
		return turn
	}
	left := v.Until.Sub(now)
	if left > time.Second { // otherwise the check only needs a new reading
		turn.At = v.Until.UTC()
	}
	if v.Means(guard.NoEnd) || left > longWait && !v.Means(guard.GuestRestarts) || v.Means(guard.OwnLimit) && (v.Until.IsZero() || left > longLimit) {
		turn.Who = Operator
	}
	return turn
}

// overdue reports whether SQL Server has been down for longer than a recovery usually takes.
func overdue(i *incident.Incident, now time.Time) bool {
	c, _ := guard.ClassOf(i.Fault)
	longerThanUsual := !i.Alert.StartsAt.IsZero() && c.Usual > 0 && now.Sub(i.Alert.StartsAt) > c.Usual
	return longerThanUsual && !i.Deliberate && (!accepts(i) || onlyAlerted(i)) && !guard.Any(i.Verdicts, guard.GuestRestarts)
}

// onlyAlerted reports whether a service has an active alert, but has always worked for Hypervigil. Another exporter may see more.
func onlyAlerted(i *incident.Incident) bool {
	n := len(i.Snapshots)
	return i.Fault.OfService() && i.Phase == incident.Verifying && len(i.Verdicts) == 0 && n > 0 && i.Snapshots[n-1].Alert.Value.Active
}
