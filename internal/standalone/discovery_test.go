//go:build !race

package standalone

import (
	"flag"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
	"github.com/hypervigil/hypervigil/internal/test/support/proof"
)

// discover replaces hypervigil.yml with that of "serve NODE", and allows recovery. Even the policy observed acts, so that only discovery
// itself keeps commands from what it has found.
func (v *virtual) discover() {
	ostest.CacheDir(v.t)
	controls := must(config.Load(v.file)).Receiver.Controls
	check(v.t, os.Remove(v.file))
	node, credentials, err := v.lab.Discovery()
	check(v.t, err)
	o := Options{Slog: slog.New(slog.DiscardHandler)}
	o.ConfigFile = v.file
	check(v.t, Discover(v.t.Context(), o, Cluster{Node: node, Credentials: credentials}))
	v.replaceInFile("mode: observe).", "observe).")
	v.replaceInFile("mode: observe", "mode: act")
	v.replaceInFile("  controls: ", "  hold_off: 30s\n  approvers: [{name: ada, token_file: ./ada.token}]\n"+
		"  heartbeat: {url_file: ./heartbeat.url, alarm_url_file: ./alarm.url}\n  controls: ['"+strings.Join(controls, "', '")+"'] # ")
}

func (v *virtual) replaceInFile(old, with string) {
	v.t.Helper()
	text := string(must(os.ReadFile(v.file)))
	if !strings.Contains(text, old) {
		v.t.Fatalf("hypervigil.yml has no %q:\n%s", old, text)
	}
	v.write(filepath.Base(v.file), strings.ReplaceAll(text, old, with))
}

// changingSite has SQL01 on HV1, and SQL02 on HV2.
func changingSite() site {
	spec := model.Default(model.Quick())
	spec.VMs = spec.VMs[:2]
	return site{spec: spec, mode: config.Act, discovered: true}
}

func (v *virtual) cards(title string) []overview.Change {
	return slices.DeleteFunc(v.overview().Changes, func(c overview.Change) bool { return !strings.Contains(c.Title, title) })
}

// follows makes a change, and expects one card in time, with hypervigil.yml unchanged.
func (v *virtual) follows(limit time.Duration, title string, changes ...model.Change) {
	v.t.Helper()
	file := string(must(os.ReadFile(v.file)))
	began := time.Now()
	for _, c := range changes {
		check(v.t, v.lab.Change(c))
	}
	v.within(limit, title, func() bool { return len(v.cards(title)) == 1 })
	v.t.Logf("%s: after %s", title, time.Since(began))
	if _, status := v.command("hypervigil status --all"); !strings.Contains(status, title) || !strings.Contains(v.get("/"), title) {
		v.t.Errorf("status or the console lacks %q: %s", title, status)
	}
	if string(must(os.ReadFile(v.file))) != file {
		v.t.Error("hypervigil.yml has changed")
	}
}

// onlyAnnounced expects one mail for each title and no other, no urgent page, and no command.
func (v *virtual) onlyAnnounced(titles ...string) {
	v.t.Helper()
	v.onlyAnnouncedBeside(func(string) bool { return false }, titles...)
}

// onlyAnnouncedBeside is onlyAnnounced, but accepts the mails and pages whose subject is allowed.
func (v *virtual) onlyAnnouncedBeside(allowed func(subject string) bool, titles ...string) {
	v.t.Helper()
	var subjects []string
	for _, m := range v.mail.Mailbox() {
		if !allowed(m.Subject) {
			subjects = append(subjects, m.Subject)
		}
		v.t.Logf("%v %s\n%s", m.To, m.Subject, m.Text)
	}
	unannounced := func(title string) bool { return strings.Count(strings.Join(subjects, "\n"), title) != 1 }
	if len(subjects) != len(titles) || slices.ContainsFunc(titles, unannounced) {
		v.t.Errorf("mails:\n%s\nwant: %q", strings.Join(subjects, "\n"), titles)
	}
	if slices.ContainsFunc(v.sent(), func(p page) bool { return p.urgent() && !allowed(p.Annotations["summary"]) }) {
		v.t.Errorf("pages: %s", describe(v.sent(), firstStart))
	}
	for name, vm := range v.lab.Counters().VMs {
		if len(vm.Commands) > 0 {
			v.t.Errorf("%s got commands: %v", name, vm.Commands)
		}
	}
}

// adoptAll runs the command of the cards as it is printed.
func (v *virtual) adoptAll() {
	v.t.Helper()
	v.replaceInFile("observed: {mode: act}", "observed: {mode: observe}")
	code, output := v.command(overview.UpdateCommand(v.overview().Changes))
	check(v.t, v.Reload())
	time.Sleep(time.Second)
	if left := v.overview().Changes; code != 0 || overview.UpdateCommand(left) != "" {
		v.t.Errorf("exit status %d: %s\nleft: %+v", code, output, left)
	}
}

var longDiscovery = flag.Bool("long-discovery", false, "wait for late warnings in the stories of discovery")

// lateWarnings is longer than the alerts about blocked recovery and missing data take.
const lateWarnings = 12 * time.Minute

func renameBoth(vm, to string) []model.Change {
	return []model.Change{{Kind: model.RenameVM, VM: vm, To: to}, {Kind: model.RenameRole, VM: vm, To: to}}
}

func TestDiscoveryFollowsVMs(t *testing.T) {
	proof.Need(t)
	changingSite().play(t, func(v *virtual) {
		v.follows(20*time.Second, "SQL01 is now ERP-DB", renameBoth("SQL01", "ERP-DB")...)
		v.follows(40*time.Second, "SQL02 has left the cluster", model.Change{Kind: model.RemoveVM, VM: "SQL02"})
		if h := v.overview().Headline; h.State == overview.Healthy && strings.Contains(h.Text, "No action needed") {
			v.t.Errorf("headline above a warning: %s", h.Text)
		}
		v.follows(40*time.Second, "SQL07 is new", model.Change{Kind: model.AddVM, VM: "SQL07"})
		v.follows(20*time.Second, "SQL07 is now CRM", renameBoth("SQL07", "CRM")...)
		v.follows(20*time.Minute, `SQL01\DEV is new`, model.Change{Kind: model.AddInstance, VM: "SQL01", Instance: "DEV"})
		time.Sleep(time.Minute)
		v.stop()
		v.start()
		time.Sleep(warmUp)
		v.onlyAnnounced("SQL01 is now ERP-DB", "SQL02 has left the cluster", "SQL07 is new", "SQL07 is now CRM", `SQL01\DEV is new`)

		must(v.lab.Inject(model.Request{Fault: model.ServiceCrash, VM: "SQL07"}))
		must(v.lab.Inject(model.Request{Fault: model.ServiceCrash, VM: "SQL01", Instance: "DEV"}))
		v.within(3*time.Minute, "both crashes page", func() bool { return len(v.sent("HypervigilClusterChanged")) >= 2 })
		if v.commandsTo("SQL07")+v.commandsTo("SQL01") > 0 {
			v.t.Error("something that was only found got a command")
		}
		v.adoptAll()
		listed := must(config.LoadFrom(v.file, os.ReadFile)).Clusters[0]
		if listed.VirtualMachine("SQL01").Policy != config.StandardPolicy || listed.VirtualMachine("SQL07").Policy != config.ObservedPolicy {
			v.t.Errorf("wrong policies:\n%s", must(os.ReadFile(v.file)))
		}
	})
}

func TestDiscoveryFollowsNodesAndAddresses(t *testing.T) {
	proof.Need(t)
	s := changingSite()
	s.spec.VMs[0].Instances = []string{config.DefaultInstance, "OLD"}
	s.play(t, func(v *virtual) {
		var titles []string
		step := func(title string, c model.Change) {
			v.follows(90*time.Second, title, c)
			titles = append(titles, title)
			time.Sleep(40 * time.Second)
		}
		step("Node HV4 has joined", model.Change{Kind: model.AddNode, Node: "HV4"})
		step("Node HV3 is now HV9", model.Change{Kind: model.RenameNode, Node: "HV3", To: "HV9"})
		step("Node HV1 has left", model.Change{Kind: model.RemoveNode, Node: "HV1"})
		step("Node HV2 has the new address", model.Change{Kind: model.NewAddress, Node: "HV2"})
		step(`SQL01\OLD is no longer installed`, model.Change{Kind: model.RemoveInstance, VM: "SQL01", Instance: "OLD"})
		step("SQL01 has the new address", model.Change{Kind: model.NewAddress, VM: "SQL01"})
		step("SQL02 has a new ID", model.Change{Kind: model.RestoreVM, VM: "SQL02"})
		time.Sleep(time.Minute) // a guest rejects logins for a moment after its boot, and the next try is a minute later
		if *longDiscovery {
			time.Sleep(lateWarnings)
		}
		// The restored VM boots, and its host reports that under an ID that nobody knows yet. A probe may find its services down before
		// the guest has reported the boot. Hypervigil must not repair that VM, so it calls an operator. The phase of the scrapes decides,
		// and Prometheus derives it from the name of this computer.
		bootOfSQL02 := func(subject string) bool {
			return strings.Contains(subject, "SQL02") && strings.Contains(subject, "Recovery is blocked (VM identity)")
		}
		v.onlyAnnouncedBeside(bootOfSQL02, titles...)
		if blind := v.get("/prometheus/api/v1/query?query=probe_collector_success==0"); strings.Contains(blind, "hv-lab/SQL01/MSSQLSERVER") {
			v.t.Errorf("a collector fails after the reloads: %s", blind)
		}
		if o := v.overview(); !o.AllHealthy() || o.Hypervigil.Recovery["act"] != 1 {
			v.t.Errorf("want all healthy, and recovery only for SQL01: %+v, %+v", o.Headline, o.Hypervigil)
		}
		v.adoptAll()
	})
}

func TestDiscoveryKeepsARenamedVMProtected(t *testing.T) {
	changingSite().play(t, func(v *virtual) {
		v.replaceInFile("  hold_off:", "  never_touch: [hv-lab/SCVMM SQL02 Resources]\n  hold_off:")
		check(v.t, v.Reload())
		v.follows(20*time.Second, "role of SQL02 is now Payroll", model.Change{Kind: model.RenameRole, VM: "SQL02", To: "Payroll"})
		for _, c := range renameBoth("SQL01", "ERP-DB") {
			check(v.t, v.lab.Change(c))
		}
		must(v.lab.Inject(model.Request{Fault: model.ServiceCrash, VM: "SQL01"})) // before Hypervigil knows the new names
		v.within(time.Minute, "SQL01 is started", func() bool { return v.commandsTo("SQL01") > 0 })
		time.Sleep(time.Minute)
		if slices.ContainsFunc(v.sent(), page.urgent) {
			v.t.Errorf("pages: %s", describe(v.sent(), firstStart))
		}
		must(v.lab.Inject(model.Request{Fault: model.ServiceCrash, VM: "SQL02"}))
		v.within(time.Minute, "SQL02 is refused", func() bool { return strings.Contains(v.get("/api/v1/incidents"), "never-touch list") })
	})
}

func TestDiscoveryKeepsAFaultOverADamagedFile(t *testing.T) {
	proof.Need(t)
	changingSite().play(t, func(v *virtual) {
		v.follows(40*time.Second, "SQL07 is new", model.Change{Kind: model.AddVM, VM: "SQL07"})
		time.Sleep(time.Minute)
		crash := v.cause(model.ServiceCrash, "SQL07")
		v.within(5*time.Minute, "a page", func() bool { return len(crash.pages()) > 0 })
		time.Sleep(time.Minute)
		before := len(v.mail.Mailbox())
		damage := func() {
			check(v.t, os.WriteFile(must(config.Load(v.file)).FoundFile(), []byte("clusters: {hv-"), 0o600))
		}

		damage()
		check(v.t, v.Reload())
		time.Sleep(6 * time.Minute)
		v.stop()
		damage()
		v.start()
		time.Sleep(6 * time.Minute)
		for _, m := range v.mail.Mailbox()[before:] {
			v.t.Errorf("another mail: %s", m.Subject)
		}
		crash.pagedOnce("SQL07")
	})
}

func TestAChangeOfAFoundInstanceNeedsAReload(t *testing.T) {
	t.Parallel()
	with := func(server config.SQLServer) []any {
		server.Found = true
		vms := []*config.VirtualMachine{{SQLServers: []*config.SQLServer{&server}}}
		return changesOf(&config.Config{Clusters: []*config.Cluster{{Name: "c", Discovery: &config.Discovery{}, VirtualMachines: vms}}}, "c")
	}
	for _, next := range []config.SQLServer{{Address: "a:2"}, {Address: "a:1", Encrypt: config.Strict}} {
		if reflect.DeepEqual(with(config.SQLServer{Address: "a:1"}), with(next)) {
			t.Errorf("no reload for %+v", next)
		}
	}
}
