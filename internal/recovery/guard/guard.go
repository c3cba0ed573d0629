// Package guard holds the safety checks between a decision and a command. Each guard is a pure function of an Input and says
// pass, hold, refuse or propose, with a reason and a hint for the operator. A guard that cannot read its input never passes.
//
// G1 to G4 are part of the webhook (internal/alerting/webhook), G24 to G27 of the state machine (internal/recovery/incident and
// internal/ledger). docs/reference/safety-checks.md describes them all.
package guard

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// Outcome is the result of a guard.
type Outcome string

// The outcomes. Hold waits and is asked again. Refuse is final for this rung of this incident. Propose needs an operator's
// approval. NotApplicable says that the guard protects something that only SQL Server has, and so checked nothing.
const (
	Pass    Outcome = "pass"
	Hold    Outcome = "hold"
	Refuse  Outcome = "refuse"
	Propose Outcome = "propose"

	NotApplicable Outcome = "not_applicable"
)

// Verdict is the result of one guard for one rung at one moment.
type Verdict struct {
	Guard   string    `json:"guard"` // G5 … G33
	Name    string    `json:"name"`
	Outcome Outcome   `json:"outcome"`
	Reason  string    `json:"reason,omitempty"` // one of a fixed set of words: the label of hypervigil_guard_refused_total
	Detail  string    `json:"detail"`
	Until   time.Time `json:"until,omitzero"`            // Hold: when the result can change at the earliest
	Unblock string    `json:"unblock,omitempty"`         // the hint as one line
	Command string    `json:"unblock_command,omitempty"` // the command at its end, if there is one
	// Confirm lists what an operator has to confirm so that an action by hand may start; nothing else prevents it then.
	Confirm []Confirmation `json:"confirm,omitempty"`
	// Instances lists the other instances that need the approval (G34). An approval covers no others.
	Instances []InstanceReason `json:"instances,omitempty"`
	// Also lists further reasons of the same guard that need the approval.
	Also []string `json:"-"`
}

// InstanceReason is why the interruption of another instance needs an approval.
type InstanceReason struct {
	Instance string `json:"instance"`
	Reason   string `json:"reason"`
}

// Asks lists what an approval of the verdict has to cover.
func (v Verdict) Asks() []string {
	asks := []string{v.Guard + " " + v.Reason}
	for _, reason := range v.Also {
		asks = append(asks, v.Guard+" "+reason)
	}
	for _, other := range v.Instances {
		asks = append(asks, v.Guard+" "+other.Reason+" "+other.Instance)
	}
	return asks
}

// Stops reports whether the verdict delays or prevents a command.
func (v Verdict) Stops() bool { return v.Outcome != Pass && v.Outcome != NotApplicable }

// Attempt is a rung that was started, which the manual calls an action. Limits, cool-downs, rates and latches are computed from the
// attempts of all incidents (G5, G14 to G16): there is no other count. An incident stores its attempts without VM, Instance, Incident,
// ByHand and OfService, and adds them for the guards.
type Attempt struct {
	VM       evidence.VM `json:"-"`
	Instance string      `json:"-"`
	Rung     remedy.Rung `json:"rung"`
	To       string      `json:"to,omitempty"` // the destination of a move
	Incident string      `json:"-"`
	Started  time.Time   `json:"started"`        // when its commands were planned
	Ended    time.Time   `json:"ended,omitzero"` // zero while in flight
	Verified bool        `json:"verified,omitempty"`
	// Lost says that the answer to one of its commands was lost and that no effect showed: it may still be carried out.
	Lost bool `json:"lost,omitempty"`
	// Recovering says that other VMs no longer wait for it: SQL Server has been recovering for long, or a move is queued.
	Recovering bool `json:"recovering,omitempty"`
	// Slow says that it ended only because it took too long. PID was the process of SQL Server then.
	Slow bool   `json:"slow,omitempty"`
	PID  uint32 `json:"pid,omitempty"`
	// ByHand is the operator who started it by hand. Once it has ended, it counts for no cool-down and no limit.
	ByHand string `json:"-"`
	// OfService says that Instance is a service other than SQL Server.
	OfService bool `json:"-"`
}

// whose says who started an attempt by hand; empty if nobody did.
func (a Attempt) whose() string {
	if a.ByHand == "" {
		return ""
	}
	return ", started by " + a.ByHand + ","
}

// Ownership is one entry of a group's owner history, taken from our own samples.
type Ownership struct {
	Node  string    `json:"node"`
	Since time.Time `json:"since"`
}

// Pause stops commands for everything that it matches. An empty field matches everything.
type Pause struct {
	ID      string      `json:"id"`
	Cluster string      `json:"cluster,omitempty"`
	VM      string      `json:"vm,omitempty"`
	Rung    remedy.Rung `json:"rung,omitempty"`
	Owner   string      `json:"owner"`
	// Unverified is set if nobody has proven that Owner set the pause.
	Unverified bool      `json:"unverified,omitempty"`
	Reason     string    `json:"reason"`
	Since      time.Time `json:"since"`
	Expires    time.Time `json:"expires"`
}

// Maintenance is planned work that stops commands until its end.
type Maintenance struct {
	ID, Scope, By, Reason string
	Until                 time.Time
}

// Input is everything that a guard may look at. internal/recovery/incident builds it from its state; guards change nothing.
// They get a pointer, because it is large. TestNoGuardChangesItsInput finds assignments to its fields.
type Input struct {
	Now      time.Time
	Incident string
	Subject  evidence.Subject
	Rung     remedy.Rung
	Policy   *config.Policy
	Group    string // the name of the cluster group
	Service  string // Win32_Service.Name of the instance; empty if the incident is about no instance
	// For a service other than SQL Server: Check is the host and port of its check, and OtherIncidents are the other incidents of the cluster.
	Check          string
	OtherIncidents []OtherIncident
	// HangTimeout is how long the check of such a service must fail. It is zero for SQL Server, whose time is in the policy.
	HangTimeout time.Duration
	// StoppedByUs says that a command of this incident has stopped Service, or has left it stopped after a failed logon.
	StoppedByUs bool
	// Begun says that a command of the present rung was sent, or may have been.
	Begun bool
	// Planned is when the present rung was decided. Only the final check has it.
	Planned time.Time
	// StuckDumps are the SqlDumper.exe that did nothing any more at that time. Only the final check has them.
	StuckDumps []wmi.Process

	// Opened is when the incident was opened; StartsAt is when the alert began, according to Alertmanager.
	Opened   time.Time
	StartsAt time.Time
	FirstAt  time.Time // when its first notification arrived; zero if that is unknown
	// FirstSign is when the incident's first alert began, if the alert has fired again since.
	FirstSign time.Time
	// ClockAhead is how far the receiver's clock may be ahead of the others after a jump; see dated.
	ClockAhead time.Duration
	// Snapshots are the snapshots of this incident, oldest first.
	Snapshots []*evidence.Snapshot

	HoldOff      time.Duration
	Started      time.Time // of this receiver process
	LastWatchdog time.Time // the newest Watchdog, or Started if none arrived since
	Samples      int       // cluster samples since Started
	NeverTouch   bool
	Lab          bool // the cluster identified itself as the lab on every node
	// RelaxedLimits lists the limits that are weaker than their defaults, in the policy and in the receiver.
	RelaxedLimits []string
	// MaxMode is the mode of the cluster, which limits that of the policy.
	MaxMode config.Mode

	Identity evidence.Identity
	// VMStats is what the background sampler last read of the VM; Instances are all its instances in the inventory.
	VMStats   evidence.VMStats
	Instances []string
	// Owners is the group's owner history, oldest first; Info are the cluster's settings in the newest sample.
	Owners []Ownership
	Info   wmi.Info
	// DrainedNodes are the nodes that were paused or drained when they were last up, and since when each is down; zero while it is
	// up or not yet known to be down.
	DrainedNodes map[string]time.Time
	// Attempts are the rungs that other incidents of the cluster started in the last 24 h; OwnAttempts are those of this incident,
	// which count only for the action limits (G15): a ladder does not wait for its own rungs. Those for other services are only here if
	// Subject is such a service, too.
	Attempts    []Attempt
	OwnAttempts []Attempt
	// Moved is when a move of the present rung ended; zero if there was none.
	Moved     time.Time
	Latched   string // the incident whose failure latched this VM; empty if none
	Pauses    []Pause
	LastStorm time.Time // when a storm was last seen
	NotLive   bool      // the cluster saved or stopped a VM when it was last asked for a live migration
	// OtherVMAlerting reports whether another VM of the cluster has a firing alert about a fault that a connection does not show: a
	// SQL Server that hangs or reports an internal error. It is pure, and nil if nobody knows.
	OtherVMAlerting func(vm string) bool
	// StoppedOnPurpose reports whether every SQL Server of a VM was stopped on purpose (G31). It is pure, and nil if nobody knows.
	StoppedOnPurpose func(vm string) bool
	// LeftToOperator reports whether a VM had a fault long before this one that waits for an operator. It is pure, and nil if nobody knows.
	LeftToOperator func(vm string) bool
	// ChangeWindow is the name of the change window that applies to the VM now; empty outside.
	ChangeWindow string
	// Maintenance is the one that covers the VM now; nil if there is none.
	Maintenance *Maintenance
	// MaintainedNodes are the nodes that are in a maintenance of their own now.
	MaintainedNodes map[string]Maintenance
	// RoleMates are the other VMs of the inventory in the same clustered role.
	RoleMates []RoleMate
	// UnreadableSince is when G8's evidence began to be unreadable, StoppedSince when the service was first seen stopped
	// cleanly, or with a StopEvent; both are zero while it is otherwise.
	UnreadableSince time.Time
	StoppedSince    time.Time
	StopEvent       StopEvent
	// Names are those of the present configuration; Identity has those that were verified.
	Names evidence.Names
	// ListedID is the VM's ID in the present configuration; empty if that has none.
	ListedID string
	// FormerNeverTouch is an entry of never_touch that means the machine by a name which it had before; empty if there is none.
	FormerNeverTouch string

	// Plan returns the hash of what would be done now, or nothing if there is no plan. It is pure, and only called if an
	// approval is needed. Approval is the newest of this incident, Approvers are who may give one.
	Plan      func() string
	Approval  Approval
	Approvers []string
	// Proposed are the verdicts of the guards asked so far that need an approval; Evaluate fills it in.
	Proposed []Verdict
	// Rejected is the operator who rejected a plan of this incident; empty if nobody did. Then every plan needs an approval.
	Rejected string

	// ByHand is set if an operator starts the rung by hand. TakenOver are then the takeovers of the VM's incidents.
	ByHand    *ByHand
	TakenOver []Takeover
}

// Guard is one safety check.
type Guard struct {
	ID    string
	Name  string
	Check func(*Input) Verdict
	// Needs lists the readings that Check looks at, for the input's fault class and rung; nil if it looks at none. It is
	// called before there is a snapshot. Only what is listed here is read for a guard.
	Needs func(*Input) []evidence.Field
	// For says which subjects the guard judges.
	For Subjects
	// OfFault marks a guard about a fault, an alert or an approval. While everything is healthy, it has nothing to judge.
	OfFault bool
	// OfGuest marks a guard that protects what runs in the guest. It only judges a rung that ends the whole guest.
	OfGuest bool
	// Late marks a guard about who may act, not about the fault. It counts after all others (Decide).
	Late bool
	// Again marks a guard that is asked again right before the first command, because its result can change at any moment.
	Again bool
	// DryRun replaces Check while everything is healthy; nil: Check is used.
	DryRun func(*Input) Verdict
	// ByHand replaces Check for an action that an operator starts by hand. nil: Check is used, and the operator cannot override
	// it. docs/reference/safety-checks.md has a table of all guards.
	ByHand func(*Input) Verdict
	// Hint is the hint for verdicts that bring none of their own. It may contain subjectInHint.
	Hint string
	// Means lists what the reasons mean to others; "" stands for each reason that is not listed.
	Means map[string]Meaning
	// Problems are reasons as problems of the setup (Verdict.Problem).
	Problems map[string]string
}

// subjectInHint stands for "SQL Server", or for the name of another service.
const subjectInHint = "\x00"

// hint names the subject in a hint.
func (in *Input) hint(text string) string {
	return strings.Replace(text, subjectInHint, in.Subject.What(), 1)
}

// Subjects says which subjects a guard judges.
type Subjects int

// The subjects. For another service, a guard of SQL Server says that it does not apply. A guard of other services is not asked about
// SQL Server.
const (
	ForAll Subjects = iota
	ForSQLServer
	ForServices
)

// applies reports whether the guard has a verdict about the input.
func (g *Guard) applies(in *Input) bool { return g.For != ForServices || in.Subject.Fault.OfService() }

// ofService reports whether the subject is a service other than SQL Server.
func (in *Input) ofService() bool { return in.Subject.Fault.OfService() }

// All lists the guards in the order in which they count: cheap and local ones first. The list must not be changed.
func All() []Guard { return guards }

// guards is made only once, because each decision goes through it many times.
var guards = []Guard{
	idempotencyGuard(),
	ageGuard(),
	pauseGuard(),
	modeGuard(),
	deadManGuard(),
	holdOffGuard(),
	coolDownGuard(),
	budgetGuard(),
	rateGuard(),
	neverTouchGuard(),
	bindingGuard(),
	activeGuard(),
	confirmFaultGuard(),
	deliberateGuard(),
	sqlFirstGuard(),
	relatedGuard(),
	transitionGuard(),
	movedGuard(),
	otherAutomationGuard(),
	clusterFirstGuard(),
	stormGuard(),
	siblingsGuard(),
	busyGuard(),
	undoGuard(),
	setupGuard(),
	clusterGateGuard(),
	destinationGuard(),
	approvalGuard(),
}

// Evaluate asks every guard, whatever the others said, so that the record shows them all.
func Evaluate(in Input) []Verdict {
	verdicts := make([]Verdict, 0, len(guards))
	in.Proposed = nil
	for i := range guards {
		if !guards[i].applies(&in) {
			continue
		}
		v := guards[i].evaluate(&in)
		verdicts = append(verdicts, v)
		if v.Outcome == Propose {
			in.Proposed = append(in.Proposed, v)
		}
	}
	return verdicts
}

// evaluate runs one guard and adds its name and hint to the verdict.
func (g *Guard) evaluate(in *Input) Verdict {
	if Strict {
		in = g.onlyDeclared(in)
	}
	check := g.Check
	if in.ByHand != nil && g.ByHand != nil {
		check = g.ByHand
	}
	var v Verdict
	switch {
	case g.For == ForSQLServer && in.Subject.Fault.OfService():
		v = Verdict{Outcome: NotApplicable, Detail: "this check is about SQL Server or its whole VM, and does not apply to " + in.Service}
	case g.OfGuest && !in.endsGuest():
		v = pass("%s does not interrupt the guest", in.Rung)
	default:
		v = check(in)
	}
	if in.ByHand != nil && v.Outcome == Propose { // an operator has decided already, so that there is nobody left to ask
		v.Outcome = Refuse
	}
	v.Guard = g.ID
	v.Name = g.Name
	switch {
	case !v.Stops():
	case v.Reason == reasonUnreadable, v.Reason == reasonNeverRead, v.Reason == "no_evidence":
		v.Unblock = cmp.Or(v.Unblock,
			"wait for the next check; if the reading fails again, check the account, the certificate and the network")
	default:
		v.Unblock = in.hint(cmp.Or(v.Unblock, g.Hint))
	}
	return mutated(in.Subject.Fault, v)
}

// Decide returns the verdict that decides. The second result is false if every guard passes. What was proposed and then approved
// (G23) counts as passed. The others count in this order, and of equal ones the first:
//
//  1. A refusal, or that no action would help. It stays when a wait is over.
//  2. A wait. An approval would not end it.
//  3. A missing destination. A node may return during the wait, and the next action of the ladder may interrupt SQL Server.
//  4. A proposal.
//  5. The guards about who may act (Late). So an observed incident shows the same reason as one that is acted on.
//  6. The mode and the approval.
//
// If the fault is not confirmed yet, or a reading of a dry run failed, the guards after that one do not count.
func Decide(verdicts []Verdict) (Verdict, bool) {
	approved := slices.ContainsFunc(verdicts, func(v Verdict) bool { return v.Guard == approvalID && v.Outcome == Pass })
	var wait, nowhere, proposal, late, last Verdict
	for _, v := range verdicts {
		settled := approved && v.Outcome == Propose
		switch {
		case !v.Stops() || settled:
		case v.Guard == modeID || v.Guard == approvalID:
			last = first(last, v)
		case v.Means(WhoMayAct):
			late = first(late, v)
		case v.Outcome == Refuse && v.Reason == reasonNoTarget:
			nowhere = first(nowhere, v)
		case v.Outcome == Refuse, v.beyond():
			return v, true
		case v.Outcome == Propose:
			proposal = first(proposal, v)
		default:
			wait = first(wait, v)
			if v.Means(Doubtful|NoAlert) || v.Guard == readingsID { // there may be no fault, or the others may judge wrongly
				return wait, true
			}
		}
	}
	for _, v := range []Verdict{wait, nowhere, proposal, late, last} {
		if v.Outcome != "" {
			return v, true
		}
	}
	return Verdict{}, false
}

// first is the first of two verdicts that exists.
func first(a, b Verdict) Verdict {
	if a.Outcome != "" {
		return a
	}
	return b
}

// Because is the reason in words, with the number of the safety check.
func (v Verdict) Because() string {
	if !strings.HasPrefix(v.Guard, "G") { // a reading of the dry run
		return v.Detail
	}
	if text, ok := strings.CutSuffix(v.Detail, ")"); ok {
		return text + ", safety check " + v.Guard + ")"
	}
	return v.Detail + " (safety check " + v.Guard + ")"
}

func pass(format string, args ...any) Verdict {
	if len(args) == 0 && !strings.Contains(format, "%") { // many texts are fixed, and each decision makes them all
		return Verdict{Outcome: Pass, Detail: format}
	}
	return Verdict{Outcome: Pass, Detail: fmt.Sprintf(format, args...)}
}

func hold(reason string, until time.Time, format string, args ...any) Verdict {
	return Verdict{Outcome: Hold, Reason: reason, Until: until, Detail: fmt.Sprintf(format, args...)}
}

func refuse(reason, format string, args ...any) Verdict {
	return Verdict{Outcome: Refuse, Reason: reason, Detail: fmt.Sprintf(format, args...)}
}

func propose(reason, format string, args ...any) Verdict {
	return Verdict{Outcome: Propose, Reason: reason, Detail: fmt.Sprintf(format, args...)}
}

// mostRestrictive is the result of a guard that checks several things. A hold or refusal counts before a proposal, because the
// approval of a proposal must not cover the other.
func mostRestrictive(verdicts ...Verdict) Verdict {
	if n := slices.IndexFunc(verdicts, func(v Verdict) bool { return v.Outcome == Hold || v.Outcome == Refuse }); n >= 0 {
		return verdicts[n]
	}
	if n := slices.IndexFunc(verdicts, func(v Verdict) bool { return v.Outcome == Propose }); n >= 0 {
		return verdicts[n].withProposals(verdicts[n+1:])
	}
	return verdicts[len(verdicts)-1]
}

// withProposals adds the other proposals of a guard to its first. One approval covers all, so the operator must read all.
func (v Verdict) withProposals(others []Verdict) Verdict {
	for _, other := range others {
		if other.Outcome != Propose {
			continue
		}
		v.Detail += "; " + other.Detail
		for _, reason := range append([]string{other.Reason}, other.Also...) {
			if reason != v.Reason && !slices.Contains(v.Also, reason) {
				v.Also = append(slices.Clip(v.Also), reason)
			}
		}
	}
	return v
}

// last is the newest snapshot; ok is false if there is none.
func (in *Input) last() (*evidence.Snapshot, bool) {
	if len(in.Snapshots) == 0 {
		return &evidence.Snapshot{}, false
	}
	return in.Snapshots[len(in.Snapshots)-1], true
}

// began is when the fault had begun. An alert cannot begin after its first notification: then the clock of Prometheus is ahead, and what
// was read before the fault would look too old to count.
func (in *Input) began() time.Time {
	if !in.FirstAt.IsZero() && in.FirstAt.Before(in.StartsAt) {
		return in.FirstAt
	}
	return in.StartsAt
}

// firstSign is when the incident's first alert had begun. An alert that ends and fires again gets a new start time, which must not make
// the last report of a dead guest look too old to count.
func (in *Input) firstSign() time.Time {
	if !in.FirstSign.IsZero() && in.FirstSign.Before(in.began()) {
		return in.FirstSign
	}
	return in.began()
}

// noEvidence holds until there is a snapshot.
func (in *Input) noEvidence() Verdict {
	return hold("no_evidence", in.retrySoon(), "nothing was read yet")
}

// retrySoon is when to look again if only new evidence can help.
func (in *Input) retrySoon() time.Time { return in.Now.Add(time.Second) }

// clock is a time as an operator reads it.
func (in *Input) clock(t time.Time) string { return display.Clock(t, in.Now) }
