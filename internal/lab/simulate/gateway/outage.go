package gateway

import (
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
)

// Outage is a disturbance that the model does not have, because it concerns the receiver's view of the cluster or is rare.
type Outage string

// The outages. Most concern a VM or a node, the others everything.
const (
	BlindNode  Outage = "blind-node"  // the receiver cannot query a node
	BlindGuest Outage = "blind-guest" // the receiver cannot query a guest
	BlindSQL   Outage = "blind-sql"   // the monitoring login fails, though SQL Server works
	SlowLogin  Outage = "slow-login"  // a login to the SQL Servers of a VM takes LoginTakes
	Controls   Outage = "controls"    // an address outside the cluster does not answer
	Cut        Outage = "cut"         // the receiver's network fails
	Slow       Outage = "slow"        // every reading takes nearly as long as allowed
	AMDown     Outage = "am-down"     // no Alertmanager answers
	AMHalf     Outage = "am-half"     // one of two Alertmanagers has lost its alerts, except Watchdog
	Silence    Outage = "silence"     // the alerts of a VM are silenced
	Suspend    Outage = "suspend"     // an operator has paused a node
	Drain      Outage = "drain"       // an operator drains a node
	Split      Outage = "split"       // a node sees only itself; the others see it down
	Quorum     Outage = "quorum"      // the cluster has no quorum
	Stranger   Outage = "stranger"    // a node does not identify itself as the lab
	Swap       Outage = "swap"        // the addresses of a VM lead to another one
	OldAddress Outage = "old-address" // a guest has a new address, which the receiver does not know yet
	Lock       Outage = "lock"        // the group of a VM is locked
	Queue      Outage = "queue"       // the group is queued for a move
	Embedded   Outage = "embedded"    // a service inside the guest that the cluster monitors has failed
)

// outage is one that has begun; name is empty if it concerns everything.
type outage struct {
	kind  Outage
	name  string
	until time.Time
}

// StartOutage starts an outage that ends after d.
func (f *Fake) StartOutage(k Outage, name string, d time.Duration) {
	now := f.Model.Now()
	f.outages = slices.DeleteFunc(f.outages, func(o outage) bool {
		replaced := o.kind == k && o.name == name
		return replaced || !now.Before(o.until)
	})
	f.outages = append(f.outages, outage{k, name, now.Add(d)})
}

// End ends all outages.
func (f *Fake) End() { f.outages = nil }

// Disturbed reports whether any outage is active.
func (f *Fake) Disturbed() bool {
	return slices.ContainsFunc(f.outages, func(o outage) bool { return f.Model.Now().Before(o.until) })
}

// Is reports whether an outage is active.
func (f *Fake) Is(k Outage, name string) bool {
	for n := range f.outages {
		if o := &f.outages[n]; o.kind == k && o.name == name {
			return f.Model.Now().Before(o.until)
		}
	}
	return false
}

// SwapAddresses lets the addresses of a VM lead to another one for d.
func (f *Fake) SwapAddresses(vm, to string, d time.Duration) {
	f.swapped[vm] = to
	f.StartOutage(Swap, vm, d)
}

// Leads is the VM that answers at another VM's addresses.
func (f *Fake) Leads(vm string) *model.VM {
	if f.Is(Swap, vm) {
		return f.Model.VM(f.swapped[vm])
	}
	return f.Model.VM(vm)
}

// Manner is how a guest's network answers a client.
type Manner int

// The manners.
const (
	Answers Manner = iota
	Hangs          // accepts connections and sends nothing
	Unanswered
)

// Manner is how the network of a guest answers.
func (f *Fake) Manner(v *model.VM) Manner {
	switch {
	case !f.Model.Reachable(v):
		return Unanswered
	case v.Guest == model.GuestHung:
		return Hangs
	}
	return Answers
}

// Unlisted is the name of a host that the world may have, and hypervigil.yml never has.
const Unlisted = "HV-DR"

// Silent reports whether a node does not answer the receiver, or is never asked.
func (f *Fake) Silent(node string) bool {
	n := f.Model.Node(node)
	down := !n.Powered || n.Hung
	refuses := n.Deaf || n.Expired
	unreachable := f.Is(Cut, "") || f.Is(BlindNode, node) || node == Unlisted
	return down || refuses || unreachable
}

// Deaf is the reason why the guest at a VM's address does not answer the receiver's WinRM; Answered if it does.
func (f *Fake) Deaf(vm string) dial.Reason {
	if f.Is(Cut, "") || f.Is(BlindGuest, vm) || f.Is(OldAddress, vm) {
		return dial.TCPTimeout
	}
	if f.Leads(vm).Expired {
		return dial.TLS
	}
	switch f.Manner(f.Leads(vm)) {
	case Unanswered:
		return dial.TCPTimeout
	case Hangs:
		return dial.TLSTimeout
	case Answers:
	}
	return dial.Answered
}

// Refusal is the reason why a login to an instance fails; Answered if it succeeds.
func (f *Fake) Refusal(vm, instance string) dial.Reason {
	v := f.Leads(vm)
	switch m := f.Manner(v); {
	case f.Is(Cut, ""), f.Is(OldAddress, vm), m == Unanswered:
		return dial.TCPTimeout
	case m == Hangs:
		return dial.TLSTimeout
	}
	switch s := v.Server(instance); {
	case f.Stalled(vm) && f.Is(RelayRefuses, vm):
		return dial.Refused
	case f.Stalled(vm):
		return dial.LoginTimeout
	case s != nil && f.Queued(s) > 0:
		return dial.Refused
	case s != nil && (s.Hung || f.Full(s)):
		return dial.LoginTimeout
	case s != nil && s.Up:
	case f.Model.Spec.Stealth:
		return dial.TCPTimeout
	default:
		return dial.Refused // nothing listens on that port
	}
	return dial.Answered
}

// Connects reports whether an instance accepts a TCP connection.
func (f *Fake) Connects(vm *config.VirtualMachine) dial.Reason {
	why := dial.Other
	for _, q := range vm.SQLServers {
		why = f.Refusal(vm.Name, q.Instance)
		switch why {
		case dial.Answered, dial.LoginTimeout, dial.TLSTimeout: // accepted
			return dial.Answered
		default:
		}
	}
	return why
}
