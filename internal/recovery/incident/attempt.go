package incident

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// attempt is the attempt in progress; nil if there is none.
func (i *Incident) attempt() *guard.Attempt {
	if n := len(i.Attempts); n > 0 && i.Attempts[n-1].Ended.IsZero() {
		return &i.Attempts[n-1]
	}
	return nil
}

// past lists the attempts with what the guards need to know of their incident.
func (i *Incident) past() []guard.Attempt {
	list := make([]guard.Attempt, len(i.Attempts))
	for n, a := range i.Attempts {
		a.VM = i.VM
		a.Instance = i.Instance
		a.Incident = i.ID
		a.OfService = i.Fault.OfService()
		list[n] = a
		if i.ByHand != nil {
			list[n].ByHand = i.ByHand.By
		}
	}
	return list
}

// counts reports whether the incident still matters to others: by an attempt of the last day, or by its latch.
func (i *Incident) counts(now time.Time) bool {
	recent := func(a guard.Attempt) bool { return a.Ended.IsZero() || now.Sub(a.Started) < keepPast }
	return i.Latches || slices.ContainsFunc(i.Attempts, recent)
}

// endAttempt ends the attempt in progress: cool-downs count from here.
func (i *Incident) endAttempt(now time.Time, verified bool) {
	if a := i.attempt(); a != nil {
		a.Ended = now
		a.Verified = verified
		a.Lost = !verified && slices.ContainsFunc(i.Commands, CommandRecord.lost)
	}
}

// dropAttempt removes an attempt of which nothing was sent: it counts for no limit, and nothing waits for its end.
func (i *Incident) dropAttempt() {
	if i.attempt() != nil {
		i.Attempts = i.Attempts[:len(i.Attempts)-1]
	}
}

// stallLimit is how long a start-up or recovery may show no progress (G26).
const stallLimit = 10 * time.Minute

// plan writes the commands of the rung down. Nothing of it has begun yet.
func (st *stepper) plan(i *Incident, in *guard.Input, snap *evidence.Snapshot, plan *draft) {
	cmds, err := plan.commands()
	if err != nil && i.ByHand != nil {
		st.notStarted(i, "cannot plan the action: "+err.Error())
		return
	}
	if err != nil {
		st.held(i, guard.Verdict{Guard: "plan", Name: string(in.Rung), Detail: err.Error()}, "cannot plan the action: "+err.Error())
		return
	}
	owner := st.owner(i)
	approvedBy := ""
	if a := i.approval(); a != nil {
		approvedBy = st.useApproval(i, a, planHash(i, in.Rung, owner, cmds))
	}
	if i.GroupBefore.Name == "" {
		i.GroupBefore, _, _ = snap.Group(in.Group)
	}
	i.StuckDumps = snap.Dumps.Value
	i.Plan = nil
	to := ""
	for _, c := range cmds {
		i.Commands = append(i.Commands, CommandRecord{
			Number: len(i.Commands) + 1, Rung: in.Rung, Command: c, State: Planned, Epoch: st.s.Epoch, Owner: owner, By: approvedBy,
			Planned: st.now,
		})
		i.Plan = append(i.Plan, c.Cmdlet)
		if c.To != "" {
			to = c.To
			owner = c.To // after a move the group is there
		}
	}
	st.passed(i, approvedBy)
	i.Attempts = append(i.Attempts, guard.Attempt{Rung: in.Rung, To: to, Started: st.now})
	summary := fmt.Sprintf("All safety checks passed. Running %s (%s)", in.Rung, display.Plural(len(cmds), "command"))
	if approvedBy != "" {
		summary += ", approved by " + approvedBy + "."
	}
	st.setPhase(i, Acting, summary)
	for _, r := range i.Commands {
		if r.State == Planned {
			st.timeline(i, "planned", r.Command.Cmdlet)
		}
	}
	i.Capturing = in.Rung.Kills(i.Fault)
	i.Next = st.now
}

// proceed continues with the next planned command, or with the health check.
func (st *stepper) proceed(i *Incident) {
	if i.observed() != nil {
		i.Next = st.now // a cancelled command may have taken effect, and what follows depends on that
		return
	}
	if i.current() != nil {
		i.Next = st.now
		return
	}
	if i.Failed != "" {
		st.failed(i)
		return
	}
	if i.TakenOver != nil {
		st.yield(i)
		return
	}
	i.Healthy = 0
	i.StalledSince = time.Time{}
	i.Next = st.now
	if !i.underway() {
		// The final checks found all work done, so nothing was sent. The attempt must not stay in progress: if the health check
		// failed, nothing would end it, and every other incident of the cluster would wait.
		i.dropAttempt()
		st.setPhase(i, Verifying, "No command was needed. Checking the health of "+i.What())
		return
	}
	st.setPhase(i, Verifying, "All commands were carried out. Checking the health of "+i.What())
}

// escalate calls an operator and keeps watching.
func (st *stepper) escalate(i *Incident, why string) {
	st.setPhase(i, Escalated, needsOperator+why)
	st.later(i)
}

// begun reports whether a command of the incident was sent, or may have been.
func (i *Incident) begun() bool {
	return slices.ContainsFunc(i.Commands, func(r CommandRecord) bool { return r.mayHaveLeft() && !r.Follower })
}

// spent reports whether a command may have been sent. A plan that was cut off does not count: it is decided again.
func (i *Incident) spent() bool {
	return slices.ContainsFunc(i.Commands, func(r CommandRecord) bool {
		cutOff := func(b CommandRecord) bool { return cutsOff(b.Cause) && b.Planned.Equal(r.Planned) }
		return r.mayHaveLeft() && !r.Follower && !slices.ContainsFunc(i.Commands, cutOff)
	})
}

// underway reports whether a command of the present rung was sent, or may have been. Earlier rungs of the incident do not
// count here, so that each rung can be dropped until its own first command.
func (i *Incident) underway() bool {
	return slices.ContainsFunc(i.present(), CommandRecord.mayHaveLeft)
}

// present lists the commands of the newest plan. They were all planned at the same time.
func (i *Incident) present() []CommandRecord {
	if len(i.Commands) == 0 {
		return nil
	}
	newest := i.Commands[len(i.Commands)-1].Planned
	first := slices.IndexFunc(i.Commands, func(r CommandRecord) bool { return r.Planned.Equal(newest) })
	return i.Commands[first:]
}

// mayHaveLeft reports whether the command was sent, or may have been: it was passed on, and it is not certain that it was
// never sent.
func (r CommandRecord) mayHaveLeft() bool {
	return !r.Issued.IsZero() && (r.Result == nil || r.Result.Sent)
}

// lost reports whether the result of the command is unknown: it may have been sent, no answer came, and no effect showed.
func (r CommandRecord) lost() bool {
	if r.State != Failed || !r.mayHaveLeft() {
		return false
	}
	if r.Result == nil {
		return true
	}
	return r.Result.Unknown && !r.generic()
}

// endAsFailed ends a command that has failed for a cause.
func (r *CommandRecord) endAsFailed(now time.Time, cause remedy.Cause, why string) {
	r.State = Failed
	r.Cause = cause
	r.Why = why
	r.Ended = now
}

// dropPlanned gives up all planned commands but those with these indexes.
func (i *Incident) dropPlanned(now time.Time, why string, but ...int) {
	for n := range i.Commands {
		if r := &i.Commands[n]; r.State == Planned && !slices.Contains(but, n) {
			r.State = Failed
			r.Why = "never started: " + why
			r.Ended = now
		}
	}
}

// What cuts an action off before it has stopped SQL Server. That is nobody's fault, so the action is decided again.
const (
	restarted remedy.Cause = "receiver_restarted"
	vmMoved   remedy.Cause = "vm_moved"
	workBegan remedy.Cause = "work_began"
)

func cutsOff(c remedy.Cause) bool { return c == restarted || c == vmMoved || c == workBegan }

// rollback drops a rung of which nothing was sent, as if it had never been planned, and asks the guards again. An action by hand
// ends instead.
func (st *stepper) rollback(i *Incident, why string) {
	if i.following() {
		st.dropFollowers(i, why)
		return
	}
	i.dropPlanned(st.now, why)
	if i.ByHand != nil { // one request is one plan: the operator has seen no other
		st.notStarted(i, why)
		return
	}
	i.dropAttempt()
	i.Next = st.backoff(i.OpenedAt, readEvery, holdSeldom) // what forbids it may last, and only the final check may see it
	st.setPhase(i, Confirming, "Nothing was sent, because "+why+". Checking again")
}

// stopped lists the services that commands of the incident stopped, or may have stopped, and that no command has started
// again. A stop that showed no effect in time or was refused counts as well: it may still take effect, and the services that
// depend on SQL Server end with its process.
func (i *Incident) stopped() []string {
	var down []string
	for _, r := range i.Commands {
		accepted := r.State == Verified || r.State == Observed
		switch {
		case r.Command.Boots() && accepted:
			down = nil // a boot starts them, and bringBack those that it does not
		case r.Command.Method == remedy.StopService && r.mayHaveLeft() && !r.cameSecond():
			if !slices.Contains(down, r.Command.Service) {
				down = append(down, r.Command.Service)
			}
		case r.Command.Method == remedy.StartService && accepted:
			down = slices.DeleteFunc(down, func(s string) bool { return s == r.Command.Service })
		}
	}
	return down
}

// cameSecond reports whether Windows refused a stop because of the service's state. If the service is stopped now, somebody else did
// that. This applies only to the incident's own service, and not to SQL Server.
func (r CommandRecord) cameSecond() bool {
	ownService := r.Command.OfService && r.Command.Service == r.Command.Instance
	answered := r.Result != nil && r.Result.Answered
	if !ownService || !answered {
		return false
	}
	code := wmi.ServiceCode(r.Result.Code)
	return code == wmi.ServiceCannotAccept || code == wmi.ServiceNotActive
}

// undoable lists the planned starts of services that the rung stopped or terminated. If SQL Server itself could not be started,
// neither can those that depend on it.
func (st *stepper) undoable(i *Incident, failed *CommandRecord) []int {
	if failed.Command.Method == remedy.StartService && failed.Command.Service == st.serviceOf(i, failed.Command) {
		return nil
	}
	down := i.stopped()
	if kill, ok := i.terminated(); ok {
		down = append(down, st.serviceOf(i, kill))
	}
	var list []int
	for n, r := range i.Commands {
		if r.State == Planned && r.Command.Method == remedy.StartService && slices.Contains(down, r.Command.Service) {
			list = append(list, n)
		}
	}
	return list
}

// terminated finds the command of the present rung that has ended the process of SQL Server, or may have.
func (i *Incident) terminated() (remedy.Command, bool) {
	for _, r := range i.present() {
		if r.Command.Method == remedy.TerminateProcess && r.mayHaveLeft() {
			return r.Command, true
		}
	}
	return remedy.Command{}, false
}

// leftDown reports whether the present rung may have terminated SQL Server, and could not even send its start.
func (st *stepper) leftDown(i *Incident) bool {
	kill, ok := i.terminated()
	return ok && slices.ContainsFunc(i.present(), func(r CommandRecord) bool {
		return r.Command.Service == st.serviceOf(i, kill) && r.State == Failed && !r.mayHaveLeft()
	})
}

// fail ends the rung. What it stopped is started first, the rest of the plan is dropped, and then the VM is latched until an
// operator acknowledges the failure. A rung that never began is no failure, and neither is one that can go on without the command.
func (st *stepper) fail(i *Incident, r *CommandRecord, cause remedy.Cause, why string) {
	if !r.mayHaveLeft() && len(i.triesBefore(r)) > 0 { // the last start that was sent has only lacked a domain controller
		cause = remedy.NoDomain
	}
	if st.canGoOnWithout(i, r) {
		st.skipDependent(i, r, cause, why)
		return
	}
	if !i.underway() && cause != restarted {
		st.unstarted(i, r, why)
		return
	}
	r.endAsFailed(st.now, cause, why)
	st.timeline(i, "failed", r.Command.Describe()+": "+why)
	if i.Failed == "" {
		how := "failed"
		if cause == vmMoved || cause == workBegan {
			how = "was interrupted"
		}
		i.Failed = fmt.Sprintf("%s %s: %s", r.Rung, how, why)
		i.FailedCause = cause
	}
	restarts := st.undoable(i, r)
	i.dropPlanned(st.now, "an earlier command of the action failed", restarts...)
	if len(restarts) > 0 {
		i.Next = st.now
		var names []string
		for _, n := range restarts {
			names = append(names, i.Commands[n].Command.Service)
		}
		st.timeline(i, "undo", "starting the stopped services again: "+strings.Join(names, ", "))
		return
	}
	st.failed(i)
}

// canGoOnWithout reports whether a failed command leaves its rung intact. That is so for the stop of a dependent service, for the start
// of a follower, and for the start of a listed service after its SQL Server.
func (st *stepper) canGoOnWithout(i *Incident, r *CommandRecord) bool {
	if r.Follower {
		return true
	}
	if r.Command.Method == remedy.StopService {
		dependent := r.Command.Service != st.serviceOf(i, r.Command)
		return dependent && r.mayHaveLeft()
	}
	return r.Command.Method == remedy.StartService && i.underway() && st.listed(i, r.Command.Service)
}

// skipDependent skips a dependent service that did not stop, or that cannot be started because it is still stopping. SQL Server
// recovers without it: its process can be terminated whatever depends on it, and SQL Server Agent may be waiting for the very
// server that hangs. bringBack reports what is still stopped at the end.
func (st *stepper) skipDependent(i *Incident, r *CommandRecord, cause remedy.Cause, why string) {
	r.endAsFailed(st.now, cause, why)
	st.timeline(i, "gone on without", r.Command.Describe()+": "+why)
	st.proceed(i)
}

// failed is the end of a failed rung: either the next rung is tried or an operator is called.
func (st *stepper) failed(i *Incident) {
	why := i.Failed
	cause := i.FailedCause
	i.Failed = ""
	i.FailedCause = ""
	if cutsOff(cause) {
		i.endAttempt(st.now, false)
		i.Next = st.now
		st.setPhase(i, Confirming, why+". Checking again")
		return
	}
	if st.leftDown(i) {
		why += ". Hypervigil may have terminated SQL Server, and could not start it"
	}
	why += i.stillStopped()
	i.endAttempt(st.now, false)
	if cause != remedy.Unread && cause != remedy.NoDomain {
		i.latch()
	}
	if next, ok := i.after(cause); ok {
		i.Rung = next
		i.Next = st.now
		st.setPhase(i, Confirming, fmt.Sprintf("%s. Checking %s next", why, i.Ladder[i.Rung]))
		return
	}
	st.escalate(i, why)
}

// stillStopped is a sentence to append about the services that our commands have left stopped; empty if there are none. They look as
// if they were stopped on purpose, so no other page names them.
func (i *Incident) stillStopped() string {
	down := i.stopped()
	if len(down) == 0 {
		return ""
	}
	return ". Hypervigil also stopped " + strings.Join(down, ", ") + ", which did not start again"
}

// latch turns automatic recovery of the VM off until an operator acknowledges the failure (G14). An operator who started the
// action by hand knows of it already.
func (i *Incident) latch() { i.Latches = i.ByHand == nil }

// after is the next rung that fits the cause of a failure: a restart of the VM if the guest is faulty, a move if the node is
// (G24). ok is false if there is none.
func (i *Incident) after(cause remedy.Cause) (rung int, ok bool) {
	for n := i.Rung + 1; n < len(i.Ladder); n++ {
		next := i.Ladder[n]
		restarts := next.Acts(config.OnVM) || next.Acts(config.OnService)
		if cause == remedy.GuestBound && restarts {
			return n, true
		}
		if cause == remedy.NodeBound && next.Acts(config.OnNode) {
			return n, true
		}
	}
	return 0, false
}
