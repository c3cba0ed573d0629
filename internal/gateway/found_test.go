package gateway

import (
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

func TestAFoundInstanceGetsNoCommandAndHindersNoProof(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l, g := labGateway(t, func(text string) string { return text })
		id := evidence.VM{Cluster: "hv-lab", Name: "SQL03"}
		g.config.Cluster(id.Cluster).VirtualMachine(id.Name).SQLServer("REPORTING").Found = true
		if _, err := l.Inject(model.Request{Fault: model.ServiceCrash, VM: id.Name, Instance: "REPORTING"}); err != nil {
			t.Fatal(err)
		}
		proof := g.VerifyIdentity(t.Context(), id)
		if !proof.Complete() {
			t.Errorf("not verified: %v", proof.Problems())
		}
		start := remedy.Command{Method: remedy.StartService, VM: id, Instance: "REPORTING", Service: "MSSQL$REPORTING"}
		if r := g.Do(t.Context(), start, time.Now().Add(time.Minute)); r.Sent || r.Failure != failInventory {
			t.Errorf("Do = %+v, want it refused as %s", r, failInventory)
		}
	})
}

func TestAFoundGuestHasNoOperatorAccount(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		_, g := labGateway(t, func(text string) string { return text })
		cluster := g.config.Cluster("hv-lab")
		vm := *cluster.VirtualMachine("SQL01")
		vm.Found = true
		machine := &vmClients{config: &vm}
		if err := g.openGuest(cluster, machine); err != nil {
			t.Fatal(err)
		}
		if machine.reader == nil || machine.operator != nil {
			t.Errorf("reader: %t, operator: %t; want only a reader", machine.reader != nil, machine.operator != nil)
		}
	})
}
