package config

import (
	"fmt"
	"slices"
	"time"
)

// ModeOf returns the mode of a rung: that in Rungs, or else Mode. A rung with the property Named is only proposed unless Rungs lists it
// (guard G23).
func (p *Policy) ModeOf(rung string) Mode {
	if m, ok := p.Rungs[rung]; ok {
		return m
	}
	if r, ok := RungNamed(rung); ok && r.Named && p.Mode == Act {
		return Propose
	}
	return p.Mode
}

// ModeFor returns the mode of a rung against a fault class: ModeOf, limited by AtMost.
func (p *Policy) ModeFor(fault, rung string) Mode {
	limit, limited := p.AtMost[fault]
	if limited {
		return p.ModeOf(rung).AtMost(limit)
	}
	return p.ModeOf(rung)
}

// Ladder lists the rungs for a fault class in their order. The class internal has none unless InternalLevel is set.
func (p *Policy) Ladder(fault string) []string {
	if fault == "internal" && p.InternalLevel == 0 {
		return nil
	}
	return p.Ladders[fault]
}

// AllowedRungs returns the rungs that may be proposed or run on a VM, each with its highest mode against any fault. It ignores limits that
// are weaker than their defaults, because only a reading shows whether they apply.
func (c *Config) AllowedRungs(cl *Cluster, vm *VirtualMachine) map[string]Mode {
	if vm.Found || c.NeverTouch(cl.Name, vm) {
		return nil
	}
	allowed := map[string]Mode{}
	p := c.Policy(vm)
	for _, fault := range FaultClasses() {
		for _, rung := range p.Ladder(fault) {
			mode := p.ModeFor(fault, rung).AtMost(cl.Mode)
			applies := vm.CanHave(fault) && mode != Observe
			if applies && allowed[rung] != Act {
				allowed[rung] = mode
			}
		}
	}
	return allowed
}

// internalLevels are the allowed values of InternalLevel: 0, and the levels of FailureConditionLevel that react to component errors
// (learn.microsoft.com, "Failover policy for failover cluster instances"). Levels 1 and 2 are the fault classes service and hang.
func internalLevels() []int { return []int{0, 3, 4, 5} }

// minHealthCheckTimeout is the minimum of SQL Server's own HealthCheckTimeout
// (learn.microsoft.com, "Configure HealthCheckTimeout Property Settings").
const minHealthCheckTimeout = 15 * time.Second

// Acts reports whether the policy allows to run or propose any action.
func (p *Policy) Acts() bool {
	for _, m := range p.Rungs {
		if m != Observe {
			return true
		}
	}
	return p.Mode != Observe
}

// WeakerThanDefault lists the limits of the policy that allow more than the defaults, each as "limits.cool_down 1m0s is less than 30m0s".
// A policy with such limits acts only on a cluster that identifies itself as the lab, and observes everywhere else. max_undo and max_age
// are weaker if they are longer, health_check_timeout if it is below 15 s.
func (p *Policy) WeakerThanDefault() []string {
	var w weakerLimits
	defaults := DefaultLimits()
	w.addIfShorter("limits.cool_down", p.Limits.CoolDown, defaults.CoolDown)
	w.addIfShorter("limits.settle", p.Limits.Settle, defaults.Settle)
	w.addIfShorter("limits.hold", p.Limits.Hold, defaults.Hold)
	w.addIfMore("limits.service_restarts_per_hour", p.Limits.ServiceRestartsPerHour, defaults.ServiceRestartsPerHour)
	w.addIfMore("limits.vm_restarts_per_6h", p.Limits.VMRestartsPer6h, defaults.VMRestartsPer6h)
	w.addIfMore("limits.moves_per_6h", p.Limits.MovesPer6h, defaults.MovesPer6h)
	w.addIfMore("limits.actions_per_24h", p.Limits.ActionsPer24h, defaults.ActionsPer24h)
	w.addIfLonger("limits.max_undo", p.Limits.MaxUndo, defaults.MaxUndo)
	w.addIfLonger("limits.max_age", p.Limits.MaxAge, defaults.MaxAge)
	w.addIfShorter("health_check_timeout", p.HealthCheckTimeout, minHealthCheckTimeout)
	return w
}

// WeakerThanDefault lists the limits of the receiver that are weaker than the defaults. They apply to every policy.
func (r *Receiver) WeakerThanDefault() []string {
	var w weakerLimits
	w.addIfShorter("hold_off", r.HoldOff, DefaultHoldOff)
	return w
}

// Weaker lists all limits that are weaker than the defaults and apply to a policy: its own and those of the receiver.
func (c *Config) Weaker(p *Policy) []string {
	return slices.Concat(p.WeakerThanDefault(), c.Receiver.WeakerThanDefault())
}

// weakerLimits collects a sentence for each limit that allows more than its default.
type weakerLimits []string

func (w *weakerLimits) addIfShorter(name string, got, want time.Duration) {
	if got < want {
		*w = append(*w, fmt.Sprintf("%s %s is less than %s", name, got, want))
	}
}

func (w *weakerLimits) addIfLonger(name string, got, want time.Duration) {
	if got > want {
		*w = append(*w, fmt.Sprintf("%s %s is more than %s", name, got, want))
	}
}

func (w *weakerLimits) addIfMore(name string, got, want int) {
	if got > want {
		*w = append(*w, fmt.Sprintf("%s %d is more than %d", name, got, want))
	}
}

func (v *validator) policies() {
	for name, policy := range byName(v.config.Receiver.Policies) {
		path := "receiver.policies." + name
		v.name(path, name)
		enum(v, path+".mode", policy.Mode, Modes())
		for rung, mode := range byName(policy.Rungs) {
			at := path + ".rungs." + rung
			if !slices.Contains(Rungs(), rung) {
				v.check(at, "%s is not a rung; use %s", quote(rung), oneOf(Rungs()))
				continue
			}
			enum(v, at, mode, Modes())
		}
		for fault, mode := range byName(policy.AtMost) {
			at := path + ".at_most." + fault
			if !slices.Contains(FaultClasses(), fault) {
				v.check(at, "%s is not a fault class; use %s", quote(fault), oneOf(FaultClasses()))
				continue
			}
			enum(v, at, mode, Modes())
		}
		for fault, ladder := range byName(policy.Ladders) {
			v.ladder(path+".ladders."+fault, fault, ladder)
		}
		v.notNegative(path+".clean_stop.heal_after", policy.CleanStop.HealAfter)
		v.positive(path+".health_check_timeout", policy.HealthCheckTimeout)
		if !slices.Contains(internalLevels(), policy.InternalLevel) {
			v.check(path+".internal_level", "%d is not allowed; use 3 (system), 4 (also resource), 5 (also query_processing), or 0 for none",
				policy.InternalLevel)
		}
		limits := policy.Limits
		v.notNegative(path+".limits.cool_down", limits.CoolDown)
		v.notNegative(path+".limits.settle", limits.Settle)
		v.notNegative(path+".limits.hold", limits.Hold)
		v.actionLimit(path+".limits.service_restarts_per_hour", limits.ServiceRestartsPerHour)
		v.actionLimit(path+".limits.vm_restarts_per_6h", limits.VMRestartsPer6h)
		v.actionLimit(path+".limits.moves_per_6h", limits.MovesPer6h)
		v.actionLimit(path+".limits.actions_per_24h", limits.ActionsPer24h)
		v.notNegative(path+".limits.max_undo", limits.MaxUndo)
		v.positive(path+".limits.max_age", limits.MaxAge)
	}
}

func (v *validator) ladder(path, fault string, ladder []string) {
	if !slices.Contains(FaultClasses(), fault) {
		v.check(path, "%s is not a fault class; use %s", quote(fault), oneOf(FaultClasses()))
		return
	}
	allowed := rungsFor(fault)
	for i, rung := range ladder {
		at := fmt.Sprintf("%s[%d]", path, i)
		switch {
		case !slices.Contains(Rungs(), rung):
			v.check(at, "%s is not a rung; use %s", quote(rung), oneOf(Rungs()))
		case len(allowed) == 0:
			v.check(at, "%s is not allowed; faults of the class %s are only reported, so its ladder must be empty", quote(rung), fault)
		case !slices.Contains(allowed, rung):
			r, _ := RungNamed(rung)
			v.check(at, "%s is not allowed for the fault class %s: %s; use %s", quote(rung), fault, r.whyNotFor(fault), oneOf(allowed))
		case i == 0 && mustNotBeFirst(rung, fault):
			v.check(at, "%s must not be the first rung for the fault class %s; "+
				"moving the VM is justified only after a rung inside the VM has failed", quote(rung), fault)
		case slices.Contains(ladder[:i], rung):
			v.check(at, "%s is listed twice", quote(rung))
		}
	}
}
