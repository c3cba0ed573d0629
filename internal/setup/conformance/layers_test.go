package conformance

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/clients/wsman"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/setup/drill"
	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// clusterWords finds a line that somebody without a cluster should not have to read.
var clusterWords = regexp.MustCompile(`(?i).*(cluster|\bnodes?\b|\broles?\b|quorum|failover).*`)

func TestConformanceWithoutACluster(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	ostest.NeedDeadPorts(t)
	for name, tt := range map[string]struct {
		spec model.Spec
		want string
	}{
		"one machine":                {model.Single(model.Quick()), "own machine? Answer: yes, with the scheme ntlm."},
		"hosts":                      {model.Branch(model.Quick()), "Answer: same ID=true, same BIOS ID=true."},
		"a replica with its own IDs": {model.Branch(model.Quick()).With(model.ReplicaWithOwnIDs), "Answer: same ID=false, same BIOS ID=false."},
	} {
		virtual.Run(t, name, func(t *testing.T) {
			l, c := startLab(t, lab.Options{Spec: tt.spec, Scheme: config.NTLM})
			vm := tt.spec.Cluster + "/" + tt.spec.VMs[0].Name
			s := open(t, c, Options{ChangeVM: vm, Confirm: vm})
			s.computer = "mes01"
			r := s.Run(t.Context(), ignore)
			text := r.Text()
			if r.Count(Fails) > 0 || !strings.Contains(text, tt.want) || strings.Contains(text, string(hidden)) {
				t.Errorf("want no failure, nothing hidden, and %q:\n%s", tt.want, text)
			}
			for _, name := range append(promised(t), "end_process") {
				if got := results(r, name); name != "own_machine" && !slices.Equal(got, []Result{Holds}) {
					t.Errorf("%s: %v, want that it holds", name, got)
				}
			}
			if lines := clusterWords.FindAllString(text, -1); lines != nil {
				t.Errorf("the report says %q", lines)
			}
			if n := l.Usage().ClusterQueries(); n > 0 {
				t.Errorf("%d queries for a cluster, want none", n)
			}
			names := regexp.MustCompile(`(?i)MES01|SQL1\d|HV1\d|SQLEXPRESS|plant|branch|hv-|example|sales|127\.\d+\.|\w:\\|\w{8}-\w{4}-\w{4}`)
			if found := names.FindAllString(text, -1); found != nil {
				t.Errorf("the report contains %q", found)
			}
		})
	}
}

// promised lists the assertions that the manual names for the trial on one machine.
func promised(t *testing.T) (names []string) {
	t.Helper()
	page, err := os.ReadFile("../../../docs/guides/test-your-cluster.md")
	_, section, found := strings.Cut(string(page), "### What this settles")
	if !found {
		t.Fatalf("the manual does not say what the trial settles: %v", err)
	}
	section, _, _ = strings.Cut(section, "\n## ")
	for _, m := range regexp.MustCompile("`([a-z_]+)`").FindAllStringSubmatch(section, -1) {
		names = append(names, m[1])
	}
	return names
}

func TestConformanceOfAllLayersInOneEntry(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	ostest.NeedDeadPorts(t)
	virtual.Test(t, func(t *testing.T) {
		spec := model.Default(model.Quick())
		spec.VMs[0].RunsOn = config.LayerWindows
		spec.VMs[1].RunsOn = config.LayerHost
		_, c := startLab(t, lab.Options{Spec: spec})
		r := open(t, c, Options{ChangeVM: "hv-lab/SQL02", Confirm: "hv-lab/SQL02"}).Run(t.Context(), ignore)
		for name, want := range map[string]Result{"uuid_order": Holds, "reads_before_command": Holds, "end_process": Holds, "live_migration": Unseen} {
			if got := results(r, name); !slices.Equal(got, []Result{want}) {
				t.Errorf("%s: %v, want %s", name, got, want)
			}
		}
	})
}

func TestNoCommandToAMachineThatIsNotAsListed(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		for _, tt := range []struct {
			layer           config.Layer
			addressOf, want string
		}{
			{config.LayerHost, "SQL01", "correct runs_on"},
			{config.LayerWindows, "SQL04", "SQL01"},
		} {
			l, c := startLab(t, lab.Options{})
			vm := c.Clusters[0].VirtualMachine("SQL01")
			vm.RunsOn = tt.layer
			vm.Guest.Address = c.Clusters[0].VirtualMachine(tt.addressOf).Guest.Address
			s := open(t, c, Options{ChangeVM: "hv-lab/SQL01", Confirm: "hv-lab/SQL01"})
			if f := s.change(t.Context(), Assertion{Change: endProcess}); f.Err == nil || !strings.Contains(f.Err.Error(), tt.want) {
				t.Errorf("%s: %+v, want an error with %q", tt.layer, f, tt.want)
			}
			if sent := l.Counters().VMs[tt.addressOf].Commands; len(sent) > 0 {
				t.Errorf("%s: commands %v, want none", tt.layer, sent)
			}
		}
	})
}

// fillTexts writes a name into every text of a value, also into fields that are added later.
func fillTexts(v reflect.Value) {
	switch v.Kind() {
	case reflect.String:
		v.SetString("PAYROLL")
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fillTexts(v.Index(0))
	case reflect.Struct:
		for n := range v.NumField() {
			fillTexts(v.Field(n))
		}
	default:
	}
}

func TestOnlyListedWordsOfADrillArePublished(t *testing.T) {
	t.Parallel()
	var report drill.Report
	fillTexts(reflect.ValueOf(&report).Elem())
	report.Trials = append(report.Trials, drill.Trial{
		Fault: "service-crash", Configuration: drill.SingleMachine, Outcome: "healed", Acts: drill.ByHypervigil,
		SQLDownSeconds: new(4.5), Acknowledged: new(70), Lost: new(0), Commands: []string{"Win32_Service.StartService"},
		Timeline: []drill.Moment{{AtSeconds: 1, Event: "guard G8", Detail: "hold: PAYROLL"}, {Event: "guard PAYROLL", Detail: "hold: x"}},
	})
	dir := t.TempDir()
	if err := report.Write(filepath.Join(dir, "report.json")); err != nil {
		t.Fatal(err)
	}
	lines, err := readDrill(dir)
	const want = `
DRILLS
  - <text> (<text>): result=<text> acts first=<text> failures=1 errors in the event log=1
  - service-crash (single-machine): result=healed acts first=hypervigil failures=0 errors in the event log=0
      transactions: 70 acknowledged, 0 of them lost
      SQL Server down: 4.50 s
      command: Win32_Service.StartService
      safety check G8 after 1.00 s: hold
`
	if got := (Report{Drills: lines}).Text(); err != nil || !strings.HasSuffix(got, want) {
		t.Errorf("report = %s, %v; want %s", got, err, want)
	}
}

func TestNamesThatLookLikeCodesAreHidden(t *testing.T) {
	t.Parallel()
	lines := explain(&wsman.TypeError{Class: wmi.BatchesClass("PAYROLL"), Property: "BatchRequestsPersec", Want: "a value"})
	lines = append(lines, faultText(&wsman.Fault{Subcode: "PAYROLL"}), string(number("10.1.2.3")))
	if text := strings.Join(lines, "\n"); strings.Contains(text, "PAYROLL") || strings.Contains(text, "10.1") {
		t.Errorf("published:\n%s", text)
	}
}
