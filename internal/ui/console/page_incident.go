package console

import (
	"cmp"
	"fmt"
	"html/template"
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
	"github.com/hypervigil/hypervigil/internal/setup/installation"
)

// incidentPage is what incident.html shows.
type incidentPage struct {
	frame
	incident.Incident
	VMPath  string
	Whom    string              // what the incident is about
	Off     string              // what its failed action switches off
	Related []overview.Affected // the other incidents with the same cause

	// These describe the offered plan, and are empty if there is none.
	Action, WhyNode, Effect string
	Interrupted             string   // who has the oldest open transaction; only for those who are signed in
	Wanted                  []string // why the plan needs an approval
	Approvers               string   // their names, separated by commas

	Todo                              []advice
	Steps                             []step
	CanNote, CanTakeOver, CanHandBack bool

	// These are the results of the safety checks, and the readings.
	Failed          []check
	Passed, Skipped []guard.Verdict
	Evidence        []overview.Reading
	ReadAt          time.Time // when the newest snapshot began
}

// advice is a hint, with the buttons that do what its command does.
type advice struct {
	guard.Hint
	Buttons []button
}

// check is a safety check that did not pass.
type check struct {
	guard.Verdict
	Advice advice
}

// step is a line of the timeline, or folded lines.
type step struct {
	At, Now             time.Time
	Event, Detail, Mark string
	Duration            string
	Fold                []step // the folded lines
	Count               int    // how many they are
}

// text formats and escapes a part of a line about a page's subject.
func text(format string, args ...any) template.HTML {
	return template.HTML(template.HTMLEscapeString(fmt.Sprintf(format, args...))) // escaped
}

func link(path, name string) template.HTML {
	return `<a href="` + text("%s", path) + `">` + text("%s", name) + `</a>`
}

func (c *console) incidentPage(w http.ResponseWriter, r *http.Request) {
	s := c.State()
	now := time.Now()
	i, ok := s.Incidents.Get(r.PathValue("id"))
	if !ok {
		why := fmt.Sprintf("%q does not exist, or was deleted because it is old", r.PathValue("id"))
		c.message(w, r, http.StatusNotFound, "Incident not found", why, "/incidents")
		return
	}
	cause := overview.One(s, &i, now)
	var vm overview.Summary
	if s.Config.VirtualMachine(i.Cluster, i.VM.Name) != nil {
		vm = c.summaryOf(s, i.VM, overview.Find(s, i.VM, now), now)
	}
	p := incidentPage{
		frame:    c.frame(r, "incidents", vm.IncidentHeadline(&i, cause)),
		Incident: i,
		Related:  related(s, i.ID, now),
		VMPath:   vmPath(i.Cluster, i.VM.Name),
		Whom:     overview.What(s, &i),
		Off:      overview.Scope(&i),
		Evidence: overview.Readings(&i),
	}
	p.Word = cause.Word()
	if besides := vm.Besides(cause); besides != "" {
		p.callOperator(crumb{besides, p.VMPath}, vm.Headline.State)
	}
	p.Crumbs = []crumb{{"Overview", "/"}, {i.Cluster, "/?cluster=" + url.QueryEscape(i.Cluster)}, {i.VM.Name, p.VMPath}}
	p.Facts = facts(&i, cause, now)
	p.Dashboard = c.dashboard(i.VM)
	p.Charts = chartsAround(i.VM, i.OpenedAt)
	if cause.PlanOutOfReach {
		p.Offer = nil
	}
	p.describePlan(s, now)
	p.listTodo(s, cause)
	p.listSteps(s, now)
	p.listChecks(s, cause, now) // must follow listTodo, because it leaves out the hint that Todo begins with
	p.CanTakeOver = !i.Closed() && i.TakenOver == nil && i.ByHand == nil
	p.CanNote = p.CanTakeOver && i.AttendedAt.IsZero() // a stranger's note stops no pages, so an operator may still add one
	p.CanHandBack = i.KeepsTakeover() == ""
	if n := len(i.Snapshots); n > 0 {
		p.ReadAt = i.Snapshots[n-1].Started
	}
	setRefreshHeader(w, r)
	c.render(w, http.StatusOK, "incident.html", p)
}

// listChecks lists the results of the safety checks, without what the page says elsewhere.
func (p *incidentPage) listChecks(s *incident.State, cause overview.Cause, now time.Time) {
	checks := overview.ChecksOf(&p.Incident)
	p.Passed = checks.Passed
	p.Skipped = checks.Skipped
	for _, v := range checks.Failed {
		var checkAdvice advice
		if hint := overview.Hint(&p.Incident, v); !p.showsHint(hint) && !cause.PlanOutOfReach {
			checkAdvice = advice{Hint: hint, Buttons: p.buttonsFor(s, &p.Incident, v)}
		}
		// The end of a wait is not shown if the detail names it already, or if it is over.
		detailHasTime := strings.Contains(v.Detail, display.Clock(v.Until, now))
		if detailHasTime || !v.Until.After(now) {
			v.Until = time.Time{}
		}
		if cause.Text == overview.Sentence(v.Because()) { // the headline has it
			v.Detail = "see the top of the page"
		}
		p.Failed = append(p.Failed, check{Verdict: v, Advice: checkAdvice})
	}
}

// showsHint reports whether the page already has a hint: at an earlier failed check, or at the top of Todo. The page does not show Todo
// while a plan is offered.
func (p *incidentPage) showsHint(hint guard.Hint) bool {
	if slices.ContainsFunc(p.Failed, func(c check) bool { return c.Advice.Hint == hint }) {
		return true
	}
	return p.Offer == nil && len(p.Todo) > 0 && p.Todo[0].Hint == hint
}

// facts lists the short statements that accompany the headline of an incident.
func facts(i *incident.Incident, cause overview.Cause, now time.Time) []template.HTML {
	list := []template.HTML{"Since " + short(i.OpenedAt, now) + text(" (%s)", overview.WholeSeconds(now.Sub(i.OpenedAt)))}
	ended := func(how string, at time.Time) template.HTML {
		return "Began at " + short(i.OpenedAt, now) + text(", %s after %s", how, overview.WholeSeconds(at.Sub(i.OpenedAt)))
	}
	switch {
	case !i.HealthyAt.IsZero(): // the outage itself has ended earlier, with the first login
		list[0] = ended("proven healthy", i.HealthyAt)
	case !i.ClosedAt.IsZero():
		list[0] = ended("closed", i.ClosedAt)
	}
	if i.Fault.OfService() {
		list = append(list, text("Service: %s", i.What()))
	} else if i.Instance != evidence.NoInstance {
		list = append(list, text("SQL Server: %s", i.Instance))
	}
	if !cause.Expected.IsZero() {
		list = append(list, "Expected back by "+short(cause.Expected, now))
	}
	if atWork := cause.AtWork(); atWork != "" {
		list = append(list, text("%s", atWork))
	}
	if i.Alert.Name != "" {
		list = append(list, text("Alert: %s", i.Alert.Name))
	}
	if alert := overview.AlertOf(i.Fault); alert != "" {
		list = append(list, link(installation.RunbooksPath+alert, "Runbook"))
	}
	return append(list, text("Policy: %s", i.Policy))
}

// related are the other incidents with the same cause.
func related(s *incident.State, id string, now time.Time) []overview.Affected {
	for _, cause := range overview.Of(s, now).Causes {
		if slices.ContainsFunc(cause.Affected, func(a overview.Affected) bool { return a.Incident == id }) {
			return slices.DeleteFunc(cause.Affected, func(a overview.Affected) bool { return a.Incident == id })
		}
	}
	return nil
}

// describePlan describes the offered plan: what would happen, and why.
func (p *incidentPage) describePlan(s *incident.State, now time.Time) {
	offer := p.Offer
	if offer == nil {
		return
	}
	server := overview.Named(p.Subject)
	targetNode := "" // of the first command that names one
	for _, c := range offer.Commands {
		targetNode = cmp.Or(targetNode, c.To)
	}
	p.Action = overview.Upper(overview.Phrase(offer.Rung, server, p.VM.Name, targetNode).Do)
	for _, d := range p.Destinations {
		if d.Node == targetNode && targetNode != "" {
			p.WhyNode = strings.TrimSuffix(d.String(), ".") + "."
		}
	}
	p.Effect = effect(offer.Rung, p.Subject)
	for _, a := range s.ManualActions(p.VM, now) {
		sameSubject := a.Instance == p.Instance || a.Instance == evidence.NoInstance
		if a.Rung == offer.Rung && sameSubject && a.Takes > 0 {
			p.Effect += " It takes about " + overview.WholeSeconds(a.Takes) + "."
		}
	}
	p.Effect += s.Undoing(p.Subject, offer.Rung, p.Alert.StartsAt)
	if p.User != "" {
		p.Interrupted = client(s.Interrupted(p.Subject, offer.Rung, p.Alert.StartsAt))
	}
	for _, v := range guard.Without(p.Verdicts, guard.Unapproved) {
		if v.Outcome == guard.Propose {
			p.Wanted = append(p.Wanted, "Needed because "+strings.TrimSuffix(v.Detail, ".")+".")
		}
	}
	p.Approvers = strings.Join(s.Config.ApproverNames(), ", ")
}

// client names who is connected to SQL Server; empty if that is not known. Host and program are optional.
func client(c evidence.Client) string {
	if c.Login == "" {
		return ""
	}
	description := c.Login
	if c.Host != "" {
		description += " on " + c.Host
	}
	if c.Program != "" {
		description += ", with " + c.Program
	}
	return display.Line(description) + "."
}

// effect says what an action does to users.
func effect(r remedy.Rung, of evidence.Subject) string {
	spec, _ := remedy.SpecOf(r)
	switch {
	case of.Fault == evidence.WindowsService:
		return of.What() + " starts. Nothing else is interrupted."
	case of.Fault.OfService():
		return of.What() + " stops and starts again, with the services that depend on it. Its open requests fail."
	case r.Kind() == config.OnService && !r.Kills(of.Fault):
		return "SQL Server starts. Users can connect as soon as its databases are recovered."
	case r.Kind() == config.OnService:
		return "SQL Server stops and starts again. Open transactions roll back."
	case spec.Text.Effect != "":
		return fmt.Sprintf(spec.Text.Effect, of.VM.Name)
	}
	return "Every SQL Server on " + of.VM.Name + " stops at once and starts again. Open transactions roll back."
}

// listTodo lists what an operator can do if there is nothing to approve.
func (p *incidentPage) listTodo(s *incident.State, cause overview.Cause) {
	todo := overview.TodoOf(s, &p.Incident, cause)
	p.Incident.Plan = todo.Commands
	if todo.Unblock.Text != "" {
		p.Todo = append(p.Todo, advice{Hint: todo.Unblock, Buttons: p.buttonsFor(s, &p.Incident, todo.Verdict)})
	}
	if todo.FindCause.Text != "" {
		p.Todo = append(p.Todo, advice{Hint: todo.FindCause})
	}
	if todo.Release.Text != "" {
		p.Todo = append(p.Todo, advice{Hint: todo.Release, Buttons: []button{p.releaseButton(p.ID, p.Off)}})
	}
}

// A long timeline shows this many lines at its beginning and at its end, and folds those between them.
const (
	stepsFirst = 3
	stepsLast  = 9
)

// listSteps lists the timeline. A step lasts until the next one, and the last step of an open incident until now.
func (p *incidentPage) listSteps(state *incident.State, now time.Time) {
	var all []step
	lines := overview.Timeline(&p.Incident)
	for n, l := range lines {
		s := p.stepOf(state, l, now)
		recovered := !p.HealthyAt.IsZero() && !l.At.Before(p.HealthyAt)
		switch {
		case recovered: // a duration after the recovery would read as downtime
		case n+1 < len(lines):
			s.Duration = stepDuration(l.At, lines[n+1].At)
		case !p.Closed():
			s.Duration = stepDuration(l.At, now)
		}
		all = append(all, s)
	}
	if count := len(all) - stepsFirst - stepsLast; count > 1 {
		end := stepsFirst + count
		folded := step{Fold: slices.Clone(all[stepsFirst:end]), Count: count}
		all = slices.Replace(all, stepsFirst, end, folded)
	}
	p.Steps = all
}

// stepOf turns a line of the timeline into a step without a duration.
func (p *incidentPage) stepOf(state *incident.State, l overview.Line, now time.Time) step {
	s := step{At: l.At, Now: now, Event: overview.Upper(l.Word), Detail: overview.Upper(l.Detail), Mark: plainMark(l.State)}
	beginsWith := func(name string) bool { return strings.HasPrefix(l.Detail, name+" ") }
	namesApprover := slices.ContainsFunc(state.Config.ApproverNames(), beginsWith)
	if namesApprover || beginsWith(p.What()) {
		s.Detail = l.Detail // a name keeps its case
	}
	if s.Event == "" { // the first sentence of the detail takes the place of the event
		s.Event, s.Detail, _ = strings.Cut(strings.TrimSuffix(s.Detail, "."), ". ")
	}
	if l.Event == "offered" {
		s.Detail = "" // the plan stands beside it
	}
	return s
}

// stepDuration is how long a step took; empty if that is less than a second.
func stepDuration(from, to time.Time) string {
	if to.Sub(from) < time.Second {
		return ""
	}
	return overview.WholeSeconds(to.Sub(from))
}
