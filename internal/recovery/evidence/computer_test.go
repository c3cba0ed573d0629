package evidence

import (
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
)

func TestWithoutAHostTheComputerMustStayTheSame(t *testing.T) {
	t.Parallel()
	var before Identity
	for n, step := range []struct {
		address, answers string
		refused          bool
	}{
		{"a", "FIRST", false},
		{"a", "STRANGER", true},
		{"a", "", false},
		{"a", "STRANGER", true},
		{"a", "first", false},
		{"b", "SECOND", false},
		{"b", "ERP", false},
		{"b", "SECOND", true},
	} {
		names := Names{Guest: step.address, RunsOn: config.LayerWindows}
		proof := Identity{VM: VM{Name: "erp"}, Binding: Binding{ComputerName: step.answers, Names: names}}.Following(before)
		if (len(proof.Missing) > 0) != step.refused {
			t.Errorf("step %d, %+v: %q", n, step, proof.Missing)
		}
		proof.At = time.Unix(1, 0)
		before = proof
	}
}
