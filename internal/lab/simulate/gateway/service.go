package gateway

import (
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// Windows services other than SQL Server.

// other is the service that a query is about; nil if it is about a SQL Server or the whole VM.
func (f *Fake) other(a evidence.Query) *config.Service {
	if a.Instance == evidence.NoInstance {
		return nil
	}
	return f.Config.Cluster(a.VM.Cluster).VirtualMachine(a.VM.Name).Service(a.Instance)
}

// Check is what the check of a service finds now. The guest is asked first whether the service runs.
func (f *Fake) Check(vm string, c *config.Service, at time.Time) evidence.Reading[evidence.Login] {
	v := f.Leads(vm)
	s := v.Service(c.Name)
	manner := f.Manner(v)
	runs := s != nil && s.State == wmi.ServiceRunning
	var l evidence.Login
	switch {
	case c.Check == "" && f.Deaf(vm) != dial.Answered:
		return known(l, at, f.Deaf(vm))
	case !runs && f.Deaf(vm) == dial.Answered:
		l.Reason = dial.NotRunning
	case c.Check == "":
	case f.Is(Cut, ""), manner == Unanswered, manner == Answers && !runs && f.Model.Spec.Stealth:
		l.Reason = dial.TCPTimeout
	case f.Stalled(vm) && f.Is(RelayRefuses, vm), manner == Answers && !runs:
		l.Reason = dial.Refused
	case c.TCP() != "": // Windows accepts the connection, whatever the service does
	case manner == Hangs, s.Status() == 0, f.Stalled(vm):
		l.Reason = dial.QueryTimeout
	case !c.AcceptStatus.Accepts(s.Status()):
		l.Reason = dial.Protocol
		l.ErrorNumber = int32(s.Status()) // three digits
	}
	l.Up = l.Reason == dial.Answered
	return known(l, at, dial.Answered)
}

// checkWaits reports whether the check of a service ends only with its timeout.
func (f *Fake) checkWaits(vm string, c *config.Service) bool {
	r := f.Check(vm, c, f.Model.Now())
	return !r.Known() || r.Value.Reason == dial.TCPTimeout || r.Value.Reason == dial.QueryTimeout
}

// serviceBaselines are those of a VM's proof.
func (f *Fake) serviceBaselines(vm *config.VirtualMachine, guest *model.VM) map[string]evidence.ServiceBaseline {
	if len(vm.Services) == 0 {
		return nil
	}
	all := map[string]evidence.ServiceBaseline{}
	for _, c := range vm.Services {
		s := guest.Service(c.Name)
		if s == nil || f.Deaf(vm.Name) != dial.Answered {
			all[c.Name] = evidence.ServiceBaseline{Unread: "not answered"}
			continue
		}
		b := evidence.ServiceBaseline{At: f.Model.Now(), Depending: f.baseline(guest, s).Depending}
		for _, r := range required(guest, s.Name) {
			b.Required = append(b.Required, r.Name)
		}
		if f.Check(vm.Name, c, f.Model.Now()).Value.Up {
			b.Worked = c.Endpoint()
		}
		b.OnNode = guest.Service("ClusSvc") != nil
		all[c.Name] = b
	}
	return all
}

// named are those of the given services that a guest has.
func named(v *model.VM, names []string) []wmi.Service {
	var list []wmi.Service
	for _, name := range names {
		if s := v.Service(name); s != nil {
			list = append(list, serviceOf(v, s))
		}
	}
	return list
}

// required are the services that a service depends on.
func required(v *model.VM, name string) []wmi.Service {
	var list []wmi.Service
	for s := v.Service(name); s != nil; {
		s = v.Service(s.DependsOn)
		if s != nil {
			list = append(list, serviceOf(v, s))
		}
	}
	return list
}
