package gateway

import (
	"slices"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/meter"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// logQuery asks for the service of SQL01 and its logs.
func logQuery(g *gateway) evidence.Query {
	return evidence.Query{
		VM: evidence.VM{Cluster: g.config.Clusters[0].Name, Name: "SQL01"}, Instance: "MSSQLSERVER", Timeout: time.Minute,
		EventsSince: time.Now().Add(-time.Minute), Fields: []evidence.Field{evidence.FieldService, evidence.FieldEvents, evidence.FieldStopEvents},
	}
}

// readUntil reads snapshots until one is as wanted.
func readUntil(t *testing.T, g *gateway, want func(evidence.Snapshot) bool) evidence.Snapshot {
	t.Helper()
	for end := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) {
		r := g.Read(t.Context(), logQuery(g))
		if want(r) {
			return r
		}
		if time.Now().After(end) {
			t.Fatalf("service = %+v, events = %+v, stop = %+v", r.Service, r.Events, r.Stop)
		}
	}
}

func injectAll(t *testing.T, l *lab.Lab, requests ...model.Request) {
	t.Helper()
	for _, r := range requests {
		r.VM = "SQL01"
		if _, err := l.Inject(r); err != nil {
			t.Fatal(err)
		}
	}
}

func TestTheCauseOfAStopIsRead(t *testing.T) {
	failedStart := func(leaves string) []model.Request {
		return []model.Request{{Fault: model.StartTimeout, Component: leaves}, {Fault: model.GuestRestart}}
	}
	for name, tt := range map[string]struct {
		faults []model.Request
		want   wmi.StopCause
	}{
		"a clean stop":             {[]model.Request{{Fault: model.ServiceStop}}, wmi.StopDeliberate},
		"a failed start, code 0":   {failedStart(model.LeavesZero), wmi.StopFailed},
		"a failed start, 1077":     {failedStart(model.LeavesNeverStarted), wmi.StopFailed},
		"no event, soon after all": {failedStart(model.LeavesNothing), wmi.StopPending},
	} {
		virtual.Run(t, name, func(t *testing.T) {
			l, s := labGateway(t, nil)
			injectAll(t, l, tt.faults...)
			readUntil(t, s, func(r evidence.Snapshot) bool { return r.Stop.Value.Cause == tt.want })
		})
	}
}

func TestASnapshotOfACrashDoesNotWaitForSlowLogs(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l, s := labGateway(t, nil)
		readUntil(t, s, func(r evidence.Snapshot) bool { return r.Events.Known() }) // an answer from before the crash must not count
		l.SetDelays(meter.Delays{Costs: []meter.Cost{{Class: "Win32_NTLogEvent", Query: time.Hour}}})
		injectAll(t, l, model.Request{Fault: model.ServiceCrash})
		r := s.Read(t.Context(), logQuery(s))
		if took := r.Finished.Sub(r.Started); !r.Service.Known() || r.Events.Detail != evidence.StillReading || r.StopEvents.Known() || took >= time.Minute {
			t.Errorf("after %s: service = %+v, events = %+v, stop words = %+v, want only the service", took, r.Service, r.Events, r.StopEvents)
		}
	})
}

func TestASlowLogAnswersInALaterSnapshot(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l, s := labGateway(t, nil)
		l.SetDelays(meter.Delays{Costs: []meter.Cost{{Class: "Win32_NTLogEvent", Query: 3 * logWait}}})
		injectAll(t, l, model.Request{Fault: model.ServiceCrash})
		readUntil(t, s, func(r evidence.Snapshot) bool {
			return slices.ContainsFunc(r.Events.Value, wmi.Event.Crash) && r.StopEvents.Known()
		})
	})
}

func TestTheIdentityKeepsTheLastDependencies(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l, s := labGateway(t, nil)
		vm := logQuery(s).VM
		if id := s.VerifyIdentity(t.Context(), vm); !id.Complete() {
			t.Fatalf("problems: %v", id.Problems())
		}
		l.SetDelays(meter.Delays{Costs: []meter.Cost{{Class: "Win32_DependentService", Query: time.Hour}}})
		id := s.VerifyIdentity(t.Context(), vm)
		if got := id.Baseline["MSSQLSERVER"].Dependents; !id.Complete() || !slices.Equal(got, []string{"SQLSERVERAGENT"}) {
			t.Errorf("dependents = %v, problems: %v, want Agent and none", got, id.Problems())
		}
	})
}
