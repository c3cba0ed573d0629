package history

import (
	"math"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"

	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
)

func TestTheDiskGetsEveryChange(t *testing.T) {
	t.Parallel()
	stale := math.Float64frombits(value.StaleNaN)
	values := []float64{1, 1, 1, 1, 1, 0, 1, 1, stale, 1} // every 15 s
	all := []int{0, 1, 2, 3, 4, 5, 6, 7, 8, 9}
	for metric, want := range map[string][]int{"wsfc_node_state": {0, 4, 5, 6, 8, 9}, "mssql_up": all, "up": all, "logins_total": all} {
		th, series := thinner{}, labels.FromStrings("__name__", metric)
		var written []int
		for n, v := range values {
			if _, write := th.thin(sample{series, int64(n) * 15_000, v}); write {
				written = append(written, n)
			}
		}
		if !slices.Equal(written, want) {
			t.Errorf("%s: samples %v are written, want %v", metric, written, want)
		}
		th.thin(sample{series, 150_000, 1})
		if _, write := th.thin(sample{series, 140_000, stale}); write {
			t.Errorf("%s: a late stale marker ends a series that goes on", metric)
		}
	}
	for _, duration := range []float64{0, 0.000123456, 0.0501234, 29.98765} {
		if got := rounded(duration); math.Abs(got-duration) > duration/1000 {
			t.Errorf("rounded(%v) = %v", duration, got)
		}
	}
	if !value.IsStaleNaN(rounded(stale)) {
		t.Error("rounding destroys a stale marker")
	}
}

func TestAMetricWithoutARuleIsInMemoryOnlyIfTheDiskFails(t *testing.T) {
	t.Parallel()
	for free, inMemory := range map[uint64]uint64{minFreeBytes: 0, 0: 1} {
		synctest.Test(t, func(t *testing.T) {
			o := options(ostest.HistoryDir(t), 30*day)
			o.ForRules = func(string) bool { return false }
			s, err := New(o)
			check(t, err)
			s.disk.freeBytes = func(string) (uint64, error) { return free, nil }
			run(t, s)
			time.Sleep(time.Second)
			n, err := count(s)
			if series := s.memory.Load().NumSeries(); n != 1 || err != nil || series != inMemory {
				t.Errorf("%d bytes free: %d samples, %v, %d series in memory; want one sample, and %d series", free, n, err, series, inMemory)
			}
		})
	}
}
