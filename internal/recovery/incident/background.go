package incident

import (
	"hash/fnv"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// How often things are read in the background. A VM is verified again long before the last proof is too old (G33).
const (
	minSamples     = 3
	sampleRetries  = time.Second
	verifyAgain    = 5 * time.Minute
	verifyRetry    = 5 * time.Second
	longestRetry   = 30 * time.Second // after a proof that was slow to fail: the machines or the receiver may be overloaded
	readinessEvery = time.Minute

	pollClusterEvery = time.Minute

	// After a start, the VMs begin one after the other, so that a large site does not open all its connections at once.
	startGap    = 50 * time.Millisecond
	longestRamp = time.Minute

	// yieldFor is how long readiness checks and proofs leave the hosts of a cluster to a new incident. It also limits the delay of each task.
	yieldFor = 2 * time.Minute
)

// Background asks for the readings that no decision waits for: samples of the clusters, background readings and proofs of the
// VMs, and readiness checks. It decides nothing. A driver calls Due regularly, and Answered with every event.
type Background struct {
	// tasks has the tasks of each VM. Those of a cluster have a key without a VM's name.
	tasks map[evidence.VM]*[taskKinds]task
}

// task is one thing that is read regularly.
type task struct {
	inFlight     bool          // it was started and has no answer yet
	startedAt    time.Time     // when it was started last
	answeredAt   time.Time     // when it was answered last; zero before the first answer
	lastDuration time.Duration // from its last start to the answer
	// initialDelay delays the first run only.
	initialDelay time.Duration
	// stagger is the fraction by which the pause after the first run is shorter. That spreads VMs that began together over the interval.
	stagger float64
	// postponed is by how much the next run was put off for an incident.
	postponed time.Duration
}

// What is read regularly: the first three of a cluster, the others of a VM.
const (
	sampling = iota
	listing
	pollingCluster
	pollingVM
	proving
	checkingReadiness
	inspecting
	taskKinds // how many there are
)

// NewBackground is the state after the receiver's start.
func NewBackground() *Background { return &Background{tasks: map[evidence.VM]*[taskKinds]task{}} }

// of returns the tasks of a VM or a cluster, and creates them at the first call.
func (b *Background) of(id evidence.VM) *[taskKinds]task {
	tasks, ok := b.tasks[id]
	if !ok {
		tasks = &[taskKinds]task{}
		b.tasks[id] = tasks
	}
	return tasks
}

// ofVM returns the tasks of a VM, and creates them at the first call. The later the VM's index among all VMs, the later they begin.
// Only the delay of the readiness check comes from the VM's name instead.
func (b *Background) ofVM(id evidence.VM, index, vmCount int) *[taskKinds]task {
	if tasks, ok := b.tasks[id]; ok {
		return tasks
	}
	position := float64(index) / float64(vmCount)
	ramp := min(time.Duration(vmCount)*startGap, longestRamp)
	staggered := task{initialDelay: time.Duration(position * float64(ramp)), stagger: position}
	tasks := &[taskKinds]task{
		pollingVM:         staggered,
		proving:           staggered,
		checkingReadiness: {initialDelay: spread(id)},
		inspecting:        staggered,
	}
	b.tasks[id] = tasks
	return tasks
}

// Answered registers the events that answer a background reading.
func (b *Background) Answered(e Event) {
	switch e := e.(type) {
	case Sampled:
		kind := sampling
		if e.Part == OnlyLists {
			kind = listing
		}
		b.of(evidence.VM{Cluster: e.Cluster})[kind].answered(e.at())
	case ClusterPolled:
		b.of(evidence.VM{Cluster: e.Cluster})[pollingCluster].answered(e.at())
	case VMPolled:
		b.of(e.VMStats.VM)[pollingVM].answered(e.at())
	case IdentityVerified:
		b.of(e.Identity.VM)[proving].answered(e.at())
	case ReadinessChecked:
		b.of(e.VM)[checkingReadiness].answered(e.at())
	case Inspected:
		b.of(e.VM)[inspecting].inFlight = false
	}
}

// answered begins the pause until the task is due again.
func (t *task) answered(now time.Time) {
	next := task{answeredAt: now}
	if t.answeredAt.IsZero() { // only the first pause is shorter
		next.stagger = t.stagger
	}
	if t.inFlight {
		next.lastDuration = now.Sub(t.startedAt)
	}
	*t = next
}

// Due asks for what is due now. next is when the next reading will be due, if nothing is answered until then.
func (b *Background) Due(s *State, now time.Time) (effects []Effect, next time.Time) {
	round := schedulerRun{s: s, now: now, urgent: s.urgent(now)}
	for _, name := range sortedKeys(s.Clusters) {
		if s.watched(name) > 0 {
			round.askCluster(name, b.of(evidence.VM{Cluster: name}))
		}
	}
	index := 0
	for key, vm := range s.VMs.byID.all() {
		id := evidence.VM(key)
		if inventoried, ok := s.inventory(id); ok {
			round.askVM(id, vm, inventoried, b.ofVM(id, index, s.VMs.Len()))
		}
		index++
	}
	return round.effects, round.next
}

// schedulerRun is one run of Background.Due.
type schedulerRun struct {
	s      *State
	now    time.Time
	urgent map[string]bool // the clusters whose hosts are left to an incident

	effects []Effect
	next    time.Time // when the next task will be due
}

// startIfDue marks a task as in flight if it is due, and reports whether it did. The caller must then ask for the reading. The initial
// delay counts from first. A task that is not due yet may become the next one to wake up for.
func (r *schedulerRun) startIfDue(t *task, every time.Duration, first time.Time) bool {
	if t.inFlight {
		return false
	}
	due := first.Add(t.initialDelay)
	if !t.answeredAt.IsZero() {
		pause := every - time.Duration(t.stagger*float64(every))
		due = t.answeredAt.Add(pause + t.postponed)
	}
	if r.now.Before(due) {
		if r.next.IsZero() || due.Before(r.next) {
			r.next = due
		}
		return false
	}
	t.inFlight = true
	t.startedAt = r.now
	return true
}

// startUnlessUrgent is startIfDue for a task that can wait while an incident needs the hosts. The task is put off by whole minutes, so
// that the VMs stay spread. It may still be due after that, which is why this is a loop.
func (r *schedulerRun) startUnlessUrgent(t *task, id evidence.VM, every time.Duration, first time.Time) bool {
	for r.startIfDue(t, every, first) {
		if !r.mustPostpone(t, id) {
			return true
		}
		t.inFlight = false // startIfDue has set it, but the task is not started after all
		t.postponed += readinessEvery
	}
	return false
}

// mustPostpone reports whether a task that is due is put off for an incident. The first run of a task is never put off. Nor is the
// readiness check of a VM that has an incident itself, because that check lists the actions by hand.
func (r *schedulerRun) mustPostpone(t *task, id evidence.VM) bool {
	firstTime := t.answeredAt.IsZero()
	if !r.urgent[id.Cluster] || firstTime {
		return false
	}
	return t.postponed < yieldFor && !r.s.busy(id)
}

// askCluster asks for the readings of a cluster that are due.
func (r *schedulerRun) askCluster(name string, tasks *[taskKinds]task) {
	sample := Sample{Cluster: name}
	if r.s.entryHas(name, config.LayerCluster) && r.s.Config.Cluster(name).HasStandaloneVMs() {
		sample.Part = WithoutLists
		r.askSample(&tasks[listing], Sample{Cluster: name, Part: OnlyLists}, r.s.Clusters[name].listings)
	}
	r.askSample(&tasks[sampling], sample, r.s.Clusters[name].Samples)
	if r.s.entryHas(name, config.LayerCluster) && r.startIfDue(&tasks[pollingCluster], pollClusterEvery, r.s.Started) {
		r.effects = append(r.effects, PollCluster{Cluster: name})
	}
}

// askSample asks for a sample if it is due. taken is how many have counted so far.
func (r *schedulerRun) askSample(t *task, sample Sample, taken int) {
	every := r.s.Config.Receiver.SampleInterval
	if taken < minSamples { // before that, no action is possible
		every = min(sampleRetries, every)
	}
	if r.startIfDue(t, every, r.s.Started) {
		r.effects = append(r.effects, sample)
	}
}

// askVM asks for the readings of a VM that are due.
func (r *schedulerRun) askVM(id evidence.VM, vm *VM, inventoried *config.VirtualMachine, tasks *[taskKinds]task) {
	pollEvery := vm.pollEvery(tasks[pollingVM].answeredAt, r.s.Config.Receiver.SampleInterval)
	if r.startIfDue(&tasks[pollingVM], pollEvery, r.s.Started) {
		r.effects = append(r.effects, r.stepper().pollOf(id, vm, inventoried))
	}
	inspectFrom := r.s.inspectFrom(id)
	if !inspectFrom.IsZero() {
		// Answered keeps no time for an inspection. So each one has the initial delay, which spreads the VMs.
		if r.startIfDue(&tasks[inspecting], 0, inspectFrom) {
			r.effects = append(r.effects, r.stepper().inspectOf(id, vm, inventoried))
		}
	}
	if r.startReadinessIfDue(id, vm, tasks) {
		r.effects = append(r.effects, r.stepper().readinessCheckOf(id, inventoried))
	}
	if r.startProofIfDue(id, vm, inventoried, &tasks[proving]) {
		r.effects = append(r.effects, VerifyIdentity{VM: id})
	}
}

// stepper makes the queries, on its own copy of the state.
func (r *schedulerRun) stepper() *stepper { return &stepper{s: *r.s, now: r.now} }

// startReadinessIfDue is startIfDue for the readiness check of a VM. The first check waits for the hold-off and for the first proof of
// the VM's identity, because before those it could only find that the VM is not ready.
func (r *schedulerRun) startReadinessIfDue(id evidence.VM, vm *VM, tasks *[taskKinds]task) bool {
	check := &tasks[checkingReadiness]
	proof := &tasks[proving]
	first := r.s.Started.Add(r.s.Config.Receiver.HoldOff)
	// preflight starts a new Background for each step, so only the state shows its proofs.
	unverified := proof.answeredAt.IsZero() && !vm.Identity.At.After(r.s.Started)
	firstIsDue := check.answeredAt.IsZero() && !r.now.Before(first.Add(check.initialDelay))
	if firstIsDue && unverified && !r.s.busy(id) {
		// The check is due again a second from now, plus a part of the proof's delay, which keeps the VMs of a large site spread.
		check.initialDelay = r.now.Sub(first) + time.Second + proof.initialDelay/2
	}
	return r.startUnlessUrgent(check, id, readinessEvery, first)
}

// startProofIfDue is startIfDue for the proof of a VM's identity.
func (r *schedulerRun) startProofIfDue(id evidence.VM, vm *VM, inventoried *config.VirtualMachine, proof *task) bool {
	// While an incident is being handled, a healthy VM looks different.
	mustWait := r.s.busy(id) && !r.s.awaitsNewNames(id)
	if proof.inFlight || mustWait {
		return false
	}
	identity := &vm.Identity
	matchesConfig := identity.Binding.Names.Equal(r.s.names[inventoried]) && !lacksService(*identity, inventoried)
	proven := identity.Complete() && matchesConfig && !r.s.otherCopyRuns(id)
	renewalFailed := proof.answeredAt.After(identity.At.Add(verifyAgain))
	if proven && !renewalFailed {
		return r.startUnlessUrgent(proof, id, vm.verifyEvery(), r.s.Started)
	}
	// This retry is never put off, because an incident may need the proof.
	retry := min(max(verifyRetry, 2*proof.lastDuration), longestRetry)
	return r.startIfDue(proof, retry, r.s.Started)
}

// verifyEvery is the time between two complete proofs. It is short once an instance accepts logins that the last proof could not read.
func (vm *VM) verifyEvery() time.Duration {
	for instance := range vm.Identity.Unread {
		if vm.Answers[instance].Up.After(vm.Identity.At) {
			return longestRetry
		}
	}
	return verifyAgain
}

// urgent lists the clusters in which an incident waits for readings that decide about a command: it is new and has sent none, or is acting.
func (s *State) urgent(now time.Time) map[string]bool {
	var clusters map[string]bool
	for i := range s.Incidents.Open() {
		if !i.pending() {
			continue
		}
		isNew := i.Phase.deciding() && now.Sub(i.OpenedAt) < yieldFor
		if isNew || i.Phase == Acting {
			if clusters == nil {
				clusters = map[string]bool{}
			}
			clusters[i.Cluster] = true
		}
	}
	return clusters
}

// busy reports whether an open incident of a VM or one of its SQL Servers is still being handled.
func (s *State) busy(id evidence.VM) bool {
	ids, _ := s.Incidents.byVM.get(machine(id))
	return slices.ContainsFunc(ids, func(incidentID string) bool {
		i, _ := s.Incidents.byID.get(idKey(incidentID))
		return i.pending() && !i.Fault.OfService()
	})
}

// spread uses the names of the VMs to spread their readiness checks over a minute.
func spread(id evidence.VM) time.Duration {
	h := fnv.New32a()
	h.Write([]byte(id.String()))
	return readinessEvery * time.Duration(h.Sum32()%60) / 60
}

// readinessCheckOf asks for the readiness check of a VM.
func (st *stepper) readinessCheckOf(id evidence.VM, inventoried *config.VirtualMachine) CheckReadiness {
	return CheckReadiness{VM: id, Queries: func() []evidence.Query { return st.readinessQueries(id, inventoried) }}
}
