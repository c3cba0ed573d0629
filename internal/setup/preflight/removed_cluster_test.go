package preflight

import (
	"testing"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

func TestAVMOfARemovedClusterIsNotEvaluated(t *testing.T) {
	t.Parallel()
	s := &stepper{checks: &checks{config: &config.Config{}}}
	if s.canEvaluate(evidence.VM{Cluster: "removed", Name: "SQL01"}) {
		t.Error("it is evaluated")
	}
}
