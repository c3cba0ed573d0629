package gateway

import (
	"context"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
)

// hosting has the readings that each layer makes in its own way.
type hosting struct {
	readIDs    func(*verifier, context.Context)
	owner      func(*clusterClients, *vmClients) string // the caller holds the lock
	activities topic[wmi.Activities]                    // what a host does with its VMs
}

func (vc *vmClients) hosting() hosting {
	return config.ByLayer[hosting]{
		Cluster: hosting{readIDs: (*verifier).readVMIDs, owner: (*clusterClients).roleOwner, activities: allActivities},
		Host:    hosting{readIDs: (*verifier).readStandaloneIDs, owner: (*clusterClients).onlyHost, activities: hyperVActivities},
		Windows: hosting{readIDs: func(*verifier, context.Context) {}, owner: noOwner, activities: hyperVActivities},
	}.For(vc.config.RunsOn)
}

// Backups of shared volumes count only for a clustered VM.
var (
	allActivities = topic[wmi.Activities]{
		kept: func(h *hostSurvey) *shared[wmi.Activities] { return &h.activities }, read: (*wmi.Host).Activities,
	}
	hyperVActivities = topic[wmi.Activities]{
		kept: func(h *hostSurvey) *shared[wmi.Activities] { return &h.ownActivities }, read: (*wmi.Host).HyperVActivities,
	}
)

func (c *clusterClients) roleOwner(vc *vmClients) string {
	return c.groups[vc.config.GroupName()].Owner
}

func (c *clusterClients) onlyHost(vc *vmClients) string {
	vm, _, _ := c.lists.Of(vc.config, "").Only()
	return vm.Host
}

func noOwner(*clusterClients, *vmClients) string { return "" }

// has reports whether the machine has a layer.
func (vc *vmClients) has(layer config.Layer) bool { return vc.config.RunsOn.Has(layer) }
