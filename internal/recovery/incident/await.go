package incident

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// How often a command's effect is read, and how long it is looked for if the answer was lost.
const (
	awaitEvery     = 500 * time.Millisecond
	awaitSeldom    = 2 * time.Second
	reconcileEvery = 5 * time.Second
	reconcileLimit = 15 * time.Minute // G25
	reconcileReads = 3                // readings in a row that show no effect
)

// A failure that may pass has to show in so many readings in a row, over so much time.
const (
	failureReads = 3
	failureSpan  = 5 * time.Second
)

// awaitNeeds lists the readings that show the effect of a command, or the reason why a service did not start.
func (st *stepper) awaitNeeds(i *Incident, query *evidence.Query) {
	if try := i.nextTry(); try != nil {
		st.tryNeeds(i, try, query)
		return
	}
	r := i.waitedFor()
	if r == nil {
		return
	}
	if r.Failing != nil {
		query.Fields = []evidence.Field{evidence.FieldStartErrors}
		query.Timeout = guard.LogWait(st.s.VMs.of(i.VM).VMStats)
		if r.Failing.Searches > 0 {
			query.Timeout = wmi.SearchTimeout
		}
		query.Service = r.Command.Service
		query.EventsSince = r.Issued.Add(-clockMargin)
		return
	}
	spec, _ := r.Command.Method.Spec()
	query.Fields = spec.After
	query.Timeout = confirmTimeout
	query.Via = r.Command.Node
	query.PID = r.Command.PID
	if r.Result != nil {
		query.Job = r.Result.Job
	}
	if spec.Target == remedy.Host {
		query.Owner = r.Command.Node // a move may have changed it since the newest sample
	}
}

// await looks for the effect of a command.
func (st *stepper) await(i *Incident, snap *evidence.Snapshot) {
	r := i.waitedFor()
	if r != nil && r.Failing != nil {
		st.explained(i, r, snap)
		return
	}
	st.remember(i, snap)
	if try := i.nextTry(); try != nil {
		st.awaitDomain(i, try, snap)
		return
	}
	if r == nil {
		st.proceed(i)
		return
	}
	effect := remedy.EffectOf(remedy.Call{
		Command: r.Command, Issued: r.Issued, Ran: r.Ran, Observed: r.State == Observed, Result: r.Result, Queued: r.Queued,
	}, snap)
	st.progress(i, snap)
	st.checkLive(i, r, effect)
	if r.State == Unknown {
		st.reconcile(i, r, effect)
		return
	}
	st.effect(i, r, effect, cmp.Or(snap.Started, st.now))
}

// doubts counts the readings in a row that show a failure which may pass, and reports whether they are too few to believe it. A reading
// that failed counts neither for nor against it.
func (r *CommandRecord) doubts(e remedy.Effect, read time.Time) bool {
	switch {
	case e.Passing:
		r.Agreed++
		r.Doubted = cmp.Or(r.Doubted, read)
		return r.Agreed < failureReads || read.Sub(r.Doubted) < failureSpan
	case !e.Unreadable:
		r.Agreed = 0
		r.Doubted = time.Time{}
	}
	return false
}

// effect waits for the effect of a command that was answered. read is when the reading began.
func (st *stepper) effect(i *Incident, r *CommandRecord, e remedy.Effect, read time.Time) {
	i.Next = st.backoff(r.Issued, awaitEvery, awaitSeldom)
	over := st.over(i, r, e, read)
	if r.doubts(e, read) {
		return
	}
	switch {
	case e.Done:
		r.State = Verified
		r.Ended = st.now
		st.timeline(i, "verified", e.Detail)
		if r.Command.Method == remedy.MoveGroup {
			st.overtaken(i, r)
		}
		st.proceed(i)
	case e.Failed:
		st.startFailed(i, r, e.Cause, e.Detail)
		i.noteLogon(r, e.NoLogon)
	case e.Recovering:
		lasted := st.lasted(&i.StalledSince)
		if lasted > stallLimit && !st.progresses(i, lasted, stallLimit) {
			i.tookLong()
			st.fail(i, r, remedy.Permanent, i.What()+" has been starting or recovering for "+display.Duration(stallLimit)+": "+e.Detail)
			return
		}
		i.Summary = i.What() + " is starting or recovering, so Hypervigil waits: " + e.Detail
	case over:
		st.effectOverdue(i, r, e)
	}
}

// effectOverdue ends the wait for an effect that has not shown in time. The command is cancelled if that is possible, and fails otherwise.
func (st *stepper) effectOverdue(i *Incident, r *CommandRecord, e remedy.Effect) {
	if e.Pending && r.Cancelled.IsZero() {
		cancelled := st.cancel(i, r)
		if cancelled {
			return
		}
	}
	stillProgresses := st.now.Sub(i.RecoveredAt) <= progressLimit
	limit := display.Duration(r.Command.Limit())
	i.tookLong()
	switch {
	case stillProgresses: // so nothing harder may follow
		st.fail(i, r, remedy.Permanent, "it has made progress for "+display.Duration(longestWork)+", but is not complete: "+e.Detail)
	case e.Unreadable: // no evidence against anything (G24)
		cause := remedy.Transient
		answered := r.Result != nil && r.Result.Answered
		if r.Command.Method == remedy.StartService && answered {
			cause = remedy.Unread
		}
		st.startFailed(i, r, cause, fmt.Sprintf("cannot read the result for %s: %s", limit, e.Detail))
	default:
		st.startFailed(i, r, cmp.Or(e.Cause, remedy.GuestBound), fmt.Sprintf("no effect within %s: %s", limit, e.Detail))
	}
}

// overtaken looks for a third node that got the group after our move was planned. WS-Management has no compare-and-move, so
// that somebody may have moved it between our reading and our call (G9). This is only reported.
func (st *stepper) overtaken(i *Incident, r *CommandRecord) {
	for _, o := range st.owners(i) {
		if o.Since.After(r.Planned) && o.Node != r.Command.From && o.Node != r.Command.To {
			st.timeline(i, "raced", "somebody else moved the clustered role to "+o.Node+" at the same time, so that it moved twice")
			return
		}
	}
}

// observed is the command whose effect is waited for: the newest, because a cancellation comes after the cancelled one.
func (i *Incident) observed() *CommandRecord {
	for n := range slices.Backward(i.Commands) {
		if i.Commands[n].State == Observed {
			return &i.Commands[n]
		}
	}
	return nil
}

// reconcile looks up the result of a command whose answer was lost. It is never sent again: either its effect shows, or it
// has failed (G25, G27).
func (st *stepper) reconcile(i *Incident, r *CommandRecord, e remedy.Effect) {
	if st.mutantSends("G25", i, r) {
		return
	}
	i.Next = st.now.Add(reconcileEvery)
	waited := st.now.Sub(r.Issued)
	switch {
	case e.Done || e.Recovering || e.Shown:
		r.State = Observed
		r.Agreed = 0
		st.timeline(i, "observed", "the command took effect: "+e.Detail)
		i.Next = st.now
	case e.Unreadable, e.Pending:
		r.Agreed = 0
		limit := reconcileLimit
		if r.Command.Method == remedy.StopService {
			limit = r.Command.Limit() // nothing depends on its result
		}
		if waited > limit && !st.progresses(i, waited, progressLimit) {
			i.tookLong()
			st.fail(i, r, remedy.Transient, "the result is still unknown after "+display.Duration(limit)+": "+e.Detail)
		}
	case waited > r.Command.Limit() && st.progresses(i, waited, progressLimit):
		r.Agreed = 0
	default:
		st.countNoEffect(i, r, e)
	}
}

// countNoEffect counts a reading that shows no effect of a command whose answer was lost. The command fails after enough such readings
// in a row, once it has had its time to begin (G25).
func (st *stepper) countNoEffect(i *Incident, r *CommandRecord, e remedy.Effect) {
	spec, _ := r.Command.Method.Spec()
	settle := spec.Settle
	if r.Command.Method == remedy.StopService && r.Command.Service == st.serviceOf(i, r.Command) {
		settle = remedy.ServiceTimeout // a service that hangs may accept its stop late, and then has to be started
	}
	r.Agreed++
	if r.Agreed < reconcileReads || st.now.Sub(r.Issued) < settle {
		return
	}
	why := "its answer was lost"
	if r.generic() {
		why = "the cluster refused it without a reason (see Get-ClusterLog)"
	}
	why = fmt.Sprintf("%s, and %d readings show no effect: %s", why, r.Agreed, e.Detail)
	if e.NoLogon || len(i.triesBefore(r)) > 0 { // a failed logon has no effect either, and only the log shows it
		st.startFailed(i, r, remedy.Transient, why)
		i.noteLogon(r, true)
		return
	}
	st.fail(i, r, remedy.Transient, why)
}

// generic reports whether the cluster answered the command with an error that has no code. That is an answer: the call has ended, and the
// state of the group shows whether it was accepted.
func (r CommandRecord) generic() bool { return r.Result != nil && r.Result.Generic }

// startFailed is the end of a command that was carried out without its intended effect. If a service did not start, the guest's
// event logs are read for the reason before the rung fails: an expired password must not look like a faulty guest (G24).
func (st *stepper) startFailed(i *Incident, r *CommandRecord, cause remedy.Cause, why string) {
	if r.Command.Method != remedy.StartService {
		st.fail(i, r, cause, why)
		return
	}
	if cause == remedy.GuestBound && r.Command.Service != st.serviceOf(i, r.Command) {
		cause = remedy.Transient // a service that depends on a running SQL Server is no evidence against the guest
	}
	r.State = Observed
	r.Failing = &Failing{Cause: cause, Why: why}
	i.noteLogon(r, remedy.NoLogon(r.Command, r.Result))
	i.Next = st.now
	st.timeline(i, "not started", r.Command.Describe()+": "+why+"; reading the guest's event logs for the reason")
}

// How often the logs are searched for the reason of a failed start, if the next step depends on it, and how long between two searches.
const (
	reasonSearches = 3
	searchPause    = 2 * time.Second
)

// explained ends a start that failed, with the reason from the guest's event logs.
func (st *stepper) explained(i *Incident, r *CommandRecord, snap *evidence.Snapshot) {
	failing := *r.Failing
	log := snap.StartErrors
	logon := remedy.LogonOf(log.Value, i.lastLogged(r))
	failing.Searches++
	if failing.searchesAgain(log, logon) {
		r.Failing = &failing
		i.Next = st.now.Add(searchPause)
		st.setPhase(i, i.Phase, r.Command.Service+" did not start. Hypervigil waits for the reason in the guest's event log")
		return
	}
	cause, why := remedy.NotStarted(r.Command, failing.Cause, failing.Why, log)
	r.Failing = nil
	if failing.Logon {
		st.logonFailed(i, r, logon, why)
		return
	}
	st.fail(i, r, cause, why)
}

// searchesAgain reports whether the next step depends on a reason that may still come. Without its reason, a failed logon is not tried
// again, and a service that has stopped again leads to a restart of the VM.
func (f Failing) searchesAgain(log evidence.Reading[[]wmi.Event], logon remedy.Logon) bool {
	switch {
	case f.Searches >= reasonSearches, log.Failure.Ours():
		return false
	case f.Logon:
		return logon.Cause == ""
	}
	return f.Cause == remedy.GuestBound && log.Failure == dial.QueryTimeout && f.Searches == 1
}

// serviceOf is the service of the command's instance; empty if the command has none, or none of the inventory.
func (st *stepper) serviceOf(i *Incident, c remedy.Command) string {
	vm, ok := st.s.inventory(i.VM)
	if !ok {
		return ""
	}
	if c.OfService && vm.Service(c.Instance) != nil {
		return c.Instance
	}
	server := vm.SQLServer(c.Instance)
	if server == nil {
		return ""
	}
	return server.ServiceName()
}

const (
	queueLimit    = 30 * time.Minute // of a move in the cluster's queue
	progressLimit = 5 * time.Minute  // without progress, after the command's own limit
)

// over reports whether the wait for an action's effect has been long enough. One that makes progress may continue. For a move, time counts
// from its turn in the queue. Other VMs of the cluster do not wait for one that takes long (G16). Only a reading that began after the limit
// counts, because the answer of a slow Windows shows the past.
func (st *stepper) over(i *Incident, r *CommandRecord, e remedy.Effect, read time.Time) bool {
	if e.Percent > r.Percent { // 0 may also be a failed reading
		r.Percent = e.Percent
		r.Progressed = st.now
	}
	if e.Queued {
		r.Queued = st.now
	}
	waited := min(st.now.Sub(r.Issued), st.now.Sub(r.Queued))
	if r.Command.Method == remedy.MoveGroup {
		i.recovers(e.Queued || waited > remedy.MoveTimeout)
		waited = min(waited, st.now.Sub(st.s.Started)) // its turn may have come while the receiver was down
	}
	if e.Queued {
		return st.now.Sub(r.Issued) > queueLimit
	}
	readAfterLimit := waited-st.now.Sub(read) > r.Command.Limit()
	percentStands := st.now.Sub(r.Progressed) > progressLimit
	if !readAfterLimit || !percentStands {
		return false
	}
	return !st.progresses(i, waited, progressLimit)
}

// cancel plans the command that cancels an action which takes too long. The result of the action is read when the cluster no
// longer works on the group, because a move may end before it is cancelled, and then counts (G25). It returns false if the
// action cannot be cancelled, or if the cluster never answered it: the operation may then be an administrator's.
func (st *stepper) cancel(i *Incident, r *CommandRecord) bool {
	cmd, ok := remedy.Cancelling(r.Command)
	if !ok || i.TakenOver != nil {
		return false
	}
	answered := r.Result != nil && (r.Result.Answered || r.generic())
	if !answered {
		return false
	}
	r.Cancelled = st.now
	st.timeline(i, "cancel", fmt.Sprintf("no effect within %s, so it is cancelled: %s", display.Duration(st.now.Sub(r.Issued)), cmd.Cmdlet))
	n := slices.IndexFunc(i.Commands, func(b CommandRecord) bool { return b.Number == r.Number })
	i.Commands = slices.Insert(slices.Clone(i.Commands), n+1, CommandRecord{
		Number: len(i.Commands) + 1, Rung: r.Rung, Command: cmd, State: Planned, Epoch: st.s.Epoch, Owner: r.Owner, By: r.By,
		Planned: r.Planned,
	})
	i.Next = st.now
	return true
}
