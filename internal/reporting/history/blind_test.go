package history_test

import (
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
	"github.com/hypervigil/hypervigil/internal/reporting/history"
)

var vm01 = evidence.VM{Cluster: "hv", Name: "SQL01"}

// watch observes a cluster with quorum for a while. each runs before each observation.
func (r *receiver) watch(d time.Duration, each ...func()) {
	for end := r.now.Add(d); r.now.Before(end); r.now = r.now.Add(10 * time.Second) {
		r.state.Clusters["hv"] = incident.Cluster{Seen: incident.Seen{Tried: r.now, At: r.now, Answers: 2}}
		for _, do := range each {
			do()
		}
		r.recorder.Observe(&r.state, r.now)
	}
}

func (r *receiver) logsIn(l evidence.Login) func() {
	return func() {
		answer := incident.Answer{Login: evidence.Reading[evidence.Login]{At: r.now, Value: l}}
		r.state.VMs = r.state.VMs.With(vm01, incident.VM{Answers: map[string]incident.Answer{"MSSQLSERVER": answer}})
	}
}

func (r *receiver) starves() { r.state.Stalled.To = r.now }

func (r *receiver) jump(by time.Duration) {
	r.recorder.Observe(&r.state, r.now)
	r.now = r.now.Add(by)
	r.state.Jumps = incident.Jumps{Last: r.now, By: by}
}

func (r *receiver) opens(fault evidence.Fault, commands ...incident.CommandRecord) {
	i := incident.Incident{
		ID: "I", Subject: evidence.Subject{VM: vm01, Instance: "MSSQLSERVER", Fault: fault}, Phase: incident.Waiting, OpenedAt: r.now,
		Alert: incident.Alert{Firing: true, StartsAt: r.now},
	}
	i.Commands = commands
	r.state.Incidents = r.state.Incidents.With(i)
}

func TestOurOwnTroubleIsNoDowntime(t *testing.T) {
	t.Parallel()
	const s = time.Second
	up, refused, timeout := evidence.Login{Up: true}, evidence.Login{Reason: dial.Refused}, evidence.Login{Reason: dial.LoginTimeout}
	for name, tt := range map[string]struct {
		story         func(*receiver)
		down, unknown time.Duration
	}{
		"the account is rejected after a start": {func(r *receiver) {
			r.watch(30*s, r.logsIn(refused))
			r.watch(140*s, r.logsIn(evidence.Login{Reason: dial.Other, ErrorNumber: 18452}))
		}, 30 * s, 140 * s},
		"the password is rejected before a crash": {func(r *receiver) {
			r.answer(dial.Auth, 90*s)
			r.watch(30*s, r.logsIn(refused))
		}, 30 * s, 90 * s},
		"the login waits for the answer of another server": {func(r *receiver) { r.answer(dial.ProviderHung, 30*s) }, 0, 30 * s},
		"a pause breaks a login, and raises an alert": {func(r *receiver) {
			r.recorder.Observe(&r.state, r.now)
			r.logsIn(timeout)()
			r.now = r.now.Add(330 * s)
			r.opens(evidence.Hang)
			r.watch(20 * s)
		}, 0, 350 * s},
		"a crash during a pause": {func(r *receiver) {
			r.recorder.Observe(&r.state, r.now)
			r.now = r.now.Add(330 * s)
			r.watch(20*s, r.logsIn(refused))
		}, 20 * s, 330 * s},
		"starved logins time out": {func(r *receiver) {
			r.watch(10*s, r.logsIn(timeout)) // the overload is not known yet
			r.watch(290*s, r.starves, r.logsIn(timeout))
		}, 0, 300 * s},
		"starved logins are dropped, and an alert fires": {func(r *receiver) {
			r.opens(evidence.Hang)
			r.watch(300 * s)
		}, 0, 300 * s},
		"a starved receiver sees a crash": {func(r *receiver) { r.watch(300*s, r.starves, r.logsIn(refused)) }, 300 * s, 0},
		"a hang outlasts the starvation": {func(r *receiver) {
			r.watch(10*s, r.starves, r.logsIn(timeout))
			r.watch(290*s, r.logsIn(timeout))
		}, 230 * s, 70 * s},
		"the clock steps a little ahead in an outage": {func(r *receiver) {
			r.watch(20*s, r.logsIn(refused))
			r.jump(50 * s)
			r.watch(20*s, r.logsIn(refused))
		}, 40 * s, 50 * s},
		"the clock steps far ahead in an outage": {func(r *receiver) {
			r.watch(20*s, r.logsIn(refused))
			r.jump(time.Hour)
			r.watch(20*s, r.logsIn(refused))
		}, 40 * s, time.Hour},
	} {
		from := date(11, 2, 8)
		r := start(t, from, "UTC")
		r.watch(10*time.Minute, r.logsIn(up))
		tt.story(r)
		r.watch(time.Minute, r.logsIn(up))
		b := r.write()
		want := history.Totals{Up: 11 * time.Minute, Down: tt.down, Unknown: tt.unknown}
		outages := b.Outages(sql01, from, r.now)
		if got := b.Totals(sql01, from, r.now); got != want || (len(outages) > 0) != (tt.down > 0) {
			t.Errorf("%s: %+v with the outages %+v, want %+v", name, got, outages, want)
		}
	}
}

func TestAStepBackInventsNoEnd(t *testing.T) {
	t.Parallel()
	from := date(11, 2, 8)
	r := start(t, from, "UTC")
	r.answer(dial.Answered, time.Hour)
	sent := incident.CommandRecord{Rung: remedy.RestartService, State: incident.Observed, Issued: r.now.Add(time.Second)}
	r.opens(evidence.Service, sent)
	r.answer(dial.Refused, 30*time.Second)
	r.jump(-10 * time.Minute)
	sent.Issued = sent.Issued.Add(-10 * time.Minute) // the incident moves with the clock
	r.opens(evidence.Service, sent)
	r.answer(dial.Refused, 5*time.Minute)
	r.answer(dial.Answered, time.Hour)
	o := r.write().Outages(sql01, from, r.now)
	const want = "Hypervigil could not watch it to its end. Hypervigil tried to start it after 1 s."
	if len(o) != 1 || history.Duration(o[0].Lasted(r.now)) != "30 s" || o[0].Ending(r.now)+" "+o[0].Response() != want {
		t.Errorf("Outages() = %+v, want %q", o, want)
	}
}

func TestAnActionThatFailedWasOnlyTried(t *testing.T) {
	t.Parallel()
	for state, want := range map[incident.CommandState]string{
		incident.Verified: "Hypervigil started it after 1 s.",
		incident.Failed:   "Hypervigil tried to start it after 1 s, but that did not work.",
	} {
		from := date(11, 2, 8)
		r := start(t, from, "UTC")
		r.answer(dial.Answered, time.Minute)
		r.opens(evidence.Service, incident.CommandRecord{
			Rung: remedy.RestartService, State: state, Issued: r.now.Add(time.Second), Result: &remedy.Result{Sent: true},
		})
		r.answer(dial.Refused, time.Minute)
		r.answer(dial.Answered, time.Minute)
		if got := r.write().Outages(sql01, from, r.now)[0].Response(); got != want {
			t.Errorf("%s: %q, want %q", state, got, want)
		}
	}
}

func TestAServiceIsNotGivenTheFaultOfItsServer(t *testing.T) {
	t.Parallel()
	agent := history.Subject{VM: "SQL03", Name: "SQLAgent$SALES", Service: true}
	const want = `SQLAgent$SALES on SQL03 was down. SQL03\SALES did not accept logins`
	if got := (history.Outage{State: history.Down, Fault: evidence.Hang}).Title(agent); got != want {
		t.Errorf("Title() = %q, want %q", got, want)
	}
}

func TestARemovalIsNoOutage(t *testing.T) {
	t.Parallel()
	for silent, down := range map[time.Duration]time.Duration{30 * time.Second: 0, time.Hour: time.Hour} {
		from := date(11, 2, 8)
		r := start(t, from, "UTC")
		r.answer(dial.Answered, time.Hour)
		r.answer(dial.Refused, silent)
		r.state.Config.Clusters = nil
		b := r.write()
		if got, outages := b.Totals(sql01, from, r.now), b.Outages(sql01, from, r.now); got.Down != down || (len(outages) > 0) != (down > 0) {
			t.Errorf("unlisted after %s: %+v with %+v, want %s down", silent, got, outages, down)
		}
	}
}
