package guard

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// The limits for a VM that lacks processor time or memory.
const (
	// resourceSpan is the time from the first to the last of G8's three samples. Each is a mean over at least 10 s.
	resourceSpan = 40 * time.Second
	// busyPercent is the load from which the processors of a host, or those of one VM, count as used up. We chose it above 80
	// %, the load from which even the least aggressive level of the cluster's own balancer acts (roomPercent).
	busyPercent = 90
	// roomPercent is how busy a destination may be with the VM. Above that the cluster's balancer would move a VM away again
	// (learn.microsoft.com, "AutoBalancerLevel": CLUSTER_AUTO_BALANCER_LEVEL_LOW balances if processors or memory exceed 80
	// %).
	roomPercent = 80
	// pressurePercent is the average pressure of the memory balancer from which a host cannot give its VMs the memory that
	// they want (learn.microsoft.com, archive of Virtual PC Guy's blog, "Looking at Dynamic Memory Performance Counters", 1
	// September 2010: below 100 there is enough).
	pressurePercent = 100
	// slowLogin is how long a login with its first query may take until it counts as slow: the exporter's own probe gives up
	// then.
	slowLogin = time.Second
)

// The cluster's own balancer (learn.microsoft.com, "AutoBalancerMode": 0 disabled, 1 on node join only, 2 on node join and
// every 30 minutes; "AutoBalancerLevel": 1 to 3). Windows Server 2016 and later have it.
const (
	balancesAlways = 2
	balancerTime   = 30 * time.Minute
	// balancerMargin is the time for its live migration.
	balancerMargin = 5 * time.Minute
)

func resourceClass() FaultClass {
	return FaultClass{
		Fault:   evidence.Resource,
		Symptom: "too little CPU or memory",
		Title:   "%s has too little CPU time or memory",
		Past:    "%s had too little CPU time or memory",
		Fails:   "CPU or memory run out",
		Shared:  SharedByNode,
		Several: "%[1]s on node %[3]s have too little CPU time or memory",
		Brief:   "too little CPU time or memory",
		Alert:   "SQLServerStarved",
		Paged:   true,
		Starved: true,
		Timeout: 8 * time.Second,
		Over:    relief,
		gone:    (*Input).relieved,
		needs:   []evidence.Field{evidence.FieldDiagnostics, evidence.FieldLoads},
		confirm: func(in *Input, _ *evidence.Snapshot) Verdict { return in.starved() },
		Observe: func(*config.Policy) time.Duration { return resourceSpan * silentSnapshots / (silentSnapshots - 1) },
		least: func(_ *config.Policy, info wmi.Info) (time.Duration, string) {
			if info.AutoBalancerMode >= balancesAlways {
				return balancerTime + balancerMargin, "G11: the cluster balances its load first"
			}
			return resourceSpan, "G8: three readings over the time for this fault"
		},
		again: func(in *Input, r *evidence.Snapshot) (again, known bool) { return shown(in.pressed(r)) },
	}
}

// reasonGuestStarved is G8's reason for a VM that has used up its own resources on a host that has more. No other host would
// give it more, so that an operator has to.
const reasonGuestStarved = "guest_starved"

// beyond reports whether no rung could help, so that only an operator can.
func (v Verdict) beyond() bool { return v.Guard == "G8" && v.Reason == reasonGuestStarved }

// starved is G8 for the class resource. In three samples in a row the host or the VM had no processor time or memory left,
// and SQL Server suffered from it. SQL Server still serves, so that a login disproves nothing; the end of the pressure does.
func (in *Input) starved() Verdict {
	v := in.agreed(silentSnapshots, resourceSpan, nil, in.pressed)
	if v.Outcome != Pass {
		return v
	}
	if host := in.agreed(silentSnapshots, resourceSpan, nil, in.hostPressed); host.Reason != reasonGuestStarved {
		return host
	}
	return propose(reasonGuestStarved, "a live migration would not help: %s", v.Detail).
		withHint("give the VM more (Set-VMProcessor, Set-VMMemory), or stop what uses up its resources")
}

// pressed confirms that the host or the VM itself has nothing left, and that SQL Server suffers from it.
func (in *Input) pressed(r *evidence.Snapshot) Verdict {
	p := PressureOf(r)
	switch {
	case p.Unread != "":
		return in.unreadable(p.Unread)
	case !p.Any():
		return hold("pressure_gone", in.retrySoon(), "neither the host nor the VM is overloaded: %s", p.Seen)
	}
	s := SufferingOf(r)
	switch {
	case s.How != "":
		return pass("%s, and %s", cmp.Or(p.Host, p.Guest), s.How)
	case s.Unread != "":
		return in.unreadable(s.Unread)
	}
	return hold("not_suffering", in.retrySoon(), "%s, but SQL Server is healthy: it reports enough memory and accepts logins quickly",
		cmp.Or(p.Host, p.Guest))
}

// hostPressed is pressed, but only if it is the host that has nothing left.
func (in *Input) hostPressed(r *evidence.Snapshot) Verdict {
	v := in.pressed(r)
	if v.Outcome == Pass && PressureOf(r).Host == "" {
		return hold(reasonGuestStarved, in.retrySoon(), "%s", v.Detail)
	}
	return v
}

// relief says whether the fault is over. The fault is an overload from which SQL Server suffers, so it ends with either of the two.
// After a move of ours both must be gone, because one would bring the other back.
func relief(r *evidence.Snapshot, acted bool) Relief {
	pressure := PressureOf(r)
	suffering := SufferingOf(r)
	calm := pressure.Unread == "" && !pressure.Any()
	serves := suffering.Unread == "" && suffering.How == ""
	over := calm || serves
	if acted {
		over = calm && serves
	}
	if over {
		return Relief{Over: true}
	}
	if wrong := cmp.Or(pressure.Host, pressure.Guest, suffering.How); wrong != "" {
		return Relief{Wrong: wrong}
	}
	return Relief{Unread: cmp.Or(pressure.Unread, suffering.Unread)}
}

// Pressure is the load of a VM and its host in one snapshot. If the host is overloaded, the state of the VM does not matter.
type Pressure struct {
	Host   string // why the host counts as overloaded; empty if it is not
	Guest  string // why the VM itself does
	Seen   string // what was read
	Unread string // what could not be read; the others are empty then
}

// Any reports whether the host or the VM is overloaded.
func (p Pressure) Any() bool { return p.Host != "" || p.Guest != "" }

// PressureOf reads the load from a snapshot: that of the VM's host, and that of the VM as its host reports it.
func PressureOf(r *evidence.Snapshot) Pressure {
	vm := r.Host.Value
	switch {
	case !r.Host.Known():
		return Pressure{Unread: "cannot read the state of the VM from its host: " + r.Host.Why()}
	case vm.State != wmi.VMRunning:
		return Pressure{Seen: fmt.Sprintf("the VM is %s, not running", vm.State)}
	}
	load, asked := r.Loads[vm.Host]
	if !load.Known() {
		why := "it was not read"
		if asked {
			why = load.Why()
		}
		return Pressure{Unread: "cannot read the load of host " + vm.Host + ": " + why}
	}
	l := load.Value
	own := int(vm.ProcessorLoad) // of its own processors it uses at least that
	if l.VM != nil {
		own = max(own, percent(*l.VM))
	}
	p := Pressure{Seen: fmt.Sprintf("host %s %s, the VM's processors at %d %%", vm.Host, describeLoad(l), own)}
	switch {
	case percent(l.Busy) >= busyPercent:
		p.Host = fmt.Sprintf("the processors of host %s are at %d %% (over %s)", vm.Host, percent(l.Busy), display.Duration(l.Over))
	case percent(l.Pressure) >= pressurePercent:
		p.Host = fmt.Sprintf("host %s has less memory than its VMs want (pressure %d %%)", vm.Host, percent(l.Pressure))
	}
	switch {
	case own >= busyPercent:
		p.Guest = fmt.Sprintf("the VM's processors are at %d %%, while those of host %s are at %d %%", own, vm.Host, percent(l.Busy))
	case vm.MemoryAvailable != nil && *vm.MemoryAvailable < 0:
		p.Guest = fmt.Sprintf("the VM wants more memory than it has (%d %% available), while the memory pressure of host %s is %d %%",
			*vm.MemoryAvailable, vm.Host, percent(l.Pressure))
	}
	return p
}

// Suffering says whether SQL Server lacks resources in one snapshot.
type Suffering struct {
	How    string // empty if it does not
	Unread string // what could not be read; How is empty then
}

// SufferingOf reads from a snapshot whether SQL Server lacks resources: it reports so itself, or logins take too long.
func SufferingOf(r *evidence.Snapshot) Suffering {
	login := r.Login
	report := r.Diagnostics
	state, word, hasState := report.Value.Resources()
	switch {
	case report.Known() && hasState && report.Value.Scarce():
		return Suffering{How: fmt.Sprintf("SQL Server reports %s for its component resource (state %d)", word, state)}
	case login.Known() && login.Value.Up && login.Value.Took > slowLogin:
		return Suffering{How: fmt.Sprintf("a login takes %s (limit %s)", login.Value.Took.Round(time.Millisecond), slowLogin)}
	case Hangs(login):
		return Suffering{How: "logins time out (" + login.Value.Reason.Describe() + ")"}
	case !report.Known():
		return Suffering{Unread: "cannot read the health report of SQL Server (sp_server_diagnostics): " + report.Why()}
	case !login.Known():
		return Suffering{Unread: "cannot try a login to SQL Server: " + login.Why()}
	case !hasState:
		return Suffering{Unread: "sp_server_diagnostics reports no state for its component resource"}
	}
	return Suffering{}
}

// percent of a share, rounded down so that it is never exaggerated.
func percent(share float64) int { return int(share*100 + 1e-9) }

// describeLoad says how busy a host is.
func describeLoad(l evidence.Load) string {
	return fmt.Sprintf("has its processors at %d %% and memory pressure at %d %%", percent(l.Busy), percent(l.Pressure))
}

// managed is how the groups begin that System Center Virtual Machine Manager creates for its VMs ("SCVMM SQL01 Resources").
// It "automatically disables the VM Load Balancing feature when Dynamic Optimization is enabled"
// (techcommunity.microsoft.com, "Failover Cluster VM Load Balancing in Windows Server 2016").
const managed = "SCVMM "

// balancer is G11 for a VM that lacks resources. A cluster that balances its load every half hour moves VMs away from a busy
// host itself and goes first. Its level (AutoBalancerLevel) does not matter: even the least aggressive one acts at a lower
// load than this class.
func (in *Input) balancer() Verdict {
	mode := in.Info.AutoBalancerMode
	switch {
	case in.Info.AutoBalancerLevel == 0: // no such level: it was not read, or this version of Windows has none
		return hold(reasonNeverRead, in.retrySoon(), "cannot read whether the cluster balances its load itself (AutoBalancerMode)")
	case mode == 0 && strings.HasPrefix(in.Group, managed):
		return propose("vmm", "Virtual Machine Manager may move the VM itself (dynamic optimization of clustered role %q)",
			in.Group).
			withHint("move the VM in Virtual Machine Manager, or approve the action")
	case mode < balancesAlways:
		return pass("no instance in the VM is clustered, and the cluster does not balance its load by itself (AutoBalancerMode %d)", mode)
	case in.Opened.IsZero():
		return hold(reasonNeverRead, in.retrySoon(), "the cluster may still move the VM itself: the alert has no start time")
	}
	if over := in.Opened.Add(balancerTime + balancerMargin); in.Now.Before(over) {
		return hold("load_balancing", over,
			"the cluster has time until %s to move the VM itself, because it balances its load every %s (AutoBalancerMode %d)",
			in.clock(over), display.Duration(balancerTime), mode).
			withHint("wait; Hypervigil continues then. To let only Hypervigil handle this, run:").withCommand("(Get-Cluster).AutoBalancerMode = 1")
	}
	return pass("the cluster balances its load every %s, but did not move the VM", display.Duration(balancerTime))
}

// expected is how busy a node would be with the VM on it, judged by what the VM uses now. It may want more; how much is
// unknown. ok is false if something was not read, and why says what.
func (in *Input) expected(node string, r *evidence.Snapshot) (busy float64, why string, ok bool) {
	load := r.Loads[node]
	if !load.Known() {
		return 0, "did not report its load: " + load.Why(), false
	}
	vm := r.Host.Value
	vmLoadKnown := r.Host.Known() && !vm.LoadUntold
	processorsKnown := vm.Processors != 0 && load.Value.Processors != 0
	if !vmLoadKnown || !processorsKnown {
		return 0, "cannot be compared: the load of the VM, or the number of processors of the VM or of the node, is unknown", false
	}
	added := usedProcessors(vm, r.Loads[vm.Host].Value) / float64(load.Value.Processors)
	return load.Value.Busy + added, "", true
}

// usedProcessors is how many processors a VM keeps busy. ProcessorLoad may be a share of its own processors or of those of its host.
// Without the host's counters for the VM, the larger meaning counts that is possible.
func usedProcessors(vm wmi.VirtualMachine, host evidence.Load) float64 {
	reported := float64(vm.ProcessorLoad) / 100
	own := float64(vm.Processors)
	switch {
	case host.VM != nil:
		return max(*host.VM, reported) * own
	case vm.MayBeShareOfHost(host.Processors):
		return min(own, reported*max(own, float64(host.Processors)))
	}
	return reported * own
}

// loaded says why a node is too busy for the VM; the reason is empty if it is not.
func (in *Input) loaded(node string, r *evidence.Snapshot) (reason, detail string) {
	busy, why, ok := in.expected(node, r)
	switch load := r.Loads[node].Value; {
	case !ok:
		return reasonUnreadable, why
	case percent(busy) > roomPercent:
		return "processors", fmt.Sprintf("%s, and would be at %d %% with this VM (limit %d %%)", describeLoad(load), percent(busy), roomPercent)
	case percent(load.Pressure) >= pressurePercent:
		return "pressure", fmt.Sprintf("has less memory than its VMs want (pressure %d %%)", percent(load.Pressure))
	}
	return "", ""
}

// busier orders nodes for a VM that lacks resources: the least busy first, unknown ones last.
func (in *Input) busier(a, b string, r *evidence.Snapshot) int {
	const unknown = 1000
	left := func(node string) int {
		if busy, _, ok := in.expected(node, r); ok {
			return percent(busy)
		}
		return unknown
	}
	return cmp.Compare(left(a), left(b))
}

// spares reports whether a command leaves SQL Server running. With a lack of resources it still serves, so that nothing may
// stop it: only a live migration is allowed, and what cancels that.
func spares(cmd remedy.Command) bool {
	liveMigration := cmd.Method == remedy.MoveGroup && cmd.How == remedy.Live
	return liveMigration || cmd.Method == remedy.CancelOperation
}

func describeCommand(c remedy.Command) string {
	if c.How != "" {
		return string(c.Method) + " (" + string(c.How) + ")"
	}
	return string(c.Method)
}

// relieved says right before the move whether SQL Server still lacks resources. The second result is false if it does. The
// load of the host is not read again: its counters may take longer than this reading may be old.
func (in *Input) relieved(snap *evidence.Snapshot) (Verdict, bool) {
	switch s := SufferingOf(snap); {
	case s.How != "":
		return Verdict{}, false
	case s.Unread != "":
		return hold(reasonUnreadable, in.retrySoon(), "%s", s.Unread), true
	}
	return refuse("clean", "SQL Server has enough resources again: it reports no shortage and accepts logins quickly"), true
}
