package simulate

import (
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/lab/model"
)

// Stories are groups of events that belong together and lead somewhere.

// any chooses one of them. Most break SQL Server in a way that an action may repair, because without a fault nothing is decided.
func (g *generator) any() {
	vm := g.vm()
	switch {
	case g.served && g.IntN(10) > 0:
		g.services()
		return
	case strings.HasPrefix(g.policy, "mode: propose") && g.IntN(3) == 0:
		g.approval(vm)
		return
	case g.climbing && g.IntN(4) > 0:
		g.climb(vm)
		return
	case len(g.prone) > 0 && g.IntN(2) == 0:
		g.breakSomething(vm, g.prone...)
		return
	}
	switch g.IntN(38) {
	default:
		g.breakSomething(vm, model.ServiceCrash, model.ServiceCrash, model.ServiceCrash, model.SQLHang)
	case 0, 1, 2:
		g.breakSomething(vm, model.GuestCrash, model.GuestHang)
	case 3, 4:
		g.breakSomething(vm, model.SQLInternal)
	case 5, 6:
		g.breakSomething(vm, model.HostStarved, model.HostStarved, model.HostStarved, model.GuestStarved)
	case 7:
		g.breakSomething(vm, model.LANBoard)
	case 8:
		g.breakSomething(vm, full)
	case 9:
		g.breakSomething(vm, model.ServiceStop, model.HostPowerOff)
	case 10, 11: // each takes as long as four of the others
		g.fallen(vm)
	case 12, 13, 14:
		g.hand(vm)
	case 15:
		g.approval(vm)
	case 16:
		g.many()
	case 17:
		g.again(vm)
	case 18:
		g.identity(vm)
	case 19:
		g.oldStory(vm)
	case 20:
		g.relapse(vm)
	case 21:
		g.lost(vm)
	case 22:
		g.lonely(vm)
	case 23:
		g.remembered(vm)
	case 24:
		g.mute(vm)
	case 25:
		g.add(Op{Kind: opFalseAlert, VM: vm, Instance: g.instance(vm), What: one(g, "service", "hang", "guest", "network", "host", "storage",
			"database", "internal", "resource"), For: g.span(time.Second, 2*time.Minute)})
	case 36:
		g.unstarted(vm)
	case 37:
		g.followed(vm)
	}
}

// Troubles that the model does not have: SQL Server accepts no new logins, but serves its logged-in users.
const (
	full      = "full"      // it closes new connections, and counts batches
	exhausted = "exhausted" // it leaves new connections open, and its counter stands still
)

// exhaustedSeeds are the schedules that get the story of withoutWorkers.
var exhaustedSeeds = seeds{every: 71, rest: 12}

// onlyReportsSave is what a schedule reaches if a plan waits for an approval, and its SQL Server has no free worker.
const onlyReportsSave = "exhausted workers, proposed"

// withoutWorkers lets long statements take all workers of a SQL Server. Beside it, another instance may crash.
func (g *generator) withoutWorkers(seed uint64) {
	if !exhaustedSeeds.have(seed) {
		return
	}
	g.mostlyAlone()
	vm := g.vm()
	if g.coarse && g.IntN(2) == 0 {
		vm = twoInstances
		g.add(Op{Kind: opFault, What: model.ServiceCrash, VM: vm, Instance: g.instance(vm), At: g.span(0, 20*time.Second)})
		g.add(Op{Kind: opHeartbeat, VM: vm, For: 2 * time.Minute}) // so that the ladder may restart the VM
	}
	if g.IntN(4) == 0 {
		g.add(Op{Kind: opApprove, VM: vm, What: approveOnce, On: onOffered})
	}
	g.breakSomething(vm, exhausted)
}

// breakSomething breaks something that an action may repair, for long enough that one is decided, with up to two events that disturb it.
func (g *generator) breakSomething(vm string, faults ...string) {
	fault := Op{Kind: opFault, What: one(g, faults...), VM: vm, Instance: g.instance(vm), At: g.span(0, 4*time.Second)}
	decided := 5 * time.Second
	switch fault.What {
	case full, exhausted:
		fault.Kind = opFull
		fault.For = g.span(40*time.Second, 5*time.Minute)
		decided = time.Minute
	case model.SQLInternal:
		fault.Component = one(g, model.Components()...)
		decided = 40 * time.Second
	case model.SQLHang:
		decided = 40 * time.Second
	case model.GuestCrash, model.GuestHang, model.GuestStarved:
		decided = 80 * time.Second
	case model.LANBoard, model.HostStarved: // a move helps, if a node can take the VM
		decided = 80 * time.Second
		if g.IntN(3) == 0 {
			g.add(g.event(vm, opPlacement))
		}
	}
	for range one(g, 0, 1, 1, 2) {
		var o Op
		switch g.IntN(10) {
		case 0: // for long enough that the receiver's background readings see it
			g.add(g.work(vm))
			g.at += g.span(20*time.Second, time.Minute)
			continue
		case 1: // some readings fail
			o = g.event(vm, opBlindNode, opBlindGuest, opBlindSQL, opControls, opCut, opSlow, opAMDown, opAMHalf)
			o.At = g.span(0, decided)
		case 2, 3: // the situation changes while the receiver acts
			o = g.event(vm, opMigrate, opMove, opLock, opQueue, opSuspend, opStranger, opStart, opStop, opServe, opSlow, opPause, opTakeover,
				opHand, opLedger)
			o.For = min(o.For, 20*time.Second)
			o.On = one(g, onPlanned, onPlanned, onIssued, onObserved, onVerified)
		case 4:
			o = g.event(vm, opCrash)
			o.On = one(g, append(points(), onIssued, onIssued)...) // the most critical step
		case 5:
			o = g.event(vm, opOutcome, opOutcome, opMoves)
		case 6: // the cluster or its administrators are at work
			o = g.event(vm, opSuspend, opDrain, opMove, opMigrate, opLock, opQueue, opEmbedded, opSplit, opSplit, opQuorum, opStranger, opPlacement,
				opPlacement)
		case 7:
			o = g.event(vm, opLose, opDouble, opLate, opWebhook, opSilence, opSkew, opStale, opUnseen)
		case 8: // it ends by itself, soon or after the decision
			fault.For = g.span(500*time.Millisecond, decided+20*time.Second)
			continue
		case 9: // something else fails as well
			o = g.event(vm, opFault, opFault, opHeartbeat, opDisable)
			o.Node = ""
			o.What = one(g, model.ServiceCrash, model.SQLHang, model.JobsFail, model.JobsHang, model.JobsLate)
			o.At = g.span(0, decided)
		}
		g.add(o)
	}
	g.add(fault)
	g.at += decided + g.span(0, 25*time.Second)
	g.add(Op{Kind: opAck}) // the last op; those that wait for a point are dropped after it
}

// sick crashes or hangs SQL Server.
func (g *generator) sick(vm string) {
	g.breakSomething(vm, model.ServiceCrash, model.ServiceCrash, model.SQLHang)
}

// hand has operators do planned work, alone, or while something is in progress or fails, and take over incidents.
func (g *generator) hand(vm string) {
	switch g.IntN(5) {
	case 0:
		g.add(g.work(vm))
		g.at += g.span(30*time.Second, 50*time.Second)
	case 1, 2:
		g.add(g.event(vm, opSuspend, opDrain, opLock, opQueue, opSplit, opQuorum, opPause))
	}
	o := g.event(vm, opHand, opHand, opHand, opTakeover)
	if o.Kind == opTakeover || g.IntN(4) == 0 {
		o.On = one(g, points()...)
	}
	g.add(o)
	if g.IntN(4) == 0 {
		d := g.event(vm, opCrash, opMigrate, opStop, opLock, opSuspend, opPause, opTakeover)
		d.On = one(g, onPlanned, onIssued, onObserved, onVerified)
		g.add(d)
	}
	if o.On != "" || g.IntN(3) == 0 {
		g.sick(vm)
		return
	}
	g.at += g.span(20*time.Second, 70*time.Second)
	g.add(Op{Kind: opAck})
}

// approval has an administrator approve or reject what is proposed, if the policy proposes anything.
func (g *generator) approval(vm string) {
	how := one(g, approveOnce, approveOnce, approveOnce, approveTwice, approveTwice, approveStale, approveStranger, approveChanged,
		approveChanged, approveLate)
	g.add(Op{Kind: one(g, opReject, opApprove, opApprove, opApprove), VM: vm, What: how, On: onOffered})
	g.add(Op{Kind: opFault, What: one(g, model.ServiceCrash, model.ServiceCrash, model.SQLHang), VM: vm, Instance: g.instance(vm)})
	g.at += g.span(10*time.Second, 20*time.Second)
	switch {
	case how == approveLate:
		g.at += approveFor
	case g.IntN(3) == 0: // an unused approval changes the proposal, and a second administrator approves that
		g.add(Op{Kind: opApprove, VM: vm, What: one(g, approveOnce, approveStale)})
		g.at += g.span(5*time.Second, 15*time.Second)
	}
	g.add(Op{Kind: opAck})
}

// many crashes or hangs several SQL Servers at once, as stalled storage does.
func (g *generator) many() {
	what := one(g, model.ServiceCrash, model.ServiceCrash, model.SQLHang)
	for n := range 2 + g.IntN(3) {
		g.add(Op{
			Kind: opFault, What: what, VM: []string{"SQL01", "SQL03", "SQL02", "SQL04"}[n], At: g.span(0, 3*time.Second),
			For: one(g, 0, g.span(10*time.Second, time.Minute)),
		})
	}
}

// again crashes the same SQL Server several times, which tests limits and cool-downs.
func (g *generator) again(vm string) {
	q := g.instance(vm)
	for range 2 + g.IntN(4) {
		g.add(Op{Kind: opFault, What: one(g, model.ServiceCrash, model.ServiceCrash, model.SQLHang), VM: vm, Instance: q})
		g.at += g.span(15*time.Second, 80*time.Second)
	}
}

// forgotten pauses a VM for longer than an incident may wait, and crashes SQL Server meanwhile. After the pause, it must be
// repaired.
func (g *generator) forgotten(vm string) {
	d := g.span(65*time.Minute, 80*time.Minute)
	g.add(Op{Kind: opPause, VM: vm, For: d})
	g.add(Op{Kind: opFault, What: model.ServiceCrash, VM: vm, Instance: g.instance(vm), At: time.Second})
	g.at += d
	g.add(Op{Kind: opAck})
}

// identity makes the addresses of a VM lead to another VM, whose SQL Server crashes.
func (g *generator) identity(vm string) {
	other := one(g, "SQL02", "SQL03", "SQL04")
	if other == vm {
		other = "SQL01"
	}
	g.add(Op{Kind: opSwap, VM: vm, What: other, For: g.span(20*time.Second, 2*time.Minute)})
	g.add(Op{Kind: opFault, What: model.ServiceCrash, VM: other, At: g.span(0, 3*time.Second)})
}

// oldStory has an alert that began before the last action ended and becomes true only later.
func (g *generator) oldStory(vm string) {
	q := g.instance(vm)
	g.add(Op{Kind: opFalseAlert, VM: vm, Instance: q, What: "service", For: 4 * time.Minute})
	g.add(Op{Kind: opFault, What: model.SQLHang, VM: vm, Instance: q, At: g.span(time.Second, 3*time.Second)})
	g.at += g.span(70*time.Second, 100*time.Second)
	g.add(Op{Kind: opFault, What: model.ServiceCrash, VM: vm, Instance: q})
}

// relapse crashes SQL Server right after its repair, or makes its restart fail, and has an operator acknowledge that.
func (g *generator) relapse(vm string) {
	q := g.instance(vm)
	g.add(Op{Kind: opOutcome, What: one(g, outcomeDies, outcomeNever, outcomeFails)})
	g.add(Op{Kind: opFault, What: model.ServiceCrash, VM: vm, Instance: q})
	g.add(Op{Kind: opStart, VM: vm, Instance: q, At: 40 * time.Second})
	if g.IntN(2) == 0 {
		g.add(Op{Kind: opAck, At: 55 * time.Second})
	}
	g.at += g.span(60*time.Second, 80*time.Second)
	g.add(Op{Kind: opFault, What: model.ServiceCrash, VM: vm, Instance: q})
}

// lonely makes a host unreachable for the receiver, while the cluster sees it up, and has the cluster give up one of its
// groups.
func (g *generator) lonely(vm string) {
	d := one(g, g.span(20*time.Second, 2*time.Minute), g.span(320*time.Second, 400*time.Second))
	for _, v := range g.spec.VMs {
		if v.Name == vm {
			g.add(Op{Kind: opBlindNode, VM: vm, Node: v.Node, For: d})
		}
	}
	g.add(Op{Kind: one(g, opGiveUp, opGiveUp, opFalseAlert), VM: vm, What: "host", For: d, At: time.Second})
	g.at += d
}

// remembered pauses a VM or blocks its recovery, restarts the receiver, and crashes SQL Server after the hold-off. The pause
// or the block must still count.
func (g *generator) remembered(vm string) {
	q := g.instance(vm)
	if g.IntN(2) == 0 {
		g.add(Op{Kind: opPause, VM: vm, For: g.span(100*time.Second, 200*time.Second)})
	} else {
		g.add(Op{Kind: opOutcome, What: one(g, outcomeNever, outcomeFails)})
		g.add(Op{Kind: opFault, What: model.ServiceCrash, VM: vm, Instance: q})
		g.add(Op{Kind: opStart, VM: vm, Instance: q, At: 40 * time.Second})
		g.at += 50 * time.Second
	}
	g.add(Op{Kind: opCrash, What: "after", For: time.Second, At: 5 * time.Second})
	g.at += g.span(60*time.Second, 70*time.Second)
	g.add(Op{Kind: opFault, What: model.ServiceCrash, VM: vm, Instance: q})
}

// restarted breaks SQL Server or its guest while work is in progress, and restarts the receiver before or during its
// reaction. What can no longer be read must not be forgotten, and an old decision must not be carried out.
func (g *generator) restarted(vm string) {
	g.add(g.work(vm))
	g.at += g.span(20*time.Second, 80*time.Second)
	crash := g.event(vm, opCrash)
	if g.IntN(2) == 0 {
		crash.On = one(g, points()...)
	} else {
		crash.At = g.span(5*time.Second, 70*time.Second)
	}
	g.add(crash)
	g.add(Op{Kind: opApprove, VM: vm, What: approveOnce, On: onOffered})
	g.breakSomething(vm, model.SQLHang, model.SQLHang, model.SQLInternal, model.ServiceCrash, model.GuestHang)
	g.at += time.Minute
	g.add(Op{Kind: opAck})
}

// mute stops Watchdog, and crashes SQL Server at about the time when the receiver must have noticed. The alert itself
// arrives.
func (g *generator) mute(vm string) {
	d := g.span(150*time.Second, 300*time.Second)
	g.add(Op{Kind: opMute, For: d + g.span(0, 2*time.Minute)})
	g.at += d
	g.sick(vm)
}

// lost powers off a host for good, and then others, until the cluster reaches its failover limit.
func (g *generator) lost(vm string) {
	for range 1 + g.IntN(3) {
		g.add(Op{Kind: opFault, What: model.HostPowerOff, VM: vm, For: one(g, 0, 40*time.Second)})
		g.at += g.span(25*time.Second, 50*time.Second)
	}
}

// fallen powers off a host while one of its groups cannot start anywhere. The cluster tries and gives up; the obstacle
// disappears later, or never. After the cluster's own time, the group still has to be started.
func (g *generator) fallen(vm string) {
	g.add(Op{Kind: opBroken, VM: vm, For: one(g, 0, g.span(30*time.Second, 4*time.Minute), g.span(30*time.Second, 4*time.Minute))})
	if g.IntN(6) == 0 {
		g.add(g.event(vm, opOutcome))
	}
	g.add(Op{Kind: opFault, What: model.HostPowerOff, VM: vm, At: time.Second})
	if g.IntN(2) == 0 { // a late alert: the time after the cluster's move ends before the time that the cluster has for itself
		blind := g.span(25*time.Second, 50*time.Second)
		g.add(Op{Kind: opUnseen, At: time.Second, For: blind})
		g.at += blind
	}
	g.at += g.span(320*time.Second, 340*time.Second)
}

// climb ends a guest, or a SQL Server in a guest without a heartbeat, and makes the host refuse the restart for a reason of
// its own, which justifies a move.
func (g *generator) climb(vm string) {
	if g.IntN(8) > 0 {
		g.add(Op{Kind: opOutcome, What: outcomeNode})
	}
	if g.IntN(3) > 0 {
		g.breakSomething(vm, model.GuestCrash, model.GuestHang)
		return
	}
	g.add(Op{Kind: opHeartbeat, VM: vm})
	g.sick(vm)
	g.at += g.span(40*time.Second, 80*time.Second)
	g.add(Op{Kind: opAck})
}
