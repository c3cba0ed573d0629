package receiver

import (
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/ledger/audit"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// stateCollector computes metrics from the newest state during a scrape.
type stateCollector struct {
	state func() *incident.State // returns nil before there is one
	all   []*prometheus.Desc
	pages pageMetrics

	// Incidents.
	open, forOperator, unattended, serviceForOperator *prometheus.Desc
	// What holds recovery back.
	latched, serviceLatched, transition, lastStorm, stormBrakeEngaged, pauses, lost *prometheus.Desc
	// The receiver itself.
	ready, stuck, overloaded, watchdog, deadManEngaged *prometheus.Desc
	// The ledger.
	auditLast, auditHead, auditBytes, closed, closedBytes *prometheus.Desc
	// The readiness checks of the VMs.
	readinessReady, readinessUnproven, readinessRefused, readinessPredicted, readinessAt *prometheus.Desc
}

var _ prometheus.Collector = (*stateCollector)(nil)

func newStateCollector(state func() *incident.State) *stateCollector {
	var all []*prometheus.Desc
	desc := func(name, help string, labels ...string) *prometheus.Desc {
		all = append(all, prometheus.NewDesc("hypervigil_"+name, help, labels, nil))
		return all[len(all)-1]
	}
	c := &stateCollector{
		state: state,
		open:  desc("incidents_open", "Open incidents by state.", "state"),
		forOperator: desc("incidents_for_person",
			"Open incidents that need an operator (escalated, proposed), by VM and instance; no series if there is none.", "cluster", "vm",
			"sql_instance", "state"),
		unattended: desc("incidents_unattended",
			"Other open incidents that need an operator, because Hypervigil does nothing about them for now or takes longer than usual: only "+
				"reported, blocked, or held by a pause, a limit, the storm brake or a backup. No series if there is none.",
			"cluster", "vm", "sql_instance"),
		serviceForOperator: desc("service_incidents_for_person",
			"Open incidents of a Windows service other than SQL Server that need an operator: escalated, proposed, or unattended because "+
				"Hypervigil does nothing about them for now. No series if there is none.",
			"cluster", "vm", "service", "state"),
		serviceLatched: desc("service_latched",
			"1 while automatic recovery of this Windows service is off until a failed action is acknowledged. SQL Server is not affected.",
			"cluster", "vm", "service"),
		ready: desc("receiver_ready",
			"1 when the hold-off is over, the clusters were read, every VM is verified and the receiver is neither stuck nor overloaded."),
		stuck:      desc("receiver_stuck", "1 while the part that decides has not responded for 15 s, and the ledger is not the reason."),
		overloaded: desc("receiver_overloaded", "1 while the receiver lacks processor time or memory."),
		latched:    desc("vm_latched", "1 while automatic recovery of this VM is off until a failed action is acknowledged.", "cluster", "vm"),
		transition: desc("guest_in_transition",
			"1 while a guest that does not answer is given time, because within the last 30 min it reported a shutdown, an update, or an update "+
				"that waits for a restart.",
			"cluster", "vm", "reason"),
		lastStorm:         desc("storm_brake_timestamp_seconds", "When the storm brake last saw a storm; 0 if never.", "cluster"),
		stormBrakeEngaged: desc("storm_brake_engaged", "1 while the storm brake holds every action in the cluster.", "cluster"),
		pauses:            desc("pauses", "Active pauses."),
		lost: desc("receiver_ledger_lost",
			"1 while automatic recovery is off because the ledger may be incomplete; this counts as one of the pauses."),

		auditLast: desc("audit_head_sequence", "Sequence of the newest entry of the audit record; it never decreases."),
		auditHead: desc("audit_head_fingerprint",
			"First 48 bits of the newest entry's hash as a number. An export with the same last sequence and another hash was changed."),
		auditBytes:  desc("audit_bytes", "Size of the audit record; limited by receiver.retention."),
		closed:      desc("incidents_kept", "Closed incidents in the ledger; limited by receiver.retention."),
		closedBytes: desc("incidents_kept_bytes", "Size of the closed incidents' records; limited by receiver.retention."),

		watchdog:       desc("receiver_watchdog_timestamp_seconds", "When the alert Watchdog last arrived; 0 if never since the start."),
		deadManEngaged: desc("receiver_dead_man_engaged", "1 while Watchdog is missing and every cluster is therefore only observed."),
		readinessReady: desc("rescue_ready",
			"1 if the last readiness check found no obstacle for the rung except the mode; the worst of several instances and faults.",
			"cluster", "vm", "rung"),
		readinessUnproven: desc("rescue_unproven",
			"1 if the last readiness check could not find out whether the account may run the rung, or has not timed its final check yet.",
			"cluster", "vm", "rung"),
		readinessRefused: desc("rescue_refused",
			"1 for the first guard that would block or hold the rung according to the last readiness check, and its reason; one for each "+
				"instance and fault.",
			"cluster", "vm", "rung", "guard", "reason"),
		readinessPredicted: desc("rescue_predicted_seconds",
			"Expected time from the accepted alert to the rung's end: the guards' waits and the longest verified run of the last 24 h, or else "+
				"the time limit.",
			"cluster", "vm", "rung"),
		readinessAt: desc("rescue_timestamp_seconds",
			"When the readiness of the VM was last checked; not during an open incident.", "cluster", "vm"),
	}
	c.pages = newPageMetrics(desc)
	c.all = all
	return c
}

// Describe lists the families.
func (c *stateCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range c.all {
		ch <- d
	}
}

// operatorSeries is the label set of a count of incidents that need an operator. Each VM and instance has its own series, so that a new
// incident pages even if another one has long been open.
type operatorSeries struct {
	subject
	state string
}

// unattended is the state of an incident that needs an operator, but is neither escalated nor proposed.
const unattended = "unattended"

// subject is a SQL Server, a whole VM, or another service. Services have metrics of their own, so that no alert takes one for a SQL Server.
type subject struct {
	evidence.VM
	instance string
	service  bool
}

func subjectOf(i *incident.Incident) subject {
	return subject{VM: i.VM, instance: i.Instance, service: i.Fault.OfService()}
}

// gaugeFunc adds one sample of a gauge to a scrape.
type gaugeFunc = func(desc *prometheus.Desc, value float64, labels ...string)

// Collect computes the metrics from the newest state.
func (c *stateCollector) Collect(ch chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	now := time.Now()
	// These metrics exist before there is a state.
	var (
		open                   = map[incident.Phase]int{}
		ready, watchdogMissing bool
		lastWatchdog           time.Time
	)
	if s := c.state(); s != nil {
		for i := range s.Incidents.Open() {
			open[i.Phase]++
		}
		c.collectForOperators(gauge, s, now)
		c.collectServices(gauge, s)
		c.pages.collect(gauge, s, now)
		c.collectVMs(gauge, s, now)
		c.collectHolds(gauge, s, now)
		c.collectLedger(gauge, s)
		gauge(c.stuck, number(!s.StuckSince.IsZero()))
		gauge(c.overloaded, number(s.Overloaded > 0))
		whyNotReady := s.Ready(now)
		ready = len(whyNotReady) == 0
		lastWatchdog = s.LastWatchdog
		watchdogMissing = s.WatchdogMissing
	}
	gauge(c.ready, number(ready))
	gauge(c.watchdog, seconds(lastWatchdog))
	gauge(c.deadManEngaged, number(watchdogMissing))
	for _, p := range incident.Phases() {
		gauge(c.open, float64(open[p]), string(p))
	}
}

// collectForOperators counts the open incidents that need an operator.
func (c *stateCollector) collectForOperators(gauge gaugeFunc, s *incident.State, now time.Time) {
	counts := map[operatorSeries]int{}
	for i := range s.Incidents.Open() {
		if !needsOperator(&i, now) || looksStopped(&i) {
			continue
		}
		if i.Phase == incident.Escalated || i.Phase == incident.Proposed {
			counts[operatorSeries{subject: subjectOf(&i), state: string(i.Phase)}]++
		} else if i.TakenOver == nil && i.Rejected == nil { // otherwise an operator knows of it already
			counts[operatorSeries{subject: subjectOf(&i), state: unattended}]++
		}
	}
	for series, n := range counts {
		switch {
		case series.service:
			gauge(c.serviceForOperator, float64(n), series.Cluster, series.Name, series.instance, series.state)
		case series.state == unattended:
			gauge(c.unattended, float64(n), series.Cluster, series.Name, series.instance)
		default:
			gauge(c.forOperator, float64(n), series.Cluster, series.Name, series.instance, series.state)
		}
	}
}

func (c *stateCollector) collectServices(gauge gaugeFunc, s *incident.State) {
	for _, cluster := range s.Config.Clusters {
		for _, vm := range cluster.VirtualMachines {
			for _, service := range vm.Services {
				latched := s.Latch(evidence.VM{Cluster: cluster.Name, Name: vm.Name}, service.Name) != ""
				gauge(c.serviceLatched, number(latched), cluster.Name, vm.Name, service.Name)
			}
		}
	}
}

func (c *stateCollector) collectVMs(gauge gaugeFunc, s *incident.State, now time.Time) {
	for id, vm := range s.Listed() {
		gauge(c.latched, number(s.Latch(id, "") != ""), id.Cluster, id.Name)
		current := guard.Transition(vm.VMStats, now)
		for _, reason := range guard.Transitions() {
			gauge(c.transition, number(reason == current), id.Cluster, id.Name, reason)
		}
		c.collectReadiness(gauge, id, s.ReadinessOf(vm))
	}
}

// collectHolds reports the storm brakes and the pauses.
func (c *stateCollector) collectHolds(gauge gaugeFunc, s *incident.State, now time.Time) {
	for name, cluster := range s.Clusters {
		if s.Config.Cluster(name) == nil {
			continue
		}
		gauge(c.lastStorm, seconds(cluster.LastStorm), name)
		gauge(c.stormBrakeEngaged, number(guard.StormHold(cluster.LastStorm, now)), name)
	}
	gauge(c.pauses, float64(len(s.Pauses)))
	gauge(c.lost, number(s.LedgerLost()))
}

// collectLedger reports the audit record and the closed incidents.
func (c *stateCollector) collectLedger(gauge gaugeFunc, s *incident.State) {
	gauge(c.auditLast, float64(s.Audit.Last()))
	gauge(c.auditHead, audit.Fingerprint(s.Audit.Head()))
	gauge(c.auditBytes, float64(s.Audit.Bytes()))
	kept, size := s.Incidents.Closed()
	gauge(c.closed, float64(kept))
	gauge(c.closedBytes, float64(size))
}

// collectReadiness reports the readiness of a VM for each rung. If a rung was checked for several instances or faults, the worst
// result counts.
func (c *stateCollector) collectReadiness(gauge gaugeFunc, id evidence.VM, r incident.Readiness) {
	if r.At.IsZero() {
		return
	}
	gauge(c.readinessAt, seconds(r.At), id.Cluster, id.Name)
	ready := map[remedy.Rung]bool{}
	longest := map[remedy.Rung]time.Duration{}
	unproven := map[remedy.Rung]bool{}
	type obstacle struct {
		rung          remedy.Rung
		guard, reason string
	}
	listed := map[obstacle]bool{}
	for _, check := range r.Rungs {
		if check.Fault.OfService() {
			continue // these metrics say whether SQL Server would be recovered
		}
		rung := check.Rung
		readySoFar, seen := ready[rung]
		othersReady := readySoFar || !seen
		ready[rung] = check.Ready && othersReady
		if check.Unproven != "" {
			unproven[rung] = true
		}
		longest[rung] = max(longest[rung], check.Predicted)
		// A permanent obstacle of one instance must not hide that of another.
		found := obstacle{rung: rung, guard: check.Decisive.Guard, reason: check.Decisive.Reason}
		if !check.Ready && !listed[found] {
			listed[found] = true
			gauge(c.readinessRefused, 1, id.Cluster, id.Name, string(rung), found.guard, found.reason)
		}
	}
	for rung, isReady := range ready {
		gauge(c.readinessReady, number(isReady), id.Cluster, id.Name, string(rung))
		gauge(c.readinessUnproven, number(unproven[rung]), id.Cluster, id.Name, string(rung))
		if longest[rung] > 0 {
			gauge(c.readinessPredicted, longest[rung].Seconds(), id.Cluster, id.Name, string(rung))
		}
	}
}

func number(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// looksStopped reports whether a service seems to be stopped on purpose, which must not page anybody. It applies only if the policy has no
// recovery action for the service. Otherwise a safety check decides that.
func looksStopped(i *incident.Incident) bool {
	onlyReported := i.Phase == incident.Reported && len(i.Ladder) == 0
	if !i.Fault.OfService() || !onlyReported {
		return false
	}
	for _, snapshot := range slices.Backward(i.Snapshots) {
		if snapshot.Service.Known() {
			return stoppedOnPurpose(snapshot)
		}
	}
	return false
}

// stoppedOnPurpose judges a snapshot that has a reading of the service.
func stoppedOnPurpose(snapshot *evidence.Snapshot) bool {
	service := snapshot.Service.Value
	switch {
	case service.State == wmi.ServicePaused:
		return true
	case service.State != wmi.ServiceStopped:
		return false
	case service.Unexplained():
		cause := snapshot.Stop.Value.Cause
		return cause == wmi.StopDeliberate || cause == wmi.StopPending || evidence.InProgress(snapshot.Stop)
	}
	return service.StoppedWithoutError() // it is disabled
}
