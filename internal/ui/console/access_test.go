package console_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hypervigil/hypervigil/internal/alerting/alertmanager"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/ledger"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/setup/preflight"
	"github.com/hypervigil/hypervigil/internal/test/support/accesstest"
	"github.com/hypervigil/hypervigil/internal/ui/console"
)

// routes are the patterns of the console's multiplexer.
func routes(t *testing.T) (list []string) {
	t.Helper()
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	pattern := regexp.MustCompile(`mux\.Handle(?:Func)?\("([A-Z]+ /[^"]*)"`)
	for _, f := range files {
		text, err := os.ReadFile(f)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range pattern.FindAllStringSubmatch(string(text), -1) {
			list = append(list, strings.ReplaceAll(m[1], "{$}", ""))
		}
	}
	return list
}

// TestAccess sends every request as everybody, with and without receiver.approvers, and compares who gets in with docs/guides/security.md.
func TestAccess(t *testing.T) {
	t.Parallel()
	const stranger, guesser, local, approver = "a stranger", "somebody with a wrong token", "somebody on this machine", "an approver"
	real := strings.NewReplacer("/pauses/ID", "/pauses/p1", "/ID", "/one", "CLUSTER", "hv-cl1", "/VM", "/SQL01", "/NODE", "/HV1")
	accesstest.Compare(t, accesstest.Door{
		Table: "Requests of the console and the API", Routes: routes(t),
		People: []string{stranger, guesser, local, approver, accesstest.ForeignPage},
		Who: map[string][]string{
			"anyone": {stranger, guesser, local, approver}, "this machine": {local}, "approvers": {approver}, "nobody": {},
		},
		Enters: func(q accesstest.Request, column, person string) bool {
			configured := column == "with approvers"
			path := real.Replace(q.Path)
			r := httptest.NewRequest(q.Method, path, strings.NewReader(bodyFor(q.Row)))
			if strings.HasPrefix(path, "/ui/") {
				r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
			}
			r.Host, r.RemoteAddr = "127.0.0.1:9878", "192.0.2.7:4711"
			switch person {
			case guesser:
				r.Header.Set(console.ApprovalHeader, "eve")
			case local:
				r.RemoteAddr = "127.0.0.1:4711"
			case approver:
				r.Header.Set(console.ApprovalHeader, "ada")
			case accesstest.ForeignPage: // in the browser of an approver on this machine
				r.RemoteAddr = "127.0.0.1:4711"
				r.Header.Set(console.ApprovalHeader, "ada")
				accesstest.AsForeignPage(r)
			}
			w := httptest.NewRecorder()
			guarded(t, configured, strings.Contains(q.Row, "after a failed action")).ServeHTTP(w, r)
			if w.Code == http.StatusNotFound || w.Code == http.StatusMethodNotAllowed {
				t.Errorf("%s %s is unknown: %s", q.Method, path, w.Body)
			}
			// At the sign-in, a wrong password is refused as well.
			return w.Code != http.StatusForbidden || path == "/login" && !strings.Contains(w.Body.String(), "cross-origin")
		},
	})
}

// bodyFor is a valid body for a request of the table.
func bodyFor(cell string) string {
	switch {
	case strings.Contains(cell, "note"):
		return `{"by":"eve","note":true}`
	case strings.Contains(cell, "/ack"):
		return `{"by":"eve"}`
	case strings.Contains(cell, "POST /api/v1/pauses"):
		return `{"owner":"eve","reason":"patching"}`
	}
	return "{}"
}

// guarded is a console whose incident may have switched off automatic recovery of its VM.
func guarded(t *testing.T, approvers, latched bool) http.Handler {
	t.Helper()
	s := state()
	if approvers {
		s.Config.Receiver.Approvers = []*config.Approver{{Name: "ada"}}
	}
	s.Config.Clusters[0].Nodes = []*config.Node{{Name: "HV1"}}
	i, _ := s.Incidents.Get("one")
	i.Latches = latched
	s.Maintenances = []*incident.Maintenance{{ID: "one", Until: time.Now().Add(time.Hour)}}
	s.Incidents = s.Incidents.With(i)
	h, err := console.New(console.Options{
		State: func() *incident.State { return s }, Reload: func() error { return nil }, Denied: func() {}, List: ledger.NewMemory().List,
		Take: func(_ context.Context, e incident.Event) error {
			next, _ := incident.Step(*s, e)
			s = &next
			return nil
		},
		Approver: func(r *http.Request) (string, error) {
			if !approvers {
				return "", errors.New("hypervigil.yml has no receiver.approvers")
			}
			return who(r)
		},
		Trusted:   func(r *http.Request) bool { return strings.HasPrefix(r.RemoteAddr, "127.") },
		Leader:    func(context.Context) (console.Leader, error) { return console.Leader{}, nil },
		HandOver:  func(context.Context, string) error { return nil },
		Preflight: &preflight.Runner{}, Silences: &fakeSilences{list: []alertmanager.Silence{{ID: "one"}}}, Muting: &fakeMuting{},
		Recording: func(context.Context, time.Time, io.Writer) error { return nil },
		Gatherer:  prometheus.NewRegistry(), Logger: log.NewNopLogger(),
	})
	if err != nil {
		t.Fatal(err)
	}
	return h
}

// TestNobodyFillsTheRecord: requests of people who are not signed in have limits, and their names are marked.
func TestNobodyFillsTheRecord(t *testing.T) {
	t.Parallel()
	h := guarded(t, true, false)
	query := func(body, token string) *httptest.ResponseRecorder {
		r := httptest.NewRequest(http.MethodPost, "/api/v1/pauses", strings.NewReader(body))
		r.Host = "127.0.0.1"
		r.Header.Set(console.ApprovalHeader, token)
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		return w
	}
	for name, tt := range map[string]struct {
		body, token string
		code        int
		want        string
	}{
		"an approver":   {`{"owner":"Ada","reason":"r"}`, "ada", http.StatusCreated, `"owner": "Ada",` + "\n" + `  "reason"`},
		"another name":  {`{"owner":"bob","reason":"r"}`, "ada", http.StatusCreated, `"unverified": true`},
		"nobody":        {`{"owner":"ada","reason":"r"}`, "", http.StatusCreated, `"unverified": true`},
		"a long name":   {`{"owner":"` + strings.Repeat("a", 101) + `","reason":"r"}`, "", http.StatusBadRequest, "100 characters"},
		"a long reason": {`{"owner":"a","reason":"` + strings.Repeat("r", 1001) + `"}`, "", http.StatusBadRequest, "1000 characters"},
		"for ten years": {`{"owner":"a","reason":"r","expires_in":"87600h"}`, "", http.StatusBadRequest, "mode: observe"},
	} {
		if w := query(tt.body, tt.token); w.Code != tt.code || !strings.Contains(w.Body.String(), tt.want) {
			t.Errorf("%s: %d %s, want %d with %q", name, w.Code, w.Body, tt.code, tt.want)
		}
	}
	refused := 0
	for range 100 {
		if query(`{"owner":"a","reason":"r"}`, "").Code == http.StatusTooManyRequests {
			refused++
		}
	}
	if refused < 30 {
		t.Errorf("%d of 100 requests refused", refused)
	}
	if w := query(`{"owner":"ada","reason":"r"}`, "ada"); w.Code != http.StatusCreated {
		t.Errorf("an approver after that: %d %s", w.Code, w.Body)
	}
}

// TestTheNameOfAnAcknowledgement: anyone may write any name, so the timeline and the audit record say whether it was proven.
func TestTheNameOfAnAcknowledgement(t *testing.T) {
	t.Parallel()
	for token, want := range map[string]string{"ada": `"by ada: on it"`, "": `"by ada (not verified): on it"`} {
		h, w := guarded(t, true, false), httptest.NewRecorder()
		const address = "http://127.0.0.1/api/v1/incidents/one"
		r := httptest.NewRequest(http.MethodPost, address+"/ack", strings.NewReader(`{"by":"ada","note":true,"text":"on it"}`))
		r.Header.Set(console.ApprovalHeader, token)
		h.ServeHTTP(httptest.NewRecorder(), r)
		h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, address, nil))
		if !strings.Contains(w.Body.String(), want) {
			t.Errorf("token %q: the incident lacks %s:\n%s", token, want, w.Body)
		}
	}
}

// TestAnOperatorAcknowledgesAfterAStranger: only the operator's acknowledgement stops new pages, so the form must stay.
func TestAnOperatorAcknowledgesAfterAStranger(t *testing.T) {
	t.Parallel()
	for token, want := range map[string]bool{"ada": false, "": true} {
		h, w := guarded(t, true, false), httptest.NewRecorder()
		r := httptest.NewRequest(http.MethodPost, "http://127.0.0.1/api/v1/incidents/one/ack", strings.NewReader(`{"by":"ada","note":true}`))
		r.Header.Set(console.ApprovalHeader, token)
		h.ServeHTTP(httptest.NewRecorder(), r)
		r = httptest.NewRequest(http.MethodGet, "http://127.0.0.1/incidents/one", nil)
		r.AddCookie(signedIn(t, h))
		h.ServeHTTP(w, r)
		if got := strings.Contains(w.Body.String(), `value="note"`); got != want {
			t.Errorf("after a note with the token %q: the page has the form: %t, want %t", token, got, want)
		}
	}
}

// signedIn returns the cookie of ada's session.
func signedIn(t *testing.T, h http.Handler) *http.Cookie {
	t.Helper()
	r, w := httptest.NewRequest(http.MethodPost, "http://127.0.0.1/login", strings.NewReader("name=ada&token=ada")), httptest.NewRecorder()
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	h.ServeHTTP(w, r)
	cookies := w.Result().Cookies()
	if len(cookies) != 1 {
		t.Fatalf("sign in: %d %s", w.Code, w.Body)
	}
	return cookies[0]
}

// TestNobodyFillsTheLog: every denied request is counted, but not every one is logged.
func TestNobodyFillsTheLog(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var logged strings.Builder
		denied := 0
		h, err := console.New(console.Options{
			State: state, Reload: func() error { return nil }, Denied: func() { denied++ }, List: ledger.NewMemory().List, Approver: who,
			Take:     func(context.Context, incident.Event) error { return nil },
			Gatherer: prometheus.NewRegistry(), Logger: log.NewLogfmtLogger(&logged),
		})
		if err != nil {
			t.Fatal(err)
		}
		for range 50 {
			for _, path := range []string{"/login", "/api/v1/incidents/one/takeover"} {
				h.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "http://127.0.0.1"+path, strings.NewReader("{}")))
			}
		}
		if lines := strings.Count(logged.String(), " denied"); denied != 100 || lines != 60 {
			t.Errorf("%d requests counted and %d logged, want 100 and 60", denied, lines)
		}
	})
}

// TestANoteReleasesNothing: after a failed action, only the button and the request that say so allow automatic recovery again.
func TestANoteReleasesNothing(t *testing.T) {
	t.Parallel()
	h := guarded(t, true, true)
	query := func(method, path, kind, body string) string {
		r := httptest.NewRequestWithContext(t.Context(), method, path, strings.NewReader(body))
		r.Host = "127.0.0.1"
		r.Header.Set("Content-Type", kind)
		r.Header.Set(console.ApprovalHeader, "ada")
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		if w.Code >= http.StatusBadRequest {
			t.Errorf("%s %s: %d %s", method, path, w.Code, w.Body)
		}
		return w.Body.String()
	}
	const form = "application/x-www-form-urlencoded"
	for _, tt := range []struct {
		path, kind, body string
		latched          bool
	}{
		{"/api/v1/incidents/one/ack", "application/json", `{"by":"ada","note":true}`, true},
		{"/ui/incidents/one", form, "do=note", true},
		{"/ui/incidents/one", form, "do=release", false},
	} {
		query(http.MethodPost, tt.path, tt.kind, tt.body)
		got := query(http.MethodGet, "/api/v1/incidents/one", "", "")
		if latched := strings.Contains(got, `"latches": true`); latched != tt.latched || !strings.Contains(got, `"noted": true`) {
			t.Errorf("after %s: recovery is off: %t, want %t, and a note\n%s", tt.body, latched, tt.latched, got)
		}
	}
}

// TestOnlyAnOperatorKeepsPagesAway: anyone may say that he works on an incident, but that of a stranger must not leave the others asleep.
func TestOnlyAnOperatorKeepsPagesAway(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		approvers     bool
		from, by      string
		keepsPagesOff bool
	}{
		"this machine, no approvers": {false, "127.0.0.1:1", "", true},
		"another one, no approvers":  {false, "192.0.2.1:1", "", false},
		"this machine":               {true, "127.0.0.1:1", "", false},
		"an approver":                {true, "192.0.2.1:1", "ada", true},
	} {
		h := guarded(t, tt.approvers, false)
		query := func(method, path, body string) string {
			r := httptest.NewRequestWithContext(t.Context(), method, path, strings.NewReader(body))
			r.Host, r.RemoteAddr = "127.0.0.1", tt.from
			r.Header.Set("Content-Type", "application/json")
			if tt.by != "" {
				r.Header.Set(console.ApprovalHeader, tt.by)
			}
			w := httptest.NewRecorder()
			h.ServeHTTP(w, r)
			return w.Body.String()
		}
		query(http.MethodPost, "/api/v1/incidents/one/ack", `{"by":"ada","note":true}`)
		got := query(http.MethodGet, "/api/v1/incidents/one", "")
		if off := strings.Contains(got, `"attended_at"`); off != tt.keepsPagesOff || !strings.Contains(got, `"noted": true`) {
			t.Errorf("%s: pages are kept away: %t, want %t, and a note\n%s", name, off, tt.keepsPagesOff, got)
		}
	}
}
