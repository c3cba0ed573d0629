package overview

import (
	"fmt"
	"slices"

	"github.com/hypervigil/hypervigil/internal/config"
)

// This file sums up recovery, quorum and storage over all clusters, in one line each. Without a cluster, the last two are empty.

// RecoveryFact says for how many VMs automatic recovery is on.
func (o *Overview) RecoveryFact() Part {
	fact := o.recoveryByMode()
	if len(o.Pauses) > 0 && fact.State != Paused {
		fact.Text += fmt.Sprintf(", %d paused", len(o.Pauses))
	}
	return fact
}

func (o *Overview) recoveryByMode() Part {
	vms := o.Hypervigil.Recovery
	total := o.VMs.Total
	acting := vms[string(config.Act)]
	switch {
	case slices.ContainsFunc(o.Pauses, func(p Pause) bool { return p.Cluster == "" && p.Rung == "" }):
		return Part{State: Paused, Text: "Paused"}
	case vms[Unreliable] > 0:
		text := fmt.Sprintf("Not reliable for %d of %d %ss", vms[Unreliable], total, o.Terms().VM)
		if vms[OnHold] > 0 {
			text += fmt.Sprintf(", on hold for %d", vms[OnHold])
		}
		return Part{State: Degraded, Text: text}
	case vms[OnHold] > 0 && o.Hypervigil.Starting:
		return Part{State: Waiting, Text: "Waits after the start"}
	case vms[OnHold] > 0:
		return Part{State: Paused, Text: fmt.Sprintf("On hold for %d of %d %ss", vms[OnHold], total, o.Terms().VM)}
	case acting > 0 && acting == total:
		return Part{State: Healthy, Text: "On"}
	case acting > 0:
		return Part{State: Healthy, Text: fmt.Sprintf("On for %d of %d %ss", acting, total, o.Terms().VM)}
	case vms[string(config.Propose)] > 0:
		return Part{State: Reported, Text: "Only with approval"}
	}
	return Part{State: Reported, Text: "Off, only reports"}
}

// QuorumFact says how many clusters have their quorum and their witness.
func (o *Overview) QuorumFact() Part {
	clusters := o.failoverClusters()
	if len(clusters) == 0 {
		return Part{}
	}
	anyKnown := slices.ContainsFunc(clusters, func(c Cluster) bool { return c.State != Unknown || c.VotesNeeded > 0 })
	if !anyKnown {
		return Part{State: Unknown, Text: "Unknown"}
	}
	var withQuorum, withoutWitness int
	for _, c := range clusters {
		if c.VotesNeeded > 0 && c.Votes >= c.VotesNeeded {
			withQuorum++
		}
		if c.Witness.State == Degraded {
			withoutWitness++
		}
	}
	fact := Part{State: Healthy, Text: "In " + Share(withQuorum, len(clusters), "cluster")}
	oneCluster := len(clusters) == 1
	if withQuorum < len(clusters) {
		fact.State = Unknown
	} else if oneCluster {
		fact.Text = fmt.Sprintf("%d votes, %d required", clusters[0].Votes, clusters[0].VotesNeeded)
	}
	switch {
	case withoutWitness > 0 && oneCluster:
		return Part{State: Degraded, Text: fact.Text + ", witness lost"}
	case withoutWitness > 0:
		return Part{State: Degraded, Text: fmt.Sprintf("%s, %d without its witness", fact.Text, withoutWitness)}
	}
	return fact
}

// StorageFact says how many shared volumes are available. With only one cluster, it also says how much space is free.
func (o *Overview) StorageFact() Part {
	clusters := o.failoverClusters()
	if len(clusters) == 0 {
		return Part{}
	}
	var volumes Count
	for _, c := range clusters {
		for _, v := range c.Volumes {
			volumes.add(v.State)
		}
	}
	available := volumes.States[Healthy]
	slow := volumes.States[Degraded]
	oneCluster := len(clusters) == 1
	if oneCluster && available == volumes.Total {
		space := clusters[0].Storage
		return Part{State: space.State, Text: Upper(space.Text)}
	}
	if volumes.Total == 0 {
		return Part{State: Unknown, Text: "Unknown"}
	}
	text := Share(available, volumes.Total, "volume") + " available"
	if slow > 0 && available+slow == volumes.Total {
		text = Share(slow, volumes.Total, "volume") + " redirected or in maintenance"
	}
	if oneCluster && clusters[0].Storage.State != Unknown {
		text += ", " + clusters[0].Storage.Text
	}
	almostFull := slices.ContainsFunc(clusters, func(c Cluster) bool { return c.Storage.State == Degraded })
	switch {
	case volumes.States[Down] > 0:
		return Part{State: Down, Text: text}
	case almostFull, available < volumes.Total:
		return Part{State: Degraded, Text: text}
	}
	return Part{State: Healthy, Text: text}
}
