package overview_test

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// TestBriefSaysWhatHappensNext, in the words of a page.
func TestBriefSaysWhatHappensNext(t *testing.T) {
	t.Parallel()
	cool := guard.Verdict{Guard: "G14", Name: "cool-down", Outcome: guard.Hold, Until: now.Add(20 * time.Minute)}
	pause := guard.Verdict{Guard: "G21", Name: "pause and maintenance", Outcome: guard.Refuse}
	observe := guard.Verdict{Guard: "G22", Name: "mode", Outcome: guard.Refuse}
	for name, tt := range map[string]struct {
		i    incident.Incident
		want overview.Brief
	}{
		"a cool-down":   {incident.Incident{Phase: incident.Waiting, Checks: incident.Checks{Verdicts: []guard.Verdict{cool}}}, overview.Brief{Next: "Recovery waits", Until: cool.Until, Check: "cool-down"}},
		"an approval":   {incident.Incident{Phase: incident.Proposed, Operators: incident.Operators{Offer: &incident.Offer{}}}, overview.Brief{Next: "Recovery waits for your approval"}},
		"mode observe":  {incident.Incident{Phase: incident.Reported}, overview.Brief{Next: "Hypervigil only reports it"}},
		"it is blocked": {incident.Incident{Phase: incident.Refused, Checks: incident.Checks{Verdicts: []guard.Verdict{pause}}}, overview.Brief{Next: "Recovery is blocked", Check: "pause and maintenance"}},
		"a wait after which nothing follows": {
			incident.Incident{Phase: incident.Waiting, Checks: incident.Checks{Verdicts: []guard.Verdict{cool, observe}}},
			overview.Brief{Next: "Hypervigil only reports it"},
		},
		"a command did not help": {
			incident.Incident{Phase: incident.Escalated, Execution: incident.Execution{Commands: []incident.CommandRecord{{Issued: now}}}}, overview.Brief{Next: "Automatic recovery did not help"},
		},
	} {
		tt.i.Fault, tt.want.Symptom = evidence.Guest, "guest OS does not respond"
		if diff := cmp.Diff(tt.want, overview.BriefOf(&tt.i, now)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

// TestNoAdviceWhileTheClusterMovesTheVM, and none is lost because an approved action has to wait.
func TestNoAdviceWhileTheClusterMovesTheVM(t *testing.T) {
	t.Parallel()
	first := guard.Verdict{Guard: "G12", Outcome: guard.Hold, Reason: "cluster_first", Unblock: "recover the VM yourself"}
	i := incident.Incident{Phase: incident.Waiting, Checks: incident.Checks{Verdicts: []guard.Verdict{first}, Plan: []string{"Start-ClusterGroup"}}}
	if a := overview.Advise(&i); a.Hint.Text != "" || a.Commands != nil {
		t.Errorf("while the cluster acts: %+v, want no advice", a)
	}
	i.Verdicts = []guard.Verdict{{Guard: "G14", Outcome: guard.Hold, Unblock: "recover the VM yourself"}}
	i.Approvals = []incident.Approval{{Approval: guard.Approval{By: "ada"}}}
	if a := overview.Advise(&i); a.Hint.Text == "" || len(a.Commands) != 1 {
		t.Errorf("while an approved action waits: %+v, want the commands", a)
	}
}
