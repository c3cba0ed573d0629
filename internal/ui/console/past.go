package console

import (
	"cmp"
	"context"
	"html/template"
	"net/url"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/reporting/history"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
	"github.com/hypervigil/hypervigil/internal/reporting/report"
	"github.com/hypervigil/hypervigil/internal/ui/chart"
)

const (
	stripDays = 30
	// pastTimeout is how long a page waits for the history. That is in memory, except in the first seconds of a receiver.
	pastTimeout = 300 * time.Millisecond
	maxWorst    = 5   // SQL Servers with a strip, if the first page shows a map
	maxOutages  = 10  // on the page of a VM
	maxOlder    = 100 // further outages that can be unfolded
)

// past is the history of the last 30 days, including today.
type past struct {
	// Book is nil if the console has no history, or if the history could not be read. Unread is set in the second case.
	Book      *history.Book
	Unread    bool
	From, now time.Time
	config    *config.Config
}

func (c *console) past(ctx context.Context, now time.Time) past {
	if c.History == nil {
		return past{}
	}
	cfg := c.State().Config
	p := past{From: history.Midnight(now, cfg.Receiver.Report.Zone(), 1-stripDays), now: now, config: cfg}
	ctx, cancel := context.WithTimeout(ctx, pastTimeout)
	defer cancel()
	if book, err := c.History(ctx, p.From, now); err == nil {
		p.Book = book
	} else {
		p.Unread = true
	}
	return p
}

// Simulated reports whether the lab has made up a part of the history.
func (p past) Simulated() bool { return p.Book != nil && !p.Book.SimulatedUntil.IsZero() }

// Legend explains the strips.
func (past) Legend() template.HTML { return chart.StripLegend() }

// Target is the availability that each subject should reach.
func (p past) Target() float64 { return p.config.Receiver.Report.TargetPercent }

// availability is the past of one SQL Server or service.
type availability struct {
	history.Subject
	history.Totals
	past
	Path string // of its VM
}

// Of is the past of a SQL Server. It is nil without a history.
func (p past) Of(cluster, vm, instance string) *availability {
	return p.of(history.Subject{Cluster: cluster, VM: vm, Name: instance})
}

// OfService is the past of a service other than SQL Server. It is nil without a history.
func (p past) OfService(cluster, vm, service string) *availability {
	return p.of(history.Subject{Cluster: cluster, VM: vm, Name: service, Service: true})
}

func (p past) of(s history.Subject) *availability {
	if p.Book == nil {
		return nil
	}
	return &availability{Subject: s, Totals: p.Book.Totals(s, p.From, p.now), past: p, Path: vmPath(s.Cluster, s.VM)}
}

// Strip draws a bar for each day of the subject.
func (a availability) Strip() template.HTML {
	return chart.Strip(a.Book.Days(a.Subject, a.From, a.now, a.From.Location()))
}

// Figure is the subject's availability, as a report has it.
func (a availability) Figure() report.Availability {
	return report.OfTotals(a.Subject, a.Totals, a.Target())
}

// LastOutage says when the subject's newest outage began, and how long it lasted; empty if it had none.
func (a availability) LastOutage() string {
	if a.Down == 0 {
		return ""
	}
	all := a.Book.Outages(a.Subject, a.From, a.now)
	for n, o := range slices.Backward(all) {
		if o.State != history.Down {
			continue
		}
		// An outage has several records if Hypervigil did not see all of it. It began with the first of them.
		for first := n; first > 0 && o.Continues(all[first-1]); first-- {
			o.From = all[first-1].From
		}
		began := o.From.In(a.From.Location()).Format("2 Jan")
		if o.To.IsZero() {
			return began + ", not over"
		}
		return began + ", " + history.Duration(o.Lasted(a.now))
	}
	return ""
}

// Times says how long the subject was down, and which time does not count.
func (a availability) Times() (parts []string) {
	add := func(label string, d time.Duration) {
		if d >= time.Second {
			parts = append(parts, label+": "+history.Duration(d))
		}
	}
	add("Down", a.Down)
	add("Stopped on purpose", a.Stopped)
	add("In maintenance", a.Maintenance)
	add("Not known", a.Unknown+a.NotRunning)
	return parts
}

// worst lists the SQL Servers and services of some clusters that were down, the least available first.
type worst struct {
	List  []*availability // at most maxWorst
	Down  int             // how many were down, listed or not
	Total int             // how many the clusters have
}

// Worst returns the least available SQL Servers and services, for a first page that has no room for all strips. Book must not be nil.
func (p past) Worst(clusters []overview.Cluster) (w worst) {
	add := func(a *availability) {
		if p.onlyFollowedItsServer(a.Subject) {
			return
		}
		w.Total++
		if a.Down > 0 {
			w.List = append(w.List, a)
		}
	}
	for _, cl := range clusters {
		vms := slices.Clone(cl.Unplaced)
		for _, n := range cl.Nodes {
			vms = append(vms, n.VMs...)
		}
		for _, vm := range vms {
			for _, q := range vm.SQLServers {
				add(p.Of(cl.Name, vm.Name, q.Instance))
			}
			for _, s := range vm.Services {
				add(p.OfService(cl.Name, vm.Name, s.Name))
			}
		}
	}
	slices.SortStableFunc(w.List, func(a, b *availability) int {
		ofA, _ := a.Availability()
		ofB, _ := b.Availability()
		return cmp.Compare(ofA, ofB)
	})
	w.Down = len(w.List)
	w.List = w.List[:min(len(w.List), maxWorst)]
	return w
}

// vmPast is the past on the page of a VM.
type vmPast struct {
	Subjects       []*availability
	Outages, Older []outageRow // the newest first
	More           int         // how many further outages are not listed
}

// outageRow is an outage in words.
type outageRow struct {
	Mark, Lasted, Title, Text, Path string
	From, Now                       time.Time
}

// vmPast lists the availability and the outages of the SQL Servers and services of a VM.
func (c *console) vmPast(p past, cluster string, vm *config.VirtualMachine) (v vmPast) {
	if p.Book == nil {
		return v
	}
	var rows []outageRow
	for _, s := range history.SubjectsOf(cluster, vm) {
		if p.onlyFollowedItsServer(s) {
			continue
		}
		v.Subjects = append(v.Subjects, p.of(s))
		v.More += p.Book.Omitted(s, p.From, p.now)
		for _, o := range p.ownOutages(s) {
			rows = append(rows, c.outageRowOf(p, s, o, evidence.VM{Cluster: cluster, Name: vm.Name}))
		}
	}
	slices.SortStableFunc(rows, func(a, b outageRow) int { return b.From.Compare(a.From) })
	shown := min(len(rows), maxOutages)
	listed := min(len(rows), maxOutages+maxOlder)
	v.Outages = rows[:shown]
	v.Older = rows[shown:listed]
	v.More += len(rows) - listed
	return v
}

// outageRowOf describes one outage of a subject in a VM. The row links to the incident if the state still has that incident, and otherwise
// to the charts around the outage.
func (c *console) outageRowOf(p past, s history.Subject, o history.Outage, vm evidence.VM) outageRow {
	row := outageRow{
		Mark:   "pause",
		Lasted: history.Duration(o.Lasted(p.Book.Until)),
		Title:  o.Title(s),
		Text:   o.Ending(p.Book.Until) + " " + o.Response(),
		Path:   chartsAround(vm, o.From),
		From:   o.From,
		Now:    p.now,
	}
	if o.State == history.Down {
		row.Mark = "bad"
	} else if o.State == history.Up {
		row.Mark = "off"
		row.Lasted = "Stayed up"
	}
	if _, kept := c.State().Incidents.Get(o.Incident); kept {
		row.Path = "/incidents/" + url.PathEscape(o.Incident)
	}
	return row
}
