// Package chart reads the console's charts from Prometheus, and computes their lines, scales and descriptions. It also draws the strips
// of 30 days. It keeps no state.
//
//	page := chart.Read(ctx, prometheus, chart.Request{Subject: chart.VM("hv-cl1", "SQL01"), Period: chart.Last(24*time.Hour, now)})
//
// A chart is one SVG path, and the page's style gives it size and colour. No library draws it: those for browsers need a script and paint
// on a canvas, which a screen reader cannot read, and those for Go fix colours and fonts in the picture.
package chart

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/platform/display"
)

// The coordinates of a chart, as in the viewBox of its SVG.
const (
	width  = 1000
	height = 100
)

// points is the largest number of points in a line.
const points = 240

// Period is the time that a chart shows.
type Period struct {
	From, To time.Time
	Live     bool // it ends now
}

// Last is the period that ends now.
func Last(d time.Duration, now time.Time) Period {
	to := now.Truncate(time.Second)
	return Period{From: to.Add(-d), To: to, Live: true}
}

// Since returns the period without its part before a time. It may begin a little earlier, so that a step is a whole number of seconds.
func (p Period) Since(t time.Time) Period {
	const shortest = points * time.Second
	length := max(p.To.Sub(t), 0).Truncate(shortest)
	if length < p.To.Sub(p.From) {
		p.From = p.To.Add(-length - shortest)
	}
	return p
}

// Around is the hour around a time, or the last hour if that is not over yet.
func Around(t, now time.Time) Period {
	if to := t.Add(30 * time.Minute).Truncate(time.Second); to.Before(now) {
		return Period{From: to.Add(-time.Hour), To: to}
	}
	return Last(time.Hour, now)
}

// Step is the time that one point covers.
func (p Period) Step() time.Duration { return p.To.Sub(p.From) / points }

// x is the position of a time, within the chart.
func (p Period) x(t time.Time) float64 {
	return round(width * min(max(t.Sub(p.From).Seconds()/p.To.Sub(p.From).Seconds(), 0), 1))
}

func round(v float64) float64 { return math.Round(10*v) / 10 }

// Event is an outage or an action.
type Event struct {
	From, To time.Time // the same for an action
	Action   bool
	// Of is the SQL Server or the service; empty for the whole machine.
	Of   string
	Text string
}

// Mark is an event in a chart.
type Mark struct {
	Event
	X, Width float64
}

// Chart is one line, ready for a template.
type Chart struct {
	Title string
	Of    string // the SQL Server, service or volume; empty for the whole machine
	// Now is the present value; empty if there is none, or if the period is over.
	Now string
	// Top and Bottom are the ends of the scale.
	Top, Bottom string
	// Line is an SVG path; empty if there are no values.
	Line  string
	Marks []Mark
	// Forecast says when the line reaches its limit, if it leads there.
	Forecast string
	// Description says in words what the picture shows.
	Description string
}

// point is the value of the step that ends at a time.
type point struct {
	at    time.Time
	value float64
}

// draw makes the chart of one series.
func (k kind) draw(of string, values []point, p Period, events []Event) Chart {
	c := Chart{Title: k.title, Of: of, Marks: k.marks(of, p, events)}
	if len(values) == 0 {
		return c
	}
	lowest := values[0].value
	highest := values[0].value
	for _, v := range values {
		lowest = min(lowest, v.value)
		highest = max(highest, v.value)
	}
	bottom, top := k.unit.scale(lowest, highest)
	c.Bottom = k.unit.format(bottom)
	c.Top = k.unit.format(top)
	c.Line = line(values, p, bottom, top)
	c.Description = fmt.Sprintf("From %s to %s. Lowest %s, highest %s.", k.unit.format(values[0].value),
		k.unit.format(values[len(values)-1].value), k.unit.format(lowest), k.unit.format(highest))
	if missing := points - len(values); missing > 0 {
		c.Description += " No data for " + display.Duration(time.Duration(missing)*p.Step()) + "."
	}
	if len(c.Marks) > 0 {
		c.Description += " " + countMarks(c.Marks) + "."
	}
	return c
}

// line is the SVG path through some points, on a scale from bottom to top. It has a gap where a point is missing.
func line(values []point, p Period, bottom, top float64) string {
	var path strings.Builder
	for n, v := range values {
		inScale := min(max(v.value, bottom), top)
		x := p.x(v.at)
		y := round(height * (top - inScale) / (top - bottom))
		afterGap := n == 0 || v.at.Sub(values[n-1].at) > p.Step()*3/2
		if afterGap {
			fmt.Fprintf(&path, "M%g %gh0", x, y) // h0 shows a single point between two gaps
		} else {
			fmt.Fprintf(&path, "L%g %g", x, y)
		}
	}
	return path.String()
}

// countMarks says how many outages and actions there are.
func countMarks(marks []Mark) string {
	actions := 0
	for _, m := range marks {
		if m.Action {
			actions++
		}
	}
	return display.Plural(len(marks)-actions, "outage") + ", " + display.Plural(actions, "action")
}

// marks are the events of the period that concern a series. Of those that fall on the same spot, the first stays.
func (k kind) marks(of string, p Period, events []Event) (list []Mark) {
	type position struct {
		action   bool
		x, width float64
	}
	taken := map[position]bool{}
	perSubject := k.by == byInstance || k.by == byService
	for _, e := range events {
		aboutAnother := perSubject && e.Of != "" && !strings.EqualFold(e.Of, of)
		outsidePeriod := e.To.Before(p.From) || e.From.After(p.To)
		if aboutAnother || outsidePeriod {
			continue
		}
		x := p.x(e.From)
		w := round(p.x(e.To) - p.x(e.From))
		spot := position{action: e.Action, x: math.Round(x), width: math.Round(w)}
		if !taken[spot] {
			taken[spot] = true
			list = append(list, Mark{Event: e, X: x, Width: w})
		}
	}
	return list
}
