package overview_test

import (
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// TestTheStormOfOneLostNodeNeedsNoOperator while the cluster can still start the VMs. Next also decides who is paged.
func TestTheStormOfOneLostNodeNeedsNoOperator(t *testing.T) {
	t.Parallel()
	const node, storm = "Node HV1 of hv-cl1 is down: 2 VMs affected", "Many VMs in hv-cl1 fail at once"
	for name, tt := range map[string]struct {
		hv1, hv3 wmi.NodeState
		group    wmi.GroupState
		age      time.Duration
		title    string
		who      overview.Actor
	}{
		"one node is down":           {wmi.NodeDown, wmi.NodeUp, wmi.GroupPending, time.Minute, node, overview.Itself},
		"the VMs stay down":          {wmi.NodeDown, wmi.NodeUp, wmi.GroupPending, 8 * time.Minute, node, overview.Operator},
		"the cluster has given up":   {wmi.NodeDown, wmi.NodeUp, wmi.GroupFailed, time.Minute, storm, overview.Operator},
		"a second node is down":      {wmi.NodeDown, wmi.NodeDown, wmi.GroupPending, time.Minute, storm, overview.Operator},
		"only another node is down":  {wmi.NodeUp, wmi.NodeDown, wmi.GroupPending, time.Minute, storm, overview.Operator},
		"the cluster misses no node": {wmi.NodeUp, wmi.NodeUp, wmi.GroupPending, time.Minute, storm, overview.Operator},
	} {
		view := wmi.View{
			By:     "HV2",
			Nodes:  []wmi.Node{{Name: "HV1", State: tt.hv1}, {Name: "HV2", State: wmi.NodeUp}, {Name: "HV3", State: tt.hv3}},
			Groups: []wmi.Group{{State: tt.group, Owner: "HV2"}},
		}
		w := healthy()
		for _, vm := range []string{"SQL01", "SQL02"} {
			w.breaks(vm, evidence.NoInstance, evidence.Host, incident.Waiting, func(i *incident.Incident) {
				i.OwnerBefore = "HV1"
				i.Alert.StartsAt = now.Add(-tt.age)
				i.Verdicts = []guard.Verdict{{Guard: "G17", Outcome: guard.Hold, Reason: "storm"}}
				i.Snapshots = []*evidence.Snapshot{{Views: map[string]evidence.Reading[wmi.View]{"HV2": {At: now, Value: view}}}}
			})
		}
		causes := overview.Of(w.State, now).Causes
		if len(causes) != 1 || causes[0].Title != tt.title || causes[0].Next.Who != tt.who {
			t.Errorf("%s: %+v, want %q and the turn of %s", name, causes, tt.title, tt.who)
		}
	}
}

// TestARecoveredVMDoesNotMeanThatItsNodeIsBack: the cluster starts the VM on another node, so the lost one may still be down.
func TestARecoveredVMDoesNotMeanThatItsNodeIsBack(t *testing.T) {
	t.Parallel()
	recovered := &incident.Incident{
		Subject:     evidence.Subject{VM: evidence.VM{Cluster: "hv-cl1", Name: "SQL01"}, Fault: evidence.Host},
		Phase:       incident.Healed,
		ClosedAt:    now,
		OwnerBefore: "HV1",
	}
	const want = "Node HV1 went down: SQL01 affected"
	if got := overview.Title(healthy().State, recovered); got != want {
		t.Errorf("title = %q, want %q", got, want)
	}
}
