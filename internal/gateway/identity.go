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
func (g *Gateway) VerifyIdentity(ctx context.Context, id evidence.VM) evidence.Identity {
	now := time.Now()
	identity := evidence.Identity{VM: id, At: now, Baseline: map[string]evidence.Baseline{}}
	p, m, ok := g.find(id)
	if !ok {
		identity.Missing = []string{"the VM is not in the inventory"}
		return identity
	}
	w := &verifier{gateway: g, cluster: p, machine: m, identity: &identity}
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
	patient, end := context.WithTimeout(ctx, limit+2*g.config.CollectorTimeout(config.ProberMSSQL, "availability"))
	defer end()
	work.Go(func() { guest = w.guest(soon) })
	work.Go(func() { identity.Services = m.serviceBaselines(soon, g.life) })
	// SQL Server is read even without a guest address, so that everything that is missing is reported at once.
	for _, q := range m.config.SQLServers {
		work.Go(func() { w.server(patient, g.life, q.Instance, q.ServiceName()) })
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
func (v *verifier) missing(format string, args ...any) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.identity.Missing = append(v.identity.Missing, fmt.Sprintf(format, args...))
}

// differs adds a contradiction.
func (v *verifier) differs(format string, args ...any) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.identity.Differs = append(v.identity.Differs, fmt.Sprintf(format, args...))
}

// hosted follows the group by the VM's id to its owner.
func (v *verifier) hosted(ctx context.Context) {
	group := v.machine.config.GroupName()
	list := v.gateway.listed(ctx, v.cluster, group)
	if !list.Known() {
		v.missing("cannot read which VM belongs to clustered role %q: %s", group, list.Why())
		return
	}
	resource, err := wmi.GroupVM(list.Value, group)
	resource.Owner = v.cluster.names.node(resource.Owner)
	switch {
	case err != nil:
		v.missing("cannot find the VM: %v", err)
		return
	case resource.VMID == "":
		v.missing("clustered role %q reports no VM id (VmID) yet", group)
		return
	}
	h, ok := v.cluster.survey.hosts[resource.Owner]
	if !ok {
		v.missing("node %q, which owns clustered role %q, is not in the inventory", resource.Owner, group)
		return
	}
	bios, err := v.gateway.biosGUID(ctx, v.cluster, h, resource.VMID)
	switch {
	case err != nil:
		v.missing("host %s does not report VM %s: %v", resource.Owner, resource.VMID, err)
		return
	case bios == "":
		v.missing("host %s reports no BIOSGUID for VM %s", resource.Owner, resource.VMID)
		return
	}
	v.mu.Lock()
	v.identity.Binding.VMID, v.identity.Binding.BIOSGUID = resource.VMID, bios
	v.mu.Unlock()
}

// guest reads the identity of the guest.
func (v *verifier) guest(ctx context.Context) wmi.GuestIdentity {
	id := inGuest(ctx, v.machine.reader, (*wmi.Guest).Identity)
	switch {
	case !id.Known():
		v.missing("cannot read the identity of the guest: %s", id.Why())
	case id.Value.ComputerName == "" || id.Value.ProductUUID == "":
		v.missing("the guest reports no computer name or no product UUID")
	}
	return id.Value
}

// server records the healthy state of one instance.
func (v *verifier) server(ctx, life context.Context, instance, service string) {
	l := login(ctx, v.machine.servers[instance], answerTimeout, true)
	switch {
	case !l.Known() || !l.Value.Up:
		v.missing("cannot log in to SQL Server %s: %s", instance, cmp.Or(l.Detail, string(l.Value.Reason), l.Why()))
		return
	case l.Value.Databases == nil:
		v.missing("cannot read the databases of SQL Server %s: %s", instance, l.Why())
		return
	}
	if named := instanceOf(l.Value.ServerName); !strings.EqualFold(named, instance) {
		v.differs("the SQL Server at %s is instance %s, not %s; check its address", v.machine.config.SQLServer(instance).Address, named, instance)
		return
	}
	base := evidence.Baseline{
		At: l.At, Databases: l.Value.Databases, StartTime: l.Value.StartTime, Clustered: l.Value.Clustered, Hadr: l.Value.Hadr,
	}
	s := inGuest(ctx, v.machine.reader, func(g *wmi.Guest, ctx context.Context) (wmi.Service, error) {
		return g.Service(ctx, service)
	})
	switch {
	case !s.Known():
		v.missing("cannot read service %s: %s", service, s.Why())
		return
	case s.Value.State != wmi.ServiceRunning:
		v.missing("service %s is not running (state %q)", service, s.Value.State)
		return
	}
	related := v.machine.relatives(ctx, life, instance, service)
	if !related.Known() {
		v.missing("cannot read which services depend on %s: %s", service, related.Why())
		return
	}
	dependents := inGuest(ctx, v.machine.reader, func(g *wmi.Guest, ctx context.Context) ([]wmi.Service, error) {
		return g.Services(ctx, related.Value.depending)
	})
	process := inGuest(ctx, v.machine.reader, func(g *wmi.Guest, ctx context.Context) (wmi.Process, error) {
		return g.Process(ctx, s.Value.ProcessID)
	})
	switch {
	case !dependents.Known():
		v.missing("cannot read which services depend on %s: %s", service, dependents.Why())
		return
	case !process.Known() || process.Value.ID == 0:
		v.missing("cannot read process %d of service %s: %s", s.Value.ProcessID, service, process.Why())
		return
	}
	if l.Value.Hadr {
		base.Groups, base.Databases = availabilityGroups(ctx, v.machine.servers[instance], base.Databases)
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
	v.mu.Lock()
	defer v.mu.Unlock()
	v.identity.Baseline[instance] = base
	v.identity.Binding.ServerNames[instance] = l.Value.ServerName
	if v.machines == nil {
		v.machines = map[string]string{}
	}
	if !l.Value.Clustered {
		v.machines[instance] = l.Value.MachineName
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
func (v *verifier) compareNames() {
	computer := v.identity.Binding.ComputerName
	for _, q := range v.machine.config.SQLServers {
		if name, ok := v.machines[q.Instance]; ok && computer != "" && !strings.EqualFold(name, computer) {
			v.differs("the SQL Server at %s runs on %q, but the guest's computer name is %q; check the address of instance %s",
				q.Address, name, computer, q.Instance)
		}
	}
}

// How long a guest and its SQL Servers may take to report their identity: usually, and if the last proof needed half of that.
const (
	answerTimeout     = 10 * time.Second
	slowAnswerTimeout = 45 * time.Second
)
