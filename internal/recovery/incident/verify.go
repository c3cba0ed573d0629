package incident

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/ledger/audit"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// logins is how many healthy snapshots in a row prove health (G26).
const logins = 3

// healthNeeds lists the readings for the health check.
func (st *stepper) healthNeeds(i *Incident, query *evidence.Query) {
	// The diagnostics also open the connection for the health report of a SQL Server that is back. Without that connection, a
	// later hang would need an approval (G8).
	query.Fields = []evidence.Field{
		evidence.FieldAlert, evidence.FieldLogin, evidence.FieldDatabases, evidence.FieldService,
		evidence.FieldViews, evidence.FieldHost, evidence.FieldDiagnostics,
	}
	if m := i.lastMove(); m != nil && query.Owner == m.From {
		query.Owner = m.To // the newest sample may be older than the move
	}
	stopped := i.begun() && i.Service.State == wmi.ServiceStopped
	if stopped || !i.StopEvent.At.IsZero() { // they show whether it was started meanwhile, or who stopped it
		query.Fields = append(query.Fields, evidence.FieldEvents)
	}
	if stopped {
		query.Fields = append(query.Fields, evidence.FieldStopEvents)
	}
	if more := st.followerNeeds(i); more != nil {
		query.Fields = evidence.Unique(query.Fields, more)
	}
	switch {
	case i.class().Hangs && !i.begun(): // otherwise a SQL Server with slow logins would seem to hang and to recover by turns
		query.Timeout = max(query.Timeout, st.hangTimeout(i))
	case i.class().Starved:
		query.Fields = append(query.Fields, evidence.FieldLoads)
		query.Timeout = i.class().Timeout
		query.Loads = []string{query.Owner}
		query.MaxAge = loadAge
	}
}

// verify checks whether SQL Server is healthy. After three healthy snapshots in a row and the hold the incident is closed.
func (st *stepper) verify(i *Incident, snap *evidence.Snapshot) {
	state, why := st.healthOf(i, snap)
	st.progress(i, snap)
	loginWorks := snap.Login.Known() && snap.Login.Value.Up
	isBack := loginWorks && (i.begun() || i.loginProvesRecovery(snap))
	stillStarting := starting(snap) || i.boots(snap) || st.guestStarts(i, snap)
	switch {
	case state == isHealthy || i.mutantWell():
		st.healthy(i)
		return
	case i.Phase == Verifying && i.begun() && !i.HealthyAt.IsZero():
		st.disturbed(i, state, why)
		return
	case isBack:
		st.unhealthy(i, why)
		st.setPhase(i, Verifying, i.Works()+", but is not healthy yet: "+why)
		if recovery := snap.Login.Value.Recovery; len(recovery) > 0 && !maps.Equal(recovery, i.Recovery) {
			i.Recovery = recovery
			i.RecoveredAt = st.now
		}
		st.unproven(i, state, why)
		i.Next = st.backoff(i.UnprovenSince, 2*readEvery, holdEvery)
	case stillStarting && !i.hangsAgain(snap):
		st.unhealthy(i, why)
		st.setPhase(i, Recovering, i.What()+" is starting or recovering, so Hypervigil waits: "+why)
		st.stall(i, i.What()+" has been starting or recovering for "+display.Duration(stallLimit)+": "+why)
		i.Next = st.backoff(i.StalledSince, readEvery, holdEvery)
	case i.begun():
		st.unhealthy(i, why)
		st.gone(i, state, why)
	case i.ExplainedBy != "":
		st.unhealthy(i, why)
		st.setPhase(i, Waiting, i.What()+" is not healthy any more. Another fault causes this ("+i.ExplainedBy+")")
	default:
		st.unhealthy(i, why)
		st.setPhase(i, Confirming, i.What()+" is not healthy any more: "+why)
	}
}

// unhealthy takes back the proof of health, and reads again soon.
func (st *stepper) unhealthy(i *Incident, why string) {
	st.disprove(i, why)
	i.Next = st.now.Add(readEvery)
}

// disprove takes back the proof of health.
func (st *stepper) disprove(i *Incident, why string) {
	i.Healthy = 0
	if !i.HealthyAt.IsZero() {
		st.timeline(i, "not healthy any more", why)
		i.HealthyAt = time.Time{}
	}
}

// gone evaluates a snapshot in which SQL Server is down after our commands, before its health was proven.
func (st *stepper) gone(i *Incident, state health, why string) {
	sameFault, known := guard.Returned(st.input(i))
	switch {
	case sameFault:
		st.relapse(i, why)
	case state == isUnknown || !known:
		st.setPhase(i, Verifying, "Waiting until the health of "+i.What()+" can be read: "+why+".")
		st.unproven(i, isUnknown, why)
		i.Next = st.backoff(i.UnprovenSince, 2*readEvery, holdEvery)
	default:
		down := st.lasted(&i.StalledSince)
		if down >= relapseLimit {
			st.leave(i, "another fault of "+i.What()+" began after the commands: "+why)
		}
	}
}

// disturbed evaluates an unhealthy snapshot after our commands had recovered SQL Server and its health was proven. Only the same
// fault is a relapse, unless the hold ended while the receiver was down. A failed reading extends the hold for a while. Any
// other fault has its own alert, incident and limits.
func (st *stepper) disturbed(i *Incident, state health, why string) {
	i.Healthy = 0
	i.Next = st.now.Add(readEvery)
	vm, _ := st.s.inventory(i.VM)
	holdEnd := i.HealthyAt.Add(st.s.policy(vm).Limits.Hold)
	sameFault, known := guard.Returned(st.input(i))
	if sameFault && st.s.Started.Before(holdEnd) {
		st.relapse(i, why)
		return
	}
	if state == isUnknown || !known {
		holdEnd = holdEnd.Add(stallLimit)
	}
	if st.now.Before(holdEnd) {
		st.setPhase(i, Verifying, fmt.Sprintf("%s was healthy at %s UTC. Since then: %s", i.What(), i.HealthyAt.UTC().Format("15:04:05"), why))
		i.Next = st.now.Add(min(holdEvery, max(holdEnd.Sub(st.now), readEvery/4)))
		return
	}
	st.close(i)
	i.Summary += " Since then: " + why + "."
	subject := i.alerted()
	open := st.openOf(i.VM, func(other *Incident) bool { return other.alertedBy(subject) })
	// The clock of Prometheus may be behind ours, so that it also counts when the alert arrived.
	newer := i.EndUnknown || i.Alert.StartsAt.After(i.HealthyAt) || i.Alert.FirstAt.After(i.HealthyAt)
	if i.Alert.Firing && newer && len(open) == 0 {
		st.begin(subject, i.Alert)
	}
}

// relapse handles a SQL Server that came back after our commands and is down again. Nothing more is tried: the action did not
// help, and repeating it would be a loop.
func (st *stepper) relapse(i *Incident, why string) {
	limit := relapseLimit
	if i.Fault.OfService() && i.Snapshots[len(i.Snapshots)-1].Service.Value.State == wmi.ServiceRunning { // it may be warming up again
		limit = max(limit, st.timePolicy(i).HealthCheckTimeout)
	}
	down := st.lasted(&i.StalledSince)
	if down < limit {
		return
	}
	i.HealthyAt = time.Time{}
	st.giveUp(i, i.What()+" did not stay up after the commands: "+why)
}

// giveUp calls an operator. The rung has failed: the VM is latched, and nothing else in the cluster waits for it.
func (st *stepper) giveUp(i *Incident, why string) {
	if i.begun() {
		i.endAttempt(st.now, false)
		i.latch()
	}
	st.escalate(i, why+i.stillStopped())
}

// leave calls an operator although our commands did not fail: nothing is latched.
func (st *stepper) leave(i *Incident, why string) {
	i.endAttempt(st.now, false)
	st.escalate(i, why+i.stillStopped())
}

// unproven calls an operator if SQL Server accepts logins but is not as before. While nothing waits for this incident, it
// waits for an alert that is still active without a limit: the exporter may see what the receiver does not.
func (st *stepper) unproven(i *Incident, state health, why string) {
	i.StalledSince = time.Time{}
	lasted := st.lasted(&i.UnprovenSince)
	if lasted <= stallLimit {
		return
	}
	// While databases recover, an operator is only called when their progress ends. A start has a limit, and a reading that fails now and then
	// must not begin that time again.
	last := i.lastIssued()
	loginWorks := i.Snapshots[len(i.Snapshots)-1].Login.Value.Up
	overdue := !loginWorks && last != nil && st.now.Sub(last.Issued) > longestWork
	if st.now.Sub(i.RecoveredAt) <= stallLimit && !overdue {
		i.recovers(true)
		return
	}
	switch {
	case state == isUnknown && i.begun(): // not a failure of the commands
		st.leave(i, "cannot read whether "+i.What()+" is healthy after the commands, for "+display.Duration(stallLimit)+": "+why)
	case i.begun() || !i.stands():
		st.giveUp(i, i.Works()+", but was not healthy for "+display.Duration(stallLimit)+": "+why)
	}
}

// recovers sets whether an attempt only waits for a long recovery. Other VMs of the cluster do not wait for that (G16).
func (i *Incident) recovers(yes bool) {
	if attempt := i.attempt(); attempt != nil {
		attempt.Recovering = yes
	}
}

// relapseLimit is how long SQL Server may be down again after our commands before an operator is called: a single dropped
// login is no relapse.
const relapseLimit = 15 * time.Second

// lasted is how long something has lasted. It begins now if since is zero.
func (st *stepper) lasted(since *time.Time) time.Duration {
	if since.IsZero() {
		*since = st.now
	}
	return st.now.Sub(*since)
}

// stall calls an operator if there is no more progress.
func (st *stepper) stall(i *Incident, why string) {
	lasted := st.lasted(&i.StalledSince)
	if lasted <= stallLimit {
		return
	}
	if st.progresses(i, lasted, stallLimit) {
		return
	}
	i.tookLong()
	st.giveUp(i, why)
}

// boots reports whether a snapshot shows a guest that our command restarted and that may still be booting. A service with
// delayed start is stopped until then, and at first the guest does not answer at all.
func (i *Incident) boots(snap *evidence.Snapshot) bool {
	vm := snap.Host.Value
	vmRuns := snap.Host.Known() && vm.State == wmi.VMRunning
	return i.booted() && vmRuns && vm.Uptime < remedy.VMTimeout
}

// hangsAgain reports whether a SQL Server hangs that had recovered from a hang without a command of ours, or that was only
// moved by hand. It looks like one that is starting; G8 distinguishes them by the age of the process.
func (i *Incident) hangsAgain(snap *evidence.Snapshot) bool {
	if i.Fault.OfService() {
		return !i.begun() && i.ByHand == nil && snap.Service.Value.State == wmi.ServiceRunning
	}
	restarted := !i.class().Hangs || i.begun()
	if i.ByHand != nil {
		restarted = i.lastMove() == nil
	}
	return !restarted && guard.Hung(snap)
}

// starting reports whether a snapshot shows a SQL Server that is starting.
func starting(snap *evidence.Snapshot) bool {
	if !snap.Service.Known() {
		return false
	}
	switch snap.Service.Value.State {
	case wmi.ServiceStartPending:
		return true
	case wmi.ServiceRunning:
		return snap.Login.Known() && !snap.Login.Value.Up
	case wmi.ServiceStopped, wmi.ServiceStopPending, wmi.ServiceContinuePending, wmi.ServicePausePending,
		wmi.ServicePaused, wmi.ServiceUnknown:
	}
	return false
}

// healthy counts a healthy snapshot, and closes the incident after the hold.
func (st *stepper) healthy(i *Incident) {
	if !i.HealthyAt.IsZero() && !i.StalledSince.IsZero() {
		st.timeline(i, "not healthy any more", "it was down again for a moment; checking its health again")
		i.HealthyAt = time.Time{}
	}
	i.Healthy++
	i.StalledSince = time.Time{}
	i.UnprovenSince = time.Time{}
	i.recovers(false)
	i.Next = st.now.Add(readEvery)
	if i.Phase != Escalated && i.HealthyAt.IsZero() {
		st.setPhase(i, Verifying, i.Works()+". Checking its health")
	}
	if i.Healthy < logins {
		return
	}
	vm, _ := st.s.inventory(i.VM)
	hold := st.s.policy(vm).Limits.Hold
	if i.TakenOver != nil { // it ends now, so that Hypervigil recovers the next fault
		hold = 0
	}
	if i.HealthyAt.IsZero() {
		st.helpedLate(i)
		st.loggedOn(i)
		startsPlanned := st.bringBack(i)
		if startsPlanned {
			return
		}
		st.beginHealthHold(i, hold)
	}
	if st.startFollowers(i) {
		return
	}
	if holdEnd := i.HealthyAt.Add(hold); st.now.Before(holdEnd) {
		i.Next = st.now.Add(min(holdEvery, max(holdEnd.Sub(st.now), readEvery/4)))
		return
	}
	st.close(i)
}

// beginHealthHold notes that the health is proven, which ends the attempt. The incident stays open for the hold.
func (st *stepper) beginHealthHold(i *Incident, hold time.Duration) {
	// The reading may have taken a while, and SQL Server may have failed again since it began: that alert belongs to a new fault.
	i.HealthyAt = i.Snapshots[len(i.Snapshots)-1].Started
	i.EndUnknown = false
	i.Rejected = nil
	i.endAttempt(st.now, i.begun())
	if i.Fault.OfService() && !st.s.busy(i.VM) { // a recovery of SQL Server only starts the dependent services that its baseline has
		st.emit(VerifyIdentity{VM: i.VM})
	}
	proof := "logins work, no database is worse than before,"
	if i.Fault.OfService() {
		proof = i.Works() + ","
	}
	st.timeline(i, "healthy", fmt.Sprintf("%d healthy readings in a row: %s and the alert is over", i.Healthy, proof))
	if i.Phase != Escalated && hold > 0 {
		st.setPhase(i, Verifying, i.What()+" is healthy again. Hypervigil watches it for "+display.Duration(hold))
	}
}

// paused sets or ends a pause.
func (st *stepper) paused(e PauseSet) {
	st.s.Pauses = maps.Clone(st.s.Pauses)
	st.s.forgetLapsed(e.Pause.ID)
	key := pauseKey(e.Pause)
	if !e.Pause.Expires.After(st.now) {
		delete(st.s.Pauses, e.Pause.ID)
		st.emit(Delete{Key: key})
		for _, i := range st.open(func(i *Incident) bool { return i.HeldBy != "" && i.Asked == "" }) {
			if v, _ := guard.Decide(i.Verdicts); v.Means(guard.Paused) {
				i.Next = st.now
			}
		}
		st.emit(LogLine{Message: "pause lifted", Keys: []any{"pause", e.Pause.ID, "by", e.EndedBy}})
		st.audit(nil, audit.Entry{Event: "pause lifted", Cluster: e.Pause.Cluster, VM: e.Pause.VM, By: e.EndedBy, Detail: e.Pause.ID})
		return
	}
	st.s.Pauses[e.Pause.ID] = e.Pause
	st.emit(Put{Key: key, Value: e.Pause})
	st.audit(nil, audit.Entry{
		Event: "paused", Cluster: e.Pause.Cluster, VM: e.Pause.VM, By: nameOf(e.Pause.Owner, e.Pause.Unverified),
		Detail: fmt.Sprintf("%s, rung %q, until %s: %s", e.Pause.ID, e.Pause.Rung, e.Pause.Expires.UTC().Format(time.RFC3339), e.Pause.Reason),
	})
	st.emit(LogLine{Message: "paused", Keys: []any{"pause", e.Pause.ID, "owner", e.Pause.Owner, "reason", e.Pause.Reason}})
}

// sortedKeys are a map's keys in order. Most maps here are small, and every step needs this.
func sortedKeys[V any](m map[string]V) []string {
	if len(m) == 0 {
		return nil
	}
	keys := make([]string, 0, len(m))
	for key := range m {
		keys = append(keys, key)
	}
	slices.Sort(keys)
	return keys
}
