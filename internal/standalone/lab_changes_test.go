//go:build !race

package standalone

import (
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/test/support/proof"
)

// TestDiscoverSeesEachChangeOfTheLab makes the changes while the program has its connections open.
func TestDiscoverSeesEachChangeOfTheLab(t *testing.T) {
	proof.Need(t)
	steps := []struct {
		change      model.Change
		comes, goes string
	}{
		{model.Change{Kind: model.AddVM, VM: "SQL07"}, "name: SQL07", ""},
		{model.Change{Kind: model.RenameVM, VM: "SQL01", To: "ERP-DB"}, "ERP-DB", ""},
		{model.Change{Kind: model.RenameRole, VM: "SQL01", To: "ERP role"}, "ERP role", ""},
		{model.Change{Kind: model.RemoveRole, VM: "SQL07"}, "", "name: SQL07"},
		{model.Change{Kind: model.AddRole, VM: "SQL07"}, "name: SQL07", ""},
		{model.Change{Kind: model.AddInstance, VM: "SQL07", Instance: "SALES"}, "SALES", ""},
		{model.Change{Kind: model.RenameInstance, VM: "SQL03", Instance: "REPORTING", To: "STOCK"}, "STOCK", "REPORTING"},
		{model.Change{Kind: model.RemoveInstance, VM: "SQL07", Instance: "SALES"}, "", "SALES"},
		{model.Change{Kind: model.AddInstance, VM: "SQL07", Instance: "SALES"}, "SALES", ""},
		{model.Change{Kind: model.RestoreVM, VM: "SQL02"}, "A0000007", "A0000002"},
		{model.Change{Kind: model.NewAddress, VM: "SQL04"}, "127.1.1.108", "127.1.1.104"},
		{model.Change{Kind: model.RemoveVM, VM: "SQL03"}, "", "SQL03"},
		{model.Change{Kind: model.AddVM, VM: "SQL03"}, "A0000009", ""},
		{model.Change{Kind: model.AddNode, Node: "HV4"}, "HV4", ""},
		{model.Change{Kind: model.NewAddress, Node: "HV4"}, "127.1.0.15", "127.1.0.14"},
		{model.Change{Kind: model.RenameNode, Node: "HV2", To: "HV9"}, "HV9", "HV2"},
		{model.Change{Kind: model.RemoveNode, Node: "HV3"}, "", "HV3"},
		{model.Change{Kind: model.NewPassword, Account: "hv-reader", To: "another"}, "rejected", "name: SQL07"},
	}
	site{spec: model.Default(model.Quick()), mode: config.Observe, installed: true}.play(t, func(v *virtual) {
		node, credentials, err := v.lab.Discovery()
		check(t, err)
		discover := "hypervigil discover --node " + node + " --credentials '" + credentials + "'"
		_, before := v.command(discover)
		for _, step := range steps {
			check(t, v.lab.Change(step.change))
			time.Sleep(15 * time.Second)
			_, after := v.command(discover)
			came := strings.Contains(after, step.comes) && !strings.Contains(before, step.comes)
			went := strings.Contains(before, step.goes) && !strings.Contains(after, step.goes)
			if came != (step.comes != "") || went != (step.goes != "") {
				t.Fatalf("%+v: want %q in place of %q\nbefore: %s\nafter: %s", step.change, step.comes, step.goes, before, after)
			}
			before = after
		}
	})
}
