package service

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-kit/log"
	"go.uber.org/goleak"

	"github.com/hypervigil/hypervigil/exporter/internal/probe"
	"github.com/hypervigil/hypervigil/exporter/internal/probe/probetest"
	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/servicecheck"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/lookup"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

type guest struct {
	services []wmi.Service
	err      error
	cause    wmi.StopCause // according to its logs
}

func (g guest) WhyStopped(context.Context, wmi.StopQuery) (wmi.Stop, error) {
	return wmi.Stop{Cause: g.cause}, g.err
}

func (g guest) Services(context.Context, []string) ([]wmi.Service, error) {
	return g.services, g.err
}

func options(g guest, try Checker) Options {
	return Options{Cluster: "hv-cl1", Source: g, Try: try, VM: &config.VirtualMachine{
		Name: "SQL01", SQLServers: []*config.SQLServer{{Instance: config.DefaultInstance}},
		Services: []*config.Service{{Name: "SqlServerAgent"}, {Name: "W3SVC", Check: "https://sql01/health"}, {Name: "Spooler", Check: "tcp://sql01:515"}},
	}}
}

func TestGolden(t *testing.T) {
	t.Parallel()
	answers := guest{services: []wmi.Service{
		{Name: "SQLSERVERAGENT", State: wmi.ServiceStopped, ExitCode: 1067, StartMode: "Auto"}, {Name: "w3svc", State: wmi.ServiceRunning},
	}}
	silent := guest{err: &probe.Error{Why: dial.TCPTimeout, Err: errors.New("no")}}
	try := func(_ context.Context, s config.Service) servicecheck.Result {
		if s.TCP() != "" {
			return servicecheck.Result{Reason: dial.Refused, Took: time.Second / 8}
		}
		return servicecheck.Result{Up: true, Status: 204, Took: time.Second / 4}
	}
	for name, tc := range map[string]struct {
		collector probe.Collector
		fails     bool
	}{
		"state":        {Collectors(options(answers, nil))[0], false},
		"state_silent": {Collectors(options(silent, nil))[0], true},
		"check":        {Collectors(options(silent, try))[1], false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := tc.collector.Collect(t.Context(), log.NewNopLogger())
			if (r.Err != nil) != tc.fails {
				t.Errorf("Collect() = %v, want failure %t", r.Err, tc.fails)
			}
			probetest.Golden(t, name, r.Metrics)
		})
	}
}

func TestOnlyAnErrorIsACrash(t *testing.T) {
	t.Parallel()
	for s, want := range map[wmi.Service]string{
		{State: wmi.ServiceStopped, ExitCode: 1067}:                        "crashed",
		{State: wmi.ServiceStopped, ExitCode: 1066, StartMode: "Manual"}:   "crashed",
		{State: wmi.ServiceStopped}:                                        "stopped",
		{State: wmi.ServiceStopped, ExitCode: 1077}:                        "stopped",
		{State: wmi.ServiceStopped, ExitCode: 1067, StartMode: "Disabled"}: "crashed",
		{State: wmi.ServiceStopped, StartMode: "Disabled"}:                 "stopped",
		{State: wmi.ServiceStartPending, ExitCode: 1067}:                   "pending",
		{State: wmi.ServicePaused}:                                         "paused",
		{State: wmi.ServiceUnknown}:                                        "other",
	} {
		if got := stateOf(s, new(wmi.StopWatch).Cause(t.Context(), s, guest{cause: wmi.StopDeliberate})); got != want {
			t.Errorf("stateOf(%+v) = %s, want %s", s, got, want)
		}
	}
}

func TestAFailedStartIsACrashWhateverItsExitCode(t *testing.T) {
	t.Parallel()
	for _, s := range []wmi.Service{{StartMode: "Auto"}, {StartMode: "Auto", ExitCode: 1077}, {StartMode: "Manual"}} {
		s.State = wmi.ServiceStopped
		if got := stateOf(s, new(wmi.StopWatch).Cause(t.Context(), s, guest{cause: wmi.StopFailed})); got != "crashed" {
			t.Errorf("stateOf(%+v) = %s, want crashed", s, got)
		}
	}
}

func TestAHangDiffersFromOtherFailedChecks(t *testing.T) {
	t.Parallel()
	for r, want := range map[servicecheck.Result]string{
		{Reason: dial.QueryTimeout}:          "no_answer",
		{Reason: dial.Protocol, Status: 503}: "server_error",
		{Reason: dial.Protocol, Status: 404}: "wrong_answer",
		{Reason: dial.Protocol}:              "wrong_answer",
		{Reason: dial.TCPTimeout}:            "timeout",
		{Reason: dial.TLS}:                   "tls",
	} {
		if got := checkState(r); got != want {
			t.Errorf("checkState(%+v) = %s, want %s", r, got, want)
		}
	}
}

// TestSilentChecksEndBeforeTheProbe: each has nearly all of the time, however many there are.
func TestSilentChecksEndBeforeTheProbe(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := options(guest{}, func(ctx context.Context, s config.Service) servicecheck.Result {
			start := time.Now()
			<-ctx.Done()
			if took := time.Since(start); took != 3600*time.Millisecond {
				t.Errorf("the check of %s had %s, want 3.6s", s.Name, took)
			}
			return servicecheck.Result{Reason: dial.QueryTimeout}
		})
		ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
		defer cancel()
		if r := Collectors(o)[1].Collect(ctx, log.NewNopLogger()); r.Err != nil || len(r.Metrics) == 0 || ctx.Err() != nil {
			t.Errorf("Collect() = %d series, %v, and the probe ended with %v; want results in time", len(r.Metrics), r.Err, ctx.Err())
		}
	})
}

// TestACheckWithItsOwnTimeoutOutlastsTheProbe: a site that needs 8 s is never reported as silent, and a hang still is.
func TestACheckWithItsOwnTimeoutOutlastsTheProbe(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		hangs := time.Now().Add(time.Minute)
		o := options(guest{}, func(ctx context.Context, _ config.Service) servicecheck.Result {
			if time.Now().Before(hangs) {
				select {
				case <-time.After(8 * time.Second):
					return servicecheck.Result{Up: true}
				case <-ctx.Done():
				}
			}
			<-ctx.Done()
			return servicecheck.Result{Reason: dial.QueryTimeout}
		})
		var slow lookup.Cache[servicecheck.Result]
		var states []string
		for range 20 {
			next := time.After(5 * time.Second)
			ctx, cancel := context.WithTimeout(t.Context(), 3600*time.Millisecond)
			state := "none"
			if r := o.try(ctx, config.Service{Timeout: 12 * time.Second}, &slow); r != nil {
				state = checkState(*r)
			}
			cancel()
			states = append(states, state)
			<-next
		}
		time.Sleep(time.Minute) // the last check ends
		if got, want := slices.Compact(states), []string{"none", "ok", "no_answer"}; !slices.Equal(got, want) {
			t.Errorf("states %v, want %v", got, want)
		}
	})
}
