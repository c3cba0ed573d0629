package overview

import (
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// Advice is what an operator can do about an incident without a plan to approve.
type Advice struct {
	Hint     guard.Hint // empty if there is nothing to do but wait, or to look for the cause
	Commands []string   // for doing what Hypervigil does not do
}

// Advise says what an operator can do about an incident.
func Advise(i *incident.Incident) Advice {
	if i.Closed() || i.Offer != nil || i.ExplainedBy != "" || i.ApprovedBy() != "" && Checking(i) || acted(i) ||
		guard.Any(i.Verdicts, guard.ClusterFirst) { // an operator who recovers the VM as well would be in its way
		return Advice{}
	}
	switch i.Phase {
	case incident.Acting, incident.Verifying, incident.Recovering, incident.Healed:
		return Advice{} // the safety checks allowed the action, or SQL Server came back
	case incident.Open, incident.Confirming, incident.Waiting, incident.Refused, incident.Proposed, incident.Reported, incident.Escalated:
	}
	v, stopped := Decisive(i)
	switch {
	case !stopped:
		return Advice{Commands: i.Plan}
	case guard.Any(i.Verdicts, guard.WrongPlan):
		return Advice{Hint: Hint(v)}
	}
	return Advice{Hint: Hint(v), Commands: i.Plan}
}

// Hint is what changes the result of a safety check; empty if that only takes time.
func Hint(v guard.Verdict) guard.Hint {
	h := v.Todo()
	h.Text = Upper(h.Text)
	return h
}
