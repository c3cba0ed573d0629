package overview

import (
	"slices"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
)

// Terms are the words for the parts of a layer. They also say which parts there are to show.
type Terms struct {
	config.Words
	Monitored            string // what Hypervigil reads, in the plural
	Volumes              string // examples of their paths
	Contents             string // the format for a VM, its host and what it has; without a cluster, it may be off
	HasCluster, HasHosts bool
}

var layerTerms = config.ByLayer[Terms]{
	Cluster: Terms{
		Monitored: "clusters", Volumes: `D: or C:\ClusterStorage\Volume1`, Contents: "%s runs%s with %s", HasCluster: true, HasHosts: true,
	},
	Host:    Terms{Monitored: "machines", Volumes: "D:", Contents: "%s%s has %s", HasHosts: true},
	Windows: Terms{Monitored: "machines", Volumes: "D:", Contents: "%s%s has %s"},
}

// TermsOf returns the terms of a layer.
func TermsOf(layer config.Layer) Terms {
	terms := layerTerms.For(layer)
	terms.Words = layer.Words()
	return terms
}

// SiteTerms are the terms for texts about a whole configuration.
func SiteTerms(cfg *config.Config) Terms { return TermsOf(cfg.HighestLayer()) }

// Terms are those for texts about the whole overview.
func (o *Overview) Terms() Terms {
	highest := config.LayerWindows
	for _, c := range o.Clusters {
		if c.RunsOn.Has(highest) {
			highest = c.RunsOn
		}
	}
	return TermsOf(highest)
}

// Terms are those of the cluster's layer.
func (c Cluster) Terms() Terms { return TermsOf(c.RunsOn) }

// Terms are those of the VM's layer.
func (vm VM) Terms() Terms { return TermsOf(vm.RunsOn) }

// failoverClusters leaves out the groups of machines without a cluster.
func (o *Overview) failoverClusters() (list []Cluster) {
	for _, c := range o.Clusters {
		if c.Terms().HasCluster {
			list = append(list, c)
		}
	}
	return list
}

// whereTheyRun counts the machines, for a healthy headline.
func (o *Overview) whereTheyRun() string {
	hasOthers := func(c Cluster) bool {
		return !c.Terms().HasCluster || slices.ContainsFunc(c.vms(), func(vm VM) bool { return !vm.Terms().HasCluster })
	}
	if !slices.ContainsFunc(o.Clusters, hasOthers) {
		return "They run on " + display.Plural(o.VMs.Total, "VM") + " in " + display.Plural(len(o.Clusters), "cluster") + "."
	}
	return "Hypervigil monitors " + display.Plural(o.VMs.Total, "machine") + "."
}
