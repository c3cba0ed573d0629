package history

import (
	"maps"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/ledger"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// Recorder continues a history. Call Observe about once a second, and regularly write what Flush returns. It is not safe for concurrent use.
type Recorder struct {
	// book is the newest one that Flush returned, and head its head with what was observed since.
	book *Book
	head Head
	// changed are the records that differ from those of the book. Only they may be modified.
	changed map[Month]map[Subject]*Record
	month   Month
	tracks  map[Subject]*track
	// followed are the incidents that were open at the last look.
	followed map[string]bool
	zone     *time.Location
	zoneName string
	looks    int
	// From behind to lastLook, the clock showed a time before the end of the history.
	behind, lastLook time.Time
}

// track is a subject in the present month.
type track struct {
	*Record
	look int // the newest one at which the configuration had the subject
	// failing is when the first of the failed logins began that have followed each other until now.
	failing time.Time
	// wanted is when something last showed that the subject was stopped on purpose.
	wanted time.Time
	// lost is when the cluster or an alert last showed that the subject is down, and no login did.
	lost time.Time
}

// RecentMonths is how many months before the present one a recorder keeps in its books: enough for a strip of 30 days on 1 March.
const RecentMonths = 2

// longestPause is the time between two looks after which the receiver counts as not running, for example because its VM was saved.
const longestPause = time.Minute

// NewRecorder continues a book, which must have the month of its Until and the recent months before now.
func NewRecorder(b *Book, now time.Time) *Recorder {
	r := &Recorder{
		book: b, head: b.Head, changed: map[Month]map[Subject]*Record{}, tracks: map[Subject]*track{}, followed: map[string]bool{},
	}
	if b.Until.IsZero() {
		r.head.Since, r.head.Until = stored(now), stored(now)
	}
	r.open(MonthOf(r.head.Until))
	return r
}

// open makes the records of a month the present ones.
func (r *Recorder) open(m Month) {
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
				r.followed[o.Incident] = true
			}
		}
	}
}

// stored is a time as the ledger has it.
func stored(t time.Time) time.Time { return t.UTC().Truncate(time.Millisecond) }

// Observe adds what a state shows.
func (r *Recorder) Observe(s *incident.State, now time.Time) {
	if report := s.Config.Receiver.Report; r.zone == nil || r.zoneName != report.TimeZone {
		r.zone, r.zoneName = report.Zone(), report.TimeZone
	}
	at := stored(now)
	switch pause := at.Sub(r.head.Until); {
	case pause < -longestPause && r.wasAhead(at):
		r.rewind(at)
	case pause < 0:
		return // the clock is wrong or was corrected, and is here again soon
	case pause > longestPause, r.looks == 0:
		r.noteGap(at)
		for subject, t := range r.tracks {
			if t.last().State != Unrecorded {
				r.set(subject, NotRunning, r.head.Until)
			}
		}
	}
	if MonthOf(at) > r.month {
		r.turn(MonthOf(at))
	}
	r.looks++
	r.head.Until = at
	incidents := r.incidents(s)
	for _, c := range s.Config.Clusters {
		for _, vm := range c.VirtualMachines {
			v := newView(s, c.Name, vm, now)
			v.incidents = incidents[v.id]
			for _, subject := range SubjectsOf(c.Name, vm) {
				r.observe(v, subject)
			}
		}
	}
	for subject, t := range r.tracks {
		if t.look != r.looks {
			r.set(subject, Unrecorded, at)
		}
	}
}

// incidents lists the open incidents by VM, and those that were closed since the last look.
func (r *Recorder) incidents(s *incident.State) map[evidence.VM][]*incident.Incident {
	for i := range s.Incidents.Open() {
		r.followed[i.ID] = true
	}
	by := map[evidence.VM][]*incident.Incident{}
	for _, id := range slices.Sorted(maps.Keys(r.followed)) {
		i, ok := s.Incidents.Get(id)
		if ok {
			by[i.VM] = append(by[i.VM], &i)
		}
		if !ok || i.Closed() {
			delete(r.followed, id)
		}
	}
	return by
}

func (r *Recorder) observe(v *view, s Subject) {
	t := r.tracks[s]
	if t == nil {
		t = &track{Record: &Record{Spans: []Span{{From: r.month.Begin(), State: Unrecorded}}}}
		r.tracks[s] = t
	}
	t.look = r.looks
	if state, since := v.health(s, t); state != t.last().State {
		if t.last().State == Unrecorded {
			since = v.now
		}
		r.set(s, state, earlier(stored(since), r.head.Until))
	}
	for _, i := range v.incidents {
		if v.covers(i, s) {
			r.explain(v, s, i)
		}
	}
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

// set changes the state of a subject. A time before the last change corrects that change.
func (r *Recorder) set(s Subject, state State, at time.Time) {
	last := r.tracks[s].last()
	if last.State == state {
		return
	}
	record := r.edit(s)
	open := slices.IndexFunc(record.Outages, func(o Outage) bool { return o.To.IsZero() })
	corrects := !at.After(last.From)
	if corrects {
		at, record.Spans = last.From, record.Spans[:len(record.Spans)-1]
	}
	if len(record.Spans) == 0 || record.last().State != state {
		record.Spans = append(record.Spans, Span{From: at, State: state})
	}
	outage := state == Down || state == Stopped
	switch {
	case open < 0:
	case corrects && outage && record.Outages[open].From.Equal(at):
		record.Outages[open].State = state
		return
	case corrects && record.Outages[open].From.Equal(at):
		record.Outages = slices.Delete(record.Outages, open, open+1)
	default:
		record.Outages[open].To, record.Outages[open].EndUnknown = at, state != Up && !outage
	}
	if !outage {
		record.shrink(r.zone)
		return
	}
	if n := slices.IndexFunc(record.Outages, func(o Outage) bool { return o.To.Equal(at) && o.State == state }); n >= 0 {
		record.Outages[n].To, record.Outages[n].EndUnknown = time.Time{}, false // it went on after all
	} else {
		record.Outages = append(record.Outages, Outage{From: at, State: state})
	}
	record.shrink(r.zone)
}

// turn begins a month. Each subject continues with its state, and with the outages about which more will be known.
func (r *Recorder) turn(m Month) {
	r.month, r.changed[m] = m, map[Subject]*Record{}
	for s, t := range r.tracks {
		if t.last().State == Unrecorded {
			delete(r.tracks, s)
			continue
		}
		t.Record = &Record{
			Spans:   []Span{{From: m.Begin(), State: t.last().State}},
			Outages: slices.DeleteFunc(slices.Clone(t.Outages), func(o Outage) bool { return !o.To.IsZero() && !r.followed[o.Incident] }),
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
	maps.DeleteFunc(b.months, func(m Month, _ map[Subject]*Record) bool { return m < r.month-RecentMonths && !r.jumped() })
	return (&Book{Head: r.head, months: r.changed}).Records(), b
}

// Written says that the ledger has the book of the last Flush. Without this call, the next Flush returns those records again.
func (r *Recorder) Written(b *Book) {
	r.book = b
	clear(r.changed)
}

// Expired returns the oldest month if it is more than so many months before the present one. Delete its records, and then call Deleted.
func (r *Recorder) Expired(keep int) (m Month, ok bool) {
	m = MonthOf(r.head.Since)
	return m, m < r.month-Month(keep) && !r.jumped()
}

// Deleted says that the records of the oldest month are gone.
func (r *Recorder) Deleted(m Month) { r.head.Since = (m + 1).Begin() }
