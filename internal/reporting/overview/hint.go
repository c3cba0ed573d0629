package overview

import (
	"slices"
	"strings"

	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// withoutApproval rewords the hints that count on an approval. Each safety check words its hint without knowing the results of the others,
// and the ledger keeps only that text. TestNoHintAsksForAnImpossibleApproval finds a wording that is missing here.
var withoutApproval = strings.NewReplacer(
	"approve the action, or run", "run",
	"approve the action or run", "run",
	"approve the plan, or run", "run",
	", or approve the action if SQL Server may pause", "",
	", or approve the action", "",
	" or approve the action", "",
	", or approve the interruption", "",
	"approve the action", "recover it yourself",
	"approve only if", "recover it yourself only if",
)

// Hint is what changes the result of one of an incident's safety checks; empty if that only takes time.
func Hint(i *incident.Incident, v guard.Verdict) guard.Hint {
	h := v.Todo()
	observes := slices.ContainsFunc(i.Verdicts, func(v guard.Verdict) bool { return v.Outcome == guard.Refuse && v.Means(guard.OnlyMode) })
	if observes || guard.Any(i.Verdicts, guard.NotApprovable) {
		h = HintWithoutApproval(v)
	}
	if observes {
		h.Text = strings.TrimSuffix(h.Text, "; Hypervigil then continues")
	}
	h.Text = Upper(h.Text)
	return h
}

// HintWithoutApproval is what changes the result of a safety check if there is nothing to approve.
func HintWithoutApproval(v guard.Verdict) guard.Hint {
	h := v.Todo()
	h.Text = Upper(withoutApproval.Replace(h.Text))
	return h
}
