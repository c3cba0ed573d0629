package standalone

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"sort"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/api"
	v1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/common/model"

	"github.com/hypervigil/hypervigil/dashboards"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/freeport"
	labmodel "github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/stack"
	"github.com/hypervigil/hypervigil/internal/setup/generate"
	"github.com/hypervigil/hypervigil/internal/test/support/external"
	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
	"github.com/hypervigil/hypervigil/rules"
)

// A real Prometheus opens a copy of the history of a crash. Both get every query of the dashboards, through the client of client_golang.
// Then that Prometheus scrapes the program.
func TestTheAPIAnswersAsPrometheusDoes(t *testing.T) {
	slow(t)
	program, ctx := external.Need(t, "prometheus"), t.Context()
	l, file := newLab(t, "")
	began, p := time.Now(), start(t, file)
	p.ready(t)
	must(l.Inject(labmodel.Request{Fault: labmodel.ServiceCrash, VM: "SQL01"}))
	until(t, "samples of the recovery, and enough for rates", func() bool {
		return p.shows("/api/v1/incidents", `"state": "healed"`) && time.Since(began) > 35*time.Second
	})
	p.stop()
	shown := v1.Range{Start: began.Add(-time.Minute), End: time.Now().Add(-time.Second), Step: 7 * time.Second}

	dir, address := ostest.HistoryDir(t), must(freeport.Addresses(1))[0]
	settings := filepath.Join(dir, "prometheus.yml")
	check(t, os.CopyFS(filepath.Join(dir, "data"), os.DirFS(filepath.Join(filepath.Dir(file), "data", "history"))))
	check(t, os.WriteFile(settings, fmt.Appendf(nil, "global: {evaluation_interval: %s}", rules.Duration(must(rules.Fast.Timing()).Evaluation)), 0o600))
	process := must(stack.StartProcess(dir, "prometheus", program, nil, "--config.file="+settings, "--web.listen-address="+address,
		"--storage.tsdb.path="+filepath.Join(dir, "data"), "--web.enable-lifecycle"))
	defer process.Kill()
	p = start(t, file)
	check(t, process.WaitReady(ctx, t.Output(), "http://"+address+"/-/ready"))
	ours := v1.NewAPI(must(api.NewClient(api.Config{Address: p.url + config.PrometheusPath})))
	theirs := v1.NewAPI(must(api.NewClient(api.Config{Address: "http://" + address})))

	compared, filled := 0, 0
	compare := func(what string, request func(v1.API) any) {
		got, want := request(ours), request(theirs)
		if err, failed := want.(error); failed {
			t.Fatalf("%s: Prometheus: %v", what, err)
		}
		for _, result := range []any{got, want} {
			if list, ok := result.(sort.Interface); ok {
				sort.Sort(list)
			}
		}
		if diff := cmp.Diff(fmt.Sprint(want), fmt.Sprint(got)); diff != "" { // as text, in which NaN equals NaN
			t.Errorf("%s (-Prometheus +ours):\n%s", what, diff)
		}
		if compared++; len(fmt.Sprint(want)) > len("[]") {
			filled++
		}
	}
	query := func(text string) {
		compare(text, func(a v1.API) any { return answer(a.Query(ctx, text, shown.End)) })
		compare(text+" over time", func(a v1.API) any { return answer(a.QueryRange(ctx, text, shown)) })
	}
	fill := dashboards.Fill{
		Variables: map[string]string{"cluster": "hv-lab", "vm": "SQL01", "instance": ".*"}, Range: time.Hour, Step: shown.Step, Scrape: 15 * time.Second,
	}
	for _, d := range must(dashboards.Load()) {
		for _, panel := range d.Panels {
			for _, target := range panel.Targets {
				query(fill.In(target))
			}
		}
		for _, a := range d.Annotations.List {
			if a.Expr != "" {
				query(fill.Text(a.Expr))
			}
		}
		for _, v := range d.Templating.List {
			if series, label := v.Question(); label != "" {
				match := []string{fill.Text(series)}
				compare(v.Definition, func(a v1.API) any {
					return answer(a.LabelValues(ctx, label, match, shown.Start, shown.End))
				})
			}
		}
	}
	query("1 + 1") // Grafana's test of a data source
	up := []string{`mssql_up{vm="SQL01"}`}
	compare("series", func(a v1.API) any { return answer(a.Series(ctx, up, shown.Start, shown.End)) })
	compare("labels", func(a v1.API) any { return answer(a.LabelNames(ctx, up, shown.Start, shown.End)) })
	compare("samples", func(a v1.API) any { return answer(a.Query(ctx, "mssql_up[1m]", shown.End)) })
	t.Logf("%d answers compared, %d of them with data", compared, filled)
	if filled < compared/3 {
		t.Error("too few answers have data")
	}
	p.ready(t)
	// The Watchdog of the first run can make the receiver ready before the rules have run.
	until(t, "the rules have run", func() bool { return p.shows(config.PrometheusPath+"/api/v1/alerts", "Watchdog") })
	checkStatus(ctx, t, ours)

	jobs := must(generate.ScrapeConfigs(must(config.Load(file)), generate.Options{Speed: rules.Fast, Exporter: p.url + config.ExporterPath, Receiver: p.url}))
	check(t, os.WriteFile(settings, jobs, 0o600))
	check(t, must(http.Post("http://"+address+"/-/reload", "", http.NoBody)).Body.Close())
	scraped := fmt.Sprintf("count(timestamp(mssql_up) > %[1]d) + count(timestamp(hypervigil_receiver_leader) > %[1]d)", time.Now().Unix())
	until(t, "Prometheus has scraped 2 SQL Servers and the receiver", func() bool {
		result, _, _, err := theirs.Query(ctx, scraped, time.Now())
		return err == nil && strings.Contains(result.String(), "=> 3 @")
	})
}

// answer returns the result of a request, or its error.
func answer[T any](result T, _ v1.Warnings, _ v1.Infos, err error) any {
	if err != nil {
		return err
	}
	return result
}

// checkStatus lets the client read the answers that are about the running program.
func checkStatus(ctx context.Context, t *testing.T, a v1.API) {
	t.Helper()
	if groups := must(a.Rules(ctx, nil)).Groups; len(groups) == 0 || len(groups[0].Rules) == 0 {
		t.Errorf("rules: %v", groups)
	}
	if alerts := must(a.Alerts(ctx)).Alerts; !strings.Contains(fmt.Sprint(alerts), "Watchdog") {
		t.Errorf("alerts: %v", alerts)
	}
	if targets := must(a.Targets(ctx)).Active; len(targets) == 0 || targets[0].Labels[model.JobLabel] == "" {
		t.Errorf("targets: %v", targets)
	}
	if about := must(a.Metadata(ctx, "mssql_up", ""))["mssql_up"]; len(about) != 1 || about[0].Type != v1.MetricTypeGauge {
		t.Errorf("metadata: %v", about)
	}
	if version := must(a.Buildinfo(ctx)).Version; !strings.HasPrefix(version, "3.") {
		t.Errorf("version: %q", version)
	}
}
