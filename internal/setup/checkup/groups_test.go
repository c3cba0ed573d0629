package checkup_test

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/setup/checkup"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// TestAvailabilityGroups: each fault is one finding, although both replicas report it. Healthy groups have none, even after a failover.
func TestAvailabilityGroups(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	virtual.Test(t, func(t *testing.T) {
		faults := []model.Request{
			{Fault: model.GroupOffline},
			{Fault: model.ListenerOffline},
			{Fault: model.ReplicaFault, Component: model.ReplicaDisconnected},
			{Fault: model.ReplicaFault, Component: model.ReplicaSuspended},
			{Fault: model.ReplicaFault, Component: model.ReplicaStuck},
			{Fault: model.ReplicaFault, Component: model.ReplicaBehind},
			{Fault: model.ReplicaFault, Component: model.ReplicaUnready},
			{Fault: model.GroupFailover},
			{Fault: model.ReplicaFault, Component: model.ReplicaNotJoined},
			{Fault: model.ReplicaFault, Component: model.ReplicaRedoBlocked},
		}
		spec := cluster(3, 2*len(faults))
		for n := range faults {
			faults[n].VM = spec.VMs[2*n].Name
			spec.AvailabilityGroups = append(spec.AvailabilityGroups, model.AvailabilityGroup{
				Name: "ag" + strconv.Itoa(n+1), Replicas: []string{faults[n].VM + "/MSSQLSERVER", spec.VMs[2*n+1].Name + "/MSSQLSERVER"},
			})
		}
		l, o := start(t, spec)
		if r := run(t, o); len(r.Findings)+len(r.Unread) > 0 {
			t.Errorf("healthy groups: findings %q, not checked %q, want none", short(r.Findings), short(r.Unread))
		}
		for _, f := range faults {
			if _, err := l.Inject(f); err != nil {
				t.Fatal(err)
			}
		}
		r := run(t, o)
		if diff := cmp.Diff([]string{
			"now AvailabilityGroupNoPrimary: hv-lab: ag1",
			"now AvailabilityGroupListenerDown: hv-lab: ag2",
			"soon ReplicaDisconnected: SQL06: ag3",
			"soon ReplicaSuspended: SQL08: sales",
			"soon ReplicaNotSynchronizing: SQL10: ag5",
			"soon ReplicaBehind: SQL12: ag6 (15 min), SQL20: ag10",
			"soon AvailabilityGroupNotJoined: SQL18: sales: ag9",
			"soon ReplicaNotReady: SQL14: ag7",
		}, short(r.Findings)); diff != "" {
			t.Fatalf("findings (-want +got):\n%s", diff)
		}
		// The primary reports the suspended database too, but resuming it there would change nothing.
		commands := slices.DeleteFunc(r.Findings[3].Fix, func(s checkup.Step) bool { return !strings.HasPrefix(s.Text, "ALTER") })
		if want := "ALTER DATABASE [sales] SET HADR RESUME;  -- SQL08"; len(commands) != 1 || commands[0].Text != want {
			t.Errorf("commands %+v, want %q", commands, want)
		}
		for _, f := range r.Findings {
			if !strings.Contains(f.Runbook, "/AvailabilityGroup") {
				t.Errorf("%s has the runbook %q", f.Check, f.Runbook)
			}
		}
	})
}
