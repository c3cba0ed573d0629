package receiver

import (
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// metrics are the receiver's own: its decisions, and how long each stage took.
type metrics struct {
	ledgerErrors prometheus.Counter
	headErrors   prometheus.Counter
	denied       prometheus.Counter
	stages       *prometheus.HistogramVec
	escalations  *prometheus.CounterVec
	refused      *prometheus.CounterVec
	ignored      *prometheus.CounterVec
	incidents    *prometheus.CounterVec
	commands     *prometheus.CounterVec
	leftOut      *prometheus.CounterVec
	readAge      prometheus.Histogram
	toCommand    prometheus.Histogram
	heartbeat    prometheus.Gauge
	// state is the newest one; nil before there is one. Gauges are computed from it during a scrape, so that a step costs the
	// same however many incidents are open.
	state *atomic.Pointer[incident.State]
}

func newMetrics(r prometheus.Registerer) *metrics {
	const ns = "hypervigil"
	counter := func(name, help string, labels ...string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Namespace: ns, Name: name, Help: help}, labels)
	}
	m := &metrics{
		ledgerErrors: prometheus.NewCounter(prometheus.CounterOpts{
			Namespace: ns, Name: "receiver_ledger_errors_total",
			Help: "Failed commits to the ledger; nothing is decided while it cannot be written.",
		}),
		headErrors: prometheus.NewCounter(prometheus.CounterOpts{
			Namespace: ns, Name: "receiver_ledger_head_errors_total",
			Help: "Failed writes of the file PATH.head beside the ledger; without it, the loss of the ledger may go unnoticed.",
		}),
		denied: prometheus.NewCounter(prometheus.CounterOpts{
			Namespace: ns, Name: "approvals_denied_total", Help: "Rejected approvals: without a valid credential of one of receiver.approvers.",
		}),
		stages: newStages(),
		escalations: counter("incidents_escalated_total",
			"Incidents for which an operator was called, because an action or the wait for something did not help.", "fault"),
		refused: counter("guard_refused_total",
			"Results of safety checks other than pass, counted once when they begin, by guard, outcome and reason.", "guard", "outcome", "reason"),
		ignored: counter("alerts_ignored_total", "Ignored alerts, each delivery counted, by reason.", "reason"),
		incidents: counter("incidents_closed_total", "Closed incidents by fault class, final state and who recovered SQL Server.", "fault",
			"state", "healed_by"),
		commands: counter("commands_issued_total", "Commands by rung, method and result: answered, refused by Windows, unknown, or not sent.",
			"rung", "method", "result"),
		leftOut: counter("replay_steps_left_out_total",
			"Steps missing in the replay recording: behind, the disk was too slow; failed, it could not be written.", "reason"),
		readAge: prometheus.NewHistogram(prometheus.HistogramOpts{
			Namespace: ns, Name: "revalidation_window_seconds",
			Help:    "Age of the oldest evidence when a command was sent: the time in which the cluster could have changed unnoticed.",
			Buckets: []float64{.005, .01, .025, .05, .1, .2, .3, .4, .5, 1, 2.5, 5, 15, 30}, NativeHistogramBucketFactor: 1.1,
		}),
		toCommand: prometheus.NewHistogram(prometheus.HistogramOpts{
			Namespace: ns, Name: "incident_first_command_seconds", Help: "Time from an incident's opening to its first command.",
			Buckets: []float64{.1, .5, 1, 1.5, 2, 3, 5, 10, 30, 60, 300}, NativeHistogramBucketFactor: 1.1,
		}),
		heartbeat: prometheus.NewGauge(prometheus.GaugeOpts{
			Namespace: ns, Name: "receiver_heartbeat_timestamp_seconds",
			Help: "When the receiver last processed an event; this happens with every reading of a cluster, and not while its ledger cannot " +
				"be written.",
		}),
		state: &atomic.Pointer[incident.State]{},
	}
	m.initLabels()
	r.MustRegister(m.ledgerErrors, m.headErrors, m.denied, m.stages, m.escalations, m.refused, m.ignored, m.incidents, m.commands,
		m.leftOut, m.readAge, m.toCommand, m.heartbeat)
	return m
}

// initLabels makes the counters with labels exist from the start.
func (m *metrics) initLabels() {
	// The reasons are only known with the verdicts. An empty one makes each guard's counter exist from the start.
	for _, g := range guard.All() {
		for _, o := range []guard.Outcome{guard.Hold, guard.Refuse, guard.Propose} {
			m.refused.WithLabelValues(g.ID, string(o), "")
		}
	}
	m.refused.WithLabelValues("G9", string(guard.Refuse), "") // asked right before a command, and counted if it refuses
	for _, method := range remedy.Methods() {
		for _, result := range []string{"answered", "refused", "unknown", "not_sent"} {
			m.commands.WithLabelValues(string(remedy.RestartService), string(method.Method), result)
		}
	}
	for _, reason := range []string{leftBehind, leftFailed} {
		m.leftOut.WithLabelValues(reason)
	}
	for _, f := range evidence.Faults() {
		m.escalations.WithLabelValues(string(f))
	}
}

// observe counts what a step changed, judged by the records it wrote.
func (m *metrics) observe(old *incident.State, effects []incident.Effect, now time.Time) {
	for _, e := range effects {
		p, _ := e.(incident.Put) // any other effect gives a Put without a value
		i, ok := p.Value.(incident.Incident)
		if !ok {
			continue
		}
		before, _ := old.Incidents.Get(i.ID)
		fromAlert := i.ByHand == nil
		if fromAlert {
			m.observeStages(before, i)
		}
		if i.Phase == incident.Escalated && before.Phase != incident.Escalated {
			m.escalations.WithLabelValues(string(i.Fault)).Inc()
		}
		issued := firstIssued(i).Issued
		isFirstCommand := !issued.IsZero() && firstIssued(before).Issued.IsZero()
		if isFirstCommand && fromAlert {
			m.toCommand.Observe(issued.Sub(i.OpenedAt).Seconds())
		}
		wasOpen := before.ID != "" && !before.Closed()
		if wasOpen && i.Closed() {
			m.incidents.WithLabelValues(string(i.Fault), string(i.Phase), string(i.HealedBy)).Inc()
		}
	}
	m.heartbeat.Set(seconds(now))
}

// seconds is a time in the form of a metric; 0 for none.
func seconds(t time.Time) float64 {
	if t.IsZero() {
		return 0
	}
	return float64(t.UnixMilli()) / 1e3
}

// firstIssued is the first command of an incident that was issued, whether or not it left; the zero CommandRecord if there was none.
func firstIssued(i incident.Incident) incident.CommandRecord {
	for _, a := range i.Commands {
		if !a.Issued.IsZero() {
			return a
		}
	}
	return incident.CommandRecord{}
}

// commanded counts one command and its result.
func (m *metrics) commanded(e incident.Order, r remedy.Result) {
	m.commands.WithLabelValues(string(e.Rung), string(e.Command.Method), resultLabel(e.Command, r)).Inc()
	if r.Sent {
		left := r.LeftAt
		if left.IsZero() {
			left = r.StartedAt
		}
		m.readAge.Observe(left.Sub(e.ReadAt).Seconds())
	}
}

// resultLabel is the value of the label result for a command.
func resultLabel(command remedy.Command, r remedy.Result) string {
	switch {
	case !r.Sent:
		return "not_sent"
	case r.Answered:
		if _, _, ok := remedy.Classify(command, r); !ok {
			return "refused"
		}
		return "answered"
	case r.Unknown:
		return "unknown"
	}
	return "refused" // a permission, a password, a namespace: the server itself rejected it
}
