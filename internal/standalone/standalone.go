// Package standalone is the program hypervigil without its flags: the exporter, the receiver, Prometheus and Alertmanager in one process.
// They speak HTTP to each other, as they do as four programs, but over connections in memory. Prometheus and Alertmanager get the files
// that internal/setup/generate makes, so no rule and no route exists twice.
package standalone

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	client "github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	versioncollector "github.com/prometheus/client_golang/prometheus/collectors/version"
	promconfig "github.com/prometheus/common/config"
	"github.com/prometheus/prometheus/tsdb/fileutil"
	"golang.org/x/sync/errgroup"

	"github.com/hypervigil/hypervigil/exporter"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/ledger"
	"github.com/hypervigil/hypervigil/internal/platform/atomicfile"
	"github.com/hypervigil/hypervigil/internal/platform/clock"
	"github.com/hypervigil/hypervigil/internal/standalone/history"
	"github.com/hypervigil/hypervigil/internal/standalone/mail"
	"github.com/hypervigil/hypervigil/internal/standalone/outbox"
	"github.com/hypervigil/hypervigil/internal/standalone/prometheus"
	"github.com/hypervigil/hypervigil/receiver"
	"github.com/hypervigil/hypervigil/rules"
)

const stopTimeout = 5 * time.Second

// mailLoginsFile has the logins that a mail server has rejected. It is beside the ledger.
const mailLoginsFile = "mail-logins.json"

// Options are what the program needs. The embedded options name hypervigil.yml and the logger. This package sets their fields Registry
// and Standalone.
type Options struct {
	receiver.Options
	Slog  *slog.Logger
	Speed rules.Speed
	// Listener is the URL of the web listener, of which only the port counts. It may be empty.
	Listener string
	// WebGuarded reports whether the web listener itself verifies everyone who connects. Nil: it does not.
	WebGuarded func() bool
	// WebExposed says that other machines reach the web listener, and WebInClear that they do so without TLS.
	WebExposed, WebInClear bool

	listen       func(network, address string) (net.Listener, error) // for the shared console; nil means net.Listen
	mailAccounts *mail.Accounts                                      // nil if nothing has to outlast a reload
}

// Program is safe for concurrent use.
type Program struct {
	options        Options
	dir            string         // of the ledger, and of everything else that is kept
	historyConfig  config.History // a change needs a restart
	files          files          // in use; the receiver runs one reload at a time
	inner          *pipe
	exporter       *exporter.Exporter
	receiver       *receiver.Receiver
	receiverErr    error // why receiver is nil
	newestAlerting atomic.Pointer[alerting]
	applying       sync.Mutex // held while files are applied
	outbox         *outbox.Outbox
	store          *history.Store
	shared         *sharedConsole
	sharingErr     error // why the console was not shared at the start
	discovery      *discovery
	stateSaver     *stateSaver
	metrics        *metrics
	registry       *client.Registry // of the metrics that outlast a run of Prometheus
	closers        []func() error
}

// New restores the state. Nothing is probed or sent before Run.
func New(o Options) (_ *Program, err error) {
	o.mailAccounts = &mail.Accounts{}
	p := &Program{options: o, inner: newPipe(), registry: client.NewRegistry()}
	defer func() {
		if err != nil {
			err = errors.Join(err, p.Close())
		}
	}()
	cfg, err := config.Load(o.ConfigFile)
	if err != nil {
		return nil, err
	}
	if cfg.Standalone {
		cfg.Connect(o.innerURL(), promconfig.DefaultHTTPClientConfig, p.inner)
	}
	f, err := o.generate(cfg, p.inner)
	if err == nil {
		err = cfg.CheckReceiver()
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", o.ConfigFile, err)
	}
	if err := f.alertmanager.Check(cfg); err != nil { // the other channels work, and so does recovery
		o.Slog.Error("a channel cannot notify", "err", err)
	}
	p.dir = filepath.Dir(cfg.Receiver.Ledger.Path)
	p.historyConfig = cfg.History
	if err := p.lock(); err != nil {
		return nil, err
	}
	atomicfile.RemoveLeftovers(p.dir)
	if err := o.mailAccounts.Keep(filepath.Join(p.dir, mailLoginsFile)); err != nil {
		o.Slog.Warn("a rejected mail password may be sent once more", "err", err)
	}
	p.newOutbox()
	p.newDiscovery()
	p.newReceiver()
	p.exporter, err = exporter.New(exporter.Options{
		ConfigFile: o.ConfigFile, Logger: o.Logger, Registry: client.NewRegistry(), Storage: p.dir,
	})
	if err != nil {
		return nil, err
	}
	p.closers = append(p.closers, func() error {
		ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
		defer cancel()
		return p.exporter.Close(ctx)
	})
	p.files = f
	if err := p.restore(); err != nil {
		return nil, err
	}
	p.shareConsole(cfg)
	return p, nil
}

// lock creates the folder for data, and keeps other processes out of it.
func (p *Program) lock() error {
	if err := os.MkdirAll(p.dir, 0o700); err != nil {
		return fmt.Errorf("create the folder of receiver.ledger.path: %w", err)
	}
	lock, _, err := fileutil.Flock(filepath.Join(p.dir, "lock"))
	lockedByOther := errors.Is(err, syscall.EWOULDBLOCK) || atomicfile.Held(err)
	switch {
	case lockedByOther:
		return fmt.Errorf("another hypervigil uses %s; stop it first: %w", p.dir, err)
	case err != nil:
		return fmt.Errorf("use the folder of receiver.ledger.path: %w", err)
	}
	p.closers = append(p.closers, lock.Release)
	return nil
}

// newOutbox creates the outbox before the receiver, which reports its state. Its functions use parts that restore creates, before it
// gives the outbox its channels.
func (p *Program) newOutbox() {
	p.outbox = outbox.New(outbox.Options{
		Logger:  p.options.Slog.With("component", "outbox"),
		Changed: func() { p.stateSaver.changed() },
		Failed:  func(kind string) { p.alerting().alertmanager.CountFailure(kind) },
	})
}

// newReceiver creates the receiver. If that fails, for example because the ledger is damaged, the other parts still start. Otherwise
// nobody would get HypervigilReceiverDown.
func (p *Program) newReceiver() {
	o := p.options.Options
	// Each part has a registry and a scrape job of its own, as the rules and the dashboards expect. The process counts as the receiver.
	o.Registry = client.NewRegistry()
	o.Registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		versioncollector.NewCollector("hypervigil_receiver"))
	o.Standalone = &receiver.Standalone{
		URL: p.options.innerURL(), Dialer: p.inner, Prepare: p.prepare, Accepted: p.passwordAccepted, Delivery: p.outbox.Delivery,
		DiscoveryFailures: p.discovery.lastingFailures, Share: p.share,
	}
	p.receiver, p.receiverErr = receiver.New(o)
	if p.receiverErr != nil {
		p.options.Slog.Error("receiver not started; alerts are sent, but nothing is recovered before a repair and a restart",
			"err", p.receiverErr)
		return
	}
	p.closers = append(p.closers, p.receiver.Close)
}

// passwordAccepted informs the exporter that a login of the receiver has succeeded. The receiver cannot get the method of the exporter
// itself, because the exporter is created later.
func (p *Program) passwordAccepted(credential, peer string) {
	p.exporter.PasswordAccepted(credential, peer)
}

// restore creates the history, Prometheus and Alertmanager, with the state of the last run.
func (p *Program) restore() (err error) {
	// The functions below use parts that do not exist yet. They are only called after this method has created them.
	p.metrics = newMetrics(p.registry, func() bool { return p.store.Written() }, func() bool { return p.stateSaver.written() })
	p.outbox.Register(p.registry)
	p.stateSaver = p.newStateSaver()
	watch := clock.NewWatch(longPause)
	state := p.sinceLastRun(p.stateSaver.load(), watch.Last())
	p.store, err = history.New(history.Options{
		Dir: p.dir, Path: p.historyConfig.Path, Keep: p.historyConfig.Keep, MaxBytes: p.historyConfig.MaxBytes,
		ForRules: p.files.prometheus.Names, Damaged: func() { p.metrics.markDamaged(partHistory) },
		Logger: libraryLogger(p.options.Slog, "history"), Registry: p.registry,
	})
	if err != nil {
		return err
	}
	p.closers = append(p.closers, p.closeAlerting)
	return p.newAlerting(watch, state)
}

// Run works until ctx ends, or a part fails.
func (p *Program) Run(ctx context.Context) error {
	return p.run(ctx, p.innerHandler(), (*prometheus.Prometheus).Run)
}

// run is Run with the parts that a test stops by themselves.
func (p *Program) run(ctx context.Context, inner http.Handler, runPrometheus prometheusRunner) (err error) {
	markStopped := p.markRunning()
	defer func() { markStopped(err) }()
	group, ctx := errgroup.WithContext(ctx)
	earliestEnd := time.Now().Add(shortestRun)
	// The history and the inner server stop only after Prometheus has. Otherwise Prometheus' last scrapes would fail, and each stop would
	// record that all targets are down.
	historyCtx, endHistory := context.WithCancel(context.WithoutCancel(ctx))
	server := &http.Server{Handler: inner, ReadHeaderTimeout: receiver.HeaderTimeout}
	// A connection in memory costs almost nothing. Prometheus would leave its idle ones behind at each reload.
	server.SetKeepAlivesEnabled(false)
	group.Go(func() error {
		if err := server.Serve(p.inner); !errors.Is(err, http.ErrServerClosed) {
			return err
		}
		return nil
	})
	if p.receiver != nil {
		group.Go(func() error {
			p.discovery.run(ctx)
			return nil
		})
		group.Go(func() error {
			err := p.receiver.Run(ctx)
			return delayFailure(ctx, earliestEnd, err)
		})
	} else if errors.Is(p.receiverErr, ledger.ErrLocked) {
		// Another program, such as a backup, holds the ledger. This run ends with the error, because the next start may succeed.
		group.Go(func() error { return delayFailure(ctx, earliestEnd, p.receiverErr) })
	}
	group.Go(func() error {
		p.store.Run(historyCtx)
		return nil
	})
	group.Go(func() error {
		p.stateSaver.run(ctx)
		return nil
	})
	group.Go(func() error {
		defer endHistory()
		defer server.Close()
		err := p.runAlerting(ctx, runPrometheus)
		p.stateSaver.save()
		return err
	})
	return group.Wait()
}

// shortestRun is how long alerts are sent after a start, even if the receiver has failed. If it fails at each start, the service manager
// would otherwise start the program again and again, and no page would leave.
const shortestRun = 5 * time.Minute

// delayFailure returns failure when t has come or ctx has ended. If failure is nil, it does not wait.
func delayFailure(ctx context.Context, t time.Time, failure error) error {
	if failure != nil {
		select {
		case <-time.After(time.Until(t)):
		case <-ctx.Done():
		}
	}
	return failure
}

// Reload reads the configuration again, all or nothing. The receiver does that for all parts, so that its metric shows every failure.
func (p *Program) Reload() error {
	if p.receiver == nil {
		return fmt.Errorf("recovery needs a restart of Hypervigil: %w", p.receiverErr)
	}
	return p.receiver.Reload()
}

// prepare checks a reloaded configuration for all parts except the receiver, and returns the function that applies it. The receiver calls
// it as receiver.Standalone.Prepare.
func (p *Program) prepare(cfg *config.Config) (apply func() error, err error) {
	if cfg.History != p.historyConfig {
		return nil, errors.New("history: a change needs a restart")
	}
	f := p.files
	if !cfg.Same(f.config) {
		f, err = p.options.generate(cfg, p.inner)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", p.options.ConfigFile, err)
	}
	if err := f.alertmanager.Check(cfg); err != nil {
		return nil, err
	}
	if _, err := exporter.Check(p.options.ConfigFile); err != nil {
		return nil, err
	}
	return func() error { return errors.Join(p.exporter.Reload(), p.apply(f)) }, nil
}

// Close releases what New opened. Run must have returned.
func (p *Program) Close() (err error) {
	for _, release := range slices.Backward(p.closers) {
		err = errors.Join(err, release())
	}
	return err
}
