package guard

import (
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// Input is everything that a guard may look at. internal/recovery/incident builds it from its state; guards change nothing.
// They get a pointer, because it is large. TestNoGuardChangesItsInput finds assignments to its fields.
type Input struct {
	Now      time.Time
	Incident string
	Subject  evidence.Subject
	Rung     remedy.Rung
	Policy   *config.Policy
	RunsOn   config.Layer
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
	// StuckDumps are the processes of SqlDumper.exe that had stopped making progress at the time Planned. Only the final check has them.
	StuckDumps []wmi.Process

	// Opened is when the incident was opened; StartsAt is when the alert began, according to Alertmanager.
	Opened   time.Time
	StartsAt time.Time
	FirstAt  time.Time // when its first notification arrived; zero if that is unknown
	// FirstSign is when the incident's first alert began, if the alert has fired again since.
	FirstSign time.Time
	// ClockAhead is how far the receiver's clock may be ahead of the others after a jump; see onOwnClock.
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
	// Found says that discovery has found the subject, and that hypervigil.yml does not list it. It gets no command.
	Found bool
	// FollowsRenames says that the cluster has discovery, so that a reload follows soon after a role was renamed.
	FollowsRenames bool

	Identity evidence.Identity
	// Twin is another VM of hypervigil.yml that was verified as the same machine; zero if there is none.
	Twin evidence.VM
	// VMStats is what the background sampler last read of the VM; Instances are all its instances in the inventory.
	VMStats   evidence.VMStats
	Instances []string
	// WasReplicated says that its host last reported a relationship of Hyper-V Replica.
	WasReplicated bool
	// Owners is the group's owner history, oldest first; Info are the cluster's settings in the newest sample.
	Owners []Ownership
	Info   wmi.Info
	// Hosts are those of the VM's entry. RanTwiceOn are those that ran the VM beside another, and have not reported the end of that.
	Hosts      []string
	RanTwiceOn []string
	// HostSilent says that one of the Hosts did not answer the newest sample.
	HostSilent bool
	// CopyUnseen says that the VM is replicated, and that the newest sample shows no other copy of it.
	CopyUnseen bool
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
	// LeftToOperator reports whether a VM waits for an operator because of a fault that began long before this incident's fault.
	// It is pure, and nil if nobody knows.
	LeftToOperator func(vm string) bool
	// Removed reports whether a VM has left the configuration since a snapshot. It is pure, and nil if nobody knows.
	Removed func(vm string) bool
	// ChangeWindow is the name of the change window that applies to the VM now; empty outside.
	ChangeWindow string
	// Maintenance is the maintenance that covers the VM now; nil if there is none.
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

// starter is an insertion for a sentence that names who started an attempt by hand. It is empty for an automatic one.
func (a Attempt) starter() string {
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

// ofService reports whether the subject is a service other than SQL Server.
func (in *Input) ofService() bool { return in.Subject.Fault.OfService() }

// last is the newest snapshot; ok is false if there is none.
func (in *Input) last() (*evidence.Snapshot, bool) {
	if len(in.Snapshots) == 0 {
		return &evidence.Snapshot{}, false
	}
	return in.Snapshots[len(in.Snapshots)-1], true
}

// previous is the snapshot before the newest; ok is false if there is none.
func (in *Input) previous() (*evidence.Snapshot, bool) {
	if len(in.Snapshots) < 2 {
		return &evidence.Snapshot{}, false
	}
	return in.Snapshots[len(in.Snapshots)-2], true
}

// began is when the alert began, but at the latest when its first notification arrived. A later start time means that the clock of
// Prometheus is ahead. With that time, what was read before the fault would look too old to count.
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

// reasonNoEvidence says that there is no snapshot yet.
const reasonNoEvidence = "no_evidence"

// noEvidence holds until there is a snapshot.
func (in *Input) noEvidence() Verdict {
	return hold(reasonNoEvidence, in.retrySoon(), "nothing was read yet")
}

// retrySoon is when to look again if only new evidence can help.
func (in *Input) retrySoon() time.Time { return in.Now.Add(time.Second) }

// clock is a time as an operator reads it.
func (in *Input) clock(t time.Time) string { return display.Clock(t, in.Now) }

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// groupNow is the group in the first known view of the newest snapshot, and the number of nodes in that view.
func (in *Input) groupNow() (g wmi.Group, nodes int, ok bool) {
	snap, _ := in.last()
	g, view, ok := snap.Group(in.Group)
	return g, len(view.Nodes), ok
}
