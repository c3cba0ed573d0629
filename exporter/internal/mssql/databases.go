package mssql

import (
	"context"
	"errors"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"

	"github.com/hypervigil/hypervigil/exporter/internal/probe"
	"github.com/hypervigil/hypervigil/internal/clients/sqlserver"
)

type databaseDescs struct {
	state, stateCode, access, readOnly, standby probe.Desc
	recovery, leftClosed                        probe.Desc
	fileState, fileSize, fileUsed               probe.Desc
	logSize, logUsed                            probe.Desc
	full, differential, log, snapshot, running  probe.Desc
	historyDenied                               probe.Desc
}

func newDatabaseDescs(d probe.Descs) databaseDescs {
	return databaseDescs{
		state: d.New("mssql_database_state", "1 for the current state of the database.", "database", "state"),
		stateCode: d.New("mssql_database_state_code",
			"State of the database as in sys.databases: 0 online, 1 restoring, 2 recovering, 3 recovery pending, 4 suspect, 5 emergency, 6 "+
				"offline, 7 copying, 10 offline secondary.",
			"database"),
		access:   d.New("mssql_database_user_access", "1 for the current user access mode of the database.", "database", "access"),
		readOnly: d.New("mssql_database_read_only", "1 if the database is set to read-only.", "database"),
		standby:  d.New("mssql_database_in_standby", "1 if the database is in standby: read-only between log restores.", "database"),
		recovery: d.New("mssql_database_recovery_progress_ratio",
			"Progress of the recovery of the database, 0 to 1. Absent if no recovery is running. Enterprise Edition reports a database as online "+
				"before its recovery ends.",
			"database"),
		leftClosed: d.New("mssql_database_left_closed",
			"1 for an online database that is not opened, because that would disturb others: auto_close, restricted or standby. Its used space "+
				"and its last DBCC CHECKDB are not read. Absent otherwise.",
			"database", "reason"),
		fileState: d.New("mssql_database_file_state_code",
			"State of the file as in sys.master_files: 0 online, 1 restoring, 2 recovering, 3 recovery pending, 4 suspect, 6 offline, 7 defunct.",
			"database", "file"),
		fileSize: d.New("mssql_database_file_size_bytes", "Size of the file.", "database", "file", "type"),
		fileUsed: d.New("mssql_database_file_used_bytes",
			"Allocated space in the data file. Updated every hour by the module mssql_storage, or else once a day.", "database", "file", "type"),
		logSize: d.New("mssql_database_log_size_bytes", "Total size of the log files of the database.", "database"),
		logUsed: d.New("mssql_database_log_used_ratio", "Used share of the transaction log, 0 to 1.", "database"),
		full: d.New("mssql_backup_last_full_timestamp_seconds",
			"Unix time when the last full backup finished. Absent if there was none.", "database"),
		differential: d.New("mssql_backup_last_differential_timestamp_seconds",
			"Unix time when the last differential backup finished. Absent if there was none.", "database"),
		log: d.New("mssql_backup_last_log_timestamp_seconds",
			"Unix time when the last log backup finished. Absent if there was none.", "database"),
		snapshot: d.New("mssql_backup_last_snapshot_timestamp_seconds",
			"Unix time when the last backup through VSS finished. It does not count as a full backup here. Absent if there was none.", "database"),
		historyDenied: d.New("mssql_backup_history_denied",
			"1 for a contained availability group whose backup history the login may not read. Absent otherwise.", "ag"),
		// Without a label for the database: SQL Server only reports the current database of the session, not the one that is backed up.
		running: d.New("mssql_backup_or_restore_running", "1 if a backup or restore is running on the instance.", "operation"),
	}
}

type databaseSource interface {
	// DatabaseReport reads the state of the databases.
	DatabaseReport(ctx context.Context) (sqlserver.DatabaseReport, []*sqlserver.Failure)
}

var _ databaseSource = Instance{}

var databasesInfo = probe.Info{
	Name: "databases",
	Source: "sys.databases, sys.master_files, sys.dm_db_file_space_usage, sys.dm_os_performance_counters, " +
		"sys.dm_exec_requests, msdb.dbo.backupset",
	Permission: probe.Definition + ", CONNECT ANY DATABASE; SELECT on msdb.dbo.backupset",
}

// databasesCollector reads the state of the databases. No recovery decision depends on it.
func databasesCollector(o Options, d probe.Descs) probe.Collector {
	descs := newDatabaseDescs(d)
	return probe.Collector{Info: databasesInfo, Collect: func(ctx context.Context, l log.Logger) probe.Result {
		report, failures := readReport(ctx, o.Source, databaseSource.DatabaseReport)
		level.Debug(l).Log("msg", "databases read", "databases", len(report.Databases), "files", len(report.Files), "missing", len(failures))
		var s probe.Set
		databaseMetrics(&s, descs, report)
		return probe.Result{Metrics: s, Err: joinFailures(failures)}
	}}
}

// joinFailures joins the failures of a report. The first one determines the reason.
func joinFailures(failures []*sqlserver.Failure) error {
	errs := make([]error, 0, len(failures))
	for _, f := range failures {
		errs = append(errs, f)
	}
	return errors.Join(errs...)
}

// databaseStates maps the numbers in sys.databases to states.
var databaseStates = map[int64]string{
	0:  "online",
	1:  "restoring",
	2:  "recovering",
	3:  "recovery_pending",
	4:  "suspect",
	5:  "emergency",
	6:  "offline",
	7:  "copying",
	10: "offline_secondary",
}

// The members of the state sets, in the order of their numbers.
var (
	databaseStateSet = []string{
		"online", "restoring", "recovering", "recovery_pending", "suspect", "emergency", "offline", "copying", "offline_secondary", probe.Other,
	}
	accessSet = []string{"multi_user", "single_user", "restricted_user", probe.Other}
)

// fileType is the name of sys.master_files.type.
func fileType(n int64) string {
	return probe.Member([]string{"rows", "log", "filestream", probe.Other, "fulltext"}, n)
}

func databaseMetrics(s *probe.Set, d databaseDescs, r sqlserver.DatabaseReport) {
	names := make(map[int64]string, len(r.Databases))
	listed := make(map[string]bool, len(r.Databases))
	for _, db := range r.Databases {
		names[db.ID] = db.Name
		listed[db.Name] = true
		s.States(d.state, databaseStateSet, databaseStates[db.State], db.Name)
		s.Gauge(d.stateCode, float64(db.State), db.Name)
		if db.Hidden {
			continue
		}
		s.States(d.access, accessSet, probe.Member(accessSet, db.UserAccess), db.Name)
		s.Bool(d.readOnly, db.ReadOnly, db.Name)
		s.Bool(d.standby, db.InStandby, db.Name)
		if why, closed := db.LeftClosed(); closed && db.Name != "model" { // model is never opened, and holds no data
			s.Gauge(d.leftClosed, 1, db.Name, string(why))
		}
		if db.Recovery != (sqlserver.Recovery{}) {
			s.Gauge(d.recovery, float64(db.Recovery.Percent)/100, db.Name)
		}
	}
	fileMetrics(s, d, r, names)
	for _, l := range r.Logs {
		if !listed[l.Database] { // the database is hidden or new
			continue
		}
		s.Gauge(d.logSize, float64(l.Size), l.Database)
		if l.Size > 0 {
			s.Gauge(d.logUsed, float64(l.Used)/float64(l.Size), l.Database)
		}
	}
	backupMetrics(s, d, r, listed)
	if r.Running != nil {
		backupKnown := !r.Running.Unlisted
		if backupKnown {
			s.Bool(d.running, r.Running.Backup, "backup")
		}
		s.Bool(d.running, r.Running.Restore, "restore")
	}
}
