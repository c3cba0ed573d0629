package receiver

import (
	"cmp"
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
	// ownAlertLifetime is how long Alertmanager keeps an own alert that is not posted again. It outlasts a restart of the receiver.
	ownAlertLifetime = 5 * time.Minute
	// sameOutage is how long further faults of a cluster belong to the page about the first one.
	sameOutage = time.Minute
	// signsKnownAfter is how long a receiver needs after its start to notice that Prometheus is still down.
	signsKnownAfter = renewalsMissed + time.Minute
)

// ownAlerts pages operators through Alertmanager about what the receiver sees and no rule reports. The label hypervigil="tell" keeps these
// alerts away from the webhook, so they never start a recovery. Alertmanager remembers which of them fire.
type ownAlerts struct {
	state    func() *incident.State
	delivery func() overview.Delivery
	post     func(ctx context.Context, list []alertmanager.Notice) error
	url      func() string // of the console, without a trailing slash
	logger   log.Logger

	failed bool // the last post failed, which was logged
}

// raise posts the alerts that are due, and ends the others. firing is what Alertmanager has.
func (o *ownAlerts) raise(ctx context.Context, firing []alertmanager.Firing) {
	list := ownNotices(o.state(), o.delivery(), firing, o.url(), time.Now())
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

// ownAlertID distinguishes the alerts of the receiver.
type ownAlertID struct {
	evidence.VM
	name, instance, service, channel string
	down, warning                    bool
}

func ownAlertIDOf(a overview.Alert) ownAlertID {
	return ownAlertID{
		VM: a.VM, name: a.Name, instance: a.Instance, service: a.Service, channel: a.Channel, down: a.Down, warning: a.Severity == "warning",
	}
}

// firingAlerts is what Alertmanager has, indexed for the receiver's own alerts.
type firingAlerts struct {
	all    []overview.Alert
	raised map[ownAlertID]alertmanager.Firing // the alerts that this receiver has posted
	// mutedPages has the subjects about which Alertmanager mutes a page. Each key is the ID of an own alert that reports the
	// subject as down, with an empty name.
	mutedPages map[ownAlertID]bool
	// outages has, by cluster, the label "outage" of a raised alert whose outage began less than sameOutage ago.
	outages map[string]string
}

func indexFiring(firing []alertmanager.Firing, receiver string, now time.Time) firingAlerts {
	index := firingAlerts{raised: map[ownAlertID]alertmanager.Firing{}, mutedPages: map[ownAlertID]bool{}, outages: map[string]string{}}
	own := rules.ReceiverAlerts()
	for _, f := range firing {
		a := shownAlert(f)
		index.all = append(index.all, a)
		pages := a.Severity == "critical" || a.Urgent
		if f.Inhibited && pages && a.VM.Name != "" {
			index.mutedPages[ownAlertID{VM: a.VM, instance: a.Instance, service: a.Service, down: true}] = true
		}
		raisedHere := slices.Contains(own, a.Name) && f.Labels["receiver"] == receiver
		if !raisedHere {
			continue
		}
		index.raised[ownAlertIDOf(a)] = f
		began, err := time.Parse(time.RFC3339, f.Labels["outage"])
		if err == nil && now.Sub(began).Abs() < sameOutage {
			index.outages[a.Cluster] = f.Labels["outage"]
		}
	}
	return index
}

func (f firingAlerts) isRaised(a overview.Alert) bool {
	_, raised := f.raised[ownAlertIDOf(a)]
	return raised
}

// mutesPage reports whether the receiver's alert with this ID mutes the page of a rule about the same subject.
func (f firingAlerts) mutesPage(id ownAlertID) bool {
	id.name = ""
	return f.mutedPages[id]
}

// outageOf returns the label "outage" for a new alert of a cluster: that of the cluster's recent outage, or else the present time.
// Alertmanager puts alerts with the same label on one page.
func (f firingAlerts) outageOf(cluster string, now time.Time) string {
	if recent := f.outages[cluster]; recent != "" {
		return recent
	}
	return now.UTC().Format(time.RFC3339)
}

// newLabels returns the labels of an alert that does not fire yet.
func (f firingAlerts) newLabels(a overview.Alert, receiver string, now time.Time) map[string]string {
	labels := map[string]string{
		"alertname": a.Name, "hypervigil": "tell", "severity": cmp.Or(a.Severity, "critical"), "receiver": receiver,
		"cluster": a.Cluster, "vm": a.VM.Name, "sql_instance": a.Instance, "service": a.Service, "channel": a.Channel,
	}
	maps.DeleteFunc(labels, func(_, value string) bool { return value == "" })
	if a.Down {
		labels["down"] = "true"
	}
	if a.Cluster != "" {
		labels["outage"] = f.outageOf(a.Cluster, now)
	}
	return labels
}

// ownNotices returns the alerts that are due, and the ends of those that are over.
func ownNotices(s *incident.State, d overview.Delivery, firing []alertmanager.Firing, url string, now time.Time) []alertmanager.Notice {
	receiver := receiverName(s)
	existing := indexFiring(firing, receiver, now)
	notDue := maps.Clone(existing.raised) // the loop removes the alerts that are still due
	var list []alertmanager.Notice
	due := slices.Concat(overview.OwnAlerts(s, existing.all, existing.isRaised, now), overview.ChannelAlerts(d, existing.isRaised, now))
	for _, a := range due {
		notice := alertmanager.Notice{
			EndsAt: now.Add(ownAlertLifetime), URL: url,
			Annotations: map[string]string{
				"summary": a.Summary, "description": a.Description, "console_url": url,
			},
		}
		id := ownAlertIDOf(a)
		if old, raised := notDue[id]; raised {
			notice.Labels = old.Labels
			notice.StartsAt = old.StartsAt
			delete(notDue, id)
		} else {
			notice.Labels = existing.newLabels(a, receiver, now)
			notice.StartsAt = now // Alertmanager sends an older alert at once, without waiting for the others of its group
		}
		list = append(list, notice)
	}
	for id, old := range notDue {
		notice := alertmanager.Notice{Labels: old.Labels, Annotations: old.Annotations, StartsAt: old.StartsAt, EndsAt: now, URL: url}
		if existing.mustKeep(id, now.Sub(s.Started)) || awaitsCheck(d, id) {
			notice.EndsAt = now.Add(ownAlertLifetime)
		}
		list = append(list, notice)
	}
	return list
}

// mustKeep reports whether a raised alert must keep firing although it is no longer due. uptime is the time since the receiver started.
func (f firingAlerts) mustKeep(id ownAlertID, uptime time.Duration) bool {
	tooEarlyToKnow := id.name == rules.PrometheusDown && uptime < signsKnownAfter
	// The alert of a rule outlasts its fault. It would page if the receiver's alert stopped muting it now.
	return tooEarlyToKnow || f.mutesPage(id)
}

// awaitsCheck reports whether an alert is about a channel that was not checked since the start or the reload. It may still fail.
func awaitsCheck(d overview.Delivery, id ownAlertID) bool {
	return slices.ContainsFunc(d.Channels, func(c overview.Channel) bool { return c.Name == id.channel && c.Unchecked() })
}

// receiverName is the name of the first cluster. It distinguishes receivers that share an Alertmanager, because their clusters differ.
// Receivers that share a ledger get the same name, so that a new leader continues the alerts of the old leader.
func receiverName(s *incident.State) string {
	if len(s.Config.Clusters) == 0 {
		return ""
	}
	return s.Config.Clusters[0].Name
}
