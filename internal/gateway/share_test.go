package gateway

import (
	"context"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// TestTheDisksOfAGuestOnAFileShareAreCounted: without them, a dead guest is never reset.
func TestTheDisksOfAGuestOnAFileShareAreCounted(t *testing.T) {
	t.Parallel()
	spec := model.Default(model.Quick())
	spec.Share = `\\sofs\vms`
	l, s := labGatewayOf(t, spec, nil)
	vm := evidence.VM{Cluster: "hv-lab", Name: "SQL01"}
	id := until(func() string { return s.VerifyIdentity(t.Context(), vm).Binding.VMID }, func(id string) bool { return id != "" })
	inject(t, l, model.GuestHang, "SQL01")
	stats := until(func() evidence.VMStats {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		return s.PollVM(ctx, evidence.Query{VM: vm, VMID: id, Owner: "HV1", Timeout: 5 * time.Second})
	}, func(v evidence.VMStats) bool { return v.Disks.Known() })
	if _, ok := stats.Disks.Value.Disks["--?-UNC-sofs-vms-SQL01-SQL01.vhdx"]; !ok {
		t.Errorf("disks = %+v, want the counter of the file on the share", stats.Disks)
	}
}
