package incident

import (
	"cmp"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
)

// Incidents are the open incidents and the recently closed ones, within receiver.retention. It is a value like State: With
// and Without return a new one, and what was read from the old one stays unchanged. What it returns must not be modified.
//
// It also keeps the orders in which Step looks for incidents, so that the cost of a step does not depend on how many others
// are open.
type Incidents struct {
	byID tree[name, *Incident]
	// of are the ids of each virtual machine's incidents, oldest first.
	of tree[machine, []string]
	// open and closed are ordered by OpenedAt and ClosedAt. due are the open ones without a reading in progress, ordered by
	// Next.
	open, closed, due tree[moment, none]
	// acted are those with attempts, by cluster, which G14 to G16 count.
	acted       tree[machine, none]
	closedBytes int64 // size of the closed ones' records
}

type none = struct{}

// name is an incident's id.
type name string

func (n name) compare(m name) int { return strings.Compare(string(n), string(m)) }

// moment is something at a time. Equal times are ordered by id.
type moment struct {
	at time.Time
	id string
}

// compare uses only the wall clock. Stored times have no monotonic reading, and two clocks would not give one order.
func (m moment) compare(o moment) int {
	if c := m.at.Round(0).Compare(o.at.Round(0)); c != 0 {
		return c
	}
	return strings.Compare(m.id, o.id)
}

// Len is how many there are, open and closed.
func (s Incidents) Len() int { return s.byID.len() }

// Get finds an incident by its id.
func (s Incidents) Get(id string) (Incident, bool) {
	i, ok := s.byID.get(name(id))
	if !ok {
		return Incident{}, false
	}
	return *i, true
}

// All yields every incident, ordered by id.
func (s Incidents) All() iter.Seq[Incident] {
	return func(yield func(Incident) bool) {
		for _, i := range s.byID.all() {
			if !yield(*i) {
				return
			}
		}
	}
}

// Open yields the open incidents, oldest first.
func (s Incidents) Open() iter.Seq[Incident] {
	return func(yield func(Incident) bool) {
		for m := range s.open.all() {
			if i, _ := s.byID.get(name(m.id)); !yield(*i) {
				return
			}
		}
	}
}

// Closed is how many closed incidents are kept, and the size of their records.
func (s Incidents) Closed() (count int, bytes int64) { return s.closed.len(), s.closedBytes }

// past lists the attempts of a cluster.
func (s Incidents) past(cluster string) []guard.Attempt {
	var list []guard.Attempt
	for key := range s.acted.from(machine{Cluster: cluster}) {
		if key.Cluster != cluster {
			break
		}
		i, _ := s.byID.get(name(key.Name))
		list = append(list, i.past()...)
	}
	return list
}

// Latched is the incident whose failed attempt blocks a VM with its SQL Servers; empty if there is none (G14).
func (s Incidents) Latched(vm evidence.VM) string { return s.LatchedService(vm, "") }

// LatchedService is the incident whose failed attempt blocks only one other service of a VM; empty if there is none.
func (s Incidents) LatchedService(vm evidence.VM, service string) string {
	ids, _ := s.of.get(machine(vm))
	for _, id := range ids {
		if i, _ := s.byID.get(name(id)); i.Latches && i.otherService() == service {
			return id
		}
	}
	return ""
}

// With is the set with an incident, which replaces one of the same id.
func (s Incidents) With(i Incident) Incidents { return s.with(&i) }

// with keeps the incident itself, which must not be changed any more.
func (s Incidents) with(i *Incident) Incidents {
	id := name(i.ID)
	vm := machine(i.VM)
	if old, ok := s.byID.get(id); ok && i.sortsLike(old) { // mostly so: only the time of the next reading differs
		s.byID = s.byID.put(id, i)
		was, wasScheduled := old.nextCheck()
		next, scheduled := i.nextCheck()
		if wasScheduled && scheduled && next.Equal(was) {
			return s
		}
		if wasScheduled {
			s.due = s.due.remove(moment{was, i.ID})
		}
		if scheduled {
			s.due = s.due.put(moment{next, i.ID}, none{})
		}
		return s
	}
	s = s.Without(i.ID)
	s.byID = s.byID.put(id, i)
	ids, _ := s.of.get(vm)
	at, _ := slices.BinarySearchFunc(ids, i, func(id string, i *Incident) int {
		other, _ := s.byID.get(name(id))
		return older(other, i)
	})
	s.of = s.of.put(vm, slices.Insert(slices.Clone(ids), at, i.ID))
	if len(i.Attempts) > 0 {
		s.acted = s.acted.put(machine{Cluster: i.Cluster, Name: i.ID}, none{})
	}
	if i.Closed() {
		s.closed = s.closed.put(moment{i.ClosedAt, i.ID}, none{})
		s.closedBytes += i.recorded
		return s
	}
	s.open = s.open.put(moment{i.OpenedAt, i.ID}, none{})
	if next, ok := i.nextCheck(); ok {
		s.due = s.due.put(moment{next, i.ID}, none{})
	}
	return s
}

// Without is the set without an incident.
func (s Incidents) Without(id string) Incidents {
	i, ok := s.byID.get(name(id))
	if !ok {
		return s
	}
	s.byID = s.byID.remove(name(id))
	ids, _ := s.of.get(machine(i.VM))
	if len(ids) == 1 {
		s.of = s.of.remove(machine(i.VM))
	} else {
		s.of = s.of.put(machine(i.VM), slices.DeleteFunc(slices.Clone(ids), func(other string) bool { return other == id }))
	}
	s.acted = s.acted.remove(machine{Cluster: i.Cluster, Name: id})
	if i.Closed() {
		s.closed = s.closed.remove(moment{i.ClosedAt, id})
		s.closedBytes -= i.recorded
		return s
	}
	s.open = s.open.remove(moment{i.OpenedAt, id})
	if next, ok := i.nextCheck(); ok {
		s.due = s.due.remove(moment{next, id})
	}
	return s
}

// sortsLike reports whether two versions of an open incident have the same place in all orders but that of the next readings.
func (i *Incident) sortsLike(old *Incident) bool {
	if i.Closed() || old.Closed() {
		return false
	}
	acted := len(i.Attempts) > 0
	hadActed := len(old.Attempts) > 0
	return i.VM == old.VM && i.OpenedAt.Equal(old.OpenedAt) && acted == hadActed
}

// older orders incidents by when they were opened.
func older(a, b *Incident) int {
	return cmp.Or(a.OpenedAt.Compare(b.OpenedAt), strings.Compare(a.ID, b.ID))
}

// nextCheck is when the next reading of an open incident is due; false if none is, or if one is in progress.
func (i *Incident) nextCheck() (time.Time, bool) {
	return i.Next, !i.Closed() && i.Asked == "" && !i.Next.IsZero()
}
