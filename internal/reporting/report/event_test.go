package report_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/ledger"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/reporting/history"
	"github.com/hypervigil/hypervigil/internal/reporting/report"
)

func TestWhichOutagesAreOneEvent(t *testing.T) {
	t.Parallel()
	one := history.Subject{Cluster: "hv", VM: "SQL01", Name: "MSSQLSERVER"}
	two := history.Subject{Cluster: "hv", VM: "SQL02", Name: "MSSQLSERVER"}
	agent := history.Subject{Cluster: "hv", VM: "SQL01", Name: "SQLSERVERAGENT", Service: true}
	down := func(from, to time.Duration, fault evidence.Fault, id string) history.Outage {
		return history.Outage{
			From: november.Add(from * time.Second), To: november.Add(to * time.Second), State: history.Down, Fault: fault, Incident: id,
		}
	}
	confirmed := func(id string) history.Outage {
		o := down(10, 70, evidence.Service, id)
		o.Plan = history.Plan{Rung: "restart_service", At: o.From, Stage: history.WouldAct}
		return o
	}
	glimpse := down(10, 10, "", "")
	glimpse.EndUnknown = true
	for want, outages := range map[string]map[history.Subject][]history.Outage{
		"A Hyper-V host failed (SQL01: down for 29 s; SQL02: down for 50 s)": {
			one: {down(11, 40, "", "")}, agent: {glimpse, down(20, 60, "", "")}, two: {down(15, 65, evidence.Host, "b")},
		},
		"A Hyper-V host failed (SQL01: down for 1 min) A Hyper-V host failed (SQL02: down for 1 min)": {
			one: {down(10, 70, evidence.Host, "a")}, two: {down(60, 120, evidence.Host, "b")},
		},
		"A Hyper-V host failed (SQL01: down for 1 min) SQL02 was down (SQL02: down for 1 min)": {
			one: {down(10, 70, evidence.Host, "a")}, two: {down(10, 70, evidence.Service, "b")},
		},
		"SQL Server SQL01 crashed (SQL01: down for 1 min) SQL Server SQL02 crashed (SQL02: down for 1 min)": {one: {confirmed("a")}, two: {confirmed("b")}},
		"Several servers went down at the same time (SQL01: down for 1 min; SQL02: down for 1 min)": {
			one: {down(10, 70, evidence.Service, "a")}, two: {down(10, 70, evidence.Service, "b")},
		},
		"Several servers went down at the same time (SQL01: down for at least 50 s; SQL02: down for 1 min)": {
			one: {glimpse, down(20, 70, "", "")}, two: {down(10, 70, "", "")},
		},
		"SQL01 was down (SQL01: down for 1 min; Job scheduler of SQL01: down for 1 h)": {
			one: {down(10, 70, evidence.Service, "a")}, agent: {down(10, 3610, evidence.Service, "a")},
		},
		"The job scheduler of SQL01 was down (Job scheduler of SQL01: down for 10 s) SQL01 was down (SQL01: down for 1 min)": {
			agent: {down(10, 20, evidence.WindowsService, "a")}, one: {down(120, 180, evidence.Service, "b")},
		},
		"SQL01 was down (SQL01: down for 3 min, of which 2 min count here)": {one: {down(-60, 120, evidence.Service, "a")}},
	} {
		end := november.AddDate(0, 1, 0)
		head, _ := json.Marshal(history.Head{Since: november, Until: end})
		records := []ledger.Op{{Key: history.HeadKey, Value: head}}
		for s, list := range outages {
			value, _ := json.Marshal(history.Record{Spans: []history.Span{{From: november, State: history.Up}}, Outages: list})
			records = append(records, ledger.Op{Key: history.MonthOf(november).Key(s), Value: value})
		}
		book, err := history.Read(records)
		if err != nil {
			t.Fatal(err)
		}
		r := report.Of(book, parse(t, inventory), report.Period{From: november, To: end})
		var rows []string
		for _, e := range r.Events {
			rows = append(rows, e.Title+" ("+e.Impact()+")")
		}
		if got := strings.Join(rows, " "); got != want {
			t.Errorf("events:\n%s\nwant\n%s", got, want)
		}
		for _, a := range r.Availability {
			if a.Subject == agent && a.Folded == strings.Contains(want, "scheduler") {
				t.Errorf("%s: Agent is folded: %t", want, a.Folded)
			}
		}
	}
}

func TestAnAgentThatAloneMissedTheTargetIsListed(t *testing.T) {
	t.Parallel()
	server := history.Subject{Cluster: "hv", VM: "SQL01", Name: "MSSQLSERVER"}
	agent := history.Subject{Cluster: "hv", VM: "SQL01", Name: "SQLSERVERAGENT", Service: true}
	end := november.AddDate(0, 1, 0)
	for down, want := range map[time.Duration]int{10 * time.Minute: 1, 42 * time.Minute: 2, time.Hour: 1} { // the target allows 43 min
		head, _ := json.Marshal(history.Head{Since: november, Until: end})
		records := []ledger.Op{{Key: history.HeadKey, Value: head}}
		for s, back := range map[history.Subject]time.Time{server: november.Add(down), agent: november.Add(down + 2*time.Minute)} {
			value, _ := json.Marshal(history.Record{
				Spans:   []history.Span{{From: november, State: history.Down}, {From: back, State: history.Up}},
				Outages: []history.Outage{{From: november, To: back, State: history.Down}},
			})
			records = append(records, ledger.Op{Key: history.MonthOf(november).Key(s), Value: value})
		}
		book, err := history.Read(records)
		if err != nil {
			t.Fatal(err)
		}
		r := report.Of(book, parse(t, inventory), report.Period{From: november, To: end})
		if got := len(r.Listed()); got != want {
			t.Errorf("down for %s: %d rows, want %d", down, got, want)
		}
	}
}
