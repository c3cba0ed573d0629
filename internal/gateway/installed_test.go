package gateway

import (
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// TestEvidenceOfAnInstanceWithoutAFixedPort: a crash and a restart on another port are recognized.
func TestEvidenceOfAnInstanceWithoutAFixedPort(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l, s := labGatewayAs(t, lab.Options{Spec: model.Default(model.Quick()), SQLSetup: true}, nil)
		id := evidence.VM{Cluster: "hv-lab", Name: "SQL03"}
		if p := s.VerifyIdentity(t.Context(), id); len(p.Missing) > 0 || len(p.Differs) > 0 || p.Binding.ServerNames["REPORTING"] != `SQL03\REPORTING` {
			t.Errorf("Prove = %+v, want nothing missing", p)
		}
		login := func() evidence.Reading[evidence.Login] {
			return s.Read(t.Context(), evidence.Query{VM: id, Instance: "REPORTING", Timeout: 5 * time.Second, Fields: []evidence.Field{evidence.FieldLogin}}).Login
		}
		crash, err := l.Inject(model.Request{Fault: model.ServiceCrash, VM: "SQL03", Instance: "REPORTING"})
		if err != nil {
			t.Fatal(err)
		}
		if got := login(); !got.Known() || got.Value.Up || got.Value.Reason != dial.Refused {
			t.Errorf("after a crash: %+v, want refused", got)
		}
		l.Heal(crash.ID)
		got := login()
		for end := time.Now().Add(30 * time.Second); !got.Value.Up && time.Now().Before(end); time.Sleep(100 * time.Millisecond) { // it takes a moment to start
			got = login()
		}
		if !got.Value.Up {
			t.Errorf("after a restart: %+v, want a login", got)
		}
	})
}
