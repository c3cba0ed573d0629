//go:build e2e

package e2e

import (
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/hypervigil/hypervigil/dashboards"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/stack"
	"github.com/hypervigil/hypervigil/internal/test/support/rulestest"
	"github.com/hypervigil/hypervigil/rules"
)

// Where the answer to a query must have data, besides the faults' own names.
const (
	healthy = "healthy"         // on a cluster that nothing has happened to
	minute  = "within a minute" // the same, of what is looked at once a minute: asked of a machine that nothing happened to
	inWard  = "in the ward"     // with every fault of the lab at once: signs says under which
	around  = "around the ward" // the same, and under no fault in particular
	never   = "never on this lab"
)

type expectation struct{ when, why string }

// expectations adds to expected the notes "lab" in the template of the rules. Such a note has the name of a fault or one of the constants
// above, and after a colon the reason for a never.
func expectations(t *testing.T) map[string]expectation {
	t.Helper()
	all := maps.Clone(expected)
	for alert, note := range rulestest.Notes(t, "../../..", "lab") {
		when, why, _ := strings.Cut(note, ": ")
		known := slices.ContainsFunc(model.Faults(), func(f model.Fault) bool { return f.Name == when })
		if !known && !slices.Contains([]string{minute, inWard, around, never}, when) {
			t.Errorf("the note of %s has %q, want a fault of the lab, %q, %q, %q or %q", alert, when, minute, inWard, around, never)
		}
		all["rules/"+alert] = expectation{when, why}
	}
	return all
}

// expected says where each query must answer with data that is not healthy or minute, which differ in how often
// it is scraped. Keys are the dashboard's file and the panel's title, "rules" and the rule's name; a letter in brackets
// is one query of several. Every never has a reason. An alert says that itself: see expectations.
var expected = map[string]expectation{
	// What happens only when something happens.
	"rules/sql_instance:sql_server_stopped:guest":      {inWard, ""},
	"rules/sql_instance:sql_server_hung:guest":         {inWard, ""},
	"rules/sql_instance:probe_hung_long:sum":           {model.SQLHang, ""},
	"rules/vm:wsfc_lost:owner":                         {model.HostPowerOff, ""},
	"rules/vm:hyperv_host_pressed:owner":               {inWard, ""},
	"rules/vm:hyperv_pressed:owner":                    {inWard, ""},
	"rules/sql_instance:sql_server_unexplained:probe":  {inWard, ""},
	"rules/sql_instance:login_fails:probe":             {model.ServiceCrash, ""},
	"rules/sql_instance:sql_server_starts:probe":       {never, "the lab's SQL Servers listen only when they have started"},
	"rules/sql_instance:hang_disproved:receiver":       {never, "no login is slow in the trials"},
	"rules/sql_instance:probes_slow:count":             {never, "no login is slow in the trials"},
	"rules/vm:guest_silent:owner":                      {inWard, ""},
	"rules/vm:guest_in_transition:receiver":            {never, "no guest restarts for an update in the trials"},
	"rules/vm:guest_shut_down:receiver":                {never, "the same"},
	"rules/vm:guest_shutdown_told:receiver":            {never, "the same"},
	"rules/sql_instance:sql_server_restarts:guest":     {never, "the same"},
	"rules/vm:hyperv_restarted:owner":                  {never, "the same"},
	"rules/sql_instance:sql_server_silent:guest":       {never, "the lab's ports refuse connections"},
	"overview/annotation Incidents":                    {model.ServiceCrash, ""},
	"overview/annotation Moves":                        {model.HostPowerOff, ""},
	"overview/Virtual machines (G)":                    {model.ServiceCrash, ""},
	"overview/Failed probes":                           {model.ServiceCrash, ""},
	"overview/Firing alerts":                           {model.ServiceCrash, ""},
	"overview/Open incidents by state":                 {model.ServiceCrash, ""},
	"overview/Blocked actions":                         {model.ServiceCrash, ""},
	"overview/Commands":                                {model.ServiceCrash, ""},
	"sql-server-vm/Recovery alerts":                    {model.ServiceCrash, ""},
	"sql-server-vm/Failed probes":                      {model.ServiceCrash, ""},
	"sql-server-vm/What blocks recovery":               {model.ServiceCrash, ""}, // the cool-down after the command
	"incidents/What blocks recovery":                   {model.ServiceCrash, ""},
	"incidents/Closed incidents":                       {model.ServiceCrash, ""},
	"incidents/Why actions were blocked":               {model.ServiceCrash, ""},
	"incidents/Duration by stage":                      {model.ServiceCrash, ""},
	"incidents/Commands by action and result":          {model.ServiceCrash, ""},
	"incidents/From incident to first command (A)":     {model.ServiceCrash, ""},
	"incidents/From incident to first command (B)":     {model.ServiceCrash, ""},
	"incidents/Open incidents by state":                {model.ServiceCrash, ""},
	"incidents/Blocked actions":                        {model.ServiceCrash, ""},
	"incidents/Commands":                               {model.ServiceCrash, ""},
	"incidents/Age of the last check before a command": {model.ServiceCrash, ""},
	"incidents/Recovery alerts":                        {model.ServiceCrash, ""},
	"hyperv/Cluster events":                            {never, "the host's log is read once a minute, and the trial is over before"},
	"overview/Storm brake":                             {never, "the trials come one after the other"},
	"rules/sql_instance:sql_server_stopped:cleanly":    {inWard, ""},
	"sql-server/SQL Server errors":                     {inWard, ""},
	"rules/vm:backup_age_limit:seconds":                {minute, ""},
	"rules/vm:log_backup_age_limit:seconds":            {minute, ""},
	"rules/vm:log_used_limit:ratio":                    {minute, ""},
	"rules/database:backup_wanted:bool":                {minute, ""},
	"rules/database:log_backup_wanted:bool":            {minute, ""},
	"rules/database:backup_newest:timestamp_seconds":   {minute, ""},
	"rules/database:restoring:bool":                    {never, "no database of the lab is restored"},
	"rules/service:windows_service_stopped:cleanly":    {inWard, ""},
	"rules/service:windows_service_explained:alert":    {inWard, ""},
	"rules/vm:sql_server_failed:alert":                 {inWard, ""},
	"rules/vm:services_only:probe":                     {around, ""},
	"rules/service:windows_service:state":              {around, ""},
	"rules/service:windows_service_unexplained:probe":  {around, ""},
	"overview/Which other service works":               {around, ""},
	"overview/Virtual machines (H)":                    {around, ""},
	"sql-server-vm/Service works":                      {around, ""},
	"sql-server-vm/State and check (A)":                {around, ""},
	"sql-server-vm/State and check (B)":                {around, ""},
	"sql-server-vm/Duration of the check":              {around, ""},

	"rules/machine:account_refused:probe":      {never, "the ward does not wait for it; the rules' own tests have that"},
	"rules/credential:refusing_machines:count": {never, "the same"},
	"rules/machine:unreadable:alert":           {never, "the same"},
	"rules/cause:unreadable_machines:count":    {never, "the same"},

	"rules/integration:alertmanager_succeeded:bool":          {never, "the ward has no Alertmanager"},
	"rules/integration:alertmanager_requests_failed:delta1m": {never, "Alertmanager delivers its notifications"},
	"rules/integration:alertmanager_broken:bool":             {never, "the same"},
	"rules/integration:alertmanager_giving_up:bool":          {never, "the same"},
	"rules/integration:alertmanager_failing:bool":            {never, "the same"},
	"rules/integration:alertmanager_partly_failing:bool":     {never, "the same"},

	"rules/vm:node_failed:alert":                             {never, "no node that fails has two VMs"},
	"rules/vm:lost_with_node:alert":                          {never, "no node that fails has three VMs"},
	"rules/service:windows_service_needs_operator:code":      {inWard, ""},
	"rules/service:windows_service_without_sql_server:alert": {never, "no SQL Server fails in a VM with services; the rules' own tests have that"},

	"rules/volume:free:bytes":             {minute, ""},
	"rules/volume:wsfc_almost_full:bytes": {inWard, ""},
	"rules/volume:filling:bytes":          {never, "a trend takes hours"},

	"rules/replica:ag_primary:bool":   {around, ""},
	"rules/replica:ag_listed:bool":    {around, ""},
	"rules/replica:ag_partner:bool":   {around, ""},
	"rules/replica:ag_alone:bool":     {inWard, ""},
	"rules/replica:ag_problem:code":   {inWard, ""},
	"rules/replica:ag_elsewhere:bool": {never, "the lab has one cluster"},
	"rules/replica:ag_unready:bool":   {never, "the ward has one component of replica-fault; the tests of checkup have all"},

	"rules/database:ag_copy:bool":                           {around, ""},
	"rules/database:ag_secondary:bool":                      {around, ""},
	"rules/replica:ag_led_by:info":                          {around, ""},
	"rules/database:ag_backup_newest:timestamp_seconds":     {around, ""},
	"rules/database:ag_log_backup_newest:timestamp_seconds": {around, ""},
	"rules/database:ag_checked:timestamp_seconds":           {around, ""},
	"rules/vm:hyperv_paused:owner":                          {inWard, ""},
	"rules/vm:volume_lost:info":                             {inWard, ""},
	"rules/database:backup_not_due:bool":                    {minute, ""},
	"rules/replica:ag_unread:bool":                          {never, "all replicas of the ward are read"},
	"rules/database:ag_unread:bool":                         {never, "the same"},
	"rules/ag:backups_unknown:bool":                         {never, "the same"},
	"rules/database:ag_redo_waiting:bytes":                  {never, "the ward has one component of replica-fault; the tests of checkup have all"},
	"rules/database:ag_not_joined:bool":                     {never, "the same"},

	"hyperv/Free space of hosts":          {never, "all machines of this lab are in a cluster"},
	"rules/vm:last_host:info":             {never, "the same"},
	"rules/node:hyperv_silent:probe":      {never, "the same"},
	"rules/vm:host_silent:probe":          {never, "the same"},
	"rules/vm:hyperv_off:owner":           {never, "the same"},
	"rules/vm:windows_silent:probe":       {never, "the same"},
	"rules/vm:windows_restarts:receiver":  {never, "the same"},
	"rules/vm:gone:probe":                 {never, "the same"},
	"rules/volume:host_almost_full:bytes": {never, "the same"},

	"rules/network:wsfc_down:bool": {never, "the lab's networks lose single links only"},

	"sql-server-vm/Recovery of services":        {never, "the ward has services, but no receiver"},
	"chain/Alerts about Hypervigil":             {around, ""},
	"chain/Failed collectors":                   {model.ServiceCrash, ""},
	"chain/Hanging collectors":                  {never, "the lab's faults end with the connection; internal/test/hang has others"},
	"cluster/Flags of nodes":                    {model.HostPowerOff, ""}, // isolated, before it is down
	"hyperv/Replication":                        {never, "no virtual machine of the lab is replicated"},
	"hyperv/Virtual disk errors":                {never, "the lab's disks are good"},
	"sql-server/Databases (E)":                  {never, "the lab makes no differential backups"},
	"sql-server/Jobs (A)":                       {never, "no job fails in the lab"},
	"sql-server/Jobs (B)":                       {never, "no job is running in the lab"},
	"sql-server/Jobs (C)":                       {never, "the same"},
	"sql-server/Checks for damage (A)":          {never, "the lab has no damaged pages"},
	"sql-server/Replicas":                       {around, ""},
	"sql-server/Secondary lag":                  {around, ""},
	"sql-server/Send and redo queues (A)":       {around, ""},
	"sql-server/Send and redo queues (B)":       {around, ""},
	"sql-server/Failover ready":                 {around, ""},
	"sql-server-vm/Recovery actions (A)":        {minute, ""}, // checked once a minute
	"sql-server-vm/Recovery actions (B)":        {minute, ""},
	"overview/Virtual machines (D)":             {minute, ""},
	"overview/Virtual machines (E)":             {minute, ""},
	"incidents/Recovery actions (A)":            {minute, ""},
	"incidents/Recovery actions (B)":            {minute, ""},
	"incidents/VMs ready for recovery":          {minute, ""},
	"incidents/Age of the last readiness check": {minute, ""},
	"incidents/Readiness over time":             {minute, ""},
	"cluster/Roles of monitored VMs (C)":        {minute, ""},
	"chain/Notifications":                       {minute, ""}, // Watchdog comes once a minute
	"chain/Duration of a commit":                {minute, ""}, // of what was written since the last look
	"incidents/Webhook response time (A)":       {minute, ""},
	"incidents/Webhook response time (B)":       {minute, ""},
	"incidents/Ledger commit time (A)":          {minute, ""},
	"incidents/Ledger commit time (B)":          {minute, ""},
	"chain/Commits":                             {minute, ""},
}

// asked is a query of a panel, an annotation or a rule.
type asked struct {
	key    string
	target dashboards.Target
	when   string
}

// queries lists all of them, the rules' as they are at a speed. Annotations are the same on every page but for the variables.
func queries(t *testing.T, at rules.Speed) []asked {
	t.Helper()
	all, err := dashboards.Load()
	if err != nil {
		t.Fatal(err)
	}
	var list []asked
	expected := expectations(t)
	add := func(key string, target dashboards.Target) {
		a := asked{key, target, healthy}
		if target.Interval != "" {
			a.when = minute
		}
		if e, ok := expected[key]; ok {
			a.when = e.when
		}
		list = append(list, a)
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		for _, p := range all[name].Panels {
			for _, target := range p.Targets {
				key := name + "/" + p.Title
				if len(p.Targets) > 1 {
					key += " (" + target.RefID + ")"
				}
				add(key, target)
			}
		}
		if name == "overview" {
			for _, a := range all[name].Annotations.List {
				add(name+"/annotation "+a.Name, dashboards.Target{Expr: a.Expr})
			}
		}
	}
	text, err := rules.Generate(at)
	if err != nil {
		t.Fatal(err)
	}
	var file struct {
		Groups []struct {
			Rules []struct{ Record, Alert, Expr string }
		}
	}
	if err := yaml.Unmarshal(text, &file); err != nil {
		t.Fatal(err)
	}
	for _, g := range file.Groups {
		for _, r := range g.Rules {
			add("rules/"+r.Record+r.Alert, dashboards.Target{Expr: r.Expr})
		}
	}
	return list
}

// TestEveryExpectationIsOfAQuery: one that is about nothing would hide that its query was renamed.
func TestEveryExpectationIsOfAQuery(t *testing.T) {
	t.Parallel()
	known := map[string]bool{}
	for _, q := range queries(t, rules.Fast) {
		known[q.key] = true
	}
	for key, e := range expectations(t) {
		if !known[key] {
			t.Errorf("%s is no query", key)
		}
		if (e.when == never) != (e.why != "") {
			t.Errorf("%s: a query that never answers says why, and no other does", key)
		}
	}
}

// span is a time in which something was so with a virtual machine.
type span struct {
	vm       string
	from, to time.Time
}

// silent lists the queries for which Prometheus had no data at any moment of the span, of those that must have.
func silent(t *testing.T, s *stack.Stage, when string, during span) []string {
	t.Helper()
	fill := dashboards.Fill{
		Variables: map[string]string{"cluster": "hv-lab", "vm": during.vm, "instance": ".+"},
		Range:     time.Since(during.from) + time.Minute, Step: time.Second, Scrape: 5 * time.Second,
	}
	var none []string
	for _, q := range queries(t, rules.Fast) {
		if q.when != when {
			continue
		}
		var answer struct {
			Data struct {
				Result []struct{ Values [][2]any }
			}
		}
		code, body := fetch(t, s.Endpoints.Prometheus+"/api/v1/query_range?"+url.Values{
			"query": {fill.In(q.target)}, "step": {"1"}, "start": {stamp(during.from)}, "end": {stamp(during.to)},
		}.Encode())
		if code != http.StatusOK {
			t.Errorf("%s: %s\n%s", q.key, fill.In(q.target), body)
			continue
		}
		if err := json.Unmarshal([]byte(body), &answer); err != nil {
			t.Fatal(err)
		}
		// A share of nothing is NaN, and no data: Grafana draws none of it.
		known := false
		for _, series := range answer.Data.Result {
			known = known || slices.ContainsFunc(series.Values, func(v [2]any) bool { return v[1] != "NaN" })
		}
		if !known {
			none = append(none, q.key)
		}
	}
	return none
}

func stamp(at time.Time) string { return strconv.FormatFloat(float64(at.UnixMilli())/1000, 'f', 3, 64) }

// answers waits until every query that must have data in such a time has had some, from the span's beginning to now.
func answers(t *testing.T, s *stack.Stage, when, vm string, from time.Time, within time.Duration) {
	t.Helper()
	began := time.Now()
	for {
		none := silent(t, s, when, span{vm, from, time.Now()})
		if len(none) == 0 || t.Failed() {
			t.Logf("%s: every query has answered, %.1f s later", when, time.Since(began).Seconds())
			return
		}
		if time.Since(began) > within {
			t.Errorf("%s, %s: no data for\n  %s", when, vm, strings.Join(none, "\n  "))
			return
		}
		select {
		case <-t.Context().Done():
			t.Fatal(t.Context().Err())
		case <-time.After(time.Second):
		}
	}
}
