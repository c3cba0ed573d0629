package history

import (
	"maps"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/ledger"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// Recorder continues a history. Call Observe about once a second, and regularly write what Flush returns.
// It is not safe for concurrent use.
type Recorder struct {
	// Blamed reports whether an alert names a machine or its host as the cause of a failure. It may be nil.
	Blamed func(vm evidence.VM, host string) bool

	// book is the newest book that was written. head is its head, with what was observed since.
	book *Book
	head Head
	// changed are the records that differ from those of the book. Only they may be modified.
	changed map[Month]map[Subject]*Record
	month   Month
	tracks  map[Subject]*track
	// openIncidents are the IDs of the incidents that were open at the last observation.
	openIncidents map[string]bool
	zone          *time.Location
	zoneName      string
	// observations counts the states that were recorded.
	observations int
	// From behindSince to behindUntil, the clock showed a time before the end of the history.
	behindSince, behindUntil time.Time
	// blindUntil is the end of the last gap in the observations, and jumped the last jump of the clock that a state has shown.
	blindUntil, jumped time.Time
}

// track is a subject in the present month.
type track struct {
	*Record
	// lastObservation is the number of the newest observation in which the configuration had the subject.
	lastObservation int
	// listedAt is since when the configuration has had the subject, as far as this recorder knows.
	listedAt time.Time
	// failingSince is when the present run of failed logins began.
	failingSince time.Time
	// offOnPurposeAt is when something last showed that the subject was stopped on purpose.
	offOnPurposeAt time.Time
	// reportedDownAt is when the cluster or an alert last showed that the subject is down, and no login did.
	reportedDownAt time.Time
}

// RecentMonths is how many months before the present one a recorder keeps in its books: enough for a strip of 30 days on 1 March.
const RecentMonths = 2

// longestPause is the time between two observations after which the receiver has seen nothing, for example because its VM was saved.
const longestPause = time.Minute

// NewRecorder continues a book, which must have the month of its Until and the recent months before now.
func NewRecorder(b *Book, now time.Time) *Recorder {
	r := &Recorder{
		book: b, head: b.Head, changed: map[Month]map[Subject]*Record{}, tracks: map[Subject]*track{},
		openIncidents: map[string]bool{},
	}
	if b.Until.IsZero() {
		r.head.Since = ledgerTime(now)
		r.head.Until = ledgerTime(now)
	}
	r.loadMonth(MonthOf(r.head.Until))
	return r
}

// loadMonth makes the records of a month the present ones.
func (r *Recorder) loadMonth(m Month) {
	r.month = m
	clear(r.tracks)
	all := maps.Clone(r.book.months[m])
	if all == nil {
		all = map[Subject]*Record{}
	}
	maps.Copy(all, r.changed[m])
	for s, record := range all {
		r.tracks[s] = &track{Record: record}
		for _, o := range record.Outages {
			if o.Incident != "" && !o.Closed {
				r.openIncidents[o.Incident] = true
			}
		}
	}
}

// ledgerTime is a time as the ledger stores it: in UTC and in whole milliseconds.
func ledgerTime(t time.Time) time.Time { return t.UTC().Truncate(time.Millisecond) }

// Observe adds what a state shows.
func (r *Recorder) Observe(s *incident.State, now time.Time) {
	if report := s.Config.Receiver.Report; r.zone == nil || r.zoneName != report.TimeZone {
		r.zone = report.Zone()
		r.zoneName = report.TimeZone
	}
	at := ledgerTime(now)
	pause := at.Sub(r.head.Until)
	farBehind := pause < -longestPause
	if farBehind {
		r.noteClockBehind(at)
	}
	jumped := !s.Jumps.Last.Equal(r.jumped)
	r.jumped = s.Jumps.Last
	for i := range s.Incidents.Open() { // also while nothing is recorded, so that no incident is lost
		r.openIncidents[i.ID] = true
	}
	switch {
	case farBehind && r.trustsEarlierTime(at):
		r.rewind(at)
	case pause < 0:
		// The clock is wrong, or was set back a little. Nothing is recorded until it reaches the end of the history again.
		r.loseSight(r.head.Until, r.head.Until)
		return
	case pause > longestPause, r.observations == 0:
		r.noteGap(at)
		r.loseSight(r.head.Until, at)
	case jumped && s.Jumps.By > 0:
		r.loseSight(earlier(r.head.Until, ledgerTime(s.Jumps.Last.Add(-s.Jumps.By))), at)
	}
	if MonthOf(at) > r.month {
		r.beginMonth(MonthOf(at))
	}
	r.observations++
	r.head.Until = at
	incidents := r.followIncidents(s)
	for _, c := range s.Config.Clusters {
		for _, vm := range c.VirtualMachines {
			v := newVMObservation(s, c.Name, vm, now)
			v.incidents = incidents[v.id]
			v.blamed = r.Blamed
			v.blindUntil = r.blindUntil
			for _, subject := range SubjectsOf(c.Name, vm) {
				r.recordSubject(v, subject)
			}
		}
	}
	for subject, t := range r.tracks {
		leftConfiguration := t.lastObservation != r.observations
		if leftConfiguration {
			r.set(subject, Unrecorded, t.removedAt(at))
			t.listedAt = time.Time{}
		}
	}
}

// followIncidents lists the open incidents by VM, and those that were closed since the last observation.
// It also removes the closed ones from openIncidents.
func (r *Recorder) followIncidents(s *incident.State) map[evidence.VM][]*incident.Incident {
	by := map[evidence.VM][]*incident.Incident{}
	for _, id := range slices.Sorted(maps.Keys(r.openIncidents)) {
		i, ok := s.Incidents.Get(id)
		if ok {
			by[i.VM] = append(by[i.VM], &i)
		}
		if !ok || i.Closed() {
			delete(r.openIncidents, id)
		}
	}
	return by
}

// recordSubject records the state of one subject, and what the incidents of its VM say about its outages.
func (r *Recorder) recordSubject(v *vmObservation, s Subject) {
	t := r.tracks[s]
	if t == nil {
		t = &track{Record: &Record{Spans: []Span{{From: r.month.Begin(), State: Unrecorded}}}}
		r.tracks[s] = t
	}
	if t.listedAt.IsZero() {
		t.listedAt = v.now
	}
	t.lastObservation = r.observations
	// The order matters: judgeReadings reads what noteLogin writes, and stateToRecord reads what noteFinding writes.
	t.noteLogin(v.answers[s.Name])
	found := v.judgeReadings(s, t)
	if found.state == Down && v.spoiled(s) {
		found = v.unseen(found, t.last())
		t.failingSince = time.Time{}
	}
	t.noteFinding(v, s, found)
	state := v.stateToRecord(s, t, found)
	if last := t.last(); state != last.State {
		since := v.spanStart(s, last, found, state)
		outlastsFault := state == Stopped && v.state.StoppedCleanly(v.id, s.Name) && t.downWithServer()
		if last.State == Unrecorded || outlastsFault {
			since = v.now
		}
		r.set(s, state, earlier(later(ledgerTime(since), r.blindUntil), r.head.Until))
		if found.runsAgain {
			r.edit(s).noteEndSeen()
		}
	}
	r.blameLostHost(v, s)
	// The state is set first, because explain adds the incidents to the outages that set has made.
	for _, i := range v.incidents {
		if v.covers(i, s) {
			r.explain(v, s, i)
		}
	}
}

// removedAt is when a subject that leaves the configuration now has gone. One that was deleted seems to fail until the configuration
// follows. That is no outage, unless it has lasted, or a plan confirms a fault.
func (r *Record) removedAt(now time.Time) time.Time {
	last := r.last()
	justFailed := (last.outage() || last.State == Unknown) && now.Sub(last.From) <= correctionWindow
	confirmed := slices.ContainsFunc(r.Outages, func(o Outage) bool { return o.To.IsZero() && o.Plan.Stage != "" })
	if justFailed && !confirmed {
		return last.From
	}
	return now
}

// downWithServer reports whether the open outage is that of a fault of a SQL Server or of the VM.
func (r *Record) downWithServer() bool {
	return slices.ContainsFunc(r.Outages, func(o Outage) bool { return o.To.IsZero() && o.Fault != "" && !o.Fault.OfService() })
}

func (r *Record) last() Span { return r.Spans[len(r.Spans)-1] }

// edit returns the present record of a subject, to change it.
func (r *Recorder) edit(s Subject) *Record {
	t := r.tracks[s]
	if r.changed[r.month] == nil {
		r.changed[r.month] = map[Subject]*Record{}
	}
	if r.changed[r.month][s] != t.Record {
		t.Record = t.clone()
		r.changed[r.month][s] = t.Record
	}
	return t.Record
}

// set changes the state of a subject. If at is not after the beginning of the last span, the new state replaces that span.
func (r *Recorder) set(s Subject, state State, at time.Time) {
	last := r.tracks[s].last()
	if last.State == state {
		return
	}
	record := r.edit(s)
	corrects := !at.After(last.From)
	if corrects {
		at = last.From
		record.Spans = record.Spans[:len(record.Spans)-1]
	}
	span := Span{From: at, State: state}
	if len(record.Spans) == 0 || record.last().State != state { // after a correction, the span before may have this state already
		record.Spans = append(record.Spans, span)
	}
	open := slices.IndexFunc(record.Outages, func(o Outage) bool { return o.To.IsZero() })
	correctsOpenOutage := corrects && open >= 0 && record.Outages[open].From.Equal(at)
	switch {
	case correctsOpenOutage && span.outage(): // Down becomes Stopped, or the reverse
		record.Outages[open].State = state
		return
	case correctsOpenOutage: // it was no outage after all
		record.Outages = slices.Delete(record.Outages, open, open+1)
	case open >= 0: // the outage ends here
		record.Outages[open].To = at
		record.Outages[open].EndUnknown = state != Up && !span.outage()
	}
	if span.outage() {
		record.beginOutage(state, at)
	}
	record.shrink(r.zone)
}

// beginOutage adds an outage. If one with the same state ended at that very time, it went on after all, and is opened again instead.
func (r *Record) beginOutage(state State, at time.Time) {
	n := slices.IndexFunc(r.Outages, func(o Outage) bool { return o.To.Equal(at) && o.State == state })
	if n < 0 {
		r.Outages = append(r.Outages, Outage{From: at, State: state})
		return
	}
	r.Outages[n].To = time.Time{}
	r.Outages[n].EndUnknown = false
}

// beginMonth begins a month. Each subject keeps its state. An outage is carried over if it has not ended, or if its incident is open.
func (r *Recorder) beginMonth(m Month) {
	r.month = m
	r.changed[m] = map[Subject]*Record{}
	complete := func(o Outage) bool { return !o.To.IsZero() && !r.openIncidents[o.Incident] }
	for s, t := range r.tracks {
		if t.last().State == Unrecorded {
			delete(r.tracks, s)
			continue
		}
		t.Record = &Record{
			Spans:   []Span{{From: m.Begin(), State: t.last().State}},
			Outages: slices.DeleteFunc(slices.Clone(t.Outages), complete),
		}
		r.changed[m][s] = t.Record
	}
}

// Flush returns the records that have changed, with the head as the last one, and the book that the ledger has once they are written. Show
// that book only then, and call Written.
func (r *Recorder) Flush() ([]ledger.Op, *Book) {
	b := &Book{Head: r.head, months: map[Month]map[Subject]*Record{}}
	maps.Copy(b.months, r.book.months)
	for m, records := range r.changed {
		b.months[m] = map[Subject]*Record{}
		maps.Copy(b.months[m], r.book.months[m])
		for s, record := range records {
			b.months[m][s] = record.clone()
		}
	}
	if !r.mayBeFarAhead() {
		maps.DeleteFunc(b.months, func(m Month, _ map[Subject]*Record) bool { return m < r.month-RecentMonths })
	}
	changes := &Book{Head: r.head, months: r.changed}
	return changes.Records(), b
}

// Written says that the ledger has the book of the last Flush. Without this call, the next Flush returns those records again.
func (r *Recorder) Written(b *Book) {
	r.book = b
	clear(r.changed)
}

// Expired returns the oldest month if it is more than so many months before the present one. Delete its records, and then call Deleted.
func (r *Recorder) Expired(keep int) (m Month, ok bool) {
	m = MonthOf(r.head.Since)
	return m, m < r.month-Month(keep) && !r.mayBeFarAhead()
}

// Deleted says that the records of the oldest month are gone.
func (r *Recorder) Deleted(m Month) { r.head.Since = (m + 1).Begin() }
