package checkup

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/storage"
	"go.yaml.in/yaml/v3"

	"github.com/hypervigil/hypervigil/rules"
)

// alert is one that would fire if everything stayed as it is, or the same for a check of our own.
type alert struct {
	name   string
	labels map[string]string
	value  float64
}

func (a alert) equal(b alert) bool {
	return a.name == b.name && a.value == b.value && maps.Equal(a.labels, b.labels)
}

// rule is one of the generated file.
type rule struct {
	Record, Alert, Expr string
	Labels              map[string]string
}

// passes is how often the rules are evaluated at most, until nothing changes. Some use the results of later ones, as Prometheus has them from
// the evaluation before.
const passes = 4

// evaluate runs Hypervigil's rules and our own checks over one reading of everything, in a storage that has always been as it is now.
func evaluate(ctx context.Context, r readings) ([]alert, error) {
	text, err := rules.Generate(rules.Standard)
	if err != nil {
		return nil, err
	}
	var file struct{ Groups []struct{ Rules []rule } }
	if err := yaml.Unmarshal(text, &file); err != nil {
		return nil, fmt.Errorf("read rules: %w", err)
	}
	w := constantStorage{}
	for name, samples := range r {
		for _, s := range samples {
			w.add(name, s.Labels, s.Value)
		}
	}
	engine := promql.NewEngine(promql.EngineOpts{
		MaxSamples: 50e6, Timeout: time.Minute, LookbackDelta: 5 * time.Minute, Parser: parser.NewParser(parser.Options{}),
	})
	now := time.Now()
	var found []alert
	for range passes {
		before := found
		found = nil
		changed := false
		for _, g := range file.Groups {
			for _, r := range g.Rules {
				result, err := query(ctx, engine, w, r.Expr, now)
				if err != nil {
					return nil, fmt.Errorf("evaluate rule %s%s: %w", r.Record, r.Alert, err)
				}
				if r.Record != "" {
					changed = w.record(r.Record, result) || changed
					continue
				}
				w.end(r.Alert)
				for _, s := range result {
					a := alert{r.Alert, withoutName(s.Metric), s.F}
					found = append(found, a)
					w.fire(r, a.labels)
				}
			}
		}
		if !changed && slices.EqualFunc(before, found, alert.equal) {
			break
		}
	}
	for _, c := range checks() {
		if c.expr == "" {
			continue
		}
		result, err := query(ctx, engine, w, c.expr, now)
		if err != nil {
			return nil, fmt.Errorf("evaluate check %s: %w", c.name, err)
		}
		for _, s := range result {
			found = append(found, alert{c.name, withoutName(s.Metric), s.F})
		}
	}
	return found, nil
}

// withoutName returns the labels of a result.
func withoutName(l labels.Labels) map[string]string {
	all := l.Map()
	delete(all, model.MetricNameLabel)
	return all
}

func query(ctx context.Context, engine *promql.Engine, c constantStorage, expr string, now time.Time) (promql.Vector, error) {
	q, err := engine.NewInstantQuery(ctx, storage.QueryableFunc(func(int64, int64) (storage.Querier, error) {
		return &storage.MockQuerier{SelectMockFunction: c.find}, nil
	}), nil, expr, now)
	if err != nil {
		return nil, err
	}
	defer q.Close()
	r := q.Exec(ctx)
	if r.Err != nil {
		return nil, r.Err
	}
	v, err := r.Vector()
	return slices.Clone(v), err
}
