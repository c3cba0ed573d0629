package incident

import (
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// readinessTimeout limits the readings of a readiness check on a quick Windows.
const readinessTimeout = 3 * time.Second

// Readiness is the readiness of one VM. It is not kept over a restart.
type Readiness struct {
	At    time.Time       `json:"at"` // when the evidence was read; zero before the first check
	Rungs []RungReadiness `json:"rungs"`
	// Took is how long the readings of the check took.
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
	// Predicted is the expected time from the accepted alert to the end of the rung. It is the guards' waits plus the longest verified run of
	// this rung on this VM in the last 24 h. If there was no such run, the rung's time limit takes its place, and Bound is set.
	Predicted time.Duration `json:"predicted_ns,omitempty"`
	Bound     bool          `json:"bound,omitempty"`
}

// CheckReadiness asks for a snapshot about each instance of a healthy VM. Queries lists them when they are made.
type CheckReadiness struct {
	VM      evidence.VM
	Queries func() []evidence.Query
}

func (CheckReadiness) effect() {}

// ReadinessChecked is the answer to a CheckReadiness effect: a snapshot for each of its Queries, in their order.
type ReadinessChecked struct {
	At
	VM        evidence.VM
	Snapshots []evidence.Snapshot `json:"Rounds"` // in recordings since 0.1.0
	// Machines are those of State.MachinesDue. They are checked before the snapshots are read, which must be recent.
	Machines []evidence.MachineReadiness `json:"Trials,omitempty"` // the name in recordings
}

// took is the time since the first reading began.
func (e ReadinessChecked) took() (longest time.Duration) {
	snaps := e.Snapshots
	for _, machine := range e.Machines {
		snaps = slices.Concat(snaps, machine.Snapshots)
	}
	for n := range snaps {
		if began := snaps[n].Started; !began.IsZero() {
			longest = max(longest, e.at().Sub(began))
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

// readinessQueries are the readings of a readiness check.
func (st *stepper) readinessQueries(id evidence.VM, vm *config.VirtualMachine) []evidence.Query {
	var queries []evidence.Query
	for n, instance := range instancesOf(vm) {
		i := &Incident{Subject: plannedOf(id, vm, instance), OpenedAt: st.now}
		// No alert has these labels: this only checks whether an Alertmanager answers.
		i.Alert = Alert{StartsAt: st.now, Labels: map[string]string{"alertname": "HypervigilRehearsal", "cluster": id.Cluster, "vm": id.Name}}
		query := st.newQuery(i)
		query.Timeout = readinessTimeout
		query.AsOperator = true
		query.ForReadiness = true
		query.Fields = st.s.readable(id, st.readinessNeeds(i, vm, n == 0))
		if slices.Contains(query.Fields, evidence.FieldLoads) {
			query.Timeout = pollTimeout
		}
		// Nobody waits for the result, so a machine that seems to be alive gets as long as an incident would give it at most.
		_, heartbeatLost := st.s.VMs.of(id).early[evidence.NoInstance]
		if !heartbeatLost && !st.s.busy(id) {
			query.ExtraGuestTimeout = maxExtraTimeout
			allNodesAnswer := st.s.Clusters[id.Cluster].Seen.Answers == len(st.s.Config.Cluster(id.Cluster).Nodes)
			if allNodesAnswer {
				query.ExtraTimeout = maxExtraTimeout
			}
		}
		query.LoginTimeout = st.loginTimeout(query, 0)
		queries = append(queries, query)
	}
	return queries
}

// readinessNeeds lists the readings that a readiness check makes for one instance. They cover the rungs of the policy's ladders, and the
// actions by hand. Rungs that act on the whole VM are checked only with the VM's first instance.
func (st *stepper) readinessNeeds(i *Incident, vm *config.VirtualMachine, firstInstance bool) []evidence.Field {
	var fields []evidence.Field
	addNeeds := func(in *guard.Input) {
		if firstInstance || in.Rung.Kind() == config.OnService {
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
	for _, rung := range ManualRungsOn(vm.RunsOn) {
		hand.Rung = rung
		addNeeds(hand)
	}
	slow := func(f evidence.Field) bool { return f == evidence.FieldStopEvents } // Windows takes long to search that log
	return slices.DeleteFunc(evidence.Unique(fields), slow)
}

// readinessChecked keeps what a readiness check has read about the machines, the logins and the nodes, and evaluates the actions by hand.
// It also evaluates each rung of the ladders, unless an incident is being handled: a VM with a fault does not show how ready it was.
func (st *stepper) readinessChecked(e ReadinessChecked) {
	for _, machine := range e.Machines {
		st.machineChecked(machine)
	}
	for n := range e.Snapshots {
		st.learnSpeed(e.VM, &e.Snapshots[n])
	}
	vm, ok := st.s.inventory(e.VM)
	if !ok {
		return
	}
	known := *st.s.VMs.of(e.VM)
	readiness := known.Readiness
	instances := instancesOf(vm)
	if len(e.Snapshots) > len(instances) { // a reload has removed an instance, and it is unknown which snapshot is about it
		return
	}
	for n, snap := range e.Snapshots {
		known.loggedIn(instances[n], snap.Login)
	}
	if !st.s.busy(e.VM) {
		readiness.At = st.now
		readiness.Rungs = st.readinessOf(e, vm)
		readiness.Took = e.took()
	}
	readiness.manual = st.manualActions(e.VM, vm, e.Snapshots)
	known.Readiness = readiness
	st.setVM(e.VM, known)
	st.noteReplicated(e.VM, e.Snapshots)
	if c, ok := st.s.Clusters[e.VM.Cluster]; ok {
		c.Seen = c.Seen.checked(e.Snapshots)
		st.setCluster(e.VM.Cluster, c)
	}
}

// noteReplicated stores whether a VM is replicated, if that has changed.
func (st *stepper) noteReplicated(id evidence.VM, snapshots []evidence.Snapshot) {
	vm := *st.s.VMs.of(id)
	for _, snap := range snapshots {
		if snap.Activity.Known() && snap.Activity.Value.Replicated() != vm.Replicated {
			vm.Replicated = !vm.Replicated
			st.storeVM(id, vm)
		}
	}
}

// readinessOf evaluates each rung of the policy's ladders.
func (st *stepper) readinessOf(e ReadinessChecked, vm *config.VirtualMachine) []RungReadiness {
	var list []RungReadiness
	policy := st.s.policy(vm)
	for _, fault := range evidence.Faults() {
		for _, name := range policy.Ladder(string(fault)) {
			rung := remedy.Rung(name)
			if _, ok := remedy.SpecOf(rung); ok {
				list = append(list, st.readinessOfRung(e, vm, fault, rung)...)
			}
		}
	}
	return list
}

// readinessOfRung evaluates a rung for each instance that can have the fault. A rung that acts on the whole VM is evaluated at most once,
// with the first snapshot: only that one has its readings (readinessNeeds).
func (st *stepper) readinessOfRung(e ReadinessChecked, vm *config.VirtualMachine, fault evidence.Fault, rung remedy.Rung) []RungReadiness {
	var list []RungReadiness
	instances := instancesOf(vm)
	wholeVM := rung.Kind() != config.OnService
	for n, snap := range e.Snapshots {
		if wholeVM && n > 0 {
			break
		}
		if !suits(vm, instances[n], fault) {
			continue
		}
		subject := evidence.Subject{VM: e.VM, Instance: instances[n], Fault: fault}
		if wholeVM {
			subject.Instance = evidence.NoInstance
		}
		list = append(list, st.rungReadiness(subject, rung, trimmed(&snap, vm.GroupName())))
	}
	return list
}

// rungReadiness runs the safety checks of one rung with an incident that is made up for it, and predicts how long the rung takes.
func (st *stepper) rungReadiness(subject evidence.Subject, rung remedy.Rung, snap *evidence.Snapshot) RungReadiness {
	i := &Incident{
		Subject: subject, Ladder: []remedy.Rung{rung}, Snapshots: []*evidence.Snapshot{snap}, OpenedAt: st.now, Alert: Alert{StartsAt: st.now},
	}
	in := st.input(i)
	in.StopEvent.Read = true // as if the log of stops had been searched, which only happens during an incident
	r := RungReadiness{
		Fault: subject.Fault, Instance: subject.Instance, Rung: rung, Mode: in.ExpectedMode(), Verdicts: guard.Readiness(*in),
	}
	r.Verdicts = append(r.Verdicts, st.sendVerdicts(i, in)...)
	r.Unproven = guard.Unproven(r.Verdicts)
	decisive, stopped := guard.Decide(r.Verdicts)
	r.Decisive = decisive
	r.Ready = !stopped
	if guardsWait, _, ok := guard.LeastAge(subject.Fault, st.timePolicy(i), in.Info); ok {
		longest := st.longestRun(subject, rung)
		r.Bound = longest == 0
		if r.Bound {
			longest = remedy.Longest()
			if rung.Acts(config.OnNode) {
				longest = max(longest, remedy.MoveLimit(remedy.Live, snap.Placement.Value.Memory.Value))
			}
		}
		r.Predicted = guardsWait + longest
	}
	return r
}
