package hang

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/setup/drill"
)

// Options of Run. Dir, For and Every are required.
type Options struct {
	// Dir takes certificates and configurations.
	Dir string
	// For is how long the peers are scraped, Every how often each.
	For, Every time.Duration
	// Realm adds hosts and SQL Servers that take tickets, and the same whose KDC, which is at this address otherwise, hangs.
	Realm *lab.Kerberos
	KDC   string
}

// Result is what Run saw.
type Result struct {
	Targets, Scrapes int
	// Late counts the answers that came later than Lateness and were asked for again, which count as scrapes as well.
	Late int
	// Lates are the times beyond the deadline, sorted, as this process had time for them; Wall the same by the clock.
	Lates, Wall []time.Duration
	// Failures say what was not as it has to be.
	Failures []string
}

// The bounds. Nothing of the exporter's may be left, and what its caches took in is bounded. A machine that gives this
// process no time makes an answer late, and a prober that is at fault is late each time: tries is how often in a row, a
// while apart, a target must be late to count as such. Of all answers no more than one in lateShare may be: on two cores
// none of 1,868 was with a load of nine, and 28 of 1,893 with one of twenty-two.
const (
	tries         = 3
	lateShare     = 20
	maxHeap       = 4 << 20
	moduleTimeout = 900 * time.Millisecond // that of mssql_availability
	idleAfter     = 3 * time.Minute        // five missed scrapes close the stream of the diagnostics
)

// Run has every peer scraped at once, over and over, and judges. The error says that the experiment could not be made.
func Run(ctx context.Context, o Options) (result Result, err error) {
	sites := []fixtureOptions{{variant: variant{config.Basic, "strict"}}, {variant: variant{config.NTLM, "mandatory"}}}
	var kdc peers
	if o.Realm != nil {
		silent, realm, err := hungKDC(o)
		if err != nil {
			return Result{}, err
		}
		kdc = peers{silent}
		defer func() { err = errors.Join(err, kdc.close()) }()
		sites = append(sites, fixtureOptions{variant: variant{config.Kerberos, "strict"}, kerberos: o.Realm},
			fixtureOptions{variant: variant{config.Kerberos, "strict"}, kerberos: realm})
	}
	s := &fixture{}
	closing := sync.OnceValue(s.close)
	defer func() { err = errors.Join(err, closing()) }()
	for n, each := range sites {
		each.dir, each.timeout, each.exporters = filepath.Join(o.Dir, fmt.Sprint(n)), moduleTimeout, 1
		one := &fixture{}
		s.closers = append(s.closers, one.close)
		if err := one.open(each); err != nil {
			return Result{}, err
		}
		s.peers = append(s.peers, one.peers...)
		for _, t := range one.hung {
			if each.kerberos != o.Realm && each.kerberos != nil {
				switch t.reason {
				case dial.QueryTimeout:
					t.reason = dial.Auth // there is no ticket to log in with, which is our trouble and not the peer's
				case dial.LoginTimeout:
					t.reason = "" // the ticket is missed here or there
				}
			}
			// The others log in and ask as these do: once is enough.
			if n == 0 || slices.Contains([]string{"wsfc", "hyperv", "mssql_availability"}, t.module) {
				s.hung = append(s.hung, t)
			}
		}
	}
	r := &running{
		targets: s.hung, timeout: moduleTimeout,
		reasons: map[*target]map[string]int{},
	}
	if err := r.run(ctx, o, s.peers); err != nil {
		return Result{}, err
	}
	err = r.evaluateTickets(ctx, s.peers, kdc, closing)
	return r.result, err
}

// hungKDC starts a KDC that takes a connection and says nothing, and returns the realm for clients that ask it.
func hungKDC(o Options) (*peer, *lab.Kerberos, error) {
	text, err := os.ReadFile(o.Realm.ConfigFile)
	if err != nil {
		return nil, nil, err
	}
	p, err := newPeer(accept, 0, o.KDC)
	if err != nil {
		return nil, nil, err
	}
	realm := *o.Realm
	realm.ConfigFile = filepath.Join(o.Dir, "krb5.conf")
	return p, &realm, os.WriteFile(realm.ConfigFile, bytes.ReplaceAll(text, []byte(o.KDC), []byte(p.port.Addr().String())), 0o600)
}

// run scrapes and judges.
func (r *running) run(ctx context.Context, o Options, p peers) error {
	// Once before it counts: caches fill at the first time and never again.
	// Not the streams: one that was asked once waits for minutes for the next time.
	r.round(ctx, slices.DeleteFunc(slices.Clone(r.targets), func(t *target) bool { return t.module == "mssql_diagnostics" }), 0, o.Every)
	before, err := r.settle(ctx, p)
	if err != nil {
		return err
	}
	r.result = Result{Targets: len(r.targets)}
	clear(r.reasons)
	r.round(ctx, r.targets, o.For, o.Every)
	after, err := r.settle(ctx, p)
	if err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	r.evaluate(before, after)
	return nil
}

// running is a Run under way.
type running struct {
	targets []*target
	timeout time.Duration

	mu      sync.Mutex
	result  Result
	reasons map[*target]map[string]int
}

// round scrapes the targets, each from its own moment on, until the time is over; only once if during is zero.
func (r *running) round(ctx context.Context, of []*target, during, every time.Duration) {
	end := time.Now().Add(during)
	var all sync.WaitGroup
	for _, t := range of {
		all.Go(func() {
			next := time.Now().Add(rand.N(every)) // the phase
			for {
				select {
				case <-ctx.Done():
					return
				case <-time.After(time.Until(next)):
				}
				r.probe(ctx, t, every)
				if next = next.Add(every); time.Now().After(end) {
					return
				}
			}
		})
	}
	all.Wait()
}

// probe scrapes a target, again after a while where it was late.
func (r *running) probe(ctx context.Context, t *target, every time.Duration) {
	for try := 1; ; try++ {
		a, err := scrape(ctx, t.handler, t.module, t.name, r.timeout)
		if ctx.Err() != nil || r.note(t, a, err, try) {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(rand.N(every)):
		}
	}
}

// note takes one answer in; false asks for another.
func (r *running) note(t *target, a answer, err error, try int) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.result.Scrapes++
	if err != nil {
		r.fail("%s of %s: %v", t.module, t.name, err)
		return true
	}
	if a.success {
		r.fail("%s of %s succeeded: the peer did not hang", t.module, t.name)
	}
	if r.reasons[t] == nil {
		r.reasons[t] = map[string]int{}
	}
	for reason := range a.reasons {
		r.reasons[t][reason]++
	}
	r.result.Lates = append(r.result.Lates, a.late)
	r.result.Wall = append(r.result.Wall, max(0, a.took-r.timeout))
	if a.late <= Lateness {
		return true
	}
	r.result.Late++
	if try == tries {
		r.fail("%s of %s answered %v after its deadline, and %d times before it was late as well", t.module, t.name, a.late, tries-1)
	}
	return try == tries
}

// fail is called with the lock held. A few are enough.
func (r *running) fail(format string, args ...any) {
	if len(r.result.Failures) < 20 {
		r.result.Failures = append(r.result.Failures, fmt.Sprintf(format, args...))
	}
}

// settle waits until nothing works for a probe any more, and returns what is left then, or when patience is over. There
// is no event to wait for: that is the point.
func (r *running) settle(ctx context.Context, p peers) (l left, err error) {
	patient, cancel := context.WithTimeout(ctx, idleAfter)
	defer cancel()
	_ = drill.Until(patient, func() bool {
		l = p.count()
		return l.none()
	})
	return l, ctx.Err()
}

// evaluate looks at the whole.
func (r *running) evaluate(before, after left) {
	if !after.none() {
		r.fail("left afterwards: %v", after)
	}
	if after.heap > before.heap+maxHeap {
		r.fail("the heap grew from %d to %d bytes, at most %d are allowed", before.heap, after.heap, maxHeap)
	}
	slices.Sort(r.result.Lates)
	slices.Sort(r.result.Wall)
	if r.result.Late*lateShare > r.result.Scrapes {
		r.fail("%d of %d answers came more than %v after their deadline, at most one in %d may", r.result.Late, r.result.Scrapes,
			Lateness, lateShare)
	}
	for _, t := range r.targets {
		if t.reason == "" {
			continue
		}
		// Not each time: on a busy machine the deadline can come before the stage.
		seen := r.reasons[t]
		if seen[string(t.reason)] == 0 {
			r.fail("%s of %s: reasons %v, and never %s", t.module, t.name, seen, t.reason)
		}
	}
}

// What may wait for a KDC that hangs, for each of the accounts of SQL Server and of the hosts: one connection, and what fetches the
// account's own ticket and those for its services, however often they are asked for.
const (
	accounts      = 2
	kdcGoroutines = 3 * accounts
)

// evaluateTickets checks what waits for a KDC that hangs. That continues in the background for the next caller: it must be bounded by the
// number of accounts, not of scrapes, and end with the exporter.
func (r *running) evaluateTickets(ctx context.Context, p, kdc peers, closing func() error) error {
	if waits := kdc.count(); waits.connections > accounts || waits.tickets > kdcGoroutines {
		r.fail("%d connections to a KDC that hangs and %d goroutines that fetch tickets, want %d and %d at most", waits.connections,
			waits.tickets, accounts, kdcGoroutines)
	}
	if err := closing(); err != nil {
		return err
	}
	end, err := r.settle(ctx, slices.Concat(p, kdc))
	if !end.none() || end.tickets > 0 {
		r.fail("left after the exporter was closed: %v", end)
	}
	return err
}
