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
	in.RunsOn = cfg.VirtualMachine("hv", "SQL01").RunsOn
	return in.ExpectedMode()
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

func withPolicy(file, policy string) string {
	return file + "  policies: {standard: {" + policy + "}}\n"
}

func wantIn(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("want %q in\n%s", part, text)
		}
	}
}

func TestNoLineSwitchesOffRecoveryWithoutACaseAgainstIt(t *testing.T) {
	t.Parallel()
	deadGuest := crash
	deadGuest.fault = evidence.Guest
	longLadder := withPolicy(inventory, "mode: observe, rungs: {restart_service: act}, ladders: {service: [restart_service, reset_vm]}")
	cluster := inventory[strings.Index(inventory, "  - name: hv"):strings.Index(inventory, "receiver:")]
	production := strings.NewReplacer("hv", "prod", "HV1", "HV2", "SQL01", "SQL02", "127.0.", "127.1.").Replace(cluster)
	shared := withPolicy(strings.Replace(inventory, cluster, cluster+"    mode: observe\n"+production, 1), "mode: act")
	for want, r := range map[string]report.Report{
		"from SQL01.\n# Take reset_vm out of ladders.service":  reportOf(t, longLadder, deadGuest),
		"from SQL02.\n# Give each cluster policies of its own": reportOf(t, shared, crash, crash, crash),
	} {
		wantIn(t, r.Config, want)
		wantIn(t, r.ConfigNote(), "changes no line")
	}
	wantIn(t, reportOf(t, longLadder, deadGuest, shortHang).Config, "hang: propose", "Take reset_vm out")
}

var withoutHost = strings.NewReplacer(
	"    reader: c\n    operator: c\n", "    runs_on: other\n    reader: c\n", "    nodes: [{name: HV1, addresses: [127.0.0.1]}]\n", "",
).Replace(inventory)

func TestNoLineWaivesAnApprovalSilently(t *testing.T) {
	t.Parallel()
	hang := crash
	hang.fault = evidence.Hang
	for _, mode := range config.Modes() {
		file := withPolicy(withoutHost, "mode: "+string(mode))
		for range 2 { // the second month finds the lines of the first
			lines := reportOf(t, file, crash, crash, crash, hang, hang, hang).Config
			wantIn(t, lines, "still asks for SQL01", "G35")
			file = yamlmerge.Set(t, file, lines)
			cfg := parse(t, file)
			if modeAgainst(cfg, evidence.Hang) != config.Propose || modeAgainst(cfg, evidence.Service) != config.Act {
				t.Errorf("want an approval only for a hang in\n%s", file)
			}
		}
	}
}

func TestNoLineAcceptsALongRollback(t *testing.T) {
	t.Parallel()
	for policy, fault := range map[string]evidence.Fault{
		"mode: act, rungs: {restart_service: propose}":                       evidence.Hang,
		"mode: act, rungs: {restart_service: observe}":                       evidence.Service,
		"mode: act, rungs: {reset_vm: propose}":                              evidence.Guest,
		"mode: act, rungs: {restart_service: act}, at_most: {hang: propose}": evidence.Hang,
	} {
		repeated := crash
		repeated.fault = fault
		file := withPolicy(inventory, policy)
		lines := reportOf(t, file, repeated, repeated, repeated).Config
		before, after := parse(t, file), parse(t, yamlmerge.Set(t, file, lines))
		if after.Receiver.Policies["standard"].Mode != config.Propose || modeAgainst(after, fault) != config.Act {
			t.Errorf("{%s}: want the action allowed in a policy of mode propose, got\n%s", policy, lines)
		}
		for _, other := range evidence.Faults() {
			if got, want := modeAgainst(after, other), modeAgainst(before, other); other != fault && got != want {
				t.Errorf("{%s}: %s has the mode %s, want %s after\n%s", policy, other, got, want, lines)
			}
		}
	}
}

func TestWhatAlwaysAsksIsNotAllowedAlready(t *testing.T) {
	t.Parallel()
	helped := outage{24 * time.Hour, time.Minute, evidence.Hang, history.Sent, incident.ByHypervigil}
	for policy, want := range map[string]string{"mode: act": "too few", "mode: act, rungs: {restart_service: act}": "It is allowed already"} {
		wantIn(t, reportOf(t, withPolicy(withoutHost, policy), helped).Advice[1].Reason, "1 case for the action, 0 against.", want)
	}
}

func TestTheLinesExplainThemselves(t *testing.T) {
	t.Parallel()
	wantIn(t, reportOf(t, inventory, crash, crash, crash, shortHang).Config,
		`"standard": # for SQL01`, "replaces the mode above", "hangs: ask first (more than today)", "only report (as today)")
	wantIn(t, reportOf(t, withPolicy(inventory, "mode: act"), shortHang).Config, "hangs: ask first (takes a permission back)")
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
