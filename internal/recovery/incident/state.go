package incident

import (
	"maps"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/ledger/audit"
	"github.com/hypervigil/hypervigil/internal/platform/stall"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
)

// State is everything that Step knows. It is a value: Step never changes its argument, so that a driver may keep, compare and
// replay states. Make one with New or Restore.
type State struct {
	Config   *config.Config
	Started  time.Time
	Clusters map[string]Cluster
	VMs      VMs
	// Incidents are the open ones and the recently closed ones, within receiver.retention.
	Incidents Incidents
	Pauses    map[string]guard.Pause
	lapsed    []guard.Pause // ended while the receiver was down, if its clock is right
	Jumps     Jumps
	// Maintenances are the running ones and those that ended recently, oldest first. They must not be changed.
	Maintenances   []*Maintenance
	maintenanceDue time.Time // when one of them, or a window, needs the next step; zero: never
	// LastWatchdog is when Watchdog last arrived since the receiver's start. WatchdogMissing says that the dead-man's switch is
	// engaged (G29).
	LastWatchdog    time.Time
	WatchdogMissing bool
	// Audit is the end of the audit record, Epoch the writer's fencing token, which is part of every entry and action.
	Audit audit.Chain
	Epoch uint64
	// Declined are the newest requests of operators that were not accepted. They are only kept for their senders.
	Declined []Declined
	// Unwritten is set by the driver while the ledger cannot be written. Until then no step is taken, so that the state gets old.
	Unwritten *Unwritten
	// WrittenAgain is when that last ended.
	WrittenAgain time.Time
	// NoPrometheusSince is the last sign of life of Prometheus if the next one is overdue. Only the state that people see has it, because no
	// decision depends on it.
	NoPrometheusSince time.Time
	// Overloaded is how much of the last stall.Window the receiver could not run, if that is too much. Only the state that people see
	// has it.
	Overloaded time.Duration
	// Stalled is when the receiver was last overloaded or paused. Only the state that people see has it.
	Stalled stall.Stall
	// StuckSince is when the driver last worked, if that is too long ago and the ledger is not the reason. Only the state that people see
	// has it.
	StuckSince time.Time
	// Queries numbers the readings, so that a late answer is recognized.
	Queries uint64
	wake    time.Time // the newest requested Wake
	// inventoried are the VMs of Config, groups those of each cluster group, and names the names and addresses of each VM. They are
	// made with a configuration and never changed.
	inventoried map[evidence.VM]*config.VirtualMachine
	groups      map[group][]evidence.VM
	names       map[*config.VirtualMachine]evidence.Names
	// removed are the VMs that only earlier configurations had.
	removed map[evidence.VM]bool
	// relaxedLimits are the limits of each policy that are weaker than their defaults, in words. They are computed with the
	// configuration because every snapshot needs them.
	relaxedLimits    map[string][]string
	exporterTimeouts exporterTimeouts
	// rightOutcomes are what commands have shown about the rights of the operator accounts, newest first.
	rightOutcomes []rightOutcome
}

// Unwritten says since when and why the ledger cannot be written. Why also says what an operator can do.
type Unwritten struct {
	Since time.Time
	Why   string
}

// group is a cluster group's full name.
type group struct{ cluster, name string }

// Cluster is what is known of one cluster.
type Cluster struct {
	Samples int `json:"-"` // since the start of this process
	// Lab is the newest answer to whether every node is part of the lab.
	Lab  evidence.Reading[bool] `json:"-"`
	Info wmi.Info               `json:"info"`
	// Owners is each group's owner history, oldest first, of limited length. A VM on standalone hosts has one under its own name.
	Owners map[string][]guard.Ownership `json:"owners"`
	// DrainedNodes are the nodes that were paused or drained when they were last up, and since when each is down; zero while it is
	// up.
	DrainedNodes map[string]time.Time `json:"at_work,omitempty"`
	// LastStorm is when G17 last saw a storm.
	LastStorm time.Time `json:"brake,omitzero"`
	// stormVMs are the VMs that were down in that storm; nil if it had another cause too, or was before the start.
	stormVMs []string
	// NotLive says that the cluster saved or stopped a VM when it was asked for a live migration.
	NotLive bool `json:"not_live,omitempty"`
	Seen    Seen `json:"-"`
	// silent are the online groups without a heartbeat in the newest sample; nil before the first one.
	silent        map[string]bool
	latency       latency // of its hosts
	nodeReadiness map[checkedNode]machineResult
	// listings and listLatency take the place of Samples and latency for the VMs that are listed apart (see State.listedApart).
	listings    int
	listLatency latency
	// ranTwice has guard.Input.RanTwiceOn by VM.
	ranTwice map[string][]string
	// aloneOn has, for each VM that was seen running, the host on which it last ran alone. A second copy makes that empty.
	aloneOn map[string]string
}

// The limits of what is kept.
const (
	keepSnapshots  = 6
	keepTimeline   = 400
	keepOwnerships = 32
	keepPast       = 24 * time.Hour
)

// New is the state of a receiver that starts with an empty ledger.
func New(cfg *config.Config, now time.Time) State {
	s := State{
		Started:  now,
		Clusters: map[string]Cluster{},
		Pauses:   map[string]guard.Pause{},
	}
	return s.configured(cfg)
}

// configured is the state with a configuration: what was in an earlier inventory stays known, new VMs are added.
func (s State) configured(cfg *config.Config) State {
	s.Config = cfg
	s.Clusters = maps.Clone(s.Clusters)
	s.inventoried = map[evidence.VM]*config.VirtualMachine{}
	s.groups = map[group][]evidence.VM{}
	s.names = map[*config.VirtualMachine]evidence.Names{}
	s.exporterTimeouts = exporterTimeoutsOf(cfg)
	s.relaxedLimits = make(map[string][]string, len(cfg.Receiver.Policies))
	for name, p := range cfg.Receiver.Policies {
		s.relaxedLimits[name] = cfg.Weaker(p)
	}
	for _, c := range cfg.Clusters {
		if _, ok := s.Clusters[c.Name]; !ok {
			s.Clusters[c.Name] = Cluster{}
		}
		for _, vm := range c.VirtualMachines {
			id := evidence.VM{Cluster: c.Name, Name: vm.Name}
			s.inventoried[id] = vm
			s.names[vm] = evidence.NamesOf(vm)
			g := group{cluster: c.Name, name: vm.GroupName()}
			s.groups[g] = append(s.groups[g], id)
			if _, ok := s.VMs.Get(id); !ok {
				s.VMs = s.VMs.With(id, VM{})
			}
		}
	}
	s.noteRemoved()
	return s
}

func (s *State) noteRemoved() {
	s.removed = map[evidence.VM]bool{}
	for key := range s.VMs.byID.all() {
		if !s.Lists(evidence.VM(key)) {
			s.removed[evidence.VM(key)] = true
		}
	}
}

// inventory finds a virtual machine in the configuration.
func (s *State) inventory(id evidence.VM) (*config.VirtualMachine, bool) {
	vm, ok := s.inventoried[id]
	return vm, ok
}

// watched counts the inventoried virtual machines of a cluster.
func (s *State) watched(name string) int {
	if c := s.Config.Cluster(name); c != nil {
		return len(c.VirtualMachines)
	}
	return 0
}

// policy is the VM's policy; the configuration's validation guarantees that it exists.
func (s *State) policy(vm *config.VirtualMachine) *config.Policy {
	if mutantIgnores("layer rungs") || mutantIgnores("missing layer") {
		return s.Config.Receiver.Policies[vm.Policy]
	}
	return s.Config.Policy(vm)
}

// Ready lists what is missing before a command would be possible: a ledger that can be written, a receiver that is neither stuck nor
// overloaded, the end of the hold-off, the samples (G13) and the VMs' identities (G33).
func (s State) Ready(now time.Time) (missing []string) {
	if s.Unwritten != nil {
		missing = append(missing, "the ledger cannot be written: "+s.Unwritten.Why)
	}
	if behind := s.Behind(); behind != "" {
		missing = append(missing, behind)
	}
	return slices.Concat(missing, s.Starting(now), s.Unverified(), s.UnverifiedServers())
}

// Starting lists what is missing before a command would be possible on any VM.
func (s State) Starting(now time.Time) (missing []string) {
	if end := s.Started.Add(s.Config.Receiver.HoldOff); now.Before(end) {
		missing = append(missing, "the wait after the start (hold_off) ends in "+end.Sub(now).Round(time.Second).String())
	}
	for _, name := range slices.Sorted(maps.Keys(s.Clusters)) {
		samples := s.Clusters[name].Samples
		times := itoa(samples) + " of " + itoa(minSamples) + " times"
		switch {
		case samples >= minSamples || s.watched(name) == 0:
		case s.entryHas(name, config.LayerCluster):
			missing = append(missing, "cluster "+name+" was read "+times)
		case s.entryHas(name, config.LayerHost):
			missing = append(missing, "the hosts of "+name+" were read "+times)
		}
	}
	return missing
}

// Unverified lists the VMs whose identity is not proven, each with the reason.
func (s State) Unverified() (missing []string) {
	for id, vm := range s.VMs.All() {
		inventoried, ok := s.inventory(id)
		if !ok {
			continue
		}
		twin, hasTwin := s.twinOf(id)
		switch {
		case vm.Identity.At.IsZero():
			missing = append(missing, id.String()+": VM not verified yet")
		case vm.Identity.Stranger != "":
			missing = append(missing, id.String()+": "+vm.Identity.AboutStranger())
		case !vm.Identity.Complete():
			missing = append(missing, id.String()+": "+vm.Identity.Problems()[0])
		case hasTwin:
			missing = append(missing, id.String()+": "+twin.String()+" in hypervigil.yml is the same machine")
		case !vm.Identity.Binding.Names.Covers(s.names[inventoried]):
			missing = append(missing, id.String()+": VM not verified yet since its configuration changed")
		case inventoried.ID != "" && !vm.Identity.Binding.HasID(inventoried.ID):
			missing = append(missing, id.String()+": the VM has another ID than hypervigil.yml; run discover --update")
		}
	}
	return missing
}

// UnverifiedServers lists the SQL Servers that were not read lately, although their VM is verified. Each has the reason.
func (s State) UnverifiedServers() (missing []string) {
	for id, vm := range s.Listed() {
		for _, instance := range vm.Identity.NeverRead() {
			missing = append(missing, id.String()+": "+vm.Identity.Unread[instance])
		}
	}
	return missing
}
