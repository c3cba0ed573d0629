package checkup

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/setup/finding"
	"github.com/hypervigil/hypervigil/rules"
)

// check is a condition, and what it means to somebody who has neither Prometheus nor Hypervigil's receiver.
type check struct {
	// name is the name of an alerting rule, unless expr is set.
	name string
	// expr is the PromQL condition of a check of our own. It is empty if the check uses an alerting rule.
	expr string
	// alert is the alerting rule that expr replaces, if there is such a rule. The finding links to the runbook of that rule.
	alert string
	// needs is the layer without which the check does not apply. The function checks makes an empty one LayerWindows.
	needs config.Layer
	// urgency is left empty in the lists now, soon and later. The function checks fills it in.
	urgency    Urgency
	title, why string
	// Each command of fix is repeated for each location, and can name the location: see placeholders.
	fix finding.Fix
	// detail says what the value means at a place.
	detail func(v float64) string
	// ofVM is true if the place is the VM, whichever of its SQL Servers shows the problem.
	ofVM bool
	// ofNode is true if the cause is the node of a VM. The place is then that node, and its VMs are the detail.
	ofNode bool
	// state is what the table of SQL Servers shows instead of the error of the connection, which a firewall can change.
	state string
	// explains lists checks with the same cause. They are not reported at a place where this check is. It does not repeat the alerts that
	// rules.Explained lists.
	explains []string
	// explainsLike is an alerting rule. A check of our own also explains all that rules.Explained lists for this rule.
	explainsLike string
}

// explained lists all checks that are not reported where this one is.
func (c check) explained() []string {
	return slices.Concat(c.explains, rules.Explained(cmp.Or(c.explainsLike, c.name)))
}

// checks lists everything that is looked for, the most urgent first. Most commands are those of the runbooks.
func checks() []check {
	var all []check
	for _, part := range []struct {
		urgency Urgency
		checks  []check
	}{{Now, now()}, {Soon, soon()}, {Later, later()}} {
		for _, c := range part.checks {
			c.urgency = part.urgency
			all = append(all, c)
		}
		for _, c := range slices.Concat(leftOutChecks(), volumeChecks(), groupChecks(), partChecks(), editionChecks(), hostChecks()) {
			if c.urgency == part.urgency {
				all = append(all, c)
			}
		}
	}
	for n := range all {
		all[n].needs = cmp.Or(all[n].needs, config.LayerWindows)
	}
	return all
}

// checksOn lists the checks of a layer, in its words.
func checksOn(layer config.Layer) []check {
	list := slices.DeleteFunc(checks(), func(c check) bool { return !layer.Has(c.needs) })
	words := replacerFor(layer)
	for n, c := range list {
		list[n].title = words.Replace(c.title)
		list[n].why = words.Replace(c.why)
		for i, step := range c.fix {
			c.fix[i].Text = words.Replace(step.Text)
		}
	}
	return list
}

func count(what string) func(float64) string {
	return func(v float64) string { return display.Plural(int(v), what) }
}

func percent(what string) func(float64) string {
	return func(v float64) string { return fmt.Sprintf("%.0f %% %s", v*100, what) }
}

func age(seconds float64) string { return days(time.Duration(seconds)*time.Second) + " old" }

// free formats free space. A value below 1 is a share of the volume, and any other a number of bytes.
func free(v float64) string {
	if v < 1 {
		return percent("free")(v)
	}
	return size(v) + " free"
}

// size is a number of bytes as administrators read it.
func size(bytes float64) string { return fmt.Sprintf("%.3g GB", bytes/(1<<30)) }

// days is a duration without details.
func days(d time.Duration) string {
	const day = 24 * time.Hour
	if d < 2*day {
		return fmt.Sprintf("%d h", int(d.Hours()))
	}
	return fmt.Sprintf("%d days", int(d/day))
}
