package checkup

import (
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/setup/finding"
)

// now lists what keeps somebody from working, or loses data. The checks that explain most others come first.
func now() []check {
	return []check{
		{
			name: "ClusterVolumeLost", needs: config.LayerCluster,
			title: "A shared volume of the cluster cannot be reached.",
			why:   "The VMs on it fail or are paused. Moving or restarting them does not help.",
			fix: finding.Say("Check the storage first: array, target, switches. Then the cluster:").
				Run("Get-ClusterSharedVolumeState -Cluster {cluster}"),
			explains: []string{"VMFailed"},
		},
		{
			name: "SQLServerHostDown", needs: config.LayerCluster,
			title: "The node of a VM is lost, and the VM is down.", ofNode: true,
			why: "The cluster should start the VM on another node. If it does not, its role has failed on every node that tried.",
			fix: finding.Say("Find out why, and then start the role:").
				Run("Start-ClusterGroup -Cluster {cluster} -Name {role}"),
		},
		{
			// The expression never matches: discoveryAlerts reports this.
			name: "VMOutOfReach", needs: config.LayerCluster,
			expr: "vector(0) == 1", title: "A node does not answer, and its VMs may be down.",
			why: "If the node has failed, the cluster starts these VMs on other nodes, by default after 4 minutes.",
			fix: finding.Say("Check the node's power, its console and its network. See what the cluster knows about it:").
				Run("Get-ClusterNode -Cluster {cluster} -Name {node}").
				Say("See whether its VMs run elsewhere by now:").
				Run("Get-ClusterGroup -Cluster {cluster} -Name {role}"),
			ofNode:   true,
			explains: []string{"NodeDown", "NodeQuarantined"},
		},
		{
			name: "SQLServerVMPaused", needs: config.LayerHost,
			title: "A VM does not run: it is paused.",
			why:   "Hyper-V pauses a VM if its storage is gone or full. An operator can pause it as well.",
			fix: finding.Say("Check its volumes for free space. Then resume it:").
				Run("Resume-VM -ComputerName {node} -Name {vm}"),
		},
		{
			name: "SQLServerGuestDown", needs: config.LayerHost,
			title: "The operating system of a VM does not respond.",
			why:   "The VM runs, but its heartbeat has ended, and nothing in it answers.",
			fix: finding.Say("Look at its screen:").
				Run("vmconnect.exe {node} {vm}").
				Say("If Windows installs updates, wait. If it is dead, restart it:").
				Run("Restart-VM -ComputerName {node} -Name {vm} -Force"),
		},
		{
			name: "SQLServerCutOff", needs: config.LayerHost,
			title: "A VM cannot be reached over the network, but Windows runs in it.",
			why:   "The likely cause is a switch, a network adapter or a firewall.",
			fix:   finding.Say("Check its network adapter:").Run("Get-VMNetworkAdapter -ComputerName {node} -VMName {vm}"),
		},
		{
			name: "SQLServerDown", title: "SQL Server is down.", state: "down",
			why: "Windows responds, but nothing listens on SQL Server's port. Clients cannot connect.",
			fix: finding.Say("See why it ended. In the VM, as an administrator:").
				Run("Get-WinEvent -MaxEvents 20 -FilterHashtable @{LogName='Application'; ProviderName={service}}").
				Say("Then start it, and SQL Server Agent if you use that:").
				Run("Start-Service -Name {service}; Start-Service -Name {agent}"),
		},
		{
			name: "SQLServerHung", title: "SQL Server hangs: it runs, but nobody can log in.", state: "hangs",
			why: "Its worker threads are used up, it waits for its storage, or it has an internal fault.",
			fix: finding.Say("See what it waits for. In the VM:").
				Run(`sqlcmd -A -S {local} -Q "SELECT session_id, command, wait_type, blocking_session_id FROM ` +
					`sys.dm_exec_requests WHERE session_id > 50"`).
				Say("If nothing else helps, restart it:").
				Run("Restart-Service -Name {service} -Force").
				Say("If it does not stop, end its sqlservr.exe in Task Manager, and start the service."),
		},
		{
			name: "SQLServerStopped", title: "SQL Server was stopped on purpose, and is still down.", state: "stopped",
			why: "Its service ran and was stopped cleanly, or it was disabled. Clients cannot connect.",
			fix: finding.Say("If nobody works on it, start it, and SQL Server Agent if you use that. In the VM, as an administrator:").
				Run("Start-Service -Name {service}; Start-Service -Name {agent}"),
		},
		{
			// The alert SQLServerInternalError needs the same error three times in a row, but a checkup reads only once.
			name: "InternalError",
			expr: `
				max by (cluster, vm, sql_instance) (
				  mssql_server_diagnostics_state{component=~"system|resource|query_processing", state="error"} == 1
				)`,
			title: "SQL Server reports an internal error.", why: "It accepts logins, but its own diagnostics found an error.",
			fix:          finding.Say("See which component fails. In SQL Server:").Run("EXEC sys.sp_server_diagnostics;  -- {server}"),
			explainsLike: "SQLServerInternalError",
		},
		{
			name: "SQLServerFaultUnknown", title: "SQL Server cannot be used, and no known fault explains it.",
			why: "It does not answer as SQL Server does. A firewall, a proxy or another program on its port may be the cause.",
			fix: finding.Say("Test the connection from a client:").Run("Test-NetConnection {guest} -Port {port}"),
		},
		{
			name: "LoginsRejected", alert: "SQLServerFaultUnknown",
			expr:  `max by (cluster, vm, sql_instance) (mssql_server_state{state!="running"} == 1)`,
			title: "SQL Server runs, but rejects logins.", why: "It starts or stops, is paused or in single-user mode, or has no resources left.",
			fix: finding.Say("Read its last messages. In the VM, as an administrator:").
				Run("Get-WinEvent -MaxEvents 20 -FilterHashtable @{LogName='Application'; ProviderName={service}}"),
			explains: []string{"SQLServerFaultUnknown"},
		},
		{
			name: "SQLServerPagesDamaged", title: "A database has damaged pages.",
			why: "SQL Server could not read them, or their checksum was wrong (errors 823 and 824).",
			fix: finding.Say("Keep your old backups. Check the database, and restore the pages from a backup. In SQL Server:").
				Run("DBCC CHECKDB ({database}) WITH NO_INFOMSGS, ALL_ERRORMSGS;  -- {server}"),
			detail: count("page"),
		},
		{
			name: "SQLServerDatabaseWorse", title: "A database cannot be used.",
			why: "SQL Server could not recover it. A file is missing or damaged.",
			fix: finding.Say("Read in the error log which file it is. In SQL Server:").
				Run("EXEC sp_readerrorlog 0, 1, {text:database};  -- {server}"),
		},
		{
			name: "LogFull", expr: `max by (cluster, vm, sql_instance, database) (mssql_database_log_used_ratio) >= 1`,
			title: "The log of a database is full.", why: "If the log file cannot grow, every write to the database fails (error 9002).",
			fix: finding.Say("See what keeps the log: a missing log backup, or an open transaction. In SQL Server:").
				Run("SELECT name, log_reuse_wait_desc FROM sys.databases WHERE name = {text:database};  -- {server}"),
			explains: []string{"SQLServerLogFull"},
		},
	}
}
