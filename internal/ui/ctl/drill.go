package ctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/go-kit/log"
	promconfig "github.com/prometheus/common/config"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/setup/drill"
	"github.com/hypervigil/hypervigil/internal/setup/drill/load"
	"github.com/hypervigil/hypervigil/internal/setup/drill/onsite"
)

const usualPrometheus = "http://127.0.0.1:9090"

// drillFlags are the flags of "drill" that need a conversion for onsite.Options.
type drillFlags struct {
	file, vm, confirm, shape, out string
	receiver                      *connection
	prometheus, prometheusHTTP    string
	credential, database          string
	options                       onsite.Options
	rows                          int
	hold                          time.Duration
}

// addDrill adds "drill".
func (l *commandLine) addDrill(ctx context.Context) {
	f := drillFlags{receiver: l.receiver}
	c := l.app.Command("drill", "Measure how Hypervigil handles a fault on your machines. You cause the fault when the drill asks for it. "+
		"The drill itself runs no recovery action. Hypervigil does, if the policy allows it. The drill starts only if its checks pass.")
	configFlag(c).StringVar(&f.file)
	c.Flag("vm", "Machine to test, as CLUSTER/VM. CLUSTER is the name of its cluster or group.").Required().StringVar(&f.vm)
	c.Flag("confirm", "The same VM again, to confirm.").Required().StringVar(&f.confirm)
	c.Flag("instance", "SQL Server instance, if the VM has several.").StringVar(&f.options.Instance)
	c.Flag("fault", "Fault that you will cause: "+strings.Join(onsite.Faults(), ", ")+".").Required().
		EnumVar(&f.options.Fault, onsite.Faults()...)
	c.Flag("era", "Expected behaviour of a failover cluster, for the report: Windows Server 2008 R2, or current versions.").
		Default(drill.EraToday).
		EnumVar(&f.options.Era, drill.Eras()...)
	l.receiver.flags(c)
	c.Flag("prometheus.url", "URL of Prometheus. Default: "+usualPrometheus+", or the one inside hypervigil serve.").
		StringVar(&f.prometheus)
	c.Flag("prometheus.http.config.file", "File with HTTP client settings for Prometheus.").StringVar(&f.prometheusHTTP)
	c.Flag("load.database", "Database for the test load, which creates two tables and removes them afterwards. Not a system database.").
		Required().StringVar(&f.database)
	c.Flag("load.credential", "Name of a credential in hypervigil.yml for the test load. It needs db_ddladmin, db_datareader and "+
		"db_datawriter in the database. "+
		"Default: the credential of the instance.").StringVar(&f.credential)
	c.Flag("load.shape", "Transactions of one row (short) or of all rows of the table (long).").Default(load.Short.String()).
		EnumVar(&f.shape, load.Short.String(), load.Long.String())
	c.Flag("load.rows", "Rows in each table. Default: 1 for short, 10,000 for long transactions.").IntVar(&f.rows)
	c.Flag("load.hold", "Time that each transaction stays open.").DurationVar(&f.hold)
	c.Flag("patience", "Time limit from the fault to the incident.").Default("5m").DurationVar(&f.options.IncidentTimeout)
	c.Flag("bound", "Time limit for the whole drill.").Default("30m").DurationVar(&f.options.Limit)
	c.Flag("out", "Output folder for report.json, .txt, .md and .html.").Required().StringVar(&f.out)
	examples(c, "drill --vm hv-cl1/TEST01 --confirm hv-cl1/TEST01 --fault service-crash --load.database drill --out drill-1")
	l.run[c.FullCommand()] = func() error {
		f.options.In = l.stdin
		f.options.Out = l.stdout
		f.options.Logger = log.NewNopLogger()
		return f.run(ctx, l.stdout)
	}
}

// run checks the flags, runs the drill and writes the report.
func (f *drillFlags) run(ctx context.Context, stdout io.Writer) error {
	if f.vm != f.confirm {
		return fmt.Errorf("--vm %s and --confirm %s differ; pass the VM to test in both", f.vm, f.confirm)
	}
	cluster, vm, _ := strings.Cut(f.vm, "/")
	if cluster == "" || vm == "" {
		return fmt.Errorf("--vm %q: use CLUSTER/VM", f.vm)
	}
	cfg, err := config.Load(f.file)
	if err != nil {
		return err
	}
	shape, err := load.ShapeNamed(f.shape)
	if err != nil {
		return err
	}
	f.options.Cluster = cluster
	f.options.VM = vm
	f.options.Config = cfg
	f.options.Load = onsite.Load{Credential: f.credential, Database: f.database, Shape: shape, Rows: f.rows, Hold: f.hold}
	if err := f.connectReceiver(); err != nil {
		return err
	}
	if err := f.connectPrometheus(); err != nil {
		return err
	}
	if err := os.MkdirAll(f.out, 0o755); err != nil {
		return err
	}
	f.options.Command = fmt.Sprintf("%s drill --vm %s --confirm %s --fault %s --load.database %s --load.shape %s",
		program, display.Shell(f.vm),
		display.Shell(f.confirm), display.Shell(f.options.Fault), display.Shell(f.database), display.Shell(f.shape))
	f.options.Memory = rejectedFile(f.options.Config)
	report, err := onsite.Run(ctx, f.options)
	if len(report.Trials) > 0 {
		err = errors.Join(err, f.writeReport(report, stdout))
	}
	if err != nil {
		return err
	}
	if failures := report.Trials[0].Failures; len(failures) > 0 {
		return fmt.Errorf("the drill failed: %s", strings.Join(failures, "; "))
	}
	return nil
}

// connectReceiver sets the receiver's URL and client in the options.
func (f *drillFlags) connectReceiver() error {
	settings, urlSource, err := f.receiver.settings()
	if err != nil {
		return err
	}
	address, client, err := endpoint(urlSource, settings.URL, "--http.config.file", settings.HTTP)
	if err != nil {
		return err
	}
	f.options.Endpoints.Receiver = address
	f.options.Endpoints.Clients.Receiver = client
	return nil
}

// connectPrometheus sets Prometheus' URL and client in the options. Call connectReceiver first.
func (f *drillFlags) connectPrometheus() error {
	if e := &f.options.Endpoints; f.options.Config.Standalone && f.prometheus == "" {
		e.Prometheus = e.Receiver + config.PrometheusPath
		e.Clients.Prometheus = e.Clients.Receiver
		return nil
	}
	settings := promconfig.DefaultHTTPClientConfig
	if f.prometheusHTTP != "" {
		loaded, _, err := promconfig.LoadHTTPConfigFile(f.prometheusHTTP)
		if err != nil {
			return fmt.Errorf("read --prometheus.http.config.file %s: %w", f.prometheusHTTP, display.YAMLError(err))
		}
		settings = *loaded
	}
	address, client, err := endpoint("--prometheus.url", cmp.Or(f.prometheus, usualPrometheus), "--prometheus.http.config.file", settings)
	if err != nil {
		return err
	}
	f.options.Endpoints.Prometheus = address
	f.options.Endpoints.Clients.Prometheus = client
	return nil
}

// writeReport writes the report in all formats.
func (f *drillFlags) writeReport(r drill.Report, stdout io.Writer) error {
	if err := errors.Join(r.Save(f.out, "report"), r.Print(stdout)); err != nil {
		return err
	}
	_, err := fmt.Fprintf(stdout, "\nReport: %s\nIt contains names. For a file that you can publish: %s preflight conformance --config %s "+
		"--drill %s\n", filepath.Join(f.out, "report.html"), program, display.Shell(f.file), display.Shell(f.out))
	return err
}

// endpoint returns a base URL and an HTTP client for it. The URL must not have a password, because errors repeat it. urlSource and
// fileFlag say where the address and the settings were set, for error messages.
func endpoint(urlSource, address, fileFlag string, settings promconfig.HTTPClientConfig) (string, *http.Client, error) {
	base, err := url.Parse(address)
	if err != nil || !isHTTP(base) || base.User != nil {
		return "", nil, fmt.Errorf("%s: use http://host:port or https://host:port; a password belongs in %s", urlSource, fileFlag)
	}
	client, err := promconfig.NewClientFromConfig(settings, program)
	if err != nil {
		return "", nil, fmt.Errorf("use %s: %w", fileFlag, err)
	}
	return strings.TrimSuffix(address, "/"), client, nil
}
