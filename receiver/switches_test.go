package receiver_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/config"
)

// TestNoSwitchWeakensAGuardForEveryone lists every flag of the receiver and every configuration field below receiver and
// clusters, with the reason why it cannot weaken a guard everywhere. A new one must be added here.
func TestNoSwitchWeakensAGuardForEveryone(t *testing.T) {
	t.Parallel()
	flags := map[string]string{
		"config.file":            "which configuration; it is judged below",
		"config.check":           "decides nothing",
		"account":                "of the Windows service; who may act is Windows' and the credentials' business",
		"webhook.listen-address": "where alerts come in; G1 proves who sends them, whatever the address",
		"web.external-url":       "a name for links; it authenticates nobody",
		"web.grafana-url":        "an address for links",
	}
	if diff := cmp.Diff(keys(flags), receiverFlags(t)); diff != "" {
		t.Errorf("flags of hypervigil-receiver (-judged +found):\n%s", diff)
	}
	fields := map[string]string{
		"ledger.path": "where", "ledger.replay_bytes": "of a recording that decides nothing", "ledger.replay_age": "the same", "webhook.token_file": "G1 needs one proof at least", "webhook.token_env": "the same",
		"ledger.etcd.endpoints": "where", "ledger.etcd.prefix": "where", "ledger.etcd.lease": "a leader sends nothing after half of it",
		"ledger.etcd.ca_file": "proves etcd", "ledger.etcd.cert_file": "a proof", "ledger.etcd.key_file": "a proof",
		"ledger.etcd.username": "a proof", "ledger.etcd.password_file": "a proof", "ledger.etcd.password_env": "a proof",
		"webhook.tls.cert_file": "the listener's", "webhook.tls.key_file": "the listener's", "webhook.tls.client_ca_file": "one proof more",
		"webhook.tls.client_names": "whose certificate is a proof",

		"heartbeat.url_file": "calls an outside service, and decides nothing", "heartbeat.url_env": "the same",
		"heartbeat.alarm_url_file": "the same of what is not", "heartbeat.alarm_url_env": "the same",
		"alertmanagers": "none: refused; none that answers: G7 holds", "action_alerts": "informs operators, and decides nothing", "controls": "fewer than two: G17 holds",
		"change_windows[].name": "a window adds holds", "change_windows[].cluster": "the same", "change_windows[].virtual_machine": "the same",
		"change_windows[].time_intervals": "the same",
		"weekly_message":                  "informs operators, and decides nothing",
		"prometheus":                      "only preflight reads it",
		"maintenance_windows[].name":      "a maintenance adds holds, and mutes pages only", "maintenance_windows[].cluster": "the same",
		"maintenance_windows[].node": "the same", "maintenance_windows[].virtual_machines": "the same", "maintenance_windows[].day": "the same",
		"maintenance_windows[].start": "the same", "maintenance_windows[].end": "the same", "maintenance_windows[].location": "the same",
		"never_touch": "adds refusals", "approvers[].name": "each proves himself, and only plans that are offered are approved",
		"approvers[].token_file": "a proof", "approvers[].token_env": "a proof", "approvers[].certificate": "a proof",
		"approvers[].user": "a proof: the web listener has verified the password",
		"retention.closed": "not below its default", "retention.closed_count": "what is over; guards keep what they ask in the virtual machine's record",
		"report.target_percent": "only shown", "report.time_zone": "only shown", "report.keep_months": "no safety check reads the history",
		"retention.closed_bytes": "the same", "retention.audit_bytes": "what is dropped is signed off",
		"hold_off":        "weaker than its default: every policy observes but on the lab",
		"sample_interval": "G13 counts samples and G10 holds without a history",
		"policies.*.mode": "of one policy", "policies.*.rungs.*": "of one policy and rung", "policies.*.ladders.*[]": "of one policy; validated by class",
		"policies.*.clean_stop.heal_after": "of one policy: what its owner wants of a clean stop", "policies.*.health_check_timeout": "weaker: lab only",
		"policies.*.at_most.*":        "lowers the mode for one fault class, and never raises it",
		"policies.*.internal_level":   "of one policy: its owner opts in to a class; every guard is asked all the same",
		"policies.*.start_replicas":   "of one policy: its owner opts in; the guests' cluster is asked, and comes first",
		"policies.*.limits.cool_down": "weaker: lab only", "policies.*.limits.settle": "weaker: lab only", "policies.*.limits.hold": "weaker: lab only",
		"policies.*.limits.service_restarts_per_hour": "weaker: lab only", "policies.*.limits.vm_restarts_per_6h": "weaker: lab only",
		"policies.*.limits.moves_per_6h": "weaker: lab only", "policies.*.limits.actions_per_24h": "weaker: lab only",
		"policies.*.limits.max_undo": "weaker: lab only", "policies.*.limits.max_age": "weaker: lab only",
	}
	classified(t, "receiver", fields, schema(reflect.TypeFor[config.Receiver](), ""))

	// A setting of one cluster affects only that one, and the receiver verifies it first (G33).
	clusters := map[string]string{
		"name": "how it is called in alerts", "mode": "lowers what the policies allow, and never raises it",
		"reader": "an account; Windows says what it may", "operator": "the same", "guest_operator": "the same",
		"guest_reader": "the same", "virtual_machines[].guest.reader": "the same", "virtual_machines[].guest.operator": "the same",
		"winrm":       "over HTTP, Kerberos or NTLM signs each message, and the check refuses the other schemes",
		"tls.ca_file": "whose certificates prove the peers", "tls.server_name": "the name that they prove",
		"tls.verify":   "of SQL Servers alone; the hosts and guests that every guard asks as well are always verified",
		"nodes[].name": "G33 and G19 compare it with what the cluster says", "nodes[].addresses": "where; the certificate proves who", "nodes[].spn": "a name that Kerberos proves",
		"runs_on": "G33 verifies the machine again, and a lower layer has fewer actions", "virtual_machines[].runs_on": "the same",
		"other_vms":               "VMs that are not in the inventory, so that no action concerns them",
		"virtual_machines[].name": "G33 compares it", "virtual_machines[].group": "the same", "virtual_machines[].vm_name": "the same",
		"virtual_machines[].guest.address": "G33 proves that it is this machine; without one every rung inside the guest is held", "virtual_machines[].guest.spn": "a name that Kerberos proves",
		"virtual_machines[].sql_servers[].instance": "G33 compares it", "virtual_machines[].sql_servers[].address": "the same", "virtual_machines[].sql_servers[].credential": "an account",
		"virtual_machines[].sql_servers[].spn": "a name that Kerberos proves", "virtual_machines[].sql_servers[].encrypt": "of one connection, whose far end G33 proves over WinRM, too",
		"virtual_machines[].sql_servers[].tls.ca_file": "as the cluster's", "virtual_machines[].sql_servers[].tls.server_name": "the same",
		"virtual_machines[].sql_servers[].tls.verify":    "the same",
		"virtual_machines[].sql_servers[].admin.address": "of the exporter's", "virtual_machines[].sql_servers[].admin.credential": "the same",
		"virtual_machines[].sql_servers[].write_table": "the exporter's",
		"virtual_machines[].application.tcp":           "the exporter's; no alert of it acts", "virtual_machines[].application.http": "the same", "virtual_machines[].application.windows_service": "the same",
		"virtual_machines[].thresholds.backup_age": "of alerts for operators only", "virtual_machines[].thresholds.log_backup_age": "the same", "virtual_machines[].thresholds.log_used_percent": "the same",
		"virtual_machines[].thresholds.ignore_snapshots": "the same",
		"virtual_machines[].services[].name":             "of one service, whose incidents no decision about SQL Server sees",
		"virtual_machines[].services[].check":            "of one service; G8 asks for an approval if it has never succeeded",
		"virtual_machines[].services[].accept_status":    "of one service; it can only prevent a restart",
		"virtual_machines[].services[].timeout":          "of one service; the receiver waits at least 3 s before a restart",
		"virtual_machines[].services[].hang_timeout":     "of one service, and not below 15 s",
		"virtual_machines[].application.accept_status":   "the exporter's; no alert of it acts",
		"virtual_machines[].policy":                      "which policy; policies are judged above",
		"virtual_machines[].id":                          "G33 compares it, which adds refusals",

		"discovery.sql_credential": "an account; what discovery adds is only observed", "discovery.exclude": "what is not added",
	}
	classified(t, "clusters", clusters, schema(reflect.TypeFor[config.Cluster](), ""))
}

func classified(t *testing.T, of string, fields map[string]string, found []string) {
	t.Helper()
	slices.Sort(found)
	if diff := cmp.Diff(keys(fields), found); diff != "" {
		t.Errorf("fields below %s (-judged +found):\n%s", of, diff)
	}
}

// TestEveryLimitHasAWeakerSide: limits that are listed as lab only must be known to WeakerThanDefault.
func TestEveryLimitHasAWeakerSide(t *testing.T) {
	t.Parallel()
	limits := reflect.TypeFor[config.Limits]()
	for n := range limits.NumField() {
		weak := false
		for _, by := range []int64{-1, 1} {
			p := config.DefaultPolicy()
			f := reflect.ValueOf(&p.Limits).Elem().Field(n)
			f.SetInt(f.Int() + by)
			weak = weak || len(p.WeakerThanDefault()) == 1
		}
		if !weak {
			t.Errorf("limits.%s: neither less nor more of it is weaker than its default", limits.Field(n).Tag.Get("yaml"))
		}
	}
	r := config.Default().Receiver
	if r.HoldOff--; len(r.WeakerThanDefault()) != 1 {
		t.Error("a shorter hold_off is not weaker than its default")
	}
}

func keys(m map[string]string) []string {
	var all []string
	for k := range m {
		all = append(all, k)
	}
	slices.Sort(all)
	return all
}

// schema lists the paths of a configuration's values.
func schema(t reflect.Type, path string) []string {
	switch t.Kind() {
	case reflect.Pointer:
		return schema(t.Elem(), path)
	case reflect.Struct:
		var all []string
		for n := range t.NumField() {
			if tag := t.Field(n).Tag.Get("yaml"); tag != "" && tag != "-" {
				all = append(all, schema(t.Field(n).Type, strings.TrimPrefix(path+"."+tag, "."))...)
			}
		}
		if len(all) > 0 { // otherwise the type decodes itself
			return all
		}
	case reflect.Map:
		return schema(t.Elem(), path+".*")
	case reflect.Slice:
		if t.Elem().Kind() == reflect.Pointer || strings.Contains(path, "*") {
			return schema(t.Elem(), path+"[]")
		}
	}
	return []string{path}
}

// receiverFlags reads the program's own flags, without those of exporter-toolkit and the logger.
func receiverFlags(t *testing.T) []string {
	t.Helper()
	var files []string
	for _, dir := range []string{"../cmd/hypervigil-receiver", "../internal/platform/daemon"} {
		found, err := filepath.Glob(dir + "/*.go")
		if err != nil || len(found) == 0 {
			t.Fatalf("files of %s: %v, %v", dir, found, err)
		}
		for _, f := range found {
			if !strings.HasSuffix(f, "_test.go") {
				files = append(files, f)
			}
		}
	}
	var flags []string
	for _, name := range files {
		f, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(f, func(n ast.Node) bool {
			if call, ok := n.(*ast.CallExpr); ok {
				if s, ok := call.Fun.(*ast.SelectorExpr); ok && s.Sel.Name == "Flag" {
					if l, ok := call.Args[0].(*ast.BasicLit); ok {
						flags = append(flags, strings.Trim(l.Value, `"`))
					}
				}
			}
			return true
		})
	}
	slices.Sort(flags)
	return slices.Compact(flags)
}
