// Package report makes the monthly report from the availability history: how available each SQL Server and service was, what Hypervigil did
// or would have done about each outage, and for which faults that is enough evidence to allow actions. It is pure, and changes nothing.
//
//	period, err := report.PeriodOf("2026-11", zone)
//	r := report.Of(book, cfg, period)
package report

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/reporting/history"
)

// MonthFormat is how a month is named.
const MonthFormat = "2006-01"

// Period is a month in the configured time zone.
type Period struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"` // the beginning of the next month
}

// PeriodOf reads a month such as 2026-11.
func PeriodOf(month string, zone *time.Location) (Period, error) {
	t, err := time.Parse(MonthFormat, month)
	if err != nil || t.Year() < 2000 {
		return Period{}, fmt.Errorf("%q is not a month; use the year and the number of the month, such as 2026-11", display.Cut(month, 40))
	}
	first := func(m time.Month) time.Time {
		return history.Midnight(time.Date(t.Year(), m, 1, 12, 0, 0, 0, zone), zone, 0)
	}
	return Period{From: first(t.Month()), To: first(t.Month() + 1)}, nil
}

// Report is the report about one month. Its times are in the configured time zone.
type Report struct {
	Month    string `json:"month"`
	TimeZone string `json:"time_zone"`
	Period
	// Until is where the figures end: at To, unless the month is not over.
	Until time.Time `json:"until"`
	// Simulated says that the lab has made up at least a part of the month.
	Simulated     bool    `json:"simulated"`
	TargetPercent float64 `json:"target_percent"`
	Title         string  `json:"title"`
	Text          string  `json:"text"`
	// Availability has the lowest first, and Events and Outages the oldest. People are shown Listed and Events.
	Availability []Availability `json:"availability"`
	Events       []Event        `json:"events"`
	Outages      []Outage       `json:"outages"`
	Advice       []Advice       `json:"advice"`
	// Config has the lines for hypervigil.yml that follow from the advice; empty if nothing has to change.
	Config string `json:"config,omitempty"`
}

// Availability is the month of one SQL Server or service.
type Availability struct {
	history.Subject
	Label string `json:"label"`
	// Title is Label for a reader who does not know the names of Windows services.
	Title string `json:"title"`
	// Folded says that this is an Agent that was only out together with its SQL Server, and did not miss the target alone.
	Folded bool `json:"folded,omitempty"`
	// Percent and MetTarget are nil if no time counts.
	Percent   *float64 `json:"percent"`
	MetTarget *bool    `json:"met_target"`

	Up   Seconds `json:"up_seconds"`
	Down Seconds `json:"down_seconds"`
	// These do not count.
	Stopped     Seconds `json:"stopped_seconds"`
	Maintenance Seconds `json:"maintenance_seconds"`
	Unknown     Seconds `json:"unknown_seconds"`
	NotRunning  Seconds `json:"not_running_seconds"`
	Unrecorded  Seconds `json:"unrecorded_seconds"`

	// Outages counts the outages that were not on purpose. Omitted is how many of them Report.Outages does not list.
	Outages int `json:"outages"`
	Omitted int `json:"omitted_outages,omitempty"`
	// DownIfAllowed is an estimate of Down in mode act.
	DownIfAllowed Seconds `json:"estimated_down_if_allowed_seconds"`
	// Sooner counts the outages whose saving is missing from that estimate, because it is too small to estimate.
	Sooner int `json:"sooner_outages,omitempty"`
}

// Seconds is a duration in whole seconds.
type Seconds int64

func seconds(d time.Duration) Seconds { return Seconds(d.Round(time.Second) / time.Second) }

func (s Seconds) String() string { return history.Duration(time.Duration(s) * time.Second) }

// Of is the report about a month.
func Of(b *history.Book, cfg *config.Config, p Period) Report {
	settings := cfg.Receiver.Report
	r := Report{
		Month: p.From.Format(MonthFormat), TimeZone: settings.TimeZone, Period: p, Until: p.To, Simulated: b.Simulated(p.From),
		TargetPercent: settings.TargetPercent, Availability: []Availability{}, Events: []Event{}, Outages: []Outage{},
	}
	if b.Until.Before(p.To) {
		r.Until = latest(b.Until, p.From).In(p.From.Location()).Truncate(time.Second)
	}
	for _, s := range b.Subjects(p.From, p.To) {
		t := b.Totals(s, p.From, p.To)
		onlyUnrecorded := t == history.Totals{Unrecorded: t.Unrecorded}
		if onlyUnrecorded {
			continue
		}
		r.Availability = append(r.Availability, availabilityOf(s, t, settings.TargetPercent, b.Omitted(s, p.From, p.To)))
		for _, o := range b.Outages(s, p.From, p.To) {
			r.Outages = append(r.Outages, Outage{Subject: s, record: o})
		}
	}
	slices.SortStableFunc(r.Outages, func(a, b Outage) int { return a.record.From.Compare(b.record.From) })
	r.describe(cfg, b.Until)
	r.countOutages()
	r.findEvents(b)
	r.sortAvailability()
	if len(cfg.Clusters) > 1 {
		r.nameClusters()
	}
	r.Advice, r.Config = advise(cfg, r.Outages)
	r.Title = r.title()
	r.Text = r.text()
	return r
}

func availabilityOf(s history.Subject, t history.Totals, target float64, omitted int) Availability {
	a := Availability{
		Subject:       s,
		Label:         s.String(),
		Title:         plainName(s),
		Up:            seconds(t.Up),
		Down:          seconds(t.Down),
		Stopped:       seconds(t.Stopped),
		Maintenance:   seconds(t.Maintenance),
		Unknown:       seconds(t.Unknown),
		NotRunning:    seconds(t.NotRunning),
		Unrecorded:    seconds(t.Unrecorded),
		Outages:       omitted,
		Omitted:       omitted,
		DownIfAllowed: seconds(t.Down),
	}
	if ratio, known := t.Availability(); known {
		// The percentage is cut off after four decimals, so that rounding cannot lift it to the target. Adding 1e-6 keeps a floating-point
		// error from lowering the last decimal.
		percent := math.Floor(ratio*1e6+1e-6) / 1e4
		a.Percent = &percent
		a.MetTarget = new(percent >= target)
	}
	return a
}

func (r *Report) availabilityBySubject() map[history.Subject]*Availability {
	rows := map[history.Subject]*Availability{}
	for n := range r.Availability {
		rows[r.Availability[n].Subject] = &r.Availability[n]
	}
	return rows
}

// countOutages adds the number of outages, and their estimated differences, to the availability of each subject.
func (r *Report) countOutages() {
	rows := r.availabilityBySubject()
	last := map[history.Subject]*Outage{}
	for n := range r.Outages {
		o := &r.Outages[n]
		a := rows[o.Subject]
		if o.State == history.Down && !o.continues(last[o.Subject]) {
			a.Outages++
		}
		if o.Result == Sooner {
			a.Sooner++
		}
		last[o.Subject] = o
		a.DownIfAllowed = max(0, a.DownIfAllowed+o.Difference)
	}
}

// sortAvailability puts the lowest availability first, and an unknown one before all others.
func (r *Report) sortAvailability() {
	percent := func(a Availability) float64 {
		if a.Percent == nil {
			return -1
		}
		return *a.Percent
	}
	slices.SortStableFunc(r.Availability, func(a, b Availability) int {
		return int(math.Round(1e4 * (percent(a) - percent(b)))) // a percentage has four decimals
	})
}

// nameClusters adds the cluster to each name, because two of them can have VMs of the same name.
func (r *Report) nameClusters() {
	for n, a := range r.Availability {
		r.Availability[n].Label += " (" + a.Cluster + ")"
		r.Availability[n].Title += " (" + a.Cluster + ")"
	}
	for n, e := range r.Events {
		r.Events[n].Title += " (" + e.Cluster + ")"
	}
	for n, o := range r.Outages {
		r.Outages[n].Title += " (" + o.Cluster + ")"
	}
}

// Shown is the availability for people. It is never rounded up.
func (a Availability) Shown() string {
	switch {
	case a.Percent == nil:
		return "unknown"
	case *a.Percent == 100:
		return "100 %"
	}
	return strconv.FormatFloat(math.Floor(*a.Percent*1e3+1e-6)/1e3, 'f', 3, 64) + " %"
}

// Missed reports whether the subject is known to have missed the target.
func (a Availability) Missed() bool { return a.MetTarget != nil && !*a.MetTarget }

// NotCounted lists the time that does not count, with its reasons.
func (a Availability) NotCounted() []string {
	var list []string
	for _, part := range []struct {
		time Seconds
		why  string
	}{
		{a.Stopped, "stopped on purpose"},
		{a.Maintenance, "in maintenance"},
		{a.Unknown, "not visible to Hypervigil"},
		{a.NotRunning, "Hypervigil not running"},
		{a.Unrecorded, "not monitored"},
	} {
		if part.time > 0 {
			list = append(list, part.time.String()+" "+part.why)
		}
	}
	return list
}

// IfAllowed is DownIfAllowed for people; empty if the subject was not down.
func (a Availability) IfAllowed() string {
	switch {
	case a.DownIfAllowed != a.Down:
		return "about " + a.DownIfAllowed.String()
	case a.Sooner > 0:
		return "less than " + a.Down.String()
	case a.Down > 0:
		return "the same"
	}
	return ""
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

func earliest(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}
