package alertmanager

import (
	"encoding/json"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/alertmanager/pkg/labels"
	"go.uber.org/goleak"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/wire"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var start = time.Date(2026, 11, 23, 9, 20, 0, 0, time.UTC)

// held is an alert in a simulated Alertmanager.
type held struct {
	labels                map[string]string
	startsAt              time.Time
	state                 string // empty: "active"
	silenced, inhibited   []string
	muted                 []string
	withoutMuted, withNil bool // as before 0.28: without a status
}

func (h held) wire() map[string]any {
	state := h.state
	if state == "" {
		state = "active"
	}
	list := func(s []string) []string { return append([]string{}, s...) }
	status := map[string]any{"state": state, "silencedBy": list(h.silenced), "inhibitedBy": list(h.inhibited), "mutedBy": list(h.muted)}
	if h.withoutMuted {
		delete(status, "mutedBy")
	}
	alert := map[string]any{
		"labels": h.labels, "annotations": map[string]string{}, "receivers": []any{map[string]string{"name": "hypervigil"}},
		"fingerprint": h.labels["vm"] + "-fingerprint", "startsAt": h.startsAt, "updatedAt": h.startsAt, "endsAt": h.startsAt.Add(time.Hour),
		"generatorURL": "", "status": status,
	}
	if h.withNil {
		delete(alert, "status")
	}
	return alert
}

// holding answers GET /api/v2/alerts as API v2 does, with its filter.
func holding(alerts ...held) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/api/v2/silences" {
			says(http.StatusOK, "application/json", "[]")(w, r)
			return
		}
		if r.Method != http.MethodGet || r.URL.Path != "/api/v2/alerts" {
			http.Error(w, "no such path", http.StatusNotFound)
			return
		}
		var filter labels.Matchers
		for _, f := range r.URL.Query()["filter"] {
			m, err := labels.ParseMatcher(f)
			if err != nil {
				w.Header().Set("Content-Type", "application/json")
				w.WriteHeader(http.StatusBadRequest)
				_ = json.NewEncoder(w).Encode(err.Error())
				return
			}
			filter = append(filter, m)
		}
		answer := []any{}
		for _, a := range alerts {
			if !slices.ContainsFunc(filter, func(m *labels.Matcher) bool { return !m.Matches(a.labels[m.Name]) }) {
				answer = append(answer, a.wire())
			}
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(answer)
	}
}

// says answers everything with a status, a type and a body.
func says(status int, contentType, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", contentType)
		w.WriteHeader(status)
		_, _ = w.Write([]byte(body))
	}
}

// hangs sends only the beginning of an answer.
func hangs(beginning string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if beginning != "" {
			w.Header().Set("Content-Type", "application/json")
			_, _ = w.Write([]byte(beginning))
			w.(http.Flusher).Flush()
		}
		<-r.Context().Done()
	}
}

// withoutSilences has no alerts, and fails if it is asked for its silences.
func withoutSilences() http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/api/v2/silences" {
			says(500, "application/json", `"no"`).ServeHTTP(w, r)
			return
		}
		holding().ServeHTTP(w, r)
	}
}

// redirects sends a redirect, and fails the test if it is followed.
func redirects(t *testing.T, status int) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/bait" {
			t.Error("a redirect was followed")
			return
		}
		http.Redirect(w, r, "/bait", status)
	}
}

// serve starts a simulated Alertmanager and returns its URL; a nil handler refuses connections.
func serve(t *testing.T, h http.Handler) string {
	t.Helper()
	if h == nil {
		return "http://" + virtual.Port(t, wire.Refusing).Addr().String()
	}
	return virtual.Serve(t, h)
}

func client(t *testing.T, urls ...string) *Client {
	t.Helper()
	c, err := New(Options{Alertmanagers: ones(urls...), Logger: log.NewNopLogger()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// ones are Alertmanagers without authentication.
func ones(urls ...string) []config.Alertmanager {
	var all []config.Alertmanager
	for _, u := range urls {
		all = append(all, config.Alertmanager{URL: u})
	}
	return all
}
