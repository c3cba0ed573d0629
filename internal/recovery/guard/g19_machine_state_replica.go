package guard

import (
	"slices"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// An original does not know that its replica was failed over. So a replicated VM is restarted without approval only if its other copy was
// seen at rest.

// G19's reasons if another copy may run unnoticed.
const (
	reasonPartnerSilent = "partner_silent" // on a listed host that does not answer
	reasonPartnerUnseen = "partner_unseen" // on a host that Hypervigil does not ask
)

const noOtherCopyHelp = "make sure that no other copy runs, and approve the action"

// otherCopiesRest is that rule for a VM on standalone hosts. runsOnlyOn judges the copies that were seen.
//
// Every host must answer, because the replica may have a replica of its own. A host that was not asked is silent too. If a second copy
// ran on a silent host, every action needs approval.
func (in *Input) otherCopiesRest(snap *evidence.Snapshot, owner string) Verdict {
	restartsReplicated := in.endsGuest() && snap.Copies.Replicated()
	text := "the VM ran twice, and may still run on %s, which does not answer"
	hosts := slices.Clone(in.RanTwiceOn)
	if restartsReplicated {
		text = "the VM is replicated, and another copy may run on %s, which does not answer"
		hosts = slices.Clone(in.Hosts)
	}
	silent := slices.DeleteFunc(hosts, func(host string) bool { return snap.Copies[host].Known() })
	isPartner := func(vm wmi.VirtualMachine) bool { return vm.Host != owner && vm.Replication != "" }
	switch {
	case len(silent) > 0:
		return in.otherCopyMayRun(reasonPartnerSilent, text, joinNames(silent))
	case !restartsReplicated, slices.ContainsFunc(snap.Copies.All(), isPartner):
		return pass("no other copy can run unnoticed")
	}
	v := in.otherCopyMayRun(reasonPartnerUnseen, "the VM is replicated, and its other copy may run: no host in hypervigil.yml has it")
	if v.Outcome != Propose {
		return v
	}
	return v.withHint("%s. Get-VMReplication on %s names the other host. To let Hypervigil see it, run:", noOtherCopyHelp, owner).
		withCommand("%s discover --update /etc/hypervigil/hypervigil.yml --add HOST --write", display.Program)
}

// clusterAndReplicaState is G19 in a cluster. The other copy of a clustered VM is never seen, because a cluster does not replicate to
// itself. A lost host cannot say whether its VM is replicated, so the last answer counts then.
func clusterAndReplicaState(in *Input, snap *evidence.Snapshot) Verdict {
	state := clusterState(in, snap)
	replicated := in.WasReplicated
	if snap.Activity.Known() {
		replicated = snap.Activity.Value.Replicated()
	}
	if !in.bootsGuest() || !replicated {
		return state
	}
	unseen := in.otherCopyMayRun(reasonPartnerUnseen, "the VM is replicated, and its other copy may run outside the cluster")
	return mostRestrictive(unseen, state)
}

// bootsGuest reports whether the rung restarts the VM, or starts it.
func (in *Input) bootsGuest() bool { return in.endsGuest() || in.Rung == remedy.StartGroup }

// otherCopyMayRun asks for an approval, or for a confirmation of an action by hand.
func (in *Input) otherCopyMayRun(reason, format string, args ...any) Verdict {
	if in.ByHand != nil {
		return in.unlessConfirmed(reason, "replica/"+in.Subject.VM.Name, format, args...)
	}
	return propose(reason, format, args...).withHint(noOtherCopyHelp)
}
