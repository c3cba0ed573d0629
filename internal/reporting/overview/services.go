package overview

import (
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// Service is a Windows service other than SQL Server.
type Service struct {
	Name     string `json:"name"`
	State    State  `json:"state"`
	Text     string `json:"text,omitempty"`
	Incident string `json:"incident,omitempty"`
	// Health is what its check shows or, without one, its state in Windows. State also says what is done about a fault.
	Health Health `json:"health"`
	// Latch is the incident whose failed action has switched off the automatic recovery of this service, and of nothing else.
	Latch string `json:"latch,omitempty"`
	// Folded is set for a SQL Server Agent that needs no row: it is healthy, or only shares the trouble of its SQL Server.
	Folded bool `json:"folded,omitempty"`
}

// ServiceHealthOf is the health of a service. Only a recent answer proves that it works.
func ServiceHealthOf(s *incident.State, id evidence.VM, name string, now time.Time) Health {
	vm, _ := s.VMs.Get(id)
	a := vm.Answers[name]
	if answering(s, id, a, now) {
		return Health{State: Healthy}
	}
	h := healthWithoutAnswer(s, id, a, now)
	stopped := a.Login.Value.Reason == dial.NotRunning || a.Login.Value.Reason == dial.Refused
	if h.State == Down && !stopped {
		h.Text = "fails its check since " + display.Clock(h.Since, now)
	}
	return h
}

// service describes a service. open are the faults of its VM.
func (c *clusterBuilder) service(id evidence.VM, vm *config.VirtualMachine, name string, open []fault) Service {
	h := ServiceHealthOf(c.s, id, name, c.now)
	out := Service{Name: name, State: h.State, Text: h.Text, Health: h, Latch: c.s.Latch(id, name)}
	active := func(f fault) bool { return f.state != RecoveryOff && !f.repaired() }
	own := func(f fault) bool { return f.Fault.OfService() && f.Instance == name }
	// A fault of the whole VM stops every service.
	// Windows stops an Agent with its SQL Server, and only the recovery of SQL Server starts it again.
	stopsService := func(f fault) bool {
		if f.Instance == evidence.NoInstance {
			return true
		}
		return strings.EqualFold(InstanceOfAgent(vm, name), f.Instance)
	}
	ownFault, failed := firstFault(open, func(f fault) bool { return own(f) && active(f) })
	outerFault, stoppedByOuter := firstFault(open, func(f fault) bool { return stopsService(f) && active(f) })
	pastFault, repaired := firstFault(open, func(f fault) bool { return own(f) && f.repaired() })
	known, _ := c.s.VMs.Get(id)
	endedSinceReading := func(f fault) bool { return f.repaired() && known.Answers[name].Login.At.Before(f.HealthyAt) }
	endedFault, outdated := firstFault(open, func(f fault) bool { return stopsService(f) && endedSinceReading(f) })
	switch {
	case failed:
		out.State = ownFault.state
		out.Text = ownFault.describe()
		out.Incident = ownFault.ID
	case stoppedByOuter && h.State != Healthy:
		out.State = outerFault.state
		out.Text = outerFault.describe()
		out.Incident = outerFault.ID
		if outerFault.Instance != evidence.NoInstance {
			out.Text = "waits for SQL Server"
		}
	case outdated && h.State == Down && hostFailure(c.s, id, c.now).State != Down:
		out.State = Confirming
		out.Text = "not read since the recovery"
		out.Incident = endedFault.ID
	case h.State == Down && c.s.StoppedCleanly(id, name):
		out.State = Stopped
		out.Text = Word(Stopped)
	case repaired && h.State == Healthy:
		out.Text = pastFault.describe()
		out.Incident = pastFault.ID
	}
	if out.Latch != "" && out.State == Healthy {
		out.Text = "healthy, " + Word(RecoveryOff)
		out.Incident = out.Latch
	}
	return out
}

// Shown is the state that marks the service in a list.
func (s Service) Shown() State {
	if s.State == Healthy && s.Latch != "" {
		return RecoveryOff
	}
	return s.State
}

// unreported reports whether the service is neither healthy nor stopped on purpose, and has no incident.
func (s Service) unreported() bool {
	return s.Incident == "" && s.State != Healthy && s.State != Stopped
}

// add adds a service to a VM. The VM takes on the state of the service if that state is more urgent than its own, unless something is
// wrong with SQL Server or the VM itself.
func (vm *VM) add(s Service) {
	state := s.Shown()
	if state == RecoveryOff {
		state = Degraded // the recovery of the VM itself is not off
	}
	otherwiseWell := vm.ByService != "" || vm.State == Paused || settled(vm.State)
	if otherwiseWell && ranks[state] < ranks[vm.State] {
		vm.State = state
		vm.Text = s.Name + ": " + s.Text
		vm.Incident = s.Incident
		vm.ByService = s.Name
	}
	vm.Services = append(vm.Services, s)
}

// AwaitsDecision reports whether Hypervigil leaves the next step on the VM to an operator.
func (vm *VM) AwaitsDecision() bool { return vm.State == NeedsApproval || vm.State == Escalated }

// settled reports whether nothing is broken in a state, or only on purpose.
func settled(s State) bool {
	return slices.Contains([]State{Healthy, Healed, Done, Stopped, RecoveryOff}, s)
}

// What is the subject of an incident in a sentence: "SQL Server", the name of another service, or that of a VM without a SQL Server.
func What(s *incident.State, i *incident.Incident) string {
	if vm := s.Config.VirtualMachine(i.Cluster, i.VM.Name); vm != nil && len(vm.SQLServers) == 0 && i.Instance == evidence.NoInstance {
		return i.VM.Name
	}
	return i.What()
}

// Named is What with the name of the instance, such as "SQL Server SALES".
func Named(s evidence.Subject) string {
	if s.Fault.OfService() || s.Instance == evidence.NoInstance {
		return s.What()
	}
	return s.What() + " " + s.Instance
}

// Scope is what a failed action of an incident switches off: the recovery of a whole VM, or that of one service.
func Scope(i *incident.Incident) string { return affected(i, "").Scope() }

// Scope names the VM, with the service if the incident is about one.
func (a Affected) Scope() string {
	if a.Service != "" {
		return a.Service + " on " + a.Name
	}
	return a.Name
}

func affected(i *incident.Incident, s State) Affected {
	if i.Fault.OfService() {
		return Affected{VM: i.VM, Service: i.What(), Incident: i.ID, State: s}
	}
	return Affected{VM: i.VM, Instance: i.Instance, Incident: i.ID, State: s}
}

// Applied are the results of the safety checks that apply to the subject, and how many others there are.
func Applied(all []guard.Verdict) (list []guard.Verdict, others int) {
	list = slices.DeleteFunc(slices.Clone(all), func(v guard.Verdict) bool { return v.Outcome == guard.NotApplicable })
	return list, len(all) - len(list)
}
