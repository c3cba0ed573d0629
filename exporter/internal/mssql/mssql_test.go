package mssql

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/go-kit/log"

	"github.com/hypervigil/hypervigil/exporter/internal/probe"
	"github.com/hypervigil/hypervigil/exporter/internal/probe/probetest"
	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/sqlserver"
)

// fake is an instance with a fixed result.
type fake struct {
	a sqlserver.Availability
}

var _ Source = fake{}

func (f fake) Availability(context.Context) sqlserver.Availability { return f.a }
func (fake) Health(context.Context) sqlserver.Health               { return sqlserver.Health{} }
func (fake) Abandoned() int                                        { return 0 }

func TestGolden(t *testing.T) {
	t.Parallel()
	durations := map[dial.Phase]time.Duration{
		dial.PhaseDNS: time.Millisecond, dial.PhaseTCP: 2 * time.Millisecond, dial.PhasePrelogin: 3 * time.Millisecond,
		dial.PhaseTLS: 4 * time.Millisecond, dial.PhaseLogin: 5 * time.Millisecond, dial.PhaseQuery: 6 * time.Millisecond,
	}
	up := sqlserver.Availability{
		Up: true, State: sqlserver.StateRunning, Phase: dial.PhaseQuery, Durations: durations, StartTime: time.Unix(1_700_000_000, 500_000_000),
		Info: sqlserver.Info{
			Version: "16.0.4125.3", Edition: "Standard Edition (64-bit)", EngineEdition: 2, ServerName: "SQL01", MachineName: "SQL01", InstanceName: "MSSQLSERVER", IsHadrEnabled: true,
		},
	}
	blind := up
	blind.StartTime, blind.Reason, blind.Err = time.Time{}, dial.Permission, errors.New("not granted")
	failed := func(reason dial.Reason, state sqlserver.ServerState, phases ...dial.Phase) sqlserver.Availability {
		a := sqlserver.Availability{Reason: reason, State: state, Err: errors.New("no"), Durations: map[dial.Phase]time.Duration{}}
		for _, p := range phases {
			a.Durations[p] = durations[p]
		}
		return a
	}
	letIn := failed(dial.Other, sqlserver.StateRunning, dial.PhaseTCP, dial.PhaseQuery)
	letIn.Phase, letIn.ErrorNumber = dial.PhaseQuery, 208
	for _, tc := range []struct {
		name   string
		a      sqlserver.Availability
		reason dial.Reason
	}{
		{"up_with_error", letIn, dial.Other},
		{"up", up, dial.Answered},
		{"up_without_permission", blind, dial.Permission},
		{"refused", failed(dial.Refused, sqlserver.StateUnknown, dial.PhaseDNS, dial.PhaseTCP), dial.Refused},
		{"hung", failed(dial.LoginTimeout, sqlserver.StateUnknown, dial.PhaseTCP, dial.PhasePrelogin), dial.LoginTimeout},
		{"silent", failed(dial.TCPTimeout, sqlserver.StateUnknown, dial.PhaseTCP), dial.TCPTimeout},
		{"paused", failed(dial.Other, sqlserver.StatePaused, dial.PhaseTCP, dial.PhaseLogin), dial.Other},
		{"wrong_password", failed(dial.Auth, sqlserver.StateRunning, dial.PhaseTCP, dial.PhaseLogin), dial.Auth},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			c := Collectors(Options{Source: fake{a: tc.a}, Cluster: "hv-cl1", VM: "SQL01", Instance: "MSSQLSERVER"})[0]
			r := c.Collect(t.Context(), log.NewNopLogger())
			if got := probe.Reason(r.Err); got != tc.reason {
				t.Errorf("reason = %q, want %q", got, tc.reason)
			}
			probetest.Golden(t, tc.name, r.Metrics)
		})
	}
}

// TestStuckDriver: if the driver hangs, SQL Server was not queried, so mssql_up is missing.
func TestStuckDriver(t *testing.T) {
	t.Parallel()
	stuck := sqlserver.Availability{Reason: dial.ProviderHung, Err: errors.New("not attempted")}
	r := Collectors(Options{Source: fake{a: stuck}, Cluster: "hv-cl1", VM: "SQL01", Instance: "MSSQLSERVER"})[0].Collect(t.Context(), log.NewNopLogger())
	if got := probe.Reason(r.Err); got != dial.ProviderHung || len(r.Metrics) != 0 {
		t.Errorf("reason = %q with %d metrics, want %q and none", got, len(r.Metrics), dial.ProviderHung)
	}
}

func TestEveryServerStateHasALabel(t *testing.T) {
	t.Parallel()
	for _, s := range sqlserver.ServerStates() {
		if !slices.Contains(serverStates, string(s)) {
			t.Errorf("state %q is not in the set", s)
		}
	}
}
