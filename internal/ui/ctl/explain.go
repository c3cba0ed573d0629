package ctl

import (
	"cmp"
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
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// explain writes about a VM, given as CLUSTER/VM or by a name that is unique, or else about a node, a cluster or an incident.
func (a *api) explain(ctx context.Context, w io.Writer, which string, asJSON bool, level detail) error {
	vm, err := a.readinessOf(ctx, which)
	if err != nil {
		return err
	}
	if vm != nil {
		return a.explainVM(ctx, w, vm, asJSON, level)
	}
	found, err := a.explainNode(ctx, w, which, asJSON)
	if err != nil {
		return err
	}
	if found {
		return nil
	}
	return a.show(ctx, w, which, asJSON, func(w io.Writer, i incidentView) error { return writeExplanation(w, i, level) })
}

// explainVM writes what is wrong with a VM, its open incidents and alerts, and whether Hypervigil could recover it now.
func (a *api) explainVM(ctx context.Context, w io.Writer, vm *readiness, asJSON bool, level detail) error {
	all, _, err := a.allIncidents(ctx)
	if err != nil {
		return err
	}
	all = slices.DeleteFunc(all, func(i incidentView) bool { return i.VM != vm.VM })
	// A closed incident counts as open here while its failed action keeps automatic recovery switched off.
	open := slices.DeleteFunc(slices.Clone(all), func(i incidentView) bool { return i.Closed() && !i.Latches })
	if asJSON {
		return vm.writeJSON(w, open)
	}
	o, err := a.overview(ctx)
	if err != nil {
		return err
	}
	vm.fillMissingHeadline(o)
	sortByUrgency(open)
	// The headline and the alerts come before the incidents if the headline needs an operator, or if there is no incident. Otherwise the
	// headline is left out, and the alerts follow the incidents.
	headlineNeedsOperator := needsOperatorWithoutIncident(vm.Summary.Headline)
	headlineFirst := headlineNeedsOperator || len(open) == 0
	if err := writeOpening(w, vm, open, o, headlineFirst); err != nil {
		return err
	}
	// No incident may say "no action needed" below something else that needs an operator.
	firstOfSeveralIsUrgent := len(open) > 1 && open[0].urgency() == urgent
	for n := range open {
		open[n].otherNeedsOperator = headlineNeedsOperator || firstOfSeveralIsUrgent
	}
	if err := a.explainEach(ctx, w, open, level); err != nil {
		return err
	}
	if !headlineFirst {
		p := &printer{w: w}
		p.alerts(vm.Summary.Alerts, o.At, withRunbooks)
		if p.err != nil {
			return p.err
		}
	}
	return writeReadiness(w, *vm, open, all, o)
}

// writeOpening writes what comes before the incidents of a VM: the headline and the alerts if withHeadline is set, the number of open
// incidents, and the rejected accounts if Hypervigil is blind to a part of the VM.
func writeOpening(w io.Writer, vm *readiness, open []incidentView, o overview.Overview, withHeadline bool) error {
	var headlineErr error
	if withHeadline {
		headlineErr = writeHeadline(w, vm.Summary, o.At)
	}
	if err := errors.Join(headlineErr, writeOpenCount(w, vm.VM, open)); err != nil {
		return err
	}
	p := &printer{w: w}
	if !withHeadline {
		p.machineFaults(vm.Summary.Alerts)
	}
	if len(vm.Summary.Blind) > 0 && len(o.Hypervigil.Rejected) > 0 {
		p.rejectedAccounts(o)
		p.line("")
	}
	return p.err
}

// needsOperatorWithoutIncident reports whether a headline needs an operator for something other than an incident.
func needsOperatorWithoutIncident(h overview.Headline) bool {
	return h.NeedsOperator && h.Incident == ""
}

// explainEach writes the explanation of each incident, with an empty line between them.
func (a *api) explainEach(ctx context.Context, w io.Writer, incidents []incidentView, level detail) error {
	for n, listed := range incidents {
		if n > 0 {
			if err := say(w, ""); err != nil {
				return err
			}
		}
		i, err := a.withReadings(ctx, listed)
		if err != nil {
			return err
		}
		if err := writeExplanation(w, i, level); err != nil {
			return err
		}
	}
	return nil
}

// writeHeadline writes what is wrong with a VM apart from its open incidents, and the firing alerts.
func writeHeadline(w io.Writer, s overview.Summary, now time.Time) error {
	h := s.Headline
	fine := h.State == overview.Healthy || h.State == overview.Paused
	hasProblem := h.Title != "" && h.Incident == "" && !fine
	hasAlerts := s.Alerts != nil && (len(s.Alerts.Firing) > 0 || s.Alerts.Failure != "")
	if !hasProblem && !hasAlerts {
		return nil
	}
	p := &printer{w: w}
	if h.Title != "" {
		paint(w, headlineColour(h), func() { p.prose("", dotted(h.Title)) })
		p.prose("  ", h.Text)
	}
	p.alerts(s.Alerts, now, withRunbooks)
	p.line("")
	return p.err
}

// sortByUrgency sorts the open incidents of a VM, the most urgent first.
func sortByUrgency(open []incidentView) {
	slices.SortStableFunc(open, func(a, b incidentView) int { return cmp.Compare(a.urgency(), b.urgency()) })
}

// writeOpenCount says how many open incidents a VM has, if it has several.
func writeOpenCount(w io.Writer, vm evidence.VM, open []incidentView) error {
	if len(open) < 2 {
		return nil
	}
	return say(w, "%s has %d open incidents, the most urgent first.\n", vm, len(open))
}

// urgency orders the open incidents of a VM.
type urgency int

const (
	urgent urgency = iota // it needs an operator
	ordinary
	consequence // another incident causes it, and has the explanation
)

func (i *incidentView) urgency() urgency {
	switch {
	case i.ExplainedBy != "":
		return consequence
	case i.describe().NeedsOperator:
		return urgent
	}
	return ordinary
}

// writeExplanation writes what is wrong, what the reader can do, what else blocks an action, and the facts.
func writeExplanation(w io.Writer, i incidentView, level detail) error {
	p := &printer{w: w}
	p.incidentHeadline(i)
	if i.ExplainedBy != "" && level == brief {
		return p.err // the incident that causes it has the rest
	}
	p.offer(i)
	advice := overview.Advise(&i.Incident)
	cause := i.describe()
	if cause.PlanOutOfReach {
		advice = overview.Advice{Hint: overview.TodoOf(i.inventory(), &i.Incident, cause).FindCause}
	}
	switch {
	case i.Latches: // a failed action has switched automatic recovery off
		firstStep := "recover " + overview.What(i.inventory(), &i.Incident) + " yourself"
		if !i.HealthyAt.IsZero() {
			firstStep = "find out why the action failed"
		}
		p.advice(guard.Hint{
			Text:    firstStep + ". To switch automatic recovery of " + overview.Scope(&i.Incident) + " on again, run:",
			Command: program + " allow " + display.Shell(i.short()),
		})
	case cause.NeedsOperator || i.Phase == incident.Refused:
		p.advice(advice.Hint)
	}
	if len(advice.Commands) > 0 {
		p.heading("Commands to do it yourself")
		for _, step := range advice.Commands {
			p.line("  %s", step)
		}
	}
	if !i.Closed() && !i.underWay() {
		p.otherReasons(i)
	}
	p.commands(i)
	p.facts(i)
	p.checks(i, level)
	return p.err
}

// underWay reports whether the safety checks have allowed an action, or the incident has healed. In both cases, the verdicts
// no longer explain anything.
func (i *incidentView) underWay() bool {
	return slices.Contains([]incident.Phase{incident.Acting, incident.Verifying, incident.Recovering, incident.Healed}, i.Phase)
}

// advice writes what the reader can do.
func (p *printer) advice(h guard.Hint) {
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

// otherReasons writes what blocks the action apart from what was written already.
func (p *printer) otherReasons(i incidentView) {
	decisive, _ := overview.Decisive(&i.Incident)
	if overview.Checking(&i.Incident) {
		// While the fault is being confirmed, the text above does not name the decisive verdict. It is listed with the others then, because
		// it may be a wait that lasts longer than the confirmation.
		decisive = guard.Verdict{}
	}
	title := "Why Hypervigil does not act yet"
	var reasons []guard.Verdict
	for _, v := range guard.Causes(i.results()) {
		if !i.stillBlockedBy(v) {
			continue
		}
		isDecisive := v.Guard == decisive.Guard && v.Detail == decisive.Detail
		inOffer := i.Offer != nil && v.Outcome == guard.Propose
		if isDecisive || inOffer { // written already
			title = "Other reasons why Hypervigil does not act"
			continue
		}
		reasons = append(reasons, v)
	}
	if len(reasons) == 0 {
		return
	}
	if n := len(i.Snapshots); n > 0 {
		title += " (checked at " + display.Clock(i.Snapshots[n-1].Started, time.Now()) + ")"
	}
	p.heading(title)
	p.verdictsAfter(&i.Incident, decisive, reasons)
}

// stillBlockedBy reports whether the result of a safety check is a reason why Hypervigil does not act now.
func (i *incidentView) stillBlockedBy(v guard.Verdict) bool {
	approved := v.Outcome == guard.Propose && i.ApprovedBy() != ""
	oldWait := v.Outcome == guard.Hold && i.Phase == incident.Refused // the wait may have ended long ago
	return v.Stops() && !approved && !oldWait
}

// verdictsAfter writes the verdicts that follow the decisive one. It repeats no hint, and writes the command that overrides them once.
func (p *printer) verdictsAfter(i *incident.Incident, decisive guard.Verdict, verdicts []guard.Verdict) {
	// No hint helps after a refusal, or while the cluster may still recover the VM.
	hintsUseless := decisive.Outcome == guard.Refuse || decisive.Means(guard.ClusterFirst)
	hintWritten := map[string]bool{decisive.Unblock: true}
	override := ""
	for _, v := range verdicts {
		if hintsUseless || v.Outcome == guard.Propose { // how to approve is written already
			v.Unblock = ""
		}
		if command, hint := v.Override(); command != "" {
			override = command
			v = v.WithHint(guard.Hint{Text: hint})
		}
		if hintWritten[v.Unblock] {
			v.Unblock = ""
		}
		hintWritten[v.Unblock] = true
		p.verdict(v, overview.Hint(i, v))
	}
	overrideWritten, _ := decisive.Override()
	if override == "" || override == overrideWritten {
		return
	}
	if decisive.Means(guard.GuestStarved) {
		return // no action helps a starved guest
	}
	p.line("")
	p.hint("  ", guard.Hint{Text: "to act in spite of this, run:", Command: override})
}

// results returns the verdicts of the safety checks without G23, which says that the plan needs an approval. G23 adds nothing,
// because it follows from the other verdicts. The checks of a layer that the machine lacks are left out too.
func (i *incidentView) results() []guard.Verdict {
	return slices.DeleteFunc(slices.Clone(guard.Without(i.Verdicts, guard.Unapproved)), guard.Verdict.LacksLayer)
}

// verdict writes the reason of a safety check, and what changes it.
func (p *printer) verdict(v guard.Verdict, h guard.Hint) {
	p.prose("  - ", sentence(v.Because()))
	p.hint("    ", h)
}

// checks lists all safety checks. In brief output, it only counts those that passed, and says how to list them.
func (p *printer) checks(i incidentView, level detail) {
	all := i.results()
	applied, notApplied := overview.Applied(all)
	passed := 0
	for _, v := range applied {
		if v.Outcome == guard.Pass {
			passed++
		}
	}
	switch {
	case len(all) == 0:
		p.heading("No safety check has run yet.")
	case level == brief:
		count := fmt.Sprintf("%d of %d safety checks passed.", passed, len(applied))
		if notApplied > 0 {
			count += fmt.Sprintf(" %d more %s not apply to %s.", notApplied, byNumber(notApplied, "does", "do"), i.What())
		}
		p.heading(count + " To list them, run: " + program + " explain " + display.Shell(i.short()) + " --all")
	default:
		p.heading("Safety checks")
		for _, v := range all {
			name := strings.ToUpper(v.Name[:1]) + v.Name[1:]
			p.prose("  - ", fmt.Sprintf("%s (%s): %s. %s", name, v.Guard, display.State(string(v.Outcome)), sentence(v.Detail)))
			p.hint("    ", overview.Hint(&i.Incident, v))
		}
	}
}

// readiness is the receiver's last readiness check of one VM.
type readiness struct {
	evidence.VM
	incident.Readiness
	Summary overview.Summary           `json:"summary"`
	raw     map[string]json.RawMessage // the same object as the receiver sent it, for --json
}

// fillMissingHeadline derives the VM's headline from the overview, because an older receiver does not report one.
func (r *readiness) fillMissingHeadline(o overview.Overview) {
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
	if _, err := a.withQuery("vm", name).get(ctx, &answer, "rescues"); err != nil {
		return nil, err
	}
	var found []readiness
	for _, raw := range answer.VMs {
		var r readiness
		if err := errors.Join(json.Unmarshal(raw, &r), json.Unmarshal(raw, &r.raw)); err != nil {
			return nil, fmt.Errorf("read Hypervigil's response: %w", err)
		}
		if hasName(r.VM, name) { // an older receiver ignores the parameter and lists all VMs
			found = append(found, r)
		}
	}
	switch len(found) {
	case 0:
		if machine := machineOf(name); machine != name { // ask again without the instance or the domain
			return a.readinessOf(ctx, machine)
		}
		return nil, nil // not an error: the name may be that of an incident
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
func (r *readiness) writeJSON(w io.Writer, open []incidentView) error {
	list := make([]incident.Incident, len(open))
	for n, i := range open {
		list[n] = i.Incident
	}
	b, err := json.Marshal(list)
	if err != nil {
		return err
	}
	r.raw["incidents"] = b
	return writeJSON(w, r.raw)
}
