package receiver

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"

	"github.com/hypervigil/hypervigil/internal/ledger"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/history"
)

const (
	availabilityLook  = time.Second
	availabilityWrite = 10 * time.Second
	// availabilityYield is how long a write is put off while a fault is confirmed or a command is sent.
	availabilityYield = time.Minute
	// availabilityBatch is how many records one commit has, so that a decision never waits for a long one.
	availabilityBatch = 64
)

// availability keeps the availability history in the ledger. It has its own goroutine and only reads the newest state, so that no step waits
// for it. If a write fails, the history stays in memory and is written later. Pages show only what is on disk.
type availability struct {
	state  func() *incident.State
	store  ledger.Store
	commit Commit
	logger log.Logger

	written atomic.Pointer[history.Book] // the recent months; nil before the first write

	// Only for the goroutine in run.
	recorder *history.Recorder
	tried    time.Time // the newest write
	fails    bool
}

// recordAvailability begins when the restored state is on disk. Otherwise a new ledger could have a history, and not look new after a crash.
func (t *term) recordAvailability(ctx context.Context) {
	if t.driver.take(ctx, incident.Ticked{At: now()}) == nil {
		t.availability.run(ctx)
	}
}

// run records until ctx ends, and then writes the rest.
func (a *availability) run(ctx context.Context) {
	every(ctx, availabilityLook, a.look)
	if a.recorder != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		_ = a.write(ctx) // otherwise the last seconds count as unknown
	}
}

func (a *availability) look(ctx context.Context) {
	s, now := a.state(), time.Now()
	since := now.Sub(a.tried)
	due := since >= min(availabilityWrite, s.Config.Receiver.SampleInterval) && (since >= availabilityYield || !deciding(s))
	if a.recorder == nil {
		if a.fails && !due {
			return
		}
		if err := a.resume(ctx, now); err != nil {
			a.report(ctx, err)
			return
		}
	}
	a.recorder.Observe(s, now)
	if due {
		err := a.write(ctx)
		if err == nil {
			err = a.expire(ctx, s.Config.Receiver.Report.KeepMonths)
		}
		a.report(ctx, err)
	}
}

// deciding reports whether a command may be sent at any moment.
func deciding(s *incident.State) bool {
	for i := range s.Incidents.Open() {
		if i.Phase == incident.Open || i.Phase == incident.Confirming || i.Phase == incident.Acting {
			return true
		}
	}
	return false
}

// report logs the first failure, and its end.
func (a *availability) report(ctx context.Context, err error) {
	switch {
	case ctx.Err() != nil:
	case err != nil && !a.fails:
		level.Warn(a.logger).Log("msg", "availability history not written; trying again", "err", err)
	case err == nil && a.fails:
		level.Info(a.logger).Log("msg", "availability history written again")
	}
	a.tried, a.fails = time.Now(), err != nil
}

// resume reads where the history ends.
func (a *availability) resume(ctx context.Context, now time.Time) error {
	head, err := a.load(ctx)
	if err != nil {
		return err
	}
	months := monthsOf(history.MonthOf(now)-history.RecentMonths, history.MonthOf(now))
	if last := history.MonthOf(head.Until); !head.Until.IsZero() && !slices.Contains(months, last) {
		months = append(months, last)
	}
	b, err := a.load(ctx, months...)
	if err == nil {
		a.recorder = history.NewRecorder(b, now)
	}
	return err
}

func monthsOf(first, last history.Month) (list []history.Month) {
	for m := first; m <= last; m++ {
		list = append(list, m)
	}
	return list
}

func (a *availability) write(ctx context.Context) error {
	records, book := a.recorder.Flush()
	if err := a.commitAll(ctx, records); err != nil {
		return err
	}
	a.recorder.Written(book)
	a.written.Store(book)
	return nil
}

func (a *availability) commitAll(ctx context.Context, records []ledger.Op) error {
	for batch := range slices.Chunk(records, availabilityBatch) {
		ctx, cancel := context.WithTimeout(ctx, availabilityWrite)
		err := a.commit(ctx, batch)
		cancel()
		if err != nil {
			return err
		}
	}
	return nil
}

// expire deletes the oldest month if it is too old.
func (a *availability) expire(ctx context.Context, keep int) error {
	m, ok := a.recorder.Expired(keep)
	if !ok {
		return nil
	}
	var old []ledger.Op
	err := a.store.List(ctx, m.Prefix(), func(key string, _ []byte) error {
		old = append(old, ledger.Op{Key: key})
		return nil
	})
	if err == nil {
		err = a.commitAll(ctx, old)
	}
	if err == nil {
		a.recorder.Deleted(m)
	}
	return err
}

// read returns a book with at least a period, for the console.
func (a *availability) read(ctx context.Context, from, to time.Time) (*history.Book, error) {
	if b := a.written.Load(); b != nil && history.MonthOf(from) >= history.MonthOf(b.Until)-history.RecentMonths {
		return b, nil
	}
	return a.load(ctx, monthsOf(history.MonthOf(from), history.MonthOf(to.Add(-1))+1)...) // the month after it knows how its last outage ended
}

// load reads the head and some months from the ledger.
func (a *availability) load(ctx context.Context, months ...history.Month) (*history.Book, error) {
	prefixes := []string{history.HeadKey}
	for _, m := range months {
		prefixes = append(prefixes, m.Prefix())
	}
	var records []ledger.Op
	for _, prefix := range prefixes {
		err := a.store.List(ctx, prefix, func(key string, value []byte) error {
			records = append(records, ledger.Op{Key: key, Value: slices.Clone(value)})
			return nil
		})
		if err != nil {
			return nil, fmt.Errorf("read the availability history: %w", err)
		}
	}
	return history.Read(records)
}
