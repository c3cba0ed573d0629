package receiver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/gateway"
	"github.com/hypervigil/hypervigil/internal/ledger"
	"github.com/hypervigil/hypervigil/internal/platform/clock"
	"github.com/hypervigil/hypervigil/internal/platform/stall"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// Site is what the driver needs to read and control the clusters. Every method returns by its context's deadline, and Read by that
// of its query as well; none keeps the context.
type Site interface {
	Read(context.Context, evidence.Query) evidence.Snapshot
	Sample(ctx context.Context, cluster string) map[string]evidence.Reading[wmi.View]
	// ListVMs is the part of a sample for VMs without a cluster.
	ListVMs(ctx context.Context, cluster string) evidence.HostLists
	VerifyIdentity(context.Context, evidence.VM) evidence.Identity
	// PollVM reads one VM in the background.
	PollVM(context.Context, evidence.Query) evidence.VMStats
	// PollCluster reads what no decision depends on.
	PollCluster(ctx context.Context, cluster string) evidence.ClusterStats
	// CaptureDiagnostics reads the diagnostics that a rung is about to destroy.
	CaptureDiagnostics(context.Context, evidence.Query) evidence.Bundle
	// Do sends the command, unless the moment has passed before it could be sent, or the command was decided under another
	// configuration than the present one.
	Do(context.Context, *config.Config, remedy.Command, time.Time) remedy.Result
	IsLab(ctx context.Context, cluster string) (bool, error)
}

// Commit writes a batch durably; *ledger.Committer does.
type Commit func(context.Context, []ledger.Op) error

// The time-outs of what the driver starts. Those of incident.Step are in its effects.
const (
	// labTimeout is how long a sample waits to learn whether its cluster is a lab. If the sample itself takes longer, that time applies.
	labTimeout    = 4 * time.Second
	pollTimeout   = 2 * time.Minute // nobody waits for it
	verifyTimeout = 2 * time.Minute // reading the cluster's resources takes seconds
	// readMargin is added to the limit of a query, so that the query's own time-outs expire first.
	readMargin   = 50 * time.Millisecond
	drainTimeout = 5 * time.Second // of each write after a stop
)

const (
	commitRetry = time.Second            // the wait after a failed commit
	commitHangs = 10 * time.Second       // after so long without an answer, the ledger is shown as not written
	stuckAfter  = 15 * time.Second       // after so long without a turn of its loop, the driver is shown as stuck
	pollEvery   = 250 * time.Millisecond // how often the background reads are checked
	queueLength = 1024                   // how many events can wait for the driver
)

// driver gives events to incident.Step, one at a time, and carries out its effects: first the records, together and durably,
// then everything else. It decides nothing. Only it calls Site.Do.
type driver struct {
	// gateway returns the gateway of the present configuration. It stays open until release is called.
	gateway func() (s Site, release func())
	commit  Commit
	logger  log.Logger
	metrics *metrics
	// valid reports whether this receiver may still send commands; see leader.Term.
	valid func() bool
	// recorder is shown every step; nil if nothing is recorded.
	recorder *recorder

	events     chan incident.Event
	background *incident.Background            // only for the driver's goroutine
	state      *atomic.Pointer[incident.State] // shared with the metrics
	wake       *time.Timer
	work       sync.WaitGroup
	machines   gateway.MachineChecker
	// ctx ends when the driver has to stop: reads are cancelled, and no command begins after that.
	ctx    context.Context // the lifetime of the goroutines that the driver owns
	cancel context.CancelFunc
	// writing is the context of commits. It ends drainTimeout after ctx, so that a commit in progress can finish.
	writing context.Context
	// unsure says that the last step may or may not have been written. The driver's state may then be older than the ledger,
	// so settle must not write a further step.
	unsure bool

	// meter measures the stalls of the process while the driver runs.
	meter      atomic.Pointer[stall.Meter]
	startMeter func() *stall.Meter
	// lastTurn is when the driver last began to wait for an event, which it does at least every pollEvery.
	lastTurn atomic.Pointer[time.Time]
	// These two are only for the driver's goroutine.
	clocksRead time.Time // when the clocks were last compared
	jumped     time.Time // when a jump of the clock was last noticed

	ignoredLogged map[string]bool // the ignored alerts that were logged, by their labels; only for the driver's goroutine

	// failure is why the driver has stopped by itself; nil otherwise. Only a new process can continue.
	failure atomic.Pointer[error]

	// These three are only for the driver's goroutine.
	overloadLogged bool
	headLogged     uint64 // the sequence of the newest audit entry that was logged
	headLoggedAt   time.Time
}

func newDriver(gw func() (Site, func()), commit Commit, state incident.State, logger log.Logger, m *metrics) *driver {
	ctx, cancel := context.WithCancel(context.Background())
	d := &driver{
		gateway: gw, commit: commit, logger: logger, metrics: m, valid: func() bool { return true },
		ignoredLogged: map[string]bool{}, background: incident.NewBackground(), events: make(chan incident.Event, queueLength), state: m.state,
		ctx: ctx, cancel: cancel, clocksRead: clock.Now(), startMeter: stall.Start,
	}
	writing, end := context.WithCancel(context.Background())
	d.writing = writing
	context.AfterFunc(ctx, func() { time.AfterFunc(drainTimeout, end) })
	d.wake = time.AfterFunc(time.Hour, func() { d.send(incident.Ticked{At: now()}) }) // each Wake effect resets it
	d.state.Store(&state)
	d.lastTurn.Store(new(time.Now()))
	return d
}

// run works until the driver is stopped. first are the effects of the restored state.
func (d *driver) run(first []incident.Effect) {
	d.meter.Store(d.startMeter())
	defer func() { d.meter.Swap(nil).Stop() }()
	defer d.work.Wait()
	defer d.wake.Stop()
	stored := d.store(first, nil)
	if !stored {
		return
	}
	crashPoints(&incident.State{}, d.state.Load())
	d.perform(first)
	d.handle(incident.Ticked{At: now()})
	poll := time.NewTicker(pollEvery)
	defer poll.Stop()
	for {
		d.lastTurn.Store(new(time.Now()))
		select {
		case <-d.ctx.Done():
			d.drain()
			return
		case e := <-d.events:
			d.handle(e)
		case <-poll.C:
			mayContinue := d.noticeJump()
			if !mayContinue {
				continue
			}
			d.logOverload()
			due, _ := d.background.Due(d.state.Load(), time.Now())
			d.perform(due)
		}
	}
}

// drain processes the results of commands that were on their way when the driver was stopped. A known result is written down
// now instead of being looked up after the restart. Nothing else follows from it.
func (d *driver) drain() {
	workDone := make(chan struct{})
	go func() {
		defer close(workDone)
		d.work.Wait()
	}()
	for {
		select {
		case e := <-d.events:
			d.settle(e)
		case <-workDone:
			// select picks any case that is ready, so the last results may still be in the queue.
			if len(d.events) == 0 {
				return
			}
		}
	}
}

// settle writes the result of a command without carrying out the other effects. Other events are dropped: what they would
// lead to is read again after the restart, and Alertmanager repeats a notification that was not answered.
func (d *driver) settle(e incident.Event) {
	_, isResult := e.(incident.Commanded)
	if !isResult || d.unsure {
		return
	}
	e, _ = d.onThisClock(e) // only readings are dropped, never the result of a command
	ctx, cancel := context.WithTimeout(context.WithoutCancel(d.ctx), drainTimeout)
	defer cancel()
	old := d.state.Load()
	next, effects := incident.Step(*old, e)
	if err := d.commit(ctx, records(effects)); err != nil {
		_, d.unsure = errors.AsType[*ledger.UnknownError](err)
		level.Error(d.logger).Log("msg", "result of a command not written; it will be looked up", "err", err)
		return
	}
	next.WrittenAgain = d.state.Load().WrittenAgain
	d.state.Store(&next)
	d.recorder.record(old, e, &next, effects)
}

// stop cancels the reads and lets a command in progress finish.
func (d *driver) stop() { d.cancel() }

// awaited is an event whose sender waits until its effects are on disk.
type awaited struct {
	incident.Event
	taken chan struct{}
}

// take gives an event to the driver and returns once it is in effect.
func (d *driver) take(ctx context.Context, e incident.Event) error {
	taken := make(chan struct{})
	select {
	case d.events <- awaited{Event: e, taken: taken}:
	case <-d.ctx.Done():
		return errStopping
	case <-ctx.Done():
		return errNotTaken
	}
	select {
	case <-taken:
		return nil
	case <-d.ctx.Done():
		return errStopping
	case <-ctx.Done():
		return errNotTaken
	}
}

var (
	errStopping = errors.New("the program is stopping")
	errNotTaken = errors.New("not processed in time: Hypervigil is overloaded or stuck, or cannot write its ledger")
)

// crashSent is the point after a command's answer has arrived and before it is processed (crashPoint).
const crashSent = "SENT"

// send gives an event to the driver; it is dropped if the driver has stopped.
func (d *driver) send(e incident.Event) {
	select {
	case d.events <- e:
	case <-d.ctx.Done():
	}
}

// handle takes the step for an event. If the clock has jumped, it first takes the step for the jump.
func (d *driver) handle(e incident.Event) {
	if request, ok := e.(awaited); ok {
		e = request.Event
		defer func() {
			if d.ctx.Err() == nil { // after a stop, the step may not have been written, and take returns errStopping
				close(request.taken)
			}
		}()
	}
	mayContinue := d.noticeJump()
	if !mayContinue {
		return
	}
	// noticeJump comes first: onThisClock compares the event with the jump that it has noted.
	if e, counts := d.onThisClock(e); counts {
		d.step(e)
	}
}

// step takes one step: new state and effects, the records to disk, then the state, then the other effects. It returns false if the step
// was not written.
func (d *driver) step(e incident.Event) bool {
	d.background.Answered(e)
	old := d.state.Load()
	next, effects := incident.Step(*old, e)
	stored := d.store(effects, e)
	if !stored {
		return false
	}
	next.WrittenAgain = d.state.Load().WrittenAgain // store sets it if the ledger had failed
	d.state.Store(&next)
	d.recorder.record(old, e, &next, effects)
	d.metrics.observe(old, effects, time.Now())
	d.logAuditHead(&next)
	crashPoints(old, &next)
	d.perform(effects)
	return true
}

// maxIgnored limits how many ignored alerts are logged; the counter counts all.
const maxIgnored = 1000

// ignored counts an ignored alert, and logs it the first time.
func (d *driver) ignored(e incident.Ignored) {
	d.metrics.ignored.WithLabelValues(e.Reason).Inc()
	key, err := json.Marshal(e.Labels) // with sorted keys
	if err != nil {
		return
	}
	alreadyLogged := d.ignoredLogged[string(key)]
	if alreadyLogged || len(d.ignoredLogged) > maxIgnored {
		return
	}
	d.ignoredLogged[string(key)] = true
	justOverLimit := len(d.ignoredLogged) > maxIgnored
	if justOverLimit {
		level.Warn(d.logger).Log("msg", "too many ignored alerts; further ones are only counted until the next start", "metric",
			"hypervigil_alerts_ignored_total")
		return
	}
	level.Info(d.logger).Log("msg", "alert ignored", "alertname", e.Labels["alertname"], "cluster", e.Labels["cluster"], "vm",
		e.Labels["vm"], "reason", e.Why)
}

// headEvery is how often the head of the audit record is logged while it grows. A copy of the log elsewhere then shows
// whether the record's end is missing.
const headEvery = time.Minute

func (d *driver) logAuditHead(s *incident.State) {
	if s.Audit.Last() == d.headLogged || time.Since(d.headLoggedAt) < headEvery {
		return
	}
	d.headLogged = s.Audit.Last()
	d.headLoggedAt = time.Now()
	level.Info(d.logger).Log("msg", "audit head", "sequence", s.Audit.Last(), "hash", s.Audit.Head())
}

// store commits the records of a step. While the ledger cannot be written, nothing continues, because decisions are written
// to disk first. It returns false if the step must not be taken, which happens only when the driver stops.
// The event is only for the log. store also keeps d.unsure and the state's mark Unwritten current, and stops the driver after an error
// that another try cannot cure.
func (d *driver) store(effects []incident.Effect, e incident.Event) bool {
	batch := records(effects)
	if len(batch) == 0 {
		return true
	}
	stopWatching := d.watchCommit(d.state.Load())
	defer stopWatching()
	for {
		err := d.commit(d.writing, batch)
		_, unknown := errors.AsType[*ledger.UnknownError](err)
		stillUnsure := d.unsure && err != nil // an earlier attempt may have succeeded
		d.unsure = unknown || stillUnsure
		switch {
		case err == nil:
			stopWatching() // first, so that it does not fire while the mark is cleared
			d.clearUnwritten()
			return true
		case errors.Is(err, ledger.ErrFenced):
			// The receiver with the newer epoch is in control now. Nothing of this step was written or is done, and this
			// receiver's state can no longer be trusted.
			d.metrics.ledgerErrors.Inc()
			level.Error(d.logger).Log("msg", "another receiver has taken over the ledger; this one stops and sends nothing more", "err", err)
			d.fail(err)
			return false
		case d.ctx.Err() != nil:
			return false
		case errors.Is(err, ledger.ErrReopen), errors.Is(err, ledger.ErrInvalid), errors.Is(err, ledger.ErrClosed):
			// Another try would not help. The next process reads the ledger and continues from there.
			d.metrics.ledgerErrors.Inc()
			level.Error(d.logger).Log("msg", "ledger unusable until the next start; Hypervigil stops", "event", fmt.Sprintf("%T", e), "err", err)
			d.fail(err)
			return false
		}
		d.metrics.ledgerErrors.Inc()
		level.Error(d.logger).Log("msg", "ledger not written; waiting until it can be", "event", fmt.Sprintf("%T", e), "err", err)
		d.markUnwritten(d.state.Load(), err.Error())
		select {
		case <-d.ctx.Done():
			return false
		case <-time.After(commitRetry):
		}
	}
}

// watchCommit reports a disk that hangs, because that returns no error. While the process is starved, the delay proves nothing.
func (d *driver) watchCommit(before *incident.State) (stop func()) {
	ended := make(chan struct{})
	timer := time.AfterFunc(commitHangs, func() {
		for d.meter.Load().Starved(time.Now().Add(-commitHangs), commitHangs) {
			select {
			case <-ended:
				return
			case <-time.After(time.Second):
			}
		}
		d.markUnwritten(before, "no answer for "+commitHangs.String()+" from "+d.ledgerLocation(before))
	})
	return sync.OnceFunc(func() {
		timer.Stop()
		close(ended)
	})
}

// markUnwritten publishes a copy of state that says that the ledger cannot be written. It does nothing if state was replaced meanwhile.
func (d *driver) markUnwritten(state *incident.State, why string) {
	shown := *state
	since := time.Now()
	if state.Unwritten != nil {
		since = state.Unwritten.Since
	}
	shown.Unwritten = &incident.Unwritten{Since: since, Why: why}
	d.state.CompareAndSwap(state, &shown)
}

// clearUnwritten removes the mark of markUnwritten from the published state. It tries again if another goroutine replaces the state at the
// same moment.
func (d *driver) clearUnwritten() {
	for state := d.state.Load(); state.Unwritten != nil; state = d.state.Load() {
		shown := *state
		shown.Unwritten = nil
		shown.WrittenAgain = time.Now()
		d.lastTurn.Store(&shown.WrittenAgain) // the wait for the ledger must not look like a stuck driver
		d.state.CompareAndSwap(state, &shown)
	}
}

// ledgerLocation is where the ledger is, and what to check there.
func (d *driver) ledgerLocation(s *incident.State) string {
	if l := s.Config.Receiver.Ledger; l.Etcd == nil {
		return "the disk of " + l.Path + "; make sure that it works: " + ledger.ShowDisk(l.Path)
	}
	return "etcd; check its members and the network"
}

// fail stops the driver for good; the first reason counts.
func (d *driver) fail(err error) {
	d.failure.CompareAndSwap(nil, &err)
	d.cancel()
}

// records are the effects that are written to the ledger, as one batch.
func records(effects []incident.Effect) []ledger.Op {
	var batch []ledger.Op
	for _, effect := range effects {
		switch effect := effect.(type) {
		case incident.Put:
			value, err := json.Marshal(effect.Value)
			if err != nil {
				panic(fmt.Sprintf("record %s cannot be marshalled: %v", effect.Key, err)) // a type of ours: a bug
			}
			batch = append(batch, ledger.Op{Key: effect.Key, Value: value})
		case incident.Delete:
			batch = append(batch, ledger.Op{Key: effect.Key})
		}
	}
	return batch
}

// perform carries out the effects that are not records.
func (d *driver) perform(effects []incident.Effect) {
	for _, effect := range effects {
		switch effect := effect.(type) {
		case incident.Put, incident.Delete: // store has written them
		case incident.Read:
			d.work.Go(func() { d.read(effect) })
		case incident.CheckReadiness:
			d.work.Go(func() { d.checkReadiness(effect) })
		case incident.Sample:
			d.work.Go(func() { d.sample(effect.Cluster, effect.Part) })
		case incident.VerifyIdentity:
			d.work.Go(func() { d.verifyIdentity(effect.VM) })
		case incident.PollVM:
			d.work.Go(func() { d.pollVM(effect.Query) })
		case incident.Inspect:
			d.work.Go(func() { d.inspect(effect.Query) })
		case incident.PollCluster:
			d.work.Go(func() { d.pollCluster(effect.Cluster) })
		case incident.CheckEarly:
			d.work.Go(func() { d.checkEarly(effect) })
		case incident.Order:
			decidedUnder := d.state.Load().Config
			d.work.Go(func() { d.command(effect, decidedUnder) })
		case incident.Wake:
			d.wake.Reset(max(0, time.Until(effect.When)))
		case incident.LogLine:
			level.Info(d.logger).Log(append([]any{"msg", effect.Message}, effect.Keys...)...)
		case incident.Ignored:
			d.ignored(effect)
		case incident.Refusal:
			d.metrics.refused.WithLabelValues(effect.Guard, effect.Outcome, effect.Reason).Inc()
		}
	}
}

// command sends one command, unless its evidence has become too old meanwhile (G9). It continues after stop, within its own
// time-out.
func (d *driver) command(e incident.Order, decidedUnder *config.Config) {
	result := remedy.Result{StartedAt: time.Now()}
	switch {
	case d.ctx.Err() != nil:
		result.Failure = "stopped"
		result.Detail = "Hypervigil is stopping"
	case !d.valid():
		result.Failure = "stopped"
		result.Detail = "another receiver may lead by now"
	case time.Now().After(e.NotAfter):
		result.Failure = remedy.Stale
		result.Detail = "its evidence was too old before it could be sent"
	default:
		ctx, cancel := context.WithTimeout(context.WithoutCancel(d.ctx), e.Command.Timeout)
		s, release := d.gateway()
		result = s.Do(ctx, decidedUnder, e.Command, e.NotAfter)
		release()
		cancel()
		crashPoint(crashSent)
	}
	if result.EndedAt.IsZero() {
		result.EndedAt = time.Now()
	}
	d.metrics.commanded(e, result)
	msg := "command sent"
	if !result.Sent {
		msg = "command not sent"
	}
	level.Info(d.logger).Log("msg", msg, "incident", e.Incident, "method", string(e.Command.Method), "vm", e.Command.VM.String(),
		"service", e.Command.Service, "pid", e.Command.PID, "sent", result.Sent, "answered", result.Answered, "code", result.Code,
		"failure", result.Failure, "cmdlet", e.Command.Cmdlet)
	// send would drop the result after a stop. But the driver still takes events then, until the last command has returned (drain).
	d.events <- incident.Commanded{At: now(), Incident: e.Incident, Number: e.Number, Result: result}
}

// reload gives the driver a new configuration. The gateway must already use it: it sends nothing that was decided under
// the old one.
func (d *driver) reload(cfg *config.Config) {
	d.send(incident.Reloaded{At: now(), Config: cfg})
}
