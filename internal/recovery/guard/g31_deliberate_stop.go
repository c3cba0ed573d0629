package guard

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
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

func deliberateGuard() Guard {
	return Guard{
		ID: deliberateID, Name: "deliberate stop", Check: deliberate, DryRun: startsItself, ByHand: deliberateByHand,
		Needs:    (*Input).deliberateNeeds,
		Hint:     "start " + subjectInHint + " when the work on it is done",
		Means:    map[string]Meaning{"paused": WrongPlan}, // the plan would start it, not resume it
		Problems: map[string]string{"start_mode": "SQL Server or another service does not start automatically, as if it were off on purpose."},
	}
}

func (in *Input) deliberateNeeds() []evidence.Field {
	list := []evidence.Field{evidence.FieldService, evidence.FieldProcess, evidence.FieldEvents, evidence.FieldLogin}
	list = add(list, in.Rung.Kind() == config.OnService && in.class().Server == ServerEnded, evidence.FieldRecovery, evidence.FieldDependents)
	return add(list, in.hasStopEvents(), evidence.FieldStopEvents)
}

// hasStopEvents reports whether SQL Server's own log has to say if the stop was wanted. Other services have no such log.
func (in *Input) hasStopEvents() bool { return in.class().Server == ServerEnded && !in.ofService() }

// startsItself is G31 while everything is healthy. Nobody has stopped anything, but a service without automatic start would
// count as stopped on purpose.
func startsItself(in *Input) Verdict {
	snap, ok := in.last()
	switch {
	case in.Rung.Kind() != config.OnService:
		return pass("%s starts no service", in.Rung)
	case in.Identity.Baseline[in.Subject.Instance].Clustered: // its setup makes the service manual, and that must stay so
		return pass("only the cluster inside the guests starts %s (G11)", in.Service)
	case !ok || !snap.Service.Known():
		return pass("the start mode of %s was not read", in.Service) // which the readings report
	}
	return in.byItself(snap.Service.Value)
}

// deliberate is G31: do not start a SQL Server that somebody stopped on purpose. Only a service that starts automatically and
// has failed is recovered. A stop is deliberate only with positive evidence. Without evidence either way the service is left alone, too,
// but an operator is called.
func deliberate(in *Input) Verdict {
	if in.class().Server == ServerUntouched {
		return pass("a %s fault is not about a stopped service", in.Subject.Fault)
	}
	snap, ok := in.last()
	if !ok || !snap.Service.Known() {
		return hold(reasonUnreadable, in.retrySoon(), "%s may have been stopped on purpose: its state cannot be read", in.Service)
	}
	s := snap.Service.Value
	if v := in.byItself(s); v.Outcome != Pass {
		return v
	}
	switch s.State {
	case wmi.ServicePaused, wmi.ServicePausePending:
		return refuse("paused", "%s was paused on purpose", s.Name).
			withHint("when the work on %s is done, run:", in.Subject.What()).
			withCommand("%s", in.inGuest("Resume-Service -Name "+display.PowerShell(s.Name)))
	case wmi.ServiceStopPending, wmi.ServiceStartPending, wmi.ServiceContinuePending, wmi.ServiceUnknown:
		return hold("pending", in.retrySoon(), "%s is being started or stopped (state %q)", s.Name, s.State).
			withHint("wait; Hypervigil checks again")
	case wmi.ServiceRunning:
		if in.class().Server == ServerEnded && snap.Process.Known() && snap.Process.Value.ID == 0 {
			return hold("pending", in.retrySoon(), "the process has ended, but Windows has not reported how yet").
				withHint("wait; Hypervigil checks again")
		}
		return pass("%s is running; nobody stopped it", s.Name)
	case wmi.ServiceStopped:
	}
	return in.whyStopped(snap)
}

// whyStopped is G31 for a service that is stopped. It passes if the exit code or the newest event shows a failure, unless SQL Server has
// logged a request to stop. The policy may also heal a deliberate stop.
func (in *Input) whyStopped(snap *evidence.Snapshot) Verdict {
	s := snap.Service.Value
	read := stopOf(snap)
	stop := read.Value
	// SQL Server's own event about a request to stop explains only these two ends. Any other means that a later start failed.
	request := in.StopEvent
	endedCleanly := s.ExitCode == wmi.ExitOK && !stop.Outdates(request.Event)
	explained := endedCleanly || s.ExitCode == exitProcessAborted
	if !request.At.IsZero() && explained {
		return in.stopped("shut_down", fmt.Sprintf("was shut down on request at %s (SQL Server's event %d)",
			in.clock(request.At), request.ID))
	}
	switch {
	case s.ExitCode == exitProcessAborted:
		return in.crashed(snap, "the process of %s crashed (exit code %d)", s.Name, s.ExitCode)
	case s.ExitCode == remedy.ExitLogonFailed:
		return pass("%s did not start, because its account could not log on (exit code %d)", s.Name, s.ExitCode)
	case !s.StoppedWithoutError():
		return pass("%s failed (exit code %d, service-specific %d)", s.Name, s.ExitCode, s.SpecificCode)
	case read.Detail == evidence.StillReading:
		return hold(reasonUnreadable, in.retrySoon(), "%s may have been stopped on purpose: the guest's event log has not answered yet",
			in.Service).withHint("wait; Hypervigil checks again")
	case !read.Known():
		return in.stopped("unknown", fmt.Sprintf("may have been stopped on purpose, or may have failed: its exit code is %d, and the "+
			"guest's event log cannot be read: %s", s.ExitCode, read.Describe()))
	case stop.Event.Crash():
		return in.crashed(snap, "%s terminated unexpectedly at %s (event %d)", s.Name, in.clock(stop.Event.At), stop.Event.ID)
	case stop.Cause == wmi.StopFailed:
		return pass("the start of %s failed at %s (event %d)", s.Name, in.clock(stop.Event.At), stop.Event.ID)
	case stop.Cause == wmi.StopDeliberate:
		return in.stopped("clean_stop", in.stoppedCleanly(stop))
	case stop.Cause == wmi.StopPending:
		return hold("pending", in.retrySoon(), "the guest has just booted, and Windows may still start %s", s.Name).
			withHint("wait; Windows has %s after a boot", display.Duration(wmi.BootTime))
	case s.ExitCode == wmi.ExitNeverStarted:
		return in.stopped("never_started", "was not started since the last boot of the guest, and no event says why")
	}
	return in.stopped("unknown", "may have been stopped on purpose, or may have failed to start: its exit code is 0, and no event since "+
		"the last boot says why")
}

// stoppedCleanly says which evidence shows a deliberate stop.
func (in *Input) stoppedCleanly(stop wmi.Stop) string {
	const ran = "was stopped cleanly: it was seen running since the last boot, and its exit code is 0. "
	switch {
	case !stop.Event.At.IsZero():
		return fmt.Sprintf("was stopped cleanly at %s (exit code 0 and event %d)", in.clock(stop.Event.At), stop.Event.ID)
	case stop.Searched.IsZero():
		return ran + "The guest's event log cannot be read"
	}
	return ran + "The guest's event log shows no event about the stop"
}

// stopOf is why the service is stopped. The snapshots of earlier releases, in a replay, only have its latest events.
func stopOf(snap *evidence.Snapshot) evidence.Reading[wmi.Stop] {
	events := slices.Clone(snap.Events.Value)
	if !snap.Stop.At.IsZero() || !snap.Events.Known() || slices.ContainsFunc(events, func(e wmi.Event) bool { return e.At.IsZero() }) {
		return snap.Stop
	}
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

// crashed passes a service that crashed according to Windows. The statement SHUTDOWN looks the same, and only SQL Server's own
// log shows the difference. That is usually read by the time when G8 has confirmed the fault. The System log is only waited for if it
// can change what is done.
func (in *Input) crashed(snap *evidence.Snapshot, format string, args ...any) Verdict {
	wait := LogWait(in.VMStats)
	waitIsOver := !in.Now.Before(cmp.Or(in.StopEvent.Down, in.Opened).Add(wait))
	switch {
	case waitIsOver:
	case in.hasStopEvents() && !in.StopEvent.Read:
		return hold(reasonUnreadable, in.retrySoon(), "%s may have been shut down on purpose: the guest's Application log has not answered yet",
			in.Service).withHint("wait; after %s Hypervigil continues even without an answer", display.Duration(wait))
	case snap.Events.Detail == evidence.StillReading && in.needsSystemLog(snap):
		return hold(reasonUnreadable, in.retrySoon(), "%s crashed, but the guest's System log has not answered yet", in.Service).
			withHint("wait; after %s Hypervigil continues even without an answer", display.Duration(wait))
	}
	if in.hasStopEvents() && !in.StopEvent.Read {
		return pass("%s; a SHUTDOWN statement would look the same, but the guest's Application log did not answer within %s",
			fmt.Sprintf(format, args...), display.Duration(wait))
	}
	if in.hasStopEvents() && snap.StopEvents.Failure.Ours() {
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
	ended := func(d wmi.Service) bool {
		return d.StoppedWithoutError() && slices.Contains(in.Identity.Baseline[in.Subject.Instance].Dependents, d.Name)
	}
	return !snap.Recovery.Known() || slices.ContainsFunc(snap.Recovery.Value, acts) || slices.ContainsFunc(snap.Dependents.Value, ended)
}

// deliberateByHand is G31 for an action by hand. An operator may start a SQL Server that somebody stopped on purpose, but must
// know it: it may be a colleague's work.
func deliberateByHand(in *Input) Verdict {
	if in.Rung.Kind() != config.OnService {
		return pass("%s does not start a service", in.Rung)
	}
	snap, ok := in.last()
	if !ok || !snap.Service.Known() {
		return hold(reasonUnreadable, in.retrySoon(), "cannot read the state of %s", in.Service)
	}
	s := snap.Service.Value
	cause := stopOf(snap).Value.Cause
	switch {
	case s.State == wmi.ServiceRunning:
		return pass("%s is running", s.Name)
	case s.Unexplained() && cause != wmi.StopDeliberate && cause != wmi.StopFailed:
		return in.unlessConfirmed("clean_stop", "stopped/"+in.Subject.Instance, "%s may have been stopped on purpose", s.Name)
	case LooksStopped(snap):
		return in.unlessConfirmed("clean_stop", "stopped/"+in.Subject.Instance, "%s was stopped on purpose", s.Name)
	case s.State == wmi.ServiceStopped:
		return pass("%s failed (exit code %d)", s.Name, s.ExitCode)
	default:
		return hold("pending", in.retrySoon(), "%s is in state %q: somebody is starting, stopping or pausing it", s.Name, s.State)
	}
}

// besides is the longest time between SQL Server's own event about a stop and the end that the service control manager saw.
const besides = time.Minute

// StopEvent is SQL Server's own event about a wanted stop, whatever Windows reports. After the statement SHUTDOWN, for
// example, nothing tells the service control manager that the stop was wanted. Its time is zero if there is none, as after
// most failures.
type StopEvent struct {
	wmi.Event
	// Past is the newest such event that belongs to an earlier stop.
	Past time.Time `json:"past,omitzero"`
	// Down is when a reading first showed SQL Server as stopped; zero while it runs, even if it hangs.
	Down time.Time `json:"down,omitzero"`
	// Read says that the log was read since then, whether it has such an event or not, or that the receiver's account may
	// not read it. There is nothing more to wait for.
	Read bool `json:"read,omitempty"`
}

// Next is what is known after a snapshot. The log takes long to read, so that a snapshot may have no answer. An event counts only
// if it was read since the incident's opening, and until SQL Server is started: either the snapshot shows that, or the events
// show more than one change of the service's state since.
func (s StopEvent) Next(snap *evidence.Snapshot, opened, startsAt time.Time) StopEvent {
	request := s.Event
	newest, found := newestEvent(snap.StopEvents.Value)
	readSinceOpening := snap.StopEvents.Known() && !snap.StopEvents.At.Before(opened)
	isNew := newest.At.After(s.At) && newest.At.After(s.Past)
	if found && readSinceOpening && isNew {
		request = newest
	}
	loginWorks := snap.Login.Known() && snap.Login.Value.Up
	if snap.Service.Value.State == wmi.ServiceStartPending || loginWorks {
		return StopEvent{Past: cmp.Or(request.At, s.Past)} // it was started
	}
	s = s.searched(snap)
	if request.At.IsZero() {
		return s
	}
	end := startsAt
	changes := 0
	if snap.Service.Value.State == wmi.ServiceStopped && snap.Events.Known() {
		for _, e := range snap.Events.Value {
			if !e.At.Before(request.At) {
				changes++
			}
		}
		if newest, ok := newestEvent(snap.Events.Value); ok {
			end = newest.At
		}
	}
	if changes > 1 { // it was started since that event, and has stopped again
		return StopEvent{Past: request.At, Down: s.Down, Read: s.Read}
	}
	alreadyCounts := request.At.Equal(s.At)
	nearTheEnd := end.Sub(request.At).Abs() <= besides
	if alreadyCounts || nearTheEnd {
		s.Event = request
	}
	return s
}

// searched notes whether SQL Server is down, and whether its log was read since. A search of the log may have begun earlier, for another
// reading, and says nothing about this stop.
func (s StopEvent) searched(snap *evidence.Snapshot) StopEvent {
	processGone := snap.Process.Known() && snap.Process.Value.ID == 0
	if snap.Service.Value.State != wmi.ServiceStopped && !processGone {
		s.Down = time.Time{}
		s.Read = false
		return s
	}
	if s.Down.IsZero() {
		s.Down = snap.Started
	}
	if s.Down.IsZero() {
		s.Down = snap.Service.At
	}
	answered := snap.StopEvents.Known() || snap.StopEvents.Failure.Ours()
	if answered && !snap.StopEvents.At.Before(s.Down) {
		s.Read = true
	}
	return s
}

// byItself checks that a service starts automatically. Its failure does not change that, so that the readiness check asks for
// it too.
func (in *Input) byItself(s wmi.Service) Verdict {
	switch s.StartMode {
	case "Auto":
		return pass("%s starts automatically", s.Name)
	case "": // Windows answers this to an account that may not read the service's configuration.
		return hold(reasonUnreadable, in.retrySoon(), "%s may be off on purpose: its start mode cannot be read", in.Service).
			withHint("allow the reader account to read the service (%sguides/accounts.md, Services)", display.Docs)
	}
	return refuse("start_mode", "%s is not meant to start automatically (start mode %s)", s.Name, s.StartMode).
		withHint("to change that, run:").withCommand("%s", in.inGuest("Set-Service -Name "+display.PowerShell(s.Name)+" -StartupType Automatic"))
}

// inGuest is a command for an operator.
func (in *Input) inGuest(command string) string {
	return remedy.InGuest(in.Identity.Binding.ComputerName, command)
}

// LooksStopped reports whether the service is stopped without a sign of a failure.
func LooksStopped(snap *evidence.Snapshot) bool {
	return snap.Service.Value.StoppedWithoutError() && snap.Stop.Value.Cause != wmi.StopFailed
}

// FailedWithCode reports whether a service is meant to run, and has an exit code that no deliberate stop leaves.
func FailedWithCode(s wmi.Service) bool {
	if s.State != wmi.ServiceStopped || s.StartMode != "Auto" {
		return false
	}
	return !s.StoppedWithoutError() && s.ExitCode != exitProcessAborted
}

// newestEvent takes the first of several events of one second. The log has whole seconds, and its events are listed newest first.
func newestEvent(events []wmi.Event) (wmi.Event, bool) {
	if len(events) == 0 {
		return wmi.Event{}, false
	}
	return slices.MaxFunc(events, func(a, b wmi.Event) int { return a.At.Compare(b.At) }), true
}

// stopped refuses a deliberate stop, unless the policy heals one of SQL Server after a time.
func (in *Input) stopped(reason, how string) Verdict {
	heal := in.Policy.CleanStop.HealAfter
	if heal > 0 && !in.ofService() {
		since := in.StoppedSince // not since an earlier fault
		if since.IsZero() {
			since = in.Now
		}
		if in.Now.Sub(since) < heal {
			return hold(reason, since.Add(heal), "%s %s, and the policy starts it again after %s", in.Service, how, display.Duration(heal))
		}
		return pass("%s %s, and the policy starts it again after %s", in.Service, how, display.Duration(heal))
	}
	return refuse(reason, "%s %s", in.Service, how)
}

func itoa(n int) string { return strconv.Itoa(n) }

func list(names []string) string { return strings.Join(names, ", ") }

// Deliberate reports whether a service was stopped on purpose, whether the policy heals that or not. known is false if G31 cannot say
// yet.
func Deliberate(verdicts []Verdict) (is, known bool) {
	for _, v := range verdicts {
		if v.Guard == deliberateID {
			is = slices.Contains([]string{"clean_stop", "start_mode", "paused", "shut_down"}, v.Reason)
			return is, is || v.Outcome == Pass
		}
	}
	return false, false
}
