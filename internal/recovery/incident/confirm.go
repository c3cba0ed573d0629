package incident

import (
	"fmt"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/ledger/audit"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
)

// How often snapshots are read before a decision, and how long a guard may hold it. What lasts is read less and less often
// (backoff), from the first interval to the second.
const (
	readEvery   = time.Second
	holdEvery   = 5 * time.Second  // short waits
	holdSeldom  = 15 * time.Second // waits of more than two and a half minutes
	watchEvery  = 10 * time.Second // incidents that need an operator, or that another one explains
	watchSeldom = 30 * time.Second // the same after five minutes
	holdLimit   = 60 * time.Minute
	diskDelay   = 600 * time.Millisecond // until the host has reported that a guest's disks were idle for that time
	silentReads = 3
	together    = 5 * time.Minute // faults that begin within this time may have one cause (G17)
	apart       = 2 * time.Minute // a fault that an operator has to repair is no sign of that any more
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
		RelaxedLimits: st.s.relaxedLimits[policy],
		MaxMode:       st.s.Config.Cluster(i.Cluster).Mode,
		HoldOff:       st.s.Config.Receiver.HoldOff,
		NeverTouch:    st.s.Config.NeverTouch(i.VM.Cluster, vm, known.Identity.Binding.VMID),
		Group:         vm.GroupName(),
		Names:         st.s.names[vm],

		// The receiver.
		Started:      st.s.Started,
		LastWatchdog: st.s.lastWatchdog(),

		// The cluster.
		Samples:      cluster.Samples,
		Lab:          cluster.Lab.Known() && cluster.Lab.Value,
		Owners:       cluster.Owners[vm.GroupName()],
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
	for _, server := range vm.SQLServers {
		in.Instances = append(in.Instances, server.Instance)
		if server.Instance == i.Instance {
			in.Service = server.ServiceName()
		}
	}
	if i.Fault.OfService() {
		st.addService(in, vm)
	}
	for _, attempt := range st.past(i) {
		switch {
		case attempt.Incident == i.ID:
			in.OwnAttempts = append(in.OwnAttempts, attempt)
		case !attempt.OfService || i.Fault.OfService() || mutantIgnores("separation"):
			in.Attempts = append(in.Attempts, attempt)
		}
	}
	in.OtherVMAlerting = func(vm string) bool {
		return st.otherVMAlerting(evidence.VM{Cluster: i.Cluster, Name: vm}, i.Alert.StartsAt)
	}
	in.LeftToOperator = func(vm string) bool {
		began := earliest(i.Alert.StartsAt, i.OpenedAt) // the clock of Prometheus may be ahead
		return st.leftToOperator(evidence.VM{Cluster: i.Cluster, Name: vm}, began)
	}
	in.StoppedOnPurpose = func(vm string) bool { return st.stoppedOnPurpose(evidence.VM{Cluster: i.Cluster, Name: vm}) }
	in.Approvers = st.approvers()
	if a := i.approval(); a != nil {
		in.Approval = a.Approval
	}
	for _, id := range sortedKeys(st.s.Pauses) {
		in.Pauses = append(in.Pauses, st.s.Pauses[id])
	}
	if i.ByHand != nil {
		for j := range st.peekOpen(i.VM) {
			if j.TakenOver != nil && j.ID != i.ID && !j.hiddenFrom(i.Fault) {
				in.TakenOver = append(in.TakenOver, guard.Takeover{By: j.TakenOver.By, Reason: j.TakenOver.Reason})
			}
		}
	}
	if i.Rejected != nil {
		in.Rejected = i.Rejected.By
	}
	in.ListedID = vm.ID
	st.inherit(in, i)
	return in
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
		spared := s.Config.NeverTouch(id.Cluster, mate, s.VMs.of(other).Identity.Binding.VMID)
		spared = spared || s.formerNeverTouch(other) != ""
		mates = append(mates, guard.RoleMate{Name: other.Name, NeverTouch: spared})
	}
	return mates
}

// otherVMAlerting reports whether a VM has a firing alert about a SQL Server that hangs or reports an internal error, according to the
// newest notification: an Alertmanager that does not know the alert does not rule it out. The alert must have begun at about
// the same time as the other one: what failed hours ago is not part of a storm.
func (st *stepper) otherVMAlerting(vm evidence.VM, about time.Time) bool {
	return st.hasOpen(vm, func(j *Incident) bool {
		ofRunningServer := !j.Fault.OfService() && j.class().Server == guard.ServerRuns
		beganTogether := j.Alert.StartsAt.Sub(about).Abs() <= together
		return ofRunningServer && j.Alert.Firing && beganTogether
	})
}

// leftToOperator reports whether a VM has a fault that waits for an operator, and that began long before another one. What waits because
// many VMs failed at once does not count, however long that lasts.
func (st *stepper) leftToOperator(vm evidence.VM, before time.Time) bool {
	return st.hasOpen(vm, func(j *Incident) bool {
		noActionFollows := j.Phase == Proposed || j.Phase == Reported || j.Phase == Refused
		givenUp := j.Phase == Escalated && j.HeldBy == ""
		waits := noActionFollows || givenUp
		longBefore := before.Sub(j.OpenedAt) > apart
		return waits && !j.Fault.OfService() && longBefore
	})
}

// stoppedOnPurpose reports whether every SQL Server of a VM is stopped, each on purpose, and the VM has no other fault.
func (st *stepper) stoppedOnPurpose(id evidence.VM) bool {
	vm, _ := st.s.inventory(id)
	stopped := 0
	faults := 0
	for j := range st.peekOpen(id) {
		switch {
		case j.Fault.OfService():
		case j.Deliberate && j.class().Server == guard.ServerEnded && !j.StoppedSince.IsZero():
			stopped++
		case j.ByHand == nil:
			faults++
		}
	}
	return stopped > 0 && stopped == len(vm.SQLServers) && faults == 0
}

// confirmNeeds lists the readings for the safety checks and for the plan of the present rung.
func (st *stepper) confirmNeeds(i *Incident, query *evidence.Query) {
	in := st.input(i)
	always := []evidence.Field{evidence.FieldLogin, evidence.FieldService, evidence.FieldHost}
	query.Fields = evidence.Unique(guard.Needs(in), in.Rung.Needs(), always)
	if in.Rung != "" {
		query.Prepare = in.Policy.ModeOf(string(in.Rung)) != config.Observe
		if in.Rung.Kind() != config.OnService {
			query.Via = query.Owner
		}
	}
	query.Timeout = readTimeout(i.Fault)
	if i.class().Hangs {
		query.Timeout = st.hangTimeout(i)
	}
	if i.class().Starved {
		query.MaxAge = loadAge
	}
}

// worksAgain reports whether a login shows that the fault is over. Then no safety check is asked, and the health check follows.
func (i *Incident) worksAgain(snap *evidence.Snapshot) bool {
	up := snap.Login.Known() && snap.Login.Value.Up
	return up && !i.hostMissing(snap) && i.loginProvesRecovery(snap)
}

// confirm evaluates a snapshot: every guard is asked, and the first that does not pass decides what happens next.
func (st *stepper) confirm(i *Incident, snap *evidence.Snapshot) {
	if i.ByHand != nil {
		st.confirmByHand(i, snap)
		return
	}
	if i.worksAgain(snap) {
		i.Confirmed = false
		st.setPhase(i, Verifying, i.Works()+". Checking its health")
		st.verify(i, snap)
		return
	}
	st.disprove(i, "the newest reading does not show it healthy") // it may have been healthy before another incident made it wait
	in := st.input(i)
	classChanged := st.classify(i, in)
	if classChanged {
		in = st.input(i)
	}
	if len(i.Ladder) == 0 { // the incident that explained it is over, or its ladder was removed during a health check
		st.recordStorm(i, in)
		st.noLadder(i)
		st.later(i)
		return
	}
	plan := st.draft(i, in, snap)
	defer plan.explain(i)
	in.Plan = func() string { return st.hashNow(i, in, plan) }
	before := i.Verdicts
	wasUnreadable := i.Phase == Refused && i.askedOn()
	i.Verdicts = guard.Evaluate(*in)
	st.unreadable(i)
	readableAgain := wasUnreadable && i.UnreadableSince.IsZero()
	if readableAgain && i.Rung > 0 {
		i.Rung = 0
		i.Next = st.now
		st.setPhase(i, Confirming, "The evidence can be read again. Checking the first action")
		return
	}
	deliberate, known := guard.Deliberate(i.Verdicts)
	switch {
	case deliberate:
		i.Deliberate = true
	case known && i.StoppedSince.IsZero() && snap.Service.Value.State == wmi.ServiceStopped:
		i.Deliberate = false // it was started since, and failed
	}
	st.recordStorm(i, in)
	i.keepConfirmed()
	if i.Phase == Open {
		st.setPhase(i, Confirming, "Checking the fault")
	}
	decisive, stopped := guard.Decide(i.Verdicts)
	if !stopped {
		st.plan(i, in, snap, plan)
		return
	}
	st.count(i, before, i.Verdicts)
	st.intend(i, in, decisive)
	switch decisive.Outcome {
	case guard.Hold:
		shown, _ := guard.Decide(i.Certain())
		st.held(i, shown, shown.Because())
		if shown.Guard != decisive.Guard && i.Phase != Escalated {
			i.Next = st.nextRead(i, decisive) // the doubt needs its readings
		}
	case guard.Refuse:
		st.refused(i, in, decisive, decisive.Because(), plan)
	case guard.Propose:
		st.askForApproval(i, in, decisive, plan)
	case guard.Pass, guard.NotApplicable:
	}
}

// askForApproval shows the plan to an operator, unless one has already rejected the same case.
func (st *stepper) askForApproval(i *Incident, in *guard.Input, decisive guard.Verdict, plan *draft) {
	if i.Rejected != nil && slices.Contains(i.Rejected.Cases, i.caseNow()) {
		st.setPhase(i, Refused, i.Rejected.summary())
		st.later(i)
		return
	}
	i.Plan = proposal(in, plan)
	if decisive.Means(guard.GuestStarved) {
		i.Plan = nil // no rung gives the VM more resources
	}
	st.endApproval(i)
	needs := needsApproval
	if guard.Any(i.Verdicts, guard.NotApprovable) {
		needs = needsOperator // an approval would not help
	}
	st.setPhase(i, Proposed, needs+decisive.Because())
	st.offer(i, in, plan)
	st.later(i)
}

// classify corrects the fault class by what a snapshot shows. The alert only knows that the port refuses, which happens if SQL
// Server has stopped, and if it hangs and has no room for more connections. Once a command was sent, the class stays. It
// returns whether the class has changed.
func (st *stepper) classify(i *Incident, in *guard.Input) bool {
	if c, _ := guard.ClassOf(i.alerted().Fault); !c.Unsure || i.begun() {
		return false
	}
	fault := guard.Class(in)
	if fault == i.Fault {
		return false
	}
	vm, _ := st.s.inventory(i.VM)
	i.Fault = fault
	i.Ladder = ladder(st.s.policy(vm), fault)
	i.Rung = 0
	st.timeline(i, "fault class changed", fmt.Sprintf("the service and its process show a %s fault", fault))
	return true
}

// unreadable remembers since when G8's evidence cannot be read: that time is limited, not the incident's age.
func (st *stepper) unreadable(i *Incident) {
	switch {
	case !guard.Any(i.Verdicts, guard.FaultUnread):
		i.UnreadableSince = time.Time{}
	case i.UnreadableSince.IsZero():
		i.UnreadableSince = st.now
	}
}

// askedOn reports whether the guards are asked again although the incident is refused or escalated. That is so if the reason
// may pass by itself: evidence that cannot be read (G8, unless something was done already), or a hold that lasted too long. A
// guest that did not answer for some minutes, or a pause of some hours, must not end automatic recovery for the rest of the
// night.
func (i *Incident) askedOn() bool {
	if i.ExplainedBy != "" {
		return false
	}
	switch i.Phase {
	case Refused:
		v, _ := guard.Decide(i.Verdicts)
		return !i.spent() && v.Means(guard.FaultUnread)
	case Escalated:
		return i.HeldBy != ""
	case Open, Confirming, Waiting, Proposed, Acting, Verifying, Recovering, Healed, Reported:
	}
	return false
}

// held waits for a guard. After holdLimit an operator is called, but the wait continues.
func (st *stepper) held(i *Incident, v guard.Verdict, why string) {
	held := st.lasted(&i.HeldSince)
	if by := v.Guard + " " + v.Reason; i.HeldBy != by {
		i.HeldBy = by
		st.timeline(i, "held", why)
	}
	_, planned := st.s.running(i.VM, st.now) // a maintenance may take longer, and has an end
	excused := planned && i.Phase != Escalated
	if held > holdLimit && !excused {
		// The new phase forgets the hold, but this one continues.
		since := i.HeldSince
		by := i.HeldBy
		st.escalate(i, "waited for more than "+display.Duration(holdLimit)+": "+why)
		i.HeldSince = since
		i.HeldBy = by
		return
	}
	i.Next = st.nextRead(i, v)
	if v.Means(guard.MoreReadings) {
		st.setPhase(i, Confirming, "Checking the fault")
		return
	}
	st.setPhase(i, Waiting, waiting+why)
}

// refused ends this rung for this incident. If only the mode refuses, the decision was made and is reported.
func (st *stepper) refused(i *Incident, in *guard.Input, v guard.Verdict, why string, plan *draft) {
	switch {
	case v.Means(guard.WhoMayAct):
		i.Plan = proposal(in, plan)
		st.setPhase(i, Reported, reportedOnly+why+". All other safety checks passed")
	case v.Means(guard.ReportOnly):
		st.setPhase(i, Reported, reportedOnly+why)
	case i.Rung+1 < len(i.Ladder):
		st.timeline(i, "rung refused", string(in.Rung)+": "+why)
		i.Rung++
		i.Next = st.now
		return
	default:
		i.Plan = proposal(in, plan)
		st.setPhase(i, Refused, noAction+why)
	}
	st.later(i)
}

// nextRead is when to read the next snapshot: as soon as the verdict allows, but not too often. The waits count from the start of one
// snapshot to the start of the next, because a failed VM makes each last as long as its time-out.
func (st *stepper) nextRead(i *Incident, v guard.Verdict) time.Time {
	last := i.Snapshots[len(i.Snapshots)-1]
	soonest := latest(v.Until, last.Started.Add(readEvery))
	// A guard that needs new evidence does not know the end of its wait, and says "in a second" instead.
	endKnown := !v.Until.IsZero() && !v.Until.Equal(st.now.Add(readEvery))

	if i.class().Observe != nil { // the class needs snapshots that are spread evenly over a time
		span := st.observeTime(i)
		every := (span + silentReads - 1) / silentReads // rounded up, or the last snapshot would be a moment too early
		regular := latest(last.Started.Add(every), st.now.Add(readEvery))
		switch {
		case v.Means(guard.MoreTime):
			return st.nextReadOfSpan(i, v, span, regular)
		case endKnown:
			return earliest(regular, soonest)
		}
		return regular
	}

	switch {
	case v.Means(guard.MoreReadings): // less than a second after the last one, if readings began before the alert
		if oldest, ok := i.oldestAfterNextRead(); ok {
			return latest(v.Until, oldest.Started.Add(readEvery))
		}
		return v.Until
	case endKnown: // unless something else ends it earlier
		return earliest(soonest, st.backoff(i.HeldSince, holdEvery, holdSeldom))
	}
	return latest(soonest, st.backoff(i.HeldSince, readEvery, holdSeldom))
}

// nextReadOfSpan is when to read while a fault has to last for a span of time. That is the regular time, unless the end of the span is
// near. Silence counts until the end of a snapshot (G8), so the last one begins earlier and ends with the span.
func (st *stepper) nextReadOfSpan(i *Incident, v guard.Verdict, span time.Duration, regular time.Time) time.Time {
	last := i.Snapshots[len(i.Snapshots)-1]
	silence := st.lastSilence(i)
	if guard.ShownUntil(i.Fault, last).Sub(last.Started) < silence/2 {
		silence = 0 // it answers, even if it does not work
	}
	end := v.Until
	idleSince := st.s.VMs.of(i.VM).VMStats.StillSince
	if i.class().Idle > 0 && !idleSince.IsZero() {
		end = latest(end, idleSince.Add(i.class().Idle+diskDelay))
	}
	if oldest, ok := i.oldestAfterNextRead(); ok {
		end = latest(end, oldest.Started.Add(span))
	}
	if end.After(regular.Add(2 * silence)) {
		return regular
	}
	return latest(end.Add(-silence), st.now.Add(readEvery))
}

// oldestAfterNextRead is the oldest snapshot that stays when the next one is added. The time of the fault then counts from it. ok is false
// if the next one replaces none.
func (i *Incident) oldestAfterNextRead() (oldest *evidence.Snapshot, ok bool) {
	replaced := len(i.Snapshots) + 1 - keepSnapshots
	if replaced <= 0 {
		return nil, false
	}
	return i.Snapshots[replaced], true
}

// backoff is when to read again what has lasted since a time: after a tenth of that time. So its end is noticed at most a
// tenth late, and a failed VM is not asked the same every second.
func (st *stepper) backoff(since time.Time, least, maximum time.Duration) time.Time {
	return st.now.Add(min(max(st.now.Sub(since)/10, least), maximum))
}

// later schedules the next reading of an incident that waits for an operator or for another incident, the later the longer
// its timeline has not changed.
func (st *stepper) later(i *Incident) {
	since := i.OpenedAt
	if n := len(i.Timeline); n > 0 {
		since = i.Timeline[n-1].At
	}
	least := watchEvery
	if i.Offer != nil && i.class().Observe != nil { // the snapshots that are kept have to cover the time that confirms the fault
		least = max(least, st.observeTime(i)/(keepSnapshots-2))
	}
	i.Next = st.backoff(since, least, watchSeldom)
}

func earliest(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// recordStorm remembers that the newest snapshot of the guards' input shows a storm (G17).
// Neither the fault of a service nor a VM in maintenance must be the one that makes it a storm.
func (st *stepper) recordStorm(i *Incident, in *guard.Input) {
	if i.Fault.OfService() || in.Maintenance != nil {
		return
	}
	if n := len(in.Snapshots); n == 0 || !in.Snapshots[n-1].StormCheck.Known() {
		return
	}
	why, storm := guard.StormSeen(in)
	if !storm {
		return
	}
	cluster := st.s.Clusters[i.Cluster]
	if !guard.StormHold(cluster.LastStorm, st.now) { // or every sweep during a storm would report it again
		st.emit(LogLine{Message: "storm brake engaged", Keys: []any{"cluster", i.Cluster, "reason", why}})
		st.audit(nil, audit.Entry{Event: "storm brake engaged", Cluster: i.Cluster, Guard: "G17", Detail: why})
	}
	cluster.LastStorm = st.now
	st.setCluster(i.Cluster, cluster, true)
}

// count counts each verdict that does not pass once, when it begins or changes its reason.
func (st *stepper) count(i *Incident, before, after []guard.Verdict) {
	for n, v := range after {
		if !v.Stops() {
			continue
		}
		same := func(b guard.Verdict) bool {
			return b.Guard == v.Guard && b.Outcome == v.Outcome && b.Reason == v.Reason
		}
		// The place is the same, unless an older version of the program made the verdicts.
		inSamePlace := n < len(before) && same(before[n])
		if !inSamePlace && !slices.ContainsFunc(before, same) {
			st.refusal(i, v)
		}
	}
}

// hostMissing reports whether a login is not enough to end the incident: that of a lost host is over only when the group is
// online on a node that answers.
func (i *Incident) hostMissing(snap *evidence.Snapshot) bool {
	return i.class().NodeLost && !snap.Host.Known()
}

// explain lets one incident of a VM lead and the others wait for it: one that is in an operator's hands or, if there is none, the
// first in the order of evidence.Faults whose alert is active. An incident with an action in progress never has to wait.
//
// The leader changes only with the incidents of the same VM, so that only the VMs that this step touched are checked.
func (st *stepper) explain() {
	touched := map[evidence.VM]bool{}
	open := make([]*Incident, 0, 8)
	for _, i := range st.work {
		if !touched[i.VM] {
			touched[i.VM] = true
			for j := range st.peekOpen(i.VM) {
				open = append(open, j)
			}
		}
	}
	slices.SortFunc(open, older)
	for n, i := range open {
		leader := st.leader(i, open)
		switch {
		case leader == nil && i.ExplainedBy != "":
			i, _ = st.incident(i.ID)
			open[n] = i
			i.ExplainedBy = ""
			if i.current() == nil && i.Phase == Waiting {
				i.Next = st.now
				st.setPhase(i, Confirming, "The other fault is over. Checking this one")
			}
		case leader != nil && leader.ID != i.ExplainedBy:
			if i.current() != nil || i.begun() {
				continue
			}
			i, _ = st.incident(i.ID)
			open[n] = i
			i.ExplainedBy = leader.ID
			i.readAfresh(st.now) // a reading in progress is no longer needed
			why := fmt.Sprintf("caused by the %s fault of %s", leader.Fault, leader.VM.Name)
			switch {
			case leader.TakenOver != nil:
				why = "this VM was taken over by " + leader.TakenOver.By
			case leader.ByHand != nil:
				why = fmt.Sprintf("an action by hand is running (%s, started by %s)", leader.Ladder[0], leader.ByHand.By)
			}
			st.setPhase(i, Waiting, waiting+why)
		}
	}
}

// leader is the open incident that another one has to wait for; nil if there is none.
func (st *stepper) leader(i *Incident, open []*Incident) *Incident {
	if i.ByHand != nil || i.TakenOver != nil {
		return nil
	}
	if n := slices.IndexFunc(open, func(j *Incident) bool { return j.covers(i) }); n >= 0 {
		return open[n]
	}
	mine := i.Fault.Rank()
	var best *Incident
	for _, j := range open {
		if j.ID == i.ID || j.VM != i.VM {
			continue
		}
		includesInstance := j.Instance == evidence.NoInstance || j.Instance == i.Instance
		if !includesInstance || !j.stands() {
			continue
		}
		rank := j.Fault.Rank()
		olderOfSameClass := rank == mine && older(j, i) < 0 // two alerts about one fault
		leads := rank < mine || olderOfSameClass
		if !leads {
			continue
		}
		if best == nil || rank < best.Fault.Rank() {
			best = j
		}
	}
	return best
}

// stands reports whether the incident's alert is still active, according to the newest notification and to Alertmanager.
func (i *Incident) stands() bool {
	if !i.Alert.Firing {
		return false
	}
	if len(i.Snapshots) == 0 {
		return true
	}
	alert := i.Snapshots[len(i.Snapshots)-1].Alert
	gone := alert.Known() && !alert.Value.Active && !alert.Value.Suppressed
	return !gone
}
