package receiver

import (
	"context"
	neturl "net/url"
	"strings"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"

	"github.com/hypervigil/hypervigil/internal/alerting/alertmanager"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

const (
	actionAlertsEvery    = 10 * time.Second
	actionAlertsTimeout  = 5 * time.Second
	actionAlertsDuration = 10 * time.Minute // longer than any usual group_wait; an alert that is posted again is the same alert to Alertmanager
)

// The names of the informational alerts.
const (
	noticeActed  = "HypervigilActed"
	noticeHealed = "HypervigilHealed"
)

// actionAlerts informs operators about recoveries: one informational alert when the first command of an incident was sent, and one when
// SQL Server was healthy again. It has its own goroutine and only reads the newest state, so that no decision waits for it.
// The alerts depend on the state alone: a failed post or a restart loses and repeats nothing.
type actionAlerts struct {
	config func() *config.Config
	state  func() *incident.State
	post   func(ctx context.Context, list []alertmanager.Notice) error
	url    string // of the console, without a trailing slash
	logger log.Logger

	failed bool // the last post, as logged
}

// run posts new alerts until ctx ends.
func (a *actionAlerts) run(ctx context.Context) {
	every(ctx, actionAlertsEvery, a.look)
}

func (a *actionAlerts) look(ctx context.Context) {
	if !a.config().Receiver.ActionAlerts {
		return
	}
	list := notices(a.state(), a.url, time.Now())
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

// notices lists the recoveries of the last actionAlertsDuration. Their label hypervigil="info" keeps them away from the receiver, which
// acts only on hypervigil="act".
func notices(s *incident.State, url string, now time.Time) []alertmanager.Notice {
	var list []alertmanager.Notice
	for i := range s.Incidents.All() {
		first := firstSent(i)
		if first == nil || i.ByHand != nil { // no recovery, and the operator who started it knows
			continue
		}
		what := i.VM.Name + " (" + i.VM.Cluster + ")"
		if i.Instance != evidence.NoInstance {
			what = overview.Named(i.Subject) + " on " + what
		}
		label := "sql_instance"
		if i.Fault.OfService() {
			label = "service"
		}
		page := url + "/incidents/" + neturl.PathEscape(i.ID)
		add := func(name string, at time.Time, summary, description string) {
			if at.IsZero() || now.Sub(at) >= actionAlertsDuration {
				return
			}
			list = append(list, alertmanager.Notice{
				Labels: map[string]string{
					"alertname": name, "hypervigil": "info", "severity": "info", "cluster": i.VM.Cluster, "vm": i.VM.Name, label: i.Instance,
					"fault": string(i.Fault), "incident": i.ID,
				},
				Annotations: map[string]string{"summary": summary, "description": description + " Incident: " + page},
				StartsAt:    at, EndsAt: at.Add(actionAlertsDuration), URL: page,
			})
		}
		action := strings.ReplaceAll(string(first.Rung), "_", " ")
		recovery := "an automatic recovery"
		if first.By != "" {
			recovery = "an approved recovery"
		}
		add(noticeActed, first.Issued, "Hypervigil started "+recovery+" of "+what+": "+action+".",
			"You do not need to act, unless HypervigilIncidentEscalated follows.")
		if i.HealedBy == incident.ByHypervigil {
			add(noticeHealed, i.ClosedAt, what+" is healthy again after "+recovery+".",
				"You do not need to act. "+i.What()+" was healthy "+overview.WholeSeconds(i.HealthyAt.Sub(i.OpenedAt))+" after the alert.")
		}
	}
	return list
}

// firstSent is the first command of an incident that was sent; nil if there was none.
func firstSent(i incident.Incident) *incident.CommandRecord {
	for n := range i.Commands {
		if a := &i.Commands[n]; !a.Issued.IsZero() && (a.Result == nil || a.Result.Sent) {
			return a
		}
	}
	return nil
}
