package standalone

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/setup/generate"
	"github.com/hypervigil/hypervigil/internal/setup/installation"
	"github.com/hypervigil/hypervigil/internal/standalone/alertmanager"
	"github.com/hypervigil/hypervigil/internal/standalone/prometheus"
	"github.com/hypervigil/hypervigil/receiver"
	"github.com/hypervigil/hypervigil/rules"
)

// files are what is generated from hypervigil.yml.
// They are never written, so they cannot be out of date, and a full disk prevents no start.
type files struct {
	config       *config.Config
	prometheus   *prometheus.Files
	alertmanager *alertmanager.Files
}

// innerURL is the base of all URLs between the parts. The parts connect through a pipe and never to this address. It only appears in the
// label instance and in findings.
func (o Options) innerURL() string {
	port := "9878"
	if u, err := url.Parse(o.Listener); err == nil {
		port = cmp.Or(u.Port(), port)
	}
	return "http://" + net.JoinHostPort("127.0.0.1", port)
}

// linkedConsole returns the console's URL for links in messages. The URL is empty if other machines cannot reach it.
func (o Options) linkedConsole() (*url.URL, error) {
	if !installation.Reachable(o.URL) {
		return &url.URL{}, nil
	}
	return url.Parse(o.URL)
}

// commands returns what the commands in the rules depend on. They name this program, because hypervigilctl may not be installed.
func (o Options) commands(cfg *config.Config) installation.Installation {
	site := installation.Installation{Program: "hypervigil", Config: installation.Absolute(o.ConfigFile), Receiver: o.CommandURL}
	return site.WithApprovers(cfg)
}

// generate makes the files for a configuration, and parses them. inner reaches the receiver's webhook.
func (o Options) generate(cfg *config.Config, inner *pipe) (f files, err error) {
	if !cfg.Standalone {
		return f, errors.New(`this file is for hypervigil-exporter and hypervigil-receiver; to run it with this program, add the line ` +
			`"standalone: true", and remove receiver.alertmanagers, receiver.prometheus and receiver.webhook`)
	}
	o.URL = cfg.ConsoleURL(o.URL)
	console, err := o.linkedConsole()
	if err != nil {
		return f, err
	}
	f.config = cfg
	base := o.innerURL()
	options := generate.Options{
		Speed: o.Speed, Exporter: base + config.ExporterPath, Receiver: base, Prometheus: base + config.PrometheusPath,
		Webhooks: []string{base + webhookPath}, Inner: true,
	}
	scrapes, scrapesErr := generate.Prometheus(cfg, options)
	routes, routesErr := generate.Alertmanager(cfg, options)
	ruleFile, rulesErr := generate.Rules(generate.RuleOptions{Speed: o.Speed, Console: o.URL, Commands: o.commands(cfg)})
	if err := cmp.Or(scrapesErr, routesErr, rulesErr); err != nil {
		return f, err
	}
	var prometheusErr, alertmanagerErr error
	f.prometheus, prometheusErr = prometheus.Parse(scrapes, ruleFile, o.Slog)
	if prometheusErr == nil {
		f.prometheus.LimitTo(cfg)
	}
	f.alertmanager, alertmanagerErr = alertmanager.Parse(alertmanager.Source{
		Config: routes, Templates: generate.Templates(), Console: console, Inner: inner.DialContext,
		Origin: cfg, Accounts: o.mailAccounts, Logger: libraryLogger(o.Slog, "alertmanager"),
	})
	return f, errors.Join(prometheusErr, alertmanagerErr)
}

// offlineOptions returns the options for commands that check or test a configuration, and do not start the program.
func offlineOptions(file string) Options {
	o := Options{Speed: rules.Standard, Slog: slog.New(slog.DiscardHandler)}
	o.ConfigFile = file
	o.URL = o.innerURL()
	return o
}

// Check reads the configuration and its secrets as the program does, and starts nothing.
func Check(file string) (warnings []string, err error) {
	o := offlineOptions(file)
	inner := newPipe()
	cfg, err := config.Load(file)
	if err != nil {
		return nil, err
	}
	f, err := o.generate(cfg, inner)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	o.Standalone = &receiver.Standalone{URL: o.innerURL(), Dialer: inner}
	warnings, err = o.Options.Check()
	return warnings, errors.Join(err, f.alertmanager.Check(cfg), cfg.CheckConsole())
}

// CheckNotify checks what Prometheus and Alertmanager get from a configuration. It reads no secrets.
func CheckNotify(file string) error {
	cfg, err := config.Load(file)
	if err != nil {
		return err
	}
	f, err := offlineOptions(file).generate(cfg, newPipe())
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	return f.alertmanager.CheckSettings(cfg)
}
