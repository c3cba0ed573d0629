package incident

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// keepApprovals is how many requests an incident keeps, accepted and rejected ones.
const keepApprovals = 16

// Offer is the complete plan of a proposed incident, which an operator can approve (G23).
type Offer struct {
	Plan     string           `json:"plan"` // the hash that an approval must name
	Rung     remedy.Rung      `json:"rung"`
	Owner    string           `json:"owner"`
	Commands []remedy.Command `json:"commands"`
	Wanted   []string         `json:"wanted"` // the guards that ask for the approval, each with its reason
	Made     time.Time        `json:"made"`
	Expires  time.Time        `json:"expires"` // a later approval is rejected, and a new plan is made
}

// Approval is an operator's request to carry out an offer, and its result.
type Approval struct {
	guard.Approval
	ID string `json:"id"` // the request's, by which its sender finds the result
	// Refused is why it was rejected, and Void why it expired unused. Each is one of a fixed set of words, which Why explains.
	Refused string `json:"refused,omitempty"`
	Void    string `json:"void,omitempty"`
	Why     string `json:"why,omitempty"`
}

// Approved is an operator's approval of the plan with this hash. The sender of the event has verified the identity; whether
// that operator may approve is decided here.
type Approved struct {
	At
	ID       string // of the request
	Incident string
	Plan     string
	By       string
}

// planHash is the SHA-256 of a plan's canonical form, JSON with fixed fields. It includes the number of the offer, so that a
// used approval cannot be used for the same commands again.
func planHash(i *Incident, rung remedy.Rung, owner string, commands []remedy.Command) string {
	canonical := struct {
		Incident string           `json:"incident"`
		Offer    int              `json:"offer"`
		Subject  evidence.Subject `json:"subject"`
		Rung     remedy.Rung      `json:"rung"`
		Owner    string           `json:"owner"`
		Commands []remedy.Command `json:"commands"`
	}{Incident: i.ID, Offer: i.Offers, Subject: i.Subject, Rung: rung, Owner: owner, Commands: slices.Clone(commands)}
	for n := range canonical.Commands {
		canonical.Commands[n].Created = canonical.Commands[n].Created.UTC()
		canonical.Commands[n].Within = 0 // it follows the VM's memory, which may be dynamic
	}
	b, err := json.Marshal(canonical)
	if err != nil {
		panic("plan cannot be marshalled: " + err.Error()) // one of our own types: a bug
	}
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:])
}

// hashOfDraft is the hash of a draft; empty if its commands cannot be planned.
func (st *stepper) hashOfDraft(i *Incident, in *guard.Input, plan *draft) string {
	commands, err := plan.commands()
	if err != nil {
		return ""
	}
	return planHash(i, in.Rung, st.owner(i), commands)
}

// offer makes the plan available for approval, if there is one.
func (st *stepper) offer(i *Incident, in *guard.Input, plan *draft) {
	if guard.Any(i.Verdicts, guard.NotApprovable) {
		return
	}
	commands, err := plan.commands()
	if err != nil {
		return
	}
	offer := &Offer{Rung: in.Rung, Owner: st.owner(i), Commands: commands, Made: st.now, Expires: st.now.Add(guard.ApprovalFor)}
	offer.Plan = planHash(i, offer.Rung, offer.Owner, commands)
	for _, v := range i.proposed() {
		offer.Wanted = append(offer.Wanted, v.Asks()...)
	}
	i.Offer = offer
	until := display.Clock(offer.Expires, st.now)
	st.timeline(i, "offered", fmt.Sprintf("%s, which can be approved until %s", guard.ShortPlan(offer.Plan), until))
}

// proposed are the verdicts that need an approval, without that of the approval itself.
func (i *Incident) proposed() []guard.Verdict {
	return slices.DeleteFunc(guard.Without(i.Verdicts, guard.Unapproved), func(v guard.Verdict) bool { return v.Outcome != guard.Propose })
}

// approval is the newest accepted approval that is not void; nil if there is none.
func (i *Incident) approval() *Approval {
	for n := len(i.Approvals) - 1; n >= 0; n-- {
		if a := &i.Approvals[n]; a.Refused == "" && a.Void == "" {
			return a
		}
	}
	return nil
}

// ApprovedBy is the operator who has approved the next action, while Hypervigil repeats the safety checks before it. Otherwise it is empty.
func (i *Incident) ApprovedBy() string {
	a := i.approval()
	if a == nil || !a.Used.IsZero() {
		return ""
	}
	if i.Phase != Confirming && i.Phase != Waiting {
		return ""
	}
	// There is no clock here, so the newest snapshot stands for the present.
	n := len(i.Snapshots)
	expired := n > 0 && !i.Snapshots[n-1].Started.Before(a.Expires)
	if expired {
		return ""
	}
	return a.By
}

// approved processes an operator's approval. It is rejected unless it is for exactly the present offer. Otherwise every guard is
// asked again, with a new reading. The readings that were made while the plan waited show that the fault has lasted.
func (st *stepper) approved(e Approved) {
	i, ok := st.incident(e.Incident)
	if !ok {
		st.refusal(nil, guard.Verdict{
			Guard: "G23", Outcome: guard.Refuse, Reason: "unknown_incident",
			Detail: fmt.Sprintf("%s approved plan %s of incident %q, which does not exist", e.By, e.Plan, e.Incident),
		})
		return
	}
	request := Approval{ID: e.ID, Approval: guard.Approval{By: e.By, Plan: e.Plan, At: st.now}}
	request.Refused, request.Why = st.unapprovable(i, e)
	i.makeRoomForApproval()
	if request.Refused != "" {
		i.Approvals = append(i.Approvals, request)
		st.timelineWithPlan(i, "approval refused", e.By+" did not approve plan ", e.Plan, ": "+request.Why)
		st.refusal(i, guard.Verdict{Guard: "G23", Outcome: guard.Refuse, Reason: request.Refused, Detail: request.Why})
		if request.Refused == "late" {
			i.readAfresh(st.now)
			st.setPhase(i, Confirming, "The offered plan is too old to be approved. Making a new one")
		}
		return
	}
	i.Rejected = nil
	request.Expires = st.now.Add(guard.ApprovalFor)
	request.For = i.Offer.Wanted
	i.Approvals = append(i.Approvals, request)
	i.readAfresh(st.now)
	st.timelineWithPlan(i, "approved", e.By+" approved plan ", e.Plan, "; it must start before "+display.Clock(request.Expires, st.now))
	st.setPhase(i, Confirming, fmt.Sprintf("Approved by %s. Running the safety checks again", e.By))
}

// makeRoomForApproval deletes the oldest request if the list is full. The accepted approval stays, so that a client that repeats its
// request cannot push it out.
func (i *Incident) makeRoomForApproval() {
	if len(i.Approvals) < keepApprovals {
		return
	}
	oldest := 0
	if i.approval() == &i.Approvals[0] {
		oldest = 1
	}
	i.Approvals = slices.Delete(i.Approvals, oldest, oldest+1)
}

// unapprovable says why a request is rejected: a word and a sentence; both are empty if it is accepted.
func (st *stepper) unapprovable(i *Incident, e Approved) (reason, why string) {
	earlier := i.approval()
	alreadyApproved := earlier != nil && earlier.Plan == e.Plan
	switch {
	case !slices.Contains(st.s.Config.ApproverNames(), e.By):
		return "not_an_approver", fmt.Sprintf("%q is not in receiver.approvers", e.By)
	case alreadyApproved && !earlier.Used.IsZero():
		return "used", "this plan was already approved by " + earlier.By + " and started; an approval can be used only once"
	case alreadyApproved:
		return "twice", "this plan is already approved by " + earlier.By
	case i.Offer == nil || i.Phase != Proposed:
		return "nothing_offered", "there is no plan to approve, because the incident is " + display.State(string(i.Phase))
	case i.Offer.Plan != e.Plan:
		return "other_plan", "the present plan is " + guard.ShortPlan(i.Offer.Plan) + "; review it before you approve it"
	case !st.now.Before(i.Offer.Expires):
		return "late", fmt.Sprintf("the plan could only be approved until %s; review the new plan that is being made",
			display.Clock(i.Offer.Expires, st.now))
	}
	return "", ""
}

// endApproval voids the unused approval if the verdicts say that an approval is still missing: it has expired, or no longer fits the plan.
func (st *stepper) endApproval(i *Incident) {
	v, missing := guard.Find(i.Verdicts, guard.Unapproved)
	if !missing {
		return
	}
	if a := i.approval(); a != nil && a.Used.IsZero() {
		a.Void = v.Reason
		a.Why = v.Detail
		i.Offers++
		st.timeline(i, "approval void", v.Detail)
	}
}

// useApproval uses up an approval if it is for the plan that begins now, and returns who gave it. The result is empty if the approval was
// used before, is for another plan, or has expired. An expired approval becomes void.
func (st *stepper) useApproval(i *Incident, a *Approval, plan string) string {
	if !a.Used.IsZero() || a.Plan != plan {
		return ""
	}
	if !st.now.Before(a.Expires) {
		// The approval has expired, and no safety check needs it any more. The rung begins without it.
		a.Void = "approval_expired"
		a.Why = "it expired at " + display.Clock(a.Expires, st.now)
		return ""
	}
	a.Used = st.now
	i.Offers++
	return a.By
}

// returnApproval undoes useApproval for a plan of which nothing was sent. The approval still expires at the same time.
func (i *Incident) returnApproval(planned time.Time) {
	a := i.approval()
	if a == nil || !a.Used.Equal(planned) {
		return
	}
	a.Used = time.Time{}
	i.Offers--
}

// addRunningRung adds the running rung to the guards' input: the approval under which it began, what needed that approval, and when its
// move ended.
func (i *Incident) addRunningRung(in *guard.Input, record *CommandRecord) {
	in.Proposed = append(in.Proposed, i.proposed()...)
	for _, command := range i.newestPlan() {
		if command.Command.Method == remedy.MoveGroup && command.State == Verified && command.wasSent() {
			in.Moved = command.Ended
		}
	}
	if approval := i.approval(); approval != nil && approval.Used.Equal(record.Planned) {
		in.Approval = approval.Approval
		in.Approval.Used = time.Time{} // this rung has used it, and G23 would reject a used approval
		in.Plan = func() string { return approval.Plan }
	}
}
