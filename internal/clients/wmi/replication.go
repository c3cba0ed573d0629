package wmi

import (
	"context"
	"fmt"
	"maps"
	"slices"
)

// ReplicaPart is the part that a VM plays in Hyper-V Replica. It is empty if the VM is not replicated.
type ReplicaPart string

// The parts.
const (
	ReplicationOriginal   ReplicaPart = "original"
	ReplicationReplica    ReplicaPart = "replica"
	ReplicationFailedOver ReplicaPart = "failed_over" // a replica that an operator has put in the place of its original
)

// StandaloneVMs is VMStates with Replication. Without a cluster, only that shows which copy of a VM is meant to run.
func (h *Host) StandaloneVMs(ctx context.Context) ([]VirtualMachine, error) {
	var vms []VirtualMachine
	var modes map[string]uint16
	if err := together(ctx, into(&vms, h.VMStates), into(&modes, h.replicationModes)); err != nil {
		return nil, err
	}
	lacksMode := func(vm VirtualMachine) bool {
		_, read := modes[vmIDOf(vm.ID)]
		return !read
	}
	if slices.ContainsFunc(vms, lacksMode) { // it has arrived between the two queries
		var err error
		if modes, err = h.replicationModes(ctx); err != nil {
			return nil, err
		}
	}
	if n := slices.IndexFunc(vms, lacksMode); n >= 0 {
		return nil, fmt.Errorf("read VMs on %s: Hyper-V does not report whether %s is replicated", h.name, vms[n].Name)
	}
	var states map[string][]uint16
	if slices.ContainsFunc(vms, func(vm VirtualMachine) bool { return modes[vmIDOf(vm.ID)] > modeOriginal }) {
		var err error
		if states, err = h.replica(ctx); err != nil {
			return nil, fmt.Errorf("read replicas on %s: %w", h.name, err)
		}
	}
	for n := range vms {
		id := vmIDOf(vms[n].ID)
		vms[n].Replication = ReplicaPartOf(modes[id], states[id]...)
	}
	return vms, nil
}

// ReplicaCopies reads the IDs of the VMs that are a replica, a test replica or an extended replica.
func (h *Host) ReplicaCopies(ctx context.Context) ([]string, error) {
	modes, err := h.replicationModes(ctx)
	maps.DeleteFunc(modes, func(_ string, mode uint16) bool { return mode <= modeOriginal })
	return slices.Sorted(maps.Keys(modes)), err
}

func (h *Host) replicationModes(ctx context.Context) (map[string]uint16, error) {
	modes := map[string]uint16{}
	err := forEach(ctx, &h.machine, nsHyperV, "SELECT Name, ReplicationMode FROM Msvm_ComputerSystem", func(f *fields) {
		modes[vmIDOf(f.mustText("Name"))] = f.uint16("ReplicationMode")
	})
	if err != nil {
		return nil, fmt.Errorf("read VMs on %s: %w", h.name, err)
	}
	return modes, nil
}

// ReplicationDisabled is the ReplicationState of a VM that is not replicated.
const ReplicationDisabled = 0

// Other values of ReplicationMode and ReplicationState (learn.microsoft.com, "Msvm_ComputerSystem class").
const (
	modeOriginal    = 1
	modeTestReplica = 3
	stateRecovered  = 5
	stateCommitted  = 6
)

// ReplicaPartOf interprets the ReplicationMode of a VM, and the ReplicationState of each of its relationships.
func ReplicaPartOf(mode uint16, states ...uint16) ReplicaPart {
	failedOver := slices.Contains(states, stateRecovered) || slices.Contains(states, stateCommitted)
	switch {
	case mode == 0:
		return ""
	case mode == modeOriginal:
		return ReplicationOriginal
	case failedOver && mode != modeTestReplica:
		return ReplicationFailedOver
	}
	return ReplicationReplica
}
