package incident

import (
	"cmp"
	"crypto/sha256"
	"encoding/base32"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/ledger"
	"github.com/hypervigil/hypervigil/internal/ledger/audit"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
)

// A maintenance is planned work on a cluster, a node or some VMs. While it runs, no action starts there (G21), and the receiver mutes the
// pages about it (internal/alerting/maintenance). At its end the VMs are read again and compared (maintenance_compare.go).

// The limits of a maintenance.
const (
	ShortestMaintenance = time.Minute
	LongestMaintenance  = 24 * time.Hour
	// LeftNodeFor is how long a VM stays covered after it has left a node in maintenance. It may have to boot on the next one.
	LeftNodeFor = 5 * time.Minute

	// A maintenance that has ended is kept for maintenanceRetention. If there are maxMaintenances newer ones, it is kept only for a day.
	maintenanceRetention = 35 * 24 * time.Hour
	maxMaintenances      = 50
)

// MaintenanceScope is what is maintained: the VMs, the node with the VMs that run on it, or else the whole cluster.
type MaintenanceScope struct {
	Cluster string   `json:"cluster"`
	Node    string   `json:"node,omitempty"`
	VMs     []string `json:"vms,omitempty"`
	// Layer is that of the cluster, and only chooses words. It comes from the configuration.
	Layer config.Layer `json:"-"`
}

// Whole reports whether the scope is the whole cluster.
func (s MaintenanceScope) Whole() bool { return s.Node == "" && len(s.VMs) == 0 }

// Scope names the scope in a sentence.
func (s MaintenanceScope) Scope() string {
	if s.Whole() {
		return s.Cluster
	}
	return s.ShortScope() + " (" + s.Cluster + ")"
}

// ShortScope is Scope for a text that has named the cluster already.
func (s MaintenanceScope) ShortScope() string {
	switch {
	case s.Node != "":
		return s.Layer.Words().Node + " " + s.Node
	case len(s.VMs) > 3:
		return fmt.Sprintf("%d VMs", len(s.VMs))
	case len(s.VMs) > 0:
		return strings.Join(s.VMs, ", ")
	}
	return s.Cluster
}

// Maintenance is one maintenance, running or ended.
type Maintenance struct {
	ID string `json:"id"`
	MaintenanceScope
	// By is the approver who started it; empty for a window of the configuration, whose name is the Reason.
	By     string    `json:"by,omitempty"`
	Reason string    `json:"reason"`
	Since  time.Time `json:"since"`
	Until  time.Time `json:"until"` // the planned end
	// Ended is zero while it runs. EndedBy is the operator who ended it early, if known.
	Ended   time.Time `json:"ended,omitzero"`
	EndedBy string    `json:"ended_by,omitempty"`
	// Before is what the end is compared with. Outcome replaces it once the comparison is done.
	Before  *Before  `json:"before,omitempty"`
	Outcome *Outcome `json:"outcome,omitempty"`
	// after has the readings since the end, by VM. A restart repeats them.
	after map[string]Inspected
}

// End is when it ended, or when it will.
func (m *Maintenance) End() time.Time { return cmp.Or(m.Ended, m.Until) }

// Running reports whether it has not ended. Its start does not count, because an event can be older than the one that started it.
func (m *Maintenance) Running(now time.Time) bool { return m.Ended.IsZero() && now.Before(m.Until) }

// Starter says who started it.
func (m *Maintenance) Starter() string { return cmp.Or(m.By, "hypervigil.yml") }

// Maintained is a VM, or without VM a node, or without both a cluster as a whole.
type Maintained struct{ Cluster, Node, VM string }

// InMaintenance returns the maintenance that covers a VM, a node or a cluster at a time; of several, the one that ends last. That of a
// cluster covers its nodes and VMs. That of a node covers the VMs that run on it, and each for LeftNodeFor after it has left.
func (s *State) InMaintenance(what Maintained, at time.Time) (Maintenance, bool) {
	return s.covering(what, at, func(m *Maintenance) bool { return !at.Before(m.Since) && at.Before(m.End()) })
}

// running returns the maintenance that covers a VM now, for decisions. Unlike InMaintenance, it ignores when that began (see Running).
func (s *State) running(vm evidence.VM, now time.Time) (Maintenance, bool) {
	return s.covering(Maintained{Cluster: vm.Cluster, VM: vm.Name}, now, func(m *Maintenance) bool { return m.Running(now) })
}

// maintainedNodes lists the nodes of a cluster that are in a maintenance of their own; of several, the one that ends last.
func (s *State) maintainedNodes(cluster string, now time.Time) map[string]guard.Maintenance {
	var nodes map[string]guard.Maintenance
	for _, m := range s.Maintenances {
		ofNode := m.Cluster == cluster && m.Node != ""
		if !ofNode || !m.Running(now) {
			continue
		}
		if nodes == nil {
			nodes = map[string]guard.Maintenance{}
		}
		if m.Until.After(nodes[m.Node].Until) {
			nodes[m.Node] = m.forGuards()
		}
	}
	return nodes
}

func (m *Maintenance) forGuards() guard.Maintenance {
	return guard.Maintenance{ID: m.ID, Scope: m.Scope(), By: m.Starter(), Reason: m.Reason, Until: m.Until}
}

// covering is the maintenance that covers something at a time, among those that count; of several, the one that ends last.
func (s *State) covering(what Maintained, at time.Time, counts func(*Maintenance) bool) (last Maintenance, found bool) {
	for _, m := range s.Maintenances {
		endsLater := m.End().After(last.End())
		if counts(m) && endsLater && s.covers(m, what, at) {
			last = *m
			found = true
		}
	}
	return last, found
}

// covers reports whether something is in the scope of a maintenance at a time.
func (s *State) covers(m *Maintenance, what Maintained, at time.Time) bool {
	switch {
	case m.Cluster != what.Cluster:
		return false
	case m.Whole():
		return true
	case what.VM == "":
		return m.Node != "" && m.Node == what.Node
	case m.Node == "":
		return slices.Contains(m.VMs, what.VM)
	}
	return s.onMaintainedNode(m, evidence.VM{Cluster: what.Cluster, Name: what.VM}, at)
}

// onMaintainedNode reports whether a VM runs on the node of a maintenance at a time. A VM that has left the node during the maintenance
// counts for another LeftNodeFor. A machine without a host counts if it is that node itself.
func (s *State) onMaintainedNode(m *Maintenance, vm evidence.VM, at time.Time) bool {
	if strings.EqualFold(vm.Name, m.Node) && !s.layerOf(vm).Has(config.LayerHost) {
		return true
	}
	owners := s.ownersOf(vm)
	for n, o := range owners {
		if o.Node != m.Node || o.Since.After(at) {
			continue
		}
		stillThere := n == len(owners)-1
		if stillThere {
			return true
		}
		left := owners[n+1].Since
		leftRecently := left.After(at.Add(-LeftNodeFor))
		if leftRecently && left.After(m.Since) {
			return true
		}
	}
	return false
}

// ownersOf is Owners. While no sample has the new name of a role, it is the history under the verified name.
func (s *State) ownersOf(id evidence.VM) []guard.Ownership {
	owners := s.Owners(id)
	verified := s.VMs.of(id).Identity.Binding.Names.Group
	if vm, ok := s.inventory(id); ok && len(owners) == 0 && verified != vm.GroupName() {
		return s.Clusters[id.Cluster].Owners[verified]
	}
	return owners
}

// MaintainedVMs lists the VMs of the inventory that a maintenance covers now, or covered at its end.
func (s *State) MaintainedVMs(m *Maintenance, now time.Time) []string {
	c := s.Config.Cluster(m.Cluster)
	if c == nil {
		return nil
	}
	var names []string
	for _, vm := range c.VirtualMachines {
		if s.covers(m, Maintained{Cluster: m.Cluster, VM: vm.Name}, earliest(now, m.End())) {
			names = append(names, vm.Name)
		}
	}
	return names
}

// Maintenance finds a maintenance by its ID, without regard to case; nil if there is none. It must not be changed.
func (s *State) Maintenance(id string) *Maintenance {
	if n := slices.IndexFunc(s.Maintenances, func(m *Maintenance) bool { return strings.EqualFold(m.ID, id) }); n >= 0 {
		return s.Maintenances[n]
	}
	return nil
}

// MaintenanceStarted starts a maintenance. Its sender has verified the approver and the scope.
type MaintenanceStarted struct {
	At
	ID         string
	Scope      MaintenanceScope
	By, Reason string
	For        time.Duration
}

// MaintenanceEnded ends a maintenance early.
type MaintenanceEnded struct {
	At
	ID, By string
}

func (st *stepper) maintenanceStarted(e MaintenanceStarted) {
	since := st.now.UTC()
	st.startMaintenance(Maintenance{
		ID: e.ID, MaintenanceScope: e.Scope, By: e.By, Reason: e.Reason, Since: since, Until: since.Add(min(e.For, LongestMaintenance)),
	})
	st.maintain()
}

func (st *stepper) maintenanceEnded(e MaintenanceEnded) {
	if m := st.s.Maintenance(e.ID); m != nil && m.Ended.IsZero() {
		st.endMaintenance(*m, e.By)
		st.maintain()
	}
}

func (st *stepper) startMaintenance(m Maintenance) {
	if st.s.Maintenance(m.ID) != nil {
		return // it has started before; this also keeps a window from starting again after an operator has ended it early
	}
	m.Before, _ = st.s.updatedBefore(&m, st.now)
	st.putMaintenance(m)
	st.auditMaintenance(&m, "maintenance started", m.Starter(), "until "+m.Until.Format(time.RFC3339)+": "+m.Reason)
}

// endMaintenance ends a maintenance, and checks the incidents that waited for it. Their waiting time starts over, because a planned wait
// is no reason to call an operator.
func (st *stepper) endMaintenance(m Maintenance, by string) {
	m.Ended = earliest(st.now.UTC(), m.Until)
	m.EndedBy = by
	m.Before, _ = st.s.updatedBefore(&m, st.now)
	successor := st.handOver(&m)
	nothingToCompare := len(m.Before.VMs) == 0 && len(m.Before.Nodes) == 0
	if successor != "" && nothingToCompare {
		m.Before = nil
		m.Outcome = &Outcome{At: st.now.UTC(), ContinuedBy: successor}
	}
	st.putMaintenance(m)
	st.auditMaintenance(&m, "maintenance ended", by, m.Reason)
	held := st.open(func(i *Incident) bool {
		return i.Phase.deciding() && st.s.covers(&m, Maintained{Cluster: i.Cluster, VM: i.VM.Name}, m.Ended)
	})
	for _, i := range held {
		i.HeldSince = time.Time{}
	}
	st.wake(held)
}

func (st *stepper) auditMaintenance(m *Maintenance, event, by, detail string) {
	scope := st.s.WithLayer(m.MaintenanceScope).Scope()
	st.audit(nil, audit.Entry{Event: event, Cluster: m.Cluster, By: by, Detail: m.ID + ", " + scope + ", " + detail})
	st.emit(LogLine{Message: event, Keys: []any{"maintenance", m.ID, "scope", scope, "by", by, "detail", detail}})
}

// maintain does what is due: it starts windows, ends what has run out, completes comparisons and deletes what is old. Step calls it at
// State.maintenanceDue.
func (st *stepper) maintain() {
	var due time.Time
	for _, window := range st.s.Config.Receiver.MaintenanceWindows {
		due = st.soonerDue(due, st.maintainWindow(window))
	}
	all := st.s.Maintenances // each change makes a new list, so this one stays as it is
	for n, m := range all {
		newer := len(all) - n - 1
		if next, kept := st.maintainOne(m, newer); kept {
			due = st.soonerDue(due, next)
		}
	}
	st.s.maintenanceDue = due
}

// soonerDue is next if nothing was due so far, or if it is in the future and before due. Otherwise it is due.
func (st *stepper) soonerDue(due, next time.Time) time.Time {
	sooner := next.After(st.now) && next.Before(due)
	if due.IsZero() || sooner {
		return next
	}
	return due
}

// maintainWindow starts the maintenance of a window that is open. It returns when the window next opens or closes; zero if it never does.
func (st *stepper) maintainWindow(window *config.MaintenanceWindow) time.Time {
	start, end := window.Next(st.now)
	if start.IsZero() || start.After(st.now) {
		return start
	}
	st.startMaintenance(ofWindow(window, start, end, st.now))
	return end
}

// maintainOne ends a maintenance, compares, or deletes it, as far as that is due. newer is how many began after it. It returns when the
// next step is due, unless the maintenance was deleted.
func (st *stepper) maintainOne(m *Maintenance, newer int) (next time.Time, kept bool) {
	if m.Ended.IsZero() && !m.Running(st.now) {
		st.endMaintenance(*m, "")
		m = st.s.Maintenance(m.ID)
	}
	if m.Ended.IsZero() {
		return m.Until, true
	}
	if m.Outcome == nil {
		compared := st.compareIfReady(*m)
		if !compared {
			return st.s.comparisonDeadline(m), true
		}
	}
	if expires := st.s.expiryOf(m, newer); st.now.Before(expires) {
		return expires, true
	}
	st.s.Maintenances = st.s.maintenancesWithout(m.ID)
	st.emit(Delete{Key: maintenanceKey(m.ID)})
	return time.Time{}, false
}

// expiryOf is when an ended maintenance is deleted. newer is how many began after it.
func (s *State) expiryOf(m *Maintenance, newer int) time.Time {
	if newer >= maxMaintenances {
		return m.Until.Add(LongestMaintenance)
	}
	expires := m.Until.Add(maintenanceRetention)
	if m.Until.Before(s.Started) { // the clock may have been ahead at the start
		return latest(expires, s.Started.Add(doubtFor))
	}
	return expires
}

// ofWindow is one occurrence of a window. Its ID is the same for every receiver, so that it starts only once.
func ofWindow(w *config.MaintenanceWindow, start, end, now time.Time) Maintenance {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %d", w.Cluster, w.Name, start.Unix()))
	return Maintenance{
		ID: base32.StdEncoding.EncodeToString(sum[:5]), Reason: w.Name, Since: now.UTC(), Until: end,
		MaintenanceScope: MaintenanceScope{Cluster: w.Cluster, Node: w.Node, VMs: w.VMs},
	}
}

// maintenanceSampled keeps the maintenances of a cluster up to date with its newest sample.
func (st *stepper) maintenanceSampled(cluster string) {
	st.setBackMaintenances()
	comparisonWaits := false
	for _, m := range st.s.Maintenances {
		if m.Cluster != cluster || m.Outcome != nil {
			continue
		}
		if before, changed := st.s.updatedBefore(m, st.now); changed {
			updated := *m
			updated.Before = before
			st.putMaintenance(updated)
		}
		if !m.Ended.IsZero() {
			comparisonWaits = true
		}
	}
	if comparisonWaits {
		st.maintain() // only now, because it replaces the maintenances that the loop reads
	}
}

// setBackMaintenances moves a maintenance back if the clock was set back since its start. Otherwise it would last that much longer.
func (st *stepper) setBackMaintenances() {
	const queued = time.Minute // an event may be this much older than an earlier one
	for _, m := range st.s.Maintenances {
		ahead := latest(m.Since, m.Ended).Sub(st.now)
		if ahead <= queued || m.Outcome != nil {
			continue
		}
		moved := *m
		moved.Since = m.Since.Add(-ahead)
		moved.Until = m.Until.Add(-ahead)
		if !m.Ended.IsZero() {
			moved.Ended = m.Ended.Add(-ahead)
		}
		st.putMaintenance(moved)
		st.s.maintenanceDue = st.now
	}
}

func maintenanceKey(id string) string { return ledger.Key("maintenance", id) }

// putMaintenance changes a maintenance in the state and in the ledger.
func (st *stepper) putMaintenance(m Maintenance) {
	st.s.setMaintenance(m)
	st.emit(Put{Key: maintenanceKey(m.ID), Value: m})
}

// WithLayer completes a scope.
func (s *State) WithLayer(scope MaintenanceScope) MaintenanceScope {
	if c := s.Config.Cluster(scope.Cluster); c != nil {
		scope.Layer = c.RunsOn
	}
	return scope
}

func (s *State) setMaintenance(m Maintenance) {
	m.MaintenanceScope = s.WithLayer(m.MaintenanceScope)
	s.Maintenances = append(s.maintenancesWithout(m.ID), &m)
	slices.SortFunc(s.Maintenances, func(a, b *Maintenance) int { return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.ID, b.ID)) })
}

// maintenancesWithout is a copy of State.Maintenances that lacks one of them.
func (s *State) maintenancesWithout(id string) []*Maintenance {
	return slices.DeleteFunc(slices.Clone(s.Maintenances), func(m *Maintenance) bool { return m.ID == id })
}

func (s *State) restoreMaintenance(r Record) error {
	var m Maintenance
	if err := json.Unmarshal(r.Value, &m); err != nil {
		return fmt.Errorf("cannot read a maintenance, which may still run: %w", err)
	}
	if r.Key != maintenanceKey(m.ID) || m.Cluster == "" || m.Until.IsZero() {
		return fmt.Errorf("a maintenance lacks its id, cluster or end: id %q, cluster %q, until %s",
			m.ID, m.Cluster, m.Until.Format(time.RFC3339))
	}
	s.setMaintenance(m)
	return nil
}

// inspected keeps a reading for each maintenance that waits for it.
func (st *stepper) inspected(e Inspected) {
	for _, m := range st.s.Maintenances {
		if m.lacksInspection(e.VM) && !e.Began.Before(m.Ended) {
			updated := *m
			updated.after = map[string]Inspected{}
			maps.Copy(updated.after, m.after)
			updated.after[e.VM.Name] = e
			st.s.setMaintenance(updated)
		}
	}
	st.maintain()
}
