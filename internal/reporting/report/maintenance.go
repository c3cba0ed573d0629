package report

import (
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/reporting/history"
)

// maintenancePause is the longest time between two restarts of one patch night. The history does not name the maintenance itself.
const maintenancePause = time.Hour

// plannedStop is a time in which a subject was not up during a maintenance.
type plannedStop struct {
	history.Subject
	history.Span
}

// maintenances returns an event for each maintenance that took something down.
func (r *Report) maintenances(b *history.Book) (events []*Event) {
	newest := map[string]*Event{} // by cluster
	stopsOf := map[*Event][]plannedStop{}
	for _, stop := range r.plannedStops(b) {
		e := newest[stop.Cluster]
		if e == nil || stop.From.Sub(e.To) > maintenancePause {
			e = &Event{
				Cluster: stop.Cluster, From: stop.From, State: history.Maintenance, Result: NoChange, Title: "Planned maintenance",
				Ending: "The planned downtime is over.", Response: "Hypervigil starts no recovery during a maintenance.", ResultText: plannedText,
			}
			newest[stop.Cluster] = e
			events = append(events, e)
		}
		e.To = latest(e.To, stop.To)
		stopsOf[e] = append(stopsOf[e], stop)
	}
	for _, e := range events {
		e.Affected = affectedByMaintenance(stopsOf[e])
		e.outages = r.outagesInMaintenance(e)
		if !e.To.Before(b.Until) {
			e.To = time.Time{}
			e.Ending = "It is not over yet."
		}
	}
	return events
}

// plannedStops lists those of the month, the oldest first.
func (r *Report) plannedStops(b *history.Book) (stops []plannedStop) {
	for _, a := range r.Availability {
		if a.Maintenance == 0 {
			continue
		}
		for _, span := range b.Spans(a.Subject, r.From, r.To) {
			span.From = latest(span.From, r.From).In(r.From.Location())
			span.To = earliest(span.To, earliest(r.To, b.Until)).In(r.From.Location())
			if span.State == history.Maintenance {
				stops = append(stops, plannedStop{a.Subject, span})
			}
		}
	}
	slices.SortStableFunc(stops, func(a, b plannedStop) int { return a.From.Compare(b.From) })
	return stops
}

// affectedByMaintenance adds up the stops of each subject. It leaves out an Agent that stopped with its SQL Server.
func affectedByMaintenance(stops []plannedStop) (list []Affected) {
	var subjects []history.Subject
	lasted := map[history.Subject]time.Duration{}
	for _, stop := range stops {
		if !slices.Contains(subjects, stop.Subject) {
			subjects = append(subjects, stop.Subject)
		}
		lasted[stop.Subject] += stop.To.Sub(stop.From)
	}
	for _, s := range subjects {
		server, isAgent := s.ServerOfAgent()
		if !isAgent || lasted[server] == 0 {
			list = append(list, Affected{Subject: s, Text: plainName(s) + ": stopped for " + history.Duration(lasted[s])})
		}
	}
	return list
}

// outagesInMaintenance lists the records of the incidents that a maintenance caused.
func (r *Report) outagesInMaintenance(e *Event) (list []*Outage) {
	for n := range r.Outages {
		o := &r.Outages[n]
		overlaps := !o.From.After(e.To) && !o.To.Before(e.From)
		if o.State == history.Maintenance && o.Cluster == e.Cluster && overlaps {
			list = append(list, o)
		}
	}
	return list
}
