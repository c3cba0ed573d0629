package gateway

import (
	"reflect"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// SlowRead is a reading that takes time.
type SlowRead struct {
	Query evidence.Query
	Quick time.Duration               // how long a turn takes without any delay or outage
	After func(time.Duration, func()) // does something later
	// Sees is called at the moment whose state a turn shows. It may be nil.
	Sees func(Turn)
	Done func(evidence.Snapshot)
}

// ReadSlowly makes a reading as internal/gateway does, with all turns of a final check. A slow answer is late: it shows the state from
// the beginning of its query.
func (f *Fake) ReadSlowly(a SlowRead) {
	f.part(a, a.Query, func(r evidence.Snapshot) { f.again(a, &r, 1) })
}

// again makes the turn after the nth, if the final check needs one.
func (f *Fake) again(a SlowRead, sofar *evidence.Snapshot, n int) {
	if a.Query.Last == "" || n >= evidence.MaxTurns {
		a.Done(*sofar)
		return
	}
	turn, ok := a.Query.Again(sofar, f.Model.Now())
	if !ok {
		a.Done(*sofar)
		return
	}
	parts := a.Query.Parts(turn, sofar)
	left := len(parts)
	for _, p := range parts {
		begin := func() {
			f.part(a, p.Query, func(r evidence.Snapshot) {
				sofar.Update(p.Query, r)
				left--
				if left == 0 {
					f.again(a, sofar, n+1)
				}
			})
		}
		if p.After > 0 {
			a.After(p.After, begin)
		} else {
			begin()
		}
	}
}

// part makes the readings of q at the same time.
func (f *Fake) part(a SlowRead, q evidence.Query, done func(evidence.Snapshot)) {
	asked := f.Model.Now()
	took := f.Latency(q, a.Quick)
	shown := took / 2
	if took >= q.Timeout { // something did not answer, and an answer could still have come at the end
		shown = took
	}
	a.After(shown, func() {
		r := f.Read(q, asked)
		r.Finished = asked.Add(max(took, f.Slowed(q, &r, took)))
		if a.Sees != nil {
			a.Sees(Turn{Query: q, Asked: asked, Takes: r.Finished.Sub(asked), Replies: f.replies(q, &r, a.Quick, took)})
		}
		a.After(r.Finished.Sub(f.Model.Now()), func() { done(r) })
	})
}

// Slowed gives each reading of a snapshot the time that Delay says, and lets it fail if that is more than the query allows. It returns the
// longest of these times. A reading that failed anyway has taken the given time.
func (f *Fake) Slowed(q evidence.Query, r *evidence.Snapshot, failedAfter time.Duration) (longest time.Duration) {
	f.needed = f.needed[:0]
	if f.Delay == nil {
		return 0
	}
	slow := func(reading reflect.Value, of Question) {
		from := of.Field.Source()
		at := reading.FieldByName("At").Interface().(time.Time)
		if at.IsZero() {
			return
		}
		took := min(failedAfter, q.LimitOf(from))
		failure := reading.FieldByName("Failure")
		if failure.IsZero() {
			took = f.Delay(from)
			f.needed = append(f.needed, Reply{Question: of, Needs: took})
			if took > q.LimitOf(from) {
				took = q.LimitOf(from)
				reading.FieldByName("Value").SetZero()
				failure.Set(reflect.ValueOf(dial.QueryTimeout))
			}
		}
		reading.FieldByName("Took").SetInt(int64(took))
		longest = max(longest, took)
	}
	snapshot := reflect.ValueOf(r).Elem()
	for n := range snapshot.NumField() {
		name, _, _ := strings.Cut(snapshot.Type().Field(n).Tag.Get("json"), ",")
		field := snapshot.Field(n)
		switch from := evidence.Field(name).Source(); {
		case from == evidence.FromOthers:
		case field.Kind() == reflect.Struct:
			slow(field, Question{Field: evidence.Field(name)})
		default: // by node, in a fixed order
			for _, node := range f.Model.Spec.Nodes {
				if key := reflect.ValueOf(node); field.MapIndex(key).IsValid() {
					reading := reflect.New(field.Type().Elem()).Elem()
					reading.Set(field.MapIndex(key))
					slow(reading, Question{Field: evidence.Field(name), Of: node})
					field.SetMapIndex(key, reading)
				}
			}
		}
	}
	stillReading(r)
	if !r.Events.Known() {
		r.DependentEvents = nil
	}
	if !r.Login.At.IsZero() {
		r.Login.Took = min(failedAfter, q.LoginLimit())
	}
	return longest
}
