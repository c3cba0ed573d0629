package guard

import (
	"maps"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

func otherAutomationGuard() Guard {
	return Guard{
		ID: "G11", Name: "other automation", Check: otherAutomation, ForReadiness: otherAutomationForReadiness, ByHand: otherAutomationByHand,
		Needs: (*Input).otherAutomationNeeds,
		Hint:  "wait for the other tool; if it does nothing, run the proposed commands yourself",
		Means: map[string]Meaning{"failover_cluster_instance": GuestsRecover | FailsOver, "availability_groups": GuestsRecover},
		Problems: map[string]string{
			"failover_cluster_instance": "SQL Server belongs to a failover cluster instance.",
			"availability_groups":       "SQL Server belongs to availability groups.",
			"service_recovery":          "", // preflight finds it at each machine
			"failback":                  "The cluster would move the VM back.",
			reasonNotLive:               "The cluster does not understand the request for a live migration.",
			"guest_is_node":             "A VM with listed services is a node of a failover cluster.",
			"vm_monitoring":             "The cluster monitors a service in the VM, and it has failed.",
		},
	}
}

// The parts of G11 about what the cluster does by itself.
var (
	monitoredItemPart = part{layer: config.LayerCluster, check: (*Input).monitoredItem, without: "no other tool monitors its services"}
	heartbeatPart     = part{layer: config.LayerCluster, check: (*Input).monitoredHeartbeat, without: "no other tool restarts the VM"}
)

func (in *Input) otherAutomationNeeds() []evidence.Field {
	list := []evidence.Field{evidence.FieldViews, evidence.FieldLogin}
	list = addIf(list, in.Rung.Kind() == config.OnService, evidence.FieldRecovery, evidence.FieldEvents, evidence.FieldService)
	startsReplica := in.class().Server == ServerEnded && !in.ofService() && in.startsReplicas()
	list = addIf(list, startsReplica, evidence.FieldGuestGroups, evidence.FieldEvents)
	list = addIf(list, in.Rung.Acts(config.OnVM), evidence.FieldMonitoring, evidence.FieldHost, evidence.FieldSiblings)
	return addIf(list, in.moving(), evidence.FieldPlacement, evidence.FieldSiblings)
}

// startsReplicas reports whether the policy allows starting a replica, and an instance in the VM has availability groups enabled. Only then
// does G11 need to know where the groups run.
func (in *Input) startsReplicas() bool {
	hadr := func(b evidence.Baseline) bool { return b.Hadr }
	return in.Policy.StartReplicas && slices.ContainsFunc(slices.Collect(maps.Values(in.Identity.Baseline)), hadr)
}

// otherAutomationForReadiness is G11 while everything is healthy. A wait for another tool ends by itself, so it does not count against
// readiness. The check therefore judges a fault that began long ago.
func otherAutomationForReadiness(in *Input) Verdict {
	const longAgo = 24 * time.Hour // longer than any wait for another tool
	oldFault := *in
	oldFault.Opened = in.Opened.Add(-longAgo)
	oldFault.StartsAt = in.StartsAt.Add(-longAgo)
	return otherAutomation(&oldFault)
}

// otherAutomation is G11. It passes if no other tool may act on the fault, or if that tool's time is over. Two tools would undo
// each other's work. Which tools count depends on what the action does.
//
// The restart by SQL Server Agent (SqlServerRestart, which exists only in the registry) needs no check: G8 waits a second for
// a service that comes back, G9 starts none that is running, and a second start has no effect. Two settings of the VM's cluster
// resource do not matter either: RestartAction, because the cluster ends a guest without a heartbeat whatever it does next, and
// ShutdownAction, which is about a shutdown of the host. The recovery actions of dependent services do not matter, because
// those services are stopped cleanly.
func otherAutomation(in *Input) Verdict {
	if v := in.ask(monitoredItemPart); v.Outcome != Pass {
		return v
	}
	spec, known := remedy.SpecOf(in.Rung)
	switch {
	case !known:
		return refuse("unknown_rung", "unknown action %q", in.Rung)
	case in.ofService():
		return in.serviceAutomation()
	case in.Rung.Kind() == config.OnService:
		return in.instanceAutomation()
	case in.Rung.Acts(config.OnVM) && in.moving(): // it restarts and moves, so that both checks apply
		if v := in.restartAutomation(); v.Outcome != Pass {
			return v
		}
		return in.moveAutomation()
	case in.moving():
		return in.moveAutomation()
	case spec.Destructive:
		return in.restartAutomation()
	}
	return pass("the cluster goes first for a lost host (G12)") // the VM does not run, and is started
}

// serviceAutomation is G11 for the restart of a service other than SQL Server. The guest must be no cluster node. If the service
// has ended, Windows goes first.
func (in *Input) serviceAutomation() Verdict {
	v := in.guestIsNoNode()
	if v.Outcome != Pass {
		return v
	}
	if in.serverRuns() { // it is stopped in an orderly way, which runs no recovery action
		return v
	}
	return in.windowsFirst()
}

// instanceAutomation is G11 for the restart of one SQL Server. No cluster inside the guests may manage it. If it has ended,
// Windows goes first. If Hypervigil has to end it, Windows must do no more than restart it.
func (in *Input) instanceAutomation() Verdict {
	instance := in.Subject.Instance
	if _, read := in.Identity.Baseline[instance]; !read {
		return in.unknownInstance(instance)
	}
	if v := in.noGuestCluster(instance); v.Outcome != Pass {
		return v
	}
	if in.kills() {
		return in.recoveryAfterKill()
	}
	return in.windowsFirst()
}

// unknownInstance refuses an action that hits an instance whose settings were never read.
func (in *Input) unknownInstance(name string) Verdict {
	return refuse(reasonNeverRead, "it is unknown whether instance %s %s", name, in.words().managed).withHint(unreadHelp)
}

// otherAutomationByHand is G11 for an action by hand. The cluster inside the guests would undo it, and so it is not allowed for
// instances of a failover cluster. Availability groups may fail over, which an operator can accept.
func otherAutomationByHand(in *Input) Verdict {
	if in.ofService() {
		return mostRestrictive(in.ask(monitoredItemPart), in.guestIsNoNode())
	}
	names := in.Instances
	if in.Rung.Kind() == config.OnService {
		names = []string{in.Subject.Instance}
	}
	verdicts := []Verdict{in.ask(monitoredItemPart)}
	if in.notLive() {
		const toConfirm = reasonNotLive // the operator confirms this risk by the name of its reason
		verdicts = append(verdicts, in.unlessConfirmed(reasonNotLive, toConfirm, notLiveWhy))
	}
	for _, name := range names {
		_, read := in.Identity.Baseline[name]
		switch base := in.instanceSettings(name); {
		case !read:
			verdicts = append(verdicts, in.unknownInstance(name))
		case base.Clustered:
			verdicts = append(verdicts, in.noGuestCluster(name))
		case base.Hadr:
			verdicts = append(verdicts, in.unlessConfirmed("availability_groups", "availability_groups/"+name,
				"instance %s has availability groups, which may fail over", name))
		}
	}
	return confirmTogether(append(verdicts, pass("%s manages %s", in.words().noManager, display.Plural(len(names), "instance")))...)
}

// itemWait is how long the cluster gets after a monitored item in the VM failed. How long it takes is not documented.
const itemWait = 5 * time.Minute

// monitoredItem is G11 for a service or event inside the guest that the cluster monitors (Add-ClusterVMMonitoredItem). Once
// the guest's own recovery actions are used up, the group's status shows an embedded failure, and the cluster restarts or
// moves the VM (learn.microsoft.com, CLUSTER_RESOURCE_EMBEDDED_FAILURE_ACTION). If the cluster is set to do nothing, its time
// simply passes.
func (in *Input) monitoredItem() Verdict {
	group, _, ok := in.groupNow()
	itemFailed := ok && group.Status&wmi.GroupEmbeddedFailure != 0
	waitEnd := in.Opened.Add(itemWait)
	clusterHasTime := in.Opened.IsZero() || in.Now.Before(waitEnd)
	if itemFailed && clusterHasTime {
		return hold("vm_monitoring", waitEnd,
			"the cluster has time until %s to recover the VM itself, because a service that it monitors in the VM has failed",
			in.clock(waitEnd)).
			withHint("wait; Hypervigil continues then. To let only Hypervigil handle this, use Remove-ClusterVMMonitoredItem")
	}
	return pass("the cluster reports no failed service inside the VM")
}

// reasonNeverRead is G11's reason for a fact that was never read, or cannot be read.
const reasonNeverRead = "unread"

const unreadHelp = "if SQL Server is down, recover it yourself; Hypervigil reads this only while the VM is healthy. " +
	"/-/ready shows what is missing"

// noGuestCluster passes if none of these instances belongs to a failover cluster inside the guests. For one that has
// availability groups, mayStartReplica decides.
func (in *Input) noGuestCluster(instances ...string) Verdict {
	for _, name := range instances {
		switch base := in.instanceSettings(name); {
		case base.Clustered:
			return refuse("failover_cluster_instance",
				"instance %s belongs to a failover cluster inside the guests, which restarts or fails it over", name).
				withHint("use Failover Cluster Manager in the guests' cluster")
		case base.Hadr:
			if v := in.mayStartReplica(name, base); v.Outcome != Pass {
				return v
			}
		}
	}
	return pass("%s manages %s", in.words().noManager, display.Plural(len(instances), "instance"))
}

// instanceSettings is the proven baseline of an instance. If the instance accepts a login now, it also counts as clustered, or as having
// availability groups, if that login says so.
func (in *Input) instanceSettings(name string) evidence.Baseline {
	base := in.Identity.Baseline[name]
	snap, _ := in.last()
	login := snap.Siblings[name]
	if name == in.Subject.Instance {
		login = snap.Login
	}
	if login.Known() && login.Value.Up {
		base.Clustered = base.Clustered || login.Value.Clustered
		base.Hadr = base.Hadr || login.Value.Hadr
	}
	return base
}

// noGuestClusterInVM is noGuestCluster for every instance in the VM.
func (in *Input) noGuestClusterInVM() Verdict {
	names := slices.Sorted(maps.Keys(in.Identity.Baseline))
	for _, name := range in.Instances {
		if !slices.Contains(names, name) {
			return in.unknownInstance(name)
		}
	}
	if len(names) == 0 {
		return refuse(reasonNeverRead, "it is unknown whether an instance in the VM %s", in.words().managed).withHint(unreadHelp)
	}
	return in.noGuestCluster(names...)
}

// guestMargin is how long it takes until the cluster's reaction to a lost heartbeat shows in the group's state.
const guestMargin = 60 * time.Second

// restartAutomation is G11 for rungs that end the whole VM.
func (in *Input) restartAutomation() Verdict {
	if v := in.noGuestClusterInVM(); v.Outcome != Pass {
		return v
	}
	return in.ask(heartbeatPart)
}

// monitoredHeartbeat waits for a cluster that monitors the guest's heartbeat (CheckHeartbeat), because it restarts a dead guest itself.
// Its time counts from the incident's opening. Once it has begun to restart the group, the group is not online (G19), and after the
// restart it gets the same time again.
func (in *Input) monitoredHeartbeat() Verdict {
	snap, _ := in.last()
	monitoring := snap.Monitoring
	switch {
	case !monitoring.Known():
		return hold(reasonNeverRead, in.retrySoon(),
			"cannot read whether the cluster monitors the guest's heartbeat (CheckHeartbeat): %s", monitoring.Why())
	case !monitoring.Value.On:
		return pass("no instance in the VM is clustered, and the cluster does not monitor the guest's heartbeat")
	case !in.class().GuestDead:
		return pass("no instance in the VM is clustered; the cluster monitors the guest's heartbeat, but the guest answers")
	case in.Opened.IsZero():
		return hold(reasonNeverRead, in.retrySoon(), "the cluster may still recover the VM itself: the alert has no start time")
	case !snap.Host.Known() || snap.Host.Value.Uptime == 0:
		return hold(reasonNeverRead, in.retrySoon(), "cannot read from the host since when the VM is running: %s", snap.Host.Why())
	}
	vmStarted := snap.Host.At.Add(-snap.Host.Value.Uptime)
	clusterTime := monitoring.Value.Within + guestMargin
	waitEnd := later(vmStarted, in.Opened).Add(clusterTime)
	if in.Now.Before(waitEnd) {
		return hold("heartbeat_monitoring", waitEnd,
			"the cluster has time until %s to restart the VM itself, because it monitors the guest's heartbeat", in.clock(waitEnd)).
			withHint("wait; Hypervigil continues then. To let only Hypervigil handle this, set CheckHeartbeat of the VM's resource to 0")
	}
	return pass("the cluster monitors the guest's heartbeat but did nothing within %s", display.Duration(clusterTime))
}
