package checkup_test

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/util/annotations"
	"go.yaml.in/yaml/v3"

	"github.com/hypervigil/hypervigil/exporter"
	"github.com/hypervigil/hypervigil/internal/clients"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/sqlengine"
	"github.com/hypervigil/hypervigil/internal/setup/checkup"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
	"github.com/hypervigil/hypervigil/rules"
)

// TestAHealthySiteForADay monitors a mixed site with the file that the check-up saves. The lab's clock jumps, the exporter reads it every
// hour, and all rules are evaluated every 15 minutes. No condition of an alert may be true, not even for a moment. The day has two more
// hours, because some alerts look back for a whole day. Then a fault shows that these alerts can fire here.
func TestAHealthySiteForADay(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long")
	}
	virtual.Test(t, func(t *testing.T) {
		healthyDay(t, mixed(), func(b sqlengine.Backup) bool { return b.Snapshot })
	})
}

func TestGroupsOfEveryShapeForADay(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long")
	}
	virtual.Test(t, func(t *testing.T) {
		healthyDay(t, cluster(1, 0).WithGroupShapes(), func(b sqlengine.Backup) bool { return b.CopyOnly })
	})
}

// healthyDay plays the day. At its end, some backups are lost.
func healthyDay(t *testing.T, spec model.Spec, lost func(sqlengine.Backup) bool) {
	const day, step = 26 * time.Hour, 15 * time.Minute
	l, o := start(t, spec)
	r, file, err := checkup.Run(t.Context(), o)
	if err != nil || len(r.Findings)+len(r.Unread) > 0 {
		t.Fatalf("the check-up: %+v, error %v, want no finding", r, err)
	}
	c, err := config.Parse("hypervigil.yml", file)
	if err != nil {
		t.Fatal(err)
	}
	targets, err := clients.NewCommand(c, log.NewNopLogger(), o.Memory)
	if err != nil {
		t.Fatal(err)
	}
	defer targets.Close()
	h := newHistory(t)
	scrape := func(at time.Time) {
		l.With(func(m *model.Model) { m.Advance(at) })
		samples, err := once(t, targets)
		if err != nil {
			t.Fatal(err)
		}
		all := promql.Vector{}
		for _, s := range samples {
			all = append(all, promql.Sample{Metric: labels.NewBuilder(labels.FromMap(s.Labels)).Set("__name__", s.Name).Labels(), F: s.Value})
		}
		h.store("the exporter", at, all)
	}
	// Neither Prometheus' own scrapes nor a receiver exist here.
	without := []string{"HypervigilExporterDown", "HypervigilReceiverDown", "Watchdog"}
	began := time.Now()
	for passed := time.Duration(0); passed < day; passed += step {
		if passed%time.Hour == 0 {
			scrape(began.Add(passed))
		}
		if got := h.evaluate(began.Add(passed)); !slices.Equal(got, without) {
			t.Fatalf("after %s: alerts %q, want %q", passed, got, without)
		}
	}
	l.Alter(lab.Alteration{SQL: func(_, _ string, s *sqlengine.Snapshot) {
		s.Backups = slices.DeleteFunc(s.Backups, lost)
	}})
	scrape(began.Add(day))
	var got []string
	for n := range 3 {
		got = h.evaluate(began.Add(day + time.Duration(n)*step))
	}
	if !slices.Contains(got, "SQLServerBackupMissing") {
		t.Errorf("without these backups: alerts %q, want SQLServerBackupMissing", got)
	}
}

// history evaluates the rules over series that keep each value until the next one.
type history struct {
	t       *testing.T
	engine  *promql.Engine
	rules   []struct{ Record, Alert, Expr string }
	series  map[string]map[string]*promql.Series // by name and labels
	sources map[string][]*promql.Series          // what each source stored last
}

func newHistory(t *testing.T) *history {
	t.Helper()
	text, err := rules.Generate(rules.Standard)
	if err != nil {
		t.Fatal(err)
	}
	var file struct {
		Groups []struct {
			Rules []struct{ Record, Alert, Expr string }
		}
	}
	if err := yaml.Unmarshal(text, &file); err != nil {
		t.Fatal(err)
	}
	h := &history{t: t, series: map[string]map[string]*promql.Series{}, sources: map[string][]*promql.Series{}}
	h.engine = promql.NewEngine(promql.EngineOpts{MaxSamples: 1e7, Timeout: time.Minute, Parser: parser.NewParser(parser.Options{})})
	for _, g := range file.Groups {
		h.rules = append(h.rules, g.Rules...)
	}
	return h
}

// store adds the samples of a source. The series that it no longer has become stale.
func (h *history) store(source string, at time.Time, samples promql.Vector) {
	for _, s := range h.sources[source] {
		s.Floats = append(s.Floats, promql.FPoint{T: at.UnixMilli(), F: math.Float64frombits(value.StaleNaN)})
	}
	h.sources[source] = nil
	for _, sample := range samples {
		name, key := sample.Metric.Get("__name__"), sample.Metric.String()
		if h.series[name] == nil {
			h.series[name] = map[string]*promql.Series{}
		}
		s := cmp.Or(h.series[name][key], &promql.Series{Metric: sample.Metric})
		s.Floats = append(s.Floats, promql.FPoint{T: at.UnixMilli(), F: sample.F})
		h.series[name][key], h.sources[source] = s, append(h.sources[source], s)
	}
}

// evaluate returns the names of the alerts whose condition is true.
func (h *history) evaluate(at time.Time) []string {
	alerts := map[string]bool{}
	for _, r := range h.rules {
		q, err := h.engine.NewInstantQuery(h.t.Context(), &storage.MockQueryable{MockQuerier: &storage.MockQuerier{SelectMockFunction: h.find}},
			nil, r.Expr, at)
		if err != nil {
			h.t.Fatal(err)
		}
		result, err := q.Exec(h.t.Context()).Vector()
		if err != nil {
			h.t.Fatalf("%s%s: %v", r.Record, r.Alert, err)
		}
		if r.Record != "" {
			for n, s := range result {
				result[n].Metric = labels.NewBuilder(s.Metric).Set("__name__", r.Record).Labels()
			}
			h.store(r.Record, at, result)
		} else if len(result) > 0 {
			alerts[r.Alert] = true
		}
		q.Close()
	}
	return slices.Sorted(maps.Keys(alerts))
}

// find samples each matching series twelve times in the range of a query.
func (h *history) find(_ bool, hints *storage.SelectHints, matchers ...*labels.Matcher) storage.SeriesSet {
	const points = 12
	set := &sampled{}
	name := matchers[slices.IndexFunc(matchers, func(m *labels.Matcher) bool { return m.Name == "__name__" })]
	for _, s := range h.series[name.Value] {
		if slices.ContainsFunc(matchers, func(m *labels.Matcher) bool { return !m.Matches(s.Metric.Get(m.Name)) }) {
			continue
		}
		var floats []promql.FPoint
		for n := int64(points - 1); n >= 0; n-- {
			at := hints.End - (hints.End-hints.Start)*n/points
			next, _ := slices.BinarySearchFunc(s.Floats, at+1, func(p promql.FPoint, at int64) int { return cmp.Compare(p.T, at) })
			if next > 0 {
				floats = append(floats, promql.FPoint{T: at, F: s.Floats[next-1].F})
			}
		}
		set.list = append(set.list, promql.NewStorageSeries(promql.Series{Metric: s.Metric, Floats: floats}))
	}
	return set
}

// sampled is a storage.SeriesSet.
type sampled struct {
	list []storage.Series
	next int
}

func (s *sampled) Next() bool                      { s.next++; return s.next <= len(s.list) }
func (s *sampled) At() storage.Series              { return s.list[s.next-1] }
func (*sampled) Err() error                        { return nil }
func (*sampled) Warnings() annotations.Annotations { return nil }

// once reads everything with a new exporter, which has no answers of an earlier hour.
func once(t *testing.T, set *clients.Set) ([]exporter.Sample, error) {
	e, err := exporter.New(exporter.Options{Clients: set, Logger: log.NewNopLogger(), Registry: prometheus.NewRegistry()})
	if err != nil {
		return nil, err
	}
	defer e.Close(t.Context())
	return e.Once(t.Context(), nil)
}
