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

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

type incidentPage struct {
	frame
	incident.Incident
	Action, WhyNode, Effect           string // of the offered plan
	Interrupted                       string // who has the oldest open transaction; only for those who are signed in
	Wanted                            []string
	Approvers                         string
	Todo                              []advice
	Steps                             []step
	CanNote, CanTakeOver, CanHandBack bool
	VMPath                            string
	Whom, Off                         string // what the incident is about, and what its failed action switches off
	Failed                            []check
	Passed, Skipped                   []guard.Verdict
	Evidence                          []seen
	ReadAt                            time.Time
	Related                           []overview.Affected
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
	Fold                []step
	Count               int
}

// seen is a reading in words.
type seen struct{ Source, Mark, Text string }

// text and link make parts of a line about a page's subject.
func text(format string, args ...any) template.HTML {
	return template.HTML(template.HTMLEscapeString(fmt.Sprintf(format, args...))) // escaped
}

func link(path, name string) template.HTML {
	return `<a href="` + text("%s", path) + `">` + text("%s", name) + `</a>`
}

func (c *console) page(w http.ResponseWriter, r *http.Request) {
	s, now := c.State(), time.Now()
	i, ok := s.Incidents.Get(r.PathValue("id"))
	if !ok {
		c.message(w, r, http.StatusNotFound, "Incident not found", fmt.Sprintf("%q does not exist, or was deleted because it is old", r.PathValue("id")), "/incidents")
		return
	}
	cause := overview.One(s, &i, now)
	var vm overview.Summary
	if s.Config.VirtualMachine(i.Cluster, i.VM.Name) != nil {
		vm = overview.Find(s, i.VM, now).Summarize(s, i.VM, c.alerts(), now)
	}
	says, besides := cause.Text, vm.Besides(cause)
	if !i.Closed() && !cause.NeedsOperator && cause.AcknowledgedBy == "" && besides == "" {
		says += " " + cause.NoAction()
	}
	f := c.frame(r, "incidents", overview.Headline{State: cause.State, NeedsOperator: cause.NeedsOperator, Title: cause.Title, Text: says})
	f.Word = cause.Word()
	if besides != "" { // the icon shows it as well
		f.Besides, f.State, f.Needs = crumb{besides, vmPath(i.Cluster, i.VM.Name)}, vm.Headline.State, true
	}
	f.Crumbs = []crumb{{"Overview", "/"}, {i.Cluster, "/?cluster=" + url.QueryEscape(i.Cluster)}, {i.VM.Name, vmPath(i.Cluster, i.VM.Name)}}
	f.Facts = facts(&i, cause, now)
	f.Dashboard, f.Charts = c.dashboard(i.VM), chartsAround(i.VM, i.OpenedAt)
	p := incidentPage{frame: f, Incident: i, Related: related(s, i.ID, now)}
	p.Whom, p.Off = overview.What(s, &i), overview.Scope(&i)
	p.plan(s, now)
	p.todo(s, cause)
	p.steps(s, now)
	p.CanNote = !i.Closed() && i.AttendedAt.IsZero() && i.TakenOver == nil && i.ByHand == nil // a stranger's note stops no pages
	p.CanTakeOver = !i.Closed() && i.TakenOver == nil && i.ByHand == nil
	p.VMPath = vmPath(i.Cluster, i.VM.Name)
	p.CanHandBack = i.KeepsTakeover() == ""
	if len(i.Snapshots) == 0 && !i.Closed() {
		i.Verdicts = nil // the checks start again, after an approval for example
	}
	for _, v := range i.Verdicts {
		switch {
		case v.Outcome == guard.NotApplicable:
			p.Skipped = append(p.Skipped, v)
		case v.Outcome == guard.Pass, v.Outcome == guard.Propose && (i.Closed() || i.ApprovedBy() != ""): // it was approved, or is not needed any more
			p.Passed = append(p.Passed, v)
		case !v.Means(guard.Unapproved) || v.Means(guard.NotApprovable): // an offered plan is above, and before that there is nothing to approve
			a := advice{overview.Hint(v), p.instead(s, &i, v)}
			if slices.ContainsFunc(p.Failed, func(c check) bool { return c.Advice.Hint == a.Hint }) || len(p.Todo) > 0 && p.Todo[0].Hint == a.Hint && p.Offer == nil {
				a = advice{}
			}
			if !v.Until.After(now) || strings.Contains(v.Detail, display.Clock(v.Until, now)) {
				v.Until = time.Time{}
			}
			if cause.Text == sentence(v.Because()) { // the headline has it
				v.Detail = "see the top of the page"
			}
			p.Failed = append(p.Failed, check{v, a})
		}
	}
	if n := len(i.Snapshots); n > 0 {
		p.Evidence, p.ReadAt = readings(&i, newest(i.Snapshots)), i.Snapshots[n-1].Started
	}
	refreshed(w, r)
	c.render(w, http.StatusOK, "incident.html", p)
}

func facts(i *incident.Incident, cause overview.Cause, now time.Time) []template.HTML {
	list := []template.HTML{"Since " + short(i.OpenedAt, now) + text(" (%s)", overview.WholeSeconds(now.Sub(i.OpenedAt)))}
	if end := cmp.Or(i.HealthyAt, i.ClosedAt); !end.IsZero() {
		list = []template.HTML{"Began at " + short(i.OpenedAt, now) + text(", lasted %s", overview.WholeSeconds(end.Sub(i.OpenedAt)))}
	}
	if i.Fault.OfService() {
		list = append(list, text("Service: %s", i.What()))
	} else if i.Instance != evidence.NoInstance {
		list = append(list, text("SQL Server: %s", i.Instance))
	}
	if !cause.Expected.IsZero() {
		list = append(list, "Expected back by "+short(cause.Expected, now))
	}
	if at := cause.AtWork(); at != "" {
		list = append(list, text("%s", at))
	}
	if i.Alert.Name != "" {
		list = append(list, text("Alert: %s", i.Alert.Name))
	}
	if url := overview.Runbook(i.Fault); url != "" {
		list = append(list, link(url, "Runbook"))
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

// plan describes the offered plan: what would happen, and why.
func (p *incidentPage) plan(s *incident.State, now time.Time) {
	o := p.Offer
	if o == nil {
		return
	}
	server, to := overview.Named(p.Subject), ""
	for _, c := range o.Commands {
		to = cmp.Or(to, c.To)
	}
	p.Action = overview.Upper(overview.Phrase(o.Rung, server, p.VM.Name, to).Do)
	for _, d := range p.Destinations {
		if d.Node == to && to != "" {
			p.WhyNode = strings.TrimSuffix(d.String(), ".") + "."
		}
	}
	p.Effect = effect(o.Rung, p.Subject)
	for _, a := range s.ManualActions(p.VM, now) {
		if a.Rung == o.Rung && (a.Instance == p.Instance || a.Instance == evidence.NoInstance) && a.Takes > 0 {
			p.Effect += " It takes about " + overview.WholeSeconds(a.Takes) + "."
		}
	}
	p.Effect += s.Undoing(p.Subject, o.Rung, p.Alert.StartsAt)
	if p.User != "" {
		p.Interrupted = client(s.Interrupted(p.Subject, o.Rung, p.Alert.StartsAt))
	}
	for _, v := range guard.Without(p.Verdicts, guard.Unapproved) {
		if v.Outcome == guard.Propose {
			p.Wanted = append(p.Wanted, "Needed because "+strings.TrimSuffix(v.Detail, ".")+".")
		}
	}
	var names []string
	for _, a := range s.Config.Receiver.Approvers {
		names = append(names, a.Name)
	}
	p.Approvers = strings.Join(names, ", ")
}

// client names who is connected to SQL Server; empty if that is not known. Host and program are optional.
func client(c evidence.Client) string {
	if c.Login == "" {
		return ""
	}
	text := c.Login
	if c.Host != "" {
		text += " on " + c.Host
	}
	if c.Program != "" {
		text += ", with " + c.Program
	}
	return display.Line(text) + "."
}

// effect says what an action does to users.
func effect(r remedy.Rung, of evidence.Subject) string {
	s, _ := remedy.SpecOf(r)
	switch f, vm := of.Fault, of.VM.Name; {
	case f == evidence.WindowsService:
		return of.What() + " starts. Nothing else is interrupted."
	case f.OfService():
		return of.What() + " stops and starts again, with the services that depend on it. Its open requests fail."
	case r.Kind() == config.OnService && !r.Kills(f):
		return "SQL Server starts. Users can connect as soon as its databases are recovered."
	case r.Kind() == config.OnService:
		return "SQL Server stops and starts again. Open transactions roll back."
	case s.Text.Effect != "":
		return fmt.Sprintf(s.Text.Effect, vm)
	}
	return "Every SQL Server on " + of.VM.Name + " stops at once and starts again. Open transactions roll back."
}

// todo lists what an operator can do if there is nothing to approve.
func (p *incidentPage) todo(s *incident.State, cause overview.Cause) {
	a := overview.Advise(&p.Incident)
	if a.Hint.Text != "" && (cause.NeedsOperator || cause.State == overview.Stopped) {
		v, _ := overview.Decisive(&p.Incident)
		p.Todo = append(p.Todo, advice{a.Hint, p.instead(s, &p.Incident, v)})
	}
	p.Incident.Plan = a.Commands
	if cause.NeedsOperator && !p.Closed() && len(p.Todo) == 0 {
		p.Todo = append(p.Todo, advice{Hint: guard.Hint{
			Text: "Find the cause, and fix it. Hypervigil keeps watching and closes the incident when " + p.Whom + " is healthy.",
		}})
	}
	if p.Latches {
		p.Todo = append(p.Todo, advice{
			guard.Hint{Text: "An action failed. Check " + p.Off + " before you allow its recovery again."}, []button{p.allow(p.ID, p.Off)},
		})
	}
}

// The timeline folds its middle if it is long.
const (
	stepsFirst = 3
	stepsLast  = 9
)

func (p *incidentPage) steps(state *incident.State, now time.Time) {
	var all []step
	lines := overview.Timeline(&p.Incident)
	for n, l := range lines {
		s := step{At: l.At, Now: now, Event: overview.Upper(l.Word), Detail: overview.Upper(l.Detail), Mark: eventMark(l.Event)}
		begins := func(a *config.Approver) bool { return strings.HasPrefix(l.Detail, a.Name+" ") }
		if slices.ContainsFunc(state.Config.Receiver.Approvers, begins) || strings.HasPrefix(l.Detail, p.What()+" ") {
			s.Detail = l.Detail // a name keeps its case
		}
		if s.Event == "" {
			s.Event, s.Detail, _ = strings.Cut(strings.TrimSuffix(s.Detail, "."), ". ")
		}
		if p.ByHand != nil && l.Event == string(incident.Open) {
			s.Mark = "act"
		}
		if l.Event == "offered" {
			s.Detail = "" // the plan stands beside it
		}
		recovered := !p.HealthyAt.IsZero() && !l.At.Before(p.HealthyAt) // a time beside it would read as downtime
		until := now
		if n+1 < len(lines) {
			until = lines[n+1].At
		}
		if d := until.Sub(l.At); d >= time.Second && (n+1 < len(lines) || !p.Closed()) && !recovered {
			s.Duration = overview.WholeSeconds(d)
		}
		all = append(all, s)
	}
	if middle := len(all) - stepsFirst - stepsLast; middle > 1 {
		all = slices.Replace(all, stepsFirst, stepsFirst+middle, step{Fold: slices.Clone(all[stepsFirst : stepsFirst+middle]), Count: middle})
	}
	p.Steps = all
}

func eventMark(event string) string {
	switch event {
	case "healed", "healthy", "verified", "observed", "approved", "evidence kept", "alert resolved", "helped late":
		return "ok"
	case "acting", "issued", "verifying", "recovering", "confirming":
		return "act"
	case "proposed", "offered":
		return "need"
	case "escalated", "failed", "not healthy any more", "open", "alert fires again":
		return "bad"
	}
	return "off"
}

// newest is the newest snapshot, with earlier readings of what it did not read again.
func newest(snaps []*evidence.Snapshot) *evidence.Snapshot {
	all := *snaps[len(snaps)-1]
	for _, s := range slices.Backward(snaps) {
		all.Login, all.Service, all.Guest = later(all.Login, s.Login), later(all.Service, s.Service), later(all.Guest, s.Guest)
		all.Host, all.Uplinks, all.StormCheck, all.Alert = later(all.Host, s.Host), later(all.Uplinks, s.Uplinks), later(all.StormCheck, s.StormCheck), later(all.Alert, s.Alert)
	}
	return &all
}

func later[T any](now, before evidence.Reading[T]) evidence.Reading[T] {
	if now.At.IsZero() {
		return before
	}
	return now
}

// readings puts the newest snapshot into words.
func readings(i *incident.Incident, snap *evidence.Snapshot) []seen {
	var list []seen
	add := func(source string, at time.Time, known bool, failure dial.Reason, mark, text string) {
		switch {
		case at.IsZero():
		case known:
			list = append(list, seen{source, mark, text})
		default:
			list = append(list, seen{source, "off", "Not readable: " + failure.Describe()})
		}
	}
	good := func(ok bool) string { return map[bool]string{true: "ok", false: "bad"}[ok] }
	l := snap.Login
	login := "Accepts logins"
	if !l.Value.Up {
		login = "Accepts no logins"
		if why := l.Value.Reason; why != dial.Answered && why != dial.Other {
			login += ": " + why.Describe()
		}
		if l.Value.ErrorNumber != 0 {
			login += fmt.Sprintf(" (error %d)", l.Value.ErrorNumber)
		}
	}
	if i.Fault.OfService() {
		if login = "Works"; !l.Value.Up {
			login = overview.Upper(guard.DescribeCheck(l.Value))
		}
	}
	add(i.What(), l.At, l.Known(), l.Failure, good(l.Value.Up), login)
	s := snap.Service
	service := fmt.Sprintf("%s is %s", s.Value.Name, strings.ToLower(string(s.Value.State)))
	if s.Value.State == wmi.ServiceStopped {
		service += fmt.Sprintf(", exit code %d", s.Value.ExitCode)
	}
	add("Windows service", s.At, s.Known(), s.Failure, good(s.Value.State == wmi.ServiceRunning), service)
	g := snap.Guest
	add("Guest OS", g.At, g.Known(), g.Failure, "ok", "Answers as "+g.Value.ComputerName)
	h := snap.Host
	beat := "no heartbeat"
	if h.Value.Heartbeat == wmi.HeartbeatOK {
		beat = "heartbeat OK"
	}
	add("Hyper-V", h.At, h.Known(), h.Failure, good(h.Value.State == wmi.VMRunning && h.Value.Heartbeat == wmi.HeartbeatOK),
		fmt.Sprintf("%s is %s on %s, %s", i.VM.Name, h.Value.State, h.Value.Host, beat))
	for v := range snap.KnownViews() {
		for _, group := range v.Value.Groups {
			list = append(list, seen{"Cluster", good(group.State == wmi.GroupOnline), fmt.Sprintf("%s is %s on %s, according to %s", group.Name, group.State, group.Owner, v.Value.By)})
		}
		break
	}
	u := snap.Uplinks
	var off []string
	for _, a := range u.Value {
		if a.Media == wmi.MediaDisconnected && a.Bound != nil && *a.Bound {
			off = append(off, a.Name)
		}
	}
	uplinks := "Connected"
	if len(off) > 0 {
		uplinks = "Disconnected: " + strings.Join(off, ", ")
	}
	add("Uplinks of the node", u.At, u.Known(), u.Failure, good(len(off) == 0), uplinks)
	a := snap.Alert
	active := "The alert is not active"
	if a.Value.Active {
		active = "The alert is active"
	}
	add("Alertmanager", a.At, a.Known(), a.Failure, map[bool]string{true: "bad", false: "ok"}[a.Value.Active], active)
	sick := 0
	for _, v := range snap.StormCheck.Value.Watched {
		if v.Sick {
			sick++
		}
	}
	w := snap.StormCheck
	add("Other VMs", w.At, w.Known(), w.Failure, good(sick == 0), fmt.Sprintf("%d of %d answer", len(w.Value.Watched)-sick, len(w.Value.Watched)))
	return list
}
