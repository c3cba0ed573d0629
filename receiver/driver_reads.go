package receiver

import (
	"context"
	"sync"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/gateway"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// query makes readings and gives the event with the answers to the driver.
func (d *driver) query(timeout time.Duration, read func(context.Context, Site) incident.Event) {
	d.send(d.ask(timeout, read))
}

// ask makes readings within a time-out. It returns their event, with the time when they began.
func (d *driver) ask(timeout time.Duration, read func(context.Context, Site) incident.Event) answer {
	began := time.Now()
	ctx, cancel := context.WithTimeout(d.ctx, timeout)
	defer cancel()
	s, release := d.gateway()
	defer release()
	event := read(ctx, s)
	return answer{Event: d.withStalls(event, began), began: began}
}

// now is the time of an event. An event with an answer has the time of its arrival.
func now() incident.At { return incident.At(time.Now()) }

// read takes a snapshot for an incident, or captures its diagnostics. If asked to, it also checks whether the cluster is a lab.
func (d *driver) read(e incident.Read) {
	d.query(e.Query.Limit()+readMargin, func(ctx context.Context, s Site) incident.Event {
		done := incident.ReadDone{Incident: e.Incident, QueryID: e.QueryID}
		var labCheck sync.WaitGroup
		if e.Identify {
			// If the node is slower, its earlier answer counts. Waiting longer would let the readings of the final check get old.
			labCtx, cancel := context.WithTimeout(ctx, e.Query.Timeout)
			defer cancel()
			labCheck.Go(func() { done.Lab = isLab(labCtx, s, e.Query.VM.Cluster) })
		}
		if e.Purpose == incident.Capture {
			done.Bundle = new(s.CaptureDiagnostics(ctx, e.Query))
		} else {
			done.Snapshot = new(s.Read(ctx, e.Query))
		}
		labCheck.Wait()
		done.At = now()
		return done
	})
}

// checkEarly reads an instance or a guest before there is an alert.
func (d *driver) checkEarly(e incident.CheckEarly) {
	select {
	case <-d.ctx.Done():
		return
	case <-time.After(time.Until(e.NotBefore)):
	}
	d.yield()
	d.query(e.Query.Limit()+readMargin, func(ctx context.Context, s Site) incident.Event {
		snap := s.Read(ctx, e.Query)
		return incident.CheckedEarly{At: now(), VM: e.Query.VM, Instance: e.Instance, Snapshot: snap}
	})
}

// checkReadiness reads the evidence for a readiness check, all instances at the same time.
func (d *driver) checkReadiness(e incident.CheckReadiness) {
	limit := gateway.ReadinessTimeout + readMargin
	queries := e.Queries()
	for _, query := range queries {
		limit = max(limit, query.Limit()+readMargin)
	}
	d.queryUnstarved(gateway.MachineCheckLimit+limit, func(ctx context.Context, s Site) incident.Event {
		due := d.state.Load().MachinesDue(e.VM, time.Now())
		machines := d.machines.Run(ctx, s.Read, due)
		snaps := make([]evidence.Snapshot, len(queries))
		var all sync.WaitGroup
		for n, query := range queries {
			all.Go(func() { snaps[n] = s.Read(ctx, query) })
		}
		all.Wait()
		return incident.ReadinessChecked{At: now(), VM: e.VM, Snapshots: snaps, Machines: machines}
	})
}

func isLab(ctx context.Context, s Site, name string) evidence.Reading[bool] {
	lab, err := s.IsLab(ctx, name)
	if err != nil {
		return evidence.Reading[bool]{Failure: dial.Other, Detail: err.Error(), At: time.Now()}
	}
	return evidence.Reading[bool]{Value: lab, At: time.Now()}
}

// sample reads the nodes' views of a cluster, and checks at the same time whether it is a lab.
func (d *driver) sample(name string, part incident.SamplePart) {
	d.query(gateway.SampleTimeout, func(ctx context.Context, s Site) incident.Event {
		if part == incident.OnlyLists {
			vms := s.ListVMs(ctx, name)
			return incident.Sampled{At: now(), Cluster: name, Part: part, VMs: vms}
		}
		var lab evidence.Reading[bool]
		var labCheck sync.WaitGroup
		began := time.Now()
		labCtx, cancelLabCheck := context.WithCancel(ctx)
		defer cancelLabCheck()
		labCheck.Go(func() { lab = isLab(labCtx, s, name) })
		views := s.Sample(ctx, name)
		var vms evidence.HostLists
		if part != incident.WithoutLists {
			vms = s.ListVMs(ctx, name)
		}
		labTimer := time.AfterFunc(labTimeout-time.Since(began), cancelLabCheck) // a dead node must not delay the sample
		defer labTimer.Stop()
		labCheck.Wait()
		return incident.Sampled{At: now(), Cluster: name, Part: part, Views: views, VMs: vms, Lab: lab}
	})
}

func (d *driver) pollCluster(name string) {
	d.queryUnstarved(pollTimeout, func(ctx context.Context, s Site) incident.Event {
		stats := s.PollCluster(ctx, name)
		return incident.ClusterPolled{At: now(), Cluster: name, Stats: stats}
	})
}

func (d *driver) verifyIdentity(vm evidence.VM) {
	d.queryUnstarved(verifyTimeout, func(ctx context.Context, s Site) incident.Event {
		identity := s.VerifyIdentity(ctx, vm)
		identity.VM = vm
		return incident.IdentityVerified{At: now(), Identity: identity}
	})
}

func (d *driver) pollVM(query evidence.Query) {
	d.yield()
	d.query(query.Limit(), func(ctx context.Context, s Site) incident.Event {
		stats := s.PollVM(ctx, query)
		stats.VM = query.VM
		return incident.VMPolled{At: now(), VMStats: stats}
	})
}

// inspect reads a VM after a maintenance.
func (d *driver) inspect(query evidence.Query) {
	d.queryUnstarved(verifyTimeout, func(ctx context.Context, s Site) incident.Event {
		e := incident.Inspected{VM: query.VM, Began: time.Now()}
		e.Identity = s.VerifyIdentity(ctx, query.VM)
		ctx, cancel := context.WithTimeout(ctx, query.Limit())
		defer cancel()
		e.Logins = s.PollVM(ctx, query).Logins
		e.At = now()
		return e
	})
}
