package gateway

import (
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/sqlserver"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// Latency is how long a snapshot takes: as long as the slowest reading, up to its timeout. Without an outage, it is the given time.
func (f *Fake) Latency(a evidence.Query, took time.Duration) time.Duration {
	took = max(f.latency(a, took), f.searchTakes(a))
	if a.Instance == evidence.NoInstance || !slices.Contains(a.Fields, evidence.FieldLogin) || f.other(a) != nil {
		return took
	}
	switch f.Refusal(a.VM.Name, a.Instance) { // the other answers are quick, or the port accepts no connection
	case dial.Answered:
		return max(took, min(f.loginTakes(a.VM.Name, slices.Contains(a.Fields, evidence.FieldDatabases)), a.LoginLimit()))
	case dial.LoginTimeout, dial.TLSTimeout:
		return max(took, a.LoginLimit())
	}
	return took
}

// latency is Latency without the logins that may take longer than the rest.
func (f *Fake) latency(a evidence.Query, took time.Duration) time.Duration {
	if f.Is(Slow, "") {
		took = a.Timeout * 9 / 10
	}
	var longest time.Duration // of what does not answer
	for _, p := range a.Fields {
		late := false
		switch p {
		case evidence.FieldAlert:
			late = f.Is(AMDown, "") || f.Is(Cut, "")
		case evidence.FieldLogin, evidence.FieldDatabases, evidence.FieldDiagnostics:
			if c := f.other(a); c != nil {
				late = p == evidence.FieldLogin && f.checkWaits(a.VM.Name, c)
			} else if a.Instance != evidence.NoInstance {
				why := f.Refusal(a.VM.Name, a.Instance)
				late = why != dial.Answered && why != dial.Refused
				if why == dial.TCPTimeout && p != evidence.FieldDiagnostics && f.Deaf(a.VM.Name) == dial.Answered {
					late = false
					took = max(took, sqlserver.SilentAfter) // a firewall hides the closed port, and the guest is asked
				}
			}
		case evidence.FieldService, evidence.FieldDependents, evidence.FieldProcess, evidence.FieldEvents, evidence.FieldGuest,
			evidence.FieldDumps, evidence.FieldSetup, evidence.FieldStartErrors, evidence.FieldRecovery, evidence.FieldGuestGroups,
			evidence.FieldStopEvents, evidence.FieldRequired, evidence.FieldWitness, evidence.FieldGuestHost:
			late = f.Deaf(a.VM.Name) != dial.Answered
		case evidence.FieldSiblings:
			for _, q := range f.entry(a.VM).SQLServers {
				why := f.Refusal(a.VM.Name, q.Instance)
				silent := why != dial.Answered && why != dial.Refused
				late = late || (q.Instance != a.Instance && silent)
			}
		case evidence.FieldHost, evidence.FieldActivity, evidence.FieldUplinks, evidence.FieldMonitoring, evidence.FieldMigrated:
			late = a.Owner != "" && f.Silent(a.Owner)
		case evidence.FieldViews, evidence.FieldCopies:
			for _, n := range f.queriesOf(a.Nodes) {
				late = late || f.Silent(n)
			}
		case evidence.FieldPlacement:
			for _, n := range f.Model.Spec.Nodes {
				late = late || f.Silent(n)
			}
		case evidence.FieldLoads:
			for _, n := range f.queriesOf(a.Loads) {
				late = late || (n != "" && f.Silent(n))
			}
		case evidence.FieldStormCheck:
			late = f.Is(Controls, "") || f.Is(Cut, "")
		}
		if late {
			longest = max(longest, a.LimitOf(p.Source()))
		}
	}
	return max(longest, min(took, a.Timeout))
}

func (f *Fake) queriesOf(nodes []string) []string {
	if len(nodes) == 0 {
		return f.Model.Spec.Nodes
	}
	return nodes
}

// Read returns the readings that internal/gateway would make at a given time.
func (f *Fake) Read(a evidence.Query, at time.Time) evidence.Snapshot {
	r := evidence.Snapshot{Started: at, Finished: f.Model.Now()}
	vm := f.Config.Cluster(a.VM.Cluster).VirtualMachine(a.VM.Name)
	v := f.Leads(a.VM.Name)
	deaf := f.Deaf(a.VM.Name)
	name := ""
	other := f.other(a)
	if other != nil {
		name = other.Name
	} else if a.Instance != evidence.NoInstance {
		name = vm.SQLServer(a.Instance).ServiceName()
	}
	databases := false
	for _, p := range a.Fields {
		databases = databases || p == evidence.FieldDatabases
	}
	for _, p := range a.Fields {
		switch p {
		case evidence.FieldAlert:
			r.Alert = f.Alert(a.AlertLabels, at)
		case evidence.FieldRights:
			r.Rights = f.rights(a, at)
		case evidence.FieldGuest:
			r.Guest = known(wmi.GuestIdentity{ComputerName: v.Name, ProductUUID: v.ProductUUID, LastBoot: v.Booted}, at, deaf)
		case evidence.FieldHost:
			r.Host = f.host(a, vm, at)
		case evidence.FieldViews:
			r.Views = f.Views(f.queriesOf(a.Nodes), vm.GroupName(), at)
			if a.Last == evidence.FieldViews {
				f.addVMOfRole(r.Views, a.Via, vm.GroupName())
			}
		case evidence.FieldCopies:
			r.Copies = f.lists(a.Nodes, at).Of(f.entry(a.VM), a.VMID)
		case evidence.FieldUplinks:
			why := dial.Answered
			if a.Owner == "" {
				why = dial.Other
			} else if f.Silent(a.Owner) {
				why = dial.TCPTimeout
			}
			r.Uplinks = known(f.uplinks(a.Owner), at, why)
		case evidence.FieldSelf:
			r.Self = evidence.Reading[evidence.Self]{Value: f.Self[vm.Name], At: at}
		case evidence.FieldMonitoring:
			r.Monitoring = f.monitoring(a, at)
		case evidence.FieldJob:
			r.Job = f.job(a, at)
		case evidence.FieldMigrated:
			percent, moves := f.Model.Migrated(f.Model.VM(vm.Name))
			why := dial.Answered
			if a.Owner != "" && f.Silent(a.Owner) {
				why = dial.TCPTimeout
			} else if !moves {
				why = dial.Other
			}
			r.Migrated = known(percent, at, why)
		case evidence.FieldLoads:
			r.Loads = f.loads(a.Loads, f.Model.VM(vm.Name), at)
		case evidence.FieldPlacement:
			r.Placement = f.placement(a, vm, at)
		case evidence.FieldStormCheck:
			r.StormCheck = evidence.Reading[evidence.StormCheck]{At: at, Value: f.stormCheck(a.VM)}
		case evidence.FieldActivity:
			r.Activity = f.activity(a, vm.Name, at)
		case evidence.FieldGuestHost:
			r.GuestHost = known(v.Owner, at, deaf)
		case evidence.FieldGuestGroups:
			r.GuestGroups = f.guestGroups(v, at, deaf)
		case evidence.FieldDumps:
			r.Dumps = known(dumps(f.Model, v), at, deaf)
		case evidence.FieldSetup:
			r.Setup = known(setups(v), at, deaf)
		case evidence.FieldSiblings:
			r.Siblings = map[string]evidence.Reading[evidence.Login]{}
			r.SiblingDiagnostics = map[string]evidence.Reading[evidence.Diagnostics]{}
			for _, q := range f.entry(a.VM).SQLServers {
				if q.Instance == a.Instance {
					continue
				}
				r.Siblings[q.Instance] = f.login(a.VM.Name, q.Instance, false, a.LoginLimit(), at)
				if d := f.diagnostics(a.VM.Name, q.Instance, at); !r.Siblings[q.Instance].Value.Up {
					r.SiblingDiagnostics[q.Instance] = d
				}
			}
		case evidence.FieldLogin:
			if other != nil {
				r.Login = f.Check(a.VM.Name, other, at)
			} else if name != "" {
				r.Login = f.login(a.VM.Name, a.Instance, databases, a.LoginLimit(), at)
			}
		case evidence.FieldWitness:
			if name != "" && (other == nil || other.Check != "") {
				r.Witness = f.witness(a, name, at)
			}
		case evidence.FieldSiblingWitnesses:
			r.SiblingWitnesses = f.siblingWitnesses(a, at)
		case evidence.FieldDatabases: // with the login
		case evidence.FieldDiagnostics:
			if name != "" && other == nil {
				r.Diagnostics = f.diagnostics(a.VM.Name, a.Instance, at)
			}
		case evidence.FieldService:
			if name != "" {
				r.Service = service(v, name, at, deaf)
			}
		case evidence.FieldProcess:
			if name != "" {
				r.Process = f.process(v, name, a.PID, at, deaf)
			}
		case evidence.FieldDependents:
			if name != "" {
				r.Dependents = known(dependents(v, name), at, deaf)
			}
		case evidence.FieldEvents:
			if name != "" {
				r.Events = known(events(v, name, a.EventsSince), at, deaf)
				if s := v.Service(name); s != nil && deaf == dial.Answered && serviceOf(v, s).Unexplained() {
					r.Stop = known(stopOf(v, s, f.Model.Now()), at, deaf)
					r.Stop.Took = f.Model.Now().Sub(at)
				}
				for _, d := range a.Dependents {
					if r.DependentEvents == nil {
						r.DependentEvents = map[string][]wmi.Event{}
					}
					if deaf == dial.Answered {
						r.DependentEvents[d] = events(v, d, a.EventsSince)
					}
				}
			}
		case evidence.FieldRequired:
			if other != nil {
				r.Required = known(named(v, a.Required), at, deaf)
			}
		case evidence.FieldRecovery:
			if s := v.Service(name); s != nil {
				r.Recovery = known(s.Recovery.Actions(), at, deaf)
				r.RecoveryDelays = s.Recovery.Delays()
			}
		case evidence.FieldStopEvents:
			if name != "" && other == nil {
				r.StopEvents = known(stopEvents(v, name, a.EventsSince), at, deaf)
			}
		case evidence.FieldStartErrors:
			r.StartErrors = known(startErrors(v, a.Service, a.EventsSince), at, deaf)
		}
	}
	f.delayLogs(a, &r, name)
	return r
}

// known is a reading, or the reason why it failed.
func known[T any](v T, at time.Time, why dial.Reason) evidence.Reading[T] {
	if why != dial.Answered {
		return evidence.Reading[T]{At: at, Failure: why, Detail: "not answered"}
	}
	return evidence.Reading[T]{Value: v, At: at}
}

// Alert answers as the API of two Alertmanagers.
func (f *Fake) Alert(labels map[string]string, at time.Time) evidence.Reading[evidence.Alert] {
	if f.Is(AMDown, "") || f.Is(Cut, "") {
		return evidence.Reading[evidence.Alert]{At: at, Failure: dial.TCPTimeout, Value: evidence.Alert{Asked: 2}}
	}
	r := evidence.Reading[evidence.Alert]{At: at, Value: evidence.Alert{Asked: 2, Reachable: 2}}
	if since := f.Alerted(labels); !since.IsZero() {
		r.Value.StartsAt = since
		r.Value.Suppressed = f.Is(Silence, labels["vm"])
		r.Value.Active = !r.Value.Suppressed && !f.Is(AMHalf, "")
	}
	return r
}

// stormCheck reads the other VMs and the control addresses (G17).
func (f *Fake) stormCheck(of evidence.VM) evidence.StormCheck {
	vms := f.listed(of.Cluster).VirtualMachines
	s := evidence.StormCheck{Watched: make([]evidence.Sibling, 0, len(vms))}
	for _, vm := range vms {
		if vm.Name != of.Name && len(vm.SQLServers) > 0 {
			why := f.Connects(vm)
			s.Watched = append(s.Watched, evidence.Sibling{VM: vm.Name, Owner: f.owners[vm.GroupName()], Sick: why != dial.Answered, Reason: why})
		}
	}
	for n, c := range f.Config.Receiver.Controls {
		control := evidence.Control{Address: c, OK: true}
		firstIsDown := n == 0 && f.Is(Controls, "")
		if f.Is(Cut, "") || firstIsDown {
			control.OK = false
			control.Reason = dial.TCPTimeout
		}
		s.Controls = append(s.Controls, control)
	}
	return s
}

// Unidentified reports whether a node has not said since the receiver's start whether it is the lab, and cannot say it now.
func (f *Fake) Unidentified() bool {
	return slices.ContainsFunc(f.Model.Spec.Nodes, func(n string) bool { return f.Silent(n) && !f.identified[n] })
}

// Lab reads whether all nodes identify themselves as the lab; a silent node counts by its earlier answer.
func (f *Fake) Lab() evidence.Reading[bool] {
	for _, n := range f.Model.Spec.Nodes {
		switch {
		case !f.Silent(n):
			f.identified[n] = true
		case !f.identified[n]:
			return evidence.Reading[bool]{At: f.Model.Now(), Failure: dial.Other, Detail: n + " has not identified itself"}
		}
	}
	for _, n := range f.Model.Spec.Nodes {
		if f.Is(Stranger, n) {
			return evidence.Reading[bool]{At: f.Model.Now()}
		}
	}
	return evidence.Reading[bool]{At: f.Model.Now(), Value: !f.Elsewhere}
}
