package chart

import (
	"fmt"
	"html/template"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/reporting/history"
)

// look is how a strip shows a day. Each has a shape of its own, besides its colour.
type look struct {
	class, name string
	y           int // of the middle of its bar; the style sets the height
}

// The looks, as indexes into looks.
const (
	lookUp = iota
	lookBrief
	lookDown
	lookStopped
	lookUnknown
	lookUnrecorded
)

// looks is never modified.
var looks = [...]look{
	lookUp:         {"d-up", "up", 13},
	lookBrief:      {"d-brief", "down for seconds", 11},
	lookDown:       {"d-down", "down for longer", 8},
	lookStopped:    {"d-stopped", "stopped on purpose or in maintenance", 12},
	lookUnknown:    {"d-unknown", "partly not known", 13},
	lookUnrecorded: {"d-none", "not recorded", 15},
}

func lookOf(d history.Day) int {
	switch d.State() {
	case history.Up:
		return lookUp
	case history.Down:
		if d.Down < time.Minute {
			return lookBrief
		}
		return lookDown
	case history.Stopped, history.Maintenance:
		return lookStopped
	case history.Unknown, history.NotRunning, history.Mixed:
		return lookUnknown
	case history.Unrecorded:
	}
	return lookUnrecorded
}

// Strip draws a bar for each day. A run of equal days is one dashed line, which keeps a page with hundreds of strips small. A day on
// which something happened has a line of its own, whose title says what.
func Strip(days []history.Day) template.HTML {
	var paths strings.Builder
	var counts [len(looks)]int
	for n := 0; n < len(days); {
		l, run, title := lookOf(days[n]), 1, ""
		switch d := days[n]; l {
		case lookBrief, lookDown:
			title = "down for " + history.Duration(d.Down)
		case lookStopped:
			title = looks[l].name + " for " + history.Duration(d.Stopped+d.Maintenance)
		case lookUnknown:
			title = "not known for " + history.Duration(d.Unknown+d.NotRunning)
		default:
			for n+run < len(days) && lookOf(days[n+run]) == l {
				run++
			}
		}
		if title != "" {
			title = "<title>" + days[n].From.Format("2 Jan") + ": " + title + "</title>"
		}
		fmt.Fprintf(&paths, `<path class="%s" d="M%d %dh%d">%s</path>`, looks[l].class, 10*n, looks[l].y, 10*run-2, title)
		counts[l] += run
		n += run
	}
	var words []string
	for l, n := range counts {
		if n > 0 {
			words = append(words, display.Plural(n, "day")+" "+looks[l].name)
		}
	}
	return template.HTML(fmt.Sprintf(`<svg class="strip" viewBox="0 0 %d 16" preserveAspectRatio="none" role="img" aria-label="%s">%s</svg>`,
		10*len(days)-2, strings.Join(words, ", "), paths.String())) // only our own words and numbers
}

// StripLegend explains the bars of a strip.
func StripLegend() template.HTML {
	var b strings.Builder
	for _, l := range looks {
		fmt.Fprintf(&b, `<span><svg viewBox="0 0 8 16" aria-hidden="true"><path class="%s" d="M0 %dh8"/></svg> %s</span> `, l.class, l.y, l.name)
	}
	return template.HTML(b.String()) // only our own words and numbers
}
