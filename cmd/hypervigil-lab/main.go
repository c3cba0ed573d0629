// SQL Server 2017 and older create certificates with negative serial numbers, which Go rejects by default. RFC 5280 (4.1.2.2) asks clients
// to accept them, and nothing here depends on a serial number.
//
//go:debug x509negativeserial=1

// Command hypervigil-lab runs a simulated cluster: alone (serve) or with Prometheus, Alertmanager and Hypervigil (demo). It measures faults
// and recoveries (drill), and tests the receiver's decisions in virtual time (simulate).
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/alecthomas/kingpin/v2"
	"github.com/prometheus/common/version"

	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/experiment"
	"github.com/hypervigil/hypervigil/internal/lab/preview"
	"github.com/hypervigil/hypervigil/internal/lab/simulate"
	"github.com/hypervigil/hypervigil/internal/platform/buildinfo"
	"github.com/hypervigil/hypervigil/internal/platform/logging"
)

func main() {
	buildinfo.Complete()
	app := kingpin.New("hypervigil-lab", "Runs Hypervigil against a simulated Hyper-V failover cluster with SQL Server, on loopback.")
	logs := logging.AddFlags(app)
	app.Version(version.Print("hypervigil-lab"))
	app.HelpFlag.Short('h')

	serve := app.Command("serve", "Start the simulated cluster alone, and print its addresses and accounts as export lines.")
	serving := lab.Flags(serve)

	faults := app.Command("faults", "List the faults that you can cause (POST /faults of the control address).")
	layer := lab.RunsOnFlag(faults)
	changes := app.Command("changes", "List the changes that you can make to the site (POST /changes of the control address).")

	demo := app.Command("demo", "Start everything, make a SQL Server hang, cut a host's network, and show both recoveries.")
	options := experiment.DemoFlags(demo)

	measure := app.Command("drill", "Cause faults, measure the recovery, and compare it with what is expected and with 2010.")
	experiments := experiment.Flags(measure)

	play := app.Command("simulate", "Test the receiver's decisions against random faults, in virtual time.")
	simulation := simulate.Flags(play)

	sketch := app.Command("preview", "Deprecated: the console has charts. Draw the dashboards without Grafana, with data from a Prometheus.")
	drawing := preview.Flags(sketch)

	command := kingpin.MustParse(app.Parse(os.Args[1:]))
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	logger, _ := logs.New(os.Stderr)
	var err error
	switch command {
	case serve.FullCommand():
		err = serving.Run(ctx, os.Stdout, logger)
	case faults.FullCommand():
		err = lab.ListFaults(os.Stdout, *layer)
	case changes.FullCommand():
		err = lab.ListChanges(os.Stdout)
	case demo.FullCommand():
		err = options.Run(ctx, os.Stdout)
	case measure.FullCommand():
		err = experiments.Run(ctx, os.Stdout)
	case play.FullCommand():
		stop() // it does not use ctx, so that a signal has to end the process
		err = simulation.Run(os.Stdout)
	case sketch.FullCommand():
		fmt.Fprintln(os.Stderr, "hypervigil-lab: preview is deprecated; the console has charts on the page of each VM and node")
		drawing.Out = os.Stdout
		err = preview.Draw(ctx, *drawing)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "hypervigil-lab:", err)
		stop()
		os.Exit(1) // stop was called
	}
}
