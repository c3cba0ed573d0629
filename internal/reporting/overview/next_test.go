package overview_test

import (
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

func TestAClusteredInstanceNeedsAnOperatorUnlessItFailsOver(t *testing.T) {
	t.Parallel()
	began := time.Date(2026, 3, 10, 13, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		reason string
		fault  evidence.Fault
		after  time.Duration
		want   overview.Actor
	}{
		{"failover_cluster_instance", evidence.Service, time.Minute, overview.Nobody},
		{"failover_cluster_instance", evidence.Hang, time.Minute, overview.Nobody},
		{"failover_cluster_instance", evidence.Service, 3 * time.Minute, overview.Operator},
		{"failover_cluster_instance", evidence.Guest, time.Minute, overview.Operator}, // no cluster restarts the guest
		{"availability_groups", evidence.Service, time.Minute, overview.Operator},     // nor a replica
	} {
		i := &incident.Incident{Subject: evidence.Subject{Fault: c.fault}, Phase: incident.Refused, Alert: incident.Alert{StartsAt: began}}
		i.Verdicts = []guard.Verdict{{Guard: "G11", Outcome: guard.Refuse, Reason: c.reason}}
		if got := overview.Next(i, began.Add(c.after)).Who; got != c.want {
			t.Errorf("%s of %s after %s: %s acts next, want %s", c.fault, c.reason, c.after, got, c.want)
		}
	}
}
