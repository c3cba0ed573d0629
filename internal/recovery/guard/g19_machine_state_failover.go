package guard

import (
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// After a failover, the original may still run on a silent host, and answer at the guest's address with the replica's name and IDs. Only
// the time of its boot shows that the guest is the replica.

// longestBoot is how long after the start of a VM its Windows may have started.
const longestBoot = 2 * time.Minute

// FailoverNeeds lists what the final check of a command must also read if one of these copies was failed over.
func FailoverNeeds(copies evidence.HostLists, cmd remedy.Command) []evidence.Field {
	return addIf(nil, hasPart(copies.All(), wmi.ReplicationFailedOver) && goesToGuest(cmd), evidence.FieldGuest)
}

// guestIsNoOriginal is part of G19 and G9. A host that was not asked is silent too.
func (in *Input) guestIsNoOriginal(snap *evidence.Snapshot) Verdict {
	silent := slices.DeleteFunc(slices.Clone(in.Hosts), func(host string) bool { return snap.Copies[host].Known() })
	failedOver := hasPart(snap.Copies.Running(), wmi.ReplicationFailedOver)
	originalHidden := len(silent) > 0 && !hasPart(snap.Copies.All(), wmi.ReplicationOriginal)
	switch {
	case !failedOver || !originalHidden:
		return pass("no original can run unnoticed")
	case !snap.Host.Known():
		return hold(reasonUnreadable, in.retrySoon(), "cannot read when the replica started: %s", snap.Host.Why())
	case !snap.Guest.Known():
		return hold(reasonUnreadable, in.retrySoon(), "cannot read when the guest booted: %s", snap.Guest.Why())
	}
	started := snap.Host.Value.LastStateChange
	booted := snap.Guest.Value.LastBoot
	if booted.After(started) && booted.Sub(started) <= longestBoot {
		return pass("the guest booted with the replica")
	}
	const text = "the guest did not boot with the replica, so it may be the original on %s, which does not answer"
	return hold("runs_twice", in.retrySoon(), text, joinNames(silent)).
		withHint("shut the original down; if its host is lost, remove that from hypervigil.yml, then run:").
		withCommand("%s reload", display.Program)
}

func hasPart(copies []wmi.VirtualMachine, part wmi.ReplicaPart) bool {
	return slices.ContainsFunc(copies, func(vm wmi.VirtualMachine) bool { return vm.Replication == part })
}
