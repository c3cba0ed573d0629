package receiver

import (
	"context"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/ledger"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// The heartbeat's intervals and time-outs. Outside services count in minutes.
const (
	beatEvery   = time.Minute
	beatRetry   = 15 * time.Second // the wait after a failed call
	beatLook    = 5 * time.Second  // how soon a reason to stop, or its end, is noticed
	beatTimeout = 10 * time.Second // of one call
	beatWrite   = 5 * time.Second  // of the write that tests the ledger
)

// heartbeat pages an operator without Prometheus and Alertmanager, which may have failed (G29). It calls an outside service
// every minute while Watchdog arrives, the ledger can be written and pages reach people (see vitals). If the calls stop for any reason,
// that service pages someone. An optional alarm URL is called with the reason, again and again until a call succeeds or the
// heartbeat resumes.
//
// It has its own goroutine and only reads the newest state, so that no step waits for it.
type heartbeat struct {
	config func() *config.Config
	state  func() *incident.State
	commit Commit
	call   call
	logger log.Logger
	// delivery says whether pages reach people. Set it before run.
	delivery func() overview.Delivery
	// justResumed says whether the process stood still a moment ago. Set it before run.
	justResumed func() bool

	beatService, alarmService outsideService

	lastAccepted prometheus.Gauge
	failures     *prometheus.CounterVec

	// Only for the goroutine in run.
	reason       stopReason          // of the last look
	probeFailure *incident.Unwritten // nil if the last probe of the ledger succeeded
	alarmed      bool                // an alarm call has succeeded since the heartbeat stopped
	due          time.Time           // no call before this
	last         outcome             // the last logged result
}

// call requests a secret URL. Without a body it uses GET, which every such service accepts. With a body it uses POST.
type call func(ctx context.Context, to config.Secret, body []byte) *refusal

// outcome is the result of a heartbeat or an alarm, as it is logged.
type outcome struct{ msg, why string }

func newHeartbeat(cfg func() *config.Config, state func() *incident.State, commit Commit, c call, logger log.Logger,
	r prometheus.Registerer,
) *heartbeat {
	h := &heartbeat{
		config: cfg, state: state, commit: commit, call: c, logger: logger,
		delivery:    func() overview.Delivery { return overview.Delivery{} },
		justResumed: func() bool { return false },
		beatService: outsideService{what: "heartbeat"}, alarmService: outsideService{what: "alarm"},
		lastAccepted: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "hypervigil_receiver_outside_heartbeat_timestamp_seconds",
			Help: "When the service of receiver.heartbeat last accepted a heartbeat; 0 if never since the start, or if none is configured.",
		}),
		failures: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "hypervigil_receiver_outside_heartbeat_failures_total",
			Help: "Heartbeats and alarms that the service of receiver.heartbeat did not accept, by reason.",
		}, []string{"reason"}),
	}
	for _, reason := range dial.Reasons() {
		h.failures.WithLabelValues(string(reason))
	}
	r.MustRegister(h.lastAccepted, h.failures)
	return h
}

// run checks regularly until ctx ends.
func (h *heartbeat) run(ctx context.Context) { every(ctx, beatLook, h.look) }

// every calls a function at once and then regularly, until ctx ends.
func every(ctx context.Context, interval time.Duration, do func(context.Context)) {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		do(ctx)
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// channels lists the heartbeat service, and the alarm service while it is needed.
func (h *heartbeat) channels() []overview.Channel {
	return append(h.beatService.channels(), h.alarmService.channels()...)
}

// look makes the calls that are due.
func (h *heartbeat) look(ctx context.Context) {
	urls := &h.config().Receiver.Heartbeat
	if urls.URLFile == "" && urls.URLEnv == "" {
		h.beatService.markUnused()
	} else {
		h.beatService.markUsed()
	}
	now := time.Now()
	changed := h.vitals().stopReason() != h.reason // a change is reported at once
	// A call that is due within half of beatLook is made now, and does not wait for the next look.
	due := !now.Add(beatLook / 2).Before(h.due)
	configured := *urls != config.Heartbeat{}
	if !configured {
		h.alarmService.markUnused()
		return
	}
	if !changed && !due {
		return
	}
	h.due = now.Add(beatRetry)
	h.probeLedger(ctx)
	if ctx.Err() != nil {
		return
	}
	v := h.vitals()
	h.follow(v.stopReason())
	if h.reason == notStopped {
		h.beat(ctx, urls.URL, now)
		return
	}
	if text := v.alarmText(); text != "" && !h.alarmed {
		h.alarmed = h.send(ctx, &h.alarmService, urls.AlarmURL, alarmBody(text))
	}
}

func (h *heartbeat) vitals() vitals {
	return vitals{state: h.state(), probe: h.probeFailure, delivery: h.delivery(), justResumed: h.justResumed(), now: time.Now()}
}

// follow notes why the heartbeat stops, and logs a new reason. The alarm is called once for each stop, even if the reason changes.
func (h *heartbeat) follow(reason stopReason) {
	if reason == h.reason {
		return
	}
	h.reason = reason
	if reason == notStopped {
		h.alarmed = false
		h.alarmService.markUnused()
	} else if reason != awaitsWatchdog {
		h.logChange(outcome{msg: "heartbeat withheld", why: string(reason)})
	}
}

// urlSource reads a secret URL. The URL is empty if none is configured.
type urlSource func() (config.Secret, error)

// beat sends a heartbeat, unless there is no URL.
func (h *heartbeat) beat(ctx context.Context, url urlSource, now time.Time) {
	accepted := h.send(ctx, &h.beatService, url, nil)
	if accepted {
		h.lastAccepted.SetToCurrentTime()
		h.due = now.Add(beatEvery) // replaces the retry that look has scheduled
	}
}

// send calls a service and reports whether the call succeeded. It is false if the service has no URL.
func (h *heartbeat) send(ctx context.Context, service *outsideService, url urlSource, body []byte) bool {
	to, err := url()
	if err != nil {
		h.failures.WithLabelValues(string(dial.Other)).Inc()
		h.logChange(outcome{msg: service.what + " not sent", why: err.Error()})
		service.markFailed("its URL cannot be used: "+err.Error(), "Correct the URL, and let Hypervigil read it.", time.Now())
		return false
	}
	if to.IsEmpty() {
		service.markUnused()
		return false
	}
	callCtx, cancel := context.WithTimeout(ctx, beatTimeout)
	defer cancel()
	failure := h.call(callCtx, to, body)
	switch {
	case failure == nil:
		h.logChange(outcome{msg: service.what + " accepted"})
		service.markAccepted(time.Now())
	case ctx.Err() == nil: // otherwise the receiver is stopping
		h.failures.WithLabelValues(string(failure.reason)).Inc()
		h.logChange(outcome{msg: service.what + " not accepted", why: failure.Error()})
		answer, remedy := explainRefusal(failure)
		service.markFailed(answer, remedy, time.Now())
	}
	return failure == nil
}

// probeLedger tests whether the ledger can be written, because the driver may have nothing to write. It deletes a key that does not
// exist: the commit is synced like any other and leaves nothing behind.
func (h *heartbeat) probeLedger(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, beatWrite)
	defer cancel()
	err := h.commit(ctx, []ledger.Op{{Key: ledger.Key("heartbeat")}})
	switch {
	case err == nil:
		h.probeFailure = nil
	case ctx.Err() != nil && h.state().Overloaded > 0: // the time-out says nothing about the ledger
	case h.probeFailure == nil:
		h.probeFailure = &incident.Unwritten{Since: time.Now(), Why: err.Error()}
	}
}

// logChange logs a result that differs from the last one.
func (h *heartbeat) logChange(o outcome) {
	if o == h.last {
		return
	}
	h.last = o
	if o.why == "" {
		level.Info(h.logger).Log("msg", o.msg)
		return
	}
	level.Warn(h.logger).Log("msg", o.msg, "reason", o.why)
}
