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

// ask makes readings.
func (d *driver) ask(timeout time.Duration, read func(context.Context, Site) incident.Event) answer {
	began := time.Now()
	ctx, cancel := context.WithTimeout(d.ctx, timeout)
	defer cancel()
	s, release := d.gateway()
	defer release()
	return answer{d.withStalls(read(ctx, s), began), began}
}

// now is the time of an event. An event with an answer has the time of its arrival.
func now() incident.At { return incident.At(time.Now()) }

func (d *driver) read(e incident.Read) {
	d.query(e.Query.Limit()+labMargin, func(ctx context.Context, s Site) incident.Event {
		l := incident.ReadDone{Incident: e.Incident, QueryID: e.QueryID}
		var both sync.WaitGroup
		if e.Identify {
			// A node that is slower counts by its earlier answer, or the readings of the final check would get old.
			soon, cancel := context.WithTimeout(ctx, e.Query.Timeout)
			defer cancel()
			both.Go(func() { l.Lab = isLab(soon, s, e.Query.VM.Cluster) })
		}
		if e.Purpose == incident.Capture {
			l.Bundle = new(s.CaptureDiagnostics(ctx, e.Query))
		} else {
			l.Snapshot = new(s.Read(ctx, e.Query))
		}
		both.Wait()
		l.At = now()
		return l
	})
}

// checkEarly reads an instance or a guest before there is an alert.
func (d *driver) checkEarly(e incident.CheckEarly) {
	select {
	case <-d.ctx.Done():
		return
	case <-time.After(time.Until(e.NotBefore)):
	}
	d.query(e.Query.Limit()+labMargin, func(ctx context.Context, s Site) incident.Event {
		snap := s.Read(ctx, e.Query)
		return incident.CheckedEarly{At: now(), VM: e.Query.VM, Instance: e.Instance, Snapshot: snap}
	})
}

// dryRun reads the evidence for a readiness check, all instances at the same time.
func (d *driver) dryRun(e incident.DryRun) {
	limit, queries := gateway.RehearsalTimeout+labMargin, e.Queries()
	for _, query := range queries {
		limit = max(limit, query.Limit()+labMargin)
	}
	d.queryUnstarved(gateway.TrialsLimit+limit, func(ctx context.Context, s Site) incident.Event {
		trials := d.trials.Run(ctx, s.Read, d.state.Load().Trials(e.VM, time.Now()))
		snaps := make([]evidence.Snapshot, len(queries))
		var all sync.WaitGroup
		for n, query := range queries {
			all.Go(func() { snaps[n] = s.Read(ctx, query) })
		}
		all.Wait()
		return incident.DryRunDone{At: now(), VM: e.VM, Snapshots: snaps, Trials: trials}
	})
}

func isLab(ctx context.Context, s Site, name string) evidence.Reading[bool] {
	is, err := s.IsLab(ctx, name)
	if err != nil {
		return evidence.Reading[bool]{Failure: dial.Other, Detail: err.Error(), At: time.Now()}
	}
	return evidence.Reading[bool]{Value: is, At: time.Now()}
}

func (d *driver) sample(name string) {
	d.query(gateway.SampleTimeout, func(ctx context.Context, s Site) incident.Event {
		var lab evidence.Reading[bool]
		var both sync.WaitGroup
		began := time.Now()
		querying, stop := context.WithCancel(ctx)
		defer stop()
		both.Go(func() { lab = isLab(querying, s, name) })
		views := s.Sample(ctx, name)
		limit := time.AfterFunc(labTimeout-time.Since(began), stop) // a dead node must not delay the sample
		defer limit.Stop()
		both.Wait()
		return incident.Sampled{At: now(), Cluster: name, Views: views, Lab: lab}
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

func (d *driver) pollVM(a evidence.Query) {
	d.query(a.Limit(), func(ctx context.Context, s Site) incident.Event {
		stats := s.PollVM(ctx, a)
		stats.VM = a.VM
		return incident.VMPolled{At: now(), VMStats: stats}
	})
}

// inspect reads a VM after a maintenance.
func (d *driver) inspect(a evidence.Query) {
	d.queryUnstarved(verifyTimeout, func(ctx context.Context, s Site) incident.Event {
		e := incident.Inspected{VM: a.VM, Began: time.Now()}
		e.Identity = s.VerifyIdentity(ctx, a.VM)
		ctx, cancel := context.WithTimeout(ctx, a.Limit())
		defer cancel()
		e.Logins = s.PollVM(ctx, a).Logins
		e.At = now()
		return e
	})
}
