package guard

import (
	"fmt"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// MaxIdentityAge is how old the proof of a binding may be (G33).
const MaxIdentityAge = 24 * time.Hour

func vmIdentityGuard() Guard {
	return Guard{
		ID: "G33", Name: "VM identity", Check: vmIdentity,
		Needs: always(evidence.FieldGuest, evidence.FieldHost),
		Hint:  verifyHelp,
		Means: map[string]Meaning{"": WrongPlan}, // the commands could reach another machine
		Problems: map[string]string{
			"unproven": "Hypervigil could not verify that all names of a VM mean one machine.",
			"differs":  "The names in hypervigil.yml do not match the machines one to one.",
			"other_id": "A VM has another ID than hypervigil.yml gives it.",
		},
	}
}

// vmIdentity is G33: while the VM was healthy, it was proven that its clustered role, its names and addresses all lead to the
// same VM, and the guest still identifies itself the same way.
func vmIdentity(in *Input) Verdict {
	if in.Identity.At.IsZero() {
		return refuse("unproven", "the VM was never verified, so its names and addresses could belong to different machines")
	}
	if len(in.Identity.Differs) > 0 {
		return refuse("differs", "names and addresses in hypervigil.yml belong to different machines: %s",
			strings.Join(in.Identity.Differs, "; ")).
			withHint("correct the addresses in hypervigil.yml or in DNS, then run:").withCommand("%s reload", display.Program)
	}
	if v, renamed := in.renamed(); renamed {
		return v
	}
	if in.Twin != (evidence.VM{}) {
		return refuse("differs", "hypervigil.yml lists computer %s twice: as %s and as %s",
			in.Identity.Binding.ComputerName, in.Subject.VM, in.Twin).
			withHint("remove one of them, and keep its never_touch for the other. Then run:").withCommand("%s reload", display.Program)
	}
	if len(in.Identity.Missing) > 0 {
		return refuse("unproven", "the VM could not be verified: %s", strings.Join(in.Identity.Missing, "; "))
	}
	if d := in.Now.Sub(in.Identity.At); d > MaxIdentityAge {
		return refuse("proof_too_old", "the VM was last verified %s ago (limit %s)", display.Duration(d), display.Duration(MaxIdentityAge))
	}
	if v := in.instanceVerified(); v.Stops() {
		return v
	}
	verified := in.Identity.Binding
	if in.ListedID != "" && !verified.HasID(in.ListedID) {
		holder := in.words().holder(verified)
		return refuse("other_id", "%s has VM %s, but the policy in hypervigil.yml is for VM %s", holder, verified.VMID, in.ListedID).
			withHint("update the file with discover --update, or correct the VM's id, then run:").withCommand("%s reload", display.Program)
	}
	snap, ok := in.last()
	if !ok {
		return in.noEvidence()
	}
	if g := snap.Guest; g.Known() {
		if !strings.EqualFold(g.Value.ComputerName, verified.ComputerName) {
			return refuse("other_machine", "the guest's computer name is %q, but %q was verified", g.Value.ComputerName, verified.ComputerName).
				withHint("correct the address in DNS or in hypervigil.yml; with runs_on: other, a renamed machine needs its new name there")
		}
		hasUUID := in.RunsOn.Has(config.LayerHost) || !wmi.PlaceholderID(verified.ProductUUID)
		if hasUUID && !wmi.SameMachineID(g.Value.ProductUUID, verified.ProductUUID) {
			return refuse("other_machine", "the guest's product UUID is %s, but %s was verified", g.Value.ProductUUID, verified.ProductUUID)
		}
	}
	if h := snap.Host; h.Known() && h.Value.ID != "" && !strings.EqualFold(h.Value.ID, verified.VMID) {
		return refuse("other_machine", "the host runs VM %s under this name, but %s was verified", h.Value.ID, verified.VMID)
	}
	return pass("%s and computer %s were verified %s ago to be one machine",
		in.verifiedNames(), verified.ComputerName, display.Duration(in.Now.Sub(in.Identity.At)))
}

// instanceVerified stops an action for a SQL Server that the proof could not read, unless an earlier proof did so in time.
func (in *Input) instanceVerified() Verdict {
	why, unread := in.Identity.Unread[in.Subject.Instance]
	base, readBefore := in.Identity.Baseline[in.Subject.Instance]
	switch {
	case !unread:
	case !readBefore:
		return refuse("unproven", "instance %s could not be verified: %s", in.Subject.Instance, why)
	case in.Now.Sub(base.At) > MaxIdentityAge:
		return refuse("proof_too_old", "instance %s was not verified in the last %s: %s",
			in.Subject.Instance, display.Duration(MaxIdentityAge), why)
	}
	return pass("the instance is verified")
}

// verifiedNames says where the proof of the machine begins.
func (in *Input) verifiedNames() string {
	verified := in.Identity.Binding
	return config.ByLayer[string]{
		Cluster: fmt.Sprintf("clustered role %q, VM %s", verified.Group, verified.VMID),
		Host:    "VM " + verified.VMID,
		Windows: "the addresses in hypervigil.yml",
	}.For(in.RunsOn)
}

// reasonRenamed is the reason of G33 and G9 if the configured names changed after the proof.
const reasonRenamed = "configuration_changed"

// renamed stops an action if the configured names are not the proven ones: they may belong to another machine. The second result is
// false if they are the same.
func (in *Input) renamed() (Verdict, bool) {
	verified := in.Identity.Binding.Names
	if verified.Covers(in.Names) {
		return Verdict{}, false
	}
	if verified.OnlyRenamed(in.Names) && in.waitsForRename() {
		return hold("new_names", in.retrySoon(), "%s has a new name, and Hypervigil checks that it is the same machine", in.words().renamed).
			withHint("wait; Hypervigil checks again"), true
	}
	return refuse(reasonRenamed, "the VM was verified as %s, but hypervigil.yml now has %s", verified, in.Names).withHint(verifyHelp), true
}

// renameWait is how long an incident waits for the new names of a VM, and for their proof. Then an operator is called.
const renameWait = 2 * time.Minute

// waitsForRename reports whether that time still runs. The final check of an action that has begun has a limit of its own.
func (in *Input) waitsForRename() bool {
	return in.Begun || (in.Incident != "" && in.Now.Sub(in.Opened) < renameWait)
}

const verifyHelp = "if " + subjectInHint + " is down, recover it yourself; Hypervigil verifies VMs only while they are healthy. " +
	"/-/ready shows what is missing"
