package simulate

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/simulate/gateway"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// Possible destinations of a move, as they really are.

// ineligible gives for each node the reason why it could not take the VM at the time of a reading; suitable nodes are left
// out. The rules are the judge's own copy.
func (r *run) ineligible(vm *config.VirtualMachine) map[string]string {
	const hour, reserve = time.Hour, 4 << 30
	v := r.Model.VM(vm.Name)
	why := map[string]string{}
	for _, n := range r.Model.Nodes {
		switch {
		case n.Name == v.Owner:
			why[n.Name] = "it is the owner"
		case r.NodeState(n.Name, n) != wmi.NodeUp || r.NodeStatus(n) != 0 || !n.Powered:
			why[n.Name] = "it is not up and in normal state"
		case !v.MayRun(n.Name):
			why[n.Name] = "it is not a possible owner"
		case n.Site != r.Model.Node(v.Owner).Site:
			why[n.Name] = "it is in another site"
		case r.Model.VolumeAt(n.Name) != wmi.VolumeFaultNone:
			why[n.Name] = "it has no access to the volume"
		case r.Model.Free(n.Name) < v.Memory+v.Memory/10+reserve:
			why[n.Name] = "it has too little memory"
		case slices.ContainsFunc(r.Model.VMs, func(o *model.VM) bool { return o != v && o.Owner == n.Name && gateway.Apart(v, o) }):
			why[n.Name] = "it has a VM with the same anti-affinity class"
		}
		if since, left := r.judge.leftAt(vm.Name, n.Name); left && r.now.Sub(since) < hour && why[n.Name] == "" {
			why[n.Name] = leftLately
		}
	}
	return why
}

// boardless lists the nodes whose network adapter for the VMs has failed.
func (r *run) boardless() map[string]string {
	var why map[string]string
	for _, n := range r.Model.Nodes {
		if !n.Board {
			if why == nil {
				why = map[string]string{}
			}
			why[n.Name] = "its network adapter has failed"
		}
	}
	return why
}

// mixed names a node with another functional level than the cluster's; empty if there is none.
func (r *run) mixed() string {
	for _, n := range r.Model.Nodes {
		if n.Version != gateway.ClusterLevel {
			return fmt.Sprintf("%s has functional level %d", n.Name, n.Version)
		}
	}
	return ""
}

// destined judges a decision to move: the destination, and the state of the cluster.
func (j *judge) destined(i *incident.Incident, s *snapshot, plan bool) {
	r := j.run
	to := ""
	for _, a := range i.Commands {
		if plan && a.Planned.Equal(i.Commands[len(i.Commands)-1].Planned) && a.Command.To != "" { // the ledger may have delayed the step
			to = a.Command.To
		}
	}
	unfit := maps.Clone(s.ineligible)
	if i.ByHand != nil {
		maps.DeleteFunc(unfit, func(_, why string) bool { return why == leftLately })
		if chosen := j.asked[i.ByHand.ID].To; chosen != "" && to != chosen {
			r.breaks(eligible, "%s: to %s, but the operator chose %s", i.ID, to, chosen)
		}
	}
	maps.Copy(unfit, s.boardless)
	confirmed := i.ByHand != nil && len(i.ByHand.Confirmed) > 0
	if j.nodeMaintained(to, s.asked) && !confirmed {
		r.breaks(notIntoMaintenance, "%s: to %s", i.ID, to)
	}
	if i.Fault == evidence.Resource {
		maps.Copy(unfit, s.crowded)
	}
	switch why := unfit[to]; {
	case plan && to == "":
		r.breaks(eligible, "%s: a move was planned without a destination", i.ID)
	case plan && why != "":
		r.breaks(eligible, "%s: to %s: %s", i.ID, to, why)
	case !plan && len(unfit) == len(r.Model.Nodes):
		r.breaks(eligible, "%s: no node could take the VM: %v", i.ID, unfit)
	}
	if s.mixed != "" {
		r.breaks(clusterWhole, "%s: a move while %s", i.ID, s.mixed)
	}
	if s.worked {
		r.breaks(clusterWhole, "%s: a move while a node is paused or drained", i.ID)
	}
	for _, n := range s.down {
		if at, paused := r.judge.paused[n]; paused && r.now.Sub(at) < restarts {
			r.breaks(clusterWhole, "%s: a move while %s restarts, which was paused %s ago", i.ID, n, r.now.Sub(at))
		}
	}
	if s.group != wmi.GroupOnline {
		r.breaks(clusterWhole, "%s: a move of a group in state %d", i.ID, s.group)
	}
}

// refusals are the return values with which Windows rejects a method.
func refusals(c remedy.Command) []uint32 {
	if s, _ := c.Method.Spec(); s.Target == remedy.Cluster {
		return []uint32{
			uint32(wmi.GroupHostNotOwner), uint32(wmi.GroupLockedStatus), uint32(wmi.GroupVetoedTarget),
			uint32(wmi.GroupInvalidState),
		}
	}
	if s, _ := c.Method.Spec(); s.Target == remedy.Host {
		return []uint32{32768, 32770, 32774, 32775, 32780}
	}
	return []uint32{7, 8, 9, 14, 15, 16, 17, 18, 21, 22}
}
