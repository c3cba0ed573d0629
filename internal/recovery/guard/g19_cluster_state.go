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

func clusterGateGuard() Guard {
	return Guard{
		ID: "G19", Name: "cluster state", Check: read(clusterGate),
		Needs: (*Input).clusterGateNeeds,
		Hint:  "look at Get-ClusterNode and Get-ClusterGroup; Hypervigil continues when the cluster is stable",
		Means: map[string]Meaning{reasonNoTarget: NoOtherNode},
		Problems: map[string]string{
			reasonNoTarget: noTargetProblem,
			"update_run":   "The cluster is under maintenance.",
			"joining":      "A node is joining the cluster.",
			"mixed_level":  "The upgrade of the cluster is not finished.",
			"no_quorum":    "The cluster has no quorum.",
			"views_differ": "The nodes of the cluster do not agree.",
			"group_state":  "The clustered role of the VM is not online.",
		},
	}
}

func (in *Input) clusterGateNeeds() []evidence.Field {
	return add([]evidence.Field{evidence.FieldViews, evidence.FieldGuest, evidence.FieldHost}, in.moving(), evidence.FieldPlacement)
}

// clusterGate is G19. Every configured node is asked for its view. Those that answer must agree about owner, group and
// membership and show quorum, and the owner must be up if the rung needs it.
func clusterGate(in *Input, snap *evidence.Snapshot) Verdict {
	var first wmi.View
	answered := false
	for reading := range snap.KnownViews() {
		v := reading.Value
		if !answered {
			first = v
			answered = true
			continue
		}
		if what, differ := differs(first, v, in.Group); differ {
			return hold("views_differ", in.retrySoon(), "the cluster may be partitioned: %s and %s disagree about %s", first.By, v.By, what)
		}
	}
	if !answered {
		return hold("no_view", in.retrySoon(), "no configured node of cluster %s answers, so quorum is unknown", in.Subject.Cluster)
	}
	if node, ok := in.stumbled(snap, first); ok {
		return hold("views_differ", in.retrySoon(), "node %s has just failed a query, and may disagree with the others: %s",
			node, snap.Views[node].Why())
	}
	current, needed := first.Votes()
	if current < needed {
		return hold("no_quorum", in.retrySoon(), "the cluster has no quorum: %s, %d required, according to %s",
			display.Plural(int(current), "vote"), needed, first.By)
	}
	group, ok := first.Group(in.Group)
	if !ok {
		return refuse("no_group", "cluster %s has no clustered role %q", in.Subject.Cluster, in.Group).
			withHint("correct `group` of %s in hypervigil.yml", in.Subject.VM)
	}
	const moving = wmi.GroupWaitingInQueueForMove | wmi.GroupWaitingToStart | wmi.GroupUnmonitored
	if group.Status&moving != 0 {
		return hold("group_status", in.retrySoon(), "the cluster is moving or starting the clustered role")
	}
	owner, ok := first.Node(group.Owner)
	if !ok {
		return hold("no_owner", in.retrySoon(), "the role's owner %q is not a node of the cluster", group.Owner)
	}
	// G9 asks the same right before the command. Paused and drained nodes are left to G21, whose hint says how to end that.
	if in.Rung.Kind() != config.OnNode && !owner.Worked() && !fit(owner.State, owner.Status, toKeep) {
		return hold("owner_state", in.retrySoon(), "node %s, which owns the clustered role, is %s",
			group.Owner, describeNode(owner.State, owner.Status))
	}
	switch in.Rung.Kind() {
	case config.OnService:
		if view := snap.Views[group.Owner]; !view.Known() {
			return hold("owner_silent", in.retrySoon(), "node %s, which runs the VM, does not answer: %s", group.Owner, view.Why())
		}
		if !snap.Guest.Known() {
			return hold(reasonGuestSilent, in.retrySoon(), "the guest does not answer: %s", snap.Guest.Why()).
				withHint("wait for the next check; if the guest still does not answer, check its WinRM service, firewall and network")
		}
		if !in.machineRuns(snap, group) {
			return hold("group_state", in.retrySoon(), "the clustered role is %s, not online", group.State)
		}
	case config.OnVM:
		if owner.State != wmi.NodeUp {
			return hold("owner_state", in.retrySoon(), "node %s, which owns the clustered role, is %s", group.Owner, owner.State)
		}
		// The command goes to the owner or changes what it runs, so that the other nodes' view of it is not enough.
		if view := snap.Views[group.Owner]; !view.Known() {
			return hold("owner_silent", in.retrySoon(), "node %s, which owns the clustered role, does not answer: %s", group.Owner, view.Why())
		}
	case config.OnNode:
		if v := in.mayMove(snap, first, group, owner); v.Outcome != Pass {
			return v
		}
	}
	return pass("the cluster has quorum (%s, %d required), its nodes agree, and %s owns the role",
		display.Plural(int(current), "vote"), needed, group.Owner)
}

// stumbled finds a node that gave its view in the snapshot before, and now fails a query. That must not hide a partition. After a failover
// a query may end with an error once. A time-out counts if the node disagreed with the view that is left.
func (in *Input) stumbled(snap *evidence.Snapshot, left wmi.View) (node string, ok bool) {
	if len(in.Snapshots) < 2 {
		return "", false
	}
	var nodes []string
	for name, before := range in.Snapshots[len(in.Snapshots)-2].Views {
		if !before.Known() {
			continue
		}
		failure := snap.Views[name].Failure
		_, disagreed := differs(left, before.Value, in.Group)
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
		case n.State == wmi.NodeDown && in.restarts(n.Name):
			return hold("update_run", in.retrySoon(), "node %s is down and was paused before, so it may be restarting for maintenance", n.Name)
		case n.Name != group.Owner && fit(n.State, n.Status, toTake):
			eligible++
		}
	}
	switch p := snap.Placement; {
	case group.State != wmi.GroupOnline:
		return hold("group_state", in.retrySoon(), "the clustered role is %s, not online", group.State)
	case !fit(owner.State, owner.Status, toKeep):
		return hold("owner_state", in.retrySoon(), "node %s, which owns the clustered role, is %s",
			group.Owner, describeNode(owner.State, owner.Status))
	case eligible == 0:
		return refuse(reasonNoTarget, "no other node can take the VM: none is up and normal")
	case !p.Known():
		return hold(reasonUnreadable, in.retrySoon(), "cannot read the functional levels of the nodes")
	default:
		for _, n := range p.Value.Nodes {
			if n.Version != p.Value.FunctionalLevel {
				return hold("mixed_level", in.retrySoon(), "the cluster is being upgraded: its functional level is %d, node %s supports %d",
					p.Value.FunctionalLevel, n.Name, n.Version).withHint("finish the upgrade (Update-ClusterFunctionalLevel)")
			}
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

// restarts reports whether a node that is down was paused or drained before.
func (in *Input) restarts(node string) bool {
	downSince, drained := in.DrainedNodes[node]
	if !drained {
		return false
	}
	return downSince.IsZero() || in.Now.Sub(downSince) < restartTime
}

// differs names what two views disagree about.
func differs(a, b wmi.View, group string) (string, bool) {
	ga, oka := a.Group(group)
	gb, okb := b.Group(group)
	if oka != okb || ga.Owner != gb.Owner {
		return "the owner of " + group, true
	}
	if ga.State != gb.State {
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
