package simulate

import (
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/simulate/gateway"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// snapshot is the real state at the time when a reading was answered, as far as the reading could show it.
type snapshot struct {
	purpose  incident.Purpose
	instance string
	// asked is when the question was sent. The guards know only this time (evidence.Reading.At): the answer is newer, and two
	// readings that began a second apart may have been answered half a second apart.
	asked     time.Time
	hostAsked time.Time // later than that, if a final check has asked the host again
	// replies are the newest answers that have reached the receiver. Only a final check has them.
	replies map[gateway.Question]reply
	decided time.Time // the time of the step that decided on this reading
	stay    int       // the VM's present one; see owners.go
	// copies are those of a VM on standalone hosts, by host; nil for other machines.
	copies map[string]hosted
	harms  harms // only in a reading that can confirm a fault

	alertKnown, alertActive bool
	login                   dial.Reason
	loginKnown, guestKnown  bool
	ownerAnswers            bool
	service                 *model.Service // at the VM's address
	state                   wmi.ServiceState
	pid                     uint32
	exit                    uint32
	startMode               string
	stoppedAt               time.Time        // by a person; zero: it was not
	recovers                time.Time        // when Windows carries out the service's recovery action; zero: it does not
	ofService               bool             // the reading is about a service other than SQL Server
	required                wmi.ServiceState // of the service that another service depends on; empty if there is none
	hungSince               time.Time
	work                    model.AtWork
	open                    time.Time // when the oldest open transaction began; zero: there is none
	created                 time.Time // of the process
	failing                 string    // the component in error
	sick                    bool      // a component is in error, and the policy acts on that
	sickSince, answered     time.Time
	hostUsed, suffers       bool              // its host is overloaded; the VM lacks resources
	used                    float64           // of its host
	relieved                time.Time         // when it last ceased to lack resources
	crowded                 map[string]string // nodes with too little processor time for it, with the reason
	boardless               map[string]string // nodes whose network adapter for the VMs has failed
	mixed                   string            // a node with another functional level than the cluster's
	down                    []string          // nodes
	unfit                   []string          // nodes that are not up and in normal state

	owner                     string
	group                     wmi.GroupState
	status                    wmi.GroupStatus
	node                      wmi.NodeState
	nodeStatus                wmi.NodeStatus
	vm                        wmi.VMState
	split, shortOfVotes, seen bool
	full                      bool              // it accepts no new logins, but serves its logged-in users
	received                  time.Time         // when the last diagnostics arrived at the receiver
	persistent, worked        bool              // a node is paused or drained
	ineligible                map[string]string // nodes that cannot take the VM, with the reason
	board                     bool              // whether the owner's network adapter for the VMs works
	heartbeat                 wmi.Heartbeat
	running                   time.Time                       // since when the VM has been running
	serving                   []string                        // instances that are serving
	worksOn                   []string                        // instances that accept no new logins, but serve their logged-in users
	groups                    map[string][]model.Availability // availability groups of its instances, by instance
	volumeBackup              bool
	lab                       bool
	storm                     bool
	sweep                     sweep
	bound                     bool
	nameLate                  bool // the guest at its address does not tell its name in time
	silent                    bool // the VM's own guest does not answer, whatever is at its address
}

// dead reports whether the port refuses connections, or does not answer although the guest does, and the service is stopped
// or its process has ended.
func (s *snapshot) dead() bool {
	behindFirewall := s.login == dial.TCPTimeout && s.guestKnown
	portClosed := s.login == dial.Refused || behindFirewall
	return portClosed && s.processEnded()
}

func (s *snapshot) processEnded() bool { return s.state == wmi.ServiceStopped || s.pid == 0 }

// stoppedOnPurpose reports whether a person has stopped the service, and it has ended without an error.
func (s *snapshot) stoppedOnPurpose() bool { return s.stoppedCleanly() && !s.stoppedAt.IsZero() }

func (s *snapshot) stoppedCleanly() bool { return s.state == wmi.ServiceStopped && s.exit == 0 }

// acceptsLogins reports whether the reading could show a login that worked.
func (s *snapshot) acceptsLogins() bool { return s.login == dial.Answered && s.loginKnown }

func (s *snapshot) roleIsDown() bool {
	return s.group == wmi.GroupFailed || s.group == wmi.GroupOffline
}

// ownerIsNormal reports whether the VM's node is up, and neither drained, isolated nor quarantined.
func (s *snapshot) ownerIsNormal() bool { return s.node == wmi.NodeUp && s.nodeStatus == 0 }

// starts reports whether the service is on its way up or down, or runs and accepts no login yet.
func (s *snapshot) starts() bool {
	pending := s.state == wmi.ServiceStartPending || s.state == wmi.ServiceStopPending
	upgrades := s.state == wmi.ServiceRunning && s.login != dial.Answered
	return pending || upgrades
}

// shows reports whether the fault of a class was real.
func (s *snapshot) shows(f evidence.Fault) bool {
	switch f { // the others are shown by a dead service, or by nothing
	case evidence.Internal:
		return s.sick
	case evidence.Resource:
		return s.hostUsed
	case evidence.Hang:
		return !s.hungSince.IsZero() || s.full
	case evidence.WindowsService:
		return s.state == wmi.ServiceStopped
	case evidence.WindowsServiceHang:
		return s.fails()
	case evidence.Guest:
		return s.guestDead()
	case evidence.Network:
		return s.boardDead()
	}
	return s.dead()
}

// moved reports whether the VM has left a node, or is on its way.
func (s *snapshot) moved(from string) bool { return s.owner != from || s.group != wmi.GroupOnline }

// boardDead reports whether the VM runs on a host whose network adapter for the VMs has failed.
func (s *snapshot) boardDead() bool { return s.vm == wmi.VMRunning && !s.board }

// snapshot records the real state for a reading.
func (r *run) snapshot(e incident.Read, turn gateway.Turn) *snapshot {
	asked := turn.Asked
	vm := r.Config.Cluster(e.Query.VM.Cluster).VirtualMachine(e.Query.VM.Name)
	v := r.Model.VM(vm.Name)
	at := r.Leads(vm.Name)
	n := r.Model.Node(v.Owner)
	aboutWholeVM := e.Query.Instance == evidence.NoInstance && !r.is(opBlindSQL, vm.Name)
	s := &snapshot{
		purpose: e.Purpose, instance: e.Query.Instance, asked: asked, hostAsked: asked, answered: r.now,
		guestKnown: r.Deaf(vm.Name) == dial.Answered, ownerAnswers: !r.Silent(v.Owner),
		owner: v.Owner, group: v.GroupState, status: r.GroupStatus(v), node: r.NodeState(n.Name, n), nodeStatus: r.NodeStatus(n), vm: v.State,
		heartbeat: v.Heartbeat, board: n.Board, running: v.Started, volumeBackup: r.Model.VolumeBackup,
		work: v.At, bound: at == v, loginKnown: aboutWholeVM || r.Barred(vm.Name, e.Query.Instance) == dial.Answered,
	}
	if v.Local() { // the state of a cluster around it does not concern it
		s.node = wmi.NodeUp
		s.nodeStatus = 0
		s.status = 0
		s.volumeBackup = false
	}
	if v.RunsOn == config.LayerHost {
		r.seeCopies(s, v, turn)
	}
	if v.Owner == model.Outside {
		s.owner = ""
	}
	s.nameLate = nameIsLate(turn)
	s.silent = r.Manner(v) != gateway.Answers
	s.stay = len(r.judge.stays[v.Name]) - 1
	if e.Purpose == incident.Send && r.Is(gateway.SlowLogin, vm.Name) {
		s.loginKnown = false // G9: a login that takes over 300 ms may go unnoticed
	}
	s.used = r.Model.Used(v.Owner)
	s.hostUsed = r.Model.UsedUp(v.Owner)
	s.suffers = r.Model.Suffers(v)
	s.relieved = r.RelievedAt(v)
	for _, q := range vm.SQLServers {
		for _, g := range r.Model.GroupsOf(at.Name, q.Instance) {
			if s.groups == nil {
				s.groups = map[string][]model.Availability{}
			}
			s.groups[q.Instance] = append(s.groups[q.Instance], *g)
		}
		if r.Refusal(vm.Name, q.Instance) == dial.Answered && r.Barred(vm.Name, q.Instance) == dial.Answered {
			s.serving = append(s.serving, q.Instance)
		}
		if of := at.Server(q.Instance); of != nil && r.Full(of) {
			s.worksOn = append(s.worksOn, q.Instance)
		}
	}
	if c := vm.Service(e.Query.Instance); c != nil {
		r.seeService(s, vm.Name, c)
	} else if e.Query.Instance != evidence.NoInstance {
		r.seeServer(s, vm.Name, vm.SQLServer(e.Query.Instance))
	}
	if e.Purpose == incident.Send {
		s.replies = r.arrived(turn, r.visibleHarms(e, v))
		for _, n := range r.Model.Nodes {
			if r.NodeState(n.Name, n) != wmi.NodeUp || r.NodeStatus(n) != 0 {
				s.unfit = append(s.unfit, n.Name)
			}
		}
		if e.Identify {
			l := r.Lab()
			s.lab = l.Known() && l.Value
		}
		return s
	}
	s.persistent = v.PersistentState || v.Local()
	if e.Purpose != incident.Confirm {
		return s
	}
	a := r.Alert(e.Query.AlertLabels, r.now)
	s.alertKnown = a.Known()
	s.alertActive = a.Value.Active
	if !v.Local() {
		s.ineligible = r.ineligible(vm)
		s.crowded = r.crowded(v)
		s.boardless = r.boardless()
		s.mixed = r.mixed()
		r.seeViews(s, v, turn)
	}
	s.harms = r.harms(v, e.Query.Instance)
	for _, n := range r.Model.Nodes {
		// A node that is down does not count as paused, even if it was before: that is a restart (restarts).
		if n.State == wmi.NodeDown {
			s.down = append(s.down, n.Name)
			continue
		}
		s.worked = s.worked || r.is(opSuspend, n.Name) || r.is(opDrain, n.Name)
	}
	i, _ := r.state.Incidents.Get(e.Incident)
	s.sweep = r.sweep(vm)
	s.storm = s.sweep.stormy(&r.state, &i)
	return s
}

// seeServer records the real state of the SQL Server that a reading is about.
func (r *run) seeServer(s *snapshot, vm string, c *config.SQLServer) {
	at := r.Leads(vm)
	s.login = r.Refusal(vm, s.instance)
	s.service = at.Service(c.ServiceName())
	if s.service == nil {
		return
	}
	q := s.service.Server
	s.state = s.service.State
	s.pid = s.service.PID
	s.exit = s.service.ExitCode
	s.startMode = s.service.StartMode
	s.stoppedAt = r.judge.stoppedAt(at, s.service)
	s.recovers = s.service.Recovers
	if q.Hung {
		s.hungSince = q.Since
	}
	s.full = r.Full(q) || r.hidden(vm, q)
	s.received = r.Received(vm, q)
	s.open = q.Open
	s.created = s.service.Created
	s.failing, s.sickSince = r.Failing(q)
	s.sick = r.judge.actsOn(vm, s.failing)
}

// quickView is how long a node may need for its view, and still has to be heard (G19).
const quickView = time.Second

// seeViews records whether the cluster is whole. A node that is cut off and does not answer in time looks like one that is down, so that
// the majority may act without it. But nothing may happen to a VM on that node, unless the node answers and has the majority itself.
func (r *run) seeViews(s *snapshot, v *model.VM, turn gateway.Turn) {
	if r.is(opSplit, v.Owner) && r.Model.Node(v.Owner).State != wmi.NodeDown {
		isMajority := arrives(turn, evidence.FieldViews, v.Owner) && hasQuorum(r.View(v.Owner, v.Group))
		s.split = !isMajority
	}
	first := ""
	for _, by := range r.spec.Nodes {
		if r.Silent(by) || !r.Model.Node(by).Clustering {
			continue
		}
		s.seen = true
		if cutOff := r.is(opSplit, by); !cutOff && !hasQuorum(r.View(by, v.Group)) {
			s.shortOfVotes = true
		}
		if slowOrFailing(turn, by) {
			continue
		}
		if first == "" {
			first = by
			s.shortOfVotes = s.shortOfVotes || !hasQuorum(r.View(by, v.Group))
		}
		for _, n := range r.Model.Nodes {
			s.split = s.split || r.NodeState(by, n) != r.NodeState(first, n)
		}
	}
}

// arrives reports whether the receiver gets the answer to a question.
func arrives(turn gateway.Turn, field evidence.Field, of string) bool {
	return slices.ContainsFunc(turn.Replies, func(r gateway.Reply) bool {
		return r.Question == gateway.Question{Field: field, Of: of} && r.Arrives
	})
}

// quickName is how long a guest may need for its name, and still has to be compared (G33).
const quickName = time.Second

// nameIsLate reports whether the guest needs longer for its name, and the receiver does not get it.
func nameIsLate(turn gateway.Turn) bool {
	return slices.ContainsFunc(turn.Replies, func(r gateway.Reply) bool {
		return r.Field == evidence.FieldGuest && r.Needs > quickName && !r.Arrives
	})
}

// slowOrFailing reports whether a node that can be reached needs long for its view, or answers with an error of its own.
func slowOrFailing(turn gateway.Turn, node string) bool {
	for _, r := range turn.Replies {
		if r.Question == (gateway.Question{Field: evidence.FieldViews, Of: node}) {
			return r.Needs > quickView || r.Rejected
		}
	}
	return false
}

// hasQuorum counts the votes of a view that the world has made; the judge's own copy.
func hasQuorum(v wmi.View) bool {
	present := v.Info.WitnessDynamicWeight
	all := v.Info.WitnessDynamicWeight
	for _, n := range v.Nodes {
		all += n.DynamicWeight
		if n.State == wmi.NodeUp || n.State == wmi.NodePaused {
			present += n.DynamicWeight
		}
	}
	return 2*present > all
}
