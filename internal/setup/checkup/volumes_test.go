package checkup_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

func TestASharedVolumeWithoutRoom(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	virtual.Test(t, func(t *testing.T) {
		l, o := start(t, cluster(3, 1))
		if _, err := l.Inject(model.Request{Fault: model.VolumeFull}); err != nil {
			t.Fatal(err)
		}
		r := run(t, o)
		if diff := cmp.Diff([]string{`now ClusterVolumeFull: hv-lab: C:\ClusterStorage\Volume1 (0.293 GB free)`}, short(r.Findings)); diff != "" {
			t.Fatalf("findings (-want +got):\n%s", diff)
		}
		if got, want := r.Findings[0].Fix[1].Text, `Get-ChildItem 'C:\ClusterStorage\Volume1' `; !strings.HasPrefix(got, want) {
			t.Errorf("command %q, want %q", got, want)
		}
		l.Alter(lab.Alteration{WMI: alter([]setting{{"", "mscluster_diskpartition", "", "FreeSpace", uint32(50 << 10)}})})
		want := []string{`soon ClusterVolumeAlmostFull: hv-lab: C:\ClusterStorage\Volume1 (50 GB free)`}
		if diff := cmp.Diff(want, short(run(t, o).Findings)); diff != "" {
			t.Errorf("findings (-want +got):\n%s", diff)
		}
	})
}
