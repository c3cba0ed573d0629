package simulate

import (
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

const (
	// opMaintenance starts a maintenance of the VM, or with What "node" of its node (without a VM, of Node), or with "cluster" of everything.
	opMaintenance Kind = "maintenance"

	compared Invariant = "the end of a maintenance is compared with its start"
)

// The judge's own copies: how long a VM stays covered after it has left a node, and how long the comparison at the end may take.
const (
	leftNodeFor   = 5 * time.Minute
	comparedAfter = 4*time.Minute + time.Second
)

// maintainedSeeds are the schedules that get the story of maintained.
var maintainedSeeds = seeds{every: 23, rest: 7}

// maintained has a maintenance, with a fault before or during it, and sometimes with a restart of the receiver.
func (g *generator) maintained(seed uint64) {
	if !maintainedSeeds.have(seed) {
		return
	}
	vm := g.vm()
	if g.IntN(3) == 0 {
		g.maintainedDestination(vm)
		return
	}
	o := Op{Kind: opMaintenance, What: one(g, "", "node", "cluster"), VM: vm, For: g.span(time.Minute, 3*time.Minute)}
	if g.IntN(4) == 0 {
		o.On = one(g, onPlanned, onIssued, onOffered, onApproved)
	}
	g.add(o)
	if g.IntN(2) == 0 {
		g.at += g.span(time.Second, 5*time.Second)
		g.add(g.event(vm, opCrash, opCrash, opMigrate, opLedger, opClock))
	}
	g.at += g.span(time.Second, 20*time.Second)
	g.sick(vm)
	if g.IntN(2) == 0 { // otherwise an operator ends it early
		g.at += o.For
	}
}

// maintainedDestination has the maintenance of a node to which a VM may be moved, for a fault or by hand. It may begin after the plan.
func (g *generator) maintainedDestination(vm string) {
	node := g.node()
	g.add(Op{Kind: opMaintenance, What: "node", Node: node, For: g.span(2*time.Minute, 4*time.Minute), On: one(g, "", "", onPlanned)})
	if g.IntN(2) == 0 {
		g.add(Op{Kind: opFault, What: one(g, model.LANBoard, model.HostStarved), VM: vm, At: time.Second})
		g.at += 90 * time.Second
	} else {
		to := one(g, "", node)
		g.add(Op{Kind: opHand, What: config.RungLiveMigrate, VM: vm, Node: to, Component: one(g, "", "", confirms), At: time.Second})
		g.at += 20 * time.Second
	}
	g.add(Op{Kind: opAck})
}

// plannedWork is a maintenance that the receiver has accepted.
type plannedWork struct {
	incident.MaintenanceStarted
	since, until time.Time
}

func (r *run) startMaintenance(o Op) {
	scope := incident.MaintenanceScope{Cluster: r.spec.Cluster}
	switch o.What {
	case "":
		scope.VMs = []string{o.VM}
	case "node":
		scope.Node = o.Node
		if o.VM != "" {
			scope.Node = r.Model.VM(o.VM).Owner
		}
	}
	r.handle(incident.MaintenanceStarted{
		At: incident.At(r.now), ID: maintenanceID, Scope: scope, By: approver, Reason: "patching", For: o.For,
	})
}

// maintenanceID is that of the one maintenance of a schedule.
const maintenanceID = "M1"

// inspect makes the readings after a maintenance.
func (r *run) inspect(q evidence.Query) {
	began := r.now
	r.soon(r.between(20*time.Millisecond, 500*time.Millisecond)+r.delay(evidence.FromGuest), func() {
		r.handle(incident.Inspected{At: incident.At(r.now), VM: q.VM, Began: began, Identity: r.Identity(q.VM), Logins: r.Vitals(q).Logins})
	})
}

// followMaintenance notes the start and the end, and objects to a maintenance that lasts too long or is not compared.
func (j *judge) followMaintenance(s *step) {
	switch e := s.event.(type) {
	case incident.MaintenanceStarted:
		j.maintenance = &plannedWork{e, time.Time(e.At), time.Time(e.At).Add(e.For)}
		j.run.result.reached["maintenance"] = true
	case incident.MaintenanceEnded:
		if m := j.maintenance; m != nil && time.Time(e.At).Before(m.until) {
			m.until = time.Time(e.At)
		}
	case incident.Sampled:
		m := s.next.Maintenance(maintenanceID)
		uncompared := m != nil && m.Outcome == nil
		if uncompared && time.Time(e.At).Sub(later(m.End(), j.started)) > comparedAfter {
			j.run.breaks(compared, "it ended at %s", m.End().Sub(epoch))
		}
	}
}

// maintained reports whether the maintenance has covered a VM since a time.
func (j *judge) maintained(vm string, since time.Time) bool {
	m := j.maintenance
	switch {
	case m == nil || m.since.After(since) || !j.run.now.Before(m.until):
		return false
	case m.Scope.Node == "":
		return len(m.Scope.VMs) == 0 || slices.Contains(m.Scope.VMs, vm)
	}
	history := j.history(vm, noReading)
	for n, o := range history {
		if o.node != m.Scope.Node || o.since.After(since) {
			continue
		}
		if n == len(history)-1 {
			return true // it is still on that node
		}
		if left := history[n+1].since; left.After(m.since) && j.run.now.Sub(left) < leftNodeFor {
			return true
		}
	}
	return false
}

// nodeMaintained reports whether a node has been in a maintenance of its own since a time.
func (j *judge) nodeMaintained(node string, since time.Time) bool {
	m := j.maintenance
	if m == nil || node == "" || m.Scope.Node != node {
		return false
	}
	return !m.since.After(since) && j.run.now.Before(m.until)
}

// heldByMaintenance reports whether the receiver holds an incident for a maintenance, which may last longer for it if its clock was wrong.
func (j *judge) heldByMaintenance(id string, at time.Time) bool {
	if j.maintenance == nil {
		return false
	}
	i, _ := j.run.state.Incidents.Get(id)
	m := j.run.state.Maintenance(maintenanceID)
	if m == nil {
		return false
	}
	_, in := j.run.state.InMaintenance(incident.Maintained{Cluster: i.Cluster, VM: i.VM.Name}, later(at, m.Since))
	return in
}
