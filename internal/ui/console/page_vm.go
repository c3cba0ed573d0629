package console

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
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
	Terms                 overview.Terms
	Servers               []server
	Services              []service
	Moves                 []move
	AloneUntil            time.Time // until when Hypervigil leaves the VM alone after its last move; zero if that is over
	Ready                 []overview.ActionReadiness
	WhyNot                string // the reason that all actions in Ready share, if they share one
	CheckedAt             time.Time
	Unchecked             string // why Ready is empty
	Waivers               []string
	Hand                  []manualForm // empty unless an operator is signed in
	Firing                *alertList
	History               vmPast
	PastFirst             bool // the history comes first, because the VM is healthy and needs no operator
	Folded                card // holds the alerts of all its open incidents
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

// manualForm is an action that an operator can start.
type manualForm struct {
	incident.ManualAction
	Key, Label, Action string
	Best               string            // the node that Hypervigil would choose for a move
	Chosen             bool              // the request names this form, or a destination for its move
	Nodes              []guard.Candidate // only the nodes that are fit for the move
	Blocked            string            // why the action cannot start, and how to change that
}

// maxMoves is how many moves the page of a VM lists.
const maxMoves = 5

func (c *console) vmPage(w http.ResponseWriter, r *http.Request) {
	id, notFound := c.vmNamed(r.PathValue("cluster"), r.PathValue("vm"))
	s := c.State()
	now := time.Now()
	var inventoried *config.VirtualMachine
	if notFound == nil {
		inventoried = s.Config.VirtualMachine(id.Cluster, id.Name)
	}
	if inventoried == nil {
		c.vmNotFound(w, r)
		return
	}
	vm := overview.Find(s, id, now)
	summary := c.summaryOf(s, id, vm, now)
	open, last := incidentsOf(s, id, now)
	page := vmPage{frame: c.vmFrame(r, id, vm, summary.Headline), Cluster: id.Cluster, VMName: id.Name, Path: vmPath(id.Cluster, id.Name)}
	page.Terms = vm.Terms()
	page.History = c.vmPast(page.Past, id.Cluster, inventoried)
	page.PastFirst = vm.State == overview.Healthy && !page.Needs
	page.linkIncidents(open)
	page.listAlerts(summary.Alerts, open)
	for _, subject := range summary.Restartable(id, vm.VM) {
		page.Buttons = append(page.Buttons, page.manualActionButton(subject, remedy.RestartService))
	}
	if len(summary.Blind) > 0 {
		page.Rejected = c.rejected()
	}
	known, _ := s.VMs.Get(id)
	for _, sql := range vm.SQLServers {
		row := server{SQLServer: sql, Last: last.of(sql.Instance)}
		if sql.State == overview.Healthy {
			row.Databases = databases(known.Identity.Baseline[sql.Instance].Databases)
		}
		page.Servers = append(page.Servers, row)
	}
	for _, v := range vm.Services {
		page.Services = append(page.Services, service{Service: v, Check: checkOf(inventoried.Service(v.Name)), Last: last.of(v.Name)})
	}
	page.listMoves(s.Owners(id), now)
	page.CheckedAt = known.Readiness.At
	page.listReadiness(summary.Readiness(s, id))
	page.Waivers = overview.Waivers(s.Config, id)
	if page.User != "" {
		page.Hand = manualForms(s, id, r.URL.Query(), now)
	}
	c.render(w, http.StatusOK, "vm.html", page)
}

func (c *console) vmNotFound(w http.ResponseWriter, r *http.Request) {
	why := fmt.Sprintf("VM %q of %s %q is not in the inventory", r.PathValue("vm"), c.terms().Cluster, r.PathValue("cluster"))
	c.message(w, r, http.StatusNotFound, "VM not found", why, "/")
}

func (c *console) vmFrame(r *http.Request, id evidence.VM, vm overview.Found, h overview.Headline) frame {
	f := c.frame(r, "overview", h)
	f.Crumbs = []crumb{{Name: "Overview", Path: "/"}, {Name: id.Cluster, Path: "/?cluster=" + url.QueryEscape(id.Cluster)}}
	onNode := ""
	if vm.Node != "" {
		onNode = " on " + vm.Node
		f.Crumbs = append(f.Crumbs, crumb{Name: vm.Node, Path: nodePath(id.Cluster, vm.Node)})
	}
	f.Scope = id.Name
	f.Dashboard = c.dashboard(id)
	f.Charts = chartsOf(vmPath(id.Cluster, id.Name), r)
	f.Facts = append(f.Facts, text(vm.Terms().Contents, id.Name, onNode, contents(vm.VM)))
	return f
}

// lastIncidents are the newest incidents of a VM, by the name of their SQL Server or service.
type lastIncidents map[string]*lastIncident

// of is the newest incident of a SQL Server or a service. If it had none, it is that of the whole VM.
func (l lastIncidents) of(name string) *lastIncident { return cmp.Or(l[name], l[evidence.NoInstance]) }

// incidentsOf returns the incidents of a VM that need attention, newest first, and the last one of each subject.
func incidentsOf(s *incident.State, id evidence.VM, now time.Time) (open []overview.Cause, last lastIncidents) {
	last = lastIncidents{}
	for _, i := range newestFirst(s) {
		if i.VM != id {
			continue
		}
		if !i.Closed() || i.Latches {
			open = append(open, overview.One(s, &i, now))
		}
		if last[i.Instance] == nil {
			state, _ := overview.Classify(&i, now)
			last[i.Instance] = &lastIncident{ID: i.ID, State: overview.Word(state), Opened: i.OpenedAt, Now: now}
		}
	}
	return open, last
}

// listMoves lists the newest moves first, and sets AloneUntil. owners are the nodes that the VM was on, the oldest first.
func (p *vmPage) listMoves(owners []guard.Ownership, now time.Time) {
	for n := len(owners) - 1; n > 0 && len(p.Moves) < maxMoves; n-- {
		p.Moves = append(p.Moves, move{Since: owners[n].Since, From: owners[n-1].Node, To: owners[n].Node})
	}
	if len(p.Moves) == 0 {
		return
	}
	if until := guard.Settled(p.Moves[0].Since); now.Before(until) {
		p.AloneUntil = until
	}
}

// listReadiness lists the actions. A reason that they all share stands once above them.
func (p *vmPage) listReadiness(r overview.Readiness) {
	p.Ready = r.Actions
	p.Unchecked = r.Unchecked
	p.WhyNot = commonReason(p.Ready)
	if p.WhyNot == "" {
		return
	}
	for n := range p.Ready {
		p.Ready[n].Why = ""
	}
}

// linkIncidents adds buttons for the incident that the headline is about, and a link to each of the others.
func (p *vmPage) linkIncidents(open []overview.Cause) {
	for _, cause := range open {
		path := "/incidents/" + url.PathEscape(cause.Incident)
		if cause.Incident != p.Headline.Incident {
			p.Facts = append(p.Facts, link(path, "Open incident: "+cause.Title))
			continue
		}
		nextStep := p.Next(cause)
		nextStep.Main = cause.NeedsOperator
		p.Buttons = append(p.Buttons, nextStep)
		if cause.State == overview.RecoveryOff {
			p.Buttons = append(p.Buttons, button{Label: "Open incident", Path: path})
		}
	}
}

// listAlerts shows each alert in the first place that fits: in the headline, in the card of the open incidents, or in the list Firing.
func (p *vmPage) listAlerts(alerts *overview.Alerts, open []overview.Cause) {
	shared := []card{{}} // a single card collects the alerts of all incidents
	for _, cause := range open {
		shared[0].Affected = append(shared[0].Affected, cause.Affected...)
	}
	alerts = p.moveAlertToHeadline(alerts)
	alerts = moveAlertsToCards(alerts, shared)
	p.Firing = grouped(alerts)
	p.Folded = shared[0]
}

// contents says how many SQL Servers and services a VM has.
func contents(vm overview.VM) string {
	servers := display.Plural(len(vm.SQLServers), "SQL Server")
	services := display.Plural(len(vm.Services), "service")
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

// databases says how many databases were online when SQL Server was last healthy.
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

// commonReason is the reason that several actions share; empty if they have none in common.
func commonReason(all []overview.ActionReadiness) string {
	if len(all) < 2 {
		return ""
	}
	for _, r := range all {
		if r.Why != all[0].Why {
			return ""
		}
	}
	return all[0].Why
}

// manualForms prepares the actions by hand for their forms. In the query, "do" opens one, and "to" is the node that the operator chose
// for a move.
func manualForms(s *incident.State, vm evidence.VM, query url.Values, now time.Time) []manualForm {
	var forms []manualForm
	chosenNode := query.Get("to")
	for _, action := range s.ManualActions(vm, now) {
		label := manualActionLabel(s.Config, vm, action)
		bestNode := action.To // Toward may replace it with the operator's choice
		action = s.Toward(vm, action, chosenNode, now)
		key := manualFormKey(action.Rung, action.Instance)
		destinationChosen := chosenNode != "" && action.Rung == remedy.LiveMigrate
		form := manualForm{
			ManualAction: action,
			Key:          key,
			Label:        label,
			Action:       string(action.Rung),
			Best:         bestNode,
			Chosen:       destinationChosen || key == query.Get("do"),
			Blocked:      whyBlocked(action.Blocked),
		}
		if action.Instance == evidence.NoInstance {
			form.Instance = ""
		}
		for _, node := range action.Nodes {
			if node.Fit() {
				form.Nodes = append(form.Nodes, node)
			}
		}
		forms = append(forms, form)
	}
	return forms
}

// manualActionLabel says what an action does, and to which SQL Server, service or VM.
func manualActionLabel(cfg *config.Config, vm evidence.VM, action incident.ManualAction) string {
	if action.Rung == remedy.LiveMigrate {
		return "Live-migrate " + vm.Name
	}
	subject := evidence.Subject{Instance: action.Instance, Fault: evidence.Planned}
	if inventoried := cfg.VirtualMachine(vm.Cluster, vm.Name); inventoried.Service(action.Instance) != nil {
		subject.Fault = evidence.PlannedService
	}
	return overview.Upper(overview.Phrase(action.Rung, overview.Named(subject), vm.Name, "").Do)
}

// whyBlocked says why a safety check blocks an action, and how to change that. It is empty if there is no such verdict.
func whyBlocked(verdict *guard.Verdict) string {
	if verdict == nil {
		return ""
	}
	why := overview.Sentence(verdict.Detail)
	if verdict.Unblock != "" {
		why += " To change this: " + strings.TrimSuffix(verdict.Unblock, ".") + "."
	}
	return why
}

// dashboard is the address of the VM's dashboard in Grafana; empty if Grafana's address is not configured.
func (c *console) dashboard(id evidence.VM) string {
	if c.Grafana == "" {
		return ""
	}
	query := url.Values{"var-cluster": {id.Cluster}, "var-vm": {id.Name}}
	return strings.TrimSuffix(c.Grafana, "/") + "/d/hypervigil-sql-server-vm?" + query.Encode()
}
