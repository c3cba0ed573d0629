package guard

import (
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// reasonGuestSilent is G19's reason for a guest that does not answer, so that nothing in it can be read.
const reasonGuestSilent = "guest_silent"

func clusterStateGuard() Guard {
	return Guard{
		ID: "G19", Name: "cluster state", Check: withSnapshot(machineState),
		Needs: (*Input).clusterStateNeeds,
		Hint:  "look at Get-ClusterNode and Get-ClusterGroup; Hypervigil continues when the cluster is stable",
		Means: map[string]Meaning{reasonNoTarget: NoOtherNode, "runs_twice": RunsTwice},
		Problems: map[string]string{
			reasonNoTarget: noTargetProblem,
			"update_run":   "The cluster is under maintenance.",
			"joining":      "A node is joining the cluster.",
			"mixed_level":  "The upgrade of the cluster is not finished.",
			"no_quorum":    "The cluster has no quorum.",
			"views_differ": "The nodes of the cluster do not agree.",
			"group_state":  "The clustered role of the VM is not online.",

			"runs_twice":        "The VM runs on two hosts.",
			"replica":           "A replica runs in the place of the VM.",
			"vm_state":          "The VM does not run.",
			reasonPartnerSilent: "A host that may run the replica of a VM does not answer.",
			reasonPartnerUnseen: "Hypervigil cannot see the replica of a VM.",
		},
	}
}

func (in *Input) clusterStateNeeds() []evidence.Field {
	list := []evidence.Field{evidence.FieldViews, evidence.FieldGuest, evidence.FieldHost}
	list = addIf(list, in.bootsGuest(), evidence.FieldActivity)
	list = addIf(list, in.mayHideCopy(), evidence.FieldGuestHost)
	return addIf(list, in.moving(), evidence.FieldPlacement)
}

// clusterState is G19 in a cluster. The nodes that answer must agree and show quorum, and the cluster must not be moving the role. Its
// owner must be up, and ready for the rung.
func clusterState(in *Input, snap *evidence.Snapshot) Verdict {
	view, v := in.commonView(snap)
	if v.Stops() {
		return v
	}
	votes, needed := view.Votes()
	if votes < needed {
		return hold("no_quorum", in.retrySoon(), "the cluster has no quorum: %s, %d required, according to %s",
			display.Plural(int(votes), "vote"), needed, view.By)
	}
	group, ok := view.Group(in.Group)
	if !ok && in.FollowsRenames && in.waitsForRename() {
		return hold("role_missing", in.retrySoon(), "clustered role %q is missing, and Hypervigil looks for it under a new name", in.Group)
	}
	if !ok {
		return refuse("no_group", "cluster %s has no clustered role %q", in.Subject.Cluster, in.Group).
			withHint("correct `group` of %s in hypervigil.yml", in.Subject.VM)
	}
	const moving = wmi.GroupWaitingInQueueForMove | wmi.GroupWaitingToStart | wmi.GroupUnmonitored
	if group.Status&moving != 0 {
		return hold("group_status", in.retrySoon(), "the cluster is moving or starting the clustered role")
	}
	if v := in.ownerReady(snap, view, group); v.Stops() {
		return v
	}
	return pass("the cluster has quorum (%s, %d required), its nodes agree, and %s owns the role",
		display.Plural(int(votes), "vote"), needed, group.Owner)
}

// commonView returns the view of the first node that answers. The verdict passes if there is one, and if all others agree with it.
func (in *Input) commonView(snap *evidence.Snapshot) (wmi.View, Verdict) {
	var first wmi.View
	answered := false
	for reading := range snap.KnownViews() {
		view := reading.Value
		if !answered {
			first = view
			answered = true
			continue
		}
		if what, differ := differs(first, view, in.Group); differ {
			return first, hold("views_differ", in.retrySoon(), "the cluster may be partitioned: %s and %s disagree about %s",
				first.By, view.By, what)
		}
	}
	if !answered {
		return first, hold("no_view", in.retrySoon(), "no configured node of cluster %s answers, so quorum is unknown", in.Subject.Cluster)
	}
	if node, ok := in.justFailedNode(snap, first); ok {
		return first, hold("views_differ", in.retrySoon(), "node %s has just failed a query, and may disagree with the others: %s",
			node, snap.Views[node].Why())
	}
	return first, pass("the nodes agree")
}

// ownerReady checks the node that owns the role, and what else the kind of the rung needs.
func (in *Input) ownerReady(snap *evidence.Snapshot, view wmi.View, group wmi.Group) Verdict {
	owner, ok := view.Node(group.Owner)
	if !ok {
		return hold("no_owner", in.retrySoon(), "the role's owner %q is not a node of the cluster", group.Owner)
	}
	if in.moving() {
		return in.mayMove(snap, view, group, owner)
	}
	// G9 asks the same right before the command. Paused and drained nodes are left to G21, whose hint says how to end that.
	pausedOrDrained := owner.Worked()
	if !pausedOrDrained && !fit(owner.State, owner.Status, toKeep) {
		return hold("owner_state", in.retrySoon(), "node %s, which owns the clustered role, is %s",
			group.Owner, describeNode(owner.State, owner.Status))
	}
	switch in.Rung.Kind() {
	case config.OnService:
		return in.mayRestartService(snap, group)
	case config.OnVM:
		return in.mayRestartVM(snap, group, owner)
	case config.OnNode: // a move was judged above, and the start of a role needs nothing more
	}
	return pass("the owner is up")
}

// mayRestartService requires that the owner and the guest answer, and that the VM runs.
func (in *Input) mayRestartService(snap *evidence.Snapshot, group wmi.Group) Verdict {
	if view := snap.Views[group.Owner]; !view.Known() {
		return hold("owner_silent", in.retrySoon(), "node %s, which runs the VM, does not answer: %s", group.Owner, view.Why())
	}
	if v := guestAnswering(in, snap); v.Stops() {
		return v
	}
	if !in.machineRuns(snap, group) {
		return hold("group_state", in.retrySoon(), "the clustered role is %s, not online", group.State)
	}
	return pass("the guest answers")
}

// mayRestartVM requires that the owner is up and answers. The command goes to the owner or changes what it runs, so the other nodes' view
// of it is not enough.
func (in *Input) mayRestartVM(snap *evidence.Snapshot, group wmi.Group, owner wmi.Node) Verdict {
	if owner.State != wmi.NodeUp {
		return hold("owner_state", in.retrySoon(), "node %s, which owns the clustered role, is %s", group.Owner, owner.State)
	}
	if view := snap.Views[group.Owner]; !view.Known() {
		return hold("owner_silent", in.retrySoon(), "node %s, which owns the clustered role, does not answer: %s", group.Owner, view.Why())
	}
	return pass("the owner answers")
}

// mayMove allows a move only in a stable cluster: another node can take the group, no node is joining, paused or drained (as
// in an update run), and all nodes have the same functional level.
func (in *Input) mayMove(snap *evidence.Snapshot, view wmi.View, group wmi.Group, owner wmi.Node) Verdict {
	eligible := 0
	for _, n := range view.Nodes {
		switch {
		case n.State == wmi.NodeJoining:
			return hold("joining", in.retrySoon(), "node %s is joining the cluster", n.Name)
		case n.Worked():
			return hold("update_run", in.retrySoon(), "node %s is paused or drained, so the cluster is under maintenance", n.Name)
		case n.State == wmi.NodeDown && in.nodeRestarts(n.Name):
			return hold("update_run", in.retrySoon(), "node %s is down and was paused before, so it may be restarting for maintenance", n.Name)
		case n.Name != group.Owner && fit(n.State, n.Status, toTake):
			eligible++
		}
	}
	switch {
	case group.State != wmi.GroupOnline:
		return hold("group_state", in.retrySoon(), "the clustered role is %s, not online", group.State)
	case !fit(owner.State, owner.Status, toKeep):
		return hold("owner_state", in.retrySoon(), "node %s, which owns the clustered role, is %s",
			group.Owner, describeNode(owner.State, owner.Status))
	case eligible == 0:
		return refuse(reasonNoTarget, "no other node can take the VM: none is up and normal")
	case !snap.Placement.Known():
		return hold(reasonUnreadable, in.retrySoon(), "cannot read the functional levels of the nodes")
	}
	level := snap.Placement.Value.FunctionalLevel
	for _, n := range snap.Placement.Value.Nodes {
		if n.Version != level {
			return hold("mixed_level", in.retrySoon(), "the cluster is being upgraded: its functional level is %d, node %s supports %d",
				level, n.Name, n.Version).withHint("finish the upgrade (Update-ClusterFunctionalLevel)")
		}
	}
	return pass("the cluster is stable")
}

// machineRuns reports whether a group's VM is running: the group is online, or it is partially online and the owner itself
// reports the VM as running. The group's other resources matter to a move, but not to an action on the VM where it is. A group is
// also partially online for a moment of each live migration.
func (in *Input) machineRuns(snap *evidence.Snapshot, group wmi.Group) bool {
	if group.State != wmi.GroupPartialOnline {
		return group.State == wmi.GroupOnline
	}
	vm := snap.Host.Value
	reportedByOwner := snap.Host.Known() && vm.Host == group.Owner
	verified := strings.EqualFold(vm.ID, in.Identity.Binding.VMID)
	running := vm.State == wmi.VMRunning && !vm.Migrating()
	return reportedByOwner && verified && running
}

// restartTime is how long a node that went down while paused or drained counts as restarting. Cluster-Aware Updating may wait
// up to 360 min for a restart, and its examples use 10 (learn.microsoft.com, "InvokeCauRunCommand.RebootTimeoutMinutes" and
// "Set-CauClusterRole"), but a hold ends after an hour.
const restartTime = time.Hour

// nodeRestarts reports whether a node that is down was paused or drained before.
func (in *Input) nodeRestarts(node string) bool {
	downSince, drained := in.DrainedNodes[node]
	if !drained {
		return false
	}
	return downSince.IsZero() || in.Now.Sub(downSince) < restartTime
}

// justFailedNode finds a node that gave its view in the previous snapshot and fails the query now, in a way that could hide a partition.
// That is an unexpected error, with which a query may end once after a failover. It is also a time-out, if the node's previous view
// disagrees with common, the view of the nodes that still answer. Of several such nodes, the first by name is returned.
func (in *Input) justFailedNode(snap *evidence.Snapshot, common wmi.View) (node string, ok bool) {
	previous, ok := in.previous()
	if !ok {
		return "", false
	}
	var nodes []string
	for name, before := range previous.Views {
		if !before.Known() {
			continue
		}
		failure := snap.Views[name].Failure
		_, disagreed := differs(common, before.Value, in.Group)
		hidesDisagreement := failure == dial.QueryTimeout && disagreed
		if failure == dial.Other || hidesDisagreement {
			nodes = append(nodes, name)
		}
	}
	if len(nodes) == 0 {
		return "", false
	}
	return slices.Min(nodes), true
}

// differs names what two views disagree about.
func differs(a, b wmi.View, group string) (string, bool) {
	groupInA, inA := a.Group(group)
	groupInB, inB := b.Group(group)
	if inA != inB || groupInA.Owner != groupInB.Owner {
		return "the owner of " + group, true
	}
	if groupInA.State != groupInB.State {
		return "the state of " + group, true
	}
	if len(a.Nodes) != len(b.Nodes) {
		return "the cluster's nodes", true
	}
	for _, n := range a.Nodes {
		m, ok := b.Node(n.Name)
		if !ok || m.State != n.State {
			return "the state of node " + n.Name, true
		}
	}
	return "", false
}
