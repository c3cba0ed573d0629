package incident

import "github.com/hypervigil/hypervigil/internal/recovery/remedy"

// checkLive notices whether the cluster has understood a request for a live migration. A cluster that ignores the property list of the move
// saves the VM instead. Its live migrations then need an approval (G11), until one is seen that reports progress and leaves the VM running.
func (st *stepper) checkLive(i *Incident, r *CommandRecord, e remedy.Effect) {
	c := st.s.Clusters[i.Cluster]
	switch {
	case r.Interrupted:
	case e.Interrupted:
		r.Interrupted, c.NotLive = true, true
		st.timeline(i, "not live", "the cluster saves or stops the VM instead of live-migrating it; further live migrations need an approval")
		st.emit(LogLine{Message: "live migration interrupted the vm", Keys: []any{"cluster", i.Cluster, "vm", i.VM.Name}})
		st.setCluster(i.Cluster, c, true)
	case c.NotLive && e.Done && r.Command.How == remedy.Live && r.Percent > 0:
		c.NotLive = false
		st.setCluster(i.Cluster, c, true)
	}
}
