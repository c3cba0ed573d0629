package maintenance

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/alerting/alertmanager"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// Linger is how long pages stay muted after the end. The alerts about an outage keep firing for 45 s after it is over.
const Linger = time.Minute

// The alerts that a maintenance mutes, as regular expressions for their names. What is not listed pages, so a new alert about Hypervigil
// itself does.
const (
	aboutMachines = "(SQLServer|WindowsService|Application|AvailabilityGroup|GuestCluster|HyperV|Cluster).+|" +
		"Hypervigil(Incident.+|FaultUnreported|VMLatched|ServiceLatched|RescueNotReady|StormBrake|CollectorBlind|ClusterBlind)"
	// aboutRedundancy is what follows for an availability group from the loss of some of its replicas.
	aboutRedundancy = "AvailabilityGroup(Disconnected|Suspended|NotSynchronizing|Behind|CannotFailOver|FailedOver)"
)

// SQLServerRestartsOften and AvailabilityGroupFailedOver report what happened some time ago. They stay muted for as long as they would
// report the maintenance, because its message has said the same.
const (
	restartsReported = 65 * time.Minute
	failoverReported = 20 * time.Minute
)

// labels are regular expressions by the names of labels.
type labels = map[string]string

// Mutes lists the silences that the maintenances need now. None matches an alert that only starts a recovery: the receiver has to know of
// a fault, so that it can recover what is still down at the end.
func Mutes(s *incident.State, now time.Time) []alertmanager.Mute {
	var list []alertmanager.Mute
	for _, m := range s.Maintenances {
		add := func(until time.Time, matchers ...labels) {
			all := labels{"hypervigil": "tell|info"}
			for _, l := range matchers {
				maps.Copy(all, l)
			}
			if until.After(now.Add(syncTimeout)) { // Alertmanager refuses an end in the past
				list = append(list, alertmanager.Mute{Cluster: m.Cluster, Labels: all, Comment: m.ID + ": " + m.Reason, Until: until})
			}
		}
		if o := m.Outcome; o != nil && now.Sub(o.At) > messageFor-quietFor {
			add(o.At.Add(messageFor+quietFor), labels{"alertname": MessageName, "maintenance": oneOf(m.ID)})
		}
		if now.Sub(m.End()) > restartsReported {
			continue
		}
		vms, groups, others := subjects(s, m, now)
		for _, l := range slices.Concat(vms, groups, others) {
			add(m.End().Add(Linger), labels{"alertname": aboutMachines}, l)
		}
		for _, l := range vms {
			add(m.End().Add(Linger), labels{"hypervigil": "act", "fault": pagedFaults()}, l)
			add(m.End().Add(restartsReported), l, labels{"alertname": "SQLServerRestartsOften"})
		}
		if m.Whole() {
			groups = vms
		}
		for _, l := range groups {
			add(m.End().Add(failoverReported), l, labels{"alertname": "AvailabilityGroupFailedOver"})
		}
	}
	return list
}

// subjects returns the matchers for the alerts about the VMs of a maintenance, about their availability groups, and about the rest.
func subjects(s *incident.State, m *incident.Maintenance, now time.Time) (vms, groups, others []labels) {
	if m.Whole() {
		return []labels{{}}, nil, nil
	}
	if m.Node != "" {
		others = []labels{{"node": oneOf(m.Node)}, {"alertname": "ClusterQuorumAtRisk"}}
	}
	maintained := s.MaintainedVMs(m, now)
	if len(maintained) == 0 {
		return nil, nil, others
	}
	var partly, wholly, partners []string
	for group, replicas := range replicasOf(s, m.Cluster) {
		rest := slices.DeleteFunc(slices.Clone(replicas), func(vm string) bool { return slices.Contains(maintained, vm) })
		switch {
		case len(rest) == 0:
			wholly = append(wholly, group)
		case len(rest) < len(replicas):
			partly, partners = append(partly, group), append(partners, rest...)
		}
	}
	if len(wholly) > 0 {
		groups = append(groups, labels{"ag": oneOf(wholly...)})
	}
	if len(partly) > 0 { // a group without a primary still pages, because the other replicas should serve it
		groups = append(groups, labels{"ag": oneOf(partly...), "alertname": aboutRedundancy})
		others = append(others, labels{"vm": oneOf(partners...), "alertname": "GuestClusterDegraded"})
	}
	return []labels{{"vm": oneOf(maintained...)}}, groups, others
}

// replicasOf lists for each availability group of a cluster the VMs with a replica.
func replicasOf(s *incident.State, cluster string) map[string][]string {
	replicas := map[string][]string{}
	for _, inventoried := range s.Config.Cluster(cluster).VirtualMachines {
		vm, _ := s.VMs.Get(evidence.VM{Cluster: cluster, Name: inventoried.Name})
		for _, base := range vm.Identity.Baseline {
			for _, g := range base.Groups {
				replicas[g.Name] = append(replicas[g.Name], inventoried.Name)
			}
		}
	}
	return replicas
}

// pagedFaults matches the fault classes whose recovery alerts also go to the pager.
func pagedFaults() string {
	var faults []string
	for _, c := range guard.Classes() {
		if c.Paged {
			faults = append(faults, string(c.Fault))
		}
	}
	return oneOf(faults...)
}

// oneOf is a regular expression for exactly these names, whatever their order.
func oneOf(names ...string) string {
	quoted := make([]string, len(names))
	for n, name := range names {
		quoted[n] = regexp.QuoteMeta(name)
	}
	slices.Sort(quoted)
	return strings.Join(slices.Compact(quoted), "|")
}
