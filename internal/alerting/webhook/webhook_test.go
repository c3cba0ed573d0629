package webhook

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
)

func TestWhatIsAcceptedIsHandedOnAndAnswered(t *testing.T) {
	t.Parallel()
	f := start(t, nil)
	f.post(sample(t, "captured-0.31.1-one-resolved.json"), 202)
	if handed := f.handed(); len(handed) != 1 || len(handed[0].Alerts) != 2 || !handed[0].At.Equal(f.clock) {
		t.Errorf("handed on: %+v, want the one notification", handed)
	}
}

// TestARepeatIsHandedOnAndCounted: the receiver decides what is new. The metric has another label.
func TestARepeatIsHandedOnAndCounted(t *testing.T) {
	t.Parallel()
	f := start(t, nil)
	firing, resolved := body("group", "firing", received), body("group", "resolved", received)
	repeats := 0.0
	for _, step := range []struct {
		name   string
		body   string
		repeat bool
	}{
		{"first", firing, false},
		{"the same", firing, true},
		{"the same from the other Alertmanager", strings.Replace(firing, `"version"`, `"externalURL":"http://other:9093","version"`, 1), true},
		{"another group", body("other", "firing", received), false},
		{"resolved", resolved, false},
		{"fires again with the old start", firing, false},
		{"and again", firing, true},
		{"a later start", body("group", "firing", received.Add(time.Second)), false},
	} {
		before := len(f.handed())
		f.post(step.body, 202)
		if step.repeat {
			repeats++
		}
		if got := testutil.ToFloat64(f.handler.metrics.notifications.WithLabelValues("duplicate")); got != repeats || len(f.handed()) != before+1 {
			t.Errorf("%s: %v repeats counted, want %v, and it handed on", step.name, got, repeats)
		}
	}
}

// TestWhatIsNotTakenUpIsA503, so that Alertmanager tries again.
func TestWhatIsNotTakenUpIsA503(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := start(t, func(_ *fixture, o *Options) {
			o.Accept = func(ctx context.Context, _ Notification) error {
				<-ctx.Done()
				return ctx.Err()
			}
		})
		begun := time.Now()
		f.post(body("group", "firing", received), 503)
		if waited := time.Since(begun); waited != deadline {
			t.Errorf("503 after %s, want %s", waited, deadline)
		}
	})
	f := start(t, nil)
	f.failure = errors.New("disk full")
	f.post(body("group", "firing", received), 503)
	f.failure = nil
	f.post(body("group", "firing", received), 202)
	if got := testutil.ToFloat64(f.handler.metrics.notifications.WithLabelValues("accepted")); got != 1 {
		t.Errorf("%v accepted, want the second try not taken for a repeat", got)
	}
}

func TestPanicIsNeverAnAcceptance(t *testing.T) {
	t.Parallel()
	f := start(t, func(_ *fixture, o *Options) {
		o.Accept = func(context.Context, Notification) error { panic("driver") }
	})
	f.post(body("group", "firing", received), 503)
	r := request("")
	r.Body, r.ContentLength = io.NopCloser(panicReader{}), 2
	if got := f.serve(r).StatusCode; got != 503 {
		t.Errorf("status = %d, want 503", got)
	}
	for _, want := range []string{"panic: driver", "like_it_before=0"} {
		if !strings.Contains(f.log.String(), want) {
			t.Errorf("the log lacks %q:\n%s", want, f.log)
		}
	}
}

// net/http cancels the context if a sender has closed only its half of the connection.
func TestASenderWhoEndedHisHalfIsAnswered(t *testing.T) {
	t.Parallel()
	f := start(t, nil)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if got := f.serve(request(body("group", "firing", received)).WithContext(ctx)).StatusCode; got != 202 {
		t.Errorf("status = %d, want 202", got)
	}
}

type panicReader struct{}

func (panicReader) Read([]byte) (int, error) { panic("of the reader") }

// noBody fails the test when it is read.
type noBody struct{ t *testing.T }

func (b noBody) Read([]byte) (int, error) {
	b.t.Error("the body was read")
	return 0, io.EOF
}

func (noBody) Close() error { return nil }

// issuedTo is a connection with a verified client certificate for these names.
func issuedTo(common string, dns ...string) *tls.ConnectionState {
	return &tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{{Subject: pkix.Name{CommonName: common}, DNSNames: dns}}}}
}

func TestCredentials(t *testing.T) {
	t.Parallel()
	verified := &tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{{}}}}
	type credential struct {
		authorization []string
		tls           *tls.ConnectionState
	}
	for _, asked := range []struct {
		name   string
		change func(*fixture, *Options)
		right  []credential
		wrong  []credential
	}{
		{
			"token", nil,
			[]credential{{authorization: []string{"Bearer the-right-token"}}, {authorization: []string{"bearer the-right-token"}}},
			[]credential{
				{},
				{tls: verified},
				{authorization: []string{""}},
				{authorization: []string{"Bearer"}},
				{authorization: []string{"Bearer "}},
				{authorization: []string{"Bearer the-right-toke"}},
				{authorization: []string{"Bearer the-right-token "}},
				{authorization: []string{"Bearer  the-right-token"}},
				{authorization: []string{"Bearer The-right-token"}},
				{authorization: []string{"the-right-token"}},
				{authorization: []string{"Basic the-right-token"}},
				{authorization: []string{"Basic dGhlLXJpZ2h0LXRva2VuOg=="}},
				{authorization: []string{"Bearer the-right-token", "Bearer the-right-token"}},
				{authorization: []string{"Bearer wrong", "Bearer the-right-token"}},
			},
		},
		{
			"certificate",
			func(_ *fixture, o *Options) { o.Token, o.RequireClientCert = nil, true },
			[]credential{{tls: verified}},
			[]credential{
				{},
				{authorization: []string{"Bearer the-right-token"}},
				{tls: &tls.ConnectionState{}},
				{tls: &tls.ConnectionState{PeerCertificates: []*x509.Certificate{{}}}}, // sent, but not verified
			},
		},
		{
			"certificate for a name",
			func(_ *fixture, o *Options) {
				o.Token, o.RequireClientCert, o.ClientNames = nil, true, []string{"am1.corp.example", "Alertmanager 2"}
			},
			[]credential{{tls: issuedTo("", "x.corp.example", "AM1.corp.example")}, {tls: issuedTo("alertmanager 2")}},
			[]credential{
				{},
				{tls: verified},
				{tls: issuedTo("printer", "printer.corp.example")},
				{tls: issuedTo("", "am1.corp.example.org")},
				{tls: &tls.ConnectionState{PeerCertificates: issuedTo("alertmanager 2").VerifiedChains[0]}},
			},
		},
		{
			"both",
			func(_ *fixture, o *Options) { o.RequireClientCert = true },
			[]credential{{authorization: []string{"Bearer the-right-token"}, tls: verified}},
			[]credential{
				{},
				{authorization: []string{"Bearer the-right-token"}},
				{tls: verified},
				{authorization: []string{"Bearer wrong"}, tls: verified},
				{authorization: []string{"Bearer the-right-token"}, tls: &tls.ConnectionState{}},
			},
		},
	} {
		t.Run(asked.name, func(t *testing.T) {
			t.Parallel()
			f := start(t, asked.change)
			for i, c := range asked.right {
				r := request(body(fmt.Sprint("group", i), "firing", received))
				r.Header["Authorization"], r.TLS = c.authorization, c.tls
				if got := f.serve(r); got.StatusCode != 202 {
					t.Errorf("status = %d with %+v, want 202", got.StatusCode, c)
				}
			}
			for _, c := range asked.wrong {
				r := request("")
				r.Header["Authorization"], r.TLS, r.Body, r.ContentLength = c.authorization, c.tls, noBody{t}, 100
				got := f.serve(r)
				if got.StatusCode != 401 || got.Header.Get("WWW-Authenticate") != "Bearer" {
					t.Errorf("status = %d, WWW-Authenticate %q with %+v, want 401, Bearer", got.StatusCode, got.Header.Get("WWW-Authenticate"), c)
				}
			}
			if got := len(f.handed()); got != len(asked.right) {
				t.Errorf("%d handed on, want %d", got, len(asked.right))
			}
			if strings.Contains(f.log.String(), goodToken.Reveal()) {
				t.Errorf("the token is in the log:\n%s", f.log)
			}
		})
	}
}

// Without a readable token, every request is rejected.
func TestAnEmptyTokenMatchesNothing(t *testing.T) {
	t.Parallel()
	var current changing
	current.set("first")
	f := start(t, func(_ *fixture, o *Options) { o.Token = &current })
	try := func(header string, want int) {
		t.Helper()
		r := request(body("group", "firing", received))
		r.Header.Set("Authorization", header)
		if got := f.serve(r).StatusCode; got != want {
			t.Errorf("status = %d with %q, want %d", got, header, want)
		}
	}
	try("Bearer first", 202)
	current.set("second")
	try("Bearer first", 401)
	try("Bearer second", 202)
	current.set("")
	try("Bearer ", 401)
	try("Bearer second", 401)
	try("", 401)
}

type changing struct {
	mu    sync.Mutex
	value string
}

func (c *changing) set(s string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.value = s
}

func (c *changing) Reveal() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.value
}

func TestChecksComeInOrder(t *testing.T) {
	t.Parallel()
	f := start(t, nil)
	// Each request has all faults from its step on; the first one decides the answer.
	r := func() *http.Request {
		r := request(strings.Repeat("x", maxBody+1))
		r.Header.Set("Content-Encoding", "gzip")
		return r
	}
	big := r()
	big.Header.Del("Content-Encoding")
	token := r()
	token.Header.Set("Authorization", "Bearer wrong")
	method := r()
	method.Header.Del("Authorization")
	method.Method = http.MethodGet
	uri := r()
	uri.Method, uri.RequestURI = http.MethodGet, "/other"
	for _, test := range []struct {
		name string
		r    *http.Request
		want int
	}{{"path", uri, 404}, {"method", method, 405}, {"credential", token, 401}, {"encoding", r(), 415}, {"size", big, 413}, {"content", request("x"), 400}} {
		if got := f.serve(test.r); got.StatusCode != test.want {
			t.Errorf("%s: status = %d, want %d", test.name, got.StatusCode, test.want)
		}
	}
}

func TestSizeAndEncoding(t *testing.T) {
	t.Parallel()
	f := start(t, nil)
	pad := func(size int) string {
		b := body("group", "firing", received)
		return b + strings.Repeat(" ", size-len(b))
	}
	f.post(pad(maxBody), 202)
	f.post(pad(maxBody+1), 413)

	chunked := request("")
	chunked.Body, chunked.ContentLength = io.NopCloser(strings.NewReader(pad(maxBody+1))), -1
	if got := f.serve(chunked).StatusCode; got != 413 {
		t.Errorf("status of a long body without a length = %d, want 413", got)
	}
	lying := request("")
	lying.Body, lying.ContentLength = noBody{t}, maxBody+1
	if got := f.serve(lying).StatusCode; got != 413 {
		t.Errorf("status of a body announced as too long = %d, want 413", got)
	}
	short := request("")
	short.Body, short.ContentLength = io.NopCloser(io.MultiReader(strings.NewReader(`{"version":"4"`), brokenReader{})), 1000
	if got := f.serve(short).StatusCode; got != 400 {
		t.Errorf("status of a body that breaks off = %d, want 400", got)
	}

	var bomb bytes.Buffer
	z := gzip.NewWriter(&bomb)
	for range 8 {
		if _, err := z.Write(make([]byte, 1<<20)); err != nil {
			t.Fatal(err)
		}
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	for _, encoding := range []string{"gzip", "identity", "br", ""} {
		r := request(bomb.String())
		r.Header["Content-Encoding"] = []string{encoding}
		if got := f.serve(r).StatusCode; got != 415 {
			t.Errorf("status with Content-Encoding %q = %d, want 415", encoding, got)
		}
	}
	f.post(bomb.String(), 400) // compressed without saying so
}

type brokenReader struct{}

func (brokenReader) Read([]byte) (int, error) { return 0, io.ErrUnexpectedEOF }

func TestAnswersHaveHeaders(t *testing.T) {
	t.Parallel()
	f := start(t, nil)
	r := request("")
	r.Method = http.MethodPut
	got := f.serve(r)
	if got.StatusCode != 405 || got.Header.Get("Allow") != "POST" {
		t.Errorf("status = %d, Allow %q, want 405, POST", got.StatusCode, got.Header.Get("Allow"))
	}
	for name, want := range map[string]string{"X-Content-Type-Options": "nosniff", "Cache-Control": "no-store", "Location": ""} {
		if got := got.Header.Get(name); got != want {
			t.Errorf("%s = %q, want %q", name, got, want)
		}
	}
}

func TestMetrics(t *testing.T) {
	t.Parallel()
	f := start(t, nil)
	problems, err := testutil.GatherAndLint(f.registry)
	if err != nil || len(problems) > 0 {
		t.Errorf("lint: %v %v", problems, err)
	}
	const all = `
# HELP hypervigil_receiver_last_notification_timestamp_seconds When the last notification was accepted, repeated ones included; 0 if none since the start.
# TYPE hypervigil_receiver_last_notification_timestamp_seconds gauge
hypervigil_receiver_last_notification_timestamp_seconds %s
# HELP hypervigil_receiver_notification_alerts_dropped_total Alerts in accepted notifications that were ignored: unknown status, too many or too long labels, invalid time.
# TYPE hypervigil_receiver_notification_alerts_dropped_total counter
hypervigil_receiver_notification_alerts_dropped_total{reason="size"} 0
hypervigil_receiver_notification_alerts_dropped_total{reason="status"} %d
hypervigil_receiver_notification_alerts_dropped_total{reason="time"} 0
# HELP hypervigil_receiver_notification_alerts_total Alerts in accepted notifications, repeated ones included, by their own status.
# TYPE hypervigil_receiver_notification_alerts_total counter
hypervigil_receiver_notification_alerts_total{status="firing"} %d
hypervigil_receiver_notification_alerts_total{status="resolved"} %d
# HELP hypervigil_receiver_notification_alerts_truncated_total Alerts that Alertmanager left out of accepted notifications because of max_alerts.
# TYPE hypervigil_receiver_notification_alerts_truncated_total counter
hypervigil_receiver_notification_alerts_truncated_total %d
# HELP hypervigil_receiver_notification_bytes_total Bytes of all bodies that were read completely.
# TYPE hypervigil_receiver_notification_bytes_total counter
hypervigil_receiver_notification_bytes_total %d
# HELP hypervigil_receiver_notifications_total Requests to the webhook by result: accepted, duplicate, malformed, unauthorized, not_found, method_not_allowed, too_large, encoded, unavailable, panic.
# TYPE hypervigil_receiver_notifications_total counter
hypervigil_receiver_notifications_total{result="accepted"} %d
hypervigil_receiver_notifications_total{result="duplicate"} %d
hypervigil_receiver_notifications_total{result="encoded"} %[9]d
hypervigil_receiver_notifications_total{result="malformed"} %[9]d
hypervigil_receiver_notifications_total{result="method_not_allowed"} %[9]d
hypervigil_receiver_notifications_total{result="not_found"} %[9]d
hypervigil_receiver_notifications_total{result="panic"} 0
hypervigil_receiver_notifications_total{result="too_large"} %[9]d
hypervigil_receiver_notifications_total{result="unauthorized"} %[9]d
hypervigil_receiver_notifications_total{result="unavailable"} %[9]d
`
	names := []string{
		"hypervigil_receiver_last_notification_timestamp_seconds", "hypervigil_receiver_notification_alerts_dropped_total",
		"hypervigil_receiver_notification_alerts_total", "hypervigil_receiver_notification_alerts_truncated_total",
		"hypervigil_receiver_notification_bytes_total", "hypervigil_receiver_notifications_total",
	}
	if err := testutil.GatherAndCompare(f.registry, strings.NewReader(fmt.Sprintf(all, "0", 0, 0, 0, 0, 0, 0, 0, 0)), names...); err != nil {
		t.Errorf("at the start: %v", err)
	}
	both, truncated := sample(t, "captured-0.31.1-one-resolved.json"), sample(t, "captured-0.31.1-truncated.json")
	f.post(both, 202)
	f.post(both, 202)
	f.post(truncated, 202)
	bad := `{"version":"4","alerts":[{}]}`
	f.post(bad, 202)
	f.post("x", 400)
	change := func(alter func(*http.Request)) {
		r := request("")
		alter(r)
		f.serve(r)
	}
	change(func(r *http.Request) { r.Method = http.MethodGet })
	change(func(r *http.Request) { r.RequestURI = "/" })
	change(func(r *http.Request) { r.Header.Del("Authorization") })
	change(func(r *http.Request) { r.ContentLength = maxBody + 1 })
	change(func(r *http.Request) { r.Header.Set("Content-Encoding", "gzip") })
	f.failure = errors.New("disk full")
	down := body("group", "firing", received)
	f.post(down, 503)
	bytes := 2*len(both) + len(truncated) + len(bad) + len("x") + len(down)
	want := fmt.Sprintf(all, "1.7954256e+09", 1, 3, 2, 1, bytes, 3, 1, 1)
	if err := testutil.GatherAndCompare(f.registry, strings.NewReader(want), names...); err != nil {
		t.Error(err)
	}
	if n := testutil.CollectAndCount(f.handler.metrics.duration); n != 1 {
		t.Errorf("%d histograms of the duration, want 1", n)
	}
}

func TestRefusalsAreLoggedOnceInAWhile(t *testing.T) {
	t.Parallel()
	f := start(t, nil)
	lines := func() int { return strings.Count(f.log.String(), "notification refused") }
	for range 50 {
		f.post("x", 400)
	}
	if lines() != 1 {
		t.Errorf("%d lines for 50 refusals, want 1:\n%s", lines(), f.log)
	}
	bad := request("")
	bad.Header.Set("Authorization", "Bearer my-mistyped-token")
	f.serve(bad)
	if lines() != 2 {
		t.Errorf("%d lines after a refusal of another kind, want 2", lines())
	}
	f.clock = f.clock.Add(logEvery)
	f.post("x", 400)
	if lines() != 3 || !strings.Contains(f.log.String(), "like_it_before=49") {
		t.Errorf("%d lines, want 3, the last with those not logged:\n%s", lines(), f.log)
	}
	f.serve(httptest.NewRequest(http.MethodPost, "/webhook?token=my-mistyped-token", nil))
	if !strings.Contains(f.log.String(), "uri=/webhook?...") {
		t.Errorf("the log does not show that the address has a query:\n%s", f.log)
	}
	if strings.Contains(f.log.String(), "my-mistyped-token") {
		t.Errorf("a token is in the log:\n%s", f.log)
	}
}

func TestNewRefusesWhatWouldBiteLater(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name   string
		change func(*Options)
		want   string
	}{
		{"no credential", func(o *Options) { o.Token = nil }, "anyone could post"},
		{"empty token", func(o *Options) { o.Token = token("") }, "token is empty"},
		{"relative path", func(o *Options) { o.Path = "webhook" }, "must begin with /"},
		{"slash at the end", func(o *Options) { o.Path = "/webhook/" }, "must begin with /"},
		{"path to be escaped", func(o *Options) { o.Path = "/web hook" }, "must begin with /"},
		{"path with dots", func(o *Options) { o.Path = "/a/../webhook" }, "must begin with /"},
		{"no Accept", func(o *Options) { o.Accept = nil }, "Accept"},
		{"no Logger", func(o *Options) { o.Logger = nil }, "Logger"},
		{"no Registerer", func(o *Options) { o.Registerer = nil }, "Registerer"},
		{"metrics taken", func(o *Options) {
			o.Registerer.MustRegister(prometheus.NewGauge(prometheus.GaugeOpts{Name: "hypervigil_receiver_notification_bytes_total", Help: "Theirs."}))
		}, "register metrics"},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			o := Options{
				Token: goodToken, Accept: func(context.Context, Notification) error { return nil }, Logger: log.NewNopLogger(), Registerer: prometheus.NewRegistry(),
			}
			test.change(&o)
			if _, err := New(o); err == nil || !strings.Contains(err.Error(), test.want) {
				t.Errorf("New() = %v, want an error with %q", err, test.want)
			}
		})
	}
}
