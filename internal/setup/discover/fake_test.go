package discover

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/clients/wsman"
	"github.com/hypervigil/hypervigil/internal/config"
)

// fake is a cluster behind the interfaces, in the domain corp.example.
type fake struct {
	nodes []string
	vms   []*fakeVM
	dns   map[string]string // names to addresses; those of computers are there as well
	delay time.Duration     // of each answer
	// servers are name servers; closed are ports that refuse.
	servers, closed []string
	// foreign is a name whose key in Kerberos another computer has.
	foreign string

	byAddress map[string]*fakeVM

	mu    sync.Mutex
	asked map[string]bool // the addresses at which somebody was shown a credential
}

// The cluster's own name and address, which HV2 has now.
const clusterName, clusterIP = "hv-cl1.corp.example", "10.0.0.100"

// fakeVM is a VM and the guest in it.
type fakeVM struct {
	name, node string // in Hyper-V
	computer   string // the guest's own name
	address    string
	uuid       string
	state      wmi.VMState
	report     wmi.GuestReport
	seen       bool // by its host
	silent     bool // no WinRM
	servers    []wmi.SQLServer
	services   []wmi.Service
	hidden     []string // services that the account may not read
	clustered  bool     // its guest is a node of a cluster
	denied     error    // what reading the registry leads to
	outside    bool     // of the cluster
	id, mac    string
}

// newFake fills in what a VM has as a rule.
func newFake(vms ...*fakeVM) *fake {
	f := &fake{
		nodes: []string{"HV1", "HV2"}, dns: map[string]string{"hv1.corp.example": "10.0.0.1", "hv2.corp.example": "10.0.0.2"},
		byAddress: map[string]*fakeVM{}, asked: map[string]bool{},
	}
	for n, vm := range vms {
		f.add(n, vm)
	}
	return f
}

func (f *fake) add(n int, vm *fakeVM) {
	if vm.node == "" {
		vm.node = f.nodes[n%len(f.nodes)]
	}
	if vm.computer == "" {
		vm.computer = strings.ToLower(vm.name)
	}
	if vm.address == "" {
		vm.address = fmt.Sprintf("10.0.%d.%d", 1+n/200, 1+n%200)
	}
	if vm.state == 0 {
		vm.state = wmi.VMRunning
	}
	vm.id, vm.mac = fmt.Sprintf("AAAAAAAA-0000-4000-8000-%012X", n+1), fmt.Sprintf("00155D%06X", n+1)
	if vm.uuid == "" {
		vm.uuid = fmt.Sprintf("BBBBBBBB-0000-4000-8000-%012X", n+1)
	}
	full := vm.computer + ".corp.example"
	if vm.report.Empty() && !vm.report.On {
		vm.report = wmi.GuestReport{On: true, FQDN: full, OS: "Windows Server 2022 Standard", Addresses: []string{vm.address, "fe80::1%4"}}
	}
	if _, ok := f.dns[full]; !ok {
		f.dns[full] = vm.address
	}
	f.vms, f.byAddress[vm.address] = append(f.vms, vm), vm
}

// run reads the fake.
func (f *fake) run(ctx context.Context, scheme config.Scheme) (Facts, error) {
	return Read(ctx, f, Options{Node: "hv1.corp.example", Scheme: scheme})
}

// wait takes the time of an answer, and notes whom a credential was shown to.
func (f *fake) wait(ctx context.Context, address string) error {
	f.mu.Lock()
	f.asked[address] = true
	f.mu.Unlock()
	select {
	case <-time.After(f.delay):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// at finds the VM that answers at an address.
func (f *fake) at(address string) *fakeVM {
	if ip, ok := f.dns[address]; ok {
		address = ip
	}
	return f.byAddress[address]
}

// Lookup implements Dialer.
func (f *fake) Lookup(_ context.Context, name string) ([]netip.Addr, error) {
	ip, ok := f.dns[name]
	if !ok {
		return nil, &net.DNSError{Err: "no such host", Name: name, IsNotFound: true}
	}
	return []netip.Addr{netip.MustParseAddr(ip)}, nil
}

// Reverse implements Dialer.
func (f *fake) Reverse(_ context.Context, address string) (names []string) {
	for name, ip := range f.dns {
		if ip == address {
			names = append(names, name+".")
		}
	}
	slices.Sort(names)
	return names
}

// Listens implements Dialer.
func (f *fake) Listens(ctx context.Context, address string) error {
	if slices.Contains(f.closed, address) {
		return &wsman.Error{Op: "connect", Address: address, Cause: dial.Refused, Err: errors.New("refused")}
	}
	if vm := f.at(address); vm != nil && vm.silent {
		<-ctx.Done()
		return &wsman.Error{Op: "connect", Address: address, Cause: dial.TCPTimeout, Err: ctx.Err()}
	}
	return nil
}

// Host implements Dialer.
func (f *fake) Host(_, address string) (Host, error) {
	if address == clusterName || address == clusterIP {
		return &fakeHost{fake: f, name: "HV2", address: address}, nil
	}
	for _, n := range f.nodes {
		if strings.EqualFold(n+".corp.example", address) || f.dns[strings.ToLower(n)+".corp.example"] == address {
			return &fakeHost{fake: f, name: n, address: address}, nil
		}
	}
	return nil, errors.New("there is no node at " + address)
}

// Guest implements Dialer.
func (f *fake) Guest(_, computer, address string) (Guest, error) {
	return &fakeGuest{fake: f, vm: f.at(address), computer: computer, address: address}, nil
}

type fakeHost struct {
	*fake
	name, address string
}

func (h *fakeHost) own(vm *fakeVM) bool { return vm.node == h.name }

func (h *fakeHost) ComputerName(ctx context.Context) (wmi.ComputerName, error) {
	return wmi.ComputerName{Host: strings.ToLower(h.name), Domain: "corp.example"}, h.wait(ctx, h.address)
}

func (h *fakeHost) Members(ctx context.Context) (wmi.View, error) {
	v := wmi.View{Info: wmi.Info{Name: "hv-cl1", FQDN: "hv-cl1.corp.example"}}
	for _, n := range h.nodes {
		v.Nodes = append(v.Nodes, wmi.Node{Name: n})
	}
	return v, h.wait(ctx, h.address)
}

func (h *fakeHost) ClusteredVMs(ctx context.Context) ([]wmi.ClusteredVM, error) {
	var out []wmi.ClusteredVM
	for _, vm := range h.vms {
		if !vm.outside {
			out = append(out, wmi.ClusteredVM{ID: vm.id, Group: vm.name, Owner: vm.node})
		}
	}
	return out, h.wait(ctx, h.address)
}

func (h *fakeHost) NetworkInterfaces(ctx context.Context) ([]wmi.NetworkInterface, error) {
	var out []wmi.NetworkInterface
	for _, n := range h.nodes {
		for i, network := range []string{"Heartbeat", "Management"} {
			address := h.dns[strings.ToLower(n)+".corp.example"]
			if i == 0 {
				address = "192.168" + strings.TrimPrefix(address, "10.0")
			}
			out = append(out, wmi.NetworkInterface{Node: n, Network: network, Address: address})
		}
	}
	return out, h.wait(ctx, h.address)
}

func (h *fakeHost) NameServers(ctx context.Context) ([]string, error) {
	return h.servers, h.wait(ctx, h.address)
}

func (h *fakeHost) VirtualMachines(ctx context.Context) ([]wmi.VirtualMachine, error) {
	var out []wmi.VirtualMachine
	for _, vm := range h.vms {
		if h.own(vm) {
			out = append(out, wmi.VirtualMachine{ID: vm.id, Name: vm.name, State: vm.state, BIOSGUID: vm.uuid})
		}
	}
	return out, h.wait(ctx, h.address)
}

func (h *fakeHost) GuestReports(ctx context.Context) (map[string]wmi.GuestReport, error) {
	out := map[string]wmi.GuestReport{}
	for _, vm := range h.vms {
		if h.own(vm) {
			out[vm.id] = vm.report
		}
	}
	return out, h.wait(ctx, h.address)
}

func (h *fakeHost) MACs(ctx context.Context) (map[string][]string, error) {
	out := map[string][]string{}
	for _, vm := range h.vms {
		if h.own(vm) {
			out[vm.id] = []string{vm.mac}
		}
	}
	return out, h.wait(ctx, h.address)
}

func (h *fakeHost) Neighbors(ctx context.Context) (map[string][]netip.Addr, error) {
	out := map[string][]netip.Addr{}
	for _, vm := range h.vms {
		if vm.seen {
			out[vm.mac] = []netip.Addr{netip.MustParseAddr(vm.address)}
		}
	}
	return out, h.wait(ctx, h.address)
}

func (h *fakeHost) ReplicaCopies(context.Context) ([]string, error) { return nil, nil }

func (h *fakeHost) Replications(context.Context) ([]wmi.Replication, error) { return nil, nil }

func (h *fakeHost) Namespace(context.Context, string) error { return nil }

func (h *fakeHost) Close() error { return nil }

type fakeGuest struct {
	*fake
	vm                *fakeVM // nil where a stranger answers
	computer, address string
}

func (g *fakeGuest) ProductUUID(ctx context.Context) (string, error) {
	err := g.wait(ctx, g.address)
	switch {
	case g.foreign == g.computer:
		return "", &wsman.Error{Op: "identify", Address: g.address, Cause: dial.Auth, Err: errors.New("wrong key")}
	case g.vm == nil:
		return "CCCCCCCC-0000-4000-8000-000000000001", err
	}
	return g.vm.uuid, err
}

func (g *fakeGuest) ComputerName(ctx context.Context) (wmi.ComputerName, error) {
	return wmi.ComputerName{Host: g.vm.computer, Domain: "corp.example"}, g.wait(ctx, g.address)
}

func (g *fakeGuest) SQLServers(ctx context.Context) ([]wmi.SQLServer, error) {
	if err := g.wait(ctx, g.address); err != nil || g.vm.denied != nil {
		return nil, errors.Join(err, g.vm.denied)
	}
	return g.vm.servers, nil
}

func (g *fakeGuest) Services(ctx context.Context, _ []string) ([]wmi.Service, error) {
	return g.vm.services, g.wait(ctx, g.address)
}

func (g *fakeGuest) ServiceNames(ctx context.Context) ([]string, error) {
	names := slices.Clone(g.vm.hidden)
	for _, s := range g.vm.services {
		names = append(names, s.Name)
	}
	return names, g.wait(ctx, g.address)
}

func (g *fakeGuest) ClusterNode(ctx context.Context) (bool, error) {
	return g.vm.clustered, g.wait(ctx, g.address)
}

func (g *fakeGuest) ClusterAddresses(ctx context.Context, name string) ([]string, error) {
	var out []string
	if ip, ok := g.dns[strings.ToLower(name)+".corp.example"]; ok {
		out = append(out, ip)
	}
	return out, g.wait(ctx, g.address)
}

func (g *fakeGuest) Close() error { return nil }
