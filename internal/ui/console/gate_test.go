package console_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/history"
	"github.com/hypervigil/hypervigil/internal/ui/console"
)

// sharedWith returns a configuration in which grace has a password.
func sharedWith(t *testing.T, password string) *config.Config {
	t.Helper()
	const site = `standalone: true
clusters:
  - name: db
    runs_on: other
    virtual_machines: [{name: SQL01, guest: {address: sql01}, sql_servers: [{instance: MSSQLSERVER, address: sql01}]}]
`
	shared := "{url: 'https://mon1', listen: ':9443', cert_file: c, key_file: k, people: {grace: " + config.PasswordHash(password) + "}}"
	file := filepath.Join(t.TempDir(), "hypervigil.yml")
	err := errors.Join(os.WriteFile(file, []byte(site), 0o600), os.WriteFile(config.ConsoleFile(file), []byte(shared), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	cfg, err := config.Load(file)
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

// TestGateNeedsNeitherDecisionsNorLedger has a state that the last reload has not reached yet.
func TestGateNeedsNeitherDecisionsNorLedger(t *testing.T) {
	t.Parallel()
	old, reloaded := sharedWith(t, "old"), sharedWith(t, "new")
	handler, err := console.New(console.Options{
		State:    func() *incident.State { return &incident.State{Config: old} },
		Config:   func() *config.Config { return reloaded },
		Take:     func(context.Context, incident.Event) error { return nil },
		Reload:   func() error { return nil },
		List:     func(context.Context, string, func(string, []byte) error) error { return nil },
		Approver: func(*http.Request) (string, error) { return "", errors.New("no approver") },
		History: func(context.Context, time.Time, time.Time) (*history.Book, error) {
			t.Error("a stranger makes the console read the ledger")
			return nil, errors.New("no history")
		},
		Denied: func() {}, Gatherer: prometheus.NewRegistry(), Logger: log.NewNopLogger(),
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		path, password string
		want           int
	}{
		{"/metrics", "old", http.StatusUnauthorized},
		{"/metrics", "new", http.StatusOK},
		{"/login", "", http.StatusOK},
	} {
		r, w := httptest.NewRequest("GET", test.path, nil), httptest.NewRecorder()
		r.SetBasicAuth("grace", test.password)
		handler.RequireSignIn(handler).ServeHTTP(w, r)
		if w.Code != test.want {
			t.Errorf("%+v: status %d", test, w.Code)
		}
	}
}
