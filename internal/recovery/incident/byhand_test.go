package incident_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// handHarness is ready, and two operators may start actions by hand.
func handHarness(t *testing.T, policy string) *harness {
	t.Helper()
	w := newHarness(t, policy)
	w.Config.Receiver.Approvers = []*config.Approver{{Name: "ada"}, {Name: "bob"}}
	w.warm()
	w.advance(time.Minute) // a readiness check
	return w
}

// request asks for an action on SQL01 and returns its incident, or why it was declined.
func (h *harness) request(by string, rung remedy.Rung, to string, confirmed ...string) (i incident.Incident, why string) {
	h.t.Helper()
	e := incident.Requested{
		At: incident.At(h.now), ID: by + h.now.String(), VM: evidence.VM{Cluster: clusterName, Name: "SQL01"}, Rung: rung, To: to, By: by,
		Reason: "patches", Confirmed: confirmed,
	}
	h.step(e)
	for i := range h.state.Incidents.All() {
		if i.ByHand != nil && i.ByHand.ID == e.ID {
			return i, ""
		}
	}
	for _, d := range h.state.Declined {
		if d.ID == e.ID {
			return incident.Incident{}, d.Why
		}
	}
	h.t.Fatal("the request has neither an incident nor a reason")
	return i, ""
}

// TestAHealthySQLServerIsRestartedByHand, and that is not taken for a fault: no second action follows, and nobody is called.
func TestAHealthySQLServerIsRestartedByHand(t *testing.T) {
	t.Parallel()
	w := handHarness(t, actPolicy)
	i, why := w.request("ada", remedy.RestartService, "")
	if why != "" {
		t.Fatal(why)
	}
	w.change(1500*time.Millisecond, func() {
		if !w.vms["SQL01"].serves() {
			w.fire("SQL01", evidence.Service)
			w.change(time.Minute, func() { w.notify("SQL01", evidence.Service, "MSSQLSERVER", false, w.now) })
		}
	})
	for range 200 {
		w.advance(time.Second)
		for j := range w.state.Incidents.All() {
			if j.Phase == incident.Escalated || j.Phase == incident.Proposed || j.Phase == incident.Refused {
				t.Fatalf("%s is %s: %s", j.ID, j.Phase, j.Summary)
			}
		}
	}
	if diff := cmp.Diff([]string{
		"Win32_Service.StopService SQLSERVERAGENT", "Win32_Service.StopService MSSQLSERVER", "Win32_Service.StartService MSSQLSERVER",
		"Win32_Service.StartService SQLSERVERAGENT",
	}, w.methods()); diff != "" {
		t.Errorf("commands (-want +got):\n%s", diff)
	}
	i = incidentOf(w, i.ID)
	if want := "ada restarted SQL Server MSSQLSERVER by hand (4 commands). Reason: patches."; i.Phase != incident.Healed || i.Summary != want {
		t.Errorf("%s: %q, want healed: %q", i.Phase, i.Summary, want)
	}
	fault := w.only("SQL01", evidence.Service)
	if fault.HealedBy != incident.ByPerson || len(fault.Commands) > 0 {
		t.Errorf("the alert of the restart: %s by %s after %d actions: %s", fault.Phase, fault.HealedBy, len(fault.Commands), fault.Summary)
	}
	w.kill("SQL01") // a real crash afterwards is repaired without a cool-down
	w.fire("SQL01", evidence.Service)
	if w.advance(3 * time.Minute); len(w.commands) != 5 && len(w.commands) != 6 {
		t.Errorf("after a crash: %v, want SQL Server started again", w.methods())
	}
}

// TestAStoppedSQLServerIsStartedByHand; if somebody stopped it on purpose, that must be confirmed.
func TestAStoppedSQLServerIsStartedByHand(t *testing.T) {
	t.Parallel()
	w := handHarness(t, actPolicy)
	w.stopCleanly("SQL01")
	i, _ := w.request("ada", remedy.RestartService, "")
	w.advance(3 * time.Second)
	if i = incidentOf(w, i.ID); !i.Closed() || !strings.Contains(i.Summary, "Not started: MSSQLSERVER was stopped on purpose") {
		t.Fatalf("%s: %s", i.Phase, i.Summary)
	}
	w.request("ada", remedy.RestartService, "", "stopped/mssqlserver")
	w.advance(15 * time.Second)
	if diff := cmp.Diff([]string{"Win32_Service.StartService MSSQLSERVER", "Win32_Service.StartService SQLSERVERAGENT"}, w.methods()); diff != "" {
		t.Errorf("commands (-want +got):\n%s", diff)
	}
	if log := w.audited().Bytes(); !regexp.MustCompile(`"event":"decided".*"by":"ada"`).Match(log) {
		t.Errorf("the audit log does not name ada as who started it:\n%s", log)
	}
}

// TestTwoPeopleAtTheSameMoment cause one action, and the second learns whose it is.
func TestTwoPeopleAtTheSameMoment(t *testing.T) {
	t.Parallel()
	w := handHarness(t, actPolicy)
	w.request("ada", remedy.LiveMigrate, "HV3")
	for range 8 { // until the end of the move
		if _, why := w.request("bob", remedy.ResetVM, ""); !strings.Contains(why, "ada") || !strings.Contains(why, "live_migrate") {
			t.Fatalf("%q does not say whose action is running", why)
		}
		w.advance(500 * time.Millisecond)
	}
	w.advance(10 * time.Second)
	if m := w.vms["SQL01"]; m.Owner != "HV3" || len(w.commands) != 1 {
		t.Errorf("SQL01 is on %s after %v, want one move to HV3", m.Owner, w.methods())
	}
	if a := w.state.ManualActions(evidence.VM{Cluster: clusterName, Name: "SQL01"}, w.now)[0]; a.To == "HV3" && a.Blocked == nil {
		t.Errorf("another move to %s is shown as possible", a.To)
	}
	w.advance(time.Minute)
	w.request("bob", remedy.LiveMigrate, "HV1") // back at once, which no automatic action may do
	if w.advance(10 * time.Second); w.vms["SQL01"].Owner != "HV1" {
		t.Errorf("SQL01 is on %s, want it back on HV1", w.vms["SQL01"].Owner)
	}
}

// TestWhatNobodyOverridesByHand: nothing is sent, and the reason is given.
func TestWhatNobodyOverridesByHand(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		policy string
		change func(*harness)
		rung   remedy.Rung
		to     string
		want   string
	}{
		"observe":                {"      mode: observe\n", nil, remedy.RestartService, "", "G22)"},
		"the present node":       {actPolicy, nil, remedy.LiveMigrate, "HV1", "G20)"},
		"a paused node":          {actPolicy, func(h *harness) { h.Model.Node("HV2").State = wmi.NodePaused }, remedy.LiveMigrate, "HV2", "G19)"},
		"a move of the cluster":  {actPolicy, func(h *harness) { h.vms["SQL01"].GroupState = wmi.GroupPending }, remedy.RestartService, "", "G19)"},
		"the never-touch list":   {actPolicy, func(h *harness) { h.Self["SQL01"] = evidence.Self{Shares: []string{"this receiver"}} }, remedy.ResetVM, "", "G18)"},
		"a SQL Server's dump":    {actPolicy, func(h *harness) { h.vms["SQL01"].At.Dump = h.now }, remedy.ResetVM, "", "G35)"},
		"a backup":               {actPolicy, func(h *harness) { h.vms["SQL01"].sql.Backup = true; h.advance(time.Minute) }, remedy.ResetVM, "", "backup/MSSQLSERVER"},
		"a destination too many": {actPolicy, nil, remedy.ResetVM, "HV2", "has no destination"},
		"an unknown action":      {actPolicy, nil, remedy.WhitePaper, "", "use one of live_migrate"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := handHarness(t, tt.policy)
			if tt.change != nil {
				tt.change(w)
			}
			i, why := w.request("ada", tt.rung, tt.to)
			if w.advance(10 * time.Second); why == "" {
				i = incidentOf(w, i.ID)
				why = i.Summary
				for _, v := range i.Verdicts {
					why += " " + v.Unblock
				}
				if !i.Closed() {
					t.Errorf("it is still %s: %s", i.Phase, i.Summary)
				}
			}
			if len(w.commands) > 0 || !strings.Contains(why, tt.want) {
				t.Errorf("sent %v: %q, want nothing and %q", w.methods(), why, tt.want)
			}
		})
	}
}

// TestWhatWouldHappenIsSaidBefore: commands, effect, and what has to be confirmed.
func TestWhatWouldHappenIsSaidBefore(t *testing.T) {
	t.Parallel()
	w := handHarness(t, proposePolicy)
	vm := evidence.VM{Cluster: clusterName, Name: "SQL01"}
	w.vms["SQL01"].sql.Backup = true
	w.advance(2 * time.Minute)
	w.step(incident.PauseSet{At: incident.At(w.now), Pause: guard.Pause{ID: "p1", Owner: "bob", Reason: "tests", Expires: w.now.Add(time.Hour)}})
	all := w.state.ManualActions(vm, w.now)
	if len(all) != 4 {
		t.Fatalf("%d actions, want 4: %+v", len(all), all)
	}
	for _, a := range all {
		var keys []string
		for _, c := range a.Confirm {
			keys = append(keys, c.Key)
		}
		if a.Blocked != nil || len(a.Commands) == 0 || a.Effect == "" || a.Takes <= 0 || !slices.Contains(keys, "pause/p1") || !slices.Contains(keys, "backup/MSSQLSERVER") {
			t.Errorf("%s: %+v, blocked %+v", a.Rung, a, a.Blocked)
		}
	}
	if move := all[0]; move.To == "" || len(move.Nodes) != 3 || !strings.Contains(move.Commands[0], "-Node '"+move.To+"' -MigrationType Live") {
		t.Errorf("%+v", move)
	}
	w.request("ada", remedy.ShutdownRestart, "", "pause/p1", "backup/MSSQLSERVER")
	if a := w.state.ManualActions(vm, w.now)[0]; a.Blocked == nil || !strings.Contains(a.Blocked.Detail, "ada") {
		t.Errorf("while an action is running: %+v", a.Blocked)
	}
	if w.advance(5 * time.Second); len(w.commands) != 1 {
		t.Errorf("a confirmed restart sent %v", w.methods())
	}
}

// TestAMoveIsPlannedForTheNodeThatTheOperatorChose: destination, command, effect and nodes are those of that move.
func TestAMoveIsPlannedForTheNodeThatTheOperatorChose(t *testing.T) {
	t.Parallel()
	w := handHarness(t, actPolicy)
	vm := evidence.VM{Cluster: clusterName, Name: "SQL01"}
	all := w.state.ManualActions(vm, w.now)
	best := all[0]
	other := map[string]string{"HV2": "HV3", "HV3": "HV2"}[best.To]
	a := w.state.Toward(vm, best, strings.ToLower(other), w.now)
	if a.To != other || a.Blocked != nil || len(a.Commands) != 1 || !strings.Contains(a.Commands[0], "-Node '"+other+"'") ||
		!strings.Contains(a.Effect, "moves to "+other+".") || a.Takes != best.Takes {
		t.Errorf("a move to %s instead of %s = %+v, blocked %+v", other, best.To, a, a.Blocked)
	}
	for _, n := range a.Nodes {
		if n.Taken != (n.Node == other) {
			t.Errorf("%s, but the operator chose %s", n, other)
		}
	}
	for node, want := range map[string]string{"HV1": "HV1 runs the VM now", "HV9": `"HV9" is not a node of the cluster`} {
		if a := w.state.Toward(vm, best, node, w.now); a.Blocked == nil || a.Blocked.Detail != want || len(a.Commands) > 0 {
			t.Errorf("a move to %s = %+v, blocked %+v; want %q", node, a, a.Blocked, want)
		}
	}
	if a := w.state.Toward(vm, all[1], other, w.now); !cmp.Equal(a.Commands, all[1].Commands) || a.To != "" {
		t.Errorf("a restart to %s = %+v, want no difference", other, a)
	}
}

// TestAnActionIsPossibleOnceAnotherHasEnded, and not only after the next readiness check.
func TestAnActionIsPossibleOnceAnotherHasEnded(t *testing.T) {
	t.Parallel()
	w := handHarness(t, actPolicy)
	other := evidence.VM{Cluster: clusterName, Name: "SQL02"}
	w.request("ada", remedy.LiveMigrate, "HV3")
	w.advance(500 * time.Millisecond)
	due, _ := incident.NewBackground().Due(&w.state, w.now)
	for _, e := range due {
		if check, ok := e.(incident.CheckReadiness); ok && check.VM == other {
			var snaps []evidence.Snapshot
			for _, q := range check.Queries() {
				snaps = append(snaps, w.round(q))
			}
			w.step(incident.ReadinessChecked{At: incident.At(w.now), VM: other, Snapshots: snaps})
		}
	}
	if a := w.state.ManualActions(other, w.now)[0]; a.Blocked == nil {
		t.Fatal("a second move in the cluster is possible during the first")
	}
	w.advance(15 * time.Second)
	if a := w.state.ManualActions(other, w.now)[0]; a.Blocked != nil {
		t.Errorf("after the first move: %+v", a.Blocked)
	}
}

// TestARejectedPlanIsNotOfferedAgain, and it does not run without an approval either.
func TestARejectedPlanIsNotOfferedAgain(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	w, i := approvable(t)
	reject := func(by string) {
		w.step(incident.Rejected{At: incident.At(w.now), ID: by, Incident: i.ID, Plan: i.Offer.Plan, By: by, Reason: "a test runs"})
	}
	reject("ada")
	reject("bob")
	if d := w.state.Declined; len(d) != 1 || !strings.Contains(d[0].Why, "ada has already rejected") {
		t.Errorf("bob learns %+v", d)
	}
	w.after(20*time.Minute, i.ID, 0, incident.Refused)
	w.Config.Receiver.Policies["standard"].Mode = config.Act // the reason is gone: that is another case, and needs a new decision
	got := w.after(time.Minute, i.ID, 0, incident.Proposed)
	if got.Offer == nil || got.Offer.Plan == i.Offer.Plan {
		t.Fatalf("offer %+v, want a new one", got.Offer)
	}
	w.approve(i.ID, "bob", got.Offer.Plan)
	w.sent(1)
}

// TestWhoTakesOverIsLeftAlone: nothing more is sent, also for other alerts of the VM, until SQL Server is healthy.
func TestWhoTakesOverIsLeftAlone(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	w := handHarness(t, actPolicy)
	w.kill("SQL01")
	w.fire("SQL01", evidence.Service)
	i := w.only("SQL01", evidence.Service)
	take := func(by string) {
		w.step(incident.TakenOver{At: incident.At(w.now), ID: by, Incident: i.ID, By: by, Reason: "I look at the dump"})
	}
	take("ada")
	take("bob")
	if d := w.state.Declined; len(d) != 1 || !strings.Contains(d[0].Why, "ada has already taken over") {
		t.Errorf("bob learns %+v", d)
	}
	w.notify("SQL01", evidence.Hang, "MSSQLSERVER", true, w.now)
	if got := w.after(40*time.Minute, i.ID, 0, incident.Reported); !strings.HasPrefix(got.Summary, "ada took over at ") {
		t.Errorf("summary %q", got.Summary)
	}
	w.serve("SQL01")
	w.alert("SQL01", false)
	if got := w.after(4*time.Minute, i.ID, 0, incident.Healed); got.HealedBy != incident.ByPerson {
		t.Errorf("healed by %s: %s", got.HealedBy, got.Summary)
	}
}

// TestATakeoverEndsAnApproval: an operator who took over may have changed what the plan was approved for.
func TestATakeoverEndsAnApproval(t *testing.T) {
	t.Parallel()
	w, i := approvable(t)
	w.approve(i.ID, "ada", i.Offer.Plan)
	w.step(incident.TakenOver{At: incident.At(w.now), ID: "take", Incident: i.ID, By: "bob", Reason: "I look at the dump"})
	w.advance(time.Minute)
	w.step(incident.HandedBack{At: incident.At(w.now), ID: "back", Incident: i.ID, By: "bob"})
	w.after(10*time.Second, i.ID, 0, incident.Proposed)
}

// TestATakeoverCanBeHandedBack: Hypervigil then recovers SQL Server, but never twice in an incident.
func TestATakeoverCanBeHandedBack(t *testing.T) {
	t.Parallel()
	w := handHarness(t, actPolicy)
	w.kill("SQL01")
	w.fire("SQL01", evidence.Service)
	i := w.only("SQL01", evidence.Service)
	back := func(by string) { w.step(incident.HandedBack{At: incident.At(w.now), ID: by, Incident: i.ID, By: by}) }
	take := func() {
		w.step(incident.TakenOver{At: incident.At(w.now), ID: "take", Incident: i.ID, By: "ada", Reason: "I look at the dump"})
	}
	back("bob")
	take()
	w.after(10*time.Minute, i.ID, 0, incident.Reported)
	back("eve")
	for n, want := range []string{"nobody has taken over", `"eve" is not in receiver.approvers`} {
		if d := w.state.Declined; len(d) != 2 || !strings.Contains(d[n].Why, want) {
			t.Fatalf("declined: %+v, want %q as number %d", d, want, n)
		}
	}
	back("bob")
	w.advance(time.Second)
	w.sent(1)
	take()
	back("bob")
	if d := w.state.Declined; len(d) != 3 || !strings.Contains(d[2].Why, "a command was sent before the takeover") {
		t.Errorf("declined: %+v", d)
	}
}
