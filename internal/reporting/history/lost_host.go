package history

import (
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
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

// blameLostHost gives the open outage of a subject the fault Host, if it began when the cluster lost the VM's node.
// A quick failover is over before the alert about the node fires, so no incident would say that.
func (r *Recorder) blameLostHost(v *vmObservation, s Subject) {
	if r.tracks[s].last().State != Down || !v.config.RunsOn.Has(config.LayerCluster) {
		return
	}
	for n, o := range r.tracks[s].Outages {
		unexplained := o.To.IsZero() && o.Plan.Stage == "" && !o.HostLost()
		if unexplained && v.lostHostAround(o.From) {
			r.edit(s).Outages[n].Fault = faultOfLostHost()
		}
	}
}

// lostHostAround reports whether the cluster lost the node on which the VM last answered, at about the time of its first failed login.
func (v *vmObservation) lostHostAround(failed time.Time) bool {
	answered := failed.Add(-v.state.Config.Receiver.SampleInterval)
	node := ""
	for _, owner := range v.state.Owners(v.id) {
		if !owner.Since.After(answered) {
			node = owner.Node
		}
	}
	since, lost := v.state.Clusters[v.id.Cluster].Seen.Lost[node]
	return lost && since.Sub(failed).Abs() <= hostLossWindow
}
