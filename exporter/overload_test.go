package exporter

import (
	"context"
	"net/http"
	"strings"
	"sync"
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
			e := &Exporter{meter: stall.StartWith(sync.OnceFunc(func() { time.Sleep(3900 * time.Millisecond) }))}
			defer e.meter.Stop()
			time.Sleep(4*time.Second + c.after)
			probe := &probeRun{start: time.Now(), timeout: time.Second}
			time.Sleep(c.takes)
			if got := e.starved(probe); got != c.starved {
				t.Errorf("a probe of %s, %s after a stall: starved = %t, want %t", c.takes, c.after, got, c.starved)
			}
		})
	}
}

func TestAnOverloadedExporterAsksNoGuests(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		e, _ := start(t, &fakeTargets{})
		e.meter.Stop()
		e.meter = stall.StartWith(func() { time.Sleep(100 * time.Millisecond) })
		time.Sleep(stall.Window)
		for path, want := range map[string]int{
			probeSQL01: http.StatusOK, "/probe?module=guest&target=hv-cl1/SQL01": http.StatusServiceUnavailable,
			"/probe?module=wsfc&target=hv-cl1": http.StatusOK,
		} {
			if got := get(e, http.MethodGet, path).Code; got != want {
				t.Errorf("GET %s = %d, want %d", path, got, want)
			}
		}
	})
}

func TestNoSlowProbeHasAResultDuringAnOverload(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		e := &Exporter{meter: stall.StartWith(func() { time.Sleep(100 * time.Millisecond) })}
		defer e.meter.Stop()
		time.Sleep(stall.Window)
		probe := &probeRun{start: time.Now(), timeout: 30 * time.Second}
		time.Sleep(time.Second)
		if e.starved(probe) {
			t.Error("a quick probe has no result")
		}
		time.Sleep(15 * time.Second)
		if !e.starved(probe) {
			t.Error("a slow probe has a result")
		}
	})
}
