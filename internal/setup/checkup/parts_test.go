package checkup_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/sqlengine"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

func TestFaultsOfOtherParts(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	virtual.Test(t, func(t *testing.T) {
		spec := cluster(3, 3)
		spec.AvailabilityGroups = []model.AvailabilityGroup{{Name: "ag1", Replicas: []string{"SQL01/MSSQLSERVER", "SQL02/MSSQLSERVER"}}}
		l, o := start(t, spec)
		if _, err := l.Inject(model.Request{Fault: model.VMAtWork, VM: "SQL02", Component: "replica"}); err != nil {
			t.Fatal(err)
		}
		const critical, cloudWitness = uint16(3), 3
		l.Alter(lab.Alteration{
			WMI: alter([]setting{
				{"", "mscluster_network", "Management", "State", uint32(wmi.NetworkPartitioned)},
				{"", "mscluster_networkinterface", "HV3 - Virtual Machines", "State", uint32(wmi.InterfaceFailed)},
				{"", "msvm_replicationrelationship", "", "ReplicationHealth", critical},
			}),
			SQL: func(_, _ string, s *sqlengine.Snapshot) {
				if s.Hadr != nil {
					s.Hadr.Members = append(s.Hadr.Members, sqlengine.Member{Name: "Cloud Witness", Type: cloudWitness, Votes: 1})
				}
			},
		})
		if diff := cmp.Diff([]string{
			"soon ClusterNetworkDown: hv-lab: Management",
			"soon ClusterNodeLinkDown: HV3",
			"soon HyperVReplicaCritical: SQL02",
			"soon GuestClusterDegraded: SQL01",
		}, short(run(t, o).Findings)); diff != "" {
			t.Errorf("findings (-want +got):\n%s", diff)
		}
	})
}
