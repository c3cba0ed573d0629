package rules

import (
	"slices"
	"testing"
	"time"
)

// varietyStories are about sites that differ from three nodes with SQL Server Enterprise.
func varietyStories() serial {
	const m, begin, end, gib = time.Minute, 2 * time.Minute, 19 * time.Minute, 1 << 30
	s := serial{step: m}
	watch := []string{"SQLServerExpressLimit", "ClusterQuorumAtRisk", "HypervigilVMUnknown", "HypervigilRescueNotReady"}
	story := func(name string, says own, fires ...alert) { s.add(name, watch, end+4*m, says, fires...) }
	cluster := []string{"cluster", "hv-cl1"}
	sql := slices.Concat(cluster, []string{"vm", "SQL01", "sql_instance", "PAYROLL"})
	of := func(metric string, at []string, more ...string) string {
		return series(metric, slices.Concat(at, more)...)
	}

	grows := func(engine, version, database, kind string, used float64) own {
		return own{
			of("mssql_server_info", sql, "engine_edition", engine, "version", version):                   is(1),
			of("mssql_database_file_used_bytes", sql, "database", database, "file", "a", "type", "rows"): is(gib),
			of("mssql_database_file_used_bytes", sql, "database", database, "file", "b", "type", kind):   between(begin, end, used-gib, 0),
		}
	}
	full := notice("SQLServerExpressLimit", "warning", begin+15*m, end, append(slices.Clone(sql), "database", "Sales")...)
	full.value = "90%"
	story("the files of a database in Express 2022 have 9 GB", grows("4", "16.0.4135.4", "Sales", "rows", 9*gib), full)
	story("they have a little less", grows("4", "16.0.4135.4", "Sales", "rows", 8.9*gib))
	story("the edition is Standard", grows("2", "16.0.4135.4", "Sales", "rows", 90*gib))
	story("most of it is FILESTREAM", grows("4", "16.0.4135.4", "Sales", "filestream", 9*gib))
	story("it is tempdb", grows("4", "16.0.4135.4", "tempdb", "rows", 9*gib))
	story("Express 2025 allows more", grows("4", "17.0.1000.7", "Sales", "rows", 9*gib))
	story("but not much more than 45 GB", grows("4", "17.0.1000.7", "Sales", "rows", 45*gib), full)
	large := own{
		of("mssql_server_info", sql, "engine_edition", "4", "version", "16.0.4135.4"):               is(1),
		of("mssql_database_file_size_bytes", sql, "database", "Sales", "file", "a", "type", "rows"): between(begin, end, 9*gib, 0),
		of("mssql_database_file_size_bytes", sql, "database", "Sales", "file", "b", "type", "log"):  is(9 * gib),
	}
	closed := own{of("mssql_database_left_closed", sql, "database", "Sales", "reason", "auto_close"): is(1)}
	story("a database that stays closed has files of 9 GB", together(large, closed), full)
	story("it is open, and its used space was not read yet", large)

	node := func(name string, up float64) own {
		return own{of("wsfc_node_state", cluster, "node", name, "state", "up"): is(up)}
	}
	away := func(name string, from, until time.Duration) own {
		return own{of("wsfc_node_state", cluster, "node", name, "state", "up"): between(from, until, 0, 1)}
	}
	lastVote := own{of("wsfc_quorum_votes_current", cluster): between(begin, end, 1, 2), of("wsfc_quorum_votes_needed", cluster): is(1)}
	story("one of two nodes is left", together(lastVote, node("HV1", 1), node("HV2", 0)),
		notice("ClusterQuorumAtRisk", "warning", begin+m, end, cluster...))
	story("the cluster has only one node", together(lastVote, node("HV1", 1)))
	move := slices.Concat(cluster, []string{"vm", "SQL01", "rung", "live_migrate", "guard", "G19", "reason", "no_target"})
	nowhere := own{of("hypervigil_rescue_refused", move): between(begin, end, 1, 0)}
	story("the other node cannot take a VM", together(nowhere, node("HV1", 1), node("HV2", 1)),
		notice("HypervigilRescueNotReady", "warning", begin+10*m, end, move...))
	story("it has just been drained", together(nowhere, node("HV1", 1), away("HV2", begin-m, end)))
	story("it is back from a drain, and the VM has just left it", together(nowhere, node("HV1", 1), away("HV2", 0, begin)))
	updating := own{
		of("hypervigil_rescue_refused", cluster, "vm", "SQL01", "rung", "live_migrate", "guard", "G19", "reason", "update_run"): is(1),
	}
	story("another node is being updated", together(updating, node("HV1", 1), away("HV2", m, time.Hour)))
	story("there is no other node", together(nowhere, node("HV1", 1)))

	const online, offline = 0, 1
	replica := own{
		of("wsfc_vm_unknown", cluster, "group", "ERP01"):       is(1),
		of("wsfc_group_state_code", cluster, "group", "ERP01"): between(begin, end, online, offline),
	}
	unknown := notice("HypervigilVMUnknown", "info", begin+10*m, end, cluster...)
	unknown.labels["hypervigil"], unknown.value = "info", "1"
	story("the copy of Hyper-V Replica counts only while it runs", replica, unknown)
	return s
}

func TestVarietiesOfSites(t *testing.T) {
	t.Parallel()
	varietyStories().play(t)
}
