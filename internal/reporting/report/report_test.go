package report_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/ledger"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
	"github.com/hypervigil/hypervigil/internal/reporting/history"
	"github.com/hypervigil/hypervigil/internal/reporting/report"
)

const inventory = `credentials: {c: {username: u, password_env: P}}
clusters:
  - name: hv
    reader: c
    operator: c
    guest_operator: c
    nodes: [{name: HV1, addresses: [127.0.0.1]}]
    virtual_machines: [{name: SQL01, guest: {address: 127.0.1.1}, sql_servers: [{instance: MSSQLSERVER, address: "127.0.1.1:1433", credential: c}]}]
receiver:
  webhook: {token_env: T}
  alertmanagers: ["http://127.0.0.1:9093"]
`

var november = time.Date(2026, 11, 1, 0, 0, 0, 0, time.UTC)

type outage struct {
	after, lasts time.Duration // after the one before
	fault        evidence.Fault
	stage        history.Stage
	by           incident.Healer
}

func parse(t *testing.T, file string) *config.Config {
	t.Helper()
	cfg, err := config.Parse("hypervigil.yml", []byte(file))
	if err != nil {
		t.Fatalf("%v in\n%s", err, file)
	}
	return cfg
}

func reportOf(t *testing.T, file string, outages ...outage) report.Report {
	t.Helper()
	cfg := parse(t, file)
	record, at := history.Record{Spans: []history.Span{{From: november, State: history.Up}}}, november
	for _, o := range outages {
		from := at.Add(o.after)
		at = from.Add(o.lasts)
		record.Spans = append(record.Spans, history.Span{From: from, State: history.Down}, history.Span{From: at, State: history.Up})
		rung := config.RungRestartService
		if o.fault == evidence.Guest {
			rung = config.RungResetVM
		}
		record.Outages = append(record.Outages, history.Outage{
			From: from, To: at, State: history.Down, Incident: from.String(), Fault: o.fault, Closed: true, RepairedBy: o.by,
			Plan: history.Plan{Rung: remedy.Rung(rung), At: from, Stage: o.stage},
		})
	}
	value, _ := json.Marshal(record)
	head, _ := json.Marshal(history.Head{Since: november, Until: november.AddDate(0, 1, 0)})
	key := history.MonthOf(november).Key(history.Subject{Cluster: "hv", VM: "SQL01", Name: "MSSQLSERVER"})
	b, err := history.Read([]ledger.Op{{Key: key, Value: value}, {Key: history.HeadKey, Value: head}})
	if err != nil {
		t.Fatal(err)
	}
	return report.Of(b, cfg, report.Period{From: november, To: november.AddDate(0, 1, 0)})
}

var (
	crash     = outage{24 * time.Hour, time.Hour, evidence.Service, history.WouldAct, incident.BySomebodyElse}
	shortHang = outage{24 * time.Hour, time.Minute, evidence.Hang, history.WouldAct, incident.ByItself}
)

func TestTheRuleOfTheAdvice(t *testing.T) {
	t.Parallel()
	with := func(stage history.Stage, by incident.Healer, lasts time.Duration) outage {
		return outage{24 * time.Hour, lasts, evidence.Service, stage, by}
	}
	helped, soon := with(history.Sent, incident.ByHypervigil, time.Minute), crash
	soon.after, soon.lasts = time.Minute, 5*time.Minute
	for name, tt := range map[string]struct {
		outages []outage
		want    report.Verdict
	}{
		"nothing happened":               {nil, report.NoEvidence},
		"nothing was planned":            {[]outage{with("", incident.BySomebodyElse, time.Hour)}, report.NoEvidence},
		"two cases are too few":          {[]outage{crash, crash}, report.AskFirst},
		"three are enough":               {[]outage{crash, crash, helped}, report.Allow},
		"one needless action":            {[]outage{crash, crash, crash, with(history.WouldAct, incident.ByItself, 9*time.Minute)}, report.AskFirst},
		"it ended by itself, hours late": {[]outage{crash, crash, with(history.WouldAct, incident.ByItself, 3*time.Hour)}, report.Allow},
		"one action failed":              {[]outage{helped, helped, helped, with(history.Sent, incident.ByPerson, time.Hour)}, report.AskFirst},
		"one plan was rejected":          {[]outage{crash, crash, crash, with(history.Rejected, incident.BySomebodyElse, time.Hour)}, report.AskFirst},
		"the cool-down would stop two":   {[]outage{soon, soon, soon}, report.AskFirst},
	} {
		if got := reportOf(t, inventory, tt.outages...).Advice[0]; got.Fault != evidence.Service || got.Verdict != tt.want {
			t.Errorf("%s: %+v, want %s", name, got, tt.want)
		}
	}
}

func TestATakeoverAloneIsNoEvidence(t *testing.T) {
	t.Parallel()
	o := history.Outage{
		From: november, To: november.Add(2 * time.Minute), Closed: true, Operator: "ada", RepairedBy: incident.ByPerson,
		Plan: history.Plan{At: november, Stage: history.WouldAct},
	}
	if o.Confirmed() || o.Needless() {
		t.Errorf("confirmed %t, needless %t; want neither", o.Confirmed(), o.Needless())
	}
}

func TestSavingsAndNeedlessActions(t *testing.T) {
	t.Parallel()
	r := reportOf(t, inventory, crash, shortHang)
	if a := r.Availability[0]; a.Down != 3660 || a.DownIfAllowed != 240 || a.Shown() != "99.858 %" || !a.Missed() {
		t.Errorf("%+v shown as %s, want 3660 s down, 240 s if allowed, and 99.858 %%", a, a.Shown())
	}
	if got := r.Outages[0].ResultText + "; " + r.Outages[1].ResultText; got != "Acting would have saved about 58 min; Acting would have been needless, and cost up to 1 min more" {
		t.Errorf("results: %s", got)
	}
	if !strings.Contains(r.Text, "estimated") || !strings.Contains(r.Text, "In 1 case, acting would have been needless: SQL01.") {
		t.Errorf("text %q, want the estimate and the needless action", r.Text)
	}
}

func TestAQuickRepairByHandIsStillSlower(t *testing.T) {
	t.Parallel()
	quick := crash
	quick.lasts = 58 * time.Second
	r := reportOf(t, inventory, quick)
	if got := r.Events[0].ResultText + "; " + r.Availability[0].IfAllowed(); got != "Acting would have begun the repair up to 58 s sooner; less than 58 s" {
		t.Errorf("rated %q", got)
	}
}

func TestTheTargetIsExact(t *testing.T) {
	t.Parallel()
	for lasts, missed := range map[time.Duration]bool{2592 * time.Second: false, 2593 * time.Second: true} {
		if a := reportOf(t, inventory, outage{after: time.Hour, lasts: lasts}).Availability[0]; a.Missed() != missed || missed == (a.Shown() == "99.900 %") {
			t.Errorf("down for %s: %s, missed %t", lasts, a.Shown(), a.Missed())
		}
	}
}

func TestPeriodOf(t *testing.T) {
	t.Parallel()
	zone := config.ReportSettings{TimeZone: "W. Europe Standard Time"}.Zone()
	if p, err := report.PeriodOf("2026-03", zone); err != nil || p.To.Sub(p.From) != 743*time.Hour {
		t.Errorf("PeriodOf(2026-03) = %v, %v; want 743 hours", p, err)
	}
	for _, bad := range []string{"", "November", "2026-13", "2026-11-01", "0001-01"} {
		if _, err := report.PeriodOf(bad, zone); err == nil || !strings.Contains(err.Error(), "such as 2026-11") {
			t.Errorf("PeriodOf(%q) = %v, want an example", bad, err)
		}
	}
}
