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

// TestARetryAlsoFreesTheExporter: the exporter holds a rejected password back too, until the receiver says that it works again.
func TestARetryAlsoFreesTheExporter(t *testing.T) {
	proof.Need(t)
	inVirtualTime(t, cluster(model.Fault{}), config.Act, nil, func(v *virtual) {
		refused := func() bool {
			return strings.Contains(v.get("/prometheus/api/v1/alerts"), "HypervigilCredentialRefused")
		}
		fault := must(v.lab.Inject(model.Request{Fault: model.MonitorPassword, VM: "SQL01"}))
		v.within(5*time.Minute, "the alert", refused)
		time.Sleep(time.Minute)
		v.lab.Heal(fault.ID)

		if code, out := v.command("hypervigil retry sql-monitor"); code != 0 {
			v.t.Fatalf("retry: exit status %d: %s", code, out)
		}
		v.within(5*time.Minute, "the end of the alert", func() bool { return !refused() })
	})
}
