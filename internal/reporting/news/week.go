package news

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/history"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
	"github.com/hypervigil/hypervigil/internal/reporting/report"
)

const (
	// alertsFresh is how old the list of the firing alerts may be for a message that all is well.
	alertsFresh = time.Minute
	// wholeWeek is the percentage from which a week counts as observed. Each restart leaves a short gap.
	wholeWeek = 99
)

// Week is the message about a week. Its figures are those of the report, and its verdict is that of the console's overview.
func Week(f Facts, period report.Period, view overview.Overview) Text {
	w := weekOf(report.Of(f.History, f.State.Config, period), period)
	alerts := openAlertsOf(view)
	lines := []string{
		"Now: " + view.Headline.Title + ".",
		alerts.line(),
		w.observedLine(),
		w.availabilityLine(),
		w.outagesLine(),
		fmt.Sprintf("Recoveries by Hypervigil: %d.", len(w.recovered)),
		fmt.Sprintf("Incidents that an operator had to end: %d.", len(w.endedByOperator)),
		"This message comes each week. If it does not, check Hypervigil and this channel.",
	}
	if w.report.Simulated {
		lines = slices.Insert(lines, 0, "The lab has made up a part of this week.")
	}
	return Text{Summary: "Weekly message: " + verdict(view, alerts, w) + ".", Description: strings.Join(lines, "\n")}
}

// verdict is the most important fact. What is unknown is never well.
func verdict(view overview.Overview, alerts openAlerts, w week) string {
	switch {
	case view.Headline.State != overview.Healthy || view.Headline.NeedsOperator || !view.AllHealthy():
		return view.Headline.Title
	case !alerts.known:
		return "Hypervigil does not know which alerts fire"
	case len(alerts.summaries) > 0:
		return view.Headline.Title + ", with " + display.Plural(len(alerts.summaries), "open warning")
	case len(w.missed) > 0:
		return fmt.Sprintf("Everything is healthy now, but %d of %d missed the target of %s",
			len(w.missed), len(w.report.Listed()), w.report.Target())
	case w.observedPercent() < wholeWeek:
		return fmt.Sprintf("Everything is healthy now, but Hypervigil observed only %d %% of the week", w.observedPercent())
	}
	return "Everything is healthy"
}

// openAlerts are the alerts that wait for an operator.
type openAlerts struct {
	known     bool
	summaries []string
	silenced  int
}

func openAlertsOf(view overview.Overview) openAlerts {
	if view.Alerts == nil || view.At.Sub(view.Alerts.At) > alertsFresh {
		return openAlerts{}
	}
	open := openAlerts{known: true}
	for _, a := range view.Alerts.Firing {
		switch {
		case a.Over, a.Recovery:
		case a.Silenced:
			open.silenced++
		default:
			open.summaries = append(open.summaries, a.Summary)
		}
	}
	return open
}

func (a openAlerts) line() string {
	if !a.known {
		return "Open warnings: unknown, because Alertmanager has not answered recently."
	}
	line := fmt.Sprintf("Open warnings: %d.", len(a.summaries))
	if a.silenced > 0 {
		line += fmt.Sprintf(" Silenced alerts: %d.", a.silenced)
	}
	for _, summary := range a.summaries[:min(len(a.summaries), maxListed)] {
		line += "\n- " + summary
	}
	if more := len(a.summaries) - maxListed; more > 0 {
		line += fmt.Sprintf("\n- and %d more", more)
	}
	return line
}

// week has the figures of a report.
type week struct {
	report report.Report
	period report.Period
	// observed is the time in which the health was known, as an average of all SQL Servers and services.
	observed time.Duration
	omitted  int      // outages that no event lists
	missed   []string // the names of those that missed the target, each with its availability
	// The numbers of events. One event can have several outages and incidents.
	recovered, endedByOperator map[int]bool
}

func weekOf(r report.Report, period report.Period) week {
	w := week{report: r, period: period, recovered: map[int]bool{}, endedByOperator: map[int]bool{}}
	var observed report.Seconds
	for _, a := range r.Listed() {
		observed += a.Up + a.Down + a.Stopped + a.Maintenance
		w.omitted += a.Omitted
		if a.Missed() {
			w.missed = append(w.missed, a.Title+" ("+a.Shown()+")")
		}
	}
	if len(r.Listed()) > 0 {
		w.observed = time.Duration(observed) * time.Second / time.Duration(len(r.Listed()))
	}
	for _, o := range r.Outages {
		switch {
		case o.Result == report.Helped:
			w.recovered[o.Event] = true
		case endedByOperator(o):
			w.endedByOperator[o.Event] = true
		}
	}
	return w
}

// endedByOperator reports whether somebody had to repair a fault. Planned work is no fault.
func endedByOperator(o report.Outage) bool {
	planned := o.Fault.ByHand() || o.State == history.Stopped || o.State == history.Maintenance
	return !planned && (o.RepairedBy == incident.ByPerson || o.RepairedBy == incident.BySomebodyElse)
}

// observedPercent is never rounded up.
func (w week) observedPercent() int { return int(100 * w.observed / w.period.To.Sub(w.period.From)) }

func (w week) observedLine() string {
	const layout = "Mon 2 Jan 15:04"
	return fmt.Sprintf("Week: %s to %s. Hypervigil observed %d %% of it.",
		w.period.From.Format(layout), w.period.To.Format(layout+" MST"), w.observedPercent())
}

// outagesLine counts the events that took something down, and lists the longest.
func (w week) outagesLine() string {
	events := w.report.Failures()
	slices.SortStableFunc(events, func(a, b report.Event) int { return cmp.Compare(b.LongestDown(), a.LongestDown()) })
	count := len(events) + w.omitted
	shown := events[:min(len(events), maxListed)]
	line := fmt.Sprintf("Outages: %d.", count)
	for _, e := range shown {
		var affected []string
		for _, a := range e.Affected {
			affected = append(affected, a.Text)
		}
		line += fmt.Sprintf("\n- %s: %s (%s).", e.From.Format("Mon 15:04"), e.Title, listed(affected))
	}
	if count > len(shown) {
		line += fmt.Sprintf("\n- and %d more", count-len(shown))
	}
	return line
}

func (w week) availabilityLine() string {
	var known []report.Availability // the lowest first
	for _, a := range w.report.Listed() {
		if a.Percent != nil {
			known = append(known, a)
		}
	}
	if len(known) == 0 {
		return "Availability: unknown."
	}
	line := "Availability: " + known[0].Shown() + "."
	switch {
	case len(w.missed) > 0:
		line = "Availability below the target of " + w.report.Target() + ": " + listed(w.missed) + "."
	case known[0].Down > 0:
		line = fmt.Sprintf("Lowest availability: %s (%s, down for %s).", known[0].Shown(), known[0].Title, known[0].Down)
	}
	if unknown := len(w.report.Listed()) - len(known); unknown > 0 {
		line += fmt.Sprintf(" It is unknown for %d of %d.", unknown, len(w.report.Listed()))
	}
	return line
}
