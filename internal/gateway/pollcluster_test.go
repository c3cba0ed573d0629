package gateway

import (
	"testing"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// TestPollCluster reads the witness and the free space from the lab, over the network.
func TestPollCluster(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l, s := labGateway(t, nil)
		c := s.PollCluster(t.Context(), "hv-lab")
		if w := c.Witness; !w.Known() || w.Value.Name != "File Share Witness" || w.Value.State != wmi.ResourceOnline {
			t.Errorf("witness = %+v, want it online", w)
		}
		want := evidence.VolumeSpace{Name: `C:\ClusterStorage\Volume1`, Size: 2 << 40, Free: 1 << 39}
		if v := c.Volumes; !v.Known() || len(v.Value) != 1 || v.Value[0] != want {
			t.Errorf("volumes = %+v, want %+v", v, want)
		}
		if _, err := l.Inject(model.Request{Fault: model.WitnessLost}); err != nil {
			t.Fatal(err)
		}
		if w := s.PollCluster(t.Context(), "hv-lab").Witness; w.Value.State != wmi.ResourceFailed {
			t.Errorf("witness = %+v, want it failed", w)
		}
	})
}
