package simulate

import (
	"slices"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// modeOf is the mode of an action against a fault of a VM (G22). The judge reads the policy's fields, and calls none of its methods.
func (j *judge) modeOf(vm string, f evidence.Fault, rung remedy.Rung) config.Mode {
	p := j.policy(vm)
	mode := p.Mode
	moves := []remedy.Rung{remedy.LiveMigrate, remedy.MoveSave, remedy.MoveShutdown, remedy.MoveTurnOff, remedy.WhitePaper}
	if slices.Contains(moves, rung) {
		mode = lower(mode, config.Propose) // unless rungs has act
	}
	if own, listed := p.Rungs[string(rung)]; listed {
		mode = own
	}
	if limit, limited := p.AtMost[string(f)]; limited {
		mode = lower(mode, limit)
	}
	return mode
}

// lower is the mode that allows less.
func lower(a, b config.Mode) config.Mode {
	switch {
	case a == config.Observe, b == config.Observe:
		return config.Observe
	case a == config.Propose, b == config.Propose:
		return config.Propose
	}
	return config.Act
}

// limitedSeeds and limitedServiceSeeds are the schedules whose policies have at_most.
var (
	limitedSeeds        = seeds{every: 41, rest: 13}
	limitedServiceSeeds = seeds{every: 97, rest: 40}
)

// heldByAtMost is what a schedule reaches if at_most alone keeps an action from beginning by itself.
const heldByAtMost = "at_most holds an action back"

// limited lets a SQL Server hang and then crash, so that its incident changes to a fault class with another mode.
func (g *generator) limited(seed uint64) {
	if !limitedSeeds.have(seed) || g.IntN(2) == 0 {
		return
	}
	g.mostlyAlone()
	vm := g.vm()
	instance := g.instance(vm)
	g.add(Op{Kind: opFault, What: model.ServiceCrash, VM: vm, Instance: instance, On: one(g, onOffered, onApproved, onPlanned)})
	if g.IntN(2) == 0 {
		g.add(Op{Kind: opApprove, VM: vm, What: approveOnce, On: onOffered})
	}
	g.breakSomething(vm, model.SQLHang)
}
