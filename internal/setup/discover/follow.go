package discover

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
)

// keepRemoved is how long found.yml remembers something that has left, and that hypervigil.yml does not list.
const keepRemoved = 24 * time.Hour

// follower works out what found.yml says about a cluster after a reading. It does no I/O.
type follower struct {
	listed *config.Cluster // as in hypervigil.yml
	before config.FoundCluster
	facts  Facts
	logins map[string]*Problem // to new instances, by loginKey; nil if it has worked
	now    time.Time
	// missedBefore is what the previous reading has missed. Only what two readings miss has left.
	missedBefore []string

	missed []string
	next   config.FoundCluster
}

// follow sets f.next and f.missed.
func (f *follower) follow() {
	f.followNodes()
	f.next.VMs = f.records()
	matched := matches(f.entries(), f.facts.VMs)
	var unknown []VM
	for i, vm := range f.facts.VMs {
		if !slices.ContainsFunc(matched, func(m match) bool { return m.vm == i }) {
			unknown = append(unknown, vm)
		}
	}
	complete := f.showsAllVMs(unknown)
	for n, m := range matched {
		record := &f.next.VMs[n]
		switch {
		case m.vm >= 0:
			f.followIdentity(record, m)
			f.followInstances(record, f.facts.VMs[m.vm])
		case complete && record.Removed.IsZero() && f.missTwice("VM "+record.Name):
			record.Removed = f.now
		}
	}
	for _, vm := range unknown {
		f.add(vm)
	}
	f.next.VMs = slices.DeleteFunc(f.next.VMs, isAsListed)
	for _, u := range f.before.Unmonitored {
		if f.facts.mayLackVMs() && !f.facts.hasGroup(u.Group) {
			f.next.Unmonitored = append(f.next.Unmonitored, u)
		}
	}
}

// missTwice notes that this reading misses something, and reports whether the previous one did too.
func (f *follower) missTwice(what string) bool {
	f.missed = append(f.missed, what)
	return slices.Contains(f.missedBefore, what)
}

func (f *follower) forgets(removed time.Time) bool {
	return !removed.IsZero() && f.now.Sub(removed) > keepRemoved
}

// showsAllVMs reports whether a VM that the reading lacks is really gone. An unknown VM without an ID could be that VM with a new name. A
// cluster that suddenly lists none of its VMs more likely has a fault.
func (f *follower) showsAllVMs(unknown []VM) bool {
	unidentified := slices.ContainsFunc(unknown, func(vm VM) bool { return vm.ID == "" })
	expected := 0
	for n, entry := range f.entries() {
		if f.next.VMs[n].Removed.IsZero() && entry.RunsOn.Has(config.LayerHost) {
			expected++
		}
	}
	allVanished := f.facts.VirtualMachines() == 0 && expected > 1
	return !f.facts.hasSilentHost() && !unidentified && !allVanished
}

// records returns a record for each VM of hypervigil.yml, and those of the found VMs that the file has neither adopted nor excluded.
func (f *follower) records() []config.FoundVM {
	var list []config.FoundVM
	for _, vm := range f.listed.VirtualMachines {
		record := config.FoundVM{Name: vm.Name, Was: vm.Identity(), Now: vm.Identity()}
		if n := slices.IndexFunc(f.before.VMs, func(r config.FoundVM) bool { return r.Describes(vm) }); n >= 0 {
			record = withEdits(f.before.VMs[n], vm.Identity())
		}
		list = append(list, record)
	}
	for _, record := range f.before.VMs {
		if record.Added.IsZero() || f.forgets(record.Removed) {
			continue
		}
		adopted := hasName(namesOf(list), record.Name) || overlaps(list, record.Now)
		if !adopted && !f.listed.Discovery.Excludes(record.Name, record.Now.VMName, record.Now.Group) {
			list = append(list, record)
		}
	}
	return list
}

// withEdits returns a record with what was edited in its entry of hypervigil.yml since.
func withEdits(record config.FoundVM, listed config.Identity) config.FoundVM {
	if listed.Group != record.Was.Group {
		record.Now.Group = listed.Group
	}
	if listed.VMName != record.Was.VMName {
		record.Now.VMName = listed.VMName
	}
	if listed.Address != record.Was.Address {
		record.Now.Address = listed.Address
	}
	record.Was = listed
	record.Added = time.Time{}
	return record
}

func isAsListed(r config.FoundVM) bool {
	cameOrWent := !cmp.Or(r.Added, r.Removed, r.Returned).IsZero()
	return r.Was == r.Now && !cameOrWent && len(r.SQLServers)+len(r.FormerNames) == 0
}

func namesOf(records []config.FoundVM) (names []string) {
	for _, r := range records {
		names = append(names, strings.ToLower(r.Name))
	}
	return names
}

func overlaps(records []config.FoundVM, id config.Identity) bool {
	return slices.ContainsFunc(records, func(r config.FoundVM) bool { return r.Removed.IsZero() && r.Now.Overlaps(id) })
}

// entries converts the records for matches.
func (f *follower) entries() (list []*config.VirtualMachine) {
	for _, r := range f.next.VMs {
		list = append(list, &config.VirtualMachine{
			RunsOn: f.layerOf(r.Name), ID: r.Now.ID, Group: r.Now.Group, VMName: r.Now.VMName, Guest: config.Guest{Address: r.Now.Address},
		})
	}
	return list
}

func (f *follower) layerOf(name string) config.Layer {
	entry := f.listed.VirtualMachine(name)
	if entry == nil {
		return f.listed.RunsOn
	}
	return entry.RunsOn
}

// followIdentity gives a record the ID, the names and the address that its VM has now. An entry without an ID gets that of its role's VM.
func (f *follower) followIdentity(record *config.FoundVM, m match) {
	vm := f.facts.VMs[m.vm]
	if !record.Removed.IsZero() {
		record.Removed = time.Time{}
		record.Returned = f.now
	}
	if m.doubt != "" {
		record.Replaced = f.now
	}
	if config.ValidID(vm.ID) {
		rename(record, &record.Now.ID, vm.ID)
	}
	if f.layerOf(record.Name).Has(config.LayerCluster) && rename(record, &record.Now.Group, vm.Group) {
		record.Renamed = f.renamedAt(record)
	}
	if f.hasOwnName(vm) && rename(record, &record.Now.VMName, vm.Name) {
		record.Renamed = f.renamedAt(record)
	}
	if vm.moved {
		record.Now.Address = vm.Guest
		record.Readdressed = f.now
	}
}

// renamedAt is the time of a rename. Renaming a VM and its role takes two commands: if the second makes the names agree, it is no news.
func (f *follower) renamedAt(record *config.FoundVM) time.Time {
	if f.now.Sub(record.Renamed) < time.Hour && strings.EqualFold(record.Now.Group, record.Now.VMName) {
		return record.Renamed
	}
	return f.now
}

// rename sets one of a record's names, keeps the former one, and reports whether they differ.
func rename(record *config.FoundVM, name *string, to string) bool {
	if strings.EqualFold(*name, to) {
		return false
	}
	if *name != "" && !hasName(record.FormerNames, *name) {
		record.FormerNames = append(slices.Clone(record.FormerNames), *name)
	}
	*name = to
	return true
}

// hasOwnName reports whether a host has reported a name for the VM that a configuration can have. Hyper-V allows the same name twice.
func (f *follower) hasOwnName(vm VM) bool {
	shared := slices.ContainsFunc(f.facts.VMs, func(other VM) bool { return other.ID != vm.ID && strings.EqualFold(other.Name, vm.Name) })
	return vm.named && !shared && new(entries).vmProblem(vm) == nil
}

// add makes a record for a VM that has none, if a login to one of its instances has worked.
func (f *follower) add(vm VM) {
	id := config.Identity{ID: vm.ID, Group: vm.Group, VMName: vm.Name, Address: vm.Guest}.On(vm.RunsOn)
	taken := entries{names: namesOf(f.next.VMs)}
	record := config.FoundVM{Name: taken.reserveName(vm.Name), Was: id, Now: id, Added: f.now}
	subject := config.Unmonitored{Name: remark(vm.Name), Group: vm.Group}
	problem := cmp.Or(vm.Problem, taken.vmProblem(vm))
	switch {
	case f.listed.Discovery.Excludes(record.Name, vm.Name, vm.Group):
	case vm.unasked:
		f.keepUnmonitored(vm)
	case vm.Foreign:
		f.leaveOut(subject, foreign())
	case problem != nil:
		f.leaveOut(subject, problem)
	case len(vm.Servers) == 0:
		f.leaveOut(subject, &Problem{Why: "they have no SQL Server", Normal: true})
	case overlaps(f.next.VMs, id):
		f.leaveOut(subject, because("a monitored VM has the same "+wordsFor(vm.RunsOn).unique, "Give each its own"))
	default:
		f.followInstances(&record, vm)
		if len(record.SQLServers) > 0 {
			f.next.VMs = append(f.next.VMs, record)
		}
	}
}
