package wsfc

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hypervigil/hypervigil/exporter/internal/probe"
	"github.com/hypervigil/hypervigil/exporter/internal/probe/probetest"
	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// detailed is a node with data for all collectors.
func detailed() *fake {
	return &fake{
		networking: networking{
			networks: []wmi.Network{
				{Name: "Management", Role: wmi.NetworkRoleBoth, State: wmi.NetworkUp},
				{Name: "Storage", Role: wmi.NetworkRoleNone, State: wmi.NetworkPartitioned},
				{Name: "New", Role: 9, State: 9},
			},
			interfaces: []wmi.NetworkInterface{
				{Name: "hv1 - Management", Node: "hv1", Network: "Management", State: wmi.InterfaceUp},
				{Name: "HV2 - Storage", Node: "HV2", Network: "Storage", State: wmi.InterfaceUnreachable},
				{Name: "HV3 - Storage", Node: "HV3", Network: "Storage", State: wmi.InterfaceUnknown},
			},
		},
		volumes: []wmi.SharedVolume{
			{Name: `C:\ClusterStorage\Volume1`, VolumeName: `\\?\Volume{6F0D3A2E-0000-4000-8000-000000000001}\`}, {Name: `C:\ClusterStorage\Volume2`, Fault: wmi.VolumeFaultRedirected}, {Name: `C:\ClusterStorage\Volume3`, Fault: wmi.VolumeFaultDismounted | wmi.VolumeFaultMaintenance},
		},
		partitions: []wmi.Partition{
			{Path: "P1", VolumeGUID: "6f0d3a2e-0000-4000-8000-000000000001", Size: 2 << 40, Free: 1 << 40}, {Path: "Q:", Size: 1 << 30}, {Path: "R:"}, {Size: 1},
		},
		witness: &wmi.Resource{Name: "Cloud Witness", Type: "Cloud Witness", State: wmi.ResourceFailed},
		ownership: ownership{
			possible: map[string][]string{
				"Virtual Machine SQL01": {"HV1", "hv2", "HV3"}, "Virtual Machine SQL02": {"hv1", "HV3"}, "Virtual Machine other": {"HV1"},
			},
			preferred: map[string][]string{"sql02": {"HV3", "hv1"}, "other": {"HV1"}},
			vmResources: []wmi.Resource{
				{Name: "Virtual Machine SQL01", Group: "SCVMM SQL01 Resources"}, {Name: "Virtual Machine SQL02", Group: "sql02"}, {Name: "Virtual Machine other", Group: "other"},
			},
		},
	}
}

func TestGoldenDetails(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		alone := detailed()
		alone.witness = nil
		blind := detailed()
		blind.partitionsErr = &probe.Error{Why: dial.Permission, Err: errors.New("denied")}
		if r := run(t, prober(blind, well("HV2"), well("HV3")), "volumes", time.Second); probe.Reason(r.Err) != dial.Permission || len(r.Metrics) != 21 {
			t.Errorf("partitions that cannot be read: %v, %d metrics, want the faults' 21", r.Err, len(r.Metrics))
		}
		for name, tc := range map[string]struct {
			collector string
			node      *fake
		}{
			"networks":     {"networks", detailed()},
			"volumes":      {"volumes", detailed()},
			"witness":      {"witness", detailed()},
			"witness_none": {"witness", alone},
			"owners":       {"owners", detailed()},
		} {
			r := run(t, prober(tc.node, well("HV2"), well("HV3")), tc.collector, time.Second)
			if r.Err != nil {
				t.Errorf("%s: %v", name, r.Err)
			}
			probetest.Golden(t, name, r.Metrics)
		}
	})
}

// TestDetailsOfNobody: if no node responds, there are no series, and the reason is that of the first node.
func TestDetailsOfNobody(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		for _, collector := range []string{"networks", "volumes", "witness", "owners"} {
			bad := func() *fake { return &fake{err: &probe.Error{Why: dial.Permission, Err: errors.New("denied")}} }
			r := run(t, prober(bad(), bad(), bad()), collector, time.Second)
			if got := probe.Reason(r.Err); got != dial.Permission {
				t.Errorf("%s: reason = %q, want %q", collector, got, dial.Permission)
			}
			if len(r.Metrics) != 0 {
				t.Errorf("%s: %d series without data", collector, len(r.Metrics))
			}
		}
	})
}

// TestDetailsHedge: a node that does not respond costs only a quarter of the time.
func TestDetailsHedge(t *testing.T) {
	t.Parallel()
	for _, collector := range []string{"networks", "volumes", "witness", "owners"} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			r := run(t, prober(&fake{silent: true}, detailed(), detailed()), collector, 4*time.Second)
			if r.Err != nil || len(r.Metrics) == 0 {
				t.Errorf("%s: %d series, %v", collector, len(r.Metrics), r.Err)
			}
			// run also waits for the silent node until the context is cancelled, which happens immediately.
			if took := time.Since(start); took != time.Second {
				t.Errorf("%s: took %s, want a quarter of the time", collector, took)
			}
		})
	}
}

// TestLargestOwnersStayBounded has 64 nodes and 8,000 VMs. 1,000 of them are configured and cannot run on four of the nodes.
func TestLargestOwnersStayBounded(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		cl := &config.Cluster{Name: "large"}
		o := ownership{possible: map[string][]string{}, preferred: map[string][]string{}}
		var nodes []string
		for i := range 64 {
			name := fmt.Sprintf("N%d", i)
			nodes = append(nodes, name)
			cl.Nodes = append(cl.Nodes, &config.Node{Name: name})
		}
		for i := range 8000 {
			name := fmt.Sprintf("VM%d", i)
			if i < 1000 {
				cl.VirtualMachines = append(cl.VirtualMachines, &config.VirtualMachine{Name: name})
			}
			o.vmResources = append(o.vmResources, wmi.Resource{Name: name, Group: name})
			o.possible[name], o.preferred[name] = nodes[4:], nodes[4:8]
		}
		node := &fake{ownership: o}
		sources := make(map[string]Source, len(nodes))
		for _, n := range nodes {
			sources[n] = node
		}
		r := run(t, New(Options{Cluster: cl, Sources: sources}), "owners", time.Second)
		if r.Err != nil || len(r.Metrics) == 0 || len(r.Metrics) > 80_000 {
			t.Errorf("%d series, %v, want at most 80,000", len(r.Metrics), r.Err)
		}
		asked := node.ownersAsked.Load()
		if asked == nil || len(*asked) != 1000 || (*asked)[999] != "VM999" {
			t.Errorf("asked for the owners of %v, want those of our 1,000 virtual machines and no other", asked)
		}
	})
}

// TestOwnersOfASmallClusterAreOneQuestion: if there are few rows, one query reads them all.
func TestOwnersOfASmallClusterAreOneQuestion(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		node := detailed()
		if r := run(t, prober(node, well("HV2"), well("HV3")), "owners", time.Second); r.Err != nil || node.ownersAsked.Load() != nil {
			t.Errorf("%v, asked for %v, want one question for all", r.Err, node.ownersAsked.Load())
		}
	})
}

func TestEveryDetailHasALabel(t *testing.T) {
	t.Parallel()
	for code := int32(-2); code < 8; code++ {
		for _, of := range []struct {
			state string
			set   []string
		}{
			{networkState(wmi.NetworkState(code)), networkStates},
			{networkRole(wmi.NetworkRole(code)), networkRoles},
			{interfaceState(wmi.InterfaceState(code)), interfaceStates},
			{volumeFault(wmi.VolumeFault(code)), volumeFaults},
		} {
			if !slices.Contains(of.set, of.state) {
				t.Errorf("code %d is %q, which is not in %v", code, of.state, of.set)
			}
		}
	}
}
