package conformance

import (
	"context"
	"errors"
	"fmt"
	"os"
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
	// Drills are folders with the reports of drills. What may be published of them becomes a part of the report.
	Drills []string
	// Timeout is how long a change may take, and how long undoing it. Default: ten minutes.
	Timeout time.Duration
}

// Clusters has the clients for a configuration.
type Clusters struct {
	config    *config.Config
	nodes     []*node
	guests    []*guest // those with an address
	instances []*instance
	victim    *guest   // the VM that may be changed, or nil
	drills    []string // lines of the report
	computer  string   // on which this program runs
	timeout   time.Duration
	clients   *clients.Set
	closers   []func() error
}

// node is a Hyper-V host with its clients.
type node struct {
	machine
	cluster  string
	nodeName string    // as the cluster calls the node; machine.name is CLUSTER/NODE
	host     *wmi.Host // with the reading account
	operator *wmi.Host // with the operator account; nil unless a VM of this cluster may be changed
}

// guest is the Windows in a VM, with its clients.
type guest struct {
	machine
	cluster string
	vm      *config.VirtualMachine
	reader  *wmi.Guest // with the reading account; nil if hypervigil.yml has no address
	// operator is a client with the guest_operator account. Only the VM that may be changed can have one.
	operator *wmi.Guest
}

// instance is a SQL Server with its client.
type instance struct {
	machine
	prober  *sqlserver.Prober
	service string // its name in Windows
	guest   *guest
}

// Open creates the clients. It opens no connections. Close the Clusters also after an error.
func Open(cfg *config.Config, o Options) (*Clusters, error) {
	c := &Clusters{config: cfg, timeout: o.Timeout}
	if c.timeout == 0 {
		c.timeout = 10 * time.Minute
	}
	if o.ChangeVM != o.Confirm {
		return c, fmt.Errorf("the VM to change is %q, and its confirmation %q; they must be equal", o.ChangeVM, o.Confirm)
	}
	c.computer, _ = os.Hostname() // without it, one question stays open
	for _, folder := range o.Drills {
		lines, err := readDrill(folder)
		if err != nil {
			return c, err
		}
		c.drills = append(c.drills, lines...)
	}
	set, err := clients.NewCommand(cfg, o.Logger, o.Memory)
	if err != nil {
		return c, err
	}
	c.clients = set
	for _, cl := range cfg.Clusters {
		if err := c.add(cl, o.ChangeVM); err != nil {
			return c, errors.Join(fmt.Errorf("%s: %w", cl.Name, err), set.Close())
		}
	}
	c.closers = append(c.closers, set.Close) // it must be closed after the clients that it made
	if o.ChangeVM != "" && c.victim == nil {
		return c, fmt.Errorf("no VM %q in hypervigil.yml; use CLUSTER/VM", o.ChangeVM)
	}
	return c, nil
}

// victimOf returns the name of the VM that may be changed; empty if that VM is not in this cluster. changeVM is Options.ChangeVM. It
// returns an error if the configuration forbids the change.
func (c *Clusters) victimOf(cl *config.Cluster, changeVM string) (string, error) {
	name, ok := strings.CutPrefix(changeVM, cl.Name+"/")
	vm := cl.VirtualMachine(name)
	switch {
	case !ok || vm == nil:
		return "", nil
	case cl.Operator == "" && vm.RunsOn.Has(config.LayerCluster):
		return "", fmt.Errorf("VM %s cannot be changed: the cluster has no operator in hypervigil.yml", name)
	case c.config.NeverTouch(cl.Name, vm):
		return "", fmt.Errorf("VM %s must not be changed: it is listed in receiver.never_touch", name)
	}
	return vm.Name, nil
}

// add creates the clients of a cluster.
func (c *Clusters) add(cl *config.Cluster, changeVM string) error {
	victim, err := c.victimOf(cl, changeVM)
	if err != nil {
		return err
	}
	if err := c.addNodes(cl, victim); err != nil {
		return err
	}
	return c.addVMs(cl, victim)
}

// addNodes creates the clients of a cluster's nodes. They get the operator account as well if a VM may be changed.
func (c *Clusters) addNodes(cl *config.Cluster, victim string) (err error) {
	noun := cl.RunsOn.Words().Node
	for n, configured := range cl.Nodes {
		entry := &node{cluster: cl.Name, nodeName: configured.Name, machine: machine{
			name: cl.Name + "/" + configured.Name, label: fmt.Sprintf("%s-%d", noun, len(c.nodes)+1), spare: n >= maxChecked, layer: cl.RunsOn,
		}}
		c.nodes = append(c.nodes, entry)
		if entry.host, err = c.clients.Host(cl, cl.Accounts(configured).Reader, clients.HostOf(configured)); err != nil {
			return err
		}
		c.closers = append(c.closers, entry.host.Close)
		if victim == "" || cl.Operator == "" {
			continue
		}
		if entry.operator, err = c.clients.Host(cl, cl.Accounts(configured).Operator, clients.HostOf(configured)); err != nil {
			return err
		}
		c.closers = append(c.closers, entry.operator.Close)
	}
	return nil
}

// addVMs creates the clients of a cluster's guests and SQL Servers.
func (c *Clusters) addVMs(cl *config.Cluster, victim string) error {
	var guests, instances int
	for _, vm := range cl.VirtualMachines {
		g := &guest{cluster: cl.Name, vm: vm, machine: machine{
			name: cl.Name + "/" + vm.Name, label: fmt.Sprintf("vm-%d", len(c.guests)+1), spare: guests >= maxChecked, layer: vm.RunsOn,
		}}
		if vm.Guest.Address != "" {
			if err := c.openGuest(cl, g, vm.Name == victim); err != nil {
				return err
			}
			c.guests = append(c.guests, g)
			guests++
		}
		if vm.Name == victim {
			c.victim = g
		}
		for _, i := range vm.SQLServers {
			p, err := c.clients.SQL(cl, i)
			if err != nil {
				return err
			}
			c.closers = append(c.closers, p.Close)
			c.instances = append(c.instances, &instance{prober: p, service: i.ServiceName(), guest: g, machine: machine{
				name: g.name + "/" + i.Instance, label: fmt.Sprintf("instance-%d", len(c.instances)+1), spare: instances >= maxChecked,
				layer: vm.RunsOn,
			}})
			instances++
		}
	}
	return nil
}

// openGuest creates the clients of a guest. The guest gets the guest_operator account as well if it may be changed.
func (c *Clusters) openGuest(cl *config.Cluster, g *guest, mayChange bool) (err error) {
	accounts := cl.Accounts(g.vm.Guest)
	if g.reader, err = c.clients.Guest(cl, accounts.Reader, clients.GuestOf(g.vm)); err != nil {
		return err
	}
	c.closers = append(c.closers, g.reader.Close)
	if !mayChange || accounts.Operator == "" {
		return nil
	}
	if g.operator, err = c.clients.Guest(cl, accounts.Operator, clients.GuestOf(g.vm)); err != nil {
		return err
	}
	c.closers = append(c.closers, g.operator.Close)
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

// location is where a VM is now. What its layer lacks is empty.
type location struct {
	owner    *node
	vmID     string
	group    wmi.Group
	resource wmi.Resource
}

// locate finds a machine.
func (c *Clusters) locate(ctx context.Context, g *guest) (location, error) {
	switch {
	case g.layer.Has(config.LayerCluster):
		return c.locateInCluster(ctx, g)
	case g.layer.Has(config.LayerHost):
		return c.locateOnHosts(ctx, g)
	}
	return location{}, nil
}

// locateInCluster finds a VM as reported by the first node that responds.
func (c *Clusters) locateInCluster(ctx context.Context, g *guest) (location, error) {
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
		owner := c.findNode(g.cluster, group.Owner)
		if owner == nil {
			return location{}, fmt.Errorf("hypervigil.yml has no node %s", group.Owner)
		}
		return location{owner: owner, vmID: vm.VMID, group: group, resource: vm}, nil
	}
	return location{}, err
}

// findNode finds a node by its name in the cluster. It returns nil if hypervigil.yml does not have the node.
func (c *Clusters) findNode(cluster, name string) *node {
	for _, n := range c.nodes {
		if n.cluster == cluster && strings.EqualFold(n.nodeName, name) {
			return n
		}
	}
	return nil
}
