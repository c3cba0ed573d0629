package preflight

import (
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/setup/finding"
)

// checkNotifications checks who learns of alerts, and of a stop of the program hypervigil, which sends all alerts itself.
func (c *checks) checkNotifications() {
	if c.config.LacksPeople() {
		c.found.add(noPeople, Location{Name: "notify.people"}, "")
	}
	if c.config.LacksHeartbeat() {
		c.found.add(noHeartbeat, Location{Name: "receiver.heartbeat"}, "")
	}
}

var (
	noPeople = cause{
		Warning, checkAlerting, "Nobody is notified of alerts.", "If Hypervigil cannot recover a SQL Server, only the console shows it.",
		finding.Say("Add a channel to notify.people in hypervigil.yml, and run:").Run("hypervigil reload").
			Say("Then try the channel:").Run("hypervigil notify test"),
	}
	noHeartbeat = cause{
		Warning, checkAlerting, "Nobody is notified if Hypervigil stops.",
		"This program sends all alerts itself. If it hangs or its machine fails, no fault is reported or recovered.",
		finding.Say("Set receiver.heartbeat in hypervigil.yml to a service that pages you when Hypervigil's calls stop. See " +
			display.Docs + "reference/configuration.md, External heartbeat."),
	}
)
