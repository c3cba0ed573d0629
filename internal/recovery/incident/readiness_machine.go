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

// "Ready" means that the command would be sent. So a readiness check begins with the readiness of the machines: the guest and the nodes. It
// runs the real final checks without their commands, and reads the operator account's rights. The result of a node serves all its VMs.

// How often a machine is checked. That happens during the readiness check of a VM, so each time is rounded up to the next one.
const (
	checkMachineEvery = 5 * time.Minute
	// retryGuest and retryNode apply after a problem, so that its fix shows soon. The check of a node sends the node about 30 requests.
	retryGuest = readinessEvery / 2
	retryNode  = 3 * readinessEvery / 2
	// The VM that checked a node checks it again. Another one does after this delay, because the first may have moved or have an incident.
	otherVMChecksAfter = 2 * readinessEvery
	// resultCountsFor is the age after which a result is ignored.
	resultCountsFor = 3 * checkMachineEvery
	// rightsTimeout limits the reading of the rights, which takes several queries in a row.
	rightsTimeout = 2 * maxFinalReading
)

// systemProcess is the ID of the process System, which every Windows has. Reading it takes as long as reading any other by its ID.
const systemProcess = 4

// machineResult is the newest result about the readiness of a guest or a node.
type machineResult struct {
	at      time.Time
	by      evidence.VM // the VM whose readiness check read it
	account string
	rights  evidence.Reading[evidence.Rights]
	// timings are those of the final checks, by the right that their command needs. A node without our VMs has none.
	timings map[evidence.Right]guard.Timing
}

// current returns the result, or none if it is too old or about another account.
func (m machineResult) current(account string, now time.Time) machineResult {
	if m.account != account || now.Sub(m.at) > resultCountsFor {
		return machineResult{}
	}
	return m
}

// grant is what the machine reported about a right.
func (m machineResult) grant(r evidence.Right) evidence.Grant {
	if !m.rights.At.IsZero() && !m.rights.Known() {
		return evidence.Grant{Why: "Windows does not report its rights (" + m.rights.Describe() + ")"}
	}
	return m.rights.Value[r]
}

// troubled reports whether a result is worth repeating soon: a final check had a problem, or a right is missing. A missing right counts
// only if Hypervigil acts on the VM. Where it only observes, a right may be missing for months.
func (m machineResult) troubled(acts bool) bool {
	for _, timing := range m.timings {
		if timing.Problem != "" {
			return true
		}
	}
	for _, g := range m.rights.Value {
		if acts && g.Access == evidence.Missing {
			return true
		}
	}
	return false
}

// repeatAfter is how old the result must be before a VM checks the machine again. retry applies if the result is troubled.
func (m machineResult) repeatAfter(checker evidence.VM, acts bool, retry time.Duration) time.Duration {
	wait := checkMachineEvery
	if m.troubled(acts) {
		wait = retry
	}
	if m.by != checker {
		wait += otherVMChecksAfter
	}
	return wait
}

// account is the user name of the account that needs a right on a node or in the guest of a VM.
func (s *State) account(cluster, machine string, r evidence.Right) string {
	cl := s.Config.Cluster(cluster)
	if cl == nil {
		return ""
	}
	name := cl.Operator
	if inGuest(r) {
		var guest config.Guest
		vm, listed := s.inventory(evidence.VM{Cluster: cluster, Name: machine})
		if listed {
			guest = vm.Guest
		}
		name = cl.Accounts(guest).Operator
	}
	if c := s.Config.Credentials[name]; c != nil && c.Username != "" {
		return c.Username
	}
	return name // the receiver's own account
}

func inGuest(r evidence.Right) bool {
	return r == evidence.ControlServices || r == evidence.EndProcesses
}

// resultOn is the current result of a node. If node is empty, it is the result of the VM's guest.
func (s *State) resultOn(id evidence.VM, node string, now time.Time) machineResult {
	if node == "" {
		return s.VMs.of(id).guestReadiness.current(s.account(id.Cluster, id.Name, evidence.ControlServices), now)
	}
	return s.Clusters[id.Cluster].nodeReadiness[s.checkedNode(id, node)].current(s.account(id.Cluster, node, evidence.ControlVMs), now)
}

// checkedNode is the key of a node's result. Its VMs without a cluster need fewer rights and commands, and share a result of their own.
type checkedNode struct{ name, layer string }

func (s *State) checkedNode(id evidence.VM, node string) checkedNode {
	return checkedNode{name: node, layer: s.layerOf(id).String()}
}

// MachinesDue lists the machines that the readiness check of a VM must check now. ReadinessChecked brings their results.
func (s *State) MachinesDue(id evidence.VM, now time.Time) []evidence.MachineReadiness {
	vm, ok := s.inventory(id)
	st := &stepper{s: *s, now: now}
	owner := st.owner(&Incident{Subject: evidence.Subject{VM: id}})
	layer := s.layerOf(id)
	hostUnknown := owner == "" && layer.Has(config.LayerHost)
	located := !hostUnknown && s.VMs.of(id).Identity.Binding.Machine() != ""
	if !ok || !located || s.busy(id) {
		return nil
	}
	cluster := s.Config.Cluster(id.Cluster)
	acts := cluster.Mode != config.Observe && s.policy(vm).Acts() && !vm.Found
	due := func(node string, retry time.Duration) bool { // an empty node means the guest
		last := s.resultOn(id, node, now)
		ownerNotTimed := node != "" && node == owner && len(last.timings) == 0
		return ownerNotTimed || now.Sub(last.at) >= last.repeatAfter(id, acts, retry)
	}
	var list []evidence.MachineReadiness
	hasOperator := vm.Guest.Address != "" && !vm.Found
	if hasOperator && due("", retryGuest) {
		instance := instancesOf(vm)[0]
		if instance == evidence.NoInstance && len(vm.Services) > 0 {
			instance = vm.Services[0].Name
		}
		list = append(list, st.machineQueries(plannedOf(id, vm, instance), checkedMachine{owner: owner}))
	}
	subject := plannedOf(id, vm, evidence.NoInstance)
	allAnswer := s.Clusters[id.Cluster].Seen.Answers == len(cluster.Nodes) // a silent node would delay the check
	nodes := slices.DeleteFunc(slices.Clone(cluster.Nodes), func(node *config.Node) bool {
		return node.Name != owner && !layer.Has(config.LayerCluster) // it never gets a command for this VM
	})
	for n, node := range nodes {
		if !due(node.Name, retryNode) {
			continue
		}
		target := checkedMachine{node: node.Name, owner: owner}
		if node.Name == owner {
			target.secondNode = owner // unless all nodes answer, any other node may be the silent one
			if allAnswer {
				target.secondNode = nodes[(n+1)%len(nodes)].Name
			}
		} else if !allAnswer || s.hosts(id.Cluster, node.Name) {
			// A node that owns VMs is checked by those. An empty node is checked from here, because a move may go there.
			continue
		}
		list = append(list, st.machineQueries(subject, target))
	}
	return list
}

// hosts reports whether a node owns a clustered VM of the inventory.
func (s *State) hosts(cluster, node string) bool {
	return slices.ContainsFunc(s.Config.Cluster(cluster).VMsOn(config.LayerCluster), func(vm *config.VirtualMachine) bool {
		return s.Owner(evidence.VM{Cluster: cluster, Name: vm.Name}) == node
	})
}

// checkedMachine is the node or the guest that the readiness check of a VM asks.
type checkedMachine struct {
	node       string // empty for the guest of the VM
	owner      string // the node that runs the VM
	secondNode string // also asked by the final checks on the owner, and may be the owner itself; empty for other machines
}

// machineQueries prepares the check of a machine: the final check of each command that it could get, and then the reading of the rights.
// For a node that does not run the VM, only the rights are read.
func (st *stepper) machineQueries(subject evidence.Subject, target checkedMachine) evidence.MachineReadiness {
	i := &Incident{Subject: subject, OpenedAt: st.now, Alert: Alert{StartsAt: st.now}}
	check := evidence.MachineReadiness{VM: subject.VM, Node: target.node, RunsOn: st.s.layerOf(subject.VM)}
	check.Account = st.s.account(subject.Cluster, target.node, evidence.ControlVMs)
	from := evidence.FromHosts
	var commands []remedy.Command
	switch target.node {
	case "": // the guest
		from = evidence.FromGuest
		check.Account = st.s.account(subject.Cluster, subject.VM.Name, evidence.ControlServices)
		commands = st.guestCommandsToTime(i)
	case target.owner:
		commands = []remedy.Command{{Method: remedy.ResetSystem, Node: target.owner}}
		if check.RunsOn.HasRung(config.RungLiveMigrate) {
			commands = append(commands, remedy.Command{Method: remedy.MoveGroup, Node: target.secondNode})
		}
	}
	for _, command := range commands {
		query := st.finalQuery(i, &CommandRecord{Command: command, Owner: target.owner})
		query.Fields = slices.DeleteFunc(query.Fields, func(f evidence.Field) bool { return f.Source() != from })
		if target.secondNode != "" && !slices.Contains(query.Nodes, target.secondNode) {
			query.Nodes = append(query.Nodes, target.secondNode)
		}
		// A real final check that is repeated gets up to maxFinalReading (sendNeeds), so this one gets as long.
		query.ExtraTimeout = maxFinalReading - query.Timeout
		query.ExtraGuestTimeout = maxFinalReading - query.Timeout
		check.Queries = append(check.Queries, query)
	}
	query := st.newQuery(i)
	query.Fields = []evidence.Field{evidence.FieldRights}
	query.Via = target.node
	query.AsOperator = true
	query.Timeout = rightsTimeout
	check.Queries = append(check.Queries, query)
	return check
}

// guestCommandsToTime lists the commands whose final checks are timed in a guest. None of them is sent.
func (st *stepper) guestCommandsToTime(i *Incident) []remedy.Command {
	start := remedy.Command{Method: remedy.StartService, Instance: i.Instance, OfService: i.Fault.OfService()}
	start.Service = st.serviceOf(i, start)
	if start.Service == "" {
		return nil
	}
	if start.OfService {
		return []remedy.Command{start}
	}
	return []remedy.Command{start, {Method: remedy.TerminateProcess, Instance: i.Instance, PID: systemProcess}}
}

// commandOf reconstructs the command from the query of its final check. It fills in only what guard.Time needs to judge the age of the
// answers. ok is false for the query that reads the rights.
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

// machineChecked keeps the result about a guest or a node.
func (st *stepper) machineChecked(check evidence.MachineReadiness) {
	vm, ok := st.s.inventory(check.VM)
	if !ok || len(check.Snapshots) == 0 {
		return
	}
	result := st.s.resultOn(check.VM, check.Node, st.now) // the earlier rights stay if the machine has become silent
	result.at = st.now
	result.by = check.VM
	result.account = check.Account
	result.timings = map[evidence.Right]guard.Timing{}
	machine := check.Node
	if machine == "" {
		machine = check.VM.Name
	}
	// The check of a machine ends at the first query that meets silence. The queries after it were not asked and have no snapshot. They
	// get the last snapshot and the last timing instead.
	var timing guard.Timing
	for n, query := range check.Queries {
		asked := n < len(check.Snapshots)
		snap := &check.Snapshots[min(n, len(check.Snapshots)-1)]
		if g, _, ok := snap.Group(vm.GroupName()); ok && g.Owner != check.Node {
			return // the VM has moved meanwhile
		}
		if snap.Copies[check.Node].Known() && len(snap.Copies.Running()) == 0 {
			return // the same without a cluster
		}
		cmd, isFinalCheck := commandOf(query, snap)
		if !isFinalCheck {
			if asked {
				result.rights = snap.Rights
			}
			continue
		}
		if asked {
			st.learnSpeed(check.VM, snap)
			timing = guard.Time(snap, cmd, machine)
		}
		result.timings[cmd.Method.Right()] = timing
	}
	st.setMachineResult(check, result)
	st.rightsRead(check.VM.Cluster, machine, result)
}

// setMachineResult keeps a result with the node that was checked or, for a guest, with its VM.
func (st *stepper) setMachineResult(check evidence.MachineReadiness, result machineResult) {
	if check.Node == "" {
		known := *st.s.VMs.of(check.VM)
		known.guestReadiness = result
		st.setVM(check.VM, known)
	} else {
		cluster := st.s.Clusters[check.VM.Cluster]
		nodes := map[checkedNode]machineResult{}
		maps.Copy(nodes, cluster.nodeReadiness)
		nodes[st.s.checkedNode(check.VM, check.Node)] = result
		cluster.nodeReadiness = nodes
		st.setCluster(check.VM.Cluster, cluster)
	}
}

// sendVerdicts says whether the commands of a rung would pass their final checks in time, and whether Windows would allow them.
func (st *stepper) sendVerdicts(i *Incident, in *guard.Input) []guard.Verdict {
	owner := st.owner(i)
	guest := st.s.resultOn(i.VM, "", st.now)
	host := st.s.resultOn(i.VM, owner, st.now)
	var permits []guard.Permit
	var timings []guard.Timing
	for _, right := range in.Rung.Rights(i.Fault) {
		if inGuest(right) {
			permits = append(permits, st.permit(i.Cluster, i.VM.Name, right, guest))
			timings = append(timings, guest.timings[right])
			// The final check of a command to the guest also asks the host and the cluster. It uses the reader account for that, and their
			// answers may be older. So the host's timing counts only if the host was late, or was not tried.
			hostTiming := host.timings[evidence.ControlVMs]
			if in.RunsOn.Has(config.LayerHost) && (hostTiming.Late || !hostTiming.Tried) {
				timings = append(timings, hostTiming)
			}
			continue
		}
		permits = append(permits, st.permit(i.Cluster, owner, right, host))
		timings = append(timings, host.timings[right])
		onlyOnOwner := in.Rung.Kind() == config.OnVM && right == evidence.ControlVMs
		if onlyOnOwner {
			continue
		}
		for _, node := range st.s.Config.Cluster(i.Cluster).Nodes { // the command goes to the node that gets the VM
			result := st.s.resultOn(i.VM, node.Name, st.now)
			if node.Name != owner && result.rights.Known() {
				permits = append(permits, st.permit(i.Cluster, node.Name, right, result))
			}
		}
	}
	rights := guard.MayAct(in, permits)
	if rights.Stops() { // the final check may fail for the same reason
		return []guard.Verdict{rights}
	}
	return []guard.Verdict{rights, guard.InTime(in, timings)}
}
