package gateway

import (
	"context"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// direct asks the hosts about one VM. Incidents and final checks use it: they never use the surveys.
type direct struct{ *snapshotQuery }

var _ hostAnswers = direct{}

func (d direct) limit(field evidence.Field) time.Duration { return d.query.LimitOf(field.Source()) }

// owner is the reader's client of the VM's host; nil if that is not in the inventory.
func (d direct) owner() *wmi.Host { return d.cluster.hosts[d.query.Owner] }

func (d direct) vm(ctx context.Context) evidence.Reading[wmi.VirtualMachine] {
	return onHost(ctx, d.node(d.query.Owner), d.cluster.vmIDOrName(d.machine, d.query.VMID), (*wmi.Host).VirtualMachine)
}

// activity asks by the proven id, because jobs contain no names. Each action on a whole VM needs this reading (G35), so it fails if a
// cluster has taken over a standalone VM since its proof.
func (d direct) activity(ctx context.Context) evidence.Reading[wmi.Activity] {
	return onHost(ctx, d.owner(), d.query.VMID, func(h *wmi.Host, ctx context.Context, id string) (wmi.Activity, error) {
		if !d.machine.has(config.LayerCluster) {
			if err := stillStandalone(ctx, h, id); err != nil {
				return wmi.Activity{}, err
			}
		}
		all, err := d.machine.hosting().activities.read(h, ctx)
		return all.Of(id), err
	})
}

func (d direct) monitoring(ctx context.Context) evidence.Reading[wmi.HeartbeatMonitoring] {
	return onHost(ctx, d.owner(), d.machine.config.GroupName(), d.cluster.heartbeatMonitoring)
}

// uplinks are the owner's physical network adapters.
func (d direct) uplinks(ctx context.Context) evidence.Reading[[]wmi.Uplink] {
	return onHost(ctx, d.owner(), d.query.Owner, func(h *wmi.Host, ctx context.Context, _ string) ([]wmi.Uplink, error) {
		return h.Uplinks(ctx)
	})
}

// stormCheck tries every other monitored VM of the cluster and the controls outside it, all at once. It only opens connections. A
// VM that could not be tried counts as failed, so that the storm brake holds if in doubt.
func (d direct) stormCheck(ctx context.Context) evidence.Reading[evidence.StormCheck] {
	siblings := slices.DeleteFunc(d.gateway.watched(d.cluster), func(vc *vmClients) bool { return vc == d.machine })
	r := evidence.Reading[evidence.StormCheck]{At: time.Now()}
	r.Value = d.gateway.stormCheck(ctx, d.cluster, siblings, d.gateway.config.Receiver.Controls)
	return r
}

func (d direct) nodeViews(ctx context.Context) map[string]evidence.Reading[wmi.View] {
	group := d.machine.config.GroupName()
	return inParallel(d.cluster.configuredNodes(d.query.Nodes), func(node string) evidence.Reading[wmi.View] {
		return reading(ctx, func(ctx context.Context) (wmi.View, error) {
			h := d.node(node)
			// A final check reads last what its command acts on, from the node that gets the command.
			groupComesLast := d.query.Last == evidence.FieldViews
			if groupComesLast && h.Name() == d.query.Via {
				return d.viewWithVM(ctx, group)
			}
			return h.GroupView(ctx, group)
		})
	})
}

// viewWithVM is the view before a command to a role. It always has one resource, with the ID of the role's VM (G9). The reader account
// asks for that, as it did for the proof.
func (d direct) viewWithVM(ctx context.Context, group string) (wmi.View, error) {
	likely, _ := wmi.GroupVM(d.cluster.cachedResources(group), group) // with an empty name, the host searches for the resource
	var id string
	view, err := d.node(d.query.Via).GroupLast(ctx, group, func(ctx context.Context) (err error) {
		id, err = d.cluster.hosts[d.query.Via].GroupVMID(ctx, group, likely.Name)
		return err
	})
	if err != nil {
		return wmi.View{}, err
	}
	view.Resources = []wmi.Resource{{Group: group, VMID: id}}
	return view, nil
}

func (d direct) nodeLoads(ctx context.Context) map[string]evidence.Reading[evidence.Load] {
	return inParallel(d.cluster.configuredNodes(d.query.Loads), func(node string) evidence.Reading[evidence.Load] {
		return d.cluster.loads.within(d.query.MaxAge, node, func() evidence.Reading[evidence.Load] {
			return reading(ctx, func(ctx context.Context) (evidence.Load, error) { return d.cluster.load(ctx, node) })
		})
	})
}

// rules asks two nodes at the same time. The second one's answer counts if the first one fails.
func (d direct) rules(ctx context.Context) evidence.Reading[wmi.Placement] {
	began := time.Now()
	group := d.machine.config.GroupName()
	nodes := d.cluster.order()
	asked := nodes[:min(nodesForCluster, len(nodes))]
	rules := inParallel(asked, func(node string) evidence.Reading[wmi.Placement] {
		return reading(ctx, func(ctx context.Context) (wmi.Placement, error) {
			return d.cluster.hosts[node].Placement(ctx, group, d.cluster.resourceNames(group))
		})
	})
	for _, node := range asked {
		if r := rules[node]; r.Known() {
			return evidence.Reading[wmi.Placement]{At: began, Value: r.Value}
		}
	}
	first := rules[asked[0]]
	return unread[wmi.Placement](began, first.Failure, first.Detail)
}

func (d direct) capacities(ctx context.Context) map[string]evidence.Reading[evidence.Capacity] {
	return inParallel(d.cluster.nodes, func(node string) evidence.Reading[evidence.Capacity] {
		return reading(ctx, func(ctx context.Context) (evidence.Capacity, error) { return capacity(d.cluster.hosts[node], ctx) })
	})
}

func (d direct) memory(ctx context.Context) evidence.Reading[uint64] {
	return onHost(ctx, d.owner(), d.query.VMID, func(h *wmi.Host, ctx context.Context, id string) (uint64, error) {
		startup, err := h.StartupMemory(ctx, id)
		if err != nil {
			return 0, err
		}
		vm, err := h.VirtualMachine(ctx, id)
		return neededMemory(startup, vm), err
	})
}

func (d direct) adapters(ctx context.Context) evidence.Reading[[]wmi.Adapter] {
	return onHost(ctx, d.owner(), d.query.VMID, func(h *wmi.Host, ctx context.Context, id string) ([]wmi.Adapter, error) {
		adapters, err := h.Adapters(ctx, id)
		if err == nil && len(adapters) == 0 {
			// Either the VM has no adapter, or it is on another host. In the second case, the query for the VM fails.
			_, err = h.VirtualMachine(ctx, id)
		}
		return adapters, err
	})
}
