package console_test

import (
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

func TestTheFirstPageShowsAvailabilityGroups(t *testing.T) {
	t.Parallel()
	b, id := newBrowser(t), evidence.VM{Cluster: "hv-cl1", Name: "SQL01"}
	s := *b.state.Load()
	vm, _ := s.VMs.Get(id)
	vm.Identity.Baseline = map[string]evidence.Baseline{"MSSQLSERVER": {Groups: []evidence.AvailabilityGroup{{Name: "AG1"}}}}
	s.VMs = s.VMs.With(id, vm)
	b.state.Store(&s)
	b.alerts.Store(&overview.Alerts{At: time.Now(), Firing: []overview.Alert{
		{VM: evidence.VM{Cluster: "hv-cl1"}, Group: "AG1", Name: "AvailabilityGroupDisconnected", Severity: "warning"},
	}})
	const want = `Availability group <b>AG1</b> on SQL01</span> <span class="s warn">Replica disconnected</span>`
	if page := b.send("GET", "/", nil).Body.String(); !strings.Contains(page, want) {
		t.Errorf("the page lacks %q:\n%s", want, page)
	}
}
