// SQL Server 2017 and older create certificates with negative serial numbers, which Go rejects by default. RFC 5280 (4.1.2.2) asks clients
// to accept them, and nothing here depends on a serial number.
//
//go:debug x509negativeserial=1

// Command hypervigil-receiver receives alerts from Alertmanager, checks each fault again and runs recovery actions if that is safe.
package main

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"os"

	"github.com/go-kit/log/level"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	versioncollector "github.com/prometheus/client_golang/prometheus/collectors/version"
	"github.com/prometheus/common/version"
	"golang.org/x/sync/errgroup"

	"github.com/hypervigil/hypervigil/internal/platform/buildinfo"
	"github.com/hypervigil/hypervigil/internal/platform/daemon"
	"github.com/hypervigil/hypervigil/internal/platform/webguard"
	"github.com/hypervigil/hypervigil/receiver"
)

func main() {
	buildinfo.Complete()
	p := daemon.New("hypervigil-receiver", "Alertmanager webhook that recovers SQL Server on Windows and Hyper-V.", "127.0.0.1:9878")
	webhook := p.Flag("webhook.listen-address", "Address of the webhook for Alertmanager, which has the path /webhook.").
		Default("127.0.0.1:9879").String()
	external := p.Flag("web.external-url", "URL at which operators reach the web listener, if not with this machine's name.").URL()
	grafana := p.Flag("web.grafana-url", "URL of Grafana, so that the console links to the dashboard of each VM.").URL()
	os.Exit(p.Main(os.Args[1:], receiver.Check, func(ctx context.Context, run *daemon.Run) error {
		address := run.Address()
		if *external != nil {
			address = (*external).String()
		}
		options := receiver.Options{Hosts: hosts(*external), URL: address, CommandURL: run.CommandAddress(), WebUsers: run.WebUsers}
		if *grafana != nil {
			options.Grafana = (*grafana).String()
		}
		return serve(ctx, run, *webhook, options)
	}))
}

// hosts returns the names of the web listener: the name of this machine and the one in the external URL.
func hosts(external *url.URL) []string {
	var names []string
	if name, err := os.Hostname(); err == nil {
		names = append(names, name)
	}
	if external != nil && external.Hostname() != "" {
		names = append(names, external.Hostname())
	}
	return names
}

func serve(ctx context.Context, run *daemon.Run, webhook string, options receiver.Options) error {
	registry := prometheus.NewRegistry()
	registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		versioncollector.NewCollector("hypervigil_receiver"))
	options.ConfigFile = run.Config
	options.Logger = run.Logger
	options.Registry = registry
	daemon.KeepHeapSmall()
	r, err := receiver.New(options)
	if err != nil {
		return err
	}
	level.Info(run.Logger).Log("msg", "receiver started", "version", version.Info(), "config", run.Config, "webhook", webhook)
	run.WarnOfOpenConsole()
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return r.Run(ctx) })
	group.Go(func() error { return r.ServeWebhook(ctx, webhook) })
	run.Serve(ctx, group, daemon.Web{
		Handler: webguard.Below(options.URL, r.Web()), HeaderTimeout: receiver.HeaderTimeout, Reload: r.Reload,
		Stop: (*http.Server).Close,
	})
	return errors.Join(group.Wait(), r.Close())
}
