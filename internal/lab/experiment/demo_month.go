package experiment

import (
	"context"
	"errors"
	"time"

	"github.com/hypervigil/hypervigil/internal/lab/backfill"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/simulate"
	"github.com/hypervigil/hypervigil/internal/ledger"
	"github.com/hypervigil/hypervigil/internal/reporting/history"
)

// simulatedMonth gives a demo 30 days of history, and metrics that match it. The ledger records that they are simulated.
func simulatedMonth(spec model.Spec) func(ctx context.Context, ledgerFile, metrics string) error {
	return func(ctx context.Context, ledgerFile, metrics string) error {
		records, err := simulate.SimulatedHistory(spec, time.Now())
		if err != nil {
			return err
		}
		book, err := history.Read(records)
		if err != nil {
			return err
		}
		store, err := ledger.OpenBolt(ledgerFile, ledger.Options{})
		if err != nil {
			return err
		}
		return errors.Join(store.Commit(ctx, 1, records), store.Close(), backfill.Write(ctx, metrics, spec, book))
	}
}
