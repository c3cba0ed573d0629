package overview

import (
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// Advice is what an operator can do about an incident without a plan to approve.
type Advice struct {
	Hint     guard.Hint // empty if there is nothing to do but wait, or to look for the cause
	Commands []string   // for doing what Hypervigil does not do
}

// Advise says what an operator can do about an incident.
func Advise(i *incident.Incident) Advice {
	if needsNoAdvice(i) || PlanOutOfReach(i) {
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
		return Advice{Hint: Hint(i, v)}
	}
	return Advice{Hint: Hint(i, v), Commands: i.Plan}
}

// PlanOutOfReach reports whether the plan runs in a machine that takes no connection any more. When that machine is back, a process ID
// of the plan may be that of another program. So the plan stays out of reach if its process is gone.
func PlanOutOfReach(i *incident.Incident) bool {
	if !runsInGuest(i) || len(i.Plan) == 0 || len(i.Snapshots) == 0 {
		return false
	}
	if processGone(i) {
		return true
	}
	snap := i.Snapshots[len(i.Snapshots)-1]
	login := snap.Login.Value.Reason
	windowsAnswers := snap.Guest.Known() || snap.Service.Known()
	return !windowsAnswers && (login == dial.TCPTimeout || login == dial.Unreachable)
}

// processGone reports whether the offered plan ends a process that its service no longer has.
func processGone(i *incident.Incident) bool {
	if i.Offer == nil || len(i.Snapshots) == 0 {
		return false
	}
	service := i.Snapshots[len(i.Snapshots)-1].Service
	if !service.Known() {
		return false
	}
	return slices.ContainsFunc(i.Offer.Commands, func(c remedy.Command) bool { return c.PID != 0 && c.PID != service.Value.ProcessID })
}

// PlanOutOfReach reports whether the overview has found the plan of an incident out of reach. Commands ask this, because they lack the
// reports of the hosts.
func (o *Overview) PlanOutOfReach(id string) bool {
	outOfReach := func(a Affected) bool { return a.Incident == id && a.PlanOutOfReach }
	return slices.ContainsFunc(o.Causes, func(c Cause) bool { return slices.ContainsFunc(c.Affected, outOfReach) })
}

// WithoutPlan returns the description of an incident whose plan is out of reach.
func (c Cause) WithoutPlan(i *incident.Incident) Cause {
	c.PlanOutOfReach = true
	if c.State == NeedsApproval {
		c.State = Blocked
	}
	if i.Offer != nil {
		c.Text = whyOutOfReach(i)
	}
	return c
}

// whyOutOfReach says why an offered plan is no longer shown.
func whyOutOfReach(i *incident.Incident) string {
	if processGone(i) {
		return "The process that hung has ended, so the proposed plan cannot run."
	}
	return i.VM.Name + " itself has stopped answering, so the proposed plan cannot run."
}

// runsInGuest reports whether the next action needs a Windows that answers.
func runsInGuest(i *incident.Incident) bool {
	return i.Rung < len(i.Ladder) && i.Ladder[i.Rung].Kind() == config.OnService
}

// lostItsMachine is PlanOutOfReach with what the hosts have reported since. An incident that waits for an operator is seldom read.
func lostItsMachine(s *incident.State, i *incident.Incident, now time.Time) bool {
	if i.Closed() || len(i.Plan) == 0 || len(i.Snapshots) == 0 {
		return false
	}
	if PlanOutOfReach(i) || hostFailure(s, i.VM, now).State == Down {
		return true
	}
	lastRead := i.Snapshots[len(i.Snapshots)-1].Started
	return runsInGuest(i) && infrastructureFailure(s, i.VM, lastRead) != ""
}

// needsNoAdvice reports whether the incident is over, has a plan to approve, or is already being dealt with.
func needsNoAdvice(i *incident.Incident) bool {
	switch {
	case i.Closed(), i.Offer != nil, i.ExplainedBy != "", acted(i):
		return true
	case i.ApprovedBy() != "" && Checking(i):
		return true
	}
	return guard.Any(i.Verdicts, guard.ClusterFirst) // an operator who recovers the VM as well would be in the cluster's way
}

// Todo is what the page of an incident asks an operator to do.
type Todo struct {
	// Unblock changes the result of Verdict, the safety check that decides. Its text is empty if the operator need not know it.
	Unblock guard.Hint
	Verdict guard.Verdict
	// FindCause is set if an operator is needed, and no safety check has a hint.
	FindCause guard.Hint
	// Release is set after a failed action: what to do before recovery is allowed again.
	Release guard.Hint
	// Commands do what Hypervigil does not do.
	Commands []string
}

// TodoOf says what an operator should do about an incident. cause is the result of One.
func TodoOf(s *incident.State, i *incident.Incident, cause Cause) Todo {
	advice := Advise(i)
	if cause.PlanOutOfReach {
		advice = Advice{}
	}
	todo := Todo{Commands: advice.Commands}
	wantsHint := cause.NeedsOperator || cause.State == Stopped
	switch {
	case wantsHint && advice.Hint.Text != "":
		todo.Unblock = advice.Hint
		todo.Verdict, _ = Decisive(i)
	case cause.NeedsOperator && cause.PlanOutOfReach:
		todo.FindCause.Text = "Hypervigil keeps watching. If " + What(s, i) + " does not come back, check " + i.VM.Name + " and act by hand."
	case cause.NeedsOperator && cause.State == Acting:
		todo.FindCause.Text = "The outage lasts longer than usual, but the recovery is in progress. " +
			"Take this incident over before you act yourself."
	case cause.NeedsOperator && !i.Closed():
		todo.FindCause.Text = "Find the cause, and fix it. Hypervigil keeps watching and closes the incident when " +
			What(s, i) + " is healthy."
	}
	if i.Latches {
		todo.Release.Text = "An action failed. Check " + Scope(i) + " before you allow its recovery again."
	}
	return todo
}

// Checks are the results of an incident's safety checks, sorted by what they mean now.
type Checks struct {
	Failed, Passed, Skipped []guard.Verdict
}

// ChecksOf sorts the results of the safety checks. It leaves out a missing approval, because the offered plan stands for that.
func ChecksOf(i *incident.Incident) Checks {
	var checks Checks
	if len(i.Snapshots) == 0 && !i.Closed() {
		return checks // the checks start again, after an approval for example
	}
	needsNoApproval := i.Closed() || i.ApprovedBy() != ""
	for _, v := range i.Verdicts {
		switch {
		case v.LacksLayer(): // it is about something that the machine does not have
		case v.Outcome == guard.NotApplicable:
			checks.Skipped = append(checks.Skipped, v)
		case v.Outcome == guard.Pass, v.Outcome == guard.Propose && needsNoApproval:
			checks.Passed = append(checks.Passed, v)
		case !v.Means(guard.Unapproved) || v.Means(guard.NotApprovable):
			checks.Failed = append(checks.Failed, v)
		}
	}
	return checks
}
