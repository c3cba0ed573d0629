package preflight

import (
	"context"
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
	// atOnce bounds how many VMs are read at the same time. Each read asks the whole cluster.
	atOnce = 4
	// timeout is how long answers that come too late are asked for again.
	timeout = time.Minute
)

// notYet are the meanings of safety checks that can only pass while the receiver runs, or that an operator sets on purpose.
const notYet = guard.WhoMayAct | guard.Starting | guard.NeededLater

// readiness makes findings of what rehearse returns.
func (c *checks) readiness(ctx context.Context) {
	if s := c.rehearse(ctx); s != nil {
		s.conclude(nil)
	}
}

// rehearse lets the receiver's own logic judge each VM as if the receiver ran and all were healthy: it reads what the safety checks need,
// and asks each of them about each action of the policy. Nothing here can send a command: only the four kinds of reads below are carried
// out.
func (c *checks) rehearse(ctx context.Context) *stepper {
	// Started so long ago that the hold-off is over.
	started := time.Now().Add(-c.config.Receiver.HoldOff - 2*time.Minute)
	state, _, err := incident.Restore(c.config, nil, 1, started)
	if err != nil {
		c.found.skip(Unchecked{checkReadiness, "the safety checks could not be prepared: " + err.Error()})
		return nil
	}
	s := &stepper{checks: c, state: state, slow: map[evidence.VM]bool{}}
	sample := func(e incident.Effect) bool { _, ok := e.(incident.Sample); return ok }
	const clusters, vms = "reading the clusters", "reading the VMs"
	s.read(ctx, clusters, sample) // the safety checks want three samples of each cluster
	s.read(ctx, clusters, sample)
	for end := time.Now().Add(timeout); ; {
		// Each step needs the answers of the one before.
		s.read(ctx, clusters, sample)
		s.read(ctx, "verifying the VMs", func(e incident.Effect) bool { p, ok := e.(incident.VerifyIdentity); return ok && s.provable(p.VM) })
		s.read(ctx, "verifying slow VMs", func(e incident.Effect) bool { // the second try of a slow guest gets more time
			p, ok := e.(incident.VerifyIdentity)
			return ok && s.provable(p.VM) && s.canEvaluate(p.VM)
		})
		s.read(ctx, vms, func(e incident.Effect) bool { l, ok := e.(incident.PollVM); return ok && s.open(l.Query.VM) })
		s.read(ctx, "running the safety checks", func(e incident.Effect) bool { r, ok := e.(incident.DryRun); return ok && s.open(r.VM) })
		if !s.late() || time.Now().After(end) || ctx.Err() != nil {
			break
		}
	}
	return s
}

// The limits of waiting for the receiver's own results.
const (
	// follows is more than a minute, after which the receiver checks a VM again.
	follows   = 80 * time.Second
	lookEvery = 500 * time.Millisecond
)

// follow takes the results of the safety checks from the running receiver, which runs them every minute anyway. What it found a moment
// before this run may be fixed already, so only newer problems count.
func (c *checks) follow(ctx context.Context, state func() *incident.State, began time.Time) {
	s := &stepper{checks: c, state: *state()}
	complete := func() bool { return s.receivedWatchdog() && len(s.old(began)) == 0 }
	for since := time.Now(); !complete() && time.Since(since) < follows+s.longestCheck() && ctx.Err() == nil; s.state = *state() {
		select {
		case <-ctx.Done():
		case <-time.After(lookEvery):
		}
	}
	if !s.receivedWatchdog() {
		at := "receiver.webhook"
		c.found.add(noWatchdog, Location{Name: at, Detail: "the alert Watchdog is missing"}, at)
	}
	old := s.old(began)
	s.conclude(old)
	if len(old) > 0 {
		c.found.skip(Unchecked{checkReadiness, "Hypervigil has not run its safety checks in the last minute for " + names(old) +
			". It does not run them during an incident."})
	}
}

// longestCheck is how long the slowest of the receiver's last readiness checks took.
func (s *stepper) longestCheck() (longest time.Duration) {
	for _, vm := range s.state.VMs.All() {
		longest = max(longest, vm.Readiness.Took)
	}
	return longest
}

// receivedWatchdog reports whether the alert Watchdog, which Alertmanager sends every minute, has arrived since the start and is not missing.
func (s *stepper) receivedWatchdog() bool {
	_, missing := s.state.WatchdogAge(time.Now())
	return !missing && s.state.LastWatchdog.After(s.state.Started)
}

// old lists the VMs without a result that counts: it is newer than the beginning of this run, or it was good within the minute before.
func (s *stepper) old(began time.Time) []evidence.VM {
	var list []evidence.VM
	for id, vm := range s.state.VMs.All() {
		at := vm.Readiness.At
		good := len(blocked(vm.Readiness)) == 0 && at.After(began.Add(-time.Minute))
		if s.config.VirtualMachine(id.Cluster, id.Name) != nil && !s.broken(id) && !good && !at.After(began) {
			list = append(list, id)
		}
	}
	return list
}

// names lists VMs for a sentence.
func names(vms []evidence.VM) string {
	list := make([]string, len(vms))
	for n, id := range vms {
		list[n] = id.String()
	}
	return some(list)
}

// stepper drives incident.Step with the answers of one kind of reads after the other.
type stepper struct {
	*checks
	trials gateway.Trials
	mu     sync.Mutex
	state  incident.State
	slow   map[evidence.VM]bool // whose SQL Server did not answer the last login in time
}

// read carries out what the receiver would read in the background now, as far as it is wanted.
func (s *stepper) read(ctx context.Context, step string, wanted func(incident.Effect) bool) {
	due, _ := incident.NewBackground().Due(&s.state, time.Now())
	due = slices.DeleteFunc(due, func(e incident.Effect) bool { return !wanted(e) })
	s.each(step, atOnce, len(due), func(n int) {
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
		ctx, cancel := context.WithTimeout(ctx, s.pace.allow(sampleTimeout))
		defer cancel()
		views := s.gateway.Sample(ctx, e.Cluster)
		lab := evidence.Reading[bool]{At: time.Now()}
		var err error
		if lab.Value, err = s.gateway.IsLab(ctx, e.Cluster); err != nil {
			lab.Failure, lab.Detail = dial.Other, err.Error()
		}
		return incident.Sampled{At: now(), Cluster: e.Cluster, Views: views, Lab: lab}
	case incident.VerifyIdentity:
		ctx, cancel := context.WithTimeout(ctx, s.pace.allow(verifyTimeout))
		defer cancel()
		identity := s.gateway.VerifyIdentity(ctx, e.VM)
		return incident.IdentityVerified{At: now(), Identity: identity}
	case incident.PollVM:
		e.Query.Timeout = s.pace.allow(e.Query.Timeout)
		ctx, cancel := context.WithTimeout(ctx, e.Query.Limit())
		defer cancel()
		return incident.VMPolled{At: now(), VMStats: s.gateway.PollVM(ctx, e.Query)}
	case incident.DryRun:
		trials := s.try(ctx, e.VM)
		queries := e.Queries()
		snaps := make([]evidence.Snapshot, len(queries))
		var all sync.WaitGroup
		for n, query := range queries {
			all.Go(func() {
				query.Timeout = readTimeout
				query.Fields = slices.DeleteFunc(query.Fields, func(f evidence.Field) bool { return f == evidence.FieldAlert })
				ctx, cancel := context.WithTimeout(ctx, query.Limit()+readMargin)
				defer cancel()
				snaps[n] = s.gateway.Read(ctx, query)
				snaps[n].Alert = evidence.Reading[evidence.Alert]{At: time.Now()} // Alertmanager is checked by itself
			})
		}
		all.Wait()
		s.mu.Lock()
		s.slow[e.VM] = slices.ContainsFunc(snaps, func(r evidence.Snapshot) bool {
			return guard.Hangs(r.Login) || r.Login.Value.Reason == dial.TCPTimeout
		})
		s.mu.Unlock()
		return incident.DryRunDone{At: now(), VM: e.VM, Snapshots: snaps, Trials: trials}
	}
	return incident.Ticked{At: now()}
}

// try times the final checks and reads the rights, as far as the check of another VM has not done that.
func (s *stepper) try(ctx context.Context, id evidence.VM) []evidence.Trial {
	s.mu.Lock()
	due := s.state.Trials(id, time.Now())
	s.mu.Unlock()
	return s.trials.Run(ctx, s.gateway.Read, due)
}

// provable reports whether it is still to be found out that the names of a VM mean one machine, or several. A silent guest cannot tell, and
// waiting for each of some hundreds takes long.
func (s *stepper) provable(id evidence.VM) bool {
	vm, _ := s.state.VMs.Get(id)
	return !vm.Identity.Complete() && len(vm.Identity.Differs) == 0 && !s.found.silent(id.String())
}

// open reports whether a VM is still to be judged. If it has an error, that would only be found again.
func (s *stepper) open(id evidence.VM) bool {
	vm, _ := s.state.VMs.Get(id)
	return s.canEvaluate(id) && (vm.Readiness.At.IsZero() || len(blocked(vm.Readiness)) > 0)
}

// canEvaluate reports whether the safety checks can say anything new about a VM.
func (s *stepper) canEvaluate(id evidence.VM) bool {
	vm, _ := s.state.VMs.Get(id)
	return len(vm.Identity.Differs) == 0 && !s.broken(id)
}

// late reports whether a VM is blocked and its SQL Server did not answer a login in time.
func (s *stepper) late() bool {
	for id := range s.state.VMs.All() {
		if s.slow[id] && s.open(id) {
			return true
		}
	}
	return false
}

// conclude makes the findings about all VMs but some.
func (s *stepper) conclude(except []evidence.VM) {
	var open []evidence.VM // before there are findings of any
	for id := range s.state.VMs.All() {
		if !slices.Contains(except, id) && s.canEvaluate(id) {
			open = append(open, id)
		}
	}
	for id, vm := range s.state.VMs.All() {
		for _, d := range vm.Identity.Differs {
			s.found.add(anotherMachine, Location{Name: id.String(), Detail: shown(d)}, id.Name)
		}
	}
	for _, id := range open {
		vm, _ := s.state.VMs.Get(id)
		if vm.Readiness.At.IsZero() {
			s.found.skip(Unchecked{checkReadiness, "The safety checks of " + id.String() + ", because its readings did not end."})
		}
		for _, v := range blocked(vm.Readiness) {
			s.block(id, v)
		}
		for _, a := range vm.Readiness.Rungs {
			if a.Fault.OfService() {
				s.blockService(id, a)
			}
			if v, ok := guard.Find(a.Verdicts, guard.NeededLater); ok {
				s.found.add(rightsLater(), Location{Name: id.String(), Detail: shown(v.Detail)}, id.Name)
			}
		}
	}
}

// blocked lists what blocks an action of a VM or its SQL Servers.
func blocked(r incident.Readiness) []guard.Verdict {
	var list []guard.Verdict
	for _, a := range r.Rungs {
		if c, _ := guard.ClassOf(a.Fault); c.Starved || a.Fault.OfService() {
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
	return v.Stops() && !v.Means(notYet)
}
