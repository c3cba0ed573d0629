package servetest

import (
	"errors"
	"testing"

	"github.com/hypervigil/hypervigil/internal/lab/wire"
)

// Refusing returns an address of loopback where nobody listens until the test ends. The address of a closed listener is no substitute: any
// other test can get its port.
func Refusing(t testing.TB) (address string) {
	t.Helper()
	return Port(t, wire.Refusing).Addr().String()
}

// Port opens a port of loopback that behaves like b and belongs to the test until its end. A server that is to stop listens on it, and the
// test then sets it to wire.Refusing. The test is skipped if the system cannot do b.
func Port(t testing.TB, b wire.Behaviour) *wire.Port {
	t.Helper()
	p, err := wire.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Close() }) // the test's server may have closed it
	Set(t, p, b)
	return p
}

// Set makes the port behave like b. The test is skipped if the system cannot do b.
func Set(t testing.TB, p *wire.Port, b wire.Behaviour) {
	t.Helper()
	if err := p.Set(b); errors.Is(err, errors.ErrUnsupported) {
		t.Skip(err)
	} else if err != nil {
		t.Fatal(err)
	}
}
