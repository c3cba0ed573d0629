package receiver_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-kit/log"
	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"

	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/meter"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/ledger"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
	"github.com/hypervigil/hypervigil/receiver"
)

func TestMain(m *testing.M) {
	if len(os.Args) == 5 && os.Args[1] == jumpingCommand {
		serveJumping(os.Args[2], os.Args[3], os.Args[4])
	}
	goleak.VerifyTestMain(m, goleak.Cleanup(func(code int) {
		http.DefaultClient.CloseIdleConnections()
		os.Exit(code)
	}))
}

func methods(l *lab.Lab, vm string) []string {
	var list []string
	for _, c := range l.Counters().VMs[vm].Commands {
		list = append(list, c.Method)
	}
	return list
}

// heal resolves the alert once SQL Server works again, as Prometheus would.
func (c *chain) heal(vm string) {
	c.t.Helper()
	until(c.t, vm+" serves again", 30*time.Second, func() (bool, string) {
		for _, i := range c.lab.State().Instances {
			if i.VM == vm && i.Instance == "MSSQLSERVER" {
				return i.Up, "down"
			}
		}
		return false, "not there"
	})
	c.alerts.set(time.Time{}, nil)
}

// serviceAnswered returns when the final check of a command got its answer about the service, according to the recording.
func serviceAnswered(t *testing.T, web string, command incident.CommandRecord) time.Time {
	t.Helper()
	_, recording := get(t, web+"/api/v1/replay")
	var answered time.Time
	for text := range strings.Lines(recording) {
		var line struct{ Event json.RawMessage }
		if err := json.Unmarshal([]byte(text), &line); err != nil {
			t.Fatal(err)
		}
		event, _ := incident.UnmarshalEvent(line.Event) // a checkpoint has none
		read, _ := event.(incident.ReadDone)
		if read.Snapshot == nil {
			continue
		}
		service := read.Snapshot.Service
		inFinalCheck := !service.At.Before(command.Claimed) && service.At.Before(command.Issued)
		if inFinalCheck && service.Known() {
			answered = service.At.Add(service.Took)
		}
	}
	return answered
}

func TestADeadServiceIsHealedOnce(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := newChainOn(t, lab.Options{Delays: meter.Delays{Request: 5 * time.Millisecond}}, quickPolicy) // so that readings have an age
		s := c.serve()
		s.ready()
		in, err := c.lab.Inject(model.Request{Fault: model.ServiceCrash, VM: "SQL01"})
		if err != nil {
			t.Fatal(err)
		}
		at := time.Time(in.At).Add(time.Millisecond)
		c.alerts.set(at, serviceAlert("SQL01"))
		// Two Alertmanagers send the same notification, and one repeats it.
		for range 3 {
			if code := c.post(s.webhook, body("firing", at, serviceAlert("SQL01"))); code != http.StatusAccepted {
				t.Fatalf("webhook answered %d, want 202", code)
			}
		}
		c.heal("SQL01")
		i := s.phase(incident.Healed, 30*time.Second)
		if i.HealedBy != incident.ByHypervigil || len(i.Commands) == 0 {
			t.Fatalf("healed by %q with %+v, want hypervigil with a command", i.HealedBy, i.Commands)
		}
		start := i.Commands[0]
		age := start.Issued.Sub(serviceAnswered(t, s.web.URL, start))
		if age > 500*time.Millisecond || start.ReadAge <= age {
			t.Errorf("the answer about the service was %v old, want at most 500 ms, and less than the whole check's %v", age, start.ReadAge)
		}
		if diff := cmp.Diff([]string{"Win32_Service.StartService"}, methods(c.lab, "SQL01")); diff != "" {
			t.Errorf("commands received (-want +got):\n%s", diff)
		}
		_, metrics := get(t, s.web.URL+"/metrics")
		for _, want := range []string{
			`hypervigil_receiver_ready 1`, `hypervigil_commands_issued_total{method="Win32_Service.StartService",result="answered",rung="restart_service"} 1`,
			`hypervigil_incidents_closed_total{fault="service",healed_by="hypervigil",state="healed"} 1`,
			`hypervigil_incident_first_command_seconds_count 1`, `hypervigil_revalidation_window_seconds_count 1`,
		} {
			if !strings.Contains(metrics, want+"\n") {
				t.Errorf("/metrics lacks %s", want)
			}
		}
		replays(t, s.web.URL)
	})
}

// TestARestartForgetsNothing: what was accepted and decided before a restart is known afterwards, and not done again.
func TestARestartForgetsNothing(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	virtual.Test(t, func(t *testing.T) {
		c := newChain(t, quickPolicy)
		s := c.serve()
		s.ready()
		if _, err := c.lab.Inject(model.Request{Fault: model.ServiceStop, VM: "SQL02"}); err != nil {
			t.Fatal(err)
		}
		if _, m := get(t, s.web.URL+"/metrics"); !strings.Contains(m, "hypervigil_receiver_stale_names 0\n") {
			t.Error("the metrics lack the names that are answered from memory")
		}
		at := time.Now()
		c.alerts.set(at, serviceAlert("SQL02"))
		if code := c.post(s.webhook, body("firing", at, serviceAlert("SQL02"))); code != http.StatusAccepted {
			t.Fatalf("webhook answered %d, want 202", code)
		}
		before := s.phase(incident.Refused, 20*time.Second)
		s.stop()

		again := c.serve()
		again.ready()
		if code := c.post(again.webhook, body("firing", at, serviceAlert("SQL02"))); code != http.StatusAccepted {
			t.Fatalf("webhook answered %d, want 202", code)
		}
		after := again.phase(incident.Refused, 20*time.Second)
		replays(t, again.web.URL) // both runs
		if after.ID != before.ID {
			t.Errorf("incident %s after the restart, want %s again", after.ID, before.ID)
		}
		if got := methods(c.lab, "SQL02"); len(got) != 0 {
			t.Errorf("commands received = %v, want none: someone meant it", got)
		}
	})
}

func TestReload(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	virtual.Test(t, func(t *testing.T) {
		c := newChain(t, quickPolicy)
		s := c.serve()
		text, err := os.ReadFile(c.config)
		if err != nil {
			t.Fatal(err)
		}
		write := func(s string) {
			t.Helper()
			if err := os.WriteFile(c.config, []byte(s), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		tests := []struct{ name, text, want string }{
			{"an unknown field", strings.Replace(string(text), "receiver:\n", "receiver:\n  holdoff: 1s\n", 1), "holdoff"},
			{"a ledger elsewhere", strings.Replace(string(text), "ledger.db", "other.db", 1), "needs a restart"},
			{"another proof", strings.Replace(string(text), "webhook: {token_file:", "webhook: {token_env: HYPERVIGIL_NOWHERE, token_file:", 1), "token"},
		}
		for _, tt := range tests {
			write(tt.text)
			if err := s.receiver.Reload(); err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("%s: Reload = %v, want an error about %q", tt.name, err, tt.want)
			}
		}
		if _, m := get(t, s.web.URL+"/metrics"); !strings.Contains(m, "hypervigil_receiver_config_last_reload_successful 0\n") {
			t.Error("a refused reload does not show in the metrics")
		}
		if _, page := get(t, s.web.URL+"/"); !strings.Contains(page, "The old configuration stays in use") {
			t.Errorf("a refused reload does not show on the first page:\n%s", page)
		}
		write(strings.Replace(string(text), "mode: act", "mode: observe", 1))
		if err := s.receiver.Reload(); err != nil {
			t.Fatalf("Reload of a good file: %v", err)
		}
		s.ready()
		if _, m := get(t, s.web.URL+"/metrics"); !strings.Contains(m, "hypervigil_receiver_config_last_reload_successful 1\n") {
			t.Error("a reload does not show in the metrics")
		}
		at := time.Now()
		if _, err := c.lab.Inject(model.Request{Fault: model.ServiceCrash, VM: "SQL01"}); err != nil {
			t.Fatal(err)
		}
		c.alerts.set(at, serviceAlert("SQL01"))
		c.post(s.webhook, body("firing", at, serviceAlert("SQL01")))
		if i := s.phase(incident.Reported, 20*time.Second); len(i.Plan) == 0 {
			t.Errorf("observed without a plan: %s", i.Summary)
		}
		if got := methods(c.lab, "SQL01"); len(got) != 0 {
			t.Errorf("commands received = %v in mode observe", got)
		}
		write(string(text))
		if err := s.receiver.Reload(); err != nil {
			t.Fatalf("Reload of the first file: %v", err)
		}
		s.phase(incident.Verifying, 20*time.Second)
		if got := methods(c.lab, "SQL01"); len(got) == 0 {
			t.Error("no command received after the reload that lets it act")
		}
	})
}

// TestAReloadBringsTheHeartbeat: after the reload the outside service is called while Watchdog arrives, and nothing that the
// receiver shows contains its address.
func TestAReloadBringsTheHeartbeat(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := newChain(t, quickPolicy)
		beats := make(chan string, 10)
		service := virtual.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { beats <- r.Method + " " + r.URL.Path }))
		t.Cleanup(service.Close)
		s := c.serve()
		text, err := os.ReadFile(c.config)
		if err != nil {
			t.Fatal(err)
		}
		file := filepath.Join(filepath.Dir(c.config), "heartbeat.url")
		text = []byte(strings.Replace(string(text), "receiver:\n", "receiver:\n  heartbeat: {url_file: "+file+"}\n", 1))
		if err := errors.Join(os.WriteFile(file, []byte(service.URL+"/hunter2\n"), 0o600), os.WriteFile(c.config, text, 0o600)); err != nil {
			t.Fatal(err)
		}
		until(t, "the webhook answers", 10*time.Second, func() (bool, string) {
			code, text := get(t, s.webhook)
			return code == http.StatusMethodNotAllowed, text
		})
		if code := c.post(s.webhook, body("firing", time.Now(), map[string]string{"alertname": "Watchdog", "hypervigil": "watchdog"})); code != http.StatusAccepted {
			t.Fatalf("webhook answered %d, want 202", code)
		}
		if len(beats) > 0 {
			t.Errorf("%s before it was configured", <-beats)
		}
		if err := s.receiver.Reload(); err != nil {
			t.Fatal(err)
		}
		select {
		case got := <-beats:
			if got != "GET /hunter2" {
				t.Errorf("the service got %q, want a heartbeat", got)
			}
		case <-time.After(20 * time.Second):
			t.Fatal("no heartbeat 20 s after the reload")
		}
		until(t, "the metrics show the heartbeat", 10*time.Second, func() (bool, string) {
			_, m := get(t, s.web.URL+"/metrics")
			return !strings.Contains(m, "hypervigil_receiver_outside_heartbeat_timestamp_seconds 0\n"), "0"
		})
		for _, page := range []string{"/", "/metrics", "/api/v1/incidents", "/api/v1/replay"} {
			if _, text := get(t, s.web.URL+page); strings.Contains(text, "hunter2") {
				t.Errorf("%s shows the heartbeat's URL", page)
			}
		}
	})
}

// TestTokenIsReadAgain: a changed token file counts at once, and with an unreadable one every request is rejected.
func TestTokenIsReadAgain(t *testing.T) {
	t.Parallel()
	c := newChain(t, quickPolicy)
	s := c.serve()
	file := filepath.Join(filepath.Dir(c.config), "webhook.token")
	payload := body("resolved", time.Now(), serviceAlert("SQL01"))
	until(t, "the webhook answers", 10*time.Second, func() (bool, string) {
		code, text := get(t, s.webhook)
		return code == http.StatusMethodNotAllowed, text
	})
	if err := os.WriteFile(file, []byte("changed\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if code := c.post(s.webhook, payload); code != http.StatusUnauthorized {
		t.Errorf("the old token: %d, want 401", code)
	}
	c.token = "changed"
	if code := c.post(s.webhook, payload); code != http.StatusAccepted {
		t.Errorf("the new token: %d, want 202", code)
	}
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	if code := c.post(s.webhook, payload); code != http.StatusUnauthorized {
		t.Errorf("no token file: %d, want 401", code)
	}
}

func TestCheckSaysWhatIsWrong(t *testing.T) {
	t.Parallel()
	c := newChain(t, quickPolicy)
	if _, err := receiver.Check(c.config); err != nil {
		t.Fatalf("Check of the lab's own file: %v", err)
	}
	secret := filepath.Join(filepath.Dir(c.config), "guest-operator.pass")
	if err := os.Remove(secret); err != nil {
		t.Fatal(err)
	}
	_, err := receiver.Check(c.config)
	for _, want := range []string{c.config, "guest-operator", secret} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Check without a password's file = %v, want an error that names %s", err, want)
		}
	}
	// The start continues, because the receiver can still help the other clusters.
	var logged bytes.Buffer
	r, err := receiver.New(receiver.Options{
		ConfigFile: c.config, Logger: log.NewSyncLogger(log.NewLogfmtLogger(&logged)), Registry: prometheus.NewRegistry(),
	})
	if err != nil {
		t.Fatalf("New without a password's file: %v", err)
	}
	if err := r.Reload(); err == nil || !strings.Contains(err.Error(), secret) {
		t.Errorf("Reload without a password's file = %v, want an error that names %s", err, secret)
	}
	if err := r.Close(); err != nil {
		t.Error(err)
	}
	if !strings.Contains(logged.String(), "open "+secret+": no such file") {
		t.Errorf("the log does not name %s:\n%s", secret, logged.String())
	}
}

// TestRunReportsThatItWasFencedOff: a receiver ends if a newer one has written to its ledger, and says which one has to be
// stopped.
func TestRunReportsThatItWasFencedOff(t *testing.T) {
	t.Parallel()
	c := newChain(t, quickPolicy)
	path := filepath.Join(filepath.Dir(c.config), "ledger.db")
	store, err := ledger.OpenBolt(path, ledger.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(store.Commit(t.Context(), 1<<40, nil), store.Close()); err != nil {
		t.Fatal(err)
	}
	r, err := receiver.New(receiver.Options{ConfigFile: c.config, Logger: log.NewNopLogger(), Registry: prometheus.NewRegistry()})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	err = r.Run(ctx)
	if !errors.Is(err, ledger.ErrFenced) || !strings.Contains(err.Error(), path) || !strings.Contains(err.Error(), "stop that one") {
		t.Errorf("Run() = %v, want %v with the ledger's path and what to do", err, ledger.ErrFenced)
	}
	if err := r.Close(); err != nil {
		t.Errorf("Close() = %v", err)
	}
}

// TestTwoReceiversCannotShareALedger: the second one names the first.
func TestTwoReceiversCannotShareALedger(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := newChain(t, quickPolicy)
		c.serve()
		_, err := receiver.New(receiver.Options{ConfigFile: c.config, Logger: log.NewNopLogger(), Registry: prometheus.NewRegistry()})
		if err == nil || !strings.Contains(err.Error(), "ledger.db") {
			t.Errorf("a second receiver = %v, want an error that names the ledger", err)
		}
	})
}
