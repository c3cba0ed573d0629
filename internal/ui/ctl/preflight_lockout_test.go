package ctl_test

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hypervigil/hypervigil/exporter"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
	"github.com/hypervigil/hypervigil/internal/ui/ctl"
	receiving "github.com/hypervigil/hypervigil/receiver"
)

// TestAWrongDomainPasswordLocksNoAccount: many domains lock an account after five wrong passwords. Exporter, receiver and preflight, started
// together with a wrong one, send it four times at most.
func TestAWrongDomainPasswordLocksNoAccount(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	virtual.Test(t, func(t *testing.T) { sendWrongPassword(t, 0) })
}

// TestASlowDomainLocksNoAccount is the same with a domain controller that needs three seconds to reject a password. Some programs may end
// before the answer.
func TestASlowDomainLocksNoAccount(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	virtual.Test(t, func(t *testing.T) { sendWrongPassword(t, 3*time.Second) })
}

// sendWrongPassword runs the three programs with a wrong password, which the domain rejects after the delay.
func sendWrongPassword(t *testing.T, delay time.Duration) {
	t.Helper()
	ostest.CacheDir(t)
	if runtime.GOOS != "linux" {
		t.Skip("the lab's dead machines need Linux")
	}
	l, err := lab.Start(lab.Options{Dir: t.TempDir(), Logger: log.NewNopLogger(), Memory: virtual.Network(), Scheme: config.NTLM})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	defer time.Sleep(delay + time.Second) // the clock would stand still while Close waits for a rejection
	var tries atomic.Int64
	l.Alter(lab.Alteration{Rejected: func(string, string) {
		tries.Add(1)
		time.Sleep(delay)
	}})
	dir := t.TempDir()
	path, err := l.Config(lab.ConfigOptions{Dir: dir, HoldOff: time.Second, Sample: time.Second})
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "winrm-reader.pass"), []byte("wrong\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	all := func() bool { return tries.Load() >= 3 }
	if found := together(t, path, all); !strings.Contains(found, `WinRM rejects the account CORP\hv-reader or its password.`) {
		t.Errorf("preflight printed %s, want the wrong password", found)
	}
	if n := tries.Load(); n < 3 || n > 4 {
		t.Errorf("three programs sent the wrong password %d times, want 3 or 4", n)
	}
}

// together runs exporter, receiver and preflight at the same time, until preflight has ended and all have logged in, and returns what preflight
// printed.
func together(t *testing.T, path string, all func() bool) string {
	t.Helper()
	e, err := exporter.New(exporter.Options{ConfigFile: path, Logger: log.NewNopLogger(), Registry: prometheus.NewRegistry()})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = e.Close(context.Background()) }()
	r, err := receiving.New(receiving.Options{ConfigFile: path, Logger: log.NewNopLogger(), Registry: prometheus.NewRegistry()})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	var programs sync.WaitGroup
	programs.Go(func() {
		if err := r.Run(ctx); err != nil {
			t.Error(err)
		}
	})
	for _, module := range []string{"hyperv", "wsfc", "guest"} {
		programs.Go(func() { scrape(ctx, e.Handler(), module) })
	}
	var out, errs bytes.Buffer
	ctl.Run(ctx, []string{"preflight", "--config", path}, &out, &errs)
	for end := time.Now().Add(30 * time.Second); !all() && time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
	}
	stop()
	programs.Wait()
	if err := r.Close(); err != nil {
		t.Error(err)
	}
	return out.String() + errs.String()
}

// scrape probes all targets of a module every second, as Prometheus does.
func scrape(ctx context.Context, h http.Handler, module string) {
	get := func(path string, query url.Values) *httptest.ResponseRecorder {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodGet, path+"?"+query.Encode(), nil))
		return w
	}
	var targets []struct {
		Labels map[string]string `json:"labels"`
	}
	_ = json.Unmarshal(get("/sd", url.Values{"module": {module}}).Body.Bytes(), &targets)
	for ctx.Err() == nil {
		var all sync.WaitGroup
		for _, target := range targets {
			all.Go(func() { get("/probe", url.Values{"module": {module}, "target": {target.Labels["__param_target"]}}) })
		}
		all.Wait()
		select {
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
	}
}
