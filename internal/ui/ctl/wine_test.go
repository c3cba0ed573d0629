package ctl_test

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-kit/log"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/test/support/external"
	"github.com/hypervigil/hypervigil/internal/test/support/kdctest"
)

// TestWindowsLogin runs hypervigilctl as a Windows program without any secret. It logs in through SSPI, which Wine passes on to MIT Kerberos.
// WinRM uses HTTPS, for which Wine needs no help. TestCheckupOnWindows uses HTTP.
func TestWindowsLogin(t *testing.T) {
	if testing.Short() {
		t.Skip("it installs Wine's Windows first")
	}
	wine := newWine(t)
	r := kdctest.Start(t)
	r.Add(lab.Administrator, "secret")
	r.Login(lab.Administrator, "secret", "1h")
	l, err := lab.Start(lab.Options{
		Dir: t.TempDir(), Logger: log.NewNopLogger(), Scheme: config.Integrated,
		Kerberos: &lab.Kerberos{Realm: r.Name, ConfigFile: r.Config, Services: r.Keytab(lab.ServiceWinRM, lab.ServiceSQL)},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	path, err := l.Config(lab.ConfigOptions{})
	if err != nil {
		t.Fatal(err)
	}
	program := wine.build(t)
	preflight := func(cache string) string {
		t.Helper()
		out, _ := wine.command(t, []string{"KRB5_CONFIG=" + r.Config, "KRB5CCNAME=FILE:" + cache}, "wine", program, "preflight", "--config", path)
		t.Logf("%s", out)
		return strings.Join(strings.Fields(out), " ")
	}
	if out := preflight(r.Cache()); strings.Contains(out, "ERROR") || !strings.Contains(out, "Alertmanager does not answer") {
		t.Error("with a login, there are errors")
	}
	if out := preflight(filepath.Join(t.TempDir(), "none")); !strings.Contains(out, "There is no login that Hypervigil could use.") {
		t.Error("without a login, the cause is missing")
	}
}

// wineHome is an installation of Wine's Windows.
type wineHome struct{ dir string }

// processPrng is the only function of bcryptprimitives.dll that Go programs need. Wine has it since version 9.
const processPrng = `#include <windows.h>
#include <ntsecapi.h>
__declspec(dllexport) BOOL WINAPI ProcessPrng(PBYTE data, SIZE_T size) { return RtlGenRandom(data, (ULONG)size); }
`

// newWine installs Windows for this test.
func newWine(t *testing.T) wineHome {
	t.Helper()
	external.Need(t, "wine")
	w := wineHome{t.TempDir()}
	t.Cleanup(func() { w.command(t, nil, "wineserver", "-k") })
	w.run(t, nil, "wineboot", "-i")
	source := filepath.Join(t.TempDir(), "prng.c")
	if err := os.WriteFile(source, []byte(processPrng), 0o600); err != nil {
		t.Fatal(err)
	}
	w.library(t, "bcryptprimitives.dll", source)
	return w
}

// library adds a library to Windows.
func (w wineHome) library(t *testing.T, name, source string) {
	t.Helper()
	compiler := external.Need(t, "x86_64-w64-mingw32-gcc")
	w.run(t, nil, compiler, "-shared", "-o", filepath.Join(w.dir, "drive_c/windows/system32", name), source, "-ladvapi32")
}

// build returns the path of hypervigilctl for Windows.
func (w wineHome) build(t *testing.T) string {
	t.Helper()
	program := filepath.Join(t.TempDir(), "hypervigilctl.exe")
	// It has no limit of time, because Go may have to compile all libraries for Windows.
	build := exec.CommandContext(t.Context(), "go", "build", "-o", program, "../../../cmd/hypervigilctl")
	build.Env = append(os.Environ(), "GOOS=windows", "GOARCH=amd64", "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	return program
}

// run ends the test if the program fails.
func (w wineHome) run(t *testing.T, env []string, name string, args ...string) {
	t.Helper()
	if out, err := w.command(t, env, name, args...); err != nil {
		t.Fatalf("%s: %v\n%s", name, err, out)
	}
}

// command runs a program, and returns its output.
func (w wineHome) command(t *testing.T, env []string, name string, args ...string) (string, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	command := append(external.ForWine(name), args...)
	c := exec.CommandContext(ctx, command[0], command[1:]...)
	c.Env = append(append(os.Environ(), "WINEPREFIX="+w.dir, "WINEDEBUG=-all", "WINEDLLOVERRIDES=mscoree=;mshtml=", "DISPLAY="), env...)
	c.WaitDelay = time.Second // Wine's server keeps the output open
	out, err := c.CombinedOutput()
	if errors.Is(err, exec.ErrWaitDelay) { // it has ended without an error
		err = nil
	}
	return string(out), err
}
