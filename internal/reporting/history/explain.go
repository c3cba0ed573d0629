package history

import (
	"cmp"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// alertDelay is how long after a short outage its alert may still arrive.
const alertDelay = 15 * time.Second

// explain adds an incident to the outages of a subject that happened during it. If there was none, the incident gets a record of its own.
func (r *Recorder) explain(v *vmObservation, s Subject, i *incident.Incident) {
	began := ledgerTime(earlier(cmp.Or(i.Alert.StartsAt, i.OpenedAt), i.OpenedAt))
	ended := cmp.Or(i.HealthyAt, i.ClosedAt, v.now)
	found := false
	for n, o := range r.tracks[s].Outages {
		onEarlierClock := v.state.Jumps.Behind > 0 && o.endedBefore(v.blindUntil)
		coincides := interrupts(i) && o.during(began, ended) && !onEarlierClock
		if o.Incident != i.ID && !coincides {
			continue
		}
		found = true
		if !v.mayExplain(i, o) {
			continue
		}
		if explained := o.withIncident(i); explained != o {
			r.edit(s).Outages[n] = explained
		}
	}
	if found || !v.needsOwnRecord(i, s) {
		return
	}
	o := Outage{From: began, To: later(began, ledgerTime(ended)), State: Up, EndUnknown: i.EndUnknown}
	o = o.withMaintenance(r.tracks[s].Spans)
	record := r.edit(s)
	record.Outages = append(record.Outages, o.withIncident(i))
	record.shrink(r.zone)
}

// withMaintenance gives the record of an incident the state Maintenance if the record overlaps a span with that state.
// The record then begins no later than the span.
func (o Outage) withMaintenance(spans []Span) Outage {
	for n, span := range spans {
		endsAfterBegin := n+1 == len(spans) || spans[n+1].From.After(o.From)
		if span.State == Maintenance && span.From.Before(o.To) && endsAfterBegin {
			o.State = Maintenance
			o.From = earlier(o.From, span.From)
		}
	}
	return o
}

// during reports whether the subject was down or stopped in the time of an incident, or just before it.
func (o Outage) during(began, ended time.Time) bool {
	if o.State == Up || o.From.After(ended) {
		return false
	}
	return o.To.IsZero() || began.Sub(o.To) <= alertDelay
}

// mayExplain reports whether an outage has no other incident, or one that says less.
func (v *vmObservation) mayExplain(i *incident.Incident, o Outage) bool {
	if o.Incident == "" || o.Incident == i.ID {
		return true
	}
	other, ok := v.state.Incidents.Get(o.Incident)
	return ok && explainsBetter(i, &other)
}

// needsOwnRecord reports whether an incident without an outage gets a record with a subject.
func (v *vmObservation) needsOwnRecord(i *incident.Incident, s Subject) bool {
	neverBegan := i.ByHand != nil && planOf(i).Stage == ""
	if !i.Closed() || i.ExplainedBy != "" || neverBegan {
		return false // an open incident may still get an outage, and the others add nothing to the history
	}
	return i.Fault.OfService() == s.Service || len(v.config.SQLServers) == 0 // an incident of a whole VM is listed with its SQL Servers
}

// interrupts reports whether the fault or the action of an incident takes its subject down.
func interrupts(i *incident.Incident) bool {
	class, _ := guard.ClassOf(i.Fault)
	return stopsLogins(i.Fault) || class.Shared == guard.SharedByCluster || planOf(i).Stage == Sent
}

// explainsBetter reports whether an incident says more about an outage than another one. At equal relevance, the rank of the fault decides.
func explainsBetter(i, other *incident.Incident) bool {
	if relevance(i) != relevance(other) {
		return relevance(i) > relevance(other)
	}
	return i.Fault.Rank() < other.Fault.Rank()
}

// relevance is how much an incident says about an outage. The further its plan got, the higher the number.
func relevance(i *incident.Incident) int {
	switch stage := planOf(i).Stage; {
	case i.ByHand != nil:
		return 1 // an action by hand says less than the fault that it repairs
	case stage == Sent:
		return 4
	case stage != "":
		return 3
	case i.ExplainedBy != "":
		return 0
	}
	return 2
}

// withIncident is the outage with what an incident knows about it.
func (o Outage) withIncident(i *incident.Incident) Outage {
	plan := planOf(i)
	samePlan := o.Incident == i.ID && o.Plan.Rung == plan.Rung && o.Plan.Stage == plan.Stage
	if !samePlan { // a jump of the clock moves the times of an incident, and not those of the history
		o.Plan = plan
	}
	o.Incident = i.ID
	// A VM that boots after the loss of its host can raise any alert. Only a plan confirms such a fault.
	if !o.HostLost() || plan.Stage != "" {
		o.Fault = i.Fault
	}
	o.Closed = i.Closed()
	o.RepairedBy = i.HealedBy
	o.Obstacle = ""
	o.Operator = ""
	// The obstacle of an open incident is not stored, because its text changes with each reading.
	if o.Plan.Stage == "" && i.Closed() {
		o.Obstacle = obstacleOf(i)
	}
	if o.Plan.Stage == Sent && actionFailed(i, o.Plan.Rung) {
		o.Obstacle = "that did not work"
	}
	if i.ByHand != nil {
		o.Operator = display.Cut(i.ByHand.By, maxText)
	} else if i.TakenOver != nil {
		o.Operator = display.Cut(i.TakenOver.By, maxText)
	}
	return o
}

// actionFailed reports whether the last command of an action has failed. An earlier one may have got a second try.
func actionFailed(i *incident.Incident, rung remedy.Rung) bool {
	for _, command := range slices.Backward(i.Commands) {
		if command.Recovers() && command.Rung == rung {
			return command.State == incident.Failed
		}
	}
	return false
}

// obstacleOf says why a closed incident had no plan.
func obstacleOf(i *incident.Incident) string {
	if len(i.Ladder) == 0 {
		return "the policy has no action for this fault"
	}
	v, stopped := guard.Decide(i.Verdicts)
	unconfirmed := v.Outcome == guard.Hold && v.Means(guard.Doubtful) && !v.Means(guard.FaultUnread)
	if unconfirmed || !stopped {
		return "the fault ended before it was confirmed"
	}
	return display.Cut(v.Because(), maxText)
}

// planOf is the first action of an incident.
func planOf(i *incident.Incident) Plan {
	if n := slices.IndexFunc(i.Commands, incident.CommandRecord.Recovers); n >= 0 {
		first := i.Commands[n]
		sent := Plan{Rung: first.Rung, At: ledgerTime(first.Issued), Stage: Sent, ApprovedBy: display.Cut(first.By, maxName)}
		onlyModeAsked := first.By != "" && i.Intent.Rung == first.Rung && !i.Intent.Ask
		if onlyModeAsked {
			sent.Waited = max(0, first.Planned.Sub(i.Intent.At))
		}
		return sent
	}
	p := Plan{Rung: i.Intent.Rung, At: ledgerTime(i.Intent.At), Stage: WouldAct}
	switch {
	case p.Rung == "":
		return Plan{}
	case i.Intent.Rejected:
		p.Stage = Rejected
	case i.Intent.Ask:
		p.Stage = WouldAsk
	}
	return p
}
