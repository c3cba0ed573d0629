package guard

import "slices"

// Meaning is what a verdict that does not pass means for whatever comes next: a decision, a page, a metric. Numbers, reasons and sentences
// are only labels. Outside this package, nothing compares them. Each guard lists the meanings of its reasons (Guard.Means).
type Meaning uint64

// The meanings. A verdict can have several.
const (
	Doubtful     Meaning = 1 << iota // the fault is not confirmed
	NoAlert                          // Alertmanager does not confirm the alert
	MoreReadings                     // the fault only needs more readings to be confirmed
	MoreTime                         // the fault is confirmed if it lasts until the known time
	FaultUnread                      // what would confirm the fault cannot be read
	ReportOnly                       // such a fault is only reported
	GuestStarved                     // the VM has used up its own resources, and no action would give it more

	ClusterFirst  // the cluster may still recover the VM itself
	Storm         // many VMs fail at once
	Work          // an action would interrupt work, such as a backup
	NoEnd         // nobody knows when the wait ends
	OwnLimit      // only a limit of Hypervigil itself delays the action
	AnotherAction // another action is running
	GuestRestarts // the guest shuts down, restarts or installs updates
	Paused        // an operator paused recovery
	Latched       // a failed action has switched recovery off

	WhoMayAct     // this is about who may act, not about the fault (Guard.Late)
	Starting      // Hypervigil has just started
	Unapproved    // other results need an approval that was not given
	NotApprovable // an approval would have no effect
	WrongPlan     // the planned commands would not help, or could reach another machine
	OfReceiver    // this is about the receiver: where it runs, and for how long
	NoRight       // a machine reports that an operator account lacks a permission
	NeededLater   // the action is only reported, so that nothing is lost yet

	// The final check (G9) found that
	FaultOver     // nothing has to be stopped any more
	NothingToDo   // the command has nothing left to do
	PlanOutdated  // the plan was made for another situation
	RoleMoves     // the cluster moves the VM, or has moved it
	StillStopping // the service cannot be started yet, because it is still stopping

	GuestsRecover // the cluster inside the guests recovers SQL Server, so Hypervigil leaves it alone by design
	NoOtherNode   // no other node can take the VM
	Maintained    // the VM is in maintenance
	OnlyMode      // the action would start in mode act
	OwnMachine    // the action would stop Hypervigil itself
	RunsTwice     // a second copy of the VM runs, or soon will
	FailsOver     // the cluster inside the guests usually brings this SQL Server back by itself
)

// byID has all guards, with the final check and what only a readiness check asks.
var byID = func() map[string]*Guard {
	all := map[string]*Guard{finalCheck.ID: &finalCheck, rightsCheck.ID: &rightsCheck, timingCheck.ID: &timingCheck}
	for n := range guards {
		all[guards[n].ID] = &guards[n]
	}
	return all
}()

// Means reports whether a verdict has any of the meanings in m. A verdict that passes has none. Nor has that of an unknown guard,
// which another release of Hypervigil may have written.
func (v Verdict) Means(m Meaning) bool {
	if !v.Stops() {
		return false
	}
	g, ok := byID[v.Guard]
	if !ok {
		return false
	}
	means, listed := g.Means[v.Reason]
	if !listed {
		means = g.Means[""]
	}
	if g.Late {
		means |= WhoMayAct
	}
	return means&m != 0
}

// Problem words the verdict as a problem of the setup, for somebody who checks the setup while everything is healthy. A guard may list
// an empty text for a reason (Guard.Problems): an operator wants that state, or the problem was found elsewhere.
func (v Verdict) Problem() string {
	if g := byID[v.Guard]; g != nil {
		if problem, listed := g.Problems[v.Reason]; listed {
			return problem
		}
	}
	if v.Unwitnessed() {
		return "Hypervigil cannot ask the guest whether a service really hangs."
	}
	if v.Reason == reasonUnreadable || v.Reason == reasonNeverRead {
		return "Hypervigil cannot read everything that it must know before it acts."
	}
	return "Hypervigil would not act now."
}

// AboutStop reports whether a verdict answers the question if somebody stopped a service on purpose.
func (v Verdict) AboutStop() bool { return v.Guard == deliberateID }

// Find returns the first verdict with any of the meanings in m.
func Find(verdicts []Verdict, m Meaning) (Verdict, bool) {
	for _, v := range verdicts {
		if v.Means(m) {
			return v, true
		}
	}
	return Verdict{}, false
}

// Any reports whether one of the verdicts has any of the meanings in m.
func Any(verdicts []Verdict, m Meaning) bool {
	_, ok := Find(verdicts, m)
	return ok
}

// Without leaves out the verdicts with any of the meanings in m.
func Without(verdicts []Verdict, m Meaning) []Verdict {
	return slices.DeleteFunc(slices.Clone(verdicts), func(v Verdict) bool { return v.Means(m) })
}

// Unsure reports whether the verdict only says that a reading failed, or that more are needed. It neither confirms a fault nor denies it.
func (v Verdict) Unsure() bool {
	if v.Unread() {
		return true
	}
	if v.Outcome != Hold {
		return false
	}
	alertUnread := v.Means(NoAlert) && v.Reason == reasonUnreachable
	return v.Means(MoreReadings|MoreTime) || alertUnread
}

// Causes leaves out the verdicts that only follow from another one: what a guard does not know because a reading failed.
func Causes(verdicts []Verdict) []Verdict {
	readinessUnread := slices.ContainsFunc(verdicts, func(v Verdict) bool { return v.Guard == readingsID && v.Outcome == Hold })
	guestSilent := slices.ContainsFunc(verdicts, func(v Verdict) bool { return v.Reason == reasonGuestSilent })
	isConsequence := func(v Verdict) bool {
		if readinessUnread { // the failed reading may cause any wait, except those that a readiness check finds itself
			ownCause := v.Guard == readingsID || v.Guard == rightsCheck.ID || v.Reason == reasonTooSlow
			return v.Outcome == Hold && !ownCause
		}
		readingFailed := v.Reason == reasonUnreadable || v.Reason == reasonNeverRead
		return guestSilent && readingFailed
	}
	return slices.DeleteFunc(slices.Clone(verdicts), isConsequence)
}
