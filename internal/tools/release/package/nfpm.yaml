# What the packages for Debian and RPM install, and where. The paths count from a folder with the files of the archive.
name: hypervigil
arch: ${ARCH}
version: ${VERSION}
version_schema: none
section: admin
priority: optional
license: Apache-2.0
homepage: https://github.com/hypervigil/hypervigil
maintainer: The Hypervigil authors <hypervigil@users.noreply.github.com>
description: |
  Recovery of SQL Server in virtual machines of a Hyper-V failover cluster
  An exporter monitors SQL Server, guests, hosts and the cluster; a webhook receiver for Alertmanager checks each alert and runs
  the smallest recovery action that is safe. The program hypervigil contains both, with Prometheus and Alertmanager.
contents:
  - {src: ./hypervigil, dst: /usr/bin/hypervigil, file_info: {mode: 0755}}
  - {src: ./hypervigil-exporter, dst: /usr/bin/hypervigil-exporter, file_info: {mode: 0755}}
  - {src: ./hypervigil-receiver, dst: /usr/bin/hypervigil-receiver, file_info: {mode: 0755}}
  - {src: ./hypervigilctl, dst: /usr/bin/hypervigilctl, file_info: {mode: 0755}}
  - {src: ./systemd/hypervigil.service, dst: /usr/lib/systemd/system/hypervigil.service, file_info: {mode: 0644}}
  - {src: ./systemd/hypervigil-exporter.service, dst: /usr/lib/systemd/system/hypervigil-exporter.service, file_info: {mode: 0644}}
  - {src: ./systemd/hypervigil-receiver.service, dst: /usr/lib/systemd/system/hypervigil-receiver.service, file_info: {mode: 0644}}
  - {src: ./systemd/hypervigil.default, dst: /etc/default/hypervigil, type: config|noreplace, file_info: {mode: 0644}}
  - {src: ./systemd/hypervigil-exporter.default, dst: /etc/default/hypervigil-exporter, type: config|noreplace, file_info: {mode: 0644}}
  - {src: ./systemd/hypervigil-receiver.default, dst: /etc/default/hypervigil-receiver, type: config|noreplace, file_info: {mode: 0644}}
  - {dst: /etc/hypervigil, type: dir, file_info: {mode: 0755}}
  - {dst: /usr/share/doc/hypervigil, type: dir, file_info: {mode: 0755}}   # RPM removes only folders that are listed
  - {dst: /usr/share/hypervigil, type: dir, file_info: {mode: 0755}}
  - {src: ./LICENSE, dst: /usr/share/doc/hypervigil/copyright, file_info: {mode: 0644}}
  # Not in /usr/share/doc, which minimal systems leave out.
  - {src: ./THIRD-PARTY-LICENSES.txt, dst: /usr/share/hypervigil/THIRD-PARTY-LICENSES.txt, file_info: {mode: 0644}}
  - {src: ./README.md, dst: /usr/share/hypervigil/README.md, file_info: {mode: 0644}}
  - {src: ./CHANGELOG.md, dst: /usr/share/hypervigil/CHANGELOG.md, file_info: {mode: 0644}}
  - {src: ./BENCHMARKS.md, dst: /usr/share/hypervigil/BENCHMARKS.md, file_info: {mode: 0644}}
  - {src: ./hypervigil.example.yml, dst: /usr/share/hypervigil/hypervigil.example.yml, file_info: {mode: 0644}}
  - {src: ./docs, dst: /usr/share/hypervigil/docs, type: tree}
  - {src: ./scenarios, dst: /usr/share/hypervigil/scenarios, type: tree}   # examples for "hypervigil-lab drill"
  - {src: ./dashboards, dst: /usr/share/hypervigil/dashboards, type: tree}
  - {src: ./rules, dst: /usr/share/hypervigil/rules, type: tree}
scripts:
  postinstall: ./package/postinstall.sh
  preremove: ./package/preremove.sh
  postremove: ./package/postremove.sh
overrides:
  deb:
    depends: [passwd]
  rpm:
    depends: [/usr/sbin/useradd]   # the package that has it is called otherwise on SUSE
# The default, level 9, takes five times as long and saves less than 2 %.
deb:
  compression: gzip:6
rpm:
  compression: gzip:6
  buildhost: localhost   # the default is this machine's name, and the same commit has to give the same bytes
