package ctl

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
)

func (l *commandLine) addReject(ctx context.Context) {
	var id, plan, reason string
	c := l.app.Command("reject", "Reject a proposed plan. Hypervigil proposes nothing else for the incident until the case changes.")
	l.asOperator(c, func(a *api) error { return a.reject(ctx, l.stdout, id, plan, reason) })
	examples(c, `reject INCIDENT --reason "the import must finish first"`)
	c.Arg("id", incidentHelp).HintAction(l.receiver.incidentHints(ctx)).Required().StringVar(&id)
	c.Flag("reason", "Reason, for other operators.").Required().StringVar(&reason)
	c.Flag("plan", "Hash of the plan, or its first 8 or more digits, as shown by explain. Default: the present plan.").StringVar(&plan)
}

func (l *commandLine) addTakeover(ctx context.Context) {
	var id, reason string
	c := l.app.Command("takeover", "Take over an incident. Hypervigil sends no further command in it, and watches until the fault is over.")
	l.asOperator(c, func(a *api) error {
		i, err := a.incidentNamed(ctx, id, func(i incidentView) bool { return !i.Closed() && i.TakenOver == nil })
		if err != nil {
			return err
		}
		return a.postDecision(ctx, l.stdout, i, "takeover", map[string]string{"reason": reason})
	})
	examples(c, `takeover INCIDENT --reason "restoring master"`)
	c.Arg("id", incidentHelp).HintAction(l.receiver.incidentHints(ctx)).Required().StringVar(&id)
	c.Flag("reason", "Reason, for other operators.").Required().StringVar(&reason)
}

func (l *commandLine) addHandback(ctx context.Context) {
	var id string
	c := l.app.Command("handback", "End a takeover. Hypervigil checks the fault again, and then acts or proposes a plan.")
	l.asOperator(c, func(a *api) error {
		i, err := a.incidentNamed(ctx, id, func(i incidentView) bool { return !i.Closed() && i.TakenOver != nil })
		if err != nil {
			return err
		}
		return a.postDecision(ctx, l.stdout, i, "handback", nil)
	})
	examples(c, "handback INCIDENT")
	c.Arg("id", incidentHelp).HintAction(l.receiver.incidentHints(ctx)).Required().StringVar(&id)
}

// reject rejects a plan, by default the present one.
func (a *api) reject(ctx context.Context, w io.Writer, id, plan, reason string) error {
	i, err := a.incidentNamed(ctx, id, func(i incidentView) bool { return i.Offer != nil })
	if err != nil {
		return err
	}
	if i.Offer == nil {
		return fmt.Errorf("incident %s has no plan to reject: %s", i.short(), i.Summary)
	}
	abbreviatesOffer := len(plan) >= minPlanDigits && strings.HasPrefix(i.Offer.Plan, strings.ToLower(plan))
	if plan == "" || abbreviatesOffer {
		plan = i.Offer.Plan
	}
	return a.postDecision(ctx, w, i, "reject", map[string]string{"plan": plan, "reason": reason})
}

// postDecision sends an operator's decision about an incident (reject, takeover or handback), and writes the incident's new summary.
func (a *api) postDecision(ctx context.Context, w io.Writer, i incidentView, decision string, body map[string]string) error {
	raw, err := a.request(ctx, http.MethodPost, body, "incidents", i.ID, decision)
	if err != nil {
		return err
	}
	var answer struct {
		Summary string `json:"summary"`
	}
	if err := json.Unmarshal(raw, &answer); err != nil {
		return fmt.Errorf("read Hypervigil's response: %w", err)
	}
	return say(w, "%s", answer.Summary)
}
