package console

import (
	"cmp"
	"encoding/csv"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/reporting/report"
)

// reportTables are the tables of a report. The first row has the names of the columns. Scripts read them by position,
// so a new column goes at the end.
var reportTables = map[string]func(*report.Report) [][]any{
	"availability": func(r *report.Report) [][]any {
		rows := [][]any{{
			"cluster", "vm", "name", "service", "percent", "target_percent", "met_target", "up_seconds", "down_seconds", "stopped_seconds",
			"maintenance_seconds", "unknown_seconds", "not_running_seconds", "unrecorded_seconds", "outages", "estimated_down_if_allowed_seconds",
			"simulated", "title", "folded",
		}}
		for _, a := range r.Availability {
			rows = append(rows, []any{
				a.Cluster, a.VM, a.Name, a.Service, a.Percent, r.TargetPercent, a.MetTarget, a.Up, a.Down, a.Stopped,
				a.Maintenance, a.Unknown, a.NotRunning, a.Unrecorded, a.Outages, a.DownIfAllowed,
				r.Simulated, a.Title, a.Folded,
			})
		}
		return rows
	},
	"events": func(r *report.Report) [][]any {
		rows := [][]any{{
			"event", "from_local", "to_local", "time_zone", "title", "affected", "longest_down_seconds", "ending", "response", "result_text",
			"state", "end_unknown", "fault", "result", "simulated",
		}}
		for _, e := range r.Events {
			rows = append(rows, []any{
				e.Number, localTime(e.From), localTime(e.To), r.TimeZone, e.Title, e.Impact(), e.LongestDown(), e.Ending, e.Response, e.ResultText,
				e.State, e.EndUnknown, e.Fault, e.Result, r.Simulated,
			})
		}
		return rows
	},
	"outages": func(r *report.Report) [][]any {
		rows := [][]any{{
			"cluster", "vm", "name", "service", "from", "to", "end_unknown", "state", "down_seconds", "fault", "repaired_by", "rung", "stage",
			"planned_at", "result", "estimated_difference_seconds", "title", "ending", "response", "incident",
			"simulated", "event", "from_local", "to_local", "planned_at_local", "time_zone",
		}}
		for _, o := range r.Outages {
			rows = append(rows, []any{
				o.Cluster, o.VM, o.Name, o.Service, o.From, o.To, o.EndUnknown, o.State, o.Down, o.Fault, o.RepairedBy, o.Plan.Rung, o.Plan.Stage,
				o.Plan.At, o.Result, o.Difference, o.Title, o.Ending, o.Response, o.Incident,
				r.Simulated, o.Event, localTime(o.From), localTime(o.To), localTime(o.Plan.At), r.TimeZone,
			})
		}
		return rows
	},
	"advice": func(r *report.Report) [][]any {
		rows := [][]any{{"fault", "title", "verdict", "helped", "confirmed", "needless", "failed", "rejected", "other", "reason", "simulated"}}
		for _, a := range r.Advice {
			rows = append(rows, []any{
				a.Fault, a.Title, a.Verdict, a.Helped, a.Confirmed, a.Needless, a.Failed, a.Rejected, a.Other, a.Reason, r.Simulated,
			})
		}
		return rows
	},
}

// localTime is written without the "T" and the offset of RFC 3339, with which a spreadsheet takes a time for text.
type localTime time.Time

// csvStyle is what a spreadsheet expects, which depends on the region of its computer.
type csvStyle struct {
	separator rune
	decimal   string
}

// csvStyleOf reads the names of both marks, which may be empty. Most regions that separate with a semicolon write a decimal comma.
func csvStyleOf(separator, decimal string) (csvStyle, error) {
	if separator == "semicolon" {
		decimal = cmp.Or(decimal, "comma")
	}
	style := csvStyle{
		separator: map[string]rune{"comma": ',', "semicolon": ';', "tab": '\t'}[cmp.Or(separator, "comma")],
		decimal:   map[string]string{"point": ".", "comma": ","}[cmp.Or(decimal, "point")],
	}
	switch {
	case style.separator == 0:
		return csvStyle{}, fmt.Errorf("%q is not a separator; use comma, semicolon or tab", display.Cut(separator, 40))
	case style.decimal == "":
		return csvStyle{}, fmt.Errorf("%q is not a decimal mark; use point or comma", display.Cut(decimal, 40))
	}
	return style, nil
}

// write answers with a table.
func (s csvStyle) write(w http.ResponseWriter, rows [][]any) {
	w.Header().Set("Content-Type", "text/csv; charset=utf-8")
	_, _ = io.WriteString(w, "\ufeff") // Excel reads UTF-8 only with this mark
	out := csv.NewWriter(w)
	out.UseCRLF = true
	out.Comma = s.separator
	for _, row := range rows {
		cells := make([]string, 0, len(row))
		for _, v := range row {
			cells = append(cells, s.cell(v))
		}
		_ = out.Write(cells) // an error means that the client has gone
	}
	out.Flush()
}

func (s csvStyle) cell(v any) string {
	switch v := v.(type) {
	case report.Seconds:
		return strconv.FormatInt(int64(v), 10)
	case float64:
		return strings.Replace(strconv.FormatFloat(v, 'f', -1, 64), ".", s.decimal, 1)
	case int, bool:
		return fmt.Sprint(v)
	case *float64:
		if v == nil {
			return ""
		}
		return s.cell(*v)
	case *bool:
		if v == nil {
			return ""
		}
		return s.cell(*v)
	case localTime:
		if time.Time(v).IsZero() {
			return ""
		}
		return time.Time(v).Format(time.DateTime)
	case time.Time:
		if v.IsZero() {
			return ""
		}
		return v.Format(time.RFC3339)
	}
	// A spreadsheet runs text that begins like a formula, and turns text such as 0012 or 1-2 into a number or a date.
	text := display.Line(fmt.Sprint(v))
	if first := strings.TrimLeft(text, " "); first != "" && strings.ContainsRune("=+-@0123456789", rune(first[0])) {
		return "'" + text
	}
	return text
}
