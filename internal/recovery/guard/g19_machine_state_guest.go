package guard

import (
	"slices"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// Another copy of a VM may run on a silent or unlisted host, and answer at the guest's address with the same name and IDs. Only the guest
// can then say on which host it runs.

// CopyNeeds lists what the final check of a command must read for that.
func CopyNeeds(in *Input, cmd remedy.Command) []evidence.Field {
	return addIf(nil, in.mayHideCopy() && goesToGuest(cmd), evidence.FieldGuestHost)
}

// mayHideCopy reports whether a host was silent lately, or the VM's replica is not seen. Only then is the guest asked, because its
// registry can be slow to answer.
func (in *Input) mayHideCopy() bool {
	lacksHost := func(snap *evidence.Snapshot) bool { return len(snap.Copies) > 1 && len(snap.Copies.Silent()) > 0 }
	lacksPartner := func(snap *evidence.Snapshot) bool {
		return len(snap.Copies) == len(in.Hosts) && snap.Copies.LacksPartner()
	}
	inSample := in.HostSilent || in.CopyUnseen
	return inSample || slices.ContainsFunc(in.Snapshots, lacksHost) || slices.ContainsFunc(in.Snapshots, lacksPartner)
}

// guestRunsOn is part of G19 and G9. A host that was not asked is silent too.
func (in *Input) guestRunsOn(snap *evidence.Snapshot, host string) Verdict {
	silent := slices.DeleteFunc(slices.Clone(in.Hosts), func(other string) bool { return snap.Copies[other].Known() })
	named := func(name string) bool { return snap.GuestHost.Known() && wmi.SameComputer(snap.GuestHost.Value, name) }
	switch {
	case len(silent) == 0 && snap.Copies.LacksPartner() && !named(host):
		const text = "the guest does not name %s as its host, so it may be the VM's replica, whose host is not in hypervigil.yml"
		return hold(reasonUnreadable, in.retrySoon(), text, host).
			withHint("make sure that only one copy runs; then add the replica's host to hypervigil.yml")
	case len(silent) == 0, named(host), mutantIgnores("hidden copy"):
		return pass("no hidden copy answers in place of the VM")
	case slices.ContainsFunc(silent, named):
		const text = "the VM runs twice: on %s, and according to the guest on %s, which does not answer"
		return hold("runs_twice", in.retrySoon(), text, host, snap.GuestHost.Value).
			withHint("find out which copy has the newest data, and shut the other one down")
	case !snap.GuestHost.Known():
		const text = "cannot read whether the guest is a copy on %s, which does not answer: %s"
		return hold(reasonUnreadable, in.retrySoon(), text, joinNames(silent), snap.GuestHost.Why()).
			withHint("wait for the next check; if this stays, let both accounts read PhysicalHostName in the guest's registry")
	case snap.Copies.Replicated():
		const text = "the guest does not name %s as its host, so it may be a copy on %s, which does not answer"
		return hold(reasonUnreadable, in.retrySoon(), text, host, joinNames(silent)).
			withHint("switch on the VM's integration service Data Exchange; or remove a lost host from hypervigil.yml, then run:").
			withCommand("%s reload", display.Program)
	}
	return pass("the VM has no replica")
}
