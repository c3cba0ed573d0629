package gateway

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// The time over which a host's load is averaged. Shorter ones say little, and older totals are outdated.
const (
	leastLoadSpan = 10 * time.Second
	maxLoadSpan   = 2 * time.Minute
	gaugeEvery    = time.Second // totals that are closer together are not kept
)

// errNoSpan says that only one reading of a host's running totals exists, so that there is no difference yet.
var errNoSpan = errors.New("it needs a second reading, which follows within a minute")

// gauge keeps a host's running totals, whose difference is its load. It is safe for concurrent use.
type gauge struct {
	mu   sync.Mutex
	seen []totals // oldest first
}

// totals are the used and the possible time of all logical processors since the host's start, in the same unit.
type totals struct {
	at        time.Time
	ran, base uint64
	vms       wmi.RunTimes
}

// since adds a reading and returns the load since the newest earlier one that is old enough. ok is false if there is none, or
// if the totals have started again.
func (g *gauge) since(now totals) (l evidence.Load, ok bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.seen = slices.DeleteFunc(g.seen, func(t totals) bool {
		return now.at.Sub(t.at) > maxLoadSpan || t.base > now.base || t.ran > now.ran
	})
	for _, t := range slices.Backward(g.seen) {
		if over := now.at.Sub(t.at); over >= leastLoadSpan && now.base > t.base {
			l, ok = evidence.Load{Busy: float64(now.ran-t.ran) / float64(now.base-t.base), Over: over, All: now.vms.Since(t.vms)}, true
			break
		}
	}
	if n := len(g.seen); n == 0 || now.at.Sub(g.seen[n-1].at) >= gaugeEvery {
		g.seen = append(g.seen, now)
	}
	return l, ok
}

// loads reads the load of the requested nodes, all at the same time.
func (q *question) loads(ctx context.Context) map[string]evidence.Reading[evidence.Load] {
	return together(q.cluster.chosen(q.query.Loads), func(name string) evidence.Reading[evidence.Load] {
		r := q.cluster.loads.within(q.query.MaxAge, name, func() evidence.Reading[evidence.Load] {
			return reading(ctx, func(ctx context.Context) (evidence.Load, error) { return q.cluster.load(ctx, name) })
		})
		if share, ok := r.Value.All.Of(q.machine.config.HyperVName()); ok {
			r.Value.VM = &share
		}
		r.Value.All = nil
		return r
	})
}

// load is the load of one node. A host without a VM with dynamic memory has no memory balancer, and so no pressure.
func (c *clusterClients) load(ctx context.Context, node string) (evidence.Load, error) {
	h := c.hosts[node]
	var ran wmi.ProcessorTime
	var balance wmi.MemoryBalance
	var count uint64
	var vms wmi.RunTimes
	var errs [3]error
	var work sync.WaitGroup
	at := time.Now() // with its monotonic part, because the clock may be set
	work.Go(func() { ran, errs[0] = h.ProcessorTime(ctx) })
	work.Go(func() { vms, _ = h.RunTimes(ctx) }) // the safety checks can do without them
	work.Go(func() { count, errs[1] = h.LogicalProcessors(ctx) })
	work.Go(func() {
		if balance, errs[2] = h.MemoryBalance(ctx); errors.Is(errs[2], wmi.ErrNotFound) {
			errs[2] = nil
		}
	})
	work.Wait()
	if err := errors.Join(errs[:]...); err != nil {
		return evidence.Load{}, err
	}
	l, ok := c.gauges[node].since(totals{at: at, ran: ran.Total, base: ran.TotalBase, vms: vms})
	if !ok {
		return l, errNoSpan
	}
	l.Processors, l.Pressure = int(count), float64(balance.Pressure)/100
	return l, nil
}

// answers keeps each node's newest answer to a question. The zero value is ready; it is safe for concurrent use.
type answers[T any] struct {
	mu   sync.Mutex
	last map[string]evidence.Reading[T]
}

// newest is the last answer for a name, however old; the zero one if there is none.
func (a *answers[T]) newest(name string) evidence.Reading[T] {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.last[name]
}

// within returns the last answer if it is not older than age, and asks otherwise.
func (a *answers[T]) within(age time.Duration, node string, query func() evidence.Reading[T]) evidence.Reading[T] {
	last := a.newest(node)
	if age > 0 && last.Known() && time.Since(last.At) <= age {
		return last
	}
	r := query()
	if r.Known() {
		a.mu.Lock()
		defer a.mu.Unlock()
		if a.last == nil {
			a.last = map[string]evidence.Reading[T]{}
		}
		a.last[node] = r
	}
	return r
}
