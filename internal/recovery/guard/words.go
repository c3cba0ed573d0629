package guard

import (
	"fmt"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// words are the parts of verdicts that differ without a cluster, so that none speaks of a cluster to somebody who has none.
type words struct {
	entry       string // the scope of the rate limit
	beforeEntry string // what stands before its name
	sampled     string // what the samples read
	itsHosts    string // the same, from the point of view of a VM
	otherVMs    string
	outside     string // where the controls are
	noManager   string // who else could manage an instance
	managed     string // what such an instance is
	noNode      string
	samePlace   string
	offVM       string // who starts a VM that does not run
	noWorker    string // who could work on a VM
	renamed     string
	holder      func(evidence.Binding) string // what leads to the VM
	guardNames  map[string]string             // by Guard.ID, if they differ from Guard.Name
}

var clusterWords = words{
	entry:       "this cluster",
	beforeEntry: "cluster ",
	sampled:     "the cluster",
	itsHosts:    "its cluster",
	otherVMs:    "the other VMs of the cluster",
	outside:     "outside the cluster",
	noManager:   "no cluster inside the guests",
	managed:     "belongs to a failover cluster",
	noNode:      "the guest is no node of a failover cluster",
	samePlace:   "the VM is still running on the same node",
	offVM:       "the cluster handles this",
	noWorker:    "neither Hyper-V nor the cluster is",
	renamed:     "the VM or its role",
	holder:      func(b evidence.Binding) string { return fmt.Sprintf("clustered role %q", b.Group) },
}

var standaloneWords = words{
	entry:      "this group of machines",
	sampled:    "the hosts",
	itsHosts:   "the hosts",
	otherVMs:   "the other machines",
	outside:    "of receiver.controls",
	noManager:  "no known failover tool",
	managed:    "fails over by itself",
	noNode:     "no known failover tool manages the service",
	samePlace:  "the same machine still answers",
	offVM:      "Hypervigil starts no VM",
	noWorker:   "Hyper-V is not",
	renamed:    "the VM",
	holder:     func(b evidence.Binding) string { return fmt.Sprintf("the name %q in Hyper-V", b.Names.VM) },
	guardNames: map[string]string{"G12": "failover first", "G19": "machine state"},
}

var layerWords = config.ByLayer[*words]{Cluster: &clusterWords, Host: &standaloneWords, Windows: &standaloneWords}

func (in *Input) words() *words { return layerWords.For(in.RunsOn) }
