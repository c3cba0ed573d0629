package checkup

import (
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/setup/finding"
)

// soon lists what becomes an outage with the next failure, or by itself.
func soon() []check {
	return []check{
		{
			name: "SQLServerLogFull", title: "The log of a database is almost full.",
			why: "If it is full and cannot grow, nothing can be written to the database (error 9002).",
			fix: finding.Say("See what keeps the log: a missing log backup, or an open transaction. In SQL Server:").
				Run("SELECT name, log_reuse_wait_desc FROM sys.databases WHERE name = {text:database};  -- {server}"),
			detail: percent("full"),
		},
		{
			name: "SQLServerVolumeFull", title: "A volume with database files is almost full.",
			why: "When it is full, these files cannot grow, and their databases accept no writes.",
			fix: finding.Say("Enlarge the virtual disk, and then the volume in Windows. Both work while the VM runs. To see the " +
				"largest files, in SQL Server:").
				Run("SELECT physical_name, size / 128 AS mebibytes FROM sys.master_files ORDER BY size DESC;  -- {server}"),
			detail: free, ofVM: true,
		},
		{
			name: "SQLServerTempDBFull", title: "tempdb is full, or almost.",
			why: "When it is full, queries of all databases fail if they sort or use temporary tables (error 1105).",
			fix: finding.Say("Find the sessions that use it. In SQL Server:").
				Run("SELECT TOP (10) session_id, internal_objects_alloc_page_count + user_objects_alloc_page_count AS " +
					"pages FROM sys.dm_db_task_space_usage ORDER BY pages DESC;  -- {server}"),
			detail: percent("full"),
		},
		{
			name: "ClusterWitnessLost", needs: config.LayerCluster,
			title: "The witness of the cluster is not online.",
			why:   "The cluster works, but it may survive fewer failed nodes. Without quorum, it stops all its VMs.",
			fix: finding.Say("See which witness it is, and check its share, disk or storage account:").
				Run("Get-ClusterQuorum -Cluster {cluster}"),
		},
		{
			name: "ClusterQuorumAtRisk", needs: config.LayerCluster,
			title: "The cluster has no vote to spare.",
			why:   "If one more node or the witness fails, the cluster stops with all its VMs.",
			fix: finding.Say("Bring a missing node or witness back. If none is missing, add a witness. To see the votes:").
				Run("Get-ClusterNode -Cluster {cluster} | Select-Object Name, State, DynamicWeight"),
		},
		{
			name: "NodeQuarantined", needs: config.LayerCluster,
			expr:  `max by (cluster, node) (wsfc_node_status_flag{flag=~"isolated|quarantined"}) == 1`,
			title: "A node is isolated or in quarantine.", why: "It lost contact with the other nodes, perhaps several times. It takes over no VM.",
			fix: finding.Say("Check its network, and let it join again:").
				Run("Start-ClusterNode -Cluster {cluster} -Name {node} -ClearQuarantine"),
			explains: []string{"NodeDown", "NodePaused"},
		},
		{
			name: "NodeDown", needs: config.LayerCluster,
			expr: `max by (cluster, node) (wsfc_node_state{state!~"up|paused|unknown"}) == 1`, title: "A node is down.",
			why: "The other nodes have to carry its VMs, and there is one less for the next failure.",
			fix: finding.Say("Check its power and its console. If it runs, start its cluster service:").
				Run("Start-ClusterNode -Cluster {cluster} -Name {node}"),
			explains: []string{"NodePaused"},
		},
		{
			name: "NodePaused", needs: config.LayerCluster,
			expr: `max by (cluster, node) (wsfc_node_state{state="paused"}) == 1`, title: "A node is paused.",
			why: "It takes over no VM while it is paused.",
			fix: finding.Say("Resume it after the maintenance:").Run("Resume-ClusterNode -Cluster {cluster} -Name {node}"),
		},
		{
			name: "NoRoomAfterFailure", needs: config.LayerCluster,
			expr:  `checkup_vm_without_room_bytes and on (cluster) count by (cluster) (wsfc_node_state{state="up"}) > 1`,
			title: "If a node fails, not all SQL Servers fit on the others.",
			why:   "No other node would have enough free memory for the VM. It would stay down until the node is back.",
			fix: finding.Say("Add memory, move other VMs away, or give this VM less. To see what the VMs of its node use:").
				Run("Get-VM -ComputerName {node} | Sort-Object MemoryAssigned -Descending | Select-Object Name, MemoryAssigned"),
			detail: func(v float64) string { return "needs " + size(v) }, ofVM: true,
		},
		{
			name: "ReplicasTogether", needs: config.LayerCluster,
			expr: `
				max by (cluster, vm, node, ag, ag_id) (
				  max by (cluster, vm, ag, ag_id) (mssql_ag_info)
				  * on (cluster, vm) group_left (node) max by (cluster, vm, node) (wsfc_group_owner_info{vm!=""})
				)
				and on (cluster, node, ag, ag_id) count by (cluster, node, ag, ag_id) (
				  max by (cluster, vm, ag, ag_id) (mssql_ag_info)
				  * on (cluster, vm) group_left (node) max by (cluster, vm, node) (wsfc_group_owner_info{vm!=""})
				) > 1
				and on (cluster) count by (cluster) (wsfc_node_state{state="up"}) > 1`,
			title: "Replicas of an availability group run on the same node.",
			why:   "If the node fails, all of them are down, and the availability group cannot fail over.",
			// learn.microsoft.com, "Cluster affinity"
			fix: finding.Say("Move one of the VMs to another node. To keep them apart from now on:").
				Run("$g = Get-ClusterGroup -Cluster {cluster} -Name {role}; $c = New-Object " +
					"System.Collections.Specialized.StringCollection; foreach ($n in $g.AntiAffinityClassNames) { $null " +
					"= $c.Add($n) }; $null = $c.Add({ag}); $g.AntiAffinityClassNames = $c"),
		},
		{
			name: "SQLServerBackupMissing", title: "A database has no regular backup.",
			why: "SQL Server knows of no full backup, except perhaps copy-only ones. If the files are lost, all data may be lost.",
			fix: finding.Say("Add it to your backup job. To make a backup now, replace FILE with a path for each database. In SQL Server:").
				Run("BACKUP DATABASE {database} TO DISK = N'FILE.bak' WITH CHECKSUM;  -- {server}"),
		},
		{
			name: "SQLServerBackupTooOld", title: "The newest backup of a database is too old.",
			why: "If its files are lost, all changes since that backup are lost.",
			fix: finding.Say("See why the backup job does not run. You can make an extra backup now, which does not count as the " +
				"regular one. Replace FILE with a path for each database. In SQL Server:").
				Run("BACKUP DATABASE {database} TO DISK = N'FILE.bak' WITH COPY_ONLY, CHECKSUM;  -- {server}"),
			detail: age,
		},
		{
			name: "SQLServerLogBackupMissing", title: "The log of a database was never backed up.",
			why: "The database uses the full or bulk-logged recovery model, so its log grows until the disk is full.",
			fix: finding.Say("Add it to your log backup job. To back up the log now, run this, and keep the file. In SQL Server:").
				Run("BACKUP LOG {database} TO DISK = N'FILE.trn' WITH CHECKSUM;  -- {server}").
				Say("Only if you can afford to lose everything since the last backup, use the simple recovery model " +
					"instead. In SQL Server:").
				Run("ALTER DATABASE {database} SET RECOVERY SIMPLE;  -- {server}"),
		},
		{
			name: "SQLServerLogBackupTooOld", title: "The newest log backup of a database is too old.",
			why: "If its files are lost, all changes since that backup are lost. Until the next log backup, the log grows.",
			fix: finding.Say("See why the backup job does not run. To back up the log now, run this, and keep the file with the " +
				"other backups, because a restore needs it. In SQL Server:").
				Run("BACKUP LOG {database} TO DISK = N'FILE.trn' WITH CHECKSUM;  -- {server}"),
			detail: age,
		},
		{
			name: "SQLServerAgentStopped", title: "SQL Server Agent is stopped.", why: "It runs no jobs, and so perhaps no backups.",
			fix: finding.Say("In the VM, as an administrator:").Run("Start-Service -Name {agent}"),
		},
	}
}
