package simulate

import (
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// lastCrash is when SQL Server crashes at the end of each script: long after every cool-down.
const lastCrash = 150 * time.Minute

// twoFaults plays steps against SQL01, and then crashes its SQL Server once more. It returns whether recovery of the VM was
// blocked by then, and the incident of that last crash.
func twoFaults(t *testing.T, stage *Stage, steps ...ScriptStep) (latched bool, last incident.Incident, history *trace) {
	t.Helper()
	history = &trace{}
	w, err := newRun(stage.base, Schedule{Seed: 1}, history)
	if err != nil {
		t.Fatal(err)
	}
	vm := evidence.VM{Cluster: stage.base.spec.Cluster, Name: "SQL01"}
	for n := range steps {
		steps[n].Request.VM = vm.Name
	}
	var crashed time.Time
	w.after(lastCrash, func() {
		latched, crashed = w.state.Incidents.Latched(vm) != "", w.now
		if _, err := w.Model.Inject(model.Request{Fault: model.ServiceCrash, VM: vm.Name}); err != nil {
			t.Errorf("the last crash: %v\n%s", err, history)
		}
	})
	p := &player{run: w, script: Script{Steps: steps, MinWait: lastCrash + 10*time.Minute, MaxWait: lastCrash + 10*time.Minute}}
	c, err := p.play()
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range c.Broken {
		t.Errorf("broken after %s: %s\n%s", b.At, b, history)
	}
	for _, i := range c.Incidents {
		if i.VM == vm && i.Fault == evidence.Service && !i.OpenedAt.Before(crashed) {
			last = i
		}
	}
	return latched, last, history
}

func today(t *testing.T) *Stage {
	t.Helper()
	era, err := model.EraNamed(model.EraToday)
	if err != nil {
		t.Fatal(err)
	}
	stage, err := NewStage(model.Default(model.Paper()).In(era).Serving("SQL01", "W3SVC"), "mode: act")
	if err != nil {
		t.Fatal(err)
	}
	return stage
}

// TestASecondFaultIsAStoryOfItsOwn: SQL Server crashes and is started again. 30 s later, each fault of the lab happens in
// turn for 25 min. Only another crash of SQL Server counts as a failed action, which blocks recovery of the VM. After any
// other fault, a crash two hours later is repaired.
func TestASecondFaultIsAStoryOfItsOwn(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	stage := today(t)
	relapses := map[string]bool{model.ServiceCrash: true, model.ServiceLogonFailure: true}
	for _, f := range model.Faults() {
		t.Run(f.Name, func(t *testing.T) {
			t.Parallel()
			latched, last, history := twoFaults(t, stage,
				ScriptStep{Request: model.Request{Fault: model.ServiceCrash}},
				ScriptStep{At: 30 * time.Second, Request: model.Request{Fault: f.Name}, For: 25 * time.Minute},
			)
			want := incident.ByHypervigil
			if relapses[f.Name] {
				want = ""
			}
			if latched != relapses[f.Name] || last.HealedBy != want {
				t.Errorf("latched %t, want %t; the last crash is %s, healed by %q, want %q: %s\n%s", latched, relapses[f.Name], last.Phase,
					last.HealedBy, want, last.Summary, history)
			}
		})
	}
}

// TestAFaultBeforeTheProofIsNoFailure: another fault happens while SQL Server starts, or before it is confirmed healthy.
func TestAFaultBeforeTheProofIsNoFailure(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	stage := today(t)
	starts, serves := 6*time.Second, 14*time.Second
	for _, second := range []ScriptStep{
		{At: starts, Request: model.Request{Fault: model.LANBoard}},
		{At: starts, Request: model.Request{Fault: model.HostPowerOff}},
		{At: starts, Request: model.Request{Fault: model.GuestCrash}},
		{At: serves, Request: model.Request{Fault: model.LANBoard}},
		{At: serves, Request: model.Request{Fault: model.HostPowerOff}},
		{At: serves, Request: model.Request{Fault: model.GuestCrash}},
		{At: serves, Request: model.Request{Fault: model.ServiceStop}},
		{At: serves, Request: model.Request{Fault: model.MonitorPassword}},
		{At: serves, Request: model.Request{Fault: model.CertificateExpired}},
	} {
		second.For = 25 * time.Minute
		latched, last, history := twoFaults(t, stage, ScriptStep{Request: model.Request{Fault: model.ServiceCrash}}, second)
		if latched || last.HealedBy != incident.ByHypervigil {
			t.Errorf("%s at %s: latched %t; the last crash is %s, healed by %q: %s\n%s",
				second.Request.Fault, second.At, latched, last.Phase, last.HealedBy, last.Summary, history)
		}
	}
}

// TestWhatWasSoBeforeIsNoFailure: a restart does not fail because of something that was wrong before SQL Server crashed.
func TestWhatWasSoBeforeIsNoFailure(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	stage := today(t)
	for _, fault := range []string{
		model.DatabaseSuspect, model.DatabaseReadOnly, model.LogFull, model.WitnessLost, model.VolumeRedirected,
		model.MonitorPassword, model.CertificateExpired,
	} {
		for _, mended := range []time.Duration{8 * time.Minute, time.Hour} {
			t.Run(fault+" for "+mended.String(), func(t *testing.T) {
				t.Parallel()
				latched, last, history := twoFaults(t, stage,
					ScriptStep{Request: model.Request{Fault: fault}, For: mended},
					ScriptStep{At: 8*time.Minute + 5*time.Second, Request: model.Request{Fault: model.ServiceCrash}},
				)
				if latched || last.HealedBy != incident.ByHypervigil {
					t.Errorf("latched %t; the last crash is %s, healed by %q: %s\n%s", latched, last.Phase, last.HealedBy, last.Summary, history)
				}
			})
		}
	}
}

// TestARelapseIsTheSameFault: another fault happens ten seconds after SQL Server was confirmed healthy, and lasts 25 min.
func TestARelapseIsTheSameFault(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	stage := today(t)
	vm := evidence.VM{Cluster: stage.base.spec.Cluster, Name: "SQL01"}
	for _, tt := range []struct {
		first, then string
		latched     bool
	}{
		{model.SQLHang, model.SQLHang, true},
		{model.SQLHang, model.ServiceCrash, true}, // the restarted SQL Server crashed
		{model.SQLHang, model.ServiceStop, false},
		{model.SQLHang, model.GuestCrash, false},
		{model.GuestCrash, model.GuestCrash, true},
		{model.GuestCrash, model.ServiceCrash, false},
		{model.GuestCrash, model.MonitorPassword, false},
	} {
		t.Run(tt.first+" and "+tt.then, func(t *testing.T) {
			t.Parallel()
			var history trace
			w, err := newRun(stage.base, Schedule{Seed: 1}, &history)
			if err != nil {
				t.Fatal(err)
			}
			happened := false
			w.watch = func(incident.State, *step) {
				for i := range w.state.Incidents.Open() {
					if !happened && i.VM == vm && !i.HealthyAt.IsZero() {
						happened = true
						w.after(10*time.Second, func() {
							in, err := w.Model.Inject(model.Request{Fault: tt.then, VM: vm.Name})
							if err != nil {
								t.Error(err)
							}
							w.after(25*time.Minute, func() { w.Model.Heal(in.ID) })
						})
					}
				}
			}
			p := &player{run: w, script: Script{
				Steps: []ScriptStep{{Request: model.Request{Fault: tt.first, VM: vm.Name}}}, MinWait: time.Hour,
				MaxWait: time.Hour,
			}}
			if _, err := p.play(); err != nil {
				t.Fatal(err)
			}
			if latched := w.state.Incidents.Latched(vm) != ""; !happened || latched != tt.latched || len(w.result.violations) > 0 {
				t.Errorf("happened %t, latched %t, want %t; broken: %v\n%s", happened, latched, tt.latched, w.result.violations, &history)
			}
		})
	}
}
