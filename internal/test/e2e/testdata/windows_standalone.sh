#!/bin/sh
# Follows the start pages under Wine: the one program heals a crash as a service. windows.sh describes the arguments.
set -eu
archive=$1 bin=$2 page=$3/start/windows.md guide=$3/guides/one-program.md logs=$4
mail=$3/start/mail-and-console.md allow=$3/start/allow-recovery.md
here=$(cd "$(dirname "$0")" && pwd) prometheus=http://127.0.0.1:9878/prometheus
. "$here/follow.sh"
# A Windows of its own: Wine saves its registry late, so that of windows.sh may still have services.
export WINEPREFIX="$logs/windows"
mkdir "$WINEPREFIX"
sh "$here/wine/install.sh"
c=$WINEPREFIX/drive_c
data=$c/ProgramData/Hypervigil

# follow PAGE TEXT runs the block with the text as printed, in a new PowerShell with the user's profile.
follow() {
	commands=$(block "$1" "$2")
	printf '%s\n' "${profile:-}" "$commands" | for_lab | tee "$logs/commands.ps1"
	LOGS=$logs pwsh -NoProfile -NonInteractive -File "$here/wine/windows.ps1" "$logs/commands.ps1" </dev/null || die "the block with: $2"
	echo "$1 $(cksum <"$logs/commands.ps1")" >>"$logs/followed"
}

ip link set lo up
start_lab "$bin/hypervigil-lab" "$logs/lab"
wineserver -p # as in windows.sh
wineboot >"$logs/wine.log" 2>&1
unzip -qo "$archive" -d "$c/Downloads"
cd "$c"/Downloads/hypervigil-*

follow "$page" New-Item
cp "$logs"/lab/*.pass "$data/"
sed "s|\"$logs/lab/\\(.*\\)\"|./\\1|" "$HYPERVIGIL_LAB_CREDENTIALS" >"$data/credentials.yml"
follow "$page" install.ps1
monitored "$data/hypervigil.yml"
follow "$page" Set-Alias
followed "$page" powershell
profile=$(block "$page" Set-Alias)

say 'set up mail and the console'
add_mail "$mail" "$data/hypervigil.yml"
follow "$mail" 'console share' >"$logs/share.log"
follow "$mail" 'notify test'
followed "$mail" sh

say 'allow actions'
wait_for 'Hypervigil is ready' curl -fsS http://127.0.0.1:9878/-/ready
follow "$allow" report
allow_actions "$data/hypervigil.yml"
follow "$allow" reload
heals
follow "$allow" explain
followed "$allow" sh
link_opens_incident
wine 'C:\Program Files\Hypervigil\hypervigil.exe' incidents | grep SQL02 || die 'there is no incident'
[ -s "$data/ledger/ledger.db" ] || die 'the ledger is not in its usual folder'
wait_for 'the history is written' ask 'min(hypervigil_data_written{part="history"}) == 1'

follow "$guide" 'service remove'
! listens 9878 || die 'the service still runs'
say 'a system without Hypervigil'
