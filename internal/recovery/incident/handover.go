package incident

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/ledger/audit"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// Rejected is an operator's rejection of the offered plan with this hash. The sender of the event has verified the identity.
type Rejected struct {
	At
	ID       string // of the request
	Incident string
	Plan     string
	By       string
	Reason   string
}

// TakenOver says that an operator handles an incident instead of Hypervigil. The sender of the event has verified the identity.
type TakenOver struct {
	At
	ID       string // of the request
	Incident string
	By       string
	Reason   string
}

// HandedBack ends a takeover: Hypervigil handles the incident again. The sender of the event has verified the identity.
type HandedBack struct {
	At
	ID       string // of the request
	Incident string
	By       string
}

// Rejection is the newest rejection of a plan. Until the case changes, nothing is offered again, and nothing runs without an
// approval.
type Rejection struct {
	ID     string      `json:"id"` // of the request
	By     string      `json:"by"`
	Reason string      `json:"reason"`
	At     time.Time   `json:"at"`
	Plan   string      `json:"plan"`
	Rung   remedy.Rung `json:"rung"`
	// Cases are the rejected ones, each by fault class, rung and why the plan needed an approval.
	Cases []string `json:"cases"`
}

// Takeover says who handles an incident, and since when. Hypervigil sends nothing more in it.
type Takeover struct {
	ID     string    `json:"id"` // of the request
	By     string    `json:"by"`
	Reason string    `json:"reason"`
	At     time.Time `json:"at"`
}

// caseNow describes the present proposal for Rejection.Cases: the fault class, the rung, and each reason why it needs an approval.
func (i *Incident) caseNow() string {
	rung, _ := i.rung()
	parts := []string{string(i.Fault), string(rung)}
	for _, v := range i.proposed() {
		parts = append(parts, v.Guard+" "+v.Reason)
	}
	return strings.Join(parts, ", ")
}

// rejected processes the rejection of a plan.
func (st *stepper) rejected(e Rejected) {
	i, _ := st.incident(e.Incident)
	if why := st.whyDeclineRejection(i, e); why != "" {
		st.decline(Declined{ID: e.ID, Incident: e.Incident, Why: why}, audit.Entry{Event: "rejection declined", By: e.By})
		return
	}
	if mutantIgnores("rejection") {
		return
	}
	rejection := &Rejection{ID: e.ID, By: e.By, Reason: e.Reason, At: st.now, Plan: e.Plan, Rung: i.Offer.Rung}
	if i.Rejected != nil {
		rejection.Cases = slices.Clip(i.Rejected.Cases)
	}
	rejection.Cases = append(rejection.Cases, i.caseNow())
	i.Rejected = rejection
	i.Intent.Rejected = true
	i.Offers++ // an approval of this plan is void
	st.timelineWithPlan(i, "rejected", "by "+e.By+": plan ", e.Plan, ", "+e.Reason)
	st.setPhase(i, Refused, rejection.summary())
	i.Asked = ""
	st.readLater(i)
}

func (r *Rejection) summary() string {
	return fmt.Sprintf("%s rejected %s at %s: %s. Hypervigil makes no other proposal unless the case changes", r.By, r.Rung,
		display.Clock(r.At, r.At), strings.TrimSuffix(r.Reason, "."))
}

// whyDeclineRejection says why a rejection is declined; empty if it is accepted. i is nil if the incident does not exist.
func (st *stepper) whyDeclineRejection(i *Incident, e Rejected) string {
	switch {
	case i == nil:
		return fmt.Sprintf("incident %q does not exist", e.Incident)
	case !slices.Contains(st.s.Config.ApproverNames(), e.By):
		return fmt.Sprintf("%q is not in receiver.approvers", e.By)
	case i.Rejected != nil && i.Rejected.Plan == e.Plan:
		return fmt.Sprintf("%s has already rejected this plan, at %s", i.Rejected.By, display.Clock(i.Rejected.At, st.now))
	}
	if a := i.approval(); a != nil && a.Plan == e.Plan {
		return fmt.Sprintf("%s approved this plan at %s; take over the incident to stop it", a.By, display.Clock(a.At, st.now))
	}
	switch {
	case i.Offer == nil || i.Phase != Proposed:
		return "there is no plan to reject; the incident is in state " + string(i.Phase)
	case i.Offer.Plan != e.Plan:
		return "the present plan is " + guard.ShortPlan(i.Offer.Plan) + "; review it before you reject it"
	}
	return ""
}

// takenOver gives an incident to an operator.
func (st *stepper) takenOver(e TakenOver) {
	i, ok := st.incident(e.Incident)
	why := ""
	referTo := e.Incident // the incident that a refusal points the operator to
	switch {
	case !ok:
		why = fmt.Sprintf("incident %q does not exist", e.Incident)
	case !slices.Contains(st.s.Config.ApproverNames(), e.By):
		why = fmt.Sprintf("%q is not in receiver.approvers", e.By)
	case i.TakenOver != nil:
		why = fmt.Sprintf("%s has already taken over this incident, at %s", i.TakenOver.By, display.Clock(i.TakenOver.At, st.now))
	case i.Closed():
		why = "the incident is closed"
	default:
		for _, other := range st.openOf(i.VM, i.targetUsedBy) {
			started := other.Attempts[len(other.Attempts)-1].Rung
			why = fmt.Sprintf("another incident of this VM has started %s; take over that one", started)
			referTo = other.ID
		}
	}
	if why != "" {
		st.decline(Declined{ID: e.ID, Incident: referTo, Why: why}, audit.Entry{Event: "takeover declined", By: e.By})
		return
	}
	if mutantIgnores("takeover") {
		return
	}
	i.TakenOver = &Takeover{ID: e.ID, By: e.By, Reason: e.Reason, At: st.now}
	i.ExplainedBy = ""
	st.timeline(i, "taken over", "by "+e.By+": "+e.Reason)
	st.yield(i)
}

// handedBack gives an incident back to Hypervigil, which begins with its checks again.
func (st *stepper) handedBack(e HandedBack) {
	i, ok := st.incident(e.Incident)
	why := ""
	switch {
	case !ok:
		why = fmt.Sprintf("incident %q does not exist", e.Incident)
	case !slices.Contains(st.s.Config.ApproverNames(), e.By):
		why = fmt.Sprintf("%q is not in receiver.approvers", e.By)
	default:
		why = i.KeepsTakeover()
	}
	if why != "" {
		st.decline(Declined{ID: e.ID, Incident: e.Incident, Why: why}, audit.Entry{Event: "return declined", By: e.By})
		return
	}
	i.TakenOver = nil
	i.Verdicts = nil
	i.Rung = 0
	i.readAfresh(st.now)
	i.Offers++ // an approval from before the takeover is void
	st.timeline(i, "handed back", "by "+e.By)
	st.setPhase(i, Confirming, e.By+" handed the incident back. Checking the fault again")
}

// KeepsTakeover says why an incident cannot be handed back to Hypervigil; empty if it can. Once a command was sent, handing back would
// change nothing: Hypervigil starts no further action in such an incident, and it already watches it.
func (i *Incident) KeepsTakeover() string {
	switch {
	case i.TakenOver == nil:
		return "nobody has taken over this incident"
	case i.Closed():
		return "the incident is closed"
	case i.ByHand != nil:
		return "this is an action by hand; start it again instead"
	case i.begun():
		return "a command was sent before the takeover, so Hypervigil starts no other action in this incident"
	}
	return ""
}

// yield ends what Hypervigil would still send in an incident that an operator has taken over. The result of a command that was
// already sent is still looked up, because until then it may take effect.
func (st *stepper) yield(i *Incident) {
	i.dropPlanned(st.now, i.TakenOver.By+" took over")
	if i.waitedFor() != nil || i.current() != nil {
		st.setPhase(i, i.Phase, i.takenSummary())
		return
	}
	if i.underway() {
		i.endAttempt(st.now)
	} else {
		i.dropAttempt()
	}
	i.Failed = ""
	i.FailedCause = ""
	i.readAfresh(st.now)
	st.setPhase(i, Reported, "") // setPhase writes the summary of a takeover
}

// takenSummary is the summary of an incident that an operator has taken over.
func (i *Incident) takenSummary() string {
	t := i.TakenOver
	s := fmt.Sprintf("%s took over at %s: %s. Hypervigil sends nothing more and watches until %s is healthy", t.By,
		display.Clock(t.At, t.At), strings.TrimSuffix(t.Reason, "."), i.What())
	if down := i.stopped(); len(down) > 0 {
		s += ". It had stopped " + strings.Join(down, ", ")
	}
	return s
}

// covers reports whether another incident has to wait, because an operator works on its subject in this incident. That is so after a
// takeover, and while an action by hand interrupts SQL Server. What began after such an action is a fault of its own.
func (i *Incident) covers(other *Incident) bool {
	if i.Closed() || !i.overlaps(other) || i.hiddenFrom(other.Fault) {
		return false
	}
	if i.TakenOver != nil {
		return true
	}
	openByHand := i.ByHand != nil && i.pending()
	beganBeforeHealthy := i.HealthyAt.IsZero() || other.Alert.StartsAt.Before(i.HealthyAt)
	return openByHand && beganBeforeHealthy
}

// overlaps reports whether two incidents are about the same SQL Server, or one of them is about its whole VM.
func (i *Incident) overlaps(other *Incident) bool {
	if i.VM != other.VM {
		return false
	}
	wholeVM := i.Instance == evidence.NoInstance || other.Instance == evidence.NoInstance
	return wholeVM || i.Instance == other.Instance
}

// targetUsedBy reports whether another incident still sends commands to the same target. That one has to be taken over instead.
func (i *Incident) targetUsedBy(other *Incident) bool {
	sameTarget := i.overlaps(other) && !other.hiddenFrom(i.Fault)
	return other.ID != i.ID && sameTarget && other.unfinished()
}

// unfinished reports whether Hypervigil has started an action of the incident and may still send commands.
func (i *Incident) unfinished() bool {
	return len(i.Attempts) > 0 && i.pending() && i.HealthyAt.IsZero()
}
