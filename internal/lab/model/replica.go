package model

import (
	"fmt"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
)

// The values of ReplicationState (learn.microsoft.com, "Msvm_ReplicationRelationship class").
const (
	replicating     = 3
	recovered       = 5 // a replica after Start-VMFailover
	resynchronising = 10
)

const toReplica = "replica"

// ToReplica reports whether a move was a failover to the replica.
func (c Count) ToReplica() bool { return c.Detail == toReplica }

// waitsAsReplica reports whether the VM is a replica that nobody has failed over.
func (v *VM) waitsAsReplica() bool { return v.Replica && v.At.Replica != recovered }

// replicate creates the replica of a VM.
func (m *Model) replicate(v *VM) {
	c := m.Copy(v, v.ReplicaOn)
	c.RunsOn = v.RunsOn
	c.Variety = v.Variety
	c.Computer = v.Computer
	c.Address = v.Address
	c.MAC = v.MAC
	c.ID = v.ID
	c.ProductUUID = v.ProductUUID
	if m.Has(ReplicaWithOwnIDs) {
		c.identify(m.Spec.firstID+m.nextGuest(), m.seed)
	}
	c.Changed = v.Changed
	c.Unclustered = true
	c.Replica = true
	c.At.Replica = replicating
	v.At.Replica = replicating
	v.Partner = c
}

// checkReplica returns an error unless the VM has a replica that can start.
func (m *Model) checkReplica(v *VM) error {
	c := v.Partner
	switch {
	case c == nil:
		return fmt.Errorf("%s has no replica; see hypervigil-lab serve --replica", v.Name)
	case !c.waitsAsReplica():
		return fmt.Errorf("the replica of %s was failed over already", v.Name)
	case !m.Node(c.Owner).Powered, m.Node(c.Owner).VolumeFull:
		return fmt.Errorf("the host %s of the replica of %s is off or full", c.Owner, v.Name)
	}
	return nil
}

// failOverReplica is planned if the original runs: the operator shuts it down, and reverses the replication. Otherwise the original knows
// nothing of the failover until the fault ends, and may start again with its host.
func failOverReplica(m *Model, t *target) (func(), error) {
	v := t.vm
	err := m.checkReplica(v)
	if err != nil {
		return nil, err
	}
	planned := v.State == wmi.VMRunning
	if planned && v.Guest == GuestRunning {
		m.sayRestart(v, `C:\Windows\system32\svchost.exe`)
	}
	m.endMove(v)
	m.turnOff(v)
	c := v.Partner
	swap(&v.Owner, &c.Owner)
	swap(&v.ID, &c.ID)
	swap(&v.BIOSGUID, &c.BIOSGUID)
	swap(&v.ProductUUID, &c.ProductUUID)
	v.Counts.Moved = append(v.Counts.Moved, Count{m.now, "to " + v.Owner, toReplica})
	c.Changed = m.now
	if !planned {
		swap(&v.Replica, &c.Replica)
		c.PersistentState = v.PersistentState
		v.At.Replica = recovered
	}
	m.startVM(v)
	return func() { m.replicateAgain(v) }, nil
}

// startReplica starts the replica beside its original, which keeps the address.
func startReplica(m *Model, t *target) (func(), error) {
	v := t.vm
	err := m.checkReplica(v)
	if err != nil {
		return nil, err
	}
	v.Partner.At.Replica = recovered
	m.startVM(v.Partner)
	return func() { m.replicateAgain(v) }, nil
}

// replicateAgain makes the VM the original, and turns its partner off.
func (m *Model) replicateAgain(v *VM) {
	c := v.Partner
	m.turnOff(c)
	c.PersistentState = false
	c.Replica = true
	c.At.Replica = replicating
	v.Replica = false
	v.At.Replica = replicating
}

// resynchronise compares the disks of both copies until the fault ends.
func resynchronise(v *VM) (func(), error) {
	if v.At.Replica != replicating {
		return nil, fmt.Errorf("%s does not replicate now", v.Name)
	}
	v.At.Replica = resynchronising
	return func() {
		if v.At.Replica == resynchronising {
			v.At.Replica = replicating
		}
	}, nil
}

func swap[T any](a, b *T) {
	was := *a
	*a = *b
	*b = was
}
