package receiver

import (
	"context"
	"maps"
	neturl "net/url"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"

	"github.com/hypervigil/hypervigil/internal/alerting/alertmanager"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/history"
	"github.com/hypervigil/hypervigil/internal/reporting/news"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
	"github.com/hypervigil/hypervigil/rules"
)

const (
	actionAlertsEvery   = 5 * time.Second
	actionAlertsTimeout = 5 * time.Second
)

// actionAlerts posts the messages about recoveries as informational alerts. It has its own goroutine and only reads the newest state, so
// that no decision waits for it. It posts each alert for as long as that is due. To Alertmanager, an alert with the same labels is the
// same alert, so a failed post, a restart or another leader loses and repeats nothing.
type actionAlerts struct {
	config  func() *config.Config
	state   func() *incident.State
	history func() *history.Book    // nil before the first write
	firing  func() *overview.Alerts // nil before the first reading
	post    func(ctx context.Context, list []alertmanager.Notice) error
	url     func() string // of the console, without a trailing slash; empty if there is none
	logger  log.Logger

	nodePaged map[news.Node]time.Time // see news.Facts
	failed    bool                    // the last post failed, which was logged
}

// run posts new alerts until ctx ends.
func (a *actionAlerts) run(ctx context.Context) {
	every(ctx, actionAlertsEvery, a.postDue)
}

// postDue posts the alerts that are due. It logs only the first failure, and the first success after it.
func (a *actionAlerts) postDue(ctx context.Context) {
	if !a.config().Receiver.ActionAlerts {
		return
	}
	list := recoveryNotices(a.facts(time.Now()), a.url())
	if len(list) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, actionAlertsTimeout)
	defer cancel()
	err := a.post(ctx, list)
	switch {
	case err != nil && !a.failed:
		level.Warn(a.logger).Log("msg", "informational alerts not posted", "err", err)
	case err == nil && a.failed:
		level.Info(a.logger).Log("msg", "informational alerts posted again")
	}
	a.failed = err != nil
}

// facts collects what the receiver knows now.
func (a *actionAlerts) facts(now time.Time) news.Facts {
	a.noteNodePages()
	return news.Facts{State: a.state(), History: orEmpty(a.history()), NodePaged: a.nodePaged, Now: now}
}

// noteNodePages remembers the pages about dead nodes, because such a page may end before the last VM is back.
func (a *actionAlerts) noteNodePages() {
	alerts := a.firing()
	if alerts == nil {
		return
	}
	if a.nodePaged == nil {
		a.nodePaged = map[news.Node]time.Time{}
	}
	for _, alert := range alerts.Firing {
		if alert.Name == "ClusterNodeDown" {
			a.nodePaged[news.NodeOf(alert.Cluster, alert.Node)] = alerts.At
		}
	}
}

// recoveryNotices lists the alerts about recoveries that are due.
func recoveryNotices(facts news.Facts, console string) []alertmanager.Notice {
	var list []alertmanager.Notice
	back, slow := news.Recoveries(facts)
	for _, message := range back {
		list = append(list, noticesOf(rules.Healed, message, console, facts.Now)...)
	}
	for _, message := range slow {
		list = append(list, noticesOf(rules.RecoverySlow, message, console, facts.Now)...)
	}
	for _, message := range news.FirstCommands(facts) {
		notice := noticesOf(rules.Acted, message, console, facts.Now)[0]
		delete(notice.Labels, "cause") // each incident has its own
		list = append(list, notice)
	}
	return list
}

// noticesOf returns one alert for each incident of a message, so that routes and silences can match its VM. All have the same text and
// the same label cause, by which Alertmanager makes one message of them. Their label hypervigil="info" keeps them away from the
// receiver, which acts only on hypervigil="act".
func noticesOf(name string, message news.Recovery, console string, now time.Time) []alertmanager.Notice {
	cause := message.Incidents[0].ID
	annotations := map[string]string{"summary": message.Summary, "description": message.Description}
	page := ""
	if console != "" {
		page = console + "/incidents/" + neturl.PathEscape(cause)
		annotations["console_url"] = page
	}
	var list []alertmanager.Notice
	for _, i := range message.Incidents {
		instanceLabel := "sql_instance"
		if i.Fault.OfService() {
			instanceLabel = "service"
		}
		list = append(list, alertmanager.Notice{
			Labels: map[string]string{
				"alertname": name, "hypervigil": "info", "severity": "info", "cluster": i.Cluster, "vm": i.VM.Name, instanceLabel: i.Instance,
				"fault": string(i.Fault), "incident": i.ID, "cause": cause,
			},
			Annotations: maps.Clone(annotations), URL: page,
			// Alertmanager would send an older alert at once, without the others of its cause. It keeps the start of the first post.
			StartsAt: now, EndsAt: message.Until,
		})
	}
	return list
}
