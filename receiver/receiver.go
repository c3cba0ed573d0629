// Package receiver is the program hypervigil-receiver without its flags. It connects the webhook, the ledger, the driver of
// incident.Step, and the console.
//
// Data flows in one direction. The webhook passes a notification to the driver and answers once everything that follows from
// it is on disk. The driver asks incident.Step what to do, writes the changes and carries out the effects through
// internal/gateway. The console shows the driver's newest state. Only the driver gives commands to the gateway, and only for an
// Order effect.
package receiver

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hypervigil/hypervigil/internal/alerting/webhook"
	"github.com/hypervigil/hypervigil/internal/clients"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/gateway"
	"github.com/hypervigil/hypervigil/internal/ledger"
	"github.com/hypervigil/hypervigil/internal/ledger/etcd"
	"github.com/hypervigil/hypervigil/internal/ledger/leader"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/platform/reload"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// HeaderTimeout limits how long a client of the web listener may take for its header.
const HeaderTimeout = 10 * time.Second

// maxReloadError limits what the pages show of a refused configuration, in bytes.
const maxReloadError = 1000

// epoch is the fencing token of a single-node ledger. There is only one writer, because the file is locked.
const epoch = 1

// Options are what a receiver needs; the first three are required.
type Options struct {
	ConfigFile string
	Logger     log.Logger
	Registry   *prometheus.Registry
	// Hosts are the web listener's names; see console.Options.
	Hosts []string
	// URL is the console's address for operators; alerts link to it, unless it is a loopback address.
	URL string
	// CommandURL is the address at which commands on this machine reach the web listener. Empty: the default of --receiver.url.
	CommandURL string
	// Grafana is the address of Grafana, to which the console links; it may be empty.
	Grafana string
	// WebUsers reports whether the web listener accepts only requests of its own users (basic_auth_users). Nil: it does not.
	WebUsers func() bool
	// Standalone is set only by the program hypervigil.
	Standalone *Standalone
}

// Receiver is the running program. Its methods may be called from any goroutine.
type Receiver struct {
	options    Options
	store      ledger.Store
	gateway    *currentGateway
	intake     *webhook.Handler
	innerToken innerToken
	term       atomic.Pointer[term] // nil while another receiver leads
	standby    http.Handler         // serves the web listener while term is nil
	// With a ledger file, there is no other receiver, and these are nil.
	etcd      *etcd.Store // the same as store
	candidate *leader.Candidate

	reloading sync.Mutex // one reload at a time
	requests  *reload.Requests
	config    atomic.Pointer[config.Config]

	refusedReload atomic.Pointer[overview.RefusedReload] // nil if the last one succeeded
	reloaded      atomic.Pointer[reload.Result]          // of the last one that succeeded

	reloadOK   prometheus.Gauge
	reloadTime prometheus.Gauge
}

// Check reads the configuration and its secrets as the receiver does, and starts nothing. What is allowed but probably wrong
// is returned as warnings.
func Check(file string) (warnings []string, err error) { return Options{ConfigFile: file}.Check() }

// Check is the function Check for a receiver with these options.
func (o Options) Check() (warnings []string, err error) {
	file := o.ConfigFile
	cfg, err := o.load()
	if err != nil {
		return nil, err
	}
	if err := ledger.CheckPath(cfg.Receiver.Ledger.Path); err != nil && !createdAtStart(cfg) {
		return nil, fmt.Errorf("%s: receiver.ledger.path: %w", file, err)
	}
	g, err := gateway.New(gateway.Options{Config: cfg, Logger: log.NewNopLogger()})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return append(cfg.Warnings(), cfg.SecretWarnings()...), g.Close()
}

// load reads a configuration for a reload: everything that the receiver needs is there, and every secret can be read.
func (o Options) load() (*config.Config, error) {
	cfg, err := o.read()
	if err != nil {
		return nil, err
	}
	if err := errors.Join(cfg.CheckReceiver(), clients.CheckSecrets(cfg, cfg.ReceiverCredentials())); err != nil {
		return nil, fmt.Errorf("%s: %w", o.ConfigFile, err)
	}
	return cfg, nil
}

// New opens the ledger and restores the state. Nothing is sent or served before Run. It fails where a reload would, with one
// exception: a credential whose secret cannot be read is logged, and its targets fail.
func New(o Options) (*Receiver, error) {
	cfg, err := o.read()
	if err != nil {
		return nil, err
	}
	clients.LogSecrets(o.Logger, cfg, cfg.ReceiverCredentials())
	if err := cfg.CheckReceiver(); err != nil {
		return nil, fmt.Errorf("%s: %w", o.ConfigFile, err)
	}
	r := &Receiver{
		options: o, innerToken: newInnerToken(),
		reloadOK: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "hypervigil_receiver_config_last_reload_successful",
			Help: "1 if the configuration was last loaded successfully; 0 if it was rejected and the old one is still in use.",
		}),
		reloadTime: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "hypervigil_receiver_config_last_reload_success_timestamp_seconds", Help: "When a configuration was last loaded successfully.",
		}),
	}
	r.requests = reload.New(r.Reload)
	o.Registry.MustRegister(r.reloadOK, r.reloadTime)
	r.config.Store(cfg)
	r.logWarnings(cfg)
	logModes(o.Logger, cfg)
	if len(cfg.Receiver.Approvers) == 0 {
		level.Warn(o.Logger).Log("msg", "no approvers",
			"effect", "everybody on this machine can end pauses, and allow recovery again after a failed action",
			"see", "receiver.approvers")
	}
	r.markReloadSuccessful()
	if err := r.open(cfg); err != nil {
		return nil, errors.Join(err, r.Close())
	}
	r.gateway.remember() // shows at the start whether the file can be written
	return r, nil
}

func (r *Receiver) open(cfg *config.Config) error {
	o := r.options
	g, err := r.newGateway(cfg)
	if err != nil {
		return err
	}
	r.gateway = newCurrentGateway(cfg, g)
	o.Registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "hypervigil_receiver_stale_names",
		Help: "Host names that the name server cannot resolve now and that are reached by their last known addresses.",
	}, r.gateway.staleNames))
	kind := "file"
	if cfg.Receiver.Ledger.Etcd != nil {
		kind = "etcd"
	}
	o.Registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "hypervigil_receiver_leader", ConstLabels: prometheus.Labels{"ledger": kind},
		Help: "1 while this receiver decides and acts; 0 while it stands by for another one, which needs the ledger etcd.",
	}, func() float64 { return number(r.term.Load() != nil) }))
	if r.intake, err = r.newIntake(cfg); err != nil {
		return err
	}
	if cfg.Receiver.Ledger.Etcd != nil {
		return r.openEtcd(cfg)
	}
	file, err := ledger.OpenBolt(cfg.Receiver.Ledger.Path, ledger.Options{})
	if err != nil {
		return err
	}
	r.store = file
	t, err := r.newTerm(epoch)
	r.term.Store(t)
	return err
}

func (r *Receiver) newGateway(cfg *config.Config) (gateway.Gateway, error) {
	logger := log.With(r.options.Logger, "component", "site")
	connections := clients.NewSparing(cfg, logger)
	options := gateway.Options{Config: cfg, Logger: logger, ConnectionLost: r.connectionLost, Clients: connections}
	if r.gateway == nil { // at the start; a reload inherits from the old gateway instead
		connections.Recall(acceptedPasswordsFile(cfg))
		return gateway.New(options)
	}
	old := r.gateway.hold()
	defer old.users.Done()
	connections.Inherit(old.Clients())
	next, err := gateway.New(options)
	if err != nil {
		return nil, err
	}
	next.Inherit(old.Gateway)
	return next, nil
}

// connectionLost lets the receiver check a SQL Server that closed its connection, if it leads.
func (r *Receiver) connectionLost(vm evidence.VM, instance string) {
	if t := r.term.Load(); t != nil {
		t.driver.send(incident.ConnectionLost{At: incident.At(time.Now()), VM: vm, Instance: instance})
	}
}

// configuration is the one in use.
func (r *Receiver) configuration() *config.Config { return r.config.Load() }

// Web is the handler of the web listener.
func (r *Receiver) Web() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		if t := r.term.Load(); t != nil {
			t.web.ServeHTTP(w, request)
			return
		}
		r.standby.ServeHTTP(w, request)
	})
}

// Run works until ctx ends.
func (r *Receiver) Run(ctx context.Context) error {
	if r.candidate != nil {
		r.compete(ctx)
		return nil
	}
	path := r.configuration().Receiver.Ledger.Path
	switch err := r.term.Load().run(ctx); {
	case err == nil:
		return nil
	case errors.Is(err, ledger.ErrFenced):
		return fmt.Errorf("another receiver has taken over the ledger %s; stop that one, or leave this one stopped: %w", path, ledger.ErrFenced)
	default:
		return fmt.Errorf("ledger %s is unusable until Hypervigil restarts; systemd, or the recovery actions of the Windows service, "+
			"restart it: %w", path, err)
	}
}

// Reload reads the configuration again, all or nothing. The ledger's path and the listeners need a restart. If nothing has changed, every
// decision stays, and only the setup checks are repeated.
func (r *Receiver) Reload() error {
	r.reloading.Lock()
	defer r.reloading.Unlock()
	cfg, changed, err := r.loadAndApply()
	if err != nil {
		r.MarkRefused(err)
		return err
	}
	if t := r.term.Load(); t != nil && !changed {
		t.preflight.Start()
	}
	r.logWarnings(cfg)
	logModes(r.options.Logger, cfg)
	level.Info(r.options.Logger).Log("msg", "configuration reloaded", "config", r.options.ConfigFile, "changed", changed)
	return nil
}

// loadAndApply reads and checks the configuration, and then gives it to the receiver and to the other parts of the program.
func (r *Receiver) loadAndApply() (cfg *config.Config, changed bool, err error) {
	cfg, err = r.options.load()
	if err != nil {
		return nil, false, err
	}
	if err := needsRestart(&r.configuration().Receiver, &cfg.Receiver); err != nil {
		return nil, false, err
	}
	applyToOthers, err := r.options.prepare(cfg)
	if err != nil {
		return nil, false, err
	}
	changed = !cfg.Same(r.configuration())
	result := reload.Result{Warnings: cfg.WaiverWarnings()}
	if changed {
		result = r.describeReload(cfg)
		if err := r.replace(cfg); err != nil {
			return nil, false, err
		}
	}
	unshared := r.options.share(cfg)
	if unshared != nil {
		result.Warnings = append(result.Warnings, "the console is not shared, but all other settings apply: "+unshared.Error())
	}
	r.noteReload(result)
	if err := applyToOthers(); err != nil {
		return nil, false, err
	}
	if unshared != nil {
		r.MarkUnshared(unshared)
	} else {
		r.markReloadSuccessful()
	}
	return cfg, changed, nil
}

// replace uses another configuration from now on. What was decided under the old one and not sent yet is decided again.
func (r *Receiver) replace(cfg *config.Config) error {
	g, err := r.newGateway(cfg)
	if err != nil {
		return err
	}
	r.config.Store(cfg)
	r.gateway.swap(cfg, g)
	if t := r.term.Load(); t != nil {
		t.reload(cfg)
	}
	return nil
}

// needsRestart returns an error for a change that a reload cannot make.
func needsRestart(old, next *config.Receiver) error {
	if old.Ledger.Path != next.Ledger.Path {
		return fmt.Errorf("receiver.ledger.path: changing %q to %q needs a restart", old.Ledger.Path, next.Ledger.Path)
	}
	if !reflect.DeepEqual(old.Ledger.Etcd, next.Ledger.Etcd) {
		return errors.New("receiver.ledger.etcd: a change needs a restart")
	}
	authentication := func(w config.Webhook) (token bool, tls config.ServerTLS) {
		if w.TLS != nil {
			tls = *w.TLS
		}
		return w.TokenFile != "" || w.TokenEnv != "", tls
	}
	oldUsesToken, oldTLS := authentication(old.Webhook)
	nextUsesToken, nextTLS := authentication(next.Webhook)
	if oldUsesToken != nextUsesToken || !reflect.DeepEqual(oldTLS, nextTLS) {
		return errors.New("receiver.webhook: changing Alertmanager's authentication or the listener's certificate files needs a restart")
	}
	return nil
}

func (r *Receiver) logWarnings(cfg *config.Config) {
	for _, w := range cfg.Warnings() {
		level.Warn(r.options.Logger).Log("msg", "configuration", "warning", w)
	}
}

// MarkRefused shows in the console and in the metrics that a configuration is not in use, until a reload succeeds.
func (r *Receiver) MarkRefused(why error) {
	r.reloadOK.Set(0)
	r.refusedReload.Store(&overview.RefusedReload{At: time.Now().UTC(), Error: display.Cut(why.Error(), maxReloadError)})
}

// MarkUnshared is MarkRefused for a configuration that is in use, except for its shared console.
func (r *Receiver) MarkUnshared(why error) {
	r.reloadOK.Set(0)
	r.refusedReload.Store(&overview.RefusedReload{At: time.Now().UTC(), Error: display.Cut(why.Error(), maxReloadError), OnlyConsole: true})
}

func (r *Receiver) markReloadSuccessful() {
	r.reloadOK.Set(1)
	r.refusedReload.Store(nil)
	r.reloadTime.SetToCurrentTime()
}

// Close releases what New opened. The driver must have stopped.
func (r *Receiver) Close() error {
	var errs []error
	if t := r.term.Load(); t != nil {
		errs = append(errs, t.close())
	}
	if r.store != nil {
		errs = append(errs, r.store.Close())
	}
	if r.gateway != nil {
		errs = append(errs, r.gateway.close())
		if r.store != nil { // otherwise the receiver did not start, and the file may belong to another one
			r.gateway.remember()
		}
	}
	return errors.Join(errs...)
}
