package gateway

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// SampleTimeout limits a sample. It ends much earlier unless the cluster is slow.
const SampleTimeout = 2 * longestSampleWait

// A sample waits for a node sampleWaitFactor times as long as the newest good answer took, within these limits.
const (
	sampleWaitFactor  = 4
	leastSampleWait   = 4 * time.Second
	longestSampleWait = 30 * time.Second
)

// nodeView is the answer of one node to a sample.
type nodeView struct {
	node string
	view evidence.Reading[wmi.View]
}

// Sample reads the state of a cluster's nodes, and who owns which group. One node with quorum lists both. Every other configured node is
// only probed: its view has neither nodes nor groups, and so no quorum.
//
// A query that outlasts its sample goes on, and the next sample waits for the same answer.
//
// The first sample also starts watchHeartbeats. A receiver that has never led takes no samples, and so reads no heartbeats either.
func (g *gateway) Sample(ctx context.Context, name string) map[string]evidence.Reading[wmi.View] {
	cluster, ok := g.clusters[name]
	if !ok || !cluster.layer.Has(config.LayerCluster) {
		return nil
	}
	began := time.Now()
	order := cluster.order()
	first := order[0]
	others := order[1:]
	probeCtx, cancelProbes := context.WithCancel(ctx)
	defer cancelProbes()
	alive := make(chan string, len(order)) // gets each node that has answered its probe
	var probes map[string]evidence.Reading[wmi.View]
	var work sync.WaitGroup
	work.Go(func() {
		defer close(alive)
		probes = inParallel(others, func(node string) evidence.Reading[wmi.View] {
			r := g.probe(probeCtx, cluster.survey.hosts[node])
			if r.Known() {
				alive <- node
			}
			return r
		})
	})
	views := g.listFromQuorum(ctx, cluster, first, alive)
	// A dead node must not delay for long what the others have answered. The probes get as much time again as the list took, and at least
	// leastSampleWait in total.
	took := time.Since(began)
	probeDeadline := time.AfterFunc(max(leastSampleWait-took, took), cancelProbes)
	work.Wait()
	probeDeadline.Stop()
	for node, r := range probes {
		if !views[node].Known() {
			views[node] = r
		}
	}
	cluster.recordSample(views)
	cluster.sampled.Store(time.Now().UnixNano())
	if g.connectionLost != nil {
		cluster.heartbeatWatch.Do(func() { g.work.Go(func() { g.watchHeartbeats(name, cluster) }) })
	}
	return views
}

// probeTimeout limits a probe. It is shorter than other shared readings, so that a node is noticed soon when it is back.
const probeTimeout = 20 * time.Second

// probe asks a node the cheapest question. If no good answer arrives in time, but the node's last answer was good and slow, probe returns
// that last answer: the node is slow rather than dead.
func (g *gateway) probe(ctx context.Context, h *hostSurvey) evidence.Reading[wmi.View] {
	from := source[wmi.View]{gateway: g, read: func(ctx context.Context) (wmi.View, error) {
		ctx, cancel := context.WithTimeout(ctx, probeTimeout)
		defer cancel()
		return h.client.Info(ctx)
	}}
	r := h.probe.next(ctx, from, time.Time{})
	last := h.probe.newest()
	answersSlowly := last.Known() && last.Took > leastSampleWait/2
	if !r.Known() && answersSlowly {
		return last
	}
	return r
}

// listFromQuorum asks the first node for nodes and groups. If it fails or lacks quorum, nodes that are alive are asked, one after the
// other. If it is late, only one other node is asked: the whole cluster may be slow, and must not get the same work on every node.
func (g *gateway) listFromQuorum(
	ctx context.Context, c *clusterClients, first string, alive <-chan string,
) map[string]evidence.Reading[wmi.View] {
	ctx, stopWaiting := context.WithCancel(ctx)
	defer stopWaiting()
	views := map[string]evidence.Reading[wmi.View]{}
	answers := make(chan nodeView, len(c.nodes))
	timeout, notBefore := c.sampleTimeout() // an answer that was asked for before notBefore may be older than the last sample
	late := time.NewTimer(timeout)          // fires when the node that was asked last is late
	defer late.Stop()
	pending := 0 // how many of the nodes that were asked have no result yet
	ask := func(node string) {
		late.Reset(timeout)
		pending++
		go func() { answers <- nodeView{node: node, view: g.listFromNode(ctx, c, node, notBefore)} }()
	}
	ask(first)
	hedged := false // a late node has already led to the search for a second node, which happens only once
	// nextNode is the channel alive while another node is wanted. Otherwise it is nil, which disables its case of the select.
	var nextNode <-chan string
	// After stopWaiting, the pending calls return at once. The loop goes on until it has collected their results.
	for pending > 0 || nextNode != nil {
		select {
		case answer := <-answers:
			pending--
			views[answer.node] = answer.view
			if quorate(answer.view) {
				stopWaiting()
			} else {
				nextNode = alive
			}
		case node, ok := <-nextNode: // ok is false if all probes have ended and no node is left
			nextNode = nil
			if ok && ctx.Err() == nil {
				ask(node)
			}
		case <-late.C:
			firstSample := c.sampled.Load() == 0
			mayFindOtherNode := len(alive) > 0 || firstSample
			switch {
			case !hedged && mayFindOtherNode:
				hedged = true
				nextNode = alive
			case firstSample:
				// The first sample goes on waiting, because it does not know yet how long this cluster needs.
			default:
				stopWaiting()
			}
		}
		if ctx.Err() != nil { // no further node is wanted
			nextNode = nil
		}
	}
	return views
}

// listFromNode waits for a node's next list of nodes and groups that was asked for at notBefore or later.
func (g *gateway) listFromNode(ctx context.Context, c *clusterClients, node string, notBefore time.Time) evidence.Reading[wmi.View] {
	h := c.survey.hosts[node]
	from := source[wmi.View]{gateway: g, read: func(ctx context.Context) (wmi.View, error) {
		view, err := h.client.Sample(ctx)
		return c.names.view(view), err
	}}
	return h.sample.next(ctx, from, notBefore)
}

// quorate reports whether a node has listed the members of a cluster with quorum.
func quorate(r evidence.Reading[wmi.View]) bool {
	current, needed := r.Value.Votes()
	return r.Known() && current >= needed
}

// sampleTimeout returns how long a sample waits for a node, and when the last sample with quorum ended. The timeout follows from the
// duration of the newest good answer of any node, even if that answer came too late for its own sample.
func (c *clusterClients) sampleTimeout() (timeout time.Duration, lastSampleEnd time.Time) {
	var newest evidence.Reading[wmi.View]
	for _, h := range c.survey.hosts {
		if r := h.sample.newest(); r.Known() && r.At.After(newest.At) {
			newest = r
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	timeout = max(leastSampleWait, sampleWaitFactor*newest.Took)
	return min(timeout, longestSampleWait), c.sampledAt
}

// recordSample keeps which nodes answer and who owns what, and outdates the surveys of what has changed.
func (c *clusterClients) recordSample(views map[string]evidence.Reading[wmi.View]) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	c.recordSilentNodes(views, now)
	n := slices.IndexFunc(c.nodes, func(node string) bool { return quorate(views[node]) })
	if n < 0 {
		if c.members != nil {
			c.survey.changed.set(now) // the cluster has lost its quorum
		}
		c.members = nil
		return
	}
	quorateNode := c.nodes[n]
	c.recordQuorateView(quorateNode, views[quorateNode].Value, now)
}

// recordSilentNodes keeps which nodes did not answer. It outdates the surveys of each node that has stopped or begun to answer. The caller
// holds c.mu.
func (c *clusterClients) recordSilentNodes(views map[string]evidence.Reading[wmi.View], now time.Time) {
	silent := map[string]bool{}
	for _, node := range c.nodes {
		silent[node] = !views[node].Known()
		if silent[node] != c.silent[node] {
			c.outdateSurveysOf(node, now)
		}
	}
	c.silent = silent
}

// recordQuorateView keeps the nodes and groups that a node with quorum has listed. It outdates the surveys of each node whose state or
// groups have changed. The caller holds c.mu.
func (c *clusterClients) recordQuorateView(quorateNode string, view wmi.View, now time.Time) {
	hasEarlierSample := c.groups != nil
	groups := make(map[string]wmi.Group, len(view.Groups))
	for _, group := range view.Groups {
		groups[group.Name] = group
		if earlier := c.groups[group.Name]; hasEarlierSample && earlier != group {
			c.outdateSurveysOf(earlier.Owner, now)
			c.outdateSurveysOf(group.Owner, now)
		}
	}
	for _, node := range view.Nodes {
		newOrChanged := !slices.Contains(c.members, node) // compares the state too, not only the name
		if hasEarlierSample && newOrChanged {
			c.outdateSurveysOf(node.Name, now)
		}
	}
	c.lastQuorate = quorateNode
	c.members = view.Nodes
	c.groups = groups
	c.sampledAt = now
}

// outdateSurveysOf notes a change in the survey of a node, if the inventory has the node, and in the survey of the cluster.
func (c *clusterClients) outdateSurveysOf(node string, now time.Time) {
	if h := c.survey.hosts[node]; h != nil {
		h.changed.set(now)
	}
	c.survey.changed.set(now)
}

// owner is the host of a VM in the newest sample; empty if that is unknown.
func (c *clusterClients) owner(vc *vmClients) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return vc.hosting().owner(c, vc)
}

// isSilent reports whether a node did not answer the newest sample.
func (c *clusterClients) isSilent(node string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	list, asked := c.lists[node]
	return c.silent[node] || (asked && !list.Known())
}

// order returns all nodes, beginning with the one that gave the newest sample with quorum.
func (c *clusterClients) order() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	first := max(0, slices.Index(c.nodes, c.lastQuorate))
	return slices.Concat(c.nodes[first:], c.nodes[:first])
}

// answering is order without the nodes that did not answer the newest sample. If none answered, it has all nodes.
func (c *clusterClients) answering() []string {
	if nodes := slices.DeleteFunc(c.order(), c.isSilent); len(nodes) > 0 {
		return nodes
	}
	return c.order()
}

// IsLab asks every configured node for its identity. It is true only if each is part of the lab. If a node does not
// answer, its last answer counts: it may be down for a test, and it gets no command then. A node that never answered is an error.
func (g *gateway) IsLab(ctx context.Context, name string) (bool, error) {
	cluster, ok := g.clusters[name]
	if !ok {
		return false, fmt.Errorf("cluster %q is not in the inventory", name)
	}
	if cluster.hasRealGuest() {
		return false, nil
	}
	identify := cluster.identifiers()
	machines := slices.Sorted(maps.Keys(identify))
	errs := inParallel(machines, func(node string) error {
		id, err := identify[node](ctx)
		if err == nil {
			cluster.mu.Lock()
			defer cluster.mu.Unlock()
			cluster.lab[node] = id.Lab()
		}
		return err
	})
	cluster.mu.Lock()
	defer cluster.mu.Unlock()
	var neverAnswered []string
	for _, node := range machines {
		lab, answered := cluster.lab[node]
		switch {
		case !answered:
			neverAnswered = append(neverAnswered, fmt.Sprintf("%s: %v", node, errs[node]))
		case !lab:
			return false, nil
		}
	}
	if len(neverAnswered) > 0 {
		return false, fmt.Errorf("cannot read whether %s is the lab: %s", name, strings.Join(neverAnswered, "; "))
	}
	return len(machines) > 0, nil
}

// hasRealGuest reports whether a machine of an entry without hosts has said that it is not the lab. Then none needs to be asked again.
func (c *clusterClients) hasRealGuest() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.hosts) == 0 && slices.Contains(slices.Collect(maps.Values(c.lab)), false)
}

// identifiers has the machines that show whether an entry is the lab: its hosts or, without any, its guests.
func (c *clusterClients) identifiers() map[string]func(context.Context) (wmi.Identity, error) {
	identify := map[string]func(context.Context) (wmi.Identity, error){}
	for name, h := range c.hosts {
		identify[name] = h.Identify
	}
	if len(identify) > 0 {
		return identify
	}
	for name, vc := range c.vms {
		identify[name] = vc.reader.Identify
	}
	return identify
}
