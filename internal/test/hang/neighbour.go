package hang

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/setup/drill"
)

// MaxSlowdown is how much longer a healthy target may take to answer while another one hangs.
const MaxSlowdown = 1.05

// hungTimeout is what a probe of a peer that hangs gets beside healthy ones.
const hungTimeout = 900 * time.Millisecond

// Neighbour is what one peer that hangs costs one healthy target.
type Neighbour struct {
	Hung, Healthy string // modules
	Scrapes       int    // of the healthy target, half of them beside the hung one
	// Ratio is the median over the pairs of what the target took beside the peer by what it took alone.
	Ratio float64
}

// Neighbours measures what a hung SQL Server, and a hung host, cost the targets beside them, and repeats all of it at most tries times
// until no ratio is above MaxSlowdown. It returns the best ratio of each: what the machine does beside us is as often for as against, and
// what a peer does is there each time. Pairs is how often each target is measured.
func Neighbours(ctx context.Context, dir string, pairs, tries int) (best []Neighbour, err error) {
	for try := range tries {
		all, err := neighbours(ctx, filepath.Join(dir, fmt.Sprint(try)), pairs)
		if err != nil {
			return nil, err
		}
		slow := false
		for i := range all {
			if try > 0 {
				all[i].Ratio, all[i].Scrapes = min(all[i].Ratio, best[i].Ratio), all[i].Scrapes+best[i].Scrapes
			}
			slow = slow || all[i].Ratio > MaxSlowdown
		}
		if best = all; !slow {
			break
		}
	}
	return best, nil
}

// neighbours measures once. There are two exporters in this process. One has a probe of the peer under way all the time, in each of the
// ways in turn; the other one has none. Each healthy target is scraped by both right after each other, in changing order: what else
// happens on the machine, which is far more than what is looked for, falls on both alike. What a hung peer costs by holding something
// that its exporter's other probes need, a lock, a connection, a turn, falls on one.
func neighbours(ctx context.Context, dir string, pairs int) (all []Neighbour, err error) {
	s := &fixture{}
	defer func() { err = errors.Join(err, s.close()) }()
	const well = "WELL"
	if err := s.open(fixtureOptions{
		variant: variant{config.Basic, "strict"}, dir: dir, timeout: time.Minute, exporters: 2,
		healthy: well,
	}); err != nil {
		return nil, err
	}
	healthy := []target{
		{module: "mssql_availability", name: clusterName + "/VM-" + well + "/MSSQLSERVER"},
		{module: "hyperv", name: clusterName + "/HOST-" + well},
		{module: "guest", name: clusterName + "/VM-" + well},
	}
	for _, t := range healthy { // connections and caches that only the first scrape makes
		if _, err := s.ratio(ctx, t); err != nil {
			return nil, err
		}
	}
	for _, module := range []string{"mssql_availability", "hyperv"} {
		hanging, stop := context.WithCancel(ctx)
		var probes sync.WaitGroup
		probes.Go(func() { s.keepHanging(hanging, module) })
		for _, t := range healthy {
			var ratios []float64
			for len(ratios) < pairs && err == nil {
				var r float64
				r, err = s.ratio(ctx, t)
				ratios = append(ratios, r)
			}
			all = append(all, Neighbour{Hung: module, Healthy: t.module, Scrapes: 2 * pairs, Ratio: drill.Percentile(ratios, 50)})
		}
		stop()
		probes.Wait()
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}

// ratio is how long a healthy target takes the first exporter, which has the hung ones as well, by how long it takes the second.
func (f *fixture) ratio(ctx context.Context, t target) (float64, error) {
	var took [2]time.Duration
	order := []int{0, 1}
	if time.Now().UnixNano()/1000%2 == 0 {
		slices.Reverse(order)
	}
	for _, n := range order {
		a, err := scrape(ctx, f.handlers[n], t.module, t.name, time.Minute)
		if err == nil && !a.success {
			err = fmt.Errorf("%s of %s failed: %v", t.module, t.name, a.reasons)
		}
		if err != nil {
			return 0, err
		}
		took[n] = a.took
	}
	return float64(took[0]) / float64(took[1]), nil
}

// keepHanging keeps two probes of peers under way until ctx ends, so that there is one at every moment.
func (f *fixture) keepHanging(ctx context.Context, module string) {
	of := slices.DeleteFunc(slices.Clone(f.hung), func(t *target) bool { return t.module != module })
	var probes sync.WaitGroup
	defer probes.Wait()
	for i := 0; ctx.Err() == nil; i++ {
		t := of[i%len(of)]
		probes.Go(func() { _, _ = scrape(ctx, t.handler, t.module, t.name, hungTimeout) }) // Run judges what it says
		select {
		case <-ctx.Done():
		case <-time.After(hungTimeout / 2):
		}
	}
}
