package ctl

import (
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/hypervigil/hypervigil/docs"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
	"github.com/hypervigil/hypervigil/internal/setup/installation"
	"github.com/hypervigil/hypervigil/rules"
)

// addRunbook adds "runbook". It works while Hypervigil is down.
func (l *commandLine) addRunbook() {
	c := l.app.Command("runbook", "Print what an alert means and what you can do. It needs no running Hypervigil. The flags only "+
		"complete the commands in the text.")
	alert := c.Arg("alert", "Name of the alert.").Required().HintAction(rules.AlertNames).String()
	file := configFlag(c).String()
	l.receiver.flags(c)
	examples(c, "runbook SQLServerDown")
	l.run[c.FullCommand()] = func() error {
		text, ok := docs.Runbook(*alert)
		if !ok {
			return unknownRunbook(*alert)
		}
		if cfg, err := config.Load(*file); err == nil { // the runbook may be about a file that is not valid
			l.receiver.hasApprovers.Store(len(cfg.Receiver.Approvers) > 0)
		}
		site := l.installation()
		site.Program = l.program.Name
		_, err := io.WriteString(l.stdout, site.FitRunbook(withPlainLinks(text)))
		return err
	}
}

// markdownLink captures the text of a link ($1) and its target ($2).
var markdownLink = regexp.MustCompile(`\[([^\[\]]+)\]\(([^()\s]+)\)`)

// withPlainLinks replaces each link of a runbook with words. A relative link leads nowhere in a terminal.
func withPlainLinks(runbook string) string {
	return markdownLink.ReplaceAllStringFunc(runbook, func(link string) string {
		parts := markdownLink.FindStringSubmatch(link)
		return plainLink(parts[1], parts[2])
	})
}

func plainLink(text, target string) string {
	page, _, _ := strings.Cut(target, "#")
	alert := strings.TrimSuffix(page, ".md")
	switch {
	case strings.Contains(target, "://"):
		return text + " (" + target + ")"
	case page == "": // a heading of the same runbook
		return text
	case strings.HasPrefix(page, "../"):
		return text + " (docs/" + strings.TrimPrefix(page, "../") + ")"
	case text == alert:
		return text
	}
	return text + " (runbook " + alert + ")"
}

func unknownRunbook(alert string) error {
	advice := "use the name of an alert, such as SQLServerDown"
	if near := display.Nearest(alert, rules.AlertNames()); len(near) > 0 {
		advice = "did you mean " + strings.Join(near, " or ") + "?"
	}
	return fmt.Errorf("runbook %q not found; %s", alert, advice)
}

// runbookCommand returns the command that prints the runbook of an alert.
func runbookCommand(alert string) string { return program + " runbook " + display.Shell(alert) }

// runbookOf returns the command for Hypervigil's runbook of an alert, or the address of the site's own. It is empty if there is neither.
func runbookOf(a overview.Alert) string {
	if installation.HasOwnRunbook(a.Name, a.Runbook) {
		return runbookCommand(a.Name)
	}
	return a.Runbook
}
