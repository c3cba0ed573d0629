package receiver

import (
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/ledger/audit"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// stateCollector computes metrics from the newest state during a scrape.
type stateCollector struct {
	state func() *incident.State // returns nil before there is one
	all   []*prometheus.Desc
	pages pageMetrics

	servicePerson, serviceLatched *prometheus.Desc

	open, person, unattended, ready, latched, transition, brake, braked, watchdog, silent, pauses, lost,
	auditLast, auditHead, auditBytes, closed, closedBytes,
	readinessReady, readinessUnproven, readinessRefused, readinessTakes, rescued *prometheus.Desc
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
		person: desc("incidents_for_person",
			"Open incidents that need an operator (escalated, proposed), by VM and instance; no series if there is none.", "cluster", "vm",
			"sql_instance", "state"),
		unattended: desc("incidents_unattended",
			"Other open incidents that need an operator, because Hypervigil does nothing about them for now or takes longer than usual: only "+
				"reported, blocked, or held by a pause, a limit, the storm brake or a backup. No series if there is none.",
			"cluster", "vm", "sql_instance"),
		servicePerson: desc("service_incidents_for_person",
			"Open incidents of a Windows service other than SQL Server that need an operator: escalated, proposed, or unattended because "+
				"Hypervigil does nothing about them for now. No series if there is none.",
			"cluster", "vm", "service", "state"),
		serviceLatched: desc("service_latched",
			"1 while automatic recovery of this Windows service is off until a failed action is acknowledged. SQL Server is not affected.",
			"cluster", "vm", "service"),
		ready: desc("receiver_ready",
			"1 when the hold-off is over, the clusters were read, every VM is verified and the receiver is not overloaded."),
		latched: desc("vm_latched", "1 while automatic recovery of this VM is off until a failed action is acknowledged.", "cluster", "vm"),
		transition: desc("guest_in_transition",
			"1 while a guest that does not answer is given time, because within the last 30 min it reported a shutdown, an update, or an update "+
				"that waits for a restart.",
			"cluster", "vm", "reason"),
		brake:  desc("storm_brake_timestamp_seconds", "When the storm brake last saw a storm; 0 if never.", "cluster"),
		braked: desc("storm_brake_engaged", "1 while the storm brake holds every action in the cluster.", "cluster"),
		pauses: desc("pauses", "Active pauses."),
		lost:   desc("receiver_ledger_lost", "1 while automatic recovery is off because the ledger may be incomplete; this counts as one of the pauses."),

		auditLast: desc("audit_head_sequence", "Sequence of the newest entry of the audit record; it never decreases."),
		auditHead: desc("audit_head_fingerprint",
			"First 48 bits of the newest entry's hash as a number. An export with the same last sequence and another hash was changed."),
		auditBytes:  desc("audit_bytes", "Size of the audit record; limited by receiver.retention."),
		closed:      desc("incidents_kept", "Closed incidents in the ledger; limited by receiver.retention."),
		closedBytes: desc("incidents_kept_bytes", "Size of the closed incidents' records; limited by receiver.retention."),

		watchdog: desc("receiver_watchdog_timestamp_seconds", "When the alert Watchdog last arrived; 0 if never since the start."),
		silent:   desc("receiver_dead_man_engaged", "1 while Watchdog is missing and every cluster is therefore only observed."),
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
		readinessTakes: desc("rescue_predicted_seconds",
			"Expected time from the accepted alert to the rung's end: the guards' waits and the longest verified run of the last 24 h, or else "+
				"the time limit.",
			"cluster", "vm", "rung"),
		rescued: desc("rescue_timestamp_seconds", "When the readiness of the VM was last checked; not during an open incident.", "cluster", "vm"),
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

// about identifies incidents that need an operator. One more for another VM or instance is news, however long an older one
// has been open.
type about struct {
	subject
	state string
}

// unattended is the state of those that are neither escalated nor proposed.
const unattended = "unattended"

// subject is a SQL Server, a whole VM, or another service. Services have metrics of their own, so that no alert takes one for a SQL Server.
type subject struct {
	evidence.VM
	instance string
	service  bool
}

func subjectOf(i *incident.Incident) subject { return subject{i.VM, i.Instance, i.Fault.OfService()} }

// Collect computes the metrics from the newest state.
func (c *stateCollector) Collect(ch chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	now := time.Now()
	counts, ready, silent, received := map[incident.Phase]int{}, false, false, time.Time{}
	if s := c.state(); s != nil {
		left := map[about]int{}
		for i := range s.Incidents.Open() {
			counts[i.Phase]++
			if overview.Next(&i, now).Who != overview.Operator || looksStopped(&i) {
				continue
			}
			if i.Phase == incident.Escalated || i.Phase == incident.Proposed {
				left[about{subjectOf(&i), string(i.Phase)}]++
			} else if i.TakenOver == nil && i.Rejected == nil { // otherwise an operator knows of it already
				left[about{subjectOf(&i), unattended}]++
			}
		}
		for a, n := range left {
			switch {
			case a.service:
				gauge(c.servicePerson, float64(n), a.Cluster, a.Name, a.instance, a.state)
			case a.state == unattended:
				gauge(c.unattended, float64(n), a.Cluster, a.Name, a.instance)
			default:
				gauge(c.person, float64(n), a.Cluster, a.Name, a.instance, a.state)
			}
		}
		for _, cl := range s.Config.Clusters {
			for _, vm := range cl.VirtualMachines {
				for _, service := range vm.Services {
					latched := s.Latch(evidence.VM{Cluster: cl.Name, Name: vm.Name}, service.Name) != ""
					gauge(c.serviceLatched, number(latched), cl.Name, vm.Name, service.Name)
				}
			}
		}
		c.pages.collect(gauge, s, now)
		ready = len(s.Ready(now)) == 0
		for id, vm := range s.VMs.All() {
			gauge(c.latched, number(s.Latch(id, "") != ""), id.Cluster, id.Name)
			current := guard.Transition(vm.VMStats, now)
			for _, reason := range guard.Transitions() {
				gauge(c.transition, number(reason == current), id.Cluster, id.Name, reason)
			}
			c.readiness(gauge, id, s.ReadinessOf(vm))
		}
		for name, of := range s.Clusters {
			gauge(c.brake, seconds(of.LastStorm), name)
			gauge(c.braked, number(guard.StormHold(of.LastStorm, now)), name)
		}
		gauge(c.pauses, float64(len(s.Pauses)))
		gauge(c.lost, number(s.LedgerLost()))
		gauge(c.auditLast, float64(s.Audit.Last()))
		gauge(c.auditHead, audit.Fingerprint(s.Audit.Head()))
		gauge(c.auditBytes, float64(s.Audit.Bytes()))
		kept, size := s.Incidents.Closed()
		gauge(c.closed, float64(kept))
		gauge(c.closedBytes, float64(size))
		received, silent = s.LastWatchdog, s.WatchdogMissing
	}
	gauge(c.ready, number(ready))
	gauge(c.watchdog, seconds(received))
	gauge(c.silent, number(silent))
	for _, p := range incident.Phases() {
		gauge(c.open, float64(counts[p]), string(p))
	}
}

// readiness reports the readiness of a VM; of several instances and faults the worst.
func (c *stateCollector) readiness(gauge func(*prometheus.Desc, float64, ...string), id evidence.VM, r incident.Readiness) {
	if r.At.IsZero() {
		return
	}
	gauge(c.rescued, seconds(r.At), id.Cluster, id.Name)
	ready, longest := map[remedy.Rung]bool{}, map[remedy.Rung]time.Duration{}
	unproven := map[remedy.Rung]bool{}
	type obstacle struct {
		rung          remedy.Rung
		guard, reason string
	}
	listed := map[obstacle]bool{}
	for _, rung := range r.Rungs {
		if rung.Fault.OfService() {
			continue // these metrics say whether SQL Server would be recovered
		}
		so, seen := ready[rung.Rung]
		ready[rung.Rung] = rung.Ready && (so || !seen)
		unproven[rung.Rung] = unproven[rung.Rung] || rung.Unproven != ""
		longest[rung.Rung] = max(longest[rung.Rung], rung.Predicted)
		// A permanent obstacle of one instance must not hide that of another.
		if o := (obstacle{rung.Rung, rung.Decisive.Guard, rung.Decisive.Reason}); !rung.Ready && !listed[o] {
			listed[o] = true
			gauge(c.readinessRefused, 1, id.Cluster, id.Name, string(o.rung), o.guard, o.reason)
		}
	}
	for rung, is := range ready {
		gauge(c.readinessReady, number(is), id.Cluster, id.Name, string(rung))
		gauge(c.readinessUnproven, number(unproven[rung]), id.Cluster, id.Name, string(rung))
		if longest[rung] > 0 {
			gauge(c.readinessTakes, longest[rung].Seconds(), id.Cluster, id.Name, string(rung))
		}
	}
}

func number(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// looksStopped reports whether a service seems to be stopped on purpose, where no safety check decides that because the policy has no
// recovery action for it. Such a stop must not page anybody.
func looksStopped(i *incident.Incident) bool {
	if !i.Fault.OfService() || i.Phase != incident.Reported || len(i.Ladder) > 0 {
		return false
	}
	for _, r := range slices.Backward(i.Snapshots) {
		if s := r.Service.Value; r.Service.Known() {
			clean := s.StoppedWithoutError() || strings.EqualFold(s.StartMode, "Disabled")
			if s.Unexplained() {
				cause := r.Stop.Value.Cause
				clean = cause == wmi.StopDeliberate || cause == wmi.StopPending || r.Stop.Detail == evidence.StillReading
			}
			return s.State == wmi.ServicePaused || s.State == wmi.ServiceStopped && clean
		}
	}
	return false
}
