package gateway

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// hostAnswers gets the answers of the hosts and the cluster about one VM. An incident asks for them (direct), and a readiness check picks
// them from the surveys (readiness). Both make their snapshot with the code of this file, so that "ready" says what an incident would see.
//
// Names have the cluster's spelling. The caller may change the maps, views and rules that it gets.
type hostAnswers interface {
	// limit is how long a part of the snapshot may take.
	limit(evidence.Field) time.Duration

	vm(context.Context) evidence.Reading[wmi.VirtualMachine]
	activity(context.Context) evidence.Reading[wmi.Activity]
	monitoring(context.Context) evidence.Reading[wmi.HeartbeatMonitoring]
	uplinks(context.Context) evidence.Reading[[]wmi.Uplink]
	stormCheck(context.Context) evidence.Reading[evidence.StormCheck]
	nodeViews(context.Context) map[string]evidence.Reading[wmi.View]
	lists(context.Context) evidence.HostLists
	nodeLoads(context.Context) map[string]evidence.Reading[evidence.Load]

	// The parts of a placement.
	rules(context.Context) evidence.Reading[wmi.Placement]
	capacities(context.Context) map[string]evidence.Reading[evidence.Capacity]
	memory(context.Context) evidence.Reading[uint64]
	adapters(context.Context) evidence.Reading[[]wmi.Adapter]
}

// nodesForCluster is how many nodes are asked about the whole cluster at most, so that one of them may fail.
const nodesForCluster = 2

// readHosts starts the requested readings of the hosts and the cluster.
func (q *snapshotQuery) readHosts(ctx context.Context, from hostAnswers) {
	snap := q.snap
	read := func(field evidence.Field, do func(context.Context)) {
		if q.wants(field) {
			q.startReading(ctx, from.limit(field), do)
		}
	}
	read(evidence.FieldHost, func(ctx context.Context) { snap.Host = from.vm(ctx) })
	read(evidence.FieldViews, func(ctx context.Context) { snap.Views = q.views(ctx, from) })
	read(evidence.FieldCopies, func(ctx context.Context) { snap.Copies = from.lists(ctx).Of(q.machine.config, q.query.VMID) })
	read(evidence.FieldUplinks, func(ctx context.Context) { snap.Uplinks = from.uplinks(ctx) })
	read(evidence.FieldPlacement, func(ctx context.Context) { snap.Placement = q.placement(ctx, from) })
	read(evidence.FieldLoads, func(ctx context.Context) { snap.Loads = q.loads(ctx, from) })
	read(evidence.FieldActivity, func(ctx context.Context) { snap.Activity = from.activity(ctx) })
	read(evidence.FieldMonitoring, func(ctx context.Context) { snap.Monitoring = from.monitoring(ctx) })
	read(evidence.FieldStormCheck, func(ctx context.Context) { snap.StormCheck = from.stormCheck(ctx) })
}

// views reads each node's view of the VM's group, with the inventory's spelling of names.
func (q *snapshotQuery) views(ctx context.Context, from hostAnswers) map[string]evidence.Reading[wmi.View] {
	views := from.nodeViews(ctx)
	for node, view := range views {
		view.Value = q.cluster.names.view(view.Value)
		views[node] = view
	}
	return views
}

// loads reads the load of the requested nodes. A node reports the share of each of its VMs, and only the share of this VM is kept.
func (q *snapshotQuery) loads(ctx context.Context, from hostAnswers) map[string]evidence.Reading[evidence.Load] {
	loads := from.nodeLoads(ctx)
	for node, load := range loads {
		if share, ok := load.Value.All.Of(q.machine.config.HyperVName()); ok {
			load.Value.VM = &share
		}
		load.Value.All = nil
		loads[node] = load
	}
	return loads
}

// placement reads where the group may run: the cluster's rules, the capacity of every node, and what the VM needs. All of it is read at the
// same time. The reading has the time of the rules, and fails without them.
func (q *snapshotQuery) placement(ctx context.Context, from hostAnswers) evidence.Reading[evidence.Placement] {
	var placement evidence.Placement
	var work sync.WaitGroup
	work.Go(func() { placement.Hosts = from.capacities(ctx) })
	work.Go(func() { placement.Memory = from.memory(ctx) })
	work.Go(func() { placement.Monitored = part(from.adapters(ctx), anyMonitored) })
	rules := from.rules(ctx)
	work.Wait()
	return part(rules, func(rules wmi.Placement) (evidence.Placement, error) {
		placement.Placement = q.cluster.names.placement(rules)
		return placement, nil
	})
}

// neededMemory is how much memory a VM needs on another host: its startup memory, or more if it has more now.
func neededMemory(startup uint64, vm wmi.VirtualMachine) uint64 { return max(startup, vm.MemoryUsage) }

// capacity reads a node's memory, its volumes and its network adapters.
func capacity(h *wmi.Host, ctx context.Context) (evidence.Capacity, error) {
	system, err := h.OperatingSystem(ctx)
	if err != nil {
		return evidence.Capacity{}, err
	}
	c := evidence.Capacity{MemoryFree: system.MemoryFree, MemoryTotal: system.MemoryTotal}
	if c.Volumes, err = h.SharedVolumes(ctx); err != nil {
		return c, err
	}
	c.Uplinks, err = h.Uplinks(ctx)
	return c, err
}

// anyMonitored reports whether the cluster monitors the network of one of a VM's adapters. That is unknown if one does not report it.
func anyMonitored(adapters []wmi.Adapter) (bool, error) {
	monitored := false
	for _, a := range adapters {
		if a.Monitored == nil {
			return false, errMonitoredUnknown
		}
		if *a.Monitored {
			monitored = true
		}
	}
	return monitored, nil
}

// errMonitoredUnknown says that an adapter has no value for ClusterMonitored.
var errMonitoredUnknown = errors.New("an adapter does not report whether the cluster monitors it (ClusterMonitored)")
