package receiver_test

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/meter"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/wsmanserver"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// readyOnLab starts a receiver, and waits until it is ready.
func readyOnLab(t *testing.T, a lab.Alteration) (*chain, *served) {
	t.Helper()
	if testing.Short() {
		t.Skip("it plays up to two minutes of a cluster")
	}
	c := newChain(t, quickPolicy)
	c.lab.Alter(a)
	sampleFaster(t, c.config)
	s := c.serve()
	s.ready()
	return c, s
}

// serviceFails injects a fault of SQL01's service, and reports it as Alertmanager does.
func (s *served) serviceFails(fault string) {
	c := s.chain
	c.t.Helper()
	in, err := c.lab.Inject(model.Request{Fault: fault, VM: "SQL01"})
	if err != nil {
		c.t.Fatal(err)
	}
	at := time.Time(in.At).Add(time.Millisecond)
	c.alerts.set(at, serviceAlert("SQL01"))
	if code := c.post(s.webhook, body("firing", at, serviceAlert("SQL01"))); code != http.StatusAccepted {
		c.t.Fatalf("webhook answered %d, want 202", code)
	}
}

// summarySays waits until the summary of the only incident contains a text.
func (s *served) summarySays(text string) {
	t := s.chain.t
	t.Helper()
	until(t, "a summary with "+text, 30*time.Second, func() (bool, string) {
		all := incidents(t, s.web.URL)
		if len(all) != 1 {
			return false, fmt.Sprintf("%d incidents", len(all))
		}
		return strings.Contains(all[0].Summary, text), all[0].Summary
	})
}

// TestWindowsRestartsACrashWhileItsLogIsLate: the restart comes after G31 has stopped waiting for the log.
func TestWindowsRestartsACrashWhileItsLogIsLate(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c, s := readyOnLab(t, lab.Alteration{})
		c.lab.With(func(m *model.Model) {
			m.VM("SQL01").Service("MSSQLSERVER").Recovery = model.Recovering(16*time.Second, wmi.RecoverRestart)
		})
		c.lab.SetDelays(meter.Delays{Costs: []meter.Cost{{Class: "Win32_NTLogEvent", Query: time.Hour}}})
		s.serviceFails(model.ServiceCrash)
		c.heal("SQL01")
		if got := received(c.lab); len(got) > 0 {
			t.Errorf("commands = %v, want none", got)
		}
	})
}

func TestAStopIsNotExplainedByALogThatWasNotRead(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c, s := readyOnLab(t, lab.Alteration{WMI: func(of lab.Asked, list []wsmanserver.Instance) ([]wsmanserver.Instance, error) {
			if of.Class == "win32_ntlogevent" {
				return nil, lab.AccessDenied
			}
			return list, nil
		}})
		until(t, "a readiness check", 90*time.Second, func() (bool, string) { // it sees the service running
			_, metrics := get(t, s.web.URL+"/metrics")
			return regexp.MustCompile(`hypervigil_rescue_ready{.*vm="SQL01"`).MatchString(metrics), "none yet"
		})
		s.serviceFails(model.ServiceStop)
		s.summarySays("was seen running since the last boot, and its exit code is 0. The guest's event log cannot be read")
		if got := received(c.lab); len(got) > 0 {
			t.Errorf("commands = %v, want none", got)
		}
	})
}

func TestAStartLeavesAgainWhenTheDomainIsBack(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c, s := readyOnLab(t, lab.Alteration{})
		down, err := c.lab.Inject(model.Request{Fault: model.DomainDown})
		if err != nil {
			t.Fatal(err)
		}
		s.serviceFails(model.ServiceCrash)
		s.summarySays("waits for a domain controller")
		c.lab.Heal(down.ID)
		s.phase(incident.Verifying, time.Minute)
		c.heal("SQL01")
		if i := s.phase(incident.Healed, 30*time.Second); i.HealedBy != incident.ByHypervigil || i.Latches {
			t.Errorf("healed by %q, recovery is off: %t; want Hypervigil, and recovery on", i.HealedBy, i.Latches)
		}
	})
}
