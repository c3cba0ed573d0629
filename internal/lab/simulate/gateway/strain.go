package gateway

import (
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/lab/model"
)

// Balances reports whether the cluster balances its load continuously.
func (f *Fake) Balances() bool { return f.Model.Spec.Era.Balancing > 0 }

// strain is a time when a VM began or ceased to lack resources, as far as SQL Server's diagnostics can tell.
type strain struct {
	at time.Time
	on bool
}

// Strains records which VMs lack resources now. SQL Server checks about as often as Prometheus.
func (f *Fake) Strains() {
	f.strained = f.strained || slices.ContainsFunc(f.Model.Nodes, func(n *model.Node) bool { return n.Starved.On }) ||
		slices.ContainsFunc(f.Model.VMs, func(v *model.VM) bool { return v.Starved.On })
	if !f.strained {
		return
	}
	for _, v := range f.Model.VMs {
		list := f.strain[v.Name]
		was := len(list) > 0 && list[len(list)-1].on
		if on := f.Model.Suffers(v); on != was {
			f.strain[v.Name] = append(list, strain{f.Model.Now(), on})
		}
	}
}

// Strained reports whether a VM has lacked resources at least once.
func (f *Fake) Strained() bool { return f.strained }

// sufferedAt reports whether a VM lacked resources at a time, as far as SQL Server had noticed.
func (f *Fake) sufferedAt(v *model.VM, at time.Time) bool {
	for _, s := range slices.Backward(f.strain[v.Name]) {
		if !s.at.After(at) {
			return s.on
		}
	}
	return false
}

// RelievedAt is when a VM last ceased to lack resources; now if it has not, and zero if it never did.
func (f *Fake) RelievedAt(v *model.VM) time.Time {
	list := f.strain[v.Name]
	switch {
	case len(list) == 0:
		return time.Time{}
	case list[len(list)-1].on:
		return f.Model.Now()
	}
	return list[len(list)-1].at
}
