# What the scripts that follow the manual have in common. Each runs as root in a network of its own, where the lab's hosts and guests have
# the standard ports of Windows. It sets $logs to a folder for log files, and $prometheus to the URL of Prometheus.

say() { printf '%s %s\n' "$(date +%T)" "$*"; }

die() {
	say "FAILED: $*"
	tail -n 30 "$logs"/*.log
	exit 1
} >&2

# wait_for WHAT COMMAND... repeats the command until it succeeds. The limit is for a machine that is very busy.
wait_for() {
	what=$1
	shift
	end=$(($(date +%s) + 240))
	until "$@" >"$logs/awaited.log" 2>&1; do
		[ "$(date +%s)" -lt "$end" ] || die "not within 4 min: $what"
		sleep 0.5
	done
	[ -z "$what" ] || say "$what"
}

# block PAGE TEXT prints the one block of code on a page that contains the text.
block() {
	text=$2 awk '
		/^ *```/ { if (open && index(code, ENVIRON["text"])) { found++; printf "%s", code } open = !open; code = ""; indent = index($0, "`"); next }
		open { code = code substr($0, indent) "\n" }
		END { exit found != 1 }' "$1" || die "$1 has none or several blocks with: $2"
}

# followed PAGE LANGUAGE fails unless each block of commands on a page is among those that the script has noted in $logs/followed.
followed() {
	[ "$(grep -F "$1 " "$logs/followed" | sort -u | wc -l)" = "$(grep -c "^ *\`\`\`$2" "$1")" ] || die "$1 has a block that this test does not follow"
}

# start_lab PROGRAM FOLDER starts the cluster, as Windows and SQL Server are installed.
start_lab() {
	"$1" serve --as-installed --delays=instant --dir="$2" >"$logs/lab.env" 2>"$logs/lab.log" &
	wait_for 'the simulated cluster runs' grep -q HYPERVIGIL_LAB_CREDENTIALS "$logs/lab.env"
	. "$logs/lab.env"
}

# for_lab puts a node of the lab into a command.
for_lab() { sed "s/hv1\.corp\.example/$HYPERVIGIL_LAB_NODE/"; }

query() { curl -fsS --data-urlencode "query=$1" "$prometheus/api/v1/query"; }

# ask QUERY succeeds if Prometheus has a result.
ask() { query "$1" | grep -q '"value"'; }

# listens PORT succeeds if a program on this server accepts connections. Exit code 7 is a connection that was refused.
listens() { curl -s -o /dev/null "http://127.0.0.1:$1/metrics" || [ $? != 7 ]; }

has_rules() { curl -fsS "$prometheus/api/v1/rules" | grep Hypervigil >/dev/null; }

# never_missed fails if Prometheus expects Hypervigil, and it does not run. An operator who took a break now would be paged.
never_missed() {
	has_rules 2>/dev/null || return 0
	wait_for '' listens 9877
	wait_for '' listens 9878
}

# monitored FILE waits until Prometheus has everything that hypervigil.yml lists.
monitored() {
	instances=$(grep -c 'instance:' "$1")
	wait_for "all $instances SQL Servers are monitored" ask "count(mssql_up == 1) == $instances"
	wait_for 'hosts, guests and the cluster are monitored' ask 'min(up{job!="node"}) == 1' # Debian's own file has a job for a node_exporter
}

# checked COMMAND... runs preflight until it could check everything.
checked() {
	all_checked() { "$@" >"$logs/preflight.log" && ! grep 'Not checked' "$logs/preflight.log"; }
	wait_for 'preflight has checked everything' all_checked "$@"
}

# unpaged [MATCHER] fails if an alert has paged somebody so far.
unpaged() {
	paged=$(query "count by (alertname) (count_over_time(ALERTS{alertstate='firing',severity=~'critical|warning',hypervigil!='',${1:-}}[1h]))")
	case $paged in
	*alertname*) die "false pages: $paged" ;;
	esac
}

starts() { curl -fsS "$HYPERVIGIL_LAB_CONTROL/counters" | grep -q 'Win32_Service.StartService'; }

# heals lets a SQL Server crash, and waits until it answers again.
heals() {
	unpaged
	say 'a SQL Server crashes'
	curl -fsS -d '{"fault":"service-crash","vm":"SQL02"}' "$HYPERVIGIL_LAB_CONTROL/faults"
	wait_for 'Hypervigil starts it again' starts
	wait_for 'it answers' ask "mssql_up{vm='SQL02'} == 1 and timestamp(mssql_up) > $(date +%s)"
}

# gone fails if Hypervigil runs, if Prometheus still knows it, or if it ever paged somebody about anything but the crash.
gone() {
	for port in 9877 9878 9879; do
		! listens "$port" || die "a service still listens on port $port"
	done
	wait_for 'Prometheus runs' curl -fsS "$prometheus/-/ready"
	! has_rules || die 'Prometheus still has the rules'
	unpaged "vm!='SQL02'"
}

# add_mail PAGE FILE starts a mail server without TLS, and adds the page's section notify for that server to hypervigil.yml.
add_mail() {
	perl "$here/smtp.pl" >"$logs/mail.log" 2>&1 &
	wait_for 'the mail server runs' grep -q listening "$logs/mail.log"
	block "$1" notify: | sed 's/mail\.corp\.example/127.0.0.1/; s/send_resolved: true/&, require_tls: false/' >>"$2"
}

# allow_actions FILE changes the two places that the manual names.
allow_actions() { sed -i 's/^    mode: observe/    mode: act/; s/standard: {mode: observe}/standard: {mode: act}/' "$1"; }

# mailed_link prints the first link to an incident in the mails. Quoted-printable breaks long lines.
mailed_link() { perl -0777 -ne 's/=\r?\n//g; m{https://mon1\.corp\.example:9443/incidents/[\w.%-]*\w} or exit 1; print $&' "$logs/mail.log"; }

# at_desk is a browser that reaches the server under another address than the local console has.
at_desk() {
	curl -sS --location --insecure --noproxy '*' --interface 127.0.0.3 --resolve mon1.corp.example:9443:127.0.0.2 \
		--cookie "$logs/cookies" --cookie-jar "$logs/cookies" --header 'Accept: text/html' "$@"
}

# shared LABEL prints a value that "console share" has printed into $logs/share.log.
shared() { tr -d '\r' <"$logs/share.log" | awk -v label="$1:" '$1 == label { print $2 }'; }

# link_opens_incident follows the link in the mail about the recovery: first to the sign-in, and from there to the incident.
link_opens_incident() {
	wait_for 'a mail reports the recovery' grep -i '^Subject:.*SQL02' "$logs/mail.log"
	wait_for 'it links to the incident' mailed_link
	link=$(mailed_link)
	at_desk --output "$logs/page.log" "$link"
	grep -q 'type="password"' "$logs/page.log" || die 'the link does not ask for a sign-in'
	! grep -q '<title>[^<]*SQL02' "$logs/page.log" || die 'the incident is shown without a sign-in'
	next=$(sed -n 's/.*name="next" value="\([^"]*\)".*/\1/p' "$logs/page.log")
	reached=$(at_desk --fail --output "$logs/page.log" --write-out '%{url_effective}' --data-urlencode "next=$next" \
		--data-urlencode "name=$(shared Name)" --data-urlencode "token=$(shared Password)" https://mon1.corp.example:9443/login) ||
		die 'the sign-in is refused'
	[ "$reached" = "$link" ] || die "the sign-in leads to $reached, want $link"
	grep -q '<title>[^<]*SQL02' "$logs/page.log" || die 'the page is not that of the incident'
	say 'the link opens the incident after a sign-in'
}
