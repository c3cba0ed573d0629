package guard

import (
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// How long G12 waits for the cluster.
const (
	hostWait   = 300 * time.Second // the least wait for a lost host, whatever the settings
	hostMargin = 60 * time.Second  // added to the time that the settings allow for recovering a lost host
	lossMargin = 2 * time.Second   // added to the time that the settings allow for detecting a lost host
)

func clusterFirstGuard() Guard {
	return Guard{
		ID: "G12", Name: "cluster recovery first", For: ForSQLServer, Check: clusterFirst, OfFault: true,
		Layer: config.LayerCluster,
		Needs: always(evidence.FieldViews),
		Hint:  "wait; Hypervigil checks again when the cluster's time is over",
		Means: map[string]Meaning{"cluster_first": ClusterFirst},
	}
}

// clusterFirst is G12: the cluster's own recovery goes first. It gets at least as long as its settings allow for a lost host.
// Every fault that shows only as silence waits until the cluster can have detected a dead host, because until then even the
// other nodes report that host as up.
func clusterFirst(in *Input) Verdict {
	sameSubnet := heartbeatTime(in.Info)
	crossSubnet := in.Info.CrossSubnetDelay * time.Duration(in.Info.CrossSubnetThreshold)
	detection := max(sameSubnet, crossSubnet)
	if !in.class().Silent {
		return pass("the host answered after the fault, so the cluster has nothing to recover")
	}
	if detection == 0 {
		return hold(reasonUnreadable, in.retrySoon(), "the heartbeat settings of the cluster were not read yet")
	}
	if in.Opened.IsZero() || in.StartsAt.IsZero() { // the zero time would look as if the wait were over
		return hold(reasonUnreadable, in.retrySoon(), "the cluster may still recover the VM itself: the alert has no start time")
	}
	if !in.class().NodeLost {
		if waitEnd := in.Opened.Add(detection + lossMargin); in.Now.Before(waitEnd) {
			return hold("cluster_first", waitEnd, "the cluster may need until %s to detect a dead host", in.clock(waitEnd))
		}
		return pass("the cluster has had enough time to detect a dead host (%s)", display.Duration(detection))
	}
	wait := max(hostWait, detection+in.Info.ResiliencyDefaultPeriod+hostMargin)
	waitEnd := in.onOwnClock(in.StartsAt).Add(wait)
	if in.Now.Before(waitEnd) {
		return hold("cluster_first", waitEnd, "the cluster has time until %s to start the VM on another node", in.clock(waitEnd))
	}
	return in.givenUpByCluster(wait)
}

// givenUpByCluster passes if the role is failed or offline although the cluster wants it online, and the previous snapshot does not show
// another state. waited is the time that the cluster has had.
func (in *Input) givenUpByCluster(waited time.Duration) Verdict {
	snap, ok := in.last()
	if !ok {
		return in.noEvidence()
	}
	role, view, ok := snap.Group(in.Group)
	if !ok {
		return hold(reasonUnreadable, in.retrySoon(), "no node reports clustered role %q", in.Group)
	}
	down := role.State == wmi.GroupFailed || role.State == wmi.GroupOffline
	if down && !role.PersistentState {
		return refuse("offline_by_hand", "the clustered role was taken offline on purpose, according to %s", view.By).
			withHint("when the work on the VM is done, run:").
			withCommand("Start-ClusterGroup -Name %s -Cluster %s", display.PowerShell(in.Group), display.PowerShell(in.Subject.Cluster))
	}
	if !down || in.roleWasNotDownBefore() {
		return hold("cluster_first", in.retrySoon(), "the cluster is handling the fault: the clustered role is %s, according to %s",
			role.State, view.By)
	}
	return pass("the clustered role is still not online %s after the fault, according to %s", display.Duration(waited), view.By)
}

// roleWasNotDownBefore reports whether the snapshot before the newest showed the role as neither failed nor offline. One snapshot is not
// enough to call a role down, because it is offline for a moment of each move.
func (in *Input) roleWasNotDownBefore() bool {
	previous, ok := in.previous()
	if !ok {
		return false
	}
	g, _, ok := previous.Group(in.Group)
	return ok && g.State != wmi.GroupFailed && g.State != wmi.GroupOffline
}
