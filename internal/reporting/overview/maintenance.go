package overview

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// Maintenances are those that run, those that will, and those that ended recently.
type Maintenances struct {
	Running []Maintenance `json:"running"` // the oldest first
	Planned []Maintenance `json:"planned"` // the next occurrence of each window, the earliest first; they have no ID yet
	Ended   []Maintenance `json:"ended"`   // the newest first
	// MutingError says why an Alertmanager does not have the silences that it should have.
	MutingError string `json:"muting_error,omitempty"`
}

// Maintenance is one maintenance for people.
type Maintenance struct {
	incident.Maintenance
	// Covers are the VMs that the running maintenance of a node covers now.
	Covers []string `json:"covers,omitempty"`
	// RunsOn passes the Layer of the scope, which the ledger does not store, through the API.
	RunsOn config.Layer `json:"runs_on,omitempty"`
}

// worded is the maintenance with the words of its layer.
func (m Maintenance) worded() *incident.Maintenance {
	m.Layer = m.RunsOn
	return &m.Maintenance
}

// Scope names the scope in a sentence.
func (m Maintenance) Scope() string { return m.worded().Scope() }

// Summary is the first line of the message at the end.
func (m Maintenance) Summary() string { return m.worded().Summary() }

// MaintenanceOf describes a maintenance.
func MaintenanceOf(s *incident.State, m *incident.Maintenance, now time.Time) Maintenance {
	shown := Maintenance{Maintenance: *m, RunsOn: m.Layer}
	shown.Before = nil
	if m.Node != "" && m.Running(now) {
		shown.Covers = s.MaintainedVMs(m, now)
	}
	return shown
}

func running(s *incident.State, now time.Time) (list []Maintenance) {
	for _, m := range s.Maintenances {
		if m.Running(now) {
			list = append(list, MaintenanceOf(s, m, now))
		}
	}
	return list
}

// MaintenancesOf lists the maintenances of a state.
func MaintenancesOf(s *incident.State, now time.Time) Maintenances {
	list := Maintenances{Running: append([]Maintenance{}, running(s, now)...), Planned: []Maintenance{}, Ended: []Maintenance{}}
	for _, m := range s.Maintenances {
		if !m.Running(now) {
			list.Ended = append(list.Ended, MaintenanceOf(s, m, now))
		}
	}
	for _, w := range s.Config.Receiver.MaintenanceWindows {
		start, end := w.Next(now)
		if !start.After(now) { // this occurrence has begun, so the one after it is listed
			start, end = w.Next(end)
		}
		scope := incident.MaintenanceScope{Cluster: w.Cluster, Node: w.Node, VMs: w.VMs}
		list.Planned = append(list.Planned, Maintenance{
			Maintenance: incident.Maintenance{MaintenanceScope: scope, Reason: w.Name, Since: start, Until: end},
			RunsOn:      s.WithLayer(scope).Layer,
		})
	}
	slices.SortStableFunc(list.Planned, func(a, b Maintenance) int { return a.Since.Compare(b.Since) })
	slices.SortFunc(list.Ended, func(a, b Maintenance) int { return cmp.Or(b.End().Compare(a.End()), cmp.Compare(a.ID, b.ID)) })
	return list
}

// Headline says what is in maintenance, and whether its pages are muted.
func (m Maintenances) Headline() Headline {
	h := Headline{
		Title: "Nothing is in maintenance",
		Text:  "During a maintenance Hypervigil starts no action and pages nobody about it. At the end it reports what is not as before.",
	}
	if len(m.Running) > 0 {
		h.State = Paused
		h.Title = display.Plural(len(m.Running), "maintenance") + " are running"
	}
	if len(m.Running) == 1 {
		h.Title = "Maintenance of " + m.Running[0].Scope()
		h.Until = m.Running[0].Until
	}
	if m.MutingError != "" {
		h.State = Degraded
		h.Text = MutingFailed(len(m.Running) > 0, m.MutingError)
	}
	return h
}

// MutingFailed says what it means that an Alertmanager has not taken a change. running says whether pages should be muted.
func MutingFailed(running bool, why string) string {
	effect := "Pages may stay muted until the planned end"
	if running {
		effect = "Pages may not be muted"
	}
	return effect + ": " + why + ". Hypervigil tries again every few seconds."
}

// coveringMaintenance returns the maintenance that covers a fault. No maintenance covers an incident that is closed, that
// an operator started by hand, or for which a command was sent: an action that has begun stays visible as it is.
func coveringMaintenance(s *incident.State, i *incident.Incident, now time.Time) (incident.Maintenance, bool) {
	if i.Closed() || i.ByHand != nil || acted(i) {
		return incident.Maintenance{}, false
	}
	return s.InMaintenance(incident.Maintained{Cluster: i.Cluster, VM: i.VM.Name}, now)
}

// faultOf is an incident in a state. It needs no operator during a maintenance.
func faultOf(s *incident.State, i *incident.Incident, state State, needsOperator bool, now time.Time) fault {
	_, maintained := coveringMaintenance(s, i, now)
	f := fault{Incident: i, state: state, needsOperator: needsOperator && !maintained}
	f.planOutOfReach = lostItsMachine(s, i, now)
	if f.planOutOfReach && state == NeedsApproval {
		f.state = Blocked
	}
	f.nodeDead = nodeDead(s, i)
	f.lostMeanwhile = lostMeanwhile(s, i, now)
	f.overtaken = f.lostMeanwhile != "" && !f.needsOperator && !i.HealthyAt.IsZero()
	return f
}

// explainByMaintenance changes a cause whose incidents are all in maintenance.
func (c *Cause) explainByMaintenance(s *incident.State, all []fault, now time.Time) {
	var m incident.Maintenance
	for _, f := range all {
		covering, maintained := coveringMaintenance(s, f.Incident, now)
		if !maintained {
			return
		}
		m = covering
	}
	c.Maintenance = m.ID
	if !settled(c.State) {
		c.Next = Turn{Who: Itself, At: m.Until}
		c.Expected = time.Time{}
		c.WillAsk = false
		c.OnlyReports = false
		c.Text = "It is in maintenance until " + display.Clock(m.Until, now) + ", so Hypervigil starts no action."
	}
}

// maintainedHeadline is the headline of the overview. What is in maintenance does not count for it, and must not hide anything else.
func maintainedHeadline(s *incident.State, o *Overview) Headline {
	if len(o.Maintenances) == 0 {
		return headline(o)
	}
	rest := *o
	rest.Causes = slices.DeleteFunc(slices.Clone(o.Causes), func(c Cause) bool { return c.Maintenance != "" })
	rest.Clusters = nil
	for _, c := range o.Clusters {
		if _, whole := s.InMaintenance(incident.Maintained{Cluster: c.Name}, o.At); !whole {
			rest.Clusters = append(rest.Clusters, withoutMaintained(s, c, o.At))
		}
	}
	h := headline(&rest)
	allWell := h.State == Healthy || h.State == Healed
	if !allWell || h.NeedsOperator {
		return h
	}
	h = Maintenances{Running: o.Maintenances}.Headline()
	h.Text = o.HowManyHealthy() + ". Hypervigil starts no action on what is maintained, and reports at the end what is not as before."
	return h
}

// withoutMaintained returns a copy of a cluster that is only fit for a headline. The VMs and nodes in maintenance do not count in it.
// A headline does not need to know where a VM runs, so the copy has all other VMs in Unplaced, and no Nodes.
func withoutMaintained(s *incident.State, c Cluster, now time.Time) Cluster {
	c.Unplaced = slices.DeleteFunc(c.vms(), func(vm VM) bool {
		_, maintained := s.InMaintenance(incident.Maintained{Cluster: c.Name, VM: vm.Name}, now)
		return maintained
	})
	otherNodes := slices.DeleteFunc(slices.Clone(c.Nodes), func(n Node) bool {
		_, maintained := s.InMaintenance(incident.Maintained{Cluster: c.Name, Node: n.Name}, now)
		return maintained
	})
	hasMaintainedNode := len(otherNodes) < len(c.Nodes)
	if c.State == Degraded && hasMaintainedNode {
		// The node may be why the cluster is degraded, also by its missing vote. So the state is computed again without it.
		c.State = Healthy
		c.Nodes = otherNodes
		c.summarize()
	}
	if !c.Terms().HasCluster {
		c.Nodes = otherNodes
		c.summarizeHosts()
	}
	c.Nodes = nil
	return c
}

// maintainedVM is the headline of a VM in maintenance.
func (f Found) maintainedVM(m incident.Maintenance) Headline {
	state := "It is healthy"
	if f.State != Healthy {
		state = "Now: " + cmp.Or(f.Text, f.Conflict)
	}
	return Headline{
		State: Paused, Title: f.Name + " is in maintenance", Until: m.Until,
		Text: "By " + m.Starter() + ": " + strings.TrimSuffix(m.Reason, ".") + ". " + state + ".",
	}
}
