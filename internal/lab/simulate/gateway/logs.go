package gateway

import (
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// The event logs of a guest can be slow. As in internal/gateway, a search then goes on in the background, and a snapshot gets the
// last answer since the service changed its state, or evidence.StillReading.

// SlowLog is the outage in which the searches of a guest's event logs take long. SlowDownLogs starts it.
const SlowLog Outage = "slow-log"

// logKeep is how long an answer counts.
const logKeep = 45 * time.Second

// slowLogs are the guests with slow logs.
type slowLogs struct {
	takes    map[string]time.Duration // by VM
	services map[*model.Service]*serviceLogs
}

// serviceLogs are the searches about one service.
type serviceLogs struct {
	state  wmi.Service // in the last reading
	ran    time.Time   // when it was last seen running
	events search[serviceEvents]
	stop   search[wmi.Stop]
	stops  search[[]wmi.Event]
}

// serviceEvents are the events of a service and of those that depend on it.
type serviceEvents struct {
	own        []wmi.Event
	dependents map[string][]wmi.Event
}

// search is one query with its last answer. An answer shows the log as it was when its search began.
type search[T any] struct {
	running, last evidence.Reading[T]
}

// get begins a search with the given answer, unless one runs, and returns the last answer that still counts.
func (s *search[T]) get(answer evidence.Reading[T], now time.Time) evidence.Reading[T] {
	if !s.running.At.IsZero() && !now.Before(s.running.At.Add(s.running.Took)) {
		s.last = s.running
		s.running = evidence.Reading[T]{}
	}
	if s.running.At.IsZero() {
		s.running = answer
	}
	if s.last.At.IsZero() || now.Sub(s.last.At.Add(s.last.Took)) >= logKeep {
		return evidence.Reading[T]{At: now, Failure: dial.QueryTimeout, Detail: evidence.StillReading}
	}
	return s.last
}

// searched is the answer of a search that begins at a time. WinRM ends one that takes too long.
func searched[T any](value T, at time.Time, takes time.Duration) evidence.Reading[T] {
	if takes > wmi.SearchTimeout {
		return evidence.Reading[T]{At: at, Took: wmi.SearchTimeout, Failure: dial.QueryTimeout, Detail: "no answer in time"}
	}
	return evidence.Reading[T]{Value: value, At: at, Took: takes}
}

// SlowDownLogs lets each search of a guest's logs take a time, during the next d.
func (f *Fake) SlowDownLogs(vm string, takes, d time.Duration) {
	if f.logs.takes == nil {
		f.logs = slowLogs{takes: map[string]time.Duration{}, services: map[*model.Service]*serviceLogs{}}
	}
	f.logs.takes[vm] = takes
	f.StartOutage(SlowLog, vm, d)
	v := f.Model.VM(vm)
	for _, s := range v.Services {
		delete(f.logs.services, s)
		f.saw(v, s) // as a readiness check does
	}
}

// saw takes a reading of a service, and forgets what was searched before its state changed.
func (f *Fake) saw(v *model.VM, s *model.Service) *serviceLogs {
	l := f.logs.services[s]
	state := serviceOf(v, s)
	switch {
	case l == nil:
		l = &serviceLogs{state: state}
		f.logs.services[s] = l
	case state.State != l.state.State, state.ProcessID != l.state.ProcessID, state.ExitCode != l.state.ExitCode:
		*l = serviceLogs{state: state, ran: l.ran}
	}
	if s.State == wmi.ServiceRunning {
		l.ran = f.Model.Now()
	}
	return l
}

// searchTakes is how long a query waits for the reason of a failed start. That search does not run in the background.
func (f *Fake) searchTakes(a evidence.Query) time.Duration {
	vm := f.Leads(a.VM.Name).Name
	if !f.Is(SlowLog, vm) || !slices.Contains(a.Fields, evidence.FieldStartErrors) {
		return 0
	}
	return min(f.logs.takes[vm], wmi.SearchTimeout, a.LimitOf(evidence.FromGuest))
}

// delayLogs replaces the logs of a snapshot with what a guest with slow logs has answered so far.
func (f *Fake) delayLogs(a evidence.Query, r *evidence.Snapshot, service string) {
	v := f.Leads(a.VM.Name)
	now := f.Model.Now()
	if !f.Is(SlowLog, v.Name) || f.Deaf(a.VM.Name) != dial.Answered {
		return
	}
	takes := f.logs.takes[v.Name]
	if r.StartErrors.Known() && takes > f.searchTakes(a) {
		r.StartErrors = evidence.Reading[[]wmi.Event]{At: r.StartErrors.At, Failure: dial.QueryTimeout}
	}
	s := v.Service(service)
	asked := !r.Service.At.IsZero() || !r.Events.At.IsZero()
	if s == nil || !asked {
		return
	}
	l := f.saw(v, s)
	if r.Events.Known() {
		all := l.events.get(searched(serviceEvents{r.Events.Value, r.DependentEvents}, now, takes), now)
		r.Events = evidence.Reading[[]wmi.Event]{Value: all.Value.own, At: all.At, Took: all.Took, Failure: all.Failure, Detail: all.Detail}
		r.DependentEvents = all.Value.dependents
	}
	if r.StopEvents.Known() {
		r.StopEvents = l.stops.get(searched(r.StopEvents.Value, now, takes), now)
	}
	if r.Stop.Known() {
		answer := searched(r.Stop.Value, now, takes)
		if !answer.Known() && s.ExitCode == wmi.ExitOK && l.ran.After(v.Booted) { // see wmi.Guest.WhyStopped
			answer = evidence.Reading[wmi.Stop]{Value: wmi.Stop{Cause: wmi.StopDeliberate, Boot: v.Booted}, At: now, Took: answer.Took}
		}
		r.Stop = l.stop.get(answer, now)
	}
}

// stillReading marks the logs that a slow Windows has not answered in time: their search goes on.
func stillReading(r *evidence.Snapshot) {
	if !r.Service.Known() {
		return
	}
	if r.Events.Failure == dial.QueryTimeout && r.Events.Detail == "" {
		r.Events.Detail = evidence.StillReading
	}
	if r.StopEvents.Failure == dial.QueryTimeout && r.StopEvents.Detail == "" {
		r.StopEvents.Detail = evidence.StillReading
	}
}
