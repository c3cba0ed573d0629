package gateway

import (
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// host is the VM as seen by the given node.
func (f *Fake) host(a evidence.Query, vm *config.VirtualMachine, at time.Time) evidence.Reading[wmi.VirtualMachine] {
	v := f.copyOn(a.Owner, vm.Name)
	switch {
	case a.Owner == "":
		return evidence.Reading[wmi.VirtualMachine]{At: at, Failure: dial.Other, Detail: "no owner is known yet"}
	case f.Silent(a.Owner):
		return evidence.Reading[wmi.VirtualMachine]{At: at, Failure: dial.TCPTimeout}
	case f.Model.Host(v) != a.Owner, v.Removed, a.VMID != "" && !strings.EqualFold(a.VMID, v.ID):
		return evidence.Reading[wmi.VirtualMachine]{At: at, Failure: dial.Other, Detail: "not found"}
	}
	return evidence.Reading[wmi.VirtualMachine]{At: at, Value: f.summary(v)}
}

// summary is what its host reports of a VM.
func (f *Fake) summary(v *model.VM) wmi.VirtualMachine {
	h := wmi.VirtualMachine{
		ID: v.ID, Name: v.Name, Host: v.Owner, State: v.State, HealthState: v.HealthState(),
		OperationalStatus: v.OperationalStatus(), LastStateChange: v.Changed,
		Processors: model.VMProcessors,
	}
	if ran, ok := f.Model.InMemory(v); ok {
		h.Uptime = ran
		h.MemoryUsage = v.Memory
	}
	if v.State == wmi.VMRunning {
		h.Heartbeat = v.Heartbeat
		h.ProcessorLoad = f.Model.ProcessorLoad(v)
		if v.Starved.On {
			wants := int32(-10)
			h.MemoryAvailable = &wants
		}
	}
	return h
}

// job reads the state of a job on a node.
func (f *Fake) job(a evidence.Query, at time.Time) evidence.Reading[wmi.Job] {
	if a.Job == "" {
		return evidence.Reading[wmi.Job]{}
	}
	if f.Silent(a.Via) {
		return evidence.Reading[wmi.Job]{At: at, Failure: dial.TCPTimeout}
	}
	for _, j := range f.Model.Jobs {
		if j.ID == a.Job && j.Node == a.Via {
			return evidence.Reading[wmi.Job]{At: at, Value: wmi.Job{ID: j.ID, State: j.State, ErrorCode: j.ErrorCode}}
		}
	}
	return evidence.Reading[wmi.Job]{At: at, Failure: dial.Other, Detail: "not found"}
}

// monitoring reads whether the cluster monitors the guests' heartbeats.
func (f *Fake) monitoring(a evidence.Query, at time.Time) evidence.Reading[wmi.HeartbeatMonitoring] {
	switch {
	case a.Owner == "":
		return evidence.Reading[wmi.HeartbeatMonitoring]{At: at, Failure: dial.Other, Detail: "no owner is known yet"}
	case f.outside(a.Owner) != dial.Answered:
		return known(wmi.HeartbeatMonitoring{}, at, f.outside(a.Owner))
	}
	return evidence.Reading[wmi.HeartbeatMonitoring]{
		At:    at,
		Value: wmi.HeartbeatMonitoring{On: f.Model.Spec.CheckHeartbeat, Within: model.IsAlive + model.Deadlock},
	}
}

// activity reads what the owner is doing with the VM.
func (f *Fake) activity(a evidence.Query, vm string, at time.Time) evidence.Reading[wmi.Activity] {
	v := f.copyOn(a.Owner, vm)
	clustered := f.entry(a.VM).RunsOn.Has(config.LayerCluster)
	switch {
	case a.Owner == "" || a.VMID == "":
		return evidence.Reading[wmi.Activity]{At: at, Failure: dial.Other, Detail: "no owner or no id is known yet"}
	case f.Silent(a.Owner), f.Model.Spec.Clustered() && f.outside(a.Owner) != dial.Answered: // it reports backups, and which VMs it has
		return known(wmi.Activity{}, at, f.outside(a.Owner))
	case !clustered && !v.Unclustered:
		return evidence.Reading[wmi.Activity]{At: at, Failure: dial.Other, Detail: "the host reports the VM as clustered"}
	}
	r := evidence.Reading[wmi.Activity]{At: at}
	if v.Owner == a.Owner {
		if v.At.Job {
			r.Value.Jobs = append(r.Value.Jobs, "Msvm_ConcreteJob")
		}
		if v.At.Migration {
			r.Value.Jobs = append(r.Value.Jobs, "Msvm_MigrationJob")
		}
		if _, moves := f.Model.Migrated(v); moves {
			r.Value.Jobs = append(r.Value.Jobs, "Msvm_MigrationJob")
		}
		if v.At.Replica != 0 {
			r.Value.Replica = []uint16{v.At.Replica}
		}
	}
	if clustered && f.Model.VolumeBackup {
		r.Value.Backups = []string{"Volume1"}
	}
	return r
}

// disks are the owner's counters of the VM's disk.
func (f *Fake) disks(a evidence.Query) evidence.Reading[wmi.DiskIO] {
	v := f.Model.VM(a.VM.Name)
	switch {
	case !f.entry(a.VM).RunsOn.Has(config.LayerHost):
		return evidence.Reading[wmi.DiskIO]{}
	case a.Owner == "" || a.VMID == "":
		return evidence.Reading[wmi.DiskIO]{At: f.Model.Now(), Failure: dial.Other, Detail: "no owner or no id is known yet"}
	case f.Silent(a.Owner):
		return evidence.Reading[wmi.DiskIO]{At: f.Model.Now(), Failure: dial.TCPTimeout}
	case f.Model.Host(v) != a.Owner || v.State != wmi.VMRunning:
		return evidence.Reading[wmi.DiskIO]{At: f.Model.Now(), Failure: dial.Other, Detail: "not found"}
	}
	n := f.Model.DiskCount(v)
	return evidence.Reading[wmi.DiskIO]{
		At:    f.Model.Now(),
		Value: wmi.DiskIO{Host: a.Owner, Disks: map[string]wmi.DiskCount{v.Name + ".vhdx": {Reads: n, Writes: n}}},
	}
}

// loads reads how busy nodes are.
func (f *Fake) loads(nodes []string, v *model.VM, at time.Time) map[string]evidence.Reading[evidence.Load] {
	loads := map[string]evidence.Reading[evidence.Load]{}
	for _, n := range f.queriesOf(nodes) {
		if n == "" {
			continue
		}
		why := dial.Answered
		if f.Silent(n) {
			why = dial.TCPTimeout
		}
		l := evidence.Load{Busy: f.Model.Used(n), Over: 20 * time.Second, Processors: model.HostProcessors, Pressure: 0.6}
		if f.Model.Node(n).Starved.On {
			l.Pressure = 1.3
		}
		if f.Model.Host(v) == n && v.State == wmi.VMRunning {
			l.VM = new(f.Model.Uses(v))
		}
		loads[n] = known(l, at, why)
	}
	return loads
}
