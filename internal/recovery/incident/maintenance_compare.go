package incident

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// compareWithin is how long the comparison at the end of a maintenance waits for its readings.
const compareWithin = 4 * time.Minute

// Before is the state at the start of a maintenance. That of a VM is from its newest proof, which is repeated every few minutes.
type Before struct {
	VMs   map[string]VMBefore   `json:"vms,omitempty"`
	Nodes map[string]NodeBefore `json:"nodes,omitempty"`
}

// VMBefore is a VM when a maintenance began to cover it.
type VMBefore struct {
	Node      string                    `json:"node,omitempty"`
	Booted    time.Time                 `json:"booted,omitzero"`
	Instances map[string]InstanceBefore `json:"instances,omitempty"` // none if the VM had no proof
	// Down are the instances and services that did not work.
	Down []string `json:"down,omitempty"`
}

// InstanceBefore is a SQL Server before a maintenance.
type InstanceBefore struct {
	Started    time.Time                    `json:"started,omitzero"`
	Dependents []string                     `json:"dependents,omitempty"` // the running ones, such as Agent
	NotOnline  map[string]string            `json:"not_online,omitempty"` // the states of these databases
	Groups     []evidence.AvailabilityGroup `json:"groups,omitempty"`
}

// NodeBefore is the state of a node before a maintenance, in words. Left says that a sample showed it down since.
type NodeBefore struct {
	State string `json:"state"`
	Left  bool   `json:"left,omitempty"`
}

// Outcome is the result of the comparison at the end of a maintenance.
type Outcome struct {
	At time.Time `json:"at"`
	// Problems say what is not as before, or could not be read. Notes say what else there is to know. Each is one sentence.
	Problems []string `json:"problems,omitempty"`
	Notes    []string `json:"notes,omitempty"`
	// Restarted are nodes, VMs and SQL Servers. Moved are VMs, each with its way.
	Restarted []string `json:"restarted,omitempty"`
	Moved     []string `json:"moved,omitempty"`
	// ContinuedBy is the ID of a maintenance that still covers everything. It compares at its own end.
	ContinuedBy string `json:"continued_by,omitempty"`
}

// Inspect asks for the readings of a VM after a maintenance; Inspected answers it. They are for people, and change no proof.
type Inspect struct{ Query evidence.Query }

func (Inspect) effect() {}

// Inspected is the answer to an Inspect effect.
type Inspected struct {
	At
	VM       evidence.VM
	Began    time.Time
	Identity evidence.Identity
	Logins   map[string]evidence.Reading[evidence.Login] // by instance or service
}

// awaits reports whether the comparison lacks the readings of a VM.
func (m *Maintenance) awaits(vm evidence.VM) bool {
	if m.Ended.IsZero() || m.Before == nil || m.Cluster != vm.Cluster {
		return false
	}
	_, compared := m.Before.VMs[vm.Name]
	_, read := m.after[vm.Name]
	return compared && !read
}

// inspectFrom is since when the readings of a VM are wanted; zero if they are not.
func (s *State) inspectFrom(vm evidence.VM) time.Time {
	for _, m := range s.Maintenances {
		if m.awaits(vm) {
			return latest(m.Ended, s.Started)
		}
	}
	return time.Time{}
}

// inspectOf reads a VM and its guest, whatever an incident says about them.
func (st *stepper) inspectOf(id evidence.VM, vm *VM, inventoried *config.VirtualMachine) Inspect {
	query := st.senseOf(id, vm, inventoried).Query
	query.Fields = []evidence.Field{evidence.FieldHost, evidence.FieldGuest}
	query.EventsSince = time.Time{}
	query.ExtraTimeout = 0
	return Inspect{Query: query}
}

// comparedBy is when the comparison no longer waits for readings.
func (s *State) comparedBy(m *Maintenance) time.Time {
	return latest(m.Ended, s.Started).Add(compareWithin)
}

// noted is Maintenance.Before with what the state adds: VMs that have come onto the node or got their first proof, and nodes that
// went down.
func (s *State) noted(m *Maintenance, now time.Time) (before *Before, changed bool) {
	before = &Before{VMs: map[string]VMBefore{}, Nodes: map[string]NodeBefore{}}
	maps.Copy(before.VMs, orEmpty(m.Before).VMs)
	maps.Copy(before.Nodes, orEmpty(m.Before).Nodes)
	for _, name := range s.MaintainedVMs(m, now) {
		id := evidence.VM{Cluster: m.Cluster, Name: name}
		old, known := before.VMs[name]
		_, hasHeir := s.heirOf(m, Maintained{Cluster: m.Cluster, VM: name}, now)
		if !known && hasHeir {
			continue
		}
		gotFirstProof := m.Ended.IsZero() && len(old.Instances) == 0 && len(s.VMs.of(id).Identity.Baseline) > 0
		if !known || gotFirstProof {
			before.VMs[name] = s.vmBefore(id, now)
			changed = true
		}
	}
	for _, node := range s.Clusters[m.Cluster].Seen.Nodes {
		what := Maintained{Cluster: m.Cluster, Node: node.Name}
		if !s.covers(m, what, now) {
			continue
		}
		old, known := before.Nodes[node.Name]
		_, hasHeir := s.heirOf(m, what, now)
		if !known && hasHeir {
			continue
		}
		noted := NodeBefore{State: cmp.Or(old.State, nodeState(node)), Left: old.Left || node.State == wmi.NodeDown}
		if !known || noted != old {
			before.Nodes[node.Name] = noted
			changed = true
		}
	}
	return before, changed
}

const nodeUp = "up"

func nodeState(n wmi.Node) string {
	switch {
	case n.State == wmi.NodeDown:
		return "down"
	case n.Worked():
		return "paused"
	case n.State == wmi.NodeUp:
		return nodeUp
	}
	return "not up"
}

func (s *State) vmBefore(id evidence.VM, now time.Time) VMBefore {
	vm := s.VMs.of(id)
	b := VMBefore{Node: s.ownerAt(id, now), Booted: vm.VMStats.PlannedShutdown.Value.LastBoot, Instances: map[string]InstanceBefore{}}
	for instance, base := range vm.Identity.Baseline {
		notOnline := map[string]string{}
		for name, state := range base.Databases {
			if state != online {
				notOnline[name] = state
			}
		}
		for name, db := range vm.Answers[instance].Worse { // newer than the proof
			notOnline[name] = db.State
		}
		b.Instances[instance] = InstanceBefore{Started: base.StartTime, Dependents: base.Dependents, NotOnline: notOnline, Groups: base.Groups}
	}
	for _, name := range sortedKeys(vm.Answers) {
		if login := vm.Answers[name].Login; login.Known() && !login.Value.Up {
			b.Down = append(b.Down, name)
		}
	}
	return b
}

// ownerAt is the node that ran a VM at a time; empty if that is unknown.
func (s *State) ownerAt(id evidence.VM, at time.Time) (node string) {
	for _, o := range s.ownersOf(id) {
		if !o.Since.After(at) {
			node = o.Node
		}
	}
	return node
}

// conclude compares, unless readings are missing that may still come. It reports whether it did.
func (st *stepper) conclude(m Maintenance) bool {
	before := orEmpty(m.Before)
	seen := st.s.Clusters[m.Cluster].Seen
	var vms []evidence.VM
	for _, name := range sortedKeys(before.VMs) {
		if id := (evidence.VM{Cluster: m.Cluster, Name: name}); st.s.inventoried[id] != nil {
			vms = append(vms, id)
		}
	}
	nodesMissing := len(m.VMs) == 0 && seen.At.Before(m.Ended)
	readingsMissing := nodesMissing || slices.ContainsFunc(vms, m.awaits)
	if readingsMissing && st.now.Before(st.s.comparedBy(&m)) {
		return false
	}
	o := &Outcome{At: st.now.UTC()}
	if nodesMissing {
		o.problem("The state of the nodes could not be read")
	} else {
		o.compareNodes(before.Nodes, seen.Nodes)
	}
	recoveryBegun := func(i *Incident) bool { return i.ByHand == nil && i.begun() && !i.Commands[0].Planned.Before(m.Ended) }
	for _, id := range vms {
		was := before.VMs[id.Name]
		otherRestarts := len(o.Restarted)
		o.compareVM(st.s.inventoried[id], was, m.after[id.Name])
		// A correction of the guest's clock may move the time of its boot a little.
		booted := st.s.VMs.of(id).VMStats.PlannedShutdown.Value.LastBoot
		rebooted := !was.Booted.IsZero() && booted.Sub(was.Booted) > time.Minute
		if rebooted {
			o.Restarted = append(o.Restarted[:otherRestarts], id.Name) // in the place of its SQL Servers
		}
		st.compareOwner(o, &m, id)
		if st.hasOpen(id, recoveryBegun) {
			o.note("Hypervigil has begun a recovery on %s", id.Name)
		}
	}
	m.Before = nil
	m.after = nil
	m.Outcome = o
	st.putMaintenance(m)
	st.auditMaintenance(&m, "maintenance checked", "", m.Summary())
	return true
}

func (o *Outcome) problem(format string, args ...any) {
	o.Problems = append(o.Problems, fmt.Sprintf(format, args...)+".")
}

func (o *Outcome) note(format string, args ...any) {
	o.Notes = append(o.Notes, fmt.Sprintf(format, args...)+".")
}

func (o *Outcome) compareNodes(before map[string]NodeBefore, nodes []wmi.Node) {
	for _, n := range nodes {
		was, maintained := before[n.Name]
		state := nodeState(n)
		if was.Left && n.State != wmi.NodeDown {
			o.Restarted = append(o.Restarted, "node "+n.Name)
		}
		// A node is often paused just before its maintenance starts, so it counts whatever it was before.
		if maintained && state != nodeUp {
			o.problem("Node %s is still %s", n.Name, state)
		}
	}
}

func (st *stepper) compareOwner(o *Outcome, m *Maintenance, id evidence.VM) {
	from := m.Before.VMs[id.Name].Node
	to := st.s.ownerAt(id, st.now)
	owners := st.s.ownersOf(id)
	switch {
	case from == "" || to == "":
	case from != to:
		o.Moved = append(o.Moved, id.Name+" from "+from+" to "+to)
	case owners[len(owners)-1].Since.After(m.Since):
		o.Moved = append(o.Moved, id.Name+" away and back to "+to)
	}
}

func (o *Outcome) compareVM(vm *config.VirtualMachine, before VMBefore, after Inspected) {
	if after.Began.IsZero() {
		o.problem("%s could not be read in time", vm.Name)
		return
	}
	// checkLogin reports whether an instance or a service works. If it does not, the outcome says so.
	checkLogin := func(what, name string) bool {
		switch login := after.Logins[name]; {
		case !login.Known():
			o.problem("%s on %s could not be checked: %s", what, vm.Name, login.Describe())
		case !login.Value.Up && slices.Contains(before.Down, name):
			o.note("%s on %s is down, as it was before", what, vm.Name)
		case !login.Value.Up:
			o.problem("%s on %s is down", what, vm.Name)
		default:
			return true
		}
		return false
	}
	reported := map[string]bool{} // the services that stand or fall with an instance, in lower case
	for _, server := range vm.SQLServers {
		what := "SQL Server"
		was := before.Instances[server.Instance]
		if len(vm.SQLServers) > 1 {
			what += " " + server.Instance
		}
		is, read := after.Identity.Baseline[server.Instance]
		for _, service := range was.Dependents {
			reported[strings.ToLower(service)] = !slices.Contains(is.Dependents, service)
		}
		if read {
			o.compareInstance(vm.Name, what, server, was, is)
			continue
		}
		acceptsLogins := checkLogin(what, server.Instance)
		if acceptsLogins {
			o.problem("%s on %s accepts logins, but its services and databases could not be read", what, vm.Name)
		}
	}
	for _, service := range vm.Services {
		if !reported[strings.ToLower(service.Name)] {
			checkLogin("Service "+service.Name, service.Name)
		}
	}
}

func (o *Outcome) compareInstance(vm, what string, server *config.SQLServer, was InstanceBefore, is evidence.Baseline) {
	if was.Started.IsZero() {
		o.note("%s on %s works; its state before is unknown", what, vm)
		return
	}
	if is.StartTime.Sub(was.Started).Abs() > 2*time.Second { // two readings of one start can differ a little
		o.Restarted = append(o.Restarted, what+" on "+vm)
	}
	for _, service := range was.Dependents {
		switch {
		case slices.Contains(is.Dependents, service):
		case strings.EqualFold(service, server.AgentServiceName()):
			o.problem("SQL Server Agent (%s) on %s is stopped", service, vm)
		default:
			o.problem("Service %s on %s is stopped", service, vm)
		}
	}
	for _, name := range sortedKeys(is.Databases) {
		state := is.Databases[name]
		earlier := was.NotOnline[name]
		if state != online && state != earlier {
			o.problem("Database %s of %s on %s is %s; it was %s", name, what, vm, state, cmp.Or(earlier, online))
		}
	}
	for _, former := range was.Groups {
		n := slices.IndexFunc(is.Groups, func(other evidence.AvailabilityGroup) bool { return other.Name == former.Name })
		if n < 0 {
			o.problem("%s on %s does not report its replica of %s", what, vm, former.Name)
			continue
		}
		healths := evidence.ReplicaHealths()
		switch replica := is.Groups[n]; {
		case replica.Role == evidence.ReplicaResolving && former.Role != replica.Role:
			o.problem("The replica of %s on %s is %s", former.Name, vm, replica.Role)
		case slices.Index(healths, replica.Health) < slices.Index(healths, former.Health):
			o.problem("The replica of %s on %s is %s; it was %s", former.Name, vm, cmp.Or(replica.Health, "in an unknown state"), former.Health)
		case replica.Role == evidence.ReplicaPrimary && former.Role != "" && former.Role != replica.Role:
			o.note("%s has failed over to %s", former.Name, vm)
		}
	}
}

// Summary is the first line of the message at the end. The maintenance must have an Outcome.
func (m *Maintenance) Summary() string {
	ended := "Maintenance of " + m.Scope() + " has ended."
	if next := m.Outcome.ContinuedBy; next != "" {
		return ended + " Maintenance " + next + " goes on, and compares at its end."
	}
	switch problems := m.Outcome.Problems; len(problems) {
	case 0:
		return ended + " Everything works as before."
	case 1:
		return ended + " " + problems[0]
	default:
		return fmt.Sprintf("%s %d things are not as before.", ended, len(problems))
	}
}

// Details are the other lines of the message at the end. Each list has at most so many entries.
func (m *Maintenance) Details(limit int) []string {
	var lines []string
	add := func(title string, list []string, between, end string) {
		if more := len(list) - limit; more > 0 {
			list = slices.Clone(list[:limit])
			end = fmt.Sprintf("%s(%d more)", between, more)
		}
		if len(list) > 0 {
			lines = append(lines, title+": "+strings.Join(list, between)+end)
		}
	}
	o := m.Outcome
	add("Not as before", o.Problems, " ", "")
	add("Restarted", o.Restarted, ", ", ".")
	add("Moved", o.Moved, ", ", ".")
	add("Also", o.Notes, " ", "")
	if len(o.Restarted)+len(o.Moved) == 0 && o.ContinuedBy == "" {
		lines = append(lines, "Hypervigil saw no restart and no move.")
	}
	return lines
}
