package gateway

import (
	"context"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// disks reads the counters of a VM's disks. The reading has the time of the counters.
//
// Healthy VMs share the counters of their host for a sample interval. They share its map of disks for minutes, unless a disk was opened or
// closed. A guest that may be dead gets counters that were asked for now, and a map from after the first suspicion.
func (g *Gateway) disks(ctx context.Context, p *clusterClients, vc *vmClients, a evidence.Query) evidence.Reading[wmi.DiskIO] {
	now, h := time.Now(), p.survey.hosts[a.Owner]
	if h == nil || a.VMID == "" {
		return onHost(ctx, p.hosts[a.Owner], a.VMID, (*wmi.Host).DiskIO) // says which is missing
	}
	forCounters := source[wmi.DiskCounters]{gateway: g, read: h.readCounters}
	forMap := source[wmi.DiskMap]{gateway: g, read: h.client.DiskMap}
	var counters evidence.Reading[wmi.DiskCounters]
	var disks evidence.Reading[wmi.DiskMap]
	if a.Includes(evidence.FieldGuest) {
		vc.survey.suspected.set(time.Time{})
		if counters = h.counters.recent(ctx, forCounters, g.config.Receiver.SampleInterval, time.Time{}); counters.Known() {
			disks = h.diskMap.recent(ctx, forMap, settingsAge, p.survey.forState(&h.disksChanged))
		}
	} else {
		if vc.survey.suspected.get().IsZero() {
			vc.survey.suspected.set(now)
		}
		if counters = h.counters.after(ctx, forCounters, now); counters.Known() {
			disks = h.diskMap.after(ctx, forMap, latest(now.Add(-settingsAge), latest(vc.survey.suspected.get(), h.disksChanged.get())))
		}
	}
	r := both(counters, disks, func(c wmi.DiskCounters, d wmi.DiskMap) (wmi.DiskIO, error) { return d.IO(c, a.VMID) })
	r.At, r.Took = counters.At, counters.Took
	return r
}

// readCounters reads the disk counters, and notes if they have other names than before. Only one call runs at a time.
func (h *hostSurvey) readCounters(ctx context.Context) (wmi.DiskCounters, error) {
	c, err := h.client.DiskCounters(ctx)
	if err == nil {
		if !c.SameDisks(h.counted) {
			h.disksChanged.set(time.Now())
		}
		h.counted = c
	}
	return c, err
}
