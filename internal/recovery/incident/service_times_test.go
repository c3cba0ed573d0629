package incident_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// TestASiteWithALoginIsRecoveredTwice: its status is the same before a crash and after the start, so the start has not failed.
func TestASiteWithALoginIsRecoveredTwice(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	for _, status := range []int{302, 401, 404} {
		t.Run(fmt.Sprint(status), func(t *testing.T) {
			t.Parallel()
			w := serviceHarness(t, func(m *machine) { m.Service(web).Greets = status })
			w.breakService(model.WebCrash, web)
			w.advance(35 * time.Minute) // longer than the cool-down
			if i := w.newest(web); i.HealedBy != incident.ByHypervigil {
				t.Errorf("%s: %s; want it healed by Hypervigil", i.Phase, i.Summary)
			}
			w.breakService(model.WebCrash, web)
			w.advance(time.Minute)
			w.wantCommands(startOf+web, startOf+web)
		})
	}
}

func TestTheHangOfASiteWithAnAcceptedStatusIsRepaired(t *testing.T) {
	t.Parallel()
	w := newHarnessWith(t, actPolicy, []string{web}, nil)
	w.faulty = map[string]time.Time{}
	w.vms["SQL01"].Service(web).Greets, w.webConfig().AcceptStatus = 401, config.AcceptStatus{401}
	w.warm()
	w.breakService(model.WebHang, web)
	w.advance(config.DefaultHangTimeout - time.Second)
	w.wantCommands()
	w.advance(10 * time.Second)
	w.wantCommands(stopOf+web, startOf+web)
}

// warmUp lets the site be silent for 45 s, as after IIS has recycled its application pool. W3SVC keeps its process.
func (h *harness) warmUp() {
	s := h.vms["SQL01"].Service(web)
	s.Hung = true
	h.change(45*time.Second, func() { s.Hung, h.faulty[web] = false, time.Time{} })
	h.advance(10 * time.Second)
	h.alertService(web)
	h.advance(5 * time.Minute)
}

func TestAWarmUpIsNoHang(t *testing.T) {
	t.Parallel()
	w := serviceHarness(t)
	w.webConfig().HangTimeout = 0
	w.warmUp()
	w.wantCommands()
}

func TestAWarmUpAfterARestartIsNoRelapse(t *testing.T) {
	t.Parallel()
	w := serviceHarness(t)
	w.webConfig().HangTimeout = 0
	w.breakService(model.WebHang, web)
	w.advance(2 * time.Minute)
	w.warmUp()
	w.wantCommands(stopOf+web, startOf+web)
	if i := w.newest(web); w.state.Incidents.LatchedService(i.VM, web) != "" {
		t.Errorf("the recovery of %s is off: %s", web, i.Summary)
	}
}

// TestTheReceiverWaitsAsLongAsTheExporter for the check of a slow site.
func TestTheReceiverWaitsAsLongAsTheExporter(t *testing.T) {
	t.Parallel()
	w := serviceHarness(t)
	w.webConfig().Timeout = 10 * time.Second
	readings := 0
	w.edit = func(q evidence.Query, r *evidence.Snapshot) {
		if q.Instance == web && r.Login.Value.Up {
			if readings++; q.LoginLimit() < 10*time.Second {
				t.Errorf("the check may take %s, want 10s", q.LoginLimit())
			}
		}
	}
	w.breakService(model.WebCrash, web)
	w.advance(time.Minute)
	if readings == 0 {
		t.Error("the check was never tried")
	}
}

// TestADeliberateStopHoldsAHangBackForAnHourAtMost: nobody is going to start that SQL Server.
func TestADeliberateStopHoldsAHangBackForAnHourAtMost(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	w := serviceHarness(t)
	w.stopCleanly("SQL03")
	w.fire("SQL03", evidence.Service)
	w.advance(50 * time.Minute)
	w.breakService(model.WebHang, web)
	w.advance(9 * time.Minute)
	w.wantCommands()
	w.advance(4 * time.Minute)
	w.wantCommands(stopOf+web, startOf+web)
}

// TestAnOldFaultOfSQLServerExplainsNoNewHang: the site has worked without that SQL Server since.
func TestAnOldFaultOfSQLServerExplainsNoNewHang(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	w := serviceHarness(t)
	w.stopCleanly("SQL03")
	w.fire("SQL03", evidence.Service)
	w.advance(61 * time.Minute)
	w.breakService(model.WebHang, web)
	w.advance(time.Minute)
	w.wantCommands(stopOf+web, startOf+web)
	if i := w.only("SQL03", evidence.Service); i.Closed() {
		t.Errorf("the incident of SQL03 is closed: %s", i.Summary)
	}
}

// TestAnAdministratorsStopAfterACrashHolds, whether SQL Server is back by then or not.
func TestAnAdministratorsStopAfterACrashHolds(t *testing.T) {
	t.Parallel()
	for name, paused := range map[string]time.Duration{"during the hold": 0, "before a late restart": 2 * time.Minute} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := readyHarness(t)
			m := w.vms["SQL01"]
			w.step(incident.PauseSet{At: incident.At(w.now), Pause: pauseOf("SQL01", w.now.Add(paused))})
			w.inject(model.Request{Fault: model.ServiceCrash, VM: "SQL01"})
			w.fire("SQL01", evidence.Service)
			w.change(paused+10*time.Second, func() { w.alert("SQL01", false) })
			w.change(time.Minute, func() { w.Model.StopService(m.VM, m.agent) })
			w.advance(6 * time.Minute)
			w.wantCommands(startOf + "MSSQLSERVER")
			notes := 0
			for _, e := range w.only("SQL01", evidence.Service).Timeline {
				notes += strings.Count(e.Detail, agent+" is stopped. Hypervigil does not start it")
			}
			if notes != 1 {
				t.Errorf("the timeline says %d times why %s stays stopped, want once", notes, agent)
			}
		})
	}
}
