package standalone

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/go-kit/log"

	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/freeport"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/stack"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
	"github.com/hypervigil/hypervigil/internal/test/support/quiet"
)

// starve lets a process run only for a moment every four seconds, until end is called.
func starve(p *stack.Process) (end func()) {
	quit := make(chan struct{})
	var work sync.WaitGroup
	work.Go(func() {
		for {
			_ = syscall.Kill(p.PID(), syscall.SIGSTOP)
			time.Sleep(4 * time.Second)
			_ = syscall.Kill(p.PID(), syscall.SIGCONT)
			select {
			case <-quit:
				return
			case <-time.After(300 * time.Millisecond):
			}
		}
	})
	return sync.OnceFunc(func() {
		close(quit)
		work.Wait()
	})
}

func TestAStarvedProgramBlamesNobody(t *testing.T) {
	quiet.Need(t)
	dir := t.TempDir()
	spec := model.Default(model.Quick())
	spec.VMs = spec.VMs[:2]
	l := must(lab.Start(lab.Options{Spec: spec.Serving("SQL01", "W3SVC"), Dir: dir, Logger: log.NewNopLogger()}))
	t.Cleanup(func() { l.Close() })
	file := must(l.Config(lab.ConfigOptions{Standalone: true, HoldOff: time.Second, Sample: time.Second, LedgerPath: "data/ledger.db"}))
	address := must(freeport.Addresses(1))[0]
	process := must(stack.StartProcess(filepath.Dir(file), "starved", must(os.Executable()), nil, "serve", file, address))
	t.Cleanup(func() {
		process.Kill()
		if t.Failed() {
			t.Log(string(must(os.ReadFile(process.Log))))
		}
	})
	p := &running{url: "http://" + address}
	check(t, process.WaitReady(t.Context(), t.Output(), p.url+"/-/ready"))
	p.ready(t)
	// On a busy machine, the lab itself may answer its first logins too late.
	until(t, "calm", func() bool { return p.blamed(time.Now().Add(-3*time.Second), time.Now()) == "" })

	began := time.Now()
	end := starve(process)
	defer end()
	time.Sleep(20 * time.Second)
	var asking sync.WaitGroup // at the same time, because each answer takes seconds
	for _, path := range []string{"/-/ready", "/", "/vms/hv-lab/SQL01"} {
		asking.Go(func() {
			if code, body := p.request("GET", path, ""); !strings.Contains(body, "Hypervigil is overloaded") {
				t.Errorf("GET %s = %d, and does not say that Hypervigil is overloaded: %.300s", path, code, body)
			}
		})
	}
	var o overview.Overview
	_, body := p.request("GET", "/api/v1/overview", "")
	asking.Wait()
	check(t, json.Unmarshal([]byte(body), &o))
	if o.Headline.Title != "Hypervigil is overloaded" || o.Hypervigil.State != overview.NotReady {
		t.Errorf("headline %q, and Hypervigil is %s; want it overloaded and not ready", o.Headline.Title, o.Hypervigil.State)
	}
	down := o.SQLServers.States[overview.Down] + o.Services.States[overview.Down]
	if down > 0 || o.Clusters[0].State == overview.Down {
		t.Errorf("the overview blames the servers: %s", body)
	}
	ended := time.Now()
	end()

	until(t, "ready again", func() bool { code, _ := p.request("GET", "/-/ready", ""); return code == http.StatusOK })
	if blamed := p.blamed(began, ended); blamed != "" {
		t.Errorf("the starved program has blamed a healthy server: %s", blamed)
	}
}

// blamed returns the recovery alerts, the time-outs of logins and the failed checks of a time; empty if there were none.
func (r *running) blamed(from, to time.Time) string {
	query := fmt.Sprintf(`count_over_time(ALERTS{hypervigil="act"}[%[1]dms])
		or max_over_time(probe_failure_reason{collector="availability", reason=~".*timeout"}[%[1]dms]) == 1
		or min_over_time(hyperv_guest_windows_service_check_state{state="ok"}[%[1]dms]) == 0`, to.Sub(from).Milliseconds())
	_, answer := r.request("GET", "/prometheus/api/v1/query?"+url.Values{"query": {query}, "time": {to.Format(time.RFC3339Nano)}}.Encode(), "")
	if strings.Contains(answer, `"result":[]`) {
		return ""
	}
	return answer
}
