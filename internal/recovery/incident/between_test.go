package incident_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// starvedHarness has an overloaded HV1, and an alert about SQL01 on it.
func starvedHarness(t *testing.T, quirks ...model.Quirk) *harness {
	t.Helper()
	w := newHarness(t, actPolicy+"      rungs: {live_migrate: act}\n")
	w.Model.Spec.Quirks, w.Config.Receiver.Approvers = quirks, []*config.Approver{{Name: "ada"}}
	w.warm()
	w.skipReadiness = true // to save time
	w.starve("HV1")
	w.advance(10 * time.Second)
	w.fire("SQL01", evidence.Resource)
	return w
}

// relieve lets minutes pass. The alert about SQL01 ends when it has left the overloaded host.
func (h *harness) relieve(minutes int) incident.Incident {
	h.t.Helper()
	for range minutes {
		h.advance(time.Minute)
		h.alert("SQL01", h.Model.UsedUp(h.vms["SQL01"].Owner))
	}
	return h.only("SQL01", evidence.Resource)
}

// showGroups changes the pending groups in some readings, which are counted from the first with such a group.
func (h *harness) showGroups(from, to int, change func(*wmi.Group)) {
	seen := 0
	h.edit = func(_ evidence.Query, r *evidence.Snapshot) {
		if g, _, _ := r.Group(group("SQL01")); g.State != wmi.GroupPending {
			return
		}
		if seen++; seen < from || seen > to {
			return
		}
		for v := range r.KnownViews() {
			change(&v.Value.Groups[0])
		}
	}
}

func TestAMoveThatWorksLatchesNothing(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	for _, state := range []wmi.GroupState{wmi.GroupOffline, wmi.GroupPartialOnline, wmi.GroupFailed, wmi.GroupOnline, wmi.GroupUnknown} {
		for _, arrived := range []bool{false, true} {
			if arrived && state == wmi.GroupOnline {
				continue // that is the end of the move
			}
			w := starvedHarness(t)
			m := w.vms["SQL01"]
			m.NextMove.Takes = 40 * time.Second
			w.showGroups(20, 22, func(g *wmi.Group) {
				if g.State = state; arrived {
					g.Owner = w.commands[0].To
				}
			})
			if i := w.relieve(20); i.Phase != incident.Healed || i.Latches || len(w.commands) != 1 || m.Owner == "HV1" {
				t.Errorf("%s for a moment, arrived %t: %v, %s, latches %t: %s", state, arrived, w.methods(), i.Phase, i.Latches, i.Summary)
			}
		}
	}
}

// TestEachMomentOfAMoveIsRead shifts the end of each kind of move against the readings, so that they meet its states in between.
func TestEachMomentOfAMoveIsRead(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	cut, dead := model.Request{Fault: model.LANBoard, Node: "HV1"}, model.Request{Fault: model.GuestHang, VM: "SQL01"}
	for rung, tt := range map[string]struct {
		cause  model.Request
		fault  evidence.Fault
		ladder string
	}{
		"live_migrate":  {cut, evidence.Network, "{network: [live_migrate]}"},
		"move_save":     {cut, evidence.Network, "{network: [move_save]}"},
		"move_turn_off": {dead, evidence.Guest, "{guest: [reset_vm, move_turn_off]}"},
	} {
		met := map[wmi.GroupState]bool{}
		for takes := 8 * time.Second; takes < 9*time.Second; takes += 100 * time.Millisecond {
			w := newHarness(t, actPolicy+"      rungs: {"+rung+": act}\n      ladders: "+tt.ladder+"\n")
			const noMemory = 32778 // of the host, so that the move follows
			w.refuse = map[remedy.Method]remedy.Result{remedy.ResetSystem: {Sent: true, Answered: true, Code: noMemory}}
			w.warm()
			m := w.vms["SQL01"]
			w.skipReadiness, w.counted, m.NextMove.Takes, w.Model.Spec.Profile.Failover = true, true, takes, 2*takes
			w.edit = func(_ evidence.Query, r *evidence.Snapshot) {
				g, _, _ := r.Group(m.Group)
				met[g.State] = true
			}
			w.advance(2 * time.Minute)
			w.inject(tt.cause)
			w.fire("SQL01", tt.fault)
			for range 10 {
				w.advance(30 * time.Second)
				w.alert("SQL01", m.Owner == "HV1")
			}
			if i := w.only("SQL01", tt.fault); i.Phase == incident.Escalated || i.HealthyAt.IsZero() || len(m.Counts.Moved) != 1 {
				t.Errorf("%s of %s: %v, %s, latches %t: %s", rung, takes, w.methods(), i.Phase, i.Latches, i.Summary)
			}
		}
		if !met[wmi.GroupOffline] || !met[wmi.GroupPartialOnline] {
			t.Errorf("%s: the readings met only %v", rung, met)
		}
	}
}

func TestAMoveThatFailsIsBelievedSoon(t *testing.T) {
	t.Parallel()
	w := starvedHarness(t)
	w.vms["SQL01"].NextMove.Fails = true
	i := w.relieve(3)
	a := i.Commands[0]
	if took := a.Ended.Sub(a.Issued); !i.Latches || len(w.commands) != 1 || took < 9*time.Second || took > 15*time.Second {
		t.Errorf("%v, latches %t after %s: %s; want 5 s of readings after the 4 s of the move", w.methods(), i.Latches, took, i.Summary)
	}
}

func TestMovesOnClustersWithQuirks(t *testing.T) {
	t.Parallel()
	cancel := string(remedy.CancelOperation)
	for name, tt := range map[string]struct {
		quirks []model.Quirk
		refuse bool
		want   []string
		phase  incident.Phase
		says   string
	}{
		"a generic error":    {[]model.Quirk{model.GenericMoveError}, false, []string{move}, incident.Healed, "live_migrate"},
		"a query that fails": {[]model.Quirk{model.QueryFailsAfterMove}, false, []string{move}, incident.Healed, "live_migrate"},
		"it stays pending":   {[]model.Quirk{model.ParametersStall}, false, []string{move, cancel}, incident.Escalated, "did not leave HV1"},
		"a generic error, and it stays pending": {
			[]model.Quirk{model.GenericMoveError, model.ParametersStall}, false, []string{move, cancel}, incident.Escalated, "did not leave HV1",
		},
		"a generic error that is a refusal": {nil, true, []string{move}, incident.Escalated, "the cluster refused it without a reason"},
	} {
		w := starvedHarness(t, tt.quirks...)
		if tt.refuse {
			w.refuse = map[remedy.Method]remedy.Result{remedy.MoveGroup: {Sent: true, Unknown: true, Generic: true}}
		}
		i := w.relieve(20)
		if diff := cmp.Diff(tt.want, plain(w)); diff != "" || i.Phase != tt.phase || !strings.Contains(i.Summary, tt.says) {
			t.Errorf("%s: commands (-want +got):\n%s%s, %q; want %s with %q", name, diff, i.Phase, i.Summary, tt.phase, tt.says)
		}
		if record, _ := json.Marshal([]any{i.Timeline, i.Attempts}); strings.Contains(string(record), "lost") {
			t.Errorf("%s: the record says that an answer was lost: %s", name, record)
		}
	}
}

// TestAClusterThatSavesInsteadOfMigrating gets no further live migration without an approval, also after a restart of the receiver.
func TestAClusterThatSavesInsteadOfMigrating(t *testing.T) {
	t.Parallel()
	w := starvedHarness(t, model.ParametersIgnored)
	i := w.relieve(20)
	noticed := slices.ContainsFunc(i.Timeline, func(e incident.Entry) bool { return e.Event == "not live" })
	if !noticed || i.Phase != incident.Healed {
		t.Fatalf("noticed %t, %s: %s", noticed, i.Phase, i.Summary)
	}
	w.crash(time.Second)
	w.warm()
	w.fire("SQL04", evidence.Resource)
	w.advance(5 * time.Minute)
	next := w.only("SQL04", evidence.Resource)
	if v := verdict(next, "G11"); next.Phase != incident.Proposed || v.Reason != "not_live" || len(w.commands) != 1 {
		t.Fatalf("%v, %s: %s; want the second migration proposed", w.methods(), next.Phase, next.Summary)
	}
	w.Model.Spec.Quirks = nil // after an update of Windows
	w.approve(next.ID, "ada", next.Offer.Plan)
	w.advance(3 * time.Minute)
	if w.vms["SQL04"].Owner == "HV1" || w.state.Clusters[clusterName].NotLive {
		t.Errorf("%v: %s; want it moved, and live migrations trusted again", w.methods(), incidentOf(w, next.ID).Summary)
	}
}

// TestADeadGuestThatSpins is not waited for without an end.
func TestADeadGuestThatSpins(t *testing.T) {
	t.Parallel()
	w := newHarness(t, actPolicy)
	w.Model.Spec.Quirks, w.counted = []model.Quirk{model.DeadGuestSpins}, true
	w.Config.Receiver.Approvers = []*config.Approver{{Name: "ada"}}
	w.warm()
	w.hangGuest("SQL01")
	w.fire("SQL01", evidence.Guest)
	w.advance(290 * time.Second)
	if i := w.only("SQL01", evidence.Guest); i.Phase != incident.Waiting || verdict(i, "G8").Reason != "busy" {
		t.Errorf("before five minutes: %s: %s", i.Phase, i.Summary)
	}
	w.advance(time.Minute)
	i := w.only("SQL01", evidence.Guest)
	if i.Phase != incident.Proposed || i.Offer == nil || verdict(i, "G8").Reason != "spinning" || len(w.commands) > 0 {
		t.Fatalf("%v, %s: %s; want the reset proposed", w.methods(), i.Phase, i.Summary)
	}
	w.approve(i.ID, "ada", i.Offer.Plan)
	w.advance(3 * time.Minute)
	if len(w.commands) == 0 || w.commands[0].Method != remedy.ResetSystem || !w.vms["SQL01"].serves() {
		t.Errorf("after the approval: %v: %s", w.methods(), incidentOf(w, i.ID).Summary)
	}
}

// TestMovesOnASlowWindows end as on a quick one, also if the cluster answers with a generic error and fails a query.
func TestMovesOnASlowWindows(t *testing.T) {
	t.Parallel()
	for _, fails := range []bool{false, true} {
		w := starvedHarness(t, model.GenericMoveError, model.QueryFailsAfterMove)
		w.takes(3*time.Second, 3*time.Second)
		m := w.vms["SQL01"]
		m.NextMove = model.Moves{Takes: 20 * time.Second, Fails: fails}
		if i := w.relieve(20); len(w.commands) != 1 || i.Latches != fails || (i.Phase == incident.Healed) == fails {
			t.Errorf("the move fails %t: %v, %s, latches %t: %s", fails, w.methods(), i.Phase, i.Latches, i.Summary)
		}
	}
}

// TestAStarvedGuestIsSeenWhateverTheLoadIsAShareOf has a guest that lacks only processor time.
func TestAStarvedGuestIsSeenWhateverTheLoadIsAShareOf(t *testing.T) {
	t.Parallel()
	for _, quirks := range [][]model.Quirk{nil, {model.LoadOfHost}} {
		w := newHarness(t, actPolicy+"      rungs: {live_migrate: act}\n")
		w.Model.Spec.Quirks = quirks
		w.edit = func(_ evidence.Query, r *evidence.Snapshot) { r.Host.Value.MemoryAvailable = nil }
		w.warm()
		w.inject(model.Request{Fault: model.GuestStarved, VM: "SQL01"})
		w.advance(10 * time.Second)
		w.fire("SQL01", evidence.Resource)
		w.advance(3 * time.Minute)
		if i := w.only("SQL01", evidence.Resource); verdict(i, "G8").Reason != "guest_starved" {
			t.Errorf("%v: %s: %s", quirks, i.Phase, i.Summary)
		}
	}
}
