package overview

import (
	"fmt"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// Readiness is what would happen now if something in a VM failed.
type Readiness struct {
	Actions []ActionReadiness // the most frequent fault first
	// Unchecked says why there are no Actions, if there are none.
	Unchecked string
}

// ActionReadiness says whether Hypervigil could start one action against one fault.
type ActionReadiness struct {
	Fault, Does string // in words
	// State is Healthy if the action is ready, Degraded if it should be and is not, Reported if the policy does not allow it, and
	// otherwise Unknown.
	State     State
	Word, Why string
}

// Readiness judges the newest readiness check of the VM that the summary is about.
func (s Summary) Readiness(state *incident.State, id evidence.VM) Readiness {
	vm, _ := state.VMs.Get(id)
	checkedAt := vm.Readiness.At
	incidents := incidentsByService(state, id)
	ofVM := incidents[""] // an incident of a service says nothing about the readiness of the VM and its SQL Servers
	switch {
	case ofVM.open:
		return Readiness{Unchecked: "Hypervigil does not check this during an incident."}
	case checkedAt.Before(ofVM.lastEnd):
		return Readiness{Unchecked: "Not checked since the last incident. The next check runs within a minute."}
	case s.Resumed:
		return Readiness{Unchecked: "Not checked since recovery was resumed. The next check runs within a minute."}
	}
	rungs := slices.Clone(state.ReadinessOf(vm).Rungs)
	if len(rungs) == 0 {
		return Readiness{Unchecked: "Not checked yet. The first check runs in the first minutes after Hypervigil has started."}
	}
	slices.SortStableFunc(rungs, func(a, b incident.RungReadiness) int { return OftenFirst(a.Fault, b.Fault) })
	var all Readiness
	for _, r := range rungs {
		action := actionReadiness(id, s.Current(r))
		if why := s.Blind.Hides(r.Fault, r.Instance); why != "" && action.State == Healthy {
			action.set(Degraded, "Not reliable", why+".")
		}
		ofService := incidents[r.Instance]
		outdated := ofService.open || checkedAt.Before(ofService.lastEnd)
		if r.Fault.OfService() && outdated {
			action.set(Unknown, "Not checked", "See the last incident of "+r.Instance+".")
		}
		all.Actions = append(all.Actions, action)
	}
	return all
}

// Waivers says which approvals the policy of a VM waives.
func Waivers(cfg *config.Config, id evidence.VM) (sentences []string) {
	for _, w := range cfg.Waivers(cfg.Cluster(id.Cluster), cfg.VirtualMachine(id.Cluster, id.Name)) {
		sentences = append(sentences, fmt.Sprintf("The policy %s waives the approval for %s, because it has the mode act and lists %s in its "+
			"rungs. With the mode propose, Hypervigil would ask.", w.Policy, w.Risks(), w.Rung))
	}
	return sentences
}

// incidentTimes says whether a subject has an incident that needs attention, and when its last incident ended.
type incidentTimes struct {
	open    bool
	lastEnd time.Time
}

// incidentsByService sums up the incidents of a VM. The key "" stands for the VM with its SQL Servers.
func incidentsByService(s *incident.State, id evidence.VM) map[string]incidentTimes {
	by := map[string]incidentTimes{}
	for i := range s.Incidents.All() {
		if i.VM != id {
			continue
		}
		service := affected(&i, "").Service
		times := by[service]
		if !i.Closed() || i.Latches {
			times.open = true
		}
		if i.ClosedAt.After(times.lastEnd) {
			times.lastEnd = i.ClosedAt
		}
		by[service] = times
	}
	return by
}

func actionReadiness(id evidence.VM, r incident.RungReadiness) ActionReadiness {
	server := Named(evidence.Subject{Instance: r.Instance, Fault: r.Fault})
	action := ActionReadiness{
		Fault: withServer(Upper(failsFormat(r.Fault)), r.Instance), // in this order, so that a name keeps its case
		Does:  Phrase(r.Rung, server, id.Name, "").Do,
	}
	switch {
	case r.Decisive.Means(guard.NeededLater):
		action.set(Reported, "Only reported", "Before you allow it: "+r.Decisive.Detail+".")
	case !r.Ready:
		action.set(Degraded, "Not ready", Sentence(r.Decisive.Detail))
	case r.Mode == config.Propose:
		action.set(Healthy, "Ready, with approval", "")
	case r.Mode == config.Observe:
		action.set(Reported, "Only reported", "")
	default:
		action.set(Healthy, "Ready", "")
	}
	if r.Ready && r.Predicted > 0 && !r.Bound {
		action.Why = "Takes about " + WholeSeconds(r.Predicted) + "."
	}
	if action.State == Healthy && r.Unproven != "" {
		action.set(Unknown, "Probably ready", Sentence(r.Unproven))
	}
	return action
}

func (a *ActionReadiness) set(state State, word, why string) {
	a.State = state
	a.Word = word
	a.Why = why
}

// Restartable lists the SQL Servers and services of a VM that an operator should restart: they are down, and no incident is about them.
// No restart helps in a VM that does not run.
func (s Summary) Restartable(id evidence.VM, vm VM) []evidence.Subject {
	if !s.Headline.NeedsOperator {
		return nil
	}
	var list []evidence.Subject
	for _, server := range vm.SQLServers {
		if server.Health.State == Down && server.Incident == "" && server.Health.Advice == "" {
			list = append(list, evidence.Subject{VM: id, Instance: server.Instance})
		}
	}
	for _, service := range vm.Services {
		if service.Health.State == Down && service.Incident == "" && service.Health.Advice == "" {
			list = append(list, evidence.Subject{VM: id, Instance: service.Name, Fault: evidence.PlannedService})
		}
	}
	return list
}
