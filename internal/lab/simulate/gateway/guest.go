package gateway

import (
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// serviceOf converts a service of the model to a Win32_Service.
func serviceOf(v *model.VM, s *model.Service) wmi.Service {
	return wmi.Service{Name: s.Name, State: s.State, StartMode: s.StartMode, ProcessID: s.PID, ExitCode: s.ExitCode, Computer: v.Name}
}

func service(v *model.VM, name string, at time.Time, deaf dial.Reason) evidence.Reading[wmi.Service] {
	s := v.Service(name)
	if s == nil && deaf == dial.Answered {
		return evidence.Reading[wmi.Service]{At: at, Failure: dial.Other, Detail: "not found"}
	}
	if s == nil {
		return known(wmi.Service{}, at, deaf)
	}
	return known(serviceOf(v, s), at, deaf)
}

// process reads the service's process, or the one with the given ID.
func (f *Fake) process(v *model.VM, name string, pid uint32, at time.Time, deaf dial.Reason) evidence.Reading[wmi.Process] {
	if s := v.Service(name); pid == 0 && s != nil {
		pid = s.PID
	}
	for _, s := range v.Services {
		if pid != 0 && s.PID == pid {
			return known(wmi.Process{ID: pid, Name: s.Image, Created: f.created(s)}, at, deaf)
		}
	}
	return known(wmi.Process{}, at, deaf)
}

// Backdate lets the present process of a service look an hour older, as if it had begun before the guest's clock was corrected.
func (f *Fake) Backdate(s *model.Service) { f.backdated = s.PID }

// created is when the process of a service began, by the guest's clock.
func (f *Fake) created(s *model.Service) time.Time {
	if s.PID != 0 && s.PID == f.backdated {
		return s.Created.Add(-time.Hour)
	}
	return s.Created
}

func dependents(v *model.VM, name string) []wmi.Service {
	var list []wmi.Service
	for _, s := range v.Services {
		if strings.EqualFold(s.DependsOn, name) {
			list = append(append(list, dependents(v, s.Name)...), serviceOf(v, s))
		}
	}
	return list
}

// events are the service's events, newest first.
func events(v *model.VM, name string, since time.Time) []wmi.Event {
	s := v.Service(name)
	if s == nil {
		return nil
	}
	var list []wmi.Event
	for n := len(v.Events) - 1; n >= 0 && len(list) < 16; n-- {
		e := v.Events[n]
		aboutIt := len(e.Strings) > 0 && e.Strings[0] == s.Display
		if aboutIt && !e.At.Before(since) && e.ID > wmi.EventStartTimeout {
			list = append(list, wmi.Event{Log: "System", ID: e.ID, Source: e.Source, At: e.At, Strings: e.Strings})
		}
	}
	return list
}

// stopOf is why a service is stopped.
func stopOf(v *model.VM, s *model.Service, now time.Time) wmi.Stop {
	var list []wmi.Event
	for n := len(v.Events) - 1; n >= 0 && len(list) < 16; n-- {
		e := v.Events[n]
		aboutIt := slices.Contains(e.Strings, s.Display) && (e.Strings[0] == s.Display || e.ID == wmi.EventStartTimeout)
		if e.Source == s.Name || aboutIt {
			list = append(list, wmi.Event{Log: e.Log, ID: e.ID, Source: e.Source, At: e.At, Strings: e.Strings})
		}
	}
	return wmi.StopOf(serviceOf(v, s), v.Booted, now, list)
}

// stopEvents are SQL Server's own events about a requested stop, newest first.
func stopEvents(v *model.VM, name string, since time.Time) []wmi.Event {
	var list []wmi.Event
	for n := len(v.Events) - 1; n >= 0; n-- {
		e := v.Events[n]
		own := e.Log == "Application" && e.Source == name
		requestsStop := e.ID == wmi.EventShutDown || e.ID == wmi.EventStopRequested || e.ID == 17147
		if own && requestsStop && !e.At.Before(since) {
			list = append(list, wmi.Event{Log: e.Log, ID: e.ID, Source: e.Source, At: e.At, Strings: e.Strings})
		}
	}
	return list
}

// startErrors are the events about a failed start of the service, newest first.
func startErrors(v *model.VM, name string, since time.Time) []wmi.Event {
	s := v.Service(name)
	var list []wmi.Event
	for n := len(v.Events) - 1; n >= 0 && s != nil; n-- {
		e := v.Events[n]
		own := e.Log == "Application" && e.Source == s.Name
		aboutIt := len(e.Strings) > 0 && (e.Strings[0] == s.Display || e.Strings[0] == s.Name)
		manager := aboutIt && (e.ID == wmi.EventStartFailed || e.ID == wmi.EventLogonFailed)
		if !e.At.Before(since) && (own || manager) {
			list = append(list, wmi.Event{Log: e.Log, ID: e.ID, Source: e.Source, At: e.At, Strings: e.Strings})
		}
	}
	return list
}

// guestGroups are the groups of the cluster that a guest belongs to. A guest without one does not have the namespace.
func (f *Fake) guestGroups(v *model.VM, at time.Time, deaf dial.Reason) evidence.Reading[[]wmi.Group] {
	groups := f.Model.GuestGroups(v.Name)
	if _, member := f.Controlled[v.Name]; !member && len(groups) == 0 && deaf == dial.Answered {
		return known(groups, at, dial.Namespace)
	}
	return known(groups, at, deaf)
}

// dumps are the SqlDumper.exe processes of a guest.
func dumps(m *model.Model, v *model.VM) []wmi.Process {
	if v.At.Dump.IsZero() {
		return nil
	}
	return []wmi.Process{{ID: 9876, Name: "SqlDumper.exe", Created: v.At.Dump, Done: m.Dumped(v)}}
}

// setups are the processes of SQL Server's setup in a guest.
func setups(v *model.VM) []wmi.Process {
	if v.At.Setup.IsZero() {
		return nil
	}
	return []wmi.Process{{ID: 8765, Name: "ScenarioEngine.exe", Created: v.At.Setup}}
}
