name: Result of a trial on Windows
description: Report how Hypervigil behaved on real machines, even if everything worked.
title: "Trial on Windows: "
body:
  - type: markdown
    attributes:
      value: >
        [Test your cluster](https://github.com/hypervigil/hypervigil/blob/main/docs/guides/test-your-cluster.md) has the steps.
        This issue is public. Logs, the screen and the drill's own report contain the names of your machines.
  - type: input
    id: version
    attributes:
      label: Version of Hypervigil
      description: The first line of `hypervigil --version`.
    validations:
      required: true
  - type: input
    id: systems
    attributes:
      label: Versions and languages of Windows and SQL Server
      placeholder: Windows Server 2022 in German, SQL Server 2022 Express
    validations:
      required: true
  - type: dropdown
    id: runs-on
    attributes:
      label: SQL Server runs on
      multiple: true
      options:
        - a Windows machine without Hyper-V
        - a standalone Hyper-V host
        - a Hyper-V failover cluster
    validations:
      required: true
  - type: dropdown
    id: recovery
    attributes:
      label: Did Hypervigil start SQL Server after the crash?
      options:
        - It did
        - It did not
        - I did not get that far
    validations:
      required: true
  - type: textarea
    id: report
    attributes:
      label: Conformance report
      description: Attach `conformance\report.txt`. It contains no name, address or password.
  - type: textarea
    id: problems
    attributes:
      label: What did not work as the manual says?
      description: Name the step, and what it printed. Remove names and passwords first.
