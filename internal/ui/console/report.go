package console

import (
	"cmp"
	"context"
	"html/template"
	"net/http"
	"net/url"
	"time"

	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/reporting/history"
	"github.com/hypervigil/hypervigil/internal/reporting/report"
	"github.com/hypervigil/hypervigil/internal/ui/chart"
)

// reportTimeout limits the reading of old months from the ledger.
const reportTimeout = 8 * time.Second

// reportPage is the monthly report as a page of the console, or as a file of its own.
type reportPage struct {
	frame
	Report         *report.Report
	Previous, Next crumb
	// File says that the page is saved as a file, and so has no links.
	File bool

	book           *history.Book
	incidentExists func(id string) bool
}

// report makes the report about the month of a request; by default about the present one.
func (c *console) report(r *http.Request) (*reportPage, *problem) {
	s := c.State()
	now := time.Now()
	zone := s.Config.Receiver.Report.Zone()
	period, err := report.PeriodOf(cmp.Or(r.FormValue("month"), now.In(zone).Format(report.MonthFormat)), zone)
	switch {
	case err != nil:
		return nil, problemf(http.StatusBadRequest, "%v", err)
	case period.From.After(now):
		return nil, problemf(http.StatusBadRequest, "%s has not begun; use %s or an earlier month", period.From.Format(report.MonthFormat),
			now.In(zone).Format(report.MonthFormat))
	}
	book := &history.Book{}
	if c.History != nil {
		ctx, cancel := context.WithTimeout(r.Context(), reportTimeout)
		defer cancel()
		if book, err = c.History(ctx, period.From, period.To); err != nil {
			return nil, problemf(http.StatusServiceUnavailable, "%v", err)
		}
	}
	made := report.Of(book, s.Config, period)
	p := &reportPage{Report: &made, book: book, frame: c.frame(r, "reports", made.Headline())}
	p.incidentExists = func(id string) bool {
		_, ok := s.Incidents.Get(id)
		return ok
	}
	if !book.Since.IsZero() && book.Since.Before(period.From) {
		p.Previous = monthLink(period.From.Add(-time.Hour)) // any time in the month before
	}
	if period.To.Before(now) {
		p.Next = monthLink(period.To)
	}
	return p, nil
}

// monthLink is the link to the report about the month that contains t.
func monthLink(t time.Time) crumb {
	return crumb{Name: t.Format("January 2006"), Path: "/reports?month=" + t.Format(report.MonthFormat)}
}

func (c *console) reportsPage(w http.ResponseWriter, r *http.Request) {
	p, failure := c.report(r)
	if failure != nil {
		c.message(w, r, failure.code, "No report", failure.text, "/reports")
		return
	}
	c.render(w, http.StatusOK, "report.html", p)
}

// reportFile answers with the report as JSON, as one HTML file, or with one of its tables as CSV.
func (c *console) reportFile(w http.ResponseWriter, r *http.Request) {
	format := cmp.Or(r.FormValue("format"), "json")
	table := cmp.Or(r.FormValue("table"), "availability")
	rows, known := reportTables[table]
	style, err := csvStyleOf(r.FormValue("separator"), r.FormValue("decimal"))
	switch {
	case format != "json" && format != "html" && format != "csv":
		refuse(w, http.StatusBadRequest, "%q is not a format; use json, html or csv", display.Cut(format, 40))
		return
	case !known:
		refuse(w, http.StatusBadRequest, "%q is not a table; use availability, events, outages or advice", display.Cut(table, 40))
		return
	case err != nil:
		refuse(w, http.StatusBadRequest, "%v", err)
		return
	}
	p, failure := c.report(r)
	if failure != nil {
		failure.send(w)
		return
	}
	setFileName := func(suffix string) {
		w.Header().Set("Content-Disposition", `attachment; filename="hypervigil-`+p.Report.Month+suffix+`"`)
	}
	switch format {
	case "html":
		setFileName(".html")
		p.File = true
		c.render(w, http.StatusOK, "report-file", p)
	case "csv":
		setFileName("-" + table + ".csv")
		style.write(w, rows(p.Report))
	default:
		answer(w, http.StatusOK, p.Report)
	}
}

// Link is the address of the report in a format.
func (p *reportPage) Link(format string) string {
	return "/api/v1/report?" + url.Values{"month": {p.Report.Month}, "format": {format}}.Encode()
}

// CSVLinks are the links to each table, with one of the separators.
func (p *reportPage) CSVLinks(separator string) (links []crumb) {
	for _, table := range []string{"availability", "events", "outages", "advice"} {
		links = append(links, crumb{Name: table, Path: p.Link("csv") + "&table=" + table + "&separator=" + separator})
	}
	return links
}

// Linked reports whether the page of an incident still exists.
func (p *reportPage) Linked(id string) bool { return !p.File && p.incidentExists(id) }

// Strip draws the days of a subject in the month.
func (p *reportPage) Strip(s history.Subject) template.HTML {
	return chart.Strip(p.book.Days(s, p.Report.From, p.Report.To, p.Report.From.Location()))
}

// Legend explains the strips.
func (*reportPage) Legend() template.HTML { return chart.StripLegend() }

// Notes are the sentences below the tables.
func (*reportPage) Notes() map[string]string {
	return map[string]string{
		"simulated": report.NoteSimulated, "advice": report.NoteAdvice, "events": report.NoteEvents,
	}
}

// VerdictMark is the class of an advice.
func (*reportPage) VerdictMark(v report.Verdict) string {
	switch v {
	case report.Allow:
		return "ok"
	case report.AskFirst:
		return "need"
	case report.NoEvidence:
	}
	return "off"
}

// ResultMark is the class of a result.
func (*reportPage) ResultMark(r report.Result) string {
	switch r {
	case report.Helped:
		return "ok"
	case report.Saving, report.Sooner:
		return "need"
	case report.Needless, report.Rejected:
		return "warn"
	case report.Failed:
		return "bad"
	case report.Limited, report.NoChange, report.Pending:
	}
	return "off"
}
