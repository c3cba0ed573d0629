package gateway

import (
	"fmt"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// Identity verifies the names of a VM.
func (f *Fake) Identity(id evidence.VM) evidence.Identity {
	vm := f.entry(id)
	v := f.Model.VM(id.Name)
	guest := f.Leads(id.Name)
	p := evidence.Identity{VM: id, At: f.Model.Now(), Baseline: map[string]evidence.Baseline{}}
	missing := func(format string, args ...any) { p.Missing = append(p.Missing, fmt.Sprintf(format, args...)) }
	p.Binding = evidence.Binding{At: f.Model.Now(), Group: vm.GroupName(), ServerNames: map[string]string{}, Names: evidence.NamesOf(vm)}
	role := f.inRole(vm.GroupName())
	reported := role != nil && !f.Silent(role.Owner) && role.GroupState != wmi.GroupPending
	switch {
	case !vm.RunsOn.Has(config.LayerHost):
	case !vm.RunsOn.Has(config.LayerCluster):
		f.bindCopy(&p, vm)
	case !f.anyNode() || !reported:
		missing("no node reports the VM")
	default:
		p.Binding.VMID = role.ID
		p.Binding.BIOSGUID = role.BIOSGUID
	}
	if why := f.Deaf(id.Name); why != dial.Answered {
		missing("the guest does not identify itself: %s", why)
	} else {
		p.Binding.ComputerName = guest.Name
		p.Binding.ProductUUID = guest.ProductUUID
	}
	if p.Binding.BIOSGUID != "" && p.Binding.ProductUUID != "" && !wmi.SameMachineID(p.Binding.BIOSGUID, p.Binding.ProductUUID) {
		missing("the guest is another VM")
	}
	unread := map[string]string{}
	for _, q := range vm.SQLServers {
		l := f.login(id.Name, q.Instance, true, time.Minute, f.Model.Now())
		s := guest.Service(q.ServiceName())
		loggedIn := l.Known() && l.Value.Up
		seenRunning := f.Deaf(id.Name) == dial.Answered && s != nil && s.State == wmi.ServiceRunning
		if !loggedIn || !seenRunning {
			if !q.Found {
				unread[q.Instance] = "SQL Server " + q.Instance + " is not healthy"
			}
			continue
		}
		base := f.baseline(guest, s)
		base.Databases = l.Value.Databases
		base.StartTime = l.Value.StartTime
		base.Clustered = l.Value.Clustered
		base.Hadr = l.Value.Hadr
		if l.Value.Hadr {
			base.Groups = []evidence.AvailabilityGroup{}
		}
		for _, g := range f.Model.GroupsOf(v.Name, q.Instance) {
			base.Groups = append(base.Groups, f.replica(g, v.Name+"/"+q.Instance))
		}
		p.Baseline[q.Instance] = base
		p.Binding.ServerNames[q.Instance] = l.Value.ServerName
		if c := p.Binding.ComputerName; c != "" && !strings.EqualFold(c, l.Value.MachineName) {
			missing("SQL Server at %s runs on another VM", q.Instance)
		}
	}
	p.Services = f.serviceBaselines(vm, guest)
	return p.WithUnread(unread)
}

// replica is an availability group as one of its replicas reports it.
func (f *Fake) replica(g *model.Availability, self string) evidence.AvailabilityGroup {
	role := evidence.ReplicaSecondary
	health := 2
	switch fault := g.Faults[self]; {
	case g.State == wmi.GroupOffline || !f.Model.Serves(g.Primary):
		role = evidence.ReplicaResolving
		health = 0
	case self == g.Primary:
		role = evidence.ReplicaPrimary
	case fault == model.ReplicaBehind || fault == model.ReplicaUnready:
		health = 1
	case fault != "":
		health = 0
	}
	return evidence.AvailabilityGroup{Name: g.Name, ID: g.ID(), Automatic: g.Automatic, Role: role, Health: evidence.ReplicaHealths()[health]}
}

// baseline is the process of a running service, and the services that depend on it.
func (f *Fake) baseline(guest *model.VM, s *model.Service) evidence.Baseline {
	base := evidence.Baseline{At: f.Model.Now(), PID: s.PID, Created: f.created(s), Depending: []string{}}
	for _, d := range guest.Dependents(s.Name) {
		base.Depending = append(base.Depending, d.Name)
		if d.State == wmi.ServiceRunning {
			base.Dependents = append(base.Dependents, d.Name)
			if d.StartMode != "Auto" {
				base.Manual = append(base.Manual, d.Name)
			}
		}
	}
	return base
}

func (f *Fake) anyNode() bool {
	for _, n := range f.Model.Spec.Nodes {
		if !f.Silent(n) {
			return true
		}
	}
	return false
}
