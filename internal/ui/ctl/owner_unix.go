//go:build unix

package ctl

import (
	"io/fs"
	"syscall"
)

// ownerID returns the user who owns a file.
func ownerID(info fs.FileInfo) int { return int(info.Sys().(*syscall.Stat_t).Uid) }
