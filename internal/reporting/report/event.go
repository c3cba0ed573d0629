package report

import (
	"cmp"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/history"
)

const (
	// together is how far apart the readings can place two outages that began at the same moment.
	together = 30 * time.Second
	// shortGap is how long Hypervigil may lose sight of an outage without an incident, and still take the next one for its rest.
	shortGap = 2 * time.Minute
)

// Event is one thing that happened, with everything that it took down.
type Event struct {
	Number     int            `json:"number"` // within the report, from 1
	Cluster    string         `json:"cluster"`
	From       time.Time      `json:"from"`
	To         time.Time      `json:"to,omitzero"` // zero if it has not ended
	EndUnknown bool           `json:"end_unknown,omitempty"`
	State      history.State  `json:"state"`
	Fault      evidence.Fault `json:"fault,omitempty"`
	Affected   []Affected     `json:"affected"`
	// Incident and Result are those of the outage that says most about the event.
	Incident string `json:"incident,omitempty"`
	Result   Result `json:"result"`

	// What happened, how it ended, what Hypervigil did or would have done, and the result, for people.
	Title      string `json:"title"`
	Ending     string `json:"ending"`
	Response   string `json:"response"`
	ResultText string `json:"result_text"`

	outages []*Outage
}

// Affected is what an event did to one SQL Server or service.
type Affected struct {
	history.Subject
	// Down is the time that lies in the month, and counts.
	Down Seconds `json:"down_seconds"`
	Text string  `json:"text"`
}

// LongestDown is the counted time of the subject that was down longest.
func (e Event) LongestDown() (longest Seconds) {
	for _, a := range e.Affected {
		longest = max(longest, a.Down)
	}
	return longest
}

// findEvents gives each outage its event. The outages must be described, and sorted by their beginning.
func (r *Report) findEvents(b *history.Book) {
	r.foldAgents(b.Until)
	events := joinSharedCauses(r.eventsByIncident())
	for _, e := range events {
		e.describe(b.Until, r.Period)
	}
	events = append(events, r.maintenances(b)...)
	slices.SortStableFunc(events, func(a, b *Event) int { return a.From.Compare(b.From) })
	for n, e := range events {
		e.Number = n + 1
		for _, o := range e.outages {
			o.Event = e.Number
		}
		r.Events = append(r.Events, *e)
	}
	for n, o := range r.Outages {
		if o.followed != nil {
			r.Outages[n].Event = o.followed.Event
		}
	}
}

// eventsByIncident joins the outages of one incident, and the parts of an outage that Hypervigil did not see as a whole.
func (r *Report) eventsByIncident() (events []*Event) {
	ofIncident := map[string]*Event{}
	ofOutage := map[*Outage]*Event{}
	newest := map[history.Subject]*Outage{}
	for n := range r.Outages {
		o := &r.Outages[n]
		if o.followed != nil || o.State == history.Maintenance {
			continue
		}
		e := ofIncident[o.Incident]
		if e == nil && o.continues(newest[o.Subject]) {
			e = ofOutage[newest[o.Subject]]
		}
		if e == nil {
			e = &Event{Cluster: o.Cluster, From: o.From}
			events = append(events, e)
		}
		e.outages = append(e.outages, o)
		ofOutage[o] = e
		newest[o.Subject] = o
		if o.Incident != "" {
			ofIncident[o.Incident] = e
		}
	}
	return events
}

// continues reports whether this is the rest of an earlier outage of its subject, which may be nil.
func (o *Outage) continues(earlier *Outage) bool {
	if earlier == nil || !earlier.EndUnknown || earlier.State != o.State {
		return false
	}
	lacksIncident := o.Incident == "" || earlier.Incident == ""
	if lacksIncident {
		return o.From.Sub(earlier.To) <= shortGap
	}
	return o.record.Continues(earlier.record)
}

// joinSharedCauses joins the events that began together, and have one cause. Each VM of a dead host has an incident of its own, or none.
func joinSharedCauses(events []*Event) (joined []*Event) {
	firstRecent := 0
	for _, e := range events {
		for firstRecent < len(joined) && e.From.Sub(joined[firstRecent].From) > together {
			firstRecent++
		}
		recent := joined[firstRecent:]
		n := slices.IndexFunc(recent, func(earlier *Event) bool { return shareCause(leadOf(earlier.outages), leadOf(e.outages)) })
		if n < 0 {
			joined = append(joined, e)
			continue
		}
		recent[n].outages = append(recent[n].outages, e.outages...)
	}
	return joined
}

// shareCause reports whether two outages that began together belong to one event. Two faults inside VMs never do, once a plan
// confirms them. Without a plan, their alerts may only be from the boot that followed a loss of power or of the quorum.
func shareCause(a, b *Outage) bool {
	switch {
	case a.Cluster != b.Cluster, a.State != b.State, a.Subject == b.Subject:
		return false
	case a.State == history.Stopped:
		return a.VM == b.VM
	case a.sharedFault() && b.sharedFault():
		return a.Fault == b.Fault
	case a.sharedFault():
		return b.lacksOwnCause()
	case b.sharedFault():
		return a.lacksOwnCause()
	}
	return a.State == history.Down && a.Plan.Stage == "" && b.Plan.Stage == ""
}

// sharedFault reports whether the fault is one of a host or of storage, which hits several VMs.
func (o *Outage) sharedFault() bool {
	class, _ := guard.ClassOf(o.Fault)
	return class.Shared != guard.SharedByNobody
}

// lacksOwnCause reports whether nothing shows a fault inside the VM. One that boots on another host can raise the alert of such a fault.
func (o *Outage) lacksOwnCause() bool {
	onlyMoved := o.Plan.Stage == "" && o.RepairedBy == incident.ByCluster
	return o.Fault == "" || onlyMoved
}

// leadOf returns the outage that says most about an event; among equals, the first.
func leadOf(outages []*Outage) *Outage {
	return slices.MaxFunc(outages, func(a, b *Outage) int {
		return cmp.Or(
			trueIsMore(a.Result.against(), b.Result.against()),
			trueIsMore(a.Plan.Stage != "", b.Plan.Stage != ""),
			trueIsMore(a.sharedFault(), b.sharedFault()),
			trueIsMore(a.Fault != "", b.Fault != ""),
			trueIsMore(!a.Service, !b.Service),
			trueIsMore(a.Incident != "", b.Incident != ""),
			trueIsMore(a.State == history.Down, b.State == history.Down),
			trueIsMore(!a.EndUnknown, !b.EndUnknown),
		)
	})
}

func trueIsMore(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}
