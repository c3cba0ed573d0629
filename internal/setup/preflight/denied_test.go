package preflight_test

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/sqlengine"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// TestEachRight takes one right after the other away from an account that has all others. There is one finding, with the command that gives
// this right.
func TestEachRight(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	virtual.Test(t, func(t *testing.T) {
		const (
			reader, operator, guest = "hv-reader", "hv-operator", "hv-guest"
			each                    = "On each of them, as an administrator:\n"
			script                  = each + "docs/windows/permissions.ps1 -Account "
			forReader, forOperator  = script + "'hv-reader' -Role Node", script + "'hv-operator' -Role Node -Operator"
			inGuest                 = script + "'hv-reader' -Role Guest"
			service                 = `SYSTEM\CurrentControlSet\Services\MSSQLSERVER`
			key                     = each + `$key = 'HKLM:\` + service + "'\n$rights = Get-Acl -Path $key\n" +
				"$rights.AddAccessRule([Security.AccessControl.RegistryAccessRule]::new('hv-reader', 'ReadKey', 'ContainerInherit', 'None', " +
				"'Allow'))\nSet-Acl -Path $key -AclObject $rights"
			member = each + "Add-LocalGroupMember -SID "
			msdb   = "USE msdb\nIF DATABASE_PRINCIPAL_ID(N'hypervigil') IS NULL CREATE USER [hypervigil] FOR LOGIN [hypervigil]\n"
			grants = "Run docs/sql/permissions.sql, which grants all permissions. To grant only what is missing, run in SQL Server:\n"
		)
		spec := model.Default(model.Quick())
		spec.VMs = spec.VMs[:2]
		s := start(t, spec)
		type right struct {
			revoked lab.Revoked
			lacks   sqlengine.Grant // on SQL01
			want    string
		}
		rights := []right{
			{
				lab.Revoked{Machine: "HV1", User: reader, Right: lab.UseWinRM},
				0,
				"error permission: The account hv-reader may not use WinRM on a node. | hv-lab/HV1 | " + forReader + "\nOn one node, add -Cluster.",
			},
			{
				lab.Revoked{Machine: "SQL01", User: reader, Right: lab.UseWinRM},
				0,
				"error permission: The account hv-reader may not use WinRM on a guest. | hv-lab/SQL01 | " + inGuest,
			},
			{
				lab.Revoked{Machine: "HV2", User: reader, Right: lab.ReadNamespace, In: "root/cimv2"},
				0,
				"error permission: The account hv-reader may not read the WMI namespace root/cimv2 on a node. | hv-lab/HV2 | " + forReader,
			},
			{
				lab.Revoked{Machine: "SQL02", User: reader, Right: lab.ReadNamespace, In: "root/cimv2"},
				0,
				"error permission: The account hv-reader may not read the WMI namespace root/cimv2 on a guest. | hv-lab/SQL02 | " + inGuest,
			},
			{
				lab.Revoked{Machine: "HV3", User: reader, Right: lab.ReadNamespace, In: "root/virtualization/v2"},
				0,
				"error permission: The account hv-reader may not read the WMI namespace root/virtualization/v2 on a node. | hv-lab/HV3 | " + forReader,
			},
			{
				lab.Revoked{Machine: "HV1", User: reader, Right: lab.ReadNamespace, In: "root/mscluster"},
				0,
				"error permission: The account hv-reader may not read the WMI namespace root/MSCluster on a node. | hv-lab/HV1 | " + forReader,
			},
			{
				lab.Revoked{Machine: "HV2", User: reader, Right: lab.ReadNamespace, In: "root/standardcimv2"},
				0,
				"error permission: The account hv-reader may not read network adapters on a node. | hv-lab/HV2 | " + forReader,
			},
			{
				lab.Revoked{Machine: "HV3", User: reader, Right: lab.ReadCluster},
				0,
				"error permission: The account hv-reader has no access to the cluster. | hv-lab/HV3 | " +
					"On a node of hv-lab:\nGrant-ClusterAccess -User 'hv-reader' -ReadOnly",
			},
			{
				lab.Revoked{Machine: "HV1", User: operator, Right: lab.ReadCluster},
				0,
				"error permission: The account hv-operator has no access to the cluster. | hv-lab/HV1 | " +
					"On a node of hv-lab:\nGrant-ClusterAccess -User 'hv-operator' -Full",
			},
			{
				lab.Revoked{Machine: "HV3", User: operator, Right: lab.Administer},
				0,
				"error permission: The account hv-operator has no full access to the cluster. | hv-lab | " +
					"On a node of hv-lab:\nGrant-ClusterAccess -User 'hv-operator' -Full",
			},
			{
				lab.Revoked{Machine: "HV2", User: reader, Right: lab.SeeVMs},
				0,
				"error permission: Hyper-V shows no VM to the account hv-reader. | hv-lab/HV2 | " +
					"Add the account to Hyper-V Administrators. " + member + "S-1-5-32-578 -Member 'hv-reader'",
			},
			{
				lab.Revoked{Machine: "HV1", User: operator, Right: lab.ExecuteMethods, In: "root/virtualization/v2"},
				0,
				"error permission: The account hv-operator may not run commands in root/virtualization/v2 on a node. | hv-lab/HV1 | " + forOperator,
			},
			{
				lab.Revoked{Machine: "HV2", User: operator, Right: lab.ExecuteMethods, In: "root/mscluster"},
				0,
				"error permission: The account hv-operator may not run commands in root/MSCluster on a node. | hv-lab/HV2 | " + forOperator,
			},
			{
				lab.Revoked{Machine: "HV3", User: reader, Right: lab.ReadEvents},
				0,
				"warning permission: The account hv-reader may not read event logs on a node. | hv-lab/HV3 | " + forReader,
			},
			{
				lab.Revoked{Machine: "SQL01", User: reader, Right: lab.ReadEvents},
				0,
				"error permission: The account hv-reader may not read event logs on a guest. | hv-lab/SQL01 | " + inGuest,
			},
			{
				lab.Revoked{Machine: "HV1", User: reader, Right: lab.ReadCounters},
				0,
				"error permission: The account hv-reader may not read performance counters on a node. | hv-lab/HV1 | " + forReader,
			},
			{
				lab.Revoked{Machine: "SQL02", User: reader, Right: lab.ReadCounters},
				0,
				"warning permission: The account hv-reader may not read performance counters on a guest. | hv-lab/SQL02 | " + inGuest,
			},
			{
				lab.Revoked{Machine: "SQL02", User: reader, Right: lab.ReadNamespace, In: "root/standardcimv2"},
				0,
				"warning permission: The account hv-reader may not read TCP connections (root/StandardCimv2) on a guest. | hv-lab/SQL02 | " + inGuest,
			},
			{
				lab.Revoked{Machine: "SQL01", User: reader, Right: lab.ListServices},
				0,
				"error permission: The account hv-reader may not list the Windows services of a guest. | hv-lab/SQL01/MSSQLSERVER | " + inGuest,
			},
			{
				lab.Revoked{Machine: "SQL02", User: reader, Right: lab.ReadServices},
				0,
				"error permission: The account hv-reader may not read the Windows service of SQL Server. | hv-lab/SQL02/MSSQLSERVER | " + inGuest,
			},
			{
				lab.Revoked{Machine: "SQL01", User: reader, Right: lab.ExecuteMethods, In: "root/cimv2"},
				0,
				"error permission: The account hv-reader may not execute methods in the WMI namespace root/cimv2 on a guest, which read the registry. | " +
					"hv-lab/SQL01/MSSQLSERVER | " + inGuest,
			},
			{
				lab.Revoked{Machine: "SQL02", User: reader, Right: lab.ReadKey, In: service},
				0,
				"error permission: The account hv-reader may not read the registry key HKLM\\" + service + ". | hv-lab/SQL02/MSSQLSERVER | " + key,
			},
			{
				lab.Revoked{Machine: "SQL01", User: guest, Right: lab.Administer},
				0,
				"error permission: The account hv-guest is not an administrator in a guest. | hv-lab/SQL01 | " + member +
					"S-1-5-32-544 -Member 'hv-guest'\nA local account also needs:\nSet-ItemProperty HKLM:\\SOFTWARE\\Microsoft\\Windows\\CurrentVersion\\" +
					"Policies\\System LocalAccountTokenFilterPolicy 1 -Type DWord",
			},
			{
				lab.Revoked{},
				sqlengine.ServerState,
				"error permission: The login hypervigil lacks the permission VIEW SERVER STATE. | hv-lab/SQL01/MSSQLSERVER | " + grants +
					"GRANT VIEW SERVER STATE TO [hypervigil]",
			},
			{
				lab.Revoked{},
				sqlengine.AnyDefinition,
				"warning permission: The login hypervigil lacks the permission VIEW ANY DEFINITION. | hv-lab/SQL01/MSSQLSERVER | " + grants +
					"GRANT VIEW ANY DEFINITION TO [hypervigil]",
			},
			{
				lab.Revoked{},
				sqlengine.ConnectAny,
				"warning permission: The login hypervigil lacks the permission CONNECT ANY DATABASE. | hv-lab/SQL01/MSSQLSERVER | " + grants +
					"GRANT CONNECT ANY DATABASE TO [hypervigil]",
			},
			{
				lab.Revoked{},
				sqlengine.BackupHistory,
				"warning permission: The login hypervigil lacks the permission SELECT on msdb.dbo.backupset. | hv-lab/SQL01/MSSQLSERVER | " + grants +
					msdb + "GRANT SELECT ON dbo.backupset TO [hypervigil]",
			},
			{
				lab.Revoked{},
				sqlengine.AgentJobs,
				"warning permission: The login hypervigil lacks the permissions SELECT on msdb.dbo.sysjobs, SELECT on msdb.dbo.syscategories, SELECT on " +
					"msdb.dbo.sysjobservers, SELECT on msdb.dbo.sysjobactivity. | hv-lab/SQL01/MSSQLSERVER | " + grants + msdb +
					"GRANT SELECT ON dbo.sysjobs TO [hypervigil]\nGRANT SELECT ON dbo.syscategories TO [hypervigil]\n" +
					"GRANT SELECT ON dbo.sysjobservers TO [hypervigil]\nGRANT SELECT ON dbo.sysjobactivity TO [hypervigil]",
			},
		}
		for len(rights) > 0 { // one on each machine at a time
			var now lab.Alteration
			var lacks sqlengine.Grant
			var want []string
			taken := map[string]bool{}
			rights = slices.DeleteFunc(rights, func(r right) bool {
				if taken[r.revoked.Machine] {
					return false
				}
				taken[r.revoked.Machine] = true
				now.Revoked, lacks, want = append(now.Revoked, r.revoked), lacks|r.lacks, append(want, r.want)
				return true
			})
			now.SQL = func(vm, _ string, s *sqlengine.Snapshot) {
				if vm == "SQL01" {
					s.Lacks = lacks
				}
			}
			s.Alter(now)
			got := texts(s.run(t, nil).Findings)
			slices.Sort(want)
			slices.Sort(got)
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("findings (-want +got):\n%s", diff)
			}
		}
	})
}
