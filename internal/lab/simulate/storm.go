package simulate

import (
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// sweep is the real state of all monitored VMs, as the storm brake (G17) counts them.
type sweep struct {
	cutOff bool // a control address cannot be reached
	vms    []sweptVM
}

type sweptVM struct {
	name    string
	stopped bool // on purpose
	sick    bool
	// alerts are the active ones about a hang or an internal error. Such a SQL Server still accepts connections.
	alerts []evidence.Subject
}

// sweep looks at all VMs for the fault of one.
func (r *run) sweep(vm *config.VirtualMachine) sweep {
	s := sweep{cutOff: r.is(opControls, "") || r.is(opCut, "")}
	for _, o := range r.Config.Clusters[0].VirtualMachines {
		if len(o.SQLServers) == 0 {
			continue
		}
		swept := sweptVM{name: o.Name}
		refuses := r.Connects(o) != dial.Answered
		switch {
		case o.Name == vm.Name:
			swept.sick = true
		case refuses && r.stoppedOnPurpose(o):
			swept.stopped = true
		default:
			swept.sick = refuses
			swept.alerts = r.alarms(o.Name)
		}
		s.vms = append(s.vms, swept)
	}
	return s
}

// alarms lists the active alerts about a hang or an internal error in a VM.
func (r *run) alarms(vm string) []evidence.Subject {
	var list []evidence.Subject
	for _, a := range r.alerts.list {
		active := !a.startsAt.IsZero() && a.cleared.IsZero()
		stillAccepts := a.Fault == evidence.Hang || a.Fault == evidence.Internal
		if a.Name == vm && active && stillAccepts {
			list = append(list, a.Subject)
		}
	}
	return list
}

// alarmed reports whether the receiver knows one of the VM's alerts as firing, since within five minutes of the alert of an incident.
func (vm sweptVM) alarmed(state *incident.State, about *incident.Incident) bool {
	if len(vm.alerts) == 0 {
		return false
	}
	for i := range state.Incidents.Open() {
		together := i.Alert.StartsAt.Sub(about.Alert.StartsAt).Abs() <= 5*time.Minute
		if i.Alert.Firing && together && slices.Contains(vm.alerts, alerted(i)) {
			return true
		}
	}
	return false
}

// stormy reports a storm as G17 defines it: at least three failed VMs that are more than 30 % of the monitored ones, the incident's own
// included, or an unreachable control address. VMs that are down on purpose do not count, unless fewer than half of all work.
func (s sweep) stormy(state *incident.State, i *incident.Incident) bool {
	if s.cutOff {
		return true
	}
	var sick, stopped, watched int
	for _, vm := range s.vms {
		if vm.name != i.VM.Name && leftToOperator(state, vm.name, i) {
			continue
		}
		watched++
		if vm.stopped {
			stopped++
		}
		if vm.sick || vm.alarmed(state, i) {
			sick++
		}
	}
	if 2*(watched-sick-stopped) < watched {
		sick += stopped
	} else {
		watched -= stopped
	}
	return sick >= 3 && sick*100 > 30*watched
}

// leftToOperator reports whether a VM had a fault more than two minutes before an incident, and Hypervigil leaves it to an operator.
func leftToOperator(state *incident.State, vm string, before *incident.Incident) bool {
	for i := range state.Incidents.Open() {
		if i.VM.Name != vm || i.Fault.OfService() {
			continue
		}
		noAction := i.Phase == incident.Proposed || i.Phase == incident.Reported || i.Phase == incident.Refused
		gaveUp := i.Phase == incident.Escalated && i.HeldBy == ""
		lead := min(before.Alert.StartsAt.Sub(i.OpenedAt), before.OpenedAt.Sub(i.OpenedAt))
		if (noAction || gaveUp) && lead > 2*time.Minute {
			return true
		}
	}
	return false
}

// stoppedOnPurpose reports whether a person stopped every SQL Server of a VM, and none has run since.
func (r *run) stoppedOnPurpose(vm *config.VirtualMachine) bool {
	at := r.Leads(vm.Name)
	for _, q := range vm.SQLServers {
		s := at.Service(q.ServiceName())
		if s == nil || s.State != wmi.ServiceStopped || !r.judge.byPerson[s].After(s.Created) {
			return false
		}
	}
	return len(vm.SQLServers) > 0
}
