package history

import (
	"cmp"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// alertDelay is how long after a short outage its alert may still arrive.
const alertDelay = 15 * time.Second

// explain adds an incident to the outages of a subject that happened during it. If there was none, the incident gets a record of its own.
func (r *Recorder) explain(v *view, s Subject, i *incident.Incident) {
	t, began, ended := r.tracks[s], stored(earlier(cmp.Or(i.Alert.StartsAt, i.OpenedAt), i.OpenedAt)), cmp.Or(i.HealthyAt, i.ClosedAt, v.now)
	found := false
	for n, o := range t.Outages {
		if o.Incident != i.ID && (!interrupts(i) || o.State == Up || o.From.After(ended) || !o.To.IsZero() && began.Sub(o.To) > alertDelay) {
			continue
		}
		found = true
		if other, ok := v.state.Incidents.Get(o.Incident); o.Incident != i.ID && o.Incident != "" && (!ok || !leads(i, &other)) {
			continue
		}
		if explained := o.with(i); explained != o {
			r.edit(s).Outages[n] = explained
		}
	}
	// An incident of a whole VM is listed with its SQL Servers. One that another explains, and an action that did not begin, say nothing new.
	own := i.Fault.OfService() == s.Service || len(v.config.SQLServers) == 0
	if found || !i.Closed() || !own || i.ExplainedBy != "" || i.ByHand != nil && planOf(i).Stage == "" {
		return
	}
	o := Outage{From: began, To: later(began, stored(ended)), State: Up, EndUnknown: i.EndUnknown}
	for n, span := range t.Spans {
		if span.State == Maintenance && span.From.Before(o.To) && (n+1 == len(t.Spans) || t.Spans[n+1].From.After(o.From)) {
			o.State, o.From = Maintenance, earlier(o.From, span.From)
		}
	}
	record := r.edit(s)
	record.Outages = append(record.Outages, o.with(i))
	record.shrink(r.zone)
}

// interrupts reports whether the fault or the action of an incident takes its subject down.
func interrupts(i *incident.Incident) bool {
	c, _ := guard.ClassOf(i.Fault)
	return c.Usual > 0 || c.Shared == guard.SharedByCluster || planOf(i).Stage == Sent
}

// leads reports whether an incident says more about an outage than another one.
func leads(i, other *incident.Incident) bool {
	rank := func(i *incident.Incident) int {
		switch stage := planOf(i).Stage; {
		case i.ByHand != nil:
			return 1 // the fault that it repairs comes first
		case stage == Sent:
			return 4
		case stage != "":
			return 3
		case i.ExplainedBy != "":
			return 0
		}
		return 2
	}
	return cmp.Or(rank(i)-rank(other), other.Fault.Rank()-i.Fault.Rank()) > 0
}

// with is the outage with what an incident knows about it.
func (o Outage) with(i *incident.Incident) Outage {
	o.Incident, o.Fault, o.Plan, o.Closed, o.RepairedBy = i.ID, i.Fault, planOf(i), i.Closed(), i.HealedBy
	o.Obstacle, o.Operator = "", ""
	switch v, stopped := guard.Decide(i.Verdicts); {
	case o.Plan.Stage != "", !i.Closed(): // the words of a wait change with each reading
	case len(i.Ladder) == 0:
		o.Obstacle = "the policy has no action for this fault"
	case v.Outcome == guard.Hold && v.Means(guard.Doubtful) && !v.Means(guard.FaultUnread), !stopped:
		o.Obstacle = "the fault ended before it was confirmed"
	default:
		o.Obstacle = display.Cut(v.Because(), maxText)
	}
	if i.ByHand != nil {
		o.Operator = display.Cut(i.ByHand.By, maxText)
	} else if i.TakenOver != nil {
		o.Operator = display.Cut(i.TakenOver.By, maxText)
	}
	return o
}

// planOf is the first action of an incident.
func planOf(i *incident.Incident) Plan {
	if n := slices.IndexFunc(i.Commands, incident.CommandRecord.Recovers); n >= 0 {
		return Plan{Rung: i.Commands[n].Rung, At: stored(i.Commands[n].Issued), Stage: Sent}
	}
	p := Plan{Rung: i.Intent.Rung, At: stored(i.Intent.At), Stage: WouldAct}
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
