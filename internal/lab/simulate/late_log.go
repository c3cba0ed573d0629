package simulate

import (
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/simulate/gateway"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

const (
	// opSlowLog lets each search of a guest's event logs take What, such as "20s".
	opSlowLog Kind = "slow-log"
	// opStopAgent: an operator stops the services that depend on a SQL Server.
	opStopAgent Kind = "stop-agent"
	// opRecovery: from now on, Windows restarts a crashed SQL Server after For.
	opRecovery Kind = "recovery-action"

	agentLeftAlone Invariant = "without the guest's log, no dependent service is started that an operator had stopped (G31)"
)

// mostlyAlone drops the earlier stories in three of four schedules, because they often leave Hypervigil unable to act.
func (g *generator) mostlyAlone() {
	if g.IntN(4) != 0 {
		g.forget()
	}
}

// lateLog has a guest whose logs take 1 to 90 s in every 59th schedule. Its SQL Server then crashes, is stopped, or fails to start.
func (g *generator) lateLog(seed uint64) {
	if seed%59 != 5 {
		return
	}
	g.mostlyAlone()
	vm := g.vm()
	instance := g.instance(vm)
	takes := g.span(time.Second, one(g, 10*time.Second, 90*time.Second))
	lasts := takes + g.span(time.Minute, 2*time.Minute)
	g.add(Op{Kind: opSlowLog, VM: vm, What: takes.String(), For: lasts})
	g.at += g.span(time.Second, 3*time.Second)
	crash := Op{Kind: opFault, What: model.ServiceCrash, VM: vm, Instance: instance}
	switch seed / 59 % 8 {
	case 0:
		g.add(Op{Kind: opStop, VM: vm, Instance: instance})
	case 1:
		g.add(Op{Kind: opFault, What: model.StartTimeout, VM: vm, Instance: instance, Component: one(g, model.Leavings()...), For: time.Minute})
		g.add(Op{Kind: opFault, What: model.GuestRestart, VM: vm, At: time.Second})
	case 2:
		g.add(Op{Kind: opFault, What: model.AgentFollows, VM: vm, Instance: instance, For: 10 * time.Second})
		g.add(crash)
	case 3, 4:
		g.add(Op{Kind: opStopAgent, VM: vm, Instance: instance})
		crash.At = g.span(3*time.Second, 10*time.Second)
		g.add(crash)
	case 5, 6:
		g.add(Op{Kind: opRecovery, VM: vm, Instance: instance, For: g.span(time.Second, time.Minute)})
		g.add(crash)
	default:
		g.add(crash)
	}
	if g.IntN(4) == 0 {
		o := g.event(vm, opCrash, opPause, opBlindGuest)
		o.At = g.span(time.Second, 30*time.Second)
		g.add(o)
	}
	g.at += lasts
	if takes > wmi.SearchTimeout { // what the log could not show is found out afterwards
		g.at += time.Minute
	}
	g.add(Op{Kind: opAck})
}

// slowLog makes the logs of a guest slow, unless one of its services is in trouble already. A service that starts and ends again between
// two readings shows only in the log, so a slow log hides that (docs/reference/safety-checks.md, G11).
func (r *run) slowLog(o Op) {
	v := r.Model.VM(o.VM)
	unsettled := func(s *model.Service) bool {
		return s.State != wmi.ServiceRunning || r.now.Sub(s.Created) < 30*time.Second || !s.Recovers.IsZero()
	}
	takes, err := time.ParseDuration(o.What)
	if err != nil || slices.ContainsFunc(v.Services, unsettled) || len(r.waiting) > 0 {
		return
	}
	r.SlowDownLogs(o.VM, takes, o.For)
	r.after(o.For+time.Minute, func() {}) // the schedule does not hurry on
	r.result.reached["a slow log"] = true
}

// setRecovery is opRecovery.
func (r *run) setRecovery(o Op) {
	q := r.Model.VM(o.VM).Server(o.Instance)
	if q != nil && r.Is(gateway.SlowLog, o.VM) {
		q.Service().Recovery = model.Recovering(o.For, wmi.RecoverRestart)
	}
}

// stopAgent is done by an operator.
func (r *run) stopAgent(o Op) {
	v := r.Model.VM(o.VM)
	q := v.Server(o.Instance)
	if q == nil || !q.Up || v.Guest != model.GuestRunning {
		return
	}
	for _, d := range v.Dependents(q.Service().Name) {
		if d.State == wmi.ServiceRunning {
			r.Model.StopService(v, d)
			r.judge.byPerson[d] = r.now
			r.logons.agents = append(r.logons.agents, d)
		}
	}
}

// startsStoppedAgent objects to the start of a dependent service that an operator stopped before its SQL Server crashed.
func (j *judge) startsStoppedAgent(e incident.Order, v *model.VM, d *model.Service) {
	r := j.run
	i, _ := r.state.Incidents.Get(e.Incident)
	stopped := j.stoppedAt(v, d)
	stoppedByOperator := slices.Contains(r.logons.agents, d) && d.State == wmi.ServiceStopped && stopped.After(d.Created)
	if !stoppedByOperator || i.ByHand != nil {
		return
	}
	class, _ := guard.ClassOf(i.Fault)
	crashedLater := newestCrash(v).Sub(stopped) > 2*time.Second && i.OpenedAt.After(stopped)
	ours := slices.ContainsFunc(j.sent, func(c sent) bool { return c.incident == e.Incident && c.method != remedy.StartService })
	onlyStarts := class.Server == guard.ServerEnded && !ours
	if crashedLater && onlyStarts && !j.stillStoppingAtCrash(v, d) {
		r.breaks(agentLeftAlone, "%s/%d: an operator stopped %s at %s", e.Incident, e.Number, d.Name, stopped.Sub(epoch))
	}
}

// stillStoppingAtCrash reports whether an operator's stop of a service began before a crash and ended after it. Windows logs only the
// end, so this stop looks like one that follows the crash (docs/reference/safety-checks.md, G31).
func (j *judge) stillStoppingAtCrash(v *model.VM, d *model.Service) bool {
	crashed := false
	for _, e := range v.Events {
		switch {
		case e.At.Before(j.stoppedAt(v, d)):
		case (wmi.Event{ID: e.ID}).Crash():
			crashed = true
		case e.ID == wmi.EventStateChange && e.Strings[0] == d.Display:
			return crashed
		}
	}
	return false
}
