package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"html/template"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/promapi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/reporting/history"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
	"github.com/hypervigil/hypervigil/internal/ui/chart"
)

// Charts have pages of their own, so that no other page waits for Prometheus. The script puts them into the page that names them.

// chartsTimeout is how long a request for charts may take, including the wait for its turn.
const chartsTimeout = 25 * time.Second

// chartRange is a time that charts can show.
type chartRange struct {
	Key, Name string
	length    time.Duration
}

// defaultRange is shown if a request names none. On a machine's first day, it begins with the first readings.
const defaultRange = "24h"

func chartRanges() []chartRange {
	const day = 24 * time.Hour
	return []chartRange{{"1h", "1 h", time.Hour}, {defaultRange, "24 h", day}, {"7d", "7 days", 7 * day}, {"30d", "30 days", 30 * day}}
}

func rangeNamed(key string) (chartRange, bool) {
	for _, r := range chartRanges() {
		if r.Key == key {
			return r, true
		}
	}
	return chartRange{}, false
}

// chartsOf is the address of the charts for the page of a VM or a node.
func chartsOf(path string, r *http.Request) string {
	shown, named := rangeNamed(r.URL.Query().Get("range"))
	if !named {
		return path + "/charts"
	}
	return path + "/charts?range=" + shown.Key
}

// chartsAround is the address of the charts of the hour around a time.
func chartsAround(vm evidence.VM, t time.Time) string {
	return vmPath(vm.Cluster, vm.Name) + "/charts?around=" + t.UTC().Format(time.RFC3339)
}

type chartsPage struct {
	frame
	Found   chart.Page
	Period  chart.Period
	Heading string
	Ranges  []chartRange // none for the hour around a time
	Range   string
	Path    string
	New     bool   // the machine was not monitored before the period
	Problem string // why charts are missing
	// Unmarked says that the charts lack outages, because the history cannot be read.
	Unmarked bool
}

func (c *console) vmCharts(w http.ResponseWriter, r *http.Request) {
	id, p := c.vmNamed(r.PathValue("cluster"), r.PathValue("vm"))
	vm := c.State().Config.VirtualMachine(id.Cluster, id.Name)
	if p != nil || vm == nil {
		c.vmNotFound(w, r)
		return
	}
	has := chart.Contents{
		SQLServers:    len(vm.SQLServers) > 0,
		ServiceChecks: slices.ContainsFunc(vm.Services, func(s *config.Service) bool { return s.Check != "" }),
	}
	c.charts(w, r, machine{
		crumb: crumb{id.Name, vmPath(id.Cluster, id.Name)}, subject: chart.VM(id.Cluster, id.Name, has).On(vm.RunsOn), cluster: id.Cluster,
		vms: []*config.VirtualMachine{vm},
	})
}

func (c *console) nodeCharts(w http.ResponseWriter, r *http.Request) {
	cluster, node, ok := c.nodeNamed(w, r, c.view())
	if !ok {
		return
	}
	m := machine{
		crumb: crumb{node.Name, nodePath(cluster, node.Name)}, subject: chart.Node(cluster, node.Name), cluster: cluster, node: node.Name,
	}
	if cl := c.State().Config.Cluster(cluster); cl != nil { // a reload may have removed it meanwhile
		m.vms = cl.VirtualMachines
		m.subject = m.subject.On(cl.RunsOn)
	}
	c.charts(w, r, m)
}

// charts answers ?range= and ?around= for a machine.
func (c *console) charts(w http.ResponseWriter, r *http.Request, m machine) {
	p := chartsPage{frame: c.frame(r, "overview", overview.Headline{Title: "Charts of " + m.Name}), Path: m.Path + "/charts"}
	p.Crumbs = []crumb{{"Overview", "/"}, m.crumb}
	p.Charts = r.URL.RequestURI()
	if err := p.choosePeriod(r); err != nil {
		c.message(w, r, http.StatusBadRequest, "No such charts", err.Error(), m.Path)
		return
	}
	if r.URL.Query().Get("range") == "" && p.Period.Live {
		p.beginAt(p.Past.monitoredSince(m))
	}
	// script.js updates the frame of an open page every few seconds. That must not send queries to Prometheus.
	onlyFrame := r.Header.Get(updateHeader) == "1"
	if !onlyFrame {
		ctx, cancel := context.WithTimeout(r.Context(), chartsTimeout)
		defer cancel()
		events, err := c.events(ctx, m, p.Period)
		p.Unmarked = err != nil
		p.Found, p.Problem = c.readCharts(ctx, chart.Request{
			Subject: m.subject, Period: p.Period, Events: events, Software: p.Ranges != nil, Reach: c.State().Config.Standalone,
		})
	}
	c.render(w, http.StatusOK, "charts.html", p)
}

func (p *chartsPage) choosePeriod(r *http.Request) error {
	if around := r.URL.Query().Get("around"); around != "" {
		t, err := time.Parse(time.RFC3339, around)
		if err != nil || t.Unix() < 0 {
			return fmt.Errorf("the time %q is not valid; use one such as 2026-11-23T08:00:00Z", display.Cut(around, 40))
		}
		p.Period = chart.Around(t, p.Now)
		p.Heading = "The hour around the incident"
		if p.Period.Live {
			p.Heading = "The last hour"
		}
		return nil
	}
	shown, ok := rangeNamed(cmp.Or(r.URL.Query().Get("range"), defaultRange))
	if !ok {
		return fmt.Errorf("the range %q is not known; use 1h, 24h, 7d or 30d", display.Cut(r.URL.Query().Get("range"), 40))
	}
	p.Period = chart.Last(shown.length, p.Now)
	p.Heading = "Last " + shown.Name
	p.Ranges = chartRanges()
	p.Range = shown.Key
	return nil
}

// beginAt leaves out the time before a machine was monitored, in which its charts would be empty.
func (p *chartsPage) beginAt(monitored time.Time) {
	if !monitored.After(p.Period.From) {
		return
	}
	p.Period = p.Period.Since(monitored)
	p.Heading = "Since monitoring began"
	p.Range = ""
	p.New = true
}

// monitoredSince is the first time in the last 30 days for which the history has a record of a machine. Without any, it is the beginning of
// the history, and zero if that is not known.
func (p past) monitoredSince(m machine) time.Time {
	if p.Book == nil {
		return time.Time{}
	}
	var beginnings []time.Time
	for _, vm := range m.vms {
		for _, subject := range history.SubjectsOf(m.cluster, vm) {
			spans := p.Book.Spans(subject, p.From, p.now)
			first := slices.IndexFunc(spans, func(s history.Span) bool { return s.State != history.Unrecorded })
			if first >= 0 {
				beginnings = append(beginnings, spans[first].From)
			}
		}
	}
	if len(beginnings) == 0 {
		return p.Book.Since
	}
	return slices.MinFunc(beginnings, time.Time.Compare)
}

// readCharts reads the charts of one request at a time. However many people look at charts, Prometheus then has time for its rules.
// In the program hypervigil, which contains Prometheus, this also leaves a processor for the receiver.
func (c *console) readCharts(ctx context.Context, q chart.Request) (page chart.Page, problem string) {
	prometheus := c.State().Config.Receiver.Prometheus
	if prometheus == nil {
		return page, "Charts come from Prometheus. Set receiver.prometheus in hypervigil.yml to its URL, and run: " + display.Program + " reload"
	}
	select {
	case c.charting <- struct{}{}:
		defer func() { <-c.charting }()
		page = chart.Read(ctx, func(ctx context.Context, path string, query url.Values, into any) error {
			return promapi.Get(ctx, *prometheus, path, query, into)
		}, q)
	case <-ctx.Done():
		page.Err = ctx.Err()
	}
	switch {
	case errors.Is(page.Err, context.DeadlineExceeded):
		problem = "Prometheus did not answer within " + display.Duration(chartsTimeout) + "."
	case page.Err != nil:
		problem = overview.Sentence("Hypervigil cannot read from Prometheus: " + page.Err.Error())
	}
	return page, problem
}

// Step says what one point covers.
func (p chartsPage) Step() string { return display.Duration(p.Period.Step()) }

// Begin labels the left end of the time axis.
func (p chartsPage) Begin() template.HTML {
	if p.Period.Live && p.Period.To.Sub(p.Period.From) <= time.Hour {
		return moment(p.Period.From, "minute", "15:04")
	}
	return moment(p.Period.From, "day", "2 Jan, 15:04")
}

// End labels its right end.
func (p chartsPage) End() template.HTML {
	if p.Period.Live {
		return "now"
	}
	return moment(p.Period.To, "minute", "15:04")
}

// HasSQLServer reports whether the table of software needs its columns for backups.
func (p chartsPage) HasSQLServer() bool {
	return slices.ContainsFunc(p.Found.Software, func(s chart.Software) bool { return s.Instance != "" })
}

// Age says how long ago something was.
func (p chartsPage) Age(t time.Time) string {
	if t.IsZero() {
		return "Not known"
	}
	age := p.Now.Sub(t)
	if age >= time.Minute {
		age = age.Truncate(time.Minute)
	}
	return overview.WholeSeconds(age)
}

// Backup describes the oldest of the databases' newest backups.
func (p chartsPage) Backup(b chart.Backup) string {
	switch {
	case b.Database == "":
		return "–"
	case b.At.IsZero():
		return "None known for " + b.Database
	}
	return p.Age(b.At) + " ago (" + b.Database + ")"
}

// Named is the subject of a chart, unless that is the default instance.
func (chartsPage) Named(c chart.Chart) string {
	if c.Of == config.DefaultInstance {
		return ""
	}
	return c.Of
}
