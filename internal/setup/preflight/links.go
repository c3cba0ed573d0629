package preflight

import (
	"slices"

	"github.com/hypervigil/hypervigil/internal/setup/finding"
	"github.com/hypervigil/hypervigil/internal/setup/installation"
	"github.com/hypervigil/hypervigil/rules"
)

// checkLinks adds a note if Hypervigil's rules are loaded, and none of them links to a console that other machines can reach.
func (c *checks) checkLinks(loaded []loadedRule, speed rules.Speed) {
	linksToConsole := func(l loadedRule) bool { return installation.Reachable(consoleIn(l)) }
	if slices.ContainsFunc(loaded, linksToConsole) {
		return
	}
	setting := "console.yml"
	fix := finding.Say("To get links, share the console:").Run("hypervigil console share").Run("hypervigil reload")
	if !c.config.Standalone {
		setting = "--web.external-url"
		fix = finding.Say("To get links, let other machines reach the console. Start Hypervigil with --web.listen-address :9878 and " +
			"with TLS and users in --web.config.file, or behind a proxy with --web.external-url URL.")
		fix = fix.Say("Then write the rules with the console's URL, and reload Prometheus:").Run(writeRules(speed, "http://RECEIVER:9878"))
	}
	c.found.add(cause{
		Info, checkAlerting, "Messages have no links to the console.",
		"The console has no address that other machines can reach. So a message gives the command that prints its runbook.", fix,
	}, Location{Name: setting}, "")
}
