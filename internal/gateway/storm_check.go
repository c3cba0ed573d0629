package gateway

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/sqlserver"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// stormCheckTimeout limits a storm check (G17).
const stormCheckTimeout = time.Second

// stormCheck tries every other monitored VM of the cluster and the controls outside it, all at once. It only opens connections. A
// VM that could not be tried counts as failed, so that the storm brake holds if in doubt.
func (q *question) stormCheck(ctx context.Context) evidence.Reading[evidence.StormCheck] {
	siblings := slices.DeleteFunc(q.gateway.watched(q.cluster), func(vc *vmClients) bool { return vc == q.machine })
	r := evidence.Reading[evidence.StormCheck]{At: time.Now()}
	r.Value = q.gateway.stormCheck(ctx, q.cluster, siblings, q.gateway.config.Receiver.Controls)
	return r
}

// watched are the VMs of a cluster that have a SQL Server.
func (g *Gateway) watched(c *clusterClients) []*vmClients {
	var list []*vmClients
	for _, vm := range g.config.Cluster(c.name).VirtualMachines {
		if m := c.vms[vm.Name]; len(m.servers) > 0 {
			list = append(list, m)
		}
	}
	return list
}

// stormCheck tries VMs and controls at the same time.
func (g *Gateway) stormCheck(ctx context.Context, p *clusterClients, vms []*vmClients, controls []string) evidence.StormCheck {
	ctx, cancel := context.WithTimeout(ctx, stormCheckTimeout)
	defer cancel()
	r := evidence.StormCheck{Watched: make([]evidence.Sibling, len(vms)), Controls: make([]evidence.Control, len(controls))}
	var work sync.WaitGroup
	for n, m := range vms {
		work.Go(func() {
			why := anyConnects(ctx, m.servers)
			r.Watched[n] = evidence.Sibling{VM: m.config.Name, Owner: p.owner(m.config.GroupName()), Sick: why != dial.Answered, Reason: why}
		})
	}
	for n, c := range controls {
		work.Go(func() {
			why := g.connect(ctx, strings.TrimPrefix(c, "tcp://"))
			r.Controls[n] = evidence.Control{Address: c, OK: why == dial.Answered, Reason: why}
		})
	}
	work.Wait()
	return r
}

// stormCheckSurvey is one storm check that serves the readiness checks of all VMs of a cluster.
type stormCheckSurvey struct {
	controls []evidence.Control
	sick     []evidence.Sibling
	working  map[string][]evidence.Sibling // by owner
	total    int
}

// stormCheckBatch is how many VMs a storm check in the background tries at the same time.
const stormCheckBatch = 64

// stormCheckAll tries all monitored VMs of a cluster.
func (g *Gateway) stormCheckAll(ctx context.Context, c *clusterClients) (stormCheckSurvey, error) {
	all := stormCheckSurvey{controls: g.stormCheck(ctx, c, nil, g.config.Receiver.Controls).Controls, working: map[string][]evidence.Sibling{}}
	for batch := range slices.Chunk(g.watched(c), stormCheckBatch) {
		for _, vm := range g.stormCheck(ctx, c, batch, nil).Watched {
			if all.total++; vm.Sick {
				all.sick = append(all.sick, vm)
			} else {
				all.working[vm.Owner] = append(all.working[vm.Owner], vm)
			}
		}
	}
	return all, ctx.Err()
}

// around is the sweep for one VM. It lists the others that fail or run on the same host, and counts the rest.
func (s stormCheckSurvey) around(vc *vmClients, owner string) evidence.StormCheck {
	listed := slices.DeleteFunc(slices.Concat(s.sick, s.working[owner]), func(sibling evidence.Sibling) bool { return sibling.VM == vc.config.Name })
	others := s.total
	if len(vc.servers) > 0 {
		others--
	}
	return evidence.StormCheck{Watched: listed, Unlisted: others - len(listed), Controls: s.controls}
}

// anyConnects says why no instance of a VM accepts a connection; Answered if one does.
func anyConnects(ctx context.Context, servers map[string]*sqlserver.Prober) dial.Reason {
	reasons := make(chan dial.Reason, len(servers))
	for _, p := range servers {
		go func() { reasons <- p.Connect(ctx) }()
	}
	why := dial.Other
	for range servers {
		if r := <-reasons; r == dial.Answered || why != dial.Answered {
			why = r
		}
	}
	return why
}

// connect opens a connection to an address and closes it.
func (g *Gateway) connect(ctx context.Context, address string) dial.Reason {
	t := g.clients.Names().NewTracker()
	stop := t.Watch(ctx)
	defer stop()
	c, err := t.DialContext(ctx, "tcp", address)
	if err != nil {
		return dial.Classify(ctx, t, err)
	}
	_ = c.Close() // nothing was sent
	return dial.Answered
}
