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
	// Gap is a recent time without a look. The clock may have jumped then.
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
		// What speaks against an action stays longest, so that the advice of a report does not get better.
		weight := func(o Outage) int {
			switch {
			case o.Plan.Stage == "":
				return 0
			case o.Helped() || o.Confirmed():
				return 1
			}
			return 2
		}
		over := r.Outages[:len(r.Outages)-1]
		n := slices.Index(over, slices.MinFunc(over, func(a, b Outage) int {
			return cmp.Or(weight(a)-weight(b), cmp.Compare(a.To.Sub(a.From), b.To.Sub(b.From)))
		}))
		if r.Omitted == nil {
			r.Omitted = map[int64]int{}
		}
		if over[n].State == Down {
			r.Omitted[Midnight(over[n].From, zone, 0).Unix()]++
		}
		r.Outages = slices.Delete(r.Outages, n, n+1)
	}
}

// mergeDay replaces the spans of the day with the most changes by their totals. The last span of a day reaches into the next one, and stays.
func (r *Record) mergeDay(zone *time.Location) {
	first, count := 0, 0
	for n := 0; n < len(r.Spans); {
		end, last := Midnight(r.Spans[n].From, zone, 1), n
		for last+1 < len(r.Spans) && r.Spans[last+1].From.Before(end) {
			last++
		}
		if last-n > count {
			first, count = n, last-n
		}
		n = last + 1
	}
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
	names, err := ledger.Names(op.Key)
	if err != nil || len(names) != 6 {
		return 0, Subject{}, nil, cmp.Or(err, errors.New("the key does not name a month and a subject"))
	}
	begin, err := time.Parse(monthFormat, names[1])
	if err != nil {
		return 0, Subject{}, nil, err
	}
	var r Record
	if err := json.Unmarshal(op.Value, &r); err != nil {
		return 0, Subject{}, nil, err
	}
	if len(r.Spans) == 0 || slices.ContainsFunc(r.Spans, func(s Span) bool { return s.State == Mixed && s.Totals == nil }) {
		return 0, Subject{}, nil, errors.New("its spans are incomplete")
	}
	return MonthOf(begin), Subject{Cluster: names[2], VM: names[3], Service: names[4] == "service", Name: names[5]}, &r, nil
}
