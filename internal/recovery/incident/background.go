package incident

import (
	"hash/fnv"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
)

// How often things are read in the background. A VM is verified again long before the last proof is too old (G33).
const (
	minSamples    = 3
	sampleRetries = time.Second
	verifyAgain   = 5 * time.Minute
	verifyRetry   = 5 * time.Second
	longestRetry  = 30 * time.Second // after a proof that was slow to fail: the machines or the receiver may be overloaded
	rehearseEvery = time.Minute

	pollClusterEvery = time.Minute

	// After a start, the VMs begin one after the other, so that a large site does not open all its connections at once.
	startGap    = 50 * time.Millisecond
	longestRamp = time.Minute

	// yieldFor is how long readiness checks and proofs leave the hosts of a cluster to a new incident. None is put off for longer than that.
	yieldFor = 2 * time.Minute
)

// Background asks for the readings that no decision waits for: samples of the clusters, background readings and proofs of the
// VMs, and readiness checks. It decides nothing. A driver calls Due regularly, and Answered with every event.
type Background struct {
	// chores are those of each VM and, without a VM's name, of each cluster.
	chores map[evidence.VM]*[chores]chore
}

// chore is one thing that is read regularly.
type chore struct {
	asked bool          // and not answered yet
	last  time.Time     // when it was answered last; zero before that
	delay time.Duration // of the first time; it counts only until then
	// sooner shortens the first pause by this part of it. VMs that began together are spread over the whole interval from then on.
	sooner float64
	// skipped is by how much it was put off since last, for an incident.
	skipped time.Duration
	began   time.Time     // when it was asked for last
	took    time.Duration // until the last answer
}

// What is read regularly: the first two of a cluster, the others of a VM.
const (
	sampling = iota
	pollingCluster
	pollingVM
	proving
	rehearsing
	inspecting
	chores
)

// NewBackground is the state after the receiver's start.
func NewBackground() *Background { return &Background{chores: map[evidence.VM]*[chores]chore{}} }

// of are the chores of a VM or a cluster.
func (b *Background) of(id evidence.VM) *[chores]chore {
	c, ok := b.chores[id]
	if !ok {
		c = &[chores]chore{}
		b.chores[id] = c
	}
	return c
}

// ofVM are the chores of the nth of all VMs.
func (b *Background) ofVM(id evidence.VM, n, all int) *[chores]chore {
	if _, ok := b.chores[id]; !ok {
		position := float64(n) / float64(all)
		ramp := min(time.Duration(all)*startGap, longestRamp)
		first := chore{delay: time.Duration(position * float64(ramp)), sooner: position}
		*b.of(id) = [chores]chore{pollingVM: first, proving: first, rehearsing: {delay: spread(id)}, inspecting: first}
	}
	return b.of(id)
}

// Answered registers the events that answer a background reading.
func (b *Background) Answered(e Event) {
	done := func(id evidence.VM, kind int) {
		c := &b.of(id)[kind]
		if !c.last.IsZero() {
			c.sooner = 0
		}
		took := e.at().Sub(c.began)
		if !c.asked {
			took = 0
		}
		*c = chore{last: e.at(), sooner: c.sooner, took: took}
	}
	switch e := e.(type) {
	case Sampled:
		done(evidence.VM{Cluster: e.Cluster}, sampling)
	case ClusterPolled:
		done(evidence.VM{Cluster: e.Cluster}, pollingCluster)
	case VMPolled:
		done(e.VMStats.VM, pollingVM)
	case IdentityVerified:
		done(e.Identity.VM, proving)
	case DryRunDone:
		done(e.VM, rehearsing)
	case Inspected:
		b.of(e.VM)[inspecting].asked = false
	}
}

// Due asks for what is due now. next is when the next reading will be due, if nothing is answered until then.
func (b *Background) Due(s *State, now time.Time) (query []Effect, next time.Time) {
	round := choreRound{s: s, now: now, urgent: s.urgent(now)}
	for _, name := range sortedKeys(s.Clusters) {
		if s.watched(name) > 0 {
			round.askCluster(name, b.of(evidence.VM{Cluster: name}))
		}
	}
	n := -1
	for key, vm := range s.VMs.byID.all() {
		id := evidence.VM(key)
		n++
		if inventoried, ok := s.inventory(id); ok {
			round.askVM(id, vm, inventoried, b.ofVM(id, n, s.VMs.Len()))
		}
	}
	return round.asked, round.next
}

// choreRound is one run of Background.Due.
type choreRound struct {
	s      *State
	now    time.Time
	urgent map[string]bool // the clusters whose hosts are left to an incident

	asked []Effect
	next  time.Time // when the first chore that is not due yet will be
}

// take reports whether a chore is due, and then marks it as asked for. Its first time counts from first.
func (r *choreRound) take(c *chore, every time.Duration, first time.Time) bool {
	if c.asked {
		return false
	}
	due := first.Add(c.delay)
	if !c.last.IsZero() {
		pause := every - time.Duration(c.sooner*float64(every))
		due = c.last.Add(pause + c.skipped)
	}
	if r.now.Before(due) {
		if r.next.IsZero() || due.Before(r.next) {
			r.next = due
		}
		return false
	}
	c.asked = true
	c.began = r.now
	return true
}

// takeUnlessUrgent is take for a chore that can wait for an incident. It is put off by whole minutes, so that the VMs stay spread.
func (r *choreRound) takeUnlessUrgent(c *chore, id evidence.VM, every time.Duration, first time.Time) bool {
	for r.take(c, every, first) {
		if !r.yields(c, id) {
			return true
		}
		c.asked = false
		c.skipped += rehearseEvery
	}
	return false
}

// yields reports whether a chore that is due is put off for an incident. Its first time never is. Neither is the check of a VM with an
// incident, because that check lists the actions by hand.
func (r *choreRound) yields(c *chore, id evidence.VM) bool {
	firstTime := c.last.IsZero()
	if !r.urgent[id.Cluster] || firstTime {
		return false
	}
	return c.skipped < yieldFor && !r.s.busy(id)
}

// askCluster asks for the readings of a cluster that are due.
func (r *choreRound) askCluster(name string, c *[chores]chore) {
	every := r.s.Config.Receiver.SampleInterval
	if r.s.Clusters[name].Samples < minSamples { // before that, no action is possible
		every = min(sampleRetries, every)
	}
	if r.take(&c[sampling], every, r.s.Started) {
		r.asked = append(r.asked, Sample{Cluster: name})
	}
	if r.take(&c[pollingCluster], pollClusterEvery, r.s.Started) {
		r.asked = append(r.asked, PollCluster{Cluster: name})
	}
}

// askVM asks for the readings of a VM that are due.
func (r *choreRound) askVM(id evidence.VM, vm *VM, inventoried *config.VirtualMachine, c *[chores]chore) {
	pollEvery := vm.pollEvery(c[pollingVM].last, r.s.Config.Receiver.SampleInterval)
	if r.take(&c[pollingVM], pollEvery, r.s.Started) {
		r.asked = append(r.asked, r.stepper().senseOf(id, vm, inventoried))
	}
	inspectFrom := r.s.inspectFrom(id)
	if !inspectFrom.IsZero() && r.take(&c[inspecting], 0, inspectFrom) { // each inspection counts as the first, so the VMs are spread
		r.asked = append(r.asked, r.stepper().inspectOf(id, vm, inventoried))
	}
	if r.takeReadiness(id, vm, c) {
		r.asked = append(r.asked, r.stepper().dryRunOf(id, inventoried))
	}
	if r.takeProof(id, vm, inventoried, &c[proving]) {
		r.asked = append(r.asked, VerifyIdentity{VM: id})
	}
}

// stepper makes the queries, on its own copy of the state.
func (r *choreRound) stepper() *stepper { return &stepper{s: *r.s, now: r.now} }

// takeReadiness is take for the readiness check of a VM. The first one waits for the hold-off and for the first proof, because its
// result is known until then.
func (r *choreRound) takeReadiness(id evidence.VM, vm *VM, c *[chores]chore) bool {
	check := &c[rehearsing]
	proof := &c[proving]
	first := r.s.Started.Add(r.s.Config.Receiver.HoldOff)
	// preflight starts a new Background for each step, so only the state shows its proofs.
	unverified := proof.last.IsZero() && !vm.Identity.At.After(r.s.Started)
	firstIsDue := check.last.IsZero() && !r.now.Before(first.Add(check.delay))
	if firstIsDue && unverified && !r.s.busy(id) {
		check.delay = r.now.Sub(first) + time.Second + proof.delay/2 // the VMs of a large site stay spread
	}
	return r.takeUnlessUrgent(check, id, rehearseEvery, first)
}

// takeProof is take for the proof of a VM's identity.
func (r *choreRound) takeProof(id evidence.VM, vm *VM, inventoried *config.VirtualMachine, proof *chore) bool {
	if proof.asked || r.s.busy(id) { // an incident is being handled, and a healthy VM looks different meanwhile
		return false
	}
	identity := &vm.Identity
	proven := identity.Complete() && identity.Binding.Names.Equal(r.s.names[inventoried]) && !lacksService(*identity, inventoried)
	renewalFailed := proof.last.After(identity.At.Add(verifyAgain))
	if proven && !renewalFailed {
		return r.takeUnlessUrgent(proof, id, verifyAgain, r.s.Started)
	}
	// This does not yield, because an incident may need the proof.
	retry := min(max(verifyRetry, 2*proof.took), longestRetry)
	return r.take(proof, retry, r.s.Started)
}

// urgent lists the clusters in which an incident waits for readings that decide about a command: it is new and has sent none, or is acting.
func (s *State) urgent(now time.Time) map[string]bool {
	var clusters map[string]bool
	for i := range s.Incidents.Open() {
		if !i.pending() {
			continue
		}
		isNew := i.Phase.looksFor() && now.Sub(i.OpenedAt) < yieldFor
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
	ids, _ := s.Incidents.of.get(machine(id))
	return slices.ContainsFunc(ids, func(id string) bool {
		i, _ := s.Incidents.byID.get(name(id))
		return i.pending() && !i.Fault.OfService()
	})
}

// spread uses the names of the VMs to spread their readiness checks over a minute.
func spread(id evidence.VM) time.Duration {
	h := fnv.New32a()
	h.Write([]byte(id.String()))
	return rehearseEvery * time.Duration(h.Sum32()%60) / 60
}

// dryRunOf is the readiness check of a VM.
func (st *stepper) dryRunOf(id evidence.VM, inventoried *config.VirtualMachine) DryRun {
	return DryRun{VM: id, Queries: func() []evidence.Query { return st.dryRunQueries(id, inventoried) }}
}

// pollEvery is the time between the last background reading and the next one. Idle disks have to prove that a guest is dead (G8). So
// the next reading comes earlier as soon as the heartbeat is lost, and when the disks have been idle for long enough.
func (vm *VM) pollEvery(last time.Time, interval time.Duration) time.Duration {
	if e, lost := vm.early[evidence.NoInstance]; lost && last.Before(e.Since) {
		return 0
	}
	idle := vm.VMStats.Disks.At.After(vm.VMStats.StillSince)
	left := vm.VMStats.StillSince.Add(guard.GuestSpan).Sub(last)
	if idle && left > 0 {
		return min(left, interval)
	}
	return interval
}

// lifeless reports whether an incident is about a guest that did not answer last.
func (i *Incident) lifeless() bool {
	if !i.class().GuestDead || i.begun() || len(i.Snapshots) == 0 {
		return false
	}
	newest := i.Snapshots[len(i.Snapshots)-1]
	return !newest.Guest.Known() && !newest.Login.Value.Up
}

// senseOf is the background reading of a VM. It continues during an incident, because its results are evidence as well. If the guest has
// lost its heartbeat or did not answer when the fault was checked, only its host is asked. The guest would delay the answer until the
// time-out.
func (st *stepper) senseOf(id evidence.VM, vm *VM, inventoried *config.VirtualMachine) PollVM {
	query := evidence.Query{VM: id, VMID: vm.Identity.Binding.VMID, Timeout: max(senseTimeout, 2*st.s.exporterTimeouts.login)}
	if st.now.Sub(vm.VMStats.PlannedShutdown.At) >= plannedShutdownEvery {
		query.EventsSince = st.earliestInGuest(st.now.Add(-senseEvents))
	}
	query.Fields = []evidence.Field{evidence.FieldHost}
	if _, lost := vm.early[evidence.NoInstance]; !lost && !st.hasOpen(id, (*Incident).lifeless) {
		query.Fields = append(query.Fields, evidence.FieldGuest)
		query.ExtraGuestTimeout = vm.usual.extraTimeout()
	} else {
		query.ExtraTimeout = deadGuestTimeout
	}
	if owners := st.s.Clusters[id.Cluster].Owners[inventoried.GroupName()]; len(owners) > 0 {
		query.Owner = owners[len(owners)-1].Node
	}
	return PollVM{Query: query}
}
