package rules

import (
	"bytes"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v3"

	"github.com/hypervigil/hypervigil/internal/test/support/external"
)

var update = flag.Bool("update", false, "rewrite the sets of rules from the template")

// release is an implementation of Prometheus that the rules are tested with.
type release struct {
	name string
	// promtool is the name of the program. Without one, the library runs in the process.
	promtool string
	// closed says that a range includes the sample at its very beginning: so it was before Prometheus 3.0.
	closed bool
}

var (
	library = release{name: "library"}
	// today is built from the same version as the library.
	today = release{name: "today", promtool: "promtool"}
	// oldest is Debian 12's package, and the oldest that the rules are for.
	oldest = release{name: "2.42", promtool: "promtool242", closed: true}
)

// releases are the two that behave differently. TestPromtoolAgreesWithTheLibrary covers the third.
func releases() []release { return []release{library, oldest} }

// skipIfShort leaves a test that computes for long to "make test-long".
func skipIfShort(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("it computes for long")
	}
}

func TestTheSetsInTheTreeAreThoseOfTheTemplate(t *testing.T) {
	t.Parallel()
	for _, s := range Speeds() {
		want, err := Generate(s)
		if err != nil {
			t.Fatal(err)
		}
		file := filepath.Join(s.String(), File)
		if *update {
			if err := os.WriteFile(file, want, 0o644); err != nil {
				t.Fatal(err)
			}
		}
		got, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(got, want) {
			t.Errorf("rules/%s is not what the template makes; run make generate", file)
		}
	}
}

// TestTheSpeedsDifferInIntervalsAndWindowsAlone: word for word the sets are one, but for durations, and each of these is the
// one that its timing makes.
func TestTheSpeedsDifferInIntervalsAndWindowsAlone(t *testing.T) {
	t.Parallel()
	text := map[Speed]string{}
	timings := map[Speed]Timing{}
	for _, s := range Speeds() {
		b, err := Generate(s)
		if err != nil {
			t.Fatal(err)
		}
		_, text[s], _ = strings.Cut(string(b), "groups:\n") // the heading names the speed
		if timings[s], err = s.Timing(); err != nil {
			t.Fatal(err)
		}
	}
	duration := regexp.MustCompile(`\b(\d+(ms|[smhd]))+\b`)
	words := func(s Speed) string { return duration.ReplaceAllString(text[s], "…") }
	if diff := cmp.Diff(words(Standard), words(Fast)); diff != "" {
		t.Fatalf("the sets without their durations (-standard +fast):\n%s", diff)
	}
	made := map[[2]string]bool{}
	for _, of := range []func(Timing) time.Duration{
		func(t Timing) time.Duration { return t.Evaluation },
		func(t Timing) time.Duration { return t.SlowEvaluation },
		func(t Timing) time.Duration { return t.TellEvaluation },
		func(t Timing) time.Duration { return SilentWindow(t.SQL) },
		func(t Timing) time.Duration { return Window(t.Host) },
		func(t Timing) time.Duration { return Window(t.Guest) },
		func(t Timing) time.Duration { return RanWindow(t.Host) },
		func(t Timing) time.Duration { return Keep(t.SQL) },
		func(t Timing) time.Duration { return Keep(t.Host) },
	} {
		made[[2]string{Duration(of(timings[Standard])), Duration(of(timings[Fast]))}] = true
	}
	standard, fast := duration.FindAllString(text[Standard], -1), duration.FindAllString(text[Fast], -1)
	seen := map[[2]string]bool{}
	for n := range standard {
		pair := [2]string{standard[n], fast[n]}
		if pair[0] == pair[1] {
			continue
		}
		if !made[pair] {
			t.Errorf("the standard set says %s where the fast one says %s: no interval and no window of theirs", pair[0], pair[1])
		}
		seen[pair] = true
	}
	if diff := cmp.Diff(made, seen); diff != "" {
		t.Errorf("the pairs that the timings make and those in the sets (-want +got):\n%s", diff)
	}
}

func TestPromtoolAcceptsEverySet(t *testing.T) {
	t.Parallel()
	for _, r := range []release{today, oldest} {
		t.Run(r.name, func(t *testing.T) {
			t.Parallel()
			tool := external.Need(t, r.promtool)
			for _, s := range Speeds() {
				out, err := exec.CommandContext(t.Context(), tool, "check", "rules", "--lint=all", "--lint-fatal", filepath.Join(s.String(), File)).CombinedOutput()
				if err != nil {
					t.Errorf("promtool check rules %s: %v\n%s", s, err, out)
				}
			}
		})
	}
}

func TestDurationsAreWrittenAsPrometheusReadsThem(t *testing.T) {
	t.Parallel()
	for d, want := range map[time.Duration]string{
		0: "0s", time.Second: "1s", 2500 * time.Millisecond: "2s500ms", 90 * time.Minute: "1h30m", Window(15 * time.Second): "37s500ms",
	} {
		if got := Duration(d); got != want {
			t.Errorf("Duration(%v) = %q, want %q", d, got, want)
		}
	}
}

func TestAnUnknownSpeedIsRefusedByName(t *testing.T) {
	t.Parallel()
	_, err := Generate("ludicrous")
	if want := `unknown speed "ludicrous"; use standard or fast`; err == nil || err.Error() != want {
		t.Errorf("Generate(ludicrous) = %v, want %s", err, want)
	}
}

// set is what a test reads of a file of rules.
type set struct{ Groups []ruleGroup }

type ruleGroup struct {
	Name  string
	Rules []struct {
		Record, Alert, Expr, For string
		Labels, Annotations      map[string]string
	}
}

func load(t *testing.T, s Speed) set {
	t.Helper()
	b, err := Generate(s)
	if err != nil {
		t.Fatal(err)
	}
	var out set
	if err := yaml.Unmarshal(b, &out); err != nil {
		t.Fatal(err)
	}
	return out
}

// urgency begins the description of every alert for operators, because they ask that first.
var urgency = regexp.MustCompile(`^(Act now|Act soon|Not urgent|No need to act yet|No need to act if this was planned)[.,:] `)

func TestEveryAlertSaysWhatItMeansAndHasARunbook(t *testing.T) {
	t.Parallel()
	found := map[string]bool{}
	for _, g := range load(t, Standard).Groups {
		for _, r := range g.Rules {
			if r.Alert == "" {
				continue
			}
			found[r.Alert+".md"] = true
			for _, a := range []string{"summary", "description", "runbook_url"} {
				if r.Annotations[a] == "" {
					t.Errorf("%s has no %s", r.Alert, a)
				}
			}
			if r.Labels["hypervigil"] == "tell" && !urgency.MatchString(condition.ReplaceAllString(r.Annotations["description"], "")) {
				t.Errorf("the description of %s does not begin with whether its reader has to act", r.Alert)
			}
			// The console learns from the annotation which warnings need somebody at once.
			now := strings.HasPrefix(condition.ReplaceAllString(r.Annotations["description"], ""), "Act now")
			if r.Labels["severity"] != "critical" && now != strings.Contains(r.Annotations["act"], "now") {
				t.Errorf("%s: the annotation act is %q, which contradicts the description", r.Alert, r.Annotations["act"])
			}
			if strings.Contains(r.Annotations["summary"], "$labels.guard") {
				t.Errorf("the summary of %s has the number of a guard, which nobody knows by heart", r.Alert)
			}
			if r.Labels["severity"] == "" {
				t.Errorf("%s has no severity", r.Alert)
			}
			if want := Runbooks + "/" + r.Alert + ".md"; r.Annotations["runbook_url"] != want {
				t.Errorf("%s: runbook_url = %q, want %q", r.Alert, r.Annotations["runbook_url"], want)
			}
			b, err := os.ReadFile(filepath.Join("..", "docs", "runbooks", r.Alert+".md"))
			if err != nil {
				t.Errorf("%s has no runbook: %v", r.Alert, err)
				continue
			}
			for _, heading := range []string{"# " + r.Alert + "\n", "\n## Do I have to act?\n", "\n## What you can do\n"} {
				if !strings.Contains(string(b), heading) {
					t.Errorf("the runbook of %s has no heading %q", r.Alert, strings.TrimSpace(heading))
				}
			}
		}
	}
	pages, err := os.ReadDir(filepath.Join("..", "docs", "runbooks"))
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range pages {
		if !found[p.Name()] && !slices.Contains(ReceiverAlerts(), strings.TrimSuffix(p.Name(), ".md")) {
			t.Errorf("docs/runbooks/%s belongs to no alert", p.Name())
		}
	}
}

// TestNoAlertHasTwoSeverities: many Alertmanagers mute a warning while a critical alert of the same name fires. Only the earlier name of a
// warning may be muted, because the warning has another one.
func TestNoAlertHasTwoSeverities(t *testing.T) {
	t.Parallel()
	severities := map[string][]string{}
	for _, g := range load(t, Standard).Groups {
		for _, r := range g.Rules {
			if s := r.Labels["severity"]; r.Alert != "" && !slices.Contains(severities[r.Alert], s) {
				severities[r.Alert] = append(severities[r.Alert], s)
			}
		}
	}
	for _, n := range OldNames() {
		if diff := cmp.Diff([][]string{{"critical", "warning"}, {"warning"}}, [][]string{severities[n.Old], severities[n.New]}); diff != "" {
			t.Errorf("severities of %s and %s (-want +got):\n%s", n.Old, n.New, diff)
		}
		delete(severities, n.Old)
	}
	for name, all := range severities {
		if len(all) > 1 {
			t.Errorf("%s has the severities %v; give each alert a name of its own", name, all)
		}
	}
}

// TestActingAlertsCarryNothingThatChangesWithAFailover pins the labels that identify an incident.
func TestActingAlertsCarryNothingThatChangesWithAFailover(t *testing.T) {
	t.Parallel()
	faults := map[string]string{}
	for _, g := range load(t, Standard).Groups {
		for _, r := range g.Rules {
			if r.Labels["hypervigil"] != "act" {
				continue
			}
			faults[r.Labels["fault"]] = r.Alert
			if r.For != "0s" {
				t.Errorf("%s: for = %s, want 0s: the window is in the expression, where one good probe ends it", r.Alert, r.For)
			}
			for l := range r.Labels {
				switch l {
				case "fault", "severity", "hypervigil", "sql_instance":
				default:
					t.Errorf("%s sets the label %s", r.Alert, l)
				}
			}
		}
	}
	want := map[string]string{
		"service": "SQLServerDown", "hang": "SQLServerHung", "internal": "SQLServerInternalError", "resource": "SQLServerStarved", "guest": "SQLServerGuestDown", "network": "SQLServerCutOff", "host": "SQLServerHostDown",
		"windows_service": "WindowsServiceDown", "windows_service_hang": "WindowsServiceHung",
	}
	if diff := cmp.Diff(want, faults); diff != "" {
		t.Errorf("alerts by fault class (-want +got):\n%s", diff)
	}
}

// condition matches the start of a branch in an annotation.
var condition = regexp.MustCompile(`\{\{ if [^}]*\}\}`)
