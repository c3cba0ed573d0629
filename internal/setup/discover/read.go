package discover

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/clients/wsman"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
)

// How long a machine has for each request, and how many are asked at once: 1,000 silent guests cost 1,000/64 × 2 s.
const (
	machineTimeout = 5 * time.Minute // for all requests to one machine
	clusterTimeout = 40 * time.Second
	hostTimeout    = 20 * time.Second
	guestTimeout   = 20 * time.Second
	silentTimeout  = 4 * time.Second // of a guest without a heartbeat
	listenTimeout  = 2 * time.Second
	firstTimeout   = 5 * time.Second // until the first node accepts a connection; nothing can be read without it
	hostsAtOnce    = 16
	guestsAtOnce   = 64
)

// Dialer reaches the machines of a cluster.
type Dialer interface {
	// Host and Guest make clients. They connect to nothing. Guest connects to address, and expects the machine there to
	// authenticate itself as computer, which is usually the same. NTLM cannot verify that without a certificate.
	Host(name, address string) (Host, error)
	Guest(name, computer, address string) (Guest, error)
	// Listens reports whether the WinRM port of an address takes connections. It shows nobody a credential.
	Listens(ctx context.Context, address string) error
	// Lookup and Reverse ask our own name servers for the addresses of a name, and for the names of an address.
	Lookup(ctx context.Context, name string) ([]netip.Addr, error)
	Reverse(ctx context.Context, address string) []string
}

// Host is a node of the cluster.
type Host interface {
	ComputerName(ctx context.Context) (wmi.ComputerName, error)
	Namespace(ctx context.Context, name string) error
	Members(ctx context.Context) (wmi.View, error)
	ClusteredVMs(ctx context.Context) ([]wmi.ClusteredVM, error)
	NetworkInterfaces(ctx context.Context) ([]wmi.NetworkInterface, error)
	NameServers(ctx context.Context) ([]string, error)
	VirtualMachines(ctx context.Context) ([]wmi.VirtualMachine, error)
	GuestReports(ctx context.Context) (map[string]wmi.GuestReport, error)
	MACs(ctx context.Context) (map[string][]string, error)
	Replications(ctx context.Context) ([]wmi.Replication, error)
	ReplicaCopies(ctx context.Context) ([]string, error)
	Neighbors(ctx context.Context) (map[string][]netip.Addr, error)
	Close() error
}

// Guest is the Windows in a VM.
type Guest interface {
	ProductUUID(ctx context.Context) (string, error)
	ComputerName(ctx context.Context) (wmi.ComputerName, error)
	SQLServers(ctx context.Context) ([]wmi.SQLServer, error)
	Services(ctx context.Context, names []string) ([]wmi.Service, error)
	ServiceNames(ctx context.Context) ([]string, error)
	ClusterNode(ctx context.Context) (bool, error)
	ClusterAddresses(ctx context.Context, name string) ([]string, error)
	Close() error
}

var (
	_ Host  = (*wmi.Host)(nil)
	_ Guest = (*wmi.Guest)(nil)
)

// Options say where to begin. Node is the address of any Windows machine, Scheme that of the guests' reader. If Node is an IP
// address, no name is looked up, and every machine is written with its IP address.
type Options struct {
	Node   string
	Scheme config.Scheme
	// GuestSchemes replace Scheme for the guests that the file lists, by their addresses.
	GuestSchemes map[string]config.Scheme
	// ofGuestReader are the addresses of the listed guests that are read with the cluster's guest_reader.
	ofGuestReader []string
	// Nodes and Guests are addresses that an administrator wrote: of nodes by their names, and of guests by the clustered roles of their VMs,
	// all in lower case.
	Nodes, Guests map[string]string
	// GuestsByID has those addresses of Guests whose VMs have an ID in the file, by that ID in capitals. Unidentified are the others.
	GuestsByID   map[string]string
	Unidentified []string
	Progress     Progress // may be nil

	asks    func(VM) bool // which guests are asked; nil for all
	movable []string      // the addresses that may be replaced; see moved.go

	entry     *config.Cluster          // decides the layer; nil if Read has to find it
	hosted    []*config.VirtualMachine // the entry's VMs of the layer host
	machines  []*config.VirtualMachine // and those of the layer other
	elsewhere []string                 // the addresses of machines that must not become a new VM
}

// Progress is called after each part of a step, because a large cluster takes a minute. It must be safe for concurrent use.
type Progress func(step string, done, of int)

// reader is one run of Read.
type reader struct {
	Options
	dialer      Dialer
	domain      string         // of the hosts
	nameServers []string       // of the hosts, as addresses
	byIP        bool           // Options.Node is an IP address, so no names are used
	clustered   bool           // the first machine is known to be a node, so that an error may say so
	guids       map[string]int // how many VMs have a BIOS GUID
	// identified are the addresses that an administrator wrote, by the IDs of the VMs to which they belong.
	identified map[string]string
}

// host is what one node said about its VMs.
type host struct {
	vms          []wmi.VirtualMachine
	reports      map[string]wmi.GuestReport
	macs         map[string][]string
	neighbors    map[string][]netip.Addr
	replications []wmi.Replication
	copies       []string // the ids of the VMs that are a replica
}

// Read asks the node for its cluster, every node for its VMs, and every guest that can be confirmed for its SQL Servers. The error is about
// the first node alone: what else cannot be seen is a Problem in the facts.
func Read(ctx context.Context, dialer Dialer, o Options) (Facts, error) {
	r := &reader{Options: o, dialer: dialer}
	_, err := netip.ParseAddr(hostOf(o.Node))
	r.byIP = err == nil
	cluster, err := r.cluster(ctx)
	if err != nil {
		return Facts{}, &nodeError{node: o.Node, err: err, clustered: r.clustered}
	}
	facts := cluster.facts
	vms := cluster.vms
	hosts := make([]host, len(facts.Nodes))
	r.inParallel("reading the "+wordsFor(facts.RunsOn).host+"s", hostsAtOnce, len(hosts), func(n int) {
		node := &facts.Nodes[n]
		if state, _ := cluster.view.Node(node.Name); state.State == wmi.NodeDown {
			node.Problem = because("it is down", "Start it, and run {command} again")
		}
		if node.Problem == nil {
			hosts[n], node.Problem = r.host(ctx, *node, cluster)
		}
	})
	located := locateVMs(facts.Nodes, hosts, vms)
	located = append(located, r.hostedVMs(facts, hosts, located)...)
	if facts.RunsOn.Has(config.LayerCluster) {
		facts.Outside = unclusteredVMs(facts.Nodes, hosts, located)
	}
	if r.asks == nil { // only a new file needs them
		facts.Controls = r.controls(ctx, located)
	}
	// r.guest reads r.guids and r.identified, so both must be complete before the guests are read.
	r.guids = map[string]int{}
	for _, vm := range located {
		r.guids[strings.ToUpper(vm.guid)]++
	}
	if r.asksAny(located) {
		r.proveGuestReader(ctx)
	}
	r.identified = r.identify(ctx, located)
	facts.VMs = make([]VM, len(located))
	r.inParallel("looking for SQL Server in the VMs", guestsAtOnce, len(located), func(n int) { facts.VMs[n] = r.guest(ctx, located[n]) })
	facts.VMs = append(facts.VMs, r.readMachines(ctx, facts)...)
	facts.wordPermissions()
	return facts, ctx.Err()
}

// inParallel calls do for 0 to count-1, with at most limit calls at a time, and waits for all of them.
func (r *reader) inParallel(step string, limit, count int, do func(int)) {
	var g errgroup.Group
	var done atomic.Int64
	g.SetLimit(limit)
	for n := range count {
		g.Go(func() error {
			do(n)
			ended := int(done.Add(1))
			if r.Progress != nil {
				r.Progress(step, ended, count)
			}
			return nil
		})
	}
	_ = g.Wait() // no task returns an error
}

// clusterReading is what the first node reports about its cluster.
type clusterReading struct {
	facts Facts // only RunsOn, Cluster and Nodes are set
	vms   []wmi.ClusteredVM
	view  wmi.View
}

// cluster finds the hosts, and the VMs of their cluster if they have one. It also sets r.domain and r.nameServers for the later steps.
func (r *reader) cluster(ctx context.Context) (clusterReading, error) {
	if r.entry != nil && !r.entry.RunsOn.Has(config.LayerHost) {
		return r.asListed(), nil
	}
	r.clustered = r.entry != nil && r.entry.RunsOn.Has(config.LayerCluster)
	ctx, cancel := wsman.WithRequestTimeout(ctx, clusterTimeout, machineTimeout)
	defer cancel()
	if err := r.checkReachable(ctx); err != nil {
		return clusterReading{}, err
	}
	h, err := r.dialer.Host(r.Node, r.Node)
	if err != nil {
		return clusterReading{}, err
	}
	defer h.Close()
	name, err := h.ComputerName(ctx) // first and alone: a wrong password is then sent once
	if err != nil {
		return clusterReading{}, err
	}
	r.domain = name.Domain
	r.nameServers, _ = h.NameServers(ctx) // without them, the file says what is missing
	if r.entry != nil && !r.clustered {
		return r.asListed(), nil
	}
	reading, err := r.members(ctx, h, name)
	if err == nil || r.entry != nil {
		return reading, err
	}
	layer, err := r.findLayer(ctx, h, err)
	if err != nil {
		return clusterReading{}, err
	}
	return r.alone(layer, name), nil
}

// asListed is the reading of an entry without a cluster: only the file knows its hosts.
func (r *reader) asListed() clusterReading {
	facts := Facts{RunsOn: r.entry.RunsOn, Cluster: r.entry.Name}
	for _, node := range r.entry.Nodes {
		facts.Nodes = append(facts.Nodes, Node{Name: node.Name, Address: node.Addresses[0]})
	}
	return clusterReading{facts: facts}
}

// alone is the reading of a new machine without a cluster.
func (r *reader) alone(layer config.Layer, name wmi.ComputerName) clusterReading {
	facts := Facts{RunsOn: layer, Cluster: nameOf(name.Host)}
	computer := strings.ToUpper(facts.Cluster)
	if layer.Has(config.LayerHost) {
		facts.Nodes = []Node{{Name: computer, Address: r.Node}}
	} else {
		r.machines = append(r.machines, machineAt(computer, r.Node))
	}
	return clusterReading{facts: facts}
}

// members reads the cluster, its nodes and its VMs from the node that has a name.
func (r *reader) members(ctx context.Context, h Host, name wmi.ComputerName) (clusterReading, error) {
	var view wmi.View
	var vms []wmi.ClusteredVM
	var interfaces []wmi.NetworkInterface
	g, groupCtx := errgroup.WithContext(ctx)
	g.Go(readInto(groupCtx, &view, h.Members))
	g.Go(readInto(groupCtx, &vms, h.ClusteredVMs))
	if r.byIP {
		g.Go(readInto(groupCtx, &interfaces, h.NetworkInterfaces))
	}
	if err := g.Wait(); err != nil {
		return clusterReading{}, err
	}
	if len(vms) == 0 {
		if _, err := h.VirtualMachines(ctx); wmi.Reason(err) == dial.Namespace {
			return clusterReading{}, errNoHyperV
		}
	}
	facts := Facts{Cluster: view.Info.Name}
	for _, n := range view.Nodes {
		node := Node{Name: n.Name, Address: r.nodeAddress(n.Name, interfaces)}
		// The first node keeps the address at which it was reached. The cluster's own address is only used if there is no other.
		isFirstNode := strings.EqualFold(n.Name, name.Host)
		hasBetterAddress := node.Address != "" && r.startedAtClusterAddress(view.Info.Name, interfaces)
		if isFirstNode && !hasBetterAddress {
			node.Address = r.Node
		}
		if node.Address == "" {
			node.Address = n.Name
			node.Problem = because("the cluster has no address of it on the network of "+r.Node, "Write its address here")
		}
		node.Address = r.movedNodeAddress(ctx, node, interfaces)
		facts.Nodes = append(facts.Nodes, node)
	}
	return clusterReading{facts: facts, vms: vms, view: view}, nil
}

// readInto makes a reading a task of an errgroup.
func readInto[T any](ctx context.Context, result *T, read func(context.Context) (T, error)) func() error {
	return func() (err error) {
		*result, err = read(ctx)
		return err
	}
}

// checkReachable returns an error if the first node ignores connections, as one without power does. Any other error shows at the first
// question.
func (r *reader) checkReachable(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, firstTimeout)
	defer cancel()
	if err := r.dialer.Listens(ctx, r.Node); err != nil && wmi.Reason(err) == dial.TCPTimeout {
		return err
	}
	return nil
}

// nodeAddress is a node's full name, or its address on the network on which the first node was found.
func (r *reader) nodeAddress(node string, interfaces []wmi.NetworkInterface) string {
	if a := r.Nodes[strings.ToLower(node)]; a != "" {
		return a
	}
	if !r.byIP {
		return strings.ToLower(wmi.ComputerName{Host: node, Domain: r.domain}.FQDN())
	}
	network := r.network(interfaces)
	for _, i := range interfaces {
		if network != "" && i.Network == network && strings.EqualFold(i.Node, node) {
			return i.Address
		}
	}
	return ""
}

// network is the one on which the first node was found; empty if the cluster does not know it.
func (r *reader) network(interfaces []wmi.NetworkInterface) string {
	for _, i := range interfaces {
		if i.Address == hostOf(r.Node) {
			return i.Network
		}
	}
	at, _ := netip.ParseAddr(hostOf(r.Node))
	if !at.Is4() {
		return ""
	}
	// The cluster's own address is on a network of the nodes, but on no interface that it lists. It lists no sizes of networks either.
	const likelyPrefixBits = 20
	for _, i := range interfaces {
		a, err := netip.ParseAddr(i.Address)
		if err != nil || !a.Is4() {
			continue
		}
		if netip.PrefixFrom(a, likelyPrefixBits).Masked().Contains(at) {
			return i.Network
		}
	}
	return ""
}

// startedAtClusterAddress reports whether the first node was found at the cluster's name or address, which belongs to another node after a
// failover.
func (r *reader) startedAtClusterAddress(name string, interfaces []wmi.NetworkInterface) bool {
	if !r.byIP {
		return wmi.SameComputer(hostOf(r.Node), name)
	}
	return !slices.ContainsFunc(interfaces, func(i wmi.NetworkInterface) bool { return i.Address == hostOf(r.Node) })
}

// host reads the VMs of a node.
func (r *reader) host(ctx context.Context, node Node, cluster clusterReading) (host, *Problem) {
	ctx, cancel := wsman.WithRequestTimeout(ctx, hostTimeout, machineTimeout)
	defer cancel()
	if err := r.listens(ctx, node.Address); err != nil {
		return host{}, problemOf(err, "Node", node.Address)
	}
	client, err := r.dialer.Host(node.Name, node.Address)
	if err != nil {
		return host{}, problemOf(err, "Node", node.Address)
	}
	defer client.Close()
	standalone := !cluster.facts.RunsOn.Has(config.LayerCluster)
	if standalone {
		problem := checkHost(ctx, client, node)
		if problem != nil {
			return host{}, problem
		}
	}
	var h host
	g, groupCtx := errgroup.WithContext(ctx)
	g.Go(readInto(groupCtx, &h.vms, client.VirtualMachines))
	g.Go(readInto(groupCtx, &h.reports, client.GuestReports))
	g.Go(readInto(groupCtx, &h.macs, client.MACs))
	if err := g.Wait(); err != nil {
		return host{}, problemOf(err, "Node", node.Address)
	}
	owns := slices.ContainsFunc(cluster.vms, func(vm wmi.ClusteredVM) bool { return strings.EqualFold(vm.Owner, node.Name) })
	if owns && len(h.vms) == 0 {
		return host{}, hiddenVMs()
	}
	// Most guests are found by name. Without the neighbors no address is confirmed, and each VM that needs one gets a problem.
	h.neighbors, _ = client.Neighbors(ctx)
	h.replications, err = client.Replications(ctx)
	if len(h.replications) > 0 {
		h.copies, err = client.ReplicaCopies(ctx) // without them, a replica is a VM that is off
	}
	if err != nil && standalone && wmi.Reason(err) != dial.Namespace { // a copy would count as a VM of its own
		return host{}, problemOf(err, "Node", node.Address)
	}
	return h, nil
}

// hiddenVMs is the problem of a host that shows too little. Objects that the account may not see are left out, without an error.
func hiddenVMs() *Problem {
	return asAdministrator("the reader's account may not see its VMs", display.Docs+"windows/permissions.ps1 -Account ACCOUNT -Role Node")
}

// controls finds name servers that run outside of the cluster. Some answer DNS by UDP alone, and domain controllers have WinRM as well.
func (r *reader) controls(ctx context.Context, vms []found) []string {
	var out []string
	for _, address := range r.nameServers {
		inside := slices.ContainsFunc(vms, func(f found) bool {
			seen := func(a netip.Addr) bool { return a.String() == address }
			return slices.Contains(f.report.Addresses, address) || slices.ContainsFunc(f.seen, seen)
		})
		itself := address == hostOf(r.Node) || address == "127.0.0.1" // as a domain controller names itself
		if inside || itself {
			continue
		}
		for _, port := range []string{"53", "5985"} {
			if at := net.JoinHostPort(address, port); r.listens(ctx, at) == nil {
				out = append(out, at)
				break
			}
		}
	}
	return out
}

// listens asks whether anybody answers, so that a silent machine costs little.
func (r *reader) listens(ctx context.Context, address string) error {
	ctx, cancel := context.WithTimeout(ctx, listenTimeout)
	defer cancel()
	return r.dialer.Listens(ctx, address)
}

// found is a VM with what its host says about it.
type found struct {
	VM                              // what will be reported in Facts
	role         wmi.ClusteredVM    // as the cluster reports it
	replica      bool               // it is the copy of Hyper-V Replica, and not the original
	vm           wmi.VirtualMachine // as Hyper-V reports it; zero unless onHost is set
	guid         string             // its BIOS GUID
	report       wmi.GuestReport    // what the guest says about itself, which may be a lie
	seen         []netip.Addr       // where a host itself saw the VM's network adapter
	adapters     int                // how many network adapters it has
	listed       bool               // the file has it with the layer host
	onHost       bool               // a host has it
	ownerProblem *Problem           // why its owner could not be asked
}

// locateVMs finds each clustered VM on the hosts. During a migration two hosts have it, and the owner's report counts.
func locateVMs(nodes []Node, hosts []host, vms []wmi.ClusteredVM) []found {
	type vmIndex struct{ host, vm int }
	locationsByID := map[string][]vmIndex{}
	addressesByMAC := neighborsOf(hosts)
	for n, h := range hosts {
		for i, vm := range h.vms {
			id := strings.ToUpper(vm.ID)
			locationsByID[id] = append(locationsByID[id], vmIndex{host: n, vm: i})
		}
	}
	out := make([]found, 0, len(vms))
	for _, vm := range vms {
		f := found{VM: VM{Name: vm.Group, ID: strings.ToUpper(vm.ID), Group: vm.Group, Node: vm.Owner}, role: vm}
		owner := slices.IndexFunc(nodes, func(n Node) bool { return strings.EqualFold(n.Name, vm.Owner) })
		if owner >= 0 {
			f.ownerProblem = nodes[owner].Problem
		}
		locations := locationsByID[strings.ToUpper(vm.ID)]
		if len(locations) > 0 {
			chosen := locations[0]
			if i := slices.IndexFunc(locations, func(p vmIndex) bool { return p.host == owner }); i >= 0 {
				chosen = locations[i]
			}
			h := hosts[chosen.host]
			f.addReports(h, h.vms[chosen.vm], addressesByMAC)
		}
		out = append(out, f)
	}
	slices.SortFunc(out, func(a, b found) int {
		return strings.Compare(strings.ToLower(a.Name+"/"+a.Group), strings.ToLower(b.Name+"/"+b.Group))
	})
	return out
}

// neighborsOf returns the addresses that the hosts saw, by MAC address.
func neighborsOf(hosts []host) map[string][]netip.Addr {
	all := map[string][]netip.Addr{}
	for _, h := range hosts {
		for mac, addresses := range h.neighbors {
			for _, a := range addresses {
				if !slices.Contains(all[mac], a) {
					all[mac] = append(all[mac], a)
				}
			}
		}
	}
	return all
}

// addReports adds what a host reports about the VM. neighbors are the addresses that all hosts saw, by MAC address.
func (f *found) addReports(h host, vm wmi.VirtualMachine, neighbors map[string][]netip.Addr) {
	f.onHost = true
	f.vm = vm
	f.report = h.reports[f.ID]
	f.Name = vm.Name
	f.named = true
	f.guid = vm.BIOSGUID
	f.adapters = len(h.macs[f.ID])
	failedOver := slices.ContainsFunc(h.replications, func(r wmi.Replication) bool {
		return strings.EqualFold(r.VMID, f.ID) && (r.State == replicationRecovered || r.State == replicationCommitted)
	})
	f.replica = hasName(h.copies, f.ID) && !failedOver
	f.replicated = f.replica || slices.ContainsFunc(h.replications, func(r wmi.Replication) bool {
		return strings.EqualFold(r.VMID, f.ID) && r.State != wmi.ReplicationDisabled
	})
	f.Unreplicated = slices.ContainsFunc(h.replications, func(r wmi.Replication) bool {
		return strings.EqualFold(r.VMID, f.ID) && r.Health == criticalReplication
	})
	for _, mac := range h.macs[f.ID] {
		f.seen = append(f.seen, neighbors[mac]...)
	}
	slices.SortFunc(f.seen, netip.Addr.Compare) // IPv4 first
}

// unclusteredVMs lists the VMs that run without the cluster, and that the file does not list.
func unclusteredVMs(nodes []Node, hosts []host, vms []found) []string {
	located := map[string]bool{}
	for _, vm := range vms {
		located[strings.ToUpper(vm.ID)] = true
	}
	var out []string
	for n, h := range hosts {
		for _, vm := range h.vms {
			if vm.State == wmi.VMRunning && !located[strings.ToUpper(vm.ID)] {
				out = append(out, vm.Name+" on "+nodes[n].Name)
			}
		}
	}
	slices.Sort(out)
	return out
}
