package report

import (
	"cmp"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/history"
)

// Outage is an outage of one subject, a stop on purpose, or an incident without an outage.
type Outage struct {
	history.Subject
	From       time.Time     `json:"from"`
	To         time.Time     `json:"to,omitzero"` // zero if it has not ended
	EndUnknown bool          `json:"end_unknown,omitempty"`
	State      history.State `json:"state"`
	// Down is the part of the outage that lies in the month, and counts.
	Down Seconds `json:"down_seconds"`

	Incident   string          `json:"incident,omitempty"`
	Fault      evidence.Fault  `json:"fault,omitempty"`
	RepairedBy incident.Healer `json:"repaired_by,omitempty"`
	Plan       history.Plan    `json:"plan,omitzero"`
	Result     Result          `json:"result"`
	// Difference is an estimate of how Down would change in mode act. A saving is negative.
	Difference Seconds `json:"estimated_difference_seconds"`

	// What was wrong, how it ended, what Hypervigil did or would have done, and the result, for people.
	Title      string `json:"title"`
	Ending     string `json:"ending"`
	Response   string `json:"response"`
	ResultText string `json:"result_text"`

	// Event is the number of its event in the report.
	Event int `json:"event,omitempty"`

	record history.Outage
	// followed is the outage of its SQL Server, if this is an Agent that was only out together with it.
	followed *Outage
}

// Result compares what happened with what Hypervigil did, or would have done in mode act.
type Result string

// The results.
const (
	Helped   Result = "helped"   // its action ended the fault
	Failed   Result = "failed"   // its action did not
	Saving   Result = "saving"   // its action would have ended the outage sooner
	Sooner   Result = "sooner"   // its action would have begun before the repair, which was too quick for an estimate
	Needless Result = "needless" // the fault ended soon without its action
	Rejected Result = "rejected" // an operator rejected its plan
	Limited  Result = "limited"  // a limit would have stopped its action, because of earlier ones
	NoChange Result = "no_change"
	Pending  Result = "pending" // the incident is still open
)

// against reports whether the result speaks against the action.
func (r Result) against() bool { return r == Failed || r == Needless || r == Rejected }

// plannedText is the result of a stop on purpose, and of a maintenance.
const plannedText = "Does not count as downtime"

// usualAction is how long an action is assumed to take if its fault class does not say so.
const usualAction = 2 * time.Minute

// describe fills the outages from their records. They must be sorted, the oldest first, because earlier plans limit later ones.
func (r *Report) describe(cfg *config.Config, until time.Time) {
	zone := r.From.Location()
	simulated := limits{cfg: cfg, earlier: map[scope][]time.Time{}, stopped: map[string]bool{}}
	for n := range r.Outages {
		o := &r.Outages[n]
		record := o.record
		o.From = record.From.In(zone)
		o.EndUnknown = record.EndUnknown
		o.State = record.State
		o.Incident = record.Incident
		o.Fault = record.Fault
		o.RepairedBy = record.RepairedBy
		o.Plan = record.Plan
		if !record.To.IsZero() {
			o.To = record.To.In(zone)
		}
		if o.Plan.Stage != "" {
			o.Plan.At = o.Plan.At.In(zone)
		}
		end := record.From.Add(record.Lasted(until))
		if o.State == history.Down {
			o.Down = r.overlap(record.From, end)
		}
		o.Result, o.Difference = r.compare(o, end, &simulated)
		o.Title = record.Title(o.Subject)
		o.Ending = record.Ending(until)
		o.Response = record.Response()
		o.ResultText = o.resultText()
	}
}

// overlap is how much of a period lies in the month.
func (r *Report) overlap(from, to time.Time) Seconds {
	return seconds(max(0, earliest(to, r.To).Sub(latest(from, r.From))))
}

// compare returns the result of an outage that lasted until end, and how its downtime would differ in mode act.
func (r *Report) compare(o *Outage, end time.Time, simulated *limits) (Result, Seconds) {
	record := o.record
	stage := o.Plan.Stage
	class, _ := guard.ClassOf(o.Fault)
	actionDone := o.Plan.At.Add(cmp.Or(class.Usual, usualAction)) // when the action would have helped
	saved := r.overlap(latest(actionDone, record.From), end)
	wouldAct := stage == history.WouldAct && o.State == history.Down
	limited := simulated.countPlan(o) // before any return, because each plan counts for the limits of later ones
	// The first case that applies decides. What really happened comes first, and the estimates for mode act follow.
	switch {
	case stage == history.Sent && !record.Closed:
		return Pending, 0
	case stage == "", o.Fault.ByHand(): // Hypervigil made no plan of its own
		return NoChange, 0
	case record.Helped() && o.State == history.Down: // the mode act would have saved the wait for an approval
		return Helped, -r.overlap(latest(o.Plan.At.Add(-o.Plan.Waited), record.From), earliest(o.Plan.At, end))
	case record.Helped():
		return Helped, 0
	case stage == history.Sent:
		return Failed, 0
	case stage == history.Rejected:
		return Rejected, 0
	case limited:
		return Limited, 0
	case record.Needless() && wouldAct && o.Plan.Rung != config.RungLiveMigrate:
		// The subject would have been down until the action was done. That can be after the real end of the outage, or before it.
		// A saving is limited to the part that lies in the month. A live migration is left out, because the VM keeps running.
		return Needless, max(seconds(actionDone.Sub(end)), -saved)
	case record.Needless():
		return Needless, 0
	case wouldAct && saved > 0:
		return Saving, -saved
	case wouldAct && record.Confirmed() && r.overlap(o.Plan.At, end) > 0:
		return Sooner, 0
	case !record.Closed:
		return Pending, 0
	}
	return NoChange, 0
}

func (o *Outage) resultText() string {
	switch o.Result {
	case Helped:
		if o.Difference < 0 {
			return "The action helped, but waiting for the approval cost " + (-o.Difference).String()
		}
		return "The action helped"
	case Failed:
		return "The action did not help"
	case Saving:
		return "Acting would have saved about " + (-o.Difference).String()
	case Sooner:
		return "Acting would have begun the repair up to " + history.Duration(o.To.Sub(latest(o.Plan.At, o.From))) + " sooner"
	case Needless:
		if o.Difference > 0 {
			return "Acting would have been needless, and cost up to " + o.Difference.String() + " more"
		}
		return "Acting would have been needless"
	case Rejected:
		return "The action was rejected"
	case Limited:
		return "No saving: it came too soon after other actions"
	case Pending:
		return "Too early to rate"
	case NoChange:
	}
	return o.whyNoChange()
}

// whyNoChange is the result of an outage for which the report claims neither a gain nor a loss.
func (o *Outage) whyNoChange() string {
	switch {
	case o.State == history.Stopped, o.State == history.Maintenance, o.State == history.Up:
		return plannedText
	case o.To.IsZero():
		return "Too early to rate"
	case o.EndUnknown:
		return "Not rated: its end is not known"
	case o.record.Operator != "":
		return "Not rated: an operator decided"
	case o.Plan.Stage == history.WouldAsk:
		return "No saving: this action always needs an approval"
	case o.RepairedBy == incident.ByHypervigil:
		return "Ended by the action for another event"
	}
	return "Ended without Hypervigil"
}

// limits finds the plans that could not have run. In mode observe, no action counts for the cool-down and the limits (G14, G15).
// Without this, each plan of a server that flaps would look possible.
type limits struct {
	cfg     *config.Config
	earlier map[scope][]time.Time // the times of the plans that ran, or could have run
	stopped map[string]bool       // for each incident that was judged: whether a limit would have stopped its plan
}

// scope is a VM with its SQL Servers, or one other service.
type scope struct{ cluster, vm, service string }

// countPlan counts the plan of an outage for the limits, and reports whether they would have stopped it. A stopped plan is not counted.
// Each incident is judged only once. Call it for the oldest outage first.
func (l *limits) countPlan(o *Outage) bool {
	if stopped, known := l.stopped[o.Incident]; known {
		return stopped
	}
	vm := l.cfg.VirtualMachine(o.Cluster, o.VM)
	counts := o.Plan.Stage == history.WouldAct || o.Plan.Stage == history.Sent
	if vm == nil || !counts {
		return false
	}
	key := scope{cluster: o.Cluster, vm: o.VM}
	if o.Fault.OfService() {
		key.service = o.Name
	}
	stopped := o.Plan.Stage != history.Sent && tooSoon(o.Plan.At, l.earlier[key], l.cfg.Receiver.Policies[vm.Policy])
	l.stopped[o.Incident] = stopped
	if !stopped {
		l.earlier[key] = append(l.earlier[key], o.Plan.At)
	}
	return stopped
}

// tooSoon reports whether the limits of a policy forbid an action after earlier ones.
func tooSoon(at time.Time, earlier []time.Time, policy *config.Policy) bool {
	inLast24h := 0
	for _, before := range earlier {
		ago := at.Sub(before)
		if ago < 24*time.Hour {
			inLast24h++
		}
		if ago < policy.Limits.CoolDown || inLast24h >= policy.Limits.ActionsPer24h {
			return true
		}
	}
	return false
}
