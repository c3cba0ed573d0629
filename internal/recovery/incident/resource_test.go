package incident_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// TestAStarvedMachine, from its alert to its end: its SQL Server works all the time, so that only a live migration is
// allowed.
func TestAStarvedMachine(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	named := actPolicy + "      rungs: {live_migrate: act}\n"
	move := []string{string(remedy.MoveGroup) + " live_migration to HV2"}
	for name, tt := range map[string]struct {
		policy string
		while  func(*harness)
		want   []string
		phase  incident.Phase
		says   string
	}{
		"its host":                          {named, nil, move, incident.Healed, "Recovered by Hypervigil: live_migrate"},
		"the policy does not name the rung": {actPolicy, nil, nil, incident.Proposed, "G22"},
		"only observed":                     {"      mode: observe\n", nil, nil, incident.Reported, "does not allow live_migrate"},
		"no recovery action":                {"      mode: act\n      ladders: {resource: []}\n", nil, nil, incident.Reported, "no recovery action"},
		"no node is better":                 {named, func(h *harness) { h.starve("HV2"); h.starve("HV3") }, nil, incident.Refused, "would be at"},
		"no node tells":                     {named, func(h *harness) { h.edit = hideLoad("HV2", "HV3") }, nil, incident.Waiting, "no node is known to have room"},
		"its host does not tell": {named, func(h *harness) {
			h.inject(model.Request{Fault: model.GuestStarved, VM: "SQL01"})
			h.edit = hideLoad("HV1")
		}, nil, incident.Refused, "the load of host HV1"},
		"the machine alone": {named, func(h *harness) { h.Model.Heal("f1"); h.inject(model.Request{Fault: model.GuestStarved, VM: "SQL01"}) }, nil, incident.Proposed, "a live migration would not help"},
		"it is over soon": {named, func(h *harness) {
			h.change(45*time.Second, func() { h.Model.Heal("f1"); h.alert("SQL01", false) })
		}, nil, incident.Healed, "Nothing shows who repaired it"},
		"the other node is busy, too": {named, func(h *harness) {
			h.vms["SQL01"].arrives = func() { h.starve("HV2") }
		}, move, incident.Escalated, "processors of host HV2 are at 98 %"},
		"the migration is not accepted": {named, func(h *harness) {
			h.vms["SQL01"].NextMove.Fails = true
		}, move, incident.Escalated, "did not leave HV1"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newHarness(t, tt.policy)
			w.warm()
			w.starve("HV1")
			if tt.while != nil {
				tt.while(w)
			}
			w.advance(10 * time.Second)
			w.fire("SQL01", evidence.Resource)
			for range 100 {
				w.advance(10 * time.Second)
				if m := w.vms["SQL01"]; len(w.commands) > 0 {
					w.alert("SQL01", w.Model.UsedUp(m.Owner))
				}
			}
			i := w.only("SQL01", evidence.Resource)
			var got []string
			for _, c := range w.commands {
				got = append(got, string(c.Method)+" "+string(c.How)+" to "+c.To)
			}
			if diff := cmp.Diff(tt.want, got); diff != "" || i.Phase != tt.phase || !strings.Contains(i.Summary, tt.says) {
				t.Errorf("commands (-want +got):\n%s%s, %q; want %s with %q", diff, i.Phase, i.Summary, tt.phase, tt.says)
			}
			if i.Phase == incident.Refused && strings.Contains(tt.says, "would be") && len(i.Destinations) != 3 {
				t.Errorf("destinations = %v, want a word on each node", i.Destinations)
			}
		})
	}
}

// TestAStarvedGuestIsOfferedToNobody: no action would help, so there is no plan to approve.
func TestAStarvedGuestIsOfferedToNobody(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	w.inject(model.Request{Fault: model.GuestStarved, VM: "SQL01"})
	w.advance(10 * time.Second)
	w.fire("SQL01", evidence.Resource)
	w.advance(3 * time.Minute)
	if i := w.only("SQL01", evidence.Resource); i.Phase != incident.Proposed || i.Offer != nil || len(i.Plan) > 0 {
		t.Errorf("%s, offer %+v, plan %v; want it proposed without either", i.Phase, i.Offer, i.Plan)
	}
}

// TestTheBalancerIsLetToActFirst: the cluster has half an hour, and the incident ends if its balancer helps.
func TestTheBalancerIsLetToActFirst(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	for _, acts := range []bool{true, false} {
		w := newHarness(t, actPolicy+"      rungs: {live_migrate: act}\n")
		w.starve("HV1")
		w.Model.Spec.Era.Balancing = 30 * time.Minute // but nothing comes of it
		w.warm()
		w.advance(10 * time.Second)
		w.fire("SQL01", evidence.Resource)
		w.advance(25 * time.Minute)
		i := w.only("SQL01", evidence.Resource)
		if v := decisive(i); len(w.commands) > 0 || i.Phase != incident.Waiting || v.Guard != "G11" || v.Reason != "load_balancing" {
			t.Fatalf("after 25 min: %s after %v: %s", i.Phase, w.methods(), i.Summary)
		}
		if acts {
			w.vms["SQL01"].Owner = "HV3"
			w.alert("SQL01", false)
		}
		w.advance(11 * time.Minute)
		if i := w.only("SQL01", evidence.Resource); acts && (i.HealedBy != incident.ByCluster || len(w.commands) > 0) || !acts && len(w.commands) != 1 {
			t.Errorf("the cluster acts %t: %s by %q after %v: %s", acts, i.Phase, i.HealedBy, w.methods(), i.Summary)
		}
	}
}

func decisive(i incident.Incident) guard.Verdict {
	v, _ := guard.Decide(i.Verdicts)
	return v
}

// TestAMoveThatComesTooLate: the cluster moves the VM between the final check and the command (G9). If it moved to the same
// node, the command has no effect. From a third node the VM moves on to ours; that shows in its owners and is reported, and
// nothing follows.
func TestAMoveThatComesTooLate(t *testing.T) {
	t.Parallel()
	for to, moves := range map[string]int{"HV2": 0, "HV3": 1} {
		w := newHarness(t, actPolicy+"      rungs: {live_migrate: act}\n")
		w.warm()
		m := w.vms["SQL01"]
		w.starve("HV1")
		m.before = func(remedy.Command) { m.Owner = to }
		m.NextMove.Takes = 25 * time.Second // time for a sample of the owners
		w.fire("SQL01", evidence.Resource)
		for range 30 {
			w.advance(10 * time.Second)
			if len(w.commands) > 0 {
				w.alert("SQL01", false)
			}
		}
		i := w.only("SQL01", evidence.Resource)
		raced := slices.ContainsFunc(i.Timeline, func(e incident.Entry) bool { return e.Event == "raced" })
		if len(w.commands) != 1 || len(m.Counts.Moved) != moves || m.Owner != "HV2" || raced != (moves > 0) {
			t.Errorf("by way of %s: %d commands, %d moves of ours, on %s in the end, told of the race %t\n%s: %s", to, len(w.commands), len(m.Counts.Moved), m.Owner, raced, i.Phase, i.Summary)
		}
	}
}

// TestAnOverloadOutlivesARestartByHand: the restart ends the alert for a moment and closes its incident. The next alert, which began before SQL
// Server was healthy again, is about the same overload and must not be taken for an old one.
func TestAnOverloadOutlivesARestartByHand(t *testing.T) {
	t.Parallel()
	w := handHarness(t, actPolicy)
	w.starve("HV1")
	w.fire("SQL01", evidence.Resource)
	old := w.only("SQL01", evidence.Resource)
	if _, why := w.request("ada", remedy.RestartService, ""); why != "" {
		t.Fatal(why)
	}
	w.advance(time.Second)
	began := w.now
	w.advance(time.Second)
	w.notify("SQL01", evidence.Resource, "MSSQLSERVER", false, old.Alert.StartsAt)
	w.advance(5 * time.Minute)
	if old = incidentOf(w, old.ID); !old.Closed() || !old.HealthyAt.After(began) {
		t.Fatalf("%s, healthy at %s: %s; want it closed, after the next alert began at %s", old.Phase, old.HealthyAt, old.Summary, began)
	}
	w.notify("SQL01", evidence.Resource, "MSSQLSERVER", true, old.Alert.StartsAt)
	w.only("SQL01", evidence.Resource) // a late copy of the same alert opens nothing
	w.notify("SQL01", evidence.Resource, "MSSQLSERVER", true, began)
	if n := len(slices.Collect(w.state.Incidents.Open())); n != 1 {
		t.Errorf("%d incidents are open, want one for the overload that continues", n)
	}
}
