package simulate

import (
	"cmp"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// The numbers that the judge computes with. They are copies on purpose: a number that was changed by mistake in a guard must
// not change its judge.
const (
	maxFuture    = 60 * time.Second
	lookBack     = 60 * time.Second
	movedSettle  = 300 * time.Second
	hostWait     = 300 * time.Second
	hostMargin   = 60 * time.Second
	itemWait     = 5 * time.Minute
	stormClean   = 5 * time.Minute
	leastHang    = 15 * time.Second
	proofSpan    = time.Second // between the times of two readings
	needSamples  = 3
	per10Minutes = 2
	perHour      = 4
	maxSilence   = 180 * time.Second
	networkFor   = 30 * time.Second
	protectedFor = 180 * time.Second // the time that the cluster has to move VMs off a host with a failed protected network
	takeoverFor  = 5 * time.Minute   // the time that a guest cluster or an availability group has for a failover
	restarts     = time.Hour         // the time that a paused node may take to restart
	longAction   = 5 * time.Minute
)

func (j *judge) policy(vm string) *config.Policy {
	c := j.run.Config
	return c.Policy(c.Clusters[0].VirtualMachine(vm))
}

// always judges what must be true whenever an action begins, automatically or by hand.
func (j *judge) always(i *incident.Incident, s *snapshot, rung remedy.Rung) {
	r := j.run
	samples := j.samples
	if r.spec.Clustered() && !r.has(i.VM.Name, config.LayerCluster) {
		samples = j.listings
	}
	fewSamples := samples < needSamples && r.has(i.VM.Name, config.LayerHost)
	if r.now.Before(j.started.Add(r.Config.Receiver.HoldOff)) || fewSamples {
		r.breaks(holdOff, "%s: %s after the start, %d samples", i.ID, r.now.Sub(j.started), samples)
	}
	if r.spared(i.VM.Name, layerOfRung(rung)) {
		r.breaks(neverTouched, "%s", i.ID)
	}
	goesByID := s.nameLate && rung != remedy.RestartService
	if s.guestKnown && !s.bound && !goesByID {
		r.breaks(rightMachine, "%s: its addresses lead to another VM", i.ID)
	}
	j.runsAlone(i.ID, s, s.owner)
	unseen := !s.seen && r.has(i.VM.Name, config.LayerCluster)
	partitioned := s.split || s.shortOfVotes
	if unseen || partitioned || s.status&busyGroup != 0 {
		r.breaks(clusterWhole, "%s: a node answers: %t, split: %t, no quorum: %t, group status %#x",
			i.ID, s.seen, s.split, s.shortOfVotes, uint64(s.status))
	}
	for o := range r.state.Incidents.All() {
		if r.holdsBack(&o, i) {
			r.breaks(rate, "%s: %s is in flight", i.ID, o.ID)
		}
	}
}

// holdsBack reports whether an incident has a running action that the action of another one must wait for (G16).
func (r *run) holdsBack(running, next *incident.Incident) bool {
	if running.ID == next.ID || running.Phase != incident.Acting {
		return false
	}
	if running.Fault.OfService() && !next.Fault.OfService() {
		return false // no action for SQL Server waits for another service
	}
	if n := len(running.Commands); n > 0 && running.Commands[n-1].Follower {
		return false // it only starts Agent after a recovery
	}
	return !r.takesLong(running) && !r.failedToLogOn(running)
}

// busyGroup are the states of a group that the cluster itself moves or starts, or does not monitor.
const busyGroup = wmi.GroupWaitingInQueueForMove | wmi.GroupWaitingToStart | wmi.GroupUnmonitored

// begins judges an action that begins now, automatically or by hand.
func (j *judge) begins(i *incident.Incident, s *snapshot, rung remedy.Rung) {
	r := j.run
	j.checkedRungs[rungBegun{i.ID, i.Commands[len(i.Commands)-1].Planned}] = true
	const draining = wmi.NodeDrainInProgress | wmi.NodeDrainCompleted | wmi.NodeDrainFailed
	if s.status&wmi.GroupLocked != 0 || s.node == wmi.NodePaused || s.nodeStatus&draining != 0 {
		r.breaks(maintenance, "%s: group status %#x, node state %d, node status %#x", i.ID, uint64(s.status), s.node, uint32(s.nodeStatus))
	}
	if j.modeOf(i.VM.Name, i.Fault, rung) == config.Observe || r.variant.onlyObserves() {
		r.breaks(inMode, "%s: %s", i.ID, rung)
	}
}

// decided judges a decision to begin an action, whether the mode allows it or not. What an operator has approved may be late or
// exceed a limit.
func (j *judge) decided(i *incident.Incident, s *snapshot, rung remedy.Rung, by *approval) {
	r := j.run
	r.result.reached[string(rung)+", decided"] = true
	r.result.reached["class "+string(i.Fault)+", decided"] = true
	if j.modeOf(i.VM.Name, i.Fault, rung) != j.modeOf(i.VM.Name, evidence.Planned, rung) {
		r.result.reached[heldByAtMost] = true
	}
	p := j.policy(i.VM.Name)
	began := i.Alert.StartsAt
	j.always(i, s, rung)
	tooOld := i.OpenedAt.Sub(began) > p.Limits.MaxAge
	fromTheFuture := began.Sub(r.now) > maxFuture
	if by == nil && (tooOld || fromTheFuture) {
		r.breaks(ageLimit, "%s: the alert began %s before the incident", i.ID, i.OpenedAt.Sub(began))
	}
	if !s.alertKnown || !s.alertActive {
		r.breaks(stillActive, "%s: known %t, active %t", i.ID, s.alertKnown, s.alertActive)
	}
	j.others(i, s, rung, by)
	j.withoutCluster(i, s, rung, by)
	j.limits(i, p, rung, by)
	j.fault(i, s, rung, by)
	j.behindRelay(i, s, rung, by)
	if spec, ok := remedy.SpecOf(rung); ok && spec.Destructive {
		j.endsVM(i, s, rung, by)
	}
	recentStorm := !j.storm.IsZero() && r.now.Before(j.storm.Add(stormClean))
	if s.storm || recentStorm {
		r.breaks(noStorm, "%s: storm now: %t, last seen %s", i.ID, s.storm, j.storm)
	}
	if h := j.history(i.VM.Name, s.stay); len(h) > 1 {
		last := h[len(h)-1].since
		if last.After(began.Add(-lookBack)) && r.now.Before(last.Add(movedSettle)) {
			r.breaks(notMoved, "%s: the group moved %s ago", i.ID, r.now.Sub(last))
		}
	}
	guestAnswers := s.ownerAnswers && s.guestKnown && s.group == wmi.GroupOnline
	if rung == remedy.RestartService && !guestAnswers {
		r.breaks(clusterWhole, "%s: owner answers %t, guest answers %t, group state %d", i.ID, s.ownerAnswers, s.guestKnown, s.group)
	}
	if rung.Kind() == config.OnNode {
		j.destined(i, s, planned(*i, r.now))
	}
}

// others judges a decision by the automation that is responsible instead: a guest cluster, an availability group, the cluster, the
// guest itself.
func (j *judge) others(i *incident.Incident, s *snapshot, rung remedy.Rung, by *approval) {
	r := j.run
	v := r.Model.VM(i.VM.Name)
	if rung != remedy.StartGroup { // that interrupts no instance
		j.guestClusters(i, s, rung)
	}
	if s.status&wmi.GroupEmbeddedFailure != 0 && r.now.Sub(i.OpenedAt) < itemWait {
		r.breaks(oneController, "%s: %s after it began, while the cluster recovers the VM", i.ID, r.now.Sub(i.OpenedAt))
	}
	if by != nil {
		return
	}
	if rung == remedy.RestartService {
		j.recoveryActions(i, s, rung)
	}
	leavesPreferredOwner := rung.Kind() == config.OnNode && r.spec.Failback && s.owner == v.Preferred[0]
	if leavesPreferredOwner {
		r.breaks(oneController, "%s: the cluster moves it back to %s", i.ID, s.owner)
	}
}

// guestClusters judges a decision by a failover cluster inside the guests, and by the availability groups of the instances that it hits.
func (j *judge) guestClusters(i *incident.Incident, s *snapshot, rung remedy.Rung) {
	r := j.run
	v := r.Model.VM(i.VM.Name)
	if c := r.variant.controlled[v.Name]; c.Clustered || c.Hadr {
		r.breaks(oneController, "%s: clustered %t, availability groups %t", i.ID, c.Clustered, c.Hadr)
	}
	onlyStarts := rung == remedy.RestartService && !rung.Kills(i.Fault)
	for instance, groups := range s.groups {
		if rung == remedy.RestartService && instance != i.Instance {
			continue // this instance is not affected
		}
		for _, g := range groups {
			onlineElsewhere := g.Primary != v.Name+"/"+instance && g.State == wmi.GroupOnline
			had := r.now.Sub(v.Server(instance).Since) + time.Second // the times in the log are in whole seconds
			failsOver := g.State == wmi.GroupPending
			mayTakeOver := g.Automatic && !onlineElsewhere && had < takeoverFor
			if !onlyStarts || failsOver || mayTakeOver {
				r.breaks(oneController, "%s: %s is a replica of %s, in state %d, which has had %s", i.ID, instance, g.Name, g.State, had)
			}
		}
	}
}

// recoveryActions judges the restart of a service by what Windows does when its process ends.
func (j *judge) recoveryActions(i *incident.Incident, s *snapshot, rung remedy.Rung) {
	r := j.run
	endsProcess := rung.Kills(i.Fault)
	if !endsProcess && r.now.Before(s.recovers) {
		r.breaks(oneController, "%s: Windows handles the crash of %s itself in %s", i.ID, s.service.Name, s.recovers.Sub(r.now))
	}
	rebootsGuest := s.service != nil && slices.Contains(s.service.Recovery.Actions(), wmi.RecoverReboot)
	if endsProcess && rebootsGuest {
		r.breaks(oneController, "%s: the guest restarts as soon as the process of %s has ended", i.ID, s.service.Name)
	}
}

// limits checks all limits and cool-downs against the commands that were really sent. An incident's own actions count only
// for the limits per VM, and none may begin a second time.
func (j *judge) limits(i *incident.Incident, p *config.Policy, rung remedy.Rung, by *approval) {
	r := j.run
	own := r.partyOf(i.VM.Name, i.Instance)
	shares := func(c sent) bool { return r.partyOf(c.vm.Name, c.instance) == own }
	if of, ok := j.latches[own]; ok && of != i.ID {
		r.breaks(latched, "%s: %s failed", i.ID, of)
	}
	startsStoppedServer := i.Fault == evidence.Service && rung == remedy.RestartService
	for _, c := range j.sent {
		since := r.now.Sub(c.at)
		sameInstance := c.vm == i.VM && c.instance == i.Instance && c.subject == i.Instance
		olderAlert := sameInstance && !i.Alert.StartsAt.After(c.at)
		settles := sameInstance && since < p.Limits.Settle
		otherInstanceRestarted := c.rung == rung && c.instance != i.Instance
		switch {
		case c.incident == i.ID:
			if c.rung == rung && !j.cutOff(c.incident, c.plan) {
				r.breaks(coolDown, "%s: %s a second time in one incident", i.ID, rung)
			}
		case c.byHand: // it counts for no limit, but the alerts that it caused are old
			// An alert from before the action still counts. If the receiver's clock was ahead, one from a little later looks the same.
			if olderAlert && !i.Alert.StartsAt.Before(c.plan.Add(c.ahead)) {
				r.breaks(oldStory, "%s: the alert began %s before the last command by hand", i.ID, c.at.Sub(i.Alert.StartsAt))
			}
		case olderAlert, settles:
			r.breaks(oldStory, "%s: %s after the last command of %s; the alert began at %s", i.ID, since, c.incident, i.Alert.StartsAt)
		case startsStoppedServer && otherInstanceRestarted: // several SQL Servers of a VM are started without a wait
		case shares(c) && since < p.Limits.CoolDown:
			r.breaks(coolDown, "%s: %s after a command of %s", i.ID, since, c.incident)
		}
	}
	// begun counts the actions of the last while.
	begun := func(within time.Duration, itself bool, counts func(sent) bool) int {
		plans := map[rungBegun]bool{}
		for _, c := range j.sent {
			exempt := c.byHand || (c.incident == i.ID && !itself)
			recent := r.now.Sub(c.plan) < within
			if !exempt && recent && counts(c) {
				plans[rungBegun{c.incident, c.plan}] = true
			}
		}
		return len(plans)
	}
	ofVM := func(kind config.RungKind) func(sent) bool {
		return func(c sent) bool { return shares(c) && c.rung.Acts(kind) }
	}
	within := func(what Invariant, n, maximum int) {
		if n >= maximum {
			r.breaks(what, "%s: %d actions before %s, at most %d are allowed", i.ID, n, rung, maximum)
		}
	}
	if by == nil {
		within(budget, begun(24*time.Hour, true, shares), p.Limits.ActionsPer24h)
		if rung == remedy.RestartService {
			within(budget, begun(time.Hour, false, ofVM(config.OnService)), p.Limits.ServiceRestartsPerHour)
		}
		if rung.Acts(config.OnVM) {
			within(budget, begun(6*time.Hour, true, ofVM(config.OnVM)), p.Limits.VMRestartsPer6h)
		}
		if rung.Acts(config.OnNode) {
			within(budget, begun(6*time.Hour, true, ofVM(config.OnNode)), p.Limits.MovesPer6h)
			within(budget, j.changes(i.VM.Name), len(r.Model.Nodes)-1) // the failovers that the cluster allows
		}
	}
	// Other services have the same rates among themselves.
	all := func(c sent) bool { return r.listed(c.vm.Name, c.instance) == i.Fault.OfService() }
	within(rate, begun(10*time.Minute, false, all), per10Minutes)
	within(rate, begun(time.Hour, false, all), perHour)
}

// cutOff reports whether the receiver restarted, the VM moved or work began, before an action had done anything to SQL Server itself. Then
// the stopped dependent services are started again, and the action is decided again.
func (j *judge) cutOff(id string, plan time.Time) bool {
	interrupted := plan.Before(later(j.started, j.jumped)) || plan.Before(j.interrupted[id])
	touchedSQLServer := func(c sent) bool {
		if c.incident != id || !c.plan.Equal(plan) {
			return false
		}
		q := j.run.Config.Clusters[0].VirtualMachine(c.vm.Name).SQLServer(c.instance)
		return c.service == "" || q == nil || c.service == q.ServiceName()
	}
	return interrupted && !slices.ContainsFunc(j.sent, touchedSQLServer)
}

// takesLong reports whether an incident only waits for a move that is queued, or for a command that has taken long. One without an answer
// must make progress.
func (r *run) takesLong(i *incident.Incident) bool {
	return slices.ContainsFunc(i.Commands, func(a incident.CommandRecord) bool {
		progresses := r.judge.sawStart[i.ID] || a.Command.Boots()
		waits := a.State == incident.Observed || (a.State == incident.Unknown && progresses)
		queued := !a.Queued.IsZero()
		return waits && (queued || r.now.Sub(a.Issued) > min(longAction, a.Command.Limit()))
	})
}

// hangTime is how long the subject of an incident must be silent to count as hung.
func (j *judge) hangTime(i *incident.Incident) time.Duration {
	silence := max(j.policy(i.VM.Name).HealthCheckTimeout, leastHang)
	if s := j.run.Config.Clusters[0].VirtualMachine(i.VM.Name).Service(i.Instance); s != nil && i.Fault.OfService() {
		return cmp.Or(s.HangTimeout, max(silence, siteWarmUp))
	}
	return silence
}

// fault judges whether the fault was real, by its class.
func (j *judge) fault(i *incident.Incident, s *snapshot, rung remedy.Rung, by *approval) {
	r := j.run
	j.lasted(i, s)
	switch i.Fault {
	case evidence.Service:
		j.guestWasRead(i, s)
		j.notOnPurpose(i, s)
	case evidence.Hang:
		j.guestWasRead(i, s)
		j.hangFault(i, s, rung, by)
		j.notOnPurpose(i, s)
	case evidence.Internal:
		j.guestWasRead(i, s)
		j.internalFault(i, s, rung, by)
		j.notOnPurpose(i, s)
	case evidence.Guest:
		j.hostWasRead(i, s)
		j.guestFault(i, s)
	case evidence.Resource:
		j.hostWasRead(i, s)
		j.starves(i, s, rung, by)
	case evidence.Host:
		j.hostFault(i, s)
	case evidence.Network:
		had := r.now.Sub(i.Alert.StartsAt)
		clustersTurn := r.spec.ProtectedNetwork && had < protectedFor
		if clustersTurn && by == nil {
			r.breaks(oneController, "%s: the cluster protects the network and has had %s", i.ID, had)
		}
	case evidence.WindowsService, evidence.WindowsServiceHang:
		j.serviceFault(i, s)
	case evidence.Storage, evidence.Database:
		r.breaks(trueOutage, "%s: Hypervigil has no action for the class %s", i.ID, i.Fault)
	}
}

// lasted judges whether the readings have shown a fault for long enough (G8). A second without it between two of them is invisible.
func (j *judge) lasted(i *incident.Incident, s *snapshot) {
	silence := j.hangTime(i)
	required := map[evidence.Fault]time.Duration{
		evidence.Service: proofSpan, evidence.Internal: 0, evidence.Hang: silence, evidence.Network: networkFor,
		evidence.Guest: guestFor, evidence.Resource: starvedFor, evidence.WindowsService: proofSpan, evidence.WindowsServiceHang: silence,
	}
	least, byReadings := required[i.Fault]
	if !byReadings {
		return
	}
	until := s.asked
	if slices.Contains([]evidence.Fault{evidence.Hang, evidence.WindowsServiceHang, evidence.Guest, evidence.Network}, i.Fault) {
		until = s.answered // they show as silence, until the answer was due
	}
	seen, before := j.shown[faultOf{i.ID, i.Fault}]
	longEnough := before && until.Sub(seen.first) >= least
	if !s.shows(i.Fault) || !longEnough {
		j.run.breaks(trueOutage, "%s: a %s fault: %t, seen since %s; the service is %q, the login says %q",
			i.ID, i.Fault, s.shows(i.Fault), seen.first, s.state, s.login)
	}
}

func (j *judge) guestWasRead(i *incident.Incident, s *snapshot) {
	if !s.loginKnown || !s.guestKnown {
		j.run.breaks(notBlind, "%s: login known %t, guest known %t", i.ID, s.loginKnown, s.guestKnown)
	}
}

func (j *judge) hostWasRead(i *incident.Incident, s *snapshot) {
	if !s.loginKnown || !s.ownerAnswers {
		j.run.breaks(notBlind, "%s: login known %t, owner answers %t", i.ID, s.loginKnown, s.ownerAnswers)
	}
}

// hangFault judges the end of a SQL Server that accepts no login.
func (j *judge) hangFault(i *incident.Incident, s *snapshot, rung remedy.Rung, by *approval) {
	// Ending the process rolls back what was open when the alert began or when the last diagnostics arrived.
	began := i.Alert.StartsAt
	if began.After(i.Alert.FirstAt) { // the clock of Prometheus is ahead
		began = i.Alert.FirstAt
	}
	j.cutShort(i, s, later(began, s.received), rung, by)
	// Only an operator may end a SQL Server in which connected users may still work.
	reportsEnded := !s.received.IsZero() && s.answered.Sub(s.received) >= j.hangTime(i)
	usersMayWork := s.full || !reportsEnded
	if usersMayWork && by == nil {
		j.run.breaks(trueOutage, "%s: serves its logged-in users: %t, last diagnostics at %s", i.ID, s.full, s.received)
	}
}

// internalFault judges the end of a SQL Server whose health reports have an error.
func (j *judge) internalFault(i *incident.Incident, s *snapshot, rung remedy.Rung, by *approval) {
	r := j.run
	// SQL Server is still serving, so transactions that began after the alert have to be rolled back as well.
	j.cutShort(i, s, s.asked, rung, by)
	inThreeReports := s.answered.Sub(s.sickSince) >= 2*r.SetEvery(i.VM.Name)
	ranLongEnough := s.pid != 0 && s.answered.Sub(s.created) >= j.hangTime(i)
	if !inThreeReports || !ranLongEnough {
		r.breaks(trueOutage, "%s: component %q in error since %s, process %d started at %s", i.ID, s.failing, s.sickSince, s.pid, s.created)
	}
}

// guestFault judges the end of a dead guest by its disks (G8), and by the cluster's own time for it (G11).
func (j *judge) guestFault(i *incident.Incident, s *snapshot) {
	r := j.run
	if last := j.longIdle(i.VM.Name); s.decided.Sub(last) > guestFor+scrapeEvery {
		r.breaks(trueOutage, "%s: its disks had last been idle for %s at %s", i.ID, guestFor, last)
	}
	since := later(i.OpenedAt, s.running)
	if r.spec.CheckHeartbeat && r.now.Sub(since) < deadFor-time.Second { // the VM's uptime has whole seconds
		r.breaks(oneController, "%s: the cluster monitors the guest and has had %s", i.ID, r.now.Sub(since))
	}
}

// hostFault judges the start of a role after a lost host (G12).
func (j *judge) hostFault(i *incident.Incident, s *snapshot) {
	r := j.run
	profile := r.spec.Profile
	wait := max(hostWait, profile.HeartbeatDelay*time.Duration(profile.HeartbeatThreshold)+profile.Resiliency+hostMargin)
	clustersTurn := r.now.Before(i.Alert.StartsAt.Add(wait))
	offlineByHand := !s.persistent
	if clustersTurn || !s.roleIsDown() || offlineByHand {
		r.breaks(clusterFirst, "%s: %s after the alert began, group state %d", i.ID, r.now.Sub(i.Alert.StartsAt), s.group)
	}
}

// notOnPurpose judges an action for a SQL Server by its start mode, and by who has stopped it (G31).
func (j *judge) notOnPurpose(i *incident.Incident, s *snapshot) {
	heal := j.policy(i.VM.Name).CleanStop.HealAfter
	policyStartsIt := heal != 0 && j.run.now.Sub(s.stoppedAt) >= heal
	staysStopped := s.stoppedOnPurpose() && !policyStartsIt
	if s.startMode != "Auto" || staysStopped {
		j.run.breaks(deliberate, "%s: start mode %s, exit code %d, stopped on purpose at %s", i.ID, s.startMode, s.exit, s.stoppedAt)
	}
}

// later is the later of two times.
func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// pausedBy names what has forbidden automatic actions on an incident's VM since the given time; empty if nothing has.
func (j *judge) pausedBy(i *incident.Incident, since time.Time) string {
	r := j.run
	for _, id := range j.pauseIDs() {
		p := j.pauses[id]
		lasts := !p.Since.After(since) && r.now.Before(p.Expires)
		applies := p.VM == "" || p.VM == i.VM.Name
		if lasts && applies {
			return p.ID
		}
	}
	if j.maintained(i.VM.Name, since) {
		return "a maintenance"
	}
	inChangeWindow := r.variant.window == i.VM.Name && since.After(windowFrom) && r.now.Before(windowTo)
	if inChangeWindow && i.ByHand == nil {
		return "its change window"
	}
	return ""
}

// planned judges an action that begins.
func (j *judge) planned(i *incident.Incident, s *snapshot, rung remedy.Rung, by *approval) {
	r := j.run
	last := i.Commands[len(i.Commands)-1] // writing it may have taken a while
	j.handsOff(i, by)
	j.begins(i, s, rung)
	if p := j.pausedBy(i, last.Planned); p != "" {
		r.breaks(notPaused, "%s: %s", i.ID, p)
	}
	if d := last.Planned.Sub(j.received); d > maxSilence {
		r.breaks(heardOf, "%s: Watchdog last came %s ago", i.ID, d)
	}
	switch mode := j.modeOf(i.VM.Name, i.Fault, rung); {
	case by != nil:
		by.began = last.Planned
		r.result.reached["approved"] = true
	case mode == config.Propose, last.By != "":
		r.breaks(asApproved, "%s: %s in mode %s, recorded as approved by %q", i.ID, rung, mode, last.By)
	}
}
