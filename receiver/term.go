package receiver

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hypervigil/hypervigil/internal/alerting/alertmanager"
	"github.com/hypervigil/hypervigil/internal/alerting/maintenance"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/ledger"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/history"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
	"github.com/hypervigil/hypervigil/internal/setup/preflight"
	"github.com/hypervigil/hypervigil/internal/ui/console"
)

// term is a receiver's time in charge: it has everything that decides and acts. It begins with what the ledger has, so that it
// continues where the last one ended, in this process or another.
type term struct {
	receiver     *Receiver
	metrics      *registered
	committer    *ledger.Committer
	driver       *driver
	recorder     *recorder
	heartbeat    *heartbeat
	availability *availability
	actionAlerts *actionAlerts
	weekly       *weekly
	alerts       *alerts
	separate     *separateChannels
	maintenance  *maintenance.Keeper
	preflight    *preflight.Runner
	console      *console.Handler
	web          http.Handler
	first        []incident.Effect // the effects of restoring the state, which the driver carries out first
	headFile     incident.HeadFile // the file beside the ledger, as it was when the term began; see ledger_loss.go
	newSince     time.Time         // when the ledger was created, if an earlier one may have existed; zero otherwise
	ledgerLacks  string            // what the ledger has lost; empty if nothing
	truncated    chan struct{}     // Alertmanager left alerts out of a notification
}

// newTerm restores the state from the ledger. Nothing is sent before run. epoch is the fencing token of its commits.
func (r *Receiver) newTerm(epoch uint64) (*term, error) {
	o := r.options
	t := &term{receiver: r, metrics: &registered{Registerer: o.Registry}, truncated: make(chan struct{}, 1)}
	t.committer = ledger.NewCommitter(r.store, epoch)
	t.metrics.MustRegister(t.committer)
	state, err := t.restore(epoch)
	if err != nil {
		return nil, errors.Join(err, t.close())
	}
	m := newMetrics(t.metrics)
	t.driver = newDriver(r.gateway.acquire, t.committer.Commit, state, log.With(o.Logger, "component", "driver"), m)
	t.metrics.MustRegister(newStateCollector(t.driver.measured))
	t.recorder = newRecorder(r.configuration().Receiver.Ledger, log.With(o.Logger, "component", "recorder"),
		func(why string) { m.leftOut.WithLabelValues(why).Inc() })
	t.driver.recorder = t.recorder
	t.heartbeat = newHeartbeat(r.configuration, t.driver.measured, t.commit, caller(http.ProxyFromEnvironment),
		log.With(o.Logger, "component", "heartbeat"), t.metrics)
	t.heartbeat.delivery = t.delivery
	t.separate = &separateChannels{config: r.configuration}
	t.availability = &availability{
		state: t.driver.measured, store: r.store, commit: t.commit, logger: log.With(o.Logger, "component", "availability"),
		firing: func() *overview.Alerts { return t.alerts.newest.Load() },
	}
	own := &ownAlerts{
		state: t.shown, delivery: t.delivery, post: r.post, url: r.consoleURL, logger: log.With(o.Logger, "component", "alerts"),
	}
	t.alerts = &alerts{read: r.gateway.alerts, raise: func(ctx context.Context, firing []alertmanager.Firing) {
		own.raise(ctx, firing)
		t.separate.note(ctx, firing)
	}}
	t.heartbeat.justResumed = t.alerts.signs.justResumed
	t.actionAlerts = &actionAlerts{
		config: r.configuration, state: t.driver.state.Load, history: t.availability.written.Load, firing: t.alerts.newest.Load,
		post: r.post, url: r.consoleURL, logger: log.With(o.Logger, "component", "news"),
	}
	t.weekly = &weekly{
		state: t.driver.state.Load, history: t.availability.written.Load, post: r.post, url: r.consoleURL, logger: t.actionAlerts.logger,
		view: func(now time.Time) overview.Overview {
			return overview.View(t.shown(), t.process(), t.alerts.newest.Load(), now)
		},
	}
	t.maintenance = maintenance.NewKeeper(maintenance.Options{
		State: t.driver.state.Load, Alertmanagers: silences{r}, URL: r.consoleURL,
		Logger: log.With(o.Logger, "component", "maintenance"), OtherMutes: endMutes,
	})
	t.preflight = preflight.NewRunner(t.checkSetup)
	t.console, err = console.New(console.Options{
		State: t.shown, Alerts: t.alerts.newest.Load, Take: t.driver.take, Reload: r.requests.Request, Gatherer: o.Registry,
		Recording: t.recorder.copyTo, Preflight: t.preflight, Silences: silences{r}, History: t.availability.read,
		Muting: t.maintenance, Process: t.process, Retry: r.retry, Reloaded: r.lastReload, Config: r.configuration,
		Approver: r.approver, Trusted: r.trusted, Denied: m.denied.Inc, List: r.store.List, Leader: r.leader, HandOver: t.handOver,
		Logger: log.With(o.Logger, "component", "console"), Hosts: o.Hosts, URL: o.URL, Grafana: o.Grafana,
		Installation: o.installation(),
	})
	if err != nil {
		return nil, errors.Join(err, t.close())
	}
	t.web = t.alerts.signs.observeScrapes(t.console)
	return t, nil
}

// shown is the newest state for pages and alerts. It adds since when Prometheus has been silent, which the driver does not know.
func (t *term) shown() *incident.State {
	s := t.driver.measured()
	s.NoPrometheusSince = t.alerts.signs.silentSince(time.Now())
	return s
}

// process is what the receiver knows about itself, with its channels.
func (t *term) process() overview.Process {
	p := t.receiver.process()
	p.Delivery = t.delivery()
	return p
}

// restore reads the ledger into a state. The availability history is no part of that.
// It also sets t.headFile, t.newSince, t.ledgerLacks and t.first, and upgrades a ledger of an older schema.
func (t *term) restore(epoch uint64) (incident.State, error) {
	var all []incident.Record
	err := ledger.ListWithout(context.Background(), t.receiver.store, history.Prefix, func(key string, value []byte) error {
		all = append(all, incident.Record{Key: key, Value: slices.Clone(value)})
		return nil
	})
	if err != nil {
		return incident.State{}, fmt.Errorf("read the ledger: %w", err)
	}
	t.headFile = readHeadFile(t.receiver.configuration())
	t.newSince, t.ledgerLacks = t.headFile.Lost(all, time.Now())
	state, effects, err := incident.Restore(t.receiver.configuration(), all, epoch, time.Now())
	if err != nil {
		return incident.State{}, err
	}
	t.first = effects
	if !t.newSince.IsZero() {
		t.first = append(t.first, incident.NewLedger(t.newSince))
	}
	return state, t.upgrade()
}

// upgrade writes the migrated records to a ledger of an older schema before anything else is written. Otherwise the
// heartbeat's commit could mark the ledger as migrated.
func (t *term) upgrade() error {
	store, upgradable := t.receiver.store.(ledger.Upgradable)
	if !upgradable {
		return nil
	}
	old, err := store.StoredSchema(context.Background())
	if err != nil || old == ledger.Schema {
		return err
	}
	if err := t.committer.Commit(context.Background(), records(t.first)); err != nil {
		return fmt.Errorf("upgrade the ledger: %w", err)
	}
	level.Info(t.receiver.options.Logger).Log("msg", "ledger upgraded", "schema", ledger.Schema, "copy", store.CopyPath(old))
	return nil
}

// run decides and acts until ctx ends, or until the ledger cannot be used any more, which is the error. It returns after the
// last command has returned. A term runs once.
func (t *term) run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	var work sync.WaitGroup
	defer work.Wait()
	defer cancel() // a driver that stops by itself ends the other goroutines as well
	work.Go(func() { t.keepReconciled(ctx) })
	work.Go(func() { t.watchLedger(ctx) })
	work.Go(func() { t.logSelf(ctx) })
	work.Go(func() { t.heartbeat.run(ctx) })
	work.Go(func() { t.recordAvailability(ctx) })
	work.Go(func() { t.actionAlerts.run(ctx) })
	work.Go(func() { t.weekly.run(ctx) })
	work.Go(func() { t.receiver.announceChanges(ctx) })
	work.Go(func() { t.receiver.watchCertificate(ctx) })
	work.Go(func() { t.alerts.run(ctx) })
	work.Go(func() { t.alerts.signs.watchGaps(ctx) })
	work.Go(func() { t.maintenance.Run(ctx) })
	work.Go(func() { t.preflight.Work(ctx) })
	if t.receiver.etcd != nil {
		work.Go(func() { t.collect(t.driver.ctx) })
	}
	stop := context.AfterFunc(ctx, t.driver.stop)
	defer stop()
	t.driver.run(t.first)
	if err := t.driver.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// close releases what newTerm opened, after run.
func (t *term) close() error {
	if t.recorder != nil {
		t.recorder.close()
	}
	err := t.committer.Close()
	t.metrics.unregister()
	return err
}

// reload gives the term a new configuration, which the gateway already uses.
func (t *term) reload(cfg *config.Config) {
	t.driver.reload(cfg)
	t.preflight.Restart()
	t.recorder.configure(cfg.Receiver.Ledger)
}

// commit writes to the ledger for the parts other than the driver. If the ledger has to be reopened, the term ends: the driver may have
// nothing to write for a long time and so would not notice.
func (t *term) commit(ctx context.Context, batch []ledger.Op) error {
	err := t.committer.Commit(ctx, batch)
	if errors.Is(err, ledger.ErrReopen) {
		t.driver.fail(err)
	}
	return err
}

// keepReconciled reconciles at once, and again after each truncated notification, until ctx ends.
func (t *term) keepReconciled(ctx context.Context) {
	for {
		t.reconcile(ctx)
		select {
		case <-ctx.Done():
			return
		case <-t.truncated:
		}
	}
}

const reconcileTimeout = 10 * time.Second

// reconcile reads all active alerts from Alertmanager, in case a notification was lost or truncated (G4).
func (t *term) reconcile(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, reconcileTimeout)
	defer cancel()
	g := t.receiver.gateway.hold()
	alerts, err := g.Alerts(ctx)
	g.users.Done()
	if err != nil {
		level.Warn(t.receiver.options.Logger).Log("msg",
			"could not read active alerts from alertmanager; waiting for its next notification", "err", err)
		return
	}
	t.driver.send(incident.Notified{At: incident.At(time.Now()), Alerts: active(alerts)})
}

func active(alerts []alertmanager.Alert) []incident.NotifiedAlert {
	var list []incident.NotifiedAlert
	for _, a := range alerts {
		list = append(list, incident.NotifiedAlert{Firing: true, Labels: a.Labels, StartsAt: a.StartsAt, Fingerprint: a.Fingerprint})
	}
	return list
}

// registered remembers the metrics of a term, which end with it: a receiver that stands by has none of them.
type registered struct {
	prometheus.Registerer
	all []prometheus.Collector
}

// MustRegister implements prometheus.Registerer.
func (r *registered) MustRegister(all ...prometheus.Collector) {
	r.Registerer.MustRegister(all...)
	r.all = append(r.all, all...)
}

func (r *registered) unregister() {
	for _, c := range r.all {
		r.Unregister(c)
	}
}
