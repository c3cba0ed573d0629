// Package wsfc probes a failover cluster: its state, and whether its nodes agree about it.
//
//	prober := wsfc.New(wsfc.Options{Cluster: cl, Sources: hosts})
//	session := prober.Session() // for each probe
//
// The collector views queries every node for the data that nodes can disagree about. The complete view is read from one node only, because
// it lists all resources. The collectors cluster and views share the results. The other collectors each query one node, and share the work
// among the nodes that last had quorum. A collector queries another node if the first takes much longer than usual.
// The collector owners is in a separate module that runs less often, because the cluster returns a row for each pair of resource and
// possible owner.
//
// Names of nodes, groups and VMs are compared without regard to case, as in Windows. Labels contain them as written in the configuration.
package wsfc

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hypervigil/hypervigil/exporter/internal/probe"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
)

// Source reads the cluster from one node.
type Source interface {
	// CurrentView reads the complete view. Private properties may be missing in it.
	CurrentView(ctx context.Context) (wmi.View, error)
	// Opinion reads the part of a view that nodes can disagree about, with the groups for which include returns true.
	Opinion(ctx context.Context, include func(group string) bool) (wmi.View, error)
	networkSource
	volumeSource
	witnessSource
	ownerSource
}

// Options select the cluster and its nodes.
type Options struct {
	Cluster *config.Cluster
	Sources map[string]Source // all nodes by configured name
	// Machines receives the IDs of the configured VMs. It may be nil.
	Machines *probe.Machines
}

// Labels returns the labels of all series of the target.
func Labels(cluster string) prometheus.Labels { return prometheus.Labels{"cluster": cluster} }

// Prober probes one cluster. Between probes it remembers which node to ask first, which nodes had quorum, and their latency.
type Prober struct {
	cluster  *config.Cluster
	sources  map[string]Source
	names    names
	descs    *descs
	machines *probe.Machines

	mu        sync.Mutex
	firstNode string              // the node that is asked first for the complete view
	quorate   []string            // the nodes that had quorum in the last probe
	latencies map[string]*latency // by collector
}

// New returns the prober of one cluster.
func New(o Options) *Prober {
	return &Prober{
		cluster: o.Cluster, sources: o.Sources, machines: o.Machines,
		names: newNames(o.Cluster), descs: newDescs(probe.NewDescs(Labels(o.Cluster.Name))),
	}
}

// Session returns the collectors of one probe. The collectors cluster and views share the responses of the nodes.
func (p *Prober) Session() probe.Session {
	r := newReader(p.sources)
	return probe.Session{Collectors: []probe.Collector{
		p.clusterCollector(r), p.viewsCollector(r), p.networksCollector(r), p.volumesCollector(r), p.witnessCollector(r), p.ownersCollector(r),
	}, Wait: r.wg.Wait}
}

// nodeOrder lists the nodes, beginning with firstNode. That is usually the last one that responded successfully.
func (p *Prober) nodeOrder() []string {
	p.mu.Lock()
	first := p.firstNode
	p.mu.Unlock()
	nodes := make([]string, 0, len(p.cluster.Nodes))
	if _, ok := p.sources[first]; ok {
		nodes = append(nodes, first)
	}
	for _, n := range p.cluster.Nodes {
		if n.Name != first {
			nodes = append(nodes, n.Name)
		}
	}
	return nodes
}

// spreadNodeOrder is nodeOrder with another node in front: the one at the index offset among the nodes with quorum. The collectors use
// different offsets, so that one node does not get all the work.
func (p *Prober) spreadNodeOrder(offset int) []string {
	nodes := p.nodeOrder()
	p.mu.Lock()
	quorate := slices.DeleteFunc(slices.Clone(nodes), func(n string) bool { return !slices.Contains(p.quorate, n) })
	p.mu.Unlock()
	if len(quorate) == 0 {
		return nodes
	}
	first := quorate[offset%len(quorate)]
	return append([]string{first}, slices.DeleteFunc(nodes, func(n string) bool { return n == first })...)
}

// nextNode returns the node that follows another in the configuration.
func (p *Prober) nextNode(node string) string {
	i := slices.IndexFunc(p.cluster.Nodes, func(n *config.Node) bool { return n.Name == node })
	return p.cluster.Nodes[(i+1)%len(p.cluster.Nodes)].Name
}

// route returns the route of a collector that needs only one node. For offset, see spreadNodeOrder.
func (p *Prober) route(collector string, offset int) route {
	return route{nodes: p.spreadNodeOrder(offset), latency: p.latency(collector)}
}

// latency returns the usual latency of a collector.
func (p *Prober) latency(collector string) *latency {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.latencies == nil {
		p.latencies = map[string]*latency{}
	}
	if p.latencies[collector] == nil {
		p.latencies[collector] = &latency{}
	}
	return p.latencies[collector]
}

func (p *Prober) setFirstNode(node string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.firstNode = node
}

// names maps names in the cluster to configured names.
type names struct {
	nodes map[string]string                 // by name in lower case
	vms   map[string]*config.VirtualMachine // by group, in lower case and as configured
	other map[string]bool                   // groups of VMs without SQL Server, in lower case and as configured; nil if nobody listed them
}

func newNames(cl *config.Cluster) names {
	n := names{nodes: make(map[string]string, len(cl.Nodes)), vms: make(map[string]*config.VirtualMachine, len(cl.VirtualMachines))}
	for _, node := range cl.Nodes {
		n.nodes[strings.ToLower(node.Name)] = node.Name
	}
	if cl.OtherVMs != nil {
		n.other = make(map[string]bool, 2*len(cl.OtherVMs))
	}
	for _, group := range cl.OtherVMs {
		n.other[group] = true
		n.other[strings.ToLower(group)] = true
	}
	if cl.Discovery != nil {
		n.other = nil // discovery reports unknown VMs, by name
	}
	clustered := cl.VMsOn(config.LayerCluster)
	for _, vm := range clustered {
		n.vms[strings.ToLower(vm.GroupName())] = vm
	}
	for _, vm := range clustered {
		n.vms[vm.GroupName()] = vm // usually also the spelling in the cluster, which saves converting thousands of names
	}
	return n
}

// node returns the configured name of a node, or the name in the cluster if it is not configured.
func (n names) node(name string) string {
	if own, ok := n.nodes[strings.ToLower(name)]; ok {
		return own
	}
	return name
}

// group returns the configured name of a group and its VM. vm is empty if the group is not configured.
func (n names) group(group string) (groupName, vm string) {
	own, ok := n.vms[group]
	if !ok {
		own, ok = n.vms[strings.ToLower(group)]
	}
	if ok {
		return own.GroupName(), own.Name
	}
	return group, ""
}

// unknown reports whether the VM of a group is neither configured nor listed in other_vms. Without other_vms, no VM is unknown.
func (n names) unknown(group string) bool {
	if n.other == nil || n.configured(group) {
		return false
	}
	return !n.other[group] && !n.other[strings.ToLower(group)]
}

// vm returns the configured name of a group's VM; empty if there is none.
func (n names) vm(group string) string {
	_, vm := n.group(group)
	return vm
}

// configured reports whether a group belongs to a configured VM.
func (n names) configured(group string) bool { return n.vm(group) != "" }

// answer is the view of one node, or an error.
type answer = nodeAnswer[wmi.View]

// reader queries each node at most once per probe for its complete view, and at most once for its opinion, and shares the results between
// the collectors. Queries continue until the context of the probe ends, even if no collector waits for them. wg waits for all of them.
type reader struct {
	sources  map[string]Source
	wg       sync.WaitGroup
	mu       sync.Mutex
	views    map[string]*viewQuery // by node
	opinions map[string]*viewQuery // by node
}

// viewQuery is a query to one node. answer is valid after done is closed.
type viewQuery struct {
	done   chan struct{}
	answer answer
}

func newReader(sources map[string]Source) *reader {
	return &reader{sources: sources, views: map[string]*viewQuery{}, opinions: map[string]*viewQuery{}}
}

// query starts to query a node for its complete view, unless this was done before. ctx is that of the probe.
func (r *reader) query(ctx context.Context, node string) *viewQuery {
	return r.startOnce(r.views, node, func() (wmi.View, error) { return r.sources[node].CurrentView(ctx) })
}

// queryOpinion starts to query a node for its opinion, unless this was done before. ctx is that of the probe.
func (r *reader) queryOpinion(ctx context.Context, node string, include func(group string) bool) *viewQuery {
	return r.startOnce(r.opinions, node, func() (wmi.View, error) { return r.sources[node].Opinion(ctx, include) })
}

// startOnce returns the query of a node in started. If there is none yet, it adds one that runs read.
func (r *reader) startOnce(started map[string]*viewQuery, node string, read func() (wmi.View, error)) *viewQuery {
	r.mu.Lock()
	defer r.mu.Unlock()
	if q, ok := started[node]; ok {
		return q
	}
	q := &viewQuery{done: make(chan struct{}), answer: answer{node: node}}
	started[node] = q
	r.wg.Go(func() {
		defer close(q.done)
		began := time.Now()
		q.answer.value, q.answer.err = read()
		q.answer.took = time.Since(began)
	})
	return q
}
