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
	record := i.unsent()
	if record.Claimed.IsZero() {
		record.Claimed = st.now
	}
	*query = st.finalQuery(i, record)
	// A machine that is slower than ever gets as long as the command has waited so far.
	waited := st.now.Sub(record.Claimed)
	maximum := maxFinalReading - query.Timeout
	query.ExtraTimeout = min(max(query.ExtraTimeout, waited), maximum)
	query.ExtraGuestTimeout = min(max(query.ExtraGuestTimeout, waited), maximum)
	vm, ok := st.s.inventory(i.VM)
	return ok && len(st.s.relaxedLimits[st.s.policy(vm)]) > 0
}

// finalQuery is the query of the final check for an action's command.
func (st *stepper) finalQuery(i *Incident, r *CommandRecord) evidence.Query {
	query := st.newQuery(i)
	spec, _ := r.Command.Method.Spec()
	query.Timeout = revalidateTimeout
	query.AsOperator = true
	query.ExtraTimeout = min(query.ExtraTimeout, maxFinalReading-query.Timeout)
	query.ExtraGuestTimeout = min(query.ExtraGuestTimeout, maxFinalReading-query.Timeout)
	// A SQL Server that works again must have the time that its logins usually need.
	query.LoginTimeout = min(2*time.Duration(st.s.VMs.of(i.VM).usualLogin), st.s.exporterTimeouts.login)
	query.Last, query.OthersFor = guard.ActsOn(r.Command, st.serviceOf(i, r.Command))
	query.Nodes = answering(i, query.Owner)
	query.Owner = r.Owner
	query.PID = r.Command.PID
	query.Via = r.Command.Node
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
		query.Fields = slices.DeleteFunc(query.Fields, func(f evidence.Field) bool { return f == evidence.FieldDependents })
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
	record := i.unsent()
	if i.TakenOver != nil { // the command before was certainly not sent, and was to be sent again
		st.yield(i)
		return
	}
	if record == nil {
		return
	}
	if i.underway() && st.outlived(i) {
		why := fmt.Sprintf("%s was not sent, because the ledger may be incomplete (pause %s)", record.Command.Describe(), lossPause)
		st.fail(i, record, remedy.Transient, why)
		return
	}
	// Only a command that stops or ends something can be too late. What was stopped must run again.
	if spec, _ := record.Command.Method.Spec(); spec.Ends {
		if st.interrupted(i, record) {
			return
		}
		if st.late(i, record) {
			return
		}
	}
	in := st.finalInput(i, record)
	snap = new(*snap) // a step must not change its event
	// Which VM runs Hypervigil does not change within the minute that a plan may wait, and a name server may be slow.
	for _, earlier := range i.Snapshots {
		if !earlier.Self.At.IsZero() {
			snap.Self = earlier.Self
		}
	}
	in.Snapshots = append(slices.Clip(i.Snapshots), snap)
	if len(in.RelaxedLimits) > 0 { // otherwise the nodes were not asked, and the newest sample counts
		in.Lab = lab.Known() && lab.Value
	}
	verdict := guard.Revalidate(*in, record.Command, record.Owner)
	if st.putsOff(i, record, in, verdict) {
		return
	}
	firstTryOfFollower := record.Follower && len(i.triesBefore(record)) == 0
	if !i.underway() || firstTryOfFollower {
		veto, forbidden := guard.Forbidden(*in)
		if forbidden && !veto.Unread() {
			st.rollback(i, veto.Because())
			return
		}
		if forbidden && verdict.Outcome == guard.Pass {
			// A reading is missing, and nothing is known to forbid the command. So the final check only waits.
			veto.Guard = verdict.Guard
			veto.Name = verdict.Name
			verdict = veto
		}
	}
	if i.Failed == "" { // the starts after a failure must not hide the check that caused it
		others := slices.DeleteFunc(slices.Clone(i.Verdicts), func(other guard.Verdict) bool { return other.Guard == verdict.Guard })
		i.Verdicts = append(others, verdict)
	}
	decidedLongAgo := snap.Started.Sub(record.Planned) > decisionAge
	if record.By != "" && mutantIgnores("consent") {
		decidedLongAgo = false
	}
	if verdict.Outcome == guard.Pass && !i.underway() && decidedLongAgo {
		st.outdated(i, record)
		return
	}
	switch verdict.Outcome {
	case guard.Pass:
		st.finalCheckPassed(i, record, snap)
	case guard.Hold:
		st.finalCheckWaits(i, record, verdict, in.Service)
	case guard.Refuse, guard.Propose, guard.NotApplicable:
		st.finalCheckRefused(i, record, verdict)
	}
}

// finalCheckPassed records a command as issued, and orders the driver to send it.
func (st *stepper) finalCheckPassed(i *Incident, r *CommandRecord, snap *evidence.Snapshot) {
	readAt := guard.Oldest(snap)
	r.State = Issued
	r.Issued = st.now
	r.Result = nil // that of an earlier try, which was not sent, does not matter
	r.ReadAge = st.now.Sub(readAt)
	r.Ran = snap.Host.Value.Uptime
	i.Next = time.Time{}
	st.timeline(i, "issued", r.Command.Describe())
	notAfter, _ := guard.Deadline(snap, r.Command)
	st.emit(Order{Incident: i.ID, Number: r.Number, Rung: r.Rung, Command: r.Command, ReadAt: readAt, NotAfter: notAfter})
}

// finalCheckWaits repeats the final check, or gives the command up after claimLimit. ownService is that of the command's instance.
func (st *stepper) finalCheckWaits(i *Incident, r *CommandRecord, v guard.Verdict, ownService string) {
	dependentStillStops := v.Means(guard.StillStopping) && r.Command.Service != ownService
	switch {
	case r.Follower:
		st.dropFollowers(i, v.Detail)
	case st.now.Sub(r.Claimed) <= claimLimit:
		i.Next = earliest(v.Until, st.now.Add(readEvery))
	case dependentStillStops:
		st.skipDependent(i, r, remedy.Transient, "waited for more than "+display.Duration(claimLimit)+": "+v.Detail)
	default:
		st.fail(i, r, i.causeOf(v, r), "the final check could not be completed within "+display.Duration(claimLimit)+": "+v.Detail)
	}
}

// finalCheckRefused drops the plan, skips the command or lets the action fail.
func (st *stepper) finalCheckRefused(i *Incident, r *CommandRecord, v guard.Verdict) {
	st.refusal(i, v)
	st.timeline(i, "not sent", v.Detail)
	switch {
	case v.Means(guard.PlanOutdated) && !i.underway():
		st.rollback(i, v.Detail)
	case v.Means(guard.NothingToDo):
		// Somebody started or restarted it, the fault is over, the guest responds, or the process has ended by itself. The rest of
		// the plan starts what was stopped.
		r.State = Verified
		r.Ended = st.now
		r.Why = "not sent: " + v.Detail
		if v.Means(guard.FaultOver) {
			i.cancelPending(st.now, r.Why)
		}
		st.proceed(i)
	default:
		st.fail(i, r, i.causeOf(v, r), "the final check refused it: "+v.Detail)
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

// outdated drops a rung that could begin only now, long after its decision. Meanwhile only G9 was checked: the alert may be silenced,
// or a storm may have begun. An approval is no evidence, so an approved rung is dropped too. But the approval is not used up.
func (st *stepper) outdated(i *Incident, r *CommandRecord) {
	i.returnApproval(r.Planned)
	st.unstarted(i, r, "it could not be sent within "+display.Duration(decisionAge)+" of the decision")
}

// unstarted drops a rung of which nothing could be sent, and asks all guards again. That says nothing about the VM, so that no attempt has
// failed (G14). If it happens too often, an operator is called.
func (st *stepper) unstarted(i *Incident, r *CommandRecord, why string) {
	times := 1
	for _, earlier := range i.Commands {
		if earlier.Outdated && earlier.Rung == r.Rung {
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
	record := i.current()
	if record == nil || record.Number != e.Number || record.State != Issued {
		return
	}
	result := e.Result
	record.Result = &result
	st.commandShows(i, record)
	switch {
	case !result.Sent:
		// It certainly was not sent, and is checked again before the next try.
		record.State = Planned
		if st.now.Sub(record.Claimed) > claimLimit {
			if result.Failure == remedy.Stale && !i.underway() {
				st.outdated(i, record) // our own ledger could not be written for so long, which says nothing about the VM
				return
			}
			st.fail(i, record, remedy.Transient, "it could not be sent for "+display.Duration(claimLimit)+": "+result.Failure+" "+result.Detail)
			return
		}
		i.Next = st.now.Add(awaitEvery)
		st.timeline(i, "not sent", result.Failure+" "+result.Detail)
		st.reloadLadder(i) // a reload meanwhile took it for sent
		return
	case !result.Answered && !result.Unknown:
		// The server itself rejected it.
		cause, why, _ := remedy.Classify(record.Command, result)
		st.fail(i, record, cause, why)
		return
	case result.Generic:
		record.State = Unknown
		i.Next = st.now
		st.timeline(i, "answered", "the cluster returned a generic error; the state of the clustered role shows whether it accepted the command")
	case !result.Answered:
		record.State = Unknown
		i.Next = st.now
		st.timeline(i, "unknown", "the answer was lost ("+result.Failure+"); the result is being looked up, and the command is never sent again")
	default:
		cause, why, ok := remedy.Classify(record.Command, result)
		if !ok {
			st.startFailed(i, record, cause, why)
			return
		}
		record.State = Observed
		i.Next = st.now.Add(awaitEvery)
		st.timeline(i, "answered", fmt.Sprintf("%s returned %d", record.Command.Method, result.Code))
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
		record := &i.Commands[n]
		if record.Issued.IsZero() {
			continue
		}
		if last == nil || record.Issued.After(last.Issued) {
			last = record
		}
	}
	return last
}

// cancelPending removes from the plan what would still stop or end something, because the fault is over. None of these commands was
// being sent yet.
func (i *Incident) cancelPending(now time.Time, why string) {
	for n := range i.Commands {
		record := &i.Commands[n]
		spec, ok := record.Command.Method.Spec()
		if ok && spec.Ends && record.State == Planned {
			record.State = Verified
			record.Ended = now
			record.Why = why
		}
	}
}
