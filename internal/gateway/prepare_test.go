package gateway

import (
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// TestPrepare: the connection for a command is opened while readings are made, once a minute, and again after a failure.
func TestPrepare(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l, s := labGateway(t, nil)
		p := s.clusters["hv-lab"]
		made := func(name string) time.Time {
			p.mu.Lock()
			defer p.mu.Unlock()
			return p.prepared[name]
		}
		query := evidence.Query{VM: evidence.VM{Cluster: "hv-lab", Name: "SQL01"}, Instance: evidence.NoInstance, Timeout: time.Second, Prepare: true}
		s.Read(t.Context(), query)
		first := made("guest SQL01")
		time.Sleep(time.Second)
		if s.Read(t.Context(), query); first.IsZero() || !made("guest SQL01").Equal(first) {
			t.Errorf("a connection to the guest was begun at %s and %s, want once", first, made("guest SQL01"))
		}
		query.Via = "HV1"
		if s.Read(t.Context(), query); made("HV1").IsZero() {
			t.Error("no connection to the node was begun")
		}
		in, err := l.Inject(model.Request{Fault: model.HostPowerOff, Node: "HV2"})
		if err != nil {
			t.Fatal(err)
		}
		defer l.Heal(in.ID)
		query.Via = "HV2"
		s.Read(t.Context(), query)
		for end := time.Now().Add(20 * time.Second); !made("HV2").IsZero(); time.Sleep(10 * time.Millisecond) {
			if time.Now().After(end) {
				t.Fatal("a node that is off counts as connected to")
			}
		}
	})
}
