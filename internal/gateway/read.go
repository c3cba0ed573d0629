package gateway

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/clients/wsman"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// errNoGuest says that the inventory has no address of the guest.
var errNoGuest = errors.New("the inventory has no address for this guest")

// Read reads all parts of a query at the same time, and returns when all have answered or their time has passed. A part that did not
// answer has its failure; one that was not requested stays zero.
func (g *gateway) Read(ctx context.Context, query evidence.Query) evidence.Snapshot {
	snap := g.readOnce(ctx, query)
	isFinalCheck := query.Last != ""
	if isFinalCheck {
		Final(ctx, query, &snap, g.readOnce)
	}
	return snap
}

// readOnce reads all parts of a query once.
func (g *gateway) readOnce(ctx context.Context, query evidence.Query) evidence.Snapshot {
	snap := evidence.Snapshot{Started: time.Now()}
	cluster, machine, ok := g.find(query.VM)
	if !ok {
		// A reload removed the VM from the inventory during its incident: nothing is known about it any more.
		snap.Finished = snap.Started
		return snap
	}
	if query.Prepare {
		g.prepare(cluster, machine, query)
	}
	q := &snapshotQuery{gateway: g, cluster: cluster, machine: machine, query: query, snap: &snap}
	isFinalCheck := query.Last != ""
	if query.ForReadiness && !isFinalCheck { // a final check never uses the surveys
		q.guestSlots = make(semaphore, 1)
		q.readHosts(ctx, readiness{snapshotQuery: q, survey: &cluster.survey})
	} else {
		q.readHosts(ctx, direct{snapshotQuery: q})
	}
	q.readOthers(ctx)
	q.readInstance(ctx)
	q.work.Wait()
	snap.Finished = time.Now()
	return snap
}

// snapshotQuery is one snapshot being read. Each of its goroutines writes its own fields of the snapshot.
type snapshotQuery struct {
	gateway    *gateway
	cluster    *clusterClients
	machine    *vmClients
	query      evidence.Query
	snap       *evidence.Snapshot
	work       sync.WaitGroup
	guestSlots semaphore // nil unless it is a readiness check
}

// wants reports whether one of the parts is requested.
func (q *snapshotQuery) wants(parts ...evidence.Field) bool {
	return slices.ContainsFunc(parts, func(p evidence.Field) bool { return slices.Contains(q.query.Fields, p) })
}

// startReading makes a reading in the background, with its own time limit.
func (q *snapshotQuery) startReading(ctx context.Context, limit time.Duration, read func(context.Context)) {
	q.work.Go(func() {
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		read(ctx)
	})
}

// maxGuestSlotHold is the longest time for which a reading of a readiness check delays the next one in the same guest.
const maxGuestSlotHold = time.Second

// startGuestReading makes a reading of the guest in the background, with the time limit for guests. The readings of a readiness check run
// one after the other, because each parallel one would need a connection and a login of its own.
func (q *snapshotQuery) startGuestReading(ctx context.Context, read func(context.Context)) {
	q.work.Go(func() {
		release := q.guestSlots.acquire(ctx, maxGuestSlotHold)
		defer release()
		ctx, cancel := context.WithTimeout(ctx, q.query.LimitOf(evidence.FromGuest))
		defer cancel()
		read(q.paced(ctx))
	})
}

// paced returns the context for a reading of the guest. A readiness check saves connections, and an incident saves time.
func (q *snapshotQuery) paced(ctx context.Context) context.Context {
	if q.query.ForReadiness {
		return wsman.Queued(ctx)
	}
	return ctx
}

// startIfWanted begins a reading if the query has its field.
func (q *snapshotQuery) startIfWanted(ctx context.Context, field evidence.Field, read func(context.Context)) {
	if !q.wants(field) {
		return
	}
	if field.Source() == evidence.FromGuest {
		q.startGuestReading(ctx, read)
		return
	}
	q.startReading(ctx, q.query.LimitOf(field.Source()), read)
}

// readOthers starts the readings that no survey has, except those of readInstance.
func (q *snapshotQuery) readOthers(ctx context.Context) {
	snap := q.snap
	read := func(field evidence.Field, do func(context.Context)) { q.startIfWanted(ctx, field, do) }
	read(evidence.FieldAlert, func(ctx context.Context) { snap.Alert = q.gateway.alertmanagers.Query(ctx, q.query.AlertLabels) })
	read(evidence.FieldGuest, func(ctx context.Context) { snap.Guest = inGuest(ctx, q.guest(), (*wmi.Guest).Identity) })
	read(evidence.FieldGuestHost, func(ctx context.Context) { snap.GuestHost = inGuest(ctx, q.guest(), (*wmi.Guest).HostName) })
	read(evidence.FieldSelf, func(ctx context.Context) { snap.Self = q.self(ctx) })
	read(evidence.FieldDumps, func(ctx context.Context) { snap.Dumps = q.processes(ctx, sqlDumper) })
	read(evidence.FieldSetup, func(ctx context.Context) { snap.Setup = q.processes(ctx, sqlSetup) })
	read(evidence.FieldGuestGroups, func(ctx context.Context) {
		snap.GuestGroups = inGuest(ctx, q.machine.reader, (*wmi.Guest).ClusterGroups)
	})
	if q.wants(evidence.FieldSiblings) {
		q.work.Go(func() {
			loginCtx, cancel := context.WithTimeout(ctx, q.query.LoginLimit())
			defer cancel()
			snap.Siblings, snap.SiblingDiagnostics = q.siblings(loginCtx)
			snap.SiblingWitnesses = q.siblingWitnesses(ctx) // reads snap.Siblings, so it must come second
		})
	}
	if q.wants(evidence.FieldWitness) {
		q.work.Go(func() { snap.Witness = q.witness(ctx, q.query.Instance) })
	}
	if q.query.Job != "" {
		read(evidence.FieldJob, func(ctx context.Context) { snap.Job = onHost(ctx, q.node(q.query.Via), q.query.Job, (*wmi.Host).Job) })
	}
	read(evidence.FieldMigrated, func(ctx context.Context) {
		snap.Migrated = onHost(ctx, q.node(q.query.Owner), q.query.VMID, (*wmi.Host).Migrated)
	})
	if q.query.Service != "" {
		read(evidence.FieldStartErrors, func(ctx context.Context) {
			snap.StartErrors = inGuest(ctx, q.guest(), func(g *wmi.Guest, ctx context.Context) ([]wmi.Event, error) {
				return g.StartErrors(ctx, q.query.EventsSince, q.query.Service)
			})
		})
	}
	read(evidence.FieldRights, func(ctx context.Context) { snap.Rights = q.rights(ctx) })
}

// readInstance starts the readings of the SQL Server or the other service that the query names. It may name none, or one that was removed
// from the inventory meanwhile.
func (q *snapshotQuery) readInstance(ctx context.Context) {
	if server := q.machine.config.SQLServer(q.query.Instance); server != nil {
		q.sqlServer(ctx)
		q.windowsService(ctx, server.ServiceName())
	} else if other, ok := q.machine.services[q.query.Instance]; ok {
		q.otherService(ctx, other)
		q.windowsService(ctx, other.config.Name)
	}
}

// otherService reads the parts that only a service other than SQL Server has.
func (q *snapshotQuery) otherService(ctx context.Context, service otherService) {
	snap := q.snap
	if q.wants(evidence.FieldLogin) {
		q.work.Go(func() {
			snap.Login, _ = service.try(ctx, q.guest(), q.query.LoginLimit(), q.query.LimitOf(evidence.FromGuest))
		})
	}
	q.startIfWanted(ctx, evidence.FieldRequired, func(ctx context.Context) {
		snap.Required = inGuest(ctx, q.machine.reader, func(g *wmi.Guest, ctx context.Context) ([]wmi.Service, error) {
			return g.Services(ctx, q.query.Required)
		})
	})
}

// sqlServer reads the parts that only an instance of SQL Server has.
func (q *snapshotQuery) sqlServer(ctx context.Context) {
	snap := q.snap
	if q.wants(evidence.FieldLogin, evidence.FieldDatabases) {
		logIn := login
		if q.wants(evidence.FieldDatabases) {
			logIn = loginWithDatabases
		}
		prober := q.machine.servers[q.query.Instance]
		q.startReading(ctx, q.query.LoginLimit(), func(ctx context.Context) { snap.Login = timed(logIn(ctx, prober, q.query.Timeout)) })
	}
	if q.wants(evidence.FieldDiagnostics) {
		stream := q.machine.streams[q.query.Instance]
		q.startReading(ctx, q.query.Timeout, func(ctx context.Context) { snap.Diagnostics = timed(diagnostics(ctx, stream)) })
	}
}

// windowsService reads what Windows knows about a service.
func (q *snapshotQuery) windowsService(ctx context.Context, service string) {
	snap := q.snap
	if q.wants(evidence.FieldProcess) && q.query.PID != 0 {
		q.startGuestReading(ctx, func(ctx context.Context) { q.process(ctx, q.query.PID) })
	}
	if q.wants(evidence.FieldService, evidence.FieldEvents, evidence.FieldStopEvents) || q.wantsProcessOfService() {
		q.startGuestReading(ctx, func(ctx context.Context) { q.service(ctx, service) })
	}
	if q.wants(evidence.FieldDependents) {
		q.startGuestReading(ctx, func(ctx context.Context) {
			snap.Dependents = inGuest(ctx, q.guest(), func(g *wmi.Guest, ctx context.Context) ([]wmi.Service, error) {
				if q.query.Dependents != nil {
					return g.Services(ctx, q.query.Dependents)
				}
				return g.Dependents(ctx, service)
			})
		})
	}
	if q.wants(evidence.FieldRecovery) {
		q.startGuestReading(ctx, func(ctx context.Context) {
			// A readiness check uses the reader account too, because that account reads this during an incident.
			snap.Recovery = inGuest(ctx, q.machine.reader, func(g *wmi.Guest, ctx context.Context) ([]wmi.RecoveryAction, error) {
				recovery, err := g.Recovery(ctx, service)
				snap.RecoveryDelays = recovery.Delays()
				return recovery.Actions(), err
			})
		})
	}
}

// wantsProcessOfService reports whether the query asks for a process without naming it, so that the service has to be read first.
func (q *snapshotQuery) wantsProcessOfService() bool {
	return q.wants(evidence.FieldProcess) && q.query.PID == 0
}

// service reads the state of a service, and then searches its logs. Meanwhile it reads the process of the service, if the query asks for a
// process without naming it.
func (q *snapshotQuery) service(ctx context.Context, name string) {
	account := q.guest()
	if q.wants(evidence.FieldRecovery) {
		// A readiness check uses the reader account too, because that account must be able to see the start mode during an incident.
		account = q.machine.reader
	}
	state := inGuest(ctx, account, func(g *wmi.Guest, ctx context.Context) (wmi.Service, error) { return g.Service(ctx, name) })
	if q.wants(evidence.FieldService) {
		q.snap.Service = state
	}
	var logs sync.WaitGroup
	defer logs.Wait()
	q.searchLogs(ctx, &logs, name, state)
	if !q.wantsProcessOfService() {
		return
	}
	switch {
	case !state.Known():
		q.snap.Process = unread[wmi.Process](state.At, state.Failure, state.Detail)
	case state.Value.ProcessID == 0: // the service has none, and Windows' process 0 is no real process
		q.snap.Process = evidence.Reading[wmi.Process]{At: state.At}
	default:
		q.process(ctx, state.Value.ProcessID)
	}
}

// process reads a process of the guest.
func (q *snapshotQuery) process(ctx context.Context, pid uint32) {
	q.snap.Process = inGuest(ctx, q.guest(), func(g *wmi.Guest, ctx context.Context) (wmi.Process, error) {
		return g.Process(ctx, pid)
	})
}

// guest is the client for reading the guest. It has the operator account if a command is about to be sent to the guest, and not to a node.
func (q *snapshotQuery) guest() *wmi.Guest {
	commandGoesToGuest := q.query.Via == ""
	if q.query.AsOperator && commandGoesToGuest && !q.machine.config.Found {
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
func (q *snapshotQuery) processes(ctx context.Context, program string) evidence.Reading[[]wmi.Process] {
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
func (q *snapshotQuery) node(name string) *wmi.Host {
	getsCommand := q.query.Via != "" && name == q.query.Via
	if q.query.AsOperator && getsCommand {
		return q.cluster.operators[name]
	}
	return q.cluster.hosts[name]
}

// configuredNodes returns the given nodes without those that are not in the inventory. If none is given, it returns all nodes.
func (c *clusterClients) configuredNodes(nodes []string) []string {
	if len(nodes) == 0 {
		return c.nodes
	}
	return slices.DeleteFunc(slices.Clone(nodes), func(n string) bool { return c.hosts[n] == nil })
}

// inParallel asks the same about several names at once, and returns the answers by name.
func inParallel[T any](names []string, query func(string) T) map[string]T {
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
