package receiver

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	stdlog "log"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-kit/log"
	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/prometheus/client_golang/prometheus/testutil/promlint"
	"github.com/prometheus/common/expfmt"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/wire"
	"github.com/hypervigil/hypervigil/internal/ledger"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
	"github.com/hypervigil/hypervigil/internal/test/support/servetest"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// outside simulates an outside service on loopback. It records what it receives, and answers with status.
type outside struct {
	*httptest.Server
	status atomic.Int32

	mu    sync.Mutex
	calls []string
}

// serveOutside starts one, outside of any synctest bubble, whose clock it would stop.
func serveOutside(t *testing.T) *outside {
	t.Helper()
	o := &outside{}
	o.status.Store(http.StatusOK)
	o.Server = httptest.NewServer(o)
	t.Cleanup(o.Close)
	return o
}

func (o *outside) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		body = []byte(err.Error())
	}
	o.mu.Lock()
	o.calls = append(o.calls, strings.TrimSpace(r.Method+" "+r.URL.Path+" "+string(body)))
	o.mu.Unlock()
	if status := int(o.status.Load()); status/100 == 3 {
		http.Redirect(w, r, r.Header.Get("To"), status)
	} else {
		w.WriteHeader(status)
	}
}

// took returns what arrived since the last call.
func (o *outside) took() []string {
	o.mu.Lock()
	defer o.mu.Unlock()
	calls := o.calls
	o.calls = nil
	return calls
}

// fromABubble makes calls from inside a synctest bubble outside of it, because sockets do not work in a bubble. Its clock
// does not advance meanwhile.
func fromABubble(t *testing.T) call {
	t.Helper()
	type request struct {
		to   config.Secret
		body []byte
	}
	requests, answers := make(chan request), make(chan *refusal)
	var work sync.WaitGroup
	work.Go(func() {
		for r := range requests {
			answers <- caller(nil)(context.Background(), r.to, r.body)
		}
	})
	t.Cleanup(func() {
		close(requests)
		work.Wait()
	})
	return func(_ context.Context, to config.Secret, body []byte) *refusal {
		requests <- request{to, body}
		return <-answers
	}
}

// secretFile writes a secret and returns its file.
func secretFile(t *testing.T, secret string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(path, []byte(secret+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// beating is a running heartbeat in a synctest bubble.
type beating struct {
	*heartbeat
	newest  atomic.Pointer[incident.State]
	broken  atomic.Bool // the ledger
	outbox  atomic.Pointer[overview.Delivery]
	log     bytes.Buffer
	metrics *prometheus.Registry
}

// beat starts a heartbeat for a receiver that has just started; end stops it. There is no driver, because its many timers
// make the race detector fail in the bubble within a simulated hour (go.dev/issue/78156).
func beat(t *testing.T, h config.Heartbeat, c call) (b *beating, end func()) {
	t.Helper()
	b = &beating{metrics: prometheus.NewPedanticRegistry()}
	b.newest.Store(&incident.State{Started: time.Now()})
	cfg := &config.Config{Receiver: config.Receiver{Heartbeat: h}}
	b.heartbeat = newHeartbeat(func() *config.Config { return cfg }, b.newest.Load, func(context.Context, []ledger.Op) error {
		if b.broken.Load() {
			return errors.New("disk full")
		}
		return nil
	}, c, log.NewLogfmtLogger(&b.log), b.metrics)
	b.outbox.Store(&overview.Delivery{})
	b.delivery = func() overview.Delivery { return *b.outbox.Load() }
	ctx, cancel := context.WithCancel(t.Context())
	var run sync.WaitGroup
	run.Go(func() { b.run(ctx) })
	time.Sleep(beatLook / 2) // so that nothing changes at the very time of a check
	return b, func() {
		cancel()
		run.Wait()
	}
}

// pass lets minutes pass, with or without Watchdog at the beginning of each.
func (b *beating) pass(minutes int, watchdog bool) {
	for range minutes {
		if watchdog {
			next := *b.newest.Load()
			next.LastWatchdog = time.Now()
			b.newest.Store(&next)
		}
		time.Sleep(time.Minute)
	}
}

// TestHeartbeatStopsWhenUnhealthy: it is sent each minute while Watchdog arrives and the ledger can be written. The
// alarm is sent once each time that the dead-man's switch engages, and again if it was not accepted.
func TestHeartbeatStopsWhenUnhealthy(t *testing.T) {
	t.Parallel()
	service := serveOutside(t)
	h := config.Heartbeat{URLFile: secretFile(t, service.URL+"/hunter2"), AlarmURLFile: secretFile(t, service.URL+"/hunter2/fail")}
	c := fromABubble(t)
	synctest.Test(t, func(t *testing.T) {
		b, end := beat(t, h, c)
		defer end()
		beats := func(what string, want int) {
			t.Helper()
			got := service.took()
			for _, c := range got {
				if c != "GET /hunter2" {
					t.Errorf("%s: %q, want heartbeats alone", what, c)
				}
			}
			if len(got) != want {
				t.Errorf("%s: %d heartbeats, want %d", what, len(got), want)
			}
		}
		b.pass(2, false)
		beats("before the first Watchdog", 0)
		b.pass(5, true)
		beats("while everything is healthy", 5)
		b.broken.Store(true)
		b.pass(5, true)
		if got := service.took(); len(got) != 1 || !strings.Contains(got[0], "POST /hunter2/fail") || !strings.Contains(got[0], "disk full") {
			t.Errorf("while the ledger takes no writes: got %q, want no heartbeat, and one alarm with the error", got)
		}
		b.broken.Store(false)
		b.pass(5, true)
		beats("when it does again", 5)
		service.status.Store(http.StatusServiceUnavailable)
		b.pass(1, true)
		beats("while the service is not well", 4)
		service.status.Store(http.StatusOK)
		b.pass(1, true)
		beats("when it is again", 1)

		for round := range 2 {
			b.pass(2, false)
			beats("before the switch engages", 2)
			service.status.Store(http.StatusServiceUnavailable)
			time.Sleep(30 * time.Second)
			service.status.Store(http.StatusOK)
			b.pass(10, false)
			got := service.took()
			if len(got) != 3 {
				t.Fatalf("round %d: got %q, want an alarm that is refused twice and then taken", round, got)
			}
			for _, c := range got {
				if !strings.HasPrefix(c, `POST /hunter2/fail {"text":"Hypervigil on `) || !strings.Contains(c, "Watchdog is missing for 3m") {
					t.Errorf("round %d: alarm %q, want one that says why", round, c)
				}
			}
			b.pass(5, true)
			beats("when Watchdog is back", 5)
		}

		b.broken.Store(true)
		b.pass(4, false)
		if got := service.took(); len(got) != 1 || !strings.Contains(got[0], "cannot be written") {
			t.Errorf("got %q, want one alarm that names the ledger", got)
		}
	})
}

// TestHeartbeatShowsNoSecret checks the log and the metrics, after successful and failed calls.
func TestHeartbeatShowsNoSecret(t *testing.T) {
	t.Parallel()
	service := serveOutside(t)
	file := secretFile(t, service.URL+"/hunter2")
	c := fromABubble(t)
	synctest.Test(t, func(t *testing.T) {
		b, end := beat(t, config.Heartbeat{URLFile: file}, c)
		b.pass(1, true)
		if got := testutil.ToFloat64(b.lastAccepted); got < float64(time.Now().Add(-2*time.Minute).Unix()) {
			t.Errorf("the last heartbeat was taken at %v, want a minute ago", got)
		}
		service.status.Store(http.StatusNotFound)
		b.pass(1, true)
		for _, content := range []string{"http://127.0.0.1:1/hunter2", "http://hunter2.example/hunter2"} {
			if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
			b.pass(1, true)
		}
		end()
		for reason, want := range map[dial.Reason]float64{dial.Protocol: 4, dial.Refused: 4, dial.Other: 4, dial.TLS: 0} {
			if got := testutil.ToFloat64(b.failures.WithLabelValues(string(reason))); got != want {
				t.Errorf("%v failures of %s, want %v", got, reason, want)
			}
		}
		shown := strings.ReplaceAll(b.log.String(), `\\`, `\`) // logfmt escapes the separators of Windows
		for _, want := range []string{"heartbeat accepted", "HTTP status 404", "tcp_refused", "receiver.heartbeat.url_file: " + file} {
			if n := strings.Count(shown, want); n != 1 {
				t.Errorf("the log says %q %d times, want once, when it begins:\n%s", want, n, shown)
			}
		}
		families, err := b.metrics.Gather()
		if err != nil {
			t.Fatal(err)
		}
		var text bytes.Buffer
		for _, f := range families {
			if _, err := expfmt.MetricFamilyToText(&text, f); err != nil {
				t.Fatal(err)
			}
		}
		if problems, err := promlint.NewWithMetricFamilies(families).Lint(); err != nil || len(problems) > 0 {
			t.Errorf("promlint: %v %v", problems, err)
		}
		if shown += text.String(); strings.Contains(shown, "hunter2") {
			t.Errorf("the secret shows:\n%s", shown)
		}
	})
}

// TestAServiceThatHangsDelaysNothing: the driver continues while a call hangs, each call has a timeout, and the next one
// follows.
func TestAServiceThatHangsDelaysNothing(t *testing.T) {
	t.Parallel()
	cfg := &config.Config{Receiver: config.Receiver{Heartbeat: config.Heartbeat{URLFile: secretFile(t, "https://service.example/hunter2")}}}
	synctest.Test(t, func(t *testing.T) {
		var begun, ended atomic.Int32
		hang := func(ctx context.Context, _ config.Secret, _ []byte) *refusal {
			begun.Add(1)
			<-ctx.Done()
			ended.Add(1)
			return &refusal{reason: dial.QueryTimeout}
		}
		d := testDriver(t, &fakeGateway{}, noLedger)
		h := newHeartbeat(func() *config.Config { return cfg }, d.state.Load, noLedger, hang, log.NewNopLogger(), prometheus.NewRegistry())
		ctx, cancel := context.WithCancel(t.Context())
		var run sync.WaitGroup
		run.Go(func() { h.run(ctx) })
		stop := start(d)
		defer stop()
		d.send(incident.Notified{At: incident.At(time.Now()), Alerts: []incident.NotifiedAlert{{
			Firing: true, Labels: map[string]string{"alertname": "Watchdog", "hypervigil": "watchdog"},
		}}})
		time.Sleep(time.Minute + beatLook + time.Second)
		if b, e := begun.Load(), ended.Load(); b != 5 || e != 4 {
			t.Errorf("%d calls begun and %d ended in a minute, want one every 15 s, and the last one under way", b, e)
		}
		at := time.Now()
		d.send(firing())
		synctest.Wait()
		if n := d.state.Load().Incidents.Len(); n != 1 || ended.Load() != 4 {
			t.Errorf("%d incidents while the call hangs, want the one at once", n)
		}
		cancel()
		run.Wait()
		if took := time.Since(at); took != 0 || begun.Load() != ended.Load() {
			t.Errorf("the stop took %s, want the call broken off", took)
		}
	})
}

// TestACallThatIsNotTaken gives the reason for every kind of answer, and follows no redirect.
func TestACallThatIsNotTaken(t *testing.T) {
	t.Parallel()
	elsewhere := serveOutside(t)
	answers := func(status int) string {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, elsewhere.URL+"/stolen", status)
		}))
		t.Cleanup(s.Close)
		return s.URL
	}
	says := func(body string) string {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, body) }))
		t.Cleanup(s.Close)
		return s.URL
	}
	untrusted := httptest.NewUnstartedServer(elsewhere)
	untrusted.Config.ErrorLog = stdlog.New(io.Discard, "", 0) // it reports a bad certificate
	untrusted.StartTLS()
	t.Cleanup(untrusted.Close)
	proxy, err := url.Parse("http://u:hunter2@" + strings.TrimPrefix(answers(http.StatusProxyAuthRequired), "http://"))
	if err != nil {
		t.Fatal(err)
	}
	for name, tt := range map[string]struct {
		to    string
		proxy *url.URL
		want  refusal
	}{
		"moved for good":          {answers(http.StatusMovedPermanently), nil, refusal{reason: dial.Protocol, status: 301}},
		"moved with its body":     {answers(http.StatusTemporaryRedirect), nil, refusal{reason: dial.Protocol, status: 307}},
		"another password":        {answers(http.StatusUnauthorized), nil, refusal{reason: dial.Auth, status: 401}},
		"not allowed":             {answers(http.StatusForbidden), nil, refusal{reason: dial.Permission, status: 403}},
		"a check that is gone":    {says("OK (not found)"), nil, refusal{reason: dial.Protocol, status: 200, rejection: "not found"}},
		"too many":                {says("OK (rate limited)\n"), nil, refusal{reason: dial.Protocol, status: 200, rejection: "rate limited"}},
		"nobody listens":          {"http://" + servetest.Refusing(t), nil, refusal{reason: dial.Refused}},
		"an unknown authority":    {untrusted.URL, nil, refusal{reason: dial.TLS}},
		"a proxy that wants more": {"https://service.example", proxy, refusal{reason: dial.Auth, status: 407, proxy: true}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for _, body := range [][]byte{nil, []byte("{}")} {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				got := caller(http.ProxyURL(tt.proxy))(ctx, config.NewSecret(tt.to+"/hunter2"), body)
				cancel()
				if got == nil {
					t.Fatal("the call was taken")
				}
				if diff := cmp.Diff(fmt.Sprintf("%+v", tt.want), fmt.Sprintf("%+v", *got)); diff != "" {
					t.Errorf("refusal (-want +got):\n%s", diff)
				}
				if strings.Contains(got.Error(), "hunter2") {
					t.Errorf("the error shows the secret: %v", got)
				}
			}
		})
	}
	t.Cleanup(func() {
		if got := elsewhere.took(); len(got) > 0 {
			t.Errorf("called elsewhere: %q", got)
		}
	})
}

func TestACallWithoutAnAnswer(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		to := config.NewSecret("http://" + virtual.Port(t, wire.Hung).Addr().String() + "/hunter2")
		for _, body := range [][]byte{nil, []byte("{}")} {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			got := caller(nil)(ctx, to, body)
			cancel()
			if got == nil || *got != (refusal{reason: dial.QueryTimeout}) || strings.Contains(got.Error(), "hunter2") {
				t.Errorf("the call ends with %+v, want a time-out without the secret", got)
			}
		}
	})
}

// TestAKeyInTheURLIsShownToTheService, for example as Opsgenie's password.
func TestAKeyInTheURLIsShownToTheService(t *testing.T) {
	t.Parallel()
	var shown string
	service := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		name, password, _ := r.BasicAuth()
		shown = name + ":" + password + " " + r.URL.String()
	}))
	to := strings.Replace(service.URL, "://", "://:hunter2@", 1) + "/ping?a=b"
	if r := caller(nil)(t.Context(), config.NewSecret(to), nil); r != nil {
		t.Error(r)
	}
	service.Close()
	if want := ":hunter2 /ping?a=b"; shown != want {
		t.Errorf("the service saw %q, want %q", shown, want)
	}
}
