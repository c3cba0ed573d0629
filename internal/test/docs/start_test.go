package docs

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/hypervigil/hypervigil/internal/config"
)

// TestREADMELeadsToTheFirstRecovery counts the commands that TestTheFirstRecoveryOfREADME in internal/test/e2e runs.
func TestREADMELeadsToTheFirstRecovery(t *testing.T) {
	t.Parallel()
	steps := section(t, read(t, root+"/README.md"), "## Your first recovery")
	commands := []string{"kinit", "the firewall's rule"} // the text asks for these
	for _, b := range blocks(steps) {
		if b.language == "yaml" {
			continue
		}
		for line := range strings.Lines(b.text) {
			commands = append(commands, line)
			if !strings.HasPrefix(line, "./hypervigil ") || strings.ContainsAny(line, "$\\|&;<>'\"") {
				t.Errorf("%q is not one command that means the same in sh and in PowerShell", line)
			}
		}
	}
	if len(commands) > 6 {
		t.Errorf("README needs %d commands, want at most 6: %q", len(commands), commands)
	}
}

func TestTheStartExplainsOnHoldWithTheLimitsOfTheCode(t *testing.T) {
	t.Parallel()
	limits := map[string]number{}
	for _, file := range sources(t, root+"/internal/recovery/guard") {
		maps.Copy(limits, numbers(file))
	}
	text := words(section(t, read(t, "start/allow-recovery.md"), `## Why recovery goes "On hold"`))
	for _, want := range []string{
		fmt.Sprintf("| %.0f min after the recovery", config.DefaultLimits().CoolDown.Minutes()),
		fmt.Sprintf("| %d actions in 10 min", limits["startsPer10Minutes"].n),
		fmt.Sprintf("| %d actions in an hour", limits["startsPerHour"].n),
	} {
		if !strings.Contains(text, want) {
			t.Errorf("start/allow-recovery.md lacks %q", want)
		}
	}
}

func TestWindowsNeedsOnlyGo(t *testing.T) {
	t.Parallel()
	for page, text := range map[string]string{
		"README.md":                read(t, root+"/README.md"),
		"start/get-the-program.md": section(t, read(t, "start/get-the-program.md"), "## On Windows"),
	} {
		all := blocks(text)
		if len(all) == 0 || !strings.HasPrefix(all[0].text, "go build ./cmd/hypervigil") {
			t.Fatalf("%s does not begin with go build: %q", page, all)
		}
		reportMatches(t, page, all[0].text, `\b(make|git|sh) `, "Windows lacks this program")
	}
}
