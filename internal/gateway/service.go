package gateway

import (
	"context"
	"crypto/tls"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/servicecheck"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/lookup"
	"github.com/hypervigil/hypervigil/internal/platform/once"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// otherService is a Windows service other than SQL Server.
type otherService struct {
	config  config.Service
	names   *dial.Names
	trust   *tls.Config
	timeout time.Duration // of its check
}

// openServices prepares the checks of a VM's other services. They trust the same CAs as those of the exporter.
func (g *Gateway) openServices(cl *config.Cluster, vm *config.VirtualMachine) (map[string]otherService, error) {
	if len(vm.Services) == 0 {
		return nil, nil
	}
	trust, err := (config.TLS{CAFile: cl.TLS.CAFile}).Client()
	if err != nil {
		return nil, err
	}
	all := map[string]otherService{}
	for _, service := range vm.Services {
		all[service.Name] = otherService{*service, g.clients.Names(), trust, g.config.CheckTimeout(service)}
	}
	return all, nil
}

// try reads whether the service works. If the guest says that it is not running, its check does not count: a load balancer or Windows'
// own HTTP.sys may answer for it, and behind Windows Firewall the check would wait until its time is over.
func (s otherService) try(ctx context.Context, g *wmi.Guest, forCheck, forGuest time.Duration) evidence.Reading[evidence.Login] {
	checking, cancel := context.WithTimeout(ctx, forCheck)
	defer cancel()
	ctx, end := context.WithTimeout(ctx, max(forCheck, forGuest))
	defer end()
	checked := make(chan evidence.Reading[evidence.Login], 1)
	go func() { checked <- timed(s.check(checking)) }()
	state := inGuest(ctx, g, func(g *wmi.Guest, ctx context.Context) (wmi.Service, error) {
		return g.Service(ctx, s.config.Name)
	})
	running := state.Value.State == wmi.ServiceRunning
	if s.config.Check != "" && (running || !state.Known()) {
		return <-checked
	}
	cancel()
	<-checked
	switch {
	case !state.Known():
		return timed(unread[evidence.Login](state.At, state.Failure, state.Detail))
	case !running:
		return evidence.Reading[evidence.Login]{At: state.At, Took: state.Took, Value: evidence.Login{Reason: dial.NotRunning}}
	}
	return evidence.Reading[evidence.Login]{At: state.At, Took: state.Took, Value: evidence.Login{Up: true}}
}

// check tries the service as its users do.
func (s otherService) check(ctx context.Context) evidence.Reading[evidence.Login] {
	at := time.Now()
	r := servicecheck.Try(ctx, s.names, s.trust, s.config)
	switch {
	case r.Up:
		return evidence.Reading[evidence.Login]{At: at, Value: evidence.Login{Up: true, Took: r.Took}}
	case r.Reason.Ours(), r.Reason == dial.Other, errors.Is(ctx.Err(), context.Canceled):
		return unread[evidence.Login](at, r.Reason, r.Detail)
	}
	return evidence.Reading[evidence.Login]{At: at, Value: evidence.Login{Reason: r.Reason, ErrorNumber: int32(r.Status)}, Detail: r.Detail}
}

// tryServices tries all other services of a VM at once.
func (vc *vmClients) tryServices(ctx context.Context, forCheck, forGuest time.Duration) map[string]evidence.Reading[evidence.Login] {
	return together(slices.Collect(maps.Keys(vc.services)), func(name string) evidence.Reading[evidence.Login] {
		s := vc.services[name]
		r := s.try(ctx, vc.reader, forCheck, forGuest)
		if r.Value.Reason == dial.QueryTimeout && forCheck < s.timeout {
			return timed(unread[evidence.Login](r.At, dial.QueryTimeout, "its check may take longer than this reading"))
		}
		return r
	})
}

// serviceBaselines records the state of a VM's other services.
func (vc *vmClients) serviceBaselines(ctx, life context.Context) map[string]evidence.ServiceBaseline {
	if len(vc.services) == 0 {
		return nil
	}
	clusterNode := once.Value(func() evidence.Reading[bool] { return inGuest(ctx, vc.reader, (*wmi.Guest).ClusterNode) })
	return together(slices.Collect(maps.Keys(vc.services)), func(name string) evidence.ServiceBaseline {
		s := inGuest(ctx, vc.reader, func(g *wmi.Guest, ctx context.Context) ([]wmi.Service, error) {
			return g.Services(ctx, []string{name})
		})
		switch {
		case !s.Known():
			return evidence.ServiceBaseline{Unread: s.Why()}
		case len(s.Value) == 0:
			return evidence.ServiceBaseline{Unread: "the guest has no such service, or the reader account may not see it"}
		}
		node, related := clusterNode(), vc.relatives(ctx, life, name, name)
		switch {
		case !related.Known():
			return evidence.ServiceBaseline{Unread: related.Why()}
		case !node.Known():
			return evidence.ServiceBaseline{Unread: "the guest may be a node of a failover cluster: " + node.Why()}
		}
		b := evidence.ServiceBaseline{At: s.At, Depending: related.Value.depending, Required: related.Value.required, OnNode: node.Value}
		if service := vc.services[name]; s.Value[0].State == wmi.ServiceRunning && service.check(ctx).Value.Up {
			b.Worked = service.config.Endpoint()
		}
		return b
	})
}

// relativesWait is how long a proof waits for new relatives if it has older ones.
const relativesWait = 2 * time.Second

// relatives are the names of the services that depend on a service, and of those that it depends on.
type relatives struct{ depending, required []string }

// relatives reads them for an instance or another service. They hardly change, so the last answer counts if the guest is slow or fails.
// The first search may outlast this proof, and then serves the next one.
func (vc *vmClients) relatives(ctx, life context.Context, instance, service string) evidence.Reading[relatives] {
	l, g := vc.logs[instance], vc.reader
	query := func(ctx context.Context, _ relatives) (relatives, error) {
		depending, err := g.Depending(ctx, service)
		if err != nil || l.stop.SQLServer {
			return relatives{depending: depending}, err
		}
		required, err := g.Required(ctx, service)
		if err != nil {
			return relatives{}, err
		}
		seen, err := g.Services(ctx, slices.Concat(depending, required))
		unseen := func(name string) bool {
			return !slices.ContainsFunc(seen, func(s wmi.Service) bool { return strings.EqualFold(s.Name, name) })
		}
		driver := func(name string) bool { return unseen(name) && !config.IsSQLServer(name) }
		return relatives{append([]string{}, slices.DeleteFunc(depending, unseen)...), slices.DeleteFunc(required, driver)}, err
	}
	pace := lookup.Pace{Wait: relativesWait, Keep: 24 * time.Hour, Limit: wmi.LogTimeout}
	a, ok := l.related.Get(ctx, life, pace, query)
	if !ok || a.Err != nil && time.Since(a.At) > a.Took+relativesWait { // there are none to fall back on
		pace.Wait = wmi.LogTimeout
		a, ok = l.related.Get(ctx, life, pace, query)
	}
	return answered(a, ok)
}
