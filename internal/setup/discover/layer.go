package discover

import (
	"context"
	"fmt"
	"strings"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
)

// findLayer finds out what a machine runs on that has shown no cluster with Hyper-V. clusterErr is why it has not. A layer is only
// absent if Windows says so: a stopped service or a denied query is an error.
func (r *reader) findLayer(ctx context.Context, h Host, clusterErr error) (config.Layer, error) {
	if wmi.Reason(clusterErr) == dial.QueryTimeout {
		return "", clusterErr
	}
	windows, err := r.dialer.Guest(r.Node, r.Node, r.Node)
	if err != nil {
		return "", err
	}
	defer windows.Close()
	s := layerSigns{cluster: clusterErr}
	_, s.hyperV = h.VirtualMachines(ctx)
	s.services, _ = windows.ServiceNames(ctx) // also those that the account may not see
	visible, err := windows.Services(ctx, []string{clusterService, hyperVService})
	s.servicesErr = err
	for _, service := range visible {
		s.services = append(s.services, service.Name)
		if strings.EqualFold(service.Name, clusterService) {
			node, err := windows.ClusterNode(ctx)
			if err != nil {
				return "", err
			}
			s.onlyFeature = !node
		}
	}
	r.clustered = s.mayBeNode() && !s.lacksHyperV()
	return s.layer()
}

const (
	clusterService = "ClusSvc"
	hyperVService  = "vmms"
)

// layerSigns is what a machine has answered about its layers.
type layerSigns struct {
	cluster, hyperV error // of a query to each
	services        []string
	servicesErr     error
	onlyFeature     bool // it has the cluster service, but belongs to no cluster
}

func (s layerSigns) layer() (config.Layer, error) {
	switch {
	case s.servicesErr != nil && len(s.services) == 0:
		return "", s.servicesErr
	case s.lacksHyperV(): // also in a cluster of SQL Servers, which keeps no VM running
		return config.LayerWindows, nil
	case s.mayBeNode():
		return "", s.cluster
	case s.hyperV != nil:
		return "", fmt.Errorf("%w: %w", errHyperV, s.hyperV)
	case s.onlyFeature, wmi.Reason(s.cluster) == dial.Namespace:
		return config.LayerHost, nil
	}
	return "", s.cluster
}

func (s layerSigns) lacksHyperV() bool {
	return wmi.Reason(s.hyperV) == dial.Namespace && !hasName(s.services, hyperVService)
}

func (s layerSigns) mayBeNode() bool { return hasName(s.services, clusterService) && !s.onlyFeature }

// words are the parts of texts that differ between the layers.
type words struct {
	whole    string // what an entry of the file describes
	host     string
	otherVMs string // what other_vms has, and its effect
	manager  string // the tool that shows the screen of a VM
	observed string // what has the policy observed
	followed string // what discovery follows
	runsOn   string // the line of an entry
	roleWords
}

// roleWords are those that differ only between a cluster and the rest. See fill for {role} and {id}.
type roleWords struct {
	rolesRule, addHint            string // lines at the top of a new file
	unique                        string // what two VMs must not share
	label, named                  string // a VM without a usable name, and what to rename
	newRole, anotherID            string // what has changed about a VM
	gone, taken                   string // why its entry is dropped
	scriptForHost, scriptForGuest string // arguments of permissions.ps1
}

var withRoles = roleWords{
	rolesRule: strings.Replace(RolesRule, "hosts and", "hosts, cluster and", 1),
	unique:    "name, clustered role or address", label: "clustered role {role}", named: "the VM and its clustered role",
	newRole: ", with the clustered role {role}", anotherID: anotherID,
	gone: "the cluster no longer has the role {role}", taken: "the role {role} belongs to another VM now",
	scriptForHost: "-Role Node", scriptForGuest: "-Role Guest",
}

var withoutRoles = roleWords{
	rolesRule: RolesRule, addHint: "# Add a further machine:     {program} discover --update hypervigil.yml --add NAME --write\n",
	unique: "name or address", label: "{id}", named: "the VM", anotherID: "the VM of that name has another ID now",
	gone: "no listed host has it", taken: "no listed host has it",
	scriptForHost: "-As Host", scriptForGuest: "-As Guest",
}

func fill(text, role, id string) string {
	return strings.NewReplacer("{role}", role, "{id}", id).Replace(text)
}

var layerWords = config.ByLayer[words]{
	Cluster: words{
		whole: "cluster", host: "node", manager: "Failover Cluster Manager", roleWords: withRoles,
		observed: "failover cluster instances and new VMs", followed: "VMs that come, go and are renamed",
		otherVMs: "clustered roles. An alert reports those that are neither here nor above.",
	},
	Host: words{
		whole: "host", host: "host", manager: "Hyper-V Manager", otherVMs: "names in Hyper-V.",
		observed: "new VMs", followed: "VMs that come, go and are renamed", roleWords: withoutRoles,
		runsOn: "    runs_on: host   # standalone Hyper-V. List hosts together if VMs move or are replicated between them\n",
	},
	Windows: words{
		whole: "machine", observed: "new machines", followed: "SQL Servers that come and go", roleWords: withoutRoles,
		runsOn: "    runs_on: other   # only services are recovered. For a VM of Hyper-V, discover its host instead\n",
	},
}

func wordsFor(layer config.Layer) words { return layerWords.For(layer) }

// wordPermissions gives the calls of permissions.ps1 the names that its parameters have in the layer.
func (f Facts) wordPermissions() {
	w := wordsFor(f.RunsOn)
	reword := func(p *Problem) {
		if p != nil {
			p.Do = p.Do.Fill("-Role Node", w.scriptForHost).Fill("-Role Guest", w.scriptForGuest)
		}
	}
	for _, node := range f.Nodes {
		reword(node.Problem)
	}
	for _, vm := range f.VMs {
		reword(vm.Problem)
		for _, service := range vm.Services {
			reword(service.Problem)
		}
	}
}
