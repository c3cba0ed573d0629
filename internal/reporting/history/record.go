package history

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/ledger"
)

// Month is a month in UTC, counted from the year 0. The ledger has one Record for each subject and month.
type Month int

// MonthOf is the month of a time.
func MonthOf(t time.Time) Month {
	y, m, _ := t.UTC().Date()
	return Month(y*12 + int(m) - 1)
}

// Begin is the first moment of the month.
func (m Month) Begin() time.Time {
	return time.Date(int(m)/12, time.Month(m%12+1), 1, 0, 0, 0, 0, time.UTC)
}

// The keys in the ledger begin with Prefix. HeadKey is that of the Head.
const (
	Prefix  = "history/"
	HeadKey = Prefix + "head"

	monthFormat = "2006-01"
)

// Prefix begins the keys of the month's records.
func (m Month) Prefix() string { return Prefix + m.Begin().Format(monthFormat) + "/" }

// Key is the key of a subject's record.
func (m Month) Key(s Subject) string {
	return m.Prefix() + ledger.Key(s.Cluster, s.VM, s.kind(), s.Name)
}

func (s Subject) kind() string {
	if s.Service {
		return "service"
	}
	return "sql"
}

// Head says which time the history covers. It is written after the records.
type Head struct {
	Since time.Time `json:"since"`
	Until time.Time `json:"until"`
	// Gap is a recent time in which nothing was observed. The clock may have jumped then.
	Gap Gap `json:"gap,omitzero"`
	// SimulatedUntil is the end of what the lab has made up for a demo; zero in every real ledger.
	SimulatedUntil time.Time `json:"simulated_until,omitzero"`
}

// Record is the history of one subject in one month. An outage that is not over at the end of a month is in the next record as well.
type Record struct {
	Spans   []Span   `json:"spans"`
	Outages []Outage `json:"outages,omitempty"`
	// Omitted counts the outages that were deleted because there were too many, by the beginning of their day in Unix time.
	Omitted map[int64]int `json:"omitted,omitempty"`
}

// The limits of a record, which keep it below 64 KiB.
const (
	maxSpans   = 200
	maxOutages = 50
	maxText    = 200 // bytes
	maxName    = 64  // bytes
)

func (r *Record) clone() *Record {
	return &Record{Spans: slices.Clone(r.Spans), Outages: slices.Clone(r.Outages), Omitted: maps.Clone(r.Omitted)}
}

// shrink brings a record within its limits. The totals of each day in the zone stay exact.
func (r *Record) shrink(zone *time.Location) {
	for len(r.Spans) > maxSpans {
		r.mergeDay(zone)
	}
	for len(r.Outages) > maxOutages {
		r.omitOutage(zone)
	}
}

// omitOutage deletes the outage with the lowest priority and, among several, the shortest. The last outage of the list always stays.
func (r *Record) omitOutage(zone *time.Location) {
	candidates := r.Outages[:len(r.Outages)-1]
	omitted := slices.MinFunc(candidates, func(a, b Outage) int {
		return cmp.Or(a.priority()-b.priority(), cmp.Compare(a.To.Sub(a.From), b.To.Sub(b.From)))
	})
	if r.Omitted == nil {
		r.Omitted = map[int64]int{}
	}
	if omitted.State == Down {
		r.Omitted[Midnight(omitted.From, zone, 0).Unix()]++
	}
	n := slices.Index(candidates, omitted)
	r.Outages = slices.Delete(r.Outages, n, n+1)
}

// priority says how important it is to keep an outage in a full record. Outages that may speak against an action stay longest.
// Otherwise a report could advise an action only because the evidence against it was deleted.
func (o Outage) priority() int {
	switch {
	case o.Plan.Stage == "":
		return 0
	case o.Helped() || o.Confirmed():
		return 1
	}
	return 2
}

// busiestDay finds the day with the most changes. It returns the index of the day's first span, and how many spans end within the day.
// The last span of a day reaches into the next one, and so is not counted.
func (r *Record) busiestDay(zone *time.Location) (first, count int) {
	for n := 0; n < len(r.Spans); {
		end := Midnight(r.Spans[n].From, zone, 1)
		last := n
		for last+1 < len(r.Spans) && r.Spans[last+1].From.Before(end) {
			last++
		}
		if last-n > count {
			first = n
			count = last - n
		}
		n = last + 1
	}
	return first, count
}

// mergeDay replaces the spans that lie within the busiest day by one Mixed span with their totals.
func (r *Record) mergeDay(zone *time.Location) {
	first, count := r.busiestDay(zone)
	var t Totals
	for n := first; n < first+count; n++ {
		s := r.Spans[n]
		s.To = r.Spans[n+1].From
		t.add(s, s.From, s.To)
	}
	r.Spans = slices.Replace(r.Spans, first, first+count, Span{From: r.Spans[first].From, State: Mixed, Totals: &t})
}

// encode is a value as it is stored.
func encode(key string, v any) ledger.Op {
	b, err := json.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("record %s cannot be marshalled: %v", key, err)) // a type of ours: a bug
	}
	return ledger.Op{Key: key, Value: b}
}

// decode reads a record of the ledger.
func decode(op ledger.Op) (Month, Subject, *Record, error) {
	const keyNames = 6 // history/MONTH/CLUSTER/VM/KIND/NAME
	names, err := ledger.Names(op.Key)
	if err != nil {
		return 0, Subject{}, nil, err
	}
	if len(names) != keyNames {
		return 0, Subject{}, nil, errors.New("the key does not name a month and a subject")
	}
	begin, err := time.Parse(monthFormat, names[1])
	if err != nil {
		return 0, Subject{}, nil, err
	}
	var r Record
	if err := json.Unmarshal(op.Value, &r); err != nil {
		return 0, Subject{}, nil, err
	}
	lacksTotals := func(s Span) bool { return s.State == Mixed && s.Totals == nil }
	if len(r.Spans) == 0 || slices.ContainsFunc(r.Spans, lacksTotals) {
		return 0, Subject{}, nil, errors.New("its spans are incomplete")
	}
	return MonthOf(begin), Subject{Cluster: names[2], VM: names[3], Service: names[4] == "service", Name: names[5]}, &r, nil
}
