//go:build !race

package standalone

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
)

// TestARenamedVMKeepsItsLimits follows the runbook HypervigilVMUnknown. SQL01 only observes, SQL02 may be recovered, and SQL03 is in
// never_touch. Each case crashes only two of them, because three would be a storm.
func TestARenamedVMKeepsItsLimits(t *testing.T) {
	spec := model.Default(model.Quick())
	spec.VMs = spec.VMs[:3]
	spec.VMs[2].Instances = []string{config.DefaultInstance}
	threeVMs := site{spec: spec, mode: config.Act, installed: true}

	t.Run("in a file without IDs", func(t *testing.T) {
		threeVMs.play(t, func(v *virtual) {
			v.limitRecovery()
			v.renameAll()
			v.crashUnrecovered("SQL03", "never-touch list")
			v.crashUnrecovered("SQL01", "mode observe")
		})
	})
	t.Run("in a file with IDs", func(t *testing.T) {
		threeVMs.play(t, func(v *virtual) {
			v.limitRecovery()
			v.updateFile()
			v.renameAll()
			v.crashUnrecovered("SQL03", "never-touch list")
			must(v.lab.Inject(model.Request{Fault: model.ServiceCrash, VM: "SQL02"}))
			v.within(5*time.Minute, "SQL02 restarted", func() bool {
				return strings.Contains(v.get("/api/v1/incidents"), "Recovered by Hypervigil: restart_service")
			})
		})
	})
}

// limitRecovery lets SQL01 only observe, and puts SQL03 into never_touch.
func (v *virtual) limitRecovery() {
	v.editFile("policy: standard", "policy: quiet")
	v.editFile("  approvers:", "    quiet: {mode: observe}\n  never_touch: [hv-lab/SQL03]\n  approvers:")
	v.reloadOverHTTP(http.StatusOK)
}

// updateFile writes the names and IDs of the VMs into hypervigil.yml, and reloads it.
func (v *virtual) updateFile() {
	ostest.CacheDir(v.t)
	v.t.Log(v.succeeds("hypervigil discover --update '" + v.file + "' --write"))
	v.reloadOverHTTP(http.StatusOK)
	v.within(3*time.Minute, "ready with the new file", func() bool { return strings.HasPrefix(v.get("/-/ready"), "ready") })
}

// renameAll renames each VM with its role, and updates the file.
func (v *virtual) renameAll() {
	v.lab.With(func(m *model.Model) {
		for _, vm := range m.VMs {
			m.Rename(vm, "ERP-"+vm.Name, "Role of ERP-"+vm.Name)
		}
	})
	v.updateFile()
}

// crashUnrecovered crashes a VM's SQL Server, and waits until Hypervigil has left it to an operator, with the reason.
func (v *virtual) crashUnrecovered(vm, reason string) {
	v.t.Helper()
	must(v.lab.Inject(model.Request{Fault: model.ServiceCrash, VM: vm}))
	v.within(3*time.Minute, "a decision about "+vm, func() bool {
		if v.commandsTo(vm) > 0 {
			v.t.Fatalf("%s got commands: %v", vm, v.lab.Counters().VMs[vm].Commands)
		}
		type entry struct{ VM, State, Summary string }
		var answer struct{ Incidents []entry }
		check(v.t, json.Unmarshal([]byte(v.get("/api/v1/incidents")), &answer))
		return slices.ContainsFunc(answer.Incidents, func(i entry) bool {
			decided := i.State == "told" || i.State == "refused"
			return i.VM == vm && decided && strings.Contains(i.Summary, reason)
		})
	})
}
