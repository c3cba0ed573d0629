package standalone

import (
	"context"
	"encoding/json"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"
	client "github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/hypervigil/hypervigil/internal/lab/freeport"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/neighbours"
	"github.com/hypervigil/hypervigil/internal/lab/stack"
	"github.com/hypervigil/hypervigil/internal/test/support/offline"
	"github.com/hypervigil/hypervigil/internal/test/support/wallclock"
	"github.com/hypervigil/hypervigil/rules"
)

// TestMain is the program itself if a test starts it so, because only a process can be killed.
func TestMain(m *testing.M) {
	offline.Resolve(nil)
	if len(os.Args) != 4 || os.Args[1] != "serve" {
		os.Exit(m.Run())
	}
	wallclock.Follow()
	o := Options{Speed: rules.Fast, Slog: slog.Default()}
	o.ConfigFile, o.URL = os.Args[2], "http://"+os.Args[3]
	o.Logger = level.NewFilter(log.NewLogfmtLogger(log.NewSyncWriter(os.Stderr)), level.AllowInfo())
	p := must(New(o))
	go func() { panic(http.ListenAndServe(os.Args[3], p.Web())) }()
	panic(p.Run(context.Background()))
}

func TestAKillRepeatsNothingAndLosesNothing(t *testing.T) {
	slow(t)
	hook, pages := hookServer(t)
	throttling := neighbours.StartWeb(must(net.Listen("tcp", "127.0.0.1:0")))
	defer throttling.Close()
	throttling.Set(neighbours.Throttles)
	l, file := newLab(t, "notify: {people: {webhook_configs: [{url: "+hook+"}, {url: "+throttling.URL+"}]}}\n")
	before, after, _ := strings.Cut(string(must(os.ReadFile(file))), "- name: SQL02\n")
	check(t, os.WriteFile(file, []byte(before+"- name: SQL02\n"+strings.Replace(after, "policy: standard", "policy: observed", 1)), 0o600))
	dir, address := filepath.Dir(file), must(freeport.Addresses(1))[0]
	p := &running{url: "http://" + address}
	launch := func(name string) *stack.Process {
		process := must(stack.StartProcess(dir, name, must(os.Executable()), nil, "serve", file, address))
		t.Cleanup(func() {
			process.Kill()
			if t.Failed() {
				t.Log(string(must(os.ReadFile(process.Log))))
			}
		})
		check(t, process.WaitReady(t.Context(), t.Output(), p.url+"/-/ready"))
		return process
	}
	first := launch("first")
	p.ready(t)

	// SQL02 is only observed, so its crash pages.
	must(l.Inject(model.Request{Fault: model.ServiceCrash, VM: "SQL02"}))
	paged := func() []string { return pages.with(`"alertname":"SQLServerUnreachable"`, `"vm":"SQL02"`) }
	until(t, "the page, and its entry on disk", func() bool {
		var saved savedAlerts
		content, _ := os.ReadFile(filepath.Join(dir, "data", alertsFile))
		return len(paged()) > 0 && json.Unmarshal(content, &saved) == nil && strings.Contains(string(saved.Notifications), "SQLServerUnreachable")
	})

	// The kill comes right after a silence was confirmed, and a command has arrived.
	must(l.Inject(model.Request{Fault: model.ServiceCrash, VM: "SQL01"}))
	commands := func() int { return len(l.Counters().VMs["SQL01"].Commands) }
	for end := time.Now().Add(3 * time.Minute); commands() == 0 && time.Now().Before(end); {
		time.Sleep(time.Millisecond)
	}
	if code, body := p.request("POST", "/api/v1/silences", `{"cluster":"hv-lab","alert":"SQLServerBackupTooOld","reason":"new disks"}`); code != http.StatusCreated {
		t.Fatalf("silence: %d %s", code, body)
	}
	first.Kill()

	throttling.Set(neighbours.Works)
	launch("second")
	until(t, "the page that waited", func() bool {
		return slices.ContainsFunc(throttling.Accepted(), func(r neighbours.Request) bool {
			return strings.Contains(r.Body, `"alertname":"SQLServerUnreachable"`) && strings.Contains(r.Body, `"vm":"SQL02"`)
		})
	})
	until(t, "the notice of the crash", func() bool { return len(pages.with("HypervigilRestarted")) > 0 })
	until(t, "SQL01 healed", func() bool { return p.shows("/api/v1/incidents", "Recovered by Hypervigil") })
	if n := commands(); n != 1 {
		t.Errorf("SQL01 got %d commands, want one", n)
	}
	if all := paged(); len(all) != 1 {
		t.Errorf("%d pages about SQL02, want one: %s", len(all), all)
	}
	if !p.shows("/api/v1/silences", "new disks") || !p.shows("/api/v1/audit", "new disks") {
		t.Error("the silence or its audit entry is lost")
	}
}

func TestOnlyAFailureCountsAsACrash(t *testing.T) {
	t.Parallel()
	p := &Program{dir: t.TempDir(), options: Options{Slog: slog.New(slog.DiscardHandler)}}
	crashed := func(result error) bool {
		p.metrics = newMetrics(client.NewRegistry(), nil, nil)
		p.markRunning()(result)
		return testutil.ToFloat64(p.metrics.crashed) > 0
	}
	if crashed(nil) || crashed(os.ErrClosed) {
		t.Error("the first start, or one after a stop, reports a crash")
	}
	if !crashed(nil) || !strings.Contains(string(must(os.ReadFile(filepath.Join(p.dir, crashFile)))), os.ErrClosed.Error()) {
		t.Error("the start after a failure reports no crash, or not its cause")
	}
}

func TestCrashesAreCountedForAnHour(t *testing.T) {
	t.Parallel()
	p := &Program{dir: t.TempDir(), options: Options{Slog: slog.New(slog.DiscardHandler)}}
	var got []int
	for _, minute := range []time.Duration{0, 1, 40, 70, -600} {
		got = append(got, p.countCrash(time.Now().Add(minute*time.Minute)))
	}
	if want := []int{1, 2, 3, 2, 1}; !slices.Equal(got, want) {
		t.Errorf("crashes: %v, want %v", got, want)
	}
}
