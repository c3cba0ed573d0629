package ctl

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// incidentView is an incident of the receiver, with what this program needs to show it.
type incidentView struct {
	incident.Incident
	shortID  string          // its shortest name
	causeID  string          // the shortest name of the incident that explains it
	hasToken bool            // the connection file names the operator's token
	state    *incident.State // has only the names of clusters, VMs and SQL Servers; read it with the method inventory
	// otherNeedsOperator is set if the same output shows something else about the VM that needs an operator. The words "no action needed"
	// would then be wrong.
	otherNeedsOperator bool
	// otherProblem says what else about the VM needs an operator. It is set only if the incident is written alone.
	otherProblem string
	// planOutOfReach is set if the overview says so. The incident alone does not show that its host has died since the last reading.
	planOutOfReach bool
}

func (i *incidentView) identity() identity { return identity{id: i.ID, vm: i.VM.Name} }

// short is the shortest name that hypervigilctl accepts for the incident.
func (i *incidentView) short() string { return cmp.Or(i.shortID, i.ID) }

// subject names the VM, and the SQL Server instance or the service if the incident is about one.
func (i *incidentView) subject() string {
	s := i.VM.String()
	if i.Instance != "" && i.Instance != evidence.NoInstance {
		s += "/" + i.Instance
	}
	return s
}

// describe returns the present state of the incident, in the words that the console uses.
func (i *incidentView) describe() overview.Cause {
	cause := overview.One(i.inventory(), &i.Incident, time.Now())
	if i.planOutOfReach {
		return cause.WithoutPlan(&i.Incident)
	}
	return cause
}

// inventory says which SQL Servers there are. If that is not known, it stores and returns an empty inventory.
func (i *incidentView) inventory() *incident.State {
	if i.state == nil {
		i.state = inventory(overview.Overview{})
	}
	return i.state
}

// describeState returns the state, and whether the incident needs an operator.
func (i *incidentView) describeState() string { return describeState(i.describe()) }

func describeState(c overview.Cause) string {
	if c.NeedsOperator {
		return c.Word() + ", needs you"
	}
	return c.Word()
}

// allIncidents lists the incidents: first the open ones, then the others, each newest first. The causes say which of them belong together.
func (a *api) allIncidents(ctx context.Context) ([]incidentView, []overview.Cause, error) {
	var answer struct {
		Incidents []incidentView `json:"incidents"`
	}
	if _, err := a.get(ctx, &answer, "incidents"); err != nil {
		return nil, nil, err
	}
	o, err := a.overview(ctx)
	if err != nil {
		return nil, nil, err
	}
	var open, closed []incidentView
	for _, i := range answer.Incidents {
		if i.Closed() {
			closed = append(closed, i)
		} else {
			open = append(open, i)
		}
	}
	all := append(open, closed...)
	ids := make([]identity, len(all))
	for n, i := range all {
		ids[n] = i.identity()
	}
	short := shortest(ids)
	state := inventory(o)
	for n, i := range all {
		all[n].shortID = short[i.ID]
		all[n].causeID = short[i.ExplainedBy]
		all[n].hasToken = a.hasToken
		all[n].state = state
		all[n].planOutOfReach = o.PlanOutOfReach(i.ID)
	}
	return all, o.Causes, nil
}

// list writes the incidents.
func (a *api) list(ctx context.Context, w io.Writer, asJSON bool) error {
	if asJSON {
		return a.writeRaw(ctx, w, "incidents")
	}
	all, causes, err := a.allIncidents(ctx)
	if err != nil {
		return err
	}
	return writeIncidents(w, all, causes)
}

// writeRaw writes the receiver's JSON.
func (a *api) writeRaw(ctx context.Context, w io.Writer, path ...string) error {
	out, err := a.request(ctx, http.MethodGet, nil, path...)
	if err != nil {
		return err
	}
	_, err = w.Write(out)
	return err
}

// show writes one incident.
func (a *api) show(ctx context.Context, w io.Writer, id string, asJSON bool, write func(io.Writer, incidentView) error) error {
	i, err := a.incidentNamed(ctx, id, func(i incidentView) bool { return !i.Closed() })
	switch {
	case err != nil:
		return err
	case asJSON:
		return a.writeRaw(ctx, w, "incidents", i.ID)
	}
	vm, err := a.readinessOf(ctx, i.VM.String())
	if err != nil {
		return err
	}
	if vm != nil { // otherwise it has left the inventory
		i.otherProblem = vm.Summary.Besides(i.describe())
	}
	return write(w, i)
}

// listColumns returns the columns STATE and WHAT of a list of incidents, by incident ID. The states are those that status shows. If another
// incident is the cause of one, its subject refers to that incident.
func listColumns(all []incidentView, causes []overview.Cause) (states, subjects map[string]string) {
	shortIDs := map[string]string{}
	causedBy := map[string]string{}
	states = map[string]string{}
	subjects = map[string]string{}
	for _, i := range all {
		shortIDs[i.ID] = i.short()
		states[i.ID] = i.describeState()
	}
	for _, c := range causes {
		for _, a := range c.Affected {
			states[a.Incident] = overview.Word(a.State)
			causedBy[a.Incident] = c.Incident
		}
		states[c.Incident] = describeState(c)
	}
	for _, i := range all {
		subjects[i.ID] = i.subject()
		if id := causedBy[i.ID]; id != "" && id != i.ID {
			subjects[i.ID] += " (see " + cmp.Or(shortIDs[id], id) + ")"
		}
	}
	return states, subjects
}

// writeIncidents lists incidents.
func writeIncidents(w io.Writer, all []incidentView, causes []overview.Cause) error {
	if len(all) == 0 {
		return say(w, "No incidents.")
	}
	p := &printer{w: w}
	rows := [][]string{{"INCIDENT", "OPENED (UTC)", "STATE", "WHAT"}}
	states, subjects := listColumns(all, causes)
	example := all[0].short() // for the suggested command
	for _, i := range all {
		if len(causes) > 0 && causes[0].Incident == i.ID { // the most urgent
			example = i.short()
		}
		rows = append(rows, []string{i.short(), i.OpenedAt.UTC().Format("2006-01-02 15:04"), states[i.ID], subjects[i.ID]})
	}
	p.table(rows)
	p.heading("To see more about one, run: " + program + " explain " + display.Shell(example))
	return p.err
}

// incidentHeadline says what is broken and what is done about it, then whether the reader has to act.
func (p *printer) incidentHeadline(i incidentView) {
	cause := i.describe()
	colour := yellow
	if cause.NeedsOperator {
		colour = red
	}
	paint(p.w, colour, func() { p.prose("", dotted(cause.Title)) })
	if i.ExplainedBy != "" && !i.Closed() {
		p.prose("  ", "This has the same cause as incident "+cmp.Or(i.causeID, i.ExplainedBy)+".")
	} else {
		p.prose("  ", i.situation(cause))
	}
	p.otherProblem(i)
}

// situation returns the text below the incident's title: its state, why a plan needs an approval, and whether the reader has to act.
func (i *incidentView) situation(cause overview.Cause) string {
	text := dotted(cause.Text)
	textHasState := cause.State == overview.Confirming || cause.State == overview.Acting
	titleHasState := strings.HasSuffix(cause.Title, cause.Word())
	if !textHasState && !titleHasState {
		text = capital(cause.Word()) + ". " + text
	}
	if i.Offer != nil && !cause.PlanOutOfReach {
		for _, v := range i.results() {
			if v.Outcome == guard.Propose {
				text += " " + sentence(v.Because())
			}
		}
	}
	nothingElseNeedsOperator := !i.otherNeedsOperator && i.otherProblem == ""
	switch {
	case cause.NeedsOperator:
		text += " This needs you."
	case cause.AcknowledgedBy != "" && !i.Closed():
		text += " " + dotted(cause.AtWork())
	case !i.Closed() && nothingElseNeedsOperator:
		text += " " + cause.NoAction()
	}
	return text
}

// otherProblem writes what else needs an operator for the VM of an incident.
func (p *printer) otherProblem(i incidentView) {
	if i.otherProblem != "" {
		paint(p.w, red, func() { p.prose("  ", i.otherProblem) })
		p.line("  To see more, run: %s explain %s", program, display.Shell(i.VM.String()))
	}
}

// facts writes the details that an operator may have to look up.
func (p *printer) facts(i incidentView) {
	now := time.Now()
	opened := display.Clock(i.OpenedAt, now)
	if i.Closed() {
		opened += ", closed after " + display.Duration(i.ClosedAt.Sub(i.OpenedAt))
	}
	rows := [][]string{
		{"  incident", i.ID},
		{"  about", i.subject()},
		{"  opened", opened},
		i.trigger(now),
		{"  policy", i.Policy},
	}
	if alert := overview.AlertOf(i.Fault); alert != "" {
		rows = append(rows, []string{"  runbook", runbookCommand(alert)})
	}
	if i.ExplainedBy != "" {
		rows = append(rows, []string{"  caused by", cmp.Or(i.causeID, i.ExplainedBy)})
	}
	p.heading("Details")
	p.table(rows)
}

// trigger is the row of facts that says what opened the incident: an operator or an alert.
func (i *incidentView) trigger(now time.Time) []string {
	if i.ByHand != nil {
		return []string{"  started by", i.ByHand.By + ": " + i.ByHand.Reason}
	}
	alert := i.Alert.Name + " since " + display.Clock(i.Alert.StartsAt, now)
	switch {
	case i.Closed(): // it no longer matters whether the alert has resolved
	case i.Alert.Firing:
		alert += ", firing"
	default:
		alert += ", resolved"
	}
	return []string{"  alert", alert}
}

// offer writes how to approve the offered plan, and which commands the plan runs.
func (p *printer) offer(i incidentView) {
	offer := i.Offer
	if offer == nil || i.describe().PlanOutOfReach {
		return
	}
	p.heading("To approve it before " + display.Clock(offer.Expires, time.Now()) + ", run")
	tokenFlag := " --token-file FILE"
	if i.hasToken {
		tokenFlag = ""
	}
	p.line("  %s approve %s --plan %s%s", program, display.Shell(i.short()), display.Shell(guard.ShortPlan(offer.Plan)), tokenFlag)
	if !i.hasToken {
		p.line("  FILE is the file with your approval token. You can also approve in the console.")
	}
	p.heading("Hypervigil then runs")
	for _, c := range offer.Commands {
		p.line("  %s", c.Cmdlet)
	}
}

// writeIncident writes one incident with its commands and its timeline.
func writeIncident(w io.Writer, i incidentView) error {
	p := &printer{w: w}
	p.incidentHeadline(i)
	p.offer(i)
	p.commands(i)
	p.timeline(i)
	p.facts(i)
	return p.err
}

// sent returns the commands that were sent, or may have been.
func (i *incidentView) sent() []incident.CommandRecord {
	return slices.DeleteFunc(slices.Clone(i.Commands), func(a incident.CommandRecord) bool { return a.Issued.IsZero() })
}

// commands writes the commands that were sent.
func (p *printer) commands(i incidentView) {
	for n, command := range i.sent() {
		if n == 0 {
			p.heading("Commands that Hypervigil sent")
		}
		p.line("  %s  %s", display.Clock(command.Issued, i.OpenedAt), cmp.Or(command.Command.Cmdlet, string(command.Command.Method)))
		text := command.State.Describe()
		if command.Why != "" && !strings.Contains(i.Summary, command.Why) {
			text += ": " + command.Why
		}
		const commandIndent = 16
		p.prose(strings.Repeat(" ", commandIndent), text)
	}
}

func (p *printer) timeline(i incidentView) {
	for n, entry := range overview.Timeline(&i.Incident) {
		if n == 0 {
			p.heading("Timeline")
		}
		text := entry.Detail
		switch {
		case text == "":
			text = capital(entry.Word)
		case entry.Word != "":
			text = capital(entry.Word) + ": " + text
		}
		p.prose("  "+display.Clock(entry.At, i.OpenedAt)+"  ", dotted(text))
	}
}
