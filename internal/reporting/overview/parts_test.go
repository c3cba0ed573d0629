package overview_test

import (
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// TestTheWitnessAndFreeStorage: what cannot be read is unknown, with the reason, and neither good nor bad.
func TestTheWitnessAndFreeStorage(t *testing.T) {
	t.Parallel()
	witness := func(name string, s wmi.ResourceState) evidence.Reading[wmi.Resource] {
		return evidence.Reading[wmi.Resource]{At: now, Value: wmi.Resource{Name: name, State: s}}
	}
	volumes := func(v ...evidence.VolumeSpace) evidence.Reading[[]evidence.VolumeSpace] {
		return evidence.Reading[[]evidence.VolumeSpace]{At: now, Value: v}
	}
	one := evidence.VolumeSpace{Name: `C:\ClusterStorage\Volume1`, Size: 100, Free: 38}
	two := evidence.VolumeSpace{Name: `C:\ClusterStorage\Volume2`, Size: 1000, Free: 90}
	old := witness("Cloud Witness", wmi.ResourceOnline)
	old.At = now.Add(-time.Hour)
	for _, tt := range []struct {
		name             string
		read             evidence.ClusterStats
		witness, storage overview.Part
		cluster          overview.State
	}{
		{
			"all is well",
			evidence.ClusterStats{Witness: witness("File Share Witness", wmi.ResourceOnline), Volumes: volumes(one)},
			overview.Part{State: overview.Healthy, Text: "online"},
			overview.Part{State: overview.Healthy, Text: "38 % free"},
			overview.Healthy,
		},
		{
			"a failed witness, and two volumes",
			evidence.ClusterStats{Witness: witness("File Share Witness", wmi.ResourceFailed), Volumes: volumes(one, two)},
			overview.Part{State: overview.Degraded, Text: "failed"},
			overview.Part{State: overview.Healthy, Text: "9 % free on Volume2"},
			overview.Degraded,
		},
		{
			"a volume that is nearly full",
			evidence.ClusterStats{
				Witness: witness("File Share Witness", wmi.ResourceOnline), Volumes: volumes(one, evidence.VolumeSpace{Name: "Volume3", Size: 100, Free: 4}),
			},
			overview.Part{State: overview.Healthy, Text: "online"},
			overview.Part{State: overview.Degraded, Text: "4 % free on Volume3"},
			overview.Degraded,
		},
		{
			"neither is configured",
			evidence.ClusterStats{Witness: witness("", 0), Volumes: volumes()},
			overview.Part{State: overview.Healthy, Text: "none"},
			overview.Part{State: overview.Healthy, Text: "no shared volume"},
			overview.Healthy,
		},
		{
			"an old reading, and one that failed",
			evidence.ClusterStats{
				Witness: old, Volumes: evidence.Reading[[]evidence.VolumeSpace]{At: now, Failure: dial.QueryTimeout},
			},
			overview.Part{State: overview.Unknown, Text: "unknown (not read since 02:12 UTC)"},
			overview.Part{State: overview.Unknown, Text: "unknown (query timed out)"},
			overview.Healthy,
		},
		{
			"just started",
			evidence.ClusterStats{},
			overview.Part{State: overview.Unknown, Text: "unknown (not read yet)"},
			overview.Part{State: overview.Unknown, Text: "unknown (not read yet)"},
			overview.Healthy,
		},
	} {
		w := healthy()
		w.cluster(func(c *incident.Cluster) { c.Seen.ClusterStats = tt.read })
		cl := overview.Of(w.State, now).Clusters[0]
		if cl.Witness != tt.witness || cl.Storage != tt.storage || cl.State != tt.cluster {
			t.Errorf("%s: witness %+v, storage %+v, cluster %s; want %+v, %+v, %s", tt.name, cl.Witness, cl.Storage, cl.State, tt.witness, tt.storage, tt.cluster)
		}
	}
}
