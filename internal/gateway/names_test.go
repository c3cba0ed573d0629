package gateway

import (
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// TestNamesInAnotherCase: the cluster has HV1 and SQL01, and the configuration hv1 and sql01.
func TestNamesInAnotherCase(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		_, s := labGateway(t, func(yml string) string {
			return strings.ReplaceAll(yml, "name: HV", "name: hv")
		})
		id := evidence.VM{Cluster: "hv-lab", Name: "SQL01"}
		s.clusters["hv-lab"].vms["SQL01"].config.Group = "sql01"
		s.clusters["hv-lab"].names = namesOf(s.config.Clusters[0])
		views := s.Sample(t.Context(), "hv-lab")
		g, ok := views["hv1"].Value.Group("sql01")
		if _, up := views["hv1"].Value.Node("hv2"); !ok || !up || g.Owner != "hv1" {
			t.Fatalf("a sample has %+v, want group sql01 on hv1, and node hv2", views["hv1"])
		}
		identity := s.VerifyIdentity(t.Context(), id)
		if !identity.Complete() {
			t.Fatalf("the binding is not proven: %v", identity.Problems())
		}
		r := s.Read(t.Context(), evidence.Query{
			VM: id, Instance: evidence.NoInstance, Owner: "hv1", VMID: identity.Binding.VMID, Timeout: 5 * time.Second,
			Fields: []evidence.Field{evidence.FieldHost, evidence.FieldViews, evidence.FieldPlacement},
		})
		if g, ok := r.Views["hv3"].Value.Group("sql01"); !ok || g.Owner != "hv1" || r.Host.Value.Host != "hv1" {
			t.Errorf("a snapshot has %+v and host %q, want both on hv1", g, r.Host.Value.Host)
		}
		if p := r.Placement.Value; len(p.PossibleOwners) != 3 || p.PossibleOwners[0] != "hv1" || p.PreferredOwners[0] != "hv1" {
			t.Errorf("placement = %+v, want it on hv1 first", p)
		}
	})
}

// TestACopyOfTheSameNameIsNotRead, because the cluster resource has the id of the real VM.
func TestACopyOfTheSameNameIsNotRead(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l, s := labGateway(t, nil)
		l.With(func(m *model.Model) { m.Copy(m.VM("SQL01"), "HV1") })
		vm := evidence.VM{Cluster: "hv-lab", Name: "SQL01"}
		if p := s.VerifyIdentity(t.Context(), vm); !p.Complete() {
			t.Fatalf("the proof lacks %v", p.Problems())
		}
		r := s.Read(t.Context(), evidence.Query{VM: vm, Instance: evidence.NoInstance, Owner: "HV1", Timeout: 10 * time.Second, Fields: []evidence.Field{evidence.FieldHost}})
		if !r.Host.Known() || r.Host.Value.State != wmi.VMRunning {
			t.Errorf("host = %+v, want the one that runs", r.Host)
		}
	})
}
