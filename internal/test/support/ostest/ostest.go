// Package ostest hides the differences between Linux and Windows from tests: error texts, folders, and what the lab can simulate.
package ostest

import (
	"os"
	"runtime"
	"syscall"
	"testing"
)

// NoFile returns the system's error text for a missing file in a folder that exists.
func NoFile() string { return syscall.ENOENT.Error() }

// CacheDir makes os.UserCacheDir return an empty folder until the test ends, and returns that folder.
func CacheDir(t testing.TB) string { return userDir(t, "XDG_CACHE_HOME", "LocalAppData") }

// ConfigDir is like CacheDir, for os.UserConfigDir.
func ConfigDir(t testing.TB) string { return userDir(t, "XDG_CONFIG_HOME", "AppData") }

func userDir(t testing.TB, variable, onWindows string) string {
	if runtime.GOOS == "windows" {
		variable = onWindows
	}
	dir := t.TempDir()
	t.Setenv(variable, dir)
	return dir
}

// NeedLinux skips the test on other systems. The subject is what only Linux has.
func NeedLinux(t testing.TB, subject string) {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("only Linux has " + subject)
	}
}

// NeedDeadPorts skips the test if the lab's sockets cannot refuse or ignore connections, as those of a dead service or machine do.
func NeedDeadPorts(t testing.TB) {
	t.Helper()
	NeedLinux(t, "the lab's refusing and silent ports")
}

// HistoryDir is t.TempDir for a folder that will contain a history.Store. A Store keeps one empty folder open until the garbage
// collector frees it, and Windows cannot remove an open folder.
func HistoryDir(t testing.TB) string {
	t.Helper()
	if runtime.GOOS != "windows" {
		return t.TempDir()
	}
	dir, err := os.MkdirTemp("", "hypervigil-test")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}
