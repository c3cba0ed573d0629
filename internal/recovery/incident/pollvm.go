package incident

import (
	"maps"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/stall"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
)

// pollTimeout limits one background reading of a VM with a quick guest. What its host answers later counts for the next one.
const pollTimeout = 8 * time.Second

// deadGuestTimeout is added to pollTimeout for the disk counters of a guest that may be dead. A poll of a lost node gets no extra time,
// because it would delay the first poll after the failover.
const deadGuestTimeout = time.Minute

// shutdownEventsFor is how far back the guest's log is read for a shutdown: longer than one may take (G32).
const shutdownEventsFor = 45 * time.Minute

// plannedShutdownEvery is how often the guest's log is read for a shutdown. That is rare, because the guest searches its whole log.
// The result counts for five minutes (G32).
const plannedShutdownEvery = time.Minute

// PollVM asks for the background reading of one VM; VMPolled answers it.
type PollVM struct{ Query evidence.Query }

func (PollVM) effect() {}

// VMPolled is the answer to a PollVM effect.
type VMPolled struct {
	At
	VMStats evidence.VMStats `json:"Vitals"`     // in recordings since 0.1.0
	Stalls  stall.List       `json:",omitempty"` // of the receiver during the reading
}

// vmPolled processes a background reading. What could not be read leaves the earlier result, with its age. A restart forgets
// all of it except what must not be interrupted (VM.Underway).
func (st *stepper) vmPolled(v VMPolled) {
	vm, ok := st.s.VMs.Get(v.VMStats.VM)
	if !ok {
		return
	}
	if inventoried, ok := st.s.inventory(v.VMStats.VM); ok {
		st.recheck(v.VMStats, vm.Answers)
		vm.addPolled(v.VMStats, inventoried)
	}
	underway := vm.VMStats.Underway()
	if vm.Underway.Covers(underway) {
		st.setVM(v.VMStats.VM, vm)
		return
	}
	vm.Underway = underway
	st.storeVM(v.VMStats.VM, vm)
}

// addPolled adds a background reading to what is known of the VM.
func (vm *VM) addPolled(polled evidence.VMStats, inventoried *config.VirtualMachine) {
	vm.Access = vm.Access.after(polled.PlannedShutdown.At, polled.PlannedShutdown.Failure)
	old := vm.VMStats
	vm.VMStats = old.Counted(polled.Disks)
	vm.VMStats.VM = polled.VM
	vm.VMStats.Work = map[string]evidence.Reading[evidence.Work]{}
	if polled.PlannedShutdown.Known() {
		vm.VMStats.PlannedShutdown = polled.PlannedShutdown
	}
	for _, server := range inventoried.SQLServers {
		instance := server.Instance
		vm.loggedIn(instance, polled.Logins[instance])
		if work := polled.Work[instance]; work.Known() {
			vm.noteDatabases(instance, work.Value.Databases, work.Value.Restore, work.At)
			work.Value.Databases = nil
			vm.VMStats.Work[instance] = work
		} else if earlier, ok := old.Work[instance]; ok {
			vm.VMStats.Work[instance] = earlier
		}
	}
	for _, service := range inventoried.Services {
		vm.loggedIn(service.Name, polled.Logins[service.Name])
	}
}

// recheck reads an incident now if another reading finds that its subject works again. One that waits is read only every 30 s, and would
// call for an operator until then.
func (st *stepper) recheck(polled evidence.VMStats, before map[string]Answer) {
	outdated := func(i *Incident) bool {
		instance := st.instanceToRead(i)
		login := polled.Logins[instance]
		previous := before[instance]
		failedBefore := !previous.Failing.IsZero() && login.At.After(previous.Login.At)
		nextReadingIsFar := i.Asked == "" && i.Next.After(st.now.Add(holdEvery))
		return loginWorks(login) && failedBefore && nextReadingIsFar
	}
	for _, i := range st.openOf(polled.VM, outdated) {
		i.Next = st.now
	}
}

// forgetEndedWork forgets the backup, restore or recovery of a SQL Server whose process has ended. It is over, so that another
// instance in the same VM no longer waits for it (G35).
func (st *stepper) forgetEndedWork(i *Incident, snap *evidence.Snapshot) {
	vm := *st.s.VMs.of(i.VM)
	work := vm.VMStats.Work[i.Instance]
	ownGuest := snap.Guest.Known() && strings.EqualFold(snap.Guest.Value.ComputerName, vm.Identity.Binding.ComputerName)
	if !ownGuest || !guard.ProcessDead(snap) {
		return
	}
	wasAtWork := work.Value.Backup || work.Value.Restore || work.Value.Recovering
	if !wasAtWork || snap.Started.Before(work.At) {
		return
	}
	work.Value.Backup = false
	work.Value.Restore = false
	work.Value.Recovering = false
	vm.VMStats.Work = maps.Clone(vm.VMStats.Work)
	vm.VMStats.Work[i.Instance] = work
	vm.Underway = vm.VMStats.Underway()
	st.storeVM(i.VM, vm)
}

// pollEvery is the time between the last background reading and the next one. Idle disks have to prove that a guest is dead (G8). So
// the next reading comes earlier as soon as the heartbeat is lost, and when the disks have been idle for long enough.
func (vm *VM) pollEvery(last time.Time, interval time.Duration) time.Duration {
	if e, lost := vm.early[evidence.NoInstance]; lost && last.Before(e.Since) {
		return 0
	}
	idle := vm.VMStats.Disks.At.After(vm.VMStats.StillSince)
	untilIdleLongEnough := vm.VMStats.StillSince.Add(guard.GuestSpan).Sub(last)
	if idle && untilIdleLongEnough > 0 {
		return min(untilIdleLongEnough, interval)
	}
	return interval
}

// guestSilent reports whether an incident is about a guest that did not answer last.
func (i *Incident) guestSilent() bool {
	if !i.class().GuestDead || i.begun() || len(i.Snapshots) == 0 {
		return false
	}
	newest := i.Snapshots[len(i.Snapshots)-1]
	return !newest.Guest.Known() && !newest.Login.Value.Up
}

// pollOf is the background reading of a VM. It continues during an incident, because its results are evidence as well. If the guest has
// lost its heartbeat or did not answer when the fault was checked, only its host is asked. The guest would delay the answer until the
// time-out.
func (st *stepper) pollOf(id evidence.VM, vm *VM, inventoried *config.VirtualMachine) PollVM {
	query := evidence.Query{VM: id, VMID: vm.Identity.Binding.VMID, Timeout: max(pollTimeout, 2*st.s.exporterTimeouts.login)}
	if st.now.Sub(vm.VMStats.PlannedShutdown.At) >= plannedShutdownEvery {
		query.EventsSince = st.earliestInGuest(st.now.Add(-shutdownEventsFor))
	}
	query.Fields = []evidence.Field{evidence.FieldHost}
	_, heartbeatLost := vm.early[evidence.NoInstance]
	guestMayBeDead := heartbeatLost || st.hasOpen(id, (*Incident).guestSilent)
	query.Owner = st.s.Owner(id)
	_, nodeLost := st.s.Clusters[id.Cluster].Seen.Lost[query.Owner]
	switch {
	case !guestMayBeDead:
		query.Fields = append(query.Fields, evidence.FieldGuest)
		query.ExtraGuestTimeout = vm.latency.extraTimeout()
	case !nodeLost:
		query.ExtraTimeout = deadGuestTimeout
	}
	query.Fields = evidence.Within(inventoried.RunsOn, query.Fields)
	return PollVM{Query: query}
}
