package gateway

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// TestKeepReadsWhatARestartDestroys, over the network: all diagnostics if SQL Server answers; if it hangs, its last health
// report, and the rest without waiting for it.
func TestKeepReadsWhatARestartDestroys(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l, s := labGateway(t, nil)
		vm := evidence.VM{Cluster: "hv-lab", Name: "SQL03"}
		query := evidence.Query{VM: vm, Instance: "MSSQLSERVER", Owner: "HV3", Timeout: 4 * time.Second, EventsSince: time.Now().Add(-time.Hour)}
		inject(t, l, model.SQLTransaction, "SQL03")
		// The first report of sp_server_diagnostics takes a while; background readings keep the connection open until then.
		for began := time.Now(); ; time.Sleep(100 * time.Millisecond) {
			s.PollVM(t.Context(), query)
			if m := s.clusters["hv-lab"].vms["SQL03"]; !m.streams["MSSQLSERVER"].Last().Received.IsZero() {
				break
			}
			if time.Since(began) > 30*time.Second {
				t.Fatal("no diagnostics within 30 s")
			}
		}
		b := s.CaptureDiagnostics(t.Context(), query).Bounded()
		if missing := b.Missing(); len(missing) > 0 {
			t.Errorf("missing: %v", missing)
		}
		st := b.Instances["MSSQLSERVER"]
		if len(b.Instances) != 1 || len(st.Diagnostics.Value) < 4 || len(st.Waits.Value) == 0 || st.Work.Value.Oldest < 10*time.Minute {
			t.Errorf("instances = %+v, want MSSQLSERVER alone, with components, waits and a transaction of ten minutes", b.Instances)
		}
		if len(b.Disks.Value) == 0 || b.Host.Value.State == 0 {
			t.Errorf("disks %v, host %+v, want both", b.Disks, b.Host)
		}

		inject(t, l, model.SQLHang, "SQL03")
		ctx, cancel := context.WithTimeout(t.Context(), query.Timeout)
		defer cancel()
		began := time.Now()
		hung := s.CaptureDiagnostics(ctx, query)
		if took := time.Since(began); took > activityTimeout+time.Second {
			t.Errorf("a SQL Server that hangs took %s, want little more than the %s that it is waited for", took, activityTimeout)
		}
		st = hung.Instances["MSSQLSERVER"]
		if !st.Diagnostics.Known() || st.Waits.Known() || st.Waits.Failure == dial.Answered || st.Work.Known() {
			t.Errorf("of one that hangs: %+v, want the diagnostics of before and nothing else", st)
		}
		if !hung.Host.Known() || !hung.GuestEvents.Known() {
			t.Errorf("host %+v, guest events %+v, want both known", hung.Host, hung.GuestEvents)
		}

		query.Fields = []evidence.Field{evidence.FieldHost, evidence.FieldGuest} // SQL Server did not answer when the fault was confirmed
		began = time.Now()
		spared := s.CaptureDiagnostics(t.Context(), query)
		took := time.Since(began)
		if st = spared.Instances["MSSQLSERVER"]; took > activityTimeout/2 || !st.Diagnostics.Known() || st.Waits.Known() || !spared.GuestEvents.Known() {
			t.Errorf("without SQL Server: %+v after %s, want the rest at once", spared, took)
		}
		query.Fields = nil

		query.Instance = evidence.NoInstance
		if all := s.CaptureDiagnostics(t.Context(), query); len(all.Instances) != 2 {
			t.Errorf("%d instances, want both of the virtual machine", len(all.Instances))
		}
		query.Owner = ""
		if lost := s.CaptureDiagnostics(t.Context(), query); lost.Disks.Known() || !strings.Contains(lost.Host.Detail, "inventory") {
			t.Errorf("without an owner: %+v, want it said", lost.Host)
		}
	})
}
