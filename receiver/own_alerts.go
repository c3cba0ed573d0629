package receiver

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"

	"github.com/hypervigil/hypervigil/internal/alerting/alertmanager"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
	"github.com/hypervigil/hypervigil/rules"
)

const (
	// ownAlertsLast is how long Alertmanager keeps one of them that is not posted again. A restart of the receiver does not end it.
	ownAlertsLast = 5 * time.Minute
	// sameOutage is how long further faults of a cluster belong to the page about the first one.
	sameOutage = time.Minute
	// signsKnownAfter is how long a receiver needs after its start to notice that Prometheus is still down.
	signsKnownAfter = renewalsMissed + time.Minute
)

// ownAlerts pages operators through Alertmanager about what the receiver sees and no rule reports. The label hypervigil="tell" keeps these
// alerts away from the webhook, so they never start a recovery. Alertmanager remembers which of them fire.
type ownAlerts struct {
	state  func() *incident.State
	post   func(ctx context.Context, list []alertmanager.Notice) error
	url    string // of the console, without a trailing slash
	logger log.Logger

	failed bool // the last post, as logged
}

// raise posts the alerts that are due, and ends the others. firing is what Alertmanager has.
func (o *ownAlerts) raise(ctx context.Context, firing []alertmanager.Firing) {
	list := ownNotices(o.state(), firing, o.url, time.Now())
	if len(list) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, actionAlertsTimeout)
	defer cancel()
	err := o.post(ctx, list)
	if err != nil && !o.failed {
		level.Warn(o.logger).Log("msg", "own alerts not posted", "err", err)
	}
	o.failed = err != nil
}

func ownNotices(s *incident.State, firing []alertmanager.Firing, url string, now time.Time) []alertmanager.Notice {
	type identity struct {
		evidence.VM
		name, instance, service string
		down                    bool
	}
	of := func(a overview.Alert) identity { return identity{a.VM, a.Name, a.Instance, a.Service, a.Down} }
	var all []overview.Alert
	raised, outages := map[identity]alertmanager.Firing{}, map[string]string{}
	muted := map[identity]bool{} // without a name
	for _, f := range firing {
		a := shownAlert(f)
		if f.Inhibited && a.VM.Name != "" && (a.Severity == "critical" || a.Urgent) {
			muted[identity{VM: a.VM, instance: a.Instance, service: a.Service, down: true}] = true
		}
		if all = append(all, a); !slices.Contains(rules.ReceiverAlerts(), a.Name) || f.Labels["receiver"] != receiverName(s) {
			continue
		}
		raised[of(a)] = f
		if began, err := time.Parse(time.RFC3339, f.Labels["outage"]); err == nil && now.Sub(began) < sameOutage {
			outages[a.Cluster] = f.Labels["outage"]
		}
	}
	var list []alertmanager.Notice
	for _, a := range overview.OwnAlerts(s, all, func(a overview.Alert) bool { _, is := raised[of(a)]; return is }, now) {
		labels := map[string]string{
			"alertname": a.Name, "hypervigil": "tell", "severity": "critical", "receiver": receiverName(s),
			"cluster": a.Cluster, "vm": a.VM.Name, "sql_instance": a.Instance, "service": a.Service,
		}
		maps.DeleteFunc(labels, func(_, value string) bool { return value == "" })
		if a.Down {
			labels["down"] = "true"
		}
		starts := now // Alertmanager sends an older alert at once, without waiting for the others of its group
		if old, is := raised[of(a)]; is {
			labels, starts = old.Labels, old.StartsAt
			delete(raised, of(a))
		} else if a.Cluster != "" {
			if outages[a.Cluster] == "" {
				outages[a.Cluster] = now.UTC().Format(time.RFC3339)
			}
			labels["outage"] = outages[a.Cluster]
		}
		list = append(list, alertmanager.Notice{
			Labels: labels, StartsAt: starts, EndsAt: now.Add(ownAlertsLast), URL: url,
			Annotations: map[string]string{
				"summary": a.Summary, "description": a.Description, "runbook_url": rules.Runbooks + "/" + a.Name + ".md", "console_url": url,
			},
		})
	}
	for id, over := range raised {
		ends := now
		unknown := id.name == rules.PrometheusDown && now.Sub(s.Started) < signsKnownAfter
		if id.name = ""; unknown || muted[id] { // the alert of a rule outlasts its fault, and would page now
			ends = now.Add(ownAlertsLast)
		}
		list = append(list, alertmanager.Notice{Labels: over.Labels, Annotations: over.Annotations, StartsAt: over.StartsAt, EndsAt: ends, URL: url})
	}
	return list
}

// receiverName distinguishes the alerts of receivers that share an Alertmanager: each has other clusters. Those that share a ledger have the
// same name, so that a new leader goes on with the alerts of the old one.
func receiverName(s *incident.State) string {
	if len(s.Config.Clusters) == 0 {
		return ""
	}
	return s.Config.Clusters[0].Name
}
