package standalone

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/hypervigil/hypervigil/internal/test/support/accesstest"
	"github.com/hypervigil/hypervigil/internal/ui/console"
	"github.com/hypervigil/hypervigil/internal/ui/ctl"
	"github.com/hypervigil/hypervigil/receiver"
)

// The subtests share one program, and change nothing that another one reads.
func TestTheRunningProgram(t *testing.T) {
	t.Parallel()
	_, file := newLab(t, "")
	p := start(t, file)

	t.Run("lets in whom guides/security.md says", func(t *testing.T) {
		const stranger, approver = "a stranger", "an approver"
		web := p.Web()
		accesstest.Compare(t, accesstest.Door{
			Table: "Requests for metrics and alerts", Routes: slices.Collect(maps.Keys(p.routes())),
			People: []string{stranger, approver, accesstest.ForeignPage}, Who: map[string][]string{"anyone": {stranger, approver}, "nobody": {}},
			Enters: func(q accesstest.Request, _, person string) bool {
				r, w := httptest.NewRequest(q.Method, "http://127.0.0.1"+q.Path, http.NoBody), httptest.NewRecorder()
				switch person {
				case approver:
					r.Header.Set(console.ApprovalHeader, approverToken)
				case accesstest.ForeignPage:
					accesstest.AsForeignPage(r)
				}
				web.ServeHTTP(w, r)
				if w.Code == http.StatusNotFound || w.Code == http.StatusMethodNotAllowed {
					t.Errorf("%s %s is unknown: %s", q.Method, q.Path, w.Body)
				}
				return w.Code != http.StatusForbidden
			},
		})
	})

	t.Run("has no other door", func(t *testing.T) {
		for _, path := range []string{"/webhook", "/exporter/-/reload", "/prometheus/api/v1/write", "/prometheus/api/v1/admin/tsdb/delete_series"} {
			if code, _ := p.request("POST", path, "{}"); code != http.StatusNotFound {
				t.Errorf("POST %s: %d, want 404", path, code)
			}
		}
	})

	t.Run("is no image of another site", func(t *testing.T) {
		for _, path := range []string{"/prometheus/api/v1/query?query=1", "/exporter/sd", "/api/v1/audit"} {
			r := httptest.NewRequest("GET", "http://127.0.0.1"+path, http.NoBody)
			accesstest.AsForeignPage(r)
			r.Header.Set("Sec-Fetch-Dest", "image")
			w := httptest.NewRecorder()
			p.Web().ServeHTTP(w, r)
			if w.Code != http.StatusForbidden {
				t.Errorf("%s: %d, want 403", path, w.Code)
			}
		}
	})

	t.Run("explains a wrong query", func(t *testing.T) {
		for request, want := range map[string]string{
			"query?query=sum(":                                  "parse error",
			"query?query=max_over_time(up[1y:])":                "a subquery has",
			"query?query=1&time=NaN":                            "is not a time",
			"query_range?query=1&start=0&end=1&step=0":          "is not a duration",
			"query_range?query=1&start=2&end=1&step=1":          "end must not be before start",
			"query_range?query=1&start=0&end=1000000000&step=1": "use a longer step",
			"series":          "at least one selector",
			"labels?limit=-1": "is not a number",
		} {
			if code, body := p.request("GET", "/prometheus/api/v1/"+request, ""); code != http.StatusBadRequest || !strings.Contains(body, want) {
				t.Errorf("%s: %d %s, want 400 with %q", request, code, body, want)
			}
		}
	})

	t.Run("has the metrics of the manual", func(t *testing.T) {
		var own []string
		for _, family := range must(p.alerting().prometheus.Registry.Gather()) {
			if strings.HasPrefix(family.GetName(), "hypervigil_") {
				own = append(own, family.GetName())
			}
		}
		want := string(must(os.ReadFile("testdata/metrics.prom")))
		check(t, testutil.GatherAndCompare(p.alerting().prometheus.Registry, strings.NewReader(want), own...))
		if n := strings.Count(want, "# TYPE"); n != len(own) {
			t.Errorf("the program has %v, the file %d metrics", own, n)
		}
	})

	t.Run("warns in the console", func(t *testing.T) {
		if !p.shows("/", "nobody is notified if this program or its machine stops") {
			t.Error("no warning without a heartbeat")
		}
	})

	t.Run("takes silences from the command line", func(t *testing.T) {
		run := func(want string, args ...string) string {
			t.Helper()
			var out strings.Builder
			ctl.Run(t.Context(), append(args, "--receiver.url="+p.url), &out, &out)
			if !strings.Contains(out.String(), want) {
				t.Fatalf("%s: %q, want %q", args, out.String(), want)
			}
			return out.String()
		}
		token := "--token-file=" + strings.Replace(file, "hypervigil.yml", "ada.token", 1)
		run("403", "silence", "--vm=sql01", "--reason=new disks")
		set := run("SQLServerDown of hv-lab/SQL01", "silence", "SQLServerDown", "--vm=sql01", "--reason=new disks", "--for=7d", token)
		id := regexp.MustCompile(`unsilence --receiver\.url \S+ --token-file \S+ (\w+)`).FindStringSubmatch(set)[1]
		run(id, "silences")
		run("has ended", "unsilence", id, token)
		run("ClusterVolumeFull names no VM", "silence", "ClusterVolumeFull", "--vm=sql01", "--reason=fixed size", token)
		run("Nothing is silenced", "silences")
		run("SQLServerJobFailed", "silence", "sqlserverjobfailed", "--vm=sql01", "--job=Nightly import", "--reason=known", token)
		run("SQLServerJobFailed of hv-lab/SQL01 for job Nightly import", "silences")
		if !p.shows("/api/v1/audit", `"event":"silence ended","cluster":"hv-lab","vm":"SQL01","by":"ada"`) {
			t.Error("the audit record lacks the end of the silence")
		}
	})

	t.Run("keeps its folder from a second one", func(t *testing.T) {
		if _, err := New(offlineOptions(file)); err == nil || !strings.Contains(err.Error(), "another hypervigil uses") {
			t.Errorf("New() = %v", err)
		}
		if _, err := receiver.Check(file); err == nil || !strings.Contains(err.Error(), "hypervigil serve") {
			t.Errorf("the separate receiver takes the file: %v", err)
		}
	})

	t.Run("reloads all or nothing", func(t *testing.T) {
		text := string(must(os.ReadFile(file)))
		chat, _ := hookServer(t)
		hook := "notify: {news: {webhook_configs: [{url: '" + chat + "/SECRET', http_config: "
		for _, step := range []struct{ more, answer, successful string }{
			{"notify: {people: {email_configs: [{too: x}]}}", "email_configs[0].too: unknown field", "0"},
			{"notify: {people: {webhook_configs: [{url: 'https://chat.example/%SECRET'}]}}", "url: must be a URL", "0"},
			{hook + "{http_headers: {X-Key: {values: [SECRET]}}}}]}}", "reloaded", "1"},
			{hook + "{oauth2: {client_id: a, token_url: '" + chat + "', client_secret_file: ada.token, endpoint_params: {k: SECRET}}}}]}}", "reloaded", "1"},
			{"history: {keep: 9d}", "needs a restart", "0"},
			{"notify: {news: {slack_configs: [{app_token_file: ada.token, app_url: '" + chat + "', channel: changed}]}}", "reloaded", "1"},
		} {
			check(t, os.WriteFile(file, []byte(text+step.more), 0o600))
			if _, body := p.request("POST", "/-/reload", ""); !strings.Contains(body, step.answer) {
				t.Errorf("%s: %s, want %q", step.more, body, step.answer)
			}
			if p.shows("/api/v1/overview", "SECRET") {
				t.Errorf("%s: the console shows the key", step.more)
			}
			if p.shows("/alertmanager/api/v2/status", "SECRET") {
				t.Errorf("%s: Alertmanager's status shows the key", step.more)
			}
			if !p.shows("/metrics", "hypervigil_receiver_config_last_reload_successful "+step.successful) {
				t.Errorf("%s: the metric of the reload is not %s", step.more, step.successful)
			}
		}
		if !p.shows("/alertmanager/api/v2/status", "channel: changed") {
			t.Error("Alertmanager has the old routes")
		}
		if before := p.files; p.Reload() != nil || p.files != before {
			t.Error("a reload without a change fails, or replaces the routes")
		}
	})
}
