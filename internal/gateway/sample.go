package gateway

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// SampleTimeout limits a sample. It ends much earlier unless the cluster is slow.
const SampleTimeout = 2 * longestSampleWait

// A sample waits for a node four times as long as the last one took, within these limits. Then it asks one other node.
const (
	leastSampleWait   = 4 * time.Second
	longestSampleWait = 30 * time.Second
)

// nodeView is the answer of one node to a sample.
type nodeView struct {
	node string
	view evidence.Reading[wmi.View]
}

// Sample reads the state of a cluster's nodes, and who owns which group. One node with quorum lists that. Every other configured node only
// shows that it answers: its view has neither nodes nor groups, and so no quorum.
//
// A query that outlasts its sample goes on, and the next sample waits for the same answer. From the first sample on, lost heartbeats are
// reported in between: a receiver that does not lead reads nothing.
func (g *Gateway) Sample(ctx context.Context, name string) map[string]evidence.Reading[wmi.View] {
	p, ok := g.clusters[name]
	if !ok {
		return nil
	}
	began, order := time.Now(), p.order()
	probing, stop := context.WithCancel(ctx)
	defer stop()
	alive := make(chan string, len(order))
	var probes map[string]evidence.Reading[wmi.View]
	var work sync.WaitGroup
	work.Go(func() {
		defer close(alive)
		probes = together(order[1:], func(node string) evidence.Reading[wmi.View] {
			r := g.probe(probing, p.survey.hosts[node])
			if r.Known() {
				alive <- node
			}
			return r
		})
	})
	views := g.list(ctx, p, order[0], alive)
	// A dead node must not delay for long what the others have answered.
	late := time.AfterFunc(max(leastSampleWait-time.Since(began), time.Since(began)), stop)
	work.Wait()
	late.Stop()
	for node, r := range probes {
		if !views[node].Known() {
			views[node] = r
		}
	}
	p.remember(views)
	p.sampled.Store(time.Now().UnixNano())
	if g.lost != nil {
		p.hearing.Do(func() { g.work.Go(func() { g.hear(name, p) }) })
	}
	return views
}

// probeTimeout limits a probe. It is shorter than other shared readings, so that a node is noticed soon when it is back.
const probeTimeout = 20 * time.Second

// probe asks a node the cheapest question. If it is late, and was slow the last time as well, that answer counts.
func (g *Gateway) probe(ctx context.Context, h *hostSurvey) evidence.Reading[wmi.View] {
	r := h.probe.next(ctx, source[wmi.View]{gateway: g, read: func(ctx context.Context) (wmi.View, error) {
		ctx, cancel := context.WithTimeout(ctx, probeTimeout)
		defer cancel()
		return h.client.Info(ctx)
	}}, time.Time{})
	if last := h.probe.newest(); !r.Known() && last.Known() && last.Took > leastSampleWait/2 {
		return last
	}
	return r
}

// list asks the first node for nodes and groups. If it fails or lacks quorum, nodes that are alive are asked, one after the other. If it is
// late, only one other node is asked: the whole cluster may be slow, and must not get the same work on every node.
func (g *Gateway) list(ctx context.Context, c *clusterClients, first string, alive <-chan string) map[string]evidence.Reading[wmi.View] {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	views, answers, pending := map[string]evidence.Reading[wmi.View]{}, make(chan nodeView, len(c.nodes)), 0
	timeout, since := c.sampleTimeout()
	late := time.NewTimer(timeout)
	defer late.Stop()
	query := func(node string) {
		pending++
		late.Reset(timeout)
		h := c.survey.hosts[node]
		from := source[wmi.View]{gateway: g, read: func(ctx context.Context) (wmi.View, error) {
			v, err := h.client.Sample(ctx)
			return c.names.view(v), err
		}}
		go func() { answers <- nodeView{node, h.sample.next(ctx, from, since)} }()
	}
	query(first)
	var next <-chan string // alive, while another node is wanted
	for hedged := false; pending > 0 || next != nil; {
		select {
		case a := <-answers:
			pending--
			if views[a.node], next = a.view, alive; quorate(a.view) {
				cancel()
			}
		case node, ok := <-next:
			if next = nil; ok && ctx.Err() == nil {
				query(node)
			}
		case <-late.C:
			switch {
			case !hedged && len(alive) > 0:
				hedged, next = true, alive
			case c.sampled.Load() != 0: // the first sample does not know yet how long this cluster needs
				cancel()
			case !hedged:
				hedged, next = true, alive
			}
		}
		if ctx.Err() != nil {
			next = nil
		}
	}
	return views
}

// quorate reports whether a node has listed the members of a cluster with quorum.
func quorate(r evidence.Reading[wmi.View]) bool {
	current, needed := r.Value.Votes()
	return r.Known() && current >= needed
}

// sampleTimeout is how long a sample waits for a node, also judged by answers that came too late for theirs. An answer that was asked for
// before since may be older than the last sample.
func (c *clusterClients) sampleTimeout() (timeout time.Duration, since time.Time) {
	var newest evidence.Reading[wmi.View]
	for _, h := range c.survey.hosts {
		if r := h.sample.newest(); r.Known() && r.At.After(newest.At) {
			newest = r
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return min(max(leastSampleWait, 4*newest.Took), longestSampleWait), c.sampledAt
}

// remember keeps which nodes answer and who owns what, and outdates the surveys of what has changed.
func (c *clusterClients) remember(views map[string]evidence.Reading[wmi.View]) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	changed := func(node string) {
		if h := c.survey.hosts[node]; h != nil {
			h.changed.set(now)
		}
		c.survey.changed.set(now)
	}
	silent := map[string]bool{}
	for _, node := range c.nodes {
		if silent[node] = !views[node].Known(); silent[node] != c.silent[node] {
			changed(node)
		}
	}
	c.silent = silent
	n := slices.IndexFunc(c.nodes, func(node string) bool { return quorate(views[node]) })
	if n < 0 {
		if c.members != nil {
			changed("")
		}
		c.members = nil
		return
	}
	r := views[c.nodes[n]]
	first := c.groups == nil
	groups := make(map[string]wmi.Group, len(r.Value.Groups))
	for _, g := range r.Value.Groups {
		groups[g.Name] = g
		if was := c.groups[g.Name]; !first && was != g {
			changed(was.Owner)
			changed(g.Owner)
		}
	}
	for _, node := range r.Value.Nodes {
		if !first && !slices.Contains(c.members, node) {
			changed(node.Name)
		}
	}
	c.good, c.members, c.groups, c.sampledAt = c.nodes[n], r.Value.Nodes, groups, now
}

// owner is the owner of a group in the newest sample; empty if that is unknown.
func (c *clusterClients) owner(group string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.groups[group].Owner
}

// isSilent reports whether a node did not answer the newest sample.
func (c *clusterClients) isSilent(node string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.silent[node]
}

// answering are the nodes in order that answered the newest sample; all nodes if none did.
func (c *clusterClients) answering() []string {
	if nodes := slices.DeleteFunc(c.order(), c.isSilent); len(nodes) > 0 {
		return nodes
	}
	return c.order()
}

// IsLab asks every configured node for its identity. It is true only if each is part of the lab. For a node that does not
// answer its last answer counts, because it may be down for a test, and it gets no command then. One that never answered is
// an error.
func (g *Gateway) IsLab(ctx context.Context, name string) (bool, error) {
	p, ok := g.clusters[name]
	if !ok {
		return false, fmt.Errorf("cluster %q is not in the inventory", name)
	}
	reported := together(p.nodes, func(node string) error {
		id, err := p.hosts[node].Identify(ctx)
		if err == nil {
			p.mu.Lock()
			defer p.mu.Unlock()
			p.lab[node] = id.Lab()
		}
		return err
	})
	p.mu.Lock()
	defer p.mu.Unlock()
	var never []string
	for _, node := range p.nodes {
		lab, answered := p.lab[node]
		switch {
		case !answered:
			never = append(never, fmt.Sprintf("%s: %v", node, reported[node]))
		case !lab:
			return false, nil
		}
	}
	if len(never) > 0 {
		return false, fmt.Errorf("cannot read whether cluster %s is the lab: %s", name, strings.Join(never, "; "))
	}
	return true, nil
}
