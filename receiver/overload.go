package receiver

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/go-kit/log/level"

	"github.com/hypervigil/hypervigil/internal/platform/stall"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// A receiver that is starved of processors or memory stalls, and so misses answers that came in time. A reading for a decision therefore
// carries the stalls that happened while it was made, and incident.Step drops the time-outs that they explain. Other readings are repeated.

const (
	starvedRetry = 5 * time.Second // the pause before such a repetition
	longestYield = time.Minute     // of a reading that no incident waits for
)

// yield puts off a reading that no incident waits for, while the process is congested. Otherwise each time-out would cause further
// readings, and those more time-outs. The pauses are random, so that the readings do not all go on at once.
func (d *driver) yield() {
	end := time.Now().Add(longestYield)
	for d.meter.Load().Congested() && time.Now().Before(end) {
		select {
		case <-d.ctx.Done():
			return
		case <-time.After(rand.N(starvedRetry)):
		}
	}
}

// queryUnstarved is query for readings that nobody waits for. They are repeated while stalls take so much of their time that a failure
// would prove nothing.
func (d *driver) queryUnstarved(timeout time.Duration, read func(context.Context, Site) incident.Event) {
	for {
		d.yield()
		a := d.ask(timeout, read)
		if !d.meter.Load().Starved(a.began, time.Since(a.began)) {
			d.send(a)
			return
		}
		select {
		case <-d.ctx.Done():
			return
		case <-time.After(starvedRetry):
		}
	}
}

// withStalls adds the stalls of the receiver to an event with readings for a decision.
func (d *driver) withStalls(e incident.Event, began time.Time) incident.Event {
	// Earlier stalls count too, because the wait for a health report of SQL Server began before the reading.
	stalls := d.meter.Load().Since(began.Add(-stall.Window))
	if d.meter.Load().Congested() { // no time-out counts, because even the time between the stalls goes to overdue work
		stalls = stall.List{{From: began.Add(-stall.Window), To: time.Now()}}
	}
	switch e := e.(type) {
	case incident.ReadDone:
		e.Stalls = stalls
		return e
	case incident.CheckedEarly:
		e.Stalls = stalls
		return e
	case incident.Sampled:
		e.Stalls = stalls
		return e
	case incident.VMPolled:
		e.Stalls = stalls
		return e
	}
	return e
}

// measured is a copy of the newest state with the present load, and says whether the driver is stuck.
// After a pause, a page or the history can run before the driver does.
func (d *driver) measured() *incident.State {
	meter := d.meter.Load()
	load := meter.Load()
	state := *d.state.Load()
	state.Stalled = load.Last
	if load.Overloaded {
		state.Overloaded = max(time.Second, load.Lately.Round(time.Second))
	}
	lastTurn := *d.lastTurn.Load()
	couldRun := time.Since(lastTurn) - meter.Since(lastTurn).Within(lastTurn, time.Now())
	if couldRun >= stuckAfter && state.Unwritten == nil {
		state.StuckSince = lastTurn
	}
	return &state
}

// logOverload logs the beginning and the end of an overload.
func (d *driver) logOverload() {
	load := d.meter.Load().Load()
	switch {
	case load.Overloaded && !d.overloadLogged:
		level.Warn(d.logger).Log("msg", "receiver overloaded", "lost", load.Lately.Round(time.Second), "within", stall.Window)
	case !load.Overloaded && d.overloadLogged:
		level.Info(d.logger).Log("msg", "receiver no longer overloaded")
	}
	d.overloadLogged = load.Overloaded
}
