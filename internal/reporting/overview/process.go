package overview

import (
	"fmt"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/platform/display"
)

// Process is what the running program knows about itself, apart from the state of its decisions.
type Process struct {
	RefusedReload *RefusedReload
	Rejected      []RejectedAccount
	Delivery      Delivery
	Discovery     Discovery
}

// RefusedReload says when and why a new configuration was refused.
type RefusedReload struct {
	At    time.Time `json:"at"`
	Error string    `json:"error"`
	// OnlyConsole is set if the configuration is in use, and only the shared console is closed.
	OnlyConsole bool `json:"only_console,omitempty"`
}

// Title says what is in use.
func (r RefusedReload) Title() string {
	if r.OnlyConsole {
		return "The console is not shared, but all other settings apply"
	}
	return "The old configuration stays in use"
}

// RejectedAccount is a credential whose password is not sent for now, so that its account is not locked.
type RejectedAccount struct {
	Credential string   `json:"credential"`
	By         []string `json:"rejected_by"`
	// NextTry is when Hypervigil sends the password again by itself.
	NextTry time.Time `json:"next_try"`
	// RetryFrom is from when an approver can ask for one try before that; zero if that is possible now.
	RetryFrom time.Time `json:"retry_from,omitzero"`
	// Starting is set if each of By rejected the password only while it was starting. The account is probably in order.
	Starting bool `json:"starting,omitempty"`
}

// OffersRetry reports whether an operator should be offered one try now.
func (r RejectedAccount) OffersRetry() bool { return r.RetryFrom.IsZero() && !r.Starting }

// Title says who has rejected the account.
func (r RejectedAccount) Title() string {
	const listed = 3
	by := strings.Join(r.By[:min(len(r.By), listed)], ", ")
	if more := len(r.By) - listed; more > 0 {
		by += fmt.Sprintf(" and %d more", more)
	}
	if r.Starting {
		return "Hypervigil waits before it logs in to " + by + " again"
	}
	return "Credential " + r.Credential + " was rejected by " + by
}

// Text says when the next try is.
func (r RejectedAccount) Text(now time.Time) string {
	text := "The next try is at " + display.Clock(r.NextTry, now) + ", or as soon as the password changes."
	switch {
	case r.Starting:
		return "Logins often fail just after a start, until Windows has reached its domain. The next try is at " +
			display.Clock(r.NextTry, now) + "."
	case !r.NextTry.After(now):
		return "Hypervigil tries it with the next login."
	case r.RetryFrom.IsZero():
		return text + " If you have repaired the account, an approver can try once now."
	case r.RetryFrom.Before(r.NextTry):
		from := display.Clock(r.RetryFrom, now)
		return text + " Another wrong password could lock the account now. An approver can try once from " + from + "."
	}
	return text
}

// AddProcess adds what the program knows about itself, apart from its channels. Call it before Add.
func (o *Overview) AddProcess(p Process) {
	o.Hypervigil.RefusedReload = p.RefusedReload
	o.Hypervigil.Rejected = p.Rejected
	if p.RefusedReload == nil || o.Headline.State != Healthy {
		return
	}
	problem := "a reload was refused"
	file := "hypervigil.yml"
	if p.RefusedReload.OnlyConsole {
		problem = "the console is not shared"
		file = "console.yml"
	}
	o.Headline = Headline{
		State: Degraded, Title: o.HowManyHealthy() + ", but " + problem, Text: "Correct " + file + ", and run: " + reloadCommand,
	}
}
