package history

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
)

var up = labels.FromStrings("__name__", "up")

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func options(dir string, keep time.Duration) Options {
	return Options{Dir: dir, Keep: keep, Damaged: func() {}, Logger: slog.New(slog.DiscardHandler), Registry: prometheus.NewRegistry()}
}

// past writes a sample for each minute of the last days, and compacts them.
func past(t *testing.T, days int, keep time.Duration) (dir string) {
	t.Helper()
	if testing.Short() {
		t.Skip("each compaction syncs several files")
	}
	dir = ostest.HistoryDir(t)
	db, err := newDisk(options(dir, keep)).open()
	check(t, err)
	for at, n := time.Now().AddDate(0, 0, -days), 0; n < days*24*60; n++ {
		app := db.Appender(t.Context())
		_, err := app.Append(0, up, at.Add(time.Duration(n)*time.Minute).UnixMilli(), float64(n))
		check(t, err)
		check(t, app.Commit())
	}
	check(t, db.Compact(t.Context()))
	check(t, db.Close())
	return dir
}

// started has one new sample.
func started(t *testing.T, dir string) (s *Store, damaged *atomic.Bool) {
	t.Helper()
	o, damaged := options(dir, 720*time.Hour), new(atomic.Bool)
	o.Damaged = func() { damaged.Store(true) }
	s, err := New(o)
	check(t, err)
	run(t, s)
	return s, damaged
}

// run runs a store until the test ends, and gives it one sample.
func run(t *testing.T, s *Store) {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() { s.Run(ctx); close(ended) }()
	t.Cleanup(func() { stop(); <-ended })
	<-s.Tried()
	app := s.Appender(ctx)
	_, err := app.Append(0, up, time.Now().UnixMilli(), 1)
	check(t, err)
	check(t, app.Commit())
}

func count(q storage.Queryable) (n int, err error) {
	err = Unpanicked(func() error {
		querier, err := q.Querier(0, time.Now().UnixMilli())
		if err != nil {
			return err
		}
		defer querier.Close()
		set := querier.Select(context.Background(), true, nil, labels.MustNewMatcher(labels.MatchEqual, "__name__", "up"))
		for set.Next() {
			samples := set.At().Iterator(nil)
			for samples.Next() != chunkenc.ValNone {
				n++
			}
			if err := samples.Err(); err != nil {
				return err
			}
		}
		return set.Err()
	})
	return n, err
}

func TestDiskAndMemoryAreOneHistory(t *testing.T) {
	s, damaged := started(t, past(t, 2, 720*time.Hour))
	if damaged.Load() {
		t.Error("a whole history counts as damaged")
	}
	if n, err := count(s); n != 2*24*60+1 || err != nil {
		t.Errorf("%d samples, %v", n, err)
	}
}

func TestOldSamplesAreDeleted(t *testing.T) {
	s, _ := started(t, past(t, 4, 24*time.Hour))
	if n, err := count(s); n < 24*60 || n > 2*24*60 || err != nil {
		t.Errorf("%d samples, %v", n, err)
	}
}

func TestDamageCostsOnlyHistory(t *testing.T) {
	garbage := func(path string) error {
		return os.WriteFile(path, []byte("this is not what the TSDB has written"), 0o600)
	}
	for _, pattern := range []string{"*/index", "*/chunks/*", "*/meta.json", "wal/0*"} {
		t.Run(pattern, func(t *testing.T) {
			dir := past(t, 2, 720*time.Hour)
			files, _ := filepath.Glob(filepath.Join(dir, "history", pattern))
			if len(files) == 0 {
				t.Fatal("no such file")
			}
			check(t, garbage(files[0]))
			s, damaged := started(t, dir)
			n, err := count(s)
			if n < 24*60 || err != nil || !damaged.Load() {
				t.Errorf("%d samples, %v, reported: %t", n, err, damaged.Load())
			}
		})
	}
}

// A file that shrinks while it is mapped causes the same fault as a bad sector.
func TestAFaultInAMappedFileIsAnError(t *testing.T) {
	dir := past(t, 2, 720*time.Hour)
	s, _ := started(t, dir)
	files, _ := filepath.Glob(filepath.Join(dir, "history", "*", "chunks", "*"))
	if err := os.Truncate(files[0], 0); err != nil {
		t.Skip(err) // Windows
	}
	if _, err := count(s); err == nil {
		t.Error("no error")
	}
	if n, err := count(s.onlyMemory()); n != 1 || err != nil {
		t.Errorf("%d samples in memory, %v", n, err)
	}
}

func TestTheLimitOfSizeDeletesTheOldest(t *testing.T) {
	t.Parallel()
	d := newDisk(options(past(t, 2, 720*time.Hour), 720*time.Hour))
	db, err := d.open()
	check(t, err)
	blocks := db.Blocks()
	newest := blocks[len(blocks)-1].Meta().ULID
	d.MaxBytes = db.Head().Size() - 1
	for _, b := range blocks {
		d.MaxBytes += b.Size()
	}
	check(t, db.Close())

	db, err = d.open()
	check(t, err)
	defer db.Close()
	if left := db.Blocks(); len(left) == 0 || len(left) >= len(blocks) || left[len(left)-1].Meta().ULID != newest {
		t.Errorf("%d of %d blocks are left, want fewer, and the newest", len(left), len(blocks))
	}
}

func TestAFullDiskCostsOnlyHistory(t *testing.T) {
	t.Parallel()
	s, err := New(options(ostest.HistoryDir(t), 720*time.Hour))
	check(t, err)
	s.disk.freeBytes = func(string) (uint64, error) { return minFreeBytes - 1, nil }
	s.disk.lastCommit.Store(new(time.Now().Add(-commitWithin)))
	run(t, s)
	if n, err := count(s); n != 1 || err != nil || s.Written() {
		t.Errorf("%d samples, %v, written: %t; want the sample, and the history not written", n, err, s.Written())
	}
}

func TestAHangingDiskHoldsNoRuleBack(t *testing.T) {
	t.Parallel()
	s, _ := started(t, ostest.HistoryDir(t))
	release, calls := make(chan struct{}), new(atomic.Int32)
	query := func(_ context.Context, from storage.Queryable) (int, error) {
		first := calls.Add(1) == 1
		n, err := count(from)
		if first {
			<-release
		}
		return n, err
	}
	if n, err := Read(t.Context(), s, time.Second, query); n != 1 || err != nil || s.Written() {
		t.Errorf("%d samples, %v, written: %t; want the sample, and the history not written", n, err, s.Written())
	}
	close(release)
	for s.hangingQueries.Load() > 0 {
		time.Sleep(time.Millisecond)
	}
}

// Nobody takes samples out of the queue, as if a write never returned.
func TestAHangingDiskHoldsNoScrapeBack(t *testing.T) {
	t.Parallel()
	s, err := New(options(ostest.HistoryDir(t), 720*time.Hour))
	check(t, err)
	for n := range queueLength + 10 {
		app := s.Appender(t.Context())
		_, err := app.Append(0, up, s.memoryFrom.Load()+int64(n), 1)
		check(t, err)
		check(t, app.Commit())
	}
	if lostSamples := testutil.ToFloat64(s.disk.lostSamples); lostSamples != 10 {
		t.Errorf("%v samples count as lost, want 10", lostSamples)
	}
}

func TestADamagedChunkIsReportedWhenItIsRead(t *testing.T) {
	dir := past(t, 1, 720*time.Hour)
	files, _ := filepath.Glob(filepath.Join(dir, "history", "*", "chunks", "*"))
	content, err := os.ReadFile(files[0])
	check(t, err)
	content[len(content)-1]++
	check(t, os.WriteFile(files[0], content, 0o600))
	s, damaged := started(t, dir)
	s.QueryFailed(errors.New(`invalid label name "cannot populate chunk"`))
	s.QueryFailed(context.DeadlineExceeded)
	_, err = count(s)
	if err == nil || damaged.Load() {
		t.Fatalf("error %v, reported: %t; want an error, and no report yet", err, damaged.Load())
	}
	s.QueryFailed(err)
	if !damaged.Load() {
		t.Errorf("not reported: %v", err)
	}
}

func TestRefusedSamplesAreNotWritten(t *testing.T) {
	t.Parallel()
	d := newDisk(options(ostest.HistoryDir(t), 720*time.Hour))
	db, err := d.open()
	check(t, err)
	defer db.Close()
	write(t, db, up, time.Now().AddDate(0, 0, 55), 1)
	d.lastCommit.Store(new(time.Now().Add(-commitWithin)))
	check(t, d.commit(t.Context(), db, []sample{{labels: up, at: time.Now().UnixMilli()}}))
	if d.committedLately() {
		t.Error("a commit of nothing counts as written")
	}
}

func TestAStrayFileDoesNotPreventTheStart(t *testing.T) {
	t.Parallel()
	dir := ostest.HistoryDir(t)
	chunks := filepath.Join(dir, "memory", "chunks_head")
	check(t, os.MkdirAll(chunks, 0o700))
	check(t, os.WriteFile(filepath.Join(chunks, "000001"), []byte("this is no chunk"), 0o600))
	s, _ := started(t, dir)
	if n, err := count(s); n != 1 || err != nil {
		t.Errorf("%d samples, %v", n, err)
	}
}

// On Windows, these errors include those of a file that a virus scanner holds.
func TestAPassingErrorIsNoDamage(t *testing.T) {
	t.Parallel()
	for _, cause := range passingErrors {
		if err := errors.Join(&os.PathError{Op: "open", Path: "index", Err: cause}); isDamage(err) {
			t.Errorf("%v counts as damage", err)
		}
	}
}
