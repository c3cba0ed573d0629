package incident

import (
	"fmt"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// After a power failure, guests boot together with their domain controllers, and a service with a domain account may not start. Such a
// start is tried again within the same action (G24). Each try is a new command record. It waits in the step Await until it is due and
// nothing speaks against it, and then has its own final check. All times follow from the records, so a restart of the receiver changes
// none.

const (
	startEvery = 30 * time.Second // from the end of one try to the next
	startFor   = 15 * time.Minute // from the first try until an operator is called
)

// noteLogon notes that a start failed because of its logon, if it did. No process runs, so other VMs do not wait for the action (G16).
func (i *Incident) noteLogon(r *CommandRecord, failed bool) {
	if !failed || r.Failing == nil {
		return
	}
	failing := *r.Failing // an older state shares it
	failing.Logon = true
	r.Failing = &failing
	i.recovers(true)
}

// repeated reports whether a start found no domain controller, so that a later record tries it again.
func (r CommandRecord) repeated() bool {
	return r.State == Failed && r.Failing != nil && r.Failing.Cause == remedy.NoDomain
}

// triesBefore lists the starts that a command repeats, oldest first.
func (i *Incident) triesBefore(r *CommandRecord) []CommandRecord {
	var tries []CommandRecord
	for _, earlier := range i.Commands {
		if !earlier.repeated() || earlier.Number >= r.Number {
			continue
		}
		if earlier.Command == r.Command && earlier.Planned.Equal(r.Planned) {
			tries = append(tries, earlier)
		}
	}
	return tries
}

// lastLogged is when the guest logged the failure of the try before a command; zero if there was none.
func (i *Incident) lastLogged(r *CommandRecord) time.Time {
	tries := i.triesBefore(r)
	if len(tries) == 0 {
		return time.Time{}
	}
	return tries[len(tries)-1].Failing.Logged
}

// nextTry is the start that waits for a domain controller; nil if there is none, or if its final check has begun.
func (i *Incident) nextTry() *CommandRecord {
	r := i.unsent()
	if r == nil || !r.Claimed.IsZero() || len(i.triesBefore(r)) == 0 {
		return nil
	}
	return r
}

// logonFailed ends a start whose account could not log on, or plans its next try.
func (st *stepper) logonFailed(i *Incident, r *CommandRecord, logon remedy.Logon, why string) {
	lost := r.Result == nil || !r.Result.Answered
	switch {
	case logon.Cause == remedy.NoDomain && !mutantIgnores("domain"), logon.Cause != "" && mutantIgnores("password"):
		st.planTry(i, r, logon, why)
	case logon.Cause == remedy.Permanent:
		st.fail(i, r, remedy.Permanent, why)
	case logon.Cause == "" && lost: // it may still be carried out
		st.fail(i, r, remedy.Transient, why)
	default:
		st.fail(i, r, remedy.UnknownLogon, why+". Hypervigil does not try again, because a wrong password would lock the account")
	}
}

// planTry ends a start that found no domain controller, and puts a new record for it before the rest of the plan.
func (st *stepper) planTry(i *Incident, r *CommandRecord, logon remedy.Logon, why string) {
	r.endAsFailed(st.now, remedy.NoDomain, why)
	r.Failing = &Failing{Cause: remedy.NoDomain, Logon: true, Logged: logon.At}
	st.timeline(i, "no domain controller", r.Command.Describe()+": "+why)
	next := CommandRecord{
		Number: len(i.Commands) + 1, Rung: r.Rung, Command: r.Command, State: Planned, Epoch: st.s.Epoch, Owner: r.Owner, By: r.By,
		Planned: r.Planned, Follower: r.Follower,
	}
	n := slices.IndexFunc(i.Commands, func(b CommandRecord) bool { return b.Number == r.Number })
	i.Commands = slices.Insert(slices.Clone(i.Commands), n+1, next)
	if i.TakenOver != nil {
		st.yield(i)
		return
	}
	st.waitForDomain(i, &next, "")
}

// tryTimes are when a try is due, and when an operator is called instead.
func (i *Incident) tryTimes(r *CommandRecord) (due, over time.Time) {
	tries := i.triesBefore(r)
	return tries[len(tries)-1].Ended.Add(startEvery), tries[0].Issued.Add(startFor)
}

// waitForDomain says what the incident waits for, and reads again soon. held is what delays a try that is due; empty if nothing does.
func (st *stepper) waitForDomain(i *Incident, r *CommandRecord, held string) {
	due, over := i.tryTimes(r)
	summary := fmt.Sprintf("%s cannot log on, and waits for a domain controller. Hypervigil starts it every %s until %s",
		r.Command.Service, display.Duration(startEvery), display.Clock(over, st.now))
	if held != "" {
		summary += ". The next try waits: " + held
	}
	st.setPhase(i, Acting, summary)
	i.recovers(true)
	i.Next = st.now.Add(holdEvery)
	if due.After(st.now) {
		i.Next = earliest(i.Next, due)
	}
}

// tryNeeds lists the readings between two tries.
func (st *stepper) tryNeeds(i *Incident, r *CommandRecord, query *evidence.Query) {
	query.Fields = []evidence.Field{evidence.FieldService, evidence.FieldDependents, evidence.FieldLogin}
	if due, _ := i.tryTimes(r); !st.now.Before(due) {
		query.Fields = evidence.Unique(query.Fields, []evidence.Field{evidence.FieldEvents}, guard.TryNeeds(st.input(i)))
	}
}

// awaitDomain evaluates a snapshot between two tries, and passes the next one on to its final check if nothing speaks against it.
func (st *stepper) awaitDomain(i *Incident, r *CommandRecord, snap *evidence.Snapshot) {
	due, over := i.tryTimes(r)
	service := remedy.ServiceOf(r.Command, snap)
	stopped := service.Known() && service.Value.State == wmi.ServiceStopped
	runs := service.Value.State == wmi.ServiceRunning || service.Value.State == wmi.ServiceStartPending
	if runs && !st.serverFails(i, r, snap) {
		st.claim(i, r) // somebody has started it, so the final check finds nothing to do
		return
	}
	if why := st.againstTries(i, r, snap); why != "" {
		st.endTries(i, r, why)
		return
	}
	held := ""
	switch {
	case snap.Started.Before(due):
	case !stopped:
		held = "Hypervigil cannot read that " + r.Command.Service + " is still stopped"
	default:
		held = st.holdsTry(i, r, snap)
	}
	switch {
	case !st.now.Before(over):
		st.fail(i, r, remedy.NoDomain, i.triedInVain(r, held))
	case snap.Started.Before(due), held != "":
		st.waitForDomain(i, r, held)
	default:
		st.claim(i, r)
	}
}

// endTries calls an operator before the time for the tries is over.
func (st *stepper) endTries(i *Incident, r *CommandRecord, why string) {
	st.fail(i, r, remedy.NoDomain, r.Command.Service+" could not log on without a domain controller. Hypervigil does not try again: "+why)
}

// claim passes a try on to its final check.
func (st *stepper) claim(i *Incident, r *CommandRecord) {
	r.Claimed = st.now
	i.Next = st.now
}

// triedInVain says why an operator is called at the end of the time for the tries.
func (i *Incident) triedInVain(r *CommandRecord, held string) string {
	tries := i.triesBefore(r)
	why := fmt.Sprintf("%s still waits for a domain controller after %s and %s: %s", r.Command.Service, display.Duration(startFor),
		display.Plural(len(tries), "start"), tries[len(tries)-1].Why)
	if held != "" {
		why += ". The next try could not be sent: " + held
	}
	return why + ". Check the domain controllers, and then start the service"
}

// serverFails reports whether a command starts a dependent service, and SQL Server itself does not work in a snapshot.
func (st *stepper) serverFails(i *Incident, r *CommandRecord, snap *evidence.Snapshot) bool {
	return r.Command.Service != st.serviceOf(i, r.Command) && snap.Login.Known() && !snap.Login.Value.Up
}

// againstTries says why a start is not tried again; empty if it is. A start must not undo what an administrator has done meanwhile, and the
// wait for a dependent service must not hide a new fault of SQL Server.
func (st *stepper) againstTries(i *Incident, r *CommandRecord, snap *evidence.Snapshot) string {
	r.Agreed++
	if !st.serverFails(i, r, snap) {
		r.Agreed = 0
	}
	if r.Agreed >= failureReads {
		return st.serviceOf(i, r.Command) + " does not work any more"
	}
	service := remedy.ServiceOf(r.Command, snap).Value
	automatic := r.Command.Service == st.serviceOf(i, r.Command) && i.ByHand == nil // G31 has seen the start mode Auto
	setToManual := automatic && service.StartMode == "Manual"
	if service.StartMode == "Disabled" || setToManual {
		return "somebody has set its start mode to " + service.StartMode
	}
	if e, again := i.stoppedAgain(r, snap); again {
		return fmt.Sprintf("somebody has started it since, and it has stopped again (event %d)", e.ID)
	}
	return ""
}

// stoppedAgain finds the event which shows that a stopped service has run since its last failed logon.
func (i *Incident) stoppedAgain(r *CommandRecord, snap *evidence.Snapshot) (wmi.Event, bool) {
	service := remedy.ServiceOf(r.Command, snap).Value
	if service.State != wmi.ServiceStopped || service.ExitCode == remedy.ExitLogonFailed || mutantIgnores("stop between tries") {
		return wmi.Event{}, false
	}
	events := remedy.EventsOf(r.Command, snap)
	if len(events) == 0 {
		return wmi.Event{}, false
	}
	return events[0], events[0].At.After(i.lastLogged(r))
}

// holdsTry says what delays a try that is due; empty if nothing does.
func (st *stepper) holdsTry(i *Incident, r *CommandRecord, snap *evidence.Snapshot) string {
	if v, held := guard.HoldsTry(st.input(i), r.By); held && !mutantIgnores("pause between tries") {
		return v.Because()
	}
	if st.serverFails(i, r, snap) {
		return st.serviceOf(i, r.Command) + " does not work"
	}
	// Exit code 1069 shows that nothing has run since the failed logon. No source promises that code, and with another one only the log does.
	due, _ := i.tryTimes(r)
	searched := snap.Events.Known() && !snap.Events.At.Before(due)
	if remedy.ServiceOf(r.Command, snap).Value.ExitCode != remedy.ExitLogonFailed && !searched {
		return "the guest's event log has not shown yet whether somebody has stopped " + r.Command.Service + " on purpose"
	}
	return ""
}

// putsOff sends a try back to its wait, unless its final check passes soon and finds the service as the reading before did. It reports
// whether it did. Other commands are not affected.
func (st *stepper) putsOff(i *Incident, r *CommandRecord, in *guard.Input, final guard.Verdict) bool {
	if len(i.triesBefore(r)) == 0 || final.Means(guard.NothingToDo) {
		return false
	}
	if final.Outcome == guard.Refuse {
		st.endTries(i, r, final.Detail)
		return true
	}
	paused := guard.PausesTry(in) && !mutantIgnores("pause between tries")
	if final.Outcome == guard.Pass && !paused && i.asCleared(r, in.Snapshots[len(in.Snapshots)-1]) {
		return false
	}
	r.Claimed = time.Time{}
	i.Next = st.now.Add(readEvery)
	if _, over := i.tryTimes(r); !st.now.Before(over) {
		st.fail(i, r, remedy.NoDomain, i.triedInVain(r, ""))
	}
	return true
}

// asCleared reports whether the final check of a try follows the reading that cleared it, and finds the same service.
func (i *Incident) asCleared(r *CommandRecord, final *evidence.Snapshot) bool {
	if len(i.Snapshots) == 0 || final.Started.Sub(r.Claimed) > decisionAge { // the receiver has restarted, or its ledger has stalled
		return false
	}
	if _, again := i.stoppedAgain(r, final); again {
		return false
	}
	before := remedy.ServiceOf(r.Command, i.Snapshots[len(i.Snapshots)-1]).Value
	after := remedy.ServiceOf(r.Command, final).Value
	return after.State == before.State && after.ExitCode == before.ExitCode && after.StartMode == before.StartMode
}

// loggedOn switches automatic recovery on again after a logon that failed for an unknown reason. The service is healthy, so its password is
// right by now.
func (st *stepper) loggedOn(i *Incident) {
	last := i.lastLeft()
	own := last.Command.Service == st.serviceOf(i, last.Command)
	onlyLogonFailed := own && last.Cause == remedy.UnknownLogon && len(i.Attempts) <= 1
	if !i.Latches || !onlyLogonFailed {
		return
	}
	i.Latches = false
	st.timeline(i, "logged on", last.Command.Service+" runs, so its account can log on. Automatic recovery is on again")
}
