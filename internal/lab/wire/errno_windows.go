package wire

import "golang.org/x/sys/windows"

// The errors of a refused and of a reset connection, on a socket and in memory. Windows sockets never return syscall.ECONNREFUSED or
// syscall.ECONNRESET.
const (
	ErrRefused = windows.WSAECONNREFUSED
	ErrReset   = windows.WSAECONNRESET
)
