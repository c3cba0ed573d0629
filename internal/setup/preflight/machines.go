package preflight

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients"
	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/clients/wsman"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/setup/finding"
)

const (
	// maxSkew is what Kerberos accepts by default (learn.microsoft.com, "Maximum tolerance for computer clock synchronization").
	maxSkew = 5 * time.Minute
	// renewBefore is how long before its end a certificate should be renewed.
	renewBefore = 30 * 24 * time.Hour
)

// The roles of a machine.
const (
	roleNode  = "Node"
	roleGuest = "Guest"
)

// machine is a host or guest with one of the accounts that it is asked with.
type machine struct {
	clients.Machine
	cluster       *config.Cluster
	location      string // hv-cl1/HV1
	layer         config.Layer
	role          string // roleNode or roleGuest
	credential    *config.Credential
	reader        string // name of the credential that reads this machine
	sqlServers    []*config.SQLServer
	otherServices []*config.Service
	operates      bool // Hypervigil may run actions with this account, and this run checks its rights for them
	// retryLater queues the checks of the machine for a second round. It is nil in that round, and in a hurried run.
	retryLater func()
}

// target is a host, a guest or a SQL Server with everything that it is asked.
type target struct {
	addresses       []string    // host:port; one that accepts connections is enough, and none means that the port is not known yet
	noteUnreachable func(error) // notes that there is no connection
	checks          []func(context.Context)
}

// machines checks every host, guest and SQL Server with each of its accounts. Those that accept no connection are sorted out first: of
// hundreds of VMs, half may be off, and each question to one of them would wait for a long time. They get a second chance, because a VM may
// just be moving.
func (c *checks) machines(ctx context.Context) {
	began := time.Now()
	silent := c.checkReachable(ctx, c.inventory(), firstChance)
	if len(silent) > 0 {
		select {
		case <-ctx.Done():
		case <-time.After(time.Until(began.Add(silentWhileMoving))):
		}
		c.checkReachable(ctx, silent, lastChance)
	}
	// The checks above have filled c.retries (see withRetry). All of them have returned, so no lock is needed.
	c.runOnMachines(ctx, "asking again where there was no answer in time", c.retries)
}

// chance says whether a silent target is asked again.
type chance int

const (
	firstChance chance = iota
	lastChance
)

// checkReachable runs the checks of all targets that accept connections, and returns those that do not answer at all. If this is their last
// chance, they get a finding instead.
func (c *checks) checkReachable(ctx context.Context, all []target, attempt chance) (silent []target) {
	var mu sync.Mutex
	var reachable []func(context.Context)
	each(dialsAtOnce, all, func(t target) {
		err := c.connect(ctx, t.addresses)
		mu.Lock()
		defer mu.Unlock()
		reason := wmi.Reason(err)
		mayBeMoving := reason == dial.TCPTimeout || reason == dial.Unreachable
		switch {
		case err == nil:
			reachable = append(reachable, t.checks...)
		case attempt == firstChance && mayBeMoving:
			silent = append(silent, t)
		default:
			t.noteUnreachable(err)
		}
	})
	c.runOnMachines(ctx, "asking machines and SQL Servers", reachable)
	return silent
}

// runOnMachines runs checks of machines.
func (c *checks) runOnMachines(ctx context.Context, step string, all []func(context.Context)) {
	c.eachWithProgress(step, c.parallel, len(all), func(n int) {
		ctx, cancel := wsman.WithRequestTimeout(ctx, queryTimeout, machineTimeout)
		defer cancel()
		all[n](ctx)
	})
}

// inventory lists everything that listens.
func (c *checks) inventory() []target {
	var all []target
	for _, cl := range c.config.Clusters {
		for _, n := range cl.Nodes {
			m := machine{Machine: clients.HostOf(n), cluster: cl, location: cl.Name + "/" + n.Name, role: roleNode, layer: cl.RunsOn}
			all = append(all, c.winRMTarget(m, cl.Accounts(n), c.node))
		}
		for _, vm := range cl.VirtualMachines {
			for _, server := range vm.SQLServers {
				all = append(all, c.sqlServerTarget(cl, vm, server))
			}
			if vm.Guest.Address == "" {
				continue
			}
			m := machine{
				Machine: clients.GuestOf(vm), cluster: cl, location: cl.Name + "/" + vm.Name, role: roleGuest,
				sqlServers: vm.SQLServers, otherServices: vm.Services, layer: vm.RunsOn,
			}
			all = append(all, c.winRMTarget(m, cl.Accounts(vm.Guest), c.guest))
		}
	}
	return all
}

// winRMTarget is a host or guest, which is checked with the reader's account and the operator's, or once if they are the same.
func (c *checks) winRMTarget(m machine, accounts config.Accounts, check func(context.Context, machine)) target {
	m.reader = accounts.Reader
	m.credential = c.credential(m.reader)
	// A hurried run checks only the reader's account here. It learns the rights for actions from the readiness check.
	checksActionRights := c.config.MayAct(m.cluster) && !c.hurried
	m.operates = checksActionRights && accounts.Operator == m.reader
	t := target{noteUnreachable: func(err error) { c.noteFailure(m, err, time.Time{}) }}
	for _, a := range m.Addresses {
		t.addresses = append(t.addresses, m.cluster.WinRMAddress(a))
	}
	t.checks = append(t.checks, c.withRetry(m, check))
	if accounts.Operator != m.reader && !c.hurried {
		asOperator := m
		asOperator.credential = c.credential(accounts.Operator)
		asOperator.operates = checksActionRights
		t.checks = append(t.checks, c.withRetry(asOperator, check))
	}
	return t
}

// withRetry is a check that is repeated once if the machine does not answer in time, because it may only be busy. A hurried run does not
// repeat it.
func (c *checks) withRetry(m machine, check func(context.Context, machine)) func(context.Context) {
	return func(ctx context.Context) {
		first := m
		if !c.hurried {
			first.retryLater = sync.OnceFunc(func() {
				c.retriesMu.Lock()
				defer c.retriesMu.Unlock()
				c.retries = append(c.retries, func(ctx context.Context) { check(ctx, m) })
			})
		}
		check(ctx, first)
	}
}

// The limits of connections that are only opened and closed.
const (
	dialsAtOnce = 256
	dialTimeout = 2 * time.Second
	// silentWhileMoving is how long a VM may be silent while it moves.
	silentWhileMoving = 10 * time.Second
)

// connect returns nil if one of the addresses accepts connections, or if there are none. Otherwise it returns the first error.
// It sends nothing.
func (c *checks) connect(ctx context.Context, addresses []string) error {
	var first error
	for _, address := range addresses {
		err := c.dial(ctx, address)
		if err == nil {
			return nil
		}
		if first == nil {
			first = err
		}
	}
	return first
}

func (c *checks) dial(ctx context.Context, address string) error {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	t := c.clients.Names().NewTracker()
	conn, err := t.DialContext(ctx, "tcp", address)
	if err != nil {
		return &wsman.Error{Op: "connect", Address: address, Cause: dial.Classify(ctx, t, err), Err: err}
	}
	return conn.Close()
}

// node checks one host with one account.
func (c *checks) node(ctx context.Context, m machine) {
	h, err := c.clients.Host(m.cluster, m.credential.Name, m.Machine)
	if err != nil {
		c.noteFailure(m, err, time.Time{})
		return
	}
	defer h.Close()
	os, ok := c.system(ctx, m, h)
	if !ok {
		return
	}
	if !strings.EqualFold(os.ComputerName, m.Name) {
		at := Location{Name: m.location, Detail: m.Addresses[0] + " is " + os.ComputerName, AnswersAs: os.ComputerName}
		c.found.add(anotherComputer(m.noun()), at, m.Name)
		return
	}
	for _, namespace := range h.Namespaces() {
		// Without permission, Hyper-V shows nothing and reports no error.
		if err := h.Namespace(ctx, namespace); err != nil && !errors.Is(err, wmi.ErrNotFound) {
			c.noteFailureIn(ctx, m, h, namespace, err, time.Time{})
			return
		}
	}
	if !c.checkVMs(ctx, m, h) {
		return
	}
	if m.operates {
		c.checkHostRights(ctx, m, h)
	}
	c.checkGroupMemberships(ctx, m, []restrictedQuery{
		{
			what: "performance counters", severity: Error, layer: config.LayerHost,
			impact: "Hypervigil cannot see whether a VM still works, and recovers none.",
			read: func(ctx context.Context) error {
				_, err := h.ProcessorTime(ctx)
				return err
			},
		},
		{
			what: "network adapters", severity: Error, layer: config.LayerCluster,
			impact: "Hypervigil does not know which node has a network, and moves no VM.",
			read: func(ctx context.Context) error {
				_, err := h.Uplinks(ctx)
				return err
			},
		},
		{
			what: "event logs", severity: Warning, layer: config.LayerHost,
			impact: "Events of " + m.words().eventSources + " are missing in the metrics.",
			read:   events(h),
		},
	})
}

// guest checks one guest with one account.
func (c *checks) guest(ctx context.Context, m machine) {
	g, err := c.clients.Guest(m.cluster, m.credential.Name, m.Machine)
	if err != nil {
		c.noteFailure(m, err, time.Time{})
		return
	}
	defer g.Close()
	if _, ok := c.system(ctx, m, g); !ok {
		return
	}
	if m.operates {
		c.checkGuestRights(ctx, m, g)
	}
	// The installed instances are read only if a check needs them, and only once.
	installed := sync.OnceValues(func() ([]wmi.SQLServer, error) {
		if known, ok := c.installedByGuest[m.location]; ok {
			return known, nil
		}
		return g.SQLServers(ctx)
	})
	for _, server := range m.sqlServers {
		if err := c.checkSQLService(ctx, m, g, server, installed); err != nil {
			c.noteFailure(m, err, time.Time{})
			return
		}
	}
	c.checkGroupMemberships(ctx, m, []restrictedQuery{
		{
			what: "event logs", severity: Error, layer: config.LayerWindows,
			impact: "Hypervigil cannot see whether Windows installs updates, and does not recover SQL Server.",
			read:   events(g),
		},
		{
			what: "performance counters", severity: Warning, layer: config.LayerWindows,
			impact: noGuestCounters,
			read: func(ctx context.Context) error {
				_, err := g.Load(ctx)
				return err
			},
		},
		m.connections(g),
	})
	c.otherServices(ctx, m, g)
}

// leftToCluster reports whether a stopped service may be that of a failover cluster instance, which its cluster starts and stops.
func leftToCluster(ctx context.Context, g *wmi.Guest, service wmi.Service) bool {
	if service.StartMode != "Manual" || !service.StoppedWithoutError() {
		return false
	}
	isNode, err := g.ClusterNode(ctx)
	return isNode || err != nil
}

// checkSQLService checks the Windows service of one instance: its state, and what Windows does if it fails. It notes what is wrong with
// the service. It returns an error only if the guest gives no usable answer about the state, so that further questions are useless.
func (c *checks) checkSQLService(
	ctx context.Context, m machine, g *wmi.Guest, server *config.SQLServer, installed func() ([]wmi.SQLServer, error),
) error {
	location := Location{Name: m.location + "/" + server.Instance}
	name := server.ServiceName()
	service, err := g.Service(ctx, name)
	stopCause := (&wmi.StopWatch{SQLServer: true}).Cause(ctx, service, g)
	// The first four cases are a service that does not run. Its recovery actions are checked all the same.
	// The other cases are a service that could not be read.
	switch {
	case leftToCluster(ctx, g, service): // the login shows whether the instance runs on another node
	case stopCause == wmi.StopDeliberate:
		c.found.markStopped(location.Name)
	case stopCause == wmi.StopPending, stopCause == wmi.StopUnknown:
		c.found.explain(stoppedWithoutEvidence(name), location, m.Name)
	case err == nil && service.State == wmi.ServiceStopped:
		c.found.explain(serviceFailed(name), location, m.Name)
	case errors.Is(err, wmi.ErrNotFound):
		instances, listErr := installed()
		c.found.add(m.noService(server.Instance, instances, listErr), location, m.Name)
		return nil
	case wmi.Reason(err) == dial.Permission:
		location.Detail = detail(err)
		c.found.add(m.forAccount(m.noServices()), location, m.Name)
		return nil
	case err != nil:
		return err
	}
	recovery, err := g.Recovery(ctx, name)
	switch {
	case err == nil:
		c.checkRecoveryActions(m, server, service.StartMode, recovery, installed)
	case wmi.Reason(err) == dial.Permission:
		location.Detail = detail(err)
		c.found.add(m.noRegistry(`SYSTEM\CurrentControlSet\Services\`+name, err), location, m.Name)
	}
	return nil
}

// restrictedQuery is a query that only members of a certain Windows group may make.
type restrictedQuery struct {
	what     string
	severity finding.Urgency
	layer    config.Layer
	impact   string
	read     func(context.Context) error
}

// checkGroupMemberships checks whether the reader belongs to the groups that permissions.ps1 adds it to. It tries one query for each group.
func (c *checks) checkGroupMemberships(ctx context.Context, m machine, list []restrictedQuery) {
	if m.credential.Name != m.reader {
		return
	}
	for _, r := range list {
		if !m.layer.Has(r.layer) {
			continue
		}
		if err := r.read(ctx); wmi.Reason(err) == dial.Permission {
			problem := "The account " + m.credential.Username + " may not read " + r.what + " on a " + m.noun() + "."
			why := cause{r.severity, checkPermission, problem, r.impact, m.permissions()}
			c.found.add(why, Location{Name: m.location, Detail: detail(err)}, m.Name)
		}
	}
}

// eventReader is a host or guest.
type eventReader interface {
	Events(ctx context.Context, q wmi.EventQuery) ([]wmi.Event, error)
}

// events reads the newest events of the System log.
func events(m eventReader) func(context.Context) error {
	return func(ctx context.Context) error {
		_, err := m.Events(ctx, wmi.EventQuery{Log: "System", Source: "Service Control Manager", Since: time.Now().Add(-time.Minute)})
		return err
	}
}

// windows is what hosts and guests have in common.
type windows interface {
	rightsReader
	OperatingSystem(ctx context.Context) (wmi.OperatingSystem, error)
	CertificateExpiry() time.Time
}

// system checks that the machine accepts the account, and then its certificate and its clock. It returns false if there is no answer.
func (c *checks) system(ctx context.Context, m machine, w windows) (wmi.OperatingSystem, bool) {
	began := time.Now()
	os, err := w.OperatingSystem(ctx)
	if err != nil {
		c.noteFailureIn(ctx, m, w, wmi.NamespaceWindows, err, w.CertificateExpiry())
		return os, false
	}
	c.pace.answered(began)
	c.checkExpiry(Location{Name: m.location}, m.Name, winRMCertificate, w.CertificateExpiry())
	c.checkClockSkew(Location{Name: m.location}, m.Name, os.LocalTime, began)
	return os, true
}

// noteFailure notes why a machine gave no answer. After a timeout, it queues a retry instead if the machine has one left.
func (c *checks) noteFailure(m machine, err error, expiry time.Time) {
	timeouts := []dial.Reason{dial.ProviderHung, dial.QueryTimeout, dial.TLSTimeout, dial.LoginTimeout}
	if m.retryLater != nil && slices.Contains(timeouts, wmi.Reason(err)) {
		m.retryLater()
		return
	}
	c.found.add(m.diagnose(err, expiry), Location{Name: m.location, Detail: detail(err), Principal: principal(err)}, m.Name)
}

// checkExpiry notes a certificate that ends soon.
func (c *checks) checkExpiry(at Location, name string, of certificateOf, expiry time.Time) {
	if expiry.IsZero() || time.Until(expiry) > renewBefore {
		return
	}
	at.Detail = "ends on " + expiry.UTC().Format(time.DateOnly)
	c.found.add(of.expiresSoon(), at, name)
}

// checkClockSkew notes a clock that is wrong. theirs is the machine's time, which was read between began and now; zero if it is unknown.
func (c *checks) checkClockSkew(at Location, name string, theirs, began time.Time) {
	ours := began.Add(time.Since(began) / 2)
	if skew := theirs.Sub(ours); !theirs.IsZero() && skew.Abs() > maxSkew {
		at.Detail = "differs by " + skew.Round(time.Second).String()
		c.found.add(wrongClock, at, name)
	}
}
