package incident

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// The time limits of sending.
const (
	claimLimit  = 60 * time.Second // after this a command is given up whose final check never succeeds
	decisionAge = 10 * time.Second // a rung whose final check begins later than this is decided again
	decisions   = 3                // so many times, before an operator is called
)

// sendNeeds lists what is read right before a command, with the account and the connection that the command will use. It
// returns whether the nodes have to say whether they are the lab, because the limits are allowed only there.
func (st *stepper) sendNeeds(i *Incident, query *evidence.Query) (identify bool) {
	a := i.unsent()
	if a.Claimed.IsZero() {
		a.Claimed = st.now
	}
	*query = st.finalQuery(i, a)
	// A machine that is slower than ever gets as long as the command has waited so far.
	waited, maximum := st.now.Sub(a.Claimed), maxFinalReading-query.Timeout
	query.ExtraTimeout, query.ExtraGuestTimeout = min(max(query.ExtraTimeout, waited), maximum), min(max(query.ExtraGuestTimeout, waited), maximum)
	vm, ok := st.s.inventory(i.VM)
	return ok && len(st.s.relaxedLimits[st.s.policy(vm)]) > 0
}

// finalQuery is the query of the final check for an action's command.
func (st *stepper) finalQuery(i *Incident, r *CommandRecord) evidence.Query {
	query := st.newQuery(i)
	spec, _ := r.Command.Method.Spec()
	query.Timeout, query.AsOperator = revalidateTimeout, true
	query.ExtraTimeout = min(query.ExtraTimeout, maxFinalReading-query.Timeout)
	query.ExtraGuestTimeout = min(query.ExtraGuestTimeout, maxFinalReading-query.Timeout)
	// A SQL Server that works again must have the time that its logins usually need.
	query.LoginTimeout = min(2*time.Duration(st.s.VMs.of(i.VM).usualLogin), st.s.exporterTimeouts.login)
	query.Last, query.OthersFor = guard.ActsOn(r.Command, st.serviceOf(i, r.Command))
	query.Nodes = answering(i, query.Owner)
	query.Owner, query.PID, query.Via = r.Owner, r.Command.PID, r.Command.Node
	query.Fields = append([]evidence.Field{evidence.FieldHost, evidence.FieldViews}, spec.Before...)
	if spec.Ends && i.class().Reads(evidence.FieldDiagnostics) { // a login alone does not show that the fault is over
		query.Fields = append(query.Fields, evidence.FieldDiagnostics)
	}
	if r.Command.OfService && r.Command.Method == remedy.StartService { // Windows would start these as well
		query.Fields = append(query.Fields, evidence.FieldRequired)
	}
	startsItself := r.Command.Method == remedy.StartService && query.Last == evidence.FieldService
	justStopped := i.underway() && len(i.triesBefore(r)) == 0            // by this action
	if startsItself && i.Service.StoppedWithoutError() && !justStopped { // only the log shows that somebody has started and stopped it
		query.Fields = append(query.Fields, evidence.FieldEvents)
	}
	if r.Command.Boots() && i.class().Server == guard.ServerRuns { // somebody may have begun to stop it
		query.Fields = append(query.Fields, evidence.FieldService)
	}
	query.Fields = append(query.Fields, guard.WorkNeeds(st.finalInput(i, r), r.Command)...)
	if query.Last == evidence.FieldDependents {
		query.Dependents = []string{r.Command.Service}
	} else {
		query.Fields = slices.DeleteFunc(query.Fields, func(p evidence.Field) bool { return p == evidence.FieldDependents })
	}
	if query.Via != "" && !slices.Contains(query.Nodes, query.Via) {
		query.Nodes = append(query.Nodes, query.Via)
	}
	return query
}

// finalInput is what the final check of a command may look at, without its own snapshot.
func (st *stepper) finalInput(i *Incident, r *CommandRecord) *guard.Input {
	in := st.input(i)
	in.Service = cmp.Or(st.serviceOf(i, r.Command), in.Service)
	in.Rung = r.Rung
	in.Planned = r.Planned
	in.StuckDumps = i.StuckDumps
	in.StoppedByUs = slices.Contains(i.stopped(), in.Service) || len(i.triesBefore(r)) > 0
	in.Begun = i.underway()
	i.inFlight(in, r)
	return in
}

// send evaluates the final check (G9) and sends the command.
func (st *stepper) send(i *Incident, snap *evidence.Snapshot, lab evidence.Reading[bool]) {
	a := i.unsent()
	if i.TakenOver != nil { // the command before was certainly not sent, and was to be sent again
		st.yield(i)
		return
	}
	if a == nil {
		return
	}
	if i.underway() && st.outlived(i) {
		st.fail(i, a, remedy.Transient, fmt.Sprintf("%s was not sent, because the ledger may be incomplete (pause %s)", a.Command.Describe(), lossPause))
		return
	}
	if spec, _ := a.Command.Method.Spec(); spec.Ends && (st.interrupted(i, a) || st.late(i, a)) {
		return // a start is never too late, because what was stopped must run again
	}
	in := st.finalInput(i, a)
	snap = new(*snap) // a step must not change its event
	// Which VM runs Hypervigil does not change within the minute that a plan may wait, and a name server may be slow.
	for _, r := range i.Snapshots {
		if !r.Self.At.IsZero() {
			snap.Self = r.Self
		}
	}
	in.Snapshots = append(slices.Clip(i.Snapshots), snap)
	if len(in.RelaxedLimits) > 0 { // otherwise the nodes were not asked, and the newest sample counts
		in.Lab = lab.Known() && lab.Value
	}
	v := guard.Revalidate(*in, a.Command, a.Owner)
	if st.putsOff(i, a, in, v) {
		return
	}
	if !i.underway() || (a.Follower && len(i.triesBefore(a)) == 0) {
		f, no := guard.Forbidden(*in)
		if no && !f.Unread() {
			st.rollback(i, f.Because())
			return
		}
		if no && v.Outcome == guard.Pass {
			f.Guard, f.Name = v.Guard, v.Name // only a hold: nothing forbids the command
			v = f
		}
	}
	if i.Failed == "" { // the starts after a failure must not hide the check that caused it
		i.Verdicts = append(slices.DeleteFunc(slices.Clone(i.Verdicts), func(o guard.Verdict) bool { return o.Guard == v.Guard }), v)
	}
	decidedLongAgo := snap.Started.Sub(a.Planned) > decisionAge && !(a.By != "" && mutantIgnores("consent"))
	if v.Outcome == guard.Pass && !i.underway() && decidedLongAgo {
		st.outdated(i, a)
		return
	}
	switch v.Outcome {
	case guard.Pass:
		// The result of an earlier try, which was not sent, does not matter.
		a.State, a.Issued, a.Result = Issued, st.now, nil
		a.ReadAge, a.Ran = st.now.Sub(guard.Oldest(snap)), snap.Host.Value.Uptime
		i.Next = time.Time{}
		st.timeline(i, "issued", a.Command.Describe())
		notAfter, _ := guard.Deadline(snap, a.Command)
		st.emit(Order{Incident: i.ID, Number: a.Number, Rung: a.Rung, Command: a.Command, ReadAt: guard.Oldest(snap), NotAfter: notAfter})
	case guard.Hold:
		if a.Follower {
			st.dropFollowers(i, v.Detail)
			return
		}
		if st.now.Sub(a.Claimed) > claimLimit {
			if v.Means(guard.StillStopping) && a.Command.Service != in.Service {
				st.skipDependent(i, a, remedy.Transient, "waited for more than "+display.Duration(claimLimit)+": "+v.Detail)
				return
			}
			st.fail(i, a, i.causeOf(v, a), "the final check could not be completed within "+display.Duration(claimLimit)+": "+v.Detail)
			return
		}
		i.Next = earliest(v.Until, st.now.Add(readEvery))
	case guard.Refuse, guard.Propose, guard.NotApplicable:
		st.refusal(i, v)
		st.timeline(i, "not sent", v.Detail)
		switch {
		case v.Means(guard.PlanOutdated) && !i.underway():
			st.rollback(i, v.Detail)
		case v.Means(guard.NothingToDo):
			// Somebody started or restarted it, the fault is over, the guest responds, or the process has ended by itself. The rest of
			// the plan starts what was stopped.
			a.State, a.Ended, a.Why = Verified, st.now, "not sent: "+v.Detail
			if v.Means(guard.FaultOver) {
				i.cancelPending(st.now, a.Why)
			}
			st.proceed(i)
		default:
			st.fail(i, a, i.causeOf(v, a), "the final check refused it: "+v.Detail)
		}
	}
}

// causeOf is why an action ends whose final check did not pass. If it has only stopped dependent services, neither a move of the VM nor
// work that has begun since is a failure.
func (i *Incident) causeOf(v guard.Verdict, r *CommandRecord) remedy.Cause {
	spec, _ := r.Command.Method.Spec()
	recoversSQLServer := i.ByHand == nil && !i.Fault.OfService()
	nothingEndedYet := spec.Ends && i.underway() && i.onlyStoppedServices()
	switch {
	case !recoversSQLServer, !nothingEndedYet:
		return remedy.Transient
	case v.Means(guard.RoleMoves):
		return vmMoved
	case v.Means(guard.Work):
		return workBegan
	}
	return remedy.Transient
}

// onlyStoppedServices reports whether the present action has done no more than ask services to stop.
func (i *Incident) onlyStoppedServices() bool {
	return !slices.ContainsFunc(i.present(), func(r CommandRecord) bool { return r.mayHaveLeft() && r.Command.Method != remedy.StopService })
}

// outdated drops a rung that could begin only now, long after its decision. Meanwhile only G9 was asked: the alert may be
// silenced, or a storm have begun. An approval is no evidence, so that an approved rung is dropped too. But the approval is not used up.
func (st *stepper) outdated(i *Incident, r *CommandRecord) {
	i.returnApproval(r.Planned)
	st.unstarted(i, r, "it could not be sent within "+display.Duration(decisionAge)+" of the decision")
}

// unstarted drops a rung of which nothing could be sent, and asks all guards again. That says nothing about the VM, so that no attempt has
// failed (G14). If it happens too often, an operator is called.
func (st *stepper) unstarted(i *Incident, r *CommandRecord, why string) {
	times := 1
	for _, b := range i.Commands {
		if b.Outdated && b.Rung == r.Rung {
			times++
		}
	}
	r.Outdated = true
	if times <= decisions || i.ByHand != nil {
		st.rollback(i, why)
		if i.Phase == Confirming { // after a longer gap, G8 would start over
			i.Next = st.now.Add(readEvery)
		}
		return
	}
	i.dropPlanned(st.now, why)
	i.dropAttempt()
	st.escalate(i, fmt.Sprintf("%s could not be started, %d times in a row: %s", r.Rung, times, why))
}

// commanded processes the result of a command.
func (st *stepper) commanded(e Commanded) {
	i, ok := st.incident(e.Incident)
	if !ok {
		return
	}
	a := i.current()
	if a == nil || a.Number != e.Number || a.State != Issued {
		return
	}
	r := e.Result
	a.Result = &r
	st.commandShows(i, a)
	switch {
	case !r.Sent:
		// It certainly was not sent, and is checked again before the next try.
		a.State = Planned
		if st.now.Sub(a.Claimed) > claimLimit {
			if r.Failure == remedy.Stale && !i.underway() {
				st.outdated(i, a) // our own ledger could not be written for so long, which says nothing about the VM
				return
			}
			st.fail(i, a, remedy.Transient, "it could not be sent for "+display.Duration(claimLimit)+": "+r.Failure+" "+r.Detail)
			return
		}
		i.Next = st.now.Add(awaitEvery)
		st.timeline(i, "not sent", r.Failure+" "+r.Detail)
		st.reloadLadder(i) // a reload meanwhile took it for sent
		return
	case !r.Answered && !r.Unknown:
		// The server itself rejected it.
		cause, why, _ := remedy.Classify(a.Command, r)
		st.fail(i, a, cause, why)
		return
	case r.Generic:
		a.State = Unknown
		i.Next = st.now
		st.timeline(i, "answered", "the cluster returned a generic error; the state of the clustered role shows whether it accepted the command")
	case !r.Answered:
		a.State = Unknown
		i.Next = st.now
		st.timeline(i, "unknown", "the answer was lost ("+r.Failure+"); the result is being looked up, and the command is never sent again")
	default:
		cause, why, ok := remedy.Classify(a.Command, r)
		if !ok {
			st.startFailed(i, a, cause, why)
			return
		}
		a.State = Observed
		i.Next = st.now.Add(awaitEvery)
		st.timeline(i, "answered", fmt.Sprintf("%s returned %d", a.Command.Method, r.Code))
	}
}

// resumeMargin is how long after the last command of a rung, and its own time limit, another one may stop or end something.
// After a longer search for a result, or a restart of the receiver, the fault may be over.
const resumeMargin = 30 * time.Second

// interrupted drops a rung that began before a restart of the receiver and has stopped nothing but dependent services. Its
// evidence is from before the restart, so that every guard is asked again before anything else is stopped. The stopped
// services are started first.
func (st *stepper) interrupted(i *Incident, r *CommandRecord) bool {
	if !r.Planned.Before(st.s.continuous()) || !i.onlyStoppedServices() {
		return false
	}
	st.fail(i, r, restarted, "the receiver restarted or its clock jumped since the decision, and nothing was stopped yet")
	return true
}

// late ends a rung whose next command would stop or end something too long after the previous one.
func (st *stepper) late(i *Incident, r *CommandRecord) bool {
	last := i.lastIssued()
	if last == nil {
		return false
	}
	since := st.now.Sub(last.Issued)
	// Even if the previous command ended at once, the final check of this one may have taken claimLimit.
	if !i.underway() || since <= max(last.Command.Limit(), claimLimit)+resumeMargin {
		return false
	}
	st.fail(i, r, remedy.Transient, "the action is not continued, because its previous command was "+display.Duration(since)+" ago")
	return true
}

// lastIssued is the action whose command was sent last; nil if there was none.
func (i *Incident) lastIssued() *CommandRecord {
	var last *CommandRecord
	for n := range i.Commands {
		if a := &i.Commands[n]; !a.Issued.IsZero() && (last == nil || a.Issued.After(last.Issued)) {
			last = a
		}
	}
	return last
}

// cancelPending removes from the plan what would still stop or end something, because the fault is over. None of these commands was
// being sent yet.
func (i *Incident) cancelPending(now time.Time, why string) {
	for n := range i.Commands {
		a := &i.Commands[n]
		if s, ok := a.Command.Method.Spec(); a.State == Planned && ok && s.Ends {
			a.State, a.Ended, a.Why = Verified, now, why
		}
	}
}
