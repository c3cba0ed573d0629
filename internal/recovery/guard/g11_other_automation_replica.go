package guard

import (
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// takeoverTime is how long the guests' cluster gets to give an availability group a new primary. By default it detects a dead
// primary after 20 s (the lease) and restarts or fails over within seconds (learn.microsoft.com, "Availability group lease
// health check timeout").
const takeoverTime = 5 * time.Minute

// mayStartReplica is G11 for an instance with availability groups. Hypervigil leaves its recovery to the guests' cluster, with one
// exception: it starts a stopped instance if the policy allows that. It then waits while one of the groups fails over, and while another
// replica may take over automatically. Every snapshot asks the guests' cluster where the groups run, because a stopped SQL Server cannot
// report that.
//
// A running replica is never stopped, whatever its problem: it may be the next primary, or the one that the primary waits for.
func (in *Input) mayStartReplica(name string, base evidence.Baseline) Verdict {
	onlyStarts := in.Rung == remedy.RestartService && !in.kills()
	switch {
	case !onlyStarts || !in.Policy.StartReplicas:
		hint := "check whether its groups fail over, and otherwise recover it yourself"
		if onlyStarts { // the setting allows nothing else
			hint += ". To let Hypervigil start it, set start_replicas: true in the policy"
		}
		return refuse("availability_groups", "instance %s has availability groups enabled, which may fail over by themselves", name).
			withHint("%s", hint)
	case base.Groups == nil:
		return refuse(reasonNeverRead, "it is unknown to which availability groups instance %s belongs", name).
			withHint("grant Hypervigil's login VIEW ANY DEFINITION and VIEW SERVER STATE; %s", unreadHelp)
	case slices.ContainsFunc(base.Groups, func(g evidence.AvailabilityGroup) bool { return g.ID == "" }):
		return refuse(reasonNeverRead,
			"an availability group of instance %s belongs to no Windows cluster that could report where it runs", name).
			withHint("recover it yourself")
	case len(base.Groups) == 0:
		return pass("instance %s is in no availability group", name)
	}
	return in.noFailover(name, base.Groups)
}

// noFailover passes if none of an instance's availability groups is failing over, and none may still do so automatically.
func (in *Input) noFailover(name string, groups []evidence.AvailabilityGroup) Verdict {
	snap, _ := in.last()
	roles := snap.GuestGroups
	if !roles.Known() || in.Opened.IsZero() {
		return hold(reasonNeverRead, in.retrySoon(), "cannot read where the availability groups of instance %s run: %s", name, roles.Why()).
			withHint("recover it yourself; or start the guest's cluster service, or run Grant-ClusterAccess -ReadOnly in the guests' cluster")
	}
	// The incident and its alert may be about an earlier failure of the service: the guest's log has the latest.
	newest, _ := newestEvent(snap.Events.Value)
	serviceEnded := newest.At
	if !snap.Events.Known() {
		serviceEnded = in.StopEvent.Down
	}
	alerted := later(in.Opened, in.StartsAt)
	waitEnd := later(alerted, serviceEnded).Add(takeoverTime)
	for _, ag := range groups {
		role, reported := roleOf(ag, roles.Value)
		if !reported {
			return hold(reasonNeverRead, in.retrySoon(), "the guests' cluster does not report where availability group %s runs", ag.Name).
				withHint("recover it yourself")
		}
		online := role.State == wmi.GroupOnline || role.State == wmi.GroupPartialOnline
		runsElsewhere := online && !strings.EqualFold(role.Owner, in.Identity.Binding.ComputerName)
		switch {
		case role.State == wmi.GroupPending:
			return hold("group_failover", in.retrySoon(), "availability group %s is failing over or coming online", ag.Name)
		case ag.Automatic && !runsElsewhere && in.Now.Before(waitEnd):
			return hold("group_takeover", waitEnd, "another replica of availability group %s may take over automatically until %s",
				ag.Name, in.clock(waitEnd)).
				withHint("wait, or fail the group over yourself")
		}
	}
	return pass("no availability group of instance %s is failing over", name)
}

// roleOf finds an availability group among the roles of the guests' cluster. reported is false if the role, its owner or its state
// is missing.
func roleOf(ag evidence.AvailabilityGroup, roles []wmi.Group) (role wmi.Group, reported bool) {
	id := strings.Trim(ag.ID, "{}")
	for _, role := range roles {
		if strings.EqualFold(id, role.ID) {
			return role, role.Owner != "" && role.State != wmi.GroupUnknown
		}
	}
	return wmi.Group{}, false
}
