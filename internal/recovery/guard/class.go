package guard

import (
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// FaultClass is what Hypervigil knows about a class of faults. Each class has a file of its own, class_NAME.go.
type FaultClass struct {
	Fault evidence.Fault

	// Title says what is wrong during the fault, and Past afterwards. %s stands for the SQL Server or, if the fault affects the whole VM, for
	// the VM.
	Title, Past string
	// Shared says which VMs can have the fault from a common cause. Several is the title for such a group: %[1]s stands for "5 VMs",
	// %[2]s for their cluster, and %[3]s for the node.
	Shared  Shared
	Several string
	Symptom string // what is wrong in a few words, without a subject
	Brief   string // what is broken, as the first words of a page
	Fails   string // how the fault begins; %s stands for the SQL Server. Empty if Hypervigil never acts on it
	Alert   string // the alert about the fault, which names its runbook; empty if it has none
	// Paged says that operators get this alert itself, because Hypervigil does not act on the fault by default (internal/setup/generate).
	Paged bool

	// Usual is how long SQL Server is down if the recovery goes as usual; zero if it can accept logins during the fault, or if
	// Hypervigil never acts on it. The alert SQLServerUnreachable has the same limits.
	Usual time.Duration
	// LoginDisproves says that the fault is over if SQL Server accepts a login.
	LoginDisproves bool
	// Over says whether a snapshot shows that the fault is over. It is nil if a successful login proves that. acted is true after a command.
	Over func(r *evidence.Snapshot, acted bool) Relief

	// Silent says that the fault shows only because nothing answers. Then nothing may be concluded before the cluster's own detection time
	// is over (G12). For other faults something answered after the fault began.
	Silent bool
	// Server is what the fault does to the process of SQL Server, or of the other service that it is about.
	Server Server
	// What else is special about the fault. Other code asks for these properties, and never for the class itself.
	Hangs     bool // a login waits for its answer, so that readings wait longer
	GuestDead bool // nothing in the guest works or answers, and nothing in it is asked
	NodeLost  bool // the node of the VM is down, and the cluster starts the VM elsewhere
	Starved   bool // SQL Server still works, but lacks processor time or memory: the load of the nodes counts, and nothing may interrupt it

	// Timeout limits one reading; zero: a second, or two if the fault is silent.
	Timeout time.Duration
	// Idle is how long the disks of the VM must be idle; zero if that does not matter.
	Idle time.Duration
	// Early says that a new incident adopts the readings that were made before its alert arrived.
	Early bool
	// Unsure says that the alert may also mean a fault of another class. The first reading decides which; see the function Class.
	Unsure bool
	// Observe is how long the fault is observed in three readings, for a policy; nil if two readings a second apart are enough.
	Observe func(*config.Policy) time.Duration

	// needs are the readings that confirm the fault, in addition to those for every class.
	needs []evidence.Field
	// confirm is G8 for this class.
	confirm func(*Input, *evidence.Snapshot) Verdict
	// waited reports whether a snapshot has waited in vain for an answer. Such a snapshot shows the fault until the wait ended, not only
	// at its start (ShownUntil). It is nil if no reading of this class waits.
	waited func(*evidence.Snapshot) bool
	// least returns the shortest time from the accepted alert to a command, and which guard requires that time (LeastAge).
	least func(*config.Policy, wmi.Info) (time.Duration, string)
	// gone is the part of G9 that checks whether the fault is still there. It is nil if a login is the test. stop is true if the fault is
	// over or cannot be read, and the verdict then says which.
	gone func(*Input, *evidence.Snapshot) (v Verdict, stop bool)
	// works returns the latest time at which SQL Server may have begun new work (G35). It is nil if SQL Server begins none after the alert.
	// text relates a duration to that time in a sentence, as "ago" does in "5 min ago".
	works func(*Input) (at time.Time, text string)
	// off returns why a policy has no action against the fault, whatever its ladder says. It is nil if only the ladder decides.
	off func(*config.Policy) string
	// again reports whether a snapshot from after our commands shows the fault (Returned). known is false if the snapshot cannot tell.
	again func(*Input, *evidence.Snapshot) (again, known bool)
}

// Server is what a fault does to the process of its subject.
type Server string

// The effects. A process that still runs is ended before SQL Server is started again.
const (
	ServerUntouched Server = "" // nothing: the fault is outside SQL Server
	ServerEnded     Server = "ended"
	ServerRuns      Server = "runs"
)

// Shared says which VMs have a fault for one reason.
type Shared string

// The groups of VMs that can share a fault.
const (
	SharedByNobody   Shared = ""
	SharedByCluster  Shared = "cluster"
	SharedByNode     Shared = "node"      // on which the VMs run
	SharedByLostNode Shared = "lost_node" // on which they ran before the alert
)

// Relief says whether a fault is over. If it is not, Wrong says what is still wrong, or Unread what could not be read.
type Relief struct {
	Over          bool
	Wrong, Unread string
}

// Classes lists the fault classes, the most frequent first.
func Classes() []FaultClass { return classes }

var classes []FaultClass

// init fills classes. An initial value would be an initialization cycle, because the functions of the classes read the variable.
func init() {
	classes = []FaultClass{
		serviceClass(),
		hangClass(),
		internalClass(),
		guestClass(),
		networkClass(),
		resourceClass(),
		hostClass(),
		storageClass(),
		databaseClass(),
		windowsServiceClass(),
		windowsServiceHangClass(),
	}
}

// ClassOf returns the class of a fault. An action by hand has none, and neither has a fault that only another release knows. For
// those, ClassOf returns false and a stand-in that can be displayed. The result is never nil.
func ClassOf(f evidence.Fault) (*FaultClass, bool) {
	for n := range classes {
		if classes[n].Fault == f {
			return &classes[n], true
		}
	}
	return &FaultClass{Fault: f, Title: "%s: " + string(f), Past: "%s: " + string(f), LoginDisproves: true}, false
}

// class is the fault class of the input.
func (in *Input) class() *FaultClass {
	c, _ := ClassOf(in.Subject.Fault)
	return c
}

// Reads reports whether the fault is confirmed with a reading that not every class needs.
func (c *FaultClass) Reads(f evidence.Field) bool { return slices.Contains(c.needs, f) }

// Off says why a policy has no action against the fault although its ladder may have one. It is empty if only the ladder decides.
func (c *FaultClass) Off(p *config.Policy) string {
	if c.off == nil {
		return ""
	}
	return c.off(p)
}

// never is the result of FaultClass.least if no command follows.
const never = time.Duration(-1)

// silentWhy is the reason for the wait before an action against a fault that shows as silence.
const silentWhy = "G8 and G12: three readings over the time for this fault, and the cluster's own detection"

// heartbeatTime is how long the cluster takes to detect a lost node.
func heartbeatTime(info wmi.Info) time.Duration {
	return info.SameSubnetDelay * time.Duration(info.SameSubnetThreshold)
}

// reportOnly, neverActs and neverAgain belong to the classes on which Hypervigil never acts.
func reportOnly(in *Input, _ *evidence.Snapshot) Verdict {
	return refuse(reasonReportsOnly, "Hypervigil has no recovery action for %s faults", in.Subject.Fault)
}

func neverActs(*config.Policy, wmi.Info) (time.Duration, string) {
	return never, "this fault is only reported"
}

func neverAgain(*Input, *evidence.Snapshot) (again, known bool) { return false, true }
