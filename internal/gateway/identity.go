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
	"github.com/hypervigil/hypervigil/internal/clients/wsman"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// VerifyIdentity follows the names of one VM from its clustered role to the SQL Servers inside, and records the healthy state (G33,
// G26). Identity.Missing lists for the operator what could not be proven; incident.Step decides what that means.
func (g *gateway) VerifyIdentity(ctx context.Context, id evidence.VM) evidence.Identity {
	began := time.Now()
	identity := evidence.Identity{VM: id, At: began, Baseline: map[string]evidence.Baseline{}}
	cluster, machine, ok := g.find(id)
	if !ok {
		identity.Missing = []string{"the VM is not in the inventory"}
		return identity
	}
	v := &verifier{gateway: g, cluster: cluster, machine: machine, identity: &identity, machineNames: map[string]string{}}
	identity.Binding = evidence.Binding{
		At: began, Group: machine.config.GroupName(), ServerNames: map[string]string{}, Names: evidence.NamesOf(machine.config),
	}
	var guest wmi.GuestIdentity
	var work sync.WaitGroup
	work.Go(func() { machine.hosting().readIDs(v, ctx) })
	limit := answerTimeout
	if machine.verifiedSlowly.Load() {
		limit = slowAnswerTimeout
	}
	// A guest that is slow now gets the longer limit the next time.
	defer func() { machine.verifiedSlowly.Store(time.Since(began) >= answerTimeout/2) }()
	routine := wsman.Routine(ctx)
	guestCtx, cancel := context.WithTimeout(routine, limit)
	defer cancel()
	// Everything about SQL Server needs two logins first.
	sqlCtx, cancelSQL := context.WithTimeout(routine, limit+2*g.config.CollectorTimeout(config.ProberMSSQL, "availability"))
	defer cancelSQL()
	work.Go(func() { guest = v.readGuest(wsman.Queued(guestCtx)) })
	work.Go(func() { identity.Services = machine.serviceBaselines(guestCtx, g.lifetime) })
	found := v.aside()
	// SQL Server is read even without a guest address, so that everything that is missing is reported at once.
	for _, server := range machine.config.SQLServers {
		recorder := v
		if server.Found {
			recorder = found
		}
		work.Go(func() { recorder.recordBaseline(sqlCtx, g.lifetime, server.Instance, server.ServiceName()) })
	}
	work.Wait()
	maps.Copy(identity.Baseline, found.identity.Baseline)
	identity.Binding.ComputerName = guest.ComputerName
	identity.Binding.ProductUUID = guest.ProductUUID
	// The comparisons read the binding, so it must be complete by now.
	v.compareIDs()
	v.compareNames()
	return identity.WithUnread(v.unread)
}

// verifier verifies one identity.
type verifier struct {
	gateway *gateway
	cluster *clusterClients
	machine *vmClients

	// mu guards the parts of identity that the methods fill in while they run in parallel, and the two maps.
	mu           sync.Mutex
	identity     *evidence.Identity
	machineNames map[string]string // instance to SERVERPROPERTY('MachineName')
	unread       map[string]string // instance to why it could not be read
}

// aside returns a verifier whose problems do not count, for the found instances. They get no command, so they need no proof.
func (v *verifier) aside() *verifier {
	identity := &evidence.Identity{Baseline: map[string]evidence.Baseline{}, Binding: evidence.Binding{ServerNames: map[string]string{}}}
	return &verifier{gateway: v.gateway, cluster: v.cluster, machine: v.machine, identity: identity, machineNames: map[string]string{}}
}

// noteMissing adds something that could not be proven.
func (v *verifier) noteMissing(format string, args ...any) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.identity.Missing = append(v.identity.Missing, fmt.Sprintf(format, args...))
}

// noteUnread adds why an instance could not be read.
func (v *verifier) noteUnread(instance, format string, args ...any) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.unread == nil {
		v.unread = map[string]string{}
	}
	v.unread[instance] = fmt.Sprintf(format, args...)
}

// noteContradiction adds to Identity.Differs that two sources disagree about the VM.
func (v *verifier) noteContradiction(format string, args ...any) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.identity.Differs = append(v.identity.Differs, fmt.Sprintf(format, args...))
}

// readVMIDs reads the VM's id from its clustered role, and then the VM's BIOSGUID from the node that owns the role.
func (v *verifier) readVMIDs(ctx context.Context) {
	group := v.machine.config.GroupName()
	list := v.gateway.groupResources(ctx, v.cluster, group)
	if !list.Known() {
		v.noteMissing("cannot read which VM belongs to clustered role %q: %s", group, list.Why())
		return
	}
	resource, err := wmi.GroupVM(list.Value, group)
	resource.Owner = v.cluster.names.node(resource.Owner)
	switch {
	case err != nil:
		v.noteMissing("cannot find the VM: %v", err)
		return
	case resource.VMID == "":
		v.noteMissing("clustered role %q reports no VM id (VmID) yet", group)
		return
	}
	if v.cluster.hosts[resource.Owner] == nil {
		v.noteMissing("node %q, which owns clustered role %q, is not in the inventory", resource.Owner, group)
		return
	}
	v.readBIOSGUID(ctx, resource.Owner, resource.VMID)
}

// readBIOSGUID completes the binding with the two IDs that a host has for the VM.
func (v *verifier) readBIOSGUID(ctx context.Context, host, id string) {
	bios, err := v.gateway.biosGUID(ctx, v.cluster, v.cluster.survey.hosts[host], id)
	switch {
	case err != nil:
		v.noteMissing("host %s does not report VM %s: %v", host, id, err)
		return
	case bios == "":
		v.noteMissing("host %s reports no BIOSGUID for VM %s", host, id)
		return
	}
	v.mu.Lock()
	v.identity.Binding.VMID = id
	v.identity.Binding.BIOSGUID = bios
	v.mu.Unlock()
}

// readGuest reads the identity of the guest.
func (v *verifier) readGuest(ctx context.Context) wmi.GuestIdentity {
	id := inGuest(ctx, v.machine.reader, (*wmi.Guest).Identity)
	switch {
	case !id.Known():
		v.noteMissing("cannot read the identity of the guest: %s", id.Why())
	case id.Value.ComputerName == "" || (id.Value.ProductUUID == "" && v.machine.has(config.LayerHost)):
		v.noteMissing("the guest reports no computer name or no product UUID")
	}
	return id.Value
}

// recordBaseline records the healthy state of one instance.
func (v *verifier) recordBaseline(ctx, lifetime context.Context, instance, service string) {
	attempt := loginWithDatabases(ctx, v.machine.servers[instance], answerTimeout)
	switch {
	case !attempt.Known() || !attempt.Value.Up:
		why := cmp.Or(attempt.Detail, string(attempt.Value.Reason), attempt.Why())
		v.noteUnread(instance, "cannot log in to SQL Server %s: %s", instance, why)
		return
	case attempt.Value.Databases == nil:
		v.noteUnread(instance, "cannot read the databases of SQL Server %s: %s", instance, attempt.Why())
		return
	}
	if reported := instanceOf(attempt.Value.ServerName); !strings.EqualFold(reported, instance) {
		v.noteContradiction("the SQL Server at %s is instance %s, not %s; check its address",
			v.machine.config.SQLServer(instance).Address, reported, instance)
		return
	}
	base := evidence.Baseline{
		At: attempt.At, Databases: attempt.Value.Databases, StartTime: attempt.Value.StartTime,
		Clustered: attempt.Value.Clustered, Hadr: attempt.Value.Hadr,
	}
	complete := v.addServiceToBaseline(ctx, lifetime, instance, service, &base)
	if !complete {
		return
	}
	if attempt.Value.Hadr {
		base.Groups, base.Databases = availabilityGroups(ctx, v.machine.servers[instance], base.Databases)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.identity.Baseline[instance] = base
	v.identity.Binding.ServerNames[instance] = attempt.Value.ServerName
	if !attempt.Value.Clustered { // see compareNames
		v.machineNames[instance] = attempt.Value.MachineName
	}
}

// addServiceToBaseline adds the process of an instance, and the services that depend on it, to its baseline. It reports whether it has read
// all of that.
func (v *verifier) addServiceToBaseline(ctx, lifetime context.Context, instance, service string, base *evidence.Baseline) (complete bool) {
	state := inGuest(ctx, v.machine.reader, func(g *wmi.Guest, ctx context.Context) (wmi.Service, error) {
		return g.Service(ctx, service)
	})
	switch {
	case !state.Known():
		v.noteUnread(instance, "cannot read service %s: %s", service, state.Why())
		return false
	case state.Value.State != wmi.ServiceRunning:
		v.noteUnread(instance, "service %s is not running (state %q)", service, state.Value.State)
		return false
	}
	related := v.machine.readRelatives(ctx, lifetime, instance, service)
	if !related.Known() {
		v.noteUnread(instance, "cannot read which services depend on %s: %s", service, related.Why())
		return false
	}
	dependents := inGuest(ctx, v.machine.reader, func(g *wmi.Guest, ctx context.Context) ([]wmi.Service, error) {
		return g.Services(ctx, related.Value.depending)
	})
	process := inGuest(ctx, v.machine.reader, func(g *wmi.Guest, ctx context.Context) (wmi.Process, error) {
		return g.Process(ctx, state.Value.ProcessID)
	})
	switch {
	case !dependents.Known():
		v.noteUnread(instance, "cannot read which services depend on %s: %s", service, dependents.Why())
		return false
	case !process.Known() || process.Value.ID == 0:
		v.noteUnread(instance, "cannot read process %d of service %s: %s", state.Value.ProcessID, service, process.Why())
		return false
	}
	base.PID = process.Value.ID
	base.Created = process.Value.Created
	recordDependents(base, dependents.Value)
	return true
}

// recordDependents writes three lists to a baseline. Depending has all services that depend on the instance, and is never nil. Dependents
// has those of them that are running. Manual has the running ones that Windows does not start automatically.
func recordDependents(base *evidence.Baseline, services []wmi.Service) {
	base.Depending = []string{}
	for _, service := range services {
		base.Depending = append(base.Depending, service.Name)
		if service.State != wmi.ServiceRunning {
			continue
		}
		base.Dependents = append(base.Dependents, service.Name)
		if service.StartMode != "Auto" {
			base.Manual = append(base.Manual, service.Name)
		}
	}
}

// manualFailover is failover_mode of a replica that never takes over by itself (sys.availability_replicas: 0 automatic, 1 manual, 2
// external).
const manualFailover = 1

// availabilityGroups returns the groups of which an instance has a replica, and its databases that are in no group. The groups start their
// own databases, whose state depends on which replica is the primary.
//
// If the instance does not report all of this, it returns no groups and all databases. Only start_replicas needs the groups, so a missing
// permission has no other effect.
func availabilityGroups(
	ctx context.Context, p *sqlserver.Prober, databases map[string]string,
) ([]evidence.AvailabilityGroup, map[string]string) {
	report, failures := p.ReplicaReport(ctx)
	if len(failures) > 0 || !report.Enabled {
		return nil, databases
	}
	list := make([]evidence.AvailabilityGroup, 0, len(report.Groups))
	for _, g := range report.Groups {
		group := evidence.AvailabilityGroup{Name: g.Name, ID: g.ClusterGroup}
		hasOtherReplica := false
		for _, replica := range report.Replicas {
			if replica.Group != g.Name {
				continue
			}
			if replica.Local {
				group.Role = nameOf(replica.Role, evidence.ReplicaRoles())
				group.Health = nameOf(replica.Synchronization, evidence.ReplicaHealths())
				continue
			}
			hasOtherReplica = true
			mayTakeOver := replica.FailoverMode == nil || *replica.FailoverMode != manualFailover
			if mayTakeOver {
				group.Automatic = true
			}
		}
		if !hasOtherReplica { // an instance that does not reach its cluster reports no other replica (sys.availability_replicas)
			return nil, databases
		}
		list = append(list, group)
	}
	ungrouped := maps.Clone(databases)
	for _, db := range report.Databases {
		delete(ungrouped, db.Database)
	}
	return list, ungrouped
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

// compareIDs checks that the guest is the VM of the clustered role: its product UUID is Hyper-V's BIOSGUID.
func (v *verifier) compareIDs() {
	b := v.identity.Binding
	if b.BIOSGUID == "" || b.ProductUUID == "" {
		return
	}
	if !wmi.SameMachineID(b.BIOSGUID, b.ProductUUID) {
		v.noteContradiction("the guest at %s is a different VM: its product UUID is %s, but Hyper-V's BIOSGUID of %s is %s; check guest.address",
			v.machine.config.Guest.Address, b.ProductUUID, v.machine.config.Name, b.BIOSGUID)
	}
}

// compareNames checks that each instance runs on the guest: SERVERPROPERTY('MachineName') is its computer name. This finds
// the address of a listener or alias. A failover cluster instance has the virtual server's name, wherever it runs.
func (v *verifier) compareNames() {
	computer := v.identity.Binding.ComputerName
	for _, server := range v.machine.config.SQLServers {
		name, reported := v.machineNames[server.Instance]
		bothKnown := reported && computer != ""
		if bothKnown && !strings.EqualFold(name, computer) {
			v.noteContradiction("the SQL Server at %s runs on %q, but the guest's computer name is %q; check the address of instance %s",
				server.Address, name, computer, server.Instance)
		}
	}
}

// How long a guest and its SQL Servers may take to report their identity. The longer limit applies if the last verification took at least
// half of answerTimeout.
const (
	answerTimeout     = 10 * time.Second
	slowAnswerTimeout = 45 * time.Second
)
