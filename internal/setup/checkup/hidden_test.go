package checkup_test

import (
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/sqlengine"
	"github.com/hypervigil/hypervigil/internal/lab/wsmanserver"
	"github.com/hypervigil/hypervigil/internal/setup/checkup"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

func wantFindings(t *testing.T, what string, o checkup.Options, want ...string) {
	t.Helper()
	if diff := cmp.Diff(append([]string{}, want...), short(run(t, o).Findings)); diff != "" {
		t.Errorf("%s: findings (-want +got):\n%s", what, diff)
	}
}

// TestFaultsInEveryShapeOfGroup: a fault of a database is reported once, for the replica that writes it.
func TestFaultsInEveryShapeOfGroup(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	virtual.Test(t, func(t *testing.T) {
		l, o := start(t, cluster(1, 0).WithGroupShapes())
		l.Alter(lab.Alteration{SQL: func(vm, _ string, s *sqlengine.Snapshot) {
			s.Opened = func(name string) {
				if vm == "SQL03" && name == "sales" {
					t.Error("the copy on the forwarder was opened, although it accepts no readers")
				}
			}
		}})
		wantFindings(t, "healthy", o)

		forwarded := func(s *sqlengine.Snapshot) *[]sqlengine.ReplicaDatabase {
			n := slices.IndexFunc(s.Hadr.Groups, func(g sqlengine.Group) bool { return g.Distributed })
			return &s.Hadr.Groups[n].Replicas[1].Databases
		}
		l.Alter(lab.Alteration{SQL: func(vm, _ string, s *sqlengine.Snapshot) {
			longAgo := s.Now.Add(-60*24*time.Hour - time.Hour)
			for n, b := range s.Backups {
				if b.Type == "D" && slices.Contains([]string{"sales", "orders", "shop", "reports"}, b.Database) {
					s.Backups[n].Finished = longAgo
				}
			}
			s.Databases[4].Checked = longAgo // sales
			if vm == "SQL01" {
				(*forwarded(s))[0].LagSec = 900
			}
		}})
		wantFindings(t, "neglected", o,
			"soon SQLServerBackupTooOld: SQL01: sales (60 days old), SQL02: orders (60 days old), reports (60 days old), "+
				"SQL04: shop (60 days old)",
			"soon ReplicaBehind: west: GLOBAL (15 min)",
			"later SQLServerCheckTooOld: SQL01 (1 database)")

		l.Alter(lab.Alteration{SQL: func(vm, _ string, s *sqlengine.Snapshot) {
			switch vm {
			case "SQL01":
				*forwarded(s) = nil
			case "SQL02":
				s.Lacks = sqlengine.BackupHistory
			}
		}})
		wantFindings(t, "not seeded, and not read", o,
			"soon AvailabilityGroupNotJoined: west: sales: GLOBAL",
			"later SQLServerBackupUnknown: SQL01: EAST, SQL02: BASIC, READSCALE",
			"later permission: SQL02")
	})
}

func TestTwoGroupsOfOneNameShareNoNode(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	virtual.Test(t, func(t *testing.T) {
		spec := cluster(3, 4) // SQL01 and SQL04 are on HV1
		spec.AvailabilityGroups = []model.AvailabilityGroup{
			{Name: "AG1", Replicas: []string{"SQL01/MSSQLSERVER", "SQL02/MSSQLSERVER"}},
			{Name: "AG1", Replicas: []string{"SQL03/MSSQLSERVER", "SQL04/MSSQLSERVER"}},
		}
		_, o := start(t, spec)
		wantFindings(t, "healthy", o)
	})
}

func TestFaultsThatNoSummaryShows(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	virtual.Test(t, func(t *testing.T) {
		l, o := start(t, cluster(3, 3))
		for _, r := range []model.Request{{Fault: "checkpoint", VM: "SQL01"}, {Fault: model.VMAtWork, VM: "SQL02", Component: "replica"}} {
			if _, err := l.Inject(r); err != nil {
				t.Fatal(err)
			}
		}
		then := time.Now().Add(-73 * time.Hour)
		change := alter([]setting{
			{"", "msvm_replicationrelationship", "", "LastReplicationTime", then},
			{"", "msvm_virtualsystemsettingdata", "", "CreationTime", then},
		})
		l.Alter(lab.Alteration{
			WMI: func(of lab.Asked, list []wsmanserver.Instance) ([]wsmanserver.Instance, error) {
				for _, instance := range list {
					for n, p := range instance.Properties {
						if p.Value == "Microsoft:Hyper-V:Snapshot:Realized" {
							instance.Properties[n].Value = "Microsoft:Hyper-V:Snapshot:Recovery"
						}
					}
				}
				return change(of, list)
			},
			SQL: func(vm, _ string, s *sqlengine.Snapshot) {
				if vm == "SQL03" {
					s.Volumes[0].Free = 0
				}
			},
		})
		wantFindings(t, "three VMs", o,
			`now SQLServerVolumeExhausted: SQL03: D:\`,
			"soon HyperVReplicaTooOld: SQL02 (3 days old)",
			"soon HyperVCheckpointLeftBehind: SQL01 (3 days old)")
	})
}

func TestALostVolumeExplainsNoFaultOnAnother(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l, o := start(t, cluster(3, 1))
		if _, err := l.Inject(model.Request{Fault: model.ServiceCrash, VM: "SQL01"}); err != nil {
			t.Fatal(err)
		}
		l.Alter(lab.Alteration{WMI: alter([]setting{
			{"", "mscluster_clustersharedvolume", "", "FaultState", uint32(wmi.VolumeFaultNoAccess)},
			{"", "mscluster_clustersharedvolume", "", "Name", `C:\ClusterStorage\Volume2`},
		})})
		wantFindings(t, "a crash on Volume1", o, `now ClusterVolumeLost: hv-lab: C:\ClusterStorage\Volume2`, "now SQLServerDown: SQL01")
	})
}
