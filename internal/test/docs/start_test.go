package docs

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/hypervigil/hypervigil/internal/config"
)

// wantInOrder fails unless a text has all the steps, one after the other.
func wantInOrder(t *testing.T, name, text string, steps ...string) {
	t.Helper()
	rest := words(text)
	for _, step := range steps {
		_, after, found := strings.Cut(rest, step)
		if !found {
			t.Errorf("%s lacks %q, or has it too early; want the order %q", name, step, steps)
			return
		}
		rest = after
	}
}

// TestREADMELeadsToTheFirstRecovery counts the commands that TestTheFirstRecoveryOfREADME in internal/test/e2e runs.
func TestREADMELeadsToTheFirstRecovery(t *testing.T) {
	t.Parallel()
	steps := section(t, read(t, root+"/README.md"), "## Your first recovery")
	wantInOrder(t, "README", steps, "hypervigil serve", "notify:", "console share", "`act`", "hypervigil reload", "sqlservr.exe", "sign in")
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

// startPath joins the pages that a reader sees who follows each "Next", and never opens the page skipped.
func startPath(t *testing.T, skipped string) string {
	t.Helper()
	text := ""
	seen := []string{skipped}
	for page := "how-it-works.md"; !strings.HasPrefix(page, "../"); {
		seen = append(seen, page)
		content := read(t, "start/"+page)
		text += content
		_, next, _ := strings.Cut(content, "\nNext: ")
		links := slices.DeleteFunc(link.FindAllStringSubmatch(next, -1), func(m []string) bool { return slices.Contains(seen, m[1]) })
		if len(links) != 1 {
			t.Fatalf("start/%s leads to %q, want one next page", page, links)
		}
		page = links[0][1]
	}
	return text
}

func TestMailAndConsoleComeBeforeTheWeeksOfObserving(t *testing.T) {
	t.Parallel()
	for install, otherSystem := range map[string]string{`.\install.ps1`: "linux.md", "apt install": "windows.md"} {
		wantInOrder(t, "the start with "+install, startPath(t, otherSystem), install,
			"notify:", "console share", "hypervigil reload", "notify test", "heartbeat", "some weeks", "to `act`", "sqlservr.exe", "On hold")
	}
}

func TestTheStartExplainsOnHoldWithTheLimitsOfTheCode(t *testing.T) {
	t.Parallel()
	limits := map[string]number{}
	for _, file := range sources(t, root+"/internal/recovery/guard") {
		maps.Copy(limits, numbers(file))
	}
	wantInOrder(t, "start/allow-recovery.md", section(t, read(t, "start/allow-recovery.md"), `## Why recovery goes "On hold"`),
		fmt.Sprintf("| %.0f min after the recovery", config.DefaultLimits().CoolDown.Minutes()),
		fmt.Sprintf("| %d actions in 10 min", limits["startsPer10Minutes"].n),
		fmt.Sprintf("| %d actions in an hour", limits["startsPerHour"].n))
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
