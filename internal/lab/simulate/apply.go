package simulate

import (
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/simulate/gateway"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// apply carries out one op, or queues it until its point is reached.
func (r *run) apply(o Op) {
	if o.On != "" {
		r.waiting = append(r.waiting, o)
		return
	}
	r.trace.add(r.now, "op: %s", o)
	r.result.count(eventsTable, string(o.Kind))
	v := r.Model.VM(o.VM)
	r.expectUnhindered(o)
	switch o.Kind {
	case opRelay:
		r.stall(o)
	case opReplica:
		r.runAsReplica(v, o.For)
	case opBackdate:
		r.Backdate(v.Servers[0].Service())
	case opService:
		r.befall(o)
	case opFault:
		r.fault(o)
	case opFalseAlert:
		for _, a := range r.alerts.list {
			aboutIt := a.Name == o.VM && (a.Instance == o.Instance || a.Instance == evidence.NoInstance)
			if aboutIt && string(a.Fault) == o.What {
				a.lied = r.now.Add(o.For)
			}
		}
	case opBlindNode, opSuspend, opDrain, opSplit, opQuorum, opStranger:
		r.disturb(o.Kind, o.Node, o.For)
		if o.Kind == opDrain {
			r.drain(o.Node)
		}
	case opBlindGuest, opBlindSQL, opSilence, opLock, opQueue, opEmbedded:
		r.disturb(o.Kind, o.VM, o.For)
	case opControls, opCut, opSlow, opAMDown, opAMHalf, opWebhook, opLose, opDouble, opUnseen, opLate, opLedger, opMute:
		r.disturb(o.Kind, "", o.For)
		if o.Kind == opLedger {
			r.withoutQuorum(o.For)
		}
	case opSwap:
		r.SwapAddresses(o.VM, o.What, o.For)
	case opSkew:
		r.ahead = o.For
		r.disturb(o.Kind, "", 3*time.Minute)
	case opStale:
		for _, a := range r.alerts.list {
			if a.Name == o.VM && !a.last.IsZero() {
				r.alerts.deliver(a, true, a.last)
			}
		}
	case opStop:
		if _, err := r.Model.Inject(model.Request{Fault: model.ServiceStop, VM: o.VM, Instance: o.Instance}); err == nil {
			r.judge.stopped(v, o.Instance, r.now)
		}
	case opStart:
		if s := v.Server(o.Instance); s != nil && v.Guest == model.GuestRunning && s.Service().State == wmi.ServiceStopped {
			r.Model.StartService(v, s.Service())
		}
	case opServe:
		for _, in := range r.Model.Injected() {
			if in.Request.Fault == model.HostStarved && in.Request.Node == v.Owner {
				r.Model.Heal(in.ID)
				continue
			}
			if f := in.Request.Fault; (f == model.SQLHang || f == model.SQLInternal) && in.Request.VM == o.VM {
				r.Model.Heal(in.ID)
				if f == model.SQLInternal {
					r.wellSince[v.Server(in.Request.Instance)] = r.now
				}
			}
		}
	case opDisable:
		if s := v.Server(o.Instance); s != nil {
			s.Service().StartMode = "Manual"
		}
	case opHeartbeat:
		if r.spec.CheckHeartbeat { // the cluster answers with a restart, and then with a failover
			r.judge.faults[o.VM]++
		}
		r.Model.StopHeartbeat(v)
		if o.For > 0 {
			r.after(o.For, func() { r.Model.Beat(v) })
		}
	case opSetup:
		v.At.Setup = r.now
		r.after(o.For, func() { v.At.Setup = time.Time{} })
	case opRestore:
		if s := v.Server(o.Instance); s != nil && s.Up {
			s.Restore = true
			r.after(o.For, func() { s.Restore = false })
		}
	case opFull:
		if s := v.Server(o.Instance); s != nil && s.Up {
			r.judge.struck[v.Name]++
			r.Fill(s, true)
			if o.What == exhausted {
				r.Exhaust(s)
			}
			r.after(o.For, func() { r.Fill(s, false) })
		}
	case opOpen:
		if s := v.Server(o.Instance); s != nil && s.Up {
			s.Open = r.now
			s.RollingBack = o.What == "rollback"
			began := r.now
			r.after(o.For, func() {
				if s.Up && s.Open.Equal(began) {
					s.Open = time.Time{}
					s.RollingBack = false
				}
			})
		}
	case opBroken:
		v.Broken = true
		if o.For > 0 {
			r.after(o.For, func() { v.Broken = false })
		}
	case opMoves:
		v.NextMove = model.Moves{Stuck: o.What == "stuck", Fails: o.What == "fails"}
	case opPlacement:
		r.arrange(v, o)
	case opMove, opMigrate:
		r.move(v, o.Node, o.Kind == opMove)
	case opGiveUp:
		r.giveUp(v, o.For)
	case opPause:
		p := guard.Pause{
			ID: "p" + o.VM, Cluster: r.spec.Cluster, VM: o.VM, Owner: "ada", Reason: "patching",
			Since: r.now, Expires: r.now.Add(o.For),
		}
		if o.What == "cluster" {
			p.ID = "cluster"
			p.VM = ""
		}
		r.handle(incident.PauseSet{At: incident.At(r.now), Pause: p})
	case opMaintenance:
		r.startMaintenance(o)
	case opSlowLog:
		r.slowLog(o)
	case opRecovery:
		r.setRecovery(o)
	case opStopAgent:
		r.stopAgent(o)
	case opPassword:
		r.wrongPassword(o)
	case opAck:
		r.acknowledge()
	case opApprove:
		r.approves(o)
	case opReject:
		r.rejects(o)
	case opTakeover:
		r.takesOver(o)
	case opHand:
		r.byHand(o)
	case opOutcome:
		r.outcomes = append(r.outcomes, o)
	case opCrash:
		r.crash(o.For)
	case opClock:
		r.clockSetBack(o.For)
	case opJump:
		r.jump(o)
	case opOverload:
		r.disturb(o.Kind, o.What, o.For)
	case opCopy:
		r.keepCopy()
	case opReplace:
		r.replace(o)
	}
}

// disturb starts a disturbance that ends after d.
func (r *run) disturb(k Kind, name string, d time.Duration) {
	r.StartOutage(gateway.Outage(k), name, d)
}

// is reports whether a disturbance is active.
func (r *run) is(k Kind, name string) bool { return r.Is(gateway.Outage(k), name) }

// ambush returns the op that waits for a point, if there is one.
func (r *run) ambush(p Point) (Op, bool) {
	for n, o := range r.waiting {
		if o.On == p {
			r.waiting = slices.Delete(slices.Clone(r.waiting), n, n+1)
			o.On = ""
			return o, true
		}
	}
	return Op{}, false
}

// fault injects a fault into the model. An impossible one is skipped: a dead guest cannot crash.
func (r *run) fault(o Op) {
	in, err := r.Model.Inject(model.Request{Fault: o.What, VM: o.VM, Node: o.Node, Instance: o.Instance, Component: o.Component})
	if err != nil {
		return
	}
	if o.What == model.AgentFollows { // most policies watch a recovered SQL Server only for seconds
		r.Model.VM(in.Request.VM).Server(in.Request.Instance).Service().Followed = time.Duration(2+r.rnd.IntN(14)) * time.Second
	}
	if o.What == model.HostStarved {
		r.starve(o)
	}
	r.result.count(eventsTable, "fault "+o.What)
	r.judge.injected(in)
	var s *model.Server
	if o.What == model.SQLInternal {
		s = r.Model.VM(o.VM).Server(o.Instance)
		r.Sicken(s)
	}
	if o.For > 0 {
		r.after(o.For, func() {
			r.Model.Heal(in.ID)
			if o.What == model.SQLInternal {
				r.wellSince[s] = r.now
			}
		})
	}
}

// drain migrates a node's VMs away, live and one after the other.
func (r *run) drain(node string) {
	for n, v := range r.Model.VMs {
		if v.Owner != node || v.Local() {
			continue
		}
		r.after(time.Duration(n+2)*time.Second, func() {
			for _, to := range r.Model.Nodes {
				if to.Name != node && v.Owner == node {
					r.move(v, to.Name, false)
				}
			}
		})
	}
}

// move is done by a person: the VM is saved, moved and resumed, or migrated live, which the guest does not notice.
func (r *run) move(v *model.VM, to string, save bool) {
	n := r.Model.Node(to)
	from := r.Model.Node(v.Owner)
	canLeave := from.Powered && v.GroupState == wmi.GroupOnline
	canArrive := n.Powered && n.State == wmi.NodeUp
	if v.Owner == to || !canLeave || !canArrive {
		return
	}
	hasReplica := v.Partner != nil && v.Partner.Owner == to
	if hasReplica || n.VolumeFull {
		return
	}
	r.judge.movedByHand(v)
	if save {
		r.Model.MoveGroup(v, to, wmi.VMSave, 0)
		return
	}
	v.Owner = to
}

// giveUp simulates a cluster that has reached its failover limit: the group is failed, and its owner is healthy.
func (r *run) giveUp(v *model.VM, d time.Duration) {
	if v.GroupState != wmi.GroupOnline || v.State != wmi.VMRunning {
		return
	}
	r.Model.TakeOffline(v, wmi.VMTurnOff)
	v.State = wmi.VMOff
	v.GroupState = wmi.GroupFailed
	v.PersistentState = true
	r.after(d, func() {
		if v.GroupState == wmi.GroupFailed {
			r.Model.BringOnline(v)
		}
	})
}

// acknowledge acknowledges every failure that blocks the recovery of a VM.
func (r *run) acknowledge() {
	for _, vm := range r.Config.Clusters[0].VirtualMachines {
		allow := func(by string) {
			if by != "" {
				r.handle(incident.Acknowledged{At: incident.At(r.now), Incident: by, By: "ada"})
			}
		}
		id := evidence.VM{Cluster: r.spec.Cluster, Name: vm.Name}
		allow(r.state.Incidents.Latched(id))
		for _, s := range vm.Services {
			allow(r.state.Incidents.LatchedService(id, s.Name))
		}
	}
}

// quiet ends all disturbances, so that every incident can come to an end. Faults stay.
func (r *run) quiet() {
	r.trace.add(r.now, "all disturbances end")
	r.End()
	r.outcomes = nil
	r.waiting = nil
	for _, a := range r.alerts.list {
		a.lied = time.Time{}
	}
	for _, id := range r.judge.pauseIDs() {
		p := r.judge.pauses[id]
		p.Expires = r.now
		r.handle(incident.PauseSet{At: incident.At(r.now), Pause: p})
	}
	if r.judge.maintenance != nil {
		r.handle(incident.MaintenanceEnded{At: incident.At(r.now), ID: maintenanceID, By: approver})
	}
}

// callTimeout is how long the receiver's client waits for an answer (internal/recovery/remedy).
const callTimeout = 10 * time.Second

// send carries out a Send effect: the checks of the driver (the command's deadline) and of the site (never_touch), then the
// network and Windows.
func (r *run) send(e incident.Order) {
	r.judge.triesAgain(e)
	r.judge.sending(e)
	c := &call{run: r, Order: e, life: r.life, began: r.now}
	ofService := r.ofService(e.Command)
	if n := slices.IndexFunc(r.outcomes, func(o Op) bool { return ofService || !r.listed(o.VM, o.Instance) }); n >= 0 {
		c.outcome = r.outcomes[n]
		r.outcomes = slices.Delete(slices.Clone(r.outcomes), n, n+1)
	}
	r.trace.add(r.now, "command %s/%d: %s %s %s %s", e.Incident, e.Number, e.Command.Method, e.Command.VM, e.Command.What(), c.outcome.What)
	switch {
	case r.now.After(e.NotAfter):
		c.answer(0, remedy.Result{Failure: "stale"})
		return
	case r.spared(e.Command.VM.Name, layerOfMethod(e.Command.Method)):
		c.answer(0, remedy.Result{Failure: "never_touch"})
		return
	case c.outcome.What == outcomeKept:
		c.answer(oneWay, remedy.Result{Failure: string(dial.Refused)})
		return
	}
	r.judge.left(e)
	r.sentAfterLoss(e)
	switch c.outcome.What {
	case outcomeNever:
		c.lost()
		r.judge.landed(e)
	case outcomeLate:
		c.lost()
		r.after(c.outcome.For, func() { c.execute() })
	case outcomeAnswerLost:
		c.lost()
		r.after(oneWay, func() { c.execute() })
	default:
		r.after(oneWay+min(r.delay(evidence.FromHosts), callTimeout/2), c.arrive)
	}
}

// noMemory is Hyper-V's return value for a host without enough memory (learn.microsoft.com, root/virtualization/v2,
// "RequestStateChange method of the Msvm_ComputerSystem class").
const noMemory uint32 = 32778

// oneWay is the network latency of a command or its answer.
const oneWay = 8 * time.Millisecond

// call is one command under way.
type call struct {
	incident.Order
	run     *run
	outcome Op
	life    int // of the receiver that sent it; a restarted receiver gets no answer
	began   time.Time
	job     string // the Hyper-V job that the command started
}

// answer returns the result to the caller, if it is still running.
func (c *call) answer(after time.Duration, r remedy.Result) {
	w := c.run
	r.StartedAt = c.began
	w.later(after, c.life, func() {
		r.EndedAt = w.now
		w.judge.answered(c.Order)
		w.handle(incident.Commanded{At: incident.At(w.now), Incident: c.Incident, Number: c.Number, Result: r})
	})
}

// lost lets the caller's request time out.
func (c *call) lost() {
	c.answer(callTimeout-c.run.now.Sub(c.began), remedy.Result{Sent: true, Unknown: true, Failure: string(dial.QueryTimeout)})
}

// arrive carries out the command and sends the answer.
func (c *call) arrive() {
	r := c.run
	switch {
	case r.Unreachable(c.Command) != dial.Answered:
		r.judge.landed(c.Order)
		c.lost()
		return
	case c.outcome.What == outcomeNode && c.Command.Node != "":
		r.judge.landed(c.Order)
		code := noMemory
		if s, _ := c.Command.Method.Spec(); s.Target == remedy.Cluster {
			code = uint32(wmi.GroupVetoedTarget)
		}
		c.answer(oneWay, remedy.Result{Sent: true, Answered: true, Code: code})
		return
	case c.outcome.What == outcomeFails:
		r.judge.landed(c.Order)
		codes := refusals(c.Command)
		code := codes[r.rnd.IntN(len(codes))]
		c.answer(oneWay, remedy.Result{Sent: true, Answered: true, Code: code})
		return
	}
	code, ok := c.execute()
	if !ok { // the process has ended or the service does not exist: the client reports that nothing was done
		r.judge.undone(c.Order)
		c.answer(oneWay, remedy.Result{Failure: string(dial.Other)})
		return
	}
	c.answer(oneWay, r.Answer(c.Command, code, c.job))
	if c.outcome.What == outcomeDies {
		r.after(r.spec.Profile.ServiceStart+1500*time.Millisecond, func() {
			if v := r.Model.VM(c.Command.VM.Name); r.ofService(c.Command) {
				r.kill(v, v.Service(c.Command.Instance))
				return
			}
			_, _ = r.Model.Inject(model.Request{
				Fault: model.ServiceCrash, VM: c.Command.VM.Name,
				Instance: c.Command.Instance,
			}) // it may have crashed already
		})
	}
}

func (c *call) execute() (uint32, bool) {
	r := c.run
	r.judge.landed(c.Order)
	if r.Unreachable(c.Command) != dial.Answered {
		return 0, false
	}
	r.judge.lands(c.Order)
	r.judge.logsOn(c.Order, c.outcome)
	code, job, ok := r.Execute(c.Command)
	c.job = job
	r.trace.add(r.now, "executed: %s %s %s: %d %t", c.Command.Method, c.Command.VM, c.Command.Service, code, ok)
	return code, ok
}

// arrange changes for a while where a VM may run.
func (r *run) arrange(v *model.VM, o Op) {
	n := r.Model.Node(o.Node)
	var back func()
	switch o.What {
	case "memory":
		was := n.Spare
		n.Spare = v.Memory + (1 << 30)
		back = func() { n.Spare = was }
	case "volume":
		n.Volume = wmi.VolumeFaultNoAccess
		back = func() { n.Volume = wmi.VolumeFaultNone }
	case "possible":
		v.Possible = []string{v.Owner, o.Node}
		back = func() { v.Possible = nil }
	case "alone":
		v.Possible = []string{v.Owner}
		back = func() { v.Possible = nil }
	case "apart":
		v.Apart = []string{"sql"}
		for _, other := range r.Model.VMs {
			if other != v && other.Owner == o.Node {
				other.Apart = []string{"sql"}
			}
		}
		back = func() {
			for _, other := range r.Model.VMs {
				other.Apart = nil
			}
		}
	case "site":
		for _, node := range r.Model.Nodes {
			node.Site = "A"
		}
		n.Site = "B"
		back = func() {
			for _, node := range r.Model.Nodes {
				node.Site = ""
			}
		}
	case "aside":
		v.Aside = true
		back = func() { v.Aside = false }
	case "level":
		n.Version = gateway.ClusterLevel + 1
		back = func() { n.Version = gateway.ClusterLevel }
	}
	r.after(o.For, back)
}
