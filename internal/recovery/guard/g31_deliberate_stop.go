package guard

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// exitProcessAborted is the exit code ERROR_PROCESS_ABORTED: the process died under the service.
const exitProcessAborted = 1067

// The System log's events of the service control manager (learn.microsoft.com, "Service Control Manager Events").
const (
	eventTerminatedRecovering = 7031 // terminated unexpectedly; a recovery action follows
	eventTerminated           = 7034 // terminated unexpectedly
)

const deliberateID = "G31"

// reasonStartMode is G31's reason for a service that Hypervigil may not start, and that nobody is known to have stopped.
const reasonStartMode = "start_mode"

func deliberateStopGuard() Guard {
	return Guard{
		ID: deliberateID, Name: "deliberate stop", Check: deliberateStop, ForReadiness: deliberateStopForReadiness, ByHand: deliberateStopByHand,
		Needs:    (*Input).deliberateStopNeeds,
		Hint:     "start " + subjectInHint + " when the work on it is done",
		Means:    map[string]Meaning{"paused": WrongPlan}, // the plan would start it, not resume it
		Problems: map[string]string{reasonStartMode: "SQL Server or another service does not start automatically."},
	}
}

func (in *Input) deliberateStopNeeds() []evidence.Field {
	list := []evidence.Field{evidence.FieldService, evidence.FieldProcess, evidence.FieldEvents, evidence.FieldLogin}
	startsService := in.Rung.Kind() == config.OnService && in.class().Server == ServerEnded
	list = addIf(list, startsService, evidence.FieldRecovery, evidence.FieldDependents)
	return addIf(list, in.hasStopEvents(), evidence.FieldStopEvents)
}

// hasStopEvents reports whether SQL Server's own log has to say if the stop was wanted. Other services have no such log.
func (in *Input) hasStopEvents() bool { return in.class().Server == ServerEnded && !in.ofService() }

// deliberateStopForReadiness is G31 while everything is healthy. Nobody has stopped anything, but a service without automatic start would
// not be started.
func deliberateStopForReadiness(in *Input) Verdict {
	snap, ok := in.last()
	switch {
	case in.Rung.Kind() != config.OnService:
		return pass("%s starts no service", in.Rung)
	case in.leftToGuestCluster():
		return pass(onlyClusterStarts, in.Service)
	case !ok || !snap.Service.Known():
		return pass("the start mode of %s was not read", in.Service) // the check of the readings reports this failure
	}
	return in.startsAutomatically(snap.Service.Value)
}

// deliberateStop is G31: do not start a SQL Server that somebody stopped on purpose. Only a service that starts automatically and
// has failed is recovered. A stop is deliberate only with positive evidence. Without evidence either way the service is left alone, too,
// but an operator is called.
func deliberateStop(in *Input) Verdict {
	if in.class().Server == ServerUntouched {
		return pass("a %s fault is not about a stopped service", in.Subject.Fault)
	}
	if in.leftToGuestCluster() {
		return pass(onlyClusterStarts, in.Service)
	}
	snap, ok := in.last()
	if !ok || !snap.Service.Known() {
		return hold(reasonUnreadable, in.retrySoon(), "%s may have been stopped on purpose: its state cannot be read", in.Service)
	}
	state := in.serviceState(snap)
	mayStart := in.startsAutomatically(snap.Service.Value)
	if mayStart.Outcome == Pass {
		return state
	}
	// The start mode says whether Hypervigil may start the service, not why it stopped. Evidence of a deliberate stop still counts.
	mayBeDeliberate := state.Outcome == Hold || state.deliberate()
	if mayStart.Outcome == Refuse && mayBeDeliberate && !in.mayBeClustered(snap.Service.Value) {
		return state
	}
	return mayStart
}

const onlyClusterStarts = "only the cluster inside the guests starts %s (G11)"

// leftToGuestCluster reports whether the subject is a failover cluster instance, for which G11 blocks every action. Its cluster stops it as
// cleanly as an operator does, also when it gives up on it. Its setup makes the service manual, and that must stay so.
func (in *Input) leftToGuestCluster() bool {
	return in.Identity.Baseline[in.Subject.Instance].Clustered
}

// mayBeClustered reports whether a SQL Server has the start mode of a failover cluster instance, and was never read.
func (in *Input) mayBeClustered(s wmi.Service) bool {
	_, read := in.Identity.Baseline[in.Subject.Instance]
	return s.StartMode == "Manual" && !in.ofService() && !read
}

// serviceState is G31 without the start mode.
func (in *Input) serviceState(snap *evidence.Snapshot) Verdict {
	service := snap.Service.Value
	switch service.State {
	case wmi.ServicePaused, wmi.ServicePausePending:
		return refuse("paused", "%s was paused on purpose", service.Name).
			withHint("when the work on %s is done, run:", in.Subject.What()).
			withCommand("%s", in.inGuest("Resume-Service -Name "+display.PowerShell(service.Name)))
	case wmi.ServiceRunning:
		if in.class().Server == ServerEnded && processGone(snap) {
			return hold("pending", in.retrySoon(), "the process has ended, but Windows has not reported how yet").
				withHint("wait; Hypervigil checks again")
		}
		return pass("%s is running; nobody stopped it", service.Name)
	case wmi.ServiceStopped:
		return in.whyStopped(snap)
	case wmi.ServiceStopPending, wmi.ServiceStartPending, wmi.ServiceContinuePending, wmi.ServiceUnknown:
		// These wait, like a state that Windows does not document.
	}
	return hold("pending", in.retrySoon(), "%s is being started or stopped (state %q)", service.Name, service.State).
		withHint("wait; Hypervigil checks again")
}

// whyStopped is G31 for a service that is stopped. It passes if the exit code or the newest event shows a failure, unless SQL Server has
// logged a request to stop. The policy may also heal a deliberate stop.
func (in *Input) whyStopped(snap *evidence.Snapshot) Verdict {
	service := snap.Service.Value
	log := stopOf(snap)
	stop := log.Value
	// A request to stop that SQL Server has logged explains a clean end, and an aborted process, as after the statement SHUTDOWN. Any
	// other exit code means that a later start has failed.
	request := in.StopEvent
	stopRequested := !request.At.IsZero()
	endedCleanly := service.ExitCode == wmi.ExitOK && !stop.Outdates(request.Event)
	requestExplainsEnd := endedCleanly || service.ExitCode == exitProcessAborted
	if stopRequested && requestExplainsEnd {
		return in.stoppedOnPurpose("shut_down", fmt.Sprintf("was shut down on request at %s (SQL Server's event %d)",
			in.clock(request.At), request.ID))
	}
	switch {
	case service.ExitCode == exitProcessAborted:
		return in.passCrash(snap, "the process of %s crashed (exit code %d)", service.Name, service.ExitCode)
	case service.ExitCode == remedy.ExitLogonFailed:
		return pass("%s did not start, because its account could not log on (exit code %d)", service.Name, service.ExitCode)
	case !service.StoppedWithoutError():
		return pass("%s failed (exit code %d, service-specific %d)", service.Name, service.ExitCode, service.SpecificCode)
	case service.Disabled():
		return in.stoppedOnPurpose("disabled", "was disabled, and is stopped without an error")
	case evidence.InProgress(log):
		return hold(reasonUnreadable, in.retrySoon(), "%s may have been stopped on purpose: the guest's event log has not answered yet",
			in.Service).withHint("wait; Hypervigil checks again")
	case !log.Known():
		return in.stoppedOnPurpose("unknown", fmt.Sprintf("may have been stopped on purpose, or may have failed: its exit code is %d, and the "+
			"guest's event log cannot be read: %s", service.ExitCode, log.Describe()))
	case stop.Event.Crash():
		return in.passCrash(snap, "%s terminated unexpectedly at %s (event %d)", service.Name, in.clock(stop.Event.At), stop.Event.ID)
	case stop.Cause == wmi.StopFailed:
		return pass("the start of %s failed at %s (event %d)", service.Name, in.clock(stop.Event.At), stop.Event.ID)
	case stop.Cause == wmi.StopDeliberate:
		return in.stoppedOnPurpose("clean_stop", in.describeCleanStop(stop))
	case stop.Cause == wmi.StopPending:
		return hold("pending", in.retrySoon(), "the guest has just booted, and Windows may still start %s", service.Name).
			withHint("wait; Windows has %s after a boot", display.Duration(wmi.BootTime))
	case service.ExitCode == wmi.ExitNeverStarted:
		return in.stoppedOnPurpose("never_started", "was not started since the last boot of the guest, and no event says why")
	}
	return in.stoppedOnPurpose("unknown",
		"may have been stopped on purpose, or may have failed to start: its exit code is 0, and no event since the last boot says why")
}

// describeCleanStop says which evidence shows a deliberate stop.
func (in *Input) describeCleanStop(stop wmi.Stop) string {
	const ran = "was stopped cleanly: it was seen running since the last boot, and its exit code is 0. "
	switch {
	case !stop.Event.At.IsZero():
		return fmt.Sprintf("was stopped cleanly at %s (exit code 0 and event %d)", in.clock(stop.Event.At), stop.Event.ID)
	case stop.Searched.IsZero():
		return ran + "The guest's event log cannot be read"
	}
	return ran + "The guest's event log shows no event about the stop"
}

// stopOf is why the service is stopped. The snapshots of earlier releases, in a replay, lack that reading. It is then derived from the
// service's latest events, if all of them have a time.
func stopOf(snap *evidence.Snapshot) evidence.Reading[wmi.Stop] {
	if !snap.Stop.At.IsZero() {
		return snap.Stop
	}
	undated := func(e wmi.Event) bool { return e.At.IsZero() }
	if !snap.Events.Known() || slices.ContainsFunc(snap.Events.Value, undated) {
		return snap.Stop
	}
	events := slices.Clone(snap.Events.Value)
	slices.SortStableFunc(events, func(a, b wmi.Event) int { return b.At.Compare(a.At) })
	return evidence.Reading[wmi.Stop]{At: snap.Events.At, Value: wmi.StopOf(snap.Service.Value, time.Time{}, snap.Events.At, events)}
}

// How long a log is waited for: at least leastLogWait, and twice as long as the guest took to search its logs before the fault.
const (
	leastLogWait = 10 * time.Second
	maxLogWait   = time.Minute
)

// LogWait is how long an event log of a guest is waited for.
func LogWait(stats evidence.VMStats) time.Duration {
	return min(max(leastLogWait, 2*stats.PlannedShutdown.Took), maxLogWait)
}

// passCrash is the verdict about a service that has crashed according to Windows. format and args describe the crash.
//
// The statement SHUTDOWN looks the same, and only SQL Server's events in the Application log show the difference. So the verdict waits
// for that log, up to LogWait. The log has usually answered by the time G8 has confirmed the fault. The System log is only waited for
// if it can change what is done.
func (in *Input) passCrash(snap *evidence.Snapshot, format string, args ...any) Verdict {
	wait := LogWait(in.VMStats)
	downSince := cmp.Or(in.StopEvent.Down, in.Opened)
	mayStillWait := in.Now.Before(downSince.Add(wait))
	applicationLogPending := in.hasStopEvents() && !in.StopEvent.Read
	systemLogPending := evidence.InProgress(snap.Events) && in.needsSystemLog(snap)
	switch {
	case mayStillWait && applicationLogPending:
		return hold(reasonUnreadable, in.retrySoon(), "%s may have been shut down on purpose: the guest's Application log has not answered yet",
			in.Service).withHint("wait; after %s Hypervigil continues even without an answer", display.Duration(wait))
	case mayStillWait && systemLogPending:
		return hold(reasonUnreadable, in.retrySoon(), "%s crashed, but the guest's System log has not answered yet", in.Service).
			withHint("wait; after %s Hypervigil continues even without an answer", display.Duration(wait))
	case applicationLogPending:
		return pass("%s; a SHUTDOWN statement would look the same, but the guest's Application log did not answer within %s",
			fmt.Sprintf(format, args...), display.Duration(wait))
	case in.hasStopEvents() && snap.StopEvents.Failure.Ours():
		return pass("%s; a SHUTDOWN statement would look the same, but the guest's Application log cannot be read (%s)",
			fmt.Sprintf(format, args...), snap.StopEvents.Describe())
	}
	return pass(format, args...)
}

// needsSystemLog reports whether only the System log can say when Windows recovers the service itself (G11, G15), or whether an
// administrator had stopped a dependent service that the plan would start.
func (in *Input) needsSystemLog(snap *evidence.Snapshot) bool {
	if in.Rung.Kind() != config.OnService {
		return false
	}
	acts := func(a wmi.RecoveryAction) bool { return a != wmi.RecoverNothing }
	if !snap.Recovery.Known() || slices.ContainsFunc(snap.Recovery.Value, acts) {
		return true // Windows may recover the service itself
	}
	mayBeStoppedOnPurpose := func(d wmi.Service) bool {
		return d.StoppedWithoutError() && slices.Contains(in.Identity.Baseline[in.Subject.Instance].Dependents, d.Name)
	}
	return slices.ContainsFunc(snap.Dependents.Value, mayBeStoppedOnPurpose)
}

// deliberateStopByHand is G31 for an action by hand. An operator may start a SQL Server that somebody stopped on purpose, but must
// know it: it may be a colleague's work.
func deliberateStopByHand(in *Input) Verdict {
	if in.Rung.Kind() != config.OnService {
		return pass("%s does not start a service", in.Rung)
	}
	snap, ok := in.last()
	if !ok || !snap.Service.Known() {
		return hold(reasonUnreadable, in.retrySoon(), "cannot read the state of %s", in.Service)
	}
	service := snap.Service.Value
	cause := stopOf(snap).Value.Cause
	logExplainsStop := cause == wmi.StopDeliberate || cause == wmi.StopFailed
	switch {
	case service.State == wmi.ServiceRunning:
		return pass("%s is running", service.Name)
	case service.Unexplained() && !logExplainsStop:
		return in.unlessConfirmed("clean_stop", "stopped/"+in.Subject.Instance, "%s may have been stopped on purpose", service.Name)
	case LooksStopped(snap):
		return in.unlessConfirmed("clean_stop", "stopped/"+in.Subject.Instance, "%s was stopped on purpose", service.Name)
	case service.State == wmi.ServiceStopped:
		return pass("%s failed (exit code %d)", service.Name, service.ExitCode)
	default:
		return hold("pending", in.retrySoon(), "%s is in state %q: somebody is starting, stopping or pausing it", service.Name, service.State)
	}
}

// sameStopWithin is the longest time between SQL Server's own event about a stop and the end that the service control manager saw.
const sameStopWithin = time.Minute

// startsAutomatically checks that a service starts automatically. Its failure does not change that, so that the readiness check asks for
// it too.
func (in *Input) startsAutomatically(s wmi.Service) Verdict {
	switch s.StartMode {
	case "Auto":
		return pass("%s starts automatically", s.Name)
	case "": // Windows answers this to an account that may not read the service's configuration.
		return hold(reasonUnreadable, in.retrySoon(), "%s may be off on purpose: its start mode cannot be read", in.Service).
			withHint("allow the reader account to read the service (%sguides/accounts.md, Services)", display.Docs)
	}
	v := refuse(reasonStartMode, "%s is not meant to start automatically (start mode %s)", s.Name, s.StartMode)
	v.Name = "start mode" // messages name the check, and "deliberate stop" would claim too much
	return v.withHint("to change that, run:").
		withCommand("%s", in.inGuest("Set-Service -Name "+display.PowerShell(s.Name)+" -StartupType Automatic"))
}

// inGuest is a command for an operator.
func (in *Input) inGuest(command string) string {
	return remedy.InGuest(in.Identity.Binding.ComputerName, command)
}

// LooksStopped reports whether the service is stopped without a sign of a failure.
func LooksStopped(snap *evidence.Snapshot) bool {
	return snap.Service.Value.StoppedWithoutError() && snap.Stop.Value.Cause != wmi.StopFailed
}

// FailedWithCode reports whether a service has an exit code that no deliberate stop leaves.
func FailedWithCode(s wmi.Service) bool {
	return s.State == wmi.ServiceStopped && !s.StoppedWithoutError() && s.ExitCode != exitProcessAborted
}

// ProcessAborted reports whether the process of a service has died.
func ProcessAborted(s wmi.Service) bool {
	return s.State == wmi.ServiceStopped && s.ExitCode == exitProcessAborted
}

// newestEvent returns the newest of some events, and false if there is none. The log has only whole seconds. Of several events in one
// second the first is returned, because the log lists its events newest first.
func newestEvent(events []wmi.Event) (wmi.Event, bool) {
	if len(events) == 0 {
		return wmi.Event{}, false
	}
	return slices.MaxFunc(events, func(a, b wmi.Event) int { return a.At.Compare(b.At) }), true
}

// stoppedOnPurpose refuses to start a service that was stopped on purpose, or may have been. With clean_stop.heal_after in the policy, a
// SQL Server that starts automatically is started after that time. how continues a sentence that begins with the name of the service.
func (in *Input) stoppedOnPurpose(reason, how string) Verdict {
	healAfter := in.Policy.CleanStop.HealAfter
	snap, _ := in.last()
	mayHeal := !in.ofService() && snap.Service.Value.StartMode == "Auto"
	if healAfter <= 0 || !mayHeal {
		return refuse(reason, "%s %s", in.Service, how)
	}
	since := in.StoppedSince // the incident may be older than this stop
	if since.IsZero() {
		since = in.Now
	}
	if in.Now.Sub(since) < healAfter {
		return hold(reason, since.Add(healAfter), "%s %s, and the policy starts it again after %s", in.Service, how, display.Duration(healAfter))
	}
	return pass("%s %s, and the policy starts it again after %s", in.Service, how, display.Duration(healAfter))
}

// Deliberate reports whether the verdict of G31 says that a service was stopped on purpose. A stop also counts while the policy waits to
// heal it. known is false if G31 cannot say yet.
func Deliberate(verdicts []Verdict) (is, known bool) {
	for _, v := range verdicts {
		if v.Guard == deliberateID {
			is = v.deliberate()
			return is, is || v.Outcome == Pass || v.Reason == reasonStartMode
		}
	}
	return false, false
}

// deliberate reports whether a verdict of G31 rests on evidence of a stop on purpose.
func (v Verdict) deliberate() bool {
	if mutantIgnores("start mode") && v.Reason == reasonStartMode {
		return true
	}
	return slices.Contains([]string{"clean_stop", "disabled", "paused", "shut_down"}, v.Reason)
}
