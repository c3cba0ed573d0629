package incident_test

import (
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// TestTheLoginsToOtherInstancesCount: while a guest seems dead, only the readings of its incident try to log in.
func TestTheLoginsToOtherInstancesCount(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		login  evidence.Login
		counts bool
	}{
		"it works":            {evidence.Login{Up: true}, true},
		"it has just started": {evidence.Login{Reason: dial.Other, ErrorNumber: 18452}, true},
		"it may only be slow": {evidence.Login{Reason: dial.LoginTimeout}, false},
		"another one answers": {evidence.Login{Up: true, ServerName: `TEST\SALES`}, false},
	} {
		w := newHarness(t, actPolicy, "SALES")
		w.warm()
		var tried time.Time
		w.edit = func(_ evidence.Query, r *evidence.Snapshot) {
			if _, asked := r.Siblings["SALES"]; asked {
				tried = w.now
				r.Siblings["SALES"] = evidence.Reading[evidence.Login]{At: tried, Value: tt.login}
			}
		}
		w.hangGuest("SQL01")
		w.fire("SQL01", evidence.Guest)
		w.advance(22 * time.Second)
		vm, _ := w.state.VMs.Get(evidence.VM{Cluster: clusterName, Name: "SQL01"})
		if got := vm.Answers["SALES"].Login.At; tried.IsZero() || got.Equal(tried) != tt.counts {
			t.Errorf("%s: the newest login is of %s; want that of %s: %t", name, got, tried, tt.counts)
		}
	}
}

// TestNoPollWaitsLongForALostNode: the VM may run on another node by then, and only the next poll sees its services.
func TestNoPollWaitsLongForALostNode(t *testing.T) {
	t.Parallel()
	for lost, want := range map[bool]time.Duration{false: time.Minute, true: 0} {
		w := readyHarness(t)
		w.hangGuest("SQL01")
		w.fire("SQL01", evidence.Guest)
		w.lose(w.vms["SQL01"].on, lost)
		w.advance(15 * time.Second)
		due, _ := incident.NewBackground().Due(&w.state, w.now)
		var extra []time.Duration
		for _, e := range due {
			if poll, ok := e.(incident.PollVM); ok && poll.Query.VM.Name == "SQL01" {
				extra = append(extra, poll.Query.ExtraTimeout)
			}
		}
		if len(extra) != 1 || extra[0] != want {
			t.Errorf("node lost: %t; the polls get %v more, want one with %s", lost, extra, want)
		}
	}
}
