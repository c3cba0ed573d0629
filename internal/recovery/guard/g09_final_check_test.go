package guard_test

import (
	"testing"

	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

func TestAfterAFailedProofOnlyStoppedServicesAreStarted(t *testing.T) {
	t.Parallel()
	contradicted, incomplete := passing(), passing()
	contradicted.Identity.Differs = []string{"the guest is another VM"}
	incomplete.Identity.Missing = []string{"the guest does not answer"}
	for _, in := range []guard.Input{contradicted, incomplete} {
		for _, c := range []struct {
			method remedy.Method
			begun  bool
			reason string
		}{
			{remedy.StartService, false, "configuration_changed"},
			{remedy.TerminateProcess, true, "configuration_changed"},
			{remedy.StartService, true, ""},
		} {
			in.Begun = c.begun
			if v := guard.Revalidate(in, remedy.Command{Method: c.method, Service: in.Service}, "HV1"); v.Reason != c.reason {
				t.Errorf("%v, %+v: %+v", in.Identity.Problems(), c, v)
			}
		}
	}
}
