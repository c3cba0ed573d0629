package exporter

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"

	"github.com/hypervigil/hypervigil/exporter/internal/probe"
	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
)

// grace is the time after the deadline in which a collector can still return the reason of its failure. After that it is abandoned, and the
// response is sent without it. grace is longer than the time that sqlhealth gives its driver, so that a slow driver does not lose the
// reason. It is measured in steps, beginning when this process notices the deadline. On an overloaded machine the steps take longer, so
// collectors that get no CPU time are not mistaken for hanging ones.
const (
	grace      = 75 * time.Millisecond
	graceSteps = 15
)

// leftoverGrace is how long queries may continue after their collectors have returned before they count as hanging. No response waits for
// them.
const leftoverGrace = time.Second

// maxAbandoned limits the hanging runs of a collector per target. When it is reached, the collector does not run again until one of them
// returns. This limits the number of goroutines that a hanging driver can occupy.
const maxAbandoned = 3

// leftovers is the name under which hanging queries of a session are counted after its collectors have returned.
const leftovers = "leftovers"

var (
	errAbandoned = errors.New("collector did not stop at its timeout")
	errNotRun    = fmt.Errorf("collector not started: %d earlier runs still hang", maxAbandoned)
)

// runKey identifies a probe whose result can be shared. Scrapes with ?debug=true need their own log.
type runKey struct {
	module, target string
	debug          bool
}

// outcome is the result of one collector.
type outcome struct {
	name     string
	result   probe.Result
	reason   dial.Reason
	duration time.Duration
	timeout  bool // it ran into the deadline
	done     bool
}

// probeRun is a running probe. Several scrapes can wait for its result.
type probeRun struct {
	target   *target
	module   *config.Module
	start    time.Time
	timeout  time.Duration // deadline - start
	deadline time.Time
	done     chan struct{} // closed when every collector has returned or was abandoned
	log      debugLog

	session    probe.Session
	collectors []probe.Collector // the ones that the module selects

	mu       sync.Mutex
	outcomes []outcome
	ended    time.Time
}

func newProbeRun(m *config.Module, t *target, timeout time.Duration) *probeRun {
	now := time.Now()
	f := &probeRun{target: t, module: m, start: now, timeout: timeout, deadline: now.Add(timeout), done: make(chan struct{}), session: t.session()}
	f.collectors = chosen(f.session.Collectors, m.Collectors)
	f.outcomes = make([]outcome, len(f.collectors))
	for i, c := range f.collectors {
		f.outcomes[i].name = c.Name
	}
	return f
}

// probeRuns are the running probes.
type probeRuns struct {
	mu   sync.Mutex
	open map[runKey]*probeRun
	hung map[hungKey]int
}

type hungKey struct{ target, collector string }

// abandoned counts the collectors that are still running after their deadline, by target.
func (p *probeRuns) abandoned() map[string]int {
	p.mu.Lock()
	defer p.mu.Unlock()
	out := map[string]int{}
	for k, n := range p.hung {
		out[k.target] += n
	}
	return out
}

func (p *probeRuns) hang(k hungKey, by int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.hung == nil {
		p.hung = map[hungKey]int{}
	}
	if p.hung[k] += by; p.hung[k] == 0 {
		delete(p.hung, k)
	}
}

func (p *probeRuns) hangs(k hungKey) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.hung[k]
}

// remove removes a completed probe, so that no other scrape joins it.
func (p *probeRuns) remove(k runKey, ended *probeRun) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.open[k] == ended {
		delete(p.open, k)
	}
}

// join returns the probe for this scrape: the running one for the same module and target, or a new one. A running probe is only shared if
// its timeout is at least as long, because a shorter one might miss data. The generation is released when the probe no longer needs it.
func (e *Exporter) join(g *generation, m *config.Module, t *target, timeout time.Duration, debug bool) *probeRun {
	key := runKey{module: m.Name, target: t.name, debug: debug}
	e.runs.mu.Lock()
	defer e.runs.mu.Unlock()
	// A probe with the previous configuration may still be running. It is not shared.
	if f, ok := e.runs.open[key]; ok && f.timeout >= timeout && g.targets[targetKey{f.target.prober, f.target.name}] == f.target {
		e.metrics.shared.Inc()
		g.users.Done()
		return f
	}
	f := newProbeRun(m, t, timeout)
	if e.runs.open == nil {
		e.runs.open = map[runKey]*probeRun{}
	}
	e.runs.open[key] = f
	l := log.With(e.logger, "module", m.Name, "target", t.name)
	if debug {
		l = log.With(log.NewLogfmtLogger(&f.log), "t", log.DefaultTimestampUTC)
	}
	e.wg.Go(func() {
		defer g.users.Done()
		e.run(f, l)
		if !e.starved(f) {
			t.timeouts.note(m, f.outcomes)
		}
		e.metrics.probed(f)
		// Later scrapes start a new probe.
		e.runs.remove(key, f)
		close(f.done)
	})
	return f
}

// run runs the collectors of a probe and returns at the end of the grace period at the latest. Collectors that still hang are counted and
// continue in the background.
func (e *Exporter) run(p *probeRun, l log.Logger) {
	inflight := e.metrics.inflight.WithLabelValues(p.target.prober.String())
	inflight.Inc()
	defer inflight.Dec()
	ctx, cancel := context.WithDeadline(e.ctx, p.deadline)
	// Only the running collectors keep the session: its data of a large cluster is larger than the response, which does not need it.
	collectors, wait := p.collectors, p.session.Wait
	p.collectors, p.session = nil, probe.Session{}
	var run []int
	stuck := e.runs.hangs(hungKey{p.target.name, leftovers}) >= maxAbandoned
	for i, c := range collectors {
		if stuck || e.runs.hangs(hungKey{p.target.name, c.Name}) >= maxAbandoned {
			p.finish(i, outcome{name: c.Name, result: probe.Result{Err: errNotRun}, reason: dial.ProviderHung, done: true})
			continue
		}
		run = append(run, i)
	}
	all := make(chan struct{})
	over := func() {
		close(all)
		cancel()
		e.finishLeftovers(p.target.name, wait)
	}
	// The last collector to return cleans up. A separate goroutine that waits for all collectors would delay every probe by one scheduler
	// round.
	var running atomic.Int32
	running.Store(int32(len(run))) // a prober has about ten
	for _, i := range run {
		e.wg.Go(func() {
			e.collect(ctx, p, i, collectors[i], l)
			if running.Add(-1) == 0 {
				over()
			}
		})
	}
	if len(run) == 0 {
		e.wg.Go(over)
	}
	select {
	case <-all:
	case <-ctx.Done():
		waitInSteps(all)
	}
	for _, name := range p.end() {
		e.abandon(hungKey{p.target.name, name})
		level.Debug(l).Log("msg", "collector abandoned", "collector", name)
	}
}

// waitInSteps waits for the collectors, but not longer than grace. A ticker drops ticks if the process gets no CPU time.
func waitInSteps(all <-chan struct{}) {
	step := time.NewTicker(grace / graceSteps)
	defer step.Stop()
	for range graceSteps {
		select {
		case <-all:
			return
		case <-step.C:
		}
	}
}

// abandon counts a hanging collector.
func (e *Exporter) abandon(k hungKey) {
	e.runs.hang(k, 1)
	e.metrics.abandonedTotal.Inc()
}

// finishLeftovers waits for the queries that continue after the collectors have returned, and counts them while they hang.
func (e *Exporter) finishLeftovers(target string, wait func()) {
	if wait == nil {
		return
	}
	k := hungKey{target, leftovers}
	late := time.AfterFunc(leftoverGrace, func() { e.abandon(k) })
	wait()
	if !late.Stop() {
		e.runs.hang(k, -1)
	}
}

// collect runs one collector. If it panics, only this collector fails.
func (e *Exporter) collect(ctx context.Context, f *probeRun, i int, c probe.Collector, l log.Logger) {
	start := time.Now()
	var result probe.Result
	defer func() {
		if p := recover(); p != nil {
			level.Error(e.logger).Log("msg", "collector panicked", "module", f.module.Name, "target", f.target.name, "collector", c.Name, "panic", p, "stack", string(debug.Stack()))
			result = probe.Result{Err: &probe.Error{Why: dial.Other, Err: errors.New("collector panicked; see the log of the exporter")}}
		}
		o := outcome{name: c.Name, result: result, duration: time.Since(start), done: true}
		facts := []any{"msg", "collector completed", "collector", c.Name, "duration", o.duration}
		if result.Err != nil {
			o.reason = probe.Reason(result.Err)
			o.timeout = ctx.Err() != nil
			facts = append(facts, "reason", string(o.reason))
			if o.reason == dial.Permission {
				facts = append(facts, "needs", c.Permission)
			}
			facts = append(facts, "err", result.Err)
		}
		if !f.finish(i, o) {
			e.runs.hang(hungKey{f.target.name, c.Name}, -1)
		}
		level.Debug(l).Log(facts...)
	}()
	result = c.Collect(ctx, log.With(l, "collector", c.Name))
}

// finish stores the result of a collector. It returns false if the response was already sent without it.
func (p *probeRun) finish(i int, o outcome) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.ended.IsZero() {
		return false
	}
	p.outcomes[i] = o
	return true
}

// end completes the probe and returns the names of the abandoned collectors. The outcomes do not change afterwards.
func (p *probeRun) end() (abandoned []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ended = time.Now()
	for i := range p.outcomes {
		if o := &p.outcomes[i]; !o.done {
			abandoned = append(abandoned, o.name)
			p.giveUp(o, p.ended)
		}
	}
	return abandoned
}

// giveUp sets the outcome of a collector that did not return.
func (p *probeRun) giveUp(o *outcome, now time.Time) {
	o.result = probe.Result{Err: errAbandoned}
	o.reason, o.timeout, o.duration = dial.ProviderHung, true, now.Sub(p.start)
}

// wait returns the outcomes when the probe is complete or ctx ends.
func (p *probeRun) wait(ctx context.Context) (outcomes []outcome, took time.Duration) {
	select {
	case <-p.done:
	case <-ctx.Done():
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	outcomes = slices.Clone(p.outcomes)
	now := p.ended
	if now.IsZero() {
		now = time.Now()
		for i := range outcomes {
			if !outcomes[i].done {
				p.giveUp(&outcomes[i], now)
			}
		}
	}
	return outcomes, now.Sub(p.start)
}

// chosen returns the collectors that a module selects. Without names it returns all.
func chosen(all []probe.Collector, names []string) []probe.Collector {
	if len(names) == 0 {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), func(c probe.Collector) bool { return !slices.Contains(names, c.Name) })
}

// modules returns the names of the modules in alphabetical order.
func (g *generation) modules() []string {
	return slices.Sorted(maps.Keys(g.config.Exporter.Modules))
}
