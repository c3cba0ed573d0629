package preflight

import (
	"reflect"
	"testing"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

func TestARemovedVMHasNoFindings(t *testing.T) {
	t.Parallel()
	for _, cluster := range []string{"listed", "removed"} {
		s := &stepper{checks: &checks{config: &config.Config{Clusters: []*config.Cluster{{Name: "listed"}}}}}
		var mixedUp incident.VM
		mixedUp.Identity.Differs = []string{"another ID"}
		s.state.VMs = s.state.VMs.With(evidence.VM{Cluster: cluster, Name: "SQL01"}, mixedUp)
		s.state.VMs = s.state.VMs.With(evidence.VM{Cluster: cluster, Name: "SQL02"}, incident.VM{})
		s.addFindings(nil)
		if !reflect.DeepEqual(&s.found, &collection{}) {
			t.Errorf("in a cluster that is %s: %+v, want nothing", cluster, &s.found)
		}
	}
}
