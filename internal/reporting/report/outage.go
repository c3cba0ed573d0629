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

	record history.Outage
}

// Result compares what happened with what Hypervigil did, or would have done in mode act.
type Result string

// The results.
const (
	Helped   Result = "helped"   // its action ended the fault
	Failed   Result = "failed"   // its action did not
	Saving   Result = "saving"   // its action would have ended the outage sooner
	Needless Result = "needless" // the fault ended soon without its action
	Rejected Result = "rejected" // an operator rejected its plan
	Limited  Result = "limited"  // a limit would have stopped its action, because of earlier ones
	NoChange Result = "no_change"
	Pending  Result = "pending" // the incident is still open
)

// usualAction is how long an action is assumed to take if its fault class does not say so.
const usualAction = 2 * time.Minute

// describe fills the outages from their records.
func (r *Report) describe(cfg *config.Config, until time.Time) {
	zone, limits := r.From.Location(), limits{cfg: cfg, earlier: map[scope][]time.Time{}, stopped: map[string]bool{}}
	for n := range r.Outages {
		o := &r.Outages[n]
		record := o.record
		end := record.From.Add(record.Lasted(until))
		// inMonth is the part of a time that lies in the outage and in the month.
		inMonth := func(from time.Time) Seconds {
			return seconds(max(0, earliest(end, r.To).Sub(latest(latest(from, record.From), r.From))))
		}
		o.From, o.EndUnknown, o.State = record.From.In(zone), record.EndUnknown, record.State
		o.Incident, o.Fault, o.RepairedBy, o.Plan = record.Incident, record.Fault, record.RepairedBy, record.Plan
		if !record.To.IsZero() {
			o.To = record.To.In(zone)
		}
		if o.Plan.Stage != "" {
			o.Plan.At = o.Plan.At.In(zone)
		}
		if o.State == history.Down {
			o.Down = inMonth(record.From)
		}
		class, _ := guard.ClassOf(o.Fault)
		done := o.Plan.At.Add(cmp.Or(class.Usual, usualAction))
		limited := limits.stop(o)
		switch stage := o.Plan.Stage; {
		case stage == history.Sent && !record.Closed:
			o.Result = Pending
		case stage == "", o.Fault.ByHand():
			o.Result = NoChange
		case record.Helped():
			o.Result = Helped
		case stage == history.Sent:
			o.Result = Failed
		case stage == history.Rejected:
			o.Result = Rejected
		case limited:
			o.Result = Limited
		case record.Needless():
			o.Result = Needless
			if stage == history.WouldAct && o.State == history.Down && o.Plan.Rung != config.RungLiveMigrate {
				o.Difference = max(seconds(done.Sub(end)), -inMonth(done))
			}
		case stage == history.WouldAct && o.State == history.Down && inMonth(done) > 0:
			o.Result, o.Difference = Saving, -inMonth(done)
		case !record.Closed:
			o.Result = Pending
		default:
			o.Result = NoChange
		}
		o.Title, o.Ending, o.Response, o.ResultText = record.Title(o.Subject), record.Ending(until), record.Response(), o.resultText()
	}
}

func (o *Outage) resultText() string {
	switch o.Result {
	case Helped:
		return "Action helped"
	case Failed:
		return "Action did not help"
	case Saving:
		return "About " + (-o.Difference).String() + " saved"
	case Needless:
		if o.Difference > 0 {
			return "Needless action, up to " + o.Difference.String() + " longer"
		}
		return "Needless action"
	case Rejected:
		return "Plan rejected"
	case Limited:
		return "No change: an action limit applies"
	case Pending:
		return "Incident still open"
	case NoChange:
	}
	return "No change"
}

// limits finds the plans that could not have run. In mode observe no action counts for the cool-down and the limits (G14, G15), so that each
// plan of a server that flaps looks possible.
type limits struct {
	cfg     *config.Config
	earlier map[scope][]time.Time
	stopped map[string]bool // by incident
}

// scope is a VM with its SQL Servers, or one other service.
type scope struct{ cluster, vm, service string }

// stop reports whether the plan of an outage comes too soon after earlier ones. It is called for the oldest outage first.
func (l *limits) stop(o *Outage) bool {
	vm := l.cfg.VirtualMachine(o.Cluster, o.VM)
	if stopped, known := l.stopped[o.Incident]; known || vm == nil || o.Plan.Stage != history.WouldAct && o.Plan.Stage != history.Sent {
		return stopped
	}
	of := scope{cluster: o.Cluster, vm: o.VM}
	if o.Fault.OfService() {
		of.service = o.Name
	}
	limit, today, stopped := l.cfg.Receiver.Policies[vm.Policy].Limits, 0, false
	for _, at := range l.earlier[of] {
		ago := o.Plan.At.Sub(at)
		if ago < 24*time.Hour {
			today++
		}
		stopped = stopped || ago < limit.CoolDown || today >= limit.ActionsPer24h
	}
	if l.stopped[o.Incident] = stopped && o.Plan.Stage != history.Sent; !l.stopped[o.Incident] {
		l.earlier[of] = append(l.earlier[of], o.Plan.At)
	}
	return l.stopped[o.Incident]
}
