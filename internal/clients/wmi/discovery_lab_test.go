package wmi_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// TestLabIsDiscovered follows a VM from the cluster to its SQL Servers, with what host and guest report.
func TestLabIsDiscovered(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		spec := model.Default(model.Quick())
		spec.VMs[4].Silent = true
		spec.AvailabilityGroups = []model.AvailabilityGroup{{Name: "sales", Replicas: []string{"SQL03/REPORTING", "SQL04/MSSQLSERVER"}}}
		s := startLabWith(t, lab.Options{Spec: spec})
		h := s.host(t, "HV3")
		vms, err := h.ClusteredVMs(t.Context())
		if err != nil || len(vms) != 5 {
			t.Fatalf("ClusteredVMs = %+v, %v", vms, err)
		}
		id := map[string]string{}
		for _, vm := range vms {
			id[vm.Group] = strings.ToUpper(vm.ID)
		}
		if v, err := h.Members(t.Context()); err != nil || len(v.Nodes) != 3 || v.Info.FQDN != "hv-lab.lab.example" {
			t.Errorf("Members = %+v, %v", v, err)
		}
		if servers, err := h.NameServers(t.Context()); err != nil || len(servers) != 2 {
			t.Errorf("NameServers = %v, %v", servers, err)
		}
		reports, err := h.GuestReports(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if r := reports[id["SQL03"]]; !r.On || r.FQDN != "sales-WSFC.lab.example" || !strings.HasPrefix(r.OS, "Windows") || len(r.Addresses) == 0 {
			t.Errorf("SQL03 reports %+v", r)
		}
		if r, ok := reports[id["DC01"]]; !ok || r.On || !r.Empty() {
			t.Errorf("DC01, whose data exchange is off, reports %+v, %v", r, ok)
		}
		macs, err := h.MACs(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		seen, err := h.Neighbors(t.Context())
		if err != nil || len(macs[id["SQL03"]]) != 1 {
			t.Fatalf("Neighbors: %v; adapters of SQL03: %v", err, macs[id["SQL03"]])
		}
		if at := seen[macs[id["SQL03"]][0]]; len(at) != 1 || at[0].String() != reports[id["SQL03"]].Addresses[0] {
			t.Errorf("the host sees SQL03 at %v, which reports %v", at, reports[id["SQL03"]].Addresses)
		}

		g := s.guest(t, "SQL03", "READER")
		if name, err := g.ComputerName(t.Context()); err != nil || name.FQDN() != "sql03.lab.example" {
			t.Errorf("ComputerName = %+v, %v", name, err)
		}
		servers, err := g.SQLServers(t.Context())
		if err != nil || len(servers) != 2 {
			t.Fatalf("SQLServers = %+v, %v", servers, err)
		}
		for n, want := range []wmi.SQLServer{{Instance: "MSSQLSERVER"}, {Instance: "REPORTING", AlwaysOn: true}} {
			got := servers[n]
			_, port, _ := strings.Cut(s.lab.Address("SQL03/"+want.Instance), ":")
			if ports := append(got.Ports, got.DynamicPort); strconv.Itoa(int(ports[0])) != port {
				t.Errorf("%s listens on %s, and the registry has %v", want.Instance, port, ports)
			}
			got.Version, got.Ports, got.DynamicPort, want.TCP = "", nil, 0, true
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("%s (-want +got):\n%s", want.Instance, diff)
			}
		}
	})
}
