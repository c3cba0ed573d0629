package wmi

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wsman"
	"github.com/hypervigil/hypervigil/internal/platform/lookup"
)

// No source says which exit code Windows leaves after a start that failed. So the codes 0 and 1077 prove nothing, and a stop counts as
// deliberate only with positive evidence. Exporter, receiver and preflight all judge that here.

// The exit codes of Win32_Service that name no error (winerror.h).
const (
	ExitOK           = 0
	ExitNeverStarted = 1077 // ERROR_SERVICE_NEVER_STARTED since the last boot
)

// EventStartTimeout says that a service did not connect to the service control manager in time. Its parameters are the milliseconds and
// the name (technet.microsoft.com/en-us/library/cc756342, "Event ID 7009").
const EventStartTimeout = 7009

// StopCause is why a service is stopped.
type StopCause string

// The causes.
const (
	StopDeliberate StopCause = "deliberate"
	StopFailed     StopCause = "failed"  // it crashed, or its start failed
	StopPending    StopCause = "pending" // Windows has just booted and may still start it, or its log is still being read
	StopUnknown    StopCause = "unknown" // there is no evidence either way
)

// BootTime is how long after its boot Windows may take to start a service. One with a delayed start waits for all others.
const BootTime = 5 * time.Minute

// SearchTimeout is how long Windows may take for one search of an event log. WinRM ends an operation after MaxTimeoutms, 60 s by default
// (learn.microsoft.com, "Installation and configuration for Windows Remote Management").
const SearchTimeout = time.Minute

// LogTimeout limits a reading that needs several searches in a row.
const LogTimeout = 2 * SearchTimeout

// Stop is the cause of a stop with its evidence. Its times are those of the guest's clock.
type Stop struct {
	Cause StopCause `json:"cause"`
	Event Event     `json:"event,omitzero"` // the one that decides; zero if none does
	Boot  time.Time `json:"boot,omitzero"`
	// Searched is until when the logs were searched; zero if they could not be read.
	Searched time.Time `json:"searched,omitzero"`
}

// Outdates reports whether an event belongs to an earlier stop than s. That is so if the guest has booted since the event, or if a start of
// the service has failed since.
func (s Stop) Outdates(e Event) bool {
	if e.At.Before(s.Boot.Truncate(time.Second)) {
		return true
	}
	startFailed := s.Cause == StopFailed && !s.Event.Crash()
	return startFailed && !s.Event.At.Before(e.At)
}

// StoppedWithoutError reports whether the service is stopped with an exit code that names no error.
func (s Service) StoppedWithoutError() bool {
	return s.State == ServiceStopped && (s.ExitCode == ExitOK || s.ExitCode == ExitNeverStarted)
}

// Disabled reports whether an administrator has forbidden the service to start.
func (s Service) Disabled() bool { return strings.EqualFold(s.StartMode, "Disabled") }

// Unexplained reports whether only the guest's logs can say why the service is stopped. The start mode Manual explains nothing.
func (s Service) Unexplained() bool { return s.StoppedWithoutError() && !s.Disabled() }

// Crash reports whether the event says that a service terminated unexpectedly.
func (e Event) Crash() bool { return e.ID == eventCrash || e.ID == eventCrashRecovery }

// StopOf judges an unexplained stop by the events about the service, newest first: those of the service control manager, and SQL Server's
// own about a stop. The newest event since the boot that shows a cause decides. Without one, the cause is pending for BootTime after the
// boot, and unknown later.
func StopOf(s Service, boot, now time.Time, events []Event) Stop {
	stop := Stop{Cause: StopUnknown, Boot: boot, Searched: now}
	if now.Sub(boot) < BootTime {
		stop.Cause = StopPending
	}
	for n, e := range events {
		if e.At.Before(boot.Truncate(time.Second)) {
			break
		}
		cause := causeShownBy(e, events[n+1:], s)
		if cause != StopUnknown {
			stop.Cause = cause
			stop.Event = e
			break
		}
	}
	return stop
}

// causeShownBy returns what an event says about the stop of service s, or StopUnknown if it says nothing. older are the events before e,
// newest first. The first case that matches decides.
func causeShownBy(e Event, older []Event, s Service) StopCause {
	switch {
	case e.Crash() && followsShutdown(e, older):
		return StopUnknown // Windows takes the statement SHUTDOWN for a crash
	case e.ID == EventStartFailed, e.ID == EventDependencyFailed, e.ID == EventStartTimeout:
		return StopFailed
	case s.ExitCode == ExitNeverStarted:
		// The cases below are about a service that ran, but s has not run since the boot. Such an event is from before the boot, and only
		// looks newer because the clock was set.
		return StopUnknown
	case e.Crash():
		return StopFailed
	case e.ID == EventStateChange, e.ID == EventShutDown, e.ID == EventStopRequested, e.ID == eventSystemShutdown:
		return StopDeliberate
	}
	return StopUnknown
}

// followsShutdown reports whether the event before e is the statement SHUTDOWN, at most a minute earlier. older is newest first.
func followsShutdown(e Event, older []Event) bool {
	return len(older) > 0 && older[0].ID == EventShutDown && e.At.Sub(older[0].At) <= time.Minute
}

// StopQuery asks why a service is stopped.
type StopQuery struct {
	Service   Service
	SQLServer bool // the service is SQL Server, which writes its own events about a stop
	// Ran is when the caller last saw the service running, by its own clock; zero if it never did.
	Ran time.Time
	// Before is the last answer about the same stop; zero if there is none. With such an answer, only newer events are read.
	Before Stop
}

// WhyStopped reads the cause of an unexplained stop. If the logs have nothing or cannot be read, it is still deliberate if the service was
// seen running since the boot and has exit code 0.
func (g *Guest) WhyStopped(ctx context.Context, q StopQuery) (Stop, error) {
	os, err := g.OperatingSystem(ctx)
	if err == nil && (os.LastBoot.IsZero() || os.LocalTime.IsZero()) {
		err = fmt.Errorf("%s reports no boot time or no local time", g.name)
	}
	if err != nil {
		return Stop{}, fmt.Errorf("read why service %s is stopped: %w", q.Service.Name, err)
	}
	uptime := os.LocalTime.Sub(os.LastBoot)
	ranSinceBoot := !q.Ran.IsZero() && time.Since(q.Ran) < uptime
	stoppedCleanly := ranSinceBoot && q.Service.ExitCode == ExitOK
	stop, err := g.searchStop(ctx, q, os.LastBoot, os.LocalTime)
	noEvidence := stop.Event.At.IsZero() // also if the search has failed
	switch {
	case stoppedCleanly && noEvidence:
		return Stop{Cause: StopDeliberate, Boot: os.LastBoot, Searched: stop.Searched}, nil
	case err != nil:
		return Stop{}, fmt.Errorf("read why service %s is stopped: %w", q.Service.Name, err)
	}
	return stop, nil
}

// searchStop reads as few events as it can, because a server logs hundreds of state changes a day. If it can continue the last search, it
// reads only the events since then. Otherwise it reads the last hour first, and all events since the boot only if that explains nothing.
func (g *Guest) searchStop(ctx context.Context, q StopQuery, boot, now time.Time) (Stop, error) {
	since := now.Add(-time.Hour)
	previous := q.Before
	continuing := previous.canBeContinued(boot, now)
	if continuing {
		since = previous.Searched.Add(-searchOverlap)
	}
	if since.Before(boot) {
		since = boot
	}
	stop, err := g.stopSince(ctx, q, since, boot, now)
	if err != nil {
		return stop, err
	}
	foundEvent := !stop.Event.At.IsZero()
	searchedSinceBoot := since.Equal(boot)
	if foundEvent || searchedSinceBoot {
		return stop, nil
	}
	if continuing {
		// Nothing new has happened, so the previous answer stands. A full search could miss its event, which the log may have lost by now.
		previous.Searched = now
		return previous, nil
	}
	return g.stopSince(ctx, q, boot, boot, now)
}

// searchOverlap is a margin: events are written late, and the boot time follows corrections of the clock.
const searchOverlap = time.Minute

// canBeContinued reports whether the search for this answer was complete and within the present boot, so that only newer events matter.
func (s Stop) canBeContinued(boot, now time.Time) bool {
	if s.Searched.IsZero() || s.Cause == StopPending {
		return false
	}
	sameBoot := s.Boot.Sub(boot).Abs() < searchOverlap
	return sameBoot && !s.Searched.Before(boot) && !s.Searched.After(now)
}

// stopSince judges by the events since a time. The Application log is read only for SQL Server, and only if the System log shows no
// deliberate stop.
func (g *Guest) stopSince(ctx context.Context, q StopQuery, since, boot, now time.Time) (Stop, error) {
	var rows []eventRow
	var display string
	name := q.Service.Name
	err := together(
		ctx,
		into(&rows, func(ctx context.Context) ([]eventRow, error) {
			wql := fmt.Sprintf(selectEvents+"Logfile = 'System' AND EventCode >= %d AND EventCode <= %d AND TimeGenerated >= '%s'",
				EventStartFailed, EventStateChange, wsman.DMTF(since.Truncate(time.Second)))
			return all(ctx, &g.machine, nsWindows, wql, readEvent)
		}),
		into(&display, func(ctx context.Context) (string, error) { return g.displayName(ctx, name) }),
	)
	if err != nil {
		return Stop{}, err
	}
	events := newestFirst(slices.DeleteFunc(rows, func(r eventRow) bool { return !aboutService(r.Event, name, display) }))
	stop := StopOf(q.Service, boot, now, events)
	if stop.Cause == StopDeliberate || !q.SQLServer {
		return stop, nil
	}
	sqlEvents, err := g.StopEvents(ctx, since, name)
	if err != nil {
		return Stop{}, err
	}
	events = append(events, sqlEvents...)
	// SQL Server logs its stop before Windows does. Within the same second, the stable sort leaves its events behind, as the older ones.
	slices.SortStableFunc(events, func(a, b Event) int { return b.At.Compare(a.At) })
	return StopOf(q.Service, boot, now, events), nil
}

// StopSource reads why a service is stopped.
type StopSource interface {
	WhyStopped(ctx context.Context, q StopQuery) (Stop, error)
}

// StopWatch follows one service through the readings of its state, and finds out in the background why it is stopped. The zero value is
// ready, and safe for concurrent use.
type StopWatch struct {
	SQLServer bool

	mu    sync.Mutex
	state Service   // the last reading
	ran   time.Time // when the service was last seen running
	stop  lookup.Cache[Stop]
}

// Saw records a reading of the service, and reports whether its state, process or exit code has changed. A change discards the cause that
// was found before.
func (w *StopWatch) Saw(s Service) (changed bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if s.State == ServiceRunning {
		w.ran = time.Now()
	}
	changed = s.State != w.state.State || s.ProcessID != w.state.ProcessID || s.ExitCode != w.state.ExitCode
	w.state = s
	if changed {
		w.stop.Forget()
	}
	return changed
}

// Why asks why the service is stopped, as lookup.Cache.Get does. ctx limits the wait, and searchCtx the search, which may go on in the
// background. Call it only if the Service that Saw got last is Unexplained.
func (w *StopWatch) Why(ctx, searchCtx context.Context, p lookup.Pace, from StopSource) (lookup.Answer[Stop], bool) {
	return w.stop.Get(ctx, searchCtx, p, func(ctx context.Context, before Stop) (Stop, error) {
		w.mu.Lock()
		q := StopQuery{Service: w.state, SQLServer: w.SQLServer, Ran: w.ran, Before: before}
		w.mu.Unlock()
		return from.WhyStopped(ctx, q)
	})
}

// Cause records a reading as Saw does, and says why the service is stopped; empty if it is not. If start mode and exit code do not explain
// the stop, it waits for the logs for up to half of the time that ctx has left, and searches them again every half minute.
func (w *StopWatch) Cause(ctx context.Context, s Service, from StopSource) StopCause {
	w.Saw(s)
	switch {
	case s.State != ServiceStopped:
		return ""
	case !s.StoppedWithoutError():
		return StopFailed
	case s.Disabled():
		return StopDeliberate
	}
	pace := lookup.Pace{Wait: LogTimeout, Every: 30 * time.Second, Keep: 5 * LogTimeout, Limit: LogTimeout}
	if end, ok := ctx.Deadline(); ok {
		pace.Wait = time.Until(end) / 2
	}
	answer, ok := w.Why(ctx, context.WithoutCancel(ctx), pace, from)
	if !ok {
		return StopPending
	}
	if answer.Err != nil {
		return StopUnknown
	}
	return answer.Value.Cause
}
