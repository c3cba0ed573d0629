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

// senseTimeout limits one background reading of a VM with a quick guest. What its host answers later counts for the next one.
const senseTimeout = 8 * time.Second

// deadGuestTimeout is added to that for the disk counters of a guest that may be dead. They are its only reading, so nothing else waits.
const deadGuestTimeout = time.Minute

// senseEvents is how far back the guest's log is read for a shutdown: longer than one may take (G32).
const senseEvents = 45 * time.Minute

// plannedShutdownEvery is how often that is read, because the guest searches its whole log. The result counts for five minutes (G32).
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
	changed := !vm.Underway.Covers(underway)
	if changed {
		vm.Underway = underway
	}
	st.setVM(v.VMStats.VM, vm, changed)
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
			vm.databases(instance, work.Value.Databases, work.Value.Restore, work.At)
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
		witness := st.witness(i)
		login := polled.Logins[witness]
		previous := before[witness]
		works := login.Known() && login.Value.Up
		failedBefore := !previous.Failing.IsZero() && login.At.After(previous.Login.At)
		nextReadingIsFar := i.Asked == "" && i.Next.After(st.now.Add(holdEvery))
		return works && failedBefore && nextReadingIsFar
	}
	for _, i := range st.openOf(polled.VM, outdated) {
		i.Next = st.now
	}
}

// broken forgets the backup, restore or recovery of a SQL Server whose process has ended. It is over, so that another
// instance in the same VM no longer waits for it (G35).
func (st *stepper) broken(i *Incident, snap *evidence.Snapshot) {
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
	st.setVM(i.VM, vm, true)
}
