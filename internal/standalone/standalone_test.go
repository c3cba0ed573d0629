package standalone

import (
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
	"github.com/hypervigil/hypervigil/internal/test/support/quiet"
	bubble "github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// The lab and the whole chain run in this process: probes, rules, routes, the receiver, and a mail. Both faults begin at once, because G8
// confirms that of the network for 30 s.
func TestHealsACrashAndFailsAVMOver(t *testing.T) {
	ostest.NeedDeadPorts(t)
	bubble.Test(t, func(t *testing.T) {
		email, mails := mailServer(t)
		l, file := newLab(t, "notify: {news: {"+email+"}}\n")
		p := start(t, file)
		p.ready(t)

		must(l.Inject(model.Request{Fault: model.LANBoard, Node: "HV1"}))
		must(l.Inject(model.Request{Fault: model.ServiceCrash, VM: "SQL02"}))
		until(t, "SQL02 restarted", func() bool { return p.shows("/api/v1/incidents", "Recovered by Hypervigil: restart_service") })
		until(t, "SQL01 moved", func() bool { return p.shows("/api/v1/incidents", "Recovered by Hypervigil: live_migrate") })
		state := l.State()
		for _, g := range state.Groups {
			if g.VM == "SQL01" && g.Owner == "HV1" || g.VM == "SQL02" && g.Owner != "HV2" {
				t.Errorf("%s runs on %s; want SQL01 moved, and SQL02 not", g.VM, g.Owner)
			}
		}
		if slices.ContainsFunc(state.Instances, func(i lab.InstanceState) bool { return !i.Up }) {
			t.Errorf("a SQL Server is down: %v", state.Instances)
		}
		until(t, "a mail about SQL02", func() bool { return len(mails.with("SQL02")) > 0 })
		if !p.shows("/prometheus/api/v1/query?query=min(min_over_time(mssql_up[15m]))", `"0"`) {
			t.Error("the crash is not in the history")
		}
	})
}

// The history cannot be written, the other files are damaged, and queries take all that they may.
func TestHealsWithBrokenDataAndHeavyQueries(t *testing.T) {
	quiet.Need(t) // its queries take every core
	hook, pages := hookServer(t)
	l, file := newLab(t, "history: {path: ada.token/history}\nnotify: {people: {webhook_configs: [{url: "+hook+"}]}}\n")
	data := filepath.Join(filepath.Dir(file), "data")
	check(t, os.MkdirAll(data, 0o700))
	for _, name := range []string{alertsFile, silencesFile} {
		check(t, os.WriteFile(filepath.Join(data, name), []byte("this is not what the program has written"), 0o600))
	}
	p := start(t, file)
	p.ready(t)

	// Each term has almost a million samples, and all are needed at once. The estimate lets that pass, so the engine has to stop it.
	const heavy = "count_over_time(vector(time() + (time() + (time() + (time() + (time() + time())))))[11d:1s])"
	var queries sync.WaitGroup
	for range 4 {
		queries.Go(func() {
			_, body := p.request("GET", "/prometheus/api/v1/query?query="+url.QueryEscape(heavy), "")
			if !strings.Contains(body, "too many samples") && !strings.Contains(body, `"timeout"`) {
				t.Errorf("a query without limits: %s", body)
			}
		})
	}
	defer queries.Wait()
	must(l.Inject(model.Request{Fault: model.ServiceCrash, VM: "SQL02"}))
	until(t, "SQL02 restarted", func() bool { return p.shows("/api/v1/incidents", "Recovered by Hypervigil: restart_service") })
	until(t, "a page about the damage", func() bool { return len(pages.with("HypervigilDataDamaged", "its silences", "its alerts")) > 0 })
	until(t, "an alert about the history", func() bool { return p.shows("/prometheus/api/v1/alerts", "cannot write its history") })
}

func TestADamagedLedgerStopsNoAlert(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for some seconds")
	}
	bubble.Test(t, func(t *testing.T) {
		_, file := newLab(t, "")
		data := filepath.Join(filepath.Dir(file), "data")
		check(t, os.MkdirAll(data, 0o700))
		check(t, os.WriteFile(filepath.Join(data, "ledger.db"), []byte(strings.Repeat("no ledger ", 5000)), 0o600))
		p := start(t, file)
		if !p.shows("/", "nothing is recovered") {
			t.Error("the console does not say that the receiver is missing")
		}
		until(t, "the alert", func() bool { return p.shows("/prometheus/api/v1/alerts", "HypervigilReceiverDown") })
	})
}
