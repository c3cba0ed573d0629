package rules

import (
	"context"
	"fmt"
	"hash/maphash"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/common/promslog"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/rulefmt"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	prometheus "github.com/prometheus/prometheus/rules"
)

// inProcess does what "promtool test rules" does, with the same library, and returns what differs from the expectation. It is several times
// faster, because it keeps the samples in slices, parses each expression once, and remembers answers.
func inProcess(t *testing.T, tests unitTests) string {
	t.Helper()
	every := parseDuration(t, tests.EvaluationInterval)
	engine := newEngine(t, tests.RuleFiles, every)
	var wrong strings.Builder
	for _, u := range tests.Tests {
		if err := engine.begin(t, u).run(u, every); err != nil {
			fmt.Fprintf(&wrong, "%s: %v\n", u.Name, err)
		}
	}
	return wrong.String()
}

// engineWithRules is what the stories of a test share.
type engineWithRules struct {
	queries *parsedOnce
	groups  []rulefmt.RuleGroup
	known   answers
}

func newEngine(t *testing.T, files []string, every time.Duration) *engineWithRules {
	t.Helper()
	queries := &parsedOnce{Parser: parser.NewParser(parser.Options{}), parsed: map[string]parser.Expr{}}
	var groups []rulefmt.RuleGroup
	for _, file := range files {
		parsed, errs := rulefmt.ParseFile(file, false, model.UTF8Validation, queries.Parser, promslog.NewNopLogger())
		if len(errs) > 0 {
			t.Fatal(errs)
		}
		groups = append(groups, parsed.Groups...)
	}
	engine := promql.NewEngine(promql.EngineOpts{
		MaxSamples: 10_000, Timeout: time.Hour, Parser: queries, // promtool's limit of samples
		NoStepSubqueryIntervalFn: func(int64) int64 { return every.Milliseconds() },
	})
	t.Cleanup(func() { _ = engine.Close() })
	return &engineWithRules{queries, groups, answers{engine, queries, maphash.MakeSeed(), map[string]*answered{}}}
}

// begin loads a story.
func (r *engineWithRules) begin(t *testing.T, u unitTest) *evaluation {
	samples := newSamples()
	e := &evaluation{t: t, queries: r.queries, samples: samples, query: r.known.from(samples)}
	e.loadSeries(u)
	e.loadRules(r.groups)
	return e
}

// evaluation is the state of Prometheus during one story.
type evaluation struct {
	t       *testing.T
	queries *parsedOnce
	samples *samples
	query   prometheus.QueryFunc
	groups  []*prometheus.Group
	alerts  map[string][]*prometheus.AlertingRule
}

func (e *evaluation) loadSeries(u unitTest) {
	step := parseDuration(e.t, u.Interval).Milliseconds()
	for _, in := range u.Series {
		name, values, err := e.queries.ParseSeriesDesc(in.Series + " " + in.Values)
		if err != nil {
			e.t.Fatalf("%s: %s: %v", u.Name, in.Series, err)
		}
		s := e.samples.series(name)
		for n, v := range values {
			if !v.Omitted {
				s.points = append(s.points, promql.FPoint{T: int64(n) * step, F: v.Value})
			}
		}
	}
}

func (e *evaluation) loadRules(groups []rulefmt.RuleGroup) {
	logger := promslog.NewNopLogger()
	options := &prometheus.ManagerOptions{
		QueryFunc: e.query, Appendable: e.samples, Logger: logger, NotifyFunc: func(context.Context, string, ...*prometheus.Alert) {},
	}
	e.alerts = map[string][]*prometheus.AlertingRule{}
	for _, g := range groups {
		var list []prometheus.Rule
		for _, r := range g.Rules {
			expr, added := asWritten{text: r.Expr}, prometheus.FromMaps(g.Labels, r.Labels)
			if r.Alert == "" {
				list = append(list, prometheus.NewRecordingRule(r.Record, expr, added))
				continue
			}
			a := prometheus.NewAlertingRule(r.Alert, expr, time.Duration(r.For), time.Duration(r.KeepFiringFor), added,
				labels.FromMap(r.Annotations), labels.EmptyLabels(), "", true, logger)
			list, e.alerts[r.Alert] = append(list, a), append(e.alerts[r.Alert], a)
		}
		e.groups = append(e.groups, prometheus.NewGroup(prometheus.GroupOptions{
			Name: g.Name, Limit: g.Limit, QueryOffset: (*time.Duration)(g.QueryOffset), Rules: list, Opts: options,
		}))
	}
}

// run evaluates all groups at each step, in their order. It returns the first difference.
func (e *evaluation) run(u unitTest, every time.Duration) error {
	var end time.Duration
	due := map[time.Duration][]check{}
	for _, c := range u.Checks {
		at := parseDuration(e.t, c.EvalTime).Truncate(every)
		due[at], end = append(due[at], c), max(end, at)
	}
	for _, r := range u.Records {
		end = max(end, parseDuration(e.t, r.Time))
	}
	for at := time.Duration(0); at <= end; at += every {
		if err := e.evaluate(at); err != nil {
			return err
		}
		for _, c := range due[at] {
			if err := e.checkAlerts(c); err != nil {
				return err
			}
		}
	}
	for _, r := range u.Records {
		if err := e.checkQuery(r); err != nil {
			return err
		}
	}
	return nil
}

// evaluate evaluates all groups once.
func (e *evaluation) evaluate(at time.Duration) error {
	for _, g := range e.groups {
		g.Eval(e.t.Context(), time.Unix(0, 0).UTC().Add(at))
		for _, r := range g.Rules() {
			if err := r.LastError(); err != nil {
				return fmt.Errorf("%s at %v: %w", r.Name(), at, err)
			}
		}
	}
	return nil
}

// firing returns all alerts that fire.
func (e *evaluation) firing() (list []*prometheus.Alert) {
	for _, named := range e.alerts {
		for _, r := range named {
			list = append(list, r.ActiveAlerts()...)
		}
	}
	return slices.DeleteFunc(list, func(a *prometheus.Alert) bool { return a.State != prometheus.StateFiring })
}

func (e *evaluation) checkAlerts(c check) error {
	var got, want []string
	for _, r := range e.alerts[c.Name] {
		for _, a := range r.ActiveAlerts() {
			if a.State == prometheus.StateFiring {
				got = append(got, a.Labels.String()+" "+a.Annotations.String())
			}
		}
	}
	for _, a := range c.Alerts {
		named := map[string]string{labels.AlertName: c.Name}
		maps.Copy(named, a.Labels)
		want = append(want, labels.FromMap(named).String()+" "+labels.FromMap(a.Annotations).String())
	}
	return sameLines(c.Name+" at "+c.EvalTime, got, want)
}

func (e *evaluation) checkQuery(r recorded) error {
	result, err := e.query(e.t.Context(), r.Expr, time.Unix(0, 0).Add(parseDuration(e.t, r.Time)))
	if err != nil {
		return fmt.Errorf("%s: %w", r.Expr, err)
	}
	var got, want []string
	for _, s := range result {
		got = append(got, fmt.Sprint(s.Metric, " ", s.F))
	}
	for _, s := range r.Samples {
		name, err := e.queries.ParseMetric(s.Labels)
		if err != nil {
			return err
		}
		want = append(want, fmt.Sprint(name, " ", s.Value))
	}
	return sameLines(r.Expr+" at "+r.Time, got, want)
}

func sameLines(what string, got, want []string) error {
	slices.Sort(got)
	slices.Sort(want)
	if slices.Equal(got, want) {
		return nil
	}
	return fmt.Errorf("%s\n  got:  %s\n  want: %s", what, strings.Join(got, "\n        "), strings.Join(want, "\n        "))
}

func parseDuration(t *testing.T, text string) time.Duration {
	d, err := model.ParseDuration(text)
	if err != nil {
		t.Fatal(err)
	}
	return time.Duration(d)
}

// asWritten is the expression of a rule. A rule needs only its text, and would print it from the syntax tree at each evaluation.
type asWritten struct {
	parser.Expr

	text string
}

func (a asWritten) String() string { return a.text }

// parsedOnce is a parser that remembers its results.
type parsedOnce struct {
	parser.Parser

	parsed map[string]parser.Expr
}

// ParseExpr returns a copy, because the engine writes into the syntax tree.
func (p *parsedOnce) ParseExpr(text string) (parser.Expr, error) {
	if p.parsed[text] == nil {
		expr, err := p.Parser.ParseExpr(text)
		if err != nil {
			return nil, err
		}
		p.parsed[text] = expr
	}
	return copyOf(p.parsed[text]), nil
}

func copyOf(expr parser.Expr) parser.Expr {
	switch e := expr.(type) {
	case nil:
		return nil
	case *parser.AggregateExpr:
		c := *e
		c.Expr, c.Param, c.Grouping = copyOf(e.Expr), copyOf(e.Param), slices.Clone(e.Grouping)
		return &c
	case *parser.BinaryExpr:
		c := *e
		c.LHS, c.RHS = copyOf(e.LHS), copyOf(e.RHS)
		return &c
	case *parser.Call:
		c := *e
		c.Args = nil
		for _, arg := range e.Args {
			c.Args = append(c.Args, copyOf(arg))
		}
		return &c
	case *parser.MatrixSelector:
		c := *e
		c.VectorSelector = copyOf(e.VectorSelector)
		return &c
	case *parser.SubqueryExpr:
		c := *e
		c.Expr = copyOf(e.Expr)
		return &c
	case *parser.ParenExpr:
		return &parser.ParenExpr{Expr: copyOf(e.Expr), PosRange: e.PosRange}
	case *parser.UnaryExpr:
		return &parser.UnaryExpr{Op: e.Op, Expr: copyOf(e.Expr), StartPos: e.StartPos}
	case *parser.VectorSelector:
		return new(*e)
	case *parser.NumberLiteral, *parser.StringLiteral:
		return e
	}
	panic(fmt.Sprintf("copyOf does not know %T", expr))
}
