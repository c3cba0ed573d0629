// Package guard holds the safety checks between a decision and a command. Each guard is a pure function of an Input and says
// pass, hold, refuse or propose, with a reason and a hint for the operator. A guard that cannot read its input never passes.
//
// G1 to G4 are part of the webhook (internal/alerting/webhook), G24 to G27 of the state machine (internal/recovery/incident and
// internal/ledger). docs/reference/safety-checks.md describes them all.
package guard

import (
	"cmp"
	"slices"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// Guard is one safety check.
type Guard struct {
	ID    string
	Name  string
	Check func(*Input) Verdict
	// Needs lists the readings that Check looks at, for the input's fault class and rung; nil if it looks at none. It is
	// called before there is a snapshot. Only what is listed here is read for a guard.
	Needs func(*Input) []evidence.Field
	// For says which subjects the guard judges.
	For Subjects
	// Layer is what a machine must have for the guard to apply. A guard for all machines names none.
	Layer config.Layer
	// OfFault marks a guard about a fault, an alert or an approval. While everything is healthy, it has nothing to judge.
	OfFault bool
	// OfGuest marks a guard that protects what runs in the guest. It only judges a rung that ends the whole guest.
	OfGuest bool
	// Late marks a guard about who may act, not about the fault. It counts after all others (Decide).
	Late bool
	// Again marks a guard that is asked again right before the first command, because its result can change at any moment.
	Again bool
	// ForReadiness replaces Check while everything is healthy; nil: Check is used.
	ForReadiness func(*Input) Verdict
	// ByHand replaces Check for an action that an operator starts by hand. nil: Check is used, and the operator cannot override
	// it. docs/reference/safety-checks.md has a table of all guards.
	ByHand func(*Input) Verdict
	// Hint is the hint for verdicts that bring none of their own. It may contain subjectInHint.
	Hint string
	// Means lists what the reasons mean to others; "" stands for each reason that is not listed.
	Means map[string]Meaning
	// Problems are reasons as problems of the setup (Verdict.Problem).
	Problems map[string]string
}

// Subjects says which subjects a guard judges.
type Subjects int

// The subjects. For another service, a guard of SQL Server says that it does not apply. A guard of other services is not asked about
// SQL Server.
const (
	ForAll Subjects = iota
	ForSQLServer
	ForServices
)

// applies reports whether the guard has a verdict about the input.
func (g *Guard) applies(in *Input) bool { return g.For != ForServices || in.Subject.Fault.OfService() }

// All lists the guards in the order in which they count: cheap and local ones first. The list must not be changed.
func All() []Guard { return guards }

// guards is made only once, because each decision goes through it many times.
// G23 must be last, because it judges what the others proposed.
var guards = []Guard{
	repeatedAlertGuard(),
	alertAgeGuard(),
	pauseGuard(),
	modeGuard(),
	deadManGuard(),
	holdOffGuard(),
	coolDownGuard(),
	actionLimitsGuard(),
	rateLimitGuard(),
	neverTouchGuard(),
	vmIdentityGuard(),
	alertStateGuard(),
	confirmFaultGuard(),
	deliberateStopGuard(),
	sqlFirstGuard(),
	relatedServicesGuard(),
	guestRestartGuard(),
	recentMoveGuard(),
	otherAutomationGuard(),
	clusterFirstGuard(),
	stormGuard(),
	otherInstancesGuard(),
	workInProgressGuard(),
	openTransactionsGuard(),
	setupGuard(),
	clusterStateGuard(),
	destinationGuard(),
	approvalGuard(),
}

// Evaluate asks every guard, whatever the others said, so that the record shows them all.
func Evaluate(in Input) []Verdict {
	verdicts := make([]Verdict, 0, len(guards))
	in.Proposed = nil
	for i := range guards {
		if !guards[i].applies(&in) {
			continue
		}
		v := guards[i].evaluate(&in)
		verdicts = append(verdicts, v)
		if v.Outcome == Propose {
			in.Proposed = append(in.Proposed, v)
		}
	}
	return verdicts
}

// evaluate runs one guard and adds its name and hint to the verdict. For an action by hand, a proposal becomes a refusal.
func (g *Guard) evaluate(in *Input) Verdict {
	if Strict {
		in = g.onlyDeclared(in)
	}
	check := g.Check
	if in.ByHand != nil && g.ByHand != nil {
		check = g.ByHand
	}
	var v Verdict
	switch {
	case g.lacksLayer(in):
		v = Verdict{Outcome: NotApplicable, Reason: reasonNoLayer, Detail: "this check does not apply with runs_on: " + in.RunsOn.String()}
	case g.For == ForSQLServer && in.Subject.Fault.OfService():
		v = Verdict{Outcome: NotApplicable, Detail: "this check is about SQL Server or its whole VM, and does not apply to " + in.Service}
	case g.OfGuest && !in.endsGuest():
		v = pass("%s does not interrupt the guest", in.Rung)
	default:
		v = check(in)
	}
	if in.ByHand != nil && v.Outcome == Propose { // an operator has decided already, so that there is nobody left to ask
		v.Outcome = Refuse
	}
	v.Guard = g.ID
	v.Name = cmp.Or(v.Name, in.words().guardNames[g.ID], g.Name)
	if v.Stops() {
		v.Unblock = g.hintFor(in, v)
	}
	return mutated(in.Subject.Fault, v)
}

// hintFor is the hint of a verdict that does not pass: its own, or else a general one.
func (g *Guard) hintFor(in *Input, v Verdict) string {
	readingFailed := v.Reason == reasonUnreadable || v.Reason == reasonNeverRead || v.Reason == reasonNoEvidence
	if readingFailed {
		return cmp.Or(v.Unblock, "wait for the next check; if the reading fails again, check the account, the certificate and the network")
	}
	return in.hint(cmp.Or(v.Unblock, g.Hint))
}

// Decide returns the verdict that decides. The second result is false if every guard passes. What was proposed and then approved
// (G23) counts as passed. The others count in this order, and of equal ones the first:
//
//  1. A refusal, or that no action would help. It stays when a wait is over.
//  2. A wait. An approval would not end it.
//  3. A missing destination. A node may return during the wait, and the next action of the ladder may interrupt SQL Server.
//  4. A proposal.
//  5. The guards about who may act (Late). So an observed incident shows the same reason as one that is acted on.
//  6. The mode and the approval.
//
// The search ends early at a wait which says that the fault is not confirmed yet, or that a readiness check could not read something.
// The first wait up to there decides, even if a later guard refuses.
func Decide(verdicts []Verdict) (Verdict, bool) {
	approved := slices.ContainsFunc(verdicts, func(v Verdict) bool { return v.Guard == approvalID && v.Outcome == Pass })
	var wait, noDestination, proposal, whoMayAct, modeOrApproval Verdict
	for _, v := range verdicts {
		settled := approved && v.Outcome == Propose
		switch {
		case !v.Stops() || settled:
			continue
		case v.Guard == modeID || v.Guard == approvalID:
			modeOrApproval = first(modeOrApproval, v)
		case v.Means(WhoMayAct):
			whoMayAct = first(whoMayAct, v)
		case v.Outcome == Refuse && v.Reason == reasonNoTarget:
			noDestination = first(noDestination, v)
		case v.Outcome == Refuse, v.noActionHelps():
			return v, true
		case v.Outcome == Propose:
			proposal = first(proposal, v)
		default:
			wait = first(wait, v)
			if v.Means(Doubtful|NoAlert) || v.Guard == readingsID { // there may be no fault, or the others may judge wrongly
				return wait, true
			}
		}
	}
	for _, v := range []Verdict{wait, noDestination, proposal, whoMayAct, modeOrApproval} {
		if v.Outcome != "" {
			return v, true
		}
	}
	return Verdict{}, false
}

// first returns a, or b if a is the zero Verdict.
func first(a, b Verdict) Verdict {
	if a.Outcome != "" {
		return a
	}
	return b
}
