package overview

import (
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// Obstacle is a reason why Hypervigil would not repair a fault of some VMs now, although their policy allows it.
type Obstacle struct {
	VMs int `json:"vms"`
	// Services counts other services instead of VMs.
	Services int       `json:"services,omitempty"`
	First    string    `json:"first"` // the name of one of them
	Text     string    `json:"text"`
	Until    time.Time `json:"until,omitzero"` // if that is known
	// OwnLimit is set for a wait after earlier actions, which ends by itself.
	OwnLimit bool `json:"own_limit,omitempty"`
}

// Describe returns the reason with the VMs that it applies to.
func (o Obstacle) Describe() string {
	who := o.First
	if o.VMs > 1 {
		who += " and " + display.Plural(o.VMs-1, "other VM")
	}
	if o.Services > 1 {
		who += " and " + display.Plural(o.Services-1, "other service")
	}
	return who + ": " + o.Text
}

// obstacles lists each reason once.
type obstacles struct {
	list  []Obstacle
	index map[obstacleKey]int
}

type obstacleKey struct {
	guard, reason string
	until         time.Time
}

// entry returns the entry for the result of a safety check, and adds it if it is new. name is the VM or service that it applies to.
func (o *obstacles) entry(name string, v guard.Verdict, now time.Time) *Obstacle {
	key := obstacleKey{guard: v.Guard, reason: v.Reason, until: v.Until.Truncate(time.Minute)}
	if v.Until.Sub(now) < slack { // the check only needs a new reading
		key.until = time.Time{}
		v.Until = time.Time{}
	}
	if o.index == nil {
		o.index = map[obstacleKey]int{}
	}
	if _, known := o.index[key]; !known {
		o.index[key] = len(o.list)
		ownLimit := v.Outcome == guard.Hold && v.Means(guard.OwnLimit) && !v.Until.IsZero()
		o.list = append(o.list, Obstacle{First: name, Text: v.Detail, Until: v.Until.UTC(), OwnLimit: ownLimit})
	}
	return &o.list[o.index[key]]
}

// first returns as many obstacles as the overview lists.
func (o *obstacles) first() []Obstacle { return o.list[:min(len(o.list), maxMissing)] }

// countRecovery counts the VMs by what Hypervigil would do if they failed now: act, propose, observe or OnHold. It also adds the reasons
// why it would not act as far as the policy allows.
func (h *Hypervigil) countRecovery(s *incident.State, now time.Time) {
	h.Recovery = map[string]int{}
	h.recoveryOf = map[evidence.VM]string{}
	var vms, services obstacles
	halted := haltedEverywhere(s)
	for _, cl := range s.Config.Clusters {
		for _, vm := range cl.VirtualMachines {
			id := evidence.VM{Cluster: cl.Name, Name: vm.Name}
			recovery := s.Recovery(id, now)
			obstacle := recovery.Obstacle
			if halted {
				obstacle = guard.Verdict{Outcome: guard.Hold} // it has no Detail, because Hypervigil.Text gives the reason
			}
			response := responseTo(obstacle, recovery.Mode, recovery.Allowed())
			h.recoveryOf[id] = response
			h.Recovery[response]++
			reason := reasonOfVM(s, id, vm, obstacle, now)
			hasReason := obstacle.Outcome != "" && reason != ""
			if hasReason && recovery.Allowed() {
				vms.entry(vm.Name, obstacle, now).VMs++
			}
			if !halted {
				services.addServices(s, id, vm.Services, reason, now)
			}
		}
	}
	h.Blocked = vms.first()
	h.BlockedServices = services.first()
}

// reasonOfVM returns the reason of an obstacle, or "" if the obstacle concerns only a service. That can happen in a VM without SQL Servers.
// Such an obstacle must not be listed with those of SQL Servers, and is left to addServices.
func reasonOfVM(s *incident.State, id evidence.VM, vm *config.VirtualMachine, obstacle guard.Verdict, now time.Time) string {
	if len(vm.SQLServers) > 0 {
		return obstacle.Detail
	}
	ofSQLServer := s.ServiceRecovery(id, "", now).Obstacle // without a name, ServiceRecovery is about SQL Server
	if ofSQLServer.Detail != obstacle.Detail {
		return ""
	}
	return obstacle.Detail
}

// responseTo is what Hypervigil would do if a VM failed now. allowed says whether the VM's mode allows a recovery at all.
func responseTo(obstacle guard.Verdict, mode config.Mode, allowed bool) string {
	switch {
	case obstacle.Outcome == "" || !allowed:
		return string(mode)
	case obstacle.Outcome == guard.Propose:
		return string(config.Propose)
	}
	return OnHold
}

// haltedEverywhere reports whether a problem of Hypervigil itself prevents every recovery.
func haltedEverywhere(s *incident.State) bool {
	noAlerts := s.WatchdogMissing || !s.NoPrometheusSince.IsZero()
	noLedger := s.Unwritten != nil || s.LedgerLost()
	return noAlerts || noLedger || s.Behind() != ""
}

// addServices adds the obstacles of a VM's services, except those with vmReason, the reason of the VM itself.
func (o *obstacles) addServices(s *incident.State, id evidence.VM, services []*config.Service, vmReason string, now time.Time) {
	for _, service := range services {
		recovery := s.ServiceRecovery(id, service.Name, now)
		reason := recovery.Obstacle.Detail
		if recovery.Allowed() && reason != "" && reason != vmReason {
			o.entry(Affected{VM: id, Service: service.Name}.Scope(), recovery.Obstacle, now).Services++
		}
	}
}

// Obstacles are those of the VMs, and then those of other services.
func (h Hypervigil) Obstacles() []Obstacle { return slices.Concat(h.Blocked, h.BlockedServices) }

// LimitNote explains the obstacles that are Hypervigil's own limits; empty if there are none.
func (h Hypervigil) LimitNote() string {
	if !slices.ContainsFunc(h.Obstacles(), func(o Obstacle) bool { return o.OwnLimit }) {
		return ""
	}
	return "Hypervigil waits on purpose after its actions, so that a mistake cannot spread. It still reports faults, and you can act by hand."
}
