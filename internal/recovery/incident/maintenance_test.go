package incident_test

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/alertmanager/timeinterval"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/simulate/gateway"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

func (h *harness) maintain(d time.Duration, node string, vms ...string) {
	h.step(incident.MaintenanceStarted{
		At: incident.At(h.now), ID: "M", Scope: incident.MaintenanceScope{Cluster: clusterName, Node: node, VMs: vms}, By: "ada", Reason: "updates", For: d,
	})
}

// finish ends the maintenance and returns its outcome.
func (h *harness) finish() incident.Outcome {
	h.t.Helper()
	h.step(incident.MaintenanceEnded{At: incident.At(h.now), ID: "M", By: "ada"})
	h.advance(20 * time.Second)
	o := h.state.Maintenance("M").Outcome
	if o == nil {
		h.t.Fatal("no outcome 20 s after the end")
	}
	return *o
}

func (h *harness) covered(node, vm string) bool {
	_, in := h.state.InMaintenance(incident.Maintained{Cluster: clusterName, Node: node, VM: vm}, h.now)
	return in
}

// It lasts longer than an incident may otherwise wait, and the receiver restarts.
func TestAMaintenanceHoldsActionsUntilItsEnd(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	w := readyHarness(t)
	w.maintain(70*time.Minute, "", "SQL01")
	w.crash(time.Minute)
	w.kill("SQL01")
	w.fire("SQL01", evidence.Service)
	w.advance(68 * time.Minute)
	i := w.only("SQL01", evidence.Service)
	if v := verdict(i, "G21"); len(w.commands) > 0 || i.Phase != incident.Waiting || v.Command != "hypervigilctl maintenance end M" {
		t.Fatalf("commands %v, state %s, G21 %+v; want it to wait for the maintenance", w.methods(), i.Phase, v)
	}
	w.advance(8 * time.Minute)
	i = w.only("SQL01", evidence.Service)
	if i.HealedBy != incident.ByHypervigil || slices.ContainsFunc(i.Timeline, func(e incident.Entry) bool { return e.Event == string(incident.Escalated) }) {
		t.Errorf("want a recovery after the end, and no call for an operator: %+v", i.Timeline)
	}
	if m := w.state.Maintenance("M"); !m.Ended.Equal(m.Until) || !slices.Equal(m.Outcome.Notes, []string{"Hypervigil has begun a recovery on SQL01."}) {
		t.Errorf("ended %v, outcome %+v", m.Ended, m.Outcome)
	}
}

func TestWhatIsNotMaintainedIsRecovered(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	w.maintain(time.Hour, "HV1")
	w.kill("SQL02")
	w.fire("SQL02", evidence.Service)
	w.advance(time.Minute)
	if !w.vms["SQL02"].serves() {
		t.Errorf("SQL02 runs on HV2, and was not recovered: %s", w.only("SQL02", evidence.Service).Summary)
	}
}

func TestAMaintenanceEngagesNoStormBrake(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	w.maintain(time.Hour, "")
	for _, vm := range []string{"SQL01", "SQL02", "SQL03"} {
		w.kill(vm)
		w.fire(vm, evidence.Service)
	}
	w.advance(time.Minute)
	if at := w.state.Clusters[clusterName].LastStorm; !at.IsZero() {
		t.Errorf("the storm brake was engaged at %v", at)
	}
}

func TestANodeCoversTheVMsThatRunOnIt(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	w.maintain(time.Hour, "HV1")
	if !w.covered("HV1", "") || !w.covered("", "SQL01") || w.covered("HV2", "") || w.covered("", "SQL02") || w.covered("", "") {
		t.Error("want HV1 and SQL01 covered, and neither HV2, SQL02 nor the cluster")
	}
	w.inject(model.Request{Fault: model.Drain, Node: "HV1"})
	w.advance(4 * time.Minute)
	if w.vms["SQL01"].Owner == "HV1" || !w.covered("", "SQL01") {
		t.Errorf("SQL01 is on %s; want it covered just after it has left", w.vms["SQL01"].Owner)
	}
	w.advance(3 * time.Minute)
	if w.covered("", "SQL01") {
		t.Error("SQL01 is still covered")
	}
	o := w.finish()
	if !slices.Equal(o.Problems, []string{"Node HV1 is still paused."}) || len(o.Moved) != 2 || !strings.HasPrefix(o.Moved[0], "SQL01 from HV1 to HV") {
		t.Errorf("outcome %+v", o)
	}
}

func TestTheEndOfAMaintenanceNamesWhatIsNotAsBefore(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	for name, tt := range map[string]struct {
		before, during func(*harness)
		want           incident.Outcome
	}{
		"nothing happens": {},
		"a guest restarts, and the SQL Server of another": {
			during: func(h *harness) {
				h.inject(model.Request{Fault: model.GuestRestart, VM: "SQL02"})
				h.kill("SQL03")
				h.advance(time.Second)
				h.Model.StartService(h.vms["SQL03"].VM, h.vms["SQL03"].service)
			},
			want: incident.Outcome{Restarted: []string{"SQL02", "SQL Server on SQL03"}},
		},
		"SQL Server stays down": {
			during: func(h *harness) { h.stopCleanly("SQL04") },
			want:   incident.Outcome{Problems: []string{"SQL Server on SQL04 is down."}},
		},
		"Agent stops, and later proofs take that for normal": {
			during: func(h *harness) { h.vms["SQL02"].agent.State = wmi.ServiceStopped },
			want:   incident.Outcome{Problems: []string{"SQL Server Agent (SQLSERVERAGENT) on SQL02 is stopped."}},
		},
		"Agent was stopped before": {before: func(h *harness) { h.vms["SQL02"].agent.State = wmi.ServiceStopped }},
		"a database gets worse, and another was offline before": {
			during: func(h *harness) { h.vms["SQL03"].databases["sales"] = "RECOVERY_PENDING" },
			want:   incident.Outcome{Problems: []string{"Database sales of SQL Server on SQL03 is RECOVERY_PENDING; it was ONLINE."}},
		},
		"SQL Server was down before": {
			before: func(h *harness) { h.stopCleanly("SQL04") },
			want:   incident.Outcome{Notes: []string{"SQL Server on SQL04 is down, as it was before."}},
		},
		"a service stops": {
			during: func(h *harness) { h.inject(model.Request{Fault: model.WebStop, VM: "SQL01", Instance: "W3SVC"}) },
			want:   incident.Outcome{Problems: []string{"Service W3SVC on SQL01 is down."}},
		},
		"a guest cannot be read": {
			during: func(h *harness) { h.outage(gateway.BlindGuest, "SQL02", true) },
			want:   incident.Outcome{Problems: []string{"SQL Server on SQL02 accepts logins, but its services and databases could not be read."}},
		},
		"a replica is suspended": {
			during: func(h *harness) { h.Model.AvailabilityGroups[0].Faults["SQL03/MSSQLSERVER"] = model.ReplicaSuspended },
			want:   incident.Outcome{Problems: []string{"The replica of AG1 on SQL03 is not healthy; it was healthy."}},
		},
		"a group fails over": {
			during: func(h *harness) { h.Model.AvailabilityGroups[0].Primary = "SQL03/MSSQLSERVER" },
			want:   incident.Outcome{Notes: []string{"AG1 has failed over to SQL03."}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newHarnessWith(t, actPolicy, []string{"W3SVC"}, nil)
			if strings.Contains(name, "replica") || strings.Contains(name, "group") {
				w.Model.AvailabilityGroups = []*model.Availability{{
					AvailabilityGroup: model.AvailabilityGroup{Name: "AG1", Replicas: []string{"SQL02/MSSQLSERVER", "SQL03/MSSQLSERVER"}},
					Primary:           "SQL02/MSSQLSERVER", State: wmi.GroupOnline, Faults: map[string]string{},
				}}
			}
			w.warm()
			if tt.before != nil {
				tt.before(w)
				w.advance(6 * time.Minute)
			}
			w.maintain(time.Hour, "")
			if tt.during != nil {
				tt.during(w)
			}
			w.advance(6 * time.Minute)
			w.crash(time.Second)
			w.advance(10 * time.Second)
			got := w.finish()
			got.At = time.Time{}
			if diff := cmp.Diff(tt.want, got); diff != "" {
				t.Errorf("outcome (-want +got):\n%s", diff)
			}
		})
	}
}

// The second one starts while a SQL Server is down, and so cannot know how it was before.
func TestAnExtendedMaintenanceComparesOnceAtTheLastEnd(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	w.step(incident.MaintenanceStarted{
		At: incident.At(w.now), ID: "FIRST", Scope: incident.MaintenanceScope{Cluster: clusterName}, By: "ada", Reason: "updates", For: 5 * time.Minute,
	})
	w.stopCleanly("SQL04")
	w.advance(3 * time.Minute)
	w.maintain(time.Hour, "")
	w.advance(8 * time.Minute)
	w.crash(time.Minute)
	if o := w.state.Maintenance("FIRST").Outcome; o == nil || o.ContinuedBy != "M" || len(o.Problems) > 0 {
		t.Errorf("the first ended with %+v", o)
	}
	w.advance(2 * time.Minute)
	if o := w.finish(); !slices.Equal(o.Problems, []string{"SQL Server on SQL04 is down."}) {
		t.Errorf("the second ended with %+v", o)
	}
}

func TestAWindowStartsOnceAndEnds(t *testing.T) {
	t.Parallel()
	w := readyHarness(t) // Monday, 08:01 UTC
	cfg := *w.Config
	cfg.Receiver.MaintenanceWindows = []*config.MaintenanceWindow{
		{Name: "short", Cluster: clusterName, VMs: []string{"SQL01"}, Day: "Monday", Start: "08:03", End: "08:05", Location: &timeinterval.Location{Location: time.UTC}},
		{Name: "long", Cluster: clusterName, VMs: []string{"SQL02"}, Day: "Monday", Start: "08:00", End: "09:00", Location: &timeinterval.Location{Location: time.UTC}},
	}
	w.Config = &cfg
	w.step(incident.Reloaded{At: incident.At(w.now), Config: &cfg})
	if w.covered("", "SQL01") || !w.covered("", "SQL02") {
		t.Fatal("want only the window that is open")
	}
	w.step(incident.MaintenanceEnded{At: incident.At(w.now), ID: w.state.Maintenances[0].ID, By: "ada"})
	w.advance(2 * time.Minute)
	if m := w.state.Maintenances; len(m) != 2 || m[1].Since.Format("15:04:05") != "08:03:00" {
		t.Fatalf("want the second window to start on time: %+v", m)
	}
	w.crash(10 * time.Minute) // past its end
	w.advance(time.Minute)
	if m := w.state.Maintenances; len(m) != 2 || m[0].Outcome == nil || m[1].Outcome == nil || w.covered("", "SQL01") || w.covered("", "SQL02") {
		t.Errorf("want both ended and compared, and none started again: %+v", m)
	}
}

func TestAMaintenanceAlwaysEnds(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	w.maintain(1000*time.Hour, "")
	start := w.now
	if until := w.state.Maintenance("M").Until; !until.Equal(start.Add(24 * time.Hour)) {
		t.Errorf("it lasts until %v, want a day", until)
	}
	restart := func(at time.Time) *incident.Maintenance {
		w.queue, w.now = nil, at
		w.boot()
		return w.state.Maintenance("M")
	}
	start = start.AddDate(-1, 0, 0)
	if m := restart(start); !m.Until.Equal(start.Add(24*time.Hour)) || !w.covered("", "") {
		t.Errorf("after the clock was set back it lasts until %v, want a day from now", m.Until)
	}
	restart(start.Add(25 * time.Hour))
	w.step(incident.Ticked{At: incident.At(w.now.Add(5 * time.Minute))})
	if o := w.state.Maintenance("M").Outcome; o == nil || !slices.Contains(o.Problems, "SQL01 could not be read in time.") {
		t.Errorf("outcome without any answer: %+v", o)
	}
	restart(start.AddDate(0, 2, 0))
	w.step(incident.Ticked{At: incident.At(w.now.Add(25 * time.Hour))}) // until then, the clock may be wrong
	if m := w.state.Maintenance("M"); m != nil || w.records["maintenance/M"] != nil {
		t.Errorf("it is kept for months: %+v", m)
	}
}

// A start keeps old maintenances for a day, because its clock may be wrong.
func TestDailyRestartsDoNotLetMaintenancesPileUp(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	for day := range 70 {
		w.step(incident.MaintenanceStarted{
			At: incident.At(w.now), ID: strconv.Itoa(day), Scope: incident.MaintenanceScope{Cluster: clusterName}, By: "ada", For: time.Hour,
		})
		w.now = w.now.Add(23 * time.Hour)
		w.boot()
		w.advance(20 * time.Second) // for the outcome
	}
	if kept := w.kept("maintenance/"); kept > 55 {
		t.Errorf("the ledger has %d maintenances, want about 50", kept)
	}
}

// Both comparisons wait for the next sample of the cluster, and that sample has news about the second node.
func TestMaintenancesThatEndTogetherAreCheckedOnceEach(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	nodes := []string{"HV1", "HV3"}
	for delay := time.Second; delay <= 20*time.Second; delay += 2 * time.Second {
		h := readyHarness(t)
		for _, node := range nodes {
			scope := incident.MaintenanceScope{Cluster: clusterName, Node: node}
			h.step(incident.MaintenanceStarted{At: incident.At(h.now), ID: node, Scope: scope, By: "ada", Reason: "updates", For: time.Hour})
		}
		h.inject(model.Request{Fault: model.HostPowerOff, Node: "HV3"})
		h.advance(delay)
		for _, node := range nodes {
			h.step(incident.MaintenanceEnded{At: incident.At(h.now), ID: node, By: "ada"})
		}
		h.advance(3 * time.Minute)
		if got := strings.Count(strings.Join(h.notes, "\n"), "maintenance checked"); got != len(nodes) {
			t.Errorf("an end %v after the fault: %d checks, want %d", delay, got, len(nodes))
		}
	}
}

func TestAMaintenanceReportsOnlyRealMoves(t *testing.T) {
	t.Parallel()
	w := newHarness(t, actPolicy)
	w.maintain(time.Hour, "") // before the first sample
	w.warm()
	if o := w.finish(); len(o.Moved)+len(o.Restarted) > 0 {
		t.Errorf("open at the start: %+v, want no move and no restart", o)
	}

	w = readyHarness(t)
	w.maintain(time.Hour, "HV2")
	w.inject(model.Request{Fault: model.Drain, Node: "HV1"})
	w.advance(4 * time.Minute)
	if o := w.finish(); len(o.Moved) != 1 || !strings.HasSuffix(o.Moved[0], " from HV1 to HV2") {
		t.Errorf("a VM came onto the node: %q, want its one move", o.Moved)
	}
}
