package preflight

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/setup/finding"
)

// checkVMs checks that a host shows its VMs to the account, and marks those that do not run. It returns false if further questions are
// useless.
func (c *checks) checkVMs(ctx context.Context, m machine, h *wmi.Host) bool {
	visible, err := h.VirtualMachines(ctx)
	answered := err == nil || errors.Is(err, wmi.ErrNotFound)
	var hasVMs bool
	if m.layer.Has(config.LayerCluster) {
		if hasVMs, err = c.checkRoles(ctx, m, h, visible); err != nil {
			c.noteFailureIn(ctx, m, h, wmi.NamespaceCluster, err, time.Time{})
			return false
		}
	} else {
		// One of several hosts may be empty. But Hyper-V shows its own management service to every account that has permission.
		hasVMs = len(visible) > 0 || errors.Is(h.Namespace(ctx, wmi.NamespaceHyperV), wmi.ErrNotFound)
	}
	if hasVMs && answered && len(visible) == 0 {
		c.found.add(m.noVMsVisible(), Location{Name: m.location}, m.Name)
		return false
	}
	if answered && m.credential.Name == m.reader {
		list := evidence.HostLists{m.Name: {Value: visible, At: time.Now()}}
		c.shown.add(m.cluster, list)
		c.checkUnclustered(ctx, m, h, list)
	}
	return true
}

// checkUnclustered notes each VM of this host that a cluster has, although hypervigil.yml says otherwise.
func (c *checks) checkUnclustered(ctx context.Context, m machine, h *wmi.Host, list evidence.HostLists) {
	clusteredIDs := sync.OnceValues(func() ([]string, error) { return h.ClusteredIDs(ctx) })
	isClustered := func(v wmi.VirtualMachine) bool {
		ids, _ := clusteredIDs() // G33 reports if this cannot be read
		return slices.ContainsFunc(ids, func(id string) bool { return wmi.SameMachineID(id, v.ID) })
	}
	for _, vm := range m.cluster.VMsOn(config.LayerHost) {
		if slices.ContainsFunc(list.Of(vm, "").All(), isClustered) {
			c.found.add(wrongLayer, Location{Name: m.cluster.Name + "/" + vm.Name}, vm.Name)
		}
	}
}

var wrongLayer = cause{
	Error, checkCluster, `A VM with "runs_on: host" belongs to a failover cluster.`,
	"Hypervigil would not see what the cluster does with the VM, so it does not recover it.",
	finding.Configured(`Set "runs_on: cluster" for the VM and its entry in hypervigil.yml, and list all nodes of the cluster there.`),
}

// checkRoles checks what only a node of a cluster has, and reports whether the node owns a VM.
func (c *checks) checkRoles(ctx context.Context, m machine, h *wmi.Host, visible []wmi.VirtualMachine) (ownsVMs bool, _ error) {
	clustered, err := h.ClusteredVMs(ctx)
	if err != nil {
		return false, err
	}
	for _, vm := range clustered {
		c.markIfStopped(m, vm, visible)
	}
	if on, err := h.LiveMigration(ctx); err == nil && !on {
		c.found.add(noMigration, Location{Name: m.location}, m.Name)
	}
	return slices.ContainsFunc(clustered, func(vm wmi.ClusteredVM) bool { return strings.EqualFold(vm.Owner, m.Name) }), nil
}

// markIfStopped marks a clustered VM as stopped if this node owns it, it does not run, and it is in hypervigil.yml.
func (c *checks) markIfStopped(m machine, vm wmi.ClusteredVM, visible []wmi.VirtualMachine) {
	n := slices.IndexFunc(visible, func(s wmi.VirtualMachine) bool { return strings.EqualFold(s.ID, vm.ID) })
	onThisNode := n >= 0 && strings.EqualFold(vm.Owner, m.Name)
	if !onThisNode || visible[n].State == wmi.VMRunning {
		return
	}
	for _, known := range m.cluster.VMsOn(config.LayerCluster) {
		if strings.EqualFold(known.GroupName(), vm.Group) {
			c.found.markStopped(m.cluster.Name + "/" + known.Name)
		}
	}
}

// shownVMs has the VMs that the hosts of each entry have shown to the reader. add is safe for concurrent use.
type shownVMs struct {
	mu      sync.Mutex
	byEntry map[*config.Cluster]evidence.HostLists
}

func (s *shownVMs) add(cl *config.Cluster, lists evidence.HostLists) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byEntry == nil {
		s.byEntry = map[*config.Cluster]evidence.HostLists{}
	}
	all := maps.Clone(lists)
	maps.Copy(all, s.byEntry[cl])
	s.byEntry[cl] = all
}

// locateOnHosts looks for each VM that has no clustered role. The checks of the machines must have ended.
func (c *checks) locateOnHosts(cl *config.Cluster) {
	lists := c.shown.byEntry[cl]
	if len(lists) < len(cl.Nodes) {
		return // the missing host may run any of them
	}
	for _, vm := range cl.VMsOn(config.LayerHost) {
		at := Location{Name: cl.Name + "/" + vm.Name}
		switch copies := lists.Of(vm, ""); {
		case len(copies.All()) == 0:
			c.found.add(noVM, at, vm.Name)
		case len(copies.Running()) == 0:
			c.found.markStopped(at.Name)
		}
	}
}

var noVM = cause{
	Error, checkName, "No listed host has a VM with this name.", "Hypervigil cannot find the VM, and does not recover it.",
	finding.Configured("Set vm_name to its name in Hyper-V, or add its host to hypervigil.yml.").
		And(finding.Say("On a host, this lists the VMs:")).
		Run("Get-VM"),
}
