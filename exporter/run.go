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
	"github.com/hypervigil/hypervigil/internal/clients/wsman"
	"github.com/hypervigil/hypervigil/internal/config"
)

// grace is the time after the deadline in which a collector can still return the reason of its failure. After that it is abandoned, and the
// response is sent without it. grace is longer than the time that sqlserver gives its driver, so that a slow driver does not lose the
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

// logTarget is where a probe logs to.
type logTarget int

const (
	toProgramLog logTarget = iota
	toDebugPage            // the response to ?debug=true
)

// runKey identifies a probe whose result can be shared. Scrapes with ?debug=true need their own log.
type runKey struct {
	module, target string
	logTo          logTarget
}

// outcome is the result of one collector.
type outcome struct {
	name     string
	result   probe.Result
	reason   dial.Reason
	duration time.Duration
	timeout  bool // it ran into the deadline
	done     bool // it has returned, or was never started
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
	p := &probeRun{
		target: t, module: m, start: now, timeout: timeout, deadline: now.Add(timeout),
		done: make(chan struct{}), session: t.session(),
	}
	p.collectors = t.collectors(p.session, m)
	p.outcomes = make([]outcome, len(p.collectors))
	for i, c := range p.collectors {
		p.outcomes[i].name = c.Name
	}
	return p
}

// probeRuns are the running probes.
type probeRuns struct {
	mu   sync.Mutex
	open map[runKey]*probeRun
	hung map[hungKey]int // the number of abandoned runs that have not returned yet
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

// addHung changes the number of hanging runs of a collector: by 1 when one is abandoned, and by -1 when it returns.
func (p *probeRuns) addHung(k hungKey, delta int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.hung == nil {
		p.hung = map[hungKey]int{}
	}
	p.hung[k] += delta
	if p.hung[k] == 0 {
		delete(p.hung, k)
	}
}

func (p *probeRuns) hungCount(k hungKey) int {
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
// its timeout is at least as long, because a shorter one might miss data.
//
// The caller has acquired g. join releases it: at once if the probe is shared, and otherwise when the new probe ends.
func (e *Exporter) join(g *generation, m *config.Module, t *target, timeout time.Duration, logTo logTarget) *probeRun {
	key := runKey{module: m.Name, target: t.name, logTo: logTo}
	e.runs.mu.Lock()
	defer e.runs.mu.Unlock()
	running := e.runs.open[key]
	canShare := running != nil && running.timeout >= timeout && g.owns(running.target)
	if canShare {
		e.metrics.shared.Inc()
		g.users.Done()
		return running
	}
	p := newProbeRun(m, t, timeout)
	if e.runs.open == nil {
		e.runs.open = map[runKey]*probeRun{}
	}
	e.runs.open[key] = p
	l := log.With(e.logger, "module", m.Name, "target", t.name)
	if logTo == toDebugPage {
		l = log.With(log.NewLogfmtLogger(&p.log), "t", log.DefaultTimestampUTC)
	}
	e.wg.Go(func() {
		defer g.users.Done()
		e.run(p, l)
		if !e.starved(p) {
			t.timeouts.note(m, p.outcomes) // needs no lock, because the outcomes do not change after run
		}
		e.metrics.observeProbe(p)
		// Later scrapes start a new probe.
		e.runs.remove(key, p)
		close(p.done)
		if !e.starved(p) && t.timeouts.retryDue(m, p.outcomes, time.Now()) {
			retry := newProbeRun(m, t, m.MaxTimeout()) // no scrape waits for it
			e.run(retry, log.NewNopLogger())
			t.timeouts.note(m, retry.outcomes)
		}
	})
	return p
}

// owns reports whether a target belongs to this generation. A probe with the previous configuration may still be running.
func (g *generation) owns(t *target) bool { return g.targets[targetKey{t.prober, t.name}] == t }

// run runs the collectors of a probe and returns at the end of the grace period at the latest. Collectors that still hang are counted and
// continue in the background.
func (e *Exporter) run(p *probeRun, l log.Logger) {
	inflight := e.metrics.inflight.WithLabelValues(p.target.prober.String())
	inflight.Inc()
	defer inflight.Dec()
	ctx, cancel := context.WithDeadline(e.ctx, p.deadline)
	if p.target.prober == config.ProberGuest {
		ctx = wsman.Queued(ctx)
	}
	collectors, waitForLeftovers := p.takeSession()
	toRun := e.admitCollectors(p, collectors)
	allReturned := make(chan struct{})
	// cleanUp runs exactly once, when no collector is running any more. If one hangs, that is after run has returned.
	cleanUp := func() {
		close(allReturned)
		cancel()
		e.finishLeftovers(p.target.name, waitForLeftovers)
	}
	// The last collector to return cleans up. A separate goroutine that waits for all collectors would delay every probe by one scheduler
	// round.
	var running atomic.Int32
	running.Store(int32(len(toRun))) // a prober has about ten
	for _, i := range toRun {
		e.wg.Go(func() {
			e.collect(ctx, p, i, collectors[i], l)
			if running.Add(-1) == 0 {
				cleanUp()
			}
		})
	}
	if len(toRun) == 0 {
		e.wg.Go(cleanUp)
	}
	select {
	case <-allReturned:
	case <-ctx.Done():
		waitInSteps(allReturned)
	}
	abandoned := p.end()
	for _, name := range abandoned {
		e.abandon(hungKey{p.target.name, name})
		level.Debug(l).Log("msg", "collector abandoned", "collector", name)
	}
}

// takeSession removes the session from p, so that its memory is freed when the collectors return. In a large cluster it holds more data
// than the response, and writing the response does not need it.
func (p *probeRun) takeSession() (collectors []probe.Collector, waitForLeftovers func()) {
	collectors = p.collectors
	waitForLeftovers = p.session.Wait
	p.collectors = nil
	p.session = probe.Session{}
	return collectors, waitForLeftovers
}

// admitCollectors returns the indexes of the collectors that may run. It records a failure for the others (see maxAbandoned).
func (e *Exporter) admitCollectors(p *probeRun, collectors []probe.Collector) (toRun []int) {
	tooManyLeftovers := e.runs.hungCount(hungKey{p.target.name, leftovers}) >= maxAbandoned
	for i, c := range collectors {
		if tooManyLeftovers || e.runs.hungCount(hungKey{p.target.name, c.Name}) >= maxAbandoned {
			p.finish(i, outcome{name: c.Name, result: probe.Result{Err: errNotRun}, reason: dial.ProviderHung, done: true})
			continue
		}
		toRun = append(toRun, i)
	}
	return toRun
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
	e.runs.addHung(k, 1)
	e.metrics.abandonedTotal.Inc()
}

// finishLeftovers waits for the queries that continue after the collectors have returned, and counts them while they hang.
func (e *Exporter) finishLeftovers(target string, wait func()) {
	if wait == nil {
		return
	}
	k := hungKey{target, leftovers}
	timer := time.AfterFunc(leftoverGrace, func() { e.abandon(k) })
	wait()
	wasAbandoned := !timer.Stop()
	if wasAbandoned {
		e.runs.addHung(k, -1)
	}
}

// collect runs one collector, and stores and logs its outcome. If the collector panics, the others are not affected.
func (e *Exporter) collect(ctx context.Context, p *probeRun, i int, c probe.Collector, l log.Logger) {
	start := time.Now()
	var result probe.Result
	defer func() {
		if cause := recover(); cause != nil {
			level.Error(e.logger).Log("msg", "collector panicked", "module", p.module.Name, "target", p.target.name, "collector", c.Name,
				"panic", cause, "stack", string(debug.Stack()))
			result = probe.Result{Err: &probe.Error{Why: dial.Other, Err: errors.New("collector panicked; see the log of the exporter")}}
		}
		o := outcome{name: c.Name, result: result, duration: time.Since(start), done: true}
		if result.Err != nil {
			o.reason = probe.Reason(result.Err)
			o.timeout = ctx.Err() != nil
		}
		stored := p.finish(i, o)
		if !stored { // the collector was abandoned, and no longer hangs
			e.runs.addHung(hungKey{p.target.name, c.Name}, -1)
		}
		logOutcome(l, c, o)
	}()
	result = c.Collect(ctx, log.With(l, "collector", c.Name))
}

func logOutcome(l log.Logger, c probe.Collector, o outcome) {
	facts := []any{"msg", "collector completed", "collector", c.Name, "duration", o.duration}
	if o.result.Err != nil {
		facts = append(facts, "reason", string(o.reason))
		if o.reason == dial.Permission {
			facts = append(facts, "needs", c.Permission)
		}
		facts = append(facts, "err", o.result.Err)
	}
	level.Debug(l).Log(facts...)
}

// finish stores the result of a collector. It returns false if the probe has already ended, and so has abandoned the collector.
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
	o.reason = dial.ProviderHung
	o.timeout = true
	o.duration = now.Sub(p.start)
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
	if !p.ended.IsZero() {
		return outcomes, p.ended.Sub(p.start)
	}
	// The probe continues for other scrapes, so only this copy of the outcomes shows the missing collectors as failed.
	now := time.Now()
	for i := range outcomes {
		if !outcomes[i].done {
			p.giveUp(&outcomes[i], now)
		}
	}
	return outcomes, now.Sub(p.start)
}

// selectCollectors returns the collectors that a module selects. Without names it returns all.
func selectCollectors(all []probe.Collector, names []string) []probe.Collector {
	if len(names) == 0 {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), func(c probe.Collector) bool { return !slices.Contains(names, c.Name) })
}

// modules returns the names of the modules in alphabetical order.
func (g *generation) modules() []string {
	return slices.Sorted(maps.Keys(g.config.Exporter.Modules))
}
