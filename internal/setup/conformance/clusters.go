package conformance

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/go-kit/log"

	"github.com/hypervigil/hypervigil/internal/clients"
	"github.com/hypervigil/hypervigil/internal/clients/sqlserver"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
)

// maxChecked is how many nodes, guests and instances of a cluster are checked. Others of the same versions would answer alike.
const maxChecked = 10

// Options are the settings of Open. Logger and Memory are required.
type Options struct {
	Logger log.Logger
	Memory string // file with the passwords that earlier commands found to be wrong
	// ChangeVM is a VM, as CLUSTER/VM, that may be reset, moved and made to fail. Confirm has to be the same. Both are usually empty.
	ChangeVM, Confirm string
	// Timeout is how long a change may take, and how long undoing it. Default: ten minutes.
	Timeout time.Duration
}

// Clusters has the clients for a configuration.
type Clusters struct {
	config    *config.Config
	nodes     []*node
	guests    []*guest // those with an address
	instances []*instance
	victim    *guest // the VM that may be changed, or nil
	timeout   time.Duration
	clients   *clients.Set
	closers   []func() error
}

type node struct {
	machine
	cluster, node string
	host          *wmi.Host
	operator      *wmi.Host // with the operator account; nil unless a VM of this cluster may be changed
}

type guest struct {
	machine
	cluster string
	vm      *config.VirtualMachine
	guest   *wmi.Guest // nil if hypervigil.yml has no address
	// operator is the same with the guest_operator account; only for the VM that may be changed.
	operator *wmi.Guest
}

type instance struct {
	machine
	prober  *sqlserver.Prober
	service string // its name in Windows
	guest   *guest
}

// Open creates the clients. It opens no connections. Close the Clusters also after an error.
func Open(c *config.Config, o Options) (*Clusters, error) {
	s := &Clusters{config: c, timeout: o.Timeout}
	if s.timeout == 0 {
		s.timeout = 10 * time.Minute
	}
	if o.ChangeVM != o.Confirm {
		return s, fmt.Errorf("the VM to change is %q, and its confirmation %q; they must be equal", o.ChangeVM, o.Confirm)
	}
	t, err := clients.NewCommand(c, o.Logger, o.Memory)
	if err != nil {
		return s, err
	}
	s.clients = t
	for _, cl := range c.Clusters {
		if err := s.add(t, cl, o.ChangeVM); err != nil {
			return s, errors.Join(fmt.Errorf("cluster %s: %w", cl.Name, err), t.Close())
		}
	}
	s.closers = append(s.closers, t.Close) // after the clients
	if o.ChangeVM != "" && s.victim == nil {
		return s, fmt.Errorf("no VM %q in hypervigil.yml; use CLUSTER/VM", o.ChangeVM)
	}
	return s, nil
}

// victimOf returns the name of the VM if it belongs to the cluster and may be changed.
func (c *Clusters) victimOf(cl *config.Cluster, changed string) (string, error) {
	name, ok := strings.CutPrefix(changed, cl.Name+"/")
	vm := cl.VirtualMachine(name)
	switch {
	case !ok || vm == nil:
		return "", nil
	case cl.Operator == "":
		return "", fmt.Errorf("VM %s cannot be changed: the cluster has no operator in hypervigil.yml", name)
	case c.config.NeverTouch(cl.Name, vm):
		return "", fmt.Errorf("VM %s must not be changed: it is listed in receiver.never_touch", name)
	}
	return vm.Name, nil
}

// add creates the clients of a cluster.
func (c *Clusters) add(t *clients.Set, cl *config.Cluster, changed string) error {
	victim, err := c.victimOf(cl, changed)
	if err != nil {
		return err
	}
	for n, config := range cl.Nodes {
		entry := &node{cluster: cl.Name, node: config.Name, machine: machine{
			name: cl.Name + "/" + config.Name, label: fmt.Sprintf("node-%d", len(c.nodes)+1), spare: n >= maxChecked,
		}}
		c.nodes = append(c.nodes, entry)
		if entry.host, err = t.Host(cl, cl.Reader, clients.HostOf(config)); err != nil {
			return err
		}
		c.closers = append(c.closers, entry.host.Close)
		if victim == "" {
			continue
		}
		if entry.operator, err = t.Host(cl, cl.Operator, clients.HostOf(config)); err != nil {
			return err
		}
		c.closers = append(c.closers, entry.operator.Close)
	}
	guests, instances := 0, 0
	for _, vm := range cl.VirtualMachines {
		g := &guest{cluster: cl.Name, vm: vm, machine: machine{
			name: cl.Name + "/" + vm.Name, label: fmt.Sprintf("vm-%d", len(c.guests)+1), spare: guests >= maxChecked,
		}}
		if vm.Guest.Address != "" {
			if g.guest, err = t.Guest(cl, cl.Reader, clients.GuestOf(vm)); err != nil {
				return err
			}
			c.closers = append(c.closers, g.guest.Close)
			if vm.Name == victim && cl.GuestOperator != "" {
				if g.operator, err = t.Guest(cl, cl.GuestOperator, clients.GuestOf(vm)); err != nil {
					return err
				}
				c.closers = append(c.closers, g.operator.Close)
			}
			c.guests = append(c.guests, g)
			guests++
		}
		if vm.Name == victim {
			c.victim = g
		}
		for _, i := range vm.SQLServers {
			p, err := t.SQL(cl, i)
			if err != nil {
				return err
			}
			c.closers = append(c.closers, p.Close)
			c.instances = append(c.instances, &instance{prober: p, service: i.ServiceName(), guest: g, machine: machine{
				name: g.name + "/" + i.Instance, label: fmt.Sprintf("instance-%d", len(c.instances)+1), spare: instances >= maxChecked,
			}})
			instances++
		}
	}
	return nil
}

// Close closes the clients.
func (c *Clusters) Close() error {
	var errs []error
	for _, closer := range c.closers {
		errs = append(errs, closer())
	}
	c.closers = nil
	return errors.Join(errs...)
}

// Explain adds to an error what to do about rejected passwords.
func (c *Clusters) Explain(err error) error { return c.clients.Explain(err) }

// location is where a VM is now.
type location struct {
	owner    *node
	group    wmi.Group
	resource wmi.Resource
}

// locate finds a VM in its cluster, as reported by the first node that responds.
func (c *Clusters) locate(ctx context.Context, g *guest) (location, error) {
	err := errors.New("hypervigil.yml has no nodes")
	for _, n := range c.nodes {
		if n.cluster != g.cluster || n.silent {
			continue
		}
		var v wmi.View
		if v, err = n.host.View(ctx); err != nil {
			continue
		}
		group, ok := v.Group(g.vm.GroupName())
		if !ok {
			return location{}, fmt.Errorf("the cluster has no role %s", g.vm.GroupName())
		}
		vm, err := wmi.GroupVM(v.Resources, group.Name)
		if err != nil {
			return location{}, err
		}
		owner := c.node(g.cluster, group.Owner)
		if owner == nil {
			return location{}, fmt.Errorf("hypervigil.yml has no node %s", group.Owner)
		}
		return location{owner, group, vm}, nil
	}
	return location{}, err
}

// node finds a node by its name in the cluster.
func (c *Clusters) node(cluster, name string) *node {
	for _, n := range c.nodes {
		if n.cluster == cluster && strings.EqualFold(n.node, name) {
			return n
		}
	}
	return nil
}
