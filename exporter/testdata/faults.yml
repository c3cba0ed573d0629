# What each fault of the lab changes in the exporter's metrics. TestEveryFaultInEveryModule injects all of them and compares every series
# that changes with this file. docs/generated/faults.md is generated from it (make generate).
#
# The fault hits SQL04 on the host HV2; SQL01 on HV1 is not affected. A line is a series without the labels of its target, and its new
# value. A state set counts as one series with its current state.
#
# fault, component, era: the fault, in today's Windows if no era is given. Every fault has an entry.
# group: SQL04 is the primary of the availability group AG1, and SQL02 its secondary.
# after: when the metrics are read; counts: there was a scrape before the fault, so that new events are counted.
# then: the next step, which ends at once.
# tells: the series that show the fault, by module. If the first module of a target fails, its others do too.
# bystander: the same for SQL01 and HV1; without it nothing changes there except the metrics of also.
# also: further metrics that change. like: everything is as for that fault.
# unlike: how to distinguish it from faults that look the same.

- fault: service-crash
  after: 30s
  changes:
    mssql_availability: ["mssql_up 0", "sees nothing: tcp_refused"]
    mssql_diagnostics: ["mssql_health_level 1"]
    guest:
      - "hyperv_guest_service_exit_code{role=engine} 1067"
      - "hyperv_guest_service_state{role=engine} stopped"
      - "hyperv_guest_service_stop_cause{cause=failed,role=engine} 1"
      - "hyperv_guest_tcp_state{endpoint=sql} refused"
  also: [hyperv_guest_service_process_id]
  unlike: >-
    In `service-stop` the exit code is 0, and the agent is stopped too. If the port refuses while the service runs, it is
    `sql-hang-busy`, a wrong port, or a firewall that rejects connections.

- fault: service-stop
  after: 30s
  changes:
    mssql_availability: ["mssql_up 0", "sees nothing: tcp_refused"]
    mssql_diagnostics: ["mssql_health_level 1"]
    guest:
      - "hyperv_guest_service_state{role=agent} stopped"
      - "hyperv_guest_service_state{role=engine} stopped"
      - "hyperv_guest_service_stop_cause{cause=deliberate,role=engine} 1"
      - "hyperv_guest_tcp_state{endpoint=sql} refused"
  also: [hyperv_guest_service_process_id]
  unlike: >-
    The guest's log shows a clean stop since the boot. Exit code 0 alone proves nothing: `start-timeout` may leave it, too. After
    `service-crash` the exit code is 1067.

- fault: sql-hang
  after: 30s
  changes:
    mssql_availability: ["mssql_up 0", "sees nothing: login_timeout"]
  also: [mssql_health_known]
  unlike: >-
    The guest answers and the service runs. In `guest-hang` the guest does not answer. With `encrypt: strict` the reason is
    `tls_timeout`. `mssql_health_level` becomes 2 when SQL Server has sent no diagnostics for its health check timeout. `starting`
    in `mssql_server_state` means a start or a recovery, not a hang.

- fault: sql-hang-busy
  after: 30s
  changes:
    mssql_availability: ["mssql_up 0", "sees nothing: tcp_refused"]
    guest: ["hyperv_guest_tcp_state{endpoint=sql} refused"]
  also: [mssql_health_known]
  unlike: >-
    The service and its process run; after `service-crash` they do not. `mssql_health_level` becomes 2, as in `sql-hang`, and never
    1.

- fault: service-logon-failure
  like: service-crash
  unlike: >-
    Looks like `service-crash` until the service is started. Then the exit code is 1069, and the guest's System log has event
    7038. Another start does not help.

- fault: sql-internal
  component: system
  after: 30s
  changes:
    mssql_diagnostics: ["mssql_health_level 3", "mssql_server_diagnostics_state{component=system} error"]
  also: [mssql_access_violation, mssql_dump_requests, mssql_dump_requests_in_interval, mssql_server_diagnostics_error_sets,
    mssql_write_access_violations]
  unlike: >-
    Logins succeed, and only SQL Server's diagnostics report the error. A single error may pass:
    `mssql_server_diagnostics_error_sets` counts those in a row.

- fault: sql-internal
  component: resource
  after: 30s
  changes:
    mssql_diagnostics: ["mssql_health_level 4", "mssql_server_diagnostics_state{component=resource} error"]
  also: [mssql_memory_pool_exhausted, mssql_out_of_memory_exceptions, mssql_server_diagnostics_error_sets]
  unlike: >-
    In `guest-starved` and `host-starved` the state is `warning`, and the guest or the host has no CPU time or memory left.

- fault: sql-internal
  component: query_processing
  after: 30s
  changes:
    mssql_diagnostics: ["mssql_health_level 5", "mssql_server_diagnostics_state{component=query_processing} error"]
  also: [mssql_deadlocked_schedulers, mssql_server_diagnostics_error_sets, mssql_unresolvable_deadlock]
  unlike: >-
    If no worker threads are left, SQL Server also rejects logins, and `mssql_server_state` is `exhausted`.

- fault: sql-error-824
  after: 30s
  counts: true
  changes:
    guest_events: ["hyperv_guest_sql_errors_total{severity=24} 1"]
  unlike: >-
    No other metric changes: a page is damaged, and SQL Server goes on. Severity 24 means storage, 17 a resource that ran out.

- fault: sql-transaction
  after: 30s
  changes:
    mssql_performance: ["mssql_active_user_transactions 1", "mssql_oldest_open_transaction_seconds 630"]
  unlike: >-
    Harmless until SQL Server stops. Then its recovery takes as long as the transaction has written (`long-recovery`).

- fault: sql-backup
  after: 30s
  changes:
    mssql_databases: ["mssql_backup_or_restore_running{operation=backup} 1"]
  unlike: >-
    `operation=restore` in the same series is a restore. The database cannot be used meanwhile.

- fault: long-recovery
  after: 30s
  then: [service-crash]
  changes:
    mssql_databases: ["mssql_database_state{database=sales} recovering"]
  also: [mssql_database_last_good_checkdb_timestamp_seconds, counters, hyperv_guest_service_process_id, mssql_buffer_page_life_expectancy_seconds, mssql_database_file_state_code,
    mssql_database_file_used_bytes, mssql_database_log_size_bytes, mssql_database_recovery_progress_ratio, mssql_database_log_used_ratio, mssql_file_read_bytes_total,
    mssql_file_read_stall_seconds_total, mssql_file_reads_total, mssql_file_write_stall_seconds_total, mssql_file_writes_total,
    mssql_file_written_bytes_total]
  unlike: >-
    Happens after a restart: logins to SQL Server succeed, but the database cannot be used until its recovery ends. Another restart
    begins the recovery from the start. `mssql_database_recovery_progress_ratio` exists until the end, even if the database is
    already `online`. `suspect` does not end by itself.

- fault: backup-freeze
  after: 5s
  counts: true
  changes:
    mssql_databases: ["mssql_backup_or_restore_running{operation=backup} 1"]
  unlike: >-
    Looks like `sql-backup`, but writes wait for some seconds. The guest's Application log has events 3197 and 3198.

- fault: database-suspect
  after: 30s
  changes:
    mssql_databases: ["mssql_database_state{database=sales} suspect"]
  also: [mssql_database_last_good_checkdb_timestamp_seconds, mssql_database_file_state_code, mssql_database_file_used_bytes, mssql_database_log_size_bytes,
    mssql_database_log_used_ratio, mssql_file_read_bytes_total, mssql_file_read_stall_seconds_total, mssql_file_reads_total,
    mssql_file_write_stall_seconds_total, mssql_file_writes_total, mssql_file_written_bytes_total]
  unlike: >-
    SQL Server works, and no restart helps. `recovering` would end by itself.

- fault: database-read-only
  after: 30s
  changes:
    mssql_databases: ["mssql_database_read_only{database=sales} 1"]
  unlike: >-
    The database stays `online`, and writes fail with error 3906. It may have been changed on purpose, as for a reporting copy.

- fault: log-full
  after: 30s
  counts: true
  changes:
    mssql_databases: ["mssql_database_log_used_ratio{database=sales} 1"]
    guest_events: ["hyperv_guest_sql_errors_total{severity=17} 1"]
  unlike: >-
    Reads succeed, and writes fail with error 9002. Find out what keeps the log: a missing backup, or an open transaction
    (`sql-transaction`).

- fault: replica-fault
  group: true
  after: 30s
  changes:
    mssql_databases:
      - "mssql_ag_replica_connected{ag=AG1,is_local=false,replica=SQL02} disconnected"
  also: [mssql_ag_database_synchronization_state, mssql_ag_replica_synchronization_health, mssql_ag_database_failover_ready,
    mssql_ag_database_log_send_queue_bytes]
  unlike: >-
    Both SQL Servers work. The primary reports the same if the secondary is down.

- fault: replica-fault
  component: suspended
  group: true
  after: 30s
  changes:
    mssql_databases:
      - "mssql_ag_database_suspended{ag=AG1,database=sales,replica=SQL02} 1"
  also: [mssql_ag_database_synchronization_state, mssql_ag_replica_synchronization_health, mssql_ag_database_failover_ready]
  unlike: >-
    The replica is connected. An operator has to resume the database.

- fault: replica-fault
  component: stuck
  group: true
  after: 30s
  changes:
    mssql_databases:
      - "mssql_ag_database_synchronization_state{ag=AG1,database=sales,replica=SQL02} not_synchronizing"
  also: [mssql_ag_replica_synchronization_health, mssql_ag_database_failover_ready]
  unlike: >-
    The replica is connected, and nothing is suspended.

- fault: replica-fault
  component: behind
  group: true
  after: 30s
  changes:
    mssql_databases:
      - "mssql_ag_database_log_send_queue_bytes{ag=AG1,database=sales,replica=SQL02} 2.15e+09"
      - "mssql_ag_database_secondary_lag_seconds{ag=AG1,database=sales,replica=SQL02} 900"
  also: [mssql_ag_database_synchronization_state, mssql_ag_replica_synchronization_health, mssql_ag_database_failover_ready]
  unlike: >-
    The replica still receives changes, but too slowly.

- fault: replica-fault
  component: unready
  group: true
  after: 30s
  changes:
    mssql_databases:
      - "mssql_ag_database_failover_ready{ag=AG1,database=sales,replica=SQL02} 0"
  also: [mssql_ag_database_synchronization_state, mssql_ag_replica_synchronization_health]
  unlike: >-
    The queues are short, but the replica does not become synchronized.

- fault: replica-fault
  component: redo-blocked
  group: true
  after: 30s
  changes:
    mssql_databases:
      - "mssql_ag_database_redo_queue_bytes{ag=AG1,database=sales,replica=SQL02} 2.25e+10"
  also: [mssql_ag_database_redo_rate_bytes]
  unlike: >-
    The replica is synchronized and healthy, because the log still arrives.

- fault: listener-offline
  group: true
  after: 30s
  changes:
    mssql_databases:
      - "mssql_ag_listener_ip_state{ag=AG1,ip=127.0.1.200,listener=ag1-listener} offline"
  unlike: >-
    The group has a primary. A listener in several subnets always has addresses that are offline.

- fault: group-offline
  group: true
  after: 30s
  changes:
    mssql_databases:
      - "mssql_ag_replica_role{ag=AG1,is_local=true,replica=SQL04} resolving"
  also: [mssql_ag_database_redo_queue_bytes, mssql_ag_database_redo_rate_bytes, mssql_ag_database_secondary_lag_seconds,
    mssql_ag_database_suspended, mssql_ag_database_log_send_queue_bytes, mssql_ag_database_synchronization_state,
    mssql_ag_replica_synchronization_health, mssql_ag_database_failover_ready, mssql_ag_replica_connected,
    mssql_ag_database_joined, mssql_ag_replica_role, mssql_ag_listener_ip_state]
  unlike: >-
    SQL Server accepts logins. During a failover, the replicas are resolving only for seconds.

- fault: group-failover
  group: true
  after: 30s
  changes:
    mssql_databases:
      - "mssql_ag_replica_role{ag=AG1,is_local=true,replica=SQL04} secondary"
  also: [mssql_ag_database_redo_queue_bytes, mssql_ag_database_redo_rate_bytes, mssql_ag_database_secondary_lag_seconds,
    mssql_ag_database_suspended, mssql_ag_database_log_send_queue_bytes, mssql_ag_database_synchronization_state,
    mssql_ag_replica_synchronization_health, mssql_ag_database_failover_ready, mssql_ag_replica_connected,
    mssql_ag_database_joined, mssql_ag_replica_role]
  unlike: >-
    Nothing is broken. A secondary reports only itself.

- fault: log-stall
  after: 30s
  unlike: >-
    Nothing changes in these modules, because logins and reads succeed. Only the collector `write_probe` writes, and it is off by
    default.

- fault: domain-down
  like: process-stays
  unlike: >-
    Nothing changes until a service starts. Then it looks like `service-logon-failure`, but the error in event 7038 names the domain,
    and a later start works.

- fault: start-timeout
  like: process-stays
  unlike: >-
    Nothing changes until the guest boots. Then it looks like `service-stop`, but `hyperv_guest_service_stop_cause` is `failed`, or
    `unknown` if Windows logs nothing.

- fault: agent-follows
  like: process-stays
  unlike: >-
    Nothing changes until SQL Server crashes. Then Agent stops with exit code 0, as if an operator had stopped it.

- fault: process-stays
  after: 30s
  unlike: >-
    Nothing changes until the process ends. Then the service stays as it is, with the same
    `hyperv_guest_service_process_id`.

- fault: agent-crash
  after: 30s
  changes:
    guest:
      - "hyperv_guest_service_exit_code{role=agent} 1067"
      - "hyperv_guest_service_state{role=agent} stopped"
    service_state:
      - "hyperv_guest_windows_service_exit_code{service=SQLSERVERAGENT} 1067"
      - "hyperv_guest_windows_service_state{service=SQLSERVERAGENT} crashed"
      - "hyperv_guest_windows_service_stop_cause{cause=failed,service=SQLSERVERAGENT} 1"
  also: [hyperv_guest_service_process_id]
  unlike: >-
    SQL Server works, but no job and no scheduled backup runs. In `service-stop` SQL Server is stopped too.

- fault: web-crash
  after: 30s
  changes:
    service_state:
      - "hyperv_guest_windows_service_exit_code{service=W3SVC} 1067"
      - "hyperv_guest_windows_service_state{service=W3SVC} crashed"
      - "hyperv_guest_windows_service_stop_cause{cause=failed,service=W3SVC} 1"
    service_check: ["hyperv_guest_windows_service_check_state{service=W3SVC} refused"]
  also: [hyperv_guest_windows_service_check_status_code]
  unlike: >-
    The exit code is not 0. Behind Windows Firewall the check shows `timeout` instead of `refused`.

- fault: web-hang
  after: 30s
  changes:
    service_check: ["hyperv_guest_windows_service_check_state{service=W3SVC} no_answer"]
  also: [hyperv_guest_windows_service_check_status_code]
  unlike: >-
    Windows reports the service as running, so only a check shows it. A page that waits for a SQL Server in `sql-hang` looks the same.

- fault: web-stop
  after: 30s
  changes:
    service_state:
      - "hyperv_guest_windows_service_state{service=W3SVC} stopped"
      - "hyperv_guest_windows_service_stop_cause{cause=deliberate,service=W3SVC} 1"
    service_check: ["hyperv_guest_windows_service_check_state{service=W3SVC} refused"]
  also: [hyperv_guest_windows_service_check_status_code]
  unlike: >-
    The exit code stays 0, and the guest's log shows a clean stop. After `web-crash` it is 1067.

- fault: guest-crash
  after: 30s
  changes:
    mssql_availability: ["sees nothing: tcp_timeout"]
    guest: ["hyperv_guest_tcp_state{endpoint=sql} timeout", "os, services see nothing: tcp_timeout"]
    hyperv: ["hyperv_vm_cpu_ratio{vm=SQL04} 0", "hyperv_vm_heartbeat{vm=SQL04} lost_communication"]
    application: ["http, windows_service see nothing: tcp_timeout", "hyperv_guest_application_tcp_state timeout"]
  also: [hyperv_guest_tcp_state, mssql_health_known, wsfc_group_status_flag]
  unlike: >-
    `lost_communication` and idle CPUs mean that the guest is dead. `no_contact` means that it starts (`guest-restart`), `ok` that
    only its network is down (`lan-board`).

- fault: guest-hang
  after: 30s
  changes:
    mssql_availability: ["mssql_up 0", "sees nothing: login_timeout"]
    guest: ["hyperv_guest_up 0", "os, services see nothing: tls_timeout"]
    hyperv: ["hyperv_vm_cpu_ratio{vm=SQL04} 0", "hyperv_vm_heartbeat{vm=SQL04} lost_communication"]
    application: ["http, windows_service see nothing: tls_timeout", "hyperv_guest_application_http_up 0"]
  also: [mssql_health_known, wsfc_group_status_flag]
  unlike: >-
    Looks like `guest-crash`, but its network still accepts connections: the reasons are `login_timeout` and `tls_timeout`. In
    `sql-hang` the guest answers.

- fault: guest-starved
  after: 30s
  counts: true
  changes:
    mssql_diagnostics: ["mssql_server_diagnostics_state{component=resource} warning"]
    guest: ["hyperv_guest_commit_free_bytes 8.39e+07", "hyperv_guest_memory_free_bytes 4.19e+07"]
    guest_performance: ["hyperv_guest_processor_queue_length 60"]
    hyperv: ["hyperv_vm_cpu_ratio{vm=SQL04} 0.99", "hyperv_vm_memory_demand_ratio{vm=SQL04} 1.1"]
  also: [hyperv_host_cpu_guest_ratio, hyperv_host_cpu_hypervisor_ratio, hyperv_host_cpu_idle_ratio, hyperv_host_cpu_run_ratio]
  unlike: >-
    The VM has used up its own CPU and memory. In `host-starved` the host has, and its other VMs suffer as well.

- fault: update-reboot
  after: 30s
  changes:
    mssql_availability: ["sees nothing: tcp_timeout"]
    guest: ["hyperv_guest_tcp_state{endpoint=sql} timeout", "os, services see nothing: tcp_timeout"]
    hyperv: ["hyperv_vm_heartbeat{vm=SQL04} no_contact", "hyperv_vm_uptime_seconds{vm=SQL04} starts again from 0"]
    application: ["http, windows_service see nothing: tcp_timeout", "hyperv_guest_application_tcp_state timeout"]
  also: [hyperv_guest_tcp_state, mssql_health_known]
  unlike: >-
    Looks like `guest-restart`, but takes long. The VM's disk is busy all the time, and a reset would break the update.

- fault: checkpoint
  after: 0s
  changes:
    hyperv: ["hyperv_vm_checkpoints{vm=SQL04} 1"]
  also: [hyperv_vm_operational_status_code]
  unlike: >-
    No fault: an operator works on the VM. When the checkpoint is deleted, `hyperv_vm_merge_running` is 1.

- fault: guest-restart
  after: 10s
  counts: true
  changes:
    mssql_availability: ["sees nothing: tcp_timeout"]
    guest: ["hyperv_guest_tcp_state{endpoint=sql} timeout", "os, services see nothing: tcp_timeout"]
    hyperv: ["hyperv_vm_heartbeat{vm=SQL04} no_contact", "hyperv_vm_uptime_seconds{vm=SQL04} starts again from 0"]
    application: ["http, windows_service see nothing: tcp_timeout", "hyperv_guest_application_tcp_state timeout"]
  also: [hyperv_guest_tcp_state, mssql_health_known]
  unlike: >-
    `no_contact` and a new uptime mean that the guest starts. After `guest-crash` the uptime goes on.

- fault: vm-at-work
  component: merge
  after: 30s
  changes:
    hyperv: ["hyperv_vm_merge_running{vm=SQL04} 1"]
  also: [hyperv_vm_operational_status_code]
  unlike: >-
    Hyper-V works on the VM: leave it alone until that ends. Jobs, dumps, updates and volume backups do not show in these metrics,
    but Hypervigil looks for them before it acts (guard G35).

- fault: vm-at-work
  component: health
  after: 30s
  changes:
    hyperv: ["hyperv_vm_health_state_code{vm=SQL04} 25"]
  unlike: >-
    25 is a critical failure that Hyper-V reports itself. Its log on the host has the details.

- fault: vm-at-work
  component: replica
  after: 30s
  changes:
    hyperv: ["hyperv_vm_replication_state{relationship=0,vm=SQL04} resynchronizing"]
  also: [hyperv_vm_replication_health, hyperv_vm_replication_last_success_timestamp_seconds]
  unlike: >-
    Only the replica is behind. The VM works.

- fault: jobs-fail
  like: process-stays
  unlike: >-
    Nothing changes until an operator starts an action in Hyper-V. Hypervigil's incident shows the error of its job.

- fault: jobs-hang
  like: process-stays
  unlike: >-
    Looks like `jobs-fail`.

- fault: jobs-late
  like: process-stays
  unlike: >-
    Looks like `jobs-fail`.

- fault: no-auto-reboot
  like: process-stays
  unlike: >-
    Nothing changes until Windows writes a dump. Then the VM stays as in `guest-crash`.

- fault: host-power-off
  after: 30s
  counts: true
  changes:
    mssql_availability: ["sees nothing: tcp_timeout"]
    guest: ["hyperv_guest_tcp_state{endpoint=sql} timeout", "os, services see nothing: tcp_timeout"]
    hyperv: ["sees nothing: tcp_timeout"]
    wsfc:
      - "wsfc_group_status_flag{vm=SQL04} unmonitored"
      - "wsfc_node_state{node=HV2} down"
      - "wsfc_node_status_flag{node=HV2} isolated"
    application: ["http, windows_service see nothing: tcp_timeout", "hyperv_guest_application_tcp_state timeout"]
  bystander:
    hyperv_events: ["hyperv_host_cluster_events_total{event=1135} 1"]
    hyperv_performance: ["wsfc_heartbeat_missing{route=HV1 HV2} 10"]
  also: [hyperv_guest_tcp_state, mssql_health_known, wsfc_group_status_flag, wsfc_network_interface_state,
    wsfc_node_dynamic_vote, wsfc_node_views, wsfc_node_views_down, wsfc_node_views_up, wsfc_view_agrees,
    wsfc_view_failure_reason, wsfc_view_quorum, wsfc_view_success, wsfc_view_votes_current, wsfc_view_votes_needed,
    wsfc_views_read, wsfc_witness_dynamic_vote]
  unlike: >-
    The host and its VMs do not answer, and the other nodes miss its heartbeats. In `gray-host` and `host-disk` the VMs go on
    working, and in `partition` the host answers. The node is isolated first, and its roles fail over after the resiliency period.

- fault: host-power-off
  era: 2008r2
  after: 30s
  counts: true
  changes:
    mssql_availability: ["sees nothing: tcp_timeout"]
    guest: ["hyperv_guest_tcp_state{endpoint=sql} timeout", "os, services see nothing: tcp_timeout"]
    hyperv: ["sees nothing: tcp_timeout"]
    wsfc: ["wsfc_group_owner_info{node=HV1,vm=SQL04} 1", "wsfc_node_state{node=HV2} down"]
    application: ["http, windows_service see nothing: tcp_timeout", "hyperv_guest_application_tcp_state timeout"]
  bystander:
    hyperv: ["SQL04 is there now"]
    hyperv_events: ["hyperv_host_cluster_events_total{event=1135} 1"]
    hyperv_performance: ["wsfc_heartbeat_missing{route=HV1 HV2} 5"]
  also: [SQL02, hyperv_guest_tcp_state, hyperv_host_cpu_guest_ratio, hyperv_host_cpu_hypervisor_ratio,
    hyperv_host_cpu_idle_ratio, hyperv_host_cpu_run_ratio, hyperv_host_memory_free_bytes, hyperv_host_vms, hyperv_vm_disk_info,
    hyperv_vm_volume_info,
    mssql_health_known, wsfc_group_owner_info, wsfc_group_status_flag, wsfc_network_interface_state, wsfc_node_dynamic_vote,
    wsfc_node_views, wsfc_node_views_down, wsfc_node_views_up, wsfc_view_agrees, wsfc_view_failure_reason, wsfc_view_quorum,
    wsfc_view_success, wsfc_view_votes_current, wsfc_view_votes_needed, wsfc_views_read, wsfc_witness_dynamic_vote]
  unlike: >-
    Without a resiliency period the roles move to another host at once, and their VMs start there.

- fault: lan-board
  after: 30s
  changes:
    mssql_availability: ["sees nothing: tcp_timeout"]
    guest: ["hyperv_guest_tcp_state{endpoint=sql} timeout", "os, services see nothing: tcp_timeout"]
    hyperv: ["hyperv_host_adapter_media_state{adapter=Ethernet 2} disconnected"]
    application: ["http, windows_service see nothing: tcp_timeout", "hyperv_guest_application_tcp_state timeout"]
  also: [hyperv_guest_tcp_state, mssql_health_known, wsfc_network_interface_state]
  unlike: >-
    The host answers and the heartbeats are `ok`: only the network of the VMs is down. The disconnected uplink proves it.

- fault: host-cpu
  like: host-power-off
  unlike: >-
    Looks like `host-power-off`. The host's System log shows the failed part after its restart (event 1001, WHEA).

- fault: host-memory
  like: host-power-off
  unlike: >-
    Looks like `host-cpu`.

- fault: host-mainboard
  like: host-power-off
  unlike: >-
    Looks like `host-power-off`, and no log shows more.

- fault: host-raid
  like: host-power-off
  unlike: >-
    Looks like `host-mainboard`.

- fault: host-disk
  after: 10s
  changes:
    hyperv: ["host, replication, services, settings, uplinks, vms see nothing: tls_timeout", "hyperv_up 0"]
  also: [hyperv_wmi_namespace_up, wsfc_node_views, wsfc_node_views_up, wsfc_view_agrees, wsfc_view_failure_reason,
    wsfc_view_quorum, wsfc_view_success, wsfc_view_votes_current, wsfc_view_votes_needed, wsfc_views_read]
  unlike: >-
    The host accepts connections without an answer, while its VMs work and its heartbeats arrive. Then it stops and looks like
    `host-power-off`. In `gray-host` the reason is `provider_hung`.

- fault: host-os-crash
  like: host-power-off
  unlike: >-
    Looks like `host-power-off` until the host has written its dump and restarted. Then `hyperv_host_boot_time_seconds` is new.

- fault: hypervisor-crash
  like: host-power-off
  unlike: >-
    Looks like `host-os-crash`, with bug check 0x20001.

- fault: host-starved
  after: 30s
  counts: true
  changes:
    mssql_diagnostics: ["mssql_server_diagnostics_state{component=resource} warning"]
    guest_performance: ["hyperv_guest_processor_queue_length 60"]
    hyperv_performance:
      - "hyperv_host_available_memory_bytes 2.1e+08"
      - "hyperv_host_cpu_idle_ratio 0.015"
      - "hyperv_host_memory_pressure_ratio 1.3"
  also: [hyperv_host_cpu_guest_ratio, hyperv_host_cpu_hypervisor_ratio, hyperv_host_cpu_run_ratio,
    hyperv_host_memory_free_bytes]
  unlike: >-
    The host has no CPU time and memory left. In `guest-starved` a single VM has none.

- fault: gray-host
  after: 30s
  counts: true
  changes:
    hyperv:
      - "host, replication, services, settings, uplinks, vms see nothing: provider_hung"
      - "hyperv_up 0"
  also: [hyperv_wmi_namespace_up, wsfc_node_views, wsfc_node_views_up, wsfc_view_agrees, wsfc_view_failure_reason,
    wsfc_view_quorum, wsfc_view_success, wsfc_view_votes_current, wsfc_view_votes_needed, wsfc_views_read]
  unlike: >-
    Only WMI on the host hangs. Its VMs, SQL Server and the cluster work.

- fault: partition
  after: 30s
  counts: true
  changes:
    hyperv_performance: ["wsfc_heartbeat_missing{route=HV2 HV1} 10", "wsfc_heartbeat_missing{route=HV2 HV3} 10"]
    wsfc:
      - "wsfc_group_status_flag{vm=SQL04} unmonitored"
      - "wsfc_node_state{node=HV2} down"
      - "wsfc_node_status_flag{node=HV2} isolated"
      - "wsfc_view_quorum{node=HV2} 0"
      - "wsfc_views_agree{subject=nodes} 0"
  bystander:
    hyperv_events: ["hyperv_host_cluster_events_total{event=1135} 1"]
    hyperv_performance: ["wsfc_heartbeat_missing{route=HV1 HV2} 10"]
  also: [wsfc_group_status_flag, wsfc_network_interface_state, wsfc_node_dynamic_vote, wsfc_node_views_down,
    wsfc_node_views_up, wsfc_view_agrees, wsfc_view_votes_current, wsfc_witness_dynamic_vote]
  unlike: >-
    Every host answers, but they disagree: `wsfc_views_agree` is 0. The VMs work until their host stops them because it has no
    quorum.

- fault: quorum-lost
  after: 30s
  counts: true
  changes:
    mssql_availability: ["sees nothing: tcp_timeout"]
    guest: ["hyperv_guest_tcp_state{endpoint=sql} timeout", "os, services see nothing: tcp_timeout"]
    hyperv:
      - "hyperv_service_running{service=ClusSvc} 0"
      - "hyperv_vm_heartbeat{vm=SQL04} absent"
      - "hyperv_vm_state{vm=SQL04} off"
    hyperv_events: ["hyperv_host_cluster_events_total{event=1177} 1"]
    hyperv_performance: ["wsfc_heartbeat_missing{route=HV2 HV1} 10", "wsfc_heartbeat_missing{route=HV2 HV3} 10"]
    wsfc: ["sees nothing: not_running", "wsfc_up 0"]
    wsfc_owners: ["sees nothing: not_running"]
    application: ["http, windows_service see nothing: tcp_timeout", "hyperv_guest_application_tcp_state timeout"]
  bystander:
    mssql_availability: ["sees nothing: tcp_timeout"]
    guest: ["hyperv_guest_tcp_state{endpoint=sql} timeout", "os, services see nothing: tcp_timeout"]
    hyperv: ["hyperv_service_running{service=ClusSvc} 0"]
    hyperv_events: ["hyperv_host_cluster_events_total{event=1177} 1"]
    hyperv_performance: ["wsfc_heartbeat_missing{route=HV1 HV2} 10", "wsfc_heartbeat_missing{route=HV1 HV3} 10"]
  also: [hyperv_guest_tcp_state, hyperv_host_cpu_guest_ratio, hyperv_host_cpu_hypervisor_ratio, hyperv_host_cpu_idle_ratio,
    hyperv_host_cpu_run_ratio, hyperv_host_memory_free_bytes, hyperv_vm_cpu_ratio, hyperv_vm_disk_info,
    hyperv_vm_volume_info, hyperv_vm_heartbeat,
    hyperv_vm_memory_assigned_bytes, hyperv_vm_nic_dropped_total, hyperv_vm_state, hyperv_vm_storage_errors_total,
    hyperv_vm_storage_queue_length, hyperv_vm_uptime_seconds, hyperv_wmi_namespace_up, mssql_health_known,
    wsfc_view_failure_reason, wsfc_view_success, wsfc_views_read]
  unlike: >-
    Every host answers, and reports that its cluster service is stopped. After `cluster-service-stop` only one does.

- fault: cluster-service-stop
  after: 30s
  changes:
    hyperv: ["SQL04 is not there any more", "hyperv_service_running{service=ClusSvc} 0"]
    wsfc: ["wsfc_group_owner_info{node=HV1,vm=SQL04} 1", "wsfc_node_state{node=HV2} down"]
  bystander:
    hyperv: ["SQL04 is there now"]
  also: [SQL02, hyperv_host_memory_free_bytes, hyperv_host_vms, hyperv_vm_disk_info,
    hyperv_vm_volume_info, hyperv_vm_nic_dropped_total,
    hyperv_vm_storage_errors_total, hyperv_vm_storage_queue_length, hyperv_wmi_namespace_up, wsfc_group_owner_info,
    wsfc_network_interface_state, wsfc_node_dynamic_vote, wsfc_node_views, wsfc_node_views_down, wsfc_node_views_up,
    wsfc_view_agrees, wsfc_view_failure_reason, wsfc_view_quorum, wsfc_view_success, wsfc_view_votes_current,
    wsfc_view_votes_needed, wsfc_views_read, wsfc_witness_dynamic_vote]
  unlike: >-
    The host works, and its VMs are on other hosts. If it also has the flag `quarantined`, see `quarantine`.

- fault: cluster-service-stop
  era: 2008r2
  after: 1s
  changes:
    mssql_availability: ["sees nothing: tcp_timeout"]
    guest: ["hyperv_guest_tcp_state{endpoint=sql} timeout", "os, services see nothing: tcp_timeout"]
    hyperv:
      - "hyperv_service_running{service=ClusSvc} 0"
      - "hyperv_vm_heartbeat{vm=SQL04} absent"
      - "hyperv_vm_state{vm=SQL04} saved"
    wsfc: ["wsfc_group_state{vm=SQL04} pending", "wsfc_node_state{node=HV2} down"]
    application: ["http, windows_service see nothing: tcp_timeout", "hyperv_guest_application_tcp_state timeout"]
  also: [hyperv_guest_tcp_state, hyperv_host_memory_free_bytes, hyperv_vm_cpu_ratio, hyperv_vm_disk_info,
    hyperv_vm_volume_info, hyperv_vm_heartbeat,
    hyperv_vm_memory_assigned_bytes, hyperv_vm_nic_dropped_total, hyperv_vm_state, hyperv_vm_storage_errors_total,
    hyperv_vm_storage_queue_length, hyperv_vm_uptime_seconds, hyperv_wmi_namespace_up, mssql_health_known, wsfc_group_state,
    wsfc_network_interface_state, wsfc_node_dynamic_vote, wsfc_node_views, wsfc_node_views_down, wsfc_node_views_up,
    wsfc_resource_state, wsfc_view_agrees, wsfc_view_failure_reason, wsfc_view_quorum, wsfc_view_success,
    wsfc_view_votes_current, wsfc_view_votes_needed, wsfc_views_read, wsfc_witness_dynamic_vote]
  unlike: >-
    The VMs are saved for the move, and do not answer meanwhile.

- fault: quarantine
  after: 30s
  counts: true
  changes:
    hyperv: ["SQL04 is not there any more", "hyperv_service_running{service=ClusSvc} 0"]
    wsfc:
      - "wsfc_group_owner_info{node=HV1,vm=SQL04} 1"
      - "wsfc_node_state{node=HV2} down"
      - "wsfc_node_status_flag{node=HV2} quarantined"
  bystander:
    hyperv: ["SQL04 is there now"]
    hyperv_events: ["hyperv_host_cluster_events_total{event=1672} 1"]
  also: [SQL02, hyperv_host_cpu_guest_ratio, hyperv_host_cpu_hypervisor_ratio, hyperv_host_cpu_idle_ratio,
    hyperv_host_cpu_run_ratio, hyperv_host_memory_free_bytes, hyperv_host_vms, hyperv_vm_disk_info,
    hyperv_vm_volume_info,
    hyperv_vm_nic_dropped_total, hyperv_vm_storage_errors_total, hyperv_vm_storage_queue_length, hyperv_wmi_namespace_up,
    wsfc_group_owner_info, wsfc_network_interface_state, wsfc_node_dynamic_vote, wsfc_node_views, wsfc_node_views_down,
    wsfc_node_views_up, wsfc_view_agrees, wsfc_view_failure_reason, wsfc_view_quorum, wsfc_view_success,
    wsfc_view_votes_current, wsfc_view_votes_needed, wsfc_views_read, wsfc_witness_dynamic_vote]
  unlike: >-
    Looks like `cluster-service-stop`, but the node has the flag `quarantined`. Find out why it left three times before you let it
    join again.

- fault: volume-lost
  after: 30s
  changes:
    mssql_availability: ["sees nothing: tcp_timeout"]
    guest: ["hyperv_guest_tcp_state{endpoint=sql} timeout", "os, services see nothing: tcp_timeout"]
    hyperv: ["hyperv_vm_heartbeat{vm=SQL04} absent", "hyperv_vm_state{vm=SQL04} critical"]
    wsfc: ["wsfc_csv_fault_state no_access"]
    application: ["http, windows_service see nothing: tcp_timeout", "hyperv_guest_application_tcp_state timeout"]
  bystander:
    mssql_availability: ["sees nothing: tcp_timeout"]
    guest: ["hyperv_guest_tcp_state{endpoint=sql} timeout", "os, services see nothing: tcp_timeout"]
  also: [hyperv_guest_tcp_state, hyperv_host_memory_free_bytes, hyperv_vm_cpu_ratio, hyperv_vm_disk_info,
    hyperv_vm_volume_info, hyperv_vm_heartbeat,
    hyperv_vm_nic_dropped_total, hyperv_vm_state, hyperv_vm_storage_errors_total, hyperv_vm_storage_queue_length,
    mssql_health_known, wsfc_csv_volume_state, wsfc_group_status_flag]
  unlike: >-
    All VMs on the volume are `critical` and paused at once, and the hosts work. The VMs go on when the volume is back.

- fault: volume-lost
  era: 2008r2
  after: 30s
  changes:
    mssql_availability: ["sees nothing: tcp_timeout"]
    guest: ["hyperv_guest_tcp_state{endpoint=sql} timeout", "os, services see nothing: tcp_timeout"]
    hyperv: ["hyperv_vm_heartbeat{vm=SQL04} absent", "hyperv_vm_state{vm=SQL04} off"]
    wsfc: ["wsfc_csv_fault_state no_access", "wsfc_group_state{vm=SQL04} failed"]
    application: ["http, windows_service see nothing: tcp_timeout", "hyperv_guest_application_tcp_state timeout"]
  bystander:
    mssql_availability: ["sees nothing: tcp_timeout"]
    guest: ["hyperv_guest_tcp_state{endpoint=sql} timeout", "os, services see nothing: tcp_timeout"]
  also: [hyperv_guest_tcp_state, hyperv_host_memory_free_bytes, hyperv_vm_cpu_ratio, hyperv_vm_disk_info,
    hyperv_vm_volume_info, hyperv_vm_heartbeat,
    hyperv_vm_memory_assigned_bytes, hyperv_vm_nic_dropped_total, hyperv_vm_state, hyperv_vm_storage_errors_total,
    hyperv_vm_storage_queue_length, hyperv_vm_uptime_seconds, mssql_health_known, wsfc_csv_volume_state, wsfc_group_state,
    wsfc_group_status_flag, wsfc_other_resources, wsfc_resource_state]
  unlike: >-
    The VMs are off and their roles have failed. No other host can start them.

- fault: witness-lost
  after: 30s
  counts: true
  changes:
    wsfc: ["wsfc_witness_online 0"]
  bystander:
    hyperv_events: ["hyperv_host_cluster_events_total{event=1069} 1"]
  unlike: >-
    Nothing else changes, but the loss of one more vote may stop the cluster.

- fault: volume-redirected
  after: 30s
  changes:
    wsfc: ["wsfc_csv_fault_state redirected_access"]
  unlike: >-
    The volume is slow, but not lost. If all hosts report this, moving a VM does not help.

- fault: volume-full
  after: 30s
  changes:
    wsfc: ["wsfc_volume_free_bytes 3.15e+08"]
  unlike: >-
    The volume can still be reached. Hyper-V pauses its VMs when their disks cannot grow, as in `volume-lost`.

- fault: drain
  after: 1s
  changes:
    wsfc:
      - "wsfc_node_drain_status{node=HV2} in_progress"
      - "wsfc_node_state{node=HV2} paused"
      - "wsfc_node_status_flag{node=HV2} drain_in_progress"
  also: [hyperv_vm_operational_status_code, wsfc_group_state, wsfc_resource_state]
  unlike: >-
    No fault: the VMs leave the host by live migration.

- fault: drain
  era: 2008r2
  after: 1s
  changes:
    wsfc: ["wsfc_node_state{node=HV2} paused"]
  also: [hyperv_vm_operational_status_code, wsfc_group_state, wsfc_resource_state]
  unlike: >-
    The node is paused, and no metric shows the drain.

- fault: live-migration
  after: 10s
  changes:
    wsfc: ["wsfc_group_state{vm=SQL04} pending"]
  also: [hyperv_vm_operational_status_code, wsfc_resource_state]
  unlike: >-
    The old host remains the owner until the end. If `pending` lasts longer than a migration, the role does not come online.

- fault: balancing
  like: live-migration
  unlike: >-
    Looks like `live-migration`. Only the cluster's log shows that the cluster started it.

- fault: monitor-password
  after: 30s
  changes:
    mssql_availability: ["sees nothing: auth"]
  also: [mssql_health_known]
  unlike: >-
    SQL Server probably works: `mssql_up` is missing, not 0. The exporter does not try the password again for a while.

- fault: certificate-expired
  component: sql
  after: 30s
  changes:
    mssql_availability: ["sees nothing: tls"]
  also: [mssql_health_known]
  unlike: >-
    Looks like `monitor-password`, with the reason `tls`. `probe_tls_earliest_cert_expiry_timestamp_seconds` has the date.

- fault: certificate-expired
  component: guest
  after: 30s
  changes:
    guest: ["os, services see nothing: tls"]
    application: ["windows_service see nothing: tls"]
  also: [probe_tls_earliest_cert_expiry_timestamp_seconds]
  unlike: >-
    The guest works, but its services cannot be read. Open connections are affected only when they are made again.

- fault: certificate-expired
  component: host
  after: 30s
  changes:
    hyperv: ["sees nothing: tls"]
  also: [probe_tls_earliest_cert_expiry_timestamp_seconds, wsfc_node_views, wsfc_node_views_up, wsfc_view_agrees, wsfc_view_failure_reason,
    wsfc_view_quorum, wsfc_view_success, wsfc_view_votes_current, wsfc_view_votes_needed, wsfc_views_read]
  unlike: >-
    The host works, but its VMs cannot be read. The other nodes still report the cluster.
