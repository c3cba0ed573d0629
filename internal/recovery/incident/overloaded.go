package incident

import (
	"slices"

	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/platform/stall"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
)

// Behind says that the receiver is stuck or overloaded; empty if it is neither.
func (s *State) Behind() string {
	if !s.StuckSince.IsZero() {
		return "Hypervigil is stuck: the part that decides about recovery does not respond"
	}
	if s.Overloaded == 0 {
		return ""
	}
	return "Hypervigil is overloaded: it could not run for " + display.Duration(s.Overloaded) +
		" of the last " + display.Duration(stall.Window)
}

// ReadinessOf is the readiness of a VM as operators see it. While the receiver is stuck or overloaded, no action is ready.
func (s *State) ReadinessOf(vm VM) Readiness {
	readiness := vm.Readiness
	if s.Behind() == "" {
		return readiness
	}
	overloaded := guard.Verdict{Guard: "load", Name: "load of Hypervigil", Outcome: guard.Hold, Reason: "overloaded", Detail: s.Behind()}
	readiness.Rungs = slices.Clone(readiness.Rungs)
	for n := range readiness.Rungs {
		rung := &readiness.Rungs[n]
		rung.Verdicts = append(slices.Clip(rung.Verdicts), overloaded)
		if rung.Ready || rung.Decisive.Outcome == guard.Propose {
			rung.Ready = false
			rung.Decisive = overloaded
		}
	}
	return readiness
}
