package gateway

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// listed are the resources of a group, from one list of the whole cluster. That takes long, because of the VMs' ids. It is read again after
// settingsAge, or sooner if a role has changed or the group has no VM in it.
func (g *Gateway) listed(ctx context.Context, c *clusterClients, group string) evidence.Reading[[]wmi.Resource] {
	age := settingsAge
	if c.idOf(group) == "" {
		age = stateAge
	}
	from := source[map[string][]wmi.Resource]{gateway: g, read: func(ctx context.Context) (map[string][]wmi.Resource, error) {
		if c.sampled.Load() == 0 { // a sample finds the nodes that answer
			g.Sample(ctx, c.name)
		}
		return c.listResources(ctx)
	}}
	all := c.survey.resources.recent(ctx, from, age, c.survey.forSettings(&c.survey.changed))
	return part(all, func(all map[string][]wmi.Resource) ([]wmi.Resource, error) { return all[strings.ToLower(group)], nil })
}

// biosGUID is that of a VM, from one list of its host. A VM that the list lacks is asked for: it may just have arrived.
func (g *Gateway) biosGUID(ctx context.Context, c *clusterClients, h *hostSurvey, id string) (string, error) {
	all := h.guids.recent(ctx, source[map[string]string]{g, h.turns, h.client.BIOSGUIDs}, settingsAge, c.survey.forSettings(&h.changed))
	if !all.Known() {
		return "", errors.New(all.Why())
	}
	if guid := all.Value[strings.ToUpper(id)]; guid != "" {
		return guid, nil
	}
	vm, err := h.client.IdentifiedVM(ctx, id)
	return vm.BIOSGUID, err
}

// lastListed are the resources of a group in the last list that could be read; nil if there is none.
func (c *clusterClients) lastListed(group string) []wmi.Resource {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.resources[strings.ToLower(group)]
}

// idOf is Hyper-V's id of a group's VM in the last list of the cluster's resources; empty if that has none.
func (c *clusterClients) idOf(group string) string {
	r, err := wmi.GroupVM(c.lastListed(group), group)
	if err != nil {
		return ""
	}
	return r.VMID
}

// known is how Hyper-V is asked for the VM: by the proven id, by the cluster's, or else by its name, which a copy may have as
// well.
func (c *clusterClients) known(vc *vmClients, verified string) string {
	return cmp.Or(verified, c.idOf(vc.config.GroupName()), vc.config.HyperVName())
}

// heartbeatMonitoring reads that of a group by the name of its VM resource in the last list.
func (c *clusterClients) heartbeatMonitoring(h *wmi.Host, ctx context.Context, group string) (wmi.HeartbeatMonitoring, error) {
	r, _ := wmi.GroupVM(c.lastListed(group), group) // without it, the host searches
	return h.HeartbeatMonitoring(ctx, group, r.Name)
}

// resourcesOf are the names of a group's resources in the last list; nil if there is no list.
func (c *clusterClients) resourcesOf(group string) []string {
	var names []string
	for _, r := range c.lastListed(group) {
		names = append(names, r.Name)
	}
	return names
}

// listResources reads the cluster's resources by group. If a node fails, it asks the next one.
func (c *clusterClients) listResources(ctx context.Context) (map[string][]wmi.Resource, error) {
	var last error
	for _, node := range c.answering() {
		list, err := c.hosts[node].Resources(ctx)
		if err == nil {
			byGroup := map[string][]wmi.Resource{}
			for _, r := range list {
				byGroup[strings.ToLower(r.Group)] = append(byGroup[strings.ToLower(r.Group)], r)
			}
			c.mu.Lock()
			defer c.mu.Unlock()
			c.resources = byGroup
			return byGroup, nil
		}
		if last = err; ctx.Err() != nil {
			break
		}
	}
	return nil, last
}
