package preflight

import (
	"context"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/gateway"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// The limits of the readiness check on a quick Windows; see pace.
const (
	sampleTimeout = 5 * time.Second
	verifyTimeout = time.Minute // a large cluster takes seconds to list its resources
	readMargin    = 100 * time.Millisecond
	// readTimeout is more than the receiver gives an answer: here, many VMs are asked at the same time.
	readTimeout = 10 * time.Second
	// vmsAtOnce bounds how many VMs are read at the same time. Each read asks the whole cluster.
	vmsAtOnce = 4
	// askAgainFor is how long answers that come too late are asked for again.
	askAgainFor = time.Minute
)

// notAboutSetup selects the verdicts that are no fault of the setup. They can only pass while the receiver runs, or an operator wants them.
const notAboutSetup = guard.WhoMayAct | guard.Starting | guard.NeededLater

// readiness makes findings of what judgeVMs returns.
func (c *checks) readiness(ctx context.Context) {
	if s := c.judgeVMs(ctx); s != nil {
		s.addFindings(nil)
	}
}

// judgeVMs lets the receiver's own logic judge each VM as if the receiver ran and all were healthy: it reads what the safety checks need,
// and asks each of them about each action of the policy. Nothing here can send a command: answer carries out only four kinds of
// reads. judgeVMs returns nil if the safety checks could not be prepared.
func (c *checks) judgeVMs(ctx context.Context) *stepper {
	// Started so long ago that the hold-off is over.
	started := time.Now().Add(-c.config.Receiver.HoldOff - 2*time.Minute)
	state, _, err := incident.Restore(c.config, nil, 1, started)
	if err != nil {
		c.found.skip(Unchecked{checkReadiness, "the safety checks could not be prepared: " + err.Error()})
		return nil
	}
	s := &stepper{checks: c, state: state, slow: map[evidence.VM]bool{}}
	const locating = "locating the VMs"
	// The safety checks want three samples of each cluster. The third is taken in the loop.
	s.read(ctx, locating, isSample)
	s.read(ctx, locating, isSample)
	end := time.Now().Add(askAgainFor)
	for {
		// Each step needs the answers of the one before.
		s.read(ctx, locating, isSample)
		s.read(ctx, "verifying the VMs", s.verifiesVM)
		s.read(ctx, "verifying slow VMs", s.verifiesVMAgain) // the second try of a slow guest gets more time
		s.read(ctx, "reading the VMs", s.pollsPendingVM)
		s.read(ctx, "running the safety checks", s.judgesPendingVM)
		outOfTime := time.Now().After(end) || ctx.Err() != nil
		if outOfTime || !s.anyBlockedAndSlow() {
			break
		}
	}
	return s
}

// isSample and the following methods select the reads of each step of judgeVMs.
func isSample(e incident.Effect) bool {
	_, ok := e.(incident.Sample)
	return ok
}

func (s *stepper) verifiesVM(e incident.Effect) bool {
	verify, ok := e.(incident.VerifyIdentity)
	return ok && s.needsVerification(verify.VM)
}

func (s *stepper) verifiesVMAgain(e incident.Effect) bool {
	verify, ok := e.(incident.VerifyIdentity)
	return ok && s.needsVerification(verify.VM) && s.canEvaluate(verify.VM)
}

func (s *stepper) pollsPendingVM(e incident.Effect) bool {
	poll, ok := e.(incident.PollVM)
	return ok && s.needsJudging(poll.Query.VM)
}

func (s *stepper) judgesPendingVM(e incident.Effect) bool {
	run, ok := e.(incident.CheckReadiness)
	return ok && s.needsJudging(run.VM)
}

// The limits of waiting for the receiver's own results.
const (
	// followFor is more than a minute, after which the receiver checks a VM again.
	followFor = 80 * time.Second
	lookEvery = 500 * time.Millisecond
)

// followReceiver takes the results of the safety checks from the running receiver, which runs them every minute anyway. A problem from
// before this run may be fixed already, so it waits for newer results. It also waits for the alert Watchdog, and notes if none arrives.
func (c *checks) followReceiver(ctx context.Context, state func() *incident.State, began time.Time) {
	s := &stepper{checks: c, state: *state()}
	complete := func() bool { return s.receivedWatchdog() && len(s.withoutCurrentResult(began)) == 0 }
	since := time.Now()
	timeLeft := func() bool { return time.Since(since) < followFor+s.longestCheck() && ctx.Err() == nil }
	for !complete() && timeLeft() {
		select {
		case <-ctx.Done():
		case <-time.After(lookEvery):
		}
		s.state = *state()
	}
	if !s.receivedWatchdog() {
		at := "receiver.webhook"
		c.found.add(noWatchdog, Location{Name: at, Detail: "the alert Watchdog is missing"}, at)
	}
	outdated := s.withoutCurrentResult(began)
	s.addFindings(outdated)
	if len(outdated) > 0 {
		c.found.skip(Unchecked{checkReadiness, "Hypervigil has not run its safety checks in the last minute for " + vmList(outdated) +
			". It does not run them during an incident."})
	}
}

// listedVMs yields the VMs of the configuration that is checked. The receiver also knows removed VMs, and those of a later reload.
func (s *stepper) listedVMs() iter.Seq2[evidence.VM, incident.VM] {
	return func(yield func(evidence.VM, incident.VM) bool) {
		for id, vm := range s.state.VMs.All() {
			listed := s.config.VirtualMachine(id.Cluster, id.Name) != nil
			if listed && !yield(id, vm) {
				return
			}
		}
	}
}

// longestCheck is how long the slowest of the receiver's last readiness checks took.
func (s *stepper) longestCheck() (longest time.Duration) {
	for _, vm := range s.listedVMs() {
		longest = max(longest, vm.Readiness.Took)
	}
	return longest
}

// receivedWatchdog reports whether the alert Watchdog, which Alertmanager sends every minute, has arrived since the start and is not
// missing.
func (s *stepper) receivedWatchdog() bool {
	_, missing := s.state.WatchdogAge(time.Now())
	return !missing && s.state.LastWatchdog.After(s.state.Started)
}

// withoutCurrentResult lists the VMs without a result that counts. A result counts if it is newer than the beginning of this run, or if it
// was good within the minute before.
func (s *stepper) withoutCurrentResult(began time.Time) []evidence.VM {
	var list []evidence.VM
	for id, vm := range s.listedVMs() {
		if s.vmOrNodeHasError(id) {
			continue
		}
		at := vm.Readiness.At
		recentlyGood := len(blockingVerdicts(vm.Readiness)) == 0 && at.After(began.Add(-time.Minute))
		if !recentlyGood && !at.After(began) {
			list = append(list, id)
		}
	}
	return list
}

// vmList lists VMs for a sentence.
func vmList(vms []evidence.VM) string {
	list := make([]string, len(vms))
	for n, id := range vms {
		list[n] = id.String()
	}
	return shortList(list)
}

// stepper drives incident.Step with the answers of one kind of reads after the other.
type stepper struct {
	*checks
	machines gateway.MachineChecker
	mu       sync.Mutex
	state    incident.State
	slow     map[evidence.VM]bool // whose SQL Server did not answer the last login in time
}

// read carries out what the receiver would read in the background now, as far as it is wanted, and gives the answers to incident.Step.
// step names the work in the progress report.
func (s *stepper) read(ctx context.Context, step string, wanted func(incident.Effect) bool) {
	due, _ := incident.NewBackground().Due(&s.state, time.Now())
	due = slices.DeleteFunc(due, func(e incident.Effect) bool { return !wanted(e) })
	s.eachWithProgress(step, vmsAtOnce, len(due), func(n int) {
		answer := s.answer(ctx, due[n])
		s.mu.Lock()
		defer s.mu.Unlock()
		s.state, _ = incident.Step(s.state, answer)
	})
}

// answer carries out one read.
func (s *stepper) answer(ctx context.Context, e incident.Effect) incident.Event {
	now := func() incident.At { return incident.At(time.Now()) }
	switch e := e.(type) {
	case incident.Sample:
		ctx, cancel := context.WithTimeout(ctx, s.pace.extend(sampleTimeout))
		defer cancel()
		var vms evidence.HostLists
		if e.Part != incident.WithoutLists {
			vms = s.gateway.ListVMs(ctx, e.Cluster)
		}
		if e.Part == incident.OnlyLists {
			return incident.Sampled{At: now(), Cluster: e.Cluster, Part: e.Part, VMs: vms}
		}
		views := s.gateway.Sample(ctx, e.Cluster)
		lab := evidence.Reading[bool]{At: time.Now()}
		var err error
		if lab.Value, err = s.gateway.IsLab(ctx, e.Cluster); err != nil {
			lab.Failure = dial.Other
			lab.Detail = err.Error()
		}
		return incident.Sampled{At: now(), Cluster: e.Cluster, Part: e.Part, Views: views, VMs: vms, Lab: lab}
	case incident.VerifyIdentity:
		ctx, cancel := context.WithTimeout(ctx, s.pace.extend(verifyTimeout))
		defer cancel()
		identity := s.gateway.VerifyIdentity(ctx, e.VM)
		return incident.IdentityVerified{At: now(), Identity: identity}
	case incident.PollVM:
		e.Query.Timeout = s.pace.extend(e.Query.Timeout)
		ctx, cancel := context.WithTimeout(ctx, e.Query.Limit())
		defer cancel()
		return incident.VMPolled{At: now(), VMStats: s.gateway.PollVM(ctx, e.Query)}
	case incident.CheckReadiness:
		machines := s.checkMachines(ctx, e.VM)
		snapshots := s.readSnapshots(ctx, e)
		s.recordWhetherSlow(e.VM, snapshots)
		return incident.ReadinessChecked{At: now(), VM: e.VM, Snapshots: snapshots, Machines: machines}
	}
	return incident.Ticked{At: now()} // not reached, because judgeVMs selects only the reads above
}

// readSnapshots runs all queries of a readiness check at the same time, and returns the snapshots in the order of the queries.
func (s *stepper) readSnapshots(ctx context.Context, check incident.CheckReadiness) []evidence.Snapshot {
	queries := check.Queries()
	snapshots := make([]evidence.Snapshot, len(queries))
	var reads sync.WaitGroup
	for n, query := range queries {
		reads.Go(func() {
			query.Timeout = readTimeout
			// Preflight checks Alertmanager separately. So the alert is not read, and the snapshot gets an empty reading without a failure.
			query.Fields = slices.DeleteFunc(query.Fields, func(f evidence.Field) bool { return f == evidence.FieldAlert })
			ctx, cancel := context.WithTimeout(ctx, query.Limit()+readMargin)
			defer cancel()
			snapshots[n] = s.gateway.Read(ctx, query)
			snapshots[n].Alert = evidence.Reading[evidence.Alert]{At: time.Now()}
		})
	}
	reads.Wait()
	return snapshots
}

// recordWhetherSlow stores whether a login to a SQL Server of the VM timed out. judgeVMs asks a slow VM again if it is blocked.
func (s *stepper) recordWhetherSlow(id evidence.VM, snapshots []evidence.Snapshot) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.slow[id] = slices.ContainsFunc(snapshots, func(snapshot evidence.Snapshot) bool {
		return guard.Hangs(snapshot.Login) || snapshot.Login.Value.Reason == dial.TCPTimeout
	})
}

// checkMachines measures how long the final checks take on the machines that a VM needs, and reads the rights there. It leaves out the
// machines that were just checked for another VM.
func (s *stepper) checkMachines(ctx context.Context, id evidence.VM) []evidence.MachineReadiness {
	s.mu.Lock()
	due := s.state.MachinesDue(id, time.Now())
	s.mu.Unlock()
	return s.machines.Run(ctx, s.gateway.Read, due)
}

// needsVerification reports whether it is still unknown if the names of a VM lead to one machine, and its guest can be asked. Silent guests
// are left out, because waiting for each of some hundreds takes long.
func (s *stepper) needsVerification(id evidence.VM) bool {
	vm, _ := s.state.VMs.Get(id)
	undecided := !vm.Identity.Complete() && len(vm.Identity.Differs) == 0
	return undecided && !s.found.hasConnectionFinding(id.String())
}

// needsJudging reports whether a VM has yet to pass the safety checks. A VM with an error is left out, because the safety checks would
// only find the same error again.
func (s *stepper) needsJudging(id evidence.VM) bool {
	vm, _ := s.state.VMs.Get(id)
	passed := !vm.Readiness.At.IsZero() && len(blockingVerdicts(vm.Readiness)) == 0
	return s.canEvaluate(id) && !passed
}

// canEvaluate reports whether the safety checks can say anything new about a VM.
func (s *stepper) canEvaluate(id evidence.VM) bool {
	vm, _ := s.state.VMs.Get(id)
	return len(vm.Identity.Differs) == 0 && !s.vmOrNodeHasError(id)
}

// anyBlockedAndSlow reports whether a VM is blocked and its SQL Server did not answer a login in time.
func (s *stepper) anyBlockedAndSlow() bool {
	for id := range s.listedVMs() {
		if s.slow[id] && s.needsJudging(id) {
			return true
		}
	}
	return false
}

// addFindings makes the findings about all VMs except the given ones.
func (s *stepper) addFindings(except []evidence.VM) {
	var evaluable []evidence.VM // listed first, because a new finding changes what canEvaluate reports
	for id := range s.listedVMs() {
		if !slices.Contains(except, id) && s.canEvaluate(id) {
			evaluable = append(evaluable, id)
		}
	}
	for id, vm := range s.listedVMs() {
		if s.found.has(wrongLayer, func(p Location) bool { return p.Name == id.String() }) {
			continue // that is the difference
		}
		for _, d := range vm.Identity.Differs {
			s.found.add(anotherMachine, Location{Name: id.String(), Detail: oneLine(d)}, id.Name)
		}
	}
	for _, id := range evaluable {
		vm, _ := s.state.VMs.Get(id)
		if vm.Readiness.At.IsZero() {
			s.found.skip(Unchecked{checkReadiness, "The safety checks of " + id.String() + ", because its readings did not end."})
		}
		for _, v := range blockingVerdicts(vm.Readiness) {
			s.noteBlockedVM(id, v)
		}
		for _, a := range vm.Readiness.Rungs {
			if a.Fault.OfService() {
				s.noteBlockedService(id, a)
			}
			if v, ok := guard.Find(a.Verdicts, guard.NeededLater); ok {
				s.found.add(rightsLater(wordsOf(s.config.Cluster(id.Cluster).RunsOn)), Location{Name: id.String(), Detail: oneLine(v.Detail)}, id.Name)
			}
		}
	}
}

// blockingVerdicts lists what blocks an action of a VM or its SQL Servers.
func blockingVerdicts(r incident.Readiness) []guard.Verdict {
	var list []guard.Verdict
	for _, a := range r.Rungs {
		if a.Fault.OfService() {
			continue // noteBlockedService reports these
		}
		if class, _ := guard.ClassOf(a.Fault); class.Starved {
			continue // how busy a host is takes a while to measure, and is different at night
		}
		for _, v := range a.Verdicts {
			if blocks(v) {
				list = append(list, v)
			}
		}
	}
	return list
}

// blocks reports whether a safety check stands in the way, and not only because the receiver does not run.
func blocks(v guard.Verdict) bool {
	return v.Stops() && !v.Means(notAboutSetup)
}
