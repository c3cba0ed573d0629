package gateway

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// TestNothingOfAMissingLayerIsAskedOrSent, whatever was decided.
func TestNothingOfAMissingLayerIsAskedOrSent(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		for layer, tooHigh := range map[config.Layer]remedy.Method{config.LayerHost: remedy.BringOnline, config.LayerWindows: remedy.ResetSystem} {
			l, g := labGatewayOf(t, model.Default(model.Quick()).On(layer), nil)
			vm := evidence.VM{Cluster: g.config.Clusters[0].Name, Name: "SQL01"}
			ended, cancel := context.WithCancel(t.Context())
			cancel()
			if lab, _ := g.IsLab(ended, vm.Cluster); lab {
				t.Errorf("%s counts as the lab although no machine has said so", layer)
			}
			if lab, err := g.IsLab(t.Context(), vm.Cluster); !lab {
				t.Errorf("%s: IsLab() = false, %v", layer, err)
			}
			g.Sample(t.Context(), vm.Cluster)
			g.PollCluster(t.Context(), vm.Cluster)
			proof := g.VerifyIdentity(t.Context(), vm)
			if !proof.Complete() || (proof.Binding.VMID != "") != layer.Has(config.LayerHost) {
				t.Errorf("%s: verified as VM %q, with the problems %q", layer, proof.Binding.VMID, proof.Problems())
			}
			command := remedy.Command{Method: tooHigh, VM: vm, Node: "HV1", Group: "SQL01", VMID: proof.Binding.VMID}
			if r := g.Do(t.Context(), command, time.Now().Add(time.Minute)); r.Sent || !strings.Contains(r.Detail, "runs_on") {
				t.Errorf("%s: Do(%s) = %+v, want it refused", layer, tooHigh, r)
			}
			if n := l.Usage().ClusterQueries(); n > 0 {
				t.Errorf("%s: %d queries asked for the cluster", layer, n)
			}
		}
	})
}

func TestAVMThatAClusterHasTakenOver(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		_, g := labGateway(t, nil)
		vm := evidence.VM{Cluster: "hv-lab", Name: "SQL01"}
		proof := g.VerifyIdentity(t.Context(), vm)
		cluster, machine, _ := g.find(vm)
		machine.config.RunsOn = config.LayerHost
		if key := cluster.vmIDOrName(machine, ""); key != machine.config.HyperVName() {
			t.Errorf("without a proof the VM is asked for as %s, want its name and not the ID in a role", key)
		}
		query := evidence.Query{VM: vm, Owner: "HV1", VMID: proof.Binding.VMID, Timeout: time.Minute}
		query.Fields = []evidence.Field{evidence.FieldActivity}
		if r := g.Read(t.Context(), query).Activity; r.Known() || !strings.Contains(r.Why(), "as clustered") {
			t.Errorf("activity = %+v, want a failure because the VM is clustered", r)
		}
	})
}

func TestAnUnexpectedClusterEndsTheProof(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		_, g := labGatewayOf(t, model.Default(model.Quick()).On(config.LayerHost), nil)
		vm := evidence.VM{Cluster: g.config.Clusters[0].Name, Name: "SQL01"}
		for failure, want := range map[dial.Reason]bool{dial.NotRunning: true, dial.Permission: true, dial.QueryTimeout: false} {
			cluster, _, _ := g.find(vm)
			v := &verifier{gateway: g, cluster: cluster, identity: &evidence.Identity{}}
			v.noteUnreadCluster("HV1", evidence.Reading[[]string]{At: time.Now(), Failure: failure})
			if got := v.identity; len(got.Problems()) != 1 || (len(got.Differs) == 1) != want {
				t.Errorf("%s: missing %q, differs %q; want a contradiction: %t", failure, got.Missing, got.Differs, want)
			}
		}
	})
}

func TestRealGuestsAreNotAskedAgainWhetherTheyAreTheLab(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		_, g := labGatewayOf(t, model.Default(model.Quick()).On(config.LayerWindows), nil)
		name := g.config.Clusters[0].Name
		g.clusters[name].lab["SQL01"] = false
		if lab, err := g.IsLab(t.Context(), name); lab || err != nil {
			t.Errorf("IsLab() = %t, %v; want the earlier answer", lab, err)
		}
	})
}
