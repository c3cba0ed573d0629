package incident

import (
	"maps"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/platform/stall"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
)

// The receiver notices three signs of a fault itself: SQL Server closes the connection that the receiver keeps open, its health report on
// that connection is overdue, or the cluster no longer sees the heartbeat of a guest. The readings that confirm the fault then begin at
// once, so that they are done when the alert arrives. Without an alert, these early readings lead to no action.

// earlyFor is how long early readings continue after a lost connection. At the standard speed, an alert may need 9 s.
const earlyFor = 15 * time.Second

// earlyForHang replaces earlyFor while the readings show a hang. The alert about a hang may need 30 s.
const earlyForHang = 40 * time.Second

// earlyGap is how old the newest early reading may be when the alert arrives: it began up to two readings ago.
const earlyGap = 3 * readEvery

// pace is the schedule of early readings.
type pace struct {
	every   time.Duration // from the start of one to the start of the next
	lastFor time.Duration // how long they continue without an alert
	maxGap  time.Duration // after a longer gap, the readings before it no longer count
}

// paceOf is the pace for an instance whose connection was lost, or for a whole guest. The alert of a guest may need 70 s at the standard
// speed.
func paceOf(instance string) pace {
	if instance == evidence.NoInstance {
		const every = guard.GuestSpan / silentReads
		return pace{every: every, lastFor: keepSnapshots * every, maxGap: every + every/2}
	}
	return pace{every: readEvery, lastFor: earlyFor, maxGap: earlyGap}
}

// ConnectionLost says that SQL Server closed the receiver's connection or is late with its report there. For evidence.NoInstance, the
// cluster no longer sees the guest's heartbeat.
type ConnectionLost struct {
	At
	VM       evidence.VM
	Instance string
}

// CheckEarly asks for a reading that belongs to no incident, but not before its time. CheckedEarly answers it.
type CheckEarly struct {
	NotBefore time.Time
	Instance  string // "-" for the whole guest
	Query     evidence.Query
}

func (CheckEarly) effect() {}

// CheckedEarly is the answer to a CheckEarly effect.
type CheckedEarly struct {
	At
	VM       evidence.VM
	Instance string
	Snapshot evidence.Snapshot
	Stalls   stall.List `json:",omitempty"` // of the receiver during the reading
}

// early has the readings since the connection to an instance or the heartbeat of a guest was lost. Since is when the receiver noticed that.
type early struct {
	Since     time.Time            `json:"since"`
	Snapshots []*evidence.Snapshot `json:"snapshots"`
}

// connectionLost begins the early readings, except for an instance whose VM is busy with an incident.
func (st *stepper) connectionLost(e ConnectionLost) {
	if e.Instance == evidence.NoInstance || !st.s.busy(e.VM) { // other incidents of a dead guest may already be open
		st.beginEarly(e.VM, e.Instance)
	}
}

// heartbeatsLost begins the readings of the guests that have lost their heartbeat since the sample before. It returns all online groups
// without a heartbeat. The flag needs Windows Server 2016 (learn.microsoft.com, "Groups: StatusInformation").
func (st *stepper) heartbeatsLost(cluster string, before map[string]bool, view wmi.View) map[string]bool {
	silent := map[string]bool{}
	for _, g := range view.Groups {
		if g.State != wmi.GroupOnline || g.Status&wmi.GroupOSHeartbeat != 0 {
			continue
		}
		silent[g.Name] = true
		firstSample := before == nil
		alreadySilent := before[g.Name]
		if firstSample || alreadySilent {
			continue
		}
		for _, vm := range st.s.groups[group{cluster, g.Name}] {
			st.beginEarly(vm, evidence.NoInstance)
		}
	}
	return silent
}

// beginEarly starts the early readings of an instance or a guest, unless they are already running.
func (st *stepper) beginEarly(id evidence.VM, instance string) {
	vm, ok := st.s.VMs.Get(id)
	_, inventoried := st.s.inventory(id)
	_, begun := vm.early[instance]
	if !ok || !inventoried || begun {
		return
	}
	vm.early = maps.Clone(vm.early)
	if vm.early == nil {
		vm.early = map[string]early{}
	}
	vm.early[instance] = early{Since: st.now}
	st.setVM(id, vm)
	st.checkEarly(id, instance, st.now)
}

// checkEarly asks for the readings that confirm a stopped service or a dead guest. Those for a stopped service also show a hang.
func (st *stepper) checkEarly(vm evidence.VM, instance string, at time.Time) {
	fault := evidence.Service
	if instance == evidence.NoInstance {
		fault = evidence.Guest
	}
	inventoried, _ := st.s.inventory(vm)
	// This incident is never stored. It only serves to ask the safety checks which readings they need.
	i := &Incident{
		Subject: evidence.Subject{VM: vm, Instance: instance, Fault: fault}, OpenedAt: st.now, Alert: Alert{StartsAt: st.now},
		Ladder: ladder(st.s.policy(inventoried), fault),
	}
	query := st.newQuery(i)
	st.confirmNeeds(i, &query)
	// Read only what shows the fault, and leave the rest to the reading after the alert. Otherwise each VM would read all other VMs and
	// nodes when a firewall closes all connections. Alertmanager is not asked either: it has no alert yet, which would count against
	// the fault.
	needs := evidence.Unique(guard.FaultNeeds(st.input(i)))
	query.Fields = slices.DeleteFunc(needs, func(f evidence.Field) bool { return f == evidence.FieldAlert })
	if instance != evidence.NoInstance && wantsWitness(st.s.VMs.of(vm).early[instance].Snapshots) {
		query.Fields = append(query.Fields, evidence.FieldWitness)
	}
	query.LoginTimeout = st.loginTimeout(query, 0)
	st.emit(CheckEarly{NotBefore: at, Instance: instance, Query: query})
}

// checkedEarly keeps an early reading and asks for the next one, or ends the series.
func (st *stepper) checkedEarly(e CheckedEarly) {
	st.loggedIn(e.VM, e.Instance, e.Snapshot.Login)
	st.learnSpeed(e.VM, &e.Snapshot)
	vm, _ := st.s.VMs.Get(e.VM)
	kept, ok := vm.early[e.Instance]
	if !ok {
		return // an alert has arrived
	}
	_, inventoried := st.s.inventory(e.VM)
	schedule := paceOf(e.Instance)
	if e.Instance != evidence.NoInstance && guard.Hung(&e.Snapshot) {
		schedule.lastFor = earlyForHang
	}
	tooLong := st.now.Sub(kept.Since) > schedule.lastFor
	if !inventoried || tooLong || st.endsEarlyReadings(&e) {
		st.takeEarly(e.VM, e.Instance) // only to forget them
		return
	}
	if !schedule.continues(kept.Snapshots, e.Snapshot.Started) {
		kept.Snapshots = nil
	}
	// All readings are kept, because any of them may have the event that shows a deliberate stop.
	kept.Snapshots = append(slices.Clip(kept.Snapshots), &e.Snapshot)
	vm.early = maps.Clone(vm.early)
	vm.early[e.Instance] = kept
	st.setVM(e.VM, vm)
	st.checkEarly(e.VM, e.Instance, e.Snapshot.Started.Add(schedule.every))
}

// endsEarlyReadings reports whether no further early reading is needed: there is a sign of life, or an incident reads for itself.
func (st *stepper) endsEarlyReadings(e *CheckedEarly) bool {
	if e.Snapshot.Login.Value.Up {
		return true
	}
	if e.Instance == evidence.NoInstance { // other incidents of a dead guest may already be open
		return e.Snapshot.Guest.Known() || e.Snapshot.Host.Value.Heartbeat == wmi.HeartbeatOK
	}
	return st.s.busy(e.VM)
}

// continues reports whether the newest snapshot is recent enough at a time for the series to count. Readings pause while the ledger cannot
// be written, and SQL Server may have run during such a gap.
func (p pace) continues(snapshots []*evidence.Snapshot, at time.Time) bool {
	if len(snapshots) == 0 {
		return false
	}
	// A slow Windows makes the gap longer: by the time of the newest reading, and by about as much for the one in progress.
	last := snapshots[len(snapshots)-1]
	took := last.Finished.Sub(last.Started)
	return at.Sub(last.Started) <= max(p.maxGap, 2*took+readEvery)
}

// takeEarly returns the early readings of an instance or a guest that still count, and forgets them.
func (st *stepper) takeEarly(id evidence.VM, instance string) []*evidence.Snapshot {
	vm, _ := st.s.VMs.Get(id)
	taken, ok := vm.early[instance]
	if !ok {
		return nil
	}
	vm.early = maps.Clone(vm.early)
	delete(vm.early, instance)
	st.setVM(id, vm)
	if !paceOf(instance).continues(taken.Snapshots, st.now) {
		return nil
	}
	return taken.Snapshots
}

// adoptEarly gives a new incident the early readings. Of a hang, it needs only the first and the last reading. The others would push the
// first out of the snapshots that are kept.
func (st *stepper) adoptEarly(i *Incident) {
	taken := st.takeEarly(i.VM, i.Instance)
	if i.class().Hangs {
		taken = hungSince(taken)
		if len(taken) > 2 {
			taken = []*evidence.Snapshot{taken[0], lastWithWitness(taken)}
		}
	}
	for _, snap := range taken {
		st.remember(i, snap)
	}
}

// dropLateEarly forgets the early readings if there is a gap between them and the incident's first own reading. takeEarly can miss such a
// gap: an alert that had to wait for the ledger is processed later, but still has the time of its arrival.
func (i *Incident) dropLateEarly(snap *evidence.Snapshot) {
	n := len(i.Snapshots)
	onlyEarly := n > 0 && i.Snapshots[n-1].Started.Before(i.OpenedAt)
	if onlyEarly && !paceOf(i.Instance).continues(i.Snapshots, snap.Started.Add(-readEvery)) {
		i.Snapshots = nil
	}
}
