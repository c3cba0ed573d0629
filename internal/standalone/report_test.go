//go:build !race

package standalone

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/reporting/report"
	"github.com/hypervigil/hypervigil/internal/test/support/proof"
	"github.com/hypervigil/hypervigil/internal/test/support/yamlmerge"
)

// TestFollowingTheAdviceOfTheReport sets its lines in the file that "serve NODE" wrote, and causes the same faults again.
func TestFollowingTheAdviceOfTheReport(t *testing.T) {
	proof.Need(t)
	spec := model.Default(model.Paper())
	spec.VMs = spec.VMs[:4] // SQL02 and SQL04 share a host
	spec.VMs[2].Instances = spec.VMs[2].Instances[:1]
	observe := func(v *virtual, _ *Options) { v.replaceInFile("mode: act", "mode: observe") }
	site{spec: spec, mode: config.Observe, discovered: true, flags: observe}.play(t, func(v *virtual) {
		observed := func(fault, vm string, lasts time.Duration) {
			e := v.cause(fault, vm)
			e.staysUntouched(lasts)
			v.lab.Heal(e.fault.ID)
			time.Sleep(90 * time.Second)
		}
		observed(model.SQLHang, "SQL03", 80*time.Second)
		for _, vm := range []string{"SQL01", "SQL02", "SQL04"} {
			observed(model.ServiceCrash, vm, 30*time.Second)
		}
		time.Sleep(90 * time.Second)
		var r report.Report // not from monthlyReport, which loses the indentation of the lines
		check(v.t, json.Unmarshal([]byte(v.get("/api/v1/report")), &r))
		if r.Advice[0].Verdict != report.Allow || r.Advice[1].Verdict != report.AskFirst {
			v.t.Fatalf("want to allow crashes and to ask about hangs: %s", v.succeeds("hypervigil report"))
		}
		v.write(filepath.Base(v.file), yamlmerge.Set(v.t, string(must(os.ReadFile(v.file))), r.Config))
		v.succeeds("hypervigil reload")

		v.cause(model.ServiceCrash, "SQL01")
		v.within(time.Minute, "the crash is repaired", func() bool { return v.commandsTo("SQL01") > 0 })
		time.Sleep(30 * time.Second)
		v.cause(model.SQLHang, "SQL03").staysUntouched(90 * time.Second)
		_, explained := v.command("hypervigil explain SQL03")
		approve := regexp.MustCompile(` approve \S+ --plan \w+`).FindString(explained)
		if approve == "" || !strings.Contains(explained, "at_most.hang") {
			v.t.Fatalf("the hang asks nobody: %s", explained)
		}
		v.succeeds("hypervigil" + approve)
		_, status := v.command("hypervigil status")
		if !strings.Contains(status, "Recovery was approved by ada.") || strings.Contains(status, "Act now") {
			t.Errorf("status still calls an operator after the approval: %s", status)
		}
		v.within(time.Minute, "the approved plan runs", func() bool { return v.commandsTo("SQL03") > 0 })
		time.Sleep(time.Minute)

		v.cause(model.HostPowerOff, "SQL02")
		time.Sleep(2 * time.Minute)
		r = v.monthlyReport()
		if len(r.Events) != 7 || r.Events[6].Title != "A Hyper-V host failed" || len(r.Events[6].Affected) != 2 {
			t.Errorf("want seven events, the last a dead host with two SQL Servers: %s", v.succeeds("hypervigil report"))
		}
	})
}
