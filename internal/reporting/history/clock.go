package history

import (
	"slices"
	"time"
)

// A wrong clock must not destroy the history. So the recorder deletes nothing because of a jump until the new time has lasted for a while.

const (
	// clockTrusted is that while.
	clockTrusted = 24 * time.Hour
	// longJump is a gap after which old months seem to have expired.
	longJump = 45 * 24 * time.Hour
)

// Gap is a time in which the receiver did not run, or over which its clock jumped.
type Gap struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
}

// noteGap keeps the longest gap of the last day.
func (r *Recorder) noteGap(to time.Time) {
	if g, from := r.head.Gap, r.head.Until; to.Sub(from) > g.To.Sub(g.From) || from.Sub(g.To) >= clockTrusted {
		r.head.Gap = Gap{from, to}
	}
}

// jumped reports whether the clock may be far ahead.
func (r *Recorder) jumped() bool {
	g := r.head.Gap
	return g.To.Sub(g.From) > longJump && r.head.Until.Sub(g.To) < clockTrusted
}

// wasAhead reports whether a time before the end of the history is the right one: it undoes a jump, or it has lasted.
func (r *Recorder) wasAhead(at time.Time) bool {
	if r.behind.IsZero() || at.Before(r.behind) || at.Sub(r.lastLook) > longestPause {
		r.behind = at
	}
	r.lastLook = at
	return !at.Before(r.head.Gap.From) && at.Before(r.head.Gap.To) || at.Sub(r.behind) >= clockTrusted
}

// rewind forgets what follows a time, because the clock was ahead.
func (r *Recorder) rewind(at time.Time) {
	r.open(MonthOf(at))
	r.head.Since, r.head.Gap = earlier(r.head.Since, at), Gap{}
	for s := range r.tracks {
		record := r.edit(s)
		record.Spans = slices.DeleteFunc(record.Spans, func(s Span) bool { return s.From.After(at) })
		record.Outages = slices.DeleteFunc(record.Outages, func(o Outage) bool { return o.From.After(at) })
		for n, o := range record.Outages {
			if o.To.After(at) {
				record.Outages[n].To, record.Outages[n].EndUnknown = at, true
			}
		}
		r.set(s, NotRunning, at)
	}
}
