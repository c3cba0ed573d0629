package report

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/reporting/history"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// The notes below the parts of a report, in every format for people.
const (
	NoteSimulated = "Simulated: the lab has made up at least a part of this month. It says nothing about a real SQL Server."
	NoteAdvice    = "\"Allow\": Hypervigil repairs this by itself. \"Ask first\": it waits for an operator's approval. " +
		"The advice follows from this month alone, and changes nothing by itself."
	NoteEvents = "\"After\" counts from the beginning of the outage. " +
		"Where Hypervigil did not act, savings are estimates: they assume that the first action helps, " +
		"and takes 2 min for a service or 7 min for a whole machine. If somebody repaired it faster, only Hypervigil's head start is given."

	noteAvailability = "\"Available\" is the share of the counted time in which it answered. " +
		"\"With automatic recovery\" estimates the downtime if Hypervigil had always been allowed to act. A needless action makes it longer."
	noteAgent = " A job scheduler (SQL Server Agent) runs scheduled work, such as backups. It is listed only if it was out while its " +
		"SQL Server worked, or if it alone missed the target. Its figures include the times when both were down."
)

// AvailabilityNote explains the table of availability.
func (r *Report) AvailabilityNote() string {
	for _, a := range r.Listed() {
		_, isAgent := a.ServerOfAgent()
		if isAgent && r.Events != nil { // an earlier release has no events, and lists every Agent
			return noteAvailability + noteAgent
		}
	}
	return noteAvailability
}

// Failures lists the events that count as downtime.
func (r *Report) Failures() []Event {
	return slices.DeleteFunc(slices.Clone(r.Events), func(e Event) bool { return e.State != history.Down })
}

// Headline is the result of the month: Degraded if a subject missed the target, and Unknown if no time counts.
func (r *Report) Headline() overview.Headline {
	h := overview.Headline{Title: r.Title, Text: r.Text, State: overview.Unknown}
	switch {
	case slices.ContainsFunc(r.Listed(), Availability.Missed):
		h.State = overview.Degraded
	case slices.ContainsFunc(r.Listed(), func(a Availability) bool { return a.MetTarget != nil }):
		h.State = overview.Healthy
	}
	return h
}

// Name is the month in words.
func (r *Report) Name() string { return r.From.Format("January 2006") }

// Covers says which time the figures are about.
func (r *Report) Covers() string {
	return r.From.Format("2 Jan 2006 15:04") + " to " + r.Until.Format("2 Jan 2006 15:04") + ", time zone " + r.TimeZone
}

// Target is the target for people.
func (r *Report) Target() string { return strconv.FormatFloat(r.TargetPercent, 'f', -1, 64) + " %" }

// Omissions says which subjects had more outages than the report lists.
func (r *Report) Omissions() []string {
	var list []string
	for _, a := range r.Listed() {
		if a.Omitted > 0 {
			list = append(list, fmt.Sprintf("%s had %d more outages, which are not listed. Its availability includes them.", a.Title, a.Omitted))
		}
	}
	return list
}

// tally counts the SQL Servers, or the other services.
type tally struct{ all, met, unknown int }

func (r *Report) tallies() (servers, services tally) {
	for _, a := range r.Listed() {
		t := &servers
		if a.Service {
			t = &services
		}
		t.all++
		switch {
		case a.MetTarget == nil:
			t.unknown++
		case *a.MetTarget:
			t.met++
		}
	}
	return servers, services
}

// metOfAll says how many met the target, such as "3 of 4 SQL Servers".
func (t tally) metOfAll(what string) string {
	return fmt.Sprintf("%d of %s", t.met, display.Plural(t.all, what))
}

func (r *Report) title() string {
	servers, services := r.tallies()
	when := "In " + r.Name()
	if r.Until.Before(r.To) {
		when += " so far"
	}
	switch {
	case servers.all > 0:
		return when + ", " + servers.metOfAll("SQL Server") + " met the target of " + r.Target()
	case services.all > 0:
		return when + ", " + services.metOfAll("service") + " met the target of " + r.Target()
	}
	return "Nothing was recorded in " + r.Name()
}

func (r *Report) text() string {
	if len(r.Availability) == 0 {
		return "The history begins with the first start of Hypervigil. The setting receiver.report.keep_months says how long it is kept."
	}
	var parts []string
	var worst Availability
	var counted, unseen Seconds
	for _, a := range r.Listed() {
		if a.Down > worst.Down {
			worst = a
		}
		counted += a.Up + a.Down
		unseen += a.Unknown + a.NotRunning + a.Unrecorded
	}
	failures := len(r.Failures())
	if failures > 0 && len(r.Omissions()) == 0 {
		parts = append(parts, display.Plural(failures, "event")+" caused unplanned downtime.")
	}
	if worst.Down == 0 {
		parts = append(parts, "No outage was seen.")
	} else {
		parts = append(parts, "Most downtime: "+worst.Title+", "+worst.Down.String()+" in all.")
	}
	if worst.DownIfAllowed < worst.Down {
		parts = append(parts, "Automatic recovery would have cut this to an estimated "+worst.DownIfAllowed.String()+".")
	}
	var needless []string
	for _, a := range r.Advice {
		needless = append(needless, a.needlessOn...)
	}
	if len(needless) > 0 {
		parts = append(parts, "In "+display.Plural(len(needless), "case")+", acting would have been needless: "+shortList(needless)+".")
	}
	servers, services := r.tallies()
	if servers.all > 0 && services.all > 0 {
		parts = append(parts, services.metOfAll("other service")+" met the target.")
	}
	total := counted + unseen
	if unseen*100 > total { // more than 1 %
		parts = append(parts, fmt.Sprintf("Hypervigil did not see %d %% of the time.", unseen*100/total))
	}
	return strings.Join(parts, " ")
}
