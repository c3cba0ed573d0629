// Package checkup reads the SQL Servers of a machine, a host or a cluster once, and says what an administrator should know today.
// It needs no configuration, no Prometheus and no receiver, and changes nothing.
//
//	report, err := checkup.Run(ctx, checkup.Options{Node: "hv1.corp.example", Credentials: credentials, Memory: file})
//
// Its conditions are Hypervigil's alerting rules and a few of its own (checks_now.go, checks_soon.go, checks_later.go). They are evaluated
// as if everything had always been as it is now. Every question has a deadline.
package checkup

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hypervigil/hypervigil/exporter"
	"github.com/hypervigil/hypervigil/internal/clients"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/setup/discover"
	"github.com/hypervigil/hypervigil/internal/setup/finding"
	"github.com/hypervigil/hypervigil/internal/setup/preflight"
)

// Options of Run. Node, Credentials and Memory are required.
type Options struct {
	Node        string
	Credentials *discover.Credentials
	CAFile      string // see discover.Start
	Memory      string // see discover.Start
	Progress    func(step string, done, of int)
	Standalone  bool // see discover.Start
	// First is called as soon as the report has its findings, before the slower check of the recoveries. It may be nil.
	First func(*Report)
}

// Run reads a machine, with its VMs and its cluster if it has them. file is a hypervigil.yml that monitors it.
func Run(ctx context.Context, o Options) (r *Report, file []byte, err error) {
	began := time.Now()
	file, facts, err := discover.New(ctx, discover.Start{
		Node: o.Node, CAFile: o.CAFile, Memory: o.Memory, Progress: o.Progress, Standalone: o.Standalone,
	}, o.Credentials)
	if err != nil {
		return nil, nil, err
	}
	c, err := config.Parse("hypervigil.yml", file)
	if err != nil {
		return nil, nil, err
	}
	trimConfig(c, facts)
	connections, err := clients.NewCommand(c, log.NewNopLogger(), o.Memory)
	if err != nil {
		return nil, nil, err
	}
	machines, err := preflight.NewUnprepared(c, connections, o.Progress)
	if err != nil {
		return nil, nil, err
	}
	defer func() { err = errors.Join(err, machines.Close()) }()
	r = &Report{Cluster: facts.Cluster, At: began.UTC().Truncate(time.Second), Nodes: len(facts.Nodes), VMs: facts.VirtualMachines()}
	r.RunsOn = cmp.Or(facts.RunsOn, config.LayerCluster)
	settingsReport := make(chan preflight.Report, 1)
	go func() { settingsReport <- machines.Settings(ctx, installed(facts)) }()
	found, err := read(ctx, c, connections, o.Progress)
	checked := <-settingsReport
	if err != nil {
		return nil, nil, err
	}
	alerts, err := evaluate(ctx, found)
	if err != nil {
		return nil, nil, err
	}
	r.conclude(c, facts, found, append(alerts, discoveryAlerts(facts)...), checked)
	if o.First != nil {
		o.First(r)
	}
	r.addRecoveries(machines.Recoveries(ctx, r.vmDown))
	return r, file, ctx.Err()
}

// trimConfig removes from the configuration what would only cost time:
//   - modules whose readings mean nothing without earlier readings;
//   - other services than SQL Server, which discover has just seen running, and VMs without a SQL Server, which move to OtherVMs;
//   - nodes that do not answer, because each question to the cluster would wait for them.
func trimConfig(c *config.Config, facts discover.Facts) {
	if facts.RunsOn.Standalone() { // these two need no earlier reading
		settings := new(*c.Exporter.Modules["hyperv_performance"])
		settings.Name = "hyperv_settings"
		settings.Collectors = []string{"automatic_actions", "volumes"}
		c.Exporter.Modules[settings.Name] = settings
	}
	for _, name := range []string{"mssql_performance", "hyperv_performance", "hyperv_events", "guest_performance", "guest_events"} {
		delete(c.Exporter.Modules, name)
	}
	for _, cl := range c.Clusters {
		for _, vm := range cl.VirtualMachines {
			vm.Services = nil
			if len(vm.SQLServers) == 0 {
				cl.OtherVMs = append(cl.OtherVMs, vm.GroupName())
			}
		}
		cl.VirtualMachines = slices.DeleteFunc(cl.VirtualMachines, func(vm *config.VirtualMachine) bool { return len(vm.SQLServers) == 0 })
		cl.Nodes = slices.DeleteFunc(cl.Nodes, func(n *config.Node) bool { return nodeHasProblem(facts, n.Name) })
	}
}

// nodeHasProblem reports whether discover could not read a node.
func nodeHasProblem(facts discover.Facts, name string) bool {
	return slices.ContainsFunc(facts.Nodes, func(n discover.Node) bool { return n.Name == name && n.Problem != nil })
}

// installed lists the SQL Servers that were found in each guest, by CLUSTER/VM. VMs that share their name with another one are left out.
func installed(facts discover.Facts) map[string][]wmi.SQLServer {
	all := map[string][]wmi.SQLServer{}
	named := map[string]bool{}
	for _, vm := range facts.VMs {
		location := facts.Cluster + "/" + vm.Name
		if named[location] {
			delete(all, location)
			continue
		}
		named[location] = true
		for _, s := range vm.Servers {
			all[location] = append(all[location], s.SQLServer)
		}
	}
	return all
}

// read reads everything that the checks need.
func read(ctx context.Context, c *config.Config, set *clients.Set, progress func(step string, done, of int)) (readings, error) {
	r := readings{}
	e, err := exporter.New(exporter.Options{Clients: set, Logger: log.NewNopLogger(), Registry: prometheus.NewRegistry()})
	if err != nil {
		return nil, err
	}
	samples, err := e.Once(ctx, func(done, of int) {
		if progress != nil {
			progress("reading the machines and their SQL Servers", done, of)
		}
	})
	_ = e.Close(ctx) // an error means that a collector hangs, and the samples report that already
	if err != nil {
		return nil, err
	}
	r.add(samples)
	r.add(settings(ctx, c, set, r.answers))
	r.add(volumesOfVMs(ctx, c, set, r))
	r.add(vmsWithoutRoom(samples))
	return r, nil
}

// conclude makes the findings, the hints, the list of SQL Servers and the list of what could not be read. The order of its steps matters.
// addMissingReadings and addSilentServers skip the places for which an earlier step has given a reason, and servers reads r.Findings.
func (r *Report) conclude(c *config.Config, facts discover.Facts, found readings, alerts []alert, checked preflight.Report) {
	alerts = slices.DeleteFunc(slices.Clone(alerts), found.onlyUnread)
	r.Findings = findings(c, alerts, found)
	r.Hints = []Finding{}
	u := &unread{list: []Finding{}, down: knownToBeDown(alerts), reasons: map[string][]string{}}
	r.addLeftOut(facts, u)
	r.addBackupHints(found)
	r.addClosedDatabases(found)
	r.addPreflight(checked, u)
	u.addMissingReadings(alerts)
	r.Servers = servers(c, found, r.Findings)
	u.addSilentServers(c, r.Servers)
	r.Unread = u.list
	r.Unseen = unseen(facts)
	for _, list := range [][]Finding{r.Findings, r.Hints, r.Unread} {
		sortLocations(list)
		for n := range list {
			fillPrincipalNames(&list[n])
		}
	}
	slices.SortStableFunc(r.Findings, func(a, b Finding) int {
		return slices.Index(finding.Urgencies(), a.Urgency) - slices.Index(finding.Urgencies(), b.Urgency)
	})
}

// knownToBeDown returns a function that reports whether an alert says already why nothing answers at a node, a VM or a SQL Server.
func knownToBeDown(alerts []alert) func(location string) bool {
	var locations []string
	for _, c := range checks() {
		explainsSilence := c.urgency == Now || c.name == "NodeDown" || c.name == "NodeQuarantined"
		if !explainsSilence {
			continue
		}
		for _, a := range alerts {
			if a.name != c.name {
				continue
			}
			locations = append(locations, labelSet(a.labels).name())
			if c.name == "VMOutOfReach" {
				locations = append(locations, a.labels["node"])
			}
		}
	}
	return func(location string) bool {
		return slices.ContainsFunc(locations, func(outer string) bool { return isWithin(location, outer) })
	}
}

// isWithin reports whether a location is the outer one, or a SQL Server instance in it, such as SQL03\REPORTING in SQL03.
func isWithin(location, outer string) bool {
	return location == outer || strings.HasPrefix(location, outer+`\`)
}
