package ctl_test

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/alecthomas/kingpin/v2"
	"github.com/go-kit/log"
	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/clients"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/setup/installation"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
	"github.com/hypervigil/hypervigil/internal/ui/ctl"
)

// serve starts "hypervigil-lab serve" with further flags, and returns what it prints for a shell.
func serve(t *testing.T, flags ...string) map[string]string {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("only Linux has all of 127.0.0.0/8")
	}
	app := kingpin.New("hypervigil-lab", "")
	command := lab.Flags(app.Command("serve", ""))
	command.Memory = virtual.Network()
	if _, err := app.Parse(append([]string{"serve", "--delays=instant", "--dir", t.TempDir()}, flags...)); err != nil {
		t.Fatal(err)
	}
	out, in := io.Pipe()
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() {
		err := command.Run(ctx, in, log.NewNopLogger())
		in.CloseWithError(err)
		ended <- err
	}()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	vars := map[string]string{}
	for lines := bufio.NewScanner(out); vars["CREDENTIALS"] == ""; {
		if !lines.Scan() {
			t.Fatalf("it prints %v, and ends: %v", vars, lines.Err())
		}
		name, value, _ := strings.Cut(strings.TrimPrefix(lines.Text(), "export HYPERVIGIL_LAB_"), "=")
		vars[name] = value
	}
	return vars
}

// run is one call of hypervigilctl that succeeds.
func run(t *testing.T, args ...string) string {
	t.Helper()
	var out, complaints bytes.Buffer
	if code := ctl.Run(t.Context(), args, &out, &complaints); code != 0 {
		t.Fatalf("hypervigilctl %s: %d\n%s", strings.Join(args, " "), code, complaints.String())
	}
	return out.String()
}

// TestDiscoverAClusterAsInstalled goes from a node's address to SQL Servers that can be logged in to, as an administrator does.
func TestDiscoverAClusterAsInstalled(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		vars := serve(t, "--as-installed")
		file := filepath.Join(t.TempDir(), "hypervigil.yml")
		if out := run(t, "discover", "--node", vars["NODE"], "--credentials", vars["CREDENTIALS"], "--out", file); out != file+"\n" {
			t.Errorf("discover --out prints %q, want the path", out)
		}
		run(t, "config", "check", file)
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		c, err := config.Load(file)
		if err != nil {
			t.Fatal(err)
		}
		all := clients.New(c, log.NewNopLogger())
		defer all.Close()
		got, want := map[string][]string{}, map[string][]string{}
		for _, vm := range model.Default(model.Quick()).VMs {
			if len(vm.Instances) > 0 {
				want[vm.Name] = vm.Instances
			}
		}
		for _, vm := range c.Clusters[0].VirtualMachines {
			for _, s := range vm.SQLServers {
				got[vm.Name] = append(got[vm.Name], s.Instance)
				p, err := all.SQL(c.Clusters[0], s)
				if err != nil {
					t.Fatal(err)
				}
				if a := p.Availability(t.Context()); !a.Up {
					t.Errorf("%s/%s at %s: %s, %v", vm.Name, s.Instance, s.Address, a.Reason, a.Err)
				}
				if err := p.Close(); err != nil {
					t.Error(err)
				}
			}
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("SQL Servers (-want +got):\n%s\n%s", diff, text)
		}
		if out := run(t, "discover", "--update", file); out != "nothing has changed\n" {
			t.Errorf("right afterwards: %s", out)
		}
		updateClusterFile(t, file, string(text))
	})
}

// updateClusterFile moves the cluster into a file of its own, forgets a VM, and has it added there again.
func updateClusterFile(t *testing.T, file, text string) {
	t.Helper()
	before, rest, _ := strings.Cut(text, "\nclusters:\n")
	cluster, after, _ := strings.Cut(rest, "\nreceiver:\n")
	begin, end := strings.Index(cluster, "      - name: SQL04\n"), strings.Index(cluster, "    # VMs without")
	if begin < 0 || end < begin {
		t.Fatalf("no SQL04 in\n%s", cluster)
	}
	own := filepath.Join(filepath.Dir(file), "clusters", "lab.yml")
	write := func(name, text string) {
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	main := before + "\ncluster_files: [clusters/*.yml]\nreceiver:\n" + after
	write(file, main)
	write(own, "clusters:\n"+cluster[:begin]+cluster[end:])
	out := run(t, "discover", "--update", file, "--write")
	if !strings.HasPrefix(out, "+ VM SQL04, MSSQLSERVER at 127.") || !strings.Contains(out, "; it only observes\n\nA VM with") ||
		!strings.HasSuffix(out, installation.GenerateAll(display.Shell(file))+"\n") {
		t.Errorf("without SQL04: %s", out)
	}
	added := strings.Replace(cluster[begin:], "        sql_servers:", "        policy: observed\n        sql_servers:", 1)
	for name, want := range map[string]string{file: main, own: "clusters:\n" + cluster[:begin] + added} {
		if got, err := os.ReadFile(name); err != nil || string(got) != want {
			t.Errorf("%s: %v (-want +got):\n%s", name, err, cmp.Diff(want, string(got)))
		}
	}
}

// TestDiscoverGuestClusters: an instance that moves between VMs is in the file once, and no policy may act on it.
func TestDiscoverGuestClusters(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		vars := serve(t, "--as-installed", "--guest-cluster")
		text := run(t, "discover", "--node", vars["NODE"], "--credentials", vars["CREDENTIALS"])
		c, err := config.Parse("hypervigil.yml", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		count := map[string]int{}
		for _, vm := range c.Clusters[0].VirtualMachines {
			if mode := c.Policy(vm).Mode; mode != config.Observe || vm.Policy != "observed" {
				t.Errorf("%s has the policy %s, mode %s", vm.Name, vm.Policy, mode)
			}
			for _, s := range vm.SQLServers {
				count[s.Instance]++
			}
		}
		if diff := cmp.Diff(map[string]int{"MSSQLSERVER": 4, "REPORTING": 1}, count); diff != "" {
			t.Errorf("instances (-want +got):\n%s\n%s", diff, text)
		}
	})
}
