package overview

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// How old a reading may be before the state that it shows is unknown.
const (
	hostFresh  = 5 * time.Minute  // readiness checks run every minute
	proofFresh = 11 * time.Minute // a VM's identity is verified every five minutes
	lateReads  = 3                // background readings of a VM or a cluster that may be missing
	slack      = 15 * time.Second
)

// clusterBuilder describes the clusters and counts what is in them.
type clusterBuilder struct {
	s                      *incident.State
	now                    time.Time
	pauses                 []Pause
	open                   map[evidence.VM][]fault // the most urgent first
	vms, servers, services Count
	foldedAgents           int
}

// clusters describes all clusters, the worst first.
func (c *clusterBuilder) clusters() []Cluster {
	list := []Cluster{}
	rank := map[string]int{}
	for _, inventoried := range c.s.Config.Clusters {
		cl := c.cluster(inventoried)
		list = append(list, cl)
		rank[cl.Name] = ranks[cl.worstState()]
	}
	slices.SortStableFunc(list, func(a, b Cluster) int { return rank[a.Name] - rank[b.Name] })
	return list
}

// worstState is the most urgent state of the cluster and its VMs.
func (c *Cluster) worstState() State {
	state := c.State
	for _, vm := range c.vms() {
		state = worst(state, vm.State)
	}
	return state
}

// cluster describes a cluster, with each VM under the node that owns it. It also counts the VMs.
func (c *clusterBuilder) cluster(cl *config.Cluster) Cluster {
	seen := c.s.Clusters[cl.Name].Seen
	out := Cluster{Name: cl.Name, RunsOn: cl.RunsOn, Nodes: []Node{}, AvailabilityGroups: availabilityGroups(c.s, cl)}
	index := map[string]int{}
	for _, n := range cl.Nodes {
		index[n.Name] = len(out.Nodes)
		out.Nodes = append(out.Nodes, c.node(cl, n.Name, seen))
	}
	for _, vm := range cl.VirtualMachines {
		id := evidence.VM{Cluster: cl.Name, Name: vm.Name}
		owners := c.s.Owners(id)
		view := c.vm(id, vm)
		c.vms.add(view.State)
		if len(owners) == 0 {
			out.Unplaced = append(out.Unplaced, view)
			continue
		}
		last := owners[len(owners)-1]
		if len(owners) > 1 {
			view.Moved = last.Since.UTC()
			view.MovedFrom = owners[len(owners)-2].Node
		}
		n, ok := index[last.Node]
		if !ok { // a node of the cluster that the configuration does not name
			n = len(out.Nodes)
			index[last.Node] = n
			out.Nodes = append(out.Nodes, c.node(cl, last.Node, seen))
		}
		out.Nodes[n].VMs = append(out.Nodes[n].VMs, view)
	}
	if !out.Terms().HasCluster {
		out.summarizeHosts()
		return out
	}
	out.State, out.Text = c.quorum(cl, seen)
	if c.hasQuorum(seen) {
		out.Votes = int(seen.Votes)
		out.VotesNeeded = int(seen.Needed)
	}
	out.Volumes = c.volumes(seen)
	out.Witness = witness(seen.Witness, c.now)
	out.Storage = storage(seen.ClusterStats.Volumes, c.now)
	if out.Text == "" { // the quorum is healthy
		out.summarize()
	}
	return out
}

// hasQuorum reports whether a recent reading shows that the cluster has its quorum.
func (c *clusterBuilder) hasQuorum(seen incident.Seen) bool {
	return !seen.At.IsZero() && seen.QuorumLost.IsZero() && c.now.Sub(seen.At) < maxReadingAge(c.s.Config)
}

// quorum is the state of a cluster's quorum. The text is empty if it is healthy.
func (c *clusterBuilder) quorum(cl *config.Cluster, seen incident.Seen) (State, string) {
	if c.hasQuorum(seen) {
		if seen.Votes == seen.Needed && len(cl.Nodes) > 1 {
			return Degraded, "No vote to spare"
		}
		return Healthy, ""
	}
	// While the receiver cannot write its ledger, is stuck or is overloaded, a missing reading says nothing about the cluster.
	missesAnswers := c.s.Unwritten != nil || c.s.Behind() != ""
	switch {
	case missesAnswers && !seen.At.IsZero():
		return Unknown, "Not read since " + display.Clock(seen.At, c.now)
	case len(cl.VirtualMachines) == 0, seen.Tried.IsZero():
		return Unknown, "Not read yet"
	case c.now.Sub(seen.Tried) >= maxReadingAge(c.s.Config) && seen.QuorumLost.IsZero(): // the receiver itself is behind
		return Unknown, "Not read since " + display.Clock(seen.Tried, c.now)
	case seen.Answers > 0, !seen.QuorumLost.IsZero():
		return Down, "No quorum"
	}
	return Unknown, "No node answers"
}

// summarize worsens the state of a cluster by the problems of its nodes, witness and volumes, and lists those problems in its text.
func (c *Cluster) summarize() {
	var problems []string
	c.hasDeadNode = slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.State == Down })
	for _, n := range c.Nodes {
		if n.State != Healthy {
			c.State = Degraded
			problems = append(problems, n.Name+": "+n.Text)
		}
	}
	if c.Witness.State == Degraded {
		c.State = Degraded
		problems = append(problems, "witness "+c.Witness.Text)
	}
	if c.Storage.State == Degraded {
		c.State = Degraded
		problems = append(problems, "a shared volume is low on space")
	}
	for _, v := range c.Volumes {
		if v.State != Healthy {
			c.State = worst(c.State, v.State)
			problems = append(problems, v.Name+": "+v.Text)
		}
	}
	c.Text = strings.Join(problems, ", ")
}

func (c *clusterBuilder) node(cl *config.Cluster, name string, seen incident.Seen) Node {
	if !TermsOf(cl.RunsOn).HasCluster {
		host := standaloneHost(c.s, cl.Name, name, c.now)
		return Node{Name: name, State: host.State, Text: host.Text, VMs: []VM{}}
	}
	node := Node{Name: name, State: Unknown, Text: "not read", VMs: []VM{}}
	index := slices.IndexFunc(seen.Nodes, func(n wmi.Node) bool { return strings.EqualFold(n.Name, name) })
	if index >= 0 && c.hasQuorum(seen) {
		node.State, node.Text = nodeState(seen.Nodes[index])
	}
	if node.State == Down {
		return node
	}
	host := seen.Hosts[name]
	if !stale(host.Capacity, c.now) {
		capacity := host.Capacity.Value
		node.MemoryFree = capacity.MemoryFree
		node.MemoryTotal = capacity.MemoryTotal
		if lost := lostUplinks(capacity.Uplinks); len(lost) > 0 && node.State == Healthy {
			node.State = Degraded
			node.Text = "uplink " + lost[0] + " disconnected"
		}
	}
	if !stale(host.Load, c.now) {
		node.CPU = new(host.Load.Value.Busy)
	}
	return node
}

// lostUplinks names the adapters of a node's virtual switches that have no connection.
func lostUplinks(all []wmi.Uplink) []string {
	var names []string
	for _, u := range all {
		if u.Media == wmi.MediaDisconnected && u.Bound != nil && *u.Bound {
			names = append(names, u.Name)
		}
	}
	return names
}

// nodeStateUnknown is the text of a node whose cluster reports a state that we do not know.
const nodeStateUnknown = "state unknown"

func nodeState(n wmi.Node) (State, string) {
	switch {
	case n.State == wmi.NodeDown:
		return Down, "down"
	case n.Status&wmi.NodeQuarantined != 0:
		return Degraded, "quarantined"
	case n.Status&wmi.NodeIsolated != 0:
		return Degraded, "isolated"
	case n.Status&wmi.NodeDrainInProgress != 0:
		return Degraded, "draining"
	case n.Status&wmi.NodeDrainFailed != 0:
		return Degraded, "drain failed"
	case n.Status&wmi.NodeDrainCompleted != 0:
		return Degraded, "drained"
	case n.State == wmi.NodePaused:
		return Degraded, "paused"
	case n.State == wmi.NodeJoining:
		return Degraded, "joining"
	case n.State == wmi.NodeUp:
		return Healthy, "up"
	}
	return Unknown, nodeStateUnknown
}

// volumes are the shared volumes, each in its worst state on any node that reported it recently.
func (c *clusterBuilder) volumes(seen incident.Seen) []Volume {
	by := map[string]Volume{}
	for _, node := range slices.Sorted(maps.Keys(seen.Hosts)) {
		r := seen.Hosts[node].Capacity
		if stale(r, c.now) {
			continue
		}
		for _, v := range r.Value.Volumes {
			state, text := volumeState(v.Fault)
			if old, ok := by[v.Name]; ok && ranks[old.State] <= ranks[state] {
				continue
			}
			if text != "" {
				text += " on " + node
			}
			by[v.Name] = Volume{Name: v.Name, State: state, Text: text}
		}
	}
	var list []Volume
	for _, name := range slices.Sorted(maps.Keys(by)) {
		list = append(list, by[name])
	}
	return list
}

func volumeState(f wmi.VolumeFault) (State, string) {
	switch f.Worst() {
	case wmi.VolumeFaultNoAccess:
		return Down, "no access"
	case wmi.VolumeFaultDismounted:
		return Down, "dismounted"
	case wmi.VolumeFaultMaintenance:
		return Degraded, "in maintenance"
	case wmi.VolumeFaultRedirected:
		return Degraded, "redirected"
	case wmi.VolumeFaultNone:
		return Healthy, ""
	}
	return Unknown, "state unknown"
}

// vm describes a VM by the most urgent of its SQL Servers, faults and services. It also counts those servers and services.
func (c *clusterBuilder) vm(id evidence.VM, inventoried *config.VirtualMachine) VM {
	open := slices.DeleteFunc(slices.Clone(c.open[id]), func(f fault) bool { return f.Fault.OfService() })
	out := VM{Name: id.Name, RunsOn: inventoried.RunsOn, State: Healthy, SQLServers: make([]SQLServer, 0, len(inventoried.SQLServers))}
	for _, q := range inventoried.SQLServers {
		server := c.sqlServer(id, q.Instance, open)
		c.servers.add(server.State)
		if ranks[server.State] < ranks[out.State] {
			out.State = server.State
			out.Text = server.Text
			out.Incident = server.Incident
		}
		out.SQLServers = append(out.SQLServers, server)
	}
	switch {
	case len(open) > 0 && !out.outranks(open[0]):
		out.State = open[0].state
		out.Text = open[0].describe()
		out.Incident = open[0].ID
	case out.State == Healthy:
		if p := c.pausedVM(id); p != nil {
			out.State = Paused
			out.Text = "paused by " + p.Owner
		}
	}
	for _, s := range inventoried.Services {
		v := c.service(id, inventoried, s.Name, c.open[id])
		c.services.add(v.State)
		out.add(v)
	}
	c.foldedAgents += out.foldAgents(inventoried)
	out.noteCopies(c.s.FreshCopies(id, c.now).Running())
	return out
}

// sqlServer describes a SQL Server. open are the faults of its VM, without those of other services.
func (c *clusterBuilder) sqlServer(id evidence.VM, instance string, open []fault) SQLServer {
	health := HealthOf(c.s, id, instance, c.now)
	server := SQLServer{Instance: instance, State: health.State, Text: health.Text, Health: health}
	f, found := firstFault(open, func(f fault) bool {
		affects := f.Instance == instance || f.Instance == evidence.NoInstance
		return affects && f.state != RecoveryOff && !f.overtaken
	})
	if !found {
		return server
	}
	if !f.repaired() {
		server.State = f.state
	}
	// A repaired fault is mentioned only while the server's own answers agree that it is healthy.
	if !f.repaired() || health.State == Healthy {
		server.Text = f.describe()
		server.Incident = f.ID
	}
	return server
}

// outranks reports whether the VM has a problem without an incident that matters more than a fault.
func (vm *VM) outranks(f fault) bool {
	if vm.State == Healthy || vm.Incident != "" {
		return false
	}
	return f.repaired() || f.overtaken || ranks[vm.State] < ranks[f.state]
}

// pausedVM is a pause of this VM alone. A pause of a whole cluster does not show in its VMs.
func (c *clusterBuilder) pausedVM(id evidence.VM) *Pause {
	for n := range c.pauses {
		if p := &c.pauses[n]; p.VM == id.Name && p.Cluster == id.Cluster {
			return p
		}
	}
	return nil
}

// Share is a number of a total, such as "2 of 14 VMs".
func Share(n, total int, of string) string {
	return fmt.Sprintf("%d of %s", n, display.Plural(total, of))
}

// Found is one VM.
type Found struct {
	VM
	Node string // that owns it; empty if that is not known
	open []fault
}

// Find describes one VM.
func Find(s *incident.State, id evidence.VM, now time.Time) Found {
	inventoried := s.Config.VirtualMachine(id.Cluster, id.Name)
	if inventoried == nil {
		return Found{VM: VM{Name: id.Name, State: Unknown, Text: "is not in the inventory"}}
	}
	c := &clusterBuilder{s: s, now: now, pauses: pauses(s, now), open: byVM(faults(s, now))}
	return Found{VM: c.vm(id, inventoried), Node: s.Owner(id), open: c.open[id]}
}
