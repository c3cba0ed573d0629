package report

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
)

// edit is the change of hypervigil.yml that follows the advice.
//
// The mode of an action holds for every fault, and that of a cluster for every policy. So the edit first raises these as far as the advice
// needs, and then uses at_most to take back what the advice does not cover.
type edit struct {
	cfg      *config.Config
	clusters map[string]config.Mode    // the raised modes
	policies map[string]*config.Policy // copies of all policies, with the changes
	advised  map[policyFault]*Advice
	excluded map[string]bool // the VMs with a case that no line changes
}

type policyFault struct{ policy, fault string }

// configLines returns the YAML that changes the policies under which the evidence was gathered.
func configLines(cfg *config.Config, advice []Advice) string {
	e := edit{
		cfg: cfg, clusters: map[string]config.Mode{}, policies: map[string]*config.Policy{}, advised: map[policyFault]*Advice{},
		excluded: map[string]bool{},
	}
	for name, p := range cfg.Receiver.Policies {
		changed := *p
		changed.Rungs = maps.Collect(maps.All(p.Rungs)) // unlike Clone, never nil
		changed.AtMost = maps.Collect(maps.All(p.AtMost))
		e.policies[name] = &changed
	}
	for n := range advice {
		for _, action := range advice[n].actions {
			e.raise(&advice[n], action)
		}
	}
	for _, cluster := range cfg.Clusters {
		for _, vm := range cluster.VirtualMachines {
			e.limit(cluster, vm)
		}
	}
	return e.clusterLines() + e.policyLines() + e.comments()
}

func below(mode, other config.Mode) bool { return mode.AtMost(other) != other }

// raise lets an action go as far as the advice says.
func (e *edit) raise(a *Advice, action plannedAction) {
	if action.excluded {
		e.excluded[action.vm.Name] = true
		return
	}
	want := a.Verdict.mode()
	fault := string(a.Fault)
	p := e.policies[action.vm.Policy]
	e.advised[policyFault{action.vm.Policy, fault}] = a
	if below(p.ModeOf(action.rung), want) {
		p.Rungs[action.rung] = want
	}
	if below(p.ModeFor(fault, action.rung), want) {
		p.AtMost[fault] = want
	}
	if below(e.modeOf(action.cluster), want) {
		e.clusters[action.cluster.Name] = want
	}
}

func (e *edit) modeOf(c *config.Cluster) config.Mode { return cmp.Or(e.clusters[c.Name], c.Mode) }

// limit lowers the mode of each fault against which a VM would get more than the advice says. Without advice, that is what it has today.
func (e *edit) limit(cluster *config.Cluster, vm *config.VirtualMachine) {
	today := e.cfg.Policy(vm)
	changed := e.policies[vm.Policy]
	for _, fault := range config.FaultClasses() {
		a := e.advised[policyFault{vm.Policy, fault}]
		for _, rung := range today.Ladder(fault) {
			allowed := today.ModeFor(fault, rung).AtMost(cluster.Mode)
			if a != nil && (a.against() > 0 || below(allowed, a.Verdict.mode())) {
				allowed = a.Verdict.mode()
			}
			if below(allowed, changed.ModeFor(fault, rung).AtMost(e.modeOf(cluster))) {
				changed.AtMost[fault] = allowed
			}
		}
	}
}

func (e *edit) clusterLines() string {
	lines := ""
	for _, name := range slices.Sorted(maps.Keys(e.clusters)) {
		lines += fmt.Sprintf("  - name: %q\n    mode: %s # the upper limit for all policies\n", name, e.clusters[name])
	}
	return section("clusters:\n", lines)
}

func (e *edit) policyLines() string {
	lines := ""
	for _, name := range slices.Sorted(maps.Keys(e.policies)) {
		today := e.cfg.Receiver.Policies[name]
		heading := fmt.Sprintf("    %q:\n      mode: %s # as before\n", name, today.Mode)
		lines += section(heading, rungLines(today, e.policies[name])+atMostLines(today, e.policies[name]))
	}
	return section("receiver:\n  policies:\n", lines)
}

func rungLines(today, changed *config.Policy) string {
	lines := ""
	for _, rung := range config.Rungs() {
		if changed.Rungs[rung] != today.Rungs[rung] {
			lines += fmt.Sprintf("        %s: %s\n", rung, changed.Rungs[rung])
		}
	}
	return section("      rungs:\n", lines)
}

func atMostLines(today, changed *config.Policy) string {
	meaning := map[config.Mode]string{config.Observe: "only report", config.Propose: "ask first", config.Act: "allow"}
	lines := ""
	for _, class := range guard.Classes() {
		mode := changed.AtMost[string(class.Fault)]
		if mode != today.AtMost[string(class.Fault)] {
			lines += fmt.Sprintf("        %s: %s # %s: %s\n", class.Fault, mode, titleOf(&class), meaning[mode])
		}
	}
	return section("      at_most:\n", lines)
}

// section is empty if it has no lines.
func section(heading, lines string) string {
	if lines == "" {
		return ""
	}
	return heading + lines
}

// comments say what the lines cannot do.
func (e *edit) comments() (lines string) {
	asks := slices.ContainsFunc(slices.Collect(maps.Values(e.advised)), func(a *Advice) bool { return a.Verdict == AskFirst })
	if asks && len(e.cfg.ApproverNames()) == 0 {
		lines += "# Only receiver.approvers can approve a proposed action, and there are none yet.\n"
	}
	if len(e.excluded) > 0 {
		names := display.Line(strings.Join(slices.Sorted(maps.Keys(e.excluded)), ", "))
		lines += "# No line allows the action on " + names + ". List each in hypervigil.yml, with a policy that has the action in its ladder.\n"
		lines += "# The policy " + config.ObservedPolicy + " is never changed.\n"
	}
	return lines
}

// ConfigNote introduces Config.
func (r Report) ConfigNote() string {
	if strings.HasPrefix(r.Config, "#") { // the YAML has only comments
		return "The advice changes no line of hypervigil.yml, but note this:"
	}
	return "To follow the advice, set these values in the existing sections of hypervigil.yml, and keep all others. Then run: " +
		display.Program + " reload"
}
