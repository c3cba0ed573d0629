package wire

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// Memory is a network without sockets, so that it uses the clock of a testing/synctest bubble. Its ports have the same behaviours as
// real ones. The zero value is ready to use.
type Memory struct {
	// Local are the addresses of the machine in which the clients run. Set it before they start.
	Local []netip.Addr
	// TCPInfo lets clients see that their data is not acknowledged, as on Linux. Without it they see as little as on Windows.
	TCPInfo bool

	mu     sync.Mutex
	ports  map[portKey]*Port
	chosen uint16 // how many numbers it has chosen
	dials  atomic.Uint32
}

// LocalAddresses returns Local, for dial.Divert.
func (m *Memory) LocalAddresses() []netip.Addr { return m.Local }

// portKey is an address of TCP or UDP.
type portKey struct {
	udp     bool
	address string
}

// Listen opens a port of 127.0.0.1 that is Answering.
func (m *Memory) Listen() *Port {
	p, _ := m.ListenAt("127.0.0.1:0") // a chosen number is free
	return p
}

// ListenAt opens a port that is Answering. For the number 0 it chooses one.
func (m *Memory) ListenAt(address string) (*Port, error) {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	return m.open("tcp", at)
}

func (m *Memory) open(network string, at netip.AddrPort) (*Port, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	addr := net.TCPAddrFromAddrPort(at)
	if addr.Port == 0 {
		addr.Port = m.choose()
	}
	key := portKey{network == "udp", addr.String()}
	if m.ports[key].isOpen() {
		return nil, &net.OpError{Op: "listen", Net: network, Addr: addr, Err: syscall.EADDRINUSE}
	}
	p := newPort(addr, reservation{})
	p.memory = m
	if m.ports == nil {
		m.ports = map[portKey]*Port{}
	}
	m.ports[key] = p
	return p, nil
}

func (p *Port) isOpen() bool {
	if p == nil {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.closed
}

// choose returns a number for a port. The caller holds the lock.
func (m *Memory) choose() int {
	const first = 20000
	m.chosen++
	return first + int(m.chosen) - 1
}

// move is Port.Move.
func (m *Memory) move(p *Port) (old *Port) {
	m.mu.Lock()
	defer m.mu.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	old = newPort(p.addr, reservation{})
	old.memory = m
	old.behaviour = Refusing
	p.left = append(p.left, old)
	p.addr = &net.TCPAddr{IP: p.addr.IP, Port: m.choose()}
	m.ports[portKey{address: old.addr.String()}] = old
	m.ports[portKey{address: p.addr.String()}] = p
	return old
}

// DialContext connects to a port. It repeats a dropped SYN each second.
func (m *Memory) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	for {
		m.mu.Lock()
		p := m.ports[portKey{network == "udp", address}]
		m.mu.Unlock()
		b := Refusing
		if p != nil {
			p.mu.Lock()
			if !p.closed {
				b = p.behaviour
			}
			p.mu.Unlock()
		}
		switch {
		case b == Refusing, b == Full:
			return nil, &net.OpError{Op: "dial", Net: network, Err: os.NewSyscallError("connect", ErrRefused)}
		case !b.drops():
			client, server := newEnds(p.Addr())
			client.addr = m.clientAddress()
			client.tcpInfo = m.TCPInfo
			p.admit(server)
			return client, nil
		}
		select {
		case <-ctx.Done():
			return nil, &net.OpError{Op: "dial", Net: network, Err: ctx.Err()}
		case <-time.After(time.Second):
		}
	}
}

// clientAddress returns the next port of the dynamic range.
func (m *Memory) clientAddress() net.Addr {
	const first, count = 49152, 16384
	return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: first + int(m.dials.Add(1)%count)}
}

// end is one end of a connection in memory. Unlike with net.Pipe, a write never waits for the reader: both sides of TLS may write at once.
type end struct {
	peer    *end
	addr    net.Addr
	tcpInfo bool

	changed                *sync.Cond // of both ends; its lock guards the rest
	unread                 bytes.Buffer
	closed, resets         bool
	readsUntil, writeUntil time.Time
	timer                  *time.Timer // ends a read at its deadline
	silent                 bool        // it acknowledges nothing
	lostAt                 time.Time   // when it first got data while it was silent
}

func newEnds(addr net.Addr) (client, server *end) {
	changed := sync.NewCond(&sync.Mutex{})
	client, server = &end{addr: addr, changed: changed}, &end{addr: addr, changed: changed}
	client.peer, server.peer = server, client
	return client, server
}

// failure says why the end cannot be used; nil if it can. The caller holds the lock.
func (e *end) failure(op string, deadline time.Time) error {
	var err error
	switch {
	case e.closed:
		err = net.ErrClosed
	case !deadline.IsZero() && !time.Now().Before(deadline):
		err = os.ErrDeadlineExceeded
	case e.peer.closed && e.peer.resets:
		err = os.NewSyscallError(op, ErrReset)
	default:
		return nil
	}
	return &net.OpError{Op: op, Net: "tcp", Addr: e.addr, Err: err}
}

func (e *end) Read(b []byte) (int, error) {
	e.changed.L.Lock()
	defer e.changed.L.Unlock()
	for {
		switch err := e.failure("read", e.readsUntil); {
		case err != nil:
			return 0, err
		case e.unread.Len() > 0, len(b) == 0:
			return e.unread.Read(b)
		case e.peer.closed:
			return 0, io.EOF
		}
		e.changed.Wait()
	}
}

func (e *end) Write(b []byte) (n int, err error) {
	e.change(func() {
		if err = e.failure("write", e.writeUntil); err == nil {
			n, err = e.peer.unread.Write(b)
		}
		if e.peer.silent && e.peer.lostAt.IsZero() {
			e.peer.lostAt = time.Now()
		}
	})
	return n, err
}

// silence stops or resumes the acknowledgements.
func (e *end) silence(on bool) {
	e.change(func() {
		e.silent = on
		if !on {
			e.lostAt = time.Time{}
		}
	})
}

// Unacknowledged reports whether the end has had to send data again, for the package dial.
func (e *end) Unacknowledged() bool {
	const firstRetransmission = 200 * time.Millisecond // TCP_RTO_MIN of Linux
	e.changed.L.Lock()
	defer e.changed.L.Unlock()
	if !e.tcpInfo || e.peer.lostAt.IsZero() {
		return false
	}
	return time.Since(e.peer.lostAt) >= firstRetransmission
}

func (e *end) change(do func()) {
	e.changed.L.Lock()
	defer e.changed.L.Unlock()
	do()
	e.changed.Broadcast()
}

func (e *end) Close() error {
	e.change(func() { e.closed = true })
	return e.SetReadDeadline(time.Time{})
}

// SetLinger with 0 lets Close reset the connection.
func (e *end) SetLinger(seconds int) error {
	e.change(func() { e.resets = seconds == 0 })
	return nil
}

func (e *end) SetDeadline(t time.Time) error {
	_ = e.SetWriteDeadline(t)
	return e.SetReadDeadline(t)
}

func (e *end) SetReadDeadline(t time.Time) error {
	e.change(func() {
		if e.timer != nil {
			e.timer.Stop()
		}
		if e.readsUntil = t; t.After(time.Now()) {
			e.timer = time.AfterFunc(time.Until(t), func() { e.change(func() {}) })
		}
	})
	return nil
}

func (e *end) SetWriteDeadline(t time.Time) error {
	e.change(func() { e.writeUntil = t })
	return nil
}

func (e *end) LocalAddr() net.Addr  { return e.addr }
func (e *end) RemoteAddr() net.Addr { return e.peer.addr }
