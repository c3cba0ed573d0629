package evidence

import (
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/platform/stall"
)

// Overloaded is the Detail of a reading that timed out while the receiver itself could not run.
const Overloaded = "Hypervigil is overloaded, so its time-out proves nothing"

// Spoiled reports whether the reading timed out while stalls took a real share of its time. end is when it ended at the latest.
func (r Reading[T]) Spoiled(stalls stall.List, end time.Time) bool {
	if r.At.IsZero() || !r.timedOut() {
		return false
	}
	from := r.At
	if r.Took > 0 {
		end = r.At.Add(r.Took)
	}
	if d, ok := any(r.Value).(Diagnostics); ok && d.Silent { // it has waited since the last report
		from = d.Received
	}
	return stalls.Spoils(from, end)
}

// timedOut reports whether the reading shows that something did not answer in time. Some values say that in place of the Failure.
func (r Reading[T]) timedOut() bool {
	switch v := any(r.Value).(type) {
	case Login:
		return r.Failure.TimedOut() || v.Reason.TimedOut()
	case Diagnostics:
		return r.Failure.TimedOut() || v.Silent
	case StormCheck:
		silentVM := slices.ContainsFunc(v.Watched, func(s Sibling) bool { return s.Reason.TimedOut() })
		silentControl := slices.ContainsFunc(v.Controls, func(c Control) bool { return c.Reason.TimedOut() })
		return r.Failure.TimedOut() || silentVM || silentControl
	}
	return r.Failure.TimedOut() && r.Detail != StillReading
}

// spoilable is any Reading.
type spoilable interface {
	Spoiled(stall.List, time.Time) bool
	voided() any
}

func (r Reading[T]) voided() any {
	return Reading[T]{At: r.At, Took: r.Took, Failure: dial.Other, Detail: Overloaded}
}

// Unspoiled returns a copy in which each spoiled reading is unknown, and whether there was one. Answers stay, such as a refused connection.
// A login does not count as slow for the time that was lost.
func (s *Snapshot) Unspoiled(stalls stall.List) (clean *Snapshot, spoiled bool) {
	clean = new(*s)
	if l := &clean.Login; l.Value.Up {
		l.Value.Took = max(0, l.Value.Took-stalls.Within(l.At, l.At.Add(l.Value.Took)))
	}
	for _, field := range reflect.ValueOf(clean).Elem().Fields() {
		if field.CanSet() && void(field, stalls, s.Finished) {
			spoiled = true
		}
	}
	return clean, spoiled
}

// void replaces a spoiled reading, or a map with such readings, and reports whether it did.
func void(field reflect.Value, stalls stall.List, end time.Time) bool {
	if r, ok := field.Interface().(spoilable); ok && r.Spoiled(stalls, end) {
		field.Set(reflect.ValueOf(r.voided()))
		return true
	}
	if field.Kind() != reflect.Map {
		return false
	}
	spoiled := false
	clean := reflect.MakeMap(field.Type()) // others share the map
	for key, value := range field.Seq2() {
		if r, ok := value.Interface().(spoilable); ok && r.Spoiled(stalls, end) {
			value = reflect.ValueOf(r.voided())
			spoiled = true
		}
		clean.SetMapIndex(key, value)
	}
	if spoiled {
		field.Set(clean)
	}
	return spoiled
}

// Unspoiled returns a copy without the spoiled logins, so that the earlier ones stay. end is when they ended at the latest. The other
// readings never count if they fail.
func (v VMStats) Unspoiled(stalls stall.List, end time.Time) VMStats {
	v.Logins = maps.Clone(v.Logins)
	maps.DeleteFunc(v.Logins, func(_ string, r Reading[Login]) bool { return r.Spoiled(stalls, end) })
	return v
}
