package incident

import (
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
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
	case i.Phase.deciding() && i.ExplainedBy == "", i.stillChecked():
		return Confirm
	}
	return Watch
}

// readDue makes every reading of the open incidents that is due, for the oldest first.
func (st *stepper) readDue() {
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
	request.Query.Fields = st.s.readable(i.VM, request.Query.Fields)
	if i.Asked != Send && i.Asked != Capture { // these two keep their own time-outs, because a command waits for them
		st.extendTimeouts(i, &request.Query)
		request.Query.LoginTimeout = st.loginTimeout(request.Query, i.leastLoginTime())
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
		repeated := st.excuseStall(i, step)
		if repeated {
			return
		}
	}
	snap = st.recognized(i, snap)
	snap = i.serviceBack(snap)
	if vm, ok := st.s.inventory(i.VM); ok {
		snap = trimmed(snap, vm.GroupName())
	}
	st.loggedIn(i.VM, st.instanceToRead(i), snap.Login)
	st.siblingsAnswered(i.VM, snap)
	st.learnSpeed(i.VM, snap)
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
	// This comes last, because rememberStop compares the snapshot with the previous i.Service.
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
	st.forgetEndedWork(i, snap)
	i.noteCourse(snap)
	if snap.Service.Known() {
		i.noteStaysDown(snap.Service.Value)
		st.rememberStop(i, snap)
	}
	dropped := max(0, len(i.Snapshots)+1-keepSnapshots)
	i.Snapshots = append(slices.Clip(i.Snapshots[dropped:]), st.s.withProcessSeen(i, snap))
}
