package rules

import (
	"maps"
	"math"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v3"
)

// stateAlerts are the alerts about the state of SQL Server, its VMs and the cluster. Each is asked about in every one
// of their stories.
var stateAlerts = []string{
	"SQLServerStopped", "SQLServerHealthWarning", "SQLServerVMPaused", "ClusterQuorumAtRisk", "ClusterWitnessLost", "ClusterVolumeRedirected",
	"ClusterVolumeLost", "ClusterNodeDown", "ClusterNodeIsolated", "ClusterFailoversUsedUp", "HypervigilSeveralControllers", "HypervigilVMUnknown", "HypervigilPaused", "HypervigilLedgerLost", "ClusterNodeVMsDown", "HypervigilLabelsRenamed",
	"SQLServerBackupTooOld", "SQLServerLogBackupTooOld", "SQLServerBackupMissing", "SQLServerLogFull", "SQLServerNotWriting", "SQLServerDatabaseWorse",
	"SQLServerLogBackupMissing", "SQLServerPagesDamaged", "SQLServerDumped", "SQLServerRestartsOften", "SQLServerVolumeFull", "SQLServerTempDBFull", "SQLServerJobFailed", "SQLServerJobOverlong",
	"SQLServerAgentStopped",
}

// storyTarget is a target with the metrics of a story.
func storyTarget(job string, every time.Duration, says own) target {
	return target{job: job, instance: "hv-cl1/" + job, labels: []string{"cluster", "hv-cl1"}, every: every, scrape: says.scrape}
}

// states writes a state set: usual, and other from begin until end.
func states(o own, metric, label string, members []string, begin, end time.Duration, usual, other string, labels ...string) {
	for _, s := range members {
		at := func(t time.Duration) float64 {
			now := usual
			if t >= begin && t < end {
				now = other
			}
			if now == s {
				return 1
			}
			return 0
		}
		o[series(metric, append(slices.Clone(labels), label, s)...)] = at
	}
}

var (
	databaseStates = []string{"online", "restoring", "recovering", "recovery_pending", "suspect", "emergency", "offline", "copying", "offline_secondary", "other"}
	healthStates   = []string{"clean", "warning", "error", "unknown", "other"}
	csvStates      = []string{"none", "redirected_access", "no_access", "in_maintenance", "dismounted", "other"}
	serviceStates  = []string{"running", "stopped", "start_pending", "stop_pending", "paused", "other"}
)

// week is the default limit for the age of a backup.
const week = 192 * time.Hour

// stateScenarios are the stories of these alerts.
func stateScenarios(timing Timing) []scenario {
	const (
		minute = time.Minute
		fault  = 2 * minute // what is asked once a minute is asked at this moment
		end    = 20 * minute
	)
	story := func(name string, every time.Duration, says own, end time.Duration, fires ...alert) scenario {
		return scenario{name: name, cluster: with(quiet(), func(w *fakeCluster) {
			w.asked = []target{storyTarget("story", every, says)}
		}), end: end, fires: fires, watch: stateAlerts}
	}
	sql := []string{"cluster", "hv-cl1", "vm", "SQL01", "sql_instance", "PAYROLL"}
	vm := []string{"cluster", "hv-cl1", "vm", "SQL01"}
	db := append(slices.Clone(sql), "database", "Sales")

	stopped := func(exit float64, mode, cause string) own {
		o := own{}
		engine := append(slices.Clone(sql), "role", "engine", "service", "MSSQL$PAYROLL")
		states(o, "hyperv_guest_service_state", "state", serviceStates, fault, fault+3*minute, "running", "stopped", engine...)
		states(o, "hyperv_guest_service_start_mode", "mode", []string{"auto", "manual", "disabled", "other"}, 0, 0, mode, mode, engine...)
		o[series("hyperv_guest_service_exit_code", engine...)] = is(exit)
		if cause != "" {
			o[series("hyperv_guest_service_stop_cause", append(engine, "cause", cause)...)] = between(fault, fault+3*minute, 1, math.NaN())
		}
		return o
	}
	clustered := func(is string) own {
		return own{series("mssql_server_info", append(slices.Clone(sql), "is_clustered", is)...): between(0, fault, 1, math.NaN())}
	}
	agent := func(duration time.Duration, mode, engineState string) own {
		o := own{}
		for role, to := range map[string]string{"agent": "stopped", "engine": engineState} {
			service := append(slices.Clone(sql), "role", role, "service", role+"$PAYROLL")
			states(o, "hyperv_guest_service_state", "state", serviceStates, fault, fault+duration, "running", to, service...)
			states(o, "hyperv_guest_service_start_mode", "mode", []string{"auto", "manual", "disabled", "other"}, 0, 0, mode, mode, service...)
		}
		return o
	}
	health := func(component, other string) own {
		o := own{}
		for _, c := range []string{"system", "resource", "query_processing", "io_subsystem", "events"} {
			state := "clean"
			if c == component {
				state = other
			}
			states(o, "mssql_server_diagnostics_state", "state", healthStates, fault, fault+7*minute, "clean", state, append(slices.Clone(sql), "component", c)...)
		}
		return o
	}
	warns := func(component string) alert {
		return notice("SQLServerHealthWarning", "warning", fault+5*minute, fault+7*minute, append(slices.Clone(sql), "component", component)...)
	}
	paused := func(on, other string) own {
		o := own{series("wsfc_group_owner_info", append(slices.Clone(vm), "group", "Group of SQL01", "node", "HV1")...): is(1)}
		for _, node := range []string{"HV1", "HV2"} {
			state := "off"
			if node == on {
				state = other
			}
			states(o, "hyperv_vm_state", "state", []string{"running", "off", "paused", "critical", "saved"}, fault, fault+3*minute, "running", state, append(slices.Clone(vm), "node", node)...)
		}
		return o
	}
	votes := func(current, needed float64) own {
		return own{
			series("wsfc_quorum_votes_current", "cluster", "hv-cl1"): between(fault, fault+3*minute, current, 5),
			series("wsfc_quorum_votes_needed", "cluster", "hv-cl1"):  between(fault, fault+3*minute, needed, 3),
		}
	}
	risk := notice("ClusterQuorumAtRisk", "warning", fault+minute, fault+3*minute, "cluster", "hv-cl1")
	volume := func(duration time.Duration, other string) own {
		o := own{}
		states(o, "wsfc_csv_fault_state", "state", csvStates, fault, fault+duration, "none", other, "cluster", "hv-cl1", "volume", "Volume1")
		return o
	}
	nodeDown := func(duration time.Duration) own {
		o := own{}
		states(o, "wsfc_node_state", "state", []string{"up", "down", "paused", "joining", "unknown", "other"}, fault, fault+duration, "up", "down", "cluster", "hv-cl1", "node", "HV2")
		return o
	}
	flagged := func(flag string, duration time.Duration) own {
		o := own{}
		for _, f := range []string{"isolated", "quarantined", "drain_in_progress", "avoid_placement"} {
			v := is(0)
			if f == flag {
				v = between(fault, fault+duration, 1, 0)
			}
			o[series("wsfc_node_status_flag", "cluster", "hv-cl1", "node", "HV2", "flag", f)] = v
		}
		return o
	}
	shunned := func(flag string) alert {
		return notice("ClusterNodeIsolated", "warning", fault+30*time.Second, fault+3*minute, "cluster", "hv-cl1", "node", "HV2", "flag", flag)
	}
	events := func(id string) own {
		o := own{}
		for _, e := range []string{"1069", "1254"} {
			v := is(4)
			if e == id {
				v = between(fault, time.Hour, 5, 4)
			}
			o[series("hyperv_host_cluster_events_total", "cluster", "hv-cl1", "node", "HV2", "event", e)] = v
		}
		return o
	}
	newVMs := func(duration time.Duration) own {
		o := own{}
		for _, group := range []string{"TEST1", "TEST2"} {
			o[series("wsfc_vm_unknown", "cluster", "hv-cl1", "group", group)] = between(fault, fault+duration, 1, math.NaN())
		}
		return o
	}
	unknown := notice("HypervigilVMUnknown", "info", fault+10*minute, fault+12*minute, "cluster", "hv-cl1")
	unknown.labels["hypervigil"], unknown.value = "info", "2"
	two := func(other string) alert {
		return notice("HypervigilSeveralControllers", "warning", fault+10*minute, fault+12*minute, append(slices.Clone(vm), "other", other)...)
	}
	// ready is whether the receiver would act itself. It always starts the VM of a lost host, whatever runs in it.
	ready := func(restarts float64) own {
		return own{
			series("hypervigil_rescue_ready", append(slices.Clone(vm), "rung", "restart_service")...): is(restarts),
			series("hypervigil_rescue_ready", append(slices.Clone(vm), "rung", "reset_vm")...):        is(restarts),
			series("hypervigil_rescue_ready", append(slices.Clone(vm), "rung", "start_group")...):     is(1),
		}
	}
	group := func(mode string) own {
		o := own{}
		states(o, "mssql_ag_replica_failover_mode", "state", []string{"automatic", "manual", "external", "other"}, fault, fault+12*minute, "manual", mode,
			append(slices.Clone(sql), "ag", "AG1", "replica", "SQL01", "is_local", "true")...)
		states(o, "mssql_ag_replica_failover_mode", "state", []string{"automatic", "manual", "external", "other"}, 0, 0, "automatic", "automatic",
			append(slices.Clone(sql), "ag", "AG1", "replica", "SQL09", "is_local", "false")...)
		return o
	}
	inCluster := own{series("mssql_server_info", append(slices.Clone(sql), "is_clustered", "true")...): between(fault, fault+12*minute, 1, math.NaN())}
	receivers := func(second bool) *fakeCluster {
		w := quiet()
		w.own = map[string]func(time.Duration) scrape{receiverJob + " " + receiverAt: receiver(nil).scrape}
		if second {
			w.own[receiverJob+" 127.0.0.2:9878"] = func(t time.Duration) scrape {
				if t < fault || t >= fault+12*minute {
					return nil
				}
				return receiver(nil).scrape(t)
			}
		}
		return w
	}

	pause := func(duration time.Duration) *fakeCluster {
		return quiet().programs(exporter(nil).scrape, receiver(own{"hypervigil_pauses{}": between(fault, fault+duration, 2, 0)}).scrape)
	}
	// lostNode has these VMs on HV1, which is lost for two minutes. They move then, and SQL01 needs an operator for a minute more.
	lostNode := func(vms ...string) own {
		o := own{}
		alerts := func(vm string, from, until time.Duration, labels ...string) {
			o[series("ALERTS", append(labels, "alertstate", "firing", "cluster", "hv-cl1", "vm", vm, "sql_instance", "-")...)] = between(from, until, 1, math.NaN())
		}
		for _, vm := range vms {
			o[series("wsfc_group_owner_info", "cluster", "hv-cl1", "vm", vm, "node", "HV1")] = between(0, fault+2*minute, 1, math.NaN())
			alerts(vm, fault, fault+2*minute, "hypervigil", "act", "fault", "host")
		}
		alerts("SQL01", fault+minute, fault+3*minute, "alertname", "SQLServerUnreachable")
		return o
	}
	withNode := func(vm string, until time.Duration) alert {
		return notice("ClusterNodeVMsDown", "critical", fault+minute, until, "cluster", "hv-cl1", "node", "HV1", "vm", vm)
	}
	lostLedger := between(fault, fault+12*minute, 1, 0)
	renamed := func(duration time.Duration) own {
		at := append(slices.Clone(sql), "exported_cluster", "hv-cl1")
		return own{
			series("probe_success", at...): between(fault, fault+duration, 1, math.NaN()),
			series("probe_collector_success", append(at, "collector", "availability")...): is(1), // which only our probes have
		}
	}

	// Databases: names that differ from the firing case in one thing.
	database := func(change own, name string, labels ...string) own {
		o := own{}
		at := append(append(slices.Clone(sql), "database", name), labels...)
		states(o, "mssql_database_state", "state", databaseStates, 0, 0, "online", "online", at...)
		o[series("mssql_database_state_code", at...)] = is(0)
		o[series("mssql_database_read_only", at...)] = is(0)
		o[series("probe_collector_success", append(slices.Clone(sql), "collector", "databases")...)] = is(1)
		for k, v := range change {
			o[k] = v
		}
		return o
	}
	made := func(kind string, at func(time.Duration) float64) own {
		return own{series("mssql_backup_last_"+kind+"_timestamp_seconds", db...): at}
	}
	// old is too old from the fault on, until the next backup.
	repaired := fault + 18*minute
	old := func(limit time.Duration) func(time.Duration) float64 {
		return func(t time.Duration) float64 {
			if t >= repaired {
				return t.Seconds()
			}
			// One evaluation before the fault it is as old as it may be, and no older.
			return (fault - timing.TellEvaluation - limit).Seconds()
		}
	}
	limit := func(metric string, v float64) own { return own{series(metric, vm...): is(v)} }
	tooOld := func(from, until time.Duration) alert {
		return notice("SQLServerBackupTooOld", "warning", from, until, db...)
	}
	logTooOld := func(from, until time.Duration) alert {
		return notice("SQLServerLogBackupTooOld", "warning", from, until, db...)
	}
	full := func(used, limit float64, duration time.Duration) own {
		o := database(own{series("mssql_database_log_used_ratio", db...): between(fault, fault+duration, used, 0.2)}, "Sales")
		if limit > 0 {
			o[series("hypervigil_threshold_log_used_ratio", vm...)] = is(limit)
		}
		return o
	}
	isFull := func(percent string) alert {
		return notice("SQLServerLogFull", "warning", fault+5*minute, fault+7*minute, db...).valued(percent)
	}
	// unwritten refuses small writes for some time, on an instance with a role in an availability group.
	unwritten := func(duration time.Duration, role string) own {
		o := own{series("mssql_write_probe_success", db...): between(fault, fault+duration, 0, 1)}
		states(o, "mssql_ag_replica_role", "state", []string{"primary", "secondary", "resolving"}, 0, 0, role, role,
			append(slices.Clone(sql), "ag", "AG1", "replica", "SQL01", "is_local", "true")...)
		return o
	}
	became := func(usual, other string, duration time.Duration) own {
		o := own{}
		states(o, "mssql_database_state", "state", databaseStates, fault, fault+duration, usual, other, db...)
		return o
	}
	restores := func(running float64) own {
		return own{series("mssql_backup_or_restore_running", append(slices.Clone(sql), "operation", "restore")...): between(fault, fault+4*minute, running, 0)}
	}
	job := append(slices.Clone(sql), "agent_job", "Load")
	dumped := func(at time.Duration) own {
		return own{series("mssql_memory_dump_last_timestamp_seconds", sql...): between(fault, end, (fault + 5*minute + at).Seconds(), math.NaN())}
	}
	// restarted is a SQL Server that starts again every two minutes.
	restarted := func(times int) own {
		return own{series("mssql_start_time_seconds", sql...): func(t time.Duration) float64 {
			if t < fault {
				return 0
			}
			return float64(120 * min(times, int((t-fault)/(2*minute))+1))
		}}
	}
	recordedTwice := own{series("mssql_start_time_seconds", sql...): func(t time.Duration) float64 { return float64(120 * (t / minute % 2)) }}
	volumeOf := func(free float64, duration time.Duration) own {
		at := append(slices.Clone(sql), "volume", "D:\\")
		return own{series("mssql_volume_free_bytes", at...): between(fault, fault+duration, free*gibibyte, 50*gibibyte), series("mssql_volume_size_bytes", at...): is(100 * gibibyte)}
	}
	freeOnly := func(free float64, duration time.Duration) own {
		return own{series("mssql_volume_free_bytes", append(slices.Clone(sql), "volume", "D:\\")...): between(fault, fault+duration, free, 50<<30)}
	}
	tempdb := func(used float64, duration time.Duration) own {
		use := func(of string) string {
			return series("mssql_tempdb_space_bytes", append(slices.Clone(sql), "use", of)...)
		}
		return own{
			use("free"): is(100), use("user_objects"): between(fault, fault+duration, used-10, 0), use("version_store"): is(10),
			series("mssql_tempdb_limit_bytes", sql...): is(100),
		}
	}
	runs := func(since, last float64) own {
		return own{
			series("mssql_agent_job_running_seconds", job...):       between(fault, fault+7*minute, since, math.NaN()),
			series("mssql_agent_job_last_duration_seconds", job...): between(fault, fault+7*minute, last, math.NaN()),
		}
	}
	worse := func(state string) alert {
		return notice("SQLServerDatabaseWorse", "critical", fault+2*minute, fault+4*minute, append(slices.Clone(db), "state", state)...)
	}
	join := func(all ...own) own {
		o := own{}
		for _, a := range all {
			for k, v := range a {
				o[k] = v
			}
		}
		return o
	}
	const guest, host, slow = 30 * time.Second, 15 * time.Second, minute
	return []scenario{
		story("a service that ran and ended cleanly was stopped on purpose", guest, stopped(0, "auto", "deliberate"), fault+4*minute,
			notice("SQLServerStopped", "warning", fault+minute, fault+3*minute, sql...)),
		story("so was one that is disabled", guest, stopped(1077, "disabled", "deliberate"), fault+4*minute,
			notice("SQLServerStopped", "warning", fault+minute, fault+3*minute, sql...)),
		story("so was one whose exporter is too old to report a cause", guest, stopped(0, "auto", ""), fault+4*minute,
			notice("SQLServerStopped", "warning", fault+minute, fault+3*minute, sql...)),
		story("one that died was not", guest, stopped(1067, "auto", "failed"), fault+4*minute),
		story("nor one whose start failed with exit code 0", guest, stopped(0, "auto", "failed"), fault+4*minute),
		story("nor one of which nothing is known", guest, stopped(0, "auto", "unknown"), fault+4*minute),
		story("nor one whose log is still being read", guest, stopped(0, "auto", "pending"), fault+4*minute),
		story("nor one with the start mode Manual that may be clustered", guest, stopped(0, "manual", "deliberate"), fault+4*minute),
		story("nor a clustered one", guest, join(stopped(0, "manual", "deliberate"), clustered("true")), fault+4*minute),
		story("one with the start mode Manual that is not clustered was", guest,
			join(stopped(0, "manual", "deliberate"), clustered("false")), fault+4*minute,
			notice("SQLServerStopped", "warning", fault+minute, fault+3*minute, sql...)),

		story("a component that warns for five minutes", host, health("resource", "warning"), fault+8*minute, warns("resource")),
		story("storage in error violates no failure condition level, and has an alert", host, health("io_subsystem", "error"), fault+8*minute, warns("io_subsystem")),
		story("a component in error is the acting alert's", host, health("resource", "error"), fault+8*minute),
		story("the component events only lists", host, health("events", "warning"), fault+8*minute),

		story("a machine that Hyper-V paused", host, paused("HV1", "critical"), fault+4*minute,
			notice("SQLServerVMPaused", "critical", fault+minute, fault+3*minute, append(slices.Clone(vm), "state", "critical")...)),
		story("during a migration the other host's word does not count", host, paused("HV2", "critical"), fault+4*minute),
		story("a machine that is off was turned off", host, paused("HV1", "off"), fault+4*minute),

		story("no vote can be spared", host, votes(3, 3), fault+4*minute, risk),
		story("one can", host, votes(4, 3), fault+4*minute),
		story("the witness is not online", host, own{series("wsfc_witness_online", "cluster", "hv-cl1"): between(fault, fault+3*minute, 0, 1)}, fault+4*minute,
			notice("ClusterWitnessLost", "warning", fault+2*minute, fault+3*minute, "cluster", "hv-cl1")),
		story("the witness is away for less than two minutes", host,
			own{series("wsfc_witness_online", "cluster", "hv-cl1"): between(fault, fault+2*minute-timing.TellEvaluation, 0, 1)}, fault+4*minute),
		story("a volume is reached through another node", host, volume(7*minute, "redirected_access"), fault+8*minute,
			notice("ClusterVolumeRedirected", "warning", fault+5*minute, fault+7*minute, "cluster", "hv-cl1", "volume", "Volume1")),
		story("as long as a backup of it takes", host, volume(5*minute-timing.TellEvaluation, "redirected_access"), fault+8*minute),
		story("a volume in maintenance is intended", host, volume(7*minute, "in_maintenance"), fault+8*minute),
		story("a volume is gone", host, volume(3*minute, "no_access"), fault+4*minute,
			notice("ClusterVolumeLost", "critical", fault+30*time.Second, fault+3*minute, "cluster", "hv-cl1", "volume", "Volume1")),
		story("a volume is dismounted", host, volume(3*minute, "dismounted"), fault+4*minute,
			notice("ClusterVolumeLost", "critical", fault+30*time.Second, fault+3*minute, "cluster", "hv-cl1", "volume", "Volume1")),
		story("a node is down, and its VMs run elsewhere", host, nodeDown(4*minute), fault+5*minute,
			notice("ClusterNodeDown", "warning", fault+2*minute, fault+4*minute, "cluster", "hv-cl1", "node", "HV2")),
		story("a node restarts within two minutes", host, nodeDown(2*minute-timing.TellEvaluation), fault+5*minute),
		story("a node is isolated", host, flagged("isolated", 3*minute), fault+4*minute, shunned("isolated")),
		story("a node is quarantined", host, flagged("quarantined", 3*minute), fault+4*minute, shunned("quarantined")),
		story("a node is drained", host, flagged("drain_in_progress", 3*minute), fault+4*minute),
		story("a node that was isolated for a moment", host, flagged("isolated", 30*time.Second-timing.TellEvaluation), fault+4*minute),
		// The increase is seen as long as a sample from before is in the quarter of an hour.
		story("the cluster gave a group up", slow, events("1254"), fault+16*minute,
			notice("ClusterFailoversUsedUp", "critical", fault, fault+14*minute, "cluster", "hv-cl1").inRange()),
		story("a resource failed and was failed over", slow, events("1069"), fault+16*minute),

		story("two new VMs, in which nobody has looked for SQL Server", slow, newVMs(12*minute), fault+13*minute, unknown),
		story("two VMs that are gone soon", slow, newVMs(10*minute-timing.TellEvaluation), fault+13*minute),

		story("an availability group fails over by itself, and the receiver would act too", slow, join(group("automatic"), ready(1)), fault+13*minute,
			two("an availability group with automatic failover")),
		story("the receiver leaves it to the group", slow, join(group("automatic"), ready(0)), fault+13*minute),
		story("nobody else would act", slow, group("automatic"), fault+13*minute),
		story("it is failed over by hand", slow, join(group("manual"), ready(1)), fault+13*minute),
		story("a failover cluster instance moves by itself, and the receiver would act too", slow, join(inCluster, ready(1)), fault+13*minute,
			two("a failover cluster instance")),
		story("the receiver leaves it to the guests' cluster", slow, join(inCluster, ready(0)), fault+13*minute),
		{
			name: "a second receiver watches the same machine", cluster: receivers(true), end: fault + 13*minute, watch: stateAlerts,
			fires: []alert{two("another receiver")},
		},
		{name: "one receiver is one", cluster: receivers(false), end: fault + 13*minute, watch: stateAlerts},
		{
			name: "a forgotten pause", end: fault + 13*minute, watch: stateAlerts,
			cluster: pause(12 * minute),
			fires:   []alert{notice("HypervigilPaused", "warning", fault+10*minute, fault+12*minute, "instance", receiverAt)},
		},
		{
			name: "a lost ledger is no pause by hand", end: fault + 14*minute, watch: stateAlerts,
			cluster: quiet().programs(exporter(nil).scrape,
				receiver(own{"hypervigil_pauses{}": lostLedger, "hypervigil_receiver_ledger_lost{}": lostLedger}).scrape),
			fires: []alert{notice("HypervigilLedgerLost", "critical", fault, fault+12*minute, "instance", receiverAt)},
		},
		story("a node is lost with two VMs", host, lostNode("SQL01", "SQL02"), fault+5*minute, withNode("SQL01", fault+3*minute), withNode("SQL02", fault+2*minute)),
		story("a node is lost with one VM, which has its own page", host, lostNode("SQL01"), fault+5*minute),
		{name: "a pause that ends in time", cluster: pause(10*minute - timing.TellEvaluation), end: fault + 13*minute, watch: stateAlerts},
		story("a scrape job that renames labels for less than a minute", host, renamed(minute-timing.TellEvaluation), fault+4*minute),
		story("a scrape job that renames labels", host, renamed(3*minute), fault+4*minute, notice("HypervigilLabelsRenamed", "warning", fault+minute, fault+3*minute, "job", "story")),

		story("a full backup is older than the machine's own limit", slow,
			database(join(made("full", old(6*time.Hour)), limit("hypervigil_threshold_backup_age_seconds", 6*3600)), "Sales"), end,
			tooOld(fault+15*minute, repaired)),
		story("snapshots hide no job that has failed", slow, database(own{
			series("mssql_backup_last_full_timestamp_seconds", db...):     old(week),
			series("mssql_backup_last_snapshot_timestamp_seconds", db...): time.Duration.Seconds,
		}, "Sales"), end, tooOld(fault+15*minute, repaired)),
		story("without a metric the default counts", slow, database(made("full", old(week)), "Sales"), end, tooOld(fault+15*minute, repaired)),
		story("a younger differential backup will do", slow,
			database(join(made("full", old(week)), made("differential", is(-3600))), "Sales"), end),
		story("a differential backup older than the full one does not matter", slow,
			database(join(made("full", is(-3600)), made("differential", old(week))), "Sales"), end),
		story("both are too old", slow, database(join(made("full", is(-week.Seconds()*2)), made("differential", old(week))), "Sales"), end,
			tooOld(fault+15*minute, repaired)),
		story("the limit is never", slow,
			database(join(made("full", old(week)), limit("hypervigil_threshold_backup_age_seconds", math.Inf(1))), "Sales"), end),
		story("a read-only database does not change", slow,
			database(join(made("full", old(week)), own{series("mssql_database_read_only", db...): is(1)}), "Sales"), end),
		story("the log's backup is too old", slow, database(join(made("full", is(0)), made("log", old(24*time.Hour))), "Sales"), end, logTooOld(fault+15*minute, repaired)),
		story("the machine's own limit is longer", slow,
			database(join(made("full", is(0)), made("log", old(24*time.Hour)), limit("hypervigil_threshold_log_backup_age_seconds", 48*3600)), "Sales"), end),
		story("its recovery model is simple", slow, database(join(made("full", is(0)), made("log", old(24*time.Hour)), own{
			series("mssql_database_recovery_model", append(slices.Clone(db), "model", "simple")...): is(1),
			series("mssql_database_recovery_model", append(slices.Clone(db), "model", "full")...):   is(0),
		}), "Sales"), end),
		story("the log of a database that is backed up whole is never backed up", slow, database(made("full", is(0)), "Sales"), end),

		story("a log has used all of its file, which may still grow", slow, full(1, 0, 7*minute), fault+8*minute, isFull("100%")),
		story("a log is as full as the default allows", slow, full(0.9, 0, 7*minute), fault+8*minute, isFull("90%")),
		story("a log is as full as the machine's limit allows", slow, full(0.7, 0.7, 7*minute), fault+8*minute, isFull("70%")),
		story("it is less full", slow, full(0.89, 0, 7*minute), fault+8*minute),
		story("it is full until its next backup", slow, full(0.9, 0, 4*minute), fault+8*minute),

		story("small writes are not committed", slow, unwritten(4*minute, "primary"), fault+5*minute,
			notice("SQLServerNotWriting", "critical", fault+2*minute, fault+4*minute, db...)),
		story("during the snapshot of a backup", slow, unwritten(minute, "primary"), fault+5*minute),
		story("a secondary takes none", slow, unwritten(4*minute, "secondary"), fault+5*minute),

		story("a database is suspect", slow, became("online", "suspect", 4*minute), fault+5*minute, worse("suspect")),
		story("a database that was online is offline", slow, became("online", "offline", 4*minute), fault+5*minute, worse("offline")),
		story("one that is restoring while no restore runs", slow, join(became("online", "restoring", 4*minute), restores(0)), fault+5*minute, worse("restoring")),
		story("one that is being restored from a backup", slow, join(became("online", "restoring", 4*minute), restores(1)), fault+5*minute),
		story("one that is offline while another one is restored", slow, join(became("online", "offline", 4*minute), restores(1)), fault+5*minute, worse("offline")),
		story("one that recovers quickly after a restart", slow, became("online", "recovering", minute), fault+5*minute),
		story("one that was never online is no worse", slow, became("restoring", "restoring", 0), fault+5*minute),
		story("pages are damaged until they are repaired", slow, own{series("mssql_suspect_pages", db...): between(fault, fault+2*minute, 3, math.NaN())}, fault+4*minute,
			notice("SQLServerPagesDamaged", "critical", fault, fault+2*minute, db...).valued("3")),
		story("SQL Server wrote a memory dump", slow, dumped(-24*time.Hour), fault+7*minute,
			notice("SQLServerDumped", "warning", fault, fault+5*minute, sql...)),
		story("SQL Server restarts three times", slow, restarted(3), fault+8*minute,
			notice("SQLServerRestartsOften", "warning", fault+4*minute, fault+8*minute, sql...).valued("3")),
		story("it restarts twice", slow, restarted(2), fault+8*minute),
		story("the minutes around one restart were recorded twice", slow, recordedTwice, fault+8*minute),
		story("its start time is an estimate", slow, own{series("mssql_start_time_seconds", sql...): time.Duration.Minutes}, fault+5*minute),
		story("it wrote one the day before", slow, dumped(-48*time.Hour), fault+4*minute),
		story("a volume is full for a quarter of an hour", slow, volumeOf(4, 18*minute), fault+20*minute,
			notice("SQLServerVolumeFull", "warning", fault+15*minute, fault+18*minute, append(slices.Clone(sql), "volume", "D:\\")...)),
		story("it has just enough left", slow, volumeOf(5, 18*minute), fault+20*minute),
		story("it is full for less", slow, volumeOf(4, 14*minute), fault+20*minute),
		story("a volume of a secondary, of which only the free space is known", slow, freeOnly(4<<30, 18*minute), fault+20*minute,
			notice("SQLServerVolumeFull", "warning", fault+15*minute, fault+18*minute, append(slices.Clone(sql), "volume", "D:\\")...)),
		story("it has 5 GiB left", slow, freeOnly(5<<30, 18*minute), fault+20*minute),
		story("tempdb is almost as large as it may grow", slow, tempdb(90, 7*minute), fault+8*minute,
			notice("SQLServerTempDBFull", "warning", fault+5*minute, fault+7*minute, sql...).valued("90%")),
		story("tempdb has just enough room", slow, tempdb(89, 7*minute), fault+8*minute),
		story("tempdb is full for the time of one query", slow, tempdb(90, 4*minute), fault+8*minute),
		story("SQL Server Agent is stopped for a quarter of an hour", slow, agent(18*minute, "auto", "running"), fault+20*minute,
			notice("SQLServerAgentStopped", "warning", fault+15*minute, fault+18*minute, sql...)),
		story("it is stopped for less", slow, agent(14*minute, "auto", "running"), fault+20*minute),
		story("it is listed in services, which have alerts of their own", slow, with2(agent(18*minute, "auto", "running"), own{
			series("hyperv_guest_windows_service_info", "cluster", "hv-cl1", "vm", "SQL01", "service", "SQLAgent$PAYROLL", "agent_of", "PAYROLL"): is(1),
		}), fault+20*minute),
		story("it does not start automatically", slow, agent(18*minute, "manual", "running"), fault+20*minute),
		story("it is stopped together with SQL Server", slow, agent(18*minute, "auto", "start_pending"), fault+20*minute),
		story("a job failed, until it succeeds", slow, own{series("mssql_agent_job_failed", job...): between(fault, fault+2*minute, 1, math.NaN())}, fault+4*minute,
			notice("SQLServerJobFailed", "warning", fault, fault+2*minute, job...)),
		story("a job takes more than three times as long as the last time", slow, runs(3660, 1200), fault+9*minute,
			notice("SQLServerJobOverlong", "warning", fault+5*minute, fault+7*minute, job...).valued("1h 1m 0s")),
		story("it takes three times as long", slow, runs(3660, 1220), fault+9*minute),
		story("it takes less than an hour", slow, runs(3600, 60), fault+9*minute),
		story("it never succeeded", slow, runs(36000, math.NaN()), fault+9*minute),
		story("one that is waiting for recovery was never well", slow, became("restoring", "recovery_pending", 4*minute), fault+5*minute, worse("recovery_pending")),
	}
}

// missing are the stories of a database that was never backed up. They take a day.
func missing() []scenario {
	const begins = 30 * time.Minute
	db := []string{"cluster", "hv-cl1", "vm", "SQL01", "sql_instance", "PAYROLL", "database", "Sales"}
	story := func(name string, change own, fires ...alert) scenario {
		says := own{
			series("probe_collector_success", append(slices.Clone(db[:6]), "collector", "databases")...): is(1),
			series("mssql_database_state_code", db...):                                                   is(0),
			series("mssql_database_read_only", db...):                                                    is(0),
			series("mssql_database_state", append(slices.Clone(db), "state", "online")...): func(t time.Duration) float64 {
				if t < begins {
					return 0 // it is being made
				}
				return 1
			},
		}
		maps.Copy(says, change)
		// One scrape of sixty is lost, as some are in any day.
		asked := storyTarget("mssql_databases", time.Minute, says)
		asked.scrape = func(t time.Duration) scrape {
			if t%time.Hour == 20*time.Minute {
				return nil
			}
			return says.scrape(t)
		}
		return scenario{
			name: name, cluster: &fakeCluster{asked: []target{asked}}, end: begins + 25*time.Hour,
			fires: fires, watch: []string{"SQLServerBackupMissing", "SQLServerBackupTooOld", "SQLServerLogBackupTooOld", "SQLServerDatabaseWorse", "SQLServerLogBackupMissing"},
		}
	}
	backup := series("mssql_backup_last_full_timestamp_seconds", db...)
	never := notice("SQLServerBackupMissing", "warning", begins+24*time.Hour+15*time.Minute, begins+24*time.Hour+55*time.Minute, db...)
	at := func(t time.Duration) own {
		return own{backup: between(t, 48*time.Hour, t.Seconds(), math.NaN())}
	}
	kept := func(model string, log own) own {
		o := own{
			backup: is(begins.Seconds()),
			series("mssql_database_recovery_model", append(slices.Clone(db), "model", model)...): is(1),
		}
		maps.Copy(o, log)
		return o
	}
	// master is the story of another database.
	master := func(s scenario) scenario {
		says := s.cluster.asked[0].scrape
		s.cluster.asked[0].scrape = func(t time.Duration) scrape {
			now := says(t)
			if now == nil {
				return nil
			}
			of := scrape{}
			for name, v := range now {
				of[strings.Replace(name, `database="Sales"`, `database="master"`, 1)] = v
			}
			return of
		}
		return s
	}
	logBackup := func(t time.Duration) own {
		return own{series("mssql_backup_last_log_timestamp_seconds", db...): between(t, 48*time.Hour, t.Seconds(), math.NaN())}
	}
	noLog := notice("SQLServerLogBackupMissing", "warning", begins+24*time.Hour+15*time.Minute, begins+24*time.Hour+55*time.Minute, db...)
	snapshots := func(ignored float64) own {
		const repaired = begins + 24*time.Hour + 55*time.Minute
		o := kept("full", logBackup(repaired))
		maps.Copy(o, at(repaired))
		o[series("mssql_backup_last_snapshot_timestamp_seconds", db...)] = is(begins.Seconds())
		o[series("hypervigil_threshold_snapshots_ignored", db[:4]...)] = is(ignored)
		return o
	}
	return []scenario{
		story("a log that has to be backed up and never was, until it is", kept("full", logBackup(begins+24*time.Hour+55*time.Minute)),
			notice("SQLServerLogBackupMissing", "warning", begins+24*time.Hour+15*time.Minute, begins+24*time.Hour+55*time.Minute, db...)),
		story("its first backup of the log comes within the day", kept("full", logBackup(begins+23*time.Hour))),
		story("a backup program makes the full backups through VSS, and nobody backs up the log", snapshots(0), noLog),
		story("the same, and snapshots do not count", snapshots(1), never, noLog),
		story("a simple recovery model keeps no log", kept("simple", nil)),
		story("its recovery model was simple until five hours ago", kept("full", own{
			series("mssql_database_recovery_model", append(slices.Clone(db), "model", "full")...):   between(begins+20*time.Hour, 48*time.Hour, 1, 0),
			series("mssql_database_recovery_model", append(slices.Clone(db), "model", "simple")...): between(0, begins+20*time.Hour, 1, 0),
		})),
		master(story("SQL Server allows no log backup of master", kept("full", nil))),
		story("nobody wants log backups of this machine", kept("bulk_logged", own{series("hypervigil_threshold_log_backup_age_seconds", db[:4]...): is(math.Inf(1))})),
		story("a database in use for a day without a backup, until it has one", at(begins+24*time.Hour+55*time.Minute), never),
		story("its first backup comes within the day", at(begins+23*time.Hour)),
		story("a copy that is restored each night", own{
			series("mssql_database_state", append(slices.Clone(db), "state", "restoring")...): between(begins+20*time.Hour, begins+20*time.Hour+time.Minute, 1, 0),
		}),
		story("a copy that is restored each night, and was backed up once", own{
			backup: is(-week.Seconds()),
			series("mssql_backup_last_log_timestamp_seconds", db...): is(-week.Seconds()),
			series("mssql_database_state", append(slices.Clone(db), "state", "restoring")...): func(t time.Duration) float64 {
				if t < begins || t/time.Minute == (begins+20*time.Hour)/time.Minute {
					return 1
				}
				return 0
			},
		}),
		story("nobody wants backups of this machine", own{series("hypervigil_threshold_backup_age_seconds", db[:4]...): is(math.Inf(1))}),
		story("msdb could not be read", own{series("probe_collector_success", append(slices.Clone(db[:6]), "collector", "databases")...): is(0)}),
	}
}

// TestEveryAlertAboutTheStateFiresWhenItsTimeHasCome is for both speeds, whose rules about it are the same ones: it evaluates
// them at the interval of the slower one, because they are about minutes.
func TestEveryAlertAboutTheStateFiresWhenItsTimeHasCome(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	timing, err := Standard.Timing()
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range releases() {
		t.Run(r.name, func(t *testing.T) {
			t.Parallel()
			file, timing := only(t, Standard, stateAlerts), timing
			timing.SQL, timing.Evaluation = timing.TellEvaluation, timing.TellEvaluation
			play(t, r, file, timing, stateScenarios(timing))
			// The stories of a day are evaluated each minute, and looked at every five.
			timing.SQL, timing.Evaluation, timing.TellEvaluation = time.Minute, time.Minute, 5*time.Minute
			// They have no rules but those that they are about: promtool takes ten times as long for all.
			days := missing()
			play(t, r, only(t, Standard, days[0].watch), timing, days)
		})
	}
}

func TestTheRulesAboutTheStateAreTheSameAtEverySpeed(t *testing.T) {
	t.Parallel()
	interval := regexp.MustCompile(`(?m)^ +interval: .*\n`)
	rules := func(s Speed) string {
		b, err := os.ReadFile(only(t, s, stateAlerts))
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(string(b), "- alert: "+stateAlerts[0]+"\n") {
			t.Fatalf("the rules at the speed %s have no %s", s, stateAlerts[0])
		}
		return interval.ReplaceAllString(string(b), "")
	}
	if diff := cmp.Diff(rules(Standard), rules(Fast)); diff != "" {
		t.Errorf("the rules about the state (-standard +fast):\n%s", diff)
	}
}

// only writes the groups that have one of the alerts or are needed for it, with their recordings and no other alert, and returns the file:
// promtool evaluates each rule at each step.
func only(t *testing.T, speed Speed, alerts []string) string {
	t.Helper()
	text, err := Generate(speed)
	if err != nil {
		t.Fatal(err)
	}
	var all struct{ Groups []writtenGroup }
	if err := yaml.Unmarshal(text, &all); err != nil {
		t.Fatal(err)
	}
	left := all
	left.Groups = nil
	for _, g := range all.Groups {
		wanted := g.Name == "hypervigil-act-guests" && slices.Contains(alerts, "SQLServerDown") // it has recordings only
		if g.Name == "hypervigil-view" && slices.Contains(alerts, "ClusterNodeVMsDown") {
			g.Rules, wanted = slices.DeleteFunc(g.Rules, func(r map[string]any) bool { return r["record"] != "vm:owner:info" }), true
		}
		g.Rules = slices.DeleteFunc(g.Rules, func(r map[string]any) bool {
			name, isAlert := r["alert"].(string)
			kept := slices.Contains(alerts, name)
			wanted = wanted || kept
			return isAlert && !kept
		})
		if wanted {
			left.Groups = append(left.Groups, g)
		}
	}
	return writeYAML(t, t.TempDir(), left)
}
