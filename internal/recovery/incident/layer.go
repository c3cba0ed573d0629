package incident

import (
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
)

// layerOf is what a VM runs on. Only the configuration says that: a cluster that cannot be read is still a cluster.
func (s *State) layerOf(id evidence.VM) config.Layer {
	vm, ok := s.inventory(id)
	if !ok || mutantIgnores("missing layer") {
		return config.LayerCluster
	}
	if mutantIgnores("no cluster") && s.Clusters[id.Cluster].Seen.At.Before(s.Clusters[id.Cluster].Seen.Tried) {
		return config.LayerWindows
	}
	return vm.RunsOn
}

// hosting has what an incident does differently in each layer.
type hosting struct {
	role   func(*State, evidence.VM, time.Time) Role
	health func(*stepper, *Incident, *evidence.Snapshot) (health, string) // of what the machine runs on (G26)
	toAsk  func(st *stepper, i *Incident, owner string) []string          // the hosts of the final check (G9); nil without hosts
	mover  Healer                                                         // who has moved a VM that Hypervigil has not
}

var hostings = config.ByLayer[hosting]{
	Cluster: hosting{role: (*State).stateInCluster, health: (*stepper).groupHealth, toAsk: (*stepper).answering, mover: ByCluster},
	Host:    hosting{role: (*State).stateOnHost, health: hostHealth, toAsk: (*stepper).answeringHosts, mover: BySomebodyElse},
	Windows: hosting{role: (*State).stateOnHost, health: nothingToJudge, mover: BySomebodyElse},
}

func (s *State) hosting(id evidence.VM) hosting { return hostings.For(s.layerOf(id)) }

func nothingToJudge(*stepper, *Incident, *evidence.Snapshot) (health, string) { return isHealthy, "" }

// readable returns those of the readings that a VM has.
func (s *State) readable(id evidence.VM, fields []evidence.Field) []evidence.Field {
	if mutantIgnores("layer readings") {
		return fields
	}
	return evidence.Within(s.layerOf(id), fields)
}

// entryHas reports whether an entry of clusters has a layer.
func (s *State) entryHas(name string, layer config.Layer) bool {
	entry := s.Config.Cluster(name)
	return entry != nil && entry.RunsOn.Has(layer)
}

// withProcessSeen adds to a snapshot for how long the incident has seen its process. G8 needs that on a machine without a host.
func (s *State) withProcessSeen(i *Incident, snap *evidence.Snapshot) *evidence.Snapshot {
	if s.layerOf(i.VM).Has(config.LayerHost) || snap.Process.Value.ID == 0 {
		return snap
	}
	process := snap.Process.Value
	for _, earlier := range i.Snapshots {
		if earlier.Process.Value.ID == process.ID && earlier.Process.Value.Created.Equal(process.Created) {
			seen := new(*snap)
			seen.ProcessSeen = earlier.ProcessSeen + snap.Started.Sub(earlier.Started)
			return seen
		}
	}
	return snap
}

// Owners lists the hosts on which the samples have shown a VM, oldest first.
func (s *State) Owners(id evidence.VM) []guard.Ownership {
	vm, ok := s.inventory(id)
	if !ok || !vm.RunsOn.Has(config.LayerHost) {
		return nil
	}
	return s.Clusters[id.Cluster].Owners[vm.GroupName()]
}

// Owner is the host of a VM; empty if it has none, or if no sample has shown it yet.
func (s *State) Owner(id evidence.VM) string {
	if owners := s.Owners(id); len(owners) > 0 {
		return owners[len(owners)-1].Node
	}
	return ""
}
