package standalone

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
	bubble "github.com/hypervigil/hypervigil/internal/test/support/virtual"
	"github.com/hypervigil/hypervigil/internal/ui/ctl"
)

// fileWith writes a hypervigil.yml that ends with more, and other files beside it. Nothing connects to its cluster.
func fileWith(t *testing.T, more string, beside map[string]string) string {
	t.Helper()
	dir := ostest.HistoryDir(t)
	for name, text := range beside {
		check(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	check(t, os.WriteFile(filepath.Join(dir, "pass"), []byte("a password"), 0o600))
	file := filepath.Join(dir, "hypervigil.yml")
	check(t, os.WriteFile(file, []byte(`standalone: true
credentials: {a: {username: a, password_file: pass}}
clusters: [{name: hv-cl1, reader: a, operator: a, guest_operator: a, nodes: [{name: HV1, addresses: [hv1.invalid]}]}]
receiver: {ledger: {path: data/ledger.db}}
`+more), 0o600))
	return file
}

func TestNotifyIsCheckedAndShowsNoSecret(t *testing.T) {
	t.Parallel()
	for channels, want := range map[string]string{
		`slack_configs: [{api_url: "https://chat.example/SECRET"}]`:      "notify.people.slack_configs[0].api_url: this file must not contain secrets",
		`pagerduty_configs: [{routing_key: SECRET}]`:                     "such as routing_key_file",
		`slack_configs: [{api_url_file: "https://chat.example/SECRET"}]`: "is a URL",
		`pagerduty_configs: [{routing_key_file: SECRET}]`:                "notify.people.pagerduty_configs[0].routing_key_file: " + ostest.NoFile(),
		`email_configs: [{too: SECRET}]`:                                 "hypervigil.yml:5: notify.people.email_configs[0].too: unknown field",
		`email_configs: SECRET`:                                          "must be a list",
		`email_configs: [null]`:                                          "must be a list",
		`email: []`:                                                      `unknown field "email"`,
		`msteamsv2_configs: [{webhook_url_file: pass}]`:                  "does not contain a URL",
		`pagerduty_configs: [{routing_key_file: pass}]`:                  "",
	} {
		_, err := Check(fileWith(t, "notify: {people: {"+channels+"}}\n", nil))
		if got := fmt.Sprint(err); (err == nil) != (want == "") || !strings.Contains(got, want) || strings.Contains(got, "SECRET") {
			t.Errorf("%s: %v; want %q", channels, err, want)
		}
	}
	for field, valid := range map[string]bool{"routing_key_file": true, "routing_kye_file": false} { // the file is not read
		if err := CheckNotify(fileWith(t, "notify: {people: {pagerduty_configs: [{"+field+": missing}]}}\n", nil)); (err == nil) != valid {
			t.Errorf("CheckNotify with %s: %v", field, err)
		}
	}
}

func TestNotifyTestReachesEachKindAndNamesAFailure(t *testing.T) {
	t.Parallel()
	email, mails := mailServer(t)
	hook, requests := hookServer(t)
	refusing := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }))
	defer refusing.Close()
	file := fileWith(t, strings.ReplaceAll(`notify:
  people:
    `+email+`
    msteamsv2_configs: [{webhook_url_file: teams}]
    slack_configs: [{api_url_file: slack}]
    pagerduty_configs: [{routing_key_file: pass, url: HOOK/pagerduty}]
    opsgenie_configs: [{api_key_file: pass, api_url: HOOK/opsgenie/}]
    webhook_configs: [{url: HOOK/webhook}]
  news: {webhook_configs: [{url_file: refusing}]}
`, "HOOK", hook), map[string]string{"teams": hook + "/teams", "slack": hook + "/slack", "refusing": refusing.URL + "/SECRET"})

	var out strings.Builder
	code := ctl.Program{Name: "hypervigil", Notify: TestNotify}.Run(t.Context(), []string{"notify", "test", "--config=" + file}, &out, &out)
	got := out.String()
	if code != 1 || !strings.Contains(got, "notify.news.webhook_configs[0]: FAILED: HTTP status 403") || strings.Contains(got, "SECRET") {
		t.Errorf("exit status %d, want 1 and the failure without its URL:\n%s", code, got)
	}
	for _, kind := range config.ChannelKinds() {
		if !strings.Contains(got, "notify.people."+kind+"[0]: sent") {
			t.Errorf("nothing sent to %s:\n%s", kind, got)
		}
	}
	const title = "Test message from Hypervigil"
	if len(mails.with("Subject: "+title+". Nothing is wrong.", "text/plain", "An operator is testing")) != 1 ||
		len(mails.with("html"))+len(mails.with("alertname"))+len(requests.with("/#/alerts")) > 0 {
		t.Errorf("want our own text, and no link to Alertmanager:\n%s\n%s", mails.with(), requests.with())
	}
	for _, path := range []string{"/teams", "/slack", "/pagerduty", "/opsgenie", "/webhook"} {
		if n := len(requests.with(path, title)); n != 1 {
			t.Errorf("%d messages at %s, want 1", n, path)
		}
	}
	if len(mails.with("Subject: "+title)) != 1 {
		t.Errorf("mails: %q", mails.with())
	}
}

func TestADeadChannelStopsNoStart(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for some seconds")
	}
	bubble.Test(t, func(t *testing.T) {
		_, file := newLab(t, "notify: {people: {email_configs: [{to: dba@corp.example, smarthost: 'mail.invalid:25'}]}}\n")
		p := start(t, file)
		const problem = "notify.people.email_configs[0].from: is missing"
		until(t, "the channel's problem on the console", func() bool { return p.shows("/api/v1/overview", problem) })
		if _, body := p.request("POST", "/-/reload", ""); !strings.Contains(body, problem) {
			t.Errorf("the reload answers %s, want %q", body, problem)
		}
	})
}
