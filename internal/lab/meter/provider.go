package meter

import (
	"context"
	"hash/fnv"
	"math/rand/v2"
	"strings"
	"sync"
	"time"
)

// Request waits for the time of a request.
func (m *Meter) Request(ctx context.Context) error {
	if m == nil {
		return nil
	}
	return wait(ctx, m.pace.Load().Request)
}

// Found is the work of a provider for a query.
type Found struct {
	Objects int // that it built
	ByKey   bool
}

// Query counts a query for these properties, runs find in its turn, and waits for its time. The answer therefore shows the state at the
// query's beginning. If the client leaves, Query returns the context's error; the provider still finishes a query that it has begun.
func (m *Meter) Query(ctx context.Context, k Key, properties []string, find func() Found) error {
	if m == nil {
		find()
		return nil
	}
	return m.work(ctx, k, func(d Delays) time.Duration {
		found, c := find(), d.cost(k.Class, properties)
		m.Add(Count{Key: k, Searched: int64(found.Objects)})
		if found.ByKey {
			c.Search = 0
		}
		return d.Query + c.Query + c.Search + c.Object*time.Duration(found.Objects)
	})
}

// Method counts a method, waits for its turn and its time, and then runs act. A method that has begun acts even if the client leaves.
func (m *Meter) Method(ctx context.Context, k Key, act func()) error {
	if m == nil {
		act()
		return nil
	}
	begun := false
	err := m.work(ctx, k, func(d Delays) time.Duration {
		begun = true
		return d.Query + d.cost(k.Class, nil).Query
	})
	if begun {
		act()
	}
	return err
}

// work calls begin when the provider is ready, and keeps the provider busy for the time that begin returns.
func (m *Meter) work(ctx context.Context, k Key, begin func(Delays) time.Duration) error {
	m.Add(Count{Key: k, Times: 1})
	pace := m.pace.Load()
	p, ready := pace.query(providerOf(k))
	if err := wait(ctx, time.Until(ready)); err != nil {
		return err
	}
	if pace.AtOnce > 0 {
		select {
		case p.turns <- struct{}{}:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	takes := begin(pace.Delays)
	if pace.AtOnce > 0 {
		time.AfterFunc(takes, func() { <-p.turns })
	}
	m.Add(Count{Key: k, BusyMS: takes.Milliseconds()})
	return wait(ctx, takes)
}

// pace is the state of all providers since their delays were set.
type pace struct {
	Delays
	seed uint64

	mu        sync.Mutex
	providers map[providerName]*provider
}

// providerName is a machine and the prefix of the classes that one provider serves there.
type providerName struct{ machine, classes string }

func providerOf(k Key) providerName {
	for _, prefix := range []string{"mscluster_", "msvm_", "msft_", "win32_perf", "win32_ntlogevent", "stdregprov", "win32_"} {
		if strings.HasPrefix(strings.ToLower(k.Class), prefix) {
			return providerName{k.Machine, prefix}
		}
	}
	return providerName{machine: k.Machine}
}

// provider is a provider of WMI on one machine. Its times need the lock of its pace.
type provider struct {
	turns  chan struct{} // one item for each query that runs
	random *rand.Rand
	asked  time.Time // last; zero before the first query
	ready  time.Time // the end of its last start or stall
	stalls time.Time // the first query after this time meets a stall
}

// query notes a query, and returns its provider and when that can begin.
func (p *pace) query(name providerName) (*provider, time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	asked, now := p.providers[name], time.Now()
	if asked == nil {
		h := fnv.New64a()
		h.Write([]byte(name.machine + " " + name.classes))
		asked = &provider{turns: make(chan struct{}, p.AtOnce), random: rand.New(rand.NewPCG(p.seed, h.Sum64()))}
		p.providers[name] = asked
	}
	pause := func(d time.Duration) {
		asked.ready = now.Add(d)
		asked.stalls = asked.ready.Add(asked.between(0, 2*p.Stall.Every))
	}
	switch {
	case asked.asked.IsZero(), p.Idle > 0 && now.Sub(asked.asked) > p.Idle:
		pause(p.Start)
	case p.Stall.Every > 0 && now.After(asked.stalls):
		pause(asked.between(p.Stall.Shortest, p.Stall.Longest))
	}
	asked.asked = now
	return asked, asked.ready
}

func (p *provider) between(least, maximum time.Duration) time.Duration {
	return least + time.Duration(p.random.Float64()*float64(maximum-least))
}

func wait(ctx context.Context, d time.Duration) error {
	if d <= 0 {
		return nil
	}
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
