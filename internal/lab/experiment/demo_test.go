package experiment

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/alecthomas/kingpin/v2"
	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/neighbours"
	"github.com/hypervigil/hypervigil/internal/lab/stack"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/setup/drill"
	"github.com/hypervigil/hypervigil/internal/setup/drill/drilltest"
	"github.com/hypervigil/hypervigil/rules"
)

func TestWhatMakeHandsOnIsUnderstood(t *testing.T) {
	parse := func(env map[string]string) (DemoOptions, stack.Programs) {
		for _, k := range []string{"FAULT", "POLICY", "KEEP", "CHAIN", "PROMETHEUS", "PROMTOOL", "ALERTMANAGER"} {
			t.Setenv(k, env[k]) // make exports a variable that was set to nothing as an empty one
		}
		app := kingpin.New("lab", "")
		o := DemoFlags(app.Command("demo", ""))
		if _, err := app.Parse([]string{"demo"}); err != nil {
			t.Fatal(err)
		}
		p, err := o.programs()
		if err != nil {
			t.Fatal(err)
		}
		return *o, p
	}
	o, p := parse(map[string]string{
		"FAULT": "service-stop", "POLICY": "heal-clean-stop", "KEEP": "1", "PROMETHEUS": "/p",
		"PROMTOOL": "/t", "ALERTMANAGER": "/a", "CHAIN": "four",
	})
	c, err := settingOf(o.Fault, o.Policy)
	if err != nil || o.Keep != "1" || c.Scenario.Name != "service-stop-healed" || c.Scenario.Policy != drill.HealCleanStopPolicy {
		t.Errorf("%+v, %v", c, err)
	}
	if diff := cmp.Diff([]string{"/p", "/t", "/a"}, []string{p.Prometheus, p.Promtool, p.Alertmanager}); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	o, p = parse(nil)
	if plot, err := o.plot(); err != nil || len(plot.acts) != 2 || strings.TrimSuffix(filepath.Base(p.One), ".exe") != "hypervigil" {
		t.Errorf("with empty variables: %+v, %+v, %v", plot, p, err)
	}
}

// TestEveryFaultOfTheDemoEndsAsExpected plays each in virtual time, on the demo's cluster and under either policy.
func TestEveryFaultOfTheDemoEndsAsExpected(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	for _, fault := range demoFaults() {
		for _, policy := range []string{"", drill.HealCleanStopPolicy} {
			c, err := settingOf(fault, policy)
			if err != nil || c.Expected.Because == "" || c.Scenario.Victim.VM != "SQL01" || c.Scenario.Begins().Fault != fault {
				t.Fatalf("%s, %q: %+v, %v", fault, policy, c, err)
			}
			if trial, err := new(virtual).play(c); err != nil || len(trial.Failures) > 0 {
				t.Errorf("%s, %q: %v, %v", fault, policy, trial.Failures, err)
			}
		}
	}
}

// storyText returns the lines of a story that has ended.
func storyText(s *story) string {
	close(s.lines)
	var out bytes.Buffer
	for line := range s.lines {
		paragraph(&out, line.prefix, line.text)
	}
	return out.String()
}

// faulty returns a look at a cluster in which a fault has lasted for 20 s.
func faulty(t *testing.T, spec model.Spec, r model.Request) func(func(*model.Model)) {
	t.Helper()
	m, err := model.New(spec, time.Now(), 1)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := m.Inject(r); err != nil {
		t.Fatal(err)
	}
	m.Advance(m.Now().Add(20 * time.Second))
	return func(look func(*model.Model)) { look(m) }
}

// TestTheStoryOfTheDemo plays each act of the default demo in virtual time. TestTheCommandsOfREADME in internal/ui/ctl runs the programs.
func TestTheStoryOfTheDemo(t *testing.T) {
	t.Parallel()
	p, err := DemoOptions{}.plot()
	if err != nil {
		t.Fatal(err)
	}
	var text string
	for _, a := range p.acts {
		c := a.(setting)
		trial, err := new(virtual).play(c)
		if err != nil || len(trial.Failures) > 0 {
			t.Fatalf("%s: %v, %v", c.Scenario.Name, trial.Failures, err)
		}
		s := newStory(a.summary(), faulty(t, p.spec, model.Request{Fault: trial.Fault, VM: trial.VM}))
		for _, m := range trial.Timeline {
			s.add(m)
		}
		s.end(trial)
		text += s.fault + "\n" + storyText(s)
	}
	want := strings.Join([]string{
		"hangs in the VM SQL02", "fires", "cluster calls SQL02 healthy", "confirmed the hang", "end process", "answers again",
		"0 failovers", "SQL01 loses the network", "fires", "has quorum", "move SQL01", "answers again", "1 failover",
	}, ".*")
	if !regexp.MustCompile("(?s)"+want).MatchString(text) || regexp.MustCompile(`\bG\d`).MatchString(text) {
		t.Errorf("want %s, and no number of a safety check:\n%s", want, text)
	}
	if n := strings.Count(text, "\n"); n > 16 {
		t.Errorf("the two acts have %d lines, want at most 16:\n%s", n, text)
	}
}

func TestTheStoryAsksTheCluster(t *testing.T) {
	t.Parallel()
	for fault, want := range map[string]bool{model.SQLHang: true, model.GuestHang: false, model.HostPowerOff: false} {
		s := newStory(summary{vm: "SQL01"}, faulty(t, model.Default(model.Quick()), model.Request{Fault: fault, VM: "SQL01"}))
		s.add(drill.Moment{Event: drill.EventAlert, Detail: "Something fires"})
		if text := storyText(s); strings.Contains(text, "calls SQL01 healthy") != want {
			t.Errorf("%s: want healthy = %t:\n%s", fault, want, text)
		}
	}
}

func TestTheDemoWaitsForTheMailAboutItsRecovery(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		mailbox := func() []neighbours.Mail {
			all := []neighbours.Mail{
				{At: began, Subject: "SQL01 was back.", Text: "Alert: " + rules.Healed},
				{At: began, Subject: "SQL02 is still down.", Text: "Alert: " + rules.RecoverySlow},
				{At: began.Add(5 * time.Minute), Subject: "SQL02 was back.", Text: "Alert: " + rules.Healed},
			}
			return slices.DeleteFunc(all, func(m neighbours.Mail) bool { return m.At.After(time.Now()) })
		}
		var out bytes.Buffer
		trial := drill.Trial{VM: "SQL02", FaultAt: began.Format(time.RFC3339)}
		err := printMail(t.Context(), &out, trial, mailbox)
		if want := "  300 s  You get a mail: \"SQL02 was back.\"\n"; err != nil || out.String() != want {
			t.Errorf("printMail = %q, %v; want %q", &out, err, want)
		}
		trial.VM = "SQL03"
		if err := printMail(t.Context(), &out, trial, mailbox); err == nil {
			t.Error("printMail = nil, although no mail came")
		}
	})
}

func TestOnlyTheDemoOutwaitsABlockedIncident(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		patient           bool
		outcome, expected string
		over              bool
	}{
		{true, "proposed", "healed", false},
		{true, "refused", "healed", false},
		{true, "refused", "refused", true},
		{true, "escalated", "healed", true},
		{false, "proposed", "healed", true},
	} {
		c := course{
			setting:  setting{patient: tt.patient, Expected: &drill.Expected{Row: drill.Row{Outcome: tt.expected, Limit: patience}}},
			chain:    &drill.Endpoints{},
			observer: &observer{ended: true, known: drill.Trial{Incident: "a", Outcome: tt.outcome}},
		}
		if c.over(patience) != tt.over || !c.over(2*patience) {
			t.Errorf("%+v: over = %t in time, and %t long after", tt, c.over(patience), c.over(2*patience))
		}
	}
}

func TestTheDemoOfAServiceOutwaitsABlockedIncident(t *testing.T) {
	t.Parallel()
	for fault, want := range map[string]string{model.WebStop: "refused", model.WebCrash: "healed"} {
		watch := &drill.Trialling{At: time.Now().Add(-time.Second), Fault: drill.Fault{VM: webVM}}
		watch.Endpoints = drilltest.Serve(t, []drilltest.Step{
			{Incidents: []incident.Incident{ended("a", webVM, incident.Refused)}},
			{Incidents: []incident.Incident{ended("a", webVM, incident.Refused)}},
			{Incidents: []incident.Incident{ended("a", webVM, incident.Healed)}},
		})
		if trial, err := serviceDemoOf(fault).follow(t.Context(), watch); err != nil || trial.Outcome != want {
			t.Errorf("FAULT=%s: %s, %v; want %s", fault, trial.Outcome, err, want)
		}
	}
}

// TestEveryFaultOfAServiceHasAVictim in the cluster that the demo starts for it.
func TestEveryFaultOfAServiceHasAVictim(t *testing.T) {
	t.Parallel()
	for _, fault := range serviceFaults() {
		p, err := DemoOptions{Fault: fault}.plot()
		if err != nil {
			t.Fatal(err)
		}
		r := p.acts[0].(serviceDemo).fault
		if !slices.ContainsFunc(p.spec.VMs, func(v model.VMSpec) bool { return v.Name == r.VM && slices.Contains(v.Services, r.Instance) }) {
			t.Errorf("%s: the cluster has no %s on %s", fault, r.Instance, r.VM)
		}
	}
}

// TestKeepCausesTheChosenFault, and none if none was chosen.
func TestKeepCausesTheChosenFault(t *testing.T) {
	t.Parallel()
	if r := (DemoOptions{Keep: "1"}).first(); r.Fault != "" {
		t.Errorf("without FAULT: %+v, want no fault", r)
	}
	for _, f := range model.Faults() {
		o := DemoOptions{Fault: f.Name, Keep: "1"}
		p, err := o.plot()
		if err != nil {
			t.Fatal(err)
		}
		m, err := model.New(p.spec, time.Now(), 1)
		if err != nil {
			t.Fatal(err)
		}
		if in, err := m.Inject(o.first()); err != nil || in.Request.Fault != f.Name {
			t.Errorf("FAULT=%s: %+v, %v", f.Name, in, err)
		}
	}
}

func TestWhatCannotBeMeantIsRefusedBeforeAnythingStarts(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for want, o := range map[string]DemoOptions{
		"unknown fault FAULT=meteor: use one of service-crash, service-stop": {Fault: "meteor"},
		"FAULT=log-full needs KEEP=1":                                        {Fault: model.LogFull},
		"unknown policy POLICY=standard: use heal-clean-stop":                {Fault: model.ServiceStop, Policy: "standard"},
		"invalid value KEEP=yes: use 1":                                      {Fault: model.ServiceStop, Keep: "yes"},
	} {
		o.Dir = filepath.Join(dir, "demo")
		var out bytes.Buffer
		if err := o.Run(t.Context(), &out); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Demo = %v, want %q", err, want)
		}
		if _, err := os.Stat(o.Dir); err == nil || out.Len() > 0 {
			t.Errorf("%s: something was begun: %s", want, out.String())
		}
	}
}

func TestTwoDemosDoNotShareAFolder(t *testing.T) {
	t.Parallel()
	e := drilltest.Serve(t, []drilltest.Step{{State: drill.LabState{Nodes: []drill.LabNode{{Name: "HV1"}}}}})
	dir := t.TempDir()
	env := filepath.Join(dir, "env")
	if err := alone(t.Context(), env); err != nil {
		t.Errorf("without a file: %v", err)
	}
	write := func(control string) {
		if err := os.WriteFile(env, []byte("export OTHER=1\nexport HYPERVIGIL_LAB_CONTROL="+control+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("http://127.0.0.1:1")
	if err := alone(t.Context(), env); err != nil {
		t.Errorf("a demo that has ended: %v", err)
	}
	write(e.LabControl)
	if err := alone(t.Context(), env); err == nil || !strings.Contains(err.Error(), e.LabControl) {
		t.Errorf("a demo that runs: %v, want an error that names it", err)
	}
}

func TestInterruptedIsNoFault(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	other := errors.New("a disk is full")
	if err := interrupted(ctx, context.Canceled); !errors.Is(err, context.Canceled) {
		t.Errorf("before an interrupt: %v", err)
	}
	cancel()
	if err := interrupted(ctx, context.Canceled); err == nil || err.Error() != "interrupted" {
		t.Errorf("after one: %v", err)
	}
	if err := interrupted(ctx, other); !errors.Is(err, other) {
		t.Errorf("another error: %v", err)
	}
	if err := interrupted(ctx, nil); err != nil {
		t.Errorf("no error: %v", err)
	}
}
