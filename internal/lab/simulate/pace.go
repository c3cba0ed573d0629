package simulate

import (
	"cmp"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// A schedule costs processor time for each simulated second, also while nothing happens. Its events are planned at fixed times, with enough
// time for what each may cause. If that is over sooner, the next event comes sooner.

const (
	paceStep = 4 * time.Second // how often this is checked
	breath   = 3 * time.Second // the longest time between the end of what an event caused and the next event
)

// happen plays the events of the schedule, and waits for what the last one causes.
func (r *run) happen() {
	began := epoch
	last := time.Duration(0)
	inOrder := func(a, b Op) int { return cmp.Compare(a.At, b.At) }
	for _, o := range slices.SortedStableFunc(slices.Values(r.schedule.Ops), inOrder) {
		last = o.At
		began = r.await(began, o.At)
		if len(r.result.violations) > 0 {
			return
		}
		r.apply(o)
	}
	r.await(began, last+noise)
}

// await lets time pass until an event of a schedule that began at the given time, but not longer than something happens. It returns when
// the schedule would have begun without the time that it left out.
func (r *run) await(began time.Time, at time.Duration) time.Time {
	for due := began.Add(at); r.now.Before(due) && len(r.result.violations) == 0; {
		if left := due.Sub(r.now); r.schedule.Paced && left > breath && r.idle(due) {
			due = r.now.Add(r.between(0, breath))
			began = due.Add(-at)
		}
		next := r.now.Add(paceStep)
		if due.Before(next) {
			next = due
		}
		r.run(next)
	}
	return began
}

// idle reports whether nothing would happen until the given time: no disturbance ends, no alert is on its way, and the receiver does
// nothing and waits for nothing that ends before.
func (r *run) idle(until time.Time) bool {
	const always = 2 // the next scrape and the next Watchdog
	coming := 0
	for _, h := range r.queue {
		if h.life == 0 {
			coming++
		}
	}
	disturbed := coming > always || r.lost || r.Disturbed()
	if disturbed || !r.settled() {
		return false
	}
	for i := range r.state.Incidents.Open() {
		if i.Phase != incident.Waiting {
			continue
		}
		if d, _ := guard.Decide(i.Verdicts); !d.Until.IsZero() && d.Until.Before(until) {
			return false
		}
	}
	return true
}
