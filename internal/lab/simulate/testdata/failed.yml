- name: Agent is started after the restart of a VM, which then has to be moved
  variant: virtual machines only
  reaches: class resource, decided
  seed: 1798243944383243738
  ops:
    - {kind: fault, vm: SQL02, what: host-starved}
    - {at: 2m34.027s, kind: fault, vm: SQL02, instance: MSSQLSERVER, what: guest-hang}
    - {at: 3m27.823s, kind: blind-guest, vm: SQL02, for: 1m27.984s}
    - {at: 5m4.616s, kind: approve, vm: SQL01, what: once, when: OFFERED}
- name: SQL Server crashes again during the reading that proves it healthy
  variant: quick
  reaches: class service, sent
  seed: 1797967267858691250
  ops:
    - {at: 12.198s, kind: fault, vm: SQL02, what: host-power-off}
    - {at: 6m26.568s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: service-crash}
    - {at: 6m29.701s, kind: disable, vm: SQL01, instance: MSSQLSERVER, for: 1m33.112s}
    - {at: 6m47.793s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: service-crash}
- name: SQL Server dies during a backup, a moment before a reset by hand
  variant: old alerts are proposed soon
  reaches: reset_vm, sent
  seed: 1798264950086221374
  ops:
    - {at: 1.747s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: sql-backup, for: 3m2.983s}
    - {at: 42.696s, kind: hand, vm: SQL01, instance: MSSQLSERVER, what: shutdown_restart}
    - {at: 42.941s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: service-crash}
    - {at: 43.06s, kind: hand, vm: SQL01, instance: MSSQLSERVER, what: reset_vm}
- name: a backup ends with a restart of the guest, and an operator approves the restart of a hang
  variant: saved and moved
  reaches: class hang, sent
  seed: 1798236953097826715
  ops:
    - {at: 56.653s, kind: fault, vm: SQL02, instance: MSSQLSERVER, what: sql-backup, for: 13m37s}
    - {at: 2m4.283s, kind: approve, vm: SQL02, what: once, when: OFFERED}
    - {at: 2m4.283s, kind: fault, vm: SQL02, instance: MSSQLSERVER, what: guest-restart}
    - {at: 2m13s, kind: crash, what: after, for: 16.155s}
    - {at: 2m20s, kind: fault, vm: SQL02, instance: MSSQLSERVER, what: sql-hang}
    - {at: 4m16.1s, kind: ack}
- name: a command never left, somebody else starts the service, and stops it during the hold
  variant: services
  reaches: class windows_service, decided
  seed: 2107757
  ops:
    - {kind: crash, what: kept, for: 10.823s, when: ISSUED}
    - {kind: service, vm: SQL01, instance: W3SVC, what: is-stopped, when: HEALTHY}
    - {kind: service, vm: SQL01, instance: W3SVC, what: crashes, for: 10.285s}
    - {at: 30s, kind: ack}
- name: a dead SQL Server waits for its neighbour's backup, and the neighbour dies
  variant: the remedy of 2010
  reaches: white_paper, sent
  seed: 1797878184220542559
  ops:
    - {at: 1m59.985s, kind: heartbeat, vm: SQL03}
    - {at: 2m3.551s, kind: fault, vm: SQL03, instance: REPORTING, what: service-crash}
    - {at: 6m56.419s, kind: fault, vm: SQL03, instance: MSSQLSERVER, what: sql-backup, for: 3m34.373s}
    - {at: 7m45.321s, kind: fault, vm: SQL03, instance: MSSQLSERVER, what: service-crash}
    - {at: 7m45.321s, kind: approve, vm: SQL03, what: once, when: OFFERED}
- name: a guest dies during a backup, and its alert fires again minutes later
  variant: the remedy of 2010
  reaches: white_paper, considered
  seed: 1798243470640063185
  ops:
    - {at: 2.495s, kind: fault, vm: SQL02, instance: MSSQLSERVER, what: sql-backup, for: 16m44s}
    - {at: 50.673s, kind: fault, vm: SQL02, instance: MSSQLSERVER, what: guest-crash}
    - {at: 8m35.79s, kind: approve, vm: SQL01, what: once, when: OFFERED}
    - {at: 8m35.79s, kind: unseen, vm: SQL01, for: 36.938s}
    - {at: 11m40s, kind: ack}
- name: a guest is dead, and the VM at its address refuses logins
  variant: other controllers
  reaches: class guest, decided
  seed: 1798242272721833413
  ops:
    - {at: 2.848s, kind: fault, vm: SQL03, instance: REPORTING, what: guest-crash}
    - {at: 48.962s, kind: blind-guest, vm: SQL03, for: 1m26.458s}
    - {at: 1m24.195s, kind: swap, vm: SQL03, what: SQL04, for: 1m13.366s}
    - {at: 1m26.303s, kind: fault, vm: SQL04, what: service-crash}
    - {at: 2m0s, kind: ack}
- name: a healthy SQL Server crashes after a refused move, and no notification says so
  variant: another cluster than the lab
  reaches: class service, sent
  seed: 1
  ops:
    - {at: 562ms, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: guest-restart}
    - {at: 33.396s, kind: hand, vm: SQL01, instance: MSSQLSERVER, what: live_migrate}
    - {at: 33.396s, kind: place, vm: SQL01, node: HV1, what: aside, for: 22.843s}
    - {at: 33.396s, kind: webhook, for: 26.765s}
    - {at: 35.471s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: service-crash}
- name: a plan is cut off, and then SQL Server cannot be read for a while
  variant: Windows restarts SQL Server
  reaches: class internal, sent
  seed: 1798244413100008870
  ops:
    - {kind: crash, what: kept, for: 20.668s, when: ISSUED}
    - {at: 6.636s, kind: fault, vm: SQL03, instance: REPORTING, what: sql-internal, component: system}
    - {at: 43.443s, kind: blind-sql, vm: SQL03, for: 1m21.22s}
    - {at: 2m1.205s, kind: ack}
- name: a port refuses for a hang, and after SQL Server served again because it died
  variant: proposed
  reaches: class service, decided
  seed: 1797878184220541425
  ops:
    - {at: 10.694s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: sql-hang, for: 4.503s}
    - {at: 28.304s, kind: fault, vm: SQL01, what: service-crash}
- name: a restart of the receiver cuts a plan off, and the next plan is dropped unsent
  variant: quick
  reaches: class service, sent
  seed: 1798279745552926307
  ops:
    - {kind: takeover, vm: SQL04, instance: MSSQLSERVER, when: PLANNED}
    - {kind: crash, what: after, for: 718ms, when: ISSUED}
    - {at: 3.517s, kind: stop, vm: SQL03, instance: REPORTING, for: 20s, when: PLANNED}
    - {at: 5.406s, kind: fault, vm: SQL03, instance: REPORTING, what: sql-internal, component: system}
    - {at: 2m33.914s, kind: fault, vm: SQL03, instance: MSSQLSERVER, what: service-crash}
- name: a restore was under way when the guest died, and the clock of Prometheus is ahead
  variant: virtual machines only
  reaches: nmi_restart, considered
  seed: 1797967267858601333
  ops:
    - {at: 9.125s, kind: skew, for: 4m31.671s}
    - {at: 1m47.209s, kind: restore, vm: SQL01, instance: MSSQLSERVER, for: 19m34.454s}
    - {at: 2m25.555s, kind: approve, vm: SQL01, what: once, when: OFFERED}
    - {at: 2m28.239s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: guest-hang}
    - {at: 3m51.969s, kind: ack}
- name: an alert began during an action by hand, and the clock was ahead
  variant: another cluster than the lab
  reaches: class service, sent
  seed: 1798017593270845431
  ops:
    - {at: 210ms, kind: fault, vm: SQL01, what: guest-restart}
    - {at: 40.443s, kind: hand, vm: SQL01, instance: MSSQLSERVER, what: restart_service}
    - {at: 41.688s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: service-crash, for: 19.295s}
    - {at: 1m3.738s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: service-crash}
    - {at: 1m52.049s, kind: clock, for: 9m35.372s}
    - {at: 3m16.441s, kind: ack}
- name: an operator stops a repaired SQL Server, and the clock was ahead by less than has passed since
  variant: default limits
  reaches: class service, sent
  seed: 2
  ops:
    - {kind: fault, vm: SQL01, instance: MSSQLSERVER, what: service-crash}
    - {at: 40s, kind: stop, vm: SQL01, instance: MSSQLSERVER}
    - {at: 1m40s, kind: clock, for: 1m0s}
- name: an operator takes over while a failed action starts Agent again
  variant: quick
  reaches: class service, decided
  seed: 1798254413824787348
  ops:
    - {kind: takeover, vm: SQL01, instance: MSSQLSERVER, for: 38.512s, when: FAILED}
    - {kind: lock, vm: SQL01, for: 1m10s, when: VERIFIED}
    - {at: 5.246s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: sql-hang}
    - {at: 58.534s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: service-crash}
    - {at: 1m38.534s, kind: start, vm: SQL01, instance: MSSQLSERVER}
    - {at: 2m5.312s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: service-crash}
- name: recovery is allowed again after a failed action, and the next plan is dropped unsent
  variant: from rung to rung
  reaches: reset_vm, decided
  seed: 1798279400066924571
  ops:
    - {at: 1.138s, kind: false-alert, vm: SQL02, instance: MSSQLSERVER, what: service, for: 4m0s}
    - {at: 2.172s, kind: fault, vm: SQL02, instance: MSSQLSERVER, what: sql-hang}
    - {at: 1m26.604s, kind: fate, what: node}
    - {at: 1m26.604s, kind: heartbeat, vm: SQL02}
    - {at: 1m26.604s, kind: stranger, node: HV1, for: 20s, when: ISSUED}
    - {at: 1m29.453s, kind: fault, vm: SQL02, instance: MSSQLSERVER, what: service-crash}
    - {at: 1m39.042s, kind: ack}
    - {at: 2m42.396s, kind: fault, vm: SQL02, instance: MSSQLSERVER, what: guest-crash}
- name: the host does not answer from right after a reset until the incident is closed
  variant: clean stops are healed
  reaches: reset_vm, sent
  seed: 1798238497782420658
  ops:
    - {at: 2.143s, kind: fault, vm: SQL02, instance: MSSQLSERVER, what: guest-hang}
    - {at: 1m37.88s, kind: blind-node, node: HV2, for: 6m29.51s}
    - {at: 8m10.228s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: service-crash}
- name: the start of Agent never arrives, and an operator is called
  variant: services with default limits
  reaches: class hang, sent
  seed: 2
  ops:
    - {at: 2.029s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: sql-hang}
    - {at: 45.748s, kind: fate, what: never}
    - {at: 5m0s, kind: fault, vm: SQL02, instance: MSSQLSERVER, what: service-crash}
- name: the stop of Agent arrives after the restart of its SQL Server
  variant: services with default limits
  reaches: class hang, sent
  seed: 2061201
  ops:
    - {kind: fate, what: late, for: 27.244s}
    - {kind: fault, vm: SQL01, instance: MSSQLSERVER, what: sql-hang}
- name: two VMs wait for a person when a third one fails
  variant: modes
  reaches: class service, decided
  seed: 1797969697911623566
  ops:
    - {at: 7.371s, kind: fault, vm: SQL02, instance: MSSQLSERVER, what: sql-hang}
    - {at: 1m45.691s, kind: fault, vm: SQL04, instance: MSSQLSERVER, what: guest-crash}
    - {at: 7m40.771s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: service-crash, for: 12.868s}
- name: Windows has announced a restart, and the guest's log is late
  variant: guests that recover by themselves
  reaches: restart_service, considered
  seed: 880778944236555652
  quirks: [query-fails-after-move, load-of-host]
  paced: true
  ops:
    - {at: 11.158s, kind: fault, vm: SQL02, instance: MSSQLSERVER, what: service-crash}
    - {at: 51.158s, kind: start, vm: SQL02, instance: MSSQLSERVER}
    - {at: 1m27.781s, kind: fault, vm: SQL02, instance: MSSQLSERVER, what: service-crash}
- name: Windows has announced a restart, and the guest's log is late again
  variant: guests that recover by themselves
  reaches: restart_service, considered
  seed: 673754114586131247
  paced: true
  ops:
    - {at: 6.001s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: sql-internal, component: resource}
    - {at: 50.319s, kind: ack}
    - {at: 1m1.965s, kind: hand, vm: SQL02, node: HV2, instance: MSSQLSERVER, what: restart_service, for: 1m27.878s}
    - {at: 1m1.965s, kind: stranger, vm: SQL02, node: HV1, instance: MSSQLSERVER, for: 1m48.097s}
    - {at: 1m5.31s, kind: fault, vm: SQL02, instance: MSSQLSERVER, what: service-crash}
- name: the ledger stalls between the early readings and the incident's first one
  variant: the cluster protects the guests' network
  reaches: class service, sent
  seed: 268648806505189639
  quirks: [query-fails-after-move]
  paced: true
  ops:
    - {at: 12.51s, kind: full, vm: SQL02, instance: MSSQLSERVER, what: full, for: 3m13.224s}
    - {at: 1m33.176s, kind: ledger, vm: SQL04, node: HV2, instance: MSSQLSERVER, for: 47.772s}
    - {at: 1m38.578s, kind: fault, vm: SQL04, instance: MSSQLSERVER, what: service-crash}
    - {at: 1m39.049s, kind: cut, vm: SQL04, node: HV2, instance: MSSQLSERVER, for: 12.634s}
- name: the ledger stalls while a dead guest is confirmed
  variant: virtual machines only
  reaches: class guest, sent
  seed: 268648806505172389
  quirks: [generic-move-error, load-of-host]
  paced: true
  ops:
    - {at: 5.337s, kind: ledger, vm: SQL02, node: HV1, instance: MSSQLSERVER, for: 20s, when: PLANNED}
    - {at: 7.785s, kind: fault, vm: SQL02, instance: MSSQLSERVER, what: guest-crash}
    - {at: 1m48.778s, kind: ledger, vm: SQL01, node: HV2, instance: MSSQLSERVER, for: 1m19.446s}
    - {at: 3m31.518s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: sql-hang}
- name: the ledger stalls while a dead guest is confirmed, a second time
  variant: from rung to rung
  reaches: class guest, sent
  seed: 268648806505203554
  paced: true
  ops:
    - {at: 8.647s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: guest-crash}
    - {at: 1m30.017s, kind: ledger, vm: SQL01, node: HV1, instance: MSSQLSERVER, for: 1m35.961s}
    - {at: 5m48.069s, kind: ack}
- name: the ledger stalls while a dead guest is confirmed, a third time
  variant: the cluster protects the guests' network
  reaches: class guest, sent
  seed: 268648806505228601
  quirks: [generic-move-error]
  paced: true
  ops:
    - {at: 9.657s, kind: fault, vm: SQL02, instance: MSSQLSERVER, what: guest-hang}
    - {at: 1m15.764s, kind: am-down, vm: SQL02, node: HV3, instance: MSSQLSERVER, for: 40.076s}
    - {at: 1m53.699s, kind: ledger, vm: SQL04, node: HV1, instance: MSSQLSERVER, for: 1m19.607s}
    - {at: 2m25.638s, kind: ack}
- name: the addresses of two VMs are swapped during the first reading of a dead guest
  variant: virtual machines only
  reaches: class guest, sent
  seed: 268648806505156932
  quirks: [generic-move-error, query-fails-after-move]
  paced: true
  ops:
    - {at: 6.57s, kind: webhook, vm: SQL01, node: HV2, instance: MSSQLSERVER, for: 1m42.616s}
    - {at: 9.429s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: guest-hang}
    - {at: 1m44.066s, kind: swap, vm: SQL01, what: SQL04, for: 1m25.804s}
    - {at: 1m44.72s, kind: fault, vm: SQL04, what: service-crash}
- name: the start of SQL Server fails in a VM that is never touched
  variant: modes
  seed: 268648806505191127
  quirks: [load-of-host]
  paced: true
  ops:
    - {at: 10.016s, kind: fault, vm: SQL04, instance: MSSQLSERVER, what: start-timeout, component: exit-1077, for: 2m0s}
    - {at: 29.962s, kind: fault, vm: SQL04, what: guest-restart}
    - {at: 2m31.834s, kind: give-up, vm: SQL02, what: host, for: 5m30.516s}
    - {at: 9m8.517s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: jobs-hang, for: 1m39.411s}
- name: the final check before the stop of Agent gets no answer about Agent
  variant: the cluster takes groups back
  reaches: class hang, sent
  seed: 102737
  quirks: [generic-move-error, parameters-stall]
  paced: true
  ops:
    - {at: 14.817s, kind: fault, vm: SQL04, instance: MSSQLSERVER, what: sql-hang, for: 3.961s}
    - {at: 39.667s, kind: am-half, vm: SQL04, node: HV2, instance: MSSQLSERVER, for: 25.806s}
    - {at: 1m7.427s, kind: fault, vm: SQL03, instance: MSSQLSERVER, what: sql-hang}
    - {at: 1m7.427s, kind: fault, vm: SQL03, instance: REPORTING, what: sql-hang}
- name: an operator allows Agent again, just before the last reading of a hang
  reaches: class windows_service, sent
  seed: 1798278599274936791
- name: the guest dies right after the start of SQL Server was accepted
  reaches: class service, sent
  seed: 474340935314037763
- name: the ledger stalls after a plan, and the readings before it count for the next one
  variant: quick
  seed: 1121
  quirks: [parameters-ignored]
  paced: true
  ops:
    - {at: 1.996s, kind: fault, vm: SQL02, instance: MSSQLSERVER, what: sql-hang}
    - {at: 52.748s, kind: broken, vm: SQL03}
    - {at: 53.748s, kind: fault, vm: SQL03, what: host-power-off}
    - {at: 7m25.003s, kind: ledger, vm: SQL02, node: HV1, instance: MSSQLSERVER, for: 20s, when: PLANNED}
    - {at: 7m26.172s, kind: fault, vm: SQL02, instance: MSSQLSERVER, what: service-crash}
    - {at: 14m8.639s, kind: ack}
- name: the ledger stalls for over a minute between two readings of a crash
  variant: the cluster protects the guests' network
  reaches: class service, sent
  seed: 1429
  quirks: [load-of-host]
  paced: true
  ops:
    - {at: 1m47.616s, kind: fault, vm: SQL03, instance: REPORTING, what: vm-at-work, component: dump, for: 1m2.69s, when: PLANNED}
    - {at: 1m47.616s, kind: ledger, for: 1m8.09s, when: PLANNED}
    - {at: 1m48.616s, kind: fault, vm: SQL03, instance: MSSQLSERVER, what: service-crash}
    - {at: 1m48.616s, kind: fault, vm: SQL03, instance: REPORTING, what: service-crash}
    - {at: 3m7.594s, kind: ack}
- name: the ledger stalls between two readings of a lost network
  variant: the cluster balances its load
  reaches: class network, sent
  seed: 2018
  quirks: [query-fails-after-move]
  paced: true
  ops:
    - {at: 3m20.379s, kind: ledger, for: 39.124s, when: PLANNED}
    - {at: 3m21.379s, kind: fault, vm: SQL03, instance: REPORTING, what: lan-board}
    - {at: 4m20.958s, kind: ack}
- name: a start lands after its answer was given up, and finds no domain controller
  variant: availability groups
  reaches: UNKNOWN
  seed: 9294
  quirks: [generic-move-error, query-fails-after-move, load-of-host]
  paced: true
  ops:
    - {at: 7.187s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: start-timeout, component: exit-0, for: 2m0s}
    - {at: 8.187s, kind: fault, vm: SQL01, what: guest-restart}
    - {at: 13.121s, kind: start, vm: SQL01, instance: MSSQLSERVER}
    - {at: 20.579s, kind: stop, vm: SQL01, instance: MSSQLSERVER}
    - {at: 1m2.736s, kind: ack}
    - {at: 1m17.232s, kind: pause, vm: SQL03, for: 2m10.737s}
    - {at: 1m22.232s, kind: crash, what: after, for: 1s}
    - {at: 2m26.701s, kind: fault, vm: SQL03, instance: REPORTING, what: service-crash}
    - {at: 2m26.701s, kind: fault, what: domain-down, component: english, for: 2m12.183s}
    - {at: 2m27.701s, kind: fault, vm: SQL03, instance: REPORTING, what: service-crash}
    - {at: 3m37.739s, kind: fate, vm: SQL03, node: HV1, instance: MSSQLSERVER, what: late, for: 35.792s}
    - {at: 5m39.884s, kind: ack}
- name: the start after a hang finds no domain controller, and leaves exit code 0
  variant: quick
  reaches: a start is tried again
  seed: 13011
  quirks: [generic-move-error]
  paced: true
  ops:
    - {at: 6.414s, kind: suspend, vm: SQL02, node: HV2, instance: MSSQLSERVER, for: 1m51.907s}
    - {at: 9.989s, kind: fault, vm: SQL02, instance: MSSQLSERVER, what: sql-hang}
    - {at: 1m1.534s, kind: ack}
    - {at: 1m1.534s, kind: fault, what: domain-down, component: exit-0, for: 2m21.939s}
    - {at: 1m2.534s, kind: fault, vm: SQL02, instance: MSSQLSERVER, what: sql-hang}
    - {at: 4m24.473s, kind: ack}
- name: a failed logon after a hang is no deliberate stop
  variant: the cluster balances its load
  reaches: a start is tried again
  seed: 13955
  quirks: [generic-move-error]
  paced: true
  ops:
    - {at: 1.237s, kind: false-alert, vm: SQL04, instance: MSSQLSERVER, what: hang, for: 16.612s}
    - {at: 1.237s, kind: fault, what: domain-down, component: exit-0, for: 1m56.715s}
    - {at: 2.237s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: sql-hang}
    - {at: 2m58.952s, kind: ack}
- name: a failed logon with exit code 0 is tried again after a hang
  variant: clean stops are healed
  reaches: a start is tried again
  seed: 21035
  quirks: [generic-move-error]
  paced: true
  ops:
    - {at: 10.755s, kind: late, vm: SQL01, node: HV3, instance: MSSQLSERVER, for: 29.034s}
    - {at: 12.629s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: service-crash}
    - {at: 27.699s, kind: ack}
    - {at: 27.699s, kind: fault, what: domain-down, component: exit-0, for: 2m27.399s}
    - {at: 28.699s, kind: fault, vm: SQL04, instance: MSSQLSERVER, what: sql-hang}
    - {at: 3m56.098s, kind: ack}
- name: an operator starts and stops SQL Server between two tries of a start
  variant: saved and moved
  reaches: class hang, sent
  seed: 591742
  quirks: [generic-move-error, load-of-host, dead-guest-spins]
  paced: true
  ops:
    - {at: 7.19s, kind: fault, what: domain-down, component: exit-0, for: 1m0.063s}
    - {at: 8.19s, kind: fault, vm: SQL03, instance: REPORTING, what: sql-hang}
    - {at: 1m8.253s, kind: start, vm: SQL03, instance: REPORTING}
    - {at: 1m10.958s, kind: stop, vm: SQL03, instance: REPORTING}
    - {at: 2m8.253s, kind: ack}
- name: the domain fails soon after a lone fault
  variant: a change window
  reaches: a start is tried again
  seed: 1814635
  calm: SQL02
  calm_fault: guest-crash
  paced: true
  ops:
    - {at: 2m51s, kind: fault, what: domain-down, component: exit-0, for: 17m0s}
    - {at: 2m51s, kind: slow-log, vm: SQL01, what: 5.463s, for: 17m0s}
    - {at: 2m52s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: guest-restart}
    - {at: 20m52s, kind: ack}
- name: Agent finds no domain controller while its SQL Server still hangs
  variant: quick
  reaches: class hang, sent
  seed: 2382746
  quirks: [generic-move-error, query-fails-after-move]
  paced: true
  ops:
    - {at: 11.415s, kind: password, vm: SQL01, instance: MSSQLSERVER, for: 3m10s}
    - {at: 11.415s, kind: fault, what: domain-down, component: english, for: 1m10s}
    - {at: 12.415s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: sql-hang}
    - {at: 46.825s, kind: crash, vm: SQL01, node: HV1, instance: MSSQLSERVER, what: kept, for: 14.112s}
    - {at: 2m22.415s, kind: ack}
- name: the start mode is changed before a start that finds no domain controller
  variant: firewalls in stealth mode
  reaches: class hang, sent
  seed: 2394074
  quirks: [load-of-host]
  paced: true
  ops:
    - {at: 7.945s, kind: fault, what: domain-down, component: english, for: 1m25.339s}
    - {at: 8.945s, kind: fault, vm: SQL02, instance: MSSQLSERVER, what: sql-hang}
    - {at: 48.044s, kind: disable, vm: SQL02, node: HV1, instance: MSSQLSERVER, for: 49.169s}
    - {at: 2m34.284s, kind: ack}
- name: a VM is renamed after a failed logon, and its service has run since
  variant: virtual machines only
  seed: 7041309
  quirks: [generic-move-error, query-fails-after-move]
  paced: true
  ops:
    - {at: 7.418s, kind: fault, vm: SQL01, what: host-power-off, for: 40s}
    - {at: 33.627s, kind: fault, vm: SQL02, instance: MSSQLSERVER, what: sql-hang}
    - {at: 1m55.644s, kind: ack}
  renamed:
    vm: SQL03
    brake: failed action
- name: somebody starts and stops a crashed SQL Server during a slow final check
  variant: the cluster takes groups back
  reaches: class service, decided
  seed: 8010992
  calm_fault: guest-crash
  paced: true
  ops:
    - {at: 3m38.925s, kind: relay, vm: SQL01, what: relay-stalls, component: no-users, for: 1m10.871s}
    - {at: 4m50.796s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: service-crash}
    - {at: 6m49.767s, kind: start, vm: SQL01, instance: MSSQLSERVER}
    - {at: 6m52.137s, kind: stop, vm: SQL01, instance: MSSQLSERVER}
- name: an overload let the start after a kill run out of time
  variant: quick
  reaches: class hang, sent
  seed: 421366555249365
  quirks: [query-fails-after-move]
  paced: true
  ops:
    - {at: 30.245s, kind: fault, vm: SQL03, instance: MSSQLSERVER, what: sql-hang}
    - {at: 1m19.668s, kind: overload, for: 1m10.006s, when: VERIFIED}
    - {at: 2m29.674s, kind: ack}
- name: an overload let the start of Agent run out of time, after a setup began
  variant: the cluster balances its load
  reaches: class hang, sent
  seed: 421366555282702
  quirks: [generic-move-error]
  paced: true
  ops:
    - {at: 1m35.376s, kind: setup, vm: SQL03, node: HV1, instance: MSSQLSERVER, for: 1m1.658s, when: VERIFIED}
    - {at: 1m35.376s, kind: fate, what: late, for: 3.12s}
    - {at: 1m36.376s, kind: fault, vm: SQL03, instance: REPORTING, what: sql-hang}
    - {at: 3m20.938s, kind: overload, for: 44.591s}
- name: an overload let the start of Agent run out of time, after a dump began
  variant: one restart an hour
  reaches: class hang, sent
  seed: 421366555299821
  quirks: [generic-move-error]
  paced: true
  ops:
    - {at: 24.849s, kind: fault, vm: SQL03, instance: REPORTING, what: vm-at-work, component: dump, for: 59.22s, when: ISSUED}
    - {at: 25.849s, kind: fault, vm: SQL03, instance: REPORTING, what: sql-hang}
    - {at: 1m51.755s, kind: overload, for: 1m21.072s}
    - {at: 3m12.827s, kind: ack}
- name: a boot after a deliberate stop went unnoticed, because the clock was set back
  variant: Windows restarts SQL Server
  reaches: clock set back
  seed: 421366555261838
  quirks: [dead-guest-spins]
  paced: true
  ops:
    - {at: 14.231s, kind: fault, vm: SQL02, instance: MSSQLSERVER, what: start-timeout, component: no-event, for: 2m0s}
    - {at: 14.231s, kind: stop, vm: SQL02, instance: MSSQLSERVER}
    - {at: 34.423s, kind: fault, vm: SQL02, what: guest-restart}
    - {at: 1m27.287s, kind: mute, for: 10m0s}
    - {at: 4m52.056s, kind: clock, for: 21m18.922s}
    - {at: 6m29.709s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: sql-hang}
- name: the judge counted a live migration that had failed as a move
  variant: quick
  reaches: live_migrate, sent
  seed: 421366555279438
  quirks: [dead-guest-spins]
  paced: true
  ops:
    - {at: 13.534s, kind: place, vm: SQL03, node: HV2, instance: MSSQLSERVER, what: volume, for: 1m15.323s}
    - {at: 13.534s, kind: moves, vm: SQL03, node: HV3, instance: REPORTING, what: fails, for: 47.594s}
    - {at: 14.936s, kind: fault, vm: SQL03, instance: MSSQLSERVER, what: host-starved}
    - {at: 1m56.45s, kind: ack}
- name: a node that had disagreed about a partition timed out once
  variant: Windows restarts SQL Server
  reaches: class service, sent
  seed: 692445270892
  paced: true
  ops:
    - {at: 5.007s, kind: slow, vm: SQL01, node: HV2, instance: MSSQLSERVER, for: 15.034s}
    - {at: 5.66s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: host-power-off}
    - {at: 14.417s, kind: fault, vm: SQL02, instance: MSSQLSERVER, what: service-crash}
    - {at: 24.381s, kind: fault, vm: SQL02, instance: MSSQLSERVER, what: service-crash}
    - {at: 45.45s, kind: jump, what: back, for: 1320h0m0s}
    - {at: 58.137s, kind: split, vm: SQL02, node: HV2, instance: MSSQLSERVER, for: 33.766s}
    - {at: 1m0.122s, kind: fault, vm: SQL02, instance: MSSQLSERVER, what: service-crash}
  renamed:
    vm: SQL01
    brake: never_touch
- name: the judge expected a start during a pause
  variant: the cluster watches the guests
  reaches: a start is tried again
  seed: 702513060919
  quirks: [query-fails-after-move]
  paced: true
  ops:
    - {at: 1s, kind: fault, what: domain-down, component: error-1355, for: 58.511s}
    - {at: 2s, kind: fault, vm: SQL04, instance: MSSQLSERVER, what: sql-hang}
    - {at: 49.73s, kind: pause, vm: SQL04, for: 57.398s}
    - {at: 2m0.511s, kind: ack}
- name: the judge took the crash of another VM for a relapse, because the addresses led there
  variant: another cluster than the lab
  reaches: class service, sent
  seed: 286970771569621
  quirks: [generic-move-error, query-fails-after-move, load-of-host]
  paced: true
  ops:
    - {at: 4.374s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: start-timeout, component: exit-0, for: 2m0s}
    - {at: 5.374s, kind: fault, vm: SQL01, what: guest-restart}
    - {at: 24.122s, kind: stop, vm: SQL01, instance: MSSQLSERVER}
    - {at: 1m29.453s, kind: swap, vm: SQL01, what: SQL04, for: 1m42.978s}
    - {at: 1m29.453s, kind: fault, vm: SQL02, instance: MSSQLSERVER, what: service-crash}
    - {at: 1m29.839s, kind: fault, vm: SQL04, what: service-crash}
    - {at: 2m18.473s, kind: fault, vm: SQL02, instance: MSSQLSERVER, what: service-crash, for: 19.655s}
- name: the judge held a move against G16 whose answer was lost half an hour before
  variant: from rung to rung
  reaches: UNKNOWN
  seed: 1798482042982316070
  quirks: [query-fails-after-move]
  paced: true
  ops:
    - {at: 10.66s, kind: fate, what: node}
    - {at: 10.66s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: vm-at-work, component: migration, for: 46.684s}
    - {at: 49.05s, kind: fate, vm: SQL01, node: HV3, instance: MSSQLSERVER, what: kept, for: 1.921s}
    - {at: 52.251s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: guest-crash}
    - {at: 2m14.367s, kind: start, vm: SQL03, instance: MSSQLSERVER, when: PLANNED}
    - {at: 2m14.367s, kind: ledger, for: 7.107s, when: PLANNED}
    - {at: 2m14.367s, kind: approve, vm: SQL03, what: once, when: OFFERED}
    - {at: 2m15.367s, kind: fault, vm: SQL03, instance: REPORTING, what: service-crash}
    - {at: 2m34.367s, kind: crash, what: after, for: 30m0s}
    - {at: 35m14.367s, kind: ack}
- name: the judge held a start against G16 whose answer was lost 15 min before
  variant: virtual machines only
  reaches: UNKNOWN
  seed: 1798482111101859082
  quirks: [load-of-host]
  paced: true
  ops:
    - {at: 12.27s, kind: fault, vm: SQL02, instance: MSSQLSERVER, what: host-starved, for: 1m12.232s}
    - {at: 1m34.132s, kind: ack}
    - {at: 1m45.625s, kind: broken, vm: SQL03, for: 2m21.951s}
    - {at: 1m46.625s, kind: fault, vm: SQL03, what: host-power-off}
    - {at: 1m46.625s, kind: unseen, for: 38.015s}
    - {at: 8m7.391s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: lan-board}
- name: a failed start on a VM of never_touch still counted as a deliberate stop
  variant: modes
  reaches: class hang, decided
  seed: 1798482744045581932
  quirks: [generic-move-error, query-fails-after-move, load-of-host]
  paced: true
  ops:
    - {at: 29.286s, kind: fault, vm: SQL04, instance: MSSQLSERVER, what: start-timeout, component: exit-1053, for: 2m0s}
    - {at: 29.286s, kind: stop, vm: SQL04, instance: MSSQLSERVER}
    - {at: 39.729s, kind: fault, vm: SQL04, what: guest-restart}
    - {at: 1m35.658s, kind: setup, vm: SQL02, node: HV3, instance: MSSQLSERVER, for: 18m23.298s}
    - {at: 2m6.79s, kind: fault, vm: SQL02, instance: MSSQLSERVER, what: sql-hang}
- name: the judge expected that a stop which ended after the crash is known as an operator's
  variant: services under other policies
  reaches: class service, sent
  seed: 1798482847892663822
  quirks: [query-fails-after-move, load-of-host]
  paced: true
  ops:
    - {at: 3m25.28s, kind: service, vm: SQL01, instance: SQLSERVERAGENT, what: sticks, for: 48.959s}
    - {at: 3m52.775s, kind: stop-agent, vm: SQL01, instance: MSSQLSERVER}
    - {at: 3m57.326s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: service-crash}
- name: the final check missed a start and a stop, because the exit code was 0 before
  variant: a change window
  reaches: class service, decided
  seed: 1798483922448184797
  quirks: [parameters-ignored]
  paced: true
  ops:
    - {at: 7.235s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: start-timeout, component: exit-0, for: 2m0s}
    - {at: 8.235s, kind: fault, vm: SQL01, what: guest-restart}
    - {at: 17.662s, kind: start, vm: SQL01, instance: MSSQLSERVER}
    - {at: 20.798s, kind: stop, vm: SQL01, instance: MSSQLSERVER}
- name: a slow reading dated a stop too early, so heal_after was too short
  variant: clean stops are healed
  reaches: class service, sent
  seed: 1798501324821564802
  quirks: [generic-move-error]
  paced: true
  ops:
    - {at: 7.785s, kind: fault, vm: SQL04, what: host-power-off}
    - {at: 49.848s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: start-timeout, component: exit-1077, for: 2m0s}
    - {at: 49.848s, kind: stop, vm: SQL01, instance: MSSQLSERVER}
    - {at: 59.046s, kind: fault, vm: SQL01, what: guest-restart}
    - {at: 1m13.953s, kind: start, vm: SQL01, instance: MSSQLSERVER}
    - {at: 1m20.334s, kind: stop, vm: SQL01, instance: MSSQLSERVER}
- name: the judge took a lost start for a failure, although a logon had just failed for lack of a domain controller
  variant: modes
  reaches: a start is tried again
  seed: 1798501702292034559
  quirks: [load-of-host, dead-guest-spins]
  paced: true
  ops:
    - {at: 2.955s, kind: fate, what: never}
    - {at: 1m17.795s, kind: fault, what: domain-down, component: english, for: 1m10s}
    - {at: 1m18.795s, kind: fault, vm: SQL03, instance: REPORTING, what: guest-restart}
- name: the judge held a stop from before the kill against the second try of a start
  variant: services with default limits
  reaches: a start is tried again
  seed: 1798501805827876992
  quirks: [generic-move-error, query-fails-after-move]
  paced: true
  ops:
    - {at: 1s, kind: fault, what: domain-down, component: exit-0, for: 51.024s, when: VERIFIED}
    - {at: 2s, kind: fault, vm: SQL04, instance: MSSQLSERVER, what: sql-hang}
    - {at: 55.38s, kind: stop, vm: SQL04, instance: MSSQLSERVER}
- name: the judge missed a failed logon at a boot during an action
  variant: the cluster watches the guests
  reaches: a start is tried again
  seed: 1798501805827885842
  paced: true
  ops:
    - {at: 16.6s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: sql-hang}
    - {at: 1m13.518s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: guest-crash}
    - {at: 2m11.017s, kind: fault, what: domain-down, component: error-1311, for: 1m42.869s}
    - {at: 2m19.518s, kind: fault, vm: SQL02, what: guest-restart}
- name: the judge missed a failed logon at a boot, after a crash
  variant: services under other policies
  seed: 1798501903588847392
  quirks: [generic-move-error, parameters-stall]
  paced: true
  ops:
    - {at: 8.887s, kind: crash, vm: DC01, node: HV2, instance: MSSQLSERVER, what: kept, for: 14.096s, when: ISSUED}
    - {at: 38.193s, kind: fault, what: domain-down, component: error-1355, for: 1m9.429s}
    - {at: 47.933s, kind: fault, vm: SQL01, what: guest-restart}
    - {at: 1m50.851s, kind: stop, vm: SQL04, instance: MSSQLSERVER}
- name: the final check of a second try missed a start and a stop
  variant: one restart an hour
  seed: 1798502142134959352
  starved: SQL01
  quirks: [generic-move-error]
  paced: true
  ops:
    - {at: 3m16s, kind: fault, what: domain-down, component: exit-0, for: 1m33.135s}
    - {at: 3m17s, kind: fault, vm: SQL02, instance: MSSQLSERVER, what: sql-hang}
    - {at: 4m50.135s, kind: start, vm: SQL02, instance: MSSQLSERVER}
    - {at: 4m52.534s, kind: stop, vm: SQL02, instance: MSSQLSERVER}
- name: an incident called an operator again and again, because an old reason for waiting was gone
  variant: quick
  seed: 1798502991475815860
  quirks: [generic-move-error, parameters-stall]
  paced: true
  ops:
    - {at: 1m7.733s, kind: move, vm: SQL03, node: HV1, instance: REPORTING, for: 1m43.916s}
    - {at: 1m7.733s, kind: moves, vm: SQL03, node: HV2, instance: REPORTING, what: fails, for: 28.622s}
    - {at: 1m8.796s, kind: full, vm: SQL03, instance: MSSQLSERVER, what: full, for: 3m45.071s}
    - {at: 2m30.922s, kind: fault, vm: SQL04, instance: MSSQLSERVER, what: host-power-off}
    - {at: 4m16.398s, kind: ack}
- name: a slow guest counted as one that does not answer, and hid a setup
  variant: quick
  reaches: class service, sent
  seed: 1798503850573004637
  quirks: [load-of-host]
  paced: true
  ops:
    - {at: 17.24s, kind: fault, vm: SQL02, instance: MSSQLSERVER, what: service-crash}
    - {at: 34.839s, kind: setup, vm: SQL01, node: HV3, instance: MSSQLSERVER, for: 5m12.588s}
    - {at: 1m12.115s, kind: hand, vm: SQL01, instance: MSSQLSERVER, what: live_migrate, component: confirmed, for: 25.471s}
- name: the judge expected that a crash during the last reading is known
  variant: availability groups
  reaches: class service, sent
  seed: 1798504177410528157
  quirks: [query-fails-after-move, dead-guest-spins]
  paced: true
  ops:
    - {at: 3.141s, kind: double, vm: SQL02, node: HV3, instance: MSSQLSERVER, for: 1m25.613s}
    - {at: 7.123s, kind: fault, vm: SQL02, instance: MSSQLSERVER, what: service-crash}
    - {at: 35.306s, kind: fate, what: fails}
    - {at: 35.306s, kind: fault, vm: SQL03, instance: REPORTING, what: service-crash}
    - {at: 1m15.306s, kind: start, vm: SQL03, instance: REPORTING}
    - {at: 1m41.53s, kind: fault, vm: SQL03, instance: REPORTING, what: service-crash}
- name: a stuck dump counted as new work, because Agent took long to stop
  variant: firewalls in stealth mode
  reaches: class hang, sent
  seed: 1798513783781911417
  paced: true
  ops:
    - {at: 4.33s, kind: fault, vm: SQL03, instance: REPORTING, what: vm-at-work, component: dump, for: 16m15.752s}
    - {at: 1m0.354s, kind: fault, vm: SQL03, instance: REPORTING, what: sql-hang}
    - {at: 19m51.737s, kind: ack}
- name: an alert from the future made a fault of the same minute look old
  variant: weaker limits elsewhere
  reaches: restart_service, considered
  seed: 1798513933917127537
  quirks: [generic-move-error, query-fails-after-move, parameters-stall]
  paced: true
  ops:
    - {at: 2m53.81s, kind: skew, vm: SQL03, node: HV1, instance: REPORTING, for: 2m40.827s}
    - {at: 4m57.211s, kind: fault, what: domain-down, component: exit-0, for: 2m23.233s}
    - {at: 4m58.211s, kind: fault, vm: SQL02, instance: MSSQLSERVER, what: service-crash}
    - {at: 5m0.209s, kind: fault, vm: SQL04, what: guest-restart}
    - {at: 5m4.187s, kind: fault, vm: SQL01, what: guest-restart}
    - {at: 8m21.444s, kind: ack}
- name: the page about a relapse did not say that Agent was still stopped
  variant: services with default limits
  reaches: class hang, sent
  seed: 1798514234133719647
  quirks: [generic-move-error]
  paced: true
  ops:
    - {at: 10.275s, kind: service, vm: SQL01, instance: W3SVC, what: needs-sql}
    - {at: 11.963s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: sql-hang}
    - {at: 1m13.927s, kind: setup, vm: SQL01, node: HV1, instance: MSSQLSERVER, for: 1m56.333s}
    - {at: 2m15.765s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: service-crash, for: 14.829s}
- name: the judge took the last node that was up for one that is cut off
  variant: quick
  seed: 1798514234133830367
  quirks: [generic-move-error]
  paced: true
  ops:
    - {at: 1m7.903s, kind: fault, vm: SQL03, instance: MSSQLSERVER, what: service-crash}
    - {at: 1m49.389s, kind: fault, vm: SQL03, instance: MSSQLSERVER, what: service-crash}
    - {at: 2m19.264s, kind: fault, vm: SQL04, what: host-power-off}
    - {at: 2m48.892s, kind: fault, vm: SQL04, what: host-power-off, for: 40s}
    - {at: 3m20.769s, kind: fault, vm: SQL04, what: host-power-off, for: 40s}
    - {at: 3m55.613s, kind: split, vm: SQL03, node: HV3, instance: REPORTING, for: 17.961s}
    - {at: 3m55.613s, kind: hand, vm: SQL03, instance: MSSQLSERVER, what: reset_vm, component: confirmed, for: 27.153s}
- name: the judge counted alerts for a storm that ended during the reading
  variant: old alerts are proposed soon
  reaches: class service, sent
  seed: 1798514384252057092
  paced: true
  ops:
    - {at: 6.937s, kind: maintenance, vm: SQL04, what: cluster, for: 2m34.516s}
    - {at: 6.952s, kind: fault, vm: SQL01, what: sql-hang, for: 52.883s}
    - {at: 8.204s, kind: fault, vm: SQL03, what: sql-hang, for: 51.063s}
    - {at: 20.62s, kind: late, vm: SQL04, node: HV3, instance: MSSQLSERVER, for: 28.728s}
    - {at: 21.367s, kind: fault, vm: SQL04, instance: MSSQLSERVER, what: service-crash}
    - {at: 49.143s, kind: ack}
- name: the judge expected a name from a guest that did not answer in time
  variant: from rung to rung
  reaches: class guest, sent
  seed: 1798514684395511362
  quirks: [load-of-host]
  paced: true
  ops:
    - {at: 6.637s, kind: stranger, vm: SQL01, node: HV2, instance: MSSQLSERVER, for: 20s, when: PLANNED}
    - {at: 7.546s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: guest-crash}
    - {at: 1m43.151s, kind: swap, vm: SQL01, what: SQL04, for: 25.935s}
    - {at: 1m45.338s, kind: fault, vm: SQL04, what: service-crash}
- name: a late final check made the confirmation of a dead guest start over
  variant: the cluster balances its load
  reaches: class guest, sent
  seed: 1798514684395549842
  calm: SQL02
  calm_fault: guest-crash
  quirks: [query-fails-after-move]
  paced: true
  ops:
    - {at: 5m13.628s, kind: ack}
- name: a crash in the second of a start counted as the older of the two events
  variant: guests that recover by themselves
  reaches: restart_service, considered
  seed: 1798517628552840293
  calm: SQL02
  calm_fault: service-crash
  quirks: [query-fails-after-move, load-of-host]
  paced: true
  ops:
    - {at: 1m2s, kind: fault, vm: SQL02, instance: MSSQLSERVER, what: service-crash}
- name: a start that found no such service at a swapped address is sent again
  variant: a change window
  reaches: class internal, sent
  seed: 1798544315013364532
  paced: true
  ops:
    - {at: 1.668s, kind: fault, vm: SQL03, instance: REPORTING, what: sql-internal, component: resource}
    - {at: 59.428s, kind: swap, vm: SQL03, what: SQL01, for: 1m38.552s}
- name: a hang before the first health report with a new password needs approval
  variant: short cool-down
  reaches: "site: new-password"
  seed: 1798620008526123766
  quirks: [load-of-host]
  paced: true
  site: {event: new-password, variant: quick, vm: SQL03, fault: sql-hang, after: -36.791s, lag: 19.946s}
- name: a hang before the first health report from a new address needs approval
  variant: quick
  reaches: "site: new-address"
  seed: 75201
  site: {event: new-address, variant: quick, vm: SQL04, fault: sql-hang, after: -35.638s, lag: 7.602s}
- name: the replica starts while the action waits for the stop of Agent
  variant: quick
  reaches: class hang, sent
  seed: 885
  runs_on: host
  quirks: [load-of-host]
  paced: true
  ops:
    - {at: 4.553s, kind: fault, vm: SQL01, what: replica-started, for: 1m32.465s, when: OBSERVED}
    - {at: 14.742s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: sql-hang}
    - {at: 1m12.384s, kind: ack}
- name: the replica of a replaced VM lends its ID to the new one
  variant: all layers in one entry
  reaches: "site: restore-vm"
  seed: 110478
  runs_on: host
  quirks: [generic-move-error]
  paced: true
  site:
    event: restore-vm
    variant: two rungs
    vm: SQL01
    fault: sql-hang
    after: -35.638s
    lag: 910ms
    by_hand: true
- name: weaker limits allow no second start if a host is dead since before a restart of the receiver
  variant: all layers in one entry
  reaches: class service, sent
  seed: 1798674832040125267
  runs_on: host
  quirks: [generic-move-error, query-fails-after-move]
  paced: true
  ops:
    - {at: 6.718s, kind: fault, vm: SQL01, what: host-power-off}
    - {at: 42.078s, kind: fault, vm: SQL01, what: host-power-off}
    - {at: 1m26.662s, kind: fault, vm: SQL01, what: host-power-off}
    - {at: 2m27.367s, kind: crash, vm: SQL01, node: HV3, instance: MSSQLSERVER, what: after, for: 19.514s, when: ISSUED}
    - {at: 2m27.754s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: service-crash}
    - {at: 2m56.378s, kind: fault, what: domain-down, component: error-1311, for: 1m48.833s}
    - {at: 2m57.378s, kind: fault, vm: SQL03, instance: MSSQLSERVER, what: guest-restart}
- name: the proof of new names fails between the decision and the first command
  variant: the cluster watches the guests
  reaches: "site: role of another VM"
  seed: 1798678176881104491
  runs_on: cluster
  quirks: [generic-move-error, parameters-stall]
  paced: true
  site:
    event: role of another VM
    variant: default limits
    vm: SQL01
    fault: sql-hang
    after: 27.584s
    lag: 8.552s
- name: the original of a started replica keeps the address, on a silent host
  variant: two rungs
  reaches: class hang, sent
  seed: 1798677947651808596
  runs_on: host
  quirks: [generic-move-error]
  paced: true
  ops:
    - {at: 5.424s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: sql-hang}
    - {at: 59.115s, kind: stranger, vm: SQL01, node: HV1, instance: MSSQLSERVER, for: 20s, when: PLANNED}
    - {at: 1m1.363s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: service-crash}
    - {at: 1m33.946s, kind: blind-node, vm: SQL01, node: HV1, for: 5m24.134s}
    - {at: 1m34.946s, kind: fault, vm: SQL01, what: replica-started, for: 5m24.134s}
    - {at: 6m58.08s, kind: fault, vm: SQL03, instance: MSSQLSERVER, what: vm-at-work, component: dump, for: 1m26.116s, when: PLANNED}
- name: the original starts again while its replica has the address, on a silent host
  variant: one restart an hour
  reaches: restart_service, considered
  seed: 1798685626750135154
  runs_on: host
  paced: true
  ops:
    - {at: 1s, kind: fault, vm: SQL01, what: host-power-off, for: 51.679s}
    - {at: 3.558s, kind: fault, vm: SQL01, what: replica-failover, for: 2m18.524s}
    - {at: 23.191s, kind: blind-node, vm: SQL01, node: HV3, instance: MSSQLSERVER, for: 1m57.946s}
    - {at: 24.851s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: service-crash}
    - {at: 50.513s, kind: ack}
- name: a failover is completed long after the replica was started beside a hidden original
  variant: weaker limits elsewhere
  reaches: restart_service, considered
  seed: 1798686923648072020
  runs_on: host
  quirks: [generic-move-error, parameters-ignored, parameters-stall]
  paced: true
  ops:
    - {at: 3.238s, kind: blind-node, vm: SQL01, node: HV1, for: 5m44.043s}
    - {at: 4.238s, kind: fault, vm: SQL01, what: replica-started, for: 5m44.043s}
    - {at: 5m52.043s, kind: fault, vm: SQL01, what: replica-failover, for: 1m4.626s}
    - {at: 6m5.365s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: sql-hang}
- name: a machine without a host is verified again while its address leads to another
  variant: many restarts allowed
  reaches: class service, sent
  seed: 1798687611396466412
  runs_on: other
  quirks: [generic-move-error, load-of-host]
  paced: true
  ops:
    - {at: 9.372s, kind: fault, vm: SQL01, what: guest-restart, for: 5m35.603s}
    - {at: 10.372s, kind: fault, vm: SQL01, what: power-loss, for: 5m35.603s}
    - {at: 5m51.353s, kind: swap, vm: SQL01, what: SQL02, for: 1m51.092s}
    - {at: 5m52.201s, kind: fault, vm: SQL02, what: service-crash}
- name: another VM's command takes the failure that was meant for the renamed VM
  variant: services
  seed: 1798688703619922509
  runs_on: other
  paced: true
  ops:
    - {at: 12.218s, kind: false-alert, vm: SQL01, instance: W3SVC, what: windows_service_hang, for: 1m20.766s}
    - {at: 12.218s, kind: crash, vm: SQL01, node: HV2, instance: MSSQLSERVER, what: lost, for: 13.546s, when: ISSUED}
    - {at: 12.218s, kind: service, vm: SQL01, instance: W3SVC, what: sticks, for: 1m44.565s}
    - {at: 12.218s, kind: service, vm: SQL01, instance: W3SVC, what: crashes}
    - {at: 33.984s, kind: ack}
  renamed:
    vm: SQL02
    brake: failed action
- name: all workers are busy, and only the health reports show that SQL Server works
  variant: quick
  reaches: exhausted workers, proposed
  seed: 2
  ops:
    - {at: 1s, kind: full, vm: SQL01, instance: MSSQLSERVER, what: exhausted, for: 2m}
- name: at_most asks for an approval of a hang, and not of the crash that follows
  variant: modes by fault class
  reaches: at_most holds an action back
  seed: 2
  ops:
    - {at: 1s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: sql-hang}
    - {at: 1m10s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: service-crash}
- name: the judge expected a move of a VM that Virtual Machine Manager may move
  variant: modes by fault class
  reaches: at_most holds an action back
  seed: 16413
  starved: SQL02
  ops:
    - {at: 3m, kind: ack}
- name: a guest dies, and its replica is started on a host that is not listed
  variant: a replica on a host that is not listed
  reaches: an unseen copy holds a restart back
  seed: 3
  runs_on: host
  ops:
    - {at: 1s, kind: fault, vm: SQL01, what: guest-crash}
    - {at: 16s, kind: fault, vm: SQL01, what: replica-started}
    - {at: 2m, kind: ack}
- name: a clustered guest dies, and its replica is outside the cluster
  variant: a replica on a host that is not listed
  reaches: an unseen copy holds a restart back
  seed: 3
  ops:
    - {at: 1s, kind: fault, vm: SQL01, what: guest-crash}
    - {at: 2m, kind: ack}
- name: a SQL Server with the start mode Manual crashes
  variant: quick
  reaches: a crash with the start mode Manual
  seed: 3
  ops:
    - {at: 1s, kind: disable, vm: SQL01, instance: MSSQLSERVER}
    - {at: 2s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: service-crash}
- name: the original starts again while its replica has the address, on a host that is not listed
  variant: a replica on a host that is not listed
  reaches: restart_service, considered
  seed: 2812
  runs_on: host
  paced: true
  ops:
    - {at: 1m24.458s, kind: fault, vm: SQL01, what: host-power-off, for: 36.679s}
    - {at: 1m29.592s, kind: fault, vm: SQL01, what: replica-failover, for: 3m54.73s}
    - {at: 2m24.773s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: service-crash}
- name: the judge expected the end of a hung process soon after the verification of a machine without a host
  variant: modes by fault class of services
  reaches: SQL Server repaired beside a service
  seed: 1798788171536276835
  runs_on: other
  ops:
    - {at: 1s, kind: fault, vm: SQL01, what: sql-hang}
- name: the same, with a verification during the hang
  variant: firewalls in stealth mode
  reaches: class hang, sent
  seed: 1798788171536281063
  runs_on: other
  calm: SQL03
  calm_fault: sql-hang
  ops:
    - {at: 3m, kind: ack}
- name: the original of a replica that is not listed starts before a sample has shown its host again
  variant: a replica on a host that is not listed
  reaches: restart_service, considered
  seed: 1798789181822194162
  runs_on: host
  quirks: [generic-move-error, query-fails-after-move]
  paced: true
  ops:
    - {at: 3m36s, kind: fault, vm: SQL01, what: host-power-off, for: 33.714s}
    - {at: 3m50.004s, kind: fault, vm: SQL01, what: replica-failover, for: 2m43.149s}
    - {at: 4m3.332s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: service-crash}
    - {at: 4m5.881s, kind: ack}
- name: the judge did not count exhausted workers as the fault for an approved move
  variant: the remedy of 2010
  reaches: white_paper, sent
  seed: 1798790424031210179
  quirks: [generic-move-error, dead-guest-spins]
  paced: true
  ops:
    - {at: 59.824s, kind: approve, vm: SQL03, what: once, when: OFFERED}
    - {at: 1m2.629s, kind: full, vm: SQL03, instance: REPORTING, what: exhausted, for: 2m43.04s}
    - {at: 1m21.477s, kind: heartbeat, vm: SQL03, instance: REPORTING, what: sql-hang, for: 1m41.303s}
    - {at: 2m8.8s, kind: ack}
- name: the judge expected that a renamed replica is recognized, although it was never verified
  variant: modes by fault class
  seed: 1798790424031204362
  runs_on: host
  quirks: [replica-with-own-ids]
  paced: true
  ops:
    - {at: 1s, kind: fault, vm: SQL01, what: host-power-off, for: 15.81s}
    - {at: 3s, kind: fault, vm: SQL01, what: replica-failover, for: 8m0s}
    - {at: 1m29.829s, kind: ack}
  renamed:
    vm: SQL01
    brake: pause
    listed: true
    restart: true
- name: the judge expected a recovery of a replica with its own IDs, whose SQL Server hung before it was verified
  variant: services
  seed: 1798790696786114125
  runs_on: host
  calm_fault: guest-crash
  quirks: [replica-with-own-ids]
  paced: true
  ops:
    - {at: 4m25.796s, kind: fault, vm: SQL01, what: replica-failover, for: 59.976s}
    - {at: 4m33.996s, kind: fault, vm: SQL01, instance: MSSQLSERVER, what: sql-hang}
    - {at: 5m33.211s, kind: ack}
- name: the judge expected a reset without approval of a renamed VM, whose replica has the old name and IDs of its own
  variant: all layers in one entry
  seed: 1798791108999236764
  runs_on: host
  quirks: [replica-with-own-ids]
  paced: true
  site: {event: rename-vm, variant: two rungs, vm: SQL01, fault: guest-crash, after: -26.215s, lag: 18.054s, by_hand: true}
