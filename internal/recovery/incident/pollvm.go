package incident

import (
	"maps"
	"strings"
	"time"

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

// VMPolled is the answer to a Sense effect.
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
	inventoried, ok := st.s.inventory(v.VMStats.VM)
	if ok {
		st.recheck(v.VMStats, vm.Answers)
		vm.Access = vm.Access.after(v.VMStats.PlannedShutdown.At, v.VMStats.PlannedShutdown.Failure)
		old := vm.VMStats
		vm.VMStats = old.Counted(v.VMStats.Disks)
		vm.VMStats.VM, vm.VMStats.Work = v.VMStats.VM, map[string]evidence.Reading[evidence.Work]{}
		if v.VMStats.PlannedShutdown.Known() {
			vm.VMStats.PlannedShutdown = v.VMStats.PlannedShutdown
		}
		for _, q := range inventoried.SQLServers {
			vm.loggedIn(q.Instance, v.VMStats.Logins[q.Instance])
			if r := v.VMStats.Work[q.Instance]; r.Known() {
				vm.databases(q.Instance, r.Value.Databases, r.Value.Restore, r.At)
				r.Value.Databases = nil
				vm.VMStats.Work[q.Instance] = r
			} else if r, ok := old.Work[q.Instance]; ok {
				vm.VMStats.Work[q.Instance] = r
			}
		}
		for _, s := range inventoried.Services {
			vm.loggedIn(s.Name, v.VMStats.Logins[s.Name])
		}
	}
	underway := vm.VMStats.Underway()
	changed := !vm.Underway.Covers(underway)
	if changed {
		vm.Underway = underway
	}
	st.setVM(v.VMStats.VM, vm, changed)
}

// recheck reads an incident now if another reading finds that its subject works again. One that waits is read only every 30 s, and would
// call for an operator until then.
func (st *stepper) recheck(polled evidence.VMStats, before map[string]Answer) {
	outdated := func(i *Incident) bool {
		witness := st.witness(i)
		l, a := polled.Logins[witness], before[witness]
		return l.Known() && l.Value.Up && !a.Failing.IsZero() && l.At.After(a.Login.At) && i.Asked == "" && i.Next.After(st.now.Add(holdEvery))
	}
	for _, i := range st.openOf(polled.VM, outdated) {
		i.Next = st.now
	}
}

// broken forgets the backup, restore or recovery of a SQL Server whose process has ended. It is over, so that another
// instance in the same VM no longer waits for it (G35).
func (st *stepper) broken(i *Incident, r *evidence.Snapshot) {
	vm := *st.s.VMs.of(i.VM)
	w := vm.VMStats.Work[i.Instance]
	own := r.Guest.Known() && strings.EqualFold(r.Guest.Value.ComputerName, vm.Identity.Binding.ComputerName)
	if !own || !guard.ProcessDead(r) || r.Started.Before(w.At) || !w.Value.Backup && !w.Value.Restore && !w.Value.Recovering {
		return
	}
	w.Value.Backup, w.Value.Restore, w.Value.Recovering = false, false, false
	vm.VMStats.Work = maps.Clone(vm.VMStats.Work)
	vm.VMStats.Work[i.Instance] = w
	vm.Underway = vm.VMStats.Underway()
	st.setVM(i.VM, vm, true)
}
