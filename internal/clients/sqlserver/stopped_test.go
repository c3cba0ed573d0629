package sqlserver

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/wire"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// TestASilentPort: Windows Firewall drops connections to a closed port, which then looks like a dead guest. Only the guest knows better, and
// it is not asked while the port answers.
func TestASilentPort(t *testing.T) {
	const timeout = 3 * time.Second
	for _, tt := range []struct {
		name      string
		process   Process
		clustered bool
		want      dial.Reason
		asked     int32
	}{
		{"the process has ended", ProcessGone, false, dial.Refused, 1},
		{"the process runs", ProcessRuns, false, dial.TCPTimeout, 1},
		{"the guest does not answer either", ProcessUnknown, false, dial.TCPTimeout, 1},
		{"another guest may run the instance", ProcessGone, true, dial.TCPTimeout, 0},
	} {
		virtual.Run(t, tt.name, func(t *testing.T) {
			g := newGuest(t)
			p := g.fixture.prober(t, config.Strict)
			var asked atomic.Int32
			p.UseProcessSource(func(ctx context.Context) Process {
				asked.Add(1)
				if tt.process == ProcessUnknown {
					<-ctx.Done()
				}
				return tt.process
			})
			if a := p.Availability(within(t, timeout)); !a.Up {
				t.Fatalf("at first: %+v", a)
			}
			p.kind.Store(kindOf(Info{IsClustered: tt.clustered}))
			g.set(t, wire.Silent)
			began := time.Now() // before the deadline is set
			a := p.Availability(within(t, timeout))
			if a.Up || a.Reason != tt.want || a.Phase != dial.PhaseTCP {
				t.Errorf("Availability = %+v, want reason %q", a, tt.want)
			}
			if took := time.Since(began); (took < timeout) != (tt.want == dial.Refused) {
				t.Errorf("the attempt took %s", took)
			}
			if n := asked.Load(); n != tt.asked {
				t.Errorf("the guest was asked %d times, want %d", n, tt.asked)
			}
			wantNothingLeft(t, p)
		})
	}
}

// TestProcessAfterAClosedConnection needs no login. Behind a silent port, only the guest knows whether SQL Server runs.
func TestProcessAfterAClosedConnection(t *testing.T) {
	for _, tt := range []struct {
		name      string
		port      wire.Behaviour
		guest     Process
		clustered bool
		want      Process
	}{
		{"the port accepts connections", wire.Answering, ProcessGone, false, ProcessRuns},
		{"the port refuses", wire.Refusing, ProcessUnknown, false, ProcessGone},
		{"the port is silent, and the service has stopped", wire.Silent, ProcessGone, false, ProcessGone},
		{"the port is silent, and the service starts again", wire.Silent, ProcessRuns, false, ProcessUnknown},
		{"the guest does not answer either", wire.Silent, ProcessUnknown, false, ProcessUnknown},
		{"another guest may run the instance", wire.Silent, ProcessGone, true, ProcessUnknown},
	} {
		virtual.Run(t, tt.name, func(t *testing.T) {
			g := newGuest(t)
			p := g.fixture.prober(t, config.Strict)
			p.UseProcessSource(func(context.Context) Process { return tt.guest })
			if a := p.Availability(within(t, 30*time.Second)); !a.Up {
				t.Fatalf("at first: %+v", a)
			}
			p.kind.Store(kindOf(Info{IsClustered: tt.clustered}))
			p.usualConnectTime.Store(1)
			g.set(t, tt.port)
			if got := p.Process(within(t, 30*time.Second)); got != tt.want {
				t.Errorf("Process = %v, want %v", got, tt.want)
			}
		})
	}
}

// TestAPassiveGuestAfterARestart: the passive guest of a failover cluster instance always reports SQL Server as stopped. After a restart of
// the exporter, its stream or a report may log in before the first probe, and the probe may then find a slow network.
func TestAPassiveGuestAfterARestart(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := newGuest(t)
		p := g.fixture.prober(t, config.Strict)
		p.UseProcessSource(func(context.Context) Process { return ProcessGone })
		if _, err := p.Databases(within(t, 30*time.Second)); err != nil {
			t.Fatal(err)
		}
		g.set(t, wire.Silent)
		if a := p.Availability(within(t, time.Second)); a.Reason != dial.TCPTimeout {
			t.Errorf("Availability = %+v, want reason %q", a, dial.TCPTimeout)
		}
		if got := p.Process(within(t, time.Second)); got != ProcessUnknown {
			t.Errorf("Process = %v, want %v", got, ProcessUnknown)
		}
	})
}

// TestASlowNetworkAsksNoGuest: where a connection usually takes longer than 200 ms, the guest is not asked for each probe.
func TestASlowNetworkAsksNoGuest(t *testing.T) {
	t.Parallel()
	p := &Prober{memory: &memory{}}
	p.UseProcessSource(func(context.Context) Process { return ProcessGone })
	if p.queriesWindows() {
		t.Error("the guest is asked before anybody could log in")
	}
	p.recordConnectTime(400 * time.Millisecond)
	p.recordConnectTime(time.Millisecond)
	if got := time.Duration(p.usualConnectTime.Load()); got != 350*time.Millisecond {
		t.Errorf("a connection usually takes %s, want 350 ms after a fast one", got)
	}
	for range 50 {
		p.recordConnectTime(time.Millisecond)
	}
	if got := time.Duration(p.usualConnectTime.Load()); got > 2*time.Millisecond {
		t.Errorf("a connection usually takes %s, although the slow one is long ago", got)
	}
}

// TestAClosedConnectionIsAHint: after SQL Server has closed a connection, a silent port needs no long proof.
func TestAClosedConnectionIsAHint(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := newGuest(t)
		p := g.fixture.prober(t, config.Strict)
		s := stream(t, p, time.Minute)
		closed := make(chan struct{})
		s.OnClosed(func() { close(closed) })
		if h := s.Health(within(t, 30*time.Second)); h.Set.Received.IsZero() {
			t.Fatalf("no set: %v", h.Err)
		}
		p.usualConnectTime.Store(1)
		if got := p.portTimeout(); got != SilentAfter {
			t.Errorf("while SQL Server runs: %s, want %s", got, SilentAfter)
		}
		g.set(t, wire.Silent)
		<-closed
		if got := p.portTimeout(); got != ClosedAfter {
			t.Errorf("after it has closed the connection: %s, want %s", got, ClosedAfter)
		}
	})
}
