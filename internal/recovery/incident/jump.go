package incident

import (
	"maps"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/ledger/audit"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
)

// The wall clock can jump: a time service sets it, rightly or wrongly, or the receiver's VM was saved for a while. Nothing shows which of
// these happened. So the receiver moves its own times along with the clock, in the ledger too. Each wait and each brake keeps the rest of
// its time. Readings and approvals may be older than they look, and count no more.
// clock.go is about a clock that was set while the receiver was down.

// ClockJumped says that the wall clock has moved by so much more than the monotonic clock. The driver sends it before any event of the
// new time, and drops the readings that were in progress.
type ClockJumped struct {
	At
	By time.Duration
}

// Jumps is what the receiver knows about the jumps of its clock. The ledger keeps it for doubtFor (jump_record.go).
type Jumps struct {
	// Last is when the newest happened, and By how far it went.
	Last time.Time     `json:"last"`
	By   time.Duration `json:"by_ns"`
	// Ahead is how far the clock has jumped forward and not back again.
	Ahead time.Duration `json:"ahead_ns,omitempty"`
	// Behind is how far the clock has jumped back and not forward again. Nothing shows whether such a jump was the error or its correction.
	Behind time.Duration `json:"behind_ns,omitempty"`
	// Stored says that the ledger has the record.
	Stored bool `json:"stored,omitempty"`
}

// after is what is known after one more jump.
func (j Jumps) after(by time.Duration, now time.Time) Jumps {
	return Jumps{Last: now, By: by, Ahead: max(0, j.Ahead+by), Behind: max(0, j.Behind-by), Stored: true}
}

// doubtFor is how long after a jump the receiver assumes that its clock may be ahead of the others.
const doubtFor = 24 * time.Hour

// ahead is how far the clock may be ahead of those of Prometheus and the guests.
func (j Jumps) ahead(now time.Time) time.Duration {
	if j.Ahead == 0 || now.Sub(j.Last) > doubtFor {
		return 0
	}
	return j.Ahead
}

// earliestInGuest is the earliest that a guest's clock can have shown at a time. A search of its logs must begin there.
func (st *stepper) earliestInGuest(t time.Time) time.Time { return t.Add(-st.s.Jumps.ahead(st.now)) }

// Describe says how the clock jumped last.
func (j Jumps) Describe() string {
	if j.By < 0 {
		return "the clock jumped back by " + display.Duration(-j.By)
	}
	return "the clock jumped forward by " + display.Duration(j.By)
}

// shift moves times from before a jump to the new clock.
type shift struct {
	by time.Duration
	// The times before started come from the ledger. A jump back may only correct a clock that was wrong since the start, so they move by
	// restored: back only as far as they have moved forward.
	started  time.Time
	restored time.Duration
}

// of is how far a time in the past moves. What happened before the start stays before it.
func (s shift) of(t time.Time) time.Duration {
	if !t.Before(s.started) {
		return s.by
	}
	return min(s.restored, s.started.Sub(t)+s.by-time.Millisecond)
}

// past moves a time in the past.
func (s shift) past(t time.Time) time.Time { return moved(t, s.of(t)) }

// moved is a time on the new clock. It has no monotonic reading, which Add would move as well.
func moved(t time.Time, by time.Duration) time.Time {
	if t.IsZero() {
		return t
	}
	return t.UTC().Add(by)
}

// clockJumped moves the state to the new clock.
func (st *stepper) clockJumped(e ClockJumped) {
	if mutantIgnores("jump") {
		return
	}
	before := st.s.Jumps
	st.noteJump(e.By)
	s := shift{by: e.By, started: st.s.Started, restored: st.s.Jumps.Ahead - before.Ahead}
	st.audit(nil, audit.Entry{Event: "clock jumped", Detail: st.s.Jumps.Describe()})
	st.emit(LogLine{Message: "clock jumped", Keys: []any{"by", e.By.Round(time.Millisecond).String()}})

	st.s.Started = moved(st.s.Started, e.By)
	st.s.LastWatchdog = moved(st.s.LastWatchdog, e.By)
	if st.s.WatchdogMissing {
		st.emit(Put{Key: watchdogKey, Value: st.s.LastWatchdog})
	}
	st.s.wake = time.Time{}
	st.shiftRecords(s)
	for _, i := range st.open(every) {
		st.readAgain(i)
	}
	st.maintain()
}

// shiftRecords moves everything that the ledger keeps to the new clock.
func (st *stepper) shiftRecords(s shift) {
	st.shiftPauses(s)
	st.shiftMaintenances(s)
	for _, name := range sortedKeys(st.s.Clusters) {
		st.setCluster(name, st.s.Clusters[name].shifted(s), true)
	}
	for id, vm := range st.s.VMs.All() {
		st.setVM(id, vm.shifted(s), true)
	}
	for old := range st.s.Incidents.All() {
		i, _ := st.incident(old.ID)
		i.shift(s)
	}
}

func (st *stepper) shiftPauses(s shift) {
	st.s.Pauses = maps.Clone(st.s.Pauses)
	for _, id := range sortedKeys(st.s.Pauses) {
		p := st.s.Pauses[id]
		by := s.of(p.Since)
		p.Since = moved(p.Since, by)
		p.Expires = moved(p.Expires, by)
		st.s.Pauses[id] = p
		st.emit(Put{Key: pauseKey(p), Value: p})
	}
	st.reviveLapsed()
}

func (st *stepper) shiftMaintenances(s shift) {
	for _, old := range st.s.Maintenances {
		m := *old
		if m.By == "" && m.Since.After(st.now) { // the window is still to come, and starts only if its ID is free
			st.s.Maintenances = slices.DeleteFunc(slices.Clone(st.s.Maintenances), func(o *Maintenance) bool { return o == old })
			st.emit(Delete{Key: maintenanceKey(m.ID)})
			m.ID += "J"
		}
		by := s.of(m.Since)
		keptItsDate := by == 0
		if !keptItsDate && !m.Ended.IsZero() { // its end stays in the past too
			by = s.of(m.Ended)
		}
		m.Since = moved(m.Since, by)
		m.Until = moved(m.Until, by)
		m.Ended = moved(m.Ended, by)
		st.putMaintenance(m)
		if keptItsDate {
			st.resumeMaintenance(m)
		}
	}
}

// shifted is the cluster on the new clock. It has to be read again before an action (G13), because VMs may have moved.
func (c Cluster) shifted(s shift) Cluster {
	c.Samples = 0
	c.Seen = Seen{}
	c.tried = nil
	c.LastStorm = s.past(c.LastStorm)
	c.DrainedNodes = maps.Clone(c.DrainedNodes)
	for node, down := range c.DrainedNodes {
		c.DrainedNodes[node] = s.past(down)
	}
	c.Owners = maps.Clone(c.Owners)
	for group, owners := range c.Owners {
		owners = slices.Clone(owners)
		for n := range owners {
			owners[n].Since = s.past(owners[n].Since)
		}
		c.Owners[group] = owners
	}
	return c
}

// shifted is the VM on the new clock. A report of work that must not be interrupted keeps its age. A report that nothing goes on gets
// the greater of its ages by the two clocks.
func (vm VM) shifted(s shift) VM {
	vm.Identity.At = s.past(vm.Identity.At)
	vm.Identity.Binding.At = s.past(vm.Identity.Binding.At)
	vm.Earlier = slices.Clone(vm.Earlier)
	for n := range vm.Earlier {
		vm.Earlier[n].Until = s.past(vm.Earlier[n].Until)
	}
	vm.early = nil
	vm.Answers = nil
	vm.tried = tried{}
	vm.Readiness.At = s.past(vm.Readiness.At)

	underway := vm.VMStats.Underway()
	readAt := func(t time.Time, goesOn bool) time.Time {
		if goesOn {
			return s.past(t)
		}
		return moved(t, min(0, s.by))
	}
	stats := evidence.VMStats{VM: vm.VMStats.VM, Work: maps.Clone(vm.VMStats.Work), PlannedShutdown: vm.VMStats.PlannedShutdown}
	stats.PlannedShutdown.At = readAt(stats.PlannedShutdown.At, underway.PlannedShutdown.Known())
	for instance, w := range stats.Work {
		w.At = readAt(w.At, underway.Work[instance].Known())
		stats.Work[instance] = w
	}
	vm.VMStats = stats
	vm.Underway = stats.Underway()
	return vm
}

// shift moves an incident to the new clock. Its times from before the start move together, so that their order stays.
func (i *Incident) shift(s shift) {
	times := append(i.ownTimes(), &i.ClosedAt)
	var newestRestored time.Time
	for _, t := range times {
		if t.Before(s.started) {
			newestRestored = latest(newestRestored, *t)
		}
	}
	for _, t := range times {
		*t = moved(*t, s.of(latest(*t, newestRestored)))
	}
	i.StopEvent.Down = s.past(i.StopEvent.Down)
}

// readAgain lets an open incident forget what it has read, and what an operator has approved but was not begun.
func (st *stepper) readAgain(i *Incident) {
	why := st.s.Jumps.Describe()
	i.forgetReadings()
	if !i.Next.IsZero() { // otherwise the result of a command is on its way
		i.Next = st.now
	}
	st.timeline(i, "clock jumped", why+"; earlier readings no longer count")
	if i.Phase == Acting && !i.underway() && i.unsent() != nil {
		st.rollback(i, why+" before any command was sent")
	}
	if i.Offer != nil {
		offer := *i.Offer // others share it
		offer.Made = st.now
		offer.Expires = st.now
		i.Offer = &offer
	}
	if a := i.approval(); a != nil && a.Used.IsZero() {
		st.voidApproval(i, a, why)
	}
}

// continuous is since when the receiver has watched without a gap.
func (s *State) continuous() time.Time { return latest(s.Started, s.Jumps.Last) }

// A receiver that starts with a clock that is ahead finds pauses, maintenances and limits that seem to be over. They stay in the ledger
// for doubtFor, and apply again if the clock is set back.

// startDoubted reports whether the receiver started at most doubtFor ago.
func (s *State) startDoubted(now time.Time) bool { return now.Sub(s.Started) <= doubtFor }

// setAsideLapsed takes the pauses out of the state that ended while the receiver was down.
func (st *stepper) setAsideLapsed() {
	for _, id := range sortedKeys(st.s.Pauses) {
		if p := st.s.Pauses[id]; !p.Expires.After(st.now) {
			st.s.lapsed = append(st.s.lapsed, p)
			delete(st.s.Pauses, id)
		}
	}
}

// reviveLapsed lets the lapsed pauses apply again that have not ended by the new clock.
func (st *stepper) reviveLapsed() {
	for _, p := range st.s.lapsed {
		if p.Expires.After(st.now) {
			st.paused(PauseSet{Pause: p})
		}
	}
}

// resumeMaintenance lets a maintenance run again that only seemed to be over, because the clock was ahead at a start.
func (st *stepper) resumeMaintenance(m Maintenance) {
	ranOut := m.Ended.Equal(m.Until)
	due := !st.now.Before(m.Since) && st.now.Before(m.Until)
	if !ranOut || !due {
		return
	}
	m.Ended = time.Time{}
	m.Outcome = nil
	m.after = nil
	m.Before, _ = st.s.noted(&m, st.now)
	st.putMaintenance(m)
	st.auditMaintenance(&m, "maintenance started", m.Starter(), "again after the clock was set back, until "+m.Until.Format(time.RFC3339))
}

// expireLapsed ends the lapsed pauses for good.
func (st *stepper) expireLapsed() {
	if st.s.startDoubted(st.now) {
		return
	}
	for _, p := range st.s.lapsed {
		p.Expires = st.now
		st.paused(PauseSet{Pause: p})
	}
}

// forgetLapsed is called when a pause is set or ended, which replaces the record of its ID.
func (s *State) forgetLapsed(id string) {
	s.lapsed = slices.DeleteFunc(slices.Clone(s.lapsed), func(p guard.Pause) bool { return p.ID == id })
}
