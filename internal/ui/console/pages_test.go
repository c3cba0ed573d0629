package console_test

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
	"github.com/hypervigil/hypervigil/internal/test/support/quiet"
)

// TestTextStaysText: names, reasons and the texts of alerts never become markup, attributes or addresses.
func TestTextStaysText(t *testing.T) {
	t.Parallel()
	b := newBrowser(t)
	const evil = `"><script>alert(1)</script>'/?#%2F`
	s := incident.New(&config.Config{
		Clusters: []*config.Cluster{{
			Name: "c" + evil, Nodes: []*config.Node{{Name: "n" + evil}},
			VirtualMachines: []*config.VirtualMachine{{Name: "v" + evil, Policy: "p" + evil, SQLServers: []*config.SQLServer{{Instance: "i" + evil}}}},
		}},
		Receiver: config.Receiver{Approvers: []*config.Approver{{Name: "ada"}}, Policies: map[string]*config.Policy{"p" + evil: {}}},
	}, time.Now())
	vm := evidence.VM{Cluster: "c" + evil, Name: "v" + evil}
	s.Incidents = s.Incidents.With(incident.Incident{
		ID: "id" + evil, Subject: evidence.Subject{VM: vm, Instance: "i" + evil, Fault: evidence.Network}, Phase: incident.Proposed, Summary: evil,
		OpenedAt: time.Now(), Alert: incident.Alert{Name: evil}, Policy: "p" + evil, Timeline: []incident.Entry{{At: time.Now(), Event: evil, Detail: evil}},
		Checks:    incident.Checks{Verdicts: []guard.Verdict{{Guard: "G22", Name: evil, Outcome: guard.Propose, Detail: evil, Unblock: evil}}, Plan: []string{evil}},
		Operators: incident.Operators{Offer: &incident.Offer{Plan: evil, Rung: remedy.LiveMigrate, Commands: []remedy.Command{{Cmdlet: evil, To: evil}}}},
	})
	s.Pauses["p"] = guard.Pause{ID: evil, Owner: evil, Reason: evil, Expires: time.Now().Add(time.Hour)}
	b.state.Store(&s)
	b.usePrometheus(falling(evil))
	b.useHistory()
	b.alerts.Store(&overview.Alerts{Failure: evil, Firing: []overview.Alert{{VM: vm, Name: evil, Severity: evil, Summary: evil, Description: evil}}})
	b.signIn()
	links := regexp.MustCompile(`(?:href|action)="(/(?:ui/)?(?:vms|nodes|incidents|\?cluster)[^"#]*)["#]`)
	visited := map[string]bool{}
	visit := []string{"/", "/incidents?q=" + "%22%3E%3Cscript%3Ealert(1)", "/?q=%22%3E%3Cscript%3Ealert(1)", "/login"}
	for len(visit) > 0 {
		path := visit[0]
		visit = visit[1:]
		if visited[path] {
			continue
		}
		visited[path] = true
		w := b.send("GET", path, nil)
		page := w.Body.String()
		if w.Code != http.StatusOK {
			t.Errorf("GET %s = %d %s", path, w.Code, page)
		}
		for _, not := range []string{"<script>alert", "ZgotmplZ"} {
			if _, after, found := strings.Cut(page, not); found {
				t.Errorf("GET %s has %s%.200s", path, not, after)
			}
		}
		for _, m := range links.FindAllStringSubmatch(page, -1) {
			if !strings.HasPrefix(m[1], "/ui/") {
				visit = append(visit, strings.ReplaceAll(m[1], "&amp;", "&"))
			}
		}
	}
	if len(visited) < 7 {
		t.Errorf("visited only %v, want the pages of the incident, the VM and the cluster as well", visited)
	}
}

// TestNoOldReadinessAfterAnIncident: it was checked before the fault, and a limit may apply now.
func TestNoOldReadinessAfterAnIncident(t *testing.T) {
	t.Parallel()
	b := newBrowser(t)
	now := time.Now()
	vm := evidence.VM{Cluster: "hv-cl1", Name: "SQL01"}
	s := incident.New(&config.Config{
		Clusters: []*config.Cluster{{Name: vm.Cluster, VirtualMachines: []*config.VirtualMachine{{Name: vm.Name, Policy: "standard"}}}},
		Receiver: config.Receiver{Policies: map[string]*config.Policy{"standard": {}}},
	}, now)
	s.VMs = s.VMs.With(vm, incident.VM{Readiness: incident.Readiness{
		At: now.Add(-time.Minute), Rungs: []incident.RungReadiness{{Fault: evidence.Guest, Instance: evidence.NoInstance, Rung: remedy.ResetVM, Ready: true}},
	}})
	s.Incidents = s.Incidents.With(incident.Incident{
		ID: "healed", Subject: evidence.Subject{VM: vm, Instance: evidence.NoInstance, Fault: evidence.Guest}, Phase: incident.Healed,
		OpenedAt: now.Add(-time.Minute), ClosedAt: now,
	})
	b.state.Store(&s)
	if page := b.send("GET", "/vms/hv-cl1/SQL01", nil).Body.String(); !strings.Contains(page, "Not checked since the last incident.") {
		t.Errorf("the page shows what was checked before the incident:\n%s", page)
	}
}

// TestNotReadyIsAWarning, as in the dashboards. It must not look calmer than a recovery that is only not reliable.
func TestNotReadyIsAWarning(t *testing.T) {
	t.Parallel()
	b := newBrowser(t)
	vm := evidence.VM{Cluster: "hv-cl1", Name: "SQL01"}
	s := incident.New(&config.Config{
		Clusters: []*config.Cluster{{Name: vm.Cluster, VirtualMachines: []*config.VirtualMachine{{Name: vm.Name, Policy: "standard"}}}},
		Receiver: config.Receiver{Policies: map[string]*config.Policy{"standard": {}}},
	}, time.Now())
	s.VMs = s.VMs.With(vm, incident.VM{Readiness: incident.Readiness{
		At: time.Now(), Rungs: []incident.RungReadiness{{Fault: evidence.Guest, Instance: evidence.NoInstance, Rung: remedy.ResetVM}},
	}})
	b.state.Store(&s)
	if page := b.send("GET", "/vms/hv-cl1/SQL01", nil).Body.String(); !strings.Contains(page, `<span class="s warn">Not ready</span>`) {
		t.Errorf("the page has no warning:\n%s", page)
	}
}

// TestOnlyAnOfferAsksForApproval: before a plan is offered there is nothing to approve, and the page must not ask for it.
func TestOnlyAnOfferAsksForApproval(t *testing.T) {
	t.Parallel()
	b := newBrowser(t)
	now := time.Now()
	vm := evidence.VM{Cluster: "hv-cl1", Name: "SQL01"}
	s := incident.New(&config.Config{
		Clusters: []*config.Cluster{{Name: vm.Cluster, VirtualMachines: []*config.VirtualMachine{{Name: vm.Name, Policy: "standard"}}}},
		Receiver: config.Receiver{Policies: map[string]*config.Policy{"standard": {}}},
	}, now)
	waiting := incident.Incident{
		ID: "waiting", Subject: evidence.Subject{VM: vm, Instance: evidence.NoInstance, Fault: evidence.Network}, Phase: incident.Waiting,
		OpenedAt: now, Summary: "Waiting: the cluster is busy.", Snapshots: []*evidence.Snapshot{{}},
		Checks:   incident.Checks{Verdicts: []guard.Verdict{{Guard: "G23", Name: "approval", Outcome: guard.Propose, Reason: "approval_needed", Detail: "plan 1 needs your approval"}}},
		Timeline: []incident.Entry{{At: now, Event: "held", Detail: "the cluster is busy"}, {At: now, Event: "waiting", Detail: "the cluster is busy"}},
	}
	offered := waiting
	offered.ID, offered.Phase, offered.Timeline = "offered", incident.Proposed, nil
	offered.Offer = &incident.Offer{Plan: "1", Rung: remedy.LiveMigrate, Commands: []remedy.Command{{Cmdlet: "Move", To: "HV2"}}}
	offered.Destinations = []guard.Candidate{{Node: "HV2", Taken: true, Detail: "is the destination"}}
	s.Incidents = s.Incidents.With(waiting)
	b.state.Store(&s)

	page := b.send("GET", "/incidents/waiting", nil).Body.String()
	if strings.Contains(page, "needs your approval") || !strings.Contains(page, "No action needed yet: Hypervigil will ask for your approval.") {
		t.Errorf("an incident that waits asks for an approval, or does not say that no action is needed yet:\n%s", page)
	}
	if n := strings.Count(page, "<small>The cluster is busy</small>"); n != 1 {
		t.Errorf("the timeline has the wait %d times, want once:\n%s", n, page)
	}
	both := s
	both.Incidents = s.Incidents.With(offered)
	b.state.Store(&both)
	if page = b.send("GET", "/incidents/waiting", nil).Body.String(); strings.Contains(page, "No action needed") || !strings.Contains(page, "You are needed") {
		t.Errorf("the page does not say that another incident of the VM needs an operator:\n%s", page)
	}
	page = b.send("GET", "/incidents/offered", nil).Body.String()
	for _, want := range []string{"<b>Live-migrate SQL01 to HV2</b>", "<dd>HV2 is the destination.</dd>"} {
		if !strings.Contains(page, want) {
			t.Errorf("the page of the offer lacks %s:\n%s", want, page)
		}
	}
}

// TestOnlyOurScriptAndStyleRun: the policy names the hash of each, and nothing comes from outside.
func TestOnlyOurScriptAndStyleRun(t *testing.T) {
	t.Parallel()
	b := newBrowser(t)
	b.usePrometheus(falling("x"))
	for _, path := range []string{
		"/", "/incidents", "/incidents/one", "/vms/hv-cl1/SQL01", "/vms/hv-cl1/SQL01/charts", "/nodes/hv-cl1/HV1", "/login", "/incidents/none",
	} {
		w := b.send("GET", path, nil)
		policy, page := w.Header().Get("Content-Security-Policy"), w.Body.String()
		if strings.Contains(policy, "unsafe") || !strings.Contains(policy, "default-src 'none'") {
			t.Errorf("GET %s: policy %q", path, policy)
		}
		for _, tag := range []string{"script", "style"} {
			found := regexp.MustCompile(`(?s)<`+tag+`>(.*?)</`+tag+`>`).FindAllStringSubmatch(page, -1)
			if len(found) != 1 {
				t.Fatalf("GET %s has %d %ss, want 1", path, len(found), tag)
			}
			sum := sha256.Sum256([]byte(found[0][1]))
			if hash := base64.StdEncoding.EncodeToString(sum[:]); !strings.Contains(policy, tag+"-src 'sha256-"+hash+"'") {
				t.Errorf("GET %s: the policy %q does not allow the page's own %s %s", path, policy, tag, hash)
			}
		}
		if outside := regexp.MustCompile(`src="(?:https?:)?//[^"]*"|<link[^>]* href="(?:https?:)?//[^"]*"| style="| on[a-z]+="`).FindString(page); outside != "" {
			t.Errorf("GET %s has %s", path, outside)
		}
	}
}

// TestAThousandVMs: the first page stays small and fast with 1,000 VMs and 10,000 incidents. The median of nine requests counts.
func TestAThousandVMs(t *testing.T) { // it measures time
	quiet.Need(t)
	b := newBrowser(t)
	cfg := &config.Config{Receiver: config.Receiver{SampleInterval: time.Minute, Policies: map[string]*config.Policy{"p": {}}}}
	for c := range 10 {
		cl := &config.Cluster{Name: fmt.Sprintf("hv-cl%02d", c)}
		for n := range 100 {
			if n%10 == 0 {
				cl.Nodes = append(cl.Nodes, &config.Node{Name: fmt.Sprintf("HV%02d%d", c, n/10)})
			}
			cl.VirtualMachines = append(cl.VirtualMachines, &config.VirtualMachine{
				Name: fmt.Sprintf("SQL%02d%02d", c, n), Policy: "p", SQLServers: []*config.SQLServer{{Instance: "MSSQLSERVER"}},
			})
		}
		cfg.Clusters = append(cfg.Clusters, cl)
	}
	now := time.Now()
	s := incident.New(cfg, now.Add(-time.Hour))
	for _, cl := range cfg.Clusters {
		known := incident.Cluster{Samples: 5, Owners: map[string][]guard.Ownership{}}
		for n, vm := range cl.VirtualMachines {
			known.Owners[vm.GroupName()] = []guard.Ownership{{Node: cl.Nodes[n/10].Name, Since: now}}
			id := evidence.VM{Cluster: cl.Name, Name: vm.Name}
			login := evidence.Reading[evidence.Login]{At: now, Value: evidence.Login{Up: true}}
			s.VMs = s.VMs.With(id, incident.VM{Answers: map[string]incident.Answer{"MSSQLSERVER": {Login: login, Up: now, DatabasesAt: now}}})
			for k := range 10 { // every tenth VM has an open one
				i := incident.Incident{
					ID: fmt.Sprint(id, k), Subject: evidence.Subject{VM: id, Instance: "MSSQLSERVER", Fault: evidence.Service}, Phase: incident.Healed,
					OpenedAt: now.Add(-time.Hour), ClosedAt: now.Add(-time.Minute), HealedBy: incident.ByItself, Summary: "Recovered without help.",
				}
				if k == 0 && n%10 == 0 {
					i.Phase, i.ClosedAt = incident.Escalated, time.Time{}
				}
				s.Incidents = s.Incidents.With(i)
			}
		}
		s.Clusters[cl.Name] = known
	}
	b.state.Store(&s)
	b.useHistory()
	const maximum = 100 * time.Millisecond
	times, size := make([]time.Duration, 9), 0
	for n := range times {
		began := time.Now()
		size = b.send("GET", "/", nil).Body.Len()
		times[n] = time.Since(began)
	}
	slices.Sort(times)
	median := times[len(times)/2]
	if size > 100_000 || size < 50_000 {
		t.Errorf("the page has %d bytes, want all VMs in at most 100,000", size)
	}
	if median > maximum {
		t.Errorf("the page took %s, want at most %s", median, maximum)
	}
	t.Logf("%d bytes in %s", size, median)
}
