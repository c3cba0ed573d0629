package overview

import (
	"slices"
	"time"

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

// of returns the entry for the result of a safety check. name is what it applies to.
func (o *obstacles) of(name string, v guard.Verdict, now time.Time) *Obstacle {
	key := obstacleKey{v.Guard, v.Reason, v.Until.Truncate(time.Minute)}
	if v.Until.Sub(now) < slack { // the check only needs a new reading
		key.until, v.Until = time.Time{}, time.Time{}
	}
	if o.index == nil {
		o.index = map[obstacleKey]int{}
	}
	if _, known := o.index[key]; !known {
		o.index[key] = len(o.list)
		o.list = append(o.list, Obstacle{First: name, Text: v.Detail, Until: v.Until.UTC()})
	}
	return &o.list[o.index[key]]
}

func (o *obstacles) first() []Obstacle { return o.list[:min(len(o.list), maxMissing)] }

// recovery counts the VMs by what Hypervigil would do if they failed now: act, propose, observe or OnHold. It also adds the reasons why it
// would not act as far as the policy allows.
func (h *Hypervigil) recovery(s *incident.State, now time.Time) {
	h.Recovery, h.would = map[string]int{}, map[evidence.VM]string{}
	var vms, services obstacles
	deaf := s.WatchdogMissing || s.Unwritten != nil || s.LedgerLost() || s.Overloaded > 0 || !s.NoPrometheusSince.IsZero() // which Hypervigil.Text says
	for _, cl := range s.Config.Clusters {
		for _, vm := range cl.VirtualMachines {
			id := evidence.VM{Cluster: cl.Name, Name: vm.Name}
			r := s.Recovery(id, now)
			o := r.Obstacle
			if deaf {
				o = guard.Verdict{Outcome: guard.Hold}
			}
			switch {
			case o.Outcome == "" || !r.Allowed():
				h.would[id] = string(r.Mode)
			case o.Outcome == guard.Propose:
				h.would[id] = "propose"
			default:
				h.would[id] = OnHold
			}
			h.Recovery[h.would[id]]++
			if len(vm.SQLServers) == 0 && s.ServiceRecovery(id, "", now).Obstacle.Detail != o.Detail {
				o.Detail = "" // it is about a service of the VM, and must not be listed together with the reasons of SQL Servers
			}
			if o.Outcome != "" && o.Detail != "" && r.Allowed() {
				vms.of(vm.Name, o, now).VMs++
			}
			for _, service := range vm.Services {
				if r := s.ServiceRecovery(id, service.Name, now); !deaf && r.Allowed() && r.Obstacle.Detail != "" && r.Obstacle.Detail != o.Detail {
					services.of(Affected{VM: id, Service: service.Name}.Scope(), r.Obstacle, now).Services++
				}
			}
		}
	}
	h.Blocked, h.BlockedServices = vms.first(), services.first()
}

// Obstacles are those of the VMs, and then those of other services.
func (h Hypervigil) Obstacles() []Obstacle { return slices.Concat(h.Blocked, h.BlockedServices) }
