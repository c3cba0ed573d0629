package gateway

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/platform/lookup"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// Windows may take much longer to search an event log than to report a service. So the logs are searched in the background, and a
// snapshot gets the newest answer since the service last changed its state. A safety check that needs a log waits for a later snapshot.

const (
	// logWait is how long a snapshot of a stopped service waits for a log.
	logWait = 200 * time.Millisecond
	// logKeep is how long an answer counts: longer than the longest time between two snapshots.
	logKeep = 45 * time.Second
)

// serviceLogs are the slow queries about one service.
type serviceLogs struct {
	stop   wmi.StopWatch
	events lookup.Slow[map[string][]wmi.Event] // of the service and those that depend on it
	stops  lookup.Slow[[]wmi.Event]            // SQL Server's own events about its stop
	// related are the names of the services that depend on it and, unless it is SQL Server, that it depends on.
	related lookup.Slow[relatives]
}

// logs starts the searches that the query asks for, now that the state of the service was read.
func (q *question) logs(ctx context.Context, work *sync.WaitGroup, name string, s evidence.Reading[wmi.Service]) {
	r, l, g, life, query := q.round, q.machine.logs[q.query.Instance], q.machine.reader, q.gateway.life, q.query
	if s.Known() && l.stop.Saw(s.Value) {
		l.events.Forget()
		l.stops.Forget()
	}
	pace := lookup.Pace{Wait: logWait, Keep: logKeep, Limit: wmi.LogTimeout}
	if q.wants(evidence.FieldStopEvents) && l.stop.SQLServer {
		work.Go(func() {
			r.StopEvents = afterState(s, func() (lookup.Answer[[]wmi.Event], bool) {
				return l.stops.Get(ctx, life, pace, func(ctx context.Context, _ []wmi.Event) ([]wmi.Event, error) {
					return g.StopEvents(ctx, query.EventsSince, name)
				})
			})
		})
	}
	if !q.wants(evidence.FieldEvents) {
		return
	}
	if s.Value.Unexplained() {
		work.Go(func() { r.Stop = answered(l.stop.Why(ctx, life, pace, g)) })
	}
	work.Go(func() {
		pace := pace
		if s.Value.State != wmi.ServiceStopped { // an administrator may stop a dependent service at any time, and no state shows that here
			pace.Wait = query.Timeout
		}
		all := afterState(s, func() (lookup.Answer[map[string][]wmi.Event], bool) {
			return l.events.Get(ctx, life, pace, func(ctx context.Context, _ map[string][]wmi.Event) (map[string][]wmi.Event, error) {
				return g.EventsOf(ctx, query.EventsSince, append([]string{name}, query.Dependents...)...)
			})
		})
		r.Events = evidence.Reading[[]wmi.Event]{Value: all.Value[name], At: all.At, Took: all.Took, Failure: all.Failure, Detail: all.Detail}
		r.DependentEvents = maps.Clone(all.Value)
		delete(r.DependentEvents, name)
	})
}

// afterState reads a log, unless the state of the service is unknown: then a kept answer may be outdated.
func afterState[T any](s evidence.Reading[wmi.Service], get func() (lookup.Answer[T], bool)) evidence.Reading[T] {
	if !s.Known() {
		return unread[T](s.At, s.Failure, s.Detail)
	}
	return answered(get())
}

// answered converts the result of a slow query.
func answered[T any](a lookup.Answer[T], ok bool) evidence.Reading[T] {
	switch {
	case !ok:
		return unread[T](time.Now(), dial.QueryTimeout, evidence.StillReading)
	case a.Err != nil:
		return unread[T](a.At, reason(a.Err), detail(a.Err))
	}
	return evidence.Reading[T]{Value: a.Value, At: a.At, Took: a.Took}
}
