package docs

import (
	"fmt"
	"go/ast"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v3"

	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/test/support/rulestest"
	"github.com/hypervigil/hypervigil/rules"
)

// firstSentence is what a runbook says in bold before anything else.
var firstSentence = regexp.MustCompile(`(?s)^# \w+\n\n\*\*(.+?)\*\*`)

// TestTableOfAlerts lists the rules' alerts in their order, each with the first sentence of its runbook.
func TestTableOfAlerts(t *testing.T) {
	t.Parallel()
	var file struct {
		Groups []struct {
			Rules []struct {
				Alert  string
				Labels map[string]string
			}
		}
	}
	if err := yaml.Unmarshal(standardRules(t), &file); err != nil {
		t.Fatal(err)
	}
	var order []string
	severities, faults := map[string][]string{}, map[string]string{}
	for _, g := range file.Groups {
		for _, r := range g.Rules {
			// The earlier name of a warning is explained above the table.
			if r.Alert == "" || r.Labels["severity"] == "warning" && slices.ContainsFunc(rules.OldNames(), func(n rules.OldName) bool { return n.Old == r.Alert }) {
				continue
			}
			if severities[r.Alert] == nil {
				order = append(order, r.Alert)
			}
			severities[r.Alert] = append(severities[r.Alert], r.Labels["severity"])
			faults[r.Alert] = r.Labels["fault"]
		}
	}
	for _, alert := range rules.ReceiverAlerts() {
		order, severities[alert] = append(order, alert), []string{"critical"}
	}
	severities[rules.ChannelFailing] = []string{"critical", "warning"}
	var b strings.Builder
	b.WriteString("| alert | severity | fault | meaning |\n|---|---|---|---|\n")
	for _, alert := range order {
		m := firstSentence.FindStringSubmatch(read(t, filepath.Join("runbooks", alert+".md")))
		if m == nil {
			t.Errorf("runbooks/%s.md does not begin with its name and a sentence in bold", alert)
			continue
		}
		fmt.Fprintf(&b, "| [%s](../runbooks/%s.md) | %s | %s | %s |\n", alert, alert, strings.Join(severities[alert], ", "), faults[alert], words(m[1]))
	}
	compareGenerated(t, "generated/alerts.md", "alerts", b.String())
}

// TestTheTimesOfTheRecoveryAlerts compares the table with the rules' windows.
func TestTheTimesOfTheRecoveryAlerts(t *testing.T) {
	t.Parallel()
	seconds := func(d time.Duration) string { return strconv.FormatFloat(d.Seconds(), 'f', -1, 64) + " s" }
	var after, keep [2][]string // by speed: none, of SQL Server's probes, of the hosts'
	for n, speed := range []rules.Speed{rules.Standard, rules.Fast} {
		timing, err := speed.Timing()
		if err != nil {
			t.Fatal(err)
		}
		after[n] = []string{"0 s", seconds(rules.SilentWindow(timing.SQL)), seconds(rules.Window(timing.Host))}
		keep[n] = []string{"0 s", seconds(rules.Keep(timing.SQL)), seconds(rules.Keep(timing.Host))}
	}
	var want [][]string
	for _, alert := range []struct {
		name string
		of   int
	}{
		{"SQLServerDown", 0},
		{"SQLServerHung", 1},
		{"SQLServerHostDown", 1},
		{"SQLServerGuestDown", 2},
		{"SQLServerCutOff", 2},
		{"SQLServerStarved", 2},
	} {
		want = append(want, []string{alert.name, after[0][alert.of], after[1][alert.of], keep[0][alert.of], keep[1][alert.of]})
	}
	window, kept := seconds(rules.ServiceWindow), seconds(rules.Keep(rules.ServiceInterval))
	want = append(want, []string{"WindowsServiceDown", "0 s", "0 s", "0 s", "0 s"}, []string{"WindowsServiceHung", window, window, kept, kept})
	got := rows(section(t, read(t, "generated/alerts.md"), "## Exact timing of the recovery alerts"))
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("times of generated/alerts.md (-want +got):\n%s", diff)
	}
}

// ends finds the lines of PowerShell that start, stop or move something.
var ends = regexp.MustCompile(`(?m)^ *(Debug|Move|Restart|Resume|Start|Stop)-`)

// TestNothingIsBegunInOneGoWithAnotherLine: a block of a runbook is pasted as a whole. What is to be looked at first would not be
// read, and what takes its time would be cut short.
func TestNothingIsBegunInOneGoWithAnotherLine(t *testing.T) {
	t.Parallel()
	found := 0
	for _, page := range pages(t) {
		for _, b := range blocks(read(t, page)) {
			if b.language != "powershell" || !strings.HasPrefix(page, located("runbooks")) || !ends.MatchString(b.text) {
				continue
			}
			found++
			if strings.Contains(strings.TrimSpace(b.text), "\n") {
				t.Errorf("%s has a block that does something besides its other lines:\n%s", page, b.text)
			}
		}
	}
	if found == 0 {
		t.Error("no runbook does anything")
	}
}

// TestMetricsToBeginWith looks for the metrics at the end of generated/alerts.md among those that are exported.
func TestMetricsToBeginWith(t *testing.T) {
	t.Parallel()
	known := rulestest.Load(t, root)
	_, list, ok := strings.Cut(read(t, "generated/alerts.md"), "Begin with ")
	if !ok {
		t.Fatal("generated/alerts.md does not say with which metrics to begin")
	}
	list, _, _ = strings.Cut(list, lastSection)
	for _, m := range code.FindAllStringSubmatch(list, -1) {
		if _, ok := known[m[1]]; !ok {
			t.Errorf("generated/alerts.md names %s, which nobody exports", m[1])
		}
	}
}

// TestTheListenersAreNamed compares the addresses with the programs' flags.
func TestTheListenersAreNamed(t *testing.T) {
	t.Parallel()
	page := read(t, "guides/security.md")
	for _, program := range []string{"hypervigil-exporter", "hypervigil-receiver"} {
		addresses := 0
		for _, f := range sources(t, filepath.Join(root, "cmd", program)) {
			ast.Inspect(f, func(n ast.Node) bool {
				l, ok := n.(*ast.BasicLit)
				if !ok || l.Kind != token.STRING || !strings.HasPrefix(l.Value, `"127.0.0.1:`) {
					return true
				}
				addresses++
				if a := strings.Trim(l.Value, `"`); !strings.Contains(page, a) {
					t.Errorf("guides/security.md does not name %s of %s", a, program)
				}
				return true
			})
		}
		if addresses == 0 {
			t.Errorf("%s has no address of its own", program)
		}
	}
}

// TestTheProofsExist looks for the packages that its commands name.
func TestTheProofsExist(t *testing.T) {
	t.Parallel()
	proofs := section(t, read(t, "developers/tests.md"), "## Claims and the command that proves each")
	found := regexp.MustCompile(`\./[a-z/]+`).FindAllString(link.ReplaceAllString(proofs, ""), -1)
	if len(found) == 0 {
		t.Fatal("no command names a package")
	}
	for _, p := range found {
		if _, err := os.Stat(filepath.Join(root, p)); err != nil {
			t.Errorf("developers/tests.md: %v", err)
		}
	}
}

// TestTheStatesOfAnIncidentExist checks the states that the pages speak of.
func TestTheStatesOfAnIncidentExist(t *testing.T) {
	t.Parallel()
	known := map[string]bool{}
	for _, p := range incident.Phases() {
		known[string(p)] = true
	}
	for _, p := range pages(t) {
		for _, m := range regexp.MustCompile("incident `([a-z]+)`|becomes `([a-z]+)`|ends in `([a-z]+)`").FindAllStringSubmatch(words(prose(read(t, p))), -1) {
			if state := m[1] + m[2] + m[3]; !known[state] {
				t.Errorf("%s: no incident is ever %q", p, state)
			}
		}
	}
}
