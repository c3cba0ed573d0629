package incident_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// besideAStoppedInstance starts the receiver while the instance SALES of SQL01 is stopped.
func besideAStoppedInstance(t *testing.T) *harness {
	w := newHarness(t, actPolicy, "SALES")
	w.atOnce(func() { w.inject(model.Request{Fault: model.ServiceStop, VM: "SQL01", Instance: "SALES"}) })
	w.advance(5 * time.Minute)
	return w
}

func TestACrashIsRecoveredBesideAStoppedInstance(t *testing.T) {
	t.Parallel()
	w := besideAStoppedInstance(t)
	if got := w.state.UnverifiedServers(); len(got) != 1 || !strings.Contains(got[0], "SALES") {
		t.Errorf("unverified are %q, want SALES", got)
	}
	w.kill("SQL01")
	w.fire("SQL01", evidence.Service)
	w.advance(30 * time.Second)
	if got := w.methods(); !slices.Contains(got, "Win32_Service.StartService MSSQLSERVER") {
		t.Errorf("commands %q, want a start: %s", got, w.only("SQL01", evidence.Service).Summary)
	}
}

func TestAVMIsNotResetWithAnInstanceThatWasNeverRead(t *testing.T) {
	t.Parallel()
	w := besideAStoppedInstance(t)
	w.hangGuest("SQL01")
	w.fire("SQL01", evidence.Guest)
	w.advance(10 * time.Minute)
	if v := verdict(w.only("SQL01", evidence.Guest), "G11"); len(w.methods()) > 0 || v.Outcome != guard.Refuse {
		t.Errorf("commands %q, G11 %+v; want none, because SALES may be clustered", w.methods(), v)
	}
}

func TestAnUnreadInstanceKeepsItsProofForADayAtOneAddress(t *testing.T) {
	t.Parallel()
	id := evidence.VM{Cluster: clusterName, Name: "SQL01"}
	for name, c := range map[string]struct {
		age     time.Duration
		moved   bool
		rebuilt bool
		reason  string
	}{
		"it has just crashed":     {age: time.Minute},
		"it was read 2 days ago":  {age: 48 * time.Hour, reason: "unproven"},
		"its day ends meanwhile":  {age: 24 * time.Hour, reason: "proof_too_old"},
		"the machine was rebuilt": {age: time.Minute, rebuilt: true, reason: "unproven"},
		"it has a new address":    {age: time.Minute, moved: true, reason: "unproven"},
	} {
		w := newHarness(t, actPolicy, "SALES")
		w.warm()
		old := w.identity(id)
		base := old.Baseline["MSSQLSERVER"]
		base.At = w.now.Add(-c.age)
		old.Baseline["MSSQLSERVER"] = base
		if c.rebuilt {
			old.Binding.ProductUUID = "0A1B2C3D-0000-4000-8000-00000000FFFF"
		}
		if c.moved {
			old.Binding.Names.Servers["MSSQLSERVER"] = "elsewhere:1433"
		}
		w.step(incident.IdentityVerified{At: incident.At(w.now), Identity: old})
		w.kill("SQL01")
		w.step(incident.IdentityVerified{At: incident.At(w.now), Identity: w.identity(id)})
		w.fire("SQL01", evidence.Service)
		w.advance(30 * time.Second)
		v := verdict(w.only("SQL01", evidence.Service), "G33")
		if v.Reason != c.reason || (len(w.methods()) > 0) != (c.reason == "") {
			t.Errorf("%s: G33 %+v and commands %q, want the reason %q", name, v, w.methods(), c.reason)
		}
	}
}
