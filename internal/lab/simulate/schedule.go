package simulate

import (
	"fmt"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/simulate/gateway"
)

// Schedule is everything that happens to the world and to the receiver from outside, as data.
type Schedule struct {
	Seed    uint64 `yaml:"seed"`
	Variant int    `yaml:"-"`
	// RunsOn is the layer of the machines; empty: a cluster.
	RunsOn config.Layer `yaml:"runs_on,omitempty"`
	// Calm is a VM that CalmFault happens to before anything else; the receiver must repair it in time. Empty: none.
	Calm      string `yaml:"calm,omitempty"`
	CalmFault string `yaml:"calm_fault,omitempty"`
	// Starved is a VM whose host is overloaded before anything else happens; the receiver must relieve it. Empty: none.
	Starved string `yaml:"starved,omitempty"`
	// Quirks are those of the cluster.
	Quirks []model.Quirk `yaml:"quirks,omitempty,flow"`
	// Paced: an event comes sooner if nothing happens until then.
	Paced bool `yaml:"paced,omitempty"`
	Ops   []Op `yaml:"ops,omitempty"` // in the order of At
	// Renamed is played after all of that has been judged.
	Renamed Rename `yaml:"renamed,omitempty"`
	// Site is played last, on a fresh cluster.
	Site SiteChange `yaml:"site,omitempty"`
}

// Op is one event. The meaning of For depends on Kind: for most it is the duration.
type Op struct {
	At        time.Duration `yaml:"at,omitempty"` // since the beginning
	Kind      Kind          `yaml:"kind"`
	VM        string        `yaml:"vm,omitempty"`
	Node      string        `yaml:"node,omitempty"`
	Instance  string        `yaml:"instance,omitempty"`
	What      string        `yaml:"what,omitempty"`      // the fault, the class of a false alert, the fate of a command …
	Component string        `yaml:"component,omitempty"` // of SQL Server that is in error
	For       time.Duration `yaml:"for,omitempty"`
	On        Point         `yaml:"when,omitempty"` // happens when the receiver reaches this point, instead of at At
}

func (o Op) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%8.3fs %s", o.At.Seconds(), o.Kind)
	for _, word := range []string{o.What, o.Component, o.VM, o.Instance, o.Node} {
		if word != "" {
			b.WriteString(" " + word)
		}
	}
	if o.For > 0 {
		fmt.Fprintf(&b, " for %s", o.For)
	}
	if o.On != "" {
		fmt.Fprintf(&b, " when %s", o.On)
	}
	return b.String()
}

// Kind is the kind of an event.
type Kind string

// The kinds.
const (
	opFault      Kind = "fault"                  // What: one of the model's faults; For: ends after
	opFalseAlert Kind = "false-alert"            // What: the class; the exporter reports a fault that does not exist
	opBlindNode  Kind = Kind(gateway.BlindNode)  // the receiver cannot query a node
	opBlindGuest Kind = Kind(gateway.BlindGuest) // the receiver cannot query a guest
	opBlindSQL   Kind = Kind(gateway.BlindSQL)   // the monitoring login fails, though SQL Server works
	opControls   Kind = Kind(gateway.Controls)   // an address outside the cluster does not answer
	opCut        Kind = Kind(gateway.Cut)        // the receiver's network fails
	opSlow       Kind = Kind(gateway.Slow)       // every reading takes nearly as long as allowed
	opAMDown     Kind = Kind(gateway.AMDown)     // no Alertmanager answers
	opAMHalf     Kind = Kind(gateway.AMHalf)     // one of two Alertmanagers has lost its alerts
	opSilence    Kind = Kind(gateway.Silence)
	opWebhook    Kind = "webhook"              // deliveries fail and are repeated
	opLose       Kind = "lose"                 // deliveries are lost
	opDouble     Kind = "double"               // deliveries arrive twice
	opUnseen     Kind = "unseen"               // scrapes fail, so that no alert begins or continues
	opLate       Kind = "late"                 // deliveries arrive late and out of order
	opStale      Kind = "stale"                // an old notification arrives again
	opSkew       Kind = "skew"                 // the clock of Prometheus is ahead by For
	opStop       Kind = "stop"                 // a person stops SQL Server
	opStart      Kind = "start"                // a person starts it
	opServe      Kind = "serve"                // a SQL Server that hangs recovers
	opDisable    Kind = "disable"              // a person sets its start mode to Manual
	opSuspend    Kind = Kind(gateway.Suspend)  // a person pauses a node
	opDrain      Kind = Kind(gateway.Drain)    // a person drains a node
	opMove       Kind = "move"                 // a person moves a group (MoveToNewNode): saved, moved, resumed
	opMigrate    Kind = "migrate"              // a person migrates it live
	opBroken     Kind = "broken"               // a group fails wherever it is started
	opMoves      Kind = "moves"                // What: the next move of a group gets stuck, or fails
	opPlacement  Kind = "place"                // What: a change of where a group may run
	opGiveUp     Kind = "give-up"              // the cluster stops recovering a group until a person starts it
	opLock       Kind = Kind(gateway.Lock)     // the group is locked
	opQueue      Kind = Kind(gateway.Queue)    // the group is queued for a move
	opEmbedded   Kind = Kind(gateway.Embedded) // a service inside the guest that the cluster monitors has failed
	opPause      Kind = "pause"                // an operator pauses automatic recovery of a VM, or with What "cluster" of all VMs
	opAck        Kind = "ack"                  // an operator acknowledges all failures
	opApprove    Kind = "approve"              // an administrator approves a proposal; What: how
	opReject     Kind = "reject"               // an administrator rejects a proposal
	opTakeover   Kind = "takeover"             // an administrator takes over an incident
	opHand       Kind = "hand"                 // an administrator starts the action What by hand
	opSplit      Kind = Kind(gateway.Split)    // a node sees only itself; the others see it down
	opQuorum     Kind = Kind(gateway.Quorum)   // the cluster has no quorum
	opStranger   Kind = Kind(gateway.Stranger) // a node does not identify itself as the lab
	opSwap       Kind = Kind(gateway.Swap)     // the addresses of VM lead to the VM What
	opOutcome    Kind = "fate"                 // What: what happens to the next command
	opCrash      Kind = "crash"                // of the receiver; What: lost, kept, after; For: how long it is down
	opLedger     Kind = "ledger"               // the ledger cannot be written
	opMute       Kind = "mute"                 // Watchdog does not arrive; other alerts do
	opSetup      Kind = "setup"                // SQL Server's setup runs in the guest
	opRestore    Kind = "restore"              // of a database
	opClock      Kind = "clock"                // the receiver restarts, and its clock is set back by For
	opCopy       Kind = "copy"                 // an administrator copies the ledger
	opReplace    Kind = "replace"              // the ledger is lost or replaced; What: how; For: how long the receiver is down
	opHeartbeat  Kind = "heartbeat"            // the heartbeat of a healthy guest stops
	opFull       Kind = "full"                 // SQL Server accepts no new logins, but serves its logged-in users; What: full or exhausted
	opOpen       Kind = "open"                 // a transaction is open for For, or, with What "rollback", is being rolled back
	opService    Kind = "service"              // What happens to the Windows service Instance
)

// What happens to a command (opOutcome).
const (
	outcomeAnswerLost = "answer-lost" // it takes effect, but its answer is lost
	outcomeLate       = "late"        // it takes effect after For, when nobody waits any more
	outcomeNever      = "never"       // it may have been sent, but never arrives
	outcomeKept       = "kept"        // it was certainly not sent
	outcomeFails      = "fails"       // Windows rejects it with a return value
	outcomeNode       = "node"        // the host rejects it for a reason of its own
	outcomeDies       = "dies"        // the service starts and crashes again
)

// Point is a step of the receiver that an op can wait for.
type Point string

// The points: what the records about to be written contain, or that the reading before a decision was made.
const (
	onPlanned  Point = "PLANNED"
	onIssued   Point = "ISSUED"
	onObserved Point = "OBSERVED"
	onVerified Point = "VERIFIED"
	onFailed   Point = "FAILED"
	onUnknown  Point = "UNKNOWN"
	onHealthy  Point = "HEALTHY"
	onOffered  Point = "OFFERED"
	onApproved Point = "APPROVED"
)

func points() []Point {
	return []Point{onPlanned, onIssued, onObserved, onVerified, onFailed, onUnknown, onHealthy, onOffered, onApproved}
}
