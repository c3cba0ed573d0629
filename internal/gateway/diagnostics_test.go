package gateway

import (
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// TestReadOfWhatSQLServerSaysOfItself, over the network: the last report of the instance, but not from a connection that has
// ended.
func TestReadOfWhatSQLServerSaysOfItself(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l, s := labGateway(t, nil)
		query := evidence.Query{
			VM: evidence.VM{Cluster: "hv-lab", Name: "SQL03"}, Instance: "MSSQLSERVER", Timeout: time.Second,
			Fields: []evidence.Field{evidence.FieldDiagnostics},
		}
		inject(t, l, model.SQLInternal, "SQL03")
		var r evidence.Reading[evidence.Diagnostics]
		for began := time.Now(); !r.Known(); r = s.Read(t.Context(), query).Diagnostics {
			time.Sleep(100 * time.Millisecond)
			if time.Since(began) > 30*time.Second {
				t.Fatalf("no set within 30 s: %+v", r)
			}
		}
		unhealthy := r.Value.Unhealthy()
		if len(unhealthy) != 1 || unhealthy[0] != (evidence.Unhealthy{Component: "system", Level: 3, Sets: 1}) || len(r.Value.Components) != 5 || r.Value.Clean() {
			t.Errorf("diagnostics = %+v, want five components, of which system is in error for one set", r.Value)
		}
		inject(t, l, model.ServiceCrash, "SQL03")
		for began := time.Now(); r.Known(); r = s.Read(t.Context(), query).Diagnostics {
			time.Sleep(100 * time.Millisecond)
			if time.Since(began) > 5*time.Second {
				t.Fatalf("the set of a process that is gone still counts: %+v", r)
			}
		}
	})
}
