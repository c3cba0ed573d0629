package gateway

import (
	"strings"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
)

// names are the inventory's spellings of nodes and groups, by lower-case name. Windows ignores case in such names, and the
// cluster may use another spelling than the configuration; everything outside this package compares them exactly.
type names map[string]string

func namesOf(cl *config.Cluster) names {
	n := names{}
	for _, node := range cl.Nodes {
		n[strings.ToLower(node.Name)] = node.Name
	}
	for _, vm := range cl.VirtualMachines {
		n["group "+strings.ToLower(vm.GroupName())] = vm.GroupName()
	}
	return n
}

// node is a node's name in the inventory's spelling, or unchanged if the inventory has none.
func (n names) node(name string) string { return n.as("", name) }

func (n names) group(name string) string { return n.as("group ", name) }

func (n names) as(kind, name string) string {
	if own, ok := n[kind+strings.ToLower(name)]; ok {
		return own
	}
	return name
}

// view uses the inventory's spellings in a view.
func (n names) view(v wmi.View) wmi.View {
	for i := range v.Nodes {
		v.Nodes[i].Name = n.node(v.Nodes[i].Name)
	}
	for i := range v.Groups {
		g := &v.Groups[i]
		g.Name, g.Owner = n.group(g.Name), n.node(g.Owner)
	}
	return v
}

// placement does the same in a placement.
func (n names) placement(p wmi.Placement) wmi.Placement {
	p.Group = n.group(p.Group)
	for i := range p.Nodes {
		p.Nodes[i].Name = n.node(p.Nodes[i].Name)
	}
	for _, list := range [][]string{p.PossibleOwners, p.PreferredOwners} {
		for i := range list {
			list[i] = n.node(list[i])
		}
	}
	for i := range p.Apart {
		p.Apart[i].Name, p.Apart[i].Owner = n.group(p.Apart[i].Name), n.node(p.Apart[i].Owner)
	}
	return p
}
