package preflight_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-kit/log"
	"go.uber.org/goleak"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/wsmanserver"
	"github.com/hypervigil/hypervigil/internal/setup/generate"
	"github.com/hypervigil/hypervigil/internal/setup/preflight"
	"github.com/hypervigil/hypervigil/internal/test/support/offline"
	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

func TestMain(m *testing.M) {
	offline.Resolve(nil)
	goleak.VerifyTestMain(m)
}

// fixture is a lab with its configuration.
type fixture struct {
	*lab.Lab
	path         string
	alertmanager *alertmanager
	prometheus   *prometheus
}

// alertmanager answers with a configuration (prometheus/alertmanager, api/v2/openapi.yaml) and with a Watchdog.
type alertmanager struct {
	config atomic.Value
	alert  atomic.Value // a further alert, if it is set
}

func (a *alertmanager) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var answer any = []map[string]any{{"labels": map[string]string{"alertname": "Watchdog"}}}
	if alert := a.alert.Load(); alert != nil && !strings.Contains(r.FormValue("filter"), "Watchdog") {
		answer = []any{alert}
	}
	if r.URL.Path == "/api/v2/status" {
		answer = map[string]any{"config": map[string]any{"original": a.config.Load()}}
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(answer)
}

func start(t *testing.T, spec model.Spec) fixture {
	t.Helper()
	return startAs(t, lab.Options{Spec: spec})
}

// startAs is start for any lab; Dir, Logger and Memory are set here.
func startAs(t *testing.T, o lab.Options) fixture {
	t.Helper()
	ostest.NeedDeadPorts(t)
	if len(o.Spec.VMs) == 0 {
		o.Spec = model.Default(model.Quick())
		for n := range o.Spec.VMs { // as the manual recommends
			o.Spec.VMs[n].Recovery = model.Recovering(time.Second, wmi.RecoverRestart, wmi.RecoverRestart, wmi.RecoverNothing)
		}
	}
	o.Dir, o.Logger, o.Memory = t.TempDir(), log.NewNopLogger(), virtual.Network()
	l, err := lab.Start(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := l.Close(); err != nil {
			t.Error(err)
		}
	})
	am, prom := &alertmanager{}, newPrometheus(t)
	path, err := l.Config(lab.ConfigOptions{Alertmanagers: []string{virtual.Serve(t, am)}})
	if err != nil {
		t.Fatal(err)
	}
	cfg, err := config.Load(path)
	if err != nil {
		t.Fatal(err)
	}
	file, err := generate.Alertmanager(cfg, generate.Options{})
	if err != nil {
		t.Fatal(err)
	}
	am.config.Store(string(file))
	return fixture{l, path, am, prom}
}

// run checks the lab with a changed configuration.
func (f fixture) run(t *testing.T, change func(*config.Config)) preflight.Report {
	t.Helper()
	cfg, err := config.Load(f.path)
	if err != nil {
		t.Fatal(err)
	}
	cfg.Receiver.Prometheus = &config.Alertmanager{URL: f.prometheus.url}
	if change != nil {
		change(cfg)
	}
	r, err := preflight.Run(t.Context(), preflight.Options{
		Config: cfg, Logger: log.NewNopLogger(), Memory: filepath.Join(t.TempDir(), "memory"),
	})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// texts lists findings as "severity check: problem | places | fix".
func texts(list []preflight.Finding) []string {
	var all []string
	for _, f := range list {
		var locations []string
		for _, p := range f.Locations {
			locations = append(locations, p.Name)
		}
		all = append(all, fmt.Sprintf("%s %s: %s | %s | %s", f.Urgency.Severity(), f.Check, f.Title, strings.Join(locations, ", "), f.Fix))
	}
	return all
}

func TestAHealthyClusterHasNoFinding(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		s := start(t, model.Spec{})
		r := s.run(t, nil)
		if len(r.Findings)+len(r.Notes)+len(r.Unchecked) > 0 || r.Failed() {
			t.Errorf("findings = %s\nnotes = %s\nunchecked = %+v",
				strings.Join(texts(r.Findings), "\n"), strings.Join(texts(r.Notes), "\n"), r.Unchecked)
		}
		for vm, c := range s.Counters().VMs {
			if len(c.Commands) > 0 {
				t.Errorf("%s got commands: %v", vm, c.Commands)
			}
		}
	})
}

// secret puts another password in the place of a credential's.
func secret(t *testing.T, name string) func(*config.Config) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(file, []byte("wrong\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return func(c *config.Config) { c.Credentials[name].PasswordFile = file }
}

func node(n int, address string) func(*config.Config) {
	return func(c *config.Config) { c.Clusters[0].Nodes[n].Addresses = []string{address} }
}

func vm(change func(*config.VirtualMachine)) func(*config.Config) {
	return func(c *config.Config) { change(c.Clusters[0].VirtualMachines[0]) }
}

// class alters the instances of one class on one machine.
func class(machine, name string, change func([]wsmanserver.Instance) []wsmanserver.Instance) lab.Alteration {
	return lab.Alteration{WMI: func(of lab.Asked, list []wsmanserver.Instance) ([]wsmanserver.Instance, error) {
		if of.Machine == machine && of.Class == strings.ToLower(name) {
			list = change(list)
		}
		return list, nil
	}}
}

func property(name string, value func(any) any) func([]wsmanserver.Instance) []wsmanserver.Instance {
	return func(list []wsmanserver.Instance) []wsmanserver.Instance {
		for _, i := range list {
			for n := range i.Properties {
				if p := &i.Properties[n]; p.Name == name {
					p.Value = value(p.Value)
				}
			}
		}
		return list
	}
}

// TestMisconfigurations: each is found, with the place and what helps, and nothing else is reported.
func TestMisconfigurations(t *testing.T) {
	if testing.Short() {
		t.Skip("it runs preflight many times")
	}
	const first = 0
	var s fixture // of the subtest that runs
	foreign, err := lab.NewAuthority(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	hourAgo := func(v any) any { return v.(time.Time).Add(-time.Hour) }
	tests := map[string]misconfiguration{
		"wrong password of the reader": {
			change: secret(t, "winrm-reader"),
			want: []string{"error account: WinRM rejects the account hv-reader or its password.*hv-lab/HV1, hv-lab/HV2, " +
				"hv-lab/HV3, hv-lab/SQL01*Correct the password in "},
		},
		"wrong password of the operator": {
			change: secret(t, "winrm-operator"),
			want: []string{"WinRM rejects the account hv-operator or its password. | hv-lab/HV1, hv-lab/HV2, hv-lab/HV3 |*secret. " +
				"Until it changes, it is not sent again"},
		},
		"wrong password of the guests' operator": {
			change: secret(t, "guest-operator"),
			want: []string{"WinRM rejects the account hv-guest or its password. | hv-lab/SQL01, hv-lab/SQL02, hv-lab/SQL03, " +
				"hv-lab/SQL04 |"},
		},
		"wrong password of the SQL Server login": {
			change: secret(t, "sql-monitor"),
			want: []string{"SQL Server rejects the login hypervigil or its password. | hv-lab/SQL01/MSSQLSERVER, " +
				"hv-lab/SQL02/MSSQLSERVER,*docs/sql/permissions.sql"},
		},
		"no password file": {
			change: func(c *config.Config) { c.Credentials["sql-monitor"].PasswordFile = "/nowhere/sql.pass" },
			want:   []string{"error secret: The secret of an account cannot be used. | credential sql-monitor |"},
		},
		"no token of the webhook": {
			change: func(c *config.Config) { c.Receiver.Webhook.TokenFile = filepath.Join(t.TempDir(), "webhook.token") },
			want:   []string{"error secret: The token of the webhook does not exist yet. | receiver.webhook |*hypervigilctl generate all"},
		},
		"a domain account with the scheme basic": {
			change: func(c *config.Config) { c.Credentials["winrm-operator"].Username = `CORP\hv-operator` },
			want: []string{
				`WinRM rejects CORP\hv-operator: the scheme basic works only for local accounts.*kerberos or ntlm for the credential winrm-op`,
			},
		},
		"unknown name of a node": {
			change: node(first, "hv1.invalid"), want: []string{"error name: The name cannot be resolved. | hv-lab/HV1 |"},
		},
		"no WinRM on a node": {
			change: node(first, "127.0.0.1:1"),
			want:   []string{"error connection: WinRM does not answer on port 1, which is not its usual one. | hv-lab/HV1 |*Remove the port"},
		},
		"address of another node": {
			change: func(c *config.Config) { node(first, s.Address("HV2"))(c) },
			want:   []string{"error name: The address of a node leads to another computer. | hv-lab/HV1 |"},
		},
		"typo in the name of a node": {
			change: func(c *config.Config) { c.Clusters[0].Nodes[first].Name = "HV11" },
			want:   []string{"error name: The address of a node leads to another computer. | hv-lab/HV11 |*Correct the node's name"},
		},
		"unknown name of a guest": {
			change: vm(func(v *config.VirtualMachine) { v.Guest.Address = "sql01.invalid" }),
			want:   []string{"The name cannot be resolved. | hv-lab/SQL01 |"},
		},
		"address of another guest": {
			change: vm(func(v *config.VirtualMachine) { v.Guest.Address = s.Address("SQL04") }),
			want:   []string{"error name: The names of a VM in hypervigil.yml lead to different machines. | hv-lab/SQL01 |"},
		},
		"address of another VM's SQL Server": {
			change: vm(func(v *config.VirtualMachine) { v.SQLServers[first].Address = s.Address("SQL04/MSSQLSERVER") }),
			want:   []string{"The names of a VM in hypervigil.yml lead to different machines. | hv-lab/SQL01 |"},
		},
		"wrong port of SQL Server": {
			change: vm(func(v *config.VirtualMachine) { v.SQLServers[first].Address = "127.0.0.1:1" }),
			want:   []string{"error connection: Nothing listens on the port of SQL Server. | hv-lab/SQL01/MSSQLSERVER |*TCP/IP"},
		},
		"wrong name of an instance": {
			change: vm(func(v *config.VirtualMachine) { v.SQLServers[first].Instance = "PAYROLL" }),
			want: []string{
				"error name: The machine has no SQL Server instance with this name. | hv-lab/SQL01/PAYROLL |*It has MSSQLSERVER.",
				"lead to different machines. | hv-lab/SQL01 |",
			},
		},
		"wrong name of a role": {
			change: vm(func(v *config.VirtualMachine) { v.Group = "SQL1" }),
			want:   []string{"error cluster: The cluster has no role with the name of the VM. | hv-lab/SQL01 |*Get-ClusterGroup"},
		},
		"a node is missing": {
			change: func(c *config.Config) { c.Clusters[0].Nodes = c.Clusters[0].Nodes[1:] },
			want: []string{"error cluster: A node of the cluster is missing in hypervigil.yml. | hv-lab/HV1 |*hypervigilctl " +
				"discover --update"},
		},
		"another CA": {
			change: func(c *config.Config) { c.Clusters[0].TLS.CAFile = foreign.File() },
			want: []string{
				"error certificate: The certificate of WinRM is not from a trusted CA. | hv-lab/HV1, hv-lab/HV2, hv-lab/HV3, " +
					"hv-lab/SQL01,*tls.ca_file",
				"error certificate: The certificate of SQL Server is not from a trusted CA. |",
			},
		},
		"certificates for another name": {
			change: func(c *config.Config) { c.Clusters[0].TLS.ServerName = "cluster.corp.example" },
			want:   []string{"The certificate of WinRM is for another name than the address. | hv-lab/HV1, hv-lab/HV2,"},
		},
		"dead controls": {
			change: func(c *config.Config) { c.Receiver.Controls = []string{"tcp://127.0.0.1:1", "tcp://127.0.0.1:2"} },
			want:   []string{"error connection: An address in receiver.controls does not answer. | tcp://127.0.0.1:1, tcp://127.0.0.1:2 |"},
		},
		"too few controls": {
			change: func(c *config.Config) { c.Receiver.Controls = c.Receiver.Controls[:1] },
			want:   []string{"error readiness: receiver.controls lists too few addresses. |"},
		},
		"expired certificate of SQL Server": {
			fault: model.Request{Fault: model.CertificateExpired, VM: "SQL01"},
			want: []string{"error certificate: The certificate of SQL Server has expired. | hv-lab/SQL01/MSSQLSERVER " +
				"|*Configuration Manager"},
		},
		"expired certificate of a guest": {
			fault: model.Request{Fault: model.CertificateExpired, VM: "SQL01", Component: "guest"},
			want: []string{"error certificate: The certificate of WinRM has expired. | hv-lab/SQL01 |*Set-WSManInstance " +
				"winrm/config/Listener"},
		},
		"expired certificate of a host": {
			fault: model.Request{Fault: model.CertificateExpired, VM: "SQL01", Component: "host"},
			want:  []string{"The certificate of WinRM has expired. | hv-lab/HV1 |"},
		},
		"another program uses the account up": {
			alter: lab.Alteration{WMI: func(of lab.Asked, list []wsmanserver.Instance) ([]wsmanserver.Instance, error) {
				if of.Machine == "HV1" {
					return nil, wsmanserver.ErrTooManyOperations
				}
				return list, nil
			}},
			want: []string{
				"WinRM refuses further requests of the account hv-operator, because too many are open. | hv-lab/HV1 |",
				"error connection: WinRM refuses further requests of the account hv-reader, because too many are open. | hv-lab/HV1 |*" +
					"Restart-Service -Name WinRM",
			},
		},
		"the reader is to run the actions": {
			change: func(c *config.Config) {
				c.Clusters[0].Operator, c.Clusters[0].GuestOperator = "winrm-reader", "winrm-reader"
			},
			want: []string{"error permission: The cluster uses its reader for recovery actions, which lacks the permissions. | hv-lab |"},
		},
		"live migration is disabled": {
			alter: class("HV1", "Msvm_VirtualSystemMigrationServiceSettingData",
				property("EnableVirtualSystemMigration", func(any) any { return false })),
			want: []string{"warning cluster: Live migration is disabled on a node. | hv-lab/HV1 |*Enable-VMMigration -ComputerName 'HV1'"},
		},
		"no memory on other nodes": {
			alter: lab.Alteration{WMI: func(of lab.Asked, list []wsmanserver.Instance) ([]wsmanserver.Instance, error) {
				if (of.Machine == "HV2" || of.Machine == "HV3") && of.Class == "win32_operatingsystem" {
					list = property("FreePhysicalMemory", func(any) any { return uint64(1 << 10) })(list)
				}
				return list, nil
			}},
			want: []string{"readiness: No other node can take over the VM. | hv-lab/SQL01 |"},
		},
		"wrong clock of a guest": {
			alter: class("SQL01", "Win32_OperatingSystem", property("LocalDateTime", hourAgo)),
			want: []string{"error clock: The clock differs by more than 5 minutes from the clock of this machine. | hv-lab/SQL01 " +
				"|*w32tm /resync"},
		},
		"wrong clock of a host": {
			alter: class("HV1", "Win32_OperatingSystem", property("LocalDateTime", hourAgo)),
			want:  []string{"error clock: The clock differs by more than 5 minutes from the clock of this machine. | hv-lab/HV1 |"},
		},
	}
	for name, tt := range tests {
		virtual.Run(t, name, func(t *testing.T) {
			s = start(t, model.Spec{})
			tt.check(t, s)
		})
	}
}

// TestAsInstalled has a configuration that does not fit to Windows and SQL Server as they are installed.
func TestAsInstalled(t *testing.T) {
	if testing.Short() {
		t.Skip("it runs preflight many times")
	}
	for name, tt := range map[string]misconfiguration{
		"healthy": {},
		"the scheme basic": {
			change: func(c *config.Config) { c.Credentials["winrm-reader"].Scheme = config.Basic },
			want: []string{"error account: WinRM does not offer the scheme basic. | hv-lab/HV1, hv-lab/HV2, hv-lab/HV3, hv-lab/SQL01,*" +
				"Set scheme: kerberos or ntlm for the credential winrm-reader"},
		},
		"certificates of SQL Server are verified": {
			change: vm(func(v *config.VirtualMachine) { v.SQLServers[0].TLS = &config.TLS{ServerName: "sql01.corp.example"} }),
			want:   []string{"error certificate: SQL Server has no certificate.*| hv-lab/SQL01/MSSQLSERVER |*tls.verify: false"},
		},
	} {
		virtual.Run(t, name, func(t *testing.T) { tt.check(t, startAs(t, lab.Options{Scheme: config.NTLM, SQLSetup: true})) })
	}
}

// TestFaultsThatLast are those of which a lab does not recover at once.
func TestFaultsThatLast(t *testing.T) {
	if testing.Short() {
		t.Skip("it runs preflight many times")
	}
	tests := map[string]misconfiguration{
		"a stopped SQL Server": {
			fault: model.Request{Fault: model.ServiceStop, VM: "SQL01"},
			want:  []string{"Nothing listens on the port of SQL Server. | hv-lab/SQL01/MSSQLSERVER |*Start SQL Server"},
		},
		"a stopped cluster service": {
			fault: model.Request{Fault: model.ClusterServiceStop, Node: "HV3"},
			want:  []string{"The cluster service does not run on a node. | hv-lab/HV3 |*Start-ClusterNode -Name 'HV3'"},
		},
		"a paused node": {
			fault: model.Request{Fault: model.Drain, Node: "HV3"},
			want:  []string{"error cluster: A node is paused. | hv-lab/HV3 |*Resume-ClusterNode -Name 'HV3'"},
		},
	}
	for name, tt := range tests {
		virtual.Run(t, name, func(t *testing.T) {
			tt.check(t, start(t, model.Spec{}))
		})
	}
}

// misconfiguration is something wrong in the configuration, in Windows or SQL Server, or in the cluster.
type misconfiguration struct {
	change func(*config.Config)
	alter  lab.Alteration
	fault  model.Request
	want   []string // each finding: its parts in order, separated by *
}

// check expects these findings and no others.
func (m misconfiguration) check(t *testing.T, s fixture) {
	t.Helper()
	s.Alter(m.alter)
	if m.fault.Fault != "" {
		f, err := s.Inject(m.fault)
		if err != nil {
			t.Fatal(err)
		}
		defer s.Heal(f.ID)
		if m.fault.Fault == model.Drain {
			s.awaitDrain(t, m.fault.Node)
		}
	}
	r := s.run(t, m.change)
	got := texts(r.Findings)
	for _, want := range m.want {
		if !slices.ContainsFunc(got, func(f string) bool { return has(f, want) }) {
			t.Errorf("no finding %q", want)
		}
	}
	if len(got) != len(m.want) || t.Failed() {
		t.Errorf("findings:\n%s\n%+v", strings.Join(got, "\n"), r.Findings)
	}
}

// awaitDrain waits until all VMs have left a node.
func (f fixture) awaitDrain(t *testing.T, node string) {
	t.Helper()
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		var stays bool
		f.With(func(m *model.Model) {
			stays = slices.ContainsFunc(m.VMs, func(v *model.VM) bool { return v.Owner == node || v.GroupState != wmi.GroupOnline })
		})
		if !stays {
			return
		}
	}
	t.Fatalf("%s is not drained", node)
}

// TestAVMThatIsOff is no error, and needs no firewall rule.
func TestAVMThatIsOff(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	virtual.Test(t, func(t *testing.T) {
		s := start(t, model.Spec{})
		s.With(func(m *model.Model) { m.VM("SQL01").State = wmi.VMOff })
		r := s.run(t, nil)
		if len(r.Findings) > 0 || len(r.Unchecked) != 1 || !strings.HasPrefix(r.Unchecked[0].Reason, "hv-lab/SQL01: the VM does not run") {
			t.Errorf("findings = %s, not checked = %+v", texts(r.Findings), r.Unchecked)
		}
	})
}

func TestAlertmanagerCannotDeliver(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	virtual.Test(t, func(t *testing.T) {
		s := start(t, model.Spec{})
		s.alertmanager.alert.Store(map[string]map[string]string{
			"labels":      {"alertname": "HypervigilAlertmanagerFailing", "severity": "critical"},
			"annotations": {"summary": "Alertmanager cannot deliver.", "description": "Read its log."},
		})
		misconfiguration{want: []string{"error alerting: Alertmanager cannot deliver. | http://127.0.0.1:*Read its log."}}.check(t, s)
	})
}

func TestAlertmanagerWithoutARoute(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	virtual.Test(t, func(t *testing.T) {
		s := start(t, model.Spec{})
		s.alertmanager.config.Store("route: {receiver: people}\nreceivers: [{name: people}]\n" +
			`inhibit_rules: [{source_matchers: ['alertname="Storm"'], target_matchers: ['alertname="SQLServerDown"'], equal: [cluster]},` +
			`{source_matchers: ['alertname="Fire"'], target_matchers: ['hypervigil="act"'], equal: [cluster]}]`)
		got := texts(s.run(t, nil).Findings)
		if len(got) != 3 || !has(got[2], `warning alerting: An inhibition rule of Alertmanager mutes alerts of Hypervigil. | http://127.0.0.1:*Storm*Fire*target_matchers*hypervigil=""`) || !has(got[0], "error alerting: Alertmanager does not send the Watchdog to a webhook. | http://127.0.0.1:") ||
			!has(got[1], "Alertmanager does not send the alerts that start a recovery to a webhook.*hypervigilctl generate alertmanager") {
			t.Errorf("findings:\n%s", strings.Join(got, "\n"))
		}
	})
}

// TestAnAlertmanagerThatPrometheusDoesNotKnow answers, but has no alerts.
func TestAnAlertmanagerThatPrometheusDoesNotKnow(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	virtual.Test(t, func(t *testing.T) {
		s := start(t, model.Spec{})
		fresh := virtual.Serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/api/v2/status" {
				s.alertmanager.ServeHTTP(w, r)
				return
			}
			_, _ = w.Write([]byte("[]"))
		}))
		got := texts(s.run(t, func(c *config.Config) {
			c.Receiver.Alertmanagers = append(c.Receiver.Alertmanagers, config.Alertmanager{URL: fresh})
		}).Findings)
		if len(got) != 1 || !has(got[0], "warning alerting: Prometheus does not send its alerts to every Alertmanager. | "+fresh) {
			t.Errorf("findings:\n%s", strings.Join(got, "\n"))
		}
	})
}

// TestAlertmanagerHoldsAlertsBack by its default for group_wait, and at certain times.
func TestAlertmanagerHoldsAlertsBack(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	virtual.Test(t, func(t *testing.T) {
		s := start(t, model.Spec{})
		s.alertmanager.config.Store(`route: {receiver: people, routes: [{receiver: hook, matchers: ['hypervigil="act"'], mute_time_intervals: [weekend]}, {receiver: hook}]}
receivers: [{name: people}, {name: hook, webhook_configs: [{url: "http://127.0.0.1/webhook"}]}]
`)
		r := s.run(t, nil)
		got := texts(r.Findings)
		if len(got) != 2 || !has(got[0], "error alerting: Alertmanager sends Hypervigil no alerts at certain times. | http://127.0.0.1:") ||
			!has(got[1], "warning alerting: Alertmanager holds back the alerts that start a recovery. | http://127.0.0.1:*group_wait: 0s") {
			t.Errorf("findings:\n%s\n%+v", strings.Join(got, "\n"), r.Findings)
		}
	})
}

// TestWhatTheClusterDoesItself is explained, and no problem.
func TestWhatTheClusterDoesItself(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	virtual.Test(t, func(t *testing.T) {
		spec := model.Default(model.Quick())
		spec.CheckHeartbeat = true
		s := start(t, spec)
		s.Alter(class("HV1", "MSCluster_Cluster", func(list []wsmanserver.Instance) []wsmanserver.Instance {
			list[0].Properties = append(list[0].Properties, wsmanserver.Property{Name: "MaximumParallelMigrations", Value: 1})
			return property("AutoBalancerMode", func(any) any { return 2 })(list)
		}))
		r := s.run(t, nil)
		got := slices.DeleteFunc(texts(r.Notes), func(n string) bool { return strings.HasPrefix(n, "info recovery") }) // by Windows
		if len(r.Findings) > 0 || len(got) != 3 || !has(got[0], "The cluster monitors the heartbeat of the VM*| hv-lab/SQL01, hv-lab/SQL02") ||
			!has(got[1], "The cluster migrates only one VM at a time. | hv-lab |*MaximumParallelMigrations = 2") ||
			!has(got[2], "The cluster moves VMs itself to balance the load. | hv-lab |") {
			t.Errorf("findings = %s\nnotes = %s", strings.Join(texts(r.Findings), "\n"), strings.Join(got, "\n"))
		}
	})
}

func TestCertificatesThatEndSoon(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	virtual.Test(t, func(t *testing.T) {
		r := startAs(t, lab.Options{ValidFor: 20 * 24 * time.Hour}).run(t, nil)
		got := texts(r.Findings)
		if len(got) != 2 || r.Failed() || !has(got[0], "warning certificate: The certificate of WinRM ends within 30 days. | hv-lab/HV1, hv-lab/HV2") ||
			!has(got[1], "warning certificate: The certificate of SQL Server ends within 30 days. | hv-lab/SQL01/MSSQLSERVER,") {
			t.Errorf("findings:\n%s", strings.Join(got, "\n"))
		}
	})
}

func TestAClusterOfTwoNodes(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	virtual.Test(t, func(t *testing.T) {
		spec := model.Default(model.Quick())
		spec.Nodes = spec.Nodes[:2]
		for n := range spec.VMs {
			spec.VMs[n].Node = spec.Nodes[n%2]
		}
		r := start(t, spec).run(t, nil)
		got := texts(r.Findings)
		const want = "warning cluster: The cluster fails the VM over only once in 6 hours. |*'SCVMM SQL02 Resources', 'SQL01', 'SQL03'"
		if len(got) != 1 || r.Failed() || !has(got[0], want) {
			t.Errorf("findings:\n%s", strings.Join(got, "\n"))
		}
	})
}

// has reports whether a text has all parts, in this order.
func has(text, parts string) bool {
	for p := range strings.SplitSeq(parts, "*") {
		n := strings.Index(text, p)
		if n < 0 {
			return false
		}
		text = text[n+len(p):]
	}
	return true
}
