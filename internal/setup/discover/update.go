package discover

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/hypervigil/hypervigil/internal/config"
)

// Changes are the differences between a configuration and its clusters.
type Changes struct {
	Lines []string // one for each difference, to be shown to the operator
	// ByHand are entries that a person has to write, because of how the file is written.
	ByHand []string
	// Services is set if services were added or proposed.
	Services bool
	// Observing is set if a VM only observes because it is new, or may be.
	Observing bool
	// Warnings are about settings that do not fit the cluster, and that only a person can correct.
	Warnings []string
	// Files are the changed ones, with everything but ByHand.
	Files map[string][]byte
}

// File is a YAML file with clusters: hypervigil.yml, or one of its cluster files.
type File struct {
	*page
	clusters    []*yaml.Node
	clusterList *yaml.Node // nil in a file of one cluster
	neverTouch  *yaml.Node
}

// openFile finds the clusters in a file.
func openFile(name string, data []byte) (*File, error) {
	var doc yaml.Node
	if err := yaml.Unmarshal(data, &doc); err != nil {
		return nil, fmt.Errorf("edit %s: %w", name, err)
	}
	if len(doc.Content) == 0 {
		return nil, fmt.Errorf("edit %s: the file has no YAML document", name)
	}
	f := &File{page: newPage(data, &doc)}
	root := doc.Content[0]
	f.neverTouch = field(field(root, "receiver"), "never_touch")
	if list := field(root, "clusters"); list != nil {
		f.clusterList = list
		f.clusters = list.Content
	} else if field(root, "name") != nil { // a file of one cluster
		f.clusters = []*yaml.Node{root}
	}
	return f, nil
}

// cluster returns the entry of a cluster; nil if it is in another file.
func (f *File) cluster(name string) *yaml.Node {
	for _, c := range f.clusters {
		if n := field(c, "name"); n != nil && n.Value == name {
			return c
		}
	}
	return nil
}

// editCluster edits a cluster's entry in memory so that it agrees with the facts. main is hypervigil.yml, which may be the same file.
//
// Whatever has not changed stays byte by byte: lines are edited at the places that YAML's own parser reports, since writing the parsed file
// again would lose empty lines and move comments. What is gone is commented out, so that its settings can come back.
func (f *File) editCluster(c *config.Config, cl *config.Cluster, facts Facts, r Roles, main *File) Changes {
	entry := f.cluster(cl.Name)
	u := &update{page: f.page, config: c, cluster: cl, facts: facts}
	u.entries = entries{layer: cl.RunsOn, roles: r, unverified: cl.TLS.Unverified(), policy: observed, namesByID: u.foundNames()}
	u.updateNodes(field(entry, "nodes"))
	u.updateVMs(entry, main)
	u.warnOfUnread()
	return Changes{Lines: u.changes, ByHand: u.byHand, Services: u.proposed, Observing: u.observing, Warnings: u.warnings}
}

// hasNode reports whether the cluster has a node of that name.
func (f Facts) hasNode(name string) bool {
	return slices.ContainsFunc(f.Nodes, func(n Node) bool { return strings.EqualFold(n.Name, name) })
}

func (f Facts) hasGroup(name string) bool {
	return slices.ContainsFunc(f.VMs, func(vm VM) bool { return strings.EqualFold(vm.Group, name) })
}

// VirtualMachines counts the VMs of Hyper-V.
func (f Facts) VirtualMachines() (count int) {
	for _, vm := range f.VMs {
		if vm.RunsOn.Has(config.LayerHost) {
			count++
		}
	}
	return count
}

// update is one run of editCluster.
type update struct {
	*page
	entries
	config  *config.Config
	cluster *config.Cluster
	facts   Facts
	changes []string // becomes Changes.Lines
	byHand  []string // becomes Changes.ByHand
	// proposed is set once a service was added, also as a comment or with a new VM.
	proposed  bool
	observing bool     // becomes Changes.Observing
	warnings  []string // becomes Changes.Warnings
	onlyGetID []string // the names of the entries whose only change is the VM's ID
}

// add notes a change, and puts its entry at the end of a list. If the list's layout does not allow that, the entry goes to byHand.
func (u *update) add(list *yaml.Node, change string, entry func(indent string) string) {
	u.changes = append(u.changes, "+ "+change)
	written := u.appendEntry(list, entry)
	if !written {
		u.byHand = append(u.byHand, entry(""))
	}
}

// drop notes a change, and comments out the nth entry of a list. If the list's layout does not allow that, the change goes to byHand.
func (u *update) drop(list *yaml.Node, n int, change string) {
	u.changes = append(u.changes, "- "+change)
	written := u.commentOut(list, n)
	if !written {
		u.byHand = append(u.byHand, "remove "+change+"\n")
	}
}

// warnOfUnread names the standalone hosts and the machines that could not be read. Nothing else reports on them.
func (u *update) warnOfUnread() {
	warn := func(name string, p *Problem) {
		u.warnings = append(u.warnings, remark(name+" was not read, and stays as it is: "+p.Why+". "+p.advice()))
	}
	for _, node := range u.facts.Nodes {
		if node.Problem != nil && u.facts.mayLackVMs() {
			warn(node.Name, node.Problem)
		}
	}
	for _, vm := range u.facts.VMs {
		if vm.Problem != nil && !vm.RunsOn.Has(config.LayerHost) {
			warn(vm.Name, vm.Problem)
		}
	}
}

func (u *update) updateNodes(list *yaml.Node) {
	for _, n := range u.facts.Nodes {
		if !slices.ContainsFunc(u.cluster.Nodes, func(known *config.Node) bool { return strings.EqualFold(known.Name, n.Name) }) {
			u.add(list, wordsFor(u.layer).host+" "+n.Name, func(indent string) string { return u.nodeEntry(indent, n) })
		}
	}
	for n, known := range u.cluster.Nodes {
		if !u.facts.hasNode(known.Name) {
			u.drop(list, n, "node "+known.Name+": the cluster no longer has it")
			continue
		}
		u.updateNodeAddress(item(list, n), known)
	}
}

// updateVMs edits everything that depends on the VMs of a cluster. main is hypervigil.yml.
func (u *update) updateVMs(cluster *yaml.Node, main *File) {
	list := field(cluster, "virtual_machines")
	matched := u.matchEntries()

	// The existing entries come first, so that a VM which is added takes none of their names.
	updatedEntries := u.updateIdentities(list, matched)
	u.reserveConfiguredNames(updatedEntries)

	for _, vm := range u.discoveredVMs(matched) {
		u.addOrUpdateVM(list, vm)
	}
	u.dropRemovedVMs(list, matched)
	u.updateNeverTouch(main, updatedEntries)

	// These come last, because they write what addOrUpdateVM has collected in u.left and u.withoutSQLServer.
	u.updateRemarks(cluster)
	u.updateOtherVMs(field(cluster, "other_vms"))
}

// updateIdentities gives the entries the IDs and names of their VMs. It returns the entries as they will be, with nil for
// each that is gone.
func (u *update) updateIdentities(list *yaml.Node, matched []match) []*config.VirtualMachine {
	updatedEntries := make([]*config.VirtualMachine, len(matched))
	for n, known := range u.cluster.VirtualMachines {
		stillExists := matched[n].vm >= 0
		if stillExists {
			updatedEntries[n] = u.updateIdentity(item(list, n), known, matched[n])
		}
	}
	if len(u.onlyGetID) > 0 {
		u.changes = append(u.changes, "~ Hyper-V's ID, by which a renamed VM is recognized: "+strings.Join(u.onlyGetID, ", "))
	}
	return updatedEntries
}

// reserveConfiguredNames marks as taken the names of all entries, and the Hyper-V names of those that stay.
func (u *update) reserveConfiguredNames(updatedEntries []*config.VirtualMachine) {
	for _, known := range u.cluster.VirtualMachines {
		u.names = append(u.names, strings.ToLower(known.Name))
	}
	for _, updated := range updatedEntries {
		if updated != nil {
			u.hyperVNames = append(u.hyperVNames, strings.ToLower(updated.HyperVName()))
		}
	}
}

// discoveredVM is a VM of the cluster, together with its entry in the file.
type discoveredVM struct {
	VM                               // without the failover cluster instances that another VM owns or that the file already has
	installed []Server               // all of its instances
	known     *config.VirtualMachine // its entry; nil if the file has none
	position  int                    // the index of that entry in virtual_machines
}

// discoveredVMs pairs each VM of the cluster with its entry. matched has the match of each entry.
func (u *update) discoveredVMs(matched []match) []discoveredVM {
	vms := make([]discoveredVM, len(u.facts.VMs))
	for i, vm := range assignClusteredInstances(u.facts.VMs) {
		// The file may have a failover cluster instance under another VM, which ran it earlier. It must not be added again.
		vm.Servers = slices.DeleteFunc(vm.Servers, u.isConfiguredClusteredInstance)
		vms[i] = discoveredVM{VM: vm, installed: u.facts.VMs[i].Servers}
	}
	for position, m := range matched {
		if m.vm >= 0 {
			vms[m.vm].known = u.cluster.VirtualMachines[position]
			vms[m.vm].position = position
		}
	}
	return vms
}

// isConfiguredClusteredInstance reports whether s is a failover cluster instance whose address the file has, under any VM.
func (u *update) isConfiguredClusteredInstance(s Server) bool {
	if s.NetworkName == "" {
		return false
	}
	address := strings.ToLower(s.address())
	for _, known := range u.cluster.VirtualMachines {
		for _, server := range known.SQLServers {
			configured := strings.ToLower(server.Address)
			if configured == address {
				return true
			}
		}
	}
	return false
}

// addOrUpdateVM adds an entry for a new VM, or updates the SQL Servers and services in the entry that the VM has.
func (u *update) addOrUpdateVM(list *yaml.Node, vm discoveredVM) {
	if vm.known == nil {
		u.addVM(list, vm.VM)
		return
	}
	entry := item(list, vm.position)
	u.updateAddresses(entry, vm.known)
	u.updateInstances(field(entry, "sql_servers"), vm.known, vm.VM, vm.installed)
	if entry != nil {
		u.updateServices(list, vm.position, vm.known, vm.VM)
	}
}

// dropRemovedVMs comments out the entries whose VMs the cluster no longer has. matched has the match of each entry.
func (u *update) dropRemovedVMs(list *yaml.Node, matched []match) {
	if u.facts.VirtualMachines() == 0 {
		return // more likely a fault than the removal of all VMs
	}
	for n, known := range u.cluster.VirtualMachines {
		if matched[n].vm >= 0 {
			continue
		}
		why := wordsFor(known.RunsOn).gone
		if u.facts.hasGroup(known.GroupName()) {
			why = wordsFor(known.RunsOn).taken
		}
		u.drop(list, n, "VM "+known.Name+": "+fill(why, known.GroupName(), known.ID))
	}
}

// addVM adds a VM that the file does not have. It only observes.
func (u *update) addVM(list *yaml.Node, vm VM) {
	name := cmp.Or(u.namesByID[vm.ID], nameOf(vm.Name))
	if u.excludes(name, vm.Name, vm.Group) {
		return
	}
	vm.Servers = slices.DeleteFunc(vm.Servers, func(s Server) bool { return u.excludes(name + "/" + s.Instance) })
	entry := u.entryOf("", vm)
	if entry.text == "" {
		return
	}
	if entry.commentedOut {
		u.addCommentedVM(list, vm, entry.text)
		return
	}
	change := "VM " + vm.Name + ", " + describeInstances(vm) + "; it only observes"
	if entry.hasServices {
		u.proposed = true
	}
	u.observing = true
	if !u.canObserve() {
		u.changes = append(u.changes, "+ "+change)
		u.byHand = append(u.byHand, needsObserved+entry.text)
		return
	}
	u.add(list, change, func(indent string) string { return indented(indent, entry.text) })
}

// updateInstances compares the SQL Servers of a VM. installed has every instance that is installed there, clustered instances that
// another VM runs included.
func (u *update) updateInstances(list *yaml.Node, known *config.VirtualMachine, vm VM, installed []Server) {
	if vm.Problem != nil || vm.Foreign {
		return // its SQL Servers were not read
	}
	stillInstalled := func(k *config.SQLServer) bool {
		return slices.ContainsFunc(installed, func(s Server) bool { return strings.EqualFold(s.Instance, k.Instance) })
	}
	// The endpoints that stay are noted first, so that serverProblem refuses a new instance with one of them.
	for _, k := range known.SQLServers {
		if stillInstalled(k) {
			u.endpoints = append(u.endpoints, k.Endpoint())
		}
	}
	for _, s := range vm.Servers {
		n := slices.IndexFunc(known.SQLServers, func(k *config.SQLServer) bool { return strings.EqualFold(k.Instance, s.Instance) })
		problem := s.problem()
		isNew := n < 0
		if isNew {
			problem = u.serverProblem(s)
		}
		switch {
		case isNew && u.excludes(known.Name+"/"+s.Instance):
		case problem != nil:
			u.leaveOut(vm.Name, s.Instance, problem)
		case isNew:
			u.warnOfConsent(known, s)
			u.endpoints = append(u.endpoints, s.endpoint())
			inVM := u.entries
			if u.cluster.Discovery != nil {
				inVM.roles.SQL = u.cluster.FoundSQLServer(known.Name, config.FoundServer{}).Credential
			}
			u.add(list, "SQL Server "+known.Name+"/"+s.Instance+" at "+s.address(), func(indent string) string { return inVM.server(indent, s) })
		default:
			u.updatePort(field(item(list, n), "address"), known.Name, known.SQLServers[n], s)
			if s.Strict && known.SQLServers[n].Encrypt != config.Strict {
				name := "SQL Server " + known.Name + "/" + s.Instance
				u.changes = append(u.changes, "~ "+name+": it has Force Strict Encryption now")
				u.byHand = append(u.byHand, "encrypt: strict   # for "+name+"\n")
			}
		}
	}
	for n, k := range known.SQLServers {
		if !stillInstalled(k) {
			u.drop(list, n, "SQL Server "+known.Name+"/"+k.Instance+": it is no longer installed")
		}
	}
}

// updatePort writes an instance's new port into its address. An address with another host stays as it is, because it may be that of a
// proxy.
func (u *update) updatePort(value *yaml.Node, vmName string, known *config.SQLServer, s Server) {
	host, oldPort, err := net.SplitHostPort(known.Address)
	if err != nil || !strings.EqualFold(host, s.Host) {
		return
	}
	stillListens := slices.ContainsFunc(s.Ports, func(p uint16) bool { return strconv.Itoa(int(p)) == oldPort })
	if stillListens || s.address() == known.Address {
		return
	}
	newSuffix := strings.TrimPrefix(s.address(), s.Host)
	change := "SQL Server " + vmName + "/" + s.Instance + ": its port " + oldPort + " is now " +
		cmp.Or(strings.TrimPrefix(newSuffix, ":"), "looked up, because it may change")
	u.changes = append(u.changes, "~ "+change)
	written := u.replace(value, ":"+oldPort, newSuffix)
	if !written {
		u.byHand = append(u.byHand, change+"\n")
	}
}

// updateRemarks renews the remarks that an earlier run wrote about what is not watched.
func (u *update) updateRemarks(cluster *yaml.Node) {
	changed := u.replaceRemarks(cluster, func(indent string) string { return u.leftOutRemarks(indent, u.facts.Outside) })
	if changed {
		u.changes = append(u.changes, "~ remarks about what is not monitored")
	}
}

// updateOtherVMs renews the list of VMs without SQL Server, if the file has one. A listed VM that could not be read stays in the list.
func (u *update) updateOtherVMs(value *yaml.Node) {
	if value == nil {
		return
	}
	known := u.cluster.OtherVMs
	roles := []string{}
	for _, vm := range u.facts.VMs {
		stillUnknown := vm.Problem != nil && hasName(known, vm.Group)
		if hasName(u.withoutSQLServer, vm.Group) || stillUnknown {
			roles = append(roles, vm.Group)
		}
	}
	if u.facts.mayLackVMs() {
		roles = append(roles, slices.DeleteFunc(slices.Clone(known), u.facts.hasGroup)...)
	}
	added := slices.DeleteFunc(slices.Clone(roles), func(role string) bool { return hasName(known, role) })
	anyRemoved := slices.ContainsFunc(known, func(role string) bool { return !hasName(roles, role) })
	if len(added) == 0 && !anyRemoved {
		return
	}
	u.changes = append(u.changes, fmt.Sprintf("~ other_vms, the VMs without SQL Server: now %d, new: %s",
		len(roles), cmp.Or(strings.Join(added, ", "), "none")))
	written := u.replaceField("other_vms", value, func(indent string) string { return otherVMs(indent, roles) })
	if !written {
		u.byHand = append(u.byHand, otherVMs("", roles))
	}
}

// describeInstances lists the instances of a VM that can be monitored, and the services that come with them.
func describeInstances(vm VM) string {
	var names []string
	for _, s := range vm.Servers {
		if s.problem() == nil {
			names = append(names, s.Instance+" at "+s.address())
		}
	}
	for _, s := range vm.Services {
		if k, _ := kindOf(s.Name); k.companion && s.Problem == nil {
			names = append(names, s.Name)
		}
	}
	return strings.Join(names, ", ")
}

// indented moves lines to the right.
func indented(indent, lines string) string {
	return indent + strings.ReplaceAll(strings.TrimSuffix(lines, "\n"), "\n", "\n"+indent) + "\n"
}
