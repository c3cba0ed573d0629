package console_test

import (
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// change changes the incident of the browser's state.
func (b *browser) change(change func(*incident.State, *incident.Incident)) {
	s := *b.state.Load()
	i, _ := s.Incidents.Get("one")
	change(&s, &i)
	s.Incidents = s.Incidents.With(i)
	b.state.Store(&s)
}

// TestOneFaultHasOneCard: its alerts are folded into it, on the first page and on that of the VM.
func TestOneFaultHasOneCard(t *testing.T) {
	t.Parallel()
	b := newBrowser(t)
	i, _ := b.state.Load().Incidents.Get("one")
	b.alerts.Store(&overview.Alerts{At: time.Now(), Firing: []overview.Alert{
		{VM: i.VM, Instance: i.Instance, Name: "SQLServerDown", Severity: "critical", Summary: "It is down.", Recovery: true},
		{VM: i.VM, Instance: i.Instance, Name: "SQLServerUnreachable", Severity: "critical", Summary: "It needs you.", Description: "Run a command."},
	}})
	for _, path := range []string{"/", "/vms/hv-cl1/SQL01"} {
		page := b.send("GET", path, nil).Body.String()
		if strings.Contains(page, "Firing alerts") || strings.Contains(page, "Run a command.") || !strings.Contains(page, ">2 alerts<") ||
			!strings.Contains(page, `href="/incidents/one">Review plan`) {
			t.Errorf("GET %s: want the alerts folded, and the button of the plan:\n%s", path, page)
		}
	}
}

// TestAHintWithOurCommandHasAButton, and the hint stands only once on the page.
func TestAHintWithOurCommandHasAButton(t *testing.T) {
	t.Parallel()
	until := time.Now().Add(time.Hour)
	for want, v := range map[string]guard.Verdict{
		`action="/ui/pauses/p/end"`: guard.Verdict{Guard: "G21", Reason: "paused"}.WithHint(guard.Hint{Text: "to end the pause, run:", Command: "the-command"}),
		`href="/vms/hv-cl1/SQL01?do=do-reset_vm#do-reset_vm"`: guard.Verdict{Guard: "G14", Reason: "cool_down"}.WithHint(guard.Hint{
			Text: "to act without waiting, run:", Command: "the-command",
		}),
	} {
		b := newBrowser(t)
		b.signIn()
		b.change(func(s *incident.State, i *incident.Incident) {
			v.Name, v.Outcome, v.Detail, v.Until = "a check", guard.Hold, "it waits", until
			i.Phase, i.Offer, i.Verdicts, i.Ladder, i.Rung = incident.Waiting, nil, []guard.Verdict{v}, []remedy.Rung{remedy.ResetVM}, 0
			s.Pauses = map[string]guard.Pause{"p": {ID: "p", Owner: "bob", Expires: until}}
		})
		if page := b.send("GET", "/incidents/one", nil).Body.String(); strings.Count(page, want) != 1 || strings.Count(page, "the-command") != 1 {
			t.Errorf("want %s and the command, each once:\n%s", want, page)
		}
	}
}

// TestWhatHealedShowsNoGrowingTime, which would read as downtime.
func TestWhatHealedShowsNoGrowingTime(t *testing.T) {
	t.Parallel()
	b := newBrowser(t)
	b.change(func(_ *incident.State, i *incident.Incident) {
		i.Phase, i.Offer, i.Healthy, i.OpenedAt = incident.Verifying, nil, 1, time.Now().Add(-56*time.Second)
		i.HealthyAt = i.OpenedAt.Add(4 * time.Second)
	})
	for path, want := range map[string]string{"/": "back since <time", "/incidents/one": "proven healthy after 4 s"} {
		if page := b.send("GET", path, nil).Body.String(); !strings.Contains(page, want) {
			t.Errorf("GET %s lacks %q:\n%s", path, want, page)
		}
	}
}

// TestRetry: the page says when the next try is, and an approver gets one before that unless it could lock the account.
func TestRetry(t *testing.T) {
	t.Parallel()
	b, next := newBrowser(t), time.Now().Add(49*time.Minute)
	b.process.Rejected = []overview.RejectedAccount{
		{Credential: "monitor", By: []string{"sql01:1433"}, NextTry: next},
		{Credential: "reader", By: []string{"HV1"}, NextTry: next, RetryFrom: time.Now().Add(time.Minute)},
	}
	b.send("POST", "/ui/credentials/monitor/retry", url.Values{})
	b.signIn()
	page := b.send("GET", "/", nil).Body.String()
	if !strings.Contains(page, next.UTC().Format("15:04:05")) || strings.Count(page, "/retry") != 1 {
		t.Errorf("want the next try, and one button:\n%s", page)
	}
	for _, name := range []string{"reader", "unknown", "monitor"} {
		b.send("POST", "/ui/credentials/"+name+"/retry", url.Values{})
	}
	if got := strings.Join(b.retried, " "); got != "monitor" || !strings.Contains(b.effects, "password retry requested") {
		t.Errorf("tried %q with the effects %s; want monitor once, and an audit entry", got, b.effects)
	}
}
