package incident

import (
	"maps"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// "Ready" means that the command would leave. So a readiness check begins with trials: the real final checks without their commands, and a
// reading of the operator account's rights. The trial of a node serves all its VMs.

// How often a machine is tried. Trials come with the readiness checks, so each time is rounded up to their next one.
const (
	tryEvery = 5 * time.Minute
	// After a problem, so that its fix shows soon. A trial sends a node about 30 requests.
	retryGuest = rehearseEvery / 2
	retryNode  = 3 * rehearseEvery / 2
	// The VM that made a node's trial repeats it. Another one does after this delay, because the first may have moved or have an incident.
	tryInstead = 2 * rehearseEvery
	// triedFor is how long a result counts.
	triedFor = 3 * tryEvery
	// rightsTimeout allows for some queries in a row.
	rightsTimeout = 2 * maxFinalReading
)

// systemProcess is the ID of the process System, which every Windows has. Reading it takes as long as reading any other by its ID.
const systemProcess = 4

// tried is the result of a machine's newest trial.
type tried struct {
	at      time.Time
	by      evidence.VM
	account string
	rights  evidence.Reading[evidence.Rights]
	// timings are those of the final checks, by the right that their command needs. A node without our VMs has none.
	timings map[evidence.Right]guard.Timing
}

// current returns the result, or none if it is too old or about another account.
func (t tried) current(account string, now time.Time) tried {
	if t.account != account || now.Sub(t.at) > triedFor {
		return tried{}
	}
	return t
}

// grant is what the machine reported about a right.
func (t tried) grant(r evidence.Right) evidence.Grant {
	if !t.rights.At.IsZero() && !t.rights.Known() {
		return evidence.Grant{Why: "Windows does not report its rights (" + t.rights.Describe() + ")"}
	}
	return t.rights.Value[r]
}

// troubled reports whether a result is worth repeating soon. Where Hypervigil only observes, a right may be missing for months.
func (t tried) troubled(acts bool) bool {
	for _, timing := range t.timings {
		if timing.Problem != "" {
			return true
		}
	}
	for _, g := range t.rights.Value {
		if acts && g.Access == evidence.Missing {
			return true
		}
	}
	return false
}

// account is the user name of the account that needs a right in a cluster.
func (s *State) account(cluster string, r evidence.Right) string {
	cl := s.Config.Cluster(cluster)
	if cl == nil {
		return ""
	}
	name := cl.Operator
	if inGuest(r) {
		name = cl.GuestOperator
	}
	if c := s.Config.Credentials[name]; c != nil && c.Username != "" {
		return c.Username
	}
	return name // the receiver's own account
}

func inGuest(r evidence.Right) bool {
	return r == evidence.ControlServices || r == evidence.EndProcesses
}

// triedOn is the current result of a node or, without one, of the VM's guest.
func (s *State) triedOn(id evidence.VM, node string, now time.Time) tried {
	if node == "" {
		return s.VMs.of(id).tried.current(s.account(id.Cluster, evidence.ControlServices), now)
	}
	return s.Clusters[id.Cluster].tried[node].current(s.account(id.Cluster, evidence.ControlVMs), now)
}

// Trials lists those that are due with the readiness check of a VM. DryRunDone brings their results.
func (s *State) Trials(id evidence.VM, now time.Time) []evidence.Trial {
	vm, ok := s.inventory(id)
	st := &stepper{s: *s, now: now}
	owner := st.owner(&Incident{Subject: evidence.Subject{VM: id}})
	located := owner != "" && s.VMs.of(id).Identity.Binding.VMID != ""
	if !ok || !located || s.busy(id) {
		return nil
	}
	cluster := s.Config.Cluster(id.Cluster)
	acts := cluster.Mode != config.Observe && s.policy(vm).Acts()
	due := func(node string, retry time.Duration) bool {
		last := s.triedOn(id, node, now)
		if node == owner && len(last.timings) == 0 {
			return true // its final checks were not timed yet
		}
		wait := tryEvery
		if last.troubled(acts) {
			wait = retry
		}
		if last.by != id {
			wait += tryInstead
		}
		return now.Sub(last.at) >= wait
	}
	var list []evidence.Trial
	if vm.Guest.Address != "" && due("", retryGuest) {
		instance := instancesOf(vm)[0]
		if instance == evidence.NoInstance && len(vm.Services) > 0 {
			instance = vm.Services[0].Name
		}
		list = append(list, st.trial(plannedOf(id, vm, instance), "", owner, ""))
	}
	subject := plannedOf(id, vm, evidence.NoInstance)
	allAnswer := s.Clusters[id.Cluster].Seen.Answers == len(cluster.Nodes) // a silent node would delay the check
	for n, node := range cluster.Nodes {
		switch {
		case !due(node.Name, retryNode):
		case node.Name == owner && allAnswer:
			next := cluster.Nodes[(n+1)%len(cluster.Nodes)]
			list = append(list, st.trial(subject, owner, owner, next.Name))
		case node.Name == owner:
			list = append(list, st.trial(subject, owner, owner, owner))
		case allAnswer && !s.hosts(id.Cluster, node.Name): // a move may go there
			list = append(list, st.trial(subject, node.Name, owner, ""))
		}
	}
	return list
}

// hosts reports whether a node owns a VM of the inventory.
func (s *State) hosts(cluster, node string) bool {
	owners := s.Clusters[cluster].Owners
	return slices.ContainsFunc(s.Config.Cluster(cluster).VirtualMachines, func(vm *config.VirtualMachine) bool {
		o := owners[vm.GroupName()]
		return len(o) > 0 && o[len(o)-1].Node == node
	})
}

// trial is that of a node or, without one, of the subject's guest. other is the second node that the final checks on the owner ask.
func (st *stepper) trial(subject evidence.Subject, node, owner, other string) evidence.Trial {
	i := &Incident{Subject: subject, OpenedAt: st.now, Alert: Alert{StartsAt: st.now}}
	trial := evidence.Trial{VM: subject.VM, Node: node, Account: st.s.account(subject.Cluster, evidence.ControlVMs)}
	from := evidence.FromHosts
	var commands []remedy.Command
	switch {
	case node == owner:
		commands = []remedy.Command{{Method: remedy.ResetSystem, Node: owner}, {Method: remedy.MoveGroup, Node: other}}
	case node == "":
		from = evidence.FromGuest
		trial.Account = st.s.account(subject.Cluster, evidence.ControlServices)
		start := remedy.Command{Method: remedy.StartService, Instance: subject.Instance, OfService: subject.Fault.OfService()}
		start.Service = st.serviceOf(i, start)
		if start.Service != "" {
			commands = append(commands, start)
		}
		if start.Service != "" && !start.OfService {
			commands = append(commands, remedy.Command{Method: remedy.TerminateProcess, Instance: subject.Instance, PID: systemProcess})
		}
	}
	for _, command := range commands {
		query := st.finalQuery(i, &CommandRecord{Command: command, Owner: owner})
		query.Fields = slices.DeleteFunc(query.Fields, func(f evidence.Field) bool { return f.Source() != from })
		if other != "" && !slices.Contains(query.Nodes, other) {
			query.Nodes = append(query.Nodes, other)
		}
		// A real final check gets this long after some tries.
		query.ExtraTimeout = maxFinalReading - query.Timeout
		query.ExtraGuestTimeout = maxFinalReading - query.Timeout
		trial.Queries = append(trial.Queries, query)
	}
	query := st.newQuery(i)
	query.Fields = []evidence.Field{evidence.FieldRights}
	query.Via = node
	query.AsOperator = true
	query.Timeout = rightsTimeout
	trial.Queries = append(trial.Queries, query)
	return trial
}

// commandOf is the command whose final check a query of a trial is, as far as the rule about ages needs it. ok is false for the rights.
func commandOf(q evidence.Query, snap *evidence.Snapshot) (c remedy.Command, ok bool) {
	byLastReading := map[evidence.Field]remedy.Method{
		evidence.FieldService: remedy.StartService,
		evidence.FieldProcess: remedy.TerminateProcess,
		evidence.FieldHost:    remedy.ResetSystem,
		evidence.FieldViews:   remedy.MoveGroup,
	}
	method, ok := byLastReading[q.Last]
	return remedy.Command{Method: method, Node: q.Via, Service: snap.Service.Value.Name}, ok
}

// trialDone keeps the result of a trial.
func (st *stepper) trialDone(trial evidence.Trial) {
	vm, ok := st.s.inventory(trial.VM)
	if !ok || len(trial.Snapshots) == 0 {
		return
	}
	result := st.s.triedOn(trial.VM, trial.Node, st.now) // it keeps the rights of a machine that has become silent
	result.at = st.now
	result.by = trial.VM
	result.account = trial.Account
	result.timings = map[evidence.Right]guard.Timing{}
	machine := trial.Node
	if machine == "" {
		machine = trial.VM.Name
	}
	var timing guard.Timing
	for n, query := range trial.Queries {
		snap := &trial.Snapshots[min(n, len(trial.Snapshots)-1)]
		cmd, isFinalCheck := commandOf(query, snap)
		if g, _, ok := snap.Group(vm.GroupName()); ok && g.Owner != trial.Node {
			return // the VM has moved meanwhile
		}
		asked := n < len(trial.Snapshots)
		if !isFinalCheck {
			if asked {
				result.rights = snap.Rights
			}
			continue
		}
		if asked {
			st.learn(trial.VM, snap)
			timing = guard.Time(snap, cmd, machine)
		}
		// A trial ends at the first query that meets silence. The final checks that were not asked get that query's timing.
		result.timings[cmd.Method.Right()] = timing
	}
	if trial.Node == "" {
		known := *st.s.VMs.of(trial.VM)
		known.tried = result
		st.setVM(trial.VM, known, false)
	} else {
		cluster := st.s.Clusters[trial.VM.Cluster]
		nodes := map[string]tried{}
		maps.Copy(nodes, cluster.tried)
		nodes[trial.Node] = result
		cluster.tried = nodes
		st.setCluster(trial.VM.Cluster, cluster, false)
	}
	st.rightsRead(trial.VM.Cluster, machine, result)
}

// wouldLeave says whether the commands of a rung would leave, and be allowed.
func (st *stepper) wouldLeave(i *Incident, in *guard.Input) []guard.Verdict {
	owner := st.owner(i)
	guest := st.s.triedOn(i.VM, "", st.now)
	host := st.s.triedOn(i.VM, owner, st.now)
	var permits []guard.Permit
	var timings []guard.Timing
	for _, right := range in.Rung.Rights(i.Fault) {
		if inGuest(right) {
			permits = append(permits, st.permit(i.Cluster, i.VM.Name, right, guest))
			timings = append(timings, guest.timings[right])
			// Its final check also asks the host and the cluster, but with the reader account, and their answers may be older.
			if t := host.timings[evidence.ControlVMs]; t.Late || !t.Tried {
				timings = append(timings, t)
			}
			continue
		}
		permits = append(permits, st.permit(i.Cluster, owner, right, host))
		timings = append(timings, host.timings[right])
		if in.Rung.Kind() == config.OnVM && right == evidence.ControlVMs {
			continue
		}
		for _, n := range st.s.Config.Cluster(i.Cluster).Nodes { // the command goes to the node that gets the VM
			if t := st.s.triedOn(i.VM, n.Name, st.now); n.Name != owner && t.rights.Known() {
				permits = append(permits, st.permit(i.Cluster, n.Name, right, t))
			}
		}
	}
	rights := guard.MayAct(in, permits)
	if rights.Stops() { // the final check may fail for the same reason
		return []guard.Verdict{rights}
	}
	return []guard.Verdict{rights, guard.InTime(in, timings)}
}
