package simulate

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/lab/model"
)

// TestServiceStories plays one story of each kind with the default limits. The judge must find nothing.
func TestServiceStories(t *testing.T) {
	t.Parallel()
	all := variants()
	b, err := all[slices.IndexFunc(all, func(v variant) bool { return v.name == servicesByDefault })].warm()
	if err != nil {
		t.Fatal(err)
	}
	const ours, foreign = 1, 8 // seeds, by the source of the alerts
	agents, webs := Op{Kind: opService, VM: "SQL01", Instance: agent}, Op{Kind: opService, VM: "DC01", Instance: web}
	sql := func(fault string, at time.Duration) Op { return Op{Kind: opFault, What: fault, VM: "SQL01", At: at} }
	inFlight := sql(model.ServiceCrash, 0)
	inFlight.On = onIssued
	const start, stop, end = "StartService ", "StopService ", "Terminate "
	for name, tt := range map[string]struct {
		ops  []Op
		want []string
	}{
		"a crash":            {[]Op{webs.to(crashes, 0)}, []string{start + web}},
		"errors":             {[]Op{webs.to(errs, 0)}, []string{stop + web, start + web}},
		"a clean stop":       {[]Op{webs.to(isStopped, 0)}, nil},
		"it never stops":     {[]Op{webs.to(sticks, 0), webs.to(hangs, 0)}, []string{stop + web}},
		"SQL Server stopped": {[]Op{agents.to(crashes, 0), sql(model.ServiceStop, 0)}, nil},
		"a failed start": {
			[]Op{agents.to(aborts, 0), agents.to(crashes, 0), sql(model.ServiceCrash, time.Minute)},
			[]string{start + agent, start + "MSSQLSERVER"},
		},
		"an action in flight": {[]Op{inFlight, webs.to(crashes, 0)}, []string{start + web, start + "MSSQLSERVER"}},
		"its database hangs": {
			[]Op{webs.to(needsSQL, 0), sql(model.SQLHang, 0)}, []string{stop + agent, end, start + "MSSQLSERVER", start + agent},
		},
	} {
		for _, seed := range []uint64{ours, foreign} {
			var history trace
			w, err := newRun(b, Schedule{Seed: seed, Ops: tt.ops}, &history)
			if err != nil {
				t.Fatal(err)
			}
			w.guarded()
			var got []string
			for _, c := range w.judge.sent {
				_, method, _ := strings.Cut(string(c.method), ".")
				got = append(got, method+" "+c.service)
			}
			if len(w.result.violations) > 0 || !slices.Equal(got, tt.want) {
				t.Errorf("%s, seed %d: commands %q, want %q; broken: %v\n%s", name, seed, got, tt.want, w.result.violations, &history)
			}
		}
	}
}
