package simulate

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// The receiver's clock can jump while it runs. The world has only one clock, so the past is rewritten instead: the receiver's own times, in
// its state and in its ledger, become those that the clock before the jump would have given them. The judge keeps the true ones.

const (
	opJump Kind = "jump" // the receiver's clock jumps forward by For or, with What "back", back

	jumpBack = "back"

	keepsBrakes Invariant = "a jump of the clock ends no pause and no maintenance"
)

// jumpSeeds are the schedules that get the story of jumps.
var jumpSeeds = seeds{every: 53, rest: 9}

// jumps lets the clock jump while a brake holds, a fault is confirmed or an action runs.
func (g *generator) jumps(seed uint64) {
	if !jumpSeeds.have(seed) {
		return
	}
	vm := g.vm()
	jump := Op{Kind: opJump, What: one(g, "", "", jumpBack), For: one(g, g.span(2*time.Second, time.Minute), time.Hour, 55*24*time.Hour)}
	switch g.IntN(6) {
	case 0: // a pause
		g.add(Op{Kind: opPause, VM: vm, For: g.span(time.Minute, 3*time.Minute)})
		g.at += g.span(time.Second, 10*time.Second)
	case 1: // a limit, a cool-down or a failed action
		if g.IntN(2) == 0 {
			g.add(Op{Kind: opOutcome, What: one(g, outcomeNever, outcomeFails)})
		}
		g.add(Op{Kind: opFault, What: model.ServiceCrash, VM: vm, Instance: g.instance(vm)})
		g.at += g.span(20*time.Second, time.Minute)
	case 2: // an approval
		g.add(Op{Kind: opApprove, VM: vm, What: approveOnce, On: onOffered})
		g.sick(vm)
		jump.On = onApproved
	case 3: // a confirmation
		g.add(Op{Kind: opFault, What: one(g, model.SQLHang, model.SQLHang, model.GuestCrash), VM: vm, Instance: g.instance(vm)})
		g.at += g.span(time.Second, 40*time.Second)
	case 4, 5: // an action that is running
		g.sick(vm)
		jump.On = one(g, onPlanned, onIssued, onIssued, onObserved, onObserved, onVerified, onFailed, onUnknown, onHealthy)
	}
	g.add(jump)
	g.at += g.span(time.Second, 30*time.Second)
	switch g.IntN(4) {
	case 0:
		g.add(Op{Kind: opCrash, What: "after", For: g.span(time.Second, 10*time.Second)})
	case 1:
		g.add(Op{Kind: opJump, What: jumpBack, For: jump.For})
	}
	g.at += g.span(time.Second, 30*time.Second)
	g.sick(vm)
}

// jump lets the receiver's clock jump. A receiver that cannot write its ledger is left out: if it crashed then, the next one could not
// know.
func (r *run) jump(o Op) {
	if !r.keepsUp() || r.is(opLedger, "") {
		return
	}
	by := o.For
	if o.What == jumpBack {
		by = -by
		r.judge.restoredAhead(o.For)
	}
	r.state = misdated(r.state, -by)
	r.misdateLedger(-by)
	r.judge.jumped = r.now
	r.polls = incident.NewBackground()
	r.poll = r.now
	e := incident.ClockJumped{At: incident.At(r.now), By: by}
	next, effects := incident.Step(r.state, e)
	r.take(&step{e, next, effects})
	r.judge.brakesKept()
	r.result.reached["clock jumped"] = true
}

// restoredAhead allows for the commands of earlier lives, which a jump back may leave too late in the ledger.
func (j *judge) restoredAhead(by time.Duration) {
	for n := range j.sent {
		if j.sent[n].plan.Before(j.started) {
			j.sent[n].ahead += by
		}
	}
}

// brakesKept judges that each pause and the maintenance last at least as long as the operator wanted.
func (j *judge) brakesKept() {
	r := j.run
	for _, id := range j.pauseIDs() {
		if wanted := j.pauses[id].Expires; wanted.After(r.now) && r.state.Pauses[id].Expires.Before(wanted) {
			r.breaks(keepsBrakes, "pause %s had %s left", id, wanted.Sub(r.now))
		}
	}
	if j.maintenance == nil || !j.maintenance.until.After(r.now) {
		return
	}
	if m := r.state.Maintenance(maintenanceID); m == nil || m.End().Before(j.maintenance.until) {
		r.breaks(keepsBrakes, "the maintenance had %s left", j.maintenance.until.Sub(r.now))
	}
}

// misdateLedger moves the receiver's own times in its ledger.
func (r *run) misdateLedger(by time.Duration) {
	for key := range r.disk {
		kind, id, _ := strings.Cut(key, "/")
		_, applies := r.state.Pauses[id]
		if (kind == "pause" && applies) || slices.Contains([]string{"incident", "maintenance", "cluster", "watchdog", "jumps"}, kind) {
			r.disk[key] = ahead(r.disk.encoded(key), by)
		}
	}
}

// misdated is a state in which the receiver's own times are moved.
func misdated(s incident.State, by time.Duration) incident.State {
	move := func(times ...*time.Time) {
		for _, t := range times {
			if !t.IsZero() {
				*t = t.Add(by)
			}
		}
	}
	move(&s.Started, &s.LastWatchdog, &s.Jumps.Last)
	s.Pauses = maps.Clone(s.Pauses)
	for id, p := range s.Pauses {
		move(&p.Since, &p.Expires)
		s.Pauses[id] = p
	}
	s.Maintenances = slices.Clone(s.Maintenances)
	for n, m := range s.Maintenances {
		m = new(*m)
		move(&m.Since, &m.Until, &m.Ended)
		s.Maintenances[n] = m
	}
	s.Clusters = maps.Clone(s.Clusters)
	for name, c := range s.Clusters {
		c.Owners = aheadBy(c.Owners, by)
		c.DrainedNodes = maps.Clone(c.DrainedNodes)
		for node, down := range c.DrainedNodes {
			move(&down)
			c.DrainedNodes[node] = down
		}
		move(&c.LastStorm)
		s.Clusters[name] = c
	}
	for id, vm := range s.VMs.All() {
		move(&vm.Identity.At, &vm.Identity.Binding.At, &vm.VMStats.PlannedShutdown.At, &vm.VMStats.Disks.At, &vm.VMStats.StillSince)
		vm.VMStats.Work = aheadBy(vm.VMStats.Work, by)
		s.VMs = s.VMs.With(id, vm)
	}
	for old := range s.Incidents.All() {
		i := aheadBy(old, by)
		i.StopEvent = old.StopEvent // the guest has dated it
		move(&i.StopEvent.Down)
		s.Incidents = s.Incidents.With(i)
	}
	return s
}

// aheadBy is ahead for a value.
func aheadBy[T any](v T, by time.Duration) (moved T) {
	b, err := json.Marshal(v)
	if err == nil {
		err = json.Unmarshal(ahead(b, by), &moved)
	}
	if err != nil {
		panic("times cannot be moved: " + err.Error()) // our own type, so this is a bug
	}
	return moved
}
