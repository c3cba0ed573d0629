package preflight_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// TestWhatIsIntendedPasses: no setting can change these, so they are notes and no errors.
func TestWhatIsIntendedPasses(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	group, instance, alone := model.Default(model.Quick()), model.Default(model.Quick()), model.Default(model.Quick())
	group.AvailabilityGroups = []model.AvailabilityGroup{{Name: "ag1", Replicas: []string{"SQL01/MSSQLSERVER", "SQL02/MSSQLSERVER"}}}
	instance.VMs[1].Instances = nil
	instance.GuestClusters = []model.GuestClusterSpec{{Name: "FCI01", Instance: "MSSQLSERVER", Guests: []string{"SQL01", "SQL02"}}}
	alone.Nodes = alone.Nodes[:1]
	for n := range alone.VMs {
		alone.VMs[n].Node = "HV1"
	}
	for want, spec := range map[string]model.Spec{"availability groups": group, "failover cluster instance": instance, "one node": alone} {
		virtual.Run(t, want, func(t *testing.T) {
			s := start(t, spec)
			for _, replicas := range []bool{false, true} {
				r := s.run(t, func(c *config.Config) { c.Receiver.Policies["standard"].StartReplicas = replicas })
				noted := slices.ContainsFunc(texts(r.Notes), func(note string) bool { return strings.Contains(note, want) })
				if r.Failed() || !noted {
					t.Errorf("start_replicas %t: findings %q, notes %q, want only a note", replicas, texts(r.Findings), texts(r.Notes))
				}
			}
		})
	}
}
