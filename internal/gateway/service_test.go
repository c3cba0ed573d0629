package gateway

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

const (
	agent = "SQLSERVERAGENT"
	web   = "W3SVC"
)

func TestTheProofOfServices(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		_, s := labGatewayOf(t, model.Default(model.Quick()).Serving("SQL01", agent, web), func(text string) string {
			return strings.Replace(text, "        services:\n", "        services:\n          - {name: Misspelt}\n", 1)
		})
		p := s.VerifyIdentity(t.Context(), everything("SQL01", 0).VM)
		if !p.Complete() {
			t.Errorf("a service that does not exist leaves the VM unverified: %v", p.Problems())
		}
		if b := p.Services[agent]; b.At.IsZero() || b.OnNode || !slices.Equal(b.Required, []string{"MSSQLSERVER"}) {
			t.Errorf("baseline of Agent = %+v, want one that runs on no cluster node and requires MSSQLSERVER", b)
		}
		if b := p.Services[web]; !strings.HasPrefix(b.Worked, "127.") || strings.Contains(b.Worked, "/") {
			t.Errorf("the check of %s worked at %q, want only its host and port", web, b.Worked)
		}
		if b := p.Services["Misspelt"]; !b.At.IsZero() || !strings.Contains(b.Unread, "no such service") {
			t.Errorf("baseline of a service that does not exist = %+v", b)
		}
	})
}

func TestReadOfAService(t *testing.T) {
	for _, tt := range []struct {
		fault, service string
		reason         dial.Reason
		state          wmi.ServiceState
	}{
		{"", agent, dial.Answered, wmi.ServiceRunning},
		{"", web, dial.Answered, wmi.ServiceRunning},
		{model.AgentCrash, agent, dial.NotRunning, wmi.ServiceStopped},
		{model.WebCrash, web, dial.NotRunning, wmi.ServiceStopped}, // although the firewall drops its connections
		{model.WebHang, web, dial.QueryTimeout, wmi.ServiceRunning},
	} {
		virtual.Run(t, tt.service+" "+tt.fault, func(t *testing.T) {
			spec := model.Default(model.Quick()).Serving("SQL01", agent, web)
			spec.Stealth = true
			l, s := labGatewayOf(t, spec, nil)
			if tt.fault != "" {
				inject(t, l, tt.fault, "SQL01")
			}
			q := everything("SQL01", 2*time.Second)
			q.Instance, q.Required = tt.service, []string{"MSSQLSERVER"}
			q.Fields = []evidence.Field{evidence.FieldLogin, evidence.FieldService, evidence.FieldRequired}
			right := func(r evidence.Snapshot) bool {
				return r.Login.Known() && r.Login.Value.Reason == tt.reason && r.Login.Value.Up == (tt.fault == "") &&
					r.Service.Value.Name == tt.service && r.Service.Value.State == tt.state &&
					len(r.Required.Value) == 1 && r.Required.Value[0].State == wmi.ServiceRunning
			}
			if r := s.Read(t.Context(), q); !right(r) {
				t.Errorf("check = %+v, service = %+v, required = %+v; want %q and %s", r.Login, r.Service, r.Required, tt.reason, tt.state)
			}
		})
	}
}
