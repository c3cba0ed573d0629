package standalone

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/setup/installation"
)

// LogFile is where the log goes while the program runs in a terminal.
func (p *Program) LogFile() string { return filepath.Join(p.dir, "hypervigil.log") }

// ConsoleURL returns the console's address for people. Call it before Run.
func (p *Program) ConsoleURL() string {
	if p.sharingErr != nil {
		return p.options.URL
	}
	return p.files.config.ConsoleURL(p.options.URL)
}

// Greeting is what a terminal shows in place of the log. Call it before Run.
func (p *Program) Greeting() string {
	cfg := p.files.config
	site := p.options.commands(cfg)
	if p.options.ConfigFile == "hypervigil.yml" { // commands in this folder find it
		site.Config = ""
	}
	var text strings.Builder
	line := func(label, value string) { fmt.Fprintf(&text, "%-9s%s\n", label, display.Line(value)) }
	text.WriteString("Hypervigil monitors " + describeInventory(cfg) + ". Ctrl+C stops it.\n")
	line("Console:", p.ConsoleURL())
	line("Config:", installation.Absolute(p.options.ConfigFile))
	line("Log:", p.LogFile())
	missing, next := p.missingSetup(cfg)
	if len(missing) > 0 {
		text.WriteString("Not set up yet:\n  " + strings.Join(missing, "\n  ") + "\n")
	}
	text.WriteString("Next, in another terminal in this folder: " + site.Fit(next) + "\n")
	return text.String()
}

func describeInventory(cfg *config.Config) string {
	var names []string
	servers := 0
	for _, cluster := range cfg.Clusters {
		names = append(names, cluster.Name)
		for _, vm := range cluster.VirtualMachines {
			servers += len(vm.SQLServers)
		}
	}
	return display.Plural(servers, "SQL Server") + " of " + display.Cut(strings.Join(names, ", "), 60)
}

// missingSetup lists what a finished setup has and this one lacks, and the step that comes first.
func (p *Program) missingSetup(cfg *config.Config) (missing []string, next string) {
	lacks := func(what, step string) {
		missing = append(missing, what)
		next = cmp.Or(next, step)
	}
	reachable := installation.Reachable(p.ConsoleURL())
	switch {
	case p.receiver == nil:
		lacks("Nothing is recovered, because of the error above.", "hypervigil status")
	case p.sharingErr != nil:
		lacks("The console is not shared, because of the error above.", "correct that, and run: hypervigil reload")
	case !reachable && !p.options.WebExposed:
		lacks("The console opens only on this machine, so messages have no links.", "hypervigil console share")
	}
	exposed := reachable || p.options.WebExposed
	if exposed && !p.HasSignIn() && !p.options.webGuarded() {
		lacks("The console has no sign-in: anyone who reaches it can read it and pause recovery.", "hypervigil console share")
	}
	if p.options.WebInClear {
		lacks("Other machines reach --web.listen-address without TLS, so passwords can be read on the network.", "")
	}
	if cfg.LacksPeople() {
		lacks("Nobody gets alerts (notify.people).", "add notify.people to hypervigil.yml, and run: hypervigil reload")
	}
	if !slices.ContainsFunc(cfg.Clusters, cfg.MayAct) {
		lacks("Hypervigil only observes, and changes nothing (mode).", "")
	}
	if cfg.LacksHeartbeat() {
		lacks("Nobody notices if Hypervigil stops (receiver.heartbeat).", "")
	}
	return missing, cmp.Or(next, "hypervigil preflight")
}
