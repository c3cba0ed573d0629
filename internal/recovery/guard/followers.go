package guard

import (
	"slices"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// No source says whether SQL Server Agent outlives a crash of SQL Server. It notices the crash
// (technet.microsoft.com/en-us/library/ms178096), and may stop cleanly some time later. A follower is a dependent service that has
// done so.

// followerGuards say whether Hypervigil may start a follower. SQL Server is healthy by then, so the checks of its fault and the limits for
// its restarts do not apply.
var followerGuards = []string{"G13", "G18", "G21", "G22", approvalID, "G29", "G33", "G37"}

// FollowerNeeds lists the readings that Followers needs besides the dependent services.
func FollowerNeeds(in *Input) []evidence.Field {
	return append(Needs(in, followerGuards...), evidence.FieldEvents)
}

// StoppedDependents lists the services that ran while SQL Server was last healthy, and are stopped in the newest snapshot. Those of a
// failover cluster instance belong to its cluster, and an administrator who disables a service wants it stopped.
func StoppedDependents(in *Input) []wmi.Service {
	snap, ok := in.last()
	base := in.Identity.Baseline[in.Subject.Instance]
	if !ok || base.Clustered {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(snap.Dependents.Value), func(d wmi.Service) bool {
		alwaysManual := d.StartMode == "Manual" && slices.Contains(base.Manual, d.Name)
		meantToRun := d.StartMode == "Auto" || alwaysManual
		ranBefore := slices.Contains(base.Dependents, d.Name)
		return d.State != wmi.ServiceStopped || !meantToRun || !ranBefore
	})
}

// Followers lists the StoppedDependents that may be started now. The guest's log has to show three things:
//   - SQL Server was only started since its crash.
//   - The stop is the service's only change since that crash.
//   - The stop belongs to that crash, or was an error.
//
// Anything else may be an administrator's work. Without the log nothing is started.
func Followers(in *Input) []wmi.Service {
	stopped := StoppedDependents(in)
	if len(stopped) == 0 || in.Latched != "" {
		return nil
	}
	for _, id := range followerGuards {
		if !WouldPass(Verdict{Guard: id}, in) {
			return nil
		}
	}
	snap, _ := in.last()
	eventsSinceCrash := slices.IndexFunc(snap.Events.Value, wmi.Event.Crash)
	if eventsSinceCrash < 0 || eventsSinceCrash > 1 {
		return nil
	}
	crash := snap.Events.Value[eventsSinceCrash]
	beforeCrash := func(e wmi.Event) bool { return e.At.Before(crash.At) }
	return slices.DeleteFunc(stopped, func(d wmi.Service) bool {
		changes := slices.DeleteFunc(slices.Clone(snap.DependentEvents[d.Name]), beforeCrash)
		if len(changes) != 1 {
			return true
		}
		return d.StoppedWithoutError() && !remedy.FollowsCrash(crash, changes[0])
	})
}
