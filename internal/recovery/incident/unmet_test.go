package incident_test

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// fallsBack has a ladder in which a reset of the VM follows if the guest is at fault.
const fallsBack = actPolicy + "      ladders: {service: [restart_service, reset_vm], hang: [restart_service, reset_vm]}\n"

// TestAStartThatFailsIsExplainedByTheGuestsLogs: a reason from the service control manager or SQL Server is reported to an
// operator, and nothing is tried again. Without a reason the guest is assumed to be at fault.
func TestAStartThatFailsIsExplainedByTheGuestsLogs(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	logon := model.Event{Log: "System", ID: wmi.EventLogonFailed, Strings: []string{"MSSQLSERVER", `CORP\sql`, "%%1330"}}
	refused := map[remedy.Method]remedy.Result{remedy.StartService: {Sent: true, Answered: true, Code: 15}}
	tests := []struct {
		name    string
		set     func(*harness, *machine)
		cause   remedy.Cause
		phase   incident.Phase
		summary string
	}{
		{
			"the account's password has expired", func(h *harness, m *machine) { h.refuse, m.reasons = refused, []model.Event{logon} },
			remedy.Permanent, incident.Escalated, `the account CORP\sql of MSSQLSERVER cannot log on: error 1330, the password has expired (event 7038)`,
		},
		{"SQL Server cannot open its files", func(_ *harness, m *machine) {
			m.dies, m.reasons = 1, []model.Event{{Log: "Application", ID: 17113, Source: "MSSQLSERVER", Strings: []string{"2", `D:\master.mdf`}}}
		}, remedy.Permanent, incident.Escalated, `MSSQLSERVER logged error 17113 ("2, D:\\master.mdf")`},
		{"no reason is given", func(_ *harness, m *machine) { m.dies = 1 }, remedy.GuestBound, incident.Waiting, "the guest's event logs show no reason"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			w := newHarness(t, fallsBack)
			w.warm()
			w.kill("SQL01")
			tt.set(w, w.vms["SQL01"])
			w.fire("SQL01", evidence.Service)
			w.issue(1)
			w.advance(4 * time.Second)
			i := w.only("SQL01", evidence.Service)
			a := i.Commands[0]
			if a.State != incident.Failed || a.Cause != tt.cause || a.Failing != nil {
				t.Errorf("action %s for cause %s (%s), want it failed for %s", a.State, a.Cause, a.Why, tt.cause)
			}
			if reported := i.Summary + a.Why; i.Phase != tt.phase && tt.phase == incident.Escalated || !strings.Contains(reported, tt.summary) {
				t.Errorf("%s: %s; want %s and %q", i.Phase, reported, tt.phase, tt.summary)
			}
			if w.advance(10 * time.Minute); tt.cause == remedy.Permanent && len(w.commands) != 1 {
				t.Errorf("%v, want the start that failed and nothing after it", w.methods())
			}
		})
	}
}

// TestAServiceThatNoRestartCures is left to an operator with the reason, because a reset of the VM would not help.
func TestAServiceThatNoRestartCures(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	for code, says := range map[uint32]string{
		9: "program file of MSSQLSERVER was not found", 16: "being removed", 18: "depends on itself", 20: "the name MSSQLSERVER", 21: "settings of service MSSQLSERVER", 22: "account of MSSQLSERVER",
		11: "return value 11",
	} {
		w := newHarness(t, fallsBack)
		w.warm()
		w.kill("SQL01")
		w.refuse = map[remedy.Method]remedy.Result{remedy.StartService: {Sent: true, Answered: true, Code: code}}
		w.fire("SQL01", evidence.Service)
		w.advance(10 * time.Minute)
		if i := w.only("SQL01", evidence.Service); i.Phase != incident.Escalated || !strings.Contains(i.Summary, says) || len(w.commands) != 1 {
			t.Errorf("answer %d: %v, %s: %s; want one command, and %q told", code, w.methods(), i.Phase, i.Summary, says)
		}
	}
	for _, exit := range []uint32{193, 1057, 1059, 1072, 1079, 1297} {
		w := newHarness(t, fallsBack)
		w.warm()
		w.kill("SQL01")
		w.vms["SQL01"].dies = exit
		w.fire("SQL01", evidence.Service)
		w.advance(10 * time.Minute)
		if i := w.only("SQL01", evidence.Service); i.Phase != incident.Escalated || len(w.commands) != 1 {
			t.Errorf("exit code %d: %v, %s: %s; want one command and a person called", exit, w.methods(), i.Phase, i.Summary)
		}
	}
}

// TestAReceiverThatStopsWhileItAsksForTheReasonAsksAgain, and sends nothing again.
func TestAReceiverThatStopsWhileItAsksForTheReasonAsksAgain(t *testing.T) {
	t.Parallel()
	w := newHarness(t, fallsBack)
	w.warm()
	w.kill("SQL01")
	w.refuse = map[remedy.Method]remedy.Result{remedy.StartService: {Sent: true, Answered: true, Code: 15}}
	w.fire("SQL01", evidence.Service)
	for {
		if i := w.only("SQL01", evidence.Service); len(i.Commands) > 0 && i.Commands[0].Failing != nil {
			break
		}
		w.advance(time.Millisecond)
	}
	w.crash(time.Second)
	w.advance(10 * time.Second)
	i := w.only("SQL01", evidence.Service)
	if a := i.Commands[0]; i.Phase != incident.Escalated || a.Cause != remedy.UnknownLogon || !strings.Contains(a.Why, "cannot log on") || len(w.commands) != 1 {
		t.Errorf("%s, %s for %s: %s, commands %v; want the first reason kept and one command", i.Phase, a.State, a.Cause, a.Why, w.methods())
	}
}

// TestADependentThatDoesNotStartIsNoEvidenceAgainstTheGuest: SQL Server works, so no reset follows.
func TestADependentThatDoesNotStartIsNoEvidenceAgainstTheGuest(t *testing.T) {
	t.Parallel()
	w := newHarness(t, fallsBack)
	w.warm()
	m := w.vms["SQL01"]
	w.stall("SQL01")
	w.fire("SQL01", evidence.Hang)
	w.issue(3) // stop of the agent, end of the process, start of SQL Server
	w.advance(4 * time.Second)
	m.dies = 1066
	w.advance(time.Minute)
	i := w.only("SQL01", evidence.Hang)
	if last := i.Commands[len(i.Commands)-1]; i.Phase != incident.Escalated || last.State != incident.Failed || last.Cause != remedy.Transient {
		t.Errorf("%s, the agent's start %s for %s; want it escalated, failed, transient: %s", i.Phase, last.State, last.Cause, i.Summary)
	}
	for _, c := range w.commands {
		if c.Method == remedy.ResetSystem {
			t.Errorf("the machine was reset: %v", w.methods())
		}
	}
}

// TestAProcessThatSurvivesItsEndIsTheGuests fault: Windows reports it as terminated, but it stays. It is not terminated
// again, and stopped services are started again.
func TestAProcessThatSurvivesItsEndIsTheGuests(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	m := w.vms["SQL01"]
	m.service.Stays = true
	w.stall("SQL01")
	w.fire("SQL01", evidence.Hang)
	w.issue(2)
	w.advance(5 * time.Minute)
	i := w.only("SQL01", evidence.Hang)
	if a := i.Commands[1]; a.State != incident.Failed || a.Cause != remedy.GuestBound || !strings.Contains(a.Why, "still there") || i.Phase != incident.Escalated {
		t.Errorf("%s, %s for %s: %s; want it failed within its time, guest-bound, and told to a person", i.Phase, a.State, a.Cause, a.Why)
	}
	want := []string{"Win32_Service.StopService SQLSERVERAGENT", "Win32_Process.Terminate ", "Win32_Service.StartService SQLSERVERAGENT"}
	if d := cmp.Diff(want, w.methods()); d != "" {
		t.Errorf("commands (-want +got):\n%s", d)
	}
}
