package console_test

import (
	"encoding/json"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/ledger"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
	"github.com/hypervigil/hypervigil/internal/reporting/history"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

func TestChartsBeginWithWhatThereIs(t *testing.T) {
	t.Parallel()
	b := newBrowser(t)
	b.usePrometheus(falling("x"))
	b.book = &history.Book{Head: history.Head{Since: time.Now().Add(-5 * time.Minute)}}
	const vm = "/vms/hv-cl1/SQL01/charts"
	for _, path := range []string{vm, "/nodes/hv-cl1/HV1/charts", vm + "?around=" + time.Now().UTC().Format(time.RFC3339)} {
		b.shows(path, 200, "Since monitoring began", "A point covers 2 s", "!No data for")
	}
	b.shows(vm+"?range=24h", 200, "Last 24 h")
	b.shows(vm+"?range=1h", 200, "A point covers 15 s")
	b.useHistory()
	b.shows(vm, 200, "Last 24 h")
}

func TestABootBlamesNoAccount(t *testing.T) {
	t.Parallel()
	b := newBrowser(t)
	b.signIn()
	b.process.Rejected = []overview.RejectedAccount{
		{Credential: "sql", By: []string{"sql01:1433"}, NextTry: time.Now().Add(time.Minute), Starting: true},
	}
	b.shows("/", 200, "waits before it logs in to sql01:1433", "!ejected", "!repaired", "!/retry")
}

func TestNoPlanIsShownForAMachineWithoutPower(t *testing.T) {
	t.Parallel()
	b := newBrowser(t)
	b.signIn()
	b.shows("/incidents/one", 200, "Plan to approve")
	b.change(func(_ *incident.State, i *incident.Incident) {
		i.Ladder = []remedy.Rung{remedy.RestartService}
		i.Rung = 0
		i.Plan = []string{"Stop-Process -Id 4711"}
		silence := evidence.Reading[evidence.Login]{At: time.Now(), Value: evidence.Login{Reason: dial.TCPTimeout}}
		i.Snapshots = []*evidence.Snapshot{{Login: silence}}
	})
	for _, path := range []string{"/", "/incidents/one", "/vms/hv-cl1/SQL01"} {
		b.shows(path, 200, "the proposed plan cannot run", "!Plan to approve", "!Review plan", "!needs your approval", "!Stop-Process")
	}
	for pid, want := range map[uint32]string{4711: "Plan to approve", 812: "!Plan to approve"} { // it answers again, or has booted
		b.change(func(_ *incident.State, i *incident.Incident) {
			i.Offer.Commands[0].PID = 4711
			i.Snapshots[0].Service.At = time.Now()
			i.Snapshots[0].Service.Value.ProcessID = pid
		})
		b.shows("/incidents/one", 200, want)
	}
}

func TestTheHistoryListsAnAgentOnlyForItsOwnOutages(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		began := time.Now().Add(time.Hour)
		time.Sleep(5 * time.Hour)
		b := newBrowser(t)
		vm := b.state.Load().Config.Clusters[0].VirtualMachines[0]
		vm.SQLServers = []*config.SQLServer{{Instance: "MSSQLSERVER"}}
		vm.Services = []*config.Service{{Name: "SQLSERVERAGENT"}}
		subjects := history.SubjectsOf("hv-cl1", vm)
		m := history.MonthOf(began)
		down := func(s history.Subject, d time.Duration) ledger.Op {
			value, err := json.Marshal(history.Record{
				Spans:   []history.Span{{From: began, State: history.Down}, {From: began.Add(d), State: history.Up}},
				Outages: []history.Outage{{From: began, To: began.Add(d), State: history.Down}},
			})
			if err != nil {
				t.Fatal(err)
			}
			return ledger.Op{Key: m.Key(s), Value: value}
		}
		for lasted, want := range map[time.Duration]string{70 * time.Second: "!<b>SQLSERVERAGENT", time.Hour: "<b>SQLSERVERAGENT"} {
			book, err := history.Read([]ledger.Op{down(subjects[0], time.Minute), down(subjects[1], lasted)})
			if err != nil {
				t.Fatal(err)
			}
			book.Until = time.Now()
			b.book = book
			b.shows("/vms/hv-cl1/SQL01", 200, "<b>MSSQLSERVER", want)
		}
	})
}
