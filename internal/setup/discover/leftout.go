package discover

import (
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
)

// LeftOut is a VM, or one of its SQL Servers, that was seen and is not in the configuration.
type LeftOut struct {
	VM, Instance string
	Problem
	service bool // Instance is another Windows service
}

// LeftOut lists everything that may be or have a SQL Server, and that the configuration does not monitor.
func (f Facts) LeftOut() []LeftOut {
	var e entries
	for _, vm := range assignClusteredInstances(f.VMs) {
		e.entryOf("", vm) // called for what it adds to e.left
	}
	list := slices.DeleteFunc(e.left, func(l LeftOut) bool { return l.service })
	for _, name := range f.Outside {
		list = append(list, LeftOut{VM: name, Problem: *normal(notClustered, "")})
	}
	return list
}

const notClustered = "the cluster does not keep them running"

// foreign is why a guest with another operating system is not read.
func foreign() *Problem {
	return normal("they do not run Windows",
		"To monitor a SQL Server on Linux, list its VM in hypervigil.yml without guest, and not in other_vms")
}

// bootTime is how long a Windows may run before its first heartbeat.
const bootTime = 10 * time.Minute

// withUnreadGuest explains a running VM whose guest could not be read. "No contact" means that the heartbeat service is not installed or
// has not started yet, and "lost communication" that it worked before (learn.microsoft.com, "Msvm_HeartbeatComponent class"). Only the
// second shows a fault.
func (f found) withUnreadGuest(problem *Problem) VM {
	vm := f.VM
	vm.Problem = problem
	switch {
	case problem.Answered: // the guest is alive, so the problem stands as it is
	case f.vm.Heartbeat == wmi.HeartbeatLostCommunication:
		vm.Fault = Silent
	case f.vm.Heartbeat != wmi.HeartbeatNoContact || !f.report.Empty(): // it has integration services, so it is no appliance
	case f.vm.Uptime < bootTime:
		vm.Problem = because("they have just started, and do not answer yet", "Wait, and run {command} again")
	default:
		vm.appliance = true
		vm.Problem = normal("they have sent no heartbeat since their start and have no WinRM, as appliances without integration services",
			"If one of them should run Windows, look at its screen in "+wordsFor(f.RunsOn).manager)
	}
	return vm
}

// The numbers of Msvm_ComputerSystem.HealthState and Msvm_ReplicationRelationship.ReplicationHealth (learn.microsoft.com, the page of each
// class).
const (
	majorFailure         = 20 // and above: Hyper-V cannot reach the VM's files, or its disk is full
	criticalReplication  = 3
	replicationRecovered = 5 // this and the next: ReplicationState
	replicationCommitted = 6
)

// firstCriticalState begins the states such as Paused-Critical. Microsoft's pages disagree about which number is which.
const firstCriticalState wmi.VMState = 32781

// whyStopped says why a VM does not run. A VM that is off is normal only if it is a replica, or was taken offline on purpose.
func (f found) whyStopped() (*Problem, Fault) {
	down := because("they do not run", "Start them, and run {command} again")
	if f.replicated && !f.RunsOn.Has(config.LayerCluster) {
		down = because("they do not run here, and have a replica", "Start them only if that replica has not taken over")
	}
	lacksStorage := f.vm.State >= firstCriticalState && !f.RunsOn.Has(config.LayerCluster) // a cluster reports its volume or role
	switch {
	case f.vm.State == wmi.VMPaused, lacksStorage:
		return down, Paused
	case f.role.Failed, f.vm.HealthState >= majorFailure:
		return down, Failed
	case f.replica && f.vm.State == wmi.VMOff:
		return normal("they are off and belong to Hyper-V Replica", "Do not start a replica while its original runs"), NoFault
	case f.role.TakenOffline:
		return normal("their roles were taken offline on purpose", ""), NoFault
	}
	return down, NoFault
}
