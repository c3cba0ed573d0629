package receiver

import (
	"context"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hypervigil/hypervigil/internal/alerting/alertmanager"
	"github.com/hypervigil/hypervigil/internal/alerting/maintenance"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
	"github.com/hypervigil/hypervigil/rules"
)

const (
	alertsEvery   = 10 * time.Second
	alertsTimeout = 5 * time.Second
)

// alerts keeps the firing alerts for the pages. No decision depends on them.
type alerts struct {
	read   func(context.Context) ([]alertmanager.Firing, error)
	raise  func(context.Context, []alertmanager.Firing) // gets each answer
	signs  prometheusSigns
	newest atomic.Pointer[overview.Alerts]
}

// run reads them regularly until ctx ends.
func (a *alerts) run(ctx context.Context) { every(ctx, alertsEvery, a.look) }

func (a *alerts) look(ctx context.Context) {
	reading, cancel := context.WithTimeout(ctx, alertsTimeout)
	defer cancel()
	next := overview.Alerts{Firing: []overview.Alert{}}
	list, err := a.read(reading)
	if err != nil {
		a.signs.unread()
		if old := a.newest.Load(); old != nil {
			next = *old
		}
		next.Failure = display.Cut(err.Error(), 200)
		a.newest.Store(&next)
		return
	}
	next.At = time.Now().UTC()
	for _, f := range list {
		// The pages have the incidents of the notices, the message of a maintenance, and the cause of an inhibited alert.
		name := f.Labels["alertname"]
		if name != noticeActed && name != noticeHealed && name != maintenance.MessageName && !f.Inhibited && !f.Watchdog() {
			next.Firing = append(next.Firing, shownAlert(f))
		}
	}
	next.Sort()
	a.newest.Store(&next)
	a.signs.read(list, time.Now())
	a.raise(ctx, list)
}

func shownAlert(f alertmanager.Firing) overview.Alert {
	fault := evidence.Fault(f.Labels["fault"])
	instance := f.Labels["sql_instance"]
	if instance == evidence.NoInstance {
		instance = ""
	}
	node := ""
	if f.Labels["cluster"] != "" && f.Labels["vm"] == "" { // without a cluster, it may be the machine that Hypervigil runs on
		node = f.Labels["node"]
	}
	class, _ := guard.ClassOf(fault)
	return overview.Alert{
		VM: evidence.VM{Cluster: f.Labels["cluster"], Name: f.Labels["vm"]}, Instance: instance, Service: serviceOf(f.Labels), Node: node,
		Group: f.Labels["ag"], Name: f.Labels["alertname"], Severity: f.Labels["severity"], Since: f.StartsAt, Silenced: f.Silenced,
		Summary: f.Annotations["summary"], Description: f.Annotations["description"], Runbook: f.Annotations["runbook_url"],
		Recovery: f.Labels["hypervigil"] == "act" && !class.Paged, Urgent: f.Annotations["act"] == "now", Down: f.Labels["down"] == "true",
	}
}

// serviceOf is the Windows service that an alert is about, if any. The label does not say so, because a site may give it to all alerts.
func serviceOf(labels map[string]string) string {
	name, recovery := labels["alertname"], labels["hypervigil"] == "act" && labels["sql_instance"] == ""
	if recovery || strings.HasPrefix(name, "WindowsService") || name == "HypervigilServiceLatched" || name == rules.FaultUnreported {
		return labels["service"]
	}
	return ""
}
