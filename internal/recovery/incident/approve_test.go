package incident_test

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

const proposePolicy = "      mode: propose\n"

// approvable is a world with a proposed restart of a stopped service, and with two approvers.
func approvable(t *testing.T) (*harness, incident.Incident) {
	t.Helper()
	w := newHarness(t, proposePolicy)
	w.Config.Receiver.Approvers = []*config.Approver{{Name: "ada"}, {Name: "bob"}}
	w.warm()
	w.kill("SQL01")
	w.fire("SQL01", evidence.Service)
	w.advance(10 * time.Second)
	i := w.only("SQL01", evidence.Service)
	if i.Phase != incident.Proposed || i.Offer == nil {
		t.Fatalf("phase = %s, offer %v; want proposed with one: %s", i.Phase, i.Offer, i.Summary)
	}
	if len(w.commands) != 0 {
		t.Fatalf("commands before anybody approved: %v", w.methods())
	}
	return w, i
}

// approve sends one request and returns its result.
func (h *harness) approve(id, by, plan string) incident.Approval {
	h.t.Helper()
	h.step(incident.Approved{At: incident.At(h.now), ID: "r" + h.now.String(), Incident: id, Plan: plan, By: by})
	all := incidentOf(h, id).Approvals
	if len(all) == 0 {
		h.t.Fatal("the request left no trace")
	}
	return all[len(all)-1]
}

// after lets time pass, and expects the number of commands since the start, and the incident's phase.
func (h *harness) after(d time.Duration, id string, commands int, phase incident.Phase) incident.Incident {
	h.t.Helper()
	h.advance(d)
	i := incidentOf(h, id)
	if len(h.commands) != commands || i.Phase != phase {
		h.t.Fatalf("%s after %v, want %s after %d commands: %s", i.Phase, h.methods(), phase, commands, i.Summary)
	}
	return i
}

// sent lets an approved plan be carried out, and expects the number of commands since the start.
func (h *harness) sent(commands int) {
	h.t.Helper()
	if h.advance(10 * time.Second); len(h.commands) != commands {
		h.t.Errorf("commands = %v, want the %d that were approved", h.methods(), commands)
	}
}

func TestRepeatedRequestsDoNotPushAnApprovalOut(t *testing.T) {
	t.Parallel()
	w, i := approvable(t)
	for range 40 {
		w.approve(i.ID, "ada", i.Offer.Plan)
	}
	w.sent(1)
	if approvals := incidentOf(w, i.ID).Approvals; approvals[0].Refused != "" || len(approvals) > 16 {
		t.Errorf("%d requests are kept, and the first is %+v; want the approval and at most 15 others", len(approvals), approvals[0])
	}
}

func TestAnApprovedPlanIsCarriedOutOnce(t *testing.T) {
	t.Parallel()
	w, i := approvable(t)
	if want := "G22 mode_propose"; len(i.Offer.Wanted) != 1 || i.Offer.Wanted[0] != want {
		t.Errorf("wanted by %v, want %s", i.Offer.Wanted, want)
	}
	if d := i.Offer.Expires.Sub(i.Offer.Made); d != 10*time.Minute {
		t.Errorf("the offer stands for %s, want 10m", d)
	}
	plan := i.Offer.Plan
	if a := w.approve(i.ID, "ada", plan); a.Refused != "" || a.By != "ada" {
		t.Fatalf("approval = %+v, want it taken", a)
	}
	if got := incidentOf(w, i.ID); got.Phase != incident.Confirming || len(got.Commands) != 0 {
		t.Errorf("phase = %s with %d commands, want confirming with none: a new reading comes first", got.Phase, len(got.Commands))
	}
	w.advance(5 * time.Second)
	if diff := cmp.Diff([]string{"Win32_Service.StartService MSSQLSERVER"}, w.methods()); diff != "" {
		t.Fatalf("commands (-want +got):\n%s", diff)
	}
	i = incidentOf(w, i.ID)
	if i.Commands[0].By != "ada" || i.Approvals[0].Used.IsZero() || !strings.Contains(i.Approvals[0].Plan, plan) {
		t.Errorf("action by %q, approval %+v; want ada's, used", i.Commands[0].By, i.Approvals[0])
	}
	if a := w.approve(i.ID, "ada", plan); a.Refused != "used" {
		t.Errorf("the same approval once more: %+v, want it refused as used", a)
	}
	w.after(3*time.Minute, i.ID, 1, incident.Healed)
}

func TestApprovalsThatAreRefused(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	for name, tt := range map[string]struct {
		before   func(*harness, incident.Incident)
		by, plan string // plan: empty for the proposed one
		want     string
	}{
		"not an approver":     {by: "mallory", want: "not_an_approver"},
		"an approver no more": {before: func(h *harness, _ incident.Incident) { h.Config.Receiver.Approvers = h.Config.Receiver.Approvers[1:] }, by: "ada", want: "not_an_approver"},
		"another plan":        {by: "ada", plan: strings.Repeat("0", 64), want: "other_plan"},
		"part of the plan":    {by: "ada", plan: "a", want: "other_plan"},
		"late":                {before: func(h *harness, _ incident.Incident) { h.advance(11 * time.Minute) }, by: "ada", want: "late"},
		"twice":               {before: func(h *harness, i incident.Incident) { h.approve(i.ID, "bob", i.Offer.Plan) }, by: "ada", want: "twice"},
		"after it is over": {before: func(h *harness, i incident.Incident) {
			h.serve("SQL01")
			h.alert("SQL01", false)
			h.advance(4 * time.Minute)
		}, by: "ada", want: "nothing_offered"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w, i := approvable(t)
			if tt.plan == "" {
				tt.plan = i.Offer.Plan
			}
			if tt.before != nil {
				tt.before(w, i)
			}
			a := w.approve(i.ID, tt.by, tt.plan)
			if a.Refused != tt.want || a.Why == "" {
				t.Fatalf("approval = %+v, want refused %q with words", a, tt.want)
			}
			if tt.want == "twice" {
				return // bob's approval stays valid
			}
			w.advance(2 * time.Minute)
			if len(w.commands) != 0 {
				t.Errorf("commands after a refused approval: %v", w.methods())
			}
		})
	}
}

// After a late approval the receiver reads again and proposes a new plan, which can be approved.
func TestALateApprovalBringsANewOffer(t *testing.T) {
	t.Parallel()
	w, i := approvable(t)
	w.advance(11 * time.Minute)
	w.approve(i.ID, "ada", i.Offer.Plan)
	again := w.after(5*time.Second, i.ID, 0, incident.Proposed)
	if again.Offer == nil || !again.Offer.Made.After(i.Offer.Expires) {
		t.Fatalf("offer %+v, want a new one", again.Offer)
	}
	w.approve(i.ID, "ada", again.Offer.Plan)
	w.sent(1)
}

// Only the approved plan may be sent. If the agent has crashed meanwhile, the plan is a different one.
func TestAChangedPlanMakesTheApprovalVoid(t *testing.T) {
	t.Parallel()
	w, i := approvable(t)
	w.vms["SQL01"].agent.State = wmi.ServiceStopped
	w.approve(i.ID, "ada", i.Offer.Plan)
	now := w.after(5*time.Second, i.ID, 0, incident.Proposed)
	if a := now.Approvals[0]; a.Void != "plan_changed" || a.Why == "" {
		t.Errorf("approval = %+v, want void for a changed plan, with words", a)
	}
	if now.Offer == nil || now.Offer.Plan == i.Offer.Plan || len(now.Offer.Commands) != 2 {
		t.Fatalf("offer = %+v, want the new plan of two commands", now.Offer)
	}
	w.approve(i.ID, "ada", now.Offer.Plan)
	w.sent(2)
}

// An approval waits for the other guards, but not for ever.
func TestAnApprovalEndsWhileAnotherGuardHolds(t *testing.T) {
	t.Parallel()
	w, i := approvable(t)
	w.silence(true)
	w.approve(i.ID, "ada", i.Offer.Plan)
	w.after(11*time.Minute, i.ID, 0, incident.Waiting) // for the alert
	w.silence(false)
	got := w.after(10*time.Second, i.ID, 0, incident.Proposed)
	if got.Approvals[0].Void != "approval_expired" {
		t.Fatalf("approval %+v, want it expired", got.Approvals[0])
	}
	if got.Offer.Plan == i.Offer.Plan {
		t.Error("the same hash is offered again: a request that was recorded could be sent once more")
	}
	w.approve(i.ID, "bob", got.Offer.Plan)
	w.sent(1)
}

// A plan that was abandoned before anything was sent has used its approval up.
func TestAnApprovalIsUsedUpByAPlanThatNeverBegan(t *testing.T) {
	t.Parallel()
	w, i := approvable(t)
	w.approve(i.ID, "ada", i.Offer.Plan)
	for n := 0; n < 400 && incidentOf(w, i.ID).Phase != incident.Acting; n++ {
		w.advance(5 * time.Millisecond)
	}
	w.after(0, i.ID, 0, incident.Acting)
	w.crash(5 * time.Second)
	got := w.after(75*time.Second, i.ID, 0, incident.Proposed)
	if got.Offer == nil {
		t.Fatal("nothing is offered anew")
	}
	if a := w.approve(i.ID, "ada", i.Offer.Plan); a.Refused != "used" {
		t.Errorf("the recorded request once more: %+v, want it refused as used", a)
	}
	w.approve(i.ID, "ada", got.Offer.Plan)
	w.sent(1)
}

// An approval is in the ledger: after a restart and its hold-off the receiver continues with it.
func TestAnApprovalSurvivesACrash(t *testing.T) {
	t.Parallel()
	w, i := approvable(t)
	w.approve(i.ID, "ada", i.Offer.Plan)
	w.crash(2 * time.Second)
	w.warm()
	w.sent(1)
	if got := incidentOf(w, i.ID); got.Commands[0].By != "ada" {
		t.Errorf("it is approved by %q, want ada", got.Commands[0].By)
	}
}

// If the approver was removed before the command is sent, the approval is void.
func TestAnApproverWhoIsTakenOffTheListHasApprovedNothing(t *testing.T) {
	t.Parallel()
	w, i := approvable(t)
	w.approve(i.ID, "ada", i.Offer.Plan)
	w.Config.Receiver.Approvers = w.Config.Receiver.Approvers[1:]
	if got := w.after(time.Minute, i.ID, 0, incident.Proposed); got.Approvals[0].Void != "not_an_approver" {
		t.Errorf("approvals %+v, want it void", got.Approvals)
	}
}

// The approval is checked again right before the first command, also in mode act: the plan may have waited until the approval
// expired.
func TestAnApprovalEndsWhileItsPlanWaits(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	for name, end := range map[string]func(*harness){
		"its time":     func(h *harness) { h.advance(20 * time.Second) },
		"its approver": func(h *harness) { h.Config.Receiver.Approvers = h.Config.Receiver.Approvers[1:] },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newHarness(t, actPolicy)
			w.Config.Receiver.Approvers = []*config.Approver{{Name: "ada"}, {Name: "bob"}}
			w.vms["SQL01"].sql.Open = w.now.Add(-time.Hour)
			w.warm()
			w.stall("SQL01")
			w.fire("SQL01", evidence.Hang)
			w.advance(time.Minute)
			i := w.only("SQL01", evidence.Hang)
			if i.Offer == nil || i.Offer.Wanted[0] != "G36 long" {
				t.Fatalf("%s: %s; want it offered for what would have to be undone", i.Phase, i.Summary)
			}
			w.silence(true)
			w.approve(i.ID, "ada", i.Offer.Plan)
			w.advance(10*time.Minute - 15*time.Second)
			w.silence(false)
			for n := 0; n < 2000 && incidentOf(w, i.ID).Phase != incident.Acting; n++ {
				w.advance(5 * time.Millisecond)
			}
			w.after(0, i.ID, 0, incident.Acting)
			w.vms["SQL01"].GroupState = wmi.GroupPending // for a moment
			end(w)
			w.vms["SQL01"].GroupState = wmi.GroupOnline
			if got := w.after(30*time.Second, i.ID, 0, incident.Proposed); got.Offer == nil || got.Offer.Plan == i.Offer.Plan {
				t.Errorf("offer %+v, want a new one", got.Offer)
			}
		})
	}
}

// TestAnApprovedPlanWaitsForASlowCluster and is decided again on fresh readings. That does not use the approval up.
func TestAnApprovedPlanWaitsForASlowCluster(t *testing.T) {
	t.Parallel()
	w, i := approvable(t)
	w.approve(i.ID, "ada", i.Offer.Plan)
	w.slow = 16 * time.Second
	w.change(30*time.Second, func() { w.slow = 0 })
	i = w.after(3*time.Minute, i.ID, 1, incident.Healed)
	if first, last := i.Commands[0], i.Commands[len(i.Commands)-1]; !first.Outdated || last.By != "ada" {
		t.Errorf("commands %+v; want an outdated plan, and then one with the same approval", i.Commands)
	}
}

// TestAnApprovalFindsTheFaultConfirmed: the readings go on while a plan waits, so that the confirmation does not begin again.
func TestAnApprovalFindsTheFaultConfirmed(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	for fault, begin := range map[evidence.Fault]func(*harness, string){
		evidence.Service: (*harness).kill, evidence.Hang: (*harness).stall, evidence.Guest: (*harness).hangGuest,
	} {
		for _, wait := range []time.Duration{3 * time.Minute, 200 * time.Second, 9 * time.Minute} {
			w := newHarness(t, proposePolicy)
			w.counted = true
			w.Config.Receiver.Approvers = []*config.Approver{{Name: "ada"}}
			w.warm()
			begin(w, "SQL01")
			w.fire("SQL01", fault)
			w.advance(wait)
			i := w.only("SQL01", fault)
			if i.Offer == nil {
				t.Fatalf("%s after %s: %s; want a plan", fault, wait, i.Summary)
			}
			w.approve(i.ID, "ada", i.Offer.Plan)
			if w.advance(20 * time.Second); len(w.commands) == 0 {
				t.Errorf("%s, approved after %s: no command within 20 s: %s", fault, wait, incidentOf(w, i.ID).Summary)
			}
		}
	}
}
