package history

import (
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
)

// hostLossWindow is how far apart the first failed login and the cluster's report of a lost node can be, if they have one cause.
const hostLossWindow = 45 * time.Second

// HostLost reports whether the loss of its host caused the outage.
func (o Outage) HostLost() bool { return o.Fault == faultOfLostHost() }

func faultOfLostHost() evidence.Fault {
	classes := guard.Classes()
	return classes[slices.IndexFunc(classes, func(c guard.FaultClass) bool { return c.NodeLost })].Fault
}

// blameLostHost gives the open outage of a subject the fault Host and the node's name, if it began when the cluster lost the VM's node.
// A quick failover is over before the alert about the node fires, so no incident would say that.
func (r *Recorder) blameLostHost(v *vmObservation, s Subject) {
	if r.tracks[s].last().State != Down || !v.config.RunsOn.Has(config.LayerCluster) {
		return
	}
	for n, o := range r.tracks[s].Outages {
		hasOtherCause := o.Plan.Stage != "" && !o.HostLost()
		if !o.To.IsZero() || o.Host != "" || hasOtherCause {
			continue
		}
		if node, lost := v.lostHostAround(o.From); lost {
			o.Fault = faultOfLostHost()
			o.Host = display.Cut(node, maxName)
			r.edit(s).Outages[n] = o
		}
	}
}

// lostHostAround returns the node on which the VM last answered, and whether the cluster lost it around the first failed login.
func (v *vmObservation) lostHostAround(failed time.Time) (node string, lost bool) {
	answered := failed.Add(-v.state.Config.Receiver.SampleInterval)
	for _, owner := range v.state.Owners(v.id) {
		if !owner.Since.After(answered) {
			node = owner.Node
		}
	}
	since, lost := v.state.Clusters[v.id.Cluster].Seen.Lost[node]
	return node, lost && since.Sub(failed).Abs() <= hostLossWindow
}
