package ctl

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
	"github.com/hypervigil/hypervigil/rules"
)

const (
	// maxListed is how many SQL Servers, and how many other services, are listed if all is well with them.
	maxListed = 60
	// maxAlerts is how many alerts are listed.
	maxAlerts = 20
)

// entry is a SQL Server or another service in the list.
type entry struct {
	name, state, incidentID string
	instance, service       string    // one is set; both are empty if the entry stands for the whole VM
	since                   time.Time // when it was last known to be healthy; zero while it is
}

// concerns reports whether an alert of the entry's VM is about the entry.
func (e entry) concerns(a overview.Alert) bool {
	return strings.EqualFold(a.Service, e.service) && (a.Instance == "" || a.Instance == e.instance)
}

// isolateIn returns a copy of the entry's VM without its other SQL Servers and services.
func (e entry) isolateIn(vm overview.VM) overview.VM {
	vm.SQLServers = slices.DeleteFunc(slices.Clone(vm.SQLServers), func(s overview.SQLServer) bool { return s.Instance != e.instance })
	vm.Services = slices.DeleteFunc(slices.Clone(vm.Services), func(s overview.Service) bool { return s.Name != e.service })
	return vm
}

// servers writes one line for each SQL Server.
func (p *printer) servers(o overview.Overview, shortIDs map[string]string, level detail) {
	list := listing{kind: "SQL Server", entriesOf: serverEntries, overview: o, shortIDs: shortIDs}
	list.withHealthy = level == full || o.SQLServers.Total <= maxListed
	list.write(p)
}

// serverEntries lists the SQL Servers of a VM, and reports whether all is well with them.
func serverEntries(vm overview.VM) (entries []entry, allHealthy bool) {
	for _, server := range serversOf(vm) {
		e := entry{name: vm.Name, state: serverState(vm, server), incidentID: server.Incident, instance: server.Instance}
		if len(vm.SQLServers) > 1 {
			e.name += `\` + server.Instance
		}
		if server.State != overview.Healthy {
			e.since = server.Health.Since
		}
		entries = append(entries, e)
	}
	anyUnhealthy := slices.ContainsFunc(vm.SQLServers, func(s overview.SQLServer) bool { return s.State != overview.Healthy })
	onlyServiceFails := vm.ByService != "" && !anyUnhealthy
	return entries, vm.State == overview.Healthy || onlyServiceFails
}

// services writes one line for each other service. In brief, that leaves out the Agents that need no row.
func (p *printer) services(o overview.Overview, shortIDs map[string]string, level detail) {
	entriesOf := func(vm overview.VM) ([]entry, bool) {
		if level == brief {
			vm.Services = vm.ListedServices()
		}
		return serviceEntries(vm)
	}
	list := listing{kind: "service", entriesOf: entriesOf, overview: o, shortIDs: shortIDs}
	list.withHealthy = level == full || o.Services.Total <= maxListed
	list.write(p)
}

// serviceEntries lists the other services of a VM, and reports whether all is well with them.
func serviceEntries(vm overview.VM) (entries []entry, allHealthy bool) {
	allHealthy = true
	for _, service := range vm.Services {
		e := entry{
			name:       vm.Name + `\` + service.Name,
			state:      cmp.Or(service.Text, overview.Word(service.State)),
			incidentID: service.Incident,
			service:    service.Name,
		}
		if service.State != overview.Healthy {
			e.since = service.Health.Since
		} else if vm.State == overview.Paused {
			e.state += ", " + vm.Text
		}
		entries = append(entries, e)
		if service.Shown() != overview.Healthy || vm.State == overview.Paused {
			allHealthy = false
		}
	}
	return entries, allHealthy
}

// listing builds the table of the SQL Servers, or that of the other services.
type listing struct {
	kind        string
	entriesOf   func(overview.VM) (entries []entry, allHealthy bool)
	overview    overview.Overview
	shortIDs    map[string]string // by the ID of an incident
	withHealthy bool              // also list the VMs with which all is well

	pagingAlerts map[evidence.VM][]overview.Alert // the alerts that call an operator
	rows         [][]string
	omitted      int
}

// These columns are left out if there is only one cluster, and if there is no node.
const (
	clusterColumn = 1
	nodeColumn    = 2
)

func (l *listing) dropColumn(column int) {
	for n := range l.rows {
		l.rows[n] = slices.Delete(l.rows[n], column, column+1)
	}
}

func (l *listing) write(p *printer) {
	l.pagingAlerts = map[evidence.VM][]overview.Alert{}
	for _, a := range l.overview.Calling() {
		l.pagingAlerts[a.VM] = append(l.pagingAlerts[a.VM], a)
	}
	terms := l.overview.Terms()
	l.rows = [][]string{{
		strings.ToUpper(l.kind), strings.ToUpper(terms.Cluster), strings.ToUpper(terms.Node), "STATE", "SINCE (UTC)", "NEXT", "INCIDENT",
	}}
	for _, cluster := range l.overview.Clusters {
		for _, node := range cluster.Nodes {
			l.add(cluster.Name, node.Name, node.VMs)
		}
		l.add(cluster.Name, "", cluster.Unplaced)
	}
	if !terms.HasHosts {
		l.dropColumn(nodeColumn)
	}
	if len(l.overview.Clusters) == 1 {
		l.dropColumn(clusterColumn)
	}
	if len(l.rows) > 1 {
		p.line("")
		p.table(l.rows)
	}
	if l.omitted > 0 {
		p.line("%s %s healthy. To list all, run: %s status --all", plural(l.omitted, l.kind), byNumber(l.omitted, "is", "are"), program)
	}
}

// add adds the rows for the VMs of a node. node is empty if it is unknown.
func (l *listing) add(cluster, node string, vms []overview.VM) {
	for _, vm := range vms {
		entries, allHealthy := l.entriesOf(vm)
		id := evidence.VM{Cluster: cluster, Name: vm.Name}
		if allHealthy && !l.withHealthy && len(l.pagingAlerts[id]) == 0 {
			l.omitted += len(entries)
			continue
		}
		where := cmp.Or(node, "unknown")
		if !vm.Terms().HasHosts {
			where = "-"
		}
		for _, e := range entries {
			since, next := l.sinceAndNext(id, vm, e)
			if l.alertPagesFor(id, node, e) {
				next = "you"
			}
			shortID := cmp.Or(l.shortIDs[e.incidentID], e.incidentID)
			l.rows = append(l.rows, []string{e.name, cluster, where, e.state, since, next, shortID})
		}
	}
}

// sinceAndNext returns since when an entry has not been healthy, and who acts next. Both are empty if it is healthy.
func (l *listing) sinceAndNext(id evidence.VM, vm overview.VM, e entry) (since, next string) {
	now := l.overview.At
	if cause := causeOf(l.overview, id, e.incidentID); cause != nil {
		return shortTime(cause.Since, now), whoActsNext(cause, now)
	}
	if e.since.IsZero() {
		return "", ""
	}
	unreported := overview.Unreported(now, l.overview.Hypervigil, []overview.VM{e.isolateIn(vm)})
	if unreported != nil && unreported.NeedsOperator {
		next = "you"
	}
	return shortTime(e.since, now), next
}

// alertPagesFor reports whether an alert calls an operator for an entry.
func (l *listing) alertPagesFor(id evidence.VM, node string, e entry) bool {
	if slices.ContainsFunc(l.pagingAlerts[id], e.concerns) {
		return true
	}
	// An alert about the node or the whole cluster may explain a fault that has no incident.
	faultWithoutIncident := !e.since.IsZero() && e.incidentID == ""
	coversNode := func(a overview.Alert) bool { return a.Covers(id.Cluster, node) }
	return faultWithoutIncident && slices.ContainsFunc(l.pagingAlerts[evidence.VM{Cluster: id.Cluster}], coversNode)
}

// shortTime is a time of a table, with its date if it is not today.
func shortTime(t, now time.Time) string { return strings.TrimSuffix(display.Clock(t, now), " UTC") }

// serversOf returns the SQL Servers of a VM. If the VM has neither SQL Servers nor other services, it returns a placeholder with the
// VM's own state, so that the VM still gets a row.
func serversOf(vm overview.VM) []overview.SQLServer {
	if len(vm.SQLServers)+len(vm.Services) > 0 {
		return vm.SQLServers
	}
	return []overview.SQLServer{{State: vm.State, Text: vm.Text, Incident: vm.Incident}}
}

// serverState is the state of a SQL Server in words. A pause of its VM shows as well.
func serverState(vm overview.VM, server overview.SQLServer) string {
	text := cmp.Or(server.Text, overview.Word(server.State))
	if server.State == overview.Healthy && vm.State == overview.Paused {
		text += ", " + cmp.Or(vm.Text, overview.Word(vm.State))
	}
	if vm.Conflict != "" {
		text += ", " + vm.Conflict
	}
	return text
}

// causeOf finds the open fault with an incident; nil if there is none.
func causeOf(o overview.Overview, vm evidence.VM, id string) *overview.Cause {
	for n, c := range o.Causes {
		for _, a := range c.Affected {
			if a.Incident == id && a.VM == vm {
				return &o.Causes[n]
			}
		}
	}
	return nil
}

// whoActsNext returns the text of the column NEXT for a fault.
func whoActsNext(c *overview.Cause, now time.Time) string {
	switch {
	case c.AcknowledgedBy != "":
		return c.AcknowledgedBy
	case c.NeedsOperator:
		return "you"
	case c.Next.Who == overview.Itself && !c.Next.At.IsZero():
		return "Hypervigil at " + shortTime(c.Next.At, now)
	case c.Next.Who == overview.Itself:
		return "Hypervigil"
	}
	return ""
}

// withRunbooks is the argument for printer.alerts that selects the runbook of every alert.
func withRunbooks(*overview.Alert) bool { return true }

// alerts lists the firing alerts, the most urgent first. withRunbook selects those whose runbook is printed.
func (p *printer) alerts(alerts *overview.Alerts, now time.Time, withRunbook func(*overview.Alert) bool) {
	if alerts == nil { // an older receiver, or one that has just started
		return
	}
	if alerts.Failure != "" {
		p.heading("Alertmanager does not answer")
		p.prose("  ", sentence(alerts.Failure))
	}
	list := recoveryAlertsLast(alerts.Firing)
	if len(list) > 0 {
		p.heading("Firing alerts")
	}
	for _, alert := range list[:min(len(list), maxAlerts)] {
		paint(p.w, alertColour(alert), func() { p.prose("  ", describeAlert(alert, now)) })
		if runbook := runbookOf(alert); !alert.Over && withRunbook(&alert) && runbook != "" {
			p.line("    Runbook: %s", runbook)
		}
	}
	if len(list) > maxAlerts {
		omitted := len(list) - maxAlerts + alerts.More
		p.line("  and %s, which the console lists", plural(omitted, "more alert"))
	}
}

// machineFaults writes what to do about the faults of machines without a cluster. They get no incident, so an older one would hide them.
func (p *printer) machineFaults(alerts *overview.Alerts) {
	if alerts == nil {
		return
	}
	for _, alert := range alerts.Firing[:min(len(alerts.Firing), maxCauses)] {
		if alert.Pages() && !rules.Describe(alert.Name).FiresOn(config.LayerCluster) {
			paint(p.w, red, func() { p.prose("", dotted(alert.Summary)) })
			p.prose("  ", alert.Description)
		}
	}
}

// recoveryAlertsLast moves the alerts for recovery to the end. If many fire, they must not crowd out a warning that names the cause.
func recoveryAlertsLast(alerts []overview.Alert) []overview.Alert {
	var others, forRecovery []overview.Alert
	for _, alert := range alerts {
		if alert.Recovery {
			forRecovery = append(forRecovery, alert)
		} else {
			others = append(others, alert)
		}
	}
	return append(others, forRecovery...)
}

// describeAlert returns the text of an alert in the list.
func describeAlert(alert overview.Alert, now time.Time) string {
	if alert.Over {
		return alert.Name + " (over)" + alert.About(" of ") + ": " + alert.Outcome(now)
	}
	kind := alert.Severity
	if alert.Recovery {
		kind = "for recovery"
	}
	if alert.Silenced {
		kind += ", silenced"
	}
	return alert.Name + " (" + kind + ") since " + display.Clock(alert.Since, now) + ": " + dotted(alert.Summary)
}

func alertColour(a overview.Alert) string {
	if a.Pages() {
		return red
	}
	return noColour
}
