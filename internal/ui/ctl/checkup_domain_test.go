//go:build linux

package ctl_test

import (
	"bytes"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/go-kit/log"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/test/support/kdctest"
	"github.com/hypervigil/hypervigil/internal/test/support/offline"
	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
	"github.com/hypervigil/hypervigil/internal/ui/ctl"
)

// TestCheckupWithoutAnyFile runs the command of docs/start/checkup.md: an administrator who has run kinit names a node, and nothing else.
func TestCheckupWithoutAnyFile(t *testing.T) {
	realm, o := newDomain(t, "")
	t.Setenv("KRB5_CONFIG", realm.Config)
	t.Setenv("KRB5CCNAME", "FILE:"+realm.Cache())
	ostest.CacheDir(t)
	realm.InVirtualTime(t, func(t *testing.T) {
		defer offline.Resolve(join(t, o))()

		var stdout, stderr bytes.Buffer
		file := filepath.Join(t.TempDir(), "hypervigil.yml")
		code := ctl.Run(t.Context(), append(printedCheckup(t), "--save", file), &stdout, &stderr)
		if out := stdout.String(); code != 0 || !healthy(out) {
			t.Errorf("a healthy cluster: %d, %s\n%s", code, out, stderr.String())
		}

		// The services have no ticket. The line that --save advises gives each of their logins a keytab.
		saved, err := os.ReadFile(file)
		if err != nil || !strings.Contains(stderr.String(), config.IntegratedAccountWithKeytab) ||
			!strings.Contains(string(saved), "# "+config.IntegratedAccountWithKeytab) { // discover writes the same file, and prints no advice
			t.Fatalf("--save: %v, and no advice for the services in:\n%s", err, &stderr)
		}
		byHand := "clusters: [{name: c, winrm: http, nodes: [{name: n, addresses: [hv1]}]}]\n"
		for _, text := range []string{string(saved), byHand} {
			c, err := config.Parse(file, []byte(text+config.IntegratedAccountWithKeytab))
			if err != nil {
				t.Fatal(err)
			}
			for name, use := range c.ReceiverCredentials() {
				if c.Credentials[name].KeytabFile == "" {
					t.Errorf("%s has no keytab", use)
				}
			}
		}
	})
}

// printedCheckup returns the arguments of the one command that the start page shows, with a node of the lab.
func printedCheckup(t *testing.T) []string {
	t.Helper()
	page, err := os.ReadFile("../../../docs/start/checkup.md")
	if err != nil {
		t.Fatal(err)
	}
	blocks := strings.Split(string(page), "```sh\nhypervigil ")
	if len(blocks) != 2 {
		t.Fatalf("the page has %d commands, want one", len(blocks)-1)
	}
	command, _, _ := strings.Cut(blocks[1], "```")
	return strings.Fields(strings.Replace(command, "hv1.corp.example", full("HV1"), 1))
}

// healthy reports whether a check-up has read all of the cluster of joined, and found nothing.
func healthy(out string) bool {
	return strings.Contains(out, "hv-lab: 3 nodes, 5 VMs, 5 SQL Servers.\n\nNo problems found.\n") &&
		strings.Contains(out, "\n  Yes, if SQL Server crashes, SQL Server hangs, Windows fails") && !strings.Contains(out, "Unknown")
}

func full(machine string) string { return strings.ToLower(machine) + "." + model.Domain }

// joined starts a lab as it is installed, in a realm to which an administrator has logged in. names are those of its machines. The SQL
// Server in the VM unnamed has no service principal name.
func joined(t *testing.T, unnamed string) (realm *kdctest.Realm, names map[string]netip.Addr) {
	t.Helper()
	realm, o := newDomain(t, unnamed)
	return realm, join(t, o)
}

// newDomain returns the realm of joined, and the options of its lab.
func newDomain(t *testing.T, unnamed string) (*kdctest.Realm, lab.Options) {
	t.Helper()
	realm := kdctest.Start(t)
	realm.Add(lab.Administrator, "secret")
	realm.Login(lab.Administrator, "secret", "1h")
	spec := model.Default(model.Quick()).In(model.Eras()[1])
	spec.Stealth = true
	var services []string
	for _, vm := range spec.VMs {
		for _, instance := range vm.Instances { // as SQL Server registers itself
			if instance == config.DefaultInstance {
				instance = "1433"
			}
			if vm.Name != unnamed {
				services = append(services, "MSSQLSvc/"+full(vm.Name)+":"+instance)
			}
		}
	}
	for _, m := range machinesOf(spec) {
		services = append(services, "HTTP/"+full(m))
	}
	o := lab.Options{Spec: spec, Dir: t.TempDir(), Logger: log.NewNopLogger()}.AsInstalled()
	o.Scheme, o.Kerberos = config.Integrated, &lab.Kerberos{Realm: realm.Name, ConfigFile: realm.Config, Services: realm.Keytab(services...)}
	o.Kerberos.Password = "secret"
	return realm, o
}

func machinesOf(spec model.Spec) []string {
	machines := slices.Clone(spec.Nodes)
	for _, vm := range spec.VMs {
		machines = append(machines, vm.Name)
	}
	return machines
}

// join starts the lab of newDomain, and returns the names of its machines.
func join(t *testing.T, o lab.Options) (names map[string]netip.Addr) {
	t.Helper()
	o.Memory = virtual.Network()
	l, err := lab.Start(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	names = map[string]netip.Addr{}
	for _, m := range machinesOf(o.Spec) {
		names[full(m)] = netip.MustParseAddrPort(l.Address(m)).Addr()
	}
	return names
}
