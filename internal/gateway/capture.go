package gateway

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/sqlserver"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// activityTimeout limits the queries to SQL Server: if it accepts no login within this time it hangs, and a command is
// waiting.
const activityTimeout = 2 * time.Second

// listenTimeout is how long a background reading waits for the health report of an instance: long enough to open its
// connection and to keep it open. Nothing waits for the answer.
const listenTimeout = 300 * time.Millisecond

// maxEvents is how many events of SQL Server or of the cluster are read at most.
const maxEvents = 2000

// listen keeps the connections for the health reports of a VM's instances open.
func (vc *vmClients) listen(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, listenTimeout)
	defer cancel()
	var work sync.WaitGroup
	for _, s := range vc.streams {
		work.Go(func() { s.Health(ctx) })
	}
	work.Wait()
}

// notAsked says why there are no diagnostics of a SQL Server or a guest that the query leaves out.
const notAsked = "it did not answer when the fault was confirmed"

// CaptureDiagnostics reads the diagnostics that a rung is about to destroy, all at the same time, and returns what arrived by the end of
// ctx. It asks SQL Server only if the query has FieldLogin, and the guest only with FieldGuest. A query without parts asks both.
func (g *Gateway) CaptureDiagnostics(ctx context.Context, a evidence.Query) evidence.Bundle {
	b := evidence.Bundle{Started: time.Now(), VM: a.VM, Instances: map[string]evidence.InstanceDiagnostics{}}
	p, m, ok := g.find(a.VM)
	if !ok { // a reload removed it from the inventory
		b.Finished = b.Started
		return b
	}
	var instances, services []string
	for _, q := range m.config.SQLServers {
		if a.Instance == evidence.NoInstance || a.Instance == q.Instance {
			instances, services = append(instances, q.Instance), append(services, q.ServiceName())
		}
	}
	var work sync.WaitGroup
	work.Go(func() {
		b.Instances = together(instances, func(name string) evidence.InstanceDiagnostics {
			out := unasked(b.Started)
			if a.Includes(evidence.FieldLogin) {
				out = m.activity(ctx, name)
			}
			out.Diagnostics = m.lastReport(name)
			return out
		})
	})
	if a.Includes(evidence.FieldGuest) {
		m.keepEvents(ctx, &work, a, services, &b)
	} else {
		b.GuestEvents = unread[[]wmi.Event](b.Started, dial.QueryTimeout, notAsked)
		b.ServerEvents = b.GuestEvents
	}
	p.keepHost(ctx, &work, a, m, &b)
	work.Wait()
	b.Finished = time.Now()
	return b
}

// keepEvents reads the guest's events about the given services.
func (vc *vmClients) keepEvents(ctx context.Context, work *sync.WaitGroup, a evidence.Query, services []string, b *evidence.Bundle) {
	work.Go(func() {
		b.GuestEvents = eventsOf(services, func(name string) evidence.Reading[[]wmi.Event] {
			return inGuest(ctx, vc.reader, func(g *wmi.Guest, ctx context.Context) ([]wmi.Event, error) {
				return g.ServiceEvents(ctx, a.EventsSince, name)
			})
		})
	})
	work.Go(func() {
		b.ServerEvents = eventsOf(services, func(name string) evidence.Reading[[]wmi.Event] {
			return inGuest(ctx, vc.reader, func(g *wmi.Guest, ctx context.Context) ([]wmi.Event, error) {
				// SQL Server uses its service's name as the source.
				return g.Events(ctx, wmi.EventQuery{Log: "Application", Source: name, Since: a.EventsSince, Limit: maxEvents})
			})
		})
	})
}

// keepHost reads the diagnostics of the owner.
func (c *clusterClients) keepHost(ctx context.Context, work *sync.WaitGroup, a evidence.Query, vc *vmClients, b *evidence.Bundle) {
	h, ok := c.hosts[a.Owner]
	if !ok {
		now, detail := time.Now(), fmt.Sprintf("node %q is not in the inventory", a.Owner)
		b.Host = unread[wmi.VirtualMachine](now, dial.Other, detail)
		b.Disks = unread[[]evidence.Disk](now, dial.Other, detail)
		b.ClusterEvents = unread[[]wmi.Event](now, dial.Other, detail)
		return
	}
	which := c.known(vc, a.VMID)
	work.Go(func() {
		b.Host = reading(ctx, func(ctx context.Context) (wmi.VirtualMachine, error) { return h.VirtualMachine(ctx, which) })
	})
	work.Go(func() {
		b.Disks = reading(ctx, func(ctx context.Context) ([]evidence.Disk, error) {
			devices, err := h.StorageDevices(ctx)
			disks := make([]evidence.Disk, 0, len(devices))
			for _, d := range devices {
				disks = append(disks, evidence.Disk{Name: d.Name, Errors: d.Errors, Queue: d.Queue})
			}
			return disks, err
		})
	})
	work.Go(func() {
		b.ClusterEvents = reading(ctx, func(ctx context.Context) ([]wmi.Event, error) {
			return h.Events(ctx, wmi.EventQuery{Log: "System", Source: wmi.EventSourceCluster, Since: a.EventsSince, Limit: maxEvents})
		})
	})
}

// eventsOf joins the events of several services. One that cannot be read is reported, without a loss of the others.
func eventsOf(services []string, read func(string) evidence.Reading[[]wmi.Event]) evidence.Reading[[]wmi.Event] {
	answers := together(services, read)
	out := evidence.Reading[[]wmi.Event]{At: time.Now()}
	for _, name := range services {
		r := answers[name]
		if r.At.Before(out.At) {
			out.At = r.At
		}
		if !r.Known() && out.Failure == dial.Answered {
			out.Failure, out.Detail = r.Failure, name+": "+r.Detail
		}
		out.Value = append(out.Value, r.Value...)
	}
	return out
}

// unasked are the diagnostics of an instance that the query leaves out.
func unasked(at time.Time) evidence.InstanceDiagnostics {
	return evidence.InstanceDiagnostics{
		Waits:    unread[[]evidence.Wait](at, dial.QueryTimeout, notAsked),
		Sessions: unread[evidence.Sessions](at, dial.QueryTimeout, notAsked),
		Work:     unread[evidence.Work](at, dial.QueryTimeout, notAsked),
	}
}

// activity queries one instance.
func (vc *vmClients) activity(ctx context.Context, instance string) evidence.InstanceDiagnostics {
	ctx, cancel := context.WithTimeout(ctx, activityTimeout)
	defer cancel()
	at := time.Now()
	v, failures := vc.servers[instance].Activity(ctx)
	return activityOf(at, v, failures)
}

// lastReport is the newest health report of an instance, however old.
func (vc *vmClients) lastReport(instance string) evidence.Reading[[]evidence.Component] {
	last := vc.streams[instance].Last()
	if last.Received.IsZero() {
		return unread[[]evidence.Component](time.Now(), dial.Other, "no health report has arrived yet (sp_server_diagnostics)")
	}
	r := evidence.Reading[[]evidence.Component]{At: last.Received}
	for _, c := range last.Components {
		r.Value = append(r.Value, evidence.Component{Name: c.Name, State: int64(c.State), ErrorSets: c.ErrorSets, Figures: c.Values})
	}
	return r
}

// activityOf converts the parts of an answer to readings. What was not read because a step before it ended the session gets
// the reason of that step.
func activityOf(at time.Time, v sqlserver.Activity, failures []*sqlserver.Failure) evidence.InstanceDiagnostics {
	why := func(part string) (dial.Reason, string) {
		for _, f := range failures {
			if f.Part == part {
				return f.Reason(), f.Error()
			}
		}
		if len(failures) > 0 {
			last := failures[len(failures)-1]
			return last.Reason(), last.Error()
		}
		return dial.Other, "it did not answer"
	}
	out := evidence.InstanceDiagnostics{
		Waits:    evidence.Reading[[]evidence.Wait]{At: at},
		Sessions: evidence.Reading[evidence.Sessions]{At: at},
		Work:     evidence.Reading[evidence.Work]{At: at},
	}
	if v.Waits == nil {
		out.Waits.Failure, out.Waits.Detail = why(sqlserver.PartWaits)
	}
	for _, w := range v.Waits {
		out.Waits.Value = append(out.Waits.Value, evidence.Wait{Type: w.Type, Tasks: w.Tasks, Time: w.Time.Duration()})
	}
	switch {
	case v.Blocked == nil:
		out.Sessions.Failure, out.Sessions.Detail = why(sqlserver.PartBlocked)
	case v.Transactions == nil:
		out.Sessions.Failure, out.Sessions.Detail = why(sqlserver.PartTransactions)
	default:
		out.Sessions.Value = evidence.Sessions{
			Blocked: v.Blocked.Requests, LongestBlocked: v.Blocked.Longest,
			Transactions: v.Transactions.Active, OldestTransaction: v.Transactions.Oldest,
		}
	}
	if v.Work == nil {
		out.Work.Failure, out.Work.Detail = why(sqlserver.PartWork)
	} else {
		out.Work.Value = workOf(*v.Work)
	}
	return out
}
