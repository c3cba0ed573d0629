package discover

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/atomicfile"
)

// confirmAfter is the pause between the two readings that must both miss a VM. It is short, because that VM's alerts are under way.
const confirmAfter = 5 * time.Second

const foundHead = "# Written by Hypervigil's discovery: how the clusters differ from hypervigil.yml. Do not edit it.\n"

// Refresher keeps found.yml up to date. It never writes hypervigil.yml, and is not safe for concurrent use.
type Refresher struct {
	Path   string // of hypervigil.yml
	Memory string // as in Start
	// Damaged is called if found.yml cannot be used. The file is then written again.
	Damaged func(error)
	// InUse returns the configuration of the running program. It may be nil.
	InUse func() *config.Config

	last config.Found // takes the place of a file that is damaged or deleted
}

// Scope says which guests are asked. The cluster and its hosts always are, and they show every new name and every VM that has left.
type Scope struct {
	Unknown  bool     // the guests that are not monitored, if they are due
	Known    bool     // all monitored guests
	Suspects []string // these monitored guests, by the names of their VMs
}

// Refresh reads a cluster, and writes found.yml if something has changed. If it cannot read the cluster, the file is as it was.
func (r *Refresher) Refresh(ctx context.Context, cluster string, scope Scope) error {
	listed, err := config.LoadFrom(r.Path, os.ReadFile)
	if err != nil {
		return err
	}
	if cl := listed.Cluster(cluster); cl == nil || cl.Discovery == nil {
		return nil // edited, and not yet reloaded
	}
	before := r.read(listed)
	current := listed.WithFound(before)
	s := survey{
		config: current, cluster: current.Cluster(cluster), listed: listed.Cluster(cluster), before: before.Clusters[cluster],
		scope: scope, memory: r.Memory,
	}
	next := config.Found{Clusters: map[string]config.FoundCluster{}}
	maps.Copy(next.Clusters, before.Clusters)
	if next.Clusters[cluster], err = s.run(ctx); err != nil {
		return err
	}
	if r.InUse != nil {
		redate(next.Clusters[cluster], s.cluster, r.InUse().Cluster(cluster), time.Now().UTC().Truncate(time.Second))
	}
	if err := errors.Join(ctx.Err(), listed.CheckFound(next)); err != nil {
		return err
	}
	if err := writeFound(listed, next); err != nil {
		return fmt.Errorf("write %s: %w", listed.FoundFile(), err)
	}
	r.last = next
	return nil
}

func (r *Refresher) read(listed *config.Config) config.Found {
	found, err := listed.ReadFound()
	if err != nil {
		r.Damaged(err)
	}
	if found.Clusters == nil && r.last.Clusters != nil {
		return listed.Fitting(r.last)
	}
	return found
}

func writeFound(c *config.Config, found config.Found) error {
	text, err := yaml.Marshal(found)
	if err != nil {
		return err
	}
	text = append([]byte(foundHead), text...)
	if err := writeChanged(c, c.FoundFile(), text); err != nil {
		return err
	}
	return writeChanged(c, c.FoundCopy(), text)
}

func writeChanged(c *config.Config, path string, text []byte) error {
	if old, err := os.ReadFile(path); err == nil && bytes.Equal(old, text) {
		return nil
	}
	if err := atomicfile.Write(path, text); err != nil || c.Standalone {
		return err
	}
	return os.Chmod(path, 0o644) // exporter and receiver run as different users, and the file has no secret
}

// survey is one refresh of one cluster.
type survey struct {
	config  *config.Config  // with what was found before
	cluster *config.Cluster // of config
	listed  *config.Cluster // as in hypervigil.yml
	before  config.FoundCluster
	scope   Scope
	memory  string
}

// run reads the cluster, and once more if something seems to have left.
func (s survey) run(ctx context.Context) (_ config.FoundCluster, err error) {
	live, err := Open(s.config, s.cluster, s.memory)
	if err != nil {
		return s.before, err
	}
	defer func() { err = live.closeAfterError(err) }()
	logins := map[string]*Problem{}
	first, err := s.read(ctx, live, logins, nil)
	if err != nil || len(first.missed) == 0 {
		return first.next, err
	}
	select {
	case <-ctx.Done():
		return s.before, ctx.Err()
	case <-time.After(confirmAfter):
	}
	second, err := s.read(ctx, live, logins, first.missed)
	return second.next, err
}

// read takes one reading, and adds to logins.
func (s survey) read(ctx context.Context, live *Live, logins map[string]*Problem, missedBefore []string) (follower, error) {
	o := optionsFor(s.config, s.cluster)
	o.Unidentified = nil // an entry without an ID gets that of its role's VM
	o.movable = movableAddresses(s.cluster, s.listed)
	o.asks = s.asks
	facts, err := readFromAnyNode(ctx, live, s.cluster, o)
	if err != nil {
		return follower{}, err
	}
	if !isCluster(facts, s.cluster) {
		return follower{}, fmt.Errorf("a node of %s belongs to the cluster %s now; remove it from nodes", s.cluster.Name, remark(facts.Cluster))
	}
	s.logIn(ctx, live, facts, logins)
	now := time.Now().UTC().Truncate(time.Second)
	f := follower{listed: s.listed, before: s.before, facts: facts, logins: logins, now: now, missedBefore: missedBefore}
	f.follow()
	return f, nil
}

// isCluster reports whether the facts have the name of a cluster, or most of its nodes. An evicted node may have joined another one.
func isCluster(facts Facts, cl *config.Cluster) bool {
	members := 0
	for _, node := range cl.Nodes {
		if facts.hasNode(node.Name) {
			members++
		}
	}
	return hasName([]string{facts.Cluster, nameOf(facts.Cluster)}, cl.Name) || 2*members > len(cl.Nodes)
}

// entryOf returns the entry under which a VM is monitored; nil if there is none.
func (s survey) entryOf(vm VM) *config.VirtualMachine {
	for _, fits := range []func(*config.VirtualMachine, VM) bool{sameID, sameRole} {
		for _, entry := range s.cluster.VirtualMachines {
			if fits(entry, vm) {
				return entry
			}
		}
	}
	return nil
}

// asks reports whether the guest of a VM gets a login. One that the file lists without an address never does.
func (s survey) asks(vm VM) bool {
	if entry := s.entryOf(vm); entry != nil {
		return entry.Guest.Address != "" && (s.scope.Known || slices.Contains(s.scope.Suspects, entry.Name))
	}
	// A listed VM that returns may have accounts of its own. It is asked when it is monitored again.
	id := config.Identity{ID: vm.ID, Group: vm.Group}
	if !vm.RunsOn.Has(config.LayerCluster) {
		id = config.Identity{ID: vm.ID, VMName: vm.Name}
	}
	returns := slices.ContainsFunc(s.before.VMs, func(r config.FoundVM) bool {
		return r.Added.IsZero() && r.Now.Overlaps(id)
	})
	if returns || !s.scope.Unknown || s.listed.Discovery.Excludes(nameOf(vm.Name), vm.Name, vm.Group) {
		return false
	}
	earlier, _ := unmonitoredIn(s.before, config.Unmonitored{Group: vm.Group})
	return due(earlier, time.Now())
}
