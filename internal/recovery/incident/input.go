package incident

import (
	"slices"

	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
)

// input is what the guards may look at, for the incident's present rung.
func (st *stepper) input(i *Incident) *guard.Input {
	vm, _ := st.s.inventory(i.VM)
	policy := st.s.policy(vm)
	cluster := st.s.Clusters[i.Cluster]
	known := st.s.VMs.of(i.VM)
	in := &guard.Input{
		Now: st.now,

		// The incident.
		Incident:        i.ID,
		Subject:         i.Subject,
		Opened:          i.OpenedAt,
		StartsAt:        i.Alert.StartsAt,
		FirstAt:         i.Alert.FirstAt,
		FirstSign:       i.Alert.FirstSign,
		Snapshots:       i.Snapshots,
		UnreadableSince: i.UnreadableSince,
		StoppedSince:    i.StoppedSince,
		StopEvent:       i.StopEvent,
		ByHand:          i.ByHand,

		// The configuration.
		Policy:        policy,
		RelaxedLimits: st.s.relaxedLimits[vm.Policy],
		RunsOn:        st.s.layerOf(i.VM),
		MaxMode:       st.s.Config.Cluster(i.Cluster).Mode,
		HoldOff:       st.s.Config.Receiver.HoldOff,
		NeverTouch:    st.s.Config.NeverTouch(i.VM.Cluster, vm, known.Identity.Binding.IDs()...),
		Group:         vm.GroupName(),
		Names:         st.s.names[vm],

		// The receiver.
		Started:      st.s.Started,
		LastWatchdog: st.s.lastWatchdog(),

		// The cluster.
		Samples:      cluster.Samples,
		Lab:          cluster.Lab.Known() && cluster.Lab.Value,
		Owners:       st.s.Owners(i.VM),
		Info:         cluster.Info,
		LastStorm:    cluster.LastStorm,
		NotLive:      cluster.NotLive,
		DrainedNodes: cluster.DrainedNodes,

		// The VM.
		Identity: known.Identity,
		VMStats:  known.VMStats,
		Latched:  st.latched(i),
	}
	in.Rung, _ = i.rung()
	in.ClockAhead = st.s.Jumps.ahead(st.now)
	in.ChangeWindow, _ = st.s.Config.ChangeWindow(i.VM.Cluster, i.VM.Name, st.now)
	if m, ok := st.s.running(i.VM, st.now); ok {
		in.Maintenance = new(m.forGuards())
	}
	in.MaintainedNodes = st.s.maintainedNodes(i.Cluster, st.now)
	in.RoleMates = st.s.roleMates(i.VM)
	in.ListedID = vm.ID
	in.WasReplicated = known.Replicated
	in.Twin, _ = st.s.twinOf(i.VM)
	in.Found = vm.OnlyObserved(i.Instance) && !mutantIgnores("found")
	in.FollowsRenames = st.s.Config.Cluster(i.Cluster).Discovery != nil
	for _, server := range vm.SQLServers {
		in.Instances = append(in.Instances, server.Instance)
		if server.Instance == i.Instance {
			in.Service = server.ServiceName()
		}
	}
	if i.Fault.OfService() {
		st.addService(in, vm)
	}
	if vm.RunsOn.Standalone() {
		st.addHosts(in, i.VM)
	}
	st.addAttempts(in, i)
	st.addOtherVMs(in, i)
	st.addOperators(in, i)
	st.inherit(in, i)
	return in
}

// addAttempts adds the actions of the cluster that count for limits. Those for other services do not count for SQL Server.
func (st *stepper) addAttempts(in *guard.Input, i *Incident) {
	for _, attempt := range st.past(i) {
		hidden := attempt.OfService && !i.Fault.OfService() && !mutantIgnores("separation")
		switch {
		case attempt.Incident == i.ID:
			in.OwnAttempts = append(in.OwnAttempts, attempt)
		case !hidden:
			in.Attempts = append(in.Attempts, attempt)
		}
	}
}

// addOtherVMs lets the storm brake ask about the incidents of other VMs.
func (st *stepper) addOtherVMs(in *guard.Input, i *Incident) {
	in.OtherVMAlerting = func(vm string) bool {
		return st.otherVMAlerting(evidence.VM{Cluster: i.Cluster, Name: vm}, i.Alert.StartsAt)
	}
	in.LeftToOperator = func(vm string) bool {
		began := earliest(i.Alert.StartsAt, i.OpenedAt) // the clock of Prometheus may be ahead
		return st.leftToOperator(evidence.VM{Cluster: i.Cluster, Name: vm}, began)
	}
	in.Removed = func(vm string) bool { return !st.s.Lists(evidence.VM{Cluster: i.Cluster, Name: vm}) }
	in.StoppedOnPurpose = func(vm string) bool { return st.stoppedOnPurpose(evidence.VM{Cluster: i.Cluster, Name: vm}) }
}

// addOperators adds what operators have decided: approvals, pauses, a rejection and takeovers.
func (st *stepper) addOperators(in *guard.Input, i *Incident) {
	in.Approvers = st.s.Config.ApproverNames()
	if a := i.approval(); a != nil {
		in.Approval = a.Approval
	}
	for _, id := range sortedKeys(st.s.Pauses) {
		in.Pauses = append(in.Pauses, st.s.Pauses[id])
	}
	if i.Rejected != nil {
		in.Rejected = i.Rejected.By
	}
	if i.ByHand == nil {
		return
	}
	for other := range st.peekOpen(i.VM) {
		if other.TakenOver != nil && other.ID != i.ID && !other.hiddenFrom(i.Fault) {
			in.TakenOver = append(in.TakenOver, guard.Takeover{By: other.TakenOver.By, Reason: other.TakenOver.Reason})
		}
	}
}

// roleMates lists the other VMs of the inventory in a VM's clustered role.
func (s *State) roleMates(id evidence.VM) []guard.RoleMate {
	vm, _ := s.inventory(id)
	var mates []guard.RoleMate
	for _, other := range s.groups[group{id.Cluster, vm.GroupName()}] {
		if other == id {
			continue
		}
		mate, _ := s.inventory(other)
		listedNow := s.Config.NeverTouch(id.Cluster, mate, s.VMs.of(other).Identity.Binding.VMID)
		neverTouch := listedNow || s.formerNeverTouch(other) != ""
		mates = append(mates, guard.RoleMate{Name: other.Name, NeverTouch: neverTouch})
	}
	return mates
}

// past lists the attempts of an incident's cluster. For the incidents that this step has changed, it uses the working copies.
func (st *stepper) past(i *Incident) []guard.Attempt {
	list := slices.DeleteFunc(st.s.Incidents.past(i.Cluster), func(attempt guard.Attempt) bool { return st.work.has(attempt.Incident) })
	for _, other := range st.work {
		if other.Cluster == i.Cluster {
			list = append(list, other.past()...)
		}
	}
	return list
}

// latched is the incident that blocks the subject of another one (G14).
func (st *stepper) latched(i *Incident) string {
	vm := i.VM
	service := i.otherService()
	for _, other := range st.work {
		if other.VM == vm && other.Latches && other.otherService() == service {
			return other.ID
		}
	}
	id := st.s.Incidents.LatchedService(vm, service)
	if st.work.has(id) { // its working copy did not match above, so this step has released the latch
		return ""
	}
	return id
}
