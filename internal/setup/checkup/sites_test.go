package checkup_test

import (
	"fmt"
	"slices"
	"strings"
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

// mixed is a healthy cluster with VMs of all varieties, in which nothing changes by itself.
func mixed() model.Spec { return model.Mixed(cluster(1, 0).Profile) }

// TestAMixedSiteIsHealthy: nothing is to be done, and everything that was not checked is listed.
func TestAMixedSiteIsHealthy(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	virtual.Test(t, func(t *testing.T) {
		_, o := start(t, mixed())
		r, file, err := checkup.Run(t.Context(), o)
		if err != nil {
			t.Fatal(err)
		}
		if len(r.Findings)+len(r.Unread)+len(r.Unseen) > 0 {
			t.Errorf("findings %q, not checked %q, VMs not read %q, want none", short(r.Findings), short(r.Unread), r.Unseen)
		}
		for where, why := range map[string]string{
			"ERP01": "Hyper-V Replica", "FW01": "appliances", "WEB01": "do not run Windows", "SQL03: sales": "snapshots",
		} {
			if !slices.ContainsFunc(r.Hints, func(h checkup.Finding) bool {
				return strings.Contains(h.Title, why) && slices.ContainsFunc(h.Locations, func(p checkup.Location) bool { return p.Name == where })
			}) {
				t.Errorf("no hint about %s says %q: %q", where, why, short(r.Hints))
			}
		}
		for _, s := range r.Servers {
			if !s.Up() || s.Backup == nil {
				t.Errorf("%+v, want it up and backed up", s)
			}
		}
		if len(r.Servers) != 4 {
			t.Errorf("%d SQL Servers, want 4", len(r.Servers))
		}
		for _, want := range []string{"encrypt: strict", "other_vms: [FW01, WEB01]", "Because they do not run Windows: WEB01"} {
			if strings.Count(string(file), want) != 1 {
				t.Errorf("the file needs %q once:\n%s", want, file)
			}
		}
	})
}

// TestWhatDiscoveryLeavesOutIsChecked has VMs in which nobody can look for SQL Server.
func TestWhatDiscoveryLeavesOutIsChecked(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		spec := cluster(3, 2)
		for _, name := range []string{"FAILED", "FULL", "HUNG", "RETIRED", "PREEMPTED", "BOOTS", "COPY"} {
			variety := model.Variety{Appliance: name == "BOOTS", Replica: name == "COPY"}
			spec.VMs = append(spec.VMs, model.VMSpec{Name: name, Group: name + " role", Node: "HV1", Variety: variety})
		}
		l, o := start(t, spec)
		l.With(func(m *model.Model) {
			off := func(name string, role wmi.GroupState, wanted bool) {
				v := m.VM(name)
				v.State, v.Guest, v.Heartbeat, v.GroupState, v.PersistentState = wmi.VMOff, model.GuestOff, wmi.HeartbeatAbsent, role, wanted
			}
			off("FAILED", wmi.GroupFailed, true)
			off("RETIRED", wmi.GroupOffline, false)
			off("PREEMPTED", wmi.GroupOffline, true)
			m.VM("FULL").State, m.VM("FULL").At.Health = wmi.VMPaused, 25
			m.VM("HUNG").Guest, m.VM("HUNG").Heartbeat = model.GuestHung, wmi.HeartbeatLostCommunication
			m.VM("BOOTS").Started = m.Now()
			m.VM("SQL02").Servers[0].Port = 0 // as the registry has it without TCP/IP
		})
		l.Alter(lab.Alteration{WMI: alter([]setting{{"", "msvm_replicationrelationship", "", "ReplicationHealth", 3}})})
		r := run(t, o)
		if diff := cmp.Diff([]string{
			"now SQLServerVMPaused: FULL", "now SQLServerGuestDown: HUNG", "now VMFailed: FAILED", "soon HyperVReplicaCritical: COPY",
		}, short(r.Findings)); diff != "" {
			t.Fatalf("findings (-want +got):\n%s", diff)
		}
		if want := "Start-ClusterGroup -Cluster 'hv-lab' -Name 'FAILED role'"; !strings.Contains(fmt.Sprint(r.Findings[2].Fix), want) {
			t.Errorf("fix %v, want %s", r.Findings[2].Fix, want)
		}
		if diff := cmp.Diff([]string{"discovery: BOOTS", "discovery: PREEMPTED", "discovery: SQL02"}, short(r.Unread)); diff != "" {
			t.Errorf("not checked (-want +got):\n%s", diff)
		}
		if !slices.Contains(short(r.Hints), "left_out: RETIRED") {
			t.Errorf("hints %q, want the VM that is off on purpose", short(r.Hints))
		}
	})
}

func TestAClusterOfOneNodeMissesNoOther(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		spec := cluster(1, 2)
		spec.AvailabilityGroups = []model.AvailabilityGroup{{Name: "ag1", Replicas: []string{"SQL01/MSSQLSERVER", "SQL02/MSSQLSERVER"}}}
		_, o := start(t, spec)
		r := run(t, o)
		if len(r.Findings)+len(r.Unread) > 0 || !slices.Contains(short(r.Hints), "one_node: hv-lab") {
			t.Errorf("findings %q, not checked %q, hints %q, want only a hint", short(r.Findings), short(r.Unread), short(r.Hints))
		}
	})
}

// TestSnapshotsAndEditions: their real problems are found.
func TestSnapshotsAndEditions(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	virtual.Test(t, func(t *testing.T) {
		spec := cluster(3, 5)
		spec.VMs[0].Snapshots, spec.VMs[1].Snapshots, spec.VMs[2].Express = true, true, true
		spec.VMs[4].Instances = append(spec.VMs[4].Instances, "SQLEXPRESS")
		l, o := start(t, spec)
		l.Alter(lab.Alteration{SQL: func(vm, instance string, s *sqlengine.Snapshot) {
			switch {
			case vm == "SQL01":
				s.Backups = slices.DeleteFunc(s.Backups, func(b sqlengine.Backup) bool { return b.Type == "L" })
			case vm == "SQL02":
				s.Backups = slices.DeleteFunc(s.Backups, func(b sqlengine.Backup) bool { return b.Type == "D" && b.Database == "sales" })
				s.Backups = append(s.Backups, sqlengine.Backup{Database: "sales", Type: "D", Snapshot: true, Finished: s.Now.Add(-721 * time.Hour)})
			case vm == "SQL03":
				f := &s.Files[slices.IndexFunc(s.Files, func(f sqlengine.File) bool { return f.Name == "sales" })]
				f.Pages, f.UsedPages = 10<<17, 10<<17-700
			case vm == "SQL04":
				s.Edition = "Enterprise Evaluation Edition (64-bit)"
			case instance == "SQLEXPRESS": // its setting must not count against the other instance
				s.Edition, s.MemoryLimit = "Express Edition (64-bit)", 0
			}
		}})
		if diff := cmp.Diff([]string{
			"soon SQLServerBackupTooOld: SQL02: sales (30 days old)",
			"soon SQLServerLogBackupMissing: SQL01: sales",
			"soon SQLServerExpressLimit: SQL03: sales (100 % of the limit)",
			"soon Evaluation: SQL04",
		}, short(run(t, o).Findings)); diff != "" {
			t.Errorf("findings (-want +got):\n%s", diff)
		}
	})
}

func TestADatabaseThatStaysClosedIsMeasuredAndNamed(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	virtual.Test(t, func(t *testing.T) {
		spec := cluster(3, 4)
		spec.VMs[0].Variety = model.Variety{Express: true, AtLimit: true}
		spec.VMs[3].Express = true
		l, o := start(t, spec)
		l.Alter(lab.Alteration{SQL: func(vm, _ string, s *sqlengine.Snapshot) {
			sales := &s.Databases[slices.IndexFunc(s.Databases, func(d sqlengine.Database) bool { return d.Name == "sales" })]
			sales.SingleUser = vm == "SQL02"
			sales.InStandby = vm == "SQL03"
			if vm == "SQL04" { // its file is large, but it can be read and has room
				s.Files[slices.IndexFunc(s.Files, func(f sqlengine.File) bool { return f.Name == "sales" })].Pages = 10 << 17
				return
			}
			s.Opened = func(name string) {
				if name == "sales" {
					t.Errorf("sales of %s was opened", vm)
				}
			}
		}})
		r := run(t, o)
		other := func(f checkup.Finding) bool { return f.Check != "SQLServerExpressLimit" && f.Check != "left_closed" }
		if diff := cmp.Diff([]string{
			"soon SQLServerExpressLimit: SQL01: sales (100 % of the limit)",
			"left_closed: SQL01: sales (AUTO_CLOSE), SQL02: sales (restricted access), SQL03: sales (standby)",
		}, short(slices.DeleteFunc(slices.Concat(r.Findings, r.Hints), other))); diff != "" {
			t.Errorf("findings and hints (-want +got):\n%s", diff)
		}
	})
}

// TestAWrongNodeGetsANextStep: no error shows a code of Windows, or blames the credentials.
func TestAWrongNodeGetsANextStep(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l, o := start(t, mixed())
		l.Alter(lab.Alteration{WMI: func(a lab.Asked, list []wsmanserver.Instance) ([]wsmanserver.Instance, error) {
			if a.Machine == "HV3" && a.Namespace == "root/mscluster" {
				return nil, wsmanserver.ErrUnknownNamespace
			}
			return list, nil
		}})
		if _, err := l.Inject(model.Request{Fault: model.ClusterServiceStop, Node: "HV2"}); err != nil {
			t.Fatal(err)
		}
		for node, want := range map[string]string{
			l.Address("HV3"):        "its WMI lacks a namespace or a class. Name another node",
			`\\` + l.Address("HV3"): "its WMI lacks a namespace or a class. Name another node",
			l.Address("HV2"):        "its cluster service does not run. Name another node",
			`sql01\REPORTING`:       "the name of a SQL Server. Name its computer",
			"sql01,1433":            "the name of a SQL Server. Name its computer",
			"hv1 hv2":               "not the name of a computer. Write it as",
			"http://hv1:5985/wsman": "not the name of a computer. Write it as",
			"hv1:99999":             "not the name of a computer. Write it as",
		} {
			o.Node = node
			_, _, err := checkup.Run(t.Context(), o)
			if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "0x8") || strings.Contains(err.Error(), ".yml") {
				t.Errorf("node %s: error %v, want %q", node, err, want)
			}
		}
	})
}
