package guard

import (
	"maps"
	"slices"
	"strings"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// Without a cluster, no quorum keeps a VM from running twice. So G19 and G9 ask every host for its copies of the VM.

const hostHelp = "look at Get-VM on each host; Hypervigil continues when exactly one of them runs the VM"

// machineState is G19.
func machineState(in *Input, snap *evidence.Snapshot) Verdict {
	check := config.ByLayer[func(*Input, *evidence.Snapshot) Verdict]{
		Cluster: clusterAndReplicaState, Host: hostState, Windows: guestAnswering,
	}
	return check.For(in.RunsOn)(in, snap)
}

// guestAnswering requires that the guest answers.
func guestAnswering(in *Input, snap *evidence.Snapshot) Verdict {
	if !snap.Guest.Known() {
		return hold(reasonGuestSilent, in.retrySoon(), "the guest does not answer: %s", snap.Guest.Why()).
			withHint("wait for the next check; if the guest still does not answer, check its WinRM service, firewall and network")
	}
	return pass("the guest answers")
}

// hostState is G19 for a VM on standalone hosts.
func hostState(in *Input, snap *evidence.Snapshot) Verdict {
	placed := in.runsOnlyOn(snap, in.lastOwner())
	guestCounts := snap.Guest.Known() && !placed.Stops()
	if v := in.guestRunsOn(snap, in.lastOwner()); v.Stops() && guestCounts {
		return v
	}
	if in.Rung.Kind() == config.OnService && !placed.Stops() {
		return mostRestrictive(guestAnswering(in, snap), in.otherCopiesRest(snap, in.lastOwner()), placed)
	}
	return mostRestrictive(in.otherCopiesRest(snap, in.lastOwner()), placed)
}

// lastOwner is the host of the VM in the newest sample; empty if there is none.
func (in *Input) lastOwner() string {
	if len(in.Owners) == 0 {
		return ""
	}
	return in.Owners[len(in.Owners)-1].Node
}

// runsOnlyOn passes if this host answers and runs the verified VM, which is no replica, and if no other copy is known to run.
func (in *Input) runsOnlyOn(snap *evidence.Snapshot, host string) Verdict {
	copies := in.lastAnswers(snap)
	running := copies.Running()
	if len(running) > 1 && !mutantIgnores("runs twice") {
		return hold("runs_twice", in.retrySoon(), "the VM runs twice, on %s and on %s", running[0].Host, running[1].Host).
			withHint("find out which copy has the newest data, and shut the other one down; if they only share a name, rename one")
	}
	list := snap.Copies[host]
	switch {
	case host == "":
		return hold("no_owner", in.retrySoon(), "no host has reported the VM yet").withHint(hostHelp)
	case !list.Known():
		return hold("owner_silent", in.retrySoon(), "host %s, which runs the VM, does not answer: %s", host, list.Why()).withHint(hostHelp)
	}
	n := slices.IndexFunc(list.Value, func(vm wmi.VirtualMachine) bool { return strings.EqualFold(vm.ID, in.Identity.Binding.VMID) })
	switch {
	case n < 0:
		return hold("no_owner", in.retrySoon(), "host %s does not have the verified VM", host).withHint(hostHelp)
	case list.Value[n].State != wmi.VMRunning && !mutantIgnores("not running"):
		return hold("vm_state", in.retrySoon(), "the VM is %s on %s, not running", list.Value[n].State, host).withHint(hostHelp)
	case list.Value[n].Replication == wmi.ReplicationReplica && !mutantIgnores("replica"):
		return hold("replica", in.retrySoon(), "the VM on %s is a replica that was not failed over", host).
			withHint("to see its state, run:").withCommand("Get-VMReplication -ComputerName %s", display.PowerShell(host))
	}
	for _, other := range copies.All() {
		isVerified := other.Host == host && other.ID == list.Value[n].ID
		if why := mayRunSoon(other); why != "" && !isVerified && !mutantIgnores("runs twice") {
			return hold("runs_twice", in.retrySoon(), "the VM may soon run twice: its copy on %s %s", other.Host, why).
				withHint("decide which copy is meant to run; shut the other one down, and finish or cancel a failover")
		}
	}
	return pass("host %s runs the VM, and no other host reports a running copy", host)
}

// mayRunSoon says why a copy of a VM is not at rest; empty if it is.
func mayRunSoon(vm wmi.VirtualMachine) string {
	switch {
	case vm.Replication == wmi.ReplicationFailedOver:
		return "was failed over"
	case vm.State != wmi.VMOff && vm.State != wmi.VMSaved:
		return "is " + vm.State.String()
	}
	return ""
}

// lastAnswers has the newest answer of each host in the snapshots. One failed query must not hide a second copy.
func (in *Input) lastAnswers(newest *evidence.Snapshot) evidence.HostLists {
	answers := evidence.HostLists{}
	maps.Copy(answers, newest.Copies)
	for _, snap := range slices.Backward(in.Snapshots) {
		for host, list := range snap.Copies {
			if !answers[host].Known() {
				answers[host] = list
			}
		}
	}
	return answers
}

// checkHost is G9's placement check for a VM on standalone hosts. stop is false if the VM still runs on the host of the plan alone.
func (in *Input) checkHost(snap *evidence.Snapshot, cmd remedy.Command, owner string) (v Verdict, stop bool) {
	running := snap.Copies.Running()
	if len(running) == 1 && running[0].Host != owner && snap.Copies[owner].Known() {
		return movedSince(owner, running[0].Host), true
	}
	if v, stop := in.vmStopped(snap); stop {
		return v, true
	}
	if v := in.runsOnlyOn(snap, owner); v.Stops() {
		return v, true
	}
	if v := in.guestRunsOn(snap, owner); v.Stops() && goesToGuest(cmd) {
		return v, true
	}
	copies := in.otherCopiesRest(snap, owner)
	approved := slices.ContainsFunc(in.Proposed, func(v Verdict) bool { return v.Reason == copies.Reason })
	if copies.Stops() && !approved {
		return refuse(copies.Reason, "%s", copies.Detail), true
	}
	return Verdict{}, false
}
