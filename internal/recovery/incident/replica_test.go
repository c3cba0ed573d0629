package incident_test

import (
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// TestReplicationIsRememberedForALostHost, also by a receiver that has restarted.
func TestReplicationIsRememberedForALostHost(t *testing.T) {
	t.Parallel()
	const replicating = 3
	w := newHarness(t, actPolicy)
	w.vms["SQL01"].At.Replica = replicating
	w.advance(3 * time.Minute)
	w.lose(w.vms["SQL01"].Owner, true)
	w.crash(time.Second)
	w.advance(3 * time.Minute)
	if !vmOf(w, evidence.VM{Cluster: clusterName, Name: "SQL01"}).Replicated {
		t.Error("the receiver has forgotten that SQL01 is replicated")
	}
}
