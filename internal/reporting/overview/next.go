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

// How long Hypervigil may wait before an operator should act instead.
const (
	longLimit = 2 * time.Minute  // for one of its own limits
	longWait  = 10 * time.Minute // for something that ends by itself, such as an update
)

// Next says who acts next about an incident. The pages, the API, hypervigilctl and the metrics, and so alerts and dashboards, all use it.
func Next(i *incident.Incident, now time.Time) Turn {
	switch {
	case i.Closed() && i.Latches:
		return Turn{Who: Operator}
	case i.Closed(), healthyButWatched(i), !i.HealthyAt.IsZero(), i.ExplainedBy != "":
		return Turn{Who: Nobody}
	}
	beforeAction := i.Phase == incident.Waiting || i.Phase == incident.Confirming
	if v, maintained := guard.Find(i.Verdicts, guard.Maintained); maintained && beforeAction {
		return Turn{Who: Itself, At: v.Until.UTC()}
	}
	turn := Turn{Who: Itself}
	switch i.Phase {
	case incident.Proposed, incident.Escalated:
		return Turn{Who: Operator}
	case incident.Refused, incident.Reported:
		if i.Deliberate || !affectsUsers(i) || mayFailOver(i, now) {
			return Turn{Who: Nobody}
		}
		return Turn{Who: Operator}
	case incident.Healed:
		return Turn{Who: Nobody}
	case incident.Waiting:
		if !unconfirmed(i) {
			turn = turnWhileWaiting(i, now)
		}
	case incident.Open, incident.Confirming, incident.Acting, incident.Verifying, incident.Recovering:
	}
	if overdue(i, now) {
		turn.Who = Operator
	}
	return turn
}

// mayFailOver reports whether the cluster inside the guests still has time to bring its SQL Server back.
func mayFailOver(i *incident.Incident, now time.Time) bool {
	class, _ := guard.ClassOf(i.Fault)
	ofInstance := class.Server != guard.ServerUntouched
	return ofInstance && guard.Any(i.Verdicts, guard.FailsOver) && now.Sub(turnBegan(i)) <= class.Usual
}

// turnWhileWaiting says who acts next while a safety check delays the action.
func turnWhileWaiting(i *incident.Incident, now time.Time) Turn {
	v, stopped := Decisive(i)
	turn := Turn{Who: Itself}
	if !stopped {
		return turn
	}
	left := v.Until.Sub(now)
	if left > time.Second { // otherwise the check only needs a new reading
		turn.At = v.Until.UTC()
	}
	clusterActs := v.Means(guard.Storm) && !inStorm(i) // it starts the VMs of a lost node
	if tooLong(v, left) && !clusterActs {
		turn.Who = Operator
	}
	return turn
}

// tooLong reports whether an operator should act instead of waiting for a safety check. left is the rest of the wait.
func tooLong(v guard.Verdict, left time.Duration) bool {
	switch {
	case v.Means(guard.NoEnd):
		return true
	case left > longWait && !v.Means(guard.GuestRestarts):
		return true
	case v.Means(guard.OwnLimit):
		return v.Until.IsZero() || left > longLimit
	}
	return false
}

// overdue reports whether SQL Server has been down, or a service has had its alert, for longer than a recovery usually takes.
// A stop on purpose and a guest that restarts are never overdue.
func overdue(i *incident.Incident, now time.Time) bool {
	c, _ := guard.ClassOf(i.Fault)
	usual := c.Usual
	if awaitsFirstLogin(i) && !i.Alert.Firing { // it gets as long as a boot without an incident
		usual = max(usual, rulesWait)
	}
	longerThanUsual := !i.Alert.StartsAt.IsZero() && c.Usual > 0 && now.Sub(turnBegan(i)) > usual
	if !longerThanUsual || i.Deliberate || guard.Any(i.Verdicts, guard.GuestRestarts) {
		return false
	}
	return !acceptsLogins(i) || onlyAlerted(i)
}

// turnBegan is since when the recovery has been up to Hypervigil. The time in which a plan waited for its approval does not count.
func turnBegan(i *incident.Incident) time.Time {
	began := i.Alert.StartsAt
	for _, a := range i.Approvals {
		if a.Refused == "" && a.Void == "" && a.At.After(began) {
			began = a.At
		}
	}
	return began
}

// onlyAlerted reports whether a service has an active alert, but has always worked for Hypervigil. Another exporter may see more.
func onlyAlerted(i *incident.Incident) bool {
	if !i.Fault.OfService() || len(i.Snapshots) == 0 {
		return false
	}
	neverFailed := i.Phase == incident.Verifying && len(i.Verdicts) == 0
	return neverFailed && i.Snapshots[len(i.Snapshots)-1].Alert.Value.Active
}
