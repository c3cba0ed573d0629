package receiver

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/alerting/alertmanager"
	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
	"github.com/hypervigil/hypervigil/rules"
)

func failingMail(since time.Time) overview.Channel {
	return overview.Channel{Name: "mail to dba", Pages: true, FailingSince: since, Answer: "530 <!channel>", Remedy: "Correct the password."}
}

func through(channels ...overview.Channel) overview.Delivery {
	return overview.Delivery{Channels: channels}
}

func TestWhyTheHeartbeatStops(t *testing.T) {
	t.Parallel()
	now := time.Now()
	ago := func(minutes time.Duration) time.Time { return now.Add(-minutes * time.Minute) }
	well := incident.State{LastWatchdog: now}
	full := incident.State{LastWatchdog: ago(4), Unwritten: &incident.Unwritten{Since: ago(4)}}
	teams := overview.Channel{Name: "Teams", Pages: true, Checked: now}
	news := failingMail(ago(60))
	news.Pages = false
	for name, tt := range map[string]struct {
		state    incident.State
		delivery overview.Delivery
		want     stopReason
	}{
		"all is well":             {state: well},
		"after the start":         {state: incident.State{Started: now}, want: awaitsWatchdog},
		"no Watchdog":             {state: incident.State{LastWatchdog: ago(4)}, want: watchdogMissing},
		"a slow write":            {state: incident.State{LastWatchdog: now, Unwritten: &incident.Unwritten{Since: now}}, want: ledgerStalls},
		"a full disk":             {state: full, want: ledgerUnwritten},
		"an overload pages":       {state: incident.State{LastWatchdog: now, Overloaded: time.Minute}},
		"the driver is stuck":     {state: incident.State{LastWatchdog: now, StuckSince: now}, want: driverStuck},
		"a page waits 1 min":      {state: well, delivery: overview.Delivery{UnreachedSince: ago(1)}},
		"a page waits 2 min":      {state: well, delivery: overview.Delivery{UnreachedSince: ago(2)}, want: pagesUnreached},
		"the only channel fails":  {state: well, delivery: through(failingMail(ago(2))), want: pagesUnreached},
		"the second one just did": {state: well, delivery: through(failingMail(ago(60)), failingMail(ago(1)))},
		"another channel works":   {state: well, delivery: through(failingMail(ago(60)), teams)},
		"only news fail":          {state: well, delivery: through(news)},
	} {
		v := vitals{state: &tt.state, delivery: tt.delivery, now: now}
		if got := v.stopReason(); got != tt.want {
			t.Errorf("%s: stopReason = %q, want %q", name, got, tt.want)
		}
	}
}

// callLog is an outside service without a network.
type callLog struct {
	mu      sync.Mutex
	bodies  []string // empty for a heartbeat
	refusal *refusal
}

func (l *callLog) call(_ context.Context, _ config.Secret, body []byte) *refusal {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.bodies = append(l.bodies, string(body))
	return l.refusal
}

func (l *callLog) refuse(r *refusal) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.refusal = r
}

// took returns the calls since it was last called.
func (l *callLog) took() (beats int, alarms []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, body := range l.bodies {
		if body == "" {
			beats++
		} else {
			alarms = append(alarms, body)
		}
	}
	l.bodies = nil
	return beats, alarms
}

func TestTheAlarmIsCalledOnceAndTheHeartbeatResumes(t *testing.T) {
	t.Parallel()
	h := config.Heartbeat{URLFile: secretFile(t, "https://service.example/a"), AlarmURLFile: secretFile(t, "https://service.example/b")}
	unwritten := func(b *beating, u *incident.Unwritten) {
		next := *b.newest.Load()
		next.Unwritten = u
		b.newest.Store(&next)
	}
	for name, tt := range map[string]struct {
		begin     func(*beating)
		wantBeats int
		wantText  string
	}{
		"the only channel fails": {
			func(b *beating) { b.outbox.Store(new(through(failingMail(time.Now())))) },
			2, "Mail to dba fails. 530 (!channel). Correct the password.",
		},
		"the driver is stuck": {
			func(b *beating) { b.newest.Store(&incident.State{LastWatchdog: time.Now(), StuckSince: time.Now()}) }, 0, "it is stuck",
		},
		"the disk is full, and the probe passes": {
			func(b *beating) { unwritten(b, &incident.Unwritten{Since: time.Now(), Why: "no space left"}) }, 0, "no space left",
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			var service callLog
			b, end := beat(t, h, service.call)
			defer end()
			b.pass(2, true)
			service.took()
			tt.begin(b)
			b.pass(10, true)
			if beats, alarms := service.took(); beats != tt.wantBeats || len(alarms) != 1 || !strings.Contains(alarms[0], tt.wantText) {
				t.Errorf("%s: %d heartbeats and the alarms %q, want %d and one with %q", name, beats, alarms, tt.wantBeats, tt.wantText)
			}
			b.outbox.Store(&overview.Delivery{})
			b.newest.Store(&incident.State{LastWatchdog: time.Now()})
			b.pass(2, true)
			if beats, alarms := service.took(); beats != 2 || len(alarms) > 0 {
				t.Errorf("%s, afterwards: %d heartbeats and the alarms %q, want 2 and none", name, beats, alarms)
			}
		})
	}
}

func TestTheHeartbeatServiceIsAChannel(t *testing.T) {
	t.Parallel()
	h := config.Heartbeat{URLFile: secretFile(t, "https://service.example/hunter2")}
	synctest.Test(t, func(t *testing.T) {
		var service callLog
		b, end := beat(t, h, service.call)
		defer end()
		if got := b.channels(); len(got) != 1 || !got[0].Unchecked() {
			t.Errorf("before the first call: channels = %+v, want one that is unchecked", got)
		}
		alerts := func() []overview.Alert {
			return overview.ChannelAlerts(through(b.channels()...), func(overview.Alert) bool { return false }, time.Now())
		}
		service.refuse(&refusal{reason: dial.Protocol, status: http.StatusNotFound})
		b.pass(3, true)
		got := alerts()
		if len(got) != 1 || got[0].Summary != "The heartbeat service fails." || !strings.Contains(got[0].Description, "HTTP status 404") {
			t.Errorf("alerts = %+v, want one about the service with its answer", got)
		}
		service.refuse(nil)
		b.pass(1, true)
		if got := alerts(); len(got) > 0 {
			t.Errorf("after the repair: alerts = %+v, want none", got)
		}
	})
}

func TestTheAlertAboutAChannel(t *testing.T) {
	t.Parallel()
	now := time.Now()
	s := incident.New(&config.Config{Clusters: []*config.Cluster{{Name: "c"}}}, now)
	labels := map[string]string{
		"alertname": rules.ChannelFailing, "hypervigil": "tell", "severity": "critical", "receiver": "c", "channel": "mail to dba",
	}
	raised := []alertmanager.Firing{{Labels: labels, StartsAt: now.Add(-time.Hour)}}
	mail := failingMail(now.Add(-2 * time.Minute))
	asNews := mail
	asNews.Pages = false
	for name, tt := range map[string]struct {
		delivery overview.Delivery
		firing   []alertmanager.Firing
		want     string
	}{
		"too early":                {delivery: through(failingMail(now.Add(-time.Minute)))},
		"after two minutes":        {delivery: through(mail), want: "fires"},
		"in both news and people":  {delivery: through(asNews, mail), want: "fires"},
		"it fails after a restart": {delivery: through(failingMail(now)), firing: raised, want: "fires"},
		"unknown after a restart":  {delivery: through(overview.Channel{Name: mail.Name}), firing: raised, want: "fires"},
		"it works again":           {delivery: through(overview.Channel{Name: mail.Name, Checked: now}), firing: raised, want: "ends"},
		"it was removed":           {firing: raised, want: "ends"},
	} {
		got := ""
		for _, n := range ownNotices(&s, tt.delivery, tt.firing, "", now) {
			got += map[bool]string{true: "fires", false: "ends"}[n.EndsAt.After(now)]
			if diff := cmp.Diff(labels, n.Labels); diff != "" {
				t.Errorf("%s: labels (-want +got):\n%s", name, diff)
			}
		}
		if got != tt.want {
			t.Errorf("%s: the alert %q, want %q", name, got, tt.want)
		}
	}
	if got := ownNotices(&s, through(asNews), nil, "", now); len(got) != 1 || got[0].Labels["severity"] != "warning" {
		t.Errorf("a channel for news: %+v, want one warning", got)
	}
}

func TestWhenASeparateAlertmanagerReachesNobody(t *testing.T) {
	t.Parallel()
	const site = `
route:
  receiver: chat
  routes: [{receiver: oncall, matchers: [severity="critical"]}]
receivers:
  - {name: chat, slack_configs: [{}]}
  - {name: oncall, email_configs: [{}], webhook_configs: [{}]}
`
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/api/v2/status" {
			http.NotFound(w, r)
			return
		}
		_ = json.NewEncoder(w).Encode(map[string]any{"config": map[string]string{"original": site}})
	}))
	defer server.Close()
	now := time.Now()
	for _, tt := range []struct {
		name, path, failing string // failing has the labels of each alert, as integration/receiver_name; after a + some requests succeed
		wantUnreached       bool
	}{
		{"nothing fails", "", "", false},
		{"a chat that gets no pages", "", "slack", false},
		{"one of two pagers", "", "email", false},
		{"the mailbox of another team", "", "email+ webhook", false},
		{"webhooks succeed to the receiver itself", "", "email webhook+", true},
		{"both pagers", "", "email webhook", true},
		{"both, with their receiver", "", "email/oncall webhook/oncall", true},
		{"the webhook of another team", "", "email/oncall webhook/web", false},
		{"the pagers are not known", "/missing", "slack", true},
	} {
		var firing []alertmanager.Firing
		for alert := range strings.FieldsSeq(tt.failing) {
			alert, some := strings.CutSuffix(alert, "+")
			annotations := map[string]string{"succeeded": map[bool]string{true: "some", false: "none"}[some]}
			kind, receiver, _ := strings.Cut(alert, "/")
			labels := map[string]string{"alertname": rules.AlertmanagerFailing, "integration": kind, "receiver_name": receiver}
			firing = append(firing, alertmanager.Firing{Labels: labels, Annotations: annotations, StartsAt: now.Add(-time.Hour), Silenced: true})
		}
		cfg := &config.Config{Receiver: config.Receiver{Alertmanagers: []config.Alertmanager{{URL: server.URL + tt.path}}}}
		s := &separateChannels{config: func() *config.Config { return cfg }}
		s.note(t.Context(), firing)
		d := through(s.channels()...)
		if got := !d.Unreached().IsZero(); got != tt.wantUnreached || len(d.Faults(now)) == 0 && len(firing) > 0 {
			t.Errorf("%s: unreached = %t with the faults %+v, want %t, and a fault for an alert", tt.name, got, d.Faults(now), tt.wantUnreached)
		}
		if got := overview.ChannelAlerts(d, func(overview.Alert) bool { return false }, now); len(got) > 0 {
			t.Errorf("%s: the receiver repeats the alert of the rule: %+v", tt.name, got)
		}
	}
}
