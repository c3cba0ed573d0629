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
	maxWorst    = 5  // SQL Servers with a strip, if the first page shows a map
	maxOutages  = 10 // on the page of a VM; ten times as many can be unfolded
)

// past is the history of the last 30 days, including today.
type past struct {
	// Book is nil if the console has no history, or if it is Unread.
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

// Simulated reports whether the lab has made up a part of it.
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

// Of is the past of a SQL Server, and OfService that of another service; nil without a history.
func (p past) Of(cluster, vm, instance string) *availability {
	return p.of(history.Subject{Cluster: cluster, VM: vm, Name: instance})
}

// OfService is like Of.
func (p past) OfService(cluster, vm, service string) *availability {
	return p.of(history.Subject{Cluster: cluster, VM: vm, Name: service, Service: true})
}

func (p past) of(s history.Subject) *availability {
	if p.Book == nil {
		return nil
	}
	return &availability{s, p.Book.Totals(s, p.From, p.now), p, vmPath(s.Cluster, s.VM)}
}

// Strip draws its days.
func (a availability) Strip() template.HTML {
	return chart.Strip(a.Book.Days(a.Subject, a.From, a.now, a.From.Location()))
}

// Figure is its availability, as a report has it.
func (a availability) Figure() report.Availability {
	return report.OfTotals(a.Subject, a.Totals, a.Target())
}

// LastOutage says when its newest outage began, and how long it lasted; empty if it had none.
func (a availability) LastOutage() string {
	if a.Down == 0 {
		return ""
	}
	all := a.Book.Outages(a.Subject, a.From, a.now)
	for n, o := range slices.Backward(all) {
		for ; n > 0 && o.Continues(all[n-1]); n-- {
			o.From = all[n-1].From
		}
		switch began := o.From.In(a.From.Location()).Format("2 Jan"); {
		case o.State != history.Down:
		case o.To.IsZero():
			return began + ", not over"
		default:
			return began + ", " + history.Duration(o.Lasted(a.now))
		}
	}
	return ""
}

// Times says how long it was down, and which time does not count.
func (a availability) Times() (parts []string) {
	for _, t := range []struct {
		what string
		d    time.Duration
	}{{"Down", a.Down}, {"Stopped on purpose", a.Stopped}, {"In maintenance", a.Maintenance}, {"Not known", a.Unknown + a.NotRunning}} {
		if t.d >= time.Second {
			parts = append(parts, t.what+": "+history.Duration(t.d))
		}
	}
	return parts
}

// worst lists the SQL Servers and services of some clusters that were down, the least available first.
type worst struct {
	List        []*availability
	Down, Total int
}

// Worst is for a first page that has no room for all strips.
func (p past) Worst(clusters []overview.Cluster) (w worst) {
	add := func(a *availability) {
		if w.Total++; a.Down > 0 {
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
	w.Down, w.List = len(w.List), w.List[:min(len(w.List), maxWorst)]
	return w
}

// vmPast is the past on the page of a VM.
type vmPast struct {
	Subjects       []*availability
	Outages, Older []outageRow // the newest first
	More           int         // that are not listed
}

// outageRow is an outage in words.
type outageRow struct {
	Mark, Lasted, Title, Text, Path string
	From, Now                       time.Time
}

func (c *console) vmPast(p past, cluster string, vm *config.VirtualMachine) (v vmPast) {
	if p.Book == nil {
		return v
	}
	var rows []outageRow
	for _, s := range history.SubjectsOf(cluster, vm) {
		v.Subjects, v.More = append(v.Subjects, p.of(s)), v.More+p.Book.Omitted(s, p.From, p.now)
		for _, o := range p.Book.Outages(s, p.From, p.now) {
			row := outageRow{
				Mark: "pause", Lasted: history.Duration(o.Lasted(p.Book.Until)), Title: o.Title(s), Text: o.Ending(p.Book.Until) + " " + o.Response(),
				Path: chartsAround(evidence.VM{Cluster: cluster, Name: vm.Name}, o.From), From: o.From, Now: p.now,
			}
			if o.State == history.Down {
				row.Mark = "bad"
			} else if o.State == history.Up {
				row.Mark, row.Lasted = "off", "Stayed up"
			}
			if _, kept := c.State().Incidents.Get(o.Incident); kept {
				row.Path = "/incidents/" + url.PathEscape(o.Incident)
			}
			rows = append(rows, row)
		}
	}
	slices.SortStableFunc(rows, func(a, b outageRow) int { return b.From.Compare(a.From) })
	shown, listed := min(len(rows), maxOutages), min(len(rows), 11*maxOutages)
	v.Outages, v.Older, v.More = rows[:shown], rows[shown:listed], v.More+len(rows)-listed
	return v
}
