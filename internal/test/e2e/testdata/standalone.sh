#!/bin/sh
# Follows the start pages on Debian: the one program heals a crash, and its ledger survives a change to the four programs and back.
# debian.sh describes the arguments.
set -eu
here=$(dirname "$0") prometheus=http://127.0.0.1:9878/prometheus
. "$here/debian.sh"
file=$root/etc/hypervigil/hypervigil.yml
docs=$(dirname "$manual")/..
install=$docs/start/linux.md mail=$docs/start/mail-and-console.md allow=$docs/start/allow-recovery.md

# follow PAGE TEXT runs the block with the text as printed.
follow() {
	commands=$(block "$1" "$2")
	say "$commands"
	inside sh -ec "$(printf '%s\n' "$commands" | for_lab)" || die "the block with: $2"
	echo "$1 $(echo "$commands" | cksum)" >>"$logs/followed"
}

remembers() { inside hypervigil incidents | grep SQL02; }

follow "$install" 'apt install'
accounts
inside sh -c 'chown root:root /etc/hypervigil/*.pass && chmod 600 /etc/hypervigil/*.pass' # the page has to change that
follow "$install" discover
monitored "$file"

# The service can read what root can read, and preflight notices if not.
preflight() { inside hypervigil preflight >"$logs/preflight.log"; }
chmod 600 "$root/etc/hypervigil/sql.pass"
! preflight || die 'preflight does not notice that the service cannot read sql.pass'
inside sh -c "$(grep 'chgrp hypervigil /etc/hypervigil/sql.pass' "$logs/preflight.log")"
preflight || die 'preflight still finds an error'

say 'set up mail and the console'
add_mail "$mail" "$file"
follow "$mail" 'console share' >"$logs/share.log"
follow "$mail" 'notify test'

say 'allow actions'
wait_for 'Hypervigil is ready' curl -fsS http://127.0.0.1:9878/-/ready
follow "$allow" report
allow_actions "$file"
follow "$allow" reload
heals
follow "$allow" explain
link_opens_incident
followed "$install" sh
followed "$mail" sh
followed "$allow" sh
well() { inside hypervigil status --output nagios; }
wait_for 'the incident is closed, and the Nagios line is OK' well

say 'change to the four programs'
with_prometheus "$root"
cp "$file" "$logs/standalone.yml"
sed -i '/^standalone:/d; /^notify:/,$d; s|^receiver:.*|&\n  webhook: {token_file: ./webhook.token}\n  alertmanagers: ["http://127.0.0.1:9093"]|' "$file"
follow "$manual" 'generate all --config'
wait_for 'the exporter runs' listens 9877
wait_for 'the receiver has the incident' remembers

say 'change back'
cp "$logs/standalone.yml" "$file"
follow "$manual" 'disable --now hypervigil-exporter'
wait_for 'the one program runs' ask 'mssql_up'
wait_for 'it has the incident' remembers
! listens 9877 || die 'the exporter still runs'
! inside hypervigil status | grep Paused || die 'Hypervigil takes its ledger for lost'

inside apt purge hypervigil
! listens 9878 || die 'the service still runs'
say 'a system without Hypervigil'
