package exporter_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-kit/log"
	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"
	prom "github.com/prometheus/common/model"

	"github.com/hypervigil/hypervigil/exporter"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
	"github.com/hypervigil/hypervigil/internal/test/support/servetest"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// fixture is a lab with an exporter.
type fixture struct {
	lab    *lab.Lab
	config string
	*exporter.Exporter

	seen safeBuffer // everything that the exporter ever wrote: its log at level debug, and every answer
}

// safeBuffer is written to by several goroutines.
type safeBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (b *safeBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *safeBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}

// unhurried sets timeouts that a busy machine does not reach. If no response is expected, the scrape timeout is shorter.
const unhurried = `exporter:
  modules:
    mssql_availability: {timeout: 1m}
    hyperv: {timeout: 1m}
    wsfc: {timeout: 1m}
    guest: {timeout: 1m}
    admin: {prober: mssql, collectors: [admin_connection], timeout: 1m}
    writes: {prober: mssql, collectors: [write_probe], timeout: 1m}
    application: {timeout: 1m}
    service_state: {timeout: 1m}
    service_check: {timeout: 1m}
    mssql_diagnostics: {timeout: 1m}
    mssql_databases: {timeout: 1m}
    mssql_performance: {timeout: 1m}
    guest_events: {timeout: 1m}
    guest_performance: {timeout: 1m}
    hyperv_events: {timeout: 1m}
    hyperv_performance: {timeout: 1m}
    wsfc_owners: {timeout: 1m}
`

// serve starts a lab and an exporter. At the end of the test it searches all output for secrets.
func serve(t *testing.T, p model.Profile, o lab.ConfigOptions) *fixture {
	t.Helper()
	return serveSpec(t, model.Default(p), o)
}

// pass advances the time of the lab.
func (f *fixture) pass(d time.Duration) {
	f.lab.With(func(m *model.Model) { m.Advance(m.Now().Add(d)) })
}

// serveSpec is serve with another cluster.
func serveSpec(t *testing.T, spec model.Spec, o lab.ConfigOptions) *fixture {
	t.Helper()
	return serveLab(t, lab.Options{Spec: spec}, o)
}

// serveLab is serve with lab options; it sets Dir, Logger, Memory and Delays.
func serveLab(t *testing.T, of lab.Options, o lab.ConfigOptions) *fixture {
	t.Helper()
	of.Dir, of.Logger, of.Memory = t.TempDir(), log.NewNopLogger(), virtual.Network()
	of.Delays.Request = time.Millisecond // so that readings differ in their times
	l, err := lab.Start(of)
	if err != nil {
		t.Fatal(err)
	}
	s := &fixture{lab: l}
	t.Cleanup(func() {
		if err := l.Close(); err != nil {
			t.Error(err)
		}
		s.wantNoSecret(t)
	})
	if s.config, err = l.Config(o); err != nil {
		t.Fatal(err)
	}
	f, err := os.OpenFile(s.config, os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteString(unhurried); err != nil {
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	s.Exporter, err = exporter.New(exporter.Options{
		ConfigFile: s.config, Logger: log.NewLogfmtLogger(&s.seen), Registry: prometheus.NewPedanticRegistry(),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return s
}

// reload loads a changed configuration: a file that it names was written again.
func (f *fixture) reload(t *testing.T) {
	t.Helper()
	time.Sleep(time.Millisecond) // so that the file gets another time
	if err := os.Chtimes(filepath.Join(filepath.Dir(f.config), "webhook.token"), time.Time{}, time.Now()); err != nil {
		t.Fatal(err)
	}
	if err := f.Reload(); err != nil {
		t.Fatal(err)
	}
}

// get requests a page.
func (f *fixture) get(method, page string, header http.Header) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest(method, page, nil)
	maps.Copy(r.Header, header)
	f.Handler().ServeHTTP(w, r)
	fmt.Fprintf(&f.seen, "%s %s: %d %v\n%s\n", method, page, w.Code, w.Header(), w.Body)
	return w
}

// accounts are the lab's user names and passwords.
func (f *fixture) accounts() map[string]string {
	users, passwords := map[string]string{}, map[string]string{}
	for _, line := range f.lab.Exports() {
		name, value, _ := strings.Cut(strings.TrimPrefix(line, "export HYPERVIGIL_LAB_"), "=")
		if who, ok := strings.CutSuffix(name, "_USER"); ok {
			users[who] = value
		} else if who, ok := strings.CutSuffix(name, "_PASSWORD"); ok {
			passwords[who] = value
		}
	}
	out := map[string]string{}
	for who, user := range users {
		out[user] = passwords[who]
	}
	return out
}

// wantNoSecret searches all output of the exporter for the passwords of the lab, plain and in HTTP encoding.
func (f *fixture) wantNoSecret(t *testing.T) {
	t.Helper()
	wantNoneOf(t, f.seen.String(), f.accounts())
}

func wantNoneOf(t *testing.T, seen string, accounts map[string]string) {
	t.Helper()
	if len(accounts) == 0 || len(seen) == 0 {
		t.Error("there is nothing to look for, or to look through")
	}
	for user, password := range accounts {
		for _, secret := range []string{password, base64.StdEncoding.EncodeToString([]byte(user + ":" + password)), url.QueryEscape(password)} {
			if i := strings.Index(seen, secret); i >= 0 {
				t.Errorf("the password of %s was written: …%s…", user, seen[max(0, i-200):min(len(seen), i+len(secret)+100)])
			}
		}
	}
}

// scrape probes a target like Prometheus, with a scrape timeout in seconds. late is the delay of the response after the deadline of the
// probe.
func (f *fixture) scrape(t *testing.T, module, target string, timeout float64) (families map[string][]string, late time.Duration) {
	t.Helper()
	w, late := f.probe(t, module, target, timeout)
	if w.Code != http.StatusOK {
		t.Errorf("%s of %s: %d %s", module, target, w.Code, w.Body)
	}
	return series(t, w.Body.Bytes()), late
}

// probe is scrape with the raw response.
func (f *fixture) probe(t *testing.T, module, target string, timeout float64) (w *httptest.ResponseRecorder, late time.Duration) {
	// The exporter subtracts 100 ms from the scrape timeout (default of timeout_offset).
	ctx, cancel := context.WithTimeout(t.Context(), time.Duration(timeout*float64(time.Second))-100*time.Millisecond)
	defer cancel()
	stop := servetest.Late(ctx)
	page := "/probe?" + url.Values{"module": {module}, "target": {target}}.Encode()
	w = f.get(http.MethodGet, page, http.Header{"X-Prometheus-Scrape-Timeout-Seconds": {fmt.Sprint(timeout)}})
	return w, stop()
}

// series returns the lines of a response by metric, each as labels and value.
func series(t *testing.T, body []byte) map[string][]string {
	t.Helper()
	parser := expfmt.NewTextParser(prom.UTF8Validation)
	families, err := parser.TextToMetricFamilies(bytes.NewReader(body))
	if err != nil {
		t.Errorf("the answer is no metrics: %v", err)
	}
	out := map[string][]string{}
	for name, f := range families {
		for _, m := range f.GetMetric() {
			var labels []string
			for _, l := range m.GetLabel() {
				if l.GetValue() != "" {
					labels = append(labels, fmt.Sprintf("%s=%q", l.GetName(), l.GetValue()))
				}
			}
			slices.Sort(labels)
			value := m.GetGauge().GetValue() + m.GetCounter().GetValue()
			out[name] = append(out[name], fmt.Sprintf("{%s} %v", strings.Join(labels, ","), value))
		}
	}
	return out
}

// deciding returns the sorted series that distinguish the faults of a VM. It omits inactive states, other VMs and the label cluster.
func deciding(t *testing.T, all map[string][]string, vm string) []string {
	t.Helper()
	var out []string
	for _, name := range []string{
		"probe_success", "probe_failure_reason", "mssql_up", "mssql_server_state", "hyperv_up", "hyperv_vm_state", "hyperv_vm_heartbeat",
		"hyperv_guest_up", "hyperv_guest_service_state", "hyperv_guest_service_exit_code", "wsfc_up", "wsfc_view_success",
		"wsfc_node_state", "wsfc_node_status_flag", "wsfc_group_owner_info", "wsfc_group_state",
	} {
		for _, line := range all[name] {
			if member(name) && strings.HasSuffix(line, " 0") || !strings.Contains(line, `vm="`+vm+`"`) && strings.Contains(line, `vm="`) ||
				strings.HasPrefix(name, "wsfc_group") && !strings.Contains(line, `vm="`) {
				continue
			}
			out = append(out, name+line)
		}
	}
	for i, line := range out {
		cut := strings.Replace(line, `cluster="hv-lab",`, "", 1)
		cut = strings.Replace(cut, `cluster="hv-lab"`, "", 1)
		if cut == line {
			t.Errorf("%s lacks the cluster", line)
		}
		out[i] = cut
	}
	slices.Sort(out)
	return out
}

func member(name string) bool {
	return strings.HasSuffix(name, "_state") || strings.HasSuffix(name, "_flag") || strings.HasSuffix(name, "_reason") || name == "hyperv_vm_heartbeat"
}

// question is a probe with its expected result. Without a response, it runs until its deadline.
type question struct {
	module, target string
	silent         bool
	want           []string
}

// The results of healthy and faulty targets.
var (
	sqlWell = question{"mssql_availability", "hv-lab/SQL01/MSSQLSERVER", false, []string{
		`mssql_server_state{sql_instance="MSSQLSERVER",state="running",vm="SQL01"} 1`,
		`mssql_up{sql_instance="MSSQLSERVER",vm="SQL01"} 1`,
		`probe_success{sql_instance="MSSQLSERVER",vm="SQL01"} 1`,
	}}
	guestWell = guestServices("running", 0, "running")
	hostWell  = hostSees("ok")
	allUp     = clusterSays("HV1", "up", "", true)
)

// sqlFailing is an instance that fails with a reason. up is the value of mssql_up, or empty if it is missing.
func sqlFailing(reason, up string) question {
	const labels = `{sql_instance="MSSQLSERVER",vm="SQL01"} `
	q := question{module: sqlWell.module, target: sqlWell.target, silent: strings.HasSuffix(reason, "timeout"), want: []string{
		`probe_failure_reason{collector="availability",reason="` + reason + `",sql_instance="MSSQLSERVER",vm="SQL01"} 1`,
		"probe_success" + labels + "0",
	}}
	if up != "" {
		q.want = append(q.want, "mssql_up"+labels+up)
	}
	return q
}

// guestServices is a guest that responds, with the states of the services of SQL Server and its Agent.
func guestServices(engine string, exitCode int, agent string) question {
	series := func(metric, role, service, state string, v int) string {
		if state != "" {
			state = `,state="` + state + `"`
		}
		return fmt.Sprintf(`hyperv_guest_service_%s{role=%q,service=%q,sql_instance="MSSQLSERVER"%s,vm="SQL01"} %d`, metric, role, service, state, v)
	}
	return question{"guest", "hv-lab/SQL01", false, []string{
		`hyperv_guest_up{vm="SQL01"} 1`,
		series("state", "engine", "MSSQLSERVER", engine, 1),
		series("exit_code", "engine", "MSSQLSERVER", "", exitCode),
		series("state", "agent", "SQLSERVERAGENT", agent, 1),
		series("exit_code", "agent", "SQLSERVERAGENT", "", 0),
		`probe_success{vm="SQL01"} 1`,
	}}
}

// guestFailing is a guest that does not respond.
func guestFailing(reason, up string) question {
	q := question{"guest", "hv-lab/SQL01", true, []string{
		`probe_failure_reason{collector="os",reason="` + reason + `",vm="SQL01"} 1`,
		`probe_failure_reason{collector="services",reason="` + reason + `",vm="SQL01"} 1`,
		`probe_success{vm="SQL01"} 0`,
	}}
	if up != "" {
		q.want = append(q.want, `hyperv_guest_up{vm="SQL01"} `+up)
	}
	return q
}

// hostSees is an owner that responds, with the heartbeat of the guest.
func hostSees(heartbeat string) question {
	return question{"hyperv", "hv-lab/HV1", false, []string{
		`hyperv_up{node="HV1"} 1`,
		`hyperv_vm_heartbeat{node="HV1",state="` + heartbeat + `",vm="SQL01"} 1`,
		`hyperv_vm_state{node="HV1",state="running",vm="SQL01"} 1`,
		`probe_success{node="HV1"} 1`,
	}}
}

// hostSilent is an owner without power.
var hostSilent = question{"hyperv", "hv-lab/HV1", true, unseen("hyperv", "tcp_timeout", `node="HV1"`)}

// unseen is a target whose collectors all fail with the same reason.
func unseen(module, reason, target string) []string {
	want := []string{"probe_success{" + target + "} 0"}
	for _, c := range config.DefaultModules()[module].Collectors {
		labels := []string{`collector="` + c + `"`, `reason="` + reason + `"`, target}
		slices.Sort(labels)
		want = append(want, "probe_failure_reason{"+strings.Join(labels, ",")+"} 1")
	}
	slices.Sort(want)
	return want
}

// clusterSays is the view of the cluster: the owner of SQL01 and the state of HV1. The other nodes are up. HV1 itself may still respond.
func clusterSays(owner, hv1, flag string, answers bool) question {
	q := question{module: "wsfc", target: "hv-lab", silent: !answers, want: []string{
		`wsfc_up{} 1`, `probe_success{} 1`,
		`wsfc_group_owner_info{group="SQL01",node="` + owner + `",vm="SQL01"} 1`,
		`wsfc_group_state{group="SQL01",state="online",vm="SQL01"} 1`,
		`wsfc_node_state{node="HV1",state="` + hv1 + `"} 1`,
		`wsfc_node_state{node="HV2",state="up"} 1`,
		`wsfc_node_state{node="HV3",state="up"} 1`,
		`wsfc_view_success{node="HV1"} 0`,
		`wsfc_view_success{node="HV2"} 1`,
		`wsfc_view_success{node="HV3"} 1`,
	}}
	if flag != "" {
		q.want = append(q.want, `wsfc_node_status_flag{flag="`+flag+`",node="HV1"} 1`)
	}
	if answers {
		q.want[7] = `wsfc_view_success{node="HV1"} 1`
	}
	return q
}

// still is a profile without any events except those with a duration set by the test.
func still(change func(*model.Profile)) model.Profile {
	p := model.Profile{
		Name: "still", HeartbeatDelay: time.Hour, HeartbeatThreshold: 1, Resiliency: time.Hour, Failover: time.Hour, Boot: time.Hour,
		ServiceStart: time.Hour, ServiceStop: time.Hour, NodeBoot: time.Hour,
	}
	if change != nil {
		change(&p)
	}
	return p
}

// TestFaults causes each fault and compares the metrics that decisions depend on. Connections usually exist already.
func TestFaults(t *testing.T) {
	for _, tt := range []struct {
		name, fault string
		profile     model.Profile
		config      lab.ConfigOptions
		until       func(*model.Model) bool // what to wait for before the probes; nothing where nil
		cold        bool                    // without connections from before
		want        []question
	}{
		{
			name: "healthy", profile: still(nil),
			want: []question{sqlWell, guestWell, hostWell, allUp},
		},
		{
			name: "service-crash", fault: model.ServiceCrash, profile: still(nil),
			want: []question{sqlFailing("tcp_refused", "0"), guestServices("stopped", 1067, "running"), hostWell, allUp},
		},
		{
			name: "service-stop under way", fault: model.ServiceStop, profile: still(nil),
			want: []question{sqlFailing("tcp_refused", "0"), guestServices("stop_pending", 0, "stop_pending"), hostWell, allUp},
		},
		{
			name: "service-stop", fault: model.ServiceStop, profile: still(func(p *model.Profile) { p.ServiceStop = 0 }),
			want: []question{sqlFailing("tcp_refused", "0"), guestServices("stopped", 0, "stopped"), hostWell, allUp},
		},
		{
			name: "sql-hang, TDS 8.0", fault: model.SQLHang, profile: still(nil),
			want: []question{sqlFailing("tls_timeout", "0"), guestWell, hostWell, allUp},
		},
		{
			name: "sql-hang, TDS 7.4", fault: model.SQLHang, profile: still(nil), config: lab.ConfigOptions{Encrypt: "mandatory"},
			want: []question{sqlFailing("login_timeout", "0"), guestWell, hostWell, allUp},
		},
		{
			name: "guest-crash", fault: model.GuestCrash, profile: still(nil),
			want: []question{sqlFailing("tcp_timeout", ""), guestFailing("tcp_timeout", ""), hostSees("lost_communication"), allUp},
		},
		{
			// On an existing connection the reason would be query_timeout, and tls_timeout from the next probe on.
			name: "guest-hang", fault: model.GuestHang, profile: still(nil), cold: true,
			want: []question{sqlFailing("tls_timeout", "0"), guestFailing("tls_timeout", "0"), hostSees("lost_communication"), allUp},
		},
		{
			name: "lan-board", fault: model.LANBoard, profile: still(nil),
			want: []question{sqlFailing("tcp_timeout", ""), guestFailing("tcp_timeout", ""), hostWell, allUp},
		},
		{
			// The other nodes have not noticed it yet and report the owner as up.
			name: "host-power-off", fault: model.HostPowerOff, profile: still(nil),
			want: []question{sqlFailing("tcp_timeout", ""), guestFailing("tcp_timeout", ""), hostSilent, clusterSays("HV1", "up", "", false)},
		},
		{
			name: "host-power-off, noticed", fault: model.HostPowerOff, profile: still(func(p *model.Profile) { p.HeartbeatDelay = 0 }),
			until: func(m *model.Model) bool { return m.Nodes[0].Status&wmi.NodeIsolated != 0 },
			want:  []question{sqlFailing("tcp_timeout", ""), guestFailing("tcp_timeout", ""), hostSilent, clusterSays("HV1", "down", "isolated", false)},
		},
		{
			name: "host-power-off, failed over", fault: model.HostPowerOff,
			profile: model.Profile{Name: "instant", HeartbeatThreshold: 1, NodeBoot: time.Hour},
			until:   func(m *model.Model) bool { return m.VMs[0].Servers[0].Up },
			want:    []question{sqlWell, guestWell, hostSilent, clusterSays("HV2", "down", "", false)},
		},
	} {
		virtual.Run(t, tt.name, func(t *testing.T) {
			if !slices.Contains([]string{"", model.SQLHang, model.GuestHang}, tt.fault) {
				ostest.NeedLinux(t, "a view of unacknowledged data")
			}
			s := serve(t, tt.profile, tt.config)
			for _, q := range []question{sqlWell, guestWell, hostWell, allUp} {
				if !tt.cold {
					s.query(t, q)
				}
			}
			if tt.fault != "" {
				if _, err := s.lab.Inject(model.Request{Fault: tt.fault, VM: "SQL01"}); err != nil {
					t.Fatal(err)
				}
			}
			s.lab.State() // lets its time pass
			if tt.until != nil {
				if err := s.lab.Await(t.Context(), tt.until); err != nil {
					t.Fatal(err)
				}
			}
			var wg sync.WaitGroup
			for _, q := range tt.want {
				wg.Go(func() { s.query(t, q) })
			}
			wg.Wait()
		})
	}
}

// lateness is the maximum delay of a response after its deadline.
const lateness = 100 * time.Millisecond

// query scrapes and compares.
func (f *fixture) query(t *testing.T, q question) {
	t.Helper()
	timeout := 30.
	if q.silent {
		timeout = 1
	}
	if problem := f.check(t, q, timeout); len(problem) > 0 {
		t.Errorf("%s of %s: %s", q.module, q.target, strings.Join(problem, "\n"))
	}
}

// check scrapes once and returns the difference.
func (f *fixture) check(t *testing.T, q question, timeout float64) (problem []string) {
	t.Helper()
	w, late := f.probe(t, q.module, q.target, timeout)
	if w.Code != http.StatusOK {
		return []string{fmt.Sprint(w.Code, " ", w.Body)}
	}
	all := series(t, w.Body.Bytes())
	if diff := cmp.Diff(slices.Sorted(slices.Values(q.want)), deciding(t, all, "SQL01")); diff != "" {
		problem = append(problem, "(-want +got):\n"+diff)
	}
	if q.silent && late > lateness {
		problem = append(problem, fmt.Sprintf("answered %s after its deadline", late))
	}
	if slices.ContainsFunc(all["probe_collector_success"], func(l string) bool { return strings.HasSuffix(l, " 1") }) {
		return problem
	}
	// No collector succeeded, so there are only metrics about the attempt.
	for name := range all {
		switch name {
		case "mssql_up", "hyperv_up", "hyperv_guest_up", "mssql_connect_duration_seconds", "hyperv_wmi_namespace_up", "hyperv_wmi_namespace_duration_seconds":
		default:
			if !strings.HasPrefix(name, "probe_") {
				problem = append(problem, "shows "+name+" of what it could not see")
			}
		}
	}
	return problem
}
