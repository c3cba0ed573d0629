package incident

import (
	"fmt"
	"iter"
	"reflect"
	"slices"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/ledger/audit"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// configure applies a new configuration. What depended on the old one is checked again.
func (st *stepper) configure(cfg *config.Config) {
	if mutantIgnores("reload") {
		return
	}
	old := st.s
	st.s = st.s.configured(cfg)
	st.audit(nil, audit.Entry{Event: "configuration read"})
	st.closeOrphans()
	st.releaseStorms()
	st.reloadLadders()
	for _, i := range st.open(func(i *Incident) bool { return !sameSettings(&old, &st.s, i.VM) }) {
		st.decideAgain(i)
	}
	st.reloadReadiness(&old)
	st.reloadWindows()
	st.maintain()
	st.wake(st.open(every))
}

// sameSettings reports whether two states allow the same for a VM that both list.
func sameSettings(a, b *State, id evidence.VM) bool {
	settings := func(s *State) []any {
		vm, _ := s.inventory(id)
		return []any{vm, s.policy(vm), s.Config.Cluster(id.Cluster).Mode, s.Config.NeverTouch(id.Cluster, vm)}
	}
	return reflect.DeepEqual(settings(a), settings(b))
}

// decideAgain takes an incident that was held back to its first rung. Watching it would only show whether its last obstacle is gone, and
// not that a smaller action has become possible, or that its plan can no longer be approved.
func (st *stepper) decideAgain(i *Incident) {
	_, heldBack := i.obstacle()
	if !heldBack || i.ByHand != nil || mutantIgnores("edit") {
		return
	}
	decided := i.Phase == Refused || i.Phase == Proposed || i.Phase == Reported
	skippedRung := i.Phase.deciding() && i.Rung > 0
	if decided || skippedRung {
		st.restartLadder(i)
	}
}

// modeEdited reports whether the mode of the incident's rung is not the one of its verdicts. That also shows an edit during a restart.
func (s *State) modeEdited(i *Incident) bool {
	rung, _ := i.rung()
	judged, known := guard.JudgedMode(i.Verdicts)
	return known && judged != s.modeOf(i.Subject, string(rung)) && !i.Phase.deciding()
}

// modeOf is how far the configuration lets a rung go against a fault of a listed VM.
func (s *State) modeOf(subject evidence.Subject, rung string) config.Mode {
	vm, _ := s.inventory(subject.VM)
	if vm.OnlyObserved(subject.Instance) {
		return config.Observe
	}
	return s.policy(vm).ModeFor(string(subject.Fault), rung).AtMost(s.Config.Cluster(subject.Cluster).Mode)
}

// reloadReadiness corrects the results of the readiness checks as far as that needs no reading. The next check, within a minute, does the
// rest.
func (st *stepper) reloadReadiness(old *State) {
	shrunk := map[string]bool{}
	for id := range old.inventoried {
		if !st.s.Lists(id) {
			shrunk[id.Cluster] = true
		}
	}
	for id, vm := range st.s.Listed() {
		if st.s.lostInstance(old, id) { // its verdicts are part of those about the whole VM
			vm.Readiness = Readiness{}
		}
		var rungs []RungReadiness
		edited := !old.Lists(id) || !sameSettings(old, &st.s, id)
		for _, r := range vm.Readiness.Rungs {
			subject := evidence.Subject{VM: id, Instance: r.Instance, Fault: r.Fault}
			if edited && !st.s.plans(subject, r) {
				continue
			}
			if edited {
				r.Mode = st.input(&Incident{Subject: subject, Ladder: []remedy.Rung{r.Rung}}).ExpectedMode()
			}
			if shrunk[id.Cluster] {
				r = r.withoutStorm()
			}
			rungs = append(rungs, r)
		}
		vm.Readiness.Rungs = rungs
		st.setVM(id, vm)
	}
}

// lostInstance reports whether a listed VM lacks an instance that it had in an earlier state.
func (s *State) lostInstance(old *State, id evidence.VM) bool {
	lost := func(server *config.SQLServer) bool { return s.inventoried[id].SQLServer(server.Instance) == nil }
	return old.Lists(id) && slices.ContainsFunc(old.inventoried[id].SQLServers, lost)
}

// plans reports whether the configuration still has a subject, and the rung for its fault.
func (s *State) plans(subject evidence.Subject, r RungReadiness) bool {
	vm, _ := s.inventory(subject.VM)
	return s.has(subject) && slices.Contains(ladder(s.policy(vm), r.Fault), r.Rung)
}

// withoutStorm drops the verdict that other VMs fail, because those may be the ones that were removed.
func (r RungReadiness) withoutStorm() RungReadiness {
	r.Verdicts = guard.Without(r.Verdicts, guard.Storm)
	decisive, stopped := guard.Decide(r.Verdicts)
	r.Decisive = decisive
	r.Ready = !stopped
	return r
}

// Lists reports whether the configuration has a VM.
func (s *State) Lists(id evidence.VM) bool { return s.inventoried[id] != nil }

// Listed yields the VMs of the configuration, in the order of their names. VMs also has those of earlier configurations.
func (s *State) Listed() iter.Seq2[evidence.VM, VM] {
	return func(yield func(evidence.VM, VM) bool) {
		for id, vm := range s.VMs.All() {
			if !s.removed[id] && !yield(id, vm) {
				return
			}
		}
	}
}

// KeepsRecoveryOff reports whether the failed action of an incident blocks something that is listed, also under a new name. The latch of
// a removed VM or service needs no operator, but counts again if that is listed again.
func (s *State) KeepsRecoveryOff(i *Incident) bool {
	if !i.Latches {
		return false
	}
	service := i.otherService()
	if service == "" && !s.removed[i.VM] {
		return true
	}
	for id, vm := range s.inventoried {
		listed := service == "" || vm.Service(service) != nil
		if listed && (id == i.VM || s.Latch(id, service) == i.ID) {
			return true
		}
	}
	return false
}

// NotReachedBy lists, in sentences, the actions that have begun and to which a new configuration comes too late.
func (s *State) NotReachedBy(cfg *config.Config) (notes []string) {
	next := s.configured(cfg)
	for i := range s.Incidents.Open() {
		if i.Phase != Acting || !i.underway() {
			continue
		}
		action := fmt.Sprintf("%s on %s has begun", i.lastSent().Rung, i.VM)
		vm, _ := next.inventory(i.VM)
		cutOff := !next.has(i.Subject) || vm.OnlyObserved(i.Instance) || cfg.NeverTouch(i.Cluster, vm)
		if cutOff {
			notes = append(notes, action+", and gets no further command. Check that its services run.")
		} else {
			notes = append(notes, action+". A new mode, ladder or window applies only to the next action.")
		}
	}
	return notes
}
