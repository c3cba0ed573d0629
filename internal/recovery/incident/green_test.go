package incident_test

import (
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// TestNothingIsGreenWithoutProof: no alert arrives in any of these cases, because the exporter is frozen, Prometheus or Alertmanager is
// dead, or no rule starts a recovery. The pages still notice within a minute, and soon call an operator.
func TestNothingIsGreenWithoutProof(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	for _, tt := range []struct {
		name  string
		fault func(*harness)
		sick  int // SQL Servers of 4
		state overview.State
	}{
		{"the shared volume is lost", func(w *harness) { w.inject(model.Request{Fault: model.VolumeLost}) }, 4, overview.Unknown},
		{"the exporter is frozen, and a SQL Server crashes", func(w *harness) { w.kill("SQL01") }, 1, overview.Down},
		{"the exporter is frozen, and a SQL Server hangs", func(w *harness) { w.stall("SQL01") }, 1, overview.Down},
		{"a database is suspect", func(w *harness) { w.inject(model.Request{Fault: model.DatabaseSuspect, VM: "SQL01"}) }, 1, overview.Degraded},
		{"the password is rejected", func(w *harness) { w.inject(model.Request{Fault: model.MonitorPassword, VM: "SQL01"}) }, 1, overview.Unknown},
		{"Alertmanager is dead, and a guest crashes", func(w *harness) {
			w.mute = true
			w.inject(model.Request{Fault: model.GuestCrash, VM: "SQL01"})
		}, 1, overview.Unknown},
		{"Prometheus is dead", func(w *harness) { w.mute = true }, 0, overview.NotReady},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			w := readyHarness(t)
			w.advance(time.Minute)
			if h := overview.Of(&w.state, w.now).Headline; h.State != overview.Healthy {
				t.Fatalf("before the fault: %+v, want healthy", h)
			}
			fault := w.now
			tt.fault(w)
			for w.now.Sub(fault) < 12*time.Minute {
				w.advance(5 * time.Second)
				o, age := overview.Of(&w.state, w.now), w.now.Sub(fault)
				if tt.sick > 0 && age > time.Minute && (o.SQLServers.States[overview.Healthy] != 4-tt.sick || o.Headline.State == overview.Healthy) {
					t.Fatalf("%s after the fault: %+v, headline %+v; want %d not healthy", age, o.SQLServers.States, o.Headline, tt.sick)
				}
				if age > 4*time.Minute && (!o.Headline.NeedsOperator || o.Headline.State != tt.state) {
					t.Fatalf("%s after the fault: %+v, want %s, and an operator", age, o.Headline, tt.state)
				}
			}
		})
	}
}

// TestARestartProvesNothing: what the receiver knew before its start is no recent answer.
func TestARestartProvesNothing(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	w.kill("SQL01")
	w.crash(time.Second)
	if o := overview.Of(&w.state, w.now); o.SQLServers.States[overview.Unknown] != 4 || o.Headline.State == overview.Healthy {
		t.Errorf("at the start: %+v, headline %+v; want all unknown", o.SQLServers.States, o.Headline)
	}
	w.advance(10 * time.Second)
	o := overview.Of(&w.state, w.now)
	if o.SQLServers.States[overview.Healthy] != 3 {
		t.Errorf("after the first logins: %+v, want 3 healthy", o.SQLServers.States)
	}
	vm := overview.Find(&w.state, evidence.VM{Cluster: clusterName, Name: "SQL01"}, w.now)
	if vm.State != overview.Down {
		t.Errorf("SQL01 is %s, want down", vm.State)
	}
}

// TestWhatWouldHappenNow: a cool-down blocks what the policy allows, and the overview says so with its end.
func TestWhatWouldHappenNow(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	w.advance(time.Minute)
	if h := overview.Of(&w.state, w.now).Hypervigil; h.Recovery["act"] != 4 || len(h.Blocked) > 0 {
		t.Fatalf("before the fault: %+v, want recovery on for 4 VMs", h)
	}
	w.kill("SQL01")
	w.fire("SQL01", evidence.Service)
	w.advance(4 * time.Minute)
	h := overview.Of(&w.state, w.now).Hypervigil
	if h.Recovery["act"] != 3 || h.Recovery[overview.OnHold] != 1 || len(h.Blocked) != 1 || h.Blocked[0].First != "SQL01" || !h.Blocked[0].Until.After(w.now) {
		t.Errorf("after an action: %+v, want SQL01 on hold until its cool-down ends", h)
	}
}

// TestWhatWaitsForAnOperatorIsNoStorm: two of four VMs have needed an operator for a while. Hypervigil still recovers the others.
func TestWhatWaitsForAnOperatorIsNoStorm(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		after time.Duration
		sent  int
	}{"long before": {4 * time.Minute, 1}, "at the same time": {10 * time.Second, 0}} {
		w := newHarness(t, actPolicy+"      ladders: {guest: [], service: [restart_service]}\n")
		w.warm()
		for _, vm := range []string{"SQL02", "SQL03"} {
			w.inject(model.Request{Fault: model.GuestCrash, VM: vm})
			w.fire(vm, evidence.Guest)
		}
		w.advance(tt.after)
		w.kill("SQL01")
		w.fire("SQL01", evidence.Service)
		w.advance(20 * time.Second)
		if got := len(w.methods()); got != tt.sent {
			t.Errorf("%s: commands %q, want %d; %s", name, w.methods(), tt.sent, w.only("SQL01", evidence.Service).Summary)
		}
	}
}

// An alert from a Prometheus whose clock is ahead must not make the faults of the same minute look old.
func TestAnAlertFromTheFutureHidesNoStorm(t *testing.T) {
	t.Parallel()
	w := newHarness(t, actPolicy+"      ladders: {guest: [], service: [restart_service]}\n")
	w.warm()
	for _, vm := range []string{"SQL02", "SQL03"} {
		w.inject(model.Request{Fault: model.GuestCrash, VM: vm})
		w.fire(vm, evidence.Guest)
	}
	w.advance(time.Minute)
	w.kill("SQL01")
	w.alert("SQL01", true)
	w.notify("SQL01", evidence.Service, "MSSQLSERVER", true, w.now.Add(3*time.Minute))
	w.advance(20 * time.Second)
	if g17 := verdict(w.only("SQL01", evidence.Service), "G17"); !strings.Contains(g17.Detail, "fail at once") {
		t.Errorf("G17 = %s %q (%s), want a storm", g17.Outcome, g17.Reason, g17.Detail)
	}
}

// TestNoVMIsReadyDuringTheActionOnAnother: its readiness was checked before that action began.
func TestNoVMIsReadyDuringTheActionOnAnother(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	w.advance(2 * time.Minute)
	w.kill("SQL01")
	w.fire("SQL01", evidence.Service)
	w.issue(1)
	id := evidence.VM{Cluster: w.only("SQL01", evidence.Service).Cluster, Name: "SQL02"}
	summary, ready := overview.Find(&w.state, id, w.now).Summarize(&w.state, id, nil, w.now), 0
	for _, checked := range vmOf(w, id).Readiness.Rungs {
		if !checked.Ready {
			continue
		}
		ready++
		if r := summary.Current(checked); r.Ready || r.Decisive.Guard != "G16" {
			t.Errorf("%s after a %s fault: ready %t, %+v; want it to wait for SQL01", r.Rung, r.Fault, r.Ready, r.Decisive)
		}
	}
	if ready == 0 {
		t.Error("SQL02 was not ready before")
	}
}
