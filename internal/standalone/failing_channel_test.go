//go:build !race

package standalone

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/neighbours"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
	"github.com/hypervigil/hypervigil/internal/test/support/proof"
	"github.com/hypervigil/hypervigil/rules"
)

// heartbeatCalls returns what the heartbeat service has accepted at a path.
func (v *virtual) heartbeatCalls(path string) []neighbours.Request {
	return slices.DeleteFunc(v.heartbeat.Accepted(), func(r neighbours.Request) bool { return r.Path != path })
}

// TestTheAlarmReportsThatTheOnlyChannelFails although no page is due.
func TestTheAlarmReportsThatTheOnlyChannelFails(t *testing.T) {
	onlyMail := func(v *virtual) string {
		return "notify: {people: {email_configs: [" + mailTo(peopleAddress, v.mail) + "]}}\n"
	}
	site{spec: model.Spec{}, mode: config.Act, notify: onlyMail}.play(t, func(v *virtual) {
		ready := v.get("/-/ready")
		v.mail.Set(neighbours.Refuses)
		v.within(10*time.Minute, "the alarm", func() bool { return len(v.heartbeatCalls(alarmPath)) > 0 })
		beats := len(v.heartbeatCalls(heartbeatPath))
		for command, want := range map[string]int{"hypervigil status": 3, "hypervigil preflight --config " + v.file: 1} {
			if code, out := v.command(command); code != want || !strings.Contains(out, "554") {
				t.Errorf("%s: exit status %d, want %d and the server's answer: %s", command, code, want, out)
			}
		}
		if got := v.get("/-/ready"); got != ready {
			t.Errorf("/-/ready = %q, want %q as before", got, ready)
		}
		time.Sleep(2 * time.Minute)
		alarms := v.heartbeatCalls(alarmPath)
		if len(alarms) != 1 || !strings.Contains(alarms[0].Body, "554") || len(v.heartbeatCalls(heartbeatPath)) != beats {
			t.Errorf("alarms = %+v, want one with the server's answer, and no heartbeat after it", alarms)
		}
		v.mail.Set(neighbours.Works)
		v.within(6*time.Minute, "a heartbeat", func() bool { return len(v.heartbeatCalls(heartbeatPath)) > beats })
		if h := v.overview().Headline; h.State != overview.Healthy {
			t.Errorf("after the repair: headline = %+v", h)
		}
	})
}

func TestAChannelThatWorksReportsThoseThatFail(t *testing.T) {
	proof.Need(t)
	site{spec: model.Spec{}, mode: config.Act}.play(t, func(v *virtual) {
		v.mail.Set(neighbours.Refuses)
		v.within(10*time.Minute, "a page", func() bool { return len(v.sent()) > 0 })
		time.Sleep(4 * time.Minute)
		pages := v.sent()
		if len(pages) != 1 || pages[0].Labels["alertname"] != rules.ChannelFailing {
			t.Fatalf("got %s, want one page about both mailboxes", describe(pages, firstStart))
		}
		if description := pages[0].Annotations["description"]; !strings.Contains(description, "554") {
			t.Errorf("the page lacks the server's answer: %s", description)
		}
		if alarms := v.heartbeatCalls(alarmPath); len(alarms) > 0 {
			t.Errorf("alarms = %+v, want none while the pager works", alarms)
		}
	})
}
