package ctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// These end "status" with their own exit codes.
var (
	errNeedsYou   = errors.New("something needs an operator")
	errNotHealthy = errors.New("not every SQL Server, service and channel is known to be healthy")
)

// addStatus adds "status".
func (l *commandLine) addStatus(ctx context.Context) {
	var all bool
	c := l.receiver.flags(l.app.Command("status", "Show whether anything needs you, then one line for each SQL Server and service, "+
		"and the firing alerts. The exit status is 0 if all of them are healthy and nothing needs you, 3 if something needs you, "+
		"4 if one is down or unknown, or a channel fails, and that does not need you yet, and 1 after an error. "+
		"With --output nagios, it prints one line and has the exit statuses of a Nagios plugin."))
	l.format.flag(c)
	c.Flag("all", "Also show the hosts, every SQL Server and service of a large site, and the faults that ended in the last 24 h.").
		BoolVar(&all)
	examples(c, "status", "status --output nagios")
	l.withReceiver(c, func(a *api) error {
		if l.format.nagios {
			return nagiosStatus(ctx, l.stdout, a)
		}
		var o overview.Overview
		raw, err := a.get(ctx, &o, "overview")
		switch {
		case isNotFound(err):
			return fmt.Errorf("%s has no overview. If this is not the port of Hypervigil's console (default: 9878), correct the URL. "+
				"If Hypervigil is older than this program, use %s incidents", a.base.Host, program)
		case err != nil:
			return err
		case l.format.json:
			_, err = l.stdout.Write(raw)
		default:
			err = writeStatus(l.stdout, o, detail(all))
		}
		switch {
		case err != nil:
			return err
		case o.Headline.NeedsOperator:
			return errNeedsYou
		case !o.AllHealthy(), len(o.Hypervigil.ChannelFaults) > 0:
			return errNotHealthy
		}
		return nil
	})
}

func writeStatus(w io.Writer, o overview.Overview, level detail) error {
	p := &printer{w: w}
	shortIDs := shortNames(o)
	p.headline(o)
	p.causes(o)
	if o.Headline.Incident != "" {
		p.machineFaults(o.Alerts)
	}
	p.channelFaults(o)
	p.receiverProblems(o)
	p.servers(o, shortIDs, level)
	p.services(o, shortIDs, level)
	p.alerts(o.Alerts, o.At, (*overview.Alert).Pages)
	p.maintenancesAndPauses(o)
	p.changes(o.Changes, level)
	p.line("")
	p.ownState(o)
	p.channels(o, level)
	for _, c := range o.Clusters {
		p.cluster(c, level)
	}
	if level == full {
		p.ended(o, shortIDs)
	}
	if len(o.Causes) > 0 {
		first := o.Causes[0].Incident
		p.heading("To see more about a fault, run: " + program + " explain " + display.Shell(cmp.Or(shortIDs[first], first)))
	}
	return p.err
}

func (p *printer) headline(o overview.Overview) {
	h := o.Headline
	paint(p.w, headlineColour(h), func() { p.prose("", dotted(h.Title)) })
	switch {
	case h.Advice != "":
		p.prose("  ", h.Advice)
	case h.Incident != "": // the list of faults has the text
	case !h.Until.IsZero():
		p.prose("  ", "Until "+display.Clock(h.Until, o.At)+". "+h.Text)
	default:
		p.prose("  ", h.Text)
	}
}

func (p *printer) maintenancesAndPauses(o overview.Overview) {
	if len(o.Maintenances) > 0 {
		p.heading("In maintenance")
	}
	for _, m := range o.Maintenances {
		p.prose("  ", fmt.Sprintf("%s until %s by %s: %s (%s)", m.Scope(), display.Clock(m.Until, o.At), m.Starter(), m.Reason, m.ID))
	}
	if len(o.Pauses) > 0 {
		p.heading("Paused")
	}
	for _, pause := range o.Pauses {
		p.prose("  ", fmt.Sprintf("%s until %s by %s: %s (%s)", pause.Scope, display.Clock(pause.Expires, o.At), pause.Owner,
			pause.Reason, pause.ID))
	}
}

// ownState writes whether Hypervigil itself works, and what keeps it from acting.
func (p *printer) ownState(o overview.Overview) {
	own := o.Hypervigil
	text := sentence(own.Text)
	inHeadline := o.Headline.Incident == "" && strings.Contains(o.Headline.Text, own.Text)
	if inHeadline {
		text = sentence(own.Word())
	}
	if !strings.HasPrefix(text, "Hypervigil") {
		text = "Hypervigil: " + text
	}
	p.prose("", text+" "+describeRecovery(own.Recovery, o.Terms()))
	for _, what := range own.Missing {
		p.prose("  - ", what)
	}
	for _, obstacle := range own.Obstacles() {
		p.prose("  - ", sentence(obstacle.Describe()))
	}
	if own.LimitNote() != "" {
		p.prose("  ", own.LimitNote())
	}
	for _, lack := range own.Unnotified {
		p.prose("  - ", "In hypervigil.yml, "+lack+".")
	}
}

// describeRecovery says for how many VMs Hypervigil acts.
func describeRecovery(vmsByMode map[string]int, terms overview.Terms) string {
	modes := []struct{ name, text string }{
		{string(config.Act), "on"},
		{string(config.Propose), "with approval"},
		{string(config.Observe), "off, only reports"},
		{overview.OnHold, "on hold"},
		{overview.Unreliable, "not reliable"},
	}
	var parts []string
	for _, mode := range modes {
		if n := vmsByMode[mode.name]; n > 0 {
			parts = append(parts, fmt.Sprintf("%s (%s)", mode.text, plural(n, terms.VM)))
		}
	}
	return "Automatic recovery: " + strings.Join(parts, ", ") + "."
}

// maxCauses is how many faults status explains; the list below has all SQL Servers.
const maxCauses = 5

// causes explains the most urgent faults.
func (p *printer) causes(o overview.Overview) {
	// "No action needed" would be wrong while something else that may concern these VMs needs an operator.
	headlineAdvises := o.Headline.Advice != "" || o.Headline.State == overview.Degraded
	otherNeedsOperator := headlineAdvises || needsOperatorWithoutIncident(o.Headline) || len(o.Calling()) > 0
	for _, c := range o.Causes[:min(len(o.Causes), maxCauses)] {
		text := dotted(c.Title) + " " + dotted(c.Text)
		switch {
		case c.AcknowledgedBy != "":
			text += " " + dotted(c.AtWork())
		case !c.NeedsOperator && !otherNeedsOperator:
			text += " " + c.NoAction()
		}
		p.prose("  ", text)
	}
	if more := len(o.Causes) + o.MoreCauses - maxCauses; more > 0 {
		p.line("  %s more. To list them, run: %s incidents", plural(more, "fault"), program)
	}
}

// ended lists the faults that are over.
func (p *printer) ended(o overview.Overview, shortIDs map[string]string) {
	for n, c := range o.Healed {
		if n == 0 {
			p.heading("Ended in the last 24 h")
		}
		id := cmp.Or(shortIDs[c.Incident], c.Incident)
		p.prose("  ", fmt.Sprintf("%s  %s at %s. %s", id, c.Word(), display.Clock(c.Ended, o.At), dotted(c.Title)))
	}
	if o.MoreHealed > 0 {
		p.line("  and %d more, which %s incidents lists", o.MoreHealed, program)
	}
}

// cluster writes a line about a cluster, and one for each availability group that is not healthy. In full, it lists all groups and nodes.
func (p *printer) cluster(cluster overview.Cluster, level detail) {
	state := overview.Word(cluster.State)
	if cluster.Votes > 0 {
		state += fmt.Sprintf(" (%d votes, %d required)", cluster.Votes, cluster.VotesNeeded)
	}
	state = dotted(state)
	if cluster.Text != "" {
		state += " " + sentence(cluster.Text)
	}
	if cluster.VotesNeeded > 0 && cluster.Witness.Text != "" { // an older receiver reports neither witness nor storage
		state += " Witness: " + dotted(cluster.Witness.Text) + " Storage: " + dotted(cluster.Storage.Text)
	}
	if terms := cluster.Terms(); terms.HasHosts { // other machines share nothing that has a state
		paint(p.w, colourOf(cluster.State), func() { p.prose(capital(terms.Cluster)+" "+cluster.Name+": ", state) })
	}
	for _, group := range cluster.AvailabilityGroups {
		if level == full || group.State != overview.Healthy {
			paint(p.w, colourOf(group.State), func() {
				p.prose("  ", "Availability group "+group.Name+" on "+strings.Join(group.VMs, ", ")+": "+dotted(group.Text))
			})
		}
	}
	if level == brief {
		return
	}
	for _, node := range cluster.Nodes {
		text := node.Name + " " + node.Text
		if node.CPU != nil {
			text += fmt.Sprintf(", CPU %.0f %%", *node.CPU*100)
		}
		if node.MemoryTotal > 0 {
			text += fmt.Sprintf(", %d of %d GiB memory free", node.MemoryFree>>30, node.MemoryTotal>>30)
		}
		p.prose("  ", text)
	}
}

// shortNames are the short names of an overview's incidents.
func shortNames(o overview.Overview) map[string]string {
	var all []identity
	for _, list := range [][]overview.Cause{o.Causes, o.Healed} {
		for _, c := range list {
			for _, a := range c.Affected {
				all = append(all, identity{a.Incident, a.Name})
			}
		}
	}
	return shortest(all)
}
