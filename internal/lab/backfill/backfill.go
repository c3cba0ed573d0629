// Package backfill gives the demo a past: it makes up the metrics that the console's charts read, to match a simulated history, and
// writes them as a block of Prometheus' TSDB. Each series has the label job="simulated". Nothing here is measured.
package backfill

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb"

	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/reporting/history"
)

// interval is the time between two samples.
const interval = time.Minute

// Write adds the time of a book to the folder of a Prometheus that does not run yet.
func Write(ctx context.Context, dir string, spec model.Spec, book *history.Book) (err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	// This is what tsdb.BlockWriter does, but that keeps its head in the system's temporary folder.
	options := tsdb.DefaultHeadOptions()
	options.ChunkDirRoot = filepath.Join(dir, "backfill")
	// The head rejects samples that are older than its newest by half of this range.
	options.ChunkRange = 3 * book.Until.Sub(book.Since).Milliseconds()
	logger := slog.New(slog.DiscardHandler)
	head, err := tsdb.NewHead(nil, logger, nil, nil, options, nil)
	if err != nil {
		return fmt.Errorf("write simulated metrics to %s: %w", dir, err)
	}
	defer func() { err = errors.Join(err, head.Close(), os.RemoveAll(options.ChunkDirRoot)) }()
	if err := head.Init(math.MinInt64); err != nil {
		return err
	}
	for _, s := range allSeries(spec, book) {
		app := head.Appender(ctx)
		if err := errors.Join(s.appendTo(app, book), app.Commit()); err != nil {
			return fmt.Errorf("write simulated metric %s: %w", s.labels, err)
		}
	}
	compactor, err := tsdb.NewLeveledCompactor(ctx, nil, logger, []int64{options.ChunkRange}, nil, nil)
	if err != nil {
		return err
	}
	_, err = compactor.Write(dir, head, head.MinTime(), head.MaxTime()+1, nil) // a block excludes its end
	return err
}

// series is one made-up metric.
type series struct {
	labels labels.Labels
	// spans are those of a SQL Server, and exists says in which of its states the series has samples.
	spans  []history.Span
	exists func(history.State) bool
	// value is called for each sample in order.
	value func(time.Time) float64
}

// appendTo ends the series at each gap and at the end of the book, as Prometheus does when a scrape lacks it.
func (s series) appendTo(app storage.Appender, book *history.Book) (err error) {
	var ref storage.SeriesRef
	stale, spans, present := math.Float64frombits(value.StaleNaN), s.spans, false
	for t := book.Since.Truncate(interval).Add(interval); t.Before(book.Until) && err == nil; t = t.Add(interval) {
		for len(spans) > 1 && !spans[0].To.After(t) {
			spans = spans[1:]
		}
		was := present
		if present = s.exists(spans[0].State); present {
			ref, err = app.Append(ref, s.labels, t.UnixMilli(), s.value(t))
		} else if was {
			ref, err = app.Append(ref, s.labels, t.UnixMilli(), stale)
		}
	}
	if err == nil {
		_, err = app.Append(ref, s.labels, book.Until.UnixMilli(), stale)
	}
	return err
}
