package ctl

import (
	"regexp"
	"strings"
	"testing"

	"github.com/alecthomas/kingpin/v2"

	"github.com/hypervigil/hypervigil/rules"
)

// helpTexts returns the help of a command, and that of each of its arguments and flags.
func helpTexts(c *kingpin.CmdModel) []string {
	texts := []string{c.Help}
	for _, a := range c.Args {
		texts = append(texts, a.Help)
	}
	for _, f := range c.Flags {
		texts = append(texts, f.Help)
	}
	return texts
}

// TestHelpAssumesNoClusterAndNoSeparatePrograms: a text that names one of them says that it is a special case.
func TestHelpAssumesNoClusterAndNoSeparatePrograms(t *testing.T) {
	t.Parallel()
	cluster := regexp.MustCompile(`(?i)(^| )(cluster|node)s?\b`)
	qualified := regexp.MustCompile(`failover cluster|cluster or group`)
	part := regexp.MustCompile(`hypervigilctl| (exporter|receiver)s?([ ',]|\. |\.?$)`)
	forSeparate := regexp.MustCompile(`^(leader|ledger|generate (prometheus|alertmanager|rules|all))`)
	for _, topic := range bothPrograms[1].Topics(t.Context()) {
		for _, c := range (&kingpin.CmdGroupModel{Commands: topic.Commands}).FlattenedCommands() {
			for _, text := range append(helpTexts(c), topic.Summary) {
				if cluster.MatchString(text) && !qualified.MatchString(text) {
					t.Errorf("%s assumes a cluster: %s", c, text)
				}
				aboutSeparate := forSeparate.MatchString(c.FullCommand) || strings.Contains(text, "separate programs")
				if part.MatchString(text) && !aboutSeparate {
					t.Errorf("%s assumes the separate programs: %s", c, text)
				}
			}
		}
	}
}

// TestARunbookNamesTheProgramThatPrintsIt: the other one may not be installed.
func TestARunbookNamesTheProgramThatPrintsIt(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	command := regexp.MustCompile("(?m)(?:`|^ +)(hypervigil(?:ctl)?) (\\w+)")
	for _, p := range bothPrograms {
		found := 0
		for _, alert := range rules.AlertNames() {
			var out strings.Builder
			p.Run(t.Context(), []string{"runbook", alert}, &out, &out)
			for _, m := range command.FindAllStringSubmatch(out.String(), -1) {
				found++
				if m[1] != p.Name && m[2] != "serve" {
					t.Errorf("%s runbook %s has %s", p.Name, alert, m[0])
				}
			}
		}
		if found < 100 {
			t.Errorf("%s: only %d commands were found", p.Name, found)
		}
	}
}

// TestAdviceToReloadNamesTheCommand: only the programs of a separate installation are reloaded in other ways.
func TestAdviceToReloadNamesTheCommand(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	vague := regexp.MustCompile(`(?m).{0,40}(,| and| [tT]hen) reload( Hypervigil| again| the configuration|[.:,]|$)`)
	for file, texts := range printedTexts(t) {
		for _, found := range vague.FindAllString(strings.Join(texts, "\n"), -1) {
			t.Errorf("%s: %q does not say how to reload", file, found)
		}
	}
}
