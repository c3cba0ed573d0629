package conformance

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-kit/log"
	"github.com/google/go-cmp/cmp"
	"go.uber.org/goleak"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/sqlengine"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// startLab starts a lab and loads its configuration.
func startLab(t *testing.T, o lab.Options) (*lab.Lab, *config.Config) {
	t.Helper()
	profile := model.Quick()
	profile.Failover, profile.Boot = time.Second, time.Second
	if o.Spec.Cluster == "" {
		o.Spec = model.Default(profile)
	}
	o.Spec.Profile, o.Dir, o.Logger = profile, t.TempDir(), log.NewNopLogger()
	o.Memory = virtual.Network()
	l, err := lab.Start(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := l.Close(); err != nil {
			t.Error(err)
		}
	})
	path, err := l.Config(lab.ConfigOptions{})
	if err != nil {
		t.Fatal(err)
	}
	c, err := config.Load(path)
	if err != nil {
		t.Fatal(err)
	}
	return l, c
}

// open opens Clusters until the end of the test.
func open(t *testing.T, c *config.Config, o Options) *Clusters {
	t.Helper()
	o.Logger, o.Memory = log.NewNopLogger(), filepath.Join(t.TempDir(), "rejected")
	s, err := Open(c, o)
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func ignore(Assertion, []Outcome) {}

// results returns the results of an assertion, each once.
func results(r Report, name string) []Result {
	var all []Result
	for _, o := range r.Outcomes {
		if o.Name == name && !slices.Contains(all, o.Result) {
			all = append(all, o.Result)
		}
	}
	return all
}

// TestConformanceOfTheLab checks that the lab behaves as we expect of Windows, and that no assertion is without effect.
func TestConformanceOfTheLab(t *testing.T) {
	for name, o := range map[string]lab.Options{"HTTPS": {}, "HTTP": {Scheme: config.NTLM, WinRM: config.HTTP}} {
		virtual.Run(t, name, func(t *testing.T) {
			l, c := startLab(t, o)
			r := open(t, c, Options{}).Run(t.Context(), ignore)
			for _, o := range r.Outcomes {
				if o.Result == Fails {
					t.Errorf("%s at %s: %s %q, %v", o.Name, o.Machine, o.Says, o.Evidence, o.Err)
				}
			}
			for _, a := range Assertions() {
				want := Holds
				if a.Change != nil || a.Drill != "" || a.Name == "sql_ticks" || a.Name == "blue_screen_idle" { // no VM is changed, saved or dead
					want = Unseen
				}
				if a.Name == "agent_after_crash" || a.Name == "failed_start" { // no service has failed
					want = Unseen
				}
				if a.Name == "own_machine" || a.Name == "replica_ids" { // see layers_test.go
					want = Unseen
				}
				if got := results(r, a.Name); !slices.Contains(got, want) {
					t.Errorf("%s: %v, want %s", a.Name, got, want)
				}
			}
			if strings.Contains(r.Text(), string(hidden)) {
				t.Errorf("evidence is hidden:\n%s", r.Text())
			}
			for vm, n := range l.Counters().VMs {
				if len(n.Commands)+len(n.MovesCommanded) > 0 {
					t.Errorf("%s got commands: %v", vm, n.Commands)
				}
			}
		})
	}
}

// TestReportIsTheSameForAllNames compares the reports of two clusters that differ only in their names. No name can get into a report then,
// not even one that is a common word.
func TestReportIsTheSameForAllNames(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	virtual.Test(t, func(t *testing.T) {
		odd := model.Default(model.Quick())
		odd.Cluster, odd.Nodes = "online", []string{"NODE", "STATE", "GAMMA-7"}
		for n, name := range []string{"Finance Database", "Running", "it can be read", "role", "Domain Controller"} {
			vm := &odd.VMs[n]
			vm.Name, vm.Computer, vm.Node = name, "PAYROLL"+vm.Name, odd.Nodes[slices.Index(model.Default(model.Quick()).Nodes, vm.Node)]
			if vm.Group = name; n%2 == 1 {
				vm.Group = "Rolle für 仮想マシン " + name
			}
		}
		odd.VMs[2].Instances[1] = "REASON"
		report := func(spec model.Spec, prepare func(*lab.Lab)) (text string, secrets []string) {
			l, c := startLab(t, lab.Options{Spec: spec})
			prepare(l)
			if vm := c.Clusters[0].VirtualMachines[0]; vm.Name != "SQL01" {
				vm.Group, vm.VMName, vm.Name = vm.GroupName(), vm.HyperVName(), "Köln state=0"
			}
			for _, cred := range c.Credentials {
				p, err := cred.Password()
				if err != nil {
					t.Fatal(err)
				}
				secrets = append(secrets, p.Reveal())
			}
			dir := t.TempDir()
			r := open(t, c, Options{}).Run(t.Context(), ignore)
			if err := r.Write(dir); err != nil {
				t.Fatal(err)
			}
			var back Report
			b, err := os.ReadFile(filepath.Join(dir, "report.json"))
			if err = errors.Join(err, json.Unmarshal(b, &back)); err != nil || len(back.Outcomes) != len(r.Outcomes) {
				t.Errorf("report.json: %v, %d outcomes of %d", err, len(back.Outcomes), len(r.Outcomes))
			}
			for i := range r.Outcomes { // what is not in the file
				r.Outcomes[i].Machine, r.Outcomes[i].Err = "", nil
			}
			if diff := cmp.Diff(r, back); diff != "" {
				t.Errorf("report.json (-want +got):\n%s", diff)
			}
			b, err = os.ReadFile(filepath.Join(dir, "report.txt"))
			if err != nil {
				t.Fatal(err)
			}
			return string(b), secrets
		}
		digits := regexp.MustCompile(`[0-9][0-9.a-zµ]*`) // numbers and durations
		shape := func(text string) []string {
			lines := strings.Split(digits.ReplaceAllString(text, "0"), "\n")
			slices.Sort(lines)
			return slices.Compact(lines)
		}
		for name, prepare := range map[string]func(*lab.Lab, string){
			"healthy": func(*lab.Lab, string) {},
			"faulty": func(l *lab.Lab, vm string) {
				if _, err := l.Inject(model.Request{Fault: model.ServiceCrash, VM: vm}); err != nil {
					t.Fatal(err)
				}
			},
		} {
			want, _ := report(model.Default(model.Quick()), func(l *lab.Lab) { prepare(l, "SQL01") })
			got, secrets := report(odd, func(l *lab.Lab) { prepare(l, odd.VMs[0].Name) })
			if diff := cmp.Diff(shape(want), shape(got)); diff != "" {
				t.Errorf("%s (-ordinary names +odd names):\n%s", name, diff)
			}
			for _, s := range append(secrets, "127.0.0.1", "PAYROLL", "lab.example") {
				if strings.Contains(got, s) {
					t.Errorf("%s: the report contains %q", name, s)
				}
			}
		}
	})
}

func TestPublish(t *testing.T) {
	t.Parallel()
	for want, got := range map[string]string{
		"1 true 2s [3 4] tcp_refused word": publish("%d %t %s %v %s %s", 1, true, 2*time.Second, []uint32{3, 4}, dial.Refused, known("word")),
		"<text> <text> <text> <text>":      publish("%v %v %s %v", "SQL01", errors.New("SQL01"), []string{"SQL01"}, nil),
		"<text>":                           publish("%v", wmi.Service{Name: "SQL01"}),
		"Running <text>":                   publish("%s %s", oneOf("Running", "Running"), oneOf("SQL01", "Running")),
		"16.0.4135.4 -1 <text> <text>":     publish("%s %s %s %s", number("16.0.4135.4"), number("-1"), number("SQL01"), number("1.2.3.4.5")),
		"MSCluster_Node <text>":            publish("%s %s", propertyName("MSCluster_Node"), propertyName("SQL 01")),
	} {
		if got != want {
			t.Errorf("publish = %q, want %q", got, want)
		}
	}
}

// TestChanges checks the assertions that change a VM.
func TestChanges(t *testing.T) {
	if testing.Short() {
		t.Skip("moves a VM seven times")
	}
	virtual.Test(t, func(t *testing.T) {
		l, c := startLab(t, lab.Options{})
		const vm = "hv-lab/SQL01"
		s := open(t, c, Options{ChangeVM: vm, Confirm: vm, Timeout: 2 * time.Minute})
		for _, a := range changes() {
			for _, o := range s.check(t.Context(), a) {
				if o.Result != Holds {
					t.Errorf("%s: %s: %s %q, %v", o.Name, o.Result, o.Says, o.Evidence, o.Err)
				}
			}
		}
		atHome(t, l)
	})
}

// atHome checks that SQL01 runs where it did.
func atHome(t *testing.T, l *lab.Lab) {
	t.Helper()
	l.With(func(m *model.Model) {
		if v := m.VM("SQL01"); v.Owner != "HV1" || v.GroupState != wmi.GroupOnline || v.Heartbeat != wmi.HeartbeatOK {
			t.Errorf("SQL01 is %s on %s, heartbeat %d, want it as before", v.GroupState, v.Owner, v.Heartbeat)
		}
	})
}

// TestInterruptedChange ends the context while the VM moves.
func TestInterruptedChange(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l, c := startLab(t, lab.Options{})
		s := open(t, c, Options{ChangeVM: "hv-lab/SQL01", Confirm: "hv-lab/SQL01", Timeout: 2 * time.Minute})
		ctx, interrupt := context.WithCancel(t.Context())
		go func() {
			defer interrupt()
			for len(l.Counters().VMs["SQL01"].MovesCommanded) == 0 && t.Context().Err() == nil {
				time.Sleep(10 * time.Millisecond)
			}
		}()
		for _, a := range changes() {
			for _, o := range s.check(ctx, a) {
				if o.Name != "nothing_pending" && o.Result != Unseen {
					t.Errorf("%s: %s: %s", o.Name, o.Result, o.Says)
				}
			}
		}
		if ctx.Err() == nil {
			t.Error("the VM did not move")
		}
		atHome(t, l)
	})
}

// TestRoleOfAnotherVM: a wrong group in hypervigil.yml must not lead to another VM than the one that was confirmed.
func TestRoleOfAnotherVM(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l, c := startLab(t, lab.Options{})
		c.Clusters[0].VirtualMachine("SQL01").Group = "SQL04"
		s := open(t, c, Options{ChangeVM: "hv-lab/SQL01", Confirm: "hv-lab/SQL01", Timeout: 5 * time.Second})
		for _, a := range changes() {
			for _, o := range s.check(t.Context(), a) {
				if o.Result != Unseen || o.Err == nil || !strings.Contains(o.Err.Error(), "role SQL04 has the VM SQL04, not SQL01") {
					t.Errorf("%s: %s: %s, %v; want an error that names both VMs", o.Name, o.Result, o.Says, o.Err)
				}
			}
			if n := l.Counters().VMs["SQL04"]; len(n.Commands)+len(n.MovesCommanded) > 0 {
				t.Fatalf("%s sent commands to SQL04: %v %v", a.Name, n.Commands, n.MovesCommanded)
			}
		}
	})
}

// TestGuestOfAnotherVM: the same for a wrong address of the guest.
func TestGuestOfAnotherVM(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l, c := startLab(t, lab.Options{})
		c.Clusters[0].VirtualMachine("SQL01").Guest.Address = c.Clusters[0].VirtualMachine("SQL04").Guest.Address
		s := open(t, c, Options{ChangeVM: "hv-lab/SQL01", Confirm: "hv-lab/SQL01", Timeout: time.Minute})
		for _, a := range changes() {
			if a.Name != "end_process" {
				continue
			}
			for _, o := range s.check(t.Context(), a) {
				if o.Result != Unseen || o.Err == nil || !strings.Contains(o.Err.Error(), "is not hv-lab/SQL01") {
					t.Errorf("%s: %s, %v; want an error about the address", o.Result, o.Says, o.Err)
				}
			}
		}
		if n := l.Counters().VMs["SQL04"]; len(n.Commands) > 0 {
			t.Errorf("SQL04 got commands: %v", n.Commands)
		}
	})
}

// TestVMThatMustNotBeChanged: the VM has to be confirmed, in hypervigil.yml, and not in never_touch.
func TestVMThatMustNotBeChanged(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		_, c := startLab(t, lab.Options{})
		c.Receiver.NeverTouch = []string{"hv-lab/SQL04"}
		for _, tt := range []struct{ vm, confirm, want string }{
			{"hv-lab/SQL01", "", "must be equal"},
			{"", "hv-lab/SQL01", "must be equal"},
			{"hv-lab/SQL01", "hv-lab/sql01", "must be equal"},
			{"hv-lab/DC01", "hv-lab/DC01", "no VM"},
			{"SQL01", "SQL01", "use CLUSTER/VM"},
			{"hv-lab/SQL04", "hv-lab/SQL04", "never_touch"},
		} {
			s, err := Open(c, Options{Logger: log.NewNopLogger(), Memory: filepath.Join(t.TempDir(), "rejected"), ChangeVM: tt.vm, Confirm: tt.confirm})
			if err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("%q and %q: %v, want %q", tt.vm, tt.confirm, err, tt.want)
			}
			if err := s.Close(); err != nil {
				t.Error(err)
			}
		}
		c.Clusters[0].Operator = ""
		s, err := Open(c, Options{Logger: log.NewNopLogger(), Memory: filepath.Join(t.TempDir(), "rejected"), ChangeVM: "hv-lab/SQL01", Confirm: "hv-lab/SQL01"})
		if err == nil || !strings.Contains(err.Error(), "no operator") {
			t.Errorf("without an operator: %v", err)
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
}

// TestDifferencesAreFound breaks what we expect.
func TestDifferencesAreFound(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l, c := startLab(t, lab.Options{})
		if _, err := l.Inject(model.Request{Fault: model.ServiceCrash, VM: "SQL01"}); err != nil {
			t.Fatal(err)
		}
		l.Alter(lab.Alteration{SQL: func(vm, _ string, s *sqlengine.Snapshot) {
			if vm == "SQL02" {
				s.Saved = 20 * time.Minute
			}
		}})
		c.Clusters[0].Nodes[1].Addresses = []string{"127.0.0.1:1"}
		r := open(t, c, Options{}).Run(t.Context(), ignore)
		for name, want := range map[string]Result{"identify": Fails, "clock": Holds, "sql_login": Fails, "sql_views": Holds, "sql_ticks": Holds} {
			if got := results(r, name); !slices.Contains(got, want) {
				t.Errorf("%s: %v, want %s", name, got, want)
			}
		}
		var dead []Outcome
		for _, o := range r.Outcomes {
			if o.At == "node-2" {
				dead = append(dead, o)
			}
		}
		if len(dead) != 1 || !slices.Contains(dead[0].Evidence, "reason=tcp_refused") {
			t.Errorf("a node that does not respond: %+v, want one query and the reason", dead)
		}
	})
}
