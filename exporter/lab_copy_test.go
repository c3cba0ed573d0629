package exporter_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// TestACopyHidesNobody: copies of a VM that are turned off, on its host and on another one, have the same name. The cluster resource
// contains the ID of the real VM, which the prober of the hosts reads itself if the cluster has not been probed since the start.
func TestACopyHidesNobody(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		s := serve(t, model.Quick(), lab.ConfigOptions{})
		s.lab.With(func(m *model.Model) {
			m.Copy(m.VM("SQL01"), "HV1")
			m.Copy(m.VM("SQL01"), "HV2")
		})
		for node, want := range map[string][]string{"HV1": {`{cluster="hv-lab",node="HV1",state="running",vm="SQL01"} 1`}, "HV2": nil} {
			all, _ := s.scrape(t, "hyperv", "hv-lab/"+node, 60)
			states := slices.DeleteFunc(all["hyperv_vm_state"], func(line string) bool { return !strings.Contains(line, `vm="SQL01"`) || strings.HasSuffix(line, " 0") })
			if diff := cmp.Diff(want, states, cmp.Transformer("empty", func(s []string) string { return strings.Join(s, "\n") })); diff != "" {
				t.Errorf("states of SQL01 by %s (-want +got):\n%s", node, diff)
			}
		}
	})
}
