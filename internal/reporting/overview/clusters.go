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

// counter describes the clusters and counts what is in them.
type counter struct {
	s                      *incident.State
	now                    time.Time
	pauses                 []Pause
	open                   map[evidence.VM][]fault
	vms, servers, services Count
}

func (c *counter) clusters() []Cluster {
	list := []Cluster{}
	for _, cl := range c.s.Config.Clusters {
		list = append(list, c.cluster(cl))
	}
	worstOf := func(cl Cluster) int {
		state := cl.State
		for _, n := range cl.Nodes {
			for _, vm := range n.VMs {
				state = worst(state, vm.State)
			}
		}
		for _, vm := range cl.Unplaced {
			state = worst(state, vm.State)
		}
		return ranks[state]
	}
	rank := map[string]int{}
	for _, cl := range list {
		rank[cl.Name] = worstOf(cl)
	}
	slices.SortStableFunc(list, func(a, b Cluster) int { return rank[a.Name] - rank[b.Name] })
	return list
}

func (c *counter) cluster(cl *config.Cluster) Cluster {
	known := c.s.Clusters[cl.Name]
	seen := known.Seen
	out := Cluster{Name: cl.Name, State: Healthy}
	fresh := !seen.At.IsZero() && seen.QuorumLost.IsZero() && c.now.Sub(seen.At) < recent(c.s.Config)
	switch {
	case fresh:
		out.Votes, out.VotesNeeded = int(seen.Votes), int(seen.Needed)
		if seen.Votes == seen.Needed && len(cl.Nodes) > 1 {
			out.State, out.Text = Degraded, "No vote to spare"
		}
	case (c.s.Unwritten != nil || c.s.Overloaded > 0) && !seen.At.IsZero(): // the answers since then were not processed, or were missed
		out.State, out.Text = Unknown, "Not read since "+display.Clock(seen.At, c.now)
	case len(cl.VirtualMachines) == 0, seen.Tried.IsZero():
		out.State, out.Text = Unknown, "Not read yet"
	case seen.Answers > 0, !seen.QuorumLost.IsZero():
		out.State, out.Text = Down, "No quorum"
	default:
		out.State, out.Text = Unknown, "No node answers"
	}
	index := map[string]int{}
	for _, n := range cl.Nodes {
		index[n.Name] = len(out.Nodes)
		out.Nodes = append(out.Nodes, c.node(n.Name, seen, fresh))
	}
	for _, vm := range cl.VirtualMachines {
		owners := known.Owners[vm.GroupName()]
		view := c.vm(evidence.VM{Cluster: cl.Name, Name: vm.Name}, vm)
		c.vms.add(view.State)
		if len(owners) == 0 {
			out.Unplaced = append(out.Unplaced, view)
			continue
		}
		last := owners[len(owners)-1]
		if len(owners) > 1 {
			view.Moved, view.MovedFrom = last.Since.UTC(), owners[len(owners)-2].Node
		}
		n, ok := index[last.Node]
		if !ok { // a node of the cluster that the configuration does not name
			n = len(out.Nodes)
			index[last.Node] = n
			out.Nodes = append(out.Nodes, c.node(last.Node, seen, fresh))
		}
		out.Nodes[n].VMs = append(out.Nodes[n].VMs, view)
	}
	out.Volumes, out.AvailabilityGroups = c.volumes(seen), availabilityGroups(c.s, cl)
	out.Witness, out.Storage = witness(seen.Witness, c.now), storage(seen.ClusterStats.Volumes, c.now)
	if out.Text == "" {
		c.summarize(&out)
	}
	return out
}

// summarize gives a cluster that works the state of its nodes, witness and volumes.
func (c *counter) summarize(cl *Cluster) {
	var wrong []string
	for _, n := range cl.Nodes {
		if n.State != Healthy {
			cl.State = Degraded
			wrong = append(wrong, n.Name+": "+n.Text)
		}
	}
	if cl.Witness.State == Degraded {
		cl.State = Degraded
		wrong = append(wrong, "witness "+cl.Witness.Text)
	}
	if cl.Storage.State == Degraded {
		cl.State = Degraded
		wrong = append(wrong, "a shared volume is almost full")
	}
	for _, v := range cl.Volumes {
		if v.State != Healthy {
			cl.State = worst(cl.State, v.State)
			wrong = append(wrong, v.Name+": "+v.Text)
		}
	}
	cl.Text = strings.Join(wrong, ", ")
}

func (c *counter) node(name string, seen incident.Seen, fresh bool) Node {
	n := Node{Name: name, State: Unknown, Text: "not read", VMs: []VM{}}
	if at := slices.IndexFunc(seen.Nodes, func(n wmi.Node) bool { return strings.EqualFold(n.Name, name) }); fresh && at >= 0 {
		n.State, n.Text = nodeState(seen.Nodes[at])
	}
	host := seen.Hosts[name]
	if r := host.Capacity; r.Known() && c.now.Sub(r.At) < hostFresh && n.State != Down {
		n.MemoryFree, n.MemoryTotal = r.Value.MemoryFree, r.Value.MemoryTotal
		for _, u := range r.Value.Uplinks {
			if disconnected(u) && n.State == Healthy {
				n.State, n.Text = Degraded, "uplink "+u.Name+" disconnected"
			}
		}
	}
	if r := host.Load; r.Known() && c.now.Sub(r.At) < hostFresh && n.State != Down {
		busy := r.Value.Busy
		n.CPU = &busy
	}
	return n
}

// disconnected reports whether an adapter of a node's virtual switches has no connection.
func disconnected(u wmi.Uplink) bool {
	return u.Media == wmi.MediaDisconnected && u.Bound != nil && *u.Bound
}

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
	return Unknown, "state unknown"
}

// volumes are the shared volumes, each in its worst state on any node that reported it recently.
func (c *counter) volumes(seen incident.Seen) []Volume {
	by := map[string]Volume{}
	for _, node := range slices.Sorted(maps.Keys(seen.Hosts)) {
		r := seen.Hosts[node].Capacity
		if !r.Known() || c.now.Sub(r.At) >= hostFresh {
			continue
		}
		for _, v := range r.Value.Volumes {
			state, text := volumeState(v.Fault)
			if old, ok := by[v.Name]; !ok || ranks[state] < ranks[old.State] {
				if text != "" {
					text += " on " + node
				}
				by[v.Name] = Volume{v.Name, state, text}
			}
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
	}
	return Healthy, ""
}

func (c *counter) vm(id evidence.VM, inventoried *config.VirtualMachine) VM {
	open := slices.DeleteFunc(slices.Clone(c.open[id]), func(f fault) bool { return f.Fault.OfService() })
	out := VM{Name: id.Name, State: Healthy, SQLServers: make([]SQLServer, 0, len(inventoried.SQLServers))}
	for _, q := range inventoried.SQLServers {
		h := HealthOf(c.s, id, q.Instance, c.now)
		server := SQLServer{Instance: q.Instance, State: h.State, Text: h.Text, Health: h}
		at := slices.IndexFunc(open, func(f fault) bool {
			return f.state != RecoveryOff && (f.Instance == q.Instance || f.Instance == evidence.NoInstance)
		})
		switch {
		case at >= 0 && open[at].repaired() && h.State == Healthy:
			server.Text, server.Incident = open[at].describe(), open[at].ID
		case at >= 0 && !open[at].repaired():
			server.State, server.Text, server.Incident = open[at].state, open[at].describe(), open[at].ID
		}
		c.servers.add(server.State)
		if ranks[server.State] < ranks[out.State] {
			out.State, out.Text, out.Incident = server.State, server.Text, server.Incident
		}
		out.SQLServers = append(out.SQLServers, server)
	}
	switch unreported := out.State != Healthy && out.Incident == ""; {
	case len(open) > 0 && !(unreported && (open[0].repaired() || ranks[out.State] < ranks[open[0].state])):
		out.State, out.Text, out.Incident = open[0].state, open[0].describe(), open[0].ID
	case out.State == Healthy:
		if p := c.pausedVM(id); p != nil {
			out.State, out.Text = Paused, "paused by "+p.Owner
		}
	}
	for _, s := range inventoried.Services {
		v := c.service(id, inventoried, s.Name, c.open[id])
		c.services.add(v.State)
		out.add(v)
	}
	return out
}

// pausedVM is a pause of this VM alone. One of a whole cluster shows only there.
func (c *counter) pausedVM(id evidence.VM) *Pause {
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
	c := &counter{s: s, now: now, pauses: pauses(s, now), open: byVM(faults(s, now))}
	found := Found{VM: c.vm(id, inventoried), open: c.open[id]}
	if owners := s.Clusters[id.Cluster].Owners[inventoried.GroupName()]; len(owners) > 0 {
		found.Node = owners[len(owners)-1].Node
	}
	return found
}
