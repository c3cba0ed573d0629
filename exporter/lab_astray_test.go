package exporter_test

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// TestAnAddressIsNoIdentity: addresses that lead to another machine do not make that machine the configured one. A failover cluster
// instance has a name of its own, wherever it runs.
func TestAnAddressIsNoIdentity(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	const sql01, sql02 = "SQL01/MSSQLSERVER", "SQL02/MSSQLSERVER"
	for _, tt := range []struct {
		name, module, target string
		clustered            bool
		swapped              [][2]string // the addresses of these two
		metrics              []string    // that must be missing
	}{
		{"host", "hyperv", "HV1", false, [][2]string{{"HV1", "HV2"}}, []string{"hyperv_up", "hyperv_vm_state", "hyperv_vm_checkpoints", "hyperv_host_vms"}},
		{"guest", "guest", "SQL01", false, [][2]string{{"SQL01", "SQL02"}}, []string{"hyperv_guest_up", "hyperv_guest_service_state"}},
		{"SQL Server", "mssql_availability", sql01, false, [][2]string{{sql01, sql02}}, []string{"mssql_up", "mssql_server_state", "mssql_server_info"}},
		{"failover cluster instance", "mssql_availability", sql01, true, [][2]string{{sql01, sql02}}, []string{"mssql_up"}},
		{"its databases", "mssql_databases", sql01, false, [][2]string{{sql01, sql02}}, []string{"mssql_database_state"}},
		{"SQL Server and its guest", "mssql_availability", sql01, false, [][2]string{{sql01, sql02}, {"SQL01", "SQL02"}}, []string{"mssql_up"}},
	} {
		virtual.Run(t, tt.name, func(t *testing.T) {
			spec := model.Default(model.Quick())
			if tt.clustered {
				spec = spec.GuestClustered()
			}
			s := serveSpec(t, spec, lab.ConfigOptions{})
			read := func() map[string][]string {
				for _, host := range []string{"HV1", "HV2"} {
					s.scrape(t, "hyperv", "hv-lab/"+host, 60)
				}
				for _, guest := range []string{"SQL01", "SQL02"} {
					s.scrape(t, "guest", "hv-lab/"+guest, 60)
				}
				s.scrape(t, "mssql_availability", "hv-lab/"+sql01, 60)
				all, _ := s.scrape(t, tt.module, "hv-lab/"+tt.target, 60)
				return all
			}
			all := read()
			for _, name := range tt.metrics {
				if len(all[name]) == 0 {
					t.Errorf("no %s of the right machine", name)
				}
			}
			text, err := os.ReadFile(s.config)
			if err != nil {
				t.Fatal(err)
			}
			var swap []string
			for _, m := range tt.swapped {
				one, other := s.lab.Address(m[0]), s.lab.Address(m[1])
				swap = append(swap, one, other, other, one)
			}
			if err := os.WriteFile(s.config, []byte(strings.NewReplacer(swap...).Replace(string(text))), 0o600); err != nil {
				t.Fatal(err)
			}
			s.reload(t)
			all = read()
			for _, name := range tt.metrics {
				if len(all[name]) > 0 {
					t.Errorf("%s of another machine: %q", name, all[name])
				}
			}
			if !slices.ContainsFunc(all["probe_failure_reason"], func(line string) bool {
				return strings.Contains(line, `reason="wrong_machine"`) && strings.HasSuffix(line, " 1")
			}) {
				t.Errorf("no reason wrong_machine: %q", all["probe_failure_reason"])
			}
		})
	}
}
