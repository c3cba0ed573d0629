package incident_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

const (
	agent = "SQLSERVERAGENT"
	web   = "W3SVC"

	startOf = "Win32_Service.StartService "
	stopOf  = "Win32_Service.StopService "
)

// serviceHarness is ready, and SQL01 lists SQL Server Agent and a web server. prepare changes the guest before it is verified.
func serviceHarness(t *testing.T, prepare ...func(*machine)) *harness {
	t.Helper()
	w := newHarnessWith(t, actPolicy, []string{agent, web}, nil)
	w.Config.Receiver.Approvers = []*config.Approver{{Name: "ada"}}
	w.faulty = map[string]time.Time{}
	w.webConfig().HangTimeout = 30 * time.Second
	for _, change := range prepare {
		change(w.vms["SQL01"])
	}
	w.warm()
	return w
}

func (h *harness) webConfig() *config.Service {
	return h.Config.VirtualMachine(clusterName, "SQL01").Service(web)
}

// serviceAlert is since when the alert about a service is active. A new process that works ends it.
func (h *harness) serviceAlert(name string) time.Time {
	s := h.vms["SQL01"].Service(name)
	if s.State == wmi.ServiceRunning && s.Created.After(h.faulty[s.Name]) && s.Status() != 0 && s.Status() < 500 {
		return time.Time{}
	}
	return h.faulty[s.Name]
}

// alertService delivers an alert as another exporter would raise it: without a fault class and a severity.
func (h *harness) alertService(name string) {
	h.faulty[strings.ToUpper(name)] = h.now
	h.step(incident.Notified{At: incident.At(h.now), Alerts: []incident.NotifiedAlert{{
		Firing: true, StartsAt: h.now,
		Labels: map[string]string{"alertname": "WebsiteDown", "cluster": clusterName, "vm": "SQL01", "service": name, "hypervigil": "act"},
	}}})
}

// breakService causes a fault of the lab, and its alert.
func (h *harness) breakService(fault, name string) {
	h.atOnce(func() { h.inject(model.Request{Fault: fault, VM: "SQL01", Instance: name}) })
	h.alertService(name)
}

// newest is the newest incident of a service.
func (h *harness) newest(service string) (newest incident.Incident) {
	h.t.Helper()
	for i := range h.state.Incidents.All() {
		if i.Instance == service && i.OpenedAt.After(newest.OpenedAt) {
			newest = i
		}
	}
	if newest.ID == "" {
		h.t.Fatalf("%s has no incident", service)
	}
	return newest
}

func (h *harness) wantCommands(want ...string) {
	h.t.Helper()
	if diff := cmp.Diff(want, h.methods()); diff != "" {
		for i := range h.state.Incidents.All() {
			h.t.Logf("%s: %s", i.ID, i.Summary)
		}
		h.t.Fatalf("commands (-want +got):\n%s", diff)
	}
}

func (h *harness) wantStopped(service string, phase incident.Phase, id, reason string) {
	h.t.Helper()
	i := h.newest(service)
	if v, _ := guard.Decide(i.Verdicts); i.Phase != phase || v.Guard != id || v.Reason != reason {
		h.t.Fatalf("%s is %s by %s %s (%s), want %s by %s %s", service, i.Phase, v.Guard, v.Reason, i.Summary, phase, id, reason)
	}
}

func TestAServiceIsRecoveredInItsOwnWords(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		fault, service string
		class          evidence.Fault
		least, maximum time.Duration
		want           []string
	}{
		{model.AgentCrash, agent, evidence.WindowsService, time.Second, 2 * time.Second, []string{startOf + agent}},
		{model.WebCrash, "w3svc", evidence.WindowsService, time.Second, 2 * time.Second, []string{startOf + web}},
		{model.WebHang, web, evidence.WindowsServiceHang, 30 * time.Second, 35 * time.Second, []string{stopOf + web, startOf + web}},
	} {
		t.Run(tt.fault, func(t *testing.T) {
			t.Parallel()
			w := serviceHarness(t)
			began := w.now
			w.breakService(tt.fault, tt.service)
			w.advance(time.Minute)
			w.wantCommands(tt.want...)
			w.advance(config.DefaultLimits().Hold)
			i := w.only("SQL01", tt.class)
			if after := i.Commands[0].Issued.Sub(began); i.HealedBy != incident.ByHypervigil || after < tt.least || after > tt.maximum {
				t.Errorf("healed by %q after %s, want by Hypervigil after %s to %s: %s", i.HealedBy, after, tt.least, tt.maximum, i.Summary)
			}
			for _, e := range i.Timeline {
				if strings.Contains(e.Detail, "SQL Server") || strings.Contains(e.Detail, "login") {
					t.Errorf("the timeline of %s says %q", tt.service, e.Detail)
				}
			}
			for _, id := range []string{"G12", "G20", "G32", "G34", "G35", "G36"} {
				if got := verdict(i, id).Outcome; got != guard.NotApplicable {
					t.Errorf("%s = %q, want %q", id, got, guard.NotApplicable)
				}
			}
		})
	}
}

func TestAServiceIsLeftAlone(t *testing.T) {
	t.Parallel()
	hang := func(h *harness) { h.breakService(model.WebHang, web) }
	for _, tt := range []struct {
		name          string
		prepare       func(*machine)
		fault         func(*harness)
		service       string
		phase         incident.Phase
		guard, reason string
	}{
		{
			name: "stopped on purpose, although the policy heals that for SQL Server", service: web,
			fault: func(h *harness) {
				h.Config.Receiver.Policies["standard"].CleanStop.HealAfter = time.Second
				h.breakService(model.WebStop, web)
			},
			phase: incident.Refused, guard: "G31", reason: "clean_stop",
		},
		{
			name: "paused", service: web,
			fault: func(h *harness) { h.vms["SQL01"].Service(web).State = wmi.ServicePaused; h.alertService(web) },
			phase: incident.Refused, guard: "G31", reason: "paused",
		},
		{
			name: "its start would start a SQL Server that was stopped on purpose", service: agent,
			fault: func(h *harness) { h.breakService(model.AgentCrash, agent); h.stopCleanly("SQL01") },
			phase: incident.Waiting, guard: "G39", reason: "required",
		},
		{
			name: "its stop would stop SQL Server", service: web, fault: hang,
			prepare: func(m *machine) { m.service.DependsOn = web },
			phase:   incident.Refused, guard: "G39", reason: "dependent",
		},
		{
			name: "the guest is a cluster node", service: web, fault: hang,
			prepare: func(m *machine) { m.Services = append(m.Services, &model.Service{Name: "ClusSvc"}) },
			phase:   incident.Refused, guard: "G11", reason: "guest_is_node",
		},
		{
			name: "its check has never worked", service: web, fault: func(h *harness) { h.alertService(web) },
			prepare: func(m *machine) { m.Service(web).Hung = true },
			phase:   incident.Proposed, guard: "G8", reason: "never_worked",
		},
		{
			name: "a stopped application pool answers the same", service: web,
			fault: func(h *harness) { h.answers(503); hang(h) },
			phase: incident.Proposed, guard: "G8", reason: "may_be_wanted",
		},
		{
			name: "its health page is gone", service: web,
			fault: func(h *harness) { h.answers(404); hang(h) },
			phase: incident.Waiting, guard: "G8", reason: "not_hanging",
		},
		{
			name: "a SQL Server in another VM has an incident", service: web,
			fault: func(h *harness) { h.stopCleanly("SQL03"); h.fire("SQL03", evidence.Service); hang(h) },
			phase: incident.Waiting, guard: "G38", reason: "sql_server",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			w := serviceHarness(t, func(m *machine) {
				if tt.prepare != nil {
					tt.prepare(m)
				}
			})
			tt.fault(w)
			w.advance(time.Minute)
			w.wantCommands()
			w.wantStopped(tt.service, tt.phase, tt.guard, tt.reason)
		})
	}
}

// answers lets a web server that hangs answer with an HTTP status instead.
func (h *harness) answers(status int32) {
	h.edit = func(q evidence.Query, r *evidence.Snapshot) {
		if q.Instance == web && guard.Hangs(r.Login) {
			r.Login.Value = evidence.Login{Reason: "protocol", ErrorNumber: status}
		}
	}
}

func TestAServiceThatAnswersWithErrorsIsRestarted(t *testing.T) {
	t.Parallel()
	w := serviceHarness(t)
	w.answers(500)
	w.breakService(model.WebHang, web)
	w.advance(time.Minute)
	w.wantCommands(stopOf+web, startOf+web)
}

func TestAServiceNeverCostsSQLServerItsRecovery(t *testing.T) {
	t.Parallel()
	for name, before := range map[string]func(*harness){
		"two services have used up the rate of the cluster": func(h *harness) {
			h.breakService(model.WebCrash, web)
			h.advance(30 * time.Second)
			h.breakService(model.AgentCrash, agent)
			h.advance(30 * time.Second)
			h.wantCommands(startOf+web, startOf+agent)
		},
		"a start has failed": func(h *harness) {
			h.vms["SQL01"].Service(web).NoLogon = true
			h.breakService(model.WebCrash, web)
			h.advance(30 * time.Second)
			if i := h.newest(web); h.state.Incidents.LatchedService(i.VM, web) != i.ID || h.state.Incidents.LatchedService(i.VM, agent) != "" {
				h.t.Fatalf("the failed start latches not only %s: %s", web, i.Summary)
			}
		},
		"a restart is in progress": func(h *harness) {
			h.vms["SQL01"].Service(web).Sticks = true
			h.breakService(model.WebHang, web)
			h.advance(40 * time.Second)
			h.wantCommands(stopOf + web)
		},
		"Agent cannot start": func(h *harness) { h.vms["SQL01"].agent.NoLogon = true },
		"it would be the third VM of a storm": func(h *harness) {
			h.kill("SQL02")
			h.kill("SQL03")
			h.breakService(model.WebCrash, web)
			h.advance(5 * time.Second)
			h.serve("SQL02")
			h.serve("SQL03")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := serviceHarness(t)
			before(w)
			began := w.now
			w.kill("SQL01")
			w.fire("SQL01", evidence.Service)
			w.advance(30 * time.Second)
			i := w.only("SQL01", evidence.Service)
			if len(i.Commands) == 0 || i.Commands[0].Issued.Sub(began) > 2*time.Second || i.HealthyAt.IsZero() || latched(w, "SQL01") != "" {
				t.Errorf("SQL Server was not recovered at once, or its recovery is off (%q): %s", latched(w, "SQL01"), i.Summary)
			}
		})
	}
}

func TestATakeoverOfAServiceLeavesTheVMToHypervigil(t *testing.T) {
	t.Parallel()
	w := serviceHarness(t)
	w.breakService(model.WebStop, web)
	w.advance(5 * time.Second)
	w.step(incident.TakenOver{At: incident.At(w.now), Incident: w.newest(web).ID, By: "ada", Reason: "deployment"})
	w.hangGuest("SQL01")
	w.fire("SQL01", evidence.Guest)
	w.advance(5 * time.Second)
	if i := w.only("SQL01", evidence.Guest); w.newest(web).TakenOver == nil || i.ExplainedBy != "" {
		t.Errorf("the dead guest waits for the web server: %s", i.Summary)
	}
}

func TestAgentIsStartedOnceAfterItsSQLServer(t *testing.T) {
	t.Parallel()
	w := serviceHarness(t)
	w.breakService(model.AgentCrash, agent)
	w.kill("SQL01")
	w.fire("SQL01", evidence.Service)
	w.advance(time.Minute)
	w.wantCommands(startOf+"MSSQLSERVER", startOf+agent)
	if i := w.newest(agent); len(i.Commands) > 0 || i.HealthyAt.IsZero() {
		t.Errorf("the incident of Agent has %d commands: %s", len(i.Commands), i.Summary)
	}
}

func TestAServiceHasACoolDownOfItsOwn(t *testing.T) {
	t.Parallel()
	w := serviceHarness(t)
	limits := &w.Config.Receiver.Policies["standard"].Limits
	w.breakService(model.WebCrash, web)
	w.advance(limits.Hold + limits.Settle)
	w.breakService(model.WebCrash, web)
	w.advance(10 * time.Second)
	w.wantCommands(startOf + web)
	w.wantStopped(web, incident.Waiting, "G14", "cool_down")
}

func TestAStoppedServiceIsStartedAfterARestartOfTheReceiver(t *testing.T) {
	t.Parallel()
	w := serviceHarness(t)
	w.breakService(model.WebHang, web)
	for end := w.now.Add(time.Minute); len(w.commands) == 0 && w.now.Before(end); {
		w.advance(50 * time.Millisecond)
	}
	w.crash(10 * time.Second)
	w.advance(30 * time.Second)
	w.wantCommands(stopOf+web, startOf+web)
}

func TestAServiceIsRestartedByHand(t *testing.T) {
	t.Parallel()
	w := serviceHarness(t)
	w.step(incident.Requested{
		At: incident.At(w.now), ID: "1", VM: evidence.VM{Cluster: clusterName, Name: "SQL01"}, Instance: "w3svc", Rung: remedy.RestartService,
		By: "ada", Reason: "new certificate",
	})
	w.advance(time.Second)
	w.crash(time.Second) // its record can be read again
	w.advance(config.DefaultLimits().Hold + time.Minute)
	w.wantCommands(stopOf+web, startOf+web)
	if got, want := w.newest(web).Summary, "ada restarted W3SVC by hand (2 commands). Reason: new certificate."; got != want {
		t.Errorf("summary = %q, want %q", got, want)
	}
}

func TestTheReadinessOfServices(t *testing.T) {
	t.Parallel()
	w := serviceHarness(t)
	w.advance(time.Minute)
	vm, _ := w.state.VMs.Get(evidence.VM{Cluster: clusterName, Name: "SQL01"})
	var got []string
	for _, r := range vm.Readiness.Rungs {
		if r.Fault.OfService() || r.Instance == agent || r.Instance == web {
			got = append(got, string(r.Fault)+" "+r.Instance+r.Decisive.Detail)
		}
	}
	if diff := cmp.Diff([]string{"windows_service_hang " + web, "windows_service " + agent, "windows_service " + web}, got); diff != "" {
		t.Errorf("ready (-want +got):\n%s", diff)
	}
}

func TestALabelServiceBesideSQLServersChangesNothing(t *testing.T) {
	t.Parallel()
	w := serviceHarness(t)
	w.kill("SQL01")
	w.alert("SQL01", true)
	w.step(incident.Notified{At: incident.At(w.now), Alerts: []incident.NotifiedAlert{{Firing: true, StartsAt: w.now, Labels: map[string]string{
		"alertname": "SQLServerDown", "cluster": clusterName, "vm": "SQL01", "sql_instance": "MSSQLSERVER", "fault": "service",
		"severity": "critical", "hypervigil": "act", "service": web,
	}}}})
	w.only("SQL01", evidence.Service)
}

func TestTheCrashOfAServiceStartsNoDependent(t *testing.T) {
	t.Parallel()
	w := serviceHarness(t, func(m *machine) { m.service.DependsOn = web }) // and Agent depends on SQL Server
	w.breakService(model.WebCrash, web)
	w.stopCleanly("SQL01")
	w.advance(time.Minute)
	w.wantCommands(startOf + web)
}

func TestAFailedStartOfAgentAfterSQLServerIsReportedAndNotRepeated(t *testing.T) {
	t.Parallel()
	w := serviceHarness(t)
	w.vms["SQL01"].agent.NoLogon = true
	w.stall("SQL01")
	w.fire("SQL01", evidence.Hang)
	w.advance(2 * time.Minute)
	w.wantCommands(stopOf+agent, "Win32_Process.Terminate ", startOf+"MSSQLSERVER", startOf+agent)
	if i := w.only("SQL01", evidence.Hang); i.Phase != incident.Escalated || !strings.Contains(i.Summary, agent) || i.Latches {
		t.Errorf("the incident is %s, latches %v: %s; want an operator called about Agent, and no latch", i.Phase, i.Latches, i.Summary)
	}
}

func TestAgentBelongsToSQLServersBaselineAgainAfterItsRecovery(t *testing.T) {
	t.Parallel()
	w := serviceHarness(t)
	id := evidence.VM{Cluster: clusterName, Name: "SQL01"}
	w.breakService(model.AgentCrash, agent)
	w.step(incident.IdentityVerified{At: incident.At(w.now), Identity: w.identity(id)})
	w.advance(30 * time.Second)
	if diff := cmp.Diff([]string{agent}, vmOf(w, id).Identity.Baseline["MSSQLSERVER"].Dependents); diff != "" {
		t.Errorf("dependents that a recovery of SQL Server starts (-want +got):\n%s", diff)
	}
}

func TestAnAlertThatNothingConfirmsNeedsAnOperator(t *testing.T) {
	t.Parallel()
	w := serviceHarness(t)
	w.alertService(web)
	w.advance(3 * time.Minute)
	w.wantCommands()
	if i := w.newest(web); overview.Next(&i, w.now).Who != overview.Operator {
		t.Errorf("nobody is called: %s", i.Summary)
	}
}

func TestTheVMCanBeTakenOverDuringTheRestartOfAService(t *testing.T) {
	t.Parallel()
	w := serviceHarness(t)
	w.vms["SQL01"].Service(web).Sticks = true
	w.breakService(model.WebHang, web)
	w.advance(40 * time.Second)
	w.hangGuest("SQL01")
	w.fire("SQL01", evidence.Guest)
	w.step(incident.TakenOver{At: incident.At(w.now), Incident: w.only("SQL01", evidence.Guest).ID, By: "ada", Reason: "dump"})
	if w.only("SQL01", evidence.Guest).TakenOver == nil {
		t.Errorf("the takeover was declined: %+v", w.state.Declined)
	}
}

func TestAgentWaitsForASQLServerThatCannotBeRead(t *testing.T) {
	t.Parallel()
	w := serviceHarness(t)
	w.edit = func(_ evidence.Query, r *evidence.Snapshot) { r.Required.Value = nil }
	w.breakService(model.AgentCrash, agent)
	w.advance(10 * time.Second)
	w.wantStopped(agent, incident.Waiting, "G39", "unreadable")
}

func TestAServiceThatStopsLateIsStarted(t *testing.T) {
	t.Parallel()
	w := serviceHarness(t)
	m := w.vms["SQL01"]
	w.dropSend = true
	w.breakService(model.WebHang, web)
	w.advance(55 * time.Second)
	w.atOnce(func() { w.Model.StopService(m.VM, m.Service(web)) })
	w.advance(30 * time.Second)
	w.wantCommands(startOf + web)
}

// TestAnOperatorStopsAServiceRightBeforeHypervigil: between the final check and the command. Only the return value shows it.
func TestAnOperatorStopsAServiceRightBeforeHypervigil(t *testing.T) {
	t.Parallel()
	for _, code := range []wmi.ServiceCode{wmi.ServiceCannotAccept, wmi.ServiceNotActive} {
		w := serviceHarness(t)
		w.refuse = map[remedy.Method]remedy.Result{remedy.StopService: {Sent: true, Answered: true, Code: uint32(code)}}
		w.edit = func(q evidence.Query, _ *evidence.Snapshot) {
			if q.Instance == web && slices.ContainsFunc(w.newest(web).Commands, func(a incident.CommandRecord) bool { return a.State == incident.Planned }) {
				w.edit = nil
				w.inject(model.Request{Fault: model.WebStop, VM: "SQL01"})
			}
		}
		w.breakService(model.WebHang, web)
		w.advance(3 * time.Minute)
		w.wantCommands(stopOf + web)
	}
}
