package incident_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/simulate/gateway"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// checkMachines checks the machines that are due with a VM's readiness check.
func (h *harness) checkMachines(id evidence.VM) []evidence.MachineReadiness {
	list := h.state.MachinesDue(id, h.now)
	for n := range list {
		for _, q := range list[n].Queries {
			list[n].Snapshots = append(list[n].Snapshots, h.round(q))
		}
	}
	return list
}

// checkReadinessSlowly makes a readiness check with the delays of Windows, one reading after the other.
func (h *harness) checkReadinessSlowly(e incident.CheckReadiness) {
	done := incident.ReadinessChecked{VM: e.VM, Machines: h.state.MachinesDue(e.VM, h.now)}
	type reading struct {
		query evidence.Query
		into  *[]evidence.Snapshot
	}
	var todo []reading
	for n, machine := range done.Machines {
		for _, q := range machine.Queries {
			todo = append(todo, reading{q, &done.Machines[n].Snapshots})
		}
	}
	for _, q := range e.Queries() {
		todo = append(todo, reading{q, &done.Snapshots})
	}
	after := func(d time.Duration, do func()) { h.queue = append(h.queue, timed{at: h.now.Add(d), apply: do}) }
	var next func([]reading)
	next = func(todo []reading) {
		if len(todo) == 0 {
			done.At = incident.At(h.now)
			h.step(done)
			return
		}
		h.ReadSlowly(gateway.SlowRead{Query: todo[0].query, Quick: 20 * time.Millisecond, After: after, Done: func(r evidence.Snapshot) {
			*todo[0].into = append(*todo[0].into, r)
			next(todo[1:])
		}})
	}
	next(todo)
}

const allActions = actPolicy + "      rungs: {reset_vm: act, live_migrate: act}\n"

// cures are the first actions against four faults of SQL01.
var cures = []struct {
	fault  evidence.Fault
	rung   remedy.Rung
	method remedy.Method
	cause  func(*harness)
}{
	{evidence.Service, remedy.RestartService, remedy.StartService, func(w *harness) { w.kill("SQL01") }},
	{evidence.Hang, remedy.RestartService, remedy.TerminateProcess, func(w *harness) { w.stall("SQL01") }},
	{evidence.Guest, remedy.ResetVM, remedy.ResetSystem, func(w *harness) { w.hangGuest("SQL01") }},
	{evidence.Network, remedy.LiveMigrate, remedy.MoveGroup, func(w *harness) { w.inject(model.Request{Fault: model.LANBoard, Node: "HV1"}) }},
}

// checkedHarness allows all cures. change is made before its readiness checks.
func checkedHarness(t *testing.T, change func(*harness)) *harness {
	t.Helper()
	w := newHarness(t, allActions)
	w.counted = true
	w.warm()
	change(w)
	w.advance(9 * time.Minute) // until each machine was checked again
	return w
}

// heals fires the alert about SQL01, and reports whether Hypervigil heals the fault.
func (h *harness) heals(fault evidence.Fault) bool {
	h.fire("SQL01", fault)
	for range 20 {
		h.advance(time.Minute)
		if m := h.vms["SQL01"]; m.serves() && h.Model.Reachable(m.VM) && len(h.commands) > 0 {
			h.alert("SQL01", false)
		}
		if h.only("SQL01", fault).Phase == incident.Healed {
			return true
		}
	}
	return false
}

// TestReadyMeansHealedAtEachSpeed, and "not ready" names the query.
func TestReadyMeansHealedAtEachSpeed(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	const ms, s = time.Millisecond, time.Second
	query := regexp.MustCompile(`Win32_[A-Z]|Msvm_[A-Z]|MSCluster_[A-Z]`)
	for _, cure := range cures {
		for _, speed := range [][2]time.Duration{
			{ms, ms}, {300 * ms, 300 * ms}, {500 * ms, 500 * ms}, {3 * s, 3 * s}, {12 * s, 4 * s}, {16 * s, ms}, {ms, 16 * s}, {30 * s, 30 * s},
		} {
			t.Run(fmt.Sprintf("%s, guest %s, hosts %s", cure.fault, speed[0], speed[1]), func(t *testing.T) {
				t.Parallel()
				w := checkedHarness(t, func(h *harness) { h.takes(speed[0], speed[1]) })
				r := w.rungReadiness("SQL01", cure.fault, cure.rung)
				if len(w.commands) > 0 {
					t.Fatalf("a readiness check sent %v", w.methods())
				}
				cure.cause(w)
				switch healed := w.heals(cure.fault); {
				case r.Ready && (!healed || r.Unproven != ""):
					t.Errorf("ready (%s), but healed = %t: %s", r.Unproven, healed, w.only("SQL01", cure.fault).Summary)
				case r.Ready:
				case healed || max(speed[0], speed[1]) <= 12*s:
					t.Errorf("healed = %t, but not ready: %s", healed, r.Decisive.Detail)
				case !query.MatchString(r.Decisive.Detail):
					t.Errorf("not ready, and no query is named: %s", r.Decisive.Detail)
				}
			})
		}
	}
}

// TestAnswersThatAreTooFarApart: each arrives in time, but that about the VM is old when the cluster has answered.
func TestAnswersThatAreTooFarApart(t *testing.T) {
	t.Parallel()
	w := checkedHarness(t, func(h *harness) {
		h.edit = func(q evidence.Query, r *evidence.Snapshot) {
			if q.Last == evidence.FieldViews {
				for node, v := range r.Views {
					v.At, v.Took = v.At.Add(-8*time.Second), 8*time.Second
					r.Views[node] = v
				}
				r.Host.At, r.Host.Took = r.Host.At.Add(-8*time.Second), time.Second
			}
		}
	})
	r := w.rungReadiness("SQL01", evidence.Network, remedy.LiveMigrate)
	if r.Ready || !strings.Contains(r.Decisive.Detail, "needs 8 s to read the clustered role (MSCluster_ResourceGroup") {
		t.Errorf("ready = %t: %s; want the slow query", r.Ready, r.Decisive.Detail)
	}
	if r := w.rungReadiness("SQL01", evidence.Service, remedy.RestartService); !r.Ready {
		t.Errorf("a start is not ready: %s", r.Decisive.Detail)
	}
}

// TestANodeIsTriedForAllItsVMs, every five minutes.
func TestANodeIsTriedForAllItsVMs(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	w := checkedHarness(t, func(*harness) {})
	finals := map[string]int{}
	w.edit = func(q evidence.Query, _ *evidence.Snapshot) {
		if q.Last != "" && slices.Contains(q.Fields, evidence.FieldHost) {
			finals[q.Owner]++
		}
	}
	w.advance(30 * time.Minute)
	for _, node := range w.Model.Spec.Nodes {
		if n := finals[node]; n < 10 || n > 12 {
			t.Errorf("%s had %d final checks in 30 min, want one of a reset and one of a move every 5 min", node, n)
		}
	}
}

// TestARightThatIsMissingOrUnknownPreventsNoCommand: the readiness check names it, and Windows decides.
func TestARightThatIsMissingOrUnknownPreventsNoCommand(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	for _, cure := range cures {
		for _, access := range []evidence.Access{evidence.Missing, evidence.AccessUnknown} {
			t.Run(fmt.Sprintf("%s %s", cure.fault, access), func(t *testing.T) {
				t.Parallel()
				right := cure.method.Right()
				w := checkedHarness(t, func(h *harness) {
					lacks := evidence.Rights{right: {Access: access, Why: "a reason"}}
					h.Rights = map[string]evidence.Rights{"SQL01": lacks, "HV1": lacks}
				})
				r := w.rungReadiness("SQL01", cure.fault, cure.rung)
				if r.Ready == (access == evidence.Missing) || !strings.Contains(r.Decisive.Detail+r.Unproven, string(right)) {
					t.Errorf("ready = %t, because %q, unproven %q; want %q named", r.Ready, r.Decisive.Detail, r.Unproven, right)
				}
				if cure.cause(w); !w.heals(cure.fault) {
					t.Errorf("not healed: %s", w.only("SQL01", cure.fault).Summary)
				}
			})
		}
	}
}

// TestASiteThatOnlyObservesNeedsItsRightsLater, which raises no alert.
func TestASiteThatOnlyObservesNeedsItsRightsLater(t *testing.T) {
	t.Parallel()
	w := newHarness(t, "      mode: observe\n")
	w.Rights = map[string]evidence.Rights{"SQL01": {evidence.ControlServices: {Access: evidence.Missing}}}
	w.warm()
	w.advance(2 * time.Minute)
	if r := w.rungReadiness("SQL01", evidence.Service, remedy.RestartService); r.Ready || r.Decisive.Reason != "no_right_yet" {
		t.Errorf("ready = %t, %+v", r.Ready, r.Decisive)
	}
}

// TestADeniedCommandCountsForEveryVM although each guest reports that the account is an administrator.
func TestADeniedCommandCountsForEveryVM(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	const ready, denied, unknown = "ready", "denied", "unknown"
	for name, test := range map[string]struct {
		then func(*harness)
		want string
	}{
		"nothing happens":       {func(h *harness) { h.advance(15 * time.Minute) }, denied},
		"the receiver restarts": {func(h *harness) { h.crash(time.Second) }, denied},
		"an operator acknowledges it": {func(h *harness) {
			h.step(incident.Acknowledged{At: incident.At(h.now), Incident: h.only("SQL01", evidence.Service).ID, By: "ada"})
		}, unknown},
		"the guest reports that the right was given": {func(h *harness) {
			h.Rights = map[string]evidence.Rights{"SQL01": {evidence.ControlServices: {Access: evidence.Missing}}}
			h.advance(7 * time.Minute)
			h.Rights = nil
		}, ready},
		"a start works in another VM": {func(h *harness) {
			h.refuse = nil
			h.kill("SQL03")
			h.fire("SQL03", evidence.Service)
			h.advance(time.Minute)
			h.alert("SQL03", false)
			h.advance(10 * time.Minute)
		}, ready},
	} {
		for _, result := range []remedy.Result{{Sent: true, Answered: true, Code: 2}, {Sent: true, Failure: string(dial.Permission)}} {
			t.Run(name+" "+result.Failure, func(t *testing.T) {
				t.Parallel()
				w := checkedHarness(t, func(*harness) {})
				w.refuse = map[remedy.Method]remedy.Result{remedy.StartService: result}
				w.kill("SQL01")
				w.fire("SQL01", evidence.Service)
				w.advance(time.Minute)
				w.serve("SQL01")
				w.alert("SQL01", false)
				w.advance(5 * time.Minute)
				test.then(w)
				w.advance(3 * time.Minute)
				r, got := w.rungReadiness("SQL02", evidence.Service, remedy.RestartService), ready
				if n := slices.IndexFunc(r.Verdicts, func(v guard.Verdict) bool { return v.Reason == denied }); n >= 0 && !r.Ready {
					got = denied
				} else if r.Unproven != "" {
					got = unknown
				}
				if got != test.want || got != denied && !r.Ready {
					t.Errorf("a start in SQL02 is %s (%s), want %s", got, r.Decisive.Detail, test.want)
				}
				if r := w.rungReadiness("SQL02", evidence.Guest, remedy.ResetVM); !r.Ready {
					t.Errorf("a reset needs another right, but is not ready: %s", r.Decisive.Detail)
				}
			})
		}
	}
}
