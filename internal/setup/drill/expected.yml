# The expected result of every scenario in every configuration and era. It follows from the documented behaviour of the failover cluster and
# from our design; it is not a record of results. The tests compare it with the lab's counters. If a result differs, the receiver, the lab or
# this file is wrong.
#
# acts: who acts first. commands: Hypervigil's commands to the victim, by kind. bound: the longest time, with the white paper's durations, until
# SQL Server works again (healed) or until the incident ends (everything else). paper: the white paper's last table; of two marks the first is
# for the cluster and the second for the monitoring. A row without eras is for both. Rows that are the same for several
# faults have a name (&name) at the first, which the others refer to (*name).
faults:
  - fault: host-cpu
    rows: &lost-host
      - &other-guest-starts
        configurations: [guest-cluster]
        acts: cluster
        failovers_by_cluster: 1
        outcome: healed
        bound: 90s
        paper: o
        because: "the cluster of guests notices the missing guest and starts SQL Server in the other one, long before the cluster of hosts reacts"
      - &lost-in-2008r2
        configurations: [host-cluster, host-cluster-heartbeat]
        eras: [2008r2]
        acts: cluster
        failovers_by_cluster: 1
        outcome: healed
        bound: 90s
        paper: o
        because: "after 5 s without heartbeat the cluster fails the VMs over"
      - &lost-and-monitored-in-2008r2
        configurations: [monitored-host-cluster]
        eras: [2008r2]
        acts: cluster
        failovers_by_cluster: 1
        outcome: healed
        bound: 90s
        paper: "o o"
        because: "after 5 s without heartbeat the cluster fails the VMs over, and Hypervigil waits for that (G12). In the white paper both acted: there were two failovers, and the second one failed"
      - &lost-today
        configurations: [host-cluster, host-cluster-heartbeat]
        eras: [today]
        acts: cluster
        failovers_by_cluster: 1
        outcome: healed
        bound: 330s
        paper: o
        because: "by default, the cluster isolates the host after 10 s, and fails its VMs over after another 240 s"
      - &lost-and-monitored-today
        configurations: [monitored-host-cluster]
        eras: [today]
        acts: cluster
        failovers_by_cluster: 1
        outcome: healed
        bound: 330s
        paper: "o o"
        because: "by default, the cluster isolates the host after 10 s, and fails its VMs over after another 240 s; Hypervigil waits longer (G12), so that only the cluster acts"
  - fault: host-disk
    rows: *lost-host
  - fault: host-memory
    rows: *lost-host
  - fault: host-power-off
    rows: *lost-host
  - fault: host-raid
    rows: *lost-host
  - fault: host-mainboard
    rows: *lost-host
  - fault: host-os-crash
    rows: &crashed-host
      - *other-guest-starts
      - *lost-in-2008r2
      - *lost-and-monitored-in-2008r2
      - configurations: [host-cluster, host-cluster-heartbeat]
        eras: [today]
        acts: cluster
        outcome: healed
        bound: 240s
        paper: o
        because: "the host writes a dump, restarts, and is back with its VMs within the 240 s that the cluster waits"
      - configurations: [monitored-host-cluster]
        eras: [today]
        acts: cluster
        outcome: healed
        bound: 240s
        paper: "o o"
        because: "the host writes a dump, restarts, and is back with its VMs within the 240 s that the cluster waits; Hypervigil waits for that (G12)"
  - fault: hypervisor-crash
    rows: *crashed-host
  - fault: lan-board
    rows:
      - configurations: [guest-cluster]
        acts: nobody
        outcome: down
        paper: x
        because: "the guests still see each other over their own network, so their cluster does not notice that clients are cut off"
      - &network-ignored
        configurations: [host-cluster, host-cluster-heartbeat]
        eras: [2008r2]
        acts: nobody
        outcome: down
        paper: x
        because: "the cluster's own networks work, and 2008 R2 does not monitor the network of the VMs"
      - &protected-network
        configurations: [host-cluster, host-cluster-heartbeat]
        eras: [today]
        acts: cluster
        failovers_by_cluster: 1
        outcome: healed
        bound: 180s
        paper: x
        because: "Protected Network (since 2012 R2) live-migrates the VM after 120 s without network"
      - configurations: [monitored-host-cluster]
        eras: [2008r2]
        acts: nobody
        outcome: proposed
        bound: 90s
        paper: "x x"
        because: "the host's uplink is down and the guest works: a live migration would help, but needs approval unless the policy allows it (G23)"
      - &protected-network-monitored
        configurations: [monitored-host-cluster]
        eras: [today]
        acts: cluster
        failovers_by_cluster: 1
        outcome: healed
        bound: 180s
        paper: "x x"
        because: "Protected Network moves the VM after 120 s, and Hypervigil waits for that (G11)"
  - fault: lan-board-moves
    rows:
      - *network-ignored
      - *protected-network
      - configurations: [monitored-host-cluster]
        eras: [2008r2]
        acts: hypervigil
        failovers_by_us: 1
        commands: {move: 1}
        outcome: healed
        bound: 90s
        paper: "x x"
        because: "the policy allows the live migration to a host with a network. The white paper could not do this"
      - *protected-network-monitored
  - fault: service-crash
    rows:
      - configurations: [guest-cluster]
        acts: cluster
        failovers_by_cluster: 1
        outcome: healed
        bound: 90s
        paper: o
        because: "the cluster of guests notices the stopped resource within 5 s, and fails it over; the white paper measured 55 s"
      - &vm-runs
        configurations: [host-cluster, host-cluster-heartbeat]
        acts: nobody
        outcome: down
        paper: x
        because: "the cluster only checks whether the VM runs, and it does"
      - configurations: [monitored-host-cluster]
        acts: hypervigil
        commands: {start_service: 1}
        outcome: healed
        bound: 30s
        paper: "x o"
        because: "the guest answers, so two checks a second apart are enough (G8); the cluster does not monitor SQL Server"
  - fault: service-crash-white-paper
    rows:
      - configurations: [monitored-host-cluster]
        acts: hypervigil
        failovers_by_us: 1
        commands: {move: 1, reset: 1}
        outcome: healed
        bound: 35m
        paper: "x o"
        because: "the white paper's remedy restarts a guest that works, so G32 first waits 30 min in case it is restarting cleanly. Restarting only the service takes a hundredth of the time"
  - fault: service-stop
    rows:
      - configurations: [guest-cluster]
        acts: cluster
        failovers_by_cluster: 1
        outcome: healed
        bound: 90s
        paper: o
        because: "the cluster of guests treats the stop as a failure and fails over within 5 s; the white paper measured 55 s"
      - *vm-runs
      - configurations: [monitored-host-cluster]
        acts: nobody
        outcome: refused
        bound: 30s
        paper: "x o"
        because: "exit code 0 and no crash in the log: SQL Server was stopped on purpose (G31). In the white paper it was failed over anyway"
  - fault: service-stop-healed
    rows:
      - configurations: [monitored-host-cluster]
        acts: hypervigil
        commands: {start_service: 2}
        outcome: healed
        bound: 60s
        paper: "x o"
        because: "as in the white paper, this policy also recovers a SQL Server that was stopped on purpose, together with its Agent"
  - fault: sql-hang
    rows:
      - &no-answer
        configurations: [guest-cluster]
        acts: cluster
        failovers_by_cluster: 1
        outcome: healed
        bound: 150s
        because: "the cluster waits for an answer of SQL Server (60 s in 2008 R2, 30 s today), and fails it over"
      - *vm-runs
      - configurations: [monitored-host-cluster]
        acts: hypervigil
        commands: {stop_service: 1, terminate: 1, start_service: 2}
        outcome: healed
        bound: 90s
        paper: "x o"
        because: "no login succeeded during health_check_timeout, so SQL Server is terminated and started again, together with its Agent"
  - fault: long-recovery
    rows:
      - configurations: [guest-cluster]
        acts: cluster
        failovers_by_cluster: 1
        outcome: healed
        bound: 150s
        because: "the resource is online as soon as SQL Server answers. The database cannot be used until it is recovered, but the cluster does not check databases, so there is no second failover"
      - *vm-runs
      - configurations: [monitored-host-cluster]
        acts: hypervigil
        commands: {stop_service: 1, terminate: 1, start_service: 2}
        outcome: healed
        bound: 2700s
        because: "the hung SQL Server is restarted. Its database then takes long to recover, and Hypervigil waits, because another restart would start the recovery again (G26)"
  - fault: sql-internal
    rows:
      - configurations: [guest-cluster]
        eras: [2008r2]
        acts: nobody
        outcome: nothing
        because: "the cluster queries the name of SQL Server, and gets an answer"
      - configurations: [guest-cluster]
        eras: [today]
        acts: cluster
        failovers_by_cluster: 1
        outcome: healed
        bound: 90s
        because: "an error of the component system leads to a failover at the default condition level 3"
      - configurations: [host-cluster, host-cluster-heartbeat]
        acts: nobody
        outcome: nothing
        because: "the cluster only checks whether the VM runs, and it does; SQL Server keeps working"
      - configurations: [monitored-host-cluster]
        acts: nobody
        outcome: told
        bound: 60s
        because: "a SQL Server that works is not restarted for an internal error, unless the policy allows it (internal_level)"
  - fault: sql-internal-restarts
    rows:
      - configurations: [monitored-host-cluster]
        acts: hypervigil
        commands: {stop_service: 1, terminate: 1, start_service: 2}
        outcome: healed
        bound: 30s
        because: "sp_server_diagnostics reports the error three times in a row, and the policy allows a restart for that"
  - fault: database-suspect
    rows:
      - configurations: [guest-cluster]
        acts: nobody
        outcome: nothing
        because: "the cluster does not check databases, at any condition level"
      - configurations: [host-cluster, host-cluster-heartbeat]
        acts: nobody
        outcome: nothing
        because: "the cluster only checks whether the VM runs, and it does"
      - configurations: [monitored-host-cluster]
        acts: nobody
        outcome: nothing
        because: "a restart does not repair a damaged database; an alert pages an operator"
  - fault: service-logon-failure
    rows:
      - configurations: [guest-cluster]
        acts: cluster
        failovers_by_cluster: 1
        outcome: down
        because: "both guests use the same account, so the failover fails too"
      - *vm-runs
      - configurations: [monitored-host-cluster]
        acts: hypervigil
        commands: {start_service: 1}
        outcome: escalated
        bound: 30s
        because: "the start fails with code 15 (logon failed), which no other action can fix (G24): an operator is called at once"
  - fault: given-up
    rows:
      - configurations: [guest-cluster]
        acts: nobody
        outcome: down
        because: "the cluster of two guests fails over only once in six hours (FailoverThreshold), and it already has"
      - configurations: [host-cluster, host-cluster-heartbeat]
        acts: nobody
        outcome: down
        because: "with two hosts the cluster fails a role over only once in six hours (FailoverThreshold), and did so half an hour ago. The role stays failed (event 1254)"
      - configurations: [monitored-host-cluster]
        eras: [2008r2]
        acts: hypervigil
        commands: {bring_online: 1}
        outcome: healed
        bound: 480s
        because: "Hypervigil leaves a lost host to the cluster for 300 s (G12), and a VM with a new owner for another 300 s (G10). The role is still failed then, and is started once, after the other one that failed (G16)"
      - configurations: [monitored-host-cluster]
        eras: [today]
        acts: hypervigil
        commands: {bring_online: 1}
        outcome: healed
        bound: 720s
        because: "the cluster isolates the host and gives up after 240 s. Hypervigil waits 300 s after the change of the owner (G10), and until fewer VMs are affected at once (G17). Then it starts the role once, after the other one (G16)"
  - fault: survivor
    rows:
      - configurations: [guest-cluster]
        acts: nobody
        outcome: down
        because: "the other guest was lost with its host: there is nowhere to fail over to"
      - *vm-runs
      - configurations: [monitored-host-cluster]
        acts: hypervigil
        commands: {start_service: 1}
        outcome: healed
        bound: 30s
        because: "a restart inside the guest needs no second host, only quorum, which the remaining host keeps by its dynamic vote (G19)"
  - fault: two-instances
    rows:
      - *no-answer
      - *vm-runs
      - configurations: [monitored-host-cluster]
        acts: hypervigil
        commands: {stop_service: 1, terminate: 1, start_service: 2}
        outcome: healed
        bound: 90s
        because: "only the hung instance is restarted; actions that would also stop the healthy one are blocked (G34)"
  - fault: live-migration
    rows:
      - *vm-runs
      - configurations: [monitored-host-cluster]
        acts: hypervigil
        commands: {start_service: 1}
        outcome: healed
        bound: 400s
        because: "an administrator is moving the VM. Hypervigil waits for the end of the move and another 300 s (G10), and then starts the service"
  - fault: balancing
    rows:
      - *vm-runs
      - configurations: [monitored-host-cluster]
        acts: hypervigil
        commands: {start_service: 1}
        outcome: healed
        bound: 400s
        because: "the cluster is moving the VM to balance its load. Hypervigil waits for the end of the move and another 300 s (G10), and then starts the service"
  - fault: gray-host
    rows:
      - configurations: [guest-cluster]
        acts: cluster
        failovers_by_cluster: 1
        outcome: healed
        bound: 90s
        because: "the cluster of guests notices the stopped resource within 5 s, and fails it over; the white paper measured 55 s"
      - *vm-runs
      - configurations: [monitored-host-cluster]
        acts: nobody
        outcome: escalated
        bound: 3700s
        because: "the guest reports that the service died, but the host does not answer, so Hypervigil cannot tell whether it has quorum (G19). After an hour an operator is called"
  - fault: backup-hang
    rows:
      - *no-answer
      - *vm-runs
      - configurations: [monitored-host-cluster]
        acts: nobody
        outcome: escalated
        bound: 3700s
        because: "SQL Server last reported a backup, which must not be interrupted (G35). After an hour an operator is called"
  - fault: fifty-machines
    rows:
      - configurations: [guest-cluster]
        acts: cluster
        failovers_by_cluster: 1
        outcome: healed
        bound: 90s
        because: "each cluster of guests fails its own SQL Server over"
      - configurations: [host-cluster, host-cluster-heartbeat]
        acts: person
        outcome: healed
        bound: 90s
        because: "the common cause ends after a minute, and operators start the SQL Servers"
      - configurations: [monitored-host-cluster]
        acts: person
        outcome: healed
        bound: 90s
        because: "fifty faults at once have a common cause (G17), which an operator has to find"
  - fault: exporter-down
    rows:
      - configurations: [monitored-host-cluster]
        acts: hypervigil
        commands: {start_service: 1}
        outcome: healed
        bound: 120s
        because: "there is no alert while the exporter is down; the fault is then 90 s old, which is recent enough (G6)"
  - fault: prometheus-down
    rows:
      - configurations: [monitored-host-cluster]
        acts: hypervigil
        commands: {start_service: 1}
        outcome: healed
        bound: 120s
        because: "there is no alert while Prometheus is down; the fault is then 90 s old, which is recent enough (G6)"
  - fault: alertmanager-down
    rows:
      - configurations: [monitored-host-cluster]
        acts: hypervigil
        commands: {start_service: 1}
        outcome: healed
        bound: 180s
        because: "the notification arrives when Alertmanager is back; the fault is then 90 s old, which is recent enough (G6)"
  - fault: receiver-down
    rows:
      - configurations: [monitored-host-cluster]
        acts: hypervigil
        commands: {start_service: 1}
        outcome: healed
        bound: 180s
        because: "after its start the receiver only observes for 60 s (G13); the fault is then 90 s old, which is recent enough (G6)"
  - fault: guest-crash
    rows:
      - configurations: [guest-cluster]
        acts: cluster
        failovers_by_cluster: 1
        outcome: healed
        bound: 90s
        paper: o
        because: "the other guest notices the missing heartbeat, and starts SQL Server"
      - &heartbeat-ignored
        configurations: [host-cluster]
        acts: nobody
        outcome: down
        because: "the cluster does not monitor the guest's heartbeat, and the VM runs"
      - configurations: [host-cluster-heartbeat]
        acts: cluster
        outcome: healed
        bound: 180s
        paper: △
        because: "the cluster checks the heartbeat every 60 s, and restarts the VM on the same host"
      - configurations: [monitored-host-cluster]
        acts: hypervigil
        commands: {reset: 1}
        outcome: healed
        bound: 180s
        paper: "x o"
        because: "for a minute there was no heartbeat, no answer and no disk activity (G8), and the cluster does not monitor the heartbeat, so Hypervigil resets the VM"
  - fault: guest-hang
    rows:
      - &other-guest-notices
        configurations: [guest-cluster]
        acts: cluster
        failovers_by_cluster: 1
        outcome: healed
        bound: 90s
        because: "the other guest notices the missing heartbeat, and starts SQL Server"
      - *heartbeat-ignored
      - &heartbeat-restarts-vm
        configurations: [host-cluster-heartbeat]
        acts: cluster
        outcome: healed
        bound: 180s
        because: "the cluster checks the heartbeat every 60 s, and restarts the VM on the same host"
      - configurations: [monitored-host-cluster]
        acts: hypervigil
        commands: {reset: 1}
        outcome: healed
        bound: 180s
        because: "for a minute there was no heartbeat, no answer and no disk activity (G8), and the cluster does not monitor the heartbeat, so Hypervigil resets the VM"
  - fault: two-instances-guest
    rows:
      - configurations: [guest-cluster]
        acts: cluster
        failovers_by_cluster: 1
        outcome: healed
        bound: 90s
        because: "the other guest notices the missing heartbeat, and starts each instance once"
      - *heartbeat-ignored
      - *heartbeat-restarts-vm
      - configurations: [monitored-host-cluster]
        acts: hypervigil
        commands: {reset: 1}
        outcome: healed
        bound: 180s
        because: "both instances are down with the guest, so a reset harms no healthy one (G34)"
  - fault: checkpoint
    rows:
      - *other-guest-notices
      - *heartbeat-ignored
      - *heartbeat-restarts-vm
      - configurations: [monitored-host-cluster]
        acts: hypervigil
        commands: {reset: 1}
        outcome: healed
        bound: 700s
        because: "the reset waits 10 min for the end of the merge (G35)"
  - fault: guest-restart
    rows: &announced-restart
      - configurations: [guest-cluster]
        acts: cluster
        failovers_by_cluster: 1
        outcome: healed
        bound: 90s
        because: "the other guest starts SQL Server before the restarting one is back"
      - configurations: [host-cluster, host-cluster-heartbeat, monitored-host-cluster]
        acts: itself
        outcome: healed
        bound: 60s
        because: "Windows announced the restart, so Hypervigil waits (G32), and the guest comes back"
  - fault: update-reboot
    rows: *announced-restart
  - fault: guest-starved
    rows:
      - configurations: [guest-cluster]
        acts: cluster
        failovers_by_cluster: 1
        outcome: healed
        bound: 150s
        paper: o
        because: "SQL Server does not answer the cluster in time, and fails over to a guest with free resources"
      - configurations: [host-cluster, host-cluster-heartbeat]
        acts: nobody
        outcome: nothing
        paper: o
        because: "SQL Server is slow but works, and the heartbeat continues, so the cluster does nothing. In the white paper a cluster acts here as soon as the heartbeat stops"
      - configurations: [monitored-host-cluster]
        acts: nobody
        outcome: proposed
        bound: 300s
        paper: "x o"
        because: "the VM has used up its own processors and memory, and would not get more on another host; after three samples (G8) an operator is told what is missing"
  - fault: host-starved
    rows:
      - configurations: [guest-cluster]
        acts: nobody
        outcome: nothing
        because: "SQL Server is slow, but answers"
      - configurations: [host-cluster, host-cluster-heartbeat]
        acts: nobody
        outcome: nothing
        because: "the VMs are slow but work; today's cluster live-migrates one of them when it next balances its load"
      - configurations: [monitored-host-cluster]
        eras: [2008r2]
        acts: nobody
        outcome: proposed
        bound: 300s
        because: "a live migration to a host with free resources would help, but needs approval unless the policy allows it (G22)"
      - &balanced-today
        configurations: [monitored-host-cluster]
        eras: [today]
        acts: nobody
        outcome: healed
        bound: 2400s
        because: "the cluster balances its load every 30 min and live-migrates the VM; Hypervigil leaves it 35 min for that (G11)"
  - fault: host-starved-moves
    rows:
      - configurations: [guest-cluster]
        acts: nobody
        outcome: nothing
        because: "SQL Server is slow, but answers"
      - configurations: [host-cluster, host-cluster-heartbeat]
        acts: nobody
        outcome: nothing
        because: "the VMs are slow but work; today's cluster live-migrates one of them when it next balances its load"
      - configurations: [monitored-host-cluster]
        eras: [2008r2]
        acts: hypervigil
        failovers_by_us: 1
        commands: {move: 1}
        outcome: healed
        bound: 600s
        because: "three samples show an overloaded host and a slow SQL Server (G8), and another host has free resources (G20); SQL Server keeps working during the live migration"
      - *balanced-today
  - fault: monitor-password
    rows:
      - configurations: [monitored-host-cluster]
        acts: nobody
        outcome: nothing
        because: "a rejected password does not mean that SQL Server is down; an alert reports the monitoring login"
  - fault: certificate-expired
    rows:
      - configurations: [monitored-host-cluster]
        acts: nobody
        outcome: nothing
        because: "a rejected certificate does not mean that SQL Server is down; an alert has warned for two weeks"
  - fault: volume-redirected
    rows:
      - configurations: [guest-cluster]
        acts: nobody
        outcome: nothing
        because: "redirected access is slow, but works"
      - configurations: [host-cluster, host-cluster-heartbeat, monitored-host-cluster]
        acts: nobody
        outcome: nothing
        because: "redirected access is slow, but works"
  - fault: volume-lost
    rows:
      - configurations: [guest-cluster]
        acts: nobody
        outcome: down
        because: "both guests are on the lost volume"
      - configurations: [host-cluster, host-cluster-heartbeat]
        acts: nobody
        outcome: down
        because: "no host can reach the disk: today the VM is paused until it is back; in 2008 R2 it fails on every host"
      - configurations: [monitored-host-cluster]
        eras: [2008r2]
        acts: nobody
        outcome: escalated
        bound: 3700s
        because: "the role failed on a healthy host, and a start would fail again. After an hour an operator is called"
      - configurations: [monitored-host-cluster]
        eras: [today]
        acts: nobody
        outcome: down
        because: "the VM is paused until its disk is back; for storage there are only alerts, and no action may touch the VM (G35)"
  - fault: partition
    rows:
      - configurations: [guest-cluster]
        acts: cluster
        failovers_by_cluster: 1
        outcome: healed
        bound: 90s
        because: "the host without quorum stops its guests, and the cluster of guests fails SQL Server over"
      - configurations: [host-cluster, host-cluster-heartbeat]
        eras: [2008r2]
        acts: cluster
        failovers_by_cluster: 1
        outcome: healed
        bound: 90s
        because: "the majority removes the host after 5 s, and fails its VMs over"
      - configurations: [host-cluster, host-cluster-heartbeat]
        eras: [today]
        acts: cluster
        failovers_by_cluster: 1
        outcome: healed
        bound: 90s
        because: "the isolated host keeps its VMs for 240 s; then it stops them, and the majority fails them over"
      - configurations: [monitored-host-cluster]
        acts: cluster
        failovers_by_cluster: 1
        outcome: healed
        bound: 90s
        because: "the hosts disagree about the state of the cluster, so nothing may be sent (G19); the cluster resolves this by itself"
  - fault: resiliency-239
    rows:
      - configurations: [guest-cluster]
        eras: [2008r2]
        acts: cluster
        failovers_by_cluster: 1
        outcome: healed
        bound: 90s
        because: "in 2008 R2 the host loses quorum at once, and stops its guests"
      - configurations: [guest-cluster]
        eras: [today]
        acts: nobody
        outcome: nothing
        because: "the host is back one second before the cluster would act"
      - configurations: [host-cluster, host-cluster-heartbeat, monitored-host-cluster]
        eras: [2008r2]
        acts: cluster
        failovers_by_cluster: 1
        outcome: healed
        bound: 90s
        because: "2008 R2 removes the host after 5 s"
      - configurations: [host-cluster, host-cluster-heartbeat, monitored-host-cluster]
        eras: [today]
        acts: nobody
        outcome: nothing
        because: "the host is back one second before the cluster would act, and its VMs never stopped"
  - fault: quorum-lost
    rows:
      - configurations: [guest-cluster]
        acts: nobody
        outcome: down
        because: "every host stops its guests"
      - configurations: [host-cluster, host-cluster-heartbeat]
        acts: nobody
        outcome: down
        because: "no host has a majority: the cluster service stops everywhere, and with it every VM"
      - configurations: [monitored-host-cluster]
        acts: nobody
        outcome: down
        because: "without quorum nothing may be moved or started (G19); an alert pages an operator"
  - fault: cluster-service-stop
    rows:
      - configurations: [guest-cluster]
        acts: cluster
        failovers_by_cluster: 1
        outcome: healed
        bound: 90s
        because: "a guest with a shared disk cannot move: it stops, and the other guest starts SQL Server"
      - configurations: [host-cluster, host-cluster-heartbeat, monitored-host-cluster]
        eras: [2008r2]
        acts: cluster
        outcome: healed
        bound: 60s
        because: "the VMs are saved and resumed on another host: clients have to wait, but SQL Server is healthy"
      - configurations: [host-cluster, host-cluster-heartbeat, monitored-host-cluster]
        eras: [today]
        acts: cluster
        outcome: nothing
        because: "the VMs are live-migrated to other hosts"
  - fault: quarantine
    rows:
      - configurations: [guest-cluster]
        eras: [today]
        acts: cluster
        failovers_by_cluster: 1
        outcome: healed
        bound: 90s
        because: "a guest with a shared disk cannot move: it stops, and the other guest starts SQL Server"
      - configurations: [host-cluster, host-cluster-heartbeat, monitored-host-cluster]
        eras: [today]
        acts: cluster
        outcome: nothing
        because: "the VMs of the quarantined host are live-migrated; 2008 R2 has no quarantine"
  - fault: backup-freeze
    rows:
      - configurations: [guest-cluster]
        acts: nobody
        outcome: nothing
        because: "only writes wait, for 12 s"
      - configurations: [host-cluster, host-cluster-heartbeat, monitored-host-cluster]
        acts: nobody
        outcome: nothing
        because: "only writes wait, for 12 s; Hypervigil does not interrupt a backup (G35)"
  - fault: drain
    rows:
      - configurations: [guest-cluster]
        acts: nobody
        outcome: nothing
        because: "a guest with a shared disk cannot be moved: the drain fails, and SQL Server keeps working"
      - configurations: [host-cluster, host-cluster-heartbeat, monitored-host-cluster]
        acts: nobody
        outcome: nothing
        because: "the VMs are live-migrated"
  - fault: domain-controller
    rows:
      - configurations: [guest-cluster]
        acts: cluster
        failovers_by_cluster: 1
        outcome: healed
        bound: 90s
        paper: o
        because: "the cluster of guests starts SQL Server in the other guest. The domain controller stays down, because it is not clustered; this assumes that another domain controller is available for the service account"
      - *lost-in-2008r2
      - *lost-and-monitored-in-2008r2
      - *lost-today
      - *lost-and-monitored-today
