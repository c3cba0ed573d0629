package gateway

import (
	"context"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// TestTheDisksOfAGuestOnAFileShareAreCounted: without them, a dead guest is never reset.
func TestTheDisksOfAGuestOnAFileShareAreCounted(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		spec := model.Default(model.Quick())
		spec.Share = `\\sofs\vms`
		l, s := labGatewayOf(t, spec, nil)
		vm := evidence.VM{Cluster: "hv-lab", Name: "SQL01"}
		id := s.VerifyIdentity(t.Context(), vm).Binding.VMID
		inject(t, l, model.GuestHang, "SQL01")
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		stats := s.PollVM(ctx, evidence.Query{VM: vm, VMID: id, Owner: "HV1", Timeout: 5 * time.Second})
		if _, ok := stats.Disks.Value.Disks["--?-UNC-sofs-vms-SQL01-SQL01.vhdx"]; !ok {
			t.Errorf("disks = %+v, want the counter of the file on the share", stats.Disks)
		}
	})
}
