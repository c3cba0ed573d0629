package wsman

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/lab/wire"
	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
	"github.com/hypervigil/hypervigil/internal/test/support/servetest"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// rawServer calls serve for each connection. It ends with the test.
type rawServer struct {
	id   identity
	port *wire.Port
}

// newRawServer starts a server. serve must return when the connection is closed.
func newRawServer(t *testing.T, serve func(id identity, c net.Conn)) *rawServer {
	t.Helper()
	port := virtual.Port(t, wire.Answering)
	s := &rawServer{id: newIdentity(t), port: port}
	var (
		wg    sync.WaitGroup
		mu    sync.Mutex
		conns []net.Conn
	)
	wg.Go(func() {
		for {
			c, err := port.Accept()
			if err != nil {
				return
			}
			mu.Lock()
			conns = append(conns, c)
			mu.Unlock()
			wg.Go(func() {
				defer c.Close()
				serve(s.id, c)
			})
		}
	})
	t.Cleanup(func() {
		_ = port.Close()
		mu.Lock()
		for _, c := range conns {
			_ = c.Close()
		}
		mu.Unlock()
		wg.Wait()
	})
	return s
}

// addr returns host:port of the server.
func (s *rawServer) addr() string { return s.port.Addr().String() }

// client creates a client of the server, or of several addresses.
func (s *rawServer) client(t *testing.T, addresses ...string) *Client {
	t.Helper()
	if addresses == nil {
		addresses = []string{s.addr()}
	}
	return newClient(t, Options{
		Addresses: addresses, Scheme: Basic, Username: "reader",
		Password: func() (string, error) { return "secret", nil }, TLS: &tls.Config{RootCAs: s.id.pool},
	})
}

// afterRequest performs the TLS handshake, reads one request and calls f.
func afterRequest(f func(c net.Conn)) func(identity, net.Conn) {
	return func(id identity, c net.Conn) {
		secure := tls.Server(c, &tls.Config{Certificates: []tls.Certificate{id.server}})
		req, err := http.ReadRequest(bufio.NewReader(secure))
		if err != nil {
			return
		}
		_, _ = io.Copy(io.Discard, req.Body)
		f(secure)
	}
}

// silent reads until the connection is closed.
func silent(c net.Conn) { _, _ = io.Copy(io.Discard, c) }

// trickle writes a byte every 20 ms.
func trickle(c net.Conn, s string) {
	for i := range len(s) {
		if _, err := c.Write([]byte{s[i]}); err != nil {
			return
		}
		time.Sleep(20 * time.Millisecond) // the slow response is the fault
	}
	silent(c)
}

// head returns the HTTP headers of a response.
func head(length int) string {
	return fmt.Sprintf("HTTP/1.1 200 OK\r\nContent-Type: application/soap+xml;charset=UTF-8\r\nContent-Length: %d\r\n\r\n", length)
}

// endsInTime fails the test if f continues after its deadline.
func endsInTime(t *testing.T, after time.Duration, f func(ctx context.Context) error) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), after)
	defer cancel()
	stop := servetest.Late(ctx)
	err := f(ctx)
	if late := stop(); late > time.Second {
		t.Errorf("returned %v after its deadline of %v", late, after)
	}
	return err
}

func TestEveryStageOfSilenceEndsAtTheDeadline(t *testing.T) {
	for name, tc := range map[string]struct {
		behaviour wire.Behaviour
		serve     func(identity, net.Conn)
		want      dial.Reason
		sent      bool
	}{
		"SYN unanswered":   {wire.Unanswered, nil, dial.TCPTimeout, false},
		"accepted, silent": {wire.Answering, func(_ identity, c net.Conn) { silent(c) }, dial.TLSTimeout, false},
		"hung machine":     {wire.Hung, func(_ identity, c net.Conn) { silent(c) }, dial.TLSTimeout, false},
		"TLS begun, silent": {wire.Answering, func(id identity, c net.Conn) {
			_, _ = c.Read(make([]byte, 4096))
			_, _ = c.Write([]byte{22, 3, 3, 0, 100, 2, 0}) // the first bytes of a ServerHello
			silent(c)
		}, dial.TLSTimeout, false},
		"silent after the request": {wire.Answering, afterRequest(silent), dial.QueryTimeout, true},
		"trickle of headers":       {wire.Answering, afterRequest(func(c net.Conn) { trickle(c, head(100000)) }), dial.QueryTimeout, true},
		"trickle of body": {wire.Answering, afterRequest(func(c net.Conn) {
			_, _ = io.WriteString(c, head(100000))
			trickle(c, fixtureIdentify)
		}), dial.QueryTimeout, true},
		"half an answer": {wire.Answering, afterRequest(func(c net.Conn) {
			_, _ = io.WriteString(c, head(len(fixtureIdentify))+fixtureIdentify[:100])
			silent(c)
		}), dial.QueryTimeout, true},
	} {
		virtual.Run(t, name, func(t *testing.T) {
			s := newRawServer(t, tc.serve)
			servetest.Set(t, s.port, tc.behaviour)
			c := s.client(t)
			const deadline = 300 * time.Millisecond
			err := endsInTime(t, deadline, func(ctx context.Context) error {
				_, err := c.Identify(ctx)
				return err
			})
			if got := Reason(err); got != tc.want || !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("Identify = %v, reason %q, want %q", err, got, tc.want)
			}
			err = endsInTime(t, deadline, func(ctx context.Context) error {
				_, err := c.Invoke(ctx, Call{Namespace: "root/cimv2", Class: "Win32_Service", Method: "StartService"})
				return err
			})
			var e *Error
			if !errors.As(err, &e) || e.Cause != tc.want || e.Sent != tc.sent || e.Unknown() != tc.sent {
				t.Errorf("Invoke = %v, sent %v, want %q, sent %v", err, e != nil && e.Sent, tc.want, tc.sent)
			}
		})
	}
}

func TestPeersThatEndTheConnection(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		serve func(identity, net.Conn)
		want  dial.Reason
		sent  bool
	}{
		"at once":           {func(identity, net.Conn) {}, dial.Protocol, false},
		"in the handshake":  {func(_ identity, c net.Conn) { _, _ = c.Read(make([]byte, 10)) }, dial.Protocol, false},
		"not TLS":           {func(_ identity, c net.Conn) { _, _ = io.WriteString(c, "HTTP/1.1 400 Bad Request\r\n\r\n"); silent(c) }, dial.TLS, false},
		"after the request": {afterRequest(func(net.Conn) {}), dial.Protocol, true},
		"inside the answer": {afterRequest(func(c net.Conn) { _, _ = io.WriteString(c, head(1000)+"<s:Env") }), dial.Protocol, true},
		"not HTTP":          {afterRequest(func(c net.Conn) { _, _ = io.WriteString(c, "SSH-2.0-OpenSSH_9.6\r\n"); silent(c) }), dial.Protocol, true},
		"endless headers": {afterRequest(func(c net.Conn) {
			_, err := io.WriteString(c, "HTTP/1.1 200 OK\r\n")
			for err == nil {
				_, err = io.WriteString(c, strings.Repeat("X: y\r\n", 10000))
			}
		}), dial.Protocol, true},
		"endless interim answers": {afterRequest(func(c net.Conn) {
			var err error
			for err == nil {
				_, err = io.WriteString(c, strings.Repeat("HTTP/1.1 100 Continue\r\n\r\n", 1000))
			}
		}), dial.Protocol, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newRawServer(t, tc.serve).client(t)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			_, err := c.Invoke(ctx, Call{Namespace: "root/cimv2", Class: "Win32_Service", Method: "StartService"})
			var e *Error
			if !errors.As(err, &e) || e.Cause != tc.want || e.Sent != tc.sent {
				t.Errorf("Invoke = %v (%q, sent %v), want %q, sent %v", err, Reason(err), e != nil && e.Sent, tc.want, tc.sent)
			}
		})
	}
}

// answerTimes responds to the first n requests on a connection and then calls last.
func answerTimes(n int, requests *sync.Map, last func(c net.Conn)) func(identity, net.Conn) {
	return func(id identity, c net.Conn) {
		secure := tls.Server(c, &tls.Config{Certificates: []tls.Certificate{id.server}})
		br := bufio.NewReader(secure)
		for i := 0; ; i++ {
			req, err := http.ReadRequest(br)
			if err != nil {
				return
			}
			body, err := io.ReadAll(req.Body)
			if err != nil {
				return
			}
			requests.Store(fmt.Sprintf("%s/%d", c.RemoteAddr(), i), string(body))
			if i >= n {
				last(secure)
				return
			}
			answer := fixtureIdentify
			if _, err := io.WriteString(secure, head(len(answer))+answer); err != nil {
				return
			}
		}
	}
}

// size returns the number of entries.
func size(m *sync.Map) int {
	n := 0
	m.Range(func(any, any) bool { n++; return true })
	return n
}

func TestReadIsRepeatedOnceOnADeadKeptConnection(t *testing.T) {
	t.Parallel()
	var requests sync.Map
	c := newRawServer(t, answerTimes(1, &requests, func(net.Conn) {})).client(t)
	for i := range 3 {
		if _, err := c.Identify(t.Context()); err != nil {
			t.Fatalf("Identify %d: %v", i, err)
		}
	}
	// One request, one over a connection that breaks with its repetition, and the same again.
	if n := size(&requests); n != 5 {
		t.Errorf("%d requests, want 5", n)
	}
}

func TestReadIsNotRepeatedForEver(t *testing.T) {
	t.Parallel()
	var requests sync.Map
	c := newRawServer(t, answerTimes(0, &requests, func(net.Conn) {})).client(t)
	if _, err := c.Identify(t.Context()); Reason(err) != dial.Protocol {
		t.Errorf("Identify = %v, want a breach of protocol", err)
	}
	if n := size(&requests); n != 1 {
		t.Errorf("%d requests, want 1: the connection was fresh", n)
	}
}

func TestInvokeIsNeverRepeated(t *testing.T) {
	t.Parallel()
	var requests sync.Map
	s := newRawServer(t, answerTimes(1, &requests, func(net.Conn) {}))
	c := s.client(t, s.addr(), s.addr()) // a second address would allow another attempt
	if _, err := c.Identify(t.Context()); err != nil {
		t.Fatal(err)
	}
	_, err := c.Invoke(t.Context(), Call{Namespace: "root/cimv2", Class: "Win32_Service", Method: "StartService"})
	var e *Error
	if !errors.As(err, &e) || !e.Sent || !e.Unknown() {
		t.Errorf("Invoke = %v, want sent and unknown", err)
	}
	if n := size(&requests); n != 2 {
		t.Errorf("%d requests, want 2", n)
	}
}

// TestInvokeAvoidsAConnectionThatWasClosed: the server closed the idle connection before the call. It must be sent over a new one,
// so that its outcome is known.
func TestInvokeAvoidsAConnectionThatWasClosed(t *testing.T) {
	t.Parallel()
	if runtime.GOOS == "windows" {
		t.Skip("peek cannot check an idle connection on Windows; invokeIdleTimeout applies instead")
	}
	var requests sync.Map
	closed := make(chan struct{})
	s := newRawServer(t, func(id identity, c net.Conn) {
		secure := tls.Server(c, &tls.Config{Certificates: []tls.Certificate{id.server}})
		req, err := http.ReadRequest(bufio.NewReader(secure))
		if err != nil {
			return
		}
		_, _ = io.Copy(io.Discard, req.Body)
		requests.Store(c.RemoteAddr().String(), true)
		answer := methodOutput("Win32_Service", "StartService", "<p:ReturnValue>0</p:ReturnValue>")
		_, _ = io.WriteString(secure, head(len(answer))+answer)
		_ = secure.Close()
		closed <- struct{}{}
	})
	c := s.client(t)
	for range 2 {
		_, err := c.Invoke(t.Context(), Call{Namespace: "root/cimv2", Class: "Win32_Service", Method: "StartService"})
		if err != nil {
			t.Fatal(err)
		}
		<-closed
		// The close may not have arrived yet.
		for _, quiet := peek(c.endpoints[0].pool.idle[0].raw); quiet && t.Context().Err() == nil; {
			runtime.Gosched()
			_, quiet = peek(c.endpoints[0].pool.idle[0].raw)
		}
	}
	if n := size(&requests); n != 2 {
		t.Errorf("%d connections, want 2", n)
	}
}

// TestWarmConnectionToADeadMachine: a timeout on an idle connection has the same reason as on a new one.
func TestWarmConnectionToADeadMachine(t *testing.T) {
	for behaviour, want := range map[wire.Behaviour]dial.Reason{wire.Unanswered: dial.TCPTimeout, wire.Hung: dial.QueryTimeout} {
		virtual.Run(t, behaviour.String(), func(t *testing.T) {
			if behaviour == wire.Unanswered {
				ostest.NeedLinux(t, "a view of unacknowledged data")
			}
			var requests sync.Map
			s := newRawServer(t, answerTimes(10, &requests, silent))
			c := s.client(t)
			if _, err := c.Identify(t.Context()); err != nil {
				t.Fatal(err)
			}
			servetest.Set(t, s.port, behaviour)
			err := endsInTime(t, 900*time.Millisecond, func(ctx context.Context) error {
				_, err := c.Identify(ctx)
				return err
			})
			if got := Reason(err); got != want {
				t.Errorf("Identify = %v, reason %q, want %q", err, got, want)
			}
			// When the server is back, no broken connection is used.
			servetest.Set(t, s.port, wire.Answering)
			if _, err := c.Identify(t.Context()); err != nil {
				t.Errorf("Identify of the machine that came back: %v", err)
			}
		})
	}
}

// TestSilentFirstAddressLeavesTimeForTheSecond also checks which of two errors is returned.
func TestSilentFirstAddressLeavesTimeForTheSecond(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		good := newFakeServer(t, always(200, fixtureIdentify))
		dead := newRawServer(t, nil)
		servetest.Set(t, dead.port, wire.Unanswered)
		address := dead.port.Addr().String()
		err := endsInTime(t, time.Second, func(ctx context.Context) error {
			_, err := newClient(t, good.options(address, good.addr())).Identify(ctx)
			return err
		})
		if err != nil {
			t.Errorf("Identify = %v", err)
		}
		err = endsInTime(t, 400*time.Millisecond, func(ctx context.Context) error {
			_, err := newClient(t, good.options(address, virtual.Port(t, wire.Refusing).Addr().String())).Identify(ctx)
			return err
		})
		if got := Reason(err); got != dial.TCPTimeout {
			t.Errorf("one silent, one refusing: %v, reason %q, want %q: a refusal of a stale address is no proof of life", err, got, dial.TCPTimeout)
		}
	})
}
