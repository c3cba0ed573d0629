# Written by "hypervigilctl discover". Hypervigil monitors this cluster and sends no command to it (mode: observe).
#
# The names of the credentials say what each is for: reader (hosts, cluster and guests), sql (SQL Server),
# guest-reader (guests in another domain), operator and guest-operator (recovery actions); a name may have more in it,
# such as sql-monitor. The reader replaces what is missing. A single credential is used for everything.
#
# Check this file:           hypervigilctl config check hypervigil.yml
# After the cluster changed: hypervigilctl discover --update hypervigil.yml

credentials:
  reader: {username: r@CORP.EXAMPLE, keytab_file: /etc/hypervigil/reader.keytab, scheme: kerberos}   # ours
  sql: {username: hypervigil, password_file: /etc/hypervigil/sql.pass}

clusters:
  - name: hv-cl1
    mode: observe   # observe sends no command; act lets the policies decide
    reader: reader
    operator: reader
    guest_operator: reader
    # Give the operators accounts of their own before you allow recovery actions: docs/guides/accounts.md.
    winrm: http     # port 5985, as Windows is installed; Kerberos or NTLM encrypts each message
    nodes:
      - {name: HV1, addresses: [hv1.corp.example]}
      # The VMs of this node could not be read: it is down.
      #   Start it, and run discover again
      - {name: HV2, addresses: [hv2.corp.example]}
    virtual_machines:
      - name: CLB
        guest: {address: clb.corp.example}
        policy: observed
        sql_servers:
          # Failover cluster instance, under the VM that ran it. Only observed: its own cluster recovers it.
          - {instance: PAY, address: 'payfci.corp.example:1433', credential: sql}
      - name: SQL01
        group: SCVMM SQL01 Resources
        guest: {address: sql01.corp.example}
        sql_servers:
          - {instance: MSSQLSERVER, address: 'sql01.corp.example:1433', credential: sql}
          # Replica of availability groups. Do not use the listener's address: it hides a failed replica.
          - {instance: REPORTING, address: sql01.corp.example, credential: sql, tls: {verify: false}}
      # Not monitored (an update by discover renews these remarks):
      # - Because they accept no TCP/IP connections: SQL01/EXPRESS
      #   Enable TCP/IP in SQL Server Configuration Manager, and restart SQL Server
      # - Because WinRM does not answer: WEB01 (web01.corp.example), WEB02
      #   There, as an administrator: Enable-PSRemoting -Force
      # - Because the cluster does not keep them running: TEST on HV1
      # End of the remarks.
    # VMs without a SQL Server of their own, by their clustered roles. An alert reports those that are neither here nor above.
    other_vms: [CLA, DC01]

receiver:
  webhook: {token_file: ./webhook.token}   # the command "generate all" creates it
  # Change these URLs if Alertmanager and Prometheus run on another server.
  alertmanagers: ["http://127.0.0.1:9093"]
  prometheus: http://127.0.0.1:9090   # preflight checks its rules and scrape jobs
  # Outside of the cluster: Hypervigil sends no command while it cannot reach them.
  controls: ['tcp://10.0.0.1:53', 'tcp://10.0.0.2:53']
  policies:
    standard: {mode: observe}
    observed: {mode: observe}   # for failover cluster instances and new VMs: leave it as it is
