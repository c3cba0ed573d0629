package guard

import (
	"fmt"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// The thresholds of G17.
const (
	stormVMs      = 3               // at least so many VMs fail in a storm
	stormPercent  = 30              // a larger share of failed VMs is a storm, even if others work on the same host
	stormClean    = 5 * time.Minute // how long the brake stays engaged after a storm
	stormControls = 2               // how many addresses outside the cluster are required; config.LeastControls warns of fewer
)

func stormGuard() Guard {
	return Guard{
		ID: "G17", Name: "storm brake", Check: storm, ForReadiness: stormForReadiness, ByHand: operatorDecides,
		Needs:    (*Input).stormNeeds,
		Hint:     "wait; Hypervigil checks again",
		Means:    map[string]Meaning{"storm": Storm | NoEnd, "controls": OfReceiver},
		Problems: map[string]string{"controls": "receiver.controls lists too few addresses.", "storm": ""},
	}
}

func (in *Input) stormNeeds() []evidence.Field {
	return addIf([]evidence.Field{evidence.FieldStormCheck, evidence.FieldViews}, in.class().Server == ServerEnded, evidence.FieldService)
}

// storm is G17. It checks the other VMs actively: a limit on the number of alerts would react after the damage.
func storm(in *Input) Verdict {
	snap, ok := in.last()
	if !ok || !snap.StormCheck.Known() {
		return hold(reasonUnreadable, in.retrySoon(), "cannot check %s", in.words().otherVMs)
	}
	if n := len(snap.StormCheck.Value.Controls); n < stormControls {
		return hold("controls", in.retrySoon(),
			"Hypervigil cannot detect a failure of its own network: receiver.controls has %d of %d required addresses",
			n, stormControls).
			withHint("add addresses to receiver.controls, then run:").withCommand("%s reload", display.Program)
	}
	if why, seen := StormSeen(in); seen {
		return hold("storm", in.Now.Add(stormClean), "%s", why).WithHint(in.stormHelp())
	}
	return in.afterStorm()
}

// StormSeen reports whether the newest snapshot shows a storm, and why: many VMs failed at once, or our own network fails. A failed
// reading counts as a storm, because nothing rules one out.
func StormSeen(in *Input) (string, bool) {
	if why, fails := in.ownNetworkFails(); fails {
		return why, true
	}
	failed, watched, isStorm := in.failingVMs()
	if !isStorm {
		return "", false
	}
	return fmt.Sprintf("%d of %d monitored VMs fail at once: %s", len(failed), watched, joinNames(failed)), true
}

// StormVMs lists the VMs that are down in the storm that StormSeen reports; nil if our own network fails.
func StormVMs(in *Input) []string {
	_, networkFails := in.ownNetworkFails()
	if networkFails {
		return nil
	}
	down, _, _ := in.countVMs()
	return down
}

// EnoughForStorm reports whether so many VMs can be a storm.
func EnoughForStorm(vms []string) bool { return len(vms) >= stormVMs }

// ownNetworkFails reports whether the fault may be our own: nothing outside the cluster answers either, or nothing was read.
func (in *Input) ownNetworkFails() (string, bool) {
	snap, ok := in.last()
	if !ok || !snap.StormCheck.Known() {
		return "cannot check " + in.words().otherVMs, true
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
	return "the fault may be in Hypervigil's own network: " + joinNames(failed) + " " + in.words().outside + " does not answer", true
}

// failingVMs lists the VMs that fail now, with the subject's own, and says how many are watched. isStorm is true if at least stormVMs
// fail, and they are over stormPercent of the watched ones or no VM works on the subject's host.
//
// A SQL Server that was stopped on purpose does not count, so that maintenance of some VMs does not prevent the recovery of the
// others. But if fewer than half of the VMs still work, the stops count as well: the whole site may be shutting down, and then
// nothing should be started.
func (in *Input) failingVMs() (failed []string, watched int, isStorm bool) {
	down, working, workingOnSameHost := in.countVMs()
	var stopped []string
	for _, vm := range down {
		if in.StoppedOnPurpose != nil && in.StoppedOnPurpose(vm) {
			stopped = append(stopped, vm+" (stopped on purpose)")
		} else {
			failed = append(failed, vm)
		}
	}
	fewerThanHalfWork := working < len(down)
	if fewerThanHalfWork {
		failed = append(stopped, failed...)
	}
	watched = working + len(failed)
	largeShare := len(failed)*100 > stormPercent*watched
	widespread := largeShare || workingOnSameHost == 0
	return failed, watched, len(failed) >= stormVMs && widespread
}

// countVMs lists the VMs of the cluster that are down, beginning with the subject's own, and counts those that work.
//
// A SQL Server that hangs still accepts connections, as all do when their storage stalls. So a VM is also down if it has an alert about
// such a fault, which arrives long before Hypervigil acts on a hang. A VM that has been waiting for an operator is left out: it is no
// sign of a common cause, and says nothing about the others.
func (in *Input) countVMs() (down []string, working, workingOnSameHost int) {
	snap, _ := in.last()
	host := in.owner()
	down = []string{in.Subject.VM.Name}
	working = snap.StormCheck.Value.Unlisted
	for _, other := range snap.StormCheck.Value.Watched {
		if in.LeftToOperator != nil && in.LeftToOperator(other.VM) {
			continue
		}
		if in.Removed != nil && in.Removed(other.VM) {
			continue
		}
		if other.Sick || in.alerting(other.VM) {
			down = append(down, other.VM)
			continue
		}
		working++
		if other.Owner != "" && other.Owner == host {
			workingOnSameHost++
		}
	}
	return down, working, workingOnSameHost
}

// alerting reports whether another VM has an alert about a fault that a connection does not show.
func (in *Input) alerting(vm string) bool { return in.OtherVMAlerting != nil && in.OtherVMAlerting(vm) }

// afterStorm waits for some time after a storm.
func (in *Input) afterStorm() Verdict {
	snap, _ := in.last()
	if StormHold(in.LastStorm, in.Now) {
		waitEnd := in.LastStorm.Add(stormClean)
		return hold("storm", waitEnd, "many VMs, or Hypervigil's own network, failed at %s, so it waits until %s",
			in.clock(in.LastStorm), in.clock(waitEnd)).WithHint(in.overrideHint())
	}
	return pass("%d other VMs and %d addresses %s were checked: no common fault",
		len(snap.StormCheck.Value.Watched)+snap.StormCheck.Value.Unlisted, len(snap.StormCheck.Value.Controls), in.words().outside)
}

// StormHold reports whether the storm brake of a cluster is engaged, given when a storm was last seen.
func StormHold(seen, now time.Time) bool { return !seen.IsZero() && now.Before(seen.Add(stormClean)) }

// stormForReadiness is G17 while the VM is healthy: would a fault of it be one of many?
func stormForReadiness(in *Input) Verdict {
	v := storm(in)
	if _, networkFails := in.ownNetworkFails(); networkFails || v.Reason != "storm" {
		return v
	}
	// The verdict lists the subject's own VM as failed, although it is healthy. So the text is replaced.
	if failed, _, isStorm := in.failingVMs(); isStorm {
		own := in.Subject.VM.Name
		others := slices.DeleteFunc(failed, func(vm string) bool { return vm == own })
		v.Detail = fmt.Sprintf("other VMs fail now, so that a fault of %s could have the same cause: %s", own, joinNames(others))
	}
	return v
}

// stormHelp is the hint during a storm.
func (in *Input) stormHelp() Hint {
	help := "look for a common cause, such as storage or the network"
	if in.cannotLogOn() {
		help = in.Service + " cannot log on, so check the domain controllers first, and then start the services"
	}
	if _, networkFails := in.ownNetworkFails(); networkFails {
		help = "check the network of the machine that Hypervigil runs on"
	}
	if in.Incident == "" { // a readiness check: there is nothing to recover
		return Hint{Text: help}
	}
	return in.overrideHint().after(help + ". Hypervigil waits until this has ended, and then for at least 5 min; ")
}

// cannotLogOn reports whether the last start of the service failed because its account could not log on. After a power failure that happens
// in every VM that boots before the domain controllers.
func (in *Input) cannotLogOn() bool {
	snap, _ := in.last()
	return snap.Service.Value.State == wmi.ServiceStopped && snap.Service.Value.ExitCode == remedy.ExitLogonFailed
}

// owner is the group's owner according to the first known view of the newest snapshot; empty if none reports it.
// Without a cluster, the samples say it. A machine without a host has none, so no working neighbour rules out a storm.
func (in *Input) owner() string {
	if !in.RunsOn.Has(config.LayerCluster) {
		return in.lastOwner()
	}
	g, _, _ := in.groupNow()
	return g.Owner
}
