package ctl_test

import (
	"bytes"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/go-kit/log"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
	"github.com/hypervigil/hypervigil/internal/ui/ctl"
)

// TestNoCommandRepeatsARejectedPassword: an administrator tries one command after the other with the same wrong password. The domain gets it
// once, and each command says how to correct it.
func TestNoCommandRepeatsARejectedPassword(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	ostest.CacheDir(t)
	virtual.Test(t, func(t *testing.T) {
		if runtime.GOOS != "linux" {
			t.Skip("the lab's dead machines need Linux")
		}
		l, err := lab.Start(lab.Options{Dir: t.TempDir(), Logger: log.NewNopLogger(), Memory: virtual.Network(), Scheme: config.NTLM, WinRM: config.HTTP, SQLSetup: true})
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		var sent atomic.Int64
		l.Alter(lab.Alteration{Rejected: func(string, string) { sent.Add(1) }})
		dir := t.TempDir()
		path, err := l.Config(lab.ConfigOptions{Dir: dir})
		if err != nil {
			t.Fatal(err)
		}
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		section, _, _ := strings.Cut(string(text), "\nclusters:")
		credentials, secret := filepath.Join(dir, "credentials.yml"), filepath.Join(dir, "winrm-reader.pass")
		right, err := os.ReadFile(secret)
		if err != nil {
			t.Fatal(err)
		}
		write(t, credentials, section+"\n")
		write(t, secret, `"`+strings.TrimSpace(string(right))+`"`)

		discover := []string{"discover", "--node", strings.TrimSuffix(l.Address("HV1"), ":5985"), "--credentials", credentials}
		out := filepath.Join(dir, "conformance")
		for _, args := range [][]string{
			discover, discover,
			{"discover", "--update", path},
			{"discover", "--update", path},
			{"preflight", "--config", path},
			{"conformance", "--config", path, "--out", out},
			discover,
		} {
			var out, errs bytes.Buffer
			code := ctl.Run(t.Context(), args, &out, &errs)
			reported := strings.Join(strings.Fields(out.String()+errs.String()), " ")
			for _, want := range []string{
				"Correct the password in " + secret + ". It is in quotes; remove them unless they are part of the secret.", "not sent again",
			} {
				if code != 1 || !strings.Contains(reported, want) {
					t.Errorf("%s = %d, want 1 and %q: %s", strings.Join(args, " "), code, want, reported)
				}
			}
		}
		if n := sent.Load(); n != 1 {
			t.Errorf("seven commands sent the wrong password %d times, want 1", n)
		}
		write(t, secret, string(right))
		run(t, discover...)
	})
}
