package preflight

import (
	"context"
	"errors"
	"time"

	"github.com/go-kit/log"

	"github.com/hypervigil/hypervigil/internal/clients"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/gateway"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/setup/finding"
)

// Unprepared checks clusters for which nobody has set up Hypervigil yet. It asks no Prometheus, Alertmanager or etcd.
type Unprepared struct{ checks *checks }

// NewUnprepared makes the clients, and connects to nothing. They belong to t, which Close closes as well. progress may be nil.
func NewUnprepared(cfg *config.Config, t *clients.Set, progress func(step string, done, of int)) (*Unprepared, error) {
	s, err := gateway.New(gateway.Options{Config: cfg, Logger: log.NewNopLogger(), Clients: t})
	if err != nil {
		return nil, errors.Join(err, t.Close())
	}
	return &Unprepared{&checks{config: cfg, clients: t, gateway: s, parallel: maxParallel, hurried: true, progress: progress}}, nil
}

// Close closes all connections.
func (u *Unprepared) Close() error { return u.checks.gateway.Close() }

// Settings checks the accounts, certificates, clocks and settings of all machines. It leaves out the states of the nodes, which an exporter
// reads as well, and what only a receiver needs to know. installed has the SQL Servers of guests that need not be asked for them again, by
// CLUSTER/VM.
func (u *Unprepared) Settings(ctx context.Context, installed map[string][]wmi.SQLServer) Report {
	began := time.Now()
	u.checks.known = installed
	u.checks.reach(ctx, u.checks.inventory(), true) // without a second chance, because somebody waits
	u.checks.clusters(ctx)
	u.checks.found.forget(missingNode, quarantined, paused, down, heartbeats, balancing)
	r := u.checks.found.report(began)
	for _, list := range []finding.Flat{r.Findings, r.Notes} {
		for n := range list {
			list[n].Fix = list[n].Fix.Unconfigured().Lines()
		}
	}
	return r
}

// Recovery says whether Hypervigil could recover a SQL Server from a fault now.
type Recovery struct {
	VM       evidence.VM
	Instance string // "-" if the whole VM is recovered
	Fault    evidence.Fault
	Missing  []Obstacle // none if it could
	Unproven string     // what could not be found out
}

// Obstacle is what prevents a recovery. Reason is one of a fixed set of words, and Problem says in a sentence what it means.
type Obstacle struct{ Reason, Problem, Detail, Fix string }

// Recoveries runs the safety checks for each VM without an error, as if all were healthy. It leaves out those for which down is true: the
// checks need readings from before a fault. Call Settings first.
func (u *Unprepared) Recoveries(ctx context.Context, down func(evidence.VM) bool) []Recovery {
	for _, cl := range u.checks.config.Clusters {
		for _, vm := range cl.VirtualMachines {
			if id := (evidence.VM{Cluster: cl.Name, Name: vm.Name}); down(id) {
				u.checks.found.add(cause{severity: Error, check: checkConnection}, Location{Name: id.String()}, vm.Name)
			}
		}
	}
	s := u.checks.rehearse(ctx)
	if s == nil {
		return nil
	}
	var all []Recovery
	for id, vm := range s.state.VMs.All() {
		for _, r := range vm.Readiness.Rungs {
			if c, _ := guard.ClassOf(r.Fault); c.Starved {
				continue
			}
			one := Recovery{VM: id, Instance: r.Instance, Fault: r.Fault, Unproven: shown(r.Unproven)}
			for _, v := range r.Verdicts {
				if problem := v.Problem(); (blocks(v) || v.Means(guard.NoRight)) && problem != "" && !v.Means(guard.OfReceiver) {
					one.Missing = append(one.Missing, Obstacle{v.Reason, problem, shown(v.Detail), shown(v.Unconfigured().String())})
				}
			}
			all = append(all, one)
		}
	}
	return all
}
