package ctl

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	receiver "github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// incident is an incident of the receiver.
type incident struct {
	receiver.Incident
	end   string          // its shortest name
	cause string          // the shortest name of the incident that explains it
	token bool            // the connection file names the operator's token
	state *receiver.State // which SQL Servers there are
	// others is set if something else about the VM needs an operator and is written as well, so that "no action needed" would be wrong.
	others bool
	// besides says what else needs an operator, if the incident is written alone.
	besides string
}

func (i *incident) identity() identity { return identity{i.ID, i.VM.Name} }

// short is the shortest name that hypervigilctl accepts for the incident.
func (i *incident) short() string { return cmp.Or(i.end, i.ID) }

// subject names the VM, and the SQL Server instance or the service if the incident is about one.
func (i *incident) subject() string {
	s := i.VM.String()
	if i.Instance != "" && i.Instance != evidence.NoInstance {
		s += "/" + i.Instance
	}
	return s
}

// now is the incident in the words of the console.
func (i *incident) now() overview.Cause { return overview.One(i.inventory(), &i.Incident, time.Now()) }

// inventory says which SQL Servers there are, as far as that is known.
func (i *incident) inventory() *receiver.State {
	if i.state == nil {
		i.state = inventory(overview.Overview{})
	}
	return i.state
}

// describeState returns the state, and whether the incident needs an operator.
func (i *incident) describeState() string { return describeState(i.now()) }

func describeState(c overview.Cause) string {
	if c.NeedsOperator {
		return c.Word() + ", needs you"
	}
	return c.Word()
}

// allIncidents lists the incidents: first the open ones, then the others, each newest first. The causes say which of them belong together.
func (a *api) allIncidents(ctx context.Context) ([]incident, []overview.Cause, error) {
	var answer struct {
		Incidents []incident `json:"incidents"`
	}
	if _, err := a.get(ctx, &answer, "incidents"); err != nil {
		return nil, nil, err
	}
	o, err := a.overview(ctx)
	if err != nil {
		return nil, nil, err
	}
	var open, closed []incident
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
	short, site := shortest(ids), inventory(o)
	for n, i := range all {
		all[n].end, all[n].cause, all[n].token, all[n].state = short[i.ID], short[i.ExplainedBy], a.token, site
	}
	return all, o.Causes, nil
}

// list writes the incidents.
func (a *api) list(ctx context.Context, w io.Writer, asJSON bool) error {
	if asJSON {
		return a.raw(ctx, w, "incidents")
	}
	all, causes, err := a.allIncidents(ctx)
	if err != nil {
		return err
	}
	return writeIncidents(w, all, causes)
}

// raw writes the receiver's JSON.
func (a *api) raw(ctx context.Context, w io.Writer, path ...string) error {
	out, err := a.request(ctx, http.MethodGet, nil, path...)
	if err != nil {
		return err
	}
	_, err = w.Write(out)
	return err
}

// show writes one incident.
func (a *api) show(ctx context.Context, w io.Writer, id string, asJSON bool, write func(io.Writer, incident) error) error {
	i, err := a.incidentNamed(ctx, id, func(i incident) bool { return !i.Closed() })
	switch {
	case err != nil:
		return err
	case asJSON:
		return a.raw(ctx, w, "incidents", i.ID)
	}
	vm, err := a.readinessOf(ctx, i.VM.String())
	if err != nil {
		return err
	}
	if vm != nil { // otherwise it has left the inventory
		i.besides = vm.Summary.Besides(i.now())
	}
	return write(w, i)
}

// grouped returns the state of each incident, and what it is about, as status shows them: those with one cause are marked.
func grouped(all []incident, causes []overview.Cause) (state, what map[string]string) {
	short, leader := map[string]string{}, map[string]string{}
	state, what = map[string]string{}, map[string]string{}
	for _, i := range all {
		short[i.ID], state[i.ID] = i.short(), i.describeState()
	}
	for _, c := range causes {
		for _, a := range c.Affected {
			state[a.Incident], leader[a.Incident] = overview.Word(a.State), c.Incident
		}
		state[c.Incident] = describeState(c)
	}
	for _, i := range all {
		what[i.ID] = i.subject()
		if id := leader[i.ID]; id != "" && id != i.ID {
			what[i.ID] += " (see " + cmp.Or(short[id], id) + ")"
		}
	}
	return state, what
}

// writeIncidents lists incidents.
func writeIncidents(w io.Writer, all []incident, causes []overview.Cause) error {
	if len(all) == 0 {
		return say(w, "No incidents.")
	}
	p := &printer{w: w}
	rows := [][]string{{"INCIDENT", "OPENED (UTC)", "STATE", "WHAT"}}
	state, what := grouped(all, causes)
	first := all[0].short()
	for _, i := range all {
		if len(causes) > 0 && causes[0].Incident == i.ID { // the most urgent
			first = i.short()
		}
		rows = append(rows, []string{i.short(), i.OpenedAt.UTC().Format("2006-01-02 15:04"), state[i.ID], what[i.ID]})
	}
	p.table(rows)
	p.heading("To see more about one, run: " + program + " explain " + display.Shell(first))
	return p.err
}

// head says what is broken and what is done about it, then whether the reader has to act.
func (p *printer) head(i incident) {
	c := i.now()
	paint(p.w, colourOf("", c.NeedsOperator), func() { p.prose("", dotted(c.Title)) })
	defer p.besides(i)
	if i.ExplainedBy != "" && !i.Closed() {
		p.prose("  ", "This has the same cause as incident "+cmp.Or(i.cause, i.ExplainedBy)+".")
		return
	}
	text := dotted(c.Text)
	if !strings.HasSuffix(c.Title, c.Word()) && c.State != overview.Confirming && c.State != overview.Acting { // whose text has the word
		text = capital(c.Word()) + ". " + text
	}
	if i.Offer != nil {
		for _, v := range i.results() {
			if v.Outcome == guard.Propose {
				text += " " + sentence(v.Because())
			}
		}
	}
	switch {
	case c.NeedsOperator:
		text += " This needs you."
	case c.AcknowledgedBy != "" && !i.Closed():
		text += " " + dotted(c.AtWork())
	case !i.Closed() && !i.others && i.besides == "":
		text += " " + c.NoAction()
	}
	p.prose("  ", text)
}

// besides writes what else needs an operator for the VM of an incident.
func (p *printer) besides(i incident) {
	if i.besides != "" {
		paint(p.w, red, func() { p.prose("  ", i.besides) })
		p.line("  To see more, run: %s explain %s", program, display.Shell(i.VM.String()))
	}
}

// facts are what an operator may have to look up.
func (p *printer) facts(i incident) {
	now := time.Now()
	opened := display.Clock(i.OpenedAt, now)
	if i.Closed() {
		opened += ", closed after " + display.Duration(i.ClosedAt.Sub(i.OpenedAt))
	}
	alert := i.Alert.Name + " since " + display.Clock(i.Alert.StartsAt, now)
	switch {
	case i.Closed(): // whether it has resolved matters no more
	case i.Alert.Firing:
		alert += ", firing"
	default:
		alert += ", resolved"
	}
	rows := [][]string{
		{"  incident", i.ID},
		{"  about", i.subject()},
		{"  opened", opened},
		{"  alert", alert},
		{"  policy", i.Policy},
	}
	if i.ByHand != nil { // no alert led to it
		rows[3] = []string{"  started by", i.ByHand.By + ": " + i.ByHand.Reason}
	}
	if url := overview.Runbook(i.Fault); url != "" {
		rows = append(rows, []string{"  runbook", url})
	}
	if i.ExplainedBy != "" {
		rows = append(rows, []string{"  caused by", cmp.Or(i.cause, i.ExplainedBy)})
	}
	p.heading("Details")
	p.table(rows)
}

// offer writes how to approve the plan that needs it, and what it runs.
func (p *printer) offer(i incident) {
	o := i.Offer
	if o == nil {
		return
	}
	p.heading("To approve it before " + display.Clock(o.Expires, time.Now()) + ", run")
	token := " --token-file FILE"
	if i.token {
		token = ""
	}
	p.line("  %s approve %s --plan %s%s", program, display.Shell(i.short()), display.Shell(guard.ShortPlan(o.Plan)), token)
	if token != "" {
		p.line("  FILE is the file with your approval token. You can also approve in the console.")
	}
	p.heading("Hypervigil then runs")
	for _, c := range o.Commands {
		p.line("  %s", c.Cmdlet)
	}
}

// writeIncident writes one incident with its commands and its timeline.
func writeIncident(w io.Writer, i incident) error {
	p := &printer{w: w}
	p.head(i)
	p.offer(i)
	p.commands(i)
	p.timeline(i)
	p.facts(i)
	return p.err
}

// sent are the actions whose command was sent, or may have been.
func (i *incident) sent() []receiver.CommandRecord {
	return slices.DeleteFunc(slices.Clone(i.Commands), func(a receiver.CommandRecord) bool { return a.Issued.IsZero() })
}

// commands writes the commands that were sent.
func (p *printer) commands(i incident) {
	for n, a := range i.sent() {
		if n == 0 {
			p.heading("Commands that Hypervigil sent")
		}
		p.line("  %s  %s", display.Clock(a.Issued, i.OpenedAt), cmp.Or(a.Command.Cmdlet, string(a.Command.Method)))
		text := a.State.Describe()
		if a.Why != "" && !strings.Contains(i.Summary, a.Why) {
			text += ": " + a.Why
		}
		p.prose(strings.Repeat(" ", 16), text)
	}
}

func (p *printer) timeline(i incident) {
	for n, l := range overview.Timeline(&i.Incident) {
		if n == 0 {
			p.heading("Timeline")
		}
		text := l.Detail
		switch {
		case text == "":
			text = capital(l.Word)
		case l.Word != "":
			text = capital(l.Word) + ": " + text
		}
		p.prose("  "+display.Clock(l.At, i.OpenedAt)+"  ", dotted(text))
	}
}

// ack acknowledges an incident. After a failed action it also allows automatic recovery again, as it always did, unless there is a note for
// colleagues.
func (a *api) ack(ctx context.Context, w io.Writer, id, by, text string) error {
	i, err := a.incidentNamed(ctx, id, latched)
	if err != nil {
		return err
	}
	if i.Latches && text == "" {
		return a.allowAgain(ctx, w, i, by)
	}
	body := map[string]any{"by": by, "note": true}
	if text != "" { // which an older receiver does not know
		body["text"] = text
	}
	if err := a.sendAck(ctx, i, body); err != nil {
		return err
	}
	if i.Latches {
		return say(w, "Incident %s is acknowledged. Automatic recovery of %s stays off; to switch it on again, run: %s allow %s",
			i.short(), overview.Scope(&i.Incident), program, display.Shell(i.short()))
	}
	return say(w, "Incident %s is acknowledged. Hypervigil continues; to stop it, run: %s takeover %s --reason TEXT", i.short(), program, display.Shell(i.short()))
}

// allow ends the effect of a failed action.
func (a *api) allow(ctx context.Context, w io.Writer, id, by string) error {
	i, err := a.incidentNamed(ctx, id, latched)
	if err != nil {
		return err
	}
	if !i.Latches {
		return fmt.Errorf("allow recovery of %s: incident %s has not switched it off; to see what else prevents it, run: %s explain %s",
			overview.Scope(&i.Incident), i.short(), program, display.Shell(i.VM.String()))
	}
	return a.allowAgain(ctx, w, i, by)
}

func (a *api) allowAgain(ctx context.Context, w io.Writer, i incident, by string) error {
	if err := a.sendAck(ctx, i, map[string]any{"by": by}); err != nil {
		return err
	}
	return say(w, "Incident %s is acknowledged. Automatic recovery of %s is on again.", i.short(), overview.Scope(&i.Incident))
}

func (a *api) sendAck(ctx context.Context, i incident, body map[string]any) error {
	_, err := a.request(ctx, http.MethodPost, body, "incidents", i.ID, "ack")
	if err != nil && strings.Contains(err.Error(), `unknown field "`) {
		return fmt.Errorf("%w; update the receiver, or acknowledge the incident in its console", err)
	}
	return err
}

func latched(i incident) bool { return i.Latches }

// approvalHeader carries an approver's token (internal/ui/console).
const approvalHeader = "X-Hypervigil-Approval"

// leastPlan is how many digits of a plan's hash are enough.
const leastPlan = 8

// approve approves a plan.
func (a *api) approve(ctx context.Context, w io.Writer, id, plan string) error {
	i, err := a.incidentNamed(ctx, id, func(i incident) bool { return i.Offer != nil })
	if err != nil {
		return err
	}
	if o := i.Offer; o != nil && len(plan) < len(o.Plan) && strings.HasPrefix(o.Plan, strings.ToLower(plan)) {
		if len(plan) < leastPlan {
			return errors.New("--plan " + plan + ": use at least 8 digits of the hash")
		}
		plan = o.Plan
	}
	raw, err := a.request(ctx, http.MethodPost, map[string]string{"plan": plan}, "incidents", i.ID, "approve")
	if err != nil {
		return err
	}
	var given struct {
		By string `json:"by"`
	}
	if err := json.Unmarshal(raw, &given); err != nil {
		return fmt.Errorf("read the receiver's response: %w", err)
	}
	return say(w, "Approved by %s. Hypervigil now repeats all safety checks for %s and then acts.\nTo follow it, run: %s incidents %s",
		given.By, overview.Scope(&i.Incident), program, display.Shell(i.short()))
}
