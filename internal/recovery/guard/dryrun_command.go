package guard

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// A readiness check also asks whether the command would leave, and whether Windows would accept it. These two results are forecasts. No
// incident asks them, so that a doubt never prevents a command that would have worked.

// The reasons of the two results.
const (
	reasonNoRight  = "no_right"
	reasonDenied   = "denied"
	reasonObserves = "no_right_yet" // the rung is only reported, so that nobody has to be alerted
	reasonTooSlow  = "too_slow"
	reasonUnknown  = "unknown" // of a result that passes
)

var (
	rightsCheck = Guard{
		ID: "rights", Name: "permissions",
		Means: map[string]Meaning{reasonNoRight: NoRight, reasonObserves: NoRight | NeededLater},
		Problems: map[string]string{
			reasonNoRight:  "The account for recovery actions lacks a permission.",
			reasonObserves: "The account for recovery actions lacks a permission.",
			reasonDenied:   "Windows has denied a command of the account for recovery actions.",
		},
	}
	timingCheck = Guard{
		ID: "timing", Name: "time of the final check",
		Problems: map[string]string{reasonTooSlow: "Windows answers too slowly for the final check before a command."},
	}
)

const slowHint = "find out what keeps that machine or its WMI busy"

func grantHint() string {
	return "give the accounts for recovery actions the permissions in " + display.Docs + "guides/accounts.md"
}

// Permit is what is known about one right of an operator account.
type Permit struct {
	evidence.Grant
	Right   evidence.Right
	Machine string // a VM or a node
	// Incident is set if a command of that incident was denied.
	Incident string
}

// MayAct judges the rights that a rung needs.
func MayAct(in *Input, permits []Permit) Verdict {
	v := pass("the accounts for recovery actions have their permissions")
	for _, p := range permits {
		account := "the operator account"
		if p.Right == evidence.ControlServices || p.Right == evidence.EndProcesses {
			account = "the guest operator account"
		}
		switch {
		case p.Access == evidence.Granted:
		case p.Access == evidence.AccessUnknown && v.Reason == "":
			v = unknown("it is unknown whether %s may %s on %s: %s", account, p.Right, p.Machine, cmp.Or(p.Why, "that was not read yet"))
		case p.Access == evidence.AccessUnknown:
		case p.Incident != "":
			v = hold(reasonDenied, time.Time{}, "%s was not allowed to %s on %s: %s", account, p.Right, p.Machine, p.Why)
			return rightsCheck.named(v.withHint("%s. Then run:", grantHint()).withCommand("%s ack %s", display.Program, p.Incident))
		default:
			return in.noRight(fmt.Sprintf("%s may not %s on %s: %s", account, p.Right, p.Machine, p.Why))
		}
	}
	return rightsCheck.named(v)
}

// noRight is the result for a right that is missing. A site that only observes does not need it yet.
func (in *Input) noRight(detail string) Verdict {
	if in.Mode() == config.Observe {
		return rightsCheck.named(hold(reasonObserves, time.Time{}, "%s", detail).withHint("before you allow this action, %s", grantHint()))
	}
	return rightsCheck.named(hold(reasonNoRight, time.Time{}, "%s", detail).withHint("%s", grantHint()))
}

// Timing is the result of a final check that was tried on a healthy machine. The zero value says that none was tried.
type Timing struct {
	Tried bool
	// Problem says why the command would not have left; empty if it would.
	Problem string
	// Failure is why a reading failed; dial.QueryTimeout if it was too slow. Late says that it did not answer at all in time.
	Failure dial.Reason
	Late    bool
}

// Time judges a final check that was tried for a command: did everything answer on which it rests, and in time? machine is the guest or
// the VM's host.
func Time(snap *evidence.Snapshot, cmd remedy.Command, machine string) Timing {
	var slowest evidence.Answer
	viewed := len(slices.Collect(snap.KnownViews())) > 0
	for _, a := range snap.Answers() {
		about := About(a)
		if a.Field != evidence.FieldViews {
			about += " on " + machine
		}
		needed := a.Field != evidence.FieldViews || !viewed // the view of one node is enough
		switch {
		case a.Known() && a.Took >= slowest.Took:
			slowest = a
		case a.Known() || !needed:
		case a.Late():
			problem := fmt.Sprintf("the final check gets no answer about %s within %s", about, display.Duration(a.Took.Round(time.Second)))
			return Timing{Tried: true, Problem: problem, Failure: dial.QueryTimeout, Late: true}
		default:
			return Timing{Tried: true, Problem: fmt.Sprintf("the final check cannot read %s: %s", about, a.Failure.Describe()), Failure: a.Failure}
		}
	}
	if Timely(snap, cmd, snap.Finished).Outcome == Pass {
		return Timing{Tried: true}
	}
	_, by := Deadline(snap, cmd)
	problem := fmt.Sprintf("the final check needs %s to read %s, and the answer about %s is too old by then",
		display.Duration(slowest.Took), About(slowest), About(by))
	return Timing{Tried: true, Problem: problem, Failure: dial.QueryTimeout}
}

// InTime judges the final checks of a rung's commands.
func InTime(in *Input, timings []Timing) Verdict {
	v := pass("the final check is fast enough")
	for _, t := range timings {
		switch {
		case !t.Tried:
			v = unknown("the final check was not timed yet")
		case t.Problem == "":
		case t.Failure == dial.QueryTimeout:
			return timingCheck.named(hold(reasonTooSlow, time.Time{}, "%s", t.Problem).withHint("%s", slowHint))
		case t.Failure == dial.Permission, t.Failure == dial.Auth && in.Mode() == config.Observe:
			return in.noRight(t.Problem)
		default:
			v = hold(reasonUnreadable, time.Time{}, "%s", t.Problem)
			return timingCheck.named(v.withHint("check the account for recovery actions, the certificate and the network"))
		}
	}
	return timingCheck.named(v)
}

// unknown passes, because nothing speaks against the command, and says what is not known.
func unknown(format string, args ...any) Verdict {
	return Verdict{Outcome: Pass, Reason: reasonUnknown, Detail: fmt.Sprintf(format, args...)}
}

// Unproven returns what a readiness check could not find out; empty if there is nothing.
func Unproven(verdicts []Verdict) string {
	for _, v := range verdicts {
		forecast := v.Guard == rightsCheck.ID || v.Guard == timingCheck.ID
		if forecast && v.Reason == reasonUnknown {
			return v.Detail
		}
	}
	return ""
}

func (g *Guard) named(v Verdict) Verdict {
	v.Guard = g.ID
	v.Name = g.Name
	return v
}
