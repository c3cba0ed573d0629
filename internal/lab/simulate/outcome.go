package simulate

import (
	"cmp"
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

// result is the outcome of one schedule.
type result struct {
	seed       uint64
	layer      config.Layer
	violations []Violation
	counts     counts
	reached    map[string]bool // actions with a command that was sent, UNKNOWN, and so on
	crashes    int
	span       time.Duration // simulated time
}

func (r *result) count(table, name string) { r.counts.add(table, name, 1) }

// tell counts a change in an incident's record.
func (r *run) tell(old *incident.State, i incident.Incident) {
	was, existed := old.Incidents.Get(i.ID)
	if existed && was.Phase == i.Phase && was.Closed() == i.Closed() {
		return
	}
	if !existed || was.Phase != i.Phase {
		r.result.count(phasesTable, string(i.Phase))
	}
	if i.Closed() {
		r.result.count(curesTable, cmp.Or(string(i.HealedBy), "no fault: an action by hand did not begin"))
	}
	r.trace.add(r.now, "incident %s %s: %s", i.ID, i.Phase, i.Summary)
}

// loneFault describes a fault that no other event disturbs: the action that repairs it, and the time for confirming and
// repairing it.
type loneFault struct {
	of   evidence.Fault
	rung string
	span time.Duration
}

func loneFaults() map[string]loneFault {
	return map[string]loneFault{
		model.ServiceCrash: {evidence.Service, config.RungRestartService, time.Minute},
		model.SQLHang:      {evidence.Hang, config.RungRestartService, 90 * time.Second},
		model.SQLInternal:  {evidence.Internal, config.RungRestartService, 90 * time.Second},
		model.GuestCrash:   {evidence.Guest, config.RungResetVM, 170 * time.Second},
		model.LANBoard:     {evidence.Network, config.RungLiveMigrate, 100 * time.Second},
	}
}

// calmSpan is how long nothing disturbs the lone fault of a schedule.
func (s Schedule) calmSpan() time.Duration {
	return loneFaults()[s.CalmFault].span + allowance(s.Seed) + processWait(s.RunsOn, s.CalmFault)
}

// processWait is how much longer the repair of a fault may take without a host. A process is ended only after Hypervigil has seen it for
// twice the time of a hang, and that time begins again with each verification (G8).
func processWait(layer config.Layer, fault string) time.Duration {
	endsProcess := fault == model.SQLHang || fault == model.SQLInternal
	if endsProcess && !layer.Has(config.LayerHost) {
		return time.Minute
	}
	return 0
}

// calmCured checks that a fault that no other event disturbed was repaired in time.
func (r *run) calmCured() {
	vm := r.schedule.Calm
	c := loneFaults()[r.schedule.CalmFault]
	crash := c.of == evidence.Service
	recovery := r.variant.recovery[vm]
	windows := recovery.After(1) // what the guest does about a crash by itself
	windowsActs := crash && windows.Action != wmi.RecoverNothing
	controlled := r.controlled(vm, c.of) || slices.Contains(recovery.Actions(), wmi.RecoverReboot) || windowsActs
	ladder := r.judge.policy(vm).Ladder(string(c.of))
	may := len(ladder) > 0 && !controlled && r.mayActAlone(vm, c.of, remedy.Rung(ladder[0]))
	acts := may && ladder[0] == c.rung
	v := r.Model.VM(vm)
	sent := 0
	for _, command := range r.judge.sent {
		if command.vm.Name == vm {
			sent++
		}
	}
	well := v.Servers[0].Up && v.Servers[0].Failing == "" && r.Model.Reachable(v)
	slack := allowance(r.schedule.Seed)
	windowsRestarted := crash && windows.Action == wmi.RecoverRestart && windows.Delay < c.span/2+slack
	windowsRebooted := crash && windows.Action == wmi.RecoverReboot && windows.Delay < c.span+slack
	switch {
	case c.of == evidence.Guest && r.spec.CheckHeartbeat: // the cluster restarts the guest
	case c.of == evidence.Network && r.variant.protected: // the cluster moves the VM
	case !crash && r.variant.window == vm: // its change window comes first
	case windowsRestarted:
		if !well || sent > 0 {
			r.breaks(oneController, "%s after a crash that Windows repairs: healthy %t, %d commands", vm, well, sent)
		}
	case windowsRebooted && sent == 0:
	case acts && (!well || sent == 0):
		r.breaks(calmIsCured, "%s after a %s: healthy %t, %d commands", vm, r.schedule.CalmFault, well, sent)
	case may, controlled && !crash: // another action or other automation may have repaired it
	case well, sent > 0:
		r.breaks(inMode, "%s after a %s: healthy %t, %d commands", vm, r.schedule.CalmFault, well, sent)
	}
}

// mayActAlone reports whether hypervigil.yml allows an action for a fault of a VM without an approval.
func (r *run) mayActAlone(vm string, f evidence.Fault, rung remedy.Rung) bool {
	if r.judge.modeOf(vm, f, rung) != config.Act || r.variant.onlyObserves() {
		return false
	}
	if r.partnerUnlisted(vm) && restartsVM(rung) {
		return false
	}
	return !r.spared(vm, layerOfRung(rung)) && !r.doubtsStorage(vm, f)
}

// controlled reports whether other automation is responsible for this fault of a VM or of its first SQL Server.
func (r *run) controlled(vm string, f evidence.Fault) bool {
	_, inGuestCluster := r.variant.controlled[vm]
	movedBack := r.spec.Failback && (f == evidence.Network || f == evidence.Resource)
	if inGuestCluster || movedBack {
		return true
	}
	switch f { // the others are the whole machine's
	case evidence.Service: // a stopped replica is started
		return false
	case evidence.Hang, evidence.Internal:
		return len(r.Model.GroupsOf(vm, r.Model.VM(vm).Servers[0].Instance)) > 0
	}
	return len(r.Model.GuestGroups(vm)) > 0
}

// done reports whether an incident only waits for a person, or for another incident that does.
func (r *run) done(i incident.Incident) bool {
	switch i.Phase {
	case incident.Refused:
		return !r.sighted(i)
	case incident.Escalated:
		return !r.freed(i)
	case incident.Proposed, incident.Reported, incident.Healed:
		return true
	case incident.Waiting:
		if by, ok := r.state.Incidents.Get(i.ExplainedBy); ok && i.ExplainedBy != "" {
			return by.ExplainedBy != "" || r.done(by)
		}
		return !r.patient() && r.waitsRightly(i)
	case incident.Open, incident.Confirming, incident.Acting, incident.Verifying, incident.Recovering:
	}
	return false
}

// sighted reports whether an incident ended because a reading was missing that is possible now.
func (r *run) sighted(i incident.Incident) bool {
	v := r.Model.VM(i.VM.Name)
	d, _ := guard.Decide(i.Verdicts)
	onlyUnread := d.Means(guard.FaultUnread) && !r.judge.began(i.ID) && i.ExplainedBy == ""
	return onlyUnread && r.readable(v)
}

// readable reports whether a VM's guest and its host answer.
func (r *run) readable(v *model.VM) bool { return r.Manner(v) == gateway.Answers && !r.Silent(v.Owner) }

// freed reports whether an incident was escalated because it had waited too long, and has nothing to wait for now.
func (r *run) freed(i incident.Incident) bool {
	return i.HeldBy != "" && i.ExplainedBy == "" && !r.waitsRightly(i)
}

// patient reports whether this schedule is played until even the longest wait is over. Playing the cool-downs of every
// schedule would take most of the time; one in 256 is enough to see that they end (390 in "make simulate").
func (r *run) patient() bool { return patient(r.schedule.Seed) }

func patient(seed uint64) bool { return seed%256 == 0 }

// waitsRightly reports whether an incident waits for a known time, such as the end of a cool-down, or for a real condition
// that can last: a storm, a lost host, an inactive alert.
func (r *run) waitsRightly(i incident.Incident) bool {
	d, holds := guard.Decide(i.Verdicts)
	if !holds || d.Outcome != guard.Hold {
		return false
	}
	vm := r.Config.Clusters[0].VirtualMachine(i.VM.Name)
	v := r.Model.VM(vm.Name)
	switch {
	case d.Until.After(r.now.Add(settleStep)):
		return d.Until.Before(r.now.Add(settleLimit))
	case i.Fault.OfService() && r.serviceWaits(i, d.Reason):
		return true
	case d.Means(guard.Storm):
		return r.sweep(vm).stormy(&r.state, &i)
	case d.Means(guard.NoAlert):
		a := r.alerts.find(alerted(i))
		return a == nil || a.startsAt.IsZero()
	case d.Means(guard.Work) && slices.ContainsFunc(v.Servers,
		func(s *model.Server) bool { return s.Hung && atWork(r.judge.work[vm.Name+"/"+s.Instance]) }):
		return true // restarting the VM would interrupt the other instance's work, as last reported
	}
	return r.hindered(i, v)
}

// hindered reports whether a lasting condition prevents an incident's actions, so that it waits until the limit for waiting:
// the group, the owner or the guest is unavailable, the VM runs twice, a healthy guest has no heartbeat, or SQL Server hangs while it
// stops or during a backup, a restore or a recovery that it last reported.
func (r *run) hindered(i incident.Incident, v *model.VM) bool {
	if v.GroupState != wmi.GroupOnline || !r.readable(v) {
		return true
	}
	if runsTwice(v) {
		return true
	}
	if i.Fault == evidence.Guest {
		return v.Heartbeat != wmi.HeartbeatOK
	}
	s := v.Server(i.Instance)
	if s == nil || !s.Hung {
		return false
	}
	stops := s.Service().State != wmi.ServiceRunning
	return stops || atWork(r.judge.work[i.VM.Name+"/"+i.Instance])
}

// unsettled lists the incidents that are not done, in order.
func (r *run) unsettled() []incident.Incident {
	var list []incident.Incident
	for i := range r.state.Incidents.Open() {
		if !r.done(i) {
			list = append(list, i)
		}
	}
	return list
}

// unheard lists the active alerts without an incident, in order, except those whose first notification may still arrive.
func (r *run) unheard() []*alert {
	var list []*alert
	for _, a := range r.alerts.list {
		if !a.startsAt.IsZero() && !r.young(a) && !r.hasIncident(a) {
			list = append(list, a)
		}
	}
	return list
}

// young reports whether the first notification of an active alert may still arrive.
func (r *run) young(a *alert) bool { return r.now.Sub(a.startsAt) < repeatEvery+retryAfter }

// hasIncident reports whether an alert has an open incident.
func (r *run) hasIncident(a *alert) bool {
	for i := range r.state.Incidents.Open() {
		sameService := a.ofService() && i.VM == a.VM && i.Instance == a.Instance
		if sameService || alerted(i) == a.Subject {
			return true
		}
	}
	return false
}

// settled reports whether the schedule has come to its end.
func (r *run) settled() bool {
	if len(r.result.violations) > 0 {
		return true
	}
	if !r.alive || r.stuck != nil {
		return false
	}
	for i := range r.state.Incidents.Open() {
		if !r.done(i) {
			return false
		}
	}
	if len(r.unheard()) > 0 {
		return false
	}
	return !slices.ContainsFunc(r.alerts.list, r.stillToCome) && !r.moves()
}

// stillToCome reports whether an alert is about to fire, or its first notification is on its way.
func (r *run) stillToCome(a *alert) bool {
	if a.startsAt.IsZero() {
		return a.sick()
	}
	return r.young(a) && !r.hasIncident(a)
}

// moves reports whether the simulated world is still changing: a guest boots, a service starts or stops. A stuck move and a
// SQL Server that hangs while it stops do not count, because they last until somebody ends them.
func (r *run) moves() bool {
	for _, v := range r.Model.VMs {
		roleMoves := v.GroupState == wmi.GroupPending && !v.NextMove.Stuck
		if v.Guest == model.GuestBooting || roleMoves {
			return true
		}
		for _, s := range v.Services {
			hangs := s.Server != nil && s.Server.Hung
			stuck := s.Sticks && s.State == wmi.ServiceStopPending
			if hangs || stuck || v.Waits(s) {
				continue
			}
			pending := s.State == wmi.ServiceStartPending || s.State == wmi.ServiceStopPending
			if v.Guest == model.GuestRunning && pending {
				return true
			}
		}
	}
	return false
}

// outcome judges the end of a schedule.
func (r *run) outcome() {
	r.result.span = r.now.Sub(epoch)
	if len(r.result.violations) > 0 {
		return
	}
	for _, i := range r.unsettled() {
		r.breaks(comesToAnEnd, "%s is %s after %s: %s", i.ID, i.Phase, settleLimit, i.Summary)
	}
	r.noneInFlight()
	r.noneDisarmed()
	r.noneLeftDown()
	r.repairedBeside()
	r.forGood()
	for _, a := range r.unheard() {
		r.breaks(outageIsKnown, "the alert of %s has been active for %s and has no incident", a.Subject, r.now.Sub(a.startsAt))
	}
	for _, v := range r.Model.VMs {
		if !v.PersistentState && !v.Local() {
			r.breaks(persistent, "%s", v.Name)
		}
		faults := r.judge.faults[v.Name]
		if n := len(v.Counts.FailoversByCluster); n > faults {
			r.breaks(oneFailover, "%s: %d failovers for %d faults", v.Name, n, faults)
		}
		r.judge.movedOnce(v)
		ours := r.judge.moves(v.Name)
		if n := len(v.Counts.MovesCommanded); n > r.judge.hand[v.Name]+ours {
			r.breaks(noFailover, "%s: %d moves, %d by hand, %d sent", v.Name, n, r.judge.hand[v.Name], ours)
		}
		for _, s := range v.Servers {
			if r.Manner(v) == gateway.Answers && !s.Up { // a guest that does not answer has alerts of its own
				r.explained(evidence.VM{Cluster: r.spec.Cluster, Name: v.Name}, s.Instance)
			}
		}
	}
}

// lasting are the reasons that may end an incident's actions for good: a person's decision, other automation, a limit, an
// outdated alert, or a choice that needs a person. Whatever can pass by itself must make the incident wait instead.
func lasting() map[string][]string {
	return map[string][]string{
		"G5": {"old_alert"},
		"G6": {"future", "too_old"},
		"G8": {
			"guest_starved", "spinning", "speaks", "unheard", "unreadable", "may_be_wanted", "never_worked",
			"serves_others", "not_reached", "no_witness",
		},
		"G11": {"availability_groups", "failover_cluster_instance", "failback", "service_recovery", "vmm", "not_live"},
		"G12": {"offline_by_hand"},
		"G14": {"latched"},
		"G15": {"failovers", "failovers_unseen", "service_restarts_per_hour", "vm_restarts_per_6h", "moves_per_6h", "actions_per_24h"},
		"G18": {"never_touch", "own_machine"},
		"G19": {"no_target", "partner_silent", "partner_unseen"},
		"G20": {"no_target"},
		"G22": {"mode_propose", "rung_proposed"},
		"G31": {"clean_stop", "shut_down", "never_started", "start_mode", "disabled", "paused", "unknown"},
		"G32": {"heartbeat", "shutdown", "servicing", "pending_reboot", "shutting_down", "unknown"},
		"G33": {"other_machine", "differs"},
		"G34": {"sibling_healthy", "sibling_works", "sibling_overdue", "serves_others", "not_reached", "no_witness"},
		"G35": {"work_unknown", "storage_unknown"},
		"G36": {"long", "unknown"},
	}
}

// lastingFor is lasting for one VM. A replica that G33 has to verify as a new machine may lose its SQL Server before that.
func (r *run) lastingFor(vm string) map[string][]string {
	reasons := lasting()
	if r.tookOverWithOwnIDs(vm) {
		reasons["G33"] = append(reasons["G33"], "unproven")
	}
	return reasons
}

// forGood looks for incidents that ended, or that need an operator, because of a reason that can pass by itself.
func (r *run) forGood() {
	for i := range r.state.Incidents.Open() {
		leftToOperator := i.Phase == incident.Refused || i.Phase == incident.Proposed
		if !leftToOperator || i.ExplainedBy != "" || i.Rejected != nil {
			continue
		}
		r.notTakenForStopped(&i)
		r.crashNotTakenForStop(&i)
		d, stopped := guard.Decide(i.Verdicts)
		if stopped && !slices.Contains(r.lastingFor(i.VM.Name)[d.Guard], d.Reason) {
			r.breaks(comesToAnEnd, "%s is %s for good because of %s %s: %s", i.ID, i.Phase, d.Guard, d.Reason, d.Detail)
		}
	}
}

// noneInFlight looks for actions that are recorded as in flight although their incident is no longer acting. They would block
// all other incidents of the cluster.
func (r *run) noneInFlight() {
	for i := range r.state.Incidents.All() {
		for _, a := range i.Attempts {
			at := i.Phase == incident.Acting || i.Phase == incident.Verifying || i.Phase == incident.Recovering
			if a.Ended.IsZero() && (i.Closed() || !at) {
				r.breaks(comesToAnEnd, "%s of %s is in flight, its incident is %s", a.Rung, i.ID, i.Phase)
			}
		}
	}
}

// explained checks that an instance that is down at the end has an incident that says why.
func (r *run) explained(vm evidence.VM, instance string) {
	for i := range r.state.Incidents.All() {
		aboutIt := i.VM == vm && (i.Instance == instance || i.Instance == evidence.NoInstance)
		if aboutIt && !i.Closed() && i.Summary != "" {
			return
		}
	}
	r.breaks(outageIsKnown, "%s/%s is down, and no incident says why", vm, instance)
}
