package guard

import (
	"slices"
	"strconv"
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
	// dumpCap is how long a dump is waited for in any case. After that, the wait ends if SqlDumper.exe is stuck.
	dumpCap = 15 * time.Minute
	// dumpStuck is how long SqlDumper.exe must neither compute nor write to count as stuck.
	dumpStuck = 20 * time.Second
	// workAge is how old SQL Server's last report about backups and restores may be when the alert begins.
	workAge = 5 * time.Minute
)

func workInProgressGuard() Guard {
	return Guard{
		ID: "G35", Name: "work in progress", For: ForSQLServer, Check: withSnapshot(workOrStalledStorage),
		ForReadiness: withSnapshot(workInProgress), ByHand: withSnapshot(workInProgressByHand),
		Needs: (*Input).workInProgressNeeds,
		Hint:  "wait until this has finished, or cancel it; Hypervigil then continues",
		// What Hyper-V and the cluster do with the VM ends soon.
		Means: map[string]Meaning{
			"": Work | NoEnd, "operation": Work, "job": Work, "replica": Work, "recovery": Work, reasonUnreadable: Work,
			"storage_unknown": 0,
		},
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

func (in *Input) workInProgressNeeds() []evidence.Field {
	list := addIf(nil, in.Rung.Kind() != config.OnService, evidence.FieldActivity, evidence.FieldHost)
	list = addIf(list, in.kills(), evidence.FieldDumps, evidence.FieldHost, evidence.FieldService, evidence.FieldProcess)
	return addIf(list, in.usesHealthReport(), evidence.FieldDiagnostics)
}

// workOrStalledStorage is G35.
func workOrStalledStorage(in *Input, snap *evidence.Snapshot) Verdict {
	work := workInProgress(in, snap)
	if !in.mayBeStalledStorage() {
		return work
	}
	storage := propose("storage_unknown", "stalled storage would look the same, and no Hyper-V host reports on this machine").
		withHint("check its disks, and approve the action. To allow it always, give the machine a policy of its own: "+
			"{mode: propose, rungs: {%s: act}}. Hypervigil then still asks before a long rollback", in.Rung)
	return mostRestrictive(work, storage)
}

// mayBeStalledStorage reports whether the rung ends a SQL Server whose storage nothing can check, and the policy has not accepted that.
func (in *Input) mayBeStalledStorage() bool {
	return !in.RunsOn.Has(vmHealthPart.layer) && in.kills() && !in.Policy.ListsAct(string(in.Rung))
}

// ExpectedMode is Mode, but at most propose if G35 would ask for an approval whatever it reads.
func (in *Input) ExpectedMode() config.Mode {
	if in.mayBeStalledStorage() && !in.ofService() {
		return in.Mode().AtMost(config.Propose)
	}
	return in.Mode()
}

// workInProgress passes if the action interrupts or slows down no work on the VM or in SQL Server. Before SQL Server is ended,
// the VM must also be healthy. All such work ends by itself. If it takes longer than a hold may last, an operator is called.
func workInProgress(in *Input, snap *evidence.Snapshot) Verdict {
	var verdicts []Verdict
	switch {
	case in.kills(): // SQL Server is ended
		verdicts = append(verdicts, in.noServerWork(snap), in.noDump(snap), in.ask(vmHealthPart))
	case in.class().Starved: // users are still served, so the move can wait, unlike that of a VM without a network
		verdicts = append(verdicts, in.noBackupOrRestore(snap))
	}
	if in.Rung.Kind() == config.OnService {
		verdicts = append(verdicts, pass("%s interrupts no work", in.Rung))
	} else {
		verdicts = append(verdicts, in.noHostWork(snap))
	}
	return mostRestrictive(verdicts...)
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

// processEnded reports whether the process of the incident's own instance has ended, so that nothing in it can be interrupted.
func (in *Input) processEnded(instance string, snap *evidence.Snapshot) bool {
	return instance == in.Subject.Instance && ProcessDead(snap)
}

// ProcessDead reports whether, according to the guest, the service of the incident's own instance is stopped or its process
// is gone.
func ProcessDead(snap *evidence.Snapshot) bool {
	serviceStopped := snap.Service.Known() && snap.Service.Value.State == wmi.ServiceStopped
	return serviceStopped || processGone(snap)
}

// processGone reports whether the guest has answered that the service's process does not exist.
func processGone(snap *evidence.Snapshot) bool {
	return snap.Process.Known() && snap.Process.Value.ID == 0
}

// workOf passes if the last background reading of an instance is recent, and shows no backup, restore or recovery. Without such a
// reading, an operator decides.
func (in *Input) workOf(instance string, snap *evidence.Snapshot) Verdict {
	until, untilText := in.workUntil()
	work := in.VMStats.Work[instance]
	tooOld := until.Sub(work.At) > workAge
	// Work that the instance was doing when it failed counts until there is a newer reading, however long that takes.
	busyAtFault := work.Value.Busy() && in.firstSign().Sub(work.At) <= workAge
	switch {
	case until.IsZero():
		return propose("work_unknown", "instance %s may be running a backup or restore: the alert has no start time", instance).
			withHint(workHelp)
	case !work.Known():
		return propose("work_unknown", "instance %s may be running a backup or restore: this was not read before the fault", instance).
			withHint(workHelp)
	case in.predatesProcess(work.At, instance, snap):
		return propose("work_unknown", "instance %s may be running a backup or restore: it has restarted since this was read", instance).
			withHint(workHelp)
	case tooOld && !busyAtFault:
		return propose("work_unknown", "instance %s may be running a backup or restore: this was last read %s %s (limit %s)",
			instance, display.Duration(until.Sub(work.At)), untilText, display.Duration(workAge)).
			withHint(workHelp)
	case work.Value.Backup:
		return hold("backup", in.retrySoon(), "instance %s is running a backup, or was when it last answered", instance)
	case work.Value.Restore:
		return hold("restore", in.retrySoon(), "instance %s is restoring a database, or was when it last answered", instance)
	case work.Value.Recovering:
		return hold("recovery", in.retrySoon(),
			"instance %s is recovering a database, or was when it last answered, and a restart would start that again", instance)
	}
	return pass("no backup, restore or recovery is running")
}

const workHelp = "check whether a backup or restore is running; then approve the action, or run the commands yourself"

// beforeAlert is the text of workUntil for most faults: SQL Server takes no new work once the alert has begun.
const beforeAlert = "before the alert began"

// workUntil is the latest time at which SQL Server may have begun new work. For a healthy SQL Server that is now. text relates a duration
// to that time in a sentence, as in "5 min ago" or "5 min before the alert began".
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

// predatesProcess reports whether a reading is older than the process of the incident's own instance. It then describes an earlier
// process, whose open work this one may still be recovering.
func (in *Input) predatesProcess(at time.Time, instance string, snap *evidence.Snapshot) bool {
	if instance != in.Subject.Instance {
		return false
	}
	processRuns := snap.Process.Known() && snap.Process.Value.ID != 0
	return processRuns && at.Before(snap.Process.Value.Created)
}

// noDump waits while SQL Server writes a dump, because the dump shows why it hangs. A dead guest writes none. A dump no longer
// counts if it is both older than dumpCap and stuck.
func (in *Input) noDump(snap *evidence.Snapshot) Verdict {
	if in.class().GuestDead {
		return pass("the guest writes no dump: its processors and disks are idle")
	}
	if !snap.Dumps.Known() {
		return hold(reasonUnreadable, in.retrySoon(), "cannot read whether SqlDumper.exe is running: %s", snap.Dumps.Why())
	}
	for _, dumper := range snap.Dumps.Value {
		if dumper.Created.IsZero() { // the zero time would look as if dumpCap had passed
			return hold("dump", in.retrySoon(), "SQL Server is writing a memory dump (SqlDumper.exe, process %d)", dumper.ID)
		}
		if waitEnd := in.onOwnClock(dumper.Created).Add(dumpCap); in.Now.Before(waitEnd) {
			return hold("dump", waitEnd, "SQL Server has been writing a memory dump since %s (SqlDumper.exe, process %d)",
				in.clock(dumper.Created), dumper.ID)
		}
		if !in.dumperStuck(dumper) {
			return hold("dump", in.retrySoon(),
				"SQL Server has been writing a memory dump since %s, and may still make progress (SqlDumper.exe, process %d)",
				in.clock(dumper.Created), dumper.ID)
		}
	}
	return pass("no dump is being written")
}

// dumperStuck reports whether a SqlDumper.exe has neither computed nor written for dumpStuck. Its age alone proves nothing, because the
// dump of a SQL Server with much memory takes long.
func (in *Input) dumperStuck(dumper wmi.Process) bool {
	unchanged := func(was wmi.Process) bool {
		sameProcess := was.ID == dumper.ID && was.Created.Equal(dumper.Created)
		return sameProcess && was.Done == dumper.Done
	}
	if slices.ContainsFunc(in.StuckDumps, unchanged) {
		return true
	}
	newest := in.Snapshots[len(in.Snapshots)-1]
	for _, snap := range in.Snapshots {
		longEnoughAgo := newest.Started.Sub(snap.Started) >= dumpStuck
		if longEnoughAgo && slices.ContainsFunc(snap.Dumps.Value, unchanged) {
			return true
		}
	}
	return false
}

var vmHealthPart = part{layer: config.LayerHost, check: withSnapshot((*Input).vmHealthy), without: "no host reports on the machine"}

// vmHealthy checks that Hyper-V runs the VM and reports it as healthy.
func (in *Input) vmHealthy(snap *evidence.Snapshot) Verdict {
	switch host := snap.Host; {
	case !host.Known():
		return hold(reasonUnreadable, in.retrySoon(), "cannot read the state of the VM from its host: %s", host.Why())
	case host.Value.State != wmi.VMRunning && !mutantIgnores("not running"):
		return hold("vm_state", in.retrySoon(), "the VM is %s, not running", host.Value.State)
	case host.Value.HealthState != healthOK:
		return hold("vm_health", in.retrySoon(), "Hyper-V does not report the VM as healthy (HealthState %d)", host.Value.HealthState)
	}
	return pass("the VM is healthy")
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
			display.Plural(len(activity.Jobs), "job"), joinNames(activity.Jobs))
	case slices.ContainsFunc(activity.Replica, replicaBusy):
		return hold("replica", in.retrySoon(), "the VM's replica is failing over or resynchronizing (ReplicationState %v)", activity.Replica)
	case len(activity.Backups) > 0: // which volumes hold the disks of the VM is not read, so any of them counts
		return hold("volume_backup", in.retrySoon(), "a backup of cluster shared volumes is running: %s", joinNames(activity.Backups))
	}
	return pass("%s working on the VM", in.words().noWorker)
}

// operation is an element of Msvm_ComputerSystem.OperationalStatus in words.
func operation(status uint16) string {
	words := []string{
		"creating a checkpoint", "applying a checkpoint", "deleting a checkpoint", "waiting to start", "merging disks", "exporting", "migrating",
	}
	if status < firstOperation || status > lastOperation {
		return "OperationalStatus " + strconv.Itoa(int(status))
	}
	return words[status-firstOperation]
}

// replicaBusy reports whether a replica fails over or resynchronizes (learn.microsoft.com, "Msvm_ReplicationRelationship class",
// ReplicationState).
func replicaBusy(state uint16) bool {
	const (
		waitingForResync = 9
		resync           = 10
		failover         = 12
		failback         = 13
	)
	return slices.Contains([]uint16{waitingForResync, resync, failover, failback}, state)
}

// workInProgressByHand is G35 for an action by hand. An operator may interrupt a backup, a restore or a recovery, or slow it down by a
// move, after confirming it. Nobody interrupts a dump, or what Hyper-V does with the VM. But a guest that has hung cannot say
// whether it writes a dump, and must be confirmed as well.
func workInProgressByHand(in *Input, snap *evidence.Snapshot) Verdict {
	var verdicts []Verdict
	if in.kills() {
		verdicts = append(verdicts, in.noDumpByHand(snap), in.ask(vmHealthPart))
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
	return confirmTogether(append(verdicts, pass("no backup, restore or recovery is running"))...)
}

// noDumpByHand is noDump for an action by hand. No later reading will show whether a hung guest writes a dump.
func (in *Input) noDumpByHand(snap *evidence.Snapshot) Verdict {
	dump := in.noDump(snap)
	guestHangs := snap.Host.Known() && snap.Host.Value.Heartbeat != wmi.HeartbeatOK
	if dump.Unread() && guestHangs {
		return in.unlessConfirmed(dump.Reason, "dump/"+in.Subject.VM.Name, "%s", dump.Detail)
	}
	return dump
}
