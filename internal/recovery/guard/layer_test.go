package guard_test

import (
	"regexp"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// copyOn lets a host report a copy of the VM.
func copyOn(host string, state wmi.VMState, part wmi.ReplicaPart) func(*evidence.Snapshot) {
	return func(r *evidence.Snapshot) {
		r.Copies[host] = known([]wmi.VirtualMachine{{ID: "vm-1", Host: host, State: state, Replication: part}})
	}
}

func silentHost(host string) func(*evidence.Snapshot) {
	return func(r *evidence.Snapshot) { r.Copies[host] = lost[[]wmi.VirtualMachine](dial.TCPTimeout) }
}

// on moves an input to a layer without a cluster. On hosts, HV1 runs the VM and HV2 has its replica.
func on(layer config.Layer, in guard.Input, changes ...func(*guard.Input)) guard.Input {
	in.RunsOn, in.Info = layer, wmi.Info{}
	in.Hosts = []string{"HV1", "HV2"}
	for _, r := range in.Snapshots {
		r.Views, r.Monitoring = nil, evidence.Reading[wmi.HeartbeatMonitoring]{}
		if layer == config.LayerWindows {
			r.Host, in.Owners, in.Samples = evidence.Reading[wmi.VirtualMachine]{}, nil, 0
			continue
		}
		r.GuestHost = known("HV1")
		r.Copies = evidence.HostLists{}
		copyOn("HV1", wmi.VMRunning, wmi.ReplicationOriginal)(r)
		copyOn("HV2", wmi.VMOff, wmi.ReplicationReplica)(r)
	}
	for _, change := range changes {
		change(&in)
	}
	return in
}

func TestACrashIsRecoveredWithoutACluster(t *testing.T) {
	t.Parallel()
	start := remedy.Command{Method: remedy.StartService, Service: "MSSQLSERVER"}
	for _, layer := range []config.Layer{config.LayerHost, config.LayerWindows} {
		in := on(layer, passing())
		if v, stop := guard.Decide(append(guard.Evaluate(in), guard.Revalidate(in, start, "HV1"))); stop {
			t.Errorf("%s: %+v, want nothing that stops", layer, v)
		}
		for _, f := range guard.Needs(&in) {
			if !layer.Has(f.Layer()) {
				t.Errorf("%s: the guards need the reading %s", layer, f)
			}
		}
		in.RunsOn = config.LayerCluster
		if v := says(t, "G19", in); v.Reason != "no_view" {
			t.Errorf("the readings of %s in a cluster: %+v, want no_view", layer, v)
		}
	}
}

func TestNoVerdictNamesAMissingCluster(t *testing.T) {
	t.Parallel()
	banned := regexp.MustCompile(`(?i)cluster|\brole|\bnode|quorum`)
	unread := func(in *guard.Input) {
		in.Snapshots, in.Identity, in.Samples = []*evidence.Snapshot{{}}, evidence.Identity{}, 0
	}
	byHand := func(in *guard.Input) { in.ByHand, in.MaxMode = &guard.ByHand{}, config.Propose }
	for _, layer := range []config.Layer{config.LayerHost, config.LayerWindows} {
		for fault, ladder := range config.DefaultPolicy().On(layer).Ladders {
			for _, change := range []func(*guard.Input){func(*guard.Input) {}, unread, byHand} {
				in := on(layer, passing(), change)
				in.Subject.Fault, in.Rung = evidence.Fault(fault), remedy.Rung(ladder[0])
				for _, v := range append(guard.Evaluate(in), guard.Readiness(in)...) {
					if text := v.Name + ": " + v.Detail + "; " + v.Unblock; banned.MatchString(text) {
						t.Errorf("%s, %s: %s %s", layer, fault, v.Guard, text)
					}
				}
			}
		}
	}
}

func TestVerdictsWithoutACluster(t *testing.T) {
	t.Parallel()
	const host, other = config.LayerHost, config.LayerWindows
	twice := each(copyOn("HV2", wmi.VMRunning, wmi.ReplicationFailedOver))
	replica := each(copyOn("HV1", wmi.VMRunning, wmi.ReplicationReplica))
	off := each(copyOn("HV1", wmi.VMOff, ""))
	failedOver := each(copyOn("HV2", wmi.VMOff, wmi.ReplicationFailedOver))
	ranTwice := func(in *guard.Input) { in.RanTwiceOn = in.Hosts }
	notAsked := func(r *evidence.Snapshot) { delete(r.Copies, "HV2") }
	unlisted := func(in *guard.Input) { in.Hosts = in.Hosts[:1] }
	seen := func(d time.Duration) func(*guard.Input) {
		return latest(func(r *evidence.Snapshot) { r.ProcessSeen = d })
	}
	uuid := func(id string) func(*guard.Input) {
		return func(in *guard.Input) { in.Identity.Binding.ProductUUID = id }
	}
	own := latest(func(r *evidence.Snapshot) { r.Self.Value.Shares = []string{"this receiver"} })
	threeOfMany := latest(func(r *evidence.Snapshot) {
		r.StormCheck.Value.Watched[0].Sick, r.StormCheck.Value.Watched[1].Sick, r.StormCheck.Value.Unlisted = true, true, 20
	})
	for name, c := range map[string]struct {
		in            guard.Input
		guard, reason string // no reason: it passes
	}{
		"two copies run":                         {on(host, passing(), twice), "G19", "runs_twice"},
		"the second copy's host fails one query": {on(host, passing(), twice, latest(silentHost("HV2"))), "G19", "runs_twice"},
		"the other copy was failed over":         {on(host, passing(), failedOver), "G19", "runs_twice"},
		"that happens at the last moment":        {on(host, passing(), failedOver), "G9", "runs_twice"},
		"the other copy is paused":               {on(host, passing(), each(copyOn("HV2", wmi.VMPaused, ""))), "G19", "runs_twice"},
		"the other copy is saved":                {on(host, passing(), each(copyOn("HV2", wmi.VMSaved, ""))), "G19", ""},
		"the second copy's host stays silent":    {on(host, passing(), ranTwice, each(silentHost("HV2"))), "G19", "partner_silent"},
		"the second copy was shut down":          {on(host, passing(), ranTwice), "G19", ""},
		"the partner was not asked":              {on(host, passing(), beforeReset(notAsked)), "G9", "partner_silent"},
		"a replica runs":                         {on(host, passing(), replica), "G19", "replica"},
		"a replica was failed over":              {on(host, passing(), each(copyOn("HV1", wmi.VMRunning, wmi.ReplicationFailedOver))), "G19", ""},
		"the VM is off":                          {on(host, passing(), off), "G19", "vm_state"},
		"its host is silent":                     {on(host, passing(), latest(silentHost("HV1"))), "G19", "owner_silent"},
		"a start while the partner is silent":    {on(host, passing(), each(silentHost("HV2"))), "G19", ""},
		"a reset while the partner is silent":    {on(host, passing(), beforeReset(silentHost("HV2"))), "G19", "partner_silent"},
		"a reset beside a replica at rest":       {on(host, passing(), beforeReset(func(*evidence.Snapshot) {})), "G19", ""},
		"the replica's host is not listed":       {on(host, passing(), unlisted, beforeReset(notAsked)), "G19", "partner_unseen"},
		"a start without the replica's host":     {on(host, passing(), unlisted, each(notAsked)), "G19", ""},
		"only a namesake is at rest":             {on(host, passing(), beforeReset(copyOn("HV2", wmi.VMOff, ""))), "G19", "partner_unseen"},
		"the replica is gone at the last moment": {on(host, passing(), unlisted, beforeReset(notAsked)), "G9", "partner_unseen"},
		"a reset without replication": {
			on(host, passing(), each(copyOn("HV1", wmi.VMRunning, "")), beforeReset(silentHost("HV2"))), "G19", "",
		},
		"a second copy at the last moment":     {on(host, passing(), twice), "G9", "runs_twice"},
		"a failover at the last moment":        {on(host, passing(), twice, off), "G9", "moved"},
		"a silent partner at the last moment":  {on(host, passing(), beforeReset(silentHost("HV2"))), "G9", "partner_silent"},
		"nothing delays a reset":               {on(host, evident(evidence.Guest), func(in *guard.Input) { in.Rung = remedy.ResetVM }), "G11", ""},
		"a process that was just seen":         {on(other, evident(evidence.Hang), seen(59*time.Second)), "G8", "starting"},
		"a process that was seen for a minute": {on(other, evident(evidence.Hang), seen(time.Minute)), "G8", ""},
		"a hang without a host":                {on(other, ending(remedy.RestartService, evidence.Hang)), "G35", "storage_unknown"},
		"a hang with a host":                   {on(host, ending(remedy.RestartService, evidence.Hang)), "G35", ""},
		"a hang that the policy allows": {on(other, ending(remedy.RestartService, evidence.Hang), func(in *guard.Input) {
			in.Policy.Rungs = map[string]config.Mode{config.RungRestartService: config.Act}
		}), "G35", ""},
		"three of many beside a working VM": {on(host, passing(), threeOfMany), "G17", ""},
		"any three machines":                {on(other, passing(), threeOfMany), "G17", "storm"},
		"another UUID":                      {on(other, passing(), uuid("00000000-0000-1031-8054-b4c04f4b4d31")), "G33", "other_machine"},
		"a placeholder UUID":                {on(other, passing(), uuid("FFFFFFFF-FFFF-FFFF-FFFF-FFFFFFFFFFFF")), "G33", ""},
		"a changed runs_on":                 {on(other, passing(), func(in *guard.Input) { in.Names.RunsOn = other }), "G33", "configuration_changed"},
		"the listed ID is that of the lost original": {on(host, passing(), func(in *guard.Input) {
			in.ListedID = "vm-0"
			in.Identity.Binding = in.Identity.Binding.After(evidence.Binding{VMID: "vm-0", Partners: []string{"vm-1"}})
		}), "G33", ""},
		"the listed ID is that of a replaced VM": {on(host, passing(), func(in *guard.Input) {
			in.ListedID = "vm-0"
			in.Identity.Binding = in.Identity.Binding.After(evidence.Binding{VMID: "vm-0"})
		}), "G33", "other_id"},
		"the machine is a drained node": {on(other, passing(), func(in *guard.Input) {
			in.DrainedNodes = map[string]time.Time{in.Subject.VM.Name: {}}
		}), "G21", "maintenance"},
		"a service on Hypervigil's machine": {on(other, passing(), own), "G18", ""},
		"Hypervigil's service depends on it": {on(other, passing(), own, func(in *guard.Input) {
			in.Identity.Baseline["MSSQLSERVER"] = evidence.Baseline{Depending: []string{"Hypervigil"}}
		}), "G18", "own_machine"},
	} {
		v := guard.Revalidate(c.in, remedy.Command{Method: remedy.ResetSystem}, "HV1")
		if c.guard != "G9" {
			v = says(t, c.guard, c.in)
		}
		if v.Reason != c.reason || v.Stops() != (c.reason != "") {
			t.Errorf("%s: %s = %s %q (%s), want the reason %q", name, c.guard, v.Outcome, v.Reason, v.Detail, c.reason)
		}
	}
}

func TestOnlyTheOwnHostFailsTheTiming(t *testing.T) {
	t.Parallel()
	for host, fails := range map[string]bool{"HV1": true, "HV2": false} {
		full := on(config.LayerHost, passing(), each(silentHost(host))).Snapshots[0]
		snap := &evidence.Snapshot{Host: full.Host, Copies: full.Copies}
		timing := guard.Time(snap, remedy.Command{Method: remedy.ResetSystem}, "HV1")
		if (timing.Failure == dial.TCPTimeout) != fails || snap.Silent() {
			t.Errorf("no list from %s: %+v, further queries skipped: %t", host, timing, snap.Silent())
		}
	}
}

func TestTheGuestNamesItsHostWhileAnotherIsSilent(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		part   wmi.ReplicaPart
		named  evidence.Reading[string]
		reason string
	}{
		"the replica answers":                {wmi.ReplicationFailedOver, known("hv1"), ""},
		"the hidden original answers":        {wmi.ReplicationFailedOver, known("HV2"), "runs_twice"},
		"the hidden replica answers":         {wmi.ReplicationOriginal, known("HV2"), "runs_twice"},
		"the original of a restored VM does": {"", known("HV2"), "runs_twice"},
		"no Data Exchange":                   {wmi.ReplicationOriginal, known(""), "unreadable"},
		"no right":                           {"", lost[string](dial.Permission), "unreadable"},
		"no Data Exchange, and no replica":   {"", known(""), ""},
	} {
		in := on(config.LayerHost, passing(), each(silentHost("HV2")), each(copyOn("HV1", wmi.VMRunning, c.part)))
		each(func(r *evidence.Snapshot) { r.GuestHost = c.named })(&in)
		start := remedy.Command{Method: remedy.StartService, Service: in.Service}
		for _, v := range []guard.Verdict{says(t, "G19", in), guard.Revalidate(in, start, "HV1")} {
			if v.Reason != c.reason {
				t.Errorf("%s: %+v, want the reason %q", name, v, c.reason)
			}
		}
	}
}

func TestAReplicatedVMOfAClusterIsRestartedOnlyWithApproval(t *testing.T) {
	t.Parallel()
	const replicating = 3
	for name, c := range map[string]struct {
		rung   remedy.Rung
		states []uint16
		reason string
	}{
		"a reset":                {remedy.ResetVM, []uint16{replicating}, "partner_unseen"},
		"a start of the role":    {remedy.StartGroup, []uint16{replicating}, "partner_unseen"},
		"replication is off":     {remedy.ResetVM, []uint16{wmi.ReplicationDisabled}, ""},
		"there is no replica":    {remedy.ResetVM, nil, ""},
		"a start of the service": {remedy.RestartService, []uint16{replicating}, ""},
	} {
		in := passing()
		in.Rung = c.rung
		each(func(r *evidence.Snapshot) { r.Activity = known(wmi.Activity{Replica: c.states}) })(&in)
		if v := says(t, "G19", in); v.Reason != c.reason || v.Stops() != (v.Outcome == guard.Propose) {
			t.Errorf("%s: %+v, want the reason %q", name, v, c.reason)
		}
	}
}

func TestTheLastAnswerAboutReplicationCountsForALostHost(t *testing.T) {
	t.Parallel()
	for _, replicated := range []bool{false, true} {
		in := passing()
		in.Rung = remedy.StartGroup
		in.WasReplicated = replicated
		each(func(r *evidence.Snapshot) { r.Activity = lost[wmi.Activity](dial.TCPTimeout) })(&in)
		if v := says(t, "G19", in); (v.Reason == "partner_unseen") != replicated {
			t.Errorf("replicated: %t, but %+v", replicated, v)
		}
	}
}
