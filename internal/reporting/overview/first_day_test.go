package overview_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// loginFails lets the SQL Server of SQL01 fail for half a minute.
func (f fixture) loginFails(l evidence.Login) {
	f.answers("SQL01", func(a *incident.Answer) {
		a.Login = loginAt(now, l)
		a.Up = now.Add(-30 * time.Second)
	})
}

func TestTheFirstHeadlineSaysWhatIsKnown(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(fixture){
		"Hypervigil is starting":        func(f fixture) { *f.State = incident.New(f.Config, now) },
		"All 5 SQL Servers are healthy": func(fixture) {},
		"SQL Server on SQL01 is down":   func(f fixture) { f.loginFails(evidence.Login{Reason: dial.Refused}) },
		"Hypervigil is not ready": func(f fixture) { // a start that does not end
			f.Started = now.Add(-10 * time.Minute)
			f.cluster(func(c *incident.Cluster) { c.Samples = 0 })
		},
	} {
		w := healthy()
		w.Config.Receiver.HoldOff = time.Minute
		w.Started = now.Add(-40 * time.Second)
		change(w)
		o := overview.Of(w.State, now)
		if o.Headline.Title != want || !strings.Contains(o.Headline.Text, "sends no commands yet") {
			t.Errorf("headline %+v, want %q, and that no commands are sent", o.Headline, want)
		}
		if quorum := o.QuorumFact().Text; strings.Contains(quorum, "0 of") {
			t.Errorf("%s: the quorum is %q, although none was lost", want, quorum)
		}
	}
}

func TestAnAgentHasARowOnlyIfItAloneIsInTrouble(t *testing.T) {
	t.Parallel()
	stopped := evidence.Login{Reason: dial.NotRunning}
	silent := evidence.Login{Reason: dial.TCPTimeout}
	works := evidence.Login{Up: true}
	for name, tt := range map[string]struct {
		server, agent evidence.Login
		row           bool
	}{
		"both work":                          {works, works, false},
		"both have stopped":                  {stopped, stopped, false},
		"both are silent":                    {silent, silent, false},
		"only SQL Server has stopped":        {stopped, works, false},
		"only the Agent has stopped":         {works, stopped, true},
		"only the Agent is silent":           {works, silent, true},
		"only the Agent is known to be down": {silent, stopped, true},
	} {
		w := serving()
		w.loginFails(tt.server)
		w.checked(agent, 30*time.Second, tt.agent)
		known, _ := w.VMs.Get(sql01)
		for subject, answer := range known.Answers {
			answer.Failing = answer.Up
			known.Answers[subject] = answer
		}
		var rows []string
		for _, s := range overview.Find(w.State, sql01, now).ListedServices() {
			rows = append(rows, s.Name)
		}
		if slices.Contains(rows, agent) != tt.row || !slices.Contains(rows, web) {
			t.Errorf("%s: rows %q, want that of %s, and one for the Agent: %t", name, rows, web, tt.row)
		}
	}
}

func TestTheWaitForAnApprovalMakesNoRecoveryOverdue(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		phase   incident.Phase
		ago     time.Duration
		refused string
		todo    string
	}{
		"checks run again":         {incident.Confirming, time.Second, "", ""},
		"the command is sent":      {incident.Acting, 10 * time.Second, "", ""},
		"it takes long":            {incident.Acting, 5 * time.Minute, "", "The outage lasts longer than usual"},
		"the approval was refused": {incident.Confirming, time.Second, "late", "Find the cause"},
	} {
		w := healthy()
		i := &incident.Incident{Subject: evidence.Subject{VM: sql01, Instance: "MSSQLSERVER", Fault: evidence.Service}, Phase: tt.phase}
		i.Alert.StartsAt = now.Add(-9 * time.Minute)
		i.Approvals = []incident.Approval{{Approval: guard.Approval{By: "ada", At: now.Add(-tt.ago)}, Refused: tt.refused}}
		cause := overview.One(w.State, i, now)
		todo, _, _ := strings.Cut(overview.TodoOf(w.State, i, cause).FindCause.Text, ",")
		if todo != tt.todo || cause.NeedsOperator != (tt.todo != "") {
			t.Errorf("%s: to do %q, operator needed: %t; want %q", name, todo, cause.NeedsOperator, tt.todo)
		}
	}
}

func TestAPlanEndsWithItsNode(t *testing.T) {
	t.Parallel()
	lost := now.Add(-20 * time.Second)
	for read, want := range map[time.Time]overview.State{lost.Add(-time.Second): overview.Blocked, now: overview.NeedsApproval} {
		w := healthy()
		w.cluster(func(c *incident.Cluster) { c.Seen.Lost = map[string]time.Time{"HV1": lost} })
		w.breaks("SQL01", "MSSQLSERVER", evidence.Hang, incident.Proposed, offered(remedy.RestartService, ""), func(i *incident.Incident) {
			i.Ladder = []remedy.Rung{remedy.RestartService}
			i.Plan = []string{"Stop-Process -Id 4711"}
			i.Snapshots = []*evidence.Snapshot{{Started: read}}
		})
		if c := overview.Of(w.State, now).Causes[0]; c.State != want || !c.NeedsOperator {
			t.Errorf("read %s after the loss: %+v, want %s and a call", read.Sub(lost), c, want)
		}
	}
}

func TestASlowBootGetsTimeToReachItsDomain(t *testing.T) {
	t.Parallel()
	for away, want := range map[time.Duration]bool{3 * time.Minute: false, 8 * time.Minute: true} {
		w := healthy()
		w.answers("SQL01", func(a *incident.Answer) {
			a.Login = loginAt(now, evidence.Login{Reason: dial.Other, ErrorNumber: 18452})
			a.Up = now.Add(-away)
		})
		if h := overview.Of(w.State, now).Headline; h.NeedsOperator != want || strings.HasSuffix(h.Title, "has just started") == want {
			t.Errorf("after %s: %+v, want a call: %t", away, h, want)
		}
	}
}

func TestSeveralFaultsDoNotHideALostNode(t *testing.T) {
	t.Parallel()
	w := healthy()
	w.cluster(func(c *incident.Cluster) { c.Seen.Lost = map[string]time.Time{"HV1": now} })
	w.breaks("SQL01", "MSSQLSERVER", evidence.Hang, incident.Escalated)
	w.breaks("SQL03", "MSSQLSERVER", evidence.Hang, incident.Escalated)
	if h := overview.Of(w.State, now).Headline; !strings.Contains(h.Repeats.TextBesideCause, "lost its node HV1") {
		t.Errorf("%+v does not name the lost node", h)
	}
}
