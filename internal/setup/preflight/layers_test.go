package preflight_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/setup/preflight"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// clusterWords finds a line that somebody without a cluster should not have to read.
var clusterWords = regexp.MustCompile(`(?i).*(cluster|\bnodes?\b|\broles?\b|quorum|failover).*`)

// shown is all that a user reads of a report.
func shown(r preflight.Report) string {
	var b strings.Builder
	for _, f := range slices.Concat(r.Findings, r.Notes) {
		fmt.Fprintln(&b, f.Title, f.Why, f.Locations, f.Fix)
	}
	for _, u := range r.Unchecked {
		fmt.Fprintln(&b, u.Reason)
	}
	return b.String()
}

func wantOne(t *testing.T, r preflight.Report, want string) {
	t.Helper()
	if got := texts(r.Findings); len(got) != 1 || !strings.Contains(got[0], want) {
		t.Errorf("findings = %q, want one with %q\n%s", got, want, shown(r))
	}
}

func TestWithoutACluster(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	single := model.Single(model.Quick())
	branch := model.Branch(model.Quick())
	for name, tt := range map[string]struct {
		spec    model.Spec
		revoked lab.Revoked
		change  func(*config.Config)
		want    string
	}{
		"a healthy machine":     {spec: single},
		"healthy hosts":         {spec: branch},
		"no WinRM on a machine": {spec: single, revoked: lab.Revoked{Machine: "MES01", User: "hv-reader", Right: lab.UseWinRM}, want: "-As Guest"},
		"no WinRM on a host":    {spec: branch, revoked: lab.Revoked{Machine: "HV11", User: "hv-reader", Right: lab.UseWinRM}, want: "-As Host"},
		"hidden VMs":            {spec: branch, revoked: lab.Revoked{Machine: "HV11", User: "hv-reader", Right: lab.SeeVMs}, want: "shows no VM"},
		"a local administrator without the full token": {
			spec: single, revoked: lab.Revoked{Machine: "MES01", User: "hv-guest", Right: lab.Administer}, want: "LocalAccountTokenFilterPolicy",
		},
		"no methods": {
			spec: branch, revoked: lab.Revoked{Machine: "HV11", User: "hv-operator", Right: lab.ExecuteMethods, In: "root/virtualization/v2"},
			want: "-As Host -Operator",
		},
		"only a reader": {
			spec: single, change: func(c *config.Config) { c.Clusters[0].GuestOperator = c.Clusters[0].Reader }, want: "it as guest_operator",
		},
		"never_touch without a VM": {
			spec: branch, change: func(c *config.Config) { c.Receiver.NeverTouch = []string{"branch/GONE"} }, want: "matches no VM",
		},
		"a VM that no host has": {spec: branch, change: vm(func(v *config.VirtualMachine) { v.VMName = "GONE" }), want: "Set vm_name"},
	} {
		virtual.Run(t, name, func(t *testing.T) {
			s := start(t, tt.spec)
			s.prometheus.pools = slices.DeleteFunc(s.prometheus.pools, func(job string) bool {
				return job == "wsfc" || job == "hyperv" && len(tt.spec.Nodes) == 0
			})
			if tt.revoked.Machine != "" {
				s.Alter(lab.Alteration{Revoked: []lab.Revoked{tt.revoked}})
			}
			r := s.run(t, tt.change)
			t.Log(shown(r))
			if tt.want != "" {
				wantOne(t, r, tt.want)
			} else if len(r.Findings)+len(r.Unchecked) > 0 {
				t.Error("want no finding, and everything checked")
			}
			if lines := clusterWords.FindAllString(shown(r), -1); lines != nil {
				t.Errorf("the report says %q", lines)
			}
			if n := s.Usage().ClusterQueries(); n > 0 {
				t.Errorf("%d queries for a cluster, want none", n)
			}
		})
	}
}

func TestAStandaloneVMThatIsOffIsNoFaultOfTheSetup(t *testing.T) {
	if testing.Short() {
		t.Skip("it waits for a silent VM")
	}
	virtual.Test(t, func(t *testing.T) {
		s := start(t, model.Branch(model.Quick()))
		if _, err := s.Inject(model.Request{Fault: model.VMOff, VM: "SQL11"}); err != nil {
			t.Fatal(err)
		}
		if r := s.run(t, nil); r.Failed() || !strings.Contains(shown(r), "branch/SQL11: the VM does not run") {
			t.Errorf("want only that SQL11 does not run:\n%s", shown(r))
		}
	})
}

func TestAllLayersInOneEntry(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	virtual.Test(t, func(t *testing.T) {
		spec := model.Default(model.Quick())
		spec.VMs = spec.VMs[:3]
		spec.VMs[1].RunsOn = config.LayerHost
		spec.VMs[2].RunsOn = config.LayerWindows
		if r := start(t, spec).run(t, nil); len(r.Findings)+len(r.Unchecked) > 0 {
			t.Errorf("want no finding:\n%s", shown(r))
		}
	})
}

func TestAClusteredVMWithRunsOnHost(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	virtual.Test(t, func(t *testing.T) {
		spec := model.Default(model.Quick())
		spec.VMs = spec.VMs[:1]
		s := start(t, spec)
		for _, entry := range []config.Layer{config.LayerCluster, config.LayerHost} {
			r := s.run(t, func(c *config.Config) {
				c.Clusters[0].RunsOn = entry
				c.Clusters[0].VirtualMachines[0].RunsOn = config.LayerHost
			})
			wantOne(t, r, `"runs_on: host" belongs to a failover cluster. | hv-lab/SQL01 |`)
		}
	})
}
