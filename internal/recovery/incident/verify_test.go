package incident_test

import (
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// TestMoveAfterTheCommandsEndsTheIncident: if it waited for the group to return, it would block all other incidents of the
// cluster (G16).
func TestMoveAfterTheCommandsEndsTheIncident(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	w.kill("SQL01")
	w.fire("SQL01", evidence.Service)
	w.advance(10 * time.Second)
	w.vms["SQL01"].Owner = "HV2"
	w.advance(5 * time.Minute)
	if i := w.only("SQL01", evidence.Service); i.Phase != incident.Healed {
		t.Errorf("phase = %s, want healed: %s", i.Phase, i.Summary)
	}
}

// TestWhatIsNotProvenHealthyEndsWithAPerson: SQL Server accepts logins, but a database is worse than before.
func TestWhatIsNotProvenHealthyEndsWithAPerson(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	w.kill("SQL01")
	w.vms["SQL01"].databases = map[string]string{"master": "ONLINE", "archive": "SUSPECT"}
	w.fire("SQL01", evidence.Service)
	w.advance(9 * time.Minute)
	if i := w.only("SQL01", evidence.Service); i.Phase != incident.Verifying {
		t.Fatalf("phase = %s after 9 minutes, want verifying: %s", i.Phase, i.Summary)
	}
	w.advance(2 * time.Minute)
	i := w.only("SQL01", evidence.Service)
	if by := latched(w, "SQL01"); i.Phase != incident.Escalated || by != i.ID {
		t.Errorf("phase = %s, latched by %q, want escalated and latched: %s", i.Phase, by, i.Summary)
	}
	if past := i.Attempts; len(past) != 1 || past[0].Ended.IsZero() || past[0].Verified {
		t.Errorf("past = %+v, want one rung that ended and was not verified", past)
	}
}

// TestARecoveryThatGoesOn may take as long as it needs (G26); after ten minutes without progress an operator is called.
func TestARecoveryThatGoesOn(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	for _, until := range []time.Duration{40 * time.Minute, 12 * time.Minute} { // progress until then
		w := readyHarness(t)
		w.kill("SQL01")
		w.vms["SQL01"].sql.Slow = 40 * time.Minute
		maximum := int64(until * 100 / (40 * time.Minute))
		w.edit = func(_ evidence.Query, r *evidence.Snapshot) {
			if now, recovers := r.Login.Value.Recovery["sales"]; recovers && now.Percent > maximum {
				r.Login.Value.Recovery["sales"] = evidence.Recovery{Percent: maximum}
			}
		}
		w.fire("SQL01", evidence.Service)
		w.advance(21 * time.Minute)
		if i := w.only("SQL01", evidence.Service); i.Phase != incident.Verifying {
			t.Fatalf("phase = %s after 21 minutes, want verifying: %s", i.Phase, i.Summary)
		}
		w.advance(19 * time.Minute)
		want, left := incident.Escalated, 0
		if until == 40*time.Minute {
			want = incident.Healed
		}
		w.advance(5 * time.Minute)
		if i := w.only("SQL01", evidence.Service); i.Phase != want {
			t.Errorf("as far as %s: %s, want %s: %s", until, i.Phase, want, i.Summary)
		}
		for _, method := range w.methods() {
			if method == "Win32_Service.StartService" {
				left++
			}
		}
		if left > 2 { // SQL Server and its agent
			t.Errorf("%d services were started: %q", left, w.methods())
		}
	}
}

// TestALongRecoveryHoldsNobodyElse: other VMs of the cluster wait for it for ten minutes (G16).
func TestALongRecoveryHoldsNobodyElse(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	w := readyHarness(t)
	w.kill("SQL01")
	w.vms["SQL01"].sql.Slow = 8 * time.Hour
	w.fire("SQL01", evidence.Service)
	w.advance(5 * time.Minute)
	w.kill("SQL02")
	w.fire("SQL02", evidence.Service)
	w.advance(4 * time.Minute)
	if i := w.only("SQL02", evidence.Service); i.HeldBy != "G16 in_flight" {
		t.Fatalf("after 9 minutes: %s, held by %q, want G16 in_flight: %s", i.Phase, i.HeldBy, i.Summary)
	}
	w.advance(8 * time.Minute)
	if i := w.only("SQL02", evidence.Service); i.Phase != incident.Healed {
		t.Errorf("after 17 minutes: %s, want healed: %s", i.Phase, i.Summary)
	}
	if i := w.only("SQL01", evidence.Service); i.Phase != incident.Verifying {
		t.Errorf("the one that recovers: %s, want verifying: %s", i.Phase, i.Summary)
	}
}

// TestAWordOfAStopIsKept: SQL Server's event about a wanted stop is read once, and counts until the service runs, or for as
// long as the policy says (G31). A later failed reading changes nothing.
func TestAWordOfAStopIsKept(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	shut := func(h *harness) {
		h.warm()
		h.kill("SQL01")
		h.vms["SQL01"].shutDown(h.now)
		h.fire("SQL01", evidence.Service)
	}
	w := newHarness(t, actPolicy)
	shut(w)
	w.advance(time.Minute)
	w.vms["SQL01"].searched = w.now.Add(24 * time.Hour) // from now on, the log is read too slowly
	w.blind("SQL01", true)
	w.advance(15 * time.Minute)
	w.blind("SQL01", false)
	w.advance(time.Hour)
	if i := w.only("SQL01", evidence.Service); i.Phase != incident.Refused || verdict(i, "G31").Reason != "shut_down" || len(w.commands) != 0 {
		t.Errorf("%s by %+v with %q, want refused by shut_down without a command", i.Phase, verdict(i, "G31"), w.methods())
	}
	w.vms["SQL01"].service.ExitCode = 1069 // somebody started it, and it cannot log on
	w.advance(2 * time.Minute)
	if len(w.commands) == 0 {
		i := w.only("SQL01", evidence.Service)
		t.Errorf("%s by %+v, want a start that failed taken up", i.Phase, verdict(i, "G31"))
	}

	w = newHarness(t, actPolicy)
	shut(w)
	w.advance(time.Minute)
	w.vms["SQL01"].searched = w.now.Add(24 * time.Hour)
	w.kill("SQL01") // somebody starts it, and it crashes before the next reading
	w.advance(2 * time.Minute)
	if len(w.commands) == 0 {
		i := w.only("SQL01", evidence.Service)
		t.Errorf("%s by %+v, want a crash after somebody's start taken up", i.Phase, verdict(i, "G31"))
	}

	w = newHarness(t, actPolicy+"      clean_stop: {heal_after: 10m}\n")
	shut(w)
	w.advance(9 * time.Minute)
	if len(w.commands) != 0 {
		t.Errorf("commands before heal_after: %q", w.methods())
	}
	w.advance(3 * time.Minute)
	if len(w.commands) == 0 {
		t.Error("no command after heal_after")
	}
}

// TestWhatWasUnprovenBeforeDoesNotCount against later commands: SQL Server worked for a moment, crashed, and waited for its
// turn.
func TestWhatWasUnprovenBeforeDoesNotCount(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	w := readyHarness(t)
	w.fire("SQL01", evidence.Service)
	w.advance(time.Minute)
	if i := w.only("SQL01", evidence.Service); i.Phase != incident.Verifying || i.UnprovenSince.IsZero() {
		t.Fatalf("%s, unproven since %s, want a SQL Server that logs in, and its alert", i.Phase, i.UnprovenSince)
	}
	w.step(incident.PauseSet{At: incident.At(w.now), Pause: pauseOf("SQL01", w.now.Add(15*time.Minute))})
	m := w.vms["SQL01"]
	w.kill("SQL01")
	w.Model.Spec.Profile.ServiceStart = time.Hour
	w.Model.StartService(m.VM, m.service) // Windows starts it once more
	w.Model.Spec.Profile.ServiceStart = profile().ServiceStart
	w.advance(5 * time.Second)
	if i := w.only("SQL01", evidence.Service); i.StalledSince.IsZero() {
		t.Fatalf("%s: %s, want a SQL Server that starts", i.Phase, i.Summary)
	}
	well := m.databases
	m.databases = map[string]string{"master": "ONLINE", "sales": "RECOVERING"}
	w.change(16*time.Minute, func() { m.databases = well })
	w.kill("SQL01")
	w.advance(20 * time.Minute)
	if i := w.only("SQL01", evidence.Service); len(w.commands) == 0 || i.Phase != incident.Healed {
		t.Errorf("%s after %q, want healed: %s", i.Phase, w.methods(), i.Summary)
	}
}

// TestNotWorseIsHealthy: a state that an administrator chose, or an improvement, is no failure of a restart.
func TestNotWorseIsHealthy(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	for name, tt := range map[string]struct {
		before, after func(*machine)
		want          incident.Phase
	}{
		"a database was taken offline":              {nil, func(m *machine) { m.databases["sales"] = "OFFLINE" }, incident.Healed},
		"a database was dropped":                    {nil, func(m *machine) { delete(m.databases, "sales") }, incident.Healed},
		"a suspect database is online":              {func(m *machine) { m.databases["sales"] = "SUSPECT" }, func(m *machine) { m.databases["sales"] = "ONLINE" }, incident.Healed},
		"a database is suspect":                     {nil, func(m *machine) { m.databases["sales"] = "SUSPECT" }, incident.Escalated},
		"the group is partly online":                {nil, func(m *machine) { m.GroupState = wmi.GroupPartialOnline }, incident.Healed},
		"the group had failed for good":             {nil, func(m *machine) { m.GroupState = wmi.GroupFailed }, incident.Escalated},
		"the cluster would not start it, as before": {func(m *machine) { m.PersistentState = false }, nil, incident.Healed},
		"the cluster would not start it any more":   {nil, func(m *machine) { m.PersistentState = false }, incident.Escalated},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newHarness(t, actPolicy)
			m := w.vms["SQL01"]
			if tt.before != nil {
				tt.before(m)
			}
			w.warm()
			w.kill("SQL01")
			w.fire("SQL01", evidence.Service)
			w.issue(1)
			if tt.after != nil {
				tt.after(m)
			}
			w.advance(12 * time.Minute)
			i := w.only("SQL01", evidence.Service)
			if latched := latched(w, i.VM.Name) != ""; i.Phase != tt.want || latched != (tt.want == incident.Escalated) {
				t.Errorf("%s, latched %t; want %s: %s", i.Phase, latched, tt.want, i.Summary)
			}
		})
	}
}

// TestASecondCrashWhileTheReceiverWasAway is no relapse if SQL Server had worked for longer than the hold. It is started
// again.
func TestASecondCrashWhileTheReceiverWasAway(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	w.kill("SQL01")
	w.fire("SQL01", evidence.Service)
	w.advance(40 * time.Second)
	if i := w.only("SQL01", evidence.Service); i.HealthyAt.IsZero() || i.Closed() {
		t.Fatalf("%s: %s; want it healthy and held", i.Phase, i.Summary)
	}
	w.change(50*time.Minute, func() {
		w.kill("SQL01")
		w.alert("SQL01", true)
	})
	w.crash(time.Hour)
	w.notify("SQL01", evidence.Service, "MSSQLSERVER", true, w.vms["SQL01"].alertAt)
	w.advance(5 * time.Minute)
	for i := range w.state.Incidents.All() {
		if i.Phase != incident.Healed || len(w.commands) != 2 {
			t.Errorf("%s after %v: %s; want both crashes healed", i.Phase, w.methods(), i.Summary)
		}
	}
}

// TestTheSummaryFollowsTheEvidence: once the alert is over, the incident no longer says that it is active.
func TestTheSummaryFollowsTheEvidence(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	w.kill("SQL01")
	w.fire("SQL01", evidence.Service)
	w.advance(500 * time.Millisecond)
	w.serve("SQL01") // somebody starts it
	w.advance(10 * time.Second)
	const active = "the alert is still active"
	if i := w.only("SQL01", evidence.Service); !strings.Contains(i.Summary, active) {
		t.Fatalf("%s: %q, want %q", i.Phase, i.Summary, active)
	}
	w.alert("SQL01", false)
	for range 50 {
		w.advance(200 * time.Millisecond)
		i := w.only("SQL01", evidence.Service)
		if a := i.Snapshots[len(i.Snapshots)-1].Alert; a.Known() && !a.Value.Active && strings.Contains(i.Summary, active) {
			t.Fatalf("%q, but the newest reading of the alert is %+v", i.Summary, a.Value)
		}
	}
}

// TestACrashDuringTheLastHealthyReadingIsNew: the alert then begins before the reading is evaluated. It must not count as that of the old
// fault, or SQL Server stays down without an incident.
func TestACrashDuringTheLastHealthyReadingIsNew(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	w.kill("SQL01")
	w.fire("SQL01", evidence.Service)
	for n := 0; w.only("SQL01", evidence.Service).HealthyAt.IsZero(); n++ {
		if n > 100_000 {
			t.Fatal("SQL Server was not recovered")
		}
		w.advance(time.Millisecond)
	}
	evaluated := w.now
	w.advance(10 * time.Minute)
	if i := w.only("SQL01", evidence.Service); !i.Closed() {
		t.Fatalf("phase %s: %s; want the incident closed", i.Phase, i.Summary)
	}
	w.kill("SQL01")
	w.notify("SQL01", evidence.Service, "MSSQLSERVER", true, evaluated.Add(-10*time.Millisecond))
	if n := w.state.Incidents.Len(); n != 2 {
		t.Errorf("%d incidents, want a second one for the second crash", n)
	}
}
