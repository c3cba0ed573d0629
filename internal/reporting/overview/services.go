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
}

// ServiceHealthOf is the health of a service. Only a recent answer proves that it works.
func ServiceHealthOf(s *incident.State, id evidence.VM, name string, now time.Time) Health {
	vm, _ := s.VMs.Get(id)
	a := vm.Answers[name]
	h, answers := answering(s, id, a, now)
	switch l := a.Login.Value; {
	case answers:
		return Health{State: Healthy}
	case h.State == Down && l.Reason != dial.NotRunning && l.Reason != dial.Refused:
		h.Text = "fails its check since " + display.Clock(h.Since, now)
	}
	return h
}

// service describes a service. open are the faults of its VM.
func (c *counter) service(id evidence.VM, vm *config.VirtualMachine, name string, open []fault) Service {
	h := ServiceHealthOf(c.s, id, name, c.now)
	out := Service{Name: name, State: h.State, Text: h.Text, Health: h, Latch: c.s.Latch(id, name)}
	active := func(f fault) bool { return f.state != RecoveryOff && !f.repaired() }
	own := func(f fault) bool { return f.Fault.OfService() && f.Instance == name }
	// Windows stops an Agent with its SQL Server, and only the recovery of SQL Server starts it again.
	behind := func(f fault) bool {
		q := vm.SQLServer(f.Instance)
		return f.Instance == evidence.NoInstance || q != nil && strings.EqualFold(q.AgentServiceName(), name)
	}
	find := func(is func(fault) bool) (fault, bool) {
		n := slices.IndexFunc(open, is)
		if n < 0 {
			return fault{}, false
		}
		return open[n], true
	}
	if f, ok := find(func(f fault) bool { return own(f) && active(f) }); ok {
		out.State, out.Text, out.Incident = f.state, f.describe(), f.ID
	} else if f, ok := find(func(f fault) bool { return behind(f) && active(f) }); ok && h.State != Healthy {
		out.State, out.Text, out.Incident = f.state, f.describe(), f.ID
		if f.Instance != evidence.NoInstance {
			out.Text = "waits for SQL Server"
		}
	} else if f, ok := find(func(f fault) bool { return own(f) && f.repaired() }); ok && h.State == Healthy {
		out.Text, out.Incident = f.describe(), f.ID
	}
	if out.Latch != "" && out.State == Healthy {
		out.Text, out.Incident = "healthy, "+Word(RecoveryOff), out.Latch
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

// unreported reports whether it is not healthy, although there is no incident about it.
func (s Service) unreported() bool {
	return s.Incident == "" && s.State != Healthy && s.State != Stopped
}

// add adds a service to a VM. It shows in the state of the VM unless something is wrong with SQL Server or the VM itself.
func (vm *VM) add(s Service) {
	state := s.Shown()
	if state == RecoveryOff {
		state = Degraded // that of the VM is not off
	}
	if ranks[state] < ranks[vm.State] && (vm.ByService != "" || vm.State == Paused || settled(vm.State)) {
		vm.State, vm.Text, vm.Incident, vm.ByService = state, s.Name+": "+s.Text, s.Incident, s.Name
	}
	vm.Services = append(vm.Services, s)
}

// settled reports whether nothing is broken in a state, or only on purpose.
func settled(s State) bool {
	return s == Healthy || s == Healed || s == Done || s == Stopped || s == RecoveryOff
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
