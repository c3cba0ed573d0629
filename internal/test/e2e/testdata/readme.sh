#!/bin/sh
# readme.sh BIN README LOGS follows "Your first recovery" of README. BIN has hypervigil and the lab. The lab's accounts take the place of
# kinit, which TestTheCommandsOfREADME covers.
set -eu
bin=$1 readme=$2 logs=$3
here=$(cd "$(dirname "$0")" && pwd) prometheus=http://127.0.0.1:9878/prometheus
. "$here/follow.sh"
page=$logs/steps.md
sed -n '/^## Your first recovery/,/^## /p' "$readme" >"$page"

# follow TEXT [FLAG] runs the block with the text as printed.
follow() {
	commands=$(block "$page" "$1")
	echo "$page $1" >>"$logs/followed"
	sh -ec "$(echo "$commands" | for_lab) ${2:-}" || die "the block with: $1"
}

ip link set lo up
start_lab "$bin/hypervigil-lab" "$logs/lab"
export HOME="$logs/home"
mkdir "$HOME"
cd "$HOME"
ln -s "$bin/hypervigil" .

follow serve "--credentials=$HYPERVIGIL_LAB_CREDENTIALS" >"$logs/serve.log" 2>&1 &
wait_for 'Hypervigil runs' listens 9878
monitored hypervigil.yml
add_mail "$page" hypervigil.yml
follow 'console share' >"$logs/share.log"
wait_for 'the test mail arrives' grep -i '^Subject:.*test' "$logs/mail.log"
wait_for 'Hypervigil is ready' curl -fsS http://127.0.0.1:9878/-/ready
allow_actions hypervigil.yml
follow reload
followed "$page" sh
heals
link_opens_incident
