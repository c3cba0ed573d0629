package silencing

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
	"github.com/hypervigil/hypervigil/rules"
)

// This file checks the names of a selector against the inventory and the readings. The receiver does not read the jobs of SQL Server
// Agent, or the volumes inside a VM, so it accepts any such name.

// readingFresh is how old a list of databases, availability groups or volumes may be to show that a name is wrong.
const readingFresh = time.Hour

// clusters lists the clusters that the selector leaves.
func (r *resolver) clusters() []*config.Cluster {
	if c := r.state.Config.Cluster(r.Cluster); c != nil {
		return []*config.Cluster{c}
	}
	return r.state.Config.Clusters
}

// machine is a VM of the inventory.
type machine struct {
	id evidence.VM
	*config.VirtualMachine
}

// machines lists the VMs that the selector leaves.
func (r *resolver) machines() []machine {
	var list []machine
	for _, c := range r.clusters() {
		for _, vm := range c.VirtualMachines {
			if r.VM == "" || vm.Name == r.VM {
				list = append(list, machine{id: evidence.VM{Cluster: c.Name, Name: vm.Name}, VirtualMachine: vm})
			}
		}
	}
	return list
}

// where names the narrowest part of the inventory that the selector has, for an error.
func (r *resolver) where() string {
	switch {
	case r.VM != "":
		return r.VM
	case r.Cluster != "":
		return r.terms().Cluster + " " + quote(r.Cluster)
	}
	return "any " + r.terms().Cluster
}

func (r *resolver) terms() overview.Terms { return overview.SiteTerms(r.state.Config) }

func (r *resolver) cluster() error {
	var known []string
	for _, c := range r.state.Config.Clusters {
		known = append(known, c.Name)
	}
	return choose("cluster", &r.Cluster, known, "is not in the inventory")
}

func (r *resolver) vm() error {
	return r.member("vm", &r.VM, func(c *config.Cluster) (names []string) {
		for _, vm := range c.VirtualMachines {
			names = append(names, vm.Name)
		}
		return names
	})
}

func (r *resolver) node() error {
	return r.member("node", &r.Node, func(c *config.Cluster) (names []string) {
		for _, node := range c.Nodes {
			names = append(names, node.Name)
		}
		return names
	})
}

// member checks the name of a VM or a node, and adds its cluster to the selector.
func (r *resolver) member(label string, name *string, membersOf func(*config.Cluster) []string) error {
	if *name == "" {
		return nil
	}
	var all, owners []string
	for _, c := range r.clusters() {
		members := membersOf(c)
		all = append(all, members...)
		if respell(name, members) {
			owners = append(owners, c.Name)
		}
	}
	switch {
	case len(owners) > 1:
		return fmt.Errorf("%s: %s %w %ss; add one of %s",
			quote(label), quote(*name), errAmbiguous, r.terms().Cluster, strings.Join(owners, ", "))
	case len(owners) == 0 && r.Cluster == "":
		return choose(label, name, all, "is not in the inventory")
	case len(owners) == 0:
		return choose(label, name, all, "is not in the inventory of "+r.terms().Cluster+" "+quote(r.Cluster))
	}
	r.Cluster = owners[0]
	return nil
}

func (r *resolver) instance() error {
	if r.Instance == evidence.NoInstance { // the alerts about a whole VM have this value
		return nil
	}
	var known []string
	for _, vm := range r.machines() {
		for _, server := range vm.SQLServers {
			known = append(known, server.Instance)
		}
	}
	return choose("sql_instance", &r.Instance, known, "is not in the inventory of "+r.where())
}

func (r *resolver) service() error {
	subject := rules.Describe(r.Alert).Subject
	ofInventory := r.Alert == "" || subject == rules.AboutService || subject == rules.AboutSQLServerOrService
	if !ofInventory { // such an alert can be about a service that the inventory does not list
		return nil
	}
	var known []string
	for _, vm := range r.machines() {
		for _, service := range vm.Services {
			known = append(known, service.Name)
		}
	}
	return choose("service", &r.Service, known, "is not in the inventory of "+r.where())
}

// namesInServers collects names from the SQL Servers that the selector leaves. complete is false unless each has listed them recently.
func (r *resolver) namesInServers(namesOf func(evidence.Baseline) (names []string, read bool)) (all []string, complete bool) {
	complete = true
	for _, vm := range r.machines() {
		known, _ := r.state.VMs.Get(vm.id)
		for _, server := range vm.SQLServers {
			if r.Instance != "" && server.Instance != r.Instance {
				continue
			}
			base := known.Identity.Baseline[server.Instance]
			names, read := namesOf(base)
			all = append(all, names...)
			if !read || r.now.Sub(base.At) > readingFresh {
				complete = false
			}
		}
	}
	return all, complete
}

func (r *resolver) group() error {
	known, complete := r.namesInServers(func(base evidence.Baseline) (names []string, read bool) {
		for _, g := range base.Groups {
			names = append(names, g.Name)
		}
		return names, !base.Hadr || base.Groups != nil
	})
	if !complete {
		respell(&r.Group, known)
		return nil
	}
	return choose("ag", &r.Group, known, "was not found in "+r.where())
}

func (r *resolver) database() error {
	known, complete := r.namesInServers(func(base evidence.Baseline) (names []string, read bool) {
		// The baseline leaves out the databases of availability groups.
		return slices.Collect(maps.Keys(base.Databases)), len(base.Databases) > 0 && !base.Hadr
	})
	if !complete {
		respell(&r.Database, known)
		return nil
	}
	return choose("database", &r.Database, known, "was not found in "+r.where())
}

// volume completes the name of a shared volume, such as Volume1. Other disks have alerts too, so it refuses only a name that belongs
// among the shared volumes: one without a drive, or one in their folder.
func (r *resolver) volume() error {
	aboutVM := r.VM != "" || slices.Contains(rules.Describe(r.Alert).Labels, "vm")
	if r.Volume == "" || aboutVM {
		return r.requirePath()
	}
	known, complete := r.sharedVolumes()
	if r.Alert == "" && r.hasGuestCluster() { // its shared volumes can be in a folder of the same name
		complete = false
	}
	inTheirFolder := false
	for _, path := range known {
		folder, name := splitPath(path)
		if strings.EqualFold(name, r.Volume) {
			r.Volume = path
		}
		if askedFolder, _ := splitPath(r.Volume); strings.EqualFold(askedFolder, folder) {
			inTheirFolder = true
		}
	}
	meansShared := inTheirFolder || !isPath(r.Volume)
	if complete && len(known) > 0 && meansShared {
		return choose("volume", &r.Volume, known, "is no shared volume of "+r.where())
	}
	respell(&r.Volume, known)
	return r.requirePath()
}

func (r *resolver) hasGuestCluster() bool {
	for _, vm := range r.machines() {
		known, _ := r.state.VMs.Get(vm.id)
		for _, base := range known.Identity.Baseline {
			if base.Clustered {
				return true
			}
		}
	}
	return false
}

// requirePath refuses a name such as "Data", because each alert names its volume by the path.
func (r *resolver) requirePath() error {
	if r.Volume == "" || isPath(r.Volume) {
		return nil
	}
	return fmt.Errorf(`"volume": %s is no path; write it as the alert does, such as %s`, quote(r.Volume), r.terms().Volumes)
}

func isPath(volume string) bool { return strings.ContainsAny(volume, `:\/`) }

// splitPath splits a path of Windows, on any system.
func splitPath(path string) (folder, name string) {
	n := strings.LastIndex(path, `\`)
	return path[:n+1], path[n+1:]
}

// sharedVolumes lists those of the clusters that the selector leaves. complete is false unless each has listed them recently.
func (r *resolver) sharedVolumes() (paths []string, complete bool) {
	complete = true
	for _, c := range r.clusters() {
		reading := r.state.Clusters[c.Name].Seen.Volumes
		if !reading.Known() || r.now.Sub(reading.At) > readingFresh {
			complete = false
		}
		for _, volume := range reading.Value {
			paths = append(paths, volume.Name)
		}
	}
	return paths, complete
}
