package ctl

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// approvalHeader carries an approver's token (internal/ui/console).
const approvalHeader = "X-Hypervigil-Approval"

// minPlanDigits is how many digits of a plan's hash are enough.
const minPlanDigits = 8

// ack acknowledges an incident. After a failed action it also allows automatic recovery again, unless the operator leaves a note.
func (a *api) ack(ctx context.Context, w io.Writer, id, by, text string) error {
	i, err := a.incidentNamed(ctx, id, latched)
	if err != nil {
		return err
	}
	if i.Latches && text == "" {
		return a.allowAgain(ctx, w, i, by)
	}
	// With "note", the receiver only acknowledges, and leaves automatic recovery as it is.
	body := map[string]any{"by": by, "note": true}
	if text != "" { // an older receiver rejects this field
		body["text"] = text
	}
	if err := a.sendAck(ctx, i, body); err != nil {
		return err
	}
	if i.Latches {
		return say(w, "Incident %s is acknowledged. Automatic recovery of %s stays off; to switch it on again, run: %s allow %s",
			i.short(), overview.Scope(&i.Incident), program, display.Shell(i.short()))
	}
	return say(w, "Incident %s is acknowledged. Hypervigil continues; to stop it, run: %s takeover %s --reason TEXT",
		i.short(), program, display.Shell(i.short()))
}

// allow switches automatic recovery on again after a failed action.
func (a *api) allow(ctx context.Context, w io.Writer, id, by string) error {
	i, err := a.incidentNamed(ctx, id, latched)
	if err != nil {
		return err
	}
	if !i.Latches {
		return fmt.Errorf("allow recovery of %s: incident %s has not switched it off; to see what else prevents it, run: %s explain %s",
			overview.Scope(&i.Incident), i.short(), program, display.Shell(i.VM.String()))
	}
	return a.allowAgain(ctx, w, i, by)
}

func (a *api) allowAgain(ctx context.Context, w io.Writer, i incidentView, by string) error {
	if err := a.sendAck(ctx, i, map[string]any{"by": by}); err != nil {
		return err
	}
	return say(w, "Incident %s is acknowledged. Automatic recovery of %s is on again.", i.short(), overview.Scope(&i.Incident))
}

func (a *api) sendAck(ctx context.Context, i incidentView, body map[string]any) error {
	_, err := a.request(ctx, http.MethodPost, body, "incidents", i.ID, "ack")
	if err != nil && strings.Contains(err.Error(), `unknown field "`) { // an older receiver reports this only as text
		return fmt.Errorf("%w; update Hypervigil, or acknowledge the incident in its console", err)
	}
	return err
}

// latched reports whether a failed action of the incident has switched off automatic recovery.
func latched(i incidentView) bool { return i.Latches }

// abbreviates reports whether typed is the beginning of a plan's hash, and not all of it. It may be in capitals.
func abbreviates(typed, hash string) bool {
	return len(typed) < len(hash) && strings.HasPrefix(hash, strings.ToLower(typed))
}

// approve approves a plan. The receiver needs the whole hash, so an abbreviation of the proposed plan is completed.
func (a *api) approve(ctx context.Context, w io.Writer, id, plan string) error {
	i, err := a.incidentNamed(ctx, id, func(i incidentView) bool { return i.Offer != nil })
	if err != nil {
		return err
	}
	if i.Offer != nil && abbreviates(plan, i.Offer.Plan) {
		if len(plan) < minPlanDigits {
			return errors.New("--plan " + plan + ": use at least 8 digits of the hash")
		}
		plan = i.Offer.Plan
	}
	raw, err := a.request(ctx, http.MethodPost, map[string]string{"plan": plan}, "incidents", i.ID, "approve")
	if err != nil {
		return err
	}
	var approval struct {
		By string `json:"by"`
	}
	if err := json.Unmarshal(raw, &approval); err != nil {
		return fmt.Errorf("read Hypervigil's response: %w", err)
	}
	return say(w, "Approved by %s. Hypervigil now repeats all safety checks for %s and then acts.\nTo follow it, run: %s incidents %s",
		approval.By, overview.Scope(&i.Incident), program, display.Shell(i.short()))
}
