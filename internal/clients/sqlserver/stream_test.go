package sqlserver

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/sqlengine"
	"github.com/hypervigil/hypervigil/internal/lab/tdsserver"
	"github.com/hypervigil/hypervigil/internal/lab/wire"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// stream returns a stream with a health check's timeout that is short enough for a test.
func stream(t *testing.T, p *Prober, timeout time.Duration) *Stream {
	t.Helper()
	s := NewStream(p, 0)
	s.timeout, s.interval = timeout, timeout/3
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
		if h := s.Health(t.Context()); h.Err == nil || h.Known {
			t.Errorf("after Close: %+v", h)
		}
	})
	return s
}

// verdict returns a Health on one line.
func verdict(h Health) string {
	level, reason := "unknown", ""
	if h.Known {
		level = fmt.Sprintf("level %d", h.Level)
	}
	if h.Err != nil {
		reason = ", " + string(h.Err.Reason)
	}
	return fmt.Sprintf("%s, fresh %t%s", level, h.Fresh, reason)
}

// eventually repeats the query until it returns the wanted result.
func eventually(t *testing.T, s *Stream, want string) Health {
	t.Helper()
	for end := time.Now().Add(30 * time.Second); ; time.Sleep(5 * time.Millisecond) {
		h := s.Health(within(t, 2*time.Second))
		if got := verdict(h); got == want {
			return h
		} else if time.Now().After(end) {
			t.Fatalf("verdict = %q (%v), want %q", got, h.Err, want)
		}
	}
}

// set returns a result of sp_server_diagnostics with the states of system, resource and query_processing, followed by those of an
// availability group with a misleading name.
func set(states ...int64) tdsserver.Result {
	out := tdsserver.Result{Columns: []tdsserver.Column{
		{Name: "creation_time", Type: tdsserver.DateTime},
		{Name: "component_type", Type: tdsserver.NVarChar},
		{Name: "component_name", Type: tdsserver.NVarChar},
		{Name: "state", Type: tdsserver.BigInt},
		{Name: "state_desc", Type: tdsserver.NVarChar},
		{Name: "data", Type: tdsserver.NVarChar},
		{Name: "one more", Type: tdsserver.NVarChar},
	}}
	row := func(kind, name string, state int64, data any) {
		out.Rows = append(out.Rows, []any{started(), kind, name, state, "", data, nil})
	}
	row("Always On:AvailabilityGroup", "system", 3, "<x/>")
	for i, name := range []string{"system", "resource", "query_processing"} {
		row("instance", name, states[i], `<d maxWorkers="512"/>`)
	}
	row("instance", "io_subsystem", 1, nil)
	row("instance", "events", 0, nil)
	return out
}

// sets returns the results that a test sends.
func sets(first tdsserver.Result, rest <-chan tdsserver.Result) tdsserver.Response {
	first.More = func(ctx context.Context) (tdsserver.Result, bool) {
		select {
		case r, ok := <-rest:
			return r, ok
		case <-ctx.Done():
			return tdsserver.Result{}, false
		}
	}
	return tdsserver.Response{Results: []tdsserver.Result{first}}
}

// TestStream: each set of a connection is available at once, before the next one arrives.
func TestStream(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		rest := make(chan tdsserver.Result)
		texts := make(chan string, 10)
		h := handler{query: func(_ context.Context, _ *tdsserver.Session, r tdsserver.Request) tdsserver.Response {
			texts <- r.Text
			return sets(set(1, 2, 1), rest)
		}}
		s := stream(t, start(t, server{handler: h}).prober(t, config.Strict), time.Minute)
		got := s.Health(within(t, 10*time.Second))
		if v := verdict(got); v != "level 0, fresh true" {
			t.Fatalf("verdict = %q (%v)", v, got.Err)
		}
		want := []Component{
			{"system", ComponentClean, 0, map[string]float64{"maxworkers": 512}},
			{"resource", ComponentWarning, 0, map[string]float64{"maxworkers": 512}},
			{"query_processing", ComponentClean, 0, map[string]float64{"maxworkers": 512}},
			{"io_subsystem", ComponentClean, 0, map[string]float64{}},
			{"events", ComponentUnknown, 0, nil},
		}
		if diff := cmp.Diff(want, got.Set.Components); diff != "" {
			t.Errorf("set (-want +got)\n%s", diff)
		}
		if age := time.Since(got.Set.Received); age < 0 || age > time.Minute {
			t.Errorf("received %v ago", age)
		}
		for _, tt := range []struct {
			set  tdsserver.Result
			want string
			rows [3]int // number of sets with an error in system, resource and query_processing
		}{
			{set(1, 1, 3), "level 5, fresh true", [3]int{0, 0, 1}},
			{set(1, 3, 3), "level 4, fresh true", [3]int{0, 1, 2}},
			{set(3, 3, 1), "level 3, fresh true", [3]int{1, 2, 0}},
			{set(0, 3, 1), "unknown, fresh true", [3]int{0, 3, 0}},
			{set(1, 1, 7), "unknown, fresh true", [3]int{}},
			{set(1, 1, 1), "level 0, fresh true", [3]int{}},
		} {
			before := got.Set.Received
			time.Sleep(time.Second)
			rest <- tt.set
			for end := time.Now().Add(30 * time.Second); got.Set.Received.Equal(before) && time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
				got = s.Health(within(t, 2*time.Second))
			}
			if v := verdict(got); v != tt.want {
				t.Errorf("verdict = %q (%v), want %q", v, got.Err, tt.want)
			}
			for i, name := range []string{"system", "resource", "query_processing"} {
				if n := got.Set.Components[i].ErrorSets; got.Set.Components[i].Name != name || n != tt.rows[i] {
					t.Errorf("%s: %d sets in a row call it an error, want %d", name, n, tt.rows[i])
				}
			}
		}
		if text := <-texts; text != "EXEC sys.sp_server_diagnostics @repeat_interval = 20" || len(texts) > 0 {
			t.Errorf("asked %q and %d more", text, len(texts))
		}
	})
}

// TestErrorsInARow: sets are not consecutive if there was too much time between them.
func TestErrorsInARow(t *testing.T) {
	t.Parallel()
	began := time.Unix(1_700_000_000, 0)
	var last Set
	for _, tt := range []struct {
		after time.Duration
		state ComponentState
		want  int
	}{
		{0, ComponentError, 1},
		{10 * time.Second, ComponentError, 2},
		{40 * time.Second, ComponentError, 3}, // 30 s later, still fresh
		{71 * time.Second, ComponentError, 1}, // 31 s later
		{80 * time.Second, ComponentWarning, 0},
		{90 * time.Second, ComponentError, 1},
		{100 * time.Second, ComponentUnknown, 0},
	} {
		next := Set{Received: began.Add(tt.after), Components: []Component{{Name: "news", State: ComponentError}, {Name: ComponentSystem, State: tt.state}}}
		if tt.after == 10*time.Second {
			next.Components = append(next.Components, Component{Name: ComponentResource, State: ComponentError})
		}
		next.countErrors(last, 30*time.Second)
		if got := next.Components[1].ErrorSets; got != tt.want {
			t.Errorf("after %v: %d in a row, want %d", tt.after, got, tt.want)
		}
		if tt.after == 10*time.Second && next.Components[2].ErrorSets != 1 {
			t.Errorf("a component that was not there before: %d in a row, want 1", next.Components[2].ErrorSets)
		}
		last = next
	}
}

// TestStreamOfTheEngine runs the stream against the simulated instance.
func TestStreamOfTheEngine(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		m := &model{more: func(s *sqlengine.Snapshot) { s.Diagnostics = map[string]string{"resource": "error"} }}
		s := NewStream(start(t, server{model: m}).prober(t, config.Mandatory), 20*time.Second)
		defer s.Close()
		if s.interval != 6*time.Second {
			t.Errorf("a set every %v, want a third of the time-out in whole seconds", s.interval)
		}
		h := s.Health(within(t, 10*time.Second))
		if v := verdict(h); v != "level 4, fresh true" {
			t.Fatalf("verdict = %q (%v)", v, h.Err)
		}
		for _, c := range h.Set.Components {
			if c.Name == ComponentResource && (c.Values["Available Physical Memory"] != 4<<30 || c.Values["outofmemoryexceptions"] != 1) {
				t.Errorf("figures of resource = %v", c.Values)
			}
		}
	})
}

// kept is a listener that stores its connections, so that a test can close them.
type kept struct {
	net.Listener
	mu    sync.Mutex
	conns []net.Conn
}

func (k *kept) Accept() (net.Conn, error) {
	c, err := k.Listener.Accept()
	if err == nil {
		k.mu.Lock()
		k.conns = append(k.conns, c)
		k.mu.Unlock()
	}
	return c, err
}

// kill closes the present connections and returns the number of all there ever were.
func (k *kept) kill() int {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, c := range k.conns {
		c.Close()
	}
	return len(k.conns)
}

// TestStreamSurvivesAKilledConnection: the last set remains valid, and the next call opens another connection.
func TestStreamSurvivesAKilledConnection(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l := &kept{Listener: listen(t)}
		h := handler{query: func(context.Context, *tdsserver.Session, tdsserver.Request) tdsserver.Response {
			return sets(set(1, 3, 1), nil)
		}}
		s := stream(t, start(t, server{handler: h, listener: l}).prober(t, config.Strict), time.Minute)
		first := eventually(t, s, "level 4, fresh true")
		for want := 1; want < 4; want++ {
			if n := l.kill(); n != want {
				t.Errorf("%d connections, want %d", n, want)
			}
			s.mu.Lock()
			r := s.run
			s.mu.Unlock()
			for end := false; !end; time.Sleep(time.Millisecond) { // the reader notices by itself
				s.mu.Lock()
				end = r.ended
				s.mu.Unlock()
			}
			// The set from the closed connection is still fresh, but not current.
			s.mu.Lock()
			next := &run{attempt: newAttempt(s.prober), ready: make(chan struct{})}
			s.mu.Unlock()
			if h := s.evaluate(within(t, time.Nanosecond), next); !h.Fresh || h.Current {
				t.Errorf("on another connection: fresh %t, current %t, want fresh and of the one before", h.Fresh, h.Current)
			}
			if h := s.evaluate(within(t, time.Nanosecond), r); !h.Fresh || h.Current {
				t.Errorf("on the one that ended: fresh %t, current %t, want fresh and not current", h.Fresh, h.Current)
			}
			if r.err.Reason != dial.Protocol || r.err.Phase != dial.PhaseQuery {
				t.Errorf("ended with %v (%s)", r.err, r.err.Reason)
			}
			newest := eventually(t, s, "level 4, fresh true")
			if !newest.Set.Received.After(first.Set.Received) {
				t.Error("no new set of the new connection")
			}
			first = newest
		}
		if !first.Current {
			t.Error("a set of the connection that stands is not called current")
		}
	})
}

// TestStreamOpensNoSecondConnection for calls at the same time.
func TestStreamOpensNoSecondConnection(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l := &kept{Listener: listen(t)}
		s := stream(t, start(t, server{listener: l}).prober(t, config.Strict), time.Minute)
		var all sync.WaitGroup
		for range 20 {
			all.Go(func() {
				h := s.Health(within(t, 10*time.Second))
				if v := verdict(h); v != "level 0, fresh true" {
					t.Errorf("verdict = %q (%v)", v, h.Err)
				}
			})
		}
		all.Wait()
		if n := l.kill(); n != 1 {
			t.Errorf("%d connections, want 1", n)
		}
	})
}

// TestStreamIsClosedWhenNobodyAsks: it closes after five missed calls and can be opened again.
func TestStreamIsClosedWhenNobodyAsks(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		over := make(chan struct{}, 10)
		h := handler{query: func(ctx context.Context, _ *tdsserver.Session, _ tdsserver.Request) tdsserver.Response {
			first := set(1, 1, 1)
			first.More = func(ctx context.Context) (tdsserver.Result, bool) {
				<-ctx.Done()
				over <- struct{}{}
				return tdsserver.Result{}, false
			}
			return tdsserver.Response{Results: []tdsserver.Result{first}}
		}}
		s := stream(t, start(t, server{handler: h}).prober(t, config.Strict), time.Minute)
		s.minGap = 400 * time.Millisecond
		for range 2 {
			var last time.Time
			for range 4 {
				last = time.Now()
				if v := verdict(s.Health(within(t, 10*time.Second))); v != "level 0, fresh true" {
					t.Errorf("verdict = %q", v)
				}
				time.Sleep(s.minGap / 10)
			}
			<-over
			if after := time.Since(last); after < (maxMissedCalls-1)*s.minGap {
				t.Errorf("closed %v after the last call, want %v", after, maxMissedCalls*s.minGap)
			}
		}
	})
}

// TestStreamLevels checks the level for each fault of an instance that sends no sets.
func TestStreamLevels(t *testing.T) {
	refuse := func(number int32) server {
		return server{handler: handler{login: func(context.Context, tdsserver.Login) *tdsserver.Error {
			return &tdsserver.Error{Number: number, Class: 16, State: 1, Message: "No."}
		}}}
	}
	hang := func(ctx context.Context) { <-ctx.Done() }
	for _, tt := range []struct {
		name   string
		server server
		want   string
		forbid string // never the result within twice the timeout
	}{
		{"wrong password", refuse(18456), "unknown, fresh false, auth", "level"},
		{"paused", refuse(17142), "unknown, fresh false, other", "level"},
		{"starting", refuse(17187), "unknown, fresh false, other", "level"},
		{"being stopped", refuse(17188), "unknown, fresh false, other", "level"},
		{"no thread left", refuse(17189), "level 2, fresh false, other", ""},
		{"login hangs", server{handler: handler{login: func(ctx context.Context, _ tdsserver.Login) *tdsserver.Error { hang(ctx); return nil }}}, "level 2, fresh false, login_timeout", ""},
		{"hangs at accept", server{stage: func(ctx context.Context, s tdsserver.Stage) error {
			if s == tdsserver.Accepted {
				hang(ctx)
			}
			return ctx.Err()
		}}, "level 2, fresh false, tls_timeout", ""},
		{"no set", server{handler: handler{query: func(ctx context.Context, _ *tdsserver.Session, _ tdsserver.Request) tdsserver.Response {
			hang(ctx)
			return tdsserver.Response{}
		}}}, "level 2, fresh false, query_timeout", ""},
		{"not granted", server{model: &model{more: func(s *sqlengine.Snapshot) { s.Lacks = sqlengine.ServerState }}}, "unknown, fresh false, permission", "level"},
		{"no procedure", server{handler: handler{query: func(context.Context, *tdsserver.Session, tdsserver.Request) tdsserver.Response {
			return tdsserver.Fail(&tdsserver.Error{Number: 2812, Class: 16, State: 62, Message: "Could not find stored procedure."})
		}}}, "unknown, fresh false, other", "level"},
		{"of another shape", server{handler: handler{query: func(context.Context, *tdsserver.Session, tdsserver.Request) tdsserver.Response {
			r := set(1, 1, 1)
			for i := range r.Rows {
				r.Rows[i] = r.Rows[i][:3]
			}
			r.Columns = r.Columns[:3]
			return sets(r, nil)
		}}}, "unknown, fresh false, protocol", "level"},
		{"ends by itself", server{handler: handler{query: func(context.Context, *tdsserver.Session, tdsserver.Request) tdsserver.Response {
			r := set(1, 1, 1)
			r.Rows = nil
			return tdsserver.Response{Results: []tdsserver.Result{r}}
		}}}, "unknown, fresh false, protocol", "level"},
		{"hangs up", server{handler: handler{query: func(context.Context, *tdsserver.Session, tdsserver.Request) tdsserver.Response {
			return tdsserver.Response{HangUp: true}
		}}}, "level 2, fresh false, protocol", ""},
	} {
		virtual.Run(t, tt.name, func(t *testing.T) {
			const timeout = 300 * time.Millisecond
			s := stream(t, start(t, tt.server).prober(t, config.Strict), timeout)
			eventually(t, s, tt.want)
			for end := time.Now().Add(2 * timeout); tt.forbid != "" && time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
				v := verdict(s.Health(within(t, time.Second)))
				if strings.HasPrefix(v, tt.forbid) {
					t.Fatalf("verdict = %q", v)
				}
			}
		})
	}
}

// TestWhatIsNoSilence: if SQL Server answers with an error, it is not silent. If it closes the connection, it is.
func TestWhatIsNoSilence(t *testing.T) {
	t.Parallel()
	p := fixture{addr: "127.0.0.1:1433"}.prober(t, config.Strict)
	for _, tt := range []struct {
		err, last error // of the attempt and of its connection
		want      bool
	}{
		{fmt.Errorf("dial: %w", errRouted), nil, false},
		{fmt.Errorf("%w: 3 columns", errShape), net.ErrClosed, false},
		{errTooLarge, errTooLarge, false},
		{errors.New("the driver's own words"), errTooLarge, false},
		{errStreamEnded, nil, false},
		{errStreamEnded, io.EOF, true},
		{io.EOF, io.EOF, true},
		{syscall.ECONNRESET, syscall.ECONNRESET, true},
	} {
		a := newAttempt(p)
		a.progress.connected()
		a.progress.enterQuery()
		a.progress.lastErr = tt.last
		e := a.classify(t.Context(), tt.err)
		if got := isSilence(e); got != tt.want || e.Reason != dial.Protocol {
			t.Errorf("%v after %v: silence %t, reason %q, want %t and protocol", tt.err, tt.last, got, e.Reason, tt.want)
		}
	}
}

// TestStreamAndTheNetwork: a closed port is level 1 at once, even while the last set is fresh. A computer that does not respond has no
// level, however long that lasts, and also has none at the moment it responds again.
func TestStreamAndTheNetwork(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		port := virtual.Port(t, wire.Answering)
		const timeout = 600 * time.Millisecond
		var mute atomic.Bool // once a set was seen
		h := handler{query: func(ctx context.Context, _ *tdsserver.Session, _ tdsserver.Request) tdsserver.Response {
			if !mute.Load() {
				return sets(set(1, 1, 1), nil)
			}
			<-ctx.Done()
			return tdsserver.Response{}
		}}
		f := start(t, server{handler: h, listener: port})
		s := stream(t, f.prober(t, config.Strict), timeout)
		eventually(t, s, "level 0, fresh true")
		mute.Store(true)
		behave := func(b wire.Behaviour) {
			t.Helper()
			if err := port.Set(b); err != nil {
				t.Skip(err)
			}
		}
		behave(wire.Refusing)
		if got := verdict(s.Health(within(t, 5*time.Second))); !strings.HasPrefix(got, "level 1") {
			// The reader may not have noticed yet. Then the next call checks again.
			eventually(t, s, "level 1, fresh true, tcp_refused")
		}
		eventually(t, s, "level 1, fresh false, tcp_refused")
		behave(wire.Unanswered)
		for end := time.Now().Add(3 * timeout); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
			if v := verdict(s.Health(within(t, 4*connectTime))); strings.HasPrefix(v, "level 2") {
				t.Fatalf("verdict = %q of a machine that does not answer", v)
			}
		}
		back := time.Now()
		behave(wire.Answering)
		for ; ; time.Sleep(10 * time.Millisecond) {
			v := verdict(s.Health(within(t, 4*connectTime)))
			if strings.HasPrefix(v, "level 2") {
				if after := time.Since(back); after < timeout {
					t.Errorf("verdict = %q %v after the machine came back, want none before %v", v, after, timeout)
				}
				break
			}
			if time.Since(back) > 30*time.Second {
				t.Fatalf("verdict = %q, want level 2 of one that gives no set", v)
			}
		}
		behave(wire.Hung)
		eventually(t, s, "level 2, fresh false, tls_timeout")
	})
}

// TestRefusedPortIsNoEvidenceAboutTheProcess: a hanging SQL Server with a full accept queue refuses connections like one that has ended. An open
// or closed existing connection shows the difference, or Windows reports it.
func TestRefusedPortIsNoEvidenceAboutTheProcess(t *testing.T) {
	const timeout = 600 * time.Millisecond
	windows := func(p Process) func(context.Context) Process { return func(context.Context) Process { return p } }
	for name, tt := range map[string]struct {
		behaviour wire.Behaviour
		process   func(context.Context) Process
		kind      kind
		before    bool // the stream ran before
		want      string
	}{
		"hangs with a full queue, and our connection stands": {wire.Full, nil, kindUnknown, true, "level 2, fresh false, tcp_refused"},
		"hangs with a full queue, and Windows sees it run":   {wire.Full, windows(ProcessRuns), kindUnknown, false, "level 2, fresh false, tcp_refused"},
		"Windows sees no process":                            {wire.Refusing, windows(ProcessGone), kindUnknown, false, "level 1, fresh false, tcp_refused"},
		"another guest runs the process":                     {wire.Full, windows(ProcessGone), kindClustered, false, "unknown, fresh false, tcp_refused"},
		"our connection was ended":                           {wire.Refusing, nil, kindUnknown, true, "level 1, fresh false, tcp_refused"},
		"our connection was ended, and Windows starts it":    {wire.Refusing, windows(ProcessUnknown), kindUnknown, true, "level 1, fresh false, tcp_refused"},
	} {
		virtual.Run(t, name, func(t *testing.T) {
			port := virtual.Port(t, wire.Answering)
			h := handler{query: func(context.Context, *tdsserver.Session, tdsserver.Request) tdsserver.Response {
				return sets(set(1, 1, 1), nil)
			}}
			p := start(t, server{handler: h, listener: port}).prober(t, config.Strict)
			p.kind.Store(tt.kind)
			s := stream(t, p, timeout)
			s.UseProcessSource(tt.process)
			if tt.before {
				eventually(t, s, "level 0, fresh true")
			}
			if err := port.Set(tt.behaviour); err != nil {
				t.Skip(err)
			}
			eventually(t, s, tt.want)
			for range 5 { // it does not change
				if got := verdict(s.Health(within(t, 2*time.Second))); got != tt.want {
					t.Errorf("then %q, want %q", got, tt.want)
				}
			}
		})
	}
	virtual.Run(t, "nobody knows", func(t *testing.T) {
		port := virtual.Port(t, wire.Answering)
		s := stream(t, start(t, server{listener: port}).prober(t, config.Strict), timeout)
		if err := port.Set(wire.Refusing); err != nil {
			t.Skip(err)
		}
		for end := time.Now().Add(3 * timeout); time.Now().Before(end); time.Sleep(timeout / 10) {
			if got := verdict(s.Health(within(t, 2*time.Second))); got != "unknown, fresh false, tcp_refused" {
				t.Fatalf("verdict = %q, want none: it may be stopped, and it may hang", got)
			}
		}
	})
}

// TestASilentStream: a SQL Server that accepts no logins is silent if its sets stopped on a connection that is still open. If that
// connection was closed, it is not, because existing clients may still be served.
func TestASilentStream(t *testing.T) {
	for name, killed := range map[string]bool{"it hangs": false, "its connection was killed": true} {
		virtual.Run(t, name, func(t *testing.T) {
			port := virtual.Port(t, wire.Answering)
			l := &kept{Listener: port}
			h := handler{query: func(context.Context, *tdsserver.Session, tdsserver.Request) tdsserver.Response {
				return sets(set(1, 1, 1), nil)
			}}
			const timeout = 2 * time.Second
			s := stream(t, start(t, server{handler: h, listener: l}).prober(t, config.Strict), timeout)
			if h := eventually(t, s, "level 0, fresh true"); h.Silent {
				t.Fatal("silent at the first set")
			}
			if killed {
				l.kill()
			}
			if err := port.Set(wire.Hung); err != nil {
				t.Skip(err)
			}
			if h := eventually(t, s, "level 2, fresh false, tls_timeout"); h.Silent == killed || h.Set.Received.IsZero() {
				t.Errorf("silent = %t since %s, want %t", h.Silent, h.Set.Received, !killed)
			}
			if err := port.Set(wire.Answering); err != nil {
				t.Fatal(err)
			}
			if h := eventually(t, s, "level 0, fresh true"); h.Silent {
				t.Error("silent with a new set")
			}
		})
	}
}

// TestASilentStreamSpeaksAgain: after a hang, SQL Server serves existing clients first and has no thread for new logins. If it counted as
// silent until a new login succeeds, a working SQL Server would be ended.
func TestASilentStreamSpeaksAgain(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		var full atomic.Bool
		rest := make(chan tdsserver.Result)
		h := handler{
			login: func(ctx context.Context, _ tdsserver.Login) *tdsserver.Error {
				if full.Load() {
					<-ctx.Done()
				}
				return nil
			},
			query: func(context.Context, *tdsserver.Session, tdsserver.Request) tdsserver.Response {
				return sets(set(1, 1, 1), rest)
			},
		}
		const timeout = 2 * time.Second
		s := stream(t, start(t, server{handler: h}).prober(t, config.Strict), timeout)
		eventually(t, s, "level 0, fresh true")
		full.Store(true)
		if h := eventually(t, s, "level 2, fresh false, login_timeout"); !h.Silent {
			t.Error("not silent where the sets ceased")
		}
		for range 2 { // twice, because the same connection counts again
			rest <- set(1, 3, 1)
			if h := eventually(t, s, "level 4, fresh true"); h.Silent || !h.Current {
				t.Errorf("silent %t, current %t with a set on the first connection", h.Silent, h.Current)
			}
			if h := eventually(t, s, "level 2, fresh false, login_timeout"); !h.Silent {
				t.Error("not silent where the sets ceased again")
			}
		}
		s.mu.Lock()
		s.silentRun.attempt.tracker.CloseAll()
		s.mu.Unlock()
		for end := time.Now().Add(30 * time.Second); s.Health(within(t, 100*time.Millisecond)).Silent; time.Sleep(10 * time.Millisecond) {
			if time.Now().After(end) {
				t.Fatal("silent although nobody listens any more")
			}
		}
	})
}

// TestTheStreamFollowsTheName to another computer. The old one may still run under another name, and neither its sets nor its silence are
// about this instance.
func TestTheStreamFollowsTheName(t *testing.T) {
	for name, silent := range map[string]bool{"one that speaks": false, "one that is silent": true} {
		virtual.Run(t, name, func(t *testing.T) {
			var mute atomic.Bool
			h := handler{query: func(ctx context.Context, _ *tdsserver.Session, _ tdsserver.Request) tdsserver.Response {
				if !mute.Load() {
					return sets(set(3, 1, 1), nil)
				}
				<-ctx.Done()
				return tdsserver.Response{}
			}}
			timeout := time.Minute
			if silent {
				timeout = time.Second
			}
			s := stream(t, start(t, server{handler: h}).prober(t, config.Strict), timeout)
			eventually(t, s, "level 3, fresh true")
			mute.Store(true)
			if silent {
				for end := time.Now().Add(30 * time.Second); !s.Health(within(t, 100*time.Millisecond)).Silent; time.Sleep(10 * time.Millisecond) {
					if time.Now().After(end) {
						t.Fatal("never silent")
					}
				}
			}
			here := s.resolve
			s.resolve = func(context.Context) ([]netip.Addr, error) { return nil, errors.New("no name server") }
			if h := s.Health(within(t, 100*time.Millisecond)); h.Silent != silent || h.Set.Received.IsZero() {
				t.Errorf("where the name server fails: silent %t, last set at %s", h.Silent, h.Set.Received)
			}
			elsewhere := func(context.Context) ([]netip.Addr, error) {
				return []netip.Addr{netip.MustParseAddr("192.0.2.1")}, nil
			}
			s.resolve = elsewhere
			if h := s.Health(within(t, 100*time.Millisecond)); h.Silent || h.Fresh || h.Current || h.Known || h.Err == nil {
				t.Errorf("of another machine: %+v", h)
			}
			s.resolve = here
			if h := s.Health(within(t, 100*time.Millisecond)); h.Silent != silent || h.Set.Received.IsZero() {
				t.Errorf("after one answer without its address: silent %t, last set at %s", h.Silent, h.Set.Received)
			}
			s.resolve = elsewhere
			s.mu.Lock()
			s.addressChangedAt = time.Now().Add(-s.interval)
			s.mu.Unlock()
			if h := s.Health(within(t, 100*time.Millisecond)); h.Silent || h.Fresh || h.Current || !h.Set.Received.IsZero() {
				t.Errorf("of another machine for long: %+v", h)
			}
		})
	}
}

// TestLoginIsNoEvidenceOfHealth: an instance that accepts logins and answers no query is silent.
func TestLoginIsNoEvidenceOfHealth(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		var mute, asked atomic.Bool
		rest := make(chan tdsserver.Result)
		h := handler{query: func(ctx context.Context, _ *tdsserver.Session, _ tdsserver.Request) tdsserver.Response {
			if !mute.Load() {
				return sets(set(1, 1, 1), rest)
			}
			asked.Store(true)
			<-ctx.Done()
			return tdsserver.Response{}
		}}
		s := stream(t, start(t, server{handler: h}).prober(t, config.Strict), time.Second)
		eventually(t, s, "level 0, fresh true")
		for mute.Store(true); !asked.Load(); time.Sleep(10 * time.Millisecond) {
			s.Health(within(t, 100*time.Millisecond))
		}
		for range 30 { // over several connections
			if h := s.Health(within(t, 100*time.Millisecond)); !h.Silent {
				t.Fatalf("not silent with no set since %s: %v", h.Set.Received, h.Err)
			}
		}
		s.mu.Lock()
		if p := s.idleTimeout(); p < maxMissedCalls*firstGap {
			t.Errorf("given up after %s without a question, and there is no second one to be had", p)
		}
		s.idle.Stop() // as if it had expired, set before the silence
		s.mu.Unlock()
		s.closeIfIdle()
		s.mu.Lock()
		if s.run == nil || !s.idle.Stop() {
			t.Error("closed too early, or never to be closed")
		}
		s.mu.Unlock()
		rest <- set(1, 1, 1) // the first connection is still used, whichever login followed
		if h := eventually(t, s, "level 0, fresh true"); h.Silent || !h.Current {
			t.Errorf("silent %t, current %t with a set on the first connection", h.Silent, h.Current)
		}
	})
}

// TestCallersWithoutTime get no level, and do not keep other callers from getting one. Neither the port nor the progress of an attempt
// shows anything in such a short time.
func TestCallersWithoutTime(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		over, cancel := context.WithCancel(t.Context())
		cancel()
		h := handler{query: func(ctx context.Context, _ *tdsserver.Session, _ tdsserver.Request) tdsserver.Response {
			<-ctx.Done()
			return tdsserver.Response{}
		}}
		s := stream(t, start(t, server{handler: h}).prober(t, config.Strict), time.Second)
		eventually(t, s, "level 2, fresh false, query_timeout")
		type row struct{ dueSince, acceptingSince time.Time }
		seen := func() row {
			s.mu.Lock()
			defer s.mu.Unlock()
			return row{s.dueSince, s.acceptingSince}
		}
		before := seen()
		for range 2 {
			for ended := false; !ended; time.Sleep(time.Millisecond) { // so that the next call comes while an attempt begins
				s.mu.Lock()
				ended = s.run.ended
				s.mu.Unlock()
			}
			for _, ctx := range []context.Context{over, within(t, time.Millisecond)} {
				if h := s.Health(ctx); h.Known {
					t.Errorf("verdict of a caller without time = %q", verdict(h))
				}
			}
			if after := seen(); after != before {
				t.Fatalf("owing and accepting since %v after a caller without time, want %v", after, before)
			}
		}
		eventually(t, s, "level 2, fresh false, query_timeout")
		if after := seen(); after != before {
			t.Errorf("owing and accepting since %v in the end, want %v", after, before)
		}
	})
}

// TestFigures reads the data of SQL Server, and tolerates invalid data.
func TestFigures(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		data string
		want map[string]float64
	}{
		{`<system systemCpuUtilization="11" BadPagesDetected="2" sickSpinlockType="none" LastBadPageAddress="0x0"><x systemCpuUtilization="99"/></system>`, map[string]float64{"systemcpuutilization": 11, "badpagesdetected": 2}},
		{`<?xml version="1.0" encoding="utf-16"?><r a="1"/>`, map[string]float64{"a": 1}},
		{`<resource a="1"><memoryReport><entry description="Working Set" value="7"/><entry description="x" value="y"/><entry value="3`, map[string]float64{"a": 1, "Working Set": 7}},
		{`<q a="1"` + strings.Repeat(" ", maxData) + `b="2"/>`, map[string]float64{}},
		{"", map[string]float64{}},
		{"no xml", map[string]float64{}},
		{`<a b="1"><c></a>`, map[string]float64{"b": 1}},
	} {
		if diff := cmp.Diff(tt.want, parseValues(tt.data)); diff != "" {
			t.Errorf("parseValues(%.80q) (-want +got)\n%s", tt.data, diff)
		}
	}
}

func FuzzFigures(f *testing.F) {
	f.Add(`<system systemCpuUtilization="11"><entry description="Working Set" value="7"/></system>`)
	f.Add(`<?xml version="1.0" encoding="utf-16"?><!DOCTYPE x [<!ENTITY a "b">]><r a="&a;"/>`)
	f.Fuzz(func(_ *testing.T, data string) { parseValues(data) })
}

// TestTooLargeAnAnswer: an endless answer is cut off, and the error names the limit.
func TestTooLargeAnAnswer(t *testing.T) {
	t.Parallel()
	big := tdsserver.Result{
		Columns: []tdsserver.Column{{Name: "x", Type: tdsserver.NVarChar}},
		Rows:    [][]any{{strings.Repeat("x", 1<<20)}},
	}
	h := handler{query: func(context.Context, *tdsserver.Session, tdsserver.Request) tdsserver.Response {
		first := big
		first.More = func(ctx context.Context) (tdsserver.Result, bool) { return big, ctx.Err() == nil }
		return tdsserver.Response{Results: []tdsserver.Result{first}}
	}}
	p := start(t, server{handler: h}).prober(t, config.Strict)
	p.config.PacketSize = 16000 // four times the default, because each packet costs system calls, which are slow under Wine
	_, failures := p.DatabaseReport(within(t, time.Minute))
	if diff := cmp.Diff([]string{"log in: protocol"}, parts(failures)); diff != "" || !strings.Contains(failures[0].Error(), "64 MiB") {
		t.Errorf("missing (-want +got)\n%s\n%v", diff, failures)
	}
	wantNothingLeft(t, p)
}

// TestALateSetIsReportedOnce: SQL Server sends one set, and later a second one.
func TestALateSetIsReportedOnce(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		rest := make(chan tdsserver.Result)
		h := handler{query: func(context.Context, *tdsserver.Session, tdsserver.Request) tdsserver.Response {
			return sets(set(1, 1, 1), rest)
		}}
		s := stream(t, start(t, server{handler: h}).prober(t, config.Strict), time.Minute)
		s.interval = 50 * time.Millisecond
		late := make(chan struct{}, 10)
		s.OnLate(func() { late <- struct{}{} })
		if got := s.Health(within(t, time.Minute)); got.Set.Received.IsZero() {
			t.Fatalf("no set: %v", got.Err)
		}
		<-late
		rest <- set(1, 1, 1)
		<-late
		if len(late) > 0 {
			t.Errorf("%d more calls, want one for each set", len(late))
		}
	})
}
