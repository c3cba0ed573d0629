package exporter_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// TestTheSharedVolumeOfEachNode: I/O continues if the volume is only reachable through another node, and stops if the disk is lost.
func TestTheSharedVolumeOfEachNode(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		s := serve(t, still(nil), lab.ConfigOptions{})
		want := func(after, state, code string) {
			t.Helper()
			all, _ := s.scrape(t, "hyperv_performance", "hv-lab/HV1", 60)
			if diff := cmp.Diff([]string{`wsfc_csv_volume_state{node="HV1",state="` + state + `",volume="Volume1"} 1`}, present(all, "wsfc_csv_volume_state")); diff != "" {
				t.Errorf("%s (-want +got):\n%s", after, diff)
			}
			wantSeries(t, all, `wsfc_csv_volume_state_code{node="HV1",volume="Volume1"} `+code)
		}
		want("all is well", "active", "4")
		for _, tt := range []struct{ fault, state, code string }{{model.VolumeRedirected, "active", "4"}, {model.VolumeLost, "init", "0"}} {
			if _, err := s.lab.Inject(model.Request{Fault: tt.fault}); err != nil {
				t.Fatal(err)
			}
			want(tt.fault, tt.state, tt.code)
		}
	})
}

// TestEachVirtualDiskHasItsMachine: the counters only contain the file of a disk, not its VM.
func TestEachVirtualDiskHasItsMachine(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		s := serve(t, still(nil), lab.ConfigOptions{})
		all, _ := s.scrape(t, "hyperv_performance", "hv-lab/HV1", 60)
		const device = `device="C:-ClusterStorage-Volume1-SQL01-SQL01.vhdx"`
		wantSeries(t, all, `hyperv_vm_disk_info{`+device+`,node="HV1"} 1`, `hyperv_vm_storage_queue_length{`+device+`,node="HV1"} 0`)
		if got := all["hyperv_vm_disk_info"]; len(got) != len(all["hyperv_vm_storage_queue_length"]) {
			t.Errorf("%q, want one for each disk that is counted", got)
		}
	})
}
