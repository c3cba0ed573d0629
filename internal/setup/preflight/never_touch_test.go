package preflight_test

import (
	"strings"
	"testing"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// TestNamesAndIDsThatTheClusterLacks: the cluster decides, even if other_vms still has the name.
func TestNamesAndIDsThatTheClusterLacks(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	virtual.Test(t, func(t *testing.T) {
		r := start(t, model.Spec{}).run(t, func(c *config.Config) {
			c.Receiver.NeverTouch = []string{"hv-lab/GONE", "hv-lab/dc01"}
			c.Clusters[0].OtherVMs = []string{"GONE"}
			c.Clusters[0].VirtualMachines[0].ID = "11111111-AAAA-4000-8000-000000000001"
		})
		got := strings.Join(texts(r.Findings), "\n")
		for _, want := range []string{
			"An entry of never_touch matches no VM. | never_touch: hv-lab/GONE |",
			"A VM has another ID than hypervigil.yml gives it. | hv-lab/SQL01 |",
		} {
			if len(r.Findings) != 2 || !strings.Contains(got, want) {
				t.Errorf("findings:\n%s\nwant two, and %q", got, want)
			}
		}
	})
}
