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
	claimLimit     = 60 * time.Second // how long the final check of a command is repeated before the command is given up
	decisionAge    = 10 * time.Second // a rung is decided again if its final check begins later than this after the decision
	maxRedecisions = 3                // how often a rung that could not begin is decided again before an operator is called
)

// sendNeeds replaces the query with that of the final check, which uses the account and the connection that the command will use. The
// first call for a command also starts its claimLimit.
//
// identify is true if the policy has relaxed limits. Only the lab may have those, so the nodes must then say whether they are the lab.
func (st *stepper) sendNeeds(i *Incident, query *evidence.Query) (identify bool) {
	record := i.unsent()
	if record.Claimed.IsZero() {
		record.Claimed = st.now
	}
	*query = st.finalQuery(i, record)
	// A machine that is slower than ever gets as long as the command has waited so far.
	waited := st.now.Sub(record.Claimed)
	longestExtra := maxFinalReading - query.Timeout
	query.ExtraTimeout = min(max(query.ExtraTimeout, waited), longestExtra)
	query.ExtraGuestTimeout = min(max(query.ExtraGuestTimeout, waited), longestExtra)
	vm, ok := st.s.inventory(i.VM)
	return ok && len(st.s.relaxedLimits[vm.Policy]) > 0
}

// finalQuery is the query of the final check for an action's command.
func (st *stepper) finalQuery(i *Incident, record *CommandRecord) evidence.Query {
	query := st.newQuery(i)
	query.Timeout = finalCheckTimeout
	query.AsOperator = true
	query.ExtraTimeout = min(query.ExtraTimeout, maxFinalReading-query.Timeout)
	query.ExtraGuestTimeout = min(query.ExtraGuestTimeout, maxFinalReading-query.Timeout)
	// A SQL Server that works again must have the time that its logins usually need.
	query.LoginTimeout = min(2*time.Duration(st.s.VMs.of(i.VM).loginLatency), st.s.exporterTimeouts.login)
	query.Last, query.OthersFor = guard.ActsOn(record.Command, st.serviceOf(i, record.Command))
	// The order matters: answering needs the owner that newQuery has set, which the owner in the plan then replaces.
	if toAsk := st.s.hosting(i.VM).toAsk; toAsk != nil {
		query.Nodes = toAsk(st, i, cmp.Or(query.Owner, record.Owner))
	}
	query.Owner = record.Owner
	query.PID = record.Command.PID
	query.Via = record.Command.Node
	query.Fields = st.s.readable(i.VM, st.finalFields(i, record, query.Last))
	if query.Last == evidence.FieldDependents {
		query.Dependents = []string{record.Command.Service}
	} else {
		query.Fields = slices.DeleteFunc(query.Fields, func(f evidence.Field) bool { return f == evidence.FieldDependents })
	}
	if query.Via != "" && !slices.Contains(query.Nodes, query.Via) {
		query.Nodes = append(query.Nodes, query.Via)
	}
	return query
}

// finalFields lists the readings of a final check. last is the reading of the thing that the command acts on, such as its service.
func (st *stepper) finalFields(i *Incident, record *CommandRecord, last evidence.Field) []evidence.Field {
	spec, _ := record.Command.Method.Spec()
	fields := append([]evidence.Field{evidence.FieldHost, evidence.FieldViews}, spec.Before...)
	if spec.Ends && i.class().Reads(evidence.FieldDiagnostics) { // a login alone does not show that the fault is over
		fields = append(fields, evidence.FieldDiagnostics)
	}
	if record.Command.OfService && record.Command.Method == remedy.StartService { // Windows also starts the services that it requires
		fields = append(fields, evidence.FieldRequired)
	}
	startsSubject := record.Command.Method == remedy.StartService && last == evidence.FieldService
	stoppedByThisAction := i.underway() && len(i.triesBefore(record)) == 0
	if startsSubject && i.Service.StoppedWithoutError() && !stoppedByThisAction {
		fields = append(fields, evidence.FieldEvents) // only the log shows that somebody has started and stopped the service
	}
	if record.Command.Boots() && i.class().Server == guard.ServerRuns { // somebody may have begun to stop SQL Server
		fields = append(fields, evidence.FieldService)
	}
	in := st.finalInput(i, record)
	return slices.Concat(fields, guard.CopyNeeds(in, record.Command), guard.WorkNeeds(in, record.Command))
}

// finalInput is what the final check of a command may look at, without its own snapshot.
func (st *stepper) finalInput(i *Incident, record *CommandRecord) *guard.Input {
	in := st.input(i)
	in.Service = cmp.Or(st.serviceOf(i, record.Command), in.Service)
	in.Rung = record.Rung
	in.Planned = record.Planned
	in.StuckDumps = i.StuckDumps
	in.StoppedByUs = slices.Contains(i.stopped(), in.Service) || len(i.triesBefore(record)) > 0
	in.Begun = i.underway()
	i.addRunningRung(in, record)
	return in
}

// send evaluates the final check (G9) of the next command. It sends the command, waits for another check, or gives the command up.
func (st *stepper) send(i *Incident, snap *evidence.Snapshot, lab evidence.Reading[bool]) {
	record := i.unsent()
	if i.TakenOver != nil { // a command that could not be sent is planned again, even after a takeover
		st.yield(i)
		return
	}
	if record == nil {
		return
	}
	overdue := st.endIfOverdue(i, record)
	if overdue {
		return
	}
	snap = i.withKnownSelf(snap)
	in := st.finalInput(i, record)
	in.Snapshots = append(slices.Clip(i.Snapshots), snap)
	if len(in.RelaxedLimits) > 0 { // otherwise the nodes were not asked, and the newest sample counts
		in.Lab = lab.Known() && lab.Value
	}
	verdict := guard.Revalidate(*in, record.Command, record.Owner)
	putOff := st.putOffTry(i, record, in, verdict)
	if putOff {
		return
	}
	firstTryOfFollower := record.Follower && len(i.triesBefore(record)) == 0
	if !i.underway() || firstTryOfFollower { // nothing has begun yet, so a pause or a change of the mode can still prevent it
		veto, forbidden := guard.Forbidden(*in)
		if forbidden && !veto.Unread() {
			st.rollback(i, veto.Because())
			return
		}
		if forbidden && verdict.Outcome == guard.Pass {
			// A reading is missing, and nothing is known to forbid the command. So the final check only waits.
			// The veto takes the place of the verdict, and is shown under the name of the final check.
			veto.Guard = verdict.Guard
			veto.Name = verdict.Name
			verdict = veto
		}
	}
	i.noteFinalVerdict(verdict)
	if verdict.Outcome == guard.Pass && !i.underway() && record.decidedLongBefore(snap) {
		st.dropOutdated(i, record)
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

// endIfOverdue ends an action whose next command must not be sent any more, whatever the final check says. It reports whether it did.
func (st *stepper) endIfOverdue(i *Incident, record *CommandRecord) bool {
	if i.underway() && st.lostWithLedger(i) {
		why := fmt.Sprintf("%s was not sent, because the ledger may be incomplete (pause %s)", record.Command.Describe(), lossPause)
		st.fail(i, record, remedy.Transient, why)
		return true
	}
	// Only a command that stops or ends something can be too late. What was stopped must run again.
	if spec, _ := record.Command.Method.Spec(); !spec.Ends {
		return false
	}
	if ended := st.endIfInterrupted(i, record); ended {
		return true
	}
	return st.endIfLate(i, record)
}

// withKnownSelf returns a copy of a final check's snapshot, with the earlier answer about which VM runs Hypervigil. That does not change
// within the minute that a plan may wait, and a name server may be slow.
func (i *Incident) withKnownSelf(snap *evidence.Snapshot) *evidence.Snapshot {
	snap = new(*snap) // a step must not change its event
	for _, earlier := range i.Snapshots {
		if !earlier.Self.At.IsZero() {
			snap.Self = earlier.Self
		}
	}
	return snap
}

// noteFinalVerdict shows the newest result of the final check among the verdicts.
func (i *Incident) noteFinalVerdict(verdict guard.Verdict) {
	if i.Failed != "" { // the starts after a failure must not hide the check that caused it
		return
	}
	others := slices.DeleteFunc(slices.Clone(i.Verdicts), func(other guard.Verdict) bool { return other.Guard == verdict.Guard })
	i.Verdicts = append(others, verdict)
}

// decidedLongBefore reports whether a final check began too long after the decision.
func (r CommandRecord) decidedLongBefore(final *evidence.Snapshot) bool {
	if r.By != "" && mutantIgnores("consent") {
		return false
	}
	return final.Started.Sub(r.Planned) > decisionAge
}

// finalCheckPassed records a command as issued, and orders the driver to send it.
func (st *stepper) finalCheckPassed(i *Incident, record *CommandRecord, snap *evidence.Snapshot) {
	readAt := guard.Oldest(snap)
	record.State = Issued
	record.Issued = st.now
	record.Result = nil // an earlier try that was not sent may have left its result
	record.ReadAge = st.now.Sub(readAt)
	record.Ran = snap.Host.Value.Uptime
	i.Next = time.Time{}
	st.timeline(i, "issued", record.Command.Describe())
	notAfter, _ := guard.Deadline(snap, record.Command)
	st.emit(Order{Incident: i.ID, Number: record.Number, Rung: record.Rung, Command: record.Command, ReadAt: readAt, NotAfter: notAfter})
}

// finalCheckWaits repeats the final check, or gives the command up after claimLimit. ownService is the service of the
// command's instance. The start of a follower does not wait: the followers are dropped.
func (st *stepper) finalCheckWaits(i *Incident, record *CommandRecord, v guard.Verdict, ownService string) {
	dependentStillStops := v.Means(guard.StillStopping) && record.Command.Service != ownService
	switch {
	case record.Follower:
		st.dropFollowers(i, v.Detail)
	case st.now.Sub(record.Claimed) <= claimLimit:
		i.Next = earliest(v.Until, st.now.Add(readEvery))
	case dependentStillStops:
		st.skipDependent(i, record, remedy.Transient, "waited for more than "+display.Duration(claimLimit)+": "+v.Detail)
	default:
		st.fail(i, record, i.causeOf(v, record), "the final check could not be completed within "+display.Duration(claimLimit)+": "+v.Detail)
	}
}

// finalCheckRefused drops the plan, skips the command or lets the action fail.
func (st *stepper) finalCheckRefused(i *Incident, record *CommandRecord, v guard.Verdict) {
	st.refusal(i, v)
	st.timeline(i, "not sent", v.Detail)
	switch {
	case v.Means(guard.PlanOutdated) && !i.underway():
		st.rollback(i, v.Detail)
	case v.Means(guard.NothingToDo):
		// Somebody started or restarted it, the fault is over, the guest responds, or the process has ended by itself. The rest of
		// the plan starts what was stopped.
		record.State = Verified
		record.Ended = st.now
		record.Why = "not sent: " + v.Detail
		if v.Means(guard.FaultOver) {
			i.cancelPending(st.now, record.Why)
		}
		st.proceed(i)
	default:
		st.fail(i, record, i.causeOf(v, record), "the final check refused it: "+v.Detail)
	}
}

// causeOf is why an action ends whose final check did not pass. That is Transient, with two exceptions that are no failures: the VM has
// moved, or work has begun in it. They apply only to the automatic recovery of SQL Server, and only while the action has done no more than
// stop dependent services.
func (i *Incident) causeOf(v guard.Verdict, record *CommandRecord) remedy.Cause {
	spec, _ := record.Command.Method.Spec()
	recoversSQLServer := i.ByHand == nil && !i.Fault.OfService()
	nothingEndedYet := spec.Ends && i.underway() && i.onlyStoppedServices()
	if !recoversSQLServer || !nothingEndedYet {
		return remedy.Transient
	}
	switch {
	case v.Means(guard.RoleMoves):
		return vmMoved
	case v.Means(guard.Work):
		return workBegan
	}
	return remedy.Transient
}

// onlyStoppedServices reports whether the present action has done no more than ask services to stop.
func (i *Incident) onlyStoppedServices() bool {
	return !slices.ContainsFunc(i.newestPlan(), func(r CommandRecord) bool { return r.maybeSent() && r.Command.Method != remedy.StopService })
}

// dropOutdated drops a rung that could begin only now, long after its decision. Meanwhile only G9 was checked: the alert may be silenced,
// or a storm may have begun. An approval is no evidence, so an approved rung is dropped too. But the approval is not used up.
func (st *stepper) dropOutdated(i *Incident, record *CommandRecord) {
	i.returnApproval(record.Planned)
	st.dropUnstarted(i, record, "it could not be sent within "+display.Duration(decisionAge)+" of the decision")
}

// dropUnstarted drops a rung of which nothing could be sent, and asks all guards again. This says nothing about the VM, so it does not
// count as a failed attempt (G14). After maxRedecisions an operator is called instead, except for an action by hand.
func (st *stepper) dropUnstarted(i *Incident, record *CommandRecord, why string) {
	times := 1
	for _, earlier := range i.Commands {
		if earlier.Outdated && earlier.Rung == record.Rung {
			times++
		}
	}
	record.Outdated = true
	if times <= maxRedecisions || i.ByHand != nil {
		st.rollback(i, why)
		if i.Phase == Confirming { // read again soon, because G8 would start over after a longer gap
			i.Next = st.now.Add(readEvery)
		}
		return
	}
	i.dropPlanned(st.now, why)
	i.dropAttempt()
	st.escalate(i, fmt.Sprintf("%s could not be started, %d times in a row: %s", record.Rung, times, why))
}

// resumeMargin is added to the time limit of a rung's previous command. After that time, no further command may stop or end something.
// The fault may be over by then, for example after a long search for a result, or a restart of the receiver.
const resumeMargin = 30 * time.Second

// endIfInterrupted drops a rung that was decided before a restart of the receiver or a jump of its clock, and that has stopped nothing but
// dependent services. Its evidence is from before that gap, so every guard is asked again before anything else is stopped. The stopped
// services are started first. It reports whether it dropped the rung.
func (st *stepper) endIfInterrupted(i *Incident, record *CommandRecord) bool {
	plannedBeforeGap := record.Planned.Before(st.s.continuous())
	if !plannedBeforeGap || !i.onlyStoppedServices() {
		return false
	}
	st.fail(i, record, restarted, "the receiver restarted or its clock jumped since the decision, and nothing was stopped yet")
	return true
}

// endIfLate ends a rung whose next command would stop or end something too long after the previous one.
func (st *stepper) endIfLate(i *Incident, record *CommandRecord) bool {
	last := i.lastIssued()
	if last == nil {
		return false
	}
	since := st.now.Sub(last.Issued)
	// Even if the previous command ended at once, the final check of this one may have taken claimLimit.
	longestGap := max(last.Command.Limit(), claimLimit) + resumeMargin
	if !i.underway() || since <= longestGap {
		return false
	}
	st.fail(i, record, remedy.Transient, "the action is not continued, because its previous command was "+display.Duration(since)+" ago")
	return true
}

// lastIssued is the record of the command that was sent last; nil if there was none.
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

// cancelPending skips the planned commands that would still stop or end something, because the fault is over. They are marked as
// Verified, so that the rest of the plan goes on. None of them was being sent yet.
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
