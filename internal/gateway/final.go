package gateway

import (
	"context"
	"sync"
	"time"

	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// Final reads the further turns of a final check with read, so that what the command acts on is read last.
func Final(ctx context.Context, q evidence.Query, snap *evidence.Snapshot, read func(context.Context, evidence.Query) evidence.Snapshot) {
	for range evidence.MaxTurns - 1 {
		turn, ok := q.Again(snap, time.Now())
		if !ok || ctx.Err() != nil {
			return
		}
		parts := q.Parts(turn, snap)
		answers := make([]evidence.Snapshot, len(parts))
		var work sync.WaitGroup
		for n, p := range parts {
			work.Go(func() {
				select {
				case <-time.After(p.After):
				case <-ctx.Done():
				}
				answers[n] = read(ctx, p.Query)
			})
		}
		work.Wait()
		for n, p := range parts {
			snap.Update(p.Query, answers[n])
		}
	}
}
