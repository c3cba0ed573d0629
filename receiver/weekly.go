package receiver

import (
	"context"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"

	"github.com/hypervigil/hypervigil/internal/alerting/alertmanager"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/history"
	"github.com/hypervigil/hypervigil/internal/reporting/news"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
	"github.com/hypervigil/hypervigil/internal/reporting/report"
	"github.com/hypervigil/hypervigil/rules"
)

const (
	weeklyEvery = 30 * time.Second
	// weeklyMakeUp is how late the message is still sent, if the receiver or Alertmanager did not run at its time.
	weeklyMakeUp = 2 * time.Hour
	// weeklyLifetime is how long its alert fires. It is shorter than the repeat_interval of routes that were not generated again.
	weeklyLifetime = weeklyMakeUp + 2*weeklyQuiet
	// weeklyQuiet is how long the alert is muted before and after its end. The channels of people report ends, and this one means nothing.
	weeklyQuiet = 10 * time.Minute
	// weeklySettle is how long the message waits for the first answers after a start, and for the last seconds of the history.
	weeklySettle = 2 * time.Minute
)

// weekly posts the message of receiver.weekly_message. The labels of its alert depend only on the week. So Alertmanager sends it once,
// however often it is posted, and by whichever leader.
type weekly struct {
	state   func() *incident.State
	history func() *history.Book // nil before the first write
	view    func(now time.Time) overview.Overview
	post    func(ctx context.Context, list []alertmanager.Notice) error
	url     func() string // of the console, without a trailing slash; empty if there is none
	logger  log.Logger

	failed bool // the last post failed, which was logged
}

// run posts the message of each week until ctx ends.
func (w *weekly) run(ctx context.Context) { every(ctx, weeklyEvery, w.postDue) }

// postDue posts the message while it is due. It logs only the first of a series of failures.
func (w *weekly) postDue(ctx context.Context) {
	facts := news.Facts{State: w.state(), History: orEmpty(w.history()), Now: time.Now()}
	week, due := dueWeek(facts)
	if !due {
		return
	}
	text := news.Week(facts, week, w.view(facts.Now))
	notice := alertmanager.Notice{
		Labels: map[string]string{
			"alertname": rules.WeeklyMessage, "hypervigil": "tell", "severity": "info", "receiver": receiverName(facts.State),
			"week": week.To.UTC().Format(time.RFC3339),
		},
		Annotations: map[string]string{"summary": text.Summary, "description": text.Description},
		StartsAt:    week.To, EndsAt: week.To.Add(weeklyLifetime), URL: w.url(),
	}
	if w.url() != "" {
		notice.Annotations["console_url"] = w.url()
	}
	ctx, cancel := context.WithTimeout(ctx, actionAlertsTimeout)
	defer cancel()
	err := w.post(ctx, []alertmanager.Notice{notice})
	if err != nil && !w.failed {
		level.Warn(w.logger).Log("msg", "weekly message not posted", "err", err)
	}
	w.failed = err != nil
}

// dueWeek returns the week whose message is due.
func dueWeek(f news.Facts) (week report.Period, due bool) {
	from, to, on := f.State.Config.Receiver.LastWeek(f.Now)
	late := f.Now.Sub(to)
	if !on || late >= weeklyMakeUp {
		return report.Period{}, false
	}
	justStarted := f.Now.Sub(f.State.Started) < weeklySettle
	historyBehind := f.History.Until.Before(to) && late < weeklySettle
	return report.Period{From: from, To: to}, !justStarted && !historyBehind
}

// weeklyMutes returns the silence that hides the end of the weekly message, while that is needed.
func weeklyMutes(s *incident.State, now time.Time) []alertmanager.Mute {
	_, sent, on := s.Config.Receiver.LastWeek(now)
	ends := sent.Add(weeklyLifetime)
	aroundEnd := now.After(ends.Add(-weeklyQuiet)) && now.Before(ends.Add(weeklyQuiet/2)) // Alertmanager refuses an end in the past
	if !on || !aroundEnd {
		return nil
	}
	return []alertmanager.Mute{{
		Cluster: receiverName(s), OfReceiver: true, Labels: map[string]string{"alertname": rules.WeeklyMessage},
		Comment: "The weekly message was sent. Its end is no news.", Until: ends.Add(weeklyQuiet),
	}}
}

// orEmpty replaces a history that was not written yet with an empty one.
func orEmpty(book *history.Book) *history.Book {
	if book == nil {
		return &history.Book{}
	}
	return book
}
