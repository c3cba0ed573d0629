package ctl

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hypervigil/hypervigil/internal/test/support/rulestest"
)

func TestProblemQueriesNameWhatIsExported(t *testing.T) {
	t.Parallel()
	known := rulestest.Load(t, "../../..")
	for _, q := range problemQueries {
		for _, wrong := range known.Check(strings.ReplaceAll(q.query, "$of", `cluster="a"`), nil) {
			t.Errorf("%s: %s", q.query, wrong)
		}
	}
}

// TestReadingsThatAreMissing must not look healthy. TestRunbooksShowTheFault in package standalone has the real program.
func TestReadingsThatAreMissing(t *testing.T) {
	t.Parallel()
	mux := http.NewServeMux()
	mux.HandleFunc("/one/prometheus/api/v1/targets", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"data": {"activeTargets": [{"labels": {"cluster": "a", "vm": "SQL01", "instance": "a/SQL01"}}, {"labels": {}},
			{"labels": {"vm": "DB7", "job": "fast"}, "lastScrape": "2026-01-01T00:00:00Z"}, {"labels": {"vm": "DB7", "job": "slow"}}]}}`)
	})
	mux.HandleFunc("/one/prometheus/api/v1/query", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{}`) })
	server := httptest.NewServer(mux)
	defer server.Close()
	for _, test := range []struct {
		path, name, want string
		code             int
	}{
		{"/one", "sql01", "a/SQL01 was not read yet.", exitOK},
		{"/one", "DB7", "Not read yet: slow\n", exitOK},
		{"/one", "SQL1", "did you mean SQL01?", exitError},
		{"/one", "printer", `no readings of "printer" found`, exitError},
		{"/separate", "SQL01", "with the separate programs, use the query", exitError},
	} {
		var out strings.Builder
		code := Run(t.Context(), []string{"readings", test.name, "--receiver.url", server.URL + test.path}, &out, &out)
		if code != test.code || !strings.Contains(out.String(), test.want) {
			t.Errorf("%+v: exit status %d: %s", test, code, &out)
		}
	}
}
