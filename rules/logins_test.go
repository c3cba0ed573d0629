package rules

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	amconfig "github.com/prometheus/alertmanager/config"
	"github.com/prometheus/alertmanager/dispatch"
	amlabels "github.com/prometheus/alertmanager/pkg/labels"
	"github.com/prometheus/common/model"
	prometheus "github.com/prometheus/prometheus/rules"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/sqlserver"
	"github.com/hypervigil/hypervigil/internal/config"
)

// failedLogin is a way in which every login fails, while Windows, its host and its cluster are healthy.
type failedLogin struct {
	reason dial.Reason
	state  sqlserver.ServerState
	up     string // the value of mssql_up; empty if it is absent
	// variant makes the row a further one for its reason and state.
	variant string
	// also adds series, and instead replaces the reason at some times.
	also    own
	instead at
	// only is the layer that the row needs.
	only config.Layer

	want outcome
	// onHyperV replaces want for a VM whose host is known.
	onHyperV outcome
}

// outcome is the one message that operators get. No recovery succeeds in these stories, so a recovery alert is followed by a page.
type outcome struct {
	alert, says string // says is a part of the summary
	// after is set if the message may take longer than urgentWithin. The runbook of the alert then has to contain because.
	after   time.Duration
	because string
}

const urgentWithin = 5 * time.Minute

func failedLogins() []failedLogin {
	var (
		unusable  = outcome{alert: "SQLServerFaultUnknown", says: "cannot be used, and no known fault explains it."}
		unchecked = outcome{alert: "SQLServerFaultUnknown", says: "cannot be checked, and may be down."}
		down      = outcome{alert: "SQLServerUnreachable", says: "is down"}
		cutOff    = outcome{"SQLServerUnreachable", "is down", 9 * time.Minute, "7 min for one of the guest, network or host"}
		starting  = outcome{"SQLServerFaultUnknown", "it is starting.", 11 * time.Minute, "A SQL Server that is starting gets 10 min."}
	)
	rejects := func(state string) outcome {
		return outcome{alert: "SQLServerFaultUnknown", says: "rejects logins: it is " + state + "."}
	}
	starved := own{
		series("mssql_server_diagnostics_state", onInstance("SQL01", "component", "resource", "state", "warning")...): is(1),
		series("hyperv_vm_cpu_ratio", "cluster", "hv-cl1", "vm", "SQL01", "node", "HV1"):                              is(1),
	}
	hangsAtTimes := func(t time.Duration) string {
		return during(0, 40*time.Second, string(dial.LoginTimeout), "")(t % (75 * time.Second))
	}
	return []failedLogin{
		{reason: dial.Refused, up: "0", want: down},
		{reason: dial.LoginTimeout, up: "0", want: down},
		{reason: dial.TLSTimeout, up: "0", want: down},
		{reason: dial.TCPTimeout, want: unusable, onHyperV: cutOff},
		{reason: dial.Unreachable, want: unusable, onHyperV: cutOff},
		{reason: dial.QueryTimeout, up: "0", want: unusable},
		{reason: dial.Protocol, up: "0", want: unusable},
		{reason: dial.NotRunning, up: "0", want: unusable},
		{reason: dial.Auth, state: sqlserver.StateRunning, want: outcome{alert: "HypervigilCredentialRefused", says: "rejects the account"}},
		{reason: dial.TLS, want: outcome{alert: "HypervigilCertificateRefused", says: "rejects the certificate"}},
		{reason: dial.WrongMachine, want: outcome{alert: "HypervigilWrongMachine", says: "leads to another machine"}},
		{reason: dial.DNS, want: unchecked},
		{reason: dial.Permission, state: sqlserver.StateRunning, want: unchecked},
		{reason: dial.Namespace, want: unchecked},
		{reason: dial.ProviderHung, want: unchecked},
		{reason: dial.Other, want: unchecked},
		{reason: dial.Other, state: sqlserver.StateRunning, up: "1", want: unchecked},
		{reason: dial.Other, state: sqlserver.StateStarting, up: "0", want: starting},
		{reason: dial.Other, state: sqlserver.StatePaused, up: "0", want: rejects("paused")},
		{reason: dial.Other, state: sqlserver.StateShuttingDown, up: "0", want: rejects("shutting down")},
		{reason: dial.Other, state: sqlserver.StateRestricted, up: "0", want: rejects("restricted")},
		{reason: dial.Other, state: sqlserver.StateExhausted, up: "0", want: rejects("exhausted")},
		{reason: dial.Other, state: sqlserver.StateExhausted, up: "1", variant: "only the query fails", want: rejects("exhausted")},
		{
			reason: dial.Other, state: sqlserver.StateExhausted, up: "0", variant: "with SQLServerStarved", also: starved,
			only: config.LayerHost, want: rejects("exhausted"),
		},
		{
			reason: dial.Other, state: sqlserver.StateExhausted, up: "0", variant: "with SQLServerInternalError", want: rejects("exhausted"),
			also: own{series("mssql_server_diagnostics_error_sets", onInstance("SQL01", "component", "resource")...): is(3)},
		},
		{
			reason: dial.Other, state: sqlserver.StateExhausted, up: "0", variant: "in turn with a hang", instead: hangsAtTimes,
			want: outcome{alert: "SQLServerFaultUnknown"},
		},
	}
}

// TestEveryFailedLoginIsHeardOf plays each reason and each state through all rules and through Alertmanager's routes and inhibitions.
func TestEveryFailedLoginIsHeardOf(t *testing.T) {
	t.Parallel()
	rows := failedLogins()
	for _, reason := range dial.Reasons() {
		if !slices.ContainsFunc(rows, func(r failedLogin) bool { return r.reason == reason }) {
			t.Errorf("the reason %s has no row in failedLogins", reason)
		}
	}
	for _, state := range sqlserver.ServerStates() {
		if !slices.ContainsFunc(rows, func(r failedLogin) bool { return r.state == state }) {
			t.Errorf("the state %s has no row in failedLogins", state)
		}
	}
	skipIfShort(t)
	site := newAlerting(t)
	for _, layer := range config.Layers() {
		for _, row := range rows {
			if row.only != "" && !layer.Has(row.only) {
				continue
			}
			want := row.want
			if row.onHyperV.alert != "" && layer.Has(config.LayerHost) {
				want = row.onHyperV
			}
			t.Run(strings.TrimSpace(fmt.Sprint(layer, "/", row.reason, " ", row.state, " ", row.variant)), func(t *testing.T) {
				want.check(t, site.messages(t, row.on(layer), max(want.after, urgentWithin)))
			})
		}
	}
}

func (want outcome) check(t *testing.T, got []message) {
	t.Helper()
	if len(got) != 1 || !got[0].urgent || got[0].alert != want.alert || !strings.Contains(got[0].summary, want.says) {
		t.Fatalf("messages = %+v, want only an urgent %s with %q", got, want.alert, want.says)
	}
	if want.after == 0 {
		return
	}
	if got[0].at < want.after-2*time.Minute {
		t.Errorf("the message comes after %s, want about %s", got[0].at, want.after)
	}
	runbook, err := os.ReadFile(filepath.Join("..", "docs", "runbooks", want.alert+".md"))
	if err != nil || !strings.Contains(string(runbook), want.because) {
		t.Errorf("the runbook of %s does not say %q: %v", want.alert, want.because, err)
	}
}

// loginsFailFrom is when the fault begins.
const loginsFailFrom = time.Minute

// on returns a site in which SQL01 has the fault.
func (row failedLogin) on(layer config.Layer) *fakeCluster {
	f := &fakeCluster{}
	vm := []string{"cluster", "hv-cl1", "vm", "SQL01"}
	facts := together(row.also, own{series("probe_collector_success", append(vm, "collector", "os")...): is(1)})
	if layer.Has(config.LayerHost) {
		f.hosts = map[string]at{"HV1": always("")}
		f.vms = map[string]at{"HV1/SQL01": always("running ok")}
	}
	switch layer {
	case config.LayerCluster:
		f.cluster, f.nodes = always(""), map[string]at{"HV1": always("up")}
		f.owners, f.groups = map[string]at{"SQL01": always("HV1")}, map[string]at{"SQL01": always("online")}
	case config.LayerHost:
		facts[series("hyperv_vm_host_info", append(vm, "node", "HV1")...)] = is(1)
		facts[series(layerInfo, append(vm, "runs_on", "host")...)] = is(1)
	case config.LayerWindows:
		facts[series(layerInfo, append(vm, "runs_on", "other")...)] = is(1)
	}
	databases := func(t time.Duration) scrape {
		s := scrape{}
		s.probe("databases", during(0, loginsFailFrom, "", string(row.reason))(t), onInstance("SQL01")...)
		return s
	}
	f.asked = []target{
		storyTarget("guest", 15*time.Second, facts),
		{"mssql_availability", "hv-cl1/SQL01/MSSQLSERVER", onInstance("SQL01"), 5 * time.Second, nil, row.availability},
		{"mssql_databases", "hv-cl1/SQL01/MSSQLSERVER", onInstance("SQL01"), time.Minute, nil, databases},
	}
	f.omitZeros = true
	return f.programs(exporter(nil).scrape, receiver(nil).scrape)
}

// availability is the exporter's answer at a time.
func (row failedLogin) availability(t time.Duration) scrape {
	switch {
	case t < loginsFailFrom:
		row = failedLogin{state: sqlserver.StateRunning, up: "1"}
	case row.instead != nil && row.instead(t) != "":
		row = failedLogin{reason: dial.Reason(row.instead(t)), up: "0"}
	}
	s := scrape{}
	s.probe("availability", string(row.reason), onInstance("SQL01")...)
	if row.up != "" {
		s[series("mssql_up", onInstance("SQL01")...)] = number(row.up)
	}
	if row.state != sqlserver.StateUnknown {
		for _, state := range sqlserver.ServerStates() {
			s.states("mssql_server_state", "state", []string{string(state)}, string(row.state), onInstance("SQL01")...)
		}
	}
	return s
}

// message is the first notification of the receiver "people" about an alert.
type message struct {
	at             time.Duration // since the fault began
	alert, summary string
	urgent         bool
}

// alerting is all rules, and the alertmanager.yml that "generate" writes.
type alerting struct {
	prometheus   *engineWithRules
	alertmanager *amconfig.Config
}

func newAlerting(t *testing.T) alerting {
	t.Helper()
	text, err := os.ReadFile("../internal/setup/generate/testdata/alertmanager.standard.yml") // a test there keeps it current
	if err != nil {
		t.Fatal(err)
	}
	alertmanager, err := amconfig.Load(string(text))
	if err != nil {
		t.Fatal(err)
	}
	return alerting{newEngine(t, []string{filepath.Join(Standard.String(), File)}, 15*time.Second), alertmanager}
}

// messages returns what operators get within some time of the fault, apart from the alerts about a lack of resources.
func (a alerting) messages(t *testing.T, f *fakeCluster, within time.Duration) []message {
	t.Helper()
	timing, err := Standard.Timing()
	if err != nil {
		t.Fatal(err)
	}
	end := loginsFailFrom + within
	u := unitTest{Interval: Duration(timing.SQL)}
	for name, values := range f.series(timing, timing.SQL, end) {
		u.Series = append(u.Series, input{name, strings.Join(values, " ")})
	}
	e := a.prometheus.begin(t, u)
	routes := dispatch.NewRoute(a.alertmanager.Route, nil)
	sent := map[string]message{}
	for at := time.Duration(0); at <= end; at += timing.TellEvaluation {
		if err := e.evaluate(at); err != nil {
			t.Fatal(err)
		}
		firing := e.firing()
		for _, alert := range firing {
			labels := labelSet(alert)
			_, wasSent := sent[labels.String()]
			aboutResources := labels["fault"] == "resource" || labels["fault"] == "internal" || labels["alertname"] == "SQLServerHealthWarning"
			if wasSent || aboutResources || a.muted(labels, firing) {
				continue
			}
			waited := time.Unix(0, 0).Add(at).Sub(alert.FiredAt)
			toPeople := func(r *dispatch.Route) bool {
				return r.RouteOpts.Receiver == "people" && waited >= r.RouteOpts.GroupWait
			}
			if slices.ContainsFunc(routes.Match(labels), toPeople) {
				urgent := labels["severity"] == "critical" || alert.Annotations.Get("act") == "now"
				sent[labels.String()] = message{at - loginsFailFrom, string(labels["alertname"]), alert.Annotations.Get("summary"), urgent}
			}
		}
	}
	return slices.Collect(maps.Values(sent))
}

// muted reports whether an inhibition rule applies.
func (a alerting) muted(target model.LabelSet, firing []*prometheus.Alert) bool {
	for _, rule := range a.alertmanager.InhibitRules {
		mutes := func(alert *prometheus.Alert) bool {
			source := labelSet(alert)
			differs := func(name string) bool { return source[model.LabelName(name)] != target[model.LabelName(name)] }
			return amlabels.Matchers(rule.SourceMatchers).Matches(source) && !slices.ContainsFunc(rule.Equal, differs)
		}
		if amlabels.Matchers(rule.TargetMatchers).Matches(target) && slices.ContainsFunc(firing, mutes) {
			return true
		}
	}
	return false
}

func labelSet(a *prometheus.Alert) model.LabelSet {
	set := model.LabelSet{}
	for name, value := range a.Labels.Map() {
		set[model.LabelName(name)] = model.LabelValue(value)
	}
	return set
}

func TestLoginsThatAreExplained(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	loginStories().play(t)
}

func TestStatesThatNoRuleNames(t *testing.T) {
	t.Parallel()
	unlistedStates().play(t)
}

// loginStories are about logins that fail or are slow for a reason that pages nobody.
func loginStories() serial {
	const (
		m, from, until, ever = time.Minute, time.Minute, 9 * time.Minute, time.Hour
		sql                  = "vm SQL01 sql_instance MSSQLSERVER"
	)
	s := serial{step: 15 * time.Second}
	story := func(name string, says own, fires ...alert) {
		s.add(name, []string{"SQLServerFaultUnknown", "SQLServerLoginsSlow", "HypervigilCollectorBlind", "SQLServerDown"}, 12*m, says, fires...)
	}
	fails := func(reason string) own {
		return together(lasts(from, until, 1, "probe_failure_reason", sql+" collector availability reason "+reason),
			lasts(from, until, 0, "probe_collector_success", sql+" collector availability"))
	}
	reports := func(state string) own {
		return together(fails("other"), lasts(from, until, 0, "mssql_up", sql), lasts(from, until, 1, "mssql_server_state", sql+" state "+state))
	}
	unknown := func(from time.Duration) alert {
		return notice("SQLServerFaultUnknown", "warning", from, until, onInstance("SQL01")...)
	}
	unchecked := func(from time.Duration) alert {
		return unknown(from).finding("probe_failure_reason", "reason", "other")
	}
	story("an upgrade takes eight minutes", reports("starting"))
	story("only the start time cannot be read", together(fails("permission"), lasts(0, ever, 1, "mssql_up", sql)),
		notice("HypervigilCollectorBlind", "warning", from+2*m, until, onInstance("SQL01", "collector", "availability", "job", "story")...))
	stopped := lasts(0, ever, 1, "sql_instance:sql_server_stopped:cleanly", sql)
	story("an instance without a known port was stopped on purpose", together(fails("other"), stopped))
	story("a stop in this guest does not explain an answer", together(reports("paused"), stopped),
		unknown(from+m).finding("mssql_server_state", "state", "paused"))
	booted := own{series("hyperv_guest_uptime_seconds", "cluster", "hv-cl1", "vm", "SQL01"): time.Duration.Seconds}
	story("its Windows has just started", together(fails("other"), booted), unchecked(6*m))
	blind := lasts(0, ever, 0, "probe_collector_success", "collector cluster")
	story("nothing can be read", together(fails("dns"), blind))
	story("that does not explain an answer", together(reports("paused"), blind), unknown(from+m).finding("mssql_server_state", "state", "paused"))
	hung := together(fails("login_timeout"), lasts(from, until, 1, "ALERTS", sql+" alertstate firing hypervigil act fault hang"))
	story("the receiver's logins succeed", together(hung, lasts(from, until, 1, "hypervigil_incident_hang_disproved", sql)),
		notice("SQLServerLoginsSlow", "warning", from+5*m, until, onInstance("SQL01")...))
	story("they fail too", together(hung, lasts(from, until, 0, "hypervigil_incident_hang_disproved", sql)))
	return s
}

// unlistedStates are states that no rule names. Each is a fault, because it is not one of the good ones.
func unlistedStates() serial {
	const m, from, until = time.Minute, 2 * time.Minute, 20 * time.Minute
	s := serial{step: m}
	watch := []string{"ClusterNodeDown", "SQLServerDatabaseWorse", "SQLServerAgentStopped", "ClusterNetworkDown"}
	story := func(metric, labels, state, name, severity string, after time.Duration, with own) {
		fires := notice(name, severity, from+after, until, strings.Fields("cluster hv-cl1 "+labels)...)
		s.add(metric+" "+state, watch, 25*m, together(with, lasts(from, until, 1, metric, labels+" "+state)), fires)
	}
	const sql = "vm SQL01 sql_instance MSSQLSERVER"
	story("wsfc_node_state", "node HV1", "state joining", "ClusterNodeDown", "warning", 2*m, nil)
	story("wsfc_network_state", "network LAN", "state other", "ClusterNetworkDown", "warning", 10*m, nil)
	story("mssql_database_state", sql+" database Sales state copying", "", "SQLServerDatabaseWorse", "critical", 2*m,
		lasts(0, from, 1, "mssql_database_state", sql+" database Sales state online"))
	story("hyperv_guest_service_state", sql, "role agent state start_pending", "SQLServerAgentStopped", "warning", 15*m, together(
		lasts(0, until, 1, "hyperv_guest_service_start_mode", sql+" mode auto"),
		lasts(0, until, 1, "hyperv_guest_service_state", sql+" role engine state running")))
	return s
}
