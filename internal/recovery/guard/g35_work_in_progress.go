package guard

import (
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// The operations are the second element of Msvm_ComputerSystem.OperationalStatus (learn.microsoft.com, "Msvm_ComputerSystem
// class"): 32768 creating a snapshot, 32769 applying, 32770 deleting, 32771 waiting to start, 32772 merging disks, 32773
// exporting, 32774 migrating.
const (
	firstOperation = 32768
	lastOperation  = 32774
	healthOK       = 5 // Msvm_ComputerSystem.HealthState
	// dumpCap is how long SqlDumper.exe may run without progress until it is considered hung itself.
	dumpCap = 15 * time.Minute
	// dumpStuck is how long it has to do nothing for that.
	dumpStuck = 20 * time.Second
	// workAge is how old SQL Server's last report about backups and restores may be when the alert begins.
	workAge = 5 * time.Minute
)

// The states of Msvm_ReplicationRelationship in which a replica fails over or resynchronizes (learn.microsoft.com,
// "Msvm_ReplicationRelationship class", ReplicationState).
func replicaBusy(state uint16) bool {
	const waitingForResync, resync, failover, failback = 9, 10, 12, 13
	return slices.Contains([]uint16{waitingForResync, resync, failover, failback}, state)
}

func busyGuard() Guard {
	return Guard{
		ID: "G35", Name: "work in progress", For: ForSQLServer, Check: read(busy), ByHand: read(busyByHand),
		Needs: (*Input).busyNeeds,
		Hint:  "wait until this has finished, or cancel it; Hypervigil then continues",
		// What Hyper-V and the cluster do with the VM ends soon.
		Means: map[string]Meaning{"": Work | NoEnd, "operation": Work, "job": Work, "replica": Work, "recovery": Work, reasonUnreadable: Work},
		Problems: map[string]string{
			"backup":        "SQL Server is making a backup.",
			"volume_backup": "A shared volume is being backed up.",
			"restore":       "SQL Server is restoring a database.",
			"recovery":      "SQL Server is recovering a database.",
			"dump":          "SQL Server is writing a memory dump.",
			"operation":     "Hyper-V is working on the VM.",
			"job":           "Hyper-V is working on the VM.",
			"replica":       "The VM's replica is failing over or resynchronizing.",
			"vm_state":      "The VM does not run.",
			"vm_health":     "Hyper-V reports a problem with the VM.",
			"work_unknown":  "It is unknown whether SQL Server is making a backup.",
		},
	}
}

func (in *Input) busyNeeds() []evidence.Field {
	list := add(nil, in.Rung.Kind() != config.OnService, evidence.FieldActivity, evidence.FieldHost)
	list = add(list, in.kills(), evidence.FieldDumps, evidence.FieldHost, evidence.FieldService, evidence.FieldProcess)
	return add(list, in.usesHealthReport(), evidence.FieldDiagnostics)
}

// busy is G35. It passes if the action interrupts or slows down no work on the VM or in SQL Server. Before SQL Server is ended, the VM must
// also be healthy. All such work ends by itself. If it takes longer than a hold may last, an operator is called.
func busy(in *Input, snap *evidence.Snapshot) Verdict {
	var verdicts []Verdict
	switch {
	case in.kills(): // SQL Server is ended
		verdicts = append(verdicts, in.noServerWork(snap), in.dumping(snap), in.vmHealthy(snap))
	case in.class().Starved: // Users are still served, so that the move can wait. A VM without a network is moved anyway.
		verdicts = append(verdicts, in.noBackupOrRestore(snap))
	}
	if in.Rung.Kind() == config.OnService {
		verdicts = append(verdicts, pass("%s interrupts no work", in.Rung))
	} else {
		verdicts = append(verdicts, in.noHostWork(snap))
	}
	return mostRestrictive(verdicts...)
}

// busyByHand is G35 for an action by hand. An operator may interrupt a backup, a restore or a recovery, or slow it down by a
// move, after confirming it. Nobody interrupts a dump, or what Hyper-V does with the VM. But a guest that has hung cannot say
// whether it writes a dump, and must be confirmed as well.
func busyByHand(in *Input, snap *evidence.Snapshot) Verdict {
	var verdicts []Verdict
	if in.kills() {
		verdicts = append(verdicts, in.dumpingByHand(snap), in.vmHealthy(snap))
	}
	if in.Rung.Kind() != config.OnService {
		v := in.noHostWork(snap)
		if v.Reason == "volume_backup" {
			v = in.unlessConfirmed(v.Reason, "backup/volumes", "%s", v.Detail)
		}
		verdicts = append(verdicts, v)
	}
	for _, instance := range in.endangered() {
		if in.processEnded(instance, snap) {
			continue
		}
		if v := in.workOf(instance, snap); v.Outcome != Pass {
			verdicts = append(verdicts, in.unlessConfirmed(v.Reason, v.Reason+"/"+instance, "%s", v.Detail))
		}
	}
	return together(append(verdicts, pass("no backup, restore or recovery is running"))...)
}

// dumpingByHand is dumping for an action by hand. No later reading will show whether a hung guest writes a dump.
func (in *Input) dumpingByHand(snap *evidence.Snapshot) Verdict {
	dump := in.dumping(snap)
	guestHangs := snap.Host.Known() && snap.Host.Value.Heartbeat != wmi.HeartbeatOK
	if dump.Unread() && guestHangs {
		return in.unlessConfirmed(dump.Reason, "dump/"+in.Subject.VM.Name, "%s", dump.Detail)
	}
	return dump
}

// processEnded reports whether the process of the incident's own instance has ended, so that nothing in it can be interrupted.
func (in *Input) processEnded(instance string, snap *evidence.Snapshot) bool {
	return instance == in.Subject.Instance && ProcessDead(snap)
}

// vmHealthy checks that Hyper-V runs the VM and reports it as healthy.
func (in *Input) vmHealthy(snap *evidence.Snapshot) Verdict {
	switch h := snap.Host; {
	case !h.Known():
		return hold(reasonUnreadable, in.retrySoon(), "cannot read the state of the VM from its host: %s", h.Why())
	case h.Value.State != wmi.VMRunning:
		return hold("vm_state", in.retrySoon(), "the VM is %s, not running", h.Value.State)
	case h.Value.HealthState != healthOK:
		return hold("vm_health", in.retrySoon(), "Hyper-V does not report the VM as healthy (HealthState %d)", h.Value.HealthState)
	}
	return pass("the VM is healthy")
}

// noServerWork passes if no instance that the rung would end runs a backup, restore or recovery. A dead process runs none.
func (in *Input) noServerWork(snap *evidence.Snapshot) Verdict {
	verdicts := []Verdict{pass("no backup, restore or recovery is running")}
	for _, instance := range in.endangered() {
		if !in.processEnded(instance, snap) {
			verdicts = append(verdicts, in.workOf(instance, snap))
		}
	}
	return mostRestrictive(verdicts...)
}

// noBackupOrRestore passes if no backup or restore runs in a VM that is about to be moved. The move interrupts neither, but slows both
// down.
func (in *Input) noBackupOrRestore(snap *evidence.Snapshot) Verdict {
	verdicts := []Verdict{pass("no backup or restore is running")}
	for _, instance := range in.endangered() {
		if v := in.workOf(instance, snap); v.Reason != "recovery" {
			verdicts = append(verdicts, v)
		}
	}
	return mostRestrictive(verdicts...)
}

// workOf passes if the last background reading of an instance is recent, and shows no backup, restore or recovery. Without such a
// reading, an operator decides.
func (in *Input) workOf(instance string, snap *evidence.Snapshot) Verdict {
	until, before := in.workUntil()
	w := in.VMStats.Work[instance]
	tooOld := until.Sub(w.At) > workAge
	// What it was doing when it failed counts until newer information arrives, however old that is.
	busyAtFault := w.Value.Busy() && in.firstSign().Sub(w.At) <= workAge
	switch {
	case until.IsZero():
		return propose("work_unknown", "instance %s may be running a backup or restore: the alert has no start time", instance).
			withHint(workHelp)
	case !w.Known():
		return propose("work_unknown", "instance %s may be running a backup or restore: this was not read before the fault", instance).
			withHint(workHelp)
	case in.predatesProcess(w.At, instance, snap):
		return propose("work_unknown", "instance %s may be running a backup or restore: it has restarted since this was read", instance).
			withHint(workHelp)
	case tooOld && !busyAtFault:
		return propose("work_unknown", "instance %s may be running a backup or restore: this was last read %s %s (limit %s)",
			instance, display.Duration(until.Sub(w.At)), before, display.Duration(workAge)).
			withHint(workHelp)
	case w.Value.Backup:
		return hold("backup", in.retrySoon(), "instance %s is running a backup, or was when it last answered", instance)
	case w.Value.Restore:
		return hold("restore", in.retrySoon(), "instance %s is restoring a database, or was when it last answered", instance)
	case w.Value.Recovering:
		return hold("recovery", in.retrySoon(),
			"instance %s is recovering a database, or was when it last answered, and a restart would start that again", instance)
	}
	return pass("no backup, restore or recovery is running")
}

// predatesProcess reports whether a reading is older than the process of the incident's own instance. It then describes an earlier
// process, whose open work this one may still be recovering.
func (in *Input) predatesProcess(at time.Time, instance string, r *evidence.Snapshot) bool {
	if instance != in.Subject.Instance {
		return false
	}
	processRuns := r.Process.Known() && r.Process.Value.ID != 0
	return processRuns && at.Before(r.Process.Value.Created)
}

// ProcessDead reports whether, according to the guest, the service of the incident's own instance is stopped or its process
// is gone.
func ProcessDead(r *evidence.Snapshot) bool {
	serviceStopped := r.Service.Known() && r.Service.Value.State == wmi.ServiceStopped
	processGone := r.Process.Known() && r.Process.Value.ID == 0
	return serviceStopped || processGone
}

// dumping waits while SQL Server writes a dump, because the dump shows why it hangs. A dead guest writes none. A dump no longer
// counts if it is both older than dumpCap and stuck.
func (in *Input) dumping(snap *evidence.Snapshot) Verdict {
	if in.class().GuestDead {
		return pass("the guest writes no dump: its processors and disks are idle")
	}
	if !snap.Dumps.Known() {
		return hold(reasonUnreadable, in.retrySoon(), "cannot read whether SqlDumper.exe is running: %s", snap.Dumps.Why())
	}
	for _, p := range snap.Dumps.Value {
		if p.Created.IsZero() { // the zero time would look as if dumpCap had passed
			return hold("dump", in.retrySoon(), "SQL Server is writing a memory dump (SqlDumper.exe, process %d)", p.ID)
		}
		if over := in.dated(p.Created).Add(dumpCap); in.Now.Before(over) {
			return hold("dump", over, "SQL Server has been writing a memory dump since %s (SqlDumper.exe, process %d)", in.clock(p.Created), p.ID)
		}
		if !in.stuck(p) {
			return hold("dump", in.retrySoon(),
				"SQL Server has been writing a memory dump since %s, and may still make progress (SqlDumper.exe, process %d)",
				in.clock(p.Created), p.ID)
		}
	}
	return pass("no dump is being written")
}

// stuck reports whether a SqlDumper.exe uses no processor and writes nothing. The dump of a SQL Server with much memory takes long.
func (in *Input) stuck(p wmi.Process) bool {
	newest := in.Snapshots[len(in.Snapshots)-1].Started
	same := func(was wmi.Process) bool {
		return was.ID == p.ID && was.Created.Equal(p.Created) && was.Done == p.Done
	}
	if slices.ContainsFunc(in.StuckDumps, same) {
		return true
	}
	return slices.ContainsFunc(in.Snapshots, func(r *evidence.Snapshot) bool {
		return newest.Sub(r.Started) >= dumpStuck && slices.ContainsFunc(r.Dumps.Value, same)
	})
}

// noHostWork passes if neither Hyper-V nor the cluster is working on the VM. The host has to report that, with one exception: a lost
// host works on nothing, so a rung that ends nothing needs no answer from it.
func (in *Input) noHostWork(snap *evidence.Snapshot) Verdict {
	needsAnswer := in.kills() || !in.class().NodeLost
	host := snap.Host
	status := host.Value.OperationalStatus
	switch {
	case !host.Known() && needsAnswer:
		return hold(reasonUnreadable, in.retrySoon(), "cannot read from the host whether Hyper-V is working on the VM: %s", host.Why())
	case host.Known() && len(status) == 0: // there is always one, at least "OK"
		return hold(reasonUnreadable, in.retrySoon(),
			"Hyper-V may be working on the VM: the host did not report it (OperationalStatus is missing)")
	case host.Known() && busyVM(status):
		return hold("operation", in.retrySoon(), "Hyper-V is working on the VM: %s", operation(status[1]))
	}
	activity := snap.Activity.Value
	switch {
	case !snap.Activity.Known() && needsAnswer:
		return hold(reasonUnreadable, in.retrySoon(), "cannot read what the host is doing with the VM: %s", snap.Activity.Why())
	case !snap.Activity.Known():
		return pass("the host does not answer, and %s interrupts no work", in.Rung)
	case len(activity.Jobs) > 0:
		return hold("job", in.retrySoon(), "Hyper-V is running %s for this VM: %s",
			display.Plural(len(activity.Jobs), "job"), list(activity.Jobs))
	case slices.ContainsFunc(activity.Replica, replicaBusy):
		return hold("replica", in.retrySoon(), "the VM's replica is failing over or resynchronizing (ReplicationState %v)", activity.Replica)
	case len(activity.Backups) > 0: // which volumes hold the disks of the VM is not read, so any of them counts
		return hold("volume_backup", in.retrySoon(), "a backup of cluster shared volumes is running: %s", list(activity.Backups))
	}
	return pass("neither Hyper-V nor the cluster is working on the VM")
}

const workHelp = "check whether a backup or restore is running; then approve the action, or run the commands yourself"

// operation is an element of Msvm_ComputerSystem.OperationalStatus in words.
func operation(status uint16) string {
	words := []string{
		"creating a checkpoint", "applying a checkpoint", "deleting a checkpoint", "waiting to start", "merging disks", "exporting", "migrating",
	}
	if status < firstOperation || status > lastOperation {
		return "OperationalStatus " + itoa(int(status))
	}
	return words[status-firstOperation]
}

// beforeAlert is when a SQL Server with most faults may have begun work at the latest.
const beforeAlert = "before the alert began"

// workUntil is the latest time at which SQL Server may have begun work that nobody has seen, and how to say that. A healthy one
// keeps working.
func (in *Input) workUntil() (at time.Time, text string) {
	if in.Subject.Fault == evidence.Planned {
		return in.Now, "ago"
	}
	if works := in.class().works; works != nil {
		return works(in)
	}
	if in.began().Equal(in.Now) { // a readiness check has no alert
		return in.Now, "ago"
	}
	return in.began(), beforeAlert
}
