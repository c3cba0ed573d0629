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
	Channel     string `json:"-"`                 // if it is about a channel that fails
	Name        string `json:"alert"`
	Severity    string `json:"severity"`
	Summary     string `json:"summary"`
	Description string `json:"description"`
	Runbook     string `json:"runbook_url,omitempty"`
	// Labels are all its labels, as a silence sees them.
	Labels map[string]string `json:"labels,omitempty"`
	// Urgent is set for a warning that cannot wait.
	Urgent bool `json:"urgent,omitempty"`
	// Recovery is set if the alert asks Hypervigil for a recovery, and not an operator.
	Recovery bool      `json:"recovery,omitempty"`
	Silenced bool      `json:"silenced,omitempty"`
	Since    time.Time `json:"since"`
	// Inhibited is set if an alert about its cause mutes it.
	Inhibited bool `json:"-"`
	// Over is set if a newer reading of the receiver shows that the fault is over. OverSince is since when, if that is known.
	Over      bool      `json:"over,omitempty"`
	OverSince time.Time `json:"over_since,omitzero"`
	// Incident is the incident about the same fault, if there is one.
	Incident string `json:"incident,omitempty"`
	// Down is set for an alert of the receiver about a server that does not answer. Of the receiver's alerts, only these mute the pages
	// of the rules.
	Down bool `json:"-"`
}

// Location is what an alert is about: a service, a VM with its SQL Servers, or a cluster, which is a VM without a name.
type Location struct {
	evidence.VM
	Service string // in small letters, because other exporters may write it otherwise
}

// LocationOf is the location of an incident.
func LocationOf(i *incident.Incident) Location { return locate(i.VM, affected(i, "").Service) }

func locate(vm evidence.VM, service string) Location {
	return Location{VM: vm, Service: strings.ToLower(service)}
}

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
	return a.forOperators() && (a.Severity == "critical" || a.Urgent)
}

// forOperators reports whether the alert is meant for operators, and still needs their attention.
func (a *Alert) forOperators() bool { return !a.Recovery && !a.Silenced && !a.Over }

// Title is the summary as a headline.
func (a *Alert) Title() string { return strings.TrimSuffix(a.Summary, ".") }

// Covers reports whether the alert is about something that a VM on a node depends on: that node, its whole cluster, or Hypervigil. If
// the node is not known, it can be any.
func (a *Alert) Covers(cluster, node string) bool {
	if a.VM.Name != "" || a.Group != "" {
		return false
	}
	if a.Cluster != "" && a.Cluster != cluster {
		return false
	}
	return a.Node == "" || node == "" || strings.EqualFold(a.Node, node)
}

// rank is the place of an alert in a list. The lowest comes first.
func (a *Alert) rank() int {
	switch {
	case a.Pages():
		return 0
	case a.Silenced, a.Over:
		return 4
	case a.Severity == "critical":
		return 1
	case a.Severity == "warning":
		return 2
	}
	return 3
}

// Sort orders alerts: first those that need somebody now, then the others by severity and age. It also deletes duplicates, which fire
// under two names or for several scrape jobs. The first of them stays.
func (alerts *Alerts) Sort() {
	slices.SortStableFunc(alerts.Firing, func(a, b Alert) int {
		return cmp.Or(
			a.rank()-b.rank(),
			a.Since.Compare(b.Since),
			strings.Compare(a.Cluster+"/"+a.VM.Name, b.Cluster+"/"+b.VM.Name),
			strings.Compare(a.Summary, b.Summary),
			strings.Compare(a.Name, b.Name),
		)
	})
	type identity struct {
		vm                                evidence.VM
		instance, node, severity, summary string
	}
	seen := map[identity]bool{}
	alerts.Firing = slices.DeleteFunc(alerts.Firing, func(a Alert) bool {
		key := identity{vm: a.VM, instance: a.Instance, node: a.Node, severity: a.Severity, summary: a.Summary}
		duplicate := seen[key]
		seen[key] = true
		return duplicate
	})
}

// Of returns the alerts that concern a VM on a node. Those of its availability groups count as its own. First come its own alerts that
// page, then the others that page and cover it (see Covers). Last come its own alerts and those of the node that do not page.
func (alerts *Alerts) Of(vm evidence.VM, node string, groups ...string) Alerts {
	var ownPaging, otherPaging, notPaging []Alert
	for _, a := range alerts.Firing {
		ofItsGroup := a.Cluster == vm.Cluster && slices.Contains(groups, a.Group)
		own := a.VM == vm || ofItsGroup
		switch {
		case own && a.Pages():
			ownPaging = append(ownPaging, a)
		case a.Pages() && a.Covers(vm.Cluster, node):
			otherPaging = append(otherPaging, a)
		case own, a.Node != "" && a.Covers(vm.Cluster, node):
			notPaging = append(notPaging, a)
		}
	}
	return Alerts{At: alerts.At, Failure: alerts.Failure, Firing: append([]Alert{}, slices.Concat(ownPaging, otherPaging, notPaging)...)}
}

// Calling are the alerts that call an operator. followed are the locations that have an incident. An alert that only calls an operator
// to such an incident is left out, because the incident is shown instead.
func (alerts *Alerts) Calling(followed map[Location]bool) []Alert {
	return slices.DeleteFunc(slices.Clone(alerts.Firing), func(a Alert) bool {
		shownAsIncident := followed[locate(a.VM, a.Service)] && a.aboutIncident()
		return !a.Pages() || shownAsIncident
	})
}

// Calling are the listed alerts that call an operator, apart from those that only repeat an incident.
func (o *Overview) Calling() []Alert {
	if o.Alerts == nil {
		return nil
	}
	return o.Alerts.Calling(o.followed())
}

// Add adds the firing alerts, and corrects the overview by them. The headline must not say that nobody is needed while an alert pages.
func (o *Overview) Add(alerts Alerts) {
	shown := alerts
	shown.Firing = alerts.Firing[:min(len(alerts.Firing), maxAlerts)]
	shown.More = max(0, len(alerts.Firing)-maxAlerts)
	o.Alerts = &shown
	o.markUnreliable(&alerts)
	o.evaluateGroups(&alerts)
	o.Headline = alerts.headline(o.machineFirst(&alerts), o.At, o.followed(), o.suspectLocations())
	if o.Headline.NeedsOperator && o.Headline.Incident != "" {
		o.Headline.mention(alsoUrgent(o.Calling()))
	}
}

// alsoUrgent names the first calling alert that has no card of its own; empty if there is none. On a phone, the list of alerts is far
// below the incidents.
func alsoUrgent(calling []Alert) string {
	calling = slices.DeleteFunc(calling, func(a Alert) bool { return a.Incident != "" || a.Channel != "" })
	if len(calling) == 0 {
		return ""
	}
	return "Also urgent: " + calling[0].Title() + "." + otherAlertsBelow(len(calling)-1)
}

// followed are the locations with a fault that Hypervigil or an operator deals with, or did until a moment ago.
func (o *Overview) followed() map[Location]bool {
	followed := map[Location]bool{}
	for _, cause := range slices.Concat(o.Causes, o.Healed) {
		current := cause.Ended.IsZero() || o.At.Sub(cause.Ended) < Settles
		if cause.State == RecoveryOff || !current {
			continue
		}
		for _, a := range cause.Affected {
			followed[locate(a.VM, a.Service)] = true
		}
	}
	return followed
}

// suspectLocations returns the locations whose alerts can name the cause of the headline. These are the VMs and services that have its
// state without an incident, their clusters, and the clusters that are down.
func (o *Overview) suspectLocations() map[Location]bool {
	about := map[Location]bool{}
	for _, c := range o.Clusters {
		whole := Location{VM: evidence.VM{Cluster: c.Name}}
		if c.State == Down {
			about[whole] = true
		}
		for _, vm := range c.vms() {
			for at := range vm.suspectLocations(c.Name, o.Headline) {
				about[whole] = true
				about[at] = true
			}
		}
	}
	return about
}

// suspectLocations returns the locations in a VM that have the state of the headline, but no incident. Services count only if the
// headline is about services, because an alert about a service does not explain the state of a SQL Server.
func (vm *VM) suspectLocations(cluster string, h Headline) map[Location]bool {
	about := map[Location]bool{}
	id := evidence.VM{Cluster: cluster, Name: vm.Name}
	hasState := slices.ContainsFunc(vm.SQLServers, func(s SQLServer) bool { return s.unreported() && s.Health.State == h.State })
	if hasState || vm.Conflict != "" {
		about[Location{VM: id}] = true
	}
	for _, v := range vm.Services {
		if h.ofServices && v.unreported() && v.Health.State == h.State {
			about[locate(id, v.Name)] = true
		}
	}
	return about
}

// headline corrects a headline by the alerts that call an operator. followed are the locations that have an incident (see Calling).
// If the headline is about a fault without an incident, only an alert about one of the suspect locations can name its cause.
func (alerts *Alerts) headline(h Headline, now time.Time, followed, suspect map[Location]bool) Headline {
	unhealthy := slices.Contains([]State{Down, Unknown, Degraded}, h.State)
	if unhealthy && h.Incident == "" {
		return alerts.headlineWithoutIncident(h, followed, suspect)
	}
	if h.NeedsOperator { // the headline already calls an operator, and says why
		return h
	}
	if calling := alerts.Calling(followed); len(calling) > 0 {
		return alertingHeadline(calling)
	}
	if h.State == Healthy {
		return alerts.healthyHeadline(h, now)
	}
	return h
}

// headlineWithoutIncident corrects a headline about a fault that has no incident. An alert that can name the cause replaces the headline.
// An unrelated alert replaces it only if the headline does not call an operator itself.
func (alerts *Alerts) headlineWithoutIncident(h Headline, followed, suspect map[Location]bool) Headline {
	var namingCause, unrelated []Alert
	for _, a := range alerts.Calling(followed) {
		if suspect[locate(a.VM, a.Service)] && a.explains(h.State) {
			namingCause = append(namingCause, a)
		} else {
			unrelated = append(unrelated, a)
		}
	}
	if h.NeedsOperator && len(namingCause) == 0 {
		h.Text += otherAlertsBelow(len(unrelated))
		return h
	}
	calling := slices.Concat(namingCause, unrelated)
	if len(calling) == 0 {
		return h
	}
	alerting := alertingHeadline(calling)
	alerting.Text = h.Title + ". " + alerting.Text // the fault must not disappear behind the alert
	return alerting
}

// alertingHeadline is about the first of the alerts that call an operator, and counts the others. calling must not be empty.
func alertingHeadline(calling []Alert) Headline {
	first := calling[0]
	return Headline{State: Alerting, NeedsOperator: true, Title: first.Title(), Text: first.Description + otherAlertsBelow(len(calling)-1)}
}

// otherAlertsBelow is the end of a text if further alerts call an operator.
func otherAlertsBelow(count int) string {
	if count == 0 {
		return ""
	}
	return " " + display.Plural(count, "other alert") + " below."
}

// healthyHeadline adds to a healthy headline that Alertmanager does not answer, or that warnings fire.
func (alerts *Alerts) healthyHeadline(h Headline, now time.Time) Headline {
	answerIsOld := !alerts.At.IsZero() && now.Sub(alerts.At) > answerFresh
	if alerts.Failure != "" && answerIsOld {
		h.State = Unknown
		h.Title += ", but Alertmanager does not answer"
		h.Text = "No alert reaches you or Hypervigil until it does. " + alerts.Failure
		return h
	}
	warnings := 0
	for _, a := range alerts.Firing {
		if a.forOperators() && !a.Pages() {
			warnings++
		}
	}
	if warnings > 0 {
		h.advise("No action needed now, but look at the " + display.Plural(warnings, "warning") + " below.")
	}
	return h
}

// needsNoAction is the headline if all is well. facts are sentences before the advice, if there are any.
func needsNoAction(state State, title, facts string) Headline {
	h := Headline{State: state, Title: title, facts: facts}
	h.advise("No action needed.")
	return h
}

// advise sets the text of a healthy headline: its facts, and then the advice.
func (h *Headline) advise(advice string) {
	h.Text = advice
	if h.facts != "" {
		h.Text = h.facts + " " + advice
	}
}

// explains reports whether the alert can be the cause of a state. Hypervigil's own problems stop no SQL Server.
// But those that hide a machine from it explain the state Unknown.
func (a *Alert) explains(s State) bool {
	ownProblem := strings.HasPrefix(a.Name, "Hypervigil") && a.Name != rules.FaultUnreported
	if !ownProblem {
		return true
	}
	return s == Unknown && a.VM.Name != "" && a.described().BlindsMachine()
}

// described is what the alert means.
func (a *Alert) described() rules.Description { return rules.Describe(a.Name) }

// aboutIncident reports whether the alert calls an operator to a fault that Hypervigil follows itself.
func (a *Alert) aboutIncident() bool { return a.described().Kind == rules.CallsOperator }
