package guard

import (
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

const (
	// guestTransition is how long a guest may take to shut down, restart or install updates (G32).
	guestTransition = 30 * time.Minute
	// plannedShutdownAge is how old the guest's last report about that may be when the alert begins.
	plannedShutdownAge = 5 * time.Minute
)

func transitionGuard() Guard {
	return Guard{
		ID: "G32", Name: "guest restart or update", For: ForSQLServer, Check: read(transition), OfFault: true, OfGuest: true,
		ByHand: read(transitionByHand),
		Needs:  always(evidence.FieldHost),
		Hint:   "look at the VM's screen (vmconnect); if the guest does not come back, restart it yourself or approve the action",
		Means:  map[string]Meaning{"": GuestRestarts},
	}
}

// transition is G32. A guest that shuts down, restarts or installs updates does not answer but is healthy, and interrupting
// it can break Windows. So a report from before it stopped answering, or a good heartbeat, holds every rung that ends the VM.
// When the time is over, an operator has to approve it. The same applies if there is no report.
func transition(in *Input, snap *evidence.Snapshot) Verdict {
	if !snap.Host.Known() {
		return hold(reasonUnreadable, in.retrySoon(), "cannot read the guest's heartbeat from the host: %s", snap.Host.Why())
	}
	var verdicts []Verdict
	if snap.Host.Value.Heartbeat == wmi.HeartbeatOK {
		verdicts = append(verdicts, in.plannedShutdown("heartbeat", in.Opened, "the guest's heartbeat is OK, so it is running"))
	}
	if asked := in.askedToRestart(snap); in.Rung.Kind() == config.OnVM && !asked.IsZero() && !in.diedShutting(snap) {
		verdicts = append(verdicts, in.shuttingDown(asked))
	}
	return mostRestrictive(append(verdicts, in.reportedStop())...)
}

// transitionByHand is G32 for an action by hand: a guest that is shutting down is left alone, and an update must be confirmed.
func transitionByHand(in *Input, snap *evidence.Snapshot) Verdict {
	if !snap.Host.Known() {
		return hold(reasonUnreadable, in.retrySoon(), "cannot read from the host since when the VM is running: %s", snap.Host.Why())
	}
	o := in.VMStats.PlannedShutdown
	vm := in.Subject.VM.Name
	began := snap.Host.At.Add(-snap.Host.Value.Uptime)
	e, _ := newestEvent(o.Value.Events)
	logged := in.dated(e.At)
	if logged.After(began) && in.Now.Before(logged.Add(guestTransition)) {
		return hold("shutdown", logged.Add(guestTransition), "the guest is already shutting down or restarting (event %d, %s)", e.ID, e.Source).
			withHint("if the guest does not come back, look at the VM's screen (vmconnect)")
	}
	switch {
	case !o.Known() || in.Now.Sub(o.At) > plannedShutdownAge:
		return in.unlessConfirmed("unknown", "update_unknown/"+vm,
			"it is unknown whether the guest is installing updates: this was not read in the last %s", display.Duration(plannedShutdownAge))
	case len(o.Value.Servicing) > 0:
		return in.unlessConfirmed("servicing", "update/"+vm, "the guest is installing updates (%s)", list(o.Value.Servicing))
	}
	return pass("the guest is not installing updates")
}

// shutdownStill is how long the disks of a guest must be idle if it does not finish its shutdown, before it is cut off.
const shutdownStill = 120 * time.Second

// askedToRestart is when our newest rung ended that asked the guest to restart within the last 24 h and did not see it
// happen; zero if there is none. It usually belongs to another incident, because a guest that dies during its restart is a
// new fault.
func (in *Input) askedToRestart(snap *evidence.Snapshot) time.Time {
	var ended time.Time
	up := snap.Host.Value.Uptime
	for _, p := range slices.Concat(in.Attempts, in.OwnAttempts) {
		restarted := up > 0 && in.Now.Add(-up).After(in.begun(p))
		asked := p.VM == in.Subject.VM && p.Rung == remedy.ShutdownRestart
		happened := p.Verified || restarted
		if asked && !happened && p.Ended.After(ended) {
			ended = p.Ended
		}
	}
	return ended
}

// shuttingDown is the verdict about a guest that was asked to restart and is not known to be dead. It is asked again until
// its disks can have been idle for long enough. Then an operator has to approve the rung.
func (in *Input) shuttingDown(asked time.Time) Verdict {
	const says = "the guest may still be restarting, as Hypervigil asked it to: it has a heartbeat, or its disks were not idle for %s"
	if in.Now.Before(later(asked, in.Opened).Add(2 * shutdownStill)) {
		return hold("shutting_down", in.retrySoon(), says, display.Duration(shutdownStill))
	}
	return propose("shutting_down", says, display.Duration(shutdownStill))
}

// diedShutting reports whether a guest that was asked to restart is dead: no heartbeat and idle disks.
func (in *Input) diedShutting(snap *evidence.Snapshot) bool {
	disks := in.VMStats.Disks
	idleSince := in.VMStats.StillSince
	disksIdle := disks.Known() && !idleSince.IsZero() && disks.At.Sub(idleSince) >= shutdownStill
	return snap.Host.Value.Heartbeat != wmi.HeartbeatOK && disksIdle
}

// reportedStop checks what the guest reported about a shutdown, a restart or an update before it stopped answering.
func (in *Input) reportedStop() Verdict {
	o := in.VMStats.PlannedShutdown
	// A report counts for as long as the guest may take, however late the alert begins. "Nothing is going on" counts only
	// while it is new.
	counts := func(since time.Time) bool {
		mayGoOn := in.Now.Before(since.Add(guestTransition))
		readNearFault := !in.StartsAt.IsZero() && in.firstSign().Sub(o.At) <= plannedShutdownAge
		return mayGoOn || readNearFault
	}
	if e, ok := newestEvent(o.Value.Events); ok && counts(in.dated(e.At)) {
		return in.plannedShutdown("shutdown", in.dated(e.At),
			"the guest logged a shutdown before it stopped answering (event %d of %s)", e.ID, e.Source)
	}
	if len(o.Value.Servicing) > 0 && counts(o.At) {
		return in.plannedShutdown("servicing", o.At, "the guest was installing updates when it last answered (%s)", list(o.Value.Servicing))
	}
	if o.Value.PendingReboot && counts(o.At) {
		return in.plannedShutdown("pending_reboot", o.At, "an update was waiting for a restart when the guest last answered")
	}
	switch {
	case !o.Known():
		return propose("unknown",
			"the guest may be restarting or installing updates: this was not read before the fault")
	case in.StartsAt.IsZero():
		return propose("unknown", "the guest may be restarting or installing updates: the alert has no start time")
	case in.began().Sub(o.At) > plannedShutdownAge:
		return propose("unknown",
			"the guest may be restarting or installing updates: this was last read %s before the alert (limit %s)",
			display.Duration(in.began().Sub(o.At)), display.Duration(plannedShutdownAge))
	}
	return pass("the guest was not restarting or installing updates %s before the alert", display.Duration(in.began().Sub(o.At)))
}

// Transition is G32's reason while a guest that reported a shutdown, a restart or an update is given time for it; empty
// otherwise. The alerts ignore the guest for as long.
func Transition(stats evidence.VMStats, now time.Time) string {
	in := Input{Now: now, VMStats: stats}
	if v := in.reportedStop(); v.Outcome == Hold {
		return v.Reason
	}
	return ""
}

// Transitions are the possible results of Transition.
func Transitions() []string { return []string{"shutdown", "servicing", "pending_reboot"} }

// plannedShutdown holds while the guest may still be busy, and needs an approval afterwards.
func (in *Input) plannedShutdown(reason string, since time.Time, format string, args ...any) Verdict {
	if over := since.Add(guestTransition); in.Now.Before(over) {
		return hold(reason, over, format, args...)
	}
	return propose(reason, format, args...)
}
