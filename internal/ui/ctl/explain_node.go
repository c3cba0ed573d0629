package ctl

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// explainNode writes about a node, given as NODE or CLUSTER/NODE, or about a whole cluster. found is false if none has the name.
func (a *api) explainNode(ctx context.Context, w io.Writer, name string, asJSON bool) (found bool, err error) {
	o, err := a.overview(ctx)
	if err != nil {
		return false, err
	}
	var matches []overview.Cluster // with the node alone, if the name is that of a node
	var names []string
	node := ""
	for _, c := range o.Clusters {
		n := slices.IndexFunc(c.Nodes, func(n overview.Node) bool { return named(evidence.VM{Cluster: c.Name, Name: n.Name}, name) })
		switch {
		case n >= 0:
			c.Nodes, c.Unplaced, node = c.Nodes[n:n+1], nil, c.Nodes[n].Name
			matches, names = append(matches, c), append(names, c.Name+"/"+node)
		case strings.EqualFold(c.Name, name):
			matches, names = append(matches, c), append(names, c.Name)
		}
	}
	switch {
	case len(matches) == 0:
		return false, nil
	case len(matches) > 1:
		return true, fmt.Errorf("%d nodes have the name %s; use %s", len(matches), name, strings.Join(names[:min(len(names), maxNames)], " or "))
	case asJSON:
		e := json.NewEncoder(w)
		e.SetIndent("", "  ")
		return true, e.Encode(matches[0])
	}
	return true, writeNode(w, o, matches[0], node)
}

// writeNode writes the state of a node, or of the cluster if node is empty, with the faults and alerts of its VMs.
func writeNode(w io.Writer, o overview.Overview, c overview.Cluster, node string) error {
	p, ends := &printer{w: w}, shortNames(o)
	o.Clusters, o.MoreCauses = []overview.Cluster{c}, 0
	vms := vmsOf(o)
	o.Causes = slices.DeleteFunc(o.Causes, func(c overview.Cause) bool {
		return !slices.ContainsFunc(c.Affected, func(a overview.Affected) bool { return slices.Contains(vms, a.VM) })
	})
	if o.Alerts != nil {
		o.Alerts.Firing = slices.DeleteFunc(o.Alerts.Firing, func(a overview.Alert) bool {
			return !slices.Contains(vms, a.VM) && !a.Covers(c.Name, node)
		})
	}
	state, title := c.State, "Cluster "+c.Name+" is "+overview.Word(c.State)
	if node != "" {
		state, title = c.Nodes[0].State, "Node "+node+" of "+c.Name+": "+c.Nodes[0].Text
	}
	paint(w, colourOf(state, false), func() { p.prose("", title+". It has "+plural(len(vms), "VM")+".") })
	p.causes(o)
	p.servers(o, ends, true)
	p.services(o, ends, true)
	p.alerts(o.Alerts, o.At, withRunbooks)
	p.line("")
	p.cluster(c, true)
	if len(o.Causes) > 0 {
		p.heading("To see more about a fault, run: " + program + " explain " + display.Shell(ends[o.Causes[0].Incident]))
	}
	return p.err
}
