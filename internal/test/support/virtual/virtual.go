// Package virtual runs a test in the virtual time of testing/synctest, with a network in memory instead of loopback. The clock only moves
// when all goroutines wait, so a busy machine changes no result, and a time-out costs no time.
//
//	virtual.Test(t, func(t *testing.T) {
//		l, err := lab.Start(lab.Options{Dir: t.TempDir(), Logger: logger, Memory: virtual.Network()})
//
// The network replaces that of the whole process, so neither the test nor its parent can be parallel. Outside such a test, the functions
// of this package use loopback, so one harness can serve both kinds of test.
//
// A loop that waits for a condition must sleep, or the clock stands still. The clock also stands still while a goroutine waits for a
// mutex. If a test hangs, look for such a goroutine in the dump, and see the package once.
package virtual

import (
	"net/http"
	"net/http/httptest"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/lab/wire"
	"github.com/hypervigil/hypervigil/internal/test/support/offline"
	"github.com/hypervigil/hypervigil/internal/test/support/servetest"
)

// current is the network of the test that runs.
var current atomic.Pointer[wire.Memory]

// Network returns the network of Test, for lab.Options. It is nil outside such a test.
func Network() *wire.Memory { return current.Load() }

// Run is Test for a subtest.
func Run(t *testing.T, name string, test func(*testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { Test(t, test) })
}

// Test runs test in virtual time. The product's clients and http.DefaultClient connect to Network, and no name has an address.
func Test(t *testing.T, test func(*testing.T)) {
	t.Helper()
	// The race detector of Go 1.26 has one context for all timers of a bubble, and can crash if two threads use it at once.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	t.Setenv("GODEBUG", "tlsmlkem=0") // ML-KEM is a third of the cost of a handshake

	defer offline.Resolve(nil)()

	network := &wire.Memory{TCPInfo: true}
	current.Store(network)
	defer current.Store(nil)
	defer dial.Divert(network)()
	defer func(r http.RoundTripper) { http.DefaultClient.Transport = r }(http.DefaultClient.Transport)
	http.DefaultClient.Transport = &http.Transport{DialContext: network.DialContext}

	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() {
			http.DefaultClient.CloseIdleConnections()
			time.Sleep(10 * time.Minute) // other idle connections end
		})
		test(t)
	})
}

// Port is servetest.Port on Network.
func Port(t testing.TB, b wire.Behaviour) *wire.Port {
	t.Helper()
	if Network() == nil {
		return servetest.Port(t, b)
	}
	p := Network().Listen()
	t.Cleanup(func() { _ = p.Close() }) // the test's server may have closed it
	servetest.Set(t, p, b)
	return p
}

// NewServer is httptest.NewServer on Network.
func NewServer(h http.Handler) *httptest.Server {
	if Network() == nil {
		return httptest.NewServer(h)
	}
	s := &httptest.Server{Listener: Network().Listen(), Config: &http.Server{Handler: h}}
	s.Start()
	return s
}
