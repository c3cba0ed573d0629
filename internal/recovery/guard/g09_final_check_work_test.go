package guard_test

import (
	"slices"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

type logins = map[string]evidence.Reading[evidence.Login]

// aboutToEnd is the final check before a VM with a hung SQL Server is reset or moved.
func aboutToEnd() guard.Input {
	in := passing()
	in.Subject.Fault = evidence.Hang
	in.Rung = remedy.ResetVM
	in.Planned = now.Add(-time.Second)
	latest(func(r *evidence.Snapshot) {
		r.Host.Value.Host = "HV1"
		r.Host.Value.HealthState = 5
		r.Host.Value.OperationalStatus = []uint16{2}
		r.Diagnostics = silent()
		r.Service.Value.State = wmi.ServiceRunning
	})(&in)
	return in
}

// bWorks has an instance B that accepts logins, and an approval for one reason about one instance.
func bWorks(instance, reason string) func(*guard.Input) {
	return func(in *guard.Input) {
		in.Instances = []string{in.Subject.Instance, "B"}
		in.Proposed = []guard.Verdict{{Guard: "G34", Reason: reason, Instances: []guard.InstanceReason{{Instance: instance, Reason: reason}}}}
		latest(func(r *evidence.Snapshot) { r.Siblings = logins{"B": known(evidence.Login{Up: true})} })(in)
	}
}

func TestWhatTheFinalCheckFindsBeforeAVMEnds(t *testing.T) {
	t.Parallel()
	commands := []remedy.Command{
		{Method: remedy.ResetSystem, VMID: "vm-1", Node: "HV1"},
		{Method: remedy.MoveGroup, How: remedy.Shutdown, From: "HV1", To: "HV2", Node: "HV1"},
	}
	for name, test := range map[string]struct {
		change func(*guard.Input)
		reason string // empty: the command may leave
	}{
		"nothing": {func(*guard.Input) {}, ""},
		"health reports have resumed": {
			latest(func(r *evidence.Snapshot) { r.Diagnostics = known(evidence.Diagnostics{Received: now}) }), "speaks",
		},
		"the guest answers, but not about a setup": {
			latest(func(r *evidence.Snapshot) { r.Setup = lost[[]wmi.Process](dial.QueryTimeout) }), "unreadable",
		},
		"a backup was read before the decision, and reported after it": {func(in *guard.Input) {
			backup := evidence.Reading[evidence.Work]{At: now.Add(-2 * time.Second), Value: evidence.Work{Backup: true}}
			in.VMStats.Work = map[string]evidence.Reading[evidence.Work]{in.Subject.Instance: backup}
		}, "work_began"},
		"B works, as approved":                  {bWorks("B", "sibling_healthy"), ""},
		"B works, and the approval is about C":  {bWorks("C", "sibling_healthy"), "sibling_healthy"},
		"B works, and was silent when approved": {bWorks("B", "no_witness"), "sibling_healthy"},
	} {
		for _, cmd := range commands {
			in := aboutToEnd()
			test.change(&in)
			if v := guard.Revalidate(in, cmd, "HV1"); v.Reason != test.reason {
				t.Errorf("%s, before %s: %s %q (%s), want %q", name, cmd.Method, v.Outcome, v.Reason, v.Detail, test.reason)
			}
		}
	}
}

func TestAnApprovalNamesEachInstanceThatWorks(t *testing.T) {
	t.Parallel()
	in := ending(remedy.ResetVM, evidence.Hang)
	in.Instances = []string{in.Subject.Instance, "B", "C"}
	up := known(evidence.Login{Up: true})
	latest(func(r *evidence.Snapshot) { r.Siblings = logins{"B": up, "C": up} })(&in)
	want := []string{"G34 sibling_healthy", "G34 sibling_healthy B", "G34 sibling_healthy C"}
	if got := says(t, "G34", in).Asks(); !slices.Equal(got, want) {
		t.Errorf("the approval has to cover %q, want %q", got, want)
	}
}
