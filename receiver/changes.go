package receiver

import (
	"context"
	"time"

	"github.com/go-kit/log/level"

	"github.com/hypervigil/hypervigil/internal/alerting/alertmanager"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/news"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
	"github.com/hypervigil/hypervigil/rules"
)

const (
	changesEvery = 10 * time.Second
	// changeLifetime is how long the alert about a change fires. A reload or an Alertmanager may be so late without a lost message.
	changeLifetime = 2 * time.Hour
	// changeQuiet is how long that alert is muted before and after its end, which means nothing.
	changeQuiet = 10 * time.Minute
)

// discovery is what the pages and messages need beside the configuration.
func (r *Receiver) discovery() (d overview.Discovery) {
	if !r.configuration().Discovers() {
		return d
	}
	d.Update = r.options.installation().Fit("hypervigilctl discover --update /etc/hypervigil/hypervigil.yml --write")
	if s := r.options.Standalone; s != nil && s.DiscoveryFailures != nil {
		d.Failures = s.DiscoveryFailures()
	}
	return d
}

// State returns the newest state for the other parts of the program hypervigil; nil while another receiver leads. Do not change it.
func (r *Receiver) State() *incident.State {
	if t := r.term.Load(); t != nil {
		return t.driver.state.Load()
	}
	return nil
}

// announceChanges posts the messages about what discovery has found, until ctx ends. Their labels follow from found.yml, so Alertmanager
// sends each once, also after a restart.
func (r *Receiver) announceChanges(ctx context.Context) {
	failed := false
	posted := map[string]alertmanager.Notice{}
	every(ctx, changesEvery, func(ctx context.Context) {
		due := r.changeNotices(time.Now())
		if len(due) == 0 {
			clear(posted)
			return
		}
		for n, notice := range due {
			// If an operator settles a part of a run, the rest must not become another alert.
			key := notice.Labels["cluster"] + "/" + notice.Labels["found"]
			if first, ok := posted[key]; ok {
				due[n].Labels = first.Labels
			}
			posted[key] = due[n]
		}
		ctx, cancel := context.WithTimeout(ctx, actionAlertsTimeout)
		defer cancel()
		err := r.post(ctx, due)
		if err != nil && !failed {
			level.Warn(r.options.Logger).Log("msg", "changes of the cluster not posted", "err", err)
		}
		failed = err != nil
	})
}

func (r *Receiver) changeNotices(now time.Time) (list []alertmanager.Notice) {
	console := r.consoleURL()
	for _, message := range news.Changes(overview.Changes(r.configuration(), r.discovery(), now)) {
		notice := alertmanager.Notice{
			Labels: map[string]string{
				"alertname": rules.ClusterChanged, "hypervigil": "info", "severity": "info", "cluster": message.Cluster,
				"found": message.At.UTC().Format(time.RFC3339),
			},
			Annotations: map[string]string{"summary": message.Summary, "description": message.Description, "console_url": console},
			StartsAt:    message.At, EndsAt: message.At.Add(changeLifetime), URL: console,
		}
		if message.Warning {
			notice.Labels["hypervigil"] = "tell"
			notice.Labels["severity"] = "warning"
		}
		if now.Before(notice.EndsAt) {
			list = append(list, notice)
		}
	}
	return list
}

// endMutes returns the silences that hide the ends of the receiver's messages.
func endMutes(s *incident.State, now time.Time) []alertmanager.Mute {
	list := weeklyMutes(s, now)
	if s.Config.Standalone { // its outbox sends no end of an event
		return list
	}
	for _, message := range news.Changes(overview.Changes(s.Config, overview.Discovery{}, now)) {
		ends := message.At.Add(changeLifetime)
		if now.After(ends.Add(-changeQuiet)) && now.Before(ends.Add(changeQuiet/2)) {
			list = append(list, alertmanager.Mute{
				Cluster: message.Cluster, Labels: map[string]string{"alertname": rules.ClusterChanged, "found": message.At.UTC().Format(time.RFC3339)},
				Comment: "The message about a change was sent. Its end is no news.", Until: ends.Add(changeQuiet),
			})
		}
	}
	return list
}
