package gateway

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// placement reads where the group may run: the cluster's rules from two nodes, of which the first answer counts, and the
// capacity of every node. All of it is read at the same time.
func (q *question) placement(ctx context.Context) evidence.Reading[evidence.Placement] {
	at, group := time.Now(), q.machine.config.GroupName()
	asked := q.cluster.order()[:min(2, len(q.cluster.nodes))]
	var p evidence.Placement
	var rules map[string]evidence.Reading[wmi.Placement]
	var work sync.WaitGroup
	work.Go(func() {
		rules = together(asked, func(name string) evidence.Reading[wmi.Placement] {
			return reading(ctx, func(ctx context.Context) (wmi.Placement, error) {
				p, err := q.cluster.hosts[name].Placement(ctx, group, q.cluster.resourcesOf(group))
				return q.cluster.names.placement(p), err
			})
		})
	})
	work.Go(func() {
		p.Hosts = together(q.cluster.nodes, func(name string) evidence.Reading[evidence.Capacity] {
			return reading(ctx, func(ctx context.Context) (evidence.Capacity, error) { return capacity(ctx, q.cluster.hosts[name]) })
		})
	})
	work.Go(func() { p.Memory = q.memory(ctx) })
	work.Go(func() { p.Monitored = q.monitored(ctx) })
	work.Wait()
	for _, name := range asked {
		if r := rules[name]; r.Known() {
			p.Placement = r.Value
			return evidence.Reading[evidence.Placement]{At: at, Value: p}
		}
	}
	return unread[evidence.Placement](at, rules[asked[0]].Failure, rules[asked[0]].Detail)
}

// order are the nodes, beginning with the one that answered last.
func (c *clusterClients) order() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	first := max(0, slices.Index(c.nodes, c.good))
	return slices.Concat(c.nodes[first:], c.nodes[:first])
}

// uplinks are the owner's physical network adapters.
func (q *question) uplinks(ctx context.Context) evidence.Reading[[]wmi.Uplink] {
	h := q.cluster.hosts[q.query.Owner]
	return onHost(ctx, h, q.query.Owner, func(h *wmi.Host, ctx context.Context, _ string) ([]wmi.Uplink, error) {
		return h.Uplinks(ctx)
	})
}

// capacity is a node's memory, its volumes and its network adapters.
func capacity(ctx context.Context, h *wmi.Host) (evidence.Capacity, error) {
	var c evidence.Capacity
	os, err := h.OperatingSystem(ctx)
	if err != nil {
		return c, err
	}
	c.MemoryFree, c.MemoryTotal = os.MemoryFree, os.MemoryTotal
	if c.Volumes, err = h.SharedVolumes(ctx); err != nil {
		return c, err
	}
	c.Uplinks, err = h.Uplinks(ctx)
	return c, err
}

// memory is how much memory the VM needs: its owner reports the present and the startup memory.
func (q *question) memory(ctx context.Context) evidence.Reading[uint64] {
	return onHost(ctx, q.cluster.hosts[q.query.Owner], q.query.VMID, func(h *wmi.Host, ctx context.Context, id string) (uint64, error) {
		begins, err := h.StartupMemory(ctx, id)
		if err != nil {
			return 0, err
		}
		vm, err := h.VirtualMachine(ctx, id)
		return max(begins, vm.MemoryUsage), err
	})
}

// monitored is whether the cluster monitors the network of one of the VM's adapters, according to its owner. It is unknown if
// one adapter does not report it.
func (q *question) monitored(ctx context.Context) evidence.Reading[bool] {
	return onHost(ctx, q.cluster.hosts[q.query.Owner], q.query.VMID, func(h *wmi.Host, ctx context.Context, id string) (bool, error) {
		adapters, err := h.Adapters(ctx, id)
		if err == nil && len(adapters) == 0 { // the VM has none, or it is on another host
			_, err = h.VirtualMachine(ctx, id)
		}
		if err != nil {
			return false, err
		}
		return anyMonitored(adapters)
	})
}

func anyMonitored(adapters []wmi.Adapter) (bool, error) {
	watched := false
	for _, a := range adapters {
		if a.Monitored == nil {
			return false, errUntold
		}
		watched = watched || *a.Monitored
	}
	return watched, nil
}

// errUntold says that an adapter has no value for ClusterMonitored.
var errUntold = errors.New("an adapter does not report whether the cluster monitors it (ClusterMonitored)")
