package rules

import (
	"math"
	"slices"
	"testing"
	"time"
)

// These stories are about faults beside something that is healthy, or that has another fault.

// onInstance returns the labels of the default instance of a VM.
func onInstance(vm string, more ...string) []string {
	return append([]string{"cluster", "hv-cl1", "vm", vm, "sql_instance", "MSSQLSERVER"}, more...)
}

// healthyGroup has a primary and a secondary.
func healthyGroup(primary string, secondary replica) own {
	return changing(0, 0, nil, reports([]replica{{name: primary, role: "primary"}, secondary}))
}

func groupBackupStories() serial {
	const m, begin, end = time.Minute, 6 * time.Minute, 135 * time.Minute
	s := serial{step: 3 * m}
	story := func(name string, says own, fires ...alert) {
		s.add(name, []string{"SQLServerBackupTooOld", "SQLServerLogBackupTooOld", "SQLServerBackupUnknown"}, end+12*m, says, fires...)
	}
	backups := func(vm string, at func(time.Duration) float64) own {
		sales := onInstance(vm, "database", "Sales")
		return own{
			series("mssql_database_state", onInstance(vm, "database", "Sales", "state", "online")...): is(1),
			series("mssql_database_state_code", sales...):                                             is(0),
			series("mssql_backup_last_full_timestamp_seconds", sales...):                              at,
			series("mssql_backup_last_log_timestamp_seconds", sales...):                               at,
		}
	}
	old, young := between(begin, end, -60*86400, 0), is(0)
	pair, half := healthyGroup("SQL01", replica{name: "SQL02"}), healthyGroup("SQL01", replica{name: "SQL02", unseen: true})
	tooOld := []alert{
		notice("SQLServerBackupTooOld", "warning", begin+15*m, end, onInstance("SQL01", "database", "Sales")...),
		notice("SQLServerLogBackupTooOld", "warning", begin+15*m, end, onInstance("SQL01", "database", "Sales")...),
	}
	unreadable := func(from, until time.Duration) own {
		return own{series("probe_collector_success", onInstance("SQL02", "collector", "databases")...): between(from, until, 0, 1)}
	}
	neglected := together(pair, backups("SQL01", old), backups("SQL02", old))
	story("no replica makes backups", neglected, tooOld...)
	story("that goes on while the secondary cannot be read", together(neglected, unreadable(30*m, 60*m)), tooOld...)
	story("another group of the same name makes some",
		together(neglected, healthyGroup("SQL08", replica{name: "SQL09"}), backups("SQL08", young)), tooOld...)
	story("the primary makes them", together(neglected, backups("SQL01", young)))
	story("the secondary makes them", together(neglected, backups("SQL02", young)))
	story("it cannot be read for an hour", together(neglected, backups("SQL02", between(30*m, 90*m, math.NaN(), 0)), unreadable(30*m, 90*m)))
	story("it is not monitored", together(half, backups("SQL01", old)),
		notice("SQLServerBackupUnknown", "warning", begin+120*m, end+3*m, onInstance("SQL01", "ag", "AG1")...).valued("SQL02"))
	story("it is not monitored, and the database is read-only",
		together(half, backups("SQL01", old), own{series("mssql_database_read_only", onInstance("SQL01", "database", "Sales")...): is(1)}))
	story("the msdb of a contained group cannot be read",
		together(neglected, own{series("mssql_backup_history_denied", onInstance("SQL01", "ag", "AG1")...): is(1)}),
		notice("SQLServerBackupUnknown", "warning", begin+120*m, end+3*m, onInstance("SQL01", "ag", "AG1")...).valued("SQL01"))
	story("it is not monitored, and the primary makes them", together(half, backups("SQL01", young)))
	return s
}

func slowReplicaStories() serial {
	const m, begin, end = time.Minute, 2 * time.Minute, 75 * time.Minute
	s := serial{step: m}
	story := func(name string, says own, fires ...alert) {
		says = together(healthyGroup("SQL01", replica{name: "SQL02", unseen: true}), says)
		s.add(name, []string{"AvailabilityGroupBehind", "AvailabilityGroupNotJoined"}, end+10*m, says, fires...)
	}
	of := func(metric string, more ...string) string {
		return series(metric, slices.Concat(onInstance("SQL01", "ag", "AG1", "replica", "SQL02"), more)...)
	}
	redo := func(rate float64, mebibytes func(time.Duration) float64) own {
		queue := func(t time.Duration) float64 { return between(begin, end, mebibytes(t)*(1<<20), 0)(t) }
		return own{
			of("mssql_ag_database_redo_rate_bytes", "database", "Sales"):  is(rate),
			of("mssql_ag_database_redo_queue_bytes", "database", "Sales"): queue,
		}
	}
	behind := func(after time.Duration) alert {
		return notice("AvailabilityGroupBehind", "warning", begin+after, end, "cluster", "hv-cl1", "ag", "AG1").valued("SQL02")
	}
	story("21 GiB wait, and the rate keeps its last value", redo(93<<20, is(21<<10)), behind(15*m))
	story("50 GiB wait, and the rate is 0", redo(0, is(50<<10)), behind(15*m))
	story("the redo of a quiet database is blocked", redo(93<<20, func(t time.Duration) float64 { return 20 + t.Minutes() }), behind(69*m))
	story("a long queue shrinks", redo(93<<20, func(t time.Duration) float64 { return 21<<10 - 200*t.Minutes() }))
	story("a busy replica keeps up", redo(93<<20, func(t time.Duration) float64 { return 1500 + 100*float64(t/m%7) }))
	story("an idle one keeps a small queue", redo(0, is(0.06)))

	orders := func(metric string, until time.Duration, connected float64) own {
		return own{
			of(metric, "database", "Orders"):                                            between(begin, until, 0, math.NaN()),
			of("mssql_ag_replica_connected", "is_local", "false", "state", "connected"): is(connected),
		}
	}
	missing := notice("AvailabilityGroupNotJoined", "warning", begin+60*m, end+4*m,
		"cluster", "hv-cl1", "ag", "AG1", "replica", "SQL02", "database", "Orders").inRange()
	story("a database has not joined", orders("mssql_ag_database_joined", end, 1), missing)
	story("an earlier exporter lists it without a state", orders("mssql_ag_database_failover_ready", end, 1), missing)
	story("its seeding takes 50 minutes", orders("mssql_ag_database_joined", begin+50*m, 1))
	story("the replica is disconnected", orders("mssql_ag_database_joined", end, 0))
	return s
}

func lostVolumeStories() serial {
	const m, begin, end = time.Minute, 2 * time.Minute, 10 * time.Minute
	s := serial{step: 15 * time.Second}
	story := func(name string, says own, fires ...alert) {
		s.add(name, []string{"SQLServerVMPaused", "SQLServerFaultUnknown", "ClusterVolumeLost"}, end+2*m, says, fires...)
	}
	vm := func(more ...string) []string { return append([]string{"cluster", "hv-cl1", "vm", "SQL01"}, more...) }
	on := func(volume string, lostAt time.Duration) own {
		return own{
			series("wsfc_group_owner_info", vm("node", "HV1")...):                                     is(1),
			series("hyperv_vm_volume_info", vm("volume", volume)...):                                  between(0, begin, 1, math.NaN()),
			series("wsfc_csv_fault_state", "cluster", "hv-cl1", "volume", "V1", "state", "no_access"): between(lostAt, end, 1, 0),
		}
	}
	lost := func(at time.Duration) alert {
		return notice("ClusterVolumeLost", "critical", at+m/2, end, "cluster", "hv-cl1", "volume", "V1")
	}
	critical := own{series("hyperv_vm_state", vm("node", "HV1", "state", "critical")...): between(begin, end, 1, 0)}
	paused := notice("SQLServerVMPaused", "critical", begin+m, end, vm("state", "critical")...)
	story("a paused VM names its lost volume", together(on("V1", begin), critical), lost(begin),
		notice("SQLServerVMPaused", "critical", begin+m, end, vm("state", "critical", "volume", "V1")...))
	story("it is on another volume", together(on("V2", begin), critical), lost(begin), paused)
	story("it has paged before its volume is lost", together(on("V1", 5*m), critical), lost(5*m), paused)
	silent := own{
		series("probe_failure_reason", onInstance("SQL01", "collector", "availability", "reason", "query_timeout")...): between(begin, end, 1, 0),
	}
	story("a SQL Server on the lost volume does not answer", together(on("V1", begin), silent), lost(begin))
	restored := own{series("hyperv_vm_volume_info", vm("volume", "V2")...): between(8*m, end, 1, math.NaN())}
	story("it was restored to another volume", together(on("V1", begin), silent, restored), lost(begin),
		notice("SQLServerFaultUnknown", "warning", 9*m, end, onInstance("SQL01")...))
	story("one on another volume does not", together(on("V2", begin), silent), lost(begin),
		notice("SQLServerFaultUnknown", "warning", begin+m, end, onInstance("SQL01")...))
	return s
}

func hiddenStories() serial {
	const m, begin, end = time.Minute, 2 * time.Minute, 22 * time.Minute
	s := serial{step: m}
	watch := []string{
		"HyperVReplicaCritical", "HyperVReplicaTooOld", "HyperVCheckpointLeftBehind", "SQLServerVolumeExhausted", "SQLServerVolumeFull",
		"SQLServerNotWriting", "SQLServerDatabaseWorse",
	}
	story := func(name string, says own, fires ...alert) { s.add(name, watch, end+4*m, says, fires...) }
	vm := func(more ...string) []string { return append([]string{"cluster", "hv-cl1", "vm", "SQL01"}, more...) }
	aged := func(metric string, seconds float64) own {
		return own{series(metric, vm()...): func(t time.Duration) float64 { return between(begin, end, t.Seconds()-seconds, math.NaN())(t) }}
	}
	story("a checkpoint of a backup is a day old", aged("hyperv_vm_backup_checkpoint_timestamp_seconds", 86401),
		notice("HyperVCheckpointLeftBehind", "warning", begin+15*m, end, vm()...))
	story("a long backup still needs it", aged("hyperv_vm_backup_checkpoint_timestamp_seconds", 86400))

	const replicated = "hyperv_vm_replication_last_success_timestamp_seconds"
	stands := own{series(replicated, vm()...): between(0, 80*m, 1, 4800)}
	s.add("a replication stands still", watch, 85*m, stands, notice("HyperVReplicaTooOld", "warning", 76*m, 80*m, vm()...))
	s.add("it was removed", watch, 85*m, together(stands, own{series("hyperv_vm_replication_state_code", vm()...): is(0)}))
	s.add("it is critical", watch, 85*m,
		together(stands, own{series("hyperv_vm_replication_health", vm("state", "critical")...): between(begin, 80*m, 1, 0)}),
		notice("HyperVReplicaCritical", "warning", begin+15*m, 80*m, vm()...))
	story("the first one has not ended", aged(replicated, 11644473600))

	data := onInstance("SQL01", "volume", `D:\`)
	free := func(bytes float64, until time.Duration) own {
		return own{series("mssql_volume_free_bytes", data...): between(begin, until, bytes, 50*gibibyte)}
	}
	story("a volume has 0 bytes left", free(0, end), notice("SQLServerVolumeExhausted", "critical", begin+m, end, vm("volume", `D:\`)...))
	story("only one reading shows that", free(0, begin+m))
	story("a file can grow once more", free(64<<20, end), notice("SQLServerVolumeFull", "warning", begin+15*m, end, data...))

	unwritten := func(database string) own {
		at := onInstance("SQL02", "database", database)
		return together(healthyGroup("SQL01", replica{name: "SQL02"}),
			own{series("mssql_write_probe_success", at...): between(begin, end, 0, 1), series("mssql_database_state_code", at...): is(0)})
	}
	story("the copy on a secondary takes no writes", unwritten("Sales"))
	story("nor does a database beside it", unwritten("Staging"),
		notice("SQLServerNotWriting", "critical", begin+2*m, end, onInstance("SQL02", "database", "Staging")...))

	recovers := own{}
	states(recovers, "mssql_database_state", "state", []string{"online", "recovering"}, begin, 370*m, "online", "recovering",
		onInstance("SQL01", "database", "Sales")...)
	s.add("a database recovers for more than six hours", watch, 375*m, recovers,
		notice("SQLServerDatabaseWorse", "critical", begin+2*m, 370*m, onInstance("SQL01", "database", "Sales", "state", "recovering")...))
	return s
}

func TestBackupsOfAvailabilityGroups(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	groupBackupStories().play(t)
}

func TestReplicasThatCallThemselvesHealthy(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	slowReplicaStories().play(t)
}

func TestALostVolumeExplainsOnlyItsVMs(t *testing.T) {
	t.Parallel()
	lostVolumeStories().play(t)
}

func TestFaultsThatNothingMayHide(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	hiddenStories().play(t)
}

// TestAFailoverMakesNoDatabaseNew: a secondary that accepts no readers becomes the primary after a week.
func TestAFailoverMakesNoDatabaseNew(t *testing.T) {
	t.Parallel()
	const story = `
evaluation_interval: 1h
tests:
  - interval: 1h
    input_series:
      - {series: 'mssql_ag_replica_role{cluster="c", vm="v", sql_instance="s", ag="g", is_local="true", state="primary"}', values: '0x169 1x5'}
      - {series: 'mssql_ag_database_suspended{cluster="c", vm="v", sql_instance="s", ag="g", database="d"}', values: '0x175'}
      - {series: 'mssql_database_state{cluster="c", vm="v", sql_instance="s", database="d", state="online"}', values: '1x175'}
      - {series: 'probe_collector_success{cluster="c", vm="v", sql_instance="s", collector="databases"}', values: '1x175'}
      - series: 'mssql_database_last_good_checkdb_timestamp_seconds{cluster="c", vm="v", sql_instance="s", database="d"}'
        values: '_x170 -2000000x5'
    promql_expr_test:
      - {eval_time: 169h, expr: 'count(ALERTS)'}
      - {eval_time: 172h, expr: 'count(ALERTS{alertstate="firing"})', exp_samples: [{labels: '{}', value: 2}]}
`
	readTests(t, only(t, Standard, []string{"SQLServerCheckTooOld", "SQLServerBackupMissing"}), story).run(t, library, "")
}
