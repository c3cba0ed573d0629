package ctl_test

import (
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
	"github.com/hypervigil/hypervigil/internal/ui/ctl"
)

func TestNoCommandOffersAPlanWhoseNodeHasDied(t *testing.T) {
	t.Parallel()
	const id, kill = "c.SQL01.hang", "Stop-Process -Id 4711"
	now := time.Now()
	for lostNode, wantPlan := range map[string]bool{"HV1": false, "HV2": true} {
		vms := []*config.VirtualMachine{{Name: "SQL01", Policy: "p"}}
		s := incident.New(&config.Config{
			Clusters: []*config.Cluster{{Name: "c", VirtualMachines: vms}}, Receiver: config.Receiver{Policies: map[string]*config.Policy{"p": {}}},
		}, now)
		cluster := s.Clusters["c"]
		cluster.Owners = map[string][]guard.Ownership{"SQL01": {{Node: "HV1"}}}
		cluster.Seen.Lost = map[string]time.Time{lostNode: now}
		s.Clusters["c"] = cluster
		i := incident.Incident{ID: id, Phase: incident.Proposed}
		i.Subject = evidence.Subject{VM: evidence.VM{Cluster: "c", Name: "SQL01"}, Instance: "MSSQLSERVER", Fault: evidence.Hang}
		i.Ladder = []remedy.Rung{remedy.RestartService}
		i.Plan = []string{kill}
		i.Offer = &incident.Offer{Rung: remedy.RestartService, Commands: []remedy.Command{{Cmdlet: kill}}}
		i.Snapshots = []*evidence.Snapshot{{Started: now.Add(-time.Minute)}}
		s.Incidents = s.Incidents.With(i)
		url := consoleOf(t, &s)
		for _, command := range []string{"explain SQL01", "explain " + id, "incidents " + id} {
			var out strings.Builder
			ctl.Run(t.Context(), strings.Fields(command+" --receiver.url "+url), &out, &out)
			showsPlan := strings.Contains(out.String(), kill)
			saysWhyNot := strings.Contains(out.String(), "stopped answering")
			if showsPlan != wantPlan || saysWhyNot == wantPlan {
				t.Errorf("%s after the loss of %s: want the plan: %t\n%s", command, lostNode, wantPlan, &out)
			}
		}
	}
}
