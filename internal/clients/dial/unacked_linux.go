package dial

import "golang.org/x/sys/unix"

// unacknowledged reports whether the peer's TCP stack has not acknowledged data even after a retransmission. The machine is then down or
// unreachable, and not just hanging (tcp(7), TCP_INFO).
func unacknowledged(c *Conn) bool {
	raw, err := c.SyscallConn()
	if err != nil {
		inMemory, ok := c.Conn.(interface{ Unacknowledged() bool }) // see Divert
		return ok && inMemory.Unacknowledged()
	}
	silent := false
	err = raw.Control(func(fd uintptr) {
		info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		silent = err == nil && info.Unacked > 0 && info.Retransmits > 0
	})
	return err == nil && silent
}
