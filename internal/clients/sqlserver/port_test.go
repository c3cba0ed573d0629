package sqlserver

import (
	"context"
	"errors"
	"fmt"
	"net"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-kit/log"

	"github.com/hypervigil/hypervigil/internal/clients/auth/kerberos"
	"github.com/hypervigil/hypervigil/internal/clients/auth/lockout"
	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/sqlengine"
	"github.com/hypervigil/hypervigil/internal/lab/tdsserver"
	"github.com/hypervigil/hypervigil/internal/lab/wire"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// guest is a machine with a named instance, SALES, whose port changes with each start.
type guest struct {
	fixture
	port    *wire.Port
	browser string // its port
	// hidden stops SQL Server Browser from answering.
	hidden atomic.Bool
	asked  atomic.Int32 // questions to SQL Server Browser
	reads  atomic.Int32 // of the registry
	// registry answers instead of the present port.
	registry atomic.Pointer[error]
	// next is the port that was configured for the next start; nil if it is the present one.
	next atomic.Pointer[wire.Port]
}

// named is a model of an instance with this name.
func named(instance string) *model {
	return &model{more: func(s *sqlengine.Snapshot) { s.InstanceName = instance }}
}

func newGuest(t *testing.T) *guest {
	t.Helper()
	return newGuestWith(t, server{model: named("SALES")})
}

func newGuestWith(t *testing.T, s server) *guest {
	t.Helper()
	port := virtual.Port(t, wire.Answering)
	s.listener = port
	g := &guest{port: port, fixture: start(t, s)}
	c, err := listenUDP()
	if err != nil {
		t.Fatal(err)
	}
	_, g.browser, _ = net.SplitHostPort(c.LocalAddr().String())
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() {
		done <- tdsserver.ServeBrowser(ctx, c, "SQL01", func() []tdsserver.Listed {
			g.asked.Add(1)
			if g.hidden.Load() {
				return nil
			}
			return []tdsserver.Listed{{Instance: "SALES", Version: "16.0.4135.4", Port: g.number()}}
		})
	}()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return g
}

// number is the configured port of SALES.
func (g *guest) number() uint16 {
	if next := g.next.Load(); next != nil {
		return uint16(next.Addr().(*net.TCPAddr).Port)
	}
	return g.present()
}

// present is the port on which SALES listens.
func (g *guest) present() uint16 { return uint16(g.port.Addr().(*net.TCPAddr).Port) }

// set has the port behave in a way.
func (g *guest) set(t *testing.T, b wire.Behaviour) {
	t.Helper()
	if err := g.port.Set(b); errors.Is(err, errors.ErrUnsupported) {
		t.Skip(err)
	} else if err != nil {
		t.Fatal(err)
	}
}

// move restarts SQL Server on another port, and returns the old one.
func (g *guest) move(t *testing.T) (old *wire.Port) {
	t.Helper()
	old, err := g.port.Move()
	if err != nil {
		t.Fatal(err)
	}
	return old
}

// read is the registry of the guest.
func (g *guest) read(context.Context) (uint16, error) {
	g.reads.Add(1)
	if err := g.registry.Load(); err != nil {
		return 0, *err
	}
	return g.number(), nil
}

// prober knows the host and the instance, and no port.
func (g *guest) prober(t *testing.T, change ...func(*Options)) *Prober {
	t.Helper()
	p := g.fixture.prober(t, config.Mandatory, append(change, func(o *Options) { o.Target.Address, o.Target.Instance = "127.0.0.1", "SALES" })...)
	p.locator = newLocator(browser{"127.0.0.1", g.browser, nil}, "SALES", g.read)
	t.Cleanup(func() {
		if err := p.Close(); err != nil {
			t.Error(err)
		}
	})
	return p
}

// wantReason makes one attempt; Answered is a login.
func wantReason(t *testing.T, p *Prober, want dial.Reason, when string) {
	t.Helper()
	timeout := 2 * time.Second
	if want == dial.Answered || want == dial.Refused {
		timeout = 6 * time.Second // a silent port takes half of it
	}
	got := p.Availability(within(t, timeout))
	if got.Reason != want || got.Up != (want == dial.Answered) || want == dial.Other && got.State != StateUnknown {
		t.Errorf("%s: %+v, want reason %q", when, got, want)
	}
}

func TestNamedInstanceNeedsNoPort(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := newGuest(t)
		p := g.prober(t)
		wantReason(t, p, dial.Answered, "asked by SQL Server Browser")
		asked := g.asked.Load()
		for range 2 {
			wantReason(t, p, dial.Answered, "by the port of before")
		}
		if n := g.asked.Load() - asked; asked == 0 || n != 0 {
			t.Errorf("SQL Server Browser was asked %d times, and %d times while SQL Server answered; want none then", asked, n)
		}
		before := g.reads.Load()
		g.move(t)
		wantReason(t, p, dial.Answered, "after a restart on another port")
		if reads := g.reads.Load() - before; reads != 0 {
			t.Errorf("the registry was read %d times although SQL Server Browser answers", reads)
		}
		g.hidden.Store(true)
		before = g.reads.Load()
		g.move(t)
		wantReason(t, p, dial.Answered, "after a restart, without SQL Server Browser")
		if n := g.reads.Load() - before; n != 1 {
			t.Errorf("the registry was read %d times, want once", n)
		}
	})
}

// TestACallerWhoLeavesEarlyKnowsThePort: the time of a caller may end before the connection attempt returns. A silent port that may be old is
// no evidence then either.
func TestACallerWhoLeavesEarlyKnowsThePort(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := newGuest(t)
		p := g.prober(t)
		wantReason(t, p, dial.Answered, "a running SQL Server")
		g.set(t, wire.Unanswered)
		ctx, cancel := context.WithCancel(t.Context())
		a := newAttempt(p)
		var dialing sync.WaitGroup
		dialing.Go(func() { _, _ = a.dialer(ctx)("", "") })
		defer dialing.Wait()
		defer cancel()
		for a.tracker.Phase() != dial.PhaseTCP {
			runtime.Gosched()
		}
		if e := a.classify(ctx, context.DeadlineExceeded); e.Reason != dial.Other {
			t.Errorf("judged as %q (%v), want %q", e.Reason, e, dial.Other)
		}
	})
}

// TestARefusalCountsOnceThePortIsConfirmed: after a restart, the old port refuses for a healthy SQL Server.
func TestARefusalCountsOnceThePortIsConfirmed(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := newGuest(t)
		p := g.prober(t)
		wantReason(t, p, dial.Answered, "a running SQL Server")
		g.set(t, wire.Refusing)
		wantReason(t, p, dial.Refused, "a stopped SQL Server, reported by SQL Server Browser")
		g.hidden.Store(true)
		wantReason(t, p, dial.Refused, "a stopped SQL Server, known by the registry")
		g.registry.Store(&errNoRegistry)
		wantReason(t, p, dial.Other, "a port that nobody confirms")
		if got := p.Connect(within(t, 2*time.Second)); got != dial.Other {
			t.Errorf("Connect = %q, want %q", got, dial.Other)
		}
		g.set(t, wire.Answering)
		wantReason(t, p, dial.Answered, "a SQL Server that was started again")
	})
}

// TestAPortForTheNextStart: SQL Server Browser and the registry report a port as soon as it is configured, and SQL Server keeps its own until
// it starts again.
func TestAPortForTheNextStart(t *testing.T) {
	for _, closed := range []struct {
		port   wire.Behaviour
		reason dial.Reason
	}{{wire.Refusing, dial.Refused}, {wire.Unanswered, dial.TCPTimeout}} {
		virtual.Run(t, closed.port.String(), func(t *testing.T) {
			g := newGuest(t)
			p := g.prober(t)
			wantReason(t, p, dial.Answered, "a running SQL Server")
			next := virtual.Port(t, closed.port)
			g.next.Store(next)
			for range 2 {
				p.locator.doubt(g.present())
				wantReason(t, p, dial.Answered, "a SQL Server that answers on its port, and has another one for its next start")
			}
			p.locator.doubt(g.present())
			if got := p.Availability(t.Context()); !got.Up {
				t.Errorf("without a deadline, as a Stream: %+v", got)
			}
			old := g.move(t) // stopped: nobody listens on the reported port
			p.locator.doubt(p.locator.lastConfirmedPort())
			wantReason(t, p, closed.reason, "a stopped SQL Server")
			if err := old.Set(wire.Answering); err != nil {
				t.Skip(err)
			}
			start(t, server{model: named("PAYROLL"), listener: old})
			wantReason(t, p, closed.reason, "a stopped SQL Server, whose port another instance has taken")
		})
	}
}

func TestAnUnknownPortIsNoFault(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := newGuest(t)
		g.hidden.Store(true)
		g.registry.Store(&errNoRegistry)
		got := g.prober(t).Availability(within(t, 2*time.Second))
		if got.Up || got.Reason != dial.Other || !strings.Contains(got.Err.Error(), "access denied") || !strings.Contains(got.Err.Error(), "UDP 1434") {
			t.Errorf("Availability = %+v, want reason other and why nobody knows the port", got)
		}
	})
}

// TestASilentGuest: a dead guest looks like an old port behind a firewall in stealth mode, and must be distinguished from it.
func TestASilentGuest(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := newGuest(t)
		p := g.prober(t)
		wantReason(t, p, dial.Answered, "a running SQL Server")
		g.set(t, wire.Unanswered)
		wantReason(t, p, dial.Other, "a silent port that may be old")
		wantReason(t, p, dial.TCPTimeout, "a silent port, confirmed")
		g.hidden.Store(true)
		g.registry.Store(&errNoRegistry)
		wantReason(t, p, dial.Other, "a silent port in a guest that answers")
		gone := error(context.DeadlineExceeded)
		g.registry.Store(&gone)
		wantReason(t, p, dial.TCPTimeout, "a guest in which nothing answers")
	})
}

// TestTheOldPortOfAnother: Windows may give the port that SQL Server left to any program.
func TestTheOldPortOfAnother(t *testing.T) {
	refuses := func(context.Context, tdsserver.Login) *tdsserver.Error {
		return &tdsserver.Error{Number: 18456, Class: 14, State: 1, Message: "Login failed."}
	}
	for name, other := range map[string]server{
		"another instance":                       {model: named("PAYROLL")},
		"another instance without our login":     {model: named("PAYROLL"), handler: handler{login: refuses}},
		"a program that says nothing":            {stage: holding(tdsserver.Accepted)},
		"a program that speaks another protocol": {stage: func(context.Context, tdsserver.Stage) error { return errors.New("what?") }},
	} {
		virtual.Run(t, name, func(t *testing.T) {
			g := newGuest(t)
			p := g.prober(t, func(o *Options) { o.Target.Lockout = lockout.New(lockout.Machine, log.NewNopLogger()) })
			wantReason(t, p, dial.Answered, "a running SQL Server")
			old := g.move(t)
			if err := old.Set(wire.Answering); err != nil {
				t.Skip(err)
			}
			other.listener = old
			start(t, other)
			wantReason(t, p, dial.Other, "the old port")
			wantReason(t, p, dial.Answered, "the new port")
		})
	}
}

// TestTheStreamFollows the port as well.
func TestTheStreamFollows(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := newGuest(t)
		s := NewStream(g.prober(t), 0)
		t.Cleanup(func() { _ = s.Close() })
		for _, when := range []string{"at first", "after a restart"} {
			synctest.Wait() // the stream notices the end of the old connection
			h := s.Health(within(t, 5*time.Second))
			if !h.Current || !h.Known || h.Level != 0 {
				t.Errorf("%s: %+v, want a healthy SQL Server", when, h)
			}
			g.set(t, wire.Refusing)
			g.move(t)
			g.set(t, wire.Answering)
		}
	})
}

func TestReadInstance(t *testing.T) {
	t.Parallel()
	answer := func(text string) []byte { return append([]byte{5, byte(len(text)), byte(len(text) >> 8)}, text...) }
	const good = "ServerName;SQL01;InstanceName;SALES;IsClustered;No;Version;16.0.1000.6;np;\\\\SQL01\\pipe\\MSSQL$SALES\\sql\\query;tcp;49721;;"
	if port, err := readInstance(answer(good), "sales"); port != 49721 || err != nil {
		t.Errorf("readInstance = %d, %v", port, err)
	}
	for name, b := range map[string][]byte{
		"nothing": {}, "too short": answer(good)[:20], "too long": append(answer(good), 0), "another message": append([]byte{4}, answer(good)[1:]...),
		"another instance": answer(strings.Replace(good, "SALES", "PAYROLL", 1)), "no port": answer(strings.Replace(good, "49721", "0", 1)),
		"no TCP": answer("ServerName;SQL01;InstanceName;SALES;;"), "no pairs": answer(";;;;"), "no text": answer(""),
	} {
		if port, err := readInstance(b, "SALES"); err == nil {
			t.Errorf("%s: port %d, want none", name, port)
		}
	}
}

var errNoRegistry = errors.New("access denied")

// registered knows one service principal name, and records for which ones it is asked.
type registered struct {
	name  string
	mu    sync.Mutex
	asked []string
}

func (r *registered) Token(_ context.Context, spn string, _ []byte) ([]byte, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.asked = append(r.asked, spn)
	if strings.HasSuffix(spn, r.name) {
		return []byte("ticket"), nil
	}
	return nil, &kerberos.Error{Cause: kerberos.UnknownService, Service: spn}
}
func (*registered) Verify(string, []byte) error { return nil }
func (*registered) Forget(string)               {}

// TestKerberosAsksForThePort, as Microsoft's clients do over TCP, also if the port was looked up.
func TestKerberosAsksForThePort(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := newGuest(t)
		byPort, byName := fmt.Sprintf("MSSQLSvc/127.0.0.1:%d", g.number()), "MSSQLSvc/127.0.0.1:SALES"
		for name, c := range map[string]struct {
			configured, registered string
			asked                  []string
			used                   string
		}{
			"both":            {"", "", []string{byPort}, byPort},
			"the name alone":  {"", ":SALES", []string{byPort, byName}, byName},
			"neither":         {"", "nothing", []string{byPort, byName}, byPort},
			"a name of yours": {"MSSQLSvc/sales:1", "", []string{"MSSQLSvc/sales:1"}, "MSSQLSvc/sales:1"},
		} {
			k := &registered{name: c.registered}
			p := g.prober(t, asKerberos(k, c.configured))
			if a := p.Availability(within(t, 5*time.Second)); a.Reason != dial.Auth {
				t.Errorf("%s: Availability = %+v, want that the login failed", name, a)
			}
			if !slices.Equal(k.asked, c.asked) || p.ServicePrincipal() != c.used {
				t.Errorf("%s: tickets for %q and %q used, want %q and %q", name, k.asked, p.ServicePrincipal(), c.asked, c.used)
			}
		}
	})
}
