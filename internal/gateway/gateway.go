// Package gateway connects the receiver's driver to the clusters: it reads snapshots, samples clusters, verifies VMs,
// and sends the commands that it is given. It decides nothing; internal/recovery/incident decides what is read and sent.
//
//	s, err := gateway.New(gateway.Options{Config: cfg, Logger: logger})
//	defer s.Close()
//	snapshot := s.Read(ctx, ask)
//
// Every call returns when its context ends, or at most 100 ms later, with what has arrived by then. Readings use the
// cluster's reader account. Commands, and the reading right before each, use the operator account of their target: that of
// the guests, or that of the cluster for its hosts and itself. A *Gateway is safe for concurrent use and never changes its
// configuration: a reload makes a new one.
package gateway

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-kit/log"

	"github.com/hypervigil/hypervigil/internal/alerting/alertmanager"
	"github.com/hypervigil/hypervigil/internal/clients"
	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/sqlserver"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/clients/wsman"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// Options are what a Gateway needs. Config and Logger are required.
type Options struct {
	Config *config.Config // checked by CheckReceiver
	Logger log.Logger
	// ConnectionLost is called when a SQL Server closes the connection that is kept to it or is late with its report, and with evidence.NoInstance when the cluster
	// no longer sees the heartbeat of a guest; it may be nil.
	ConnectionLost func(vm evidence.VM, instance string)
	// Clients makes the clients and is closed with the Gateway; a new one if it is nil.
	Clients *clients.Set
}

// Gateway is the clients of one configuration.
type Gateway struct {
	config        *config.Config
	clients       *clients.Set
	alertmanagers *alertmanager.Client
	clusters      map[string]*clusterClients
	closers       []func() error
	life          context.Context // ends with Close
	ids           []string        // those of this machine
	lost          func(vm evidence.VM, instance string)
	work          sync.WaitGroup // what goes on until Close
}

// clusterClients is one cluster.
type clusterClients struct {
	name  string
	nodes []string // in the configuration's order
	names names
	hosts map[string]*wmi.Host
	// operators are clients for the same nodes with the operator account.
	operators map[string]*wmi.Host
	vms       map[string]*vmClients
	gauges    map[string]*gauge // by node
	// Each node's newest answers, for queries that accept an older one.
	loads    answers[evidence.Load]
	owns     answers[evidence.Self] // by virtual machine
	survey   clusterSurvey
	hearing  sync.Once    // begins to watch the heartbeats
	sampled  atomic.Int64 // when the cluster was last sampled, in Unix nanoseconds
	received atomic.Bool  // the heartbeats were read

	mu   sync.Mutex
	good string // the node that answered last
	// The nodes and groups in the newest sample with quorum, and when that ended. members is nil while there is no quorum.
	members   []wmi.Node
	groups    map[string]wmi.Group
	sampledAt time.Time
	silent    map[string]bool // the nodes that did not answer the newest sample
	// resources are the cluster's resources in the last list, by group in lower case.
	resources map[string][]wmi.Resource
	lab       map[string]bool // whether each node was part of the lab in its last answer
	// prepared is when a connection with the operator account was last opened, by guest or node.
	prepared map[string]time.Time
}

// vmClients is one VM. The clients of its guest are nil if the inventory has no address for it.
type vmClients struct {
	config   *config.VirtualMachine
	reader   *wmi.Guest
	operator *wmi.Guest
	servers  map[string]*sqlserver.Prober // by instance
	// streams keep the newest health report of each instance, because one that hangs cannot be asked any more.
	streams         map[string]*sqlserver.Stream
	plannedShutdown slow[wmi.PlannedShutdown]
	logs            map[string]*serviceLogs // by instance, or by the name of another service
	verifiedSlowly  atomic.Bool
	// services are the other Windows services, by name.
	services  map[string]otherService
	survey    vmSurvey
	witnessed witnessed
}

// Clients makes further clients, with the same accounts.
func (g *Gateway) Clients() *clients.Set { return g.clients }

// StaleNames lists the hosts that are reached by their last known addresses because the name server fails.
func (g *Gateway) StaleNames() []string { return g.clients.StaleNames() }

// New makes the clients; it connects to nothing.
func New(o Options) (*Gateway, error) {
	if o.Config == nil || o.Logger == nil {
		return nil, errors.New("gateway: Config and Logger are needed")
	}
	if o.Clients == nil {
		o.Clients = clients.NewSparing(o.Config, o.Logger)
	}
	s := &Gateway{config: o.Config, clients: o.Clients, clusters: map[string]*clusterClients{}, ids: machineIDs(), lost: o.ConnectionLost}
	life, end := context.WithCancel(context.Background())
	s.life, s.closers = life, append(s.closers, func() error { end(); s.work.Wait(); return nil })
	if err := s.open(o); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func (g *Gateway) open(o Options) (err error) {
	g.alertmanagers, err = alertmanager.New(alertmanager.Options{
		Alertmanagers: o.Config.Receiver.Alertmanagers, Logger: o.Logger,
		Names: g.clients.Names(),
	})
	if err != nil {
		return err
	}
	g.closers = append(g.closers, func() error { g.alertmanagers.Close(); return nil })
	for _, cl := range o.Config.Clusters {
		p, err := g.openCluster(cl)
		if err != nil {
			return fmt.Errorf("cluster %s: %w", cl.Name, err)
		}
		g.clusters[cl.Name] = p
	}
	return nil
}

func (g *Gateway) openCluster(cl *config.Cluster) (*clusterClients, error) {
	reader, err := g.clients.WinRM(cl, cl.Reader)
	if err != nil {
		return nil, err
	}
	operator, err := g.clients.WinRM(cl, cl.Operator)
	if err != nil {
		return nil, err
	}
	guestOperator, err := g.clients.WinRM(cl, cl.GuestOperator)
	if err != nil {
		return nil, err
	}
	p := &clusterClients{
		name: cl.Name, names: namesOf(cl), hosts: map[string]*wmi.Host{}, operators: map[string]*wmi.Host{}, vms: map[string]*vmClients{},
		lab: map[string]bool{}, gauges: map[string]*gauge{}, prepared: map[string]time.Time{},
		survey: clusterSurvey{hosts: map[string]*hostSurvey{}},
	}
	for _, n := range cl.Nodes {
		m := clients.Machine{Name: n.Name, Computer: n.Name, Addresses: n.Addresses, SPN: n.SPN}
		if p.hosts[n.Name], err = open(g, reader, m, wmi.NewHost); err != nil {
			return nil, err
		}
		if p.operators[n.Name], err = open(g, operator, m, wmi.NewHost); err != nil {
			return nil, err
		}
		p.nodes = append(p.nodes, n.Name)
		p.gauges[n.Name] = &gauge{}
		p.survey.hosts[n.Name] = &hostSurvey{client: p.hosts[n.Name], turns: make(turns, turnsPerHost)}
	}
	for _, vm := range cl.VirtualMachines {
		m := &vmClients{
			config: vm, servers: map[string]*sqlserver.Prober{}, streams: map[string]*sqlserver.Stream{},
			logs: map[string]*serviceLogs{},
		}
		if vm.Guest.Address != "" {
			guest := clients.Machine{Name: vm.Name, Addresses: []string{vm.Guest.Address}, SPN: vm.Guest.SPN}
			if m.reader, err = open(g, reader, guest, wmi.NewGuest); err != nil {
				return nil, err
			}
			if m.operator, err = open(g, guestOperator, guest, wmi.NewGuest); err != nil {
				return nil, err
			}
		}
		for _, q := range vm.SQLServers {
			if m.servers[q.Instance], err = g.clients.SQL(cl, q); err != nil {
				return nil, fmt.Errorf("SQL Server %s/%s: %w", vm.Name, q.Instance, err)
			}
			g.closers = append(g.closers, m.servers[q.Instance].Close)
			if m.reader != nil {
				m.servers[q.Instance].UseProcessSource(clients.ProcessOf(m.reader, q.ServiceName()))
			}
			stream := sqlserver.NewStream(m.servers[q.Instance], g.config.Policy(vm).HealthCheckTimeout)
			lost := func() {
				if g.lost != nil {
					g.lost(evidence.VM{Cluster: cl.Name, Name: vm.Name}, q.Instance)
				}
			}
			stream.OnClosed(lost)
			stream.OnLate(lost)
			g.closers = append(g.closers, stream.Close)
			m.streams[q.Instance], m.logs[q.Instance] = stream, &serviceLogs{stop: wmi.StopWatch{SQLServer: true}}
		}
		for _, service := range vm.Services {
			m.logs[service.Name] = &serviceLogs{}
		}
		if m.services, err = g.openServices(cl, vm); err != nil {
			return nil, fmt.Errorf("services of %s: %w", vm.Name, err)
		}
		p.vms[vm.Name] = m
	}
	return p, nil
}

// Inherit takes over from the Gateway of the configuration before what SQL Server has reported, and its connections for that. If a SQL Server
// hangs, only those show whether it still serves anybody. Call it before the first reading.
func (g *Gateway) Inherit(before *Gateway) {
	for name, p := range g.clusters {
		for vm, m := range p.vms {
			_, old, ok := before.find(evidence.VM{Cluster: name, Name: vm})
			if !ok {
				continue
			}
			for instance, stream := range m.streams {
				m.servers[instance].Inherit(old.servers[instance])
				m.streams[instance] = stream.Continue(old.streams[instance])
				g.closers = append(g.closers, m.streams[instance].Close)
			}
		}
	}
}

// open makes the client of one machine, which is closed with the Gateway.
func open[C interface{ Close() error }](g *Gateway, a clients.Account, m clients.Machine, client func(wmi.Options) (C, error)) (c C, err error) {
	o, err := a.Options(m)
	if err != nil {
		return c, err
	}
	if c, err = client(o); err == nil {
		g.closers = append(g.closers, c.Close)
	}
	return c, err
}

// Close closes the idle connections. Calls in progress end at their contexts' deadlines.
func (g *Gateway) Close() error {
	var errs []error
	for _, c := range g.closers {
		errs = append(errs, c())
	}
	return errors.Join(append(errs, g.clients.Close())...)
}

// find returns a virtual machine and its cluster; ok is false for one that is not in the inventory.
func (g *Gateway) find(id evidence.VM) (*clusterClients, *vmClients, bool) {
	p, ok := g.clusters[id.Cluster]
	if !ok {
		return nil, nil, false
	}
	m, ok := p.vms[id.Name]
	return p, m, ok
}

// Alerts lists the alerts with hypervigil="act" that are active in any Alertmanager that answers.
func (g *Gateway) Alerts(ctx context.Context) ([]alertmanager.Alert, error) {
	return g.alertmanagers.Acting(ctx)
}

// Firing lists the alerts of Hypervigil's rules that fire in any Alertmanager that answers.
func (g *Gateway) Firing(ctx context.Context) ([]alertmanager.Firing, error) {
	return g.alertmanagers.Firing(ctx)
}

// Alertmanagers is the client for the silences of operators.
func (g *Gateway) Alertmanagers() *alertmanager.Client { return g.alertmanagers }

// Post sends informational alerts to every Alertmanager.
func (g *Gateway) Post(ctx context.Context, list []alertmanager.Notice) error {
	return g.alertmanagers.Post(ctx, list)
}

// reading reads one thing. Its time is when the reading began.
func reading[T any](ctx context.Context, query func(context.Context) (T, error)) evidence.Reading[T] {
	at := time.Now()
	v, err := query(ctx)
	if err != nil {
		return timed(unread[T](at, reason(err), detail(err)))
	}
	return timed(evidence.Reading[T]{Value: v, At: at})
}

// timed ends a reading now.
func timed[T any](r evidence.Reading[T]) evidence.Reading[T] {
	r.Took = time.Since(r.At)
	return r
}

// detail describes an error for an operator. After a timeout, only the address and the stage help.
func detail(err error) string {
	if e, ok := errors.AsType[*wsman.Error](err); ok && errors.Is(err, context.DeadlineExceeded) {
		return e.Address + ": " + e.Cause.Describe()
	}
	return err.Error()
}

// unread is a failed reading.
func unread[T any](at time.Time, why dial.Reason, detail string) evidence.Reading[T] {
	return evidence.Reading[T]{At: at, Failure: why, Detail: detail}
}

// reason classifies an error, never as an answer.
func reason(err error) dial.Reason {
	var f *sqlserver.Failure
	if errors.As(err, &f) && f.Reason() != dial.Answered {
		return f.Reason()
	}
	if r := wmi.Reason(err); r != dial.Answered {
		return r
	}
	return dial.Other
}
