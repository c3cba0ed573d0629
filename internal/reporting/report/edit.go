package report

import (
	"cmp"
	"maps"
	"slices"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// use is one action against one fault of one VM.
type use struct {
	cluster *config.Cluster
	vm      *config.VirtualMachine
	fault   evidence.Fault
	rung    string
}

func usesOf(cfg *config.Config) (list []use) {
	for _, cluster := range cfg.Clusters {
		for _, vm := range cluster.VirtualMachines {
			policy := cfg.Policy(vm)
			for _, fault := range config.FaultClasses() {
				for _, rung := range policy.Ladder(fault) {
					list = append(list, use{cluster, vm, evidence.Fault(fault), rung})
				}
			}
		}
	}
	return list
}

// modeUnder is how far the safety checks let it go with a policy and a mode of its cluster.
func (u use) modeUnder(policy *config.Policy, ofCluster config.Mode) config.Mode {
	var in guard.Input
	in.Policy = policy
	in.MaxMode = ofCluster
	in.RunsOn = u.vm.RunsOn
	in.Rung = remedy.Rung(u.rung)
	in.Subject.Fault = u.fault
	return in.ExpectedMode()
}

// needsConsent reports whether G35 asks for an approval unless rungs lists the action as act.
func (u use) needsConsent() bool {
	plain := &config.Policy{Mode: config.Act}
	return len(u.vm.SQLServers) > 0 && below(u.modeUnder(plain, config.Act), plain.ModeOf(u.rung))
}

// advised is the mode that the advice gives it. Only an operator may waive the approval of G35.
func (u use) advised(a *Advice) config.Mode {
	if u.needsConsent() {
		return a.Verdict.mode().AtMost(config.Propose)
	}
	return a.Verdict.mode()
}

func below(mode, other config.Mode) bool { return mode.AtMost(other) != other }

// modes are the settings that the advice can change.
type modes struct {
	clusters map[string]config.Mode // only the raised ones
	policies map[string]*config.Policy
}

func (m modes) clone() modes {
	c := modes{clusters: maps.Collect(maps.All(m.clusters)), policies: map[string]*config.Policy{}} // unlike Clone, never nil
	for name, p := range m.policies {
		copied := *p
		copied.Rungs = maps.Collect(maps.All(p.Rungs))
		copied.AtMost = maps.Collect(maps.All(p.AtMost))
		c.policies[name] = &copied
	}
	return c
}

func (m modes) ofCluster(c *config.Cluster) config.Mode { return cmp.Or(m.clusters[c.Name], c.Mode) }

func (m modes) of(u use) config.Mode {
	return u.modeUnder(m.policies[u.vm.Policy], m.ofCluster(u.cluster))
}

func (m modes) raise(u use, want config.Mode) {
	p := m.policies[u.vm.Policy]
	if below(p.ModeOf(u.rung), want) {
		p.Rungs[u.rung] = want
	}
	if below(p.ModeFor(string(u.fault), u.rung), want) {
		p.AtMost[string(u.fault)] = want
	}
	if below(m.ofCluster(u.cluster), want) {
		m.clusters[u.cluster.Name] = want
	}
}

// edit is the change of hypervigil.yml that follows the advice.
//
// The mode of an action holds for every fault, and that of a cluster for every policy. So the edit raises these as far as the advice
// needs, and then uses at_most to take back what the advice does not cover. But at_most holds for every action and every cluster.
// If it would take away what a VM has today, the raise is dropped.
type edit struct {
	cfg            *config.Config
	uses           []use
	today, changed modes
	advice         map[policyFault]*Advice
	// tried has each raise, with the uses that it would have lowered. Without any, it was made.
	tried map[raise][]use
}

type policyFault struct {
	policy string
	fault  evidence.Fault
}

func (u use) policyFault() policyFault { return policyFault{u.vm.Policy, u.fault} }

// raise is the same for all cases that need the same lines.
type raise struct {
	policyFault
	cluster, rung string
	to            config.Mode
}

func (u use) raiseFor(a *Advice) raise {
	return raise{u.policyFault(), u.cluster.Name, u.rung, u.advised(a)}
}

func editFor(cfg *config.Config, advice []Advice) *edit {
	today := modes{policies: cfg.Receiver.Policies}
	e := &edit{cfg: cfg, uses: usesOf(cfg), today: today, changed: today.clone(), advice: map[policyFault]*Advice{}, tried: map[raise][]use{}}
	var cases []use
	for n := range advice {
		for _, action := range advice[n].actions {
			if !action.excluded {
				e.advice[action.policyFault()] = &advice[n]
				cases = append(cases, action.use)
			}
		}
	}
	e.limit(e.changed)
	for _, u := range cases {
		e.tryRaise(u)
	}
	return e
}

// tryRaise lets an action go as far as the advice says, unless another would lose by that.
func (e *edit) tryRaise(u use) {
	r := u.raiseFor(e.advice[u.policyFault()])
	if _, done := e.tried[r]; done {
		return
	}
	trial := e.changed.clone()
	trial.raise(u, r.to)
	newlyActs := below(e.changed.of(u), config.Act) && trial.of(u) == config.Act
	if newlyActs && trial.policies[u.vm.Policy].Waives(u.rung) {
		e.keepApprovals(trial, u.vm.Policy)
	}
	e.limit(trial)
	lowered := e.usesWhere(func(other use) bool { return below(trial.of(other), e.least(other)) })
	e.tried[r] = lowered
	if len(lowered) == 0 {
		e.changed = trial
	}
}

// keepApprovals gives a policy of mode act the mode propose, so that it waives nothing. Each allowed action gets its own entry.
func (e *edit) keepApprovals(m modes, policy string) {
	p := m.policies[policy]
	for _, u := range e.usesWhere(func(u use) bool { return u.vm.Policy == policy }) {
		if p.ModeOf(u.rung) == config.Act {
			p.Rungs[u.rung] = config.Act
		}
	}
	p.Mode = config.Propose
}

func (e *edit) usesWhere(holds func(use) bool) []use {
	return slices.DeleteFunc(slices.Clone(e.uses), func(u use) bool { return !holds(u) })
}

// limit lowers the mode of each fault against which a VM would get too much.
func (e *edit) limit(m modes) {
	for _, u := range e.uses {
		most := e.most(u)
		if below(most, m.of(u)) {
			m.policies[u.vm.Policy].AtMost[string(u.fault)] = most
		}
	}
}

// least is the mode that must remain. Only a case against the action makes it less than today's.
func (e *edit) least(u use) config.Mode {
	a := e.advice[u.policyFault()]
	if a != nil && a.against() > 0 {
		return e.today.of(u).AtMost(a.Verdict.mode())
	}
	return e.today.of(u)
}

// most is the highest mode that the advice covers.
func (e *edit) most(u use) config.Mode {
	a := e.advice[u.policyFault()]
	if a != nil && below(e.least(u), u.advised(a)) {
		return u.advised(a)
	}
	return e.least(u)
}

func (e *edit) raises(u use) bool { return below(e.today.of(u), e.changed.of(u)) }

func (e *edit) lowers(u use) bool { return below(e.changed.of(u), e.today.of(u)) }
