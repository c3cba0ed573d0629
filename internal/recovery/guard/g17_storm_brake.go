package guard

import (
	"fmt"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// stormHelp is the hint during a storm.
func (in *Input) stormHelp() Hint {
	help := "look for a common cause, such as storage or the network"
	if in.cannotLogOn() {
		help = in.Service + " cannot log on, so check the domain controllers first, and then start the services"
	}
	if _, own := in.networkFails(); own {
		help = "check the network of the machine that Hypervigil runs on"
	}
	if in.Incident == "" { // a dry run: there is nothing to recover
		return Hint{Text: help}
	}
	return in.despite().after(help + ". Hypervigil waits until this has ended, and then for at least 5 min; ")
}

// cannotLogOn reports whether the last start of the service failed because its account could not log on. After a power failure that happens
// in every VM that boots before the domain controllers.
func (in *Input) cannotLogOn() bool {
	snap, _ := in.last()
	return snap.Service.Value.State == wmi.ServiceStopped && snap.Service.Value.ExitCode == remedy.ExitLogonFailed
}

func (in *Input) stormNeeds() []evidence.Field {
	return add([]evidence.Field{evidence.FieldStormCheck, evidence.FieldViews}, in.class().Server == ServerEnded, evidence.FieldService)
}

// The thresholds of G17.
const (
	stormVMs      = 3
	stormPercent  = 30
	stormClean    = 5 * time.Minute
	stormControls = 2 // config.LeastControls warns of fewer
)

// StormSeen reports whether a sweep shows a storm, and why: many VMs failed at once, or our own network fails. A failed sweep
// counts as a storm, because nothing rules one out.
func StormSeen(in *Input) (string, bool) {
	why, storm := in.networkFails()
	if storm {
		return why, true
	}
	failed, watched, many := in.failing()
	if !many {
		return "", false
	}
	return fmt.Sprintf("%d of %d monitored VMs fail at once: %s", len(failed), watched, list(failed)), true
}

// networkFails reports whether the fault may be our own: nothing outside the cluster answers either, or nothing was read.
func (in *Input) networkFails() (string, bool) {
	snap, ok := in.last()
	if !ok || !snap.StormCheck.Known() {
		return "cannot check the other VMs of the cluster", true
	}
	var failed []string
	for _, c := range snap.StormCheck.Value.Controls {
		if !c.OK {
			failed = append(failed, c.Address)
		}
	}
	if len(failed) == 0 {
		return "", false
	}
	return "the fault may be in Hypervigil's own network: " + list(failed) + " outside the cluster does not answer", true
}

// failing lists the VMs that fail now, and reports whether these are many of the watched ones. A SQL Server
// that hangs still accepts connections, as all do when their storage stalls. These are counted by their alerts, which arrive
// long before Hypervigil acts on a hang.
//
// A SQL Server that was stopped on purpose does not count, so that maintenance of some VMs does not prevent the recovery of the
// others. But if fewer than half of the VMs still work, the stops count as well: the whole site may be shutting down, and then
// nothing should be started.
//
// A VM that has been waiting for an operator is no sign of a common cause, and says nothing about the others.
func (in *Input) failing() (failed []string, watched int, many bool) {
	snap, _ := in.last()
	owner := in.owner()
	working := snap.StormCheck.Value.Unlisted
	workingHere := 0
	var stopped []string
	add := func(vm string) {
		if in.StoppedOnPurpose != nil && in.StoppedOnPurpose(vm) {
			stopped = append(stopped, vm)
		} else {
			failed = append(failed, vm)
		}
	}
	add(in.Subject.VM.Name)
	for _, s := range snap.StormCheck.Value.Watched {
		if in.LeftToOperator != nil && in.LeftToOperator(s.VM) {
			continue
		}
		if s.Sick || in.alerting(s.VM) {
			add(s.VM)
			continue
		}
		working++
		if s.Owner != "" && s.Owner == owner {
			workingHere++
		}
	}
	fewerThanHalfWork := working < len(failed)+len(stopped)
	if fewerThanHalfWork {
		for n, vm := range stopped {
			failed = slices.Insert(failed, n, vm+" (stopped on purpose)")
		}
	}
	watched = working + len(failed)
	largeShare := len(failed)*100 > stormPercent*watched
	widespread := largeShare || workingHere == 0
	return failed, watched, len(failed) >= stormVMs && widespread
}

// alerting reports whether another VM has an alert about a fault that a connection does not show.
func (in *Input) alerting(vm string) bool { return in.OtherVMAlerting != nil && in.OtherVMAlerting(vm) }

// StormHold reports whether the storm brake of a cluster is engaged, given when a storm was last seen.
func StormHold(seen, now time.Time) bool { return !seen.IsZero() && now.Before(seen.Add(stormClean)) }

func stormGuard() Guard {
	return Guard{
		ID: "G17", Name: "storm brake", Check: storm, DryRun: stormLater, ByHand: replaced,
		Needs:    (*Input).stormNeeds,
		Hint:     "wait; Hypervigil checks again",
		Means:    map[string]Meaning{"storm": Storm | NoEnd, "controls": OfReceiver},
		Problems: map[string]string{"controls": "receiver.controls lists too few addresses outside the cluster.", "storm": ""},
	}
}

// storm is G17. It checks the other VMs actively: a limit on the number of alerts would react after the damage.
func storm(in *Input) Verdict {
	snap, ok := in.last()
	if !ok || !snap.StormCheck.Known() {
		return hold(reasonUnreadable, in.retrySoon(), "cannot check the other VMs of the cluster")
	}
	if n := len(snap.StormCheck.Value.Controls); n < stormControls {
		return hold("controls", in.retrySoon(),
			"Hypervigil cannot detect a failure of its own network: receiver.controls has %d of %d required addresses",
			n, stormControls).
			withHint("add addresses to receiver.controls and reload")
	}
	if why, is := StormSeen(in); is {
		return hold("storm", in.Now.Add(stormClean), "%s", why).WithHint(in.stormHelp())
	}
	return in.braked()
}

// stormLater is G17 while the VM is healthy: would a fault of it be one of many?
func stormLater(in *Input) Verdict {
	v := storm(in)
	if _, own := in.networkFails(); own || v.Reason != "storm" {
		return v
	}
	if failed, _, many := in.failing(); many {
		own := in.Subject.VM.Name
		others := slices.DeleteFunc(failed, func(vm string) bool { return vm == own })
		v.Detail = fmt.Sprintf("other VMs fail now, so that a fault of %s could have the same cause: %s", own, list(others))
	}
	return v
}

// braked waits for some time after a storm.
func (in *Input) braked() Verdict {
	snap, _ := in.last()
	if over := in.LastStorm.Add(stormClean); StormHold(in.LastStorm, in.Now) {
		return hold("storm", over, "many VMs, or Hypervigil's own network, failed at %s, so it waits until %s",
			in.clock(in.LastStorm), in.clock(over)).WithHint(in.despite())
	}
	return pass("%d other VMs and %d addresses outside the cluster were checked: no common fault",
		len(snap.StormCheck.Value.Watched)+snap.StormCheck.Value.Unlisted, len(snap.StormCheck.Value.Controls))
}

// owner is the group's owner according to the first known view of the newest snapshot; empty if none reports it.
func (in *Input) owner() string {
	g, _, _ := in.groupNow()
	return g.Owner
}
