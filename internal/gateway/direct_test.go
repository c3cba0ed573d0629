package gateway

import (
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

func TestAFinalCheckReadsWhichVMTheRoleHasNow(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l, g := labGateway(t, func(text string) string { return text })
		first := evidence.VM{Cluster: "hv-lab", Name: "SQL01"}
		proven := func(vm evidence.VM) string {
			return g.VerifyIdentity(t.Context(), vm).Binding.VMID
		}
		expect := func(want string) {
			t.Helper()
			view := g.Read(t.Context(), evidence.Query{
				VM: first, Fields: []evidence.Field{evidence.FieldViews}, Last: evidence.FieldViews, Via: "HV2", AsOperator: true,
				Timeout: time.Minute, OthersFor: time.Minute,
			}).Views["HV2"]
			if got := view.Value.Resources; len(got) != 1 || got[0].VMID != want {
				t.Errorf("resources = %+v (%s), want VM %q", got, view.Why(), want)
			}
		}
		rename := func(vm, to string) {
			t.Helper()
			if err := l.Change(model.Change{Kind: model.RenameRole, VM: vm, To: to}); err != nil {
				t.Fatal(err)
			}
		}
		other := proven(evidence.VM{Cluster: "hv-lab", Name: "SQL02"})
		expect(proven(first))
		rename("SQL01", "old")
		expect("")
		rename("SQL02", g.config.Cluster(first.Cluster).VirtualMachine(first.Name).GroupName())
		expect(other)
	})
}
