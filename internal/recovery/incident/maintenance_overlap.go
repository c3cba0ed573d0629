package incident

import (
	"slices"
	"time"
)

// heirOf is the maintenance that still covers something after another one has ended.
func (s *State) heirOf(m *Maintenance, what Maintained, now time.Time) (Maintenance, bool) {
	if m.Ended.IsZero() {
		return Maintenance{}, false
	}
	return s.covering(what, now, func(other *Maintenance) bool { return other.ID != m.ID && other.Running(now) })
}

// handOver leaves what another maintenance still covers to that one, with the older state to compare with. It reports the ID of the last
// one that got something.
func (st *stepper) handOver(m *Maintenance) (heir string) {
	give := func(what Maintained, move func(to *Before, older bool)) {
		if other, ok := st.s.heirOf(m, what, st.now); ok {
			other.Before, _ = st.s.noted(&other, st.now)
			move(other.Before, m.Since.Before(other.Since))
			st.s.setMaintenance(other)
			heir = other.ID
		}
	}
	unchanged := st.s.Maintenances
	for _, name := range sortedKeys(m.Before.VMs) {
		give(Maintained{Cluster: m.Cluster, VM: name}, func(to *Before, older bool) {
			if older {
				to.VMs[name] = m.Before.VMs[name]
			}
			delete(m.Before.VMs, name)
		})
	}
	for _, name := range sortedKeys(m.Before.Nodes) {
		give(Maintained{Cluster: m.Cluster, Node: name}, func(to *Before, older bool) {
			if older {
				to.Nodes[name] = m.Before.Nodes[name]
			}
			delete(m.Before.Nodes, name)
		})
	}
	for _, other := range st.s.Maintenances {
		if !slices.Contains(unchanged, other) {
			st.putMaintenance(*other)
		}
	}
	return heir
}
