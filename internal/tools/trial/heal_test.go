package main

import (
	"encoding/json"
	"testing"

	"github.com/hypervigil/hypervigil/internal/setup/drill"
)

func TestOnlyARecoveryByHypervigilPasses(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		trials []drill.Trial
		passes bool
	}{
		"healed":           {[]drill.Trial{{Outcome: "healed", Acts: drill.ByHypervigil}}, true},
		"healed by others": {[]drill.Trial{{Outcome: "healed"}}, false},
		"the start failed": {[]drill.Trial{{Outcome: "escalated", Acts: drill.ByHypervigil}}, false},
		"no trial":         {nil, false},
	} {
		report, err := json.Marshal(drill.Report{Trials: c.trials})
		if err != nil {
			t.Fatal(err)
		}
		if err := healedByHypervigil(report); (err == nil) != c.passes {
			t.Errorf("%s: %v, want that it passes: %t", name, err, c.passes)
		}
	}
}
