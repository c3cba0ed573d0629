package chart

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/common/model"

	"github.com/hypervigil/hypervigil/internal/platform/display"
)

// maxAlike is how many charts of one kind a page has.
const maxAlike = 12

// A point is the average of at most samplesPerPoint samples, which lie at least finestResolution apart.
const (
	samplesPerPoint  = 12
	finestResolution = 5 * time.Second
)

// Prometheus reads JSON from a path of Prometheus' API.
type Prometheus func(ctx context.Context, path string, query url.Values, into any) error

// Request says what to read.
type Request struct {
	Subject Subject
	Period  Period
	Events  []Event // to mark
	// Software asks for versions, uptimes and backups as well.
	Software bool
	// Reach asks how far back the history of the one program reaches.
	Reach bool
}

// Page has the charts of a subject.
type Page struct {
	Charts   []Chart
	More     int // charts that were left out
	Software []Software
	// Reach says how far back the history reaches, if that is less than the period.
	Reach string
	// Err is the first query that failed. The page has the answers to all others.
	Err error
}

// Read sends one query after the other, so that a page takes at most one of Prometheus' processors.
func Read(ctx context.Context, prometheus Prometheus, q Request) Page {
	r := &reader{Request: q, prometheus: prometheus}
	if q.Software {
		r.page.Software = r.software(ctx)
	}
	for _, k := range q.Subject.kinds {
		if q.Subject.has(k) {
			r.addCharts(ctx, k)
		}
	}
	if q.Reach {
		r.page.Reach = r.shortReach(ctx)
	}
	return r.page
}

// shortReach returns a sentence if the limits of the history cut the period short.
func (r *reader) shortReach(ctx context.Context) string {
	found := r.values(ctx, "min(hypervigil_history_reach_seconds)")
	if len(found) == 0 {
		return ""
	}
	reach := time.Duration(found[0].Value) * time.Second
	if reach >= r.Period.To.Sub(r.Period.From) {
		return ""
	}
	return "The history holds only about " + display.Plural(int(reach/day), "day") + ". Its limits are history.max_bytes and history.keep."
}

type reader struct {
	Request
	prometheus Prometheus
	page       Page
}

// addCharts reads the charts of one kind, and adds them to the page.
func (r *reader) addCharts(ctx context.Context, k kind) {
	period := r.Period
	firstPoint := period.From.Add(period.Step()) // a point stands at the end of its step
	lines, ok := r.readLines(ctx, k.lineQuery(period.Step()), k.by, firstPoint, period.Step())
	if !ok {
		return
	}
	current := r.currentValues(ctx, k)
	for name, value := range current {
		if len(lines[name]) == 0 { // the series is too new for an average
			lines[name] = []point{{at: period.To, value: value}}
		}
	}
	var dailyLows map[string][]point // for the forecast, which is left out if they cannot be read
	if k.atZero != "" && len(current) > 0 {
		dailyLows, _ = r.readLines(ctx, "min_over_time(("+k.query+")[1d:15m])", k.by, period.To.Add(-trendDays*day), day)
	}
	if len(lines) == 0 {
		lines[""] = nil // one empty chart lets the page say that it has no data
	}
	names := k.namesToShow(lines)
	r.page.More += len(lines) - len(names)
	for _, name := range names {
		chart := k.draw(name, lines[name], period, r.Events)
		if value, ok := current[name]; ok {
			chart.Now = k.unit.format(value)
			chart.Forecast = forecast(k.atZero, dailyLows[name], value, period.To)
		}
		r.page.Charts = append(r.page.Charts, chart)
	}
}

// lineQuery is the query for the points of a line. Each point is the average over its step, unless the kind is steady, or the step
// is too short to hold two samples.
func (k kind) lineQuery(step time.Duration) string {
	if k.steady || step <= finestResolution {
		return k.query
	}
	resolution := max(step/samplesPerPoint, finestResolution)
	return fmt.Sprintf("avg_over_time((%s)[%s:%s])", k.query, model.Duration(step), model.Duration(resolution))
}

// currentValues reads the present value of each series of a kind, by the value of the label k.by. A period that is over has none.
func (r *reader) currentValues(ctx context.Context, k kind) map[string]float64 {
	if !r.Period.Live {
		return nil
	}
	current := map[string]float64{}
	for _, sample := range r.values(ctx, k.query) {
		name := string(sample.Metric[model.LabelName(k.by)])
		current[name] = float64(sample.Value)
	}
	return current
}

// namesToShow chooses at most maxAlike of the lines. If zero is a limit, it chooses those that are closest to it.
func (k kind) namesToShow(lines map[string][]point) []string {
	names := slices.Sorted(maps.Keys(lines))
	if len(names) <= maxAlike {
		return names
	}
	if k.atZero != "" {
		lastValue := func(name string) float64 { return lines[name][len(lines[name])-1].value }
		slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(lastValue(a), lastValue(b)) })
	}
	return names[:maxAlike]
}

// readLines returns the points of a query up to the end of the period, by the value of a label. It returns false if the query fails.
func (r *reader) readLines(ctx context.Context, query, by string, from time.Time, step time.Duration) (map[string][]point, bool) {
	var matrix model.Matrix
	form := url.Values{"start": {unix(from)}, "end": {unix(r.Period.To)}, "step": {fmt.Sprint(step.Seconds())}}
	if !r.get(ctx, "api/v1/query_range", query, form, &matrix) {
		return nil, false
	}
	lines := map[string][]point{}
	for _, series := range matrix {
		name := string(series.Metric[model.LabelName(by)])
		for _, s := range series.Values {
			if finite(s.Value) {
				lines[name] = append(lines[name], point{at: s.Timestamp.Time(), value: float64(s.Value)})
			}
		}
	}
	return lines, true
}

// values returns the values of a query at the end of the period. If the query fails, get has recorded the error.
func (r *reader) values(ctx context.Context, query string) (vector model.Vector) {
	r.get(ctx, "api/v1/query", query, url.Values{"time": {unix(r.Period.To)}}, &vector)
	return slices.DeleteFunc(vector, func(s *model.Sample) bool { return !finite(s.Value) })
}

// get sends a query, decodes its result, and reports whether that worked. The first error is kept in Page.Err.
func (r *reader) get(ctx context.Context, path, query string, form url.Values, result any) bool {
	var answer struct {
		Data struct {
			Result any `json:"result"`
		} `json:"data"`
	}
	answer.Data.Result = result
	form.Set("query", r.Subject.fill(query))
	err := r.prometheus(ctx, path, form, &answer)
	if r.page.Err == nil {
		r.page.Err = err
	}
	return err == nil
}

func unix(t time.Time) string { return strconv.FormatInt(t.Unix(), 10) }

func finite(v model.SampleValue) bool { return !math.IsNaN(float64(v)) && !math.IsInf(float64(v), 0) }
