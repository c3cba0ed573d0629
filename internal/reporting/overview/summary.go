package overview

import (
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// Summary says how one VM is and whether it needs an operator, because of an incident, a missing answer or an alert. The VM's page, the API
// and hypervigilctl explain all show it.
type Summary struct {
	Headline Headline `json:"headline"`
	// Alerts are the firing alerts that concern the VM; nil until they were read for the first time.
	Alerts *Alerts `json:"alerts,omitempty"`
	Blind  Blind   `json:"blind_spots,omitempty"`
	// Delay is what would delay the recovery of its SQL Servers at this moment, such as an action on another VM.
	Delay *guard.Verdict `json:"delay,omitempty"`
	// Resumed is set if the newest readiness check saw a pause or a maintenance that is over.
	Resumed bool `json:"resumed,omitempty"`
}

// Current adds Delay to the result of a readiness check, which may be a minute old.
func (s Summary) Current(r incident.RungReadiness) incident.RungReadiness {
	if s.Delay != nil && !r.Fault.OfService() && (r.Ready || r.Decisive.Outcome == guard.Propose) {
		r.Ready, r.Decisive, r.Verdicts = false, *s.Delay, append(slices.Clip(r.Verdicts), *s.Delay)
	}
	return r
}

// Summarize describes a VM that Find has found. firing are all alerts; nil if they are not known.
func (f Found) Summarize(s *incident.State, id evidence.VM, firing *Alerts, now time.Time) Summary {
	own := hypervigil(s, now)
	sum := Summary{Headline: f.headline(s, own, now), Blind: blindingOf(firing).spots(id, &f.VM)}
	if m, is := s.InMaintenance(incident.Maintained{Cluster: id.Cluster, VM: id.Name}, now); is && !own.NeedsOperator && f.State != Acting {
		sum.Headline = f.maintainedVM(m)
	}
	if !s.NoPrometheusSince.IsZero() {
		sum.Blind = slices.Insert(sum.Blind, 0, BlindSpot{Text: "no alert starts a recovery while there is no sign of Prometheus"})
	}
	// A pause may be for one action only, and is shown by itself.
	if v := s.ServiceRecovery(id, "", now).Obstacle; v.Outcome == guard.Hold && v.Passing() && !v.Means(guard.Paused) {
		sum.Delay = &v
	}
	sum.Resumed = resumed(s, id, now)
	if firing == nil {
		return sum
	}
	followed := map[Location]bool{}
	for i := range s.Incidents.All() {
		if i.VM == id && (!i.Closed() || !i.Latches && now.Sub(i.ClosedAt) < Settles) {
			followed[LocationOf(&i)] = true
		}
	}
	before, alerts := sum.Headline, firing.Of(id, f.Node, groupsOf(s, id)...)
	unwell := f.unwell(id.Cluster, before)
	unwell[Location{VM: evidence.VM{Cluster: id.Cluster}}] = len(unwell) > 0
	sum.Alerts, sum.Headline = &alerts, alerts.headline(before, now, followed, unwell)
	if before.State == Healthy && sum.Headline.State == Alerting && !slices.ContainsFunc(alerts.Calling(nil), func(a Alert) bool { return a.VM == id }) {
		sum.Headline.Text = before.Title + ". " + sum.Headline.Text // the alert is about something else
	}
	return sum
}

// Besides says why an operator is needed for a VM although one of its incidents, c, needs none; empty if none is. Whatever shows that
// incident says this in the place of NoAction.
func (s Summary) Besides(c Cause) string {
	if h := s.Headline; h.NeedsOperator && !c.NeedsOperator && h.Incident != c.Incident {
		return "You are needed: " + h.Title + "."
	}
	return ""
}

// headline is that of the VM without the alerts.
func (f Found) headline(s *incident.State, own Hypervigil, now time.Time) Headline {
	unreported := Unreported(now, own, []VM{f.VM})
	switch {
	case unreported != nil && (f.Incident == "" || unreported.NeedsOperator):
		return *unreported
	case len(f.open) > 0:
		n := max(0, slices.IndexFunc(f.open, func(i fault) bool { return i.ID == f.Incident }))
		if other := slices.IndexFunc(f.open, func(i fault) bool { return i.needs && i.state != RecoveryOff }); other >= 0 && !f.open[n].needs {
			n = other // of a service, for example, which the state of the VM does not show beside a fault of SQL Server
		}
		c := One(s, f.open[n].Incident, now)
		if own.NeedsOperator && !c.NeedsOperator {
			return Headline{State: NotReady, NeedsOperator: true, Title: "Hypervigil is not ready", Text: c.Title + ". " + own.Text}
		}
		return Headline{State: c.State, NeedsOperator: c.NeedsOperator, Title: c.Title, Text: c.Text, Incident: c.Incident}
	case own.NeedsOperator:
		return Headline{State: NotReady, NeedsOperator: true, Title: f.Name + " is healthy, but Hypervigil is not ready", Text: own.Text}
	case f.State == Paused:
		return Headline{State: Paused, Title: "Recovery of " + f.Name + " is paused", Text: Upper(f.Text) + "."}
	}
	return Headline{State: f.State, Title: f.Name + " is healthy", Text: "No action needed."}
}

func resumed(s *incident.State, id evidence.VM, now time.Time) bool {
	vm, _ := s.VMs.Get(id)
	_, maintained := s.InMaintenance(incident.Maintained{Cluster: id.Cluster, VM: id.Name}, now)
	return slices.ContainsFunc(vm.Readiness.Rungs, func(r incident.RungReadiness) bool {
		in, paused := &guard.Input{Subject: evidence.Subject{VM: id}, Rung: r.Rung, Now: now}, false
		for _, p := range s.Pauses {
			paused = paused || p.Matches(in)
		}
		return r.Decisive.Means(guard.Paused) && !paused || r.Decisive.Means(guard.Maintained) && !maintained
	})
}
