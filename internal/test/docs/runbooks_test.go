package docs

import (
	"regexp"
	"strings"
	"testing"
)

// lastSection begins the part of a runbook or a generated list that a user of the one program can skip.
const lastSection = "\n## With the separate programs\n"

var (
	// separate finds what exists only if the exporter, the receiver, Prometheus and Alertmanager are programs of their own.
	separate = regexp.MustCompile(`hypervigil-(exporter|receiver)\b|(prometheus|alertmanager)\.yml|:(9090|9093|9877)\b|amtool|promtool|` +
		`generate (prometheus|alertmanager|all)|(Reload|Restart|Start|Give) Prometheus`)
	// expertTool finds a query, a metric, or a tool that the one program does not bring along.
	expertTool = regexp.MustCompile(`hypervigilctl|(?i:promql)|\bcurl\b|dashboard|\b(mssql|hyperv|wsfc|probe|hypervigil)_\w+`)
	// innerPart finds a part that the one program does not show. A field such as receiver.controls is none.
	innerPart = regexp.MustCompile(`\b(Prometheus|Alertmanager|exporters?|receivers?)\b([^.]|\.\s|\.$)`)
	// otherReload finds advice to reload in another way than with the command.
	otherReload = regexp.MustCompile(`systemctl reload|SIGHUP|/-/reload|(,|and|then) reload\b|Reload `)
	// pastRelease finds a sentence about how the product was.
	pastRelease = regexp.MustCompile(`(earlier|older|former) (name|release|version)`)
)

func runbookPages(t *testing.T) (list []string) {
	t.Helper()
	for _, p := range pages(t) {
		if strings.HasPrefix(p, located("runbooks")) {
			list = append(list, p)
		}
	}
	if len(list) < 100 {
		t.Fatalf("only %d runbooks were found", len(list))
	}
	return list
}

// TestRunbooksFitTheOneProgram: its user has no Prometheus to query or restart, and may have Windows.
func TestRunbooksFitTheOneProgram(t *testing.T) {
	t.Parallel()
	for _, p := range runbookPages(t) {
		text, _, _ := strings.Cut(read(t, p), lastSection)
		text = words(text)
		forbidden := []*regexp.Regexp{separate, expertTool, otherReload, pastRelease}
		if !strings.Contains(text, "Only the separate programs") {
			forbidden = append(forbidden, innerPart)
		}
		for _, pattern := range forbidden {
			for _, found := range pattern.FindAllString(text, -1) {
				t.Errorf("%s has %q before %q", p, found, words(lastSection))
			}
		}
		for linux, windows := range map[string]string{"systemctl": "-Service hypervigil", "journalctl": "Application log", "df -h": "Windows"} {
			if strings.Contains(text, linux) && !strings.Contains(text, windows) {
				t.Errorf("%s has %s, and no step for Windows", p, linux)
			}
		}
	}
	for line := range strings.Lines(string(standardRules(t))) {
		// The one program generates its scrape jobs from the modules, so it never lacks one.
		if step := separate.FindString(line); step != "" && strings.Contains(line, "description:") && !strings.Contains(line, "by this module") {
			t.Errorf("an alert has %q, which the one program lacks: %s", step, line)
		}
	}
}

// TestRunbooksFitTheSeparatePrograms: they cannot answer the command readings.
func TestRunbooksFitTheSeparatePrograms(t *testing.T) {
	t.Parallel()
	for _, p := range runbookPages(t) {
		common, own, _ := strings.Cut(read(t, p), lastSection)
		if strings.Contains(common, "hypervigil readings") && !strings.Contains(own, "In place of the command `readings`") {
			t.Errorf("%s does not say what replaces the command readings", p)
		}
		if strings.Contains(own, "\n## ") {
			t.Errorf("%s has a section after %q", p, words(lastSection))
		}
	}
}

func TestTheGeneratedListsFitTheOneProgram(t *testing.T) {
	t.Parallel()
	for _, p := range []string{"generated/alerts.md", "generated/commands.md", "generated/faults.md"} {
		page := read(t, p)
		common, _, _ := strings.Cut(page, lastSection)
		if strings.Contains(common, "hypervigilctl") {
			t.Errorf("%s has hypervigilctl before %q", p, words(lastSection))
		}
		if found := pastRelease.FindString(words(page)); found != "" {
			t.Errorf("%s has %q, which belongs in the changelog", p, found)
		}
	}
}
