package guard

import (
	"strings"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// Mode is how far the rung may go: the policy's mode, limited by the cluster's. A policy with limits weaker than their
// defaults acts only in the lab and observes anywhere else.
func (in *Input) Mode() config.Mode {
	if in.relaxed() || in.Found {
		return config.Observe
	}
	return in.PolicyMode().AtMost(in.MaxMode)
}

// PolicyMode is how far the policy alone lets the rung go against this fault.
func (in *Input) PolicyMode() config.Mode {
	if mutantIgnores("at_most") {
		return in.Policy.ModeOf(string(in.Rung))
	}
	return in.Policy.ModeFor(string(in.Subject.Fault), string(in.Rung))
}

// relaxed reports whether limits are weaker than their defaults outside the lab.
func (in *Input) relaxed() bool { return !in.Lab && len(in.RelaxedLimits) > 0 }

// describeRelaxed says why such limits stop a command.
func (in *Input) describeRelaxed() string {
	return "the policy allows no action outside the lab, because its limits are weaker than their defaults (" +
		strings.Join(in.RelaxedLimits, ", ") + ")"
}

func modeGuard() Guard {
	return Guard{
		ID: "G22", Name: "mode", Check: mode, OfFault: true, Late: true, Again: true, ByHand: modeByHand,
		Hint: "run the commands yourself", Means: map[string]Meaning{"mode_observe": OnlyMode, "mode_propose": OnlyMode},
	}
}

// modeByHand is G22 for an action by hand. Mode observe promises that Hypervigil sends nothing, not even on request. Every other
// mode allows it, because an operator decides.
func modeByHand(in *Input) Verdict {
	source := "the mode"
	if in.PolicyMode() != in.Mode() {
		source = "the mode of " + in.words().beforeEntry + in.Subject.Cluster
	}
	switch {
	case in.Found:
		return refuse("mode_observe", "%s (mode observe)", onlyFound).withHint(foundHelp)
	case in.relaxed():
		return refuse("weaker_limits", "%s", in.describeRelaxed()).withHint("raise the limits to at least their defaults")
	case in.Mode() == config.Observe:
		return refuse("mode_observe", "%s is observe, which allows no commands, not even by hand", source).
			withHint("set it to propose: then Hypervigil sends only what an operator starts or approves")
	}
	return pass("%s is %s, which allows actions by hand", source, in.Mode())
}

// mode is G22. To act, both policy and cluster must allow it, and this release must support the rung.
func mode(in *Input) Verdict {
	if in.Found {
		return refuse("mode_observe", "%s (mode observe)", onlyFound).withHint(foundHelp)
	}
	if in.relaxed() {
		return refuse("weaker_limits", "%s", in.describeRelaxed())
	}
	source := "the policy"
	m := in.Mode()
	switch {
	case in.PolicyMode() != m:
		source = "the configuration of " + in.Subject.Cluster
	case in.Policy.ModeOf(string(in.Rung)) != m:
		source = "at_most." + string(in.Subject.Fault) + " of the policy"
	}
	switch m {
	case config.Observe:
		return refuse("mode_observe", "%s does not allow %s (mode observe)", source, in.Rung)
	case config.Propose:
		return propose("mode_propose", "%s allows %s only after an approval (mode propose)", source, in.Rung).
			withHint("approve the plan, or run the commands yourself")
	case config.Act:
		if _, ok := remedy.SpecOf(in.Rung); !ok {
			return propose("rung_proposed", "Hypervigil cannot run %s itself", in.Rung)
		}
		return pass("%s is allowed (mode act)", in.Rung)
	}
	return refuse("mode_unknown", "unknown mode %q", m)
}

const (
	onlyFound = "discovery has found this SQL Server, and hypervigil.yml allows no action on it"
	foundHelp = "recover " + subjectInHint + " yourself. To allow actions, list it in hypervigil.yml"
)

// JudgedMode is the configured mode that G22 saw. known is false if the verdicts do not show it.
func JudgedMode(verdicts []Verdict) (mode config.Mode, known bool) {
	for _, v := range verdicts {
		switch {
		case v.Guard != modeID:
		case v.Outcome == Pass:
			return config.Act, true
		case v.Reason == "mode_propose":
			return config.Propose, true
		case v.Reason == "mode_observe":
			return config.Observe, true
		}
	}
	return "", false
}
