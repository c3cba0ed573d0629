package gateway

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// selfAge is how long the answer counts whether a part of Hypervigil runs in a VM: names and addresses rarely change.
const selfAge = 10 * time.Minute

// self reads which parts of Hypervigil run in the VM (G18).
func (q *question) self(ctx context.Context) evidence.Reading[evidence.Self] {
	return q.cluster.owns.within(selfAge, q.machine.config.Name, func() evidence.Reading[evidence.Self] {
		return reading(ctx, func(ctx context.Context) (evidence.Self, error) { return q.gateway.selfIn(ctx, q.machine.config) })
	})
}

// Self reads which parts of Hypervigil run in a VM of the inventory.
func (g *Gateway) Self(ctx context.Context, id evidence.VM) (evidence.Self, error) {
	_, m, ok := g.find(id)
	if !ok {
		return evidence.Self{}, fmt.Errorf("%s is not in the inventory", id)
	}
	return g.selfIn(ctx, m.config)
}

func (g *Gateway) selfIn(ctx context.Context, vm *config.VirtualMachine) (evidence.Self, error) {
	o := evidence.Self{IDs: g.ids}
	here, err := interfaces()
	if err != nil {
		return o, fmt.Errorf("read the addresses of this machine: %w", err)
	}
	var hosts []string
	if vm.Guest.Address != "" {
		hosts = append(hosts, vm.Guest.Address)
	}
	for _, q := range vm.SQLServers {
		hosts = append(hosts, q.Address)
	}
	theirs, err := g.addresses(ctx, hosts)
	if err != nil {
		return o, err
	}
	all := slices.Concat(theirs...)
	if len(all) == 0 && len(hosts) > 0 {
		return o, fmt.Errorf("the name server knows no address of %s", vm.Name)
	}
	shared := func(with []netip.Addr) bool {
		return slices.ContainsFunc(with, func(a netip.Addr) bool { return !a.IsLoopback() && slices.Contains(all, a) })
	}
	o.Loopback = slices.ContainsFunc(all, netip.Addr.IsLoopback)
	if shared(here) {
		o.Shares = append(o.Shares, "this receiver")
	}
	var urls, parts, others []string
	for _, a := range g.config.Receiver.Alertmanagers {
		urls, parts = append(urls, a.URL), append(parts, "Alertmanager")
	}
	if e := g.config.Receiver.Ledger.Etcd; e != nil {
		urls, parts = append(urls, e.Endpoints...), append(parts, slices.Repeat([]string{"etcd"}, len(e.Endpoints))...)
	}
	for _, text := range urls {
		u, err := url.Parse(text)
		if err != nil {
			return o, err
		}
		others = append(others, u.Hostname())
	}
	found, err := g.addresses(ctx, others)
	if err != nil {
		return o, err
	}
	for n, a := range found {
		if shared(a) {
			o.Shares = append(o.Shares, parts[n]+" "+others[n])
		}
	}
	return o, nil
}

// addresses resolves hosts, with or without a port, all at once. A name that does not exist has no address.
func (g *Gateway) addresses(ctx context.Context, hosts []string) ([][]netip.Addr, error) {
	found, errs := make([][]netip.Addr, len(hosts)), make([]error, len(hosts))
	var work sync.WaitGroup
	for n, host := range hosts {
		if h, _, err := net.SplitHostPort(host); err == nil {
			host = h
		}
		host = strings.Trim(host, "[]") // an IPv6 address without a port
		work.Go(func() {
			var missing *net.DNSError
			found[n], errs[n] = g.clients.Names().Addresses(ctx, host)
			if errors.As(errs[n], &missing) && missing.IsNotFound {
				found[n], errs[n] = nil, nil
			}
		})
	}
	work.Wait()
	return found, errors.Join(errs...)
}

// interfaces lists the addresses of this machine that others can reach.
func interfaces() ([]netip.Addr, error) {
	list, err := net.InterfaceAddrs()
	if err != nil {
		return nil, err
	}
	var here []netip.Addr
	for _, a := range list {
		if n, ok := a.(*net.IPNet); ok {
			// Every machine has the same loopback address, and link-local addresses may repeat on other links.
			if ip, ok := netip.AddrFromSlice(n.IP); ok && !ip.IsLoopback() && !ip.IsLinkLocalUnicast() {
				here = append(here, ip.Unmap())
			}
		}
	}
	return here, nil
}

// vmIDName is the name under which Hyper-V gives a guest the id of its VM, Msvm_ComputerSystem.Name (learn.microsoft.com,
// "Data Exchange: Using key-value pairs to share information between the host and guest on Hyper-V").
const vmIDName = "VirtualMachineId"

// pooled finds a value in a pool file of Linux' hv_kvp_daemon: records of a key and a value, each of a fixed size and ended by
// a zero (linux/hyperv.h, HV_KVP_EXCHANGE_MAX_KEY_SIZE and HV_KVP_EXCHANGE_MAX_VALUE_SIZE).
func pooled(pool []byte, name string) string {
	const key, value = 512, 2048
	text := func(b []byte) string {
		s, _, _ := bytes.Cut(b, []byte{0})
		return string(s)
	}
	for ; len(pool) >= key+value; pool = pool[key+value:] {
		if text(pool[:key]) == name {
			return text(pool[key : key+value])
		}
	}
	return ""
}
