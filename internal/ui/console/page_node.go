package console

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

type nodePage struct {
	frame
	Cluster string
	Rows    []vmRow
	Firing  *alertList
}

func nodePath(cluster, node string) string {
	return "/nodes/" + url.PathEscape(cluster) + "/" + url.PathEscape(node)
}

// nodeNamed finds the node of a request. If there is none, it answers the request.
func (c *console) nodeNamed(w http.ResponseWriter, r *http.Request, o overview.Overview) (cluster string, node overview.Node, ok bool) {
	for _, cl := range o.Clusters {
		for _, n := range cl.Nodes {
			if strings.EqualFold(cl.Name, r.PathValue("cluster")) && strings.EqualFold(n.Name, r.PathValue("node")) {
				return cl.Name, n, true
			}
		}
	}
	c.message(w, r, http.StatusNotFound, "Node not found", fmt.Sprintf("node %q of cluster %q is not in the inventory", r.PathValue("node"),
		r.PathValue("cluster")), "/")
	return "", overview.Node{}, false
}

func (c *console) nodePage(w http.ResponseWriter, r *http.Request) {
	o := c.view()
	cluster, node, ok := c.nodeNamed(w, r, o)
	if !ok {
		return
	}
	p := nodePage{frame: c.frame(r, "overview", nodeHeadline(node)), Cluster: cluster}
	p.Crumbs = []crumb{{"Overview", "/"}, {cluster, "/?cluster=" + url.QueryEscape(cluster)}}
	p.Charts = chartsOf(nodePath(cluster, node.Name), r)
	if o.Headline.NeedsOperator { // the icon shows it as well
		p.Besides, p.State, p.Needs = crumb{"See the overview: " + o.Headline.Title + ".", "/"}, o.Headline.State, true
	}
	if l := load(node); l != "" {
		p.Facts = append(p.Facts, text("%s", l))
	}
	if all := c.alerts(); all != nil {
		p.Firing = grouped(&overview.Alerts{
			At: all.At, Failure: all.Failure, Firing: slices.DeleteFunc(slices.Clone(all.Firing), func(a overview.Alert) bool {
				return !a.Covers(cluster, node.Name) || a.Node == "" && !a.Pages()
			}),
		})
	}
	for _, vm := range node.VMs {
		p.Rows = append(p.Rows, row(cluster, vm, p.Now, p.Past))
	}
	refreshed(w, r)
	c.render(w, http.StatusOK, "node.html", p)
}

// nodeHeadline says how a node and its VMs are.
func nodeHeadline(n overview.Node) overview.Headline {
	h := overview.Headline{State: n.State, Title: n.Name + ": " + n.Text}
	if n.State == overview.Healthy || n.State == overview.Down {
		h.Title = n.Name + " is " + n.Text
	}
	if len(n.VMs) == 0 {
		h.Text = "It has no monitored VM."
		return h
	}
	count := map[overview.State]int{}
	for _, vm := range n.VMs {
		count[vm.State]++
	}
	var parts []string
	for _, s := range overview.States() {
		if count[s] > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", count[s], overview.Word(s)))
		}
	}
	h.Text = "It has " + display.Plural(len(n.VMs), "monitored VM") + ": " + strings.Join(parts, ", ") + "."
	return h
}
