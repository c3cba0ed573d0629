//go:build !race

package standalone

import (
	"cmp"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/test/support/proof"
)

// everyKindOfChannel sends each message by mail, and to the pager in the formats of all other channels.
func everyKindOfChannel(v *virtual) string {
	channels := fmt.Sprintf(`
    email_configs: [%s]
    webhook_configs: [{url: '%[2]s/hook'}]
    slack_configs: [{api_url_file: ./slack.url}]
    msteamsv2_configs: [{webhook_url_file: ./teams.url}]
    pagerduty_configs: [{url: '%[2]s/pagerduty', routing_key_file: ./ada.token}]
    opsgenie_configs: [{api_url: '%[2]s/opsgenie/', api_key_file: ./ada.token}]
`, mailTo(peopleAddress, v.mail), v.pager.URL)
	v.write("slack.url", v.pager.URL+"/slack")
	v.write("teams.url", v.pager.URL+"/teams")
	return "notify:\n  people:" + channels + "  news:" + channels
}

// messagesOfAnEvening causes messages of the receiver and of the rules, and returns their texts by the path of their channel.
func (v *virtual) messagesOfAnEvening() map[string]string {
	must(v.lab.Inject(model.Request{Fault: model.ServiceCrash, VM: "SQL01"}))
	time.Sleep(4 * time.Minute)
	must(v.lab.Inject(model.Request{Fault: model.ServiceStop, VM: "SQL01"}))
	time.Sleep(4 * time.Minute)
	v.stopPrometheus()
	time.Sleep(4 * time.Minute)
	texts := map[string]string{}
	for _, mail := range v.mail.Mailbox() {
		texts["mail"] += mail.Text + mail.HTML
	}
	for _, request := range v.pager.Accepted() {
		channel, _, _ := strings.Cut(request.Path[1:], "/")
		texts[channel] += request.Body
	}
	for _, channel := range []string{"mail", "hook", "slack", "teams", "pagerduty", "opsgenie"} {
		if !strings.Contains(texts[channel], "SQL01") {
			v.t.Errorf("%s got no message about SQL01", channel)
		}
	}
	return texts
}

var anyLink = regexp.MustCompile(`https?://[^\s"'\\|<>)]+`)

// linksIn lists the links in a message. The schema of a card for Teams is none.
func linksIn(text string) []string {
	return anyLink.FindAllString(strings.ReplaceAll(text, "http://adaptivecards.io/", ""), -1)
}

func TestEveryLinkOfAMessageWorks(t *testing.T) {
	proof.Need(t)
	const console = "https://hypervigil.corp.example"
	external := func(_ *virtual, o *Options) { o.URL = console }
	site{spec: cluster(model.Fault{}), mode: config.Act, notify: everyKindOfChannel, flags: external}.play(t, func(v *virtual) {
		all := map[string]bool{}
		for channel, text := range v.messagesOfAnEvening() {
			if !strings.Contains(text, console+"/runbooks/") {
				t.Errorf("%s got no link to a runbook", channel)
			}
			for _, link := range linksIn(text) {
				all[link] = true
			}
		}
		for link := range all {
			w := httptest.NewRecorder()
			request := httptest.NewRequest(http.MethodGet, link, nil)
			request.URL.Path = cmp.Or(request.URL.Path, "/") // as a browser does
			v.web.ServeHTTP(w, request)
			if !strings.HasPrefix(link, console) || w.Code != http.StatusOK {
				t.Errorf("a message links to %s: status %d", link, w.Code)
			}
		}
		for _, link := range []string{"/vms/hv-lab/SQL01", "/runbooks/HypervigilPrometheusDown"} {
			if !all[console+link] {
				t.Errorf("no message links to %s: %v", link, all)
			}
		}
	})
}

func TestAConsoleOnLoopbackGetsNoLinks(t *testing.T) {
	proof.Need(t)
	loopback := func(_ *virtual, o *Options) { o.URL = "http://127.0.0.1:9878" }
	site{spec: cluster(model.Fault{}), mode: config.Act, notify: everyKindOfChannel, flags: loopback}.play(t, func(v *virtual) {
		for channel, text := range v.messagesOfAnEvening() {
			if links := linksIn(text); len(links) > 0 {
				t.Errorf("%s got the links %q", channel, links)
			}
			if !strings.Contains(text, "hypervigil runbook HypervigilPrometheusDown") {
				t.Errorf("%s got no command for the runbook:\n%s", channel, text)
			}
		}
		if report := v.get("/api/v1/preflight"); !strings.Contains(report, "hypervigil console share") {
			t.Errorf("preflight does not say how to get links:\n%s", report)
		}
	})
}
