package ctl

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	receiver "github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// explain writes about a VM, given as CLUSTER/VM or by a name that is unique, or else about a node, a cluster or an incident.
func (a *api) explain(ctx context.Context, w io.Writer, which string, asJSON, everything bool) error {
	r, err := a.readinessOf(ctx, which)
	if err != nil {
		return err
	}
	explained := func(w io.Writer, i incident) error { return writeExplanation(w, i, everything) }
	if r == nil {
		if found, err := a.explainNode(ctx, w, which, asJSON); found || err != nil {
			return err
		}
		return a.show(ctx, w, which, asJSON, explained)
	}
	all, _, err := a.allIncidents(ctx)
	if err != nil {
		return err
	}
	all = slices.DeleteFunc(all, func(i incident) bool { return i.VM != r.VM })
	open := slices.DeleteFunc(slices.Clone(all), func(i incident) bool { return i.Closed() && !i.Latches })
	if asJSON {
		return r.writeJSON(w, open)
	}
	o, err := a.overview(ctx)
	if err != nil {
		return err
	}
	r.summarize(o)
	called := r.Summary.Headline.NeedsOperator && r.Summary.Headline.Incident == ""
	if err := errors.Join(writeHeadline(w, r.Summary, open, o.At), writeOpen(w, r.VM, open)); err != nil {
		return err
	}
	if p := (&printer{w: w}); len(r.Summary.Blind) > 0 && len(o.Hypervigil.Rejected) > 0 {
		p.rejected(o)
		if p.line(""); p.err != nil {
			return p.err
		}
	}
	for n, i := range open {
		i.others = i.others || called
		if n > 0 {
			if err := say(w, ""); err != nil {
				return err
			}
		}
		i, err := a.whole(ctx, i)
		if err != nil {
			return err
		}
		if err := explained(w, i); err != nil {
			return err
		}
	}
	if len(open) > 0 && !called {
		p := &printer{w: w}
		if p.alerts(r.Summary.Alerts, o.At, withRunbooks); p.err != nil {
			return p.err
		}
	}
	return writeReadiness(w, *r, open, all, o)
}

// writeHeadline writes what is wrong with a VM apart from its open incidents, and the firing alerts. If that needs no operator, the
// incidents come first, and the caller writes the alerts after them.
func writeHeadline(w io.Writer, s overview.Summary, open []incident, now time.Time) error {
	p, h := &printer{w: w}, s.Headline
	if len(open) > 0 && (h.Incident != "" || !h.NeedsOperator) {
		return nil
	}
	wrong := h.Title != "" && h.Incident == "" && h.State != overview.Healthy && h.State != overview.Paused
	alerts := s.Alerts != nil && (len(s.Alerts.Firing) > 0 || s.Alerts.Failure != "")
	if !wrong && !alerts {
		return nil
	}
	if h.Title != "" {
		paint(w, colourOf(h.State, h.NeedsOperator), func() { p.prose("", dotted(h.Title)) })
		p.prose("  ", h.Text)
	}
	p.alerts(s.Alerts, now, withRunbooks)
	p.line("")
	return p.err
}

// writeOpen sorts several open incidents of a VM, the most urgent first, and says how many there are.
func writeOpen(w io.Writer, vm evidence.VM, open []incident) error {
	if len(open) < 2 {
		return nil
	}
	rank := func(i incident) int {
		switch {
		case i.ExplainedBy != "":
			return 2 // the incident that causes it has the rest
		case i.now().NeedsOperator:
			return 0
		}
		return 1
	}
	slices.SortStableFunc(open, func(a, b incident) int { return rank(a) - rank(b) })
	for n := range open {
		open[n].others = rank(open[0]) == 0
	}
	return say(w, "%s has %d open incidents, the most urgent first.\n", vm, len(open))
}

// writeExplanation writes what is wrong, what the reader can do, what else blocks an action, and the facts.
func writeExplanation(w io.Writer, i incident, everything bool) error {
	p := &printer{w: w}
	p.head(i)
	if i.ExplainedBy != "" && !everything {
		return p.err // the incident that causes it has the rest
	}
	p.offer(i)
	advice := overview.Advise(&i.Incident)
	switch {
	case i.Latches:
		first := "recover " + overview.What(i.inventory(), &i.Incident) + " yourself"
		if !i.HealthyAt.IsZero() {
			first = "find out why the action failed"
		}
		p.todo(guard.Hint{
			Text:    first + ". To switch automatic recovery of " + overview.Scope(&i.Incident) + " on again, run:",
			Command: program + " allow " + display.Shell(i.short()),
		})
	case i.now().NeedsOperator || i.Phase == receiver.Refused:
		p.todo(advice.Hint)
	}
	if len(advice.Commands) > 0 {
		p.heading("Commands to do it yourself")
		for _, step := range advice.Commands {
			p.line("  %s", step)
		}
	}
	if !i.Closed() && !i.underWay() {
		p.others(i)
	}
	p.commands(i)
	p.facts(i)
	p.checks(i, everything)
	return p.err
}

// underWay reports whether the safety checks have allowed an action, so that they no longer explain anything.
func (i *incident) underWay() bool {
	return slices.Contains([]receiver.Phase{receiver.Acting, receiver.Verifying, receiver.Recovering, receiver.Healed}, i.Phase)
}

// todo writes what the reader can do.
func (p *printer) todo(h guard.Hint) {
	if h.Text != "" {
		p.heading("What you can do")
		p.hint("  ", h)
	}
}

// hint writes a hint, if there is one. Its command has its own line and is not wrapped.
func (p *printer) hint(indent string, h guard.Hint) {
	switch {
	case h.Command != "":
		p.prose(indent, capital(h.Text))
		p.line("%s  %s", indent, h.Command)
	case h.Text != "":
		p.prose(indent, sentence(h.Text))
	}
}

// others writes what blocks the action apart from what was written already.
func (p *printer) others(i incident) {
	decisive, _ := overview.Decisive(&i.Incident)
	if overview.Checking(&i.Incident) {
		decisive = guard.Verdict{} // nothing was written about it yet, and it may be a wait that outlasts the confirmation
	}
	title := "Why Hypervigil does not act yet"
	var list []guard.Verdict
	for _, v := range guard.Causes(i.results()) {
		switch {
		case !v.Stops(), v.Outcome == guard.Propose && i.ApprovedBy() != "":
		case i.Phase == receiver.Refused && v.Outcome == guard.Hold: // a wait that may be over long ago
		case v.Guard == decisive.Guard && v.Detail == decisive.Detail, i.Offer != nil && v.Outcome == guard.Propose:
			title = "Other reasons why Hypervigil does not act"
		default:
			list = append(list, v)
		}
	}
	if len(list) == 0 {
		return
	}
	if n := len(i.Snapshots); n > 0 {
		title += " (checked at " + display.Clock(i.Snapshots[n-1].Started, time.Now()) + ")"
	}
	p.heading(title)
	written, _ := decisive.Override()
	command, hints := "", map[string]bool{decisive.Unblock: true}
	for _, v := range list {
		if v.Outcome == guard.Propose || decisive.Outcome == guard.Refuse || decisive.Means(guard.ClusterFirst) {
			v.Unblock = "" // it was written, or would not help now: the cluster may still recover the VM
		}
		if same, hint := v.Override(); same != "" { // once for all of them
			command, v = same, v.WithHint(guard.Hint{Text: hint})
		}
		if hints[v.Unblock] {
			v.Unblock = "" // it stands above
		}
		hints[v.Unblock] = true
		p.verdict(v)
	}
	if command != "" && command != written && !decisive.Means(guard.GuestStarved) { // no action helps that
		p.line("")
		p.hint("  ", guard.Hint{Text: "to act in spite of this, run:", Command: command})
	}
}

// results are the results of the safety checks. That a plan needs an approval (G23) is no result of its own: it follows from others.
func (i *incident) results() []guard.Verdict { return guard.Without(i.Verdicts, guard.Unapproved) }

// verdict writes the reason of a safety check, and what changes it.
func (p *printer) verdict(v guard.Verdict) {
	p.prose("  - ", sentence(v.Because()))
	p.hint("    ", overview.Hint(v))
}

// checks lists the safety checks, or says how to see those that passed.
func (p *printer) checks(i incident, everything bool) {
	all, passed := i.results(), 0
	applied, others := overview.Applied(all)
	for _, v := range applied {
		if v.Outcome == guard.Pass {
			passed++
		}
	}
	switch {
	case len(all) == 0:
		p.heading("No safety check has run yet.")
	case !everything:
		count := fmt.Sprintf("%d of %d safety checks passed.", passed, len(applied))
		if others > 0 {
			count += fmt.Sprintf(" %d more %s not apply to %s.", others, map[bool]string{true: "does", false: "do"}[others == 1], i.What())
		}
		p.heading(count + " To list them, run: " + program + " explain " + display.Shell(i.short()) + " --all")
	default:
		p.heading("Safety checks")
		for _, v := range all {
			p.prose("  - ", fmt.Sprintf("%s%s (%s): %s. %s", strings.ToUpper(v.Name[:1]), v.Name[1:], v.Guard, display.State(string(v.Outcome)),
				sentence(v.Detail)))
			p.hint("    ", overview.Hint(v))
		}
	}
}

// readiness is the receiver's last dry run of the recovery actions of one VM.
type readiness struct {
	evidence.VM
	receiver.Readiness
	Summary overview.Summary `json:"summary"`
	raw     map[string]json.RawMessage
}

// summarize fills in what an older receiver does not report.
func (r *readiness) summarize(o overview.Overview) {
	vm := o.VM(r.VM)
	if r.Summary.Headline.Title != "" || vm == nil {
		return
	}
	if h := overview.Unreported(o.At, o.Hypervigil, []overview.VM{*vm}); h != nil {
		r.Summary.Headline = *h
	}
}

// readinessOf returns the readiness of the VM with a name; nil if there is no such VM.
func (a *api) readinessOf(ctx context.Context, name string) (*readiness, error) {
	var answer struct {
		VMs []json.RawMessage `json:"rescues"`
	}
	if _, err := a.with("vm", name).get(ctx, &answer, "rescues"); err != nil {
		return nil, err
	}
	var found []readiness
	for _, raw := range answer.VMs {
		var r readiness
		if err := errors.Join(json.Unmarshal(raw, &r), json.Unmarshal(raw, &r.raw)); err != nil {
			return nil, fmt.Errorf("read the receiver's response: %w", err)
		}
		if named(r.VM, name) { // older receivers answer about all
			found = append(found, r)
		}
	}
	switch len(found) {
	case 0:
		if machine := machineOf(name); machine != name {
			return a.readinessOf(ctx, machine)
		}
		return nil, nil // no such VM is no error: it may be an incident
	case 1:
		return &found[0], nil
	}
	var names []string
	for _, r := range found[:min(len(found), maxNames)] {
		names = append(names, r.VM.String())
	}
	return nil, fmt.Errorf("%d VMs have the name %s; use %s", len(found), name, strings.Join(names, " or "))
}

// writeJSON writes the receiver's JSON about the VM, with its open incidents.
func (r *readiness) writeJSON(w io.Writer, open []incident) error {
	list := make([]receiver.Incident, len(open))
	for n, i := range open {
		list[n] = i.Incident
	}
	b, err := json.Marshal(list)
	if err != nil {
		return err
	}
	r.raw["incidents"] = b
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(r.raw)
}
