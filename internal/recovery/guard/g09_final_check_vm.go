package guard

import (
	"cmp"
	"strings"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// restartable checks that the host reports the VM of the plan as healthy and running for long enough, that nothing works on
// it, and that nothing in it answers which should be dead.
func (in *Input) restartable(snap *evidence.Snapshot, cmd remedy.Command) Verdict {
	vm := snap.Host.Value
	least := cmp.Or(cmd.LeastRun, remedy.LeastRun)
	wasMoved := !in.Moved.IsZero()
	switch v, over := in.faultOver(snap); {
	case !strings.EqualFold(vm.ID, cmd.VMID) || vm.Host != cmd.Node:
		return refuse("other_vm", "the host reported VM %s on %s, but the plan is for %s on %s", vm.ID, vm.Host, cmd.VMID, cmd.Node)
	case over:
		return v
	case in.class().GuestDead && vm.Heartbeat == wmi.HeartbeatOK:
		return refuse("heartbeat", "the guest's heartbeat is OK again")
	case in.class().GuestDead && vm.Heartbeat == wmi.HeartbeatAbsent:
		return hold(reasonUnreadable, in.retrySoon(), "the host reports no heartbeat state for the running VM")
	case wasMoved && vm.Uptime < in.Now.Sub(in.Moved)-snap.Host.Took-MaxReadAge:
		return refuse("restarted",
			"somebody restarted the VM, or its uptime is unknown: it has been running for %s, but was moved %s ago",
			display.Duration(vm.Uptime), display.Duration(in.Now.Sub(in.Moved)))
	case wasMoved && vm.Uptime < least:
		// Our move resumed the VM. A later restart could not be told from that yet.
		return hold("resumed", in.Now.Add(least-vm.Uptime), "the VM was resumed only %s ago (required: %s)",
			display.AtLeast(vm.Uptime), display.Duration(least))
	case vm.Uptime < least:
		return refuse("restarted", "somebody restarted the VM, or its uptime is unknown: it has been running for %s", display.Duration(vm.Uptime))
	case vm.HealthState != healthOK:
		return hold("vm_health", in.retrySoon(), "Hyper-V no longer reports the VM as healthy (HealthState %d)", vm.HealthState)
	case len(vm.OperationalStatus) == 0:
		return hold(reasonUnreadable, in.retrySoon(),
			"the host did not report whether Hyper-V is working on the VM (OperationalStatus is missing)")
	case busyVM(vm.OperationalStatus):
		return hold("vm_busy", in.retrySoon(), "Hyper-V is working on the VM: %s", operation(vm.OperationalStatus[1]))
	}
	if v, taken := in.beingStopped(snap); taken && in.serverRuns() {
		return v
	}
	return pass("the VM has been running for %[2]s, and is on %[1]s (read %[3]s before)",
		cmd.Node, display.Duration(vm.Uptime), in.ago(snap))
}

// busyVM reports whether the second operational status is an operation (G35).
func busyVM(status []uint16) bool {
	return len(status) > 1 && status[1] >= firstOperation && status[1] <= lastOperation
}
