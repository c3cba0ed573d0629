package incident_test

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// fleet is a receiver with one open incident on each of many VMs. A pause blocks them all, so that each is decided again and
// again, by every guard and with new readings.
type fleet struct {
	state    incident.State
	now      time.Time
	wake     time.Time
	round    evidence.Snapshot
	decided  int
	commands int
}

// newFleet opens the incidents at different times, so that their checks are spread evenly.
func newFleet(t testing.TB, n int) *fleet {
	t.Helper()
	w := readyHarness(t)
	w.kill("SQL01")
	cfg, cl := *w.Config, *w.Config.Clusters[0]
	one := cl.VirtualMachines[0]
	cl.VirtualMachines = nil
	for k := range n {
		vm := *one
		vm.Name, vm.Group = fmt.Sprintf("VM%05d", k), fmt.Sprintf("VM%05d group", k)
		cl.VirtualMachines = append(cl.VirtualMachines, &vm)
	}
	cfg.Clusters = []*config.Cluster{&cl}
	f := &fleet{now: w.now, round: w.round(evidence.Query{
		VM: evidence.VM{Cluster: clusterName, Name: "SQL01"}, Instance: "MSSQLSERVER", AlertLabels: map[string]string{"vm": "SQL01"},
		Owner: "HV1", VMID: w.vms["SQL01"].ID,
		Fields: []evidence.Field{
			evidence.FieldAlert, evidence.FieldLogin, evidence.FieldService, evidence.FieldDependents, evidence.FieldProcess,
			evidence.FieldEvents, evidence.FieldGuest, evidence.FieldHost, evidence.FieldViews, evidence.FieldStormCheck,
		},
	})}
	f.state = incident.New(&cfg, f.now)
	f.step(incident.PauseSet{At: incident.At(f.now), Pause: guard.Pause{ID: "p", Owner: "ada", Reason: "patching", Expires: f.now.Add(time.Hour)}})
	f.step(incident.Ticked{At: incident.At(f.now)})
	for k := range n {
		f.run(f.now.Add(5 * time.Second / time.Duration(n)))
		f.step(incident.Notified{At: incident.At(f.now), Alerts: []incident.NotifiedAlert{{Firing: true, StartsAt: f.now, Labels: map[string]string{
			"alertname": "HypervigilService", "cluster": clusterName, "vm": fmt.Sprintf("VM%05d", k), "sql_instance": "MSSQLSERVER",
			"fault": "service", "severity": "critical", "hypervigil": "act",
		}}}})
	}
	f.decide(n * 7) // until each has the maximum number of readings
	if open := len(slices.Collect(f.state.Incidents.Open())); open != n || f.commands > 0 {
		t.Fatalf("%d incidents are open, %d commands were sent; want %d, and none", open, f.commands, n)
	}
	return f
}

// step takes a step and answers its questions at once. Background readings are not answered, because they do not depend on
// the number of incidents.
func (f *fleet) step(e incident.Event) {
	var effects []incident.Effect
	f.state, effects = incident.Step(f.state, e)
	for _, e := range effects {
		switch e := e.(type) {
		case incident.Wake:
			f.wake = e.When
		case incident.Read:
			f.decided++
			r := f.round
			r.Started, r.Finished = f.now, f.now
			f.step(incident.ReadDone{At: incident.At(f.now), Incident: e.Incident, QueryID: e.QueryID, Snapshot: &r})
		case incident.Order:
			f.commands++
		}
	}
}

// run lets time pass.
func (f *fleet) run(until time.Time) {
	for !f.wake.IsZero() && f.wake.Before(until) {
		if f.wake.After(f.now) {
			f.now = f.wake
		}
		f.wake = time.Time{}
		f.step(incident.Ticked{At: incident.At(f.now)})
	}
	f.now = until
}

// decide lets time pass until the given number of decisions was made.
func (f *fleet) decide(n int) {
	for end := f.decided + n; f.decided < end; {
		f.run(f.now.Add(time.Millisecond))
	}
}

// cost is the memory in bytes that one decision allocates, and that one open incident keeps.
func cost(t testing.TB, n int) (perDecision, perIncident float64) {
	t.Helper()
	var before, warm, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	f := newFleet(t, n)
	runtime.GC()
	runtime.ReadMemStats(&warm)
	decided := f.decided
	f.decide(4 * n)
	runtime.ReadMemStats(&after)
	runtime.KeepAlive(f)
	return float64(after.TotalAlloc-warm.TotalAlloc) / float64(f.decided-decided), float64(warm.HeapAlloc-before.HeapAlloc) / float64(n)
}

// TestManyOpenIncidentsCostNoMoreEach: with 2,000 open incidents, a decision and an incident cost the same as with 100,
// within 20 %. It compares memory, because time varies on a busy computer, and a decision that looked at all other incidents
// would show in both. It does not run in parallel, because other tests would change the result.
func TestManyOpenIncidentsCostNoMoreEach(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	many := 2_000
	if testing.Short() || raceDetector {
		many = 1_000
	}
	fewDecision, fewIncident := cost(t, 100)
	manyDecision, manyIncident := cost(t, many)
	t.Logf("100 open: %.0f bytes a decision, %.0f kept an incident; %d open: %.0f and %.0f", fewDecision, fewIncident, many, manyDecision, manyIncident)
	if manyDecision > 1.2*fewDecision {
		t.Errorf("a decision allocates %.0f bytes with %d open incidents and %.0f with 100", manyDecision, many, fewDecision)
	}
	if manyIncident > 1.2*fewIncident {
		t.Errorf("an incident keeps %.0f bytes with %d open and %.0f with 100", manyIncident, many, fewIncident)
	}
}

// heap is the memory in use after a garbage collection.
func heap() uint64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

// BenchmarkDecision is one decision: the step that asks for readings, and the one that asks every guard. kept-B is the memory
// of one open incident.
func BenchmarkDecision(b *testing.B) {
	for _, n := range []int{100, 1_000, 10_000} {
		var f *fleet // created once, because ten thousand incidents take half a minute
		var kept float64
		b.Run(fmt.Sprintf("open=%d", n), func(b *testing.B) {
			if f == nil {
				before := heap()
				f = newFleet(b, n)
				kept = float64(heap()-before) / float64(n)
			}
			b.ReportAllocs()
			b.ResetTimer()
			f.decide(b.N)
			b.ReportMetric(kept, "kept-B")
		})
	}
}
