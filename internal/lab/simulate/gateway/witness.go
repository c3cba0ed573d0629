package gateway

import (
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// The outages of a relay before the ports of a VM's SQL Servers and other services. WinRM does not pass through it.
const (
	RelayStalls  Outage = "relay-stalls"  // it accepts connections and forwards nothing
	RelayRefuses Outage = "relay-refuses" // it refuses new connections, and forwards nothing on the open ones
	NoUsers      Outage = "no-users"      // nobody else uses the SQL Servers of a VM
	NoWitness    Outage = "no-witness"    // the reader may not read the connections of a guest
)

// Stall starts an outage of the relay before a VM that ends after d.
func (f *Fake) Stall(k Outage, vm string, d time.Duration) {
	if !f.Stalled(vm) {
		f.stalledAt[vm] = f.Model.Now()
	}
	f.StartOutage(k, vm, d)
}

// Stalled reports whether the relay before a VM forwards nothing.
func (f *Fake) Stalled(vm string) bool { return !f.StalledSince(vm).IsZero() }

// StalledSince is since when the relay before a VM forwards nothing; zero if it works.
func (f *Fake) StalledSince(vm string) time.Time {
	if len(f.stalledAt) == 0 { // the common case, kept fast
		return time.Time{}
	}
	if f.Is(RelayStalls, vm) || f.Is(RelayRefuses, vm) {
		return f.stalledAt[vm]
	}
	return time.Time{}
}

// witness is what the guest reports about the subject of a query.
func (f *Fake) witness(a evidence.Query, service string, at time.Time) evidence.Reading[evidence.Witness] {
	vm := a.VM.Name
	v := f.Leads(a.VM.Name)
	s := v.Service(service)
	deaf := f.Deaf(vm)
	switch {
	case deaf != dial.Answered:
		return known(evidence.Witness{}, at, deaf)
	case s == nil:
		return known(evidence.Witness{}, at, dial.Other)
	case !evidence.Serves(s.State):
		return known(evidence.Witness{Stopped: true}, at, dial.Answered)
	case f.Is(NoWitness, vm):
		return known(evidence.Witness{}, at, dial.Permission)
	}
	var seen evidence.Witness
	if !a.ForReadiness {
		seen.Arrival = f.arrival(vm, s)
	}
	if s.Server != nil {
		q := f.Config.Cluster(a.VM.Cluster).VirtualMachine(vm).SQLServer(s.Server.Instance)
		seen.Probed = q != nil && q.Admin != nil
		seen.Batches = s.Server.Batches(f.Model.Now())
		if f.Exhausted(s.Server) {
			seen.Batches = s.Server.Batches(f.filled[s.Server].exhausted)
		}
		if f.Is(NoUsers, vm) {
			seen.Batches = 1
		}
	}
	return known(seen, at, dial.Answered)
}

// arrival is what the guest sees of the receiver's connection to a running service.
func (f *Fake) arrival(vm string, s *model.Service) evidence.Arrival {
	switch {
	case f.Stalled(vm):
		return evidence.NotArrived
	case s.Server == nil && s.Status() == 0:
		return evidence.ArrivedDirectly
	case s.Server == nil:
		return evidence.ArrivedAndClosed
	case f.Queued(s.Server) > 0:
		return evidence.BacklogFull
	case ended(s.Server): // it does not listen yet
		return evidence.NotArrived
	case s.Server.Hung, f.Exhausted(s.Server):
		return evidence.ArrivedDirectly
	}
	return evidence.ArrivedAndClosed
}

// siblingWitnesses are what the guest reports about the other instances that accept no login.
func (f *Fake) siblingWitnesses(a evidence.Query, at time.Time) map[string]evidence.Reading[evidence.Witness] {
	if a.ForReadiness {
		return nil
	}
	all := map[string]evidence.Reading[evidence.Witness]{}
	for _, q := range f.Config.Cluster(a.VM.Cluster).VirtualMachine(a.VM.Name).SQLServers {
		if q.Instance != a.Instance && !f.login(a.VM.Name, q.Instance, false, a.LoginLimit(), at).Value.Up {
			all[q.Instance] = f.witness(a, q.ServiceName(), at)
		}
	}
	return all
}
