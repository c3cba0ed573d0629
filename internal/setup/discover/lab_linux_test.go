package discover_test

import (
	"fmt"
	"net"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/go-kit/log"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/setup/discover"
	"github.com/hypervigil/hypervigil/internal/test/support/quiet"
)

// TestALargeClusterOverTheNetwork reads 64 nodes and 1,000 VMs with localized names by the real protocols, in less than a minute of one
// processor, the lab's own work included. TestLargeCluster has slow answers.
func TestALargeClusterOverTheNetwork(t *testing.T) { // it measures the time of the process
	quiet.Need(t)
	const vms, maximum = 1000, time.Minute
	spec := model.Spec{Cluster: "hv-große", Profile: model.Quick()}
	for n := range 64 {
		spec.Nodes = append(spec.Nodes, fmt.Sprintf("HV%d", n+1))
	}
	for n := range vms {
		name := fmt.Sprintf("Köln データ %d", n)
		spec.VMs = append(spec.VMs, model.VMSpec{
			Name: name, Group: name, Node: spec.Nodes[n%64], Instances: []string{config.DefaultInstance}, Computer: fmt.Sprintf("SQL%04d", n),
		})
	}
	l, err := lab.Start(lab.Options{
		Spec: spec, Dir: t.TempDir(), Logger: log.NewNopLogger(), WinRM: config.HTTP, Scheme: config.NTLM, SQLSetup: true,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	path, err := l.Config(lab.ConfigOptions{})
	if err != nil {
		t.Fatal(err)
	}
	c, err := config.Load(path)
	if err != nil {
		t.Fatal(err)
	}
	site, err := discover.Open(c, c.Clusters[0], filepath.Join(t.TempDir(), "rejected"))
	if err != nil {
		t.Fatal(err)
	}
	defer site.Close()
	node, _, err := net.SplitHostPort(l.Address("HV1"))
	if err != nil {
		t.Fatal(err)
	}
	began, before := time.Now(), processorTime(t)
	facts, err := discover.Read(t.Context(), site, discover.Options{Node: node, Scheme: config.NTLM})
	took := processorTime(t) - before
	t.Logf("%s in %s, processor time %s", facts.Summary(), time.Since(began).Round(time.Second), took.Round(time.Second))
	found := map[string]bool{}
	for _, vm := range facts.VMs {
		found[vm.Name] = len(vm.Servers) == 1
	}
	for _, vm := range spec.VMs {
		if !found[vm.Name] {
			t.Fatalf("the SQL Server of %s was not found, %v", vm.Name, err)
		}
	}
	if took > maximum {
		t.Errorf("it took %s of processor time, want less than %s", took, maximum)
	}
}

func processorTime(t *testing.T) time.Duration {
	t.Helper()
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		t.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
