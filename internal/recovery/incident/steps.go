package incident

import (
	"cmp"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
)

// Purpose is the next step for an open incident, and so what is read for it. Each of the six steps has a file of its own,
// with what it reads and one function that evaluates the readings.
//
//	alert ─► Confirm ─ every guard passes ─► Capture ─► Send ─► Await ─ the effect shows ─► Verify ─ healthy for long enough ─► closed
//	             │  ▲                                     ▲         │                         │
//	             ▼  │ the reason for waiting is gone      └─────────┘ the next command        ▼
//	           Watch ◄─ an attempt failed ──────────────────────────────────────── it did not help
type Purpose string

// The steps.
const (
	Confirm Purpose = "confirm" // confirm the fault, and ask every guard
	Capture Purpose = "capture" // read the diagnostics that the rung is about to destroy
	Send    Purpose = "send"    // check once more right before a command, and send it
	Await   Purpose = "await"   // wait for the command's effect
	Verify  Purpose = "verify"  // check that SQL Server is healthy, and stays so
	Watch   Purpose = "watch"   // watch an incident that waits for an operator or for another incident
)

// step is the next step of an incident. It depends only on its state and its actions.
func (i *Incident) step() Purpose {
	switch {
	case i.Capturing:
		return Capture
	case i.nextTry() != nil:
		return Await
	case i.unsent() != nil:
		return Send
	case i.Phase == Acting, i.waitedFor() != nil:
		return Await
	case i.Phase == Verifying, i.Phase == Recovering:
		return Verify
	case i.Phase.looksFor() && i.ExplainedBy == "", i.askedOn():
		return Confirm
	}
	return Watch
}

// due makes every reading of the open incidents that is due, for the oldest first.
func (st *stepper) due() {
	var due []*Incident
	for _, i := range st.work {
		if at, ok := i.nextCheck(); ok && !at.After(st.now) {
			due = append(due, i)
		}
	}
	for m := range st.s.Incidents.due.all() {
		if m.at.After(st.now) {
			break
		}
		if !st.work.has(m.id) {
			i, _ := st.incident(m.id)
			due = append(due, i)
		}
	}
	slices.SortFunc(due, older)
	for _, i := range due {
		st.read(i)
	}
}

// next is the earliest time at which something is due: the Wake of this state.
func (s *State) next() time.Time {
	first := s.watchdogDue()
	isSooner := func(at time.Time) bool { return first.IsZero() || at.Before(first) }
	if due := s.maintenanceDue; !due.IsZero() && isSooner(due) {
		first = due
	}
	if m, ok := s.Incidents.due.first(); ok && isSooner(m.at) {
		return m.at
	}
	return first
}

// read makes the readings for the next step.
func (st *stepper) read(i *Incident) {
	st.s.Queries++
	i.Asked = i.step()
	i.QueryID = st.s.Queries
	request := Read{Incident: i.ID, QueryID: i.QueryID, Purpose: i.Asked, Query: st.newQuery(i)}
	switch i.Asked {
	case Confirm:
		st.confirmNeeds(i, &request.Query)
	case Capture:
		st.captureNeeds(i, &request.Query)
	case Send:
		request.Identify = st.sendNeeds(i, &request.Query)
	case Await:
		st.awaitNeeds(i, &request.Query)
	case Verify:
		st.healthNeeds(i, &request.Query)
	case Watch:
		st.watchNeeds(i, &request.Query)
	}
	if i.Asked != Send && i.Asked != Capture { // a command waits for these two
		st.lengthen(i, &request.Query)
		request.Query.LoginTimeout = st.loginTimeout(request.Query)
	}
	st.emit(request)
}

// readDone evaluates the readings of a step.
func (st *stepper) readDone(e ReadDone) {
	i, ok := st.incident(e.Incident)
	if !ok || i.Closed() {
		return
	}
	snap, spoiled := unspoiled(orEmpty(e.Snapshot), e.Stalls) // an answer has a snapshot or a bundle
	if i.QueryID != e.QueryID || i.Asked == "" {
		// Nobody needs this answer any more. But if it shows a storm, that still counts.
		in := st.input(i)
		in.Snapshots = []*evidence.Snapshot{snap}
		st.recordStorm(i, in)
		return
	}
	step := i.Asked
	i.Asked = ""
	if spoiled {
		repeated := st.excuse(i, step)
		if repeated {
			return
		}
	}
	snap = i.serviceBack(st.recognized(i, snap))
	if vm, ok := st.s.inventory(i.VM); ok {
		snap = trimmed(snap, vm.GroupName())
	}
	st.loggedIn(i.VM, st.witness(i), snap.Login)
	st.learn(i.VM, snap)
	i.dropLateEarly(snap)
	switch step {
	case Confirm:
		st.remember(i, snap)
		st.confirm(i, snap)
	case Capture:
		st.capture(i, *orEmpty(e.Bundle))
	case Send:
		st.send(i, snap, e.Lab)
	case Await:
		st.await(i, snap)
	case Verify:
		st.remember(i, snap)
		st.verify(i, snap)
	case Watch:
		st.remember(i, snap)
		st.watch(i, snap)
	}
	if snap.Service.Known() && step != Send {
		i.Service = snap.Service.Value
	}
}

// orEmpty replaces nil with a pointer to the zero value.
func orEmpty[T any](p *T) *T {
	if p == nil {
		return new(T)
	}
	return p
}

// remember keeps a snapshot, and what later ones need to know from it.
func (st *stepper) remember(i *Incident, snap *evidence.Snapshot) {
	st.broken(i, snap)
	i.follow(snap)
	if snap.Service.Known() {
		i.staysDown(snap.Service.Value)
		st.rememberStop(i, snap)
	}
	dropped := max(0, len(i.Snapshots)+1-keepSnapshots)
	i.Snapshots = append(slices.Clip(i.Snapshots[dropped:]), snap)
}

// rememberStop notes which event of the guest's log belongs to the service's present stop, and since when the service is stopped.
// The snapshot must have the service.
func (st *stepper) rememberStop(i *Incident, snap *evidence.Snapshot) {
	service := snap.Service.Value
	stopped := service.State == wmi.ServiceStopped
	before := i.StopEvent
	known := before
	startedAndFailed := stopped && i.Service.State == wmi.ServiceStopped && service.ExitCode != i.Service.ExitCode
	if startedAndFailed { // between two readings, so the event belongs to an earlier stop
		known = guard.StopEvent{Past: cmp.Or(before.At, before.Past)}
	}
	st.outdateStop(i, snap)

	asked := i.OpenedAt.Add(-earlyFor - earlyGap) // early readings may have asked for it
	event := known.Next(snap, asked, i.Alert.StartsAt)
	if event.At.IsZero() && st.s.Jumps.ahead(st.now) > 0 { // the clock of the alert may have jumped too
		event = known.Next(snap, asked, st.earliestInGuest(i.Alert.StartsAt))
	}
	if !event.At.IsZero() && snap.Stop.Value.Outdates(event.Event) {
		event = guard.StopEvent{Past: event.At, Down: event.Down, Read: event.Read}
	}
	i.StopEvent = event

	hadEvent := !before.At.IsZero()
	hasEvent := !event.At.IsZero()
	if hadEvent && !hasEvent {
		i.Service.State = wmi.ServiceRunning // it ran in the meantime, whether a snapshot saw that or not
	}
	cleanOrLogged := hasEvent || guard.LooksStopped(snap)
	stoppedAgain := hadEvent && event.At.After(before.At)
	switch {
	case !stopped, !cleanOrLogged:
		i.StoppedSince = time.Time{}
	case i.StoppedSince.IsZero(), stoppedAgain:
		i.StoppedSince = snap.Service.At
	default: // somebody may have started and stopped it between two readings
		i.StoppedSince = latest(i.StoppedSince, loggedStop(snap.Stop))
	}
}

// loggedStop is when the service stopped at the latest according to the guest's log, by our clock; zero if the log does not say.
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
	runWanted := notStarted || startFailed || guard.FailedWithCode(snap.Service.Value)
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
