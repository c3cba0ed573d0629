package gateway

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// errNoGuest says that the inventory has no address of the guest.
var errNoGuest = errors.New("the inventory has no address for this guest")

// Read reads all parts of a at the same time and returns when all have answered or their time has passed. A part that did not
// answer has its failure; one that was not requested stays zero.
func (g *Gateway) Read(ctx context.Context, a evidence.Query) evidence.Snapshot {
	r := g.turn(ctx, a)
	if a.Last != "" {
		Final(ctx, a, &r, g.turn)
	}
	return r
}

// turn reads all parts of a once.
func (g *Gateway) turn(ctx context.Context, a evidence.Query) evidence.Snapshot {
	r := evidence.Snapshot{Started: time.Now()}
	p, m, ok := g.find(a.VM)
	if !ok {
		// A reload removed the VM from the inventory during its incident: nothing is known about it any more.
		r.Finished = r.Started
		return r
	}
	if a.Prepare {
		g.prepare(p, m, a)
	}
	q := &question{gateway: g, cluster: p, machine: m, query: a, round: &r}
	if a.Rehearsal && a.Last == "" {
		q.rehearse(ctx)
	}
	q.all(ctx)
	r.Finished = time.Now()
	return r
}

// question is one snapshot being read. Each of its goroutines writes its own fields of the snapshot.
type question struct {
	gateway    *Gateway
	cluster    *clusterClients
	machine    *vmClients
	query      evidence.Query
	round      *evidence.Snapshot
	work       sync.WaitGroup
	guestTurns turns // nil unless it is a readiness check
}

// wants reports whether one of the parts is requested.
func (q *question) wants(parts ...evidence.Field) bool {
	return slices.ContainsFunc(parts, func(p evidence.Field) bool { return slices.Contains(q.query.Fields, p) })
}

// within makes a reading in the background, with its own time limit.
func (q *question) within(ctx context.Context, limit time.Duration, read func(context.Context)) {
	q.work.Go(func() {
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		read(ctx)
	})
}

// guestTurn is how long a reading of a readiness check keeps the next one in the same guest waiting.
const guestTurn = time.Second

// withinGuest is within for what the guest answers. The readings of a readiness check take turns: each one beside another would need a
// connection of its own, which then stays open.
func (q *question) withinGuest(ctx context.Context, read func(context.Context)) {
	q.work.Go(func() {
		defer q.guestTurns.take(ctx, guestTurn)()
		ctx, cancel := context.WithTimeout(ctx, q.query.LimitOf(evidence.FromGuest))
		defer cancel()
		read(ctx)
	})
}

// all reads the parts in parallel.
func (q *question) all(ctx context.Context) {
	r, owner, vm := q.round, q.cluster.hosts[q.query.Owner], q.query.VMID
	read := func(part evidence.Field, do func(context.Context)) {
		switch {
		case !q.wants(part):
		case part.Source() == evidence.FromGuest:
			q.withinGuest(ctx, do)
		default:
			q.within(ctx, q.query.LimitOf(part.Source()), do)
		}
	}
	read(evidence.FieldAlert, func(ctx context.Context) { r.Alert = q.gateway.alertmanagers.Query(ctx, q.query.AlertLabels) })
	read(evidence.FieldGuest, func(ctx context.Context) { r.Guest = inGuest(ctx, q.guest(), (*wmi.Guest).Identity) })
	read(evidence.FieldHost, func(ctx context.Context) {
		r.Host = onHost(ctx, q.node(q.query.Owner), q.cluster.known(q.machine, vm), (*wmi.Host).VirtualMachine)
	})
	read(evidence.FieldViews, func(ctx context.Context) { r.Views = q.views(ctx) })
	read(evidence.FieldSelf, func(ctx context.Context) { r.Self = q.self(ctx) })
	read(evidence.FieldUplinks, func(ctx context.Context) { r.Uplinks = q.uplinks(ctx) })
	read(evidence.FieldPlacement, func(ctx context.Context) { r.Placement = q.placement(ctx) })
	read(evidence.FieldLoads, func(ctx context.Context) { r.Loads = q.loads(ctx) })
	// By the proven id, because jobs contain no names.
	read(evidence.FieldActivity, func(ctx context.Context) { r.Activity = onHost(ctx, owner, vm, (*wmi.Host).Activity) })
	read(evidence.FieldMonitoring, func(ctx context.Context) {
		r.Monitoring = onHost(ctx, owner, q.machine.config.GroupName(), q.cluster.heartbeatMonitoring)
	})
	read(evidence.FieldDumps, func(ctx context.Context) { r.Dumps = q.processes(ctx, sqlDumper) })
	read(evidence.FieldSetup, func(ctx context.Context) { r.Setup = q.processes(ctx, sqlSetup) })
	read(evidence.FieldGuestGroups, func(ctx context.Context) { r.GuestGroups = inGuest(ctx, q.machine.reader, (*wmi.Guest).ClusterGroups) })
	if q.wants(evidence.FieldSiblings) {
		q.work.Go(func() {
			logins, cancel := context.WithTimeout(ctx, q.query.LoginLimit())
			defer cancel()
			r.Siblings, r.SiblingDiagnostics = q.siblings(logins)
			r.SiblingWitnesses = q.siblingWitnesses(ctx)
		})
	}
	if q.wants(evidence.FieldWitness) {
		q.work.Go(func() { r.Witness = q.witness(ctx, q.query.Instance) })
	}
	if q.query.Job != "" {
		read(evidence.FieldJob, func(ctx context.Context) { r.Job = onHost(ctx, q.node(q.query.Via), q.query.Job, (*wmi.Host).Job) })
	}
	read(evidence.FieldMigrated, func(ctx context.Context) { r.Migrated = onHost(ctx, q.node(q.query.Owner), vm, (*wmi.Host).Migrated) })
	if q.query.Service != "" {
		read(evidence.FieldStartErrors, func(ctx context.Context) {
			r.StartErrors = inGuest(ctx, q.guest(), func(g *wmi.Guest, ctx context.Context) ([]wmi.Event, error) {
				return g.StartErrors(ctx, q.query.EventsSince, q.query.Service)
			})
		})
	}
	read(evidence.FieldRights, func(ctx context.Context) { r.Rights = q.rights(ctx) })
	read(evidence.FieldStormCheck, func(ctx context.Context) { r.StormCheck = q.stormCheck(ctx) })
	// The instance may be none, or removed from the inventory meanwhile.
	if server := q.machine.config.SQLServer(q.query.Instance); server != nil {
		q.instance(ctx)
		q.windowsService(ctx, server.ServiceName())
	} else if other, ok := q.machine.services[q.query.Instance]; ok {
		if q.wants(evidence.FieldLogin) {
			q.work.Go(func() { r.Login = other.try(ctx, q.guest(), q.query.LoginLimit(), q.query.LimitOf(evidence.FromGuest)) })
		}
		read(evidence.FieldRequired, func(ctx context.Context) {
			r.Required = inGuest(ctx, q.machine.reader, func(g *wmi.Guest, ctx context.Context) ([]wmi.Service, error) {
				return g.Services(ctx, q.query.Required)
			})
		})
		q.windowsService(ctx, other.config.Name)
	}
	q.work.Wait()
}

// instance reads the parts that only an instance of SQL Server has.
func (q *question) instance(ctx context.Context) {
	r := q.round
	if q.wants(evidence.FieldLogin, evidence.FieldDatabases) {
		prober := q.machine.servers[q.query.Instance]
		q.within(ctx, q.query.LoginLimit(), func(ctx context.Context) {
			r.Login = timed(login(ctx, prober, q.query.Timeout, q.wants(evidence.FieldDatabases)))
		})
	}
	if stream := q.machine.streams[q.query.Instance]; q.wants(evidence.FieldDiagnostics) {
		q.within(ctx, q.query.Timeout, func(ctx context.Context) { r.Diagnostics = timed(diagnostics(ctx, stream)) })
	}
}

// windowsService reads what Windows knows about a service.
func (q *question) windowsService(ctx context.Context, service string) {
	r := q.round
	if q.wants(evidence.FieldProcess) && q.query.PID != 0 {
		q.withinGuest(ctx, func(ctx context.Context) { q.process(ctx, q.query.PID) })
	}
	if q.wants(evidence.FieldService, evidence.FieldEvents, evidence.FieldStopEvents) || q.wants(evidence.FieldProcess) && q.query.PID == 0 {
		q.withinGuest(ctx, func(ctx context.Context) { q.service(ctx, service) })
	}
	if q.wants(evidence.FieldDependents) {
		q.withinGuest(ctx, func(ctx context.Context) {
			r.Dependents = inGuest(ctx, q.guest(), func(g *wmi.Guest, ctx context.Context) ([]wmi.Service, error) {
				if q.query.Dependents != nil {
					return g.Services(ctx, q.query.Dependents)
				}
				return g.Dependents(ctx, service)
			})
		})
	}
	if q.wants(evidence.FieldRecovery) {
		q.withinGuest(ctx, func(ctx context.Context) {
			// With the reader account in a readiness check as well, because it reads this during an incident.
			r.Recovery = inGuest(ctx, q.machine.reader, func(g *wmi.Guest, ctx context.Context) ([]wmi.RecoveryAction, error) {
				recovery, err := g.Recovery(ctx, service)
				r.RecoveryDelays = recovery.Delays()
				return recovery.Actions(), err
			})
		})
	}
}

// service reads the service and then its logs and, unless the query names one, its process.
func (q *question) service(ctx context.Context, name string) {
	account := q.guest()
	if q.wants(evidence.FieldRecovery) { // the same in a readiness check: the reader account must be able to see the start mode during an incident
		account = q.machine.reader
	}
	s := inGuest(ctx, account, func(g *wmi.Guest, ctx context.Context) (wmi.Service, error) { return g.Service(ctx, name) })
	if q.wants(evidence.FieldService) {
		q.round.Service = s
	}
	var logs sync.WaitGroup
	defer logs.Wait()
	q.logs(ctx, &logs, name, s)
	switch {
	case !q.wants(evidence.FieldProcess) || q.query.PID != 0:
	case !s.Known():
		q.round.Process = unread[wmi.Process](s.At, s.Failure, s.Detail)
	case s.Value.ProcessID == 0: // the service has none, and Windows' process 0 is no real process
		q.round.Process = evidence.Reading[wmi.Process]{At: s.At}
	default:
		q.process(ctx, s.Value.ProcessID)
	}
}

// process reads a process of the guest.
func (q *question) process(ctx context.Context, pid uint32) {
	q.round.Process = inGuest(ctx, q.guest(), func(g *wmi.Guest, ctx context.Context) (wmi.Process, error) {
		return g.Process(ctx, pid)
	})
}

// guest is the client for reading the guest.
func (q *question) guest() *wmi.Guest {
	if q.query.AsOperator && q.query.Via == "" {
		return q.machine.operator
	}
	return q.machine.reader
}

// inGuest reads something from a guest, if the inventory has its address.
func inGuest[T any](ctx context.Context, g *wmi.Guest, query func(*wmi.Guest, context.Context) (T, error)) evidence.Reading[T] {
	return reading(ctx, func(ctx context.Context) (T, error) {
		if g == nil {
			var zero T
			return zero, errNoGuest
		}
		return query(g, ctx)
	})
}

// processes reads the guest's processes of one program.
func (q *question) processes(ctx context.Context, program string) evidence.Reading[[]wmi.Process] {
	return inGuest(ctx, q.guest(), func(g *wmi.Guest, ctx context.Context) ([]wmi.Process, error) {
		return g.ProcessesNamed(ctx, program)
	})
}

// Why a node cannot be asked about a VM.
var (
	errNoHost = errors.New("the host of the VM is not known yet, or is not in the inventory")
	errNoID   = errors.New("the id of the VM is not known yet")
)

// onHost reads something from a node, by an id or a name.
func onHost[T any](
	ctx context.Context, h *wmi.Host, id string, query func(*wmi.Host, context.Context, string) (T, error),
) evidence.Reading[T] {
	return reading(ctx, func(ctx context.Context) (T, error) {
		var none T
		switch {
		case h == nil:
			return none, errNoHost
		case id == "":
			return none, errNoID
		}
		return query(h, ctx, id)
	})
}

// node is the client for reading a node: with the account of the command if one is about to be sent there. It is nil for a node
// that is not in the inventory.
func (q *question) node(name string) *wmi.Host {
	if q.query.AsOperator && q.query.Via != "" && name == q.query.Via {
		return q.cluster.operators[name]
	}
	return q.cluster.hosts[name]
}

// views reads each node's view of the VM's group.
func (q *question) views(ctx context.Context) map[string]evidence.Reading[wmi.View] {
	group := q.machine.config.GroupName()
	return q.cluster.views(ctx, q.cluster.chosen(q.query.Nodes), q.node, func(ctx context.Context, h *wmi.Host) (wmi.View, error) {
		if q.query.Last == evidence.FieldViews && h.Name() == q.query.Via {
			return h.GroupLast(ctx, group)
		}
		return h.GroupView(ctx, group)
	})
}

// chosen are those of the nodes that are in the inventory; all of the cluster if none is given.
func (c *clusterClients) chosen(nodes []string) []string {
	if len(nodes) == 0 {
		return c.nodes
	}
	return slices.DeleteFunc(slices.Clone(nodes), func(n string) bool { return c.hosts[n] == nil })
}

// views asks nodes for their view of the cluster, with the inventory's spelling of names.
func (c *clusterClients) views(
	ctx context.Context, nodes []string, client func(string) *wmi.Host, query func(context.Context, *wmi.Host) (wmi.View, error),
) map[string]evidence.Reading[wmi.View] {
	return together(nodes, func(name string) evidence.Reading[wmi.View] {
		return reading(ctx, func(ctx context.Context) (wmi.View, error) {
			v, err := query(ctx, client(name))
			return c.names.view(v), err
		})
	})
}

// together asks the same about several names at once, and returns the answers by name.
func together[T any](names []string, query func(string) T) map[string]T {
	answers := make([]T, len(names))
	var work sync.WaitGroup
	for n, name := range names {
		work.Go(func() { answers[n] = query(name) })
	}
	work.Wait()
	all := make(map[string]T, len(names))
	for n, name := range names {
		all[name] = answers[n]
	}
	return all
}
