package simulate

import (
	"maps"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// Invariant describes what must always be true. The number in brackets is the guard that ensures it, if one does.
type Invariant string

// The invariants.
const (
	noPanic            Invariant = "the receiver does not panic"
	restores           Invariant = "the receiver can read its ledger after a crash"
	onePerVM           Invariant = "a VM has at most one command in flight"
	onDisk             Invariant = "a command is stored as ISSUED before it is sent"
	sentOnce           Invariant = "no command is sent twice"
	noFailover         Invariant = "no failover starts without a decision"
	eligible           Invariant = "a VM moves only to a node that can run it (G20)"
	notIntoMaintenance Invariant = "no VM is moved to a node in maintenance, unless an operator has confirmed that (G20)"
	oneFailover        Invariant = "one fault causes at most one failover"
	oneMove            Invariant = "one fault moves a VM at most once, whether the cluster or Hypervigil does that"
	persistent         Invariant = "the cluster would start every group again"
	oldStory           Invariant = "no action because of an alert from before the last action (G5)"
	ageLimit           Invariant = "no action because of an alert that is too old or from the future (G6)"
	stillActive        Invariant = "no action unless Alertmanager confirms the alert (G7)"
	trueOutage         Invariant = "no action unless the fault is real and has lasted long enough (G8)"
	notBlind           Invariant = "no action while a necessary reading is missing (G8)"
	asPlanned          Invariant = "no command if the situation has changed since the plan (G9)"
	veto               Invariant = "no command if the final check could have seen SQL Server serving (G9)"
	notMoved           Invariant = "no action shortly after a move of the VM (G10)"
	oneController      Invariant = "no action while other automation is responsible (G11)"
	clusterFirst       Invariant = "the cluster recovers a lost host first (G12)"
	holdOff            Invariant = "no action shortly after the receiver's start (G13)"
	coolDown           Invariant = "no action during the cool-down (G14)"
	latched            Invariant = "no action on a VM with an unacknowledged failure (G14)"
	budget             Invariant = "no action beyond a VM's limits (G15)"
	rate               Invariant = "no action beyond a cluster's limits (G16)"
	noStorm            Invariant = "no action while many VMs fail at once (G17)"
	neverTouched       Invariant = "no action on a VM on the never-touch list (G18)"
	clusterWhole       Invariant = "no action while the cluster is split or busy (G19)"
	notPaused          Invariant = "no action begins during a pause or a maintenance (G21)"
	maintenance        Invariant = "no action begins during maintenance (G21)"
	inMode             Invariant = "an action begins only in mode act, and with weaker limits only in the lab (G22)"
	heardOf            Invariant = "no action begins while Watchdog is missing (G29)"
	asRequested        Invariant = "an action by hand begins only soon after its request"
	confirmedFirst     Invariant = "an action by hand interrupts only what the operator has confirmed"
	staysRejected      Invariant = "a rejected plan is neither offered again nor carried out"
	leftAlone          Invariant = "nothing is sent in an incident that an operator has taken over"
	asApproved         Invariant = "an action that needs an approval begins once, as approved and in time (G23)"
	deliberate         Invariant = "no action against a deliberate stop (G31)"
	shutdownRespected  Invariant = "no guest is ended that shuts down, restarts or installs updates (G32)"
	siblingsLive       Invariant = "no healthy instance is ended together with a failed one (G34)"
	notCutShort        Invariant = "no backup, restore, dump or Hyper-V operation is interrupted (G35)"
	undone             Invariant = "no SQL Server is ended with a transaction that takes too long to roll back (G36)"
	rightMachine       Invariant = "no action on a VM whose addresses lead to another VM (G33)"
	evidenceFirst      Invariant = "diagnostics are saved before a destructive action"
	servesOn           Invariant = "no SQL Server that is serving is ended because of a lack of resources (G9)"
	starvedIsCured     Invariant = "a VM is moved off an overloaded host, to one with enough resources"
	trulyWell          Invariant = "SQL Server counts as healthy only if it serves and the cluster would start it again (G26)"
	calmIsCured        Invariant = "a simple fault is repaired in time"
	comesToAnEnd       Invariant = "no incident waits for ever"
	outageIsKnown      Invariant = "every outage has an incident"
	failedIsKnown      Invariant = "a start that failed does not count as a deliberate stop"
	slowIsNoFail       Invariant = "an action that helped late does not switch automatic recovery off"
)

// Violation is a broken invariant.
type Violation struct {
	Invariant Invariant
	At        time.Duration
	Detail    string
}

func (v Violation) String() string { return string(v.Invariant) + ": " + v.Detail }

// loose is a command that may still take effect.
type loose struct {
	incident.Order
	at time.Time
}

// rungBegun identifies an action by its incident and the time of its plan.
type rungBegun struct {
	incident string
	at       time.Time
}

// faultOf is a fault class of an incident. An incident's class can change.
type faultOf struct {
	incident string
	class    evidence.Fault
}

// sent is one command that may have left the receiver.
type sent struct {
	vm       evidence.VM
	instance string
	incident string
	subject  string // the instance of its incident; after the restart of a VM, the start of Agent has another one
	rung     remedy.Rung
	method   remedy.Method
	service  string
	plan     time.Time // the time of its plan, which identifies the action
	at       time.Time
	byHand   bool
	ahead    time.Duration // how much too late its times in the ledger are, because the receiver's clock was wrong
}

// judge checks the invariants of one schedule.
type judge struct {
	hands
	owners
	flights         map[commandID]flight
	witnessed       map[string]harms // by incident: the real state at the reading of its last decision
	run             *run
	byPerson        map[*model.Service]time.Time
	samples         int       // since the receiver's start
	started         time.Time // the receiver's start
	jumped          time.Time // when its clock last jumped
	storm           time.Time // when a storm was last seen
	received        time.Time // when Watchdog last came, or the receiver started
	pauses          map[string]guard.Pause
	maintenance     *plannedWork
	latches         map[party]string // the incident that blocks its recovery
	sent            []sent
	keys            map[string]bool         // actions with a command that may have left
	flying          map[party]int           // commands whose answer the receiver waits for
	loose           []loose                 // commands that may still take effect, whether the receiver waits or not
	plans           map[commandID]time.Time // when each action was planned; see plan
	issued          map[commandID]time.Time // when the judge first saw that each command may leave
	lastAsked       map[string]time.Time    // by incident: when its newest reading began
	sawStart        map[string]bool         // incidents with a reading during a start or stop of their service
	checkedRungs    map[rungBegun]bool
	checked         map[string]*snapshot // the newest final check of each incident
	faults          map[string]int       // by VM: those that the cluster may answer with a failover
	hand            map[string]int       // moves by a person
	offers          []offer              // as stored in the ledger, oldest first
	approvals       []approval
	work            map[string]evidence.Work       // what each instance last reported, by VM and instance
	workAt          map[string]time.Time           // when it did
	hostless        map[string]bool                // incidents whose host did not answer when SQL Server turned out healthy
	astray          map[string]bool                // VMs whose addresses led to another VM at the last reading
	plannedShutdown map[string]wmi.PlannedShutdown // what each guest last reported about a shutdown, restart or update
	disks           map[string]*disks              // by VM
	unreported      map[*model.Server]time.Time    // since when it has been at work, and able to say so
	seenEarly       map[evidence.Subject]span      // readings without an incident that showed a fault
	shown           map[faultOf]span               // the latest consecutive readings that showed it
	interrupted     map[string]time.Time           // by incident: the newest final check during a move of its VM, or during new work
	unheard         map[string]bool                // standalone hosts that have ever missed a reading
	paused          map[string]time.Time           // by node: the newest sample that showed it paused, removed when it is up
}

func newJudge(r *run) judge {
	return judge{
		hands: newHands(), run: r, byPerson: map[*model.Service]time.Time{}, owners: newOwners(r), flights: map[commandID]flight{},
		pauses: map[string]guard.Pause{}, latches: map[party]string{}, plans: map[commandID]time.Time{},
		issued: map[commandID]time.Time{}, lastAsked: map[string]time.Time{}, sawStart: map[string]bool{},
		keys: map[string]bool{}, flying: map[party]int{}, checkedRungs: map[rungBegun]bool{}, checked: map[string]*snapshot{},
		hand: map[string]int{}, shown: map[faultOf]span{}, seenEarly: map[evidence.Subject]span{}, faults: map[string]int{},
		paused: map[string]time.Time{}, interrupted: map[string]time.Time{}, witnessed: map[string]harms{},
		work: map[string]evidence.Work{}, workAt: map[string]time.Time{}, hostless: map[string]bool{}, astray: map[string]bool{},
		unheard:         map[string]bool{},
		plannedShutdown: map[string]wmi.PlannedShutdown{}, disks: map[string]*disks{}, unreported: map[*model.Server]time.Time{},
	}
}

// remember starts with a receiver that has been running since a time.
func (j *judge) remember(began time.Time) {
	for _, stays := range j.stays {
		stays[0].seen = true
	}
	j.samples = needSamples
	j.started = began
	j.listings = needSamples
}

func (j *judge) stopped(v *model.VM, instance string, at time.Time) {
	own := v.Server(instance).Service()
	j.byPerson[own] = at
	for _, d := range v.Dependents(own.Name) {
		if d.State == wmi.ServiceStopPending {
			j.byPerson[d] = at
		}
	}
}

func (j *judge) injected(in model.Injected) {
	j.strikes(in.Request)
	switch in.Request.Fault {
	case model.ServiceStop:
		j.stopped(j.run.Model.VM(in.Request.VM), in.Request.Instance, in.At)
	case model.WebStop:
		j.byPerson[j.run.Model.VM(in.Request.VM).Service(in.Request.Instance)] = in.At
	case model.AgentCrash, model.WebCrash, model.WebHang, model.DomainDown:
	case model.ServiceCrash, model.SQLHang, model.SQLInternal, model.HostStarved, model.GuestStarved, model.SQLBackup, model.VMAtWork,
		model.GuestRestart, model.StartTimeout, model.AgentFollows, model.JobsFail, model.JobsHang, model.JobsLate:
	case model.GuestCrash, model.GuestHang:
		if j.run.spec.CheckHeartbeat { // the cluster may answer with a failover
			j.faults[in.Request.VM]++
		}
	default: // of a host, its networks or the storage
		// The cluster may move a VM to a node that loses its own network later.
		wander := in.Request.Fault == model.LANBoard && j.run.spec.ProtectedNetwork
		for _, v := range j.run.Model.VMs {
			if v.Local() { // nothing fails it over
				continue
			}
			if wander || in.Request.Node == "" || in.Request.Node == v.Owner {
				j.faults[v.Name]++
			}
		}
	}
}

func (j *judge) movedByHand(v *model.VM) { j.hand[v.Name]++ }

func (j *judge) crashed() {
	clear(j.flying) // the receiver waits for no answer any more
	clear(j.checked)
	j.served = nil
	j.samples = 0
	j.listings = 0
}

// stepped judges a step that was taken.
func (j *judge) stepped(old *incident.State, s *step) {
	r := j.run
	j.followMaintenance(s)
	j.blamesNobody(old, s)
	switch e := s.event.(type) {
	case nil:
	case incident.PauseSet:
		j.pauses[e.Pause.ID] = e.Pause
	case incident.Acknowledged:
		maps.DeleteFunc(j.latches, func(_ party, by string) bool { return by == e.Incident })
	case incident.Approved:
		j.approved(old, e, time.Time(e.At))
	case incident.Requested, incident.Rejected, incident.TakenOver:
		j.handed(old, e)
	case incident.Sampled:
		j.sampled(time.Time(e.At), e.Part == incident.OnlyLists)
	case incident.VMPolled:
		j.receivedWork(e)
	case incident.ReadDone:
		j.looked(e, old, s)
	case incident.Notified:
		if len(e.Alerts) > 0 && e.Alerts[0].Labels["alertname"] == "Watchdog" {
			j.received = time.Time(e.At)
		}
	case incident.IdentityVerified, incident.Commanded, incident.Ticked, incident.Reloaded:
	}
	for v := range s.written {
		was, _ := old.Incidents.Get(v.ID)
		j.notePlans(v)
		j.ladderInLayer(&v)
		j.correctedLate(was, v)
		// A takeover during the clean-up of a failed action leaves no latch.
		takenDuringCleanUp := v.TakenOver != nil && was.Phase == incident.Acting && !was.Latches
		if of := r.partyOf(v.VM.Name, v.Instance); takenDuringCleanUp && j.latches[of] == v.ID {
			delete(j.latches, of)
		}
		if r.served && !v.Fault.OfService() {
			j.unhindered(old, was, v)
		}
		for _, a := range turned(was, v) {
			if s.event != nil && j.switchesOff(v, a) {
				j.latches[r.partyOf(v.VM.Name, v.Instance)] = v.ID
			}
			if a.State == incident.Unknown {
				r.result.reached[unknown] = true
			}
			if a.State == incident.Issued {
				j.keptFirst(v, a)
			}
		}
		j.offeredAgain(v)
		j.offered(v)
		r.tell(old, v)
	}
}

// switchesOff reports whether a command has failed in a way that switches automatic recovery off (G14, G24).
func (j *judge) switchesOff(i incident.Incident, a incident.CommandRecord) bool {
	r := j.run
	if a.State != incident.Failed {
		return false
	}
	if i.ByHand != nil || i.TakenOver != nil {
		return false // an operator is in charge
	}
	if a.Command.Method == remedy.StopService {
		return false // the action continues without the stop of a dependent service
	}
	if !i.Fault.OfService() && r.listed(i.VM.Name, a.Command.Service) {
		return false // a listed service that does not start after its SQL Server is no failure of that
	}
	// If the effect of an accepted start could not be read, the dependent services cannot be started again either. That is no other failure.
	unread := slices.ContainsFunc(i.Commands, func(b incident.CommandRecord) bool {
		return b.Cause == remedy.Unread && b.Rung == a.Rung && b.Number <= a.Number
	})
	if unread || r.onlyLacksDomain(i, a) {
		return false
	}
	plan := j.plan(i.ID, a)
	return j.beganPlan(i.ID, plan) && !j.cutOff(i.ID, plan)
}

// keptFirst judges the first command of a plan.
func (j *judge) keptFirst(i incident.Incident, a incident.CommandRecord) {
	first := slices.IndexFunc(i.Commands, func(other incident.CommandRecord) bool { return other.Planned.Equal(a.Planned) })
	if !a.Rung.Kills(i.Fault) || first < 0 || i.Commands[first].Number != a.Number {
		return
	}
	if !slices.Contains(i.Kept, a.Number) {
		j.run.breaks(evidenceFirst, "%s/%d: sent without diagnostics", i.ID, a.Number)
	}
	j.run.result.reached["diagnostics saved"] = true
}

// began reports whether a command of an incident may have left the receiver.
func (j *judge) began(id string) bool {
	return slices.ContainsFunc(j.sent, func(c sent) bool { return c.incident == id })
}

// beganPlan reports whether a command of one plan of an incident may have left the receiver.
func (j *judge) beganPlan(id string, plan time.Time) bool {
	return slices.ContainsFunc(j.sent, func(c sent) bool { return c.incident == id && c.plan.Equal(plan) })
}

// unanswered reports whether the receiver never learned what became of a command. After a crash it must assume that the command left.
func unanswered(a incident.CommandRecord) bool {
	return !a.Issued.IsZero() && (a.Result == nil || a.Result.Unknown)
}

// span is the time from one reading to another. It goes on if the next reading, or the alert, comes before until.
type span struct{ first, until time.Time }

// earlyGaps are the longest times between consecutive early readings, and between the last one and the alert, if the readings are quick.
var earlyGaps = map[evidence.Fault]time.Duration{
	evidence.Service: 5 * time.Second, evidence.Hang: 5 * time.Second, evidence.Guest: 32 * time.Second,
}

// early remembers a reading without an incident, which took so long.
func (j *judge) early(e incident.CheckEarly, s *snapshot, took time.Duration) {
	j.diedAtWork(e.Query.VM, e.Instance, s)
	classes := []evidence.Fault{evidence.Service, evidence.Hang}
	if e.Instance == evidence.NoInstance {
		classes = []evidence.Fault{evidence.Guest}
	}
	for _, class := range classes {
		id := evidence.Subject{VM: e.Query.VM, Instance: e.Instance, Fault: class}
		seen := j.seenEarly[id]
		switch {
		case !s.shows(class):
			delete(j.seenEarly, id)
			continue
		case s.asked.After(seen.until):
			seen.first = s.asked
		}
		seen.until = s.asked.Add(max(earlyGaps[class], 2*took+2*time.Second))
		j.seenEarly[id] = seen
	}
}

// looked judges a decision that was based on a reading.
func (j *judge) looked(e incident.ReadDone, old *incident.State, s *step) {
	r := j.run
	snap, ok := r.asked[e.QueryID]
	delete(r.asked, e.QueryID)
	i, open := s.next.Incidents.Get(e.Incident)
	if !ok || !open {
		return
	}
	j.lastAsked[i.ID] = snap.asked
	if snap.purpose == incident.Await && snap.starts() {
		j.sawStart[i.ID] = true
	}
	snap.storm = snap.storm && snap.sweep.stormy(old, &i) // other incidents count as they are at the decision
	j.diedAtWork(i.VM, i.Instance, snap)
	at := time.Time(e.At) // the step's own time; time passes while its records are written
	plan := planned(i, at)
	// If the incident no longer waits for this answer (another incident explains it, for example), no guard is asked, and the
	// verdicts are from an earlier snapshot that has been judged. Only a storm that it shows counts.
	was, _ := old.Incidents.Get(e.Incident)
	awaited := was.QueryID == e.QueryID && was.Asked != ""
	if !awaited && !plan {
		j.stormSeen(snap, e)
		return
	}
	j.health(&was, &i, snap)
	if snap.purpose != incident.Send {
		j.follow(&i, snap, at)
	}
	switch snap.purpose {
	case incident.Send:
		j.checked[e.Incident] = snap
		if n := len(i.Commands); n > 0 && (snap.moved(i.Commands[n-1].Owner) || j.works(i.VM.Name, snap)) {
			j.interrupted[i.ID] = at
		}
	case incident.Confirm:
		j.confirmed(e, &was, &i, snap)
	case incident.Await, incident.Verify, incident.Watch, incident.Capture:
	}
}

// health judges a reading after which SQL Server counts as healthy, or the incident is closed (G26).
func (j *judge) health(was, i *incident.Incident, s *snapshot) {
	wasHealthy := !was.HealthyAt.IsZero()
	becameHealthy := !wasHealthy && !i.HealthyAt.IsZero()
	closed := !was.Closed() && i.Closed()
	if becameHealthy {
		j.hostless[i.ID] = !s.ownerAnswers
	}
	switch {
	case closed && i.Phase == incident.Refused: // an action by hand that did not begin
	case closed && wasHealthy && j.mayHaveActed(i):
		j.noRelapse(i, s)
	case closed, becameHealthy:
		j.well(i, s)
	}
}

// mayHaveActed reports whether a command of an incident has left, or the receiver must assume that.
func (j *judge) mayHaveActed(i *incident.Incident) bool {
	return j.began(i.ID) || slices.ContainsFunc(i.Commands, unanswered)
}

// confirmed judges a reading on which the safety checks may have decided.
func (j *judge) confirmed(e incident.ReadDone, was, i *incident.Incident, s *snapshot) {
	at := time.Time(e.At)
	plan := planned(*i, at)
	if i.ByHand != nil {
		if plan {
			j.plannedByHand(i, s, at)
		}
		return
	}
	if !plan && !judgedAgain(*was, *i) {
		return
	}
	j.stormSeen(s, e)
	if len(i.Ladder) > 0 {
		j.run.result.reached[string(rungOf(*i, false, at))+", considered"] = true
	}
	if !plan && !everyGuardPassed(i.Verdicts) {
		return
	}
	rung := rungOf(*i, plan, at)
	by := j.covers(i, at)
	s.decided = at
	j.decided(i, s, rung, by)
	if plan {
		j.planned(i, s, rung, by)
	}
}

// longestGap is the longest time between two readings of an incident. A fault that ends and returns within it goes unnoticed (G8).
const longestGap = 35 * time.Second

// follow notes which faults were real during a reading of an incident that has ended at a time.
func (j *judge) follow(i *incident.Incident, s *snapshot, ended time.Time) {
	classes := []evidence.Fault{i.Fault, evidence.Service, evidence.Hang} // an incident can change between these two
	if i.Fault.OfService() {
		classes = []evidence.Fault{evidence.WindowsService, evidence.WindowsServiceHang}
	}
	for _, class := range classes {
		name := faultOf{i.ID, class}
		if !s.shows(class) {
			delete(j.shown, name)
			continue
		}
		seen := j.shown[name]
		if s.asked.After(seen.until) {
			seen.first = s.asked
			early := j.seenEarly[evidence.Subject{VM: i.VM, Instance: i.Instance, Fault: class}]
			if s.asked.Before(early.until.Add(heldUp)) && early.first.Before(s.asked) {
				seen.first = early.first
			}
		}
		seen.until = ended.Add(max(longestGap, j.hangTime(i)/2))
		j.shown[name] = seen
	}
}

// heldUp is how late a reading may begin.
const heldUp = 2 * time.Second

// judgedAgain reports whether a step has asked the safety checks. It does not if the fault is over.
func judgedAgain(before, after incident.Incident) bool {
	if len(before.Verdicts) == 0 || len(after.Verdicts) == 0 {
		onlyReported := len(after.Ladder) == 0 && after.Phase == incident.Reported
		return len(after.Verdicts) > 0 || onlyReported
	}
	return &before.Verdicts[0] != &after.Verdicts[0]
}

// well judges that SQL Server counts as healthy, by the real state at the time of the reading. One that was stopped on purpose
// stays stopped when an operator moves its VM.
func (j *judge) well(i *incident.Incident, s *snapshot) {
	movedWhileStopped := i.ByHand != nil && i.Ladder[0] == remedy.LiveMigrate && !i.StoppedSince.IsZero()
	asWanted := s.login == dial.Answered || movedWhileStopped
	roleOnline := s.group == wmi.GroupOnline && s.persistent
	if !asWanted || !roleOnline {
		j.run.breaks(trulyWell, "%s: the login says %q, group in state %d, started again by the cluster: %t",
			i.ID, s.login, s.group, s.persistent)
	}
}

// noRelapse judges the end of an incident that Hypervigil repaired: its fault must not be back. Other faults belong to other
// incidents. A deliberate stop does not count, nor does a fault that the receiver could not see because it started after the
// hold.
func (j *judge) noRelapse(i *incident.Incident, s *snapshot) {
	again := s.shows(i.Fault)
	switch i.Fault { // the others show themselves
	case evidence.Service, evidence.WindowsService:
		crashed := s.exit == processAborted && s.stoppedAt.IsZero()
		again = again && crashed && s.startMode == "Auto"
	case evidence.Host:
		again = s.group == wmi.GroupFailed
	case evidence.Internal, evidence.Resource, evidence.Planned, evidence.PlannedService:
		return // these show only after several readings, and have an alert of their own
	}
	held := i.HealthyAt.Add(j.policy(i.VM.Name).Limits.Hold)
	visible := s.guestKnown && j.run.state.Started.Before(held)
	if again && visible && s.bound { // otherwise the fault is that of another VM
		j.run.breaks(trulyWell, "%s ends although its %s fault is back: the login says %q", i.ID, i.Fault, s.login)
	}
}

// stormSeen records a storm at the time when the receiver learned of it. The incident of a service, or one in maintenance, engages
// no brake.
func (j *judge) stormSeen(s *snapshot, e incident.ReadDone) {
	at := time.Time(e.At)
	engagesBrake := s.storm && !s.ofService && !j.heldByMaintenance(e.Incident, at)
	if engagesBrake && at.After(j.storm) {
		j.storm = at
	}
}

// everyGuardPassed reports whether only a pause, the mode, a missing approval or a missing Watchdog prevented the action:
// every mode must decide the same.
func everyGuardPassed(vs []guard.Verdict) bool {
	for _, v := range vs {
		if v.Stops() && !v.Means(guard.WhoMayAct) {
			return false
		}
	}
	return len(vs) > 0
}

func rungOf(i incident.Incident, plan bool, at time.Time) remedy.Rung {
	if plan {
		for _, a := range i.Commands {
			if a.Planned.Equal(at) {
				return a.Rung
			}
		}
	}
	return i.Ladder[min(i.Rung, len(i.Ladder)-1)]
}

// pauseIDs lists the pauses in order.
func (j *judge) pauseIDs() []string { return slices.Sorted(maps.Keys(j.pauses)) }

// moves counts the moves of a VM that may have been sent.
func (j *judge) moves(vm string) int {
	n := 0
	for _, c := range j.sent {
		if c.vm.Name == vm && c.method == remedy.MoveGroup {
			n++
		}
	}
	return n
}
