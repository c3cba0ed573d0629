package gateway

import (
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// TrialsLimit is the longest time that Trials.Run takes. It allows for all turns of two final checks, and for the rights.
const TrialsLimit = 3 * time.Minute

// Trials carries out the trials of readiness checks. The VMs that want a trial of the same node at the same time share one. The zero value
// is ready, and it is safe for concurrent use.
type Trials struct{ nodes singleflight.Group }

// Run returns the trials with their snapshots. The machines are asked at the same time.
func (t *Trials) Run(ctx context.Context, read func(context.Context, evidence.Query) evidence.Snapshot, due []evidence.Trial) []evidence.Trial {
	ctx, cancel := context.WithTimeout(ctx, TrialsLimit)
	defer cancel()
	done := slices.Clone(due)
	var work sync.WaitGroup
	for n, trial := range due {
		run := func() (any, error) {
			for _, query := range trial.Queries {
				snap := read(ctx, query)
				if trial.Snapshots = append(trial.Snapshots, snap); snap.Silent() {
					break
				}
			}
			return trial, nil
		}
		work.Go(func() {
			var result any
			if trial.Node == "" {
				result, _ = run()
			} else {
				result, _, _ = t.nodes.Do(trial.VM.Cluster+"/"+trial.Node, run)
			}
			done[n], _ = result.(evidence.Trial)
		})
	}
	work.Wait()
	return done
}
