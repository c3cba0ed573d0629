package simulate

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// commandOf finds the command record of a Send effect, and a name for it.
func (j *judge) commandOf(e incident.Order) (incident.CommandRecord, string, bool) {
	i, _ := j.run.state.Incidents.Get(e.Incident)
	for _, a := range i.Commands {
		if a.Number == e.Number {
			return a, fmt.Sprintf("%s/%s/%d", i.ID, a.Rung, a.Number), true
		}
	}
	return incident.CommandRecord{}, "", false
}

// sending judges a Send effect, before anything else happens to it.
func (j *judge) sending(e incident.Order) {
	r := j.run
	a, key, ok := j.commandOf(e)
	if !ok {
		r.breaks(onDisk, "%s/%d: the incident has no such action", e.Incident, e.Number)
		return
	}
	if stored, ok := r.disk.command(e.Incident, e.Number); !ok || stored.State != incident.Issued {
		r.breaks(onDisk, "%s: its state in the ledger is %q", key, stored.State)
	}
	if at, taken := j.taken[e.Incident]; taken {
		r.breaks(leftAlone, "%s: taken over %s before", key, r.now.Sub(at))
	}
	n := j.flying[r.partyOf(e.Command.VM.Name, e.Command.Instance)]
	if s, _ := e.Command.Method.Spec(); s.Ends || e.Command.Method == remedy.BringOnline {
		n = max(n, j.awaited(e.Command.VM)) // another service may be started at the same time
	}
	if n > 0 && !a.Follower {
		r.breaks(onePerVM, "%s: %d already in flight", key, n)
	}
	if j.keys[key] {
		r.breaks(sentOnce, "%s", key)
	}
	switch e.Command.Method {
	case remedy.StartService, remedy.StopService, remedy.TerminateProcess, remedy.MoveGroup, remedy.BringOnline, remedy.CancelOperation,
		remedy.ResetSystem, remedy.InjectNMI, remedy.RebootGuest:
	default:
		r.breaks(noFailover, "%s: %s", key, e.Command.Method)
	}
	if r.spared(e.Command.VM.Name, layerOfMethod(e.Command.Method)) {
		r.breaks(neverTouched, "%s", key)
	}
	if a.Follower {
		j.follower(e, a, key)
		return
	}
	if !j.checkedRungs[rungBegun{e.Incident, j.plan(e.Incident, a)}] {
		r.breaks(asPlanned, "%s: its plan is not based on a reading", key)
	}
	j.unchanged(e, a, key)
}

// unchanged judges a command by the real state at the time of its final check (G9).
func (j *judge) unchanged(e incident.Order, a incident.CommandRecord, key string) {
	r := j.run
	s := j.checked[e.Incident]
	delete(j.checked, e.Incident)
	if s == nil {
		r.breaks(asPlanned, "%s: no reading right before it", key)
		return
	}
	i, _ := r.state.Incidents.Get(e.Incident)
	if i.Fault.OfService() {
		j.forService(e.Command, s, key)
	}
	if i.Fault == evidence.Resource {
		j.serving(e, s, key)
	}
	if e.Command.Method != remedy.CancelOperation {
		j.meant(e, a, s, key)
	}
	j.fresh(e, s, key)
	j.leaves(e, a, s)
	waited := s.asked.Sub(j.plan(e.Incident, a))
	firstIsLate := !follows(i, a) && waited > longestDecision
	if firstIsLate && !r.now.After(e.NotAfter) {
		r.breaks(asPlanned, "%s: decided %s before its final check, without a newer reading", key, waited)
	}
	c := e.Command
	startsAgain := c.Method == remedy.StartService && follows(i, a)
	if !startsAgain {
		j.runsAlone(key, s, a.Owner)
	}
	startsSubject := c.Method == remedy.StartService && s.service != nil && c.Service == s.service.Name
	switch spec, _ := c.Method.Spec(); {
	case spec.Target == remedy.Guest && !s.bound:
		r.breaks(rightMachine, "%s: the guest's address leads to another VM", key)
	case c.Method == remedy.CancelOperation:
	case startsSubject && s.state != wmi.ServiceStopped:
		r.breaks(asPlanned, "%s: the service is %q", key, s.state)
	case startsAgain: // what was stopped must run again, wherever the VM is
	case s.owner != a.Owner:
		r.breaks(asPlanned, "%s: the owner is %s, the plan was for %s", key, s.owner, a.Owner)
	case !s.lab && !r.variant.strict:
		r.breaks(inMode, "%s: limits are weaker than the defaults, but the cluster does not identify itself as the lab", key)
	case c.Method == remedy.BringOnline:
		if !s.roleIsDown() || s.status&busyOrLocked != 0 || !s.ownerIsNormal() {
			r.breaks(asPlanned, "%s: group state %d, status %#x, owner's state %d", key, s.group, uint64(s.status), s.node)
		}
	default:
		j.stillRuns(&i, e, s, key)
	}
}

// busyOrLocked are the states of a group in which it gets no command.
const busyOrLocked = busyGroup | wmi.GroupLocked

// stillRuns judges a command for a running VM: nothing is moving, the process is the same, and the fault is still there.
func (j *judge) stillRuns(i *incident.Incident, e incident.Order, s *snapshot, key string) {
	r := j.run
	c := e.Command
	movesForOutage := c.Method == remedy.MoveGroup && i.Fault != evidence.Resource && i.ByHand == nil
	stopsService := c.Method == remedy.TerminateProcess || c.Method == remedy.StopService
	switch {
	case movesForOutage && s.acceptsLogins():
		r.breaks(veto, "%s", key)
	case s.group != wmi.GroupOnline || s.status&busyOrLocked != 0:
		r.breaks(asPlanned, "%s: group state %d, status %#x", key, s.group, uint64(s.status))
	case !s.ownerIsNormal():
		r.breaks(asPlanned, "%s: owner's state %d, status %#x", key, s.node, uint32(s.nodeStatus))
	case s.vm != wmi.VMRunning:
		r.breaks(asPlanned, "%s: VM state %d", key, s.vm)
	case c.Method == remedy.TerminateProcess && s.pid != c.PID:
		r.breaks(asPlanned, "%s: the process is %d, the plan was for %d", key, s.pid, c.PID)
	case stopsService && j.serves(e.Incident, s):
		r.breaks(veto, "%s: component in error: %q", key, s.failing)
	case endsRun(c.Method):
		j.restarts(e, s, key)
	}
}

// meant judges a command by what people have done since its plan was made. An action that has begun continues during a pause,
// but never against somebody who stops SQL Server.
func (j *judge) meant(e incident.Order, a incident.CommandRecord, s *snapshot, key string) {
	r := j.run
	own := s.service != nil && (e.Command.Service == "" || e.Command.Service == s.service.Name)
	if e.Command.Method == remedy.MoveGroup && !e.Command.Boots() {
		own = false // a service that was stopping continues to stop after the move
	}
	i, _ := r.state.Incidents.Get(e.Incident)
	if (i.ByHand != nil || mayHaveStopped(i)) && e.Command.Method != remedy.StopService {
		own = false // it is being restarted, even if somebody else stops it at the same time
	}
	if first, again := r.logons.last(e.Incident, s.service); again && (s.stoppedAt.Before(first.at) || r.is(opSlowLog, i.VM.Name)) {
		own = false // that stop was judged with the try before, or triesAgain allows for the slow log
	}
	plan := j.plan(e.Incident, a)
	stops := s.state == wmi.ServiceStopPending || s.stoppedCleanly()
	if own && stops && s.stoppedAt.After(plan) {
		r.breaks(deliberate, "%s: somebody stopped it %s after the plan", key, s.stoppedAt.Sub(plan))
	}
	if j.beganPlan(e.Incident, plan) {
		return
	}
	if i.ByHand != nil && len(i.ByHand.Confirmed) > 0 {
		return
	}
	if p := j.pausedBy(&i, s.asked); p != "" {
		r.breaks(notPaused, "%s: %s", key, p)
	}
	if j.nodeMaintained(e.Command.To, s.asked) {
		r.breaks(notIntoMaintenance, "%s: to %s", key, e.Command.To)
	}
	if to := r.Model.Node(e.Command.To); to != nil && slices.Contains(s.unfit, to.Name) {
		r.breaks(eligible, "%s: %s was not up and in normal state right before", key, to.Name)
	}
}

// serves reports whether a reading could have shown that the fault is over: a login succeeds, or, for an internal error, no
// component is in error any more. Diagnostics arrive at intervals, so a change after the last ones is not held against the
// receiver.
func (j *judge) serves(id string, s *snapshot) bool {
	i, _ := j.run.state.Incidents.Get(id)
	if i.ByHand != nil {
		return false // there is no fault that could be over
	}
	if i.Fault == evidence.Internal {
		return !s.sick && s.answered.Sub(j.run.wellSince[s.service.Server]) > j.run.SetEvery(i.VM.Name)
	}
	return s.acceptsLogins()
}

// endsRun reports whether a method resets or restarts the VM.
func endsRun(m remedy.Method) bool {
	return m == remedy.ResetSystem || m == remedy.InjectNMI || m == remedy.RebootGuest
}

// restarts judges a command that resets or restarts the VM.
func (j *judge) restarts(e incident.Order, s *snapshot, key string) {
	r := j.run
	i, _ := r.state.Incidents.Get(e.Incident)
	switch {
	case j.serves(e.Incident, s):
		r.breaks(veto, "%s", key)
	case i.Fault == evidence.Guest && s.heartbeat == wmi.HeartbeatOK:
		r.breaks(veto, "%s: the heartbeat is healthy", key)
	case !s.running.Before(s.hostAsked.Add(-cmp.Or(e.Command.LeastRun, remedy.LeastRun) + time.Second)):
		r.breaks(asPlanned, "%s: the VM has been running only since %s", key, s.running)
	case s.work.Health != 0 || s.work.Operation != 0:
		r.breaks(asPlanned, "%s: %+v", key, s.work)
	}
}

// longestDecision is how old a decision may be when the final check of its first command begins; the judge's own copy.
const longestDecision = 10 * time.Second

// follows reports whether an earlier command of the same plan may have left. After a crash, the receiver must assume that it has.
func follows(i incident.Incident, a incident.CommandRecord) bool {
	return slices.ContainsFunc(i.Commands, func(b incident.CommandRecord) bool {
		earlier := b.Planned.Equal(a.Planned) && b.Number < a.Number
		mayHaveLeft := !b.Issued.IsZero() && b.State != incident.Planned
		return earlier && mayHaveLeft
	})
}

// left records a command that may have left the receiver.
func (j *judge) left(e incident.Order) {
	r := j.run
	a, key, _ := j.commandOf(e)
	j.keys[key] = true
	j.spendApproval(e.Incident, j.plan(e.Incident, a))
	if a.Follower { // it counts for no limit, and nothing waits for it
		return
	}
	i, _ := r.state.Incidents.Get(e.Incident)
	j.flying[r.partyOf(e.Command.VM.Name, e.Command.Instance)]++
	j.loose = append(j.loose, loose{e, r.now})
	j.sent = append(j.sent, sent{
		vm: e.Command.VM, instance: e.Command.Instance, incident: e.Incident, rung: a.Rung, method: e.Command.Method,
		service: e.Command.Service, plan: j.plan(e.Incident, a), at: r.now, byHand: i.ByHand != nil, subject: i.Instance,
	})
	if i.ByHand != nil {
		r.result.reached[sentByHand] = true
	}
	r.result.count(commandsTable, string(a.Rung)+" "+string(e.Command.Method))
	r.result.reached[sentOf(string(a.Rung))] = true
	r.result.reached["class "+string(i.Fault)+", sent"] = true
}

// undone records that a command found nothing to act on: the VM runs elsewhere, the process has ended, or the guest has no such service.
// The client knows that nothing was done, so the command may be sent again, and counts for no limit and no cool-down.
func (j *judge) undone(e incident.Order) {
	a, key, _ := j.commandOf(e)
	delete(j.keys, key)
	for n, c := range slices.Backward(j.sent) {
		if c.incident == e.Incident && c.method == e.Command.Method && c.plan.Equal(j.plan(e.Incident, a)) {
			j.sent = slices.Delete(j.sent, n, n+1)
			return
		}
	}
}

// landed records that a command has taken effect, or never will.
func (j *judge) landed(e incident.Order) {
	if n := slices.IndexFunc(j.loose, func(l loose) bool { return l.Incident == e.Incident && l.Number == e.Number }); n >= 0 {
		j.loose = slices.Delete(j.loose, n, n+1)
	}
}

// awaited counts the commands that may still end or move something of a VM and have not visibly done so. An effect that
// somebody else caused meanwhile counts as theirs, because nobody can tell the difference.
func (j *judge) awaited(vm evidence.VM) (n int) {
	v := j.run.Model.VM(vm.Name)
	for _, l := range j.loose {
		if l.Command.VM == vm && !l.settled(v) {
			n++
		}
	}
	return n
}

// settled reports whether a command shows its effect, or ends and moves nothing.
func (l loose) settled(v *model.VM) bool {
	switch c := l.Command; c.Method {
	case remedy.MoveGroup:
		return v.Owner == c.To
	case remedy.ResetSystem, remedy.InjectNMI, remedy.RebootGuest:
		return v.Started.After(l.at)
	case remedy.TerminateProcess:
		return !slices.ContainsFunc(v.Services, func(s *model.Service) bool { return s.PID == c.PID })
	case remedy.BringOnline:
		return v.GroupState == wmi.GroupOnline
	case remedy.StartService, remedy.StopService, remedy.CancelOperation:
		return true
	}
	return false
}

// answered records that the receiver no longer waits for a command.
func (j *judge) answered(e incident.Order) {
	a, _, _ := j.commandOf(e)
	if of := j.run.partyOf(e.Command.VM.Name, e.Command.Instance); j.flying[of] > 0 && !a.Follower {
		j.flying[of]--
	}
}
