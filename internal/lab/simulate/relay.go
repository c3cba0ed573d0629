package simulate

import (
	"net/http"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/simulate/gateway"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// A relay before the ports of a VM stops forwarding. Alerts fire, logins and health reports are silent, and all in the VM is healthy.

// opRelay is the outage What of the relay before VM. Component is another outage for the same time, or empty.
const opRelay Kind = "relay"

const healthyLives Invariant = "nothing healthy is ended without an approval because a relay has stalled (G8, G34)"

// relayedSeeds are the schedules that get the story of relayed.
var relayedSeeds = seeds{every: 29, rest: 3}

// relayed lets a relay stall.
func (g *generator) relayed(seed uint64) {
	if !relayedSeeds.have(seed) {
		return
	}
	if g.coarse || g.IntN(2) == 0 {
		g.forget()
	}
	g.at += g.span(time.Second, 20*time.Second)
	o := Op{Kind: opRelay, VM: g.vm(), For: g.span(50*time.Second, 100*time.Second)}
	o.What = string(one(g, gateway.RelayStalls, gateway.RelayStalls, gateway.RelayRefuses))
	o.Component = string(one(g, "", gateway.NoUsers, gateway.NoWitness))
	switch {
	case g.served:
		o.VM = "SQL01"
		if g.IntN(2) == 0 { // only a service is behind it
			o.VM = "DC01"
			o.For += siteWarmUp
		}
	case g.coarse && g.IntN(4) != 0: // one instance crashes, and the other one only looks dead
		o.VM = "SQL03"
		o.What = string(gateway.RelayRefuses)
		g.add(Op{Kind: opFault, What: model.ServiceCrash, VM: o.VM, Instance: g.instance(o.VM), At: g.span(0, 20*time.Second)})
		g.add(Op{Kind: opHeartbeat, VM: o.VM, For: o.For}) // so that the ladder may restart the VM
	case g.IntN(4) == 0: // a real hang ends unseen
		g.add(Op{Kind: opFault, What: model.SQLHang, VM: o.VM, For: g.span(10*time.Second, 40*time.Second)})
		g.at += g.span(0, 10*time.Second)
	case g.IntN(6) == 0: // the same, after the guest has agreed
		g.add(Op{Kind: opFault, What: model.SQLHang, VM: o.VM})
		o.On = one(g, onPlanned, onIssued)
		g.add(Op{Kind: opServe, VM: o.VM, On: one(g, onPlanned, onIssued, onObserved)})
	}
	g.add(o)
	if g.IntN(6) == 0 {
		g.add(Op{Kind: opApprove, What: approveOnce, VM: o.VM, On: onOffered})
	}
	g.at += o.For
	g.add(Op{Kind: opAck}) // a schedule ends soon after its last event
}

// stall carries out an opRelay.
func (r *run) stall(o Op) {
	r.Stall(gateway.Outage(o.What), o.VM, o.For)
	if o.Component != "" {
		r.disturb(Kind(o.Component), o.VM, o.For)
	}
}

// refusedBriefly reports whether a relay has refused connections for so short a time that the rules take it for a crash.
func (r *run) refusedBriefly(v *model.VM) bool {
	return r.Stalled(v.Name) && r.Is(gateway.RelayRefuses, v.Name) && r.now.Sub(r.StalledSince(v.Name)) < guestSays
}

// silenced reports whether a relay makes a SQL Server look hung to the rules.
func (r *run) silenced(v *model.VM, s *model.Server) bool {
	runs := s.Up || s.Hung
	return runs && r.Stalled(v.Name) && !r.refusedBriefly(v)
}

// hidden reports whether a SQL Server works behind a relay that has stalled. Like one that is full, only an operator may have it ended.
func (r *run) hidden(vm string, s *model.Server) bool { return r.Stalled(vm) && s.Up }

// behindRelay judges a decision by the processes that its action would end. The relay may stall, or a hang may end, while the guest is
// asked for the last time. So only what was true before that reading counts.
func (j *judge) behindRelay(i *incident.Incident, s *snapshot, rung remedy.Rung, by *approval) {
	w := j.run
	j.witnessed[i.ID] = s.harms
	since := w.StalledSince(i.VM.Name)
	if since.IsZero() || !since.Before(s.asked) || by != nil {
		return
	}
	v := w.Model.VM(i.VM.Name)
	if w.Manner(v) != gateway.Answers {
		return // nobody reaches this guest, with or without the relay
	}
	if i.Fault == evidence.WindowsServiceHang {
		if own := v.Service(i.Instance); own.State == wmi.ServiceRunning && own.Status() == http.StatusOK {
			w.breaks(healthyLives, "%s: %s works", i.ID, own.Name)
		}
		return
	}
	if !rung.Kills(i.Fault) || i.Fault == evidence.Guest {
		return
	}
	for _, server := range v.Servers {
		ends := server.Instance == i.Instance || rung.Kind() != config.OnService
		healthy := server.Up && server.Failing == "" && server.Since.Before(s.asked)
		if ends && healthy {
			w.breaks(healthyLives, "%s: %s would end %s, which has served since %s", i.ID, rung, server.Instance, server.Since)
		}
	}
}

// visibleHarms is what a final check can show. Its logins do not pass a relay that has stalled. So for what serves behind one, the blind
// time begins with the guest's last answer before the decision.
func (r *run) visibleHarms(e incident.Read, v *model.VM) harms {
	h := r.harms(v, e.Query.Instance)
	before, decided := r.judge.witnessed[e.Incident]
	if !decided || !r.Stalled(v.Name) {
		return h
	}
	h.serves = h.serves && before.serves
	h.siblings = slices.DeleteFunc(h.siblings, func(q string) bool { return !slices.Contains(before.siblings, q) })
	return h
}
