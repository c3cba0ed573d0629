package console_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/ledger"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
	"github.com/hypervigil/hypervigil/internal/reporting/history"
)

func (b *browser) history(context.Context, time.Time, time.Time) (*history.Book, error) {
	if b.book == nil {
		return nil, errors.New("etcd does not answer")
	}
	return b.book, nil
}

// useHistory gives each SQL Server 25 days with one day of each kind. The outage of the nth VM of a cluster lasts n hours, up to five.
func (b *browser) useHistory() {
	b.t.Helper()
	now := time.Now()
	at := func(daysAgo int, clock time.Duration) time.Time {
		return history.Midnight(now, time.UTC, -daysAgo).Add(clock)
	}
	var records []ledger.Op
	put := func(key string, v any) {
		value, err := json.Marshal(v)
		if err != nil {
			b.t.Fatal(err)
		}
		records = append(records, ledger.Op{Key: key, Value: value})
	}
	put(history.HeadKey, history.Head{Since: at(25, 0), Until: now})
	cfg := b.state.Load().Config
	cfg.Receiver.Report = config.DefaultReport()
	for _, cl := range cfg.Clusters {
		for n, vm := range cl.VirtualMachines {
			for _, s := range history.SubjectsOf(cl.Name, vm) {
				months := map[history.Month]*history.Record{}
				for m := history.MonthOf(at(25, 0)); m <= history.MonthOf(now); m++ {
					months[m] = &history.Record{Spans: []history.Span{{From: m.Begin(), State: history.Up}}}
				}
				first := months[history.MonthOf(at(25, 0))]
				first.Spans[0].State = history.Unrecorded
				first.Spans = append(first.Spans, history.Span{From: at(25, 0), State: history.Up})
				for _, o := range []history.Outage{
					{From: at(20, time.Hour), To: at(20, 2*time.Hour), State: history.NotRunning},
					{From: at(10, time.Hour), To: at(10, time.Duration(2+n%5)*time.Hour), State: history.Down},
					{
						From: at(5, time.Hour), To: at(5, time.Hour+14*time.Second), State: history.Down, Incident: "gone", Fault: evidence.Service,
						Plan:   history.Plan{Rung: remedy.RestartService, At: at(5, time.Hour+2*time.Second), Stage: history.Sent},
						Closed: true, RepairedBy: incident.ByHypervigil,
					},
					{From: at(2, time.Hour), To: at(2, 2*time.Hour), State: history.Stopped},
				} {
					r := months[history.MonthOf(o.From)]
					r.Spans = append(r.Spans, history.Span{From: o.From, State: o.State}, history.Span{From: o.To, State: history.Up})
					if o.State != history.NotRunning {
						r.Outages = append(r.Outages, o)
					}
				}
				for m, r := range months {
					put(m.Key(s), r)
				}
			}
		}
	}
	var err error
	if b.book, err = history.Read(records); err != nil {
		b.t.Fatal(err)
	}
}

// TestTheLast30Days runs on 1 January 2000 at midnight, as each test in virtual time does.
func TestTheLast30Days(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(12 * time.Hour)
		b := newBrowser(t)
		b.state.Load().Config.Clusters[0].VirtualMachines[0].SQLServers = []*config.SQLServer{{Instance: "MSSQLSERVER"}}
		b.shows("/", 200, "Availability </span>unknown", `aria-label="30 days not recorded"`, "!100 %")
		b.useHistory()
		const strip = `aria-label="22 days up, 1 day down for seconds, 1 day down for longer, 1 day stopped on purpose or in maintenance, ` +
			`1 day partly not known, 4 days not recorded"`
		// Down for 1 h 14 s of 25.5 days, of which two hours do not count.
		b.shows("/", 200, strip, "3 Dec", "99.835 %", "below the target", "Last outage </span>27 Dec, 14 s", "!simulated",
			`<path class="d-down" d="M190 8h8"><title>22 Dec: down for 1 h</title>`)
		b.shows("/vms/hv-cl1/SQL01", 200, strip, "Down: 1 h", "Not known: 1 h", "Stopped on purpose: 1 h", "Recovered by Hypervigil after 14 s",
			`href="/vms/hv-cl1/SQL01/charts?around=1999-12-27T01:00:00Z">SQL01 crashed`, "SQL01 was stopped on purpose")
		b.book.SimulatedUntil = time.Now()
		for _, path := range []string{"/", "/vms/hv-cl1/SQL01", "/vms/hv-cl1/SQL01/charts", "/incidents/one"} {
			b.shows(path, 200, "are simulated")
		}
		b.book = nil
		for _, path := range []string{"/", "/vms/hv-cl1/SQL01"} {
			b.shows(path, 200, "The history cannot be read", "MSSQLSERVER", `!class="strip"`)
		}
	})
}

func TestAMapListsTheLeastAvailable(t *testing.T) {
	t.Parallel()
	b := newBrowser(t)
	cl := b.state.Load().Config.Clusters[0]
	for n := 1; n < 70; n++ {
		cl.VirtualMachines = append(cl.VirtualMachines, &config.VirtualMachine{
			Name: fmt.Sprintf("DB%02d", n), Policy: config.StandardPolicy, SQLServers: []*config.SQLServer{{Instance: "MSSQLSERVER"}},
		})
	}
	b.useHistory()
	b.shows("/", 200, "69 of 69 had an outage", ">DB04</a> <small>", ">DB24</a> <small>", "!>DB29</a> <small>", "!>DB03</a> <small>")
	for path, want := range map[string]int{"/": 5, "/?cluster=hv-cl1": 69, "/?q=DB1": 10} {
		if got := strings.Count(b.send("GET", path, nil).Body.String(), `class="strip"`); got != want {
			t.Errorf("GET %s has %d strips, want %d", path, got, want)
		}
	}
}

func TestChartsMarkOutagesAndActions(t *testing.T) {
	t.Parallel()
	b := newBrowser(t)
	b.usePrometheus(falling("MSSQLSERVER"))
	b.useHistory()
	s := b.state.Load()
	i, _ := s.Incidents.Get("one")
	i.Commands = []incident.CommandRecord{{Rung: remedy.RestartService, Command: remedy.Command{Cmdlet: "Start-Service"}, Issued: time.Now().Add(-time.Hour)}}
	s.Incidents = s.Incidents.With(i)
	b.shows("/vms/hv-cl1/SQL01/charts?range=30d", 200, "2 outages, 2 actions.", "UTC: SQL01 crashed</title>", "UTC: Start-Service</title>")
	b.shows("/vms/hv-cl1/SQL01/charts?range=24h", 200, "0 outages, 1 action.")
	b.shows("/nodes/hv-cl1/HV1/charts?range=7d", 200, "1 outage, 2 actions.")
	b.shows("/nodes/hv-cl1/HV2/charts?range=7d", 200, "!<title>")
	b.book = nil
	b.shows("/vms/hv-cl1/SQL01/charts?range=30d", 200, "Outages are not marked", "0 outages, 1 action.")
}
