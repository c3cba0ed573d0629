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
func (s *Gateway) listed(ctx context.Context, p *clusterClients, group string) evidence.Reading[[]wmi.Resource] {
	age := settingsAge
	if p.idOf(group) == "" {
		age = stateAge
	}
	from := source[map[string][]wmi.Resource]{gateway: s, read: func(ctx context.Context) (map[string][]wmi.Resource, error) {
		if p.sampled.Load() == 0 { // a sample finds the nodes that answer
			s.Sample(ctx, p.name)
		}
		return p.listResources(ctx)
	}}
	all := p.survey.resources.recent(ctx, from, age, p.survey.forSettings(&p.survey.changed))
	return part(all, func(all map[string][]wmi.Resource) ([]wmi.Resource, error) { return all[strings.ToLower(group)], nil })
}

// biosGUID is that of a VM, from one list of its host. A VM that the list lacks is asked for: it may just have arrived.
func (s *Gateway) biosGUID(ctx context.Context, p *clusterClients, h *hostSurvey, id string) (string, error) {
	all := h.guids.recent(ctx, source[map[string]string]{s, h.turns, h.client.BIOSGUIDs}, settingsAge, p.survey.forSettings(&h.changed))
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
func (p *clusterClients) lastListed(group string) []wmi.Resource {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.resources[strings.ToLower(group)]
}

// idOf is Hyper-V's id of a group's VM in the last list of the cluster's resources; empty if that has none.
func (p *clusterClients) idOf(group string) string {
	r, err := wmi.GroupVM(p.lastListed(group), group)
	if err != nil {
		return ""
	}
	return r.VMID
}

// known is how Hyper-V is asked for the VM: by the proven id, by the cluster's, or else by its name, which a copy may have as
// well.
func (p *clusterClients) known(m *vmClients, verified string) string {
	return cmp.Or(verified, p.idOf(m.config.GroupName()), m.config.HyperVName())
}

// heartbeatMonitoring reads that of a group by the name of its VM resource in the last list.
func (p *clusterClients) heartbeatMonitoring(h *wmi.Host, ctx context.Context, group string) (wmi.HeartbeatMonitoring, error) {
	r, _ := wmi.GroupVM(p.lastListed(group), group) // without it, the host searches
	return h.HeartbeatMonitoring(ctx, group, r.Name)
}

// resourcesOf are the names of a group's resources in the last list; nil if there is no list.
func (p *clusterClients) resourcesOf(group string) []string {
	var names []string
	for _, r := range p.lastListed(group) {
		names = append(names, r.Name)
	}
	return names
}

// listResources reads the cluster's resources by group. If a node fails, it asks the next one.
func (p *clusterClients) listResources(ctx context.Context) (map[string][]wmi.Resource, error) {
	var last error
	for _, node := range p.answering() {
		list, err := p.hosts[node].Resources(ctx)
		if err == nil {
			byGroup := map[string][]wmi.Resource{}
			for _, r := range list {
				byGroup[strings.ToLower(r.Group)] = append(byGroup[strings.ToLower(r.Group)], r)
			}
			p.mu.Lock()
			defer p.mu.Unlock()
			p.resources = byGroup
			return byGroup, nil
		}
		if last = err; ctx.Err() != nil {
			break
		}
	}
	return nil, last
}
