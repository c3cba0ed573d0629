package exporter

import (
	"errors"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/exporter/internal/probe"
	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
)

func TestPatience(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	took := func(d time.Duration) outcome { return outcome{duration: d} }
	failed := func(r dial.Reason) outcome {
		return outcome{result: probe.Result{Err: errors.New("no")}, reason: r, duration: 4 * time.Second}
	}
	quick, late := took(20*ms), failed(dial.ProviderHung)
	for _, tt := range []struct {
		name, module string
		probes       []outcome
		want         time.Duration
	}{
		{"a quick machine", "wsfc", []outcome{quick}, 4000 * ms},
		{"a slow one", "wsfc", []outcome{took(3000 * ms)}, 9000 * ms},
		{"up to the limit", "hyperv", []outcome{took(3000 * ms)}, 7000 * ms},
		{"it becomes slow with the fault", "guest", []outcome{quick, late}, 13000 * ms},
		{"and quick again", "guest", []outcome{late, quick, quick, quick, quick}, 4000 * ms},
		{"a dead one", "guest", []outcome{quick, failed(dial.TCPTimeout)}, 4000 * ms},
		{"a slow one dies", "guest", []outcome{took(2000 * ms), failed(dial.TCPTimeout)}, 6000 * ms},
		{"one node is dead", "wsfc", []outcome{{duration: 4000 * ms, result: probe.Result{Waited: 3900 * ms}}}, 4000 * ms},
		{"a slow SQL Server", "mssql_availability", []outcome{took(600 * ms)}, 1800 * ms},
		{"it has never answered in time", "mssql_availability", []outcome{failed(dial.LoginTimeout)}, 4000 * ms},
		{"many databases", "mssql_databases", []outcome{quick, failed(dial.QueryTimeout)}, 29000 * ms},
		{"an application's guest", "application", []outcome{quick, late}, 13000 * ms},
		{"a quick one hangs", "mssql_availability", []outcome{quick, failed(dial.LoginTimeout)}, 900 * ms},
	} {
		m := config.DefaultModules()[tt.module]
		m.Name = tt.module
		var p, reloaded adaptiveTimeout
		for _, o := range tt.probes {
			p.note(m, []outcome{o})
		}
		reloaded.inherit(&p)
		if got := reloaded.timeout(m); got != tt.want {
			t.Errorf("%s: timeout %s, want %s", tt.name, got, tt.want)
		}
		if m.Timeout = time.Second; p.timeout(m) != time.Second {
			t.Errorf("%s: timeout %s, want the configured second", tt.name, p.timeout(m))
		}
	}
}

func TestALateLoginIsRepeatedOnlyToLearn(t *testing.T) {
	t.Parallel()
	m := config.DefaultModules()[loginModule]
	m.Name = loginModule
	late := []outcome{{result: probe.Result{Err: errors.New("no")}, reason: dial.LoginTimeout}}
	refused := []outcome{{result: probe.Result{Err: errors.New("no")}, reason: dial.Refused}}
	quick, slow := []outcome{{duration: 20 * time.Millisecond}}, []outcome{{duration: 1500 * time.Millisecond}}
	var a adaptiveTimeout
	now := time.Unix(1e9, 0)
	for _, step := range []struct {
		name     string
		after    time.Duration
		outcomes []outcome
		want     bool
	}{
		{"a login succeeds", 0, quick, false},
		{"the port is closed", 5 * time.Second, refused, false},
		{"the first time-out", 5 * time.Second, late, true},
		{"it hangs", 5 * time.Second, late, false},
		{"it still hangs a minute later", time.Minute, late, true},
		{"it is back", 5 * time.Second, quick, false},
		{"the first time-out after that", 5 * time.Second, late, true},
		{"the repeated login succeeds", 2 * time.Second, slow, false},
		{"the timeout cannot grow any more", 5 * time.Second, late, false},
	} {
		now = now.Add(step.after)
		a.note(m, step.outcomes)
		if got := a.retryDue(m, step.outcomes, now); got != step.want {
			t.Errorf("%s: retryDue = %t, want %t", step.name, got, step.want)
		}
	}
}
