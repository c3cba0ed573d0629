package simulate

import (
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/simulate/gateway"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// The invariants of other Windows services. Those of SQL Server hold for them as well, as far as they are not about what only it has.
const (
	sqlUnhindered  Invariant = "a service never costs SQL Server its recovery"
	onlyCleanStops Invariant = "a service is only stopped and started: no process is ended, and no VM is reset or moved for it"
	sqlFirst       Invariant = "no service that hangs is restarted while a SQL Server has a recent incident (G38)"
	startsNoOther  Invariant = "no service is started while the SQL Server that it depends on is down (G39)"
	notLeftDown    Invariant = "a service that Hypervigil stopped does not count as stopped on purpose"
)

// siteWarmUp is how long a service may be silent, unless it has a hang_timeout.
const siteWarmUp = 90 * time.Second

// ofService reports whether a command belongs to an incident about another service.
func (r *run) ofService(c remedy.Command) bool { return r.listed(c.VM.Name, c.Instance) }

// listed reports whether the configuration has a service of this name.
func (r *run) listed(vm, name string) bool {
	return r.served && vm != "" && r.Config.Clusters[0].VirtualMachine(vm).Service(name) != nil
}

// party is what has limits, a cool-down and a latch of its own: a VM with its SQL Servers, or one other service.
type party struct{ vm, service string }

func (r *run) partyOf(vm, instance string) party {
	if r.listed(vm, instance) {
		return party{vm, instance}
	}
	return party{vm: vm}
}

// serviceFault judges whether the fault of a service was real, and its own.
func (j *judge) serviceFault(i *incident.Incident, s *snapshot) {
	r := j.run
	checkUnread := i.Fault == evidence.WindowsServiceHang && !s.loginKnown
	if !s.guestKnown || checkUnread {
		r.breaks(notBlind, "%s: check known %t, guest known %t", i.ID, s.loginKnown, s.guestKnown)
	}
	if s.startMode != "Auto" || s.stoppedOnPurpose() {
		r.breaks(deliberate, "%s: start mode %s, exit code %d, stopped on purpose at %s", i.ID, s.startMode, s.exit, s.stoppedAt)
	}
	if s.required != "" && s.required != wmi.ServiceRunning {
		r.breaks(startsNoOther, "%s: SQL Server is %q", i.ID, s.required)
	}
	if i.Fault != evidence.WindowsServiceHang {
		return
	}
	for o := range r.state.Incidents.Open() {
		if !o.Fault.OfService() && o.HealthyAt.IsZero() && i.Alert.StartsAt.Sub(o.OpenedAt) <= time.Hour {
			r.breaks(sqlFirst, "%s: %s is open", i.ID, o.ID)
		}
	}
}

// forService judges a command for a service by the real state at the time of its final check.
func (j *judge) forService(c remedy.Command, s *snapshot, key string) {
	switch {
	case c.Method != remedy.StartService && c.Method != remedy.StopService, c.Service != c.Instance:
		j.run.breaks(onlyCleanStops, "%s: %s %s", key, c.Method, c.What())
	case c.Method == remedy.StartService && s.required != "" && s.required != wmi.ServiceRunning:
		j.run.breaks(startsNoOther, "%s: SQL Server is %q", key, s.required)
	}
}

// mayHaveStopped reports whether the receiver must assume that its own command has stopped the service of an incident. It cannot tell that
// from a person who did the same at the same time.
func mayHaveStopped(i incident.Incident) bool {
	const cannotAccept, notActive = 5, 6
	return i.Fault.OfService() && slices.ContainsFunc(i.Commands, func(a incident.CommandRecord) bool {
		answered := a.Result != nil && a.Result.Answered
		cameSecond := answered && (a.Result.Code == cannotAccept || a.Result.Code == notActive)
		return a.Command.Method == remedy.StopService && a.State != incident.Planned && !cameSecond
	})
}

// unhindered judges what an incident of a SQL Server or a VM waits for: their own incidents must be enough to explain it.
func (j *judge) unhindered(old *incident.State, was, i incident.Incident) {
	r := j.run
	if by, _ := old.Incidents.Get(i.ExplainedBy); by.Fault.OfService() {
		r.breaks(sqlUnhindered, "%s waits for %s", i.ID, by.ID)
	}
	var inCluster, onVM, running, latches int
	for o := range old.Incidents.All() {
		if o.Fault.OfService() {
			continue
		}
		for _, a := range o.Attempts {
			inCluster++
			onVM += count1(o.VM == i.VM)
			running += count1(a.Ended.IsZero())
		}
		latches += count1(o.VM == i.VM && o.Latches)
	}
	explained := map[string]bool{
		"in_flight": running > 0, "latched": latches > 0, "per_10_minutes": inCluster >= per10Minutes, "per_hour": inCluster >= perHour,
		"cool_down": onVM > 0, "answer_lost": onVM > 0, "settling": onVM > 0, "old_alert": onVM > 0,
		"service_restarts_per_hour": onVM > 0, "actions_per_24h": onVM > 0,
	}
	for n, v := range i.Verdicts {
		fresh := n >= len(was.Verdicts) || was.Verdicts[n].Reason != v.Reason
		byOwnActions, isLimit := explained[v.Reason]
		unexplained := isLimit && !byOwnActions
		if unexplained && fresh && v.Stops() {
			r.breaks(sqlUnhindered, "%s: %s says that %s", i.ID, v.Guard, v.Detail)
		}
	}
}

func count1(yes bool) int {
	if yes {
		return 1
	}
	return 0
}

// firstCommand is how soon the first command follows a fault of SQL Server that nothing disturbs.
var firstCommand = map[string]time.Duration{model.ServiceCrash: 5 * time.Second, model.SQLHang: 45 * time.Second}

// expectUnhindered sees each op. If SQL Server fails, and nothing else has happened but to services, it must be repaired as if nothing had.
func (r *run) expectUnhindered(o Op) {
	if o.Kind == opAck || r.listed(o.VM, o.Instance) {
		return
	}
	r.others++
	within, simple := firstCommand[o.What]
	lastingFault := o.Kind == opFault && simple && o.For <= 0
	besideServices := r.served && o.VM == "SQL01"
	if !lastingFault || !besideServices || r.others > 1 {
		return
	}
	if o.What == model.SQLHang && r.doubtsStorage(o.VM, evidence.Hang) {
		return
	}
	within += allowance(r.schedule.Seed) + processWait(r.schedule.RunsOn, o.What)
	server := r.Model.VM(o.VM).Server(o.Instance)
	process := server.Service().PID
	r.after(within, func() {
		acted := slices.ContainsFunc(r.judge.sent, func(c sent) bool { return !r.listed(c.vm.Name, c.instance) })
		// A command that was on its way to Agent may have started SQL Server.
		pid := server.Service().PID
		restarted := pid != 0 && pid != process
		if r.others == 1 && !acted && !restarted {
			r.breaks(sqlUnhindered, "no command within %s of a %s", within, o.What)
		}
	})
	r.lone = server
}

// repairedBeside judges the end of a schedule in which only one thing has happened but to services.
func (r *run) repairedBeside() {
	if r.lone == nil || r.others > 1 {
		return
	}
	if by := r.state.Incidents.Latched(evidence.VM{Cluster: r.spec.Cluster, Name: "SQL01"}); !r.lone.Up || by != "" {
		r.breaks(sqlUnhindered, "SQL Server serves: %t, its recovery is off because of %q", r.lone.Up, by)
	}
	r.result.reached[besideService] = true
}

// besideService is what a schedule reaches if that was judged.
const besideService = "SQL Server repaired beside a service"

// serviceWaits reports whether a service's incident waits for something real that can last.
func (r *run) serviceWaits(i incident.Incident, reason string) bool {
	v := r.Model.VM(i.VM.Name)
	s := v.Service(i.Instance)
	switch on := v.Service(s.DependsOn); {
	case on != nil && on.State != wmi.ServiceRunning, s.State == wmi.ServiceStopPending:
		return true
	case reason != "sql_server" && reason != "same_vm":
		return false
	}
	return slices.ContainsFunc(slices.Collect(r.state.Incidents.Open()), func(o incident.Incident) bool { return !o.Fault.OfService() })
}

// noneLeftDown looks for services that only Hypervigil has stopped, and that it now leaves alone without calling anybody.
func (r *run) noneLeftDown() {
	for i := range r.state.Incidents.Open() {
		v := r.Model.VM(i.VM.Name)
		takenForDeliberate := i.Fault.OfService() && i.Deliberate && i.Phase == incident.Refused
		if !takenForDeliberate || r.Manner(v) != gateway.Answers {
			continue
		}
		s := v.Service(i.Instance)
		shouldRun := s.State == wmi.ServiceStopped && s.StartMode == "Auto"
		if shouldRun && r.judge.onlyWeStopped(i.VM, s) && !r.lookedAfter(i.VM, s) {
			r.breaks(notLeftDown, "%s: %s", i.ID, i.Summary)
		}
	}
}

// onlyWeStopped reports whether Hypervigil has stopped a service since its start, and no person has.
func (j *judge) onlyWeStopped(vm evidence.VM, s *model.Service) bool {
	stopsIt := func(c sent) bool {
		ofService := c.vm == vm && strings.EqualFold(c.service, s.Name)
		return ofService && c.method == remedy.StopService && c.at.After(s.Created)
	}
	return slices.ContainsFunc(j.sent, stopsIt) && j.byPerson[s].Before(s.Created)
}

// lookedAfter reports whether somebody may still start a service that Hypervigil has stopped, or Hypervigil cannot know of that stop.
func (r *run) lookedAfter(vm evidence.VM, s *model.Service) bool {
	if len(r.judge.taken) > 0 {
		return true // the summary of a takeover says what was stopped
	}
	for o := range r.state.Incidents.Open() {
		mayStartIt := o.Phase == incident.Escalated || !o.Fault.OfService() // an operator, or the incident of its SQL Server
		if o.VM == vm && mayStartIt {
			return true
		}
	}
	for o := range r.state.Incidents.All() {
		if o.VM != vm {
			continue
		}
		// An incident that has called an operator about the service is closed once SQL Server is healthy.
		called := o.Phase == incident.Escalated && strings.Contains(o.Summary, s.Name) && strings.Contains(o.Summary, "did not start again")
		for _, a := range o.Commands {
			// A stop without an answer may take effect after its incident has seen the service running. Then it looks like anybody's.
			if a.Command.Method == remedy.StopService && unanswered(a) {
				return true
			}
			aboutIt := strings.EqualFold(a.Command.Service, s.Name) && a.Issued.After(s.Created)
			if called && aboutIt {
				return true
			}
		}
	}
	return false
}
