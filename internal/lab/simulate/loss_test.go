package simulate

import (
	"slices"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// TestALostLedgerAndAClockSetBack plays only such schedules, because few of the others are.
func TestALostLedgerAndAClockSetBack(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	b := bare(t)
	reached := map[string]int{}
	for n := range uint64(few(400)) {
		for _, seed := range []uint64{61*n + 7, 61*n + 23} {
			r := b.play(generate(seed), nil)
			for what := range r.reached {
				reached[what]++
			}
			if len(r.violations) > 0 {
				t.Errorf("schedule %d: %v", seed, r.violations[0])
			}
		}
	}
	for _, what := range []string{"ledger lost, old", "ledger lost, new", "ledger lost, away", "ledger lost, damaged", "clock set back", duringAction} {
		if reached[what] == 0 {
			t.Errorf("no schedule has reached %q", what)
		}
	}
}

// TestAnApprovalDoesNotLastLongerBecauseTheClockWasSetBack: a pause prevents the approved action until the approval is too old.
func TestAnApprovalDoesNotLastLongerBecauseTheClockWasSetBack(t *testing.T) {
	t.Parallel()
	b := bare(t)
	variant := slices.IndexFunc(b.list, func(b base) bool { return b.variant.name == "proposed" })
	var history trace
	r := b.play(Schedule{Seed: 256 /* patient */, Variant: variant, Ops: []Op{
		{Kind: opApprove, What: approveOnce, VM: "SQL02", On: onOffered},
		{Kind: opPause, VM: "SQL02", For: approveFor + time.Minute, On: onApproved},
		{Kind: opFault, What: model.ServiceCrash, VM: "SQL02", Instance: "MSSQLSERVER"},
		{Kind: opClock, For: 12 * time.Minute, At: 30 * time.Second},
		{Kind: opAck, At: approveFor + 2*time.Minute},
	}}, &history)
	if offered := r.counts[phasesTable][string(incident.Proposed)]; len(r.violations) > 0 || !r.reached["clock set back"] || offered != 2 {
		t.Errorf("broken: %v; proposed %d times, want a second proposal after the pause\n%s", r.violations, offered, &history)
	}
}

// TestAnActionEndsInTimeAfterTheClockWasSetBack: the receiver restarts while it resets a VM, and its clock is set back by 50 minutes. It once
// took so long to notice that the VM had restarted, and the other VMs of the cluster waited for that.
func TestAnActionEndsInTimeAfterTheClockWasSetBack(t *testing.T) {
	t.Parallel()
	b := bare(t)
	variant := slices.IndexFunc(b.list, func(b base) bool { return b.variant.name == "quick" })
	for _, on := range []Point{onIssued, onObserved} {
		var history trace
		r := b.play(Schedule{Variant: variant, Ops: []Op{
			{Kind: opFault, What: model.GuestCrash, VM: "SQL02"},
			{Kind: opClock, For: 50 * time.Minute, On: on},
			{Kind: opAck, At: 5 * time.Minute},
		}}, &history)
		if len(r.violations) > 0 || !r.reached[duringAction] || r.counts[phasesTable][string(incident.Healed)] == 0 || r.span > 6*time.Minute {
			t.Errorf("when %s: broken: %v; it took %s\n%s", on, r.violations, r.span, &history)
		}
	}
}

// TestNoFaultIsIgnoredBecauseTheClockWasSetBack: each of these schedules once ignored an alert, because it seemed to belong to an earlier fault.
func TestNoFaultIsIgnoredBecauseTheClockWasSetBack(t *testing.T) {
	t.Parallel()
	b := bare(t)
	for name, ops := range map[string][]Op{
		"the alert arrives late": {
			{Kind: opFault, What: model.ServiceCrash, VM: "SQL04", Instance: "MSSQLSERVER"},
			{Kind: opClock, For: 2 * time.Minute, At: 40 * time.Second},
			{Kind: opLose, For: 30 * time.Second, At: 124 * time.Second},
			{Kind: opFault, What: model.ServiceCrash, VM: "SQL04", Instance: "MSSQLSERVER", At: 126 * time.Second},
		},
		"the clock of Prometheus was ahead as well": {
			{Kind: opSkew, For: 3 * time.Minute},
			{Kind: opFault, What: model.ServiceCrash, VM: "SQL04", Instance: "MSSQLSERVER", At: time.Second},
			{Kind: opStart, VM: "SQL04", Instance: "MSSQLSERVER", At: 5 * time.Second},
			{Kind: opClock, For: 3 * time.Minute, At: 40 * time.Second},
			{Kind: opFault, What: model.ServiceCrash, VM: "SQL04", Instance: "MSSQLSERVER", At: 170 * time.Second},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var history trace
			variant := slices.IndexFunc(b.list, func(b base) bool { return b.variant.name == "quick" })
			if r := b.play(Schedule{Variant: variant, Ops: ops}, &history); len(r.violations) > 0 || !r.reached["clock set back"] {
				t.Errorf("broken: %v\n%s", r.violations, &history)
			}
		})
	}
}
