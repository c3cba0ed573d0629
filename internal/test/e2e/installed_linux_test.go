//go:build e2e

package e2e

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/crypto/bcrypt"

	"github.com/hypervigil/hypervigil/internal/test/support/external"
)

// TestTheFirstHour runs the commands of docs/guides/prometheus.md in a clean Debian: from the package to a monitored cluster ("In short"), until a SQL
// Server that crashes is started again, and back to a system without Hypervigil ("Remove"). Nobody is paged for the installation.
func TestTheFirstHour(t *testing.T) {
	arguments := onDebian(t)
	t.Parallel() // not before: building a package takes all processors, and the other tests measure time
	follow(t, nil, append([]string{"sh", "testdata/installed.sh"}, arguments...))
}

// TestTheOneProgramOnDebian follows the start pages: a crash is healed without Prometheus and Alertmanager, and the site changes to the four
// programs and back, and keeps its ledger.
func TestTheOneProgramOnDebian(t *testing.T) {
	arguments := onDebian(t)
	t.Parallel() // as above
	follow(t, nil, append([]string{"sh", "testdata/standalone.sh"}, arguments...))
}

// TestTheFirstRecoveryOfREADME goes from the program to a mail about a recovery, whose link opens the incident from another address.
func TestTheFirstRecoveryOfREADME(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("a network of its own needs root")
	}
	external.Need(t, "unshare")
	external.Need(t, "curl")
	t.Parallel()
	out := apart(t, nil, "sh", "testdata/readme.sh", bin, absolute(t, "../../../README.md"), t.TempDir())
	if !strings.Contains(out, "the link opens the incident") {
		t.Errorf("it did not get to the incident:\n%s", out)
	}
}

// TestSeveralServers is TestTheFirstHour with docs/guides/several-servers.md: Prometheus and Alertmanager run on a second server, and reach Hypervigil
// with TLS and passwords.
func TestSeveralServers(t *testing.T) {
	external.Need(t, "openssl")
	external.Need(t, "nsenter")
	hash, err := bcrypt.GenerateFromPassword([]byte("secret"), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	arguments := append(onDebian(t), debian(t), string(hash))
	t.Parallel() // as above
	follow(t, nil, append([]string{"sh", "testdata/several.sh"}, arguments...))
}

// onDebian prepares a clean Debian with the package, and returns the arguments that testdata/debian.sh describes.
func onDebian(t *testing.T) []string {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("a clean Debian and a network of its own need root")
	}
	external.Need(t, "unshare")
	external.Need(t, "curl")
	root := debian(t)
	command(t, nil, "cp", released(t, "*.deb"), filepath.Join(root, "hypervigil.deb"))
	return []string{root, servers(t), "../../setup/generate/testdata/debian12", "../../../docs/guides/prometheus.md"}
}

// servers returns a folder with the lab, Prometheus and Alertmanager.
func servers(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	for name, from := range map[string]string{
		"hypervigil-lab": filepath.Join(bin, "hypervigil-lab"), "prometheus": outside(t, "prometheus"), "alertmanager": outside(t, "alertmanager"),
	} {
		if err := os.Symlink(from, filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// follow runs a script that follows the manual.
func follow(t *testing.T, env, script []string) {
	t.Helper()
	out := apart(t, env, script...)
	t.Log(out)
	for _, done := range []string{"Hypervigil starts it again", "a system without Hypervigil"} {
		if !strings.Contains(out, done) {
			t.Errorf("it did not get to: %s", done)
		}
	}
}

// apart runs a program with a network and mounts of its own. All that it starts ends with it: it is the first process of a process namespace.
func apart(t *testing.T, env []string, args ...string) string {
	t.Helper()
	return command(t, env, "unshare", append([]string{"--net", "--pid", "--mount-proc", "--fork", "--kill-child"}, args...)...)
}

func absolute(t *testing.T, path string) string {
	t.Helper()
	path, err := filepath.Abs(path)
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// command runs a program and returns what it printed.
func command(t *testing.T, env []string, name string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	c := exec.CommandContext(ctx, name, args...)
	c.Env = append(os.Environ(), env...)
	c.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	var errs strings.Builder
	c.Stderr = &errs
	out, err := c.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s%s", name, err, out, errs.String())
	}
	return string(out)
}
