package gateway

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// groupResources returns the resources of a group, from one list of the whole cluster. Reading that list takes long because of the VMs'
// ids. It is read again after settingsAge, or sooner if a role has changed or the list has no VM for this group.
func (g *gateway) groupResources(ctx context.Context, c *clusterClients, group string) evidence.Reading[[]wmi.Resource] {
	age := settingsAge
	if c.idOf(group) == "" {
		age = stateAge
	}
	from := source[map[string][]wmi.Resource]{gateway: g, read: func(ctx context.Context) (map[string][]wmi.Resource, error) {
		if c.sampled.Load() == 0 { // no sample was taken yet, so it is unknown which nodes answer
			g.Sample(ctx, c.name)
		}
		return c.listResources(ctx)
	}}
	all := c.survey.resources.recent(ctx, from, age, c.survey.settingsCutoff(&c.survey.changed))
	return part(all, func(all map[string][]wmi.Resource) ([]wmi.Resource, error) { return all[strings.ToLower(group)], nil })
}

// biosGUID returns the BIOSGUID of a VM, from one list of all VMs of its host. If the list lacks the VM, the host is asked directly,
// because the VM may just have arrived.
func (g *gateway) biosGUID(ctx context.Context, c *clusterClients, h *hostSurvey, id string) (string, error) {
	from := source[map[string]string]{gateway: g, slots: h.slots, read: h.client.BIOSGUIDs}
	all := h.guids.recent(ctx, from, settingsAge, c.survey.settingsCutoff(&h.changed))
	if !all.Known() {
		return "", errors.New(all.Why())
	}
	if guid := all.Value[strings.ToUpper(id)]; guid != "" {
		return guid, nil
	}
	vm, err := h.client.IdentifiedVM(ctx, id)
	return vm.BIOSGUID, err
}

// cachedResources returns the resources of a group in the last list that could be read; nil if there is none.
func (c *clusterClients) cachedResources(group string) []wmi.Resource {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.resources[strings.ToLower(group)]
}

// idOf is Hyper-V's id of a group's VM in the last list of the cluster's resources; empty if that has none.
func (c *clusterClients) idOf(group string) string {
	r, err := wmi.GroupVM(c.cachedResources(group), group)
	if err != nil {
		return ""
	}
	return r.VMID
}

// vmIDOrName returns the key by which Hyper-V is asked for the VM: the verified id, or else the id that the cluster reports. The name
// comes last, because a copy of the VM may have it as well.
func (c *clusterClients) vmIDOrName(vc *vmClients, verified string) string {
	return cmp.Or(verified, c.idOf(vc.config.Identity().Group), vc.config.HyperVName())
}

// heartbeatMonitoring reads how the cluster monitors the heartbeat of a group's VM. It takes the name of the VM resource from the last
// list.
func (c *clusterClients) heartbeatMonitoring(h *wmi.Host, ctx context.Context, group string) (wmi.HeartbeatMonitoring, error) {
	r, _ := wmi.GroupVM(c.cachedResources(group), group) // with an empty name, the host searches for the resource
	return h.HeartbeatMonitoring(ctx, group, r.Name)
}

// resourceNames returns the names of a group's resources in the last list; nil if there is no list.
func (c *clusterClients) resourceNames(group string) []string {
	var names []string
	for _, r := range c.cachedResources(group) {
		names = append(names, r.Name)
	}
	return names
}

// listResources reads the cluster's resources by group, and keeps them for cachedResources. If a node fails, it asks the next one.
func (c *clusterClients) listResources(ctx context.Context) (map[string][]wmi.Resource, error) {
	var lastErr error
	for _, node := range c.answering() {
		list, err := c.hosts[node].Resources(ctx)
		if err == nil {
			return c.keepResources(list), nil
		}
		lastErr = err
		if ctx.Err() != nil {
			break
		}
	}
	return nil, lastErr
}

// keepResources replaces the cached resources with those of list. It returns them by the name of their group in lower case.
func (c *clusterClients) keepResources(list []wmi.Resource) map[string][]wmi.Resource {
	byGroup := map[string][]wmi.Resource{}
	for _, resource := range list {
		group := strings.ToLower(resource.Group)
		byGroup[group] = append(byGroup[group], resource)
	}
	delete(byGroup, "") // a VM without a role has no resources
	c.mu.Lock()
	defer c.mu.Unlock()
	c.resources = byGroup
	return byGroup
}
