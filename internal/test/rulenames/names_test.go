package rulenames

import (
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/hypervigil/hypervigil/internal/test/support/rulestest"
	"github.com/hypervigil/hypervigil/rules"
)

func TestEveryNameInTheRulesIsExported(t *testing.T) {
	t.Parallel()
	text, err := rules.Generate(rules.Standard)
	if err != nil {
		t.Fatal(err)
	}
	var set struct {
		Groups []struct {
			Rules []struct{ Record, Alert, Expr string }
		}
	}
	if err := yaml.Unmarshal(text, &set); err != nil {
		t.Fatal(err)
	}
	known, recorded, checked := rulestest.Load(t, root), rulestest.Recordings(t, text), 0
	for _, g := range set.Groups {
		for _, r := range g.Rules {
			checked++
			for _, wrong := range known.Check(r.Expr, recorded) {
				t.Errorf("%s%s: %s", r.Record, r.Alert, wrong)
			}
		}
	}
	if checked == 0 {
		t.Error("there are no rules")
	}
}
