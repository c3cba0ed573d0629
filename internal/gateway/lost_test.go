package gateway

import (
	"testing"
	"time"

	"github.com/go-kit/log"

	"github.com/hypervigil/hypervigil/internal/clients/sqlserver"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// TestALostConnectionIsReported crashes a SQL Server whose health reports are read.
func TestALostConnectionIsReported(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l, s := labGateway(t, nil)
		lost := make(chan evidence.Subject, 10)
		s.connectionLost = func(vm evidence.VM, instance string) { lost <- evidence.Subject{VM: vm, Instance: instance} }
		vm := evidence.VM{Cluster: "hv-lab", Name: "SQL01"}
		if err := s.clusters["hv-lab"].vms["SQL01"].streams["MSSQLSERVER"].Health(t.Context()).Err; err != nil {
			t.Fatal(err)
		}
		begun := time.Now()
		if _, err := l.Inject(model.Request{Fault: model.ServiceCrash, VM: "SQL01"}); err != nil {
			t.Fatal(err)
		}
		select {
		case got := <-lost:
			if got.VM != vm || got.Instance != "MSSQLSERVER" {
				t.Errorf("reported: %v, want MSSQLSERVER in %s", got, vm)
			}
			t.Logf("after %s", time.Since(begun))
		case <-time.After(30 * time.Second):
			t.Error("nothing is reported")
		}
	})
}

// TestALostHeartbeatIsReported crashes a guest. The cluster sees the heartbeats of the others.
func TestALostHeartbeatIsReported(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l, s := labGateway(t, nil)
		lost := make(chan evidence.Subject, 10)
		s.connectionLost = func(vm evidence.VM, instance string) { lost <- evidence.Subject{VM: vm, Instance: instance} }
		s.Sample(t.Context(), "hv-lab")
		for deadline := time.Now().Add(time.Minute); !s.clusters["hv-lab"].heartbeatsRead.Load(); time.Sleep(10 * time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatal("the heartbeats are not read")
			}
		}
		if _, err := l.Inject(model.Request{Fault: model.GuestCrash, VM: "SQL01"}); err != nil {
			t.Fatal(err)
		}
		want := evidence.Subject{VM: evidence.VM{Cluster: "hv-lab", Name: "SQL01"}, Instance: evidence.NoInstance}
		select {
		case got := <-lost:
			if got != want {
				t.Errorf("reported: %+v, want %+v", got, want)
			}
		case <-time.After(30 * time.Second):
			t.Error("nothing is reported")
		}
	})
}

// TestInherit: after a reload, the last health report of a SQL Server still counts, and its connection stays open.
func TestInherit(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		_, s := labGateway(t, nil)
		stream := func(g *gateway) *sqlserver.Stream { return g.clusters["hv-lab"].vms["SQL01"].streams["MSSQLSERVER"] }
		if err := stream(s).Health(t.Context()).Err; err != nil {
			t.Fatal(err)
		}
		next, err := newGateway(Options{Config: s.config, Logger: log.NewNopLogger()})
		if err != nil {
			t.Fatal(err)
		}
		next.Inherit(s)
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		if h := stream(next).Health(t.Context()); !h.Fresh || !h.Current {
			t.Errorf("after the reload: %+v", h)
		}
		if err := next.Close(); err != nil {
			t.Error(err)
		}
	})
}
