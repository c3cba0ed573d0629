package preflight

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/clients/wsman"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/setup/finding"
)

// clusters checks what each cluster says of itself. It asks one node after the other, until one gives a view.
func (c *checks) clusters(ctx context.Context) {
	each(c.parallel, c.config.Clusters, func(cl *config.Cluster) {
		c.locateOnHosts(cl)
		if !cl.RunsOn.Has(config.LayerCluster) {
			c.neverTouchOnHosts(cl)
			return
		}
		for _, n := range cl.Nodes {
			if v, ok := c.viewAndCheck(ctx, cl, n); ok {
				c.settings(cl, v)
				return
			}
		}
	})
}

// viewAndCheck reads the cluster as one node sees it. Over the same connection, it checks never_touch and the limit of parallel
// migrations. If the node gives no view, it returns false without a finding, because the checks of the machines have noted why.
func (c *checks) viewAndCheck(ctx context.Context, cl *config.Cluster, n *config.Node) (wmi.View, bool) {
	if c.found.hasErrorWithin(cl.Name + "/" + n.Name) {
		return wmi.View{}, false
	}
	ctx, cancel := wsman.WithRequestTimeout(ctx, verifyTimeout, machineTimeout)
	defer cancel()
	h, err := c.clients.Host(cl, cl.Accounts(n).Reader, clients.HostOf(n))
	if err != nil {
		return wmi.View{}, false
	}
	defer h.Close()
	began := time.Now()
	v, err := h.View(ctx)
	if err == nil {
		c.pace.answered(began)
		c.neverTouch(ctx, cl, h)
	}
	maximum, limitErr := h.ParallelMigrations(ctx)
	if limitErr == nil && maximum == 1 {
		c.found.add(oneMigration, Location{Name: cl.Name}, cl.Name)
	}
	return v, err == nil
}

// settings compares the cluster with hypervigil.yml, and explains what it does by itself.
func (c *checks) settings(cl *config.Cluster, v wmi.View) {
	for _, n := range v.Nodes {
		c.checkNodeState(cl, n)
	}
	for _, n := range cl.Nodes {
		at := Location{Name: cl.Name + "/" + n.Name}
		inCluster := slices.ContainsFunc(v.Nodes, func(member wmi.Node) bool { return strings.EqualFold(member.Name, n.Name) })
		if inCluster {
			continue
		}
		wrongAddress := c.found.has(anotherNode, func(p Location) bool { return p.Name == at.Name })
		if !wrongAddress {
			c.found.add(foreignNode, at, n.Name)
		}
	}
	c.roles(cl, v)
	if v.Info.AutoBalancerMode > 0 {
		c.found.add(balancing, Location{Name: cl.Name}, cl.Name)
	}
}

// roles checks that each VM has a clustered role, and notes what the cluster does with that role by itself.
func (c *checks) roles(cl *config.Cluster, v wmi.View) {
	for _, vm := range cl.VMsOn(config.LayerCluster) {
		at := Location{Name: cl.Name + "/" + vm.Name}
		i := slices.IndexFunc(v.Groups, func(g wmi.Group) bool { return strings.EqualFold(g.Name, vm.GroupName()) })
		if i < 0 {
			at.Detail = fmt.Sprintf("there is no role %q", vm.GroupName())
			c.found.add(noRole, at, vm.Name)
			continue
		}
		if len(v.Nodes) > 1 && allowedFailovers(v.Groups[i].FailoverThreshold, len(v.Nodes)) < 2 {
			c.found.add(oneFailover, at, vm.GroupName())
		}
		monitorsHeartbeat := func(r wmi.Resource) bool {
			checksHeartbeat := r.CheckHeartbeat != nil && *r.CheckHeartbeat != 0
			return strings.EqualFold(r.Group, vm.GroupName()) && checksHeartbeat
		}
		if slices.ContainsFunc(v.Resources, monitorsHeartbeat) {
			c.found.add(heartbeats, at, vm.GroupName())
		}
	}
}

// defaultFailoverThreshold is a FailoverThreshold that nobody set: one less than there are nodes (learn.microsoft.com,
// "FailoverThreshold").
const defaultFailoverThreshold = 0xFFFFFFFF

func allowedFailovers(threshold uint32, nodes int) int {
	if threshold == defaultFailoverThreshold {
		return nodes - 1
	}
	return int(threshold)
}

// checkNodeState notes a node of the cluster that is missing in hypervigil.yml, in quarantine, paused or down.
func (c *checks) checkNodeState(cl *config.Cluster, n wmi.Node) {
	at := Location{Name: cl.Name + "/" + n.Name}
	configured := slices.ContainsFunc(cl.Nodes, func(node *config.Node) bool { return strings.EqualFold(node.Name, n.Name) })
	answersAsThisNode := func(p Location) bool { return strings.EqualFold(p.AnswersAs, n.Name) }
	switch {
	case !configured && c.found.has(anotherNode, answersAsThisNode):
		// The node is not missing: hypervigil.yml lists it under a wrong name, which has a finding already.
	case !configured:
		c.found.add(missingNode, at, n.Name)
	case n.Status&wmi.NodeQuarantined != 0:
		c.found.add(quarantined, at, n.Name)
	case n.Worked():
		c.found.add(paused, at, n.Name)
	case n.State == wmi.NodeDown && !c.found.hasErrorWithin(at.Name):
		c.found.add(down, at, n.Name)
	}
}

const fewerNodes = "Its VMs have fewer nodes to run on, and Hypervigil moves none of them to it."

var (
	foreignNode = cause{
		Error, checkCluster, "A node in hypervigil.yml does not belong to the cluster.",
		"Hypervigil asks all nodes before it acts, and would wait for this one.",
		finding.Configured("Remove the node from hypervigil.yml.").
			And(finding.Say("The command lists the cluster's nodes.")).
			Then(onNode("Get-ClusterNode")),
	}
	missingNode = cause{
		Error, checkCluster, "A node of the cluster is missing in hypervigil.yml.",
		"Hypervigil loses sight of a VM that moves there, and does not recover it.",
		finding.Say("Add the node:").Run(display.Program + " discover --update " + ownFile + " --write"),
	}
	noRole = cause{
		Error, checkCluster, "The cluster has no role with the name of the VM.",
		"Hypervigil cannot find the VM in the cluster, and does not recover it.",
		finding.Say("Set group of the VM to the name of its role. The command lists all roles.").
			And(finding.Configured(`A VM without a role needs "runs_on: host".`)).
			Then(onNode("Get-ClusterGroup")),
	}
	quarantined = cause{
		Warning, checkCluster, "A node is in quarantine.",
		fewerNodes,
		finding.Say("Find out why it failed. Then let it join again.").
			Then(onNode("Start-ClusterNode -Name " + namesPlaceholder + " -ClearQuarantine")),
	}
	paused = cause{
		Error, checkCluster, "A node is paused.",
		"Hypervigil takes this for maintenance of the cluster, and recovers no VM in it meanwhile.",
		finding.Say("Resume it after the maintenance.").Then(onNode("Resume-ClusterNode -Name " + namesPlaceholder)),
	}
	down        = cause{Warning, checkCluster, "A node is down.", fewerNodes, onNode("Start-ClusterNode -Name " + namesPlaceholder)}
	oneFailover = cause{
		Warning, checkCluster, "The cluster fails the VM over only once in 6 hours.",
		"After a second failure the VM stays down until somebody starts it.",
		onNode(namesPlaceholder + " | ForEach-Object { (Get-ClusterGroup -Name $_).FailoverThreshold = 4 }"),
	}
	noMigration = cause{
		Warning, checkCluster, "Live migration is disabled on a node.",
		"The cluster and Hypervigil cannot move a running VM from or to it.",
		finding.Say("As an administrator:").Run("Enable-VMMigration -ComputerName " + namesPlaceholder),
	}
	oneMigration = cause{
		Info, checkCluster, "The cluster migrates only one VM at a time.",
		"A node with many VMs takes long to drain.", onNode("(Get-Cluster).MaximumParallelMigrations = 2"),
	}
	heartbeats = cause{
		Info, checkCluster, "The cluster monitors the heartbeat of the VM, and restarts it if its guest does not respond.",
		"Hypervigil gives the cluster time to do so first, and resets the VM later than it could.", finding.Say("Nothing to do."),
	}
	balancing = cause{
		Info, checkCluster, "The cluster moves VMs itself to balance the load.",
		"Hypervigil gives the cluster time to do so first, and leaves a VM alone that was just moved.",
		finding.Say("Nothing to do."),
	}
)
