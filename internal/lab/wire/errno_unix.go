//go:build !windows

package wire

import "syscall"

// The errors of a refused and of a reset connection, on a socket and in memory.
const (
	ErrRefused = syscall.ECONNREFUSED
	ErrReset   = syscall.ECONNRESET
)
