package simulate

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
)

// TestWhatWasStoppedIsStartedAgain disturbs the cluster in the middle of a restart. Nothing of that may leave a service down.
func TestWhatWasStoppedIsStartedAgain(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	b := bare(t)
	variant := slices.IndexFunc(b.list, func(b base) bool { return b.variant.name == "services" })
	hang := Op{Kind: opFault, What: model.SQLHang, VM: "SQL01", Instance: "MSSQLSERVER"}
	play := func(ops ...Op) (result, string) {
		var history trace
		r := b.play(Schedule{Seed: 2, Variant: variant, Ops: append(ops, Op{Kind: opAck, At: 5 * time.Minute})}, &history)
		return r, history.String()
	}
	_, undisturbed := play(hang)
	if want := regexp.MustCompile(`SQLSERVERAGENT\S+ healed: Recovered by an action for another fault`); !want.MatchString(undisturbed) {
		t.Errorf("want %s in\n%s", want, undisturbed)
	}
	for command, started := range map[string]string{
		`StopService \S+ SQLSERVERAGENT`: "SQLSERVERAGENT",
		`Terminate`:                      "MSSQLSERVER",
	} {
		found := regexp.MustCompile(`(\S+) executed: \w+\.` + command).FindStringSubmatch(undisturbed)
		if found == nil {
			t.Fatalf("want %s in\n%s", command, undisturbed)
		}
		executed, err := time.ParseDuration(found[1])
		if err != nil {
			t.Fatal(err)
		}
		const leftDown = "may have terminated SQL Server, and could not start it"
		_, reported := play(hang, Op{Kind: opBlindGuest, VM: "SQL01", At: executed + time.Millisecond, For: 4 * time.Minute})
		if strings.Contains(reported, leftDown) != (started == "MSSQLSERVER") {
			t.Errorf("the guest stays silent after %s: want %q only after the end of the process:\n%s", command, leftDown, reported)
		}
		for _, o := range []Op{
			{Kind: opMigrate, VM: "SQL01", Node: "HV3"},
			{Kind: opDrain, Node: "HV1"},
			{Kind: opSuspend, Node: "HV1"},
			{Kind: opBlindNode, Node: "HV1"},
			{Kind: opStranger, Node: "HV3"}, // the limits of the lab are not allowed any more
			{Kind: opBlindGuest, VM: "SQL01", For: 100 * time.Second},
			{Kind: opSwap, VM: "SQL01", What: "SQL02", For: 30 * time.Second},
			{Kind: opLock, VM: "SQL01"},
			{Kind: opQueue, VM: "SQL01"},
		} {
			o.At, o.For = executed+time.Millisecond, cmp.Or(o.For, 4*time.Minute)
			r, reported := play(hang, o)
			want := regexp.MustCompile(`executed: Win32_Service\.StartService hv-lab/SQL01 ` + started + `: 0`)
			if len(r.violations) > 0 || !want.MatchString(reported) {
				t.Errorf("%s after %s: broken: %v; want %s in\n%s", o.Kind, command, r.violations, want, reported)
			}
			if o.Kind == opMigrate && regexp.MustCompile(`its host again: not found`).MatchString(reported) {
				t.Errorf("migrate after %s: the history blames the former host:\n%s", command, reported)
			}
		}
	}
}

// TestTheRefusalStaysInTheRecord: the start of Agent after a refused command has a final check of its own, which passes.
func TestTheRefusalStaysInTheRecord(t *testing.T) {
	t.Parallel()
	b := bare(t)
	variant := slices.IndexFunc(b.list, func(b base) bool { return b.variant.name == "default limits" })
	w, err := newRun(b.list[variant], Schedule{Seed: 2, Variant: variant, Ops: []Op{
		{Kind: opLock, VM: "SQL01", On: onObserved, For: 4 * time.Minute},
		{Kind: opFault, What: model.SQLHang, VM: "SQL01", Instance: "MSSQLSERVER"},
		{Kind: opAck, At: 3 * time.Minute},
	}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	w.guarded()
	i := w.incidents()[0]
	if !slices.ContainsFunc(i.Verdicts, func(v guard.Verdict) bool { return v.Final() && v.Reason == "group_status" }) {
		t.Errorf("%s\nwant the refusal of G9 in %+v", i.Summary, i.Verdicts)
	}
}

// TestAMoveAfterTheStopOfAgentIsNoFailure: Agent is started again, and the hang is repaired when the VM has settled.
func TestAMoveAfterTheStopOfAgentIsNoFailure(t *testing.T) {
	t.Parallel()
	b := bare(t)
	variant := slices.IndexFunc(b.list, func(b base) bool { return b.variant.name == "default limits" })
	var history trace
	r := b.play(Schedule{Seed: 2, Variant: variant, Ops: []Op{
		{Kind: opMigrate, VM: "SQL01", Node: "HV3", On: onObserved},
		{Kind: opFault, What: model.SQLHang, VM: "SQL01", Instance: "MSSQLSERVER"},
		{Kind: opFault, What: model.JobsFail, VM: "SQL02", Instance: "MSSQLSERVER", At: 10 * time.Minute}, // keeps the schedule going
	}}, &history)
	want := regexp.MustCompile(`(?s)has moved from HV1 to HV3.*executed: Win32_Process\.Terminate.*hang\S+ healed: Recovered by Hypervigil`)
	if reported := history.String(); len(r.violations) > 0 || !want.MatchString(reported) || strings.Contains(reported, "escalated") {
		t.Errorf("broken: %v; want %s and no escalation in\n%s", r.violations, want, reported)
	}
}
