package backfill_test

import (
	"context"
	"encoding/json"
	"errors"
	"net/url"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/tsdb"

	"github.com/hypervigil/hypervigil/internal/lab/backfill"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/ledger"
	"github.com/hypervigil/hypervigil/internal/reporting/history"
	"github.com/hypervigil/hypervigil/internal/ui/chart"
)

// engineOn answers the queries of charts from a folder, with Prometheus' own engine.
func engineOn(t *testing.T, dir string) chart.Prometheus {
	t.Helper()
	db, err := tsdb.Open(dir, nil, nil, tsdb.DefaultOptions(), nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	engine := promql.NewEngine(promql.EngineOpts{MaxSamples: 5e6, Timeout: time.Minute, Parser: parser.NewParser(parser.Options{})})
	return func(ctx context.Context, _ string, form url.Values, into any) error {
		number := func(name string) int64 { n, _ := strconv.ParseInt(form.Get(name), 10, 64); return n }
		q, err := engine.NewInstantQuery(ctx, db, nil, form.Get("query"), time.Unix(number("time"), 0))
		if form.Has("step") {
			q, err = engine.NewRangeQuery(ctx, db, nil, form.Get("query"), time.Unix(number("start"), 0), time.Unix(number("end"), 0),
				time.Duration(number("step"))*time.Second)
		}
		if err != nil {
			return err
		}
		defer q.Close()
		result := q.Exec(ctx)
		text, err := json.Marshal(map[string]any{"data": map[string]any{"result": result.Value}})
		return errors.Join(result.Err, err, json.Unmarshal(text, into))
	}
}

// TestTheChartsShowIt: each chart has a line with the gaps of the history, and the volume that fills has its forecast.
func TestTheChartsShowIt(t *testing.T) {
	spec := model.Default(model.Quick())
	spec.VMs = spec.VMs[:2]
	since := time.Date(2026, 11, 1, 0, 0, 0, 0, time.UTC)
	until := since.Add(5 * 24 * time.Hour)
	head, _ := json.Marshal(history.Head{Since: since, Until: until})
	record, _ := json.Marshal(history.Record{Spans: []history.Span{
		{From: since, State: history.Up},
		{From: until.Add(-10 * time.Hour), State: history.NotRunning},
		{From: until.Add(-9 * time.Hour), State: history.Up},
		{From: until.Add(-5 * time.Hour), State: history.Down},
		{From: until.Add(-4 * time.Hour), State: history.Up},
	}})
	records := []ledger.Op{{Key: history.HeadKey, Value: head}}
	for _, vm := range spec.VMs {
		s := history.Subject{Cluster: spec.Cluster, VM: vm.Name, Name: vm.Instances[0]}
		records = append(records, ledger.Op{Key: history.MonthOf(since).Key(s), Value: record})
	}
	book, err := history.Read(records)
	dir := t.TempDir()
	t.Setenv("TMPDIR", filepath.Join(dir, "missing")) // the demo writes only to its own folder
	if err := errors.Join(err, backfill.Write(t.Context(), dir, spec, book)); err != nil {
		t.Fatal(err)
	}
	prometheus, period := engineOn(t, dir), chart.Last(24*time.Hour, until.Add(-time.Second))
	for _, tt := range []struct {
		subject        chart.Subject
		pieces, filled string // of each line; the forecasts
	}{
		{chart.VM(spec.Cluster, "SQL01", chart.Contents{SQLServers: true}), "33233333", ""},
		{chart.VM(spec.Cluster, "SQL02", chart.Contents{SQLServers: true}), "33233333", "Full in about 14 days, at the rate of the last 4 days"},
		{chart.Node(spec.Cluster, "HV1"), "22222", ""},
	} {
		page := chart.Read(t.Context(), prometheus, chart.Request{Subject: tt.subject, Period: period})
		pieces, filled := "", ""
		for _, c := range page.Charts {
			pieces, filled = pieces+strconv.Itoa(strings.Count(c.Line, "M")), filled+c.Forecast
		}
		if page.Err != nil || pieces != tt.pieces || filled != tt.filled {
			t.Errorf("lines in %s pieces, forecast %q, error %v; want %s and %q", pieces, filled, page.Err, tt.pieces, tt.filled)
		}
	}
}
