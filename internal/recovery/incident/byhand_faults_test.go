package incident_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/lab/simulate/gateway"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// takeOver lets an operator take over an incident.
func (h *harness) takeOver(id, by string) {
	h.step(incident.TakenOver{At: incident.At(h.now), ID: by, Incident: id, By: by, Reason: "I look at the dump"})
}

// TestATakeoverEndsWhenSQLServerIsHealthy, so that the next fault is recovered again.
func TestATakeoverEndsWhenSQLServerIsHealthy(t *testing.T) {
	t.Parallel()
	w := handHarness(t, actPolicy)
	w.kill("SQL01")
	w.fire("SQL01", evidence.Service)
	i := w.only("SQL01", evidence.Service)
	w.takeOver(i.ID, "ada")
	w.advance(time.Minute)
	w.serve("SQL01")
	w.alert("SQL01", false)
	w.advance(30 * time.Second) // and ada goes home
	w.kill("SQL01")
	w.advance(10 * time.Second)
	w.fire("SQL01", evidence.Service)
	if w.advance(2 * time.Minute); !slices.Contains(w.methods(), "Win32_Service.StartService MSSQLSERVER") {
		t.Errorf("the next crash was not repaired: %v; %s", w.methods(), incidentOf(w, i.ID).Summary)
	}
}

// TestAStoppedSQLServerMovesByHand without calling anybody.
func TestAStoppedSQLServerMovesByHand(t *testing.T) {
	t.Parallel()
	w := handHarness(t, actPolicy)
	w.stopCleanly("SQL01")
	w.advance(time.Minute)
	i, why := w.request("ada", remedy.LiveMigrate, "HV3")
	if why != "" {
		t.Fatal(why)
	}
	for range 600 {
		w.advance(time.Second)
		if i = incidentOf(w, i.ID); i.Phase == incident.Escalated || i.Closed() {
			break
		}
	}
	if i.Phase != incident.Healed {
		t.Errorf("%s: %s", i.Phase, i.Summary)
	}
}

// TestAFailedActionByHandLeavesTheFaultToHypervigil, which makes its proposal again.
func TestAFailedActionByHandLeavesTheFaultToHypervigil(t *testing.T) {
	t.Parallel()
	w := handHarness(t, proposePolicy)
	m := w.vms["SQL01"]
	w.kill("SQL01")
	w.fire("SQL01", evidence.Service)
	w.advance(10 * time.Second)
	m.dies = 1067
	if _, why := w.request("ada", remedy.RestartService, ""); why != "" {
		t.Fatal(why)
	}
	w.advance(2 * time.Minute)
	m.dies = 0
	i := w.only("SQL01", evidence.Service)
	if len(w.commands) == 0 || i.Phase != incident.Proposed || i.Offer == nil {
		t.Errorf("after %v: %s, %s", w.methods(), i.Phase, i.Summary)
	}
}

// TestADeadGuestIsResetByHand, although it cannot say what it is doing.
func TestADeadGuestIsResetByHand(t *testing.T) {
	t.Parallel()
	w := handHarness(t, actPolicy)
	w.hangGuest("SQL01")
	w.blind("SQL01", true)
	w.advance(2 * time.Minute)
	i, _ := w.request("ada", remedy.ResetVM, "", "transactions/MSSQLSERVER")
	w.advance(5 * time.Second)
	if i = incidentOf(w, i.ID); !strings.Contains(verdict(i, "G35").Unblock, "dump/SQL01") || len(w.commands) > 0 {
		t.Fatalf("sent %v: %s", w.methods(), i.Summary)
	}
	w.request("ada", remedy.ResetVM, "", "transactions/MSSQLSERVER", "dump/SQL01")
	if w.advance(5 * time.Second); len(w.commands) != 1 {
		t.Errorf("sent %v, want one reset", w.methods())
	}
}

// TestAnActionByHandIsPlannedOnce: if the final check refuses it, it ends with that reason.
func TestAnActionByHandIsPlannedOnce(t *testing.T) {
	t.Parallel()
	w := handHarness(t, actPolicy)
	w.vms["SQL01"].Started = w.now.Add(-10 * time.Second)
	i, why := w.request("ada", remedy.ResetVM, "")
	if why != "" {
		t.Fatal(why)
	}
	w.advance(40 * time.Second)
	if i = incidentOf(w, i.ID); len(i.Commands) != 1 || !strings.Contains(i.Summary, "has been running for") {
		t.Errorf("%d plans, %s", len(i.Commands), i.Summary)
	}
}

// TestATakeoverStopsWhatIsRunning, and not only the incident that waits for it.
func TestATakeoverStopsWhatIsRunning(t *testing.T) {
	t.Parallel()
	w := handHarness(t, actPolicy)
	w.kill("SQL01")
	w.vms["SQL01"].agent.State = wmi.ServiceStopped
	w.fire("SQL01", evidence.Service)
	for len(w.commands) == 0 {
		w.advance(100 * time.Millisecond)
	}
	first := w.only("SQL01", evidence.Service)
	w.notify("SQL01", evidence.Database, "MSSQLSERVER", true, w.now)
	other := w.only("SQL01", evidence.Database)
	w.takeOver(other.ID, "ada")
	if d := w.state.Declined; len(d) != 1 || d[0].Incident != first.ID {
		t.Errorf("declined: %+v; %s", d, incidentOf(w, other.ID).Summary)
	}
	w.takeOver(first.ID, "bob")
	if s := incidentOf(w, first.ID).Summary; !strings.Contains(s, "bob took over") {
		t.Errorf("bob reads %q", s)
	}
	if w.advance(time.Minute); len(w.commands) != 1 {
		t.Errorf("sent %v", w.methods())
	}
}

// TestWhoActsByHandKnowsOfATakeover, which may be a colleague's.
func TestWhoActsByHandKnowsOfATakeover(t *testing.T) {
	t.Parallel()
	w := handHarness(t, actPolicy)
	w.kill("SQL01")
	w.fire("SQL01", evidence.Service)
	w.takeOver(w.only("SQL01", evidence.Service).ID, "ada")
	w.advance(time.Second)
	if _, why := w.request("bob", remedy.RestartService, ""); !strings.Contains(why, "ada") {
		t.Errorf("bob learns %q", why)
	}
}

// TestABlockedActionIsShownAsBlocked, also if only a reading shows why.
func TestABlockedActionIsShownAsBlocked(t *testing.T) {
	t.Parallel()
	w := handHarness(t, actPolicy)
	w.outage(gateway.Embedded, "SQL01", true)
	w.advance(90 * time.Second)
	for _, a := range w.state.ManualActions(evidence.VM{Cluster: clusterName, Name: "SQL01"}, w.now) {
		if a.Blocked == nil {
			t.Errorf("%s is shown as possible", a.Rung)
		}
	}
}

// TestServicesThatABootDoesNotStartAreShown among the commands of an action that boots the guest.
func TestServicesThatABootDoesNotStartAreShown(t *testing.T) {
	t.Parallel()
	w := newHarness(t, actPolicy)
	w.vms["SQL01"].agent.StartMode = "Manual"
	w.warm()
	w.advance(time.Minute)
	a := w.state.ManualActions(evidence.VM{Cluster: clusterName, Name: "SQL01"}, w.now)[3]
	if a.Rung != remedy.ResetVM || len(a.Commands) != 2 {
		t.Errorf("%s: %v", a.Rung, a.Commands)
	}
}

// TestActionsByHandAreCheckedDuringAnIncident, when operators need them most, and also after a restart of Hypervigil.
func TestActionsByHandAreCheckedDuringAnIncident(t *testing.T) {
	t.Parallel()
	w := handHarness(t, actPolicy)
	w.step(incident.PauseSet{At: incident.At(w.now), Pause: guard.Pause{ID: "p1", Owner: "bob", Reason: "tests", Expires: w.now.Add(time.Hour)}})
	w.kill("SQL01")
	w.fire("SQL01", evidence.Service)
	w.crash(time.Second)
	w.advance(4 * time.Minute)
	if i := w.only("SQL01", evidence.Service); i.Phase != incident.Waiting {
		t.Fatalf("%s: %s", i.Phase, i.Summary)
	}
	a := w.state.ManualActions(evidence.VM{Cluster: clusterName, Name: "SQL01"}, w.now)[1]
	if a.Blocked != nil || len(a.Commands) == 0 || !strings.Contains(a.Commands[0], "Start-Service -Name 'MSSQLSERVER'") {
		t.Errorf("%s: %v, blocked: %+v", a.Rung, a.Commands, a.Blocked)
	}
}

// TestAnActionThatSentNothingIsNotReportedAsDone, whether a colleague took it over or did the same a moment before.
func TestAnActionThatSentNothingIsNotReportedAsDone(t *testing.T) {
	t.Parallel()
	for name, meanwhile := range map[string]func(h *harness, id string){
		"taken over": func(h *harness, id string) { h.takeOver(id, "bob") },
		"done": func(h *harness, _ string) {
			h.serve("SQL01")
			h.atOnce(func() { h.Model.StartService(h.vms["SQL01"].VM, h.vms["SQL01"].agent) })
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := handHarness(t, actPolicy)
			w.stopCleanly("SQL01")
			i, _ := w.request("ada", remedy.RestartService, "", "stopped/MSSQLSERVER")
			for i.Phase != incident.Acting {
				w.advance(time.Millisecond)
				i = incidentOf(w, i.ID)
			}
			meanwhile(w, i.ID)
			w.change(time.Minute, func() { w.serve("SQL01") })
			w.advance(10 * time.Minute)
			if i = incidentOf(w, i.ID); !i.Closed() || len(w.commands) > 0 || strings.Contains(i.Summary, "ada restarted") {
				t.Errorf("%s after %v: %s", i.Phase, w.methods(), i.Summary)
			}
		})
	}
}

// TestAPauseThatHasEndedNeedsNoConfirmation, although the newest readiness check still saw it.
func TestAPauseThatHasEndedNeedsNoConfirmation(t *testing.T) {
	t.Parallel()
	w := handHarness(t, actPolicy)
	p := guard.Pause{ID: "p1", Owner: "bob", Reason: "tests", Expires: w.now.Add(time.Hour)}
	w.step(incident.PauseSet{At: incident.At(w.now), Pause: p})
	w.advance(2 * time.Minute)
	p.Expires = w.now
	w.step(incident.PauseSet{At: incident.At(w.now), Pause: p})
	for _, a := range w.state.ManualActions(evidence.VM{Cluster: clusterName, Name: "SQL01"}, w.now) {
		if len(a.Confirm) > 0 {
			t.Errorf("%s: %+v", a.Rung, a.Confirm)
		}
	}
}

// TestAHangDuringAMoveByHandIsRecovered soon: a live migration restarts nothing, so that nobody waits for a start.
func TestAHangDuringAMoveByHandIsRecovered(t *testing.T) {
	t.Parallel()
	w := handHarness(t, actPolicy)
	w.request("ada", remedy.LiveMigrate, "HV3")
	w.advance(4 * time.Second)
	w.stall("SQL01")
	w.fire("SQL01", evidence.Hang)
	began := w.now
	for len(w.commands) < 2 && w.now.Sub(began) < 30*time.Minute {
		w.advance(time.Second)
	}
	if took := w.now.Sub(began); took > 7*time.Minute { // G10 leaves a VM alone for 5 min after a move
		t.Errorf("%s until %v; %s", took, w.methods(), w.only("SQL01", evidence.Hang).Summary)
	}
}

// TestAFaultRightAfterAMoveByHandSaysWhyNothingHappens: the VM is left alone for a while (G10), but an operator need not wait.
func TestAFaultRightAfterAMoveByHandSaysWhyNothingHappens(t *testing.T) {
	t.Parallel()
	w := handHarness(t, actPolicy)
	w.request("ada", remedy.LiveMigrate, "HV3")
	w.advance(15 * time.Second)
	w.kill("SQL01")
	w.fire("SQL01", evidence.Service)
	w.advance(10 * time.Second)
	i := w.only("SQL01", evidence.Service)
	if v := verdict(i, "G10"); i.Phase != incident.Waiting || !strings.Contains(i.Summary, "the VM moved from HV1 to HV3 at") ||
		!strings.Contains(i.Summary, "leaves it alone for 5 min after a move") || v.Until.IsZero() {
		t.Errorf("%s: %s, until %s", i.Phase, i.Summary, v.Until)
	}
	if a := w.state.ManualActions(i.VM, w.now)[1]; a.Rung != remedy.RestartService || a.Blocked != nil {
		t.Errorf("a restart by hand: %+v, blocked %+v", a, a.Blocked)
	}
}
