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
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// writeReadiness says whether Hypervigil could recover a VM now. open are the VM's open incidents. all includes the closed ones.
// A pause that began after the last readiness check replaces the result of that check.
func writeReadiness(w io.Writer, r readiness, open, all []incidentView, o overview.Overview) error {
	p := &printer{w: w}
	if len(open) > 0 {
		p.restOfVM(r, open, o)
		return p.err
	}
	now := time.Now()
	p.prose("", r.VM.String()+" has no open incident.")
	if len(all) > 0 {
		last := all[0]
		c := last.describe()
		p.prose("  ", "The last one ended at "+display.Clock(last.ClosedAt, now)+" ("+last.short()+"): "+dotted(c.Title)+" "+dotted(c.Text))
	}
	p.servicesOf(o.VM(r.VM), nil)
	p.line("")
	if n := slices.IndexFunc(o.Pauses, r.pausedSinceCheck); n >= 0 {
		pause := o.Pauses[n]
		p.prose("", "Its recovery is paused until "+display.Clock(pause.Expires, now)+" by "+pause.Owner+": "+dotted(pause.Reason))
		p.line("To end the pause, run: %s resume %s", program, display.Shell(pause.ID))
		return p.err
	}
	p.lastCheck(r, all, now)
	return p.err
}

// pausedSinceCheck reports whether a pause stops all actions on the VM, and began after the last check.
func (r *readiness) pausedSinceCheck(pause overview.Pause) bool {
	coversCluster := pause.Cluster == "" || pause.Cluster == r.Cluster
	coversVM := pause.VM == "" || pause.VM == r.Name
	if !coversCluster || !coversVM {
		return false
	}
	return pause.Rung == "" && pause.Since.After(r.At)
}

// lastCheck writes the result of the last check, as far as it is still valid. An incident that ended after the check makes it invalid,
// because a limit may block the actions now. The incident of a service does that only for the actions on that service.
func (p *printer) lastCheck(r readiness, closed []incidentView, now time.Time) {
	name := r.VM.String()
	checkedActions := len(r.Rungs)
	r.Rungs = r.validActions(closed)
	allOutdated := checkedActions > 0 && len(r.Rungs) == 0
	if r.olderThanIncident(closed) || allOutdated || r.Summary.Resumed {
		p.prose("", "Hypervigil checks within a minute whether it could recover "+name+" again.")
		return
	}
	if r.At.IsZero() {
		p.prose("", "Hypervigil has not checked yet whether it could recover "+name+". It does that in its first minutes, "+
			"and not during an incident.")
		return
	}
	p.prose("", r.conclusion()+" (checked at "+display.Clock(r.At, now)+").")
	for _, why := range r.blindSpots() {
		p.prose("  - ", why+".")
	}
	p.blockingReasons(r.Rungs)
	for _, what := range r.unproven() {
		p.prose("  - ", overview.Upper(what)+".")
	}
	if len(r.Rungs) == 0 {
		return
	}
	rows := [][]string{{"IF", "ACTION", "STARTS", "TAKES"}}
	slices.SortStableFunc(r.Rungs, func(a, b incident.RungReadiness) int { return overview.OftenFirst(a.Fault, b.Fault) })
	for _, action := range r.Rungs {
		fault := overview.Fails(action.Fault, action.Instance)
		rows = append(rows, []string{fault, string(action.Rung), r.startCondition(action), predictedDuration(action)})
	}
	p.line("")
	p.table(rows)
	if len(r.Rungs) < checkedActions {
		p.prose("", "A service that has just had an incident is checked again within a minute.")
	}
}

// validActions returns the checked actions, without those on a service whose incident ended after the check.
func (r *readiness) validActions(closed []incidentView) []incident.RungReadiness {
	var valid []incident.RungReadiness
	for _, action := range r.Rungs {
		outdated := slices.ContainsFunc(closed, func(i incidentView) bool {
			return i.Fault.OfService() && i.Instance == action.Instance && r.At.Before(i.ClosedAt)
		})
		if !outdated {
			valid = append(valid, r.Summary.Current(action))
		}
	}
	return valid
}

// olderThanIncident reports whether the newest incident that is not about a service ended after the check.
func (r *readiness) olderThanIncident(newestFirst []incidentView) bool {
	for _, i := range newestFirst {
		if !i.Fault.OfService() {
			return r.At.Before(i.ClosedAt)
		}
	}
	return false
}

// restOfVM writes the state of the SQL Servers and the other services of a VM, if only services have incidents. After any other fault it
// writes nothing, because the safety checks of the incident are newer than the last check of the VM.
func (p *printer) restOfVM(r readiness, open []incidentView, o overview.Overview) {
	vm := o.VM(r.VM)
	if vm == nil || slices.ContainsFunc(open, func(i incidentView) bool { return !i.Fault.OfService() }) {
		return
	}
	if len(vm.SQLServers) > 0 {
		p.heading("SQL Server on " + r.Name)
		for _, server := range vm.SQLServers {
			p.prose("  ", server.Instance+": "+cmp.Or(server.Text, overview.Word(server.State))+".")
		}
		p.prose("  ", "The incident of a service does not delay or switch off the recovery of SQL Server.")
	}
	p.servicesOf(vm, open)
}

// servicesOf writes the state of each service of a VM, except those with one of the open incidents.
func (p *printer) servicesOf(vm *overview.VM, open []incidentView) {
	if vm == nil {
		return
	}
	title := "Services on " + vm.Name
	if len(open) > 0 {
		title = "Other services on " + vm.Name
	}
	services := slices.DeleteFunc(slices.Clone(vm.Services), func(service overview.Service) bool {
		return slices.ContainsFunc(open, func(i incidentView) bool { return i.Instance == service.Name })
	})
	if len(services) > 0 {
		p.heading(title)
	}
	for _, service := range services {
		p.prose("  ", service.Name+": "+cmp.Or(service.Text, overview.Word(service.State))+".")
	}
}

// conclusion says whether Hypervigil could recover the VM now, in one sentence without a full stop.
func (r *readiness) conclusion() string {
	name := r.VM.String()
	var ready, allowed int
	for _, action := range r.Rungs {
		if !isBlocked(action) {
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
	case len(r.blindSpots()) > 0:
		return "Do not count on an automatic recovery of " + name + " now"
	case ready < len(r.Rungs):
		return "Hypervigil could recover " + name + " now, but not from every fault"
	case len(r.unproven()) > 0:
		return "Hypervigil could probably recover " + name + " now"
	}
	return "Hypervigil could recover " + name + " now"
}

// blindSpots lists why Hypervigil can miss faults that it would act on, each reason once.
func (r *readiness) blindSpots() []string {
	var all []string
	for _, action := range r.Rungs {
		why := r.Summary.Blind.Hides(action.Fault, action.Instance)
		if why != "" && action.Mode != config.Observe && !slices.Contains(all, why) {
			all = append(all, why)
		}
	}
	return all
}

// unproven lists what could not be found out about the actions that nothing blocks, each thing once.
func (r *readiness) unproven() []string {
	var all []string
	for _, action := range r.Rungs {
		if action.Unproven != "" && !isBlocked(action) && !slices.Contains(all, action.Unproven) {
			all = append(all, action.Unproven)
		}
	}
	return all
}

// startCondition says whether an action starts, and how.
func (r *readiness) startCondition(action incident.RungReadiness) string {
	switch {
	case action.Mode == config.Observe:
		return "never, only reported"
	case isBlocked(action):
		return "NOT NOW"
	case r.Summary.Blind.Hides(action.Fault, action.Instance) != "":
		return "NOT RELIABLY"
	case action.Mode == config.Propose, !action.Ready:
		return "after an approval"
	}
	return "by itself"
}

// isBlocked reports whether a safety check prevents an action, even with an approval.
func isBlocked(action incident.RungReadiness) bool {
	return slices.ContainsFunc(action.Verdicts, func(v guard.Verdict) bool { return v.Outcome == guard.Hold || v.Outcome == guard.Refuse })
}

// predictedDuration says how long a recovery takes, from the alert to its end.
func predictedDuration(r incident.RungReadiness) string {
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

// blockingReason is a verdict that stops one or more actions.
type blockingReason struct {
	guard.Verdict
	actions []string
}

func (r blockingReason) sameAs(v guard.Verdict) bool {
	return r.Guard == v.Guard && r.Reason == v.Reason && r.Detail == v.Detail
}

// groupByReason returns each verdict that stops an action once, with the actions that it stops. It also counts the stopped actions.
func groupByReason(rungs []incident.RungReadiness) (reasons []blockingReason, stoppedActions int) {
	stopped := map[string]bool{}
	for _, r := range rungs {
		action := string(r.Rung)
		if r.Fault.OfService() {
			action += " " + r.Instance
		}
		for _, v := range guard.Causes(r.Verdicts) {
			if !v.Stops() {
				continue
			}
			stopped[action] = true
			n := slices.IndexFunc(reasons, func(known blockingReason) bool { return known.sameAs(v) })
			if n < 0 {
				reasons = append(reasons, blockingReason{Verdict: v, actions: []string{action}})
			} else if !slices.Contains(reasons[n].actions, action) {
				reasons[n].actions = append(reasons[n].actions, action)
			}
		}
	}
	return reasons, len(stopped)
}

// blockingReasons writes what stops the actions, each reason once. A reason names its actions, unless several actions are stopped and it
// applies to all of them.
func (p *printer) blockingReasons(rungs []incident.RungReadiness) {
	reasons, stoppedActions := groupByReason(rungs)
	for _, r := range reasons {
		if len(r.actions) < stoppedActions || stoppedActions == 1 {
			r.Detail = strings.Join(r.actions, ", ") + ": " + r.Detail
		}
		if r.Outcome == guard.Propose {
			r.Unblock = "" // without an incident, there is nothing to approve yet
		}
		p.verdict(r.Verdict, overview.HintWithoutApproval(r.Verdict))
	}
}
