package overview

import (
	"time"

	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// A restart takes SQL Server down for a moment, which can open a second incident. This echo is no event of its own.

// echoLag is how much later than its action an echo may be seen to end. Each incident has its own readings.
const echoLag = 15 * time.Second

// recentActions are the incidents that have sent a command, and are open or still listed as ended, by VM.
type recentActions map[evidence.VM][]*incident.Incident

func recentActionsOf(s *incident.State, now time.Time) recentActions {
	actions := recentActions{}
	for i := range s.Incidents.All() {
		recent := !i.Closed() || now.Sub(i.ClosedAt) < endedFor
		if recent && acted(&i) {
			actions[i.VM] = append(actions[i.VM], new(i))
		}
	}
	return actions
}

// sourceOf returns the incident of which another one is the echo; nil if there is none. A fault that lasts is no echo.
func (actions recentActions) sourceOf(i *incident.Incident) *incident.Incident {
	over := i.Closed() || healthyButWatched(i)
	endSeen := !i.HealthyAt.IsZero() && !i.EndUnknown
	if !over || !endSeen || acted(i) {
		return nil
	}
	for _, source := range actions[i.VM] {
		if i.InterruptedBy(source) && endedWith(source, i) {
			return source
		}
	}
	return nil
}

// endedWith reports whether the fault of an incident did not outlast the action.
func endedWith(source, i *incident.Incident) bool {
	return source.HealthyAt.IsZero() || i.HealthyAt.Sub(source.HealthyAt) <= echoLag
}
