package ctl

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/hypervigil/hypervigil/internal/reporting/report"
)

// addReport adds "report".
func (l *commandLine) addReport(ctx context.Context) {
	c := l.receiver.flags(l.app.Command("report", "Show a month: availability, events, and whether it is safe to allow actions."))
	l.format.flag(c)
	examples(c, "report --month 2026-11", "report --month 2026-11 --format html --out november.html",
		"report --table events --separator semicolon --out events.csv")
	month := c.Flag("month", "Month in the time zone of receiver.report, such as 2026-11. Default: the present month.").PlaceHolder("YYYY-MM").
		String()
	givenFormat := c.Flag("format", "text, html (one file that prints well), csv or json. Default: by the ending of --out, or text.").
		Enum("text", "html", "csv", "json")
	csvTable := c.Flag("table", "Table of CSV: availability (default), events, outages or advice.").
		Enum("availability", "events", "outages", "advice")
	separator := c.Flag("separator", "Between the columns of CSV: comma (default), semicolon or tab.").Enum("comma", "semicolon", "tab")
	decimal := c.Flag("decimal", "Decimal mark of CSV: point or comma. Default: comma with --separator=semicolon, otherwise point.").
		Enum("point", "comma")
	out := c.Flag("out", "File to write. Default: standard output.").PlaceHolder("FILE").String()
	l.run[c.FullCommand()] = func() error {
		kind, err := reportFormat(*givenFormat, *out, l.format)
		if err != nil {
			return err
		}
		query := url.Values{"month": {*month}, "table": {*csvTable}, "separator": {*separator}, "decimal": {*decimal}}
		for _, flag := range []string{"table", "separator", "decimal"} {
			if query.Get(flag) != "" && kind != "csv" {
				return usageError{fmt.Errorf("--%s needs --format=csv", flag)}
			}
		}
		a, err := l.receiver.client()
		if err != nil {
			return err
		}
		content, err := a.report(ctx, kind, query)
		if err != nil {
			return err
		}
		if *out != "" {
			return putAll(l.stdout, []output{{path: *out, content: content, force: true}})
		}
		_, err = l.stdout.Write(content)
		return err
	}
}

// reportFormat chooses the format of a report by -o json, by --format, or else by the ending of --out.
func reportFormat(given, out string, global *format) (string, error) {
	if global.json {
		if given == "html" || given == "csv" {
			return "", usageError{fmt.Errorf("use either -o json or --format=%s", given)}
		}
		return "json", nil
	}
	if given != "" {
		return given, nil
	}
	switch ending := strings.ToLower(filepath.Ext(out)); ending {
	case ".html", ".csv", ".json":
		return strings.TrimPrefix(ending, "."), nil
	}
	return "text", nil
}

// report reads the report in a format. The receiver writes all of them except text.
func (a *api) report(ctx context.Context, kind string, query url.Values) ([]byte, error) {
	if kind != "text" {
		query.Set("format", kind)
	}
	address := *a.base
	address.RawQuery = query.Encode()
	withQuery := *a
	withQuery.base = &address
	body, err := withQuery.request(ctx, http.MethodGet, nil, "report")
	if err != nil || kind != "text" {
		return body, err
	}
	var r report.Report
	if err := json.Unmarshal(body, &r); err != nil {
		return nil, fmt.Errorf("read the response of %s: %w; check that this is the URL of Hypervigil's console", a.base.Redacted(), err)
	}
	for n, row := range r.Availability {
		r.Availability[n].Title = cmp.Or(row.Title, row.Label) // an earlier release sends no title
	}
	var text strings.Builder
	err = printReport(&text, &r)
	return []byte(text.String()), err
}

func printReport(w io.Writer, r *report.Report) error {
	p := &printer{w: w}
	p.line("%s.", r.Title)
	p.line("%s", r.Text)
	if r.Simulated {
		p.line("%s", report.NoteSimulated)
	}
	if len(r.Availability) == 0 {
		return p.err
	}
	p.line("%s.", r.Covers())

	p.line("\nAvailability")
	rows := [][]string{{"NAME", "AVAILABLE", "TARGET", "OUTAGES", "DOWN", "WITH AUTOMATIC RECOVERY", "NOT COUNTED"}}
	for _, a := range r.Listed() {
		target := "met"
		if a.Missed() {
			target = "missed"
		} else if a.MetTarget == nil {
			target = "unknown"
		}
		rows = append(rows, []string{
			a.Title, a.Shown(), target, strconv.Itoa(a.Outages), a.Down.String(), a.IfAllowed(), strings.Join(a.NotCounted(), ", "),
		})
	}
	p.table(rows)
	p.line("%s", r.AvailabilityNote())
	if r.Events == nil {
		p.reportOutages(r)
	} else {
		p.reportEvents(r)
	}
	for _, note := range append(r.Omissions(), report.NoteEvents) {
		p.line("%s", note)
	}

	p.line("\nIs it safe to allow actions?")
	rows = [][]string{{"IF THIS HAPPENS", "ADVICE", "WHY"}}
	for _, a := range r.Advice {
		rows = append(rows, []string{a.Title, a.Verdict.Word(), a.Reason})
	}
	p.table(rows)
	p.line("%s", report.NoteAdvice)
	if r.Config != "" {
		p.line("%s\n", r.ConfigNote())
		for line := range strings.Lines(r.Config) {
			p.line("%s", strings.TrimSuffix(line, "\n"))
		}
	}
	return p.err
}

// reportEvents prints the events of a report, each as a short block.
func (p *printer) reportEvents(r *report.Report) {
	p.line("\nEvents: %d", len(r.Events))
	for _, e := range r.Events {
		p.line("%s  %s.", e.From.Format("2006-01-02 15:04"), e.Title)
		for _, a := range e.Affected {
			p.line("  %s.", a.Text)
		}
		p.line("  %s", e.Response)
		p.line("  %s %s.\n", e.Ending, e.ResultText)
	}
}

// reportOutages stands in for reportEvents if the server runs an earlier release, which sends no events.
func (p *printer) reportOutages(r *report.Report) {
	p.line("\nOutages and incidents: %d", len(r.Outages))
	for _, o := range r.Outages {
		p.line("%s  %s.", o.From.Format("2006-01-02 15:04"), o.Title)
		p.line("  %s", o.Response)
		p.line("  %s %s.\n", o.Ending, o.ResultText)
	}
}
