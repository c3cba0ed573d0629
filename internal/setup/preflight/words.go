package preflight

import (
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/setup/finding"
)

// words are the parts of findings that depend on the layer. Without a cluster, they name no cluster, node or role.
type words struct {
	host, guest  string
	entry        string // an item of clusters in hypervigil.yml, with its article
	newAccounts  string // those that run actions
	operators    string // how to enter them in hypervigil.yml
	hostActions  string // what these accounts do to a VM
	eventSources string
	addressRule  string // ends the advice to correct an address
	onOneHost    string // ends the advice to run permissions.ps1 on the hosts
	// scriptForHost and scriptForGuest are arguments of permissions.ps1.
	scriptForHost, scriptForGuest string
	noNamespace                   cause
}

var layerWords = config.ByLayer[words]{
	Cluster: words{
		host: "node", guest: "guest", entry: "The cluster",
		newAccounts: "two accounts", operators: "them as operator and guest_operator of the cluster",
		hostActions: "move, start or restart", eventSources: "the cluster and of Hyper-V",
		addressRule:   ": that of a node must not be that of the cluster, which moves",
		scriptForHost: "-Role Node", scriptForGuest: "-Role Guest", noNamespace: notANode, onOneHost: "On one node, add -Cluster.",
	},
	Host: words{
		host: "host", guest: "guest", entry: "The entry in hypervigil.yml",
		newAccounts: "two accounts", operators: "them as operator and guest_operator",
		hostActions: "restart", eventSources: "Hyper-V", scriptForHost: "-As Host", scriptForGuest: "-As Guest", noNamespace: notAHost,
	},
	Windows: words{
		host: "host", guest: "machine", entry: "The entry in hypervigil.yml",
		newAccounts: "an account", operators: "it as guest_operator",
		hostActions: "restart", eventSources: "Hyper-V", scriptForHost: "-As Host", scriptForGuest: "-As Guest", noNamespace: notAHost,
	},
}

func wordsOf(layer config.Layer) words { return layerWords.For(layer) }

func (m machine) words() words { return wordsOf(m.layer) }

// noun is what a finding calls the machine.
func (m machine) noun() string {
	if m.role == roleNode {
		return m.words().host
	}
	return m.words().guest
}

var (
	notANode = cause{
		Error, checkCluster, "A node has no failover cluster or no Hyper-V.", notMonitored,
		finding.Say("This lists the nodes of the failover cluster. On one of them:").
			Run("Get-ClusterNode").
			Then(finding.Configured(`List only these in hypervigil.yml. A standalone host needs an entry with "runs_on: host".`)),
	}
	notAHost = cause{
		Error, checkConnection, "A machine lacks a part of WMI, such as that of Hyper-V.", notMonitored,
		finding.Configured(`If it is no Hyper-V host, list it under virtual_machines with "runs_on: other".`).
			And(finding.Say("This checks WMI. " + asAdmin)).
			Run("winmgmt /verifyrepository"),
	}
)
