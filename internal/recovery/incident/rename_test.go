package incident_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// TestARenamedRoleKeepsItsOwners: G10 and G20 read recent moves from this history.
func TestARenamedRoleKeepsItsOwners(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	id := evidence.VM{Cluster: w.state.Config.Clusters[0].Name, Name: "SQL01"}
	want := w.state.Clusters[id.Cluster].Owners[group("SQL01")]
	renamed := w.identity(id)
	renamed.Binding.Names.Group = "ERP role"
	w.Model.Rename(w.vms["SQL01"].VM, "ERP", "ERP role")
	w.advance(20 * time.Second)
	w.step(incident.IdentityVerified{At: incident.At(w.now), Identity: renamed})
	got := w.state.Clusters[id.Cluster].Owners["ERP role"]
	if diff := cmp.Diff(want, got); diff != "" || len(got) == 0 {
		t.Errorf("owners (-want +got):\n%s", diff)
	}
}

// TestSwappedRolesAreNotMoved: both VMs run on HV1, so only the VM's ID tells the roles apart.
func TestSwappedRolesAreNotMoved(t *testing.T) {
	t.Parallel()
	w := newHarness(t, allActions)
	w.warm()
	w.Model.Rename(w.vms["SQL01"].VM, "SQL01", group("SQL04"))
	w.Model.Rename(w.vms["SQL04"].VM, "SQL04", group("SQL01"))
	w.inject(model.Request{Fault: model.LANBoard, Node: "HV1"})
	w.fire("SQL01", evidence.Network)
	w.advance(3 * time.Minute)
	timeline := fmt.Sprint(w.only("SQL01", evidence.Network).Timeline)
	if len(w.methods()) > 0 || !strings.Contains(timeline, "now has VM "+w.vms["SQL04"].ID) {
		t.Errorf("sent %v, want nothing because of the other VM: %s", w.methods(), timeline)
	}
}

func TestAFailedProofLeavesNoServiceStopped(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	w.stall("SQL01")
	w.fire("SQL01", evidence.Hang)
	for began := w.now; len(w.methods()) == 0 && w.now.Sub(began) < 5*time.Minute; {
		w.advance(10 * time.Millisecond)
	}
	proof := w.identity(evidence.VM{Cluster: clusterName, Name: "SQL01"})
	proof.Binding.ComputerName = "STRANGER"
	proof.Differs = []string{"the guest is another VM"}
	w.step(incident.IdentityVerified{At: incident.At(w.now), Identity: proof})
	w.advance(30 * time.Second)
	sent := strings.Join(w.methods(), ", ")
	if strings.Contains(sent, "Terminate") || !strings.Contains(sent, "StartService") {
		t.Errorf("sent %s, want only the stop and the start of Agent", sent)
	}
}
