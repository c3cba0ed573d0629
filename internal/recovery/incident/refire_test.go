package incident_test

import (
	"slices"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// TestAnAlertThatFiresAgainForgetsNoBackup: the guest hung during a backup, however late its alert arrives, and however often.
func TestAnAlertThatFiresAgainForgetsNoBackup(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	for _, late := range []time.Duration{0, 6 * time.Minute} {
		w := newHarness(t, actPolicy+"      rungs: {reset_vm: propose}\n")
		w.warm()
		w.inject(model.Request{Fault: model.SQLBackup, VM: "SQL01"})
		w.advance(2 * time.Minute)
		w.hangGuest("SQL01")
		w.advance(20 * time.Second)
		w.alert("SQL01", true)
		w.advance(late)
		for n := range 3 {
			w.fire("SQL01", evidence.Guest)
			w.advance(6 * time.Minute)
			if v := verdict(w.only("SQL01", evidence.Guest), "G35"); v.Outcome != guard.Hold || v.Reason != "backup" {
				t.Errorf("%s late, alert %d: %s, %s; want to wait for the backup", late, n+1, v.Outcome, v.Detail)
			}
			w.notify("SQL01", evidence.Guest, evidence.NoInstance, false, w.vms["SQL01"].alertAt)
			w.alert("SQL01", false)
			w.advance(5 * time.Second)
		}
	}
}

// TestNoActionBeginsAgainAfterAnOperatorWasCalled: that also holds if a restart of the receiver has cut off the only plan.
func TestNoActionBeginsAgainAfterAnOperatorWasCalled(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	w := readyHarness(t)
	phase := func() incident.Phase { return w.only("SQL01", evidence.Hang).Phase }
	w.stall("SQL01")
	w.fire("SQL01", evidence.Hang)
	w.issue(1)
	w.crash(3 * time.Second)
	for n := 0; n < 600 && phase() == incident.Acting; n++ {
		w.advance(time.Second)
	}
	w.advance(5 * time.Second)
	w.serve("SQL01")
	for n := 0; n < 600 && phase() != incident.Verifying; n++ {
		w.advance(100 * time.Millisecond)
	}
	before := w.methods()
	w.stall("SQL01")
	w.advance(20 * time.Minute)
	if got := w.methods(); phase() != incident.Escalated || !slices.Equal(got, before) {
		t.Errorf("%s after the commands %v, want an operator to be called after %v", phase(), got, before)
	}
}
