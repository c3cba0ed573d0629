//go:build linux && !race

package ctl_test

import (
	"cmp"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/test/support/adtest"
)

// TestTheCommandsOfREADME runs its commands up to serve in a fresh clone of the last commit, as an administrator who has run kinit.
// TestTheFirstRecoveryOfREADME in internal/test/e2e runs the others. The race detector would not see into these programs.
func TestTheCommandsOfREADME(t *testing.T) {
	if testing.Short() {
		t.Skip("it builds the programs, and plays the demo")
	}
	if _, err := os.Stat("../../../.git"); err != nil {
		t.Skip("it needs a clone")
	}
	if !adtest.Apart(t) { // for the names of the lab, and the console's port
		return
	}
	clone := filepath.Join(t.TempDir(), "hypervigil")
	if out, err := exec.CommandContext(t.Context(), "git", "clone", "--quiet", "../../..", clone).CombinedOutput(); err != nil {
		t.Fatalf("git clone: %v\n%s", err, out)
	}
	commands := ""
	for _, rest := range strings.Split(fileText(t, clone, "README.md"), "```sh\n")[1:] {
		block, _, _ := strings.Cut(rest, "```")
		commands += block
	}
	for line := range strings.Lines(commands) {
		switch {
		case strings.HasPrefix(line, "make test "): // CI runs each of its tests
			if !strings.Contains(fileText(t, clone, ".ci/run"), "\nmake test ") {
				t.Error("CI does not run README's make test")
			}
		case strings.Contains(line, " serve "):
			serveAsPrinted(t, clone, line)
			return
		default:
			if out, err := shell(t.Context(), clone, line).CombinedOutput(); err != nil {
				t.Fatalf("%s%v\n%s", line, err, out)
			}
		}
	}
	t.Errorf("README does not say how to use it:\n%s", commands)
}

// serveAsPrinted runs the line with a node of the lab, until status reports a healthy cluster that is only observed.
func serveAsPrinted(t *testing.T, clone, line string) {
	t.Helper()
	realm, names := joined(t, "")
	mountHosts(t, names)
	t.Setenv("KRB5_CONFIG", realm.Config)
	t.Setenv("KRB5CCNAME", "FILE:"+realm.Cache())
	t.Setenv("HOME", t.TempDir())
	output, err := os.Create(filepath.Join(clone, "serve.log"))
	if err != nil {
		t.Fatal(err)
	}
	defer output.Close()
	ctx, stop := context.WithTimeout(t.Context(), 4*time.Minute)
	defer stop()
	serve := shell(ctx, clone, "exec "+strings.Replace(line, "hv1.corp.example", full("HV1"), 1))
	serve.Stdout, serve.Stderr = output, output
	if err := serve.Start(); err != nil {
		t.Fatal(err)
	}
	var ended error
	over := make(chan struct{})
	go func() { ended = serve.Wait(); close(over); stop() }()
	const healthy = "All 5 SQL Servers are healthy"
	var status string
	for ctx.Err() == nil && !strings.Contains(status, healthy) {
		time.Sleep(time.Second)
		out, _ := shell(t.Context(), clone, "./hypervigil status").Output() // it fails until the console listens
		status = cmp.Or(string(out), status)
	}
	_ = serve.Process.Signal(syscall.SIGINT) // it may have ended before
	<-over
	printed := fileText(t, clone, "serve.log")
	if ended != nil || !strings.Contains(status, healthy) || !strings.Contains(printed, "Console: http://127.0.0.1:9878") {
		t.Fatalf("%s%v\n%s\nstatus:\n%s", line, ended, printed, status)
	}
	if written := fileText(t, clone, "hypervigil.yml"); !strings.Contains(written, "mode: observe") || strings.Contains(written, "mode: act") {
		t.Errorf("serve wrote a configuration that does more than observe:\n%s", written)
	}
}

func shell(ctx context.Context, dir, line string) *exec.Cmd {
	c := exec.CommandContext(ctx, "sh", "-c", line)
	c.Dir = dir
	return c
}

func fileText(t *testing.T, dir, name string) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}
