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

// hasName reports whether a VM has this name, given as VM or CLUSTER/VM, with or without an instance or a domain (machineOf). It ignores
// case, as Windows does.
func hasName(vm evidence.VM, name string) bool {
	matches := func(candidate string) bool {
		return strings.EqualFold(vm.Name, candidate) || strings.EqualFold(vm.String(), candidate)
	}
	return matches(name) || matches(machineOf(name))
}

// dnsName matches the DNS name of a host, with or without CLUSTER/ before it. It matches no incident's ID, which ends in digits.
var dnsName = regexp.MustCompile(`(?i)^((?:[^/]+/)?[^./]+)(?:\.[a-z0-9-]*[a-z][a-z0-9-]*){2,}$`)

// machineOf leaves a SQL Server's instance and a host's domain out of a name: SQL03\REPORTING and sql03.corp.example are both the VM SQL03.
func machineOf(name string) string {
	name, _, _ = strings.Cut(name, `\`)
	if m := dnsName.FindStringSubmatch(name); m != nil {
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

// incidentNamed finds an incident by its ID, by a part of it, or by the name of its VM. If several match and some of them are preferred,
// only those count.
func (a *api) incidentNamed(ctx context.Context, text string, isPreferred func(incidentView) bool) (incidentView, error) {
	var exact incidentView
	_, err := a.get(ctx, &exact, "incidents", text)
	if err == nil { // text is a complete ID
		exact.hasToken = a.hasToken
		o, _ := a.overview(ctx) // without it, the incident is described by its own readings
		exact.state = inventory(o)
		exact.planOutOfReach = o.PlanOutOfReach(exact.ID)
		return exact, nil
	}
	if !isNotFound(err) {
		return incidentView{}, err
	}
	all, _, err := a.allIncidents(ctx)
	if err != nil {
		return incidentView{}, err
	}
	found := matching(all, text)
	preferred := slices.DeleteFunc(slices.Clone(found), func(i incidentView) bool { return !isPreferred(i) })
	if len(preferred) > 0 {
		found = preferred
	}
	switch len(found) {
	case 0:
		return incidentView{}, a.notFound(ctx, "VM or incident", text, all)
	case 1:
		return a.withReadings(ctx, found[0])
	}
	return incidentView{}, ambiguousError(text, found)
}

// withReadings reads an incident again with its readings, which the list leaves out.
func (a *api) withReadings(ctx context.Context, i incidentView) (incidentView, error) {
	var one incidentView
	if _, err := a.get(ctx, &one, "incidents", i.ID); err != nil {
		return incidentView{}, err
	}
	one.shortID = i.shortID
	one.causeID = i.causeID
	one.hasToken = a.hasToken
	one.state = i.state
	one.planOutOfReach = i.planOutOfReach
	one.otherNeedsOperator = i.otherNeedsOperator
	return one, nil
}

// matching lists the incidents that a text names, or whose ID contains it. If it names a VM, only those of this VM count.
func matching(all []incidentView, text string) []incidentView {
	var ofVM, byID []incidentView
	for _, i := range all {
		switch {
		case strings.EqualFold(i.ID, text):
			return []incidentView{i}
		case hasName(i.VM, text):
			ofVM = append(ofVM, i)
		case i.identity().matches(text):
			byID = append(byID, i)
		}
	}
	// A name such as SQL01\W3SVC or SQL03\REPORTING selects the incidents of that service or instance, if it has any.
	_, instance, _ := strings.Cut(text, `\`)
	ofInstance := slices.DeleteFunc(slices.Clone(ofVM), func(i incidentView) bool { return !strings.EqualFold(i.Instance, instance) })
	if len(ofInstance) > 0 {
		return ofInstance
	}
	if len(ofVM) > 0 {
		return ofVM
	}
	return byID
}

// maxNames is how many names an error lists.
const maxNames = 5

func ambiguousError(text string, found []incidentView) error {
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
func (a *api) notFound(ctx context.Context, what, text string, incidents []incidentView) error {
	names := a.vmNames(ctx)
	isListed := slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, text) })
	vm, _ := a.readinessOf(ctx, text) // it also knows CLUSTER/VM, as alerts write it; an error leaves vm nil
	if isListed || vm != nil {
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

// vmNames lists the VMs. It ignores errors, because the names are only suggestions.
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

// isNotFound reports whether an error says that the receiver has nothing of this name.
func isNotFound(err error) bool {
	r, ok := errors.AsType[*refusal](err)
	return ok && r.code == http.StatusNotFound
}

// identity is what the names of an incident are made of.
type identity struct{ id, vm string }

// idEnding matches the end of an incident's ID: its fault, and its day and time.
var idEnding = regexp.MustCompile(`([a-z_]+)\.([0-9]{8}T([0-9]{6}\.[0-9]{3}))$`)

// names returns the names by which a user can select the incident. The first is the time of day in its ID. The others add
// more of the ID, because alerts arrive together and several incidents can have the same time.
func (i identity) names() []string {
	m := idEnding.FindStringSubmatch(i.id)
	if m == nil {
		return []string{i.id}
	}
	fault := m[1]
	dayAndTime := m[2]
	timeOfDay := m[3]
	return []string{timeOfDay, i.vm + "." + timeOfDay, i.vm + "." + fault + "." + timeOfDay, dayAndTime, i.id}
}

// matches reports whether a text is one of the incident's names, or a part of its ID. It ignores case.
func (i identity) matches(text string) bool {
	isName := slices.ContainsFunc(i.names(), func(name string) bool { return strings.EqualFold(name, text) })
	return isName || strings.Contains(strings.ToLower(i.id), strings.ToLower(text))
}

// shortest returns the shortest name of each incident that no other one has, by the incident's ID.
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
		firstUnique := slices.IndexFunc(names, func(name string) bool { return count[name] == 1 })
		short[i.id] = names[max(0, firstUnique)] // none is unique if the incident is listed twice
	}
	return short
}
