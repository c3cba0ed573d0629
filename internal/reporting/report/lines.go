package report

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
)

// configLines returns the YAML that changes the policies under which the evidence was gathered.
func configLines(cfg *config.Config, advice []Advice) string {
	e := editFor(cfg, advice)
	return e.clusterLines() + e.policyLines() + e.comments(advice)
}

var modeWords = map[config.Mode]string{config.Observe: "only report", config.Propose: "ask first", config.Act: "allow"}

func (e *edit) clusterLines() string {
	lines := ""
	for _, name := range slices.Sorted(maps.Keys(e.changed.clusters)) {
		lines += fmt.Sprintf("  - name: %q\n    mode: %s # the upper limit for all policies\n", name, e.changed.clusters[name])
	}
	return section("clusters:\n", lines)
}

func (e *edit) policyLines() string {
	lines := ""
	for _, name := range slices.Sorted(maps.Keys(e.changed.policies)) {
		today := e.today.policies[name]
		changed := e.changed.policies[name]
		covered := e.usesWhere(func(u use) bool { return u.vm.Policy == name })
		heading := fmt.Sprintf("    %q: # for %s\n", name, machinesOf(covered))
		mode := fmt.Sprintf("      mode: %s # %s\n", changed.Mode, aboutMode(today, changed))
		entries := rungLines(today, changed) + e.atMostLines(name)
		if entries != "" || changed.Mode != today.Mode {
			lines += heading + mode + entries
		}
	}
	return section("receiver:\n  policies:\n", lines)
}

func aboutMode(today, changed *config.Policy) string {
	const why = "with act, rungs would also accept a long rollback (G36)"
	raised := config.Policy{Mode: config.Act, Rungs: changed.Rungs}
	switch {
	case changed.Mode != today.Mode:
		return "instead of act; " + why
	case changed.Mode != config.Act && slices.ContainsFunc(config.Rungs(), raised.Waives):
		return "as today; " + why
	}
	return "as today"
}

func rungLines(today, changed *config.Policy) string {
	lines := ""
	for _, rung := range config.Rungs() {
		if changed.Rungs[rung] != today.Rungs[rung] {
			lines += fmt.Sprintf("        %s: %s # %s\n", rung, changed.Rungs[rung], modeWords[changed.Rungs[rung]])
		}
	}
	return section("      rungs: # for these actions, this replaces the mode above\n", lines)
}

func (e *edit) atMostLines(policy string) string {
	lines := ""
	for _, class := range guard.Classes() {
		mode := e.changed.policies[policy].AtMost[string(class.Fault)]
		if mode != e.today.policies[policy].AtMost[string(class.Fault)] {
			effect := e.effectOn(policyFault{policy, class.Fault})
			lines += fmt.Sprintf("        %s: %s # %s: %s (%s)\n", class.Fault, mode, titleOf(&class), modeWords[mode], effect)
		}
	}
	return section("      at_most: # upper limits for single faults\n", lines)
}

func (e *edit) effectOn(key policyFault) string {
	uses := e.usesWhere(func(u use) bool { return u.policyFault() == key })
	switch {
	case slices.ContainsFunc(uses, e.lowers):
		return "takes a permission back"
	case slices.ContainsFunc(uses, e.raises):
		return "more than today"
	}
	return "as today"
}

func machinesOf(uses []use) string {
	var names []string
	for _, u := range uses {
		names = append(names, u.vm.Name)
	}
	return shortList(names)
}

// shortList has each name once, in one line.
func shortList(names []string) string {
	const most = 10
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	text := display.Line(strings.Join(names[:min(len(names), most)], ", "))
	if len(names) > most {
		text += fmt.Sprintf(" and %d more", len(names)-most)
	}
	return text
}

// section is empty if it has no lines.
func section(heading, lines string) string {
	if lines == "" {
		return ""
	}
	return heading + lines
}

// comments say what the lines cannot do, and what else they do.
func (e *edit) comments(advice []Advice) (lines string) {
	var excluded []use
	for _, a := range advice {
		lines += e.shortfallComments(&a)
		for _, action := range a.actions {
			if action.excluded {
				excluded = append(excluded, action.use)
			}
		}
	}
	asks := slices.ContainsFunc(slices.Collect(maps.Values(e.advice)), func(a *Advice) bool { return a.Verdict == AskFirst })
	if asks && len(e.cfg.ApproverNames()) == 0 {
		lines += "# Only receiver.approvers can approve a proposed action, and there are none yet.\n"
	}
	if len(excluded) > 0 {
		names := machinesOf(excluded)
		lines += "# No line allows the action on " + names + ". List each in hypervigil.yml, with a policy that has the action in its ladder.\n"
		lines += "# The policy " + config.ObservedPolicy + " is never changed.\n"
	}
	return lines
}

// shortfallComments say where the lines allow less than the advice, and what to do about it.
func (e *edit) shortfallComments(a *Advice) (lines string) {
	var dropped, spared, asking []use
	for _, action := range a.actions {
		if action.excluded || !below(e.changed.of(action.use), a.Verdict.mode()) {
			continue
		}
		lowered := e.tried[action.raiseFor(a)]
		if len(lowered) == 0 {
			asking = append(asking, action.use)
			continue
		}
		dropped = append(dropped, action.use)
		spared = append(spared, lowered...)
	}
	if len(dropped) > 0 {
		lines += fmt.Sprintf("# %s: no line follows the advice for %s. It would allow too much, or take a permission from %s.\n",
			a.Title, machinesOf(dropped), machinesOf(spared))
		lines += "# " + wayOut(dropped[0], spared[0]) + " Then open this report again.\n"
	}
	if len(asking) > 0 {
		lines += fmt.Sprintf("# %s: Hypervigil still asks for %s. With \"runs_on: other\", stalled storage looks the same (G35).\n",
			a.Title, machinesOf(asking))
		lines += fmt.Sprintf("# To accept that risk, give them their own policy: {mode: propose, rungs: {%s: act}}, without at_most.%s.\n",
			asking[0].rung, a.Fault)
	}
	return lines
}

// wayOut says how to separate an action that was not raised from one that would have lost by it.
func wayOut(dropped, spared use) string {
	switch {
	case dropped.cluster != spared.cluster && dropped.cluster.Mode != spared.cluster.Mode:
		return "Give each cluster policies of its own."
	case dropped.fault != spared.fault:
		return fmt.Sprintf("Take %s out of ladders.%s, or allow it there too in rungs.", dropped.rung, spared.fault)
	}
	return "Give each of these machines a policy of its own, and set its rungs by hand."
}

// ConfigNote introduces Config.
func (r Report) ConfigNote() string {
	if strings.HasPrefix(r.Config, "#") { // the YAML has only comments
		return "The advice changes no line of hypervigil.yml, but note this:"
	}
	return "To follow the advice, set these values in the existing sections of hypervigil.yml, and keep all others. " +
		"Machines whose policy had no case stay as they are. Then run: " + display.Program + " reload"
}
