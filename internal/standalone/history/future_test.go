package history

import (
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"

	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
)

const day = 24 * time.Hour

func write(t *testing.T, to storage.Appendable, series labels.Labels, at time.Time, value float64) {
	t.Helper()
	app := to.Appender(t.Context())
	_, err := app.Append(0, series, at.UnixMilli(), value)
	check(t, err)
	check(t, app.Commit())
}

// runAt opens the history with a clock that shows a time after the test's origin, writes a sample for each of some minutes, and returns how
// many samples it then has up to that time.
func runAt(t *testing.T, dir string, clock time.Duration, minutes int) (samples int) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(100*day + clock)
		o := options(dir, 30*day)
		o.Damaged = func() { t.Error("damage is reported") }
		d := newDisk(o)
		db, err := d.open()
		check(t, err)
		db, err = d.followClock(t.Context(), db)
		check(t, err)
		defer db.Close()
		for range minutes {
			write(t, db, up, time.Now(), 1)
			time.Sleep(time.Minute)
		}
		check(t, db.Compact(t.Context()))
		samples, err = count(db)
		check(t, err)
	})
	return samples
}

func TestAWrongClockLosesNoHistory(t *testing.T) {
	if testing.Short() {
		t.Skip("each compaction syncs several files")
	}
	type run struct {
		clock         time.Duration
		minutes, want int
	}
	const h = time.Hour
	for name, runs := range map[string][]run{
		"55 days ahead for minutes":     {{55 * day, 2, 362}, {7 * h, 10, 370}},
		"55 days ahead for hours":       {{55 * day, 300, 660}, {12 * h, 10, 370}},
		"55 days behind, and corrected": {{-55 * day, 2, 2}, {7 * h, 10, 372}},
		"hours behind, and corrected":   {{h + time.Second, 2, 58}, {7 * h, 10, 372}},
		"corrected to inside a block":   {{-55 * day, 2, 2}, {330 * time.Minute, 10, 337}},
		"10 min back for good":          {{350 * time.Minute, 30, 375}, {7 * h, 10, 385}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := filepath.Join(ostest.HistoryDir(t), "data")
			runAt(t, dir, 0, 360)
			for _, r := range runs {
				if got := runAt(t, dir, r.clock, r.minutes); got != r.want {
					t.Errorf("at %s: %d samples, want %d", r.clock, got, r.want)
				}
			}
		})
	}
}

func TestTheReachFollowsTheSize(t *testing.T) {
	t.Parallel()
	o := Options{Keep: 30 * day, MaxBytes: 1100}
	for name, c := range map[string]struct {
		blocks, staying int
		bytes           int64 // of each block of 12 h
		reach           time.Duration
	}{
		"too early to say": {blocks: 1, staying: 1, bytes: 50, reach: 30 * day},
		"will be full":     {blocks: 4, staying: 4, bytes: 50, reach: 10 * day},
		"is full":          {blocks: 21, staying: 20, bytes: 50, reach: 10 * day},
		"has room":         {blocks: 61, staying: 60, bytes: 5, reach: 30 * day},
	} {
		var blocks []extent
		for range c.blocks {
			blocks = append(blocks, extent{day / 2, c.bytes})
		}
		if staying, reach := o.retain(blocks, 100); staying != c.staying || reach != c.reach {
			t.Errorf("%s: %d blocks stay and reach %s, want %d and %s", name, staying, reach, c.staying, c.reach)
		}
	}
}
