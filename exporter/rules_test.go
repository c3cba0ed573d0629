package exporter_test

import (
	"encoding/json"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
	"github.com/hypervigil/hypervigil/rules"
)

var (
	// selector matches a metric of the exporter in a rule, with its label matchers. Names with a colon are recorded by the rules, and job
	// names are in quotes.
	selector = regexp.MustCompile(`(?:^|[^\w:"])((?:probe|mssql|hyperv|wsfc|hypervigil_exporter|hypervigil_threshold)_\w+)(?:\{([^}]*)\})?(?:[^\w:"]|$)`)
	matcher  = regexp.MustCompile(`(\w+)\s*(=~|!~|!=|=)\s*"([^"]*)"`)
	label    = regexp.MustCompile(`(\w+)="([^"]*)"`)
)

// absent lists metrics that the rules use but a healthy lab does not have, with the reason.
var absent = map[string]string{
	`mssql_backup_last_differential_timestamp_seconds{}`:     "the lab makes no differential backups",
	`mssql_backup_last_snapshot_timestamp_seconds{}`:         "this lab makes no backups through VSS",
	`mssql_server_info{engine_edition="4"}`:                  "this lab has no Express",
	`mssql_backup_history_denied{}`:                          "the lab's login may read all backups",
	`mssql_database_left_closed{}`:                           "all databases of this lab may be opened",
	`mssql_stopped{}`:                                        "no SQL Server has stopped",
	`mssql_suspect_pages{}`:                                  "the lab has no damaged pages",
	`mssql_memory_dump_last_timestamp_seconds{}`:             "the lab's SQL Servers write no dumps",
	`mssql_agent_job_failed{}`:                               "no job fails in the lab",
	`mssql_agent_job_running_seconds{}`:                      "no job is running in the lab",
	`mssql_agent_job_last_duration_seconds{}`:                "no job is running in the lab",
	`mssql_tempdb_limit_bytes{}`:                             "the lab's tempdb may grow until its disk is full",
	`mssql_server_info{is_clustered="true"}`:                 "the lab has no failover cluster instance",
	`mssql_fci_node_state{state!~"up|paused|unknown"}`:       "the lab has no failover cluster instance",
	`mssql_wsfc_member_state{type!="node", state!="online"}`: "the cluster of the lab's guests has no witness",
	`hyperv_vm_replication_health{state="critical", vm!=""}`: "no VM of the lab is replicated",
	`wsfc_vm_unknown{}`:                                      "the lab's own hypervigil.yml does not list VMs without SQL Server",
	`probe_success{exported_cluster!=""}`:                    "only a Prometheus that renames labels has it",

	`hypervigil_exporter_http_requests_total{handler="/probe", code="503"}`: "the exporter is not overloaded",

	`hyperv_vm_replication_last_success_timestamp_seconds{}`: "no VM of the lab is replicated",
	`hyperv_vm_replication_state_code{}`:                     "no VM of the lab is replicated",
	`hyperv_vm_backup_checkpoint_timestamp_seconds{}`:        "no backup of a VM is running",

	`hyperv_guest_service_stop_cause{}`:                                           "no service is stopped",
	`hyperv_guest_windows_service_stop_cause{}`:                                   "no service is stopped",
	`hyperv_guest_service_stop_cause{cause="failed"}`:                             "no service is stopped",
	`hyperv_guest_service_stop_cause{cause="pending"}`:                            "no service is stopped",
	`hyperv_guest_service_stop_cause{role="engine", cause=~"deliberate|pending"}`: "no service is stopped",
	`hyperv_guest_windows_service_stop_cause{cause=~"deliberate|pending"}`:        "no service is stopped",
	`hyperv_guest_windows_service_stop_cause{cause="pending"}`:                    "no service is stopped",
}

// TestRulesReadWhatIsExported probes all targets of a healthy lab. Every series that the rules select must exist with the selected labels.
// State sets contain all their states, so this also covers faults.
func TestRulesReadWhatIsExported(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	virtual.Test(t, func(t *testing.T) {
		spec := withServices()
		spec.AvailabilityGroups = []model.AvailabilityGroup{{Name: "AG1", Replicas: []string{"SQL01/MSSQLSERVER", "SQL02/MSSQLSERVER"}}}
		s := serveSpec(t, spec, lab.ConfigOptions{})
		s.get(http.MethodGet, "/sd?module=unknown", nil) // a rule counts those that are refused
		exported := series(t, s.get(http.MethodGet, "/metrics", nil).Body.Bytes())
		performance := question{module: "hyperv_performance", target: hostWell.target} // twice: a ratio is of two readings
		application := question{module: "application", target: "hv-lab/SQL04"}
		state, check := question{module: "service_state", target: "hv-lab/SQL04"}, question{module: "service_check", target: "hv-lab/SQL04"}
		for _, q := range []question{state, check, sqlWell, {module: "mssql_diagnostics", target: sqlWell.target}, {module: "mssql_databases", target: sqlWell.target}, {module: "mssql_performance", target: sqlWell.target}, {module: "mssql_storage", target: sqlWell.target}, {module: "writes", target: sqlWell.target}, {module: "hyperv_events", target: hostWell.target}, performance, performance, application, guestWell, hostWell, allUp} {
			all, _ := s.scrape(t, q.module, q.target, 30)
			for name, lines := range all {
				for _, line := range lines {
					exported[name] = append(exported[name], line+` job="`+q.module+`"`) // Prometheus adds this label
				}
			}
		}
		for _, layer := range []config.Layer{config.LayerHost, config.LayerWindows} {
			for name, lines := range exportedOn(t, layer) {
				exported[name] = append(exported[name], lines...)
			}
		}
		for _, speed := range rules.Speeds() {
			file, err := rules.Generate(speed)
			if err != nil {
				t.Fatal(err)
			}
			read := 0
			for line := range strings.Lines(string(file)) {
				if strings.HasPrefix(strings.TrimSpace(line), "#") || strings.Contains(line, "runbook_url") || strings.Contains(line, "summary:") || strings.Contains(line, "description:") {
					continue
				}
				for _, found := range selector.FindAllStringSubmatch(line, -1) {
					read++
					name, matchers := found[1], matcher.FindAllStringSubmatch(found[2], -1)
					if absent[name+"{"+found[2]+"}"] != "" {
						continue
					}
					if !slices.ContainsFunc(exported[name], func(series string) bool { return matches(series, matchers) }) {
						t.Errorf("%s: nothing is exported that %s{%s} selects", speed, name, found[2])
					}
				}
			}
			if read < 20 {
				t.Errorf("%s: %d selectors found, want those of all rules", speed, read)
			}
		}
	})
}

// exportedOn probes all of Windows that service discovery lists for a lab without a cluster. No probe may fail, or ask for a cluster.
func exportedOn(t *testing.T, layer config.Layer) map[string][]string {
	t.Helper()
	s := serveSpec(t, withServices().On(layer), lab.ConfigOptions{})
	exported := series(t, s.get(http.MethodGet, "/metrics", nil).Body.Bytes())
	for _, module := range []string{"wsfc", "wsfc_owners", "hyperv", "hyperv_performance", "hyperv_events", "guest"} {
		var targets []struct{ Labels map[string]string }
		if err := json.Unmarshal(s.get(http.MethodGet, "/sd?module="+module, nil).Body.Bytes(), &targets); err != nil {
			t.Fatal(err)
		}
		for _, target := range targets {
			all, _ := s.scrape(t, module, target.Labels["instance"], 30)
			for name, lines := range all {
				exported[name] = append(exported[name], lines...)
			}
		}
	}
	for _, line := range exported["probe_collector_success"] {
		if !strings.HasSuffix(line, " 1") {
			t.Errorf("runs_on %s: probe_collector_success%s", layer, line)
		}
	}
	if n := s.lab.Usage().ClusterQueries(); n != 0 {
		t.Errorf("runs_on %s: %d queries of a cluster", layer, n)
	}
	if got, want := len(exported["hyperv_vm_starts_with_host"]), len(exported["hyperv_vm_host_info"]); got != want {
		t.Errorf("runs_on %s: the automatic actions of %d VMs are known, want %d", layer, got, want)
	}
	return exported
}

// matches reports whether a series matches PromQL label matchers. Missing labels are empty.
func matches(series string, matchers [][]string) bool {
	labels := map[string]string{}
	for _, l := range label.FindAllStringSubmatch(series, -1) {
		labels[l[1]] = l[2]
	}
	for _, m := range matchers {
		has, value := labels[m[1]], m[3]
		equal := has == value
		if strings.HasSuffix(m[2], "~") {
			equal = regexp.MustCompile("^(?:" + value + ")$").MatchString(has)
		}
		if equal == strings.HasPrefix(m[2], "!") {
			return false
		}
	}
	return true
}
