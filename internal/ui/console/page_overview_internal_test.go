package console

import (
	"testing"

	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// TestStorageHasTheMarkOfItsWorstVolume, like the cluster below it.
func TestStorageHasTheMarkOfItsWorstVolume(t *testing.T) {
	t.Parallel()
	for state, want := range map[overview.State]string{overview.Degraded: "warn", overview.Down: "bad"} {
		var p overviewPage
		p.Clusters = []overview.Cluster{{Volumes: []overview.Volume{{State: state}, {State: overview.Degraded}, {State: overview.Healthy}}}}
		if p.summarize(); p.StorageMark != want {
			t.Errorf("with a volume that is %s, storage has the mark %q, want %q", state, p.StorageMark, want)
		}
	}
}
