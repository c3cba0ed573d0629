package simulate

import (
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// TestARestartIsNoSecondFault: the alert that our own restart raises must not look like another outage that ended by itself.
func TestARestartIsNoSecondFault(t *testing.T) {
	t.Parallel()
	b := bare(t)
	variant := slices.IndexFunc(b.list, func(b base) bool { return b.variant.name == "clean stops are healed" })
	for _, fault := range []string{model.SQLHang, model.GuestHang} {
		var history trace
		r := b.play(Schedule{Seed: 1798238497782420658, Variant: variant, Ops: []Op{
			{Kind: opFault, What: fault, VM: "SQL02", Instance: "MSSQLSERVER", At: 2 * time.Second},
			{Kind: opAck, At: 5 * time.Minute},
		}}, &history)
		want := regexp.MustCompile(`MSSQLSERVER\.service\S* healed: No fault of its own`)
		if reported := history.String(); len(r.violations) > 0 || !want.MatchString(reported) {
			t.Errorf("%s: broken: %v; want %s in\n%s", fault, r.violations, want, reported)
		}
	}
}

// TestAllowingAServiceDoesNotDelayAHang: an operator allows the recovery of Agent again, just before the last reading that confirms a hang
// is due. An earlier reading would end too soon, and another one would have to follow.
func TestAllowingAServiceDoesNotDelayAHang(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	b := bare(t)
	variant := slices.IndexFunc(b.list, func(b base) bool { return b.variant.name == "services under other policies" })
	took := func(ack time.Duration) time.Duration {
		w, err := newRun(b.list[variant], Schedule{Seed: 3, Variant: variant, Ops: []Op{
			{Kind: opService, What: aborts, VM: "SQL01", Instance: agent, For: 15 * time.Second},
			{Kind: opService, What: crashes, VM: "SQL01", Instance: agent},
			{Kind: opFault, What: model.SQLHang, VM: "SQL01", At: 20 * time.Second},
			{Kind: opAck, At: ack},
		}}, nil)
		if err != nil {
			t.Fatal(err)
		}
		w.guarded()
		for i := range w.state.Incidents.All() {
			if i.Fault == evidence.Hang && len(i.Commands) > 0 {
				return i.Commands[0].Planned.Sub(i.OpenedAt)
			}
		}
		t.Fatalf("allowed at %s: no action for the hang; broken: %v", ack, w.result.violations)
		return 0
	}
	usual := took(2 * time.Minute)
	for ack := 30 * time.Second; ack < time.Minute; ack += 500 * time.Millisecond {
		if got := took(ack); got > usual+time.Second {
			t.Errorf("allowed at %s: the action was planned after %s, want %s", ack, got, usual)
		}
	}
}
