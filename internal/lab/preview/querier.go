package preview

import (
	"context"
	"net/http"
	"time"

	promapi "github.com/prometheus/client_golang/api"
	v1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/common/model"
)

// queryTimeout limits one query.
const queryTimeout = 30 * time.Second

// querier queries a Prometheus.
type querier struct{ api v1.API }

func newAsker(address string) (querier, error) {
	c, err := promapi.NewClient(promapi.Config{Address: address, Client: &http.Client{Timeout: queryTimeout}})
	return querier{v1.NewAPI(c)}, err
}

// series is one series of an answer. Times are seconds since 1970.
type series struct {
	labels map[string]string
	points []point
}

type point struct{ at, value float64 }

// values lists the values of a label within a time, sorted.
func (q querier) values(ctx context.Context, of, label string, from, to time.Time) ([]string, error) {
	list, _, _, err := q.api.LabelValues(ctx, label, []string{of}, from, to)
	var names []string
	for _, v := range list {
		names = append(names, string(v))
	}
	return names, err
}

func (q querier) vector(ctx context.Context, expr string, at time.Time) ([]series, error) {
	v, _, _, err := q.api.Query(ctx, expr, at)
	return seriesOf(v), err
}

func (q querier) matrix(ctx context.Context, expr string, from, to time.Time, step time.Duration) ([]series, error) {
	v, _, _, err := q.api.QueryRange(ctx, expr, v1.Range{Start: from, End: to, Step: step})
	return seriesOf(v), err
}

func seriesOf(v model.Value) []series {
	var list []series
	add := func(m model.Metric, pairs ...model.SamplePair) {
		s := series{labels: map[string]string{}}
		for name, value := range m {
			s.labels[string(name)] = string(value)
		}
		for _, p := range pairs {
			s.points = append(s.points, point{float64(p.Timestamp) / 1000, float64(p.Value)})
		}
		list = append(list, s)
	}
	switch v := v.(type) {
	case model.Vector:
		for _, s := range v {
			add(s.Metric, model.SamplePair{Timestamp: s.Timestamp, Value: s.Value})
		}
	case model.Matrix:
		for _, s := range v {
			add(s.Metric, s.Values...)
		}
	case *model.Scalar:
		add(nil, model.SamplePair{Timestamp: v.Timestamp, Value: v.Value})
	}
	return list
}
