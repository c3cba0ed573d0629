package overview

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/rules"
)

// Alert is a firing alert of Hypervigil's rules, as Alertmanager has it.
type Alert struct {
	evidence.VM        // empty if it is about something else
	Instance    string `json:"sql_instance,omitempty"`
	Service     string `json:"service,omitempty"` // a Windows service other than SQL Server
	Node        string `json:"node,omitempty"`    // if it is about one node of the cluster, and about no VM
	Group       string `json:"ag,omitempty"`      // if it is about an availability group
	Name        string `json:"alert"`
	Severity    string `json:"severity"`
	Summary     string `json:"summary"`
	Description string `json:"description"`
	Runbook     string `json:"runbook_url,omitempty"`
	// Urgent is set for a warning that cannot wait.
	Urgent bool `json:"urgent,omitempty"`
	// Recovery is set if the alert asks Hypervigil for a recovery, and not an operator.
	Recovery bool      `json:"recovery,omitempty"`
	Silenced bool      `json:"silenced,omitempty"`
	Since    time.Time `json:"since"`
	// Over is set if a newer reading of the receiver shows that the fault is over. OverSince is since when, if that is known.
	Over      bool      `json:"over,omitempty"`
	OverSince time.Time `json:"over_since,omitzero"`
	// Incident is the incident about the same fault, if there is one.
	Incident string `json:"incident,omitempty"`
	// Down is set for an alert of the receiver about a server that does not answer. Only that one mutes the pages of the rules.
	Down bool `json:"-"`
}

// Location is what an alert is about: a service, a VM with its SQL Servers, or a cluster, which is a VM without a name.
type Location struct {
	evidence.VM
	Service string // in small letters, because other exporters may write it otherwise
}

// LocationOf is the location of an incident.
func LocationOf(i *incident.Incident) Location { return locate(i.VM, affected(i, "").Service) }

func locate(vm evidence.VM, service string) Location { return Location{vm, strings.ToLower(service)} }

// Alerts are the firing alerts, the most urgent first.
type Alerts struct {
	// At is when Alertmanager last answered, and Failure why it does not answer now.
	At      time.Time `json:"at,omitzero"`
	Failure string    `json:"failure,omitempty"`
	Firing  []Alert   `json:"firing"`
	// More were left out.
	More int `json:"more,omitempty"`
}

// maxAlerts is how many alerts an overview lists.
const maxAlerts = 200

// Settles is how long an alert about a fault may go on after the fault: it keeps firing for a while, and is read every few seconds.
const Settles = 2 * time.Minute

// Pages reports whether the alert calls an operator at once.
func (a *Alert) Pages() bool {
	return !a.Recovery && !a.Silenced && !a.Over && (a.Severity == "critical" || a.Urgent)
}

// Title is the summary as a headline.
func (a *Alert) Title() string { return strings.TrimSuffix(a.Summary, ".") }

// Covers reports whether the alert is about something that a VM on a node depends on: that node, its whole cluster, or Hypervigil. If
// the node is not known, it can be any.
func (a *Alert) Covers(cluster, node string) bool {
	return a.VM.Name == "" && a.Group == "" && (a.Cluster == "" || a.Cluster == cluster) &&
		(a.Node == "" || node == "" || strings.EqualFold(a.Node, node))
}

// Sort orders alerts: those that need somebody now, then the others by severity and age. Of those that say the same, because they fire
// under two names or for several scrape jobs, it keeps the first.
func (l *Alerts) Sort() {
	rank := func(a Alert) int {
		switch {
		case a.Pages():
			return 0
		case a.Silenced, a.Over:
			return 4
		}
		return cmp.Or(map[string]int{"critical": 1, "warning": 2}[a.Severity], 3)
	}
	slices.SortStableFunc(l.Firing, func(a, b Alert) int {
		return cmp.Or(rank(a)-rank(b), a.Since.Compare(b.Since), strings.Compare(a.Cluster+"/"+a.VM.Name, b.Cluster+"/"+b.VM.Name),
			strings.Compare(a.Summary, b.Summary), strings.Compare(a.Name, b.Name))
	})
	seen := map[Alert]bool{}
	l.Firing = slices.DeleteFunc(l.Firing, func(a Alert) bool {
		says := Alert{VM: a.VM, Instance: a.Instance, Node: a.Node, Severity: a.Severity, Summary: a.Summary}
		again := seen[says]
		seen[says] = true
		return again
	})
}

// Of are the alerts that concern a VM on a node: its own, those of its availability groups and of the node, and the others that cover
// it and call an operator. Of the alerts that call an operator, its own come first.
func (l *Alerts) Of(vm evidence.VM, node string, groups ...string) Alerts {
	var calling, wide, others []Alert
	for _, a := range l.Firing {
		own := a.VM == vm || a.Cluster == vm.Cluster && slices.Contains(groups, a.Group)
		switch {
		case own && a.Pages():
			calling = append(calling, a)
		case a.Pages() && a.Covers(vm.Cluster, node):
			wide = append(wide, a)
		case own, a.Node != "" && a.Covers(vm.Cluster, node):
			others = append(others, a)
		}
	}
	return Alerts{At: l.At, Failure: l.Failure, Firing: append([]Alert{}, slices.Concat(calling, wide, others)...)}
}

// Calling are the alerts that call an operator. followed are the places whose incidents speak for the alerts about them.
func (l *Alerts) Calling(followed map[Location]bool) []Alert {
	return slices.DeleteFunc(slices.Clone(l.Firing), func(a Alert) bool {
		return !a.Pages() || followed[locate(a.VM, a.Service)] && aboutIncidents[a.Name]
	})
}

// Calling are the listed alerts that call an operator, apart from those that an incident speaks for.
func (o *Overview) Calling() []Alert {
	if o.Alerts == nil {
		return nil
	}
	return o.Alerts.Calling(o.followed())
}

// Add adds the firing alerts. An overview that calls nobody must not contradict a pager that does.
func (o *Overview) Add(l Alerts) {
	shown := l
	shown.Firing, shown.More = l.Firing[:min(len(l.Firing), maxAlerts)], max(0, len(l.Firing)-maxAlerts)
	o.Alerts = &shown
	o.doubt(&l)
	o.evaluateGroups(&l)
	o.Headline = l.headline(o.Headline, o.At, o.followed(), o.unwell())
}

// followed are the places with a fault that Hypervigil or an operator deals with, or did until a moment ago.
func (o *Overview) followed() map[Location]bool {
	vms := map[Location]bool{}
	for _, list := range [][]Cause{o.Causes, o.Healed} {
		for _, c := range list {
			for _, a := range c.Affected {
				at := locate(a.VM, a.Service)
				vms[at] = vms[at] || c.State != RecoveryOff && (c.Ended.IsZero() || o.At.Sub(c.Ended) < Settles)
			}
		}
	}
	return vms
}

// unwell are the places that the headline is about if they have no incident, their clusters, and the clusters that are down.
func (o *Overview) unwell() map[Location]bool {
	about := map[Location]bool{}
	for _, c := range o.Clusters {
		whole := Location{VM: evidence.VM{Cluster: c.Name}}
		if c.State == Down {
			about[whole] = true
		}
		for _, vm := range c.vms() {
			for at := range vm.unwell(c.Name, o.Headline) {
				about[whole], about[at] = true, true
			}
		}
	}
	return about
}

// unwell are the places in a VM whose alerts can name the cause of a headline without an incident. No alert of a service explains a
// SQL Server.
func (vm *VM) unwell(cluster string, h Headline) map[Location]bool {
	about, id := map[Location]bool{}, evidence.VM{Cluster: cluster, Name: vm.Name}
	if slices.ContainsFunc(vm.SQLServers, func(s SQLServer) bool { return s.unreported() && s.Health.State == h.State }) {
		about[Location{VM: id}] = true
	}
	for _, v := range vm.Services {
		if h.ofServices && v.unreported() && v.Health.State == h.State {
			about[locate(id, v.Name)] = true
		}
	}
	return about
}

// headline is a headline that also counts the alerts. followed are the places whose incidents speak for the alerts about them. If
// SQL Servers are not healthy and have no incident, only an alert about what is unwell can name the cause.
func (l *Alerts) headline(h Headline, now time.Time, followed, unwell map[Location]bool) Headline {
	noIncident := h.Incident == "" && slices.Contains([]State{Down, Unknown, Degraded}, h.State)
	unexplained := h.NeedsOperator && noIncident // only an alert can name the cause
	if h.NeedsOperator && !unexplained {
		return h
	}
	var paging, unrelated []Alert
	for _, a := range l.Calling(followed) {
		if noIncident && !(unwell[locate(a.VM, a.Service)] && a.explains(h.State)) {
			unrelated = append(unrelated, a)
		} else {
			paging = append(paging, a)
		}
	}
	if !unexplained { // any alert is more than the headline says, but one that can name the cause comes first
		paging, unrelated = append(paging, unrelated...), nil
	}
	others, warnings := len(unrelated), 0
	for _, a := range l.Firing {
		if !a.Pages() && !a.Recovery && !a.Silenced && !a.Over {
			warnings++
		}
	}
	green := h.State == Healthy
	switch {
	case unexplained && len(paging) == 0:
		if others > 0 {
			h.Text += " " + display.Plural(others, "other alert") + " below."
		}
	case len(paging) > 0:
		seen := h.Title
		h = Headline{State: Alerting, NeedsOperator: true, Title: paging[0].Title(), Text: paging[0].Description}
		if more := len(paging) - 1 + others; more > 0 {
			h.Text += " " + display.Plural(more, "other alert") + " below."
		}
		if noIncident { // it must not disappear behind the alert
			h.Text = seen + ". " + h.Text
		}
	case green && l.Failure != "" && !l.At.IsZero() && now.Sub(l.At) > answerFresh:
		h.State, h.Title = Unknown, h.Title+", but Alertmanager does not answer"
		h.Text = "No alert reaches you or Hypervigil until it does. " + l.Failure
	case green && warnings > 0:
		h.Text = strings.TrimSuffix(h.Text, "No action needed.") + "No action needed now, but look at the " + display.Plural(warnings, "warning") + " below."
	}
	return h
}

// explains reports whether the alert can be the cause of a state. Hypervigil's own problems stop no SQL Server, but some hide how one is.
func (a *Alert) explains(s State) bool {
	return !strings.HasPrefix(a.Name, "Hypervigil") || a.Name == rules.FaultUnreported || s == Unknown && a.VM.Name != "" && blinding[a.Name]
}

// aboutIncidents are the alerts about faults that Hypervigil follows itself.
var aboutIncidents = map[string]bool{
	"SQLServerUnreachable": true, "SQLServerFaultUnknown": true, "HypervigilIncidentProposed": true, "HypervigilIncidentEscalated": true,
	"WindowsServiceUnreachable": true, "ClusterNodeVMsDown": true, rules.FaultUnreported: true,
}
