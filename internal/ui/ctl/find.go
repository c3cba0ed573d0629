package ctl

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// named reports whether a VM has this name, given as VM or CLUSTER/VM. Windows does not distinguish case in names, and neither do we.
func named(vm evidence.VM, name string) bool {
	return slices.ContainsFunc([]string{name, machineOf(name)}, func(name string) bool {
		return strings.EqualFold(vm.Name, name) || strings.EqualFold(vm.String(), name)
	})
}

// fullName is that of a host in DNS, perhaps behind a cluster. An incident's ID has no letters after its last dot.
var fullName = regexp.MustCompile(`(?i)^((?:[^/]+/)?[^./]+)(?:\.[a-z0-9-]*[a-z][a-z0-9-]*){2,}$`)

// machineOf leaves a SQL Server's instance and a host's domain out of a name: SQL03\REPORTING and sql03.corp.example are both the VM SQL03.
func machineOf(name string) string {
	name, _, _ = strings.Cut(name, `\`)
	if m := fullName.FindStringSubmatch(name); m != nil {
		return m[1]
	}
	return name
}

// vmNamed finds a VM by its name. cluster may be empty.
func (a *api) vmNamed(ctx context.Context, cluster, name string) (evidence.VM, error) {
	if cluster != "" {
		name = cluster + "/" + name
	}
	r, err := a.readinessOf(ctx, name)
	switch {
	case err != nil:
		return evidence.VM{}, err
	case r == nil:
		return evidence.VM{}, a.notFound(ctx, "VM", name, nil)
	}
	return r.VM, nil
}

// incidentNamed finds an incident by its ID, by a part of it, or by the name of its VM. If several match, the one that fits is meant, if
// there is only one.
func (a *api) incidentNamed(ctx context.Context, text string, fits func(incident) bool) (incident, error) {
	var one incident
	switch _, err := a.get(ctx, &one, "incidents", text); {
	case err == nil:
		one.token, one.state = a.token, a.inventory(ctx)
		return one, nil
	case !missing(err):
		return incident{}, err
	}
	all, _, err := a.allIncidents(ctx)
	if err != nil {
		return incident{}, err
	}
	found := matching(all, text)
	if better := slices.DeleteFunc(slices.Clone(found), func(i incident) bool { return !fits(i) }); len(found) > 1 && len(better) > 0 {
		found = better
	}
	switch len(found) {
	case 0:
		return incident{}, a.notFound(ctx, "VM or incident", text, all)
	case 1:
		return a.whole(ctx, found[0])
	}
	return incident{}, ambiguous(text, found)
}

// whole reads an incident again with its readings, which the list leaves out.
func (a *api) whole(ctx context.Context, i incident) (incident, error) {
	var one incident
	if _, err := a.get(ctx, &one, "incidents", i.ID); err != nil {
		return incident{}, err
	}
	one.end, one.token, one.state, one.cause, one.others = i.end, a.token, i.state, i.cause, i.others
	return one, nil
}

// matching lists the incidents that a text names, or whose ID contains it. If it names a VM, only those of this VM count.
func matching(all []incident, text string) []incident {
	var ofVM, parts []incident
	same := func(name string) bool { return strings.EqualFold(name, text) }
	for _, i := range all {
		switch {
		case strings.EqualFold(i.ID, text):
			return []incident{i}
		case named(i.VM, text):
			ofVM = append(ofVM, i)
		case slices.ContainsFunc(i.identity().names(), same), strings.Contains(strings.ToLower(i.ID), strings.ToLower(text)):
			parts = append(parts, i)
		}
	}
	// SQL01\W3SVC and SQL03\REPORTING, as status lists them, are the incidents of that one, if it has any.
	_, instance, _ := strings.Cut(text, `\`)
	if own := slices.DeleteFunc(slices.Clone(ofVM), func(i incident) bool { return !strings.EqualFold(i.Instance, instance) }); len(own) > 0 {
		return own
	}
	if len(ofVM) > 0 {
		return ofVM
	}
	return parts
}

// maxNames is how many names an error lists.
const maxNames = 5

func ambiguous(text string, found []incident) error {
	lines := []string{fmt.Sprintf("%d incidents match %q; use one of these IDs:", len(found), text)}
	for _, i := range found[:min(len(found), maxNames)] {
		lines = append(lines, fmt.Sprintf("  %s  %s, %s", i.short(), i.subject(), i.describeState()))
	}
	if more := len(found) - maxNames; more > 0 {
		lines = append(lines, fmt.Sprintf("  and %d more, which %s incidents lists", more, program))
	}
	return errors.New(strings.Join(lines, "\n"))
}

// notFound says that nothing has this name, and names what is nearest to it.
func (a *api) notFound(ctx context.Context, what, text string, incidents []incident) error {
	names := a.vmNames(ctx)
	if slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, text) }) {
		return fmt.Errorf("VM %s has no incident", text)
	}
	for _, i := range incidents {
		names = append(names, i.short())
	}
	if like := nearest(text, names); len(like) > 0 {
		return fmt.Errorf("%s %q not found; did you mean %s?", what, text, strings.Join(like, " or "))
	}
	return fmt.Errorf("%s %q not found; %s status lists the VMs, and %[3]s incidents the incidents", what, text, program)
}

// vmNames lists the VMs. A receiver that cannot say has none, because the names are only for help.
func (a *api) vmNames(ctx context.Context) []string {
	o, err := a.overview(ctx)
	if err != nil {
		return nil
	}
	var names []string
	for _, vm := range vmsOf(o) {
		names = append(names, vm.Name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// vmsOf lists the VMs of an overview.
func vmsOf(o overview.Overview) []evidence.VM {
	var all []evidence.VM
	for _, c := range o.Clusters {
		for _, n := range c.Nodes {
			for _, vm := range n.VMs {
				all = append(all, evidence.VM{Cluster: c.Name, Name: vm.Name})
			}
		}
		for _, vm := range c.Unplaced {
			all = append(all, evidence.VM{Cluster: c.Name, Name: vm.Name})
		}
	}
	return all
}

// nearest lists the names that are most like a text, which may begin with a cluster.
func nearest(text string, names []string) []string {
	if _, vm, ok := strings.Cut(text, "/"); ok {
		text = vm
	}
	return display.Nearest(text, names)
}

// missing reports whether an error says that the receiver has nothing of this name.
func missing(err error) bool {
	r, ok := errors.AsType[*refusal](err)
	return ok && r.code == http.StatusNotFound
}

// identity is what the names of an incident are made of.
type identity struct{ id, vm string }

// opened is the end of an incident's ID: its fault, and its day and time.
var opened = regexp.MustCompile(`([a-z_]+)\.([0-9]{8}T([0-9]{6}\.[0-9]{3}))$`)

// names are what an incident is called, the shortest first. Alerts arrive together, so several can have the same time.
func (i identity) names() []string {
	m := opened.FindStringSubmatch(i.id)
	if m == nil {
		return []string{i.id}
	}
	return []string{m[3], i.vm + "." + m[3], i.vm + "." + m[1] + "." + m[3], m[2], i.id}
}

// shortest returns the shortest name of each incident that no other one has.
func shortest(all []identity) map[string]string {
	count := map[string]int{}
	for _, i := range all {
		for _, name := range slices.Compact(i.names()) {
			count[name]++
		}
	}
	short := map[string]string{}
	for _, i := range all {
		names := i.names()
		short[i.id] = names[max(0, slices.IndexFunc(names, func(name string) bool { return count[name] == 1 }))]
	}
	return short
}
