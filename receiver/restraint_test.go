package receiver_test

import (
	"bytes"
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/wsmanserver"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
	"github.com/hypervigil/hypervigil/internal/ui/console"
)

// adaToken is the personal token of an approver.
const adaToken = "ada-has-a-token-of-her-own"

// servedWithApprover starts a receiver for which ada may decide, and waits until it is ready.
func (c *chain) servedWithApprover() *served {
	c.t.Helper()
	token := filepath.Join(c.t.TempDir(), "ada.token")
	if err := os.WriteFile(token, []byte(adaToken), 0o600); err != nil {
		c.t.Fatal(err)
	}
	text, err := os.ReadFile(c.config)
	if err != nil {
		c.t.Fatal(err)
	}
	text = bytes.Replace(text, []byte("\nreceiver:\n"), []byte("\nreceiver:\n  approvers: [{name: ada, token_file: '"+token+"'}]\n"), 1)
	if err := os.WriteFile(c.config, text, 0o600); err != nil {
		c.t.Fatal(err)
	}
	sampleFaster(c.t, c.config)
	s := c.serve()
	s.ready()
	return s
}

// asAda sends a request to the API, which must take effect.
func (s *served) asAda(want int, method, path, body string) {
	s.chain.t.Helper()
	operate(s.chain.t, want, method, s.web.URL+"/api/v1/"+path, body,
		"Content-Type", "application/json", console.ApprovalHeader, adaToken)
}

// endMaintenance ends the maintenance of a node.
func (s *served) endMaintenance(node string) {
	t := s.chain.t
	t.Helper()
	var list overview.Maintenances
	_, text := get(t, s.web.URL+"/api/v1/maintenance")
	if err := json.Unmarshal([]byte(text), &list); err != nil {
		t.Fatal(err)
	}
	for _, m := range list.Running {
		if m.Node == node {
			s.asAda(http.StatusOK, http.MethodDelete, "maintenance/"+m.ID, "")
		}
	}
}

// fails injects a fault and sends its alert.
func (s *served) fails(fault model.Request, labels map[string]string) {
	c := s.chain
	c.t.Helper()
	if _, err := c.lab.Inject(fault); err != nil {
		c.t.Fatal(err)
	}
	at := time.Now()
	c.alerts.set(at, labels)
	if code := c.post(s.webhook, body("firing", at, labels)); code != http.StatusAccepted {
		c.t.Fatalf("webhook answered %d, want 202", code)
	}
}

// says waits until the summary of the only incident has a text.
func (s *served) says(text string) {
	t := s.chain.t
	t.Helper()
	until(t, text, 2*time.Minute, func() (bool, string) {
		all := incidents(t, s.web.URL)
		if len(all) != 1 {
			return false, "not one incident"
		}
		return strings.Contains(all[0].Summary, text), all[0].Summary
	})
}

// TestNoVMIsMovedIntoMaintenance: it would be muted there, and unprotected when the node reboots.
func TestNoVMIsMovedIntoMaintenance(t *testing.T) {
	if testing.Short() {
		t.Skip("the cluster gets time to move the VM itself")
	}
	virtual.Test(t, func(t *testing.T) {
		c := newChain(t, quickPolicy+"      rungs: {live_migrate: act}\n")
		s := c.servedWithApprover()
		s.asAda(http.StatusCreated, http.MethodPost, "maintenance", `{"node": "HV1", "reason": "updates"}`)
		s.asAda(http.StatusCreated, http.MethodPost, "maintenance", `{"node": "HV3", "reason": "updates"}`)
		labels := serviceAlert("SQL02")
		labels["alertname"], labels["fault"], labels["sql_instance"] = "SQLServerCutOff", "network", "-"
		s.fails(model.Request{Fault: model.LANBoard, Node: "HV2"}, labels)

		s.says("is in maintenance")
		if got := received(c.lab); len(got) > 0 {
			t.Fatalf("commands %v, want none", got)
		}

		s.endMaintenance("HV3")
		until(t, "the move", time.Minute, func() (bool, string) { return len(received(c.lab)) > 0, incidents(t, s.web.URL)[0].Summary })
		if to := incidents(t, s.web.URL)[0].Commands[0].Command.To; to != "HV3" {
			t.Errorf("SQL02 moves to %s, want HV3", to)
		}
	})
}

// TestADumpAfterAnApproval: an approval is no evidence. The dump begins when all safety checks have passed.
func TestADumpAfterAnApproval(t *testing.T) {
	if testing.Short() {
		t.Skip("a hang takes 15 s to confirm")
	}
	virtual.Test(t, func(t *testing.T) {
		c := newChain(t, quickPolicy+"      health_check_timeout: 15s\n      rungs: {restart_service: propose}\n")
		s := c.servedWithApprover()
		labels := serviceAlert("SQL01")
		labels["alertname"], labels["fault"] = "SQLServerHung", "hang"
		s.fails(model.Request{Fault: model.SQLHang, VM: "SQL01"}, labels)
		i := s.phase(incident.Proposed, time.Minute)

		dump := sync.OnceFunc(func() {
			if _, err := c.lab.Inject(model.Request{Fault: model.VMAtWork, VM: "SQL01", Component: "dump"}); err != nil {
				t.Error(err)
			}
		})
		c.lab.Alter(lab.Alteration{WMI: func(_ lab.Asked, list []wsmanserver.Instance) ([]wsmanserver.Instance, error) {
			if _, text := get(t, s.web.URL+"/api/v1/incidents"); strings.Contains(text, `"state": "acting"`) {
				dump()
			}
			return list, nil
		}})
		s.asAda(http.StatusOK, http.MethodPost, "incidents/"+i.ID+"/approve", `{"plan": "`+i.Offer.Plan+`"}`)

		s.says("memory dump")
		c.lab.Alter(lab.Alteration{})
		if got := received(c.lab); slices.Contains(got, "Win32_Process.Terminate") {
			t.Errorf("commands %v, want none that ends SQL Server", got)
		}
	})
}
