package receiver

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hypervigil/hypervigil/internal/ledger"
	"github.com/hypervigil/hypervigil/internal/platform/stall"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// crowd lets each turn of the driver's meter wait for a processor as long as the result says.
func crowd(d *driver) *atomic.Int64 {
	var wait atomic.Int64
	d.startMeter = func() *stall.Meter { return stall.StartWith(func() { time.Sleep(time.Duration(wait.Load())) }) }
	return &wait
}

const longQueue = int64(300 * time.Millisecond)

// isOne reports whether a metric of the state has the value 1.
func isOne(t *testing.T, d *driver, name string) bool {
	t.Helper()
	r := prometheus.NewRegistry()
	r.MustRegister(newStateCollector(d.measured))
	families, err := r.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == name {
			return f.GetMetric()[0].GetGauge().GetValue() == 1
		}
	}
	return false
}

func TestAStuckDriverShowsEverywhere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := testDriver(t, &fakeGateway{}, noLedger)
		goOn := make(chan struct{})
		var blocks atomic.Bool
		d.logger = log.LoggerFunc(func(...any) error { // stands for any call that does not return
			if blocks.Load() {
				<-goOn
			}
			return nil
		})
		defer start(d)()
		check := func(when string, want bool) {
			t.Helper()
			s, now := d.measured(), time.Now()
			o := overview.Of(s, now)
			for surface, got := range map[string]bool{
				"/-/ready":  strings.Contains(strings.Join(s.Ready(now), ""), "Hypervigil is stuck"),
				"headline":  o.Headline.Title == "Hypervigil is stuck" && o.Headline.NeedsOperator,
				"state":     strings.Contains(o.Hypervigil.Text, "Hypervigil is stuck") && o.Hypervigil.State == overview.NotReady,
				"incident":  len(o.Causes) > 0 && strings.Contains(o.Causes[0].Text, "it is stuck"),
				"heartbeat": vitals{state: s, now: now}.stopReason() == driverStuck,
				"metric":    isOne(t, d, "hypervigil_receiver_stuck"),
			} {
				if got != want {
					t.Errorf("%s: %s says stuck = %t, want %t", when, surface, got, want)
				}
			}
		}
		time.Sleep(time.Minute)
		check("without events", false)
		blocks.Store(true)
		d.send(firing())
		time.Sleep(stuckAfter - time.Second)
		check("during a slow step", false)
		time.Sleep(2 * time.Second)
		check("during a step that does not end", true)
		close(goOn)
		synctest.Wait()
		check("after that step", false)
	})
}

func TestASlowWriteIsBlamedOnItsCause(t *testing.T) {
	for _, overloaded := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			disk := make(chan struct{})
			d := testDriver(t, &fakeGateway{}, func(context.Context, []ledger.Op) error { <-disk; return nil })
			wait := crowd(d)
			if overloaded {
				wait.Store(longQueue)
			}
			defer start(d)()
			defer close(disk)
			d.send(firing())
			time.Sleep(2 * stuckAfter)
			want := map[bool]string{false: "Hypervigil cannot write its ledger", true: "Hypervigil is overloaded"}[overloaded]
			if got := overview.Of(d.measured(), time.Now()).Headline.Title; got != want {
				t.Errorf("headline = %q, want %q", got, want)
			}
			if got := isOne(t, d, "hypervigil_receiver_overloaded"); got != overloaded {
				t.Errorf("the metric says overloaded = %t, want %t", got, overloaded)
			}
			wait.Store(0)
			time.Sleep(time.Minute)
			if got := overview.Of(d.measured(), time.Now()).Headline.Title; got != "Hypervigil cannot write its ledger" {
				t.Errorf("without an overload, the headline is %q", got)
			}
		})
	}
}

func TestAnOverloadedReceiverAsksLess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		site := &fakeGateway{takes: time.Second}
		d := testDriver(t, site, noLedger)
		wait := crowd(d)
		defer start(d)()
		asked := func(within time.Duration) int {
			count := func() int { return site.did("read") + site.did("sense") + site.did("prove") + site.did("poll") }
			before := count()
			time.Sleep(within)
			return count() - before
		}
		asked(2 * time.Minute)
		usual := asked(5 * time.Minute)
		wait.Store(longQueue)
		asked(stall.Window)
		if got := asked(5 * time.Minute); got == 0 || got > usual/2 {
			t.Errorf("%d readings during an overload, want some, but at most half of the usual %d", got, usual)
		}

		began := time.Now()
		time.Sleep(time.Second)
		done := d.withStalls(incident.ReadDone{}, began).(incident.ReadDone)
		if got := done.Stalls.Within(began, time.Now()); got != time.Second {
			t.Errorf("a reading of 1 s has lost %s during an overload, want all of it", got)
		}

		wait.Store(0)
		before := site.did("sense")
		time.Sleep(20 * time.Second)
		if site.did("sense") == before {
			t.Error("the VM was not read in the 20 s after the overload")
		}
	})
}
