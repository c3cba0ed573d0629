package simulate

import (
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/simulate/gateway"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// unstarted restarts a guest whose SQL Server then fails to start. An operator may have stopped it before, or starts and stops it
// afterwards.
func (g *generator) unstarted(vm string) {
	instance := g.instance(vm)
	leaves := one(g, model.Leavings()...)
	g.add(Op{Kind: opFault, What: model.StartTimeout, VM: vm, Instance: instance, Component: leaves, For: 2 * time.Minute})
	if g.IntN(3) == 0 {
		g.add(Op{Kind: opStop, VM: vm, Instance: instance})
		g.at += g.span(time.Second, 20*time.Second)
	}
	g.add(Op{Kind: opFault, What: model.GuestRestart, VM: vm, At: time.Second})
	if g.IntN(3) == 0 {
		at := g.span(5*time.Second, 40*time.Second)
		g.add(Op{Kind: opStart, VM: vm, Instance: instance, At: at})
		g.add(Op{Kind: opStop, VM: vm, Instance: instance, At: at + g.span(3*time.Second, 10*time.Second)})
	}
	g.at += g.span(40*time.Second, 90*time.Second)
	g.add(Op{Kind: opAck})
}

// followed crashes a SQL Server whose Agent stops some time later, with an event that may disturb its start.
func (g *generator) followed(vm string) {
	instance := g.instance(vm)
	g.add(Op{Kind: opFault, What: model.AgentFollows, VM: vm, Instance: instance, For: 10 * time.Second})
	g.add(Op{Kind: opFault, What: model.ServiceCrash, VM: vm, Instance: instance, At: time.Second})
	o := g.event(vm, opPause, opTakeover, opStop, opCrash, opOutcome, opMigrate, opBlindGuest, opSlow, opAck, opAck)
	o.At = g.span(4*time.Second, 25*time.Second)
	g.add(o)
	g.at += g.span(30*time.Second, time.Minute)
	g.add(Op{Kind: opAck})
}

// stoppedAt is when a person last stopped a service; zero if nobody has since the guest booted.
func (j *judge) stoppedAt(v *model.VM, s *model.Service) time.Time {
	if at := j.byPerson[s]; !at.Before(v.Booted) {
		return at
	}
	return time.Time{}
}

// notTakenForStopped judges an incident that ends without an action although SQL Server has not run since its guest booted. Nobody has
// stopped it, so an operator must be called. If Windows logged the failed start, G31 must not be what prevents the action.
func (r *run) notTakenForStopped(i *incident.Incident) {
	v := r.Leads(i.VM.Name)
	q := v.Server(i.Instance)
	if i.Fault != evidence.Service || q == nil {
		return
	}
	operatorKnows := i.Acked || i.TakenOver != nil
	if operatorKnows || r.Manner(v) != gateway.Answers {
		return
	}
	s := q.Service()
	neverStarted := s.State == wmi.ServiceStopped && s.Created.Before(v.Booted)
	overdue := s.StartMode == "Auto" && r.now.Sub(v.Booted) >= wmi.BootTime+time.Minute
	if !neverStarted || !overdue {
		return
	}
	logged := slices.ContainsFunc(v.Events, func(e model.Event) bool {
		return e.ID == wmi.EventStartFailed && e.Strings[0] == s.Display && !e.At.Before(v.Booted)
	})
	decisive, _ := guard.Decide(i.Verdicts)
	blamedOnStop := logged && decisive.AboutStop()
	if i.Deliberate || blamedOnStop {
		r.breaks(failedIsKnown, "%s: %s", i.ID, i.Summary)
	}
}

const crashIsKnown Invariant = "a crash does not count as a deliberate stop because of the start mode (G31)"

// manualSeeds are the schedules that get the story of crashesManual.
var manualSeeds = seeds{every: 101, rest: 50}

// manualCrashed is what a schedule reaches if crashIsKnown was judged.
const manualCrashed = "a crash with the start mode Manual"

// crashesManual crashes a SQL Server that does not start automatically.
func (g *generator) crashesManual(seed uint64) {
	if !manualSeeds.have(seed) {
		return
	}
	g.mostlyAlone()
	vm := g.vm()
	instance := g.instance(vm)
	g.add(Op{Kind: opDisable, VM: vm, Instance: instance, At: g.span(0, 3*time.Second)})
	g.add(Op{Kind: opFault, What: model.ServiceCrash, VM: vm, Instance: instance, At: 2 * time.Second})
}

// crashNotTakenForStop judges the incident of a crashed SQL Server that Hypervigil may not start. If nothing at all was stopped in the
// schedule, an operator must be called.
func (r *run) crashNotTakenForStop(i *incident.Incident) {
	v := r.Model.VM(i.VM.Name)
	q := v.Server(i.Instance)
	if q == nil || i.Fault != evidence.Service {
		return
	}
	s := q.Service()
	crashed := s.State == wmi.ServiceStopped && s.ExitCode == processAborted
	nothingStopped := len(r.judge.byPerson) == 0 && len(r.judge.sent) == 0 && v.Booted.Before(epoch)
	if !crashed || !nothingStopped || s.StartMode == "Auto" {
		return
	}
	r.result.reached[manualCrashed] = true
	if i.Deliberate {
		r.breaks(crashIsKnown, "%s: %s", i.ID, i.Summary)
	}
}

// processAborted is the exit code of a service whose process has died (ERROR_PROCESS_ABORTED).
const processAborted = 1067

// follower judges the start of a service that stopped after a crash of its SQL Server.
func (j *judge) follower(e incident.Order, a incident.CommandRecord, key string) {
	r := j.run
	i, _ := r.state.Incidents.Get(e.Incident)
	s := j.checked[e.Incident]
	v := r.Model.VM(e.Command.VM.Name)
	delete(j.checked, e.Incident)
	r.result.reached["a follower is started"] = true
	d := v.Service(e.Command.Service)
	mode := j.modeOf(v.Name, i.Fault, remedy.RestartService)
	switch {
	case s == nil || e.Command.Method != remedy.StartService || d.Server != nil:
		r.breaks(asPlanned, "%s: %s without a reading right before it, or not for a dependent service", key, e.Command.Describe())
	case !s.bound:
		r.breaks(rightMachine, "%s: the guest's address leads to another VM", key)
	case s.state != wmi.ServiceRunning:
		r.breaks(deliberate, "%s: Windows would start SQL Server, too, which is %q", key, s.state)
	case mode != config.Act:
		r.breaks(inMode, "%s: in mode %s", key, mode)
	case j.pausedBy(&i, a.Planned) != "" && j.pausedBy(&i, s.asked) != "":
		r.breaks(notPaused, "%s: %s", key, j.pausedBy(&i, s.asked))
	case j.byPerson[d].After(d.Created):
		j.stoppedWithCrash(&i, d, s, key)
	}
}

// stoppedWithCrash judges the start of a dependent service that a person has stopped. That must look like an effect of the crash (G24).
func (j *judge) stoppedWithCrash(i *incident.Incident, d *model.Service, s *snapshot, key string) {
	v := j.run.Model.VM(i.VM.Name)
	stopped := j.byPerson[d]
	beforeCrash := stopped.Before(s.created) && stopped.Before(i.OpenedAt)
	switch {
	case beforeCrash && !j.stillStoppingAtCrash(v, d):
		j.run.breaks(deliberate, "%s: somebody stopped it before SQL Server crashed", key)
	case stopped.Sub(newestCrash(v)) > model.AgentNotices+10*time.Second:
		j.run.breaks(deliberate, "%s: somebody stopped it long after SQL Server had crashed", key)
	}
}

// newestCrash is when a service of the guest last crashed, according to its log.
func newestCrash(v *model.VM) (at time.Time) {
	for _, e := range v.Events {
		if (wmi.Event{ID: e.ID}).Crash() {
			at = e.At
		}
	}
	return at
}
