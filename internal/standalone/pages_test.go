//go:build !race

package standalone

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/test/support/proof"
	"github.com/hypervigil/hypervigil/rules"
)

var everyFault = flag.Bool("every-fault", false, "count the pages for every fault of the lab in every situation")

// The situations in which a fault happens.
const (
	acting         = "act"
	observing      = "observe"
	noExporter     = "no-exporter"
	noPrometheus   = "no-prometheus"
	noAlertmanager = "no-alertmanager" // for the first two minutes, in the mode observe
)

// cluster has the durations of real machines, and only as much as a fault needs. Its victim is SQL01 on HV1.
func cluster(f model.Fault) model.Spec {
	profile := model.Paper()
	profile.Resiliency = 4 * time.Minute
	spec := model.Spec{Cluster: "hv-lab", Profile: profile, Nodes: []string{"HV1", "HV2", "HV3"}}
	if f.Name == model.Quarantine {
		spec = spec.In(must(model.EraNamed("today")))
	}
	add := func(name, node string) {
		spec.VMs = append(spec.VMs, model.VMSpec{Name: name, Group: name, Node: node, Instances: []string{"MSSQLSERVER"}})
	}
	add("SQL01", "HV1")
	switch {
	case f.Of == model.OfNode, f.Of == model.OfCluster:
		add("SQL02", "HV1")
		add("SQL03", "HV2")
	case f.Of == model.OfService:
		spec = spec.Serving("SQL01", "SQLSERVERAGENT", "W3SVC")
	case slices.Contains([]string{model.ReplicaFault, model.ListenerOffline, model.GroupOffline, model.GroupFailover}, f.Name):
		add("SQL02", "HV2")
		spec.AvailabilityGroups = []model.AvailabilityGroup{{Name: "AG1", Replicas: []string{"SQL01/MSSQLSERVER", "SQL02/MSSQLSERVER"}}}
	}
	return spec
}

// usualStories are those that run without -every-fault: each way to a page, and 41 different faults, by the situation in which they happen.
var usualStories = map[string][]string{
	acting: {
		model.ServiceCrash, model.VolumeLost, model.SQLHang, model.ServiceLogonFailure, model.GuestCrash, model.HostOSCrash,
		model.Partition, model.MonitorPassword, model.WebHang, model.GroupFailover, model.LiveMigration,
	},
	observing: {
		model.WebCrash, model.LANBoard, model.GuestHang, model.ServiceStop, model.SQLInternal, model.DatabaseSuspect,
		model.QuorumLost, model.VolumeFull, model.ListenerOffline, model.UpdateReboot, model.CertificateExpired,
	},
	noExporter: {
		model.ServiceCrash, model.SQLHangBusy, model.AgentCrash, model.HypervisorCrash, model.WitnessLost, model.GuestRestart,
	},
	noPrometheus: {
		model.HostPowerOff, model.WebStop, model.ClusterServiceStop, model.DatabaseReadOnly, model.Drain, model.ReplicaFault,
	},
	noAlertmanager: {
		model.ServiceCrash, model.LogFull, model.SQLError824, model.HostDisk, model.Quarantine, model.VolumeRedirected,
		model.GroupOffline, model.GuestStarved, model.GuestHang, model.GrayHost,
	},
}

// basicStories are those of usualStories that run without the tag proof too: a recovery, and a page in each situation.
var basicStories = map[string][]string{
	acting:         {model.ServiceCrash, model.SQLHang, model.ServiceLogonFailure},
	observing:      {model.GuestHang},
	noExporter:     {model.ServiceCrash},
	noPrometheus:   {model.WebStop},
	noAlertmanager: {model.ServiceCrash},
}

// TestOneFaultOnePage: an operator who is needed is paged once, within 2 min of the moment when Hypervigil knows it, and the first step
// helps. Nobody is called if the console needs nobody. A stopped exporter or Prometheus is a fault with a page of its own.
func TestOneFaultOnePage(t *testing.T) {
	for _, f := range model.Faults() {
		for _, situation := range []string{acting, observing, noExporter, noPrometheus, noAlertmanager} {
			if !*everyFault && !slices.Contains(usualStories[situation], f.Name) {
				continue
			}
			mode := config.Act
			if situation == observing || situation == noAlertmanager {
				mode = config.Observe
			}
			t.Run(f.Name+"/"+situation, func(t *testing.T) {
				if !slices.Contains(basicStories[situation], f.Name) {
					proof.Need(t)
				}
				inVirtualTime(t, cluster(f), mode, nil, func(v *virtual) { v.countPages(f, situation) })
			})
		}
	}
}

const pageWithin = 2 * time.Minute

func (v *virtual) countPages(f model.Fault, situation string) {
	t, began, own := v.t, time.Now(), ""
	earliest := began // at which a page can leave
	switch situation {
	case noExporter:
		v.exporterStopped.Store(true)
		own = "HypervigilExporterDown"
	case noPrometheus:
		v.stopPrometheus()
		own = rules.PrometheusDown
	case noAlertmanager:
		v.alertmanagerStopped.Store(true)
		earliest = began.Add(2 * time.Minute)
		time.AfterFunc(2*time.Minute, func() { v.alertmanagerStopped.Store(false) })
	}
	must(v.lab.Inject(model.Request{Fault: f.Name, VM: "SQL01"}))

	// The rules page for a lost guest or host after 7 min. Without them, each failure that the receiver sees needs an operator.
	lasts := 5 * time.Minute
	if own == "" && f.Of != model.OfService && (f.Of != model.OfInstance || f.Condition) {
		lasts = 9 * time.Minute
	}
	var known, lastKnown time.Time
	var step *page
	for time.Since(began) < lasts {
		time.Sleep(5 * time.Second)
		o := v.overview()
		if own == "" && o.Headline.NeedsOperator || own != "" && !o.AllHealthy() {
			known, lastKnown = cmp.Or(known, time.Now()), time.Now()
		} else if situation == noAlertmanager && time.Since(earliest) < pageWithin {
			known, lastKnown = time.Time{}, time.Time{} // the console needed an operator only for Alertmanager
		}
		if calls := urgent(v.sent(own)); step == nil && len(calls) > 0 {
			step = &calls[0]
			v.firstStep(*step)
		}
		quiet := own != "" || !strings.Contains(v.get("/prometheus/api/v1/alerts"), `"tell"`)
		if time.Since(began) > 3*time.Minute && o.AllHealthy() && quiet {
			break
		}
	}

	pages := v.sent(own)
	calls, delay := urgent(pages), "nobody is needed"
	if !known.IsZero() {
		delay = fmt.Sprintf("known after %.0f s", known.Sub(began).Seconds())
		known = slices.MaxFunc([]time.Time{known, earliest}, time.Time.Compare)
	}
	t.Logf("%s; %s", delay, describe(v.sent(), began))
	announced := f.Name == model.UpdateReboot // the guest gets half an hour
	switch {
	case len(calls) > 1, len(pages)-len(calls) > 1:
		t.Error("more than one page")
	case len(calls) == 1 && known.IsZero():
		t.Error("a page, although the console needs nobody")
	case len(calls) == 1 && calls[0].at.Sub(known) > pageWithin:
		t.Errorf("the page is later than %s", pageWithin)
	case len(calls) == 0 && lastKnown.Sub(known) > pageWithin && !announced:
		t.Error("no page")
	}
	if about := len(v.sent()) - len(pages); own != "" && (about != 1 || v.sent(rules.FaultUnreported)[0].at.Sub(began) > pageWithin) {
		t.Errorf("%d pages %s, want one within %s", about, own, pageWithin)
	}
	for _, p := range pages {
		if m := namedTime.FindStringSubmatch(p.Annotations["summary"]); m != nil && m[1] <= p.at.UTC().Format("15:04") {
			t.Errorf("a page at %s names a time that has passed: %s", p.at, p.Annotations["summary"])
		}
	}
}

var (
	namedTime = regexp.MustCompile(`until (\d\d:\d\d) UTC`)
	// ourCommand is one at the end of a description, and inRunbook one in a runbook's text.
	ourCommand = regexp.MustCompile(`: (hypervigil(ctl)? .+)$`)
	inRunbook  = regexp.MustCompile("(?s)What you can do\n+(?:Replace [^\n]*\n+)?1\\.[^\n]*(?:\n +[^\n]*)*?`(hypervigil [^`]+)`")
)

func urgent(pages []page) []page {
	return slices.DeleteFunc(slices.Clone(pages), func(p page) bool { return !p.urgent() })
}

// firstStep runs the command of a page, or else that of the first step of its runbook, if it is one of ours. One that shows something must
// show the fault. One that repairs must repair.
func (v *virtual) firstStep(p page) {
	m := ourCommand.FindStringSubmatch(p.Annotations["description"])
	if m == nil {
		runbook := must(os.ReadFile(filepath.Join("..", "..", "docs", "runbooks", p.Labels["alertname"]+".md")))
		if m = inRunbook.FindStringSubmatch(strings.ReplaceAll(string(runbook), "hv-cl1", "hv-lab")); m == nil {
			return
		}
	}
	line, repairs := strings.Replace(m[1], " --token-file FILE", "", 1), strings.Contains(m[1], " run ")
	if repairs {
		line += " --yes"
	}
	code, out := v.command(line)
	v.t.Logf("%s: %.300s", line, out)
	foundErrors := code == 1 && strings.HasSuffix(out, "preflight found errors") // that is how preflight shows a fault
	switch {
	case code == 1 && repairs && strings.Contains(out, "SQL01"):
		v.t.Logf("it has said why it does not help: %s", out)
		if strings.Contains(v.t.Name(), "/"+model.ServiceCrash+"/") {
			v.t.Error("the crash was not repaired")
		}
	case code == 1 && !foundErrors, code == 2:
		v.t.Errorf("%s: exit status %d: %s", line, code, out)
	case repairs:
		v.within(time.Minute, "healthy after "+line, func() bool { o := v.overview(); return o.AllHealthy() })
	case !strings.Contains(out, cmp.Or(p.Labels["vm"], p.Labels["cluster"])), strings.Contains(out, "No action needed"):
		v.t.Errorf("%s does not show the fault: %s", line, out)
	}
}

// TestNoSignOfPrometheus: Alertmanager goes on repeating the Watchdog, which must not count.
func TestNoSignOfPrometheus(t *testing.T) {
	proof.Need(t)
	inVirtualTime(t, cluster(model.Fault{}), config.Act, nil, func(v *virtual) {
		if code, out := v.command("hypervigil status"); code != 0 || !strings.Contains(out, "alerts arriving") {
			v.t.Fatalf("status before: %d, %s", code, out)
		}
		v.stopPrometheus()
		const want = "No sign of Prometheus since 13:01"
		v.within(time.Minute, want, func() bool { return strings.Contains(v.get("/"), want) })
		if code, out := v.command("hypervigil status"); code != 3 || !strings.HasPrefix(out, want) || strings.Contains(out, "alerts arriving") {
			v.t.Errorf("status: %d, %s", code, out)
		}
		if _, out := v.command("hypervigil explain SQL01"); !strings.Contains(out, want) || strings.Contains(out, "Hypervigil could recover") {
			v.t.Errorf("explain: %s", out)
		} else {
			v.t.Log(out)
		}
	})
}

// TestTheRulesComeBack: the receiver's own alert starts no recovery, and the rules do not page again for the same fault.
func TestTheRulesComeBack(t *testing.T) {
	proof.Need(t)
	inVirtualTime(t, cluster(model.Fault{}), config.Observe, nil, func(v *virtual) {
		v.exporterStopped.Store(true)
		crash := must(v.lab.Inject(model.Request{Fault: model.ServiceCrash, VM: "SQL01"}))
		v.within(3*time.Minute, "a page", func() bool { return len(v.sent("HypervigilExporterDown")) > 0 })
		if o := v.overview(); len(o.Causes) > 0 {
			v.t.Errorf("an incident without an alert of the rules: %+v", o.Causes)
		}
		v.exporterStopped.Store(false)
		time.Sleep(2 * time.Minute)
		if !strings.Contains(v.get("/prometheus/api/v1/alerts"), "SQLServerUnreachable") {
			v.t.Error("the rules have not noticed the fault")
		}
		v.lab.Heal(crash.ID)
		v.within(2*time.Minute, "no alert", func() bool { return len(v.overview().Alerts.Firing) == 0 })
		if pages := v.sent("HypervigilExporterDown"); len(pages) != 1 {
			v.t.Errorf("pages: %s", describe(pages, crash.At))
		}
	})
}

// TestTheExporterStopsDuringAnIncident: the alert of the rules ends, so that the incident waits in vain.
func TestTheExporterStopsDuringAnIncident(t *testing.T) {
	proof.Need(t)
	inVirtualTime(t, cluster(model.Fault{}), config.Act, nil, func(v *virtual) {
		must(v.lab.Inject(model.Request{Fault: model.GuestHang, VM: "SQL01"}))
		v.within(2*time.Minute, "an incident", func() bool { return len(v.overview().Causes) > 0 })
		v.exporterStopped.Store(true)
		v.within(3*time.Minute, "a page about SQL01", func() bool {
			return slices.ContainsFunc(urgent(v.sent()), func(p page) bool { return p.Labels["vm"] == "SQL01" })
		})
	})
}

func TestALostLedger(t *testing.T) {
	lose := func(dir string) {
		check(t, os.Mkdir(filepath.Join(dir, "data"), 0o700))
		check(t, os.WriteFile(filepath.Join(dir, "data", "ledger.db.head"), []byte(`{"sequence": 7, "hash": "ab"}`), 0o600))
	}
	inVirtualTime(t, cluster(model.Fault{}), config.Act, lose, func(v *virtual) {
		for _, line := range []string{"status", "status --output nagios", "explain SQL01", "pauses"} {
			code, out := v.command("hypervigil " + line)
			v.t.Logf("%s: %d: %s", line, code, out)
			want := map[string]int{"status": 3, "status --output nagios": 2}[line]
			if code != want || !strings.Contains(out, "ledger") || strings.Contains(out, "No action needed") || strings.Contains(out, "paused by") {
				v.t.Errorf("%s: exit status %d, want %d and words of its own", line, code, want)
			}
		}
		pages := v.sent()
		if len(pages) != 1 || pages[0].Labels["alertname"] != "HypervigilLedgerLost" || !pages[0].urgent() {
			v.t.Fatalf("pages: %s", describe(pages, time.Now()))
		}
		line := ourCommand.FindStringSubmatch(pages[0].Annotations["description"])[1]
		line = strings.Replace(line, "--token-file FILE", "--token-file '"+filepath.Join(v.dir, "ada.token")+"'", 1)
		if code, out := v.command(line); code != 0 {
			v.t.Fatalf("%s: %d, %s", line, code, out)
		}
		v.within(90*time.Second, "nothing needs an operator", func() bool { code, _ := v.command("hypervigil status"); return code == 0 })
	})
}
