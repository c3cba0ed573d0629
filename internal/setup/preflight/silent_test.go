package preflight_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/wire"
	"github.com/hypervigil/hypervigil/internal/lab/wsmanserver"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// TestSilentVMs: of 1,000 VMs, half may be off. Preflight must not wait for each of them.
func TestSilentVMs(t *testing.T) {
	if testing.Short() {
		t.Skip("it runs preflight many times")
	}
	virtual.Test(t, func(t *testing.T) {
		const vms, maximum = 500, time.Minute
		s := start(t, model.Spec{})
		off := virtual.Port(t, wire.Unanswered)
		began := time.Now()
		r := s.run(t, func(c *config.Config) {
			like := c.Clusters[0].VirtualMachines[0]
			for n := range vms {
				vm, sql := *like, *like.SQLServers[0]
				vm.Name, vm.Group, vm.VMName = fmt.Sprintf("OFF%d", n), like.GroupName(), like.HyperVName()
				vm.Guest.Address, sql.Address = off.Addr().String(), off.Addr().String()
				vm.SQLServers = []*config.SQLServer{&sql}
				c.Clusters[0].VirtualMachines = append(c.Clusters[0].VirtualMachines, &vm)
			}
		})
		took := time.Since(began)
		t.Logf("%d silent VMs took %s", vms, took.Round(time.Second))
		if took > maximum {
			t.Errorf("%d silent VMs took %s, want less than %s", vms, took, maximum)
		}
		if len(r.Findings) != 2 || len(r.Findings[0].Locations) != vms || len(r.Findings[1].Locations) != vms {
			t.Errorf("%d findings, want one for all guests and one for all SQL Servers: %.2000s", len(r.Findings), texts(r.Findings))
		}
	})
}

// TestABusyMachineIsAskedAgain: an answer that comes too late once is no finding.
func TestABusyMachineIsAskedAgain(t *testing.T) {
	if testing.Short() {
		t.Skip("it runs preflight many times")
	}
	virtual.Test(t, func(t *testing.T) {
		s := start(t, model.Spec{})
		var asked atomic.Int32
		s.Alter(lab.Alteration{WMI: func(of lab.Asked, list []wsmanserver.Instance) ([]wsmanserver.Instance, error) {
			if of.Machine == "HV1" && of.Class == "win32_operatingsystem" && asked.Add(1) <= 2 { // by the reader and the operator
				return nil, &wsmanserver.Fault{Code: 0x80338126, Message: "WinRM cannot complete the operation."} // ERROR_WSMAN_NETWORK_TIMEDOUT
			}
			return list, nil
		}})
		if r := s.run(t, nil); len(r.Findings) > 0 || asked.Load() <= 2 {
			t.Errorf("asked %d times, findings:\n%s", asked.Load(), strings.Join(texts(r.Findings), "\n"))
		}
	})
}
