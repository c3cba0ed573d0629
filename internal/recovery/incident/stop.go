package incident

import (
	"cmp"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
)

// rememberStop notes which event of the guest's log belongs to the service's present stop, and since when the service is stopped.
// The snapshot must have the service.
func (st *stepper) rememberStop(i *Incident, snap *evidence.Snapshot) {
	service := snap.Service.Value
	stopped := service.State == wmi.ServiceStopped
	previous := i.StopEvent
	known := previous
	startedAndFailed := stopped && i.Service.State == wmi.ServiceStopped && service.ExitCode != i.Service.ExitCode
	if startedAndFailed { // another exit code shows a run between the two readings, so the known event belongs to an earlier stop
		known = guard.StopEvent{Past: cmp.Or(previous.At, previous.Past)}
	}
	st.outdateStop(i, snap) // it reads the previous i.StopEvent, which is replaced below

	searchedSince := i.OpenedAt.Add(-earlyFor - earlyGap) // early readings may have searched the log this long before the incident
	event := known.Next(snap, searchedSince, i.Alert.StartsAt)
	if event.At.IsZero() && st.s.Jumps.ahead(st.now) > 0 { // the clock of the alert may have jumped too
		event = known.Next(snap, searchedSince, st.earliestInGuest(i.Alert.StartsAt))
	}
	if !event.At.IsZero() && snap.Stop.Value.Outdates(event.Event) {
		event = guard.StopEvent{Past: event.At, Down: event.Down, Read: event.Read}
	}
	i.StopEvent = event
	i.noteStoppedSince(snap, previous)
}

// noteStoppedSince updates since when the service has been stopped. Only a clean stop counts, or one with an event in the log.
// i.StopEvent must already be that of this snapshot, and previous is the one that it replaced.
func (i *Incident) noteStoppedSince(snap *evidence.Snapshot, previous guard.StopEvent) {
	stopped := snap.Service.Value.State == wmi.ServiceStopped
	event := i.StopEvent
	hadEvent := !previous.At.IsZero()
	hasEvent := !event.At.IsZero()
	if hadEvent && !hasEvent {
		i.Service.State = wmi.ServiceRunning // it ran in the meantime, whether a snapshot saw that or not
	}
	cleanOrLogged := hasEvent || guard.LooksStopped(snap)
	stoppedAgain := hadEvent && event.At.After(previous.At)
	switch {
	case !stopped, !cleanOrLogged:
		i.StoppedSince = time.Time{}
	case i.StoppedSince.IsZero(), stoppedAgain:
		i.StoppedSince = snap.Service.At
	default: // somebody may have started and stopped it between two readings
		i.StoppedSince = latest(i.StoppedSince, loggedStop(snap.Stop))
	}
}

// loggedStop is the latest time at which the service can have stopped according to the guest's log; zero if the log does not say.
// The result is by our clock: only the age of the event is taken from the guest's clock.
func loggedStop(r evidence.Reading[wmi.Stop]) time.Time {
	if !r.Known() || r.Value.Event.At.IsZero() || r.Value.Searched.IsZero() {
		return time.Time{}
	}
	answered := r.At.Add(r.Took)
	age := r.Value.Searched.Sub(r.Value.Event.At) - time.Second // the log has whole seconds
	return answered.Add(-max(0, age))
}

// outdateStop forgets that a service was stopped on purpose, if its start has failed since, or if the guest has booted since and did not
// start it. A log that has only lost its old events changes nothing.
func (st *stepper) outdateStop(i *Incident, snap *evidence.Snapshot) {
	stop := snap.Stop.Value
	notStarted := stop.Cause == wmi.StopUnknown && i.stoppedBefore(stop.Boot)
	startFailed := stop.Cause == wmi.StopFailed && !stop.Event.Crash()
	service := snap.Service.Value
	// G31 is asked again only if it would pass, and it never does for a service that Hypervigil may not start.
	crashedSince := service.StartMode != "Auto" && i.Service.StoppedWithoutError() && guard.ProcessAborted(service)
	failedSince := startFailed || crashedSince || guard.FailedWithCode(service)
	runWanted := notStarted || failedSince
	if !i.Deliberate || !runWanted {
		return
	}
	i.Deliberate = false
	operatorDecided := i.Acked || i.TakenOver != nil || i.Rejected != nil
	if i.Phase == Refused && !i.begun() && !operatorDecided {
		i.Rung = 0
		st.setPhase(i, Confirming, i.What()+" was to run again, and does not. Checking again")
	}
}

// stoppedBefore reports whether the service stopped before a time of the guest's clock. SQL Server's own event shows that even if our
// clock was wrong when the incident was opened.
func (i *Incident) stoppedBefore(t time.Time) bool {
	logged := cmp.Or(i.StopEvent.At, i.StopEvent.Past)
	if !logged.IsZero() && logged.Before(t) {
		return true
	}
	return i.OpenedAt.Before(t)
}
