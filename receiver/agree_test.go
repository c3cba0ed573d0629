package receiver

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"html"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/simulate"
	"github.com/hypervigil/hypervigil/internal/ledger"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
	"github.com/hypervigil/hypervigil/internal/setup/drill"
	"github.com/hypervigil/hypervigil/internal/ui/console"
	"github.com/hypervigil/hypervigil/internal/ui/ctl"
)

// The tests below play faults in virtual time, and compare what people see of them at the same moment.

const (
	// greenFor is how long a headline may be green while a login is impossible.
	greenFor = time.Minute
	// lookEvery is how often the simulation is looked at.
	lookEvery = 5 * time.Second
)

// moment is the receiver's state at a time, with what is true then.
type moment struct {
	at, began time.Time // began is when the first fault could happen
	state     incident.State
	alerts    overview.Alerts
	gone      map[server]time.Duration // for how long nobody has been able to log in
	barred    map[server]bool          // it works, but rejects Hypervigil's login, or Hypervigil rejects its certificate
}

// server is a SQL Server.
type server struct{ vm, instance string }

// theatre is a simulated cluster with a receiver in one mode.
type theatre struct {
	*simulate.Stage
	spec model.Spec
	mode string
}

func newTheatre(t *testing.T, mode string) theatre {
	t.Helper()
	era, err := model.EraNamed("today")
	if err != nil {
		t.Fatal(err)
	}
	s := theatre{spec: model.Default(model.Quick()).In(era), mode: mode}
	if s.Stage, err = simulate.NewStage(s.spec, "mode: "+mode); err != nil {
		t.Fatal(err)
	}
	return s
}

// play shows the world every few seconds. If a fault is impossible because of an earlier one, it ends there.
func (t theatre) play(seed uint64, duration time.Duration, steps []simulate.ScriptStep, watch func(moment)) {
	down, next := map[server]time.Time{}, time.Time{}
	var alerts overview.Alerts
	barred := map[server]bool{}
	_, _ = t.Play(simulate.Script{
		Spec: t.spec, Policy: "mode: " + t.mode, Seed: seed, Steps: steps, MinWait: duration, MaxWait: duration,
		Actor: func(*model.Model) time.Duration { return lookEvery },
		Watch: func(w simulate.Sight) {
			for _, v := range w.Model.VMs {
				n := w.Model.Node(v.Owner)
				reached := v.State == wmi.VMRunning && v.Guest == model.GuestRunning && n.Powered && n.Board
				for _, q := range v.Servers {
					of, works := server{v.Name, q.Instance}, reached && q.Up && !q.Hung
					switch barred[of] = works && (q.Refuses || q.Expired); {
					case works && !barred[of]:
						delete(down, of)
					case down[of].IsZero():
						down[of] = w.At
					}
				}
			}
			if w.At.Before(next) {
				return
			}
			next = w.At.Add(lookEvery)
			m := moment{at: w.At, began: w.Began, state: w.State, gone: map[server]time.Duration{}, barred: maps.Clone(barred)}
			for of, since := range down {
				m.gone[of] = w.At.Sub(since)
			}
			if !slices.ContainsFunc(steps, func(s simulate.ScriptStep) bool { return s.Request.Fault == drill.AlertmanagerDown }) {
				alerts = t.firing(w, steps)
			}
			m.alerts = alerts
			watch(m)
		},
	})
}

// operatorAlerts are the alerts that call an operator without an incident, by the fault that raises them. The simulation has only the
// alerts that start a recovery.
var operatorAlerts = map[string]struct {
	name  string
	after time.Duration
	ofVM  bool // otherwise of the cluster
}{
	model.CertificateExpired: {"HypervigilCertificateRefused", 90 * time.Second, true},
	model.MonitorPassword:    {"HypervigilCredentialRefused", 90 * time.Second, true},
	model.DatabaseSuspect:    {"SQLServerDatabaseWorse", time.Minute, true},
	model.SQLError824:        {"SQLServerPagesDamaged", time.Minute, true},
	model.VolumeLost:         {"ClusterVolumeLost", 30 * time.Second, false},
	model.QuorumLost:         {"HypervigilClusterBlind", time.Minute, false},
}

// firing are the alerts that Alertmanager has.
func (t theatre) firing(w simulate.Sight, steps []simulate.ScriptStep) overview.Alerts {
	l := overview.Alerts{At: w.At}
	for _, step := range steps {
		rule, has := operatorAlerts[step.Request.Fault]
		a := overview.Alert{
			VM: evidence.VM{Cluster: t.spec.Cluster}, Name: rule.name, Severity: "critical", Since: w.Began.Add(step.At + rule.after),
			Summary: "Summary of " + rule.name + ".", Description: "Act now.", Runbook: "https://runbooks.example/" + rule.name,
		}
		if rule.ofVM {
			a.VM.Name, a.Instance = step.Request.VM, "MSSQLSERVER"
		}
		if has && !w.At.Before(a.Since) {
			l.Firing = append(l.Firing, a)
		}
	}
	for _, a := range w.Alerts {
		if a.State == "firing" {
			l.Firing = append(l.Firing, overview.Alert{
				VM: evidence.VM{Cluster: a.Labels["cluster"], Name: a.Labels["vm"]}, Instance: a.Labels["sql_instance"],
				Name: a.Labels["alertname"], Severity: "critical", Recovery: true, Since: a.ActiveAt,
			})
		}
	}
	l.Sort()
	return l
}

// TestEverythingSaysTheSame plays every fault of the lab, alone and in random pairs, in the three modes. At every moment the alerts that page
// somebody, the dashboards, the console, hypervigilctl and the API agree on whether SQL Server works, and on who acts next. With -short, each
// is played in one mode.
func TestEverythingSaysTheSame(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	faults := model.Faults()
	var stories [][]simulate.ScriptStep
	for _, f := range faults {
		stories = append(stories, []simulate.ScriptStep{{Request: request(f, "SQL01")}})
	}
	const pairs, seed = 20, 1
	rnd := rand.New(rand.NewPCG(seed, pairs)) // reproducible is what it must be
	for range pairs {
		a, b := faults[rnd.IntN(len(faults))], faults[rnd.IntN(len(faults))]
		stories = append(stories, []simulate.ScriptStep{
			{Request: request(a, "SQL01")}, {Request: request(b, []string{"SQL01", "SQL02"}[rnd.IntN(2)]), At: time.Duration(rnd.IntN(60)) * time.Second},
		})
	}
	// An alert calls an operator for a VM whose incident does not.
	for range 3 { // so that -short plays it in each mode
		stories = append(stories, []simulate.ScriptStep{
			{Request: model.Request{Fault: model.SQLError824, VM: "SQL01"}},
			{Request: model.Request{Fault: model.ServiceCrash, VM: "SQL01"}, At: 90 * time.Second},
		})
	}
	nowhere := filepath.Join(t.TempDir(), "connection.yml") // not that of whoever runs the test
	if err := os.WriteFile(nowhere, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for n, mode := range []string{"observe", "propose", "act"} {
		s := newTheatre(t, mode)
		for k, steps := range stories {
			if testing.Short() && k%3 != n {
				continue
			}
			name := "mode " + mode
			for _, step := range steps {
				name += ", " + step.Request.Fault + " of " + step.Request.VM
			}
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				var all []moment
				last := ""
				s.play(uint64(k), 12*time.Minute, steps, func(m moment) { // positive
					if d := m.digest(); d != last {
						last = d
						all = append(all, m)
					}
				})
				synctest.Test(t, func(t *testing.T) { // for the time that the pages and commands read
					for _, m := range all {
						time.Sleep(time.Until(m.at))
						m.compare(t, nowhere)
					}
				})
			})
		}
	}
}

func request(f model.Fault, vm string) model.Request {
	r := model.Request{Fault: f.Name, VM: vm}
	if f.Name == model.SQLInternal {
		r.Component = "query_processing"
	}
	return r
}

// digest changes when people see something else.
func (m *moment) digest() string {
	var b strings.Builder
	o := overview.Of(&m.state, m.at)
	o.Add(m.alerts)
	fmt.Fprint(&b, len(o.Calling()), o.Headline.State, o.Headline.NeedsOperator, o.Headline.Title)
	for _, c := range o.Causes {
		fmt.Fprint(&b, c.State, c.NeedsOperator, c.Next.Who)
	}
	for _, vm := range vmsOf(&o) {
		fmt.Fprint(&b, vm.State)
	}
	for _, of := range slices.SortedFunc(maps.Keys(m.gone), func(a, b server) int { return strings.Compare(a.vm+a.instance, b.vm+b.instance) }) {
		fmt.Fprint(&b, of, m.gone[of] > greenFor)
	}
	return b.String()
}

func vmsOf(o *overview.Overview) (all []overview.VM) {
	for _, c := range o.Clusters {
		for _, n := range c.Nodes {
			all = append(all, n.VMs...)
		}
		all = append(all, c.Unplaced...)
	}
	return all
}

var markup = regexp.MustCompile(`(?s)<(script|style)>.*?</(script|style)>|<[^>]*>`)

// recovers matches the promise of a recovery.
var recovers = regexp.MustCompile(`Hypervigil could recover \S+ now|MSSQLSERVER hangs [^.]{0,50}(Ready|by itself)`)

// pageText is what people read of a page.
func pageText(page string) string {
	return strings.Join(strings.Fields(html.UnescapeString(markup.ReplaceAllString(page, " "))), " ")
}

// compare reads everything that people see.
func (m *moment) compare(t *testing.T, connection string) {
	t.Helper()
	age := m.at.Sub(m.began).Round(time.Second)
	registry := prometheus.NewRegistry()
	registry.MustRegister(newStateCollector(func() *incident.State { return &m.state }))
	h, err := console.New(console.Options{
		State: func() *incident.State { return &m.state }, Alerts: func() *overview.Alerts { return &m.alerts },
		Take: func(context.Context, incident.Event) error { return nil }, Reload: func() error { return nil },
		Approver: func(*http.Request) (string, error) { return "", nil }, Denied: func() {}, List: ledger.NewMemory().List,
		Gatherer: registry, Logger: log.NewNopLogger(),
	})
	if err != nil {
		t.Fatal(err)
	}
	get := func(path string) string {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest("GET", path, nil))
		return w.Body.String()
	}
	paged := m.paged(t, registry)
	listener := httptest.NewServer(h)
	defer listener.Close()
	run := func(args ...string) (string, int) {
		var out, errs bytes.Buffer
		code := ctl.Run(t.Context(), append(args, "--connection", connection, "--receiver.url", listener.URL), &out, &errs)
		if errs.Len() > 0 {
			t.Fatalf("hypervigilctl %s: %s", args, errs.String())
		}
		return out.String(), code
	}
	var o overview.Overview
	if err := json.Unmarshal([]byte(get("/api/v1/overview")), &o); err != nil {
		t.Fatal(err)
	}
	status, code := run("status")
	first := pageText(get("/"))
	wrong := func(format string, args ...any) {
		t.Helper()
		t.Errorf("after %s: "+format, append([]any{age}, args...)...)
	}
	flat := strings.Join(strings.Fields(status), " ")
	if !strings.Contains(first, o.Headline.Title) || !strings.Contains(flat, o.Headline.Title) {
		wrong("the headline is %q, but the first page has %s\nand status has %s", o.Headline.Title, first, status)
	}
	if len(paged) > 0 && !o.Headline.NeedsOperator || o.Headline.NeedsOperator != (code == 3) {
		wrong("%v page somebody, status ends with %d, and the headline is %+v", paged, code, o.Headline)
	}
	if len(o.Calling()) > 0 && strings.Contains(flat, "No action needed") {
		wrong("an alert calls somebody, and status has %s", status)
	}
	for _, a := range m.alerts.Firing {
		if !strings.Contains(flat, a.Name+" (") {
			wrong("%s fires, and status has %s", a.Name, status)
		}
	}
	for _, vm := range vmsOf(&o) {
		gone, green, barred := false, true, false
		var calling []overview.Alert
		for _, a := range m.alerts.Firing {
			if a.Pages() && (a.VM.Name == vm.Name || a.VM.Name == "") {
				calling, paged[vm.Name] = append(calling, a), true
			}
			if a.Pages() && a.VM.Name == vm.Name && !regexp.MustCompile(`(?m)^`+vm.Name+` .*  you\b`).MatchString(status) {
				wrong("%s calls somebody for %s, and status has %s", a.Name, vm.Name, status)
			}
		}
		if !strings.Contains(strings.ToLower(first), strings.ToLower(vm.Text)) {
			wrong("%s is %q, and the first page has %s", vm.Name, vm.Text, first)
		}
		for _, q := range vm.SQLServers {
			if text := cmp.Or(q.Text, overview.Word(q.State)); !strings.Contains(flat, text) {
				wrong(`%s\%s is %q, and status has %s`, vm.Name, q.Instance, text, status)
			}
			if m.gone[server{vm.Name, q.Instance}] > greenFor {
				gone, barred = true, barred || m.barred[server{vm.Name, q.Instance}]
				green = green && q.State == overview.Healthy
			}
		}
		if gone && (green || o.Headline.State == overview.Healthy || code == 0 && vm.State != overview.Stopped) {
			wrong("nobody can log in to %s, but it is %+v, status ends with %d, and the headline is %+v", vm.Name, vm, code, o.Headline)
		}
		if vm.State == overview.Healthy && !paged[vm.Name] && !gone {
			continue
		}
		explained, _ := run("explain", vm.Name)
		page := pageText(get("/vms/" + m.state.Config.Clusters[0].Name + "/" + vm.Name))
		for _, a := range calling {
			if !strings.Contains(explained, a.Name+" (") || !strings.Contains(explained, a.Runbook) || !strings.Contains(page, a.Title()) {
				wrong("%s concerns %s, but explain has %s\nand its page has %s", a.Name, vm.Name, explained, page)
			}
		}
		for name, reported := range map[string]string{"the page of the VM": page, "explain": strings.Join(strings.Fields(explained), " ")} {
			calm, calls := strings.Contains(reported, "No action needed"), strings.Contains(reported, "needs you") || strings.Contains(reported, "Act now")
			switch {
			case calm && (calls || paged[vm.Name]):
				wrong("%s says that no action is needed, although it calls somebody (%t) or a page does (%t): %s", name, calls, paged[vm.Name], reported)
			case barred && vm.Incident == "" && (calm || recovers.MatchString(reported)):
				wrong("Hypervigil cannot log in to %s, and %s counts on it: %s", vm.Name, name, reported)
			case calls && !o.Headline.NeedsOperator:
				wrong("%s calls somebody, and the headline is %+v: %s", name, o.Headline, reported)
			case gone && strings.Contains(reported, vm.Name+" is healthy"):
				wrong("nobody can log in to %s, and %s calls it healthy: %s", vm.Name, name, reported)
			}
		}
	}
	for i := range m.state.Incidents.Open() {
		explained, _ := run("explain", i.ID)
		shown, _ := run("incidents", i.ID)
		own := overview.Next(&i, m.at).Who == overview.Operator
		for name, reported := range map[string]string{
			"the page of an incident": pageText(get("/incidents/" + i.ID)), "explain ID": pageText(explained), "incidents ID": pageText(shown),
		} {
			calm, other := strings.Contains(reported, "No action needed"), strings.Contains(reported, "You are needed")
			switch {
			case calm && (own || other || paged[i.VM.Name]):
				wrong("%s says that no action is needed, but somebody is called for %s: %s", name, i.VM.Name, reported)
			case other && !o.Headline.NeedsOperator:
				wrong("%s calls somebody, and the headline is %+v: %s", name, o.Headline, reported)
			case !calm && !own && !other && !strings.Contains(reported, "This has the same cause as"):
				wrong("%s does not say whether somebody is needed: %s", name, reported)
			}
		}
	}
}

// paged are the VMs about which the metrics page somebody. The dashboards count the same series.
func (m *moment) paged(t *testing.T, from prometheus.Gatherer) map[string]bool {
	t.Helper()
	families, err := from.Gather()
	if err != nil {
		t.Fatal(err)
	}
	vms := map[string]bool{}
	for _, f := range families {
		if !slices.Contains([]string{"hypervigil_incidents_for_person", "hypervigil_incidents_unattended"}, f.GetName()) {
			continue
		}
		for _, s := range f.GetMetric() {
			for _, l := range s.GetLabel() {
				if l.GetName() == "vm" {
					vms[l.GetValue()] = true
				}
			}
		}
	}
	return vms
}

// TestNoGreenWithoutALogin: a fault that stops logins does not leave a green headline for more than a minute, whether or not the exporter,
// Prometheus or Alertmanager is stopped as well.
func TestNoGreenWithoutALogin(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	s := newTheatre(t, "act")
	// green plays a fault. It returns for how long a login was impossible, and for how long of that the headline was green.
	green := func(f model.Fault, stopped string) (impossible, green time.Duration, headline overview.Headline) {
		steps := []simulate.ScriptStep{{Request: request(f, "SQL01"), At: 20 * time.Second}}
		if stopped != "" {
			steps = slices.Insert(steps, 0, simulate.ScriptStep{Request: model.Request{Fault: stopped}})
		}
		s.play(1, 4*time.Minute, steps, func(m moment) {
			o := overview.Of(&m.state, m.at)
			o.Add(m.alerts)
			for _, gone := range m.gone {
				if impossible = max(impossible, gone); o.Headline.State == overview.Healthy && gone > green {
					green, headline = gone, o.Headline
				}
			}
		})
		return impossible, green, headline
	}
	found := 0
	for _, f := range model.Faults() {
		impossible, _, _ := green(f, "")
		if impossible <= greenFor {
			continue
		}
		found++
		for _, stopped := range []string{"", drill.ExporterDown, drill.PrometheusDown, drill.AlertmanagerDown} {
			if _, d, h := green(f, stopped); d > greenFor {
				t.Errorf("%s with %q: nobody could log in, and after %s the headline was %+v", f.Name, stopped, d, h)
			}
		}
	}
	if found < 5 {
		t.Errorf("only %d faults stopped logins for more than a minute", found)
	}
}
