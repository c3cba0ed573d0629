package discover

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/hypervigil/hypervigil/internal/config"
)

// A VM may be renamed in Hyper-V or in the cluster. Its entry in the file then keeps its name, because labels, windows, pauses and limits
// refer to that name. The new names are written into the fields group and vm_name.

// match says which VM of the cluster an entry of the file describes.
type match struct {
	vm int // index in Facts.VMs; negative if the cluster no longer has the VM
	// writeIdentity is true if the entry gets the VM's ID and its present names.
	writeIdentity bool
	// doubt says why the VM may not be the machine that the entry's policy was meant for; empty if there is no doubt.
	doubt string
}

// matchRule is one way to recognize the VM of an entry. writeIdentity and doubt are copied into the match.
type matchRule struct {
	fits          func(*config.VirtualMachine, VM) bool
	writeIdentity bool
	doubt         string
}

const anotherID = "its clustered role has a VM with another ID now"

// matchRules returns the rules, the most certain one first.
func matchRules() []matchRule {
	return []matchRule{
		{fits: sameID, writeIdentity: true},
		{fits: sameGuestAndRole, writeIdentity: true},
		{fits: sameGuestWithoutID, writeIdentity: true, doubt: "the file had no ID, and only the address of its guest is the same"},
		{fits: sameRoleAndBothHaveIDs, writeIdentity: true, doubt: anotherID},
		{fits: sameRole}, // the name of a role does not prove which VM it is, so the entry stays as it is
	}
}

func sameID(known *config.VirtualMachine, vm VM) bool {
	return known.ID != "" && strings.EqualFold(known.ID, vm.ID)
}

// sameRole compares the names of the clustered roles. Without a cluster, it compares those of the machines.
func sameRole(known *config.VirtualMachine, vm VM) bool {
	return sameKind(known, vm) && strings.EqualFold(groupOf(known), vm.Group)
}

// sameKind reports whether both are VMs of Hyper-V, or neither is.
func sameKind(known *config.VirtualMachine, vm VM) bool {
	return known.RunsOn.Has(config.LayerHost) == vm.RunsOn.Has(config.LayerHost)
}

// groupOf is VM.Group for an entry of the file.
func groupOf(known *config.VirtualMachine) string {
	return cmp.Or(known.Identity().Group, known.HyperVName())
}

// sameGuestWithoutID reports whether an entry without an ID has the address of the VM's guest. VM.Guest is only set after the guest at
// that address has proved to be the VM.
func sameGuestWithoutID(known *config.VirtualMachine, vm VM) bool {
	return known.ID == "" && vm.Guest != "" && strings.EqualFold(known.Guest.Address, vm.Guest)
}

func sameGuestAndRole(known *config.VirtualMachine, vm VM) bool {
	return sameGuestWithoutID(known, vm) && sameRole(known, vm)
}

// sameRoleAndBothHaveIDs finds a VM that has replaced the entry's VM in its role. Equal IDs were already matched by sameID.
func sameRoleAndBothHaveIDs(known *config.VirtualMachine, vm VM) bool {
	return known.ID != "" && vm.ID != "" && sameRole(known, vm)
}

// matches finds the VM of each entry. No VM belongs to two entries: a rule is tried on all entries before a less certain one is.
func matches(known []*config.VirtualMachine, vms []VM) []match {
	out := slices.Repeat([]match{{vm: -1}}, len(known))
	taken := make([]bool, len(vms))
	for _, rule := range matchRules() {
		for n, entry := range known {
			alreadyMatched := out[n].vm >= 0
			if alreadyMatched {
				continue
			}
			for i, vm := range vms {
				if !taken[i] && rule.fits(entry, vm) {
					out[n] = match{vm: i, writeIdentity: rule.writeIdentity, doubt: rule.doubt}
					taken[i] = true
					break
				}
			}
		}
	}
	return out
}

// updateIdentity gives an entry the ID and the present names of its VM, and returns the entry as it will be. If the match has a doubt and
// the entry's policy acts, the entry also gets the policy that only observes.
func (u *update) updateIdentity(entry *yaml.Node, known *config.VirtualMachine, m match) *config.VirtualMachine {
	if !known.RunsOn.Has(u.facts.VMs[m.vm].RunsOn) {
		u.warnings = append(u.warnings, "VM "+known.Name+": the cluster has it now, so it gets no command; remove its runs_on")
	}
	if !m.writeIdentity {
		return known
	}
	next, fields := withIdentityOf(known, u.facts.VMs[m.vm])
	renamed := next.Group != known.Group || next.VMName != known.VMName
	names := next.HyperVName() + fill(wordsFor(known.RunsOn).newRole, next.GroupName(), next.ID)
	if m.doubt == anotherID {
		m.doubt = wordsFor(known.RunsOn).anotherID
	}
	if renamed {
		u.changes = append(u.changes, fmt.Sprintf("~ VM %s is now %s. Its name in Hypervigil stays %[1]s", known.Name, remark(names)))
	}
	mustOnlyObserve := m.doubt != "" && u.config.Policy(known).Acts()
	if mustOnlyObserve {
		fields = append(fields, setting{name: "policy", value: observed})
		u.changes = append(u.changes, fmt.Sprintf("~ VM %s may be another machine, because %s. It only observes; its policy was %s",
			known.Name, m.doubt, known.Policy))
		u.observing = true
	}
	onlyIDChanges := next.ID != known.ID && !renamed && !mustOnlyObserve
	if onlyIDChanges {
		u.onlyGetID = append(u.onlyGetID, known.Name)
	}
	if len(fields) == 0 {
		return next
	}

	// All fields are written or none, because the new names without a policy that observes would let Hypervigil act on the wrong VM.
	manualEdit := "# in the VM " + known.Name + "\n" + settingLines("", fields)
	if mustOnlyObserve && !u.canObserve() {
		u.byHand = append(u.byHand, needsObserved+manualEdit)
		return next
	}
	written := u.set(entry, fields)
	if !written {
		u.byHand = append(u.byHand, manualEdit)
	}
	return next
}

// withIdentityOf returns a copy of an entry with the ID and the names of a VM, and the fields that differ from the original.
func withIdentityOf(known *config.VirtualMachine, vm VM) (*config.VirtualMachine, []setting) {
	next := *known
	var fields []setting
	if config.ValidID(vm.ID) && !strings.EqualFold(known.ID, vm.ID) {
		next.ID = vm.ID
		fields = append(fields, setting{name: "id", value: vm.ID})
	}
	if known.RunsOn.Has(config.LayerCluster) && !strings.EqualFold(known.GroupName(), vm.Group) {
		next.Group = vm.Group
		fields = append(fields, setting{name: "group", value: vm.Group})
	}
	hostReportedName := vm.named && vm.Name != ""
	if hostReportedName && !strings.EqualFold(known.HyperVName(), vm.Name) {
		next.VMName = vm.Name
		fields = append(fields, setting{name: "vm_name", value: vm.Name})
	}
	return &next, fields
}

// needsObserved precedes an entry that was not written, because the file lets the policy observed act.
const needsObserved = "# first give the policy " + observed + " the mode observe, or choose another policy that only observes\n"

// canObserve reports whether the policy named observed really only observes. If the file does not define that policy, it does.
func (u *update) canObserve() bool {
	p := u.config.Receiver.Policies[observed]
	return p == nil || !p.Acts()
}

// updateNeverTouch rewrites the entries of receiver.never_touch that name a VM by a name which it has lost. It warns of entries that match
// no VM, or that now match a further one. main is hypervigil.yml. next has the VMs of the cluster as they will be, with nil for each that
// is gone.
func (u *update) updateNeverTouch(main *File, next []*config.VirtualMachine) {
	cluster := u.cluster.Name
	var present []string
	for _, vm := range u.facts.VMs {
		present = append(present, vm.Name, vm.Group, vm.ID)
	}
	for n, entry := range u.config.Receiver.NeverTouch {
		if !strings.HasPrefix(entry, cluster+"/") {
			continue
		}
		matched := false
		for i, known := range u.cluster.VirtualMachines {
			if next[i] == nil {
				continue
			}
			matchedBefore := config.Means(entry, cluster, known.Names()...)
			matchesNow := config.Means(entry, cluster, next[i].Names()...)
			matchesByID := config.Means(entry, cluster, next[i].ID)
			switch {
			case matchedBefore && !matchesNow:
				u.replaceNeverTouch(main, n, entry, cluster+"/"+known.Name)
			case matchesNow && !matchedBefore && !matchesByID:
				u.warnings = append(u.warnings, fmt.Sprintf("receiver.never_touch: %q now also matches the VM %s", entry, known.Name))
			}
			if matchedBefore || matchesNow {
				matched = true
			}
		}
		if !matched && !config.Means(entry, cluster, present...) {
			u.warnings = append(u.warnings, fmt.Sprintf("receiver.never_touch: %q matches no VM that was found; "+
				"if the VM was renamed, correct the entry", entry))
		}
	}
}

// replaceNeverTouch replaces the nth entry of never_touch.
func (u *update) replaceNeverTouch(main *File, n int, old, entry string) {
	u.changes = append(u.changes, "~ never_touch: "+remark(old)+" is now "+entry)
	written := false
	if main != nil {
		written = main.setScalar(item(main.neverTouch, n), entry)
	}
	if !written {
		u.byHand = append(u.byHand, "# in receiver.never_touch, in the place of "+remark(old)+"\n- "+scalar(entry)+"\n")
	}
}
