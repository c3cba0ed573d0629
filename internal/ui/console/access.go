package console

import (
	"net/http"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/go-kit/log/level"

	"github.com/hypervigil/hypervigil/internal/platform/display"
)

// This file says who may change what. Anyone who reaches the listener may prevent actions: pause recovery, or note that they work on an
// incident. Only an approver may allow actions again, start one, or decide about a plan. docs/guides/security.md lists every request.

// The limits of what anyone may write into the ledger and the audit record. Requests of approvers have no rate limit.
const (
	maxName      = 100 // characters
	maxReason    = 1000
	maxPauses    = 1000
	longestPause = 366 * 24 * time.Hour
	guestBurst   = 60 // requests at once, and then one a second
)

// deny counts and logs a denied request. The log lines have a rate limit, so that a stranger cannot fill the log.
func (c *console) deny(keyvals ...any) {
	c.Denied()
	if c.denials.Allow() {
		level.Warn(c.Logger).Log(keyvals...)
	}
}

// authorizeRelease authorizes a request that allows actions again, and returns the name of the approver. If no approvers are configured, it
// accepts requests that the listener trusts, and the name is empty. request names the request in the log.
func (c *console) authorizeRelease(r *http.Request, request string) (string, *problem) {
	_, err := c.Approver(r)
	signedIn := err == nil && len(c.State().Config.SignIns) > 0
	if signedIn || len(c.State().Config.Receiver.Approvers) > 0 {
		return c.requireApprover(r, request)
	}
	if c.trustedWithoutApprovers(r) {
		return "", nil
	}
	_, p := c.requireApprover(r, request)
	if p != nil {
		p.text += ". Without it, this works only on Hypervigil's own machine"
	}
	return "", p
}

// trustedWithoutApprovers reports whether no approvers are configured and the listener trusts the request (see Options.Trusted).
func (c *console) trustedWithoutApprovers(r *http.Request) bool {
	return len(c.State().Config.Receiver.Approvers) == 0 && c.Trusted != nil && c.Trusted(r)
}

// fromOperator reports whether a request comes from an operator. Unlike requireApprover, it does not count or log a denial.
func (c *console) fromOperator(r *http.Request) bool {
	_, err := c.Approver(r)
	return err == nil || c.trustedWithoutApprovers(r)
}

// admitGuest checks the lengths and the rate limit of a request that needs no approver. verified is true if an approver sent the request
// under their own name.
func (c *console) admitGuest(r *http.Request, name, reason string) (verified bool, p *problem) {
	switch {
	case utf8.RuneCountInString(name) > maxName:
		return false, problemf(http.StatusBadRequest, "the name is too long: %q; use at most %d characters", display.Cut(name, 40), maxName)
	case utf8.RuneCountInString(reason) > maxReason:
		return false, problemf(http.StatusBadRequest, "the reason is too long; use at most %d characters", maxReason)
	}
	by, err := c.Approver(r)
	if err == nil {
		return strings.EqualFold(by, name), nil
	}
	if !c.guests.Allow() {
		return false, problemf(http.StatusTooManyRequests,
			"too many requests from people who are not signed in; sign in, or try again in a minute")
	}
	return false, nil
}
