// Package simulate tests the receiver's decisions against the lab's cluster model, in virtual time, with random schedules of
// faults, and judges every step. It is the evidence, as far as a simulation can give it, that the receiver does no harm and
// does not miss an outage.
//
//	report, err := simulate.Run(simulate.Options{Schedules: 100_000, Seed: 1})
//	report.Write(os.Stdout)
//
// Real: incident.Step, the guards, the remedies' plans, and the ledger's keys and records. Simulated: the cluster, its guests and
// SQL Servers (internal/lab/model), the readings of internal/gateway (the package gateway), Prometheus and
// Alertmanager (alerts.go), and everything that goes wrong (apply.go): faults, lost answers, failed readings, people, and crashes
// of the receiver at chosen steps. A schedule is data (Schedule). One that fails is reduced to the events that are necessary to
// fail. Each seed draws a layer: a cluster, standalone hosts, or machines without Hyper-V (layer.go).
//
// The invariants (invariants.go, outcome.go, service_invariants.go) use no guard. They know the model's real state at the time of each
// reading, the commands that were sent, and the configuration. They compute limits, cool-downs and reasons against an action on their own.
//
// Nothing sleeps or reads a clock. One schedule is one goroutine; Run uses several goroutines for independent schedules, and
// its result depends on the seed only.
//
// # Mutants
//
// A judge that cannot fail proves nothing. Mutate disables the guards, one at a time, and expects the simulation to fail.
// This is possible only in builds with the tag "mutate" (see package guard). Without the tag, a verdict passes through a
// function that returns it unchanged, and no flag, variable or field can disable a guard. "make mutate" makes such a build
// for its own use.
package simulate

import (
	"cmp"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hypervigil/hypervigil/internal/config"
)

// Options say how much is played.
type Options struct {
	Schedules int
	// Seed is the seed of the first schedule; the n-th has Seed + n.
	Seed uint64
	// RunsOn is the layer of all schedules; empty: each seed draws one.
	RunsOn config.Layer
	// Workers is how many schedules are played at the same time; zero: one per processor.
	Workers int
	// Stop ends the run at the first failure, in the order of the seeds.
	Stop bool
	// Only is the one invariant that is judged; empty: all are.
	Only Invariant
	// among are the only seeds that are played.
	among seeds
}

func (o *Options) validate() error {
	if o.Schedules < 1 {
		return errors.New("simulate: at least one schedule is needed")
	}
	if o.Workers == 0 {
		o.Workers = runtime.GOMAXPROCS(0)
	}
	return nil
}

// batch is how many schedules a worker takes at a time.
const batch = 16

// Run plays schedules and returns the result. Broken invariants are part of the result, not an error.
func Run(o Options) (Report, error) {
	if err := o.validate(); err != nil {
		return Report{}, err
	}
	bases, err := newBases()
	if err != nil {
		return Report{}, err
	}
	bases.only = o.Only
	var (
		next    atomic.Int64
		failed  atomic.Int64 // the first schedule that failed, plus one
		work    sync.WaitGroup
		reports = make([]Report, o.Workers)
	)
	for w := range reports {
		work.Go(func() {
			for {
				from := int(next.Add(batch)) - batch
				stopped := o.Stop && failed.Load() > 0
				if from >= o.Schedules || stopped {
					return
				}
				for n := from; n < min(from+batch, o.Schedules); n++ {
					seed := o.among.nth(o.Seed, n)
					r := bases.play(generateOn(cmp.Or(o.RunsOn, layerOf(seed)), seed), nil)
					reports[w].add(n, r)
					if len(r.violations) > 0 {
						failed.CompareAndSwap(0, int64(n)+1)
					}
				}
			}
		})
	}
	work.Wait()
	report := Report{Seed: o.Seed}
	for _, r := range reports {
		report.merge(r)
	}
	slices.SortFunc(report.Failures, func(a, b Failure) int { return cmp.Compare(a.Number, b.Number) })
	return report, nil
}

// Explain plays the schedule of one seed again, reduces it to what is necessary to break the same invariant, and returns the
// failure with its history. It reports false if the schedule does not fail.
func Explain(layer config.Layer, seed uint64) (Failure, bool, error) {
	bases, err := newBases()
	if err != nil {
		return Failure{}, false, err
	}
	s := generateOn(layer, seed)
	r := bases.play(s, nil)
	if len(r.violations) == 0 {
		return Failure{}, false, nil
	}
	s = bases.shrink(s, r.violations[0].Invariant)
	var t trace
	r = bases.play(s, &t)
	if len(r.violations) == 0 {
		return Failure{}, false, fmt.Errorf("schedule %d does not fail again: its result does not depend on its seed alone", seed)
	}
	return Failure{Violation: r.violations[0], Seed: seed, RunsOn: layer, Schedule: s, History: t.String()}, true, nil
}

// shrink removes events, first many at once and then one by one, as long as the same invariant breaks.
func (b *bases) shrink(s Schedule, i Invariant) Schedule {
	breaks := func(s Schedule) bool {
		return slices.ContainsFunc(b.play(s, nil).violations, func(v Violation) bool { return v.Invariant == i })
	}
	if calm := s; s.Calm != "" {
		calm.Calm = ""
		if breaks(calm) {
			s = calm
		}
	}
	if fed := s; s.Starved != "" {
		fed.Starved = ""
		if breaks(fed) {
			s = fed
		}
	}
	for size := max(1, len(s.Ops)/2); ; size = max(1, size/2) {
		before := len(s.Ops)
		for at := 0; at < len(s.Ops); {
			shorter := s
			shorter.Ops = slices.Delete(slices.Clone(s.Ops), at, min(at+size, len(s.Ops)))
			if breaks(shorter) {
				s = shorter
			} else {
				at += size
			}
		}
		// One by one, until none can be removed: an event may only have been necessary for another one that is gone.
		if size == 1 && len(s.Ops) == before {
			return s
		}
	}
}
