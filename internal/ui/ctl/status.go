package ctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/alecthomas/kingpin/v2"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// These end "status" with their own exit codes.
var (
	errNeedsYou   = errors.New("something needs an operator")
	errNotHealthy = errors.New("not every SQL Server and service is known to be healthy")
)

// addStatus adds "status".
func addStatus(ctx context.Context, app *kingpin.Application, commands map[string]func() error, stdout io.Writer, to *connection,
	asked *format,
) {
	var all bool
	c := to.flags(app.Command("status", "Show whether anything needs you, then one line for each SQL Server and service, and the firing "+
		"alerts. The exit status is 0 if all of them are healthy and nothing needs you, 3 if something needs you, 4 if one is down or unknown "+
		"and does not need you yet, and 1 after an error. With --output nagios, it prints one line and has the exit statuses of a "+
		"Nagios plugin."))
	asked.flag(c)
	c.Flag("all", "Also show the nodes, every SQL Server and service of a large site, and the faults that ended in the last 24 h.").
		BoolVar(&all)
	examples(c, "status", "status --output nagios")
	commands[c.FullCommand()] = func() error {
		a, err := to.client()
		if err != nil {
			return err
		}
		if asked.nagios {
			return nagiosStatus(ctx, stdout, a)
		}
		var o overview.Overview
		raw, err := a.get(ctx, &o, "overview")
		switch {
		case missing(err):
			return fmt.Errorf("%s has no overview. If this is not the port of the receiver's console (default: 9878), correct the URL. "+
				"If the receiver is older than this program, use %s incidents", a.base.Host, program)
		case err != nil:
			return err
		case asked.json:
			_, err = stdout.Write(raw)
		default:
			err = writeStatus(stdout, o, all)
		}
		if err == nil && o.Headline.NeedsOperator {
			return errNeedsYou
		}
		if err == nil && !o.AllHealthy() {
			return errNotHealthy
		}
		return err
	}
}

func writeStatus(w io.Writer, o overview.Overview, all bool) error {
	p := &printer{w: w}
	ends := shortNames(o)
	h := o.Headline
	paint(w, colourOf(h.State, h.NeedsOperator), func() { p.prose("", dotted(h.Title)) })
	switch {
	case h.Incident != "": // the faults below have the text
	case !h.Until.IsZero():
		p.prose("  ", "Until "+display.Clock(h.Until, o.At)+". "+h.Text)
	default:
		p.prose("  ", h.Text)
	}
	p.causes(o)
	p.process(o)
	p.servers(o, ends, all)
	p.services(o, ends, all)
	p.alerts(o.Alerts, o.At, (*overview.Alert).Pages)
	for n, m := range o.Maintenances {
		if n == 0 {
			p.heading("In maintenance")
		}
		p.prose("  ", fmt.Sprintf("%s until %s by %s: %s (%s)", m.Scope(), display.Clock(m.Until, o.At), m.Starter(), m.Reason, m.ID))
	}
	for n, pause := range o.Pauses {
		if n == 0 {
			p.heading("Paused")
		}
		p.prose("  ", fmt.Sprintf("%s until %s by %s: %s (%s)", pause.Scope, display.Clock(pause.Expires, o.At), pause.Owner,
			pause.Reason, pause.ID))
	}
	p.line("")
	self := sentence(o.Hypervigil.Text)
	if !strings.HasPrefix(self, "Hypervigil") {
		self = "Hypervigil: " + self
	}
	p.prose("", self+" "+recovery(o.Hypervigil.Recovery))
	for _, what := range o.Hypervigil.Missing {
		p.prose("  - ", what)
	}
	for _, b := range o.Hypervigil.Obstacles() {
		p.prose("  - ", sentence(b.Describe()))
	}
	for _, c := range o.Clusters {
		p.cluster(c, all)
	}
	if all {
		p.ended(o, ends)
	}
	if len(o.Causes) > 0 {
		first := o.Causes[0].Incident
		p.heading("To see more about a fault, run: " + program + " explain " + display.Shell(cmp.Or(ends[first], first)))
	}
	return p.err
}

// recovery says for how many VMs Hypervigil acts.
func recovery(vms map[string]int) string {
	var reported []string
	for _, mode := range []struct{ name, text string }{
		{string(config.Act), "on"},
		{string(config.Propose), "with approval"},
		{string(config.Observe), "off, only reports"},
		{overview.OnHold, "on hold"},
		{overview.Unreliable, "not reliable"},
	} {
		if n := vms[mode.name]; n > 0 {
			reported = append(reported, fmt.Sprintf("%s (%s)", mode.text, plural(n, "VM")))
		}
	}
	return "Automatic recovery: " + strings.Join(reported, ", ") + "."
}

func plural(n int, of string) string {
	if n == 1 {
		return "1 " + of
	}
	return fmt.Sprintf("%d %ss", n, of)
}

// maxCauses is how many faults status explains; the list below has all SQL Servers.
const maxCauses = 5

// causes explains the most urgent faults.
func (p *printer) causes(o overview.Overview) {
	called := o.Headline.NeedsOperator && o.Headline.Incident == "" || len(o.Calling()) > 0 // for something that may concern these VMs
	for _, c := range o.Causes[:min(len(o.Causes), maxCauses)] {
		text := dotted(c.Title) + " " + dotted(c.Text)
		switch {
		case c.AcknowledgedBy != "":
			text += " " + dotted(c.AtWork())
		case !c.NeedsOperator && !called:
			text += " " + c.NoAction()
		}
		p.prose("  ", text)
	}
	if more := len(o.Causes) + o.MoreCauses - maxCauses; more > 0 {
		p.line("  %s more. To list them, run: %s incidents", plural(more, "fault"), program)
	}
}

// ended lists the faults that are over.
func (p *printer) ended(o overview.Overview, ends map[string]string) {
	for n, c := range o.Healed {
		if n == 0 {
			p.heading("Ended in the last 24 h")
		}
		p.prose("  ", fmt.Sprintf("%s  %s at %s. %s", cmp.Or(ends[c.Incident], c.Incident), c.Word(), display.Clock(c.Ended, o.At), dotted(c.Title)))
	}
	if o.MoreHealed > 0 {
		p.line("  and %d more, which %s incidents lists", o.MoreHealed, program)
	}
}

// cluster writes a line about a cluster, and with all one for each node.
func (p *printer) cluster(c overview.Cluster, all bool) {
	state := overview.Word(c.State)
	if c.Votes > 0 {
		state += fmt.Sprintf(" (%d votes, %d required)", c.Votes, c.VotesNeeded)
	}
	state = dotted(state)
	if c.Text != "" {
		state += " " + sentence(c.Text)
	}
	if c.VotesNeeded > 0 && c.Witness.Text != "" { // an older receiver does not report them
		state += " Witness: " + dotted(c.Witness.Text) + " Storage: " + dotted(c.Storage.Text)
	}
	paint(p.w, colourOf(c.State, false), func() { p.prose("Cluster "+c.Name+": ", state) })
	for _, g := range c.AvailabilityGroups {
		if all || g.State != overview.Healthy {
			paint(p.w, colourOf(g.State, false), func() {
				p.prose("  ", "Availability group "+g.Name+" on "+strings.Join(g.VMs, ", ")+": "+dotted(g.Text))
			})
		}
	}
	for _, n := range c.Nodes {
		if !all {
			break
		}
		text := n.Name + " " + n.Text
		if n.CPU != nil {
			text += fmt.Sprintf(", CPU %.0f %%", *n.CPU*100)
		}
		if n.MemoryTotal > 0 {
			text += fmt.Sprintf(", %d of %d GiB memory free", n.MemoryFree>>30, n.MemoryTotal>>30)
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
