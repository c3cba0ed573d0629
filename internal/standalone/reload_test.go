//go:build !race

package standalone

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/test/support/proof"
)

// editFile replaces the first match of a pattern in hypervigil.yml.
func (v *virtual) editFile(pattern, with string) {
	v.t.Helper()
	text := string(must(os.ReadFile(v.file)))
	at := regexp.MustCompile(pattern).FindStringIndex(text)
	if at == nil {
		v.t.Fatalf("hypervigil.yml has no %s:\n%s", pattern, text)
	}
	v.write(filepath.Base(v.file), text[:at[0]]+with+text[at[1]:])
}

func (v *virtual) unlist(vm string) { v.editFile(`      - name: `+vm+`\n(        .*\n)*`, "") }

// reloadOverHTTP returns the answer, which must have the status.
func (v *virtual) reloadOverHTTP(status int) string {
	v.t.Helper()
	w := httptest.NewRecorder()
	v.web.ServeHTTP(w, httptest.NewRequest(http.MethodPost, v.url+"/-/reload", nil))
	if w.Code != status {
		v.t.Fatalf("reload: %d %s, want %d", w.Code, w.Body, status)
	}
	return w.Body.String()
}

// staysQuiet fails if an alert fires or a page is sent, from the end of a first wait until the end of a second. Pages count from now.
func (v *virtual) staysQuiet(after, lasting time.Duration) {
	v.t.Helper()
	began := time.Now()
	before := len(v.sent())
	for time.Sleep(after); time.Since(began) < after+lasting; time.Sleep(10 * time.Second) {
		for _, a := range must(v.alerting().alertmanager.Snapshot()).Alerts {
			if !a.Resolved() && a.Name() != "Watchdog" && a.Labels["severity"] != "info" {
				v.t.Fatalf("after %s: %s fires", time.Since(began), a.Labels)
			}
		}
	}
	if pages := v.sent()[before:]; len(pages) > 0 {
		v.t.Errorf("pages: %s", describe(pages, began))
	}
}

func (v *virtual) commandsTo(vm string) int { return len(v.lab.Counters().VMs[vm].Commands) }

// TestWhatIsNoLongerListedEndsAtOnce removes things whose alerts fire, and which have engaged the storm brake.
func TestWhatIsNoLongerListedEndsAtOnce(t *testing.T) {
	proof.Need(t)
	spec := model.Default(model.Quick()).Serving("SQL03", "W3SVC")
	inVirtualTime(t, spec, config.Act, nil, func(v *virtual) {
		for _, vm := range []string{"SQL01", "SQL02", "SQL04"} {
			must(v.lab.Inject(model.Request{Fault: model.ServiceCrash, VM: vm}))
		}
		time.Sleep(20 * time.Second)
		for _, vm := range []string{"SQL01", "SQL02", "SQL04"} {
			check(t, v.lab.Change(model.Change{Kind: model.RemoveVM, VM: vm}))
			v.unlist(vm)
		}
		check(t, v.lab.Change(model.Change{Kind: model.RemoveInstance, VM: "SQL03", Instance: "REPORTING"}))
		check(t, v.lab.Change(model.Change{Kind: model.RemoveNode, Node: "HV2"}))
		must(v.lab.Inject(model.Request{Fault: model.WebStop, VM: "SQL03"}))
		v.editFile(`.*instance: REPORTING.*\n`, "")
		v.editFile(`.*name: HV2.*\n`, "")
		v.editFile(`.*services:\n.*W3SVC.*\n`, "")
		time.Sleep(3 * time.Minute)
		if len(v.sent()) == 0 || !strings.Contains(v.get("/metrics"), `hypervigil_storm_brake_engaged{cluster="hv-lab"} 1`) {
			t.Fatal("want pages and a storm before the reload")
		}
		v.reloadOverHTTP(http.StatusOK)
		time.Sleep(time.Second)
		removed := regexp.MustCompile(`.{0,200}(SQL0[124]|REPORTING|W3SVC).{0,100}`)
		for _, a := range must(v.alerting().alertmanager.Snapshot()).Alerts {
			if !a.Resolved() && removed.MatchString(a.Labels.String()) {
				t.Errorf("a second after the reload, %s fires", a.Labels)
			}
		}
		o := v.overview()
		shown := string(must(json.Marshal([]any{o.Causes, o.Hypervigil, o.Clusters})))
		metrics := v.get("/metrics")
		if left := removed.FindString(shown + v.get("/api/v1/rescues") + metrics); left != "" {
			t.Errorf("still shown: %s", left)
		}
		if !strings.Contains(metrics, `hypervigil_storm_brake_engaged{cluster="hv-lab"} 0`) {
			t.Error("the storm brake still holds")
		}
		v.staysQuiet(80*time.Second, 2*time.Minute) // alerts about the whole cluster end as usual
		must(v.lab.Inject(model.Request{Fault: model.ServiceCrash, VM: "SQL03"}))
		v.within(20*time.Second, "SQL03 is recovered", func() bool { return v.commandsTo("SQL03") > 0 })
	})
}

func twoVMs() model.Spec {
	spec := model.Default(model.Quick())
	spec.VMs = spec.VMs[:2]
	return spec
}

// TestAClusterThatIsRemovedDuringARestartEnds: the alerts of the last run are restored, and the history has its series.
func TestAClusterThatIsRemovedDuringARestartEnds(t *testing.T) {
	proof.Need(t)
	const silent = "  - {name: old, reader: winrm-reader, operator: winrm-operator, guest_operator: guest-operator, " +
		"nodes: [{name: OLD1, addresses: ['127.0.0.1:1']}], virtual_machines: [{name: SQL09, " +
		"sql_servers: [{instance: MSSQLSERVER, address: '127.0.0.1:2', credential: sql-monitor}]}]}\n"
	inVirtualTime(t, twoVMs(), config.Act, nil, func(v *virtual) {
		v.editFile("standalone: true", silent+"standalone: true")
		v.reloadOverHTTP(http.StatusOK)
		v.within(5*time.Minute, "a page about the silent cluster", func() bool { return len(v.sent()) > 0 })
		v.stop()
		v.editFile(`.*name: old.*\n`, "")
		v.start()
		v.staysQuiet(time.Minute, 90*time.Second)
	})
}

// TestASeparatePrometheusDoesNotPageForARemovedVM reloads only the exporter, so that the rules see all series.
func TestASeparatePrometheusDoesNotPageForARemovedVM(t *testing.T) {
	proof.Need(t)
	inVirtualTime(t, twoVMs(), config.Act, nil, func(v *virtual) {
		v.unlist("SQL02")
		check(t, v.exporter.Reload())
		v.staysQuiet(0, 3*time.Minute)
		// Whether a failed scrape pages depends on its moment, so none may fail.
		failed := v.get(config.PrometheusPath + "/api/v1/query?query=" + url.QueryEscape(`min(min_over_time(up{vm="SQL02"}[4m]))`))
		if !strings.Contains(failed, `,"1"]`) {
			t.Errorf("scrapes have failed: %s", failed)
		}
	})
}

func TestAnEditAppliesToWhatHasBegun(t *testing.T) {
	proof.Need(t)
	inVirtualTime(t, twoVMs(), config.Observe, nil, func(v *virtual) {
		edit := func(pattern, with string) string {
			v.editFile(pattern, with)
			return v.reloadOverHTTP(http.StatusOK)
		}
		becomes := func(state string) {
			t.Helper()
			v.within(15*time.Second, "the incident is "+state, func() bool {
				var answer struct{ Incidents []struct{ State string } }
				check(t, json.Unmarshal([]byte(v.get("/api/v1/incidents")), &answer))
				return len(answer.Incidents) == 1 && answer.Incidents[0].State == state
			})
		}
		must(v.lab.Inject(model.Request{Fault: model.ServiceCrash, VM: "SQL01"}))
		becomes("told")
		edit("mode: observe", "mode: propose")
		becomes("proposed")
		edit("  policies:", "  never_touch: [hv-lab/SQL01]\n  policies:")
		becomes("refused")
		edit("  never_touch.*", "  maintenance_windows: [{name: w, cluster: hv-lab, day: every day, start: '12:00', end: '18:00', location: UTC}]")
		edit("mode: propose", "mode: act")
		becomes("waiting")

		// The role is renamed while SQL Server is down.
		check(t, v.lab.Change(model.Change{Kind: model.RenameRole, VM: "SQL01", To: "ERP"}))
		edit("- name: SQL01", "- name: SQL01\n        group: ERP")
		time.Sleep(10 * time.Second)
		if v.commandsTo("SQL01") > 0 {
			t.Fatal("the window did not stay with the machine")
		}
		v.lab.With(func(m *model.Model) { m.Spec.Profile.ServiceStart = 20 * time.Second })
		edit("'18:00'", "'13:00'")
		v.within(10*time.Second, "a command after the window", func() bool { return v.commandsTo("SQL01") > 0 })
		if answer := edit("mode: act", "mode: observe"); !strings.Contains(answer, "restart_service on hv-lab/SQL01 has begun") {
			t.Errorf("the reload does not name the running action: %s", answer)
		}

		v.editFile("standalone: true", "standalone: true\nhistory: {keep: 9d}")
		answer := v.reloadOverHTTP(http.StatusInternalServerError)
		if len(v.log.with("configuration not reloaded", "needs a restart")) != 1 {
			t.Errorf("not logged once: %s", answer)
		}
	})
}

func TestAReloadSaysWhichServersCanGetCommands(t *testing.T) {
	spec := model.Default(model.Quick())
	spec.VMs = spec.VMs[:3]
	inVirtualTime(t, spec, config.Observe, nil, func(v *virtual) {
		const alone, approved = "can now send commands by itself to: ", "can now send commands after an approval to: "
		v.editFile("mode: observe", "mode: act")
		v.editFile("  hold_off:", "  never_touch: [hv-lab/SQL02]\n  hold_off:")
		contains(v.t, v.succeeds("hypervigil reload"), alone+"hv-lab/SQL01, hv-lab/SQL03.")

		v.editFile("  policies:\n", "  policies:\n    careful: {mode: propose}\n")
		if got := v.succeeds("hypervigil reload"); strings.Contains(got, alone) {
			v.t.Errorf("no server has another mode, got: %s", got)
		}
		v.substitute(`(?s)(name: SQL03\n.*?policy:) \w+`, "$1 careful")
		contains(v.t, v.succeeds("hypervigil reload"), alone+"hv-lab/SQL01.", approved+"hv-lab/SQL03.")

		v.editFile("- name: hv-lab\n", "- name: hv-lab\n    mode: observe\n")
		contains(v.t, v.succeeds("hypervigil reload"), "No server can get commands now.")
	})
}
