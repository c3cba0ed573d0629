package sqlserver

import (
	"context"
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/sqlengine"
	"github.com/hypervigil/hypervigil/internal/lab/tdsserver"
	"github.com/hypervigil/hypervigil/internal/test/support/servetest"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// TestReportsGiveWay: a RESTORE or DETACH never becomes the victim of a deadlock with a report, and hardly waits for one.
func TestReportsGiveWay(t *testing.T) {
	for _, tt := range []struct {
		name    string
		change  sqlengine.Change
		maximum time.Duration
		seen    bool
	}{
		{"locked rows are read all the same", sqlengine.Change{}, 2 * time.Second, true},
		{"the list is locked", sqlengine.Change{Schema: true}, 5 * time.Second, false},
		{"a deadlock", sqlengine.Change{Schema: true, Deadlock: true}, 2 * time.Second, false},
		{"a deadlock with a job of low priority", sqlengine.Change{Schema: true, Deadlock: true, Priority: -9}, 2 * time.Second, false},
	} {
		virtual.Run(t, tt.name, func(t *testing.T) {
			var victims atomic.Int32
			tt.change.Victim = func() { victims.Add(1) }
			p := start(t, server{model: &model{more: func(s *sqlengine.Snapshot) { shop(s); s.Changes = []sqlengine.Change{tt.change} }}}).prober(t, config.Strict)
			began := time.Now()
			for name, see := range map[string]func() bool{
				"DatabaseReport": func() bool {
					r, _ := p.DatabaseReport(within(t, 10*time.Second))
					if r.Running == nil {
						t.Error("DatabaseReport: what stands behind the list is missing, too")
					}
					return len(r.Databases) > 0
				},
				"Databases": func() bool {
					list, _ := p.Databases(within(t, 10*time.Second))
					return len(list) > 0
				},
			} {
				if got := see(); got != tt.seen {
					t.Errorf("%s sees databases: %t, want %t", name, got, tt.seen)
				}
			}
			if took := time.Since(began); took > tt.maximum {
				t.Errorf("took %v", took)
			}
			if n := victims.Load(); n > 0 {
				t.Errorf("%d statements of the DBA were ended for ours", n)
			}
		})
	}
}

// logins counts logins and stores what they sent.
type logins struct {
	mu    sync.Mutex
	hosts []string
}

func (l *logins) handler() handler {
	return handler{login: func(_ context.Context, in tdsserver.Login) *tdsserver.Error {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.hosts = append(l.hosts, in.HostName)
		return nil
	}}
}

func (l *logins) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.hosts)
}

// keeping returns a prober with a shared connection for reports.
func (f fixture) keeping(t *testing.T) *Prober {
	t.Helper()
	p := f.prober(t, config.Strict)
	p.Keep()
	t.Cleanup(func() { _ = p.Close() })
	return p
}

// TestReportsShareOneLogin: reports share a connection, even at the same time. Availability always logs in.
func TestReportsShareOneLogin(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l := &logins{}
		p := start(t, server{model: &model{more: shop}, handler: l.handler()}).keeping(t)
		l.report(t, p)
		if n := l.count(); n != 1 {
			t.Errorf("12 reports took %d logins", n)
		}
		before := l.count()
		for range 3 {
			p.Availability(within(t, 10*time.Second))
		}
		if n := l.count() - before; n != 3 {
			t.Errorf("3 probes of the availability took %d logins", n)
		}
		own, err := os.Hostname()
		if err != nil {
			t.Fatal(err)
		}
		if l.hosts[0] != own {
			t.Errorf("host_name is %q, want %q", l.hosts[0], own)
		}
	})
}

// report makes three times all reports at the same time.
func (l *logins) report(t *testing.T, p *Prober) {
	t.Helper()
	for range 3 {
		var wg sync.WaitGroup
		for _, query := range []func(context.Context) []*Failure{
			func(ctx context.Context) []*Failure { _, f := p.DatabaseReport(ctx); return f },
			func(ctx context.Context) []*Failure { _, f := p.PerformanceReport(ctx); return f },
			func(ctx context.Context) []*Failure { _, f := p.SessionReport(ctx); return f },
			func(ctx context.Context) []*Failure { _, f := p.GroupReport(ctx); return f },
		} {
			wg.Go(func() {
				if f := query(within(t, 10*time.Second)); len(f) > 0 {
					t.Error(f[0])
				}
			})
		}
		wg.Wait()
	}
}

// TestKeptConnectionGone: a restart of SQL Server costs a login, but no report fails. Close ends the connection, and errors do not.
func TestKeptConnectionGone(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		var l logins
		var run atomic.Uint32
		var lacks atomic.Bool
		p := start(t, server{model: &model{more: func(s *sqlengine.Snapshot) {
			shop(s)
			if s.Run = run.Load(); lacks.Load() {
				s.Lacks = sqlengine.AnyDefinition
			}
		}}, handler: l.handler()}).keeping(t)
		for _, tt := range []struct {
			name     string
			change   func()
			logins   int
			failures []string
		}{
			{"first", func() {}, 1, nil},
			{"kept", func() {}, 1, nil},
			{"the connection was closed meanwhile", func() { run.Add(1); p.shared.conn.attempt.tracker.CloseAll() }, 2, nil},
			{"kept again", func() {}, 2, nil},
			{"a missing permission", func() { lacks.Store(true) }, 2, []string{"read the files: permission"}},
			{"it is still missing", func() {}, 2, []string{"read the files: permission"}},
			{"after it", func() { lacks.Store(false) }, 2, nil},
			{"after Close", func() { _ = p.Close() }, 3, nil},
		} {
			tt.change()
			got, failures := p.PerformanceReport(within(t, 10*time.Second))
			if diff := cmp.Diff(tt.failures, parts(failures)); diff != "" || len(got.Databases) == 0 {
				t.Errorf("%s: %d databases, missing (-want +got)\n%s", tt.name, len(got.Databases), diff)
			}
			if n := l.count(); n != tt.logins {
				t.Errorf("%s: %d logins, want %d", tt.name, n, tt.logins)
			}
		}
	})
}

// TestNoStatementIsLeft: SQL Server is asked to cancel the statement for which a report has no time left. A closed connection alone
// does not always end it.
func TestNoStatementIsLeft(t *testing.T) {
	for name, prober := range map[string]func(fixture, *testing.T) *Prober{
		"a login for each report": func(f fixture, t *testing.T) *Prober { return f.prober(t, config.Strict) },
		"a kept connection":       fixture.keeping,
	} {
		virtual.Run(t, name, func(t *testing.T) {
			m := &model{more: shop}
			engine, err := sqlengine.New(m)
			if err != nil {
				t.Fatal(err)
			}
			var expire context.CancelCauseFunc
			causes := make(chan error, 1)
			p := prober(start(t, server{model: m, handler: handler{query: func(ctx context.Context, s *tdsserver.Session, r tdsserver.Request) tdsserver.Response {
				if r.Text == waitsText {
					expire(context.DeadlineExceeded)
					<-ctx.Done()
					causes <- context.Cause(ctx)
				}
				return engine.Query(ctx, s, r)
			}}}), t)
			for range 3 {
				ctx, cancel := context.WithCancelCause(t.Context())
				expire = cancel
				_, failures := p.PerformanceReport(deadlineCauseContext{ctx})
				cancel(nil)
				if len(failures) != 1 || failures[0].Part != "read the waits" || failures[0].Reason() != dial.QueryTimeout {
					t.Fatalf("failures %v, want a timeout of the waits", failures)
				}
				if why := <-causes; !errors.Is(why, tdsserver.ErrAttention) {
					t.Errorf("the statement ended because of %v, want an attention", why)
				}
			}
			wantNothingLeft(t, p)
		})
	}
}

// TestReportsDoNotWaitForEachOther: a report that hangs does not stop another one, and both end in time.
func TestReportsDoNotWaitForEachOther(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		m := &model{more: shop}
		engine, err := sqlengine.New(m)
		if err != nil {
			t.Fatal(err)
		}
		hangs := make(chan struct{})
		var once sync.Once
		p := start(t, server{model: m, handler: handler{query: func(ctx context.Context, s *tdsserver.Session, r tdsserver.Request) tdsserver.Response {
			if r.Text == waitsText {
				once.Do(func() { close(hangs) })
				<-ctx.Done()
			}
			return engine.Query(ctx, s, r)
		}}}).keeping(t)
		var wg sync.WaitGroup
		defer wg.Wait()
		wg.Go(func() {
			ctx := within(t, 6*time.Second)
			stop := servetest.Late(ctx)
			if _, failures := p.PerformanceReport(ctx); len(failures) != 1 || failures[0].Part != "read the waits" {
				t.Errorf("the one that hangs: %v", failures)
			}
			if late := stop(); late > time.Second {
				t.Errorf("the one that hangs took %v too long", late)
			}
		})
		<-hangs
		for _, time := range []time.Duration{3 * time.Second, 5 * time.Second} {
			if _, failures := p.SessionReport(within(t, time)); len(failures) > 0 {
				t.Errorf("another one with %v: %v", time, failures[0])
			}
		}
	})
}
