package overview_test

import (
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// TestTheLedgerCannotBeWritten: nothing is decided, so nothing is healthy, being recovered or without need of an operator.
func TestTheLedgerCannotBeWritten(t *testing.T) {
	t.Parallel()
	w := healthy()
	w.breaks("SQL01", "MSSQLSERVER", evidence.Service, incident.Confirming)
	w.Unwritten = &incident.Unwritten{Since: now.Add(-10 * time.Minute), Why: "no space left on device: df -h /var/lib/hypervigil"}
	w.cluster(func(c *incident.Cluster) { c.Seen.At = now.Add(-10 * time.Minute) })
	o := overview.Of(w.State, now)
	if h := o.Headline; h.State != overview.NotReady || !h.NeedsOperator || h.Title != "Hypervigil cannot write its ledger" ||
		!strings.Contains(h.Text, "no space left on device: df -h /var/lib/hypervigil") {
		t.Errorf("headline = %+v", h)
	}
	if h := o.Hypervigil; h.State != overview.NotReady || !h.NeedsOperator || h.Recovery[overview.OnHold] != 4 {
		t.Errorf("Hypervigil = %+v, want it not ready, and all 4 VMs on hold", h)
	}
	if c := o.Causes[0]; !c.NeedsOperator || !strings.Contains(c.Text, "cannot write its ledger") {
		t.Errorf("cause = %+v, want that it needs an operator", c)
	}
	if c := o.Clusters[0]; c.State != overview.Unknown || !strings.HasPrefix(c.Text, "Not read since ") {
		t.Errorf("cluster = %s, %q; want it unknown", c.State, c.Text)
	}
}
