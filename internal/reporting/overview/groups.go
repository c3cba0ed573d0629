package overview

import (
	"slices"
	"strings"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// AvailabilityGroup is an availability group with a replica in a cluster. Its state is that of its alerts.
type AvailabilityGroup struct {
	Name  string `json:"name"`
	State State  `json:"state"`
	Text  string `json:"text"`
	// VMs are those of the cluster that have a replica.
	VMs []string `json:"vms"`
}

// groupTexts say in short what the alerts about a group mean.
var groupTexts = map[string]string{
	"AvailabilityGroupNoPrimary":        "no primary",
	"AvailabilityGroupListenerDown":     "listener down",
	"AvailabilityGroupDisconnected":     "replica disconnected",
	"AvailabilityGroupSuspended":        "data movement suspended",
	"AvailabilityGroupNotSynchronizing": "replica not synchronizing",
	"AvailabilityGroupBehind":           "replica behind",
	"AvailabilityGroupCannotFailOver":   "no replica could take over",
	"AvailabilityGroupFailedOver":       "failed over",
}

// groupsOf lists the availability groups that the SQL Servers of a VM reported when it was last verified.
func groupsOf(s *incident.State, id evidence.VM) []string {
	var names []string
	vm, _ := s.VMs.Get(id)
	for _, base := range vm.Identity.Baseline {
		for _, g := range base.Groups {
			names = append(names, g.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// availabilityGroups lists the groups of a cluster by name. Their state is unknown until Add has the alerts.
func availabilityGroups(s *incident.State, cl *config.Cluster) []AvailabilityGroup {
	var list []AvailabilityGroup
	for _, vm := range cl.VirtualMachines {
		for _, name := range groupsOf(s, evidence.VM{Cluster: cl.Name, Name: vm.Name}) {
			n, found := slices.BinarySearchFunc(list, name, func(g AvailabilityGroup, name string) int { return strings.Compare(g.Name, name) })
			if !found {
				list = slices.Insert(list, n, AvailabilityGroup{Name: name, State: Unknown, Text: "alerts not known"})
			}
			list[n].VMs = append(list[n].VMs, vm.Name)
		}
	}
	return list
}

// evaluateGroups gives each availability group the state of its alerts. A silence does not make a group healthy.
func (o *Overview) evaluateGroups(l *Alerts) {
	if l.At.IsZero() || l.Failure != "" {
		return
	}
	for _, c := range o.Clusters {
		for n := range c.AvailabilityGroups {
			c.AvailabilityGroups[n].evaluate(o, c.Name, l.Firing)
		}
	}
}

func (g *AvailabilityGroup) evaluate(o *Overview, cluster string, firing []Alert) {
	var words []string
	g.State = Healthy
	for _, a := range firing {
		if a.Cluster != cluster || a.Group != g.Name || groupTexts[a.Name] == "" {
			continue
		}
		words, g.State = append(words, groupTexts[a.Name]), worst(g.State, Degraded)
		if a.Severity == "critical" {
			g.State = Down
		}
	}
	if len(words) > 0 {
		g.Text = strings.Join(words, ", ")
		return
	}
	g.Text = "no alert"
	// Alerts about a group take minutes, and none comes if all its replicas are down.
	for _, name := range g.VMs {
		vm := o.VM(evidence.VM{Cluster: cluster, Name: name})
		if vm != nil && slices.ContainsFunc(vm.SQLServers, func(s SQLServer) bool { return s.Health.State != Healthy }) {
			g.State, g.Text = Unknown, "no alert, but "+name+" is not healthy"
			return
		}
	}
}
