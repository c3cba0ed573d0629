package checkup

import (
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/sqlserver"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/setup/discover"
	"github.com/hypervigil/hypervigil/internal/setup/finding"
)

// leftOutChecks lists what is looked for only in VMs that could not be searched for SQL Server. Their expression never
// matches: discoveryAlerts reports them.
func leftOutChecks() []check {
	return []check{{
		name: "VMFailed", needs: config.LayerCluster,
		expr: "vector(0) == 1", urgency: Now, title: "A VM is down: its role has failed, or its files cannot be reached.",
		why: "The cluster could not keep it running. Its storage may be gone or full, or no node has enough memory.",
		fix: finding.Say("Read why:").
			Run("Get-WinEvent -ComputerName {node} -MaxEvents 20 -FilterHashtable @{LogName='System'; " +
				"ProviderName='Microsoft-Windows-FailoverClustering'}").
			Say("Fix that, and start the role:").
			Run("Start-ClusterGroup -Cluster {cluster} -Name {role}"),
	}}
}

// discoveryAlerts returns alerts about the VMs from what the cluster and their hosts report.
// The rules see only VMs in which a SQL Server was found.
func discoveryAlerts(f discover.Facts) []alert {
	var list []alert
	for _, vm := range f.VMs {
		at := map[string]string{"cluster": f.Cluster, "vm": vm.Name, "node": vm.Node, "group": vm.Group}
		switch {
		case vm.Fault != discover.NoFault:
			list = append(list, alert{name: checkOf(vm), labels: at, value: 1})
		case vm.Problem != nil && nodeHasProblem(f, vm.Node):
			list = append(list, alert{name: "VMOutOfReach", labels: at, value: 1})
		}
		if vm.Unreplicated {
			list = append(list, alert{name: "HyperVReplicaCritical", labels: at, value: 1})
		}
	}
	return list
}

// checkOf returns the name of the check that reports a fault of a VM.
func checkOf(vm discover.VM) string {
	switch vm.Fault {
	case discover.Failed:
		return layerWords.For(vm.RunsOn).failedCheck
	case discover.Paused:
		return "SQLServerVMPaused"
	case discover.Silent:
		return "SQLServerGuestDown"
	case discover.NoFault:
	}
	return ""
}

// unseen lists the VMs that should have been searched for SQL Servers, and could not.
func unseen(f discover.Facts) []string {
	list := []string{}
	for _, vm := range f.VMs {
		if vm.Problem != nil && !vm.Problem.Normal && len(vm.Servers) == 0 {
			list = append(list, vm.Name)
		}
	}
	return list
}

// addLeftOut reports the nodes, VMs and SQL Servers that were seen and not checked. What is normal is only a hint.
func (r *Report) addLeftOut(f discover.Facts, u *unread) {
	add := func(name string, p discover.Problem) {
		one := p.Finding(name, "this")
		if p.Normal {
			r.addHint("left_out", "Not checked, because "+one.Title+".", one.Fix, one.Locations[0])
		} else {
			u.add(one.Check, sentence(one.Title), one.Fix, one.Locations[0])
		}
	}
	for _, n := range f.Nodes {
		if n.Problem != nil {
			add(n.Name, *n.Problem)
		}
	}
	for _, l := range f.LeftOut() {
		add(server(l.VM, l.Instance), l.Problem)
	}
	if len(f.Nodes) == 1 && f.RunsOn.Has(config.LayerCluster) {
		r.addHint("one_node", "The cluster has only one node, so votes and failovers were not checked.", nil, Location{Name: f.Cluster})
	}
}

// addBackupHints reports the databases whose backups were not checked, and those that have only snapshots.
func (r *Report) addBackupHints(found readings) {
	hasPrimary := map[string]bool{}
	for _, s := range found["mssql_ag_info"] {
		role := map[string]string{"vm": s.Labels["vm"], "sql_instance": s.Labels["sql_instance"], "ag": s.Labels["ag"], "state": "primary"}
		for _, primary := range found.of("mssql_ag_replica_role", role) {
			if primary.Value == 1 {
				hasPrimary[s.Labels["ag_id"]] = true
			}
		}
	}
	for _, s := range found["mssql_ag_info"] {
		if !hasPrimary[s.Labels["ag_id"]] {
			r.addHint("left_out", "Backups and CHECKDB of these availability groups were not checked, because their primary was not read.", nil,
				Location{Name: labelSet(s.Labels).name()})
		}
	}
	hasNativeBackup := map[string]bool{}
	for _, s := range found["mssql_backup_last_full_timestamp_seconds"] {
		hasNativeBackup[labelSet(s.Labels).name()] = true
	}
	for _, s := range found["mssql_backup_last_snapshot_timestamp_seconds"] {
		name := labelSet(s.Labels).name()
		if !hasNativeBackup[name] && s.Labels["database"] != "model" {
			r.addHint("only_snapshots", "The only full backups of these databases are snapshots by a backup program (VSS).",
				finding.Say("Test a restore with that program. If snapshots should not count, set "+
					"thresholds.ignore_snapshots in hypervigil.yml."),
				Location{Name: name, Detail: age(time.Since(time.Unix(int64(s.Value), 0)).Seconds())})
		}
	}
}

// addClosedDatabases reports what was not read about the databases that must not be opened.
func (r *Report) addClosedDatabases(found readings) {
	const title = "The used space and the last CHECKDB of these databases were not read, because opening them could disturb others."
	settings := map[sqlserver.Caution]string{
		sqlserver.CautionAutoClose: "AUTO_CLOSE", sqlserver.CautionRestricted: "restricted access", sqlserver.CautionStandby: "standby",
	}
	for _, s := range found["mssql_database_left_closed"] {
		r.addHint("left_closed", title, nil, Location{Name: labelSet(s.Labels).name(), Detail: settings[sqlserver.Caution(s.Labels["reason"])]})
	}
}

// addHint adds a place to the hint with a title.
func (r *Report) addHint(check, title string, fix finding.Fix, at Location) {
	n := slices.IndexFunc(r.Hints, func(h Finding) bool { return h.Title == title })
	if n < 0 {
		n = len(r.Hints)
		r.Hints = append(r.Hints, Finding{Check: check, Title: title, Fix: fix.Lines()})
	}
	r.Hints[n].Locations = append(r.Hints[n].Locations, at)
}
