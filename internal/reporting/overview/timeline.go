package overview

import (
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// Line is a line of a timeline in words. Event is empty if the detail is a sentence that needs none.
type Line struct {
	incident.Entry
	Word string
}

// Timeline puts the timeline of an incident into words. It leaves out what other lines say as well.
func Timeline(i *incident.Incident) []Line {
	var list []Line
	for n, e := range i.Timeline {
		switch {
		case e.Event == "planned", e.Event == "answered": // each command has a line when it is sent, and one when it has worked or failed
			continue
		case e.Event == "held" && n+1 < len(i.Timeline) && i.Timeline[n+1].Event == string(incident.Waiting) && i.Timeline[n+1].At.Equal(e.At):
			continue // the new state has the same reason
		case e.Event == "not started" && follows(i.Timeline[n+1:], "failed"), e.Event == "failed" && escalates(i.Timeline[n+1:], e.At):
			continue // what follows from it has the same reason
		case n > 0 && i.Timeline[n-1].Event == "approved" && e.Event == string(incident.Confirming):
			continue // it follows from that
		}
		l := Line{e, display.State(e.Event)}
		l.Detail = incident.Why(e.Detail)
		switch incident.Phase(e.Event) {
		case incident.Open:
			l.Word = "alert"
			if i.ByHand != nil {
				l.Word = "requested"
			}
		case incident.Confirming, incident.Acting, incident.Verifying, incident.Recovering:
			if l.Detail != "" {
				l.Word = ""
			}
		case incident.Waiting, incident.Proposed, incident.Escalated, incident.Healed, incident.Reported, incident.Refused:
		}
		list = append(list, l)
	}
	return list
}

// follows reports whether one of the later lines has an event.
func follows(later []incident.Entry, event string) bool {
	return slices.ContainsFunc(later, func(e incident.Entry) bool { return e.Event == event })
}

// escalates reports whether an operator was called at a time.
func escalates(later []incident.Entry, at time.Time) bool {
	return slices.ContainsFunc(later, func(e incident.Entry) bool { return e.Event == string(incident.Escalated) && e.At.Equal(at) })
}
