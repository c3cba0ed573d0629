package checkup

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/setup/finding"
	"github.com/hypervigil/hypervigil/rules"
)

// found is a check with the places that have its problem.
type found struct {
	check
	locations []labelSet
	values    []float64
}

// findings makes a finding of each check. What has the same cause as another one is left out. owners are the nodes of the VMs.
func findings(c *config.Config, alerts []alert, owners map[string]string) []Finding {
	var all []found
	for _, k := range checks() {
		f := found{check: k}
		for _, a := range alerts {
			if a.name != k.name {
				continue
			}
			at := labelSet(maps.Clone(a.labels))
			if k.whole {
				delete(at, "sql_instance")
			}
			if at["vm"] != "" && at["node"] == "" {
				at["node"] = owners[at["vm"]]
			}
			at[mebibytes] = strconv.FormatInt(int64(a.value)>>20, 10)
			f.locations, f.values = append(f.locations, at), append(f.values, a.value)
		}
		all = append(all, f)
	}
	explained := func(f found, at labelSet) bool {
		return slices.ContainsFunc(all, func(by found) bool {
			return by.name != f.name && slices.Contains(by.explains, f.name) && slices.ContainsFunc(by.locations, func(l labelSet) bool { return l.same(at) })
		})
	}
	list := []Finding{}
	for _, f := range all {
		one := Finding{Check: f.name, Urgency: f.urgency, Title: f.title, Why: f.why}
		if f.expr == "" || f.alert != "" {
			one.Runbook = rules.Runbooks + "/" + cmp.Or(f.alert, f.name) + ".md"
		}
		var locations []labelSet
		for n, at := range f.locations {
			if explained(f, at) {
				continue
			}
			locations = append(locations, at)
			detail := ""
			if f.detail != nil {
				detail = f.detail(f.values[n])
			}
			one.Locations = append(one.Locations, Location{Name: at.name(), Detail: detail})
		}
		if len(locations) == 0 {
			continue
		}
		slices.SortFunc(locations, func(a, b labelSet) int { return strings.Compare(a.name(), b.name()) })
		one.Fix = steps(c, f.fix, locations)
		if f.ofNode {
			one.Locations = nodesOf(locations)
		}
		list = append(list, one)
	}
	sortLocations(list)
	return list
}

// nodesOf returns the nodes of some VMs, each with its VMs. A VM whose node is unknown stands for itself.
func nodesOf(locations []labelSet) []Location {
	var list []Location
	vms := map[string][]string{}
	for _, at := range locations {
		switch node := at["node"]; {
		case node == "":
			list = append(list, Location{Name: at.name()})
		case !slices.Contains(vms[node], at["vm"]):
			vms[node] = append(vms[node], at["vm"])
		}
	}
	const maxVMs = 8
	for node, names := range vms {
		list = append(list, Location{Name: node, Detail: "with " + finding.List(names, maxVMs)})
	}
	return list
}
