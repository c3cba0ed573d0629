package simulate

import (
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

const (
	// opPassword: the password of a SQL Server's account is wrong for a while.
	opPassword Kind = "password"

	onePassword   Invariant = "an incident never starts a service a second time with a wrong password (G24)"
	domainReturns Invariant = "a service runs again, and recovery is on, if the domain returns in time (G24)"
	triesYield    Invariant = "no start is tried again during a pause, or after an operator has stopped the service (G24)"
)

// The judge's own copies: how long a start is tried again, and how soon after the domain's return the service runs.
const (
	triedFor    = 15 * time.Minute
	startedSoon = 45 * time.Second
)

// logons is what Windows has answered to the starts of a schedule.
type logons struct {
	refused []refusedStart
	agents  []*model.Service // stopped by opStopAgent
}

// refusedStart is a start of the receiver whose logon failed.
type refusedStart struct {
	incident string
	service  *model.Service
	at       time.Time
	password bool // it was wrong; otherwise no domain controller answered
}

// powerFailure has guests that boot before their domain controllers in every 59th schedule, or a SQL Server that fails without them.
func (g *generator) powerFailure(seed uint64) {
	if seed%59 != 31 {
		return
	}
	g.mostlyAlone()
	vm := g.vm()
	instance := g.instance(vm)
	down := Op{Kind: opFault, What: model.DomainDown, Component: one(g, model.DomainSigns()...), For: g.span(40*time.Second, 150*time.Second)}
	if g.IntN(32) == 0 {
		down.For = triedFor + 2*time.Minute
	}
	what := one(g, model.GuestRestart, model.GuestRestart, model.ServiceCrash, model.SQLHang)
	fault := Op{Kind: opFault, What: what, VM: vm, Instance: instance}
	turn := seed / 59
	switch turn % 7 {
	case 0: // the domain is lost between the starts of SQL Server and Agent
		down.On = onVerified
	case 1: // Agent stops after SQL Server is back
		g.add(Op{Kind: opFault, What: model.AgentFollows, VM: vm, Instance: instance, For: 10 * time.Second})
		fault.What = model.ServiceCrash
		down.On = onHealthy
	case 2, 4:
		down.For = min(down.For, 70*time.Second)
		g.add(Op{Kind: opPassword, VM: vm, Instance: instance, For: down.For + 2*time.Minute})
	case 3:
		for range 1 + g.IntN(3) {
			g.add(Op{Kind: opFault, What: model.GuestRestart, VM: g.vm(), At: g.span(time.Second, 10*time.Second)})
		}
	}
	g.add(down)
	g.at += time.Second
	g.add(fault)
	at := g.span(10*time.Second, down.For+20*time.Second)
	switch turn % 8 {
	case 0:
		g.add(Op{Kind: opPause, VM: vm, At: at, For: g.span(30*time.Second, time.Minute)})
	case 1, 2:
		o := g.event(vm, opPause, opCrash, opCrash, opTakeover, opOutcome, opBlindGuest, opMigrate, opLedger, opDisable)
		o.At = at
		g.add(o)
	case 3, 5: // an administrator is quicker
		g.add(Op{Kind: opStart, VM: vm, Instance: instance, At: down.For})
		g.add(Op{Kind: opStop, VM: vm, Instance: instance, At: down.For + g.span(2100*time.Millisecond, 3*time.Second)})
	case 4:
		g.add(Op{Kind: opSlowLog, VM: vm, What: g.span(time.Second, 70*time.Second).String(), At: -time.Second, For: down.For})
	}
	g.at += down.For + startedSoon + 15*time.Second
	g.add(Op{Kind: opAck})
}

// wrongPassword is opPassword.
func (r *run) wrongPassword(o Op) {
	if q := r.Model.VM(o.VM).Server(o.Instance); q != nil {
		q.Service().NoLogon = true
		r.after(o.For, func() { q.Service().NoLogon = false })
	}
}

// triesAgain judges a command when it leaves, if Windows has refused the same start in its incident before.
func (j *judge) triesAgain(e incident.Order) {
	r := j.run
	v := r.Leads(e.Command.VM.Name)
	s := v.Service(e.Command.Service)
	if e.Command.Method != remedy.StartService || s == nil {
		return
	}
	j.startsStoppedAgent(e, v, s)
	checked := j.checked[e.Incident]
	before, again := r.logons.last(e.Incident, s)
	if !again || checked == nil {
		return
	}
	r.result.reached["a start is tried again"] = true
	i, _ := r.state.Incidents.Get(e.Incident)
	if pause := j.pausedBy(&i, checked.asked); pause != "" && i.ByHand == nil {
		r.breaks(triesYield, "%s/%d: %s", e.Incident, e.Number, pause)
	}
	// A start and a stop within the last reading of the log go unnoticed.
	stopped := j.stoppedAt(v, s)
	if stopped.After(before.at) && stopped.After(s.Created) && checked.asked.Sub(stopped) > r.unseenFor(v) {
		r.breaks(triesYield, "%s/%d: an operator stopped %s at %s", e.Incident, e.Number, s.Name, stopped.Sub(epoch))
	}
}

// unseenFor is how long the stop of a service may go unnoticed before a try. Only the log shows it if a failed logon leaves exit code 0.
func (r *run) unseenFor(v *model.VM) time.Duration {
	leavesZero := func(f model.Injected) bool {
		return f.Request.Fault == model.DomainDown && f.Request.Component == model.LogonExitsZero
	}
	switch {
	case !slices.ContainsFunc(r.Model.Injected(), leavesZero):
		return 0
	case r.is(opSlowLog, v.Name):
		return 2 * wmi.SearchTimeout
	}
	return r.spec.Profile.ServiceStop + allowance(r.schedule.Seed)
}

// last is the newest start of a service that Windows has refused in an incident.
func (l *logons) last(id string, s *model.Service) (refusedStart, bool) {
	for _, r := range slices.Backward(l.refused) {
		if r.incident == id && r.service == s {
			return r, true
		}
	}
	return refusedStart{}, false
}

// logsOn judges a command when it lands, if it is a start whose logon fails.
func (j *judge) logsOn(e incident.Order, outcome Op) {
	r := j.run
	v := r.Leads(e.Command.VM.Name)
	s := v.Service(e.Command.Service)
	startable := s != nil && s.State == wmi.ServiceStopped && s.StartMode != "Disabled"
	if e.Command.Method != remedy.StartService || !startable {
		return
	}
	if r.Model.NoDomain == "" && !s.NoLogon {
		return
	}
	now := refusedStart{incident: e.Incident, service: s, at: r.now, password: r.Model.NoDomain == ""}
	before, again := r.logons.last(e.Incident, s)
	if now.password && before.password {
		r.breaks(onePassword, "%s/%d: %s", e.Incident, e.Number, s.Name)
	}
	r.logons.refused = append(r.logons.refused, now)
	// Without an answer, the receiver may have called an operator before the start lands (G25).
	answered := outcome.What != outcomeLate && outcome.What != outcomeAnswerLost
	lacksDomain := !now.password && r.Model.NoDomain != model.GermanText
	if !again && answered && lacksDomain {
		r.expectStart(now, v)
	}
}

// expectStart follows the first start that found no domain controller. If nothing else happens, the service runs soon after the domain's
// return. Recovery stays on even if the domain returns too late.
func (r *run) expectStart(refusal refusedStart, v *model.VM) {
	others := r.others
	booted := v.Booted
	owner := v.Owner
	pending := len(r.outcomes) + len(r.waiting)
	disturbed := r.Disturbed() || pending > 0
	mayBePaused := r.variant.window == v.Name || r.judge.maintenance != nil
	if disturbed || mayBePaused || refusal.service.NoLogon {
		return
	}
	if i, _ := r.state.Incidents.Get(refusal.incident); r.judge.pausedBy(&i, r.now) != "" { // a pause holds the next try
		return
	}
	undisturbed := func() bool {
		unchanged := r.others == others && v.Booted.Equal(booted) && v.Owner == owner
		answers := r.Deaf(v.Name) == "" && !r.Silent(owner)
		if !unchanged || !answers {
			return false
		}
		mayStart := !refusal.service.NoLogon && refusal.service.StartMode == "Auto"
		forbidden := !r.variant.strict && r.Unidentified() // a command would break inMode
		return mayStart && !forbidden && serverWorks(v, refusal.service)
	}
	var look func()
	look = func() {
		if !undisturbed() {
			return
		}
		if r.Model.NoDomain != "" {
			r.after(5*time.Second, look)
			return
		}
		inTime := r.now.Sub(refusal.at) < triedFor-time.Minute
		r.after(startedSoon+allowance(r.schedule.Seed), func() {
			if !undisturbed() {
				return
			}
			r.result.reached["the domain returns"] = true
			i, _ := r.state.Incidents.Get(refusal.incident)
			started := refusal.service.Created.After(refusal.at)
			leftDown := inTime && !started
			switchedOff := i.Latches && len(i.Attempts) == 1 && i.HealthyAt.IsZero()
			if leftDown || switchedOff {
				r.breaks(domainReturns, "%s: %s was started: %t; recovery is off: %t; %s",
					i.ID, refusal.service.Name, started, i.Latches, i.Summary)
			}
		})
	}
	r.after(0, look)
}

// serverWorks reports whether the service that another one depends on is healthy, if there is one.
func serverWorks(v *model.VM, dependent *model.Service) bool {
	s := v.Service(dependent.DependsOn)
	if s == nil {
		return true
	}
	sick := s.Server != nil && (s.Server.Hung || s.Server.Failing != "")
	return s.State == wmi.ServiceRunning && !sick
}

// onlyLacksDomain reports whether a command of an incident failed, or was dropped, only because no domain controller answered. That
// switches no recovery off.
func (r *run) onlyLacksDomain(i incident.Incident, a incident.CommandRecord) bool {
	refused := slices.ContainsFunc(r.logons.refused, func(s refusedStart) bool { return s.incident == i.ID && !s.password })
	logged := slices.ContainsFunc(r.withFailedLogon(&i), func(s *model.Service) bool { return !s.NoLogon })
	noOtherCause := a.Cause == remedy.NoDomain || a.Cause == ""
	return (refused || logged) && noOtherCause
}

// failedToLogOn reports whether Windows has refused a start of an incident with the return value 15, or would have if its answer was lost.
// Other VMs do not wait for such an action.
func (r *run) failedToLogOn(i *incident.Incident) bool {
	const logonFailure = 15
	answered := func(a incident.CommandRecord) bool { return a.Result != nil && a.Result.Code == logonFailure }
	lostAfter := func(a incident.CommandRecord) bool {
		s := r.Model.VM(i.VM.Name).Service(a.Command.Service)
		logonFailed := s != nil && s.ExitCode == remedy.ExitLogonFailed
		return a.Command.Method == remedy.StartService && unanswered(a) && logonFailed
	}
	if len(r.withFailedLogon(i)) > 0 {
		return true
	}
	return slices.ContainsFunc(i.Commands, answered) || slices.ContainsFunc(i.Commands, lostAfter) ||
		slices.ContainsFunc(r.logons.refused, func(refusal refusedStart) bool { return refusal.incident == i.ID })
}

// withFailedLogon lists the services that an incident starts, and for which the guest has logged a failed logon since then. That may also
// be a start at a boot: the log does not say whose start it was (docs/reference/safety-checks.md, G24).
func (r *run) withFailedLogon(i *incident.Incident) []*model.Service {
	const before = 6 * time.Second // 5 s count too, and the log has whole seconds
	v := r.Leads(i.VM.Name)
	var list []*model.Service
	for _, a := range i.Commands {
		s := v.Service(a.Command.Service)
		if a.Command.Method != remedy.StartService || a.Issued.IsZero() || s == nil {
			continue
		}
		since := r.judge.issued[commandID{i.ID, a.Number}].Add(-before)
		failed := func(e model.Event) bool {
			return e.ID == wmi.EventLogonFailed && e.Strings[0] == s.Name && !e.At.Before(since)
		}
		if slices.ContainsFunc(v.Events, failed) {
			list = append(list, s)
		}
	}
	return list
}
