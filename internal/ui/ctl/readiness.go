package ctl

import (
	"cmp"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	receiver "github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// writeReadiness says whether Hypervigil could recover a VM now. open are its open incidents, all also the closed ones. A pause may
// be newer than the last check.
func writeReadiness(w io.Writer, r readiness, open, all []incident, o overview.Overview) error {
	ofService := func(i incident) bool { return i.Fault.OfService() }
	p := &printer{w: w}
	if len(open) > 0 {
		p.beside(r, open, o)
		return p.err
	}
	now, name := time.Now(), r.VM.String()
	p.prose("", name+" has no open incident.")
	if len(all) > 0 {
		last := all[0]
		c := last.now()
		p.prose("  ", "The last one ended at "+display.Clock(last.ClosedAt, now)+" ("+last.short()+"): "+dotted(c.Title)+" "+dotted(c.Text))
	}
	p.servicesOf(o.VM(r.VM), nil)
	for _, pause := range o.Pauses {
		ours := (pause.Cluster == "" || pause.Cluster == r.Cluster) && (pause.VM == "" || pause.VM == r.Name)
		if ours && pause.Rung == "" && pause.Since.After(r.At) {
			p.line("")
			p.prose("", "Its recovery is paused until "+display.Clock(pause.Expires, now)+" by "+pause.Owner+": "+dotted(pause.Reason))
			p.line("To end the pause, run: %s resume %s", program, display.Shell(pause.ID))
			return p.err
		}
	}
	p.line("")
	// What was checked before an incident may be blocked by a limit now. That of a service changes nothing else.
	checked := len(r.Rungs)
	r.Rungs = slices.DeleteFunc(slices.Clone(r.Rungs), func(a receiver.RungReadiness) bool {
		return slices.ContainsFunc(all, func(i incident) bool { return ofService(i) && i.Instance == a.Instance && r.At.Before(i.ClosedAt) })
	})
	for n, action := range r.Rungs {
		r.Rungs[n] = r.Summary.Current(action)
	}
	own := slices.DeleteFunc(slices.Clone(all), ofService)
	if len(own) > 0 && r.At.Before(own[0].ClosedAt) || checked > 0 && len(r.Rungs) == 0 || r.Summary.Resumed {
		p.prose("", "Hypervigil checks within a minute whether it could recover "+name+" again.")
		return p.err
	}
	if r.At.IsZero() {
		p.prose("", "Hypervigil has not checked yet whether it could recover "+name+". It does that about a minute after its start, "+
			"and not during an incident.")
		return p.err
	}
	p.prose("", r.conclusion()+" (checked at "+display.Clock(r.At, now)+").")
	for _, why := range r.hidden() {
		p.prose("  - ", why+".")
	}
	p.reasons(r.Rungs)
	for _, what := range r.unproven() {
		p.prose("  - ", overview.Upper(what)+".")
	}
	if len(r.Rungs) == 0 {
		return p.err
	}
	rows := [][]string{{"IF", "ACTION", "STARTS", "TAKES"}}
	slices.SortStableFunc(r.Rungs, func(a, b receiver.RungReadiness) int { return overview.OftenFirst(a.Fault, b.Fault) })
	for _, action := range r.Rungs {
		rows = append(rows, []string{overview.Fails(action.Fault, action.Instance), string(action.Rung), r.starts(action), takes(action)})
	}
	p.line("")
	p.table(rows)
	if len(r.Rungs) < checked {
		p.prose("", "A service that has just had an incident is checked again within a minute.")
	}
	return p.err
}

// beside writes how the rest of a VM is if only its services have incidents. Otherwise the VM was checked before the fault, and the safety
// checks of its incidents are newer.
func (p *printer) beside(r readiness, open []incident, o overview.Overview) {
	vm := o.VM(r.VM)
	if vm == nil || slices.ContainsFunc(open, func(i incident) bool { return !i.Fault.OfService() }) {
		return
	}
	if len(vm.SQLServers) > 0 {
		p.heading("SQL Server on " + r.Name)
		for _, q := range vm.SQLServers {
			p.prose("  ", q.Instance+": "+cmp.Or(q.Text, overview.Word(q.State))+".")
		}
		p.prose("  ", "The incident of a service does not delay or switch off the recovery of SQL Server.")
	}
	p.servicesOf(vm, open)
}

// servicesOf writes how the services of a VM are that have none of some incidents.
func (p *printer) servicesOf(vm *overview.VM, open []incident) {
	if vm == nil {
		return
	}
	title := "Services on " + vm.Name
	if len(open) > 0 {
		title = "Other services on " + vm.Name
	}
	for n, v := range slices.DeleteFunc(slices.Clone(vm.Services), func(v overview.Service) bool {
		return slices.ContainsFunc(open, func(i incident) bool { return i.Instance == v.Name })
	}) {
		if n == 0 {
			p.heading(title)
		}
		p.prose("  ", v.Name+": "+cmp.Or(v.Text, overview.Word(v.State))+".")
	}
}

// conclusion is the answer, without a full stop.
func (r *readiness) conclusion() string {
	name, ready, allowed := r.VM.String(), 0, 0
	for _, action := range r.Rungs {
		if !slices.ContainsFunc(action.Verdicts, blocks) {
			ready++
		}
		if action.Mode != config.Observe {
			allowed++
		}
	}
	switch {
	case len(r.Rungs) == 0:
		return "Hypervigil cannot recover " + name + ", because its policy has no action that this version supports"
	case allowed == 0:
		return "Hypervigil would only report a fault of " + name + ", because its policy allows no action"
	case ready == 0:
		return "If " + name + " failed now, Hypervigil would NOT recover it"
	case len(r.hidden()) > 0:
		return "Do not count on an automatic recovery of " + name + " now"
	case ready < len(r.Rungs):
		return "Hypervigil could recover " + name + " now, but not from every fault"
	case len(r.unproven()) > 0:
		return "Hypervigil could probably recover " + name + " now"
	}
	return "Hypervigil could recover " + name + " now"
}

// hidden lists why Hypervigil can miss faults that it would act on, each reason once.
func (r *readiness) hidden() []string {
	var all []string
	for _, action := range r.Rungs {
		if why := r.Summary.Blind.Hides(action.Fault, action.Instance); why != "" && action.Mode != config.Observe && !slices.Contains(all, why) {
			all = append(all, why)
		}
	}
	return all
}

// unproven lists what could not be found out about the actions that nothing blocks, each thing once.
func (r *readiness) unproven() []string {
	var all []string
	for _, action := range r.Rungs {
		if action.Unproven != "" && !slices.ContainsFunc(action.Verdicts, blocks) && !slices.Contains(all, action.Unproven) {
			all = append(all, action.Unproven)
		}
	}
	return all
}

// starts says whether an action starts, and how.
func (r *readiness) starts(action receiver.RungReadiness) string {
	switch {
	case action.Mode == config.Observe:
		return "never, only reported"
	case slices.ContainsFunc(action.Verdicts, blocks):
		return "NOT NOW"
	case r.Summary.Blind.Hides(action.Fault, action.Instance) != "":
		return "NOT RELIABLY"
	case action.Mode == config.Propose, !action.Ready:
		return "after an approval"
	}
	return "by itself"
}

// blocks reports whether a safety check prevents an action, even with an approval.
func blocks(v guard.Verdict) bool { return v.Outcome == guard.Hold || v.Outcome == guard.Refuse }

// takes says how long a recovery takes, from the alert to its end.
func takes(r receiver.RungReadiness) string {
	switch {
	case r.Predicted == 0 || r.Mode == config.Observe:
		return "-"
	case r.Bound:
		return "at most " + roughly(r.Predicted)
	}
	return "about " + roughly(r.Predicted)
}

// roughly is a duration without the seconds that do not matter.
func roughly(d time.Duration) string {
	const long = 5 * time.Minute
	if d > long {
		return display.Duration(d.Round(time.Minute))
	}
	return display.Duration(d.Round(time.Second))
}

// reasons writes what blocks the actions, each reason once, and for which actions if not for all. There is nothing to approve yet.
func (p *printer) reasons(rungs []receiver.RungReadiness) {
	type reason struct {
		guard.Verdict
		rungs []string
	}
	var all []reason
	blocked := map[string]bool{}
	for _, r := range rungs {
		for _, v := range guard.Causes(r.Verdicts) {
			if !v.Stops() {
				continue
			}
			action := string(r.Rung)
			if r.Fault.OfService() {
				action += " " + r.Instance
			}
			blocked[action] = true
			n := slices.IndexFunc(all, func(o reason) bool { return o.Guard == v.Guard && o.Reason == v.Reason && o.Detail == v.Detail })
			if n < 0 {
				n, all = len(all), append(all, reason{Verdict: v})
			}
			if !slices.Contains(all[n].rungs, action) {
				all[n].rungs = append(all[n].rungs, action)
			}
		}
	}
	for _, r := range all {
		if len(r.rungs) < len(blocked) || len(blocked) == 1 {
			r.Detail = strings.Join(r.rungs, ", ") + ": " + r.Detail
		}
		if r.Outcome == guard.Propose {
			r.Unblock = ""
		}
		p.verdict(r.Verdict)
	}
}
