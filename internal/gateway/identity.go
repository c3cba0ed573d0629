package gateway

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/sqlserver"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// VerifyIdentity follows the names of one VM from its clustered role to the SQL Servers inside, and records the healthy state (G33,
// G26). Identity.Missing lists for the operator what could not be proven; incident.Step decides what that means.
func (s *Gateway) VerifyIdentity(ctx context.Context, id evidence.VM) evidence.Identity {
	now := time.Now()
	identity := evidence.Identity{VM: id, At: now, Baseline: map[string]evidence.Baseline{}}
	p, m, ok := s.find(id)
	if !ok {
		identity.Missing = []string{"the VM is not in the inventory"}
		return identity
	}
	w := &verifier{gateway: s, cluster: p, machine: m, identity: &identity}
	identity.Binding = evidence.Binding{At: now, Group: m.config.GroupName(), ServerNames: map[string]string{}, Names: evidence.NamesOf(m.config)}
	var guest wmi.GuestIdentity
	var work sync.WaitGroup
	work.Go(func() { w.hosted(ctx) })
	limit := answerTimeout
	if m.verifiedSlowly.Load() {
		limit = slowAnswerTimeout
	}
	defer func() { m.verifiedSlowly.Store(time.Since(now) >= answerTimeout/2) }()
	soon, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	// Everything about SQL Server needs two logins first.
	patient, end := context.WithTimeout(ctx, limit+2*s.config.CollectorTimeout(config.ProberMSSQL, "availability"))
	defer end()
	work.Go(func() { guest = w.guest(soon) })
	work.Go(func() { identity.Services = m.serviceBaselines(soon, s.life) })
	// SQL Server is read even without a guest address, so that everything that is missing is reported at once.
	for _, q := range m.config.SQLServers {
		work.Go(func() { w.server(patient, s.life, q.Instance, q.ServiceName()) })
	}
	work.Wait()
	b := &identity.Binding
	b.ComputerName, b.ProductUUID = guest.ComputerName, guest.ProductUUID
	if b.BIOSGUID != "" && b.ProductUUID != "" && !wmi.SameMachineID(b.BIOSGUID, b.ProductUUID) {
		w.differs("the guest at %s is a different VM: its product UUID is %s, but Hyper-V's BIOSGUID of %s is %s; check guest.address",
			m.config.Guest.Address, b.ProductUUID, m.config.Name, b.BIOSGUID)
	}
	w.compareNames()
	return identity
}

// verifier verifies one identity.
type verifier struct {
	gateway *Gateway
	cluster *clusterClients
	machine *vmClients

	mu       sync.Mutex
	identity *evidence.Identity
	machines map[string]string // instance to SERVERPROPERTY('MachineName')
}

// missing adds something that could not be proven.
func (w *verifier) missing(format string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.identity.Missing = append(w.identity.Missing, fmt.Sprintf(format, args...))
}

// differs adds a contradiction.
func (w *verifier) differs(format string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.identity.Differs = append(w.identity.Differs, fmt.Sprintf(format, args...))
}

// hosted follows the group by the VM's id to its owner.
func (w *verifier) hosted(ctx context.Context) {
	group := w.machine.config.GroupName()
	list := w.gateway.listed(ctx, w.cluster, group)
	if !list.Known() {
		w.missing("cannot read which VM belongs to clustered role %q: %s", group, list.Why())
		return
	}
	resource, err := wmi.GroupVM(list.Value, group)
	resource.Owner = w.cluster.names.node(resource.Owner)
	switch {
	case err != nil:
		w.missing("cannot find the VM: %v", err)
		return
	case resource.VMID == "":
		w.missing("clustered role %q reports no VM id (VmID) yet", group)
		return
	}
	h, ok := w.cluster.survey.hosts[resource.Owner]
	if !ok {
		w.missing("node %q, which owns clustered role %q, is not in the inventory", resource.Owner, group)
		return
	}
	bios, err := w.gateway.biosGUID(ctx, w.cluster, h, resource.VMID)
	switch {
	case err != nil:
		w.missing("host %s does not report VM %s: %v", resource.Owner, resource.VMID, err)
		return
	case bios == "":
		w.missing("host %s reports no BIOSGUID for VM %s", resource.Owner, resource.VMID)
		return
	}
	w.mu.Lock()
	w.identity.Binding.VMID, w.identity.Binding.BIOSGUID = resource.VMID, bios
	w.mu.Unlock()
}

// guest reads the identity of the guest.
func (w *verifier) guest(ctx context.Context) wmi.GuestIdentity {
	id := inGuest(ctx, w.machine.reader, (*wmi.Guest).Identity)
	switch {
	case !id.Known():
		w.missing("cannot read the identity of the guest: %s", id.Why())
	case id.Value.ComputerName == "" || id.Value.ProductUUID == "":
		w.missing("the guest reports no computer name or no product UUID")
	}
	return id.Value
}

// server records the healthy state of one instance.
func (w *verifier) server(ctx, life context.Context, instance, service string) {
	l := login(ctx, w.machine.servers[instance], answerTimeout, true)
	switch {
	case !l.Known() || !l.Value.Up:
		w.missing("cannot log in to SQL Server %s: %s", instance, cmp.Or(l.Detail, string(l.Value.Reason), l.Why()))
		return
	case l.Value.Databases == nil:
		w.missing("cannot read the databases of SQL Server %s: %s", instance, l.Why())
		return
	}
	if named := instanceOf(l.Value.ServerName); !strings.EqualFold(named, instance) {
		w.differs("the SQL Server at %s is instance %s, not %s; check its address", w.machine.config.SQLServer(instance).Address, named, instance)
		return
	}
	base := evidence.Baseline{
		At: l.At, Databases: l.Value.Databases, StartTime: l.Value.StartTime, Clustered: l.Value.Clustered, Hadr: l.Value.Hadr,
	}
	s := inGuest(ctx, w.machine.reader, func(g *wmi.Guest, ctx context.Context) (wmi.Service, error) {
		return g.Service(ctx, service)
	})
	switch {
	case !s.Known():
		w.missing("cannot read service %s: %s", service, s.Why())
		return
	case s.Value.State != wmi.ServiceRunning:
		w.missing("service %s is not running (state %q)", service, s.Value.State)
		return
	}
	related := w.machine.relatives(ctx, life, instance, service)
	if !related.Known() {
		w.missing("cannot read which services depend on %s: %s", service, related.Why())
		return
	}
	dependents := inGuest(ctx, w.machine.reader, func(g *wmi.Guest, ctx context.Context) ([]wmi.Service, error) {
		return g.Services(ctx, related.Value.depending)
	})
	process := inGuest(ctx, w.machine.reader, func(g *wmi.Guest, ctx context.Context) (wmi.Process, error) {
		return g.Process(ctx, s.Value.ProcessID)
	})
	switch {
	case !dependents.Known():
		w.missing("cannot read which services depend on %s: %s", service, dependents.Why())
		return
	case !process.Known() || process.Value.ID == 0:
		w.missing("cannot read process %d of service %s: %s", s.Value.ProcessID, service, process.Why())
		return
	}
	if l.Value.Hadr {
		base.Groups, base.Databases = availabilityGroups(ctx, w.machine.servers[instance], base.Databases)
	}
	base.Depending = []string{}
	for _, d := range dependents.Value {
		base.Depending = append(base.Depending, d.Name)
		if d.State == wmi.ServiceRunning {
			base.Dependents = append(base.Dependents, d.Name)
			if d.StartMode != "Auto" {
				base.Manual = append(base.Manual, d.Name)
			}
		}
	}
	base.PID, base.Created = process.Value.ID, process.Value.Created
	w.mu.Lock()
	defer w.mu.Unlock()
	w.identity.Baseline[instance] = base
	w.identity.Binding.ServerNames[instance] = l.Value.ServerName
	if w.machines == nil {
		w.machines = map[string]string{}
	}
	if !l.Value.Clustered {
		w.machines[instance] = l.Value.MachineName
	}
}

// availabilityGroups are those of which an instance has a replica, and its databases without theirs: the groups start those,
// and their state depends on which replica is the primary. Nil if the instance does not report all of it. Only start_replicas
// needs them, so that a missing permission for this has no other effect.
func availabilityGroups(
	ctx context.Context, p *sqlserver.Prober, databases map[string]string,
) ([]evidence.AvailabilityGroup, map[string]string) {
	r, failures := p.ReplicaReport(ctx)
	if len(failures) > 0 || !r.Enabled {
		return nil, databases
	}
	list := make([]evidence.AvailabilityGroup, 0, len(r.Groups))
	for _, g := range r.Groups {
		of, others := evidence.AvailabilityGroup{Name: g.Name, ID: g.ClusterGroup}, 0
		for _, other := range r.Replicas {
			if other.Group != g.Name {
				continue
			}
			if other.Local {
				of.Role, of.Health = nameOf(other.Role, evidence.ReplicaRoles()), nameOf(other.Synchronization, evidence.ReplicaHealths())
				continue
			}
			others++
			// Any mode other than manual may take over without us (sys.availability_replicas: 0 automatic, 1 manual, 2
			// external).
			of.Automatic = of.Automatic || other.FailoverMode == nil || *other.FailoverMode != 1
		}
		if others == 0 { // an instance that does not reach its cluster reports no other replica (sys.availability_replicas)
			return nil, databases
		}
		list = append(list, of)
	}
	own := maps.Clone(databases)
	for _, db := range r.Databases {
		delete(own, db.Database)
	}
	return list, own
}

// nameOf is the name of a number; empty if the number is missing or unknown.
func nameOf(number *int64, names []string) string {
	if number == nil || *number < 0 || *number >= int64(len(names)) {
		return ""
	}
	return names[*number]
}

// instanceOf is the instance in SERVERPROPERTY('ServerName'), which is only the machine's name for the default instance
// (learn.microsoft.com, "SERVERPROPERTY").
func instanceOf(serverName string) string {
	if _, instance, named := strings.Cut(serverName, `\`); named {
		return instance
	}
	return config.DefaultInstance
}

// compareNames checks that each instance runs on the guest: SERVERPROPERTY('MachineName') is its computer name. This finds
// the address of a listener or alias. A failover cluster instance has the virtual server's name, wherever it runs.
func (w *verifier) compareNames() {
	computer := w.identity.Binding.ComputerName
	for _, q := range w.machine.config.SQLServers {
		if name, ok := w.machines[q.Instance]; ok && computer != "" && !strings.EqualFold(name, computer) {
			w.differs("the SQL Server at %s runs on %q, but the guest's computer name is %q; check the address of instance %s",
				q.Address, name, computer, q.Instance)
		}
	}
}

// How long a guest and its SQL Servers may take to report their identity: usually, and if the last proof needed half of that.
const (
	answerTimeout     = 10 * time.Second
	slowAnswerTimeout = 45 * time.Second
)
