package guard

import (
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
)

// ApprovalFor is how long an approval is valid, and how long an offered plan can be approved (G23).
const ApprovalFor = 10 * time.Minute

// reasonObserved is G23's reason if the mode allows no commands, so that an approval would have no effect.
const reasonObserved = "mode_observe"

// reasonNoPlan is G23's reason if there is no plan to approve.
const reasonNoPlan = "no_plan"

// Approval is an operator's permission to carry out one plan once. The zero Approval is none.
type Approval struct {
	By      string    `json:"by"`
	Plan    string    `json:"plan"` // the hash of the approved plan
	At      time.Time `json:"at"`
	Expires time.Time `json:"expires,omitzero"`
	Used    time.Time `json:"used,omitzero"` // when the plan was started
	// For lists the guards that asked for the approval, each with its reason. A guard that objects later is not covered.
	For []string `json:"for,omitempty"`
}

// approvalID and modeID are the two guards that are consulted last (Decide).
const (
	approvalID = "G23"
	modeID     = "G22"
)

func approvalGuard() Guard {
	return Guard{
		ID: approvalID, Name: "approval", Check: approval, OfFault: true, Late: true, Again: true, ByHand: operatorDecides,
		Hint:  "approve the plan, or run the proposed commands yourself",
		Means: map[string]Meaning{"": Unapproved, reasonObserved: Unapproved | NotApprovable, reasonNoPlan: Unapproved | NotApprovable},
	}
}

// approval is G23. What other guards propose starts only if an operator has approved exactly this plan, recently, and only
// once. It is asked after them because it judges what they proposed.
func approval(in *Input) Verdict {
	var toApprove []string
	for _, v := range in.Proposed {
		if !in.approvedByPolicy(v) {
			toApprove = append(toApprove, v.Asks()...)
		}
	}
	if len(toApprove) == 0 && in.Rejected == "" {
		if len(in.Proposed) > 0 {
			return pass("the policy waives the approval, because it has the mode act and lists %s in its rungs", in.Rung)
		}
		return pass("no approval is needed")
	}
	why := in.whyApproval()
	plan := ""
	if in.Plan != nil {
		plan = in.Plan()
	}
	given := in.Approval
	notCovered := func(reason string) bool { return !slices.Contains(given.For, reason) }
	switch {
	case in.Mode() == config.Observe:
		return propose(reasonObserved, "an approval would have no effect, because mode observe allows no commands").
			withHint("run the proposed commands yourself")
	case slices.ContainsFunc(in.Proposed, Verdict.noActionHelps):
		return propose(reasonNoPlan, "no action of Hypervigil would help").withHint("give the VM more resources")
	case plan == "":
		return propose(reasonNoPlan, "Hypervigil has no complete plan that you could approve").
			withHint("run the proposed commands yourself")
	case given.At.IsZero():
		return propose("approval_needed", "plan %s needs your approval, because %s", ShortPlan(plan), why).WithHint(in.approve(plan))
	case !given.Used.IsZero():
		return propose("approval_used", "plan %s needs a new approval, because the one by %s was used at %s",
			ShortPlan(plan), given.By, in.clock(given.Used)).
			WithHint(in.approve(plan))
	case given.Plan != plan:
		return propose("plan_changed", "plan %s needs your approval, because %s approved an older plan (%s)",
			ShortPlan(plan), given.By, ShortPlan(given.Plan)).
			WithHint(in.approve(plan).after("review the new plan; then "))
	case slices.ContainsFunc(toApprove, notCovered):
		return propose("plan_changed", "the approval by %s does not cover every reason for plan %s: %s", given.By, ShortPlan(plan), why).
			WithHint(in.approve(plan).after("review the reasons; then "))
	case !in.Now.Before(given.Expires):
		return propose("approval_expired", "plan %s needs a new approval, because the one by %s expired at %s",
			ShortPlan(plan), given.By, in.clock(given.Expires)).
			WithHint(in.approve(plan).after("review the plan; then "))
	case !slices.Contains(in.Approvers, given.By):
		return propose("not_an_approver", "plan %s needs a new approval, because %s is not in receiver.approvers", ShortPlan(plan), given.By).
			withHint("ask one of receiver.approvers to approve the plan")
	}
	return pass("%s approved plan %s at %s", given.By, ShortPlan(plan), in.clock(given.At))
}

// whyApproval says why an approval is needed.
func (in *Input) whyApproval() string {
	var why []string
	for _, v := range in.Proposed {
		if !in.approvedByPolicy(v) {
			why = append(why, v.Detail)
		}
	}
	if len(why) == 0 { // no guard asks for an approval, so the only cause left is a rejection
		return in.Rejected + " rejected an earlier plan"
	}
	return strings.Join(why, "; ")
}

// approve is the hint to approve a plan.
func (in *Input) approve(plan string) Hint {
	command := display.Program + " approve " + display.Shell(in.Incident) + " --plan " + display.Shell(ShortPlan(plan))
	return Hint{Text: "run:", Command: command + " --token-file FILE"}
}

// ShortPlan is the beginning of a plan's hash, which is enough for hypervigilctl approve.
func ShortPlan(hash string) string { return hash[:min(len(hash), 12)] }

// approvedByPolicy reports whether the policy has approved a verdict permanently.
func (in *Input) approvedByPolicy(v Verdict) bool {
	acceptableRisk := v.Guard == "G32" || v.Guard == "G36" // an update in the guest, or a long rollback
	return acceptableRisk && in.Policy.Waives(string(in.Rung))
}
