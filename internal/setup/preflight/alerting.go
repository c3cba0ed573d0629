package preflight

import (
	"context"
	"errors"
	"net"
	"net/url"
	"path/filepath"
	"strings"
	"sync"

	"github.com/hypervigil/hypervigil/internal/clients/promapi"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/setup/budget"
	"github.com/hypervigil/hypervigil/internal/setup/finding"
	"github.com/hypervigil/hypervigil/internal/setup/generate/inhibit"
	"github.com/hypervigil/hypervigil/internal/setup/installation"
)

// unanswered notes why a program could not be asked.
func (c *collection) unanswered(check, program string, err error) {
	cause := " (" + detail(err) + ")"
	if _, ok := errors.AsType[*net.DNSError](err); ok {
		c.skip(Unchecked{
			check, "The name of " + program + " cannot be resolved. Correct its address in hypervigil.yml, or the DNS settings of this " +
				"machine." + cause,
		})
		return
	}
	c.skipUntilStart(Unchecked{check, program + " does not answer. Start it, and run preflight again." + cause})
}

// requiredRoutes has the labels of the alerts that Alertmanager must send to the receiver. The keys describe the alerts in a finding.
var requiredRoutes = map[string]map[string]string{
	"the alerts that start a recovery": {"alertname": "SQLServerDown", "hypervigil": "act", "fault": "service", "severity": "critical"},
	"the Watchdog":                     {"alertname": "Watchdog", "hypervigil": "watchdog", "severity": "none"},
}

// alerting checks whether alerts get from Prometheus to the receiver. Before the first start nothing answers, and that is no error.
func (c *checks) alerting(ctx context.Context) {
	var mu sync.Mutex
	var withWatchdog, withoutWatchdog []string
	each(c.parallel, c.config.Receiver.Alertmanagers, func(a config.Alertmanager) {
		ctx, cancel := context.WithTimeout(ctx, queryTimeout)
		defer cancel()
		var status struct {
			Config struct {
				Original string `json:"original"`
			} `json:"config"`
		}
		var watchdogs []struct{}
		err := promapi.Get(ctx, a, "api/v2/status", nil, &status)
		if err == nil {
			err = promapi.Get(ctx, a, "api/v2/alerts", url.Values{"filter": {`alertname="Watchdog"`, `hypervigil="watchdog"`}}, &watchdogs)
		}
		if err != nil {
			c.found.unanswered("alertmanager", "Alertmanager", err)
			return
		}
		c.routes(a.URL, []byte(status.Config.Original))
		c.inhibitions(a.URL, []byte(status.Config.Original))
		c.failingChannels(ctx, a)
		mu.Lock()
		defer mu.Unlock()
		if len(watchdogs) > 0 {
			withWatchdog = append(withWatchdog, a.URL)
		} else {
			withoutWatchdog = append(withoutWatchdog, a.URL)
		}
	})
	if len(withoutWatchdog) == 0 {
		return
	}
	if len(withWatchdog) == 0 {
		c.found.skipUntilStart(Unchecked{"prometheus", "Alertmanager has no Watchdog alert from Prometheus with Hypervigil's rules. " +
			"Start Prometheus, and run preflight again."})
		return
	}
	for _, address := range withoutWatchdog {
		c.found.add(noAlertsThere, Location{Name: address, Detail: "it has no Watchdog alert, unlike " + withWatchdog[0]}, address)
	}
}

// routes checks whether the Alertmanager at an address sends Hypervigil's alerts to a webhook, at once and at all times.
func (c *checks) routes(address string, alertmanagerYML []byte) {
	for what, labels := range requiredRoutes {
		delay, err := budget.CheckRoute(alertmanagerYML, labels)
		if err != nil {
			c.found.add(noRoute(what), Location{Name: address, Detail: detail(err)}, address)
		}
		if delay.Wait > 0 && labels["hypervigil"] == "act" {
			late := "group_wait: every recovery begins " + display.Duration(delay.Wait) + " later"
			c.found.add(lateRoute, Location{Name: address, Detail: late}, address)
		}
		if delay.Silent != "" {
			c.found.add(silentRoute, Location{Name: address, Detail: "it sends nothing " + delay.Silent}, address)
		}
	}
}

// inhibitions checks whether an inhibition rule of the Alertmanager at an address mutes Hypervigil's alerts.
func (c *checks) inhibitions(address string, alertmanagerYML []byte) {
	mutes, err := inhibit.Find(alertmanagerYML, c.clusterNames())
	if err != nil {
		c.found.skip(Unchecked{checkAlerting, "The inhibition rules of Alertmanager: " + detail(err)})
	}
	for _, m := range mutes {
		c.found.add(muted(m), Location{Name: address + ", " + m.Rule, Detail: m.Names()}, address)
	}
}

var noAlertsThere = cause{
	Warning, checkAlerting, "Prometheus does not send its alerts to every Alertmanager.",
	"If the other Alertmanager fails, Hypervigil does not learn of a fault.",
	finding.Separate("List all of them in prometheus.yml under alerting.alertmanagers, and reload Prometheus. If this " +
		"Alertmanager was just started, run preflight again a minute later."),
}

var (
	lateRoute = cause{
		Warning, checkAlerting, "Alertmanager holds back the alerts that start a recovery.", "SQL Server is down for longer.",
		finding.Separate("Set group_wait: 0s in the route to Hypervigil's receiver, and reload Alertmanager."),
	}
	silentRoute = cause{
		Error, checkAlerting, "Alertmanager sends Hypervigil no alerts at certain times.", "Nothing is recovered then.",
		finding.Separate("Remove mute_time_intervals and active_time_intervals from the route to Hypervigil's receiver, and " +
			"reload Alertmanager. For planned work, use receiver.change_windows in hypervigil.yml."),
	}
)

func noRoute(what string) cause {
	return cause{
		Error, checkAlerting, "Alertmanager does not send " + what + " to a webhook.",
		"Hypervigil's receiver does not learn of a fault, and recovers nothing.",
		finding.Separate("Add the routes to alertmanager.yml, and reload Alertmanager:").Run(writeRoutes),
	}
}

// clusterNames lists the clusters of hypervigil.yml.
func (c *checks) clusterNames() (names []string) {
	for _, cl := range c.config.Clusters {
		names = append(names, cl.Name)
	}
	return names
}

// muted is the finding for an inhibition rule that an operator wrote for other alerts.
func muted(m inhibit.Mute) cause {
	impact := "You are not paged while an alert fires that mutes them."
	if m.Recovery {
		impact = "Some of them start a recovery. While they are muted, Hypervigil takes the fault for over, and recovers nothing."
	}
	return cause{
		Warning, checkAlerting, "An inhibition rule of Alertmanager mutes alerts of Hypervigil.", impact,
		finding.Separate("If you do not want this, add this matcher to target_matchers of the rule in alertmanager.yml, and " +
			"reload Alertmanager:").
			Run(inhibit.Exclude),
	}
}

// ownFile is the usual path on this machine, for the commands in findings.
var ownFile = config.Here().File

var writeRoutes = "hypervigilctl generate alertmanager --config " + ownFile + " --out " + installation.AlertmanagerFolder + " --merge " +
	filepath.Join(installation.AlertmanagerFolder, "alertmanager.yml")

var noWatchdog = cause{
	Error, checkAlerting, "No notifications arrive from Alertmanager.",
	"Hypervigil does not learn of a fault, and only observes.",
	finding.Separate("See the log of Alertmanager. It needs the receiver's URL and the same token. Write both again, and " +
		"reload Alertmanager:").
		Run(writeRoutes),
}

// controls checks the addresses that show whether our own network works.
func (c *checks) controls(ctx context.Context) {
	each(c.parallel, c.config.Receiver.Controls, func(address string) {
		if err := c.dial(ctx, strings.TrimPrefix(address, "tcp://")); err != nil {
			c.found.add(noControl, Location{Name: address, Detail: wmi.Reason(err).Describe()}, address)
		}
	})
}

var noControl = cause{
	Error, checkConnection, "An address in receiver.controls does not answer.",
	"Hypervigil takes this for a fault of its own network, and recovers no VM.",
	finding.Say("Replace it in hypervigil.yml with an address outside the monitored machines that always accepts connections."),
}
