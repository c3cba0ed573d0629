package incident

import (
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// Recovery is how far Hypervigil would go if a VM failed now, with the first action against its most frequent fault.
type Recovery struct {
	Mode config.Mode
	// Obstacle is the safety check that would delay or prevent the action; its Outcome is empty if none would.
	Obstacle guard.Verdict
}

// Allowed reports whether the policy allows more than a report.
func (r Recovery) Allowed() bool { return r.Mode != config.Observe }

// Recovery says whether a fault of a VM would be repaired now. It depends on the state alone, so that it is right at any time.
// A VM without SQL Server is judged by its first service.
func (s *State) Recovery(id evidence.VM, now time.Time) Recovery {
	if vm, ok := s.inventory(id); ok && len(vm.SQLServers) == 0 && len(vm.Services) > 0 {
		return s.ServiceRecovery(id, vm.Services[0].Name, now)
	}
	return s.ServiceRecovery(id, "", now)
}

// ServiceRecovery is Recovery for a service other than SQL Server. Without a name, it is about SQL Server.
func (s *State) ServiceRecovery(id evidence.VM, service string, now time.Time) Recovery {
	vm, ok := s.inventory(id)
	out := Recovery{Mode: config.Observe}
	if !ok || s.policy(vm) == nil || vm.Found {
		return out
	}
	aboutService := service != ""
	mode, fault, first := s.firstActionWithHighestMode(id.Cluster, s.policy(vm), aboutService)
	out.Mode = mode
	if first == "" {
		return out
	}
	subject := evidence.Subject{VM: id, Instance: evidence.NoInstance, Fault: fault}
	switch {
	case aboutService:
		subject.Instance = service
	case first.Kind() == config.OnService && len(vm.SQLServers) > 0:
		// An instance that was never read says nothing about the others; see UnverifiedServers.
		neverRead := s.VMs.of(id).Identity.NeverRead()
		n := slices.IndexFunc(vm.SQLServers, func(server *config.SQLServer) bool { return !slices.Contains(neverRead, server.Instance) })
		subject.Instance = vm.SQLServers[max(0, n)].Instance
	}
	st := &stepper{s: *s, now: now}
	i := &Incident{Subject: subject, Ladder: []remedy.Rung{first}, OpenedAt: now, Alert: Alert{StartsAt: now}}
	out.Obstacle, _ = guard.Precheck(*st.input(i))
	if out.Obstacle.Outcome != "" {
		return out
	}
	if s.busy(id) { // the last readiness check was made before the open incident's fault, so its result is outdated
		return out
	}
	for _, r := range s.VMs.of(id).Readiness.Rungs {
		sameAction := r.Fault == subject.Fault && r.Rung == first && r.Instance == subject.Instance
		if sameAction && !r.Ready && !r.Decisive.Passing() {
			out.Obstacle = r.Decisive
		}
	}
	return out
}

// firstActionWithHighestMode searches a policy's ladders, either for other services or for SQL Server. It returns the highest mode that the
// cluster allows any action, and the first action with that mode together with its fault. first is empty if all actions only observe.
func (s *State) firstActionWithHighestMode(
	cluster string, policy *config.Policy, aboutService bool,
) (highest config.Mode, fault evidence.Fault, first remedy.Rung) {
	highest = config.Observe
	for _, class := range guard.Classes() {
		if class.Fault.OfService() != aboutService {
			continue
		}
		for _, name := range policy.Ladder(string(class.Fault)) {
			mode := policy.ModeFor(string(class.Fault), name).AtMost(s.Config.Cluster(cluster).Mode)
			allowsMore := mode.AtMost(highest) != mode
			if allowsMore {
				highest = mode
				fault = class.Fault
				first = remedy.Rung(name)
			}
		}
	}
	return highest, fault, first
}
