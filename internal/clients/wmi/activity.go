package wmi

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/hypervigil/hypervigil/internal/clients/wsman"
)

// Activity lists the operations on a VM that must not be interrupted.
type Activity struct {
	// Jobs are the classes of the running Hyper-V jobs for the VM: Msvm_ConcreteJob, or Msvm_MigrationJob for a migration of the VM or its
	// storage.
	Jobs []string `json:"jobs,omitempty"`
	// Replica is Msvm_ReplicationRelationship.ReplicationState of each replication relationship.
	Replica []uint16 `json:"replica,omitempty"`
	// Backups are the cluster shared volumes that are being backed up, whether or not they contain disks of the VM.
	Backups []string `json:"backups,omitempty"`
}

// Replicated reports whether the VM takes part in Hyper-V Replica.
func (a Activity) Replicated() bool {
	return slices.ContainsFunc(a.Replica, func(state uint16) bool { return state != ReplicationDisabled })
}

// jobRuns reports whether the object is a job that is running.
func (f *fields) jobRuns() bool {
	state := JobState(must(f, f.object.Uint16, "JobState"))
	return state >= JobNew && state <= JobShuttingDown
}

// volumeBackupInProgress is the value of MSCluster_ClusterSharedVolume.BackupState during a backup
// (CLUSTER_SHARED_VOLUME_BACKUP_STATE, clusapi.h).
const volumeBackupInProgress = 1

// Activities are the running operations on all VMs of a host. Hyper-V lists them only for the whole host.
type Activities struct {
	// The keys of the maps are VM IDs in upper case.
	jobs, migrations map[string][]string
	replica          map[string][]uint16
	backups          []string
}

// Of returns the operations on the VM with this ID.
func (a Activities) Of(vmID string) Activity {
	key := vmIDOf(vmID)
	if key == "" {
		return Activity{Backups: a.backups}
	}
	return Activity{Jobs: slices.Concat(a.jobs[key], a.migrations[key]), Replica: a.replica[key], Backups: a.backups}
}

// Activities reads the running operations on a node of a cluster: those of Hyper-V, and the backups of shared volumes.
func (h *Host) Activities(ctx context.Context) (Activities, error) {
	var a Activities
	var backups []string
	if err := together(ctx, into(&a, h.HyperVActivities), into(&backups, h.volumeBackups)); err != nil {
		return Activities{}, err
	}
	a.backups = backups
	return a, nil
}

// HyperVActivities reads the running operations of Hyper-V. If one part cannot be read, it returns an error.
func (h *Host) HyperVActivities(ctx context.Context) (Activities, error) {
	a := Activities{jobs: map[string][]string{}}
	var running map[string]bool
	var affected map[jobOnVM]bool
	err := together(
		ctx,
		into(&a.migrations, h.migrations),
		into(&running, h.runningJobs),
		into(&affected, h.affectedVMs),
		into(&a.replica, h.replica),
	)
	if err != nil {
		return Activities{}, fmt.Errorf("read running operations on %s: %w", h.name, err)
	}
	for pair := range affected {
		if running[pair.job] {
			a.jobs[pair.vm] = append(a.jobs[pair.vm], "Msvm_ConcreteJob")
		}
	}
	return a, nil
}

// runningJobs reads the set of the jobs that are running, by InstanceID in upper case.
func (h *Host) runningJobs(ctx context.Context) (map[string]bool, error) {
	running := map[string]bool{}
	err := forEach(ctx, &h.machine, nsHyperV, "SELECT InstanceID, JobState FROM Msvm_ConcreteJob", func(f *fields) {
		id := f.mustText("InstanceID")
		if f.jobRuns() {
			running[strings.ToUpper(id)] = true
		}
	})
	return running, err
}

// jobOnVM is the InstanceID of a job and the ID of a VM that it affects, both in upper case.
type jobOnVM struct{ job, vm string }

// affectedVMs reads which job affects which VM.
func (h *Host) affectedVMs(ctx context.Context) (map[jobOnVM]bool, error) {
	affected := map[jobOnVM]bool{}
	err := forEach(ctx, &h.machine, nsHyperV, "SELECT AffectedElement, AffectingElement FROM Msvm_AffectedJobElement", func(f *fields) {
		element := must(f, f.object.Reference, "AffectedElement")
		job := f.key("AffectingElement", "InstanceID")
		if element == nil {
			return
		}
		for _, key := range element.Selectors {
			affected[jobOnVM{strings.ToUpper(job), vmIDOf(key.Value)}] = true
		}
	})
	return affected, err
}

// vmIDOf returns the ID of a VM in upper case, from the ID or from an InstanceID that begins with it.
func vmIDOf(key string) string {
	id, _ := instanceID(key)
	return strings.ToUpper(id)
}

// belongsToVM reports whether a key is the ID of the VM or an InstanceID that begins with it.
func belongsToVM(key, vmID string) bool {
	id, _ := instanceID(key)
	return vmID != "" && strings.EqualFold(id, guid(vmID))
}

// migrations lists the running migrations of VMs or their storage (learn.microsoft.com, "Msvm_MigrationJob class", VirtualSystemName).
func (h *Host) migrations(ctx context.Context) (map[string][]string, error) {
	moves := map[string][]string{}
	err := forEach(ctx, &h.machine, nsHyperV, "SELECT InstanceID, JobState, VirtualSystemName FROM Msvm_MigrationJob", func(f *fields) {
		if f.jobRuns() {
			vm := vmIDOf(f.text("VirtualSystemName"))
			moves[vm] = append(moves[vm], "Msvm_MigrationJob")
		}
	})
	return moves, err
}

// Migrated returns the progress in percent of the running migration of a VM. ErrNotFound means that there is none. Only the source host
// reports it.
func (h *Host) Migrated(ctx context.Context, vmID string) (uint16, error) {
	var percentages []uint16
	const wql = "SELECT InstanceID, JobState, VirtualSystemName, PercentComplete FROM Msvm_MigrationJob"
	err := forEach(ctx, &h.machine, nsHyperV, wql, func(f *fields) {
		if f.jobRuns() && belongsToVM(f.text("VirtualSystemName"), vmID) {
			percentages = append(percentages, f.uint16("PercentComplete"))
		}
	})
	switch {
	case err != nil:
		return 0, fmt.Errorf("read migration of VM %s on %s: %w", vmID, h.name, err)
	case len(percentages) == 0:
		return 0, fmt.Errorf("read migration of VM %s on %s: %w", vmID, h.name, ErrNotFound)
	}
	return slices.Max(percentages), nil
}

func (h *Host) replica(ctx context.Context) (map[string][]uint16, error) {
	states := map[string][]uint16{}
	err := forEach(ctx, &h.machine, nsHyperV, "SELECT InstanceID, ReplicationState FROM Msvm_ReplicationRelationship", func(f *fields) {
		vm := vmIDOf(f.mustText("InstanceID"))
		states[vm] = append(states[vm], must(f, f.object.Uint16, "ReplicationState"))
	})
	return states, err
}

func (h *Host) volumeBackups(ctx context.Context) ([]string, error) {
	var volumes []string
	err := forEach(ctx, &h.machine, nsCluster, "SELECT Name, BackupState FROM MSCluster_ClusterSharedVolume", func(f *fields) {
		name := f.mustText("Name")
		if f.mustUint32("BackupState") == volumeBackupInProgress {
			volumes = append(volumes, name)
		}
	})
	if err != nil {
		return nil, fmt.Errorf("read running operations on %s: %w", h.name, err)
	}
	return volumes, nil
}

// ProcessesNamed reads the processes with this name, for example SqlDumper.exe to find out whether a dump is being written.
func (g *Guest) ProcessesNamed(ctx context.Context, name string) ([]Process, error) {
	wql := "SELECT ProcessId, Name, CreationDate, KernelModeTime, UserModeTime, WriteTransferCount FROM Win32_Process " +
		"WHERE Name = " + wsman.Quote(name)
	list, err := all(ctx, &g.machine, nsWindows, wql, func(f *fields) Process {
		return Process{
			ID: f.mustUint32("ProcessId"), Name: f.text("Name"), Created: f.time("CreationDate"),
			Done: f.uint64("KernelModeTime") + f.uint64("UserModeTime") + f.uint64("WriteTransferCount"),
		}
	})
	if err != nil {
		return nil, fmt.Errorf("read processes %s: %w", name, err)
	}
	return list, nil
}
