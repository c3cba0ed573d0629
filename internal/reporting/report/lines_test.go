package report_test

import (
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
	"github.com/hypervigil/hypervigil/internal/reporting/history"
	"github.com/hypervigil/hypervigil/internal/reporting/report"
	"github.com/hypervigil/hypervigil/internal/test/support/yamlmerge"
)

// modeAgainst is how far the safety checks let the first action against a fault of SQL01 go.
func modeAgainst(cfg *config.Config, fault evidence.Fault) config.Mode {
	policy := cfg.Policy(cfg.VirtualMachine("hv", "SQL01"))
	ladder := policy.Ladder(string(fault))
	if len(ladder) == 0 {
		return config.Observe
	}
	var in guard.Input
	in.Policy, in.MaxMode, in.Rung, in.Subject.Fault = policy, cfg.Clusters[0].Mode, remedy.Rung(ladder[0]), fault
	return in.Mode()
}

// TestTheLinesDoWhatTheAdviceSays and nothing else, whatever the file allowed before.
func TestTheLinesDoWhatTheAdviceSays(t *testing.T) {
	t.Parallel()
	helped := outage{24 * time.Hour, time.Minute, evidence.Service, history.Sent, incident.ByHypervigil}
	failed := outage{24 * time.Hour, time.Hour, evidence.Hang, history.Sent, incident.ByPerson}
	var files []string
	for _, limit := range config.Modes() {
		for _, policy := range []string{
			"mode: observe", "mode: propose", "mode: act", "rungs: {restart_service: act}", "mode: act, rungs: {restart_service: observe}",
			"mode: act, internal_level: 3, at_most: {service: observe, hang: observe}",
		} {
			files = append(files, yamlmerge.Set(t, inventory,
				"clusters: [{name: hv, mode: "+string(limit)+"}]\nreceiver: {policies: {standard: {"+policy+"}}}"))
		}
	}
	for _, file := range files {
		for _, month := range [][]outage{nil, {crash}, {helped}, {failed}, {crash, crash, crash}, {crash, crash, helped, shortHang}} {
			r := reportOf(t, file, month...)
			edited := yamlmerge.Set(t, file, r.Config)
			before, after := parse(t, file), parse(t, edited)
			advised := map[evidence.Fault]config.Mode{}
			for _, a := range r.Advice {
				advised[a.Fault] = map[report.Verdict]config.Mode{report.Allow: config.Act, report.AskFirst: config.Propose}[a.Verdict]
			}
			for _, fault := range evidence.Faults() {
				want := advised[fault]
				if want == "" {
					want = modeAgainst(before, fault)
				}
				if got := modeAgainst(after, fault); got != want {
					t.Fatalf("%s has the mode %s, want %s after\n%s\nin\n%s", fault, got, want, r.Config, file)
				}
			}
			if again := reportOf(t, edited, month...).Config; strings.Contains(again, "mode:") {
				t.Fatalf("after\n%s\nthe report wants\n%s", r.Config, again)
			}
		}
	}
}

func TestNoLineChangesThePolicyThatOnlyObserves(t *testing.T) {
	t.Parallel()
	file := strings.Replace(inventory, "name: SQL01,", "name: SQL01, policy: observed,", 1)
	if got := reportOf(t, file, crash, crash, crash).Config; !strings.HasPrefix(got, "# No line allows the action on SQL01.") {
		t.Errorf("want only a comment, got\n%s", got)
	}
}

func TestAtMostRefusesWrongValues(t *testing.T) {
	t.Parallel()
	for value, want := range map[string]string{"hangs: propose": `"hangs" is not a fault class`, "hang: ask": "propose", "hang: ": "at_most.hang"} {
		_, err := config.Parse("hypervigil.yml", []byte(inventory+"  policies: {standard: {at_most: {"+value+"}}}\n"))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("at_most: {%s}: %v, want %s", value, err, want)
		}
	}
}
