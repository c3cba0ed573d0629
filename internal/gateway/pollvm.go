package gateway

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/sqlserver"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/clients/wsman"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/lookup"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// PollVM makes the background readings of one VM. It takes as long as ctx allows, because some of them are slow, and no
// decision waits for it. If the query has parts but not FieldGuest, only the host is asked.
func (g *gateway) PollVM(ctx context.Context, query evidence.Query) evidence.VMStats {
	stats := evidence.VMStats{VM: query.VM, Work: map[string]evidence.Reading[evidence.Work]{}}
	cluster, machine, ok := g.find(query.VM)
	if !ok {
		return stats
	}
	var work sync.WaitGroup
	if machine.has(config.LayerHost) {
		work.Go(func() { stats.Disks = g.disks(ctx, cluster, machine, query) })
	}
	if !query.Includes(evidence.FieldGuest) {
		work.Wait()
		return stats
	}
	// A slow host gets all of the time. SQL Server gets the time-out of the query, and the guest its extra time on top of that.
	sqlCtx, cancel := context.WithTimeout(ctx, query.Timeout)
	defer cancel()
	guestCtx, cancelGuest := context.WithTimeout(ctx, query.LimitOf(evidence.FromGuest))
	defer cancelGuest()
	stats.Logins = map[string]evidence.Reading[evidence.Login]{}
	work.Go(func() {
		instances := slices.Collect(maps.Keys(machine.servers))
		polled := inParallel(instances, func(instance string) instancePoll {
			return machine.pollInstance(sqlCtx, instance, query.Timeout)
		})
		for instance, r := range polled {
			stats.Work[instance] = r.work
			stats.Logins[instance] = r.login
		}
	})
	// These results join stats.Logins only at the end, because the goroutine above writes to that map.
	var serviceChecks map[string]evidence.Reading[evidence.Login]
	// A service that hangs must not use up the time for SQL Server's next reading.
	checkTimeout := query.Timeout / 2
	work.Go(func() {
		serviceChecks = machine.tryServices(guestCtx, checkTimeout, checkTimeout+query.ExtraGuestTimeout)
	})
	work.Go(func() { machine.keepStreamsOpen(sqlCtx) })
	if !query.EventsSince.IsZero() {
		work.Go(func() { stats.PlannedShutdown = machine.readPlannedShutdown(guestCtx, g.lifetime, query.EventsSince) })
	}
	work.Wait()
	maps.Copy(stats.Logins, serviceChecks)
	return stats
}

// readPlannedShutdown asks the guest about a shutdown, a restart or an update since a given time.
func (vc *vmClients) readPlannedShutdown(ctx, lifetime context.Context, since time.Time) evidence.Reading[wmi.PlannedShutdown] {
	return vc.plannedShutdown.read(ctx, lifetime, func(ctx context.Context) (wmi.PlannedShutdown, error) {
		if vc.reader == nil {
			return wmi.PlannedShutdown{}, errNoGuest
		}
		return vc.reader.PlannedShutdown(wsman.Queued(ctx), since)
	})
}

// instancePoll is what a SQL Server is doing, and whether a client can log in.
type instancePoll struct {
	work  evidence.Reading[evidence.Work]
	login evidence.Reading[evidence.Login]
}

// pollInstance reads what a SQL Server is doing. If that succeeds, it also proves that a client can log in, so a healthy SQL Server gets
// only one login. If it fails, or takes more than half of the time, a second login finds out whether logins are the problem.
func (vc *vmClients) pollInstance(ctx context.Context, instance string, timeout time.Duration) instancePoll {
	maxWait := timeout / 2
	if deadline, ok := ctx.Deadline(); ok {
		maxWait = min(maxWait, time.Until(deadline)/2)
	}
	var poll instancePoll
	workDone := make(chan struct{}) // poll.work may be read only after this is closed
	go func() {
		defer close(workDone)
		poll.work = reading(ctx, func(ctx context.Context) (evidence.Work, error) {
			work, err := vc.servers[instance].Work(ctx)
			return workOf(work), err
		})
	}()
	select {
	case <-workDone:
		if poll.work.Known() {
			poll.login = evidence.Reading[evidence.Login]{At: poll.work.At, Value: evidence.Login{Up: true}}
			return poll
		}
	case <-time.After(maxWait):
	}
	poll.login = login(ctx, vc.servers[instance], timeout)
	// A poll keeps only whether the login worked, and why not.
	full := poll.login.Value
	poll.login.Value = evidence.Login{Up: full.Up, Reason: full.Reason, ErrorNumber: full.ErrorNumber, State: full.State}
	<-workDone
	return poll
}

// plannedShutdownTimeout is how long a guest may take to report a shutdown, a restart or an update: it searches a whole event log.
const plannedShutdownTimeout = wmi.LogTimeout

// singleUseCache is the cache of a slow query whose answers count only once. If a caller cannot wait for its answer, the next caller gets
// it, unless it is older than plannedShutdownTimeout. The zero value is ready; it is safe for concurrent use.
type singleUseCache[T any] struct {
	cache     lookup.Cache[T]
	delivered atomicTime // the time of the last answer that a caller got
}

// read returns an answer that no earlier caller got. It waits for one until ctx ends. The query ends with lifetime.
func (s *singleUseCache[T]) read(ctx, lifetime context.Context, fetch func(context.Context) (T, error)) evidence.Reading[T] {
	query := lookup.Query[T]{Read: lookup.Whole(fetch), Limit: plannedShutdownTimeout}
	outdated := func(kept lookup.Kept[T]) bool {
		tooOld := kept.Last.Age() > plannedShutdownTimeout
		undelivered := kept.Last.At.After(s.delivered.get())
		return tooOld || !undelivered
	}
	kept, pending := s.cache.Refresh(lifetime, query, outdated)
	answer := kept.Last
	if pending != nil {
		answer, _ = pending.Wait(ctx)
	}
	if !answer.Exists() {
		return unread[T](time.Now(), dial.QueryTimeout, evidence.StillReading)
	}
	s.delivered.set(answer.At)
	return readingOf(answer)
}

func workOf(w sqlserver.Work) evidence.Work {
	return evidence.Work{
		Oldest: w.Oldest, By: evidence.Client(w.By), Rollbacks: w.Rollbacks, RollingBack: w.RollingBack, Backup: w.Backup, Restore: w.Restore,
		Recovering: w.Recovering, Databases: w.Databases,
	}
}
