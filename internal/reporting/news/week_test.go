package news_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/ledger"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/history"
	"github.com/hypervigil/hypervigil/internal/reporting/news"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
	"github.com/hypervigil/hypervigil/internal/reporting/report"
)

var lastWeek = report.Period{From: time.Date(2026, 11, 9, 8, 0, 0, 0, time.UTC), To: time.Date(2026, 11, 16, 8, 0, 0, 0, time.UTC)}

// crash is an outage that begins so many days into the week.
func crash(day int, lasts time.Duration, stage history.Stage, by incident.Healer) history.Outage {
	from := lastWeek.From.AddDate(0, 0, day)
	return history.Outage{
		From: from, To: from.Add(lasts), State: history.Down, Incident: from.String(), Fault: evidence.Service, Closed: true, RepairedBy: by,
		Plan: history.Plan{Rung: config.RungRestartService, At: from, Stage: stage},
	}
}

// weekFacts has a history of SQL01 that begins at a time.
func weekFacts(t *testing.T, since time.Time, outages ...history.Outage) news.Facts {
	t.Helper()
	month := history.MonthOf(since)
	record := history.Record{
		Spans: []history.Span{{From: month.Begin(), State: history.Unrecorded}, {From: since, State: history.Up}}, Outages: outages,
	}
	for _, o := range outages {
		record.Spans = append(record.Spans, history.Span{From: o.From, State: history.Down}, history.Span{From: o.To, State: history.Up})
	}
	value, _ := json.Marshal(record)
	head, _ := json.Marshal(history.Head{Since: since, Until: lastWeek.To})
	key := month.Key(history.Subject{Cluster: "hv", VM: "SQL01", Name: "MSSQLSERVER"})
	book, err := history.Read([]ledger.Op{{Key: key, Value: value}, {Key: history.HeadKey, Value: head}})
	if err != nil {
		t.Fatal(err)
	}
	cfg := config.Default()
	cfg.Clusters = []*config.Cluster{{Name: "hv", VirtualMachines: []*config.VirtualMachine{
		{Name: "SQL01", Policy: config.StandardPolicy, SQLServers: []*config.SQLServer{{Instance: "MSSQLSERVER"}}},
	}}}
	s := incident.New(cfg, since)
	return news.Facts{State: &s, History: book, Now: lastWeek.To}
}

func healthyView(firing ...overview.Alert) overview.Overview {
	return overview.Overview{
		At: lastWeek.To, Headline: overview.Headline{State: overview.Healthy, Title: "The SQL Server is healthy"},
		Alerts: &overview.Alerts{At: lastWeek.To, Firing: firing},
	}
}

func TestTheWeeklyMessageHasTheFiguresOfTheReport(t *testing.T) {
	t.Parallel()
	f := weekFacts(t, lastWeek.From,
		crash(1, 4*time.Second, history.Sent, incident.ByHypervigil), crash(2, 6*time.Second, history.Sent, incident.ByHypervigil),
		crash(3, 5*time.Minute, history.Sent, incident.ByPerson))
	want := news.Text{Summary: "Weekly message: Everything is healthy.", Description: `Now: The SQL Server is healthy.
Open warnings: 0. Silenced alerts: 1.
Week: Mon 9 Nov 08:00 to Mon 16 Nov 08:00 UTC. Hypervigil observed 100 % of it.
Lowest availability: 99.948 % (SQL01, down for 5 min 10 s).
Outages: 3.
- Thu 08:00: SQL Server SQL01 crashed (SQL01: down for 5 min).
- Wed 08:00: SQL Server SQL01 crashed (SQL01: down for 6 s).
- Tue 08:00: SQL Server SQL01 crashed (SQL01: down for 4 s).
Recoveries by Hypervigil: 2.
Incidents that an operator had to end: 1.
This message comes each week. If it does not, check Hypervigil and this channel.`}
	if diff := cmp.Diff(want, news.Week(f, lastWeek, healthyView(overview.Alert{Silenced: true}))); diff != "" {
		t.Errorf("message (-want +got):\n%s", diff)
	}
}

func TestTheWeeklyMessageSaysWhatIsNotWell(t *testing.T) {
	t.Parallel()
	whole := weekFacts(t, lastWeek.From)
	oldAlerts := healthyView()
	oldAlerts.Alerts.At = lastWeek.To.Add(-time.Hour)
	noAnswers := overview.View(whole.State, overview.Process{}, healthyView().Alerts, lastWeek.To)
	noHistory := whole
	noHistory.History = &history.Book{}
	for _, tt := range []struct {
		facts         news.Facts
		view          overview.Overview
		summary, line string
	}{
		{
			whole, healthyView(overview.Alert{Summary: "Volume1 is almost full."}),
			"The SQL Server is healthy, with 1 open warning", "Open warnings: 1.\n- Volume1 is almost full.",
		},
		{whole, oldAlerts, "Hypervigil does not know which alerts fire", "Open warnings: unknown"},
		{whole, noAnswers, noAnswers.Headline.Title, "Availability: 100 %."},
		{
			weekFacts(t, lastWeek.From, crash(1, time.Hour, "", incident.ByUnknown)), healthyView(),
			"Everything is healthy now, but 1 of 1 missed the target of 99.9 %", "below the target of 99.9 %: SQL01 (99.404 %).",
		},
		{
			weekFacts(t, lastWeek.To.AddDate(0, 0, -2)), healthyView(),
			"Everything is healthy now, but Hypervigil observed only 28 % of the week", "observed 28 % of it",
		},
		{noHistory, healthyView(), "Everything is healthy now, but Hypervigil observed only 0 % of the week", "Availability: unknown."},
	} {
		got := news.Week(tt.facts, lastWeek, tt.view)
		if got.Summary != "Weekly message: "+tt.summary+"." || !strings.Contains(got.Description, tt.line) {
			t.Errorf("message = %q, want the summary %q and the line %q", got, tt.summary, tt.line)
		}
	}
}
