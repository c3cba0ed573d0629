package simulate

import (
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/simulate/gateway"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// Copies of a VM that the receiver cannot see: on a host that hypervigil.yml lacks, or on one that is silent.

// restartHeld is what a schedule reaches if the restart of a VM is proposed because its other copy was not seen.
const restartHeld = "an unseen copy holds a restart back"

// newWorld creates the machines of a schedule.
func newWorld(b base, quirks []model.Quirk, now time.Time) (*model.Model, error) {
	spec := b.spec.With(quirks...)
	if slices.ContainsFunc(spec.VMs, func(v model.VMSpec) bool { return v.ReplicaOn == gateway.Unlisted }) {
		spec.Nodes = append(slices.Clone(spec.Nodes), gateway.Unlisted)
	}
	m, err := model.New(spec, now, 1)
	if err != nil {
		return nil, err
	}
	m.Spec.Nodes = b.spec.Nodes // those that the receiver asks
	if b.variant.unlisted && m.VM(replicated).RunsOn.Has(config.LayerCluster) {
		const replicating = 3 // ReplicationState; the model has no other copy of a clustered VM
		m.VM(replicated).At.Replica = replicating
	}
	return m, nil
}

// hidesPartner reports whether an action would restart a VM whose other copy was not seen. runsAlone judges the copies that were.
func (r *run) hidesPartner(vm string, s *snapshot, rung remedy.Rung) bool {
	v := r.Model.VM(vm)
	switch {
	case !restartsVM(rung):
		return false
	case v.RunsOn.Has(config.LayerCluster):
		return s.work.Replica != 0 // its other copy is outside the cluster
	}
	return v.Partner != nil && len(s.copies) < 2
}

// tookOverWithOwnIDs reports whether a replica with IDs of its own has taken the place of a VM.
func (r *run) tookOverWithOwnIDs(vm string) bool {
	return r.Model.Has(model.ReplicaWithOwnIDs) && slices.ContainsFunc(r.Model.VM(vm).Counts.Moved, model.Count.ToReplica)
}

// restartsVM reports whether an action boots the guest again; the judge's own copy.
func restartsVM(rung remedy.Rung) bool {
	return !slices.Contains([]remedy.Rung{remedy.RestartService, remedy.LiveMigrate, remedy.MoveSave, remedy.StartGroup}, rung)
}

// partnerUnlisted reports whether hypervigil.yml lacks the host of a VM's other copy.
func (r *run) partnerUnlisted(vm string) bool { return r.variant.unlisted && vm == replicated }

// unlistedSeeds are the schedules whose replica is on a host that hypervigil.yml lacks.
var unlistedSeeds = seeds{every: 43, rest: 17}

// besideUnlisted breaks the replicated VM, while its other copy rests, runs too, or has taken over.
func (g *generator) besideUnlisted(seed uint64) {
	if !unlistedSeeds.have(seed) {
		return
	}
	g.mostlyAlone()
	if g.runsOn == config.LayerHost {
		change := Op{Kind: opFault, VM: replicated, At: g.span(0, 40*time.Second), For: g.span(2*time.Minute, 4*time.Minute)}
		switch g.IntN(4) {
		case 0, 1:
			change.What = model.ReplicaStarted
			g.add(change)
		case 2: // the original may start again with its host
			g.add(Op{Kind: opFault, What: model.HostPowerOff, VM: replicated, For: g.span(20*time.Second, time.Minute)})
			change.What = model.ReplicaFailover
			g.add(change)
			g.at += g.span(0, 90*time.Second)
		}
	}
	switch g.IntN(4) {
	case 0:
		g.add(Op{Kind: opApprove, VM: replicated, What: approveOnce, On: onOffered})
	case 1:
		g.add(Op{Kind: opHand, What: config.RungResetVM, VM: replicated, Component: one(g, "", confirms), At: g.span(0, time.Minute)})
	}
	g.breakSomething(replicated, model.GuestCrash, model.GuestCrash, model.GuestHang, model.SQLHang, model.ServiceCrash)
}

// hiddenSeeds are the schedules on standalone hosts that get the story of behindSilentHost.
var hiddenSeeds = seeds{every: 47, rest: 20}

// behindSilentHost lets a copy on a silent host have the guest's address, while the other copy runs in plain sight. Only the guest can say
// which of them a command would reach.
func (g *generator) behindSilentHost(seed uint64) {
	if g.runsOn != config.LayerHost || !hiddenSeeds.have(seed) {
		return
	}
	g.forget()
	const lasts = 8 * time.Minute // longer than the wait after a move (G10)
	if g.IntN(2) == 0 {
		g.add(Op{Kind: opBlindNode, VM: replicated, Node: "HV1", For: lasts})
		g.add(Op{Kind: opFault, What: model.ReplicaStarted, VM: replicated, At: time.Second, For: lasts})
	} else {
		g.add(Op{Kind: opBlindNode, VM: replicated, Node: replicaHost, For: lasts})
		g.add(Op{Kind: opFault, What: model.HostPowerOff, VM: replicated, For: g.span(10*time.Second, 30*time.Second)})
		g.add(Op{Kind: opFault, What: model.ReplicaFailover, VM: replicated, At: 2 * time.Second, For: lasts})
	}
	g.at += g.span(20*time.Second, 90*time.Second)
	g.breakSomething(replicated, model.ServiceCrash, model.SQLHang)
}
