package simulate

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/simulate/gateway"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// Times of a schedule.
const (
	noise      = 15 * time.Second // between the last op and the end of all disturbances
	settleStep = 10 * time.Second // how often the end of the schedule is checked
	// settleLimit is how long anything may wait after the last disturbance: the longest wait (60 min), possibly after an hour
	// for a limit and a cool-down (30 min).
	settleLimit = 160 * time.Minute
	commitRetry = time.Second // of the receiver's driver
)

// run is one schedule with everything that the receiver talks to. It runs in one goroutine.
type run struct {
	base
	schedule Schedule
	rnd      *rand.Rand
	now      time.Time
	*gateway.Fake
	trace *trace

	queue []happening // the next one is the last
	rests time.Time   // nothing is wrong until then, so that Prometheus need not scrape

	receiver
	nature
	loss
	renamed
	alerts   alerts
	judge    judge
	only     Invariant // if not empty, no other one is judged
	result   result
	watch    func(before incident.State, s *step) // sees each step that is taken; may be nil
	seen     func()                               // is called when something has happened; may be nil
	happened bool                                 // in the cluster, to an alert or to an incident, since seen was called
}

// receiver is the process under test, with what its driver holds.
type receiver struct {
	state   incident.State
	wake    time.Time
	polls   *incident.Background
	poll    time.Time // next background reading
	life    int       // of the process, from 1; events of an earlier life are dropped
	alive   bool
	disk    disk
	stuck   *step // a step whose records cannot be written
	backlog []incident.Event
	inbox   []incident.Notified  // accepted while no receiver leads; see several.go
	asked   map[uint64]*snapshot // the real state at the time of each reading
}

// step is the result of incident.Step before it takes effect.
type step struct {
	event   incident.Event
	next    incident.State
	effects []incident.Effect
}

// happening is a future event. Those of the receiver's process are dropped when it ends.
type happening struct {
	at   time.Time
	life int // 0: of the world
	do   func()
}

// newRun builds the run of a schedule. With a warm base, its time is epoch; otherwise it is start, without a receiver.
func newRun(b base, s Schedule, t *trace) (*run, error) {
	w := &run{
		base: b, schedule: s, trace: t, now: cmp.Or(b.begins, start),
		rnd: rand.New(rand.NewPCG(s.Seed, 0x1a7e)), // reproducible is what it must be
	}
	m, err := newWorld(b, s.Quirks, w.now)
	if err != nil {
		return nil, err
	}
	w.Fake = gateway.New(m, b.config)
	w.Controlled = b.variant.controlled
	w.Elsewhere = b.variant.elsewhere
	w.Busy = s.Seed%4 == 1
	w.Self = map[string]evidence.Self{b.variant.houses: {Shares: []string{"this receiver"}}}
	w.Alerted = func(labels map[string]string) time.Time { return w.alerts.active(labels) }
	for _, v := range w.Model.VMs {
		for _, s := range v.Services {
			if s.DependsOn != "" && b.variant.manual {
				s.StartMode = "Manual"
			}
			s.Clings = s.DependsOn != "" && w.schedule.Seed%2 == 1
		}
	}
	for _, n := range w.Model.Nodes {
		n.Computes = s.Seed/2%2 == 0 // otherwise its lack of memory alone would rule it out as a target
	}
	w.disk = maps.Clone(b.records)
	if w.disk == nil {
		w.disk = disk{}
	}
	w.asked = map[uint64]*snapshot{}
	w.nature = newNature()
	w.served = slices.ContainsFunc(b.spec.VMs, func(v model.VMSpec) bool { return len(v.Services) > 0 })
	w.alerts = newAlerts(w)
	w.judge = newJudge(w)
	if !b.due.IsZero() {
		w.now = epoch
		w.Model.Advance(epoch)
		w.state = b.warm
		w.wake = b.due
		w.life = 1
		w.alive = true
		w.polls = incident.NewBackground()
		w.poll = epoch
		w.Connect(b.warm.Started)
		w.judge.remember(b.warm.Started)
		w.judge.received = b.warm.LastWatchdog
	}
	w.result = result{seed: s.Seed, layer: s.RunsOn, counts: counts{}, reached: map[string]bool{}}
	w.after(0, w.scrape)
	w.after(0, w.watchdog)
	return w, nil
}

// play plays one schedule and returns its result.
func (b *bases) play(s Schedule, t *trace) result {
	w, err := newRun(b.of(s), s, t)
	if err != nil {
		panic("simulated world: " + err.Error()) // the base was built in the same way
	}
	w.only = b.only
	w.guarded()
	if s.Site.Event != "" && len(w.result.violations) == 0 {
		b.playSite(s, t, &w.result)
	}
	return w.result
}

// guarded plays the schedule. A panic of the receiver's code is a failure like any other.
func (r *run) guarded() {
	defer func() {
		if p := recover(); p != nil {
			r.breaks(noPanic, "%v", p)
		}
	}()
	r.trace.add(r.now, "variant %q", r.variant.name)
	for _, q := range r.schedule.Quirks {
		r.trace.add(r.now, "quirk %s", q)
	}
	if s := r.schedule; s.Calm != "" {
		r.apply(Op{Kind: opFault, What: s.CalmFault, VM: s.Calm})
		r.after(s.calmSpan(), r.calmCured)
	}
	if s := r.schedule; s.Starved != "" {
		r.apply(Op{Kind: opFault, What: model.HostStarved, VM: s.Starved})
		r.after(starvedSpan+allowance(s.Seed), r.starvedCured)
	}
	r.slowDown()
	r.happen()
	if r.lost {
		r.run(r.now.Add(lossSpan))
		r.result.span = r.now.Sub(epoch)
		return
	}
	r.quiet()
	for end := r.now.Add(settleLimit); !r.settled() && r.now.Before(end); {
		r.run(r.now.Add(settleStep))
	}
	r.outcome()
	r.playRename()
}

// after schedules an event of the world.
func (r *run) after(d time.Duration, do func()) { r.later(d, 0, do) }

// soon schedules an event of the current receiver.
func (r *run) soon(d time.Duration, do func()) { r.later(d, r.life, do) }

func (r *run) later(d time.Duration, life int, do func()) {
	at := r.now.Add(d)
	n := len(r.queue)
	for n > 0 && !r.queue[n-1].at.After(at) { // of two at the same time, the older one comes first
		n--
	}
	r.queue = slices.Insert(r.queue, n, happening{at, life, do})
}

// between is a random duration.
func (r *run) between(least, maximum time.Duration) time.Duration {
	return least + time.Duration(r.rnd.Int64N(int64(maximum-least)))
}

// run lets time pass: first the model's own events, then the receiver's timer, then the queue.
func (r *run) run(until time.Time) {
	for len(r.result.violations) == 0 {
		next := until
		if at, ok := r.Model.Next(); ok && at.Before(next) {
			next = at
			r.happened = true
		}
		if r.alive && !r.wake.IsZero() && r.wake.Before(next) {
			next = r.wake
		}
		if r.alive && r.poll.Before(next) {
			next = r.poll
		}
		last := len(r.queue) - 1
		if last >= 0 && r.queue[last].at.Before(next) {
			next = r.queue[last].at
		}
		if next.After(r.now) {
			r.now = next
		}
		r.Model.Advance(r.now)
		r.judge.followOwners()
		switch {
		case r.alive && !r.poll.After(r.now):
			r.background()
		case r.alive && !r.wake.IsZero() && !r.wake.After(r.now):
			r.wake = time.Time{}
			r.handle(incident.Ticked{At: incident.At(r.now)})
		case last >= 0 && !r.queue[last].at.After(r.now):
			h := r.queue[last]
			r.queue = r.queue[:last]
			ofThisReceiver := r.alive && h.life == r.life
			if h.life == 0 || ofThisReceiver {
				h.do()
			}
		case !r.now.Before(until):
			return
		}
		r.judge.followOwners()
		if r.seen != nil && r.happened {
			r.happened = false
			r.seen()
		}
	}
}

// background starts the background readings that are due.
func (r *run) background() {
	due, next := r.polls.Due(&r.state, r.now)
	if next.IsZero() {
		next = r.now.Add(time.Hour)
	}
	r.poll = next
	r.perform(due)
}

// boot starts the receiver with the records of the ledger.
func (r *run) boot() {
	r.life++
	r.alive = true
	r.stuck = nil
	r.backlog = nil
	r.wake = time.Time{}
	r.polls = incident.NewBackground()
	r.poll = r.now
	clear(r.asked)
	r.Disconnect()
	r.judge.started = r.now
	r.judge.samples = 0
	r.judge.received = r.now
	r.judge.listings = 0
	records := r.disk.records()
	state, effects, err := incident.Restore(cmp.Or(r.file, r.Config), records, uint64(r.life), r.now) // positive
	if err != nil {
		r.breaks(restores, "%v", err)
		return
	}
	r.trace.add(r.now, "the receiver starts, life %d", r.life)
	r.take(&step{nil, state, effects})
	r.handle(incident.Ticked{At: incident.At(r.now)})
	r.compared(records)
	r.collect()
	r.soon(50*time.Millisecond, r.reconcile)
}

// crash ends the receiver's process and loses what was not synced; it starts again after a while.
func (r *run) crash(down time.Duration) {
	if !r.alive {
		return
	}
	r.noteHead()
	r.trace.add(r.now, "the receiver crashes")
	r.result.crashes++
	r.others++
	r.alive = false
	r.judge.crashed()
	r.after(down, r.boot)
}

// handle takes one step as the driver does: compute state and effects, write the records, replace the state, carry out the
// effects.
func (r *run) handle(e incident.Event) {
	if !r.alive {
		return
	}
	e = r.overloaded(e)
	if r.stuck != nil {
		r.backlog = append(r.backlog, e)
		return
	}
	switch e.(type) {
	case incident.Sampled, incident.VMPolled, incident.IdentityVerified, incident.ReadinessChecked, incident.Inspected:
		r.polls.Answered(e)
		r.poll = r.now
	}
	next, effects := incident.Step(r.state, e)
	s := &step{e, next, effects}
	p := r.point(s)
	if p == "" {
		r.take(s)
		return
	}
	r.result.count(pointsTable, string(p))
	o, ok := r.ambush(p)
	switch {
	case !ok:
		r.take(s)
	case o.Kind == opCrash && o.What == "lost": // the records of the step, with the receiver
		r.crash(o.For)
	case o.Kind == opCrash && o.What == "kept":
		r.dieWriting(s, o.For)
	case o.Kind == opLedger:
		r.apply(o)
		r.take(s)
	default:
		r.take(s)
		r.apply(o)
	}
}

// dieWriting crashes the machine right after a commit. The step counts, although its effects were never carried out: the next
// life continues from it, so the judge must see it.
func (r *run) dieWriting(s *step, down time.Duration) {
	r.disk.commit(s.effects)
	old := r.state
	r.state = s.next
	r.judge.stepped(&old, s)
	r.crash(down)
}

// take writes a step's records, and then lets it take effect.
func (r *run) take(s *step) {
	if r.is(opLedger, "") && slices.ContainsFunc(s.effects, isRecord) {
		r.stuck = new(*s)
		r.soon(commitRetry, r.retry)
		return
	}
	r.disk.commit(s.effects)
	old := r.state
	r.state = s.next
	if r.seen != nil && slices.ContainsFunc(s.effects, writesIncident) {
		r.happened = true
	}
	if r.watch != nil {
		r.watch(old, new(*s))
	}
	r.judge.stepped(&old, s)
	r.perform(s.effects)
}

// isRecord reports whether an effect is written to the ledger.
func isRecord(e incident.Effect) bool {
	switch e.(type) {
	case incident.Put, incident.Delete:
		return true
	}
	return false
}

// writesIncident reports whether an effect is the record of an incident, which people see.
func writesIncident(e incident.Effect) bool {
	p, _ := e.(incident.Put)
	switch p.Value.(type) { // an assertion would copy the incident
	case incident.Incident:
		return true
	}
	return false
}

// written yields the incidents that a step writes to the ledger.
func (s *step) written(yield func(incident.Incident) bool) {
	for _, e := range s.effects {
		if writesIncident(e) && !yield(e.(incident.Put).Value.(incident.Incident)) {
			return
		}
	}
}

// retry writes what could not be written, and then handles the events that arrived meanwhile.
func (r *run) retry() {
	s := r.stuck
	r.stuck = nil
	r.take(s)
	for len(r.backlog) > 0 && r.stuck == nil && r.alive {
		e := r.backlog[0]
		r.backlog = r.backlog[1:]
		r.handle(e)
	}
}

// perform carries out the effects that are not records.
func (r *run) perform(effects []incident.Effect) {
	for _, e := range effects {
		r.judge.inLayer(e)
		switch e := e.(type) {
		case incident.Put, incident.Delete:
		case incident.Read:
			r.look(e)
		case incident.CheckEarly:
			r.checkEarly(e)
		case incident.Sample:
			r.sample(e.Cluster, e.Part)
		case incident.VerifyIdentity:
			r.verify(e.VM)
		case incident.PollVM:
			r.sense(e.Query)
		case incident.Inspect:
			r.inspect(e.Query)
		case incident.Order:
			r.send(e)
		case incident.Wake:
			r.wake = e.When
		case incident.LogLine:
			r.trace.add(r.now, "receiver: %s %v", e.Message, e.Keys)
		case incident.Refusal:
			r.result.count(refusalsTable, e.Guard)
		}
	}
}

// quick is how long a snapshot takes if nothing delays it.
func (r *run) quick() time.Duration { return r.between(4*time.Millisecond, 40*time.Millisecond) }

// look makes a snapshot.
func (r *run) look(e incident.Read) {
	if e.Purpose == incident.Capture {
		r.capture(e)
		return
	}
	var truth *snapshot
	var lab evidence.Reading[bool]
	r.ReadSlowly(gateway.SlowRead{
		Query: e.Query, Quick: r.quick(), After: r.soon,
		Sees: func(turn gateway.Turn) {
			now := r.snapshot(e, turn)
			if truth != nil {
				truth.update(turn, now)
				return
			}
			truth = now
			if e.Identify {
				lab = r.Lab()
			}
		},
		Done: func(snap evidence.Snapshot) {
			r.asked[e.QueryID] = truth
			r.handle(incident.ReadDone{At: incident.At(r.now), Incident: e.Incident, QueryID: e.QueryID, Snapshot: &snap, Lab: lab})
		},
	})
}

// checkEarly makes a snapshot that belongs to no incident.
func (r *run) checkEarly(e incident.CheckEarly) {
	r.soon(max(0, e.NotBefore.Sub(r.now)), func() {
		r.ReadSlowly(gateway.SlowRead{
			Query: e.Query, Quick: r.quick(), After: r.soon,
			Sees: func(turn gateway.Turn) {
				r.judge.early(e, r.snapshot(incident.Read{Query: e.Query, Purpose: incident.Watch}, turn), turn.Takes)
			},
			Done: func(snap evidence.Snapshot) {
				r.handle(incident.CheckedEarly{At: incident.At(r.now), VM: e.Query.VM, Instance: e.Instance, Snapshot: snap})
			},
		})
	})
}

func (r *run) sample(name string, part incident.SamplePart) {
	asked := r.now
	took := r.between(5*time.Millisecond, 50*time.Millisecond)
	if slices.ContainsFunc(r.spec.Nodes, func(n string) bool { return r.Silent(n) }) {
		took = 4 * time.Second
	}
	r.soon(took/2, func() {
		e := incident.Sampled{Cluster: name, Part: part}
		if part != incident.OnlyLists {
			e.Views = r.Sample(asked)
			e.Lab = r.Lab()
		}
		if part != incident.WithoutLists {
			e.VMs = r.ListVMs(asked)
		}
		slow := r.Slowed(evidence.Query{Timeout: time.Minute}, &evidence.Snapshot{Views: e.Views, Copies: e.VMs}, took)
		r.judge.serveSample(e.Views, e.VMs, part == incident.OnlyLists)
		r.soon(max(took, slow)-took/2, func() {
			e.At = incident.At(r.now)
			r.handle(e)
		})
	})
}

// sense makes the background readings of a VM. What does not answer takes its full timeout.
func (r *run) sense(a evidence.Query) {
	took := min(r.between(10*time.Millisecond, 300*time.Millisecond)+r.delay(evidence.FromHosts), a.Timeout)
	guestSilent := a.Includes(evidence.FieldGuest) && r.Manner(r.Leads(a.VM.Name)) != gateway.Answers
	if guestSilent || r.is(opCut, "") {
		took = a.Timeout
	}
	r.soon(took, func() {
		r.handle(incident.VMPolled{At: incident.At(r.now), VMStats: r.Vitals(a)})
	})
}

// capture reads the diagnostics before a destructive action.
func (r *run) capture(e incident.Read) {
	began := r.now
	r.soon(r.between(20*time.Millisecond, e.Query.Timeout), func() {
		why := r.Refusal(e.Query.VM.Name, e.Query.Instance)
		s := evidence.InstanceDiagnostics{Waits: evidence.Reading[[]evidence.Wait]{At: began, Failure: why}}
		b := evidence.Bundle{Started: began, Finished: r.now, Instances: map[string]evidence.InstanceDiagnostics{e.Query.Instance: s}}
		r.handle(incident.ReadDone{At: incident.At(r.now), Incident: e.Incident, QueryID: e.QueryID, Bundle: &b})
	})
}

func (r *run) verify(vm evidence.VM) {
	r.soon(r.between(10*time.Millisecond, 200*time.Millisecond)+r.delay(evidence.FromGuest), func() {
		r.handle(incident.IdentityVerified{At: incident.At(r.now), Identity: r.Identity(vm)})
	})
}

// point identifies a step that crashes can be aimed at, by the records about to be written.
func (r *run) point(s *step) Point {
	for v := range s.written {
		old, existed := r.state.Incidents.Get(v.ID)
		changed := turned(old, v)
		switch {
		case len(changed) > 0:
			return Point(changed[len(changed)-1].State)
		case !existed:
		case old.HealthyAt.IsZero() && !v.HealthyAt.IsZero():
			return onHealthy
		case old.Offer == nil && v.Offer != nil:
			return onOffered
		case old.Offer != nil && v.Phase == incident.Confirming && len(v.Approvals) > len(old.Approvals):
			return onApproved
		}
	}
	return ""
}

// turned lists the actions that are new or have changed their state.
func turned(old, now incident.Incident) []incident.CommandRecord {
	var list []incident.CommandRecord
	for _, a := range now.Commands {
		if !slices.ContainsFunc(old.Commands, func(b incident.CommandRecord) bool { return b.Number == a.Number && b.State == a.State }) {
			list = append(list, a)
		}
	}
	return list
}

// planned reports whether the incident's plan was made at this time.
func planned(i incident.Incident, at time.Time) bool {
	return slices.ContainsFunc(i.Commands, func(a incident.CommandRecord) bool { return a.State == incident.Planned && a.Planned.Equal(at) })
}

// breaks records a broken invariant. The schedule ends there.
func (r *run) breaks(i Invariant, format string, args ...any) {
	if r.overlooksRenamed(i) || r.overlooksSiteChange(i) {
		return
	}
	notAskedFor := r.only != "" && i != r.only
	if r.overlooks(i) || notAskedFor {
		return
	}
	v := Violation{Invariant: i, At: r.now.Sub(epoch), Detail: fmt.Sprintf(format, args...)}
	r.result.violations = append(r.result.violations, v)
	r.trace.add(r.now, "BROKEN: %s", v)
}
