package incident

import (
	"slices"

	"github.com/hypervigil/hypervigil/internal/recovery/guard"
)

// After one failed reading, a fault has to be confirmed again before a command. That says nothing new to an operator who was called because
// the action waits for a cool-down or a pause. This file keeps such a wait in front. It changes no decision.

// keepConfirmed remembers that the fault was confirmed, until a reading speaks against it.
func (i *Incident) keepConfirmed() {
	doubts := func(v guard.Verdict) bool { return v.Means(guard.Doubtful | guard.NoAlert) }
	denied := slices.ContainsFunc(i.Verdicts, func(v guard.Verdict) bool { return doubts(v) && !v.Unsure() })
	switch {
	case denied:
		i.Confirmed = false
	case !slices.ContainsFunc(i.Verdicts, doubts):
		i.Confirmed = true
	}
}

// Certain are the verdicts to report. If the fault was confirmed and a safety check certainly delays the action, it leaves out those that
// only follow from a failed reading.
func (i *Incident) Certain() []guard.Verdict {
	if !i.Confirmed || !slices.ContainsFunc(i.Verdicts, guard.Verdict.Unsure) {
		return i.Verdicts
	}
	certain := slices.DeleteFunc(slices.Clone(i.Verdicts), guard.Verdict.Unsure)
	if v, _ := guard.Decide(certain); v.Outcome != guard.Hold {
		return i.Verdicts
	}
	return certain
}
