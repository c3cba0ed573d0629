package console

import (
	"time"

	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// maxAlike is how many alerts of one name a page lists.
const maxAlike = 20

// alertList are the firing alerts on a page, one entry for each name and severity.
type alertList struct {
	overview.Alerts
	Groups []alertGroup
}

// alertGroup is an alert with the others of its name.
type alertGroup struct {
	overview.Alert
	Others []overview.Alert
	More   int // that are not listed
}

// Mark is the class of the severity, and Word its name.
func (g alertGroup) Mark() string {
	switch {
	case g.Over:
		return "ok"
	case g.Silenced:
		return "pause"
	case g.Recovery:
		return "act"
	case g.Pages():
		return "bad"
	case g.Severity == "warning":
		return "warn"
	}
	return "off"
}

// Word says what the alert is for.
func (g alertGroup) Word() string {
	switch {
	case g.Over:
		return "Over"
	case g.Silenced:
		return "Silenced"
	case g.Recovery:
		return "For recovery"
	}
	return overview.Upper(g.Severity)
}

// Count says how many others there are.
func (g alertGroup) Count() string {
	return display.Plural(len(g.Others)+g.More, "more alert") + " of this kind"
}

// Path is the page of the alert's VM.
func (g alertGroup) Path() string { return vmPath(g.Cluster, g.VM.Name) }

// card is a fault with the alerts that say the same.
type card struct {
	overview.Cause
	Alerts []overview.Alert
	// Heading is the title or, if the headline has that, what the fault affects.
	Heading string
}

// Count says how many alerts there are.
func (c card) Count() string { return display.Plural(len(c.Alerts), "alert") }

// Listed are the first alerts.
func (c card) Listed() []overview.Alert { return c.Alerts[:len(c.Alerts)-c.More()] }

// More counts the alerts that are not listed.
func (c card) More() int { return max(0, len(c.Alerts)-maxAlike) }

// fold moves each alert into the card of its incident, and returns the others.
func fold(l *overview.Alerts, cards ...[]card) *overview.Alerts {
	if l == nil {
		return nil
	}
	of := map[string]*card{}
	for _, list := range cards {
		for n := range list {
			for _, a := range list[n].Affected {
				of[a.Incident] = &list[n]
			}
		}
	}
	rest := *l
	rest.Firing = nil
	for _, a := range l.Firing {
		if c := of[a.Incident]; c != nil {
			c.Alerts = append(c.Alerts, a)
		} else {
			rest.Firing = append(rest.Firing, a)
		}
	}
	return &rest
}

// view is the overview with the firing alerts.
func (c *console) view() overview.Overview {
	o := overview.Of(c.State(), time.Now())
	if c.Process != nil {
		o.AddProcess(c.Process())
	}
	if l := c.alerts(); l != nil {
		o.Add(*l)
	}
	return o
}

func (c *console) alerts() *overview.Alerts {
	if c.Alerts == nil {
		return nil
	}
	l := c.Alerts()
	if l == nil {
		return nil
	}
	return l.Compared(c.State(), time.Now())
}

// grouped prepares alerts for a page; nil if they are not known.
func grouped(l *overview.Alerts) *alertList {
	if l == nil {
		return nil
	}
	list, index := &alertList{Alerts: *l}, map[[3]string]int{}
	for _, a := range l.Firing {
		g := alertGroup{Alert: a}
		key := [3]string{a.Name, a.Severity, g.Word()}
		n, known := index[key]
		switch {
		case !known:
			index[key] = len(list.Groups)
			list.Groups = append(list.Groups, g)
		case len(list.Groups[n].Others) < maxAlike:
			list.Groups[n].Others = append(list.Groups[n].Others, a)
		default:
			list.Groups[n].More++
		}
	}
	return list
}
