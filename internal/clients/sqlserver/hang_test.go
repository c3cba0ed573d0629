package sqlserver

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/tdsserver"
	"github.com/hypervigil/hypervigil/internal/lab/wire"
	"github.com/hypervigil/hypervigil/internal/test/support/servetest"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// deadline is the time for a probe of a hanging server, and lateness how much longer it may take.
const (
	deadline = 300 * time.Millisecond
	lateness = 100 * time.Millisecond
)

// wantHang probes a hanging server in virtual time, and checks the time, the result and what is left behind.
func wantHang(t *testing.T, p *Prober, reason dial.Reason, phase dial.Phase) {
	t.Helper()
	began := time.Now()
	got := p.Availability(within(t, deadline))
	switch late := time.Since(began) - deadline; {
	case late > lateness:
		t.Errorf("returned %v after its deadline, at most %v are allowed", late, lateness)
	case got.Up || got.Reason != reason || got.Phase != phase:
		t.Errorf("up %v, reason %q, phase %v, want reason %q in phase %v: %v", got.Up, got.Reason, got.Phase, reason, phase, got.Err)
	case !errors.Is(got.Err, context.DeadlineExceeded):
		t.Errorf("error is %v, want one of the deadline", got.Err)
	}
	wantNothingLeft(t, p)
}

// wantNothingLeft waits until the driver has ended. On a busy computer it notices its closed connection a moment after the call has
// returned. There is no event to wait for.
func wantNothingLeft(t *testing.T, p *Prober) {
	t.Helper()
	for end := time.Now().Add(10 * time.Second); p.Abandoned() != 0; time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("%d attempts abandoned for good", p.Abandoned())
		}
	}
}

// TestHungStages stops the server at each point of a connection, in each mode.
func TestHungStages(t *testing.T) {
	for _, tt := range []struct {
		stage   tdsserver.Stage
		encrypt config.Encryption
		reason  dial.Reason
		phase   dial.Phase
	}{
		{tdsserver.Accepted, config.Optional, dial.LoginTimeout, dial.PhasePrelogin},
		{tdsserver.Accepted, config.Mandatory, dial.LoginTimeout, dial.PhasePrelogin},
		{tdsserver.Accepted, config.Strict, dial.TLSTimeout, dial.PhaseTLS},
		{tdsserver.PreloginRead, config.Mandatory, dial.LoginTimeout, dial.PhasePrelogin},
		{tdsserver.PreloginRead, config.Strict, dial.LoginTimeout, dial.PhasePrelogin},
		{tdsserver.TLSExpected, config.Optional, dial.TLSTimeout, dial.PhaseTLS},
		{tdsserver.TLSExpected, config.Mandatory, dial.TLSTimeout, dial.PhaseTLS},
		{tdsserver.TLSExpected, config.Strict, dial.TLSTimeout, dial.PhaseTLS},
		{tdsserver.LoginRead, config.Optional, dial.LoginTimeout, dial.PhaseLogin},
		{tdsserver.LoginRead, config.Mandatory, dial.LoginTimeout, dial.PhaseLogin},
		{tdsserver.LoginRead, config.Strict, dial.LoginTimeout, dial.PhaseLogin},
	} {
		for _, tls12 := range []bool{false, true} {
			virtual.Run(t, fmt.Sprintf("%v %s tls12=%v", tt.stage, tt.encrypt, tls12), func(t *testing.T) {
				f := start(t, server{tls12: tls12, stage: func(ctx context.Context, s tdsserver.Stage) error {
					if s != tt.stage {
						return nil
					}
					<-ctx.Done()
					return ctx.Err()
				}})
				wantHang(t, f.prober(t, tt.encrypt), tt.reason, tt.phase)
			})
		}
	}
}

// TestHungQuery has a statement that never ends and ignores attentions.
func TestHungQuery(t *testing.T) {
	for _, encrypt := range []config.Encryption{config.Optional, config.Mandatory, config.Strict} {
		virtual.Run(t, string(encrypt), func(t *testing.T) {
			hungUp, release := make(chan struct{}, 1), make(chan struct{})
			f := start(t, server{handler: handler{query: func(ctx context.Context, _ *tdsserver.Session, _ tdsserver.Request) tdsserver.Response {
				go func() { <-ctx.Done(); hungUp <- struct{}{} }()
				<-release
				return tdsserver.Response{}
			}}})
			t.Cleanup(func() { close(release) }) // before the server waits for its handler
			wantHang(t, f.prober(t, encrypt), dial.QueryTimeout, dial.PhaseQuery)
			if !t.Failed() {
				<-hungUp // the connection was closed
			}
		})
	}
}

// TestSilentPortTakesLittleTime: a caller who waits long for a login gives up a port that accepts no connection much earlier.
func TestSilentPortTakesLittleTime(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		port := virtual.Port(t, wire.Answering)
		p := start(t, server{listener: port}).prober(t, config.Strict)
		if a := p.AvailabilityWithin(within(t, time.Minute), 30*time.Second); !a.Up {
			t.Fatalf("a port that accepts: %v", a.Err)
		}
		if err := port.Set(wire.Unanswered); errors.Is(err, errors.ErrUnsupported) {
			t.Skip(err)
		} else if err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		if a := p.AvailabilityWithin(within(t, time.Minute), 100*time.Millisecond); a.Reason != dial.TCPTimeout {
			t.Errorf("reason = %s, want %s: %v", a.Reason, dial.TCPTimeout, a.Err)
		}
		if took := time.Since(began); took > 30*time.Second {
			t.Errorf("it took %s", took)
		}
	})
}

// TestHungWire has a computer that hangs or disappears, before the connection and during a statement.
func TestHungWire(t *testing.T) {
	for _, tt := range []struct {
		behaviour wire.Behaviour
		during    bool // a statement
		encrypt   config.Encryption
		reason    dial.Reason
		phase     dial.Phase
	}{
		{wire.Unanswered, false, config.Strict, dial.TCPTimeout, dial.PhaseTCP},
		{wire.Unanswered, false, config.Mandatory, dial.TCPTimeout, dial.PhaseTCP},
		{wire.Hung, false, config.Strict, dial.TLSTimeout, dial.PhaseTLS},
		{wire.Hung, false, config.Mandatory, dial.LoginTimeout, dial.PhasePrelogin},
		{wire.Hung, true, config.Strict, dial.QueryTimeout, dial.PhaseQuery},
		{wire.Unanswered, true, config.Mandatory, dial.QueryTimeout, dial.PhaseQuery},
	} {
		virtual.Run(t, fmt.Sprintf("%v during=%v %s", tt.behaviour, tt.during, tt.encrypt), func(t *testing.T) {
			port := virtual.Port(t, wire.Answering)
			set := func(b wire.Behaviour) {
				if err := port.Set(b); err != nil {
					t.Error(err)
				}
			}
			s := server{listener: port}
			if tt.during {
				s.handler.query = func(ctx context.Context, _ *tdsserver.Session, _ tdsserver.Request) tdsserver.Response {
					set(tt.behaviour)
					return tdsserver.Response{}
				}
			} else {
				set(tt.behaviour)
			}
			wantHang(t, start(t, s).prober(t, tt.encrypt), tt.reason, tt.phase)
		})
	}
}

// slow delays each byte from the server.
type slow struct{ net.Listener }

func (s slow) Accept() (net.Conn, error) {
	c, err := s.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &slowConn{Conn: c, closed: make(chan struct{})}, nil
}

type slowConn struct {
	net.Conn
	once   sync.Once
	closed chan struct{}
}

func (c *slowConn) Write(b []byte) (int, error) {
	for i := range b {
		select {
		case <-time.After(deadline / 10):
		case <-c.closed:
			return i, net.ErrClosed
		}
		if _, err := c.Conn.Write(b[i : i+1]); err != nil {
			return i, err
		}
	}
	return len(b), nil
}

func (c *slowConn) Close() error {
	c.once.Do(func() { close(c.closed) })
	return c.Conn.Close()
}

// TestTrickle sends bytes so slowly that each read is in time, but the whole answer never is.
func TestTrickle(t *testing.T) {
	for encrypt, want := range map[config.Encryption]struct {
		reason dial.Reason
		phase  dial.Phase
	}{
		config.Strict:    {dial.TLSTimeout, dial.PhaseTLS},
		config.Mandatory: {dial.LoginTimeout, dial.PhasePrelogin},
	} {
		virtual.Run(t, string(encrypt), func(t *testing.T) {
			f := start(t, server{listener: slow{listen(t)}})
			wantHang(t, f.prober(t, encrypt), want.reason, want.phase)
		})
	}
}

// TestSilence has a peer that accepts everything and never answers. The connection must be closed.
func TestSilence(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		for _, encrypt := range []config.Encryption{config.Strict, config.Mandatory} {
			l := listen(t)
			closed := make(chan error, 1)
			go func() {
				c, err := l.Accept()
				if err == nil {
					defer c.Close()
					_, err = io.Copy(io.Discard, c)
				}
				closed <- err
			}()
			p := fixture{addr: l.Addr().String()}.prober(t, encrypt)
			ctx := within(t, deadline)
			if _, err := p.Databases(ctx); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("databases = %v, want the deadline", err)
			}
			<-closed
		}
	})
}

// TestCancelled: a canceled probe shows nothing about the server.
func TestCancelled(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	f := start(t, server{handler: handler{query: func(ctx context.Context, _ *tdsserver.Session, _ tdsserver.Request) tdsserver.Response {
		cancel()
		<-ctx.Done()
		return tdsserver.Response{}
	}}})
	got := f.prober(t, config.Strict).Availability(ctx)
	if got.Up || got.Reason != dial.Other || !errors.Is(got.Err, context.Canceled) {
		t.Errorf("got %+v, want reason other", got)
	}
	got = f.prober(t, config.Strict).Availability(ctx)
	if got.Up || got.Reason != dial.Other || !errors.Is(got.Err, context.Canceled) || got.Phase != dial.PhaseNone {
		t.Errorf("with a context that had ended: %+v, want reason other", got)
	}
}

// TestHungUp checks the reason for a closed connection, or one with invalid data, at each stage.
func TestHungUp(t *testing.T) {
	t.Parallel()
	for stage := tdsserver.Accepted; stage <= tdsserver.LoginRead; stage++ {
		for _, encrypt := range []config.Encryption{config.Optional, config.Mandatory, config.Strict} {
			f := start(t, server{stage: func(_ context.Context, s tdsserver.Stage) error {
				if s == stage {
					return errors.New("dropped")
				}
				return nil
			}})
			want := dial.Protocol
			if stage == tdsserver.TLSExpected && encrypt != config.Strict {
				want = dial.TLS // it is unknown whether the server supports our TLS
			}
			if got := f.prober(t, encrypt).Availability(within(t, 5*time.Second)); got.Up || got.Reason != want {
				t.Errorf("dropped at %v, %s: %+v, want reason %s", stage, encrypt, got, want)
			}
		}
	}
	f := start(t, server{handler: handler{query: func(context.Context, *tdsserver.Session, tdsserver.Request) tdsserver.Response {
		return tdsserver.Response{HangUp: true}
	}}})
	if got := f.prober(t, config.Strict).Availability(within(t, 5*time.Second)); got.Up || got.Reason != dial.Protocol || got.Phase != dial.PhaseQuery {
		t.Errorf("dropped in the statement: %+v, want reason protocol", got)
	}

	l := listen(t)
	var served sync.WaitGroup
	served.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			_, _ = io.ReadFull(c, make([]byte, 8))
			_, _ = io.WriteString(c, "HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n400 Bad Request")
			_, _ = io.Copy(io.Discard, c)
			c.Close()
		}
	})
	for encrypt, want := range map[config.Encryption]dial.Reason{config.Mandatory: dial.Protocol, config.Strict: dial.TLS} {
		if got := (fixture{addr: l.Addr().String()}).prober(t, encrypt).Availability(within(t, 5*time.Second)); got.Up || got.Reason != want {
			t.Errorf("a web server, %s: %+v, want reason %s", encrypt, got, want)
		}
	}
	l.Close()
	served.Wait()
}

// TestASettingThatIsTooNewIsNoHang: versions before 2022 do not answer TDS 8.0, but TDS 7.4. A hanging server answers neither.
func TestASettingThatIsTooNewIsNoHang(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		old := start(t, server{version: "15.0.4335.1"})
		p := old.prober(t, config.Strict)
		if got := p.Availability(within(t, 5*time.Second)); got.Up || got.Reason != dial.TLS || !strings.Contains(got.Err.Error(), "set encrypt: mandatory") {
			t.Errorf("SQL Server 2019 with encrypt: strict: %+v, want reason tls and what to set", got)
		}
		wantNothingLeft(t, p)
		if got := old.prober(t, config.Mandatory).Availability(within(t, 10*time.Second)); !got.Up {
			t.Errorf("SQL Server 2019 with encrypt: mandatory: %+v", got)
		}
		port := virtual.Port(t, wire.Hung)
		hung := fixture{addr: port.Addr().String()}.prober(t, config.Strict)
		if got := hung.Availability(within(t, 2*time.Second)); got.Reason != dial.TLSTimeout {
			t.Errorf("a SQL Server that hangs: %+v, want reason tls_timeout", got)
		}
		wantNothingLeft(t, hung)
	})
}

// TestConnect checks a port as the receiver's check of all instances does.
func TestConnect(t *testing.T) {
	t.Parallel()
	port := virtual.Port(t, wire.Answering)
	p := fixture{addr: port.Addr().String()}.prober(t, config.Strict)
	for behaviour, want := range map[wire.Behaviour]dial.Reason{
		wire.Answering: dial.Answered, wire.Refusing: dial.Refused, wire.Hung: dial.Answered, wire.Unanswered: dial.TCPTimeout,
	} {
		if err := port.Set(behaviour); err != nil {
			if errors.Is(err, errors.ErrUnsupported) {
				continue
			}
			t.Fatal(err)
		}
		timeout := time.Minute
		if want == dial.TCPTimeout {
			timeout = deadline
		}
		if got := p.Connect(within(t, timeout)); got != want {
			t.Errorf("%v: reason %q, want %q", behaviour, got, want)
		}
	}
	unknown := fixture{addr: "no-such-host.invalid:1433"}.prober(t, config.Strict)
	if got := unknown.Connect(within(t, 5*time.Second)); got != dial.DNS {
		t.Errorf("unknown host: reason %q, want dns", got)
	}
	if got := unknown.Availability(within(t, 5*time.Second)); got.Reason != dial.DNS || got.Phase != dial.PhaseDNS {
		t.Errorf("unknown host: %+v, want reason dns", got)
	}
	if err := port.Set(wire.Refusing); err == nil {
		if got := p.Availability(within(t, 5*time.Second)); got.Reason != dial.Refused || got.Phase != dial.PhaseTCP {
			t.Errorf("refused: %+v", got)
		}
	}
}

// stick starts an attempt in which the driver does not notice its closed connection until release is closed. It cancels the attempt and
// returns how much later the call returned.
func stick(t *testing.T, p *Prober, release <-chan struct{}) (late time.Duration) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	stop := servetest.Late(ctx)
	_, err := perform(ctx, newAttempt(p), func(*session) (int, error) {
		cancel()
		<-release
		return 1, nil
	})
	late = stop()
	if !errors.Is(err, context.Canceled) {
		t.Errorf("perform = %v, want that it was given up", err)
	}
	return late
}

// TestAbandoned: a driver that does not notice its closed connection is left behind and counted until it ends. After several of them, no
// new attempt begins.
func TestAbandoned(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		p := start(t, server{}).prober(t, config.Strict)
		release := make(chan struct{})
		free := sync.OnceFunc(func() { close(release) })
		t.Cleanup(free)
		for i := range maxAbandoned {
			if late := stick(t, p, release); late > lateness {
				t.Errorf("returned %v after its end, at most %v are allowed", late, lateness)
			}
			if n := p.Abandoned(); n != i+1 {
				t.Errorf("%d abandoned, want %d", n, i+1)
			}
		}
		s := stream(t, p, time.Minute)
		for range 3 {
			if a := p.Availability(within(t, time.Minute)); a.Reason != dial.ProviderHung || a.Phase != dial.PhaseNone || a.Up {
				t.Errorf("with a driver that is stuck: %+v, want reason provider_hung and no attempt", a)
			}
			if v := verdict(s.Health(within(t, time.Minute))); v != "unknown, fresh false, provider_hung" {
				t.Errorf("verdict of a stream whose driver is stuck = %q", v)
			}
		}
		if n := p.Abandoned(); n != maxAbandoned {
			t.Errorf("%d abandoned, want %d and no more", n, maxAbandoned)
		}
		free()
		wantNothingLeft(t, p)
		if a := p.Availability(within(t, time.Minute)); !a.Up {
			t.Errorf("once the driver is back: %v", a.Err)
		}
		eventually(t, s, "level 0, fresh true")
	})
}

// interrupted is a context that has ended, but has not yet called its AfterFuncs, as in a process that gets no processor time at that
// moment.
type interrupted struct {
	context.Context
	done chan struct{}
}

func (i interrupted) Done() <-chan struct{}             { return i.done }
func (interrupted) AfterFunc(func()) (stop func() bool) { return func() bool { return true } }

func (i interrupted) Err() error {
	select {
	case <-i.done:
		return context.DeadlineExceeded
	default:
		return nil
	}
}

// TestNothingIsLeftWhereTheDeadlineIsInterrupted abandons an attempt before its connection is closed. Two goroutines and the connection
// once stayed for as long as the server was silent.
func TestNothingIsLeftWhereTheDeadlineIsInterrupted(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		asked, hungUp := make(chan struct{}), make(chan struct{})
		f := start(t, server{handler: handler{query: func(ctx context.Context, _ *tdsserver.Session, _ tdsserver.Request) tdsserver.Response {
			close(asked)
			<-ctx.Done()
			close(hungUp)
			return tdsserver.Response{}
		}}})
		p := f.prober(t, config.Strict)
		ctx := interrupted{t.Context(), make(chan struct{})}
		go func() {
			<-asked
			close(ctx.done)
		}()
		if a := p.Availability(ctx); a.Up || a.Reason != dial.QueryTimeout {
			t.Errorf("Availability = %+v, want a time-out of the query", a)
		}
		select {
		case <-hungUp:
		case <-time.After(10 * time.Second):
			t.Error("the connection is still open")
		}
		wantNothingLeft(t, p)
	})
}
