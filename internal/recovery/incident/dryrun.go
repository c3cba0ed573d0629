package incident

import (
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// rehearseTimeout limits the readings of a readiness check on a quick Windows.
const rehearseTimeout = 3 * time.Second

// Readiness is the readiness of one VM. It is not kept over a restart.
type Readiness struct {
	At    time.Time       `json:"at"` // when the evidence was read; zero before the first check
	Rungs []RungReadiness `json:"rungs"`
	// Took is how long the check has read.
	Took time.Duration `json:"-"`
	// manual are the actions that an operator could start by hand.
	manual []ManualAction
}

// RungReadiness is the readiness of one rung: could it begin if its fault occurred now?
type RungReadiness struct {
	Fault    evidence.Fault `json:"fault"`
	Instance string         `json:"sql_instance"` // "-" if the rung acts on the whole VM
	Rung     remedy.Rung    `json:"rung"`
	Mode     config.Mode    `json:"mode"` // how far the rung may go here; it does not count for Ready
	Ready    bool           `json:"ready"`
	// Unproven says what could not be found out, such as a right that Windows does not report. It does not count for Ready.
	Unproven string `json:"unproven,omitempty"`
	// Decisive is the first verdict that does not pass; zero if all do.
	Decisive guard.Verdict   `json:"decisive,omitzero"`
	Verdicts []guard.Verdict `json:"verdicts"`
	// Predicted is the expected time from the accepted alert to the end of the rung: the guards' waits, and the longest
	// verified run of this rung on this VM in the last 24 h or, if there is none (Bound), its time limit.
	Predicted time.Duration `json:"predicted_ns,omitempty"`
	Bound     bool          `json:"bound,omitempty"`
}

// DryRun asks for a snapshot about each instance of a healthy VM. Queries lists them when they are made.
type DryRun struct {
	VM      evidence.VM
	Queries func() []evidence.Query
}

func (DryRun) effect() {}

// DryRunDone is the answer to a DryRun effect: a snapshot for each of its Queries, in their order.
type DryRunDone struct {
	At
	VM        evidence.VM
	Snapshots []evidence.Snapshot `json:"Rounds"` // in recordings since 0.1.0
	// Trials are those of State.Trials. They are made before the snapshots, which must be recent.
	Trials []evidence.Trial `json:",omitempty"`
}

// took is the time since the first reading began.
func (d DryRunDone) took() (longest time.Duration) {
	snaps := d.Snapshots
	for _, t := range d.Trials {
		snaps = slices.Concat(snaps, t.Snapshots)
	}
	for n := range snaps {
		if began := snaps[n].Started; !began.IsZero() {
			longest = max(longest, d.at().Sub(began))
		}
	}
	return longest
}

// instancesOf lists what a readiness check makes a snapshot about: each SQL Server or, without one, the VM, and then each other service.
func instancesOf(vm *config.VirtualMachine) []string {
	var list []string
	for _, server := range vm.SQLServers {
		list = append(list, server.Instance)
	}
	if len(list) == 0 {
		list = append(list, evidence.NoInstance)
	}
	for _, service := range vm.Services {
		list = append(list, service.Name)
	}
	return list
}

// suits reports whether an instance can have a fault. A service without a check cannot be seen to hang.
func suits(vm *config.VirtualMachine, instance string, fault evidence.Fault) bool {
	if s := vm.Service(instance); s != nil {
		if fault == evidence.WindowsServiceHang {
			return s.Check != ""
		}
		return fault == evidence.WindowsService
	}
	return !fault.OfService() && vm.CanHave(string(fault))
}

// dryRunQueries are the readings of a readiness check.
func (st *stepper) dryRunQueries(id evidence.VM, vm *config.VirtualMachine) []evidence.Query {
	var queries []evidence.Query
	for n, instance := range instancesOf(vm) {
		i := &Incident{Subject: plannedOf(id, vm, instance), OpenedAt: st.now}
		// No alert has these labels: this only checks whether an Alertmanager answers.
		i.Alert = Alert{StartsAt: st.now, Labels: map[string]string{"alertname": "HypervigilRehearsal", "cluster": id.Cluster, "vm": id.Name}}
		query := st.newQuery(i)
		query.Timeout = rehearseTimeout
		query.AsOperator = true
		query.Rehearsal = true
		query.Fields = st.dryRunNeeds(i, vm, n == 0)
		if slices.Contains(query.Fields, evidence.FieldLoads) {
			query.Timeout = senseTimeout
		}
		// Nobody waits for the result, so a machine that seems to be alive gets as long as an incident would give it at most.
		if _, lost := st.s.VMs.of(id).early[evidence.NoInstance]; !lost && !st.s.busy(id) {
			query.ExtraGuestTimeout = maxExtraTimeout
			if st.s.Clusters[id.Cluster].Seen.Answers == len(st.s.Config.Cluster(id.Cluster).Nodes) {
				query.ExtraTimeout = maxExtraTimeout
			}
		}
		query.LoginTimeout = st.loginTimeout(query)
		queries = append(queries, query)
	}
	return queries
}

// dryRunNeeds lists the readings for all rungs of the policy's ladders, and for actions by hand, that are checked with this
// instance. Those that act on the whole VM are checked with the first one.
func (st *stepper) dryRunNeeds(i *Incident, vm *config.VirtualMachine, first bool) []evidence.Field {
	var fields []evidence.Field
	addNeeds := func(in *guard.Input) {
		if first || in.Rung.Kind() == config.OnService {
			fields = append(fields, guard.Needs(in)...)
			fields = append(fields, in.Rung.Needs()...)
		}
	}
	in := st.input(i)
	for fault := range in.Policy.Ladders {
		for _, name := range in.Policy.Ladder(fault) {
			in.Subject.Fault = evidence.Fault(fault)
			in.Rung = remedy.Rung(name)
			if suits(vm, i.Instance, in.Subject.Fault) {
				addNeeds(in)
			}
		}
	}
	hand := st.input(st.handIncident(i.Subject, Requested{}))
	for _, rung := range ManualRungs() {
		hand.Rung = rung
		addNeeds(hand)
	}
	slow := func(f evidence.Field) bool { return f == evidence.FieldStopEvents } // Windows takes long to search that log
	return slices.DeleteFunc(evidence.Unique(fields), slow)
}

// dryRunDone evaluates the actions by hand and, unless an incident is being handled, each rung of the policy's ladders: a VM with
// a fault does not show how ready it was.
func (st *stepper) dryRunDone(d DryRunDone) {
	for _, t := range d.Trials {
		st.trialDone(t)
	}
	for n := range d.Snapshots {
		st.learn(d.VM, &d.Snapshots[n])
	}
	vm, ok := st.s.inventory(d.VM)
	if !ok {
		return
	}
	known := *st.s.VMs.of(d.VM)
	readiness := known.Readiness
	instances := instancesOf(vm)
	if len(d.Snapshots) > len(instances) { // a reload has removed one
		d.Snapshots = d.Snapshots[:len(instances)]
	}
	for n, snap := range d.Snapshots {
		known.loggedIn(instances[n], snap.Login)
	}
	if !st.s.busy(d.VM) {
		readiness.At = st.now
		readiness.Rungs = st.readinessOf(d, vm)
		readiness.Took = d.took()
	}
	readiness.manual = st.manualActions(d.VM, vm, d.Snapshots)
	known.Readiness = readiness
	st.setVM(d.VM, known, false)
	if c, ok := st.s.Clusters[d.VM.Cluster]; ok {
		c.Seen = c.Seen.checked(d.Snapshots)
		st.setCluster(d.VM.Cluster, c, false)
	}
}

// readinessOf evaluates each rung of the policy's ladders.
func (st *stepper) readinessOf(d DryRunDone, vm *config.VirtualMachine) []RungReadiness {
	var list []RungReadiness
	policy := st.s.policy(vm)
	instances := instancesOf(vm)
	for _, fault := range evidence.Faults() {
		for _, name := range policy.Ladder(string(fault)) {
			rung := remedy.Rung(name)
			if _, ok := remedy.SpecOf(rung); !ok {
				continue
			}
			for n, snap := range d.Snapshots {
				if !suits(vm, instances[n], fault) {
					continue
				}
				snap := trimmed(&snap, vm.GroupName())
				instance := evidence.NoInstance
				if rung.Kind() == config.OnService {
					instance = instances[n]
				} else if n > 0 {
					break // a rung for the whole VM is checked once
				}
				list = append(list, st.rungReadiness(evidence.Subject{VM: d.VM, Instance: instance, Fault: fault}, rung, snap))
			}
		}
	}
	return list
}

func (st *stepper) rungReadiness(subject evidence.Subject, rung remedy.Rung, snap *evidence.Snapshot) RungReadiness {
	i := &Incident{
		Subject: subject, Ladder: []remedy.Rung{rung}, Snapshots: []*evidence.Snapshot{snap}, OpenedAt: st.now, Alert: Alert{StartsAt: st.now},
	}
	in := st.input(i)
	in.StopEvent.Read = true // that log is only read during an incident
	r := RungReadiness{
		Fault: subject.Fault, Instance: subject.Instance, Rung: rung, Mode: in.Mode(), Verdicts: guard.DryRun(*in),
	}
	r.Verdicts = append(r.Verdicts, st.wouldLeave(i, in)...)
	r.Unproven = guard.Unproven(r.Verdicts)
	decisive, stopped := guard.Decide(r.Verdicts)
	r.Decisive = decisive
	r.Ready = !stopped
	if least, _, ok := guard.LeastAge(subject.Fault, st.timePolicy(i), in.Info); ok {
		longest := st.longest(subject, rung)
		r.Bound = longest == 0
		if r.Bound {
			longest = remedy.Longest()
			if rung.Acts(config.OnNode) {
				longest = max(longest, remedy.MoveLimit(remedy.Live, snap.Placement.Value.Memory.Value))
			}
		}
		r.Predicted = least + longest
	}
	return r
}
