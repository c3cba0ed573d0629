package receiver_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/test/support/servetest"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
	"github.com/hypervigil/hypervigil/receiver"
)

// quickPolicy has limits that only the lab may have.
const quickPolicy = "      limits: {hold: 2s, settle: 1s, cool_down: 1s}\n"

// alerts simulates Alertmanager's API: it returns the alerts that the test activates, for any filter.
type alerts struct {
	mu   sync.Mutex
	list []map[string]any
}

// ServeHTTP answers GET /api/v2/alerts (prometheus/alertmanager, api/v2/openapi.yaml).
func (a *alerts) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path != "/api/v2/alerts" {
		http.NotFound(w, r)
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	w.Header().Set("Content-Type", "application/json")
	list := a.list
	if list == nil {
		list = []map[string]any{}
	}
	_ = json.NewEncoder(w).Encode(list)
}

// set makes the alert of one instance active since at; if at is zero, there is no alert.
func (a *alerts) set(at time.Time, labels map[string]string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.list = nil
	if at.IsZero() {
		return
	}
	stamp := at.UTC().Format(time.RFC3339Nano)
	a.list = []map[string]any{{
		"labels": labels, "annotations": map[string]string{}, "fingerprint": "f1", "startsAt": stamp, "updatedAt": stamp,
		"endsAt": at.Add(time.Hour).UTC().Format(time.RFC3339Nano), "generatorURL": "http://127.0.0.1/",
		"receivers": []map[string]string{{"name": "hypervigil"}},
		"status":    map[string]any{"state": "active", "silencedBy": []string{}, "inhibitedBy": []string{}, "mutedBy": []string{}},
	}}
}

// labels of the alert for a stopped service.
func serviceAlert(vm string) map[string]string {
	return map[string]string{
		"alertname": "SQLServerDown", "cluster": "hv-lab", "vm": vm, "sql_instance": "MSSQLSERVER", "fault": "service",
		"severity": "critical", "hypervigil": "act",
	}
}

// body is a notification of one alert as Alertmanager 0.31 posts it (internal/alerting/webhook/testdata).
func body(status string, at time.Time, labels map[string]string) []byte {
	b, err := json.Marshal(map[string]any{
		"version": "4", "groupKey": `{}:{cluster="hv-lab", vm="` + labels["vm"] + `"}`, "truncatedAlerts": 0, "status": status,
		"receiver": "hypervigil", "groupLabels": map[string]string{}, "commonLabels": labels, "commonAnnotations": map[string]string{},
		"externalURL": "http://127.0.0.1/", "alerts": []map[string]any{{
			"status": status, "labels": labels, "annotations": map[string]string{}, "startsAt": at.UTC(), "endsAt": time.Time{},
			"generatorURL": "http://127.0.0.1/", "fingerprint": "f1",
		}},
	})
	if err != nil {
		panic(err) // maps of strings
	}
	return b
}

// chain is a lab with a configuration and an Alertmanager for a receiver.
type chain struct {
	t      *testing.T
	lab    *lab.Lab
	alerts *alerts
	config string // path of hypervigil.yml
	token  string
}

func newChain(t *testing.T, policy string) *chain {
	t.Helper()
	return newChainOn(t, lab.Options{}, policy)
}

// newChainOn is newChain for a lab with these options.
func newChainOn(t *testing.T, o lab.Options, policy string) *chain {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("the lab's dead machines need Linux")
	}
	o.Dir, o.Logger, o.Memory = t.TempDir(), log.NewNopLogger(), virtual.Network()
	l, err := lab.Start(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := l.Close(); err != nil {
			t.Error(err)
		}
	})
	a := &alerts{}
	path, err := l.Config(lab.ConfigOptions{Alertmanagers: []string{virtual.Serve(t, a)}, HoldOff: time.Second, Policy: policy})
	if err != nil {
		t.Fatal(err)
	}
	token, err := os.ReadFile(filepath.Join(filepath.Dir(path), "webhook.token"))
	if err != nil {
		t.Fatal(err)
	}
	return &chain{t: t, lab: l, alerts: a, config: path, token: strings.TrimSpace(string(token))}
}

// served is a receiver that runs in the test's process.
type served struct {
	chain    *chain
	receiver *receiver.Receiver
	web      *httptest.Server
	webhook  string
	stop     func()
}

// serve starts a receiver. It is stopped at the end of the test, or by stop.
func (c *chain) serve() *served {
	c.t.Helper()
	r, err := receiver.New(receiver.Options{ConfigFile: c.config, Logger: log.NewNopLogger(), Registry: prometheus.NewRegistry()})
	if err != nil {
		c.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var work sync.WaitGroup
	run := func(part func() error) {
		work.Go(func() {
			if err := part(); err != nil {
				c.t.Errorf("receiver: %v", err)
			}
		})
	}
	run(func() error { return r.Run(ctx) })
	s := &served{chain: c, receiver: r, web: virtual.NewServer(r.Web())}
	if virtual.Network() == nil {
		address := servetest.Free(c.t, 1)[0]
		s.webhook = "http://" + address + "/webhook"
		run(func() error { return r.ServeWebhook(ctx, address) })
	} else {
		intake := virtual.NewServer(r.Intake())
		s.webhook = intake.URL + "/webhook"
		work.Go(func() {
			<-ctx.Done()
			intake.Close()
		})
	}
	s.stop = sync.OnceFunc(func() {
		cancel()
		work.Wait()
		s.web.Close()
		if err := r.Close(); err != nil {
			c.t.Errorf("close: %v", err)
		}
	})
	c.t.Cleanup(s.stop)
	return s
}

// until repeats a check until it succeeds, or fails the test with the last result. Only the time between the checks counts, which a busy
// machine makes longer.
func until(t *testing.T, what string, atMost time.Duration, ok func() (bool, string)) {
	t.Helper()
	step := 50 * time.Millisecond
	if virtual.Network() != nil {
		step = 250 * time.Millisecond // waiting is free there, and checking is not
	}
	for waited := time.Duration(0); ; waited += step {
		done, seen := ok()
		if done {
			return
		}
		if waited > atMost {
			t.Fatalf("%s: not within %s; last seen: %s", what, atMost, seen)
		}
		time.Sleep(step)
	}
}

// get requests a page.
func get(t *testing.T, url string) (int, string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		return 0, err.Error()
	}
	return resp.StatusCode, string(b)
}

// ready waits until the receiver could act.
func (s *served) ready() {
	s.chain.t.Helper()
	ready(s.chain.t, s.web.URL)
}

// ready waits until the receiver with this web address could act.
func ready(t *testing.T, web string) {
	t.Helper()
	until(t, "ready", 30*time.Second, func() (bool, string) {
		code, text := get(t, web+"/-/ready")
		return code == http.StatusOK, text
	})
}

// post posts a notification and returns the status of the answer.
func (c *chain) post(url string, payload []byte) int {
	c.t.Helper()
	r, err := http.NewRequestWithContext(c.t.Context(), http.MethodPost, url, bytes.NewReader(payload))
	if err != nil {
		c.t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+c.token)
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		c.t.Fatal(err)
	}
	defer resp.Body.Close()
	return resp.StatusCode
}

// incidents lists what the receiver's API returns.
func incidents(t *testing.T, web string) []incident.Incident {
	t.Helper()
	var all struct{ Incidents []incident.Incident }
	code, text := get(t, web+"/api/v1/incidents")
	if err := json.Unmarshal([]byte(text), &all); err != nil || code != http.StatusOK {
		t.Fatalf("incidents: %d %s", code, text)
	}
	return all.Incidents
}

// phase waits until the only incident has reached a phase, and returns it.
func (s *served) phase(want incident.Phase, atMost time.Duration) incident.Incident {
	s.chain.t.Helper()
	return phase(s.chain.t, s.web.URL, want, atMost)
}

// phase does so for the receiver with this web address.
func phase(t *testing.T, web string, want incident.Phase, atMost time.Duration) incident.Incident {
	t.Helper()
	var found incident.Incident
	until(t, "incident "+string(want), atMost, func() (bool, string) {
		all := incidents(t, web)
		if len(all) != 1 {
			return false, fmt.Sprintf("%d incidents", len(all))
		}
		found = all[0]
		return found.Phase == want, string(found.Phase) + ": " + found.Summary
	})
	return found
}

// received lists the commands that all VMs received, in order.
func received(l *lab.Lab) []string {
	var list []model.Count
	for _, counts := range l.Counters().VMs {
		list = append(list, counts.Commands...)
	}
	slices.SortStableFunc(list, func(a, b model.Count) int { return a.At.Compare(b.At) })
	texts := []string{}
	for _, c := range list {
		text := c.Method
		if strings.HasPrefix(c.Method, "Win32_Service.") {
			text += " " + c.Detail // the service, or the PID of a process
		}
		texts = append(texts, text)
	}
	return texts
}

// sampleFaster makes the receiver sample the cluster each second, because it needs three samples to be ready.
func sampleFaster(t *testing.T, path string) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	quick := strings.Replace(string(text), "\nreceiver:\n", "\nreceiver:\n  sample_interval: 1s\n", 1)
	if quick == string(text) {
		t.Fatalf("no section receiver in\n%s", text)
	}
	if err := os.WriteFile(path, []byte(quick), 0o600); err != nil {
		t.Fatal(err)
	}
}
