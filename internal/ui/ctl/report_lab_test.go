package ctl_test

import (
	"encoding/json"
	"flag"
	"html"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/simulate"
	"github.com/hypervigil/hypervigil/internal/reporting/history"
	"github.com/hypervigil/hypervigil/internal/reporting/report"
)

var savedReport = flag.String("save-report", "", "file in which TestEachEventOfTheLabIsOneRow saves its report, to look at it")

// eventfulMonth has one event of each kind. SQL01 may be recovered, SQL04 after an approval, and the others are observed.
func eventfulMonth() simulate.Month {
	spec := model.Default(model.Paper())
	for _, vm := range []string{"SQL01", "SQL02", "SQL03", "SQL04"} {
		spec = spec.Serving(vm, "SQLSERVERAGENT")
	}
	from := time.Date(2025, 6, 1, 0, 0, 0, 0, time.UTC)
	m := simulate.Month{
		Spec: spec, Mode: config.Observe, Policies: map[string]string{"SQL01": "mode: act", "SQL04": "mode: propose"},
		From: from, To: from.AddDate(0, 1, 0),
	}
	add := func(day, hour, minute int, fault, vm string, lasts time.Duration) {
		at := time.Date(2025, 6, day, hour, minute, 13, 0, time.UTC).Sub(from)
		m.Steps = append(m.Steps, simulate.ScriptStep{At: at, Request: model.Request{Fault: fault, VM: vm}, For: lasts})
	}
	add(2, 5, 40, model.HostPowerOff, "SQL02", 20*time.Minute)
	add(4, 2, 14, model.ServiceCrash, "SQL02", 47*time.Minute)
	add(6, 10, 5, model.ServiceCrash, "SQL03", 50*time.Second)
	add(9, 3, 22, model.ServiceCrash, "SQL01", 0)
	add(11, 14, 31, model.SQLHang, "SQL03", 70*time.Second)
	add(13, 16, 2, model.SQLHang, "SQL01", 0)
	add(17, 9, 10, model.ServiceCrash, "SQL04", 0)
	add(17, 9, 14, simulate.Approval, "SQL04", 0)
	add(19, 23, 45, model.AgentCrash, "SQL03", 25*time.Minute)
	add(24, 20, 0, simulate.PatchNight, "", 2*time.Hour)
	add(24, 20, 5, model.UpdateReboot, "SQL01", 0)
	add(24, 20, 35, model.UpdateReboot, "SQL02", 0)
	add(27, 22, 0, model.ServiceStop, "SQL04", 18*time.Minute)
	return m
}

func TestEachEventOfTheLabIsOneRow(t *testing.T) {
	if testing.Short() {
		t.Skip("it plays a month")
	}
	t.Parallel()
	course, err := eventfulMonth().Play()
	if err != nil {
		t.Fatal(err)
	}
	for subject, spans := range course.Truth {
		for _, s := range spans {
			if s.State != history.Up {
				t.Logf("the lab: %s %s was %s for %s", s.From.Format(time.DateTime), subject, s.State, s.To.Sub(s.From))
			}
		}
	}
	url := serveHistory(t, course.Config, course.Book)
	june := func(args ...string) string {
		return run(t, append([]string{"report", "--receiver.url", url, "--month", "2025-06"}, args...)...)
	}
	if *savedReport != "" {
		june("--out", *savedReport)
	}
	var r report.Report
	if err := json.Unmarshal([]byte(june("-o", "json")), &r); err != nil {
		t.Fatal(err)
	}
	forms := map[string]string{
		"text": june(), "CSV": june("--format=csv", "--table=events"),
		"page": strings.ReplaceAll(html.UnescapeString(june("--format=html")), "\u00a0", " "),
	}
	t.Log(forms["text"])
	want := []string{
		`A Hyper-V host failed\|SQL02: down [^;]*; SQL04: down [^;]*left the repair to the cluster[^;]*Ended without Hypervigil`,
		`SQL Server SQL02 crashed\|SQL02: down for 47 min\|.*not allowed.*An operator.*would have saved about 45 min`,
		`SQL Server SQL03 crashed\|[^;]*not allowed.*An operator.*would have begun the repair up to`,
		`SQL Server SQL01 crashed\|[^;]*Hypervigil started it.*The action helped`,
		`SQL Server SQL03 hung[^;]*recovered by itself.*would have been needless`,
		`SQL Server SQL01 hung[^;]*Hypervigil restarted it.*The action helped`,
		// The wait begins 1 s after the crash, and ends with the first reading after the approval.
		`SQL Server SQL04 crashed\|SQL04: down for 4 min[^;]*ada had approved.*helped, but waiting for the approval cost (3 min 59 s|4 min)`,
		`The job scheduler of SQL03 crashed\|Job scheduler of SQL03: down for 25 min\|.*would have saved about 2\d min`,
		`Planned maintenance\|SQL01: stopped [^;]*; SQL02: stopped [^;]*Does not count`,
		`SQL04 was stopped on purpose\|SQL04: stopped for 18 min\|.*Does not count`,
	}
	if len(r.Events) != len(want) || len(r.Listed()) != 6 || len(r.Availability) != 9 {
		t.Fatalf("%d events and %d of %d rows of availability, want %d and 6 of 9", len(r.Events), len(r.Listed()), len(r.Availability), len(want))
	}
	for n, e := range r.Events {
		row := strings.Join([]string{e.Title, e.Impact(), e.Response, e.Ending, e.ResultText}, "|")
		if !regexp.MustCompile("^" + want[n]).MatchString(row) {
			t.Errorf("event %d = %s, want %s", e.Number, row, want[n])
		}
		for name, form := range forms {
			for _, cell := range []string{e.Title, e.Affected[0].Text, e.Response, e.Ending, e.ResultText} {
				if !strings.Contains(form, cell) || strings.Contains(form, "SQLSERVERAGENT") {
					t.Fatalf("the %s lacks %q, or has the name of Agent's service", name, cell)
				}
			}
		}
	}
	for _, o := range r.Outages {
		if o.Event == 0 {
			t.Errorf("no event has the outage %+v", o)
		}
	}
}
