package exporter

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-kit/log/level"

	"github.com/hypervigil/hypervigil/exporter/internal/probe"
	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
)

// scrapeTimeoutHeader contains Prometheus' scrape timeout.
const scrapeTimeoutHeader = "X-Prometheus-Scrape-Timeout-Seconds"

// serveProbe handles /probe. The status is 200 even if the target is down, 400 for an unknown module and 404 for an unknown target.
// It is 503 if the exporter itself was starved.
func (e *Exporter) serveProbe(w http.ResponseWriter, r *http.Request) {
	g, err := e.acquire()
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	query := r.URL.Query()
	m, ok := g.config.Exporter.Modules[query.Get("module")]
	if !ok {
		g.users.Done()
		http.Error(w, unknownModule(g, query.Get("module")), http.StatusBadRequest)
		return
	}
	key := targetKey{m.Prober, query.Get("target")}
	t, ok := g.targets[key]
	if !ok && g.justRemoved(key) {
		g.users.Done()
		w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
		fmt.Fprintln(w, "# This target is no longer in the configuration.")
		return
	}
	if !ok {
		g.users.Done()
		http.Error(w, unknownTarget(g, m, query.Get("target")), http.StatusNotFound)
		return
	}
	// The little time that is left goes to the SQL Servers. Hosts and clusters are few, and their alerts must not end meanwhile.
	essential := m.Prober == config.ProberMSSQL || m.Prober == config.ProberHyperV || m.Prober == config.ProberWSFC
	if !essential && e.meter.Congested() {
		g.users.Done()
		http.Error(w, overloadedText, http.StatusServiceUnavailable)
		return
	}
	logTo := toProgramLog
	if debug, _ := strconv.ParseBool(query.Get("debug")); debug {
		logTo = toDebugPage
	}
	timeout := timeoutForScrape(g, m, t, r.Header.Get(scrapeTimeoutHeader))
	deadline := time.Now().Add(timeout)
	run := e.join(g, m, t, timeout, logTo) // releases g
	ctx := r.Context()
	// If another scrape with a longer timeout has started the probe, this one waits only until its own deadline.
	joinedLongerProbe := run.deadline.After(deadline.Add(deadlineTolerance))
	if joinedLongerProbe {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline)
		defer cancel()
	}
	outcomes, took := run.wait(ctx)
	if e.starved(run) {
		http.Error(w, overloadedText, http.StatusServiceUnavailable)
		return
	}
	t.last.note(m.Name, run.start, outcomes)
	metrics := e.gather(run, outcomes, took)
	if logTo == toDebugPage {
		e.writeDebug(w, run, outcomes, metrics)
		return
	}
	if err := e.writers.write(w, r, metrics); err != nil {
		level.Debug(e.logger).Log("msg", "response not sent", "module", m.Name, "target", t.name, "err", err)
	}
}

// deadlineTolerance is how far the deadline of a probe may be after that of a scrape and still count as the same. A probe that the scrape
// starts itself reads the clock a moment later.
const deadlineTolerance = grace / 5

// timeoutForScrape returns the module's timeout, or the longer one that was learnt for the target. Prometheus' timeout, which is in header,
// limits both.
func timeoutForScrape(g *generation, m *config.Module, t *target, header string) time.Duration {
	offset := g.config.Exporter.TimeoutOffset
	configured := probeTimeout(m.Timeout, offset, header)
	learnt := probeTimeout(t.timeouts.timeout(m), max(offset, adaptiveTimeoutOffset), header)
	return max(configured, learnt)
}

func unknownModule(g *generation, name string) string {
	if name == "" {
		return fmt.Sprintf("parameter module is missing; use one of %s", strings.Join(g.modules(), ", "))
	}
	return fmt.Sprintf("unknown module %q; use one of %s", name, strings.Join(g.modules(), ", "))
}

// targetForm returns the format of the parameter target.
func targetForm(p config.Prober) string {
	switch p {
	case config.ProberMSSQL:
		return "cluster/vm/instance"
	case config.ProberHyperV:
		return "cluster/node"
	case config.ProberWSFC:
		return "cluster"
	case config.ProberGuest:
		return "cluster/vm (only VMs with guest.address)"
	case config.ProberApplication:
		return "cluster/vm (only VMs with an application)"
	case config.ProberService:
		return "cluster/vm (only VMs with services)"
	}
	return p.String()
}

func unknownTarget(g *generation, m *config.Module, name string) string {
	form := targetForm(m.Prober)
	if name == "" {
		return fmt.Sprintf("parameter target is missing; for module %s use %s", m.Name, form)
	}
	example := ""
	if i := slices.IndexFunc(g.order, func(t *target) bool { return t.prober == m.Prober }); i >= 0 {
		example = fmt.Sprintf(", for example %q", g.order[i].name)
	}
	return fmt.Sprintf("unknown target %q; for module %s use %s, as configured in hypervigil.yml%s", name, m.Name, form, example)
}

// probeTimeout returns the timeout of the module or Prometheus' timeout minus the offset, whichever is shorter. At least half of
// Prometheus' timeout remains, even with a large offset.
func probeTimeout(module, offset time.Duration, header string) time.Duration {
	seconds, err := strconv.ParseFloat(header, 64)
	inRange := seconds > 0 && seconds <= math.MaxInt64/float64(time.Second) // false for NaN as well
	if err != nil || !inRange {
		return module
	}
	scrape := time.Duration(seconds * float64(time.Second))
	return min(module, max(scrape-offset, scrape/2))
}

// gather returns the metrics of a probe. If the target returns inconsistent data, such as two objects with the same name, only the
// duplicate series are dropped. Such an error is counted and logged.
func (e *Exporter) gather(p *probeRun, outcomes []outcome, took time.Duration) families {
	out, err := gather(answer{target: p.target, outcomes: outcomes, took: took}.metrics())
	text := ""
	if err != nil {
		e.metrics.gatherErrors.Inc()
		text = err.Error()
	}
	// Log only changes, not every probe.
	before, _ := e.lastGatherErrors.Swap(p.module.Name+" "+p.target.name, text)
	if err != nil && before != text {
		level.Warn(e.logger).Log("msg", "inconsistent series dropped", "module", p.module.Name, "target", p.target.name, "err", err)
	}
	return out
}

// answerDescs describes the metrics that every probe has.
type answerDescs struct{ success, duration, collectorSuccess, collectorTime, collectorTimeout, failureReason, certificate probe.Desc }

func newAnswerDescs(d probe.Descs) answerDescs {
	return answerDescs{
		success:  d.New("probe_success", "1 if every collector of the module succeeded."),
		duration: d.New("probe_duration_seconds", "Duration of the probe."),
		collectorSuccess: d.New("probe_collector_success",
			"1 if the collector could read its data. 0 means that data is missing, not that the target is unhealthy.", "collector"),
		collectorTime:    d.New("probe_collector_duration_seconds", "Duration of the collector.", "collector"),
		collectorTimeout: d.New("probe_collector_timeout", "1 if the collector ran into its timeout.", "collector"),
		failureReason:    d.New("probe_failure_reason", "1 for the reason why the collector failed.", "collector", "reason"),
		certificate: d.New("probe_tls_earliest_cert_expiry_timestamp_seconds",
			"Unix time when the first of the certificates in the last TLS handshake expires, trusted or not. Absent before a handshake. With TDS "+
				"7.4, only trusted certificates of SQL Server count."),
	}
}

// answer is the result of a probe.
type answer struct {
	target   *target
	outcomes []outcome
	took     time.Duration
}

// metrics returns all metrics of the probe.
func (a answer) metrics() probe.Set {
	d := a.target.descs
	allSucceeded := true
	const perCollector, perProbe = 3, 2 // series that every probe has, without the reasons
	size := perProbe
	for i := range a.outcomes {
		size += len(a.outcomes[i].result.Metrics) + perCollector + len(dial.Reasons())
	}
	s := make(probe.Set, 0, size)
	for i := range a.outcomes {
		o := &a.outcomes[i]
		ok := o.result.Err == nil
		allSucceeded = allSucceeded && ok
		s.Bool(d.collectorSuccess, ok, o.name)
		s.Seconds(d.collectorTime, o.duration, o.name)
		s.Bool(d.collectorTimeout, o.timeout, o.name)
		for _, r := range dial.Reasons() {
			isReason := r == o.reason
			exportZero := !a.target.omitZeros || rulesNeedZero(o.name, r)
			if isReason || exportZero {
				s.Bool(d.failureReason, isReason, o.name, string(r))
			}
		}
		s = append(s, o.result.Metrics...)
	}
	if a.target.certificate != nil {
		s.Time(d.certificate, a.target.certificate())
	}
	s.Bool(d.success, allSucceeded)
	s.Seconds(d.duration, a.took)
	return s
}

// rulesNeedZero reports whether the rules need a series of probe_failure_reason even while it is 0. They count its samples, to know how
// many probes there were and whether all of them were refused.
func rulesNeedZero(collector string, r dial.Reason) bool {
	return collector == "availability" && (r == dial.TCPTimeout || r == dial.Refused)
}
