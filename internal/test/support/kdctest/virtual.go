package kdctest

import (
	"encoding/binary"
	"io"
	"net"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// InVirtualTime is virtual.Test with the KDC on its network. The clock starts at the real time, which the KDC follows, so the test may
// wait less than the 5 min that Kerberos allows clocks to differ. The test must not call other methods of the realm.
func (r *Realm) InVirtualTime(t *testing.T, test func(*testing.T)) {
	t.Helper()
	now := time.Now()
	virtual.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(now))
		port, err := virtual.Network().ListenAt(r.Address)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = port.Close() })
		go func() {
			for {
				client, err := port.Accept()
				if err != nil {
					return
				}
				go r.relay(client)
			}
		}()
		test(t)
	})
}

// relay passes one request to the KDC, and its answer back. The clock stands still while it waits for the socket, so the KDC is never late.
func (r *Realm) relay(client net.Conn) {
	defer client.Close()
	kdc, err := net.Dial("tcp", r.Address)
	if err != nil {
		return
	}
	defer kdc.Close()
	if copyMessage(kdc, client) == nil {
		_ = copyMessage(client, kdc) // the client reports what it did not get
	}
}

// copyMessage copies a message with the framing of TCP (RFC 4120, 7.2.2).
func copyMessage(to io.Writer, from io.Reader) error {
	var size uint32
	err := binary.Read(io.TeeReader(from, to), binary.BigEndian, &size)
	if err != nil {
		return err
	}
	_, err = io.CopyN(to, from, int64(size))
	return err
}
