package ctl

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

const (
	// maxListed is how many SQL Servers, and how many other services, are listed if all is well with them.
	maxListed = 60
	// maxAlerts is how many alerts are listed.
	maxAlerts = 20
)

// line is a SQL Server or another service in the list.
type line struct {
	name, state, incident string
	instance, service     string    // one of them, unless it stands for the VM
	since                 time.Time // when it was last known to be healthy; zero while it is
}

// concerns reports whether an alert of the line's VM is about the line.
func (l line) concerns(a overview.Alert) bool {
	return strings.EqualFold(a.Service, l.service) && (a.Instance == "" || a.Instance == l.instance)
}

// alone is the line's VM without its other SQL Servers and services.
func (l line) alone(vm overview.VM) overview.VM {
	vm.SQLServers = slices.DeleteFunc(slices.Clone(vm.SQLServers), func(q overview.SQLServer) bool { return q.Instance != l.instance })
	vm.Services = slices.DeleteFunc(slices.Clone(vm.Services), func(v overview.Service) bool { return v.Name != l.service })
	return vm
}

// servers writes one line for each SQL Server.
func (p *printer) servers(o overview.Overview, ends map[string]string, all bool) {
	p.lines(o, "SQL Server", ends, all || o.SQLServers.Total <= maxListed, func(vm overview.VM) (list []line, well bool) {
		for _, q := range serversOf(vm) {
			l := line{name: vm.Name, state: state(vm, q), incident: q.Incident, instance: q.Instance}
			if len(vm.SQLServers) > 1 {
				l.name += `\` + q.Instance
			}
			if q.State != overview.Healthy {
				l.since = q.Health.Since
			}
			list = append(list, l)
		}
		ill := func(q overview.SQLServer) bool { return q.State != overview.Healthy }
		return list, vm.State == overview.Healthy || vm.ByService != "" && !slices.ContainsFunc(vm.SQLServers, ill)
	})
}

// services writes one line for each other service.
func (p *printer) services(o overview.Overview, ends map[string]string, all bool) {
	p.lines(o, "service", ends, all || o.Services.Total <= maxListed, func(vm overview.VM) (list []line, well bool) {
		well = true
		for _, v := range vm.Services {
			l := line{name: vm.Name + `\` + v.Name, state: cmp.Or(v.Text, overview.Word(v.State)), incident: v.Incident, service: v.Name}
			if v.State != overview.Healthy {
				l.since = v.Health.Since
			} else if vm.State == overview.Paused {
				l.state += ", " + vm.Text
			}
			list, well = append(list, l), well && v.Shown() == overview.Healthy && vm.State != overview.Paused
		}
		return list, well
	})
}

// lines writes a table with the lines of each VM. It leaves out the VMs with which all is well, unless all are wanted.
func (p *printer) lines(o overview.Overview, kind string, ends map[string]string, all bool, of func(overview.VM) (list []line, well bool)) {
	rows := [][]string{{strings.ToUpper(kind), "CLUSTER", "NODE", "STATE", "SINCE (UTC)", "NEXT", "INCIDENT"}}
	left, calling := 0, map[evidence.VM][]overview.Alert{}
	for _, a := range o.Calling() {
		calling[a.VM] = append(calling[a.VM], a)
	}
	for _, c := range o.Clusters {
		list := func(node string, vms []overview.VM) {
			for _, vm := range vms {
				lines, well := of(vm)
				id := evidence.VM{Cluster: c.Name, Name: vm.Name}
				if well && !all && len(calling[id]) == 0 {
					left += len(lines)
					continue
				}
				for _, l := range lines {
					row := []string{l.name, c.Name, cmp.Or(node, "unknown"), l.state, "", "", cmp.Or(ends[l.incident], l.incident)}
					if !l.since.IsZero() {
						row[4] = short(l.since, o.At)
					}
					if i := causeOf(o, id, l.incident); i != nil {
						row[4], row[5] = short(i.Since, o.At), next(i, o.At)
					} else if h := overview.Unreported(o.At, o.Hypervigil, []overview.VM{l.alone(vm)}); !l.since.IsZero() && h != nil && h.NeedsOperator {
						row[5] = "you"
					}
					// An alert about the node or the whole cluster may be the cause of what no incident is about.
					covers := func(a overview.Alert) bool { return a.Covers(c.Name, node) }
					wide := !l.since.IsZero() && l.incident == "" && slices.ContainsFunc(calling[evidence.VM{Cluster: c.Name}], covers)
					if wide || slices.ContainsFunc(calling[id], l.concerns) {
						row[5] = "you"
					}
					rows = append(rows, row)
				}
			}
		}
		for _, n := range c.Nodes {
			list(n.Name, n.VMs)
		}
		list("", c.Unplaced)
	}
	if len(o.Clusters) == 1 {
		for n := range rows {
			rows[n] = slices.Delete(rows[n], 1, 2)
		}
	}
	if len(rows) > 1 {
		p.line("")
		p.table(rows)
	}
	if left > 0 {
		verb := map[bool]string{true: "is", false: "are"}[left == 1]
		p.line("%s %s healthy. To list all, run: %s status --all", plural(left, kind), verb, program)
	}
}

// short is a time of a table, with its date if it is not today.
func short(t, now time.Time) string { return strings.TrimSuffix(display.Clock(t, now), " UTC") }

// serversOf are the SQL Servers of a VM, or one that stands for the VM if the inventory has neither these nor other services.
func serversOf(vm overview.VM) []overview.SQLServer {
	if len(vm.SQLServers)+len(vm.Services) > 0 {
		return vm.SQLServers
	}
	return []overview.SQLServer{{State: vm.State, Text: vm.Text, Incident: vm.Incident}}
}

// state is the state of a SQL Server in words. A pause of its VM shows as well.
func state(vm overview.VM, q overview.SQLServer) string {
	text := cmp.Or(q.Text, overview.Word(q.State))
	if q.State == overview.Healthy && vm.State == overview.Paused {
		text += ", " + cmp.Or(vm.Text, overview.Word(vm.State))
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

// next says who acts next.
func next(c *overview.Cause, now time.Time) string {
	switch {
	case c.AcknowledgedBy != "":
		return c.AcknowledgedBy
	case c.NeedsOperator:
		return "you"
	case c.Next.Who == overview.Itself && !c.Next.At.IsZero():
		return "Hypervigil at " + short(c.Next.At, now)
	case c.Next.Who == overview.Itself:
		return "Hypervigil"
	}
	return ""
}

// withRunbooks has every alert listed with its runbook.
func withRunbooks(*overview.Alert) bool { return true }

// alerts lists the firing alerts, the most urgent first, and the runbooks of some.
func (p *printer) alerts(l *overview.Alerts, now time.Time, runbook func(*overview.Alert) bool) {
	if l == nil { // an older receiver, or one that has just started
		return
	}
	if l.Failure != "" {
		p.heading("Alertmanager does not answer")
		p.prose("  ", sentence(l.Failure))
	}
	// In a storm, the alerts for recovery must not crowd out a warning that names the cause.
	recovery := func(a overview.Alert) bool { return a.Recovery }
	list := slices.DeleteFunc(slices.Clone(l.Firing), recovery)
	for _, a := range l.Firing {
		if recovery(a) {
			list = append(list, a)
		}
	}
	for n, a := range list[:min(len(list), maxAlerts)] {
		if n == 0 {
			p.heading("Firing alerts")
		}
		kind := a.Severity
		if a.Recovery {
			kind = "for recovery"
		}
		if a.Silenced {
			kind += ", silenced"
		}
		text := a.Name + " (" + kind + ") since " + display.Clock(a.Since, now) + ": " + dotted(a.Summary)
		if a.Over {
			text = a.Name + " (over)" + a.About(" of ") + ": " + a.Outcome(now)
		}
		paint(p.w, alertColour(a), func() { p.prose("  ", text) })
		if !a.Over && runbook(&a) && a.Runbook != "" {
			p.line("    %s", a.Runbook)
		}
	}
	if more := len(list) - maxAlerts + l.More; len(list) > maxAlerts {
		p.line("  and %s, which the console lists", strings.Replace(plural(more, "alert"), " ", " more ", 1))
	}
}

func alertColour(a overview.Alert) string {
	if a.Pages() {
		return red
	}
	return noColour
}
