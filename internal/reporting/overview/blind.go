package overview

import (
	"slices"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// Unreliable is what Hypervigil does for a VM with a blind spot. It may still restart a SQL Server that crashes, because a refused
// connection needs no login.
const Unreliable = "unreliable"

// BlindSpot is a reason why Hypervigil can miss a fault. The readiness check does not show it, because that check assumes an alert.
type BlindSpot struct {
	Instance string `json:"sql_instance,omitempty"` // empty if it hides everything in the VM
	Text     string `json:"text"`
}

// Blind are the blind spots of a VM.
type Blind []BlindSpot

// Hides says why Hypervigil can miss a fault of an instance, a service or the whole VM; empty if it would notice the fault.
func (b Blind) Hides(f evidence.Fault, instance string) string {
	for _, spot := range b {
		if spot.Instance == "" || !f.OfService() && (instance == spot.Instance || instance == evidence.NoInstance) {
			return spot.Text
		}
	}
	return ""
}

// blinding are the alerts about a machine that Hypervigil cannot read.
var blinding = map[string]bool{
	"HypervigilCertificateRefused": true, "HypervigilCredentialRefused": true, "HypervigilWrongMachine": true, "HypervigilProbesLost": true,
}

// blindingAll are the alerts that hide the faults of a whole cluster, or of all clusters if they name none.
var blindingAll = map[string]bool{"HypervigilClusterBlind": true, "HypervigilExporterDown": true, "HypervigilTargetsMissing": true}

// blindingAlerts are the firing alerts that hide faults, by what they are about. A silence does not end a blind spot.
type blindingAlerts map[evidence.VM][]Alert

func blindingOf(l *Alerts) blindingAlerts {
	if l == nil {
		return nil
	}
	by := blindingAlerts{}
	for _, a := range l.Firing {
		if !a.Over && (blinding[a.Name] && a.VM.Name != "" || blindingAll[a.Name]) {
			by[a.VM] = append(by[a.VM], a)
		}
	}
	return by
}

// spots lists the blind spots of a VM. The receiver's own logins show some before an alert fires. Only alerts show those of the exporter.
func (by blindingAlerts) spots(id evidence.VM, vm *VM) Blind {
	var b Blind
	for _, q := range vm.SQLServers {
		if q.Health.Barred {
			b = append(b, BlindSpot{q.Instance, "Hypervigil cannot log in to SQL Server, so it can miss a fault and cannot verify a recovery"})
		}
	}
	for _, a := range slices.Concat(by[id], by[evidence.VM{Cluster: id.Cluster}], by[evidence.VM{}]) {
		if spot := (BlindSpot{a.Instance, "Hypervigil can miss a fault while " + a.Name + " fires"}); !slices.Contains(b, spot) {
			b = append(b, spot)
		}
	}
	return b
}

// doubt counts the VMs with a blind spot as Unreliable if Hypervigil would act on them otherwise, and adds the reasons.
func (o *Overview) doubt(firing *Alerts) {
	h, alerts := &o.Hypervigil, blindingOf(firing)
	for _, c := range o.Clusters {
		for _, vm := range c.vms() {
			id := evidence.VM{Cluster: c.Name, Name: vm.Name}
			mode, spots := h.would[id], alerts.spots(id, &vm)
			if len(spots) == 0 || mode != string(config.Act) && mode != string(config.Propose) {
				continue
			}
			if h.Recovery[mode]--; h.Recovery[mode] == 0 {
				delete(h.Recovery, mode)
			}
			h.Recovery[Unreliable]++
			h.would[id] = Unreliable
			if n := slices.IndexFunc(h.Blocked, func(b Obstacle) bool { return b.Text == spots[0].Text }); n >= 0 {
				h.Blocked[n].VMs++
			} else {
				h.Blocked = append(h.Blocked, Obstacle{VMs: 1, First: vm.Name, Text: spots[0].Text})
			}
		}
	}
}
