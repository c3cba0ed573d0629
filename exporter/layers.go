package exporter

import (
	"cmp"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hypervigil/hypervigil/exporter/internal/probe"
	"github.com/hypervigil/hypervigil/internal/config"
)

// layersOf lists the layers for which the hosts of an entry are read. A cluster can have VMs on the local disks of its nodes.
func layersOf(cl *config.Cluster) []config.Layer {
	layers := []config.Layer{cmp.Or(cl.RunsOn, config.LayerCluster)}
	if len(cl.VMsOn(config.LayerHost)) > 0 {
		layers = append(layers, config.LayerHost)
	}
	return layers
}

// collectors returns those collectors of a session that the module selects and the target's layers need.
func (t *target) collectors(session probe.Session, m *config.Module) []probe.Collector {
	selected := slices.Clone(selectCollectors(session.Collectors, m.Collectors))
	return slices.DeleteFunc(selected, func(c probe.Collector) bool { return c.OnlyFor != "" && !slices.Contains(t.layers, c.OnlyFor) })
}

// hasModule reports whether the module reads anything from the target.
func (t *target) hasModule(m *config.Module) bool {
	return t.prober == m.Prober && len(t.collectors(t.session(), m)) > 0
}

// layerCollector shows the rules which machines have no cluster. They must not conclude that from a failed reading.
type layerCollector func() *config.Config

var _ prometheus.Collector = layerCollector(nil)

var layerDesc = prometheus.NewDesc(program+"_layer_info",
	"1 for each host and each machine that has no failover cluster according to hypervigil.yml. vm_name is the name in Hyper-V.",
	[]string{"cluster", "node", "vm", "vm_name", "address", "runs_on"}, nil)

// Describe implements prometheus.Collector.
func (layerCollector) Describe(ch chan<- *prometheus.Desc) { ch <- layerDesc }

// Collect implements prometheus.Collector.
func (c layerCollector) Collect(ch chan<- prometheus.Metric) {
	current := c()
	if current == nil {
		return
	}
	report := func(layer config.Layer, labels ...string) {
		if !layer.Has(config.LayerCluster) {
			ch <- prometheus.MustNewConstMetric(layerDesc, prometheus.GaugeValue, 1, append(labels, string(layer))...)
		}
	}
	for _, cl := range current.Clusters {
		for _, n := range cl.Nodes {
			report(cl.RunsOn, cl.Name, n.Name, "", "", withoutPort(cmp.Or(n.Addresses...)))
		}
		for _, vm := range cl.VirtualMachines {
			report(vm.RunsOn, cl.Name, "", vm.Name, vm.HyperVName(), withoutPort(vm.Guest.Address))
		}
	}
}
