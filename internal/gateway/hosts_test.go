package gateway

import (
	"context"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/platform/lookup"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// TestAReadinessCheckHasTheLoadOfItsOwnVM, as an incident has. The survey keeps that of all VMs for the other checks.
func TestAReadinessCheckHasTheLoadOfItsOwnVM(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		_, g := labGateway(t, nil)
		cluster := g.clusters["hv-lab"]
		shares := wmi.Shares{"sql01": 0.25, "sql02": 0.75}
		surveyed := lookup.Whole(func(context.Context) (evidence.Load, error) { return evidence.Load{All: shares}, nil })
		_, pending := cluster.survey.hosts["HV1"].load.cache.Refresh(t.Context(), lookup.Query[evidence.Load]{Read: surveyed, Limit: time.Minute},
			func(lookup.Kept[evidence.Load]) bool { return true })
		pending.Wait(t.Context())
		for vm, want := range map[string]float64{"SQL01": 0.25, "SQL02": 0.75} {
			load := g.Read(t.Context(), forReadiness(evidence.Query{
				VM: evidence.VM{Cluster: "hv-lab", Name: vm}, Timeout: time.Minute, Fields: []evidence.Field{evidence.FieldLoads}, Loads: []string{"HV1"},
			})).Loads["HV1"].Value
			if load.VM == nil || *load.VM != want || load.All != nil {
				t.Errorf("%s: got %+v, want only its own share of %g", vm, load, want)
			}
		}
	})
}
