package gateway

import (
	"context"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/lab/meter"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// TestAFinalCheckCopesWithAnySpeed in virtual time: however long each answer takes, all are recent enough at the end.
func TestAFinalCheckCopesWithAnySpeed(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	speeds := []time.Duration{5 * ms, 300 * ms, 400 * ms, 2000 * ms, 4500 * ms, 6000 * ms, 14000 * ms}
	synctest.Test(t, func(t *testing.T) {
		for _, host := range speeds {
			for _, view := range speeds {
				for _, login := range speeds[:4] {
					took := map[evidence.Field]time.Duration{evidence.FieldHost: host, evidence.FieldViews: view, evidence.FieldLogin: login}
					q := evidence.Query{Fields: slices.Collect(maps.Keys(took)), Nodes: []string{"HV1"}}
					reset := remedy.Command{Method: remedy.ResetSystem, Node: "HV1"}
					q.Last, q.OthersFor = guard.ActsOn(reset, "")
					read := func(_ context.Context, q evidence.Query) (r evidence.Snapshot) {
						at, longest := time.Now(), time.Duration(0)
						for _, f := range q.Fields {
							longest = max(longest, took[f])
						}
						time.Sleep(longest)
						r.Host.At, r.Host.Took, r.Login.At, r.Login.Took = at, host, at, login
						if slices.Contains(q.Fields, evidence.FieldViews) {
							r.Views = map[string]evidence.Reading[wmi.View]{"HV1": {At: at, Took: view}}
						}
						return r
					}
					snap := read(t.Context(), q)
					Final(t.Context(), q, &snap, read)
					if v := guard.Timely(&snap, reset, time.Now()); v.Outcome != guard.Pass {
						t.Errorf("VM %s, role %s, login %s: %+v", host, view, login, v)
					}
				}
			}
		}
	})
}

// TestAFinalCheckReadsItsTargetLast: the cluster needs much longer than the check's own time-out, and the guest answers at once.
func TestAFinalCheckReadsItsTargetLast(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l, s := labGateway(t, nil)
		l.SetDelays(meter.Delays{Costs: []meter.Cost{{Class: "MSCluster_*", Query: 2 * time.Second}}})
		q := everything("SQL01", 300*time.Millisecond)
		q.Fields = []evidence.Field{evidence.FieldHost, evidence.FieldViews, evidence.FieldService}
		q.ExtraTimeout, q.ExtraGuestTimeout, q.Last, q.OthersFor = time.Minute, time.Minute, evidence.FieldService, time.Minute
		r := s.Read(t.Context(), q)
		last, others, ok := r.Split(q.Last, "")
		if !ok || len(others) != 1+len(r.Views) || len(r.Views) == 0 {
			t.Fatalf("answers = %+v, want all of them", r.Answers())
		}
		for _, a := range others {
			if a.Field == evidence.FieldViews && (a.Took < 2*time.Second || last.End().Before(a.End())) {
				t.Errorf("the view of %s took %s, and arrived %s after the service; want 2 s, and the service last", a.Node, a.Took, a.End().Sub(last.End()))
			}
		}
	})
}
