package console

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

type vmPage struct {
	frame
	Cluster, VMName, Path string
	Servers               []server
	Services              []service
	Moves                 []move
	AloneUntil            time.Time // after a move
	Ready                 []readiness
	WhyNot                string // if it is the same for all of Ready
	CheckedAt             time.Time
	Unchecked             string // why Ready is empty
	Hand                  []byHand
	Firing                *alertList
	History               vmPast
	PastFirst             bool // during a fault, what an operator needs comes first
	Folded                card // the alerts of its incidents
}

type server struct {
	overview.SQLServer
	Databases string
	Last      *lastIncident
}

type service struct {
	overview.Service
	Check string // how Hypervigil finds out whether it works
	Last  *lastIncident
}

// lastIncident is the newest incident of a SQL Server or a service.
type lastIncident struct {
	ID, State   string
	Opened, Now time.Time
}

type move struct {
	Since    time.Time
	From, To string
}

// readiness is what would happen now if something failed.
type readiness struct{ Fault, Does, Mark, Word, Why string }

// byHand is an action that an operator can start.
type byHand struct {
	incident.ManualAction
	Key, Label, Action string
	Best               string // destination of a move
	Chosen             bool   // the operator asked for another one
	Nodes              []guard.Candidate
	Blocked            string
}

func (c *console) vmPage(w http.ResponseWriter, r *http.Request) {
	id, p := c.vmNamed(r.PathValue("cluster"), r.PathValue("vm"))
	s, now := c.State(), time.Now()
	var inventoried *config.VirtualMachine
	if p == nil {
		inventoried = s.Config.VirtualMachine(id.Cluster, id.Name)
	}
	if inventoried == nil {
		c.message(w, r, http.StatusNotFound, "VM not found", fmt.Sprintf("VM %q of cluster %q is not in the inventory", r.PathValue("vm"),
			r.PathValue("cluster")), "/")
		return
	}
	view := overview.Find(s, id, now)
	summary := view.Summarize(s, id, c.alerts(), now)
	on := ""
	if view.Node != "" {
		on = " on " + view.Node
	}
	var open []overview.Cause
	last := map[string]*lastIncident{}
	// An incident of a service says nothing about the readiness of the VM and its SQL Servers.
	busy, ended := map[string]bool{}, map[string]time.Time{} // by service, or "" for the VM; ended is when the last incident did
	for _, i := range newestFirst(s) {
		if i.VM != id {
			continue
		}
		cause := overview.One(s, &i, now)
		of := cause.Affected[0].Service
		if !i.Closed() || i.Latches {
			open, busy[of] = append(open, cause), true
		}
		if i.ClosedAt.After(ended[of]) {
			ended[of] = i.ClosedAt
		}
		if last[i.Instance] == nil {
			state, _ := overview.Classify(&i, now)
			last[i.Instance] = &lastIncident{i.ID, overview.Word(state), i.OpenedAt, now}
		}
	}
	f := c.frame(r, "overview", summary.Headline)
	f.Crumbs = []crumb{{"Overview", "/"}, {id.Cluster, "/?cluster=" + url.QueryEscape(id.Cluster)}}
	if view.Node != "" {
		f.Crumbs = append(f.Crumbs, crumb{view.Node, nodePath(id.Cluster, view.Node)})
	}
	f.Scope, f.Dashboard, f.Charts = id.Name, c.dashboard(id), chartsOf(vmPath(id.Cluster, id.Name), r)
	f.Facts = append(f.Facts, text("%s runs%s with %s", id.Name, on, contents(view.VM)))
	page := vmPage{frame: f, Cluster: id.Cluster, VMName: id.Name, Path: vmPath(id.Cluster, id.Name)}
	page.History, page.PastFirst = c.vmPast(f.Past, id.Cluster, inventoried), view.State == overview.Healthy && !f.Needs
	page.faults(open, summary.Alerts)
	page.restarts(id, view.VM)
	if len(summary.Blind) > 0 {
		page.Rejected = c.rejected()
	}
	known, _ := s.VMs.Get(id)
	for _, q := range view.SQLServers {
		row := server{SQLServer: q, Last: cmp.Or(last[q.Instance], last[evidence.NoInstance])}
		if q.State == overview.Healthy {
			row.Databases = databases(known.Identity.Baseline[q.Instance].Databases)
		}
		page.Servers = append(page.Servers, row)
	}
	for _, v := range view.Services {
		page.Services = append(page.Services, service{v, checkOf(inventoried.Service(v.Name)), cmp.Or(last[v.Name], last[evidence.NoInstance])})
	}
	owners := s.Clusters[id.Cluster].Owners[inventoried.GroupName()]
	for n := len(owners) - 1; n > 0 && len(page.Moves) < 5; n-- {
		page.Moves = append(page.Moves, move{owners[n].Since, owners[n-1].Node, owners[n].Node})
	}
	if len(page.Moves) > 0 {
		if until := guard.Settled(page.Moves[0].Since); now.Before(until) {
			page.AloneUntil = until
		}
	}
	page.CheckedAt = known.Readiness.At
	page.Unchecked = "Not checked yet. The first check runs about a minute after Hypervigil has started."
	checked := !busy[""] && !known.Readiness.At.Before(ended[""]) // since the last incident
	if busy[""] {
		page.Unchecked = "Hypervigil does not check this during an incident."
	} else if !checked {
		page.Unchecked = "Not checked since the last incident. The next check runs within a minute."
	} else if summary.Resumed {
		checked, page.Unchecked = false, "Not checked since recovery was resumed. The next check runs within a minute."
	}
	for _, r := range slices.SortedStableFunc(slices.Values(s.ReadinessOf(known).Rungs), func(a, b incident.RungReadiness) int {
		return overview.OftenFirst(a.Fault, b.Fault)
	}) {
		if !checked {
			break
		}
		row := ready(id, summary.Current(r))
		if why := summary.Blind.Hides(r.Fault, r.Instance); why != "" && row.Mark == "ok" {
			row.Mark, row.Word, row.Why = "warn", "Not reliable", why+"."
		}
		if r.Fault.OfService() && (busy[r.Instance] || known.Readiness.At.Before(ended[r.Instance])) {
			row.Mark, row.Word, row.Why = "off", "Not checked", "See the last incident of "+r.Instance+"."
		}
		page.Ready = append(page.Ready, row)
	}
	if why := common(page.Ready); why != "" {
		page.WhyNot = why
		for n := range page.Ready {
			page.Ready[n].Why = ""
		}
	}
	if f.User != "" {
		page.Hand = hand(s, id, r.URL.Query(), now)
	}
	c.render(w, http.StatusOK, "vm.html", page)
}

// faults links to the open incidents, and lists the alerts that neither they nor the headline repeat.
func (p *vmPage) faults(causes []overview.Cause, alerts *overview.Alerts) {
	for _, c := range causes {
		if c.Incident != p.Headline.Incident {
			p.Facts = append(p.Facts, link("/incidents/"+url.PathEscape(c.Incident), "Open incident: "+c.Title))
			continue
		}
		b := p.Next(c)
		b.Main = c.NeedsOperator
		if p.Buttons = append(p.Buttons, b); c.State == overview.RecoveryOff {
			p.Buttons = append(p.Buttons, button{Label: "Open incident", Path: "/incidents/" + url.PathEscape(c.Incident)})
		}
	}
	all := []card{{}} // one list for all incidents
	for _, c := range causes {
		all[0].Affected = append(all[0].Affected, c.Affected...)
	}
	p.Firing = grouped(fold(p.lead(alerts), all))
	p.Folded = all[0]
}

// restarts offers to restart what is down if that needs an operator, and no incident is about it.
func (p *vmPage) restarts(id evidence.VM, vm overview.VM) {
	add := func(of evidence.Subject, h overview.Health, incident string) {
		if p.Headline.NeedsOperator && h.State == overview.Down && incident == "" {
			p.Buttons = append(p.Buttons, p.act(of, remedy.RestartService))
		}
	}
	for _, q := range vm.SQLServers {
		add(evidence.Subject{VM: id, Instance: q.Instance}, q.Health, q.Incident)
	}
	for _, v := range vm.Services {
		add(evidence.Subject{VM: id, Instance: v.Name, Fault: evidence.PlannedService}, v.Health, v.Incident)
	}
}

// contents says how many SQL Servers and services a VM has.
func contents(vm overview.VM) string {
	servers, services := display.Plural(len(vm.SQLServers), "SQL Server"), display.Plural(len(vm.Services), "service")
	switch {
	case len(vm.Services) == 0:
		return servers
	case len(vm.SQLServers) == 0:
		return services
	}
	return servers + " and " + services
}

// checkOf says how a service is checked. A URL may contain a secret, so only its host and port are shown.
func checkOf(s *config.Service) string {
	switch {
	case s.Check == "":
		return "No check: only a crash is noticed."
	case s.TCP() != "":
		return "Checked by a connection to " + s.Endpoint()
	}
	return "Checked by a request to " + s.Endpoint()
}

// databases counts those that were online when SQL Server was last healthy.
func databases(states map[string]string) string {
	online := 0
	for _, s := range states {
		if s == "ONLINE" {
			online++
		}
	}
	if len(states) == 0 {
		return ""
	}
	return fmt.Sprintf("%d of %d databases online", online, len(states))
}

// common is the reason of all actions, if it is the same.
func common(all []readiness) string {
	for _, r := range all {
		if r.Why != all[0].Why {
			return ""
		}
	}
	if len(all) < 2 {
		return ""
	}
	return all[0].Why
}

func ready(id evidence.VM, r incident.RungReadiness) readiness {
	server := overview.Named(evidence.Subject{Instance: r.Instance, Fault: r.Fault})
	out := readiness{
		Fault: overview.Fails(r.Fault, r.Instance), Does: overview.Phrase(r.Rung, server, id.Name, "").Do, Mark: "ok", Word: "Ready",
	}
	if !strings.HasPrefix(out.Fault, r.Instance+" ") { // a name keeps its case
		out.Fault = overview.Upper(out.Fault)
	}
	switch {
	case r.Decisive.Means(guard.NeededLater):
		out.Mark, out.Word, out.Why = "off", "Only reported", "Before you allow it: "+r.Decisive.Detail+"."
	case !r.Ready:
		out.Mark, out.Word, out.Why = "warn", "Not ready", sentence(r.Decisive.Detail)
	case r.Mode == config.Propose:
		out.Word = "Ready, with approval"
	case r.Mode == config.Observe:
		out.Mark, out.Word = "off", "Only reported"
	}
	if r.Ready && r.Predicted > 0 && !r.Bound {
		out.Why = "Takes about " + overview.WholeSeconds(r.Predicted) + "."
	}
	if out.Mark == "ok" && r.Unproven != "" {
		out.Mark, out.Word, out.Why = "off", "Probably ready", sentence(r.Unproven)
	}
	return out
}

// hand prepares the actions by hand for their forms. In the query, "do" opens one, and "to" is the node that the operator chose for a move.
func hand(s *incident.State, vm evidence.VM, query url.Values, now time.Time) []byHand {
	var list []byHand
	to := query.Get("to")
	for _, a := range s.ManualActions(vm, now) {
		subject, best := evidence.Subject{Instance: a.Instance, Fault: evidence.Planned}, a.To
		if inventoried := s.Config.VirtualMachine(vm.Cluster, vm.Name); inventoried.Service(a.Instance) != nil {
			subject.Fault = evidence.PlannedService
		}
		a = s.Toward(vm, a, to, now)
		b := byHand{
			ManualAction: a, Best: best, Chosen: to != "" && a.Rung == remedy.LiveMigrate, Key: handKey(a.Rung, a.Instance), Action: string(a.Rung),
			Label: overview.Upper(overview.Phrase(a.Rung, overview.Named(subject), vm.Name, "").Do),
		}
		b.Chosen = b.Chosen || b.Key == query.Get("do")
		if a.Instance == evidence.NoInstance {
			b.Instance = ""
		}
		if a.Rung == remedy.LiveMigrate {
			b.Label = "Live-migrate " + vm.Name
		}
		for _, n := range a.Nodes {
			if n.Fit() {
				b.Nodes = append(b.Nodes, n)
			}
		}
		if v := a.Blocked; v != nil {
			b.Blocked = sentence(v.Detail)
			if v.Unblock != "" {
				b.Blocked += " To change this: " + strings.TrimSuffix(v.Unblock, ".") + "."
			}
		}
		list = append(list, b)
	}
	return list
}

// dashboard is the address of the VM's dashboard in Grafana; empty if Grafana's address is not configured.
func (c *console) dashboard(id evidence.VM) string {
	if c.Grafana == "" {
		return ""
	}
	return strings.TrimSuffix(c.Grafana, "/") + "/d/hypervigil-sql-server-vm?" + url.Values{"var-cluster": {id.Cluster}, "var-vm": {id.Name}}.Encode()
}
