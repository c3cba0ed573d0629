package incident

import (
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// A boot that installs updates, a memory dump or the start of a SQL Server may take long. Such an action has not failed while its
// progress shows. After longestWork an operator is called, and if SQL Server turns out healthy even later, the action was no failure.

// longestWork is how long an action may take with progress, the same as a guard may hold one.
const longestWork = holdLimit

// progress notes whether a snapshot shows that SQL Server or its guest is still busy with its start.
func (st *stepper) progress(i *Incident, snap *evidence.Snapshot) {
	if i.serverStarts(snap) || st.guestStarts(i, snap) {
		i.RecoveredAt = st.now
	}
}

// The errors with which a SQL Server refuses a login during its start.
const (
	sqlErrorStarting  = 17187
	sqlErrorUpgrading = 18401 // its system databases
)

// serverStarts reports whether SQL Server's start makes progress: its service moves its checkpoint (learn.microsoft.com, "SERVICE_STATUS
// structure", dwCheckPoint), or it answers that it is starting or upgrading its system databases.
func (i *Incident) serverStarts(snap *evidence.Snapshot) bool {
	service := snap.Service.Value
	pending := service.State == wmi.ServiceStartPending || service.State == wmi.ServiceStopPending
	checkPointMoved := service.CheckPoint != 0 && service.CheckPoint != i.Service.CheckPoint
	if snap.Service.Known() && pending && checkPointMoved {
		return true
	}
	if !snap.Login.Known() {
		return false
	}
	refusal := snap.Login.Value.ErrorNumber
	return refusal == sqlErrorStarting || refusal == sqlErrorUpgrading
}

// guestStarts reports whether a guest that a command restarts is still busy with that: Windows installs updates, or it does not answer and
// uses its disks, as it does during a boot or a memory dump.
func (st *stepper) guestStarts(i *Incident, snap *evidence.Snapshot) bool {
	vmRuns := snap.Host.Known() && snap.Host.Value.State == wmi.VMRunning
	if !i.booted() || !vmRuns || snap.Login.Value.Up {
		return false
	}
	stats := st.s.VMs.of(i.VM).VMStats
	if stats.Updating(st.now) {
		return true
	}
	guestSilent := !snap.Guest.Known() && !snap.Service.Known()
	return guestSilent && stats.Writing(st.now)
}

// progresses reports whether something that has lasted for a time may go on, because its last progress is at most quiet ago. If so,
// it marks the attempt as recovering, and other VMs no longer wait for it.
func (st *stepper) progresses(i *Incident, lasted, quiet time.Duration) bool {
	last := i.RecoveredAt
	if i.booted() { // the disks of the guest were not read while the receiver was down
		last = latest(last, st.s.Started)
	}
	if st.now.Sub(last) > quiet || lasted > longestWork {
		return false
	}
	i.recovers(true)
	return true
}

// tookLong notes that the attempt in progress ends only because it takes too long.
func (i *Incident) tookLong() {
	if attempt := i.attempt(); attempt != nil {
		attempt.Slow = true
		attempt.PID = i.Service.ProcessID
	}
}

// staysDown notes that the newest attempt did not only take long: the guest runs, and SQL Server does not start by itself. An operator
// who starts it later has repaired it.
func (i *Incident) staysDown(service wmi.Service) {
	if service.State != wmi.ServiceStopped || len(i.Attempts) == 0 {
		return
	}
	windowsWillStartIt := service.StartMode == "Auto" && service.ExitCode == wmi.ExitNeverStarted
	if windowsWillStartIt {
		return
	}
	if attempt := &i.Attempts[len(i.Attempts)-1]; !attempt.Ended.IsZero() {
		attempt.Slow = false
	}
}

// helpedLate corrects an attempt that took too long, once SQL Server is healthy in the run that its commands started. If somebody has
// restarted it since an operator was called, that may have helped instead. Only a memory dump ends with a restart by itself.
func (st *stepper) helpedLate(i *Incident) {
	if len(i.Attempts) == 0 || i.TakenOver != nil || i.ByHand != nil {
		return
	}
	attempt := &i.Attempts[len(i.Attempts)-1]
	snap := i.Snapshots[len(i.Snapshots)-1]
	last := i.lastLeft()
	if !attempt.Slow || attempt.Ended.IsZero() || !st.sameRun(i, attempt, last, snap) {
		return
	}
	for _, state := range snap.Login.Value.Databases {
		if databaseRank[state] > 0 { // the healthy state may have been read again since the operator was called
			return
		}
	}
	for n := range i.Commands {
		if record := &i.Commands[n]; record.Number == last.Number && record.State == Failed {
			record.State = Verified
			record.Cause = ""
			record.Ended = st.now
		}
	}
	attempt.Ended = time.Time{}
	attempt.Slow = false
	attempt.Lost = false
	attempt.PID = 0
	earlier := i.Attempts[:len(i.Attempts)-1]
	earlierFailed := slices.ContainsFunc(earlier, func(other guard.Attempt) bool { return !other.Verified })
	if !earlierFailed {
		i.Latches = false
	}
	st.timeline(i, "helped late", string(attempt.Rung)+" only took long: "+i.What()+" is healthy in the run that it started")
	st.setPhase(i, Verifying, i.What()+" is healthy: "+string(attempt.Rung)+" took long, but did not fail")
}

// sameRun reports whether SQL Server is in the run that the last command of an attempt started, or has moved to its destination.
func (st *stepper) sameRun(i *Incident, attempt *guard.Attempt, last CommandRecord, snap *evidence.Snapshot) bool {
	command := last.Command
	spec, _ := command.Method.Spec()
	if !spec.Revives {
		return false
	}
	laterOnSameVM := func(other guard.Attempt) bool {
		return other.VM == i.VM && other.Incident != i.ID && other.Started.After(attempt.Ended)
	}
	if slices.ContainsFunc(st.past(i), laterOnSameVM) {
		return false
	}
	notAtDestination := command.To != "" && st.owner(i) != command.To
	if notAtDestination {
		return false
	}
	if !command.Boots() {
		return attempt.PID != 0 && snap.Service.Known() && snap.Service.Value.ProcessID == attempt.PID
	}
	if !snap.Host.Known() {
		return false
	}
	uptime := snap.Host.Value.Uptime
	booted := st.now.Add(-uptime)
	bootedSinceCommand := uptime < last.Ran || booted.After(last.Issued.Add(-remedy.LeastResumed/2))
	if !bootedSinceCommand {
		return false
	}
	stillWroteDump := command.Method == remedy.InjectNMI && attempt.Ended.Sub(i.RecoveredAt) <= progressLimit
	return booted.Before(attempt.Ended) || stillWroteDump
}
