package gateway

import (
	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// Vitals are the background readings of a VM.
func (f *Fake) Vitals(a evidence.Query) evidence.VMStats {
	v := evidence.VMStats{
		VM: a.VM, Work: map[string]evidence.Reading[evidence.Work]{}, Logins: map[string]evidence.Reading[evidence.Login]{}, Disks: f.disks(a),
	}
	if !a.Includes(evidence.FieldGuest) {
		return v
	}
	vm := f.Config.Cluster(a.VM.Cluster).VirtualMachine(a.VM.Name)
	for _, c := range vm.Services {
		v.Logins[c.Name] = f.Check(vm.Name, c, f.Model.Now())
	}
	for _, q := range vm.SQLServers {
		r := evidence.Reading[evidence.Work]{At: f.Model.Now(), Failure: f.Refusal(a.VM.Name, q.Instance)}
		if why := f.Barred(a.VM.Name, q.Instance); why != dial.Answered {
			r.Failure = why
		}
		if s := f.Leads(a.VM.Name).Server(q.Instance); r.Known() && s != nil {
			r.Value.Backup = s.Backup
			r.Value.Restore = s.Restore
			r.Value.Recovering = s.Recovering
			r.Value.Databases = map[string]string{}
			for name, state := range f.databasesOf(s) {
				if state != "ONLINE" {
					r.Value.Databases[name] = state
				}
			}
			if !s.Open.IsZero() {
				r.Value.Oldest = f.Model.Now().Sub(s.Open)
			}
			if s.RollingBack {
				r.Value.Rollbacks = 1
				r.Value.RollingBack = r.Value.Oldest
			}
		}
		v.Work[q.Instance] = r
		l := f.login(a.VM.Name, q.Instance, false, a.Timeout, f.Model.Now())
		l.Value = evidence.Login{Up: l.Value.Up, Reason: l.Value.Reason, ErrorNumber: l.Value.ErrorNumber}
		v.Logins[q.Instance] = l
		f.diagnostics(a.VM.Name, q.Instance, f.Model.Now()) // opens the stream, and keeps it open
	}
	if !a.EventsSince.IsZero() {
		v.PlannedShutdown = known(f.Leads(a.VM.Name).PlannedShutdown(a.EventsSince), f.Model.Now(), f.Deaf(a.VM.Name))
	}
	return v
}
