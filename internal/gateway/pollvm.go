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
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// PollVM makes the background readings of one VM. It takes as long as ctx allows, because some of them are slow, and no
// decision waits for it. If the query has parts but not FieldGuest, only the host is asked.
func (g *Gateway) PollVM(ctx context.Context, a evidence.Query) evidence.VMStats {
	v := evidence.VMStats{VM: a.VM, Work: map[string]evidence.Reading[evidence.Work]{}}
	p, m, ok := g.find(a.VM)
	if !ok {
		return v
	}
	var work sync.WaitGroup
	work.Go(func() { v.Disks = g.disks(ctx, p, m, a) })
	if !a.Includes(evidence.FieldGuest) {
		work.Wait()
		return v
	}
	// A slow host gets all of the time. SQL Server gets a.Timeout, and the guest its patience on top of that.
	logins, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	guest, end := context.WithTimeout(ctx, a.LimitOf(evidence.FromGuest))
	defer end()
	v.Logins = map[string]evidence.Reading[evidence.Login]{}
	work.Go(func() {
		both := together(slices.Collect(maps.Keys(m.servers)), func(instance string) doing { return m.query(logins, instance, a.Timeout) })
		for instance, r := range both {
			v.Work[instance], v.Logins[instance] = r.work, r.login
		}
	})
	var services map[string]evidence.Reading[evidence.Login]
	// A service that hangs must not use up the time for SQL Server's next reading.
	work.Go(func() { services = m.tryServices(guest, a.Timeout/2, a.Timeout/2+a.ExtraGuestTimeout) })
	work.Go(func() { m.listen(logins) })
	if !a.EventsSince.IsZero() {
		work.Go(func() {
			v.PlannedShutdown = m.plannedShutdown.read(guest, func() evidence.Reading[wmi.PlannedShutdown] {
				ctx, cancel := context.WithTimeout(g.life, plannedShutdownTimeout)
				defer cancel()
				return inGuest(ctx, m.reader, func(inside *wmi.Guest, ctx context.Context) (wmi.PlannedShutdown, error) {
					return inside.PlannedShutdown(ctx, a.EventsSince)
				})
			})
		})
	}
	work.Wait()
	maps.Copy(v.Logins, services)
	return v
}

// doing is what a SQL Server is doing, and whether a client can log in.
type doing struct {
	work  evidence.Reading[evidence.Work]
	login evidence.Reading[evidence.Login]
}

// query reads both with one login if SQL Server is healthy. Another login shows what is wrong if there is no answer in half of the time, or if
// something else than the login may have failed.
func (vc *vmClients) query(ctx context.Context, instance string, timeout time.Duration) (r doing) {
	maxWait := timeout / 2
	if deadline, ok := ctx.Deadline(); ok {
		maxWait = min(maxWait, time.Until(deadline)/2)
	}
	read := make(chan struct{})
	go func() {
		defer close(read)
		r.work = reading(ctx, func(ctx context.Context) (evidence.Work, error) {
			w, err := vc.servers[instance].Work(ctx)
			return workOf(w), err
		})
	}()
	select {
	case <-read:
		if r.work.Known() {
			r.login = evidence.Reading[evidence.Login]{At: r.work.At, Value: evidence.Login{Up: true}}
			return r
		}
	case <-time.After(maxWait):
	}
	r.login = login(ctx, vc.servers[instance], timeout, false)
	r.login.Value = evidence.Login{Up: r.login.Value.Up, Reason: r.login.Value.Reason, ErrorNumber: r.login.Value.ErrorNumber}
	<-read
	return r
}

// plannedShutdownTimeout is how long a guest may take to report a shutdown, a restart or an update: it searches a whole event log.
const plannedShutdownTimeout = wmi.LogTimeout

// slow is a query that may take longer than one caller can wait. It continues, and the next caller gets the answer, unless it
// was asked more than plannedShutdownTimeout ago: then it is outdated and asked again. The zero value is ready; it is safe for
// concurrent use.
type slow[T any] struct {
	mu      sync.Mutex
	pending chan evidence.Reading[T] // nil if nothing is being read
	asked   time.Time
}

// ask starts the query unless it is running, and waits for the answer until ctx ends.
func (s *slow[T]) read(ctx context.Context, read func() evidence.Reading[T]) evidence.Reading[T] {
	s.mu.Lock()
	if s.pending == nil || time.Since(s.asked) > plannedShutdownTimeout {
		answer := make(chan evidence.Reading[T], 1)
		s.pending, s.asked = answer, time.Now()
		go func() { answer <- read() }()
	}
	pending := s.pending
	s.mu.Unlock()
	select {
	case r := <-pending:
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.pending == pending {
			s.pending = nil
		}
		return r
	case <-ctx.Done():
		return unread[T](time.Now(), dial.QueryTimeout, "still being read")
	}
}

func workOf(w sqlserver.Work) evidence.Work {
	return evidence.Work{
		Oldest: w.Oldest, By: evidence.Client(w.By), Rollbacks: w.Rollbacks, RollingBack: w.RollingBack, Backup: w.Backup, Restore: w.Restore,
		Recovering: w.Recovering, Databases: w.Databases,
	}
}
