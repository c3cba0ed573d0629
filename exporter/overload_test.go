package exporter

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/sqlserver"
	"github.com/hypervigil/hypervigil/internal/platform/stall"
)

func TestAStarvedProbeHasNoResult(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		e, _ := start(t, &fakeTargets{availability: func(ctx context.Context) sqlserver.Availability {
			<-ctx.Done()
			return sqlserver.Availability{Reason: dial.LoginTimeout, Err: ctx.Err()}
		}})
		if w := get(e, http.MethodGet, probeSQL01); w.Code != http.StatusOK {
			t.Errorf("a time-out of a running exporter: %d %s, want 200", w.Code, w.Body)
		}
		e.meter.Stop() // from now on, it seems not to run
		time.Sleep(toleratedStall)
		w := get(e, http.MethodGet, probeSQL01)
		if w.Code != http.StatusServiceUnavailable || !strings.Contains(w.Body.String(), "Hypervigil is overloaded") {
			t.Errorf("a time-out of a starved exporter: %d %.200s, want 503 and the reason", w.Code, w.Body)
		}
	})
}

func TestOnlyASlowProbeRightAfterAStallHasNoResult(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		after, takes time.Duration
		starved      bool
	}{
		{0, time.Second, true},
		{0, 100 * time.Millisecond, false},
		{catchUp, time.Second, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			e := &Exporter{meter: stall.Start()}
			e.meter.Stop() // from now on, it seems to run only while it is asked
			run := func(d time.Duration) {
				for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
					e.meter.Load()
				}
			}
			time.Sleep(4 * time.Second)
			run(c.after)
			probe := &probeRun{start: time.Now(), timeout: time.Second}
			run(c.takes)
			if got := e.starved(probe); got != c.starved {
				t.Errorf("a probe of %s, %s after a stall: starved = %t, want %t", c.takes, c.after, got, c.starved)
			}
		})
	}
}
