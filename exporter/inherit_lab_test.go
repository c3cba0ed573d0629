package exporter_test

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// TestReloadsForgetNoFault: what took several scrapes to learn counts in the first scrape after a reload.
func TestReloadsForgetNoFault(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		s := serveSpec(t, model.Default(model.Quick()), lab.ConfigOptions{})
		has := func(module, target, metric string, is func(line string) bool) bool {
			all, _ := s.scrape(t, module, "hv-lab/"+target, 60)
			return slices.ContainsFunc(all[metric], is)
		}
		text, err := os.ReadFile(s.config)
		if err != nil {
			t.Fatal(err)
		}
		one, other := s.lab.Address("SQL01"), s.lab.Address("SQL02")
		if err := os.WriteFile(s.config, []byte(strings.NewReplacer(one, other, other, one).Replace(string(text))), 0o600); err != nil {
			t.Fatal(err)
		}
		s.reload(t)
		for _, host := range []string{"HV1", "HV2"} {
			s.scrape(t, "hyperv", "hv-lab/"+host, 60)
		}
		if _, err := s.lab.Inject(model.Request{Fault: model.SQLInternal, VM: "SQL03"}); err != nil {
			t.Fatal(err)
		}
		faults := map[string]func() bool{
			"an internal error": func() bool {
				return has("mssql_diagnostics", "SQL03/MSSQLSERVER", "mssql_server_diagnostics_error_sets", func(line string) bool {
					return !strings.HasSuffix(line, " 0") && !strings.HasSuffix(line, " 1")
				})
			},
			"a guest at the address of another": func() bool {
				return has("guest", "SQL01", "probe_failure_reason", func(line string) bool {
					return strings.Contains(line, `reason="wrong_machine"`) && strings.HasSuffix(line, " 1")
				})
			},
		}
		for name, seen := range faults {
			for end := time.Now().Add(time.Minute); !seen(); time.Sleep(time.Second) {
				if time.Now().After(end) {
					t.Fatalf("%s is not noticed", name)
				}
			}
		}
		s.reload(t)
		for name, seen := range faults {
			if !seen() {
				t.Errorf("%s is forgotten", name)
			}
		}
	})
}
