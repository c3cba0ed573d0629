package experiment

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/go-kit/log"

	"github.com/hypervigil/hypervigil/internal/clients"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/stack"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/setup/drill"
	"github.com/hypervigil/hypervigil/internal/setup/drill/load"
)

// The times of a trial on the real clock.
const (
	lookEvery   = 200 * time.Millisecond
	loadStarts  = 20 * time.Second
	loadRuns    = 10              // commits before the first fault: where that ends the load at once, there is something to be lost
	afterwards  = 3 * time.Second // after the end, whether something follows
	unexpectedT = 3 * time.Minute // a trial of which nothing is expected
	timeout     = time.Minute     // beyond the bound, for a slow machine
	verifyLimit = 90 * time.Second
)

// loadDatabase is the lab's database that the load client makes its tables in.
const loadDatabase = "sales"

// real plays scenarios on the real clock: through the programs as they are shipped, or, in a configuration without a receiver,
// on the lab's servers alone.
type real struct {
	dir      string
	programs stack.Programs
	etcd     []string // see stack.Options
	out      io.Writer

	mu         sync.Mutex
	parameters []drill.Parameter
}

// playable reports why a row cannot be played on the real clock; empty where it can.
func playable(s drill.Scenario, e *drill.Expected, p model.Profile) string {
	const longest = 7 * time.Minute
	for _, step := range s.Steps {
		if slices.Contains(drill.ChainFaults(), step.Fault) {
			return "it stops a part of the monitoring"
		}
		if step.Fault == "partition" && step.For > 0 && p.Shortened > 1 {
			return "it needs the whole resiliency period, which the profile " + p.Name + " shortens"
		}
	}
	switch {
	case s.Policy == drill.WhitePaperPolicy:
		return "Hypervigil waits half an hour in it (G32)"
	case e != nil && e.Limit > longest, s.Steps[len(s.Steps)-1].At+s.Steps[len(s.Steps)-1].For > longest:
		return "it takes too long"
	case s.Overrides != drill.Overrides{}:
		return "it needs a different cluster"
	}
	return ""
}

// play plays one trial, and judges it where something is expected of it.
func (r *real) play(ctx context.Context, s setting) (drill.Trial, error) {
	spec, err := clusterOf(s.Scenario, s.Configuration, s.Era, s.Profile)
	if err != nil {
		return drill.Trial{}, err
	}
	if s.cluster != nil {
		spec = s.cluster(spec)
	}
	spec.Stealth = true // as Windows is installed
	dir := filepath.Join(r.dir, "trials", strings.Join([]string{s.Scenario.Name, s.Configuration, s.Era, fmt.Sprint(s.Repetition)}, "."))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return drill.Trial{}, err
	}
	if s.Configuration == drill.MonitoredHostCluster {
		return r.monitored(ctx, s, spec, dir)
	}
	return r.alone(ctx, s, spec, dir)
}

// monitored plays through the whole chain.
func (r *real) monitored(ctx context.Context, c setting, spec model.Spec, dir string) (_ drill.Trial, err error) {
	delays, err := parseDelays(c.delays)
	if err != nil {
		return drill.Trial{}, err
	}
	file, err := os.Create(filepath.Join(dir, "stage.log"))
	if err != nil {
		return drill.Trial{}, err
	}
	defer file.Close()
	s, err := stack.Start(ctx, stack.Options{
		Dir: dir, Programs: r.programs, Out: file, Profile: c.Profile, Spec: spec, Policy: c.Scenario.Policy, Speed: c.speed,
		Measured: c.measured, Installed: true, Etcd: r.etcd, Delays: delays, Seed: c.seed,
	})
	if err != nil {
		return drill.Trial{}, err
	}
	defer func() { err = errors.Join(err, s.Stop()) }()
	parameters, err := ofStage(s)
	if err != nil {
		return drill.Trial{}, err
	}
	r.mu.Lock()
	for _, g := range parameters {
		if !slices.ContainsFunc(r.parameters, func(o drill.Parameter) bool { return o.Name == g.Name && o.Value == g.Value }) {
			r.parameters = append(r.parameters, g)
		}
	}
	r.mu.Unlock()
	watched, cancel := s.While(ctx)
	defer cancel()
	t, err := (&course{setting: c, lab: s.Lab, chain: &s.Endpoints, config: s.Config, spec: spec, out: r.out}).play(watched)
	if err == nil && c.measured && !c.toCommand {
		err = addFalseAlarms(watched, s.Endpoints, &t)
	}
	return t, err
}

// alone plays on the lab's servers, with the load client and nobody else.
func (r *real) alone(ctx context.Context, s setting, spec model.Spec, dir string) (_ drill.Trial, err error) {
	l, err := lab.Start(lab.Options{Spec: spec, Dir: dir, Logger: log.NewNopLogger()})
	if err != nil {
		return drill.Trial{}, err
	}
	defer func() { err = errors.Join(err, l.Close()) }()
	path, err := l.Config(lab.ConfigOptions{Dir: dir})
	if err != nil {
		return drill.Trial{}, err
	}
	cfg, err := config.Load(path)
	if err != nil {
		return drill.Trial{}, err
	}
	return (&course{setting: s, lab: l, config: cfg, spec: spec}).play(ctx)
}

// course is one trial on the real clock. It has one goroutine beside the load's.
type course struct {
	setting
	lab    *lab.Lab
	chain  *drill.Endpoints // nil: there is nothing but the lab
	config *config.Config
	spec   model.Spec
	out    io.Writer
	each   func(drill.Moment) // see drill.Trialling

	observer *observer
	due      []happening
	faults   []string // the ids of what was injected
}

// happening is the begin or the end of a step.
type happening struct {
	after time.Duration
	do    func() error
}

func (c *course) play(ctx context.Context) (drill.Trial, error) {
	c.observer = newObserver(c.setting)
	if c.toCommand {
		err := c.follow(ctx)
		return c.observer.trial(drill.RealClock), err
	}
	client, remove, err := c.client(ctx)
	if err != nil {
		return drill.Trial{}, err
	}
	defer remove()
	loading, stopLoad := context.WithCancel(ctx)
	defer stopLoad()
	var work sync.WaitGroup
	var loadErr error
	work.Go(func() { loadErr = client.Run(loading) })
	starting, cancel := context.WithTimeoutCause(ctx, loadStarts,
		fmt.Errorf("no transaction was committed within %s", loadStarts))
	defer cancel()
	if err = drill.Until(starting, func() bool { return client.Tally().Acknowledged >= loadRuns }); err == nil {
		err = c.follow(ctx)
	}
	stopLoad()
	work.Wait()
	if err = errors.Join(err, loadErr); err != nil {
		return drill.Trial{}, err
	}
	t := c.observer.trial(drill.RealClock)
	c.observer.evaluate(&t)
	return t, c.verify(ctx, client, &t)
}

// client makes the load client, and what removes its tables.
func (c *course) client(ctx context.Context) (*load.Client, func(), error) {
	vm := c.config.Clusters[0].VirtualMachine(c.Scenario.Victim.VM)
	if vm == nil || len(vm.SQLServers) == 0 {
		return nil, nil, fmt.Errorf("%s: victim.vm: no SQL Server on %q", c.Scenario.File, c.Scenario.Victim.VM)
	}
	server := vm.SQLServers[0]
	if name := c.Scenario.Victim.Instance; name != "" {
		if server = vm.SQLServer(name); server == nil {
			return nil, nil, fmt.Errorf("%s: victim.instance: %q is not on %s", c.Scenario.File, name, vm.Name)
		}
	}
	of := clients.New(c.config, log.NewNopLogger())
	prober, err := of.SQL(c.config.Clusters[0], server)
	if err != nil {
		return nil, nil, errors.Join(err, of.Close())
	}
	client, err := load.New(load.Options{Prober: prober, Instance: vm.Name + "/" + server.Instance, Database: loadDatabase})
	if err == nil {
		err = client.Prepare(ctx)
	}
	if err != nil {
		return nil, nil, errors.Join(err, of.Close())
	}
	return client, func() {
		_ = of.Close() // the tables go with the lab
	}, nil
}

// follow does the steps in their time and watches until the trial has come to its end.
func (c *course) follow(ctx context.Context) error {
	c.plan()
	began := time.Now()
	begins := c.Scenario.Begins().At
	tick := time.NewTicker(lookEvery)
	defer tick.Stop()
	var ended time.Time
	for {
		for len(c.due) > 0 && time.Since(began) >= c.due[0].after {
			do := c.due[0].do
			c.due = c.due[1:]
			if err := do(); err != nil {
				return err
			}
		}
		if !c.observer.began.IsZero() {
			c.look(ctx)
			gone := time.Since(c.observer.began)
			switch {
			case !c.over(gone):
				ended = time.Time{}
			case ended.IsZero():
				ended = time.Now()
			case time.Since(ended) >= afterwards:
				return nil
			}
		} else if time.Since(began) > begins+timeout {
			return errors.New("the first fault was never caused")
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-tick.C:
		}
	}
}

// plan sorts the begins and ends of the steps by time.
func (c *course) plan() {
	for n, step := range c.Scenario.Steps {
		begins := step == c.Scenario.Begins()
		c.due = append(c.due, happening{step.At, func() error {
			for _, r := range requests(c.Scenario, step, c.spec) {
				in, err := c.lab.Inject(r)
				if err != nil {
					return fmt.Errorf("%s: steps[%d]: %w", c.Scenario.File, n, err)
				}
				if begins && c.observer.began.IsZero() {
					c.observer.begin(time.Time(in.At))
					c.observer.watch.Out = c.out
					if c.chain != nil {
						c.observer.watch.Endpoints = *c.chain
					}
				}
				c.faults = append(c.faults, in.ID)
				if step.For > 0 {
					c.due = append(c.due, happening{step.At + step.For, func() error { c.lab.Heal(in.ID); return nil }})
				}
			}
			slices.SortStableFunc(c.due, func(a, b happening) int { return cmp.Compare(a.after, b.after) })
			return nil
		}})
	}
}

// look asks every part once.
func (c *course) look(ctx context.Context) {
	now := drill.Observation{At: time.Now()}
	if c.chain != nil {
		now, _ = c.observer.watch.Poll(ctx) // a part that does not answer once takes nothing back, and is asked again
	}
	now.Incidents = slices.DeleteFunc(now.Incidents, func(i incident.Incident) bool { return i.VM.Name == c.otherVictim })
	var moments []drill.Moment
	if c.each != nil {
		c.observer.watch.Each = func(m drill.Moment) { moments = append(moments, m) }
	}
	c.lab.With(func(m *model.Model) { c.observer.see(m, now) })
	for _, m := range moments { // only now, because each may ask the lab
		c.each(m)
	}
}

// over reports whether nothing is waited for any more.
func (c *course) over(gone time.Duration) bool {
	if len(c.due) > 0 {
		return false
	}
	e := c.Expected
	if e == nil {
		return gone > unexpectedT || c.observer.ended || (c.chain == nil || c.Scenario.Overrides.WindowsRestarts) && c.observer.wasDown() ||
			c.toCommand && c.observer.known.FirstCommandSeconds != nil
	}
	switch {
	case gone > e.Limit+timeout:
		return true // whatever was expected did not come
	case len(c.observer.all.hanging()) > 0:
		return false
	case e.Outcome == drill.Down || e.Outcome == drill.NoFault:
		return gone > 2*c.quiet() || gone > c.quiet() && c.observer.ended
	case c.patient && blockedUnexpectedly(c.observer.known.Outcome, e.Outcome):
		return false
	case c.chain == nil:
		return c.observer.wasDown()
	case c.observer.known.Incident == "":
		// The cluster was faster than any alert: nothing is waited for but an alert that comes all the same.
		return c.observer.wasDown() && c.observer.silence(gone) > c.quiet()
	}
	return c.observer.ended
}

// blockedUnexpectedly reports whether a safety check keeps an incident from its expected outcome.
func blockedUnexpectedly(outcome, expected string) bool {
	blocked := outcome == string(incident.Refused) || outcome == string(incident.Proposed)
	return blocked && outcome != expected
}

// quiet is how long it is watched that nothing happens: longer than the cluster and the chain take for anything that they do.
func (c *course) quiet() time.Duration {
	if c.Profile.Shortened > 1 {
		return 20 * time.Second
	}
	return 60 * time.Second
}

// verify ends all faults, and checks in the database which transactions were committed.
func (c *course) verify(ctx context.Context, client *load.Client, t *drill.Trial) error {
	for _, id := range slices.Backward(c.faults) {
		c.lab.Heal(id)
	}
	ctx, cancel := context.WithTimeout(ctx, verifyLimit)
	defer cancel()
	r, err := client.Verify(ctx)
	if err != nil {
		return fmt.Errorf("count the committed transactions: %w", err)
	}
	lost := drill.Seconds(r.TCPLost.Seconds())
	t.Acknowledged, t.Lost, t.Unknown, t.TCPLostSeconds = &r.Acknowledged, &r.Lost, &r.Unknown, &lost
	if r.Acknowledged == 0 {
		t.Failures = append(t.Failures, "no transaction was acknowledged")
	}
	t.Failures = append(t.Failures, r.Failures()...)
	return client.Remove(ctx)
}
